//! One file of a recording, up to where the next takes over.

use super::selection::Prefilter;
use super::{Error, Past, convert, unreadable};
use crate::file::{Blocks, Content, Header, Kind, ReadError};
use crate::index::{ChangeSegment, Index, Snapshot};
use reprise_engine::Now;
use reprise_engine::changes::wire::Reader;
use reprise_engine::changes::{Change, Decoder};
use reprise_engine::config::Config;
use std::cell::{OnceCell, RefCell};
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::ops::Range;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::time::SystemTime;

/// An index, and the temporary file that it is of, if that is not the span's own.
pub(super) struct Indexed {
    pub index: Index,
    pub temporary: Option<Rc<File>>,
}

/// What was read of a file, for as long as that does not change.
pub(super) struct Contents {
    pub header: Header,
    /// The file's inode, length and time of modification.
    stamp: (u64, u64, SystemTime),
    reach_us: u64,
    /// The file's own index, from the second format on.
    own: Option<Rc<Indexed>>,
    has_snapshot: bool,
    /// For the first format: its changes, up to the successor with this number.
    converted: RefCell<Option<(Option<u64>, Rc<Indexed>)>>,
    /// Snapshots that it lacks, and that were made by playing it; by the change from which they were wanted.
    derived: RefCell<BTreeMap<u64, Rc<Indexed>>>,
}

pub(super) struct Span {
    pub number: u64,
    pub path: PathBuf,
    /// The number of the file that continues it.
    pub successor: Option<u64>,
    contents: Rc<Contents>,
    log: OnceCell<Rc<Indexed>>,
}

impl std::ops::Deref for Span {
    type Target = Contents;

    fn deref(&self) -> &Contents {
        &self.contents
    }
}

/// A snapshot that is open for reading.
pub(super) struct Base {
    pub blocks: Blocks,
    indexed: Rc<Indexed>,
    position: usize,
}

impl Base {
    pub(crate) fn snapshot(&self) -> &Snapshot {
        &self.indexed.index.snapshots[self.position]
    }

    pub(crate) fn split(&mut self) -> (&mut Blocks, &Snapshot) {
        let snapshot = &self.indexed.index.snapshots[self.position];
        (&mut self.blocks, snapshot)
    }
}

/// A span's changes, open for reading.
pub(super) struct Log<'a> {
    past: &'a Past,
    span: &'a Span,
    blocks: Blocks,
}

impl Span {
    /// Reads the header and the index, unless the file is still as it is known.
    pub(crate) fn open(number: u64, path: &Path, known: Option<&Span>) -> Result<Span, ReadError> {
        let metadata = fs::metadata(path)?;
        let stamp = (metadata.ino(), metadata.len(), metadata.modified()?);
        let contents = match known.filter(|known| known.stamp == stamp) {
            Some(known) => Rc::clone(&known.contents),
            None => Rc::new(Contents::read(path, stamp)?),
        };
        Ok(Span {
            number,
            path: path.into(),
            successor: None,
            contents,
            log: OnceCell::new(),
        })
    }

    pub(crate) fn is_masked(&self) -> bool {
        matches!(self.header.content, Content::Masked)
    }

    pub(crate) fn has_inputs(&self) -> bool {
        matches!(self.header.content, Content::Calls { .. })
    }

    pub(crate) fn is_indexed(&self) -> bool {
        self.own.is_some()
    }

    /// Whether the file should begin with a snapshot, and that is not complete.
    pub(crate) fn lacks_snapshot(&self) -> bool {
        matches!(self.header.content, Content::Changes { .. }) && !self.has_snapshot
    }

    pub(crate) fn has_values(&self) -> bool {
        self.has_snapshot || self.has_inputs()
    }

    /// Why the file cannot be read to its end.
    pub(crate) fn damage(&self) -> Option<String> {
        let error = self.own.as_ref()?.index.damage.as_ref()?;
        Some(self.unreadable(error).to_string())
    }

    /// The successor's number, and after how many changes it takes over; if the index says so.
    pub(crate) fn handover(&self) -> Option<(u64, u64)> {
        let mut handovers = self.own.as_ref()?.index.handovers.iter().copied();
        handovers.find(|(number, _)| Some(*number) == self.successor)
    }

    /// Whether the file has all changes up to the beginning of another.
    pub(crate) fn leads_to(&self, next: &Span) -> bool {
        let is_whole = !self.is_indexed() || next.is_masked() || self.handover().is_some();
        self.successor == Some(next.number) && is_whole
    }

    /// The last time up to which it is known to have all changes.
    pub(crate) fn last_known_us(&self) -> u64 {
        let last = self.own.as_ref().and_then(|own| own.index.changes.last());
        let last_us = last.map_or(self.header.now.unix_us, |last| last.max_us);
        last_us.max(self.damage().map_or(self.reach_us, |_| 0))
    }

    /// The time on both clocks, for a time on the wall.
    pub(crate) fn time(&self, unix_us: u64) -> Now {
        self.header.time(unix_us)
    }

    pub(crate) fn config(&self) -> Option<&Config> {
        match &self.header.content {
            Content::Calls { config, .. } | Content::Changes { config } => Some(config),
            Content::Masked => None,
        }
    }

    pub(crate) fn unreadable(&self, why: impl std::fmt::Display) -> Error {
        unreadable(&self.path, why)
    }

    /// The segments that have changes with these numbers.
    pub(crate) fn segments(
        &self,
        past: &Past,
        numbers: &Range<u64>,
    ) -> Result<&[ChangeSegment], Error> {
        let all = &self.indexed(past)?.index.changes;
        let end = (self.handover()).map_or(u64::MAX, |(_, after)| after.saturating_add(1));
        let end = all.partition_point(|it| it.before.saturating_add(1) < numbers.end.min(end));
        let is_before = |it: &ChangeSegment| it.before.saturating_add(it.count) < numbers.start;
        let start = all[..end].partition_point(is_before);
        Ok(if numbers.is_empty() {
            &[]
        } else {
            &all[start..end]
        })
    }

    /// The number of its changes.
    pub(crate) fn count(&self, past: &Past) -> Result<u64, Error> {
        let count = self.indexed(past)?.index.count();
        Ok(self.handover().map_or(count, |(_, after)| after.min(count)))
    }

    /// The number of changes before the first that is later than this.
    pub(crate) fn count_until(&self, past: &Past, unix_us: u64) -> Result<u64, Error> {
        let segments = self.segments(past, &(1..u64::MAX))?;
        let Some(segment) = segments.iter().find(|it| it.max_us > unix_us) else {
            return self.count(past);
        };
        let (mut bytes, mut count) = (Vec::new(), segment.before);
        (self.log(past)?).read(
            segment,
            &Prefilter::default(),
            &mut bytes,
            |number, change| {
                if change.unix_us <= unix_us {
                    count = number;
                }
                Ok(count == number)
            },
        )?;
        Ok(count)
    }

    /// The numbers of the changes that replace all data.
    pub(crate) fn replacements(&self, past: &Past) -> Result<impl Iterator<Item = u64>, Error> {
        let segments = self.segments(past, &(1..u64::MAX))?;
        Ok(segments.iter().flat_map(|it| &it.replaced).copied())
    }

    /// After how many changes each of its own snapshots was taken.
    pub(crate) fn snapshots(&self) -> impl Iterator<Item = u64> {
        let own = self.own.iter().flat_map(|own| &own.index.snapshots);
        own.map(|snapshot| snapshot.after)
    }

    pub(crate) fn log<'a>(&'a self, past: &'a Past) -> Result<Log<'a>, Error> {
        let blocks = self.blocks(self.indexed(past)?)?;
        let span = self;
        Ok(Log { past, span, blocks })
    }

    /// The snapshot from which the data after `after` changes follows. If the file has none, it is made by playing the file;
    /// that one may be of a few changes later.
    pub(crate) fn base(&self, past: &Past, after: u64) -> Result<Base, Error> {
        let replacements = self.replacements(past)?;
        let replaced = replacements.take_while(|it| *it <= after).last();
        let is_usable = |at: u64| (replaced.unwrap_or(0)..=after).contains(&at);
        let position = Vec::from_iter(self.snapshots())
            .into_iter()
            .rposition(is_usable);
        let (indexed, position) = match self.own.clone().zip(position) {
            Some(found) => found,
            None if self.has_inputs()
                || self.has_snapshot && !self.is_indexed() && replaced.is_none() =>
            {
                (self.derive(past, replaced.unwrap_or(0))?, 0)
            }
            None => return Err(self.no_values()),
        };
        Ok(Base {
            blocks: self.blocks(&indexed)?,
            indexed,
            position,
        })
    }

    pub(crate) fn no_values(&self) -> Error {
        let why = match self.is_masked() {
            true => "has no values: it was recorded with record-values no",
            false => "has no complete snapshot of the data at that point",
        };
        Error::NoValues(format!("{} {why}", self.path.display()))
    }

    fn derive(&self, past: &Past, from: u64) -> Result<Rc<Indexed>, Error> {
        if let Some(known) = self.derived.borrow().get(&from) {
            return Ok(Rc::clone(known));
        }
        let made = Rc::new(convert::snapshot(past, self, from)?);
        self.derived.borrow_mut().insert(from, Rc::clone(&made));
        Ok(made)
    }

    fn indexed(&self, past: &Past) -> Result<&Indexed, Error> {
        if let Some(known) = self.own.as_ref().or(self.log.get()) {
            return Ok(known);
        }
        let known = self.converted.take();
        let converted = match known.filter(|(successor, _)| *successor == self.successor) {
            Some((_, converted)) => converted,
            None => Rc::new(convert::changes(past, self)?),
        };
        (self.converted).replace(Some((self.successor, Rc::clone(&converted))));
        Ok(self.log.get_or_init(|| converted))
    }

    /// The file is opened for each call, so that a deleted one takes no space between them.
    fn blocks(&self, indexed: &Indexed) -> Result<Blocks, Error> {
        if let Some(file) = &indexed.temporary {
            return Ok(Blocks::of(Rc::clone(file)));
        }
        let file = File::open(&self.path).map_err(|error| self.unreadable(error))?;
        match file.metadata().is_ok_and(|it| it.ino() == self.stamp.0) {
            true => Ok(Blocks::of(Rc::new(file))),
            false => Err(self.unreadable("it was replaced meanwhile")),
        }
    }
}

impl Contents {
    fn read(path: &Path, stamp: (u64, u64, SystemTime)) -> Result<Contents, ReadError> {
        let (header, mut blocks) = Blocks::open(path)?;
        let own = blocks.is_indexed.then(|| Indexed {
            index: Index::read(&mut blocks),
            temporary: None,
        });
        let has_snapshot = match (&own, &header.content) {
            (Some(own), _) => !own.index.snapshots.is_empty(),
            (None, Content::Changes { .. }) => blocks.next(&[Kind::SnapshotEnd])?.is_some(),
            (None, _) => false,
        };
        Ok(Contents {
            header,
            stamp,
            reach_us: blocks.reach_us,
            own: own.map(Rc::new),
            has_snapshot,
            converted: RefCell::default(),
            derived: RefCell::default(),
        })
    }
}

impl Log<'_> {
    /// A segment's filter. An empty one, which may have anything, if there is none or it is damaged.
    pub(crate) fn filter(&mut self, segment: &ChangeSegment) -> Vec<u8> {
        read_filter(&mut self.blocks, segment.filter)
    }

    /// Visits the changes of a segment that pass, with their numbers. False if the visitor has stopped.
    pub(crate) fn read<'b>(
        &mut self,
        segment: &ChangeSegment,
        prefilter: &Prefilter,
        bytes: &'b mut Vec<u8>,
        mut visit: impl FnMut(u64, &Change<'b>) -> Result<bool, Error>,
    ) -> Result<bool, Error> {
        self.past.check_step(segment.len)?;
        let damaged = || (self.span).unreadable(ReadError::Damaged(segment.range.start));
        let gathered = self.blocks.gather(&segment.range, Kind::Changes, bytes);
        gathered.map_err(|error| self.span.unreadable(error))?;
        if bytes.len() as u64 != segment.len {
            return Err(damaged());
        }
        let bytes: &'b [u8] = bytes;
        let (mut decoder, mut log, mut change) =
            (Decoder::default(), Reader(bytes), Change::default());
        let mut number = segment.before;
        let positions = prefilter.positions(segment, bytes);
        let mut ahead = positions.as_deref();
        while ahead.is_none_or(|it| !it.is_empty())
            && (decoder.read_into(&mut log, &mut change)).map_err(|_| damaged())?
        {
            number = number.saturating_add(1);
            if let Some(ahead) = &mut ahead {
                let end = bytes.len() - log.0.len();
                if ahead[0] >= end {
                    continue;
                }
                *ahead = &ahead[ahead.partition_point(|at| *at < end)..];
            }
            if !visit(number, &change)? {
                return Ok(false);
            }
        }
        Ok(true)
    }
}

/// See [`Log::filter`].
pub(super) fn read_filter(blocks: &mut Blocks, position: u64) -> Vec<u8> {
    let filter = (position != 0).then(|| blocks.at(position, Kind::Table).ok());
    filter.flatten().unwrap_or_default()
}
