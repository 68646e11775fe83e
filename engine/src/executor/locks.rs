//! The gate for writes to [locked keys](super::state::key_locks::KeyLocks), and the release of locks.
//!
//! | holder | locks | why |
//! |---|---|---|
//! | MIGRATE | the keys that it sends | The value that it deletes must be the one that was sent. So a command that may write any key waits, too |
//! | a long write | its sources | If one changed, the prepared result would be of no use, and the write would lose its time |
//! | a suspended transaction or script | the keys that it has used | It stays atomic: see [`interleaving`](crate::features::long_commands::interleaving), which has its own gate |
//!
//! A release wakes only the requests that wait for that holder's keys. They run in the order of their arrival, and ahead of
//! those that arrive in the next turn.

use reprise_keyspace::module::links::linked_keys;

use super::request::Request;
use super::server_state::Conditions;
use super::state::key_locks::{KeyLocks, Use};
use super::state::sessions::Sessions;
use super::state::suspended::Suspended;
use super::state::view::view;
use super::table::{Command, Index, Properties, flag, key};
use crate::client::{Holder, Session, Until, alert};
use crate::config::Config;
use crate::data::keyspace::Keyspace;
use crate::features::long_commands::state::LongCommands;

view! {
    /// The locks, and the requests and blocked commands that a release wakes.
    pub(crate) struct Locking {
        writes {
            conditions: Conditions,
            keyspace: Keyspace,
            locks: KeyLocks,
            sessions: Sessions,
        }
    }
}

view! {
    /// What decides whether a request has to wait for a lock.
    pub(crate) struct LockGate {
        reads {
            config: Config,
            index: Index,
            keyspace: Keyspace,
            locks: KeyLocks,
            long: LongCommands,
            sessions: Sessions,
        }
    }
}

impl Locking<'_> {
    /// Locks keys against writes, until [`Locking::release`].
    pub(crate) fn lock(&mut self, holder: Holder, db: usize, keys: &[impl AsRef<[u8]>]) {
        let hasher = self.keyspace.store.hasher();
        let keys = (keys.iter()).map(|key| (hasher.hash(key.as_ref()), Use::Read));
        self.locks.lock(holder, Some(db), keys);
        self.conditions.set(Conditions::LOCKS, true);
    }

    /// Releases a holder's keys, and wakes the requests and blocked commands that wait for them.
    pub(crate) fn release(&mut self, holder: Holder) {
        for (db, key) in self.locks.release(holder) {
            self.keyspace.watches.waits.touch(db, &key);
        }
        self.conditions
            .set(Conditions::LOCKS, self.locks.needs_gate());
        self.sessions.wake(Until::Unlocked(holder));
        if !self.locks.has_transfers() {
            self.sessions.wake(Until::TransfersEnd);
        }
    }
}

impl LockGate<'_> {
    /// What a request has to wait for, if it may write a locked key. `flags` are the command's, or those that its script declares.
    #[cold]
    pub(crate) fn obstacle(
        &self,
        session: &Session,
        command: &'static Command,
        flags: u32,
        request: &Request<'_>,
    ) -> Option<Until> {
        // Only one long write is prepared at a time. The next ones wait here, or each would repeat its first step at every release.
        if session.long_write_at == session.commands && self.locks.has_long_write() {
            return Some(Until::Unlocked(Holder::LongWrite));
        }
        if command.is(flag::EXEC) {
            return session.multi.as_ref()?.queue.iter().find_map(|queued| {
                let command = self.index.all()[usize::from(queued.number)];
                let word = |i: usize| queued.args[i].of(&queued.request);
                // (The database is unknown, since the transaction may contain a SELECT.)
                self.obstacle_of_command(None, command, command.flags, queued.args.len(), word)
            });
        }
        if session.is(alert::MULTI) {
            return None;
        }
        let (db, word) = (Some(session.db), |i: usize| request.args[i]);
        self.obstacle_of_command(db, command, flags, request.args.len(), word)
    }

    fn obstacle_of_command<'a>(
        &self,
        db: Option<usize>,
        command: &'static Command,
        flags: u32,
        words: usize,
        word: impl Fn(usize) -> &'a [u8],
    ) -> Option<Until> {
        let (locks, store) = (self.locks, &self.keyspace.store);
        // REPLICAOF waits for a long write of the primary: the stream that has arrived behind that would be lost.
        if command.has(Properties::CHANGES_PRIMARY) {
            let holds_stream = locks.has_long_write() && self.long.holds_stream();
            return holds_stream.then_some(Until::Unlocked(Holder::LongWrite));
        }
        if flags & (flag::WRITE | flag::MAY_REPLICATE) == 0 {
            return None;
        }
        let may_write_any_key = command.is(flag::SCRIPT) && !command.is(flag::READONLY)
            || command.has(Properties::WRITES_DATABASE);
        // A new MIGRATE queues behind such commands. Otherwise overlapping transfers would keep them waiting for ever.
        let yields = command.has_key(key::SENT) && self.sessions.must_queue(Until::TransfersEnd);
        if (may_write_any_key || yields) && locks.has_transfers() {
            return Some(Until::TransfersEnd);
        }
        // A write may also change the keys that are linked to its own, such as the targets of a series' rules.
        let link_dbs = match db {
            _ if !locks.has_transfers() => 0..0,
            Some(db) => db..db + 1,
            None => 0..store.databases().len(),
        };
        let transfer_of_linked = |name: &[u8]| {
            link_dbs.clone().find_map(|db| {
                let linked = linked_keys(store, self.config, db, name);
                (linked.iter()).find_map(|name| locks.transfer_of(db, store.hasher().key(name)))
            })
        };
        let db = db.filter(|_| !command.has_key(key::OTHER_DB));
        let mut holder = None;
        // If the arguments are contradictory there are no keys: the command will fail.
        let _ = command.each_key(words, &word, |i, _| {
            holder = holder
                .or_else(|| locks.holders_of(db, store.hasher().key(word(i))).next())
                .or_else(|| transfer_of_linked(word(i)));
        });
        holder.map(Until::Unlocked)
    }
}

/// Checks that every lock has its owner, and that no request waits for a release that will not come.
pub(crate) fn invariants(
    locks: &KeyLocks,
    long: &LongCommands,
    sessions: &Sessions,
    suspended: &Suspended,
) {
    let is_interleaving = suspended.interleaving.is_some();
    assert_eq!(locks.is_held_by(Holder::Interleaving), is_interleaving);
    assert_eq!(locks.has_transfers(), !suspended.transfers.is_empty());
    for until in sessions.awaited_events() {
        let will_come = match until {
            Until::LargeRepliesRead => long.waiting_reads.is_some(),
            Until::OwnRepliesRead | Until::StateChanges => true,
            Until::TransfersEnd => locks.has_transfers(),
            Until::Unlocked(holder) => locks.is_held_by(holder),
        };
        assert!(will_come, "a request waits in vain: {until:?}");
    }
}
