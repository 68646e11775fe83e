//! DEBUG RELOAD, DEBUG LOADAOF and GROUP RESTORE: load the data from a file, while all clients wait.
//!
//! ```text
//! wait until no snapshot and no rewrite is in progress ─┬─ save ──┬─▶ load ─▶ clients continue
//!                                                        └─ flush ─┘
//! ```
//!
//! From the save on, neither commands nor the replication stream are executed: changes between the save and the load
//! would be lost. The old data is kept until the file is loaded, so nothing is lost if loading fails.
//!
//! A replica that has [no room](crate::features::replication::driver::flush_before_load) for two datasets loads its primary's snapshot in the same way, from
//! the file in which it has received it. It frees its old data first, and clients get `LOADING`.
//! So does a member of a group that loads its append-only file to discard the writes of a script, or to [go back](super::go_back).

use alloc::format;
use alloc::string::String;
use bytes::Bytes;
use core::mem;

use super::go_back::GoingBack;
use super::snapshot::Reader;
use crate::client::{Pending, alert};
use crate::engine::Engine;
use crate::executor::handle::Executor;
use crate::executor::server_state::Conditions;
use crate::executor::state::requests::ReloadSource;
use crate::executor::state::sessions::Answer;
use crate::face::{ConnId, Effect, LogLevel, Now};
use crate::features::replication::driver::flush_before_load::FREED_IN_STEP;
use crate::features::scripting::libraries;
use crate::persistence::{FlushState, Source};
use crate::store::{Signal, Store};

/// A reload in progress.
pub(crate) struct Reload {
    /// The client that has asked; `None` if the old data is of no use any more, and is freed first.
    conn: Option<ConnId>,
    source: ReloadSource,
    stage: Stage,
    /// The old data, if it is to be replaced rather than merged.
    old: Option<Store>,
    keeps_expired: bool,
    /// For GROUP RESTORE: the ID of its client, and the file.
    backup: Option<(u64, String)>,
    pub(super) going_back: Option<GoingBack>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    /// Waiting for other snapshots and rewrites to end.
    Wait,
    /// Writing the snapshot.
    Save,
    /// Writing the rest of the log to the append-only file.
    Flush,
    /// Freeing the old data, to make room for the new.
    Free,
    Load,
    /// Dropping the part of the append-only file that was not loaded.
    Cut,
}

impl Reload {
    /// Whether others have the same keys, and must hear of it if one expires: replicas, the append-only file, or the
    /// siblings of a replica that is promoted meanwhile.
    pub(crate) fn keeps_expired(&self) -> bool {
        self.keeps_expired
    }

    /// Whether keys of the file replace existing ones.
    pub(crate) fn replaces_existing(&self) -> bool {
        matches!(self.source, ReloadSource::Snapshot { merge: true, .. })
    }
}

impl Engine {
    /// Begins a reload for a blocked client.
    pub(crate) fn begin_reload(&mut self, conn: ConnId, source: ReloadSource) {
        let is_replica = self.state.is(Conditions::REPLICA);
        self.files.reload = Some(Reload {
            conn: Some(conn),
            source,
            stage: Stage::Wait,
            old: None,
            keeps_expired: self.state.keyspace.effects.wanted || is_replica,
            backup: None,
            going_back: None,
        });
    }

    /// Begins GROUP RESTORE for a blocked client. It does not wait for anything, since the group would go on meanwhile.
    pub(crate) fn begin_restore(&mut self, now: Now, conn: ConnId, file: String) {
        self.run_persistence_actions(now);
        let is_idle = self.may_begin_snapshot(Reader::File)
            && self.shutdown.is_none()
            && self.files.reload.is_none();
        let state = &mut self.state;
        let session = state.sessions.clients.get(conn);
        let Some(client) = session.filter(|s| s.awaits(Pending::Group)).map(|s| s.id) else {
            return;
        };
        if !state.replication.group().leads() {
            let error = b"ERR Only the leader restores a backup, from its own directory";
            return state
                .sessions
                .answer(&mut state.stats, conn, Answer::Error(error));
        }
        if !is_idle
            || state.persistence.saving()
            || state.persistence.rewriting()
            || !state.replication.may_restore(now)
        {
            let error = b"TRYAGAIN A snapshot, a script or a change of the group is under way";
            return state
                .sessions
                .answer(&mut state.stats, conn, Answer::Error(error));
        }
        state.debug.reloading = true;
        let (save, flush, merge) = (false, true, false);
        self.begin_reload(conn, ReloadSource::Snapshot { save, flush, merge });
        if let Some(reload) = &mut self.files.reload {
            (reload.backup, reload.keeps_expired) = (Some((client, file)), true);
        }
        self.reload_step(now);
    }

    /// Begins to load the primary's snapshot from the file in which it was received. The store is empty.
    pub(crate) fn load_received(&mut self, now: Now) {
        // Replication has dropped our own replicas, but its actions wait until the file is loaded.
        for conn in self.state.sessions.clients.conns() {
            let session = self.state.sessions.clients.get(conn);
            if session.is_some_and(|session| session.is(alert::REPLICA)) {
                self.close(conn);
            }
        }
        let (save, flush, merge) = (false, false, true);
        self.files.reload = Some(Reload {
            conn: None,
            source: ReloadSource::Snapshot { save, flush, merge },
            stage: Stage::Free,
            old: None,
            keeps_expired: true,
            backup: None,
            going_back: None,
        });
        self.files.loader = Some(crate::client::Session::trusted(now));
        self.state.set(Conditions::LOADING, true);
    }

    /// Whether that is in progress.
    pub(crate) fn loads_received(&self) -> bool {
        self.lacks_data() && !self.discards_changes()
    }

    /// Whether the append-only file can restore all that is in the journal.
    pub(crate) fn can_discard_changes(&self) -> bool {
        let state = &self.state;
        self.files.reload.is_none()
            && state.config.appendonly
            && state.persistence.synced_offset().is_some()
            && !state.is(Conditions::DISK_ERROR)
    }

    /// Begins to replace the data, which has changes that the journal lacks, by that of the append-only file.
    pub(crate) fn discard_changes(&mut self) {
        self.files.reload = Some(Reload {
            conn: None,
            source: ReloadSource::AppendOnly,
            stage: Stage::Wait,
            old: None,
            keeps_expired: true,
            backup: None,
            going_back: None,
        });
        self.state.set(Conditions::LOADING, true);
    }

    /// Whether that is in progress.
    pub(crate) fn discards_changes(&self) -> bool {
        (self.files.reload.as_ref()).is_some_and(|reload| {
            reload.conn.is_none() && matches!(reload.source, ReloadSource::AppendOnly)
        })
    }

    /// Whether the store has nothing that may be saved or changed, until a file is loaded.
    pub(crate) fn lacks_data(&self) -> bool {
        (self.files.reload.as_ref()).is_some_and(|reload| reload.conn.is_none())
    }

    /// Whether its next step can follow at once, because it frees memory.
    pub(crate) fn reload_frees(&self) -> bool {
        (self.files.reload.as_ref()).is_some_and(|reload| reload.stage == Stage::Free)
    }

    /// Whether a reload is using the files, which must not change now.
    pub(crate) fn reload_uses_files(&self) -> bool {
        (self.files.reload.as_ref()).is_some_and(|reload| reload.stage != Stage::Wait)
    }

    /// Advances the reload, if there is one.
    pub(crate) fn reload_step(&mut self, now: Now) {
        let Some(&Reload { source, stage, .. }) = self.files.reload.as_ref() else {
            return;
        };
        if self.loads_received()
            && let Some(link) = self.state.replication.keep_link_alive(now)
        {
            self.links.send(link, Bytes::from_static(b"\n"));
        }
        if stage == Stage::Wait {
            // Process the end of an earlier save first, so that it is not mistaken for the end of ours.
            self.run_persistence_actions(now);
        }
        let (discards, goes_back) = (self.discards_changes(), self.going_back().is_some());
        let busy = self.shutdown.is_some()
            || match discards {
                // The group stands still during the load, so a leader has to step down first.
                true => self.snapshot_under_way() || self.state.replication.group().leads(),
                false => !self.may_begin_snapshot(Reader::File),
            };
        let persistence = &mut self.state.persistence;
        match stage {
            Stage::Wait if busy || persistence.saving() || persistence.rewriting() => {}
            Stage::Wait => {
                self.files.loader = Some(crate::client::Session::trusted(now));
                self.state.set(Conditions::LOADING, true);
                match source {
                    ReloadSource::Snapshot { save: true, .. } => {
                        self.set_reload_stage(Stage::Save);
                        self.begin_save(now, false);
                    }
                    ReloadSource::AppendOnly if self.state.config.appendonly => {
                        self.state.keyspace.journal.seal();
                        self.state.persistence.flush(&self.state.keyspace.journal);
                        self.set_reload_stage(Stage::Flush);
                    }
                    _ => self.load_file(now),
                }
            }
            Stage::Flush => match persistence.flush_state() {
                FlushState::Pending => {}
                FlushState::Done if discards => {
                    persistence.end_flush();
                    (self.state.keyspace).write(Signal::All, |store| store.replace(store.blank()));
                    self.set_reload_stage(Stage::Free);
                }
                FlushState::Failed if discards && !goes_back => self.reload_failed(),
                FlushState::Done => {
                    persistence.end_flush();
                    self.load_file(now);
                }
                FlushState::Failed => {
                    persistence.end_flush();
                    self.end_reload(Some("ERR Writing to the append only file failed"));
                }
            },
            Stage::Free if self.state.keyspace.store.garbage() > 0 => {
                self.state.keyspace.store.free_some(FREED_IN_STEP);
            }
            Stage::Free => self.load_file(now),
            Stage::Cut if !persistence.is_cutting() => self.end_reload(None),
            Stage::Save | Stage::Load | Stage::Cut => {}
        }
    }

    fn set_reload_stage(&mut self, stage: Stage) {
        if let Some(reload) = &mut self.files.reload {
            reload.stage = stage;
        }
    }

    /// The snapshot to load was written, or failed.
    pub(super) fn reload_saved(&mut self, now: Now, ok: bool) {
        if self
            .files
            .reload
            .as_ref()
            .is_none_or(|r| r.stage != Stage::Save)
        {
            return;
        }
        if ok {
            self.load_file(now);
        } else {
            self.end_reload(Some("ERR"));
        }
    }

    fn load_file(&mut self, now: Now) {
        let Some(reload) = &mut self.files.reload else {
            return;
        };
        reload.stage = Stage::Load;
        let (from, flush) = match reload.source {
            ReloadSource::AppendOnly => (Source::AppendOnly, true),
            ReloadSource::Snapshot { flush, .. } => (Source::Snapshot, flush),
        };
        if flush {
            reload.old = Some(
                self.state
                    .keyspace
                    .write(Signal::None, |store| store.exchange(store.blank())),
            );
        }
        let persistence = &mut self.state.persistence;
        persistence.begin_load(now, from);
        if let Some((_, file)) = &reload.backup {
            persistence.load_from(file);
        } else if reload.conn.is_none() && matches!(from, Source::Snapshot) {
            // (It is gone only if the server is about to exit. Loading fails then.)
            let file = String::from(persistence.received().complete().unwrap_or_default());
            persistence.load_from(&file);
        }
    }

    /// The data was loaded.
    pub(crate) fn reloaded(&mut self) {
        let state = &mut self.state;
        if let Some(old) = self
            .files
            .reload
            .as_mut()
            .and_then(|reload| reload.old.take())
        {
            state.keyspace.write(Signal::None, |store| {
                // Put the old store back and replace it: `replace` frees the old data in steps.
                let new = store.exchange(old);
                store.replace(new);
            });
        }
        libraries::refresh(&mut Executor::of(state));
        state.keyspace.write(Signal::All, Store::announce_all);
        if state.persistence.has_stopped_load()
            && let Some(back) = self
                .files
                .reload
                .as_mut()
                .and_then(|it| it.going_back.take())
        {
            self.went_back(self.now, back);
            self.set_reload_stage(Stage::Cut);
            return self.reload_step(self.now);
        }
        self.end_reload(None);
    }

    /// The file could not be loaded: restores the old data.
    pub(super) fn reload_failed(&mut self) {
        if self.lacks_data() {
            let text = match self.discards_changes() {
                true => {
                    "The append-only file could not be completed and loaded. Exiting: the data in memory has writes that must not stay"
                }
                false => {
                    "The master's snapshot could not be loaded from its temporary file. Exiting: the data files are unchanged"
                }
            };
            self.state.log(LogLevel::Warning, text);
            return (self.state.pending.outbox).push_back(Effect::Exit { code: 1 });
        }
        let Some(reload) = &mut self.files.reload else {
            return;
        };
        let why = match reload.source {
            ReloadSource::AppendOnly => "ERR Error trying to load the AOF files, check server logs",
            ReloadSource::Snapshot { .. } => "ERR Error trying to load the RDB dump",
        };
        if let Some(old) = reload.old.take() {
            self.state.keyspace.write(Signal::None, |store| {
                let partial = store.exchange(old);
                store.discard_all(partial);
            });
        }
        libraries::refresh(&mut Executor::of(&mut self.state));
        self.end_reload(Some(why));
    }

    /// Answers the client and lets all others continue.
    fn end_reload(&mut self, error: Option<&str>) {
        let Some(reload) = self.files.reload.take() else {
            return;
        };
        self.files.loader = None;
        let state = &mut self.state;
        mem::take(&mut self.files.applier).discard(&mut state.keyspace.store);
        state.set(Conditions::LOADING, false);
        if matches!(reload.stage, Stage::Load | Stage::Cut) {
            state.keyspace.effects.data_replaced();
            state.persistence.end_load(state.keyspace.changes);
        }
        self.apply_append_only();
        let Some(conn) = reload.conn else {
            if matches!(reload.source, ReloadSource::AppendOnly) {
                if reload.going_back.is_some() {
                    self.give_up_going_back();
                } else if reload.stage != Stage::Cut {
                    (self.state).log(LogLevel::Notice, "The script's writes are discarded");
                } else if self.state.persistence.writes_first_base() {
                    self.save_synchronised(self.now);
                }
                return self.state.resume_all();
            }
            self.state.persistence.remove_received();
            return self.save_synchronised(self.now);
        };
        let state = &mut self.state;
        match (error, reload.backup) {
            (None, Some((client, file))) => {
                state.log(
                    LogLevel::Warning,
                    format!("GROUP RESTORE: {file} has replaced the data"),
                );
                let journal = &mut state.keyspace.journal;
                state
                    .replication
                    .on_restored(self.now, journal, client, file);
                state.persistence.rebase(journal.end());
            }
            (Some(_), Some((_, file))) => {
                let error = format!(
                    "ERR {file} could not be loaded, and the data is unchanged. The log says why"
                );
                state.complete(conn, Pending::Group, Answer::Error(error.as_bytes()));
            }
            (None, None) => state.log(
                LogLevel::Warning,
                match reload.source {
                    ReloadSource::AppendOnly => "Append Only File loaded by DEBUG LOADAOF",
                    ReloadSource::Snapshot { .. } => "DB reloaded by DEBUG RELOAD",
                },
            ),
            (Some(error), None) => {
                state.complete(conn, Pending::Reload, Answer::Error(error.as_bytes()));
            }
        }
        state.reloaded();
    }
}
