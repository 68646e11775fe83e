//! The text protocol's commands on items.

use smallvec::SmallVec;

use super::call::{Call, Stop, reply, reply_for, write_number};
use crate::data::context::{Data, Text};
use crate::data::item::{self, Unchanged, Write};
use crate::memcached::{Mode, Words};
use crate::store::{Key, Place};

/// This many keys are prefetched together.
const PREFETCHED: usize = 16;

/// A reply of this many bytes is checked for keys that its request repeats.
const UNCHECKED_BYTES: u64 = 1 << 20;

/// The memory of a reply with many items.
struct ReplyCheck<'a> {
    keys: &'a [&'a [u8]],
    start: u64,
    /// Whether there is room for the keys that are repeated, once the reply is long enough to ask.
    fits: Option<bool>,
}

impl ReplyCheck<'_> {
    fn admits_more(&mut self, d: &Data<'_>) -> bool {
        d.out.position() - self.start <= UNCHECKED_BYTES
            || *(self.fits).get_or_insert_with(|| d.check_repeated_keys(self.keys).is_ok())
    }
}

impl Call<'_> {
    fn reply_check<'a>(&self, keys: &'a [&'a [u8]]) -> ReplyCheck<'a> {
        let (start, fits) = (self.session.out.position(), None);
        ReplyCheck { keys, start, fits }
    }

    /// Ends a reply with items, or replaces it with an error.
    fn end_items(&mut self, check: &ReplyCheck<'_>) -> Result<(), Stop> {
        if check.fits == Some(false) {
            self.session.out.truncate(check.start);
            return self.refuse("SERVER_ERROR out of memory writing get response");
        }
        self.answer("END")
    }

    /// `get`, `gets`.
    pub(super) fn get(
        &mut self,
        keys: &[&[u8]],
        with_cas: bool,
        hash: Option<u64>,
    ) -> Result<(), Stop> {
        let read = |d: &mut Data<'_>, key: Key<'_>| {
            let found = item::lookup_no_touch(d, key);
            d.stats.items.get.count(found.is_some());
            if let Some(place) = found {
                write_item(d, key, place, with_cas);
            }
        };
        let mut check = self.reply_check(keys);
        if let [key] = keys {
            self.run(&[b"get", key], hash, |d| read(d, d.first_key(key)))?;
        } else {
            let words: Words<'_> = [&b"mget"[..]].iter().chain(keys).copied().collect();
            self.run(&words, hash, |d| {
                for some in keys.chunks(PREFETCHED) {
                    if !check.admits_more(d) {
                        break;
                    }
                    let some: SmallVec<_, PREFETCHED> = some.iter().map(|k| d.key(k)).collect();
                    d.prefetch(&some);
                    some.into_iter().for_each(|key| read(d, key));
                }
            })?;
        }
        self.end_items(&check)
    }

    /// `gat`, `gats`.
    pub(super) fn get_and_touch(
        &mut self,
        keys: &[&[u8]],
        with_cas: bool,
        time: i32,
    ) -> Result<(), Stop> {
        let commands: SmallVec<[&[u8]; 2], 4> = keys.iter().map(|key| [b"getex", *key]).collect();
        let mut check = self.reply_check(keys);
        let admitted = commands.iter().map(|words| self.admit(words));
        for command in admitted.collect::<Result<SmallVec<_, 4>, _>>()? {
            self.run_admitted(command, |d| {
                let key = d.key(command.args[1]);
                let found = item::lookup_no_touch(d, key);
                d.stats.items.touch.count(found.is_some());
                if let Some(place) = found {
                    item::touch(d, key, place, item::deadline(d.now, time));
                    if check.admits_more(d) {
                        write_item(d, key, place, with_cas);
                    }
                }
            });
        }
        self.end_items(&check)
    }

    /// `set`, `add`, `replace`, `append`, `prepend`, `cas`.
    pub(super) fn store(
        &mut self,
        (mode, compare): (Mode, Option<u64>),
        (key, hash): (&[u8], Option<u64>),
        value: &[u8],
        (flags, time): (u32, i32),
    ) -> Result<(), Stop> {
        let write = Write {
            mode,
            value,
            flags,
            deadline: item::deadline(self.now, time),
            cas: self.next_version(),
            compare,
            may_be_stale: false,
            creates: false,
        };
        self.run(&[stands_for(mode), key, value], hash, |d| {
            let stored = store(d, d.first_key(key), &write);
            reply(d.out, stored.map_or_else(reply_for, |_| "STORED"));
        })
    }

    /// `delete`.
    pub(super) fn delete(&mut self, key: &[u8]) -> Result<(), Stop> {
        self.run(&[b"del", key], None, |d| {
            let key = d.key(key);
            let found = item::find_to_delete(d, key).map(|place| item::delete(d, key, place));
            d.stats.items.delete.count(found.is_some());
            reply(d.out, found.map_or("NOT_FOUND", |()| "DELETED"));
        })
    }

    /// `incr`, `decr`.
    pub(super) fn count(&mut self, key: &[u8], delta: u64, up: bool) -> Result<(), Stop> {
        let cas = self.next_version();
        self.run(
            &[if up { b"incr" } else { b"decr" }, key],
            None,
            |d| match count(d, d.key(key), None, (delta, up), cas) {
                Ok(place) => write_value(d, place),
                Err(why) => reply(d.out, reply_for(why)),
            },
        )
    }

    /// `touch`.
    pub(super) fn touch(&mut self, key: &[u8], time: i32) -> Result<(), Stop> {
        self.run(&[b"getex", key], None, |d| {
            let found = touch(d, d.key(key), time.into());
            reply(d.out, found.map_or("NOT_FOUND", |_| "TOUCHED"));
        })
    }

    /// A value that could not be stored was to replace another one, which is out of date therefore: deletes that, as
    /// memcached does. A key of another type stays, since no client reads it as an item. Adds nothing to the reply.
    pub(super) fn forget_replaced(&mut self, key: Option<&[u8]>) -> Result<(), Stop> {
        let Some(key) = key else {
            return Ok(());
        };
        let end = self.session.out.position();
        let outcome = self.run(&[b"del", key], None, |d| {
            let key = d.key(key);
            if let Ok(place) = item::find(d, key, None) {
                item::delete(d, key, place);
            }
        });
        self.session.out.truncate(end);
        outcome.or_else(|stop| {
            if stop == Stop::Later {
                Err(stop)
            } else {
                Ok(())
            }
        })
    }
}

/// The Redis command that a write stands for.
pub(super) fn stands_for(mode: Mode) -> &'static [u8] {
    match mode {
        Mode::Append | Mode::Prepend => b"append",
        Mode::Set | Mode::Add | Mode::Replace => b"set",
    }
}

/// [`item::touch`] of a key of any type, counted.
pub(super) fn touch(d: &mut Data<'_>, key: Key<'_>, time: i64) -> Option<Place> {
    let found = d.lookup_write(key);
    d.stats.items.touch.count(found.is_some());
    found.inspect(|place| item::touch(d, key, *place, item::deadline(d.now, time)))
}

/// [`item::store`], counted.
pub(super) fn store(d: &mut Data<'_>, key: Key<'_>, write: &Write<'_>) -> Result<Place, Unchanged> {
    let stored = item::store(d, key, write, d.config.memcached_max_item_size as usize);
    let stats = &mut d.stats.items;
    stats.sets += 1;
    stats.stored += u64::from(stored.is_ok());
    if write.compare.is_some() && matches!(write.mode, Mode::Set | Mode::Replace) {
        match stored {
            Err(Unchanged::Exists) => stats.cas_mismatches += 1,
            _ => stats.cas.count(stored.is_ok()),
        }
    }
    stored
}

/// [`item::count`] of the item with the version `compare`, counted.
pub(super) fn count(
    d: &mut Data<'_>,
    key: Key<'_>,
    compare: Option<u64>,
    (delta, up): (u64, bool),
    cas: u64,
) -> Result<Place, Unchanged> {
    let found = item::find(d, key, compare);
    let changed = found.and_then(|place| item::count(d, key, place, (delta, up), cas));
    if matches!(changed, Ok(_) | Err(Unchanged::NotFound)) {
        let stats = &mut d.stats.items;
        if up { &mut stats.incr } else { &mut stats.decr }.count(changed.is_ok());
    }
    changed
}

fn write_item(d: &mut Data<'_>, key: Key<'_>, place: Place, with_cas: bool) {
    let kept = d.keyspace.store.entry(d.db, place).item();
    let len = item::text(d, place).len();
    d.out.raw(b"VALUE ");
    d.out.raw(key.bytes);
    write_number(d.out, " ", kept.map_or(0, |meta| meta.flags.into()));
    write_number(d.out, " ", len as u64);
    if with_cas {
        let cas = item::meta(d, place).cas;
        write_number(d.out, " ", cas);
    }
    d.out.raw(b"\r\n");
    write_value(d, place);
    item::fetched(d, place);
}

/// Appends the string at a place, and a line end.
pub(super) fn write_value(d: &mut Data<'_>, place: Place) {
    write_string(d, place);
    d.out.raw(b"\r\n");
}

/// Appends the string at a place.
pub(super) fn write_string(d: &mut Data<'_>, place: Place) {
    match Text::of(d.keyspace.store.entry(d.db, place).value()) {
        Some(Text::Long(text)) => d.out.raw_value(text),
        Some(text) => d.out.raw(&text),
        None => {}
    }
}
