//! Brings the keys of a slot that has one owner together, and closes the slot.

use super::{best_owner, stakes};
use crate::cluster::console::say;
use crate::cluster::failure::Outcome;
use crate::cluster::members::Cluster;
use crate::cluster::moves::Progress;
use crate::cluster::moves::keys::Route;
use crate::cluster::options::Options;
use crate::cluster::plan::repair::{self, Mark, Repair, Stake};
use crate::cluster::view::Entry;
use crate::cluster::wait;

/// Chooses the repair, and makes it. The numbers of the cases are those of redis-cli.
pub(crate) fn repair(cluster: &mut Cluster, options: &Options, slot: u16) -> Outcome {
    let stakes = stakes(cluster, slot)?;
    let owner = best_owner(&stakes)?;
    match repair::choose(&stakes, owner) {
        Repair::Finish { target } => {
            finish(cluster, options, slot, (owner, target), &stakes)?;
            cluster.record_owner(slot, target);
            // If that was its last slot, it may be a replica now.
            cluster.nodes[owner].entry = cluster.nodes[owner].view()?.myself;
        }
        Repair::Gather => {
            let node = &cluster.nodes[owner];
            say!(
                Step,
                ">>> Case 2: Moving all the {slot} slot keys to its owner {node}"
            );
            gather(cluster, options, slot, owner, &stakes)?;
        }
        Repair::Close => close(cluster, slot, &stakes)?,
    }
    close_on_replicas(cluster, slot)
}

/// Moves all keys of the slot to its owner, and tells all primaries who that is.
pub(crate) fn gather(
    cluster: &Cluster,
    options: &Options,
    slot: u16,
    owner: usize,
    stakes: &[Stake],
) -> Outcome {
    let owner_node = &cluster.nodes[owner];
    // While it is migrating, it would redirect the keys that it is sent.
    owner_node.close_slot(slot)?;
    let others = || stakes.iter().filter(|stake| stake.node != owner);
    for stake in others() {
        cluster.nodes[stake.node].learn_owner(slot, owner_node)?;
    }
    let involved: Vec<&Stake> = others().filter(|stake| stake.is_involved()).collect();
    collect(cluster, options, slot, (owner, owner), &involved)
}

fn finish(
    cluster: &Cluster,
    options: &Options,
    slot: u16,
    (owner, target): (usize, usize),
    stakes: &[Stake],
) -> Outcome {
    let (from, to) = (&cluster.nodes[owner], &cluster.nodes[target]);
    let is_third = |stake: &&Stake| stake.is_involved() && ![owner, target].contains(&stake.node);
    let third: Vec<&Stake> = stakes.iter().filter(is_third).collect();
    if third.is_empty() {
        say!(Step, ">>> Case 1: Moving slot {slot} from {from} to {to}");
    } else {
        say!(
            Step,
            ">>> Case 3: Moving slot {slot} from {from} to {to} and closing it on all the other importing nodes."
        );
        to.set_slot(slot, "IMPORTING", from)?;
        collect(cluster, options, slot, (owner, target), &third)?;
    }
    Route::new(from, to, options, Progress::Lines)?.move_slot(cluster, slot)
}

/// Empties and closes the slot on nodes that do not own it. Their keys go to the target.
fn collect(
    cluster: &Cluster,
    options: &Options,
    slot: u16,
    (owner, target): (usize, usize),
    holders: &[&Stake],
) -> Outcome {
    let holders = || holders.iter().map(|stake| &cluster.nodes[stake.node]);
    // All are marked before a key moves, so that `check` shows them if this stops halfway.
    for node in holders() {
        if node.entry.migrating.contains_key(&slot) {
            node.close_slot(slot)?;
        }
        node.set_slot(slot, "IMPORTING", &cluster.nodes[owner])?;
    }
    for node in holders() {
        let route = Route::new(node, &cluster.nodes[target], options, Progress::Lines)?;
        route.move_strays(cluster, slot)?;
        say!(Step, ">>> Setting {slot} as STABLE in {node}");
        node.close_slot(slot)?;
    }
    Ok(())
}

fn close(cluster: &Cluster, slot: u16, stakes: &[Stake]) -> Outcome {
    let has_importers = stakes.iter().any(|stake| stake.mark == Mark::Importing);
    if has_importers {
        say!(
            Step,
            ">>> Case 3: Closing slot {slot} on both migrating and importing nodes."
        );
    }
    for stake in stakes.iter().filter(|stake| stake.mark != Mark::None) {
        let node = &cluster.nodes[stake.node];
        if !has_importers {
            say!(Step, ">>> Case 4: Closing slot {slot} on {node}");
        }
        node.close_slot(slot)?;
    }
    Ok(())
}

/// Replicas of Valkey have the marks of their primaries, and lose them only by what these send.
fn close_on_replicas(cluster: &Cluster, slot: u16) -> Outcome {
    let is_open =
        |entry: &Entry| entry.migrating.contains_key(&slot) || entry.importing.contains_key(&slot);
    let replicas = cluster.nodes.iter().filter(|node| !node.is_primary());
    for replica in replicas.filter(|node| is_open(&node.entry)) {
        let primary = replica
            .entry
            .primary
            .as_ref()
            .and_then(|id| cluster.find(id));
        if let Some(primary) = primary {
            cluster.nodes[primary].close_slot(slot)?;
            let obstacle = || format!("the replica {replica} has slot {slot} open");
            wait::until(|| Ok(is_open(&replica.view()?.myself).then(obstacle)))?;
        }
    }
    Ok(())
}
