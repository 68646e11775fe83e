//! Packs a snapshot or a stream into one frame, whose later blocks refer to the earlier ones.

use super::lz4::Lz4;
use super::{Codec, Compression, Content};
use alloc::vec::Vec;
use core::{fmt, mem};
use zstd_safe::zstd_sys::ZSTD_EndDirective::{self, ZSTD_e_end, ZSTD_e_flush};
use zstd_safe::{CCtx, CParameter, InBuffer, OutBuffer};

/// Zstd sizes its window and tables as for this many bytes. Otherwise its highest level would take 800 MB for each replica.
const ZSTD_HISTORY_BYTES: u32 = 1 << 20;

/// Compresses bytes piece by piece.
pub struct Packer {
    /// What precedes the first block.
    head: Vec<u8>,
    writer: Writer,
}

enum Writer {
    Lz4(Lz4),
    Zstd(CCtx<'static>),
}

impl Packer {
    /// `None` if this content is sent as it is.
    pub fn new(compression: Compression, content: Content) -> Option<Packer> {
        let (mut head, codec, level) = match (compression, content) {
            (Compression::Off, _) | (Compression::Level(_), Content::Snapshot) => return None,
            (Compression::Level(level), Content::Stream) => (Vec::new(), Codec::Zstd, level.into()),
            (Compression::Codec(codec), _) => (
                codec.envelope(content).to_vec(),
                codec,
                zstd_safe::CLEVEL_DEFAULT,
            ),
        };
        let writer = match codec {
            Codec::Lz4 => Writer::Lz4(Lz4::write_header(&mut head)),
            Codec::Zstd => Writer::Zstd(zstd_context(level)),
        };
        Some(Packer { head, writer })
    }

    /// Packs the next bytes. Nothing is kept back: all of them can be unpacked from the result.
    pub fn pack(&mut self, plain: &[u8]) -> Vec<u8> {
        let mut out = mem::take(&mut self.head);
        match &mut self.writer {
            Writer::Lz4(lz4) => lz4.write_blocks(plain, &mut out),
            Writer::Zstd(context) => write_zstd(context, plain, ZSTD_e_flush, &mut out),
        }
        out
    }

    /// The end of the frame, with its checksum.
    pub fn finish(self) -> Vec<u8> {
        let mut out = self.head;
        match self.writer {
            Writer::Lz4(lz4) => lz4.write_end(&mut out),
            Writer::Zstd(mut context) => write_zstd(&mut context, &[], ZSTD_e_end, &mut out),
        }
        out
    }
}

impl fmt::Debug for Packer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Packer")
    }
}

fn zstd_context(level: i32) -> CCtx<'static> {
    let mut context = CCtx::create();
    for parameter in [
        CParameter::CompressionLevel(level),
        CParameter::ChecksumFlag(true),
        CParameter::SrcSizeHint(ZSTD_HISTORY_BYTES),
    ] {
        (context.set_parameter(parameter)).expect("the values are within zstd's bounds");
    }
    context
}

fn write_zstd(context: &mut CCtx<'_>, plain: &[u8], end: ZSTD_EndDirective, out: &mut Vec<u8>) {
    let mut from = InBuffer::around(plain);
    loop {
        let len = out.len();
        out.reserve(zstd_safe::compress_bound(plain.len() - from.pos()));
        let left = context.compress_stream2(&mut OutBuffer::around_pos(out, len), &mut from, end);
        if left.expect("zstd fails only without memory") == 0 {
            // (It may wait in a connection's output, which counts its length.)
            return out.shrink_to_fit();
        }
    }
}
