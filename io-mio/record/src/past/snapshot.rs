//! Takes keys out of a snapshot.

use super::span::{Base, Span, read_filter};
use super::{Error, Key, Past};
use crate::file::{Blocks, Kind, ReadError};
use crate::index::KeySegment;
use reprise_engine::Engine;
use reprise_engine::changes::wire::Reader;
use reprise_engine::rdb::record;

/// What a reader of a snapshot comes to.
pub(super) enum Piece<'a> {
    /// A key, to which it answers whether it wants the record.
    Key(Key<'a>),
    /// A part of that record. It does not select a database.
    Record(&'a [u8]),
}

/// Tells whether a segment is worth reading, and may have its filter read for that.
pub(super) type Skip<'a> = &'a dyn Fn(&mut dyn FnMut() -> Vec<u8>) -> bool;

impl Base {
    /// Visits the keys in the segments that may have any of interest.
    pub fn visit(
        &mut self,
        (past, span): (&Past, &Span),
        may_have: Skip<'_>,
        visit: &mut dyn FnMut(Piece<'_>) -> Result<bool, Error>,
    ) -> Result<(), Error> {
        let (blocks, snapshot) = self.split();
        // The record that the next segment may go on with is wanted.
        let (mut is_wanted, mut bytes) = (false, Vec::new());
        for segment in &snapshot.segments {
            past.check_cancelled()?;
            let has_keys = segment.starts != 0;
            if !(is_wanted || has_keys && may_have(&mut || read_filter(blocks, segment.filter))) {
                continue;
            }
            let starts = read(blocks, segment, &mut bytes).map_err(|e| span.unreadable(e))?;
            if is_wanted {
                visit(Piece::Record(&bytes[..starts[0]]))?;
            }
            let mut db = segment.db;
            for (&start, &end) in starts.iter().zip(&starts[1..]) {
                let Some(head) = record::head(&bytes[start..end]) else {
                    return Ok(());
                };
                db = head.db.unwrap_or(db);
                let name = &head.name;
                is_wanted = visit(Piece::Key(Key { db, name }))?;
                if is_wanted {
                    visit(Piece::Record(&bytes[start + head.selection_bytes..end]))?;
                }
            }
        }
        Ok(())
    }

    /// What comes before the first key: all of it, with functions and definitions; or only the signature.
    pub fn beginning(&mut self, span: &Span, is_whole: bool) -> Result<Vec<u8>, Error> {
        let (blocks, snapshot) = self.split();
        let (mut beginning, mut bytes) = (Vec::new(), Vec::new());
        for segment in &snapshot.segments {
            let starts = read(blocks, segment, &mut bytes).map_err(|e| span.unreadable(e))?;
            beginning.extend_from_slice(&bytes[..starts[0]]);
            if starts.len() > 1 || !is_whole {
                break;
            }
        }
        if !is_whole {
            beginning.truncate(record::SIGNATURE_BYTES);
        }
        Ok(beginning)
    }
}

/// An engine with the data of a beginning and records.
pub(super) fn load(span: &Span, mut bytes: Vec<u8>) -> Result<Engine, Error> {
    let config = span.config().ok_or_else(|| span.no_values())?;
    bytes.extend_from_slice(&record::END);
    let loaded = Engine::from_snapshot(config, span.header.now, [bytes.into()]);
    loaded.map_err(|why| span.unreadable(format!("its snapshot cannot be loaded: {why}")))
}

/// Reads a segment. Returns where keys begin in it, and then its length.
fn read(
    blocks: &mut Blocks,
    segment: &KeySegment,
    bytes: &mut Vec<u8>,
) -> Result<Vec<usize>, ReadError> {
    blocks.gather(&segment.range, Kind::Snapshot, bytes)?;
    let table = match segment.starts {
        0 => Vec::new(),
        position => blocks.at(position, Kind::Table)?,
    };
    let (mut table, mut starts, mut start) = (Reader(&table), Vec::new(), 0_usize);
    while let Ok(distance) = table.number() {
        start = start.saturating_add(distance);
        starts.push(start);
    }
    if bytes.len() as u64 != segment.len || start > bytes.len() {
        return Err(ReadError::Damaged(segment.range.start));
    }
    starts.push(bytes.len());
    Ok(starts)
}
