//! The rewrite: when it starts, and the steps from the old increment to the new base.

use super::super::aof_sum::{NOTE_BYTES, RunningChecksum};
use super::super::outbox::{Action, Answer, Outbox, Ticket};
use super::super::policy::{
    FAILURES_BEFORE_BACKOFF, MAX_BACKOFF_STEPS, MAX_BACKOFF_STEPS_IN_GROUP,
};
use super::super::stream::{Stream, StreamOp, StreamProgress, StreamWait};
use super::super::{Fsync, Settings, file};
use super::steps::{AofStep, Purpose, create_increment, manifest_steps, sync_dir};
use super::{Aof, Rewrite, Stage, State, Wait};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use bytes::Bytes;
use core::mem;
use reprise_base::face::{DiskRequest, Now};

impl Aof {
    /// Requests a rewrite as soon as possible, ignoring the backoff after failures (BGREWRITEAOF).
    pub(crate) fn schedule(&mut self) {
        self.scheduled = true;
        self.figures.consecutive_failures = 0;
    }

    /// Whether a rewrite was requested, and only waits for work on the files, such as deleting those of the last one.
    pub(crate) fn rewrite_is_imminent(&self) -> bool {
        self.scheduled && self.chain.is_some() && self.backoff_since_ms.is_none()
    }

    /// Whether work on the files keeps a rewrite from beginning.
    fn is_busy(&self) -> bool {
        self.rewriting()
            || self.chain.is_some()
            || self.retry.is_some()
            || matches!(self.state, State::Closing | State::Starting)
    }

    /// Whether a rewrite should start now. Call only while no snapshot is being written.
    pub(crate) fn due(&mut self, now: Now, settings: &Settings, outbox: &mut Outbox) -> bool {
        if self.is_busy() {
            return false;
        }
        let clears_error = self.clears_error(settings);
        self.scheduled |= clears_error;
        let is_short = self.is_short_of_room(settings);
        if self.scheduled || is_short {
            let averts_error = is_short && self.has_room_for_last_base();
            let is_urgent = averts_error || clears_error || self.state == State::Waiting;
            let is_due = !self.is_backed_off(now, is_urgent, outbox);
            if is_due && !self.scheduled {
                outbox.notice(format!(
                    "Starting automatic rewriting of AOF: only {} bytes of disk space are left",
                    self.free_bytes()
                ));
            }
            return is_due;
        }
        let size = self.current_size();
        let automatic = self.state == State::On && settings.aof_rewrite_percentage > 0;
        if !automatic || size <= settings.aof_rewrite_min_size {
            return false;
        }
        let growth = (size.saturating_mul(100) / self.figures.base_size.max(1)).saturating_sub(100);
        if growth < settings.aof_rewrite_percentage || self.is_backed_off(now, false, outbox) {
            return false;
        }
        outbox.notice(format!(
            "Starting automatic rewriting of AOF on {growth}% growth"
        ));
        true
    }

    /// Whether a successful rewrite would clear an error, and so let writes through again.
    fn clears_error(&self, settings: &Settings) -> bool {
        self.has_failed_sync()
            || self.first_base_error.is_some()
            || self.has_failed_write() && self.may_rewrite_for_room(settings)
    }

    pub(super) fn has_failed_write(&self) -> bool {
        (self.appender.as_ref()).is_some_and(|file| file.write_error.is_some())
    }

    pub(super) fn has_failed_sync(&self) -> bool {
        let present = self.appender.as_ref();
        self.old_sync_error.is_some() || present.is_some_and(|file| file.sync_error.is_some())
    }

    /// Whether the next rewrite must wait because several failed in a row: seconds while writes are refused or go to
    /// no file, else minutes. A wait of minutes becomes one of seconds when a sync fails. It grows only with actual attempts.
    fn is_backed_off(&mut self, now: Now, is_urgent: bool, outbox: &mut Outbox) -> bool {
        if self.figures.consecutive_failures < FAILURES_BEFORE_BACKOFF {
            (self.backoff_steps, self.backoff_since_ms) = (0, None);
            return false;
        }
        let (step_ms, unit) = match is_urgent {
            true => (1000, "seconds"),
            false => (60_000, "minutes"),
        };
        if let Some(since) = self.backoff_since_ms {
            return now.mono_ms() < since + self.backoff_steps * step_ms;
        }
        let most_steps = match is_urgent && self.is_in_group {
            true => MAX_BACKOFF_STEPS_IN_GROUP,
            false => MAX_BACKOFF_STEPS,
        };
        self.backoff_steps = (self.backoff_steps * 2).clamp(1, most_steps);
        self.backoff_since_ms = Some(now.mono_ms());
        outbox.warn(format!(
            "Background AOF rewrite has repeatedly failed and triggered the limit, will retry in {} {unit}",
            self.backoff_steps
        ));
        true
    }

    /// Starts a rewrite whose base is a snapshot at journal offset `at`, which must be the sealed end; `db` is the
    /// journal's selected database there. Returns false while something else is running, or if the next increment must
    /// be created first, which this call then starts.
    pub(crate) fn begin_rewrite(
        &mut self,
        now: Now,
        at: u64,
        db: Option<u32>,
        settings: &Settings,
        outbox: &mut Outbox,
    ) -> bool {
        if self.is_busy() {
            return false;
        }
        self.backoff_since_ms = None;
        if !mem::replace(&mut self.start_logged, true) {
            outbox.notice("Background append only file rewriting started".into());
        }
        if self.state == State::On && self.prepared.is_none() {
            // Replies will wait for the last sync of this increment: leave little for that one.
            if let Some(appender) = &mut self.appender {
                appender.sync_rest(now, outbox);
            }
            self.prepare(settings, outbox);
            return false;
        }
        self.start_logged = false;
        self.sealed = at;
        self.scheduled = false;
        self.figures.rewrites += 1;
        self.streams += 1;
        outbox.disk(
            DiskRequest::MakeDir {
                path: settings.append_dirname.clone(),
            },
            Ticket::Nobody,
        );
        let base_path = settings.temp_base_path();
        let wrap = |wait| Ticket::Aof(Wait::Base(wait));
        let incremental = settings.aof_rewrite_incremental_fsync;
        let base = Stream::start(
            self.streams,
            file::BASE,
            base_path.clone(),
            incremental,
            wrap,
            outbox,
        );
        if let Some(appender) = &mut self.appender {
            appender.limit = at;
        }
        let stage = if self.state == State::Off {
            Stage::Base
        } else {
            Stage::Drain
        };
        let started_ms = now.mono_ms();
        let rewrite = Rewrite {
            at,
            db,
            started_ms,
            base: Some(base),
            base_path,
            base_len: 0,
            min_seq: self.order.next_base_seq,
            commands: (!settings.aof_use_rdb_preamble).then(RunningChecksum::default),
            stage,
            base_error: None,
            replied_to: None,
        };
        self.rewrite = Some(rewrite);
        self.step(now, settings, outbox);
        true
    }

    /// Creates the next rewrite's increment while the current one is still written to.
    fn prepare(&mut self, settings: &Settings, outbox: &mut Outbox) {
        let file = self.other_file();
        let mut target = self.manifest.clone();
        let path = settings.aof_path(&target.add_increment(&settings.append_filename).name);
        let mut steps = self.dir_steps(settings);
        steps.extend(create_increment(file, &path));
        steps.push((AofStep::SyncFiles, sync_dir(settings)));
        steps.extend(manifest_steps(settings, &target));
        self.start_chain(Purpose::Prepare { target, file, path }, steps, outbox);
    }

    pub(crate) fn push_base(&mut self, piece: Bytes, outbox: &mut Outbox) {
        let Some(Rewrite { base, commands, .. }) = &mut self.rewrite else {
            return;
        };
        let Some(base) = base else { return };
        if let Some(sum) = commands {
            sum.update(&piece);
        }
        base.push(piece, outbox);
        if let Some(sum) = commands.as_mut().filter(|sum| sum.bytes() >= NOTE_BYTES) {
            base.push(sum.note().into(), outbox);
        }
    }

    pub(crate) fn end_base(&mut self, outbox: &mut Outbox) {
        let Some(Rewrite { base, commands, .. }) = &mut self.rewrite else {
            return;
        };
        let Some(base) = base else { return };
        if let Some(sum) = commands.as_mut().filter(|sum| sum.bytes() > 0) {
            base.push(sum.note().into(), outbox);
        }
        base.end(outbox);
    }

    /// Aborts the rewrite on request, without counting a failure. If no complete base exists yet, another rewrite
    /// follows.
    pub(crate) fn abort(&mut self, outbox: &mut Outbox) {
        if self.preparing() {
            (self.scheduled, self.start_logged) = (false, false);
        } else if self.rewriting() {
            self.cancel_rewrite(outbox);
            self.restart_first_base(outbox);
        }
    }

    /// Drops the increment that belongs to the aborted first base: without that base it is useless.
    pub(super) fn restart_first_base(&mut self, outbox: &mut Outbox) {
        if self.state == State::Waiting {
            self.remove_first_increment(outbox);
            self.scheduled = true;
        }
    }

    pub(super) fn cancel_rewrite(&mut self, outbox: &mut Outbox) {
        if mem::take(&mut self.start_logged) || self.rewrite.is_some() {
            // (Test suites wait for Redis's words.)
            let text = "The rewrite of the append-only file is aborted (Redis: Killing AOF child)";
            outbox.notice(text.into());
        }
        if let Some(mut rewrite) = self.rewrite.take() {
            if let Some(base) = rewrite.base.take() {
                base.abort(outbox);
            } else if rewrite.stage != Stage::Switch {
                outbox.remove(rewrite.base_path);
            }
            if let Some(appender) = &mut self.appender {
                appender.limit = u64::MAX;
            }
            outbox.push(Action::RewriteAborted);
        }
    }

    pub(super) fn fail_rewrite(&mut self, now: Now, why: String, outbox: &mut Outbox) {
        let Some(started_ms) = self.rewrite_started_ms() else {
            return;
        };
        self.cancel_rewrite(outbox);
        self.figures.last_rewrite_ms = Some(now.mono_ms() - started_ms);
        self.count_failure(outbox);
        // Writes would be in no file, although `appendonly` says that they are.
        if self.state == State::Waiting {
            self.first_base_error = Some(why);
        }
        self.restart_first_base(outbox);
        if self.first_base_from_snapshot {
            outbox.push(Action::LoadFailed);
        }
    }

    pub(super) fn count_failure(&mut self, outbox: &mut Outbox) {
        self.figures.consecutive_failures += 1;
        self.figures.last_rewrite_failed = true;
        self.start_logged = false;
        outbox.warn("Background AOF rewrite terminated with error".into());
    }

    /// Advances the rewrite as far as possible without waiting for the disk.
    pub(super) fn step(&mut self, now: Now, settings: &Settings, outbox: &mut Outbox) {
        let Some(rewrite) = &self.rewrite else { return };
        if self.chain.is_some() || self.retry.is_some() {
            return;
        }
        if let Some(why) = rewrite.base_error.clone() {
            return self.fail_rewrite(now, why, outbox);
        }
        match rewrite.stage {
            Stage::Drain => {
                if let Some(appender) = &mut self.appender {
                    // An increment that takes no writes is given up only for a complete base. Until then it is tried
                    // again, so that some free space is enough to go on.
                    if appender.write_error.is_some() && appender.sync_error.is_none() {
                        let is_replaced = rewrite.base.is_none();
                        if !is_replaced || appender.busy() || appender.sync_rest(now, outbox) {
                            return;
                        }
                        appender.give_up();
                    }
                    if !appender.drained() || appender.sync_rest(now, outbox) {
                        return;
                    }
                }
                if self.mark_durable_end(settings, outbox) {
                    return;
                }
                match self.prepared.take() {
                    Some(prepared) => self.begin_increment(now, prepared, outbox),
                    None => self.rotate(settings, outbox),
                }
            }
            Stage::Base if rewrite.base.is_none() => {
                // Until now a crash would have lost the whole increment, because no base existed; after the switch it
                // must be durable.
                let (waiting, durable) = (self.state == State::Waiting, self.durable);
                if let Some(appender) = self.appender.as_mut().filter(|_| waiting) {
                    let error = (appender.write_error.as_ref()).or(appender.sync_error.as_ref());
                    if let Some(why) = error.cloned() {
                        return self.fail_rewrite(now, why, outbox);
                    }
                    let held = settings.fsync == Fsync::Always && !settings.no_fsync_on_rewrite;
                    // Unless replies wait for syncs, writes pass them, and the file may never be synced to its end.
                    let needed = match &mut self.rewrite {
                        Some(rewrite) if !held => *rewrite.replied_to.get_or_insert(durable),
                        _ => durable,
                    };
                    if appender.synced < needed
                        || held && (appender.busy() || appender.sync_rest(now, outbox))
                    {
                        return;
                    }
                }
                self.switch(settings, outbox);
            }
            Stage::Base | Stage::Rotate | Stage::Switch => {}
        }
    }

    /// After a failed sync it is unknown how much of the increment's end is on disk. The manifest records the last
    /// durable length before anything goes to the next increment, so that loading stops there instead of reporting
    /// damage. True if the caller must wait for that.
    fn mark_durable_end(&mut self, settings: &Settings, outbox: &mut Outbox) -> bool {
        let Some(appender) = &self.appender else {
            return false;
        };
        let unsure = appender.sync_error.is_some() && self.state == State::On;
        let mut target = self.manifest.clone();
        let entry = target.increments.iter_mut().find(|entry| {
            unsure && entry.bytes.is_none() && appender.path == settings.aof_path(&entry.name)
        });
        let Some(entry) = entry else { return false };
        entry.bytes = Some(appender.synced_len);
        let steps = manifest_steps(settings, &target);
        self.start_chain(Purpose::Manifest { target }, steps, outbox);
        true
    }

    /// Creates the increment that collects writes until the first base is complete.
    fn rotate(&mut self, settings: &Settings, outbox: &mut Outbox) {
        let file = self.other_file();
        let Some(rewrite) = &mut self.rewrite else {
            return;
        };
        rewrite.stage = Stage::Rotate;
        let target = self.manifest.clone();
        let mut steps = self.dir_steps(settings);
        let path = settings.temp_increment_path();
        steps.extend(create_increment(file, &path));
        self.start_chain(Purpose::Rotate { target, file, path }, steps, outbox);
    }

    /// Moves aside the increments that no manifest lists. Beside the new base and a manifest with an older increment,
    /// or with none, loading would take them for damage. They are kept: their manifest may have been lost.
    fn stray_steps(&self, settings: &Settings, outbox: &mut Outbox) -> Vec<(AofStep, DiskRequest)> {
        let mut steps = Vec::new();
        for name in self.strays.iter().filter(|name| !self.manifest.lists(name)) {
            outbox.warn(format!(
                "The AOF manifest does not name {name}: renaming it to {name}.stray"
            ));
            let from = settings.aof_path(name);
            let to = format!("{from}.stray");
            steps.push((AofStep::MoveStray, DiskRequest::Rename { from, to }));
        }
        if !steps.is_empty() {
            steps.push((AofStep::MoveStray, sync_dir(settings)));
        }
        steps
    }

    /// Marks the snapshot as older than the base with this number. A sync of the directory must follow.
    pub(super) fn marker_steps(
        &mut self,
        seq: u64,
        settings: &Settings,
    ) -> Vec<(AofStep, DiskRequest)> {
        let markers = self.order.mark_for_base(seq).into_iter();
        let requests = markers.flat_map(|marker| marker.create(file::BASE_MARKER, settings));
        requests.map(|request| (AofStep::Mark, request)).collect()
    }

    pub(super) fn switch(&mut self, settings: &Settings, outbox: &mut Outbox) {
        let Some(rewrite) = &mut self.rewrite else {
            return;
        };
        rewrite.stage = Stage::Switch;
        let (from, base_len) = (rewrite.base_path.clone(), rewrite.base_len);
        outbox.notice("Background AOF rewrite terminated with success".into());
        let mut target = self.manifest.clone();
        target.base_seq = target.base_seq.max(rewrite.min_seq.saturating_sub(1));
        let base = match rewrite.commands {
            None => target.add_base(&settings.append_filename, "rdb", None),
            // Only a base made of commands needs its length: a snapshot marks its own end.
            Some(_) => target.add_base(&settings.append_filename, "aof", Some(base_len)),
        };
        let base_path = settings.aof_path(&base.name);
        let mut steps = self.dir_steps(settings);
        steps.extend(self.marker_steps(target.base_seq, settings));
        if self.state != State::On {
            steps.extend(self.stray_steps(settings, outbox));
        }
        steps.push((
            AofStep::RenameBase,
            DiskRequest::Rename {
                from,
                to: base_path.clone(),
            },
        ));
        let mut increment_path = None;
        if let Some(appender) = self
            .appender
            .as_ref()
            .filter(|_| self.state == State::Waiting)
        {
            let to = settings.aof_path(&target.add_increment(&settings.append_filename).name);
            let from = appender.path.clone();
            // Loading treats an increment that no manifest lists as damage, unless a newer base exists: so rename the
            // base first.
            steps.push((AofStep::SyncFiles, sync_dir(settings)));
            steps.push((
                AofStep::RenameIncrement,
                DiskRequest::Rename {
                    from,
                    to: to.clone(),
                },
            ));
            increment_path = Some(to);
        }
        target.retire_increments(usize::from(self.state != State::Off));
        // Sync the directory first: the names must be durable before a manifest lists them.
        steps.push((AofStep::SyncFiles, sync_dir(settings)));
        steps.extend(manifest_steps(settings, &target));
        self.start_chain(
            Purpose::Switch {
                target,
                base_path,
                base_len,
                increment_path,
            },
            steps,
            outbox,
        );
    }

    pub(super) fn on_base(&mut self, wait: StreamWait, result: Answer, outbox: &mut Outbox) {
        let Some(rewrite) = &mut self.rewrite else {
            return;
        };
        let Some(base) = &mut rewrite.base else {
            return;
        };
        match base.on_disk(wait, result) {
            StreamProgress::Going => {}
            StreamProgress::Finished => {
                rewrite.base_len = base.len;
                rewrite.base = None;
            }
            StreamProgress::Failed(op, error) => {
                outbox.warn(match op {
                    StreamOp::Open => format!(
                        "Opening the temp file for AOF rewrite in rewriteAppendOnlyFile(): {}",
                        error.message
                    ),
                    _ => format!(
                        "Write error writing append only file on disk: {}",
                        error.message
                    ),
                });
                rewrite.base_error = Some(error.message);
            }
        }
    }
}
