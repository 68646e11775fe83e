//! `limit`: the peak of a cache's resident memory, in relation to its `maxmemory`.
//!
//! The peak is the kernel's own (`VmHWM`), so no moment is missed. It includes the program's code, but no child process.

use crate::Result;
use crate::data::{VALUE, scatter};
use crate::load::{RANDOM, generator};
use crate::machine::Setup;
use crate::report::{Table, medians};
use crate::server::{Server, Spec, info, new_dir};
use redis::cmd;
use reprise_client::benchmark::Batch;
use std::time::{Duration, Instant};
use std::{fs, thread};

#[derive(clap::Args)]
pub(crate) struct Options {
    #[command(flatten)]
    setup: Setup,
    /// maxmemory in megabytes
    #[arg(long, default_value_t = 300, value_parser = clap::value_parser!(u64).range(1..=1 << 20))]
    megabytes: u64,
    /// maxmemory-policy
    #[arg(long, default_value = "allkeys-lru")]
    policy: String,
}

/// The mean lengths of new values, one after the other.
const LENGTHS: [usize; 4] = [400, 200, 20_000, 400];

/// Requests that are sent at once.
const BATCH: u64 = 100;

pub(crate) fn run(options: &Options) -> Result<()> {
    let setup = &options.setup;
    setup.move_here()?;
    let mut table = Table::new("while", &setup.servers);
    let found = medians(setup, |spec| changing_lengths(options, spec))?;
    table.row("the lengths of new values change", &found, 0);
    let synchronised = medians(setup, |spec| Ok([full_sync(options, spec)?]))?;
    table.row("a replica with data is synchronised", &synchronised, 0);
    table.print("Peak of resident memory, divided by maxmemory");
    let mut table = Table::new("after the lengths have changed", &setup.servers);
    table.row("used_memory, divided by maxmemory", &found, 1);
    table.row("seconds of CPU time", &found, 2);
    table.print("What it costs");
    Ok(())
}

/// The peak, the data at the end, and the CPU time.
fn changing_lengths(options: &Options, spec: &Spec) -> Result<[f64; 3]> {
    let server = start(options, spec, 0)?;
    for (phase, len) in LENGTHS.into_iter().enumerate() {
        fill(options, &server, &phase.to_string(), len)?;
    }
    let used: f64 = info(&mut server.connect()?, "memory", "used_memory")?.parse()?;
    let share = used / (options.megabytes << 20) as f64;
    Ok([peak(options, &server)?, share, server.cpu()?])
}

/// The peak of a full cache that becomes the replica of another.
fn full_sync(options: &Options, spec: &Spec) -> Result<f64> {
    let (primary, replica) = (start(options, spec, 0)?, start(options, spec, 1)?);
    fill(options, &primary, "new", LENGTHS[0])?;
    fill(options, &replica, "old", LENGTHS[0])?;
    let mut conn = replica.connect()?;
    (cmd("REPLICAOF").arg("127.0.0.1").arg(primary.port)).exec(&mut conn)?;
    let end = Instant::now() + Duration::from_secs(120 + options.megabytes / 10);
    while info(&mut conn, "replication", "master_link_status")? != "up" {
        if Instant::now() > end {
            return Err("the replica was not synchronised".into());
        }
        thread::sleep(Duration::from_millis(50));
    }
    peak(options, &replica)
}

fn start(options: &Options, spec: &Spec, number: u16) -> Result<Server> {
    let settings = format!(
        "--maxmemory {}mb --maxmemory-policy {} --repl-diskless-sync-delay 0",
        options.megabytes, options.policy
    );
    let (setup, settings) = (&options.setup, Vec::from_iter(settings.split(' ')));
    Server::start_on(setup, spec, &settings, setup.port + number, new_dir()?)
}

/// Writes one and a half times `maxmemory` under new keys. Lengths are within a quarter of `len`. A refusal is an error.
fn fill(options: &Options, server: &Server, prefix: &str, len: usize) -> Result<()> {
    let batch = (0..BATCH).fold(Batch::default(), |batch, n| {
        let len = len * 3 / 4 + scatter(n) as usize % (len / 2);
        let letter = |at| VALUE.as_bytes()[scatter(n << 32 | at) as usize % VALUE.len()] as char;
        let value: String = (0..len as u64).map(letter).collect();
        batch.with(&["SET".into(), format!("{prefix}:{RANDOM}"), value])
    });
    let batches = ((options.megabytes << 20) * 3 / 2).div_ceil(BATCH * len as u64);
    let settings = format!("--fast -c 1 -r 1000000000000 --sequential -n {batches}");
    generator(server.port, &settings)?.run(&[batch])?;
    Ok(())
}

fn peak(options: &Options, server: &Server) -> Result<f64> {
    let status = fs::read_to_string(format!("/proc/{}/status", server.id()))?;
    let mut lines = status.lines();
    let kib = lines.find_map(|line| line.strip_prefix("VmHWM:")?.trim().strip_suffix(" kB"));
    Ok(kib.ok_or("no VmHWM in status")?.parse::<f64>()? / (options.megabytes << 10) as f64)
}
