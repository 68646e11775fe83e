//! The fast path of loading: many keys or elements at once, borrowed from the input instead of copied.
//!
//! A batch stands for the events that [`Decoder::next_event`] would have returned. It ends before anything that is
//! incomplete, damaged or rare, and leaves that to `next_event`; so all errors come from there.

use super::super::collection::{self, PART_ELEMENTS};
use super::super::reader::{Reader, StringHeader};
use super::super::{KeyMeta, Value, kind, list, lzf};
use super::{Decoder, State, listpack_has_entries, read_attributes};
use crate::value::number::ItoaBuffer;
use alloc::vec;
use alloc::vec::Vec;
use core::mem;

/// A batch ends at this many keys, at `BATCH_BYTES` of strings, or at `PART_ELEMENTS`.
pub const BATCH_KEYS: usize = 32;
const BATCH_BYTES: usize = 64 << 10;

/// Room for the strings of a batch that the file has compressed or as numbers.
const SCRATCH_BYTES: usize = 2 * BATCH_BYTES;

/// Some keys, or a part of a large collection.
#[derive(Debug, Default)]
pub struct Batch<'a> {
    /// The database.
    pub db: u32,
    /// Each stands for an [`Event::Key`](super::Event::Key).
    pub keys: Vec<BatchKey<'a>>,
    /// Stands for an [`Event::Part`](super::Event::Part): some elements, and how many follow.
    pub part: Option<(Elements<'a>, u64)>,
    /// The number of all [`Elements`].
    pub elements: usize,
    /// The length of all strings.
    pub bytes: usize,
}

/// A key with its whole value.
#[derive(Debug)]
pub struct BatchKey<'a> {
    /// The key's name.
    pub name: &'a [u8],
    /// The key's expiry and use.
    pub meta: KeyMeta,
    /// The key's value.
    pub value: BatchValue<'a>,
}

/// A [`Value`] that borrows its strings, if it would not keep them as they are.
#[derive(Debug)]
pub enum BatchValue<'a> {
    /// [`Value::Str`].
    Str(&'a [u8]),
    /// [`Value::Int`].
    Int(i64),
    /// [`Value::HashListpack`].
    HashListpack(&'a [u8]),
    /// [`Value::SetListpack`].
    SetListpack(&'a [u8]),
    /// [`Value::ZSetListpack`].
    ZSetListpack(&'a [u8]),
    /// A collection that is stored element by element.
    Elements(Elements<'a>),
    /// Any other.
    Owned(Value),
}

/// Elements of a collection. A corrupt file may contain duplicates, which the caller must reject.
#[derive(Debug)]
pub enum Elements<'a> {
    /// [`Value::Hash`].
    Hash(Vec<(&'a [u8], &'a [u8])>),
    /// [`Value::Set`].
    Set(Vec<&'a [u8]>),
    /// [`Value::ZSet`].
    ZSet(Vec<(&'a [u8], f64)>),
}

impl Decoder {
    /// What follows, as far as it takes the fast path. `None` says nothing about the input; call
    /// [`Decoder::next_event`].
    pub fn next_batch(&mut self) -> Option<Batch<'_>> {
        if self.failed.is_some() || self.available() < self.wanted {
            return None;
        }
        self.scratch.resize(SCRATCH_BYTES, 0);
        let mut source = Source {
            reader: Reader::new(&self.buffer, self.at, &self.decompressed),
            scratch: &mut self.scratch,
            elements: 0,
            bytes: 0,
        };
        let mut batch = Batch {
            db: self.db,
            ..Batch::default()
        };
        let read = match &mut self.state {
            State::Item => source.add_keys(&mut self.meta, &mut batch)?,
            State::Collection { gathered, left, .. } if self.in_parts => {
                source.add_part(gathered.kind_if_empty()?, left, &mut batch)?
            }
            _ => return None,
        };
        // (That was wanted for the first item. What follows may be shorter.)
        self.wanted = 0;
        self.at += read;
        self.offset += read as u64;
        Some(batch)
    }
}

/// Reads the content of a batch. After a read has returned `None`, its position means nothing.
struct Source<'a> {
    reader: Reader<'a>,
    /// The room that is left.
    scratch: &'a mut [u8],
    elements: usize,
    bytes: usize,
}

impl<'a> Source<'a> {
    /// Returns how many bytes of the input the keys took. `first` has what was read of the first key before.
    fn add_keys(&mut self, first: &mut KeyMeta, batch: &mut Batch<'a>) -> Option<usize> {
        let mut read = None;
        while batch.keys.len() < BATCH_KEYS
            && self.bytes < BATCH_BYTES
            && self.elements < PART_ELEMENTS
            && let Some(key) = self.key(*first)
        {
            batch.keys.reserve(BATCH_KEYS - batch.keys.len());
            batch.keys.push(key);
            (batch.elements, batch.bytes) = (self.elements, self.bytes);
            (*first, read) = (KeyMeta::default(), Some(self.reader.at));
        }
        read
    }

    /// Like `add_keys`, for a part of a collection that lacks `left` elements. The last part comes with its key, as an event.
    fn add_part(&mut self, kind: u8, left: &mut u64, batch: &mut Batch<'a>) -> Option<usize> {
        let after = left.checked_sub(PART_ELEMENTS as u64).filter(|n| *n > 0)?;
        batch.part = Some((self.elements(kind, PART_ELEMENTS)?, after));
        (batch.elements, batch.bytes) = (self.elements, self.bytes);
        *left = after;
        Some(self.reader.at)
    }

    #[inline(always)]
    fn key(&mut self, mut meta: KeyMeta) -> Option<BatchKey<'a>> {
        let kind = read_attributes(&mut self.reader, &mut meta).ok()?;
        let name = self.string()?;
        let value = match kind {
            kind::STRING => match self.reader.text().ok()? {
                StringHeader::Int(number) => BatchValue::Int(number.into()),
                header => BatchValue::Str(self.resolve(header)?),
            },
            kind::HASH_LISTPACK => BatchValue::HashListpack(self.listpack(2)?),
            kind::SET_LISTPACK => BatchValue::SetListpack(self.listpack(1)?),
            kind::ZSET_LISTPACK => BatchValue::ZSetListpack(self.listpack(2)?),
            kind::SET_INTSET => BatchValue::Owned(Value::SetIntset(self.string()?.to_vec())),
            kind::LIST_QUICKLIST_2 => BatchValue::Owned(self.list_of_one_node()?),
            kind::HASH | kind::SET | kind::ZSET_2 => match self.reader.length().ok()? {
                count if (1..=PART_ELEMENTS as u64).contains(&count) => {
                    BatchValue::Elements(self.elements(kind, count as usize)?)
                }
                _ => return None,
            },
            _ => return None,
        };
        Some(BatchKey { name, meta, value })
    }

    fn listpack(&mut self, each: usize) -> Option<&'a [u8]> {
        let blob = self.string()?;
        listpack_has_entries(blob, each)?.then_some(blob)
    }

    fn list_of_one_node(&mut self) -> Option<Value> {
        let (nodes, container) = (self.reader.length().ok()?, self.reader.length().ok()?);
        if nodes != 1 || !list::is_container(container) {
            return None;
        }
        let node = list::part(kind::LIST_QUICKLIST_2, container, self.string()?.to_vec());
        Some(Value::List(vec![node.ok()??]))
    }

    fn elements(&mut self, kind: u8, count: usize) -> Option<Elements<'a>> {
        self.elements += count;
        Some(match kind {
            kind::HASH => Elements::Hash(self.repeat(count, |s| Some((s.string()?, s.string()?)))?),
            kind::SET => Elements::Set(self.repeat(count, Source::string)?),
            _ => Elements::ZSet(self.repeat(count, |s| {
                Some((s.string()?, collection::score(&mut s.reader, true).ok()?))
            })?),
        })
    }

    fn repeat<T>(&mut self, count: usize, read: impl Fn(&mut Self) -> Option<T>) -> Option<Vec<T>> {
        let mut all = Vec::with_capacity(count);
        for _ in 0..count {
            all.push(read(self)?);
        }
        Some(all)
    }

    #[inline(always)]
    fn string(&mut self) -> Option<&'a [u8]> {
        let header = self.reader.text().ok()?;
        self.resolve(header)
    }

    #[inline(always)]
    fn resolve(&mut self, header: StringHeader) -> Option<&'a [u8]> {
        let string = match header {
            StringHeader::Plain(length) => self.reader.take(length).ok()?,
            StringHeader::Int(number) => self.digits(number)?,
            StringHeader::Lzf { packed, plain } => self.decompress(packed, plain)?,
        };
        self.bytes += string.len();
        Some(string)
    }

    fn digits(&mut self, number: i32) -> Option<&'a [u8]> {
        let digits = ItoaBuffer::new(number.into());
        let room = self.scratch.split_off_mut(..digits.len())?;
        room.copy_from_slice(&digits);
        Some(room)
    }

    /// A string that was decompressed ahead takes its room, too: it must not change where a batch ends.
    fn decompress(&mut self, packed: u64, plain: u64) -> Option<&'a [u8]> {
        let length = usize::try_from(plain).ok()?;
        let room = self.scratch.get_mut(..length.checked_add(lzf::SLACK)?)?;
        let input = &self.reader.bytes[self.reader.at..];
        let known = self.reader.decompressed(packed, plain);
        let packed = self.reader.take(packed).ok()?.len();
        if known.is_none() && lzf::decompress_into(input, packed, room)? != length {
            return None;
        }
        let (string, rest) = mem::take(&mut self.scratch).split_at_mut(length);
        self.scratch = rest;
        known.or(Some(string))
    }
}

#[cfg(test)]
#[path = "batch_tests.rs"]
mod tests;
