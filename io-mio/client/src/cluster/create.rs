//! `create`: makes a cluster of empty nodes.

use super::arguments::{Endpoint, Invocation};
use super::check::{self, Detail};
use super::console::{self, say};
use super::failure::{Failure, Outcome};
use super::members::Cluster;
use super::node::Node;
use super::plan::layout::{self, Crowding, Shard};
use super::slots::{self, Slots};
use super::wait;
use crate::slot::SLOTS;

pub(crate) fn run(invocation: &Invocation<'_>) -> Outcome {
    let options = invocation.options;
    let mut nodes = open_nodes(invocation)?;
    let shards = lay_out(&nodes, options.cluster_replicas.unwrap_or(0).into())?;
    let unassigned = record_slots(&mut nodes, &shards)?;
    print_layout(&nodes, &shards);
    if !options.accepts_plans() && !console::confirm("Can I set the above configuration?") {
        return Ok(());
    }
    for (node, slots) in nodes.iter().zip(&unassigned) {
        if !slots.is_empty() {
            let ranges = slots::range_arguments(slots);
            node.link.run(&format!("CLUSTER ADDSLOTSRANGE {ranges}"))?;
        }
    }
    say!(Step, ">>> Nodes configuration updated");
    join(&nodes)?;
    for shard in &shards {
        for &replica in &shard.replicas {
            nodes[replica].replicate(&nodes[shard.primary])?;
        }
    }
    wait::for_service(&nodes)?;
    let cluster = Cluster::load(&nodes[0].link.endpoint, invocation.target)?;
    check::problems(&cluster, options, Detail::WithNodes).map(drop)
}

fn open_nodes(invocation: &Invocation<'_>) -> Outcome<Vec<Node>> {
    let mut nodes: Vec<Node> = Vec::new();
    for word in invocation.args.iter().map(|word| word.to_string_lossy()) {
        let invalid = || Failure::Stderr(format!("Invalid address format: {word}"));
        let endpoint = Endpoint::parse(&word).ok_or_else(invalid)?;
        let node = Node::open_empty(&endpoint, invocation.target)?;
        if let Some(twin) = nodes.iter().find(|other| other.id() == node.id()) {
            let text = format!("[ERR] {twin} and {node} are the same node.");
            return Err(Failure::Stdout(text));
        }
        nodes.push(node);
    }
    Ok(nodes)
}

fn lay_out(nodes: &[Node], replicas: usize) -> Outcome<Vec<Shard>> {
    let count = nodes.len();
    check_size(count, replicas)?;
    say!(
        Step,
        ">>> Performing hash slots allocation on {count} nodes..."
    );
    let hosts: Vec<&str> = nodes.iter().map(|node| &*node.link.endpoint.host).collect();
    let mut shards = layout::draft(&hosts, replicas);
    let is_crowded = layout::crowding(&shards, &hosts) != Crowding::default();
    layout::spread(&mut shards, &hosts);
    print_shards(nodes, &shards, replicas);
    if is_crowded {
        print_crowding(layout::crowding(&shards, &hosts));
    }
    Ok(shards)
}

fn check_size(count: usize, replicas: usize) -> Outcome {
    let problem = match count / (replicas + 1) {
        ..3 => format!(
            "*** Redis Cluster requires at least 3 master nodes.\n\
             *** This is not possible with {count} nodes and {replicas} replicas per node.\n\
             *** At least {} nodes are required.",
            3 * (replicas + 1)
        ),
        primaries if primaries > SLOTS.into() => "*** There are more masters than slots.".into(),
        _ => return Ok(()),
    };
    Err(Failure::Stdout(format!(
        "*** ERROR: Invalid configuration for cluster creation.\n{problem}"
    )))
}

fn print_shards(nodes: &[Node], shards: &[Shard], replicas: usize) {
    for (index, shard) in shards.iter().enumerate() {
        let (first, last) = (shard.slots.start(), shard.slots.end());
        say!(Plain, "Master[{index}] -> Slots {first} - {last}");
    }
    let print = |shard: &Shard, replicas: &[usize]| {
        for &replica in replicas {
            let (replica, primary) = (&nodes[replica], &nodes[shard.primary]);
            say!(Plain, "Adding replica {replica} to {primary}");
        }
    };
    for shard in shards {
        print(shard, &shard.replicas[..replicas]);
    }
    if shards.iter().any(|shard| shard.replicas.len() > replicas) {
        say!(Plain, "Adding extra replicas...");
    }
    for shard in shards {
        print(shard, &shard.replicas[replicas..]);
    }
}

fn print_crowding(crowding: Crowding) {
    say!(
        Step,
        ">>> Trying to optimize slaves allocation for anti-affinity"
    );
    let which = match (crowding.with_primary, crowding.with_sibling) {
        (0, 0) => return say!(Good, "[OK] Perfect anti-affinity obtained!"),
        (0, _) => "of the same master are in the same host",
        _ => "are in the same host as their master",
    };
    say!(Warning, "[WARNING] Some slaves {which}");
}

/// Notes the planned slots in the nodes, and returns those that each has yet to get. A node may have some of them from
/// an attempt that failed, but no others.
fn record_slots(nodes: &mut [Node], shards: &[Shard]) -> Outcome<Vec<Slots>> {
    let mut unassigned = Vec::new();
    for (index, node) in nodes.iter_mut().enumerate() {
        let own = shards.iter().filter(|shard| shard.primary == index);
        let planned: Slots = own.flat_map(|shard| shard.slots.clone()).collect();
        if !node.slots.is_subset(&planned) {
            return Err(Failure::Stdout(format!(
                "[ERR] Node {node} has other slots already. CLUSTER RESET removes them."
            )));
        }
        unassigned.push(&planned - &node.slots);
        node.slots = planned;
    }
    Ok(unassigned)
}

fn print_layout(nodes: &[Node], shards: &[Shard]) {
    for (index, node) in nodes.iter().enumerate() {
        match shards.iter().find(|shard| shard.replicas.contains(&index)) {
            Some(shard) => {
                let (id, primary) = (node.id(), nodes[shard.primary].id());
                say!(Plain, "S: {id} {node}\n   replicates {primary}");
            }
            None => say!(Plain, "{}", node.summary()),
        }
    }
}

fn join(nodes: &[Node]) -> Outcome {
    say!(Step, ">>> Assign a different config epoch to each node");
    for (epoch, node) in (1..).zip(nodes) {
        match node.link.run(&format!("CLUSTER SET-CONFIG-EPOCH {epoch}")) {
            // A node that was reset keeps its epoch. If two have the same, they settle that themselves.
            Ok(_) | Err(Failure::Refused { .. }) => {}
            Err(failure) => return Err(failure),
        }
    }
    say!(
        Step,
        ">>> Sending CLUSTER MEET messages to join the cluster"
    );
    for node in &nodes[1..] {
        node.meet(&nodes[0])?;
    }
    wait::for_join_with_dots(nodes)
}
