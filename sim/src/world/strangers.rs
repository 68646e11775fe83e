//! NET-12: a new node at the address of one that is down.
//!
//! It runs in the place of that node, with an empty disk, and so has another name. For the checkers the node is down.

use super::World;
use crate::disk::Disk;
use crate::faults::Fault;
use crate::rng::{Concern, Rng};

impl World<'_> {
    /// Cuts a node's power, and starts a stranger in its place.
    pub(super) fn admit_stranger(&mut self, id: u16) {
        if self.nodes[usize::from(id)].running() {
            let fork = self.fork_at_death(id);
            self.kill(id, true, fork);
        }
        let empty = Disk::new(self.plan.disk, Rng::new(self.plan.seed, Concern::Disk(id)));
        let node = &mut self.nodes[usize::from(id)];
        node.own_disk = Some(std::mem::replace(&mut node.disk, empty));
        self.marks.hit("cluster.stranger");
        self.boot(id);
    }

    /// Removes the stranger at this address, if there is one. The node can then start again.
    pub(super) fn remove_stranger(&mut self, id: u16) {
        let node = &mut self.nodes[usize::from(id)];
        if let Some(disk) = node.own_disk.take() {
            node.stop();
            node.disk = disk;
            // (What the disk suffered when the node left has not been ended since.)
            *node.disk.faults() = Default::default();
            self.net.machine_died(self.now, id);
            self.tell_state(id);
        }
    }

    /// Whether a fault is meant for a node whose address a stranger has.
    pub(super) fn strikes_stranger(&self, fault: Fault) -> bool {
        let is_stranger = |id: &u16| self.nodes[usize::from(*id)].is_stranger();
        !matches!(fault, Fault::Split { .. }) && fault.nodes().iter().any(is_stranger)
    }
}
