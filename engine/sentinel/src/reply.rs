//! Which replies a sentinel takes from servers and other sentinels: RESP2, and no more than any server sends.

use reprise_base::resp::{InvalidReply, RawReply, ReplyHead};
use reprise_value::number::parse_i64;

/// Longest string: INFO of a server with very many replicas and clients.
const BULK_MAX: u64 = 64 << 20;
/// Longest line.
const LINE_MAX: usize = 64 << 10;
/// Most elements of an array, and how deeply arrays may contain others.
const ELEMENTS_MAX: u64 = 1024;
const DEPTH_MAX: usize = 4;

/// The first reply; `None` if it is not complete.
pub(crate) fn parse(bytes: &[u8]) -> Result<Option<RawReply<'_>>, InvalidReply> {
    Ok(end_of(bytes, 0, DEPTH_MAX)?.map(|end| RawReply(&bytes[..end])))
}

/// The end of the element that begins at byte `at`. It may nest `depth` arrays.
fn end_of(bytes: &[u8], at: usize, depth: usize) -> Result<Option<usize>, InvalidReply> {
    let Some(head) = ReplyHead::parse(&bytes[at..], LINE_MAX)? else {
        return Ok(None);
    };
    match (head.kind, head.count) {
        (b'+' | b'-' | b'$' | b'*', None) | (b'$', Some(..=BULK_MAX)) => {}
        (b':', _) if parse_i64(head.text).is_some() => {}
        (b'*', Some(..=ELEMENTS_MAX)) if depth > 0 => {}
        _ => return Err(InvalidReply),
    }
    let mut end = head.element_len()?.map(|len| at + len);
    for _ in 0..head.children() {
        let Some(at) = end else { break };
        end = end_of(bytes, at, depth - 1)?;
    }
    Ok(end)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replies_are_parsed_whole_or_not_at_all() {
        let text = b"*4\r\n:1\r\n$1\r\n*\r\n*-1\r\n-ERR no\r\n";
        let followed = [&text[..], b"+next\r\n"].concat();
        assert_eq!(parse(&followed), Ok(Some(RawReply(text))));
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
            b":x\r\n",
            b"*1\r\n_\r\n",
            b"%0\r\n",
            b"$1\r\nabc",
            &nested,
            &b"+".repeat(LINE_MAX),
        ] {
            assert_eq!(parse(text), Err(InvalidReply), "{}", text.escape_ascii());
        }
    }
}
