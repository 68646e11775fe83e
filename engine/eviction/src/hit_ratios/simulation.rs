//! Feeds the miniatures with what the store has noted, and keeps the sample within its limits.

use reprise_base::config::DataConfig;
use reprise_base::face::Now;
use reprise_base::random::Random;
use reprise_keyspace::data::stats::Stats;
use reprise_keyspace::store::{KeySample, Store, Use, UseEvent};

use super::budget::{Budget, Verdict};
use super::caches::{BySize, Caches, KEYS_MAX, Name, PERCENTS, Stored};
use super::miniature::{Id, Miniature, NEVER, Order, Policy};
use crate::adaptive::{WINDOW_KEYS_MAX, weight};

/// The sample shrinks by this factor at a time.
const SHRINK: f64 = 0.8;

/// The sample grows only while it has fewer keys than this: nothing is known of the keys that join it.
const GROWS_BELOW_KEYS: usize = KEYS_MAX / 4;

/// The mean size of fewer keys says little.
const SCALED_KEYS_MIN: u64 = 64;

/// Going through this many keys of the sample takes as long as one event.
const KEYS_PER_EVENT: usize = 64;

/// Keys that are checked for expiry in a step, besides one for each event.
const CHECKED_KEYS: usize = 64;

/// What the server's policy evicts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Rule {
    pub order: Order,
    /// Only keys that expire.
    pub is_volatile: bool,
}

/// The memory that the estimate is relative to.
#[derive(Clone, Copy, Debug)]
pub struct Memory {
    /// The bytes that data and buffers may use; without a limit, those that they use.
    pub allowed: u64,
    /// The bytes that data and buffers use.
    pub used: u64,
    /// The part of `used` that grows with the keys, but is not the store's.
    pub per_key: u64,
}

/// How large a simulation is.
pub(super) struct Extent {
    pub keys: usize,
    /// The sample's share of all keys.
    pub rate: f64,
    /// The memory of the simulation itself.
    pub bytes: usize,
}

/// The miniatures of one policy, and the sample that feeds them.
#[derive(Debug)]
pub(super) struct Simulation<M> {
    rule: Rule,
    caches: Caches<M>,
    /// The sample that the caches have their keys from.
    sample: KeySample,
    budget: Budget,
    /// The server's hits and misses at the last step.
    reads: u64,
    /// For LFU counters.
    random: Random,
}

impl<M: Miniature> Simulation<M> {
    pub(crate) fn new(rule: Rule, store: &Store) -> Simulation<M> {
        let mut seed = [0; 32];
        seed[..8].copy_from_slice(&store.hasher().hash(b"").to_le_bytes());
        Simulation {
            rule,
            caches: Caches::default(),
            sample: KeySample::ALL,
            budget: Budget::new(),
            reads: 0,
            random: Random::new(seed, "hit ratios"),
        }
    }

    pub(crate) fn extent(&self) -> Extent {
        Extent {
            keys: self.caches.len(),
            rate: self.sample.rate(),
            bytes: self.caches.memory(),
        }
    }

    pub(crate) fn invariants(&self) {
        self.caches.invariants();
    }

    /// Takes the store's events. Returns the misses of each miniature, scaled to all keys.
    pub(crate) fn step(
        &mut self,
        store: &mut Store,
        (config, stats): (&DataConfig, &Stats),
        memory: Memory,
        now: Now,
    ) -> BySize<f64> {
        let mut events = core::mem::take(&mut store.usage.events);
        // The store makes the sample smaller when it has no room for its events.
        self.resample(store.usage.sample, store, memory);
        // The miniatures choose their own victims.
        events.retain(|event| event.kind != Use::Evict);
        let (mut work, mut misses) = (events.len(), BySize::<f64>::default());
        self.caches.expire_some(work + CHECKED_KEYS, now.unix_ms());
        for event in events.drain(..) {
            self.make_room(store, memory);
            match event.kind {
                Use::Flush => self.caches.forget_where(|(db, _)| db == event.db),
                Use::Swap => self.caches.swap(event.db, event.hash as u32),
                _ if self.sample.contains(event.hash) => {
                    let missed = self.on_event(event, store, config, now);
                    let weight = 1.0 / self.sample.rate();
                    for (count, missed) in misses.iter_mut().zip(missed.unwrap_or_default()) {
                        *count += if missed { weight } else { 0.0 };
                    }
                }
                _ => {}
            }
            if matches!(event.kind, Use::Flush | Use::Swap) {
                work += self.caches.len() / KEYS_PER_EVENT;
            }
        }
        work += core::mem::take(&mut self.caches.insertions);
        let reads = stats.hits + stats.misses;
        let is_busy = core::mem::replace(&mut self.reads, reads) != reads;
        let factor = match self.budget.spend(work, is_busy, now.mono_us) {
            Verdict::Shrink => SHRINK,
            Verdict::MayDouble if self.caches.len() < GROWS_BELOW_KEYS => 2.0,
            Verdict::MayDouble | Verdict::Keep => 1.0,
        };
        self.resample(self.sample.scaled(factor), store, memory);
        (store.usage.sample, store.usage.events) = (self.sample, events);
        misses
    }

    /// Makes the sample smaller if it has no room for one more key.
    fn make_room(&mut self, store: &Store, memory: Memory) {
        if self.caches.len() == KEYS_MAX {
            self.resample(self.sample.scaled(SHRINK), store, memory);
        }
        if self.caches.len() == KEYS_MAX {
            // The keys have the same name in as many databases.
            self.caches.forget_where(|_| true);
        }
    }

    /// Goes on with this sample, and gives each cache its share of the memory for keys that may be evicted.
    fn resample(&mut self, sample: KeySample, store: &Store, memory: Memory) {
        if sample.rate() < self.sample.rate() {
            self.caches.forget_where(|(_, hash)| !sample.contains(hash));
        }
        self.sample = sample;
        let databases = store.databases().iter();
        let (keys, expiring) = databases.fold((0, 0), |(keys, expiring), database| {
            (keys + database.len(), expiring + database.expires())
        });
        let (all, mean) = (store.bytes() as u64, self.caches.mean_bytes());
        let (count, bytes) = match self.rule.is_volatile && expiring < keys {
            true => (
                expiring as u64,
                all.min(mean.unwrap_or(0) * expiring as u64),
            ),
            false => (keys as u64, all),
        };
        let fixed = memory.used.saturating_sub(bytes + memory.per_key) as f64;
        // The server may need more or less for a key than the miniatures think: its table has gaps, it compresses values,
        // or the sample lacks the largest ones.
        let scale = match mean {
            Some(mean) if count >= SCALED_KEYS_MIN => {
                (mean * count) as f64 / (bytes + memory.per_key) as f64
            }
            _ => 1.0,
        };
        self.caches.capacities = PERCENTS.map(|percent| {
            let room = memory.allowed as f64 * f64::from(percent) / 100.0 - fixed;
            (room * scale * sample.rate()) as u64
        });
    }

    /// Simulates the use of a key. If that is a read, returns which caches miss it.
    fn on_event(
        &mut self,
        event: UseEvent,
        store: &Store,
        config: &DataConfig,
        now: Now,
    ) -> Option<BySize<bool>> {
        let name = (event.db, event.hash);
        let id = self.caches.find(name, now.unix_ms());
        let policy = self.policy(config, now);
        let (misses, id) = match (event.kind, id) {
            (Use::Hit, Some(id)) => (Some(self.caches.misses(id)), id),
            // The key is older than the sample, or is never evicted.
            (Use::Hit, None) => {
                let id = self.update(name, None, store)?;
                (Some(PERCENTS.map(|percent| percent < 100)), id)
            }
            (Use::Miss, Some(id)) => {
                self.caches.on_miss(id, &policy);
                return Some(self.caches.misses(id));
            }
            (Use::Miss, None) => return Some(PERCENTS.map(|_| true)),
            (Use::Write, id) => (None, self.update(name, id, store)?),
            (_, id) => {
                self.caches.forget(id?);
                return None;
            }
        };
        self.caches.on_use(id, &policy);
        misses
    }

    /// Looks up a key's size and expiry, and adds it if it is new. `None` if the policy does not evict it.
    fn update(&mut self, name: Name, id: Option<Id>, store: &Store) -> Option<Id> {
        let table = store.databases().get(name.0 as usize)?.table();
        let entry = table.find_by(name.1, |_| true).map(|at| table.entry(at));
        let (bytes, deadline) = match entry {
            Some(entry) if self.rule.is_volatile && entry.deadline().is_none() => {
                self.caches.forget(id?);
                return None;
            }
            Some(entry) => (weight(entry) as u64, entry.deadline()),
            // The key has been evicted or deleted since.
            None if id.is_some() => return id,
            None => (self.caches.mean_bytes()?, None),
        };
        let stored = Stored {
            bytes: bytes.try_into().unwrap_or(u32::MAX),
            deadline: deadline.unwrap_or(NEVER),
        };
        let id = id.unwrap_or_else(|| self.caches.add(name));
        self.caches.update(id, stored);
        Some(id)
    }

    fn policy(&mut self, config: &DataConfig, now: Now) -> Policy {
        let mut policy = Policy {
            order: self.rule.order,
            now_s: (now.mono_us / 1_000_000) as u32,
            samples: config.maxmemory_samples,
            decay_minutes: config.lfu_decay_time,
            rises_up_to: 0,
            window: (WINDOW_KEYS_MAX as f64 * self.sample.rate()) as usize,
        };
        if policy.order == Order::Lfu {
            // A counter that is n above the initial one rises with the chance 1 / (n × factor + 1).
            let odds = u64::MAX / self.random.word().max(1) - 1;
            let above = odds.checked_div(config.lfu_log_factor.into());
            let above = above.and_then(|above| u8::try_from(above).ok());
            policy.rises_up_to = above.unwrap_or(u8::MAX);
        }
        policy
    }
}
