//! Replies as the tools hold them, and a buffer for those that are arriving.

use reprise_resp::{Aggregate, FromReply, Parser, Scalar};

pub(crate) use reprise_resp::{ProtocolError, encode_request as encode};

/// A reply. Numbers that are not integers stay the text that the server sent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Value {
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
    pub(crate) fn bytes(&self) -> Option<&[u8]> {
        match self {
            Value::Simple(bytes)
            | Value::Bulk(bytes)
            | Value::Double(bytes)
            | Value::BigNumber(bytes)
            | Value::Verbatim(bytes) => Some(bytes),
            _ => None,
        }
    }

    /// The value's bytes as text; what is not UTF-8 is replaced.
    pub(crate) fn text(&self) -> Option<String> {
        Some(String::from_utf8_lossy(self.bytes()?).into_owned())
    }

    /// An integer, or a string that is one.
    pub(crate) fn integer(&self) -> Option<i64> {
        match self {
            Value::Integer(number) => Some(*number),
            other => str::from_utf8(other.bytes()?).ok()?.parse().ok(),
        }
    }

    /// The elements of an aggregate.
    pub(crate) fn items(&self) -> Option<&[Value]> {
        match self {
            Value::Array(items) | Value::Map(items) | Value::Set(items) | Value::Push(items) => {
                Some(items)
            }
            _ => None,
        }
    }

    /// The value of a key in a map, or in an array of keys and values.
    pub(crate) fn field(&self, name: &str) -> Option<&Value> {
        let mut pairs = self.items()?.as_chunks::<2>().0.iter();
        let found = pairs.find(|pair| pair[0].bytes() == Some(name.as_bytes()))?;
        Some(&found[1])
    }
}

impl FromReply for Value {
    fn scalar(scalar: Scalar<'_>) -> Value {
        match scalar {
            Scalar::Simple(text) => Value::Simple(text.to_vec()),
            Scalar::Error(text) => Value::Error(text.to_vec()),
            Scalar::Integer(number) => Value::Integer(number),
            Scalar::Bulk(bytes) => Value::Bulk(bytes.to_vec()),
            Scalar::Null | Scalar::NullBulk | Scalar::NullArray => Value::Null,
            Scalar::Double(text) => Value::Double(text.to_vec()),
            Scalar::Boolean(is_true) => Value::Boolean(is_true),
            Scalar::BigNumber(text) => Value::BigNumber(text.to_vec()),
            Scalar::Verbatim(_, text) => Value::Verbatim(text.to_vec()),
        }
    }

    fn aggregate(kind: Aggregate, items: Vec<Value>) -> Value {
        match kind {
            Aggregate::Array => Value::Array(items),
            Aggregate::Map => Value::Map(items),
            Aggregate::Set => Value::Set(items),
            Aggregate::Push => Value::Push(items),
        }
    }
}

/// Decodes replies that arrive in any pieces.
#[derive(Debug, Default)]
pub(crate) struct Decoder {
    buffer: Vec<u8>,
    /// How many bytes of the buffer are decoded.
    used: usize,
    /// How many were, and are dropped.
    dropped: u64,
    parser: Parser<Value>,
}

impl Decoder {
    /// Adds bytes that were received.
    pub(crate) fn feed(&mut self, bytes: &[u8]) {
        self.buffer.drain(..self.used);
        self.dropped += std::mem::take(&mut self.used) as u64;
        self.buffer.extend_from_slice(bytes);
    }

    /// How many of all bytes that were fed have been used.
    pub(crate) fn used_bytes(&self) -> u64 {
        self.dropped + self.used as u64
    }

    /// Moves bytes that are not decoded yet into `out`, for what is no reply, such as a snapshot. Returns how many.
    pub(crate) fn take_raw(&mut self, out: &mut [u8]) -> usize {
        let len = out.len().min(self.buffer.len() - self.used);
        out[..len].copy_from_slice(&self.buffer[self.used..][..len]);
        self.used += len;
        self.parser = Parser::default();
        len
    }

    /// The next reply, if all of it has arrived.
    pub(crate) fn next_reply(&mut self) -> Result<Option<Value>, ProtocolError> {
        let mut unread = &self.buffer[self.used..];
        let reply = self.parser.next_reply(&mut unread);
        self.used = self.buffer.len() - unread.len();
        reply
    }
}
