//! `snapshot`: what clients notice of a snapshot, and what memory it takes.

use crate::Result;
use crate::data::{VALUE, load, strings};
use crate::load::{RANDOM, generator};
use crate::machine::Setup;
use crate::report::{Table, medians};
use crate::server::{Server, Spec, info, longest_turn, new_dir};
use redis::{Connection, cmd};
use reprise_client::benchmark::{Batch, Measurement};
use std::io::{Read, Write};
use std::net::TcpStream;
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

#[derive(clap::Args)]
pub(crate) struct Options {
    #[command(flatten)]
    setup: Setup,
    /// Keys in the snapshot
    #[arg(long, default_value_t = 1_000_000, value_parser = clap::value_parser!(u64).range(1..))]
    keys: u64,
    /// SETs in a second, while latency is measured
    #[arg(long, default_value_t = 10_000, value_parser = clap::value_parser!(u32).range(1..=1_000_000))]
    rate: u32,
    /// Connections
    #[arg(long, default_value_t = 16, value_parser = clap::value_parser!(u32).range(1..))]
    clients: u32,
    /// Size of the string that is written during a BGSAVE, in megabytes
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..=500))]
    long_string: u32,
}

/// What the server does while it serves clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Work {
    Nothing,
    Bgsave,
    /// BGSAVE, while a very long string is written.
    LongString,
    Rewrite,
    /// A full synchronisation. This program acts as the replica and discards the data, as if it were on another
    /// machine.
    FullSync,
    /// The server is a replica and loads its primary's data.
    Replica,
}

impl Work {
    fn name(self) -> &'static str {
        match self {
            Work::Nothing => "nothing",
            Work::Bgsave => "BGSAVE",
            Work::LongString => "BGSAVE, long string written",
            Work::Rewrite => "BGREWRITEAOF",
            Work::FullSync => "full synchronisation",
            Work::Replica => "loading as a replica",
        }
    }
}

const PERCENTILES: [(&str, f64); 4] = [
    ("p50", 50.0),
    ("p99", 99.0),
    ("p99.9", 99.9),
    ("longest", 100.0),
];

/// Timeout for a snapshot.
const TIMEOUT: Duration = Duration::from_secs(300);

pub(crate) fn run(options: &Options) -> Result<()> {
    let setup = &options.setup;
    setup.move_here()?;

    let mut latency = Table::new("during", &setup.servers);
    for work in [Work::Nothing, Work::Bgsave, Work::Rewrite, Work::FullSync] {
        let times = medians(setup, |spec| latencies(options, spec, work))?;
        for (at, (percentile, _)) in PERCENTILES.iter().enumerate() {
            latency.row(format!("{}, {percentile}", work.name()), &times, at);
        }
    }
    let mut turn = Table::new("during", &setup.servers);
    let mut memory = Table::new("during", &setup.servers);
    for work in [
        Work::Nothing,
        Work::Bgsave,
        Work::LongString,
        Work::Rewrite,
        Work::FullSync,
        Work::Replica,
    ] {
        let found = medians(setup, |spec| under_load(options, spec, work))?;
        turn.row(work.name(), &found, 0);
        if work != Work::Replica {
            memory.row(work.name(), &found, 1);
        }
    }
    latency.print(&format!(
        "Latency of {} SETs a second, in microseconds",
        options.rate
    ));
    turn.print("Longest turn of the event loop under full load, in milliseconds of CPU time (where INFO tells it)");
    memory.print("Peak of memory under full load, against before");
    Ok(())
}

/// A server with data. Its background work may use the clients' cores.
fn filled(options: &Options, spec: &Spec) -> Result<(Server, Connection)> {
    let setup = &options.setup;
    let all = format!("{},{}", setup.server_cores, setup.client_cores);
    let cores = [
        ["--server_cpulist", &setup.server_cores],
        ["--bio_cpulist", &all],
        ["--bgsave_cpulist", &all],
        ["--aof_rewrite_cpulist", &all],
        ["--repl-diskless-sync-delay", "0"],
    ];
    let server = Server::start(setup, spec, cores.as_flattened())?;
    let mut conn = server.connect()?;
    load(&mut conn, strings(options.keys, &VALUE[..16]))?;
    Ok((server, conn))
}

/// A SET of one of the keys.
fn writes() -> [Batch; 1] {
    [Batch::default().with(&["SET", &format!("key:{RANDOM}"), &VALUE[..16]])]
}

/// Latency percentiles at a fixed rate, in microseconds.
fn latencies(options: &Options, spec: &Spec, work: Work) -> Result<[f64; PERCENTILES.len()]> {
    let (server, mut conn) = filled(options, spec)?;
    make_ready(&mut conn, work, options)?;
    let Options {
        rate,
        clients,
        keys,
        ..
    } = options;
    let paced = generator(
        server.port,
        &format!("--rate {rate} -c {clients} -r {keys}"),
    )?;
    let seconds = Duration::from_secs_f64(options.setup.seconds);
    paced.run_during(&writes(), || thread::sleep(seconds / 5))?;
    let (mut all, began) = (Measurement::default(), Instant::now());
    // Each server is measured for about the same time: a faster one repeats the work.
    while began.elapsed() < seconds / 2 || all.answered == 0 {
        let once = || perform(&server, &mut conn, work, options, || Ok(()));
        let (part, done) = paced.run_during(&writes(), once)?;
        done?;
        all.merge(&part);
    }
    Ok(PERCENTILES.map(|(_, percent)| all.percentile_ms(percent) * 1e3))
}

/// The longest turn in milliseconds, and peak memory relative to that before, while clients write as fast as they can.
fn under_load(options: &Options, spec: &Spec, work: Work) -> Result<[f64; 2]> {
    let setup = &options.setup;
    let (server, mut conn) = filled(options, spec)?;
    if work == Work::Replica {
        return Ok([turn_of_replica(options, spec, &server)?, f64::NAN]);
    }
    make_ready(&mut conn, work, options)?;
    let Options { clients, keys, .. } = options;
    let full_load = generator(server.port, &format!("-P 16 -c {clients} -r {keys}"))?;
    let measure = || {
        thread::sleep(Duration::from_secs_f64(setup.seconds / 5.0));
        let before = server.memory()?;
        cmd("CONFIG").arg("RESETSTAT").exec(&mut conn)?;
        let mut peak = before;
        perform(&server, &mut conn, work, options, || {
            peak = peak.max(server.memory()?);
            Ok(())
        })?;
        Ok([longest_turn(setup, &mut conn)?, peak as f64 / before as f64])
    };
    full_load.run_during(&writes(), measure)?.1
}

fn turn_of_replica(options: &Options, spec: &Spec, primary: &Server) -> Result<f64> {
    let port = primary.port + 1;
    let replica = Server::start_on(&options.setup, spec, &[], port, new_dir()?)?;
    let mut conn = replica.connect()?;
    cmd("CONFIG").arg("RESETSTAT").exec(&mut conn)?;
    cmd("REPLICAOF")
        .arg("127.0.0.1")
        .arg(primary.port)
        .exec(&mut conn)?;
    wait(&mut || Ok(()), || {
        // While the server loads, it answers INFO but not DBSIZE.
        let linked = info(&mut conn, "replication", "master_link_status")? == "up";
        Ok(linked && cmd("DBSIZE").query::<u64>(&mut conn)? == options.keys)
    })?;
    longest_turn(&options.setup, &mut conn)
}

/// Prepares the server for the work.
fn make_ready(conn: &mut Connection, work: Work, options: &Options) -> Result<()> {
    match work {
        Work::Rewrite => {
            cmd("CONFIG")
                .arg(&["SET", "appendonly", "yes"])
                .exec(conn)?;
            wait(&mut || Ok(()), || is_idle(conn))
        }
        Work::LongString => {
            let last = u64::from(options.long_string) * 1_000_000 - 1;
            Ok(cmd("SETRANGE").arg("long").arg(last).arg("x").exec(conn)?)
        }
        _ => Ok(()),
    }
}

/// Executes the work once and waits for its end. Calls `watch` repeatedly in the meantime.
fn perform(
    server: &Server,
    conn: &mut Connection,
    work: Work,
    options: &Options,
    mut watch: impl FnMut() -> Result<()>,
) -> Result<()> {
    match work {
        Work::Nothing | Work::Replica => {
            let end = Instant::now() + Duration::from_secs_f64(options.setup.seconds / 2.0);
            wait(&mut watch, || Ok(Instant::now() >= end))
        }
        Work::Bgsave => {
            cmd("BGSAVE").exec(conn)?;
            wait(&mut watch, || is_idle(conn))
        }
        Work::LongString => {
            cmd("BGSAVE").exec(conn)?;
            wait(&mut watch, || {
                cmd("SETRANGE").arg("long").arg(5).arg("y").exec(conn)?;
                is_idle(conn)
            })
        }
        Work::Rewrite => {
            cmd("BGREWRITEAOF").exec(conn)?;
            wait(&mut watch, || is_idle(conn))
        }
        Work::FullSync => {
            let port = server.port;
            let taken: JoinHandle<std::io::Result<()>> = thread::spawn(move || take_snapshot(port));
            wait(&mut watch, || Ok(taken.is_finished()))?;
            taken.join().map_err(|_| "the replica broke")??;
            wait(&mut watch, || {
                Ok(is_idle(conn)? && info(conn, "replication", "connected_slaves")? == "0")
            })
        }
    }
}

/// Whether no snapshot or rewrite is running or scheduled.
fn is_idle(conn: &mut Connection) -> Result<bool> {
    let text: String = cmd("INFO").arg("persistence").query(conn)?;
    let fields = [
        "aof_rewrite_scheduled:0",
        "aof_rewrite_in_progress:0",
        "rdb_bgsave_in_progress:0",
    ];
    Ok(fields.iter().all(|field| text.contains(field)))
}

fn wait(
    watch: &mut impl FnMut() -> Result<()>,
    mut over: impl FnMut() -> Result<bool>,
) -> Result<()> {
    let end = Instant::now() + TIMEOUT;
    while !over()? {
        watch()?;
        if Instant::now() > end {
            return Err("a snapshot took too long".into());
        }
        thread::sleep(Duration::from_millis(10));
    }
    Ok(())
}

/// Receives a snapshot as a replica does, as fast as possible, and discards it.
fn take_snapshot(port: u16) -> std::io::Result<()> {
    const MARK: &[u8] = b"$EOF:";
    const MARK_LEN: usize = 40;
    let mut stream = TcpStream::connect(("127.0.0.1", port))?;
    stream.set_read_timeout(Some(TIMEOUT))?;
    stream.write_all(b"REPLCONF capa eof capa psync2\r\n")?;
    stream.read_exact(&mut [0; 5])?;
    stream.write_all(b"PSYNC ? -1\r\n")?;
    let (mut head, mut last, mut buffer) = (Vec::new(), Vec::new(), vec![0; 256 << 10]);
    loop {
        let count = stream.read(&mut buffer)?;
        if count == 0 {
            return Err(std::io::Error::other(
                "the server closed the link to its replica",
            ));
        }
        if head.len() < 4096 {
            head.extend_from_slice(&buffer[..count.min(4096)]);
        }
        last.extend_from_slice(&buffer[..count]);
        last.drain(..last.len().saturating_sub(MARK_LEN));
        // The snapshot ends with the 40 bytes that were announced at its start.
        let announced = head.windows(MARK.len()).position(|part| part == MARK);
        let from = announced.map_or(head.len(), |at| at + MARK.len());
        let mark = head.get(from..from + MARK_LEN);
        if head.len() > from + 2 * MARK_LEN && mark.is_some_and(|mark| mark == last) {
            return Ok(());
        }
    }
}
