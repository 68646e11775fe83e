//! Finds the end of a request.

use alloc::vec::Vec;

use super::binary::{self, HEADER, Header, Packet, REQUEST_MAGIC};
use super::number;
use super::request::{Words, words};
use crate::resp::Partial;

/// The longest line, and the longest one of a request for many keys, in bytes.
const LINE_MAX: usize = 2048;
const KEYS_LINE_MAX: usize = 2 << 20;

/// The longest block before a client has authenticated.
const UNAUTHENTICATED_BLOCK_MAX: usize = 16 << 10;

/// The protocol of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Dialect {
    /// The text protocol, with the meta commands.
    Text,
    /// The binary protocol.
    Binary,
}

impl Dialect {
    /// The dialect of a connection which begins with this byte.
    pub fn of(first: u8) -> Dialect {
        match first {
            REQUEST_MAGIC => Dialect::Binary,
            _ => Dialect::Text,
        }
    }
}

/// Limits for a client's requests.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// The longest block, in bytes.
    pub block: usize,
    /// Whether the client has not authenticated yet.
    pub unauthenticated: bool,
}

/// The beginning of a connection's bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Frame {
    /// A request of the text protocol.
    Whole {
        /// The length of its line, with the line's end. What follows is its block, with two more bytes.
        line: u32,
    },
    /// The line of a request whose block is too long.
    Oversized {
        /// The number of bytes that follow, and are to be skipped.
        skip: u32,
    },
    /// A line is too long: the connection must be closed.
    LongLine,
    /// A request of the binary protocol.
    Packet {
        /// If the value is too long: the number of bytes that follow, and are to be skipped.
        skip: u32,
    },
    /// The bytes are not in the connection's protocol: the connection must be closed.
    Foreign,
}

impl Frame {
    /// How many bytes after it are to be skipped.
    pub fn skip(self) -> u32 {
        match self {
            Frame::Oversized { skip } | Frame::Packet { skip } => skip,
            Frame::Whole { .. } | Frame::LongLine | Frame::Foreign => 0,
        }
    }

    /// The key of most requests.
    pub fn key(self, bytes: &[u8]) -> Option<&[u8]> {
        match self {
            Frame::Whole { line } => words(&bytes[..line as usize]).nth(1),
            Frame::Packet { .. } => Packet::parse(bytes).map(|packet| packet.key),
            Frame::Oversized { .. } | Frame::LongLine | Frame::Foreign => None,
        }
    }

    /// What logs show of a request. That is never its value, which may be a password.
    pub fn shown(self, bytes: &[u8]) -> Option<Words<'_>> {
        match self {
            Frame::Whole { line } => Some(words(&bytes[..line as usize]).collect()),
            Frame::Packet { .. } => Packet::parse(bytes)
                .map(|packet| Words::from(&[packet.name().as_bytes(), packet.key])),
            Frame::Oversized { .. } | Frame::LongLine | Frame::Foreign => None,
        }
    }
}

/// The requests of a datagram as all that a connection sends: with a last one that closes it without a reply. `None` if
/// one of them is incomplete.
pub fn whole_conversation(requests: &[u8]) -> Option<Vec<u8>> {
    let dialect = Dialect::of(*requests.first()?);
    let limits = Limits {
        block: usize::MAX,
        unauthenticated: false,
    };
    let mut rest = requests;
    while !rest.is_empty() {
        rest = &rest[frame(dialect, rest, &mut Partial::default(), &limits)?.0..];
    }
    Some(match dialect {
        Dialect::Text => [requests, b"quit\r\n"].concat(),
        Dialect::Binary => [requests, &binary::QUIT].concat(),
    })
}

/// The frame at the start of `bytes` with its length; `None` if more bytes are needed. Then call again with the same
/// `partial`.
pub fn frame(
    dialect: Dialect,
    bytes: &[u8],
    partial: &mut Partial,
    limits: &Limits,
) -> Option<(usize, Frame)> {
    match (dialect, *bytes.first()? == REQUEST_MAGIC) {
        (Dialect::Text, false) => text_frame(bytes, partial, limits),
        (Dialect::Binary, true) => binary_frame(bytes, partial, limits),
        _ => Some((bytes.len(), Frame::Foreign)),
    }
}

fn binary_frame(bytes: &[u8], partial: &mut Partial, limits: &Limits) -> Option<(usize, Frame)> {
    *partial = Partial::default();
    let (before_value, value) = Header::read(bytes)?.lengths().unwrap_or((HEADER, 0));
    let is_oversized =
        value > limits.block || limits.unauthenticated && value > UNAUTHENTICATED_BLOCK_MAX;
    let skip = if is_oversized { value } else { 0 };
    let len = before_value + value - skip;
    if bytes.len() < len {
        *partial = Partial::waiting(HEADER - 1, len - HEADER);
        return None;
    }
    Some((len, Frame::Packet { skip: skip as u32 }))
}

fn text_frame(bytes: &[u8], partial: &mut Partial, limits: &Limits) -> Option<(usize, Frame)> {
    let many_keys = [&b"get "[..], b"gets ", b"gat ", b"gats "];
    let most = match many_keys.iter().any(|name| bytes.starts_with(name)) {
        true if !limits.unauthenticated => KEYS_LINE_MAX,
        _ => LINE_MAX,
    };
    let (searched, head) = (partial.searched(), &bytes[..bytes.len().min(most)]);
    *partial = Partial::default();
    let Some(end) = memchr::memchr(b'\n', head.get(searched..).unwrap_or_default()) else {
        if head.len() == most {
            return Some((bytes.len(), Frame::LongLine));
        }
        *partial = Partial::waiting(head.len(), 0);
        return None;
    };
    let line = searched + end + 1;
    let whole = Frame::Whole { line: line as u32 };
    let Some(block) = block_length(&bytes[..line]) else {
        return Some((line, whole));
    };
    if limits.unauthenticated && block > UNAUTHENTICATED_BLOCK_MAX {
        return Some((line, Frame::Oversized { skip: 0 }));
    }
    if block > limits.block {
        let skip = block as u32 + 2;
        return Some((line, Frame::Oversized { skip }));
    }
    if bytes.len() < line + block + 2 {
        *partial = Partial::waiting(line - 1, block + 2);
        return None;
    }
    Some((line + block + 2, whole))
}

/// The length of the block that a line announces.
pub(super) fn block_length(line: &[u8]) -> Option<usize> {
    let mut words = words(line);
    let before = match words.next()? {
        b"set" | b"add" | b"replace" | b"append" | b"prepend" | b"cas" => 3,
        b"ms" => 1,
        _ => return None,
    };
    usize::try_from(number::<i32>(words.nth(before)?)?).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIMITS: Limits = Limits {
        block: 4,
        unauthenticated: false,
    };

    /// Offers one more byte at a time.
    fn first(bytes: &[u8]) -> Option<(usize, Frame)> {
        let mut partial = Partial::default();
        (0..=bytes.len()).find_map(|len| frame(Dialect::Text, &bytes[..len], &mut partial, &LIMITS))
    }

    #[test]
    fn a_block_belongs_to_its_line() {
        let whole = |len, line| Some((len, Frame::Whole { line }));
        assert_eq!(first(b"get a\nget"), whole(6, 6));
        assert_eq!(first(b"set k 0 0 2\r\n\r\n\r\nget"), whole(17, 13));
        assert_eq!(first(b"ms k 0\r\n\r\n"), whole(10, 8));
        assert_eq!(first(b"set k 0 0 -1\r\n"), whole(14, 14));
        assert_eq!(first(b"ms k 4\r\nabcd\r"), None);
        assert_eq!(
            first(b"ms k 5\r\n"),
            Some((8, Frame::Oversized { skip: 7 }))
        );
    }

    #[test]
    fn only_lines_with_many_keys_may_be_long() {
        let line = |name: &[u8]| [name, &b" key".repeat(1000), b"\r\n"].concat();
        assert_eq!(first(&line(b"mg")), Some((LINE_MAX, Frame::LongLine)));
        assert_eq!(
            first(&line(b"get")),
            Some((4005, Frame::Whole { line: 4005 }))
        );
    }
}
