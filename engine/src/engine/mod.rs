//! The engine: owns all modules' state and routes each event to one of them.

pub(crate) mod admission;
mod connections;
pub(crate) mod disk;
mod housekeeping;
pub(crate) mod shutdown;
#[cfg(test)]
pub(crate) mod tests;
mod timers;
pub(crate) mod turn;
mod upkeep;

use alloc::string::String;

use crate::client::alert;
use crate::config::Config;
use crate::data::keyspace::Keyspace;
use crate::data::stats::Stats;
use crate::executor::delivery::Delivery;
use crate::executor::handle::Executor;
use crate::executor::server_state::{
    Conditions, Debug, Logs, Pauses, PendingWork, Process, Running, ServerState, Suspended,
};
use crate::executor::state::requests::DeferredRequest;
use crate::executor::state::sessions::Sessions;
use crate::executor::table::Index;
use crate::face::{ConnId, Effect, Input, Listener, MemoryReport, Now, Report, ThreadsReport};
use crate::features::acl::driver as users;
use crate::features::acl::driver::AclFile;
use crate::features::acl::permission::Audit;
use crate::features::cluster::driver as clustering;
use crate::features::config::driver::ConfigDriver;
use crate::features::forwarding::state::Forwarding;
use crate::features::group::driver::GroupDriver;
use crate::features::memory::client_memory::Closing;
use crate::features::memory::evict::Eviction;
use crate::features::memory::state::eviction::Pool;
use crate::features::monitoring::commands::info;
use crate::features::monitoring::driver::UpkeepWork;
use crate::features::peers::driver::links::Links;
use crate::features::persistence::driver as persist;
use crate::features::persistence::driver::FilesDriver;
use crate::features::replication::driver as replicate;
use crate::features::replication::driver::SyncDriver;
use crate::features::scripting;
use crate::features::sentinel::driver as sentinel;
use crate::features::settings::driver::SettingsDriver;
use crate::features::slot_moves::state::Moves;
use crate::persistence::Persistence;
use crate::random::Random;
use crate::registry::{MODULES, TYPES};
use crate::replication::{GroupSettings, Replication};
use crate::store::{Hasher, Pass, Store};
pub use timers::Timer;

use disk::{Boot, DiskQueue};
use shutdown::{Asker, Shutdown};
use turn::{Scratch, Turn};
use upkeep::Upkeep;

/// The state machine. The crate's documentation says how it is driven.
pub struct Engine {
    pub(crate) state: ServerState,
    pub(crate) scratch: Scratch,
    /// When the next round of housekeeping is due, in monotonic microseconds.
    pub(crate) next_round_us: u64,
    /// Schedules expiry, eviction and freeing of memory.
    upkeep: Upkeep,
    /// Where defragmentation goes on.
    pub(crate) defrag: Pass,
    /// The ID of the client whose limits are checked next.
    next_checked: u64,
    /// All effects were polled since the last input; asserted when output is polled.
    drained: bool,
    /// The modules have acted on the last input; see [`Engine::settle`].
    pub(crate) settled: bool,
    /// The time of the last input.
    pub(crate) now: Now,
    pub(crate) links: Links,
    pub(crate) disk_queue: DiskQueue,
    /// What the last upkeep step did, for LATENCY.
    pub(crate) last_upkeep: UpkeepWork,
    /// The current step of start-up before the data is loaded.
    pub(crate) boot: Option<Boot>,
    /// Pending reads and writes of the ACL file.
    pub(crate) acl_file: AclFile,
    /// The shutdown in progress.
    pub(crate) shutdown: Option<Shutdown>,
    /// Loading and snapshots advance one step per input. (Sent output does not count as input: otherwise a fast
    /// reader would cause a whole snapshot in one turn.)
    step_due: bool,
    /// A sentinel is to exit once its configuration file is written.
    pub(crate) sentinel_stops: bool,
    /// See [`Engine::keep_earlier_pace`].
    pub(crate) has_earlier_pace: bool,
    /// What the engine keeps for a member of a group.
    pub(crate) group: GroupDriver,
    pub(crate) settings: SettingsDriver,
    /// The synchronisations with our primary and our replicas that are in progress.
    pub(crate) sync: SyncDriver,
    /// The loading and saving of data that is in progress.
    pub(crate) files: FilesDriver,
    /// The changes of the configuration and of its files that are in progress.
    pub(crate) config_driver: ConfigDriver,
}

impl Engine {
    /// Creates an engine, which begins to load its data at once. All its randomness comes from `seed`.
    pub fn new(config: Config, seed: [u8; 32], now: Now) -> Engine {
        let mut keys = match &*config.hash_seed {
            "" => Random::new(seed, "hash keys"),
            text => Random::of_text(text, "hash keys"),
        };
        let hasher = Hasher::new((keys.word(), keys.word()), config.cluster_enabled);
        let databases = match config.cluster_enabled {
            true => config.cluster_databases,
            false => config.databases,
        } as usize;
        let run_id = Random::new(seed, "run id").hex40();
        let index = match config.sentinel_mode {
            true => Index::sentinel(&config.renamed_commands),
            false if config.declares_group() => Index::of_member(&config.renamed_commands),
            false => Index::renamed(&config.renamed_commands),
        };
        let mut state = ServerState {
            keyspace: Keyspace::new(
                Store::new(databases, hasher).with_modules(MODULES),
                Random::new(seed, "commands"),
                TYPES,
            ),
            stats: Stats::new(index.all().len()),
            acl: users::new(&config, &index),
            index,
            command_infos: Default::default(),
            command_docs: Default::default(),
            conditions: Conditions::empty(),
            pool: Pool::default(),
            waste: Default::default(),
            scripts: Default::default(),
            own_keys: Default::default(),
            replication: Replication::new(
                replicate::settings(&config),
                Random::new(seed, "replication").seed(),
                now,
            ),
            persistence: Persistence::new(persist::settings(&config, &run_id), TYPES, now),
            cluster: clustering::new(&config, seed, now),
            moves: Moves::new(seed),
            forwarding: Forwarding::new(seed),
            group: Default::default(),
            memcached: Default::default(),
            undo: Default::default(),
            calls: Default::default(),
            sentinel: sentinel::new(&config, seed, now),
            sessions: Sessions::default(),
            running: Running::default(),
            suspended: Suspended::default(),
            locks: Default::default(),
            long: Default::default(),
            pauses: Pauses::default(),
            pending: PendingWork::default(),
            logs: Logs::default(),
            process: Process {
                started: now,
                run_id,
                startup_bytes: 0,
                memory_report: MemoryReport::default(),
                threads_report: ThreadsReport::default(),
                current: None,
                warned_of_http_ms: None,
            },
            debug: Debug {
                pause_housekeeping: false,
                active_expire: true,
                reloading: false,
                stall_us: 0,
            },
            config,
        };
        state.process.startup_bytes =
            crate::features::memory::evict::FIXED_BYTES + state.keyspace.store.bytes() as u64;
        (state.persistence).keep_replaced_files(state.config.aof_disable_auto_gc);
        (state.replication.group_mut()).configure(GroupSettings::of(&state.config));
        if state.config.is_group_member() {
            state.replication.start_in_group(now);
            state.set(Conditions::NOT_SERVING, true);
        } else if let Some((host, port)) = state.config.replicaof.0.clone() {
            state.replication.start_following(now, &host, port);
        }
        state.update_conditions();
        crate::features::memory::evict::configure(&mut Eviction!(state));
        let mut engine = Engine {
            group: GroupDriver::new(seed),
            settings: SettingsDriver::default(),
            sync: SyncDriver::default(),
            files: FilesDriver::default(),
            config_driver: ConfigDriver::new(&state.config),
            state,
            scratch: Scratch::default(),
            next_round_us: now.mono_us,
            upkeep: Upkeep::default(),
            defrag: Pass::default(),
            next_checked: 0,
            drained: false,
            settled: false,
            now,
            links: Links::default(),
            disk_queue: DiskQueue::default(),
            last_upkeep: UpkeepWork::default(),
            boot: None,
            acl_file: AclFile::default(),
            shutdown: None,
            step_due: false,
            sentinel_stops: false,
            has_earlier_pace: false,
        };
        engine.take_client_ids_of_member();
        engine.confirm_logins();
        engine.prepare_cluster_users();
        engine.boot();
        engine
    }

    /// The current configuration.
    pub fn config(&self) -> &Config {
        &self.state.config
    }

    /// All metrics in Prometheus's text format.
    pub fn metrics(&self, now: Now) -> String {
        info::render_metrics(&self.state, now)
    }

    /// The engine's state for a crash report: INFO, the clients, the last command.
    pub fn crash_report(&self) -> String {
        info::crash_report(&self.state, self.now)
    }

    /// The name of the last command, which may still be running.
    pub fn current_command(&self) -> Option<&'static str> {
        self.state.process.current.map(|(_, _, command)| command)
    }

    /// Handles an event.
    pub fn handle(&mut self, now: Now, input: Input) {
        match input {
            Input::Report(report) => self.on_report(report),
            Input::BeginCheckpoint => self.begin_checkpoint(now),
            Input::AbortCheckpoint => self.abort_checkpoint(),
            event => self.on_event(now, event),
        }
    }

    fn on_report(&mut self, report: Report) {
        match report {
            Report::Turns(turns) => self.state.stats.turns.add(turns),
            Report::Defrag(report) => self.count_defrag(report),
            Report::Certificates(report) => self.state.logs.certificates = report,
            Report::Recording(report) => self.state.logs.recording = report,
            Report::RecordingExtent(extent) => self.state.logs.recording_extent = extent,
            Report::Waste(report) => self.report_waste(report),
            Report::AnswersHistory => self.state.undo.is_offered = true,
            Report::AllowsAuthorTags => self.allow_author_tags(),
        }
    }

    /// Handles an input that moves the engine's clock.
    fn on_event(&mut self, now: Now, input: Input) {
        let step_was_due = self.step_due;
        self.begin(now);
        match input {
            Input::Accepted {
                conn,
                listener: Listener::Bus,
                peer,
                local,
            } => {
                self.bus_accepted(now, conn, &peer, &local);
            }
            Input::Accepted {
                conn,
                listener,
                peer,
                local,
            } => self.accepted(now, conn, listener, peer, local),
            Input::Certificate { conn, names } => {
                Audit!(self.state).authenticate_by_certificate(
                    &mut self.state.sessions.clients,
                    now,
                    conn,
                    &names,
                );
            }
            Input::Connected { conn, local, peer } => self.connected(now, conn, &peer, &local),
            Input::Closed { conn, reason } => self.closed(now, conn, &reason),
            Input::Memory(report) => {
                let longest = &mut self.state.stats.longest_turn_cpu_us;
                *longest = report.longest_turn_cpu_us.max(*longest);
                self.state.stats.turns.add(report.turns);
                self.state.process.memory_report = report;
            }
            Input::Reconfigured { refused } => self.on_reconfigured(refused),
            Input::Reload { config, names } => self.reload_files(config, &names),
            Input::Tick => {
                self.last_upkeep = UpkeepWork::default();
                scripting::advance(&mut Executor::of(&mut self.state), now);
                let suspended = &self.state.suspended;
                if !suspended.transfers.suspends_server() && suspended.interleaving.is_none() {
                    scripting::debugging::advance(&mut Executor::of(&mut self.state), now);
                }
            }
            Input::Shutdown { signal } => self.on_signal(now, signal),
            // Replies wait for this: no step of other work comes before them.
            Input::Disk { op, result } if self.disk_queue.is_append(op) => {
                self.step_due = step_was_due;
                return self.on_disk_reply(now, op, result);
            }
            Input::Disk { op, result } => self.on_disk_reply(now, op, result),
            Input::Threads(report) => self.state.process.threads_report = report,
            Input::Program { id, event } => {
                self.with_sentinel(now, |sentinel| sentinel.on_program(now, id, event));
            }
            Input::Took { work, micros } => return self.record_slow_work(now, work, micros),
            Input::Answer { client, reply } => return self.on_answer(now, client, reply.into()),
            Input::Report(_) | Input::BeginCheckpoint | Input::AbortCheckpoint => {
                unreachable!("`handle` has taken these")
            }
        }
        self.housekeeping(now);
    }

    /// The time of the last input.
    pub(crate) fn time(&self) -> Now {
        self.now
    }

    /// Records the time of an input, and that the modules have to act on it.
    pub(crate) fn begin(&mut self, now: Now) {
        self.now = now;
        self.drained = false;
        self.settled = false;
        self.step_due = true;
        self.check_lease(now);
        if let Some(log) = &mut self.state.keyspace.effects.log {
            log.now_us = now.unix_us;
        }
    }

    /// Lets the modules act on the last input and on each other's requests until there is nothing left to do. Runs
    /// before any effect or output leaves.
    pub(crate) fn settle(&mut self) {
        if core::mem::replace(&mut self.settled, true) {
            return;
        }
        let now = self.now;
        Closing!(self.state).enforce_memory_limit(None, now);
        self.close_marked_clients(now);
        let starting = self.starting();
        let replication = &mut self.state.replication;
        if !starting && replication.deadline().is_some_and(|due| due <= now.mono_us) {
            replication.tick(now, &mut self.state.keyspace.journal);
        }
        if self.state.replication.failing_over() {
            let state = &mut self.state;
            (state.replication).advance_failover(now, &mut state.keyspace.journal);
        }
        self.cluster_tick(now);
        self.sentinel_tick(now);
        self.advance_migrations(now);
        if self.can_resume_stream() {
            self.apply_stream(now, &[]);
        }
        crate::features::long_commands::inner::drop_prepared(
            &mut self.state.long,
            &mut self.state.keyspace,
            &self.state.suspended,
        );
        if self
            .state
            .pauses
            .failover_pause_until_ms
            .is_some_and(|until| now.mono_ms() >= until)
        {
            self.end_failover_pause();
        }
        while let Some(request) = self.state.pending.requests.pop_front() {
            self.perform(now, request);
        }
        if core::mem::take(&mut self.files.save_wanted) {
            self.perform(now, DeferredRequest::Save);
        }
        if let Some((filter, diskless)) = self.sync.snapshot_wanted.take() {
            self.snapshot_for_replicas(now, filter, diskless);
        }
        while let Some((conn, file)) = self.state.group.restores.pop_front() {
            self.begin_restore(now, conn, file);
        }
        if self.state.replication.group().is_active() {
            self.go_back_if_due(now);
            self.limit_script();
        }
        self.reload_step(now);
        let mut may_copy = self.step_due;
        if core::mem::take(&mut self.step_due) {
            self.files.load_has_more = self.load_step(now);
            self.snapshot_step(now);
            if self.sync.incoming.is_some() {
                // If REPLICAOF has cancelled the synchronisation in this turn, drop its snapshot first: it must not
                // replace our data.
                self.run_replication_actions(now);
            }
            if !self.make_room(now) {
                self.load_incoming(now);
            }
            if self.stream_can_continue() {
                let state = &mut self.state;
                (state.replication).continue_stream(now, &mut state.keyspace.journal);
            }
        }
        self.sync_file_step();
        self.obey_held_signal(now);
        self.shutdown_step(now);
        self.advance_backup(now);
        loop {
            // First, so that a mark reaches the disk with the writes before it.
            self.update_group(now);
            self.state.keyspace.journal.seal();
            self.name_history();
            let diskless = self.snapshot_is_diskless();
            self.state
                .persistence
                .pump(now, &self.state.keyspace.journal, diskless);
            let any = self.run_persistence_actions(now)
                | self.run_replication_actions(now)
                | self.run_cluster_actions(now)
                | self.run_sentinel_actions(now)
                | self.run_calls(now, core::mem::take(&mut may_copy));
            if !any {
                break;
            }
        }
        if self.state.config.declares_group() {
            self.announce_group(now);
        }
        if !self.state.sessions.replica_waits().is_empty() {
            self.answer_waits(now);
        }
        crate::features::config::commands::confirm_append_only(&mut self.state);
        crate::executor::blocking::unblock_timed_out(&mut self.state, now);
        if !self.state.suspended.owns_data() {
            crate::executor::blocking::serve(&mut self.state, now);
        }
        crate::features::pubsub::publish_events(&mut Delivery!(self.state), None, now);
        self.state.logs.add_waiting(&self.state.config);
        if self.state.keyspace.watches.tracking.is_on() {
            crate::features::tracking::broadcast(&mut Delivery!(self.state), now);
        }
        Closing!(self.state).enforce_memory_limit(None, now);
        self.close_marked_clients(now);
        self.update_backpressure();
        self.state.update_conditions();
        self.release_replies();
        if self.state.config.declares_group() {
            self.end_turn_of_tunnels(now);
        }
        let state = &mut self.state;
        let replicas = state.replication.needed_from(&state.keyspace.journal);
        let others = [state.persistence.needed_from(), state.moves.needed_from()];
        let others = others.into_iter().flatten().min();
        let needed = others.map_or(replicas, |others| others.min(replicas));
        state.keyspace.journal.retain_from(needed);
        let is_read = !state.replication.following()
            && !state.is(Conditions::LOADING)
            && (state.replication.wants_journal() || others.is_some());
        state.keyspace.effects.want(is_read);
        self.update_author_tags();
    }

    /// Updates the condition that makes commands wait.
    pub(crate) fn update_pause(&mut self) {
        self.state.update_pause();
    }

    /// Performs what a command has requested to be done after it.
    pub(crate) fn perform(&mut self, now: Now, request: DeferredRequest) {
        match request {
            DeferredRequest::AclFile {
                conn,
                save,
                for_group,
            } => self.acl_file(conn, save, for_group),
            DeferredRequest::AbortShutdown => self.abort_shutdown(),
            DeferredRequest::Bgsave => {
                if !self.begin_save(now, true) {
                    self.state.persistence.promise_save();
                }
            }
            DeferredRequest::Emptied => self.emptied(now),
            DeferredRequest::Reconfigure => self.reconfigure(now),
            DeferredRequest::RewriteConfig { conn, all } => self.rewrite_config(conn, all),
            DeferredRequest::Reload { conn, source } => self.begin_reload(conn, source),
            DeferredRequest::Rewrite => self.begin_rewrite(now),
            DeferredRequest::Save => {
                if !self.begin_save(now, false) {
                    // Another snapshot is in progress: begin right after it.
                    self.files.save_wanted = true;
                }
            }
            DeferredRequest::Shutdown(options) => self.shut_down(now, options, Asker::Client),
        }
    }

    /// Begins a turn with all bytes that became readable, by connection; its steps execute the requests. Also call
    /// this without any bytes after [`Engine::handle`], which may have let waiting requests continue.
    pub fn receive<'a>(&'a mut self, reads: &'a [(ConnId, &'a [u8])]) -> Turn<'a> {
        self.begin(self.now);
        if self.state.replication.group().is_active() {
            self.note_large_requests(reads);
        }
        Turn::new(self, reads)
    }

    /// The next effect for the caller to perform. Poll all effects before output.
    pub fn poll_effect(&mut self) -> Option<Effect> {
        self.settle();
        let effect = self.state.pending.outbox.pop_front();
        self.drained |= effect.is_none();
        effect.or_else(|| self.state.undo.tasks.pop_front().map(Effect::History))
    }

    /// The next connection with bytes to send. Each is returned once until it has new bytes: if the network does not
    /// take all of them, the caller has to remember the connection.
    #[must_use]
    pub fn poll_output(&mut self) -> Option<ConnId> {
        debug_assert!(self.drained, "effects leave before output");
        self.state
            .sessions
            .clients
            .next_ready()
            .or_else(|| self.links.next_ready())
    }

    /// All that a client may be sent now, if it is contiguous, as most replies are: the same bytes as
    /// [`Engine::output`], but faster.
    #[inline]
    pub fn whole_output(&self, conn: ConnId) -> Option<&[u8]> {
        self.state.sessions.clients.get(conn)?.out.whole()
    }

    /// The bytes that may be sent to a connection now.
    pub fn output(&self, conn: ConnId) -> impl Iterator<Item = &[u8]> {
        let client = self
            .state
            .sessions
            .clients
            .get(conn)
            .map(|session| &session.out);
        let out = client.or_else(|| self.links.output(conn));
        out.into_iter().flat_map(crate::resp::Output::slices)
    }

    /// The network has taken `n` bytes of [`Engine::output`].
    pub fn sent(&mut self, conn: ConnId, n: usize) {
        self.state.stats.bytes_out += n as u64;
        self.state.stats.writes += 1;
        let Some(session) = self.state.sessions.clients.get_mut(conn) else {
            self.state.suspended.transfers.on_progress(conn, self.now);
            return self.links.advance(conn, n);
        };
        session.out.advance(n);
        if session.is(alert::REPLICA | alert::CLOSING | alert::TUNNEL)
            || session.must_read_first()
            || self.state.sessions.clients.weighs()
        {
            self.output_has_shrunk(conn);
        }
    }

    #[inline(never)]
    fn output_has_shrunk(&mut self, conn: ConnId) {
        self.state.sessions.clients.weigh(conn);
        let Some(session) = self.state.sessions.clients.get_mut(conn) else {
            return;
        };
        if session.is(alert::REPLICA) {
            let pending = session.out.pending();
            self.state
                .replication
                .output_pending(self.now, conn, pending);
            self.settled = false;
        }
        if session.is(alert::TUNNEL)
            && (self.state.forwarding.remotes).can_refill(conn, session.out.pending())
        {
            self.settled = false;
        }
        if session.is(alert::CLOSING) && session.out.pending() == 0 {
            self.remove_client(conn);
            self.state.pending.outbox.push_back(Effect::Close { conn });
        } else if crate::features::memory::unread_replies::has_read_enough(session) {
            self.state.sessions.unblock(conn);
        }
    }

    /// How often a client has sent eight requests or more at once, since the start or CONFIG RESETSTAT.
    #[inline]
    pub fn pipelines(&self) -> u64 {
        self.state.stats.pipelines
    }

    /// Whether the reply to a new request would have to wait for an fsync that is in progress.
    pub fn waits_for_disk(&self) -> bool {
        let state = &self.state;
        state.is(Conditions::STRICT)
            && state.persistence.durable_offset() < state.keyspace.journal.end()
            && state.persistence.syncing()
    }

    /// Whether files are still being loaded or opened. Replication starts afterwards: a full synchronisation must not
    /// come between loading the files and continuing the log.
    pub(super) fn starting(&self) -> bool {
        self.boot.is_some() || self.files.loader.is_some()
    }

    /// Checks the internal invariants that take little time, for tests and the simulator.
    ///
    /// # Panics
    /// An invariant does not hold.
    pub fn quick_invariants(&self) {
        crate::executor::invariants::check(&self.state);
    }

    /// Checks all internal invariants: O(n), for tests and the simulator.
    ///
    /// # Panics
    /// An invariant does not hold.
    pub fn invariants(&self) {
        self.quick_invariants();
        self.state.keyspace.store.invariants();
        #[cfg(feature = "verify")]
        self.check_mirror();
        if let Some(cluster) = &self.state.cluster {
            cluster.invariants();
        }
        if let Some(sentinel) = &self.state.sentinel {
            sentinel.invariants();
        }
    }
}
