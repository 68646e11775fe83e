//! The states of a key group as numbers, one for each [part](super::parts).
//!
//! A group has far more states than its parts have together. So the search tries an operation on one state of a part many
//! times, and the model executes it only once.

use super::effect::{Effect, show};
use super::parts::{self, Part};
use crate::history::Op;
use crate::model::Keyspace;
use foldhash::fast::FixedState;
use smallvec::SmallVec;
use std::collections::HashMap;
use std::rc::Rc;

/// For each part: the number of its state.
pub(super) type State = SmallVec<u32, 8>;

/// The parts of a group, and all states in which they were seen.
pub(super) struct States<'a> {
    parts: Vec<Part<'a>>,
    by_number: Vec<Rc<Keyspace>>,
    numbers: HashMap<Rc<Keyspace>, u32, FixedState>,
}

/// The states of a part on which an operation was tried, each with those to which it leads.
type Tried = HashMap<u32, SmallVec<u32, 4>, FixedState>;

/// An operation, and what is known of it for each part that it concerns.
pub(super) struct Transitions<'a> {
    effect: Effect<'a>,
    tried: Vec<(usize, Tried)>,
}

impl<'a> States<'a> {
    /// For the group with these operations.
    pub(crate) fn new(ops: &[&'a Op]) -> States<'a> {
        States {
            parts: parts::divide(ops),
            by_number: Vec::new(),
            numbers: HashMap::default(),
        }
    }

    /// The group without keys.
    pub(crate) fn empty(&mut self) -> State {
        let empty = self.number(Keyspace::default());
        std::iter::repeat_n(empty, self.parts.len()).collect()
    }

    /// For an operation that was not tried yet.
    pub(crate) fn transitions(&self, effect: Effect<'a>) -> Transitions<'a> {
        let is_used = |part: &usize| {
            parts::commands(effect.op, &self.parts[*part])
                .next()
                .is_some()
        };
        let used = (0..self.parts.len()).filter(is_used);
        let tried = used.map(|part| (part, Tried::default())).collect();
        Transitions { effect, tried }
    }

    /// The states after an operation; none if the client's replies are impossible in `state`.
    pub(crate) fn after(&mut self, op: &mut Transitions<'_>, state: &State) -> SmallVec<State, 2> {
        let mut all: SmallVec<State, 2> = SmallVec::from([state.clone()]);
        for (part, tried) in &mut op.tried {
            let before = state[*part];
            let next =
                (tried.entry(before)).or_insert_with(|| self.execute(&op.effect, *part, before));
            let Some((first, others)) = next.split_first() else {
                return SmallVec::new();
            };
            for index in 0..all.len() {
                for other in others {
                    all[index][*part] = *other;
                    all.push(all[index].clone());
                }
                all[index][*part] = *first;
            }
        }
        all
    }

    /// The keys and values of a state, for the evidence of a violation.
    pub(crate) fn show(&self, state: &State) -> String {
        let parts = state
            .iter()
            .map(|number| show(&self.by_number[*number as usize]));
        Vec::from_iter(parts.filter(|text| !text.is_empty())).join(", ")
    }

    fn execute(&mut self, effect: &Effect<'_>, part: usize, before: u32) -> SmallVec<u32, 4> {
        let mut numbers = SmallVec::new();
        for next in effect.outcomes(&self.parts[part], &self.by_number[before as usize]) {
            let number = self.number(next);
            if !numbers.contains(&number) {
                numbers.push(number);
            }
        }
        numbers
    }

    fn number(&mut self, keys: Keyspace) -> u32 {
        *self
            .numbers
            .entry(Rc::new(keys))
            .or_insert_with_key(|keys| {
                self.by_number.push(keys.clone());
                self.by_number.len() as u32 - 1
            })
    }
}
