//! Finds owners for slots that have none. As in redis-cli, each kind needs a typed `yes`, also with `--cluster-yes`.

use super::{best_owner, no_owner, owner, stakes};
use crate::cluster::console::{self, say};
use crate::cluster::failure::Outcome;
use crate::cluster::members::Cluster;
use crate::cluster::plan::repair;
use crate::cluster::slots;
use std::collections::BTreeMap;

/// Covers what the user agrees to. Returns the slots whose keys have yet to move to their new owners.
pub(crate) fn cover(cluster: &mut Cluster, uncovered: &[u16]) -> Outcome<Vec<u16>> {
    say!(Step, ">>> Fixing slots coverage...");
    let (mut empty, mut single, mut scattered) = (Vec::new(), BTreeMap::new(), Vec::new());
    for (&slot, holders) in uncovered.iter().zip(holders(cluster, uncovered)?) {
        match holders[..] {
            [] => empty.push(slot),
            [holder] => drop(single.insert(slot, holder)),
            _ => scattered.push(slot),
        }
    }
    let how = "covering with a random node";
    if confirm(&empty, "no keys across the cluster", how) {
        let sizes = cluster.primaries().map(|(i, node)| (i, node.slots.len()));
        let owners = repair::cover_empty(&empty, sizes.collect());
        if owners.is_empty() {
            return Err(no_owner());
        }
        give(cluster, owners)?;
    }
    let how = "covering with those nodes";
    if confirm(single.keys(), "keys in just one node", how) {
        give(cluster, single)?;
    }
    let how = "moving keys into a single node";
    if !confirm(&scattered, "keys in multiple nodes", how) {
        return Ok(Vec::new());
    }
    for &slot in &scattered {
        let stakes = stakes(cluster, slot)?;
        let owner = best_owner(&stakes)?;
        let node = &cluster.nodes[owner];
        say!(Step, ">>> Covering slot {slot} moving keys to {node}");
        owner::assign(cluster, slot, owner, &stakes)?;
    }
    Ok(scattered)
}

/// For each slot, the primaries that have keys of it.
fn holders(cluster: &Cluster, slots: &[u16]) -> Outcome<Vec<Vec<usize>>> {
    let mut holders = vec![Vec::new(); slots.len()];
    for (index, node) in cluster.primaries() {
        for (holders, keys) in holders.iter_mut().zip(node.key_counts(slots)?) {
            if keys > 0 {
                holders.push(index);
            }
        }
    }
    Ok(holders)
}

fn confirm<'a>(slots: impl IntoIterator<Item = &'a u16>, what: &str, how: &str) -> bool {
    let list = slots::text(slots);
    if list.is_empty() {
        return false;
    }
    say!(Plain, "The following uncovered slots have {what}:\n{list}");
    console::confirm(&format!("Fix these slots by {how}?"))
}

/// Gives each slot to its node, with one new epoch for each node.
fn give(cluster: &mut Cluster, owners: impl IntoIterator<Item = (u16, usize)>) -> Outcome {
    let mut by_owner: BTreeMap<usize, Vec<u16>> = BTreeMap::new();
    for (slot, owner) in owners {
        by_owner.entry(owner).or_default().push(slot);
    }
    for (owner, slots) in by_owner {
        let node = &mut cluster.nodes[owner];
        for slot in &slots {
            say!(Step, ">>> Covering slot {slot} with {node}");
        }
        owner::claim(node, &slots)?;
        node.slots.extend(slots);
    }
    Ok(())
}
