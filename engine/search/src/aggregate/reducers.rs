//! Reducers: what becomes of the rows of a group.
//!
//! A reducer takes an *input* from each row and adds it to the group's [`State`]. A state can be turned back into inputs
//! that have the same effect as all that it has seen: a shard sends those.

use alloc::collections::btree_map::Entry;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use reprise_keyspace::data::error::Outcome;
use reprise_keyspace::data::pace::{LOOKUP, Pace};
use reprise_value::siphash::siphash;

use super::held::{Held, memory_of, spend};
use super::order::{Directed, First, SortBy, SortKey, sort_key};
use super::part::{INVALID, PartReader, PartWriter};
use super::plan::{Column, shown_values};
use crate::expression::Value;

/// A reducer, with the slots of its arguments.
pub(crate) enum Reducer {
    Count,
    Statistic(Statistic, usize),
    CountDistinct(usize),
    ToList(usize),
    Quantile(usize, f64),
    FirstValue(usize, Vec<SortBy>),
    /// With the size of the sample.
    RandomSample(usize, usize),
    Collect(Collect),
}

#[derive(Clone, Copy)]
pub(crate) enum Statistic {
    Sum,
    Min,
    Max,
    Average,
    Deviation,
}

pub(crate) struct Collect {
    pub columns: Vec<Column>,
    pub is_distinct: bool,
    pub order: Vec<SortBy>,
    pub offset: usize,
    pub count: usize,
}

/// What a reducer has seen of one group.
pub(crate) enum State {
    Moments(Moments),
    Distinct(BTreeSet<Value>),
    Numbers(Vec<f64>),
    First(First<Value>),
    /// Each value with its best place.
    DistinctPlaces(BTreeMap<Value, SortKey>),
}

/// Numbers for random samples.
pub(crate) struct Draws {
    pub seed: u64,
    pub count: u64,
}

impl Draws {
    fn next(&mut self) -> Value {
        self.count += 1;
        Value::Number((siphash((self.seed, self.count), &[]) >> 11) as f64)
    }
}

impl Reducer {
    pub(crate) fn new_state(&self) -> State {
        match self {
            Reducer::Count | Reducer::Statistic(..) => State::Moments(Moments::NONE),
            Reducer::CountDistinct(_) | Reducer::ToList(_) => State::Distinct(BTreeSet::new()),
            Reducer::Quantile(..) => State::Numbers(Vec::new()),
            Reducer::FirstValue(..) => State::First(First::new(1)),
            Reducer::RandomSample(_, size) => State::First(First::new(*size)),
            Reducer::Collect(it) if it.is_distinct => State::DistinctPlaces(BTreeMap::new()),
            Reducer::Collect(it) => State::First(First::new(it.offset.saturating_add(it.count))),
        }
    }

    /// The slots whose values it passes on unchanged.
    pub(crate) fn passed_slots(&self) -> Vec<usize> {
        match self {
            Reducer::Statistic(Statistic::Min | Statistic::Max, slot)
            | Reducer::ToList(slot)
            | Reducer::Quantile(slot, _)
            | Reducer::FirstValue(slot, _)
            | Reducer::RandomSample(slot, _) => [*slot].into(),
            Reducer::Collect(it) => it.columns.iter().map(|it| it.slot).collect(),
            Reducer::Count | Reducer::Statistic(..) | Reducer::CountDistinct(_) => Vec::new(),
        }
    }

    /// Adds a row to a state.
    pub(crate) async fn add(
        &self,
        state: &mut State,
        row: &[Value],
        draws: &mut Draws,
        held: &mut Held,
        pace: &mut Pace,
    ) -> Outcome {
        let (key, value) = match self {
            Reducer::Count => (SortKey::new(), Value::Number(0.0)),
            Reducer::Statistic(_, slot) | Reducer::Quantile(slot, _) => {
                (SortKey::new(), row[*slot].clone())
            }
            Reducer::CountDistinct(slot) | Reducer::ToList(slot) => {
                for item in row[*slot].items().iter().filter(|item| !item.is_null()) {
                    state.add(SortKey::new(), item.clone(), held)?;
                    spend(pace, LOOKUP, item.memory()).await;
                }
                return Ok(());
            }
            Reducer::FirstValue(slot, order) => (sort_key(order, row), row[*slot].clone()),
            Reducer::RandomSample(slot, _) if row[*slot].is_null() => return Ok(()),
            Reducer::RandomSample(slot, _) => (self.key_of([draws.next()]), row[*slot].clone()),
            Reducer::Collect(it) => {
                let present = shown_values(&it.columns, row).filter(|(_, value)| !value.is_null());
                let pairs = present.flat_map(|(name, value)| [name.clone(), value.clone()]);
                (sort_key(&it.order, row), Value::map(pairs.collect()))
            }
        };
        spend(pace, 4 + key.len(), value.memory()).await;
        state.add(key, value, held)
    }

    /// Gives the values of a key their directions.
    fn key_of(&self, values: impl IntoIterator<Item = Value>) -> SortKey {
        let order = match self {
            Reducer::FirstValue(_, order) | Reducer::Collect(Collect { order, .. }) => &order[..],
            _ => &[],
        };
        let directed = |(at, value): (usize, Value)| Directed {
            value,
            descending: order.get(at).is_some_and(|by| by.descending),
        };
        values.into_iter().enumerate().map(directed).collect()
    }

    /// Adds what [`State::write`] has written.
    pub(crate) async fn read(
        &self,
        state: &mut State,
        part: &mut PartReader<'_>,
        held: &mut Held,
        pace: &mut Pace,
    ) -> Outcome {
        loop {
            let Some(mut input) = part.next(pace).await?.into_items() else {
                return Ok(());
            };
            if let State::Moments(moments) = state {
                moments.merge(Moments::of_values(&input).ok_or(INVALID)?);
            } else {
                let value = input.pop().ok_or(INVALID)?;
                state.add(self.key_of(input), value, held)?;
            }
            pace.spend(LOOKUP).await;
        }
    }

    pub(crate) async fn finish(&self, state: State, pace: &mut Pace) -> Value {
        let mut values = Vec::new();
        match (state, self) {
            (State::Moments(moments), Reducer::Statistic(which, _)) => {
                return moments.statistic(*which).into();
            }
            (State::Moments(moments), _) => return moments.count.into(),
            (State::Numbers(numbers), Reducer::Quantile(_, share)) => {
                return quantile(numbers, *share, pace).await.into();
            }
            (State::Numbers(_), _) => unreachable!("only a quantile keeps all numbers"),
            (State::Distinct(all), _) => {
                let len = all.len();
                for value in all {
                    values.extend(matches!(self, Reducer::ToList(_)).then_some(value));
                    pace.spend(2).await;
                }
                if let Reducer::CountDistinct(_) = self {
                    return (len as f64).into();
                }
            }
            (State::First(first), _) => {
                for ranked in first.into_sorted(pace).await {
                    values.push(ranked.item);
                    pace.spend(2).await;
                }
            }
            (State::DistinctPlaces(places), _) => {
                let mut all = Vec::new();
                for (value, key) in places {
                    all.push((key, value));
                    pace.spend(2).await;
                }
                let len = all.len();
                pace.sort(&mut all, 0..len, Ord::cmp).await;
                values.extend(all.into_iter().map(|(_, value)| value));
            }
        }
        match self {
            Reducer::FirstValue(..) => return values.pop().into(),
            Reducer::Collect(it) => {
                values.truncate(it.offset.saturating_add(it.count));
                values.drain(..it.offset.min(values.len()));
            }
            _ => {}
        }
        Value::list(values)
    }
}

impl State {
    fn add(&mut self, key: SortKey, value: Value, held: &mut Held) -> Outcome {
        match self {
            State::Moments(moments) => {
                moments.merge(value.to_number().map_or(Moments::NONE, Moments::of))
            }
            State::Distinct(all) => {
                let bytes = value.memory();
                if all.insert(value) {
                    // The nodes of the tree are half full, and the first has room for eleven.
                    let room = if all.len() == 1 { 10 } else { 1 };
                    held.add(bytes.saturating_add(room * size_of::<Value>()))?;
                }
            }
            State::Numbers(numbers) => {
                if let Some(number) = value.to_number().filter(|number| !number.is_nan()) {
                    numbers.push(number);
                    held.add(2 * size_of::<f64>())?;
                }
            }
            State::First(first) => {
                let bytes = value.memory();
                first.offer(key, value, bytes, held)?;
            }
            State::DistinctPlaces(places) => match places.entry(value) {
                Entry::Occupied(mut known) if key < *known.get() => _ = known.insert(key),
                Entry::Occupied(_) => {}
                Entry::Vacant(new) => {
                    held.add(
                        memory_of(core::slice::from_ref(new.key())) + 4 * size_of::<SortKey>(),
                    )?;
                    new.insert(key);
                }
            },
        }
        Ok(())
    }

    /// Writes its inputs, each as a list of a key's values and a value; then a missing value.
    pub(crate) async fn write(self, part: &mut PartWriter, pace: &mut Pace) {
        let input =
            |key: SortKey, value| Vec::from_iter(key.into_iter().map(|it| it.value).chain([value]));
        match self {
            State::Moments(moments) => part.row(&moments.values(), pace).await,
            State::Distinct(all) => {
                for value in all {
                    part.row(&[value], pace).await;
                }
            }
            State::Numbers(numbers) => {
                for number in numbers {
                    part.row(&[number.into()], pace).await;
                }
            }
            State::First(first) => {
                for ranked in first.into_sorted(pace).await {
                    part.row(&input(ranked.key, ranked.item), pace).await;
                }
            }
            State::DistinctPlaces(places) => {
                for (value, key) in places {
                    part.row(&input(key, value), pace).await;
                }
            }
        }
        part.value(&Value::Missing);
    }
}

/// The least of the numbers that at least this share of them does not exceed.
async fn quantile(mut numbers: Vec<f64>, share: f64, pace: &mut Pace) -> f64 {
    // The sort needs items that differ, so each gets its position.
    let mut all = Vec::with_capacity(numbers.len());
    while let Some(number) = numbers.pop() {
        all.push((number, numbers.len()));
        pace.spend(1).await;
    }
    let at = (libm::ceil(share * all.len() as f64) as usize).saturating_sub(1);
    let compare = |a: &(f64, usize), b: &(f64, usize)| a.0.total_cmp(&b.0).then(a.1.cmp(&b.1));
    pace.sort(&mut all, at..at + 1, compare).await;
    all.get(at).map_or(f64::NAN, |(number, _)| *number)
}

/// What the statistics of some numbers follow from.
#[derive(Clone, Copy)]
pub(crate) struct Moments {
    count: f64,
    sum: f64,
    min: f64,
    max: f64,
    mean: f64,
    /// The sum of the squared distances from the mean.
    spread: f64,
}

impl Moments {
    const NONE: Moments = Moments::of_array([0.0, 0.0, f64::INFINITY, f64::NEG_INFINITY, 0.0, 0.0]);

    const fn of_array([count, sum, min, max, mean, spread]: [f64; 6]) -> Moments {
        Moments {
            count,
            sum,
            min,
            max,
            mean,
            spread,
        }
    }

    fn of(number: f64) -> Moments {
        Moments::of_array([1.0, number, number, number, number, 0.0])
    }

    fn of_values(values: &[Value]) -> Option<Moments> {
        let numbers: Vec<f64> = values.iter().map(Value::to_number).collect::<Option<_>>()?;
        numbers.try_into().ok().map(Moments::of_array)
    }

    fn values(self) -> [Value; 6] {
        [
            self.count,
            self.sum,
            self.min,
            self.max,
            self.mean,
            self.spread,
        ]
        .map(Value::Number)
    }

    /// Chan, Golub and LeVeque (1979): unlike a sum of squares, this keeps its digits when the mean is large.
    fn merge(&mut self, other: Moments) {
        if other.count == 0.0 {
            return;
        }
        let (count, distance) = (self.count + other.count, other.mean - self.mean);
        self.spread += other.spread + distance * (self.count * other.count / count) * distance;
        self.mean += distance * (other.count / count);
        (self.count, self.sum) = (count, self.sum + other.sum);
        (self.min, self.max) = (
            libm::fmin(self.min, other.min),
            libm::fmax(self.max, other.max),
        );
    }

    fn statistic(self, which: Statistic) -> f64 {
        match which {
            Statistic::Sum if self.count == 0.0 => f64::NAN,
            Statistic::Sum => self.sum,
            Statistic::Min => self.min,
            Statistic::Max => self.max,
            Statistic::Average => self.sum / self.count,
            Statistic::Deviation if self.count < 2.0 => 0.0,
            Statistic::Deviation => libm::sqrt(self.spread / (self.count - 1.0)),
        }
    }
}
