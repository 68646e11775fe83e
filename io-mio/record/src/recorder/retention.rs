//! Decides which files stay.
//!
//! When there are too many or they are too large, what tells least goes first: files in which no client has changed anything,
//! then the snapshots and inputs of a crash loop, and only then the oldest files. So restarts push nothing out.

use crate::file::{self, Blocks, Content, Header, Kind};
use crate::index::{Index, IndexedFile, has};
use reprise_engine::changes::Extent;
use reprise_engine::config::Config;
use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

/// `record-max-size 0` allows this many bytes, or `AUTO_FILES` full files if that is more.
const AUTO_BYTES: u64 = 2 << 30;
const AUTO_FILES: u64 = 4;

/// A file is full with this share of `record-max-size`, or of `record-keep`: what goes at once is never most of the past.
const FILES_PER_MAX_SIZE: u64 = 4;
const FILES_PER_KEEP: u64 = 2;

/// No limit makes a file full with fewer bytes.
const FILE_BYTES_MIN: u64 = 16 << 10;

/// A run whose changes end within this many microseconds of its start is short.
const SHORT_RUN_US: u64 = 600_000_000;

/// A file that ended this many microseconds ago is worth less than the values of a crash loop.
const STALE_US: u64 = 24 * 3600 * 1_000_000;

/// The name under which a file is written that takes the place of another.
const TEMPORARY: &str = "rewritten.tmp";

/// What the directives allow.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Limits {
    pub keep_us: Option<u64>,
    most_files: Option<usize>,
    most_bytes: Option<u64>,
    /// `most_bytes` grows with the files.
    is_size_automatic: bool,
    /// The size of changes, beside the snapshot, with which a file is full.
    pub file_bytes: u64,
}

impl Limits {
    /// `record-files` takes the place of the automatic bound in bytes.
    pub(crate) fn of(config: &Config) -> Limits {
        let most_files = (config.record_files > 0).then_some(config.record_files.max(2) as usize);
        let keep_us = Some(u64::from(config.record_keep.0) * 1_000_000).filter(|us| *us > 0);
        let set_bytes = (config.record_max_size > 0).then_some(config.record_max_size);
        Limits {
            keep_us,
            most_files,
            most_bytes: set_bytes.or(most_files.is_none().then_some(AUTO_BYTES)),
            is_size_automatic: set_bytes.is_none(),
            file_bytes: (config.record_file_size).min(file_share(set_bytes.unwrap_or(u64::MAX))),
        }
    }

    /// [`Limits::file_bytes`], if the disk has room for a recording of only this size.
    pub(crate) fn file_bytes_within(&self, budget_bytes: u64) -> u64 {
        self.file_bytes.min(file_share(budget_bytes))
    }

    /// For how long a file with changes goes on, in microseconds.
    pub(crate) fn file_us(&self) -> u64 {
        self.keep_us.map_or(u64::MAX, |keep| keep / FILES_PER_KEEP)
    }

    /// The most bytes of all files, if snapshots have this size.
    pub(crate) fn bytes(&self, snapshot_bytes: u64) -> u64 {
        let full_file = snapshot_bytes.saturating_add(self.file_bytes.max(snapshot_bytes));
        let least = full_file.saturating_mul(AUTO_FILES) * u64::from(self.is_size_automatic);
        self.most_bytes.map_or(u64::MAX, |most| most.max(least))
    }
}

fn file_share(all_bytes: u64) -> u64 {
    (all_bytes / FILES_PER_MAX_SIZE).max(FILE_BYTES_MIN)
}

/// A file that is not being written.
#[derive(Clone, Copy, Debug)]
struct Kept {
    bytes: u64,
    /// When the file begins, in Unix microseconds; `None` if it cannot be read.
    began_us: Option<u64>,
    follows: Option<u64>,
    /// A client has changed something in it, or may have.
    has_requests: bool,
    /// The file's changes end soon after its beginning.
    is_short: bool,
    /// Nearly all of it is snapshots and inputs, and it has no flush that they would undo.
    is_bulky: bool,
    snapshot_bytes: u64,
}

impl Kept {
    fn read(path: &Path) -> Kept {
        let mut kept = Kept {
            bytes: fs::metadata(path).map_or(0, |it| it.len()),
            began_us: None,
            follows: None,
            has_requests: true,
            is_short: false,
            is_bulky: false,
            snapshot_bytes: 0,
        };
        let (header, mut blocks) = match Blocks::open(path) {
            Ok(opened) => opened,
            Err(error) => {
                kept.has_requests = !matches!(error, file::ReadError::Empty);
                return kept;
            }
        };
        (kept.began_us, kept.follows) = (Some(header.now.unix_us), header.follows);
        if blocks.is_indexed {
            let index = Index::read(&mut blocks);
            let last_us = index.changes.last().map_or(0, |last| last.max_us);
            let change_bytes =
                (index.changes.iter()).fold(0, |sum: u64, it| sum.saturating_add(it.len));
            kept.has_requests = index.has(has::REQUEST) || index.damage.is_some();
            kept.is_short = last_us.saturating_sub(header.now.unix_us) < SHORT_RUN_US;
            let has_bulk =
                !index.snapshots.is_empty() || matches!(header.content, Content::Calls { .. });
            kept.is_bulky = has_bulk && change_bytes < kept.bytes / 4 && !index.has(has::FLUSH);
            let last = index.snapshots.last().map_or(&[][..], |it| &it.segments);
            let sizes = last
                .iter()
                .map(|it| it.len.min(it.range.end.saturating_sub(it.range.start)));
            kept.snapshot_bytes = sizes.fold(0, u64::saturating_add);
        }
        kept
    }
}

/// The files that are being written, which stay in any case. By default there are none.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Open {
    /// The number of the oldest, and when it begins.
    pub first: Option<u64>,
    pub began_us: u64,
    pub files: usize,
    pub bytes: u64,
    pub snapshot_bytes: u64,
}

/// The other files of a directory.
pub(super) struct Retention {
    dir: PathBuf,
    kept: BTreeMap<u64, Kept>,
    /// The total size of the files.
    bytes: u64,
    /// The size of their largest snapshot: after a FLUSHALL there must still be room for what was before it.
    snapshot_bytes: u64,
}

impl Retention {
    pub(crate) fn new(dir: &Path) -> Retention {
        Retention {
            dir: dir.into(),
            kept: BTreeMap::new(),
            bytes: 0,
            snapshot_bytes: 0,
        }
    }

    /// Whether something has to go for the sake of size.
    pub(crate) fn is_too_large(&self, limits: &Limits, open: &Open) -> bool {
        let most = limits.bytes(self.snapshot_bytes.max(open.snapshot_bytes));
        !self.kept.is_empty() && self.bytes.saturating_add(open.bytes) > most
    }

    pub(crate) fn extent(&self, open: &Open) -> Extent {
        let oldest = self.kept.values().find_map(|kept| kept.began_us);
        Extent {
            since_us: oldest.unwrap_or(open.began_us),
            files: (self.kept.len() + open.files) as u64,
            bytes: self.bytes.saturating_add(open.bytes),
        }
    }

    /// Takes in which files there are.
    pub(crate) fn scan(&mut self, open: &Open) -> io::Result<()> {
        let numbers = file::numbers(&self.dir)?;
        if open.first.is_some_and(|first| !numbers.contains(&first)) {
            return Err(io::Error::other(
                "the file that was being written was deleted",
            ));
        }
        let mut known = std::mem::take(&mut self.kept);
        let is_closed = |number: &u64| open.first.is_none_or(|first| *number < first);
        for number in numbers.into_iter().filter(is_closed) {
            let read = || Kept::read(&file::path(&self.dir, number));
            (self.kept).insert(number, known.remove(&number).unwrap_or_else(read));
        }
        self.bytes = (self.kept.values()).fold(0, |sum, it| sum.saturating_add(it.bytes));
        self.snapshot_bytes = self
            .kept
            .values()
            .map(|it| it.snapshot_bytes)
            .max()
            .unwrap_or(0);
        Ok(())
    }

    /// Deletes files until `bytes` bytes are gone, or all files. Returns how many are gone.
    pub(crate) fn free(&mut self, bytes: u64) -> io::Result<u64> {
        let before = self.bytes;
        while before - self.bytes < bytes
            && let Some(number) = self.idle().or(self.kept.keys().next().copied())
        {
            self.delete(number)?;
        }
        Ok(before - self.bytes)
    }

    /// The oldest file in which no client has changed anything.
    fn idle(&self) -> Option<u64> {
        let found = self.kept.iter().find(|(_, kept)| !kept.has_requests);
        found.map(|(number, _)| *number)
    }

    /// Deletes what the limits have no room for at this time.
    pub(crate) fn prune(&mut self, limits: &Limits, open: &Open, now_us: u64) -> io::Result<()> {
        while let Some(number) = (limits.keep_us).and_then(|us| self.older_than(us, open, now_us)) {
            self.delete(number)?;
        }
        loop {
            let is_too_large = self.is_too_large(limits, open);
            let are_too_many = (limits.most_files).is_some_and(|most| self.kept.len() >= most);
            let oldest = self
                .kept
                .keys()
                .next()
                .filter(|_| is_too_large || are_too_many);
            let Some(&oldest) = oldest else {
                return Ok(());
            };
            let is_stale = self.older_than(STALE_US, open, now_us).is_some();
            match (
                self.idle(),
                self.of_crash_loop().filter(|_| !are_too_many && !is_stale),
            ) {
                (Some(number), _) => self.delete(number)?,
                (None, Some(number)) => self.strip(number)?,
                (None, None) => self.delete(oldest)?,
            }
        }
    }

    /// The oldest file, if the next one reaches back so far.
    fn older_than(&self, age_us: u64, open: &Open, now_us: u64) -> Option<u64> {
        let (&oldest, _) = self.kept.first_key_value()?;
        let next_us = self.kept.values().skip(1).find_map(|it| it.began_us);
        (next_us.unwrap_or(open.began_us) <= now_us.checked_sub(age_us)?).then_some(oldest)
    }

    /// The newest bulky file of a short run that came right after another short run. The first of those stays whole: it may
    /// have what the crashes began with.
    fn of_crash_loop(&self) -> Option<u64> {
        let files = Vec::from_iter(self.kept.iter());
        let is_short_run = |at: usize| {
            let (number, kept) = files[at];
            let is_continued = files
                .get(at + 1)
                .is_some_and(|it| it.1.follows == Some(*number));
            let continues = at > 0 && kept.follows == Some(*files[at - 1].0);
            kept.is_short && !is_continued && !continues
        };
        let is_victim =
            |at: &usize| files[*at].1.is_bulky && is_short_run(*at) && is_short_run(at - 1);
        (1..files.len()).rfind(is_victim).map(|at| *files[at].0)
    }

    fn delete(&mut self, number: u64) -> io::Result<()> {
        self.bytes -= (self.kept.remove(&number)).map_or(0, |kept| kept.bytes.min(self.bytes));
        match fs::remove_file(file::path(&self.dir, number)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            outcome => outcome,
        }
    }

    /// Leaves only the changes of a file. If that fails, as on a full disk, the file goes.
    fn strip(&mut self, number: u64) -> io::Result<()> {
        let (path, temporary) = (file::path(&self.dir, number), self.dir.join(TEMPORARY));
        let _ = fs::remove_file(&temporary);
        if (copy_changes(&path, &temporary).and_then(|()| fs::rename(&temporary, &path))).is_err() {
            let _ = fs::remove_file(&temporary);
            return self.delete(number);
        }
        let kept = Kept::read(&path);
        let before = self.kept.insert(number, kept).map_or(0, |it| it.bytes);
        self.bytes = self.bytes.saturating_sub(before) + kept.bytes;
        Ok(())
    }
}

fn copy_changes(from: &Path, to: &Path) -> io::Result<()> {
    let (header, mut blocks) = Blocks::open(from).map_err(io::Error::other)?;
    let index = Index::read(&mut blocks);
    let config = Box::default();
    let header = Header {
        follows: None,
        content: Content::Changes { config },
        ..header
    };
    let (mut copy, mut piece) = (IndexedFile::new(file::create(to)?, &header)?, Vec::new());
    for segment in &index.changes {
        (blocks.gather(&segment.range, Kind::Changes, &mut piece)).map_err(io::Error::other)?;
        copy.append_changes(&piece)?;
    }
    copy.reach(blocks.reach_us)?;
    copy.finish().map(drop)
}
