//! Coverage marks: rare events that worlds must reach, or the checkers check nothing.
//!
//! Most marks are recognised by the server's log lines; the world counts the others itself. Each test in
//! `sim/tests/worlds.rs` names the marks that its worlds must reach, and so does each scenario file without a planted bug.

use aho_corasick::{AhoCorasick, AhoCorasickKind};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

/// A mark, and a part of the log line that stands for it.
const LOGS: &[(&str, &str)] = &[
    ("acks.resumed", "Replicas acknowledge writes again"),
    ("acks.timed-out", "replies do not wait for them until"),
    ("aof.error-solved", "AOF write error looks solved"),
    ("aof.refused-write", "Error writing to the AOF file"),
    (
        "aof.rewrite-failed",
        "Background AOF rewrite terminated with error",
    ),
    (
        "aof.sync-failed",
        "for fsync error when the AOF fsync policy",
    ),
    ("aof.sync-failed", "fsync the AOF file:"),
    ("aof.torn-tail", "!!! Truncating the AOF"),
    ("aof.torn-transaction", "Revert incomplete MULTI/EXEC"),
    (
        "aof.unsure-after-restart",
        "and no rewrite has succeeded since",
    ),
    ("bus.bad-frame", "Bad message length or signature"),
    ("bus.impossible-epoch", "with an impossible epoch"),
    ("client.flood-ended", "reached max query buffer length"),
    ("cluster.epoch-collision", "configEpoch collision with node"),
    (
        "cluster.failure-cleared",
        "and nobody is serving its slots after some time",
    ),
    ("cluster.minority", "Cluster state changed: fail"),
    ("cluster.promotion-recalled", "nodes.conf is outdated"),
    ("cluster.replica-migrates", "Migrating to orphaned master"),
    ("cluster.taken-over", "Configuration change detected"),
    ("cluster.won", "Failover election won"),
    ("config.reloaded", "Configuration reloaded"),
    ("election.expired", "Failover attempt expired"),
    ("election.rank-worse", "Replica rank updated to"),
    (
        "election.stale-data",
        "Disconnected from master for longer than allowed",
    ),
    ("failover.aborted", "Replica never caught up before timeout"),
    (
        "failover.handed-over",
        "MASTER MODE enabled (failover request",
    ),
    ("failover.manual-suspended", "Manual failover suspended"),
    ("failover.manually-aborted", "Failover manually aborted"),
    ("failover.manual-timed-out", "Manual failover timed out."),
    (
        "failover.rejected",
        "Failover target rejected psync request",
    ),
    ("group.changed", "writes and elections now need"),
    ("group.handed-over", "Handing the group over to"),
    ("group.joined", "GROUP JOIN: the group may replace"),
    ("group.recovered", "GROUP RECOVER: going on"),
    ("group.renamed", "no longer has the data of the member"),
    ("group.restored", "has replaced the data"),
    ("group.stalled", "No majority of the group acknowledges"),
    ("group.stepped-down", "No longer leading the group"),
    ("keys.import-completed", "Completing the import of slots"),
    ("keys.import-defended", "was imported already"),
    ("keys.import-inherited", "are still moving from"),
    ("keys.migration-inherited", "are still moving to"),
    (
        "link.cached-primary",
        "Caching the disconnected master state",
    ),
    ("link.loop-refused", "Refusing to replicate in a loop"),
    ("link.overrun", "for overcoming of output buffer limits"),
    ("link.timed-out", "MASTER timeout: no data nor PING"),
    (
        "migration.asked-in-vain",
        "the target has not taken the slots",
    ),
    ("migration.cancelled", "was cancelled"),
    ("migration.drained", " drain "),
    ("migration.failed", "has failed: "),
    ("migration.rebalanced", "Rebalancing: move"),
    ("migration.replica-assigned", "Rebalancing: replicate"),
    ("migration.series", "0000000000000002 has succeeded"),
    ("migration.succeeded", "has succeeded after"),
    ("psync.accepted", "Partial resynchronization request from"),
    ("psync.new-id", "Master replication ID changed to"),
    ("psync.no-backlog", "for lack of backlog"),
    ("psync.other-history", "Replication ID mismatch"),
    ("psync.too-far", "Requested offset for second ID was"),
    ("save.failed", "Background saving error"),
    ("sentinel.elected", "+elected-leader"),
    ("sentinel.no-good-replica", "-failover-abort-no-good-slave"),
    ("sentinel.not-elected", "-failover-abort-not-elected"),
    (
        "sentinel.promotion-timed-out",
        "-failover-abort-slave-timeout",
    ),
    ("sentinel.reboot-seen", "+reboot"),
    ("sentinel.reconfigured-replica", "+fix-slave-config"),
    ("sentinel.returned-primary", "+convert-to-slave"),
    ("sentinel.tilt", "+tilt"),
    ("shutdown.aborted", "Shutdown manually aborted"),
    (
        "shutdown.waits-for-base",
        "The shutdown waits for the initial AOF",
    ),
    ("sync.last-replica-dropped", "last replica dropped"),
    ("sync.set-aside", "This replica's data was set aside"),
    ("sync.snapshot-failed", "BGSAVE child returned an error"),
    ("sync.through-file", "receiving all of it into a file first"),
    ("vote.denied.config", "> reqEpoch ("),
    ("vote.denied.empty", "it has no data"),
    ("vote.denied.epoch", "< curEpoch("),
    ("vote.denied.primary", "it is a master node"),
    ("vote.denied.recent", "can't vote about this master before"),
    ("vote.denied.up", "its master is up"),
    ("vote.denied.voted", "already voted for epoch"),
    ("vote.granted", "Failover auth granted"),
];

/// The marks that worlds count themselves.
const COUNTED: &[&str] = &[
    "acl.expelled",
    "acl.refused",
    "acl.refused-after-waiting",
    "acl.refused-in-exec",
    "bank.audited",
    "cache.flushed",
    "cache.invalidated",
    "cache.redirected",
    "cluster.cut-off",
    "cluster.failure-judged",
    "cluster.forgotten",
    "cluster.new-address",
    "cluster.rebuilt",
    "cluster.reset",
    "cluster.stranger",
    "cluster.upgraded",
    "conversation.outlasted-leader",
    "core.served",
    "disk.error",
    "disk.read-failed",
    "disk.restored",
    "disk.rolled-back",
    "disk.rot-found",
    "disk.wiped",
    "disk.zeros",
    "group.member-moved",
    "keys.in-doubt",
    "keys.migrated",
    "keys.slot-moved",
    "link.stale-data",
    "link.too-few-replicas",
    "load.compressed",
    "load.evicted",
    "load.evicted_adaptively",
    "load.evicted_for_waste",
    "load.expired",
    "memory.refused",
    "promotion.automatic",
    "promotion.coordinated",
    "promotion.forced",
    "promotion.takeover",
    "pubsub.heard",
    "pubsub.slot-left",
    "queue.audited",
    "queue.replicas-awaited",
    "queue.timed-out",
    "queue.unblocked",
    "recording.compared",
    "rehearsal.begun",
    "rehearsal.ended",
    "script.busy",
    "script.killed",
    "script.unkillable",
    "seals.audited",
    "search.all-shards",
    "search.compressed",
    "search.scanned",
    "sentinel.failover",
    "stream.compared",
    "tickets.audited",
    "waitaof.local",
    "waitaof.replicas",
];

/// The marks that are too rare for random worlds: each is for a scenario file.
pub const RARE: &[&str] = &[
    "audit.waited",
    "cluster.forgotten-owner-spared",
    "cluster.replica-sent-back",
    "cluster.reset-and-met",
    "disk.rot-left",
    "operator.asked-replica-for-keys",
    "operator.found-misled-replica",
    "operator.gave-move-up",
    "operator.hurried",
    "operator.redirected-replica",
    "operator.toggled-log",
    "operator.took-stale-file-back",
    "phase.outlasted-by-load",
    "shutdown.expired-by-primary",
];

/// The marks that random worlds reach, in order.
pub fn all() -> BTreeSet<&'static str> {
    let logged = LOGS.iter().map(|(mark, _)| mark);
    logged.chain(COUNTED).copied().collect()
}

/// Whether a mark has this name.
pub(crate) fn exists(mark: &str) -> bool {
    COUNTED.contains(&mark) || RARE.contains(&mark) || LOGS.iter().any(|(name, _)| *name == mark)
}

/// How often each mark was hit.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Marks(BTreeMap<&'static str, u64>);

impl Marks {
    /// Counts a mark.
    pub(crate) fn hit(&mut self, mark: &'static str) {
        let hits = self.0.entry(mark).or_default();
        assert!(*hits > 0 || exists(mark), "{mark} is not listed");
        *hits += 1;
    }

    /// Counts the marks of a log line.
    pub fn log(&mut self, line: &str) {
        static WORDS: LazyLock<AhoCorasick> = LazyLock::new(|| {
            AhoCorasick::builder()
                .kind(Some(AhoCorasickKind::DFA))
                .build(LOGS.iter().map(|(_, words)| words))
                .expect("they are few and short")
        });
        for found in WORDS.find_overlapping_iter(line) {
            self.hit(LOGS[found.pattern()].0);
        }
    }

    /// How often a mark was hit.
    pub fn of(&self, mark: &str) -> u64 {
        self.0.get(mark).copied().unwrap_or_default()
    }

    /// The marks that were never hit, in order.
    pub fn never_reached(&self) -> Vec<&'static str> {
        all()
            .into_iter()
            .filter(|mark| self.of(mark) == 0)
            .collect()
    }

    /// Adds the counts of another world.
    pub fn add(&mut self, other: &Marks) {
        for (mark, hits) in &other.0 {
            *self.0.entry(mark).or_default() += hits;
        }
    }

    /// All marks that were hit, in order, with their counts.
    pub fn describe(&self) -> String {
        let text = self.0.iter().map(|(mark, hits)| format!("{mark} {hits}"));
        text.collect::<Vec<_>>().join(", ")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn log_lines_count_marks() {
        let mut marks = Marks::default();
        marks.log("Failover auth denied to x: already voted for epoch 7");
        marks.log("nothing of note");
        let mut all = Marks::default();
        all.hit("disk.wiped");
        all.add(&marks);
        all.add(&marks);
        assert_eq!(all.describe(), "disk.wiped 1, vote.denied.voted 2");
        assert_eq!(all.of("vote.granted"), 0);
        let missing = all.never_reached();
        assert_eq!(missing.len(), super::all().len() - 2);
        assert!(missing.contains(&"vote.granted") && !missing.contains(&"disk.wiped"));
    }
}
