//! Starts and ends the plan's faults.

use super::{Event, Phase, World};
use crate::bus_damage::Damage;
use crate::faults::{CLIENTS_BIT, Fault};
use crate::history::Fork;
use crate::network::{ConnRef, LinkSettings};
use crate::scenario::name;
use crate::story::What;
use crate::time::MS;

impl World<'_> {
    /// Starts the fault with this index.
    pub(super) fn start_fault(&mut self, index: u32) {
        self.start_fault_now(index);
        self.update_reachability_of_all();
    }

    fn start_fault_now(&mut self, index: u32) {
        let (at, fault) = (self.now, self.schedule[index as usize]);
        if self.phase != Phase::Chaos
            || self.strikes_stranger(fault)
            || self.wipes_needed_member(fault)
            || self.spares_group(fault)
        {
            return;
        }
        self.faults += 1;
        self.add_to_trace(5, u64::from(index));
        let connection = self.connection_of(fault);
        let nodes = self.nodes_of(fault, connection);
        self.cluster.suspicion.on_fault(fault, &nodes);
        self.excuse_hangs(fault);
        self.tell(|| What::Fault {
            fault,
            nodes,
            connection,
        });
        if let Some(for_us) = fault.lasts() {
            self.queue.push(at + for_us, Event::EndFault { index });
        }
        let now = self.now;
        match fault {
            Fault::Crash {
                node, power, after, ..
            } => {
                let found = &mut self.nodes[usize::from(node)];
                if found.running() {
                    // The node dies in one of its next turns, or shortly after.
                    found.dies_after = Some((after, power));
                    if after == 0 {
                        let fork = self.fork_at_death(node);
                        self.kill(node, power, fork);
                    }
                }
            }
            Fault::CrashAll { .. } => {
                for node in 0..self.nodes.len() as u16 {
                    if self.nodes[usize::from(node)].running() {
                        let fork = self.fork_at_death(node);
                        self.kill(node, true, fork);
                    }
                }
            }
            Fault::Wipe { node, .. } => self.wipe(node, "nodes.conf"),
            Fault::LoseData { node, .. } => self.wipe(node, "group.conf"),
            Fault::Aimed { .. } => self.aim(fault),
            Fault::AtSync { .. } => self.awaiting_sync.push(fault),
            Fault::Order { order, node } => self.order_group(order, node),
            Fault::Declare { node, restarts } => self.declare(node, restarts),
            Fault::Isolate {
                node,
                inbound,
                outbound,
                ..
            } => self.block_member(node, [inbound, outbound], true),
            Fault::Suspend { node, for_us } => {
                let found = &mut self.nodes[usize::from(node)];
                if found.paused_until <= now {
                    let from = found.ready_at(now);
                    found.clock.suspend(from, for_us);
                    found.paused_until = from + for_us;
                }
            }
            Fault::Backup { node } => {
                let disk = &self.nodes[usize::from(node)].disk;
                if !disk.is_corrupted() {
                    self.backups.insert(node, disk.durable_image());
                    self.group.on_backup(node);
                }
            }
            Fault::Mistake { node, mistake } => self.begin_habit(node, mistake),
            Fault::Restore { node, .. } if self.has_group() => self.restore_member(node),
            Fault::Restore { node, .. } => self.restore(node, false),
            Fault::RollBack { node, .. } => self.restore(node, true),
            Fault::Forget { node, other, .. } => {
                if self.nodes[usize::from(other)].follows(&self.net).is_some() {
                    self.operate(node, format!("CLUSTER FORGET {}", name(other)));
                }
            }
            Fault::Dismiss { node, .. } => self.dismiss(node),
            Fault::Replicate { node, primary } => self.order_to_follow(node, primary),
            Fault::Shutdown { node, .. } => self.terminate(node),
            Fault::Upgrade { node, .. } => {
                self.upgraded.insert(node);
                self.terminate(node);
            }
            Fault::Pause { node, for_us } => {
                let found = &mut self.nodes[usize::from(node)];
                found.paused_until = found.paused_until.max(now + for_us);
            }
            Fault::Slow { node, factor, .. } => {
                self.nodes[usize::from(node)].slowness = factor.max(1)
            }
            Fault::Split { mask, one_way, .. } => self.split(mask, one_way, true),
            Fault::Clog { from, to, .. } => self.net.block(now, from, to, true),
            Fault::Throttle {
                from,
                to,
                bandwidth,
                ..
            } => {
                let link = LinkSettings {
                    bandwidth,
                    ..self.plan.net.link
                };
                self.net.shape(from, to, Some(link));
            }
            Fault::Garble {
                node,
                damage,
                packets,
                ..
            } => {
                self.nodes[usize::from(node)].bus_fault = Some((damage, packets));
                self.promises_nothing |= damage == Damage::Any;
            }
            Fault::Stranger { node, .. } => self.admit_stranger(node),
            Fault::Readdress {
                node,
                address,
                power,
                ..
            } => self.readdress(node, address, power),
            Fault::Refuse { node, .. } => self.net.refuse(node, true),
            Fault::Reset { .. } => connection
                .into_iter()
                .for_each(|conn| self.net.reset(now, conn)),
            Fault::Stall { for_us, .. } => connection
                .into_iter()
                .for_each(|conn| self.net.stall(conn, now + for_us)),
            Fault::Jump { node, by_us } => self.nodes[usize::from(node)].clock.jump(by_us),
            Fault::Freeze { node, .. } => self.nodes[usize::from(node)].clock.freeze(now, true),
            Fault::DiskFull { node, bytes, .. } => {
                self.nodes[usize::from(node)].disk.limit_space(bytes)
            }
            Fault::BadReads { node, reads, .. } => {
                if self.nodes[usize::from(node)].running() {
                    let fork = self.fork_at_death(node);
                    self.kill(node, false, fork);
                    self.queue.push(now + 10 * MS, Event::Boot { node });
                }
                self.nodes[usize::from(node)].disk.faults().read_eio = u64::from(reads);
            }
            Fault::DiskErrors {
                node,
                writes,
                syncs,
                ..
            } => {
                let faults = self.nodes[usize::from(node)].disk.faults();
                (faults.write_eio, faults.sync_eio) = (u64::from(writes), u64::from(syncs));
            }
            Fault::Rot {
                node, pick, sector, ..
            } => {
                if self.nodes[usize::from(node)].running() {
                    let fork = self.fork_at_death(node);
                    self.kill(node, false, fork);
                    let corrupted = self.nodes[usize::from(node)].disk.corrupt(pick, sector);
                    if let Some((path, at)) = corrupted {
                        self.tell(|| What::Note(node, format!("has {path} damaged at byte {at}")));
                    }
                }
            }
            Fault::SlowSync {
                node,
                mean_us,
                for_us,
            } => {
                let faults = self.nodes[usize::from(node)].disk.faults();
                (faults.slow_sync_us, faults.slow_sync_until) = (mean_us, self.now + for_us);
            }
            Fault::NoRoom { node, pattern, .. } => {
                self.nodes[usize::from(node)].refuse_room(pattern)
            }
            Fault::Reload { node } => {
                self.nodes[usize::from(node)].reload();
                self.schedule_node(node);
            }
            Fault::Command { node, line } => self.operate(node, line.to_owned()),
            Fault::Reshard {
                group,
                step,
                around,
                pulls,
            } => self.reshard(group, step, around, pulls),
            Fault::Promote { node } => {
                self.intended_primary = node;
                self.promote(node);
            }
        }
    }

    /// Kills a node and gives it another address, if that is free.
    fn readdress(&mut self, node: u16, address: u16, power: bool) {
        if self.net.host_at(address).is_some() {
            return;
        }
        if self.nodes[usize::from(node)].running() {
            let fork = self.fork_at_death(node);
            self.kill(node, power, fork);
        }
        let old = self.endpoint(node);
        self.net.set_address(node, address);
        self.correct_directives(&old, &self.endpoint(node));
        self.cluster.bans.on_new_address(node, address);
        self.marks.hit("cluster.new-address");
    }

    /// Kills a node and replaces its data files, or all, by those of its backup.
    fn restore(&mut self, node: u16, is_whole: bool) {
        let Some(mut image) = self.backups.get(&node).cloned() else {
            return;
        };
        self.kill(node, true, Fork::Anything);
        let disk = &mut self.nodes[usize::from(node)].disk;
        if is_whole {
            self.cluster.on_rollback(node);
            self.marks.hit("disk.rolled-back");
        } else {
            image.extend(disk.durable_image().remove_entry("nodes.conf"));
        }
        disk.restore(&image);
        disk.forget_corruption();
        self.marks.hit("disk.restored");
    }

    /// The connection that a fault strikes, if it strikes one.
    fn connection_of(&self, fault: Fault) -> Option<ConnRef> {
        let (Fault::Reset { pick } | Fault::Stall { pick, .. }) = fault else {
            return None;
        };
        let conns: Vec<_> = self.net.live().collect();
        conns.get(pick as usize % conns.len().max(1)).copied()
    }

    /// The nodes that a fault strikes.
    fn nodes_of(&self, fault: Fault, connection: Option<ConnRef>) -> Vec<u16> {
        let ends = connection.and_then(|conn| self.net.hosts_of(conn));
        let mut nodes = ends.map_or_else(|| fault.nodes(), Vec::from);
        nodes.retain(|node| usize::from(*node) < self.nodes.len());
        nodes
    }

    /// Ends a fault.
    pub(super) fn end_fault(&mut self, fault: Fault) {
        self.end_fault_now(fault);
        self.update_reachability_of_all();
    }

    fn end_fault_now(&mut self, fault: Fault) {
        let now = self.now;
        if self.phase != Phase::Chaos {
            return; // `heal` has ended all faults.
        }
        match fault {
            Fault::Crash { node, power, .. } => {
                let found = &mut self.nodes[usize::from(node)];
                if found.dies_after.take().is_some() && found.running() {
                    let fork = self.fork_at_death(node);
                    self.kill(node, power, fork);
                }
                self.boot(node);
            }
            Fault::CrashAll { .. } => (0..self.nodes.len() as u16).for_each(|node| self.boot(node)),
            Fault::Isolate {
                node,
                inbound,
                outbound,
                ..
            } => self.block_member(node, [inbound, outbound], false),
            Fault::Wipe { node, .. }
            | Fault::LoseData { node, .. }
            | Fault::Readdress { node, .. }
            | Fault::Restore { node, .. }
            | Fault::RollBack { node, .. }
            | Fault::Rot { node, .. } => self.boot(node),
            Fault::Shutdown { node, .. } | Fault::Upgrade { node, .. } => {
                // If it still runs, its shutdown is slow, or a disk error has ended it.
                self.shutting_down.remove(&node);
                self.boot(node);
            }
            Fault::Forget { .. } => self.introduce_forgotten(),
            Fault::Dismiss { node, .. } => self.readmit(node),
            Fault::Slow { node, .. } => self.nodes[usize::from(node)].slowness = 1,
            Fault::Split { mask, one_way, .. } => self.split(mask, one_way, false),
            Fault::Clog { from, to, .. } => self.net.block(now, from, to, false),
            Fault::Throttle { from, to, .. } => self.net.shape(from, to, None),
            Fault::Garble { node, .. } => self.nodes[usize::from(node)].bus_fault = None,
            Fault::Stranger { node, .. } => {
                self.remove_stranger(node);
                self.boot(node);
            }
            Fault::Refuse { node, .. } => self.net.refuse(node, false),
            Fault::Freeze { node, .. } => self.nodes[usize::from(node)].clock.freeze(now, false),
            Fault::DiskFull { node, .. } => {
                self.nodes[usize::from(node)].disk.faults().space = None
            }
            Fault::BadReads { node, .. } => {
                self.nodes[usize::from(node)].disk.faults().read_eio = 0;
                self.boot(node);
            }
            Fault::DiskErrors { node, .. } => {
                let faults = self.nodes[usize::from(node)].disk.faults();
                (faults.write_eio, faults.sync_eio) = (0, 0);
            }
            Fault::SlowSync { node, .. } => {
                let faults = self.nodes[usize::from(node)].disk.faults();
                (faults.slow_sync_us, faults.slow_sync_until) = (0, 0);
            }
            Fault::NoRoom { node, .. } => self.nodes[usize::from(node)].refuse_room(0),
            Fault::Pause { .. }
            | Fault::Reset { .. }
            | Fault::Stall { .. }
            | Fault::Jump { .. }
            | Fault::Reload { .. }
            | Fault::Command { .. }
            | Fault::Reshard { .. }
            | Fault::Backup { .. }
            | Fault::Mistake { .. }
            | Fault::Replicate { .. }
            | Fault::Suspend { .. }
            | Fault::Aimed { .. }
            | Fault::AtSync { .. }
            | Fault::Order { .. }
            | Fault::Declare { .. }
            | Fault::Promote { .. } => {}
        }
    }

    pub(super) fn split(&mut self, mask: u16, one_way: bool, blocked: bool) {
        let nodes = self.nodes.len() as u16;
        let hosts = nodes + self.clients.len() as u16 + 1;
        let side = |host: u16| mask >> (if host < nodes { host } else { CLIENTS_BIT }) & 1 == 1;
        for from in 0..hosts {
            for to in 0..hosts {
                let stopped = side(from) && !side(to) || !one_way && side(to) && !side(from);
                if stopped {
                    self.net.block(self.now, from, to, blocked);
                }
            }
        }
    }

    pub(super) fn promote(&mut self, node: u16) {
        self.operate(node, "REPLICAOF NO ONE".into());
        for other in (0..self.plan.servers()).filter(|other| *other != node) {
            let line = format!("REPLICAOF {} {}", crate::node::ip(node), crate::node::PORT);
            self.operate(other, line);
        }
    }

    pub(super) fn operate(&mut self, node: u16, line: String) {
        self.operator.add(node, line);
        self.queue.push(self.now, Event::Operator);
    }
}
