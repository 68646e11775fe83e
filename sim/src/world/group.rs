//! Follows a group: checks its members after each turn, aims faults at them, and counts what they have lost.

use super::{Event, Phase, World};
use crate::checkers::consensus::{Breach, Consensus};
use crate::checkers::hangs::Hangs;
use crate::checkers::losses::Losses;
use crate::checkers::{Invariant, Violation};
use crate::faults::{Fault, Order};
use crate::group;
use crate::history::{Fork, History};
use crate::node::{Node, PORT, Program, ip};
use crate::plan::Durability;
use crate::probe::GroupProbe;
use crate::time::Micros;
use std::collections::{BTreeMap, BTreeSet};

const MAX_ELECTIONS: u32 = 7;

/// The directives that declare a group: outside a cluster, and in one.
const DECLARING: [&str; 2] = ["group", "group-shards"];

/// What the world knows of its group.
#[derive(Default)]
pub(super) struct GroupState {
    pub losses: Losses,
    pub hangs: Hangs,
    consensus: Consensus,
    /// The nodes whose link to a leader was up after their last turn.
    linked: BTreeSet<u16>,
    /// When each node has last read from another server, by its own monotonic clock. Kept only in short worlds.
    heard_us: BTreeMap<u16, u64>,
    /// The position of each node at its last backup.
    backed_up: BTreeMap<u16, [u64; 4]>,
    /// For each node: how it was last seen, unless it has lost its data since.
    members: BTreeMap<u16, GroupProbe>,
    /// The nodes whose present process has not been seen yet, and since when each has been down.
    stopped: BTreeMap<u16, Micros>,
    /// When each node was first seen with the group deciding its role.
    active_since: BTreeMap<u16, Micros>,
    /// The groups that have had a leader.
    founded: BTreeSet<u64>,
    /// When a leader was last seen serving.
    pub served_at: Option<Micros>,
    /// When a server that may be needed was last seen shutting down, or in a slow sync of an earlier phase.
    pub unready_at: Micros,
    /// How many members have taken office in the phase `Core`.
    elections: u32,
    /// The handovers that were ordered so late that they may still wait, for a leader or a majority, when that phase begins.
    late_handovers: u32,
    /// The `group` directives of the nodes that have not got theirs yet.
    undeclared: BTreeMap<u16, (&'static str, String)>,
    /// Faults that wait for their moment.
    aimed: Vec<Fault>,
}

impl GroupState {
    pub(crate) fn member(&self, node: u16) -> Option<&GroupProbe> {
        self.members.get(&node)
    }

    pub(crate) fn on_heard(&mut self, node: u16, mono_us: u64) {
        self.heard_us.insert(node, mono_us);
    }

    pub(crate) fn on_backup(&mut self, node: u16) {
        let position = self.member(node).map(|member| member.position);
        self.backed_up.insert(node, position.unwrap_or_default());
    }
}

impl World<'_> {
    pub(super) fn has_group(&self) -> bool {
        self.plan.kind.has_group()
    }

    /// The node that serves now.
    pub(super) fn group_leader(&self) -> Option<u16> {
        let serves = |node: &&Node| node.group(self.now).is_some_and(|member| member.serves);
        self.nodes.iter().find(serves).map(|node| node.id)
    }

    pub(super) fn endpoint(&self, node: u16) -> String {
        format!("{}:{PORT}", ip(self.net.address_of(node)))
    }

    // ── Checks ──────────────────────────────────────────────────────────────────────────────────

    /// Looks at a node after its turn.
    pub(super) fn observe_member(&mut self, id: u16) {
        let (node, now) = (&self.nodes[usize::from(id)], self.now);
        let Some(after) = node.group(now) else {
            return;
        };
        if let Some(since) = self.group.stopped.remove(&id) {
            self.group.hangs.excuse(id, since..now);
        }
        if after.is_active {
            self.group.active_since.entry(id).or_insert(now);
        }
        if after.serves {
            self.group.served_at = Some(now);
        }
        if self.has_group() {
            self.group.losses.observe(now, &after);
        }
        let before = self.group.members.insert(id, after.clone());
        let before = before.unwrap_or_default();
        if after.serves && !before.serves {
            self.check_lease(id, after.group);
        }
        if takes_unpromised_data(&before, &after) {
            let text = format!("n{id} has data of a later term than it has promised");
            self.violations
                .push(Violation::new(Invariant::PromisedTerms, now, text));
        }
        self.check_consensus(id, &before, &after);
        if after.leads && !before.leads && self.phase == Phase::Core {
            self.count_election();
        }
        // (The nodes of a cluster may go to other groups.)
        if self.has_group() {
            self.check_data_kept(id, &before, &after);
        }
        self.strike(id, &before, &after);
    }

    /// G1: a node has begun to serve.
    fn check_lease(&mut self, id: u16, group: Option<u64>) {
        let is_rival = |node: &&Node| {
            let is_ours = |member: &GroupProbe| self.has_group() || member.group == group;
            node.id != id && (node.group(self.now)).is_some_and(|one| one.serves && is_ours(&one))
        };
        if let Some(rival) = self.nodes.iter().find(is_rival)
            && self.group.losses.excessive_since.is_none()
        {
            let text = format!("n{id} serves while n{} still has a lease", rival.id);
            self.violations
                .push(Violation::new(Invariant::OneLease, self.now, text));
        }
    }

    /// G3 to G6.
    fn check_consensus(&mut self, id: u16, before: &GroupProbe, after: &GroupProbe) {
        let mut breaches = Vec::from_iter(self.group.consensus.note(after));
        breaches.extend(self.check_link(id, before, after));
        if self.group.losses.excessive_since.is_none() {
            breaches.extend(self.group.consensus.check_leader(before, after));
            breaches.extend(self.check_pre_vote(id, before, after));
        }
        for (invariant, text) in breaches {
            let text = format!("n{id} {text}");
            (self.violations).push(Violation::new(invariant, self.now, text));
        }
    }

    /// G3: a member's link to its leader has ended when it shows another vote.
    fn check_link(&mut self, id: u16, before: &GroupProbe, after: &GroupProbe) -> Option<Breach> {
        let standing = self.nodes[usize::from(id)].standing().unwrap_or_default();
        // A replica votes for the founding of a group without leaving its primary.
        if standing.primary || !standing.link_up || !before.is_active || before.group.is_none() {
            self.group.linked.remove(&id);
            return None;
        }
        let was_linked = !self.group.linked.insert(id);
        let text = || "has voted, and keeps its link to the leader of an earlier term".into();
        (was_linked && after.vote > before.vote).then(|| (Invariant::KeptVotes, text()))
    }

    /// G6: a member that needs other votes stands only if it has heard from a server lately.
    fn check_pre_vote(&self, id: u16, before: &GroupProbe, after: &GroupProbe) -> Option<Breach> {
        let needs_votes = after.rosters.iter().any(|roster| roster.len() > 1);
        if !after.stands || after.term == before.term || !needs_votes {
            return None;
        }
        let now_us = self.nodes[usize::from(id)].clock.now(self.now).mono_us;
        let silence_us = now_us - self.group.heard_us.get(&id)?;
        let text = format!("stands, though it has heard no server for {silence_us} µs");
        (silence_us >= group::timeouts_us(self.plan).0).then_some((Invariant::PreVote, text))
    }

    /// L1: while nothing changes, a leader lasts.
    fn count_election(&mut self) {
        self.group.elections += 1;
        if self.group.elections == MAX_ELECTIONS + self.group.late_handovers {
            let text = format!(
                "{} elections after the faults{}",
                self.group.elections,
                self.waiting_for()
            );
            self.violations
                .push(Violation::new(Invariant::CoreServes, self.now, text));
        }
    }

    /// R6, whatever was lost: only founding makes an empty server the leader, and it replaces no group's data.
    fn check_data_kept(&mut self, id: u16, before: &GroupProbe, after: &GroupProbe) {
        let is_new = after.leads && after.group.is_some_and(|g| self.group.founded.insert(g));
        let text = if after.leads && before.group.is_none() && !is_new {
            format!("n{id} leads a group whose data it has not had")
        } else if (before.group.zip(after.group)).is_some_and(|(old, new)| old != new) {
            format!("the data of n{id} was replaced by that of another group")
        } else {
            return;
        };
        self.violations
            .push(Violation::new(Invariant::FailoverLoss, self.now, text));
    }

    /// What the clients saw while the promise held, as if one server had answered.
    pub(super) fn group_history(&self, mut history: History) -> History {
        history.cut_off(self.group.losses.excessive_since.unwrap_or(Micros::MAX));
        // Until the group takes it in, a replica answers reads with whatever it has.
        history.ops.retain(|op| {
            let program = &self.plan.programs[usize::from(op.node)];
            let is_member = |since: &Micros| *since <= op.invoke;
            !op.only_reads()
                || program.directive("replicaof").is_none()
                || self.group.active_since.get(&op.node).is_some_and(is_member)
        });
        history.terms.clear();
        history.as_one_term(&self.shards, true)
    }

    /// L3: no command has hung.
    pub(super) fn check_hangs(&mut self) -> Option<Violation> {
        for node in 0..self.plan.servers() {
            let founded = self.group.active_since.get(&node).copied();
            self.group
                .hangs
                .excuse(node, 0..founded.unwrap_or(self.now));
            if let Some(since) = self.group.stopped.get(&node) {
                self.group.hangs.excuse(node, *since..self.now);
            }
        }
        let is_eager = |client: u16| {
            let settings = &self.plan.clients[usize::from(client)].settings;
            let is_narrow = settings.large > 0 && self.plan.net.link.bandwidth > 0;
            settings.slow.is_none() && settings.exec_delay_us == 0 && !is_narrow
        };
        let bound_us = group::hang_bound_us(self.plan);
        self.group.hangs.judge(&self.history, bound_us, is_eager)
    }

    // ── Losses ──────────────────────────────────────────────────────────────────────────────────

    /// A node's process ends. Unless that was `orderly`, it may forget what it has not synced.
    pub(super) fn on_member_stopped(&mut self, id: u16, orderly: bool) {
        self.group.stopped.entry(id).or_insert(self.now);
        self.group.linked.remove(&id);
        let node = &self.nodes[usize::from(id)];
        // The member may have sent a vote or an acknowledgement in a turn that it has not finished.
        if let Some(last) = node.group(self.now) {
            self.group.consensus.note(&last);
        }
        let Some(member) = self.group.members.get_mut(&id) else {
            return;
        };
        (member.leads, member.serves, member.stands) = (false, false, false);
        if self.plan.kind.has_group()
            && node.running()
            && is_lazy(node)
            && !(orderly && node.disk.failures == 0)
        {
            self.group.losses.add(self.now, member.name, false);
        }
    }

    /// Kills a node, and deletes its files but for this one.
    pub(super) fn wipe(&mut self, id: u16, kept: &str) {
        self.kill(id, true, Fork::Everything);
        let disk = &mut self.nodes[usize::from(id)].disk;
        let mut image = disk.durable_image();
        image.retain(|path, _| path == kept);
        disk.restore(&image);
        disk.forget_corruption();
        self.marks.hit("disk.wiped");
        if let Some(member) = self.group.members.remove(&id).filter(|_| self.has_group()) {
            self.group.losses.add(self.now, member.name, true);
        }
    }

    /// Kills a member, and replaces its files by those of its backup, but for `group.conf`.
    pub(super) fn restore_member(&mut self, id: u16) {
        self.wipe(id, "group.conf");
        let (mut image, disk) = (
            self.backups[&id].clone(),
            &mut self.nodes[usize::from(id)].disk,
        );
        image.extend(disk.durable_image());
        disk.restore(&image);
        self.marks.hit("disk.restored");
    }

    /// Whether a member could tell from the floor in its `group.conf` that its backup is old.
    fn would_notice_backup(&self, id: u16) -> bool {
        let floor = || {
            let file = (self.nodes[usize::from(id)].disk.durable_image()).remove("group.conf")?;
            let text = String::from_utf8(file).ok()?;
            let floor = text.lines().find_map(|line| line.strip_prefix("floor "))?;
            let numbers = floor.split('.').zip([10, 16, 10]);
            let numbers = numbers.map(|(text, radix)| u64::from_str_radix(text, radix).ok());
            numbers.collect::<Option<Vec<u64>>>()
        };
        (self.group.backed_up.get(&id).zip(floor())).is_some_and(|(at, floor)| at[1..] < floor[..])
    }

    /// Whether a fault goes beyond what this world is to have.
    pub(super) fn spares_group(&self, fault: Fault) -> bool {
        let (nodes, is_total) = match fault {
            _ if !self.has_group() => return false,
            // The node would give up the data from which the group is to be founded.
            Fault::Command {
                line: group::JOIN, ..
            } => return self.group.served_at.is_none(),
            Fault::Restore { node, .. } if !self.would_notice_backup(node) => return true,
            Fault::Wipe { node, .. }
            | Fault::LoseData { node, .. }
            | Fault::Restore { node, .. } => (node..node + 1, true),
            Fault::Crash { node, .. }
            | Fault::Readdress { node, .. }
            | Fault::Rot { node, .. }
            | Fault::BadReads { node, .. } => (node..node + 1, false),
            Fault::CrashAll { .. } => (0..self.plan.servers(), false),
            Fault::Shutdown { .. } | Fault::DiskErrors { .. } | Fault::DiskFull { .. } => {
                (0..0, false)
            }
            _ => return false,
        };
        let has_data = |node: &u16| {
            let is_witness = self.nodes[usize::from(*node)].is_witness();
            // Until it is in a roster, it may have the data only in memory.
            let is_member = |m: &GroupProbe| m.rosters.iter().flatten().any(|id| *id == m.name);
            !is_witness && self.group.member(*node).is_some_and(is_member)
        };
        // Replicas that have restarted cannot tell that their data is the primary's: an operator would have to.
        let has_replicas = (self.plan.programs.iter()).any(|p| p.directive("replicaof").is_some());
        let needs_group = has_replicas || is_total || matches!(fault, Fault::Readdress { .. });
        if needs_group && self.group.served_at.is_none() {
            return true;
        }
        // Founders that are all empty would found another group.
        let mut others = (0..group::founders(self.plan)).filter(|node| !nodes.contains(node));
        if is_total && !others.any(|node| has_data(&node)) {
            return true;
        }
        let mut losses = self.group.losses.clone();
        for node in nodes.filter(|node| is_total || is_lazy(&self.nodes[usize::from(*node)])) {
            if let Some(member) = self.group.member(node) {
                losses.add(self.now, member.name, is_total);
            }
        }
        self.plan.durability == Durability::All && !losses.are_bearable()
    }

    // ── Faults and orders ───────────────────────────────────────────────────────────────────────

    /// Notes which faults keep nodes from answering their clients.
    pub(super) fn excuse_hangs(&mut self, fault: Fault) {
        let nodes = match fault {
            Fault::Split { .. } | Fault::Stall { .. } => 0..self.plan.servers(),
            Fault::Pause { node, .. } | Fault::Suspend { node, .. } => node..node + 1,
            _ => return,
        };
        let time = self.now..self.now + fault.lasts().unwrap_or(0);
        nodes.for_each(|node| self.group.hangs.excuse(node, time.clone()));
    }

    /// In a long world at most three faults wait: the oldest gives way.
    pub(super) fn aim(&mut self, fault: Fault) {
        if self.group.aimed.len() == 3 && !self.plan.kind.is_short() {
            self.group.aimed.remove(0);
        }
        self.group.aimed.push(fault);
    }

    /// Schedules the faults whose moment has come at this node.
    fn strike(&mut self, id: u16, before: &GroupProbe, after: &GroupProbe) {
        let is_due = |fault: &Fault| matches!(fault, Fault::Aimed { moment, .. } if moment.has_come(before, after));
        while self.phase == Phase::Chaos
            && let Some(index) = self.group.aimed.iter().position(is_due)
            && let Fault::Aimed {
                victim,
                blow,
                delay_us,
                for_us,
                ..
            } = self.group.aimed.remove(index)
        {
            let (at, node) = (self.now + delay_us, (id + victim) % self.plan.servers());
            let for_us = for_us.min(self.plan.chaos_until.saturating_sub(at));
            let index = self.schedule.len() as u32;
            self.schedule.push(blow.on(node, for_us));
            self.queue.push(at, Event::Fault { index });
        }
    }

    /// Blocks or unblocks a node's links with the other servers.
    pub(super) fn block_member(&mut self, id: u16, [inbound, outbound]: [bool; 2], blocked: bool) {
        for other in (0..self.plan.servers()).filter(|other| *other != id) {
            if inbound {
                self.net.block(self.now, other, id, blocked);
            }
            if outbound {
                self.net.block(self.now, id, other, blocked);
            }
        }
    }

    /// Sends an order about a node to the leader, or else to that node.
    pub(super) fn order_group(&mut self, order: Order, node: u16) {
        let line = format!("GROUP {} {}", order.name(), self.endpoint(node));
        let may_wait_until = self.now + 2 * group::timeouts_us(self.plan).1;
        if matches!(order, Order::HandOver) && may_wait_until >= self.plan.chaos_until {
            self.group.late_handovers += 1;
        }
        self.operate(self.group_leader().unwrap_or(node), line);
    }

    /// Gives the servers the files that [`group::JOIN`] and [`group::RESTORE`] are about.
    pub(super) fn hand_out_snapshots(&mut self) {
        for (_, fault) in &self.plan.faults {
            let (nodes, name) = match *fault {
                Fault::Command {
                    node,
                    line: group::JOIN,
                } if node >= group::founders(self.plan) => (node..node + 1, "dump.rdb"),
                Fault::Command {
                    line: group::RESTORE,
                    ..
                } => (0..self.plan.servers(), "backup.rdb"),
                _ => continue,
            };
            for node in nodes {
                let disk = &mut self.nodes[usize::from(node)].disk;
                let mut image = disk.durable_image();
                image.insert(name.into(), group::SNAPSHOT.into());
                disk.restore(&image);
            }
        }
    }

    /// Takes their `group` directives from the nodes that get them later.
    pub(super) fn withhold_directives(&mut self) {
        for (_, fault) in &self.plan.faults {
            if let Fault::Declare { node, .. } = *fault
                && let Program::Engine(directives) = &mut self.nodes[usize::from(node)].program
                && let Some(index) = directives
                    .iter()
                    .position(|(name, _)| DECLARING.contains(name))
            {
                (self.group.undeclared).insert(node, directives.remove(index));
            }
        }
    }

    /// Puts the directive into a node's configuration, and makes it count: by a restart, or by `CONFIG SET`.
    pub(super) fn declare(&mut self, id: u16, restarts: bool) {
        let node = &mut self.nodes[usize::from(id)];
        if let (Program::Engine(directives), Some(directive)) =
            (&mut node.program, self.group.undeclared.remove(&id))
        {
            directives.insert(0, directive);
        }
        let name = DECLARING[usize::from(self.plan.has_group_shards())];
        let value = node.program.directive(name).unwrap_or_default();
        let line = format!("CONFIG SET {name} {}", value.replace(' ', "\t"));
        match restarts {
            true => self.terminate(id),
            false => self.operate(id, line),
        }
    }

    /// The operator has given a node another address, and corrects the directives with which all nodes start.
    pub(super) fn correct_directives(&mut self, old: &str, new: &str) {
        for node in &mut self.nodes {
            if let Program::Engine(directives) = &mut node.program {
                let lists = directives.iter_mut().filter(|(name, _)| *name == "group");
                lists.for_each(|(_, list)| *list = list.replace(old, new));
            }
        }
    }
}

/// G2. It goes by the vote, because the engine raises a member's term to that of its data.
fn takes_unpromised_data(before: &GroupProbe, after: &GroupProbe) -> bool {
    // The founder of a shard's group asks for no votes, and a witness saves a term and its mark together.
    let is_bound = (before.name, before.group) == (after.name, after.group) && !after.is_witness;
    let term = &after.position[1..3];
    is_bound && *term > before.position[1..3] && *term > after.vote[..]
}

fn is_lazy(node: &Node) -> bool {
    !node.is_witness() && node.program.directive("appendfsync") != Some("always")
}
