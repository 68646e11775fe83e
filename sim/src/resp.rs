//! Replies as a client sees them. Their parser shares no code with the engine's, so that a bug in one is not hidden by
//! the other.

use crate::model::Argv;
use reprise_resp::{Aggregate, FromReply, Scalar, encode_bulk, encode_length, encode_line};

pub(crate) use reprise_resp::encode_request;

/// A reply. RESP3 maps, sets and numbers are converted to their RESP2 form, so that replies of both protocols can be
/// compared.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Reply {
    /// Null in any form.
    Nil,
    /// An integer.
    Int(i64),
    /// A bulk string, verbatim string, double or big number.
    Bulk(Vec<u8>),
    /// A simple string.
    Simple(Vec<u8>),
    /// An error, with its code.
    Error(Vec<u8>),
    /// An array, a set, or a map as alternating keys and values.
    Array(Vec<Reply>),
    /// A push message (RESP3), which answers no command.
    Push(Vec<Reply>),
}

impl Reply {
    /// A bulk string.
    pub fn bulk(bytes: impl Into<Vec<u8>>) -> Reply {
        Reply::Bulk(bytes.into())
    }

    /// `OK`.
    pub fn ok() -> Reply {
        Reply::Simple(b"OK".to_vec())
    }

    /// Whether it is the reply of a script that `SCRIPT KILL` has ended.
    pub(crate) fn is_killed_script(&self) -> bool {
        matches!(self, Reply::Error(text) if text.starts_with(b"ERR Script killed by user"))
    }

    /// The first word of an error.
    pub fn error_code(&self) -> Option<&[u8]> {
        match self {
            Reply::Error(text) => text.split(|&byte| byte == b' ').next(),
            _ => None,
        }
    }
}

impl FromReply for Reply {
    fn scalar(scalar: Scalar<'_>) -> Reply {
        match scalar {
            Scalar::Null | Scalar::NullBulk | Scalar::NullArray => Reply::Nil,
            Scalar::Integer(number) => Reply::Int(number),
            Scalar::Boolean(is_true) => Reply::Int(is_true.into()),
            Scalar::Bulk(bytes)
            | Scalar::Verbatim(_, bytes)
            | Scalar::Double(bytes)
            | Scalar::BigNumber(bytes) => Reply::bulk(bytes),
            Scalar::Simple(text) => Reply::Simple(text.to_vec()),
            Scalar::Error(text) => Reply::Error(text.to_vec()),
        }
    }

    fn aggregate(kind: Aggregate, items: Vec<Reply>) -> Reply {
        match kind {
            Aggregate::Array | Aggregate::Map | Aggregate::Set => Reply::Array(items),
            Aggregate::Push => Reply::Push(items),
        }
    }
}

/// The bytes are not valid RESP.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Malformed;

/// Parses the reply at the start of `bytes`. Returns it with its length, or `None` if it is incomplete.
pub fn parse(bytes: &[u8]) -> Result<Option<(Reply, usize)>, Malformed> {
    reprise_resp::parse(bytes).map_err(|_| Malformed)
}

/// Parses one request (an array of bulk strings): its arguments and length.
pub(crate) fn parse_request(bytes: &[u8]) -> Result<Option<(Argv, usize)>, Malformed> {
    match parse(bytes)? {
        Some((Reply::Array(items), len)) => {
            let argv = items.into_iter().map(|item| match item {
                Reply::Bulk(arg) => Ok(arg),
                _ => Err(Malformed),
            });
            Ok(Some((argv.collect::<Result<_, _>>()?, len)))
        }
        Some(_) => Err(Malformed),
        None => Ok(None),
    }
}

/// Appends a reply in its RESP2 form.
pub(crate) fn encode_reply(out: &mut Vec<u8>, reply: &Reply) {
    match reply {
        Reply::Nil => encode_line(out, b'$', b"-1"),
        Reply::Int(n) => encode_line(out, b':', n.to_string().as_bytes()),
        Reply::Simple(text) => encode_line(out, b'+', text),
        Reply::Error(text) => encode_line(out, b'-', text),
        Reply::Bulk(bytes) => encode_bulk(out, bytes),
        Reply::Array(items) | Reply::Push(items) => {
            encode_length(out, b'*', items.len());
            items.iter().for_each(|item| encode_reply(out, item));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn replies() -> impl Strategy<Value = Reply> {
        let leaf = prop_oneof![
            Just(Reply::Nil),
            any::<i64>().prop_map(Reply::Int),
            prop::collection::vec(any::<u8>(), 0..20).prop_map(Reply::Bulk),
            "[A-Z]{1,8}".prop_map(|text| Reply::Simple(text.into_bytes())),
            "[A-Z]{1,8} [a-z ]{0,8}".prop_map(|text| Reply::Error(text.into_bytes())),
        ];
        leaf.prop_recursive(3, 16, 4, |inner| {
            prop::collection::vec(inner, 0..4).prop_map(Reply::Array)
        })
    }

    proptest! {
        #[test]
        fn encoded_replies_parse_and_their_prefixes_are_incomplete(reply in replies()) {
            let mut bytes = Vec::new();
            encode_reply(&mut bytes, &reply);
            for cut in 0..bytes.len() {
                prop_assert_eq!(parse(&bytes[..cut]), Ok(None));
            }
            let len = bytes.len();
            bytes.extend_from_slice(b"+next");
            prop_assert_eq!(parse(&bytes), Ok(Some((reply, len))));
        }

        #[test]
        fn parser_never_panics(bytes in prop::collection::vec(any::<u8>(), 0..200)) {
            parse(&bytes).ok();
        }
    }

    #[test]
    fn resp3_replies_are_converted_to_resp2() {
        let cases: [(&[u8], Reply); 5] = [
            (b"_\r\n", Reply::Nil),
            (
                b"%1\r\n+a\r\n:1\r\n",
                Reply::Array(vec![Reply::Simple(b"a".to_vec()), Reply::Int(1)]),
            ),
            (b"~1\r\n$1\r\nx\r\n", Reply::Array(vec![Reply::bulk("x")])),
            (b">1\r\n:5\r\n", Reply::Push(vec![Reply::Int(5)])),
            (b",3.5\r\n", Reply::bulk("3.5")),
        ];
        for (bytes, reply) in cases {
            assert_eq!(parse(bytes), Ok(Some((reply, bytes.len()))));
        }
        for bad in [b"?\r\n".as_slice(), b":x\r\n", b"$1\r\nabc", b"$-2\r\n"] {
            assert_eq!(parse(bad), Err(Malformed), "{bad:?}");
        }
    }
}
