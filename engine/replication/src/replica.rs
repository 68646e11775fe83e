//! Following a primary: connect, handshake, snapshot, stream, reconnect.
//!
//! ```text
//! connect ─▶ connecting ─▶ handshake ─┬─ +FULLRESYNC ───────────▶ transfer ─▶ loading ─▶ connected
//!    ▲                                ├─ +RDBCHANNELSYNC ▶ channel ─┘                        ▲
//!    │                                └─ +CONTINUE ──────────────────────────────────────────┘
//!    └──────────── a lost link, an error, a timeout ◀── (from every state) ───────┘
//! ```
//!
//! The handshake, with our requests on the left and the primary's replies on the right:
//!
//! ```text
//! PING                                   +PONG, or -NOAUTH…, -NOPERM…
//! AUTH [user] password  (if configured)  +OK
//! REPLCONF listening-port n              +OK (errors are ignored)
//! REPLCONF ip-address a (if configured)  +OK (errors are ignored)
//! REPLCONF compression n (if configured) +OK (errors are ignored)
//! REPLCONF capa eof capa psync2 …        +OK (errors are ignored)
//! REPLCONF capa … version 9.2.0          +OK (errors are ignored: Redis does not know this option)
//! REPLCONF data-end n                    +OK (errors are ignored); only sent if just keepalives follow offset n
//! REPLCONF GROUP report                  only from a member of a [group](super::group)
//! PSYNC id offset+1  or  PSYNC ? -1      +CONTINUE [id [data-end]], +FULLRESYNC id offset, an error, or the offer
//!                                        to send the snapshot over a [second connection](channel)
//! ```
//!
//! We continue from our own history (IDs and journal). It is replaced only after a snapshot has been loaded
//! completely, so an interrupted transfer loses nothing. Our offset is what was *applied*: received but unexecuted
//! bytes are dropped with the link and requested again.

mod channel;
mod full_sync;
mod handshake;
mod probe;
mod stream;
mod transfer;

pub(super) use probe::{PROBE, Probe};

use super::failover::Handover;
use super::group::Term;
use super::id::ReplId;
use super::payload::Payload;
use super::primary::{Serving, lag_s};
use super::unapplied::INCOMPLETE;
use super::{Action, CRON_US, Context, MAX_OFFSET, seconds};
use alloc::collections::VecDeque;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use bytes::Bytes;
use channel::{Channel, Dialect};
use full_sync::FullSync;
use reprise_base::compression::Compression;
use reprise_base::resp::write_command;
use reprise_base::{ConnId, Now};
use stream::Received;
use transfer::progress;

/// The longest line that a primary may send outside of snapshot and stream.
const MAX_LINE_BYTES: usize = 1024;

/// After a snapshot that could not be loaded we ask again at once, then after 4 and 16 seconds, and then after this many: the
/// next one probably has the same fault, and each costs the primary a pass over all its data.
const LONGEST_PAUSE_S: u64 = 60;

/// Snapshots in a row that could not be loaded.
#[derive(Debug)]
pub(super) struct LoadFailures {
    pub count: u32,
    /// Why the last one could not.
    pub reason: String,
    /// We do not connect before this time, in monotonic microseconds.
    retry_us: u64,
}

/// The link to our primary.
#[derive(Debug)]
pub(super) struct Following {
    /// Empty for a member of a group that has no leader.
    host: String,
    port: u16,
    /// In a group: the primary's term. Another term needs another handshake.
    pub term: Option<Term>,
    /// In a cluster: the capabilities that name the primary and us.
    pub node_names: Option<[String; 2]>,
    state: State,
    link: Option<ConnId>,
    /// The start of an incomplete line.
    line: Vec<u8>,
    last_io_us: u64,
    /// When the last connection attempt began.
    attempt_us: u64,
    down_since_us: Option<u64>,
    /// The link is down, but our history can be continued; the stream has this database selected.
    resume: Option<u32>,
    /// We have synchronised with this primary, so our offset belongs to its history.
    synced: bool,
    /// Our data was deleted for a snapshot, and none has been loaded since.
    has_dropped_data: bool,
    /// During a FAILOVER: ask our future primary to take over, before we follow it; and its answer.
    handover: Option<Handover>,
    pub(super) taken_over: Option<bool>,
    /// The stream's offset that was applied while connected. The journal must end there, too.
    offset: u64,
    /// The primary does not know REPLCONF data-end.
    data_end_unknown: bool,
    /// How many handshakes in a row have ended because the primary refused our options.
    refusals: u32,
    /// The last handshake has announced port 0, so the primary does not count our acknowledgements.
    announced_no_port: bool,
    /// `repl-compression` at the last handshake.
    offered: Compression,
    /// The primary could not continue from our end: the next request is for what follows the data before the last
    /// keepalives, which we undo.
    from_data_end: bool,
    /// In a group: this leader has said once which of our marks it lacks.
    was_sent_back: bool,
    /// The part of the stream that is not applied yet.
    received: Received,
    /// The connection for the snapshot, if it is not the link.
    channel: Option<Channel>,
    /// A second connection has failed: the next snapshot comes over the link.
    avoids_channel: bool,
    /// How many bytes waited when the snapshot had been loaded, while they are being applied.
    catching_up: Option<u64>,
    /// We were asked to acknowledge up to here, and will when it is durable.
    owes_ack_of: Option<u64>,
    /// What we have last acknowledged on this link.
    acknowledged: u64,
    load_failures: Option<LoadFailures>,
    full_sync: FullSync,
}

#[derive(Debug)]
enum State {
    /// Waiting for the next attempt.
    Connect,
    Connecting,
    /// The replies that we wait for, in order.
    Handshake(VecDeque<HandshakeRequest>),
    /// The connection for the snapshot is being opened.
    Channel,
    /// Waiting for the snapshot's header line.
    AwaitPayload(Origin),
    Transfer(Origin, Payload),
    /// The engine is loading the snapshot.
    Loading {
        origin: Origin,
        /// The snapshot was streamed with an end mark: the primary waits for an acknowledgement.
        marked: bool,
        /// The link was lost meanwhile. It was this one.
        lost: Option<ConnId>,
        /// Size and bytes read, as shown by INFO.
        progress: (i64, u64),
    },
    Connected {
        db: u32,
        pre_psync: bool,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum HandshakeRequest {
    Ping,
    Auth,
    Port,
    Ip,
    Compression,
    Capa,
    Version,
    DataEnd,
    Group,
    Psync,
}

/// Replication ID and offset of a snapshot; `None` from a primary without PSYNC.
type Origin = Option<(ReplId, u64)>;

/// Why we connect to the primary.
#[derive(Clone, Copy, Debug)]
enum Attempt {
    AfterFailure,
    AfterLoss,
    First,
}

impl Context<'_> {
    /// Whether this replica acknowledges only what is on its disk.
    fn syncs_first(&self) -> bool {
        match self.group.is_active() {
            true => self.group.syncs_first(),
            false => self.settings.acks_when_durable,
        }
    }
}

impl Following {
    pub(crate) fn new(now: Now, host: &str, port: u16) -> Following {
        Following {
            host: host.to_string(),
            port,
            term: None,
            node_names: None,
            state: State::Connect,
            link: None,
            line: Vec::new(),
            last_io_us: now.mono_us,
            attempt_us: 0,
            down_since_us: None,
            resume: None,
            synced: false,
            has_dropped_data: false,
            owes_ack_of: None,
            handover: None,
            taken_over: None,
            offset: 0,
            data_end_unknown: false,
            refusals: 0,
            announced_no_port: false,
            offered: Compression::Off,
            from_data_end: false,
            was_sent_back: false,
            received: Received::default(),
            channel: None,
            avoids_channel: false,
            catching_up: None,
            acknowledged: 0,
            load_failures: None,
            full_sync: FullSync::default(),
        }
    }

    // ── Queries ─────────────────────────────────────────────────────────────────────────────────

    pub(crate) fn primary(&self) -> (&str, u16) {
        (&self.host, self.port)
    }

    /// Whether a connection is the link or the one for the snapshot.
    pub(crate) fn is_link(&self, conn: ConnId) -> bool {
        self.link == Some(conn) || self.is_channel(conn)
    }

    pub(crate) fn is_connected(&self) -> bool {
        matches!(self.state, State::Connected { .. })
    }

    pub(crate) fn down_since(&self) -> Option<u64> {
        self.down_since_us.filter(|_| !self.is_unsaved())
    }

    pub(crate) fn has_synced(&self) -> bool {
        self.synced && !self.is_unsaved()
    }

    pub(crate) fn load_failures(&self) -> Option<&LoadFailures> {
        self.load_failures.as_ref()
    }

    pub(crate) fn unapplied(&self) -> u64 {
        self.received.bytes()
    }

    /// How many bytes of the stream wait for the snapshot, and the most that did.
    pub(crate) fn buffered(&self) -> (u64, u64) {
        (self.received.waiting_bytes(), self.received.peak_bytes)
    }

    /// The stream's selected database at our offset, if our history can be continued.
    pub(crate) fn stream_db(&self) -> Option<u32> {
        match self.state {
            State::Connected { db, .. } => Some(db),
            _ => self.resume,
        }
    }

    /// The state's name in ROLE.
    pub(crate) fn role_state(&self) -> &'static str {
        match self.state {
            State::Connect => "connect",
            State::Connecting => "connecting",
            State::Handshake(_) | State::Channel => "handshake",
            State::AwaitPayload(_) | State::Transfer(..) | State::Loading { .. } => "sync",
            State::Connected { .. } if self.is_unsaved() => "sync",
            State::Connected { .. } => "connected",
        }
    }

    /// Size and bytes read of a snapshot in transfer, as shown by INFO. The size is 0 while unknown for a streamed
    /// one, and -1 before its header.
    pub(crate) fn transfer(&self) -> Option<(i64, u64)> {
        match &self.state {
            State::AwaitPayload(_) => Some((-1, 0)),
            State::Transfer(_, payload) => Some(progress(payload)),
            State::Loading { progress, .. } => Some(*progress),
            _ => None,
        }
    }

    /// The replication ID of the snapshot that is being loaded.
    pub(crate) fn incoming_history(&self) -> Option<ReplId> {
        match &self.state {
            State::Transfer(origin, _) | State::Loading { origin, .. } => {
                Some(origin.map_or(ReplId::NONE, |(id, _)| id))
            }
            _ => None,
        }
    }

    /// Seconds since we last received anything from the primary.
    pub(crate) fn last_io_s(&self, now: Now) -> u64 {
        lag_s(now, self.last_io_us)
    }

    // ── Changing the primary ────────────────────────────────────────────────────────────────────

    /// At startup: the data was loaded from a file whose history can be continued.
    pub(crate) fn restored(&mut self, stream_db: u32) {
        self.resume = Some(stream_db);
    }

    /// A primary becomes a replica: if the new primary was its replica, they share their history.
    pub(crate) fn resume_own_history(&mut self, cx: &mut Context<'_>) {
        cx.out.notice(
            "Before turning into a replica, using my own master parameters to synthesize a cached master: I may be able to synchronize with the new master with just a partial transfer.",
        );
        // The database does not matter: a promoted primary begins its stream with SELECT.
        let db = cx.journal.db().unwrap_or(0);
        cx.journal.assume_db(db);
        self.resume = Some(db);
        self.full_sync.is_ordered = true;
    }

    /// Asks the new primary to take over our role first (FAILOVER).
    pub(crate) fn request_failover(&mut self, why: Handover) {
        self.handover = Some(why);
    }

    /// Follows another primary, keeping our history.
    pub(crate) fn change_primary(&mut self, cx: &mut Context<'_>, host: &str, port: u16) {
        self.leave(cx);
        self.host = host.to_string();
        self.port = port;
        self.node_names = None;
        self.synced = false;
        self.avoids_channel = false;
        self.from_data_end = false;
        self.was_sent_back = false;
        self.load_failures = None;
        self.full_sync.is_ordered = true;
    }

    /// Follows no primary any more.
    pub(crate) fn stop_following(&mut self, cx: &mut Context<'_>) {
        self.leave(cx);
        self.discard_history(cx);
    }

    pub(crate) fn discard_history(&mut self, cx: &mut Context<'_>) {
        if self.resume.take().is_some() {
            cx.out.notice("Discarding previously cached master state.");
        }
    }

    /// Our data was deleted: nothing can be continued, and we must not be elected.
    pub(crate) fn drop_data(&mut self, cx: &mut Context<'_>) {
        self.discard_history(cx);
        self.synced = false;
        self.has_dropped_data = true;
    }

    pub(crate) fn has_dropped_data(&self) -> bool {
        self.has_dropped_data
    }

    pub(crate) fn loads_without_data(&self) -> bool {
        self.has_dropped_data && self.incoming_history().is_some()
    }

    fn leave(&mut self, cx: &mut Context<'_>) {
        if self.is_connected() {
            self.cache_primary(cx);
        }
        self.cut(cx);
    }

    /// A connection is going to be closed after this turn. If it is the link, that is down from now on.
    pub(crate) fn condemn(&mut self, now: Now, conn: ConnId) {
        if self.is_link(conn) && self.is_connected() {
            self.down_since_us = Some(now.mono_us);
        }
    }

    /// Keeps what is needed to continue the stream later.
    fn cache_primary(&mut self, cx: &mut Context<'_>) {
        cx.out.warning("Connection with master lost.");
        self.down_since_us.get_or_insert(cx.now.mono_us);
        if let State::Connected {
            db,
            pre_psync: false,
        } = self.state
        {
            cx.out.notice("Caching the disconnected master state.");
            self.resume = Some(db);
        }
    }

    /// Closes the link and drops its progress, whatever the state.
    fn cut(&mut self, cx: &mut Context<'_>) {
        if self.is_connected() && self.link.is_none() {
            cx.out.push(Action::StreamEnd);
        }
        let conns = [self.link.take(), self.channel_conn()];
        cx.out.remove_obsolete(|action| match action {
            Action::Connect { .. } | Action::ConnectForSnapshot { .. } => true,
            Action::Stream(_) | Action::StreamBegin { .. } => true,
            Action::Payload(_) | Action::PayloadBegin { .. } | Action::PayloadEnd { .. } => true,
            Action::Send { conn, .. } => conns.contains(&Some(*conn)),
            _ => false,
        });
        if matches!(self.state, State::Transfer(..) | State::Loading { .. }) {
            cx.out.push(Action::PayloadAbort);
        }
        for conn in conns.into_iter().flatten() {
            cx.out.push(Action::Close { conn });
        }
        self.channel = None;
        self.catching_up = None;
        self.acknowledged = 0;
        self.state = State::Connect;
        self.line.clear();
        self.received.clear();
    }

    // ── The link ────────────────────────────────────────────────────────────────────────────────

    /// Starts the first attempt to connect.
    pub(crate) fn connect(&mut self, cx: &mut Context<'_>) {
        if !(self.host.is_empty() && cx.group.is_active()) {
            self.attempt(cx, Attempt::First);
        }
    }

    /// The primary is known to be there: connects again after `pause_us`, and gives up a link that is silent for `patience_us`.
    pub(crate) fn insist(&mut self, cx: &mut Context<'_>, pause_us: u64, patience_us: Option<u64>) {
        let now_us = cx.now.mono_us;
        let is_silent = patience_us.is_some_and(|us| now_us >= self.last_io_us + us);
        let may_retry = self.load_failures().is_none_or(|f| now_us >= f.retry_us);
        match &self.state {
            State::Connect if may_retry && now_us >= self.attempt_us + pause_us => self.connect(cx),
            // The primary may have to end another snapshot first.
            State::Handshake(steps) if steps.front() == Some(&HandshakeRequest::Psync) => {}
            State::Connected { .. } if self.received.is_waiting() => {}
            State::Connecting | State::Handshake(_) | State::Connected { .. } if is_silent => {
                self.time_out(cx);
            }
            _ => {}
        }
    }

    fn attempt(&mut self, cx: &mut Context<'_>, attempt: Attempt) {
        // Not more than once a second: a primary might accept and close each connection at once.
        let soon = cx.now.mono_us.saturating_sub(self.attempt_us) < CRON_US;
        if soon && !matches!(attempt, Attempt::First) || cx.group.is_going_back() {
            return;
        }
        self.attempt_us = cx.now.mono_us;
        let (host, port) = (&self.host, self.port);
        cx.out.notice(match attempt {
            Attempt::First => format!("Connecting to MASTER {host}:{port}"),
            Attempt::AfterLoss => format!("Reconnecting to MASTER {host}:{port}"),
            Attempt::AfterFailure => format!("Reconnecting to MASTER {host}:{port} after failure"),
        });
        cx.out.push(Action::Connect {
            host: host.clone(),
            port,
        });
        cx.out.notice("MASTER <-> REPLICA sync started");
        self.state = State::Connecting;
        self.last_io_us = cx.now.mono_us;
    }

    pub(crate) fn connected(&mut self, cx: &mut Context<'_>, conn: ConnId) {
        if self.is_channel(conn) {
            return self.channel_connected(cx);
        }
        if !matches!(self.state, State::Connecting) {
            return;
        }
        cx.out
            .notice("Non blocking connect for SYNC fired the event.");
        self.state = State::Handshake([HandshakeRequest::Ping].into());
        self.send(cx, &[b"PING"]);
    }

    /// The link, or the connection for the snapshot, was closed.
    pub(crate) fn closed(&mut self, cx: &mut Context<'_>, conn: ConnId, reason: &str) {
        if self.is_channel(conn) {
            return self.channel_closed(cx, reason);
        }
        self.link = None;
        match &mut self.state {
            // The snapshot is complete: load it, then continue over a new link.
            State::Loading { lost, .. } => *lost = Some(conn),
            State::Connecting => {
                cx.out
                    .warning(format!("Error condition on socket for SYNC: {reason}"));
                self.cut(cx);
            }
            State::Handshake(_) => {
                cx.out
                    .warning(format!("Failed to read response from the server: {reason}"));
                cx.out
                    .warning("Master did not respond to command during SYNC handshake");
                self.cut(cx);
            }
            State::Channel | State::AwaitPayload(_) => self.retry_now(
                cx,
                format!("I/O error reading bulk count from MASTER: {reason}"),
            ),
            State::Transfer(..) => self.retry_after_part(cx, "connection lost"),
            // What has arrived is applied first: the primary may not have it any more.
            State::Connected { .. } if self.received.is_waiting() => {}
            State::Connected { .. } => self.lose(cx),
            State::Connect => {}
        }
    }

    /// A connected link was lost: reconnects at once, while the primary's backlog still has what we need.
    fn lose(&mut self, cx: &mut Context<'_>) {
        self.cache_primary(cx);
        self.cut(cx);
        self.attempt(cx, Attempt::AfterLoss);
    }

    /// An attempt failed for a reason that may be gone already: retries at once.
    fn retry_now(&mut self, cx: &mut Context<'_>, line: String) {
        cx.out.warning(line);
        self.cut(cx);
        self.attempt(cx, Attempt::AfterFailure);
    }

    /// Only a part of the snapshot has arrived.
    fn retry_after_part(&mut self, cx: &mut Context<'_>, reason: &str) {
        cx.out
            .warning("Internal error in RDB reading: the primary's snapshot has ended early");
        let line = format!("I/O error trying to sync with MASTER: {reason}");
        self.retry_now(cx, line);
    }

    /// An attempt failed for a lasting reason: the periodic work starts the next one.
    fn retry_later(&mut self, cx: &mut Context<'_>, line: String) {
        cx.out.warning(line);
        self.cut(cx);
    }

    fn send(&self, cx: &mut Context<'_>, args: &[&[u8]]) {
        if let Some(conn) = self.link {
            let bytes = command(args);
            cx.out.push(Action::Send { conn, bytes });
        }
    }

    // ── Periodic work ───────────────────────────────────────────────────────────────────────────

    pub(crate) fn cron(&mut self, cx: &mut Context<'_>, serving: &Serving) {
        let silent = cx.now.mono_us.saturating_sub(self.last_io_us);
        if silent > seconds(cx.settings.timeout_s) {
            self.time_out(cx);
        }
        let has_new_port = self.announced_no_port && cx.settings.listening_port != 0;
        let pauses = (self.load_failures()).is_some_and(|f| cx.now.mono_us < f.retry_us);
        match self.state {
            State::Connect if !pauses => self.connect(cx),
            State::Connected { .. } if has_new_port && self.link.is_some() => {
                cx.out
                    .notice("Connecting to the master again, to announce our port");
                self.lose(cx);
            }
            // (What waits is applied first, since the primary may not have it any more.)
            State::Connected { .. }
                if self.offered != cx.settings.compression && !self.stream_waits() =>
            {
                cx.out
                    .notice("Connecting to the master again: repl-compression has changed");
                self.lose(cx);
            }
            State::Connected { pre_psync, .. } => {
                self.retire_channel(cx);
                if !pre_psync {
                    self.send_ack_with(cx, Probe::of(cx, serving));
                }
            }
            State::Loading { .. } => {
                // A newline keeps the link alive. A single byte is never sent partly, and is no command.
                if let Some(conn) = self.link {
                    let bytes = Bytes::from_static(b"\n");
                    cx.out.push(Action::Send { conn, bytes });
                }
            }
            _ => {}
        }
    }

    fn time_out(&mut self, cx: &mut Context<'_>) {
        match self.state {
            State::Connecting | State::Handshake(_) | State::Channel => {
                self.retry_now(cx, "Timeout connecting to the MASTER...".into());
            }
            State::AwaitPayload(_) | State::Transfer(..) => self.retry_now(
                cx,
                "Timeout receiving bulk data from MASTER... If the problem persists try to set the 'repl-timeout' parameter in redis.conf to a larger value.".into(),
            ),
            // (Without a link, what has arrived is still being applied.)
            State::Connected { .. } if self.link.is_some() => {
                cx.out
                    .warning("MASTER timeout: no data nor PING received...");
                self.lose(cx);
            }
            State::Connect | State::Loading { .. } | State::Connected { .. } => {}
        }
    }

    /// What we acknowledge: what was applied, or (with `appendfsync always`) what of it is durable.
    fn acknowledged(&mut self, cx: &Context<'_>) -> u64 {
        let end = cx.journal.end();
        match cx.synced {
            _ if cx.incomplete => 0,
            _ if self.is_unsaved() => 0,
            _ if !cx.syncs_first() => end,
            Some(synced) if synced >= cx.journal.data_end() => end,
            synced => synced.unwrap_or(0),
        }
    }

    /// Acknowledges new data without being asked.
    pub(crate) fn acknowledge_data(&mut self, cx: &mut Context<'_>) {
        if self.acknowledged < self.acknowledged(cx).min(cx.journal.data_end()) {
            self.send_ack(cx);
        }
    }

    /// The primary is to hear at once that we are incomplete.
    pub(crate) fn owe_ack(&mut self) {
        self.owes_ack_of = Some(self.offset);
    }

    /// Acknowledges what was not durable yet when the primary asked.
    pub(crate) fn send_owed_ack(&mut self, cx: &mut Context<'_>) {
        let waits = || !cx.incomplete && cx.syncs_first();
        let is_due = |offset| !waits() || cx.synced.is_some_and(|synced| synced >= offset);
        if self.owes_ack_of.is_some_and(is_due) && !self.is_unsaved() {
            self.send_ack(cx);
        }
    }

    /// Reports to the primary what we have applied, and what of it is on our disk.
    pub(crate) fn send_ack(&mut self, cx: &mut Context<'_>) {
        self.send_ack_with(cx, None);
    }

    fn send_ack_with(&mut self, cx: &mut Context<'_>, probe: Option<Probe>) {
        if !self.is_connected() {
            return;
        }
        let offset = self.acknowledged(cx);
        self.acknowledged = offset;
        let owes = offset < cx.journal.data_end() && !cx.incomplete;
        self.owes_ack_of = owes.then(|| cx.journal.data_end());
        let offset = offset.to_string();
        let synced = (cx.synced.filter(|_| !cx.incomplete)).map(|synced| synced.to_string());
        let incomplete = cx.incomplete.then(|| "1".to_string());
        let probe = probe.map(|probe| probe.to_string());
        let mut ack: Vec<&[u8]> = [b"REPLCONF", &b"ACK"[..], offset.as_bytes()].into();
        for (name, value) in [
            (&b"FACK"[..], &synced),
            (PROBE, &probe),
            (INCOMPLETE, &incomplete),
        ] {
            ack.extend(value.iter().flat_map(|value| [name, value.as_bytes()]));
        }
        self.send(cx, &ack);
    }

    // ── Received bytes ──────────────────────────────────────────────────────────────────────────

    pub(crate) fn receive(
        &mut self,
        cx: &mut Context<'_>,
        serving: &mut Serving,
        conn: ConnId,
        mut bytes: &[u8],
    ) {
        cx.stats.input_bytes += bytes.len() as u64;
        let for_channel = self.is_channel(conn);
        if for_channel || !self.streams_beside() {
            // (A flowing stream does not hide that the snapshot has stopped.)
            self.last_io_us = cx.now.mono_us;
        }
        while !bytes.is_empty() {
            if for_channel && !self.wants_channel() {
                return;
            }
            if !for_channel && self.streams_beside() {
                return self.receive_beside(cx, bytes);
            }
            match &mut self.state {
                State::Handshake(_) | State::Channel | State::AwaitPayload(_) => {
                    let Some(rest) = self.take_line(cx, bytes) else {
                        return;
                    };
                    bytes = rest;
                    let line = core::mem::take(&mut self.line);
                    self.handle_line(cx, serving, &line);
                }
                State::Transfer(_, payload) => {
                    let (content, rest) = payload.take(bytes);
                    if !content.is_empty() {
                        cx.out.push(Action::Payload(content));
                    }
                    let Some(rest) = rest else {
                        return;
                    };
                    bytes = rest;
                    self.finish_transfer(cx);
                }
                State::Loading { .. } | State::Connected { .. } => {
                    return self.take_stream(cx, bytes);
                }
                // The link was closed while handling earlier bytes.
                State::Connect | State::Connecting => return,
            }
        }
    }

    /// Moves bytes to the current line, up to its line end. Returns the bytes after a complete line.
    fn take_line<'a>(&mut self, cx: &mut Context<'_>, bytes: &'a [u8]) -> Option<&'a [u8]> {
        let end = memchr::memchr(b'\n', bytes);
        let part = &bytes[..end.unwrap_or(bytes.len())];
        if self.line.len() + part.len() > MAX_LINE_BYTES {
            let line = "Failed to read response from the server: line too long";
            self.retry_later(cx, line.into());
            return None;
        }
        self.line.extend_from_slice(part);
        let rest = &bytes[end? + 1..];
        if self.line.last() == Some(&b'\r') {
            self.line.pop();
        }
        Some(rest)
    }

    fn handle_line(&mut self, cx: &mut Context<'_>, serving: &mut Serving, line: &[u8]) {
        match &mut self.state {
            State::Handshake(steps) => match steps.front().copied() {
                // A primary sends empty lines while it prepares its answer.
                Some(HandshakeRequest::Psync) if line.is_empty() => {}
                Some(HandshakeRequest::Psync) => self.handle_psync_reply(cx, serving, line),
                Some(step) => {
                    steps.pop_front();
                    self.handle_reply(cx, step, line);
                }
                None => {}
            },
            State::Channel => self.handle_channel_line(cx, line),
            State::AwaitPayload(_) if line.is_empty() => {}
            State::AwaitPayload(origin) => {
                let origin = *origin;
                self.begin_transfer(cx, origin, line);
            }
            _ => {}
        }
    }
}

/// Parses `+FULLRESYNC id offset`.
fn parse_origin(line: &[u8]) -> Origin {
    let mut words = line
        .strip_prefix(b"+FULLRESYNC ")?
        .split(|byte| *byte == b' ');
    let replid = words.next().and_then(ReplId::parse)?;
    let offset = core::str::from_utf8(words.next()?).ok()?.parse().ok()?;
    (offset <= MAX_OFFSET).then_some((replid, offset))
}

fn command(args: &[&[u8]]) -> Bytes {
    let mut out = Vec::new();
    write_command(&mut out, args);
    Bytes::from(out)
}
