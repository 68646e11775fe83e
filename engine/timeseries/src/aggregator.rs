//! Aggregators: what the samples of a bucket come to.
//!
//! Snapshots have the state of a rule's open bucket, and clients compare results digit by digit. So the states and the
//! order of their operations are those of Redis.

use crate::samples::Sample;
use crate::time_weighted::TimeWeighted;

/// In the order of their numbers in snapshots, which begin with 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Aggregator {
    Min,
    Max,
    Sum,
    Avg,
    Count,
    First,
    Last,
    Range,
    StdP,
    StdS,
    VarP,
    VarS,
    Twa,
    CountNan,
    CountAll,
}

use Aggregator::*;

const ALL: [(Aggregator, &str); 15] = [
    (Min, "min"),
    (Max, "max"),
    (Sum, "sum"),
    (Avg, "avg"),
    (Count, "count"),
    (First, "first"),
    (Last, "last"),
    (Range, "range"),
    (StdP, "std.p"),
    (StdS, "std.s"),
    (VarP, "var.p"),
    (VarS, "var.s"),
    (Twa, "twa"),
    (CountNan, "countnan"),
    (CountAll, "countall"),
];

impl Aggregator {
    pub(crate) fn named(word: &[u8]) -> Option<Aggregator> {
        let is_it = |(_, name): &(_, &str)| word.eq_ignore_ascii_case(name.as_bytes());
        Some(ALL.into_iter().find(is_it)?.0)
    }

    /// In lower case.
    pub(crate) fn name(self) -> &'static str {
        ALL[self as usize].1
    }

    pub(crate) fn numbered(number: u64) -> Option<Aggregator> {
        Some(ALL.get(usize::try_from(number.checked_sub(1)?).ok()?)?.0)
    }

    pub(crate) fn number(self) -> u64 {
        self as u64 + 1
    }

    /// Whether a sample with this value counts.
    #[inline]
    pub(crate) fn takes(self, value: f64) -> bool {
        self == CountAll || (self == CountNan) == value.is_nan()
    }

    pub(crate) fn is_count(self) -> bool {
        matches!(self, Count | CountNan | CountAll)
    }
}

/// An aggregator at work on a bucket.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Accumulator {
    pub aggregator: Aggregator,
    pub state: State,
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum State {
    Extremes {
        max: f64,
        min: f64,
    },
    /// A sum or a count.
    Total(f64),
    Mean {
        /// The sum; the mean itself, once the sum would have overflowed.
        value: f64,
        count: f64,
        has_overflowed: bool,
    },
    First(Option<f64>),
    /// The last value, which outlasts its bucket.
    Last(f64),
    Moments {
        sum: f64,
        squares: f64,
        count: u64,
    },
    TimeWeighted(TimeWeighted),
}

impl Accumulator {
    pub(crate) fn new(aggregator: Aggregator) -> Accumulator {
        let state = match aggregator {
            Min | Max | Range => State::Extremes {
                max: f64::MIN,
                min: f64::MAX,
            },
            Sum | Count | CountNan | CountAll => State::Total(0.0),
            Avg => State::Mean {
                value: 0.0,
                count: 0.0,
                has_overflowed: false,
            },
            First => State::First(None),
            Last => State::Last(f64::NAN),
            StdP | StdS | VarP | VarS => State::Moments {
                sum: 0.0,
                squares: 0.0,
                count: 0,
            },
            Twa => State::TimeWeighted(TimeWeighted::default()),
        };
        Accumulator { aggregator, state }
    }

    /// Begins the next bucket.
    pub(crate) fn reset(&mut self) {
        if self.aggregator != Last {
            *self = Accumulator::new(self.aggregator);
        }
    }

    /// The state, if it is that of `twa`, which also needs the bucket's bounds and the samples around it.
    pub(crate) fn time_weighted(&mut self) -> Option<&mut TimeWeighted> {
        match &mut self.state {
            State::TimeWeighted(state) => Some(state),
            _ => None,
        }
    }

    /// Adds those samples that count; returns whether there are any.
    pub(crate) fn add_all(&mut self, samples: &[Sample]) -> bool {
        // On a copy, the compiler keeps the state in registers.
        let (mut own, mut any) = (*self, false);
        for sample in samples.iter().filter(|it| self.aggregator.takes(it.value)) {
            own.add(*sample);
            any = true;
        }
        *self = own;
        any
    }

    #[inline(always)]
    pub(crate) fn add(&mut self, sample: Sample) {
        let new = sample.value;
        match &mut self.state {
            State::Extremes { max, min } => {
                *max = if new > *max { new } else { *max };
                *min = if new < *min { new } else { *min };
            }
            State::Total(total) => *total += if self.aggregator == Sum { new } else { 1.0 },
            State::Mean {
                value,
                count,
                has_overflowed,
            } => {
                *count += 1.0;
                if *has_overflowed {
                    *value = *value * ((*count - 1.0) / *count) + new / *count;
                } else if (*value < 0.0) == (new < 0.0) && value.abs() > f64::MAX - new.abs() {
                    (*value, *has_overflowed) = (*value / *count + new / *count, true);
                } else {
                    *value += new;
                }
            }
            State::First(first) => *first = first.or(Some(new)),
            State::Last(last) => *last = new,
            State::Moments {
                sum,
                squares,
                count,
            } => {
                (*sum, *squares, *count) =
                    (*sum + new, *squares + new * new, count.saturating_add(1))
            }
            State::TimeWeighted(state) => state.add(sample),
        }
    }

    /// What the samples so far come to; `None` if there are none, and the aggregator has no number for that.
    pub(crate) fn result(&self) -> Option<f64> {
        Some(canonical(match self.state {
            State::Extremes { max, min } => match self.aggregator {
                // (Redis keeps only the extreme that it needs.)
                _ if (max, min) == (f64::MIN, f64::MAX) => return None,
                Min => min,
                Max => max,
                _ => max - min,
            },
            State::Total(value) | State::Last(value) => value,
            State::Mean { count: 0.0, .. } => return None,
            State::Mean {
                value,
                count,
                has_overflowed,
            } => value / if has_overflowed { 1.0 } else { count },
            State::First(first) => first.unwrap_or(0.0),
            State::Moments {
                sum,
                squares,
                count,
            } => self.spread(sum, squares, count as f64),
            State::TimeWeighted(state) => state.result(),
        }))
    }

    /// What `EMPTY` shows for a bucket without samples.
    pub(crate) fn result_of_none(&self) -> f64 {
        match self.state {
            State::Total(_) => 0.0,
            State::Last(last) => last,
            _ => f64::NAN,
        }
    }

    fn spread(&self, sum: f64, squares: f64, count: f64) -> f64 {
        let mean = sum / count;
        let variance = (squares - 2.0 * sum * sum / count + mean * mean * count) / count;
        let variance = match self.aggregator {
            _ if count == 0.0 => 0.0,
            StdS | VarS if count == 1.0 => 0.0,
            StdS | VarS => variance * count / (count - 1.0),
            _ => variance,
        };
        match self.aggregator {
            StdP | StdS => libm::sqrt(variance),
            _ => variance,
        }
    }
}

/// The value, or one NaN for all: processors differ in the NaNs that they make, and replicas must not.
#[inline]
pub(crate) fn canonical(value: f64) -> f64 {
    const NAN: f64 = f64::from_bits(0x7ff8 << 48);
    if value.is_nan() { NAN } else { value }
}
