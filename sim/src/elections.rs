//! Draws the short worlds of the kinds `elections` and `shard-elections`, which aim at the rules that make a group safe.
//!
//! A group goes wrong when a leader that has committed something is replaced by members that do not know of it. So each
//! world has the same three acts, with other shapes, faults and times:
//!
//! 1. Some members fall behind. The others go on, and may restart, change their members or hand over.
//! 2. The leader goes away, at some time or at a [`Moment`]. Others restart with it, or go away, too.
//! 3. Those who were behind return, and more faults strike at the moments of the election.
//!
//! There are two clients with a few dozen operations. The world ends as soon as a leader has answered the audit.

use crate::aim::{Blow, Moment};
use crate::client::ClientSettings;
use crate::faults::{Fault, Order};
use crate::network::{Chop, LinkSettings};
use crate::node::Program;
use crate::plan::{ClientPlan, Kind, Plan, TimedOperation};
use crate::rng::{Concern, Rng};
use crate::time::{MS, Micros, SEC};
use crate::workload::{Act, Verb};
use crate::{group, resharding, scenario};

/// Members with data, whether there is a witness, and spare servers. A shape that is repeated is drawn more often.
const SHAPES: [(u16, bool, u16); 18] = [
    (1, false, 1),
    (1, false, 1),
    (2, true, 0),
    (2, true, 0),
    (3, false, 0),
    (3, false, 0),
    (2, false, 1),
    (2, false, 1),
    (2, true, 0),
    (2, true, 0),
    (2, true, 0),
    (3, false, 0),
    (3, false, 0),
    (3, false, 0),
    (3, false, 0),
    (3, false, 1),
    (4, false, 0),
    (5, false, 0),
];

/// The first node founds the group, and leads it in the first act.
const LEADER: u16 = 0;

/// A member that has started waits so long before it votes.
const RESTART_WAIT_US: Micros = SEC;

/// Draws a world of the kind `elections`: one group.
pub(crate) fn plan(seed: u64) -> Plan {
    let rng = &mut Rng::new(seed, Concern::Group);
    let mut plan = scenario::basic_plan(seed, Kind::Always);
    plan.kind = Kind::Elections;
    let (with_data, has_witness, spares) = *rng.pick(&SHAPES);
    let founders = with_data + u16::from(has_witness);
    let lazy_per_mille = *rng.pick(&[0, 0, 500, 1000, 1000]);
    let program = |node| {
        let list = (0..founders).chain((node >= founders).then_some(node));
        let is_witness = has_witness && node == with_data;
        let mut program = group::program(list, is_witness, rng.chance(lazy_per_mille), rng);
        // Otherwise the member with the newest data is preferred, even where no rule demands it.
        if let Program::Engine(directives) = &mut program
            && node != LEADER
            && rng.chance(250)
        {
            directives.push(("replica-priority", "0".into()));
        }
        program
    };
    plan.programs = (0..founders + spares).map(program).collect();
    let drift_ppm = group::MAX_DRIFT_PPM * i64::from(rng.chance(200));
    plan.clocks = vec![(0, drift_ppm); plan.programs.len()];
    plan.clocks[usize::from(LEADER)] = (0, -drift_ppm);
    Script::write(&mut plan, founders, 0, rng);
    plan
}

/// Draws a world of the kind `shard-elections`: three shards, of which the first or the first two have a replica, and so a panel.
pub(crate) fn with_shards(seed: u64) -> Plan {
    let rng = &mut Rng::new(seed, Concern::Group);
    let nodes = *rng.pick(&[4, 4, 5]);
    let mut plan = resharding::with_still_slots(seed, nodes);
    plan.kind = Kind::ShardElections;
    plan.clocks.fill((0, 0));
    // A primary that has just started serves after two seconds.
    Script::write(&mut plan, nodes, 2 * SEC, rng);
    plan
}

/// Whether the leader drops those who are behind from its roster, as it does where a witness or a panel votes.
fn drops_members(plan: &Plan) -> bool {
    plan.has_group_shards() || plan.programs.iter().any(is_witness)
}

fn is_witness(program: &Program) -> bool {
    program.directive("group-witness").is_some()
}

/// Writes the faults and operations of a plan.
struct Script<'a> {
    plan: &'a mut Plan,
    rng: &'a mut Rng,
    /// The nodes after these are spare servers.
    founders: u16,
    timeout_us: Micros,
    /// About how long a commit takes.
    commit_us: Micros,
    /// When the first act begins, the second one at the latest, and when the leader returns.
    start: Micros,
    turn: Micros,
    end: Micros,
}

impl Script<'_> {
    fn write(plan: &mut Plan, founders: u16, earliest: Micros, rng: &mut Rng) {
        // A world costs as much as it has heartbeats, so with a long timeout the wait after a restart is cheap.
        let timeout_ms = *rng.pick(&[600, 1000, 1000, 1000]);
        plan.configure("group-timeout", &timeout_ms.to_string());
        plan.configure("group-command-timeout", &(2 * timeout_ms).to_string());
        let timeout_us = timeout_ms * MS;
        plan.net.link = LinkSettings {
            latency_min_us: rng.log_range(50, 1000),
            latency_mean_us: rng.log_range(50, 2000),
            bandwidth: 0,
        };
        plan.net.chop = Chop::Whole;
        (plan.disk.op_us, plan.disk.sync_us) = (rng.log_range(5, 50), rng.log_range(200, 5000));
        (plan.acl_client, plan.script_debug_client) = (false, false);
        (plan.faults, plan.clock_slack_us) = (Vec::new(), u64::MAX);
        let link = plan.net.link;
        let commit_us = 2 * (link.latency_min_us + link.latency_mean_us) + plan.disk.sync_us;
        // The group is founded at the first heartbeat, and then its followers get their first data.
        let start = earliest.max(timeout_us / 6 + 30 * commit_us);
        // Only after a timeout does the leader notice who is behind.
        let notices = rng.chance(if drops_members(plan) { 700 } else { 100 });
        let turn =
            start + timeout_us * u64::from(notices) + rng.range(timeout_us / 8, timeout_us / 3);
        let mut script = Script {
            commit_us,
            end: turn + RESTART_WAIT_US + rng.below(timeout_us / 2),
            plan,
            rng,
            founders,
            timeout_us,
            start,
            turn,
        };
        let mut ahead = script.leave_behind();
        let cue = script.go_on(&mut ahead);
        script.remove_leader(cue, &ahead);
        script.disturb_election();
        script.plan.chaos_until = script.end + 10 * commit_us;
        script.plan.faults.sort_by_key(|(at, _)| *at);
        script.add_clients();
    }

    fn add(&mut self, at: Micros, fault: Fault) {
        self.plan.faults.push((at, fault));
    }

    /// A time in the first half of the first act.
    fn early(&mut self) -> Micros {
        self.start + self.rng.below((self.turn - self.start) / 2)
    }

    /// No time, or up to that of two commits.
    fn delay_us(&mut self) -> Micros {
        self.rng.below(2 * self.commit_us) * u64::from(self.rng.chance(350))
    }

    fn any_node(&mut self) -> u16 {
        self.rng.below(self.plan.servers().into()) as u16
    }

    /// Whether a node has the leader's data from the beginning.
    fn has_data(&self, node: u16) -> bool {
        match &self.plan.layout {
            Some(layout) => layout.primary_of(node) == Some(LEADER),
            None => node < self.founders && !is_witness(&self.plan.programs[usize::from(node)]),
        }
    }

    /// Whether a node may lose in a crash what it has acknowledged.
    fn is_lazy(&self, node: u16) -> bool {
        self.plan.programs[usize::from(node)].directive("appendfsync") != Some("always")
    }

    /// A way to be out of reach without a restart. Only isolation surely keeps data from passing.
    fn absence(&mut self) -> Blow {
        use Blow::*;
        match self.rng.chance(700) {
            true => Isolation,
            false => *self.rng.pick(&[Muting, Deafness, Pause]),
        }
    }

    /// A way to restart.
    fn restart(&mut self) -> Blow {
        use Blow::*;
        match self.plan.layout.is_none() && self.rng.chance(100) {
            true => *self.rng.pick(&[Wipe, DataLoss]),
            false => *self
                .rng
                .pick(&[PowerFailure, PowerFailure, PowerFailure, Crash]),
        }
    }

    /// Takes up to half of the nodes away until the third act. Returns the other followers.
    fn leave_behind(&mut self) -> Vec<u16> {
        let mut followers = Vec::from_iter(LEADER + 1..self.plan.servers());
        self.rng.shuffle(&mut followers);
        if self.rng.chance(700) {
            followers.sort_by_key(|node| !self.has_data(*node));
        }
        let most = u64::from(self.founders / 2);
        let count = self.rng.range(most.min(1), most) * u64::from(self.rng.chance(800));
        for node in followers.drain(..count as usize) {
            let (at, blow) = (self.start + self.delay_us(), self.absence());
            let until = self.turn + self.rng.log_range(MS, self.timeout_us / 2);
            self.add(at, blow.on(node, until - at));
        }
        followers
    }

    /// What else happens in the first act. Returns a moment that this should bring, and the node at which it should come.
    /// A member that needs no further fault is taken out of `ahead`.
    fn go_on(&mut self, ahead: &mut Vec<u16>) -> Option<(Moment, u16)> {
        let change = *self.rng.pick(&[Moment::ChangeBegins, Moment::ChangeEnds]);
        let mut cues = Vec::new();
        if drops_members(self.plan) && self.turn > self.start + self.timeout_us {
            cues.extend([(change, LEADER), (Moment::ChangeEnds, LEADER)]);
        }
        for node in self.founders..self.plan.servers() {
            self.order(Order::Add, node);
            cues.push((change, LEADER));
        }
        if self.plan.layout.is_none() && self.rng.chance(200) {
            let node = self.any_node();
            self.order(Order::Remove, node);
            cues.push((change, LEADER));
        }
        // On a slow disk, much is shown or acknowledged that a crash could still undo.
        for &node in ahead.iter() {
            if self.rng.chance(if self.has_data(node) { 100 } else { 700 }) {
                let (mean_us, for_us) = (10 * self.commit_us, self.turn - self.start);
                self.add(
                    self.start,
                    Fault::SlowSync {
                        node,
                        mean_us,
                        for_us,
                    },
                );
            }
        }
        let can_take_part = |node: &&u16| self.has_data(**node);
        match (ahead.iter().find(can_take_part), self.rng.below(10)) {
            (Some(&node), 0) => {
                self.order(Order::HandOver, node);
                let moment = *self.rng.pick(&[Moment::Handover, Moment::StepDown]);
                cues.extend([(moment, LEADER), (Moment::Election, node)]);
            }
            (Some(&node), 1..6) if self.is_lazy(node) => {
                let (at, blow) = (self.turn - 10 * self.commit_us, self.restart());
                self.add(at.max(self.start), blow.on(node, self.commit_us));
                ahead.retain(|other| *other != node);
                return Some((Moment::Return, node));
            }
            (Some(&node), 1..5) if self.plan.layout.is_none() => {
                self.restore_backup(node);
                ahead.retain(|other| *other != node);
            }
            _ => {}
        }
        (!cues.is_empty() && self.rng.chance(600)).then(|| *self.rng.pick(&cues))
    }

    fn order(&mut self, order: Order, node: u16) {
        let fault = match self.plan.layout {
            None => Fault::Order { order, node },
            Some(_) => Fault::Command {
                node,
                line: "CLUSTER FAILOVER",
            },
        };
        let at = self.early();
        self.add(at, fault);
    }

    /// A member stops in order, which records how far its files have come. In the second act it gets older ones.
    fn restore_backup(&mut self, node: u16) {
        let (at, for_us) = ((self.start + self.turn) / 2, 10 * self.commit_us);
        self.add(self.start, Fault::Backup { node });
        self.add(at, Fault::Shutdown { node, for_us });
        self.add(self.turn, Fault::Restore { node, for_us });
    }

    /// The second act, which begins at a moment if there is a `cue`.
    fn remove_leader(&mut self, cue: Option<(Moment, u16)>, ahead: &[u16]) {
        let has_exact_clock = self.plan.clocks[usize::from(LEADER)].1 == 0;
        let (away_us, brief_us) = (self.end - self.turn, self.commit_us);
        let mut blows = vec![match self.rng.below(10) {
            0 if self.plan.layout.is_none() && has_exact_clock => {
                (LEADER, Blow::Suspension, away_us)
            }
            1 | 2 => (LEADER, self.restart(), brief_us),
            3 => (LEADER, self.restart(), away_us),
            4 => (LEADER, Blow::Pause, away_us),
            _ => (LEADER, self.absence(), away_us),
        }];
        for &node in ahead {
            match self.rng.below(10) {
                0..6 => blows.push((node, self.restart(), brief_us)),
                6 => blows.push((node, self.absence(), away_us)),
                _ => {}
            }
        }
        let (nodes, delay_us) = (self.plan.servers(), self.delay_us());
        for (node, blow, for_us) in blows {
            let Some((moment, at_node)) = cue else {
                self.add(self.turn, blow.on(node, for_us));
                continue;
            };
            let fault = Fault::Aimed {
                moment,
                victim: (node + nodes - at_node) % nodes,
                blow,
                delay_us,
                for_us,
            };
            self.add(self.start, fault);
        }
    }

    fn disturb_election(&mut self) {
        use Moment::*;
        for _ in 0..*self.rng.pick(&[0, 0, 1, 2]) {
            let (blow, for_us) = match self.rng.below(5) {
                0 => (Blow::SlowSync, self.rng.log_range(MS, self.timeout_us)),
                1 | 2 => (self.restart(), self.commit_us),
                _ => (self.absence(), self.rng.range(MS, 2 * self.timeout_us)),
            };
            let fault = Fault::Aimed {
                moment: *self.rng.pick(&[Candidacy, Vote, Election]),
                victim: self.any_node() * u16::from(self.rng.chance(400)),
                blow,
                delay_us: self.delay_us(),
                for_us,
            };
            self.add(self.turn, fault);
        }
    }

    /// One client stays with the leader, and the other roams. Both are busiest just before the second act.
    fn add_clients(&mut self) {
        use Verb::*;
        let in_cluster = self.plan.layout.is_some();
        let client = |roams| ClientPlan {
            settings: ClientSettings {
                depth: 4,
                timeout_us: if roams {
                    self.timeout_us / 2
                } else {
                    3 * self.timeout_us
                },
                nodes: self.plan.servers(),
                slow: None,
                large: 0,
                roams: roams && !in_cluster,
                ..self.plan.clients[0].settings
            },
            ops: Vec::new(),
        };
        self.plan.clients = [false, true].map(client).into();
        // In a cluster each shard has one of the first four.
        self.plan.groups = if in_cluster { 4 } else { 1 };
        let mut draw = |value| {
            let at_us = match value % 3 {
                0 => self.rng.range(self.start, self.turn),
                1 => self.turn - self.rng.log_range(1, self.turn - self.start),
                _ => self.rng.range(self.turn, self.plan.chaos_until),
            };
            TimedOperation {
                at_us,
                client: u16::from(self.rng.chance(400)),
                group: self.rng.below(self.plan.groups.into()) as u16,
                act: Act::One(*self.rng.pick(&[Incr, Incr, GetCounter])),
                value,
            }
        };
        let mut operations = Vec::from_iter((0..18).map(&mut draw));
        operations.sort_by_key(|operation| operation.at_us);
        self.plan.set_operations(&operations);
    }
}
