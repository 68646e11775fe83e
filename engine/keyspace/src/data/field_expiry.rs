//! Commands on the expiry of hash fields, as in Redis 7.4 and 8. [`super::expiring`] has what they share with sets.
//!
//! They are journalled in a form that does not depend on the time: HPEXPIREAT, HPERSIST, HSET and HDEL.

use smallvec::SmallVec;

use super::collection;
use super::context::Data;
use super::error::Outcome;
use super::expiring::Expiring;
use super::expiring::{
    Changes, Names, delete_expired, edit, expire, is_past, journal_deletions, journal_expiry,
    persist, reply_expiry,
};
use super::field_options::{ExOptions, NewExpiry, parse_only_fields};
use super::hash::reply;
use super::limits::hash_limits;
use super::string_options::{EX, EXAT, PX, PXAT};
use crate::config::NotifyEvents;
use crate::store::Place;
use crate::value::hash::Hash;

/// `HEXPIRE key seconds [NX|XX|GT|LT] FIELDS n field …`. <https://redis.io/commands/hexpire/>
pub fn hexpire(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    expire::<Hash>(d, args, EX, "hexpire")
}

/// `HPEXPIRE key milliseconds [NX|XX|GT|LT] FIELDS n field …`. <https://redis.io/commands/hpexpire/>
pub fn hpexpire(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    expire::<Hash>(d, args, PX, "hpexpire")
}

/// `HEXPIREAT key unix-seconds [NX|XX|GT|LT] FIELDS n field …`. <https://redis.io/commands/hexpireat/>
pub fn hexpireat(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    expire::<Hash>(d, args, EXAT, "hexpireat")
}

/// `HPEXPIREAT key unix-milliseconds [NX|XX|GT|LT] FIELDS n field …`. <https://redis.io/commands/hpexpireat/>
pub fn hpexpireat(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    expire::<Hash>(d, args, PXAT, "hpexpireat")
}

/// `HTTL key FIELDS n field …`. <https://redis.io/commands/httl/>
pub fn httl(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    reply_expiry::<Hash>(d, args, EX)
}

/// `HPTTL key FIELDS n field …`. <https://redis.io/commands/hpttl/>
pub fn hpttl(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    reply_expiry::<Hash>(d, args, PX)
}

/// `HEXPIRETIME key FIELDS n field …`. <https://redis.io/commands/hexpiretime/>
pub fn hexpiretime(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    reply_expiry::<Hash>(d, args, EXAT)
}

/// `HPEXPIRETIME key FIELDS n field …`. <https://redis.io/commands/hpexpiretime/>
pub fn hpexpiretime(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    reply_expiry::<Hash>(d, args, PXAT)
}

/// `HPERSIST key FIELDS n field …`. <https://redis.io/commands/hpersist/>
pub fn hpersist(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    persist::<Hash>(d, args)
}

/// `HGETDEL key FIELDS n field …`. <https://redis.io/commands/hgetdel/>
pub fn hgetdel(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let key = d.first_key(args[1]);
    let found = collection::find::<Hash>(d, key)?;
    let fields = parse_only_fields(Hash::WORDS, &args[2..])?;
    // (Replicas delete all that it names.)
    let found = delete_expired::<Hash>(d, key, found, fields.iter().copied());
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
            edit(d, key, place, |hash: &mut Hash, _| hash.remove(field));
        }
    }
    changes.publish::<Hash>(d, key, place, 0);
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
    let found = delete_expired::<Hash>(d, key, found, o.fields.iter().copied());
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
        d.quietly(|d| edit(d, key, place, Hash::before_expire));
    }
    for field in o.fields {
        if !reply_field(d, place, field, before) {
            continue;
        }
        match o.time {
            None | Some(NewExpiry::Keep) => {}
            Some(NewExpiry::None) => {
                let timed = d.counted(|d| {
                    edit(d, key, place, |hash: &mut Hash, key| {
                        let timed = hash.time(field).is_some();
                        hash.set_time(field, None, *key);
                        (timed, timed.into())
                    })
                });
                changes.kept.extend(timed.then_some(*field));
            }
            Some(NewExpiry::At(time)) if is_past(d, time) => {
                edit(d, key, place, |hash: &mut Hash, _| hash.remove(field));
                changes.deleted.push(field);
            }
            Some(NewExpiry::At(time)) => {
                at = time;
                edit(d, key, place, |hash: &mut Hash, key| {
                    hash.set_time(field, Some(time), *key);
                });
                changes.timed.push(field);
            }
        }
    }
    changes.publish::<Hash>(d, key, place, at);
    Ok(())
}

/// `HSETEX key [NX|XX] [FNX|FXX] [EX s|PX ms|EXAT s|PXAT ms|KEEPTTL] FIELDS n field value …`.
/// <https://redis.io/commands/hsetex/>
pub fn hsetex(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let key = d.first_key(args[1]);
    let o = ExOptions::parse_hsetex(d, &args[2..])?;
    let found = collection::find::<Hash>(d, key)?;
    let found = delete_expired::<Hash>(d, key, found, o.fields.iter().step_by(2).copied());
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
    let names: Names<'_> = o.fields.iter().step_by(2).copied().collect();
    let Some(place) = d.keyspace.store.find(d.db, key) else {
        // The new time is past, so the key was not even created; clients hear of its creation and deletion.
        d.keyspace.store.announce(d.db, key.bytes);
        d.keyspace.effects.dirty += 1;
        d.notify_new(d.db, key);
        d.notify_fields("hset", key, &names);
        d.notify_fields("hdel", key, &names);
        d.notify(NotifyEvents::GENERIC, "del", key.bytes);
        journal_deletions::<Hash>(d, key, &names);
        return Ok(());
    };
    d.notify_fields("hset", key, &names);
    if past {
        journal_deletions::<Hash>(d, key, &names);
        d.notify_fields("hdel", key, &names);
        collection::delete_if_empty::<Hash>(d, key, place);
        return Ok(());
    }
    // HSET clears the expiry of fields, so journal after it each expiry that was set or kept.
    let mut words = Names::from([b"HSET", key.bytes]);
    words.extend(o.fields);
    d.keyspace.effects.instead(d.db, &words);
    let hash = collection::of::<Hash>(d.value(place))?;
    let mut timed: SmallVec<(u64, &[u8]), 4> = names
        .iter()
        .filter_map(|name| Some((hash.time(name)?, *name)))
        .collect();
    timed.sort_unstable();
    timed.dedup();
    for run in timed.chunk_by(|a, b| a.0 == b.0) {
        let names: Names<'_> = run.iter().map(|(_, name)| *name).collect();
        journal_expiry::<Hash>(d, key, run[0].0, None, &names);
    }
    if matches!(time, NewExpiry::At(_)) {
        d.notify_fields("hexpire", key, &names);
    }
    Ok(())
}
