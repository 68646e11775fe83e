//! The state of one client connection.

use alloc::boxed::Box;
use alloc::vec::Vec;

use super::blocked::Blocked;
use super::subscriptions::Subscriptions;
use super::tracking;
use super::watch::Watched;
use super::weights::Weight;
use super::{QueryBuffer, ReplyWait};
use crate::acl::{Acl, LimitedUser, UserId};
use crate::changes::Author;
use crate::face::{Address, ConnId, Listener, Now};
use crate::resp::{Arg, Output, Partial};
use crate::value::hashtable::prefetch_lines;

/// Conditions of a session that change how commands are executed. Usually none is set.
pub mod alert {
    /// The session has not authenticated yet.
    pub const UNAUTHENTICATED: u32 = 1;
    /// The session is between MULTI and EXEC.
    pub const MULTI: u32 = 1 << 1;
    /// The session's last command was ASKING.
    pub const ASKING: u32 = 1 << 2;
    /// READONLY: it reads from replicas in cluster mode.
    pub const READONLY: u32 = 1 << 3;
    /// The session's replies are discarded (CLIENT REPLY OFF or SKIP).
    pub const MUTED: u32 = 1 << 4;
    /// The session is a replica of this server.
    pub const REPLICA: u32 = 1 << 5;
    /// The session's commands come from our primary or from a file: they are executed even where a client's would be refused,
    /// redirected or paused.
    pub const TRUSTED: u32 = 1 << 6;
    /// The session is closed once its output has been sent.
    pub const CLOSING: u32 = 1 << 7;
    /// The session has subscriptions.
    pub const SUBSCRIBED: u32 = 1 << 8;
    /// SCRIPT DEBUG YES or SYNC: its scripts are debugged.
    pub const DEBUGS: u32 = 1 << 9;
    /// SCRIPT DEBUG SYNC: debugged scripts block other clients, and their changes are kept.
    pub const DEBUGS_SYNC: u32 = 1 << 10;
    /// The session of its scripts is being debugged: its requests are debugger commands.
    pub const DEBUGGING: u32 = 1 << 11;
    /// The session receives all commands (MONITOR), and may not access keys.
    pub const MONITORS: u32 = 1 << 12;
    /// The session speaks memcached's protocol.
    pub const MEMCACHED: u32 = 1 << 13;
    /// The session is remote: that of a client of another member of our group.
    pub const FORWARDED: u32 = 1 << 14;
    /// Each of its commands is one word: a request in memcached's protocol.
    pub const FORWARDED_MEMCACHED: u32 = 1 << 15;
    /// The session's user is restricted by ACL rules.
    pub const LIMITED: u32 = 1 << 16;
    /// The connection is another member's tunnel: it carries the bytes of remote sessions, and no requests of its own.
    pub const TUNNEL: u32 = 1 << 17;
    /// The connection is another member's, for its status or as its tunnel. It is no client of the group.
    pub const MEMBER: u32 = 1 << 18;
    /// The alerts that concern only the gates.
    pub const ORDINARY: u32 = LIMITED | READONLY | FORWARDED;
}

/// CLIENT REPLY.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum ReplyMode {
    /// All commands are answered.
    #[default]
    On,
    /// No command is answered.
    Off,
    /// The running command is not answered.
    Skip,
}

/// A command that was queued after MULTI.
#[derive(Clone, Debug)]
pub struct Queued {
    /// The command's index in the command table.
    pub number: u16,
    /// The request as RESP.
    pub request: Box<[u8]>,
    /// The arguments' positions in it.
    pub args: Box<[Arg]>,
}

/// The state between MULTI and EXEC.
#[derive(Clone, Debug, Default)]
pub struct Multi {
    /// The queued commands.
    pub queue: Vec<Queued>,
    /// Memory of their arguments in bytes, with overhead.
    pub word_bytes: usize,
    /// Memory of the queue in bytes.
    pub queue_bytes: usize,
    /// The union of the queued commands' flags.
    pub flags: u32,
    /// Flags that at least one queued command does not have.
    pub lacking: u32,
    /// A command could not be queued, so EXEC will fail.
    pub aborted: bool,
}

/// The condition of a WAIT or WAITAOF.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WaitCondition {
    /// Replicated up to this journal offset.
    pub offset: u64,
    /// By at least this many replicas.
    pub replicas: i64,
    /// WAITAOF: durable on the replicas' disks, and if true, on ours, too.
    pub on_disk: Option<bool>,
}

impl WaitCondition {
    /// The error if it waits for the local append-only file, and that is disabled.
    pub fn error(&self, appendonly: bool) -> Option<&'static str> {
        (self.on_disk == Some(true) && !appendonly).then_some(
            "ERR WAITAOF cannot be used when numlocal is set but appendonly is disabled.",
        )
    }

    /// Whether this state is what the client waits for.
    pub fn is_met(&self, (ours, replicas): (bool, i64)) -> bool {
        replicas >= self.replicas && (ours || self.on_disk != Some(true))
    }

    /// Replies this state.
    pub fn answer(&self, (ours, replicas): (bool, i64), out: &mut Output) {
        if self.on_disk.is_some() {
            out.array(2);
            out.int(ours.into());
        }
        out.int(replicas);
    }
}

/// A client connection. Replicas of this server have sessions, too.
///
/// What every request touches comes first, in as few cache lines as possible.
#[derive(Debug)]
#[repr(C)]
pub struct Session {
    /// The connection.
    pub conn: ConnId,
    /// The client id, as shown by CLIENT ID.
    pub id: u64,
    /// See [`alert`].
    pub alerts: u32,
    /// The session's last command's index in the command table.
    pub last_command: Option<u16>,
    /// The selected database.
    pub db: usize,
    /// What the session is waiting for, if it is blocked.
    pub blocked: Option<Box<Blocked>>,
    /// When the session last sent something, in monotonic milliseconds.
    pub active_ms: u64,
    /// Journal offset after its last command, for WAIT.
    pub last_offset: u64,
    /// Commands that were executed for it, also by its transactions and scripts.
    pub commands: u64,
    /// Output to be sent.
    pub out: Output,
    /// Requests that are not executed yet.
    pub query: QueryBuffer,
    /// The parser's state for the incomplete request at the start of `query`.
    pub partial: Partial,
    /// The complete arguments of that request.
    pub partial_args: Vec<Arg>,
    /// Bytes received in this turn that were not executed yet.
    pub request_bytes: usize,
    /// The least size of the incomplete request in bytes, from the announced length of its next argument.
    pub awaited_bytes: usize,
    /// Bytes received.
    pub bytes_in: u64,
    /// How often the session has sent something.
    pub reads: u64,
    /// Requests that were decoded.
    pub pipelined: u64,
    /// In how many batches they came.
    pub pipelines: u64,
    /// Since when the session's output has exceeded the soft limit, in monotonic milliseconds.
    pub above_soft_limit_since_ms: Option<u64>,
    /// CLIENT NO-TOUCH.
    pub no_touch: bool,
    /// Whether the session is in the queue of connections with output.
    pub(super) queued: bool,
    /// The session's output is not sent now: the reply to a forwarded request of the same pipeline is about to follow.
    pub gathers_replies: bool,

    // What most requests do not touch.
    /// The listener that accepted it.
    pub listener: Listener,
    /// The peer's address.
    pub peer: Address,
    /// Our address.
    pub local: Address,
    /// When the session connected, in monotonic milliseconds.
    pub since_ms: u64,
    /// The authenticated user.
    pub user: UserId,
    /// Whether the session has authenticated, or did not have to.
    pub authenticated: bool,
    /// Whether it may only be a user whose password it knows: see `needs_password` in the engine.
    pub needs_password: bool,
    /// The transaction state between MULTI and EXEC.
    pub multi: Option<Box<Multi>>,
    /// Memory of its arguments in bytes; set only while CLIENT LIST or INFO is computed.
    pub word_bytes: usize,
    /// The keys watched by WATCH.
    pub watched: Vec<Watched>,
    /// Memory of these keys in bytes.
    pub watched_bytes: usize,
    /// The session's subscriptions.
    pub subscriptions: Option<Box<Subscriptions>>,
    /// The session's client-side caching mode.
    pub tracking: Option<Box<tracking::Mode>>,
    /// CLIENT REPLY.
    pub reply_mode: ReplyMode,
    /// CLIENT REPLY SKIP: the next command is not answered.
    pub skip_next: bool,
    /// The output position after the last message. While replies are discarded, they are so only from there on.
    pub muted_from: u64,
    /// CLIENT SETNAME.
    pub name: Box<[u8]>,
    /// HIMPORT PREPARE.
    pub fieldsets: super::fieldsets::Fieldsets,
    /// CLIENT SETINFO LIB-NAME.
    pub lib_name: Box<[u8]>,
    /// CLIENT SETINFO LIB-VER.
    pub lib_ver: Box<[u8]>,
    /// The user who sent MONITOR.
    pub monitor_user: UserId,
    /// CLIENT NO-EVICT.
    pub no_evict: bool,
    /// CLIENT DIRTY-READS: its reads do not wait for replicas.
    pub dirty_reads: bool,
    /// What the gates have found out for the reply that comes next.
    pub reply_wait: ReplyWait,
    /// CLIENT FORWARD; `None`: as `cluster-forward` says.
    pub forwards: Option<bool>,
    /// The session gets no messages and invalidations from this server. In a group, its client has them from another.
    pub hears_from_leader: bool,
    /// A value of [`Session::commands`], and when the command after that many times out, if it has waited at another server before.
    pub earlier_deadline: Option<(u64, u64)>,
    /// The last request was postponed, and comes again. Only remote sessions reset this.
    pub repeats_request: bool,
    /// The session is another node, which has taken on the user of its client.
    pub acts_for_client: bool,
    /// The session is another node, which forwards the commands of this client. Logs and recordings name that one.
    pub author: Option<Box<Author>>,
    /// The session is another node, and commands of its other clients follow the current one.
    pub is_shared: bool,
    /// The session has sent writes that were forwarded, since its last WAIT.
    pub has_forwarded_writes: bool,
    /// All flags of the commands in the last transaction; for a script's session, of its commands so far.
    pub transaction_flags: u32,
    /// How many bytes are still to be skipped, of a value that is too large for memcached's protocol.
    pub skip_bytes: u32,
    /// What else memcached's protocols keep.
    pub memcached: crate::memcached::Connection,
    /// The session waits for a long command, its own or another's, or for the next turn, in which it goes on.
    pub is_held_up: bool,
    /// While [`Session::commands`] has this value, the next request is known to be a long write.
    pub long_write_at: u64,
    /// CLIENT IMPORT-SOURCE.
    pub imports: bool,
    /// CLIENT CAPA REDIRECT: it follows redirections from a replica to its primary.
    pub goes_elsewhere: bool,
    /// The session's memory, as last tracked.
    pub(super) weight: Weight,
}

/// The size of a memory page.
const PAGE: usize = 4096;

/// Buffers up to this size count completely; arguments up to this size count only as they arrive.
const SMALL: usize = 16 * PAGE;

impl Session {
    /// The session's user, unless that has all permissions.
    #[inline(always)]
    pub fn limited_user<'a>(&self, acl: &'a Acl) -> Option<LimitedUser<'a>> {
        (self.is(alert::LIMITED)).then_some(LimitedUser { acl, id: self.user })
    }

    /// A new connection's session.
    pub fn new(
        id: u64,
        conn: ConnId,
        listener: Listener,
        peer: Address,
        local: Address,
        now: Now,
    ) -> Session {
        Session {
            id,
            conn,
            listener,
            peer,
            local,
            since_ms: now.mono_ms(),
            active_ms: now.mono_ms(),
            alerts: if listener == Listener::Memcached {
                alert::MEMCACHED
            } else {
                0
            },
            skip_bytes: 0,
            memcached: Default::default(),
            user: UserId::DEFAULT,
            authenticated: false,
            needs_password: false,
            db: 0,
            out: Output::default(),
            query: QueryBuffer::default(),
            partial: Partial::default(),
            partial_args: Vec::new(),
            multi: None,
            request_bytes: 0,
            awaited_bytes: 0,
            word_bytes: 0,
            watched: Vec::new(),
            watched_bytes: 0,
            subscriptions: None,
            tracking: None,
            blocked: None,
            reply_mode: ReplyMode::On,
            skip_next: false,
            muted_from: 0,
            name: Box::default(),
            lib_name: Box::default(),
            lib_ver: Box::default(),
            monitor_user: UserId::DEFAULT,
            no_evict: false,
            no_touch: false,
            fieldsets: Default::default(),
            dirty_reads: false,
            reply_wait: ReplyWait::Unknown,
            forwards: None,
            hears_from_leader: false,
            earlier_deadline: None,
            repeats_request: false,
            acts_for_client: false,
            author: None,
            is_shared: false,
            has_forwarded_writes: false,
            transaction_flags: 0,
            is_held_up: false,
            long_write_at: u64::MAX,
            imports: false,
            goes_elsewhere: false,
            last_command: None,
            last_offset: 0,
            above_soft_limit_since_ms: None,
            bytes_in: 0,
            reads: 0,
            commands: 0,
            pipelined: 0,
            pipelines: 0,
            queued: false,
            gathers_replies: false,
            weight: Weight::default(),
        }
    }

    /// A session without a connection, for commands from a file or another server.
    pub fn trusted(now: Now) -> Box<Session> {
        let nowhere = || Address::Unix(alloc::string::String::new());
        // (Neither connections nor scripts use this ID.)
        let conn = ConnId::outgoing(u64::MAX);
        let mut session = Session::new(0, conn, Listener::Tcp, nowhere(), nowhere(), now);
        session.set(alert::TRUSTED, true);
        Box::new(session)
    }

    /// Prefetches the cache lines that every request needs.
    #[inline]
    pub(super) fn prefetch(&self) {
        prefetch_lines(self, core::mem::offset_of!(Session, listener));
    }

    /// Whether the session has to be added to the queue of those with output. From now on it counts as added.
    #[inline(always)]
    pub(super) fn enter_queue(&mut self) -> bool {
        let enters = !self.queued && (self.out.sendable() > 0 || self.conn.is_remote());
        self.queued |= enters;
        enters
    }

    /// Whether a condition of [`alert`] is set.
    #[inline]
    pub fn is(&self, alert: u32) -> bool {
        self.alerts & alert != 0
    }

    /// Sets or clears a condition of [`alert`].
    pub fn set(&mut self, alert: u32, on: bool) {
        self.alerts = if on {
            self.alerts | alert
        } else {
            self.alerts & !alert
        };
    }

    /// The ID of the client whose commands it executes.
    #[inline]
    pub fn author_id(&self) -> u64 {
        self.author.as_ref().map_or(self.id, |author| author.id)
    }

    /// Whether the session belongs to no connection but to a running script.
    #[inline]
    pub fn is_script(&self) -> bool {
        self.conn == ConnId::outgoing(0)
    }

    /// Whether the session is the link to our primary.
    #[inline]
    pub fn is_primary(&self) -> bool {
        self.conn.is_outgoing() && !self.is_script()
    }

    /// Whether commands can be executed for it, because it is neither blocked nor closing.
    #[inline]
    pub fn runs(&self) -> bool {
        self.blocked.is_none() && !self.is(alert::CLOSING)
    }

    /// When the current command times out, in monotonic microseconds, if it has waited at another server before.
    pub fn kept_deadline_us(&self) -> Option<u64> {
        let (commands, until_us) = self.earlier_deadline?;
        (commands == self.commands).then_some(until_us)
    }

    /// The current command is going to wait anew, but keeps the timeout that it had first.
    pub fn keep_deadline(&mut self, until_us: Option<u64>) {
        let until_us = self.kept_deadline_us().or(until_us);
        self.earlier_deadline = until_us.map(|until_us| (self.commands, until_us));
    }

    /// Notes that a request of `bytes` bytes has left the query buffer.
    #[inline]
    pub fn note_executed(&mut self, bytes: usize) {
        self.request_bytes = self.request_bytes.saturating_sub(bytes);
        self.awaited_bytes = 0;
    }

    /// Under CLIENT REPLY OFF or SKIP: discards the output from `start` on.
    #[cold]
    pub fn drop_muted_output(&mut self, start: u64) {
        if self.reply_mode != ReplyMode::On {
            self.out.truncate(start.max(self.muted_from));
        }
    }

    /// A command has ended with the reply from `start` on. Under CLIENT REPLY OFF or SKIP: discards that reply, and finds the
    /// mode of the next one.
    #[inline]
    pub fn end_reply(&mut self, start: u64) {
        if self.is(alert::MUTED) {
            self.end_muted_reply(start);
        }
    }

    #[cold]
    fn end_muted_reply(&mut self, start: u64) {
        self.drop_muted_output(start);
        if self.reply_mode == ReplyMode::Skip {
            self.reply_mode = ReplyMode::On;
        }
        if core::mem::take(&mut self.skip_next) && self.reply_mode == ReplyMode::On {
            self.reply_mode = ReplyMode::Skip;
            self.muted_from = self.out.position();
        }
        self.set(alert::MUTED, self.reply_mode != ReplyMode::On);
    }

    /// Whether the socket has not accepted all offered output yet.
    pub fn is_slow(&self) -> bool {
        !self.queued && !self.gathers_replies && self.out.sendable() > 0
    }

    /// Used and free bytes of the query buffer (`qbuf` and `qbuf-free` in CLIENT LIST). Bytes before an incomplete
    /// large argument do not count: Redis has removed them from its buffer by then.
    pub fn query_bytes(&self) -> (usize, usize) {
        const LARGE: usize = 32 * 1024;
        let before = self.partial.large_element(LARGE).unwrap_or(0);
        let waiting = self.query.len().saturating_sub(before);
        (
            waiting + self.request_bytes,
            self.query.capacity() - self.query.written_bytes(),
        )
    }

    /// Memory of the incomplete request in bytes. (The unused end of a large buffer was never written, so the system
    /// has allocated no memory for it.)
    fn query_memory(&self) -> usize {
        match self.query.capacity() {
            small if small <= SMALL => small,
            large => large.min(self.query.written_bytes().next_multiple_of(PAGE)),
        }
    }

    /// Memory of requests in bytes. A large argument counts as soon as its length is known, so that a client over the
    /// limit is disconnected before it sends it.
    fn request_memory(&self) -> usize {
        let held = self.query_memory() + self.request_bytes;
        match self.awaited_bytes {
            small if small <= SMALL => held,
            large => held.max(large.next_multiple_of(PAGE)),
        }
    }

    /// Memory of the session in bytes. Takes constant time.
    #[inline]
    pub fn memory(&self) -> usize {
        let blocked = match self.blocked.as_deref() {
            Some(Blocked::Keys(waiting)) => waiting.request.len() + waiting.keys.len() * 64,
            _ => 0,
        };
        // About the size of the struct, but a constant: every release is to evict the same keys when it plays a recording.
        const FIXED_BYTES: usize = 592;
        FIXED_BYTES
            + self.out.memory()
            + self.request_memory()
            + self.multi.as_ref().map_or(0, |multi| multi.queue_bytes)
            + self.watched_bytes
            + blocked
            + self.name.len()
            + self.fieldsets.memory()
            + (self.subscriptions.as_ref()).map_or(0, |mine| mine.memory())
            + self.tracking.as_ref().map_or(0, |mode| mode.memory())
    }
}
