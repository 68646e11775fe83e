//! The thread that compresses, indexes and writes the files of one directory, and deletes them.

use super::mask::Mask;
use super::retention::{Limits, Open, Retention};
use crate::file::{self, Header, Kind};
use crate::index::IndexedFile;
use crate::space::{Demand, Space};
use bytes::Bytes;
use reprise_engine::changes::Extent;
use std::collections::BTreeMap;
use std::fs::{self, DirBuilder, File, TryLockError};
use std::io;
use std::os::unix::fs::{DirBuilderExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering::Relaxed};
use std::sync::mpsc::{self, Receiver, Sender, SyncSender};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

/// How long a process that ends waits for the thread.
const FINISH_PATIENCE: Duration = Duration::from_secs(5);

/// This many buffers are kept for reuse, unless they are larger than `SPARE_BYTES`.
const SPARE_BUFFERS: usize = 8;
const SPARE_BYTES: usize = 2 << 20;

/// The space of a deleted file is taken to be free for this long, in microseconds, even if the file system does not say so yet:
/// a reader may still have the file open, and some file systems free space later.
const FREEING_US: u64 = 10_000_000;

/// Why the thread has closed a file by itself.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) enum Halt {
    /// The rest of the disk is kept for the data.
    #[default]
    NoRoom,
    /// The reason, in words.
    Failed(String),
}

/// What the thread is asked to do. Files are named by their numbers.
pub(super) enum Job {
    Create(u64, Box<Header>),
    /// Blocks for up to two files. They come together, so that the thread wakes once for all.
    Append(Vec<([Option<u64>; 2], Kind, Vec<u8>)>),
    /// The second file begins, and will continue the first.
    Handover(u64, u64),
    /// The file gets no more calls after this Unix time.
    EndInputs(u64, u64),
    BeginSnapshot(u64),
    /// A part of it, and where keys begin in that.
    Snapshot(u64, Bytes, Vec<usize>),
    EndSnapshot(u64),
    /// The file has all changes up to this Unix time.
    Reach(u64, u64),
    Close(u64),
    /// Close and delete.
    Discard(u64),
    /// Delete what the limits and the data's demand leave no room for at this Unix time, and keep to them from now on.
    Prune(Limits, Demand, u64),
    /// Answer when all before this is done.
    Confirm(Sender<()>),
}

impl Job {
    /// The size of what it writes.
    fn bytes(&self) -> usize {
        match self {
            Job::Append(blocks) => blocks.iter().map(|block| block.2.len()).sum(),
            Job::Snapshot(_, part, _) => part.len(),
            _ => 0,
        }
    }
}

/// How full a file is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Fill {
    Room,
    Full,
    /// The file has twice what it should.
    Overfull,
}

/// What the thread tells the recorder.
#[derive(Default)]
struct Shared {
    /// Bytes that wait to be written.
    backlog: AtomicUsize,
    /// The oldest open file: its number, the size of its snapshot and that of the rest.
    number: AtomicU64,
    snapshot_bytes: AtomicU64,
    other_bytes: AtomicU64,
    /// See [`crate::space`].
    budget_bytes: AtomicU64,
    reserve_bytes: AtomicU64,
    has_halt: AtomicBool,
    halt: Mutex<Halt>,
    has_extent: AtomicBool,
    extent: Mutex<Extent>,
}

/// The recorder's end of the thread, which ends when this is dropped and all is written.
pub(super) struct Writer {
    pub dir: PathBuf,
    /// The number of the file that INFO names.
    pub shown: Option<u64>,
    jobs: Sender<Job>,
    spare: Receiver<Vec<u8>>,
    shared: Arc<Shared>,
    last_number: u64,
    /// The size of the largest job since the backlog was last small.
    largest_job: usize,
}

impl Writer {
    /// Creates and locks the directory, and starts the thread, which first calls `prepare`. Only the owner may read the
    /// files: they have all data.
    pub(crate) fn start(
        dir: &Path,
        prepare: impl FnOnce() + Send + 'static,
    ) -> Result<Writer, String> {
        let failed = |error: io::Error| format!("{}: {error}", dir.display());
        let lock = lock(dir).map_err(|error| match error.kind() {
            io::ErrorKind::WouldBlock => format!("{} is in use by a server", dir.display()),
            _ => failed(error),
        })?;
        let last_number = file::numbers(dir).map_err(failed)?.pop().unwrap_or(0);
        let (jobs, inbox) = mpsc::channel();
        let (done, spare) = mpsc::sync_channel(SPARE_BUFFERS);
        let shared = Arc::new(Shared::default());
        shared.budget_bytes.store(u64::MAX, Relaxed);
        let (own_dir, own_shared) = (dir.to_owned(), Arc::clone(&shared));
        let run = move || {
            prepare();
            let thread = Thread {
                retention: Retention::new(&own_dir),
                dir: own_dir,
                lock,
                open: BTreeMap::new(),
                limits: (Limits::default(), 0),
                demand: Demand::default(),
                freeing: (0, 0),
                mask: Mask::new(),
                done,
                shared: own_shared,
            };
            thread.run(&inbox);
        };
        let builder = std::thread::Builder::new().name("record".into());
        builder.spawn(run).map_err(failed)?;
        Ok(Writer {
            dir: dir.into(),
            shown: None,
            jobs,
            spare,
            shared,
            last_number,
            largest_job: 0,
        })
    }

    pub(crate) fn send(&mut self, job: Job) {
        let backlog = self.shared.backlog.fetch_add(job.bytes(), Relaxed);
        self.largest_job = self.largest_job.min(backlog).max(job.bytes());
        // (The thread ends only with the channel, or with the process.)
        let _ = self.jobs.send(job);
    }

    /// Begins a file, and returns its number.
    pub(crate) fn create(&mut self, header: Box<Header>) -> u64 {
        self.last_number = self.last_number.saturating_add(1);
        self.send(Job::Create(self.last_number, header));
        self.last_number
    }

    pub(crate) fn spare_buffer(&self) -> Option<Vec<u8>> {
        self.spare.try_recv().ok()
    }

    pub(crate) fn free_spare_buffers(&self) {
        self.spare.try_iter().for_each(drop);
    }

    /// Waits until the [backlog](Writer::backlog_without_largest) has at most `bytes` bytes. False if `patience` ends first.
    pub(crate) fn wait_for_backlog(&self, bytes: usize, patience: Duration) -> bool {
        let start = Instant::now();
        while self.backlog_without_largest() > bytes {
            if start.elapsed() > patience {
                return false;
            }
            std::thread::sleep(Duration::from_millis(1));
            self.free_spare_buffers();
        }
        true
    }

    /// Bytes that wait to be written.
    pub(crate) fn backlog(&self) -> usize {
        self.shared.backlog.load(Relaxed)
    }

    /// The backlog without the largest job: one huge value does not show that the disk is slow.
    pub(crate) fn backlog_without_largest(&self) -> usize {
        self.backlog().saturating_sub(self.largest_job)
    }

    /// A file is full when it has `limit` bytes besides its snapshot, and no fewer than that: so that snapshots never
    /// make up most of what is written.
    pub(crate) fn fill(&self, number: u64, limit: u64) -> Fill {
        let shared = &self.shared;
        if shared.number.load(std::sync::atomic::Ordering::Acquire) != number {
            return Fill::Room;
        }
        let limit = limit.max(shared.snapshot_bytes.load(Relaxed));
        match shared.other_bytes.load(Relaxed) / limit {
            0 => Fill::Room,
            1 => Fill::Full,
            _ => Fill::Overfull,
        }
    }

    /// How many bytes the disk has for all files, as of the last job.
    pub(crate) fn budget_bytes(&self) -> u64 {
        self.shared.budget_bytes.load(Relaxed)
    }

    /// How many bytes of the disk have to stay free.
    pub(crate) fn reserve_bytes(&self) -> u64 {
        self.shared.reserve_bytes.load(Relaxed)
    }

    /// Why a file is no longer written, once.
    pub(crate) fn take_halt(&self) -> Option<Halt> {
        take(&self.shared.has_halt, &self.shared.halt)
    }

    /// What the files had when they were last pruned, once.
    pub(crate) fn take_extent(&self) -> Option<Extent> {
        take(&self.shared.has_extent, &self.shared.extent)
    }

    /// Waits until all is written, or the patience is over.
    pub(crate) fn finish(mut self) {
        let (confirm, confirmed) = mpsc::channel();
        self.send(Job::Confirm(confirm));
        let _ = confirmed.recv_timeout(FINISH_PATIENCE);
    }
}

/// Creates a directory if it is missing, and locks it.
fn lock(dir: &Path) -> io::Result<File> {
    DirBuilder::new().recursive(true).mode(0o700).create(dir)?;
    let lock = File::open(dir)?;
    match lock.try_lock() {
        Err(TryLockError::WouldBlock) => Err(io::ErrorKind::WouldBlock.into()),
        // (Some file systems have no locks.)
        _ => Ok(lock),
    }
}

#[inline]
fn take<T: Clone>(is_new: &AtomicBool, value: &Mutex<T>) -> Option<T> {
    if !is_new.load(Relaxed) {
        return None;
    }
    let value = value.lock().unwrap_or_else(PoisonError::into_inner);
    is_new.store(false, Relaxed);
    Some(value.clone())
}

fn put<T>(is_new: &AtomicBool, place: &Mutex<T>, value: T) {
    let mut place = place.lock().unwrap_or_else(PoisonError::into_inner);
    *place = value;
    is_new.store(true, Relaxed);
}

struct Thread {
    dir: PathBuf,
    lock: File,
    /// With the Unix times at which they begin. A file leaves at its first error, so that it has no hole.
    open: BTreeMap<u64, (IndexedFile, u64)>,
    retention: Retention,
    /// The limits of the last [`Job::Prune`].
    limits: (Limits, u64),
    demand: Demand,
    /// Bytes that were deleted and are not free yet, and the Unix time until which they count as free.
    freeing: (u64, u64),
    mask: Mask,
    done: SyncSender<Vec<u8>>,
    shared: Arc<Shared>,
}

impl Thread {
    fn run(mut self, inbox: &Receiver<Job>) {
        for job in inbox {
            let bytes = job.bytes();
            if bytes > 0 && !self.open.is_empty() {
                self.make_room(bytes as u64);
            }
            self.perform(job);
            self.shared.backlog.fetch_sub(bytes, Relaxed);
            if !self.open.is_empty() && self.retention.is_too_large(&self.limits.0, &self.summary())
            {
                self.prune();
            }
            if let Some((number, (file, _))) = self.open.first_key_value() {
                (self.shared.snapshot_bytes).store(file.snapshot_bytes, Relaxed);
                (self.shared.other_bytes).store(file.bytes - file.snapshot_bytes, Relaxed);
                (self.shared.number).store(*number, std::sync::atomic::Ordering::Release);
            }
        }
    }

    fn perform(&mut self, job: Job) {
        match job {
            Job::Create(number, header) => {
                let created = self.create(number, &header);
                self.check(number, created);
            }
            Job::Append(blocks) => {
                for (files, kind, mut bytes) in blocks {
                    files
                        .into_iter()
                        .flatten()
                        .for_each(|number| self.append(number, kind, &bytes));
                    bytes.clear();
                    if kind != Kind::Notes && bytes.capacity() <= SPARE_BYTES {
                        let _ = self.done.try_send(bytes);
                    }
                }
            }
            Job::Handover(number, next) => self.write(number, |file| file.hand_over(next)),
            Job::EndInputs(number, unix_us) => self.write(number, |file| file.end_inputs(unix_us)),
            Job::BeginSnapshot(number) => self.write(number, IndexedFile::begin_snapshot),
            Job::Snapshot(number, part, starts) => {
                self.write(number, |file| file.append_snapshot(&part, &starts));
            }
            Job::EndSnapshot(number) => self.write(number, IndexedFile::end_snapshot),
            Job::Reach(number, unix_us) => self.write(number, |file| file.reach(unix_us)),
            // (Without its last entry the index is only slower.)
            Job::Close(number) => drop(self.open.remove(&number).map(|(file, _)| file.finish())),
            Job::Discard(number) => {
                self.open.remove(&number);
                // (The player skips a file without a whole snapshot.)
                let _ = fs::remove_file(file::path(&self.dir, number));
            }
            Job::Prune(limits, demand, now_us) => {
                (self.limits, self.demand) = ((limits, now_us), demand.beside(&self.dir));
                self.prune();
            }
            Job::Confirm(confirm) => drop(confirm.send(())),
        }
    }

    fn create(&mut self, number: u64, header: &Header) -> io::Result<()> {
        // The operator may have deleted the directory, or moved it away.
        let locked = self.lock.metadata()?.ino();
        if !fs::metadata(&self.dir).is_ok_and(|dir| dir.ino() == locked) {
            self.lock = lock(&self.dir)?;
        }
        let path = file::path(&self.dir, number);
        let file = IndexedFile::new(file::create(&path)?, header);
        let file = file.inspect_err(|_| drop(fs::remove_file(path)))?;
        self.open.insert(number, (file, header.now.unix_us));
        Ok(())
    }

    fn append(&mut self, number: u64, kind: Kind, bytes: &[u8]) {
        let Some((file, _)) = self.open.get_mut(&number) else {
            return;
        };
        let outcome = match kind {
            Kind::Changes if file.is_masked => file.append_changes(&self.mask.changes(bytes)),
            Kind::Changes => file.append_changes(bytes),
            _ => file.append(kind, bytes).map(drop),
        };
        self.check(number, outcome);
    }

    fn write(&mut self, number: u64, write: impl FnOnce(&mut IndexedFile) -> io::Result<()>) {
        let outcome = self.open.get_mut(&number).map(|(file, _)| write(file));
        self.check(number, outcome.unwrap_or(Ok(())));
    }

    fn summary(&self) -> Open {
        let first = self.open.first_key_value();
        let files = || self.open.values().map(|(file, _)| file);
        Open {
            first: first.map(|(number, _)| *number),
            began_us: first.map_or(0, |(_, (_, began_us))| *began_us),
            files: self.open.len(),
            bytes: files().map(|file| file.bytes).sum(),
            snapshot_bytes: files().map(|file| file.snapshot_bytes).max().unwrap_or(0),
        }
    }

    /// For the limits, old files go only while there is a new one.
    fn prune(&mut self) {
        let (open, (limits, now_us)) = (self.summary(), self.limits);
        let scanned = self.retention.scan(&open);
        if let Some(first) = open.first {
            let pruned = scanned.and_then(|()| self.retention.prune(&limits, &open, now_us));
            self.check(first, pruned);
        }
        self.make_room(0);
        let extent = self.retention.extent(&self.summary());
        put(&self.shared.has_extent, &self.shared.extent, extent);
    }

    /// Deletes old files so that the reserve stays free when `bytes` bytes are written. If that is not enough, closes the open
    /// files, which the next call may delete, too.
    fn make_room(&mut self, bytes: u64) {
        let Some(space) = Space::of(&self.dir) else {
            return;
        };
        let (open, now_us) = (self.summary(), self.limits.1);
        let freeing = if now_us < self.freeing.1 {
            self.freeing.0
        } else {
            0
        };
        let (free, reserve) = (space.free_bytes + freeing, self.demand.reserve_bytes(space));
        let own = self.retention.extent(&open).bytes;
        let budget = (space.free_bytes + own).saturating_sub(reserve);
        self.shared.budget_bytes.store(budget, Relaxed);
        self.shared.reserve_bytes.store(reserve, Relaxed);
        let missing = (reserve + bytes).saturating_sub(free);
        if missing == 0 {
            return;
        }
        let deleted = (self.retention.scan(&open)).and_then(|()| self.retention.free(missing));
        let deleted = deleted.unwrap_or(0);
        if deleted > 0 && Space::of(&self.dir).is_some_and(|it| it.free_bytes <= space.free_bytes) {
            self.freeing = (freeing + deleted, now_us + FREEING_US);
        }
        if deleted < missing && !self.open.is_empty() {
            self.open.clear();
            put(&self.shared.has_halt, &self.shared.halt, Halt::NoRoom);
        }
    }

    fn check(&mut self, number: u64, outcome: io::Result<()>) {
        if let Err(error) = outcome {
            self.open.remove(&number);
            let text = format!("{}: {error}", self.dir.display());
            put(&self.shared.has_halt, &self.shared.halt, Halt::Failed(text));
        }
    }
}
