//! SHUTDOWN: wait for replicas to catch up, save the data, sync the files, then exit. Source:
//! <https://redis.io/commands/shutdown/>

use alloc::format;

use super::Engine;
use crate::client::Pending;
use crate::config::ShutdownFlags;
use crate::executor::server_state::Conditions;
use crate::executor::state::sessions::Answer;
use crate::face::{Effect, LogLevel, Now, Status};
use crate::features::slot_moves::{Context, retirement};
use crate::persistence::FlushState;

const NO_FIRST_BASE: &str = "Writing initial AOF, can't exit.";

/// The stages of a shutdown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stage {
    /// Waiting for replicas to catch up, until this monotonic time in microseconds.
    Replicas(u64),
    /// Waiting for the first base of the append-only file.
    FirstBase,
    /// Beginning the final snapshot.
    Save,
    /// Writing the final snapshot.
    Saving,
    /// Syncing the append-only file and nodes.conf.
    Flush,
}

/// Who has asked for a shutdown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Asker {
    /// A client, which gets an error if the server cannot exit now.
    Client,
    /// A signal, whose sender hears of no error and does not ask again.
    Signal,
}

/// A shutdown in progress.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Shutdown {
    options: ShutdownFlags,
    asker: Asker,
    pub stage: Stage,
    aborted_jobs: AbortedJobs,
}

/// Background jobs that the shutdown has aborted. If the shutdown itself is aborted, they are started again, since
/// their clients were told that they would run.
#[derive(Clone, Copy, Debug, Default)]
struct AbortedJobs {
    save: bool,
    rewrite: bool,
}

impl Engine {
    /// A signal asks for a shutdown.
    pub(super) fn on_signal(&mut self, now: Now, signal: &'static str) {
        let text = format!("Received {signal} scheduling shutdown...");
        self.state.log(LogLevel::Warning, text);
        self.state.pauses.held_signal = Some(signal);
        self.obey_held_signal(now);
    }

    /// Begins the shutdown that is configured for the last signal, unless that has to wait.
    pub(super) fn obey_held_signal(&mut self, now: Now) {
        let must_wait =
            self.state.debug.pause_housekeeping || self.state.suspended.interleaving.is_some();
        let Some(signal) = self.state.pauses.held_signal.take_if(|_| !must_wait) else {
            return;
        };
        let config = &self.state.config;
        let flags = match signal {
            "SIGINT" => config.shutdown_on_sigint,
            _ => config.shutdown_on_sigterm,
        };
        if !Context::if_in_cluster(&mut self.state)
            .is_some_and(|mut cx| retirement::begin(&mut cx, now, flags, true))
        {
            self.shut_down(now, flags, Asker::Signal);
        }
    }

    /// Begins a shutdown that has waited for a replica to take over.
    fn end_retirement(&mut self, now: Now) {
        match Context::if_in_cluster(&mut self.state)
            .and_then(|mut cx| retirement::poll(&mut cx, now))
        {
            Some(Ok(retired)) => {
                let asker = match retired.is_by_signal {
                    true => Asker::Signal,
                    false => Asker::Client,
                };
                self.shut_down(now, retired.flags, asker);
            }
            Some(Err(why)) if self.shutdown.is_none() => {
                self.state.log(LogLevel::Warning, why);
                self.fail_waiting_clients();
            }
            // (Another shutdown has begun meanwhile.)
            Some(Err(_)) | None => {}
        }
    }

    /// Begins a shutdown.
    pub(crate) fn shut_down(&mut self, now: Now, options: ShutdownFlags, asker: Asker) {
        if self.state.sentinel.is_some() {
            return self.shut_down_sentinel();
        }
        if let Some(shutdown) = &mut self.shutdown {
            // NOSAVE and FORCE are the ways out if the shutdown waits for a script that never ends, or for the first base.
            shutdown.options.nosave |= options.nosave;
            shutdown.options.force |= options.force;
            return;
        }
        if self.begin_retirement(now, options, asker) {
            return;
        }
        self.state
            .log(LogLevel::Warning, "User requested shutdown...");
        self.report_status(Status::Stopping);
        if self.state.suspended.is_half_done() && self.saves_at(options) {
            let text = "The final snapshot waits for the running script. SHUTDOWN NOSAVE exits without it.";
            self.state.log(LogLevel::Warning, text);
        }
        let wait = !options.now && self.state.config.shutdown_timeout > 0 && self.replicas_lag();
        // Writes wait from here on: replicas and files must contain the last one.
        self.state.pauses.shutting_down = true;
        self.update_pause();
        let aborted_jobs = AbortedJobs::default();
        let begin = |stage| {
            Some(Shutdown {
                options,
                asker,
                stage,
                aborted_jobs,
            })
        };
        self.shutdown = if wait {
            self.state.log(
                LogLevel::Notice,
                "Waiting for replicas before shutting down.",
            );
            self.state.replication.request_acks();
            let timeout_us = u64::from(self.state.config.shutdown_timeout) * 1_000_000;
            self.state.pauses.shutdown_deadline_us = Some(now.mono_us + timeout_us);
            begin(Stage::Replicas(now.mono_us + timeout_us))
        } else {
            begin(Stage::Save)
        };
        if !wait {
            self.stop_waiting_for_replicas(now);
        }
    }

    /// Ends the wait for replicas and goes on to save.
    fn stop_waiting_for_replicas(&mut self, now: Now) {
        self.log_replicas(now);
        // A PING after the final snapshot would put the replicas ahead of it: they could not continue after a restart.
        self.state.replication.hold_stream(true);
        self.set_stage(Stage::Save);
        if self.state.persistence.writes_first_base() {
            self.first_base_is_missing();
        }
    }

    /// The append-only file has no base file yet, so a restart would not find the data in it.
    fn first_base_is_missing(&mut self) {
        let Some(Shutdown { options, asker, .. }) = self.shutdown else {
            return;
        };
        if options.force {
            let text = "Writing initial AOF. Exit anyway.";
            self.state.log(LogLevel::Warning, text);
            return self.set_stage(Stage::Save);
        }
        // Redis refuses always. A full synchronisation, though, comes at a time that nobody has chosen.
        if asker == Asker::Client || !self.state.persistence.was_rebased() {
            return self.fail_shutdown(NO_FIRST_BASE);
        }
        let text = "The shutdown waits for the initial AOF. SHUTDOWN FORCE exits without it.";
        self.state.log(LogLevel::Warning, text);
        self.abort_background_save();
        self.state.persistence.end_flush();
        self.state.persistence.schedule_rewrite();
        self.set_stage(Stage::FirstBase);
    }

    /// Whether a shutdown is in progress that has no use for a rewrite of the append-only file.
    pub(crate) fn shutdown_forbids_rewrite(&self) -> bool {
        self.shutdown
            .is_some_and(|shutdown| shutdown.stage != Stage::FirstBase)
    }

    /// Whether such a shutdown writes a final snapshot.
    fn saves_at(&self, options: ShutdownFlags) -> bool {
        let points = !self.state.config.save.0.is_empty();
        !options.nosave && (options.save || points) && !self.state.is(Conditions::LOADING)
    }

    fn replicas_lag(&self) -> bool {
        let replication = &self.state.replication;
        replication.replica_count() > replication.acked_replicas(self.state.keyspace.journal.end())
    }

    /// Advances the shutdown, if there is one.
    pub(super) fn shutdown_step(&mut self, now: Now) {
        self.end_retirement(now);
        self.advance_retirement(now);
        let Some(Shutdown { options, stage, .. }) = self.shutdown else {
            return;
        };
        // A transaction that waits for MIGRATE must be saved as a whole or not at all.
        if self.state.suspended.transfers.suspends_server() {
            return;
        }
        let lacks_base = self.state.persistence.writes_first_base();
        match stage {
            Stage::Replicas(until) if self.replicas_lag() && now.mono_us < until => {}
            Stage::Replicas(_) => self.stop_waiting_for_replicas(now),
            Stage::FirstBase if !lacks_base => self.set_stage(Stage::Save),
            Stage::FirstBase if options.force => self.first_base_is_missing(),
            Stage::FirstBase if self.state.persistence.rewrite_has_failed() => {
                self.fail_shutdown(NO_FIRST_BASE)
            }
            Stage::FirstBase => {}
            // While the data is loaded anew it cannot be saved, and its last file may not be complete.
            Stage::Save if self.reload_uses_files() && !options.nosave => {}
            Stage::Save => {
                if !self.saves_at(options) {
                    self.abort_background_save();
                    return self.flush();
                }
                // Process the end of an earlier save first, so that it is not mistaken for the end of the final one.
                self.run_persistence_actions(now);
                // A snapshot in progress lacks the last writes. Wait for it to end, so that its end is not mistaken
                // for the end of the final one.
                if self.state.persistence.saving() || self.snapshot_under_way() {
                    self.abort_background_save();
                    self.abort_background_rewrite();
                    self.cancel_snapshot(
                        crate::features::persistence::driver::snapshot::Reader::Checkpoint,
                    );
                    return;
                }
                if self.begin_save(now, false) {
                    self.state.log(
                        LogLevel::Notice,
                        "Saving the final RDB snapshot before exiting.",
                    );
                    self.report_status(Status::Saving);
                    self.set_stage(Stage::Saving);
                }
            }
            Stage::Saving => {}
            // The file was turned on, or has begun anew, since the shutdown began.
            Stage::Flush if lacks_base && !options.force => self.first_base_is_missing(),
            Stage::Flush => {
                let conf = self
                    .state
                    .cluster
                    .as_ref()
                    .is_none_or(|c| c.durable() >= c.version());
                if !conf {
                    // The cluster state has changed since nodes.conf was saved last.
                    self.with_cluster(now, |cluster| cluster.flush(now));
                }
                if self.state.replication.group().is_active() && !self.starting() {
                    // The group's file has to record that the server's other files are complete.
                    self.update_membership(now);
                }
                let is_saved = options.force || self.state.replication.group().is_saved();
                match self.state.persistence.flush_state() {
                    FlushState::Pending => {}
                    FlushState::Done if !conf || !is_saved => {}
                    // The server itself has written to the log meanwhile, such as a PING for replicas.
                    FlushState::Done if self.flush_rest() => {}
                    FlushState::Failed if !options.force => {
                        self.fail_shutdown("Writing to the append only file failed")
                    }
                    // Temporary files are still being removed.
                    FlushState::Done | FlushState::Failed if !self.state.persistence.is_quiet() => {
                    }
                    FlushState::Done | FlushState::Failed => {
                        self.state
                            .log(LogLevel::Warning, "Redis is now ready to exit, bye bye...");
                        self.state
                            .pending
                            .outbox
                            .push_back(Effect::Exit { code: 0 });
                        self.shutdown = None;
                    }
                }
            }
        }
    }

    /// Whether the final sync of the files is in progress.
    pub(crate) fn flushing(&self) -> bool {
        self.shutdown
            .is_some_and(|shutdown| shutdown.stage == Stage::Flush)
    }

    fn flush_rest(&mut self) -> bool {
        let state = &mut self.state;
        state.keyspace.journal.seal();
        state.persistence.flush_rest(&state.keyspace.journal)
    }

    fn set_stage(&mut self, stage: Stage) {
        if let Some(shutdown) = &mut self.shutdown {
            shutdown.stage = stage;
        }
    }

    fn flush(&mut self) {
        // An unfinished rewrite would leave its temporary file behind.
        self.abort_background_rewrite();
        let (now, state) = (self.now, &mut self.state);
        state.keyspace.journal.seal();
        state.persistence.flush(&state.keyspace.journal);
        self.with_cluster(now, |cluster| cluster.flush(now));
        self.set_stage(Stage::Flush);
        self.name_history();
    }

    /// Aborts BGSAVE, unless only the rename of its file is left.
    fn abort_background_save(&mut self) {
        let persistence = &mut self.state.persistence;
        let background = persistence.saving_in_background();
        persistence.abort_save();
        let ended = background && !persistence.saving();
        if ended && let Some(shutdown) = &mut self.shutdown {
            shutdown.aborted_jobs.save = true;
            let text = "There is a child saving an .rdb. Killing it!";
            self.state.log(LogLevel::Warning, text);
        }
    }

    /// Aborts a rewrite of the append-only file. The existing files hold all the data.
    fn abort_background_rewrite(&mut self) {
        let persistence = &mut self.state.persistence;
        if persistence.rewriting()
            && let Some(shutdown) = &mut self.shutdown
        {
            persistence.abort_rewrite();
            shutdown.aborted_jobs.rewrite = true;
            let text = "There is a child rewriting the AOF. Killing it!";
            self.state.log(LogLevel::Warning, text);
        }
    }

    /// The final snapshot was written, or failed.
    pub(crate) fn shutdown_saved(&mut self, ok: bool) {
        let Some(Shutdown {
            options,
            stage: Stage::Saving,
            aborted_jobs,
            ..
        }) = &mut self.shutdown
        else {
            return;
        };
        let options = *options;
        // The final snapshot is newer than the aborted one, which need not be repeated.
        aborted_jobs.save &= !ok;
        if !ok && options.force {
            let text = "Error trying to save the DB. Exit anyway.";
            self.state.log(LogLevel::Warning, text);
        }
        if ok || options.force {
            return self.flush();
        }
        self.fail_shutdown("Error trying to save the DB, can't exit.");
    }

    /// SHUTDOWN ABORT.
    pub(super) fn abort_shutdown(&mut self) {
        self.state
            .log(LogLevel::Notice, "Shutdown manually aborted.");
        self.state.pauses.held_signal = None;
        if self.group.retirement.take().is_some() {
            self.fail_waiting_clients();
        }
        if retirement::end(&mut self.state.moves, &mut self.state.calls).is_some() {
            self.fail_waiting_clients();
        }
        if self.shutdown.is_some() {
            self.report_status(Status::Resumed);
            self.resume_after_shutdown();
        }
    }

    fn report_status(&mut self, status: Status) {
        self.state.pending.outbox.push_back(Effect::Status(status));
    }

    /// Logs which replicas are in sync, once the wait for them is over.
    fn log_replicas(&mut self, now: Now) {
        let state = &mut self.state;
        let end = state.keyspace.journal.end();
        let lagging = state.replication.lagging(now, end);
        let all = state.replication.replica_count();
        let in_sync = all - lagging.len();
        for text in lagging {
            state.log(LogLevel::Warning, text);
        }
        if all > 0 {
            let text = format!("{in_sync} of {all} replicas are in sync when shutting down.");
            state.log(LogLevel::Notice, text);
        }
    }

    /// The shutdown has failed: the server keeps running.
    pub(super) fn fail_shutdown(&mut self, why: &str) {
        self.state.log(LogLevel::Warning, why);
        self.report_status(Status::Failed);
        self.state.log(
            LogLevel::Warning,
            "Errors trying to shut down the server. Check the logs for more information.",
        );
        self.resume_after_shutdown();
    }

    fn resume_after_shutdown(&mut self) {
        let aborted_jobs =
            (self.shutdown.take()).map_or(AbortedJobs::default(), |shutdown| shutdown.aborted_jobs);
        self.state.pauses.shutdown_deadline_us = None;
        let failing_over = self.state.replication.failing_over();
        self.state.replication.hold_stream(failing_over);
        self.state.persistence.end_flush();
        if aborted_jobs.save {
            self.state.persistence.schedule_save();
        }
        if aborted_jobs.rewrite {
            self.state.persistence.schedule_rewrite();
        }
        self.state.pauses.shutting_down = false;
        self.update_pause();
        self.apply_stream(self.now, &[]); // applies the commands that were held back
        self.fail_waiting_clients();
    }

    fn fail_waiting_clients(&mut self) {
        let error = Answer::Error(b"ERR Errors trying to SHUTDOWN. Check logs.");
        for conn in self.state.sessions.pending(Pending::Shutdown) {
            self.state.complete(conn, Pending::Shutdown, error);
        }
    }
}

#[cfg(test)]
mod tests {
    use alloc::collections::VecDeque;
    use alloc::vec::Vec;

    use crate::config::{Config, ProtectedAction};
    use crate::face::{DiskReply, DiskRequest, Effect, Input, OpId};
    use crate::testing::{NOW, after_ms, engine_with, run};

    /// The server must not exit in the middle of a write: what is logged during the final sync is written and synced,
    /// too.
    #[test]
    fn commands_logged_during_the_final_sync_are_synced() {
        let mut config = Config {
            appendonly: true,
            ..Config::default()
        };
        config.save.0.clear();
        let mut engine = engine_with(config);
        run(&mut engine, "SET a x");
        engine.handle(NOW, Input::Shutdown { signal: "SIGTERM" });
        let (mut asked, mut seen) = (VecDeque::<(OpId, DiskRequest)>::new(), Vec::new());
        let mut went_on = false;
        for _ in 0..100 {
            while let Some(effect) = engine.poll_effect() {
                match effect {
                    Effect::Disk { op, request } => asked.push_back((op, request)),
                    Effect::Exit { .. } => seen.push("exit"),
                    _ => {}
                }
            }
            if !went_on && matches!(asked.front(), Some((_, DiskRequest::Sync { .. }))) {
                went_on = true;
                engine.state.keyspace.journal.append_command(&[b"PING"]); // as for replicas
                engine.handle(NOW, Input::Tick);
                continue;
            }
            let Some((op, request)) = asked.pop_front() else {
                break;
            };
            match request {
                DiskRequest::Write { .. } => seen.push("write"),
                DiskRequest::Sync { .. } => seen.push("sync"),
                _ => {}
            }
            let result = Ok(DiskReply::Done);
            engine.handle(NOW, Input::Disk { op, result });
        }
        // Each write ends with its checksum.
        assert_eq!(seen, ["write", "sync", "write", "sync", "exit"]);
    }

    #[test]
    fn a_signal_waits_while_periodic_work_is_paused_and_can_be_aborted() {
        for abort in [false, true] {
            let mut engine = engine_with(Config {
                enable_debug_command: ProtectedAction::Yes,
                ..Config::default()
            });
            run(&mut engine, "DEBUG PAUSE-CRON 1");
            engine.handle(NOW, Input::Shutdown { signal: "SIGTERM" });
            assert!(engine.shutdown.is_none());
            if abort {
                assert!(run(&mut engine, "SHUTDOWN ABORT").contains("OK"));
            }
            run(&mut engine, "DEBUG PAUSE-CRON 0");
            engine.handle(after_ms(200), Input::Tick);
            assert_eq!(engine.shutdown.is_none(), abort);
        }
    }

    #[test]
    fn replicas_get_no_pings_after_the_final_snapshot() {
        let mut engine = engine_with(Config {
            repl_diskless_sync_delay: 0,
            ..Config::default()
        });
        run(&mut engine, "SYNC");
        engine.handle(NOW, Input::Shutdown { signal: "SIGTERM" });
        // (The disk does not answer, so the snapshot is never complete.)
        let ends = [11, 25, 40].map(|seconds| {
            engine.handle(after_ms(seconds * 1000), Input::Tick);
            while engine.poll_effect().is_some() {}
            engine.state.keyspace.journal.end()
        });
        assert!(engine.shutdown.is_some());
        assert_eq!(ends, [ends[0]; 3]);
    }
}
