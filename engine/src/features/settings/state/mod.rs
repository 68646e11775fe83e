//! What a member keeps of its group's settings, and a node of its cluster's.

mod logins;
pub(crate) mod record;
mod rounds;
pub(crate) mod stamps;

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use crate::acl::{Acl, DEFAULT};
use crate::client::{Session, alert};
use crate::cluster::{Key, Provable};
use crate::config::{Config, Endpoint};
use crate::face::ConnId;
use logins::Logins;
use record::{Item, Record};
use rounds::Rounds;

#[derive(Default)]
pub(crate) struct Settings {
    /// They are a cluster's, and so no part of the data.
    pub are_of_cluster: bool,
    pub rounds: Rounds,
    shared: BTreeMap<Item, Vec<u8>>,
    /// The digests of the entries of `shared`, joined by XOR.
    fingerprint: u64,
    /// The values that this server had before the group's replaced them. They return if a change turns out not to be committed.
    pub own: BTreeMap<Item, Vec<u8>>,
    /// The keys of a leader whose data this server does not have yet.
    pub leaders_keys: Vec<u8>,
    /// The IDs of the clients that have logged in with a key, and whose next `AUTH` has a password that may be outdated.
    pub logged_in: BTreeSet<u64>,
    pub logins: Logins,
    /// The clients whose changes are under way, the oldest first.
    pub waiters: Vec<Waiter>,
    /// What the members have that are not like this one.
    pub differences: BTreeMap<Endpoint, &'static str>,
}

/// A client that gets its reply when its change is committed and in effect at the members.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Waiter {
    pub conn: ConnId,
    pub reply: Reply,
    /// The fingerprint of the settings after the change.
    pub fingerprint: u64,
    /// The end of the journal after the change, once it is there.
    pub offset: Option<u64>,
    pub is_committed: bool,
    /// The change has taken the client's own user away.
    pub closes: bool,
    /// In monotonic microseconds; set together with `offset`.
    pub until_us: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Reply {
    Ok,
    Count(i64),
    /// That of a transaction, which is in the output already.
    Suspended,
}

struct Digested<'a>(&'a [&'a [u8]]);

impl Provable for Digested<'_> {
    fn message(&self) -> Vec<u8> {
        self.0.join(&0)
    }
}

impl Settings {
    pub(crate) fn is_empty(&self) -> bool {
        self.shared.is_empty()
    }

    pub(crate) fn get(&self, item: &Item) -> Option<&[u8]> {
        self.shared.get(item).map(Vec::as_slice)
    }

    /// Whether commands have set this user.
    pub(crate) fn have_user(&self, name: &[u8]) -> bool {
        self.get(&Item::User(name.into())).is_some()
    }

    /// Drops all settings. What is in effect stays so.
    pub(crate) fn forget(&mut self) {
        self.store(Record::NONE);
        self.own.clear();
    }

    /// Equal on members with the same settings; 0 without any.
    pub(crate) fn fingerprint(&self) -> u64 {
        self.fingerprint
    }

    /// A digest from which nobody without the keys can guess a password.
    pub(crate) fn digest(&self, words: &[&[u8]]) -> u64 {
        digest_with(self.get(&Item::Keys).unwrap_or_default(), words)
    }

    /// The members' keys, the newest first.
    pub(crate) fn keys(&self) -> impl Iterator<Item = &[u8]> {
        split_words(self.get(&Item::Keys).unwrap_or_default())
    }

    /// Whether a client must not get the replication stream or a snapshot. The keys in these would give it all rights.
    pub(crate) fn are_hidden_from(&self, session: &Session) -> bool {
        session.is(alert::LIMITED) && !self.are_of_cluster && self.keys().next().is_some()
    }

    /// The keys with which another member may log in here.
    pub(crate) fn accepted_keys(&self) -> impl Iterator<Item = &[u8]> {
        self.keys().chain(split_words(&self.leaders_keys))
    }

    /// Whether commands have left a user without this password, which this server's files may still give it.
    pub(crate) fn have_withdrawn(&self, acl: &Acl, name: &[u8], password: &[u8]) -> bool {
        self.have_user(name) && acl.authenticate(name, password).is_none()
    }

    /// All settings.
    pub(crate) fn whole(&self) -> Record {
        Record {
            is_whole: true,
            entries: Vec::from_iter(self.shared.clone()),
        }
    }

    /// Stores a record. Returns the items that it concerns: for a whole one, those that have changed or ended.
    pub(crate) fn store(&mut self, record: Record) -> Vec<Item> {
        let renews_digests =
            record.is_whole || record.entries.iter().any(|(item, _)| *item == Item::Keys);
        let mut items = Vec::new();
        if record.is_whole {
            let mut old = core::mem::replace(&mut self.shared, BTreeMap::from_iter(record.entries));
            for (item, value) in &self.shared {
                items.extend((old.remove(item).as_ref() != Some(value)).then(|| item.clone()));
            }
            items.extend(old.into_keys());
        } else {
            for (item, value) in record.entries {
                self.fingerprint ^= self.digest_of(&item);
                self.shared.insert(item.clone(), value);
                self.fingerprint ^= self.digest_of(&item);
                items.push(item);
            }
        }
        if renews_digests {
            self.fingerprint = (self.shared.keys()).fold(0, |all, item| all ^ self.digest_of(item));
        }
        items
    }

    fn digest_of(&self, item: &Item) -> u64 {
        let [kind, name] = item.words();
        (self.get(item)).map_or(0, |value| self.digest(&[kind, name, value]))
    }

    /// The journal is committed up to this offset.
    pub(crate) fn on_committed(&mut self, committed: u64) {
        for waiter in &mut self.waiters {
            waiter.is_committed |= waiter.offset.is_some_and(|offset| offset <= committed);
        }
    }

    /// For `GROUP STATUS`: how other members differ from this one.
    pub(crate) fn problem(&self) -> Option<String> {
        let texts = (self.differences.iter()).map(|(address, what)| format!("{address} {what}"));
        texts.reduce(|first, second| format!("{first}; {second}"))
    }
}

/// The beginning of the HMAC of some words.
pub(crate) fn digest_with(key: &[u8], words: &[&[u8]]) -> u64 {
    let digest = Digested(words).prove(&Key(String::from_utf8_lossy(key).into()));
    u64::from_le_bytes(digest.as_chunks().0[0])
}

fn split_words(text: &[u8]) -> impl Iterator<Item = &[u8]> {
    text.split(|byte| *byte == b' ')
        .filter(|word| !word.is_empty())
}

/// The user as whom this server logs in at the other members.
pub(crate) fn members_user(config: &Config) -> &[u8] {
    match config.user_for_peers() {
        name if name.is_empty() || config.password_for_peers().is_empty() => DEFAULT,
        name => name,
    }
}
