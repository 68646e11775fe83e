//! memcached's text and meta protocols: where a request ends, and what it says. `exec/memcached/` executes it.
//!
//! ```text
//! get key…\r\n                                  most requests are one line of words
//! set key flags exptime length\r\nvalue\r\n     those that store announce a block
//! ms key length flag…\r\nvalue\r\n              a meta command's flags are a letter and, for some, a token
//! ```
//!
//! Source: <https://github.com/memcached/memcached/blob/master/doc/protocol.txt>, and the behaviour of memcached 1.6.

mod frame;
mod meta;
mod request;

pub(crate) use frame::{Frame, Limits, frame};
pub(crate) use meta::{Meta, MetaCommand};
pub(crate) use request::{Mode, Request, Words, is_quiet, parse, words};

/// The version of memcached whose protocol this is.
pub const VERSION: &str = "1.6.45";

/// The longest key, in bytes.
const KEY_MAX: usize = 250;

const BAD_FORMAT: &str = "CLIENT_ERROR bad command line format";

/// A decimal number.
fn number<T: core::str::FromStr>(word: &[u8]) -> Option<T> {
    core::str::from_utf8(word).ok()?.parse().ok()
}
