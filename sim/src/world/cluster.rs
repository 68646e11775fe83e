//! Shows the checkers of a cluster what its nodes send, and their views when these change.

use super::World;
use super::refusals::PAUSE_US;
use crate::bus::{self, Packet};
use crate::checkers::bans::Bans;
use crate::checkers::candidacy::Candidacy;
use crate::checkers::cluster::Cluster;
use crate::checkers::descent::Descent;
use crate::checkers::elections::Elections;
use crate::checkers::mandates::{Mandate, Mandates};
use crate::checkers::ownership::Ownership;
use crate::checkers::refusals::Reason;
use crate::checkers::saved_epochs::SavedEpochs;
use crate::checkers::suspicion::Suspicion;
use crate::checkers::voters::{Knowledge, Voters};
use crate::checkers::{Invariant, Violation};
use crate::node::{Node, Program};
use crate::plan::Plan;
use crate::probe::{ClusterProbe, MemberProbe, Standing};
use crate::scenario::number;
use crate::time::{Micros, SEC};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

/// A little more than the time for which a replica follows an order to take over.
const ORDER_US: Micros = 6 * SEC;

/// The checkers of a cluster.
pub(super) struct ClusterCheckers {
    pub bans: Bans,
    pub bus: bus::Reader,
    pub node_timeouts: RangeInclusive<Micros>,
    pub mandates: Mandates,
    pub ownership: Ownership,
    pub saved: SavedEpochs,
    pub suspicion: Suspicion,
    epochs: Cluster,
    elections: Elections,
    voters: Voters,
    descent: Descent,
    /// For each running node.
    candidacies: BTreeMap<u16, Candidacy>,
    /// Some node may have taken an epoch without an election, and so another node's: C1 does not hold.
    has_unelected_epochs: bool,
    /// The last view of each running node.
    views: BTreeMap<u16, View>,
}

struct View {
    key: ViewKey,
    probe: ClusterProbe,
    members: Vec<MemberProbe>,
    /// The nodes that own slots.
    owners: BTreeSet<u16>,
    /// The members, but for those that it has only begun to meet.
    known: BTreeSet<u16>,
}

/// A view is read again when this changes.
#[derive(PartialEq)]
struct ViewKey {
    version: u64,
    replid: [u8; 40],
    /// The node's role in replication, which follows that in the view once this is saved.
    is_primary: bool,
    /// (Reading `nodes.conf` makes no new version.)
    is_loading: bool,
}

impl View {
    fn of(node: &Node, key: ViewKey) -> View {
        let (probe, members) = (node.cluster().unwrap_or_default(), node.members());
        let owners = probe.slots.iter().filter_map(|(.., owner)| number(owner));
        let known = members.iter().filter_map(|member| number(&member.id));
        View {
            key,
            owners: owners.collect(),
            known: known.collect(),
            probe,
            members,
        }
    }

    /// Whether it knows no other node.
    fn is_alone(&self) -> bool {
        self.known.len() <= 1
    }

    fn own_slots(&self) -> Vec<(u16, u16)> {
        let own = self
            .probe
            .slots
            .iter()
            .filter(|(.., owner)| *owner == self.probe.my_id);
        own.map(|(first, last, _)| (*first, *last)).collect()
    }

    fn me(&self) -> Option<&MemberProbe> {
        (self.members.iter()).find(|member| member.id == self.probe.my_id)
    }

    fn knowledge(&self) -> Knowledge<'_> {
        (&self.probe, &self.members)
    }

    fn has_failed(&self, id: &str) -> bool {
        (self.members.iter()).any(|member| member.failed && member.id == id)
    }

    /// Whether each slot has an owner that has not failed.
    fn covers_slots(&self) -> bool {
        let working = (self.probe.slots.iter()).filter(|(.., owner)| !self.has_failed(owner));
        working
            .map(|(first, last, _)| last - first + 1)
            .sum::<u16>()
            == 16384
    }
}

impl ClusterCheckers {
    pub(crate) fn new(plan: &Plan) -> ClusterCheckers {
        ClusterCheckers {
            bans: Bans::default(),
            bus: bus::Reader::default(),
            mandates: Mandates::default(),
            ownership: Ownership::default(),
            suspicion: Suspicion::new(plan.servers(), *plan.node_timeouts().start()),
            node_timeouts: plan.node_timeouts(),
            epochs: Cluster::default(),
            saved: SavedEpochs::default(),
            elections: Elections::default(),
            voters: Voters::new(plan.kind.moves_slots()),
            descent: Descent::default(),
            candidacies: BTreeMap::new(),
            has_unelected_epochs: plan.kind.moves_slots(),
            views: BTreeMap::new(),
        }
    }

    /// Of the running nodes that claim this slot, the one with the highest epoch.
    pub(crate) fn newest_owner(&self, slot: u16) -> Option<u16> {
        let has_slot = |(first, last): (u16, u16)| (first..=last).contains(&slot);
        (self.views.iter())
            .filter(|(_, view)| view.own_slots().into_iter().any(has_slot))
            .max_by_key(|(_, view)| view.probe.config_epoch)
            .map(|(id, _)| *id)
    }

    /// The node has got an older `nodes.conf`: it has forgotten epochs and votes, and may use them again.
    pub(crate) fn on_rollback(&mut self, node: u16) {
        self.epochs.on_rollback(node);
        self.has_unelected_epochs = true;
    }

    /// The node's process ended.
    pub(crate) fn gone(&mut self, node: u16) {
        self.bans.gone(node);
        self.mandates.gone(node);
        self.suspicion.on_absence(node);
        self.epochs.gone(node);
        self.candidacies.remove(&node);
        self.views.remove(&node);
    }
}

impl World<'_> {
    /// Checks a packet that a node has sent on the bus.
    pub(super) fn check_packet(&mut self, id: u16, peer: u16, packet: &Packet) {
        let cluster = &mut self.cluster;
        cluster.mandates.on_packet(id, packet);
        let is_primary = cluster
            .views
            .get(&id)
            .is_some_and(|view| view.probe.primary);
        cluster.elections.on_packet(id, is_primary, peer, packet);
        self.violations
            .extend(cluster.epochs.on_packet(id, peer, self.now, packet));
        let known = cluster.views.get(&peer).map(View::knowledge);
        self.violations.extend(
            cluster
                .voters
                .on_packet([id, peer], self.now, packet, known),
        );
        let file = || saved_conf(&self.nodes[usize::from(id)]);
        self.violations.extend(
            cluster
                .saved
                .on_packet(id, self.now, packet, is_primary, file),
        );
        // (Where all links are narrow, a ping may wait behind a snapshot for any time.)
        if let Some(failed) = packet.failed.as_deref().and_then(number)
            && self.plan.net.link.bandwidth == 0
        {
            self.marks.hit("cluster.failure-judged");
            self.violations
                .extend(cluster.suspicion.judge(id, self.now, failed));
        }
    }

    /// Checks a node's view of the cluster, if it has changed.
    pub(super) fn check_view(&mut self, id: u16) {
        let node = &self.nodes[usize::from(id)];
        let Some(version) = node.cluster_version() else {
            return;
        };
        let standing = node.standing().unwrap_or_default();
        let candidacy = self.cluster.candidacies.entry(id).or_default();
        candidacy.set_unlinked(
            node.last_turn(self.now).end,
            !standing.primary && !standing.link_up,
        );
        let key = ViewKey {
            version,
            replid: standing.replid,
            is_primary: standing.primary,
            is_loading: standing.loading,
        };
        if self
            .cluster
            .views
            .get(&id)
            .is_some_and(|view| view.key == key)
        {
            return;
        }
        let view = View::of(node, key);
        let primary = view.me().and_then(|me| me.follows.as_deref());
        let failed = primary.filter(|id| view.has_failed(id)).and_then(number);
        if let Some(primary) = primary.and_then(number)
            && self.plan.has_group_shards()
            && self.shards.on_follow(self.now, id, primary)
        {
            self.marks.hit("group.member-moved");
        }
        candidacy.on_view(self.now, failed, rank(self.plan, node, &view.members));
        self.cluster.voters.on_view(id, view.knowledge());
        if node
            .program
            .directive("cluster-require-full-coverage")
            .is_none()
        {
            let (reason, holds) = (
                Reason::UncoveredSlots,
                !standing.loading && !view.covers_slots(),
            );
            self.refusals.times.set(id, reason, self.now, holds);
        }
        // (Its role in replication does not change while its new primary has no address. And nobody replaces a node that
        // is alone, as after a reset.)
        if !standing.loading && (!view.probe.primary || view.is_alone()) {
            self.refusals.times.end(id, Reason::Rejoining, self.now);
        }
        let is_reset = |before: &mut View| !before.is_alone() && view.is_alone();
        let mut before = self.cluster.views.remove(&id);
        if let Some(before) = before.take_if(is_reset) {
            self.marks.hit("cluster.reset");
            if view.members.len() > 1 {
                self.marks.hit("cluster.reset-and-met");
            }
            self.terms.on_data_deleted(&mut self.history, id);
            self.cluster.bans.gone(id);
            self.cluster.epochs.on_reset(id);
            self.followed.remove(&id);
            // The order has reached it after its election, and it had no keys to refuse it for.
            self.promises_nothing |= before.probe.primary && !before.own_slots().is_empty();
        }
        if let Some(before) = before {
            let returned = self
                .cluster
                .bans
                .observe(id, self.now, &before.known, &view.known);
            self.violations.extend(returned);
            if !before.probe.primary && view.probe.primary {
                self.check_promotion(id, &standing, &before, &view);
            }
            // (A group's leader asks for the slots afterwards.)
            let is_promoted = !before.key.is_primary && standing.primary;
            if is_promoted && !view.is_alone() && !self.plan.has_group_shards() {
                let file = || saved_conf(&self.nodes[usize::from(id)]);
                self.violations
                    .extend(self.cluster.saved.on_promotion(id, self.now, file));
            }
            // A replica that is sent to another primary and back may not know that its data is still the shard's.
            if before.me().map(|me| &me.follows) != view.me().map(|me| &me.follows) {
                self.followed.remove(&id);
                let follows = |view: &View| number(view.me()?.follows.as_ref()?);
                let source = self.terms.last_primary(&standing.replid, &self.history);
                if follows(&before).is_some() && source.is_some() && follows(&view) == source {
                    self.marks.hit("cluster.replica-sent-back");
                }
            }
        }
        if !self.cluster.has_unelected_epochs {
            self.violations
                .extend(self.cluster.epochs.observe(id, self.now, &view.probe));
        }
        let own_slots = view.own_slots();
        if !view.probe.primary && !own_slots.is_empty() {
            let text = format!("n{id} is a replica, and has the slots {own_slots:?}");
            (self.violations).push(Violation::new(Invariant::OwnerServes, self.now, text));
        }
        self.cluster.descent.observe(&standing, &own_slots);
        self.cluster.ownership.observe(id, self.now, own_slots);
        self.cluster.suspicion.on_view(&view.owners);
        // (A node that is loading may not have read its map yet.)
        if !standing.loading {
            self.owners[usize::from(id)].clone_from(&view.owners);
        }
        self.cluster.views.insert(id, view);
        self.update_reachability(id);
    }

    /// Checks a node that has begun an election in its last turn.
    pub(super) fn check_candidacy(&mut self, id: u16) {
        if self.plan.has_group_shards() {
            return;
        }
        let node = &self.nodes[usize::from(id)];
        let (program, turn) = (&node.program, node.last_turn(self.now));
        let is_ordered =
            (self.cluster.mandates.ordered_at(id)).is_some_and(|at| turn.start < at + ORDER_US);
        if !is_ordered && program.is_passive() {
            let text = format!("n{id} stands although it has cluster-replica-no-failover");
            return (self.violations).push(Violation::new(Invariant::Candidacy, self.now, text));
        }
        if is_ordered {
            return;
        }
        let factor = program.directive("cluster-replica-validity-factor");
        let factor: u64 = factor.and_then(|factor| factor.parse().ok()).unwrap_or(10);
        // The period of pings, and the time until the failure was agreed, do not count.
        let max_age = SEC + (factor + 1) * self.cluster.node_timeouts.end();
        if let Some(candidacy) = self.cluster.candidacies.get(&id) {
            let rank = rank(self.plan, node, &node.members());
            self.violations
                .extend(candidacy.judge(id, turn.end, rank, max_age));
        }
    }

    fn check_promotion(&mut self, id: u16, standing: &Standing, before: &View, after: &View) {
        let (now, cluster) = (self.now, &mut self.cluster);
        // (A collision may have raised the new epoch already.)
        let lowest = after.probe.config_epoch.min(before.probe.config_epoch + 1);
        cluster.saved.on_victory(id, lowest);
        let mandate = cluster.mandates.take(id);
        let pause = match mandate {
            Mandate::Coordinated(since) => Some(since..since + PAUSE_US),
            _ => None,
        };
        self.terms.on_promotion(id, pause);
        self.terms.end_pause(&mut self.history, id, now);
        self.marks.hit(match mandate {
            Mandate::Automatic => "promotion.automatic",
            Mandate::Coordinated(_) => "promotion.coordinated",
            Mandate::Forced => "promotion.forced",
            Mandate::Takeover => "promotion.takeover",
        });
        if mandate == Mandate::Takeover {
            cluster.has_unelected_epochs = true;
            return;
        }
        let primaries = before.owners.len().min(after.owners.len());
        let epoch = after.probe.config_epoch;
        self.violations
            .extend(cluster.elections.judge(id, now, epoch, primaries));
        if mandate == Mandate::Automatic {
            self.violations
                .extend(cluster.descent.judge(id, now, standing, &after.own_slots()));
        }
    }
}

/// How many siblings of a replica, of those that may stand, have told it of newer data than its own.
fn rank(plan: &Plan, node: &Node, members: &[MemberProbe]) -> u64 {
    let is_me = |member: &&MemberProbe| number(&member.id) == Some(node.id);
    let primary = members.iter().find(is_me).map(|me| &me.follows);
    let offset = node.standing().unwrap_or_default().offset;
    let is_passive = |member: &MemberProbe| {
        let program = number(&member.id).and_then(|id| plan.programs.get(usize::from(id)));
        program.is_some_and(Program::is_passive)
    };
    let others = (members.iter()).filter(|member| !is_me(member) && !is_passive(member));
    others
        .filter(|other| Some(&other.follows) == primary && other.offset > offset)
        .count() as u64
}

/// The `nodes.conf` that a node would find after a power failure.
fn saved_conf(node: &Node) -> Vec<u8> {
    node.disk
        .durable_image()
        .remove("nodes.conf")
        .unwrap_or_default()
}
