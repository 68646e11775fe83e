//! All client sessions, and how those that wait go on.

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::ops::Range;

use crate::client::{Blocked, Channels, Clients, Session, Waits};
use crate::data::stats::Stats;
use crate::face::ConnId;
use crate::resp::Output;

/// All client sessions, and which of them are blocked, monitor or subscribe.
#[derive(Default)]
pub struct Sessions {
    /// All client connections.
    pub clients: Clients,
    /// The session that executes our primary's replication stream, while there is one.
    pub primary: Option<Box<Session>>,
    /// Connections whose sessions are blocked on something other than keys.
    pub blocked: Vec<ConnId>,
    /// Clients that wait until nodes.conf is saved, with the version that it must contain.
    pub config_waits: Vec<(ConnId, u64)>,
    /// Connections in MONITOR mode.
    pub monitors: Vec<ConnId>,
    /// Subscriptions to channels and patterns.
    pub channels: Channels,
    /// The replies of writes that wait for the append-only file, in the journal's order.
    pub(crate) unwritten: VecDeque<UnwrittenReply>,
}

/// The reply of a write that waits for the append-only file.
pub(crate) struct UnwrittenReply {
    pub conn: ConnId,
    /// Where it is in the connection's output.
    pub place: Range<u64>,
    /// The reply was not final when `place` was noted, so its end is unknown.
    pub will_change: bool,
    /// The journal offset that it waits for.
    pub offset: u64,
}

impl Sessions {
    /// Blocks a session until the server is no longer paused.
    pub(crate) fn wait_for_pause(&mut self, session: &mut Session) {
        session.blocked = Some(Box::new(Blocked::Paused));
        self.blocked.push(session.conn);
    }

    /// Unblocks a session after its reply was written; it continues with its buffered requests.
    pub(crate) fn unblock(&mut self, waits: &mut Waits, conn: ConnId) {
        if let Some(session) = self.clients.get_mut(conn) {
            match session.blocked.take().as_deref() {
                Some(Blocked::Keys(waiting)) => waits.remove(conn, waiting),
                _ => {
                    session.is_held_up = true;
                    self.blocked.retain(|c| *c != conn);
                }
            }
            self.clients.queue_output(conn);
            self.clients.resume(conn);
        }
    }

    /// Unblocks a session with an error.
    pub(crate) fn fail(
        &mut self,
        waits: &mut Waits,
        stats: &mut Stats,
        conn: ConnId,
        error: impl AsRef<[u8]>,
    ) {
        stats.error(&error);
        if let Some(session) = self.clients.get_mut(conn) {
            session.out.error(&error);
        }
        self.unblock(waits, conn);
    }

    /// Unblocks all sessions that wait for `what`, after `answer` has written their reply.
    pub(crate) fn unblock_all(
        &mut self,
        waits: &mut Waits,
        what: &Blocked,
        answer: impl Fn(&mut Output),
    ) {
        // (Taken out, or each of many would be searched for among all.)
        let mut others = core::mem::take(&mut self.blocked);
        others.retain(|&conn| match self.clients.get_mut(conn) {
            Some(session) if session.blocked.as_deref() == Some(what) => {
                answer(&mut session.out);
                self.unblock(waits, conn);
                false
            }
            _ => true,
        });
        self.blocked = others;
    }
}
