//! Checks what the clients saw, with all that may have changed their keys besides themselves.

use super::World;
use crate::checkers::Invariant;
use crate::checkers::linear::{self, Evictable, Limits, Verdict};
use crate::checkers::primary_terms::NO_TERM;
use crate::history::{Op, Outcome};
use crate::node::Program;
use crate::plan::Durability;
use crate::resharding;
use crate::resp::Reply;
use crate::time::Micros;

impl World<'_> {
    /// Searches for an order that explains the replies.
    pub(super) fn check_history(&self) -> Verdict {
        let plan = self.plan;
        if self.promises_nothing || plan.drops_keys && plan.has_careless_operator() {
            return Verdict::default();
        }
        let evictable = plan.programs.iter().map(evictable).max();
        let mut limits = Limits {
            clock_slack_us: plan.clock_slack_us,
            evictable: evictable.unwrap_or(Evictable::None),
            ..Limits::default()
        };
        let mut history = self.history.clone();
        if plan.clock_slack_us == u64::MAX {
            self.write_pauses.remove_hidden_keys(&mut history);
        }
        let forwards = resharding::forwards(plan);
        match self.flushes() {
            // A node may have any of a slot's keys. Or each shard gets the flush at a time of its own.
            flushes if (plan.moves_keys() || forwards) && !flushes.is_empty() => {
                limits.evictable = Evictable::All;
            }
            flushes => history.ops.extend(flushes),
        }
        if self.has_group() {
            return linear::check(&self.group_history(history), limits);
        }
        if !plan.kind.moves_slots() && !plan.has_group_shards() {
            return linear::check(&history, limits);
        }
        history.ops.extend(self.failed_migrations());
        if plan.durability != Durability::All {
            // What an asynchronous shard may lose is not followed to the next one.
            history.cut_off(self.first_change_of_primary());
        }
        let history = history.as_one_term(&self.shards, forwards);
        let mut verdict = linear::check(&history, limits);
        for found in &mut verdict.violations {
            if found.invariant == Invariant::Linearizability {
                found.invariant = Invariant::OneCopy;
            }
        }
        verdict
    }

    /// The operator's flushes that were not refused, once for each key group.
    fn flushes(&self) -> Vec<Op> {
        let mut all = Vec::new();
        for mut op in self.operator.flushes.iter().cloned() {
            // A stranger may have answered. And where slots move, it is not known which of them the node had.
            let is_certain = !self.plan.kind.moves_slots()
                && self.history.stamps[op.stamp as usize].term != NO_TERM;
            match op.outcome {
                Outcome::Refused(_) => continue,
                _ if is_certain => {}
                _ => op.outcome = Outcome::Unknown,
            }
            all.extend((0..self.plan.groups).map(|group| Op {
                group,
                ..op.clone()
            }));
        }
        all
    }

    /// The `MIGRATE` commands that have failed. They count as answered: a stray copy need not show, so an order without one
    /// explains no more.
    fn failed_migrations(&self) -> impl Iterator<Item = Op> {
        let all = self.apps.iter().flat_map(|app| app.failed_migrations());
        all.map(|op| Op {
            ended: Some(self.history.due(op)),
            outcome: Outcome::Done(vec![Reply::ok(); op.cmds.len()]),
            ..op.clone()
        })
    }

    /// When the first term began that is not one of the first primaries'.
    fn first_change_of_primary(&self) -> Micros {
        let later = self.history.terms.get(usize::from(resharding::SHARDS));
        later.map_or(Micros::MAX, |term| term.start)
    }
}

fn evictable(program: &Program) -> Evictable {
    let has_limit = program.directive("maxmemory").is_some();
    match program.directive("maxmemory-policy").filter(|_| has_limit) {
        Some(policy) if policy.starts_with("allkeys") => Evictable::All,
        Some(policy) if policy.starts_with("volatile") => Evictable::Volatile,
        _ => Evictable::None,
    }
}
