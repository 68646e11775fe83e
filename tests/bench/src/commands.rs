//! `commands`: what an operation costs.

use crate::Result;
use crate::machine::Setup;
use crate::report::Table;
use crate::workload::{RunOptions, USUAL, WORKLOADS, Workload, compare};
use clap::builder::PossibleValuesParser;

#[derive(clap::Args)]
pub(crate) struct Options {
    #[command(flatten)]
    setup: Setup,
    /// Commands, separated by commas
    #[arg(long, value_delimiter = ',', value_parser = names(), ignore_case = true, default_values = USUAL)]
    commands: Vec<String>,
    /// Requests that a client sends before it waits for replies
    #[arg(long, value_delimiter = ',', default_values_t = [1, 16, 64], value_parser = clap::value_parser!(u32).range(1..=10_000))]
    pipelines: Vec<u32>,
    /// Keys, or elements of one collection, that requests are spread over
    #[arg(long, default_value_t = 1_000_000, value_parser = clap::value_parser!(u64).range(1..))]
    keys: u64,
    /// Connections
    #[arg(long, default_value_t = 50, value_parser = clap::value_parser!(u32).range(1..))]
    clients: u32,
    /// Speak TLS
    #[arg(long)]
    tls: bool,
    /// Clients and server take turns on the server's cores. The server then always finds many clients ready; on cores of
    /// their own a fast one sleeps and wakes for each request without a pipeline, which is what is measured then
    #[arg(long)]
    same_core: bool,
}

/// The names of workloads, as the command line takes them.
pub(crate) fn names() -> PossibleValuesParser {
    WORKLOADS
        .iter()
        .map(|workload| workload.name)
        .collect::<Vec<_>>()
        .into()
}

pub(crate) fn run(options: &Options) -> Result<()> {
    let mut setup = options.setup.clone();
    if options.same_core {
        setup.client_cores.clone_from(&setup.server_cores);
        setup.take_turns = true;
    }
    setup.move_here()?;
    let mut cpu = Table::new("command, pipeline", &setup.servers);
    let mut rate = Table::new("command, pipeline", &setup.servers);
    for name in &options.commands {
        let workload = Workload::named(name)?;
        for &pipeline in &options.pipelines {
            let manner = RunOptions {
                keys: options.keys,
                pipeline,
                clients: options.clients,
                threads: 1,
                tls: options.tls,
                reconnects: false,
                options: &[],
            };
            let found = compare(&setup, workload, &manner)?;
            let name = format!("{}, {pipeline}", workload.name);
            cpu.row(&name, &found, 0);
            rate.row(name, &found, 1);
        }
    }
    cpu.print("CPU time of the server for each operation, in microseconds");
    rate.print("Thousands of operations in a second (often what the client can send)");
    Ok(())
}
