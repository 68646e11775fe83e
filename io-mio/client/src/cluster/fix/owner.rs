//! Gives a slot one owner, in an order in which no node deletes keys.

use crate::cluster::failure::Outcome;
use crate::cluster::members::Cluster;
use crate::cluster::node::Node;
use crate::cluster::plan::repair::{Mark, Stake};
use crate::cluster::slots;
use crate::resp::Value;

/// Makes this node the only one that claims the slot. Others that have keys of it are left importing it, so `check`
/// shows the slot until the keys have moved.
pub(crate) fn assign(cluster: &mut Cluster, slot: u16, owner: usize, stakes: &[Stake]) -> Outcome {
    let nodes = &cluster.nodes;
    let others = || stakes.iter().filter(|stake| stake.node != owner);
    // A Valkey that imports a slot takes it when the source stops claiming it.
    for stake in stakes.iter().filter(|stake| stake.mark != Mark::None) {
        nodes[stake.node].close_slot(slot)?;
    }
    // Rivals let go first: a node that is outbid deletes its keys of the slot.
    // One that only had keys or a mark when it was asked may be a rival by now.
    for stake in others().filter(|stake| stake.claims || stake.is_involved()) {
        let link = &nodes[stake.node].link;
        match link.run(&format!("CLUSTER DELSLOTS {slot}")) {
            Err(failure) if !failure.says("already unassigned") => return Err(failure),
            _ => {}
        }
    }
    claim(&nodes[owner], &[slot])?;
    for stake in others() {
        nodes[stake.node].learn_owner(slot, &nodes[owner])?;
        if stake.keys > 0 {
            nodes[stake.node].set_slot(slot, "IMPORTING", &nodes[owner])?;
        }
    }
    cluster.record_owner(slot, owner);
    for stake in stakes {
        let entry = &mut cluster.nodes[stake.node].entry;
        entry.migrating.remove(&slot);
        entry.importing.remove(&slot);
    }
    Ok(())
}

/// Has the node claim these slots under a new epoch, whoever it thinks has them.
pub(crate) fn claim(node: &Node, slots: &[u16]) -> Outcome {
    // In a transaction, so that no news of another owner comes between.
    let mut lines = vec!["MULTI".to_owned()];
    // One by one, since DELSLOTS refuses all if one has no owner.
    lines.extend(slots.iter().map(|slot| format!("CLUSTER DELSLOTS {slot}")));
    let ranges = slots::range_arguments(slots);
    lines.push(format!("CLUSTER ADDSLOTSRANGE {ranges}"));
    lines.extend(["CLUSTER BUMPEPOCH".into(), "EXEC".into()]);
    let link = &node.link;
    let replies = link.pipeline(&lines)?;
    replies.iter().try_for_each(|reply| link.accepted(reply))?;
    match replies.last().and_then(Value::items) {
        Some([.., added, bumped]) => link.accepted(added).and(link.accepted(bumped)),
        _ => Err(link.odd_reply("EXEC")),
    }
}
