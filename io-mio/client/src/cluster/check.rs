//! `check` and `info`. Other commands begin with the same check, and `fix` repairs between its steps.

use super::arguments::Invocation;
use super::console::{commas, say};
use super::failure::{Outcome, succeed_if};
use super::members::Cluster;
use super::options::Options;
use super::slots::Slots;
use crate::slot::SLOTS;

/// How much is printed.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Detail {
    WithNodes,
    FindingsOnly,
}

/// `check`
pub(crate) fn run(invocation: &Invocation<'_>) -> Outcome {
    let cluster = invocation.cluster()?;
    print_totals(&cluster)?;
    succeed_if(problems(&cluster, invocation.options, Detail::WithNodes)? == 0)
}

/// `info`
pub(crate) fn info(invocation: &Invocation<'_>) -> Outcome {
    let cluster = invocation.cluster()?;
    print_totals(&cluster)?;
    cluster.require_all_shards()
}

/// A line for each primary, and their sum.
pub(crate) fn print_totals(cluster: &Cluster) -> Outcome {
    let mut total = 0_u64;
    for (_, node) in cluster.primaries() {
        let keys = node.link.count("DBSIZE")?;
        let (id, slots) = (node.id(), node.slots.len());
        let replicas = cluster.replicas_of(node).count();
        say!(
            Plain,
            "{node} ({id:.8}...) -> {keys} keys | {slots} slots | {replicas} slaves."
        );
        total = total.saturating_add(keys);
    }
    let primaries = cluster.primaries().count();
    say!(Good, "[OK] {total} keys in {primaries} masters.");
    let average = total as f32 / f32::from(SLOTS);
    say!(Plain, "{average:.2} keys per slot on average.");
    Ok(())
}

/// Runs all steps, and returns the number of problems that they have printed.
pub(crate) fn problems(cluster: &Cluster, options: &Options, detail: Detail) -> Outcome<usize> {
    let mut count = usize::from(!agreement(cluster, detail)?);
    open_slots(cluster);
    for node in &cluster.nodes {
        count += usize::from(!node.entry.migrating.is_empty());
        count += usize::from(!node.entry.importing.is_empty());
    }
    count += usize::from(!coverage(cluster).is_empty());
    if options.cluster_search_multiple_owners {
        let shared = shared_slots(cluster)?;
        for (slot, owners) in &shared {
            print_owners(cluster, *slot, owners);
        }
        if shared.is_empty() {
            say!(Good, "[OK] No multiple owners found.");
        }
        count += shared.len();
    }
    Ok(count)
}

/// The first step: whether the nodes agree.
pub(crate) fn agreement(cluster: &Cluster, detail: Detail) -> Outcome<bool> {
    let entry = &cluster.nodes[0];
    say!(Step, ">>> Performing Cluster Check (using node {entry})");
    if detail == Detail::WithNodes {
        for node in &cluster.nodes {
            say!(Plain, "{}", cluster.describe(node));
        }
    }
    let agrees = cluster.agrees()?;
    match agrees {
        true => say!(Good, "[OK] All nodes agree about slots configuration."),
        false => say!(Bad, "[ERR] Nodes don't agree about configuration!"),
    }
    Ok(agrees)
}

/// The second step: the slots that a node is importing or migrating.
pub(crate) fn open_slots(cluster: &Cluster) -> Slots {
    say!(Step, ">>> Check for open slots...");
    let mut open = Slots::new();
    for node in &cluster.nodes {
        let states = [
            ("migrating", &node.entry.migrating),
            ("importing", &node.entry.importing),
        ];
        for (state, slots) in states.iter().filter(|(_, slots)| !slots.is_empty()) {
            let list = commas(slots.keys());
            say!(
                Bad,
                "[WARNING] Node {node} has slots in {state} state {list}."
            );
            open.extend(slots.keys());
        }
    }
    if !open.is_empty() {
        let list = commas(&open);
        say!(Bad, "[WARNING] The following slots are open: {list}.");
    }
    open
}

/// The third step: the slots without an owner.
pub(crate) fn coverage(cluster: &Cluster) -> Vec<u16> {
    say!(Step, ">>> Check slots coverage...");
    let uncovered = cluster.uncovered();
    match uncovered.is_empty() {
        true => say!(Good, "[OK] All {SLOTS} slots covered."),
        false => say!(Bad, "[ERR] Not all {SLOTS} slots are covered by nodes.\n"),
    }
    uncovered
}

/// The optional step: the slots that several primaries claim or have keys of, with these primaries.
pub(crate) fn shared_slots(cluster: &Cluster) -> Outcome<Vec<(u16, Vec<usize>)>> {
    say!(Step, ">>> Check for multiple slot owners...");
    let all: Vec<u16> = (0..SLOTS).collect();
    let mut owners: Vec<_> = all.iter().map(|slot| (*slot, Vec::new())).collect();
    for (index, node) in cluster.primaries() {
        for ((slot, owners), keys) in owners.iter_mut().zip(node.key_counts(&all)?) {
            if keys > 0 || node.slots.contains(slot) {
                owners.push(index);
            }
        }
    }
    owners.retain(|(_, owners)| owners.len() > 1);
    Ok(owners)
}

/// One finding of [`shared_slots`].
pub(crate) fn print_owners(cluster: &Cluster, slot: u16, owners: &[usize]) {
    say!(Bad, "[WARNING] Slot {slot} has {} owners:", owners.len());
    for &owner in owners {
        say!(Bad, "    {}", cluster.nodes[owner]);
    }
}
