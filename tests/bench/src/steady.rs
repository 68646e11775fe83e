//! `steady`: whether background work keeps up with the clients.
//!
//! A server deletes expired and evicted keys and frees memory with a delay. Under full load the backlog must not grow:
//! memory remains constant, and no write is refused for lack of it.

use crate::Result;
use crate::machine::Setup;
use crate::report::{figure, table};
use crate::server::{Server, Spec};
use redis::{Cmd, Connection, ConnectionLike, Pipeline, Value, cmd};
use std::time::{Duration, Instant};

#[derive(clap::Args)]
pub struct Options {
    #[command(flatten)]
    setup: Setup,
}

/// A kind of load, and a limit that must hold at the end.
struct Case {
    name: &'static str,
    options: &'static [&'static str],
    /// Number of requests that are sent at once.
    batch: u64,
    request: fn(u64) -> Cmd,
    judge: Judge,
}

enum Judge {
    /// The remaining keys are no more than can have been written in so many seconds.
    Keys { seconds: f64 },
    /// The server uses no more than so many megabytes.
    Memory { most: f64 },
    /// No write was refused.
    Refusals,
}

const FULL: &[&str] = &["--maxmemory", "60mb", "--maxmemory-policy", "allkeys-lru"];

const CASES: [Case; 5] = [
    Case {
        name: "keys that live for a second",
        options: &[],
        batch: 1000,
        request: |n| set(n, 24).arg("PX").arg(1000).to_owned(),
        judge: Judge::Keys { seconds: 2.5 },
    },
    Case {
        name: "a full cache",
        options: FULL,
        batch: 1000,
        request: |n| set(n, 48),
        judge: Judge::Refusals,
    },
    Case {
        name: "a full cache, some values of 4 MB",
        options: FULL,
        batch: 1000,
        request: |n| set(n, if n % 5000 == 0 { 4_000_000 } else { 40 }),
        judge: Judge::Refusals,
    },
    Case {
        name: "large sets made and deleted",
        options: &[],
        batch: 20,
        request: |n| match n % 2 {
            0 => cmd("SADD")
                .arg("set")
                .arg((0..50_000).collect::<Vec<u32>>())
                .to_owned(),
            _ => cmd("DEL").arg("set").to_owned(),
        },
        judge: Judge::Memory { most: 60.0 },
    },
    Case {
        name: "a new script for each EVAL",
        options: &[],
        batch: 1000,
        request: |n| cmd("EVAL").arg(format!("return {n}")).arg(0).to_owned(),
        judge: Judge::Memory { most: 80.0 },
    },
];

fn set(n: u64, len: usize) -> Cmd {
    cmd("SET")
        .arg(format!("key:{n}"))
        .arg(vec![b'v'; len])
        .to_owned()
}

/// Number of replies, and of errors among them.
struct Answered {
    requests: u64,
    errors: u64,
}

fn send(conn: &mut Connection, case: &Case, seconds: f64) -> Result<Answered> {
    let end = Instant::now() + Duration::from_secs_f64(seconds);
    let mut answered = Answered {
        requests: 0,
        errors: 0,
    };
    while Instant::now() < end {
        let mut batch = Pipeline::with_capacity(case.batch as usize);
        for n in answered.requests..answered.requests + case.batch {
            batch.add_command((case.request)(n));
        }
        let packed = batch.get_packed_pipeline();
        let replies = conn.req_packed_commands(&packed, 0, case.batch as usize)?;
        let refused = |reply: &&Value| matches!(reply, Value::ServerError(_));
        answered.errors += replies.iter().filter(refused).count() as u64;
        answered.requests += case.batch;
    }
    Ok(answered)
}

/// The measured value, its limit, and the unit.
fn judge(
    case: &Case,
    server: &Server,
    answered: &Answered,
    seconds: f64,
) -> Result<(f64, f64, &'static str)> {
    Ok(match case.judge {
        Judge::Keys { seconds: most } => {
            let keys: u64 = cmd("DBSIZE").query(&mut server.connect()?)?;
            (
                keys as f64,
                answered.requests as f64 / seconds * most,
                "keys left",
            )
        }
        Judge::Memory { most } => (server.memory()? as f64 / 1e6, most, "MB"),
        Judge::Refusals => (answered.errors as f64, 0.0, "writes refused"),
    })
}

/// Whether the server keeps up. Adds a line with the result.
fn keeps_up(setup: &Setup, spec: &Spec, case: &Case, lines: &mut Vec<Vec<String>>) -> Result<bool> {
    let server = Server::start(setup, spec, case.options)?;
    let answered = send(&mut server.connect()?, case, setup.seconds)?;
    let (found, most, unit) = judge(case, &server, &answered, setup.seconds)?;
    let keeps_up = found <= most;
    lines.push(vec![
        case.name.to_owned(),
        spec.name.clone(),
        format!("{} {unit}", figure(Some(found))),
        figure(Some(most)),
        figure(Some(answered.requests as f64 / setup.seconds / 1000.0)),
        if keeps_up { "yes" } else { "no" }.to_owned(),
    ]);
    Ok(keeps_up)
}

pub fn run(options: &Options) -> Result<()> {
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
    print!("{}", table(&head.map(str::to_owned), &lines));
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
