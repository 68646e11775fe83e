//! Builds replies from their elements.

use crate::{Aggregate, Head, MAX_DEPTH, ProtocolError, Scalar};

/// A type that holds replies.
pub trait FromReply: Sized {
    /// An element that contains no others.
    fn scalar(scalar: Scalar<'_>) -> Self;
    /// An element that contains these.
    fn aggregate(kind: Aggregate, items: Vec<Self>) -> Self;
}

/// The reply at the start of `bytes`, and its length; `None` if it is incomplete.
pub fn parse<V: FromReply>(bytes: &[u8]) -> Result<Option<(V, usize)>, ProtocolError> {
    let mut unread = bytes;
    let reply = Parser::default().next_reply(&mut unread)?;
    Ok(reply.map(|reply| (reply, bytes.len() - unread.len())))
}

/// Parses replies that arrive in any pieces. Its time and memory depend on what has arrived, not on the lengths that
/// are announced. Attributes are dropped.
#[derive(Debug)]
pub struct Parser<V> {
    /// How many of the unread bytes are known to have no line end.
    searched: usize,
    open: Vec<Open<V>>,
}

/// An aggregate whose elements are arriving.
#[derive(Debug)]
struct Open<V> {
    /// `None` for an attribute.
    kind: Option<Aggregate>,
    len: usize,
    items: Vec<V>,
}

enum Element<V> {
    Whole(V),
    Begins(Option<Aggregate>, usize),
}

impl<V> Default for Parser<V> {
    fn default() -> Parser<V> {
        Parser {
            searched: 0,
            open: Vec::new(),
        }
    }
}

impl<V: FromReply> Parser<V> {
    /// Takes elements off `unread` until they complete a reply. After `None`, call it again with what is left and more.
    pub fn next_reply(&mut self, unread: &mut &[u8]) -> Result<Option<V>, ProtocolError> {
        while let Some(element) = self.element(unread)? {
            match (element, self.open.last_mut()) {
                (Element::Whole(value), None) => return Ok(Some(value)),
                (Element::Whole(value), Some(open)) => open.items.push(value),
                (Element::Begins(kind, len), _) => self.begin(kind, len)?,
            }
            while let Some(full) = self.open.pop_if(|open| open.items.len() == open.len) {
                let value = full.kind.map(|kind| V::aggregate(kind, full.items));
                match self.open.last_mut() {
                    Some(outer) => outer.items.extend(value),
                    None if value.is_some() => return Ok(value),
                    None => {}
                }
            }
        }
        Ok(None)
    }

    fn begin(&mut self, kind: Option<Aggregate>, len: usize) -> Result<(), ProtocolError> {
        if self.open.len() == MAX_DEPTH {
            return Err(ProtocolError::TooDeep);
        }
        let items = Vec::new();
        self.open.push(Open { kind, len, items });
        Ok(())
    }

    fn element(&mut self, unread: &mut &[u8]) -> Result<Option<Element<V>>, ProtocolError> {
        let Some(&first) = unread.first() else {
            return Ok(None);
        };
        Head::check_type(first)?;
        let Some(more) = memchr::memchr(b'\n', &unread[self.searched..]) else {
            self.searched = unread.len();
            return Ok(None);
        };
        self.searched += more;
        let mut rest = &unread[self.searched + 1..];
        let element = match Head::parse(&unread[..self.searched])? {
            Head::Scalar(scalar) => Element::Whole(V::scalar(scalar)),
            Head::Blob(kind, len) => {
                let Some(body) = rest.split_off(..len + 2) else {
                    return Ok(None);
                };
                let scalar = kind.scalar(body);
                Element::Whole(V::scalar(scalar.ok_or(ProtocolError::Malformed("string"))?))
            }
            Head::Aggregate(kind, len) => Element::Begins(Some(kind), len),
            Head::Attribute(len) => Element::Begins(None, len),
        };
        (*unread, self.searched) = (rest, 0);
        Ok(Some(element))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Integers and strings as text, in brackets.
    impl FromReply for String {
        fn scalar(scalar: Scalar<'_>) -> String {
            match scalar {
                Scalar::Simple(text) | Scalar::Bulk(text) => text.escape_ascii().to_string(),
                Scalar::Verbatim(format, text) => {
                    format!("{}={}", format.escape_ascii(), text.escape_ascii())
                }
                other => format!("{other:?}"),
            }
        }

        fn aggregate(kind: Aggregate, items: Vec<String>) -> String {
            format!("{kind:?}[{}]", items.join(" "))
        }
    }

    fn in_pieces(bytes: &[u8], piece: usize) -> Result<Vec<String>, ProtocolError> {
        let (mut parser, mut replies, mut buffer) = (Parser::default(), Vec::new(), Vec::new());
        for piece in bytes.chunks(piece) {
            buffer.extend_from_slice(piece);
            let mut unread = &buffer[..];
            while let Some(reply) = parser.next_reply(&mut unread)? {
                replies.push(reply);
            }
            buffer = unread.to_vec();
        }
        Ok(replies)
    }

    #[test]
    fn replies_may_arrive_in_any_pieces() {
        let bytes = b"|0\r\n+OK\r\n*3\r\n$4\r\na\r\nb\r\n*0\r\n%1\r\n:-1\r\n|1\r\n+a\r\n+b\r\n#t\r\n=6\r\ntxt:hi\r\n$-1\r\n";
        let expected = [
            "OK",
            r"Array[a\r\nb Array[] Map[Integer(-1) Boolean(true)]]",
            "txt=hi",
            "NullBulk",
        ];
        for piece in 1..=bytes.len() {
            assert_eq!(in_pieces(bytes, piece).unwrap(), expected, "{piece}");
        }
    }

    #[test]
    fn what_is_no_reply_is_refused() {
        assert_eq!(in_pieces(b"H", 1), Err(ProtocolError::Type(b'H')));
        assert_eq!(in_pieces(b"\r\n", 1), Err(ProtocolError::Type(b'\r')));
        for bytes in [
            ":x\r\n",
            "$-2\r\n",
            "*\r\n",
            "~-1\r\n",
            "*9223372036854775808\r\n",
            "$1\r\nabc",
            "+a\n",
            "#x\r\n",
            "=1\r\na\r\n",
        ] {
            let result = in_pieces(bytes.as_bytes(), 1);
            let is_refused = matches!(result, Err(ProtocolError::Malformed(_)));
            assert!(is_refused, "{bytes:?}");
        }
        let deep = b"*1\r\n".repeat(MAX_DEPTH + 1);
        assert_eq!(in_pieces(&deep, 100), Err(ProtocolError::TooDeep));
    }

    #[test]
    fn announced_lengths_take_no_memory() {
        for kind in ['$', '*', '%', '|'] {
            let bytes = format!("{kind}{}\r\n", isize::MAX);
            assert_eq!(in_pieces(bytes.as_bytes(), 5), Ok(vec![]));
        }
    }
}
