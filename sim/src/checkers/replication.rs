//! R1, R2, R3: a replication id stands for one history.
//!
//! R1: nodes with the same id and offset have the same data. R2: an offset stands for one position for ever, so a
//! process never goes back under the same id. R3: a node changes to another id without a full synchronisation only if
//! its history is a prefix of that id's history. Keepalives at the end of a history change no data and are ignored for
//! R2 and R3.

use super::{Invariant, Violation, difference};
use crate::probe::{DumpedKey, Standing};
use crate::time::Micros;
use std::collections::{BTreeMap, BTreeSet};

/// Remembers the data of each id and offset.
#[derive(Debug, Default)]
pub(crate) struct Replication {
    /// For each id and offset: the first node that was seen there, and its data.
    data: BTreeMap<([u8; 40], u64), (u16, Vec<DumpedKey>)>,
    last: BTreeMap<u16, Standing>,
    /// For each id: the id that it continues, and the offset from which on they differ.
    parents: BTreeMap<[u8; 40], ([u8; 40], u64)>,
    /// The ids with which a replica has had a link.
    replicated: BTreeSet<[u8; 40]>,
}

impl Replication {
    /// The node's process ended: the next one may start at a lower offset.
    pub(crate) fn gone(&mut self, node: u16) {
        self.last.remove(&node);
    }

    /// Checks the replication state of a node.
    pub(crate) fn observe(
        &mut self,
        node: u16,
        at: Micros,
        standing: &Standing,
    ) -> Option<Violation> {
        if standing.loading {
            // A member of a group may be going back to an earlier mark.
            self.last.remove(&node);
            return None;
        }
        if !standing.primary && standing.link_up {
            self.replicated.insert(standing.replid);
        }
        if standing.primary && !standing.journalling {
            if self.replicated.contains(&standing.replid) {
                let text = format!(
                    "node {node} does not count its writes any more, but keeps an id that a replica has had"
                );
                return Some(Violation::new(Invariant::OneStream, at, text));
            }
            // The node's writes are not counted now, so it takes a new id before a replica gets its data.
            self.data.remove(&(standing.replid, standing.offset));
        }
        let last = self.last.insert(node, *standing)?;
        let copied = last.full_syncs != standing.full_syncs;
        if last.replid == standing.replid {
            let back = standing.offset < last.data_end && !copied;
            return back.then(|| {
                let text = format!(
                    "node {node}: its offset went back from {} to {}",
                    last.offset, standing.offset
                );
                Violation::new(Invariant::OneStream, at, text)
            });
        }
        if copied {
            return None;
        }
        if standing.primary {
            // A promotion, or a primary that took a new id: it continues its own data. What it applied in the turn of
            // its promotion was not observed, so the old history may reach up to its present offset, and have another id.
            let parent = standing.previous.map_or(last.replid, |(id, _)| id);
            self.parents
                .entry(standing.replid)
                .or_insert((parent, standing.offset));
            return None;
        }
        let mut id = standing.replid;
        let mut bound = u64::MAX;
        for _ in 0..64 {
            if id == last.replid {
                let beyond = last.data_end > bound;
                return beyond.then(|| {
                    let text = format!(
                        "node {node} at offset {} continued with a history that left its own at {bound}",
                        last.offset
                    );
                    Violation::new(Invariant::PartialSync, at, text)
                });
            }
            let Some(&(parent, fork)) = self.parents.get(&id) else {
                break;
            };
            bound = bound.min(fork);
            id = parent;
        }
        // An id that no primary was seen with (such as a new replica's own) has no history to compare.
        None
    }

    /// Whether the position of a node in this state stands for its data.
    pub(crate) fn compares(standing: &Standing) -> bool {
        let is_settled = match standing.primary {
            true => standing.journalling,
            false => standing.link_up,
        };
        is_settled && !standing.loading
    }

    /// Compares the node's whole data with that of others at the same position.
    pub(crate) fn sample(
        &mut self,
        node: u16,
        at: Micros,
        standing: &Standing,
        dump: &[DumpedKey],
    ) -> Option<Violation> {
        if !Replication::compares(standing) {
            return None;
        }
        let position = (standing.replid, standing.offset);
        let (first, known) = self
            .data
            .entry(position)
            .or_insert_with(|| (node, dump.to_vec()));
        (known != dump).then(|| {
            let places = [format!("on n{first}"), format!("on n{node}")];
            let text = format!(
                "at offset {} of {}, n{first} and n{node} differ in {}",
                standing.offset,
                standing.replid.escape_ascii(),
                difference::describe([known, dump], [&places[0], &places[1]]),
            );
            Violation::new(Invariant::EqualReplicas, at, text)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn standing(primary: bool, replid: u8, offset: u64) -> Standing {
        Standing {
            loading: false,
            primary,
            replid: [replid; 40],
            offset,
            data_end: offset,
            previous: None,
            link_up: true,
            journalling: true,
            full_syncs: 0,
        }
    }

    fn dump(digest: u8) -> Vec<DumpedKey> {
        vec![DumpedKey {
            db: 0,
            key: b"k".to_vec(),
            digest: [digest; 20],
            expires_ms: None,
        }]
    }

    #[test]
    fn a_primary_that_stops_counting_writes_needs_a_new_id() {
        let mut checker = Replication::default();
        let uncounted = |replid| Standing {
            journalling: false,
            ..standing(true, replid, 10)
        };
        assert_eq!(checker.observe(1, 1, &standing(false, 1, 10)), None);
        assert!(checker.observe(0, 2, &uncounted(1)).is_some());
        assert_eq!(checker.observe(0, 3, &uncounted(2)), None);
    }

    #[test]
    fn different_data_at_the_same_offset_is_found() {
        let mut checker = Replication::default();
        assert_eq!(checker.sample(0, 1, &standing(true, 1, 10), &dump(1)), None);
        assert_eq!(
            checker.sample(1, 2, &standing(false, 1, 10), &dump(1)),
            None
        );
        assert_eq!(
            checker.sample(1, 2, &standing(false, 1, 11), &dump(2)),
            None
        );
        assert!(
            checker
                .sample(2, 3, &standing(false, 1, 10), &dump(2))
                .is_some()
        );
    }

    #[test]
    fn an_offset_stands_for_no_data_while_writes_are_not_counted() {
        let (mut checker, counted) = (Replication::default(), standing(true, 1, 10));
        checker.sample(0, 1, &counted, &dump(1));
        checker.observe(0, 2, &counted);
        assert!(checker.sample(0, 3, &counted, &dump(2)).is_some());
        checker.observe(
            0,
            4,
            &Standing {
                journalling: false,
                ..counted
            },
        );
        assert_eq!(checker.sample(0, 5, &counted, &dump(2)), None);
    }

    #[test]
    fn lower_offsets_are_found_unless_after_a_full_sync() {
        let mut checker = Replication::default();
        assert_eq!(checker.observe(0, 1, &standing(false, 1, 10)), None);
        assert!(checker.observe(0, 2, &standing(false, 1, 9)).is_some());
        let copied = Standing {
            full_syncs: 1,
            ..standing(false, 1, 5)
        };
        assert_eq!(checker.observe(0, 3, &copied), None);
        checker.gone(0);
        assert_eq!(checker.observe(0, 4, &standing(false, 1, 1)), None);
    }

    #[test]
    fn partial_sync_from_another_history_is_found() {
        let mut checker = Replication::default();
        // Node 1 follows id 1 up to offset 10 and is promoted with id 2. Node 0, primary of id 1 up to `reached`,
        // follows it.
        let mut run = |reached| {
            checker = Replication::default();
            checker.observe(0, 1, &standing(true, 1, reached));
            checker.observe(1, 1, &standing(false, 1, 10));
            checker.observe(1, 2, &standing(true, 2, 10));
            checker.observe(0, 3, &standing(false, 2, reached))
        };
        assert_eq!(run(10), None);
        assert_eq!(run(8), None);
        assert_eq!(
            run(11).map(|violation| violation.invariant),
            Some(Invariant::PartialSync)
        );
    }
}
