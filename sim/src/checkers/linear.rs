//! D1, D2, D5, D6, R6: is there an order of the operations that explains what the clients saw?
//!
//! For each key group and each primary term, a linearizability search (Wing & Gong, with Lowe's memoization) looks for
//! an order that respects real time and the sequential [model](crate::model). A transaction is one operation on the
//! group (D6). An operation with an unknown outcome may take effect once, late, or never. A key's deadline is a window;
//! once a key was seen expired, it stays expired (D5).
//!
//! A term that continues another's data may start from any state of the parent after which all further operations may
//! be lost: with `appendfsync always` none that was acknowledged (D2), with `everysec` those of the last two seconds,
//! after a failover those beyond the promoted replica's offset (R6), after a coordinated one none (R7).

// What changes inside a state is only the cache of its hash.
#![allow(clippy::mutable_key_type)]

mod diagnosis;
mod effect;

pub use effect::reads_only;

use super::{Invariant, Violation};
use crate::history::{Fork, History, Op, Outcome};
use crate::model::{Keyspace, Window, keys_of};
use crate::time::Micros;
use effect::{certain, outcomes, show};
use foldhash::quality::FixedState;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::hash::BuildHasher;

/// Limits of the search.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// The most configurations to try for one group in one term.
    pub configurations: usize,
    /// A term with more possible initial states is not searched: it would take long, and everything would be possible.
    pub starts: usize,
    /// How far the clocks that decide about expiry may be off, in microseconds.
    pub clock_slack_us: u64,
}

impl Default for Limits {
    fn default() -> Self {
        Limits {
            configurations: 30_000,
            starts: 200,
            clock_slack_us: 20_000,
        }
    }
}

/// The result of the search.
#[derive(Debug, Default)]
pub struct Verdict {
    /// The first group whose history has no explanation, if any.
    pub violations: Vec<Violation>,
    /// Number of searches (one for each group and term) that were given up.
    pub undecided: usize,
    /// Number of searches that were completed.
    pub decided: usize,
}

/// The search for one group in one term.
enum Finding {
    Explained,
    GivenUp,
    Unexplained(Violation),
}

/// Checks a whole history.
pub fn check(history: &History, limits: Limits) -> Verdict {
    let mut verdict = Verdict::default();
    for (group, terms) in by_group(history) {
        for (term, finding) in check_group(history, limits, group, &terms) {
            match finding {
                Finding::GivenUp => verdict.undecided += 1,
                Finding::Explained => verdict.decided += 1,
                Finding::Unexplained(mut violation) => {
                    verdict.decided += 1;
                    // (A diagnosis takes several searches, and only the first violation is shown.)
                    if verdict.violations.is_empty() {
                        violation.invariant = diagnosis::broken(history, limits, group, term);
                        verdict.violations.push(violation);
                    }
                }
            }
        }
    }
    verdict
}

/// The operations that matter, by key group and by the terms in which they may have been executed.
fn by_group(history: &History) -> BTreeMap<u16, BTreeMap<usize, Vec<&Op>>> {
    let mut groups: BTreeMap<u16, BTreeMap<usize, Vec<&Op>>> = BTreeMap::new();
    for op in &history.ops {
        let terms = groups.entry(op.group).or_default();
        let matters = match op.outcome {
            Outcome::Refused(_) => false,
            _ => history.executed_in(op).is_some() || !op.only_reads(),
        };
        if matters {
            for term in history.terms_of(op) {
                terms.entry(term).or_default().push(op);
            }
        }
    }
    groups
}

/// The findings by term; terms that are not searched are left out.
fn check_group(
    history: &History,
    limits: Limits,
    group: u16,
    terms: &BTreeMap<usize, Vec<&Op>>,
) -> BTreeMap<usize, Finding> {
    let mut findings = BTreeMap::new();
    // For each term: the states with which it may have started. None if the search of its parent was given up.
    let mut starts: BTreeMap<usize, BTreeSet<Keyspace>> = BTreeMap::new();
    // For each term: all states that it and its ancestors passed through. Without a durability guarantee a crash may
    // restore any of them, because data in the page cache may be lost later.
    let mut passed: BTreeMap<usize, BTreeSet<Keyspace>> = BTreeMap::new();
    let anything = history
        .terms
        .iter()
        .any(|term| matches!(term.parent, Some((_, Fork::Anything))));
    for (index, term) in history.terms.iter().enumerate() {
        let initial = match term.parent {
            None => Some(BTreeSet::from([Keyspace::default()])),
            Some((parent, Fork::Anything)) => any_of(&passed, parent, &term.held),
            Some(_) => starts.remove(&index),
        };

        let Some(initial) = initial.filter(|states| states.len() <= limits.starts) else {
            continue;
        };
        let children: Vec<(usize, Fork)> = (index + 1..history.terms.len())
            .filter_map(|child| match history.terms[child].parent {
                Some((parent, fork)) if parent as usize == index => Some((child, fork)),
                _ => None,
            })
            .collect();
        let ops = terms.get(&index).map_or(&[][..], Vec::as_slice);
        let mut forks: Vec<Fork> = children.iter().map(|&(_, fork)| fork).collect();
        if anything {
            forks.push(Fork::Anything);
        }
        let mut search = Search::new(history, limits, ops, &forks);
        let explained = initial
            .iter()
            .filter(|state| search.explain((*state).clone()))
            .count();
        if search.exhausted {
            findings.insert(index, Finding::GivenUp);
            continue; // Its children have no initial states, and are not searched.
        }
        if explained == 0 {
            let violation = search.violation(group, index, &initial);
            findings.insert(index, Finding::Unexplained(violation));
            continue;
        }
        findings.insert(index, Finding::Explained);
        let mut all = history.terms[index]
            .parent
            .and_then(|(parent, _)| passed.get(&(parent as usize)).cloned())
            .unwrap_or_else(|| BTreeSet::from([Keyspace::default()]));
        if anything && let Some(states) = search.fork_states.pop() {
            all.extend(states);
        }
        for ((child, fork), states) in children.into_iter().zip(search.fork_states) {
            let states = match fork {
                Fork::Everything => BTreeSet::from([Keyspace::default()]),
                _ => states,
            };
            starts.insert(child, states);
        }
        passed.insert(index, all);
    }
    findings
}

/// All states through which these terms passed; `None` if the search of one of them was given up.
fn any_of(
    passed: &BTreeMap<usize, BTreeSet<Keyspace>>,
    parent: u32,
    held: &[u32],
) -> Option<BTreeSet<Keyspace>> {
    let mut all = passed.get(&(parent as usize))?.clone();
    for term in held {
        all.extend(passed.get(&(*term as usize))?.iter().cloned());
    }
    Some(all)
}

type Bits = [u64; 8];
const MAX_OPS: usize = 512;

struct Step<'a> {
    op: &'a Op,
    keys: Vec<&'a [u8]>,
    during: Window,
    /// The latest time at which it can have been executed.
    due: Micros,
    /// It was executed in this term, so the order must contain it.
    must: bool,
    reads: bool,
    /// For each fork: whether the child may have lost it.
    losable: Vec<bool>,
}

struct Search<'a> {
    /// In order of invocation.
    steps: Vec<Step<'a>>,
    /// The steps that were answered, and the others.
    answered: Bits,
    unanswered: Bits,
    forks: usize,
    memo: HashMap<(Bits, u64), bool, FixedState>,
    budget: usize,
    max_starts: usize,
    exhausted: bool,
    fork_states: Vec<BTreeSet<Keyspace>>,
    /// The largest number of answered operations that any order explained, and the operations that did not fit next.
    best: (usize, Vec<usize>),
}

impl<'a> Search<'a> {
    fn new(history: &History, limits: Limits, ops: &[&'a Op], forks: &[Fork]) -> Search<'a> {
        let mut steps: Vec<Step<'a>> = ops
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
                Step {
                    op,
                    keys: op.cmds.iter().flat_map(|argv| keys_of(argv)).collect(),
                    during,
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

    fn explain(&mut self, state: Keyspace) -> bool {
        !self.exhausted && self.search([0; 8], state)
    }

    /// Whether the remaining operations can be explained from here. If the states for forks are needed, tries all
    /// orders.
    fn search(&mut self, mut done: Bits, mut state: Keyspace) -> bool {
        self.take_reads(&mut done, &mut state);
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
                let step = &self.steps[index];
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
                for next in outcomes(step, &state) {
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
    fn take_reads(&self, done: &mut Bits, state: &mut Keyspace) {
        loop {
            let horizon = self.horizon(done);
            let fits = self.next_steps(done, horizon).find(|(_, step)| {
                step.reads
                    && certain(step, state)
                    && outcomes(step, state).iter().any(|next| next == state)
            });
            match fits {
                Some((index, _)) => set(done, index),
                None => return,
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
    ) -> impl Iterator<Item = (usize, &'s Step<'a>)> + use<'s, 'a> {
        without(&self.answered, done).map(|index| (index, &self.steps[index]))
    }

    /// Those of them that can come next.
    fn next_steps<'s>(
        &'s self,
        done: &Bits,
        horizon: Micros,
    ) -> impl Iterator<Item = (usize, &'s Step<'a>)> + use<'s, 'a> {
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

    fn violation(&self, group: u16, term: usize, initial: &BTreeSet<Keyspace>) -> Violation {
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
            text.push_str(&format!("  a beginning: {}\n", show(state)));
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

#[cfg(test)]
mod tests;
