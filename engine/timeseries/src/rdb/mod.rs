//! A series in snapshots, as Redis's module has it. Fields are unsigned (u), doubles (d) or strings (s).
//!
//! ```text
//! series   s key, u retention, u chunk size, u options, u last time, d last value, u samples, u duplicate policy (from 3),
//!          u has a source [s source], u d IGNORE (from encoding 8), u labels (s s)…, u rules rule…, u chunks chunk…
//! rule     s destination, u duration, u alignment (from 6), u aggregator, u open bucket, u has samples (from encoding 9), state
//! chunk    u first time, u samples, u size, s pairs of time and value        with option 1
//!          a compressed one: see `gorilla`                                   otherwise
//! ```
//!
//! Redis reverses the rules when it loads them. So they are written and read in reverse, and keep their order here.

mod gorilla;
mod load;
mod save;
#[cfg(test)]
mod tests;

use reprise_base::config::DuplicatePolicy;
use reprise_base::data_type::{Format, TypeInfo};

use crate::aggregator::State;
use crate::rule::Rule;
use crate::samples::Sample;
pub(crate) use save::saver;

pub(crate) static SERIES: TypeInfo = TypeInfo {
    name: "TSDB-TYPE",
    encoding: "raw",
    format: Format::Module { version: WITH_NAN },
    load: |version| {
        (OLDEST..=WITH_NAN)
            .contains(&version)
            .then(|| load::loader(version))
    },
    expected: "the rest of a time series",
    damaged: "A time series is damaged.",
};

/// Versions of the encoding.
const OLDEST: u16 = 2;
const WITH_POLICY: u16 = 3;
const WITH_OVERFLOW: u16 = 4;
const WITH_ALIGNMENT: u16 = 6;
const WITH_LASTING_LAST: u16 = 7;
const WITH_IGNORE: u16 = 8;
const WITH_NAN: u16 = 9;

/// The options.
const UNCOMPRESSED: u64 = 1;
const COMPRESSED: u64 = 2;

/// In the place of an open bucket.
const NO_BUCKET: u64 = u64::MAX;

/// By their numbers.
const POLICIES: [Option<DuplicatePolicy>; 7] = [
    None,
    Some(DuplicatePolicy::Block),
    Some(DuplicatePolicy::Last),
    Some(DuplicatePolicy::First),
    Some(DuplicatePolicy::Min),
    Some(DuplicatePolicy::Max),
    Some(DuplicatePolicy::Sum),
];

pub(crate) fn policy_number(policy: Option<DuplicatePolicy>) -> u64 {
    POLICIES
        .iter()
        .take_while(|known| **known != policy)
        .count() as u64
}

/// A sample in a chunk that is not compressed.
pub(crate) fn plain_bytes(sample: Sample) -> [u8; 16] {
    (u128::from(sample.time) | u128::from(sample.value.to_bits()) << 64).to_le_bytes()
}

/// Undoes [`plain_bytes`].
pub(crate) fn plain_sample(bytes: [u8; 16]) -> Sample {
    let both = u128::from_le_bytes(bytes);
    Sample {
        time: both as u64,
        value: f64::from_bits((both >> 64) as u64),
    }
}

/// A field that is a number.
#[derive(Clone, Copy)]
pub(crate) enum Field {
    Unsigned(u64),
    Double(f64),
}

impl Field {
    /// The field's bits, which are the same on every processor.
    pub(crate) fn bits(self) -> u64 {
        match self {
            Field::Unsigned(number) => number,
            Field::Double(number) => crate::aggregator::canonical(number).to_bits(),
        }
    }
}

/// The fields of a rule after its destination.
pub(crate) fn rule_fields(rule: &Rule, mut write: impl FnMut(Field)) {
    use Field::{Double as D, Unsigned as U};
    let mut all = |fields: &[Field]| fields.iter().copied().for_each(&mut write);
    all(&[
        U(rule.buckets.duration),
        U(rule.buckets.alignment),
        U(rule.accumulator.aggregator.number()),
        U(rule.open.unwrap_or(NO_BUCKET)),
        U(rule.has_samples.into()),
    ]);
    match rule.accumulator.state {
        State::Extremes { max, min } => all(&[D(max), D(min)]),
        State::Total(value) | State::Last(value) => all(&[D(value)]),
        State::Mean {
            value,
            count,
            has_overflowed,
        } => all(&[D(value), D(count), U(has_overflowed.into())]),
        State::First(first) => all(&[D(first.unwrap_or(0.0)), U(first.is_none().into())]),
        State::Moments {
            sum,
            squares,
            count,
        } => all(&[D(sum), D(squares), U(count)]),
        State::TimeWeighted(state) => all(&[
            D(state.area),
            U(state.previous.time),
            D(state.previous.value),
            U(state.near),
            U(state.far),
            U(state.first_time),
            U(state.last_time),
            U((!state.has_neighbour).into()),
            U(state.count),
            // Whether samples come in reverse order.
            U(0),
        ]),
    }
}
