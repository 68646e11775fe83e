//! Switching on and off: opening at startup, `appendonly` at run time, and restarting for a new replication history.

use super::super::order::Extent;
use super::super::outbox::{Action, Outbox};
use super::super::{Settings, file};
use super::steps::{
    AofStep, Purpose, create_increment, empty_snapshot, file_name, manifest_steps, open, sync_dir,
};
use super::{Aof, PreparedIncrement, Sizes, State};
use alloc::string::String;
use alloc::{format, vec};
use bytes::Bytes;
use core::mem;
use reprise_base::face::{DiskRequest, Now, OpenMode};

impl Aof {
    /// Opens the files at startup, after loading. `offset` is the journal offset that the files contain.
    pub(crate) fn open(
        &mut self,
        now: Now,
        offset: u64,
        sizes: Sizes,
        settings: &Settings,
        outbox: &mut Outbox,
    ) {
        (self.settled_bytes, self.figures.base_size) = (sizes.total, sizes.base);
        (self.sealed, self.durable) = (offset, offset);
        if self.state == State::Off {
            // (History files are not deleted: another server may be using them.)
            return outbox.push(Action::Ready);
        }
        let mut target = self.manifest.clone();
        // (Loading has truncated the increment to its last known durable byte.)
        (target.increments.iter_mut()).for_each(|entry| entry.bytes = None);
        let mut steps = self.dir_steps(settings);
        if target.is_empty() {
            let suffix = if settings.aof_use_rdb_preamble {
                "rdb"
            } else {
                "aof"
            };
            let name = target
                .add_base(&settings.append_filename, suffix, None)
                .name
                .clone();
            let bytes = if settings.aof_use_rdb_preamble {
                empty_snapshot(now, settings)
            } else {
                Bytes::new()
            };
            (self.settled_bytes, self.figures.base_size) = (bytes.len() as u64, bytes.len() as u64);
            let (from, to) = (settings.temp_base_path(), settings.aof_path(&name));
            steps.push((AofStep::Base, open(file::BASE, &from, OpenMode::Create)));
            steps.push((
                AofStep::Base,
                DiskRequest::Write {
                    file: file::BASE,
                    data: vec![bytes],
                },
            ));
            steps.push((AofStep::Base, DiskRequest::Sync { file: file::BASE }));
            steps.push((AofStep::Base, DiskRequest::Close { file: file::BASE }));
            steps.push((AofStep::RenameBase, DiskRequest::Rename { from, to }));
            outbox.notice(format!("Creating AOF base file {name} on server start"));
        }
        let file = self.other_file();
        let created = target.increments.is_empty();
        let path = if created {
            let path = settings.aof_path(&target.add_increment(&settings.append_filename).name);
            steps.extend(create_increment(file, &path));
            path
        } else {
            let path = settings.aof_path(&target.increments[target.increments.len() - 1].name);
            steps.push((AofStep::OpenIncrement, open(file, &path, OpenMode::Append)));
            // The loaded data may only have been in the page cache: sync it before it counts as durable.
            steps.push((AofStep::SyncIncrement, DiskRequest::Sync { file }));
            path
        };
        if self.order.lacks_marker() {
            steps.extend(self.marker_steps(0, settings));
        }
        // Sync the directory even if nothing changed: a crashed process may have left names that are not durable yet.
        steps.push((AofStep::SyncFiles, sync_dir(settings)));
        if target != self.manifest || sizes.manifest_is_old {
            steps.extend(manifest_steps(settings, &target));
        }
        self.start_chain(
            Purpose::Start {
                target,
                file,
                path,
                offset,
                created,
                last: sizes.last,
                before_last: sizes.before_last,
            },
            steps,
            outbox,
        );
    }

    /// At startup without any append-only files, when the data came from a snapshot file: a rewrite writes the first
    /// base. No clients are served before that, because their writes would not be in any file.
    pub(crate) fn begin_with_snapshot(&mut self, offset: u64, outbox: &mut Outbox) {
        (self.sealed, self.durable) = (offset, offset);
        self.state = State::Waiting;
        self.scheduled = true;
        self.first_base_from_snapshot = true;
        outbox.push(Action::WantRewrite);
    }

    /// `appendonly yes` at run time: the first rewrite creates the files.
    pub(crate) fn enable(&mut self, snapshotting: bool, settings: &Settings, outbox: &mut Outbox) {
        match self.state {
            State::On | State::Starting | State::Waiting => {}
            State::Closing => self.scheduled = true,
            State::Off => {
                if snapshotting {
                    outbox.warn(
                        "AOF was enabled but there is already another background operation. An AOF background \
                         was scheduled to start when possible."
                            .into(),
                    );
                }
                self.start_first_rewrite(outbox);
                self.lock(settings, outbox);
            }
        }
    }

    /// `dir` was changed: continues in the new directory, beginning with a rewrite. False if that is not possible
    /// now.
    pub(crate) fn change_dir(&mut self, settings: &Settings, outbox: &mut Outbox) -> bool {
        if self.chain.is_some() || self.retry.is_some() {
            self.lock_refusal = Some("The append-only file is being rewritten".into());
            return false;
        }
        self.abort(outbox);
        self.close_prepared(outbox);
        (self.dir_made, self.locked) = (false, false);
        self.order.enter_new_dir(settings);
        if matches!(self.state, State::On | State::Waiting) {
            self.scheduled = true;
            self.lock(settings, outbox);
        }
        true
    }

    /// Locks the files for a waiting CONFIG SET: now, or when the current operation ends.
    pub(super) fn lock(&mut self, settings: &Settings, outbox: &mut Outbox) {
        let steps = self.dir_steps(settings);
        self.lock_requested = self.chain.is_some() && !self.locked;
        if self.chain.is_none() && !steps.is_empty() {
            self.start_chain(Purpose::Lock, steps, outbox);
        }
    }

    pub(crate) fn locking(&self) -> bool {
        self.lock_requested || matches!(self.chain, Some((Purpose::Lock, _)))
    }

    pub(super) fn start_first_rewrite(&mut self, outbox: &mut Outbox) {
        if self.rewriting() {
            outbox.warn(
                "AOF was enabled but there is already an AOF rewriting in background. Stopping background AOF \
                 and starting a rewrite now."
                    .into(),
            );
            self.cancel_rewrite(outbox);
        }
        self.state = State::Waiting;
        self.was_rebased = false;
        self.scheduled = true;
    }

    /// `appendonly no` at run time: makes the journal durable up to `sealed`, then closes the file.
    pub(crate) fn disable(&mut self, sealed: u64, outbox: &mut Outbox) {
        self.sealed = sealed;
        self.scheduled = false;
        self.first_base_error = None;
        self.cancel_rewrite(outbox);
        match (self.state, &mut self.appender) {
            (State::On, Some(appender)) => {
                appender.limit = sealed;
                self.state = State::Closing;
            }
            (State::Closing, _) => {}
            _ => {
                self.remove_first_increment(outbox);
                self.state = State::Off;
            }
        }
    }

    /// The journal restarts at `offset` with another history, after a full synchronisation: the existing files are
    /// obsolete. If on, the append-only file restarts with a rewrite.
    pub(crate) fn rebase(&mut self, offset: u64, outbox: &mut Outbox) {
        let error = self.error().map(String::from);
        self.cancel_rewrite(outbox);
        (self.sealed, self.durable) = (offset, offset);
        self.snapshot_needs = 0;
        self.close_prepared(outbox);
        if self.state == State::Waiting {
            self.remove_first_increment(outbox);
        } else {
            self.close_appender(outbox);
        }
        self.state = match self.state {
            State::Closing if !self.scheduled => State::Off,
            unchanged @ (State::Off | State::Starting) => unchanged,
            _ => State::Waiting,
        };
        self.scheduled = self.state == State::Waiting;
        // Only the new base can show that the disk works again.
        self.first_base_error = error.filter(|_| self.state == State::Waiting);
        self.was_rebased = true;
    }

    pub(super) fn finish_closing(&mut self, settings: &Settings, outbox: &mut Outbox) {
        if self.state != State::Closing || self.chain.is_some() {
            return;
        }
        let Some(appender) = &self.appender else {
            return;
        };
        let given_up = appender.write_error.is_some() && !appender.busy();
        let durable = appender.drained()
            && (appender.synced >= appender.limit || appender.sync_error.is_some());
        if given_up || durable {
            let is_whole = |end: &Extent| !given_up && end.bytes == appender.len;
            self.order.log_end = self.durable_extent().filter(is_whole);
            self.close_prepared(outbox);
            self.close_appender(outbox);
            self.state = State::Off;
            self.old_sync_error = None;
            self.settled_bytes = 0;
            if mem::take(&mut self.scheduled) {
                self.enable(false, settings, outbox);
            }
            self.clean_up(settings, outbox);
        }
    }

    /// Closes the increment prepared for the next rewrite. Its empty file stays.
    fn close_prepared(&mut self, outbox: &mut Outbox) {
        if let Some(PreparedIncrement { file, .. }) = self.prepared.take() {
            outbox.close(file);
        }
    }

    pub(super) fn close_appender(&mut self, outbox: &mut Outbox) {
        if let Some(appender) = self.appender.take() {
            self.settled_bytes += appender.len;
            self.figures.delayed_syncs += appender.delayed_syncs;
            outbox.close(appender.file);
        }
    }

    pub(super) fn remove_first_increment(&mut self, outbox: &mut Outbox) {
        if let Some(appender) = self.appender.take() {
            outbox.close(appender.file);
            let name = file_name(&appender.path);
            outbox.notice(format!(
                "Removing the temp incr aof file {name} in the background"
            ));
            outbox.remove(appender.path);
        }
    }
}
