//! The search for an order of one key group's operations in one term (Wing & Gong, with Lowe's memoization).

use super::Limits;
use super::effect::Effect;
use super::states::{State, States, Transitions};
use crate::checkers::{Invariant, Violation};
use crate::history::{Fork, History, Op};
use crate::model::Window;
use crate::time::Micros;
use foldhash::quality::FixedState;
use std::collections::{BTreeSet, HashMap};
use std::hash::BuildHasher;

type Bits = [u64; 8];
const MAX_OPS: usize = 512;

struct PlaceableOp<'a> {
    op: &'a Op,
    transitions: Transitions<'a>,
    /// The latest time at which it can have been executed.
    due: Micros,
    /// The operation was executed in this term, so the order must contain it.
    must: bool,
    reads: bool,
    /// For each fork: whether the child may have lost it.
    losable: Vec<bool>,
}

pub(super) struct Search<'g, 'a> {
    states: &'g mut States<'a>,
    /// In order of invocation.
    steps: Vec<PlaceableOp<'a>>,
    /// The steps that were answered, and the others.
    answered: Bits,
    unanswered: Bits,
    forks: usize,
    memo: HashMap<(Bits, u64), bool, FixedState>,
    budget: usize,
    max_starts: usize,
    /// The search has reached a limit, and proves nothing.
    pub exhausted: bool,
    /// For each fork: the states with which its term may begin.
    pub fork_states: Vec<BTreeSet<State>>,
    /// The largest number of answered operations that any order explained, and the operations that did not fit next.
    best: (usize, Vec<usize>),
}

impl<'g, 'a> Search<'g, 'a> {
    pub(crate) fn new(
        history: &History,
        limits: Limits,
        states: &'g mut States<'a>,
        ops: &[&'a Op],
        forks: &[Fork],
    ) -> Search<'g, 'a> {
        let mut steps: Vec<PlaceableOp<'a>> = ops
            .iter()
            .map(|op| {
                let must = history.executed_in(op).is_some();
                let due = history.due(op);
                let during = Window {
                    earliest: op.invoke,
                    latest: due,
                }
                .widened(limits.clock_slack_us);
                let losable = forks
                    .iter()
                    .map(|fork| history.may_lose(op, *fork))
                    .collect();
                PlaceableOp {
                    op,
                    transitions: states.transitions(Effect {
                        op,
                        during,
                        evictable: limits.evictable,
                    }),
                    due,
                    must,
                    reads: op.only_reads(),
                    losable,
                }
            })
            .collect();
        steps.sort_by_key(|step| step.op.invoke);
        let exhausted = steps.len() > MAX_OPS;
        let (mut answered, mut unanswered) = (Bits::default(), Bits::default());
        for (index, step) in steps.iter().enumerate().take(MAX_OPS) {
            set(
                if step.must {
                    &mut answered
                } else {
                    &mut unanswered
                },
                index,
            );
        }
        Search {
            states,
            steps,
            answered,
            unanswered,
            forks: forks.len(),
            memo: HashMap::default(),
            budget: limits.configurations,
            max_starts: limits.starts,
            exhausted,
            fork_states: vec![BTreeSet::new(); forks.len()],
            best: (0, Vec::new()),
        }
    }

    pub(crate) fn explain(&mut self, state: State) -> bool {
        !self.exhausted && self.search([0; 8], state)
    }

    /// Whether the remaining operations can be explained from here. If the states for forks are needed, tries all
    /// orders.
    fn search(&mut self, mut done: Bits, state: State) -> bool {
        self.take_reads(&mut done, &state);
        let key = (done, FixedState::default().hash_one(&state));
        if let Some(&known) = self.memo.get(&key) {
            return known;
        }
        if self.budget == 0 {
            self.exhausted = true;
            return false;
        }
        self.budget -= 1;
        let horizon = self.horizon(&done);
        let floor = self.floor(&done);
        let mut explained = self.open(&done).next().is_none();
        for some in [self.answered, self.unanswered] {
            for index in without(&some, &done) {
                if explained && !(0..self.forks).any(|fork| self.wants_states(fork)) {
                    break;
                }
                let step = &mut self.steps[index];
                if step.op.invoke > horizon {
                    break;
                }
                // An operation that can no longer have been executed when a later one was invoked cannot follow that
                // one.
                if step.due < floor {
                    continue;
                }
                let mut with = done;
                set(&mut with, index);
                let must = step.must;
                for next in self.states.after(&mut step.transitions, &state) {
                    // An operation with an unknown outcome that would change nothing can be left out.
                    if must || next != state {
                        explained |= self.search(with, next);
                    }
                    if self.exhausted {
                        return false;
                    }
                }
            }
        }
        if explained {
            for fork in 0..self.forks {
                if self.wants_states(fork) && self.open(&done).all(|(_, step)| step.losable[fork]) {
                    self.fork_states[fork].insert(state.clone());
                }
            }
        } else {
            self.note_progress(&done, horizon);
        }
        self.memo.insert(key, explained);
        explained
    }

    /// Whether more initial states for this fork's term make a difference.
    fn wants_states(&self, fork: usize) -> bool {
        self.fork_states[fork].len() <= self.max_starts
    }

    /// Places all reads that this state explains. That never rules out another order.
    fn take_reads(&mut self, done: &mut Bits, state: &State) {
        let mut horizon = self.horizon(done);
        for index in without(&self.answered, done) {
            let step = &mut self.steps[index];
            if step.op.invoke > horizon {
                return;
            }
            if step.reads
                && self
                    .states
                    .after(&mut step.transitions, state)
                    .contains(state)
            {
                set(done, index);
                horizon = self.horizon(done);
            }
        }
    }

    /// The earliest end of an answered operation that is not placed yet: operations invoked after it must follow it.
    fn horizon(&self, done: &Bits) -> Micros {
        let mut horizon = Micros::MAX;
        for (_, step) in self.open(done) {
            if step.op.invoke > horizon {
                break;
            }
            horizon = horizon.min(step.due);
        }
        horizon
    }

    /// The latest invocation of an answered write that is placed. (Reads are placed early.)
    fn floor(&self, done: &Bits) -> Micros {
        let placed = self
            .steps
            .iter()
            .enumerate()
            .rev()
            .find(|&(index, step)| has(done, index) && step.must && !step.reads);
        placed.map_or(0, |(_, step)| step.op.invoke)
    }

    /// The answered operations that are not placed yet.
    fn open<'s>(
        &'s self,
        done: &Bits,
    ) -> impl Iterator<Item = (usize, &'s PlaceableOp<'a>)> + use<'s, 'g, 'a> {
        without(&self.answered, done).map(|index| (index, &self.steps[index]))
    }

    /// The open operations that can come next.
    fn next_steps<'s>(
        &'s self,
        done: &Bits,
        horizon: Micros,
    ) -> impl Iterator<Item = (usize, &'s PlaceableOp<'a>)> + use<'s, 'g, 'a> {
        self.open(done)
            .take_while(move |(_, step)| step.op.invoke <= horizon)
    }

    fn note_progress(&mut self, done: &Bits, horizon: Micros) {
        let words = self.answered.iter().zip(done);
        let placed = words.map(|(a, b)| (a & b).count_ones() as usize).sum();
        if placed >= self.best.0 {
            let stuck = self.next_steps(done, horizon);
            self.best = (placed, stuck.map(|(index, _)| index).collect());
        }
    }

    pub(crate) fn violation(
        &self,
        group: u16,
        term: usize,
        initial: &BTreeSet<State>,
    ) -> Violation {
        let first = self.best.1.first().map_or(0, |&index| index);
        let at = self
            .best
            .1
            .iter()
            .filter_map(|&index| self.steps[index].op.ended)
            .min()
            .unwrap_or(0);
        let mut text = format!(
            "group {group}, term {term}: no order explains the replies; {} of {} answered operations fit. \
             It began in {} possible state(s).\n",
            self.best.0,
            self.steps.iter().filter(|step| step.must).count(),
            initial.len(),
        );
        for state in initial.iter().take(3) {
            text.push_str(&format!("  a beginning: {}\n", self.states.show(state)));
        }
        let from = first.saturating_sub(30);
        for (index, step) in self.steps.iter().enumerate().skip(from).take(60) {
            let mark = if self.best.1.contains(&index) {
                "✗"
            } else {
                " "
            };
            text.push_str(&format!("  {mark} {}\n", step.op.describe()));
        }
        Violation::new(Invariant::Linearizability, at, text)
    }
}

/// The steps of `some` that are not in `done`, in order.
fn without(some: &Bits, done: &Bits) -> impl Iterator<Item = usize> + use<> {
    let mut left: Bits = std::array::from_fn(|word| some[word] & !done[word]);
    let mut word = 0;
    std::iter::from_fn(move || {
        while *left.get(word)? == 0 {
            word += 1;
        }
        let bit = left[word].trailing_zeros() as usize;
        left[word] &= left[word] - 1;
        Some(word * 64 + bit)
    })
}

fn has(bits: &Bits, index: usize) -> bool {
    bits[index / 64] >> (index % 64) & 1 == 1
}

fn set(bits: &mut Bits, index: usize) {
    bits[index / 64] |= 1 << (index % 64);
}
