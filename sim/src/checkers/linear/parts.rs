//! Divides a key group into parts whose states are independent of each other.
//!
//! Operations with unknown outcomes multiply the states of a group, also if they are on different keys. So a group that has too many
//! is searched part by part. An order that explains the group explains each part, so a part without one is a violation. But the
//! parts do not show whether a transaction was whole across them, nor whether a crash has lost only from the end.

use crate::history::{Op, Outcome, Shape};
use crate::model::{Argv, is_flush, keys_of};
use std::collections::BTreeSet;

/// Some keys of a group.
pub(super) type Part<'a> = BTreeSet<&'a [u8]>;

/// The smallest parts such that no command has keys of two. A watched key counts as one of the first command.
pub(super) fn divide<'a>(ops: &[&'a Op]) -> Vec<Part<'a>> {
    let mut links = BTreeSet::new();
    for op in ops {
        let commands = op.cmds.iter().filter(|argv| !is_flush(&argv[0]));
        links.extend(commands.map(|argv| keys_of(argv)));
        if let Shape::Guarded { key, .. } = &op.shape {
            links.insert(vec![key, &op.cmds[0][1]]);
        }
    }
    let mut parts: Vec<Part<'a>> = Vec::new();
    for keys in links.into_iter().map(Part::from_iter) {
        let linked = parts.extract_if(.., |part| !part.is_disjoint(&keys));
        let joined = &linked.flatten().collect() | &keys;
        parts.push(joined);
    }
    parts
}

/// The commands of an operation that concern a part, with their indexes.
pub(super) fn commands<'a>(op: &'a Op, part: &Part<'_>) -> impl Iterator<Item = (usize, &'a Argv)> {
    let all = op.cmds.iter().enumerate();
    all.filter(|(_, argv)| is_flush(&argv[0]) || part.contains(&argv[1][..]))
}

/// An operation that has only these commands, if there are any.
pub(super) fn project(op: &Op, part: &Part<'_>) -> Option<Op> {
    let kept = Vec::from_iter(commands(op, part).map(|(index, _)| index));
    (!kept.is_empty()).then(|| Op {
        cmds: kept.iter().map(|index| op.cmds[*index].clone()).collect(),
        shape: match &op.shape {
            Shape::Guarded { key, .. } if !part.contains(&key[..]) => Shape::Transaction,
            shape => shape.clone(),
        },
        outcome: match &op.outcome {
            Outcome::Done(replies) => {
                Outcome::Done(kept.iter().map(|index| replies[*index].clone()).collect())
            }
            other => other.clone(),
        },
        ..*op
    })
}
