//! BLESS: keys that are never evicted, as in Redis 8.12. They still expire.

use alloc::string::ToString;
use alloc::vec::Vec;

use super::context::Data;
use super::error::{CommandError, Outcome};
use super::help::write_help;
use super::string::integer;
use crate::config::NotifyEvents;

const NO_EVICT: &[u8] = b"NO-EVICT";

/// How many keys BLESS SCAN looks at without COUNT, and at most: it does not go on in steps.
const SCANNED_DEFAULT: usize = 1024;
const SCANNED_MAX: usize = 4096;

fn check_flag(word: &[u8]) -> Outcome {
    word.eq_ignore_ascii_case(NO_EVICT)
        .then_some(())
        .ok_or(CommandError::SYNTAX)
}

fn change(d: &mut Data<'_>, args: &[&[u8]], is_blessed: bool, event: &'static str) -> Outcome {
    check_flag(args[3])?;
    let key = d.key(args[2]);
    let place = d.lookup_write(key).ok_or(CommandError::NO_SUCH_KEY)?;
    let is_change = d.keyspace.store.entry(d.db, place).is_blessed() != is_blessed;
    if is_change {
        d.keyspace.store.set_blessed(d.db, key, place, is_blessed);
        d.keyspace.effects.dirty += 1;
        d.notify(NotifyEvents::GENERIC, event, key.bytes);
    }
    d.out.int(is_change.into());
    Ok(())
}

/// For a command that has overwritten a key, and has journalled that as a DEL and additions: blesses it again.
pub(super) fn journal_again(d: &mut Data<'_>, key: &[u8]) {
    let found = d.keyspace.store.find_entry(d.db, d.key(key));
    if found.is_some_and(|(_, entry)| entry.is_blessed()) {
        (d.keyspace.effects).also(d.db, &[b"BLESS", b"SET", key, NO_EVICT]);
    }
}

/// `BLESS SET key NO-EVICT`. <https://redis.io/commands/bless-set/>
pub fn set(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    change(d, args, true, "bless")
}

/// `BLESS CLEAR key NO-EVICT`. <https://redis.io/commands/bless-clear/>
pub fn clear(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    change(d, args, false, "unbless")
}

/// `BLESS GET key`. <https://redis.io/commands/bless-get/>
pub fn get(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let place = (d.lookup_no_touch(d.key(args[2]))).ok_or(CommandError::NO_SUCH_KEY)?;
    let is_blessed = d.keyspace.store.entry(d.db, place).is_blessed();
    d.out.array(is_blessed.into());
    if is_blessed {
        d.out.bulk(NO_EVICT);
    }
    Ok(())
}

/// `BLESS SCAN cursor NO-EVICT [COUNT n]`. The cursor is the hash of the next key. <https://redis.io/commands/bless-scan/>
pub fn scan(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let cursor = str::from_utf8(args[2])
        .ok()
        .and_then(|text| text.parse().ok());
    let cursor = cursor.ok_or(CommandError::fixed("ERR invalid cursor"))?;
    check_flag(args[3])?;
    let count = match args[4..] {
        [] => SCANNED_DEFAULT,
        [word, count] if word.eq_ignore_ascii_case(b"count") => match integer(count)? {
            count @ 1.. => (count as usize).min(SCANNED_MAX),
            _ => {
                return Err(CommandError::fixed(
                    "ERR value is out of range, must be positive",
                ));
            }
        },
        _ => return Err(CommandError::SYNTAX),
    };
    let (store, rights) = (&d.keyspace.store, d.key_rights(args));
    let database = store.database(d.db);
    let mut hashes = database.blessed_from(cursor);
    let entry_of = |hash| {
        let place = (database.table()).find_by(hash, |it| {
            it.is_blessed() && store.hasher().hash(it.key()) == hash
        })?;
        (!store.hides_hash(hash)).then(|| store.entry(d.db, place))
    };
    let entries = hashes.by_ref().take(count).filter_map(entry_of);
    let shown: Vec<_> = entries
        .filter(|it| !d.is_due(it.deadline()) && rights.may_read(it.key()))
        .collect();
    d.out.array(2);
    d.out
        .bulk(hashes.next().unwrap_or(0).to_string().as_bytes());
    d.out.array(shown.len());
    shown.iter().for_each(|entry| d.out.bulk(entry.key()));
    Ok(())
}

/// `BLESS HELP`.
pub fn help(d: &mut Data<'_>, _args: &[&[u8]]) -> Outcome {
    const LINES: &[&str] = &[
        "SET <key> NO-EVICT",
        "    Keep the key from being evicted.",
        "CLEAR <key> NO-EVICT",
        "    Let the key be evicted again.",
        "GET <key>",
        "    List the key's flags.",
        "SCAN <cursor> NO-EVICT [COUNT <count>]",
        "    Walk over the keys that are never evicted.",
    ];
    write_help(d.out, "BLESS", LINES);
    Ok(())
}
