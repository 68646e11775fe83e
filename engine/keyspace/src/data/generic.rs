//! Commands on keys of any type, and on whole databases.

use super::keyspace::Keyspace;
use smallvec::SmallVec;

use super::context::{Data, Overdue};
use super::error::{CommandError, Outcome};
use super::string::integer;
use crate::config::NotifyEvents;
use crate::module::links;
use crate::store::{Deadline, Key, Object, Parts, Place, ValueRef};
use crate::value::slot::SLOTS;

const SAME_OBJECT: CommandError =
    CommandError::fixed("ERR source and destination objects are the same");

/// Keys that RANDOMKEY tries on a replica until it replies an expired one.
const MAX_RANDOM_DRAWS: usize = 100;

/// Calls `visit` with each key of the command, and replies how often it returned true. Entries are prefetched.
fn count_keys(
    d: &mut Data<'_>,
    args: &[&[u8]],
    mut visit: impl FnMut(&mut Data<'_>, Key<'_>) -> bool,
) -> Outcome {
    let mut n = 0;
    if let [_, key] = args {
        let key = d.first_key(key);
        n += i64::from(visit(d, key));
    } else {
        for run in args[1..].chunks(16) {
            let keys: SmallVec<Key<'_>, 16> = run.iter().map(|k| d.key(k)).collect();
            d.prefetch(&keys);
            for key in keys {
                n += i64::from(visit(d, key));
            }
        }
    }
    d.out.int(n);
    Ok(())
}

/// `DEL key [key …]`. <https://redis.io/commands/del/>
pub fn del(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    count_keys(d, args, |d, key| {
        // DEL also deletes, and counts, an expired key that is hidden.
        let found = match d.overdue == Overdue::Hide || d.config.import_mode {
            true => d.keyspace.store.find(d.db, key),
            false => d.lookup_no_stats(key),
        };
        match found {
            Some(place) => d.delete(key, place),
            None => d.note_delete_miss(key),
        }
        found.is_some()
    })
}

/// `UNLINK key [key …]`: the same as DEL, which frees large values in steps, too.
/// <https://redis.io/commands/unlink/>
pub fn unlink(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    del(d, args)
}

/// `EXISTS key [key …]`. <https://redis.io/commands/exists/>
pub fn exists(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    count_keys(d, args, |d, key| d.lookup_no_touch(key).is_some())
}

/// `TOUCH key [key …]`. <https://redis.io/commands/touch/>
pub fn touch(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    // TOUCH records a use even after CLIENT NO-TOUCH.
    d.touches = true;
    count_keys(d, args, |d, key| d.lookup_read(key).is_some())
}

/// `TYPE key`. <https://redis.io/commands/type/>
pub fn kind(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let key = d.first_key(args[1]);
    let name = match d.lookup_no_touch(key) {
        Some(place) => d.keyspace.store.entry(d.db, place).type_name(),
        None => "none",
    };
    d.out.simple(name);
    Ok(())
}

/// `RANDOMKEY`. <https://redis.io/commands/randomkey/>
pub fn randomkey(d: &mut Data<'_>, _args: &[&[u8]]) -> Outcome {
    d.keyspace.effects.apart();
    let mut draws = 0;
    loop {
        let Keyspace { store, random, .. } = &mut *d.keyspace;
        let table = store.database(d.db).table();
        let drawn = table.sample(|| random.word()).and_then(|place| {
            if !store.hides(store.entry(d.db, place).key()) {
                return Some(place);
            }
            let key = store.visible_key(d.db, random.below(u64::from(SLOTS)) as u16)?;
            store.find(d.db, store.hasher().key(&key))
        });
        let Some(place) = drawn else {
            d.out.null();
            return Ok(());
        };
        let entry = d.keyspace.store.entry(d.db, place);
        draws += 1;
        // A replica cannot delete expired keys, so it replies one if it finds nothing else.
        if !d.is_due(entry.deadline()) || (d.overdue == Overdue::Hide && draws >= MAX_RANDOM_DRAWS)
        {
            d.out.bulk(entry.key());
            return Ok(());
        }
        let key = entry.key().to_vec();
        let key = d.key(&key);
        d.lookup_no_stats(key);
    }
}

/// Overwrites a key with an entry that was taken from another key. `notify` publishes the command's own events.
fn insert_entry(
    d: &mut Data<'_>,
    db: usize,
    key: Key<'_>,
    parts: &Parts,
    notify: impl FnOnce(&mut Data<'_>),
) {
    let type_at = |d: &Data<'_>, place| d.keyspace.store.entry(db, place).type_name();
    let old = d
        .keyspace
        .store
        .find(db, key)
        .map(|place| type_at(d, place));
    let deadline = match parts.deadline {
        Some(at) => Deadline::At(at),
        None => Deadline::Clear,
    };
    d.notify_new(db, key);
    let access = d.access();
    let place = d
        .keyspace
        .store
        .set(db, key, parts.value.as_value(), deadline, access);
    let new = type_at(d, place);
    d.keyspace.store.restore_properties(db, key, place, parts);
    d.keyspace.effects.dirty += 1;
    notify(d);
    if let Some(old) = old {
        d.notify_overwritten(db, key, [old, new]);
    }
}

/// Moves a key to another name or database, and publishes one event for the source and one for the destination. The
/// caller has looked up both keys.
fn move_entry(d: &mut Data<'_>, from: Key<'_>, db: usize, to: Key<'_>, events: [&'static str; 2]) {
    // The lookup of the destination may have deleted an expired key, which invalidates places.
    let Some(place) = d.keyspace.store.find(d.db, from) else {
        return;
    };
    let parts = d.keyspace.store.remove(d.db, from, place);
    insert_entry(d, db, to, &parts, |d| {
        d.notify(NotifyEvents::GENERIC, events[0], from.bytes);
        d.notify_in(db, NotifyEvents::GENERIC, events[1], to.bytes);
    });
}

/// RENAME and RENAMENX; returns whether the key was renamed.
fn rename_to(d: &mut Data<'_>, args: &[&[u8]], only_new: bool) -> Result<bool, CommandError> {
    let (from, to) = (d.first_key(args[1]), d.key(args[2]));
    let place = d.lookup_no_stats(from).ok_or(CommandError::NO_SUCH_KEY)?;
    let may_have_links = matches!(d.value(place), ValueRef::Object(Object::Module(_)));
    if from.bytes == to.bytes {
        return Ok(false);
    }
    if d.lookup_no_stats(to).is_some() && only_new {
        return Ok(false);
    }
    move_entry(d, from, d.db, to, ["rename_from", "rename_to"]);
    if may_have_links {
        links::after_rename(d, from.bytes, to);
    }
    Ok(true)
}

/// `RENAME key newkey`. <https://redis.io/commands/rename/>
pub fn rename(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    rename_to(d, args, false)?;
    d.out.ok();
    Ok(())
}

/// `RENAMENX key newkey`. <https://redis.io/commands/renamenx/>
pub fn renamenx(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let renamed = rename_to(d, args, true)?;
    d.out.int(i64::from(renamed));
    Ok(())
}

/// Parses a 32-bit integer.
fn parse_i32(arg: &[u8]) -> Result<i64, CommandError> {
    let n = integer(arg)?;
    if i32::try_from(n).is_err() {
        return Err(CommandError::fixed(
            "ERR value is out of range, value must between -2147483648 and 2147483647",
        ));
    }
    Ok(n)
}

/// Checks the index of a database.
fn database(d: &Data<'_>, n: i64) -> Result<usize, CommandError> {
    usize::try_from(n)
        .ok()
        .filter(|&db| db < d.keyspace.store.databases().len())
        .ok_or(CommandError::DB_INDEX)
}

/// `MOVE key db [REPLACE]`. The option is Valkey's. <https://redis.io/commands/move/>
pub fn move_key(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let replaces = match args[3..] {
        [] => false,
        [word] if word.eq_ignore_ascii_case(b"replace") => true,
        _ => return Err(CommandError::wrong_arity("move")),
    };
    if d.config.cluster_enabled && d.keyspace.store.databases().len() == 1 {
        return Err(CommandError::fixed(
            "ERR MOVE is not allowed in cluster mode",
        ));
    }
    let db = database(d, parse_i32(args[2])?)?;
    if db == d.db {
        return Err(SAME_OBJECT);
    }
    let key = d.first_key(args[1]);
    let moves =
        d.lookup_no_stats(key).is_some() && (d.lookup_no_stats_in(db, key).is_none() || replaces);
    if moves {
        if replaces {
            d.keyspace.effects.instead(db, &[b"DEL", key.bytes]);
            d.keyspace.effects.instead(d.db, &args[..3]);
        }
        move_entry(d, key, db, key, ["move_from", "move_to"]);
    }
    d.out.int(i64::from(moves));
    Ok(())
}

/// `COPY source destination [DB db] [REPLACE]`. <https://redis.io/commands/copy/>
pub fn copy(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let (mut db, mut replace) = (d.db, false);
    let mut rest = &args[3..];
    while let [word, tail @ ..] = rest {
        rest = tail;
        if word.eq_ignore_ascii_case(b"replace") {
            replace = true;
        } else if let (true, [n, tail @ ..]) = (word.eq_ignore_ascii_case(b"db"), rest) {
            let n = parse_i32(n)?;
            let one_only = d.config.cluster_enabled && d.keyspace.store.databases().len() == 1;
            if one_only && (1..i64::from(d.config.databases)).contains(&n) {
                return Err(CommandError::fixed(
                    "ERR Copying to another database is not allowed in cluster mode",
                ));
            }
            db = database(d, n)?;
            rest = tail;
        } else {
            return Err(CommandError::SYNTAX);
        }
    }
    if db == d.db && args[1] == args[2] {
        return Err(SAME_OBJECT);
    }
    let (from, to) = (d.first_key(args[1]), d.key(args[2]));
    let copies =
        d.lookup_read(from).is_some() && (d.lookup_no_stats_in(db, to).is_none() || replace);
    let source: Option<Place> = d.keyspace.store.find(d.db, from).filter(|_| copies);
    if let Some(place) = source {
        // Both keys share large values until one of them changes, but each counts in full.
        let replaced = d
            .keyspace
            .store
            .find_entry(db, to)
            .map_or(0, |(_, old)| old.memory());
        let bytes = d.keyspace.store.entry(d.db, place).memory();
        d.check_growth(bytes.saturating_sub(replaced))?;
        let parts = d.keyspace.store.entry(d.db, place).to_parts();
        insert_entry(d, db, to, &parts, |d| {
            d.notify_in(db, NotifyEvents::GENERIC, "copy_to", to.bytes);
        });
    }
    d.out.int(i64::from(copies));
    Ok(())
}

/// `DBSIZE`. <https://redis.io/commands/dbsize/>
pub fn dbsize(d: &mut Data<'_>, _args: &[&[u8]]) -> Outcome {
    d.out.int(d.keyspace.store.visible_len(d.db) as i64);
    Ok(())
}

/// FLUSHALL frees a database of up to this many bytes itself, so that nothing is left to be done later.
const SMALL_BYTES: usize = 128 << 10;

/// Empties databases. ASYNC and SYNC mean the same, since databases are always freed in steps.
pub fn flush(d: &mut Data<'_>, args: &[&[u8]], databases: core::ops::Range<usize>) -> Outcome {
    match args {
        [_] => {}
        [_, mode] if mode.eq_ignore_ascii_case(b"sync") || mode.eq_ignore_ascii_case(b"async") => {}
        _ => return Err(CommandError::SYNTAX),
    }
    for db in databases {
        d.keyspace.effects.dirty += d.keyspace.store.database(db).len() as u64;
        d.keyspace.store.flush(db);
    }
    if d.keyspace.store.garbage_bytes() <= SMALL_BYTES {
        // Redis counts a flush as lazy if it was asked for, or if the client can wait for it.
        if d.may_block
            || args
                .get(1)
                .is_some_and(|mode| mode.eq_ignore_ascii_case(b"async"))
        {
            d.keyspace.store.free_some(usize::MAX);
        } else {
            d.keyspace.store.free_all();
        }
    }
    // Journalled even if the database was empty: a replica's may not be.
    d.keyspace.effects.instead(d.db, args);
    d.out.ok();
    Ok(())
}

/// `FLUSHDB [ASYNC|SYNC]`. <https://redis.io/commands/flushdb/>
pub fn flushdb(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    flush(d, args, d.db..d.db + 1)
}

/// `SWAPDB index1 index2`. <https://redis.io/commands/swapdb/>
pub fn swapdb(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    if d.config.cluster_enabled {
        return Err(CommandError::fixed(
            "ERR SWAPDB is not allowed in cluster mode",
        ));
    }
    let first =
        parse_i32(args[1]).map_err(|_| CommandError::fixed("ERR invalid first DB index"))?;
    let second =
        parse_i32(args[2]).map_err(|_| CommandError::fixed("ERR invalid second DB index"))?;
    let (first, second) = (database(d, first)?, database(d, second)?);
    if first != second {
        d.keyspace.store.swap(first, second);
        d.keyspace.deliver_notices_at(d.now.unix_ms());
    }
    d.keyspace.effects.dirty += 1;
    d.out.ok();
    Ok(())
}
