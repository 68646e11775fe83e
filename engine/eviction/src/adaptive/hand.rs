//! The hand of a clock, which goes round all keys that may be evicted. It takes one use from each key of the main part,
//! and evicts those that have none.

use core::cmp::Reverse;
use reprise_base::face::Now;
use reprise_keyspace::data::access::EvictionState;
use reprise_keyspace::store::{Place, Store};

use super::round::{Round, outside_window};
use super::{Choice, ROUNDS_MAX, is_evictable};

/// A search ends after this many keys or steps. If all keys were in use, it evicts the least used one.
const KEYS_MAX: usize = 64;
const STEPS_MAX: usize = 64;

/// The clock hand of the main part.
#[derive(Debug, Default)]
pub(super) struct Hand(Round);

/// The least used of the keys that the hand has passed in one search.
#[derive(Default)]
struct Passed {
    keys: usize,
    least: Option<((u8, Reverse<u32>), usize, Place)>,
}

impl Hand {
    /// Finds a key to evict. No key has been on probation for longer than `on_probation_s`.
    pub(crate) fn choose(
        &mut self,
        store: &mut Store,
        now: Now,
        on_probation_s: u64,
    ) -> Option<Choice> {
        let mut passed = Passed::default();
        let has_no_uses =
            |standing| matches!(standing, EvictionState::Unused | EvictionState::Main(0));
        for _ in 0..STEPS_MAX {
            if let Some(choice) = self.0.take_candidate(store, now, has_no_uses) {
                return Some(choice);
            }
            if passed.keys >= KEYS_MAX {
                break;
            }
            let db = self.0.advance(store)?;
            self.age_keys((store, db), now, on_probation_s, &mut passed);
        }
        let (_, db, place) = passed.least?;
        outside_window(store, db, place)
    }

    /// Takes one use from each key of the step. Those that have none become candidates.
    fn age_keys(
        &mut self,
        (store, db): (&mut Store, usize),
        now: Now,
        on_probation_s: u64,
        passed: &mut Passed,
    ) {
        let round = &mut self.0;
        for &place in &round.places {
            let entry = store.entry(db, place);
            if !is_evictable(store, entry) {
                continue;
            }
            let (standing, idle_s) = EvictionState::of(now, entry.access());
            let (uses, aged) = match standing {
                EvictionState::Main(uses) => {
                    let uses = uses.min(ROUNDS_MAX);
                    (uses, EvictionState::Main(uses.saturating_sub(1)))
                }
                EvictionState::Proven => (1, EvictionState::Main(0)),
                EvictionState::Unproven | EvictionState::Unused => (0, EvictionState::Unused),
            };
            // The queue has lost a key that is idle for longer: its database was swapped, or the policy was changed.
            let is_queued = matches!(standing, EvictionState::Proven | EvictionState::Unproven)
                && u64::from(idle_s) < on_probation_s;
            if !is_queued && aged != standing {
                store.set_access(db, place, aged.access(now, idle_s));
            }
            if !is_queued && uses == 0 {
                round.candidates.push((place, idle_s));
            }
            let rank = (uses, Reverse(idle_s));
            passed.keys += 1;
            if passed.least.is_none_or(|(least, ..)| rank < least) {
                passed.least = Some((rank, db, place));
            }
        }
        round.spare_younger(2);
    }
}
