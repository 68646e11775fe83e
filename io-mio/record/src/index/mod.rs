//! The index in a file, with which a reader skips what does not concern it.
//!
//! Changes and snapshots are divided into *segments* of some 256 KB, each of which can be read by itself. Between the blocks of
//! a segment there may be any others. When a segment is complete, its [filter] and an entry are appended:
//!
//! ```text
//! index block := previous entry        in postcard's encoding; previous: the position of the index block before it, or 0
//! table block := u64*                  a filter, little-endian
//!              | number*               for each key that begins in a segment of a snapshot, its distance from the one before
//! ```
//!
//! The file's pointer leads to the last entry, and so to all. The changes after the last segment have no entry: a reader goes
//! through them.

pub(crate) mod filter;
mod summary;
mod write;

use crate::file::{Blocks, Kind, ReadError};
use serde::{Deserialize, Serialize};
use std::ops::Range;
use summary::Summary;
pub(crate) use write::IndexedFile;

/// The size of a segment before compression.
pub(crate) const SEGMENT_BYTES: usize = if cfg!(test) { 2 << 10 } else { 256 << 10 };

/// What some change in a segment does. These are bits.
pub(crate) mod has {
    /// The change is what a client has asked for.
    pub(crate) const REQUEST: u8 = 1;
    /// The change changes all keys of a database.
    pub(crate) const WHOLESALE: u8 = 1 << 1;
    /// The change changes functions, or the definitions of indexes.
    pub(crate) const DEFINITION: u8 = 1 << 2;
    /// The change writes a key that depends on another.
    pub(crate) const SOURCE: u8 = 1 << 3;
    /// The change may link keys.
    pub(crate) const LINK: u8 = 1 << 4;
    /// The change is FLUSHALL or FLUSHDB.
    pub(crate) const FLUSH: u8 = 1 << 5;
}

/// Changes. The first can be decoded without those before it.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct ChangeSegment {
    /// Where the segment's blocks are, and the length of their content.
    pub range: Range<u64>,
    pub len: u64,
    /// How many changes the file has before these, and how many these are.
    pub before: u64,
    pub count: u64,
    /// The earliest and the latest of their times, in Unix microseconds.
    pub min_us: u64,
    pub max_us: u64,
    /// See [`has`].
    pub has: u8,
    /// The numbers of those that replace all data.
    pub replaced: Vec<u64>,
    /// The position of its filter; 0 if it has none.
    pub filter: u64,
}

/// A part of a snapshot. It may begin and end within a key.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct KeySegment {
    /// Where the segment's blocks are, and the length of their content.
    pub range: Range<u64>,
    pub len: u64,
    /// The database that is selected at its beginning.
    pub db: usize,
    /// The positions of its filter and of the table of its keys; 0 if no key begins in it, and the snapshot does not end.
    pub filter: u64,
    pub starts: u64,
}

#[derive(Debug, Serialize, Deserialize)]
enum Entry {
    Changes(ChangeSegment),
    /// A snapshot begins, with the data after `after` changes. One that is not complete yet was given up.
    SnapshotBegin {
        after: u64,
    },
    Keys(KeySegment),
    SnapshotEnd,
    /// After `after` changes, the file with this number begins.
    Handover {
        after: u64,
        number: u64,
    },
    /// From the third format on.
    InputsEnd(InputsEnd),
}

/// Where a file's calls end, if the file goes on without them.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct InputsEnd {
    /// The number of changes before the end.
    pub after: u64,
    /// The Unix time in microseconds.
    pub unix_us: u64,
}

/// A complete snapshot.
#[derive(Clone, Debug, Default)]
pub(crate) struct Snapshot {
    /// The number of changes before the snapshot.
    pub after: u64,
    pub segments: Vec<KeySegment>,
}

/// All that a file's index says.
#[derive(Debug, Default)]
pub(crate) struct Index {
    /// The segments that have changes, in order.
    pub changes: Vec<ChangeSegment>,
    pub snapshots: Vec<Snapshot>,
    /// The numbers of files that were begun to continue this one, and after how many changes.
    pub handovers: Vec<(u64, u64)>,
    pub inputs_end: Option<InputsEnd>,
    /// Why the file cannot be read to its end.
    pub damage: Option<ReadError>,
}

impl Index {
    /// Reads the index of a file whose header was just read.
    pub(crate) fn read(blocks: &mut Blocks) -> Index {
        let first = blocks.position;
        let (mut entries, rest) = read_chain(blocks).unwrap_or((Vec::new(), first));
        let mut index = Index::default();
        // The pointer may be behind.
        blocks.position = rest;
        let mut end = rest;
        index.damage = loop {
            match blocks.next(&[Kind::Index, Kind::Changes]) {
                Ok(Some((Kind::Index, block))) => match postcard::from_bytes(&block) {
                    Ok::<(u64, Entry), _>((_, entry)) => entries.push(entry),
                    Err(_) => break Some(ReadError::Damaged(end)),
                },
                Ok(Some(_)) => {}
                outcome => break outcome.err(),
            }
            end = blocks.position;
        };
        let (mut tail, mut snapshot) = (first..end, None);
        for entry in entries {
            match entry {
                // (A file that was made by hand may have any numbers.)
                Entry::Changes(segment) if segment.before != index.count() => {
                    index.damage = Some(ReadError::Damaged(segment.range.start));
                    return index;
                }
                Entry::Changes(segment) => {
                    tail.start = segment.range.end;
                    index.changes.extend((segment.count > 0).then_some(segment));
                }
                Entry::SnapshotBegin { after } => {
                    let segments = Vec::new();
                    snapshot = Some(Snapshot { after, segments });
                }
                Entry::Keys(keys) => snapshot
                    .iter_mut()
                    .for_each(|s| s.segments.push(keys.clone())),
                Entry::SnapshotEnd => index.snapshots.extend(snapshot.take()),
                Entry::Handover { after, number } => index.handovers.push((number, after)),
                Entry::InputsEnd(end) => index.inputs_end = Some(end),
            }
        }
        if let Err(error) = index.add_tail(blocks, tail) {
            index.damage = Some(error);
        }
        index
    }

    /// The number of changes.
    pub(crate) fn count(&self) -> u64 {
        (self.changes.last()).map_or(0, |last| last.before.saturating_add(last.count))
    }

    /// Whether any change [`has`] this bit.
    pub(crate) fn has(&self, bit: u8) -> bool {
        self.changes.iter().any(|it| it.has & bit != 0)
    }

    /// Adds the changes that have no entry.
    fn add_tail(&mut self, blocks: &mut Blocks, range: Range<u64>) -> Result<(), ReadError> {
        let (mut summary, mut log) = (Summary::after(self.count(), range.start), Vec::new());
        blocks.gather(&range, Kind::Changes, &mut log)?;
        (summary.add(&log, false)).map_err(|_| ReadError::Damaged(range.start))?;
        summary.segment.range.end = range.end;
        let segment = summary.segment;
        self.changes.extend((segment.count > 0).then_some(segment));
        Ok(())
    }
}

/// The entries to which the pointer leads, in order, and the position after the last. `None` if any is missing.
fn read_chain(blocks: &mut Blocks) -> Option<(Vec<Entry>, u64)> {
    let (mut position, mut entries, mut end) = (blocks.last_index, Vec::new(), None);
    while position != 0 {
        let block = blocks.at(position, Kind::Index).ok()?;
        end.get_or_insert(blocks.position);
        let (previous, entry): (u64, Entry) = postcard::from_bytes(&block).ok()?;
        entries.push(entry);
        position = (previous < position).then_some(previous)?;
    }
    entries.reverse();
    Some((entries, end?))
}
