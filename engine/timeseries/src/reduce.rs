//! `GROUPBY … REDUCE`: makes one series of several, from the values that they have at each time.

use alloc::vec::Vec;

use reprise_keyspace::data::pace::Pace;

use crate::aggregator::{Accumulator, Aggregator};
use crate::samples::{Capacity, Sample, Samples};

/// The first `count` samples of the reduced series.
pub(crate) async fn reduce(
    members: &[Samples],
    reducer: Aggregator,
    count: usize,
    pace: &mut Pace,
) -> Samples {
    let (mut rests, mut heads) = (Vec::with_capacity(members.len()), Heads::default());
    for (member, samples) in members.iter().enumerate() {
        let mut rest = samples.iter_from(0);
        rest.next()
            .into_iter()
            .for_each(|first| heads.push(first, member));
        rests.push(rest);
        pace.spend(8).await;
    }
    let (mut reduced, units) = (
        Samples::default(),
        2 + members.len().max(1).ilog2() as usize,
    );
    while let Some(time) = heads.first_time().filter(|_| reduced.stored() < count) {
        let (mut accumulator, mut has_values) = (Accumulator::new(reducer), false);
        while heads.first_time() == Some(time) {
            let (sample, member) = heads.pop();
            if reducer.takes(sample.value) {
                accumulator.add(sample);
                has_values = true;
            }
            rests[member]
                .next()
                .into_iter()
                .for_each(|next| heads.push(next, member));
            pace.spend(units).await;
        }
        let value = accumulator
            .result()
            .filter(|_| has_values || reducer.is_count());
        let value = value.unwrap_or(f64::NAN);
        reduced.put(Sample { time, value }, Capacity::LARGEST);
    }
    reduced
}

/// A binary heap of each member's next sample, the earliest first.
///
/// The last digits of a sum depend on the order of its terms, which is that in which equal times leave the heap. The standard
/// library leaves that open. Here ties are broken so that the digits are those of Redis.
#[derive(Default)]
struct Heads(Vec<(Sample, usize)>);

impl Heads {
    fn first_time(&self) -> Option<u64> {
        Some(self.0.first()?.0.time)
    }

    fn is_earlier(&self, one: usize, other: usize) -> bool {
        self.0[one].0.time < self.0[other].0.time
    }

    /// A new sample stays below its equals.
    fn push(&mut self, sample: Sample, member: usize) {
        let mut at = self.0.len();
        self.0.push((sample, member));
        while at > 0 && self.is_earlier(at, (at - 1) / 2) {
            self.0.swap(at, (at - 1) / 2);
            at = (at - 1) / 2;
        }
    }

    /// The sample that fills the gap sinks below its equals, to the right if it has the choice.
    fn pop(&mut self) -> (Sample, usize) {
        let (first, mut at) = (self.0.swap_remove(0), 0);
        while 2 * at + 1 < self.0.len() {
            let (left, right) = (2 * at + 1, 2 * at + 2);
            let goes_left = right == self.0.len() || self.is_earlier(left, right);
            let child = if goes_left { left } else { right };
            if self.is_earlier(at, child) {
                break;
            }
            self.0.swap(at, child);
            at = child;
        }
        first
    }
}
