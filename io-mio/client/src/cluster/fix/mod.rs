//! `fix`: the steps of `check`, each followed by its repairs.
//!
//! Each repair has two parts: the slot gets [one owner](owner), and then [its keys go there](keys). No key can move
//! while the cluster is down, so the second parts wait until all slots have owners.

mod coverage;
mod keys;
mod owner;

use super::arguments::Invocation;
use super::check::{self, Detail};
use super::console::{commas, say};
use super::failure::{Failure, Outcome, succeed_if};
use super::members::Cluster;
use super::moves::whole;
use super::options::Options;
use super::plan::repair::{self, Mark, Stake};
use super::slots::Slots;
use super::wait;

pub(crate) fn run(invocation: &Invocation<'_>) -> Outcome {
    let options = invocation.options;
    let cluster = &mut invocation.cluster()?;
    check::print_totals(cluster)?;
    let agreed = check::agreement(cluster, Detail::WithNodes)?;
    let open = check::open_slots(cluster);
    let mut postponed = fix_open_slots(cluster, options, &open)?;
    let uncovered = check::coverage(cluster);
    if !uncovered.is_empty() {
        ensure_safe(cluster, options, "slots coverage")?;
        postponed.extend(coverage::cover(cluster, &uncovered)?);
    }
    for slot in postponed {
        keys::repair(cluster, options, slot)?;
    }
    let had_shared = options.cluster_search_multiple_owners && fix_shared_slots(cluster, options)?;
    succeed_if(cluster.uncovered().is_empty())?;
    if open.is_empty() && uncovered.is_empty() && !had_shared {
        return succeed_if(agreed);
    }
    wait::for_agreement(cluster);
    Ok(())
}

/// Returns the slots whose keys cannot move yet.
fn fix_open_slots(cluster: &mut Cluster, options: &Options, open: &Slots) -> Outcome<Vec<u16>> {
    if !open.is_empty() {
        ensure_safe(cluster, options, "open slots")?;
    }
    let mut postponed = Vec::new();
    for slot in in_safe_order(cluster, open) {
        say!(Step, ">>> Fixing open slot {slot}");
        let stakes = stakes(cluster, slot)?;
        print_stakes(cluster, slot, &stakes);
        if repair::sole_owner(&stakes).is_none() {
            say!(
                Step,
                ">>> No single clear owner for the slot, selecting an owner by # of keys..."
            );
            let owner = best_owner(&stakes)?;
            let node = &cluster.nodes[owner];
            say!(Warning, "*** Configuring {node} as the slot owner");
            owner::assign(cluster, slot, owner, &stakes)?;
        }
        match cluster.uncovered().is_empty() {
            true => keys::repair(cluster, options, slot)?,
            false => postponed.push(slot),
        }
    }
    Ok(postponed)
}

/// A primary that gives its last slot away becomes a replica and drops all its keys, also those that it was importing.
/// So the slots of primaries that have only open ones are last.
fn in_safe_order(cluster: &Cluster, open: &Slots) -> Vec<u16> {
    let at_risk = (cluster.nodes.iter()).filter(|node| node.slots.is_subset(open));
    let last: Slots = at_risk.flat_map(|node| &node.slots).copied().collect();
    open.difference(&last).chain(&last).copied().collect()
}

/// Returns whether there were any.
fn fix_shared_slots(cluster: &mut Cluster, options: &Options) -> Outcome<bool> {
    let shared = check::shared_slots(cluster)?;
    if !shared.is_empty() {
        ensure_safe(cluster, options, "multiple owners")?;
    }
    for &(slot, ref owners) in &shared {
        check::print_owners(cluster, slot, owners);
        say!(Step, ">>> Fixing multiple owners for slot {slot}...");
        fix_shared_slot(cluster, options, slot).map_err(|failure| {
            failure.report();
            Failure::Stdout(format!("Failed to fix multiple owners for slot {slot}"))
        })?;
    }
    say!(Good, "[OK] No multiple owners found.");
    Ok(!shared.is_empty())
}

fn fix_shared_slot(cluster: &mut Cluster, options: &Options, slot: u16) -> Outcome {
    let stakes = stakes(cluster, slot)?;
    let owner = best_owner(&stakes)?;
    let node = &cluster.nodes[owner];
    say!(Step, ">>> Setting slot {slot} owner: {node}");
    if repair::sole_owner(&stakes).is_none() {
        owner::assign(cluster, slot, owner, &stakes)?;
    }
    keys::gather(cluster, options, slot, owner, &stakes)
}

/// Refuses to repair what may not be broken.
fn ensure_safe(cluster: &Cluster, options: &Options, what: &str) -> Outcome {
    let count = cluster.unreachable_primaries;
    if count > 0 && !options.cluster_fix_with_unreachable_masters {
        say!(
            Warning,
            "*** Fixing {what} with {count} unreachable masters is dangerous: the slots of these masters would count \
             as not covered and go to other nodes, without their keys. If the masters are gone for good and no replica \
             can take over, use the --cluster-fix-with-unreachable-masters option."
        );
        return Err(Failure::Reported);
    }
    for (_, node) in cluster.primaries() {
        if whole::is_busy(node)? {
            return Err(Failure::Stdout(format!(
                "[ERR] Node {node} is moving slots. Wait for that to end, or send CLUSTER CANCELSLOTMIGRATIONS to \
                 the source."
            )));
        }
    }
    Ok(())
}

/// What each primary has of the slot.
fn stakes(cluster: &Cluster, slot: u16) -> Outcome<Vec<Stake>> {
    let mut stakes = Vec::new();
    for (index, node) in cluster.primaries() {
        let mark = match node.entry.migrating.get(&slot) {
            Some(target) => Mark::Migrating(cluster.find(target)),
            None if node.entry.importing.contains_key(&slot) => Mark::Importing,
            None => Mark::None,
        };
        stakes.push(Stake {
            node: index,
            claims: node.slots.contains(&slot),
            keys: node.key_counts(&[slot])?.iter().sum(),
            mark,
        });
    }
    Ok(stakes)
}

fn best_owner(stakes: &[Stake]) -> Outcome<usize> {
    repair::best_owner(stakes).ok_or_else(no_owner)
}

fn no_owner() -> Failure {
    Failure::Stdout("[ERR] Can't select a slot owner. Impossible to fix.".into())
}

fn print_stakes(cluster: &Cluster, slot: u16, stakes: &[Stake]) {
    let nodes = |test: fn(&Stake) -> bool| {
        let chosen = stakes.iter().filter(move |stake| test(stake));
        chosen.map(|stake| &cluster.nodes[stake.node])
    };
    for node in nodes(|stake| !stake.claims && stake.keys > 0) {
        say!(
            Warning,
            "*** Found keys about slot {slot} in non-owner node {node}!"
        );
    }
    let migrating = commas(nodes(Stake::is_migrating));
    let importing = commas(nodes(|stake| stake.mark == Mark::Importing));
    for (state, list) in [("migrating", migrating), ("importing", importing)] {
        if !list.is_empty() {
            say!(Plain, "Set as {state} in: {list}");
        }
    }
}
