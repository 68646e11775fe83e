//! Client-side caching: which clients get invalidation messages for which keys.
//!
//! By default the server remembers which clients have read a key, by client id (ids are never reused), and sends each
//! of them one message when the key changes. In broadcast mode a client registers prefixes and gets a message for
//! every changed key with such a prefix, whoever has read it. Messages are created when keys change, queued here as
//! [`Notice`]s, and sent after the replies that they must not interrupt.
//!
//! ```text
//! reads            ─▶ keys:     key ─▶ readers         change ─▶ a notice for each reader; the key is removed
//! CLIENT TRACKING  ─▶ prefixes: prefix ─▶ listeners    change ─▶ collected; after the turn a notice for each listener
//! ```
//!
//! A client that disconnects or stops tracking stays in the readers of a key until the key changes, since searching
//! all keys would take long. Databases are not distinguished, as in Redis. While no client tracks, a change costs one
//! comparison. Source: <https://redis.io/docs/latest/develop/reference/client-side-caching/>

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::vec::Vec;
use core::ops::Bound;

use bytes::Bytes;
use smallvec::SmallVec;

use crate::acl::LimitedUser;
use crate::resp::{write_header, write_word};
use crate::value::prefixes::Prefixes;

/// The tracking mode of a session.
#[derive(Clone, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Mode {
    /// REDIRECT: the id of the client that gets the messages; 0 for this client itself.
    pub redirect: u64,
    /// BCAST: prefixes instead of the keys that it reads.
    pub broadcast: bool,
    /// OPTIN: only keys read right after CLIENT CACHING YES.
    pub opt_in: bool,
    /// OPTOUT: all keys except those read right after CLIENT CACHING NO.
    pub opt_out: bool,
    /// NOLOOP: it gets no messages for its own changes.
    pub no_loop: bool,
    /// The session's last command was CLIENT CACHING, or that was sent for its transaction.
    pub caching: bool,
    /// The REDIRECT client was disconnected when there was a message for it.
    pub broken: bool,
    /// The session's prefixes in broadcast mode.
    pub prefixes: BTreeSet<Box<[u8]>>,
    /// Bytes of the prefixes.
    pub prefix_bytes: usize,
}

impl Mode {
    /// Whether keys that are read now must be tracked.
    pub fn remembers(&self) -> bool {
        // CLIENT CACHING selects or excludes the next command's keys.
        let wanted = match (self.opt_in, self.opt_out) {
            (true, _) => self.caching,
            (_, true) => !self.caching,
            _ => true,
        };
        wanted && !self.broadcast
    }

    /// Approximate memory in bytes.
    pub fn memory(&self) -> usize {
        size_of::<Mode>() + self.prefix_bytes + self.prefixes.len() * 32
    }
}

/// An invalidation message for a client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Notice {
    /// The receiving client's id.
    pub client: u64,
    /// The id of the client that changed the keys; 0 if none did (an expired key, for example).
    pub by: u64,
    /// Whether the notice is for a client in broadcast mode.
    pub broadcast: bool,
    /// The keys as a RESP array; `None` for all keys.
    pub keys: Option<Bytes>,
}

/// A client in broadcast mode.
#[derive(Clone, Copy, Debug, Default)]
pub struct Listener<'a> {
    /// NOLOOP: it gets no messages for its own changes.
    pub skips_own: bool,
    /// The client's user, if restricted: messages must not name keys that it may not read.
    pub limits: Option<LimitedUser<'a>>,
}

/// Short keys lie in the nodes of their tree: a search would miss the cache for each key that it compares.
type TrackedKey = SmallVec<u8, 32>;

/// The ids of the clients that have read a key, sorted.
type Readers = SmallVec<u64, 2>;

/// The clients registered for a prefix, and the keys changed since the last broadcast.
#[derive(Debug, Default)]
struct Prefix {
    listeners: BTreeSet<u64>,
    changed: BTreeMap<Box<[u8]>, Change>,
}

/// The changes of the keys with one name since the last broadcast.
#[derive(Debug, Default)]
struct Change {
    /// The id of the client that made the last.
    by: u64,
    databases: SmallVec<usize, 2>,
}

/// The keys that clients may have cached.
#[derive(Debug, Default)]
pub struct Tracking {
    /// Whether any client tracks.
    on: bool,
    clients: BTreeSet<u64>,
    keys: BTreeMap<TrackedKey, Readers>,
    /// Total number of readers over all keys.
    items: usize,
    /// Total length of the keys in bytes.
    key_bytes: usize,
    prefixes: BTreeMap<Box<[u8]>, Prefix>,
    /// Whether keys with a registered prefix have changed.
    has_broadcasts: bool,
    due: VecDeque<Notice>,
    /// The id of the client whose command is running; 0 for none.
    current: u64,
    /// The last key that was dropped for `tracking-table-max-keys`: dropping continues after it.
    cursor: TrackedKey,
    /// How often in a row dropping did not reach the limit.
    attempts: usize,
    /// Removed tables, which are freed in steps.
    garbage: Vec<BTreeMap<TrackedKey, Readers>>,
}

/// Keys dropped at once; more after attempts that did not reach the limit.
const DROP_BATCH: usize = 100;

/// A RESP array with one key.
fn array_of(key: &[u8]) -> Bytes {
    array(core::iter::once(key), 1)
}

fn array<'a>(keys: impl Iterator<Item = &'a [u8]>, count: usize) -> Bytes {
    let mut out = Vec::with_capacity(64);
    write_header(&mut out, count);
    keys.for_each(|key| write_word(&mut out, key));
    out.into()
}

impl Tracking {
    /// Whether any client tracks.
    #[inline]
    pub fn is_on(&self) -> bool {
        self.on
    }

    /// A client starts tracking, or adds prefixes.
    pub fn add_client<'a>(&mut self, id: u64, prefixes: impl IntoIterator<Item = &'a [u8]>) {
        self.clients.insert(id);
        self.on = true;
        for prefix in prefixes {
            let entry = self.prefixes.entry(prefix.into()).or_default();
            entry.listeners.insert(id);
        }
    }

    /// A client stops tracking.
    pub fn remove_client(&mut self, id: u64, mode: &Mode) {
        self.clients.remove(&id);
        for prefix in &mode.prefixes {
            if let Some(entry) = self.prefixes.get_mut(prefix) {
                entry.listeners.remove(&id);
                if entry.listeners.is_empty() {
                    self.prefixes.remove(prefix);
                }
            }
        }
        self.on = !self.clients.is_empty();
        if !self.on {
            self.forget_keys();
            self.due.clear();
        }
    }

    /// Removes all tracked keys.
    fn forget_keys(&mut self) {
        self.items = 0;
        self.key_bytes = 0;
        self.attempts = 0;
        let old = core::mem::take(&mut self.keys);
        if !old.is_empty() {
            self.garbage.push(old);
        }
    }

    /// Frees some of the removed tables; false if more are left.
    pub fn free_some(&mut self, most: usize) -> bool {
        for _ in 0..most {
            let Some(last) = self.garbage.last_mut() else {
                break;
            };
            if last.pop_first().is_none() {
                self.garbage.pop();
            }
        }
        self.garbage.is_empty()
    }

    /// Sets the id of the client whose command changes keys from now on (0 for none). Returns the previous one.
    pub fn set_current(&mut self, id: u64) -> u64 {
        core::mem::replace(&mut self.current, id)
    }

    /// Remembers that a client has read a key.
    pub fn remember(&mut self, id: u64, key: &[u8]) {
        let readers = match self.keys.get_mut(key) {
            Some(readers) => readers,
            None => {
                self.key_bytes += key.len();
                self.keys.entry(TrackedKey::from(key)).or_default()
            }
        };
        if let Err(at) = readers.binary_search(&id) {
            readers.insert(at, id);
            self.items += 1;
        }
    }

    /// The running command has changed a key.
    #[inline]
    pub fn touch(&mut self, db: usize, key: &[u8]) {
        if self.on {
            self.record_change(db, key, self.current);
        }
    }

    /// A key was changed by the server itself: it expired or was evicted.
    #[inline]
    pub fn touch_by_server(&mut self, db: usize, key: &[u8]) {
        if self.on {
            self.record_change(db, key, 0);
        }
    }

    #[cold]
    fn record_change(&mut self, db: usize, key: &[u8], by: u64) {
        self.note_prefixes(db, key, by);
        self.invalidate(key);
    }

    /// Sends the readers of a key a message, and forgets them.
    fn invalidate(&mut self, key: &[u8]) {
        let Some(readers) = self.keys.remove(key) else {
            return;
        };
        self.items -= readers.len();
        self.key_bytes -= key.len();
        let keys = array_of(key);
        let by = self.current;
        self.due.extend(readers.into_iter().map(|client| Notice {
            client,
            by,
            broadcast: false,
            keys: Some(keys.clone()),
        }));
    }

    /// Records a changed key at all registered prefixes of it.
    fn note_prefixes(&mut self, db: usize, key: &[u8], by: u64) {
        let mut prefixes = Prefixes::of(key);
        while let Some((prefix, _)) = prefixes.next_in(&self.prefixes) {
            let entry = self.prefixes.get_mut(prefix).expect("it was just found");
            let change = entry.changed.entry(key.into()).or_default();
            change.by = by;
            if !change.databases.contains(&db) {
                change.databases.push(db);
            }
            self.has_broadcasts = true;
        }
    }

    /// All data was deleted or replaced.
    pub fn touch_all(&mut self) {
        if !self.on {
            return;
        }
        let by = self.current;
        self.due.extend(self.clients.iter().map(|&client| Notice {
            client,
            by,
            broadcast: false,
            keys: None,
        }));
        self.forget_keys();
    }

    /// Creates the messages for changed keys with registered prefixes. `find` returns a client if it is still
    /// connected.
    pub fn broadcast<'a>(&mut self, find: impl Fn(u64) -> Option<Listener<'a>>) {
        if !core::mem::take(&mut self.has_broadcasts) {
            return;
        }
        for prefix in self.prefixes.values_mut() {
            let changed = core::mem::take(&mut prefix.changed);
            if changed.is_empty() {
                continue;
            }
            let all = array(changed.keys().map(|key| &**key), changed.len());
            for &client in &prefix.listeners {
                let Some(listener) = find(client) else {
                    continue;
                };
                let is_told = |key: &[u8], change: &Change| {
                    let may_hear = |user: LimitedUser<'_>| {
                        change.databases.iter().any(|db| user.may_hear_of(*db, key))
                    };
                    !(listener.skips_own && change.by == client)
                        && listener.limits.is_none_or(may_hear)
                };
                let mut keys = all.clone();
                if listener.skips_own || listener.limits.is_some() {
                    let told = || changed.iter().filter(|(key, change)| is_told(key, change));
                    let count = told().count();
                    if count == 0 {
                        continue;
                    }
                    keys = array(told().map(|(key, _)| &**key), count);
                }
                self.due.push_back(Notice {
                    client,
                    by: 0,
                    broadcast: true,
                    keys: Some(keys),
                });
            }
        }
    }

    /// Whether messages are queued.
    #[inline]
    pub fn any_due(&self) -> bool {
        !self.due.is_empty()
    }

    /// Removes and returns the queued messages, in order.
    pub fn take_due(&mut self) -> VecDeque<Notice> {
        core::mem::take(&mut self.due)
    }

    /// Puts back messages that cannot be sent yet; none may have been added since.
    pub fn put_back(&mut self, due: VecDeque<Notice>) {
        self.due = due;
    }

    /// Whether more than `most` keys are tracked (0 for no limit).
    pub fn exceeds(&self, most: u64) -> bool {
        most > 0 && self.keys.len() as u64 > most
    }

    /// Drops some keys if there are more than `most`, and sends messages as if they had changed. Drops more with each
    /// call in a row that does not reach the limit.
    pub fn drop_excess(&mut self, most: u64) {
        let effort = DROP_BATCH * (self.attempts + 1);
        for _ in 0..effort {
            if !self.exceeds(most) {
                break;
            }
            let after = (Bound::Excluded(&*self.cursor), Bound::Unbounded);
            let next = self.keys.range::<[u8], _>(after).next();
            let Some(key) = next
                .or_else(|| self.keys.first_key_value())
                .map(|(k, _)| k.clone())
            else {
                break;
            };
            self.invalidate(&key);
            self.cursor = key;
        }
        self.attempts = if self.exceeds(most) {
            self.attempts + 1
        } else {
            0
        };
    }

    /// Number of clients that track.
    pub fn clients(&self) -> usize {
        self.clients.len()
    }

    /// Number of tracked keys.
    pub fn keys(&self) -> usize {
        self.keys.len()
    }

    /// Total number of readers over all keys.
    pub fn items(&self) -> usize {
        self.items
    }

    /// Approximate memory in bytes.
    pub fn memory(&self) -> usize {
        const OF_KEY: usize = 56;
        self.key_bytes
            + self.keys.len() * OF_KEY
            + self.items.saturating_sub(2 * self.keys.len()) * 8
    }

    /// Number of registered prefixes.
    pub fn prefixes(&self) -> usize {
        self.prefixes.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn reader() -> Mode {
        Mode::default()
    }

    fn listener(prefixes: &[&str]) -> Mode {
        Mode {
            broadcast: true,
            prefixes: prefixes.iter().map(|p| p.as_bytes().into()).collect(),
            ..Mode::default()
        }
    }

    fn take_messages(tracking: &mut Tracking) -> Vec<(u64, Option<Bytes>)> {
        let due = tracking.take_due();
        due.into_iter().map(|n| (n.client, n.keys)).collect()
    }

    #[test]
    fn each_reader_gets_one_message() {
        let mut tracking = Tracking::default();
        tracking.touch(0, b"k");
        tracking.add_client(1, []);
        tracking.add_client(2, []);
        tracking.remember(2, b"k");
        tracking.remember(1, b"k");
        tracking.remember(1, b"k");
        assert_eq!((tracking.keys(), tracking.items()), (1, 2));
        tracking.touch(0, b"other");
        tracking.touch(0, b"k");
        tracking.touch(0, b"k");
        let k = || Some(Bytes::from_static(b"*1\r\n$1\r\nk\r\n"));
        assert_eq!(take_messages(&mut tracking), [(1, k()), (2, k())]);
        assert_eq!((tracking.keys(), tracking.items()), (0, 0));
    }

    #[test]
    fn a_flush_invalidates_all_tracking_clients() {
        let mut tracking = Tracking::default();
        tracking.add_client(1, []);
        tracking.add_client(2, [&b"x"[..]]);
        tracking.remember(1, b"a");
        tracking.touch_all();
        tracking.touch(0, b"a");
        assert_eq!(take_messages(&mut tracking), [(1, None), (2, None)]);
        assert!(tracking.free_some(2));
        tracking.remove_client(1, &reader());
        assert!(tracking.is_on());
        tracking.remove_client(2, &listener(&["x"]));
        assert!(!tracking.is_on());
        assert_eq!(tracking.prefixes(), 0);
    }

    #[test]
    fn noloop_clients_get_no_messages_for_their_own_changes() {
        let mut tracking = Tracking::default();
        tracking.add_client(1, [&b""[..]]);
        tracking.set_current(1);
        tracking.touch(0, b"a");
        tracking.touch(0, b"b");
        tracking.touch_by_server(0, b"b");
        let spared = Listener {
            skips_own: true,
            limits: None,
        };
        tracking.broadcast(|_| Some(spared));
        let b = Some(Bytes::from_static(b"*1\r\n$1\r\nb\r\n"));
        assert_eq!(take_messages(&mut tracking), [(1, b)]);
        tracking.touch(0, b"a");
        tracking.broadcast(|_| Some(spared));
        assert!(!tracking.any_due());
    }

    #[test]
    fn more_keys_are_dropped_after_each_failed_attempt() {
        let mut tracking = Tracking::default();
        tracking.add_client(1, []);
        for n in 0..350 {
            tracking.remember(1, alloc::format!("{n}").as_bytes());
        }
        tracking.drop_excess(0);
        assert_eq!(tracking.keys(), 350);
        tracking.drop_excess(10);
        assert_eq!(tracking.keys(), 250);
        tracking.drop_excess(10);
        assert_eq!(tracking.keys(), 50);
        tracking.drop_excess(10);
        assert_eq!(
            (tracking.keys(), take_messages(&mut tracking).len()),
            (10, 340)
        );
    }

    proptest! {
        /// A changed key is recorded at exactly the registered prefixes that it begins with.
        #[test]
        fn changed_keys_match_exactly_their_prefixes(
            prefixes in prop::collection::btree_set("[ab]{0,4}", 0..12),
            keys in prop::collection::vec("[ab]{0,5}", 0..12),
        ) {
            let mut tracking = Tracking::default();
            for (n, prefix) in prefixes.iter().enumerate() {
                tracking.add_client(n as u64 + 1, [prefix.as_bytes()]);
            }
            for key in &keys {
                tracking.touch(0, key.as_bytes());
            }
            tracking.broadcast(|_| Some(Listener::default()));
            let mut expected = Vec::new();
            for (n, prefix) in prefixes.iter().enumerate() {
                let mut mine: Vec<&[u8]> = (keys.iter())
                    .filter(|key| key.starts_with(prefix.as_str()))
                    .map(|key| key.as_bytes())
                    .collect();
                mine.sort_unstable();
                mine.dedup();
                if !mine.is_empty() {
                    expected.push((n as u64 + 1, Some(array(mine.iter().copied(), mine.len()))));
                }
            }
            prop_assert_eq!(take_messages(&mut tracking), expected);
        }
    }
}
