//! LZ4's frames. (`lz4_flex` has them only on a source that can wait, and with `std::io`; it does the blocks here.)
//!
//! ```text
//! frame  0x184D2204 flags:u8 size:u8 [length:u64] check:u8 block… 0:u32 [XXH32 of the content]      little-endian
//! block  length:u32 bytes [XXH32 of the bytes]       the length's highest bit: the bytes are not compressed
//! ```
//!
//! Source: <https://github.com/lz4/lz4/blob/dev/doc/lz4_Frame_format.md>

use super::{Frames, Step, Stop};
use alloc::vec::Vec;
use lz4_flex::block::{compress_with_dict, decompress_into_with_dict};
use xxhash_rust::xxh32::{Xxh32, xxh32};

const MAGIC: u32 = 0x184D_2204;

const VERSION_1: u8 = 1 << 6;
const INDEPENDENT_BLOCKS: u8 = 1 << 5;
const BLOCK_CHECKSUMS: u8 = 1 << 4;
const CONTENT_LENGTH: u8 = 1 << 3;
const CONTENT_CHECKSUM: u8 = 1 << 2;
const OPTIONS: u8 = INDEPENDENT_BLOCKS | BLOCK_CHECKSUMS | CONTENT_LENGTH | CONTENT_CHECKSUM;

const NOT_COMPRESSED: u32 = 1 << 31;

/// How far a block may refer back.
const WINDOW_BYTES: usize = 64 << 10;

/// The descriptor of our own frames: linked blocks of up to [`WINDOW_BYTES`], and both kinds of checksum.
const DESCRIPTOR: [u8; 2] = [VERSION_1 | BLOCK_CHECKSUMS | CONTENT_CHECKSUM, 0x40];

/// The frame that is being read or written.
#[derive(Default)]
pub(super) struct Lz4 {
    flags: u8,
    block_max: usize,
    content: Xxh32,
    /// The last bytes of the content.
    window: Vec<u8>,
}

impl Lz4 {
    /// Reads a header, a block or the end of a frame.
    pub(super) fn step(
        &mut self,
        input: &[u8],
        frames: &mut Frames,
        block: &mut Vec<u8>,
    ) -> Result<Step, Stop> {
        let (mut rest, mut written) = (input, 0);
        let first = word(&mut rest)?;
        if !frames.is_open {
            require(first == MAGIC)?;
            *self = Lz4::begin(&mut rest)?;
            frames.is_open = true;
            frames.lack_checksum |= !self.has(CONTENT_CHECKSUM);
        } else if first == 0 {
            require(!self.has(CONTENT_CHECKSUM) || word(&mut rest)? == self.content.digest())?;
            frames.is_open = false;
        } else {
            written = self.block(first, &mut rest, block)?;
        }
        let read = input.len() - rest.len();
        Ok(Step { read, written })
    }

    fn has(&self, flag: u8) -> bool {
        self.flags & flag != 0
    }

    fn begin(rest: &mut &[u8]) -> Result<Lz4, Stop> {
        let &[flags, size] = rest.first_chunk().ok_or(Stop::Incomplete)?;
        require(flags & !OPTIONS == VERSION_1 && matches!(size, 0x40 | 0x50 | 0x60 | 0x70))?;
        let descriptor = take(rest, if flags & CONTENT_LENGTH == 0 { 2 } else { 10 })?;
        require(take(rest, 1)? == [check_byte(descriptor)])?;
        Ok(Lz4 {
            flags,
            block_max: 1 << (8 + 2 * (size >> 4)),
            ..Lz4::default()
        })
    }

    /// Unpacks the block with this header to the beginning of `out`; returns its length.
    fn block(&mut self, header: u32, rest: &mut &[u8], out: &mut Vec<u8>) -> Result<usize, Stop> {
        let len = (header & !NOT_COMPRESSED) as usize;
        require(len <= self.block_max)?;
        let bytes = take(rest, len)?;
        require(!self.has(BLOCK_CHECKSUMS) || word(rest)? == xxh32(bytes, 0))?;
        out.resize(out.len().max(self.block_max), 0);
        let written = if header & NOT_COMPRESSED == 0 {
            decompress_into_with_dict(bytes, &mut out[..self.block_max], &self.window)
                .map_err(|_| Stop::Damaged)?
        } else {
            out[..len].copy_from_slice(bytes);
            len
        };
        self.remember(&out[..written]);
        Ok(written)
    }

    /// Takes note of a block's content, for the checksum and for the blocks after it.
    fn remember(&mut self, plain: &[u8]) {
        self.content.update(plain);
        if !self.has(INDEPENDENT_BLOCKS) {
            if self.window.len() > 2 * WINDOW_BYTES {
                self.window.drain(..self.window.len() - WINDOW_BYTES);
            }
            self.window.extend_from_slice(plain);
        }
    }

    /// Begins to write a frame.
    pub(super) fn write_header(out: &mut Vec<u8>) -> Lz4 {
        out.extend(MAGIC.to_le_bytes());
        out.extend(DESCRIPTOR);
        out.push(check_byte(&DESCRIPTOR));
        Lz4::default()
    }

    pub(super) fn write_blocks(&mut self, plain: &[u8], out: &mut Vec<u8>) {
        for block in plain.chunks(WINDOW_BYTES) {
            // What a block may refer to is hashed anew for each, so a small one does not look back far.
            let reach = (4 * block.len()).clamp(1 << 10, WINDOW_BYTES);
            let before = &self.window[self.window.len().saturating_sub(reach)..];
            let packed = compress_with_dict(block, before);
            let (bytes, flag) = match packed.len() < block.len() {
                true => (&packed[..], 0),
                false => (block, NOT_COMPRESSED),
            };
            out.extend((bytes.len() as u32 | flag).to_le_bytes());
            out.extend_from_slice(bytes);
            out.extend(xxh32(bytes, 0).to_le_bytes());
            self.remember(block);
        }
    }

    pub(super) fn write_end(self, out: &mut Vec<u8>) {
        out.extend([0; 4]);
        out.extend(self.content.digest().to_le_bytes());
    }
}

fn check_byte(descriptor: &[u8]) -> u8 {
    (xxh32(descriptor, 0) >> 8) as u8
}

fn require(holds: bool) -> Result<(), Stop> {
    holds.then_some(()).ok_or(Stop::Damaged)
}

fn take<'a>(rest: &mut &'a [u8], len: usize) -> Result<&'a [u8], Stop> {
    rest.split_off(..len).ok_or(Stop::Incomplete)
}

fn word(rest: &mut &[u8]) -> Result<u32, Stop> {
    let (word, tail) = rest.split_first_chunk().ok_or(Stop::Incomplete)?;
    *rest = tail;
    Ok(u32::from_le_bytes(*word))
}
