//! `files`: what snapshots and the append-only file cost.

use crate::Result;
use crate::data::{VALUE, load, strings};
use crate::machine::Setup;
use crate::report::{Table, medians};
use crate::server::Server;
use crate::workload::{RunOptions, Workload, compare};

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
    snapshots(options, Table::new("snapshot", &setup.servers))?;

    let mut cpu = Table::new("append-only file, pipeline", &setup.servers);
    let mut rate = Table::new("append-only file, pipeline", &setup.servers);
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
            let found = compare(setup, Workload::named("SET")?, &manner)?;
            cpu.row(format!("{policy}, {pipeline}"), &found, 0);
            rate.row(format!("{policy}, {pipeline}"), &found, 1);
        }
    }
    cpu.print("CPU time of the server for each SET, in microseconds");
    rate.print("Thousands of SETs in a second");
    Ok(())
}

fn snapshots(options: &Options, mut table: Table) -> Result<()> {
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
        table.row(name, &taken, at);
    }
    table.print(&format!("CPU time in seconds, {} keys", options.keys));
    Ok(())
}
