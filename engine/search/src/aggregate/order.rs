//! Sorting by several properties, for SORTBY and for the reducers that pick rows.

use alloc::collections::BinaryHeap;
use alloc::vec::Vec;
use core::cmp::Ordering;

use reprise_keyspace::data::error::Outcome;
use reprise_keyspace::data::pace::Pace;
use smallvec::SmallVec;

use super::held::Held;
use crate::expression::Value;

/// A property by which rows are sorted.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SortBy {
    pub slot: usize,
    pub descending: bool,
}

/// A value that is compared in a direction. Null is last in both.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Directed {
    pub value: Value,
    pub descending: bool,
}

impl Ord for Directed {
    fn cmp(&self, other: &Directed) -> Ordering {
        match self.descending && !self.value.is_null() && !other.value.is_null() {
            true => other.value.cmp(&self.value),
            false => self.value.cmp(&other.value),
        }
    }
}

impl PartialOrd for Directed {
    fn partial_cmp(&self, other: &Directed) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

/// What decides the place of a row.
pub(crate) type SortKey = SmallVec<Directed, 2>;

pub(crate) fn sort_key(order: &[SortBy], row: &[Value]) -> SortKey {
    let directed = |by: &SortBy| Directed {
        value: row[by.slot].clone(),
        descending: by.descending,
    };
    order.iter().map(directed).collect()
}

/// An item with its place. Of two with the same key, the one that came first is first.
pub(crate) struct Ranked<T> {
    pub key: SortKey,
    arrival: usize,
    /// What the item counts for in [`Held`].
    pub bytes: usize,
    pub item: T,
}

impl<T> Ord for Ranked<T> {
    fn cmp(&self, other: &Self) -> Ordering {
        (&self.key, self.arrival).cmp(&(&other.key, other.arrival))
    }
}

impl<T> PartialOrd for Ranked<T> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl<T> PartialEq for Ranked<T> {
    fn eq(&self, other: &Self) -> bool {
        self.arrival == other.arrival
    }
}

impl<T> Eq for Ranked<T> {}

/// Keeps the first `most` of the items that it is offered.
pub(crate) struct First<T> {
    /// The last of them is on top.
    heap: BinaryHeap<Ranked<T>>,
    most: usize,
    arrivals: usize,
}

impl<T> First<T> {
    pub(crate) fn new(most: usize) -> First<T> {
        First {
            heap: BinaryHeap::with_capacity(most.min(1)),
            most,
            arrivals: 0,
        }
    }

    /// `bytes` is the item's memory.
    pub(crate) fn offer(
        &mut self,
        key: SortKey,
        item: T,
        bytes: usize,
        held: &mut Held,
    ) -> Outcome {
        let own = (key.iter().map(|it| it.value.memory())).fold(bytes, usize::saturating_add);
        let bytes = own.saturating_add(size_of::<Ranked<T>>());
        self.arrivals += 1;
        let new = Ranked {
            key,
            arrival: self.arrivals,
            bytes,
            item,
        };
        if self.heap.len() < self.most {
            self.heap.push(new);
        } else if let Some(mut last) = self.heap.peek_mut().filter(|last| new < **last) {
            held.remove(last.bytes);
            *last = new;
        } else {
            return Ok(());
        }
        held.add(bytes)
    }

    pub(crate) async fn into_sorted(self, pace: &mut Pace) -> Vec<Ranked<T>> {
        let mut all = self.heap.into_vec();
        let len = all.len();
        pace.sort(&mut all, 0..len, Ranked::cmp).await;
        all
    }
}
