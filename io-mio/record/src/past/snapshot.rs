//! Takes keys out of a snapshot.

use super::span::{Base, Span, read_filter};
use super::{Error, Key, Past};
use crate::file::{Blocks, Kind, ReadError};
use crate::index::KeySegment;
use bytes::Bytes;
use reprise_engine::Engine;
use reprise_engine::changes::wire::Reader;
use reprise_engine::rdb::record;
use std::cell::OnceCell;

/// The memory that is left is looked at whenever this many bytes have been loaded.
const LOAD_BYTES: usize = 64 << 10;

/// What a reader of a snapshot comes to.
pub(super) enum Piece<'a> {
    /// A key, to which it answers whether it wants the record.
    Key(Key<'a>),
    /// A part of that record. It does not select a database.
    Record(&'a [u8]),
}

/// Tells whether a segment is worth reading, and may have its filter read for that.
pub(super) type Skip<'a> = &'a dyn Fn(&mut dyn FnMut() -> Vec<u8>) -> bool;

/// How far the keys of a snapshot have been visited.
#[derive(Default)]
pub(super) struct Cursor {
    segment: usize,
    /// The record that the next segment may go on with is wanted.
    is_wanted: bool,
    bytes: Vec<u8>,
}

type Visitor<'a> = &'a mut dyn FnMut(Piece<'_>) -> Result<bool, Error>;

impl Base {
    /// Visits the keys in the segments that may have any of interest.
    pub(crate) fn visit(
        &mut self,
        from: (&Past, &Span),
        may_have: Skip<'_>,
        visit: Visitor<'_>,
    ) -> Result<(), Error> {
        let mut cursor = Cursor::default();
        while self.visit_segment(&mut cursor, from, may_have, visit)? {}
        Ok(())
    }

    /// Like `visit`, for the next segment. False at the end of the snapshot.
    pub(crate) fn visit_segment(
        &mut self,
        cursor: &mut Cursor,
        (past, span): (&Past, &Span),
        may_have: Skip<'_>,
        visit: Visitor<'_>,
    ) -> Result<bool, Error> {
        let (blocks, snapshot) = self.split();
        let Some(segment) = snapshot.segments.get(cursor.segment) else {
            return Ok(false);
        };
        cursor.segment += 1;
        let Cursor {
            is_wanted, bytes, ..
        } = cursor;
        let has_keys = segment.starts != 0;
        if !(*is_wanted || has_keys && may_have(&mut || read_filter(blocks, segment.filter))) {
            return Ok(true);
        }
        // The visitor may copy it.
        past.check_step(segment.len.saturating_mul(2))?;
        let starts = read(blocks, segment, bytes).map_err(|e| span.unreadable(e))?;
        if *is_wanted {
            visit(Piece::Record(&bytes[..starts[0]]))?;
        }
        let mut db = segment.db;
        for (&start, &end) in starts.iter().zip(&starts[1..]) {
            let Some(head) = record::head(&bytes[start..end]) else {
                return Ok(false);
            };
            db = head.db.unwrap_or(db);
            let name = &head.name;
            *is_wanted = visit(Piece::Key(Key { db, name }))?;
            if *is_wanted {
                visit(Piece::Record(&bytes[start + head.selection_bytes..end]))?;
            }
        }
        Ok(true)
    }

    /// What comes before the first key: all of it, with functions and definitions; or only the signature.
    pub(crate) fn beginning(&mut self, span: &Span, is_whole: bool) -> Result<Vec<u8>, Error> {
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

/// An engine with the data of a beginning and records, which are loaded as they come.
pub(super) fn load(
    (past, span): (&Past, &Span),
    parts: impl Iterator<Item = Result<Vec<u8>, Error>>,
) -> Result<Engine, Error> {
    let config = span.config().ok_or_else(|| span.no_values())?;
    let error = OnceCell::new();
    let note = |found| error.get_or_init(|| found);
    let parts = parts.map_while(|part| part.map_err(note).ok().map(Bytes::from));
    let pieces = parts.flat_map(|part| {
        let starts = (0..part.len()).step_by(LOAD_BYTES);
        starts.map(move |at| part.slice(at..part.len().min(at + LOAD_BYTES)))
    });
    let pieces = pieces.take_while(|_| past.check_step(0).map_err(note).is_ok());
    let end = Bytes::from_static(&record::END);
    let loaded = Engine::from_snapshot(config, span.header.now, pieces.chain([end]));
    error.into_inner().map_or(Ok(()), Err)?;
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
