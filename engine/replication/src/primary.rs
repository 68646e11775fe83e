//! Serving replicas: their links, the backlog, synchronisation and acknowledgements.
//!
//! The states of a replica, as shown by INFO:
//!
//! ```text
//!  PSYNC ──▶ can it continue? ──yes──▶ +CONTINUE ──────────────────────────────▶ online
//!                 │ no                                                              ▲
//!                 ▼         a snapshot begins: +FULLRESYNC id offset                │ its bytes are out
//!           wait_bgsave ───────────────▶ wait_bgsave ───▶ (send_bulk, from a file) ─┘
//! ```
//!
//! A replica may get its snapshot over a second connection while the stream flows (`primary/channel.rs`).
//!
//! Each link has a position in the journal: the next byte of the stream to send. It is set when the replica's stream
//! is fixed (at the snapshot's offset, or where the replica continues). The journal is kept from there on, so a slow
//! snapshot costs memory but loses nothing.
//!
//! The *backlog* is no separate buffer: the newest `repl-backlog-size` bytes of the journal are kept.

mod channel;
mod compression;
mod limits;
mod recall;
mod sync;

pub(super) use channel::{background_state, selected_db};
use sync::FullSyncReason;
pub use sync::{SyncReply, SyncRequest};

use super::group::{Id, Report};
use super::snapshot::Snapshot;
use super::{Action, CRON_US, Context, Outbox, Settings, seconds, to_acknowledge};
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use bytes::Bytes;
use channel::Reservation;
use compression::{Offer, Packing};
use reprise_base::compression::{Compression, Content};
use reprise_base::journal::Journal;
use reprise_base::{Address, ConnId, Now};

/// The stream is sent to a link while its output buffer is smaller than this.
const WINDOW_BYTES: u64 = 1 << 20;

pub(super) const PING: &[u8] = b"*1\r\n$4\r\nPING\r\n";
pub(super) const GETACK: &[u8] = b"*3\r\n$8\r\nREPLCONF\r\n$6\r\nGETACK\r\n$1\r\n*\r\n";

/// What a replica wants in its snapshot (REPLCONF rdb-filter-only).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Filter {
    /// The databases.
    pub data: bool,
    /// The functions.
    pub functions: bool,
}

impl Filter {
    /// Everything.
    pub const ALL: Filter = Filter {
        data: true,
        functions: true,
    };
}

/// What a connection has announced with REPLCONF, before or after it became a replica.
#[derive(Clone, Debug)]
pub(super) struct ReplconfOptions {
    pub ip: Option<String>,
    pub port: i64,
    /// The replica's name in the cluster, which is only compared.
    pub node: Option<[u8; 40]>,
    /// The replica's data [lacks something](super::unapplied), so it counts for nothing.
    pub is_incomplete: bool,
    pub eof: bool,
    pub psync2: bool,
    pub rdb_only: bool,
    pub filter: Filter,
    /// The replica is a Valkey, which stores hashes with field expiry in another format.
    pub wants_valkey_format: bool,
    /// The replica reads Redis's and Valkey's format of such hashes.
    pub reads_all_hash_formats: bool,
    /// After this offset its history contains only keepalives (PING, REPLCONF GETACK), which it can undo.
    pub data_end: Option<u64>,
    /// The replica can get its snapshot over a second connection, in Redis's way.
    pub knows_rdb_channel: bool,
    /// The replica can get its snapshot over a second connection, in Valkey's way.
    pub knows_dual_channel: bool,
    /// This is that second connection.
    pub is_channel: bool,
    /// The client ID of the replica's link, which this second connection belongs to.
    pub link_client: Option<u64>,
    /// The client ID of the second connection, which this link belongs to.
    pub channel_client: Option<u64>,
    /// What the replica has said of its place in our group.
    pub report: Option<Report>,
    /// The member would drop what we lack, instead of taking all our data.
    pub goes_back: bool,
    pub compression: Offer,
}

fn peer_ip(peer: &Address) -> String {
    match peer {
        Address::Ip(addr) => addr.ip().to_string(),
        Address::Unix(_) => "/unixsocket".into(),
    }
}

impl Default for ReplconfOptions {
    fn default() -> ReplconfOptions {
        ReplconfOptions {
            ip: None,
            port: 0,
            node: None,
            is_incomplete: false,
            eof: false,
            psync2: false,
            rdb_only: false,
            filter: Filter::ALL,
            wants_valkey_format: false,
            reads_all_hash_formats: false,
            data_end: None,
            knows_rdb_channel: false,
            knows_dual_channel: false,
            is_channel: false,
            link_client: None,
            channel_client: None,
            report: None,
            goes_back: false,
            compression: Offer::default(),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LinkState {
    /// Waiting for the replica's second connection, or for the snapshot that it is to get.
    WaitChannel,
    /// Waiting for a snapshot to start.
    WaitStart,
    /// Included in the running snapshot.
    WaitEnd,
    /// Receiving the snapshot's file.
    SendBulk,
    /// Receiving the stream, and the snapshot over another connection.
    Background,
    /// The replica has its data.
    Online,
    /// Closed as soon as its last output is sent.
    Closing,
}

/// A replica.
#[derive(Debug)]
pub(super) struct Link {
    pub conn: ConnId,
    /// The ID of the client, by which a replica's connections name each other.
    pub client: u64,
    pub replconf: ReplconfOptions,
    pub state: LinkState,
    /// When the replica requested synchronisation.
    pub since_us: u64,
    /// The replica used SYNC: it knows no offsets and sends no acknowledgements.
    pub pre_psync: bool,
    /// The next byte of the stream to send. Meaningless in `WaitStart` and `WaitChannel`.
    pub position: u64,
    /// Whether the stream may be sent: after a streamed snapshot only once the replica has acknowledged it.
    pub streaming: bool,
    /// Output that waits for its socket, in bytes.
    pub pending: u64,
    /// When the replica's socket last accepted data, or its output was last empty.
    pub progress_us: u64,
    /// Up to where it has applied the stream.
    pub ack_offset: u64,
    /// Up to where it has said so by REPLCONF ACK. A replica asks to continue after what it has applied, but with
    /// `appendfsync always` it acknowledges only what is durable.
    confirmed_offset: u64,
    /// The acknowledged offset up to which its disk has the stream. `None` if it has not even the snapshot, which may
    /// have writes at offset 0: without a journal they do not move the offset.
    pub synced_offset: Option<u64>,
    pub ack_us: u64,
    /// Whether the replica has been within its output limit at least once since it got its data.
    caught_up: bool,
    over_soft_since_us: Option<u64>,
    peer_ip: String,
    pub packing: Packing,
}

impl Link {
    fn new(
        request: &SyncRequest<'_>,
        replconf: ReplconfOptions,
        now: Now,
        ours: Compression,
    ) -> Link {
        Link {
            packing: Packing::new(&replconf, ours),
            conn: request.conn,
            client: request.client,
            replconf,
            state: LinkState::WaitStart,
            since_us: now.mono_us,
            pre_psync: false,
            position: 0,
            streaming: false,
            pending: 0,
            progress_us: now.mono_us,
            ack_offset: 0,
            confirmed_offset: 0,
            synced_offset: None,
            ack_us: now.mono_us,
            caught_up: false,
            over_soft_since_us: None,
            peer_ip: peer_ip(request.peer),
        }
    }

    pub(crate) fn ip(&self) -> &str {
        self.replconf.ip.as_deref().unwrap_or(&self.peer_ip)
    }

    fn is_same_server(&self, other: &Link) -> bool {
        let (node, port) = (self.replconf.node, self.replconf.port);
        node.is_some() && node == other.replconf.node
            || port != 0 && port == other.replconf.port && self.ip() == other.ip()
    }

    /// The replica's name in log lines.
    pub(crate) fn name(&self) -> String {
        match (self.ip(), self.replconf.port) {
            (ip, 0) => format!("{ip}:<unknown-replica-port>"),
            (ip, port) if ip.contains(':') => format!("[{ip}]:{port}"),
            (ip, port) => format!("{ip}:{port}"),
        }
    }

    /// The log line of a server that shuts down before the replica has everything up to `end`.
    fn lag_text(&self, now: Now, end: u64) -> String {
        let online = self.state == LinkState::Online;
        let silent_s = if online { lag_s(now, self.ack_us) } else { 0 };
        format!(
            "Lagging replica {} reported offset {} behind master, lag={silent_s}, state={}.",
            self.name(),
            end.saturating_sub(self.ack_offset),
            self.state.name().unwrap_or("unknown replication state"),
        )
    }

    /// Whether the journal must be kept from its position on.
    fn needs_journal(&self) -> bool {
        use LinkState::{Background, Online, SendBulk, WaitEnd};
        matches!(self.state, WaitEnd | SendBulk | Background | Online) && !self.replconf.rdb_only
    }

    pub(crate) fn send(&mut self, now: Now, out: &mut Outbox, bytes: Bytes) {
        if self.pending == 0 {
            self.progress_us = now.mono_us;
        }
        self.pending += bytes.len() as u64;
        out.push(Action::Send {
            conn: self.conn,
            bytes,
        });
    }

    /// The replica has its snapshot. Closes it if it wanted nothing else.
    pub(crate) fn put_online(&mut self, cx: &mut Context<'_>) {
        let name = self.name();
        if self.replconf.rdb_only {
            self.state = LinkState::Closing;
            cx.out.notice(format!(
                "RDB transfer completed, rdb only replica ({name}) should be disconnected asap"
            ));
            return;
        }
        self.state = LinkState::Online;
        self.ack_us = cx.now.mono_us;
        cx.out
            .notice(format!("Synchronization with replica {name} succeeded"));
    }
}

/// The serving side.
#[derive(Debug)]
pub(super) struct Serving {
    /// REPLCONF options of connections that are not replicas (yet).
    pub replconf: BTreeMap<ConnId, ReplconfOptions>,
    /// The replicas, in order of arrival.
    pub links: Vec<Link>,
    /// What is kept for replicas that have yet to ask for the stream after their snapshot.
    reservations: Vec<Reservation>,
    recall: recall::Recall,
    /// Why the last full synchronisation was needed.
    pub full_sync_reason: Option<FullSyncReason>,
    /// The backlog contains nothing before this offset; `None` without a backlog.
    backlog: Option<u64>,
    pub snapshot: Option<Snapshot>,
    no_replicas_since_us: u64,
    /// When replicas were last sent a PING, or the first of them connected, in monotonic microseconds.
    pinged_us: Option<u64>,
    acks_wanted: bool,
    /// Up to where replicas were asked to acknowledge the data, if replies wait for that.
    asked_to: u64,
    hold_stream: bool,
    /// How often a replica's full synchronisation was aborted by the output limit.
    aborted_full_syncs: BTreeMap<String, u32>,
}

impl Serving {
    pub(crate) fn new(now: Now) -> Serving {
        Serving {
            replconf: BTreeMap::new(),
            links: Vec::new(),
            reservations: Vec::new(),
            recall: Default::default(),
            full_sync_reason: None,
            backlog: None,
            snapshot: None,
            no_replicas_since_us: now.mono_us,
            pinged_us: None,
            acks_wanted: false,
            asked_to: 0,
            hold_stream: false,
            aborted_full_syncs: BTreeMap::new(),
        }
    }

    // ── Links ───────────────────────────────────────────────────────────────────────────────────

    pub(crate) fn link_mut(&mut self, conn: ConnId) -> Option<&mut Link> {
        self.links.iter_mut().find(|link| link.conn == conn)
    }

    pub(crate) fn behind(&self, conn: ConnId, end: u64) -> u64 {
        let link = self.links.iter().find(|link| link.conn == conn);
        let link = link.filter(|link| link.needs_journal());
        link.map_or(0, |link| end.saturating_sub(link.position))
    }

    /// Each replica's next bytes are still in the journal (or yet to come, if it is ahead of us), and none has
    /// acknowledged as durable what it has not got.
    pub(crate) fn invariants(&self, journal: &Journal) {
        let readers = self.links.iter().filter(|link| link.needs_journal());
        for link in readers {
            assert!(journal.start() <= link.position);
            assert!(link.synced_offset <= Some(link.ack_offset));
        }
    }

    pub(crate) fn is_replica(&self, conn: ConnId) -> bool {
        self.links.iter().any(|link| link.conn == conn)
    }

    pub(crate) fn replica_count(&self) -> usize {
        self.links.iter().filter(|link| !link.is_hidden()).count()
    }

    /// Whether a connection is the second one of a replica, for its snapshot.
    pub(crate) fn is_channel(&self, conn: ConnId) -> bool {
        let mut links = self.links.iter();
        links.any(|link| link.conn == conn && link.is_hidden())
    }

    pub(crate) fn lagging(&self, now: Now, end: u64) -> Vec<String> {
        let links = self.links.iter().filter(|link| !link.is_hidden());
        let behind = links.filter(|link| link.ack_offset < end);
        behind.map(|link| link.lag_text(now, end)).collect()
    }

    pub(crate) fn closed(&mut self, cx: &mut Context<'_>, conn: ConnId) {
        self.replconf.remove(&conn);
        if self.forget(cx, conn) {
            self.check_snapshot_replicas(cx);
        }
    }

    /// Closes a replica's connection.
    pub(crate) fn disconnect(&mut self, cx: &mut Context<'_>, conn: ConnId) {
        if self.forget(cx, conn) {
            cx.out.push(Action::Close { conn });
        }
    }

    pub(crate) fn disconnect_all(&mut self, cx: &mut Context<'_>) {
        self.reservations.clear();
        while let Some(link) = self.links.first() {
            self.disconnect(cx, link.conn);
        }
        self.check_snapshot_replicas(cx);
    }

    fn forget(&mut self, cx: &mut Context<'_>, conn: ConnId) -> bool {
        let Some(index) = self.links.iter().position(|link| link.conn == conn) else {
            return false;
        };
        let link = self.links.remove(index);
        cx.out.remove_obsolete(
            |action| matches!(action, Action::Send { conn: to, .. } if *to == conn),
        );
        let which = if link.is_hidden() {
            " (rdbchannel)"
        } else {
            ""
        };
        cx.out.warning(format!(
            "Connection with replica{which} {} lost.",
            link.name()
        ));
        if self.links.is_empty() {
            self.no_replicas_since_us = cx.now.mono_us;
        }
        if let Some(partner) = self.partner(&link) {
            self.disconnect(cx, partner);
        }
        true
    }

    pub(crate) fn keepalive(&mut self, now: Now, conn: ConnId) {
        if let Some(link) = self.link_mut(conn) {
            link.ack_us = now.mono_us;
        }
    }

    pub(crate) fn output_pending(&mut self, now: Now, conn: ConnId, bytes: u64, out: &mut Outbox) {
        let Some(link) = self.link_mut(conn) else {
            return;
        };
        if bytes < link.pending || bytes == 0 {
            link.progress_us = now.mono_us;
        }
        link.pending = bytes;
        if bytes == 0 {
            link.packing.pending_plain = 0;
        }
        // (Redis closes the connection for its snapshot itself.)
        let closing = bytes == 0 && link.state == LinkState::Closing && !link.is_hidden();
        let queued =
            |action: &Action| matches!(action, Action::Send { conn: to, .. } if *to == conn);
        if closing && !out.0.iter().any(queued) {
            self.links.retain(|link| link.conn != conn);
            if self.links.is_empty() {
                self.no_replicas_since_us = now.mono_us;
            }
            out.push(Action::Close { conn });
        }
    }

    // ── The backlog ─────────────────────────────────────────────────────────────────────────────

    pub(crate) fn has_backlog(&self) -> bool {
        self.backlog.is_some()
    }

    /// Keeps the journal from `at` on, unless there is a backlog already.
    pub(crate) fn create_backlog(&mut self, at: u64) {
        self.backlog.get_or_insert(at);
    }

    /// The journal was truncated and continues at this earlier offset.
    pub(crate) fn rewind_backlog(&mut self, to: u64) {
        self.backlog = self.backlog.map(|start| start.min(to));
    }

    pub(crate) fn drop_backlog(&mut self) {
        (self.backlog, self.recall) = (None, Default::default());
    }

    /// Offset of the oldest byte that a returning replica can get; `None` without a backlog. Includes bytes that are
    /// kept for connected replicas.
    pub(crate) fn backlog_start(&self, settings: &Settings, journal: &Journal) -> Option<u64> {
        let newest = journal.end().saturating_sub(settings.backlog_bytes);
        let links = self.links.iter().filter(|link| link.needs_journal());
        let positions = links.map(|link| link.position).chain(self.reserved_from());
        let oldest = positions.fold(newest, u64::min);
        Some(oldest.max(self.backlog?).max(journal.start()))
    }

    pub(crate) fn needed_from(&self, settings: &Settings, journal: &Journal) -> u64 {
        let links = self.links.iter().filter(|link| link.needs_journal());
        let backlog = self.backlog_start(settings, journal);
        links
            .map(|link| link.position)
            .chain(self.reserved_from())
            .chain(backlog)
            .fold(journal.end(), u64::min)
    }

    /// Called after a start from a file whose history can be continued.
    pub(crate) fn restored(&mut self, now: Now, offset: u64) {
        self.create_backlog(offset);
        self.no_replicas_since_us = now.mono_us;
    }

    /// We became a primary. `repl-backlog-ttl` counts from now on: otherwise a replica promoted after a long time
    /// would drop its backlog before the old primary's other replicas arrive.
    pub(crate) fn promoted(&mut self, now: Now) {
        self.no_replicas_since_us = now.mono_us;
    }

    // ── Acknowledgements ────────────────────────────────────────────────────────────────────────

    /// A replica has applied the stream up to `offset`, and its disk has it up to `synced`.
    pub(crate) fn ack(
        &mut self,
        cx: &mut Context<'_>,
        conn: ConnId,
        offset: u64,
        synced: Option<u64>,
    ) {
        let end = cx.journal.end();
        let Some(link) = self.links.iter_mut().find(|link| link.conn == conn) else {
            return;
        };
        link.ack_us = cx.now.mono_us;
        // An offset beyond our end is impossible: such a replica must not satisfy a WAIT.
        if offset <= end {
            link.ack_offset = link.ack_offset.max(offset);
            link.confirmed_offset = link.confirmed_offset.max(offset);
            // (This may decrease if its append-only file is switched off or restarted.)
            link.synced_offset = synced.map(|synced| synced.min(offset));
        }
        if link.state == LinkState::Background {
            // The replica has loaded its snapshot.
            link.put_online(cx);
        }
        if link.state == LinkState::Online && !link.streaming && !link.replconf.rdb_only {
            self.start_stream(conn);
        }
    }

    /// Starts the stream to a replica that has its data now.
    pub(crate) fn start_stream(&mut self, conn: ConnId) {
        if let Some(link) = self.links.iter_mut().find(|link| link.conn == conn) {
            link.streaming = true;
        }
    }

    pub(crate) fn request_acks(&mut self) {
        self.acks_wanted = true;
    }

    pub(crate) fn hold_stream(&mut self, hold: bool) {
        self.hold_stream = hold;
    }

    fn online(&self) -> impl Iterator<Item = &Link> + Clone {
        self.links
            .iter()
            .filter(|link| link.state == LinkState::Online)
    }

    /// The online replicas whose offsets say which data they have.
    fn complete_links(&self) -> impl Iterator<Item = &Link> + Clone {
        self.online().filter(|link| !link.replconf.is_incomplete)
    }

    pub(crate) fn acked_replicas(&self, offset: u64) -> usize {
        let links = self
            .complete_links()
            .filter(|link| link.ack_offset >= offset);
        count_servers(links)
    }

    pub(crate) fn synced_replicas(&self, offset: u64) -> usize {
        let links = self
            .complete_links()
            .filter(|link| link.synced_offset >= Some(offset));
        count_servers(links)
    }

    /// The links of servers that replicate from us. Clients that only read the stream announce no port.
    pub(crate) fn online_servers(&self) -> impl Iterator<Item = &Link> + Clone {
        self.online().filter(|link| link.replconf.port != 0)
    }

    fn counting_servers(&self) -> impl Iterator<Item = &Link> + Clone {
        (self.online_servers()).filter(|link| !link.replconf.is_incomplete)
    }

    pub(crate) fn acked_by(&self, replicas: usize) -> u64 {
        if replicas == 0 {
            return u64::MAX;
        }
        let enough = |offset: &u64| {
            let servers = self.counting_servers();
            count_servers(servers.filter(|link| link.confirmed_offset >= *offset)) >= replicas
        };
        let offsets = self.counting_servers().map(|link| link.confirmed_offset);
        offsets.filter(enough).max().unwrap_or(0)
    }

    /// Up to where a member of our group has acknowledged the journal.
    pub(crate) fn acknowledged_by(&self, member: Id) -> u64 {
        let is_its = |link: &&Link| {
            link.replconf
                .report
                .is_some_and(|report| report.member == member)
        };
        let offsets = self
            .links
            .iter()
            .filter(is_its)
            .map(|link| link.confirmed_offset);
        offsets.max().unwrap_or(0)
    }

    /// The sum of the offsets up to which members have been sent the journal, of those that still lack much before `end`.
    pub(crate) fn sent_to_members_far_from(&self, end: u64) -> u64 {
        let members = self.online().filter(|link| link.replconf.report.is_some());
        let positions = members.map(|link| link.position);
        positions
            .filter(|at| at + WINDOW_BYTES < end)
            .fold(0, u64::saturating_add)
    }

    pub(crate) fn online_replicas(&self) -> usize {
        count_servers(self.counting_servers())
    }

    pub(crate) fn good_replicas(&self, now: Now, settings: &Settings) -> usize {
        self.complete_links()
            .filter(|link| lag_s(now, link.ack_us) <= settings.min_replicas_max_lag_s)
            .count()
    }

    // ── Periodic work ───────────────────────────────────────────────────────────────────────────

    pub(crate) fn needs_cron(&self, settings: &Settings) -> bool {
        !self.links.is_empty()
            || !self.reservations.is_empty()
            || (self.backlog.is_some() && settings.backlog_ttl_s > 0)
    }

    pub(crate) fn cron(&mut self, cx: &mut Context<'_>) {
        self.ping(cx);
        self.send_newlines_to_waiting(cx);
        self.disconnect_timed_out(cx);
        self.expire_reservations(cx);
        self.recall.expire(cx.now.mono_us);
        self.check_soft_limits(cx);
        self.renew_compression(cx);
        self.expire_backlog(cx);
    }

    /// The first replica gets its first PING after a whole period, so that an idle primary stays at its offset until then.
    pub(super) fn insert_link(&mut self, link: Link) {
        if self.links.is_empty() {
            self.pinged_us = None;
        }
        // Replies may wait for this replica, which was not asked yet.
        self.asked_to = 0;
        self.links.push(link);
    }

    /// Writes a PING to the stream, so that replicas can tell an idle primary from a lost one.
    fn ping(&mut self, cx: &mut Context<'_>) {
        let period = seconds(cx.settings.ping_period_s).max(CRON_US);
        let pinged_us = *self.pinged_us.get_or_insert(cx.now.mono_us);
        if pinged_us.saturating_add(period) > cx.now.mono_us {
            return;
        }
        self.pinged_us = Some(cx.now.mono_us);
        if !cx.following && !self.links.is_empty() && !self.hold_stream {
            cx.journal.append_keepalive(PING);
        }
    }

    /// Sends newlines to replicas that wait for a snapshot. They are not part of the stream or its offset.
    fn send_newlines_to_waiting(&mut self, cx: &mut Context<'_>) {
        let streamed = self.snapshot.as_ref().is_some_and(Snapshot::is_streamed);
        for link in &mut self.links {
            let waits = match link.state {
                LinkState::WaitStart => true,
                LinkState::WaitEnd => !streamed,
                _ => false,
            };
            if waits {
                link.send(cx.now, cx.out, Bytes::from_static(b"\n"));
            }
        }
    }

    fn disconnect_timed_out(&mut self, cx: &mut Context<'_>) {
        self.note_channels(cx.now);
        let timeout = seconds(cx.settings.timeout_s);
        let late = |since: u64| cx.now.mono_us.saturating_sub(since) > timeout;
        let timed_out = |link: &Link| match link.state {
            LinkState::Online if !link.pre_psync && late(link.ack_us) => Some("streaming sync"),
            LinkState::WaitEnd | LinkState::SendBulk
                if link.pending > 0 && late(link.progress_us) =>
            {
                Some("full sync")
            }
            LinkState::Closing if late(link.progress_us) => Some("full sync"),
            _ if self.is_lost_without_channel(link, late) => Some("full sync"),
            _ => None,
        };
        let late: Vec<(ConnId, String)> = self
            .links
            .iter()
            .filter_map(|link| Some((link, timed_out(link)?)))
            .map(|(link, stage)| {
                let name = link.name();
                (
                    link.conn,
                    format!("Disconnecting timedout replica ({stage}): {name}"),
                )
            })
            .collect();
        for (conn, line) in late {
            cx.out.warning(line);
            self.disconnect(cx, conn);
        }
        self.check_snapshot_replicas(cx);
    }

    /// After `repl-backlog-ttl` without replicas a primary drops its backlog. Later writes are not counted, so the
    /// old ID must not name them.
    fn expire_backlog(&mut self, cx: &mut Context<'_>) {
        let ttl = cx.settings.backlog_ttl_s;
        let idle = cx.now.mono_us.saturating_sub(self.no_replicas_since_us);
        let due = self.links.is_empty() && ttl > 0 && idle > seconds(ttl);
        if due && !cx.following && self.backlog.is_some() {
            cx.ids.renew();
            self.drop_backlog();
            cx.out.notice(format!(
                "Replication backlog freed after {ttl} seconds without connected replicas."
            ));
        }
    }

    // ── The stream ──────────────────────────────────────────────────────────────────────────────

    /// Sends each link the journal, as far as its output buffer allows.
    pub(crate) fn pump(&mut self, cx: &mut Context<'_>) {
        // (Members of a group acknowledge unasked.)
        let asks = cx.settings.min_replicas_to_ack > 0 && !cx.group.is_active();
        if asks && !cx.following && !self.links.is_empty() {
            if cx.journal.end() == 0 && !self.hold_stream {
                cx.journal.append_keepalive(PING);
            }
            if self.asked_to < to_acknowledge(cx.journal) {
                self.asked_to = to_acknowledge(cx.journal);
                self.acks_wanted = true;
            }
        }
        if core::mem::take(&mut self.acks_wanted)
            && !cx.following
            && !self.links.is_empty()
            && !self.hold_stream
        {
            cx.journal.append_keepalive(GETACK);
        }
        cx.journal.seal();
        if self.links.is_empty() {
            return;
        }
        self.check_hard_limits(cx);
        for link in &mut self.links {
            // (However well it compresses, one turn packs no more than it would send.)
            let room = WINDOW_BYTES.saturating_sub(link.pending.max(link.packing.pending_plain));
            if !link.streaming || room == 0 || link.position >= cx.journal.sealed() {
                continue;
            }
            let mut send = |link: &mut Link, bytes: Bytes| {
                cx.stats.output_bytes += bytes.len() as u64;
                link.send(cx.now, cx.out, bytes);
            };
            let pieces = cx.journal.read(link.position, room);
            if link.packing.codec().is_none() {
                for bytes in pieces {
                    link.position += bytes.len() as u64;
                    send(link, bytes);
                }
                continue;
            }
            let plain = Vec::from_iter(pieces).concat();
            link.position += plain.len() as u64;
            link.packing.pending_plain += plain.len() as u64;
            let packed = link.packing.pack(Content::Stream, &plain);
            send(link, packed.expect("it has a codec"));
        }
    }
}

/// The number of servers behind these links. One that was cut off and has connected again has two links, until the old
/// one is found dead.
fn count_servers<'a>(mut links: impl Iterator<Item = &'a Link> + Clone) -> usize {
    let mut count = 0;
    while let Some(link) = links.next() {
        count += usize::from(!links.clone().any(|later| later.is_same_server(link)));
    }
    count
}

/// Whole seconds since `since_us`.
pub(super) fn lag_s(now: Now, since_us: u64) -> u64 {
    now.mono_us.saturating_sub(since_us) / 1_000_000
}

#[cfg(test)]
impl Serving {
    /// As if a replica with this report had synchronised over connection `number`, and acknowledged this offset.
    pub(crate) fn pretend_link(&mut self, now: Now, number: u64, report: Report, offset: u64) {
        let request = SyncRequest {
            conn: ConnId::from_bits(number),
            peer: &Address::Unix(String::new()),
            args: &[],
            output_pending: false,
            client: number,
            client_info: "",
        };
        let replconf = ReplconfOptions {
            report: Some(report),
            ..ReplconfOptions::default()
        };
        let mut link = Link::new(&request, replconf, now, Compression::Off);
        (link.state, link.confirmed_offset) = (LinkState::Online, offset);
        self.links.retain(|old| old.client != number);
        self.links.push(link);
    }
}
