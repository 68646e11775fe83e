//! memcached's text, meta and binary protocols: where a request ends, and what it says. `memcached_commands/` executes it.
//!
//! ```text
//! get key…\r\n                                  most requests are one line of words
//! set key flags exptime length\r\nvalue\r\n     those that store announce a block
//! ms key length flag…\r\nvalue\r\n              a meta command's flags are a letter and, for some, a token
//! ```
//!
//! Source: <https://github.com/memcached/memcached/blob/master/doc/protocol.txt>, and the behaviour of memcached 1.6.

mod binary;
mod frame;
mod meta;
mod request;

pub use binary::{Operation, Packet, Response, Status};
pub use frame::whole_conversation;
pub use frame::{Dialect, Frame, Limits, frame};
pub use meta::{Meta, MetaCommand};
pub use request::{DumpFormat, Mode, Request, Words, is_quiet, parse, words};

/// The version of memcached whose protocol this is.
pub const VERSION: &str = "1.6.45";

/// The longest key, in bytes.
pub const KEY_MAX: usize = 250;

const BAD_FORMAT: &str = "CLIENT_ERROR bad command line format";

/// What a session keeps for these protocols.
#[derive(Clone, Copy, Debug, Default)]
pub struct Connection {
    /// The protocol, once the connection's first byte has decided it.
    pub dialect: Option<Dialect>,
    /// Set while its request lists items.
    pub cursor: Option<Cursor>,
}

/// How far a list of items has got.
#[derive(Clone, Copy, Debug)]
pub struct Cursor {
    /// The next position in the key table; `None` if only the list's last line is missing.
    pub position: Option<u64>,
    /// How many more items are wanted.
    pub left: u64,
}

/// A decimal number.
fn number<T: core::str::FromStr>(word: &[u8]) -> Option<T> {
    core::str::from_utf8(word).ok()?.parse().ok()
}
