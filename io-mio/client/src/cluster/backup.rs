//! `backup`: a snapshot of each primary, and `nodes.json`, which says whose slots and replicas are which.
//!
//! The snapshots are taken one after the other, so a key that moves meanwhile could be in two of them or in none. They
//! count only if the [`Placement`] of keys is the same before and after. Otherwise all are taken again.

use super::arguments::Invocation;
use super::check::{self, Detail};
use super::console::{self, commas, say};
use super::failure::{Failure, Outcome};
use super::members::Cluster;
use super::node::Node;
use super::placement::Placement;
use super::{slots, wait};
use reprise_tls::words;
use serde_json::json;
use std::collections::BTreeMap;
use std::fmt::Display;
use std::fs::{self, DirBuilder, File};
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

/// How often the snapshots are taken at most.
const ATTEMPTS: usize = 5;

/// How the name of each snapshot begins.
const PREFIX: &str = "redis-node-";
const NODES: &str = "nodes.json";

pub(crate) fn run(invocation: &Invocation<'_>) -> Outcome {
    let directory = Path::new(&invocation.args[1]);
    let problems = back_up(invocation, directory).map_err(|failure| {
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

/// Returns the number of problems that the check of the cluster has found.
fn back_up(invocation: &Invocation<'_>, directory: &Path) -> Outcome<usize> {
    for _ in 0..ATTEMPTS {
        let (cluster, before) = wait_for_rest(invocation)?;
        let problems = check::problems(&cluster, invocation.options, Detail::WithNodes)?;
        let staging = Staging::create(directory)?;
        let saved = cluster.primaries().try_for_each(|(_, node)| {
            say!(Step, ">>> Node {node} -> Saving RDB...");
            save_snapshot(node, &staging.0.join(snapshot_name(node)))
        });
        // (A primary that no longer answers may be replaced by the next attempt.)
        if Placement::read(&cluster).is_ok_and(|after| after == before) {
            saved?;
            staging.complete(&cluster, problems, directory)?;
            return Ok(problems);
        }
        say!(
            Warning,
            "*** Keys have moved, or a primary has changed. These snapshots do not count."
        );
    }
    Err(Failure::Stdout(format!(
        "[ERR] The cluster has changed during each of {ATTEMPTS} attempts. Stop moving slots, and try again."
    )))
}

/// Waits until each slot's keys are on one primary that answers, and no migration runs.
fn wait_for_rest(invocation: &Invocation<'_>) -> Outcome<(Cluster, Placement)> {
    let (entry, mut found) = (invocation.endpoint(0)?, None);
    wait::until_within(invocation.options.migrate_timeout(), || {
        let cluster = Cluster::load(&entry, invocation.target)?;
        let placement = Placement::read(&cluster)?;
        let obstacle = placement.obstacle(&cluster)?;
        found = Some((cluster, placement));
        Ok(obstacle)
    })?;
    found.ok_or(Failure::Reported)
}

fn snapshot_name(node: &Node) -> String {
    let (endpoint, id) = (&node.link.endpoint, node.id());
    format!("{PREFIX}{}-{}-{id}.rdb", endpoint.host, endpoint.port)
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

/// A directory for the files of one attempt, so that a failure leaves an earlier backup as it was. Removed on drop.
struct Staging(PathBuf);

impl Staging {
    fn create(directory: &Path) -> Outcome<Staging> {
        let path = directory.join(format!(".partial-{:016x}", fastrand::u64(..)));
        (DirBuilder::new().mode(0o700).create(&path)).map_err(failed("opening", directory))?;
        Ok(Staging(path))
    }

    /// Adds `nodes.json`, and moves the files to their places, that one last.
    fn complete(self, cluster: &Cluster, problems: usize, directory: &Path) -> Outcome {
        let path = directory.join(NODES);
        say!(Step, "Saving cluster configuration to: {}", path.display());
        self.write_nodes(cluster, problems)
            .map_err(failed("writing", &path))?;
        let snapshots = cluster.primaries().map(|(_, node)| snapshot_name(node));
        let names: Vec<String> = snapshots.chain([NODES.into()]).collect();
        for name in &names {
            let (from, to) = (self.0.join(name), directory.join(name));
            if let Ok(earlier) = fs::metadata(&to) {
                fs::set_permissions(&from, earlier.permissions())
                    .map_err(failed("writing", &to))?;
            }
            fs::rename(&from, &to).map_err(failed("writing", &to))?;
        }
        // Not every file system can sync a directory, and the backup is no worse there.
        let _ = File::open(directory).and_then(|directory| directory.sync_all());
        for entry in fs::read_dir(directory).into_iter().flatten().flatten() {
            let name = entry.file_name().to_string_lossy().into_owned();
            if name.starts_with(PREFIX) && name.ends_with(".rdb") && !names.contains(&name) {
                console::note(format!(
                    "*** {name} is left from an earlier backup. Do not restore it with this one."
                ));
            }
        }
        Ok(())
    }

    fn write_nodes(&self, cluster: &Cluster, problems: usize) -> io::Result<()> {
        let nodes = Vec::from_iter(cluster.nodes.iter().map(|node| describe(node, problems)));
        let path = self.0.join(NODES);
        let mut file = (File::options().write(true).create_new(true).mode(0o600)).open(path)?;
        write!(file, "[\n{}\n]", nodes.join(",\n"))?;
        file.sync_all()
    }
}

impl Drop for Staging {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.0);
    }
}

fn failed(what: &str, path: &Path) -> impl FnOnce(io::Error) -> Failure {
    move |error| {
        Failure::Stderr(format!(
            "Error {what} '{}': {}",
            path.display(),
            words(&error)
        ))
    }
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
