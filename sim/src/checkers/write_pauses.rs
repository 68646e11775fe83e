//! The one exception to D5: a key that a primary has only hidden as expired, while its writes were paused for a
//! failover or a shutdown, is back where the clock is behind. See "What may differ on a replica" in `docs/reference/replication.md`.

use crate::history::{History, Op};
use crate::time::{MS, Micros};
use std::collections::BTreeSet;

/// The log line with which a pause begins, and how long it lasts at most, by the orders that worlds give.
const PAUSES: [(&str, Micros); 3] = [
    ("FAILOVER requested to", 1_200 * MS),
    ("Manual failover requested by replica", 5_200 * MS),
    ("User requested shutdown", UNTIL_FURTHER_NOTICE),
];

/// A shutdown waits for replicas and for the disk, however slow that is.
const UNTIL_FURTHER_NOTICE: Micros = Micros::MAX;

/// The log lines after which a server goes on instead.
const SHUTDOWN_ENDS: [&str; 2] = ["Shutdown manually aborted", "Errors trying to shut down"];

/// When which primary may have paused its writes: node, start and end.
#[derive(Debug, Default)]
pub(crate) struct WritePauses(Vec<(u16, Micros, Micros)>);

impl WritePauses {
    /// A node has logged a line.
    pub(crate) fn on_log(&mut self, node: u16, at: Micros, line: &str) {
        if let Some((_, us)) = PAUSES.iter().find(|(start, _)| line.starts_with(start)) {
            self.0.push((node, at, at.saturating_add(*us)));
        } else if SHUTDOWN_ENDS.iter().any(|end| line.starts_with(end)) {
            for (paused, _, end) in &mut self.0 {
                if *paused == node && *end == UNTIL_FURTHER_NOTICE {
                    *end = at;
                }
            }
        } else if line.starts_with("Ready to accept connections") {
            // No pause outlasts its process.
            for (_, _, end) in self.0.iter_mut().filter(|pause| pause.0 == node) {
                *end = at.min(*end);
            }
        }
    }

    /// Removes the reads that may have seen such a key: those in a pause, of keys that had a deadline.
    pub(crate) fn remove_hidden_keys(&self, history: &mut History) {
        let mut volatile = BTreeSet::new();
        for argv in history.ops.iter().flat_map(|op| &op.cmds) {
            if argv[0] == b"PEXPIRE" || argv.iter().any(|word| word == b"PX") {
                volatile.insert(argv[1].clone());
            } else if argv[0] == b"RENAME" && volatile.contains(&argv[1]) {
                volatile.insert(argv[2].clone());
            }
        }
        let is_excused = |op: &Op| {
            let is_during = |&(node, start, end): &(u16, Micros, Micros)| {
                op.node == node && op.invoke <= end && op.ended.is_some_and(|at| at >= start)
            };
            op.only_reads()
                && self.0.iter().any(is_during)
                && op.keys().iter().any(|key| volatile.contains(*key))
        };
        history.ops.retain(|op| !is_excused(op));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::{Outcome, Shape};

    fn op((node, at_ms, line): (u16, u64, &str)) -> Op {
        Op {
            client: 0,
            group: 0,
            cmds: vec![line.split(' ').map(Vec::from).collect()],
            shape: Shape::Single,
            invoke: at_ms * MS,
            ended: Some(at_ms * MS + 1),
            outcome: Outcome::Unknown,
            node,
            conn: None,
            stamp: 0,
        }
    }

    #[test]
    fn only_reads_of_volatile_keys_on_the_paused_node_are_left_out() {
        let ops = [
            (0, 1, "SET a x PX 5"),
            (0, 50, "GET a"),
            (0, 200, "GET a"),
            (0, 201, "GET b"),
            (1, 202, "GET a"),
            (0, 203, "DEL a"),
            (0, 2000, "GET a"),
        ];
        let mut history = History {
            ops: ops.map(op).into(),
            ..History::default()
        };
        let mut pauses = WritePauses::default();
        pauses.remove_hidden_keys(&mut history);
        assert_eq!(history.ops.len(), ops.len());
        pauses.on_log(0, 100 * MS, "FAILOVER requested to any replica.");
        pauses.remove_hidden_keys(&mut history);
        assert_eq!(
            Vec::from_iter(history.ops.iter().map(|op| op.invoke / MS)),
            [1, 50, 201, 202, 203, 2000]
        );
    }

    #[test]
    fn the_pause_of_a_shutdown_ends_with_the_restart_or_when_it_is_given_up() {
        for end in [
            "Ready to accept connections tcp",
            "Shutdown manually aborted.",
            "Errors trying to shut down the server. Check the logs for more information.",
        ] {
            let ops = [
                (0, 1, "SET a x PX 5"),
                (0, 20_000, "GET a"),
                (0, 40_000, "GET a"),
            ];
            let mut history = History {
                ops: ops.map(op).into(),
                ..History::default()
            };
            let mut pauses = WritePauses::default();
            pauses.on_log(0, 100 * MS, "User requested shutdown...");
            pauses.on_log(0, 30_000 * MS, end);
            pauses.remove_hidden_keys(&mut history);
            assert_eq!(
                Vec::from_iter(history.ops.iter().map(|op| op.invoke / MS)),
                [1, 40_000]
            );
        }
    }
}
