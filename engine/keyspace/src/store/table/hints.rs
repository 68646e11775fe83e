//! Where the prefetch of a batch has seen its entries, so that the lookups which follow need not search again.
//!
//! A hint may be out of date, or be for another table: it counts only if an entry with the key is at its place.

use alloc::boxed::Box;
use core::cell::Cell;

use super::Place;

/// Enough that few hashes of a batch take each other's room.
const HINTS: usize = 512;

/// Where the prefetch of a batch has seen its entries, so that lookups need not search again.
pub(in crate::store) struct Hints(Box<[Cell<(u64, Place)>; HINTS]>);

impl Default for Hints {
    fn default() -> Hints {
        const NOWHERE: Place = Place {
            segment: u32::MAX,
            bucket: 0,
            slot: 0,
        };
        Hints(Box::new([const { Cell::new((0, NOWHERE)) }; HINTS]))
    }
}

impl Hints {
    #[inline(always)]
    pub(in crate::store) fn set(&self, hash: u64, place: Place) {
        self.0[hash as usize % HINTS].set((hash, place));
    }

    #[inline(always)]
    pub(super) fn get(&self, hash: u64) -> Option<Place> {
        let (own, place) = self.0[hash as usize % HINTS].get();
        (own == hash).then_some(place)
    }
}
