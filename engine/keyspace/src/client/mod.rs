//! Clients: the state of each connection, and its output.

mod blocked;
mod census;
mod events;
pub mod fieldsets;
mod invariants;
pub mod limits;
mod query;
mod reply_wait;
mod session;
mod subscriptions;
pub mod tracking;
mod waits;
mod watch;
mod weights;

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;

use crate::face::ConnId;

pub use blocked::{Blocked, Holder, Pending, Until};
pub use census::Census;
pub use events::{KeyEvent, KeyEvents, NotifiedKey, Publication};
pub use invariants::check_indexes;
pub use query::QueryBuffer;
pub use reply_wait::ReplyWait;
pub use session::{Multi, Queued, ReplyMode, Session, WaitCondition, alert};
pub use subscriptions::{Channels, Scope, Subscriptions};
pub use waits::{Null, WaitKind, Waiting, Waits};
pub use watch::{Watched, Watches};
pub use weights::BACKLOG_BYTES;
use weights::Weights;

/// All client sessions. A session is taken out while one of its commands runs, and put back afterwards.
#[derive(Debug, Default)]
pub struct Clients {
    /// The sessions of connections, and the remote ones.
    slots: [Vec<Option<Box<Session>>>; 2],
    by_id: BTreeMap<u64, ConnId>,
    next_id: u64,
    /// The sessions with output, of both kinds.
    ready: [VecDeque<ConnId>; 2],
    /// Sessions whose replies wait until the journal is durable up to an offset.
    awaiting_journal: VecDeque<(u64, ConnId)>,
    /// Sessions that have more requests to execute without new input.
    resume: VecDeque<ConnId>,
    /// Connections to close after the running command.
    closing: Vec<ConnId>,
    weights: Weights,
    counting: census::PartialCount,
}

/// The index of a session's kind in [`Clients`].
#[inline(always)]
fn kind(conn: ConnId) -> usize {
    conn.is_remote().into()
}

impl Clients {
    /// Lets the ids of new clients follow this one.
    pub fn skip_ids_to(&mut self, id: u64) {
        self.next_id = self.next_id.max(id);
    }

    /// A new client id.
    pub fn take_id(&mut self) -> u64 {
        self.next_id += 1;
        // (A remote session may have it.)
        while self.by_id.contains_key(&self.next_id) {
            self.next_id += 1;
        }
        self.next_id
    }

    /// Adds a session.
    pub fn add(&mut self, session: Session) {
        let (slots, index) = (&mut self.slots[kind(session.conn)], session.conn.index());
        if slots.len() <= index {
            slots.resize_with(index + 1, || None);
        }
        self.by_id.insert(session.id, session.conn);
        slots[index] = Some(Box::new(session));
    }

    /// Removes a session.
    pub fn remove(&mut self, conn: ConnId) -> Option<Box<Session>> {
        let mut session = self.take(conn)?;
        self.unweigh(&mut session);
        self.by_id.remove(&session.id);
        Some(session)
    }

    /// Number of sessions.
    pub fn len(&self) -> usize {
        self.by_id.len()
    }

    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        self.by_id.is_empty()
    }

    /// The session of a connection.
    #[inline]
    pub fn get(&self, conn: ConnId) -> Option<&Session> {
        self.slots[kind(conn)]
            .get(conn.index())?
            .as_deref()
            .filter(|s| s.conn == conn)
    }

    /// Prefetches the parts of a session that a request reads first into the CPU's cache.
    #[inline]
    pub fn prefetch(&self, conn: ConnId) {
        if let Some(Some(session)) = self.slots[kind(conn)].get(conn.index()) {
            session.prefetch();
        }
    }

    /// The mutable session of a connection.
    #[inline]
    pub fn get_mut(&mut self, conn: ConnId) -> Option<&mut Session> {
        self.slots[kind(conn)]
            .get_mut(conn.index())?
            .as_deref_mut()
            .filter(|s| s.conn == conn)
    }

    /// Takes a session out to execute a command for it. Call [`Clients::put`] afterwards.
    #[inline]
    pub fn take(&mut self, conn: ConnId) -> Option<Box<Session>> {
        self.slots[kind(conn)]
            .get_mut(conn.index())?
            .take_if(|s| s.conn == conn)
    }

    /// Puts a session back.
    #[inline]
    pub fn put(&mut self, session: Box<Session>) {
        let conn = session.conn;
        self.slots[kind(conn)][conn.index()] = Some(session);
    }

    /// All sessions that are not taken out, ordered by client id.
    pub fn iter(&self) -> impl Iterator<Item = &Session> {
        self.by_id.values().filter_map(|&conn| self.get(conn))
    }

    /// The connections of all sessions, ordered by client id.
    pub fn conns(&self) -> Vec<ConnId> {
        self.by_id.values().copied().collect()
    }

    /// The connections of up to `most` sessions with client ids from `from` on, and the id to continue with (0 after
    /// the last).
    pub fn some_from(&self, from: u64, most: usize) -> (Vec<ConnId>, u64) {
        let mut rest = self.by_id.range(from..);
        let some = rest.by_ref().take(most).map(|(_, &conn)| conn).collect();
        (some, rest.next().map_or(0, |(&id, _)| id))
    }

    /// The connection of the client with this id.
    pub fn by_id(&self, id: u64) -> Option<ConnId> {
        self.by_id.get(&id).copied()
    }

    /// Whether the memory of sessions is tracked, for `maxmemory-clients` or `maxmemory`.
    #[inline]
    pub fn weighs(&self) -> bool {
        self.weights.on
    }

    /// Switches the tracking of the sessions' memory on or off.
    #[inline]
    pub fn set_weighing(&mut self, on: bool) {
        if self.weights.on != on {
            self.weigh_anew(on);
        }
    }

    #[cold]
    fn weigh_anew(&mut self, on: bool) {
        self.weights = Weights::default();
        (self.weights.on, self.weights.is_total_only) = (on, true);
        for conn in self.conns() {
            if let Some(session) = self.get_mut(conn) {
                session.weight = Default::default();
                self.weigh(conn);
            }
        }
    }

    /// Says whether only [`Clients::weight`] is needed, and not [`Clients::heaviest`].
    #[inline]
    pub fn set_total_only(&mut self, on: bool) {
        if core::mem::replace(&mut self.weights.is_total_only, on) != on {
            self.conns().into_iter().for_each(|conn| self.weigh(conn));
        }
    }

    /// Updates the tracked memory of a session that is not taken out.
    #[inline]
    pub fn weigh(&mut self, conn: ConnId) {
        if self.weights.on
            && let Some(mut session) = self.take(conn)
        {
            self.weigh_session(&mut session);
            self.put(session);
        }
    }

    /// Updates the tracked memory of a session that is taken out.
    pub fn weigh_session(&mut self, session: &mut Session) {
        if !self.weights.on {
            return;
        }
        if session.is(alert::REPLICA | alert::TRUSTED | alert::CLOSING) {
            return self.unweigh(session);
        }
        let (bytes, evictable) = (session.memory(), !session.no_evict);
        let must_read_first = session.must_read_first();
        let is_behind = || must_read_first || session.out.pending() > BACKLOG_BYTES as u64;
        (self.weights).update(
            (session.id, &mut session.weight),
            (bytes, evictable),
            is_behind,
        );
    }

    /// Stops tracking a session that is taken out.
    pub fn unweigh(&mut self, session: &mut Session) {
        self.weights.remove(session.id, &mut session.weight);
    }

    /// Stops tracking a session that is not taken out.
    pub fn unweigh_at(&mut self, conn: ConnId) {
        if let Some(mut session) = self.take(conn) {
            self.unweigh(&mut session);
            self.put(session);
        }
    }

    /// The total memory of all tracked sessions in bytes.
    pub fn weight(&self) -> u64 {
        self.weights.total()
    }

    /// The part of [`Clients::weight`] of clients that have had more than [`BACKLOG_BYTES`] of replies to read, and are not done.
    #[inline]
    pub fn backlog_bytes(&self) -> u64 {
        self.weights.backlog_total()
    }

    /// The id of the client that uses the most memory, among those that can be evicted.
    pub fn heaviest(&self) -> Option<u64> {
        self.weights.heaviest()
    }

    /// Queues a connection for sending, if it has output that may be sent. A remote session may have news without any.
    #[inline]
    pub fn queue_output(&mut self, conn: ConnId) {
        self.weigh(conn);
        if let Some(session) = self.get_mut(conn)
            && session.enter_queue()
        {
            self.ready[kind(conn)].push_back(conn);
        }
    }

    /// [`Clients::put`] and [`Clients::queue_output`] in one.
    #[inline(always)]
    pub fn put_with_output(&mut self, mut session: Box<Session>) {
        self.note_output(&mut session);
        self.put(session);
    }

    /// [`Clients::queue_output`] for a session that is taken.
    #[inline(always)]
    pub fn note_output(&mut self, session: &mut Session) {
        if self.weights.on {
            self.weigh_session(session);
        }
        if session.enter_queue() {
            self.ready[kind(session.conn)].push_back(session.conn);
        }
    }

    /// Allows replies to be sent that wait for the journal up to `offset`.
    pub fn release(&mut self, offset: u64) {
        while self
            .awaiting_journal
            .front()
            .is_some_and(|&(need, _)| need <= offset)
        {
            let Some((_, conn)) = self.awaiting_journal.pop_front() else {
                return;
            };
            // (A pipeline has an entry for each of its writes.)
            let next = self.awaiting_journal.front();
            if next.is_some_and(|&(need, other)| other == conn && need <= offset) {
                continue;
            }
            let Some(session) = self.get_mut(conn) else {
                continue;
            };
            session.out.release(offset);
            self.queue_output(conn);
        }
    }

    /// The clients whose replies may wait for the journal, some of them more than once. They are never released.
    pub fn take_waiting(&mut self) -> impl Iterator<Item = ConnId> + use<> {
        let waiting = core::mem::take(&mut self.awaiting_journal);
        waiting.into_iter().map(|(_, conn)| conn)
    }

    /// Closes all clients with replies that wait for the journal.
    pub fn doom_waiting(&mut self) {
        for conn in self.take_waiting() {
            let session = self.get(conn);
            if session.is_some_and(|session| session.out.waits_for().is_some()) {
                self.doom(conn);
            }
        }
    }

    /// Holds a session's replies until the journal is durable up to `offset`, and those of all that were held before.
    pub fn hold(&mut self, conn: ConnId, offset: u64) {
        let offset = (self.awaiting_journal.back()).map_or(offset, |last| offset.max(last.0));
        if self.awaiting_journal.back() != Some(&(offset, conn)) {
            self.awaiting_journal.push_back((offset, conn));
        }
    }

    /// Like `hold`, but ahead of the sessions that wait for a later offset.
    pub fn hold_ahead(&mut self, conn: ConnId, offset: u64) {
        let at = (self.awaiting_journal).partition_point(|(need, _)| *need <= offset);
        self.awaiting_journal.insert(at, (offset, conn));
    }

    /// The next connection with output to send.
    pub fn next_ready(&mut self) -> Option<ConnId> {
        while let Some(conn) = self.ready[0].pop_front() {
            if let Some(session) = self.get_mut(conn) {
                session.queued = false;
                if session.out.sendable() > 0 && !session.gathers_replies {
                    return Some(conn);
                }
            }
        }
        None
    }

    /// The next remote session that may have something for its member.
    pub fn next_remote(&mut self) -> Option<ConnId> {
        loop {
            let conn = self.ready[1].pop_front()?;
            if let Some(session) = self.get_mut(conn) {
                session.queued = false;
                return Some(conn);
            }
        }
    }

    /// Closes a connection after the running command, without sending its remaining output.
    pub fn doom(&mut self, conn: ConnId) {
        if let Some(session) = self.get_mut(conn) {
            session.set(alert::CLOSING, true);
        }
        self.closing.push(conn);
    }

    /// The next connection to close.
    pub fn next_doomed(&mut self) -> Option<ConnId> {
        self.closing.pop()
    }

    /// Executes a session's pending requests in the next turn.
    pub fn resume(&mut self, conn: ConnId) {
        self.resume.push_back(conn);
    }

    /// Whether any session is queued by [`Clients::resume`].
    pub fn resuming(&self) -> bool {
        !self.resume.is_empty()
    }

    /// The next session with pending requests.
    pub fn next_resumed(&mut self) -> Option<ConnId> {
        self.resume.pop_front()
    }
}
