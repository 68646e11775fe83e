//! `backup`: a snapshot of each primary, and `nodes.json`, which says whose slots and replicas are which.

use super::arguments::Invocation;
use super::check::{self, Detail};
use super::console::{commas, say};
use super::failure::{Failure, Outcome};
use super::members::Cluster;
use super::node::Node;
use super::slots;
use reprise_tls::words;
use serde_json::json;
use std::collections::BTreeMap;
use std::fmt::Display;
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::Path;

pub fn run(invocation: &Invocation<'_>) -> Outcome {
    let cluster = Cluster::load(&invocation.endpoint(0)?, invocation.target)?;
    let problems = check::problems(&cluster, invocation.options, Detail::WithNodes)?;
    let directory = Path::new(&invocation.args[1]);
    save_all(&cluster, problems, directory).map_err(|failure| {
        failure.report();
        Failure::Stdout("[ERR] Failed to back cluster!".into())
    })?;
    if problems > 0 {
        say!(
            Warning,
            "*** Cluster seems to have some problems, please be aware of it if you're going to restore this backup."
        );
    }
    say!(Good, "[OK] Backup created into: {}", directory.display());
    Ok(())
}

fn save_all(cluster: &Cluster, problems: usize, directory: &Path) -> Outcome {
    for (_, node) in cluster.primaries() {
        say!(Step, ">>> Node {node} -> Saving RDB...");
        let (endpoint, id) = (&node.link.endpoint, node.id());
        let name = format!("redis-node-{}-{}-{id}.rdb", endpoint.host, endpoint.port);
        save_snapshot(node, &directory.join(name))?;
    }
    let path = directory.join("nodes.json");
    say!(Step, "Saving cluster configuration to: {}", path.display());
    let nodes: Vec<String> = cluster
        .nodes
        .iter()
        .map(|n| describe(n, problems))
        .collect();
    replace_file(&path, |file| write!(file, "[\n{}\n]", nodes.join(",\n")))
}

fn save_snapshot(node: &Node, path: &Path) -> Outcome {
    let failure = |why: &dyn Display| Failure::Stderr(format!("No snapshot of {node}: {why}"));
    let mut connection = node.link.connect().map_err(|error| failure(&error))?;
    // Without it the server buffers commands that nobody will read. The form with a mark at the end is not offered,
    // because servers delay that for further replicas.
    let _ = connection.query(&["REPLCONF", "rdb-only", "1"]);
    let is_saved = crate::cli::save_snapshot(connection, path);
    is_saved.then_some(()).ok_or_else(|| failure(&"see above"))
}

/// Writes under another name first, so that a failure leaves the file of an earlier backup as it was.
fn replace_file(path: &Path, fill: impl FnOnce(&mut File) -> io::Result<()>) -> Outcome {
    let failure = |what: &str, error: io::Error| {
        let (path, reason) = (path.display(), words(&error));
        Failure::Stderr(format!("Error {what} '{path}': {reason}"))
    };
    let partial = path.with_extension(format!("{}.partial", std::process::id()));
    let mut file = File::create(&partial).map_err(|error| failure("opening", error))?;
    let written = fill(&mut file).and_then(|()| file.sync_all());
    (written.and_then(|()| fs::rename(&partial, path))).map_err(|error| {
        let _ = fs::remove_file(&partial);
        failure("writing", error)
    })
}

/// A node in `nodes.json`, with the fields, the order and the spacing of redis-cli.
fn describe(node: &Node, problems: usize) -> String {
    let (entry, endpoint) = (&node.entry, &node.link.endpoint);
    let ranges = slots::text(&node.slots).replace('-', ",");
    let mut fields = vec![
        ("name", json!(entry.id).to_string()),
        ("host", json!(endpoint.host).to_string()),
        ("port", endpoint.port.to_string()),
        ("replicate", json!(entry.primary).to_string()),
        ("slots", format!("[{ranges}]")),
        ("slots_count", node.slots.len().to_string()),
        ("flags", json!(node.flags()).to_string()),
        ("current_epoch", entry.epoch.to_string()),
    ];
    if problems > 0 {
        fields.push(("cluster_errors", problems.to_string()));
    }
    fields.extend(open_slots("migrating", &entry.migrating));
    fields.extend(open_slots("importing", &entry.importing));
    let line = |(name, value): &(&str, String)| format!("\n    \"{name}\": {value}");
    format!("  {{{}\n  }}", commas(fields.iter().map(line)))
}

fn open_slots<'a>(name: &'a str, slots: &BTreeMap<u16, String>) -> Option<(&'a str, String)> {
    let pair = |(slot, id): (&u16, &String)| format!("\"{slot}\": {}", json!(id));
    (!slots.is_empty()).then(|| (name, format!("{{{}}}", commas(slots.iter().map(pair)))))
}
