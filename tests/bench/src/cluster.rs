//! `cluster`: how long it takes to move slots and to replace a primary, and what clients notice of the move.

use crate::Result;
use crate::data::{VALUE, scatter};
use crate::machine::Setup;
use crate::replication::{AT_ONCE, wait_until};
use crate::report::{Table, medians};
use crate::server::{Server, Spec, info, new_dir};
use redis::cluster::{ClusterClient, cluster_pipe};
use redis::{Connection, cmd};
use reprise_client::benchmark::Measurement;
use std::ops::Range;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

#[derive(clap::Args)]
pub(crate) struct Options {
    #[command(flatten)]
    setup: Setup,
    /// Keys in the cluster; a quarter of them moves
    #[arg(long, default_value_t = 1_000_000, value_parser = clap::value_parser!(u64).range(1..))]
    keys: u64,
    /// Slots that move
    #[arg(long, default_value_t = 4096, value_parser = clap::value_parser!(u16).range(1..=5000))]
    slots: u16,
    /// cluster-node-timeout in milliseconds
    #[arg(long, default_value_t = 2000, value_parser = clap::value_parser!(u32).range(500..=60_000))]
    node_timeout: u32,
}

/// The slots of a cluster.
pub(crate) const SLOTS: u16 = 16384;

/// Clients, each of which sends a request, waits for its reply, and pauses.
const CLIENTS: u64 = 4;
const PAUSE: Duration = Duration::from_micros(500);

pub(crate) fn run(options: &Options) -> Result<()> {
    let setup = &options.setup;
    setup.move_here()?;
    let taken = medians(setup, |spec| measure(options, spec))?;
    let mut table = Table::new("", &setup.servers);
    let rows = [
        "time to move the slots",
        "p99 before",
        "p99 during the move",
        "longest request during the move",
        "errors of clients (a count)",
        "time to replace a dead primary",
    ];
    for (at, name) in rows.into_iter().enumerate() {
        table.row(name, &taken, at);
    }
    table.print("Three primaries with a replica each, in milliseconds");
    Ok(())
}

fn measure(options: &Options, spec: &Spec) -> Result<[f64; 6]> {
    let timeout = options.node_timeout.to_string();
    let mut nodes = create(
        &options.setup,
        spec,
        6,
        &["--cluster-node-timeout", &timeout],
    )?;
    let client = ClusterClient::new([("127.0.0.1", nodes[0].port)])?;
    fill(&client, options.keys)?;
    let (began, is_over) = (Instant::now(), AtomicBool::new(false));
    let (spans, requests) = thread::scope(|scope| {
        let (client, is_over) = (&client, &is_over);
        let work = |n| scope.spawn(move || work(client, options.keys, n, began, is_over));
        let clients: Vec<_> = (0..CLIENTS).map(work).collect();
        thread::sleep(Duration::from_secs(2));
        let (settled, start) = (Duration::from_secs(1), began.elapsed());
        let moved = move_slots(options, &nodes);
        let spans = moved.map(|()| (settled..start, start..began.elapsed()));
        is_over.store(true, Ordering::Relaxed);
        let requests = clients
            .into_iter()
            .flat_map(|client| client.join().unwrap_or_default());
        (spans, requests.collect::<Vec<Request>>())
    });
    let (before, during) = spans?;
    let moving = latencies(&requests, &during)?;
    let errors = requests.iter().filter(|request| !request.is_ok).count();
    Ok([
        (during.end - during.start).as_secs_f64() * 1e3,
        latencies(&requests, &before)?.percentile_ms(99.0),
        moving.percentile_ms(99.0),
        moving.percentile_ms(100.0),
        errors as f64,
        fail_over(&mut nodes)?,
    ])
}

fn redis_cli(options: &Options, words: &str) -> Result<()> {
    let setup = &options.setup;
    let mut command = setup.command(&setup.client_cores, "redis-cli");
    let output = command.args(words.split(' ')).output()?;
    match output.status.success() {
        true => Ok(()),
        false => Err(format!(
            "redis-cli {words}: {}",
            String::from_utf8_lossy(&output.stdout)
        )
        .into()),
    }
}

/// Starts three primaries, and then replicas of them in the same order. The nodes' ports are followed by those of the bus.
pub(crate) fn create(
    setup: &Setup,
    spec: &Spec,
    count: u16,
    directives: &[&str],
) -> Result<Vec<Server>> {
    let start = |n: u16| {
        let bus = (setup.port + count + n).to_string();
        let own = ["--cluster-enabled", "yes", "--cluster-port", &bus];
        let directives = [&own, AT_ONCE, directives].concat();
        Server::start_on(setup, spec, &directives, setup.port + n, new_dir()?)
    };
    let nodes = (0..count).map(start).collect::<Result<Vec<Server>>>()?;
    let mut conns = nodes
        .iter()
        .map(Server::connect)
        .collect::<Result<Vec<_>>>()?;
    for (n, conn) in (0..).zip(&mut conns) {
        cmd("CLUSTER").arg(("SET-CONFIG-EPOCH", n + 1)).exec(conn)?;
        if n < 3 {
            let slots = (n * SLOTS / 3, (n + 1) * SLOTS / 3 - 1);
            cmd("CLUSTER").arg(("ADDSLOTSRANGE", slots)).exec(conn)?;
        }
    }
    for (n, conn) in (0..).zip(&mut conns) {
        for port in setup.port..setup.port + n {
            cmd("CLUSTER")
                .arg(("MEET", "127.0.0.1", port, port + count))
                .exec(conn)?;
        }
    }
    for at in 0..conns.len() {
        let primary: String = cmd("CLUSTER").arg("MYID").query(&mut conns[at % 3])?;
        let conn = &mut conns[at];
        wait_until("the cluster is up", || {
            let state: String = cmd("CLUSTER").arg("INFO").query(conn)?;
            Ok(state.contains("cluster_state:ok"))
        })?;
        if at >= 3 {
            cmd("CLUSTER").arg(("REPLICATE", primary)).exec(conn)?;
            wait_until("a replica has its primary's data", || {
                Ok(info(conn, "replication", "master_link_status")? == "up")
            })?;
        }
    }
    Ok(nodes)
}

fn key(n: u64) -> String {
    format!("key:{n:012}")
}

fn fill(client: &ClusterClient, keys: u64) -> Result<()> {
    let mut conn = client.get_connection()?;
    for first in (0..keys).step_by(3000) {
        let mut pipe = cluster_pipe();
        for n in first..keys.min(first + 3000) {
            pipe.set(key(n), &VALUE[..16]).ignore();
        }
        pipe.exec(&mut conn)?;
    }
    Ok(())
}

/// When a request was sent, how long it took, and whether it got the right reply.
struct Request {
    sent: Duration,
    took: Duration,
    is_ok: bool,
}

/// Reads and writes random keys until it is over.
fn work(
    client: &ClusterClient,
    keys: u64,
    number: u64,
    began: Instant,
    is_over: &AtomicBool,
) -> Vec<Request> {
    let Ok(mut conn) = client.get_connection() else {
        return Vec::new();
    };
    let request = |n: u64| {
        thread::sleep(PAUSE);
        let (key, sent) = (key(scatter(n * CLIENTS + number) % keys), began.elapsed());
        let is_ok = match n % 2 {
            0 => cmd("SET")
                .arg(key)
                .arg(&VALUE[..16])
                .exec(&mut conn)
                .is_ok(),
            _ => cmd("GET")
                .arg(key)
                .query::<String>(&mut conn)
                .is_ok_and(|value| value == VALUE[..16]),
        };
        let took = began.elapsed() - sent;
        Request { sent, took, is_ok }
    };
    (0..)
        .take_while(|_| !is_over.load(Ordering::Relaxed))
        .map(request)
        .collect()
}

/// The latencies of the requests that were sent in this span.
fn latencies(requests: &[Request], span: &Range<Duration>) -> Result<Measurement> {
    let mut found = Measurement::default();
    for request in requests.iter().filter(|one| span.contains(&one.sent)) {
        found.add_answered(request.took, 1);
    }
    match found.answered {
        0 => Err("no request was sent".into()),
        _ => Ok(found),
    }
}

/// Moves the first slots of the first primary to the second: as a whole if the server can, and otherwise with redis-cli.
fn move_slots(options: &Options, nodes: &[Server]) -> Result<()> {
    let id = |conn: &mut Connection| cmd("CLUSTER").arg("MYID").query::<String>(conn);
    let mut conn = nodes[0].connect()?;
    let (source, target) = (id(&mut conn)?, id(&mut nodes[1].connect()?)?);
    let mut order = cmd("CLUSTER");
    order
        .arg(&["MIGRATESLOTS", "SLOTSRANGE", "0"])
        .arg(options.slots - 1)
        .arg(&["NODE", &target]);
    if order.exec(&mut conn).is_err() {
        let (port, slots) = (nodes[0].port, options.slots);
        let words = format!(
            "--cluster reshard 127.0.0.1:{port} --cluster-from {source} --cluster-to {target} --cluster-slots {slots} --cluster-yes"
        );
        return redis_cli(options, &words);
    }
    wait_until("the slots have moved", || {
        let text: String = cmd("CLUSTER").arg("NODES").query(&mut conn)?;
        let own = text.lines().find(|line| line.starts_with(&source));
        Ok(own.is_some_and(|line| line.contains(&format!(" {}-", options.slots))))
    })
}

/// Milliseconds from the death of the third primary until its replica takes a write.
fn fail_over(nodes: &mut Vec<Server>) -> Result<f64> {
    let port = nodes[2].port.to_string();
    let mut replicas = nodes[3..].iter().filter_map(|node| node.connect().ok());
    let follows = |mut conn: Connection| {
        (info(&mut conn, "replication", "master_port").ok()? == port).then_some(conn)
    };
    let mut replica = replicas
        .find_map(follows)
        .ok_or("a primary has no replica")?;
    let began = Instant::now();
    nodes.remove(2).kill();
    // (The key is in slot 12182.)
    wait_until("the replica takes writes", || {
        Ok(cmd("SET").arg(&["foo", "1"]).exec(&mut replica).is_ok())
    })?;
    Ok(began.elapsed().as_secs_f64() * 1e3)
}
