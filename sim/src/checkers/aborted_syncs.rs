//! L4: the output limit does not abort a replica's synchronisation for ever. Only the primary's log says why one ends.

use super::{Invariant, Violation};
use crate::time::Micros;
use std::collections::BTreeMap;

/// The limit doubles with each attempt. After this many attempts, the lowest limit of a world is beyond all that its clients
/// write.
const ABORTS_MAX: u32 = 10;

/// Follows the log of one process.
#[derive(Clone, Debug, Default)]
pub(crate) struct AbortedSyncs {
    /// The last line was about an output limit: the next one names the replica.
    is_overrun: bool,
    /// For each replica's address: how often that has happened since it last synchronised.
    aborts: BTreeMap<String, u32>,
}

impl AbortedSyncs {
    /// The node has logged a line.
    pub(crate) fn on_log(&mut self, node: u16, at: Micros, line: &str) -> Option<Violation> {
        let is_overrun = line.ends_with("for overcoming of output buffer limits.");
        let was_overrun = std::mem::replace(&mut self.is_overrun, is_overrun);
        let between = |start: &str, end: &str| Some(line.strip_prefix(start)?.split_once(end)?.0);
        if let Some(replica) = between("Synchronization with replica ", " succeeded")
            .or_else(|| between("Partial resynchronization request from ", " accepted"))
        {
            self.aborts.remove(replica);
        }
        let replica = between("Connection with replica ", " lost").filter(|_| was_overrun)?;
        let aborts = self.aborts.entry(replica.into()).or_default();
        *aborts += 1;
        (*aborts > ABORTS_MAX).then(|| {
            let text = format!(
                "the output limit of n{node} has aborted the synchronisation of {replica} {aborts} times in a row"
            );
            Violation::new(Invariant::SyncEnds, at, text)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_aborts_of_one_replica_without_a_success_add_up() {
        let overrun =
            "Client id=7 scheduled to be closed ASAP for overcoming of output buffer limits.";
        let (lost, other) = (
            "Connection with replica a:1 lost.",
            "Connection with replica b:1 lost.",
        );
        let holds = |then: &[&str]| {
            let mut syncs = AbortedSyncs::default();
            let lines = [&[overrun, lost].repeat(ABORTS_MAX as usize), then].concat();
            lines.iter().all(|line| syncs.on_log(0, 0, line).is_none())
        };
        assert!(!holds(&[overrun, lost]));
        assert!(holds(&[lost, overrun, other]));
        assert!(holds(&[
            "Synchronization with replica a:1 succeeded",
            overrun,
            lost
        ]));
        assert!(!holds(&[
            "Synchronization with replica b:1 succeeded",
            overrun,
            lost
        ]));
    }
}
