//! Loading at startup: finds the files that contain the data, and reads them in order.
//!
//! ```text
//! locks ─ list directory ─ manifest ─ `choose` ─┬───────────────────────────────────────────▶ snapshot file
//!                                               └─ upgrade an old-style file ─ file sizes ──▶ base, increments
//! ```
//!
//! Files are read in pieces of 1 MiB, some pieces ahead of the parser. The engine pulls items ([`Load::poll`]) as fast
//! as it applies them, so memory is bounded by the largest value.
//!
//! # Which damage is repaired and which is refused
//!
//! * The **last** non-empty file may end in the middle of a command, or of a MULTI without its EXEC. With
//!   `aof-load-truncated yes` it is truncated to the last complete command (before the MULTI), else refused. If
//!   checksums follow, no crash has cut it short: a length is corrupted, and the file is refused (`tail`).
//! * After a power failure a file can have its full length but lack its last bytes. If the last file has an invalid
//!   byte *and only zeros from there to its end*, it counts as truncated there. Anything else is damage.
//! * Any error before that is refused, in any file: a truncated file that is not the last, a missing file that the
//!   manifest lists, a damaged or truncated snapshot.
//! * Increments that the manifest does not list are refused if they are newer than all listed ones and not empty.
//!   Exception: a newer base exists, too; a crash during the switch to the first base leaves such files.
//!
//! A refusal changes nothing on disk.

mod backlog;
mod choose;
mod find;
mod place;
mod preload;
mod read;
mod refuse;
mod tail;

pub use backlog::LoadedBacklog;

use super::aof_reader::{Command, CommandReader};
use super::chain::Chain;
use super::manifest::{Manifest, ManifestError};
use super::order::Order;
use super::outbox::{Action, Answer, Outbox, Ticket};
use super::{Settings, aof, file, lock};
use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::string::String;
use alloc::vec::Vec;
use backlog::Collector;
use choose::{Comparison, Survey};
use place::Place;
use preload::Preload;
use reprise_base::data_type::Types;
use reprise_base::face::{DiskErrorKind, DiskReply, DiskRequest, Now, OpenMode};
use reprise_base::rdb::{Decoder, Decompressed, Event, Facts};
use tail::Tail;

/// This many bytes tell a snapshot from commands.
const SIGNATURE_BYTES: usize = 5;
/// Bytes per read.
const PIECE: u64 = 1 << 20;
/// How many pieces to read ahead, in flight and waiting together.
pub const READ_AHEAD: usize = 4;
/// A larger file cannot be a manifest.
const MAX_MANIFEST: u64 = 16 << 20;

/// Which files to load.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Source {
    /// Whichever has the later data: used at startup.
    Configured,
    /// The snapshot file (DEBUG RELOAD).
    Snapshot,
    /// The append-only file (DEBUG LOADAOF).
    AppendOnly,
}

/// An item to apply to the data set.
#[derive(Clone, Debug, PartialEq)]
pub enum LoadItem {
    /// From a snapshot: [`Event::SelectDb`], [`Event::ResizeDb`], [`Event::Part`], [`Event::Key`] or [`Event::Function`].
    Snapshot {
        /// What was read.
        event: Event,
        /// The snapshot is the base of an append-only file. Keep expired keys: the commands that follow it were
        /// logged while these keys existed.
        base: bool,
    },
    /// A command to execute as if it came from the primary. Commands of a transaction are returned only once its EXEC
    /// was read, without MULTI and EXEC.
    Command(Command),
}

/// Counters and times for INFO.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Figures {
    pub started_s: u64,
    pub total_bytes: u64,
    pub loaded_bytes: u64,
    pub keys: u64,
    pub expired: u64,
}

#[derive(Debug)]
pub(super) struct Load {
    types: Types,
    pub figures: Figures,
    pub facts: Facts,
    /// The manifest on disk. The owner takes it when loading ends.
    pub manifest: Manifest,
    /// File sizes after loading.
    pub sizes: aof::Sizes,
    place: Place,
    /// See [`crate::Persistence::stop_load`]; and where that has happened.
    pub may_stop: bool,
    pub stop: Option<Stop>,
    collector: Collector,
    /// This server holds the lock on the working directory.
    pub dir_locked: bool,
    /// The append-only file is locked, or locking is not possible here.
    pub locked: bool,
    /// The strings of the piece that the disk's next answer brings.
    pub offered: Decompressed,
    /// The snapshot to load, instead of `dbfilename`.
    pub backup: Option<String>,
    /// Most pieces that are asked for or wait.
    pub read_ahead: usize,
    /// The snapshot and the markers on disk. The owner takes them when loading ends.
    pub order: Order,
    /// The file with the later data is loaded, and not simply the configured one.
    pub chooses: bool,
    comparison: Option<Comparison>,
    preload: Option<Preload>,
    /// What an operator can do if the comparison fails.
    ways_on: String,
    /// With `appendonly no`: the lock on the append-only file was asked for.
    has_claimed_log: bool,
    /// With `appendonly no`: another server has locked the append-only file.
    log_is_in_use: bool,
    /// A cache runs in a directory that it may not read.
    dir_is_forbidden: bool,
    stage: Stage,
    started: Now,
    /// File names in the append-only directory; `None` if the directory does not exist.
    names: Option<Vec<String>>,
    /// The append-only file is being loaded.
    append_only: bool,
    source: Source,
    /// The append-only file is on, but has no files yet or older data: the snapshot file is loaded instead, if it exists.
    snapshot_fallback: bool,
    files: Vec<File>,
    current: usize,
    reading: Option<Reading>,
}

/// Where a load has left the rest of an append-only file out.
#[derive(Debug)]
pub(super) struct Stop {
    pub path: String,
    /// How many bytes of that file were loaded.
    pub len: u64,
    /// The database that is selected after them.
    pub db: u32,
}

#[derive(Debug)]
enum Stage {
    LockDir,
    MakeDir,
    Lock,
    LockSnapshot,
    ClaimLog,
    ListDir,
    OpenManifest,
    ReadManifest,
    CloseManifest(Vec<u8>),
    Survey(Survey),
    OpenOldStyle,
    CloseOldStyle,
    Upgrade(Chain<Upgrade>),
    /// Finding the size of the file with this index.
    Size(usize),
    CloseSized(usize),
    OpenFile,
    Reading,
    /// Truncating the last file.
    Truncating {
        len: u64,
        /// The directive that permits it.
        allowed_by: &'static str,
    },
    /// Waiting for the digest of the loaded data.
    Digest,
    Done,
    Failed,
    /// While a disk answer is being processed.
    Deciding,
}

#[derive(Clone, Copy, Debug)]
enum Upgrade {
    MakeDir,
    Manifest,
    Move,
}

#[derive(Debug)]
struct File {
    name: String,
    path: String,
    len: u64,
    /// The actual length, if only the first `len` bytes are to be loaded.
    full_len: Option<u64>,
    kind: Kind,
}

impl File {
    fn new(name: &str, path: String, kind: Kind) -> File {
        File {
            name: name.into(),
            path,
            len: 0,
            full_len: None,
            kind,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    /// The snapshot file, or the base of an append-only file.
    Base,
    /// An increment with its sequence number.
    Increment(u64),
    /// An increment that the manifest does not list, newer than all listed ones.
    Unlisted,
}

/// A file being read.
#[derive(Debug)]
struct Reading {
    started: Now,
    /// Offset of the next read.
    next_offset: u64,
    /// Lengths of the reads in flight.
    read_lens: VecDeque<u64>,
    pieces: VecDeque<(Vec<u8>, Decompressed)>,
    form: Form,
    /// The commands of a transaction whose EXEC was not read yet.
    transaction: Option<Vec<Command>>,
    /// Commands ready to be returned.
    ready: VecDeque<Command>,
    /// Offset after the last complete command, transaction or note.
    valid: u64,
}

#[derive(Debug)]
enum Form {
    /// Too few bytes to recognise the format.
    Unknown(Vec<u8>),
    Snapshot(Box<Decoder>),
    Commands(CommandReader),
    /// A command seems to reach beyond the end of the file.
    Tail(Tail),
    /// Only zeros were read from this offset on; any other byte would be damage.
    Zeros(u64),
}

/// Result of one parser step.
enum ParseOutcome {
    Item(LoadItem),
    /// No item; call again.
    Nothing,
    NeedMore,
    /// The content ends too early.
    Short,
    Refused,
}

impl Load {
    pub(crate) fn start(
        now: Now,
        source: Source,
        types: Types,
        settings: &Settings,
        outbox: &mut Outbox,
    ) -> Load {
        let mut load = Load {
            figures: Figures {
                started_s: now.unix_us / 1_000_000,
                ..Figures::default()
            },
            facts: Facts::default(),
            manifest: Manifest::default(),
            sizes: aof::Sizes::default(),
            place: Place::default(),
            may_stop: false,
            stop: None,
            collector: Collector::default(),
            dir_locked: false,
            locked: false,
            offered: Decompressed::default(),
            backup: None,
            read_ahead: READ_AHEAD,
            order: Order::default(),
            chooses: source == Source::Configured,
            comparison: None,
            preload: None,
            ways_on: String::new(),
            has_claimed_log: false,
            log_is_in_use: false,
            dir_is_forbidden: false,
            stage: Stage::LockDir,
            started: now,
            names: None,
            append_only: match source {
                Source::Configured => settings.append_only,
                Source::Snapshot => false,
                Source::AppendOnly => true,
            },
            source,
            types,
            snapshot_fallback: false,
            files: Vec::new(),
            current: 0,
            reading: None,
        };
        if source == Source::Configured {
            load.send(lock::lock_dir(), outbox);
        } else {
            load.list_dir(settings, outbox);
        }
        load
    }

    /// Whether the first base of the append-only file must be written from the loaded snapshot.
    pub(crate) fn begins_with_snapshot(&self) -> bool {
        self.snapshot_fallback && !self.files.is_empty()
    }

    /// Whether the replication history and offset of the loaded data are known.
    pub(crate) fn ends_in_history(&self) -> bool {
        self.place.known().is_some() || !(self.append_only || self.snapshot_fallback)
    }

    pub(crate) fn take_backlog(&mut self) -> LoadedBacklog {
        core::mem::take(&mut self.collector).backlog
    }

    pub(crate) fn over(&self) -> bool {
        matches!(self.stage, Stage::Done | Stage::Failed)
    }

    // ---- disk answers

    /// Handles the answer to any request but the read of a piece.
    pub(crate) fn on_step(
        &mut self,
        now: Now,
        result: Answer,
        settings: &Settings,
        outbox: &mut Outbox,
    ) {
        self.offered = Decompressed::default();
        match core::mem::replace(&mut self.stage, Stage::Deciding) {
            Stage::LockDir => {
                self.dir_locked = result.is_ok();
                self.dir_is_forbidden = settings.is_cache()
                    && result.is_err_and(|error| error.kind == DiskErrorKind::Denied);
                self.lock(settings, outbox);
            }
            Stage::MakeDir => self.on_dir_made(result, settings, outbox),
            Stage::Lock => self.on_lock(result, settings, outbox),
            Stage::LockSnapshot => self.on_snapshot_lock(result, settings, outbox),
            Stage::ClaimLog => self.on_log_claimed(result, settings, outbox),
            Stage::Survey(survey) => self.on_survey(survey, result, settings, outbox),
            Stage::ListDir => self.on_listed(result, settings, outbox),
            Stage::OpenManifest => self.on_manifest_open(result, settings, outbox),
            Stage::ReadManifest => match result {
                Ok(DiskReply::Data(text)) => {
                    self.close(Stage::CloseManifest(text), outbox);
                }
                _ => self.refuse_manifest(
                    ManifestError {
                        line: None,
                        reason: "Read AOF manifest failed",
                    },
                    settings,
                    outbox,
                ),
            },
            Stage::CloseManifest(text) => match Manifest::parse(&text) {
                Ok(manifest) => {
                    self.manifest = manifest;
                    self.manifest_known(settings, outbox);
                }
                Err(error) => self.refuse_manifest(error, settings, outbox),
            },
            Stage::OpenOldStyle => match result {
                Ok(_) => {
                    self.close(Stage::CloseOldStyle, outbox);
                }
                Err(error) => self.on_no_old_style(error, settings, outbox),
            },
            Stage::CloseOldStyle => self.on_old_style(settings, outbox),
            Stage::Upgrade(chain) => self.on_upgrade(chain, result, settings, outbox),
            Stage::Size(index) => self.on_size(index, result, outbox),
            Stage::CloseSized(index) => self.size_next(now, index + 1, settings, outbox),
            Stage::OpenFile => self.on_file_open(now, result, outbox),
            Stage::Truncating { len, allowed_by } => {
                self.on_truncated(now, (len, allowed_by), result, outbox);
            }
            stage @ (Stage::Reading
            | Stage::Digest
            | Stage::Done
            | Stage::Failed
            | Stage::Deciding) => self.stage = stage,
        }
    }

    // ---- helpers

    /// Drops an empty last increment: it may have been created for a rewrite that never began. The log then continues
    /// in the increment before it, whose end is synced like that of any last increment.
    fn drop_empty_increments(&mut self) {
        let is_spare = |file: &File| file.len == 0 && matches!(file.kind, Kind::Increment(_));
        while self.manifest.increments.len() > 1 && self.files.last().is_some_and(is_spare) {
            self.files.pop();
            self.manifest.history.extend(self.manifest.increments.pop());
            self.sizes.manifest_is_old = true;
        }
    }

    fn finish(&mut self, outbox: &mut Outbox) {
        if self.comparison.is_some() {
            return self.ask_for_digest(outbox);
        }
        if let Some((id, offset, _)) = self.place.known() {
            self.collector.finish(id, offset);
        }
        if let Some(history) = self.place.history() {
            self.facts.replication = history;
        }
        self.sizes = aof::Sizes::default();
        match self.preload.take() {
            Some(preload) => self.manifest = preload.own_manifest,
            None => self.drop_empty_increments(),
        }
        let sizes = &mut self.sizes;
        for file in &self.files {
            sizes.total += file.len;
            match file.kind {
                Kind::Base => sizes.base += file.len,
                Kind::Increment(seq) => {
                    sizes.before_last = sizes
                        .newest
                        .filter(|_| sizes.last > 0)
                        .or(sizes.before_last);
                    (sizes.newest, sizes.last) = (Some((seq, file.len)), file.len);
                }
                Kind::Unlisted => {}
            }
        }
        self.stage = Stage::Done;
        outbox.push(Action::Loaded);
    }

    fn open(&self, path: &str, outbox: &mut Outbox) {
        self.send(
            DiskRequest::Open {
                file: file::LOAD,
                path: path.into(),
                mode: OpenMode::Read,
            },
            outbox,
        );
    }

    fn close(&mut self, stage: Stage, outbox: &mut Outbox) {
        self.ask(stage, DiskRequest::Close { file: file::LOAD }, outbox);
    }

    /// Sends a request whose answer belongs to this stage.
    fn ask(&mut self, stage: Stage, request: DiskRequest, outbox: &mut Outbox) {
        self.stage = stage;
        self.send(request, outbox);
    }

    fn send(&self, request: DiskRequest, outbox: &mut Outbox) {
        outbox.disk(request, Ticket::LoadStep);
    }
}
