//! A group after chaos: any majority with its data must serve, and in the end every server is a member again.

use super::{Phase, World};
use crate::checkers::{Invariant, Violation};
use crate::faults::Order;
use crate::group;
use crate::node::Node;
use crate::probe::GroupProbe;
use crate::rng::{Concern, Rng};
use crate::story::What;
use crate::time::{MS, SEC};
use std::collections::BTreeSet;

/// A write that needs no memory, and changes no key.
const WRITE: &str = "FUNCTION FLUSH";

impl World<'_> {
    /// Chooses as many nodes as the others can do without, mostly with the leader among them.
    pub(super) fn choose_absent_members(&mut self) -> BTreeSet<u16> {
        let rng = &mut Rng::new(self.plan.seed, Concern::Absence);
        let mut wanted = Vec::from_iter(0..self.plan.servers());
        rng.shuffle(&mut wanted);
        let leader = self.group_leader().filter(|_| rng.chance(700));
        wanted.sort_by_key(|id| (self.nodes[usize::from(*id)].running(), Some(*id) != leader));
        let mut absent = BTreeSet::new();
        for id in wanted {
            absent.insert(id);
            if !self.can_do_without(&absent) {
                absent.remove(&id);
            }
        }
        absent
    }

    fn can_do_without(&self, absent: &BTreeSet<u16>) -> bool {
        let present = (0..self.plan.servers()).filter(|id| !absent.contains(id));
        let names = Vec::from_iter(present.filter_map(|id| Some(self.group.member(id)?.name)));
        let has_moved = (0..self.plan.servers()).any(|id| self.net.address_of(id) != id);
        // (Only a server that has started after the others have moved knows where they are.)
        self.group.served_at.is_some()
            && !has_moved
            && self.group.losses.are_bearable()
            && self.group.losses.can_elect(|name| names.contains(&name))
    }

    /// Leaves an absent member half there: with some of its links, and perhaps a bad disk. False if it is to be away altogether.
    pub(super) fn impairs_member(&mut self, id: u16) -> bool {
        let rng = &mut Rng::new(self.plan.seed ^ u64::from(id), Concern::Absence);
        let is_partial = self.has_group() && rng.chance(700);
        let (disk, has_bad_disk) = (&mut self.nodes[usize::from(id)].disk, rng.chance(500));
        if is_partial && has_bad_disk {
            let faults = disk.faults();
            let text = if rng.chance(500) {
                faults.write_eio = 1000;
                "cannot write to its disk"
            } else {
                (faults.slow_sync_us, faults.slow_sync_until) = (8 * SEC, u64::MAX);
                "has very slow syncs"
            };
            self.tell(|| What::Note(id, text.into()));
        }
        for other in (0..self.plan.servers()).filter(|other| is_partial && *other != id) {
            for (from, to) in [(id, other), (other, id)] {
                if rng.chance(if has_bad_disk { 100 } else { 350 }) {
                    self.net.block(self.now, from, to, true);
                    self.tell(|| What::Note(from, format!("stays cut off from n{to}")));
                }
            }
        }
        is_partial
    }

    /// Whether a write has been accepted in this phase, if one has to be.
    pub(super) fn group_has_written(&self) -> bool {
        !self.has_group() || self.operator.has_done(WRITE, self.phase_since)
    }

    /// What the operator does ten times a second, and L1.
    pub(super) fn tend_group(&mut self) {
        let (now, leader) = (self.now, self.group_leader());
        if self.phase == Phase::Core && !self.can_do_without(&self.kept_away) {
            // An order has taken effect late.
            return self.end_core();
        }
        let is_turn = |every_us| (now - self.plan.chaos_until).is_multiple_of(every_us);
        let (bound_us, needs_operator) = (
            group::outage_bound_us(self.plan),
            !self.group.losses.are_bearable(),
        );
        let awaits_write =
            matches!(self.phase, Phase::Core | Phase::Audit) && !self.group_has_written();
        let is_unready = |node: &Node| {
            let has_slow_sync = (node.disk.waiting_since()).is_some_and(|at| at < self.phase_since);
            let is_late = |member: GroupProbe| member.is_retiring || has_slow_sync;
            !self.kept_away.contains(&node.id) && node.group(now).is_some_and(is_late)
        };
        if self.nodes.iter().any(is_unready) {
            self.group.unready_at = now;
        }
        let since = (self.phase_since.max(self.slow_load_at)).max(self.group.unready_at);
        let served_at = self.group.served_at.unwrap_or(0).max(since);
        // A server without a seat keeps the audit's client waiting for the whole command timeout, each time that it is tried.
        let is_audit_slow = self.phase == Phase::Audit && !awaits_write && now > since + bound_us;
        let needs_all = self.phase == Phase::Converge || is_audit_slow;
        let is_active = |node: &Node| node.group(now).is_some();
        if awaits_write && !needs_operator && now > since + bound_us {
            let (ms, state) = (bound_us / MS, self.waiting_for());
            let text = format!("a majority with its data has taken no write for {ms} ms{state}");
            self.violations
                .push(Violation::new(Invariant::CoreServes, now, text));
        } else if let Some(leader) = leader {
            if awaits_write && !self.operator.waits_for(WRITE).any(|id| id == leader) {
                self.operate(leader, WRITE.into());
            } else if needs_all && is_turn(500 * MS) {
                self.seat_all(leader);
            }
        } else if needs_operator && now > served_at + bound_us / 2 && is_turn(5 * SEC) {
            self.recover_group();
        }
        for id in 0..self.plan.servers() {
            let node = &self.nodes[usize::from(id)];
            if self.group.served_at.is_none() && node.running() && !is_active(node) {
                // The order may have been lost.
                self.declare(id, false);
            }
        }
    }

    /// Adds the servers that have no seat or other data, and removes the seats at which there is no server. The rest is the group's work.
    fn seat_all(&mut self, leader: u16) {
        let seats = self.nodes[usize::from(leader)].group_view(self.now).members;
        let endpoints = Vec::from_iter((0..self.plan.servers()).map(|id| self.endpoint(id)));
        for (id, endpoint) in (0..).zip(&endpoints) {
            let view = self.nodes[usize::from(id)].group_view(self.now);
            if view.obstacle.is_some_and(|why| why.contains(group::JOIN)) {
                self.operate(id, group::JOIN.into());
            }
            let name = view.name;
            if !(seats.iter()).any(|s| s.name == name || s.address.to_string() == *endpoint) {
                self.order_group(Order::Add, id);
            }
        }
        for seat in seats.iter().filter(|seat| !seat.is_present) {
            if !endpoints.contains(&seat.address.to_string()) {
                self.operate(leader, format!("GROUP REMOVE {}", seat.address));
            }
        }
    }

    fn recover_group(&mut self) {
        let with_data = self.nodes.iter().filter(|node| !node.is_witness());
        let newest = with_data.max_by_key(|node| node.group(self.now).map(|m| m.position));
        if let Some(id) = newest.map(|node| node.id) {
            self.group.losses.excessive_since.get_or_insert(self.now);
            self.operator.forget();
            self.operate(id, "GROUP RECOVER FORCE".into());
        }
    }

    /// Whether a leader serves, all servers are in its roster, and all but the witnesses have its whole journal.
    pub(super) fn group_is_complete(&self) -> bool {
        let Some(leader) = self.group_leader().map(|id| &self.nodes[usize::from(id)]) else {
            return false;
        };
        let (Some(office), Some(end)) = (leader.group(self.now), leader.standing()) else {
            return false;
        };
        let counts = |node: &Node| {
            let member = node.group(self.now).unwrap_or_default();
            let has_all = node.standing().is_some_and(|own| {
                (own.primary || own.link_up) && (own.replid, own.offset) == (end.replid, end.offset)
            });
            office.rosters[0].contains(&member.name)
                && member.is_intact
                && (has_all || node.is_witness())
                && node.settings() == leader.settings()
        };
        office.is_settled
            && office.rosters[0].len() == self.nodes.len()
            && self.nodes.iter().all(counts)
    }

    /// What a node says of its group, for a failure report.
    pub(super) fn describe_member(&self, node: &Node) -> Option<String> {
        let (member, view) = (node.group(self.now)?, node.group_view(self.now));
        let seats = view.members.iter().map(|seat| {
            let presence = if seat.is_present { "" } else { " (absent)" };
            format!("{:.4}@{}{presence}", seat.name, seat.address.host)
        });
        let short = |name: &u64| format!("{:04x}", name >> 48);
        let roster = |names: &Vec<u64>| Vec::from_iter(names.iter().map(short)).join(",");
        let [generation, term, _, index] = member.position;
        Some(format!(
            "   {:.4} is {} in term {}, {}, at {generation}.{term}.{index}, with rosters {} and seats {}: {}",
            view.name,
            view.state,
            view.term,
            if member.is_intact {
                "intact"
            } else {
                "not intact"
            },
            Vec::from_iter(member.rosters.iter().map(roster)).join(" and "),
            Vec::from_iter(seats).join(", "),
            view.obstacle.as_deref().unwrap_or("no obstacle"),
        ))
    }
}
