//! A way round all keys that may be evicted, in steps, with the candidates for eviction that the last step has met.
//!
//! Each database has its own position, and all go round in the same time.

use alloc::vec::Vec;
use reprise_base::face::Now;
use reprise_keyspace::data::access::EvictionState;
use reprise_keyspace::store::{Database, Place, Store, Sweep};

use super::{Choice, is_evictable, is_volatile};

/// If less than a quarter of the keys expire, `volatile-adaptive` goes through the index of deadlines instead of the table.
const SPARSE: usize = 4;

/// The keys of one step through the index of deadlines.
const INDEX_STEP: usize = 16;

/// A position in each database, and what the last step has found.
#[derive(Debug, Default)]
pub(super) struct Round {
    /// The position in each database.
    positions: Vec<Position>,
    /// The database of the last step, and its places.
    db: usize,
    pub places: Vec<Place>,
    /// The places whose keys may be evicted, with their idle times. The table may have changed since.
    pub candidates: Vec<(Place, u32)>,
}

#[derive(Clone, Debug, Default)]
struct Position {
    in_table: Sweep,
    in_index: (u64, u64),
    /// The database with the most credit is next.
    credit: i64,
}

impl Round {
    /// Makes one step in the database whose turn it is, and returns that. `None` if none has a key to evict.
    pub(crate) fn advance(&mut self, store: &Store) -> Option<usize> {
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
        let (_, db) = next?;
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
        Some(db)
    }

    /// Drops the candidates whose idle time is below this part of the mean.
    pub(crate) fn spare_younger(&mut self, part: u64) {
        let all_s: u64 = self.candidates.iter().map(|key| u64::from(key.1)).sum();
        let least_s = all_s / (part * self.candidates.len().max(1) as u64);
        self.candidates.retain(|key| u64::from(key.1) >= least_s);
    }

    /// Takes candidates until one still has a standing that lets it go.
    pub(crate) fn take_candidate(
        &mut self,
        store: &Store,
        now: Now,
        may_go: impl Fn(EvictionState) -> bool,
    ) -> Option<Choice> {
        loop {
            let (place, _) = self.candidates.pop()?;
            // Whichever key is there now will do.
            if let Some(entry) = store.database(self.db).table().get(place)
                && may_go(EvictionState::of(now, entry.access()).0)
                && is_evictable(store, entry)
                && let Some(choice) = outside_window(store, self.db, place)
            {
                return Some(choice);
            }
        }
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
pub(super) fn outside_window(store: &Store, db: usize, place: Place) -> Option<Choice> {
    let (entry, arrivals) = (store.entry(db, place), &store.usage.arrivals);
    let hash = store.hasher().hash(entry.key());
    (!arrivals.contains(&(db, hash))).then_some(Choice { db, hash, place })
}
