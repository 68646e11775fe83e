//! Replies of other servers, in RESP2 or RESP3: where each ends, and what simple ones say. They stay bytes, so that
//! they can be passed on to a client as they are.

use alloc::vec::Vec;

use crate::value::number::parse_i64;

/// The longest line: a status, an error or a number.
const LINE_MAX: usize = 1 << 20;

/// The peer does not speak RESP.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct InvalidReply;

/// Finds the end of a reply that arrives in pieces, and reads no piece twice.
#[derive(Clone, Copy, Debug, Default)]
pub struct ReplyFramer {
    /// The bytes before this one are complete elements, or heads of aggregates.
    at: usize,
    /// How many elements have to follow, besides the next one.
    further: u64,
}

impl ReplyFramer {
    /// The length of the reply at the start of `bytes`, once it is complete. Until then, call it again with the same
    /// bytes and more.
    pub fn frame(&mut self, bytes: &[u8]) -> Result<Option<usize>, InvalidReply> {
        loop {
            let Some((len, children)) = head(&bytes[self.at..])? else {
                return Ok(None);
            };
            self.at += len;
            match self.further.saturating_add(children).checked_sub(1) {
                Some(further) => self.further = further,
                None => return Ok(Some(core::mem::take(self).at)),
            }
        }
    }
}

/// The length of the first element without its children, and their number.
fn head(bytes: &[u8]) -> Result<Option<(usize, u64)>, InvalidReply> {
    let Some(end) = memchr::memchr(b'\n', &bytes[..bytes.len().min(LINE_MAX)]) else {
        return match bytes.len() < LINE_MAX {
            true => Ok(None),
            false => Err(InvalidReply),
        };
    };
    let line = bytes[..end].strip_suffix(b"\r").ok_or(InvalidReply)?;
    let (kind, text) = line.split_first().ok_or(InvalidReply)?;
    let count = || {
        let count = parse_i64(text).and_then(|n| u64::try_from(n).ok());
        count.ok_or(InvalidReply)
    };
    let next = end + 1;
    Ok(Some(match kind {
        b'+' | b'-' | b':' | b'_' | b',' | b'#' | b'(' => (next, 0),
        b'$' | b'*' if text == b"-1" => (next, 0),
        b'$' | b'=' | b'!' => {
            let len = usize::try_from(count()?).map_err(|_| InvalidReply)?;
            match bytes[next..].get(len..len.saturating_add(2)) {
                None => return Ok(None),
                Some(b"\r\n") => (next + len + 2, 0),
                Some(_) => return Err(InvalidReply),
            }
        }
        b'*' | b'~' | b'>' => (next, count()?),
        b'%' => (next, count()? * 2),
        b'|' => (next, count()? * 2 + 1),
        _ => return Err(InvalidReply),
    }))
}

/// A complete reply.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RawReply<'a>(pub &'a [u8]);

impl<'a> RawReply<'a> {
    fn line(self, kind: u8) -> Option<&'a [u8]> {
        self.0.strip_prefix(&[kind])?.strip_suffix(b"\r\n")
    }

    /// What follows the first line.
    fn body(self) -> &'a [u8] {
        let end = memchr::memchr(b'\n', self.0);
        end.map_or(&[], |end| &self.0[end + 1..])
    }

    /// The text of an error.
    pub fn error(self) -> Option<&'a [u8]> {
        self.line(b'-')
    }

    /// The value of an integer.
    pub fn integer(self) -> Option<i64> {
        self.line(b':').and_then(parse_i64)
    }

    /// The text of a status or a string.
    pub fn text(self) -> Option<&'a [u8]> {
        match self.0.first()? {
            b'$' => self.body().strip_suffix(b"\r\n"),
            _ => self.line(b'+'),
        }
    }

    /// The elements of an array; none of any other reply.
    pub fn elements(self) -> Vec<RawReply<'a>> {
        let body = if self.0.starts_with(b"*") {
            self.body()
        } else {
            &[]
        };
        RawReply::all_in(body).collect()
    }

    /// The complete replies, or requests, that follow each other in these bytes.
    pub fn all_in(mut bytes: &'a [u8]) -> impl Iterator<Item = RawReply<'a>> {
        core::iter::from_fn(move || {
            let len = ReplyFramer::default().frame(bytes).ok()??;
            bytes.split_off(..len).map(RawReply)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reply_ends_in_the_same_place_however_it_arrives() {
        let reply = b"*5\r\n%1\r\n+a\r\n~2\r\n_\r\n,1.5\r\n*0\r\n*-1\r\n$3\r\n\r\n*\r\n|1\r\n+k\r\n:1\r\n#t\r\n";
        let bytes = [&reply[..], b"+next\r\n"].concat();
        let mut framer = ReplyFramer::default();
        for end in 0..reply.len() {
            assert_eq!(framer.frame(&bytes[..end]), Ok(None), "{end}");
        }
        assert_eq!(framer.frame(&bytes), Ok(Some(reply.len())));
        assert_eq!(framer.frame(&bytes[reply.len()..]), Ok(Some(7)));
        let elements = RawReply(reply).elements();
        assert_eq!(elements.len(), 5);
        assert_eq!(elements[3].text(), Some(&b"\r\n*"[..]));
    }

    #[test]
    fn other_protocols_are_refused() {
        let long = b"+".repeat(LINE_MAX);
        let texts: [&[u8]; 6] = [
            b"HTTP/1.1 200 OK\r\n",
            b"\r\n",
            b"+OK\n",
            b"$-2\r\n",
            b"$1\r\nabc",
            &long,
        ];
        for text in texts {
            assert_eq!(ReplyFramer::default().frame(text), Err(InvalidReply));
        }
        let huge = b"%9223372036854775807\r\n%9223372036854775807\r\n$9223372036854775807\r\n";
        assert_eq!(ReplyFramer::default().frame(huge), Ok(None));
    }
}
