//! Eviction: which keys are deleted when `maxmemory` is reached.
//!
//! For LRU, LRM, LFU and TTL policies keys are sampled, and the best candidates of all samples so far are kept in a small
//! pool, as Redis does since 3.0. The random policies take any key. The `volatile-` policies take only keys that
//! expire. The index of deadlines would give the exact order of expiry, but that is worse: where deadlines have
//! little to do with use, the exact order evicts every new key that would be the next to expire, however often it is
//! read, and a cache had half as many hits.
//!
//! The adaptive policies (`reprise-eviction`) draw no samples, unless their own search finds nothing in its time.
//!
//! A recording is played by evicting the same keys again, so no release may draw its samples differently.
//!
//! If the data exceeds the limit, some keys are evicted before each command, as many as `maxmemory-eviction-tenacity`
//! says; the rest between commands (`engine/upkeep.rs`). Commands run meanwhile: one is refused only when nothing is
//! left that can be evicted. So that large writes do not exhaust memory, each command also evicts a part of what was
//! added since the previous one, and all of it once the limit is exceeded by a sixteenth. Source:
//! <https://redis.io/docs/latest/develop/reference/eviction/>

use alloc::vec::Vec;
use reprise_eviction::{Choice, Memory};

use super::compression;
use super::state::eviction::{Candidate, Pool};
use super::state::waste::Waste;
use crate::config::{Config, MaxmemoryPolicy};
use crate::data::access;
use crate::data::allowance::{Allowance, margin};
use crate::data::keyspace::{DeletionCause, Keyspace};
use crate::data::stats::Stats;
use crate::executor::server_state::Conditions;
use crate::executor::state::sessions::Sessions;
use crate::executor::state::suspended::Suspended;
use crate::executor::state::view::view;
use crate::face::Now;
use crate::features::scripting::state::Scripts;
use crate::store::{Database, Key, Place, Store};

view! {
    /// The state whose memory counts against `maxmemory`.
    pub(crate) struct MemoryUse {
        reads {
            config: Config,
            keyspace: Keyspace,
            sessions: Sessions,
            scripts: Scripts,
            pool: Pool,
        }
    }
}

view! {
    /// What eviction needs of the server's state.
    pub(crate) struct Eviction {
        reads {
            config: Config,
            conditions: Conditions,
            sessions: Sessions,
            scripts: Scripts,
            suspended: Suspended,
            waste: Waste,
        }
        writes { keyspace: Keyspace, pool: Pool, stats: Stats }
    }
}

/// The memory of an engine without data and clients: about the size of its state and of the statistics of commands. It is a
/// constant so that every release evicts the same keys when it plays a recording.
pub(crate) const FIXED_BYTES: u64 = 50_912;

impl MemoryUse<'_> {
    /// With `maxmemory`: whether the next write is likely to be refused.
    pub(crate) fn is_full(&self) -> bool {
        self.pool.was_exhausted
            || self.config.maxmemory_policy == MaxmemoryPolicy::NoEviction
                && self.used() > self.config.maxmemory
    }

    /// Bytes that count against `maxmemory`: the data and all other tracked memory, except for replicas' buffers, the
    /// journal, and clients' backlogs: a large read must not evict what it has read.
    #[inline]
    pub(crate) fn used(&self) -> u64 {
        let keyspace = self.keyspace;
        keyspace.store.bytes() as u64
            + keyspace.memory.counted_bytes(self.config.maxmemory)
            + self.other_bytes()
            - self.sessions.clients.backlog_bytes()
    }

    /// The tracked bytes that are neither data nor taken by running commands. They include clients' backlogs.
    #[inline]
    fn other_bytes(&self) -> u64 {
        FIXED_BYTES
            + self.sessions.clients.weight()
            + (self.scripts.cache.bytes() + self.scripts.kept_bytes()) as u64
            + self.keyspace.watches.tracking.memory() as u64
            + self.pool.adaptive.bytes() as u64
    }
}

/// `maxmemory` may be exceeded by 1/16; beyond that, each command has to evict as much as was added.
pub(crate) const SLACK: u64 = 16;

/// Most keys that one command evicts, however much was added.
const KEYS_PER_COMMAND_MAX: usize = 1 << 16;

/// The approximate size of the pieces in which large values are freed.
const PIECE_BYTES: usize = 4096;

/// Most pieces that one command frees: the next command must not pay for the deletion of a large value.
const PIECES_PER_COMMAND_MAX: usize = 256;

/// The result of an eviction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Room {
    /// The data fits, or may exceed the limit.
    Enough,
    /// The data does not fit yet: there is more to evict.
    Evicting,
    /// The data does not fit, and the policy lets nothing more be evicted.
    Exhausted,
}

/// Makes room before a command, as far as one command has to. False if nothing is left to evict: then a command that
/// may need memory is refused.
pub(crate) fn make_room(cx: &mut Eviction<'_>, now: Now) -> bool {
    (cx.pool.adaptive).admit_new_keys(&mut cx.keyspace.store, now);
    let is_refused = cx.pool.refuses_next() && !may_exceed_limit(cx);
    let fits = !is_refused && free_and_evict(cx, now);
    cx.pool.was_exhausted = !fits;
    note_use(cx);
    fits
}

/// Tells the keyspace what [allowances](crate::data::allowance) depend on.
#[inline]
pub(crate) fn note_use(cx: &mut Eviction<'_>) {
    let (other_bytes, is_exempt) = (
        MemoryUse!(cx).other_bytes(),
        follows_primary(cx.config, *cx.conditions),
    );
    let evicts = cx.config.maxmemory_policy != MaxmemoryPolicy::NoEviction
        && !cx.pool.was_exhausted
        && !cx.conditions.intersects(Conditions::PAUSED);
    let memory = &mut cx.keyspace.memory;
    (memory.other_bytes, memory.is_exempt, memory.evicts) = (other_bytes, is_exempt, evicts);
}

/// Whether this is a replica whose data is its primary's, whatever `maxmemory` says.
#[inline]
pub(crate) fn follows_primary(config: &Config, conditions: Conditions) -> bool {
    conditions.intersects(Conditions::REPLICA) && config.replica_ignore_maxmemory
}

/// For a write that has just exceeded its [allowance](crate::data::allowance): reserves the memory that it wants, if the
/// policy can evict enough.
#[cold]
pub(crate) fn reserve_for_retry(cx: &Eviction<'_>) -> Option<Allowance> {
    let (maxmemory, memory) = (cx.config.maxmemory, &cx.keyspace.memory);
    let wanted = memory.take_wanted()?;
    let lacking = (MemoryUse!(cx).used().saturating_add(wanted as u64)).saturating_sub(maxmemory);
    (!may_exceed_limit(cx)
        && (1..=evictable_bytes(&cx.keyspace.store, cx.config)).contains(&lacking))
    .then(|| memory.reserve(wanted, maxmemory))
}

/// About how many bytes the policy may evict. Keys that expire are taken to be as large as others.
fn evictable_bytes(store: &Store, config: &Config) -> u64 {
    use MaxmemoryPolicy::{
        NoEviction, VolatileLfu, VolatileLrm, VolatileLru, VolatileRandom, VolatileTtl,
    };
    let count =
        |of: fn(&Database) -> usize| store.databases().iter().map(of).sum::<usize>() as u128;
    let keys = count(Database::len);
    let evictable = match config.maxmemory_policy.without_adaptation() {
        NoEviction => 0,
        VolatileLfu | VolatileLrm | VolatileLru | VolatileRandom | VolatileTtl => {
            count(Database::expires)
        }
        _ => keys,
    };
    let evictable = evictable.min(keys - count(Database::blessed));
    (store.bytes() as u128 * evictable / keys.max(1)) as u64
}

/// A step of evicting and freeing for memory that is [reserved](reserve_for_retry).
pub(crate) fn evict_for_retry(cx: &mut Eviction<'_>, now: Now) -> Room {
    const KEYS_PER_STEP: usize = 256;
    let room = evict(cx, now, KEYS_PER_STEP, 0);
    let store = &mut cx.keyspace.store;
    store.free_some(PIECES_PER_COMMAND_MAX);
    match room {
        Room::Enough if store.garbage_bytes() as u64 > margin(cx.config.maxmemory) => {
            Room::Evicting
        }
        room => room,
    }
}

/// Whether [`make_room`] has failed before the running command.
pub(crate) fn found_no_room(pool: &Pool, conditions: Conditions) -> bool {
    conditions.intersects(Conditions::MAXMEMORY) && pool.was_exhausted
}

fn free_and_evict(cx: &mut Eviction<'_>, now: Now) -> bool {
    let maxmemory = cx.config.maxmemory;
    if maxmemory == 0 {
        return true;
    }
    let limit = cx.waste.budget(maxmemory);
    let (used_before, waiting) = (MemoryUse!(cx).used(), cx.keyspace.store.garbage_bytes());
    if waiting > 0 && used_before + waiting as u64 > limit {
        let added = waiting.saturating_sub(cx.pool.garbage);
        cx.keyspace
            .store
            .free_some(1 + (added / PIECE_BYTES).min(PIECES_PER_COMMAND_MAX));
    }
    cx.pool.garbage = cx.keyspace.store.garbage_bytes();
    // (Data that was there when the limit was set does not count as added.)
    let added = match cx.pool.limit == maxmemory {
        true => used_before.saturating_sub(cx.pool.used),
        false => 0,
    };
    (cx.pool.limit, cx.pool.used) = (maxmemory, used_before);
    if used_before <= limit {
        return true;
    }
    let slack = limit / SLACK + 1;
    let excess = (used_before - limit).min(slack);
    let owed = u128::from(added) * u128::from(excess) / u128::from(slack);
    let most = keys_to_evict(cx.config.maxmemory_eviction_tenacity);
    let room = evict(cx, now, most, owed as u64);
    cx.pool.used = MemoryUse!(cx).used();
    room == Room::Enough || room == Room::Evicting
}

/// How many keys a command evicts at least: a few by default, 15 % more for each step of
/// `maxmemory-eviction-tenacity` above 10, and with 100 until the data fits.
fn keys_to_evict(tenacity: u32) -> usize {
    match tenacity {
        0..=10 => tenacity as usize,
        100.. => usize::MAX,
        _ => (10.0 * libm::pow(1.15, f64::from(tenacity - 10))) as usize,
    }
}

/// Evicts until the data fits into `maxmemory` less the [reserve for waste](crate::features::memory::state::waste), or until `most` keys (at
/// least one) and `owed` bytes were evicted.
pub(crate) fn evict(cx: &mut Eviction<'_>, now: Now, most: usize, owed: u64) -> Room {
    let limit = cx.waste.budget(cx.config.maxmemory);
    let begun_at = MemoryUse!(cx).used();
    if limit == 0 || begun_at <= limit || may_exceed_limit(cx) {
        return Room::Enough;
    }
    if cx.config.value_compression && compression::make_room(cx, now, limit, most, owed) {
        return match MemoryUse!(cx).used() <= limit {
            true => Room::Enough,
            false => Room::Evicting,
        };
    }
    for evicted in 0.. {
        let used = MemoryUse!(cx).used();
        if used <= limit {
            return Room::Enough;
        }
        let paid = begun_at.saturating_sub(used) >= owed || evicted >= KEYS_PER_COMMAND_MAX;
        if evicted >= most.max(1) && paid {
            break;
        }
        let Some(victim) = victim(cx, now) else {
            // No write is refused for the reserve.
            return match used <= cx.waste.lowered(cx.config.maxmemory) {
                true => Room::Enough,
                false => Room::Exhausted,
            };
        };
        let key = Key {
            bytes: &victim.key,
            hash: victim.hash,
        };
        let (counted, cause) = ((&cx.config.data, &mut *cx.stats), DeletionCause::Evicted);
        (cx.keyspace).remove_between_commands(counted, victim.db, key, victim.place, cause);
        cx.pool.spare_key = victim.key;
    }
    Room::Evicting
}

/// A step of background work for the adaptive policies and the estimate of hit ratios.
pub(crate) fn observe(cx: &mut Eviction<'_>, now: Now, items: usize) {
    let used = MemoryUse!(cx).used();
    let memory = Memory {
        allowed: match cx.config.maxmemory {
            0 => used,
            limit => cx.waste.budget(limit),
        },
        used,
        per_key: cx.pool.adaptive.bytes() as u64,
    };
    let (pool, store, config) = (&mut *cx.pool, &mut cx.keyspace.store, cx.config);
    pool.adaptive.keep_up(store, config, now, items);
    (pool.hit_ratios).step(store, (config, &*cx.stats), memory, now);
}

/// Applies a new `maxmemory` or policy.
pub(crate) fn configure(cx: &mut Eviction<'_>) {
    let (pool, store, config) = (&mut *cx.pool, &mut cx.keyspace.store, cx.config);
    pool.adaptive.configure(store, config);
    pool.hit_ratios.configure(store, config, cx.stats);
}

/// Whether nothing may be evicted now, and nothing is refused for that.
fn may_exceed_limit(cx: &Eviction<'_>) -> bool {
    // The replication offset must not change during a failover, a replica's data is its primary's, and the rest of a
    // file that is being loaded relies on its beginning.
    let follows = follows_primary(cx.config, *cx.conditions);
    // Other clients' requests come here while a script keeps the server busy or lets them pass. It must not see keys vanish.
    let is_suspended = cx.suspended.busy().is_some() || cx.suspended.interleaving.is_some();
    cx.conditions
        .intersects(Conditions::PAUSED | Conditions::LOADING)
        || follows
        || is_suspended
}

/// A key that is to be evicted.
struct Victim {
    db: usize,
    key: Vec<u8>,
    hash: u64,
    place: Place,
}

/// Finds a key to evict.
fn victim(cx: &mut Eviction<'_>, now: Now) -> Option<Victim> {
    use MaxmemoryPolicy::*;
    let (pool, store) = (&mut *cx.pool, &mut cx.keyspace.store);
    if cx.config.evicts_adaptively()
        && let Some(Choice { db, hash, place }) = pool.adaptive.choose(store, cx.config, now)
    {
        let key = pool.copy_key(store.entry(db, place).key());
        return Some(Victim {
            db,
            key,
            hash,
            place,
        });
    }
    let policy = cx.config.maxmemory_policy;
    match policy {
        NoEviction => None,
        AllkeysAdaptive | AllkeysLrm | AllkeysLru | AllkeysLfu | VolatileLrm | VolatileAdaptive
        | VolatileLru | VolatileLfu | VolatileTtl => by_score(
            cx.pool,
            cx.keyspace,
            cx.config,
            now,
            policy.without_adaptation(),
        ),
        AllkeysRandom | VolatileRandom => {
            let count = cx.keyspace.store.databases().len();
            (0..count).find_map(|_| {
                cx.pool.next_db = (cx.pool.next_db + 1) % count;
                let db = cx.pool.next_db;
                let place = sample(cx.pool, cx.keyspace, db, policy == VolatileRandom, 1)?;
                let store = &cx.keyspace.store;
                let key = cx.pool.copy_key(store.entry(db, place).key());
                let hash = store.hasher().hash(&key);
                Some(Victim {
                    db,
                    key,
                    hash,
                    place,
                })
            })
        }
    }
}

/// How many random keys are tried to find one that expires. After that the index of deadlines is used: it always has
/// one, but successive keys in it have similar deadlines, which makes a poor sample.
const SAMPLE_TRIES: usize = 16;

/// A random key of a database that may be evicted; with `expiring`, one that expires. The caller takes `count` in a row.
#[inline(always)]
fn sample(
    pool: &mut Pool,
    keyspace: &mut Keyspace,
    db: usize,
    expiring: bool,
    count: usize,
) -> Option<Place> {
    let mut tries = 0;
    loop {
        let place = sample_any(pool, keyspace, db, expiring, count)?;
        let store = &keyspace.store;
        let entry = store.entry(db, place);
        if !entry.is_blessed() && !store.hides(entry.key()) {
            return Some(place);
        }
        tries += 1;
        if tries >= SAMPLE_TRIES + tries_for_blessed(store.database(db)) {
            return None;
        }
    }
}

/// How many more keys are tried because some are blessed: enough to meet 32 others, on average, up to a limit.
#[cold]
fn tries_for_blessed(database: &Database) -> usize {
    let others = database.len().saturating_sub(database.blessed());
    let per_other = database.blessed().checked_div(others).unwrap_or(0);
    32 * per_other.min(64)
}

#[inline(always)]
fn sample_any(
    pool: &mut Pool,
    keyspace: &mut Keyspace,
    db: usize,
    expiring: bool,
    count: usize,
) -> Option<Place> {
    let Keyspace { store, random, .. } = keyspace;
    let database = store.database(db);
    if expiring && database.expires() == 0 {
        return None;
    }
    for _ in 0..SAMPLE_TRIES {
        let place = pool.sampler.sample((db, database.table()), random, count)?;
        if !expiring || store.entry(db, place).deadline().is_some() {
            return Some(place);
        }
    }
    let (at, place) = store.next_expiring(db, pool.cursor)?;
    pool.cursor = at;
    Some(place)
}

/// Takes some more samples and returns the best candidate of the pool.
fn by_score(
    pool: &mut Pool,
    keyspace: &mut Keyspace,
    config: &Config,
    now: Now,
    policy: MaxmemoryPolicy,
) -> Option<Victim> {
    use MaxmemoryPolicy::{VolatileLfu, VolatileLrm, VolatileLru, VolatileTtl};
    let lfu = access::is_lfu(config);
    let expiring = matches!(
        policy,
        VolatileLfu | VolatileLrm | VolatileLru | VolatileTtl
    );
    let count = config.maxmemory_samples as usize;
    let idle_mask = access::idle_mask(&keyspace.store);
    if pool.policy.replace(policy) != Some(policy) {
        pool.candidates.clear();
    }
    for _ in 0..16 {
        for db in 0..keyspace.store.databases().len() {
            if keyspace.store.database(db).is_empty() {
                continue;
            }
            for _ in 0..count {
                let Some(place) = sample(pool, keyspace, db, expiring, count) else {
                    break;
                };
                let entry = keyspace.store.entry(db, place);
                let score = if policy == VolatileTtl {
                    u64::MAX - entry.deadline().unwrap_or(u64::MAX)
                } else if lfu {
                    let decay_time = config.lfu_decay_time;
                    u64::from(255 - access::frequency(decay_time, now, entry.access()))
                } else {
                    (access::idle_s(now, entry.access()) & idle_mask).into()
                };
                pool.offer(score, db, place, entry);
            }
        }
        if let Some(victim) = take_best(pool, &keyspace.store, expiring) {
            return Some(victim);
        }
    }
    None
}

/// Takes candidates from the pool until one may still be evicted: it may have been deleted, persisted or blessed since.
fn take_best(pool: &mut Pool, store: &Store, expiring: bool) -> Option<Victim> {
    loop {
        let Candidate { db, key, place, .. } = pool.candidates.pop()?;
        let hashed @ Key { hash, .. } = store.hasher().key(&key);
        if let Some((place, entry)) = store.find_again(db, hashed, place)
            && !store.hides_hash(hash)
            && !entry.is_blessed()
            && (!expiring || entry.deadline().is_some())
        {
            return Some(Victim {
                db,
                key,
                hash,
                place,
            });
        }
    }
}

#[cfg(test)]
mod tests {
    use alloc::format;
    use alloc::string::String;

    use super::MemoryUse;
    use crate::Engine;
    use crate::testing::*;

    /// Sets keys `kept…` without and `timed…` with a TTL. A minute later reads the first 50 of each often, then lowers
    /// `maxmemory` so that a third of the data must be evicted. Returns how many keys are left: without a TTL, with a
    /// TTL, and of those read often.
    fn after_pressure(policy: &str) -> (usize, usize, usize) {
        let mut engine = engine();
        for i in 0..300 {
            run(&mut engine, &format!("SET kept{i:03} {i:0100}"));
            run(
                &mut engine,
                &format!("SET timed{i:03} {i:0100} EX {}", 1000 + i),
            );
        }
        let later = after_ms(60_000);
        for _ in 0..30 {
            for i in 0..50 {
                run_at(&mut engine, later, &format!("GET kept{i:03}"));
                run_at(&mut engine, later, &format!("GET timed{i:03}"));
            }
        }
        // A third of the data must be evicted.
        let limit =
            MemoryUse!(engine.state).used() - engine.state.keyspace.store.bytes() as u64 / 3;
        run_at(
            &mut engine,
            later,
            &format!("CONFIG SET maxmemory-policy {policy} maxmemory-samples 10"),
        );
        run_at(&mut engine, later, &format!("CONFIG SET maxmemory {limit}"));
        run_at(&mut engine, later, "SET more 1");
        run_at(&mut engine, later, "SET more 1");
        let left = |engine: &mut Engine, name: &str, range: core::ops::Range<u32>| {
            range
                .filter(|i| run_at(engine, later, &format!("EXISTS {name}{i:03}")) == ":1")
                .count()
        };
        let kept = left(&mut engine, "kept", 0..300);
        let timed = left(&mut engine, "timed", 0..300);
        let hot = left(&mut engine, "kept", 0..50) + left(&mut engine, "timed", 0..50);
        assert!(MemoryUse!(engine.state).used() <= limit, "{policy}");
        assert!(kept + timed > 200, "{policy}");
        (kept, timed, hot)
    }

    #[test]
    fn each_policy_evicts_the_right_keys() {
        let (kept, timed, hot) = after_pressure("allkeys-lru");
        assert!(
            kept < 300 && timed < 300 && hot > 95,
            "{kept} {timed} {hot}"
        );
        let (kept, timed, hot) = after_pressure("volatile-lru");
        assert!(
            kept == 300 && timed < 150 && hot > 95,
            "{kept} {timed} {hot}"
        );
        let (kept, timed, _) = after_pressure("allkeys-random");
        assert!(kept < 300 && timed < 300, "{kept} {timed}");
        let (kept, timed, hot) = after_pressure("volatile-random");
        assert!(
            kept == 300 && timed < 150 && hot < 90,
            "{kept} {timed} {hot}"
        );
        // The hot keys expire first.
        let (kept, timed, hot) = after_pressure("volatile-ttl");
        assert!(
            kept == 300 && timed < 150 && hot < 60,
            "{kept} {timed} {hot}"
        );
    }

    #[test]
    fn lfu_keeps_frequently_used_keys() {
        let mut engine = engine();
        run(
            &mut engine,
            "CONFIG SET maxmemory-policy allkeys-lfu maxmemory-samples 10",
        );
        for i in 0..300 {
            run(&mut engine, &format!("SET k{i:03} {i:0100}"));
        }
        for _ in 0..30 {
            for i in 0..50 {
                run(&mut engine, &format!("GET k{i:03}"));
            }
        }
        let hits = run(&mut engine, "OBJECT FREQ k000");
        assert!(hits.as_str() > ":5" || hits.len() > 2, "{hits}");
        // Read all others once, later: under LRU this would evict the frequently used keys.
        for i in 50..300 {
            run_at(&mut engine, after_ms(10_000), &format!("GET k{i:03}"));
        }
        let limit =
            MemoryUse!(engine.state).used() - engine.state.keyspace.store.bytes() as u64 / 3;
        run(&mut engine, &format!("CONFIG SET maxmemory {limit}"));
        run(&mut engine, "SET more 1");
        run(&mut engine, "SET more 1");
        let left = (0..50).filter(|i| run(&mut engine, &format!("EXISTS k{i:03}")) == ":1");
        assert!(left.count() > 45);
    }

    /// Fills a cache with small values until eviction begins; returns how many were written.
    fn full(engine: &mut Engine, room: u64, policy: &str) -> usize {
        let limit = MemoryUse!(engine.state).used() + room;
        run(
            engine,
            &format!("CONFIG SET maxmemory-policy {policy} maxmemory {limit}"),
        );
        let mut written = 0;
        while engine.state.stats.evicted == 0 {
            written += 1;
            assert_eq!(run(engine, &format!("SET k{written} v EX 1000")), "+OK");
        }
        written
    }

    #[test]
    fn writes_succeed_within_bounded_memory_while_keys_can_be_evicted() {
        for policy in [
            "allkeys-lru",
            "allkeys-random",
            "volatile-ttl",
            "allkeys-adaptive",
            "volatile-adaptive",
        ] {
            let mut engine = engine();
            full(&mut engine, 1_000_000, policy);
            let limit = engine.state.config.maxmemory;
            let large = "l".repeat(100_000);
            for i in 0..100 {
                assert_eq!(
                    run(&mut engine, &format!("SET large{i} {large} EX 1000")),
                    "+OK"
                );
                assert_eq!(run(&mut engine, &format!("SET small{i} v EX 1000")), "+OK");
                let used = MemoryUse!(engine.state).used()
                    + engine.state.keyspace.store.garbage_bytes() as u64;
                assert!(used < limit + 300_000, "{policy}: {used} of {limit}");
            }
        }
        // Keys without a TTL cannot be evicted by a `volatile-` policy.
        let mut engine = engine();
        full(&mut engine, 100_000, "volatile-lru");
        let (large, mut kept) = ("l".repeat(30_000), 0);
        let refused = loop {
            let reply = run(&mut engine, &format!("SET large{kept} {large}"));
            if reply != "+OK" {
                break reply;
            }
            kept += 1;
            assert!(kept < 10, "more than there is room for");
        };
        assert!(refused.starts_with("-OOM"), "{refused}");
        assert_eq!(run(&mut engine, "DBSIZE"), format!(":{kept}"));
        assert_eq!(run(&mut engine, "DEL large0 large1"), ":2");
        assert_eq!(run(&mut engine, "SET k v"), "+OK");
    }

    const INCREMENTS: [&str; 3] = [
        "EVAL \"return redis.call('incr', 'n')\" 0",
        "EVAL \"#!lua\\nreturn redis.call('incr', 'n')\" 0",
        "FCALL increment 0",
    ];

    /// An engine with room for 100 kB.
    fn nearly_full(policy: &str) -> Engine {
        let mut engine = engine();
        let library = "#!lua name=l\\nredis.register_function('increment', function() return redis.call('incr', 'n') end)";
        run(&mut engine, &format!("FUNCTION LOAD \"{library}\""));
        let limit = MemoryUse!(engine.state).used() + 100_000;
        let setting = format!("CONFIG SET maxmemory-policy {policy} maxmemory {limit}");
        assert_eq!(run(&mut engine, &setting), "+OK");
        engine
    }

    fn transaction(engine: &mut Engine, commands: &[&str]) -> String {
        run(engine, "MULTI");
        for command in commands {
            assert_eq!(run(engine, command), "+QUEUED");
        }
        run(engine, "EXEC")
    }

    #[test]
    fn a_transaction_that_exceeds_the_limit_keeps_its_keys_and_runs_its_scripts() {
        for policy in ["noeviction", "allkeys-lru"] {
            for script in INCREMENTS {
                let commands = ["SETRANGE large 999999 x", script, "STRLEN large"];
                let reply = transaction(&mut nearly_full(policy), &commands);
                assert_eq!(reply, "*3 :1000000 :1 :1000000", "{policy}: {script}");
            }
        }
    }

    #[test]
    fn a_script_does_not_write_in_a_transaction_that_began_without_room() {
        let mut engine = nearly_full("noeviction");
        run(&mut engine, "SETRANGE large 999999 x");
        let reply = transaction(&mut engine, &["DEL large", INCREMENTS[0]]);
        assert!(reply.starts_with("*2 :1 -OOM"), "{reply}");
        assert_eq!(transaction(&mut engine, &[INCREMENTS[0]]), "*1 :1");
    }

    #[test]
    fn tenacity_limits_evictions_per_command() {
        let evicts = |tenacity: u32| {
            let mut engine = engine();
            let keys = full(&mut engine, 200_000, "allkeys-lru") as u64;
            let limit = engine.state.config.maxmemory - 150_000;
            engine.state.config.maxmemory = limit;
            engine.state.config.maxmemory_eviction_tenacity = tenacity;
            let before = engine.state.stats.evicted;
            run(&mut engine, "GET k");
            let evicted = engine.state.stats.evicted - before;
            assert!(evicted < keys);
            (evicted, MemoryUse!(engine.state).used() <= limit)
        };
        assert_eq!(evicts(0), (1, false));
        assert_eq!(evicts(10), (10, false));
        assert_eq!(evicts(20), (40, false));
        assert!(evicts(100).1);
    }
}
