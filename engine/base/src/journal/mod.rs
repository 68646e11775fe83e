//! The journal: one log of all write commands, as RESP in shared chunks, addressed by byte offset.
//!
//! Its readers are the append-only file, the replicas, the replication backlog, and clients that wait for durability or
//! acknowledgement. Offsets are replication offsets: [`Journal::end`] is Redis's `master_repl_offset`. An offset is a
//! position *between* bytes, so the byte that a replica requests with `PSYNC id n` is at offset `n - 1`.
//!
//! ```text
//!          retain_from           read(from, max)                 append_*
//!               │                     │                             │
//!   ┌───────────▼──┬─────────┬────────▼───────┬────────────┐┌───────▼───────┐
//!   │ chunk        │ chunk   │ chunk          │ chunk      ││ tail (growing)│
//!   └──────────────┴─────────┴────────────────┴────────────┘└───────────────┘
//!   ▲ start                                                 ▲ sealed        ▲ end
//! ```
//!
//! Writers append to the tail. [`Journal::seal`] turns it into a chunk without copying; only then can readers see it.
//! The caller seals only between commands and never inside MULTI…EXEC, so readers can stop at [`Journal::sealed`] at
//! any time.

mod audience;

pub use audience::{Audience, FileChunks};

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use bytes::{Bytes, BytesMut};
use core::mem::size_of;

/// Size of a tail's buffer, which consecutively sealed chunks share.
const BLOCK_BYTES: usize = 64 * 1024;

/// Chunks shorter than this are merged once [`MERGE_RUN`] of them are in a row. Otherwise a log sealed after every
/// small command would need a descriptor and a share of a buffer for each.
const SMALL_CHUNK_BYTES: usize = 512;

/// How many consecutive small chunks are merged.
const MERGE_RUN: usize = 32;

/// Maximum length of `$` or `*`, a decimal `usize` of 20 digits, and `\r\n`.
const HEADER_BYTES: usize = 23;

/// The log of all write commands, which the append-only file and the replicas read.
#[derive(Debug)]
pub struct Journal {
    /// Frozen bytes, sealed or not, in order and without gaps, up to `tail_at`. No chunk is empty.
    chunks: VecDeque<Chunk>,
    /// The growing end of the log, after the chunks.
    tail: BytesMut,
    /// The offset of the tail's first byte.
    tail_at: u64,
    /// Readers see the log up to this offset.
    sealed: u64,
    /// Number of consecutive small chunks at the end (see [`SMALL_CHUNK_BYTES`]).
    small_run: usize,
    /// Where the append-only file differs from the log.
    differences: audience::Differences,
    /// Total bytes in `differences`.
    difference_bytes: usize,
    /// There has been a difference, which may be forgotten by now.
    has_differed: bool,
    /// The database selected at the end of the log, if known.
    db: Option<u32>,
    /// Start and end offset of the last run of keepalives.
    keepalives: (u64, u64),
}

#[derive(Debug)]
struct Chunk {
    at: u64,
    bytes: Bytes,
}

impl Chunk {
    fn end(&self) -> u64 {
        self.at + self.bytes.len() as u64
    }
}

impl Journal {
    /// An empty log that starts at `start_offset`.
    pub fn new(start_offset: u64) -> Journal {
        Journal {
            chunks: VecDeque::new(),
            tail: BytesMut::new(),
            tail_at: start_offset,
            sealed: start_offset,
            small_run: 0,
            differences: VecDeque::new(),
            difference_bytes: 0,
            has_differed: false,
            db: None,
            keepalives: (start_offset, start_offset),
        }
    }

    /// The offset after the last byte appended.
    #[inline]
    pub fn end(&self) -> u64 {
        self.tail_at + self.tail.len() as u64
    }

    /// The end of what readers can see; always between two commands.
    #[inline]
    pub fn sealed(&self) -> u64 {
        self.sealed
    }

    /// The offset of the oldest retained byte, or [`Journal::end`] if there is none.
    pub fn start(&self) -> u64 {
        self.chunks.front().map_or(self.tail_at, |chunk| chunk.at)
    }

    /// Checks that the chunks have no gaps, and that the offsets are in order.
    ///
    /// # Panics
    /// An invariant does not hold.
    pub fn invariants(&self) {
        let next = (self.chunks.iter().skip(1).map(|chunk| chunk.at)).chain([self.tail_at]);
        let ends = self.chunks.iter().map(Chunk::end);
        assert!(ends.zip(next).all(|(end, at)| end == at), "a gap");
        assert!(self.start() <= self.sealed && self.sealed <= self.end());
        assert!(self.keepalives.0 <= self.keepalives.1 && self.keepalives.1 <= self.end());
    }

    /// Appends encoded RESP: a client's request, or the primary's stream.
    #[inline]
    pub fn append_raw(&mut self, bytes: &[u8]) {
        self.make_room(bytes.len());
        self.tail.extend_from_slice(bytes);
    }

    /// Like [`Journal::append_raw`], without a copy, for many bytes.
    pub fn append_chunk(&mut self, bytes: Bytes) {
        self.freeze_tail();
        self.push_chunk(bytes);
    }

    /// Appends a keepalive: a PING or REPLCONF GETACK for the replicas.
    pub fn append_keepalive(&mut self, bytes: &[u8]) {
        let at = self.end();
        if self.keepalives.1 != at {
            self.keepalives.0 = at;
        }
        self.append_raw(bytes);
        self.keepalives.1 = self.end();
    }

    /// The offset after the last command other than a keepalive. Servers with the same data have equal logs up to here.
    pub fn data_end(&self) -> u64 {
        match self.keepalives {
            (from, to) if to == self.end() => from,
            _ => self.end(),
        }
    }

    /// Removes the keepalives at the end. Readers that have already read them must be notified.
    pub fn drop_keepalives(&mut self) {
        let to = self.data_end();
        self.seal();
        while self.chunks.back().is_some_and(|chunk| chunk.at >= to) {
            self.chunks.pop_back();
        }
        if let Some(last) = self.chunks.back_mut().filter(|last| last.end() > to) {
            last.bytes.truncate((to - last.at) as usize);
        }
        self.small_run = self.small_run.min(self.chunks.len());
        (self.tail_at, self.sealed, self.keepalives) = (to, to, (to, to));
    }

    /// Appends a command as an array of bulk strings.
    pub fn append_command(&mut self, args: &[&[u8]]) {
        self.append_header(args.len());
        for arg in args {
            self.append_arg(arg);
        }
    }

    /// Appends the header of a command with `args` arguments; that many calls of [`Journal::append_arg`] must follow.
    /// For commands whose arguments are not available as a slice.
    fn append_header(&mut self, args: usize) {
        self.append_number(b'*', args);
    }

    /// Appends one argument after [`Journal::append_header`].
    fn append_arg(&mut self, arg: &[u8]) {
        self.append_number(b'$', arg.len());
        self.make_room(arg.len() + 2);
        self.tail.extend_from_slice(arg);
        self.tail.extend_from_slice(b"\r\n");
    }

    /// Appends `SELECT db` unless that database is already selected in the log.
    #[inline]
    pub fn select(&mut self, db: u32) {
        if self.db != Some(db) {
            self.append_select(db);
        }
    }

    /// Forgets the selected database, so that the next [`Journal::select`] writes: a reader that starts here (a replica
    /// after its full sync) has not seen an earlier SELECT.
    pub fn forget_db(&mut self) {
        self.db = None;
    }

    /// The database selected at the end of the log, if known.
    pub fn db(&self) -> Option<u32> {
        self.db
    }

    /// Sets the selected database without writing, because raw bytes (the primary's stream) contained the SELECT.
    pub fn assume_db(&mut self, db: u32) {
        self.db = Some(db);
    }

    /// Makes everything appended so far visible to readers. Call it only between commands and outside of MULTI…EXEC.
    pub fn seal(&mut self) {
        if self.sealed == self.end() {
            return;
        }
        self.freeze_tail();
        self.sealed = self.tail_at;
        if self.small_run >= MERGE_RUN {
            self.merge_small();
        }
    }

    /// Reads at most `max_bytes` sealed bytes from an offset on, as shared slices.
    ///
    /// # Panics
    ///
    /// If the byte at `from` was dropped or does not exist yet. Readers must have it retained: reading on
    /// after a gap would silently lose data.
    pub fn read(&self, from: u64, max_bytes: u64) -> Chunks<'_> {
        assert!(
            self.start() <= from && from <= self.sealed,
            "journal read at {from} outside {}..={}",
            self.start(),
            self.sealed
        );
        Chunks {
            chunks: &self.chunks,
            index: self.chunks.partition_point(|chunk| chunk.end() <= from),
            at: from,
            end: self.sealed.min(from.saturating_add(max_bytes)),
        }
    }

    /// Drops chunks that end at or before `offset`, the lowest offset that any reader still needs.
    pub fn retain_from(&mut self, offset: u64) {
        let keep = offset.min(self.sealed);
        while self.chunks.front().is_some_and(|chunk| chunk.end() <= keep) {
            self.chunks.pop_front();
        }
        self.small_run = self.small_run.min(self.chunks.len());
        if !self.differences.is_empty() {
            self.forget_differences();
        }
    }

    /// Puts back the bytes before [`Journal::start`], in order. No piece may be empty.
    pub fn prepend(&mut self, pieces: Vec<Bytes>) {
        for bytes in pieces.into_iter().rev() {
            let at = self.start() - bytes.len() as u64;
            self.chunks.push_front(Chunk { at, bytes });
        }
    }

    /// Empties the log and restarts it at the offset of another replication history (the primary's, after a full sync).
    pub fn rebase(&mut self, new_offset: u64) {
        *self = Journal::new(new_offset);
    }

    /// Memory use in bytes: content, unused tail capacity and descriptors.
    pub fn bytes_held(&self) -> usize {
        (self.tail_at - self.start()) as usize
            + self.tail.capacity()
            + self.chunks.len() * size_of::<Chunk>()
            + self.difference_bytes
    }

    #[inline]
    fn make_room(&mut self, bytes: usize) {
        if self.tail.capacity() - self.tail.len() < bytes {
            self.new_tail(bytes);
        }
    }

    /// Freezes the tail and starts a new one with room for `bytes`, so that growing never copies written data.
    #[cold]
    fn new_tail(&mut self, bytes: usize) {
        self.freeze_tail();
        self.tail = BytesMut::with_capacity(bytes.max(BLOCK_BYTES));
    }

    fn freeze_tail(&mut self) {
        if !self.tail.is_empty() {
            let bytes = self.tail.split().freeze();
            self.push_chunk(bytes);
        }
    }

    fn push_chunk(&mut self, bytes: Bytes) {
        let at = self.tail_at;
        self.tail_at += bytes.len() as u64;
        let small = bytes.len() < SMALL_CHUNK_BYTES;
        self.small_run = if small { self.small_run + 1 } else { 0 };
        self.chunks.push_back(Chunk { at, bytes });
    }

    #[cold]
    fn append_select(&mut self, db: u32) {
        let mut digits = [0; 20];
        self.append_command(&[b"SELECT", decimal(db as usize, &mut digits)]);
        self.db = Some(db);
    }

    fn append_number(&mut self, mark: u8, n: usize) {
        let mut digits = [0; 20];
        self.make_room(HEADER_BYTES);
        self.tail.extend_from_slice(&[mark]);
        self.tail.extend_from_slice(decimal(n, &mut digits));
        self.tail.extend_from_slice(b"\r\n");
    }

    /// Merges the small chunks at the end. The result of [`MERGE_RUN`] merged chunks no longer counts as small, so each
    /// byte is copied at most once.
    fn merge_small(&mut self) {
        let first = self.chunks.len() - self.small_run;
        let at = self.chunks[first].at;
        let mut merged = BytesMut::with_capacity((self.tail_at - at) as usize);
        for chunk in self.chunks.drain(first..) {
            merged.extend_from_slice(&chunk.bytes);
        }
        self.chunks.push_back(Chunk {
            at,
            bytes: merged.freeze(),
        });
        self.small_run = 0;
    }
}

/// Slices of the log from an offset on, from [`Journal::read`].
#[derive(Clone, Debug)]
pub struct Chunks<'a> {
    chunks: &'a VecDeque<Chunk>,
    index: usize,
    at: u64,
    end: u64,
}

impl Chunks<'_> {
    /// The next slice, ending at or before `limit`.
    fn next_until(&mut self, limit: u64) -> Option<Bytes> {
        let limit = limit.min(self.end);
        if self.at >= limit {
            return None;
        }
        let chunk = self.chunks.get(self.index)?;
        let from = (self.at - chunk.at) as usize;
        let to = (limit.min(chunk.end()) - chunk.at) as usize;
        self.at = chunk.at + to as u64;
        if self.at == chunk.end() {
            self.index += 1;
        }
        Some(chunk.bytes.slice(from..to))
    }
}

impl Iterator for Chunks<'_> {
    type Item = Bytes;

    fn next(&mut self) -> Option<Bytes> {
        self.next_until(self.end)
    }
}

/// Formats a number in decimal at the end of `buffer`.
fn decimal(mut n: usize, buffer: &mut [u8; 20]) -> &[u8] {
    let mut first = buffer.len();
    loop {
        first -= 1;
        buffer[first] = b'0' + (n % 10) as u8;
        n /= 10;
        if n == 0 {
            return &buffer[first..];
        }
    }
}

#[cfg(test)]
mod tests;
