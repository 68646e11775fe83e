//! `files`: what snapshots and the append-only file cost.

mod mixed_keys;

use crate::Result;
use crate::data::{VALUE, load, strings};
use crate::machine::Setup;
use crate::report::{Table, medians};
use crate::server::{Server, Spec};
use crate::workload::{RunOptions, Workload, compare};
use mixed_keys::MixedKeys;
use std::collections::HashMap;
use std::{fs, ptr};
use tempfile::TempDir;

#[derive(clap::Args)]
pub(crate) struct Options {
    #[command(flatten)]
    setup: Setup,
    /// Keys that are saved, loaded and written to
    #[arg(long, default_value_t = 1_000_000, value_parser = clap::value_parser!(u64).range(1..))]
    keys: u64,
    /// Connections
    #[arg(long, default_value_t = 50, value_parser = clap::value_parser!(u32).range(1..))]
    clients: u32,
    /// Measure only the start with a snapshot of mixed keys
    #[arg(long)]
    only_start: bool,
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

pub(crate) fn run(options: &Options) -> Result<()> {
    let setup = &options.setup;
    setup.move_here()?;
    start_with_mixed_keys(options)?;
    if options.only_start {
        return Ok(());
    }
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
                reconnects: false,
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
        expect_keys(&server, options.keys)?;
        Ok([saving, loading])
    })?;
    for (at, name) in ["SAVE", "start and load"].into_iter().enumerate() {
        table.row(name, &taken, at);
    }
    table.print(&format!("CPU time in seconds, {} keys", options.keys));
    Ok(())
}

/// Each server starts with the snapshot that it has written itself, which is in the page cache.
fn start_with_mixed_keys(options: &Options) -> Result<()> {
    let setup = &options.setup;
    let mut dirs = HashMap::new();
    let taken = medians(setup, |spec| {
        let dir = match dirs.remove(&ptr::from_ref(spec)) {
            Some(dir) => dir,
            None => save_mixed_keys(options, spec)?,
        };
        let megabytes = fs::metadata(dir.path().join("dump.rdb"))?.len() as f64 / 1e6;
        let server = Server::start_on(setup, spec, &[], setup.port, dir)?;
        let (clock, all) = (server.start.as_secs_f64(), server.cpu()?);
        let main = (server.threads()?.into_iter()).find(|thread| thread.id == server.id());
        expect_keys(&server, options.keys)?;
        dirs.insert(ptr::from_ref(spec), server.kill());
        Ok([clock, main.ok_or("no main thread")?.seconds, all, megabytes])
    })?;
    let mut table = Table::new("start", &setup.servers);
    let names = [
        "seconds by the clock",
        "CPU seconds, main thread",
        "CPU seconds, all threads",
        "MB in the file",
    ];
    for (at, name) in names.into_iter().enumerate() {
        table.row(name, &taken, at);
    }
    table.print(&format!(
        "Start with a snapshot of {} mixed keys",
        options.keys
    ));
    Ok(())
}

fn save_mixed_keys(options: &Options, spec: &Spec) -> Result<TempDir> {
    let server = Server::start(&options.setup, spec, &[])?;
    let (mut conn, keys) = (server.connect()?, MixedKeys::new());
    load(&mut conn, (0..options.keys).flat_map(|n| keys.commands(n)))?;
    redis::cmd("SAVE").exec(&mut conn)?;
    Ok(server.kill())
}

fn expect_keys(server: &Server, expected: u64) -> Result<()> {
    let keys: u64 = redis::cmd("DBSIZE").query(&mut server.connect()?)?;
    if keys != expected {
        return Err(format!("{keys} keys were loaded").into());
    }
    Ok(())
}
