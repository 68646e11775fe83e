//! OBJECT, and the names of types and encodings.

use super::access;
use super::context::Data;
use super::error::{CommandError, Outcome};
use crate::config::MaxmemoryPolicy;
use crate::store::{EntryRef, Object, Place, ValueRef};

/// The longest string that Redis reports as `embstr`.
const EMBSTR_MAX: usize = 44;

/// Redis shares one object among all keys whose value is the same integer, from 0 to below this.
const SHARED_INTEGERS: i64 = 10_000;

/// The reference count of a shared integer.
const SHARED_REFCOUNT: i64 = i32::MAX as i64;

/// The encoding that Redis reports for such a value.
pub fn encoding_name(entry: EntryRef<'_>) -> &'static str {
    match entry.value() {
        ValueRef::Int(_) => "int",
        ValueRef::Inline(bytes) if bytes.len() <= EMBSTR_MAX && !entry.is_raw() => "embstr",
        ValueRef::Inline(_) | ValueRef::Object(Object::Str(_)) => "raw",
        ValueRef::Object(Object::Hash(hash)) => hash.encoding(),
        ValueRef::Object(Object::Set(set)) => set.encoding(),
        ValueRef::Object(Object::Stream(_)) => "stream",
        ValueRef::Object(Object::ZSet(set)) => set.encoding(),
        ValueRef::Object(Object::List(list)) => list.encoding(),
        ValueRef::Object(Object::Module(value)) => value.info().encoding,
    }
}

/// Looks up a key without recording a use; replies nil if it does not exist. A miss is counted, but publishes no
/// `keymiss` event.
fn look_up_or_reply_nil(d: &mut Data<'_>, key: &[u8]) -> Option<Place> {
    let key = d.first_key(key);
    let found = d.lookup_no_stats(key);
    match found {
        Some(_) => d.stats.hits += 1,
        None => {
            d.stats.misses += 1;
            d.out.null();
        }
    }
    found
}

fn lfu(d: &Data<'_>) -> bool {
    access::is_lfu(d.config)
}

fn lru(d: &Data<'_>) -> bool {
    use MaxmemoryPolicy::{AllkeysLru, VolatileLru};
    matches!(
        d.config.maxmemory_policy.without_adaptation(),
        AllkeysLru | VolatileLru
    ) || access::is_lrm(d.config)
}

/// `OBJECT ENCODING key`. <https://redis.io/commands/object-encoding/>
pub fn encoding(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    if let Some(place) = look_up_or_reply_nil(d, args[2]) {
        let name = encoding_name(d.keyspace.store.entry(d.db, place));
        d.out.bulk(name.as_bytes());
    }
    Ok(())
}

/// `OBJECT REFCOUNT key`. <https://redis.io/commands/object-refcount/>
pub fn refcount(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    if let Some(place) = look_up_or_reply_nil(d, args[2]) {
        // With `maxmemory` and an LRU or LFU policy, Redis does not share integers, since each key needs its own access
        // field.
        let sharing = d.config.maxmemory == 0 || !(lru(d) || lfu(d));
        let count = match d.value(place) {
            ValueRef::Int(0..SHARED_INTEGERS) if sharing => SHARED_REFCOUNT,
            _ => 1,
        };
        d.out.int(count);
    }
    Ok(())
}

/// `OBJECT IDLETIME key`. <https://redis.io/commands/object-idletime/>
pub fn idletime(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    if let Some(place) = look_up_or_reply_nil(d, args[2]) {
        if lfu(d) {
            return Err(CommandError::fixed(
                "ERR An LFU maxmemory policy is selected, idle time not tracked. Please note that when switching between policies at runtime LRU and LFU data will take some time to adjust.",
            ));
        }
        let used = d.keyspace.store.entry(d.db, place).access();
        let idle_s = access::idle_s(d.now, used) & access::idle_mask(&d.keyspace.store);
        d.out.int(i64::from(idle_s));
    }
    Ok(())
}

/// `OBJECT FREQ key`. <https://redis.io/commands/object-freq/>
pub fn freq(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    if let Some(place) = look_up_or_reply_nil(d, args[2]) {
        if !lfu(d) {
            return Err(CommandError::fixed(
                "ERR An LFU maxmemory policy is not selected, access frequency not tracked. Please note that when switching between policies at runtime LRU and LFU data will take some time to adjust.",
            ));
        }
        let access = d.keyspace.store.entry(d.db, place).access();
        let frequency = access::frequency(d.config.lfu_decay_time, d.now, access);
        d.out.int(i64::from(frequency));
    }
    Ok(())
}

/// `OBJECT HELP`. <https://redis.io/commands/object-help/>
pub fn help(d: &mut Data<'_>, _args: &[&[u8]]) -> Outcome {
    const LINES: &[&str] = &[
        "OBJECT <subcommand> [<arg> [value] [opt] ...]. Subcommands are:",
        "ENCODING <key>",
        "    Return the kind of internal representation used in order to store the value",
        "    associated with a <key>.",
        "FREQ <key>",
        "    Return the access frequency index of the <key>. The returned integer is",
        "    proportional to the logarithm of the recent access frequency of the key.",
        "IDLETIME <key>",
        "    Return the idle time of the <key>, that is the approximated number of",
        "    seconds elapsed since the last access to the key.",
        "REFCOUNT <key>",
        "    Return the number of references of the value associated with the specified",
        "    <key>.",
        "HELP",
        "    Print this help.",
    ];
    d.out.array(LINES.len());
    LINES.iter().for_each(|line| d.out.simple(line));
    Ok(())
}
