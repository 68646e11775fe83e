//! Work that accumulates while the server runs: expired keys and fields, data above `maxmemory`, memory to be freed,
//! keys of slots that moved away, keys above `tracking-table-max-keys`, indexes to be built, values to be compressed.
//!
//! That work is done between commands, in steps that are short enough for clients not to notice, and fast enough to
//! keep up with any load. The engine has no clock, so a step is measured in items: a key deleted or a few kilobytes
//! freed, which take well below a microsecond each. Their number depends on what clients did since the last step, and
//! on how long steps have left work over:
//!
//! ```text
//! items = 2 × (what clients did)  +  256, growing to 4096 while steps leave something over
//! ```
//!
//! So clients cannot add work faster than it is done, and a large amount at once (a million keys with the same
//! deadline) is handled in steps of at most a millisecond if there is little other load. While work is left over, a
//! step is due in every turn of the event loop ([`Engine::deadline`] returns "now"); otherwise when the next key or
//! field expires.

use super::Engine;
use crate::data::keyspace::Keyspace;
use crate::data::stats::Stats;
use crate::executor::field_upkeep::expire_fields;
use crate::executor::gates;
use crate::executor::handle::Executor;
use crate::executor::server_state::Conditions;
use crate::face::Now;
use crate::features::memory::evict::{Eviction, Room};
use crate::features::memory::{compression, evict};
use crate::features::modules::indexes;
use crate::features::monitoring::driver::UpkeepWork;
use crate::features::monitoring::stream_stats;
use crate::features::replication::own_keys;
use crate::features::replication::own_keys::OwnExpiry;
use crate::features::slot_moves;
use crate::features::slot_moves::Context;

/// The base number of items per step: at first, and after steps have left work over for long.
const BASE_ITEMS_MIN: u64 = 256;
const BASE_ITEMS_MAX: u64 = 4096;

/// Most items per step. Only reached when clients' own commands take long.
const ITEMS_MAX: u64 = 1 << 15;

/// The base grows by [`BASE_ITEMS_MIN`] each time that work has been left over for this long.
const GROWS_EVERY_US: u64 = 4000;

/// Evicting a key counts as this many items, since candidates have to be sampled.
const ITEMS_PER_EVICTION: usize = 4;

/// How many units of a long command take as long as one item.
const UNITS_PER_ITEM: usize = 16;

/// Time until the next step when nothing is left over: if keys expire all the time, if clients are active (they may
/// have added keys that expire soon), and if nothing happens.
const SOON_US: u64 = 2000;
const BUSY_US: u64 = 10_000;
const IDLE_US: u64 = 100_000;

/// Decides when the next step is due, and how much it does.
#[derive(Debug, Default)]
pub(super) struct Upkeep {
    /// When the next step is due if clients are idle, in monotonic microseconds.
    next_us: u64,
    /// When the last step was, in monotonic microseconds.
    last_us: u64,
    /// When indexes, and compression, last had their turn; in monotonic microseconds.
    indexed_us: u64,
    compressed_us: u64,
    /// Since when steps have left something over, in monotonic microseconds.
    behind_since_us: Option<u64>,
    /// Commands executed, and their changes (`capped_changes`), when the last step ended.
    commands: u64,
    brought: u64,
}

impl Upkeep {
    /// When the next step is due, in monotonic microseconds.
    pub(crate) fn due_us(&self, stats: &Stats) -> u64 {
        match stats.processed == self.commands {
            true => self.next_us,
            false => self.next_us.min(self.last_us + BUSY_US),
        }
    }

    /// Schedules the next step after `pause_us`.
    pub(crate) fn schedule(&mut self, now: Now, stats: &Stats, pause_us: u64) {
        self.commands = stats.processed;
        self.last_us = now.mono_us;
        self.next_us = now.mono_us + pause_us;
    }

    /// The number of items for the step that begins.
    fn items(&self, now: Now, stats: &Stats, keyspace: &Keyspace) -> usize {
        let commands = stats.processed.saturating_sub(self.commands);
        let brought = keyspace.capped_changes.saturating_sub(self.brought);
        let behind_us = (self.behind_since_us).map_or(0, |since| now.mono_us.saturating_sub(since));
        items(commands.max(brought), behind_us)
    }

    /// Ends a step. `left_over`: there is more to do now; `next_ms`: time until the next key or field expires.
    fn end(
        &mut self,
        now: Now,
        stats: &Stats,
        keyspace: &Keyspace,
        left_over: bool,
        next_ms: Option<u64>,
    ) {
        self.brought = keyspace.capped_changes;
        if left_over {
            self.behind_since_us.get_or_insert(now.mono_us);
            // (Not at once: several inputs of one turn shall cause only one step.)
            self.schedule(now, stats, 1);
        } else {
            self.behind_since_us = None;
            let next_us = next_ms.map_or(IDLE_US, |ms| ms.saturating_mul(1000));
            self.schedule(now, stats, next_us.clamp(SOON_US, IDLE_US));
        }
    }
}

/// The number of items after clients did `done` things, with work left over for `behind_us`.
fn items(done: u64, behind_us: u64) -> usize {
    let base = (BASE_ITEMS_MIN + BASE_ITEMS_MIN * (behind_us / GROWS_EVERY_US)).min(BASE_ITEMS_MAX);
    done.saturating_mul(2).saturating_add(base).min(ITEMS_MAX) as usize
}

impl Engine {
    /// Runs a step.
    pub(crate) fn upkeep(&mut self, now: Now) {
        let (stats, keyspace) = (&self.state.stats, &self.state.keyspace);
        let items = self.upkeep.items(now, stats, keyspace);
        evict::observe(&mut Eviction!(self.state), now, items);
        let stats = &self.state.stats;
        let before = (stats.expired, stats.expired_fields, stats.evicted);
        // Free memory last: the other kinds of work add to it.
        let left_over = self.expire_keys(now, items)
            | self.expire_fields(now, items)
            | own_keys::expire(&mut OwnExpiry!(self.state), now, items)
            | Context::if_in_cluster(&mut self.state)
                .is_some_and(|mut cx| slot_moves::trim_step(&mut cx))
            | crate::features::memcached::upkeep(&mut Executor::of(&mut self.state), now)
            | self.evict_some(now, items / ITEMS_PER_EVICTION)
            | self.keep_up_indexes(now, items)
            | self.compress_values(now)
            | stream_stats::upkeep(&mut self.state.keyspace, &self.state.config, items)
            | self.trim_tracking_table(now, items)
            | !self.state.keyspace.store.free_some(items);
        let stats = &mut self.state.stats;
        let (keys, fields) = (stats.expired - before.0, stats.expired_fields - before.1);
        stats.expired_in_background += keys;
        stats.fields_expired_in_background += fields;
        self.last_upkeep = UpkeepWork {
            expired: keys + fields > 0,
            evicted: stats.evicted > before.2,
        };
        let next = (self.state.keyspace.store.next_deadline()).filter(|_| self.expires());
        let next_ms = next.map(|at| (at + 1).saturating_sub(now.unix_ms()));
        let (stats, keyspace) = (&self.state.stats, &self.state.keyspace);
        self.upkeep.end(now, stats, keyspace, left_over, next_ms);
    }

    /// True if the next step is due at once. Never beside a snapshot: its steps, one in a turn, are far shorter.
    fn keep_up_indexes(&mut self, now: Now, items: usize) -> bool {
        let gives_way = self.snapshot_can_continue();
        if gives_way && now.mono_us < self.upkeep.indexed_us + BUSY_US {
            return false;
        }
        self.upkeep.indexed_us = now.mono_us;
        let expires = self.expires();
        indexes::keep_up(&mut self.state, now, items * UNITS_PER_ITEM, expires) && !gives_way
    }

    /// Gives way to a snapshot as [`Engine::keep_up_indexes`] does.
    fn compress_values(&mut self, now: Now) -> bool {
        let gives_way = self.snapshot_can_continue();
        if gives_way && now.mono_us < self.upkeep.compressed_us + BUSY_US {
            return false;
        }
        self.upkeep.compressed_us = now.mono_us;
        compression::upkeep(&mut Eviction!(self.state), now) && !gives_way
    }

    /// Removes keys if the tracking table is too large, and frees up to `most` entries that were dropped all at once. True if
    /// there are more.
    fn trim_tracking_table(&mut self, now: Now, most: usize) -> bool {
        let state = &mut self.state;
        if (state.keyspace.watches.tracking).exceeds(state.config.tracking_table_max_keys) {
            gates::limit_tracking(state, None, now);
        }
        !state.keyspace.watches.tracking.free_some(most) || state.is(Conditions::TRACKING_FULL)
    }

    /// Evicts up to `most` keys while the data exceeds `maxmemory`; true if more must be evicted.
    pub(crate) fn evict_some(&mut self, now: Now, most: usize) -> bool {
        let state = &mut self.state;
        state.is(Conditions::MAXMEMORY)
            && evict::evict(&mut Eviction!(state), now, most, 0) == Room::Evicting
    }

    /// Whether this server may delete expired keys and fields now: not on a replica, while paused or in import mode.
    fn expires(&self) -> bool {
        let stay =
            Conditions::REPLICA | Conditions::LOADING | Conditions::PAUSED | Conditions::IMPORT;
        self.state.debug.active_expire && !self.state.is(stay)
    }

    /// Deletes up to `most` expired keys; true if there may be more.
    fn expire_keys(&mut self, now: Now, most: usize) -> bool {
        if !self.expires() {
            return false;
        }
        let state = &mut self.state;
        let (config, stats, keyspace) = (&state.config, &mut state.stats, &mut state.keyspace);
        let mut left = most;
        for db in 0..keyspace.store.databases().len() {
            left -= keyspace.expire_due((config, stats), db, now, left);
        }
        left == 0
    }

    /// Deletes up to `most` expired hash fields; true if there may be more.
    fn expire_fields(&mut self, now: Now, most: usize) -> bool {
        if !self.expires() {
            return false;
        }
        let mut left = most;
        for db in 0..self.state.keyspace.store.databases().len() {
            while let Some((key, place)) = self.state.keyspace.store.due_fields(db, now.unix_ms()) {
                if left == 0 {
                    return true;
                }
                let state = &mut self.state;
                let (config, stats, keyspace) =
                    (&state.config, &mut state.stats, &mut state.keyspace);
                left -= expire_fields(keyspace, config, stats, now, (db, &key, place), left)
                    .clamp(1, left);
            }
        }
        false
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::face::Input;
    use crate::resp::write_command;
    use crate::testing::{after_ms, collect, conn, engine, run, run_at};
    use alloc::format;
    use alloc::string::String;
    use alloc::vec::Vec;

    /// Runs one turn: these commands, then the tick if one is due. Returns for how many milliseconds the oldest
    /// expired key or field has been due.
    fn turn(engine: &mut Engine, now: Now, commands: impl Iterator<Item = String>) -> u64 {
        let mut request = Vec::new();
        for command in commands {
            let words: Vec<&[u8]> = command.split(' ').map(str::as_bytes).collect();
            write_command(&mut request, &words);
        }
        let reads = [(conn(), &request[..])];
        let mut turn = engine.receive(&reads);
        while turn.step(now) {}
        drop(turn);
        if engine.deadline().is_some_and(|due| due <= now.mono_us) {
            engine.handle(now, Input::Tick);
        }
        let replies = collect(engine, conn());
        assert!(!replies.contains("-ERR"), "{replies}");
        let first = engine.state.keyspace.store.next_deadline();
        first.map_or(0, |at| now.unix_ms().saturating_sub(at))
    }

    #[test]
    fn expiry_keeps_up_with_writes() {
        let mut e = engine();
        for ms in 0..300 {
            let key = |i| format!("SET k{ms}:{i} v PX {}", 20 + i % 10);
            let field = |i| format!("HSETEX h{} PX 20 FIELDS 1 f{ms}:{i} v", i % 3);
            let late_ms = turn(&mut e, after_ms(ms), (0..500).map(key));
            assert!(late_ms <= 10, "{late_ms} ms late after {ms} ms");
            let late_ms = turn(&mut e, after_ms(ms), (0..200).map(field));
            assert!(late_ms <= 10, "{late_ms} ms late after {ms} ms");
        }
        assert!(e.state.stats.expired > 120_000);
        assert!(e.state.stats.expired_fields > 50_000);
    }

    #[test]
    fn mass_expiry_runs_in_growing_steps() {
        let mut e = engine();
        let at = after_ms(50).unix_ms();
        turn(
            &mut e,
            after_ms(0),
            (0..50_000).map(|i| format!("SET k{i} v PXAT {at}")),
        );
        e.handle(after_ms(40), Input::Tick);
        let mut now = after_ms(100);
        let mut steps = Vec::new();
        while !e.state.keyspace.store.database(0).is_empty() {
            let before = e.state.stats.expired;
            assert!(e.deadline().unwrap() <= now.mono_us, "the next step is due");
            e.handle(now, Input::Tick);
            steps.push(e.state.stats.expired - before);
            now.mono_us += 500;
        }
        assert!(
            steps.iter().all(|&step| step <= BASE_ITEMS_MAX),
            "{steps:?}"
        );
        assert!(steps.len() > 20 && steps[0] < steps[steps.len() / 2]);
        e.handle(now, Input::Tick);
        assert!(e.deadline().unwrap() > now.mono_us, "nothing is left");
    }

    #[test]
    fn step_size_follows_load_and_backlog() {
        assert_eq!(items(0, 0), 256);
        assert_eq!(items(1000, 0), 2256);
        assert_eq!(items(1000, 8 * GROWS_EVERY_US), 2000 + 9 * 256);
        assert_eq!(items(0, 10_000_000), 4096);
        assert_eq!(items(u64::MAX, 0), 1 << 15);
    }

    /// A replica leaves expiry to its primary, and must not wake up for it all the time.
    #[test]
    fn replica_does_not_expire_keys() {
        let mut e = engine();
        run(&mut e, "SET k v PX 5");
        run(&mut e, "REPLICAOF 10.0.0.1 7000");
        e.handle(after_ms(200), Input::Tick);
        assert!(e.upkeep.next_us >= after_ms(300).mono_us);
        assert_eq!(run_at(&mut e, after_ms(200), "DBSIZE"), ":1");
    }
}
