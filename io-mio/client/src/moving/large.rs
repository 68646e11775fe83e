//! Large values that keep changing. To copy one after each change would take too long, so the writes to it are repeated.
//!
//! The value is read in one transaction with the offset of the replication stream. Exactly the writes that end after that
//! offset are then sent to the target. After any other change, the value is copied again.

use super::feed::{Feed, Write};
use std::collections::HashMap;

/// A payload of this size is large.
pub(super) const LARGE_BYTES: usize = 16 << 10;

/// Of more keys, the writes are not kept.
const MOST_KEYS: usize = 100_000;

/// A write is not repeated on a key that expires so soon: it could find the key gone, and make a new one.
const EXPIRY_MARGIN_MS: i64 = 60_000;

/// Commands that, as a primary sends them, depend only on their key's value, and set no time at which anything expires.
#[rustfmt::skip]
const REPEATABLE: &[&str] = &[
    "append", "bitfield", "setbit", "setrange",
    "hdel", "hincrby", "hmset", "hset", "hsetnx",
    "linsert", "lpop", "lpush", "lpushx", "lrem", "lset", "ltrim", "rpop", "rpush", "rpushx",
    "sadd", "srem",
    "zadd", "zincrby", "zpopmax", "zpopmin", "zrem", "zremrangebyrank", "zremrangebyscore",
    "xack", "xadd", "xclaim", "xdel", "xgroup", "xsetid", "xtrim",
    "bf.add", "bf.madd", "vadd", "vrem", "vsetattr",
];

pub(super) fn is_repeatable(command: &[u8]) -> bool {
    (REPEATABLE.iter()).any(|name| command.eq_ignore_ascii_case(name.as_bytes()))
}

/// What is known of the target's copy of a large value.
#[derive(Clone, Copy)]
pub(super) struct Copied {
    /// It has the writes up to here; `None` if that is not known, or if writes cannot be repeated on it.
    pub offset: Option<u64>,
    pub deadline_ms: Option<i64>,
}

/// What to do about a write.
pub(super) enum Verdict {
    /// The copy has it already.
    Skip,
    Repeat,
    CopyAgain,
}

/// The large values that have changed, by database and key.
#[derive(Default)]
pub(super) struct Large(HashMap<u32, HashMap<Vec<u8>, Copied>>);

impl Large {
    /// Whether the feed keeps the key's writes, so that an offset that is read with its value is of use.
    pub(super) fn contains(&self, db: u32, key: &[u8]) -> bool {
        self.0.get(&db).is_some_and(|keys| keys.contains_key(key))
    }

    /// A key was copied; `None` if it is not large.
    pub(super) fn on_copied(&mut self, feed: &Feed, db: u32, key: &[u8], copied: Option<Copied>) {
        let was_large = self.contains(db, key);
        let has_room = self.0.values().map(HashMap::len).sum::<usize>() < MOST_KEYS;
        let copied = copied.filter(|_| was_large || has_room);
        match copied {
            Some(copied) => self.0.entry(db).or_default().insert(key.into(), copied),
            None => self.0.get_mut(&db).and_then(|keys| keys.remove(key)),
        };
        if was_large != copied.is_some() {
            feed.keep_writes(&(db, key.into()), copied.is_some());
        }
    }

    /// `owner` is the node that has the key: another one's stream has the writes of a slot that it imports.
    pub(super) fn judge(&self, write: &Write, owner: usize, now_ms: i64) -> Verdict {
        let (db, key) = &write.key;
        let copied = self.0.get(db).and_then(|keys| keys.get(key));
        let lasts = |it: &&Copied| {
            it.deadline_ms
                .is_none_or(|at| at > now_ms + EXPIRY_MARGIN_MS)
        };
        match copied.filter(lasts).and_then(|it| it.offset) {
            Some(_) if write.node != owner => Verdict::CopyAgain,
            Some(offset) if write.end <= offset => Verdict::Skip,
            Some(_) => Verdict::Repeat,
            None => Verdict::CopyAgain,
        }
    }
}
