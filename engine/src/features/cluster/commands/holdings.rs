//! The slots for which this node answers when a command concerns all shards.

use alloc::collections::BTreeMap;

use crate::cluster::{Cluster, Route, RouteRequest};
use crate::data::error::{CommandError, Outcome};
use crate::executor::server_state::Server;
use crate::face::Now;
use crate::features::forwarding::sweep::Holdings;
use crate::store::{SLOT_SHIFT, Store};
use crate::value::slot_set::SlotSet;

/// The slots on which this node would execute a read now.
pub(crate) fn answered_slots(cluster: &Cluster, store: &Store, now: Now) -> SlotSet {
    let (mut slots, moving) = own_slots(cluster, store, now);
    // One stands for all that are not changing hands.
    if !(slots.iter().next()).is_some_and(|slot| is_answered(cluster, store, now, slot)) {
        slots = SlotSet::new();
    }
    slots.unite(&moving);
    slots
}

/// This node's slots that are not changing hands, and those of the others on which it would execute a read now.
fn own_slots(cluster: &Cluster, store: &Store, now: Now) -> (SlotSet, SlotSet) {
    let (mut slots, mut moving) = (cluster.nodes().me().slots.clone(), SlotSet::new());
    for record in cluster.ledger().records() {
        moving.unite(&record.slots);
    }
    moving.intersect(&slots);
    slots.subtract(&moving);
    let mut answered = SlotSet::new();
    answered.extend((moving.iter()).filter(|slot| is_answered(cluster, store, now, *slot)));
    (slots, answered)
}

fn is_answered(cluster: &Cluster, store: &Store, now: Now, slot: u16) -> bool {
    let read = RouteRequest {
        slot,
        ..RouteRequest::default()
    };
    cluster.route(now, &read) == Route::Local && !store.hides_hash(u64::from(slot) << SLOT_SHIFT)
}

/// Answers `CLUSTER PEER HOLDINGS slots importable`, also while the cluster is down.
pub(crate) fn answer(s: &mut Server<'_>, slots: &[u8], importable: &[u8]) -> Outcome {
    let parse = |text| SlotSet::parse(text).ok_or(CommandError::SYNTAX);
    let (asked, importable) = (parse(slots)?, parse(importable)?);
    let (cluster, store) = (s.state.in_cluster(), &s.state.keyspace.store);
    let (nodes, db) = (cluster.nodes(), s.session.db);
    let keys = |slot| store.slot_size_in(db, slot) as u64;
    let (mut settled, moving) = own_slots(cluster, store, s.now);
    settled.unite(&moving);
    settled.intersect(&asked);
    let imported = (importable.iter()).filter(|slot| !nodes.me().slots.contains(*slot));
    let mut shared = BTreeMap::from_iter(imported.map(|slot| (slot, (keys(slot), None))));
    for (&slot, &target) in &nodes.slots.migrating {
        if settled.remove(slot) {
            shared.insert(slot, (keys(slot), Some(nodes.node(target).id)));
        }
    }
    let holdings = Holdings {
        epoch: nodes.me().config_epoch,
        keys: settled.iter().map(keys).sum(),
        settled,
        shared,
    };
    holdings.write(&mut s.session.out);
    Ok(())
}
