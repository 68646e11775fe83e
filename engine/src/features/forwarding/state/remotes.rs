//! The leader's side of the [tunnels](crate::features::forwarding::remote): the sessions of other members' clients.

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;
use core::ops::Range;

use super::frames::Question;
use super::receipts::{self, REPLY_MAX};
use crate::client::{Session, alert};
use crate::face::ConnId;
use crate::replication::ReplId;
use reprise_keyspace::command_spec::flag;

/// A tunnel with this many unsent bytes takes no more output. That stays with the sessions then, under their own limits.
pub(crate) const UNSENT_MAX: usize = 1 << 20;

/// All tunnels and remote sessions.
#[derive(Default)]
pub(crate) struct Remotes {
    /// By their connections.
    pub tunnels: BTreeMap<ConnId, Inlet>,
    /// By the index of their connection's ID.
    slots: Vec<Option<Remote>>,
    free: Vec<u32>,
    serial: u32,
    /// The sessions whose requests may have had effects since the last mark.
    pub active: Vec<ConnId>,
    /// The sessions whose clients have left after sending requests. They end after the turn that executes these.
    pub left: Vec<ConnId>,
    /// The receipts of sessions that have ended.
    pub orphaned_receipts: Vec<u8>,
    /// A new leader serves when the other members have opened their clients' sessions, but from this time on in any case.
    pub gathers_until_us: Option<u64>,
    /// When this server has last served, in monotonic microseconds.
    pub served_us: u64,
}

/// A tunnel from another member. Times are monotonic microseconds.
#[derive(Default)]
pub(crate) struct Inlet {
    /// Names the member's process.
    pub origin: u64,
    pub by_handle: BTreeMap<u64, ConnId>,
    /// The beginning of a frame that has arrived.
    pub received: Vec<u8>,
    /// The frames of this turn.
    pub unsent: Vec<u8>,
    /// Since when nothing has arrived; `None` if something has in this turn.
    pub silent_since_us: Option<u64>,
    pub sent_us: u64,
    /// Once the member has opened all its clients' sessions: the offset that has to be committed before it may send requests.
    pub ready_at: Option<u64>,
    /// While the tunnel ends: the offset up to which its sessions get all messages; 0 if there is none such.
    pub hears_until: Option<u64>,
    /// What the member was last told of [refusals](super::frames::Down::MayRefuse).
    pub may_refuse: Option<super::frames::Refusal>,
    /// The member was told that it may send requests.
    pub is_welcome: bool,
    /// The member's question, and the offset that has to be committed before it is answered.
    pub question: Option<(Question, Option<u64>)>,
    pub history_of_question: Vec<u8>,
    /// The replication ID that the member was last told.
    pub history: Option<ReplId>,
    /// The sessions whose output waits until the tunnel has sent more.
    pub stalled: VecDeque<ConnId>,
    /// Since when it takes no more requests.
    pub ending_us: Option<u64>,
    /// A request may have been executed whose reply the member will not get.
    pub has_lost_reply: bool,
    /// The last frame is written.
    pub has_ended: bool,
}

/// What the leader keeps beside a remote session. Positions are those of the session's output.
pub(crate) struct Remote {
    pub conn: ConnId,
    pub tunnel: ConnId,
    pub handle: u64,
    /// The number of the request that is running or comes next, and how many from that on need a receipt.
    pub number: u64,
    pub receipts_due: u64,
    /// That request is only to be checked as if it were queued.
    pub asks_to_queue: bool,
    /// Where the reply to the running request begins.
    pub running_from: Option<u64>,
    /// The member knows that this request is blocked.
    pub is_known_blocked: bool,
    /// This request has a receipt without a reply.
    pub is_known_running: bool,
    /// The complete replies that were not sent in full. What lies between them is messages.
    pub replies: VecDeque<Range<u64>>,
    /// The receipts that are not journalled yet.
    pub receipts: Vec<u8>,
    /// The session is in [`Remotes::active`], or in [`Inlet::stalled`].
    pub is_active: bool,
    pub is_stalled: bool,
    /// See [`Opening::is_late`](super::frames::Opening::is_late).
    pub is_late: bool,
    /// The client's user is not enabled here.
    pub unknown_user: Option<Box<[u8]>>,
}

impl Remote {
    /// The reply to the running request ends with the session's output so far.
    pub(crate) fn end_request(&mut self, session: &Session) {
        let Some(start) = self.running_from.take() else {
            return;
        };
        let reply = start..session.out.position();
        // A session that is closing may give up a long command before it has had an effect.
        if reply.is_empty() && !session.is(alert::FORWARDED_MEMCACHED) {
            return;
        }
        if self.receipts_due > 0 {
            self.receipts_due -= 1;
            let fits = reply.end - start <= REPLY_MAX as u64 && start >= session.out.sent();
            // (An administrative command in a transaction may show a password. Messages would come again from their batch.)
            let is_plain =
                session.transaction_flags & flag::ADMIN == 0 && session.muted_from <= start;
            let bytes = (fits && is_plain).then(|| session.out.since(start));
            receipts::write(&mut self.receipts, self.number, bytes.as_deref());
        }
        self.replies.push_back(reply);
        self.number = self.number.wrapping_add(1);
        (self.is_known_blocked, self.is_known_running) = (false, false);
    }
}

impl Remotes {
    /// Takes a connection as a tunnel. Returns the earlier one of that process.
    pub(crate) fn add_tunnel(&mut self, conn: ConnId, origin: u64) -> Option<ConnId> {
        let earlier = (self.tunnels.iter()).find(|(_, inlet)| inlet.origin == origin);
        let earlier = earlier.map(|(conn, _)| *conn);
        let inlet = Inlet {
            origin,
            ..Inlet::default()
        };
        self.tunnels.insert(conn, inlet);
        earlier
    }

    /// Makes the connection of a new remote session.
    pub(crate) fn add(&mut self, tunnel: ConnId, handle: u64, is_late: bool) -> ConnId {
        let index = self.free.pop().unwrap_or_else(|| {
            self.slots.push(None);
            self.slots.len() as u32 - 1
        });
        self.serial = self.serial.wrapping_add(1);
        let conn = ConnId::remote(index, self.serial);
        self.slots[index as usize] = Some(Remote {
            conn,
            tunnel,
            handle,
            number: 0,
            receipts_due: 0,
            asks_to_queue: false,
            running_from: None,
            is_known_blocked: false,
            is_known_running: false,
            replies: VecDeque::new(),
            receipts: Vec::new(),
            is_active: false,
            is_stalled: false,
            is_late,
            unknown_user: None,
        });
        conn
    }

    pub(crate) fn get_mut(&mut self, conn: ConnId) -> Option<&mut Remote> {
        (self.slots.get_mut(conn.index())?.as_mut()).filter(|remote| remote.conn == conn)
    }

    /// A remote session with its tunnel.
    pub(crate) fn with_inlet(&mut self, conn: ConnId) -> Option<(&mut Remote, &mut Inlet)> {
        let remote = (self.slots.get_mut(conn.index())?.as_mut()).filter(|it| it.conn == conn)?;
        let inlet = self.tunnels.get_mut(&remote.tunnel)?;
        Some((remote, inlet))
    }

    pub(crate) fn remove(&mut self, conn: ConnId) -> Option<Remote> {
        let remote = (self.slots.get_mut(conn.index())?).take_if(|remote| remote.conn == conn)?;
        self.free.push(conn.index() as u32);
        Some(remote)
    }

    /// Whether output has waited for this tunnel, which has only `unsent` bytes left, and can go on.
    pub(crate) fn can_refill(&self, tunnel: ConnId, unsent: u64) -> bool {
        unsent <= UNSENT_MAX as u64 / 2
            && (self.tunnels.get(&tunnel)).is_some_and(|inlet| !inlet.stalled.is_empty())
    }

    /// The number of remote sessions.
    pub(crate) fn len(&self) -> usize {
        self.slots.len() - self.free.len()
    }

    /// A command of a session has its reply, and messages or invalidations may follow. A receipt must not have these.
    pub(crate) fn end_reply(&mut self, session: &Session) {
        // (The reply to an administrative transaction may still change.)
        let is_final = session.blocked.is_none() && session.transaction_flags & flag::ADMIN == 0;
        if (session.is(alert::SUBSCRIBED) || session.tracking.is_some())
            && is_final
            && let Some(remote) = self.get_mut(session.conn)
        {
            remote.end_request(session);
        }
    }

    /// A remote session's request has begun or ended.
    pub(crate) fn activate(&mut self, conn: ConnId) {
        if (self.get_mut(conn)).is_some_and(|it| !core::mem::replace(&mut it.is_active, true)) {
            self.active.push(conn);
        }
    }
}
