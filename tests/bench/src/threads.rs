//! `threads`: how the work for a request is divided among a server's threads.
//!
//! A machine with few cores cannot show the throughput of many threads. But the busiest thread limits it: a server can
//! answer only as many requests a second as that thread has time for.

use crate::Result;
use crate::commands::names;
use crate::machine::Setup;
use crate::report::{Table, medians};
use crate::server::{Server, ThreadTime};
use crate::workload::{RunOptions, Workload};

#[derive(clap::Args)]
pub(crate) struct Options {
    #[command(flatten)]
    setup: Setup,
    /// Commands, separated by commas
    #[arg(long, value_delimiter = ',', value_parser = names(), ignore_case = true, default_values = ["GET", "SET", "PUBLISH_1000"])]
    commands: Vec<String>,
    /// Requests that a client sends before it waits for replies
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    pipeline: u32,
    /// Keys
    #[arg(long, default_value_t = 100_000, value_parser = clap::value_parser!(u64).range(1..))]
    keys: u64,
    /// Connections
    #[arg(long, default_value_t = 200, value_parser = clap::value_parser!(u32).range(1..))]
    clients: u32,
    /// Speak TLS
    #[arg(long)]
    tls: bool,
}

const COLUMNS: [&str; 3] = ["main thread", "busiest thread", "all threads"];

pub(crate) fn run(options: &Options) -> Result<()> {
    let mut setup = options.setup.clone();
    // Threads need all cores, so the server shares them with the clients.
    let cores = format!("{},{}", setup.server_cores, setup.client_cores);
    (setup.server_cores, setup.client_cores) = (cores.clone(), cores);
    setup.move_here()?;
    let mut cpu = Table::new("command, CPU time of", &setup.servers);
    let mut rate = Table::new("command", &setup.servers);
    let manner = RunOptions {
        keys: options.keys,
        pipeline: options.pipeline,
        clients: options.clients,
        threads: 2,
        tls: options.tls,
        reconnects: false,
        options: &[],
    };
    for name in &options.commands {
        let workload = Workload::named(name)?;
        let requests = workload.requests(&setup, &manner)?;
        let taken = medians(&setup, |spec| {
            workload.with_server(&setup, spec, &manner, requests, |server| {
                let before = server.threads()?;
                let sent = workload.send(&setup, &manner, requests)?;
                let seconds = used_since(&before, server)?;
                let [main, busiest, all] = seconds.map(|all| all * 1e6 / sent.answered as f64);
                Ok([main, busiest, all, sent.throughput() / 1000.0])
            })
        })?;
        for (at, threads) in COLUMNS.into_iter().enumerate() {
            cpu.row(format!("{}, {threads}", workload.name), &taken, at);
        }
        rate.row(workload.name, &taken, COLUMNS.len());
    }
    cpu.print("CPU time for each request, in microseconds");
    rate.print("Thousands of requests in a second");
    Ok(())
}

/// Seconds of CPU time, in the order of [`COLUMNS`].
fn used_since(before: &[ThreadTime], server: &Server) -> Result<[f64; 3]> {
    let after = server.threads()?;
    let used = |thread: &ThreadTime| {
        let earlier = before.iter().find(|earlier| earlier.id == thread.id);
        thread.seconds - earlier.map_or(0.0, |earlier| earlier.seconds)
    };
    let main = after.iter().find(|thread| thread.id == server.id());
    let all = after.iter().map(used);
    Ok([
        main.map_or(0.0, used),
        all.clone().fold(0.0, f64::max),
        all.sum(),
    ])
}
