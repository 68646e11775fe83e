//! Compares the server under test with a real Redis and a real Valkey for as long as you like.

use reprise_tests::compare::{Bench, Outcome, compare};
use reprise_tests::peers;
use std::env;
use std::process::ExitCode;

// These crates are linked only for their features: see tests/.bin/Cargo.toml.
use {proptest as _, rustc_apfloat as _, stateright as _};

const USAGE: &str = "compare [--seed N] [--count M] [--limit L] [--only PREFIX]... [--witness no] [--with redis|valkey]";

fn main() -> ExitCode {
    let (mut seed, mut count, mut limit, mut only) = (1, 100_000, 10, Vec::new());
    let mut witnessed = true;
    let mut with = None;
    let mut args = env::args().skip(1);
    while let Some(name) = args.next() {
        let Some(value) = args.next() else {
            eprintln!("{USAGE}");
            return ExitCode::from(2);
        };
        let number = || {
            value
                .parse::<u64>()
                .unwrap_or_else(|_| panic!("{name} takes a number"))
        };
        match name.as_str() {
            "--seed" => seed = number(),
            "--count" => count = number(),
            "--limit" => limit = number() as usize,
            "--witness" => witnessed = value == "yes",
            "--only" => only.push(value.to_lowercase()),
            "--with" => with = Some(value.to_lowercase()),
            _ => panic!("unknown option {name}"),
        }
    }
    let wanted = |name: &str| with.as_deref().is_none_or(|with| with == name);
    let peers = [
        wanted("redis").then(peers::redis).flatten(),
        wanted("valkey").then(peers::valkey).flatten(),
    ];
    let outcomes: Vec<Outcome> = peers
        .into_iter()
        .flatten()
        .map(|peer| {
            let bench = Bench::start(peer, witnessed);
            let outcome = compare(&bench.pair, seed, count, limit, &only);
            report(&outcome, seed);
            outcome
        })
        .collect();
    if !outcomes.is_empty() && outcomes.iter().all(|outcome| outcome.findings.is_empty()) {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    }
}

fn report(outcome: &Outcome, seed: u64) {
    for finding in &outcome.findings {
        println!("{finding}\n");
    }
    println!(
        "{}: {} commands of {} kinds compared from seed {seed}; {} commands show differences; the subject lacks {:?}\n",
        outcome.oracle,
        outcome.compared.values().sum::<u64>(),
        outcome.compared.len(),
        outcome.findings.len(),
        outcome.absent,
    );
}
