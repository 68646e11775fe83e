//! The adaptive policies: which key is evicted next.
//!
//! ```text
//! new key ──► window ──► probation ──used──► main ◄─── the hand takes one use from each key that it
//!                │           │                │ ▲       passes, and evicts those that have none
//!                │         unused           unused
//!                │           ▼                ▼ │
//!                └─ is it one of the ghosts? ───┘ yes: it skips probation
//! ```
//!
//! This is S3-FIFO with three changes. The main part is no queue but the key table itself, so it needs no memory
//! (`hand`). The share of probation follows the load (`ghosts`). And the first uses of a new key, while it is in the
//! window, do not count: they mostly belong to the piece of work that wrote it.
//!
//! Until the main part is full, S3-FIFO's small queue has the rest. Here the queue stays short, and `unused` keys outside
//! of it have the rest.
//!
//! Only the [`EvictionState`] in a key's entry is authoritative. The queue may name keys that are gone, and lack some that
//! are on probation, so no command has to keep it up to date.
//!
//! Sources: Yang et al., *FIFO queues are all you need for cache eviction* (2023); for the window, Johnson and Shasha,
//! *2Q* (1994).

pub(super) mod ghosts;
mod hand;
mod probation;
mod round;
mod unused;

use reprise_base::config::{DataConfig, MaxmemoryPolicy};
use reprise_base::face::Now;
use reprise_keyspace::data::access::EvictionState;
use reprise_keyspace::store::{Arrivals, DEADLINE_BYTES, EntryRef, Place, Store, Table};

use ghosts::{Ghosts, Part};
use hand::Hand;
use probation::Probation;
use unused::Unused;

/// The window holds at most 64 keys, and at most 1/32 of all evictable keys.
pub(super) const WINDOW_KEYS_MAX: usize = 64;
pub(super) const WINDOW_PART: usize = 32;

/// The window and probation may exceed their share by 1/16 of the data.
pub(super) const SLACK_PART: usize = 16;

/// A key that is no longer used is evicted after at most this many rounds of the hand.
pub(super) const ROUNDS_MAX: u8 = 3;

/// Most keys that leave probation in the search for one victim.
const RELEASES_MAX: usize = 256;

/// Keys dropped from the queue for each item of background work.
const DROPS_PER_ITEM: usize = 64;

/// The keys are counted anew after this many admissions and evictions.
const CENSUS_EVERY: u8 = 16;

/// A key that is to be evicted.
#[derive(Clone, Copy, Debug)]
pub struct Choice {
    /// The key's database.
    pub db: usize,
    /// The key's hash.
    pub hash: u64,
    /// The key's place in the database's table.
    pub place: Place,
}

/// The state of an adaptive policy; empty under the others, and without `maxmemory`.
#[derive(Debug, Default)]
pub struct Adaptive {
    probation: Probation,
    ghosts: Ghosts,
    hand: Hand,
    unused: Unused,
    census: Census,
    /// Bytes evicted since the window was last emptied.
    evicted_bytes: usize,
}

/// Recent counts of the keys in all databases.
#[derive(Debug, Default)]
struct Census {
    keys: usize,
    evictable: usize,
    /// Most keys in the window.
    window: usize,
    /// Admissions and evictions until the next count.
    left: u8,
}

/// The memory that a key needs, with its places in the table and in the index of deadlines.
pub(super) fn weight(entry: EntryRef<'_>) -> usize {
    let deadline_bytes = entry.deadline().map_or(0, |_| DEADLINE_BYTES);
    entry.memory() + Table::BYTES_PER_PLACE + deadline_bytes
}

/// Whether the policy may evict this key.
fn is_evictable(store: &Store, entry: EntryRef<'_>) -> bool {
    (entry.deadline().is_some() || !is_volatile(store))
        && !entry.is_blessed()
        && !store.hides(entry.key())
}

fn is_volatile(store: &Store) -> bool {
    store.usage.wanted_arrivals() == Arrivals::Expiring
}

impl Adaptive {
    /// The memory of the queue and the ghosts, which counts against `maxmemory`.
    #[inline]
    pub fn bytes(&self) -> usize {
        self.probation.bytes() + self.ghosts.bytes()
    }

    /// Begins anew if the configuration asks for other keys to be watched.
    #[inline]
    pub fn configure(&mut self, store: &mut Store, config: &DataConfig) {
        store.usage.was_adaptive |= config.evicts_adaptively();
        let wanted = match config.maxmemory_policy {
            _ if config.maxmemory == 0 => Arrivals::None,
            MaxmemoryPolicy::AllkeysAdaptive => Arrivals::All,
            MaxmemoryPolicy::VolatileAdaptive => Arrivals::Expiring,
            _ => Arrivals::None,
        };
        if wanted != store.usage.wanted_arrivals() {
            *self = Adaptive::default();
            store.usage.want_arrivals(wanted);
        }
    }

    /// Admits the keys that leave the window. To be called between commands.
    #[inline]
    pub fn admit_new_keys(&mut self, store: &mut Store, now: Now) {
        let window = self.census.window;
        if store.usage.arrivals.len() > window {
            // Several at a time, so that their cache misses overlap.
            self.admit_all_but((window - window / 8).max(1), store, now);
        }
    }

    /// A step between commands: a replica evicts nothing, and a cache that was emptied gives back the memory of its queue.
    pub fn keep_up(&mut self, store: &mut Store, config: &DataConfig, now: Now, items: usize) {
        self.configure(store, config);
        if store.usage.wanted_arrivals() == Arrivals::None {
            return;
        }
        self.admit_new_keys(store, now);
        self.census.left = 0;
        self.count_keys(store);
        let surplus = self.probation.len().saturating_sub(self.census.evictable);
        for _ in 0..surplus.min(items * DROPS_PER_ITEM) {
            self.probation.pop();
        }
    }

    #[inline(never)]
    fn admit_all_but(&mut self, newest: usize, store: &mut Store, now: Now) {
        let count = store.usage.arrivals.len().saturating_sub(newest);
        for &(db, hash) in store.usage.arrivals.range(..count.min(WINDOW_KEYS_MAX)) {
            self.ghosts.prefetch(db, hash);
        }
        for _ in 0..count {
            if let Some((db, hash)) = store.usage.arrivals.pop_front() {
                self.admit(store, db, hash, now);
            }
        }
        store.usage.arrivals.shrink_to(4 * WINDOW_KEYS_MAX);
    }

    /// Puts a key on probation, unless it is a ghost or there are too many.
    fn admit(&mut self, store: &mut Store, db: usize, hash: u64, now: Now) {
        self.count_keys(store);
        let returns = self.ghosts.take(db, hash, self.census.evictable);
        // (While nothing is evicted, nothing leaves probation.)
        let is_full = self.probation.weight() > self.share_of(store.bytes()) + slack(store)
            || self.probation.len() > self.census.evictable;
        if is_full && !returns {
            return;
        }
        let Some(place) = store.database(db).table().find_by(hash, |_| true) else {
            return;
        };
        let entry = store.entry(db, place);
        let (standing, idle_s) = EvictionState::of(now, entry.access());
        let standing = match standing {
            EvictionState::Proven | EvictionState::Unproven => return,
            _ if returns => EvictionState::Main(1),
            EvictionState::Main(EvictionState::USES_MAX) => EvictionState::Proven,
            _ => EvictionState::Unproven,
        };
        if !returns {
            self.probation.push(db, hash, weight(entry), now);
        }
        store.set_access(db, place, standing.access(now, idle_s));
    }

    fn count_keys(&mut self, store: &Store) {
        let census = &mut self.census;
        if census.left == 0 {
            let databases = store.databases().iter();
            let (keys, expiring) = databases.fold((0, 0), |(keys, expiring), database| {
                (keys + database.len(), expiring + database.expires())
            });
            let evictable = if is_volatile(store) { expiring } else { keys };
            // A few large values may be all that there is.
            let left = CENSUS_EVERY.min((evictable / WINDOW_PART).clamp(1, 255) as u8);
            *census = Census {
                keys,
                evictable,
                window: (evictable / WINDOW_PART).clamp(1, WINDOW_KEYS_MAX),
                left,
            };
            self.ghosts.fit(evictable);
        }
        census.left -= 1;
    }

    fn share_of(&self, all: usize) -> usize {
        (all as f64 * self.ghosts.probation_share()) as usize
    }

    /// Whether keys on probation have more than their share.
    fn is_probation_over(&self, store: &Store) -> bool {
        let Census {
            keys, evictable, ..
        } = self.census;
        // The memory of the keys that expire is not known. Unless they are nearly all, their number counts, too.
        let is_mixed = evictable < keys - keys / 8;
        self.probation.weight() > self.share_of(store.bytes())
            || (is_mixed && self.probation.len() > self.share_of(evictable))
    }

    /// Chooses a key, which the caller must evict. The work is bounded, so `None` does not mean that there is none.
    pub fn choose(&mut self, store: &mut Store, config: &DataConfig, now: Now) -> Option<Choice> {
        self.configure(store, config);
        self.admit_new_keys(store, now);
        // The window is measured in keys. That large values have arrived shows in what is evicted for them.
        if self.evicted_bytes > slack(store) {
            self.evicted_bytes = 0;
            self.admit_all_but(1, store, now);
        }
        self.count_keys(store);
        let released = self.end_probations(store, now);
        let (choice, part) = match (self.unused.choose(store, now), released) {
            (Some(older), Some(Choice { db, place, .. })) => {
                let (_, idle_s) = EvictionState::of(now, store.entry(db, place).access());
                store.set_access(db, place, EvictionState::Unused.access(now, idle_s));
                (older, Part::Probation)
            }
            (Some(choice), None) | (None, Some(choice)) => (choice, Part::Probation),
            (None, None) => {
                let on_probation_s = self.probation.longest_stay_s(now);
                (self.hand.choose(store, now, on_probation_s)?, Part::Main)
            }
        };
        self.ghosts.add(choice.db, choice.hash, part);
        self.evicted_bytes += store.entry(choice.db, choice.place).memory();
        Some(choice)
    }

    /// While probation has more than its share, moves its oldest keys to the main part, up to the first that is unused.
    fn end_probations(&mut self, store: &mut Store, now: Now) -> Option<Choice> {
        for _ in 0..RELEASES_MAX {
            if !self.is_probation_over(store) {
                break;
            }
            self.probation.prefetch(store, &self.ghosts);
            let Some((db, place)) = self.probation.pop()?.find(store) else {
                continue;
            };
            let entry = store.entry(db, place);
            let (standing, idle_s) = match EvictionState::of(now, entry.access()) {
                (EvictionState::Unproven, _) if is_evictable(store, entry) => {
                    let hash = store.hasher().hash(entry.key());
                    return Some(Choice { db, hash, place });
                }
                (EvictionState::Unproven, idle_s) => (EvictionState::Unused, idle_s),
                (EvictionState::Proven, idle_s) => (EvictionState::Main(1), idle_s),
                // The key was deleted, and written again.
                (EvictionState::Unused | EvictionState::Main(_), _) => continue,
            };
            store.set_access(db, place, standing.access(now, idle_s));
        }
        None
    }
}

fn slack(store: &Store) -> usize {
    store.bytes() / SLACK_PART
}
