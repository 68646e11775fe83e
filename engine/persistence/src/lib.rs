//! Append-only file, snapshot file and loading, as a state machine that sends requests to a disk.
//!
//! The engine reports events to [`Persistence`], executes its actions ([`Persistence::poll_action`]), and returns the
//! disk's answers in order ([`Persistence::on_disk`]).
//!
//! ```text
//! start     new ─ begin_load ─ (poll_load … until Action::Loaded) ─ open ─ Action::Ready
//! turn      pump(journal) writes new journal bytes to the file; then replies up to durable_offset() are sent
//! tick      tick(): is a save or a rewrite due?  → Action::WantSave / WantRewrite
//! rewrite   begin_rewrite(at) ─ base_chunk … ─ base_end ─ Action::RewriteDone / RewriteAborted
//! save      begin_save() ─ save_chunk … ─ save_end ─ Action::SaveDone / SaveAborted
//! ```
//!
//! Before writing each piece of a snapshot ask [`Persistence::wants_base`] or [`Persistence::wants_save`], so that
//! the disk sets the pace.
//!
//! Only one server can write to a snapshot or an append-only file: see `lock`. Which of the two is loaded: see `order`.
//!
//! The file formats are those of Redis 7: a snapshot `dump.rdb`, and a multi-part append-only file in its own
//! directory (see `manifest`). Durability guarantees are documented in `aof`, the handling of disk errors in
//! `policy`, and of damaged files in `load`.
#![no_std]

extern crate alloc;

mod aof;
pub mod aof_reader;
mod aof_sum;
mod appender;
mod backup;
mod chain;
mod info;
mod load;
mod lock;
pub mod manifest;
mod order;
mod outbox;
mod policy;
mod recall;
mod received;
mod save;
mod set_aside;
mod stream;
mod synchronised;
mod write_gate;

#[cfg(test)]
pub(crate) mod tests;

pub use aof::FlushState;
pub use aof_reader::{Command, CommandReader, Next};
pub use aof_sum::{is_own_note, read_previous};
pub use backup::{BackupOrder, BackupStatus};
pub use file::LOAD as LOAD_FILE;
pub use info::{AofInfo, Info, LoadingInfo, Walked};
pub use load::READ_AHEAD;
pub use load::{LoadItem, LoadedBacklog, Source};
pub use manifest::{Manifest, ManifestError};
pub use outbox::Action;
pub use received::ReceivedFile;
pub use write_gate::WriteGate;

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use aof::{Aof, State};
use bytes::Bytes;
use core::mem;
use load::Load;
use outbox::{Outbox, Ticket};
use reprise_base::data_type::Types;
use reprise_base::face::{DiskError, DiskReply, Now};
use reprise_base::journal::Journal;
use reprise_base::rdb::{Batch, Decompressed, LoadedReplication, PLAIN_KEYS, Plain};
use save::Save;
use smallvec::SmallVec;

/// The file ids used in disk requests; all are below 0x1_0000.
pub(crate) mod file {
    use reprise_base::face::FileId;

    pub(crate) const MANIFEST: FileId = FileId(1);
    pub(crate) const SNAPSHOT: FileId = FileId(2);
    pub(crate) const BASE: FileId = FileId(3);
    /// The file that is being loaded.
    pub const LOAD: FileId = FileId(4);
    pub(crate) const INCREMENT_A: FileId = FileId::INCREMENTS[0];
    pub(crate) const INCREMENT_B: FileId = FileId::INCREMENTS[1];
    pub(crate) const DIR_LOCK: FileId = FileId(7);
    pub(crate) const AOF_LOCK: FileId = FileId(8);
    /// The lock on the snapshot with which the process has started, and on one that it saves under another name.
    pub(crate) const SNAPSHOT_LOCK: FileId = FileId(0x30);
    pub(crate) const OTHER_SNAPSHOT_LOCK: FileId = FileId(0x31);
    /// The snapshot, while it is identified at startup.
    pub(crate) const SURVEY: FileId = FileId(0x32);
    /// An increment that is synced at startup although it will not be written to.
    pub(crate) const IDLE_INCREMENT: FileId = FileId(0x35);
    /// Markers that a new base, and a new snapshot, create.
    pub(crate) const BASE_MARKER: FileId = FileId(0x33);
    pub(crate) const SNAPSHOT_MARKER: FileId = FileId(0x34);
    /// The current increment, while a part of the journal is read back from it.
    pub(crate) const RECALL: FileId = FileId(0x36);
    /// The base, the increment and the manifest of a backup.
    pub(crate) const BACKUP: [FileId; 3] = [FileId(0x37), FileId(0x38), FileId(0x39)];
    pub(crate) const RECEIVED: FileId = FileId(0x20);
    pub(crate) const SET_ASIDE: FileId = FileId(0x21);
}

/// How long to wait before repeating [`Action::WantSave`] or [`Action::WantRewrite`], if the engine could not start
/// it because another snapshot was running.
const REQUEST_RETRY_MS: u64 = 1000;

const DEFAULT_DB_FILENAME: &str = "dump.rdb";

/// When the append-only file is synced (`appendfsync`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Fsync {
    /// Before any reply to the writes that it covers.
    Always,
    /// Once a second.
    #[default]
    EverySec,
    /// When the kernel decides to.
    No,
}

/// One `save` directive: save if this many changes happened in this many seconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SavePoint {
    /// More than this many seconds must have passed since the last save.
    pub seconds: u64,
    /// The minimum number of changes.
    pub changes: u64,
}

/// The persistence directives. Names and defaults are those of redis.conf.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Settings {
    /// `appendonly` at startup; [`Persistence::set_append_only`] changes it at run time.
    pub append_only: bool,
    /// `appendfilename`.
    pub append_filename: String,
    /// `appenddirname`.
    pub append_dirname: String,
    /// `appendfsync`.
    pub fsync: Fsync,
    /// `no-appendfsync-on-rewrite`.
    pub no_fsync_on_rewrite: bool,
    /// `auto-aof-rewrite-percentage`; 0 disables it.
    pub aof_rewrite_percentage: u64,
    /// `auto-aof-rewrite-min-size` in bytes.
    pub aof_rewrite_min_size: u64,
    /// `aof-load-truncated`.
    pub load_truncated: bool,
    /// `aof-load-corrupt-tail-max-size` in bytes.
    pub corrupt_tail_max: u64,
    /// About this many bytes of the replication stream are kept from loading, as a [`LoadedBacklog`].
    pub backlog_bytes: u64,
    /// `aof-use-rdb-preamble`: write the base as a snapshot instead of commands.
    pub aof_use_rdb_preamble: bool,
    /// `aof-timestamp-enabled`.
    pub aof_timestamps: bool,
    /// `aof-rewrite-incremental-fsync`.
    pub aof_rewrite_incremental_fsync: bool,
    /// `backupdirname`.
    pub backup_dirname: String,
    /// `backup-sealed-ttl` in seconds; 0 keeps a backup for ever.
    pub backup_ttl_s: u64,
    /// `dbfilename`.
    pub db_filename: String,
    /// `preload-file`: `rdb:` or `aof:` and a path; or empty.
    pub preload: String,
    /// `rdb-save-incremental-fsync`.
    pub rdb_save_incremental_fsync: bool,
    /// `rdbchecksum`.
    pub rdb_checksum: bool,
    /// `rdb-version-check relaxed`: load snapshots of later versions even without a checksum.
    pub any_rdb_version: bool,
    /// `save`.
    pub save_points: Vec<SavePoint>,
    /// `stop-writes-on-bgsave-error`.
    pub stop_writes_on_save_error: bool,
    /// `dir`. Paths are relative to it.
    pub dir: String,
    /// Makes the names of temporary files unique if several servers share a directory. Empty if there is only one.
    pub token: String,
    /// The Redis version written to snapshots.
    pub redis_version: &'static str,
}

impl Default for Settings {
    fn default() -> Settings {
        let point = |seconds, changes| SavePoint { seconds, changes };
        Settings {
            append_only: false,
            append_filename: "appendonly.aof".into(),
            append_dirname: "appendonlydir".into(),
            fsync: Fsync::EverySec,
            no_fsync_on_rewrite: false,
            aof_rewrite_percentage: 100,
            aof_rewrite_min_size: 64 << 20,
            load_truncated: true,
            corrupt_tail_max: 0,
            backlog_bytes: 0,
            aof_use_rdb_preamble: true,
            aof_timestamps: false,
            aof_rewrite_incremental_fsync: true,
            backup_dirname: "backupdir".into(),
            backup_ttl_s: 0,
            db_filename: DEFAULT_DB_FILENAME.into(),
            preload: String::new(),
            rdb_save_incremental_fsync: true,
            rdb_checksum: true,
            any_rdb_version: false,
            save_points: [point(3600, 1), point(300, 100), point(60, 10_000)].into(),
            stop_writes_on_save_error: true,
            dir: ".".into(),
            token: String::new(),
            redis_version: "7.0.15",
        }
    }
}

impl Settings {
    fn aof_path(&self, name: &str) -> String {
        format!("{}/{name}", self.append_dirname)
    }

    fn manifest_path(&self) -> String {
        self.aof_path(&format!("{}.manifest", self.append_filename))
    }

    fn temp_manifest_path(&self) -> String {
        self.aof_path(&format!("temp-{}.manifest", self.append_filename))
    }

    /// Collects writes until the first base is complete.
    fn temp_increment_path(&self) -> String {
        self.aof_path(&format!("temp-{}.incr", self.append_filename))
    }

    fn temp_base_path(&self) -> String {
        self.aof_path(&self.temp_path("temp-rewriteaof-bg", "aof"))
    }

    fn temp_snapshot_path(&self) -> String {
        self.temp_path("temp-bgsave", "rdb")
    }

    fn temp_path(&self, name: &str, suffix: &str) -> String {
        match self.token.as_str() {
            "" => format!("{name}.{suffix}"),
            token => format!("{name}-{token}.{suffix}"),
        }
    }

    /// Whether the server writes no file unless it is told to.
    fn is_cache(&self) -> bool {
        !self.append_only && self.save_points.is_empty()
    }

    /// What to type if the files cannot be written at startup.
    fn unwritable_advice(&self) -> String {
        format!(
            "The server cannot keep its data in {}. Give it a directory that it may write to, with --dir DIRECTORY. \
             Or run a cache that keeps nothing, with --save \"\" --appendonly no.",
            self.dir
        )
    }

    /// The lock file of the append-only file.
    fn lock_path(&self) -> String {
        self.aof_path(&format!("{}.lock", self.append_filename))
    }
}

/// The persistence state machine. See the module documentation for the order of calls.
#[derive(Debug)]
pub struct Persistence {
    settings: Settings,
    /// The registered types that it loads.
    types: Types,
    /// The directory that the append-only file was last moved to.
    aof_dir: String,
    outbox: Outbox,
    aof: Aof,
    backup: backup::Backup,
    save: Save,
    load: Option<Load>,
    last_load: load::Figures,
    replication: LoadedReplication,
    /// When the current snapshot for replicas began, in monotonic milliseconds.
    for_replicas_ms: Option<u64>,
    /// Progress of the current or last snapshot.
    walked: Walked,
    /// When a save or rewrite was requested from the engine; `None` once the engine has tried to start one.
    requested_ms: Option<u64>,
    recall: Option<recall::Recall>,
    received: ReceivedFile,
    set_aside: set_aside::SetAside,
    synchronised: synchronised::Synchronised,
}

impl Persistence {
    /// Reads and writes nothing before [`begin_load`](Persistence::begin_load), which can load values of `types`.
    pub fn new(settings: Settings, types: Types, now: Now) -> Persistence {
        Persistence {
            aof: Aof::new(settings.append_only),
            backup: Default::default(),
            save: Save::new(now, &settings),
            outbox: Outbox::default(),
            load: None,
            last_load: load::Figures::default(),
            replication: LoadedReplication::default(),
            for_replicas_ms: None,
            walked: Walked::default(),
            requested_ms: None,
            recall: None,
            received: Default::default(),
            set_aside: Default::default(),
            synchronised: Default::default(),
            aof_dir: settings.dir.clone(),
            settings,
            types,
        }
    }

    /// The next action, in order. Drain it after every call.
    #[must_use]
    pub fn poll_action(&mut self) -> Option<Action> {
        self.outbox.next_action()
    }

    /// Handles the answer to the oldest unanswered [`Action::Disk`]. Call [`pump`](Persistence::pump) afterwards, as
    /// after any event.
    pub fn on_disk(&mut self, now: Now, result: Result<DiskReply, DiskError>) {
        let ticket = self.outbox.next_ticket();
        self.on_answer(now, ticket, result);
    }

    /// Handles the answer to the oldest [append](reprise_base::DiskRequest::is_append), which may have overtaken other
    /// requests.
    pub fn on_append(&mut self, now: Now, result: Result<DiskReply, DiskError>) {
        let ticket = self.outbox.next_append_ticket();
        self.on_answer(now, ticket, result);
    }

    fn on_answer(&mut self, now: Now, ticket: Ticket, result: Result<DiskReply, DiskError>) {
        let snapshotting = self.snapshotting();
        let (settings, outbox) = (&self.settings, &mut self.outbox);
        match ticket {
            Ticket::Aof(wait) => {
                self.aof
                    .on_disk(now, wait, result, settings, snapshotting, outbox)
            }
            Ticket::LoadPiece | Ticket::LoadStep => match &mut self.load {
                Some(load) if ticket == Ticket::LoadPiece => load.on_piece(result, outbox),
                Some(load) => load.on_step(now, result, settings, outbox),
                None => {}
            },
            Ticket::Save(wait) => {
                let order = &mut self.aof.order;
                (self.save).on_disk(now, wait, result, order, settings, outbox)
            }
            Ticket::Backup(wait) => self.backup.on_disk(now, wait, result, settings, outbox),
            Ticket::Recall => self.on_recall(result),
            Ticket::Received(wait) => self.received.on_disk(wait, result, outbox),
            Ticket::SetAside(wait) => self.on_set_aside(now, wait, result),
            Ticket::Nobody => {}
        }
        (self.save).commit(&mut self.aof, &self.settings, &mut self.outbox);
    }

    /// Checks the offsets of the append-only file.
    ///
    /// # Panics
    /// An invariant does not hold.
    pub fn invariants(&self, journal: &Journal) {
        self.aof.invariants(journal);
    }

    /// The current settings.
    pub fn settings(&self) -> &Settings {
        &self.settings
    }

    /// Replaces the settings (CONFIG SET). Ignores `appendonly`: use
    /// [`set_append_only`](Persistence::set_append_only).
    pub fn configure(&mut self, settings: Settings) {
        let moved = self.aof_dir != settings.dir;
        if self.settings.dir != settings.dir {
            self.backup.leave_dir(&mut self.outbox);
        }
        let token = mem::take(&mut self.settings.token);
        self.settings = Settings {
            append_only: self.settings.append_only,
            token: if moved { settings.token } else { token },
            ..settings
        };
        if moved && self.aof.change_dir(&self.settings, &mut self.outbox) {
            self.aof_dir = self.settings.dir.clone();
        }
    }

    /// `aof-disable-auto-gc`: keeps the files that a rewrite has replaced. The next rewrite or start without it deletes them.
    pub fn keep_replaced_files(&mut self, keeps: bool) {
        self.aof.keeps_history = keeps;
    }

    /// Whether a CONFIG SET is waiting for the lock on its append-only file.
    pub fn locking(&self) -> bool {
        self.aof.locking()
    }

    /// Why the append-only file named by CONFIG SET cannot be used, if so. Ask once [`locking`](Persistence::locking)
    /// is false; the reason is returned only once.
    pub fn take_lock_refusal(&mut self) -> Option<String> {
        self.aof.lock_refusal.take()
    }

    // ---- startup

    /// Starts loading. Nothing else may be running.
    pub fn begin_load(&mut self, now: Now, source: Source) {
        self.interrupt_backup("the data was loaded again");
        self.load = Some(Load::start(
            now,
            source,
            self.types,
            &self.settings,
            &mut self.outbox,
        ));
        if self.save.is_unmarked {
            self.keep_earlier_files();
        }
    }

    /// The next item to apply; `None` while waiting for the disk. Call it after each
    /// [`on_disk`](Persistence::on_disk) until it returns `None`, or as often as the turn's budget allows.
    pub fn poll_load(&mut self, now: Now) -> Option<LoadItem> {
        let load = self.load.as_mut()?;
        let item = load.poll(now, &self.settings, &mut self.outbox);
        self.last_load = load.figures;
        item
    }

    /// The next keys with short strings from a snapshot, and whether that is the base of an append-only file (see
    /// [`LoadItem::Snapshot`]). If there are none, call [`poll_load`](Persistence::poll_load).
    pub fn plain_keys(&mut self) -> (bool, SmallVec<Plain<'_>, PLAIN_KEYS>) {
        let Some(load) = &mut self.load else {
            return (false, SmallVec::new());
        };
        let base = load.is_base();
        let keys = load.plain_keys(&mut self.last_load);
        (base, keys)
    }

    /// Like `plain_keys`, for all that [`Decoder::next_batch`](reprise_base::rdb::Decoder::next_batch) returns.
    pub fn next_batch(&mut self) -> Option<(bool, Batch<'_>)> {
        let load = self.load.as_mut()?;
        Some((load.is_base(), load.next_batch(&mut self.last_load)?))
    }

    /// Takes the strings of the data that the next [`on_disk`](Persistence::on_disk) brings.
    pub fn offer_decompressed(&mut self, decompressed: Decompressed) {
        if let Some(load) = &mut self.load {
            load.offered = decompressed;
        }
    }

    /// Has the load of a snapshot that has just begun read this file.
    pub fn load_from(&mut self, file: &str) {
        if let Some(load) = &mut self.load {
            load.backup = Some(file.into());
        }
    }

    /// Says whether the load of an append-only file is to end as soon as the replication offset of its data is known.
    pub fn stop_load(&mut self, may_stop: bool) {
        if let Some(load) = &mut self.load {
            load.may_stop = may_stop;
        }
    }

    /// Whether the load has ended in that way. Then [`cut`](Persistence::cut) has to follow.
    pub fn has_stopped_load(&self) -> bool {
        self.load.as_ref().is_some_and(|load| load.stop.is_some())
    }

    /// Limits the load that has just begun to reading `pieces` pieces ahead.
    pub fn limit_read_ahead(&mut self, pieces: usize) {
        if let Some(load) = &mut self.load {
            load.read_ahead = pieces;
        }
    }

    /// Makes a new instance load and save as releases up to `0.1.0+8` did, for the player of their recordings: without
    /// markers, without a lock on the snapshot, and without files for a full synchronisation.
    pub fn keep_earlier_files(&mut self) {
        self.save.is_unmarked = true;
        if let Some(load) = &mut self.load {
            load.chooses = false;
        }
    }

    /// Whether the data that is being loaded only serves for a comparison, and is dropped at [`Action::WantDigest`].
    pub fn loads_on_trial(&self) -> bool {
        self.load.as_ref().is_some_and(Load::is_trial)
    }

    /// Answers [`Action::WantDigest`] with a hash of the loaded data.
    pub fn on_digest(&mut self, digest: [u8; 20]) {
        if let Some(load) = &mut self.load {
            load.on_digest(digest, &self.settings, &mut self.outbox);
        }
    }

    /// Whether data is being loaded (`-LOADING`).
    pub fn loading(&self) -> bool {
        self.load.as_ref().is_some_and(|load| !load.over())
    }

    /// How many bytes of the files have been loaded.
    pub fn loaded_bytes(&self) -> u64 {
        (self.load.as_ref()).map_or(0, |load| load.figures.loaded_bytes)
    }

    /// Ends loading with this log line, because an item could not be applied (`RDB has duplicated key …`).
    pub fn reject_load(&mut self, text: String) {
        if let Some(load) = &mut self.load {
            load.reject(text, &mut self.outbox);
        }
    }

    /// Ends loading, because there is no command of this name.
    pub fn reject_command(&mut self, name: &[u8]) {
        if let Some(load) = &mut self.load {
            load.reject_command(name, &self.settings, &mut self.outbox);
        }
    }

    /// Counts loaded keys that were dropped because they had expired.
    pub fn count_expired(&mut self, keys: u64) {
        if let Some(load) = &mut self.load {
            load.figures.expired += keys;
            self.last_load = load.figures;
        }
    }

    /// Counts keys loaded from a primary's snapshot, where none is dropped.
    pub fn count_synchronised(&mut self, keys: u64) {
        self.last_load.keys = keys;
        self.last_load.expired = 0;
    }

    /// Whether [`loaded_replication`](Persistence::loaded_replication) describes all loaded data, and not only the
    /// base of an append-only file.
    pub fn loaded_history(&self) -> bool {
        self.load.as_ref().is_some_and(Load::ends_in_history)
    }

    /// Replication ID and offset of the loaded data. Known from [`Action::Loaded`] on.
    pub fn loaded_replication(&self) -> &LoadedReplication {
        self.load
            .as_ref()
            .map_or(&self.replication, |load| &load.facts.replication)
    }

    /// The end of the stream that has led to the loaded data, if [`loaded_history`](Persistence::loaded_history).
    pub fn take_loaded_backlog(&mut self) -> LoadedBacklog {
        (self.load.as_mut()).map_or_else(LoadedBacklog::default, Load::take_backlog)
    }

    /// Before [`open`](Persistence::open): the loaded history may be continued by a stream that has this database selected.
    pub fn inherit_db(&mut self, db: u32) {
        self.aof.inherited_db = Some(db);
    }

    /// Opens the append-only file if it is on. Call it at startup after [`Action::Loaded`]. `journal_offset` is where
    /// the journal will continue. [`Action::Ready`] or [`Action::LoadFailed`] follows.
    pub fn open(&mut self, now: Now, journal_offset: u64, changes: u64) {
        self.save.set_saved(changes);
        let Some(load) = self.load.take() else { return };
        if load.dir_locked {
            self.settings.token.clear();
        }
        self.aof.locked = load.locked;
        let from_snapshot = load.begins_with_snapshot();
        self.aof.strays = load.stray_increments(&self.settings);
        self.replication = load.facts.replication;
        self.aof.manifest = load.manifest;
        self.aof.order = load.order;
        if from_snapshot {
            return self
                .aof
                .begin_with_snapshot(journal_offset, &mut self.outbox);
        }
        self.aof.open(
            now,
            journal_offset,
            load.sizes,
            &self.settings,
            &mut self.outbox,
        );
    }

    /// Ends a load at run time, after [`Action::Loaded`] or [`Action::LoadFailed`].
    pub fn end_load(&mut self, changes: u64) {
        self.load = None;
        self.save.set_saved(changes);
    }

    // ---- every turn

    /// Writes new journal bytes to the append-only file. Call it at the end of each turn, before the turn's replies
    /// are sent. `for_replicas`: a snapshot for replicas is running.
    pub fn pump(&mut self, now: Now, journal: &Journal, for_replicas: bool) {
        self.for_replicas_ms =
            for_replicas.then(|| self.for_replicas_ms.unwrap_or_else(|| now.mono_ms()));
        let snapshotting = self.snapshotting();
        self.aof
            .pump(now, journal, &self.settings, snapshotting, &mut self.outbox);
        self.backup.pump(journal, &mut self.outbox);
        // (Recordings of earlier releases have no answers about space.)
        if !self.save.is_unmarked {
            self.aof.watch_room(now, &self.settings, &mut self.outbox);
        }
        (self.save).commit(&mut self.aof, &self.settings, &mut self.outbox);
    }

    /// Sets the progress of the current snapshot, for INFO.
    pub fn set_walked(&mut self, walked: Walked) {
        self.walked = walked;
    }

    /// Replies to commands up to this journal offset may be sent: it is synced with `appendfsync always`, else written.
    /// Never decreases.
    pub fn durable_offset(&self) -> u64 {
        self.aof.durable()
    }

    /// Has the journal synced up to this offset without delay, whatever the policy; 0 ends that.
    pub fn hurry_to(&mut self, offset: u64) {
        self.aof.urgent_to = offset;
    }

    /// Says whether a group decides when a write is durable. Then no error of the append-only file ends the process, or holds replies.
    pub fn set_in_group(&mut self, is_in_group: bool) {
        self.aof.is_in_group = is_in_group;
    }

    /// Whether a sync of the append-only file is in flight; [`durable_offset`](Persistence::durable_offset) may rise
    /// when it ends.
    pub fn syncing(&self) -> bool {
        self.aof.syncing()
    }

    /// The journal offset up to which data is on stable storage, whatever the policy; `None` while the append-only
    /// file is off, incomplete or in error.
    pub fn synced_offset(&self) -> Option<u64> {
        self.aof.synced()
    }

    /// The journal must keep its data from this offset on.
    pub fn needed_from(&self) -> Option<u64> {
        let readers = [self.aof.needed_from(), self.backup.needed_from()];
        readers.into_iter().flatten().min()
    }

    /// When [`pump`](Persistence::pump) must be called even if nothing else happens, in microseconds of the monotonic
    /// clock.
    pub fn deadline(&self) -> Option<u64> {
        self.aof
            .deadline_ms(&self.settings, self.snapshotting())
            .map(|ms| ms * 1000)
    }

    /// Requests a save or a rewrite if one is due and neither is running. Call it several times a second, between
    /// commands. `changes`: the number of changes to the data set so far.
    pub fn tick(&mut self, now: Now, changes: u64) {
        self.backup.tick(now, &self.settings, &mut self.outbox);
        if self.snapshotting() || self.aof.rewriting() || self.loading() {
            return;
        }
        let ms = now.mono_ms();
        if self
            .requested_ms
            .is_some_and(|at| ms < at + REQUEST_RETRY_MS)
        {
            return;
        }
        let (settings, outbox) = (&self.settings, &mut self.outbox);
        // Until its first base is written the append-only file restores nothing, and a shutdown may wait for that.
        let needs_base = self.aof.state == State::Waiting;
        let request = if needs_base && self.aof.due(now, settings, outbox) {
            Action::WantRewrite
        } else if self.save.due(now, changes, settings, outbox) {
            Action::WantSave
        } else if !needs_base && self.aof.due(now, settings, outbox) {
            Action::WantRewrite
        } else {
            return;
        };
        self.requested_ms = Some(ms);
        outbox.push(request);
    }

    /// Why write commands must be refused, if so.
    pub fn write_gate(&self) -> Option<WriteGate> {
        if self.save.stops_writes(&self.settings) {
            return Some(WriteGate::SaveFailed);
        }
        self.aof.error().map(|why| WriteGate::Aof(why.into()))
    }

    /// While the append-only file takes nothing more: the journal offset up to which it is written, and the error.
    pub fn failed_append(&self) -> Option<(u64, WriteGate)> {
        let (written, why) = self.aof.failed_append()?;
        Some((written, WriteGate::Aof(why.into())))
    }

    // ---- the append-only file

    /// CONFIG SET appendonly. `sealed` is the journal's sealed end.
    pub fn set_append_only(&mut self, on: bool, sealed: u64) {
        self.settings.append_only = on;
        if on {
            let snapshotting = self.snapshotting();
            let settings = &self.settings;
            self.aof.enable(snapshotting, settings, &mut self.outbox);
        } else {
            self.aof.disable(sealed, &mut self.outbox);
        }
    }

    /// The journal restarts at this offset with another history, after a full synchronisation.
    pub fn rebase(&mut self, journal_offset: u64) {
        self.interrupt_backup("the data was replaced");
        self.aof.rebase(journal_offset, &mut self.outbox);
    }

    /// Whether a rewrite is running.
    pub fn rewriting(&self) -> bool {
        self.aof.rewriting()
    }

    /// Whether a rewrite is about to begin.
    pub fn rewrite_is_imminent(&self) -> bool {
        self.aof.rewrite_is_imminent() && !self.snapshotting()
    }

    /// Whether a rewrite has failed since one was [scheduled](Persistence::schedule_rewrite) or has succeeded.
    pub fn rewrite_has_failed(&self) -> bool {
        self.aof.figures.consecutive_failures > 0
    }

    /// BGREWRITEAOF: [`Action::WantRewrite`] follows at the next [`tick`](Persistence::tick) when a rewrite can
    /// start.
    pub fn schedule_rewrite(&mut self) {
        self.aof.schedule();
    }

    /// Starts a rewrite whose base is a snapshot at this journal offset, the current sealed end; `db` is the
    /// journal's selected database there ([`Journal::db`]). If it cannot start now, returns false and schedules it:
    /// [`Action::WantRewrite`] follows, at the latest at a [`tick`](Persistence::tick).
    pub fn begin_rewrite(&mut self, now: Now, at: u64, db: Option<u32>) -> bool {
        self.requested_ms = None;
        let begun = self
            .aof
            .begin_rewrite(now, at, db, &self.settings, &mut self.outbox);
        if !begun {
            self.aof.scheduled = true;
        }
        begun
    }

    /// Whether the current base expects complete commands instead of a snapshot.
    pub fn base_is_commands(&self) -> bool {
        self.aof.base_is_commands()
    }

    /// Whether the base accepts data now.
    pub fn wants_base(&self) -> bool {
        self.aof.wants_base()
    }

    /// Adds a piece to the base.
    pub fn base_chunk(&mut self, piece: Bytes) {
        self.aof.push_base(piece, &mut self.outbox);
    }

    /// Completes the base.
    pub fn base_end(&mut self) {
        self.aof.end_base(&mut self.outbox);
    }

    /// Aborts the rewrite. [`Action::RewriteAborted`] follows.
    pub fn abort_rewrite(&mut self) {
        self.aof.abort(&mut self.outbox);
    }

    /// Before a shutdown: writes and syncs everything without delay. Then call [`pump`](Persistence::pump) and wait
    /// for [`flush_state`](Persistence::flush_state).
    pub fn flush(&mut self, journal: &Journal) {
        self.aof.flush(journal, &mut self.outbox);
    }

    /// Before each [`pump`](Persistence::pump): the append-only file is to end with the journal's offset `end`, this
    /// replication ID and the stream's selected database there, so that the next process can continue.
    pub fn name_history(&mut self, history: Option<(&str, u32)>, end: u64) {
        self.aof.name_history(history, end);
    }

    /// Flushes what was added to the journal since [`flush`](Persistence::flush); false if nothing was, or if there is
    /// no complete append-only file.
    pub fn flush_rest(&mut self, journal: &Journal) -> bool {
        self.aof.flush_rest(journal)
    }

    /// Whether the append-only file was switched on and its first base is incomplete, so it cannot restore data yet.
    pub fn writes_first_base(&self) -> bool {
        self.aof.writes_first_base()
    }

    /// Whether the append-only file is on, but takes writes that a start would not find, and has no error that refuses them.
    pub fn awaits_first_base(&self) -> bool {
        self.settings.append_only && self.aof.state != State::On && self.aof.error().is_none()
    }

    /// Whether the first base follows a [`rebase`](Persistence::rebase), and not `appendonly yes`.
    pub fn was_rebased(&self) -> bool {
        self.aof.was_rebased
    }

    /// Whether no disk request is unanswered.
    pub fn is_quiet(&self) -> bool {
        self.outbox.is_quiet()
    }

    /// Progress of the flush.
    pub fn flush_state(&self) -> FlushState {
        self.aof.flush_state()
    }

    /// Ends the flush mode: the shutdown was cancelled.
    pub fn end_flush(&mut self) {
        self.aof.end_flush();
    }

    // ---- the snapshot file

    /// Whether a snapshot file is being written.
    pub fn saving(&self) -> bool {
        self.save.running()
    }

    /// Whether a snapshot file is being written by BGSAVE or a save point, not by SAVE or SHUTDOWN.
    pub fn saving_in_background(&self) -> bool {
        self.save.in_background()
    }

    /// Whether the snapshot file is being written for SAVE, FLUSHALL or SHUTDOWN.
    pub fn saving_in_foreground(&self) -> bool {
        self.saving() && !self.saving_in_background()
    }

    /// Whether a snapshot is running for the file or for replicas, and not for an append-only base.
    pub fn snapshotting(&self) -> bool {
        self.saving() || self.for_replicas_ms.is_some()
    }

    /// BGSAVE SCHEDULE: [`Action::WantSave`] follows at the next [`tick`](Persistence::tick) when a save can start.
    pub fn schedule_save(&mut self) {
        self.save.next.get_or_insert(save::Next::Scheduled);
    }

    /// Schedules a BGSAVE that could not begin at once. INFO reports it as in progress.
    pub fn promise_save(&mut self) {
        self.save.next = Some(save::Next::Promised);
    }

    /// Whether a [promised](Persistence::promise_save) save has yet to begin.
    pub fn has_promised_save(&self) -> bool {
        self.save.next == Some(save::Next::Promised)
    }

    /// Cancels a promised save; false if there is none.
    pub fn cancel_promised_save(&mut self) -> bool {
        self.has_promised_save() && self.unschedule_save()
    }

    /// BGSAVE CANCEL for a scheduled save; false if none is scheduled.
    pub fn unschedule_save(&mut self) -> bool {
        self.save.next.take().is_some()
    }

    /// Starts the snapshot file. `background`: by BGSAVE or a save point, not SAVE or SHUTDOWN. `changes`: the number
    /// of changes that the snapshot contains. False if one is being written already.
    pub fn begin_save(&mut self, now: Now, background: bool, changes: u64) -> bool {
        self.requested_ms = None;
        if self.saving() {
            return false;
        }
        let (seq, outbox) = (self.aof.place_snapshot(), &mut self.outbox);
        (self.save).begin(now, background, changes, seq, &self.settings, outbox);
        true
    }

    /// Whether the snapshot file accepts data now.
    pub fn wants_save(&self) -> bool {
        self.save.wants_more()
    }

    /// Adds a piece to the snapshot.
    pub fn save_chunk(&mut self, piece: Bytes) {
        self.save.push(piece, &mut self.outbox);
    }

    /// Completes the snapshot.
    pub fn save_end(&mut self) {
        self.save.end(&mut self.outbox);
    }

    /// Aborts the save (SHUTDOWN NOSAVE, FLUSHALL). [`Action::SaveAborted`] follows, unless only the rename is left.
    pub fn abort_save(&mut self) {
        self.save.call_off(&mut self.outbox);
    }
}
