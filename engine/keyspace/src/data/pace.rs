//! Work that can be interrupted, written as `async` functions: the compiler keeps their state between two steps.
//!
//! There is no executor and nothing to wait for. A function tells its [`Pace`] how much it has done, and is suspended
//! when that makes a step. The same function runs without interruption in [`at_once`].
//!
//! The unit of work is about the time to copy a short element: some 20 ns.

use core::cmp::Ordering;
use core::future::Future;
use core::hint::cold_path;
use core::mem;
use core::ops::Range;
use core::pin::{Pin, pin};
use core::task::{Context, Poll, Waker};

use smallvec::SmallVec;

use crate::resp::Output;
use crate::store::Object;

/// This many bytes of an element count as a further unit.
pub const BYTES_PER_UNIT: usize = 64;

/// To write bytes into fresh memory takes this many times as long as to copy them.
pub(crate) const TO_FRESH_MEMORY: usize = 3;

/// Units of a lookup or an insertion in a large collection, which waits for memory.
pub const LOOKUP: usize = 12;

/// Units of an item in a part that is sorted as a whole.
const SORTED_ITEM: usize = 8;

/// A pivot is the median of this many items.
const SAMPLES: usize = 15;

/// Units of freeing a chunk of a collection.
const FREED_CHUNK: usize = 8;

/// The units of a step, for commands that may do `at_once` units without any: a quarter of those, so that a step is short
/// even when the machine is slow for a moment. But enough that the turns between steps cost less than the steps.
pub fn step_units(at_once: usize) -> usize {
    const WORTH_A_TURN: usize = 1024;
    match at_once {
        ..=WORTH_A_TURN | usize::MAX => at_once,
        _ => (at_once / 4).max(WORTH_A_TURN),
    }
}

/// Suspends the work once, if a step has ended. An `async fn` in its place costs more than the work on a short element.
#[must_use = "the step ends only where this is awaited"]
pub struct Pause(bool);

impl Future for Pause {
    type Output = ();

    #[inline(always)]
    fn poll(mut self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<()> {
        if !self.0 {
            return Poll::Ready(());
        }
        cold_path();
        self.0 = false;
        Poll::Pending
    }
}

/// Counts the work of a step.
pub struct Pace {
    step: usize,
    left: usize,
}

impl Pace {
    /// For work that is interrupted after `at_once` units, and then after each [step](step_units).
    pub fn new(at_once: usize) -> Pace {
        Pace {
            step: step_units(at_once),
            left: at_once,
        }
    }

    /// For work that is known to be long: its first step is as short as the others.
    pub(crate) fn of_long_work(at_once: usize) -> Pace {
        let step = step_units(at_once);
        Pace { step, left: step }
    }

    /// For work that is not interrupted.
    pub fn endless() -> Pace {
        Pace::new(usize::MAX)
    }

    /// Whether the work is never interrupted.
    pub(crate) fn is_endless(&self) -> bool {
        self.step == usize::MAX
    }

    /// Counts work that was done, and ends the step if it is full.
    #[inline(always)]
    pub fn spend(&mut self, units: usize) -> Pause {
        let Some(left) = self.left.checked_sub(units) else {
            return self.end_step();
        };
        self.left = left;
        Pause(false)
    }

    /// To be called before `units` units of work: ends the step if they do not fit into it.
    ///
    /// The first step is long so that a command may end in it. One that cannot should skip it, all the more since only
    /// after it the runtime knows of a long command, and turns off huge pages, whose faults can take milliseconds.
    #[inline]
    pub fn announce(&mut self, units: usize) -> Pause {
        match units > self.left && !self.is_endless() {
            true => self.end_step(),
            false => Pause(false),
        }
    }

    /// Ends the step, whose units are used up.
    #[inline(always)]
    pub(crate) fn end_step(&mut self) -> Pause {
        self.left = self.step;
        Pause(true)
    }

    /// Counts `units`, and the time to copy or hash `text`.
    #[inline(always)]
    pub fn spend_on(&mut self, units: usize, text: &[u8]) -> Pause {
        self.spend(units + text.len() / BYTES_PER_UNIT)
    }

    /// The units of a whole step.
    pub fn step(&self) -> usize {
        self.step
    }

    /// The units that are left in this step; at least one.
    pub fn left(&self) -> usize {
        self.left.max(1)
    }

    /// Has `write` reply each of `count` items.
    pub async fn reply_each<T>(
        &mut self,
        out: &mut Output,
        count: usize,
        items: impl Iterator<Item = T>,
        mut write: impl FnMut(&mut Output, T),
    ) {
        const REPLIED_ITEM: usize = 4;
        self.announce(count.saturating_mul(REPLIED_ITEM)).await;
        for item in items {
            let start = out.position();
            write(out, item);
            let bytes = (out.position() - start) as usize;
            self.spend(REPLIED_ITEM + bytes / BYTES_PER_UNIT).await;
        }
    }

    /// Sorts just enough that the items of `wanted` are in their final places. `compare` must not find two items equal.
    ///
    /// This is a quicksort down to parts that the standard library sorts within a step.
    pub async fn sort<T>(
        &mut self,
        items: &mut [T],
        wanted: Range<usize>,
        compare: impl Fn(&T, &T) -> Ordering,
    ) {
        let small = (self.step / SORTED_ITEM / 2).max(2);
        if items.len() > small && self.is_sorted(items, &compare).await {
            return;
        }
        // Parts that are still to be sorted, and how often each may be divided by a guessed pivot.
        let mut parts: SmallVec<_, 4> =
            SmallVec::from([(0..items.len(), 2 * items.len().max(1).ilog2())]);
        while let Some((part, guesses)) = parts.pop() {
            let (start, end) = (wanted.start.max(part.start), wanted.end.min(part.end));
            if start >= end {
                continue;
            }
            let items = &mut items[part.clone()];
            if items.len() <= small {
                sort_range(items, start - part.start..end - part.start, &compare);
                self.spend(items.len() * SORTED_ITEM).await;
                continue;
            }
            let pivot = part.start + self.partition(items, guesses > 0, &compare).await;
            let guesses = guesses.saturating_sub(1);
            parts.extend([(pivot + 1..part.end, guesses), (part.start..pivot, guesses)]);
        }
    }

    async fn is_sorted<T>(&mut self, items: &[T], compare: impl Fn(&T, &T) -> Ordering) -> bool {
        for pair in items.windows(2) {
            if compare(&pair[0], &pair[1]).is_gt() {
                return false;
            }
            self.spend(1).await;
        }
        true
    }

    /// Puts a pivot into its final place, the smaller items before it; returns that place.
    async fn partition<T>(
        &mut self,
        items: &mut [T],
        may_guess: bool,
        compare: impl Fn(&T, &T) -> Ordering,
    ) -> usize {
        let len = items.len();
        if !may_guess {
            // An order made to defeat the guesses gets the exact median, without a pause, rather than quadratic time.
            items.select_nth_unstable_by(len / 2, compare);
            self.spend(len).await;
            return len / 2;
        }
        let mut sample: [usize; SAMPLES] = core::array::from_fn(|n| n * len / SAMPLES);
        let by_item = |a: &usize, b: &usize| compare(&items[*a], &items[*b]);
        let median = *sample.select_nth_unstable_by(SAMPLES / 2, by_item).1;
        self.spend(4 * SAMPLES).await;
        items.swap(median, len - 1);
        let (others, pivot) = items.split_at_mut(len - 1);
        let (mut smaller, mut from) = (0, 0);
        while from < others.len() {
            let to = others.len().min(from + self.left());
            let is_smaller = |item: &T| compare(item, &pivot[0]).is_lt();
            smaller += move_to_front(&mut others[smaller..to], from - smaller, is_smaller);
            self.spend(to - mem::replace(&mut from, to)).await;
        }
        items.swap(smaller, len - 1);
        smaller
    }

    /// Frees a value that was only needed on the way.
    pub async fn free(&mut self, mut value: Object) {
        const CHUNKS: usize = 32;
        while !value.free_some(CHUNKS) {
            self.spend(CHUNKS * FREED_CHUNK).await;
        }
    }
}

/// Moves the wanted items from `from` on to the front, and counts them. Outside of a future, its counters stay in registers.
#[inline(never)]
fn move_to_front<T>(items: &mut [T], from: usize, is_wanted: impl Fn(&T) -> bool) -> usize {
    (from..items.len()).fold(0, |count, at| {
        // Without a branch, which would be mispredicted half of the time.
        let is_moved = is_wanted(&items[at]);
        items.swap(count, at);
        count + usize::from(is_moved)
    })
}

/// Like [`Pace::sort`], at once, for a range that is not empty.
fn sort_range<T>(mut items: &mut [T], wanted: Range<usize>, compare: impl Fn(&T, &T) -> Ordering) {
    if wanted.end < items.len() {
        items = items.select_nth_unstable_by(wanted.end, &compare).0;
    }
    if wanted.start > 0 {
        items = items.select_nth_unstable_by(wanted.start - 1, &compare).2;
    }
    items.sort_unstable_by(compare);
}

/// Does the next step of some work; returns its result if that was the last.
pub fn step<T>(work: Pin<&mut (impl Future<Output = T> + ?Sized)>) -> Option<T> {
    match work.poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(result) => Some(result),
        Poll::Pending => None,
    }
}

/// Does all of some work.
#[inline]
pub fn at_once<T>(work: impl Future<Output = T>) -> T {
    let mut work = pin!(work);
    loop {
        if let Some(result) = step(work.as_mut()) {
            return result;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::vec::Vec;
    use core::cell::{Cell, RefCell};
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn sorting_in_steps_places_the_wanted_items_and_compares_few_in_each(
            items in prop::collection::vec(0u16..500, 0..3000),
            (start, count) in prop_oneof![(0usize..3100, 0usize..3000), Just((0, 3000))],
            units in 1usize..400,
        ) {
            let mut items: Vec<(u16, usize)> = items.into_iter().zip(0..).collect();
            let mut expected = items.clone();
            expected.sort_unstable();
            let wanted = start.min(items.len())..items.len().min(start + count);
            let (compared, mut pace) = (Cell::new(0), Pace::new(units));
            let mut work = alloc::boxed::Box::pin(pace.sort(&mut items, wanted.clone(), |a, b| {
                compared.set(compared.get() + 1);
                a.cmp(b)
            }));
            while step(work.as_mut()).is_none() {
                prop_assert!(compared.take() <= 4 * units + 10 * SAMPLES);
            }
            drop(work);
            prop_assert_eq!(&items[wanted.clone()], &expected[wanted]);
        }
    }

    #[test]
    fn steps_after_the_first_are_shorter_unless_they_are_short() {
        for (at_once, expected) in [
            (8192, [8193, 2049, 2049]),
            (2000, [2001, 1025, 1025]),
            (9, [10; 3]),
        ] {
            let (done, mut pace) = (Cell::new(0), Pace::new(at_once));
            let mut work = pin!(async {
                for _ in 0..usize::MAX {
                    done.set(done.get() + 1);
                    pace.spend(1).await;
                }
            });
            let steps = [(); 3].map(|()| {
                step(work.as_mut());
                done.take()
            });
            assert_eq!(steps, expected);
        }
    }

    #[test]
    fn work_that_does_not_fit_into_the_first_step_skips_it() {
        for (mut pace, units, expected) in [
            (Pace::new(8192), 8000, &[8000][..]),
            (Pace::new(8192), 8196, &[0, 2049, 2049, 2049, 2049, 0]),
            (Pace::of_long_work(8192), 2048, &[2048]),
            (Pace::of_long_work(8192), 3000, &[0, 2049, 951]),
            (Pace::endless(), 9000, &[9000]),
        ] {
            let (done, mut steps) = (Cell::new(0), Vec::new());
            let mut work = pin!(async {
                pace.announce(units).await;
                for _ in 0..units {
                    done.set(done.get() + 1);
                    pace.spend(1).await;
                }
            });
            while step(work.as_mut()).is_none() {
                steps.push(done.take());
            }
            steps.push(done.take());
            assert_eq!(steps, expected);
        }
    }

    #[test]
    fn a_long_reply_skips_the_first_step_whatever_its_iterator_knows() {
        let (mut pace, mut out, done) = (Pace::new(8192), Output::default(), Cell::new(0));
        let items = (0..3000).filter(|_| true);
        let write = |_: &mut Output, _| done.set(done.get() + 1);
        let mut work = pin!(pace.reply_each(&mut out, 3000, items, write));
        assert!(step(work.as_mut()).is_none());
        assert_eq!(done.get(), 0);
        while step(work.as_mut()).is_none() {}
        assert_eq!(done.get(), 3000);
    }

    /// McIlroy, *A Killer Adversary for Quicksort* (1999): values are fixed as late as possible, pivots first.
    #[test]
    fn no_order_takes_quadratic_time() {
        const LEN: usize = 20_000;
        let values = RefCell::new(alloc::vec![usize::MAX; LEN]);
        values.borrow_mut()[..2].copy_from_slice(&[1, 0]);
        let (fixed, candidate, compared) = (Cell::new(2), Cell::new(0), Cell::new(0));
        let compare = |&a: &usize, &b: &usize| {
            compared.set(compared.get() + 1);
            let mut values = values.borrow_mut();
            if a != b && values[a] == usize::MAX && values[b] == usize::MAX {
                values[if a == candidate.get() { a } else { b }] = fixed.replace(fixed.get() + 1);
            }
            let open = [a, b].into_iter().find(|at| values[*at] == usize::MAX);
            candidate.set(open.unwrap_or(candidate.get()));
            values[a].cmp(&values[b])
        };
        let mut items: Vec<usize> = (0..LEN).collect();
        at_once(Pace::new(200).sort(&mut items, 0..LEN, compare));
        assert!(items.is_sorted_by_key(|at| values.borrow()[*at]));
        assert!(compared.get() < 200 * LEN, "{}", compared.get());
    }
}
