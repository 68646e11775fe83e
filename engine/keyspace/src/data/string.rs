//! String commands.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use bytes::Bytes;
use core::ops::Range;

use super::access;
use super::allowance::{Allowance, FRAMING_BYTES};
use super::blocks::Blocks;
use super::context::{Data, Text};
use super::error::{CommandError, Outcome};
use super::item;
use super::keyspace::deletion;
use super::long;
use super::pace::BYTES_PER_UNIT;
use super::string_options::{EX, Options, PX, PXAT, TimeUnit, parse_deadline};
use crate::config::NotifyEvents;
use crate::resp::Output;
use crate::store::{Deadline, INLINE_MAX, Key, Object, Place, Value, ValueRef};
use crate::value::long_text::TextMut;
use crate::value::number::{ItoaBuffer, parse_i64};

/// Parses a 64-bit integer.
pub fn integer(arg: &[u8]) -> Result<i64, CommandError> {
    parse_i64(arg).ok_or(CommandError::NOT_INTEGER)
}

/// The value to store for a string: an integer if it is one in canonical form.
#[inline]
pub(crate) fn encoded(bytes: &[u8]) -> Value<'_> {
    match bytes.first() {
        Some(b'-' | b'0'..=b'9') if bytes.len() <= 20 => match parse_i64(bytes) {
            Some(n) => Value::Int(n),
            None => Value::Bytes(bytes),
        },
        _ => Value::Bytes(bytes),
    }
}

/// `GET key` → the value, or nil. <https://redis.io/commands/get/>
pub fn get(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let key = d.first_key(args[1]);
    d.lookup_read_with(key, reply_value)
        .unwrap_or_else(|| reply_string(d, None))
}

/// Replies the string at `place`, or nil.
fn reply_string(d: &mut Data<'_>, place: Option<Place>) -> Outcome {
    let Some(place) = place else {
        d.out.null();
        return Ok(());
    };
    reply_value(d.keyspace.store.entry(d.db, place).value(), d.out)
}

#[inline(always)]
fn reply_value(value: ValueRef<'_>, out: &mut Output) -> Outcome {
    match value {
        ValueRef::Inline(bytes) => out.bulk_inlined(bytes),
        ValueRef::Int(n) => out.bulk_int(n),
        ValueRef::Object(Object::Str(text)) => out.bulk_value(text),
        ValueRef::Object(_) => return Err(CommandError::WRONG_TYPE),
    }
    Ok(())
}

/// `SET key value [NX|XX|IFEQ value|IFNE value|IFDEQ digest|IFDNE digest] [GET] [EX s|PX ms|EXAT s|PXAT ms|KEEPTTL]`.
/// <https://redis.io/commands/set/>
pub fn set(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let key = d.first_key(args[1]);
    if args.len() == 3 {
        put(d, key, args[2], Deadline::Clear);
        d.out.ok();
        return Ok(());
    }
    let o = Options::parse_set(&args[3..])?;
    let deadline = match o.time {
        Some((arg, unit)) => Deadline::At(parse_deadline(d, arg, unit, "set")?),
        None if o.keep => Deadline::Keep,
        None => Deadline::Clear,
    };
    let found = if o.get {
        d.lookup_read(key)
    } else {
        d.lookup_no_stats(key)
    };
    if let (true, Some(place)) = (o.get, found) {
        d.string(place)?;
    }
    let allowed = o.allow(d, found)?;
    if o.get {
        reply_string(d, found)?;
    }
    if !allowed {
        if !o.get {
            d.out.null();
        }
        return Ok(());
    }
    put(d, key, args[2], deadline);
    if args.len() == 5 && o.time.is_some_and(|(_, unit)| unit == PXAT) {
        // The command gives the same result everywhere.
    } else if let Deadline::At(at) = deadline {
        let at = ItoaBuffer::new(at as i64);
        let words: [&[u8]; 5] = [b"SET", args[1], args[2], b"PXAT", &at];
        d.keyspace.effects.instead(d.db, &words);
    } else if o.comparison.is_some() {
        // Older servers do not know the condition, which held.
        let words: [&[u8]; 4] = [b"SET", args[1], args[2], b"KEEPTTL"];
        let count = if o.keep { 4 } else { 3 };
        d.keyspace.effects.instead(d.db, &words[..count]);
    } else if o.get {
        let mut words = args[..3].to_vec();
        words.extend(args[3..].iter().filter(|a| !a.eq_ignore_ascii_case(b"get")));
        d.keyspace.effects.instead(d.db, &words);
    }
    if !o.get {
        d.out.ok();
    }
    Ok(())
}

/// Sets a key to a string.
#[inline(always)]
fn write(d: &mut Data<'_>, key: Key<'_>, value: &[u8], deadline: Deadline) {
    d.notify_set(key, "string");
    let found = access::counts_uses(d.config)
        .then(|| d.keyspace.store.find(d.db, key))
        .flatten();
    let access = d.access_at(found);
    let value = match d.keyspace.store.lent_text(value) {
        Some(text) => Value::Object(Object::Str(text)),
        None => encoded(value),
    };
    d.set((key, None), value, deadline, access);
}

/// Like SET: sets a key to a string, and publishes the keyspace event.
#[inline]
fn put(d: &mut Data<'_>, key: Key<'_>, value: &[u8], deadline: Deadline) {
    write(d, key, value, deadline);
    d.notify(NotifyEvents::STRING, "set", key.bytes);
    if let Deadline::At(_) = deadline {
        d.notify(NotifyEvents::GENERIC, "expire", key.bytes);
    }
}

/// `SETNX key value`. <https://redis.io/commands/setnx/>
pub fn setnx(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let key = d.first_key(args[1]);
    let absent = d.lookup_no_stats(key).is_none();
    if absent {
        put(d, key, args[2], Deadline::Clear);
    }
    d.out.int(i64::from(absent));
    Ok(())
}

fn set_with_time(d: &mut Data<'_>, args: &[&[u8]], unit: TimeUnit, command: &str) -> Outcome {
    let key = d.first_key(args[1]);
    let at = parse_deadline(d, args[2], unit, command)?;
    put(d, key, args[3], Deadline::At(at));
    d.keyspace.effects.instead(
        d.db,
        &[
            b"SET",
            args[1],
            args[3],
            b"PXAT",
            &ItoaBuffer::new(at as i64),
        ],
    );
    d.out.ok();
    Ok(())
}

/// `SETEX key seconds value`. <https://redis.io/commands/setex/>
pub fn setex(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    set_with_time(d, args, EX, "setex")
}

/// `PSETEX key milliseconds value`. <https://redis.io/commands/psetex/>
pub fn psetex(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    set_with_time(d, args, PX, "psetex")
}

/// `GETSET key value`. <https://redis.io/commands/getset/>
pub fn getset(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let key = d.first_key(args[1]);
    let found = d.lookup_read(key);
    reply_string(d, found)?;
    put(d, key, args[2], Deadline::Clear);
    d.keyspace
        .effects
        .instead(d.db, &[b"SET", args[1], args[2]]);
    Ok(())
}

/// `GETDEL key`. <https://redis.io/commands/getdel/>
pub fn getdel(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let key = d.first_key(args[1]);
    let found = d.lookup_read(key);
    reply_string(d, found)?;
    if let Some(place) = found {
        d.delete(key, place);
        d.keyspace.effects.instead(d.db, &[b"DEL", args[1]]);
    }
    Ok(())
}

/// `GETEX key [EX s|PX ms|EXAT s|PXAT ms|PERSIST]`. <https://redis.io/commands/getex/>
pub fn getex(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let o = Options::parse_getex(&args[2..])?;
    let key = d.first_key(args[1]);
    let found = d.lookup_read(key);
    let Some(place) = found else {
        d.out.null();
        return Ok(());
    };
    d.string(place)?;
    let deadline = match o.time {
        Some((arg, unit)) => Some(parse_deadline(d, arg, unit, "getex")?),
        None => None,
    };
    reply_string(d, found)?;
    match deadline {
        // On a replica, and while a file is loaded, only the primary's DEL deletes expired keys.
        Some(at) if at <= d.now.unix_ms() && d.obeys_past_deadlines() => {
            d.delete(key, place);
            let verb = deletion(d.config.lazyfree_lazy_expire);
            d.keyspace.effects.instead(d.db, &[verb, args[1]]);
        }
        Some(at) => {
            d.set_deadline(key, place, Some(at));
            d.keyspace
                .effects
                .instead(d.db, &[b"PEXPIREAT", args[1], &ItoaBuffer::new(at as i64)]);
            d.notify(NotifyEvents::GENERIC, "expire", args[1]);
        }
        None if o.persist && d.keyspace.store.entry(d.db, place).deadline().is_some() => {
            d.set_deadline(key, place, None);
            d.keyspace.effects.instead(d.db, &[b"PERSIST", args[1]]);
            d.notify(NotifyEvents::GENERIC, "persist", args[1]);
        }
        None => {}
    }
    Ok(())
}

/// `MGET key [key …]`. <https://redis.io/commands/mget/>
pub fn mget(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let (start, mut allowance) = (d.out.position(), None);
    d.out.array(args.len() - 1);
    for run in args[1..].chunks(16) {
        let written = (d.out.position() - start) as usize;
        if written > UNCHECKED_REPLY_BYTES {
            (allowance.get_or_insert_with(|| allowance_for_values(d, &args[1..])))
                .grow_to(written)?;
        }
        let keys: smallvec::SmallVec<Key<'_>, 16> = run.iter().map(|k| d.key(k)).collect();
        d.prefetch(&keys);
        for key in keys {
            let found = d.lookup_read(key);
            if reply_string(d, found).is_err() {
                d.out.null();
            }
        }
    }
    Ok(())
}

/// A reply of MGET is compared with its allowance from this many bytes on.
const UNCHECKED_REPLY_BYTES: usize = 1 << 20;

/// The allowance for a reply with the values of these keys. It is needed only for keys that are repeated, and for compressed
/// values.
#[cold]
fn allowance_for_values(d: &Data<'_>, keys: &[&[u8]]) -> Allowance {
    let allowance = d.allowance_to_reply();
    if !allowance.is_limited() {
        return allowance;
    }
    let distinct = BTreeSet::from_iter(keys);
    let found =
        (distinct.into_iter()).filter_map(|key| d.keyspace.store.find_entry(d.db, d.key(key)));
    let stored: usize = found.map(|(_, entry)| entry.memory()).sum();
    allowance.beyond(stored + keys.len() * FRAMING_BYTES)
}

/// `MSET key value [key value …]`. <https://redis.io/commands/mset/>
pub fn mset(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    pairs(args, "mset")?;
    put_all(d, args);
    d.out.ok();
    Ok(())
}

/// `MSETNX key value [key value …]`. <https://redis.io/commands/msetnx/>
pub fn msetnx(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    pairs(args, "msetnx")?;
    for key in args[1..].iter().step_by(2) {
        let key = d.key(key);
        if d.lookup_no_stats(key).is_some() {
            d.out.int(0);
            return Ok(());
        }
    }
    put_all(d, args);
    d.out.int(1);
    Ok(())
}

fn pairs(args: &[&[u8]], command: &str) -> Outcome {
    if args.len().is_multiple_of(2) {
        return Err(CommandError::wrong_arity(command));
    }
    Ok(())
}

fn put_all(d: &mut Data<'_>, args: &[&[u8]]) {
    for run in args[1..].chunks(32) {
        let keys: smallvec::SmallVec<Key<'_>, 16> =
            run.iter().step_by(2).map(|k| d.key(k)).collect();
        d.prefetch(&keys);
        for (key, [_, value]) in keys.into_iter().zip(run.as_chunks().0) {
            put(d, key, value, Deadline::Clear);
        }
    }
}

/// `MSETEX numkeys key value [key value …] [NX|XX] [EX s|PX ms|EXAT s|PXAT ms|KEEPTTL]`.
/// <https://redis.io/commands/msetex/>
pub fn msetex(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let count = parse_i64(args[1])
        .and_then(|count| usize::try_from(count).ok())
        .filter(|count| (1..=i32::MAX as usize).contains(count))
        .ok_or(CommandError::fixed("ERR invalid numkeys value"))?;
    if count > (args.len() - 2) / 2 {
        return Err(CommandError::fixed("ERR wrong number of key-value pairs"));
    }
    let (pairs, words) = args[2..].split_at(2 * count);
    let o = Options::parse_msetex(words)?;
    let deadline = match o.time {
        Some((arg, unit)) => Deadline::At(parse_deadline(d, arg, unit, "msetex")?),
        None if o.keep => Deadline::Keep,
        None => Deadline::Clear,
    };
    for name in pairs.iter().step_by(2) {
        let key = d.key(name);
        if let Some(wanted) = o.present
            && d.lookup_no_stats(key).is_some() != wanted
        {
            d.out.int(0);
            return Ok(());
        }
    }
    for pair in pairs.as_chunks::<2>().0 {
        let key = d.key(pair[0]);
        write(d, key, pair[1], deadline);
        if let Deadline::At(_) = deadline {
            d.notify(NotifyEvents::GENERIC, "expire", key.bytes);
        }
        d.notify(NotifyEvents::STRING, "set", key.bytes);
        // Journalled as commands that older servers know.
        let digits;
        let mut set: smallvec::SmallVec<&[u8], 5> =
            smallvec::SmallVec::from([&b"SET"[..], pair[0], pair[1]]);
        match deadline {
            Deadline::At(at) => {
                digits = ItoaBuffer::new(at as i64);
                set.extend([&b"PXAT"[..], &digits]);
            }
            Deadline::Keep => set.push(b"KEEPTTL"),
            Deadline::Clear => {}
        }
        d.keyspace.effects.instead(d.db, &set);
    }
    d.out.int(1);
    Ok(())
}

/// `STRLEN key`. <https://redis.io/commands/strlen/>
pub fn strlen(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let key = d.first_key(args[1]);
    let len = match d.lookup_read(key) {
        Some(place) => d.string(place)?.len(),
        None => 0,
    };
    d.out.int(len as i64);
    Ok(())
}

fn check_length(d: &Data<'_>, len: u64) -> Outcome {
    if len > d.max_string_len() {
        Err(CommandError::TOO_LONG)
    } else {
        Ok(())
    }
}

/// Extends the string at a key with zeros to at least `len` bytes, and calls `change` with its bytes. `change` may
/// append, but modify existing bytes only in `changed`. The key is created if absent, and keeps its deadline. Returns
/// the new length.
///
/// An item of memcached that stays the same keeps its flags and version: replicas may not hear of such an edit.
pub(super) fn edit(
    d: &mut Data<'_>,
    key: Key<'_>,
    found: Option<Place>,
    len: usize,
    changed: Range<usize>,
    change: impl FnOnce(&mut TextMut<'_>),
) -> usize {
    let before = found.and_then(|place| item::Before::edit(d, place, changed.clone()));
    let len = edit_bytes(d, key, found, len, changed, change);
    if let Some(before) = before {
        before.restore_if_unchanged(d, key);
    }
    len
}

/// Extends a string with zeros to at least `len` bytes. One that more than doubles moves to newly allocated zero pages,
/// which cost nothing until they are touched: so setting a far bit is fast.
fn extend_with_zeros(bytes: &mut TextMut<'_>, len: usize) {
    if len > 2 * bytes.capacity() {
        let mut longer = alloc::vec![0; len];
        longer[..bytes.len()].copy_from_slice(bytes);
        bytes.replace(longer);
    } else if len > bytes.len() {
        reserve(bytes, len);
        bytes.resize(len);
    }
}

/// Reserves capacity for `len` bytes and for later growth, from 1 MiB on: only an eighth more, since capacity counts as
/// used memory. Shorter strings are left to the vector, which doubles its capacity.
fn reserve(bytes: &mut TextMut<'_>, len: usize) {
    const LARGE: usize = 1 << 20;
    if len > bytes.capacity() && len >= LARGE {
        bytes.reserve_exact(len + len / 8 - bytes.len());
    }
}

fn edit_bytes(
    d: &mut Data<'_>,
    key: Key<'_>,
    found: Option<Place>,
    len: usize,
    changed: Range<usize>,
    change: impl FnOnce(&mut TextMut<'_>),
) -> usize {
    if found.is_none() {
        d.notify_if_new(d.db, key);
    }
    let access = d.access_at(found);
    // A long string is modified in place.
    if let Some(place) = found
        && let ValueRef::Object(Object::Str(_)) = d.value(place)
    {
        d.keyspace.effects.dirty += 1;
        let edited = d.keyspace.store.modify(d.db, key, place, |object| {
            let Object::Str(text) = object else {
                unreachable!("the value is a string");
            };
            text.edit(changed, |bytes| {
                extend_with_zeros(bytes, len);
                change(bytes);
                bytes.len()
            })
        });
        let Some(len) = edited else {
            unreachable!("a long string is an object");
        };
        return len;
    }
    let mut bytes = match found {
        Some(place) => Text::of(d.value(place)).map_or(Vec::new(), |t| t.to_vec()),
        None => Vec::new(),
    };
    let mut start = 0;
    let mut text = TextMut::new(&mut bytes, &mut start);
    extend_with_zeros(&mut text, len);
    change(&mut text);
    let len = text.len();
    let short;
    let value = if len <= INLINE_MAX {
        short = bytes;
        Value::Bytes(&short)
    } else {
        Value::Object(Object::Str(bytes.into()))
    };
    let deadline = found.map_or(Deadline::Clear, |_| Deadline::Keep);
    let place = d.set((key, found), value, deadline, access);
    d.keyspace.store.set_raw(d.db, place);
    len
}

/// `APPEND key value`. <https://redis.io/commands/append/>
pub fn append(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let key = d.first_key(args[1]);
    let found = d.lookup_no_stats(key);
    let Some(place) = found else {
        write(d, key, args[2], Deadline::Clear);
        d.notify(NotifyEvents::STRING, "append", key.bytes);
        d.out.int(args[2].len() as i64);
        return Ok(());
    };
    let len = d.string(place)?.len();
    check_length(d, len as u64 + args[2].len() as u64)?;
    if !long::own_string(d, key, found) {
        return Ok(());
    }
    let len = edit(d, key, found, 0, 0..0, |bytes| {
        reserve(bytes, bytes.len() + args[2].len());
        bytes.extend_from_slice(args[2]);
    });
    d.notify(NotifyEvents::STRING, "append", key.bytes);
    d.out.int(len as i64);
    Ok(())
}

/// `SETRANGE key offset value`. <https://redis.io/commands/setrange/>
pub fn setrange(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let offset = integer(args[2])?;
    if offset < 0 {
        return Err(CommandError::fixed("ERR offset is out of range"));
    }
    let key = d.first_key(args[1]);
    let found = d.lookup_no_stats(key);
    let len = match found {
        Some(place) => d.string(place)?.len(),
        None => 0,
    };
    let patch = args[3];
    if patch.is_empty() {
        d.out.int(len as i64);
        return Ok(());
    }
    check_length(d, (offset as u64).saturating_add(patch.len() as u64))?;
    d.check_growth((offset as usize).saturating_sub(len))?;
    if !long::own_string(d, key, found) {
        return Ok(());
    }
    let offset = offset as usize;
    let patched = offset..offset + patch.len();
    let len = edit(d, key, found, patched.end, patched.clone(), |bytes| {
        bytes[patched].copy_from_slice(patch);
    });
    d.notify(NotifyEvents::STRING, "setrange", key.bytes);
    d.out.int(len as i64);
    Ok(())
}

/// `GETRANGE key start end`. <https://redis.io/commands/getrange/>
pub fn getrange(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let (start, end) = (integer(args[2])?, integer(args[3])?);
    let (key, units) = (d.first_key(args[1]), d.read_units());
    let Some(place) = d.lookup_read(key) else {
        d.out.bulk(b"");
        return Ok(());
    };
    let text =
        Text::of(d.keyspace.store.entry(d.db, place).value()).ok_or(CommandError::WRONG_TYPE)?;
    let len = text.len() as i64;
    if (start < 0 && end < 0 && start > end) || len == 0 {
        d.out.bulk(b"");
        return Ok(());
    }
    let from_end = |i: i64| {
        if i < 0 {
            len.saturating_add(i).max(0)
        } else {
            i
        }
    };
    let (start, end) = (from_end(start), from_end(end).min(len - 1));
    let range = match start > end {
        true => 0..0,
        false => start as usize..end as usize + 1,
    };
    let Some(mut blocks) = Blocks::of(&text, range.clone(), BYTES_PER_UNIT / 4, units) else {
        d.out.bulk(&text[range]);
        return Ok(());
    };
    long::reply_from_held(d, args[1], async move |out, pace| {
        pace.announce(blocks.units()).await;
        let mut pieces = Vec::new();
        let mut copy = |_, block: &[u8]| pieces.push(Bytes::copy_from_slice(block));
        while blocks.next(pace, &mut copy).await.is_some() {}
        out.bulk_pieces(pieces);
    })
}

/// `SUBSTR key start end`: the old name of GETRANGE. <https://redis.io/commands/substr/>
pub fn substr(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    getrange(d, args)
}
