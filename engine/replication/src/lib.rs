//! Both sides of replication as pure state machines: serving replicas and following a
//! primary, wire-compatible with Redis 7.0 in either role (PSYNC2).
//!
//! [`Replication`] owns what both sides share (the IDs of the history and the queue of actions) and routes each
//! event to one of them. A server can always serve replicas, also while it is a replica: then it passes its primary's
//! stream on verbatim.
//!
//! The replication stream is the [`Journal`], which the engine owns and passes to each call. Offsets are the
//! journal's: positions between bytes, equal to Redis's `master_repl_offset`.
//!
//! # How the engine uses it
//!
//! - **Every event** is one method call with the current time. Afterwards the engine calls
//!   [`Replication::poll_action`] until it returns `None`, executes the actions in order, and may then drop the journal
//!   before [`Replication::needed_from`]. [`Replication::tick`] is due at [`Replication::deadline`].
//! - **Serving replicas**: pass a client's REPLCONF to [`Replication::replconf`], its SYNC or PSYNC to
//!   [`Replication::answer_sync`], and a replica's empty inline command to [`Replication::keepalive`]. After a SYNC the
//!   connection belongs to replication: write no replies to it. Report the bytes that wait for its socket with
//!   [`Replication::output_pending`].
//! - **Snapshots**: [`Action::WantSnapshot`] requests one. The engine starts it and calls
//!   [`Replication::snapshot_began`] at that very moment, then [`Replication::snapshot_chunk`] for its bytes and
//!   [`Replication::snapshot_ended`]. If the snapshot was written to a file, it calls [`Replication::snapshot_size`]
//!   before the first chunk; without that call, a snapshot that is not to be streamed is buffered in memory until it is
//!   complete. The engine pauses while [`Replication::snapshot_pending`] is large.
//! - **Following a primary**: [`Action::Connect`] opens a link. Answer at once with [`Replication::connecting`]; then
//!   call [`Replication::connected`], [`Replication::receive`] for all its bytes, and [`Replication::closed`]. The
//!   primary's snapshot arrives as [`Action::Payload`], perhaps over a second connection
//!   ([`Action::ConnectForSnapshot`]), for which the same methods are called. The engine loads it *beside* the old data and calls
//!   [`Replication::loaded`] or [`Replication::load_failed`].
//! - The **stream** arrives as [`Action::Stream`]. The engine executes complete commands and reports them, outside
//!   MULTI, with [`Replication::applied`]. Only then are the bytes added to our journal and acknowledged. Report
//!   executed commands before the link's end: bytes that were not applied by then are dropped and requested again.
//! - **Groups** (`group/`): call [`Replication::update_group`] between turns, and pass on
//!   [`Replication::poll_group_disk`]. Snapshots carry [`Replication::stamp`], and marks go to [`Replication::apply_mark`].
//! - While [`Replication::following`] is true, append nothing else to the journal: a replica adds no writes of its
//!   own.
#![no_std]

extern crate alloc;

mod acknowledge;
mod actions;
mod failover;
mod group;
mod id;
mod info;
mod payload;
mod primary;
mod replconf;
mod replica;
mod snapshot;
mod unapplied;
mod upgrade;

#[cfg(test)]
mod tests;

pub use acknowledge::to_acknowledge;
pub use actions::{Action, Backlog, RdbInfo, Settings, Stats};
pub use failover::FailoverRequest;
#[cfg(feature = "verify")]
pub use group::GroupProbe;
#[cfg(feature = "verify")]
pub use group::fuzz::round_trips;
pub use group::{
    Facts, Group, GroupEvent, GroupOrder, GroupSettings, GroupView, MemberView, NOT_LEADER, Shard,
    ShardRole, forgotten_membership,
};
pub use group::{Fingerprints, PeerSettings, Retrace, mark_command, mark_text};
pub use id::{Ids, ReplId};
pub use info::{ReplicaRole, Role};
pub use primary::{Filter, SyncReply, SyncRequest};
pub use replconf::ReplconfReply;
pub use replconf::{OTHER_NODE, meant_node};
pub use unapplied::{note_command, note_text};
pub use upgrade::weakened_failover;

use actions::Outbox;
use alloc::string::String;
use alloc::vec::Vec;
use bytes::Bytes;
use primary::Serving;
use replica::Following;
use reprise_base::journal::Journal;
use reprise_base::{ConnId, Now};

/// Interval of the periodic work: pings, acknowledgements, timeouts and reconnects.
const CRON_US: u64 = 1_000_000;

/// Larger offsets from peers and files are refused, because adding to them could overflow.
const MAX_OFFSET: u64 = 1 << 62;

/// Converts seconds from the configuration to microseconds.
fn seconds(s: u64) -> u64 {
    s.saturating_mul(1_000_000)
}

/// What both sides need in every handler, besides their own state.
struct Context<'a> {
    now: Now,
    settings: &'a Settings,
    ids: &'a mut Ids,
    group: &'a mut Group,
    journal: &'a mut Journal,
    stats: &'a mut Stats,
    out: &'a mut Outbox,
    /// Whether this server follows a primary.
    following: bool,
    /// Whether this server's data lacks [commands of its primary](unapplied).
    incomplete: bool,
    /// See [`Replication::set_synced`].
    synced: Option<u64>,
}

/// Replication of one server. The crate's documentation gives the order of calls.
#[derive(Debug)]
pub struct Replication {
    settings: Settings,
    ids: Ids,
    stats: Stats,
    serving: Serving,
    /// The primary that we follow; `None` if we are a primary.
    following: Option<Following>,
    out: Outbox,
    next_cron_us: u64,
    synced: Option<u64>,
    failover: Option<failover::Failover>,
    acknowledgements: acknowledge::Acknowledgements,
    group: Group,
    unapplied: Option<unapplied::Unapplied>,
    /// See [`Replication::take_note_change`].
    note_has_changed: bool,
}

impl Replication {
    /// Starts as a primary without replicas. Use a seed of its own for replication.
    pub fn new(settings: Settings, seed: [u8; 32], now: Now) -> Replication {
        Replication {
            settings,
            ids: Ids::new(seed),
            stats: Stats::default(),
            serving: Serving::new(now),
            following: None,
            out: Outbox::default(),
            next_cron_us: now.mono_us,
            synced: None,
            failover: None,
            acknowledgements: Default::default(),
            group: Group::new(seed),
            unapplied: None,
            note_has_changed: false,
        }
    }

    /// Replaces the settings (CONFIG SET).
    pub fn configure(&mut self, settings: Settings) {
        if settings.min_replicas_to_ack != self.settings.min_replicas_to_ack {
            self.recount_acknowledgements();
        }
        self.settings = settings;
    }

    fn split<'a>(
        &'a mut self,
        now: Now,
        journal: &'a mut Journal,
    ) -> (&'a mut Serving, &'a mut Option<Following>, Context<'a>) {
        let cx = Context {
            now,
            settings: &self.settings,
            ids: &mut self.ids,
            group: &mut self.group,
            journal,
            stats: &mut self.stats,
            out: &mut self.out,
            following: self.following.is_some(),
            incomplete: self.unapplied.is_some(),
            synced: self.synced,
        };
        (&mut self.serving, &mut self.following, cx)
    }

    // ── Time and actions ────────────────────────────────────────────────────────────────────────

    /// The next action. Drain it after every event. It feeds the journal to the replicas and may write to the journal
    /// itself (REPLCONF GETACK), so call it only between commands.
    #[must_use]
    pub fn poll_action(&mut self, now: Now, journal: &mut Journal) -> Option<Action> {
        if self.out.0.is_empty() {
            let (serving, following, mut cx) = self.split(now, journal);
            if let Some(following) = following {
                following.send_owed_ack(&mut cx);
            }
            serving.pump(&mut cx);
        }
        self.out.0.pop_front()
    }

    /// When [`Replication::tick`] is due, in microseconds of the monotonic clock; `None` if nothing is planned.
    pub fn deadline(&self) -> Option<u64> {
        let active = self.following.is_some()
            || self.serving.needs_cron(&self.settings)
            || self.group.needs_cron();
        let cron = active.then_some(self.next_cron_us);
        let snapshot = self.serving.snapshot_due(&self.settings);
        let acknowledgement = self.acknowledgement_deadline();
        cron.into_iter()
            .chain(snapshot)
            .chain(acknowledgement)
            .chain(self.group.deadline())
            .min()
    }

    /// Does the periodic work that is due, if any.
    pub fn tick(&mut self, now: Now, journal: &mut Journal) {
        let cron = now.mono_us >= self.next_cron_us;
        if cron {
            self.next_cron_us = now.mono_us + CRON_US;
        }
        let (serving, following, mut cx) = self.split(now, journal);
        if cron {
            if let Some(following) = following {
                following.cron(&mut cx, serving);
            }
            serving.cron(&mut cx);
        }
        serving.start_snapshot_if_due(&mut cx);
    }

    /// The oldest journal offset that a replica, a snapshot or the backlog still needs.
    pub fn needed_from(&self, journal: &Journal) -> u64 {
        self.serving.needed_from(&self.settings, journal)
    }

    /// Whether a primary must journal its writes for replication, because there is a backlog.
    pub fn wants_journal(&self) -> bool {
        self.serving.has_backlog()
    }

    /// A connection was closed: a replica's, the primary's or any other. Report executed commands of the primary's
    /// stream first.
    pub fn closed(&mut self, now: Now, journal: &mut Journal, conn: ConnId, reason: &str) {
        let (serving, following, mut cx) = self.split(now, journal);
        match following {
            Some(following) if following.is_link(conn) => following.closed(&mut cx, conn, reason),
            _ => serving.closed(&mut cx, conn),
        }
    }

    /// CLIENT KILL has chosen a connection, which [`Replication::closed`] hears of after the turn.
    pub fn condemn(&mut self, now: Now, conn: ConnId) {
        if let Some(following) = &mut self.following {
            following.condemn(now, conn);
        }
    }

    // ── Serving replicas ────────────────────────────────────────────────────────────────────────

    /// REPLCONF from a client, a replica or our primary (`args[0]` is the command's name).
    pub fn replconf(
        &mut self,
        now: Now,
        journal: &mut Journal,
        conn: ConnId,
        args: &[&[u8]],
    ) -> ReplconfReply {
        let (serving, following, mut cx) = self.split(now, journal);
        match (serving.replconf(&mut cx, conn, args), following) {
            _ if args.contains(&upgrade::OLD_GROUP_CAPABILITY) && cx.expects_old_group() => {
                return ReplconfReply::Error(
                    ["NOMASTERLINK ", upgrade::OLD_GROUP_REFUSAL]
                        .concat()
                        .into(),
                );
            }
            (replconf::Next::Reply(reply), _) => return reply,
            (replconf::Next::Acknowledge, Some(following)) => following.send_ack(&mut cx),
            (replconf::Next::Probe(probe), Some(following)) => following.on_probe(&mut cx, probe),
            (_, None) => {}
        }
        ReplconfReply::Silent
    }

    /// SYNC or PSYNC from a client.
    #[cfg(test)]
    pub(crate) fn sync(
        &mut self,
        now: Now,
        journal: &mut Journal,
        request: &SyncRequest<'_>,
    ) -> SyncReply {
        match self.obey_failover(now, journal, request) {
            Ok(()) => self.answer_sync(now, journal, request),
            Err(error) => SyncReply::Error(error),
        }
    }

    /// The first step for SYNC or PSYNC from a client: promotes this server if the request is `PSYNC … FAILOVER`.
    pub fn obey_failover(
        &mut self,
        now: Now,
        journal: &mut Journal,
        request: &SyncRequest<'_>,
    ) -> Result<(), String> {
        match request.wants_failover() && !self.serving.is_replica(request.conn) {
            true => self.promote_on_request(now, journal, request),
            false => Ok(()),
        }
    }

    /// Answers SYNC or PSYNC, after [`Replication::obey_failover`].
    pub fn answer_sync(
        &mut self,
        now: Now,
        journal: &mut Journal,
        request: &SyncRequest<'_>,
    ) -> SyncReply {
        if self.serving.is_replica(request.conn) {
            return SyncReply::Ignored;
        }
        if self.failing_over() {
            let error = "NOMASTERLINK Can't SYNC while failing over";
            return SyncReply::Error(error.into());
        }
        let (serving, following, mut cx) = self.split(now, journal);
        let report =
            (serving.replconf.get(&request.conn)).and_then(|options| options.report.as_ref());
        if following.as_ref().is_some_and(|f| !f.is_connected()) {
            let error = "NOMASTERLINK Can't SYNC while not connected with my master";
            return SyncReply::Error(error.into());
        }
        if report.is_some_and(|report| !cx.group.admits(report)) {
            return SyncReply::Error(group::NOT_NOW.into());
        }
        serving.sync(&mut cx, request)
    }

    /// Whether a client has announced a port, as a replica does. Those that only fetch a snapshot announce none.
    pub fn is_server(&self, conn: ConnId) -> bool {
        (self.serving.replconf.get(&conn)).is_some_and(|options| options.port != 0)
    }

    /// An empty line from a replica that is busy loading: it is still alive.
    pub fn keepalive(&mut self, now: Now, conn: ConnId) {
        self.serving.keepalive(now, conn);
    }

    /// How many output bytes of a replica's connection still wait for its socket. Call it whenever that number
    /// shrinks: it decides how much of the stream is sent, and tells a stuck replica from a slow one.
    pub fn output_pending(&mut self, now: Now, conn: ConnId, bytes: u64) {
        self.serving.output_pending(now, conn, bytes, &mut self.out);
    }

    /// Checks the replicas' positions in the journal.
    ///
    /// # Panics
    /// An invariant does not hold.
    pub fn invariants(&self, journal: &Journal) {
        self.serving.invariants(journal);
    }

    /// Whether a connection is a replica's.
    pub fn is_replica(&self, conn: ConnId) -> bool {
        self.serving.is_replica(conn)
    }

    /// Bytes of the journal up to `end` that have not been sent to a replica yet.
    pub fn behind(&self, conn: ConnId, end: u64) -> u64 {
        self.serving.behind(conn, end)
    }

    /// Whether a connection is a replica's second one, for its snapshot.
    pub fn is_snapshot_channel(&self, conn: ConnId) -> bool {
        self.serving.is_channel(conn)
    }

    /// Number of connected replicas, in any state.
    pub fn replica_count(&self) -> usize {
        self.serving.replica_count()
    }

    /// Log lines of a server that shuts down, about replicas that have not acknowledged the journal up to `end`.
    pub fn lagging(&self, now: Now, end: u64) -> Vec<String> {
        self.serving.lagging(now, end)
    }

    /// Asks all replicas for an acknowledgement; several calls before the next [`Replication::poll_action`] cause one
    /// request.
    pub fn request_acks(&mut self) {
        self.serving.request_acks();
    }

    /// How many replicas have the stream up to this offset on disk.
    pub fn synced_replicas(&self, offset: u64) -> usize {
        self.serving.synced_replicas(offset)
    }

    /// Sets up to which offset our own disk has the journal, if there is an append-only file; our acknowledgements
    /// report it.
    pub fn set_synced(&mut self, offset: Option<u64>) {
        self.synced = offset;
    }

    /// How many replicas have applied the stream up to this offset.
    pub fn acked_replicas(&self, offset: u64) -> usize {
        self.serving.acked_replicas(offset)
    }

    /// The highest offset that at least `replicas` replicas have applied; 0 if there are fewer replicas.
    #[cfg(test)]
    pub(crate) fn acked_by(&self, replicas: usize) -> u64 {
        self.serving.acked_by(replicas)
    }

    /// How many replicas are online and acknowledged within `min-replicas-max-lag`.
    pub(crate) fn good_replicas(&self, now: Now) -> usize {
        self.serving.good_replicas(now, &self.settings)
    }

    /// Whether there are enough replicas for a write: see `min-replicas-to-write` and `min-replicas-to-ack`.
    pub fn writes_allowed(&self, now: Now) -> bool {
        let settings = &self.settings;
        let enough_good = settings.min_replicas_to_write == 0
            || settings.min_replicas_max_lag_s == 0
            || self.good_replicas(now) >= settings.min_replicas_to_write;
        self.following.is_some() || enough_good && self.can_be_acknowledged()
    }

    /// Whether `min-replicas-to-ack` by itself allows writes.
    pub fn has_quorum(&self) -> bool {
        self.following.is_some() || self.can_be_acknowledged()
    }

    /// While `hold` is true, nothing of our own (PING, REPLCONF GETACK) is added to the stream, so that its end does
    /// not move during a manual failover.
    pub fn hold_stream(&mut self, hold: bool) {
        self.serving.hold_stream(hold);
    }

    // ── Snapshots for replicas ──────────────────────────────────────────────────────────────────

    /// The requested snapshot starts now and contains the data at the journal's end. Put [`Replication::rdb_info`]
    /// into it.
    pub fn snapshot_began(&mut self, now: Now, journal: &mut Journal) {
        let (serving, _, mut cx) = self.split(now, journal);
        serving.snapshot_began(&mut cx);
    }

    /// The snapshot was written to a file and has this length; its bytes follow.
    pub fn snapshot_size(&mut self, now: Now, journal: &mut Journal, bytes: u64) {
        let (serving, _, mut cx) = self.split(now, journal);
        serving.snapshot_size(&mut cx, bytes);
    }

    /// Whether the requested snapshot is for replicas that need Valkey's format for hashes with field expiry.
    pub fn snapshot_is_for_valkey(&self) -> bool {
        (self.serving.snapshot.as_ref()).is_some_and(|snapshot| snapshot.valkey_format)
    }

    /// Passes on bytes of the snapshot.
    pub fn snapshot_chunk(&mut self, now: Now, journal: &mut Journal, bytes: &Bytes) {
        let (serving, _, mut cx) = self.split(now, journal);
        serving.snapshot_chunk(&mut cx, bytes);
    }

    /// The snapshot is complete, or failed.
    pub fn snapshot_ended(&mut self, now: Now, journal: &mut Journal, ok: bool) {
        let (serving, _, mut cx) = self.split(now, journal);
        serving.snapshot_ended(&mut cx, ok);
    }

    /// The largest output, in bytes, that waits for the socket of a replica in the snapshot: pause the snapshot while
    /// it is large.
    pub fn snapshot_pending(&self) -> u64 {
        self.serving.snapshot_pending()
    }

    /// The replication fields for an RDB file written now; `None` if no history could continue from it.
    pub fn rdb_info(&self, journal: &Journal) -> Option<RdbInfo> {
        let stream_db = match &self.following {
            None => self
                .serving
                .has_backlog()
                .then(|| journal.db().unwrap_or(0)),
            Some(following) => following.stream_db(),
        }?;
        Some(RdbInfo {
            stream_db,
            replid: self.ids.current(),
            offset: journal.end(),
        })
    }

    // ── Following a primary ─────────────────────────────────────────────────────────────────────

    /// At startup, before data is loaded: the configuration makes us a replica.
    pub fn start_following(&mut self, now: Now, host: &str, port: u16) {
        self.following = Some(Following::new(now, host, port));
    }

    /// At startup, or after [going back](Replication::went_back): the data was loaded from a file with this replication ID and offset. Call it before anything is
    /// added to the journal, such as DELs of expired keys.
    pub fn restored(
        &mut self,
        now: Now,
        journal: &mut Journal,
        info: RdbInfo,
        backlog: &Backlog<'_>,
    ) {
        // Incomplete data continues nothing: this process may be able to load what the last one could not apply.
        if info.offset > MAX_OFFSET || self.has_unapplied() {
            return;
        }
        let start = info.offset - (backlog.data.len() + backlog.keepalives.len()) as u64;
        journal.rebase(start);
        // (In pieces, which the journal can drop one by one.)
        (backlog.data.chunks(16 << 10)).for_each(|piece| journal.append_raw(piece));
        journal.append_keepalive(backlog.keepalives);
        journal.seal();
        let (serving, following, cx) = self.split(now, journal);
        match following {
            Some(following) => {
                cx.ids.restore(info.replid, &backlog.earlier_ids);
                following.restored(info.stream_db);
                cx.journal.assume_db(info.stream_db);
            }
            None => {
                cx.ids.descend_from(info.replid, info.offset);
            }
        }
        serving.restored(cx.now, start);
    }

    /// REPLICAOF host port: follows this primary from now on.
    pub fn set_primary(&mut self, now: Now, journal: &mut Journal, host: &str, port: u16) {
        let (_, following, mut cx) = self.split(now, journal);
        match following {
            Some(following) => following.change_primary(&mut cx, host, port),
            None => {
                cx.out.push(Action::Demoted);
                let mut new = Following::new(now, host, port);
                new.resume_own_history(&mut cx);
                *following = Some(new);
            }
        }
        let (_, following, mut cx) = self.split(now, journal);
        if let Some(following) = following {
            following.connect(&mut cx);
        }
    }

    /// The primary that was just set is the cluster's node named `primary`, and no other server at its address.
    pub fn name_nodes(&mut self, primary: &str, me: &str) {
        if let Some(following) = &mut self.following {
            let names = [(replconf::MEANS_NODE, primary), (replconf::FROM_NODE, me)];
            following.node_names = Some(names.map(|(role, name)| [role, name].concat()));
        }
    }

    /// REPLICAOF NO ONE: becomes a primary with the current data.
    pub fn unset_primary(&mut self, now: Now, journal: &mut Journal) {
        let Some(mut following) = self.following.take() else {
            return;
        };
        let (serving, _, mut cx) = self.split(now, journal);
        following.stop_following(&mut cx);
        cx.ids.shift(cx.journal.end());
        cx.out.warning(alloc::format!(
            "Setting secondary replication ID to {}, valid up to offset: {}. New replication ID is {}",
            cx.ids.previous(),
            cx.ids.second_offset(),
            cx.ids.current()
        ));
        // The replicas reconnect, learn the new ID and continue.
        serving.disconnect_all(&mut cx);
        serving.promoted(now);
        cx.journal.forget_db();
        cx.out.push(Action::Promoted);
        self.accept_unapplied();
    }

    /// Whether this server is a replica.
    pub fn following(&self) -> bool {
        self.following.is_some()
    }

    /// The primary that we were told to follow: host and port.
    pub fn primary(&self) -> Option<(&str, u16)> {
        let is_own_choice = self.group.is_active() && !self.group.is_active_shard();
        let following = self.following.as_ref().filter(|_| !is_own_choice);
        (following.map(Following::primary))
            .filter(|(host, _)| !host.is_empty() || !self.group.is_active())
    }

    /// Whether the link to our primary is up (`master_link_status:up`).
    pub fn link_up(&self) -> bool {
        self.following.as_ref().is_some_and(Following::is_connected)
    }

    /// Whether we have ever completed a synchronisation, full or partial, with our current primary.
    pub fn has_synced(&self) -> bool {
        self.following.as_ref().is_some_and(Following::has_synced)
    }

    /// Since when the link to our primary has been down, in microseconds of the monotonic clock; `None` while it is
    /// up, and if it never was.
    pub fn link_down_since(&self) -> Option<u64> {
        self.following.as_ref()?.down_since()
    }

    /// Whether a connection is the link to our primary.
    #[cfg(test)]
    pub(crate) fn is_primary_link(&self, conn: ConnId) -> bool {
        self.following.as_ref().is_some_and(|f| f.is_link(conn))
    }

    /// The id of the connection that an [`Action::Connect`] opens.
    pub fn connecting(&mut self, conn: ConnId) {
        if let Some(following) = &mut self.following {
            following.connecting(conn);
        }
    }

    /// The connection to the primary is open.
    pub fn connected(&mut self, now: Now, journal: &mut Journal, conn: ConnId) {
        let (_, following, mut cx) = self.split(now, journal);
        if let Some(following) = following.as_mut().filter(|f| f.is_link(conn)) {
            following.connected(&mut cx, conn);
        }
    }

    /// Bytes from the primary, in pieces of any size.
    pub fn receive(&mut self, now: Now, journal: &mut Journal, conn: ConnId, bytes: &[u8]) {
        let (serving, following, mut cx) = self.split(now, journal);
        if let Some(following) = following.as_mut().filter(|f| f.is_link(conn)) {
            following.receive(&mut cx, serving, conn, bytes);
            if let Some(accepted) = following.taken_over.take() {
                self.failover_answered(now, journal, accepted);
            }
        }
    }

    /// The primary's snapshot was checked and loaded and has replaced the old data; `stream_db` is its
    /// `repl-stream-db`.
    ///
    /// The journal restarts at the primary's offset, so our own replicas must synchronise again.
    pub fn loaded(&mut self, now: Now, journal: &mut Journal, stream_db: Option<u32>) {
        // What our disk has is of the old history.
        self.synced = None;
        let (serving, following, mut cx) = self.split(now, journal);
        if let Some(following) = following {
            following.loaded(&mut cx, serving, stream_db);
        }
    }

    /// The primary's snapshot could not be loaded; the old data is unchanged.
    pub fn load_failed(&mut self, now: Now, journal: &mut Journal, reason: &str) {
        let (_, following, mut cx) = self.split(now, journal);
        if let Some(following) = following {
            following.load_failed(&mut cx, reason);
        }
    }

    /// The old data was deleted before the new data was loaded, so its history ends here for us and our replicas.
    /// Only for an engine that cannot hold both at once.
    pub fn data_dropped(&mut self, now: Now, journal: &mut Journal) {
        let (serving, following, mut cx) = self.split(now, journal);
        if let Some(following) = following {
            following.drop_data(&mut cx);
        }
        serving.disconnect_all(&mut cx);
        serving.drop_backlog();
        cx.ids.renew();
    }

    /// Whether replies to clients may have relied on this server's copy of the data.
    pub fn holds_acknowledged_writes(&self) -> bool {
        self.settings.min_replicas_to_ack > 0 || self.group.is_active()
    }

    /// Whether a snapshot is arriving for which the old data was deleted.
    pub fn loads_without_data(&self) -> bool {
        (self.following.as_ref()).is_some_and(Following::loads_without_data)
    }

    /// `bytes` bytes of the stream, complete commands, were executed; the link has database `db` selected now. Never
    /// call it inside MULTI: report a transaction as a whole, with its EXEC.
    ///
    /// # Panics
    ///
    /// If more is reported than was received, the link is not up, or somebody else wrote to the journal: our data
    /// would no longer match our offset.
    pub fn applied(&mut self, now: Now, journal: &mut Journal, bytes: u64, db: u32) {
        let (_, following, mut cx) = self.split(now, journal);
        if let Some(following) = following {
            following.applied(&mut cx, bytes, db);
        }
    }

    /// The primary's stream cannot be parsed: drops the link and never continues this history.
    pub fn stream_corrupt(&mut self, now: Now, journal: &mut Journal) {
        let (_, following, mut cx) = self.split(now, journal);
        if let Some(following) = following {
            following.stream_corrupt(&mut cx);
        }
    }

    /// Bytes received from the primary and not applied yet.
    #[cfg(test)]
    pub(crate) fn unapplied_bytes(&self) -> u64 {
        self.following.as_ref().map_or(0, Following::unapplied)
    }

    /// Whether the link carries the stream while our primary's snapshot comes over another connection.
    pub fn streams_beside_snapshot(&self) -> bool {
        self.following
            .as_ref()
            .is_some_and(Following::streams_beside)
    }

    /// Whether the stream that waits for the snapshot has reached `replica-full-sync-buffer-limit`: then the link must not be
    /// read.
    pub fn stream_buffer_is_full(&self) -> bool {
        self.stream_buffer().0 >= self.settings.full_sync_buffer()
    }

    /// How many bytes of the stream wait for the snapshot, and the most that did.
    pub fn stream_buffer(&self) -> (u64, u64) {
        self.following.as_ref().map_or((0, 0), Following::buffered)
    }

    /// Whether a part of the stream waits for [`Replication::continue_stream`].
    pub fn stream_waits(&self) -> bool {
        self.following.as_ref().is_some_and(Following::stream_waits)
    }

    /// Passes on the next piece of what has waited for the snapshot. Call it once in a turn while
    /// [`Replication::stream_waits`], so that clients are served in between.
    pub fn continue_stream(&mut self, now: Now, journal: &mut Journal) {
        let (_, following, mut cx) = self.split(now, journal);
        if let Some(following) = following {
            following.continue_stream(&mut cx);
        }
    }

    /// The offset that counts for us in an election: what we have applied of our *current* primary's stream, and 0
    /// until we have synchronised with it. An offset of another history must not win.
    pub fn electable_offset(&self, journal: &Journal) -> u64 {
        match &self.following {
            Some(following) if !following.has_synced() => 0,
            _ => journal.end(),
        }
    }

    /// Our replication IDs.
    pub fn ids(&self) -> &Ids {
        &self.ids
    }

    /// Counters.
    pub fn stats(&self) -> Stats {
        self.stats
    }

    /// Resets the counters (CONFIG RESETSTAT).
    pub fn reset_stats(&mut self) {
        self.stats = Stats::default();
    }

    /// Takes a new replication ID, and forgets the previous ones.
    pub fn change_id(&mut self) {
        self.ids.renew();
    }
}
