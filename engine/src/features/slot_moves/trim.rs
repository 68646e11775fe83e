//! Keys in slots of other shards: they are hidden, and deleted in steps unless they are on their way here.

use alloc::format;
use alloc::vec::Vec;

use super::context::Context;
use super::state::Moves;
use crate::cluster::Cluster;
use crate::cluster::slots::SlotSet;
use crate::data::keyspace::DeletionCause;
use crate::face::{LogLevel, Now};
use crate::store::Store;

/// Most keys in one step. Clients add none of this work, so a step need not grow with their load.
const STEP_KEYS: usize = 128;

/// Has the keys of these slots deleted, as far as they are not ours when it is their turn.
pub(crate) fn trim(cx: &mut Context<'_>, slots: impl Iterator<Item = u16>) {
    let store = &cx.keyspace.store;
    let is_foreign = |slot: u16| !cx.cluster.shard_slots().contains(slot);

    let slots =
        slots.filter(|slot| is_foreign(*slot) && (cx.is_loading || store.slot_size(*slot) > 0));
    cx.moves.trimming.extend(slots);
    hide(cx);
}

/// Whether a slot of another shard has keys here that are arriving by a migration, or are to be deleted.
pub(crate) fn has_old_keys(cluster: &Cluster, moves: &Moves, store: &Store, slot: u16) -> bool {
    (moves.trimming.contains(slot) || cluster.ledger().of_slot(slot).is_some())
        && !cluster.shard_slots().contains(slot)
        && !cluster.is_open(slot)
        && store.slot_size(slot) > 0
}

/// Has our copy of the keys deleted that another primary of our shard serves. In a group they stay: that one
/// may not be the leader.
pub(super) fn trim_split_shard(cx: &mut Context<'_>, now: Now) {
    let cluster = &*cx.cluster;
    if cx.has_group() || !cluster.is_settled(now) {
        return;
    }
    let is_left_over = |slot: &u16| {
        cx.keyspace.store.slot_size(*slot) > 0
            && cluster.ledger().of_slot(*slot).is_none()
            && !cluster.is_open(*slot)
            && !cx.moves.trimming.contains(*slot)
            && !cluster.shard_slots().contains(*slot)
    };
    let slots: SlotSet = cluster
        .slots_of_siblings()
        .iter()
        .filter(is_left_over)
        .collect();
    if slots.is_empty() {
        return;
    }
    let size = |slot| cx.keyspace.store.slot_size(slot);
    let (keys, count): (usize, _) = (slots.iter().map(size).sum(), slots.len());
    cx.log(
        LogLevel::Warning,
        format!("Deleting {keys} keys in {count} slots that another primary of this shard serves"),
    );
    trim(cx, slots.iter());
}

/// After a promotion: warns of keys whose slots have moved while we had no link. They are not deleted, because they may as
/// well be the only copy of what a Redis was importing. (A group elects only a node with the newest data.)
pub(crate) fn report_left_over_keys(cx: &mut Context<'_>) {
    let cluster = &*cx.cluster;
    let is_left_over = |slot: &u16| {
        cluster.is_served(*slot)
            && !cluster.shard_slots().contains(*slot)
            && !cluster.ledger().mentions(*slot)
    };
    let slots = cx.keyspace.store.slots_with_keys().into_iter();
    let slots: SlotSet = slots.filter(is_left_over).collect();
    if !slots.is_empty() && !cx.has_group() {
        let text = format!(
            "Promoted with keys in slots of other nodes: {}. If they are old copies, delete them with CLUSTER FLUSHSLOT",
            slots.text()
        );
        cx.log(LogLevel::Warning, text);
    }
}

/// Tells the store which keys to hide.
pub(super) fn hide(cx: &mut Context<'_>) {
    let cluster = &*cx.cluster;
    if cx.moves.trimming.is_empty() && cluster.ledger().records().is_empty() {
        return cx.keyspace.store.hide_slots(None);
    }
    let mut hidden = cx.moves.trimming.clone();
    for record in cluster.ledger().records() {
        hidden.unite(&record.slots);
    }
    hidden.subtract(cluster.shard_slots());
    let hidden = (!hidden.is_empty()).then(|| hidden.bitmap());
    cx.keyspace.store.hide_slots(hidden);
}

/// Deletes some keys; true if there are more that can be deleted now.
pub(crate) fn trim_step(cx: &mut Context<'_>) -> bool {
    if cx.moves.trimming.is_empty() || cx.is_frozen {
        return false;
    }
    if !cx.is_primary() || !cx.leads() {
        return false;
    }
    let mut left = STEP_KEYS;
    let slots: Vec<u16> = cx.moves.trimming.iter().take(left).collect();
    let of_rivals = cx.slots_of_rivals();
    for slot in slots {
        let cluster = &*cx.cluster;
        let is_wanted = cluster.shard_slots().contains(slot)
            || of_rivals.contains(slot)
            || cluster.ledger().has_taken(slot)
            || cluster.is_open(slot);
        if !is_wanted {
            left -= delete_keys(cx, slot, left);
        }
        if !is_wanted && cx.keyspace.store.slot_size(slot) > 0 {
            break;
        }
        cx.moves.trimming.remove(slot);
    }
    hide(cx);
    !cx.moves.trimming.is_empty()
}

/// Deletes up to `most` keys of a slot; returns their number.
fn delete_keys(cx: &mut Context<'_>, slot: u16, most: usize) -> usize {
    let Context {
        config,
        stats,
        keyspace,
        ..
    } = cx;
    let mut deleted = 0;
    for db in 0..keyspace.store.databases().len() {
        for name in keyspace.store.some_slot_keys(db, slot, most - deleted) {
            let key = keyspace.store.hasher().key(&name);
            if let Some(place) = keyspace.store.find(db, key) {
                keyspace.remove_between_commands(
                    (config, stats),
                    db,
                    key,
                    place,
                    DeletionCause::Moved,
                );
                deleted += 1;
            }
        }
    }
    deleted
}
