//! Writes a file with its index.

use super::filter::{Builder, Token};
use super::summary::Summary;
use super::{Entry, InputsEnd, KeySegment, SEGMENT_BYTES};
use crate::file::{self, Content, Encoder, Header, Kind, MAGIC};
use reprise_engine::changes;
use reprise_engine::rdb::record;
use reprise_engine::value::varint;
use std::fs::File;
use std::io::{self, Write};
use std::mem::{replace, take};
use std::os::unix::fs::FileExt;

/// A file that is being written. After an error nothing more may be added.
pub(crate) struct IndexedFile {
    file: File,
    encoder: Encoder,
    pub is_masked: bool,
    /// The file's size, and how much of that is its last snapshot.
    pub bytes: u64,
    pub snapshot_bytes: u64,
    last_index: u64,
    changes: Summary,
    keys: Keys,
}

/// A segment of a snapshot that is not complete.
#[derive(Default)]
struct Keys {
    segment: KeySegment,
    filter: Builder,
    /// The segment's table, and where the last key in that begins.
    starts: Vec<u8>,
    last_start: u64,
    /// The database that is selected.
    db: usize,
}

impl IndexedFile {
    /// Writes the header to an empty file.
    pub(crate) fn new(mut file: File, header: &Header) -> io::Result<IndexedFile> {
        let beginning = [MAGIC, &file::pointer(0), &file::reach(0, 0)].concat();
        file.write_all(&beginning)?;
        let (mut encoder, encoded) = (Encoder::default(), postcard::to_vec(header));
        let size = encoder.write(&file, Kind::Header, &encoded.map_err(io::Error::other)?)?;
        let bytes = beginning.len() as u64 + size;
        Ok(IndexedFile {
            file,
            encoder,
            is_masked: matches!(header.content, Content::Masked),
            bytes,
            snapshot_bytes: 0,
            last_index: 0,
            changes: Summary::after(0, bytes),
            keys: Keys::default(),
        })
    }

    /// Appends a block about which the index says nothing. Returns its position.
    pub(crate) fn append(&mut self, kind: Kind, content: &[u8]) -> io::Result<u64> {
        let position = self.bytes;
        self.bytes += self.encoder.write(&self.file, kind, content)?;
        Ok(position)
    }

    /// Appends a piece of the change log. One that stands alone begins a segment.
    pub(crate) fn append_changes(&mut self, piece: &[u8]) -> io::Result<()> {
        if changes::stands_alone(piece) {
            self.end_changes()?;
        }
        (self.changes.add(piece, self.is_masked)).map_err(io::Error::other)?;
        self.append(Kind::Changes, piece)?;
        self.changes.segment.range.end = self.bytes;
        Ok(())
    }

    /// Says that the file with this number continues from here. The next changes must stand alone.
    pub(crate) fn hand_over(&mut self, number: u64) -> io::Result<()> {
        self.append(Kind::Handover, &number.to_le_bytes())?;
        let after = self.changes.count();
        self.append_entry(&Entry::Handover { after, number })
    }

    /// Says that no calls follow, although changes may.
    pub(crate) fn end_inputs(&mut self, unix_us: u64) -> io::Result<()> {
        let after = self.changes.count();
        self.append_entry(&Entry::InputsEnd(InputsEnd { after, unix_us }))
    }

    /// Begins a snapshot of the data after the last change.
    pub(crate) fn begin_snapshot(&mut self) -> io::Result<()> {
        (self.keys, self.snapshot_bytes) = (Keys::default(), 0);
        let after = self.changes.count();
        self.append_entry(&Entry::SnapshotBegin { after })
    }

    /// Appends a part of the snapshot, in which keys begin at these positions.
    pub(crate) fn append_snapshot(&mut self, part: &[u8], starts: &[usize]) -> io::Result<()> {
        if part.is_empty() {
            return Ok(());
        }
        let position = self.append(Kind::Snapshot, part)?;
        let keys = &mut self.keys;
        if keys.segment.len == 0 {
            (keys.segment.range.start, keys.segment.db) = (position, keys.db);
        }
        for &start in starts {
            let in_segment = keys.segment.len + start as u64;
            let distance = in_segment - replace(&mut keys.last_start, in_segment);
            varint::push(&mut keys.starts, distance);
            if let Some(head) = record::head(&part[start..]) {
                keys.db = head.db.unwrap_or(keys.db);
                keys.filter.add(Token::key(&head.name));
            }
        }
        keys.segment.len += part.len() as u64;
        keys.segment.range.end = self.bytes;
        if keys.segment.len >= SEGMENT_BYTES as u64 {
            self.end_keys()?;
        }
        self.snapshot_bytes += self.bytes - position;
        Ok(())
    }

    /// The snapshot is complete.
    pub(crate) fn end_snapshot(&mut self) -> io::Result<()> {
        self.end_keys()?;
        self.append(Kind::SnapshotEnd, &[])?;
        self.append_entry(&Entry::SnapshotEnd)
    }

    /// Says that it has all changes up to this Unix time.
    pub(crate) fn reach(&mut self, unix_us: u64) -> io::Result<()> {
        let position = (MAGIC.len() + file::POINTER_BYTES) as u64;
        (self.file).write_all_at(&file::reach(unix_us, self.bytes), position)
    }

    /// Completes the index.
    pub(crate) fn finish(mut self) -> io::Result<File> {
        self.end_changes()?;
        Ok(self.file)
    }

    fn end_changes(&mut self) -> io::Result<()> {
        if self.changes.segment.range.is_empty() {
            return Ok(());
        }
        let next = Summary::after(self.changes.count(), self.bytes);
        let Summary {
            mut segment,
            filter,
            ..
        } = replace(&mut self.changes, next);
        segment.range.end = self.bytes;
        if segment.count > 0 {
            segment.filter = self.append(Kind::Table, &filter.finish())?;
        }
        self.append_entry(&Entry::Changes(segment))
    }

    fn end_keys(&mut self) -> io::Result<()> {
        let mut keys = take(&mut self.keys);
        self.keys.db = keys.db;
        if keys.segment.len == 0 {
            return Ok(());
        }
        if !keys.starts.is_empty() {
            keys.segment.filter = self.append(Kind::Table, &keys.filter.finish())?;
            keys.segment.starts = self.append(Kind::Table, &keys.starts)?;
        }
        self.append_entry(&Entry::Keys(keys.segment))
    }

    fn append_entry(&mut self, entry: &Entry) -> io::Result<()> {
        let block = postcard::to_vec(&(self.last_index, entry)).map_err(io::Error::other)?;
        self.last_index = self.append(Kind::Index, &block)?;
        (self.file).write_all_at(&file::pointer(self.last_index), MAGIC.len() as u64)
    }
}
