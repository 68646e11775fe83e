//! R11: a full synchronisation loses no data.
//!
//! * A replica that keeps files shows its link as up only when its platter has a snapshot of the new history.
//! * Before a primary that has begun anew replaces such a replica's data without an order, that data is in a file of its own.
//! * A replica gives up its keys only for a primary's, unless it has `flush-before-load`.

use super::{Invariant, Violation};
use crate::aim::SyncMoment;
use crate::disk::Disk;
use crate::probe::{ReplicaProbe, Standing};
use crate::time::Micros;
use reprise_engine::Now;
use reprise_engine::rdb::{Decoder, Event, Facts, LoadedReplication};
use std::collections::{BTreeMap, BTreeSet};

type Id = [u8; 40];
type Image = BTreeMap<String, Vec<u8>>;

/// Follows the replicas through their full synchronisations.
#[derive(Debug, Default)]
pub(crate) struct FullSyncs {
    replicas: BTreeMap<u16, Replica>,
    /// The ids that primaries have had, and whether each began a history instead of continuing one.
    primary_ids: BTreeMap<Id, bool>,
}

#[derive(Debug, Default)]
struct Replica {
    full_syncs: u64,
    has_keys: bool,
    /// The ids that its data has had since the last full synchronisation.
    ids: BTreeSet<Id>,
    /// The replica has had a link, and since then no order, and files all the time.
    is_unordered: bool,
    /// Until it shows its link as up: its platter and its offset when the data was replaced.
    unsaved: Option<(Image, u64)>,
}

impl FullSyncs {
    /// The node's process ended.
    pub(crate) fn gone(&mut self, node: u16) {
        self.replicas.remove(&node);
    }

    /// Handles a line of a node's log.
    pub(crate) fn on_log(&mut self, node: u16, line: &str) -> Option<SyncMoment> {
        if line.starts_with("REPLICAOF ") || line.starts_with("MASTER MODE enabled") {
            self.replicas.get_mut(&node)?.is_unordered = false;
        }
        (line.starts_with("MASTER <-> REPLICA sync: receiving")).then_some(SyncMoment::Transfer)
    }

    /// A node is a primary.
    pub(crate) fn observe_primary(&mut self, node: u16, standing: &Standing) {
        self.replicas.remove(&node);
        (self.primary_ids.entry(standing.replid)).or_insert(standing.previous.is_none());
    }

    /// Checks a replica after a turn. `disk` is `None` if operators or faults have changed its files. Returns whether it has
    /// just ended a full synchronisation.
    pub(crate) fn observe_replica(
        &mut self,
        (node, at): (u16, Micros),
        standing: &Standing,
        probe: &ReplicaProbe,
        disk: Option<&Disk>,
    ) -> Result<bool, Violation> {
        let broken = |text| {
            Err(Violation::new(
                Invariant::SafeSync,
                at,
                format!("n{node} {text}"),
            ))
        };
        let replica = self.replicas.entry(node).or_insert_with(|| Replica {
            full_syncs: standing.full_syncs,
            ..Replica::default()
        });
        let disk = disk.filter(|_| probe.keeps_files);
        let had_keys = std::mem::replace(&mut replica.has_keys, probe.has_keys);
        if std::mem::replace(&mut replica.full_syncs, standing.full_syncs) != standing.full_syncs {
            let begins_anew = self.primary_ids.get(&standing.replid).copied();
            let old_ids = std::mem::take(&mut replica.ids);
            let image = disk.map(Disk::durable_image);
            replica.unsaved = Some((image.clone().unwrap_or_default(), standing.offset));
            if had_keys && begins_anew.is_none() && !standing.link_up && !probe.may_flush_first {
                return broken("has given up its keys for no primary's data");
            }
            let is_surprise = replica.is_unordered && probe.follows_by_order;
            if let Some(image) =
                image.filter(|_| had_keys && is_surprise && begins_anew == Some(true))
                && !old_ids.contains(&standing.replid)
                && !has_set_aside(&image, &old_ids)
            {
                return broken("has taken another history, and its own is in no file");
            }
        }
        replica.ids.insert(standing.replid);
        replica.is_unordered = (replica.is_unordered || standing.link_up) && probe.keeps_files;
        let Some((before, offset)) = replica.unsaved.take_if(|_| probe.shows_link_up) else {
            return Ok(false);
        };
        match disk.filter(|_| probe.saves_snapshots) {
            Some(disk) if !has_new_data(&disk.durable_image(), &before, &replica.ids, offset) => {
                broken("shows its link as up, but would restart with its old data")
            }
            _ => Ok(true),
        }
    }
}

/// The replication fields of a snapshot.
fn history(file: &[u8]) -> LoadedReplication {
    let (mut decoder, mut facts) = (Decoder::new(None, false, &[]), Facts::default());
    decoder.feed(file);
    while let Ok(event) = decoder.next_event()
        && !matches!(
            event,
            Event::NeedMore | Event::End { .. } | Event::SelectDb(_)
        )
    {
        facts.learn(Now::default(), &event, |_, _| {});
    }
    facts.replication
}

/// Whether a snapshot names one of these ids; or none, as when its stream cannot be continued.
fn is_of(history: &LoadedReplication, ids: &BTreeSet<Id>) -> bool {
    (history.id.as_ref()).is_none_or(|id| ids.iter().any(|known| known == id.as_bytes()))
}

fn has_set_aside(image: &Image, ids: &BTreeSet<Id>) -> bool {
    (image.iter())
        .any(|(path, file)| path.starts_with("dump-set-aside-") && is_of(&history(file), ids))
}

/// Whether a start would load a snapshot of the history with these ids, from `offset` on.
fn has_new_data(image: &Image, before: &Image, ids: &BTreeSet<Id>, offset: u64) -> bool {
    let manifest = image.get("appendonlydir/appendonly.aof.manifest");
    let manifest = manifest
        .map(|bytes| String::from_utf8_lossy(bytes))
        .unwrap_or_default();
    let is_base = |name: &str| {
        manifest
            .lines()
            .any(|line| line.contains(name) && line.contains("type b"))
    };
    image.iter().any(|(path, file)| {
        let is_loaded =
            path == "dump.rdb" || path.strip_prefix("appendonlydir/").is_some_and(is_base);
        is_loaded && {
            let history = history(file);
            let is_new = before.get(path) != Some(file) || history.offset >= Some(offset);
            is_new && is_of(&history, ids)
        }
    })
}
