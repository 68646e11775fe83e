//! The files of a recording: `00000001.rec`, `00000002.rec`, …
//!
//! ```text
//! file     := "REPRISE-RECORDING-3\n" pointer reach block*    the first block is the header
//! pointer  := position:u64 sum:u64                    of the last index block, or 0; sum: XXH3 of the position
//! reach    := time:u64 size:u64 sum:u64               the first `size` bytes have all changes up to this Unix time in
//!                                                     microseconds; sum: XXH3 of both
//! block    := kind:u8 len:u32 stored:u32 sum:u64 lz4  little-endian; len before compression, stored after;
//!                                                     sum: XXH3 of the lz4 block, seeded with the kind and len
//! ```
//!
//! With the bit 0x80 in its kind, a block is not compressed. Apart from pointer and reach, a file is only appended to. One that was
//! cut short ends with its last whole block. Headers and notes are in postcard's encoding; calls are described in `calls.rs`,
//! changes in [`reprise_engine::changes`], the index in `index/mod.rs`.
//!
//! A file that begins with `REPRISE-RECORDING-2` has no reach. One that begins with `REPRISE-RECORDING-1` has no pointer and no
//! index either, and either calls or changes, never both.

use lz4_flex::block::DecompressError;
use reprise_engine::config::Config;
use reprise_engine::{LogLevel, Now};
use serde::{Deserialize, Serialize};
use std::fs::{self, File};
use std::io;
use std::ops::Range;
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::rc::Rc;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

/// How each file begins, and how those of the earlier formats did.
pub(crate) const MAGIC: &[u8] = b"REPRISE-RECORDING-3\n";
const SECOND_MAGIC: &[u8] = b"REPRISE-RECORDING-2\n";
const FIRST_MAGIC: &[u8] = b"REPRISE-RECORDING-1\n";

pub(crate) const POINTER_BYTES: usize = 16;
pub(crate) const REACH_BYTES: usize = 24;

/// The version in the headers that this program writes. A file of calls with this version is played exactly; any other from
/// its changes, or else with a stand-in for the runtime. So the number after the `+` rises when, between releases, the engine
/// comes to ask other things of the disk or to reply differently.
pub(crate) const VERSION: &str = concat!(env!("CARGO_PKG_VERSION"), "+15");

/// The versions that are played with [`Engine::keep_earlier_pace`](reprise_engine::Engine::keep_earlier_pace).
pub(crate) const EARLIER_PACE: [&str; 4] = ["0.1.0", "0.1.0+1", "0.1.0+2", "0.1.0+3"];

/// Up to these versions, the server gave strings of some hundred bytes another size.
pub(crate) const EARLIER_SIZES: [&str; 3] = ["0.1.0+4", "0.1.0+5", "0.1.0+6"];

/// Up to these versions, the server wrote no markers, and did not ask for the times of files or for free space.
pub(crate) const EARLIER_FILES: [&str; 2] = ["0.1.0+7", "0.1.0+8"];

/// The bytes before a block's content.
const HEAD_BYTES: usize = 17;

/// The most content of one block. More is split; all parts but the last are of the kind [`Kind::Continued`].
const BLOCK_BYTES: usize = 16 << 20;

/// An [`Encoder`] keeps no more of its buffer.
const KEPT_BYTES: usize = 2 << 20;

/// The bit in the kind of a block that is not compressed.
const PLAIN: u8 = 0x80;

/// After a block that lost less than a third of its size, this many bytes of its kind are not compressed. Then a sample decides.
const PLAIN_BYTES: usize = 1 << 20;
const SAMPLE_BYTES: usize = 32 << 10;

/// A smaller block says nothing about the next ones.
const TELLING_BYTES: usize = 8 << 10;

/// The least that is read from a file at a time.
const READ_BYTES: usize = 4 << 10;

/// What a block holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// A [`Header`].
    Header = 0,
    /// Calls of the engine: whole turns, unless the server crashed in the last.
    Calls = 1,
    /// Whole changes.
    Changes = 2,
    /// A part of the snapshot. The changes that follow it come between its parts.
    Snapshot = 3,
    /// The snapshot is complete.
    SnapshotEnd = 4,
    /// A list of [`Note`]s.
    Notes = 5,
    /// Here the file begins whose number this has, as a u64. This one goes on until that one's snapshot is complete.
    Handover = 6,
    /// The first part of the next block's content.
    Continued = 7,
    /// An entry of the index.
    Index = 8,
    /// A filter, or the positions of keys, which an entry of the index refers to.
    Table = 9,
}

const KINDS: [Kind; 10] = [
    Kind::Header,
    Kind::Calls,
    Kind::Changes,
    Kind::Snapshot,
    Kind::SnapshotEnd,
    Kind::Notes,
    Kind::Handover,
    Kind::Continued,
    Kind::Index,
    Kind::Table,
];

/// What a file says about itself.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Header {
    /// The version of Reprise that wrote it.
    pub version: String,
    /// When the file begins.
    pub now: Now,
    /// The server's port.
    pub port: u16,
    /// The server's role as the log shows it: `M`, `S` or `X`.
    pub role: char,
    /// The number of the file that this one continues without a gap.
    pub follows: Option<u64>,
    /// What the file has.
    pub content: Content,
}

impl Header {
    /// The time on both clocks, for a time on the wall.
    pub(crate) fn time(&self, unix_us: u64) -> Now {
        let elapsed = unix_us.saturating_sub(self.now.unix_us);
        let mono_us = self.now.mono_us.saturating_add(elapsed);
        Now { mono_us, unix_us }
    }
}

/// What a file has.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Content {
    /// Every call of the engine, from its creation. From the second format on also all changes, and a snapshot whenever the
    /// data was loaded.
    Calls {
        /// The configuration with which it was created.
        config: Box<Config>,
        /// The engine's seed.
        seed: [u8; 32],
    },
    /// A snapshot, and all changes after it.
    Changes {
        /// See [`Config::for_data_only`].
        config: Box<Config>,
    },
    /// Changes in which everything but names of commands and keys is masked.
    Masked,
}

/// Something that the server has said or become.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Note {
    /// When, in Unix microseconds.
    pub unix_us: u64,
    /// What.
    pub what: Noted,
}

/// What is noted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Noted {
    /// A line of the log.
    Log(LogLevel, String),
    /// A new role, as in [`Header::role`].
    Role(char),
}

/// The path of a file.
pub(crate) fn path(dir: &Path, number: u64) -> PathBuf {
    dir.join(format!("{number:08}.rec"))
}

/// The number of a file, if it has the name of one.
pub(crate) fn number(file: &Path) -> Option<u64> {
    let number = file.file_stem()?.to_str()?.parse().ok()?;
    (path("".as_ref(), number) == file.file_name()?).then_some(number)
}

/// The numbers of the files in a directory, in order.
pub(crate) fn numbers(dir: &Path) -> io::Result<Vec<u64>> {
    let mut numbers = Vec::new();
    for entry in fs::read_dir(dir)? {
        numbers.extend(number(&entry?.path()));
    }
    numbers.sort_unstable();
    Ok(numbers)
}

/// Creates a file that only its owner can read.
pub(crate) fn create(path: &Path) -> io::Result<File> {
    (File::options().write(true).create_new(true).mode(0o600)).open(path)
}

/// The bytes of the pointer, which follow [`MAGIC`].
pub(crate) fn pointer(position: u64) -> Vec<u8> {
    let position = position.to_le_bytes();
    [position, xxh3_64(&position).to_le_bytes()].concat()
}

/// The bytes of the reach, which follow the pointer.
pub(crate) fn reach(unix_us: u64, size: u64) -> Vec<u8> {
    let both = [unix_us, size].map(u64::to_le_bytes).concat();
    [&both[..], &xxh3_64(&both).to_le_bytes()].concat()
}

/// Makes blocks, all in one buffer: for buffers of many sizes the allocator would keep some 12 MB.
#[derive(Default)]
pub(crate) struct Encoder {
    /// The last blocks, and then room.
    buffer: Vec<u8>,
    /// For each kind that has not shrunk, how many bytes are not compressed before that is tried again.
    plain_bytes: [Option<usize>; KINDS.len()],
}

impl Encoder {
    /// Writes the blocks that hold this content, and returns their size.
    pub(crate) fn write(
        &mut self,
        mut file: &File,
        kind: Kind,
        mut content: &[u8],
    ) -> io::Result<u64> {
        let mut size = 0;
        loop {
            let (part, rest) = content.split_at(content.len().min(BLOCK_BYTES));
            let mut code = if rest.is_empty() {
                kind as u8
            } else {
                Kind::Continued as u8
            };
            let stored = self.compress(kind, part).unwrap_or_else(|| {
                code |= PLAIN;
                part
            });
            let len = part.len() as u32;
            let mut head = [code; HEAD_BYTES];
            head[1..5].copy_from_slice(&len.to_le_bytes());
            head[5..9].copy_from_slice(&(stored.len() as u32).to_le_bytes());
            head[9..].copy_from_slice(&checksum(code, len, stored).to_le_bytes());
            write_both(&mut file, &head, stored)?;
            size += (HEAD_BYTES + stored.len()) as u64;
            self.buffer.truncate(KEPT_BYTES);
            self.buffer.shrink_to(KEPT_BYTES);
            if rest.is_empty() {
                return Ok(size);
            }
            content = rest;
        }
    }

    /// `None` if that is not worth its time.
    fn compress(&mut self, kind: Kind, content: &[u8]) -> Option<&[u8]> {
        match &mut self.plain_bytes[kind as usize] {
            _ if matches!(kind, Kind::Index | Kind::Table) => return None,
            Some(left @ 1..) => {
                *left = left.saturating_sub(content.len());
                return None;
            }
            Some(0) if content.len() > 2 * SAMPLE_BYTES => {
                self.try_lz4(kind, &content[content.len() / 2..][..SAMPLE_BYTES]);
                if self.plain_bytes[kind as usize].is_some() {
                    return None;
                }
            }
            _ => {}
        }
        let stored = self.try_lz4(kind, content);
        (stored < content.len()).then(|| &self.buffer[..stored])
    }

    /// Compresses to the buffer, notes whether that pays, and returns the size.
    fn try_lz4(&mut self, kind: Kind, content: &[u8]) -> usize {
        let needed = lz4_flex::block::get_maximum_output_size(content.len());
        self.buffer.resize(needed.max(self.buffer.len()), 0);
        let stored = lz4_flex::block::compress_into(content, &mut self.buffer);
        let stored = stored.expect("room for the worst");
        if content.len() >= TELLING_BYTES {
            let is_futile = stored > content.len() / 3 * 2;
            self.plain_bytes[kind as usize] = is_futile.then_some(PLAIN_BYTES);
        }
        stored
    }
}

/// Writes two pieces, with one call if the system takes them.
fn write_both(file: &mut impl io::Write, first: &[u8], second: &[u8]) -> io::Result<()> {
    let written = match file.write_vectored(&[first, second].map(io::IoSlice::new)) {
        Err(error) if error.kind() == io::ErrorKind::Interrupted => 0,
        outcome => outcome?,
    };
    file.write_all(&first[written.min(first.len())..])?;
    file.write_all(&second[written.saturating_sub(first.len())..])
}

fn checksum(kind: u8, len: u32, stored: &[u8]) -> u64 {
    xxh3_64_with_seed(stored, u64::from(kind) << 32 | u64::from(len))
}

/// Why a file cannot be read, or not any further.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ReadError {
    /// The system's error.
    #[error("{0}")]
    Io(#[from] io::Error),
    /// The file begins with something else.
    #[error("it is not a recording of Reprise, or one of a later version")]
    Foreign,
    /// The file ends before it has a header.
    #[error("it ends before anything was recorded")]
    Empty,
    /// The block at this position is not what was written.
    #[error("it is damaged at byte {0}")]
    Damaged(u64),
}

/// The bytes before a block's content, decoded.
struct Head {
    code: u8,
    kind: Kind,
    len: u32,
    stored: usize,
    sum: u64,
}

impl Head {
    /// Whether these bytes can be a first part of the content. If not, `stored` is damaged, and the file goes on after the block.
    fn may_begin_with(&self, part: &[u8]) -> bool {
        let len = self.len as usize;
        if self.code & PLAIN != 0 {
            return self.stored == len;
        }
        match lz4_flex::block::decompress_into(part, &mut vec![0; len]) {
            Ok(written) => written < len,
            Err(error) => matches!(
                error,
                DecompressError::ExpectedAnotherByte | DecompressError::LiteralOutOfBounds
            ),
        }
    }
}

/// Reads the blocks of a file. It goes on working when the file is deleted.
pub(crate) struct Blocks {
    file: Rc<File>,
    /// Bytes of the file, and the position of the first.
    window: Vec<u8>,
    window_start: u64,
    /// Where the next block begins.
    pub position: u64,
    /// The file ends within a block.
    pub is_cut_short: bool,
    /// The file has the second format or a later one.
    pub is_indexed: bool,
    /// What the file's pointer says; 0 if that is damaged.
    pub last_index: u64,
    /// The time of its reach; 0 if it has none, or no longer has all that belongs to it.
    pub reach_us: u64,
}

impl Blocks {
    /// Opens a file and reads its header.
    pub(crate) fn open(path: &Path) -> Result<(Header, Blocks), ReadError> {
        let mut blocks = Blocks::of(Rc::new(File::open(path)?));
        Ok((blocks.read_header()?, blocks))
    }

    /// A reader for a file whose header is not needed.
    pub(crate) fn of(file: Rc<File>) -> Blocks {
        Blocks {
            file,
            window: Vec::new(),
            window_start: 0,
            position: 0,
            is_cut_short: false,
            is_indexed: false,
            last_index: 0,
            reach_us: 0,
        }
    }

    /// Reads the header, and goes to the block after it.
    pub(crate) fn read_header(&mut self) -> Result<Header, ReadError> {
        let fixed_bytes = MAGIC.len() + POINTER_BYTES + REACH_BYTES;
        let beginning = self.read(0, fixed_bytes)?.to_vec();
        let (magic, rest) = beginning.split_at(beginning.len().min(MAGIC.len()));
        let has_reach = MAGIC.starts_with(magic);
        self.is_indexed = has_reach || SECOND_MAGIC.starts_with(magic);
        if !self.is_indexed && !FIRST_MAGIC.starts_with(magic) {
            return Err(ReadError::Foreign);
        }
        self.position = MAGIC.len() as u64;
        let numbers = rest.as_chunks().0;
        let number = |at: usize| numbers.get(at).map_or(0, |it| u64::from_le_bytes(*it));
        if self.is_indexed {
            self.position += POINTER_BYTES as u64;
            let is_valid = rest.starts_with(&pointer(number(0)));
            self.last_index = if is_valid { number(0) } else { 0 };
        }
        if has_reach {
            self.position += REACH_BYTES as u64;
            let (unix_us, size) = (number(2), number(3));
            let is_valid =
                rest.ends_with(&reach(unix_us, size)) && size <= self.file.metadata()?.len();
            self.reach_us = if is_valid { unix_us } else { 0 };
        }
        let (_, header) = (self.next(&[Kind::Header])?).ok_or(ReadError::Empty)?;
        postcard::from_bytes(&header).map_err(|_| ReadError::Foreign)
    }

    /// The next block of one of these kinds. Those before it are checked.
    pub(crate) fn next(&mut self, wanted: &[Kind]) -> Result<Option<(Kind, Vec<u8>)>, ReadError> {
        let mut content = Vec::new();
        loop {
            let Some(head) = self.head()? else {
                self.is_cut_short |= !content.is_empty();
                return Ok(None);
            };
            let is_wanted = head.kind == Kind::Continued || wanted.contains(&head.kind);
            if !self.content(&head, is_wanted.then_some(&mut content))? {
                return Ok(None);
            }
            match head.kind {
                Kind::Continued => {}
                kind if is_wanted => return Ok(Some((kind, content))),
                _ => content.clear(),
            }
        }
    }

    /// The content of the block at a position.
    pub(crate) fn at(&mut self, position: u64, kind: Kind) -> Result<Vec<u8>, ReadError> {
        self.position = position;
        match self.next(&KINDS)? {
            Some((found, content)) if found == kind => Ok(content),
            _ => Err(ReadError::Damaged(position)),
        }
    }

    /// Replaces `out` by the content of all blocks of a kind in a range. The others are not read.
    pub(crate) fn gather(
        &mut self,
        range: &Range<u64>,
        kind: Kind,
        out: &mut Vec<u8>,
    ) -> Result<(), ReadError> {
        out.clear();
        self.position = range.start;
        let mut whole = 0;
        while self.position < range.end {
            let damaged = || ReadError::Damaged(range.start);
            let head = self.head()?.ok_or_else(damaged)?;
            if head.kind != kind && head.kind != Kind::Continued {
                self.position += (HEAD_BYTES + head.stored) as u64;
                out.truncate(whole);
            } else if !self.content(&head, Some(out))? {
                return Err(damaged());
            } else if head.kind == kind {
                whole = out.len();
            }
        }
        match self.position == range.end {
            true => Ok(()),
            false => Err(ReadError::Damaged(range.start)),
        }
    }

    /// The head of the next block; `None` at the end of the file.
    fn head(&mut self) -> Result<Option<Head>, ReadError> {
        let bytes = self.read(self.position, HEAD_BYTES)?;
        let Ok(bytes) = <[u8; HEAD_BYTES]>::try_from(bytes) else {
            self.is_cut_short = !bytes.is_empty();
            return Ok(None);
        };
        let [code, a, b, c, d, e, f, g, h, sum @ ..] = bytes;
        let len = u32::from_le_bytes([a, b, c, d]);
        let stored = u32::from_le_bytes([e, f, g, h]) as usize;
        let fits = len as usize <= BLOCK_BYTES && stored <= 2 * BLOCK_BYTES;
        let kind = KINDS.get(usize::from(code & !PLAIN)).filter(|_| fits);
        Ok(Some(Head {
            code,
            kind: *kind.ok_or(ReadError::Damaged(self.position))?,
            len,
            stored,
            sum: u64::from_le_bytes(sum),
        }))
    }

    /// Checks the next block, appends its content, and goes past it. False if the file ends within it.
    fn content(&mut self, head: &Head, out: Option<&mut Vec<u8>>) -> Result<bool, ReadError> {
        let damaged = ReadError::Damaged(self.position);
        let stored = self.read(self.position + HEAD_BYTES as u64, head.stored)?;
        if stored.len() < head.stored {
            if !head.may_begin_with(stored) {
                return Err(damaged);
            }
            self.is_cut_short = true;
            return Ok(false);
        }
        if checksum(head.code, head.len, stored) != head.sum {
            return Err(damaged);
        }
        match out {
            None => {}
            Some(out) if head.code & PLAIN != 0 => out.extend_from_slice(stored),
            Some(out) => {
                let start = out.len();
                out.resize(start + head.len as usize, 0);
                let len = lz4_flex::block::decompress_into(stored, &mut out[start..]);
                if len.ok() != Some(head.len as usize) {
                    return Err(damaged);
                }
            }
        }
        self.position += (HEAD_BYTES + head.stored) as u64;
        Ok(true)
    }

    /// Reads `len` bytes from a position on; fewer at the end of the file.
    fn read(&mut self, position: u64, len: usize) -> io::Result<&[u8]> {
        let known = (position.checked_sub(self.window_start))
            .filter(|at| at.saturating_add(len as u64) <= self.window.len() as u64);
        if known.is_none() {
            // (With the next head.)
            self.window.resize((len + HEAD_BYTES).max(READ_BYTES), 0);
            let (mut filled, mut outcome) = (0, Ok(()));
            while filled < len && position < i64::MAX as u64 / 2 {
                let room = &mut self.window[filled..];
                match self.file.read_at(room, position + filled as u64) {
                    Ok(0) => break,
                    Ok(more) => filled += more,
                    Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                    Err(error) => {
                        outcome = Err(error);
                        break;
                    }
                }
            }
            self.window.truncate(filled);
            self.window_start = position;
            outcome?;
        }
        let bytes = &self.window[known.unwrap_or(0) as usize..];
        Ok(&bytes[..len.min(bytes.len())])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn compression_pauses_for_random_bytes_and_resumes_after_them() {
        const BLOCK: usize = PLAIN_BYTES / 4;
        let words = (0..BLOCK / 8).map(|n| xxh3_64(&n.to_le_bytes()));
        let random = Vec::from_iter(words.flat_map(u64::to_le_bytes));
        let (mut encoder, text) = (Encoder::default(), vec![b'x'; BLOCK]);
        let mut shrinks = |block: &[u8]| encoder.compress(Kind::Changes, block).is_some();
        assert!(shrinks(&text));
        assert!((0..6).all(|_| !shrinks(&random)));
        let later = [(); 6].map(|()| shrinks(&text));
        assert_eq!(later, [false, false, false, false, true, true]);
    }
}
