//! The search for keys that were never used, and are not in the queue: it had no room for them, or they were loaded.
//!
//! While there are many, they prolong probation without taking memory: the older ones are evicted, and the unused keys that
//! leave the queue join them. So they have the room that no used key needs, and a cache whose keys are read once, some time
//! after they are written, keeps them for as long as LRU would.

use reprise_base::face::Now;
use reprise_keyspace::data::access::EvictionState;
use reprise_keyspace::store::Store;

use super::round::Round;
use super::{Choice, is_evictable};

/// Most evictions for which the search rests. It rests twice as long after each step that has found nothing.
const REST_MAX: u16 = 1024;

/// The search for unused keys outside of the queue.
#[derive(Debug, Default)]
pub(super) struct Unused {
    round: Round,
    /// For how many evictions the search pauses, and how many of them are left.
    rest: u16,
    rest_left: u16,
}

impl Unused {
    /// Finds an unused key of the older half, unless unused keys are rare.
    #[inline]
    pub(crate) fn choose(&mut self, store: &Store, now: Now) -> Option<Choice> {
        if self.rest_left > 0 {
            self.rest_left -= 1;
            return None;
        }
        let choice =
            (self.round.take_candidate(store, now, is_unused)).or_else(|| self.step(store, now));
        self.rest = match choice {
            Some(_) => 0,
            None => (2 * self.rest + 1).min(REST_MAX),
        };
        self.rest_left = self.rest;
        choice
    }

    fn step(&mut self, store: &Store, now: Now) -> Option<Choice> {
        let round = &mut self.round;
        let db = round.advance(store)?;
        for &place in &round.places {
            let entry = store.entry(db, place);
            let (standing, idle_s) = EvictionState::of(now, entry.access());
            if is_unused(standing) && is_evictable(store, entry) {
                round.candidates.push((place, idle_s));
            }
        }
        round.spare_younger(1);
        round.take_candidate(store, now, is_unused)
    }
}

fn is_unused(standing: EvictionState) -> bool {
    standing == EvictionState::Unused
}
