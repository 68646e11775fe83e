//! Replies of servers and other sentinels, in RESP2.
//!
//! ```text
//! reply := '+' text CRLF | '-' text CRLF | ':' integer CRLF
//!        | '$' length CRLF bytes CRLF | '$-1' CRLF
//!        | '*' count CRLF reply* | '*-1' CRLF
//! ```

use alloc::vec::Vec;
use reprise_base::value::number::parse_i64;

/// A reply.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reply {
    /// `+OK`.
    Status(Vec<u8>),
    /// `-ERR …`.
    Error(Vec<u8>),
    /// An integer.
    Integer(i64),
    /// A string.
    Bulk(Vec<u8>),
    /// No string, or no array.
    Null,
    /// An array.
    Array(Vec<Reply>),
}

/// The peer does not speak RESP2, or sends more than any server does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Invalid;

/// Longest string: INFO of a server with very many replicas and clients.
const BULK_MAX: i64 = 64 << 20;
/// Longest line.
const LINE_MAX: usize = 64 << 10;
/// Most elements of an array, and how deeply arrays may contain others.
const ELEMENTS_MAX: i64 = 1024;
const DEPTH_MAX: usize = 4;

/// The first reply and its length; `None` if it is not complete.
pub fn parse(bytes: &[u8]) -> Result<Option<(Reply, usize)>, Invalid> {
    parse_at(bytes, 0, DEPTH_MAX)
}

fn parse_at(bytes: &[u8], at: usize, depth: usize) -> Result<Option<(Reply, usize)>, Invalid> {
    let rest = &bytes[at..];
    let Some(end) = memchr::memchr(b'\n', &rest[..rest.len().min(LINE_MAX)]) else {
        return match rest.len() < LINE_MAX {
            true => Ok(None),
            false => Err(Invalid),
        };
    };
    let line = rest[..end].strip_suffix(b"\r").ok_or(Invalid)?;
    let (kind, text) = line.split_first().ok_or(Invalid)?;
    let next = at + end + 1;
    let number = || parse_i64(text).ok_or(Invalid);
    let reply = match kind {
        b'+' => Reply::Status(text.to_vec()),
        b'-' => Reply::Error(text.to_vec()),
        b':' => Reply::Integer(number()?),
        b'$' => return parse_bulk(bytes, next, number()?),
        b'*' => return parse_array(bytes, next, number()?, depth),
        _ => return Err(Invalid),
    };
    Ok(Some((reply, next)))
}

fn parse_bulk(bytes: &[u8], at: usize, len: i64) -> Result<Option<(Reply, usize)>, Invalid> {
    match len {
        -1 => return Ok(Some((Reply::Null, at))),
        0..=BULK_MAX => {}
        _ => return Err(Invalid),
    }
    let end = at + len as usize;
    match bytes.get(end..end + 2) {
        None => Ok(None),
        Some(b"\r\n") => Ok(Some((Reply::Bulk(bytes[at..end].to_vec()), end + 2))),
        Some(_) => Err(Invalid),
    }
}

fn parse_array(
    bytes: &[u8],
    mut at: usize,
    len: i64,
    depth: usize,
) -> Result<Option<(Reply, usize)>, Invalid> {
    match len {
        -1 => return Ok(Some((Reply::Null, at))),
        0..=ELEMENTS_MAX if depth > 0 => {}
        _ => return Err(Invalid),
    }
    let mut elements = Vec::new();
    for _ in 0..len {
        let Some((element, next)) = parse_at(bytes, at, depth - 1)? else {
            return Ok(None);
        };
        elements.push(element);
        at = next;
    }
    Ok(Some((Reply::Array(elements), at)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replies_are_parsed_whole_or_not_at_all() {
        let text = b"*4\r\n:1\r\n$1\r\n*\r\n*-1\r\n-ERR no\r\n";
        let expected = Reply::Array(Vec::from([
            Reply::Integer(1),
            Reply::Bulk(b"*".to_vec()),
            Reply::Null,
            Reply::Error(b"ERR no".to_vec()),
        ]));
        assert_eq!(parse(text), Ok(Some((expected, text.len()))));
        for end in 0..text.len() {
            assert_eq!(parse(&text[..end]), Ok(None), "{end}");
        }
    }

    #[test]
    fn other_protocols_and_excessive_lengths_are_refused() {
        let nested = b"*1\r\n".repeat(DEPTH_MAX + 1);
        for text in [
            b"HTTP/1.1 200 OK\r\n".as_slice(),
            b"\r\n",
            b"+OK\n",
            b"$99999999999\r\n",
            b"$-2\r\n",
            b"*2000\r\n",
            b"$1\r\nabc",
            &nested,
            &b"+".repeat(LINE_MAX),
        ] {
            assert_eq!(parse(text), Err(Invalid), "{}", text.escape_ascii());
        }
    }
}
