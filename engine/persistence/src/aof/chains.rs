//! What happens when a chain of disk operations succeeds or fails.

use super::super::appender::{Appender, Verdict};
use super::super::chain::{Chain, Progress};
use super::super::manifest::Manifest;
use super::super::outbox::{Action, Answer, Outbox, Ticket};
use super::super::policy::{Failure, RETRY_MS, Remedy, remedy};
use super::super::{Settings, file, lock};
use super::steps::{AofStep, Purpose, failure_text, file_name, manifest_steps, sync_dir};
use super::{Aof, PreparedIncrement, Stage, State, Wait};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::mem;
use reprise_base::face::{DiskError, DiskErrorKind, DiskReply, DiskRequest, FileId, Now};

/// Treats "not found" as success when removing a file, or moving it aside.
fn ignore_not_found(result: Answer) -> Answer {
    match result {
        Err(error) if error.kind == DiskErrorKind::NotFound => Ok(DiskReply::Done),
        other => other,
    }
}

/// Closes and removes a new increment whose rewrite has failed or was aborted.
fn discard_increment(file: FileId, path: String, outbox: &mut Outbox) {
    outbox.close(file);
    outbox.remove(path);
}

impl Aof {
    pub(super) fn start_chain(
        &mut self,
        purpose: Purpose,
        steps: impl IntoIterator<Item = (AofStep, DiskRequest)>,
        outbox: &mut Outbox,
    ) {
        let chain = Chain::start(steps, Ticket::Aof(Wait::Chain), outbox);
        self.chain = Some((purpose, chain));
    }

    pub(super) fn on_chain(
        &mut self,
        now: Now,
        result: Answer,
        settings: &Settings,
        outbox: &mut Outbox,
    ) -> Verdict {
        let Some((purpose, mut chain)) = self.chain.take() else {
            return Verdict::Fine;
        };
        let result = match chain.current() {
            Some(AofStep::Lock) => lock::judge(result, settings, outbox),
            Some(AofStep::RemoveHistory | AofStep::MoveStray) => ignore_not_found(result),
            _ => result,
        };
        let verdict = match chain.on_disk(&result, Ticket::Aof(Wait::Chain), outbox) {
            Progress::Going => {
                self.chain = Some((purpose, chain));
                Verdict::Fine
            }
            Progress::Done => {
                (self.dir_made, self.locked) = (true, true);
                self.dir_error = None;
                self.chain_done(now, purpose, settings, outbox);
                Verdict::Fine
            }
            Progress::Failed(step, error) => {
                self.chain_failed(now, purpose, step, error, settings, outbox)
            }
        };
        if self.lock_requested && self.chain.is_none() {
            self.lock(settings, outbox);
        }
        verdict
    }

    pub(super) fn chain_done(
        &mut self,
        now: Now,
        purpose: Purpose,
        settings: &Settings,
        outbox: &mut Outbox,
    ) {
        match purpose {
            Purpose::Start {
                target,
                file,
                path,
                offset,
                created,
                last,
                before_last,
            } => {
                let len = if created { 0 } else { last };
                self.settled_bytes = self.settled_bytes.saturating_sub(len);
                let name = file_name(&path);
                let verb = if created { "Creating" } else { "Opening" };
                outbox.notice(format!("{verb} AOF incr file {name} on server start"));
                let mut appender = Appender::new(file, path, len, offset, self.inherited_db, now);
                appender.follows = before_last;
                self.appender = Some(appender);
                self.manifest = target;
                self.state = State::On;
                self.prove_manifest(settings, outbox);
                outbox.push(Action::Ready);
                self.clean_up(settings, outbox);
            }
            Purpose::Rotate { target, file, path } => {
                self.manifest = target;
                if self.rewrite.is_none() {
                    return discard_increment(file, path, outbox);
                }
                let prepared = PreparedIncrement { file, path };
                self.begin_increment(now, prepared, outbox);
            }
            Purpose::Prepare { target, file, path } => {
                self.manifest = target;
                if self.state != State::On {
                    // The append-only file was switched off or restarted meanwhile.
                    return outbox.close(file);
                }
                self.prepared = Some(PreparedIncrement { file, path });
                if self.scheduled {
                    outbox.push(Action::WantRewrite);
                }
            }
            Purpose::Switch {
                target,
                base_path,
                base_len,
                increment_path,
            } => {
                self.switched(now, target, base_len, increment_path, outbox);
                self.prove_manifest(settings, outbox);
                let name = file_name(&base_path);
                outbox.notice(format!(
                    "Successfully renamed the temporary AOF base file {} into {name}",
                    settings.temp_base_path()
                ));
                outbox.notice("Background AOF rewrite finished successfully".into());
                self.clean_up(settings, outbox);
            }
            Purpose::Cut(appender) => self.appender = Some(*appender),
            Purpose::Manifest { target } => self.manifest = target,
            Purpose::Lock => {}
        }
    }

    /// Makes sure that a start would notice the loss of the manifest, which is durable now.
    fn prove_manifest(&mut self, settings: &Settings, outbox: &mut Outbox) {
        let base_seq = self.manifest.base_seq;
        // A log that a start has created with an empty base has no data but the writes in its increment.
        let has_only_writes = base_seq == 1 && self.figures.rewrites == 0;
        if !self.order.proves_manifest(has_only_writes) {
            self.order.prove_manifest(base_seq, settings, outbox);
        }
    }

    /// Continues the journal in an empty increment, from the offset of the rewrite, which then writes its base.
    pub(super) fn begin_increment(
        &mut self,
        now: Now,
        PreparedIncrement { file, path }: PreparedIncrement,
        outbox: &mut Outbox,
    ) {
        let Some(rewrite) = &mut self.rewrite else {
            return;
        };
        rewrite.stage = Stage::Base;
        let (at, db) = (rewrite.at, rewrite.db);
        let name = file_name(&path);
        outbox.notice(format!(
            "Creating AOF incr file {name} on background rewrite"
        ));
        if let Some(old) = &mut self.appender {
            self.old_sync_error = self.old_sync_error.take().or(old.sync_error.take());
        }
        let follows = self.appender.as_ref().and_then(Appender::before_next);
        let last_sync_ms = self.appender.as_ref().map(|old| old.last_sync_ms);
        self.close_appender(outbox);
        let mut appender = Appender::new(file, path, 0, at, db.or(self.inherited_db), now);
        appender.follows = follows;
        // Bytes journaled since `at` have been waiting for a sync already.
        appender.last_sync_ms = last_sync_ms.unwrap_or(appender.last_sync_ms);
        self.appender = Some(appender);
    }

    pub(super) fn switched(
        &mut self,
        now: Now,
        target: Manifest,
        base_len: u64,
        increment_path: Option<String>,
        outbox: &mut Outbox,
    ) {
        // (`appendonly` may have changed since the switch began.)
        if target.increments.is_empty() || increment_path.is_some() {
            self.strays.clear();
        }
        self.manifest = target;
        (self.order.log_is_foreign, self.order.log_end) = (false, None);
        (self.old_sync_error, self.first_base_error) = (None, None);
        self.settled_bytes = base_len;
        let rewrite = self.rewrite.take();
        if let (Some(path), Some(appender)) = (increment_path, &mut self.appender) {
            appender.path = path;
        }
        if self.state == State::Waiting && self.appender.is_some() {
            self.state = State::On;
        }
        self.figures.base_size = self.current_size();
        self.figures.consecutive_failures = 0;
        self.figures.last_rewrite_failed = false;
        if let Some(rewrite) = rewrite {
            self.figures.last_rewrite_ms = Some(now.mono_ms() - rewrite.started_ms);
            outbox.push(Action::RewriteDone);
        }
        if mem::take(&mut self.first_base_from_snapshot) {
            outbox.push(Action::Ready);
        }
    }

    pub(super) fn chain_failed(
        &mut self,
        now: Now,
        purpose: Purpose,
        step: AofStep,
        error: DiskError,
        settings: &Settings,
        outbox: &mut Outbox,
    ) -> Verdict {
        outbox.warn(failure_text(step, &purpose, settings, &error.message));
        if let Purpose::Cut(appender) = purpose {
            outbox.close(appender.file);
            self.rebase(appender.written, outbox);
            return Verdict::Fine;
        }
        if let Purpose::Lock = purpose {
            self.lock_refusal = Some(failure_text(step, &purpose, settings, &error.message));
            self.scheduled = false;
            return Verdict::Fine;
        }
        if error.kind == DiskErrorKind::Denied
            && (self.state == State::Starting || self.first_base_from_snapshot)
        {
            outbox.warn(settings.unwritable_advice());
        }
        if let Purpose::Start { .. } = purpose {
            self.appender = None;
            outbox.push(Action::LoadFailed);
            return Verdict::Fine;
        }
        if matches!(
            step,
            AofStep::OpenManifest
                | AofStep::WriteManifest
                | AofStep::SyncManifest
                | AofStep::RenameManifest
        ) {
            outbox.close(file::MANIFEST);
            outbox.remove(settings.temp_manifest_path());
        }
        // After the manifest's rename its files must stay, even if a retry of the directory sync fails at an earlier
        // step.
        if step == AofStep::SyncDir || self.dir_error.is_some() {
            let promised = self.state == State::On && !self.is_in_group;
            if remedy(Failure::DirSync, settings.fsync, promised) == Remedy::Exit {
                return Verdict::Fatal;
            }
            self.dir_error = Some(error.message);
            self.retry = Some((now.mono_ms() + RETRY_MS, purpose));
            return Verdict::Fine;
        }
        match purpose {
            Purpose::Rotate { file, path, .. } => {
                discard_increment(file, path, outbox);
            }
            Purpose::Prepare { file, path, .. } => {
                discard_increment(file, path, outbox);
                // If the append-only file was restarted meanwhile, its first rewrite is still needed.
                self.scheduled &= self.state != State::On;
                self.count_failure(outbox);
                return Verdict::Fine;
            }
            Purpose::Switch {
                mut target,
                base_path,
                increment_path,
                ..
            } => {
                // Loading treats an increment that no manifest lists as damage, unless a newer base exists (see
                // `load`). So remove the increment first and leave the base: the next one overwrites it. The removal
                // may fail, too.
                if increment_path.is_some() {
                    (self.strays).extend(target.increments.pop().map(|entry| entry.name));
                }
                // Until the strays have been moved, a base of that name is the one that they came with.
                let may_have_strays = matches!(
                    step,
                    AofStep::MakeDir | AofStep::Mark | AofStep::MoveStray | AofStep::Lock
                );
                let renamed = increment_path.or((!may_have_strays).then_some(base_path));
                for path in [settings.temp_base_path()].into_iter().chain(renamed) {
                    outbox.remove(path);
                }
                outbox.disk(sync_dir(settings), Ticket::Nobody);
            }
            Purpose::Start { .. } | Purpose::Cut(_) | Purpose::Manifest { .. } | Purpose::Lock => {}
        }
        self.fail_rewrite(now, error.message, outbox);
        Verdict::Fine
    }

    /// Deletes the files that the current base replaced, once the manifest that lists them as history is durable.
    /// They must stay listed until their removal is durable: an unlisted increment counts as damage.
    pub(super) fn clean_up(&mut self, settings: &Settings, outbox: &mut Outbox) {
        if self.keeps_history || self.manifest.history.is_empty() || self.chain.is_some() {
            return;
        }
        let mut target = self.manifest.clone();
        let mut steps = Vec::new();
        for entry in target.history.drain(..) {
            outbox.notice(format!(
                "Removing the history file {} in the background",
                entry.name
            ));
            let path = settings.aof_path(&entry.name);
            steps.push((AofStep::RemoveHistory, DiskRequest::Remove { path }));
        }
        steps.push((AofStep::SyncFiles, sync_dir(settings)));
        steps.extend(manifest_steps(settings, &target));
        self.start_chain(Purpose::Manifest { target }, steps, outbox);
    }
}
