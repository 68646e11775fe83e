//! The thread that compresses and writes the files of one directory.

use super::mask::Mask;
use crate::file::{self, Content, Encoder, Header, Kind, MAGIC};
use std::collections::BTreeMap;
use std::fs::{self, DirBuilder, File, OpenOptions, TryLockError};
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering::Relaxed};
use std::sync::mpsc::{self, Receiver, Sender, SyncSender};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

/// How long a process that ends waits for the thread.
const FINISH_PATIENCE: Duration = Duration::from_secs(5);

/// So many buffers are kept for use again, unless they are larger than this.
const SPARE_BUFFERS: usize = 8;
const SPARE_BYTES: usize = 2 << 20;

/// What the thread is asked to do. Files are named by their numbers.
pub(super) enum Job {
    Create(u64, Box<Header>),
    Append(Vec<u64>, Kind, Vec<u8>),
    Close(u64),
    /// Close and delete.
    Discard(u64),
    /// Delete all but the newest files.
    Prune {
        keep: usize,
    },
    /// Answer when all before this is done.
    Confirm(Sender<()>),
}

/// How full a file is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fill {
    Room,
    Full,
    /// It has twice what it should.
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
    has_error: AtomicBool,
    error: Mutex<String>,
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
    /// The size of the largest block since the backlog was last small.
    largest_block: usize,
}

impl Writer {
    /// Creates and locks the directory, and starts the thread, which first calls `prepare`. Only the owner may read the
    /// files: they have passwords.
    pub fn start(dir: &Path, prepare: impl FnOnce() + Send + 'static) -> Result<Writer, String> {
        let failed = |error: io::Error| format!("{}: {error}", dir.display());
        (DirBuilder::new().recursive(true).mode(0o700).create(dir)).map_err(failed)?;
        let lock = File::open(dir).map_err(failed)?;
        if let Err(TryLockError::WouldBlock) = lock.try_lock() {
            return Err(format!("{} is in use by a server", dir.display()));
        }
        let last_number = file::numbers(dir).map_err(failed)?.pop().unwrap_or(0);
        let (jobs, inbox) = mpsc::channel();
        let (done, spare) = mpsc::sync_channel(SPARE_BUFFERS);
        let shared = Arc::new(Shared::default());
        let thread = Thread {
            dir: dir.into(),
            _lock: lock,
            open: BTreeMap::new(),
            mask: Mask::new(),
            encoder: Encoder::default(),
            done,
            shared: Arc::clone(&shared),
        };
        let builder = std::thread::Builder::new().name("record".into());
        let run = move || {
            prepare();
            thread.run(&inbox);
        };
        builder.spawn(run).map_err(failed)?;
        Ok(Writer {
            dir: dir.into(),
            shown: None,
            jobs,
            spare,
            shared,
            last_number,
            largest_block: 0,
        })
    }

    pub fn send(&self, job: Job) {
        // (The thread ends only with the channel, or with the process.)
        let _ = self.jobs.send(job);
    }

    /// Begins a file, and returns its number.
    pub fn create(&mut self, header: Box<Header>) -> u64 {
        self.last_number = self.last_number.saturating_add(1);
        self.send(Job::Create(self.last_number, header));
        self.last_number
    }

    pub fn append(&mut self, files: &[u64], kind: Kind, bytes: Vec<u8>) {
        let backlog = self.shared.backlog.fetch_add(bytes.len(), Relaxed);
        self.largest_block = self.largest_block.min(backlog).max(bytes.len());
        self.send(Job::Append(files.into(), kind, bytes));
    }

    pub fn spare_buffer(&self) -> Option<Vec<u8>> {
        self.spare.try_recv().ok()
    }

    /// Bytes that wait to be written.
    pub fn backlog(&self) -> usize {
        self.shared.backlog.load(Relaxed)
    }

    /// The same without the largest block: one huge value does not show that the disk is slow.
    pub fn backlog_without_largest(&self) -> usize {
        self.backlog().saturating_sub(self.largest_block)
    }

    /// A file is full when it has `limit` bytes besides its snapshot, and no fewer than that: so that snapshots never
    /// make up most of what is written.
    pub fn fill(&self, number: u64, limit: u64) -> Fill {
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

    /// Why a file could not be written, once.
    pub fn take_error(&self) -> Option<String> {
        let shared = &self.shared;
        if !shared.has_error.load(Relaxed) {
            return None;
        }
        let error = shared.error.lock().unwrap_or_else(PoisonError::into_inner);
        shared.has_error.store(false, Relaxed);
        Some(error.clone())
    }

    /// Waits until all is written, or the patience is over.
    pub fn finish(self) {
        let (confirm, confirmed) = mpsc::channel();
        self.send(Job::Confirm(confirm));
        let _ = confirmed.recv_timeout(FINISH_PATIENCE);
    }
}

struct OpenFile {
    file: File,
    is_masked: bool,
    snapshot_bytes: u64,
    other_bytes: u64,
}

struct Thread {
    dir: PathBuf,
    _lock: File,
    /// A file leaves at its first error, so that it has no hole.
    open: BTreeMap<u64, OpenFile>,
    mask: Mask,
    encoder: Encoder,
    done: SyncSender<Vec<u8>>,
    shared: Arc<Shared>,
}

impl Thread {
    fn run(mut self, inbox: &Receiver<Job>) {
        for job in inbox {
            match job {
                Job::Create(number, header) => {
                    let created = self.create(number, &header);
                    self.check(number, created);
                }
                Job::Append(files, kind, mut bytes) => {
                    self.append(&files, kind, &bytes);
                    self.shared.backlog.fetch_sub(bytes.len(), Relaxed);
                    bytes.clear();
                    if matches!(kind, Kind::Calls | Kind::Changes)
                        && bytes.capacity() <= SPARE_BYTES
                    {
                        let _ = self.done.try_send(bytes);
                    }
                }
                Job::Close(number) => drop(self.open.remove(&number)),
                Job::Discard(number) => {
                    self.open.remove(&number);
                    // (The player skips a file without a whole snapshot.)
                    let _ = fs::remove_file(file::path(&self.dir, number));
                }
                Job::Prune { keep } => self.prune(keep),
                Job::Confirm(confirm) => drop(confirm.send(())),
            }
            if let Some((number, file)) = self.open.first_key_value() {
                (self.shared.snapshot_bytes).store(file.snapshot_bytes, Relaxed);
                self.shared.other_bytes.store(file.other_bytes, Relaxed);
                (self.shared.number).store(*number, std::sync::atomic::Ordering::Release);
            }
        }
    }

    fn create(&mut self, number: u64, header: &Header) -> io::Result<()> {
        let path = file::path(&self.dir, number);
        let mut file = (OpenOptions::new().write(true).create_new(true).mode(0o600)).open(&path)?;
        let encoded = postcard::to_allocvec(header).map_err(io::Error::other)?;
        let bytes = [MAGIC, self.encoder.encode(Kind::Header, &encoded)].concat();
        if let Err(error) = file.write_all(&bytes) {
            let _ = fs::remove_file(path);
            return Err(error);
        }
        let open = OpenFile {
            file,
            is_masked: matches!(header.content, Content::Masked),
            snapshot_bytes: 0,
            other_bytes: bytes.len() as u64,
        };
        self.open.insert(number, open);
        Ok(())
    }

    fn append(&mut self, files: &[u64], kind: Kind, bytes: &[u8]) {
        let is_masked = |number| self.open.get(number).is_some_and(|file| file.is_masked);
        let encoded = match kind == Kind::Changes && files.iter().any(is_masked) {
            true => self.encoder.encode(kind, &self.mask.changes(bytes)),
            false => self.encoder.encode(kind, bytes),
        };
        let mut failures = Vec::new();
        for &number in files {
            let Some(open) = self.open.get_mut(&number) else {
                continue;
            };
            match kind {
                Kind::Snapshot => open.snapshot_bytes += encoded.len() as u64,
                _ => open.other_bytes += encoded.len() as u64,
            }
            if let Err(error) = open.file.write_all(encoded) {
                failures.push((number, error));
            }
        }
        for (number, error) in failures {
            self.check(number, Err(error));
        }
    }

    /// Old files go only for a new one that is whole.
    fn prune(&mut self, keep: usize) {
        if self.open.is_empty() {
            return;
        }
        let numbers = file::numbers(&self.dir).unwrap_or_default();
        for &number in &numbers[..numbers.len().saturating_sub(keep)] {
            let removed = fs::remove_file(file::path(&self.dir, number));
            if !removed
                .as_ref()
                .is_err_and(|e| e.kind() == io::ErrorKind::NotFound)
            {
                self.check(number, removed);
            }
        }
    }

    fn check(&mut self, number: u64, outcome: io::Result<()>) {
        if let Err(error) = outcome {
            self.open.remove(&number);
            let shared = &self.shared;
            let mut text = shared.error.lock().unwrap_or_else(PoisonError::into_inner);
            *text = format!("{}: {error}", self.dir.display());
            shared.has_error.store(true, Relaxed);
        }
    }
}
