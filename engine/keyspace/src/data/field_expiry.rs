//! Commands on the expiry of hash fields, as in Redis 7.4 and 8.
//!
//! Commands do not see expired fields (see [`crate::value::hash::Live`]). A primary deletes them when a command such as
//! HGET or HSET names them, or soon after in the background (`executor::field_upkeep::expire_fields`), and
//! journals an HDEL; a replica waits for that. These commands are journalled in a form that does not depend on the
//! time: HPEXPIREAT, HPERSIST, HSET and HDEL.

use alloc::vec::Vec;

use super::collection;
use super::context::Data;
use super::error::Outcome;
use super::field_options::{ExOptions, ExpireOptions, NewExpiry, parse_only_fields, parse_time};
use super::hash::{live, reply};
use super::limits::hash_limits;
use super::string_options::{EX, EXAT, PX, PXAT, TimeUnit};
use crate::changes::Cause;
use crate::config::NotifyEvents;
use crate::store::{Key, Place, Signal};
use crate::value::hash::Hash;
use crate::value::number::ItoaBuffer;

/// Reply codes for one field.
mod reply_code {
    pub(crate) const NO_FIELD: i64 = -2;
    pub(crate) const NO_TIME: i64 = -1;
    pub(crate) const REFUSED: i64 = 0;
    pub(crate) const DONE: i64 = 1;
    pub(crate) const DELETED: i64 = 2;
}

/// Whether a field with this new time is deleted at once. (On a replica, and while a file is loaded, only the primary's
/// HDEL deletes it.)
fn is_past(d: &Data<'_>, time: u64) -> bool {
    time <= d.now.unix_ms() && d.obeys_past_deadlines()
}

/// The changes that a command made to the fields of one hash.
#[derive(Default)]
struct Changes<'a> {
    /// Fields that got the new time.
    timed: Vec<&'a [u8]>,
    /// The condition (NX, XX, GT or LT) that these met.
    condition: Option<&'a [u8]>,
    /// Fields that no longer expire.
    kept: Vec<&'a [u8]>,
    /// Fields that were deleted.
    deleted: Vec<&'a [u8]>,
    /// HGETDEL: all fields that it names. It is journalled as one HDEL of them, as in Redis.
    named: Option<&'a [&'a [u8]]>,
}

impl<'a> Changes<'a> {
    /// Journals the changes, and publishes their keyspace events; `at` is the new time.
    fn publish(&self, d: &mut Data<'_>, key: Key<'_>, place: Place, at: u64) {
        journal_expiry(d, key, at, self.condition, &self.timed);
        if !self.kept.is_empty() {
            journal_fields(d, &[b"HPERSIST", key.bytes], &self.kept);
            d.notify_fields("hpersist", key, &self.kept);
        }
        if !self.timed.is_empty() {
            d.notify_fields("hexpire", key, &self.timed);
        }
        if !self.deleted.is_empty() {
            match self.named {
                Some(named) => {
                    let words = [&[b"HDEL", key.bytes], named].concat();
                    d.keyspace.effects.instead(d.db, &words);
                }
                None => journal_deletions(d, key, &self.deleted),
            }
            d.notify_fields("hdel", key, &self.deleted);
            collection::delete_if_empty::<Hash>(d, key, place);
        }
    }
}

/// Journals an HDEL for each field.
fn journal_deletions(d: &mut Data<'_>, key: Key<'_>, fields: &[&[u8]]) {
    for field in fields {
        let words = [b"HDEL", key.bytes, field];
        d.keyspace.effects.instead(d.db, &words);
    }
}

/// Journals a command that ends with `FIELDS n field …`.
fn journal_fields(d: &mut Data<'_>, start: &[&[u8]], fields: &[&[u8]]) {
    let count = ItoaBuffer::new(fields.len() as i64);
    let mut words = start.to_vec();
    words.extend_from_slice(&[b"FIELDS", &count]);
    words.extend_from_slice(fields);
    d.keyspace.effects.instead(d.db, &words);
}

/// Journals that fields expire at `at`. `condition` is an option of HPEXPIREAT that holds for all of them.
pub(crate) fn journal_expiry(
    d: &mut Data<'_>,
    key: Key<'_>,
    at: u64,
    condition: Option<&[u8]>,
    fields: &[&[u8]],
) {
    if !fields.is_empty() {
        let at = ItoaBuffer::new(at as i64);
        let mut start: Vec<&[u8]> = alloc::vec![b"HPEXPIREAT", key.bytes, &at];
        start.extend(condition);
        journal_fields(d, &start, fields);
    }
}

/// Calls `change` with the hash at `place`.
fn edit<R>(
    d: &mut Data<'_>,
    key: Key<'_>,
    place: Place,
    change: impl FnOnce(&mut Hash, (u64, u64)) -> R,
) -> R {
    let hash_key = d.keyspace.store.hasher().keys();
    collection::edit(d, key, Some(place), |hash| change(hash, hash_key))
}

fn expire(d: &mut Data<'_>, args: &[&[u8]], unit: TimeUnit, command: &str) -> Outcome {
    let key = d.first_key(args[1]);
    let found = collection::find::<Hash>(d, key)?;
    let at = parse_time(d, args[2], unit, command)?;
    let o = ExpireOptions::parse(&args[3..])?;
    let fields = o.fields;
    d.out.array(fields.len());
    let Some(place) = found else {
        fields.iter().for_each(|_| d.out.int(reply_code::NO_FIELD));
        return Ok(());
    };
    let (past, before) = (is_past(d, at), d.due_before());
    let mut changes = Changes {
        condition: o.condition_word,
        ..Changes::default()
    };
    let hash_key = d.keyspace.store.hasher().keys();
    let mut answers = Vec::new();
    collection::edit_counted(d, key, found, |hash: &mut Hash| {
        hash.expect_times(hash_key);
        let mut one = |field: &&'_ [u8]| {
            if hash.at(before).get(field).is_none() {
                return reply_code::NO_FIELD;
            }
            if !o.condition.allows(hash.time(field), at) {
                return reply_code::REFUSED;
            }
            if past {
                hash.remove(field);
                return reply_code::DELETED;
            }
            hash.set_time(field, Some(at), hash_key);
            reply_code::DONE
        };
        answers.extend(fields.iter().map(&mut one));
        let is_change = |code: &&i64| matches!(**code, reply_code::DONE | reply_code::DELETED);
        answers.iter().filter(is_change).count()
    });
    for (field, reply_code) in fields.iter().zip(answers) {
        d.out.int(reply_code);
        match reply_code {
            reply_code::DONE => changes.timed.push(field),
            reply_code::DELETED => changes.deleted.push(field),
            _ => {}
        }
    }
    changes.publish(d, key, place, at);
    Ok(())
}

/// `HEXPIRE key seconds [NX|XX|GT|LT] FIELDS n field …`. <https://redis.io/commands/hexpire/>
pub fn hexpire(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    expire(d, args, EX, "hexpire")
}

/// `HPEXPIRE key milliseconds [NX|XX|GT|LT] FIELDS n field …`. <https://redis.io/commands/hpexpire/>
pub fn hpexpire(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    expire(d, args, PX, "hpexpire")
}

/// `HEXPIREAT key unix-seconds [NX|XX|GT|LT] FIELDS n field …`. <https://redis.io/commands/hexpireat/>
pub fn hexpireat(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    expire(d, args, EXAT, "hexpireat")
}

/// `HPEXPIREAT key unix-milliseconds [NX|XX|GT|LT] FIELDS n field …`. <https://redis.io/commands/hpexpireat/>
pub fn hpexpireat(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    expire(d, args, PXAT, "hpexpireat")
}

fn reply_expiry(d: &mut Data<'_>, args: &[&[u8]], unit: TimeUnit) -> Outcome {
    let now = d.now.unix_ms();
    let (hash, out, _) = live(d, args[1])?;
    let fields = parse_only_fields(&args[2..])?;
    out.array(fields.len());
    for field in fields {
        let Some(hash) = hash.filter(|hash| hash.get(field).is_some()) else {
            out.int(reply_code::NO_FIELD);
            continue;
        };
        let Some(at) = hash.whole().time(field) else {
            out.int(reply_code::NO_TIME);
            continue;
        };
        let ms = at.saturating_sub(if unit.absolute { 0 } else { now });
        out.int(if unit.seconds { ms.div_ceil(1000) } else { ms } as i64);
    }
    Ok(())
}

/// `HTTL key FIELDS n field …`. <https://redis.io/commands/httl/>
pub fn httl(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    reply_expiry(d, args, EX)
}

/// `HPTTL key FIELDS n field …`. <https://redis.io/commands/hpttl/>
pub fn hpttl(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    reply_expiry(d, args, PX)
}

/// `HEXPIRETIME key FIELDS n field …`. <https://redis.io/commands/hexpiretime/>
pub fn hexpiretime(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    reply_expiry(d, args, EXAT)
}

/// `HPEXPIRETIME key FIELDS n field …`. <https://redis.io/commands/hpexpiretime/>
pub fn hpexpiretime(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    reply_expiry(d, args, PXAT)
}

/// `HPERSIST key FIELDS n field …`. <https://redis.io/commands/hpersist/>
pub fn hpersist(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let key = d.first_key(args[1]);
    let found = collection::find::<Hash>(d, key)?;
    let fields = parse_only_fields(&args[2..])?;
    d.out.array(fields.len());
    let Some(place) = found else {
        fields.iter().for_each(|_| d.out.int(reply_code::NO_FIELD));
        return Ok(());
    };
    let before = d.due_before();
    let mut changes = Changes::default();
    for field in fields {
        let hash = collection::of::<Hash>(d.value(place))?;
        let reply_code = match (hash.at(before).get(field), hash.time(field)) {
            (None, _) => reply_code::NO_FIELD,
            (Some(_), None) => reply_code::NO_TIME,
            (Some(_), Some(_)) => {
                changes.kept.push(field);
                edit(d, key, place, |hash, key| hash.set_time(field, None, key));
                reply_code::DONE
            }
        };
        d.out.int(reply_code);
    }
    changes.publish(d, key, place, 0);
    Ok(())
}

/// `HGETDEL key FIELDS n field …`. <https://redis.io/commands/hgetdel/>
pub fn hgetdel(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let key = d.first_key(args[1]);
    let found = collection::find::<Hash>(d, key)?;
    let fields = parse_only_fields(&args[2..])?;
    // (Replicas delete all that it names.)
    let found = delete_expired_fields(d, key, found, fields.iter().copied());
    let before = d.due_before();
    d.out.array(fields.len());
    let Some(place) = found else {
        fields.iter().for_each(|_| d.out.null());
        return Ok(());
    };
    let mut changes = Changes {
        named: Some(fields),
        ..Changes::default()
    };
    for field in fields {
        if reply_field(d, place, field, before) {
            changes.deleted.push(field);
            // One by one, since a field may be named twice.
            edit(d, key, place, |hash, _| hash.remove(field));
        }
    }
    changes.publish(d, key, place, 0);
    Ok(())
}

/// Checks that there is room for the values of these fields, as far as they are more than the whole hash.
fn check_repeated_fields(d: &Data<'_>, place: Place, fields: &[&[u8]]) -> Outcome {
    if fields.len() < 2 || d.config.maxmemory == 0 {
        return Ok(());
    }
    let hash = collection::of::<Hash>(d.value(place))?;
    let values = fields.iter().filter_map(|field| hash.get(field));
    let bytes: usize = values.map(|value| value.text().len()).sum();
    let mut allowance = d.allowance_to_reply().beyond(hash.memory_bytes());
    allowance.grow_to(bytes)
}

/// Replies the value of a field, or nil; returns whether the field exists.
fn reply_field(d: &mut Data<'_>, place: Place, field: &[u8], before: u64) -> bool {
    let (store, out, db) = (&d.keyspace.store, &mut *d.out, &d.db);
    let hash = collection::of::<Hash>(store.entry(*db, place).value());
    match hash.ok().and_then(|hash| hash.at(before).get(field)) {
        Some(value) => {
            reply(out, value);
            true
        }
        None => {
            out.null();
            false
        }
    }
}

/// `HGETEX key [EX s|PX ms|EXAT s|PXAT ms|PERSIST] FIELDS n field …`. <https://redis.io/commands/hgetex/>
pub fn hgetex(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let key = d.first_key(args[1]);
    let found = collection::find::<Hash>(d, key)?;
    let o = ExOptions::parse_hgetex(d, &args[2..])?;
    d.out.array(o.fields.len());
    let Some(place) = found else {
        o.fields.iter().for_each(|_| d.out.null());
        return Ok(());
    };
    check_repeated_fields(d, place, o.fields)?;
    let before = d.due_before();
    let mut changes = Changes::default();
    let mut at = 0;
    if let Some(NewExpiry::At(_) | NewExpiry::None) = o.time {
        d.quietly(|d| edit(d, key, place, Hash::expect_times));
    }
    for field in o.fields {
        if !reply_field(d, place, field, before) {
            continue;
        }
        match o.time {
            None | Some(NewExpiry::Keep) => {}
            Some(NewExpiry::None) => {
                let timed = d.counted(|d| {
                    edit(d, key, place, |hash, key| {
                        let timed = hash.time(field).is_some();
                        hash.set_time(field, None, key);
                        (timed, timed.into())
                    })
                });
                changes.kept.extend(timed.then_some(*field));
            }
            Some(NewExpiry::At(time)) if is_past(d, time) => {
                edit(d, key, place, |hash, _| hash.remove(field));
                changes.deleted.push(field);
            }
            Some(NewExpiry::At(time)) => {
                at = time;
                edit(d, key, place, |hash, key| {
                    hash.set_time(field, Some(time), key);
                });
                changes.timed.push(field);
            }
        }
    }
    changes.publish(d, key, place, at);
    Ok(())
}

/// `HSETEX key [NX|XX] [FNX|FXX] [EX s|PX ms|EXAT s|PXAT ms|KEEPTTL] FIELDS n field value …`.
/// <https://redis.io/commands/hsetex/>
pub fn hsetex(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let key = d.first_key(args[1]);
    let o = ExOptions::parse_hsetex(d, &args[2..])?;
    let found = collection::find::<Hash>(d, key)?;
    let found = delete_expired_fields(d, key, found, o.fields.iter().step_by(2).copied());
    let before = d.due_before();
    let there = |field: &[u8]| {
        let hash = found.and_then(|place| collection::of::<Hash>(d.value(place)).ok());
        hash.is_some_and(|hash| hash.at(before).get(field).is_some())
    };
    let mut names = o.fields.iter().step_by(2);
    let refused = o
        .key_present
        .is_some_and(|wanted| found.is_some() != wanted)
        || o.fields_present
            .is_some_and(|wanted| names.any(|field| there(field) != wanted));
    if refused {
        d.out.int(0);
        return Ok(());
    }
    let limits = hash_limits(d.config, &d.keyspace.store);
    let longest = o.fields.iter().map(|arg| arg.len()).max().unwrap_or(0);
    let time = o.time.unwrap_or(NewExpiry::None);
    let past = matches!(time, NewExpiry::At(at) if is_past(d, at));
    collection::edit(d, key, found, |hash: &mut Hash| {
        hash.make_room_for(o.fields.len() / 2, longest, &limits);
        for pair in o.fields.as_chunks::<2>().0 {
            hash.set(pair[0], pair[1], &limits);
            match time {
                NewExpiry::At(_) if past => {
                    hash.remove(pair[0]);
                }
                NewExpiry::At(at) => hash.set_time(pair[0], Some(at), limits.hash_key),
                NewExpiry::Keep => {}
                NewExpiry::None => hash.set_time(pair[0], None, limits.hash_key),
            }
        }
    });
    d.out.int(1);
    d.count_as(o.fields.len() / 2);
    let names: Vec<&[u8]> = o.fields.iter().step_by(2).copied().collect();
    let Some(place) = d.keyspace.store.find(d.db, key) else {
        // The new time is past, so the key was not even created; clients hear of its creation and deletion.
        d.keyspace.store.announce(d.db, key.bytes);
        d.keyspace.effects.dirty += 1;
        d.notify_new(d.db, key);
        d.notify_fields("hset", key, &names);
        d.notify_fields("hdel", key, &names);
        d.notify(NotifyEvents::GENERIC, "del", key.bytes);
        journal_deletions(d, key, &names);
        return Ok(());
    };
    d.notify_fields("hset", key, &names);
    if past {
        journal_deletions(d, key, &names);
        d.notify_fields("hdel", key, &names);
        collection::delete_if_empty::<Hash>(d, key, place);
        return Ok(());
    }
    // HSET clears the expiry of fields, so journal after it each expiry that was set or kept.
    let mut words: Vec<&[u8]> = alloc::vec![b"HSET", key.bytes];
    words.extend_from_slice(o.fields);
    d.keyspace.effects.instead(d.db, &words);
    let hash = collection::of::<Hash>(d.value(place))?;
    let mut timed: Vec<(u64, &[u8])> = names
        .iter()
        .filter_map(|name| Some((hash.time(name)?, *name)))
        .collect();
    timed.sort_unstable();
    timed.dedup();
    for run in timed.chunk_by(|a, b| a.0 == b.0) {
        let names: Vec<&[u8]> = run.iter().map(|(_, name)| *name).collect();
        journal_expiry(d, key, run[0].0, None, &names);
    }
    if matches!(time, NewExpiry::At(_)) {
        d.notify_fields("hexpire", key, &names);
    }
    Ok(())
}

/// Most expired fields that one command deletes without naming them.
const MAX_UNNAMED: usize = 1000;

/// Deletes expired fields, at most [`MAX_UNNAMED`], before a command picks random ones, and journals that.
pub(crate) fn delete_all_expired_fields(d: &mut Data<'_>, key: Key<'_>) {
    let Some(place) = d.lookup_no_stats(key) else {
        return;
    };
    let before = d.due_before();
    let due = match collection::of::<Hash>(d.value(place)) {
        Ok(hash) => hash.due(before, MAX_UNNAMED),
        Err(_) => return,
    };
    delete_expired_fields(d, key, Some(place), due.iter().map(|field| &field[..]));
}

/// Deletes those of the named fields that have expired, before a command reads or writes them, and journals that.
/// Returns the place of the hash, or `None` if it was deleted because no field is left.
pub(crate) fn delete_expired_fields<'a>(
    d: &mut Data<'_>,
    key: Key<'_>,
    found: Option<Place>,
    fields: impl Iterator<Item = &'a [u8]>,
) -> Option<Place> {
    let place = found?;
    if !d.has_due_fields() {
        return found;
    }
    let live = collection::of::<Hash>(d.value(place))
        .ok()?
        .at(d.due_before());
    if !live.hides_some() {
        return found;
    }
    let due: Vec<&[u8]> = fields.filter(|field| !live.shows(field)).collect();
    if due.is_empty() {
        return found;
    }
    d.write_as(|d| {
        edit(d, key, place, |hash, _| {
            for field in &due {
                hash.remove(field);
            }
        });
        d.notify_fields("hexpired", key, &due);
        collection::delete_if_empty::<Hash>(d, key, place);
        ((), 0, Signal::ByServer)
    });
    for field in &due {
        d.keyspace
            .effects
            .also_because(Cause::Expiry, d.db, &[b"HDEL", key.bytes, field]);
    }
    d.stats.expired_fields += due.len() as u64;
    d.keyspace.store.find(d.db, key)
}
