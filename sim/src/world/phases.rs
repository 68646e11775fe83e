//! The phases after chaos: requests must be answered, nodes agree, and data survive an orderly restart.
//!
//! ```text
//! Core       some nodes stay away; the others must serve every key                         (L1)
//! Repair     instead, after blunders: see `repair`; in a cluster, Rebuild follows           (L2)
//! Audit      all nodes are healed; every key group is read until it was answered once      (L3)
//! Converge   replicas catch up, and slot maps agree                                        (L2, R1, C2, C5)
//! Restart    all nodes are shut down gracefully, and come back with the same data          (D3)
//! ```
//!
//! A [short](Kind::is_short) world has only the audit.

use super::{Event, Phase, World};
use crate::checkers::cluster::Cluster;
use crate::checkers::{Invariant, Violation};
use crate::client::Client;
use crate::faults::Fault;
use crate::node::Node;
use crate::plan::Kind;
use crate::probe::Standing;
use crate::scenario::name;
use crate::story::What;
use crate::time::{MS, Micros, SEC};
use std::collections::BTreeSet;

/// How long after the faults a node may still be loading with `key-load-delay`: 12,000 commands at the longest delay.
const SLOW_LOAD_US: Micros = 600 * SEC;

impl World<'_> {
    /// Ends chaos: all faults end, except for the nodes that stay away in the phase `Core`.
    pub(super) fn heal(&mut self) {
        let now = self.now;
        (0..self.nodes.len() as u16).for_each(|id| self.remove_stranger(id));
        self.kept_away = self.choose_kept_away();
        for client in &mut self.clients {
            client.stop();
        }
        self.net.heal(now);
        let core = (0..self.nodes.len() as u16).filter(|id| !self.kept_away.contains(id));
        let core: Vec<u16> = core.collect();
        for &id in &core {
            self.heal_node(id);
        }
        if self.has_group() {
            self.operator.forget();
        } else if self.plan.kind.has_operator() {
            // Lost or reordered commands may have left servers that replicate from each other in a circle.
            self.operator.forget();
            if self.kept_away.contains(&self.intended_primary) {
                self.intended_primary = core[self.plan.seed as usize % core.len()];
            }
            self.promote(self.intended_primary);
        }
        if self.plan.has_careless_operator() && self.plan.kind == Kind::Sentinel {
            // (Its servers have rewritten their configuration.)
            self.restart_all();
        } else if self.plan.has_careless_operator() {
            self.enter(Phase::Repair);
        } else if self.kept_away.is_empty() {
            self.enter(Phase::Audit);
        } else {
            self.enter(Phase::Core);
            self.isolate(true);
        }
        self.update_reachability_of_all();
        self.queue.push(now + self.rest_us(), Event::CheckPhase);
    }

    /// How long the nodes are left alone after the faults.
    fn rest_us(&self) -> Micros {
        if self.plan.kind.is_short() { 0 } else { SEC }
    }

    fn restart_all(&mut self) {
        self.enter(Phase::Restart);
        (0..self.nodes.len() as u16).for_each(|node| self.terminate(node));
    }

    fn heal_node(&mut self, id: u16) {
        let now = self.now;
        let node = &mut self.nodes[usize::from(id)];
        *node.disk.faults() = Default::default();
        node.clock.heal();
        node.slowness = 1;
        node.refuse_room(0);
        node.bus_fault = None;
        node.paused_until = now;
        node.dies_after = None;
        if !node.running() {
            self.boot(id);
        }
        self.schedule_node(id);
    }

    /// Chooses the nodes that stay away while the others must serve: those that are down, as long as a majority of the
    /// primaries is left, and an up-to-date replica of each missing one. If all nodes run, one that is not needed is
    /// isolated or killed.
    fn choose_kept_away(&mut self) -> BTreeSet<u16> {
        let all = 0..self.nodes.len() as u16;
        let down: Vec<u16> = all
            .clone()
            .filter(|&id| !self.nodes[usize::from(id)].running())
            .collect();
        match self.plan.kind {
            _ if !self.plan.checks(Invariant::CoreServes) => BTreeSet::new(),
            Kind::Replicated | Kind::VariedReplicated => down
                .into_iter()
                .filter(|&id| id != self.intended_primary)
                .collect(),
            Kind::Group => self.choose_absent_members(),
            Kind::Shards => self.choose_absent_node(),
            // A node with an older `nodes.conf` may need a particular replica to remind it.
            _ if self.marks.of("disk.rolled-back") > 0 => BTreeSet::new(),
            Kind::Cluster | Kind::VariedCluster => {
                // Views differ, and may lack a recent failover: a node counts as an owner if it owns slots in any view.
                let owners: BTreeSet<u16> = self.owners.iter().flatten().copied().collect();
                let mut wanted = down;
                if wanted.is_empty() {
                    // Each seed starts with another node.
                    let turn = (self.plan.seed % self.nodes.len() as u64) as u16;
                    wanted = all.clone().map(|id| (id + turn) % all.end).collect();
                    wanted.retain(|id| owners.contains(id));
                }
                wanted.sort_by_key(|id| !owners.contains(id));
                let running = wanted
                    .iter()
                    .any(|&id| self.nodes[usize::from(id)].running());
                let mut kept_away = BTreeSet::new();
                for id in wanted {
                    if running && !kept_away.is_empty()
                        || !self.can_stay_away(id, &kept_away, &owners)
                    {
                        continue;
                    }
                    // A replica may have been forgotten in the moment of its election: then nobody replaces it.
                    if owners.contains(&id) && self.is_ever_forgotten(id) {
                        self.marks.hit("cluster.forgotten-owner-spared");
                    } else {
                        kept_away.insert(id);
                    }
                }
                kept_away
            }
            _ => BTreeSet::new(),
        }
    }

    fn is_ever_forgotten(&self, id: u16) -> bool {
        let mut faults = self.plan.faults.iter();
        faults.any(|(_, fault)| matches!(fault, Fault::Forget { other, .. } if *other == id))
    }

    fn can_stay_away(&self, id: u16, kept_away: &BTreeSet<u16>, owners: &BTreeSet<u16>) -> bool {
        // Replies may need every replica of its shard.
        if self.nodes[usize::from(id)].program.is_synchronous() {
            return false;
        }
        let mut without = kept_away.clone();
        without.insert(id);
        if !crate::members::leaves_a_known_address(self.plan, &without) {
            return false;
        }
        let keeps_majority = |owners: &BTreeSet<u16>| {
            owners.is_empty() || owners.difference(&without).count() > owners.len() / 2
        };
        // An order may take effect late, and a replica that has left its shard is not elected before it has data again.
        let is_ordered_away = |replica: u16| {
            let mut faults = self.plan.faults.iter();
            self.dismissed.contains_key(&replica) || faults.any(
                |(_, fault)| matches!(fault, Fault::Replicate { node, .. } | Fault::Forget { other: node, .. } if *node == replica),
            )
        };
        // A replica stands if its link was down for at most ten of its node timeouts, when the voters agree after some of theirs.
        let timeouts = &self.cluster.node_timeouts;
        let recent_us = (10 * timeouts.start())
            .saturating_sub(timeouts.end() * 3 / 2)
            .min(8 * SEC);
        let has_heir = |owner: u16| {
            self.followed.iter().any(|(replica, (at, replid))| {
                !without.contains(replica)
                    && !owners.contains(replica) && !is_ordered_away(*replica)
                    && self.nodes[usize::from(*replica)]
                        .standing()
                        .is_some_and(|standing| standing.replid == *replid)
                    && !self.nodes[usize::from(*replica)].shutdown_requested
                    && !self.nodes[usize::from(*replica)].program.is_passive()
                    && at + recent_us > self.now
                    && !self.is_taken_for_empty(*replica, owner)
                    // (It may have been told to follow another primary meanwhile.)
                    && self.nodes[usize::from(*replica)].follows(&self.net) == Some(owner)
                    && self.terms.last_primary(replid, &self.history) == Some(owner)
            })
        };
        // After a takeover that is still to come, the replicas of a shard may not know that their data is the shard's.
        let mut takers = self.operator.waits_for("CLUSTER FAILOVER TAKEOVER");
        if takers.any(|node| self.nodes[usize::from(node)].follows(&self.net) == Some(id)) {
            return false;
        }
        // With a low one, the data of its replicas may be too old by now; or by the time that patient voters agree.
        let factor = self.plan.programs[0].directive("cluster-replica-validity-factor");
        if owners.contains(&id) && (factor.is_some() || *timeouts.end() > 6 * timeouts.start()) {
            return false;
        }
        let lost = without.intersection(owners);
        // (During a failover, all views together have more owners than any one of them.)
        keeps_majority(owners)
            && self.owners.iter().all(keeps_majority)
            && lost.copied().all(has_heir)
    }

    /// Whether voters refuse a replica, because it is at offset 0 and another one of its primary is not.
    fn is_taken_for_empty(&self, replica: u16, primary: u16) -> bool {
        let offset = |node: &Node| node.standing().unwrap_or_default().offset;
        let is_sibling = |node: &Node| {
            let mut members = node.members().into_iter();
            members.any(|one| one.id == name(node.id) && one.follows == Some(name(primary)))
        };
        offset(&self.nodes[usize::from(replica)]) == 0
            && (self.nodes.iter()).any(|node| offset(node) > 0 && is_sibling(node))
    }

    /// Isolates or kills the chosen nodes (`away`), or brings them back.
    fn isolate(&mut self, away: bool) {
        let now = self.now;
        let nodes = self.nodes.len() as u16;
        for id in self.kept_away.clone() {
            let text = if away {
                "stays away while the others must serve"
            } else {
                "may come back"
            };
            self.tell(|| What::Note(id, text.into()));
            self.cluster.suspicion.on_absence(id);
            if away && self.impairs_member(id) {
                continue;
            }
            let kills = self.plan.seed.is_multiple_of(2);
            if away && kills && self.nodes[usize::from(id)].running() {
                let fork = self.fork_at_death(id);
                self.kill(id, true, fork);
            }
            for other in (0..nodes).filter(|&other| other != id) {
                self.net.block(now, id, other, away);
                self.net.block(now, other, id, away);
            }
        }
    }

    /// Brings back the nodes that have stayed away.
    pub(super) fn end_core(&mut self) {
        self.recovered_in = None;
        self.isolate(false);
        for id in std::mem::take(&mut self.kept_away) {
            self.heal_node(id);
        }
        self.update_reachability_of_all();
        self.enter(Phase::Audit);
    }

    /// Checks regularly whether the goal of the phase is reached, from the end of chaos on.
    pub(super) fn check_phase(&mut self) {
        let now = self.now;
        let nodes = 0..self.nodes.len() as u16;
        let late = |node: &Node| {
            let since = node.disk.waiting_since().filter(|_| node.running());
            since.is_some_and(|since| since < self.plan.chaos_until)
        };
        if self.nodes.iter().any(late) {
            // A slow sync that began in chaos is still in progress: the time limit starts after it.
            self.phase_since = now;
        }
        if self.has_group() {
            self.tend_group();
        }
        let reading = matches!(self.phase, Phase::Core | Phase::Audit);
        if reading && self.phase_since + 2 * self.rest_us() > now {
            // Clients finish their operations first.
        } else if reading && self.recovered_in.is_none() {
            self.recovered_in = Some(Micros::MAX);
            // A client must not wait long for nodes that are away: with three of four away, it tries four nodes for
            // each group.
            let timeout = match self.phase {
                Phase::Core => SEC / 2,
                _ => 5 * SEC,
            };
            self.clients[0].audit(now, 0..self.plan.groups, timeout);
            self.queue.push(now, Event::Client { client: 0 });
        } else if !self.group_has_written() {
            // Reads alone show too little.
        } else if self.phase == Phase::Core
            && self.clients[0].audited()
            && self.clients.iter().all(Client::idle)
        {
            self.core_served_in = Some(now - self.phase_since);
            self.marks.hit("core.served");
            self.end_core();
        } else if self.phase == Phase::Audit
            && self.clients[0].audited()
            && self.clients.iter().all(Client::idle)
        {
            self.recovered_in = Some(now - self.phase_since);
            self.enter(match self.plan.kind.is_short() {
                true => Phase::Over,
                false => Phase::Converge,
            });
        }
        let is_rebuilt = self.plan.drops_keys || self.phase == Phase::Repair;
        if self.plan.has_careless_operator() && is_rebuilt {
            self.repair();
        } else if (now - self.plan.chaos_until).is_multiple_of(3 * SEC) {
            self.repair_membership();
        }
        // (A synchronous primary answers nobody without its replicas, and these replicas nobody without a primary.)
        let serves_stale_data = self.plan.programs[0]
            .directive("replica-serve-stale-data")
            .is_none();
        let needs_links = self.phase == Phase::Converge
            || reading && (self.plan.kind.is_synchronous() || !serves_stale_data);
        // (Pauses in a row may have outlasted the orders of the repair.)
        let may_follow = self.plan.has_careless_operator() && self.plan.layout.is_none();
        if needs_links
            && (self.plan.kind.has_operator() || may_follow)
            && (now - self.phase_since) % (10 * SEC) >= 10 * SEC - 100 * MS
        {
            if !serves_stale_data {
                // As in Redis, a server whose target has died in a `FAILOVER` obeys no `REPLICAOF` until then.
                nodes
                    .clone()
                    .for_each(|node| self.operate(node, "FAILOVER ABORT".into()));
            }
            // A server that restarted late follows the primary of its configuration file, which may close a circle.
            self.promote(self.intended_primary);
        }
        if self.phase == Phase::Converge && self.converged() {
            self.restart_all();
        } else if self.phase == Phase::Restart {
            let up = |node: &Node| match node.standing() {
                Some(standing) => !standing.loading,
                None => node.is_sentinel() && node.running(),
            };
            let back = self.restarted.is_empty()
                && self.shutting_down.is_empty()
                && self.nodes.iter().all(up)
                && (!self.has_group() || self.group_is_complete());
            if back {
                self.enter(Phase::Over);
            } else if (now - self.phase_since) % (5 * SEC) < 100 * MS {
                // After a disk error, a node aborts its shutdown until it has rewritten its files.
                self.shutting_down
                    .clone()
                    .into_keys()
                    .for_each(|node| self.terminate(node));
            }
        }
        if now < self.plan.chaos_until + SLOW_LOAD_US && self.nodes.iter().any(Node::loads_slowly) {
            self.slow_load_at = now;
        }
        let limit = match self.phase {
            Phase::Core if self.plan.layout.is_none() => 45 * SEC,
            // 15 node timeouts for contested elections, and time for clients to find the new primaries.
            Phase::Core => 15 * self.cluster.node_timeouts.end() + 15 * SEC,
            _ => self.plan.recovery_us,
        };
        if self.phase_since + limit < self.slow_load_at {
            self.marks.hit("phase.outlasted-by-load");
        }
        if self.phase_since.max(self.slow_load_at) + limit < now && self.phase != Phase::Over {
            let text = format!(
                "{} s after the end of all faults the phase {:?} is not over{}",
                (now - self.phase_since) / SEC,
                self.phase,
                self.waiting_for()
            );
            let invariant = match self.phase {
                Phase::Core => Invariant::CoreServes,
                Phase::Audit => Invariant::RequestsEnd,
                Phase::Converge => self.divergence(),
                _ => Invariant::Convergence,
            };
            self.violations.push(Violation::new(invariant, now, text));
            self.phase = Phase::Over;
        }
        self.queue.push(now + 100 * MS, Event::CheckPhase);
    }

    pub(super) fn converged(&mut self) -> bool {
        let standings: Vec<Standing> = self.nodes.iter().filter_map(Node::standing).collect();
        let all = standings.len() == usize::from(self.plan.servers());
        if !all || standings.iter().any(|standing| standing.loading) {
            return false;
        }
        let position = |standing: &Standing| (standing.replid, standing.offset);
        let primaries: Vec<_> = standings
            .iter()
            .filter(|standing| standing.primary)
            .map(position)
            .collect();
        let replicas = standings.iter().filter(|standing| !standing.primary);
        let followed = match self.has_group() {
            true => self.group_is_complete(),
            false => {
                (replicas.clone()).all(|one| one.link_up && primaries.contains(&position(one)))
            }
        };
        let views: Vec<_> = self.nodes.iter().filter_map(Node::cluster).collect();
        if !self.sentinels_agree() || !self.apps_are_served() {
            return false;
        }
        if !followed || (!views.is_empty() && !Cluster::converged(&views)) {
            return false;
        }
        if !views.is_empty() && !self.definitions_agree() {
            return false;
        }
        // A cluster has no chains of replicas.
        let follows = |id: u16| self.nodes.get(usize::from(id))?.follows(&self.net);
        if !views.is_empty()
            && self
                .nodes
                .iter()
                .any(|node| node.follows(&self.net).and_then(follows).is_some())
        {
            return false;
        }
        // (The clients have read only the slots of their keys.)
        let is_stuck = |node: &Node| {
            node.lacks_quorum() && self.owners[usize::from(node.id)].contains(&node.id)
        };
        if self.nodes.iter().any(is_stuck) {
            return false;
        }
        // (Nodes that end a collision of epochs at the same moment collide once more.)
        let checks = |invariant| self.plan.checks(invariant);
        if checks(Invariant::DistinctEpochs) && Cluster::collision(&views).is_some()
            || checks(Invariant::KeysInPlace) && !self.unfinished_moves().is_empty()
        {
            return false;
        }
        for id in 0..self.nodes.len() as u16 {
            let node = &self.nodes[usize::from(id)];
            if let (Some(standing), Some(dump)) = (node.standing(), node.content()) {
                self.violations
                    .extend(self.replication.sample(id, self.now, &standing, &dump));
            }
        }
        true
    }

    /// Whether all nodes of a cluster have the same indexes. After blunders, they may have no way to tell each other.
    fn definitions_agree(&self) -> bool {
        let servers = &self.nodes[..usize::from(self.plan.servers())];
        let all = Vec::from_iter(servers.iter().filter_map(Node::definitions));
        self.plan.has_careless_operator() || all.windows(2).all(|pair| pair[0] == pair[1])
    }

    /// Whether every Sentinel names the only primary, if there are Sentinels.
    fn sentinels_agree(&self) -> bool {
        let (servers, sentinels) = self.nodes.split_at(usize::from(self.plan.servers()));
        let primary = |node: &&Node| node.standing().is_some_and(|standing| standing.primary);
        let primaries: Vec<u16> = servers.iter().filter(primary).map(|node| node.id).collect();
        let named = |node: &Node| node.named_primary().is_some_and(|id| primaries == [id]);
        sentinels.iter().all(named)
    }

    /// Why the nodes have not converged.
    fn divergence(&self) -> Invariant {
        let views: Vec<_> = self.nodes.iter().filter_map(Node::cluster).collect();
        if views.windows(2).any(|pair| pair[0].slots != pair[1].slots) {
            Invariant::SlotAgreement
        } else if Cluster::collision(&views).is_some() {
            Invariant::DistinctEpochs
        } else if !self.unfinished_moves().is_empty() {
            Invariant::KeysInPlace
        } else if !self.apps_are_served() {
            Invariant::RequestsEnd
        } else {
            Invariant::Convergence
        }
    }

    pub(super) fn enter(&mut self, phase: Phase) {
        self.tell(|| What::Phase(format!("{phase:?}")));
        self.phase = phase;
        self.phase_since = self.now;
    }
}
