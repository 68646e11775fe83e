//! `threads`: how the work for a request is divided among a server's threads.
//!
//! A machine with few cores cannot show the throughput of many threads. But the busiest thread limits it: a server can
//! answer only as many requests a second as that thread has time for.

use crate::Result;
use crate::commands::names;
use crate::machine::Setup;
use crate::report::Comparison;
use crate::schedule::medians;
use crate::workload::{RunOptions, Workload};

#[derive(clap::Args)]
pub struct Options {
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

pub fn run(options: &Options) -> Result<()> {
    let mut setup = options.setup.clone();
    // Threads need all cores, so the server shares them with the clients.
    let cores = format!("{},{}", setup.server_cores, setup.client_cores);
    (setup.server_cores, setup.client_cores) = (cores.clone(), cores);
    setup.move_here()?;
    let servers = setup.servers.iter().map(|spec| spec.name.as_str());
    let mut cpu = Comparison::new("command, CPU time of", servers.clone());
    let mut rate = Comparison::new("command", servers);
    let manner = RunOptions {
        keys: options.keys,
        pipeline: options.pipeline,
        clients: options.clients,
        threads: 2,
        tls: options.tls,
        options: &[],
    };
    for name in &options.commands {
        let workload = Workload::named(name)?;
        let requests = workload.requests(&setup, &manner)?;
        let taken = medians(&setup, |spec| {
            let on = workload.prepare(&setup, spec, &manner, requests)?;
            let before = on.server.threads()?;
            let rate = workload.send(&setup, &on, &manner, requests)?;
            let after = on.server.threads()?;
            let used = after.iter().map(|thread| {
                let earlier = before.iter().find(|earlier| earlier.id == thread.id);
                let seconds = thread.seconds - earlier.map_or(0.0, |earlier| earlier.seconds);
                (thread.id, seconds * 1e6 / requests as f64)
            });
            let main = used.clone().find(|(id, _)| *id == on.server.id());
            let busiest = used.clone().map(|(_, us)| us).fold(0.0, f64::max);
            let all = used.map(|(_, us)| us).sum();
            Ok([main.map_or(0.0, |(_, us)| us), busiest, all, rate / 1000.0])
        })?;
        let column = |at: usize| -> Vec<Option<f64>> {
            taken
                .iter()
                .map(|sample| sample.map(|figures| figures[at]))
                .collect()
        };
        for (at, threads) in COLUMNS.into_iter().enumerate() {
            cpu.row(format!("{}, {threads}", workload.name), &column(at));
        }
        rate.row(workload.name, &column(COLUMNS.len()));
    }
    cpu.print("CPU time for each request, in microseconds");
    rate.print("Thousands of requests in a second");
    Ok(())
}
