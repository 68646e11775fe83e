//! Finds the key that a keyspace notification tells of, so that it goes only to users who may read the key.
//!
//! The key is read from the channel and the message, since a witness of a group gets no more than these from its leader.

use alloc::boxed::Box;
use memchr::memchr;

use crate::client::NotifiedKey;
use crate::value::number::parse_i64;

/// `None` for any other message. The channels are those of `pubsub::publish_events`.
#[inline]
pub(crate) fn of(channel: &[u8], message: &[u8]) -> Option<NotifiedKey> {
    let (space, rest) = split(channel.strip_prefix(b"__")?, b'@')?;
    let (db, name) = split(rest, b':')?;
    let key = match space {
        b"keyspace" | b"subkeyspace" => name,
        b"keyevent" => message,
        b"subkeyevent" => {
            let (len, rest) = split(message, b':')?;
            rest.get(..number(len)?)?
        }
        b"subkeyspaceitem" => split(name, b'\n')?.0,
        b"subkeyspaceevent" => split(name, b'|')?.1,
        _ => return None,
    };
    Some(NotifiedKey {
        db: number(db.strip_suffix(b"__")?)?,
        key: Box::from(key),
    })
}

fn split(text: &[u8], separator: u8) -> Option<(&[u8], &[u8])> {
    memchr(separator, text).map(|at| (&text[..at], &text[at + 1..]))
}

fn number(text: &[u8]) -> Option<usize> {
    parse_i64(text)?.try_into().ok()
}
