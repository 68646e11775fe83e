//! RESP2 and RESP3 as a client speaks them, for the tools, the tests and the simulator. Each of them has its own type
//! for replies, which it makes [`FromReply`].
//!
//! This crate shares no code with the engine, so that a bug in one is not hidden by the other.
//!
//! Source: <https://redis.io/docs/latest/develop/reference/protocol-spec/>.

mod head;
mod parser;

pub use head::{Aggregate, Blob, Head, Scalar};
pub use parser::{FromReply, Parser, parse};

/// Replies that are nested more deeply are refused: they are printed and freed by recursion.
pub(crate) const MAX_DEPTH: usize = 1_024;

/// What came is no reply. The connection cannot be used any more.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ProtocolError {
    /// A reply begins with this byte.
    #[error("Protocol error, got \"{}\" as reply type byte", .0.escape_ascii())]
    Type(u8),
    /// This part of a reply is wrong.
    #[error("Protocol error, bad {0}")]
    Malformed(&'static str),
    /// See `MAX_DEPTH`.
    #[error("Protocol error, a reply is nested more than {MAX_DEPTH} levels deep")]
    TooDeep,
}

/// Appends a command, as an array of strings.
pub fn encode_request(out: &mut Vec<u8>, args: &[impl AsRef<[u8]>]) {
    encode_length(out, b'*', args.len());
    for arg in args {
        encode_bulk(out, arg.as_ref());
    }
}

/// Appends a string with its length.
pub fn encode_bulk(out: &mut Vec<u8>, bytes: &[u8]) {
    encode_length(out, b'$', bytes.len());
    out.extend_from_slice(bytes);
    out.extend_from_slice(b"\r\n");
}

/// Appends the first line of an aggregate or of a string.
pub fn encode_length(out: &mut Vec<u8>, kind: u8, len: usize) {
    encode_line(out, kind, itoa::Buffer::new().format(len).as_bytes());
}

/// Appends a line that begins with this type byte.
pub fn encode_line(out: &mut Vec<u8>, kind: u8, text: &[u8]) {
    out.push(kind);
    out.extend_from_slice(text);
    out.extend_from_slice(b"\r\n");
}
