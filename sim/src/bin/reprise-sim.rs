//! `reprise-sim`: runs seeded worlds and prints what happened.
//!
//! Exit codes: 0 all invariants held, 1 wrong usage, 10 an engine panicked, 11 a safety invariant broke, 12 a liveness
//! invariant broke, 13 two runs of one seed differed, 141 standard output was closed before the end.

use clap::Parser;
use reprise_engine::planted::Bug;
use reprise_sim::checkers::Kind as Breach;
use reprise_sim::plan::Kind;
use reprise_sim::world::{self, Options, Outcome};
use reprise_sim::{fleet, panics, scenario, shrink};
use std::io::{self, Write};
use std::process::ExitCode;

/// Worlds spend a quarter of their time in the allocator of the C library.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Runs seeded worlds of Reprise servers: network, disks, clocks, crashes, clients, checkers.
#[derive(Parser)]
struct Arguments {
    /// The first seed; a commit hash is one, too.
    #[arg(long, default_value = "1")]
    seed: String,
    /// always, everysec, nosync, snapshots, replicated, synchronous, sentinel, cluster, resharding, full-load or toy.
    #[arg(long, default_value = "always")]
    kind: String,
    /// How many seeds, one after the other; more than one prints figures and failures only.
    #[arg(long, default_value_t = 1)]
    runs: u64,
    /// Print what happened: faults, operations, phases.
    #[arg(long)]
    story: bool,
    /// Print the servers' logs and the whole plan, too.
    #[arg(long)]
    verbose: bool,
    /// Cut a failing world down and print it as a test; with at most so many runs.
    #[arg(long, num_args = 0..=1, default_missing_value = "2000")]
    shrink: Option<usize>,
    /// With --runs: do not stop after a few failures.
    #[arg(long)]
    all: bool,
    /// Plant this bug in the engines (a build with the feature `planted` only).
    #[arg(long)]
    plant: Option<String>,
}

/// What a shell reports for a program that SIGPIPE has ended. Rust ignores this signal.
const CLOSED_PIPE: u8 = 128 + 13;

fn main() -> ExitCode {
    match run(&Arguments::parse(), &mut io::stdout()) {
        Ok(code) => code,
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => ExitCode::from(CLOSED_PIPE),
        Err(error) => {
            eprintln!("cannot write to standard output: {error}");
            ExitCode::from(1)
        }
    }
}

fn run(arguments: &Arguments, out: &mut impl Write) -> io::Result<ExitCode> {
    let Some(kind) = Kind::of_name(&arguments.kind) else {
        eprintln!(
            "no such kind: {} (there are: {})",
            arguments.kind,
            Kind::ALL.map(Kind::name).join(", ")
        );
        return Ok(ExitCode::from(1));
    };
    let seed = seed_of(&arguments.seed);
    let planted = match arguments.plant.as_deref().map(bug_of_name) {
        Some(None) => {
            eprintln!("no such bug, or a build without the feature `planted`");
            return Ok(ExitCode::from(1));
        }
        planted => planted.flatten(),
    };
    if arguments.runs > 1 {
        let seeds = seed..seed.saturating_add(arguments.runs);
        let failures = if arguments.all { usize::MAX } else { 3 };
        let report = fleet::run_until(kind, seeds, failures, |plan| plan.planted = planted);
        writeln!(out, "{}: {}", kind.name(), report.figures())?;
        writeln!(out, "    {}", report.marks.describe())?;
        write!(out, "{}", report.describe_failures())?;
        return Ok(ExitCode::from(if report.failures.is_empty() {
            0
        } else {
            11
        }));
    }
    let mut plan = scenario::plan(seed, kind);
    plan.planted = planted;
    writeln!(
        out,
        "{}",
        if arguments.verbose {
            plan.describe()
        } else {
            plan.summary()
        }
    )?;
    let options = Options {
        story: arguments.story || arguments.verbose,
        logs: arguments.verbose,
    };
    let outcome = panics::quietly(|| world::run(&plan, options));
    for line in &outcome.story {
        writeln!(out, "{line}")?;
    }
    for violation in &outcome.violations {
        writeln!(
            out,
            "{} at {} us: {}",
            violation.invariant, violation.at, violation.text
        )?;
    }
    writeln!(
        out,
        "{:.3} s, {} events, answered {} refused {} unknown {}, {} terms, {} faults, trace {:016x}",
        outcome.lasted as f64 / 1e6,
        outcome.events,
        outcome.fates[0],
        outcome.fates[1],
        outcome.fates[2],
        outcome.terms,
        outcome.faults,
        outcome.trace
    )?;
    if let (Some(budget), Some(violation)) = (arguments.shrink, outcome.violations.first()) {
        let small = panics::quietly(|| shrink::shrink(&plan, violation.invariant, budget));
        writeln!(out, "{}", small.describe())?;
        writeln!(out, "{}", shrink::as_test(&small, violation.invariant))?;
    }
    let again = panics::quietly(|| world::run(&plan, Options::default()));
    if again.trace != outcome.trace {
        writeln!(
            out,
            "X1: two runs of one plan differ: {:016x} and {:016x}",
            outcome.trace, again.trace
        )?;
        return Ok(ExitCode::from(13));
    }
    Ok(ExitCode::from(code(&outcome)))
}

fn bug_of_name(name: &str) -> Option<Bug> {
    let known = Bug::ALL.into_iter().filter(|_| cfg!(feature = "planted"));
    known
        .into_iter()
        .find(|bug| format!("{bug:?}").eq_ignore_ascii_case(name))
}

fn code(outcome: &Outcome) -> u8 {
    match outcome.violations.first().map(|violation| violation.kind) {
        None => 0,
        Some(Breach::Crash) => 10,
        Some(Breach::Safety) => 11,
        Some(Breach::Liveness) => 12,
    }
}

/// A number as it is; any other word, such as a commit's hash, by its digest.
fn seed_of(text: &str) -> u64 {
    text.parse().unwrap_or_else(|_| {
        text.bytes().fold(0xcbf2_9ce4_8422_2325, |hash, byte| {
            (hash ^ u64::from(byte)).wrapping_mul(0x100_0000_01b3)
        })
    })
}
