//! `rebalance`: gives each primary a share of the slots by its weight.

use super::arguments::Invocation;
use super::check::{self, Detail};
use super::console::{self, say};
use super::failure::{Failure, Outcome};
use super::members::Cluster;
use super::moves::{Mover, Progress};
use super::options::Options;
use super::plan::balance::{self, Holding, Transfer};
use super::wait;

pub(crate) fn run(invocation: &Invocation<'_>) -> Outcome {
    let options = invocation.options;
    let mut cluster = invocation.cluster()?;
    let (nodes, holdings) = participants(&cluster, options)?;
    if check::problems(&cluster, options, Detail::FindingsOnly)? > 0 {
        let text = "*** Please fix your cluster problems before rebalancing";
        return Err(Failure::Stdout(text.into()));
    }
    let total = balance::total_weight(&holdings);
    if !total.is_normal() {
        let text = "*** The weights must add up to a number above zero.";
        return Err(Failure::Stdout(text.into()));
    }
    let threshold = options.threshold_percent();
    if !balance::is_needed(&holdings, threshold) {
        say!(
            Warning,
            "*** No rebalancing needed! All nodes are within the {threshold:.2}% threshold."
        );
        return Ok(());
    }
    let count = nodes.len();
    say!(
        Step,
        ">>> Rebalancing across {count} nodes. Total weight = {total:.2}"
    );
    let mut surpluses = balance::surpluses(&holdings);
    for (index, surplus) in &mut surpluses {
        *index = nodes[*index];
        if invocation.verbose {
            let node = &cluster.nodes[*index];
            say!(Plain, "{node} balance is {surplus} slots");
        }
    }
    execute(&mut cluster, options, &balance::transfers(surpluses))
}

/// The primaries that take part, and what each has.
fn participants(cluster: &Cluster, options: &Options) -> Outcome<(Vec<usize>, Vec<Holding>)> {
    let mut weights = vec![1.0; cluster.nodes.len()];
    for (name, text) in options.weights() {
        let invalid = || Failure::Stdout(format!("*** invalid input {name}={text}"));
        let weight = (text.parse().ok()).filter(|weight| (0.0..=f32::MAX).contains(weight));
        weights[by_prefix(cluster, name)?] = weight.ok_or_else(invalid)?;
    }
    let holdings = cluster.primaries().map(|(index, node)| {
        let (slots, weight) = (node.slots.len(), weights[index]);
        (index, Holding { slots, weight })
    });
    let with_empty = options.cluster_use_empty_masters;
    Ok((holdings.filter(|(_, holding)| with_empty || holding.slots > 0)).unzip())
}

fn by_prefix(cluster: &Cluster, name: &str) -> Outcome<usize> {
    let prefix = name.to_ascii_lowercase();
    let mut found =
        (0..cluster.nodes.len()).filter(|&i| cluster.nodes[i].id().starts_with(&prefix));
    match (found.next(), found.next()) {
        (Some(index), None) => Ok(index),
        (None, _) => Err(Failure::Stdout(format!("*** No such master node {name}"))),
        _ => Err(Failure::Stdout(format!(
            "*** The IDs of several nodes begin with '{name}'"
        ))),
    }
}

fn execute(cluster: &mut Cluster, options: &Options, transfers: &[Transfer]) -> Outcome {
    let mut mover = Mover::new(options, Progress::Marks);
    for transfer in transfers {
        let count = transfer.slots;
        let source = &cluster.nodes[transfer.source];
        let target = &cluster.nodes[transfer.target];
        say!(Plain, "Moving {count} slots from {source} to {target}");
        let slots: Vec<u16> = source.slots.iter().copied().take(count).collect();
        let result = if options.cluster_simulate {
            console::write("#".repeat(count));
            Ok(())
        } else {
            mover.move_slots(cluster, transfer.source, transfer.target, &slots)
        };
        console::write("\n");
        result?;
    }
    if !options.cluster_simulate {
        wait::for_agreement(cluster);
    }
    Ok(())
}
