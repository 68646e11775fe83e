//! `replication`: the time of a full synchronisation and of a failover, and what replicas cost their primary.

use crate::Result;
use crate::data::{VALUE, load, strings};
use crate::machine::Setup;
use crate::report::{Table, medians};
use crate::server::{Server, Spec, connect, info, new_dir};
use crate::workload::{RunOptions, Workload};
use redis::cmd;
use std::collections::HashMap;
use std::thread;
use std::time::{Duration, Instant};

#[derive(clap::Args)]
pub(crate) struct Options {
    #[command(flatten)]
    setup: Setup,
    /// Keys that are synchronised and written to
    #[arg(long, default_value_t = 1_000_000, value_parser = clap::value_parser!(u64).range(1..))]
    keys: u64,
    /// The sentinels' down-after-milliseconds
    #[arg(long, default_value_t = 1000, value_parser = clap::value_parser!(u32).range(1..=30_000))]
    down_after: u32,
}

/// Options with which a full synchronisation begins without a delay.
pub(crate) const AT_ONCE: &[&str] = &["--repl-diskless-sync-delay", "0"];

pub(crate) fn run(options: &Options) -> Result<()> {
    let setup = &options.setup;
    setup.move_here()?;
    let mut times = Table::new("time of", &setup.servers);
    for (name, keys) in [
        ("the first write to a new replica", 1),
        ("a full synchronisation", options.keys),
    ] {
        let found = medians(setup, |spec| Ok([full_sync(setup, spec, keys)?]))?;
        times.row(name, &found, 0);
    }
    let found = medians(setup, |spec| Ok([failover(options, spec)?]))?;
    times.row("a failover", &found, 0);
    times.print("Milliseconds");

    let manner = RunOptions {
        keys: options.keys,
        pipeline: 16,
        clients: 50,
        threads: 1,
        tls: false,
        reconnects: false,
        options: AT_ONCE,
    };
    let workload = Workload::named("SET")?;
    let requests = workload.requests(setup, &manner)?;
    let mut cpu = Table::new("replies wait for", &setup.servers);
    for (name, acks) in [("no replica", 0), ("one, if the server can", 1)] {
        let found = medians(setup, |spec| {
            workload.with_server(setup, spec, &manner, requests, |primary| {
                let measure = || workload.cost(setup, primary, &manner, requests);
                with_replicas(setup, spec, primary, acks, measure)
            })
        })?;
        cpu.row(name, &found, 0);
    }
    cpu.print(
        "CPU time of a primary with two replicas for each SET at pipeline 16, in microseconds",
    );
    Ok(())
}

/// Milliseconds from REPLICAOF until the replica has these keys, and a write that came after them.
fn full_sync(setup: &Setup, spec: &Spec, keys: u64) -> Result<f64> {
    let primary = Server::start(setup, spec, AT_ONCE)?;
    let mut conn = primary.connect()?;
    load(&mut conn, strings(keys, &VALUE[..16]))?;
    let replica = start_beside(setup, spec, AT_ONCE, 1)?;
    let mut watcher = replica.connect()?;
    let began = Instant::now();
    follow(&replica, &primary)?;
    cmd("SET").arg(&["later", "1"]).exec(&mut conn)?;
    wait_until("the replica has all keys", || {
        Ok(cmd("DBSIZE").query::<u64>(&mut watcher)? == keys + 1)
    })?;
    Ok(began.elapsed().as_secs_f64() * 1e3)
}

/// Milliseconds from the primary's death until a client that asks a sentinel has written to the new one.
fn failover(options: &Options, spec: &Spec) -> Result<f64> {
    let setup = &options.setup;
    let primary = Server::start(setup, spec, AT_ONCE)?;
    let _replicas = two_replicas(setup, spec, &primary, AT_ONCE)?;
    let file = format!(
        "sentinel monitor main 127.0.0.1 {} 2\n\
         sentinel down-after-milliseconds main {}\n\
         sentinel failover-timeout main 10000\n",
        primary.port, options.down_after
    );
    let start = |n| Server::start_sentinel(setup, spec, &file, setup.port + n);
    let sentinels = [start(3)?, start(4)?, start(5)?];
    for sentinel in &sentinels {
        let mut conn = sentinel.connect()?;
        wait_until("the sentinels know the group", || {
            let known: HashMap<String, String> =
                cmd("SENTINEL").arg(&["MASTER", "main"]).query(&mut conn)?;
            let is_two = |field| known.get(field).is_some_and(|count| count == "2");
            Ok(is_two("num-slaves") && is_two("num-other-sentinels"))
        })?;
    }
    let mut conn = sentinels[0].connect()?;
    let began = Instant::now();
    drop(primary);
    wait_until("there is a new primary", || {
        let (_, port): (String, u16) = cmd("SENTINEL")
            .arg(&["GET-MASTER-ADDR-BY-NAME", "main"])
            .query(&mut conn)?;
        Ok(port != setup.port && cmd("INCR").arg("n").exec(&mut connect(port)?).is_ok())
    })?;
    Ok(began.elapsed().as_secs_f64() * 1e3)
}

/// Measures while the primary has two replicas, and waits for `acks` of them if it can.
fn with_replicas<T>(
    setup: &Setup,
    spec: &Spec,
    primary: &Server,
    acks: u32,
    measure: impl FnOnce() -> Result<T>,
) -> Result<T> {
    const DIRECTIVE: &str = "min-replicas-to-ack";
    let _replicas = two_replicas(setup, spec, primary, AT_ONCE)?;
    let mut conn = primary.connect()?;
    if primary.has_directive(DIRECTIVE)? {
        cmd("CONFIG")
            .arg(&["SET", DIRECTIVE])
            .arg(acks)
            .exec(&mut conn)?;
    }
    cmd("CONFIG").arg("RESETSTAT").exec(&mut conn)?;
    let found = measure()?;
    match info(&mut conn, "stats", "sync_full")?.as_str() {
        "0" => Ok(found),
        _ => Err("the run was disturbed by a full synchronisation".into()),
    }
}

/// Starts two replicas with these options, and waits until they get the primary's writes.
pub(crate) fn two_replicas(
    setup: &Setup,
    spec: &Spec,
    primary: &Server,
    options: &[&str],
) -> Result<[Server; 2]> {
    let start = |n| start_beside(setup, spec, options, n);
    let replicas = [start(1)?, start(2)?];
    for replica in &replicas {
        follow(replica, primary)?;
    }
    let mut conn = primary.connect()?;
    cmd("INCR").arg("n").exec(&mut conn)?;
    wait_until("both replicas get writes", || {
        Ok(cmd("WAIT").arg(&[2, 100]).query::<u32>(&mut conn)? == 2)
    })?;
    Ok(replicas)
}

/// Starts the `n`th further server, on the clients' cores.
fn start_beside(setup: &Setup, spec: &Spec, options: &[&str], n: u16) -> Result<Server> {
    let mut beside = setup.clone();
    beside.server_cores.clone_from(&setup.client_cores);
    Server::start_on(&beside, spec, options, setup.port + n, new_dir()?)
}

fn follow(replica: &Server, primary: &Server) -> Result<()> {
    let mut conn = replica.connect()?;
    cmd("REPLICAOF")
        .arg("127.0.0.1")
        .arg(primary.port)
        .exec(&mut conn)?;
    wait_until("the link is up", || {
        Ok(info(&mut conn, "replication", "master_link_status")? == "up")
    })
}

pub(crate) fn wait_until(what: &str, mut holds: impl FnMut() -> Result<bool>) -> Result<()> {
    let began = Instant::now();
    while !holds()? {
        if began.elapsed() > Duration::from_secs(120) {
            return Err(format!("waited for two minutes until {what}").into());
        }
        thread::sleep(Duration::from_millis(2));
    }
    Ok(())
}
