//! All client sessions, and how those that are [blocked](crate::client::Blocked) go on.
//!
//! | wait | begins with | ends with |
//! |---|---|---|
//! | a command awaits an answer from outside | [`Session::begin_pending`] | [`Sessions::complete`] |
//! | a request cannot begin yet | [`Sessions::postpone`] | [`Sessions::wake`] |
//! | WAIT and WAITAOF | [`Sessions::await_replicas`] | [`Sessions::answer`] |
//!
//! [`Sessions::cancel_wait`] ends each of them when the client leaves.

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;
use core::ops::Range;

use crate::client::{
    Blocked, Census, Channels, Clients, Pending, Session, Until, WaitCondition, Waits,
};
use crate::data::stats::Stats;
use crate::face::{ConnId, Now};
use crate::features::pubsub::state::Batches;
use crate::resp::Output;

/// All client sessions, and which of them are blocked, monitor or subscribe.
#[derive(Default)]
pub(crate) struct Sessions {
    /// All client connections.
    pub clients: Clients,
    /// The session that executes our primary's replication stream, while there is one.
    pub primary: Option<Box<Session>>,
    /// Connections in MONITOR mode.
    pub monitors: Vec<ConnId>,
    /// Subscriptions to channels and patterns.
    pub channels: Channels,
    /// At a group's leader: the messages that subscribers are not to get yet.
    pub(crate) batches: Batches,
    /// The replies of writes that wait for the append-only file, in the journal's order.
    pub(crate) unwritten: VecDeque<UnwrittenReply>,
    /// The clients that are blocked in WAIT or WAITAOF, in the order of arrival.
    replica_waits: Vec<ConnId>,
    /// The clients whose requests are postponed, by queue and ticket.
    postponed: BTreeMap<(Until, u64), ConnId>,
    next_ticket: u64,
    /// The tickets of the clients that were woken to take their turn at keys or memory, until the next turn begins.
    first_in_turn: BTreeMap<ConnId, u64>,
    /// See [`Engine::keep_earlier_pace`](crate::Engine::keep_earlier_pace): new requests may overtake those that have waited.
    pub(crate) lets_newcomers_pass: bool,
    state_file_waits: Vec<StateFileWait>,
}

/// The reply of a write that waits for the append-only file.
pub(crate) struct UnwrittenReply {
    pub conn: ConnId,
    /// The reply's place in the connection's output.
    pub place: Range<u64>,
    /// The reply was not final when `place` was noted, so its end is unknown.
    pub will_change: bool,
    /// The journal offset that the reply waits for.
    pub offset: u64,
}

/// The reply with which a blocked command ends.
#[derive(Clone, Copy)]
pub(crate) enum Answer<'a> {
    Ok,
    /// An error, which is counted in INFO.
    Error(&'a [u8]),
    /// The reply that this function writes.
    With(&'a dyn Fn(&mut Output)),
    /// The reply is in the output already, where it was [suspended](Output::suspend).
    Suspended,
}

impl<'a> Answer<'a> {
    /// This error, or OK if there is none.
    pub(crate) fn ok_unless(error: Option<&'a (impl AsRef<[u8]> + ?Sized)>) -> Answer<'a> {
        error.map_or(Answer::Ok, |error| Answer::Error(error.as_ref()))
    }
}

/// A command that is [pending](Pending::StateFile) until the file has this version. The replies are in RESP.
struct StateFileWait {
    conn: ConnId,
    version: u64,
    reply: Box<[u8]>,
    /// The reply if the file cannot be written; `None` for the error of the save.
    if_failed: Option<Box<[u8]>>,
}

/// Commands that have begun.
impl Sessions {
    /// Answers and unblocks a client, if its command still awaits this reason. Returns whether it did.
    pub(crate) fn complete(
        &mut self,
        stats: &mut Stats,
        conn: ConnId,
        reason: Pending,
        answer: Answer<'_>,
    ) -> bool {
        let awaits = (self.clients.get(conn)).is_some_and(|session| session.awaits(reason));
        if awaits {
            self.answer(stats, conn, answer);
        }
        awaits
    }

    /// The clients whose commands await this reason. Looks at all sessions, so it is for rare events.
    pub(crate) fn pending(&self, reason: Pending) -> Vec<ConnId> {
        let awaiting = self.clients.iter().filter(|session| session.awaits(reason));
        awaiting.map(|session| session.conn).collect()
    }

    /// Blocks a session in WAIT or WAITAOF.
    pub(crate) fn await_replicas(
        &mut self,
        session: &mut Session,
        wish: WaitCondition,
        until_us: Option<u64>,
    ) {
        session.blocked = Some(Box::new(Blocked::Wait { wish, until_us }));
        self.replica_waits.push(session.conn);
    }

    /// The clients that are blocked in WAIT or WAITAOF, in the order of arrival.
    #[inline]
    pub(crate) fn replica_waits(&self) -> &[ConnId] {
        &self.replica_waits
    }

    /// Answers and unblocks a client that is known to wait for this answer.
    pub(crate) fn answer(&mut self, stats: &mut Stats, conn: ConnId, answer: Answer<'_>) {
        let Some(session) = self.clients.get_mut(conn) else {
            return;
        };
        let start = session.out.position();
        match answer {
            Answer::Ok => session.out.ok(),
            Answer::Error(error) => {
                stats.error(error);
                session.out.error(error);
            }
            Answer::With(write) => write(&mut session.out),
            Answer::Suspended => {
                session.out.go_on();
                return self.unblock(conn);
            }
        }
        session.end_reply(start);
        self.unblock(conn);
    }

    /// Blocks a session until `nodes.conf`, or a sentinel's configuration file, has this version. The replies are in RESP.
    /// Without `if_failed`, the client gets the error of a save that fails.
    pub(crate) fn await_state_file(
        &mut self,
        session: &mut Session,
        version: u64,
        reply: &[u8],
        if_failed: Option<&[u8]>,
    ) {
        session.begin_pending(Pending::StateFile);
        self.state_file_waits.push(StateFileWait {
            conn: session.conn,
            version,
            reply: reply.into(),
            if_failed: if_failed.map(Box::from),
        });
    }

    /// Answers the clients that [await the state file](Sessions::await_state_file): those up to the version that was saved, or
    /// all after an error.
    pub(crate) fn on_state_file_saved(&mut self, stats: &mut Stats, saved: Result<u64, &str>) {
        let is_due = |wait: &mut StateFileWait| saved.ok().is_none_or(|it| wait.version <= it);
        for wait in Vec::from_iter(self.state_file_waits.extract_if(.., is_due)) {
            let answer = match (saved, &wait.if_failed) {
                (Ok(_), _) => Answer::With(&|out| out.raw(&wait.reply)),
                (Err(_), Some(reply)) => Answer::With(&move |out| out.raw(reply)),
                (Err(error), None) => Answer::Error(error.as_bytes()),
            };
            self.complete(stats, wait.conn, Pending::StateFile, answer);
        }
    }
}

/// Requests that have not begun.
impl Sessions {
    /// Blocks a session at the end of a queue. The caller keeps its request.
    pub(crate) fn postpone(&mut self, session: &mut Session, until: Until) {
        let ticket = self.next_ticket;
        self.next_ticket += 1;
        session.repeats_request = true;
        session.blocked = Some(Box::new(Blocked::Postponed(until, ticket)));
        self.postponed.insert((until, ticket), session.conn);
    }

    /// Lets the requests of one queue pass the gates again in the next turn, in the order of arrival.
    pub(crate) fn wake(&mut self, until: Until) {
        // A new request that came first could take the keys or the memory again, and again at each release.
        let goes_first = !self.lets_newcomers_pass
            && !matches!(until, Until::OwnRepliesRead | Until::StateChanges);
        for (ticket, conn) in Vec::from_iter(self.queue(until)) {
            self.unblock(conn);
            if goes_first {
                self.first_in_turn.insert(conn, ticket);
            }
        }
    }

    /// A turn begins: takes the clients whose requests go ahead of all others, with their tickets.
    #[inline]
    pub(crate) fn take_first_in_turn(&mut self) -> Option<BTreeMap<ConnId, u64>> {
        (!self.first_in_turn.is_empty()).then(|| core::mem::take(&mut self.first_in_turn))
    }

    /// Whether a new request that would delay those of a queue has to join it instead.
    pub(crate) fn must_queue(&self, until: Until) -> bool {
        !self.lets_newcomers_pass && self.queue(until).next().is_some()
    }

    /// The event that each postponed request waits for.
    pub(crate) fn awaited_events(&self) -> impl Iterator<Item = Until> {
        self.postponed.keys().map(|&(until, _)| until)
    }

    /// The tickets and clients of one queue, in order.
    pub(crate) fn queue(&self, until: Until) -> impl Iterator<Item = (u64, ConnId)> {
        let queue = self.postponed.range((until, 0)..=(until, u64::MAX));
        queue.map(|(&(_, ticket), &conn)| (ticket, conn))
    }
}

/// The end of any wait.
impl Sessions {
    /// Totals over all sessions: those in the table, the one whose command runs, and the link to our primary.
    pub(crate) fn census(&self, asking: Option<&Session>, now: Now) -> Census {
        let mut census = self.clients.census(now);
        for session in [asking, self.primary.as_deref()].into_iter().flatten() {
            census.add(session, now);
        }
        census
    }

    /// Unblocks a session, which goes on with its buffered requests. If it is blocked on keys, the caller has taken it out of
    /// [`Waits`].
    pub(crate) fn unblock(&mut self, conn: ConnId) {
        let Some(session) = self.clients.get_mut(conn) else {
            return;
        };
        session.is_held_up = true;
        if let Some(blocked) = session.blocked.take() {
            self.leave_queue(conn, &blocked);
        }
        self.clients.queue_output(conn);
        self.clients.resume(conn);
    }

    /// Ends the wait of a session that was closed. An answer that comes later finds no client.
    pub(crate) fn cancel_wait(&mut self, waits: &mut Waits, session: &mut Session) {
        match session.blocked.take().as_deref() {
            Some(Blocked::Keys(waiting)) => waits.remove(session.conn, waiting),
            Some(blocked) => self.leave_queue(session.conn, blocked),
            None => {}
        }
    }

    fn leave_queue(&mut self, conn: ConnId, blocked: &Blocked) {
        match *blocked {
            Blocked::Postponed(until, ticket) => _ = self.postponed.remove(&(until, ticket)),
            Blocked::Wait { .. } => self.replica_waits.retain(|other| *other != conn),
            Blocked::Keys(_) | Blocked::Pending(_) | Blocked::Script | Blocked::Steps => {}
        }
    }

    /// Checks that the queues have exactly the sessions that wait in them. `all` lists each session.
    ///
    /// # Panics
    /// They do not.
    pub(crate) fn check_queues(&self, all: &[&Session]) {
        let (mut postponed, mut replica_waits) = (0, 0);
        for session in all {
            match session.blocked.as_deref() {
                Some(&Blocked::Postponed(until, ticket)) => {
                    assert_eq!(self.postponed.get(&(until, ticket)), Some(&session.conn));
                    postponed += 1;
                }
                Some(Blocked::Wait { .. }) => {
                    assert!(self.replica_waits.contains(&session.conn));
                    replica_waits += 1;
                }
                _ => {}
            }
        }
        assert_eq!(self.postponed.len(), postponed, "postponed requests");
        assert_eq!(self.replica_waits.len(), replica_waits, "clients in WAIT");
    }
}
