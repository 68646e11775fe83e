//! Blocking commands: which clients wait for which keys, in order of arrival.
//!
//! A blocking command that finds no data stores its request here (in [`super::Blocked::Keys`]). When a key changes
//! for which a client waits, the key becomes ready. After the command that changed it, with its transaction or
//! script, the requests that wait for ready keys are executed again, the oldest first.

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::vec::Vec;
use core::ops::Range;

use crate::face::ConnId;
use crate::resp::Arg;

/// The type of value that a blocking command waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum WaitKind {
    /// A list.
    List,
    /// A sorted set.
    ZSet,
    /// A stream.
    Stream,
    /// A stream, for a consumer group: if the group or stream is deleted, the client is unblocked, too.
    Group,
    /// A value of a registered type. The command is executed again after any change of the key.
    Registered,
}

/// The reply after a timeout.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Null {
    /// A null bulk.
    Bulk,
    /// A null array.
    Array,
    /// What the command replies without its last words, which make it block; an empty array if it cannot run then.
    Partial {
        /// How many words are left.
        words: usize,
        /// The key exists, and the command ends in the same way if it is deleted.
        has_key: bool,
    },
}

/// A blocked command, to be executed again.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Waiting {
    /// The database of its keys.
    pub db: usize,
    /// The command's keys.
    pub keys: Box<[Box<[u8]>]>,
    /// What the command waits for.
    pub kind: WaitKind,
    /// When the command times out, in monotonic microseconds.
    pub until_us: Option<u64>,
    /// The reply after a timeout.
    pub null: Null,
    /// The command's index in the command table.
    pub number: u16,
    /// How long the command took before it waited, in microseconds.
    pub micros: u64,
    /// The request as RESP.
    pub request: Box<[u8]>,
    /// The arguments' positions in it.
    pub args: Box<[Arg]>,
}

type DbKey = (usize, Vec<u8>);

/// All keys that clients wait for.
#[derive(Debug, Default)]
pub struct Waits {
    /// The waiting clients of each key and type, by order of arrival.
    queues: BTreeMap<(DbKey, WaitKind), BTreeMap<u64, ConnId>>,
    /// Each client's position in the queues.
    tickets: BTreeMap<ConnId, u64>,
    next_ticket: u64,
    /// Number of queues for consumer groups.
    groups: usize,
    /// Timeouts in order, with their clients.
    times: BTreeSet<(u64, ConnId)>,
    /// Keys whose clients are served again at a certain time, in monotonic microseconds, although nothing changes.
    due: BTreeMap<DbKey, u64>,
    /// The entries of `due`, ordered by time.
    due_times: BTreeSet<(u64, DbKey)>,
    /// Changed keys, in order.
    ready: VecDeque<DbKey>,
    in_ready: BTreeSet<DbKey>,
}

impl Waits {
    /// Adds a blocked client.
    pub fn add(&mut self, conn: ConnId, waiting: &Waiting) {
        let ticket = self.next_ticket;
        self.next_ticket += 1;
        for key in &waiting.keys {
            let key = ((waiting.db, key.to_vec()), waiting.kind);
            let queue = self.queues.entry(key).or_default();
            self.groups += usize::from(queue.is_empty() && waiting.kind == WaitKind::Group);
            queue.insert(ticket, conn);
        }
        self.tickets.insert(conn, ticket);
        if let Some(until) = waiting.until_us {
            self.times.insert((until, conn));
        }
    }

    /// Removes a client that is not blocked any more.
    pub fn remove(&mut self, conn: ConnId, waiting: &Waiting) {
        let Some(ticket) = self.tickets.remove(&conn) else {
            return;
        };
        for key in &waiting.keys {
            let key = ((waiting.db, key.to_vec()), waiting.kind);
            if let Some(queue) = self.queues.get_mut(&key) {
                queue.remove(&ticket);
                if queue.is_empty() {
                    self.groups -= usize::from(waiting.kind == WaitKind::Group);
                    self.queues.remove(&key);
                    self.forget_due(&key.0);
                }
            }
        }
        if let Some(until) = waiting.until_us {
            self.times.remove(&(until, conn));
        }
    }

    /// A key changed.
    #[inline]
    pub fn touch(&mut self, db: usize, key: &[u8]) {
        if !self.queues.is_empty() {
            self.touch_slow(db, key);
        }
    }

    /// Whether a client is blocked on a key.
    pub fn is_awaited(&self, db: usize, key: &[u8]) -> bool {
        self.awaited(db, key).is_some()
    }

    fn awaited(&self, db: usize, key: &[u8]) -> Option<DbKey> {
        let from = ((db, key.to_vec()), WaitKind::List);
        let ((first, _), _) = self.queues.range(&from..).next()?;
        (*first == from.0).then_some(from.0)
    }

    #[cold]
    fn touch_slow(&mut self, db: usize, key: &[u8]) {
        if let Some(key) = self.awaited(db, key)
            && self.in_ready.insert(key.clone())
        {
            self.ready.push_back(key);
        }
    }

    /// Serves the clients that wait for a key also at this time, or earlier if that was wanted before.
    pub(crate) fn touch_at(&mut self, db: usize, key: &[u8], mono_us: u64) {
        let key = (db, key.to_vec());
        if self.due.get(&key).is_none_or(|at_us| mono_us < *at_us) {
            self.forget_due(&key);
            self.due.insert(key.clone(), mono_us);
            self.due_times.insert((mono_us, key));
        }
    }

    fn forget_due(&mut self, key: &DbKey) {
        if let Some(at_us) = self.due.remove(key) {
            self.due_times.remove(&(at_us, key.clone()));
        }
    }

    /// Treats the keys whose time has come like changed ones.
    pub fn touch_due(&mut self, mono_us: u64) {
        while let Some((_, key)) = self
            .due_times
            .first()
            .filter(|(at_us, _)| *at_us <= mono_us)
        {
            let key = key.clone();
            self.forget_due(&key);
            self.touch_slow(key.0, &key.1);
        }
    }

    /// All keys of a database may have changed (of all databases if `None`).
    pub fn touch_database(&mut self, db: Option<usize>) {
        let keys: Vec<DbKey> = (self.queues.keys())
            .map(|(key, _)| key)
            .filter(|key| db.is_none_or(|db| db == key.0))
            .cloned()
            .collect();
        for (db, key) in keys {
            self.touch_slow(db, &key);
        }
    }

    /// Whether any key is ready.
    #[inline]
    pub fn any_ready(&self) -> bool {
        !self.ready.is_empty()
    }

    /// The next ready key.
    pub fn next_ready(&mut self) -> Option<(usize, Vec<u8>)> {
        let key = self.ready.pop_front()?;
        self.in_ready.remove(&key);
        Some(key)
    }

    /// The client that has waited longest for a key and type, among those with these tickets; with its ticket.
    pub fn next_in_line(
        &self,
        key: &(usize, Vec<u8>),
        kind: WaitKind,
        tickets: Range<u64>,
    ) -> Option<(u64, ConnId)> {
        let queue = self.queues.get(&(key.clone(), kind))?;
        let (&ticket, &conn) = queue.range(tickets).next()?;
        Some((ticket, conn))
    }

    /// The ticket of the next client that blocks.
    pub fn next_ticket(&self) -> u64 {
        self.next_ticket
    }

    /// The next timeout, or time to serve a key, in monotonic microseconds.
    pub fn deadline(&self) -> Option<u64> {
        let timeout = self.times.first().map(|&(until, _)| until);
        let due = self.due_times.first().map(|&(at_us, _)| at_us);
        timeout.into_iter().chain(due).min()
    }

    /// A client whose timeout has passed.
    pub fn overdue(&self, mono_us: u64) -> Option<ConnId> {
        self.times
            .first()
            .filter(|&&(until, _)| until <= mono_us)
            .map(|&(_, conn)| conn)
    }

    /// All blocked clients.
    pub fn conns(&self) -> Vec<ConnId> {
        self.tickets.keys().copied().collect()
    }

    /// Number of blocked clients.
    pub fn len(&self) -> usize {
        self.tickets.len()
    }

    /// Whether no client is blocked.
    pub fn is_empty(&self) -> bool {
        self.tickets.is_empty()
    }

    /// Number of keys that clients wait for.
    pub fn keys(&self) -> usize {
        // (Those who wait for different types have different queues.)
        let mut keys: Vec<&DbKey> = self.queues.keys().map(|(key, _)| key).collect();
        keys.dedup();
        keys.len()
    }

    /// Number of keys for which clients wait with XREADGROUP, and so also for their deletion.
    pub fn keys_of_groups(&self) -> usize {
        self.groups
    }

    /// Checks the queues.
    ///
    /// # Panics
    /// An invariant does not hold.
    pub fn invariants(&self) {
        for (key, queue) in &self.queues {
            assert!(!queue.is_empty(), "nobody waits for {key:?}");
            for (ticket, conn) in queue {
                assert_eq!(self.tickets.get(conn), Some(ticket));
            }
        }
        let of_groups = self.queues.keys().filter(|key| key.1 == WaitKind::Group);
        assert_eq!(self.groups, of_groups.count());
        assert!(self.times.iter().all(|(_, c)| self.tickets.contains_key(c)));
        assert_eq!(self.ready.len(), self.in_ready.len());
    }

    /// Checks that a client is in the queues of all its keys.
    ///
    /// # Panics
    /// It is not.
    pub(crate) fn check_waiting(&self, conn: ConnId, waiting: &Waiting) {
        let ticket = self
            .tickets
            .get(&conn)
            .expect("a client blocked on keys has a ticket");
        for key in &waiting.keys {
            let queue = &self.queues[&((waiting.db, key.to_vec()), waiting.kind)];
            assert_eq!(queue.get(ticket), Some(&conn));
        }
        let timed = |until| self.times.contains(&(until, conn));
        assert!(waiting.until_us.is_none_or(timed));
    }
}
