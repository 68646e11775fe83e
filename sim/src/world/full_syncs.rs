//! Full synchronisations: shows them to their checker, and strikes with the faults that wait for one.

use super::{Event, Phase, World};
use crate::aim::SyncMoment;
use crate::faults::Fault;

impl World<'_> {
    /// Checks a node after its turn.
    pub(super) fn observe_sync(&mut self, id: u16) {
        let node = &self.nodes[usize::from(id)];
        let Some(standing) = node.standing() else {
            return;
        };
        if standing.primary {
            return self.full_syncs.observe_primary(id, &standing);
        }
        let Some(probe) = node.replica() else {
            return;
        };
        let is_untouched = !node.log_is_switched && !node.disk.is_corrupted();
        let disk = (is_untouched && !self.plan.has_careless_operator()).then_some(&node.disk);
        match (self.full_syncs).observe_replica((id, self.now), &standing, &probe, disk) {
            Ok(false) => {}
            Ok(true) => self.strike_at_sync(id, SyncMoment::LinkUp),
            Err(violation) => self.violations.push(violation),
        }
    }

    /// Schedules the oldest fault that waits for this moment at a replica.
    pub(super) fn strike_at_sync(&mut self, replica: u16, now: SyncMoment) {
        let is_due =
            |fault: &Fault| matches!(fault, Fault::AtSync { moment, .. } if *moment == now);
        if self.phase == Phase::Chaos
            && let Some(primary) = self.nodes[usize::from(replica)].follows(&self.net)
            && let Some(index) = self.awaiting_sync.iter().position(is_due)
            && let Fault::AtSync {
                strikes_primary,
                blow,
                for_us,
                ..
            } = self.awaiting_sync.remove(index)
        {
            let node = if strikes_primary { primary } else { replica };
            let for_us = for_us.min(self.plan.chaos_until.saturating_sub(self.now));
            let index = self.schedule.len() as u32;
            self.schedule.push(blow.on(node, for_us));
            self.queue.push(self.now, Event::Fault { index });
        }
    }
}
