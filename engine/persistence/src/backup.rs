//! BACKUP: an append-only file of its own in `backupdirname`, which ends when the operator seals it.
//!
//! ```text
//! START ─ list the directory ─ pending ─ write a snapshot as the base, and the journal from there on as the increment
//! SEAL  ─ end the increment ─ write a temporary manifest ─ sync directory ─ rename ─ sync directories
//! ```
//!
//! The backup is one more reader of the snapshot and the journal, so it neither needs the server's append-only file nor holds up
//! its rewrites. No reply waits for its increment. The manifest gets its name last: a crash leaves either a whole backup or
//! none. After an error the files are deleted, which gives a full disk its room back.

mod files;

use super::chain::{Chain, Progress};
use super::outbox::{Action, Answer, Outbox, Ticket};
use super::stream::{StreamProgress, StreamWait};
use super::{Persistence, Settings};
use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use bytes::Bytes;
use core::mem;
use files::{Files, Names, Part};
use reprise_base::face::{ConnId, DiskErrorKind, DiskReply, DiskRequest, Now};
use reprise_base::journal::Journal;

/// What an operator can order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BackupOrder {
    /// Begins a backup.
    Start,
    /// Completes it.
    Seal,
    /// Gives it up before that.
    Abort,
    /// Deletes a sealed one, or what a crash has left.
    Cleanup,
}

/// The reply to BACKUP STATUS and BACKUP LIST.
#[derive(Debug)]
pub struct BackupStatus<'a> {
    /// The state, as Redis names it.
    pub state: &'static str,
    /// Why it has failed; otherwise empty.
    pub error: &'a str,
    /// When the snapshot began, in Unix seconds; 0 before that.
    pub start_s: u64,
    /// When it was sealed, in Unix seconds; 0 before that.
    pub end_s: u64,
    /// The files that are complete.
    pub paths: Vec<String>,
}

/// Which operation a disk answer belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Wait {
    /// A step of the check of the directory or of the commit, with the number of its backup.
    Step(u32),
    Stream(StreamWait),
    Removal,
}

#[derive(Debug, Default)]
enum Stage {
    #[default]
    Idle,
    Checking(Chain<()>),
    /// Another snapshot has to end first.
    Pending,
    Writing(Box<Files>),
    Committing(Chain<()>),
    Sealed,
    Failed(String),
}

#[derive(Debug, Default)]
pub(super) struct Backup {
    stage: Stage,
    /// Counts backups, so that late answers for an earlier one are ignored.
    number: u32,
    /// Others may wait for the end of what the disk is doing.
    owes_answer: bool,
    /// The client whose order is being carried out, and the error that it is to get.
    asker: Option<ConnId>,
    refusal: Option<String>,
    /// How many answers to removals are missing.
    removals: usize,
    start_s: u64,
    end_s: u64,
}

impl Backup {
    /// Whether the disk is still at work on the last order.
    fn is_busy(&self) -> bool {
        self.removals > 0
            || match &self.stage {
                Stage::Checking(_) | Stage::Committing(_) => true,
                Stage::Writing(files) => files.is_sealing(),
                _ => false,
            }
    }

    fn is_in_progress(&self) -> bool {
        !matches!(self.stage, Stage::Idle | Stage::Sealed | Stage::Failed(_))
    }

    fn files(&mut self) -> Option<&mut Files> {
        match &mut self.stage {
            Stage::Writing(files) => Some(files),
            _ => None,
        }
    }

    fn reset(&mut self, stage: Stage) {
        (self.stage, self.start_s, self.end_s) = (stage, 0, 0);
    }

    fn obey(
        &mut self,
        order: BackupOrder,
        settings: &Settings,
        outbox: &mut Outbox,
    ) -> Result<(), &'static str> {
        let is_in_progress = self.is_in_progress();
        match (order, &mut self.stage) {
            _ if settings.backup_dirname == settings.append_dirname => {
                return Err("backupdirname must differ from appenddirname");
            }
            (BackupOrder::Start, Stage::Sealed) => {
                return Err("A sealed backup exists, CLEANUP it first");
            }
            (BackupOrder::Start, _) if is_in_progress => {
                return Err("A backup is already in progress, ABORT it first");
            }
            (BackupOrder::Start, _) => {
                self.number += 1;
                let path = || settings.backup_dirname.clone();
                let steps = [
                    DiskRequest::MakeDir { path: path() },
                    DiskRequest::List { path: path() },
                ];
                let chain = self.chain(steps, outbox);
                self.reset(Stage::Checking(chain));
            }
            (BackupOrder::Seal, Stage::Writing(files)) if files.has_base() => files.seal(),
            (BackupOrder::Seal, _) => {
                return Err("No backup ready to seal (must be in the incrementing state)");
            }
            (BackupOrder::Abort, _) if !is_in_progress => return Err("No backup in progress"),
            (BackupOrder::Abort, _) => self.fail("aborted by user".into(), settings, outbox),
            (BackupOrder::Cleanup, _) if is_in_progress => return Err("Backup is in progress"),
            (BackupOrder::Cleanup, _) => self.clean_up(settings, outbox),
        }
        Ok(())
    }

    fn chain<const N: usize>(&self, steps: [DiskRequest; N], outbox: &mut Outbox) -> Chain<()> {
        let ticket = Ticket::Backup(Wait::Step(self.number));
        Chain::start(steps.map(|step| ((), step)), ticket, outbox)
    }

    pub(super) fn on_disk(
        &mut self,
        now: Now,
        wait: Wait,
        result: Answer,
        settings: &Settings,
        outbox: &mut Outbox,
    ) {
        let dir = &settings.backup_dirname;
        let error = match (wait, &mut self.stage) {
            (Wait::Removal, _) => {
                self.removals -= 1;
                if let Some(error) = result.err().filter(|it| it.kind != DiskErrorKind::NotFound) {
                    let text = format!("Can't delete the files in {dir}: {}", error.message);
                    outbox.warn(format!("BACKUP: {text}"));
                    self.refusal.get_or_insert(text);
                }
                None
            }
            (Wait::Stream(wait), Stage::Writing(files)) => {
                match files.on_disk(wait, result, settings, outbox) {
                    StreamProgress::Going => None,
                    StreamProgress::Finished => {
                        self.commit(settings, outbox);
                        None
                    }
                    StreamProgress::Failed(_, error) => Some(error),
                }
            }
            (Wait::Step(number), Stage::Checking(chain) | Stage::Committing(chain))
                if number == self.number =>
            {
                match chain.on_disk(&result, Ticket::Backup(wait), outbox) {
                    Progress::Going => None,
                    Progress::Done => {
                        self.end_chain(now, result, settings, outbox);
                        None
                    }
                    Progress::Failed((), error) => Some(error),
                }
            }
            _ => None,
        };
        if let Some(error) = error {
            let why = format!(
                "Can't write to the backup directory {dir}: {}",
                error.message
            );
            self.refusal = Some(why.clone());
            self.fail(why, settings, outbox);
        }
        self.answer_if_done(outbox);
    }

    fn commit(&mut self, settings: &Settings, outbox: &mut Outbox) {
        let names = Names::of(settings);
        let sync = |path: &str| DiskRequest::SyncDir { path: path.into() };
        let rename = DiskRequest::Rename {
            from: names.path(Part::TempManifest),
            to: names.path(Part::Manifest),
        };
        let dir = &settings.backup_dirname;
        self.stage =
            Stage::Committing(self.chain([sync(dir), rename, sync(dir), sync(".")], outbox));
    }

    fn end_chain(&mut self, now: Now, last: Answer, settings: &Settings, outbox: &mut Outbox) {
        let dir = &settings.backup_dirname;
        self.stage = match last {
            Ok(DiskReply::Names(found)) if found.is_empty() => Stage::Pending,
            Ok(DiskReply::Names(found)) => {
                let names = Names::of(settings);
                let advice = match found.iter().all(|name| names.has(name)) {
                    true => "CLEANUP it first",
                    false => "and has files that CLEANUP does not delete",
                };
                let why = format!("Backup directory {dir} is not empty, {advice}");
                self.refusal = Some(why.clone());
                // (An order in a transaction has had its reply.)
                self.asker.map_or(Stage::Failed(why), |_| Stage::Idle)
            }
            _ => {
                outbox.notice(format!("BACKUP: sealed in {dir}"));
                self.end_s = now.unix_us / 1_000_000;
                Stage::Sealed
            }
        };
    }

    /// Ends a backup that is in progress, and deletes the files that it has written.
    fn fail(&mut self, why: String, settings: &Settings, outbox: &mut Outbox) {
        let has_files = matches!(self.stage, Stage::Writing(_) | Stage::Committing(_));
        self.abandon(why, outbox);
        if has_files {
            self.remove_files(settings, outbox);
        }
    }

    fn abandon(&mut self, why: String, outbox: &mut Outbox) {
        outbox.warn(format!("BACKUP: failed: {why}"));
        if let Stage::Writing(files) = mem::replace(&mut self.stage, Stage::Failed(why)) {
            files.close(outbox);
        }
    }

    fn clean_up(&mut self, settings: &Settings, outbox: &mut Outbox) {
        self.reset(Stage::Idle);
        self.remove_files(settings, outbox);
    }

    /// Only files with our own names are deleted, whatever `backupdirname` points at.
    fn remove_files(&mut self, settings: &Settings, outbox: &mut Outbox) {
        let names = Names::of(settings);
        self.owes_answer = true;
        for path in Part::ALL.map(|part| names.path(part)) {
            self.removals += 1;
            outbox.disk(DiskRequest::Remove { path }, Ticket::Backup(Wait::Removal));
        }
    }

    fn answer_if_done(&mut self, outbox: &mut Outbox) {
        if !self.is_busy() {
            let (asker, refusal) = (self.asker.take(), self.refusal.take());
            if mem::take(&mut self.owes_answer) {
                outbox.push(Action::BackupAnswer(asker, refusal));
            }
        }
    }

    /// The journal does not continue the data any more.
    pub(super) fn interrupt(&mut self, why: &str, settings: &Settings, outbox: &mut Outbox) {
        if self.needed_from().is_some() {
            self.refusal = Some(why.into());
            self.fail(why.into(), settings, outbox);
        }
    }

    /// The journal has dropped its keepalives after this offset.
    pub(super) fn rewind(&mut self, offset: u64, settings: &Settings, outbox: &mut Outbox) {
        if self.files().is_some_and(|files| !files.rewind(offset)) {
            self.interrupt("the replication stream has gone back", settings, outbox);
        }
    }

    /// `dir` has changed: the names now mean other files, and ours stay where they are.
    pub(super) fn leave_dir(&mut self, outbox: &mut Outbox) {
        if self.is_in_progress() {
            self.refusal = Some("dir has changed".into());
            self.abandon("dir has changed".into(), outbox);
            self.answer_if_done(outbox);
        } else {
            self.reset(Stage::Idle);
        }
    }

    pub(super) fn needed_from(&self) -> Option<u64> {
        match &self.stage {
            Stage::Writing(files) => files.needed_from(),
            _ => None,
        }
    }

    pub(super) fn pump(&mut self, journal: &Journal, outbox: &mut Outbox) {
        if let Some(files) = self.files() {
            files.pump(journal, outbox);
        }
    }

    /// Deletes a sealed backup after `backup-sealed-ttl`.
    pub(super) fn tick(&mut self, now: Now, settings: &Settings, outbox: &mut Outbox) {
        let (ttl_s, age_s) = (
            settings.backup_ttl_s,
            (now.unix_us / 1_000_000).saturating_sub(self.end_s),
        );
        // (More than that, since both times are rounded down.)
        if matches!(self.stage, Stage::Sealed) && ttl_s > 0 && age_s > ttl_s {
            outbox.notice("BACKUP: deleting the sealed backup after backup-sealed-ttl".into());
            self.clean_up(settings, outbox);
        }
    }
}

impl Persistence {
    /// Whether the disk is still at work on an order. No other may be given until then.
    pub fn backup_is_busy(&self) -> bool {
        self.backup.is_busy()
    }

    /// Begins to carry out an order, or says why not. [`Action::BackupAnswer`] follows.
    pub fn order_backup(
        &mut self,
        order: BackupOrder,
        asker: Option<ConnId>,
    ) -> Result<(), &'static str> {
        let backup = &mut self.backup;
        if backup.is_busy() {
            return Err("The last BACKUP command is still being carried out");
        }
        backup.obey(order, &self.settings, &mut self.outbox)?;
        (backup.asker, backup.owes_answer) = (asker, true);
        backup.answer_if_done(&mut self.outbox);
        Ok(())
    }

    /// Whether a backup was started, and is neither sealed nor has failed.
    pub fn backup_is_in_progress(&self) -> bool {
        self.backup.is_in_progress()
    }

    /// Whether a backup waits for [`begin_backup`](Persistence::begin_backup).
    pub fn backup_is_pending(&self) -> bool {
        matches!(self.backup.stage, Stage::Pending)
    }

    /// Opens the files of the pending backup, whose base is a snapshot at the end of this journal, which is sealed.
    pub fn begin_backup(&mut self, now: Now, journal: &Journal) {
        let backup = &mut self.backup;
        let files = Files::open(backup.number, journal, &self.settings, &mut self.outbox);
        (backup.stage, backup.start_s) = (Stage::Writing(Box::new(files)), now.unix_us / 1_000_000);
    }

    /// Whether the base of a backup is being written: false after an error.
    pub fn writes_backup_base(&self) -> bool {
        matches!(&self.backup.stage, Stage::Writing(files) if !files.has_base())
    }

    /// Whether that base accepts data now.
    pub fn wants_backup_base(&self) -> bool {
        matches!(&self.backup.stage, Stage::Writing(files) if files.wants_base())
    }

    /// Adds a piece to that base, and completes it with the last.
    pub fn backup_base_chunk(&mut self, piece: Bytes, is_last: bool) {
        if let Some(files) = self.backup.files() {
            files.push_base(piece, is_last, &mut self.outbox);
        }
    }

    /// Gives a backup up that still needs the journal.
    pub fn interrupt_backup(&mut self, why: &str) {
        self.backup.interrupt(why, &self.settings, &mut self.outbox);
    }

    /// The state of the current or last backup.
    pub fn backup_status(&self) -> BackupStatus<'_> {
        let backup = &self.backup;
        let (state, complete, error) = match &backup.stage {
            Stage::Idle => ("idle", 0, ""),
            Stage::Checking(_) | Stage::Pending => ("pending", 0, ""),
            Stage::Writing(files) if !files.has_base() => ("snapshotting", 0, ""),
            Stage::Writing(_) | Stage::Committing(_) => ("incrementing", 1, ""),
            Stage::Sealed => ("sealed", 3, ""),
            Stage::Failed(why) => ("failed", 0, why.as_str()),
        };
        let (names, dir) = (
            Names::of(&self.settings),
            self.settings.dir.trim_end_matches('/'),
        );
        let parts = [Part::Base, Part::Increment, Part::Manifest]
            .into_iter()
            .take(complete);
        BackupStatus {
            state,
            error,
            start_s: backup.start_s,
            end_s: backup.end_s,
            paths: parts
                .map(|part| format!("{dir}/{}", names.path(part)))
                .collect(),
        }
    }
}
