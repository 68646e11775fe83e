//! D4: no write is acknowledged while the append-only file cannot be written, nor after a failed sync.
//!
//! The checker follows the disk's answers for the append-only files:
//!
//! ```text
//! an increment cannot be synced    no write is acknowledged until a new base and a manifest are durable, or the
//!                                  process ends: a later successful sync proves nothing (DISK-7)
//! an increment cannot be written   the same, or until a write succeeds
//! ```
//!
//! It reports writes that were invoked after the server got the error, and acknowledged before the error was over.

use super::{Invariant, Violation};
use crate::disk::DiskEvent;
use crate::history::{History, Outcome};
use crate::time::Micros;
use std::collections::{BTreeMap, BTreeSet};

/// Follows the disks of all nodes.
#[derive(Debug, Default)]
pub(crate) struct WriteErrorChecker {
    nodes: BTreeMap<u16, State>,
    windows: Vec<Window>,
}

/// Node, start, end, and what failed.
type Window = (u16, Micros, Micros, &'static str);

#[derive(Clone, Debug, Default)]
struct State {
    /// Increments to which this process has written: a failed sync of another one concerns no acknowledged write.
    used: BTreeSet<String>,

    write_failed: Option<Micros>,
    sync_failed: Option<Micros>,
    /// Since the failure: a new base was renamed into place; so was the manifest that names it.
    based: bool,
    listed: bool,
}

impl State {
    fn end_failures(&mut self, node: u16, at: Micros) -> impl Iterator<Item = Window> {
        let failures = [
            (self.write_failed.take(), "a write"),
            (self.sync_failed.take(), "a sync"),
        ];
        (failures.into_iter()).filter_map(move |(since, what)| Some((node, since?, at, what)))
    }
}

impl WriteErrorChecker {
    /// Handles an answer of a node's disk.
    pub(crate) fn observe(&mut self, node: u16, at: Micros, seen: &DiskEvent) {
        let state = self.nodes.entry(node).or_default();
        match seen {
            DiskEvent::Write { path, ok: false } if increment(path) => {
                state.used.insert(path.clone());
                if state.write_failed.or(state.sync_failed).is_none() {
                    (state.based, state.listed) = (false, false);
                }
                state.write_failed.get_or_insert(at);
            }
            DiskEvent::Write { path, ok: true } if increment(path) => {
                state.used.insert(path.clone());
                let since = state.write_failed.take();
                self.windows
                    .extend(since.map(|since| (node, since, at, "a write")));
            }
            DiskEvent::Sync { path, ok: false } if state.used.contains(path) => {
                if state.sync_failed.is_none() {
                    (state.based, state.listed) = (false, false);
                }
                state.sync_failed.get_or_insert(at);
            }
            DiskEvent::Rename { to } if to.contains(".base.") => state.based = true,
            DiskEvent::Rename { to } if to.ends_with(".manifest") => state.listed = state.based,
            DiskEvent::SyncDir { path, ok: true } if !path.is_empty() && state.listed => {
                (state.based, state.listed) = (false, false);
                self.windows.extend(state.end_failures(node, at));
            }
            _ => {}
        }
    }

    /// The node's process ended.
    pub(crate) fn gone(&mut self, node: u16, at: Micros) {
        if let Some(mut state) = self.nodes.remove(&node) {
            self.windows.extend(state.end_failures(node, at));
        }
    }

    /// How many times a server could not write or sync its log.
    pub(crate) fn windows(&self) -> usize {
        self.windows.len()
    }

    /// Looks for writes that were acknowledged during an error.
    pub(crate) fn judge(mut self, history: &History, now: Micros) -> Option<Violation> {
        for node in self.nodes.keys().copied().collect::<Vec<_>>() {
            self.gone(node, now);
        }
        for op in &history.ops {
            let (Outcome::Done(_), Some(ended)) = (&op.outcome, op.ended) else {
                continue;
            };
            let node = history
                .stamps
                .get(op.stamp as usize)
                .map(|stamp| stamp.node);
            let inside = self.windows.iter().find(|&&(which, from, until, _)| {
                node == Some(which) && from < op.invoke && ended < until
            });
            if let Some(&(node, from, until, what)) = inside
                && !op.only_reads()
            {
                let text = format!(
                    "node {node} acknowledged a write though {what} of its log had failed at {from} (good again at {until}): {}",
                    op.describe()
                );
                return Some(Violation::new(Invariant::WriteErrors, ended, text));
            }
        }
        None
    }
}

/// Whether this is an increment in use; the temporary one of a first rewrite is not.
fn increment(path: &str) -> bool {
    path.ends_with(".incr.aof")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::{Op, Stamp};
    use crate::resp::Reply;

    fn found(seen: &[(Micros, DiskEvent)], command: &str, invoke: Micros, ended: Micros) -> bool {
        let mut write_errors = WriteErrorChecker::default();
        seen.iter()
            .for_each(|(at, seen)| write_errors.observe(0, *at, seen));
        let mut history = History::default();
        let stamp = history.stamp(Stamp::default());
        let op = Op::for_test(&format!("{command} k"), invoke..ended, Reply::ok());
        history.ops.push(Op { stamp, ..op });
        write_errors.judge(&history, 1000).is_some()
    }

    fn write(ok: bool) -> DiskEvent {
        let path = "appendonlydir/appendonly.aof.1.incr.aof".into();
        DiskEvent::Write { path, ok }
    }

    fn sync(ok: bool) -> DiskEvent {
        let path = "appendonlydir/appendonly.aof.1.incr.aof".into();
        DiskEvent::Sync { path, ok }
    }

    #[test]
    fn writes_acknowledged_during_write_errors_are_found() {
        let seen = [(10, write(false)), (50, write(true))];
        assert!(found(&seen, "SET", 20, 30));
        assert!(!found(&seen, "GET", 20, 30));
        assert!(!found(&seen, "SET", 5, 30));
        assert!(!found(&seen, "SET", 20, 60));
        assert!(!found(&seen, "SET", 60, 70));
    }

    #[test]
    fn failed_write_is_repaired_by_a_new_base_too() {
        let rename = |to: &str| DiskEvent::Rename { to: to.into() };
        let path = "appendonlydir".into();
        let seen = [
            (10, write(false)),
            (17, rename("appendonlydir/appendonly.aof.2.base.rdb")),
            (18, rename("appendonlydir/appendonly.aof.manifest")),
            (19, DiskEvent::SyncDir { path, ok: true }),
        ];
        assert!(found(&seen[..3], "DEL", 20, 30));
        assert!(!found(&seen, "DEL", 20, 30));
    }

    #[test]
    fn failed_sync_is_repaired_by_a_new_base_only() {
        let rename = |to: &str| DiskEvent::Rename { to: to.into() };
        let dir = || DiskEvent::SyncDir {
            path: "appendonlydir".into(),
            ok: true,
        };
        // A sync that fails before the first write belongs to a file that is not in use yet.
        let unused = [(10, sync(false)), (12, write(true))];
        assert!(!found(&unused, "SET", 20, 30));
        let mut seen = vec![
            (9, write(true)),
            (10, sync(false)),
            (11, sync(true)),
            (12, write(true)),
        ];
        assert!(found(&seen, "SET", 20, 30));
        // A new increment does not replace the base.
        seen.extend([
            (15, rename("appendonlydir/appendonly.aof.manifest")),
            (16, dir()),
        ]);
        assert!(found(&seen, "SET", 20, 30));
        seen.push((17, rename("appendonlydir/appendonly.aof.2.base.rdb")));
        seen.push((18, rename("appendonlydir/appendonly.aof.manifest")));
        seen.push((19, dir()));
        assert!(!found(&seen, "SET", 20, 30));
    }
}
