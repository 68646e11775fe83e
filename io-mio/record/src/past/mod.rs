//! Answers questions about the past from the files of a recording: who has changed what, and what a key was at any point.
//!
//! Nothing is played as a whole. The index (`index/`) leads to the changes that concern a question, and a key's value
//! comes from its record in a snapshot and those changes that it depends on, in a scratch engine. That needs no particular
//! release. Files of the first format are converted when a question reaches them, which takes as long as playing them.
//!
//! All calls block. Each visitor returns whether to go on.

mod changes;
mod convert;
mod follow;
mod keys;
mod scratch;
mod selection;
mod snapshot;
mod span;
mod states;
mod thin;
mod trace;

pub use crate::player::EventId;
pub use changes::{Filter, Keys, Order, RecordedChange, Target};
pub use follow::{Moment, Side};
pub use states::{Definitions, State};
pub(crate) use trace::Difference;

use crate::file::{self, ReadError};
use crate::recorder::PRUNE_US;
use span::Span;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// No more problems are remembered.
const PROBLEMS: usize = 100;

/// A moment in a recording.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Point {
    /// The recording's beginning.
    Start,
    /// The recording's end.
    End,
    /// After all changes up to this time, in Unix microseconds. Within a [`Gap`], the end of what came before.
    Time(u64),
    /// Right before this change.
    Before(EventId),
    /// Right after this change.
    After(EventId),
}

/// A key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Key<'a> {
    /// The key's database.
    pub db: usize,
    /// The key's name.
    pub name: &'a [u8],
}

/// Where the data may have changed without a trace: at a restart, while recording was off, or where a file is missing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Gap {
    /// The beginning of the file after it.
    pub before: EventId,
    /// When the gap begins at the earliest, in Unix microseconds.
    pub from_us: u64,
    /// When the gap ends.
    pub until_us: u64,
    /// Another process is known to have written the file after it. Of an undo, at most the last moments before a crash are missing.
    pub is_restart: bool,
}

impl Gap {
    /// Whether the data of this time is unknown. A server that is killed has recorded for a little longer than its file says,
    /// and has had the same data until then.
    pub fn hides(&self, unix_us: u64) -> bool {
        (self.from_us.saturating_add(2 * PRUNE_US)..self.until_us).contains(&unix_us)
    }
}

/// Why a question has no answer.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// See [`Past::cancel_on`].
    #[error("it was cancelled")]
    Cancelled,
    /// See [`Past::limit_memory`].
    #[error("it needs more memory than is left")]
    OutOfMemory,
    /// The point is before the beginning, or there is no such change.
    #[error("{0}")]
    NotRecorded(String),
    /// The changes are recorded, but not the data.
    #[error("{0}")]
    NoValues(String),
    /// A file is missing or damaged.
    #[error("{0}")]
    Unreadable(String),
}

/// A point as the files have it: after a number of changes in the span with this index.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
struct SpanPosition {
    span: usize,
    after: u64,
}

/// One server's recording, as far as it was written when this was opened or refreshed.
pub struct Past {
    path: PathBuf,
    /// In order; at least one.
    spans: Vec<Span>,
    is_cancelled: Arc<AtomicBool>,
    meter: Box<dyn Fn(u64) -> u64>,
    problems: RefCell<Vec<String>>,
}

impl Past {
    /// Opens the directory of a recording, or a single file.
    ///
    /// # Errors
    /// It has no file that can be read.
    pub fn open(path: &Path) -> Result<Past, Error> {
        let mut past = Past {
            path: path.into(),
            spans: Vec::new(),
            is_cancelled: Arc::default(),
            meter: Box::new(|_| u64::MAX),
            problems: RefCell::default(),
        };
        past.refresh()?;
        Ok(past)
    }

    /// Takes in what was written and deleted since. Files that have not changed are not read again.
    ///
    /// # Errors
    /// As for [`Past::open`]. Nothing has changed then.
    pub fn refresh(&mut self) -> Result<(), Error> {
        let mut files = vec![(file::number(&self.path).unwrap_or(1), self.path.clone())];
        if self.path.is_dir() {
            let numbers = file::numbers(&self.path).map_err(|e| unreadable(&self.path, e))?;
            files = Vec::from_iter(numbers.iter().map(|n| (*n, file::path(&self.path, *n))));
        }
        let known = BTreeMap::from_iter(self.spans.iter().map(|span| (span.number, span)));
        let (mut spans, mut problems) = (Vec::<Span>::new(), Vec::new());
        for (number, path) in files {
            match Span::open(number, &path, known.get(&number).copied()) {
                Ok(span) => add_span(&mut spans, span),
                Err(ReadError::Empty) => {}
                Err(error) => problems.push(unreadable(&path, error).to_string()),
            }
        }
        if spans.is_empty() {
            let nothing = || format!("{}: nothing is recorded there", self.path.display());
            return Err(Error::Unreadable(problems.pop().unwrap_or_else(nothing)));
        }
        problems.extend(spans.iter().filter_map(Span::damage));
        for (span, next) in spans.iter().zip(&spans[1..]) {
            let before = next.header.follows.filter(|it| *it != span.number);
            let path = before.map(|it| file::path(&self.path, it));
            let missing = path.filter(|it| !it.exists());
            problems.extend(missing.map(|it| unreadable(&it, "it is missing").to_string()));
        }
        (self.spans, self.problems) = (spans, problems.into());
        Ok(())
    }

    /// Lets calls end with [`Error::Cancelled`] soon after the flag is set.
    pub fn cancel_on(&mut self, flag: Arc<AtomicBool>) {
        self.is_cancelled = flag;
    }

    /// Lets calls end with [`Error::OutOfMemory`] when no memory is left. `meter` tells how many bytes are; it gets the number
    /// that is needed, so that it can make an effort if there are fewer.
    pub fn limit_memory(&mut self, meter: impl Fn(u64) -> u64 + 'static) {
        self.meter = Box::new(meter);
    }

    /// The memory that is left.
    pub fn spare_bytes(&self) -> u64 {
        (self.meter)(0)
    }

    /// To be called before `bytes` bytes are allocated.
    ///
    /// # Errors
    /// They are not left.
    pub fn check_memory(&self, bytes: u64) -> Result<(), Error> {
        match (self.meter)(bytes) > bytes {
            true => Ok(()),
            false => Err(Error::OutOfMemory),
        }
    }

    /// When the recording begins, in Unix microseconds.
    pub fn start_us(&self) -> u64 {
        self.spans[0].header.now.unix_us
    }

    /// From when it has values; `None` if it has none.
    pub fn since_us(&self) -> Option<u64> {
        let first = self.spans.iter().find(|span| span.has_values())?;
        Some(first.header.now.unix_us)
    }

    /// The last change; or the beginning of the last file, if that has none.
    ///
    /// # Errors
    /// That file cannot be read.
    #[cfg(test)]
    pub(crate) fn last(&self) -> Result<EventId, Error> {
        Ok(self.id(self.end_of(self.spans.len() - 1)?))
    }

    /// While a new file's snapshot is written, changes have their numbers in the file before it; afterwards in the new one.
    /// All methods take both. This is the number that the change has now.
    pub fn resolve(&self, mut id: EventId) -> EventId {
        while let Some(span) = self.span_of(id.file).map(|at| &self.spans[at])
            && let Some((file, after)) = span.handover()
            && id.change > after
        {
            let change = id.change - after;
            id = EventId { file, change };
        }
        id
    }

    /// The gaps between files, oldest first. Within a file, the data may be
    /// [replaced](reprise_engine::changes::Change::replaces_all).
    pub fn gaps(&self) -> Vec<Gap> {
        let pairs = self.spans.iter().zip(&self.spans[1..]);
        let gaps = pairs.filter(|(span, next)| !span.leads_to(next));
        Vec::from_iter(gaps.map(|(span, next)| Gap {
            before: EventId {
                file: next.number,
                change: 0,
            },
            from_us: span.last_known_us().min(next.header.now.unix_us),
            until_us: next.header.now.unix_us,
            // (Each process's monotonic clock begins at zero.)
            is_restart: matches!(next.header.content, crate::file::Content::Calls { .. })
                || next.header.now.mono_us < span.time(span.last_known_us()).mono_us,
        }))
    }

    /// The gap after the last file, if nothing has been recorded from there until now.
    pub fn open_gap(&self) -> Gap {
        let last = &self.spans[self.spans.len() - 1];
        Gap {
            before: EventId {
                file: last.number.saturating_add(1),
                change: 0,
            },
            from_us: last.last_known_us(),
            until_us: u64::MAX,
            is_restart: false,
        }
    }

    /// The files and blocks that had to be skipped since the last refresh, in words.
    pub fn problems(&self) -> Vec<String> {
        self.problems.borrow().clone()
    }

    /// Notes an error that need not end a call.
    fn tolerate<T>(&self, outcome: Result<T, Error>) -> Result<Option<T>, Error> {
        match outcome {
            Ok(value) => Ok(Some(value)),
            Err(Error::Unreadable(text)) => {
                self.note(text);
                Ok(None)
            }
            Err(Error::NoValues(_)) => Ok(None),
            Err(error) => Err(error),
        }
    }

    fn note(&self, problem: String) {
        let mut problems = self.problems.borrow_mut();
        if problems.len() < PROBLEMS && !problems.contains(&problem) {
            problems.push(problem);
        }
    }

    /// Before each step of a call, which needs `bytes` bytes.
    fn check_step(&self, bytes: u64) -> Result<(), Error> {
        match self.is_cancelled.load(Ordering::Relaxed) {
            true => Err(Error::Cancelled),
            false => self.check_memory(bytes),
        }
    }

    fn span_of(&self, number: u64) -> Option<usize> {
        (self.spans.binary_search_by_key(&number, |span| span.number)).ok()
    }

    fn id(&self, place: SpanPosition) -> EventId {
        EventId {
            file: self.spans[place.span].number,
            change: place.after,
        }
    }

    fn end_of(&self, span: usize) -> Result<SpanPosition, Error> {
        let after = self.spans[span].count(self)?;
        Ok(SpanPosition { span, after })
    }

    /// Where a point is. If it is not in the recording, the error comes with the place that is nearest. `SpanPosition::after` may be
    /// beyond the span's end, which is not looked at.
    fn find(&self, point: Point) -> Result<(SpanPosition, Option<Error>), Error> {
        let end_of = |span| SpanPosition {
            span,
            after: u64::MAX,
        };
        let id = match point {
            Point::Start => return Ok((SpanPosition::default(), None)),
            Point::End => return Ok((end_of(self.spans.len() - 1), None)),
            Point::Time(unix_us) => {
                let has_begun = |span: &Span| span.header.now.unix_us <= unix_us;
                let Some(span) = self.spans.iter().rposition(has_begun) else {
                    return Ok((SpanPosition::default(), Some(self.not_recorded())));
                };
                let after = self.tolerate(self.spans[span].count_until(self, unix_us))?;
                let place = after.map(|after| SpanPosition { span, after });
                let why = || Error::Unreadable(self.problems().pop().unwrap_or_default());
                return Ok((place.unwrap_or(end_of(span)), place.is_none().then(why)));
            }
            Point::Before(id) | Point::After(id) => self.resolve(id),
        };
        let Some(span) = self.span_of(id.file) else {
            let earlier = self.spans.iter().rposition(|span| span.number < id.file);
            let place = earlier.map_or(SpanPosition::default(), end_of);
            return Ok((place, Some(self.not_recorded())));
        };
        let after = id
            .change
            .saturating_sub(matches!(point, Point::Before(_)).into());
        Ok((SpanPosition { span, after }, None))
    }

    /// Where a point is that has to be in the recording.
    fn locate(&self, point: Point) -> Result<SpanPosition, Error> {
        let (place, error) = self.find(point)?;
        if let Some(error) = error {
            return Err(error);
        }
        let end = self.end_of(place.span)?;
        if place > end && point != Point::End {
            let last = self.id(end);
            let why = format!("the last change in that file is {last}");
            return Err(Error::NotRecorded(why));
        }
        Ok(place.min(end))
    }

    fn not_recorded(&self) -> Error {
        Error::NotRecorded(format!(
            "that is not in the recording, which has the files {} to {} and begins at {}",
            self.spans[0].number,
            self.spans[self.spans.len() - 1].number,
            crate::time::show(self.start_us())
        ))
    }
}

/// Adds the next file, unless the one before it still has the same changes because its own snapshot is not complete.
fn add_span(spans: &mut Vec<Span>, span: Span) {
    let before = spans.last_mut();
    if let Some(before) = before.filter(|it| span.header.follows == Some(it.number)) {
        if span.lacks_snapshot() {
            return;
        }
        before.successor = Some(span.number);
    }
    spans.push(span);
}

fn unreadable(path: &Path, why: impl std::fmt::Display) -> Error {
    Error::Unreadable(format!("{}: {why}", path.display()))
}
