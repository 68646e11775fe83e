//! Many keys with short strings at once, borrowed from the input buffer, as earlier releases loaded them. Their
//! recordings are played at that pace.

use super::super::reader::{ReadResult, Reader, StringHeader};
use super::super::{KeyMeta, kind};
use super::{Decoder, LARGE_MIN_BYTES, State, read_attributes};
use core::mem;
use smallvec::SmallVec;

/// Maximum number of keys that [`Decoder::plain_keys`] returns at once.
pub const PLAIN_KEYS: usize = 32;

/// A key with a short string value, borrowed from the input buffer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Plain<'a> {
    /// The database.
    pub db: u32,
    /// The key.
    pub key: &'a [u8],
    /// Expiry as Unix time in milliseconds.
    pub expire_ms: Option<u64>,
    /// Seconds since the last access.
    pub idle_s: Option<u64>,
    /// Access frequency.
    pub frequency: Option<u8>,
    /// The value.
    pub value: PlainValue<'a>,
}

/// A short string value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PlainValue<'a> {
    /// The string's bytes.
    Str(&'a [u8]),
    /// A string in the canonical form of an integer.
    Int(i64),
}

impl Decoder {
    /// The following keys as long as they have short, uncompressed string values. An empty result says nothing about
    /// the input; call [`Decoder::next_event`].
    pub fn plain_keys(&mut self) -> SmallVec<Plain<'_>, PLAIN_KEYS> {
        let mut keys = SmallVec::new();
        if !matches!(self.state, State::Item)
            || self.failed.is_some()
            || self.meta.is_blessed
            || self.available() < self.wanted
        {
            return keys;
        }
        // (That was wanted for the next item, which may be read here. What follows may be shorter.)
        self.wanted = 0;
        let Decoder {
            buffer,
            at,
            offset,
            meta,
            db,
            decompressed,
            ..
        } = self;
        while keys.len() < PLAIN_KEYS {
            let mut reader = Reader::new(buffer, *at, decompressed);
            let Ok(Some((found, key, value))) = plain_key(&mut reader, *meta) else {
                break;
            };
            keys.push(Plain {
                db: *db,
                key,
                expire_ms: found.expire_ms,
                idle_s: found.idle_s,
                frequency: found.frequency,
                value,
            });
            mem::take(meta);
            *at += reader.at;
            *offset += reader.at as u64;
        }
        keys
    }
}

/// A key that is completely available, with metadata read so far; `None` if something else follows.
fn plain_key<'a>(
    reader: &mut Reader<'a>,
    mut meta: KeyMeta,
) -> ReadResult<Option<(KeyMeta, &'a [u8], PlainValue<'a>)>> {
    if read_attributes(reader, &mut meta)? != kind::STRING {
        return Ok(None);
    }
    let StringHeader::Plain(length) = reader.text()? else {
        return Ok(None);
    };
    let key = reader.take(length)?;
    let value = match reader.text()? {
        StringHeader::Plain(length) if length < LARGE_MIN_BYTES => {
            PlainValue::Str(reader.take(length)?)
        }
        StringHeader::Int(number) => PlainValue::Int(i64::from(number)),
        _ => return Ok(None),
    };
    Ok(Some((meta, key, value)))
}

#[cfg(test)]
#[path = "plain_tests.rs"]
mod tests;
