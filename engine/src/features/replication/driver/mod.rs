//! Connects replication to the rest of the engine: performs its actions and passes events to it.

pub(crate) mod flush_before_load;
pub(crate) mod incoming;
mod marked;
pub(crate) mod primary_stream;
pub(crate) mod sync_file;

use alloc::vec::Vec;
use bytes::Bytes;
use reprise_base::compression::Compression;

use crate::client::{Blocked, alert};
use crate::config::{AppendFsync, Config};
use crate::engine::Engine;
use crate::executor::describe::ClientFacts;
use crate::executor::propagated;
use crate::executor::server_state::Conditions;
use crate::executor::state::sessions::Answer;
use crate::face::{ConnId, Effect, Now};
use crate::features::peers::driver::links::LinkKind;
use crate::features::persistence::driver::snapshot::Reader;
use crate::features::replication::own_keys::Adoption;
use crate::rdb::Origin;
use crate::replication::{Action, Filter, Settings};
use incoming::IncomingSnapshot;
use primary_stream::PrimaryStream;
use sync_file::SyncFile;

/// A very large request arrives in parts of at least this size, which is less than a packet has.
const LARGE_READ_BYTES: usize = 1024;

/// The synchronisations with our primary and our replicas that are in progress.
#[derive(Default)]
pub(crate) struct SyncDriver {
    /// The replication stream from our primary, while the link is up.
    primary_stream: Option<PrimaryStream>,
    /// The snapshot that is being received from our primary.
    pub(crate) incoming: Option<IncomingSnapshot>,
    /// How many full synchronisations have replaced our data.
    pub(crate) full_syncs: u64,
    /// Replicas wait for a snapshot with this filter, to begin once no other is in progress; true: diskless.
    pub(crate) snapshot_wanted: Option<(Filter, bool)>,
    /// The snapshot file that is being sent to replicas.
    sync_file: Option<SyncFile>,
}

/// The settings of replication, from the configuration.
pub(crate) fn settings(config: &Config) -> Settings {
    let text = |s: &alloc::string::String| (!s.is_empty()).then(|| s.clone());
    let bytes = |s: &[u8]| (!s.is_empty()).then(|| Vec::from(s));
    let limit = config.client_output_buffer_limit.replica;
    Settings {
        announce_ip: text(&config.replica_announce_ip),
        backlog_bytes: config.repl_backlog_size,
        backlog_ttl_s: config.repl_backlog_ttl,
        compression: Compression::parse(config.repl_compression.as_bytes()).unwrap_or_default(),
        diskless_load: true,
        // A group may be unable to commit until the replica has its data, so that waits neither for a disk nor for others.
        diskless_sync: config.repl_diskless_sync || config.is_group_member(),
        diskless_sync_delay_s: match config.is_group_member() {
            true => 0,
            false => u64::from(config.repl_diskless_sync_delay),
        },
        diskless_sync_max_replicas: config.repl_diskless_sync_max_replicas as usize,
        dual_channel: config.dual_channel_replication_enabled,
        full_sync_buffer_bytes: config.replica_full_sync_buffer_limit,
        output_hard_bytes: limit.hard_bytes,
        output_soft_bytes: limit.soft_bytes,
        output_soft_s: limit.soft_seconds,
        listening_port: if config.replica_announce_port > 0 {
            config.replica_announce_port
        } else if config.tls_replication && config.tls_port > 0 {
            config.tls_port
        } else {
            config.port
        },
        min_replicas_max_lag_s: u64::from(config.min_replicas_max_lag),
        min_replicas_to_write: config.min_replicas_to_write as usize,
        min_replicas_to_ack: config.min_replicas_to_ack as usize,
        min_replicas_ack_timeout_ms: u64::from(config.min_replicas_ack_timeout),
        acks_when_durable: config.appendonly && config.appendfsync == AppendFsync::Always,
        ping_period_s: u64::from(config.repl_ping_replica_period),
        primary_auth: bytes(config.password_for_peers()),
        primary_user: bytes(config.user_for_peers()),
        rdb_channel: config.repl_rdb_channel,
        replica_announced: config.replica_announced,
        replica_priority: i64::from(config.replica_priority),
        replica_read_only: config.replica_read_only,
        timeout_s: u64::from(config.repl_timeout),
    }
}

impl Engine {
    /// Does the work of this server's group, if it has one.
    pub(crate) fn update_group(&mut self, now: Now) {
        if !self.starting() && self.state.replication.group().has_work() {
            self.advance_settings(now);
            self.update_membership(now);
            self.confirm_settings(now);
        }
    }

    /// Tells the group how large the requests are of which a further part has come.
    pub(crate) fn note_large_requests(&mut self, reads: &[(ConnId, &[u8])]) {
        let state = &mut self.state;
        for (conn, _) in reads
            .iter()
            .filter(|(_, part)| part.len() >= LARGE_READ_BYTES)
        {
            if let Some(session) = state.sessions.clients.get(*conn) {
                let bytes = session.query.len().min(session.awaited_bytes) as u64;
                state.replication.group_mut().note_request(self.now, bytes);
            }
        }
    }

    /// Performs the actions of replication until there are none left. True if there were any.
    pub(crate) fn run_replication_actions(&mut self, now: Now) -> bool {
        if self.starting() {
            return false;
        }
        self.update_unapplied_note();
        self.note_saved_data();
        let mut any = false;
        let synced = self.state.persistence.synced_offset();
        self.state.replication.set_synced(synced);
        (self.state.replication).update_acknowledgements(now, &self.state.keyspace.journal);
        while let Some(action) = self
            .state
            .replication
            .poll_action(now, &mut self.state.keyspace.journal)
        {
            any = true;
            self.replication_action(now, action);
        }
        // A transfer can end in many ways.
        if any && self.state.is(Conditions::AWAITS_DATA) {
            self.state.update_conditions();
        }
        any
    }

    /// Has the append-only file say whether this server is an incomplete replica. One that has started as a primary is none.
    fn update_unapplied_note(&mut self) {
        let state = &mut self.state;
        if state.replication.has_unapplied()
            && !propagated::is_or_starts_as_replica(&state.replication, state.cluster.as_deref())
        {
            state.replication.accept_unapplied();
        }
        if state.replication.take_note_change() && state.config.appendonly {
            state.persistence.schedule_rewrite();
        }
    }

    fn replication_action(&mut self, now: Now, action: Action) {
        match action {
            Action::CancelSnapshot => {
                self.sync.snapshot_wanted = None;
                self.cancel_sync_file();
                self.cancel_snapshot(Reader::Replicas);
            }
            Action::Close { conn } => self.close(conn),
            Action::Overrun { conn } => {
                if let Some(session) = self.state.sessions.clients.get(conn) {
                    let client = ClientFacts!(self.state).describe(session, now);
                    self.state.log(
                        crate::LogLevel::Warning,
                        alloc::format!("Client {client} scheduled to be closed ASAP for overcoming of output buffer limits."),
                    );
                }
                self.close(conn);
            }
            Action::Connect { host, port } => {
                let conn = self.open_link(host, port, LinkKind::Primary);
                self.state.replication.connecting(conn);
            }
            Action::ConnectForSnapshot { host, port } => {
                let conn = self.open_link(host, port, LinkKind::PrimarySnapshot);
                self.state.replication.connecting(conn);
            }
            Action::Demoted => self.demoted(),
            Action::FailoverOver => self.update_pause(),
            Action::Promoted => {
                self.end_stream();
                crate::features::replication::own_keys::adopt(&mut Adoption!(self.state));
                self.state.update_conditions();
                self.state.pending.outbox.push_back(Effect::Role('M'));
            }
            Action::Log { level, text } => self.state.log(level, text),
            Action::Payload(bytes) => {
                if let Some(incoming) = &mut self.sync.incoming {
                    self.state.persistence.received_chunk(&bytes);
                    incoming.feed(bytes);
                }
            }
            Action::PayloadAbort => self.discard_incoming(),
            Action::PayloadBegin { size } => self.begin_incoming(now, size),
            Action::PayloadEnd { .. } => {
                if let Some(incoming) = &mut self.sync.incoming {
                    incoming.end();
                }
            }
            Action::Recall(offsets) => self.state.persistence.recall(offsets),
            Action::Rewound => self
                .state
                .persistence
                .rewind(self.state.keyspace.journal.end()),
            Action::Send { conn, bytes } => self.send(now, conn, bytes),
            Action::Stream(bytes) => self.apply_stream(now, &bytes),
            Action::StreamBegin { conn, db } => self.begin_stream(conn, db, now),
            Action::StreamEnd => self.end_stream(),
            Action::WantSnapshot {
                filter, diskless, ..
            } => self.snapshot_for_replicas(now, filter, diskless),
        }
    }

    /// Begins a snapshot for replicas; later, if another is in progress or a script is suspended.
    pub(crate) fn snapshot_for_replicas(&mut self, now: Now, filter: Filter, diskless: bool) {
        let origin = match self.state.replication.snapshot_is_for_valkey() {
            true => Origin::Valkey,
            false => Origin::Redis,
        };
        let begun = if !self.may_begin_snapshot(Reader::Replicas) {
            false
        } else if diskless || filter != Filter::ALL {
            self.begin_snapshot(now, Reader::Replicas, filter, origin)
        } else {
            self.begin_sync_file(now, origin)
        };
        if begun {
            self.state
                .replication
                .snapshot_began(now, &mut self.state.keyspace.journal);
        } else {
            self.sync.snapshot_wanted = Some((filter, diskless));
        }
    }

    /// This server has become a replica.
    fn demoted(&mut self) {
        let now = self.time();
        let state = &mut self.state;
        if state.suspended.is_half_done() || state.keyspace.effects.has_collected() {
            // A slow script goes on to its end, and into the journal: our data continues nobody's history.
            state.keyspace.effects.keep_until_close();
            state.replication.change_id();
        }
        if state.replies_need_replicas() {
            // The writes of waiting clients may be lost now, and must not be acknowledged by the journal of another primary.
            state.sessions.clients.doom_waiting();
            if let Some(caller) = state.suspended.caller() {
                state.sessions.clients.doom(caller);
            }
        }
        self.state.update_conditions();
        self.state.pending.outbox.push_back(Effect::Role('S'));
        const UNBLOCKED: &str = "UNBLOCKED force unblock from blocking operation, instance state changed (master -> replica?)";
        let (sessions, stats) = (&mut self.state.sessions, &mut self.state.stats);
        for conn in sessions.replica_waits().to_vec() {
            sessions.answer(stats, conn, Answer::Error(UNBLOCKED.as_bytes()));
            if let Some(session) = sessions.clients.get_mut(conn) {
                session.set(alert::CLOSING, true);
            }
        }
        self.abort_migrations(UNBLOCKED.as_bytes());
        crate::executor::blocking::unblock_all_after_demotion(&mut self.state, now);
    }

    /// Sends bytes to a replica or to our primary.
    fn send(&mut self, now: Now, conn: ConnId, bytes: Bytes) {
        self.state.stats.replication_out += bytes.len() as u64;
        if let Some(session) = self.state.sessions.clients.get_mut(conn) {
            session.set(alert::REPLICA, true);
            session.out.shared(bytes);
            let pending = session.out.pending();
            self.state.replication.output_pending(now, conn, pending);
            self.state.sessions.clients.queue_output(conn);
        } else {
            self.links.send(conn, bytes);
        }
    }

    /// Answers WAIT and WAITAOF when enough replicas have acknowledged or the timeout is reached.
    pub(crate) fn answer_waits(&mut self, now: Now) {
        let state = &mut self.state;
        for conn in state.sessions.replica_waits().to_vec() {
            let blocked = (state.sessions.clients.get(conn)).and_then(|it| it.blocked.as_deref());
            let Some(&Blocked::Wait { wish, until_us }) = blocked else {
                continue;
            };
            let reached = crate::features::replication::commands::wait_state(
                &wish,
                &state.replication,
                &state.persistence,
            );
            let is_over =
                wish.is_met(reached) || until_us.is_some_and(|until| now.mono_us >= until);
            let answer = match wish.error(state.config.appendonly) {
                // WAITAOF needs the append-only file, which has been turned off.
                Some(error) => Answer::Error(error.as_bytes()),
                None if is_over => Answer::With(&|out| wish.answer(reached, out)),
                None => continue,
            };
            state.sessions.answer(&mut state.stats, conn, answer);
        }
    }
}
