//! Strings as memcached's items: values with [`ItemMeta`].
//!
//! A string that has none, because a Redis command wrote it, has the flags 0 and a version that is a hash of its key
//! and value.

use alloc::vec::Vec;
use core::ops::Range;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use super::context::{Data, Text};
use super::keyspace::deletion;
use super::string::encoded;
use crate::config::NotifyEvents;
use crate::face::Now;
use crate::memcached::Mode;
use crate::store::{Deadline, ItemMeta, Key, Place};
use crate::value::number::ItoaBuffer;

/// Larger times are Unix times.
const RELATIVE_MAX_S: i64 = 30 * 24 * 60 * 60;

/// The highest bit of a version that is a hash: below 2⁶³ for clients with signed numbers, and above all versions from the clock.
pub const HASHED_VERSION: u64 = 1 << 62;

/// The expiry, in Unix milliseconds, that a time of the protocol means.
pub fn deadline(now: Now, time: impl Into<i64>) -> Option<u64> {
    let time = time.into();
    match time {
        0 => None,
        ..0 => Some(1),
        1..=RELATIVE_MAX_S => Some(now.unix_ms() + time as u64 * 1000),
        _ => Some(time as u64 * 1000),
    }
}

/// Gives out versions. They follow the clock, so that neither a restart nor a failover repeats them.
#[derive(Debug, Default)]
pub struct Versions(u64);

impl Versions {
    /// A version that was not given before.
    pub fn next(&mut self, now: Now) -> u64 {
        self.0 = (self.0 + 1).max(now.unix_us);
        self.0
    }
}

/// Why an item was not changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unchanged {
    /// The key exists, or does not, against the mode.
    NotStored,
    /// The item has another version.
    Exists,
    /// The item does not exist.
    NotFound,
    /// The item's value is no number.
    NotNumeric,
    /// The item's value is no string.
    WrongType,
}

/// A write of a value.
pub struct Write<'a> {
    /// What happens to an item that exists.
    pub mode: Mode,
    /// The new value, or what is added to the old one.
    pub value: &'a [u8],
    /// The client's own flags.
    pub flags: u32,
    /// When the item expires, in Unix milliseconds.
    pub deadline: Option<u64>,
    /// The item's new version.
    pub cas: u64,
    /// The version that it must have now.
    pub compare: Option<u64>,
    /// If `compare` is older than the item's version, the value is stored as stale.
    pub may_be_stale: bool,
    /// A missing item is created also by appending or prepending.
    pub creates: bool,
}

/// The string at a place, which must be one.
pub fn text<'a>(d: &'a Data<'_>, place: Place) -> Text<'a> {
    Text::of(d.value(place)).unwrap_or(Text::Inline(b""))
}

/// The metadata of the string at a place.
pub fn meta(d: &Data<'_>, place: Place) -> ItemMeta {
    let entry = d.keyspace.store.entry(d.db, place);
    entry.item().unwrap_or_else(|| ItemMeta {
        cas: xxh3_64_with_seed(&text(d, place), xxh3_64(entry.key())) >> 2 | HASHED_VERSION,
        ..ItemMeta::default()
    })
}

/// An item before a Redis command edits a part of its value, which takes its metadata away.
pub(crate) struct Before {
    meta: ItemMeta,
    len: usize,
    part: Range<usize>,
    bytes: Vec<u8>,
}

impl Before {
    /// `None` if the string at this place is no item.
    #[inline]
    pub(crate) fn edit(d: &Data<'_>, place: Place, part: Range<usize>) -> Option<Before> {
        let meta = d.keyspace.store.entry(d.db, place).item()?;
        let text = text(d, place);
        let part = part.start.min(text.len())..part.end.min(text.len());
        Some(Before {
            meta,
            len: text.len(),
            bytes: text[part.clone()].to_vec(),
            part,
        })
    }

    /// Gives the metadata back if the edit has changed nothing.
    #[cold]
    pub(crate) fn restore_if_unchanged(self, d: &mut Data<'_>, key: Key<'_>) {
        let is_same = |place: &Place| {
            let text = text(d, *place);
            text.len() == self.len && text[self.part] == self.bytes
        };
        if let Some(place) = d.keyspace.store.find(d.db, key).filter(is_same) {
            d.keyspace.store.set_item(d.db, key, place, self.meta);
        }
    }
}

/// The expiry of the key at a place.
pub fn deadline_at(d: &Data<'_>, place: Place) -> Option<u64> {
    d.keyspace.store.entry(d.db, place).deadline()
}

/// Looks up an item to read it, without recording a use. A value of another type is a miss, as for MGET.
pub fn lookup_no_touch(d: &mut Data<'_>, key: Key<'_>) -> Option<Place> {
    d.lookup_no_touch(key)
        .filter(|place| d.string(*place).is_ok())
}

/// Records that an item was read.
pub fn fetched(d: &mut Data<'_>, place: Place) {
    d.used(place);
    d.keyspace.store.note_fetched(d.db, place);
}

/// Looks up a key of any type to delete it.
pub fn find_to_delete(d: &mut Data<'_>, key: Key<'_>) -> Option<Place> {
    let found = d.lookup_no_stats(key);
    if found.is_none() {
        d.note_delete_miss(key);
    }
    found
}

/// Looks up an item to change it, if it has the version `compare`.
pub fn find(d: &mut Data<'_>, key: Key<'_>, compare: Option<u64>) -> Result<Place, Unchanged> {
    let place = d.lookup_no_stats(key).ok_or(Unchanged::NotFound)?;
    d.string(place).map_err(|_| Unchanged::WrongType)?;
    match compare {
        Some(cas) if cas != meta(d, place).cas => Err(Unchanged::Exists),
        _ => Ok(place),
    }
}

/// Stores a value, unless mode or version forbid it. Appending and prepending end at `most` bytes.
pub fn store(
    d: &mut Data<'_>,
    key: Key<'_>,
    write: &Write<'_>,
    most: usize,
) -> Result<Place, Unchanged> {
    let mut new = ItemMeta {
        cas: write.cas,
        flags: write.flags,
        ..ItemMeta::default()
    };
    let mut deadline = write.deadline;
    match (write.mode, write.compare) {
        (Mode::Set, None) => {}
        (Mode::Add, _) if d.lookup_write(key).is_some() => return Err(Unchanged::NotStored),
        (Mode::Add, _) => {}
        (Mode::Replace, None) => _ = d.lookup_no_stats(key).ok_or(Unchanged::NotStored)?,
        (Mode::Set | Mode::Replace, Some(cas)) => {
            let place = find(d, key, None)?;
            let old = meta(d, place);
            if write.may_be_stale && cas < old.cas {
                (new.stale, new.won, deadline) = (true, old.won, deadline_at(d, place));
            } else if cas != old.cas {
                return Err(Unchanged::Exists);
            }
        }
        (Mode::Append | Mode::Prepend, compare) => match find(d, key, compare) {
            Ok(place) => return extend(d, key, place, write, most),
            Err(Unchanged::NotFound) if write.creates => {}
            Err(Unchanged::NotFound) => return Err(Unchanged::NotStored),
            Err(other) => return Err(other),
        },
    }
    Ok(set(d, key, write.value, deadline, new))
}

fn extend(
    d: &mut Data<'_>,
    key: Key<'_>,
    place: Place,
    write: &Write<'_>,
    most: usize,
) -> Result<Place, Unchanged> {
    let (old, deadline) = (text(d, place), deadline_at(d, place));
    if old.len() + write.value.len() > most {
        return Err(Unchanged::NotStored);
    }
    let new = renewed(d, place, write.cas);
    if write.mode == Mode::Prepend {
        let value = [write.value, &old].concat();
        return Ok(set(d, key, &value, deadline, new));
    }
    let value = [&old, write.value].concat();
    (d.keyspace.effects).instead(d.db, &[b"APPEND", key.bytes, write.value]);
    Ok(put(d, key, &value, deadline, (new, "append")))
}

/// The metadata of an item whose value is derived from its old one.
fn renewed(d: &Data<'_>, place: Place, cas: u64) -> ItemMeta {
    let old = d.keyspace.store.entry(d.db, place).item();
    ItemMeta {
        cas,
        flags: old.map_or(0, |old| old.flags),
        ..ItemMeta::default()
    }
}

/// The number that the string at a place is.
pub fn number(d: &Data<'_>, place: Place) -> Result<u64, Unchanged> {
    match core::str::from_utf8(text(d, place).trim_ascii()).map(str::parse) {
        Ok(Ok(number)) => Ok(number),
        _ => Err(Unchanged::NotNumeric),
    }
}

/// Adds to a number of 64 bits, which wraps around, or subtracts down to 0. Returns its new place.
pub fn count(
    d: &mut Data<'_>,
    key: Key<'_>,
    place: Place,
    (delta, up): (u64, bool),
    cas: u64,
) -> Result<Place, Unchanged> {
    let old = number(d, place)?;
    let new = if up {
        old.wrapping_add(delta)
    } else {
        old.saturating_sub(delta)
    };
    let (deadline, meta) = (deadline_at(d, place), renewed(d, place, cas));
    Ok(set(
        d,
        key,
        alloc::format!("{new}").as_bytes(),
        deadline,
        meta,
    ))
}

/// Stores an item in any case.
pub fn set(
    d: &mut Data<'_>,
    key: Key<'_>,
    value: &[u8],
    deadline: Option<u64>,
    meta: ItemMeta,
) -> Place {
    d.notify_set(key, "string");
    let at = ItoaBuffer::new(deadline.unwrap_or(0) as i64);
    let words: [&[u8]; 5] = [b"SET", key.bytes, value, b"PXAT", &at];
    let count = if deadline.is_some() { 5 } else { 3 };
    d.keyspace.effects.instead(d.db, &words[..count]);
    put(d, key, value, deadline, (meta, "set"))
}

fn put(
    d: &mut Data<'_>,
    key: Key<'_>,
    value: &[u8],
    deadline: Option<u64>,
    (meta, event): (ItemMeta, &'static str),
) -> Place {
    let found = d.keyspace.store.find(d.db, key);
    let (access, store) = (d.access_at(found), &mut d.keyspace.store);
    let place = match found {
        Some(place) => {
            let deadline = deadline.map_or(Deadline::Clear, Deadline::At);
            store.set_at(d.db, key, place, encoded(value), deadline, access)
        }
        None => store.insert(d.db, key, encoded(value), deadline, access),
    };
    set_meta(d, key, place, meta);
    d.notify(NotifyEvents::STRING, event, key.bytes);
    place
}

/// Changes an item's metadata.
pub fn set_meta(d: &mut Data<'_>, key: Key<'_>, place: Place, meta: ItemMeta) {
    d.keyspace.store.set_item(d.db, key, place, meta);
    if d.keyspace.effects.are_read() {
        let text = meta.text();
        (d.keyspace.effects).instead(d.db, &ItemMeta::command(&text, key.bytes));
    }
    d.keyspace.effects.dirty += 1;
}

/// Changes a key's expiry.
pub fn touch(d: &mut Data<'_>, key: Key<'_>, place: Place, deadline: Option<u64>) {
    if deadline == deadline_at(d, place) {
        return;
    }
    d.set_deadline(key, place, deadline);
    let (effects, at) = (&mut d.keyspace.effects, deadline.map(|at| at as i64));
    match at {
        Some(at) => effects.instead(d.db, &[b"PEXPIREAT", key.bytes, &ItoaBuffer::new(at)]),
        None => effects.instead(d.db, &[b"PERSIST", key.bytes]),
    }
    let event = if at.is_some() { "expire" } else { "persist" };
    d.notify(NotifyEvents::GENERIC, event, key.bytes);
}

/// Deletes a key.
pub fn delete(d: &mut Data<'_>, key: Key<'_>, place: Place) {
    d.delete(key, place);
    let verb = deletion(d.config.lazyfree_lazy_user_del);
    d.keyspace.effects.instead(d.db, &[verb, key.bytes]);
}
