//! Runs the applications, and checks that none stays blocked without a reason.

use super::{Event, World};
use crate::apps::{self, Application, Job, QUEUE};
use crate::node::Node;
use reprise_engine::cluster::slot_of;

impl World<'_> {
    /// Calls an application.
    pub(super) fn with_app(
        &mut self,
        id: u16,
        act: impl FnOnce(&mut dyn Application, &mut apps::Context<'_>),
    ) {
        let app = &mut self.apps[usize::from(id)];
        let before = app.wake_at();
        let mut env = apps::Context {
            now: self.now,
            net: &mut self.net,
            nodes: &self.nodes,
            history: &self.history,
            terms: &self.terms,
            copies: &self.copies,
            has_lost_majority: self.group.losses.excessive_since.is_some(),
            marks: &mut self.marks,
            violations: &mut self.violations,
        };
        act(app.as_mut(), &mut env);
        if let Some(at) = app.wake_at().filter(|_| app.wake_at() != before) {
            self.queue.push(at, Event::App { app: id });
        }
    }

    /// Whether the requests of all applications have ended, except those that rightly block for ever (L3).
    pub(super) fn apps_are_served(&self) -> bool {
        // (After blunders, the nodes between which a slot was moving may be gone.)
        let is_excused = |job| job == Job::MoveSlots && self.plan.has_careless_operator();
        let apps = self.apps.iter().zip(&self.plan.apps);
        let mut waiting =
            apps.filter_map(|(app, own)| app.waits_for().filter(|_| !is_excused(own.job)));
        let forwards = crate::resharding::forwards(self.plan);
        waiting.all(|(asked, for_ever)| {
            // (A forwarded command goes on waiting after the operator has undone such a blunder.)
            let mut blunders = self.plan.blunders.iter();
            let forwards = forwards
                || blunders
                    .any(|one| one.node == asked && one.line.contains("cluster-forward yes"));
            let mut nodes = self
                .nodes
                .iter()
                .filter(|node| forwards || node.id == asked);
            for_ever && nodes.any(has_empty_queue)
        })
    }
}

/// Whether this is the node that would get the queue's next number, and it has none.
fn has_empty_queue(node: &Node) -> bool {
    let is_empty = |keys: Vec<crate::probe::DumpedKey>| {
        !keys
            .iter()
            .any(|key| key.db == 0 && key.key == QUEUE.as_bytes())
    };
    node.owns(slot_of(QUEUE.as_bytes()))
        && node.standing().is_some_and(|standing| standing.primary)
        && node.dump().is_some_and(is_empty)
}
