//! `steady`: whether background work keeps up with the clients.
//!
//! A server deletes expired and evicted keys and frees memory with a delay. Under full load the backlog must not grow:
//! memory remains constant, and no write is refused for lack of it.

use crate::Result;
use crate::load::{RANDOM, generator};
use crate::machine::Setup;
use crate::report::figure;
use crate::server::{Server, Spec};
use redis::cmd;
use reprise_client::benchmark::comparison::table;
use reprise_client::benchmark::{Batch, Measurement};

#[derive(clap::Args)]
pub(crate) struct Options {
    #[command(flatten)]
    setup: Setup,
}

/// A kind of load, and a limit that must hold at the end.
struct Case {
    name: &'static str,
    options: &'static [&'static str],
    /// What one connection sends, in turn. [`RANDOM`] counts up.
    batches: fn() -> Vec<Batch>,
    judge: Judge,
}

enum Judge {
    /// The remaining keys are no more than can have been written in this many seconds.
    Keys { seconds: f64 },
    /// The server uses no more than this many megabytes.
    Memory { most: f64 },
    /// No write was refused.
    Refusals,
}

const FULL: &[&str] = &["--maxmemory", "60mb", "--maxmemory-policy", "allkeys-lru"];

const CASES: [Case; 5] = [
    Case {
        name: "keys that live for a second",
        options: &[],
        batches: || batches(1, 1000, |_| set(24, &["PX", "1000"])),
        judge: Judge::Keys { seconds: 2.5 },
    },
    Case {
        name: "a full cache",
        options: FULL,
        batches: || batches(1, 1000, |_| set(48, &[])),
        judge: Judge::Refusals,
    },
    Case {
        name: "a full cache, some values of 4 MB",
        options: FULL,
        batches: || batches(5, 1000, |n| set(if n == 0 { 4_000_000 } else { 40 }, &[])),
        judge: Judge::Refusals,
    },
    Case {
        name: "large sets made and deleted",
        options: &[],
        batches: || batches(1, 20, make_or_delete),
        judge: Judge::Memory { most: 60.0 },
    },
    Case {
        name: "a new script for each EVAL",
        options: &[],
        batches: || {
            batches(1, 1000, |_| {
                words(&["EVAL", &format!("return {RANDOM}"), "0"])
            })
        },
        judge: Judge::Memory { most: 80.0 },
    },
];

/// Makes `count` batches of `size` commands, which are numbered through.
fn batches(count: usize, size: usize, command: fn(usize) -> Vec<String>) -> Vec<Batch> {
    let add = |batch: Batch, n| batch.with(&command(n));
    let batch = |n| (n * size..(n + 1) * size).fold(Batch::default(), add);
    (0..count).map(batch).collect()
}

fn words(words: &[&str]) -> Vec<String> {
    words.iter().map(|&word| word.into()).collect()
}

fn set(len: usize, options: &[&str]) -> Vec<String> {
    words(
        &[
            &["SET", &format!("key:{RANDOM}"), &"v".repeat(len)],
            options,
        ]
        .concat(),
    )
}

fn make_or_delete(n: usize) -> Vec<String> {
    let members = (0..50_000).map(|member| member.to_string());
    match n % 2 {
        0 => words(&["SADD", "set"]).into_iter().chain(members).collect(),
        _ => words(&["DEL", "set"]),
    }
}

/// The measured value, its limit, and the unit.
fn judge(case: &Case, server: &Server, sent: &Measurement) -> Result<(f64, f64, &'static str)> {
    Ok(match case.judge {
        Judge::Keys { seconds: most } => {
            let keys: u64 = cmd("DBSIZE").query(&mut server.connect()?)?;
            (keys as f64, sent.throughput() * most, "keys left")
        }
        Judge::Memory { most } => (server.memory()? as f64 / 1e6, most, "MB"),
        Judge::Refusals => (sent.errors as f64, 0.0, "writes refused"),
    })
}

/// Whether the server keeps up. Adds a line with the result.
fn keeps_up(setup: &Setup, spec: &Spec, case: &Case, lines: &mut Vec<Vec<String>>) -> Result<bool> {
    let server = Server::start(setup, spec, case.options)?;
    let seconds = setup.seconds.max(0.001);
    let options = format!("--fast -c 1 -r 1000000000000 --sequential --duration {seconds}");
    let load = generator(server.port, &options)?.counting_errors();
    let sent = load.run(&(case.batches)())?;
    let (found, most, unit) = judge(case, &server, &sent)?;
    let keeps_up = found <= most;
    lines.push(vec![
        case.name.to_owned(),
        spec.name.clone(),
        format!("{} {unit}", figure(Some(found))),
        figure(Some(most)),
        figure(Some(sent.throughput() / 1000.0)),
        if keeps_up { "yes" } else { "no" }.to_owned(),
    ]);
    Ok(keeps_up)
}

pub(crate) fn run(options: &Options) -> Result<()> {
    let setup = &options.setup;
    setup.move_here()?;
    let mut lines = Vec::new();
    let mut behind = Vec::new();
    for case in &CASES {
        for (number, spec) in setup.servers.iter().enumerate() {
            eprintln!("{}: {}", spec.name, case.name);
            if !keeps_up(setup, spec, case, &mut lines)? && number == 0 {
                behind.push(case.name);
            }
        }
    }
    let head = [
        "load",
        "server",
        "found",
        "at most",
        "thousands a second",
        "keeps up",
    ];
    print!("{}", table(&head, &lines, head.len()));
    match behind[..] {
        [] => Ok(()),
        _ => Err(format!(
            "{} falls behind: {}",
            setup.servers[0].name,
            behind.join(", ")
        )
        .into()),
    }
}
