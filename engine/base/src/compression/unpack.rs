//! Unpacks frames block by block, so the caller decides how much a few bytes may grow to.
//!
//! A codec's own memory is bounded by its format: 4 MB for LZ4, and 128 MB for the window of zstd's highest level.

use super::lz4::Lz4;
use super::{Codec, Content, ENVELOPE_BYTES, Frames, MAGIC, Step, Stop};
use alloc::vec::Vec;
use core::{fmt, mem};
use zstd_safe::{DCtx, InBuffer, OutBuffer};

/// The first byte of a frame of zstd.
const ZSTD_START: u8 = zstd_safe::MAGICNUMBER as u8;

/// Compressed bytes that are being unpacked.
pub struct Unpacker {
    content: Content,
    input: Vec<u8>,
    /// Index in `input` of the first unconsumed byte, and its offset in all that was fed.
    at: usize,
    offset: u64,
    /// `None` until the envelope is read.
    reader: Option<Reader>,
    frames: Frames,
    /// Room for one block.
    block: Vec<u8>,
}

/// Why bytes cannot be unpacked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Damaged(pub &'static str);

enum Reader {
    Lz4(Lz4),
    Zstd(Zstd),
}

impl Unpacker {
    /// For a snapshot that begins with Valkey's envelope.
    pub(crate) fn of_snapshot() -> Unpacker {
        Unpacker::new(Content::Snapshot, None)
    }

    /// For a replication stream that begins with this byte; `None` if it is plain. No command begins like a compressed one.
    pub fn of_stream(first: u8) -> Option<Unpacker> {
        let reader = (first == ZSTD_START).then(|| Reader::Zstd(Zstd::new()));
        (reader.is_some() || first == MAGIC[0]).then(|| Unpacker::new(Content::Stream, reader))
    }

    fn new(content: Content, reader: Option<Reader>) -> Unpacker {
        Unpacker {
            content,
            input: Vec::new(),
            at: 0,
            offset: 0,
            reader,
            frames: Frames::default(),
            block: Vec::new(),
        }
    }

    /// Adds the next bytes.
    pub fn feed(&mut self, bytes: &[u8]) {
        self.input.drain(..mem::take(&mut self.at));
        self.input.extend_from_slice(bytes);
    }

    /// Reads a header, a block or the end of a frame, and appends what it holds. False if that needs more bytes.
    pub fn unpack(&mut self, out: &mut Vec<u8>) -> Result<bool, Damaged> {
        let (input, frames, block) = (&self.input[self.at..], &mut self.frames, &mut self.block);
        let step = match &mut self.reader {
            Some(Reader::Lz4(lz4)) => lz4.step(input, frames, block),
            Some(Reader::Zstd(zstd)) => zstd.step(input, self.content, frames, block),
            None => {
                let Some(envelope) = input.first_chunk::<ENVELOPE_BYTES>() else {
                    return Ok(false);
                };
                let is_it = |codec: &Codec| codec.envelope(self.content) == *envelope;
                self.reader = Some(match Codec::ALL.into_iter().find(is_it) {
                    Some(Codec::Lz4) => Reader::Lz4(Lz4::default()),
                    Some(Codec::Zstd) => Reader::Zstd(Zstd::new()),
                    None => return Err(Damaged("Unknown version, codec or kind of a VCS file")),
                });
                Ok(Step {
                    read: ENVELOPE_BYTES,
                    written: 0,
                })
            }
        };
        let Step { read, written } = match step {
            Ok(step) => step,
            Err(Stop::Incomplete) => return Ok(false),
            Err(Stop::Damaged) => return Err(Damaged("The compressed data is damaged")),
        };
        out.extend_from_slice(&self.block[..written]);
        self.at += read;
        self.offset += read as u64;
        Ok(read + written > 0)
    }

    pub(crate) fn is_in_frame(&self) -> bool {
        self.frames.is_open
    }

    /// Whether all frames have checksums. They are always verified.
    pub(crate) fn has_checksums(&self) -> bool {
        !self.frames.lack_checksum
    }

    /// Offset of the first unconsumed byte.
    pub(crate) fn offset(&self) -> u64 {
        self.offset
    }

    /// The number of unconsumed bytes.
    pub(crate) fn available(&self) -> usize {
        self.input.len() - self.at
    }

    /// Takes the unconsumed bytes.
    pub(crate) fn take_rest(&mut self) -> Vec<u8> {
        self.input.split_off(self.at)
    }
}

impl fmt::Debug for Unpacker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Unpacker at {}", self.offset)
    }
}

/// Gives zstd no more bytes than it asks for, so that it returns one block at a time.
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
        content: Content,
        frames: &mut Frames,
        block: &mut Vec<u8>,
    ) -> Result<Step, Stop> {
        // With a block, zstd asks for the header of the next. In a stream that comes only with the next write.
        let len = match content {
            Content::Stream if frames.is_open => self.wanted.min(input.len().max(1)),
            _ => self.wanted,
        };
        let input = input.get(..len).ok_or(Stop::Incomplete)?;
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
