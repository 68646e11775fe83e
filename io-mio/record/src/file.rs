//! The files of a recording: `00000001.rec`, `00000002.rec`, …
//!
//! ```text
//! file     := "REPRISE-RECORDING-1\n" block*          the first block is the header
//! block    := kind:u8 len:u32 stored:u32 sum:u64 lz4  little-endian; len before compression, stored after;
//!                                                     sum: XXH3 of the lz4 block, seeded with the kind and len
//! ```
//!
//! A file is only appended to. One that was cut short ends with its last whole block. Headers and notes are in
//! postcard's encoding; calls are described in `calls.rs`, changes in [`reprise_engine::changes`].

use reprise_engine::config::Config;
use reprise_engine::{LogLevel, Now};
use serde::{Deserialize, Serialize};
use std::fs::{self, File};
use std::io::{self, BufReader, Read};
use std::path::{Path, PathBuf};
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// How each file begins.
pub(crate) const MAGIC: &[u8] = b"REPRISE-RECORDING-1\n";

/// The version in the headers that this program writes. A file of calls with this version is played exactly, any other with
/// a stand-in for the runtime. So the number after the `+` rises when, between releases, the engine comes to ask other
/// things of the disk or to reply differently.
pub(crate) const VERSION: &str = concat!(env!("CARGO_PKG_VERSION"), "+5");

/// The versions that are played with [`Engine::keep_earlier_pace`](reprise_engine::Engine::keep_earlier_pace).
pub(crate) const EARLIER_PACE: [&str; 4] = ["0.1.0", "0.1.0+1", "0.1.0+2", "0.1.0+3"];

/// The bytes before a block's content.
const HEAD_BYTES: usize = 17;

/// The most content of one block. More is split; all parts but the last are of the kind [`Kind::Continued`].
const BLOCK_BYTES: usize = 16 << 20;

/// An [`Encoder`] keeps no more of its buffer.
const KEPT_BYTES: usize = 2 << 20;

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
}

const KINDS: [Kind; 8] = [
    Kind::Header,
    Kind::Calls,
    Kind::Changes,
    Kind::Snapshot,
    Kind::SnapshotEnd,
    Kind::Notes,
    Kind::Handover,
    Kind::Continued,
];

/// What a file says about itself.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Header {
    /// The version of Reprise that wrote it.
    pub version: String,
    /// When it begins.
    pub now: Now,
    /// The server's port.
    pub port: u16,
    /// Its role as the log shows it: `M`, `S` or `X`.
    pub role: char,
    /// The number of the file that this one continues without a gap.
    pub follows: Option<u64>,
    /// What the file has.
    pub content: Content,
}

/// What a file has.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Content {
    /// Every call of the engine, from its creation.
    Calls {
        /// The configuration with which it was created.
        config: Box<Config>,
        /// Its seed.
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
pub struct Note {
    /// When, in Unix microseconds.
    pub unix_us: u64,
    /// What.
    pub what: Noted,
}

/// What is noted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Noted {
    /// A line of the log.
    Log(LogLevel, String),
    /// A new role, as in [`Header::role`].
    Role(char),
}

/// The path of a file.
pub fn path(dir: &Path, number: u64) -> PathBuf {
    dir.join(format!("{number:08}.rec"))
}

/// The number of a file, if it has the name of one.
pub fn number(file: &Path) -> Option<u64> {
    let number = file.file_stem()?.to_str()?.parse().ok()?;
    (path("".as_ref(), number) == file.file_name()?).then_some(number)
}

/// The numbers of the files in a directory, in order.
pub fn numbers(dir: &Path) -> io::Result<Vec<u64>> {
    let mut numbers = Vec::new();
    for entry in fs::read_dir(dir)? {
        numbers.extend(number(&entry?.path()));
    }
    numbers.sort_unstable();
    Ok(numbers)
}

/// Makes blocks, all in one buffer: for buffers of many sizes the allocator would keep some 12 MB.
#[derive(Default)]
pub(crate) struct Encoder {
    /// It has the last blocks, and then room.
    buffer: Vec<u8>,
}

impl Encoder {
    /// The blocks that hold this content.
    pub fn encode(&mut self, kind: Kind, mut content: &[u8]) -> &[u8] {
        self.buffer.truncate(KEPT_BYTES);
        self.buffer.shrink_to(KEPT_BYTES);
        let mut end = 0;
        while let Some((first, rest @ [_, ..])) = content.split_at_checked(BLOCK_BYTES) {
            end = self.put_block(end, Kind::Continued, first);
            content = rest;
        }
        end = self.put_block(end, kind, content);
        &self.buffer[..end]
    }

    /// Returns where the block ends.
    fn put_block(&mut self, start: usize, kind: Kind, content: &[u8]) -> usize {
        let needed = start + HEAD_BYTES + lz4_flex::block::get_maximum_output_size(content.len());
        self.buffer.resize(needed.max(self.buffer.len()), 0);
        let (head, room) = self.buffer[start..].split_at_mut(HEAD_BYTES);
        let stored = lz4_flex::block::compress_into(content, room).expect("room for the worst");
        let len = content.len() as u32;
        head[0] = kind as u8;
        head[1..5].copy_from_slice(&len.to_le_bytes());
        head[5..9].copy_from_slice(&(stored as u32).to_le_bytes());
        head[9..].copy_from_slice(&checksum(kind as u8, len, &room[..stored]).to_le_bytes());
        start + HEAD_BYTES + stored
    }
}

fn checksum(kind: u8, len: u32, stored: &[u8]) -> u64 {
    xxh3_64_with_seed(stored, u64::from(kind) << 32 | u64::from(len))
}

/// Why a file cannot be read, or not any further.
#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    /// The system's error.
    #[error("{0}")]
    Io(#[from] io::Error),
    /// It begins with something else.
    #[error("it is not a recording of Reprise, or one of a later version")]
    Foreign,
    /// It ends before it has a header.
    #[error("it ends before anything was recorded")]
    Empty,
    /// The block at this position is not what was written.
    #[error("it is damaged at byte {0}")]
    Damaged(u64),
}

/// Reads the blocks of a file in order.
pub(crate) struct Blocks {
    file: BufReader<File>,
    /// Where the next block begins.
    position: u64,
    /// The file ends within a block.
    pub is_cut_short: bool,
}

impl Blocks {
    /// Opens a file and reads its header.
    pub fn open(path: &Path) -> Result<(Header, Blocks), ReadError> {
        let mut blocks = Blocks {
            file: BufReader::new(File::open(path)?),
            position: MAGIC.len() as u64,
            is_cut_short: false,
        };
        if !MAGIC.starts_with(&blocks.read(MAGIC.len())?) {
            return Err(ReadError::Foreign);
        }
        let (_, header) = (blocks.next(&[Kind::Header])?).ok_or(ReadError::Empty)?;
        let header = postcard::from_bytes(&header).map_err(|_| ReadError::Foreign)?;
        Ok((header, blocks))
    }

    /// The next block of one of these kinds.
    pub fn next(&mut self, wanted: &[Kind]) -> Result<Option<(Kind, Vec<u8>)>, ReadError> {
        let mut content = Vec::new();
        loop {
            let damaged = ReadError::Damaged(self.position);
            let head = self.read(HEAD_BYTES)?;
            let Ok(head) = <[u8; HEAD_BYTES]>::try_from(&head[..]) else {
                self.is_cut_short = !head.is_empty() || !content.is_empty();
                return Ok(None);
            };
            let [kind, a, b, c, d, e, f, g, h, sum @ ..] = head;
            let len = u32::from_le_bytes([a, b, c, d]);
            let stored_len = u32::from_le_bytes([e, f, g, h]) as usize;
            let fits = len as usize <= BLOCK_BYTES && stored_len <= 2 * BLOCK_BYTES;
            let Some(&known) = KINDS.get(usize::from(kind)).filter(|_| fits) else {
                return Err(damaged);
            };
            let stored = self.read(stored_len)?;
            if stored.len() < stored_len {
                self.is_cut_short = true;
                return Ok(None);
            }
            if checksum(kind, len, &stored) != u64::from_le_bytes(sum) {
                return Err(damaged);
            }
            self.position += (HEAD_BYTES + stored_len) as u64;
            if known != Kind::Continued && !wanted.contains(&known) {
                content.clear();
                continue;
            }
            let Ok(part) = lz4_flex::block::decompress(&stored, len as usize) else {
                return Err(damaged);
            };
            match content.is_empty() {
                true => content = part,
                false => content.extend(part),
            }
            if known != Kind::Continued {
                return Ok(Some((known, content)));
            }
        }
    }

    /// So many bytes; fewer at the end of the file.
    fn read(&mut self, len: usize) -> io::Result<Vec<u8>> {
        let mut bytes = Vec::with_capacity(len.min(1 << 20));
        self.file
            .by_ref()
            .take(len as u64)
            .read_to_end(&mut bytes)?;
        Ok(bytes)
    }
}
