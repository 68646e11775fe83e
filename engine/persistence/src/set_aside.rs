//! Snapshots of a replica's data from before another history replaced it: `dump-set-aside-N.rdb`.
//!
//! ```text
//! write a temporary file ─ list the directory ─ rename to the next number ─ sync directory ─ measure all ─ delete some
//! ```
//!
//! No file is overwritten. A primary that keeps returning empty leaves small files, and these must not push out the one
//! that has the data: see [`surplus`].

use super::chain::{Chain, Progress};
use super::outbox::{Answer, Outbox, Ticket};
use super::policy::SAVE_RETRY_MS;
use super::stream::{Stream, StreamProgress, StreamWait};
use super::{Persistence, Settings, file, received};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use bytes::Bytes;
use core::mem;
use reprise_base::face::{DiskError, DiskReply, DiskRequest, Now, OpenMode};

/// The most files that are kept.
const MAX_FILES: usize = 10;

/// All files together take at most this many times the size of the largest.
const MAX_SIZE_FACTOR: u64 = 3;

/// While there are files, the directory is listed this often, to see whether the operator has removed them.
const LIST_EVERY_MS: u64 = 5000;

/// Which operation a disk answer belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Wait {
    Stream(StreamWait),
    /// The listing that finds the next number.
    Numbers,
    Rename,
    /// The size of the file with this number.
    Size(u64),
    /// A listing for INFO.
    Watch,
}

#[derive(Debug, Default)]
enum Stage {
    #[default]
    Idle,
    Writing(Stream),
    /// The temporary file with this path is complete.
    Numbering(String),
    /// The temporary file with this path is complete, and is being renamed to this number.
    Renaming(String, u64, Chain<()>),
    /// The numbers and sizes that are known so far, and how many answers are missing.
    Measuring(Vec<(u64, u64)>, usize),
}

#[derive(Debug, Default)]
pub(super) struct SetAside {
    stage: Stage,
    /// The numbers of the files, in ascending order.
    numbers: Vec<u64>,
    /// When the directory was last listed for INFO.
    listed_ms: Option<u64>,
    /// When the last attempt failed.
    failed_ms: Option<u64>,
    /// The number of changes that the file in progress contains.
    changes: u64,
    /// The number of changes that the last complete file of this process contains.
    kept_changes: Option<u64>,
    /// How many files were begun.
    streams: u32,
}

impl SetAside {
    /// Goes on after an answer of the disk. Returns the error that ends the attempt, if any.
    fn advance(
        &mut self,
        wait: Wait,
        result: Answer,
        settings: &Settings,
        outbox: &mut Outbox,
    ) -> Option<DiskError> {
        if let Ok(DiskReply::Names(names)) = &result {
            self.numbers = Vec::from_iter(names.iter().filter_map(|it| number_in(settings, it)));
            self.numbers.sort_unstable();
            self.kept_changes.take_if(|_| self.numbers.is_empty());
        }
        match (wait, &mut self.stage) {
            (Wait::Stream(wait), Stage::Writing(stream)) => match stream.on_disk(wait, result) {
                StreamProgress::Going => None,
                StreamProgress::Finished => {
                    self.stage = Stage::Numbering(stream.path.clone());
                    list(Wait::Numbers, outbox);
                    None
                }
                StreamProgress::Failed(_, error) => Some(error),
            },
            (Wait::Numbers, Stage::Numbering(temp)) if result.is_ok() => {
                let temp = mem::take(temp);
                self.rename(temp, settings, outbox);
                None
            }
            (Wait::Numbers, Stage::Numbering(_)) => result.err(),
            (Wait::Rename, Stage::Renaming(_, number, chain)) => {
                let number = *number;
                match chain.on_disk(&result, Ticket::SetAside(Wait::Rename), outbox) {
                    Progress::Going => None,
                    Progress::Done => {
                        self.succeed(number, settings, outbox);
                        None
                    }
                    Progress::Failed((), error) => Some(error),
                }
            }
            (Wait::Size(number), Stage::Measuring(sizes, missing)) => {
                if let Ok(DiskReply::Opened { len }) = result {
                    sizes.push((number, len));
                }
                *missing -= 1;
                if *missing == 0 {
                    let surplus = surplus(mem::take(sizes));
                    self.delete(&surplus, settings, outbox);
                }
                None
            }
            _ => None,
        }
    }

    fn rename(&mut self, temp: String, settings: &Settings, outbox: &mut Outbox) {
        let number = self.numbers.last().map_or(1, |last| last + 1);
        let (from, to) = (temp.clone(), name_of(settings, number));
        let steps = [
            ((), DiskRequest::Rename { from, to }),
            ((), DiskRequest::SyncDir { path: ".".into() }),
        ];
        let chain = Chain::start(steps, Ticket::SetAside(Wait::Rename), outbox);
        self.stage = Stage::Renaming(temp, number, chain);
    }

    fn succeed(&mut self, number: u64, settings: &Settings, outbox: &mut Outbox) {
        let name = name_of(settings, number);
        outbox.warn(format!(
            "This replica's data was set aside in {name} (in {}). If the master has lost data, copy that file to an \
             empty directory as {}, and start a server there. Otherwise delete it",
            settings.dir, settings.db_filename
        ));
        self.kept_changes = Some(self.changes);
        self.numbers.retain(|known| *known != number);
        self.numbers.push(number);
        let (file, mode) = (file::SET_ASIDE, OpenMode::Read);
        for &number in &self.numbers {
            let path = name_of(settings, number);
            let ticket = Ticket::SetAside(Wait::Size(number));
            outbox.disk(DiskRequest::Open { file, path, mode }, ticket);
            outbox.close(file);
        }
        self.stage = Stage::Measuring(Vec::new(), self.numbers.len());
    }

    fn delete(&mut self, surplus: &[u64], settings: &Settings, outbox: &mut Outbox) {
        for &number in surplus {
            let path = name_of(settings, number);
            outbox.warn(format!("Deleting {path}: too much data is set aside"));
            outbox.remove(path);
        }
        self.numbers.retain(|number| !surplus.contains(number));
        self.stage = Stage::Idle;
    }

    fn remove_temp(&mut self, outbox: &mut Outbox) {
        match mem::take(&mut self.stage) {
            Stage::Writing(stream) => stream.abort(outbox),
            Stage::Numbering(path) | Stage::Renaming(path, ..) => {
                outbox.remove(path);
            }
            Stage::Idle | Stage::Measuring(..) => {}
        }
    }
}

impl Persistence {
    pub(super) fn on_set_aside(&mut self, now: Now, wait: Wait, result: Answer) {
        let (aside, settings, outbox) = (&mut self.set_aside, &self.settings, &mut self.outbox);
        if let Some(error) = aside.advance(wait, result, settings, outbox) {
            outbox.warn(format!(
                "Can't set this replica's data aside in {}: {}. The master's data is not loaded until that succeeds. \
                 To give the old data up instead, send REPLICAOF NO ONE, and then REPLICAOF with the master's address",
                settings.dir, error.message
            ));
            aside.failed_ms = Some(now.mono_ms());
            aside.remove_temp(outbox);
        }
    }

    /// Opens a file for data that is set aside. `changes`: the number of changes that it contains. False if another is
    /// in progress, or the last has just failed.
    pub fn begin_set_aside(&mut self, now: Now, changes: u64) -> bool {
        let (aside, outbox) = (&mut self.set_aside, &mut self.outbox);
        let pauses = (aside.failed_ms).is_some_and(|ms| now.mono_ms() < ms + SAVE_RETRY_MS);
        if pauses || !matches!(aside.stage, Stage::Idle) {
            return false;
        }
        aside.streams += 1;
        aside.changes = changes;
        let path = temp_path(&self.settings);
        let wrap = |wait| Ticket::SetAside(Wait::Stream(wait));
        let incremental = self.settings.rdb_save_incremental_fsync;
        let stream = Stream::start(
            aside.streams,
            file::SET_ASIDE,
            path,
            incremental,
            wrap,
            outbox,
        );
        aside.stage = Stage::Writing(stream);
        true
    }

    /// Whether the file of data that is set aside is being written: false after an error.
    pub fn writes_set_aside(&self) -> bool {
        matches!(self.set_aside.stage, Stage::Writing(_))
    }

    /// Whether the file of data that is set aside accepts data now.
    pub fn wants_set_aside(&self) -> bool {
        matches!(&self.set_aside.stage, Stage::Writing(stream) if stream.wants_more())
    }

    /// Adds a piece to that file, and completes it with the last.
    pub fn set_aside_chunk(&mut self, piece: Bytes, is_last: bool) {
        if let Stage::Writing(stream) = &mut self.set_aside.stage {
            stream.push(piece, &mut self.outbox);
            if is_last {
                stream.end(&mut self.outbox);
            }
        }
    }

    /// Gives that file up, unless it is complete.
    pub fn abort_set_aside(&mut self) {
        if self.writes_set_aside() {
            self.set_aside.remove_temp(&mut self.outbox);
        }
    }

    /// Whether the data as of change number `changes` is set aside, and durable.
    pub fn has_set_aside(&self, changes: u64) -> bool {
        self.set_aside.kept_changes >= Some(changes)
    }

    /// How many files with data that was set aside are known, and the name of the newest.
    pub fn set_aside_files(&self) -> (usize, Option<String>) {
        let numbers = &self.set_aside.numbers;
        let newest = numbers.last().map(|it| name_of(&self.settings, *it));
        (numbers.len(), newest)
    }

    /// Keeps [`set_aside_files`](Persistence::set_aside_files) up to date. Call it periodically. Files of an earlier
    /// process are looked for once `may_have_files` is true.
    pub fn watch_set_aside(&mut self, now: Now, may_have_files: bool) {
        let aside = &mut self.set_aside;
        let is_due = match aside.listed_ms {
            None => may_have_files || !aside.numbers.is_empty(),
            Some(ms) => !aside.numbers.is_empty() && now.mono_ms() >= ms + LIST_EVERY_MS,
        };
        if !is_due {
            return;
        }
        if aside.listed_ms.replace(now.mono_ms()).is_none() {
            self.remove_leftovers();
        }
        list(Wait::Watch, &mut self.outbox);
    }

    /// Deletes the temporary files of a process that has died in a full synchronisation. Each may be as large as the data.
    fn remove_leftovers(&mut self) {
        let is_idle = matches!(self.set_aside.stage, Stage::Idle);
        let unused = [
            is_idle.then(|| temp_path(&self.settings)),
            (self.received.is_absent()).then(|| received::temp_path(&self.settings)),
        ];
        for path in unused.into_iter().flatten() {
            self.outbox.remove(path);
        }
    }
}

fn list(wait: Wait, outbox: &mut Outbox) {
    let request = DiskRequest::List { path: ".".into() };
    outbox.disk(request, Ticket::SetAside(wait));
}

fn temp_path(settings: &Settings) -> String {
    settings.temp_path("temp-set-aside", "rdb")
}

fn prefix(settings: &Settings) -> String {
    let name = &settings.db_filename;
    format!("{}-set-aside-", name.strip_suffix(".rdb").unwrap_or(name))
}

fn name_of(settings: &Settings, number: u64) -> String {
    format!("{}{number}.rdb", prefix(settings))
}

fn number_in(settings: &Settings, name: &str) -> Option<u64> {
    let digits = name.strip_prefix(&prefix(settings))?.strip_suffix(".rdb")?;
    let number = digits.parse().ok().filter(|number| *number < u64::MAX)?;
    (name == name_of(settings, number)).then_some(number)
}

/// The numbers of the files to delete, given all numbers with their sizes, oldest first. For the limit on size the oldest
/// files go, and for that on their number the smallest. The newest always stays.
fn surplus(mut files: Vec<(u64, u64)>) -> Vec<u64> {
    let mut surplus = Vec::new();
    let largest = files.iter().map(|(_, bytes)| *bytes).max().unwrap_or(0);
    while files.iter().map(|(_, bytes)| bytes).sum::<u64>() > largest * MAX_SIZE_FACTOR {
        surplus.push(files.remove(0).0);
    }
    while files.len() > MAX_FILES
        && let Some(smallest) = (0..files.len() - 1).min_by_key(|at| files[*at].1)
    {
        surplus.push(files.remove(smallest).0);
    }
    surplus
}

#[cfg(test)]
mod tests {
    use super::*;

    fn surplus_of(sizes: &[u64]) -> Vec<u64> {
        surplus((1..).zip(sizes.iter().copied()).collect())
    }

    #[test]
    fn small_files_do_not_push_out_a_large_one() {
        assert_eq!(surplus_of(&[900, 3, 2, 3, 3, 3, 3, 3, 3, 3]), [0; 0]);
        assert_eq!(surplus_of(&[900, 3, 2, 3, 3, 3, 3, 3, 3, 3, 1]), [3]);
    }

    #[test]
    fn of_large_files_the_oldest_go() {
        assert_eq!(surplus_of(&[900, 900, 900]), [0; 0]);
        assert_eq!(surplus_of(&[900, 900, 900, 800]), [1]);
    }

    #[test]
    fn only_our_own_names_have_a_number() {
        let number = |name| number_in(&Settings::default(), name);
        assert_eq!(number("dump-set-aside-12.rdb"), Some(12));
        assert_eq!(number("dump-set-aside-012.rdb"), None);
        assert_eq!(number("other-set-aside-12.rdb"), None);
    }
}
