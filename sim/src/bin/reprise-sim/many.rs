//! The commands that run many worlds: `--runs`, `swarm` and `marks`.

use crate::arguments::{SwarmArguments, WorldArguments};
use crate::exit_code;
use reprise_sim::marks::Marks;
use reprise_sim::plan::Kind;
use reprise_sim::swarm::{Swarm, Tally};
use reprise_sim::{fleet, marks};
use std::io::{self, Write};
use std::num::NonZeroUsize;
use std::ops::ControlFlow;
use std::process::ExitCode;
use std::time::{Duration, Instant, SystemTime};

const PROGRESS_INTERVAL: Duration = Duration::from_secs(10);
const MARK_NOT_REACHED: u8 = 14;

pub(crate) fn runs(arguments: &WorldArguments, out: &mut impl Write) -> io::Result<ExitCode> {
    let first = arguments.seed.unwrap_or(1);
    let seeds = first..first.saturating_add(arguments.runs);
    let failures = if arguments.all { usize::MAX } else { 3 };
    let report = fleet::run_until(arguments.kind, seeds, failures, |plan| {
        plan.planted = arguments.plant;
        arguments.switches.chosen().apply(plan);
    });
    writeln!(out, "{}: {}", arguments.kind.name(), report.figures())?;
    writeln!(out, "    {}", report.marks.describe())?;
    write!(out, "{}", report.describe_failures())?;
    Ok(exit_code(
        report.failures.first().map(|failure| failure.invariant),
    ))
}

pub(crate) fn swarm(arguments: &SwarmArguments, out: &mut impl Write) -> io::Result<ExitCode> {
    let tally = run_swarm(arguments, out, |_| false)?;
    write!(out, "\n{}", tally.table())?;
    report_coverage(&tally.marks(), out)?;
    report_failures(&tally, out)
}

pub(crate) fn marks(arguments: &SwarmArguments, out: &mut impl Write) -> io::Result<ExitCode> {
    let tally = run_swarm(arguments, out, |tally| {
        tally.marks().never_reached().is_empty()
    })?;
    let reached = tally.marks();
    writeln!(out)?;
    for mark in marks::all() {
        writeln!(out, "{:>9} {mark}", reached.of(mark))?;
    }
    report_coverage(&reached, out)?;
    if tally.failures() == 0 && !reached.never_reached().is_empty() {
        return Ok(ExitCode::from(MARK_NOT_REACHED));
    }
    report_failures(&tally, out)
}

/// Runs a swarm until its time is up or it `is_done`, and prints its progress.
fn run_swarm(
    arguments: &SwarmArguments,
    out: &mut impl Write,
    is_done: impl Fn(&Tally) -> bool,
) -> io::Result<Tally> {
    let processors = || std::thread::available_parallelism().ok();
    let unix_ms = || {
        SystemTime::UNIX_EPOCH
            .elapsed()
            .map_or(1, |time| time.as_millis() as u64)
    };
    let swarm = Swarm {
        kinds: (Kind::ALL.into_iter())
            .filter(|kind| arguments.kind.is_empty() || arguments.kind.contains(kind))
            .collect(),
        first_seed: arguments.seed.unwrap_or_else(unix_ms),
        worlds: arguments.worlds.unwrap_or(u64::MAX),
        jobs: arguments
            .jobs
            .or_else(processors)
            .map_or(1, NonZeroUsize::get),
        planted: arguments.plant,
        switches: arguments.switches.chosen(),
    };
    let limit = arguments.time_limit();
    let time = limit.map_or("no time limit".into(), |limit| format!("at most {limit:?}"));
    let (seed, jobs) = (swarm.first_seed, swarm.jobs);
    writeln!(out, "seeds from {seed}, jobs {jobs}, {time}")?;
    let (start, limit) = (Instant::now(), limit.unwrap_or(Duration::MAX));
    let (mut next_line, mut written) = (PROGRESS_INTERVAL, Ok(()));
    let mut shown = std::collections::BTreeMap::new();
    let tally = swarm.run(|tally| {
        let (elapsed, mut text) = (start.elapsed(), String::new());
        // A failure is printed at once: a long swarm may be interrupted.
        for (kind, report) in &tally.0 {
            let known = shown.insert(*kind, report.failures.len()).unwrap_or(0);
            for failure in &report.failures[known..] {
                let (kind, seed) = (kind.name(), failure.plan.seed);
                text += &format!("--kind {kind} --seed {seed} breaks {}\n", failure.invariant);
            }
        }
        if (next_line..limit).contains(&elapsed) {
            next_line = elapsed + PROGRESS_INTERVAL;
            text += &format!("{}\n", tally.progress(elapsed));
        }
        if written.is_ok() {
            written = out.write_all(text.as_bytes());
        }
        match elapsed >= limit || written.is_err() || is_done(tally) {
            true => ControlFlow::Break(()),
            false => ControlFlow::Continue(()),
        }
    });
    written?;
    writeln!(out, "{}", tally.progress(start.elapsed()))?;
    Ok(tally)
}

fn report_coverage(reached: &Marks, out: &mut impl Write) -> io::Result<()> {
    let (all, missing) = (marks::all().len(), reached.never_reached());
    writeln!(out, "\n{} of {all} marks reached", all - missing.len())?;
    if !missing.is_empty() {
        writeln!(out, "never reached: {}", missing.join(", "))?;
    }
    Ok(())
}

fn report_failures(tally: &Tally, out: &mut impl Write) -> io::Result<ExitCode> {
    let first = tally.0.values().find_map(|report| report.failures.first());
    if first.is_some() {
        write!(out, "\n{}", tally.describe_failures())?;
    }
    Ok(exit_code(first.map(|failure| failure.invariant)))
}
