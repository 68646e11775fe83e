//! The numbers of one field with their documents, in order. Places are here as their geohashes.

use core::ops::RangeInclusive;

use reprise_keyspace::data::pace::{LOOKUP, Pace};
use reprise_value::mover::Mover;
use reprise_value::ordered_map::OrderedMap;

use super::DocumentId;
use super::dictionary::LEAF_ENTRIES;

/// The numbers of one field with their documents, in order.
#[derive(Clone, Default)]
pub(crate) struct Numbers(OrderedMap<(u64, DocumentId), ()>);

impl Numbers {
    pub(crate) fn len(&self) -> usize {
        self.0.len()
    }

    /// The document of each number in a range.
    pub(crate) fn within(
        &self,
        range: &RangeInclusive<f64>,
    ) -> impl Iterator<Item = DocumentId> + use<'_> {
        let end = ordered(*range.end());
        (self.0.iter_from(&(ordered(*range.start()), 0)))
            .map_while(move |(&(number, document), ())| (number <= end).then_some(document))
    }

    pub(super) async fn replace(
        &mut self,
        document: DocumentId,
        old: &[f64],
        new: &[f64],
        pace: &mut Pace,
    ) {
        if old == new {
            return;
        }
        for number in old {
            self.0.remove(&(ordered(*number), document));
            pace.spend(LOOKUP).await;
        }
        for number in new {
            self.0.insert((ordered(*number), document), ());
            pace.spend(LOOKUP).await;
        }
    }

    pub(super) fn defrag(&mut self, document: DocumentId, numbers: &[f64], mover: &mut Mover<'_>) {
        for number in numbers {
            (self.0).defrag(&(ordered(*number), document), mover, &mut |_, _| {});
        }
    }

    pub(crate) fn memory(&self) -> usize {
        self.len() * size_of::<(u64, DocumentId)>() * 3 / 2
    }

    pub(super) fn free_step(&mut self, budget: usize) -> bool {
        self.0.free_step(budget / LEAF_ENTRIES)
    }

    pub(super) fn is_same_as(&self, other: &Numbers) -> bool {
        self.0 == other.0
    }
}

/// An integer with the same order. The two zeros are one.
fn ordered(number: f64) -> u64 {
    match (number + 0.0).to_bits() {
        bits if number < 0.0 => !bits,
        bits => bits | 1 << 63,
    }
}
