//! `files`: what snapshots and the append-only file cost.

use crate::Result;
use crate::data::{VALUE, load, strings};
use crate::machine::Setup;
use crate::report::Comparison;
use crate::schedule::medians;
use crate::server::Server;
use crate::workload::{RunOptions, Sample, Workload, compare};

#[derive(clap::Args)]
pub struct Options {
    #[command(flatten)]
    setup: Setup,
    /// Keys that are saved, loaded and written to
    #[arg(long, default_value_t = 1_000_000, value_parser = clap::value_parser!(u64).range(1..))]
    keys: u64,
    /// Connections
    #[arg(long, default_value_t = 50, value_parser = clap::value_parser!(u32).range(1..))]
    clients: u32,
}

const POLICIES: [(&str, &[&str]); 3] = [
    ("no file", &[]),
    (
        "everysec",
        &["--appendonly", "yes", "--appendfsync", "everysec"],
    ),
    (
        "always",
        &["--appendonly", "yes", "--appendfsync", "always"],
    ),
];

pub fn run(options: &Options) -> Result<()> {
    let setup = &options.setup;
    setup.move_here()?;
    let servers = || setup.servers.iter().map(|spec| spec.name.as_str());
    snapshots(options, Comparison::new("snapshot", servers()))?;

    let mut cpu = Comparison::new("append-only file, pipeline", servers());
    let mut rate = Comparison::new("append-only file, pipeline", servers());
    for (policy, settings) in POLICIES {
        for pipeline in [1, 16] {
            let manner = RunOptions {
                keys: options.keys,
                pipeline,
                clients: options.clients,
                threads: 1,
                tls: false,
                options: settings,
            };
            let samples = compare(setup, Workload::named("SET")?, &manner)?;
            let column = |value: fn(&Sample) -> f64| -> Vec<Option<f64>> {
                samples
                    .iter()
                    .map(|sample| sample.as_ref().map(value))
                    .collect()
            };
            cpu.row(
                format!("{policy}, {pipeline}"),
                &column(|sample| sample.cpu_us),
            );
            rate.row(
                format!("{policy}, {pipeline}"),
                &column(|sample| sample.rate / 1000.0),
            );
        }
    }
    cpu.print("CPU time of the server for each SET, in microseconds");
    rate.print("Thousands of SETs in a second");
    Ok(())
}

fn snapshots(options: &Options, mut table: Comparison) -> Result<()> {
    let setup = &options.setup;
    let taken = medians(setup, |spec| {
        let server = Server::start(setup, spec, &[])?;
        let mut conn = server.connect()?;
        load(&mut conn, strings(options.keys, &VALUE[..16]))?;
        let before = server.cpu()?;
        redis::cmd("SAVE").exec(&mut conn)?;
        let saving = server.cpu()? - before;
        let dir = server.kill();
        let server = Server::start_on(setup, spec, &[], setup.port, dir)?;
        let loading = server.cpu()?;
        let keys: u64 = redis::cmd("DBSIZE").query(&mut server.connect()?)?;
        if keys != options.keys {
            return Err(format!("{keys} keys were loaded").into());
        }
        Ok([saving, loading])
    })?;
    for (at, name) in ["SAVE", "start and load"].into_iter().enumerate() {
        let seconds = taken.iter().map(|sample| sample.map(|both| both[at]));
        table.row(name, &seconds.collect::<Vec<_>>());
    }
    table.print(&format!("CPU time in seconds, {} keys", options.keys));
    Ok(())
}
