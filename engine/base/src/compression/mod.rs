//! Compressed snapshots and replication streams.
//!
//! ```text
//! Valkey's       "VCS" version:1 codec:u8 0 content:u8 frame…      codec: 1 LZ4, 2 zstd; content: 1 snapshot, 2 stream
//! Redis's        frame…                                            zstd, and only the stream
//! ```
//!
//! The frames of a snapshot hold an ordinary one, perhaps without its checksum; they have their own, unless `rdbchecksum` was
//! off. The last frame of a stream need not end.
//!
//! Source: what Valkey 9.2 and Redis 8.12 write.

mod lz4;
mod pack;
mod unpack;

pub use pack::Packer;
pub use unpack::{Damaged, Unpacker};

/// The beginning of Valkey's envelope.
pub(crate) const MAGIC: &[u8] = b"VCS";
const ENVELOPE_BYTES: usize = 7;

/// The highest level of zstd.
const LEVEL_MAX: u8 = 22;

/// A codec of Valkey's, the weaker first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Codec {
    /// LZ4.
    Lz4 = 1,
    /// Zstandard.
    Zstd = 2,
}

impl Codec {
    /// All, the weaker first.
    pub const ALL: [Codec; 2] = [Codec::Lz4, Codec::Zstd];

    /// Its name in directives, capabilities and INFO.
    pub fn name(self) -> &'static str {
        match self {
            Codec::Lz4 => "lz4",
            Codec::Zstd => "zstd",
        }
    }

    /// The codec with this name, in any case.
    pub fn named(name: &[u8]) -> Option<Codec> {
        (Codec::ALL.into_iter()).find(|it| name.eq_ignore_ascii_case(it.name().as_bytes()))
    }

    fn envelope(self, content: Content) -> [u8; ENVELOPE_BYTES] {
        [b'V', b'C', b'S', 1, self as u8, 0, content as u8]
    }
}

/// What is compressed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Content {
    /// A snapshot.
    Snapshot = 1,
    /// The replication stream.
    Stream = 2,
}

/// A value of `repl-compression`, or what two servers have agreed on.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Compression {
    /// None.
    #[default]
    Off,
    /// In Redis's way: zstd at this level.
    Level(u8),
    /// In Valkey's way.
    Codec(Codec),
}

impl Compression {
    /// Parses a value of `repl-compression`.
    pub fn parse(text: &[u8]) -> Option<Compression> {
        match &text.to_ascii_lowercase()[..] {
            b"no" | b"0" => Some(Compression::Off),
            b"yes" => Some(Compression::Codec(Codec::Lz4)),
            name => Codec::named(name).map(Compression::Codec).or_else(|| {
                let level = u8::try_from(crate::value::number::parse_i64(name)?).ok()?;
                (level <= LEVEL_MAX).then_some(Compression::Level(level))
            }),
        }
    }

    /// The codec that it uses.
    pub fn codec(self) -> Option<Codec> {
        match self {
            Compression::Off => None,
            Compression::Level(_) => Some(Codec::Zstd),
            Compression::Codec(codec) => Some(codec),
        }
    }
}

/// What a codec tells about the frames so far.
#[derive(Default)]
struct Frames {
    /// The last one has not ended.
    is_open: bool,
    /// One has no checksum.
    lack_checksum: bool,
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

#[cfg(test)]
mod tests;
