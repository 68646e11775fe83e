//! Counts replies, RESP2 and RESP3, without building their values. Only the texts of errors are looked at.

use reprise_resp::ProtocolError::{self, Malformed};
use reprise_resp::{Aggregate, Blob, Head, Scalar};

/// Of longer lines and errors only the beginning is kept.
const KEPT_BYTES: usize = 4 << 10;

/// Finds the ends of replies that arrive in any pieces, in constant memory.
#[derive(Default)]
pub struct ReplyCounter {
    /// The part of a line that has arrived.
    line: Vec<u8>,
    /// The bytes that a string still has; an empty line follows them.
    string: Option<usize>,
    /// The elements that the reply still has, at all depths together; 0 between replies.
    missing: u64,
    /// What the reply is; `None` until the attributes before it are over.
    kind: Option<Kind>,
    error: Vec<u8>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    Error,
    /// Answers no request.
    Push,
    Value,
}

impl ReplyCounter {
    /// Returns how many replies end in these bytes. Those that are errors are also passed to `on_error`.
    pub fn count<E: From<ProtocolError>>(
        &mut self,
        mut bytes: &[u8],
        mut on_error: impl FnMut(&[u8]) -> Result<(), E>,
    ) -> Result<u64, E> {
        let mut replies = 0;
        while !bytes.is_empty() {
            if !self.advance(&mut bytes)? || self.missing > 0 || self.string.is_some() {
                continue;
            }
            let kind = self.kind.take();
            if kind == Some(Kind::Error) {
                on_error(&self.error)?;
            }
            replies += u64::from(kind != Some(Kind::Push));
        }
        Ok(replies)
    }

    /// Whether the first line of a reply has come, but not its last.
    pub(crate) fn is_inside_reply(&self) -> bool {
        matches!(self.kind, Some(Kind::Error | Kind::Value))
    }

    /// Consumes some bytes. Returns whether they end a line.
    fn advance(&mut self, bytes: &mut &[u8]) -> Result<bool, ProtocolError> {
        match (self.string, bytes[0]) {
            (Some(left @ 1..), _) => {
                let (part, rest) = bytes.split_at(left.min(bytes.len()));
                if self.kind == Some(Kind::Error) {
                    keep(&mut self.error, part);
                }
                (self.string, *bytes) = (Some(left - part.len()), rest);
                return Ok(false);
            }
            (None, first) if self.line.is_empty() => Head::check_type(first)?,
            _ => {}
        }
        // Nearly all lines have a few bytes, for which this is faster than memchr.
        let Some(end) = bytes.iter().position(|&byte| byte == b'\n') else {
            keep(&mut self.line, std::mem::take(bytes));
            return Ok(false);
        };
        let line = &bytes[..end];
        *bytes = &bytes[end + 1..];
        if self.line.is_empty() {
            self.end_line(line)?;
        } else {
            let mut whole = std::mem::take(&mut self.line);
            keep(&mut whole, line);
            self.end_line(&whole)?;
            whole.clear();
            self.line = whole;
        }
        Ok(true)
    }

    fn end_line(&mut self, line: &[u8]) -> Result<(), ProtocolError> {
        match (self.string.take(), line) {
            (Some(_), b"\r") => Ok(()),
            (Some(_), _) => Err(Malformed("string")),
            (None, _) => self.element(Head::parse(line)?),
        }
    }

    fn element(&mut self, head: Head<'_>) -> Result<(), ProtocolError> {
        self.missing = self.missing.saturating_sub(1);
        if self.kind.is_none() && self.missing == 0 {
            self.begin_reply(head);
        }
        let elements = match head {
            Head::Scalar(_) => 0,
            Head::Blob(_, len) => {
                self.string = Some(len);
                0
            }
            Head::Aggregate(_, len) => len as u64,
            // The element that the attribute describes is still to come.
            Head::Attribute(len) => len as u64 + 1,
        };
        self.missing = (self.missing.checked_add(elements)).ok_or(Malformed("length"))?;
        Ok(())
    }

    fn begin_reply(&mut self, head: Head<'_>) {
        self.error.clear();
        if let Head::Scalar(Scalar::Error(text)) = head {
            keep(&mut self.error, text);
        }
        self.kind = match head {
            Head::Attribute(_) => None,
            Head::Scalar(Scalar::Error(_)) | Head::Blob(Blob::Error, _) => Some(Kind::Error),
            Head::Aggregate(Aggregate::Push, _) => Some(Kind::Push),
            _ => Some(Kind::Value),
        };
    }
}

/// Appends as much as there is room for, and always the last byte, which may be the CR of a line.
fn keep(kept: &mut Vec<u8>, bytes: &[u8]) {
    if let Some((last, others)) = bytes.split_last() {
        kept.truncate(KEPT_BYTES);
        kept.extend_from_slice(&others[..others.len().min(KEPT_BYTES - kept.len())]);
        kept.push(*last);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn count(bytes: &[u8], piece: usize) -> Result<(u64, Vec<String>), ProtocolError> {
        let (mut counter, mut replies, mut errors) = (ReplyCounter::default(), 0, Vec::new());
        for piece in bytes.chunks(piece) {
            replies += counter.count(piece, |error| {
                errors.push(String::from_utf8_lossy(error).into_owned());
                Ok::<(), ProtocolError>(())
            })?;
        }
        Ok((replies, errors))
    }

    #[test]
    fn a_reply_counts_with_its_last_byte_in_any_pieces() {
        for reply in [
            "+OK\r\n",
            "$0\r\n\r\n",
            "$5\r\n\r\n-a\n\r\n",
            "$-1\r\n",
            "*-1\r\n",
            "*0\r\n",
            "*3\r\n*1\r\n-nested\r\n*0\r\n!1\r\nx\r\n",
            "%2\r\n_\r\n#t\r\n,1.5\r\n~1\r\n(12\r\n",
            "|1\r\n+a\r\n*1\r\n-b\r\n*1\r\n|0\r\n:1\r\n",
            ">2\r\n+invalidate\r\n*1\r\n$1\r\nk\r\n=6\r\ntxt:hi\r\n",
        ] {
            let twice = reply.repeat(2).into_bytes();
            for piece in 1..=twice.len() {
                assert_eq!(count(&twice, piece), Ok((2, vec![])), "{reply:?}");
                let unfinished = &twice[..twice.len() - 1];
                assert_eq!(count(unfinished, piece), Ok((1, vec![])), "{reply:?}");
            }
        }
    }

    #[test]
    fn errors_are_passed_on_in_any_pieces() {
        let bytes = b"-ERR a\r\n:1\r\n!5\r\nERR\nb\r\n|1\r\n+k\r\n+v\r\n-ERR c\r\n";
        let errors = ["ERR a", "ERR\nb", "ERR c"].map(String::from).to_vec();
        for piece in 1..=bytes.len() {
            assert_eq!(count(bytes, piece), Ok((4, errors.clone())));
        }
    }

    #[test]
    fn long_lines_are_not_kept() {
        let bytes = format!("-{}\r\n", "e".repeat(3 * KEPT_BYTES));
        for piece in [1, 1_000, bytes.len() - 1, bytes.len()] {
            let (replies, errors) = count(bytes.as_bytes(), piece).unwrap();
            assert!(replies == 1 && errors[0].len() <= KEPT_BYTES + 1);
        }
    }

    #[test]
    fn what_is_no_reply_is_refused() {
        assert_eq!(count(b"H", 1), Err(ProtocolError::Type(b'H')));
        let overflow = "%999999999999999999\r\n".repeat(10);
        for bytes in ["$-2\r\n", "*\r\n", "$1\r\nab\r\n", "+a\n", &overflow] {
            for piece in [1, 100] {
                let result = count(bytes.as_bytes(), piece);
                assert!(matches!(result, Err(Malformed(_))), "{bytes:?}");
            }
        }
    }
}
