//! Commands and replies on the wire, RESP2 and RESP3.

use std::io::Write;

/// Replies that are nested more deeply are refused: they are printed and freed by recursion.
pub const MAX_DEPTH: usize = 1_024;

/// A reply. Numbers that are not integers stay the text that the server sent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Value {
    /// `+OK`
    Simple(Vec<u8>),
    /// `-ERR …` or `!`, without the first character.
    Error(Vec<u8>),
    /// `:1`
    Integer(i64),
    /// `$`
    Bulk(Vec<u8>),
    /// `_`, `$-1` or `*-1`
    Null,
    /// `,1.5`
    Double(Vec<u8>),
    /// `#t`
    Boolean(bool),
    /// `(`
    BigNumber(Vec<u8>),
    /// `=`, without its format (`txt:`).
    Verbatim(Vec<u8>),
    /// `*`
    Array(Vec<Value>),
    /// `%`: keys and values in turn, as in the array that RESP2 has in its place.
    Map(Vec<Value>),
    /// `~`
    Set(Vec<Value>),
    /// `>`
    Push(Vec<Value>),
}

impl Value {
    /// The bytes of a string or of a number that is kept as text.
    pub fn bytes(&self) -> Option<&[u8]> {
        match self {
            Value::Simple(bytes)
            | Value::Bulk(bytes)
            | Value::Double(bytes)
            | Value::BigNumber(bytes)
            | Value::Verbatim(bytes) => Some(bytes),
            _ => None,
        }
    }

    /// The same as text; what is not UTF-8 is replaced.
    pub fn text(&self) -> Option<String> {
        Some(String::from_utf8_lossy(self.bytes()?).into_owned())
    }

    /// An integer, or a string that is one.
    pub fn integer(&self) -> Option<i64> {
        match self {
            Value::Integer(number) => Some(*number),
            other => number(other.bytes()?),
        }
    }

    /// The elements of an aggregate.
    pub fn items(&self) -> Option<&[Value]> {
        match self {
            Value::Array(items) | Value::Map(items) | Value::Set(items) | Value::Push(items) => {
                Some(items)
            }
            _ => None,
        }
    }

    /// The value of a key in a map, or in an array of keys and values.
    pub fn field(&self, name: &str) -> Option<&Value> {
        let mut pairs = self.items()?.chunks_exact(2);
        let found = pairs.find(|pair| pair[0].bytes() == Some(name.as_bytes()))?;
        Some(&found[1])
    }
}

/// Appends a command.
pub fn encode(out: &mut Vec<u8>, args: &[impl AsRef<[u8]>]) {
    // Writing to a vector cannot fail.
    let _ = write!(out, "*{}\r\n", args.len());
    for arg in args {
        let _ = write!(out, "${}\r\n", arg.as_ref().len());
        out.extend_from_slice(arg.as_ref());
        out.extend_from_slice(b"\r\n");
    }
}

/// What came is no reply. The connection cannot be used any more.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum ProtocolError {
    /// A reply begins with this byte.
    #[error("Protocol error, got \"{}\" as reply type byte", .0.escape_ascii())]
    Type(u8),
    /// This part of a reply is wrong.
    #[error("Protocol error, bad {0}")]
    Malformed(&'static str),
    /// See [`MAX_DEPTH`].
    #[error("Protocol error, a reply is nested more than {MAX_DEPTH} levels deep")]
    TooDeep,
}

/// An aggregate whose elements are arriving.
#[derive(Debug)]
struct Open {
    kind: u8,
    missing: usize,
    items: Vec<Value>,
}

/// The head of the unread bytes.
enum Element {
    Whole(Value),
    Begins { kind: u8, len: usize },
}

/// Decodes replies that arrive in any pieces. Its time and memory depend on what has arrived, not on the lengths that
/// are announced. Attributes (`|`) are dropped.
#[derive(Debug, Default)]
pub struct Decoder {
    buffer: Vec<u8>,
    /// So many bytes of the buffer are decoded.
    used: usize,
    /// So many of the others have no line end.
    searched: usize,
    open: Vec<Open>,
}

impl Decoder {
    /// Adds bytes that were received.
    pub fn feed(&mut self, bytes: &[u8]) {
        self.buffer.drain(..self.used);
        self.used = 0;
        self.buffer.extend_from_slice(bytes);
    }

    /// Moves bytes that are not decoded yet into `out`, for what is no reply, such as a snapshot. Returns how many.
    pub fn take_raw(&mut self, out: &mut [u8]) -> usize {
        let len = out.len().min(self.buffer.len() - self.used);
        out[..len].copy_from_slice(&self.buffer[self.used..][..len]);
        self.consume(len);
        len
    }

    /// The next reply, if all of it has arrived.
    pub fn next_reply(&mut self) -> Result<Option<Value>, ProtocolError> {
        while let Some(element) = self.element()? {
            match element {
                Element::Whole(value) => match self.open.last_mut() {
                    Some(open) => open.add(value),
                    None => return Ok(Some(value)),
                },
                Element::Begins { .. } if self.open.len() == MAX_DEPTH => {
                    return Err(ProtocolError::TooDeep);
                }
                Element::Begins { kind, len } => self.open.push(Open {
                    kind,
                    missing: len,
                    items: Vec::new(),
                }),
            }
            while let Some(full) = self.open.pop_if(|open| open.missing == 0) {
                match (full.close(), self.open.last_mut()) {
                    (None, _) => {}
                    (Some(value), Some(outer)) => outer.add(value),
                    (Some(value), None) => return Ok(Some(value)),
                }
            }
        }
        Ok(None)
    }

    fn consume(&mut self, len: usize) {
        self.used += len;
        self.searched = 0;
    }

    fn element(&mut self) -> Result<Option<Element>, ProtocolError> {
        use ProtocolError::Malformed;
        let unread = &self.buffer[self.used..];
        let Some(&kind) = unread.first() else {
            return Ok(None);
        };
        if !b"+-:$_,#(=!*%~>|".contains(&kind) {
            return Err(ProtocolError::Type(kind));
        }
        let Some(end) = memchr::memchr(b'\n', &unread[self.searched..]) else {
            self.searched = unread.len();
            return Ok(None);
        };
        let mut len = self.searched + end + 1;
        let line = unread[1..len].strip_suffix(b"\r\n");
        let line = line.ok_or(Malformed("end of line"))?;
        let length = || {
            let length = number(line).and_then(|length| usize::try_from(length).ok());
            length.ok_or(Malformed("length"))
        };
        let element = Element::Whole(match (kind, line) {
            (b'+', _) => Value::Simple(line.to_vec()),
            (b'-', _) => Value::Error(line.to_vec()),
            (b':', _) => Value::Integer(number(line).ok_or(Malformed("integer"))?),
            (b',', _) => Value::Double(line.to_vec()),
            (b'(', _) => Value::BigNumber(line.to_vec()),
            (b'#', b"t" | b"f") => Value::Boolean(line == b"t"),
            (b'_', b"") | (b'$' | b'*', b"-1") => Value::Null,
            (b'#' | b'_', _) => return Err(Malformed("value")),
            (b'$' | b'=' | b'!', _) => {
                let Some(body) = unread[len..].get(..length()?.saturating_add(2)) else {
                    self.searched = len - 1;
                    return Ok(None);
                };
                len += body.len();
                string(kind, body).ok_or(Malformed("string"))?
            }
            _ => {
                let per_entry = if matches!(kind, b'%' | b'|') { 2 } else { 1 };
                let elements = length()?.saturating_mul(per_entry);
                self.consume(len);
                return Ok(Some(Element::Begins {
                    kind,
                    len: elements,
                }));
            }
        });
        self.consume(len);
        Ok(Some(element))
    }
}

impl Open {
    fn add(&mut self, value: Value) {
        self.items.push(value);
        self.missing -= 1;
    }

    /// `None` for an attribute.
    fn close(self) -> Option<Value> {
        match self.kind {
            b'*' => Some(Value::Array(self.items)),
            b'%' => Some(Value::Map(self.items)),
            b'~' => Some(Value::Set(self.items)),
            b'>' => Some(Value::Push(self.items)),
            _ => None,
        }
    }
}

/// A string with a length, from its bytes and their line end.
fn string(kind: u8, body: &[u8]) -> Option<Value> {
    match (kind, body.strip_suffix(b"\r\n")?) {
        (b'$', bytes) => Some(Value::Bulk(bytes.to_vec())),
        (b'!', bytes) => Some(Value::Error(bytes.to_vec())),
        (_, [_, _, _, b':', text @ ..]) => Some(Value::Verbatim(text.to_vec())),
        _ => None,
    }
}

fn number(text: &[u8]) -> Option<i64> {
    str::from_utf8(text).ok()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn decode(bytes: &[u8], piece: usize) -> Result<Vec<Value>, ProtocolError> {
        let (mut decoder, mut replies) = (Decoder::default(), Vec::new());
        for piece in bytes.chunks(piece) {
            decoder.feed(piece);
            while let Some(reply) = decoder.next_reply()? {
                replies.push(reply);
            }
        }
        Ok(replies)
    }

    #[test]
    fn replies_may_arrive_in_any_pieces() {
        let bytes = b"+OK\r\n*3\r\n$4\r\na\r\nb\r\n*0\r\n%1\r\n:-1\r\n|1\r\n+a\r\n+b\r\n#t\r\n=6\r\ntxt:hi\r\n$-1\r\n";
        let map = Value::Map(vec![Value::Integer(-1), Value::Boolean(true)]);
        let expected = [
            Value::Simple(b"OK".to_vec()),
            Value::Array(vec![
                Value::Bulk(b"a\r\nb".to_vec()),
                Value::Array(vec![]),
                map,
            ]),
            Value::Verbatim(b"hi".to_vec()),
            Value::Null,
        ];
        for piece in 1..=bytes.len() {
            assert_eq!(decode(bytes, piece).unwrap(), expected, "pieces of {piece}");
        }
    }

    #[test]
    fn what_is_no_reply_is_refused() {
        assert_eq!(decode(b"H", 1), Err(ProtocolError::Type(b'H')));
        for bytes in [
            ":x\r\n",
            "$-2\r\n",
            "$1\r\nabc",
            "+a\n",
            "#x\r\n",
            "=1\r\na\r\n",
        ] {
            let result = decode(bytes.as_bytes(), 1);
            assert!(
                matches!(result, Err(ProtocolError::Malformed(_))),
                "{bytes:?}"
            );
        }
        let deep = b"*1\r\n".repeat(MAX_DEPTH + 1);
        assert_eq!(decode(&deep, 100), Err(ProtocolError::TooDeep));
    }

    #[test]
    fn announced_lengths_take_no_memory() {
        for kind in ['$', '*', '%'] {
            let bytes = format!("{kind}{}\r\n", i64::MAX);
            assert_eq!(decode(bytes.as_bytes(), 5), Ok(vec![]));
        }
    }
}
