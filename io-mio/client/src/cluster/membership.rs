//! `add-node` and `del-node`.

use super::arguments::{Endpoint, Invocation};
use super::check::{self, Detail};
use super::console::say;
use super::failure::{Failure, Outcome, succeed_if};
use super::members::Cluster;
use super::node::Node;
use super::options::Options;
use super::wait;
use crate::target::Target;

/// `add-node`
pub(crate) fn add(invocation: &Invocation<'_>) -> Outcome {
    let (new, entry) = (invocation.endpoint(0)?, invocation.endpoint(1)?);
    say!(Step, ">>> Adding node {new} to cluster {entry}");
    let cluster = Cluster::load(&entry, invocation.target)?;
    succeed_if(check::problems(&cluster, invocation.options, Detail::WithNodes)? == 0)?;
    let primary = primary_for_new_node(&cluster, invocation.options)?;
    let node = open_new_node(&new, invocation.target)?;
    // A replica gets the functions from its primary.
    if primary.is_none() {
        copy_functions(&cluster.nodes[0], &node)?;
    }
    say!(
        Step,
        ">>> Send CLUSTER MEET to node {new} to make it join the cluster."
    );
    node.meet(&cluster.nodes[0])?;
    let mut nodes = cluster.nodes;
    nodes.push(node);
    match primary {
        None => wait::for_join(&nodes)?,
        Some(primary) => {
            wait::for_join_with_dots(&nodes)?;
            let primary = &nodes[primary];
            say!(Step, ">>> Configure node as replica of {primary}.");
            nodes[nodes.len() - 1].replicate(primary)?;
        }
    }
    say!(Good, "[OK] New node added correctly.");
    Ok(())
}

/// `del-node`
pub(crate) fn remove(invocation: &Invocation<'_>) -> Outcome {
    let (entry, id) = (invocation.endpoint(0)?, invocation.word(1));
    say!(Step, ">>> Removing node {id} from cluster {entry}");
    let mut cluster = Cluster::load(&entry, invocation.target)?;
    let unknown = || Failure::Stdout(format!("[ERR] No such node ID {id}"));
    let index = cluster.find(&id).ok_or_else(unknown)?;
    let leaving = cluster.nodes.remove(index);
    // Keys without a slot count, too: an interrupted move may have left the only copies here.
    if !leaving.slots.is_empty() || (leaving.is_primary() && leaving.has_keys()?) {
        return Err(Failure::Stdout(format!(
            "[ERR] Node {leaving} is not empty! Reshard data away and try again."
        )));
    }
    say!(
        Step,
        ">>> Sending CLUSTER FORGET messages to the cluster..."
    );
    for index in 0..cluster.nodes.len() {
        if cluster.nodes[index].entry.primary.as_deref() == Some(leaving.id()) {
            find_other_primary(&mut cluster, index)?;
        }
    }
    for node in &cluster.nodes {
        match node.link.run(&format!("CLUSTER FORGET {}", leaving.id())) {
            // Newer nodes pass the order on.
            Err(failure) if !failure.says("Unknown node") => return Err(failure),
            _ => {}
        }
    }
    say!(Step, ">>> Sending CLUSTER RESET SOFT to the deleted node.");
    leaving.link.run("CLUSTER RESET SOFT").map(drop)
}

/// `None` if the new node is to be a primary.
fn primary_for_new_node(cluster: &Cluster, options: &Options) -> Outcome<Option<usize>> {
    if !options.cluster_slave {
        return Ok(None);
    }
    let Some(id) = &options.cluster_master_id else {
        let index = with_fewest_replicas(cluster)?;
        let primary = &cluster.nodes[index];
        say!(Plain, "Automatically selected master {primary}");
        return Ok(Some(index));
    };
    match cluster.find(id) {
        Some(index) if cluster.nodes[index].is_primary() => Ok(Some(index)),
        _ => Err(Failure::Stdout(format!("[ERR] No such master ID {id}"))),
    }
}

fn with_fewest_replicas(cluster: &Cluster) -> Outcome<usize> {
    let primaries = cluster.primaries();
    let found = primaries.min_by_key(|(_, node)| cluster.replicas_of(node).count());
    let none = || Failure::Stdout("[ERR] There is no master to replicate.".into());
    found.map(|(index, _)| index).ok_or_else(none)
}

fn find_other_primary(cluster: &mut Cluster, replica: usize) -> Outcome {
    let primary = &cluster.nodes[with_fewest_replicas(cluster)?];
    let node = &cluster.nodes[replica];
    say!(Step, ">>> {node} as replica of {primary}");
    node.replicate(primary)?;
    cluster.nodes[replica].entry.primary = Some(primary.id().into());
    Ok(())
}

fn open_new_node(endpoint: &Endpoint, settings: &Target) -> Outcome<Node> {
    match Node::open_empty(endpoint, settings) {
        // The node's claims could outbid those of the owners, which would then delete their keys.
        Ok(node) if !node.slots.is_empty() => Err(Failure::Stdout(format!(
            "[ERR] Node {node} has slots already. CLUSTER RESET removes them."
        ))),
        Err(failure @ (Failure::Stderr(_) | Failure::Refused { .. })) => {
            failure.report();
            let text = format!("[ERR] Sorry, can't connect to node {endpoint}");
            Err(Failure::Stdout(text))
        }
        other => other,
    }
}

fn copy_functions(member: &Node, new: &Node) -> Outcome {
    say!(Step, ">>> Getting functions from cluster");
    let dump = match member.link.run("FUNCTION DUMP") {
        Err(Failure::Refused { reply, .. }) => {
            say!(
                Step,
                ">>> Failed retrieving Functions from the cluster, skip this step as Redis version do not support \
                 function command (error = '{reply}')"
            );
            return Ok(());
        }
        other => other?,
    };
    let dump = (dump.bytes()).ok_or_else(|| member.link.odd_reply("FUNCTION DUMP"))?;
    say!(
        Step,
        ">>> Send FUNCTION LIST to {new} to verify there is no functions in it"
    );
    if has_functions(new)? {
        let text = ">>> New node already contains functions and can not be added to the cluster. \
                    Use FUNCTION FLUSH and try again.";
        return Err(Failure::Stdout(text.into()));
    }
    say!(Step, ">>> Send FUNCTION RESTORE to {new}");
    match new
        .link
        .query(&[b"FUNCTION" as &[u8], &b"RESTORE"[..], dump])
    {
        // A server refuses the dump of a newer one, even if it is empty.
        Err(Failure::Refused { .. }) if load_sources(member, new).is_ok() => Ok(()),
        Err(Failure::Refused { reply, .. }) => Err(Failure::Stdout(format!(
            ">>> Failed loading functions to the new node (error = '{reply}')"
        ))),
        other => other.map(drop),
    }
}

fn has_functions(node: &Node) -> Outcome<bool> {
    let list = node.link.run("FUNCTION LIST")?;
    let libraries = (list.items()).ok_or_else(|| node.link.odd_reply("FUNCTION LIST"))?;
    Ok(!libraries.is_empty())
}

/// Copies the libraries as text, which servers of all versions and makers read.
fn load_sources(member: &Node, new: &Node) -> Outcome {
    const LIST: &str = "FUNCTION LIST WITHCODE";
    let list = member.link.run(LIST)?;
    for library in list.items().ok_or_else(|| member.link.odd_reply(LIST))? {
        let code = library.field("library_code").and_then(|code| code.bytes());
        let code = code.ok_or_else(|| member.link.odd_reply(LIST))?;
        new.link
            .query(&[b"FUNCTION" as &[u8], &b"LOAD"[..], code])?;
    }
    Ok(())
}
