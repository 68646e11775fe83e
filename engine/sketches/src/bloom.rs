//! Scalable Bloom filters (Almeida and others, 2007), with the same bits as Redis's.
//!
//! An item has two hashes `a` and `b`, and sets the bits `a + k·b`, modulo the number of bits, in the newest sub-filter.
//! When that has as many items as its capacity, a larger one with half its error rate is added. The first has half the
//! rate that was asked for, so that the sum of all stays below it.

mod codec;
pub(crate) mod commands;
mod logarithm;
mod shape;

use alloc::vec::Vec;

use reprise_keyspace::data::allowance::Allowance;

use crate::command::Figures;
use crate::filter::{self, Filter};
use crate::murmur::{hash32, hash64};
use crate::sub_filters::Refusal;
use crate::sub_filters::SubFilters;
pub(crate) use codec::TYPE;
use shape::Shape;

/// The options that a filter stores. Those of RedisBloom 1 lack the first two.
const ANY_NUMBER_OF_BITS: u32 = 1;
const HASHES_OF_64_BITS: u32 = 4;
const NONSCALING: u32 = 8;

/// More than it takes to halve any error rate to zero.
const SUB_FILTERS_MAX: usize = 1100;

#[derive(Clone, Debug, Default)]
pub(crate) struct Bloom {
    filters: SubFilters<Shape>,
    /// The sum of their items.
    items: u64,
    options: u32,
    /// The capacity of a sub-filter is this many times that of the one before.
    expansion: u32,
}

/// What a new filter is made from.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Settings {
    pub capacity: u64,
    pub error_rate: f64,
    pub expansion: u32,
    pub scales: bool,
}

/// Why an item was not added.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AddError {
    /// The filter does not scale.
    Full,
    CannotGrow(Refusal),
}

impl Bloom {
    pub(crate) fn new(settings: Settings, allowance: &mut Allowance) -> Result<Bloom, Refusal> {
        let (option, share) = match settings.scales {
            true => (0, 0.5),
            false => (NONSCALING, 1.0),
        };
        let mut bloom = Bloom {
            options: ANY_NUMBER_OF_BITS | HASHES_OF_64_BITS | option,
            expansion: settings.expansion,
            ..Bloom::default()
        };
        let shape = Shape::new(settings.capacity, settings.error_rate * share, false);
        bloom.push(shape.ok_or(Refusal::Limit)?, allowance)?;
        Ok(bloom)
    }

    fn has(&self, option: u32) -> bool {
        self.options & option != 0
    }

    /// Adds a sub-filter without bits.
    fn push(&mut self, shape: Shape, allowance: &mut Allowance) -> Result<(), Refusal> {
        let items = self.items.checked_add(shape.items);
        let items = items.filter(|_| self.filters.len() < SUB_FILTERS_MAX);
        let items = items.ok_or(Refusal::Limit)?;
        self.filters.push(shape, shape.bytes(), allowance)?;
        self.items = items;
        Ok(())
    }

    #[inline]
    fn hashes(&self, item: &[u8]) -> (u64, u64) {
        if self.has(HASHES_OF_64_BITS) {
            let a = hash64(item, 0xc6a4_a793_5bd1_e995);
            return (a, hash64(item, a));
        }
        let a = hash32(item, 0x9747_b28c);
        (a.into(), hash32(item, a).into())
    }

    /// Whether one of the `count` oldest sub-filters has an item.
    #[inline]
    fn is_among(&self, count: usize, hashes: (u64, u64)) -> bool {
        // (The newest is the largest.)
        (self.filters[..count].iter().rev()).any(|it| it.bytes.has_bits(it.shape.bits_of(hashes)))
    }

    /// Returns whether the item is new.
    #[inline]
    pub(crate) fn add(&mut self, item: &[u8], allowance: &mut Allowance) -> Result<bool, AddError> {
        let (hashes, count) = (self.hashes(item), self.filters.len());
        let newest = &self.filters[count - 1].shape;
        let is_full = newest.items >= newest.capacity || self.items == u64::MAX;
        // Setting its bits also shows whether the newest has the item.
        if self.is_among(count - usize::from(!is_full), hashes) {
            return Ok(false);
        }
        if is_full {
            self.grow(allowance)?;
        }
        let newest = self.filters.last_mut().expect("there is a sub-filter");
        let is_new = newest.bytes.set_bits(newest.shape.bits_of(hashes));
        newest.shape.items += u64::from(is_new);
        self.items += u64::from(is_new);
        Ok(is_new)
    }

    #[cold]
    fn grow(&mut self, allowance: &mut Allowance) -> Result<(), AddError> {
        if self.has(NONSCALING) {
            return Err(AddError::Full);
        }
        let newest = self.filters[self.filters.len() - 1].shape;
        let capacity = newest.capacity.saturating_mul(self.expansion.into());
        let is_rounded = !self.has(ANY_NUMBER_OF_BITS);
        (Shape::new(capacity, newest.error_rate / 2.0, is_rounded))
            .filter(|_| self.items < u64::MAX)
            .ok_or(Refusal::Limit)
            .and_then(|shape| self.push(shape, allowance))
            .map_err(AddError::CannotGrow)
    }

    fn figures(&self) -> Figures<4> {
        let capacities = self.filters.iter().map(|filter| filter.shape.capacity);
        // The size is Redis's for the same filter, and close to ours.
        let size = 32 + 64 * self.filters.len() + self.filters.total_bytes();
        [
            ("Capacity", capacities.fold(0, u64::saturating_add)),
            ("Size", size as u64),
            ("Number of filters", self.filters.len() as u64),
            ("Number of items inserted", self.items),
        ]
    }
}

impl Filter for Bloom {
    type Shape = Shape;

    const LOADCHUNK: &'static [u8] = b"BF.LOADCHUNK";

    fn header(&self) -> Vec<u8> {
        codec::header(self)
    }

    fn check_header(&self) {
        assert!(Bloom::of_header(&self.header(), &mut Allowance::default()).is_some());
        assert!((self.filters.iter()).all(|it| it.bytes.len() == it.shape.bytes()));
    }

    fn sub_filters(&self) -> &SubFilters<Shape> {
        &self.filters
    }

    fn sub_filters_mut(&mut self) -> &mut SubFilters<Shape> {
        &mut self.filters
    }

    #[inline]
    fn contains(&self, item: &[u8]) -> bool {
        self.is_among(self.filters.len(), self.hashes(item))
    }
}

filter::data_type!(Bloom);

#[cfg(test)]
mod tests;
