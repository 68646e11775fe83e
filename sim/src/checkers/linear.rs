//! D1, D2, D5, D6, R6: is there an order of the operations that explains what the clients saw?
//!
//! For each key group and each primary term, a linearizability `search` looks for
//! an order that respects real time and the sequential [model](crate::model). A transaction is one operation on the
//! group (D6). An operation with an unknown outcome may take effect once, late, or never. A key's deadline is a window;
//! once a key was seen expired, it stays expired (D5).
//!
//! A term that continues another's data may start from any state of the parent after which all further operations may
//! be lost: with `appendfsync always` none that was acknowledged (D2), with `everysec` those of the last two seconds,
//! after a failover those beyond the promoted replica's offset (R6), after a coordinated one none (R7).
//!
//! The search also allows for what changes keys besides the clients:
//!
//! - A key that the eviction policy may take can vanish between two operations, for good.
//! - `FLUSHALL`, `FLUSHDB` and `SWAPDB` are operations like the clients'. Where slots move, each may or may not concern a slot.
//! - After a `MIGRATE` that has failed, a copy of its keys may show once the original is deleted; after `REPLACE`, at any time.
//! - Where slots move between asynchronous shards, anything is allowed from the first promotion or restart of a primary on.
//!
//! Where that search reaches its [`Limits`], the group is searched again in `parts`.

// What changes inside a state is only the cache of its hash.
#![allow(clippy::mutable_key_type)]

mod diagnosis;
mod effect;
mod parts;
mod search;
mod states;

pub(crate) use effect::reads_only;

use super::Violation;
use crate::history::{Fork, History, OPERATOR, Op, Outcome};
use crate::model::Keyspace;
use search::Search;
use states::{State, States};
use std::collections::{BTreeMap, BTreeSet};

/// Limits of the search.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Limits {
    /// The most configurations to try for one group in one term.
    pub configurations: usize,
    /// A term with more possible initial states is not searched: it would take long, and everything would be possible.
    pub starts: usize,
    /// How far the clocks that decide about expiry may be off, in microseconds.
    pub clock_slack_us: u64,
    /// The keys that may vanish between two operations.
    pub evictable: Evictable,
}

/// Which keys the servers may evict.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Evictable {
    /// No key.
    None,
    /// The keys with a deadline.
    Volatile,
    /// Any key.
    All,
}

impl Evictable {
    fn includes(self, state: &Keyspace, key: &[u8]) -> bool {
        match self {
            Evictable::None => false,
            Evictable::Volatile => state.is_volatile(key),
            Evictable::All => state.value(key).is_some(),
        }
    }
}

impl Default for Limits {
    fn default() -> Self {
        Limits {
            configurations: 30_000,
            starts: 200,
            clock_slack_us: 20_000,
            evictable: Evictable::None,
        }
    }
}

/// The result of the search.
#[derive(Debug, Default)]
pub(crate) struct Verdict {
    /// The first group whose history has no explanation, if any.
    pub violations: Vec<Violation>,
    /// Number of the clients' answered operations for which an order was found, for the whole group or for each part.
    pub explained: usize,
}

/// The search for one group in one term.
enum Finding {
    Explained,
    GivenUp,
    Unexplained(Violation),
}

/// Checks a whole history.
pub(crate) fn check(history: &History, limits: Limits) -> Verdict {
    let mut groups: BTreeMap<u16, Vec<&Op>> = BTreeMap::new();
    for op in &history.ops {
        groups.entry(op.group).or_default().push(op);
    }
    let mut verdict = Verdict::default();
    for ops in groups.values() {
        match count_explained(history, limits, ops) {
            Ok(explained) => verdict.explained += explained,
            Err(violation) => {
                verdict.violations.push(violation);
                break;
            }
        }
    }
    verdict
}

/// Checks the operations of one group: as a whole, and if that leaves any answer open, in parts.
fn count_explained(history: &History, limits: Limits, ops: &[&Op]) -> Result<usize, Violation> {
    let terms = explained_terms(history, limits, ops)?;
    let of_clients = ops.iter().filter(|op| op.client != OPERATOR);
    let answers = of_clients.filter_map(|op| Some((op, history.executed_in(op)?)));
    let (explained, mut rest): (Vec<_>, Vec<_>) =
        answers.partition(|(_, term)| terms.contains(term));
    if !rest.is_empty() {
        for keys in parts::divide(ops) {
            let part = Vec::from_iter(ops.iter().filter_map(|op| parts::project(op, &keys)));
            let terms = explained_terms(history, limits, &Vec::from_iter(&part))?;
            rest.retain(|(op, term)| terms.contains(term) || op.keys().is_disjoint(&keys));
        }
    }
    Ok(explained.len() + rest.len())
}

/// The terms in which an order was found for these operations of one group.
fn explained_terms(
    history: &History,
    limits: Limits,
    ops: &[&Op],
) -> Result<BTreeSet<usize>, Violation> {
    let mut terms = BTreeSet::new();
    for (term, finding) in search_terms(history, limits, ops) {
        match finding {
            Finding::Explained => terms.extend([term]),
            Finding::GivenUp => {}
            Finding::Unexplained(mut violation) => {
                violation.invariant = diagnosis::broken(history, limits, ops, term);
                return Err(violation);
            }
        }
    }
    Ok(terms)
}

/// The operations that matter, by the terms in which they may have been executed.
fn by_term<'a>(history: &History, ops: &[&'a Op]) -> BTreeMap<usize, Vec<&'a Op>> {
    let mut terms: BTreeMap<usize, Vec<&Op>> = BTreeMap::new();
    for op in ops {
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
    terms
}

/// The findings for operations of one group, by term; terms that are not searched are left out.
fn search_terms(history: &History, limits: Limits, ops: &[&Op]) -> BTreeMap<usize, Finding> {
    let (group, terms) = (ops.first().map_or(0, |op| op.group), by_term(history, ops));
    let mut table = States::new(ops);
    let empty = BTreeSet::from([table.empty()]);
    let mut findings = BTreeMap::new();
    // For each term: the states with which it may have started. None if the search of its parent was given up.
    let mut starts: BTreeMap<usize, BTreeSet<State>> = BTreeMap::new();
    // For each term: all states that it and its ancestors passed through. Without a durability guarantee a crash may
    // restore any of them, because data in the page cache may be lost later.
    let mut passed: BTreeMap<usize, BTreeSet<State>> = BTreeMap::new();
    let anything = history
        .terms
        .iter()
        .any(|term| matches!(term.parent, Some((_, Fork::Anything))));
    for (index, term) in history.terms.iter().enumerate() {
        let initial = match term.parent {
            None => Some(empty.clone()),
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
        let mut search = Search::new(history, limits, &mut table, ops, &forks);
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
            .unwrap_or_else(|| empty.clone());
        if anything && let Some(states) = search.fork_states.pop() {
            all.extend(states);
        }
        for ((child, fork), states) in children.into_iter().zip(search.fork_states) {
            let mut states = match fork {
                Fork::Everything => empty.clone(),
                _ => states,
            };
            if history.deleted_copies.contains(&(index, group)) {
                states.extend(empty.iter().cloned());
            }
            starts.insert(child, states);
        }
        passed.insert(index, all);
    }
    findings
}

/// All states through which these terms passed; `None` if the search of one of them was given up.
fn any_of(
    passed: &BTreeMap<usize, BTreeSet<State>>,
    parent: u32,
    held: &[u32],
) -> Option<BTreeSet<State>> {
    let mut all = passed.get(&(parent as usize))?.clone();
    for term in held {
        all.extend(passed.get(&(*term as usize))?.iter().cloned());
    }
    Some(all)
}

#[cfg(test)]
mod tests;
