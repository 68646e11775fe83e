//! Commands on hashes.

use alloc::vec::Vec;

use super::allowance::FRAMING_BYTES;
use super::collection;
use super::collection::{Reading, find, read};
use super::context::Data;
use super::draw::Draw;
use super::error::{CommandError, Outcome};
use super::expiring::{MAX_UNNAMED, delete_expired, delete_expired_unnamed, journal_expiry};
use super::limits::hash_limits;
use super::long;
use super::scan::{scan_collection, split_flag};
use super::string::integer;
use crate::random::Random;
use crate::resp::Output;
use crate::store::{Key, Place};
use crate::value::hash::{Hash, Limits, Live};
use crate::value::listpack::Entry;
use crate::value::longdouble::LongDouble;
use crate::value::sample;

/// Looks up the command's first key, to read the fields of the hash that have not expired.
fn live<'d>(
    d: &'d mut Data<'_>,
    key: &[u8],
) -> Result<(Option<Live<'d>>, &'d mut Output, &'d mut Random), CommandError> {
    let before = d.due_before();
    let Reading { value, out, random } = read::<Hash>(d, key)?;
    Ok((value.map(|hash| hash.at(before)), out, random))
}

/// Like [`live`], for a command that names fields: on a primary it first deletes those of them that have expired.
fn live_fields<'d>(
    d: &'d mut Data<'_>,
    args: &[&[u8]],
) -> Result<(Option<Live<'d>>, &'d mut Output), CommandError> {
    if d.has_due_fields() {
        let key = d.first_key(args[1]);
        let found = d.lookup_no_stats(key);
        delete_expired::<Hash>(d, key, found, args[2..].iter().copied());
    }
    let (hash, out, _) = live(d, args[1])?;
    Ok((hash, out))
}

/// A field's value in the hash at `found`.
fn field<'d>(d: &'d Data<'_>, found: Option<Place>, field: &[u8]) -> Option<Entry<'d>> {
    let hash = collection::of::<Hash>(d.value(found?)).ok()?;
    hash.at(d.due_before()).get(field)
}

/// Calls `change` with the hash at a key, which is created if absent.
#[inline]
fn edit<R>(
    d: &mut Data<'_>,
    key: Key<'_>,
    found: Option<Place>,
    change: impl FnOnce(&mut Hash, &Limits) -> R,
) -> R {
    let limits = hash_limits(d.config, &d.keyspace.store);
    collection::edit(d, key, found, |hash| change(hash, &limits))
}

#[inline]
pub(crate) fn reply(out: &mut Output, entry: Entry<'_>) {
    match entry {
        Entry::Int(n) => out.bulk_int(n),
        Entry::Str(bytes) => out.bulk(bytes),
    }
}

/// Sets all field-value pairs of the arguments; returns the number of new fields.
fn set_all(d: &mut Data<'_>, args: &[&[u8]], command: &str) -> Result<usize, CommandError> {
    if args.len() % 2 == 1 {
        return Err(CommandError::wrong_arity(command));
    }
    let key = d.first_key(args[1]);
    let found = find::<Hash>(d, key)?;
    let pairs = &args[2..];
    let longest = pairs.iter().map(|arg| arg.len()).max().unwrap_or(0);
    let found = delete_expired::<Hash>(d, key, found, pairs.iter().step_by(2).copied());
    let created = edit(d, key, found, |hash, limits| {
        hash.make_room_for(pairs.len() / 2, longest, limits);
        let set = |[field, value]: &&[&[u8]; 2]| {
            let created = hash.set(field, value, limits);
            hash.set_time(field, None, limits.hash_key);
            created
        };
        pairs.as_chunks().0.iter().filter(set).count()
    });
    d.notify_fields("hset", key, pairs.iter().step_by(2));
    d.count_as(pairs.len() / 2);
    Ok(created)
}

/// `HSET key field value [field value …]`. <https://redis.io/commands/hset/>
pub fn hset(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let created = set_all(d, args, "hset")?;
    d.out.int(created as i64);
    Ok(())
}

/// `HMSET key field value [field value …]`. <https://redis.io/commands/hmset/>
pub fn hmset(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    set_all(d, args, "hmset")?;
    d.out.ok();
    Ok(())
}

/// `HSETNX key field value`. <https://redis.io/commands/hsetnx/>
pub fn hsetnx(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let key = d.first_key(args[1]);
    let found = find::<Hash>(d, key)?;
    let absent = field(d, found, args[2]).is_none();
    if absent {
        let found = delete_expired::<Hash>(d, key, found, core::iter::once(args[2]));
        edit(d, key, found, |hash, limits| {
            hash.set(args[2], args[3], limits)
        });
        d.notify_fields("hset", key, &args[2..3]);
    }
    d.out.int(i64::from(absent));
    Ok(())
}

/// `HGET key field`. <https://redis.io/commands/hget/>
pub fn hget(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let (hash, out) = live_fields(d, args)?;
    match hash.and_then(|h| h.get(args[2])) {
        Some(value) => reply(out, value),
        None => out.null(),
    }
    Ok(())
}

/// `HMGET key field [field …]`. <https://redis.io/commands/hmget/>
pub fn hmget(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let allowance = d.allowance_to_reply();
    let (hash, out) = live_fields(d, args)?;
    // Only fields that are repeated need the allowance.
    let stored = hash.map_or(0, |hash| hash.whole().memory_bytes());
    let (start, mut allowance) = (
        out.position(),
        allowance.beyond(stored + args.len() * FRAMING_BYTES),
    );
    out.array(args.len() - 2);
    for field in &args[2..] {
        match hash.and_then(|h| h.get(field)) {
            Some(value) => reply(out, value),
            None => out.null(),
        }
        allowance.grow_to((out.position() - start) as usize)?;
    }
    Ok(())
}

/// `HDEL key field [field …]`. <https://redis.io/commands/hdel/>
pub fn hdel(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let key = d.first_key(args[1]);
    let found = find::<Hash>(d, key)?;
    // Expired fields count, as in Redis. If no field exists, the hash is not modified, since that could copy a shared
    // one.
    let hits = found
        .and_then(|place| collection::of::<Hash>(d.value(place)).ok())
        .is_some_and(|hash| args[2..].iter().any(|f| hash.contains(f)));
    let Some(place) = found.filter(|_| hits) else {
        d.out.int(0);
        return Ok(());
    };
    let (are_named, mut named) = (d.config.notify_keyspace_events.has_subkeys(), Vec::new());
    let removed = edit(d, key, found, |hash, _| {
        let removed = args[2..].iter().filter(|f| hash.remove(f));
        (removed.inspect(|&field| named.extend(are_named.then_some(field)))).count()
    });
    d.notify_fields("hdel", key, named);
    collection::delete_if_empty::<Hash>(d, key, place);
    d.count_as(removed);
    d.out.int(removed as i64);
    Ok(())
}

/// `HLEN key`. <https://redis.io/commands/hlen/>
pub fn hlen(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let (hash, out, _) = live(d, args[1])?;
    // Expired fields count, as in Redis.
    out.int(hash.map_or(0, |h| h.whole().len()) as i64);
    Ok(())
}

/// `HEXISTS key field`. <https://redis.io/commands/hexists/>
pub fn hexists(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let (hash, out) = live_fields(d, args)?;
    out.int(i64::from(hash.is_some_and(|h| h.get(args[2]).is_some())));
    Ok(())
}

/// `HSTRLEN key field`. <https://redis.io/commands/hstrlen/>
pub fn hstrlen(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let (hash, out) = live_fields(d, args)?;
    let value = hash.and_then(|h| h.get(args[2]));
    out.int(value.map_or(0, Entry::text_len) as i64);
    Ok(())
}

/// `HGETALL key`. <https://redis.io/commands/hgetall/>
pub fn hgetall(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    reply_all(d, args[1], Output::map, |out, (field, value)| {
        reply(out, field);
        reply(out, value);
    })
}

/// `HKEYS key`. <https://redis.io/commands/hkeys/>
pub fn hkeys(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    reply_all(d, args[1], Output::array, |out, (field, _)| {
        reply(out, field)
    })
}

/// `HVALS key`. <https://redis.io/commands/hvals/>
pub fn hvals(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    reply_all(d, args[1], Output::array, |out, (_, value)| {
        reply(out, value)
    })
}

/// Replies a `header` with the number of fields, and has `write` reply each with its value.
#[inline]
fn reply_all(
    d: &mut Data<'_>,
    key: &[u8],
    header: fn(&mut Output, usize),
    write: impl Fn(&mut Output, (Entry<'_>, Entry<'_>)) + 'static,
) -> Outcome {
    let (units, before) = (d.read_units(), d.due_before());
    let (hash, out, _) = live(d, key)?;
    let whole = hash.map(Live::whole);
    if whole.is_some_and(|hash| long::exceeds(units, hash.len(), hash.len(), hash.memory_bytes())) {
        return long::reply_from(d, key, async move |hash: &Hash, out, pace| {
            let hash = hash.at(before);
            header(out, hash.len());
            pace.reply_each(out, hash.len(), hash.iter(), write).await;
        });
    }
    header(out, hash.map_or(0, Live::len));
    match hash {
        Some(hash) if hash.hides_some() => hash.iter().for_each(|pair| write(out, pair)),
        Some(hash) => hash.whole().iter().for_each(|pair| write(out, pair)),
        None => {}
    }
    Ok(())
}

/// `HINCRBY key field increment`. <https://redis.io/commands/hincrby/>
pub fn hincrby(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let by = integer(args[3])?;
    let key = d.first_key(args[1]);
    let found = find::<Hash>(d, key)?;
    let old = match field(d, found, args[2]) {
        Some(value) => value
            .as_i64()
            .ok_or(CommandError::fixed("ERR hash value is not an integer"))?,
        None => 0,
    };
    let new = old.checked_add(by).ok_or(CommandError::fixed(
        "ERR increment or decrement would overflow",
    ))?;
    let text = crate::value::number::ItoaBuffer::new(new);
    let found = delete_expired::<Hash>(d, key, found, core::iter::once(args[2]));
    edit(d, key, found, |hash, limits| {
        hash.set(args[2], &text, limits)
    });
    d.notify_fields("hincrby", key, &args[2..3]);
    d.out.int(new);
    Ok(())
}

/// `HINCRBYFLOAT key field increment`. <https://redis.io/commands/hincrbyfloat/>
pub fn hincrbyfloat(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let by = LongDouble::parse(args[3]).ok_or(CommandError::NOT_FLOAT)?;
    if !by.is_finite() {
        return Err(CommandError::fixed("ERR value is NaN or Infinity"));
    }
    let key = d.first_key(args[1]);
    let found = find::<Hash>(d, key)?;
    let old = match field(d, found, args[2]) {
        Some(Entry::Int(n)) => n.into(),
        Some(Entry::Str(text)) => {
            LongDouble::parse(text).ok_or(CommandError::fixed("ERR hash value is not a float"))?
        }
        None => 0.into(),
    };
    let new = old + by;
    if !new.is_finite() {
        return Err(CommandError::fixed(
            "ERR increment would produce NaN or Infinity",
        ));
    }
    let mut text = Vec::new();
    new.write_human(&mut text);
    let found = delete_expired::<Hash>(d, key, found, core::iter::once(args[2]));
    edit(d, key, found, |hash, limits| {
        hash.set(args[2], &text, limits)
    });
    d.notify_fields("hincrbyfloat", key, &args[2..3]);
    d.keyspace
        .effects
        .instead(d.db, &[b"HSET", args[1], args[2], &text]);
    // HSET clears the field's expiry, so journal that as well.
    let hash = d.keyspace.store.find(d.db, key).map(|place| d.value(place));
    let time = hash.and_then(|value| collection::of::<Hash>(value).ok()?.time(args[2]));
    if let Some(time) = time {
        journal_expiry::<Hash>(d, key, time, None, &[args[2]]);
    }
    d.out.bulk(&text);
    Ok(())
}

/// Deletes expired fields before random ones are picked.
fn delete_expired_before_draw(d: &mut Data<'_>, key: &[u8]) {
    if d.has_due_fields() {
        delete_expired_unnamed::<Hash>(d, d.first_key(key), MAX_UNNAMED);
    }
}

/// `HRANDFIELD key [count [WITHVALUES]]`. <https://redis.io/commands/hrandfield/>
pub fn hrandfield(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    if args.len() == 2 {
        delete_expired_before_draw(d, args[1]);
        let (hash, out, random) = live(d, args[1])?;
        let word = random.word();
        let drawn = hash.and_then(|hash| match hash.hides_some() {
            true => hash.iter().nth(sample::below(hash.len(), word)),
            false => hash.whole().random(word),
        });
        match drawn {
            Some((field, _)) => reply(out, field),
            None => out.null(),
        }
        return Ok(());
    }
    let draw = Draw::parse(d, &args[2..], b"withvalues")?;
    let (count, with_values) = (draw.count, draw.with_values);
    delete_expired_before_draw(d, args[1]);
    let (units, before, mut allowance) = (d.read_units(), d.due_before(), d.allowance_to_reply());
    let (hash, out, random) = live(d, args[1])?;
    let Some(hash) = hash.filter(|hash| !hash.is_empty()) else {
        out.array(0);
        return Ok(());
    };
    let lengths = hash.iter().map(|(field, value)| {
        field.text().len() + if with_values { value.text().len() } else { 0 }
    });
    draw.take_memory(
        &mut allowance,
        (hash.len(), hash.whole().memory_bytes()),
        lengths,
    )?;
    let nested = with_values && out.resp3;
    out.array(draw.replied(hash.len()) * (1 + usize::from(with_values && !nested)));
    let write = move |out: &mut Output, (field, value): (Entry<'_>, Entry<'_>)| {
        if nested {
            out.array(2);
        }
        reply(out, field);
        if with_values {
            reply(out, value);
        }
    };
    if let Some(random) = draw.long(units, (hash.len(), hash.whole().memory_bytes()), random) {
        let view = long::view(d, args[1]);
        return long::reply_from_view(d, view, async move |whole: &Hash, out, pace| {
            let _in_use = allowance;
            let hash = whole.at(before);
            let is_indexed = whole.as_table().is_some() && !hash.hides_some();
            let (all, nth) = (
                (hash.iter(), hash.len()),
                is_indexed.then_some(|n| whole.nth(n)),
            );
            draw.in_steps(random, all, nth, (out, pace), write).await;
        });
    }
    let mut emit = |pair| write(out, pair);
    let whole = hash.whole();
    if draw.repeats {
        let listed = hash.hides_some() || whole.as_table().is_none();
        let pairs = listed.then(|| hash.iter().collect());
        draw.repeat(random, pairs, |word| whole.random(word), emit);
    } else if hash.hides_some() {
        let pairs: Vec<_> = hash.iter().collect();
        let chosen = sample::distinct(pairs.len(), count, &mut || random.word());
        chosen.into_iter().for_each(|i| emit(pairs[i]));
    } else {
        whole.sample(count, &mut || random.word(), |field, value| {
            emit((field, value));
        });
    }
    Ok(())
}

/// `HSCAN key cursor [MATCH pattern] [COUNT count] [NOVALUES]`. <https://redis.io/commands/hscan/>
pub fn hscan(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let (without_values, options) = split_flag(&args[3..], b"novalues");
    let before = d.due_before();
    scan_collection(
        d,
        args,
        &options,
        move |hash: &Hash, cursor, count, found| {
            let live = hash.at(before);
            hash.scan(cursor, count, |field, value| {
                let field = field.text();
                if found.meets(&field) && live.shows(&field) {
                    found.reply(&field);
                    if !without_values {
                        found.reply(&value.text());
                    }
                }
            })
        },
    )
}
