//! The engine's state, as commands on the server and the executor see it.

pub(crate) use super::conditions::Conditions;
pub(crate) use super::state::suspended::Suspended;
use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::string::String;
use alloc::vec::Vec;

use super::state::key_locks::KeyLocks;
use super::state::requests::{DeferredRequest, Pause, PendingConfigChange};
use super::table::{Index, flag};
use crate::acl::Acl;
use crate::client::{Pending, Session, Until, Waiting, alert};
use crate::cluster::{Cluster, View};
use crate::config::{AppendFsync, Config};
use crate::data::allowance::margin;
use crate::data::context::{Data, Overdue};
use crate::data::keyspace::Keyspace;
use crate::data::stats::Stats;
use crate::executor::state::sessions::Answer;
use crate::face::{ConnId, Effect, LogLevel, MemoryReport, Now, ThreadsReport};
use crate::features::forwarding::state::Forwarding;
use crate::features::group::state::GroupState;
use crate::features::long_commands::state::LongCommands;
use crate::features::memory::state::eviction::Pool;
pub(crate) use crate::features::monitoring::state::logs::Logs;
use crate::features::monitoring::state::nested::Nested;
use crate::features::peers::state::calls::Calls;
use crate::features::replication::state::own_keys::OwnKeys;
use crate::features::scripting::state::Scripts;
use crate::features::slot_moves::state::Moves;
use crate::persistence::Persistence;
use crate::replication::Replication;
use crate::resp::ConstantReply;
use crate::sentinel::Sentinel;

pub(crate) use super::state::sessions::Sessions;

/// The whole state of the engine, divided by subject.
pub(crate) struct ServerState {
    /// The configuration.
    pub config: Config,
    /// All data, and what has to be updated when it changes.
    pub keyspace: Keyspace,
    /// All client sessions, and which of them are blocked, monitor or subscribe.
    pub sessions: Sessions,
    /// Statistics.
    pub stats: Stats,
    /// State of the command that is being executed.
    pub running: Running,
    /// Finds commands by name.
    pub index: Index,
    /// The reply to `COMMAND`, which cluster clients ask for when they connect.
    pub command_infos: ConstantReply,
    /// The reply to `COMMAND DOCS`, which prompts ask for.
    pub command_docs: ConstantReply,
    /// Users and their permissions.
    pub acl: Acl,
    /// Logs for operators: SLOWLOG, COMMANDLOG, LATENCY, ACL LOG.
    pub logs: Logs,
    /// What commands have to respect now.
    pub conditions: Conditions,
    /// Work to be done after the current command, or by the runtime.
    pub pending: PendingWork,
    /// Facts about this process.
    pub process: Process,
    /// Candidates for eviction.
    pub pool: Pool,
    /// What the allocator wastes, and how much of `maxmemory` is kept free for it.
    pub(crate) waste: crate::features::memory::state::waste::Waste,
    /// Scripts and functions.
    pub scripts: Scripts,
    /// On a writable replica: its own keys with a TTL, see `features::replication::own_keys`.
    pub own_keys: OwnKeys,
    /// A script, a transaction or transfers that go on after the turn in which they began.
    pub suspended: Suspended,
    /// The keys that MIGRATE, a long write or a suspended request has locked.
    pub(crate) locks: KeyLocks,
    /// Long commands, which go on in steps while other clients are served.
    pub(crate) long: LongCommands,
    /// Both sides of replication.
    pub replication: Replication,
    /// The data files.
    pub persistence: Persistence,
    /// The cluster; `None` outside of cluster mode.
    pub cluster: Option<Box<Cluster>>,
    /// Slots that move as a whole.
    pub moves: Moves,
    /// Commands that were forwarded to other nodes.
    pub forwarding: Forwarding,
    /// The connections to other servers that slot moves and forwarding use.
    pub calls: Calls,
    /// What a member of a group keeps besides the protocol's state, which is in `replication`.
    pub(crate) group: GroupState,
    /// What is kept for memcached's clients.
    pub(crate) memcached: crate::features::memcached::state::State,
    /// What is kept for HISTORY and UNDO.
    pub(crate) undo: crate::features::undo::state::Undo,
    /// The state of a sentinel; `None` for a data server.
    pub sentinel: Option<Box<Sentinel>>,
    /// Why commands have to wait: CLIENT PAUSE, a failover, a shutdown.
    pub pauses: Pauses,
    /// Settings of the DEBUG command.
    pub debug: Debug,
}

/// State of the command that is being executed.
#[derive(Default)]
pub(crate) struct Running {
    /// What the command is about to block on.
    pub waiting: Option<Waiting>,
    /// Commands that scripts have called in this step.
    pub nested: Nested,
    /// While a command of our primary runs: the bytes of it and of its transaction, which the journal gets afterwards.
    pub stream_bytes: u64,
}

/// Why commands have to wait: CLIENT PAUSE, a failover, a shutdown.
#[derive(Default)]
pub(crate) struct Pauses {
    /// The current CLIENT PAUSE.
    pub pause: Option<Pause>,
    /// Writes wait for a manual failover until then, in monotonic milliseconds.
    pub failover_pause_until_ms: Option<u64>,
    /// A blocked command could be served, but has to wait for the end of the pause.
    pub skipped_client: bool,
    /// A shutdown is in progress: writes wait.
    pub shutting_down: bool,
    /// When a shutdown stops waiting for replicas, in monotonic microseconds.
    pub shutdown_deadline_us: Option<u64>,
    /// A signal to shut down, while a transaction or script lets others pass, or during DEBUG PAUSE-CRON: in Redis it
    /// is periodic work that obeys signals.
    pub held_signal: Option<&'static str>,
}

/// Work to be done after the current command, or by the runtime.
#[derive(Default)]
pub(crate) struct PendingWork {
    /// Effects for the runtime.
    pub outbox: VecDeque<Effect>,
    /// Requests of commands that are performed after them.
    pub requests: VecDeque<DeferredRequest>,
    /// Configuration changes that the runtime has not confirmed yet, in order.
    pub config_changes: VecDeque<PendingConfigChange>,
    /// For a client that has set directives of this member and of its group at once: the request for the latter.
    pub config_of_group: Vec<(ConnId, Vec<u8>)>,
    /// Confirmed changes that have turned the append-only file on, and whose replies wait for its first base.
    pub awaiting_first_base: VecDeque<PendingConfigChange>,
}

impl PendingWork {
    /// Writes a line to the log.
    pub(crate) fn log(&mut self, config: &Config, level: LogLevel, text: impl Into<String>) {
        let text = crate::resp::unmarked(text.into(), config.hide_user_data_from_log);
        self.outbox.push_back(Effect::Log { level, text });
    }
}

/// Facts about this process.
pub(crate) struct Process {
    /// When the engine was created.
    pub started: Now,
    /// The run ID.
    pub run_id: [u8; 40],
    /// Memory in use when the engine was created, in bytes.
    pub startup_bytes: u64,
    /// The runtime's figures on memory and CPU.
    pub memory_report: MemoryReport,
    /// The runtime's figures on I/O threads. Display only.
    pub threads_report: ThreadsReport,
    /// The last command, which may still be running, with its client's ID and connection: for crash reports.
    pub current: Option<(u64, ConnId, &'static str)>,
    /// When the log last warned of an HTTP client, in monotonic milliseconds.
    pub warned_of_http_ms: Option<u64>,
}

/// Settings of the DEBUG command.
pub(crate) struct Debug {
    /// DEBUG PAUSE-CRON: periodic work is suspended.
    pub pause_housekeeping: bool,
    /// DEBUG SET-ACTIVE-EXPIRE.
    pub active_expire: bool,
    /// DEBUG RELOAD, or reading the ACL file at start-up: no command is executed.
    pub reloading: bool,
    /// DEBUG SLEEP: how long the whole server must stop now, in microseconds.
    pub stall_us: u64,
}

impl ServerState {
    /// Lets all clients with buffered requests continue.
    pub(crate) fn resume_all(&mut self) {
        for conn in self.sessions.clients.conns() {
            if (self.sessions.clients.get(conn)).is_some_and(|s| !s.query.is_empty()) {
                self.sessions.clients.resume(conn);
            }
        }
    }

    /// Writes a line to the log.
    pub(crate) fn log(&mut self, level: LogLevel, text: impl Into<String>) {
        self.pending.log(&self.config, level, text);
    }

    /// The state of the server that the cluster needs to know.
    pub(crate) fn view(&self, now: Now) -> View {
        let replication = &self.replication;
        let down_since = replication.link_down_since();
        let offset = replication.electable_offset(&self.keyspace.journal);
        View {
            offset: match replication.is_incomplete() {
                true => offset.min(View::INCOMPLETE_OFFSET),
                false => offset,
            },
            synced: !replication.following() || replication.has_synced(),
            data_age_ms: if replication.link_up() && !replication.is_unsaved() {
                Some(0)
            } else {
                down_since.map(|since| now.mono_us.saturating_sub(since) / 1000)
            },
            writes_paused: self.pauses.failover_pause_until_ms.is_some()
                && !self.suspended.owns_data(),
        }
    }

    /// Answers and unblocks a client, if its command still awaits this reason. Returns whether it did.
    pub(crate) fn complete(&mut self, conn: ConnId, reason: Pending, answer: Answer<'_>) -> bool {
        (self.sessions).complete(&mut self.stats, conn, reason, answer)
    }

    /// Ends CLIENT PAUSE if its time is over.
    pub(crate) fn end_pause_if_over(&mut self, now: Now) {
        if self
            .pauses
            .pause
            .is_some_and(|p| p.until_ms <= now.mono_ms())
        {
            self.pauses.pause = None;
            self.update_pause();
        }
    }

    /// Updates the pause condition after CLIENT PAUSE, a failover or a shutdown has begun or ended.
    pub(crate) fn update_pause(&mut self) {
        let holds_writes = self.pauses.failover_pause_until_ms.is_some()
            || self.replication.failing_over()
            || self.replication.group().is_handing_over()
            || self.pauses.shutting_down;
        self.set(
            Conditions::PAUSED,
            holds_writes || self.pauses.pause.is_some(),
        );
        self.retry_waiting_commands();
    }

    /// Wakes the requests that wait for [a change of the server's state](Until::StateChanges).
    pub(crate) fn retry_waiting_commands(&mut self) {
        if core::mem::take(&mut self.pauses.skipped_client) {
            self.keyspace.watches.waits.touch_database(None);
        }
        self.sessions.wake(Until::StateChanges);
    }

    /// When CLIENT PAUSE ends, in monotonic microseconds.
    pub(crate) fn pause_ends_us(&self) -> Option<u64> {
        self.pauses.pause.map(|p| p.until_ms.saturating_mul(1000))
    }

    /// Lets commands run again after DEBUG RELOAD, or after the ACL file was read.
    pub(crate) fn reloaded(&mut self) {
        self.debug.reloading = false;
        for conn in self.sessions.pending(Pending::Reload) {
            self.complete(conn, Pending::Reload, Answer::Ok);
        }
        self.resume_all();
    }

    /// How this session treats expired keys.
    #[inline]
    pub(crate) fn overdue(&self, session: &Session) -> Overdue {
        let kept =
            Conditions::REPLICA | Conditions::PAUSED | Conditions::IMPORT | Conditions::REHEARSAL;
        if session.is(alert::TRUSTED) {
            Overdue::Keep
        } else if self.is(kept) {
            if session.imports && self.is(Conditions::IMPORT) && !self.is(Conditions::REPLICA) {
                return Overdue::Show;
            }
            // Replicas and the append-only file must see the keys that a write does.
            match !self.is(Conditions::REPLICA | Conditions::REHEARSAL) && self.is_writing(session)
            {
                true => Overdue::Delete,
                false => Overdue::Hide,
            }
        } else {
            Overdue::Delete
        }
    }

    /// Whether the session executes a write. In a pause, that is only a transaction or script that has begun before it.
    #[cold]
    fn is_writing(&self, session: &Session) -> bool {
        let flags = match session.last_command {
            _ if session.is(alert::MULTI) => session.transaction_flags,
            Some(number) if !self.is(Conditions::PAUSED) => {
                self.index.all()[usize::from(number)].flags
            }
            _ => 0,
        };
        flags & flag::WRITE != 0
    }

    /// The context for a command on data.
    #[inline(always)]
    pub(crate) fn data<'a>(
        &'a mut self,
        session: &'a mut Session,
        now: Now,
        first_hash: Option<u64>,
    ) -> Data<'a> {
        let overdue = self.overdue(session);
        let scripted = session.is_script();
        let limited_user = session.limited_user(&self.acl);
        self.keyspace.store.change_clock =
            crate::data::access::is_lrm(&self.config).then(|| now.access_clock());
        Data {
            now,
            db: session.db,
            out: &mut session.out,
            keyspace: &mut self.keyspace,
            config: &self.config,
            stats: &mut self.stats,
            waiting: &mut self.running.waiting,
            scripted,
            may_block: session.alerts & (alert::MULTI | alert::TRUSTED) == 0,
            may_step: session.alerts & !alert::ORDINARY == 0
                && !scripted
                && session.blocked.is_none(),
            subscribed: session.alerts & alert::SUBSCRIBED != 0,
            touches: !session.no_touch,
            overdue,
            limited_user,
            first_hash,
        }
    }

    /// The cluster, in code that runs only in cluster mode.
    pub(crate) fn in_cluster(&self) -> &Cluster {
        self.cluster.as_deref().expect("cluster mode")
    }

    /// The cluster, to be changed, in code that runs only in cluster mode.
    pub(crate) fn in_cluster_mut(&mut self) -> &mut Cluster {
        self.cluster.as_deref_mut().expect("cluster mode")
    }

    /// Whether neither the data nor the journal may be touched now.
    pub(crate) fn is_data_frozen(&self) -> bool {
        self.is(Conditions::LOADING | Conditions::PAUSED | Conditions::REHEARSAL)
            || self.debug.reloading
            || self.suspended.owns_data()
    }

    /// Whether a snapshot like SAVE's is being written, or a SAVE of this turn is about to begin one.
    pub(crate) fn is_in_foreground_save(&self) -> bool {
        self.persistence.saving_in_foreground()
            || self.pending.requests.contains(&DeferredRequest::Save)
    }
}

impl ServerState {
    /// Whether one of these conditions holds.
    #[inline]
    pub(crate) fn is(&self, condition: Conditions) -> bool {
        self.conditions.intersects(condition)
    }

    /// Whether replies wait for other servers while this one is a primary.
    #[inline]
    pub(crate) fn replies_need_replicas(&self) -> bool {
        self.config.min_replicas_to_ack > 0 || self.replication.group().is_active()
    }

    /// Whether the journal that the disk has not taken yet exceeds the margin of `maxmemory`.
    pub(crate) fn has_long_unwritten_journal(&self) -> bool {
        let unwritten = |from| self.keyspace.journal.end().saturating_sub(from);
        self.persistence.needed_from().map_or(0, unwritten) > margin(self.config.maxmemory)
    }

    /// Sets or clears a condition.
    pub(crate) fn set(&mut self, condition: Conditions, on: bool) {
        self.conditions.set(condition, on);
    }

    /// Updates the conditions that follow from other state. Called after each turn; call it earlier if the next
    /// command of the same turn must see a change.
    pub(crate) fn update_conditions(&mut self) {
        let waits_for_files = self.conditions & (Conditions::NO_BASE | Conditions::UNSAVED);
        let was_replica = self.is(Conditions::REPLICA);
        for (condition, holds) in self.derived_conditions() {
            self.set(condition, holds);
        }
        if was_replica && !self.is(Conditions::REPLICA | Conditions::LOADING) {
            // Writes may come from now on. Whether the journal has a reader is known only at the end of the turn.
            self.keyspace.effects.wanted = true;
        }
        if !self.conditions.contains(waits_for_files) {
            self.retry_waiting_commands();
        }
    }

    /// The conditions that follow from other state, and whether each holds now.
    pub(super) fn derived_conditions(&self) -> [(Conditions, bool); 16] {
        let (config, replication) = (&self.config, &self.replication);
        let tracking = &self.keyspace.watches.tracking;
        let strict = config.appendonly && config.appendfsync == AppendFsync::Always;
        let follows = replication.following();
        let disk_fails = self.persistence.write_gate().is_some();
        let has_no_base = self.persistence.writes_first_base() && self.persistence.was_rebased();
        [
            (Conditions::CLUSTER, config.cluster_enabled),
            (
                Conditions::MAXMEMORY,
                config.maxmemory > 0 || self.pool.has_refusals(),
            ),
            (
                Conditions::MIN_REPLICAS,
                config.min_replicas_to_write > 0 || config.min_replicas_to_ack > 0,
            ),
            (
                Conditions::ACKNOWLEDGED,
                self.replies_need_replicas() && !follows,
            ),
            (
                Conditions::COMPATIBILITY,
                config.cluster_compatibility_sample_ratio > 0 && !config.cluster_enabled,
            ),
            (Conditions::IMPORT, config.import_mode),
            (Conditions::APPEND_ONLY, config.appendonly),
            (Conditions::STRICT, strict),
            (Conditions::REPLICA, follows),
            (Conditions::AWAITS_DATA, replication.loads_without_data()),
            (Conditions::STALE, follows && !replication.link_up()),
            (Conditions::DISK_ERROR, disk_fails),
            (Conditions::NO_BASE, has_no_base && !follows && !disk_fails),
            (
                Conditions::UNSAVED,
                replication.is_unsaved() && !self.persistence.fails_to_save(),
            ),
            (Conditions::LOCKS, self.locks.needs_gate()),
            (
                Conditions::TRACKING_FULL,
                tracking.exceeds(config.tracking_table_max_keys),
            ),
        ]
    }
}

/// The context for a command on the server or on its connection.
pub(crate) struct Server<'a> {
    /// The time, which does not advance while the command runs.
    pub now: Now,
    /// The engine's state.
    pub state: &'a mut ServerState,
    /// The session that sent the command; it has been taken out of `state.sessions.clients`.
    pub session: &'a mut Session,
}
