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
            let Some(head) = ReplyHead::parse(&bytes[self.at..], LINE_MAX)? else {
                return Ok(None);
            };
            let Some(len) = head.element_len()? else {
                return Ok(None);
            };
            self.at += len;
            match self.further.saturating_add(head.children()).checked_sub(1) {
                Some(further) => self.further = further,
                None => return Ok(Some(core::mem::take(self).at)),
            }
        }
    }
}

/// The line with which an element of a reply begins.
#[derive(Clone, Copy, Debug)]
pub struct ReplyHead<'a> {
    /// The first byte.
    pub kind: u8,
    /// The rest of the line.
    pub text: &'a [u8],
    /// The length that a string or an aggregate announces, unless it is null.
    pub count: Option<u64>,
    /// What has arrived after the line.
    rest: &'a [u8],
}

impl<'a> ReplyHead<'a> {
    /// The line at the start of `bytes`, once it is complete. It may have up to `line_max` bytes.
    pub fn parse(bytes: &'a [u8], line_max: usize) -> Result<Option<ReplyHead<'a>>, InvalidReply> {
        let Some(end) = memchr::memchr(b'\n', &bytes[..bytes.len().min(line_max)]) else {
            return match bytes.len() < line_max {
                true => Ok(None),
                false => Err(InvalidReply),
            };
        };
        let [kind, ref text @ .., b'\r'] = bytes[..end] else {
            return Err(InvalidReply);
        };
        let count = match kind {
            b'+' | b'-' | b':' | b'_' | b',' | b'#' | b'(' => None,
            b'$' | b'*' if text == b"-1" => None,
            b'$' | b'=' | b'!' | b'*' | b'~' | b'>' | b'%' | b'|' => {
                let count = parse_i64(text).and_then(|n| u64::try_from(n).ok());
                Some(count.ok_or(InvalidReply)?)
            }
            _ => return Err(InvalidReply),
        };
        let rest = &bytes[end + 1..];
        Ok(Some(ReplyHead {
            kind,
            text,
            count,
            rest,
        }))
    }

    /// The length of the element without its children, once enough has arrived to tell.
    pub fn element_len(&self) -> Result<Option<usize>, InvalidReply> {
        let line_len = self.text.len() + 3;
        let (b'$' | b'=' | b'!', Some(len)) = (self.kind, self.count) else {
            return Ok(Some(line_len));
        };
        let len = usize::try_from(len).map_err(|_| InvalidReply)?;
        match self.rest.get(len..len.saturating_add(2)) {
            None => Ok(None),
            Some(b"\r\n") => Ok(Some(line_len + len + 2)),
            Some(_) => Err(InvalidReply),
        }
    }

    /// How many elements follow as a part of this one.
    pub fn children(&self) -> u64 {
        match (self.kind, self.count) {
            (b'*' | b'~' | b'>', Some(count)) => count,
            (b'%', Some(count)) => count * 2,
            (b'|', Some(count)) => count * 2 + 1,
            _ => 0,
        }
    }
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
        self.bulk().or_else(|| self.status())
    }

    /// The text of a status.
    pub fn status(self) -> Option<&'a [u8]> {
        self.line(b'+')
    }

    /// The bytes of a string.
    pub fn bulk(self) -> Option<&'a [u8]> {
        (self.0.starts_with(b"$")).then(|| self.body().strip_suffix(b"\r\n"))?
    }

    /// The elements of an array; none of any other reply.
    pub fn elements(self) -> Vec<RawReply<'a>> {
        self.array().unwrap_or_default()
    }

    /// The elements of an array that is not null.
    pub fn array(self) -> Option<Vec<RawReply<'a>>> {
        let is_array = self.0.starts_with(b"*") && !self.0.starts_with(b"*-");
        is_array.then(|| RawReply::all_in(self.body()).collect())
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
