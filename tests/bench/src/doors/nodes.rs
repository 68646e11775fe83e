//! Doors with three processes behind them: a cluster, and a group.
//!
//! A server that cannot forward is measured as its users would run it instead: a cluster with clients that know the
//! slots, and a primary with two replicas that sync each write.

use super::{Load, Options, has_directive};
use crate::Result;
use crate::cluster;
use crate::data::VALUE;
use crate::load::{RANDOM, generator};
use crate::replication::{AT_ONCE, two_replicas, wait_until};
use crate::server::{Server, Spec, cpu_us_for_each, info, new_dir};
use redis::cmd;
use reprise_client::benchmark::Batch;

/// Microseconds of all nodes for each request. If they are to forward, all requests go to the first.
pub(super) fn cluster_cost(
    options: &Options,
    spec: &Spec,
    load: Load,
    forwards: bool,
) -> Result<f64> {
    let (directives, routing): (&[&str], _) = match forwards {
        true => (&["--cluster-forward", "yes"], Routing::FirstServer),
        false => (&[], Routing::BySlot),
    };
    let nodes = cluster::create(&options.setup, spec, 3, directives)?;
    // Routing by slot reaches one key in each.
    let keys = options.keys.min(cluster::SLOTS.into());
    cost(options, &nodes, load, routing, keys)
}

/// Microseconds of all members for each request to a follower.
pub(super) fn follower_cost(options: &Options, spec: &Spec, load: Load) -> Result<f64> {
    let members = match has_directive(&options.setup, spec, "group")? {
        true => group(options, spec)?,
        false => replicated(options, spec)?,
    };
    cost(options, &members, load, Routing::FirstServer, options.keys)
}

/// Where clients send their requests.
enum Routing {
    FirstServer,
    BySlot,
}

const SYNCED: [&str; 4] = ["--appendonly", "yes", "--appendfsync", "always"];

/// Three members, of which the first is a follower.
fn group(options: &Options, spec: &Spec) -> Result<Vec<Server>> {
    let setup = &options.setup;
    let ports = [0, 1, 2].map(|n| setup.port + n);
    let addresses = ports.map(|port| format!("127.0.0.1:{port}")).join(",");
    let directives = [&SYNCED[..], &["--group", &addresses]].concat();
    let start = |port| Server::start_on(setup, spec, &directives, port, new_dir()?);
    let mut members = ports.into_iter().map(start).collect::<Result<Vec<_>>>()?;
    let mut conn = members[0].connect()?;
    wait_until("the group is complete", || {
        Ok(info(&mut conn, "replication", "group_spare_members")? == "1")
    })?;
    if info(&mut conn, "replication", "group_leader")?.ends_with(&format!(":{}", ports[0])) {
        members.swap(0, 1);
    }
    Ok(members)
}

/// A primary, and its two replicas on the same cores.
fn replicated(options: &Options, spec: &Spec) -> Result<Vec<Server>> {
    let mut setup = options.setup.clone();
    setup.client_cores.clone_from(&setup.server_cores);
    let directives = [AT_ONCE, &SYNCED, &["--auto-aof-rewrite-percentage", "0"]].concat();
    let primary = Server::start(&setup, spec, &directives)?;
    let replicas = two_replicas(&setup, spec, &primary, &directives)?;
    for replica in &replicas {
        let mut conn = replica.connect()?;
        wait_until("a replica has its append-only file", || {
            let state: String = cmd("INFO").arg("persistence").query(&mut conn)?;
            let idle = ["aof_rewrite_in_progress:0", "aof_rewrite_scheduled:0"];
            Ok(idle.iter().all(|field| state.contains(field)))
        })?;
    }
    Ok([primary].into_iter().chain(replicas).collect())
}

/// Writes the keys, and then sends the load.
fn cost(
    options: &Options,
    servers: &[Server],
    load: Load,
    routing: Routing,
    keys: u64,
) -> Result<f64> {
    let (key, manner, filling) = match routing {
        Routing::FirstServer => (
            format!("key:{RANDOM}"),
            format!("-r {keys}"),
            format!("--sequential -P 16 -n {keys}"),
        ),
        // Slots are drawn at random, so this many writes reach 98 % of them.
        Routing::BySlot => (
            "key:{tag}".into(),
            "--cluster".into(),
            format!("-n {}", 4 * keys),
        ),
    };
    let send = |command: &[&str], length: &str| -> Result<u64> {
        let clients = generator(
            servers[0].port,
            &format!("--fast --threads 1 {manner} {length}"),
        )?;
        Ok(clients.run(&[Batch::default().with(command)])?.answered)
    };
    send(&["SET", &key, VALUE], &filling)?;
    let command: &[&str] = match load.command {
        "SET" => &["SET", &key, VALUE],
        name => &[name, &key],
    };
    let (
        Load {
            clients, pipeline, ..
        },
        seconds,
    ) = (load, options.setup.seconds.max(0.001));
    let length = format!("-c {clients} -P {pipeline} --duration {seconds}");
    cpu_us_for_each(servers, || send(command, &length))
}
