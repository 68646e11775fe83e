//! Connects persistence to the rest of the engine: performs its actions and passes events to it.

pub(crate) mod applier;
mod backup;
mod go_back;
mod history;
pub(crate) mod key_delay;
pub(crate) mod load;
pub(crate) mod reload;
pub(crate) mod snapshot;

use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use super::{long_append, unwritten};
use crate::changes::Cause;
use crate::client::{Pending, Session, Until};
use crate::config::{AppendFsync, Config, VersionCheck};
use crate::engine::Engine;
use crate::engine::disk::DiskOwner;
use crate::executor::handle::Executor;
use crate::executor::selection::MissingDb;
use crate::executor::server_state::{Conditions, PendingWork};
use crate::executor::state::requests::DeferredRequest;
use crate::executor::state::sessions::Answer;
use crate::face::{ConnId, Effect, LogLevel, Now, Refusal, Status};
use crate::features::persistence::unwritten::Unwritten;
use crate::features::replication::gate as replica_gate;
use crate::features::replication::gate::Acknowledging;
use crate::persistence::{Action, Fsync, Persistence, SavePoint, Settings, Source};
use crate::rdb::Origin;
use crate::replication::Filter;
use applier::Applier;
use key_delay::KeyDelay;
use reload::Reload;
use snapshot::{Reader, SnapshotJob};

/// Digits of the run ID that are part of the names of temporary files, which tells them from another process's.
const TOKEN_DIGITS: usize = 8;

/// The loading and saving of data that is in progress.
#[derive(Default)]
pub(crate) struct FilesDriver {
    /// The session for commands of the AOF, while files are loaded.
    pub(crate) loader: Option<Box<Session>>,
    loader_db: MissingDb,
    /// Loads the events of a snapshot file; lists the expired keys that it has dropped.
    applier: Applier,
    /// `key-load-delay`.
    pub(crate) load_delay: KeyDelay,
    /// `rdb-key-save-delay`.
    pub(crate) save_delay: KeyDelay,
    /// The files were not read to their end: the next step can go on at once.
    pub(crate) load_has_more: bool,
    /// The snapshot that is being written.
    pub(crate) snapshot_job: Option<SnapshotJob>,
    /// A client waits for a SAVE that could not begin yet.
    pub(crate) save_wanted: bool,
    /// Clients whose SAVE is in progress.
    save_waiters: Vec<ConnId>,
    /// The DEBUG RELOAD or DEBUG LOADAOF in progress.
    reload: Option<Reload>,
}

/// The settings of persistence, from the configuration.
pub(crate) fn settings(config: &Config, run_id: &[u8; 40]) -> Settings {
    Settings {
        append_only: config.appendonly,
        append_filename: config.appendfilename.clone(),
        append_dirname: config.appenddirname.clone(),
        fsync: match config.appendfsync {
            AppendFsync::Always => Fsync::Always,
            AppendFsync::EverySec => Fsync::EverySec,
            AppendFsync::No => Fsync::No,
        },
        no_fsync_on_rewrite: config.no_appendfsync_on_rewrite,
        aof_rewrite_percentage: u64::from(config.auto_aof_rewrite_percentage),
        aof_rewrite_min_size: config.auto_aof_rewrite_min_size,
        load_truncated: config.aof_load_truncated,
        backlog_bytes: match config.is_group_member() {
            true => config.repl_backlog_size,
            false => 0,
        },
        corrupt_tail_max: config.aof_load_corrupt_tail_max_size,
        aof_use_rdb_preamble: config.aof_use_rdb_preamble,
        aof_timestamps: config.aof_timestamp_enabled,
        aof_rewrite_incremental_fsync: config.aof_rewrite_incremental_fsync,
        backup_dirname: config.backupdirname.clone(),
        backup_ttl_s: config.backup_sealed_ttl,
        db_filename: config.dbfilename.clone(),
        preload: config.preload_file.clone(),
        rdb_save_incremental_fsync: config.rdb_save_incremental_fsync,
        rdb_checksum: config.rdbchecksum,
        any_rdb_version: config.rdb_version_check == VersionCheck::Relaxed,
        save_points: config
            .save
            .0
            .iter()
            .map(|p| SavePoint {
                seconds: p.seconds,
                changes: u64::from(p.changes),
            })
            .collect(),
        stop_writes_on_save_error: config.stop_writes_on_bgsave_error,
        dir: config.dir.0.clone(),
        token: String::from_utf8_lossy(&run_id[..TOKEN_DIGITS]).into_owned(),
        redis_version: crate::REDIS_VERSION,
    }
}

/// The refusal of the oldest unanswered configuration change, if another server has locked the append-only directory
/// that it names.
pub(crate) fn refused(persistence: &mut Persistence, pending: &PendingWork) -> Option<Refusal> {
    let names = &pending.config_changes.front()?.names;
    let name = ["appendonly", "dir"]
        .into_iter()
        .find(|name| names.contains(name))?;
    let why = persistence.take_lock_refusal()?;
    let reason = match name {
        "appendonly" => "Unable to turn on AOF. Check server logs.".into(),
        _ => why,
    };
    Some(Refusal { name, reason })
}

impl Engine {
    /// Performs the actions of persistence until there are none left. True if there were any.
    pub(crate) fn run_persistence_actions(&mut self, now: Now) -> bool {
        self.end_useless_files();
        let mut any = false;
        while let Some(action) = self.state.persistence.poll_action() {
            any = true;
            self.persistence_action(now, action);
        }
        any
    }

    fn persistence_action(&mut self, now: Now, action: Action) {
        let state = &mut self.state;
        match action {
            Action::Disk(request) => self.disk(DiskOwner::Persistence, request),
            Action::BackupAnswer(asker, refusal) => self.answer_backup(asker, refusal),
            Action::Log { level, text } => state.log(level, text),
            Action::Loaded if self.files.reload.is_some() => self.reloaded(),
            Action::Loaded => self.loaded(now),
            Action::WantDigest => self.compare_loaded_data(now),
            Action::Ready => self.ready(now),
            Action::LoadFailed if self.files.reload.is_some() => self.reload_failed(),
            Action::LoadFailed | Action::Exit => {
                state.pending.outbox.push_back(Effect::Exit { code: 1 })
            }
            // If a rewrite cannot begin now, it stays scheduled.
            Action::WantRewrite
                if !self.may_begin_snapshot(Reader::Base)
                    || self.reload_uses_files()
                    || self.shutdown_forbids_rewrite() => {}
            Action::WantRewrite => self.begin_rewrite(now),
            Action::WantSave if self.shutdown.is_some() => {}
            Action::WantSave => {
                self.begin_save(now, true);
            }
            Action::Recalled(end, pieces) => {
                let state = &mut self.state;
                (state.replication).recalled(&mut state.keyspace.journal, end, pieces);
            }
            Action::RewriteAborted => self.cancel_snapshot(Reader::Base),
            Action::RewriteDone => {}
            Action::SaveAborted => {
                self.cancel_snapshot(Reader::File);
                self.save_ended(now, false);
            }
            Action::SaveDone => {
                self.save_ended(now, true);
            }
        }
    }

    /// Begins to write a snapshot file; false if a snapshot is in progress, or a script is half done.
    pub(crate) fn begin_save(&mut self, now: Now, background: bool) -> bool {
        self.begin_save_for(now, background, self.file_origin())
    }

    /// Like `begin_save`, in the format of `origin`.
    pub(crate) fn begin_save_for(&mut self, now: Now, background: bool, origin: Origin) -> bool {
        // Process the end of an earlier save first, so that it is not mistaken for the end of this one.
        self.run_persistence_actions(now);
        let changes = self.state.keyspace.changes;
        if !self.may_begin_snapshot(Reader::File)
            || !self.state.persistence.begin_save(now, background, changes)
        {
            return false;
        }
        if !background {
            self.files.save_waiters = self.state.sessions.pending(Pending::Save);
        }
        self.begin_snapshot(now, Reader::File, Filter::ALL, origin)
    }

    /// After FLUSHALL: aborts a snapshot in progress, and replaces the file with an empty one if there are save
    /// points.
    pub(crate) fn emptied(&mut self, now: Now) {
        if self.state.is(Conditions::LOADING) {
            return;
        }
        self.state.persistence.cancel_promised_save();
        if self.state.persistence.saving_in_background() {
            self.state.persistence.abort_save();
            // Process the end of the aborted save, so that it is not mistaken for the end of the new one.
            self.run_persistence_actions(now);
        }
        if !self.state.config.save.0.is_empty() {
            self.perform(now, DeferredRequest::Save);
        }
    }

    /// Begins BGREWRITEAOF; later, if a snapshot is in progress or a script is suspended.
    pub(crate) fn begin_rewrite(&mut self, now: Now) {
        // As in `begin_save`: the end of an earlier rewrite would end this one's snapshot.
        self.run_persistence_actions(now);
        if !self.may_begin_snapshot(Reader::Base) {
            return self.state.persistence.schedule_rewrite();
        }
        let state = &mut self.state;
        state.keyspace.journal.seal();
        let (at, db) = (state.keyspace.journal.sealed(), state.keyspace.journal.db());
        if state.persistence.begin_rewrite(now, at, db) {
            self.begin_snapshot(now, Reader::Base, Filter::ALL, self.file_origin());
        }
    }

    /// A snapshot file was completed, or has failed: answers SAVE and goes on with what waited for it.
    fn save_ended(&mut self, now: Now, ok: bool) {
        let answer = Answer::ok_unless((!ok).then_some("ERR"));
        for conn in core::mem::take(&mut self.files.save_waiters) {
            self.state.complete(conn, Pending::Save, answer);
        }
        self.state.sessions.wake(Until::StateChanges);
        self.sync_file_saved(now, ok);
        self.reload_saved(now, ok);
        self.shutdown_saved(ok);
    }

    /// The data was loaded; opens the append-only file next.
    fn loaded(&mut self, now: Now) {
        crate::features::scripting::libraries::refresh(&mut Executor::of(&mut self.state));
        self.restore_history(now);
        let state = &mut self.state;
        if state
            .keyspace
            .store
            .databases()
            .iter()
            .any(|db| !db.is_empty())
        {
            state.keyspace.effects.data_replaced();
        }
        let expired = core::mem::take(&mut self.files.applier).expired;
        state.keyspace.effects.wanted =
            state.replication.wants_journal() && !state.replication.following();
        for (db, key) in expired {
            let journal = &mut state.keyspace.journal;
            (state.keyspace.effects).by_server(journal, Cause::Expiry, db, &[b"DEL", &key]);
        }
        let at = state.keyspace.journal.end();
        state.persistence.open(now, at, state.keyspace.changes);
    }

    /// Start-up is complete.
    fn ready(&mut self, now: Now) {
        self.files.loader = None;
        self.state.set(Conditions::LOADING, false);
        self.apply_append_only();
        if !self.state.replication.following() {
            // The AOF may end with any database selected by an earlier process: the next write begins with a SELECT.
            self.state.keyspace.journal.forget_db();
        }
        self.reconcile_cluster(now);
        self.state.replication.forget_order();
        let config = &self.state.config;
        let listeners = [
            ("tcp", config.port > 0),
            ("tls", config.tls_port > 0),
            ("unix", !config.unixsocket.is_empty()),
        ];
        for (kind, _) in listeners.into_iter().filter(|(_, open)| *open) {
            let text = format!("Ready to accept connections {kind}");
            self.state.log(LogLevel::Notice, text);
        }
        // A member's role changes, and its supervisor is not told.
        let replica = self.state.replication.following() && !self.state.config.is_group_member();
        self.state
            .pending
            .outbox
            .push_back(Effect::Status(Status::Ready { replica }));
    }

    /// Begins to load the data files.
    pub(crate) fn begin_load(&mut self, now: Now) {
        self.files.loader = Some(crate::client::Session::trusted(now));
        self.state.set(Conditions::LOADING, true);
        self.state.persistence.begin_load(now, Source::Configured);
    }

    /// Releases replies that waited for the append-only file or for replicas (`min-replicas-to-ack`).
    pub(crate) fn release_replies(&mut self) {
        let durable = self.state.persistence.durable_offset();
        let is_logged = self.state.is(Conditions::APPEND_ONLY);
        let durable = match is_logged && durable < self.state.keyspace.journal.data_end() {
            true => durable,
            false => u64::MAX,
        };
        if unwritten::before_release(&mut Unwritten!(self.state), durable) {
            self.close_marked_clients(self.now);
        }
        let state = &mut self.state;
        long_append::after_write(&mut state.keyspace, durable);
        let mut released = durable.min(state.replication.allowed_replies());
        if state.replication.group().leads() {
            released = (state.sessions.batches).release(&state.keyspace.journal, released);
        }
        replica_gate::after_turn(&mut Acknowledging!(state), released);
        // Also if nothing new became durable: a read may wait for an offset that was reached before.
        state.sessions.clients.release(released);
    }
}
