//! Names the invariant that a history without an explanation breaks: the one without which it could be explained.

use super::{Finding, Limits, search_terms};
use crate::checkers::Invariant;
use crate::history::{Fork, History, Op, Outcome, Shape};

/// The invariant that is broken, for a group whose operations in `term` no order explains.
pub(super) fn broken(history: &History, limits: Limits, ops: &[&Op], term: usize) -> Invariant {
    let with = |ops: Vec<Op>| History {
        ops,
        terms: history.terms[..=term].to_vec(),
        stamps: history.stamps.clone(),
        server_closed: history.server_closed.clone(),
        deleted_copies: history.deleted_copies.clone(),
    };
    let limits = Limits {
        configurations: 3 * limits.configurations,
        starts: 10 * limits.starts,
        ..limits
    };
    // Operations of later terms would count as unanswered.
    let is_early = |op: &&Op| {
        history
            .executed_in(op)
            .is_none_or(|executed| executed <= term)
    };
    let ops: Vec<Op> = ops.iter().copied().filter(is_early).cloned().collect();
    let is_explained = |history: &History, limits| {
        matches!(
            search_terms(history, limits, &Vec::from_iter(&history.ops)).get(&term),
            Some(Finding::Explained)
        )
    };

    if let Some(invariant) = loss(history, term) {
        let mut forgetful = with(ops.clone());
        for (_, fork) in forgetful.terms.iter_mut().flat_map(|term| &mut term.parent) {
            *fork = Fork::Anything;
        }
        // Each term may now begin in any state of all before it.
        let limits = Limits {
            configurations: 10 * limits.configurations,
            starts: 10 * limits.starts,
            ..limits
        };
        if is_explained(&forgetful, limits) {
            return invariant;
        }
    }
    let timeless = Limits {
        clock_slack_us: u64::MAX,
        ..limits
    };
    if is_explained(&with(ops.clone()), timeless) {
        return Invariant::Expiry;
    }
    // Few transactions are unanswered or guarded, so that this search is shorter than the next.
    let is_doubtful = |op: &Op| {
        matches!(op.shape, Shape::Guarded { .. }) || !matches!(op.outcome, Outcome::Done(_))
    };
    if is_explained(&with(split(&ops, is_doubtful)), limits)
        || is_explained(&with(split(&ops, |_| true)), limits)
    {
        return Invariant::Atomicity;
    }
    Invariant::Linearizability
}

/// The invariant that limits what a term may lose of its parent's data.
fn loss(history: &History, term: usize) -> Option<Invariant> {
    let term = &history.terms[term];
    Some(match term.parent? {
        (_, Fork::Handover { .. }) => Invariant::LosslessHandover,
        (parent, _) if history.terms[parent as usize].node == term.node => Invariant::Durability,
        _ => Invariant::FailoverLoss,
    })
}

/// The operations, with each command of the chosen ones as an operation of its own.
fn split(ops: &[Op], is_chosen: impl Fn(&Op) -> bool) -> Vec<Op> {
    let mut parts = Vec::new();
    for op in ops {
        if op.shape == Shape::Single || !is_chosen(op) {
            parts.push(op.clone());
            continue;
        }
        parts.extend(op.cmds.iter().enumerate().map(|(index, argv)| Op {
            cmds: vec![argv.clone()],
            // (A command does not block in a transaction, and a script changes some replies.)
            shape: match op.shape {
                Shape::Script => Shape::Script,
                _ => Shape::Transaction,
            },
            outcome: match &op.outcome {
                Outcome::Done(replies) => Outcome::Done(vec![replies[index].clone()]),
                other => other.clone(),
            },
            ..op.clone()
        }));
    }
    parts
}
