//! Replies as tests compare them. Their parser shares no code with the engine's, so that a bug in one is not hidden by
//! the other.

use reprise_resp::{Aggregate, FromReply, Scalar, encode_bulk, encode_length, encode_line};
use std::fmt;

/// A reply exactly as it was sent: `$-1`, `*-1` and `_` are different values.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Value {
    /// `*` with its elements.
    Array(Vec<Value>),
    /// `(`
    BigNumber(Vec<u8>),
    /// `#`
    Bool(bool),
    /// `$`
    Bulk(Vec<u8>),
    /// The connection was closed instead.
    Closed,
    /// `,` as text, because that is compared.
    Double(Vec<u8>),
    /// `-` and `!`, without the prefix.
    Error(Vec<u8>),
    /// `:`
    Int(i64),
    /// `%`
    Map(Vec<(Value, Value)>),
    /// `_`
    Null,
    /// `*-1`
    NullArray,
    /// `$-1`
    NullBulk,
    /// `>`
    Push(Vec<Value>),
    /// `~`
    Set(Vec<Value>),
    /// `+`
    Simple(Vec<u8>),
    /// `=`, with its three-letter format.
    Verbatim(Vec<u8>, Vec<u8>),
}

impl Value {
    /// The text of a string, error, number or double.
    pub fn text(&self) -> String {
        match self {
            Value::Bulk(b)
            | Value::Simple(b)
            | Value::Error(b)
            | Value::Double(b)
            | Value::BigNumber(b) => String::from_utf8_lossy(b).into_owned(),
            Value::Verbatim(_, b) => String::from_utf8_lossy(b).into_owned(),
            Value::Int(n) => n.to_string(),
            Value::Bool(b) => b.to_string(),
            _ => String::new(),
        }
    }

    /// The bytes of a string.
    pub fn bytes(&self) -> &[u8] {
        match self {
            Value::Bulk(b) | Value::Simple(b) | Value::Verbatim(_, b) => b,
            _ => &[],
        }
    }

    /// The elements of an array, set or push message, or a map's alternating keys and values; otherwise empty.
    pub fn items(&self) -> Vec<Value> {
        match self {
            Value::Array(v) | Value::Set(v) | Value::Push(v) => v.clone(),
            Value::Map(pairs) => pairs
                .iter()
                .flat_map(|(k, v)| [k.clone(), v.clone()])
                .collect(),
            _ => Vec::new(),
        }
    }

    /// The value of an integer, or of a string that contains one.
    pub fn int(&self) -> Option<i64> {
        match self {
            Value::Int(n) => Some(*n),
            other => other.text().parse().ok(),
        }
    }

    /// Whether it is an error.
    pub fn is_error(&self) -> bool {
        matches!(self, Value::Error(_))
    }

    /// Whether it is one of the three null values.
    pub fn is_null(&self) -> bool {
        matches!(self, Value::Null | Value::NullArray | Value::NullBulk)
    }

    /// Whether it is `+OK`.
    pub fn is_ok(&self) -> bool {
        *self == Value::Simple(b"OK".to_vec())
    }

    /// A bulk string.
    pub fn bulk(bytes: impl AsRef<[u8]>) -> Value {
        Value::Bulk(bytes.as_ref().to_vec())
    }

    /// A simple string.
    pub fn simple(text: &str) -> Value {
        Value::Simple(text.as_bytes().to_vec())
    }

    /// An error.
    pub fn error(text: &str) -> Value {
        Value::Error(text.as_bytes().to_vec())
    }

    /// Appends its RESP form.
    pub fn encode(&self, out: &mut Vec<u8>) {
        match self {
            Value::Array(items) | Value::Push(items) | Value::Set(items) => {
                let mark = match self {
                    Value::Array(_) => b'*',
                    Value::Push(_) => b'>',
                    _ => b'~',
                };
                encode_length(out, mark, items.len());
                items.iter().for_each(|item| item.encode(out));
            }
            Value::BigNumber(text) => encode_line(out, b'(', text),
            Value::Bool(yes) => encode_line(out, b'#', if *yes { b"t" } else { b"f" }),
            Value::Bulk(bytes) => encode_bulk(out, bytes),
            Value::Closed => {}
            Value::Double(text) => encode_line(out, b',', text),
            Value::Error(text) => encode_line(out, b'-', text),
            Value::Int(n) => encode_line(out, b':', n.to_string().as_bytes()),
            Value::Map(pairs) => {
                encode_length(out, b'%', pairs.len());
                for (key, value) in pairs {
                    key.encode(out);
                    value.encode(out);
                }
            }
            Value::Null => out.extend_from_slice(b"_\r\n"),
            Value::NullArray => out.extend_from_slice(b"*-1\r\n"),
            Value::NullBulk => out.extend_from_slice(b"$-1\r\n"),
            Value::Simple(text) => encode_line(out, b'+', text),
            Value::Verbatim(format, text) => {
                encode_length(out, b'=', text.len() + 4);
                out.extend_from_slice(format);
                out.push(b':');
                out.extend_from_slice(text);
                out.extend_from_slice(b"\r\n");
            }
        }
    }
}

impl fmt::Debug for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let list = |f: &mut fmt::Formatter<'_>, open: &str, items: &[Value]| {
            write!(f, "{open}")?;
            f.debug_list().entries(items).finish()
        };
        match self {
            Value::Array(items) => list(f, "", items),
            Value::BigNumber(text) => write!(f, "({}", quote(text)),
            Value::Bool(yes) => write!(f, "#{yes}"),
            Value::Bulk(bytes) => write!(f, "{}", quote(bytes)),
            Value::Closed => write!(f, "<closed>"),
            Value::Double(text) => write!(f, ",{}", String::from_utf8_lossy(text)),
            Value::Error(text) => write!(f, "-{}", String::from_utf8_lossy(text)),
            Value::Int(n) => write!(f, ":{n}"),
            Value::Map(pairs) => f
                .debug_map()
                .entries(pairs.iter().map(|(k, v)| (k, v)))
                .finish(),
            Value::Null => write!(f, "_"),
            Value::NullArray => write!(f, "*-1"),
            Value::NullBulk => write!(f, "$-1"),
            Value::Push(items) => list(f, ">", items),
            Value::Set(items) => list(f, "~", items),
            Value::Simple(text) => write!(f, "+{}", String::from_utf8_lossy(text)),
            Value::Verbatim(format, text) => {
                write!(f, "={}:{}", String::from_utf8_lossy(format), quote(text))
            }
        }
    }
}

/// Bytes in the notation of redis-cli: quoted, with escapes; long ones are shortened in the middle.
pub fn quote(bytes: &[u8]) -> String {
    const SHOWN: usize = 300;
    if bytes.len() > 2 * SHOWN {
        let (head, tail) = (&bytes[..SHOWN], &bytes[bytes.len() - SHOWN..]);
        return format!(
            "\"{}…{} bytes…{}\"",
            head.escape_ascii(),
            bytes.len(),
            tail.escape_ascii()
        );
    }
    format!("\"{}\"", bytes.escape_ascii())
}

/// A command as an array of bulk strings.
pub fn command<A: AsRef<[u8]>>(args: &[A]) -> Vec<u8> {
    let mut out = Vec::new();
    reprise_resp::encode_request(&mut out, args);
    out
}

/// Why bytes cannot be parsed.
#[derive(Debug, PartialEq, Eq)]
pub enum Fault {
    /// The reply is incomplete.
    Incomplete,
    /// The bytes are not RESP.
    Malformed(String),
}

/// Parses the reply at the start of `bytes`; also returns its length.
pub fn parse(bytes: &[u8]) -> Result<(Value, usize), Fault> {
    let parsed = reprise_resp::parse(bytes).map_err(|error| Fault::Malformed(error.to_string()));
    parsed?.ok_or(Fault::Incomplete)
}

impl FromReply for Value {
    fn scalar(scalar: Scalar<'_>) -> Value {
        match scalar {
            Scalar::BigNumber(text) => Value::BigNumber(text.to_vec()),
            Scalar::Boolean(is_true) => Value::Bool(is_true),
            Scalar::Bulk(bytes) => Value::bulk(bytes),
            Scalar::Double(text) => Value::Double(text.to_vec()),
            Scalar::Error(text) => Value::Error(text.to_vec()),
            Scalar::Integer(number) => Value::Int(number),
            Scalar::Null => Value::Null,
            Scalar::NullArray => Value::NullArray,
            Scalar::NullBulk => Value::NullBulk,
            Scalar::Simple(text) => Value::Simple(text.to_vec()),
            Scalar::Verbatim(format, text) => Value::Verbatim(format.to_vec(), text.to_vec()),
        }
    }

    fn aggregate(kind: Aggregate, items: Vec<Value>) -> Value {
        match kind {
            Aggregate::Array => Value::Array(items),
            Aggregate::Map => {
                let mut items = items.into_iter();
                Value::Map(std::iter::from_fn(|| items.next().zip(items.next())).collect())
            }
            Aggregate::Push => Value::Push(items),
            Aggregate::Set => Value::Set(items),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn encoded_values_parse_and_prefixes_are_incomplete() {
        let all = Value::Array(vec![
            Value::BigNumber(b"123456789012345678901234567890".to_vec()),
            Value::Bool(true),
            Value::bulk("a\r\nb"),
            Value::Double(b"1.5".to_vec()),
            Value::error("ERR no"),
            Value::Int(-7),
            Value::Map(vec![(Value::bulk("k"), Value::Set(vec![Value::Int(1)]))]),
            Value::Null,
            Value::NullArray,
            Value::NullBulk,
            Value::Push(vec![]),
            Value::simple("OK"),
            Value::Verbatim(b"txt".to_vec(), b"hello".to_vec()),
        ]);
        let mut bytes = Vec::new();
        all.encode(&mut bytes);
        for cut in 0..bytes.len() {
            assert_eq!(parse(&bytes[..cut]), Err(Fault::Incomplete), "cut at {cut}");
        }
        bytes.extend_from_slice(b"+next");
        assert_eq!(parse(&bytes), Ok((all, bytes.len() - 5)));
    }
}
