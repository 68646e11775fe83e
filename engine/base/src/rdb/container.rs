//! Valkey's compressed snapshots (`rdbcompression lz4` or `zstd`). They are only read.
//!
//! ```text
//! file  "VCS" version:1 codec:u8 0 kind:1 frame…        codec: 1 LZ4, 2 zstd
//! ```
//!
//! The frames hold an ordinary snapshot without its checksum; they have their own, unless `rdbchecksum` was off.
//!
//! Source: files written by Valkey 9.2.

mod lz4;

use super::event::RdbErrorKind;
use super::reader::{ReadError, ReadResult, corrupt};
use alloc::vec::Vec;
use core::mem;
use lz4::Lz4;
use zstd_safe::{DCtx, InBuffer, OutBuffer};

pub(super) const MAGIC: &[u8] = b"VCS";
const HEADER_BYTES: usize = 7;

/// A compressed file that is being unpacked, block by block.
pub(super) struct Container {
    /// The length of the file, if it is known.
    pub(super) file_len: Option<u64>,
    input: Vec<u8>,
    /// Index in `input` of the first unconsumed byte, and its offset in the file.
    at: usize,
    offset: u64,
    codec: Codec,
    frames: Frames,
    /// Room for one block.
    block: Vec<u8>,
}

enum Codec {
    Lz4(Lz4),
    Zstd(Zstd),
}

/// What a codec tells about the frames so far.
#[derive(Default)]
struct Frames {
    /// The last one has not ended.
    is_open: bool,
    /// One has no checksum.
    lack_checksum: bool,
}

impl Container {
    /// Begins with the first bytes of a file.
    pub(super) fn open(bytes: &[u8], file_len: Option<u64>) -> ReadResult<Container> {
        let header = bytes.first_chunk::<HEADER_BYTES>();
        let codec = match header.ok_or(ReadError::Incomplete(bytes.len() as u64 + 1))? {
            [b'V', b'C', b'S', 1, 1, 0, 1] => Codec::Lz4(Lz4::default()),
            [b'V', b'C', b'S', 1, 2, 0, 1] => Codec::Zstd(Zstd::new()),
            _ => return Err(corrupt("Unknown version, codec or kind of a VCS file")),
        };
        Ok(Container {
            file_len,
            input: bytes.to_vec(),
            at: HEADER_BYTES,
            offset: HEADER_BYTES as u64,
            codec,
            frames: Frames::default(),
            block: Vec::new(),
        })
    }

    /// Adds the next bytes of the file.
    pub(super) fn feed(&mut self, bytes: &[u8]) {
        self.input.drain(..mem::take(&mut self.at));
        self.input.extend_from_slice(bytes);
    }

    /// Reads a header, a block or the end of a frame, and appends what it holds. False if that needs more bytes.
    pub(super) fn unpack(&mut self, out: &mut Vec<u8>) -> Result<bool, RdbErrorKind> {
        let (input, frames, block) = (&self.input[self.at..], &mut self.frames, &mut self.block);
        let step = match &mut self.codec {
            Codec::Lz4(lz4) => lz4.step(input, frames, block),
            Codec::Zstd(zstd) => zstd.step(input, frames, block),
        };
        let Step { read, written } = match step {
            Ok(step) => step,
            Err(Stop::Incomplete) => return Ok(false),
            Err(Stop::Damaged) => {
                return Err(RdbErrorKind::Corrupt("The compressed data is damaged"));
            }
        };
        out.extend_from_slice(&self.block[..written]);
        self.at += read;
        self.offset += read as u64;
        Ok(read + written > 0)
    }

    pub(super) fn is_in_frame(&self) -> bool {
        self.frames.is_open
    }

    /// Whether all frames have checksums. They are always verified.
    pub(super) fn has_checksums(&self) -> bool {
        !self.frames.lack_checksum
    }

    /// File offset of the first unconsumed byte.
    pub(super) fn offset(&self) -> u64 {
        self.offset
    }

    /// The number of unconsumed bytes.
    pub(super) fn available(&self) -> usize {
        self.input.len() - self.at
    }

    /// Takes the unconsumed bytes.
    pub(super) fn take_rest(&mut self) -> Vec<u8> {
        self.input.split_off(self.at)
    }
}

/// The bytes that a codec has taken from its input, and put into the block.
struct Step {
    read: usize,
    written: usize,
}

/// Why a codec has taken nothing.
enum Stop {
    Incomplete,
    Damaged,
}

/// Gives zstd exactly the bytes that it asks for. So it returns one block at a time, however the file arrives.
struct Zstd {
    context: DCtx<'static>,
    wanted: usize,
}

impl Zstd {
    /// The magic number and the flags of a frame.
    const PREFIX_BYTES: usize = 5;
    const HAS_CHECKSUM: u8 = 1 << 2;

    fn new() -> Zstd {
        Zstd {
            context: DCtx::create(),
            wanted: Zstd::PREFIX_BYTES,
        }
    }

    fn step(
        &mut self,
        input: &[u8],
        frames: &mut Frames,
        block: &mut Vec<u8>,
    ) -> Result<Step, Stop> {
        let input = input.get(..self.wanted).ok_or(Stop::Incomplete)?;
        if !frames.is_open {
            frames.lack_checksum |= input[Zstd::PREFIX_BYTES - 1] & Zstd::HAS_CHECKSUM == 0;
        }
        block.resize(DCtx::out_size(), 0);
        let (mut from, mut to) = (InBuffer::around(input), OutBuffer::around(&mut block[..]));
        let wanted = self.context.decompress_stream(&mut to, &mut from);
        (frames.is_open, self.wanted) = match wanted.map_err(|_| Stop::Damaged)? {
            0 => (false, Zstd::PREFIX_BYTES),
            wanted => (true, wanted),
        };
        Ok(Step {
            read: from.pos(),
            written: to.pos(),
        })
    }
}

#[cfg(test)]
mod tests;
