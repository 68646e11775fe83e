//! The centroids of a t-digest, sorted by their means, in reference-counted runs that know their weight.
//!
//! Where a run ends is not saved, so no result may depend on it.

use alloc::rc::Rc;
use alloc::vec::Vec;

use reprise_base::data_type::Mover;
use reprise_value::size_class::size_class;
use smallvec::SmallVec;

use super::Scale;
use crate::paged::COUNTS_BYTES;

/// The most centroids of a run.
const RUN_MAX: usize = 255;

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Centroid {
    pub mean: f64,
    /// A whole number, at least 1.
    pub weight: f64,
}

impl Centroid {
    pub(crate) fn single(mean: f64) -> Centroid {
        Centroid { mean, weight: 1.0 }
    }

    /// Joins this centroid with a `next` whose mean is not less.
    #[inline]
    pub(crate) fn joined_with(self, next: Centroid) -> Centroid {
        let weight = self.weight + next.weight;
        let mut mean = self.mean + (next.mean - self.mean) * next.weight / weight;
        if !mean.is_finite() {
            mean = self.mean * (self.weight / weight) + next.mean * (next.weight / weight);
        }
        let mean = mean.clamp(self.mean, next.mean);
        Centroid { mean, weight }
    }
}

#[derive(Clone, Debug)]
struct Run {
    weight: f64,
    /// At least one.
    centroids: Rc<[Centroid]>,
}

impl Run {
    fn of(centroids: &[Centroid]) -> Run {
        Run {
            weight: weight_of(centroids),
            centroids: centroids.into(),
        }
    }

    fn memory(&self) -> usize {
        size_class(COUNTS_BYTES + size_of_val(&*self.centroids))
    }
}

fn weight_of(centroids: &[Centroid]) -> f64 {
    centroids.iter().map(|centroid| centroid.weight).sum()
}

#[derive(Clone, Debug, Default)]
pub(super) struct Centroids {
    runs: Vec<Run>,
    len: u32,
    /// The memory of the runs.
    run_bytes: u32,
}

impl Centroids {
    pub(crate) fn len(&self) -> usize {
        self.len as usize
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = Centroid> {
        self.beginning_with(0)
    }

    fn beginning_with(&self, run: usize) -> impl Iterator<Item = Centroid> {
        (self.runs[run..].iter()).flat_map(|run| run.centroids.iter().copied())
    }

    /// The centroids, run by run.
    pub(crate) fn runs(&self) -> impl Iterator<Item = &[Centroid]> {
        self.runs.iter().map(|run| &run.centroids[..])
    }

    /// The centroids of the run with this number.
    pub(crate) fn run(&self, number: usize) -> Option<&[Centroid]> {
        Some(&self.runs.get(number)?.centroids)
    }

    /// The first and the last, if there are any.
    pub(crate) fn ends(&self) -> Option<[Centroid; 2]> {
        let last = self.runs.last()?.centroids.last()?;
        Some([self.runs[0].centroids[0], *last])
    }

    /// The last run that begins below a value, or the first; and the weight before it.
    fn run_below(&self, value: f64) -> (usize, f64) {
        let after = (self.runs).partition_point(|run| run.centroids[0].mean < value);
        let number = after.saturating_sub(1);
        (number, self.runs[..number].iter().map(|it| it.weight).sum())
    }

    /// The centroids from one below a value on, or all; and the weight before them.
    pub(crate) fn near_value(&self, value: f64) -> (f64, impl Iterator<Item = Centroid>) {
        let (number, before) = self.run_below(value);
        (before, self.beginning_with(number))
    }

    /// Like `near_value`, from a centroid on whose observations are all below `rank`.
    pub(crate) fn near_rank(&self, rank: f64) -> (f64, impl Iterator<Item = Centroid>) {
        let (mut number, mut before) = (0, 0.0);
        while let [run, next, ..] = &self.runs[number..]
            && before + run.weight + next.centroids[0].weight <= rank
        {
            (number, before) = (number + 1, before + run.weight);
        }
        (before, self.beginning_with(number))
    }

    /// Adds an observation to the nearer of its two neighbours that may take it, or between them. There are centroids.
    pub(crate) fn insert(&mut self, value: f64, scale: Scale) {
        let (number, before) = self.run_below(value);
        let centroids = &self.runs[number].centroids;
        let at = centroids.partition_point(|centroid| centroid.mean < value);
        let (before, new) = (
            before + weight_of(&centroids[..at]),
            Centroid::single(value),
        );
        let left = at.checked_sub(1).and_then(|at| {
            let it = centroids[at];
            let is_allowed = scale.allows(before - it.weight, it.weight + 1.0);
            is_allowed.then(|| (value - it.mean, number, at, it.joined_with(new)))
        });
        let (next_run, next) = match at == centroids.len() {
            true => (number + 1, 0),
            false => (number, at),
        };
        let right = self.run(next_run).map(|run| run[next]).and_then(|it| {
            let is_allowed = scale.allows(before, it.weight + 1.0);
            is_allowed.then(|| (it.mean - value, next_run, next, new.joined_with(it)))
        });
        match left
            .into_iter()
            .chain(right)
            .min_by(|a, b| a.0.total_cmp(&b.0))
        {
            Some((_, number, at, joined)) => {
                let run = &mut self.runs[number];
                run.weight += 1.0;
                Rc::make_mut(&mut run.centroids)[at] = joined;
            }
            None => self.insert_at(number, at, new),
        }
    }

    fn insert_at(&mut self, number: usize, at: usize, new: Centroid) {
        let old = &self.runs[number];
        let all = [&old.centroids[..at], &[new], &old.centroids[at..]].concat();
        self.run_bytes -= old.memory() as u32;
        self.len += 1;
        let part_len = all.len().div_ceil(all.len().div_ceil(RUN_MAX));
        let parts = all.chunks(part_len).map(Run::of);
        let counted = parts.inspect(|run| self.run_bytes += run.memory() as u32);
        self.runs.reserve_exact(counted.len() - 1);
        self.runs.splice(number..=number, counted);
    }

    pub(crate) fn memory(&self) -> usize {
        self.run_bytes as usize + size_class(size_of_val(&*self.runs))
    }

    pub(crate) fn allocations(&self) -> usize {
        self.runs.len()
    }

    /// Frees `budget` runs; returns whether none is left.
    pub(crate) fn free_step(&mut self, budget: usize) -> bool {
        self.runs.truncate(self.runs.len().saturating_sub(budget));
        self.runs.is_empty()
    }

    pub(crate) fn defrag(&mut self, from: usize, mover: &mut Mover<'_>) -> Option<usize> {
        mover.move_slice(&mut self.runs.get_mut(from)?.centroids);
        Some(from + 1)
    }

    pub(crate) fn invariants(&self) {
        for run in &self.runs {
            assert!((1..=RUN_MAX).contains(&run.centroids.len()));
            assert_eq!(run.weight, weight_of(&run.centroids));
        }
        assert_eq!(self.len(), self.iter().count());
        let bytes: usize = self.runs.iter().map(Run::memory).sum();
        assert_eq!(self.run_bytes as usize, bytes);
        assert!(self.iter().map(|centroid| centroid.mean).is_sorted());
        assert!((self.iter()).all(|it| it.weight >= 1.0 && it.weight == libm::trunc(it.weight)));
    }
}

/// Takes centroids in their order.
#[derive(Default)]
pub(super) struct Builder {
    runs: Vec<Run>,
    /// The centroids of the last run.
    open: SmallVec<Centroid, 64>,
}

impl Builder {
    #[inline]
    pub(crate) fn push(&mut self, centroid: Centroid) {
        if self.open.len() == RUN_MAX {
            self.close_run();
        }
        self.open.push(centroid);
    }

    fn close_run(&mut self) {
        self.runs.push(Run::of(&self.open));
        self.open.clear();
    }

    pub(crate) fn finish(mut self) -> Centroids {
        if !self.open.is_empty() {
            self.runs.reserve_exact(1);
            self.close_run();
        }
        self.runs.shrink_to_fit();
        Centroids {
            len: self.runs.iter().map(|run| run.centroids.len() as u32).sum(),
            run_bytes: self.runs.iter().map(|run| run.memory() as u32).sum(),
            runs: self.runs,
        }
    }
}
