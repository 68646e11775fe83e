//! Executes disk requests: the open files and the system calls.

mod in_place;
mod modes;

use super::Answer;
use crate::log::words;
use bytes::Bytes;
use in_place::Drafts;
use reprise_engine::{DiskError, DiskErrorKind, DiskReply, DiskRequest, FileId, OpenMode};
use reprise_record::Space;
use smallvec::SmallVec;
use std::collections::{BTreeMap, HashMap};
use std::fs::{self, DirBuilder, File, OpenOptions, TryLockError};
use std::io::{self, ErrorKind, IoSlice, Write};
use std::os::unix::fs::{DirBuilderExt, FileExt, MetadataExt, OpenOptionsExt};
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::{Duration, Instant, UNIX_EPOCH};

/// Interval between two attempts to get a lock.
const LOCK_RETRY: Duration = Duration::from_millis(20);

/// A file of this many bytes takes milliseconds to free.
const LARGE_FILE_BYTES: u64 = 4 << 20;

/// The open files.
#[derive(Default)]
pub(super) struct Disk {
    files: HashMap<FileId, File>,
    pub increments: Increments,
    /// New files of configuration.
    drafts: Drafts,
    /// A file of configuration that is locked itself, besides its lock file.
    locked_in_place: Option<File>,
}

/// Second handles of the open increments of the append-only file, for the threads that append.
#[derive(Clone, Default)]
pub(super) struct Increments(Arc<Mutex<BTreeMap<FileId, File>>>);

impl Increments {
    /// Appends to one of them.
    pub(super) fn append(&self, file: FileId, data: &[Bytes]) -> Answer {
        write(self.files().get(&file), data)
    }

    fn files(&self) -> MutexGuard<'_, BTreeMap<FileId, File>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Disk {
    /// Executes a request.
    pub(super) fn execute(&mut self, request: DiskRequest) -> Answer {
        let done = |result: io::Result<()>| result.map(|()| DiskReply::Done);
        if let Some(result) = self.drafts.execute_in_memory(&request) {
            return done(result).map_err(|error| disk_error(&error, 0));
        }
        let result = match request {
            DiskRequest::Open {
                file,
                path,
                mode: mode @ OpenMode::Create,
            } if file.is_configuration() => {
                let opened = self.open(file, &path, mode);
                self.drafts.begin(file, path, opened)
            }
            DiskRequest::Open { file, path, mode } => self.open(file, &path, mode),
            DiskRequest::Read { file, offset, len } => self.read(file, offset, len),
            DiskRequest::Write { file, data } => return write(self.files.get(&file), &data),
            DiskRequest::Sync { file } => done(self.file(file).and_then(|f| f.sync_data())),
            DiskRequest::Truncate { path, len } => done(
                OpenOptions::new()
                    .write(true)
                    .open(path)
                    .and_then(|f| f.set_len(len)),
            ),
            DiskRequest::Close { file } => {
                self.increments.files().remove(&file);
                self.files.remove(&file);
                Ok(DiskReply::Done)
            }
            DiskRequest::Rename { from, to } => {
                let renamed = rename(&from, &to);
                done(self.drafts.end(&from, &to, renamed))
            }
            DiskRequest::Remove { path } => done(unlinking(&path, || fs::remove_file(&path))),
            DiskRequest::MakeDir { path } => done(make_dir(&path)),
            DiskRequest::List { path } => list(&path).map(DiskReply::Names),
            DiskRequest::Modified { path } => modified(&path),
            DiskRequest::Space { path } => Ok(DiskReply::Space {
                free_bytes: Space::of(Path::new(&path)).map_or(u64::MAX, |it| it.free_bytes),
            }),
            DiskRequest::Lock {
                file,
                path,
                patience_ms,
            } => {
                let timeout = Duration::from_millis(patience_ms);
                let locked = self.lock(file, or_working_directory(&path), timeout);
                return match path.strip_suffix(".lock") {
                    Some(path) if file.is_configuration() => {
                        self.lock_in_place(path, timeout, locked)
                    }
                    _ => locked,
                };
            }
            DiskRequest::SyncDir { path } => done(
                File::open(or_working_directory(&path))
                    .and_then(|dir| tolerate_unsyncable(dir.sync_all())),
            ),
        };
        result.map_err(|error| disk_error(&error, 0))
    }

    fn file(&self, file: FileId) -> io::Result<&File> {
        self.files.get(&file).ok_or_else(not_open)
    }

    fn open(&mut self, file: FileId, path: &str, mode: OpenMode) -> io::Result<DiskReply> {
        let mut options = OpenOptions::new();
        match mode {
            OpenMode::Read => options.read(true),
            OpenMode::Create => {
                remove_stale_file(path)?;
                options.write(true).create_new(true)
            }
            OpenMode::Append => options.append(true).create(true),
        };
        let is_new = mode != OpenMode::Read && !Path::new(path).exists();
        let model = is_new.then(|| modes::predecessor(path)).flatten();
        let opened = options.mode(modes::FILE).open(path)?;
        if let Some(model) = model {
            modes::take_over(path, &model);
        }
        let len = opened.metadata()?.len();
        if file.is_increment() {
            let second = opened.try_clone()?;
            self.increments.files().insert(file, second);
        }
        self.files.insert(file, opened);
        Ok(DiskReply::Opened { len })
    }

    fn read(&self, file: FileId, offset: u64, len: u32) -> io::Result<DiskReply> {
        let file = self.file(file)?;
        let left = file.metadata()?.len().saturating_sub(offset);
        let mut data = vec![0; usize::try_from(left.min(u64::from(len))).unwrap_or(usize::MAX)];
        let mut filled = 0;
        while filled < data.len() {
            match file.read_at(&mut data[filled..], offset + filled as u64) {
                Ok(0) => break,
                Ok(n) => filled += n,
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
        data.truncate(filled);
        Ok(DiskReply::Data(data))
    }

    /// Takes the lock, and writes the owner into the lock file.
    fn lock(&mut self, file: FileId, path: &str, timeout: Duration) -> Answer {
        let opened = if Path::new(path).is_dir() {
            File::open(path)
        } else {
            OpenOptions::new()
                .read(true)
                .write(true)
                .create(true)
                .truncate(false)
                .mode(modes::FILE)
                .open(path)
        };
        let lock = opened.map_err(|error| disk_error(&error, 0))?;
        if self
            .files
            .get(&file)
            .is_some_and(|held| is_same_file(held, &lock))
        {
            return Ok(DiskReply::Done);
        }
        wait_for_lock(&lock, timeout)?;
        // For information only, so errors are ignored.
        let _ = lock.set_len(0);
        let _ = lock.write_all_at(format!("{}\n", std::process::id()).as_bytes(), 0);
        self.files.insert(file, lock);
        Ok(DiskReply::Done)
    }

    /// Locks a file of configuration itself if it is going to be written in place, after this result for its lock file.
    /// That is not enough then: it cannot be created, or each container that mounts the file has its own.
    fn lock_in_place(&mut self, path: &str, timeout: Duration, beside: Answer) -> Answer {
        let is_in_place = match &beside {
            Ok(_) => in_place::is_mounted_alone(path),
            Err(error) => error.kind == DiskErrorKind::Denied && Path::new(path).exists(),
        };
        if !is_in_place {
            return beside;
        }
        self.locked_in_place = None;
        let opened = OpenOptions::new().write(true).open(path);
        let lock = opened.map_err(|error| disk_error(&error, 0))?;
        wait_for_lock(&lock, timeout)?;
        self.locked_in_place = Some(lock);
        Ok(DiskReply::Done)
    }
}

/// Appends to an open file.
fn write(file: Option<&File>, data: &[Bytes]) -> Answer {
    const PIECES: usize = 64;
    let mut file = file.ok_or_else(|| disk_error(&not_open(), 0))?;
    let mut written = 0u64;
    // Index of the next piece, and how much of it is written.
    let (mut next, mut offset) = (0, 0);
    while next < data.len() {
        let slices: SmallVec<IoSlice<'_>, PIECES> = data[next..]
            .iter()
            .take(PIECES)
            .enumerate()
            .map(|(i, piece)| IoSlice::new(if i == 0 { &piece[offset..] } else { piece }))
            .collect();
        if slices.iter().all(|slice| slice.is_empty()) {
            next += slices.len();
            offset = 0;
            continue;
        }
        let mut n = match file.write_vectored(&slices) {
            Ok(0) => {
                return Err(disk_error(
                    &io::Error::from_raw_os_error(libc::ENOSPC),
                    written,
                ));
            }
            Ok(n) => n,
            Err(error) if error.kind() == ErrorKind::Interrupted => continue,
            Err(error) => return Err(disk_error(&error, written)),
        };
        written += n as u64;
        while next < data.len() && n >= data[next].len() - offset {
            n -= data[next].len() - offset;
            next += 1;
            offset = 0;
        }
        offset += n;
    }
    Ok(DiskReply::Done)
}

/// Renames a file. It takes over the owner and mode of the file that it replaces.
fn rename(from: &str, to: &str) -> io::Result<()> {
    let replaced = fs::metadata(to).ok().filter(fs::Metadata::is_file);
    if let Some(model) = replaced.or_else(|| modes::predecessor(to)) {
        modes::take_over(from, &model);
    }
    unlinking(to, || fs::rename(from, to))
}

fn modified(path: &str) -> io::Result<DiskReply> {
    let since_epoch = fs::metadata(path)?.modified()?.duration_since(UNIX_EPOCH);
    let unix_us = since_epoch.unwrap_or_default().as_micros() as u64;
    Ok(DiskReply::Modified { unix_us })
}

fn not_open() -> io::Error {
    io::Error::from_raw_os_error(libc::EBADF)
}

/// Removes or replaces the file at `path` by `unlink`. The system frees a file when its last name and descriptor are gone,
/// which takes a second for some gigabytes. So another thread closes a large one, and the append-only file does not wait.
fn unlinking(path: &str, unlink: impl FnOnce() -> io::Result<()>) -> io::Result<()> {
    let large = open_if_large(path);
    unlink()?;
    if let Some(file) = large {
        // If the thread cannot be started, the file is closed here.
        let _ = thread::Builder::new()
            .name("close".into())
            .spawn(move || drop(file));
    }
    Ok(())
}

fn open_if_large(path: &str) -> Option<File> {
    let found = fs::symlink_metadata(path).ok()?;
    (found.is_file() && found.len() >= LARGE_FILE_BYTES).then(|| File::open(path).ok())?
}

fn wait_for_lock(lock: &File, timeout: Duration) -> Result<(), DiskError> {
    let until = Instant::now() + timeout;
    loop {
        match lock.try_lock() {
            Ok(()) => return Ok(()),
            Err(TryLockError::WouldBlock) if Instant::now() < until => thread::sleep(LOCK_RETRY),
            Err(TryLockError::WouldBlock) => return Err(locked_by(lock)),
            Err(TryLockError::Error(error)) => return Err(disk_error(&error, 0)),
        }
    }
}

/// Whether both are the same file, possibly under different names.
fn is_same_file(one: &File, other: &File) -> bool {
    let which = |file: &File| file.metadata().map(|m| (m.dev(), m.ino())).ok();
    which(one).is_some() && which(one) == which(other)
}

/// The error for a lock that another process holds, with the owner from the lock file.
fn locked_by(lock: &File) -> DiskError {
    let mut text = [0; 20];
    let len = lock.read_at(&mut text, 0).unwrap_or(0);
    let process = str::from_utf8(&text[..len]).unwrap_or_default().trim();
    DiskError {
        kind: DiskErrorKind::Locked,
        written: 0,
        message: match process {
            "" => "another server uses it".into(),
            process => format!("another server uses it (process {process})"),
        },
    }
}

/// Removes what an earlier process has left at the path of a new file. A symbolic link is an error: it could lead the
/// data anywhere.
fn remove_stale_file(path: &str) -> io::Result<()> {
    match fs::symlink_metadata(path) {
        Ok(found) if found.is_symlink() => {
            Err(io::Error::other(format!("{path} is a symbolic link")))
        }
        Ok(_) => fs::remove_file(path),
        Err(_) => Ok(()),
    }
}

/// The engine uses an empty path for the working directory.
fn or_working_directory(path: &str) -> &str {
    if path.is_empty() { "." } else { path }
}

/// Some file systems, such as shared folders, cannot sync directories and return one of these errors. They are ignored,
/// all others are not.
fn tolerate_unsyncable(synced: io::Result<()>) -> io::Result<()> {
    match synced {
        Err(error) if matches!(error.raw_os_error(), Some(libc::EINVAL | libc::EBADF)) => Ok(()),
        result => result,
    }
}

fn make_dir(path: &str) -> io::Result<()> {
    match DirBuilder::new().mode(modes::DIRECTORY).create(path) {
        Err(error) if error.kind() == ErrorKind::AlreadyExists && Path::new(path).is_dir() => {
            Ok(())
        }
        result => result,
    }
}

fn list(path: &str) -> io::Result<Vec<String>> {
    let mut names = Vec::new();
    for entry in fs::read_dir(or_working_directory(path))? {
        let entry = entry?;
        if entry.file_type()?.is_file() {
            // A name that is not UTF-8 is not one of our files.
            names.extend(entry.file_name().into_string());
        }
    }
    Ok(names)
}

fn disk_error(error: &io::Error, written: u64) -> DiskError {
    let kind = match error.raw_os_error() {
        Some(libc::ENOENT) => DiskErrorKind::NotFound,
        Some(libc::ENOSPC | libc::EDQUOT) => DiskErrorKind::NoSpace,
        Some(libc::EACCES | libc::EPERM | libc::EROFS) => DiskErrorKind::Denied,
        _ => DiskErrorKind::Io,
    };
    DiskError {
        kind,
        written,
        message: words(error),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::PermissionsExt;

    const FILE: FileId = FileId(1);

    struct Fixture {
        disk: Disk,
        dir: tempfile::TempDir,
    }

    impl Fixture {
        fn new() -> Fixture {
            Fixture {
                disk: Disk::default(),
                dir: tempfile::tempdir().unwrap(),
            }
        }

        fn path(&self, name: &str) -> String {
            self.dir.path().join(name).to_str().unwrap().to_string()
        }

        fn open(&mut self, name: &str, mode: OpenMode) -> Answer {
            let path = self.path(name);
            self.disk.execute(DiskRequest::Open {
                file: FILE,
                path,
                mode,
            })
        }

        fn write(&mut self, pieces: &[&'static [u8]]) -> Answer {
            let data = pieces
                .iter()
                .map(|piece| Bytes::from_static(piece))
                .collect();
            self.disk.execute(DiskRequest::Write { file: FILE, data })
        }

        fn read(&mut self, offset: u64, len: u32) -> Answer {
            self.disk.execute(DiskRequest::Read {
                file: FILE,
                offset,
                len,
            })
        }
    }

    #[test]
    fn written_data_can_be_read() {
        let mut f = Fixture::new();
        assert_eq!(
            f.open("a", OpenMode::Create),
            Ok(DiskReply::Opened { len: 0 })
        );
        assert_eq!(f.write(&[b"one ", b"", b"two "]), Ok(DiskReply::Done));
        assert_eq!(f.write(&[b"", b""]), Ok(DiskReply::Done));
        assert_eq!(
            f.disk.execute(DiskRequest::Sync { file: FILE }),
            Ok(DiskReply::Done)
        );
        assert_eq!(
            f.open("a", OpenMode::Append),
            Ok(DiskReply::Opened { len: 8 })
        );
        assert_eq!(f.write(&[b"three"]), Ok(DiskReply::Done));
        assert_eq!(
            f.open("a", OpenMode::Read),
            Ok(DiskReply::Opened { len: 13 })
        );
        assert_eq!(f.read(4, 3), Ok(DiskReply::Data(b"two".to_vec())));
        assert_eq!(f.read(8, u32::MAX), Ok(DiskReply::Data(b"three".to_vec())));
        assert_eq!(f.read(99, 5), Ok(DiskReply::Data(Vec::new())));
        let mode = fs::metadata(f.path("a")).unwrap().permissions().mode();
        assert_eq!(mode & 0o177, 0, "no more than 0600: {mode:o}");
        assert_eq!(
            f.open("a", OpenMode::Create),
            Ok(DiskReply::Opened { len: 0 })
        );
    }

    #[test]
    fn files_are_private_unless_they_replace_one_that_is_not() {
        let mut f = Fixture::new();
        let file = FILE;
        let (temporary, path) = (f.path("a.tmp"), f.path("a"));
        let mode = |path: &str| fs::metadata(path).unwrap().permissions().mode() & 0o777;
        let open = |disk: &mut Disk| {
            let (path, mode) = (temporary.clone(), OpenMode::Create);
            disk.execute(DiskRequest::Open { file, path, mode })
        };
        for expected in [0o600, 0o640, 0o604] {
            // A file that an earlier process left must not keep its mode.
            fs::write(&temporary, "old").unwrap();
            fs::set_permissions(&temporary, fs::Permissions::from_mode(0o666)).unwrap();
            if Path::new(&path).exists() {
                fs::set_permissions(&path, fs::Permissions::from_mode(expected)).unwrap();
            }
            assert_eq!(open(&mut f.disk), Ok(DiskReply::Opened { len: 0 }));
            assert_eq!(mode(&temporary), 0o600);
            let (from, to) = (temporary.clone(), path.clone());
            let renamed = f.disk.execute(DiskRequest::Rename { from, to });
            assert_eq!((renamed, mode(&path)), (Ok(DiskReply::Done), expected));
        }
        std::os::unix::fs::symlink(&path, &temporary).unwrap();
        let error = open(&mut f.disk).unwrap_err();
        assert!(
            error.message.ends_with("a.tmp is a symbolic link"),
            "{error:?}"
        );
    }

    #[test]
    fn many_slices_are_written_in_order() {
        let mut f = Fixture::new();
        f.open("a", OpenMode::Create).unwrap();
        let data: Vec<Bytes> = (0..1000u32).map(|i| Bytes::from(format!("{i},"))).collect();
        let whole = data.concat();
        f.disk
            .execute(DiskRequest::Write { file: FILE, data })
            .unwrap();
        assert_eq!(fs::read(f.path("a")).unwrap(), whole);
    }

    #[test]
    fn errors_have_a_kind_and_the_system_message() {
        let mut f = Fixture::new();
        let missing = f.open("missing", OpenMode::Read).unwrap_err();
        assert_eq!(
            (missing.kind, missing.message.as_str()),
            (DiskErrorKind::NotFound, "No such file or directory")
        );
        let unopened = f.read(0, 1).unwrap_err();
        assert_eq!(unopened.kind, DiskErrorKind::Io);
        if Path::new("/dev/full").exists() {
            let path = "/dev/full".to_string();
            f.disk
                .execute(DiskRequest::Open {
                    file: FILE,
                    path,
                    mode: OpenMode::Append,
                })
                .unwrap();
            let full = f.write(&[b"x"]).unwrap_err();
            assert_eq!((full.kind, full.written), (DiskErrorKind::NoSpace, 0));
        }
    }

    #[test]
    fn unsupported_directory_sync_is_ignored() {
        let synced = |code| tolerate_unsyncable(Err(io::Error::from_raw_os_error(code)));
        assert!(synced(libc::EINVAL).is_ok() && synced(libc::EBADF).is_ok());
        assert!(synced(libc::EIO).is_err() && synced(libc::ENOSPC).is_err());
    }

    #[test]
    fn locks_are_exclusive() {
        let mut f = Fixture::new();
        let path = f.path("lock");
        let lock = |disk: &mut Disk, path: &str, patience_ms| {
            disk.execute(DiskRequest::Lock {
                file: FILE,
                path: path.into(),
                patience_ms,
            })
        };
        let dir = f.dir.path().to_str().unwrap().to_string();
        for path in [&path, &dir] {
            let mut other = Disk::default();
            assert_eq!(lock(&mut other, path, 0), Ok(DiskReply::Done));
            assert_eq!(lock(&mut other, path, 0), Ok(DiskReply::Done), "it has it");
            let error = lock(&mut f.disk, path, 30).unwrap_err();
            assert_eq!(error.kind, DiskErrorKind::Locked);
            if *path != dir {
                let whose = format!("(process {})", std::process::id());
                assert!(error.message.ends_with(&whose), "{}", error.message);
            }
            // The lock is released while the other one waits for it.
            let waiting = thread::spawn({
                let path = path.clone();
                move || lock(&mut Disk::default(), &path, 10_000)
            });
            other.execute(DiskRequest::Close { file: FILE }).unwrap();
            assert_eq!(waiting.join().unwrap(), Ok(DiskReply::Done));
        }
        // A failed attempt keeps the locks that it has.
        let mut other = Disk::default();
        assert_eq!(lock(&mut f.disk, &path, 0), Ok(DiskReply::Done));
        assert_eq!(lock(&mut other, &dir, 0), Ok(DiskReply::Done));
        assert!(lock(&mut other, &path, 0).is_err());
        assert!(lock(&mut f.disk, &dir, 0).is_err());
        let missing = lock(&mut f.disk, "/nowhere/lock", 0).unwrap_err();
        assert_eq!(missing.kind, DiskErrorKind::NotFound);
    }

    #[test]
    fn names() {
        let mut f = Fixture::new();
        let (a, b, sub) = (f.path("a"), f.path("b"), f.path("sub"));
        f.open("a", OpenMode::Create).unwrap();
        f.write(&[b"12345"]).unwrap();
        let done =
            |disk: &mut Disk, request| assert_eq!(disk.execute(request), Ok(DiskReply::Done));
        done(&mut f.disk, DiskRequest::Close { file: FILE });
        done(&mut f.disk, DiskRequest::MakeDir { path: sub.clone() });
        done(&mut f.disk, DiskRequest::MakeDir { path: sub });
        done(
            &mut f.disk,
            DiskRequest::Rename {
                from: a,
                to: b.clone(),
            },
        );
        done(
            &mut f.disk,
            DiskRequest::Truncate {
                path: b.clone(),
                len: 2,
            },
        );
        assert_eq!(fs::read(&b).unwrap(), b"12");
        let dir = f.dir.path().to_str().unwrap().to_string();
        done(&mut f.disk, DiskRequest::SyncDir { path: dir.clone() });
        let list = DiskRequest::List { path: dir };
        assert_eq!(
            f.disk.execute(list.clone()),
            Ok(DiskReply::Names(vec!["b".into()]))
        );
        done(&mut f.disk, DiskRequest::Remove { path: b.clone() });
        assert_eq!(f.disk.execute(list), Ok(DiskReply::Names(vec![])));
        assert!(
            f.disk
                .execute(DiskRequest::MakeDir {
                    path: b.clone() + "/c"
                })
                .is_err()
        );
        assert!(f.disk.execute(DiskRequest::Remove { path: b }).is_err());
    }

    #[cfg(target_os = "linux")]
    #[test]
    fn only_a_large_file_is_open_while_it_loses_its_name() {
        let fixture = Fixture::new();
        for len in [LARGE_FILE_BYTES - 1, LARGE_FILE_BYTES] {
            let path = fixture.path(&len.to_string());
            File::create(&path).unwrap().set_len(len).unwrap();
            let whole = fs::canonicalize(&path).unwrap();
            let remove = || {
                let mut open = fs::read_dir("/proc/self/fd")?
                    .flatten()
                    .flat_map(|fd| fs::read_link(fd.path()));
                assert_eq!(open.any(|file| file == whole), len == LARGE_FILE_BYTES);
                fs::remove_file(&path)
            };
            unlinking(&path, remove).unwrap();
            let again = unlinking(&path, || fs::remove_file(&path));
            assert_eq!(again.unwrap_err().kind(), ErrorKind::NotFound);
        }
    }
}
