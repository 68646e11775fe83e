//! GROUPBY.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::collections::btree_map::{Entry, IntoIter};
use alloc::format;
use alloc::vec::Vec;

use reprise_keyspace::data::error::{CommandError, Outcome};
use reprise_keyspace::data::pace::{LOOKUP, Pace};

use super::held::{Held, Row, memory_of, spend};
use super::part::{PartReader, PartWriter};
use super::reducers::{Draws, Reducer, State};
use crate::expression::Value;

/// A row with lists belongs to a group for each combination of their items, and may have this many combinations.
const COMBINATIONS_MAX: usize = 1 << 20;

const TOO_MANY_COMBINATIONS: CommandError =
    CommandError::fixed("SEARCH_LIMIT_OVER A row belongs to more than 1048576 groups");

/// A GROUPBY with its reducers. The rows that it makes have the properties, then the reducers' results.
pub(crate) struct Grouping {
    pub slots: Vec<usize>,
    pub reducers: Vec<Reducer>,
}

/// The groups so far, in the order of their values.
pub(crate) struct Groups<'a> {
    grouping: &'a Grouping,
    all: BTreeMap<Row, Box<[State]>>,
    /// The values that were looked up last. Their memory serves for the next.
    key: Row,
    most: usize,
    draws: Draws,
    /// What the groups have added to [`Held`].
    bytes: usize,
}

impl<'a> Groups<'a> {
    pub(crate) fn new(grouping: &'a Grouping, most: usize, seed: u64) -> Groups<'a> {
        Groups {
            grouping,
            all: BTreeMap::new(),
            key: Row::new(),
            most,
            draws: Draws { seed, count: 0 },
            bytes: 0,
        }
    }

    pub(crate) async fn add(&mut self, row: &[Value], held: &mut Held, pace: &mut Pace) -> Outcome {
        let choices = |slot: &usize| match row[*slot].items() {
            [] => &[Value::Missing],
            items => items,
        };
        let (Grouping { slots, reducers }, before) = (self.grouping, held.bytes());
        let combinations = slots
            .iter()
            .map(|slot| choices(slot).len())
            .fold(1, usize::saturating_mul);
        if combinations > COMBINATIONS_MAX {
            return Err(TOO_MANY_COMBINATIONS);
        }
        for mut number in 0..combinations {
            self.key.clear();
            self.key.extend(slots.iter().map(choices).map(|items| {
                let item = &items[number % items.len()];
                number /= items.len();
                item.clone()
            }));
            spend(pace, LOOKUP, memory_of(&self.key)).await;
            let states = match self.all.get_mut(&self.key) {
                Some(states) => states,
                None => states_of(&mut self.all, self.key.clone(), reducers, self.most, held)?,
            };
            for (reducer, state) in reducers.iter().zip(states) {
                reducer.add(state, row, &mut self.draws, held, pace).await?;
            }
        }
        self.bytes = self.bytes + held.bytes() - before;
        Ok(())
    }

    /// Writes each group: its values, and the states of its reducers.
    pub(crate) async fn write(self, part: &mut PartWriter, pace: &mut Pace) {
        for (key, states) in self.all {
            part.row(&key, pace).await;
            for state in states {
                state.write(part, pace).await;
            }
        }
    }

    /// Adds the groups of a shard.
    pub(crate) async fn read(
        &mut self,
        part: &mut PartReader<'_>,
        held: &mut Held,
        pace: &mut Pace,
    ) -> Outcome {
        let (Grouping { slots, reducers }, before) = (self.grouping, held.bytes());
        while !part.is_at_end() {
            let key = part.row(slots.len(), pace).await?;
            let states = states_of(&mut self.all, key, reducers, self.most, held)?;
            for (reducer, state) in reducers.iter().zip(states) {
                reducer.read(state, part, held, pace).await?;
            }
        }
        self.bytes = self.bytes + held.bytes() - before;
        Ok(())
    }

    /// From here on the next steps count what they keep.
    pub(crate) fn finish(self, held: &mut Held) -> GroupRows<'a> {
        held.remove(self.bytes);
        GroupRows {
            reducers: &self.grouping.reducers,
            groups: self.all.into_iter(),
        }
    }
}

fn states_of<'g>(
    all: &'g mut BTreeMap<Row, Box<[State]>>,
    key: Row,
    reducers: &[Reducer],
    most: usize,
    held: &mut Held,
) -> Result<&'g mut [State], CommandError> {
    let is_full = all.len() >= most;
    match all.entry(key) {
        Entry::Occupied(group) => Ok(group.into_mut()),
        Entry::Vacant(_) if is_full => Err(CommandError::text(format!(
            "SEARCH_LIMIT_OVER The aggregation has more than {most} groups (search-max-aggregate-groups)"
        ))),
        Entry::Vacant(group) => {
            held.add(
                memory_of(group.key()).saturating_add((1 + reducers.len()) * size_of::<State>()),
            )?;
            Ok(group.insert(reducers.iter().map(Reducer::new_state).collect()))
        }
    }
}

/// Makes a row of each group.
pub(crate) struct GroupRows<'a> {
    reducers: &'a [Reducer],
    groups: IntoIter<Row, Box<[State]>>,
}

impl GroupRows<'_> {
    pub(crate) fn len(&self) -> usize {
        self.groups.len()
    }

    pub(crate) async fn next(&mut self, pace: &mut Pace) -> Option<Row> {
        let (mut row, states) = self.groups.next()?;
        for (reducer, state) in self.reducers.iter().zip(states) {
            row.push(reducer.finish(state, pace).await);
        }
        // A group has each of its properties.
        (row.iter_mut().filter(|it| it.is_missing())).for_each(|it| *it = Value::Null);
        pace.spend(LOOKUP + row.len()).await;
        Some(row)
    }
}
