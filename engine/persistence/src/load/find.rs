//! Finds the files to load, and their sizes.

use super::super::chain::{Chain, Progress};
use super::super::manifest::{Entry, ManifestError};
use super::super::order::Order;
use super::super::outbox::{Answer, Outbox, Ticket};
use super::super::policy::LOCK_TIMEOUT_MS;
use super::super::{Settings, aof, file, lock};
use super::refuse::{no_length, remedies, unreadable_log, unreadable_snapshot};
use super::{File, Kind, Load, MAX_MANIFEST, Source, Stage, Upgrade};
use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec;
use alloc::vec::Vec;
use reprise_base::face::{DiskError, DiskErrorKind, DiskReply, DiskRequest, LogLevel, Now};

impl Load {
    /// Locks the files before reading them: another server may be writing to them.
    pub(super) fn lock(&mut self, settings: &Settings, outbox: &mut Outbox) {
        if settings.is_cache() && settings.db_filename.is_empty() {
            self.order.log_is_foreign = true;
            return match self.preloads(settings) {
                true => self.begin_preload(settings, outbox),
                false => self.finish(outbox),
            };
        }
        if !self.append_only {
            return self.lock_snapshot(settings, outbox);
        }
        let path = settings.append_dirname.clone();
        self.ask(Stage::MakeDir, DiskRequest::MakeDir { path }, outbox);
    }

    pub(super) fn on_dir_made(&mut self, result: Answer, settings: &Settings, outbox: &mut Outbox) {
        if let Err(error) = result {
            let text = aof::dir_failure(settings, &error.message);
            return self.refuse([text, settings.unwritable_advice()], outbox);
        }
        self.ask(Stage::Lock, lock::lock_aof(settings), outbox);
    }

    pub(super) fn on_lock(&mut self, result: Answer, settings: &Settings, outbox: &mut Outbox) {
        match lock::judge(result, settings, outbox) {
            Ok(_) => {
                self.locked = true;
                self.lock_snapshot(settings, outbox);
            }
            Err(error) => self.refuse([lock::refusal(settings, &error.message)], outbox),
        }
    }

    fn lock_snapshot(&mut self, settings: &Settings, outbox: &mut Outbox) {
        if settings.save_points.is_empty() || !self.chooses {
            return self.list_dir(settings, outbox);
        }
        let name = &settings.db_filename;
        let request = lock::lock_snapshot(file::SNAPSHOT_LOCK, name, LOCK_TIMEOUT_MS);
        self.ask(Stage::LockSnapshot, request, outbox);
    }

    pub(super) fn on_snapshot_lock(
        &mut self,
        result: Answer,
        settings: &Settings,
        outbox: &mut Outbox,
    ) {
        if let Err(error) = result {
            let (name, why) = (&settings.db_filename, error.message);
            if error.kind == DiskErrorKind::Locked {
                return self.refuse([lock::snapshot_refusal(name, settings, &why)], outbox);
            }
            outbox.warn(format!(
                "Can't lock {name}.lock: {why}. Make sure that this server can write to {}, and that no other uses {name}.",
                settings.dir
            ));
        }
        self.list_dir(settings, outbox);
    }

    pub(super) fn list_dir(&mut self, settings: &Settings, outbox: &mut Outbox) {
        let path = settings.append_dirname.clone();
        self.ask(Stage::ListDir, DiskRequest::List { path }, outbox);
    }

    pub(super) fn on_listed(&mut self, result: Answer, settings: &Settings, outbox: &mut Outbox) {
        let dir = &settings.append_dirname;
        self.names = match result {
            Ok(DiskReply::Names(names)) => Some(names),
            // (A cache needs none of the files, and another user's are not for it.)
            Err(error) if error.kind == DiskErrorKind::Denied && settings.is_cache() => None,
            Err(error) if error.kind != DiskErrorKind::NotFound => {
                return self.refuse(
                    [format!(
                        "Can't open the append-only dir {dir}: {}",
                        error.message
                    )],
                    outbox,
                );
            }
            _ => None,
        };
        let manifest = format!("{}.manifest", settings.append_filename);
        let names = self.names.as_deref().unwrap_or_default();
        let has_manifest = names.contains(&manifest);
        if self.chooses {
            self.order = Order::read(names, settings);
        }
        if self.chooses && !self.append_only {
            self.order.log_is_foreign = self.log_is_in_use || !self.may_own_log(settings);
            if has_manifest && self.order.log_is_foreign {
                outbox.notice(format!(
                    "The append-only file in {dir} belongs to another server, and is not loaded"
                ));
            } else if has_manifest && !self.has_claimed_log {
                return self.claim_log(settings, outbox);
            }
        }
        if has_manifest {
            self.stage = Stage::OpenManifest;
            return self.open(&settings.manifest_path(), outbox);
        }
        outbox.log(
            LogLevel::Debug,
            match self.names {
                Some(_) => format!("The AOF manifest file {manifest} doesn't exist"),
                None => format!("The AOF directory {dir} doesn't exist"),
            },
        );
        self.manifest_known(settings, outbox);
    }

    pub(super) fn on_manifest_open(
        &mut self,
        result: Answer,
        settings: &Settings,
        outbox: &mut Outbox,
    ) {
        match result {
            Ok(DiskReply::Opened { len }) if len <= MAX_MANIFEST => {
                self.ask(
                    Stage::ReadManifest,
                    DiskRequest::Read {
                        file: file::LOAD,
                        offset: 0,
                        len: len as u32,
                    },
                    outbox,
                );
            }
            Ok(_) => {
                let reason = "The AOF manifest file contains too long line";
                self.refuse_manifest(ManifestError { line: None, reason }, settings, outbox);
            }
            Err(error) => {
                let path =
                    (self.preload.as_ref()).map_or(settings.manifest_path(), |it| it.path.clone());
                let why = error.message;
                let text = format!(
                    "Fatal error: can't open the AOF manifest file {path} for reading: {why}"
                );
                self.refuse([text], outbox);
            }
        }
    }

    pub(super) fn manifest_known(&mut self, settings: &Settings, outbox: &mut Outbox) {
        if let Some(preload) = &self.preload {
            return self.list_preloaded(&preload.path.clone(), outbox);
        }
        match self.chooses {
            true => self.begin_survey(settings, outbox),
            false => self.load_configured(settings, outbox),
        }
    }

    /// Loads the append-only file if `self.append_only` is set, else the snapshot.
    pub(super) fn load_configured(&mut self, settings: &Settings, outbox: &mut Outbox) {
        if self.preloads(settings) {
            return self.begin_preload(settings, outbox);
        }
        if self.append_only {
            self.stage = Stage::OpenOldStyle;
            return self.open(&settings.append_filename, outbox);
        }
        self.find_snapshot(settings, outbox);
    }

    fn find_snapshot(&mut self, settings: &Settings, outbox: &mut Outbox) {
        let name = self.backup.take().unwrap_or(settings.db_filename.clone());
        self.find_file(name, outbox);
    }

    /// Loads a single file.
    pub(super) fn find_file(&mut self, name: String, outbox: &mut Outbox) {
        self.files = vec![File::new(&name, name.clone(), Kind::Base)];
        self.ask_size(0, outbox);
    }

    /// Opens the file with this index, for its size.
    pub(super) fn ask_size(&mut self, index: usize, outbox: &mut Outbox) {
        self.stage = Stage::Size(index);
        self.open(&self.files[index].path, outbox);
    }

    /// There is no append-only file from before Redis 7, or it cannot be read. The latter is refused: starting
    /// without it would lose the data.
    pub(super) fn on_no_old_style(
        &mut self,
        error: DiskError,
        settings: &Settings,
        outbox: &mut Outbox,
    ) {
        if error.kind == DiskErrorKind::NotFound || !self.wants_old_style(settings) {
            return self.list_files(settings, outbox);
        }
        let text = unreadable_log(&settings.append_filename, &error.message);
        self.refuse([text], outbox);
    }

    /// Whether an append-only file from before Redis 7 could hold the data: there is no manifest yet, or an upgrade
    /// was interrupted.
    pub(super) fn wants_old_style(&self, settings: &Settings) -> bool {
        let name = &settings.append_filename;
        let inside = self
            .names
            .as_ref()
            .is_some_and(|names| names.contains(name));
        let interrupted = self.manifest.increments.is_empty()
            && self
                .manifest
                .base
                .as_ref()
                .is_some_and(|base| base.name == *name)
            && !inside;
        self.names.is_none() || self.manifest.is_empty() || interrupted
    }

    /// An append-only file from before Redis 7 exists in the working directory: checks whether to upgrade it.
    pub(super) fn on_old_style(&mut self, settings: &Settings, outbox: &mut Outbox) {
        if !self.wants_old_style(settings) {
            return self.list_files(settings, outbox);
        }
        let name = &settings.append_filename;
        if self.chooses && !settings.append_only {
            // This server will not write to it, so it stays where it is.
            return self.find_file(name.clone(), outbox);
        }
        self.manifest.base = Some(Entry {
            name: name.clone(),
            seq: 1,
            bytes: None,
        });
        self.manifest.base_seq = 1;
        let dir = &settings.append_dirname;
        let sync_dirs = [dir.clone(), ".".to_string()];
        let mut steps = vec![
            (Upgrade::MakeDir, DiskRequest::MakeDir { path: dir.clone() }),
            (
                Upgrade::MakeDir,
                DiskRequest::SyncDir {
                    path: ".".to_string(),
                },
            ),
        ];
        let manifest = aof::manifest_requests(settings, &self.manifest);
        steps.extend(manifest.map(|request| (Upgrade::Manifest, request)));
        let rename = DiskRequest::Rename {
            from: name.clone(),
            to: settings.aof_path(name),
        };
        steps.push((Upgrade::Move, rename));
        steps.extend(sync_dirs.map(|path| (Upgrade::Move, DiskRequest::SyncDir { path })));
        self.stage = Stage::Upgrade(Chain::start(steps, Ticket::LoadStep, outbox));
    }

    pub(super) fn on_upgrade(
        &mut self,
        mut chain: Chain<Upgrade>,
        result: Answer,
        settings: &Settings,
        outbox: &mut Outbox,
    ) {
        let (name, dir) = (&settings.append_filename, &settings.append_dirname);
        match chain.on_disk(&result, Ticket::LoadStep, outbox) {
            Progress::Going => self.stage = Stage::Upgrade(chain),
            Progress::Done => {
                outbox.notice(format!(
                    "Successfully migrated an old-style AOF file ({name}) into the AOF directory ({dir})."
                ));
                self.list_files(settings, outbox);
            }
            Progress::Failed(step, error) => {
                let why = error.message;
                let text = match step {
                    Upgrade::MakeDir => aof::dir_failure(settings, &why),
                    Upgrade::Manifest => {
                        format!(
                            "Error trying to write the temporary AOF manifest file temp-{name}.manifest: {why}"
                        )
                    }
                    Upgrade::Move => format!(
                        "Error trying to move the old AOF file {name} into dir {dir}: {why}"
                    ),
                };
                self.refuse([text], outbox);
            }
        }
    }

    /// The files that the manifest lists, in order.
    pub(super) fn listed_files(
        &mut self,
        file: impl Fn(&String, Kind) -> File,
        outbox: &mut Outbox,
    ) -> Vec<File> {
        self.drop_after_durable_end(outbox);
        let increment = |entry: &Entry| file(&entry.name, Kind::Increment(entry.seq));
        let base = self.manifest.base.iter().map(|e| file(&e.name, Kind::Base));
        base.chain(self.manifest.increments.iter().map(increment))
            .collect()
    }

    pub(super) fn list_files(&mut self, settings: &Settings, outbox: &mut Outbox) {
        let file = |name: &String, kind| File::new(name, settings.aof_path(name), kind);
        let mut files = self.listed_files(file, outbox);
        files.extend(
            (self.unlisted_increments(settings).iter()).map(|name| file(name, Kind::Unlisted)),
        );
        self.files = files;
        match self.files.first() {
            None if self.source == Source::Configured => {
                // `appendonly` was switched on in the configuration file. Starting empty would be dangerous, since
                // the next save would overwrite the existing snapshot.
                (self.append_only, self.snapshot_fallback) = (false, settings.append_only);
                self.find_snapshot(settings, outbox);
            }
            None => self.finish(outbox),
            Some(_) => self.ask_size(0, outbox),
        }
    }

    /// After a failed sync the log ends at the last durable byte of that increment (see `manifest`): later increments
    /// become history.
    fn drop_after_durable_end(&mut self, outbox: &mut Outbox) {
        let increments = &mut self.manifest.increments;
        let Some(last) = increments.iter().position(|entry| entry.bytes.is_some()) else {
            return;
        };
        let later: Vec<Entry> = increments.drain(last + 1..).collect();
        let unsure = &increments[last].name;
        outbox.warn(format!(
            "A write or sync of {unsure} had failed, and no rewrite has succeeded since: what came after its last good sync is \
             left out, with {} later files",
            later.len()
        ));
        self.manifest.history.extend(later);
    }

    /// The files of a kind whose number is above `than`, each with that number.
    pub(super) fn newer_files(
        &self,
        settings: &Settings,
        kind: &str,
        than: u64,
    ) -> Vec<(u64, String)> {
        let (head, tail) = (format!("{}.", settings.append_filename), format!(".{kind}"));
        let numbered = |name: &String| {
            let seq = name.strip_prefix(&head)?.strip_suffix(&tail)?;
            let seq = seq.parse().ok().filter(|seq| *seq > than)?;
            Some((seq, name.clone()))
        };
        self.names.iter().flatten().filter_map(numbered).collect()
    }

    /// Whether there is a base with a higher number than this.
    pub(super) fn has_base_after(&self, seq: u64, settings: &Settings) -> bool {
        let has = |kind| !self.newer_files(settings, kind, seq).is_empty();
        has("base.rdb") || has("base.aof")
    }

    /// The names of all increments that the manifest does not list.
    pub(crate) fn stray_increments(&self, settings: &Settings) -> BTreeSet<String> {
        let found = self.newer_files(settings, "incr.aof", 0).into_iter();
        let names = found.map(|(_, name)| name);
        names.filter(|name| !self.manifest.lists(name)).collect()
    }

    /// Increments newer than those in the manifest; none if there is a newer base, too (see `load`).
    fn unlisted_increments(&mut self, settings: &Settings) -> Vec<String> {
        let found = self.newer_files(settings, "incr.aof", self.manifest.increment_seq);
        if self.has_base_after(self.manifest.base_seq, settings) {
            // The next rewrite replaces that base. By then the manifest must list a newer increment than these.
            let seqs = found.iter().map(|(seq, _)| *seq);
            if let Some(newest) = seqs.filter(|seq| *seq < i64::MAX as u64).max() {
                self.manifest.increment_seq = newest;
            }
            return Vec::new();
        }
        let names = found.into_iter().map(|(_, name)| name);
        let is_history = |name: &String| self.manifest.history.iter().any(|old| old.name == *name);
        names.filter(|name| !is_history(name)).collect()
    }

    pub(super) fn on_size(&mut self, index: usize, result: Answer, outbox: &mut Outbox) {
        match result {
            Ok(DiskReply::Opened { len }) => {
                self.files[index].len = len;
                self.figures.total_bytes += len;
                self.close(Stage::CloseSized(index), outbox);
            }
            Err(error)
                if !self.append_only
                    && self.source != Source::Snapshot
                    && self.preload.is_none()
                    && (error.kind == DiskErrorKind::NotFound
                        || error.kind == DiskErrorKind::Denied && self.dir_is_forbidden) =>
            {
                self.files.clear();
                self.finish(outbox);
            }
            Err(error) if !self.append_only => {
                self.refuse([unreadable_snapshot(&error.message)], outbox);
            }
            Err(error) => {
                let text = no_length(&self.files[index].name, &error.message);
                self.refuse([text], outbox);
            }
            Ok(_) => self.refuse(["Unexpected answer of the disk".into()], outbox),
        }
    }

    pub(super) fn size_next(
        &mut self,
        now: Now,
        index: usize,
        settings: &Settings,
        outbox: &mut Outbox,
    ) {
        if index < self.files.len() {
            return self.ask_size(index, outbox);
        }
        let stray = |file: &&File| file.kind == Kind::Unlisted && file.len > 0;
        if let Some(stray) = self.files.iter().find(stray) {
            let text = format!(
                "The AOF manifest does not name {}, which is newer than all that it names and has data. If the manifest is \
                 right, move that file away.",
                stray.name
            );
            return self.refuse([text], outbox);
        }
        let base = self.manifest.base.as_ref().and_then(|base| base.bytes);
        if let (Some(bytes), Some(file)) = (base.filter(|_| self.append_only), self.files.first())
            && file.len != bytes
        {
            let text = format!(
                "The append only file {} has {} bytes and had {bytes} when it was written: it was cut short or changed. \
                 {}",
                file.name,
                file.len,
                remedies(settings)
            );
            return self.refuse([text], outbox);
        }
        self.files.retain(|file| file.kind != Kind::Unlisted);
        if self.snapshot_fallback && self.preload.is_none() {
            outbox.notice(format!(
                "{}: it will begin with the data of {}",
                match self.manifest.is_empty() {
                    true => "There is no append-only file yet",
                    false => "The append-only file is older than the snapshot",
                },
                self.files.first().map_or("", |file| file.name.as_str())
            ));
        }
        self.limit_to_durable_end();
        self.open_current(now, outbox);
    }

    /// Reads the last increment only up to its last durable byte (see `manifest`). The file may also be shorter: an
    /// earlier start may have truncated an incomplete command and ended before it updated the manifest.
    fn limit_to_durable_end(&mut self) {
        let last = self.manifest.increments.last();
        let Some((sure, name)) = last.and_then(|entry| Some((entry.bytes?, &entry.name))) else {
            return;
        };
        let mut files = self.files.iter_mut().filter(|_| self.append_only);
        if let Some(file) = files.find(|file| file.name == *name && file.len > sure) {
            file.full_len = Some(file.len);
            file.len = sure;
        }
    }
}
