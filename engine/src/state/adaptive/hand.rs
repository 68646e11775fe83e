//! The hand of a clock, which goes round all keys that may be evicted. It takes one use from each key of the main part,
//! and evicts those that have none.
//!
//! Each database has its own position, and all go round in the same time.

use alloc::vec::Vec;
use core::cmp::Reverse;

use super::{Choice, ROUNDS_MAX, is_evictable, is_volatile};
use crate::data::access::Standing;
use crate::face::Now;
use crate::store::{Database, Place, Store, Sweep};

/// After so many keys that are all in use, or so many steps, the least used of them is evicted.
const KEYS_MAX: usize = 64;
const STEPS_MAX: usize = 64;

/// If less than one key in so many expires, `volatile-adaptive` goes through the index of deadlines instead of the table.
const SPARSE: usize = 4;

/// The keys of a step through that index.
const INDEX_STEP: usize = 16;

/// See the module's documentation.
#[derive(Debug, Default)]
pub(super) struct Hand {
    /// By database.
    positions: Vec<Position>,
    /// The database of the last step.
    db: usize,
    /// Where that step has seen keys without uses, and their idle times. The table may have changed since.
    unused: Vec<(Place, u32)>,
    /// A buffer for the places of a step.
    places: Vec<Place>,
}

#[derive(Clone, Debug, Default)]
struct Position {
    in_table: Sweep,
    in_index: (u64, u64),
    /// The database with the most is next.
    credit: i64,
}

/// The least used of the keys that the hand has passed in one search.
#[derive(Default)]
struct Passed {
    keys: usize,
    least: Option<((u8, Reverse<u32>), usize, Place)>,
}

impl Hand {
    /// Finds a key to evict. No key has been on probation for longer than `on_probation_s`.
    pub fn choose(&mut self, store: &mut Store, now: Now, on_probation_s: u64) -> Option<Choice> {
        let mut passed = Passed::default();
        for _ in 0..STEPS_MAX {
            if let Some(choice) = self.take_unused(store, now) {
                return Some(choice);
            }
            if passed.keys >= KEYS_MAX || !self.advance(store) {
                break;
            }
            self.age_keys(store, now, on_probation_s, &mut passed);
        }
        let (_, db, place) = passed.least?;
        outside_window(store, db, place)
    }

    fn take_unused(&mut self, store: &Store, now: Now) -> Option<Choice> {
        loop {
            let (place, _) = self.unused.pop()?;
            // Whichever key is there now will do.
            if let Some(entry) = store.database(self.db).table().get(place)
                && Standing::of(now, entry.access()).0 == Standing::Main(0)
                && is_evictable(store, entry)
                && let Some(choice) = outside_window(store, self.db, place)
            {
                return Some(choice);
            }
        }
    }

    /// Makes one step in the database whose turn it is, and leaves its places. False if none has a key to evict.
    fn advance(&mut self, store: &Store) -> bool {
        let (databases, is_volatile) = (store.databases(), is_volatile(store));
        self.positions.resize(databases.len(), Position::default());
        let (mut all_steps, mut next) = (0, None);
        for (db, (database, position)) in databases.iter().zip(&mut self.positions).enumerate() {
            let steps = steps_per_round(database, is_volatile) as i64;
            if steps > 0 {
                all_steps += steps;
                position.credit += steps;
                next = next.max(Some((position.credit, db)));
            }
        }
        let Some((_, db)) = next else {
            return false;
        };
        let (database, position) = (&databases[db], &mut self.positions[db]);
        position.credit -= all_steps;
        self.db = db;
        self.places.clear();
        if is_volatile && is_sparse(database) {
            for _ in 0..database.expires().min(INDEX_STEP) {
                if let Some((at, place)) = store.next_expiring(db, position.in_index) {
                    position.in_index = at;
                    self.places.push(place);
                }
            }
        } else {
            (database.table()).sweep(&mut position.in_table, &mut self.places);
        }
        true
    }

    /// Takes one use from each key of the step, and notes those that have none.
    fn age_keys(&mut self, store: &mut Store, now: Now, on_probation_s: u64, passed: &mut Passed) {
        for &place in &self.places {
            let entry = store.entry(self.db, place);
            if !is_evictable(store, entry) {
                continue;
            }
            let (standing, idle_s) = Standing::of(now, entry.access());
            let uses = match standing {
                Standing::Main(uses) => uses.min(ROUNDS_MAX),
                Standing::Proven => 1,
                Standing::Unproven => 0,
            };
            // The queue has lost a key that is idle for longer: its database was swapped, or the policy was changed.
            if matches!(standing, Standing::Main(_)) || u64::from(idle_s) >= on_probation_s {
                let aged = Standing::Main(uses.saturating_sub(1));
                if aged != standing {
                    store.set_access(self.db, place, aged.access(now, idle_s));
                }
                if uses == 0 {
                    self.unused.push((place, idle_s));
                }
            }
            let rank = (uses, Reverse(idle_s));
            passed.keys += 1;
            if passed.least.is_none_or(|(least, ..)| rank < least) {
                passed.least = Some((rank, self.db, place));
            }
        }
        // Keys that were loaded, or used under LRU, have no uses yet. Those that are far younger than the others stay.
        let all_s: u64 = self.unused.iter().map(|key| u64::from(key.1)).sum();
        let half_mean_s = all_s / (2 * self.unused.len().max(1) as u64);
        self.unused.retain(|key| u64::from(key.1) >= half_mean_s);
    }
}

fn is_sparse(database: &Database) -> bool {
    database.expires() * SPARSE < database.len()
}

fn steps_per_round(database: &Database, is_volatile: bool) -> usize {
    if database.is_empty() {
        0
    } else if is_volatile && is_sparse(database) {
        database.expires().div_ceil(INDEX_STEP)
    } else {
        database.table().sweep_steps()
    }
}

/// The key at a place, unless it is so new that it has not been admitted.
fn outside_window(store: &Store, db: usize, place: Place) -> Option<Choice> {
    let hash = store.hasher().hash(store.entry(db, place).key());
    (!store.usage.arrivals.contains(&(db, hash))).then_some(Choice { db, hash, place })
}
