//! Runs one world: tells its story, and shrinks it.

use crate::arguments::WorldArguments;
use crate::exit_code;
use reprise_sim::shrink::{self, Budget};
use reprise_sim::story::{Filter, What, timeline};
use reprise_sim::world::{self, Options, Outcome};
use reprise_sim::{panics, scenario, scenario_file};
use std::fs;
use std::io::{self, Write};
use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;

/// Five minutes, less the time for a last run.
const SHRINK_TIME: Duration = Duration::from_secs(290);

pub(crate) fn run(arguments: &WorldArguments, out: &mut impl Write) -> io::Result<ExitCode> {
    let mut plan = match &arguments.scenario {
        Some(path) => scenario_file::read(path)?.plan,
        None => scenario::plan(arguments.seed.unwrap_or(1), arguments.kind),
    };
    plan.seed = arguments.seed.unwrap_or(plan.seed);
    plan.planted = arguments.plant;
    arguments.switches.chosen().apply(&mut plan);
    let story = &arguments.story;
    match story.verbose {
        true => writeln!(out, "{}", plan.describe())?,
        false => writeln!(out, "{}", plan.summary())?,
    }
    let filter = Filter {
        nodes: story.node.clone(),
        key: story.key.clone(),
        slot: story.slot,
        connection: story.connection,
    };
    let is_printed = story.story || story.verbose || story.messages || filter != Filter::default();
    let prints_messages = story.messages || story.connection.is_some();
    let options = Options {
        story: is_printed || story.html.is_some(),
        messages: prints_messages || story.html.is_some(),
        logs: story.verbose,
        ..Options::default()
    };
    let mut outcome = panics::quietly(|| world::run(&plan, options));
    let events = outcome.story.iter().filter(|event| filter.admits(event));
    let page = (story.html.as_ref()).map(|path| (path, timeline(&plan, events.clone())));
    for event in events.filter(|_| is_printed) {
        if prints_messages || !matches!(event.what, What::Message(_)) {
            writeln!(out, "{event}")?;
        }
    }
    let differs = panics::quietly(|| world::run_again(&plan, &outcome));
    outcome.violations.splice(..0, differs);
    if let Some((path, mut page)) = page {
        page.title += &match outcome.violations.first() {
            Some(violation) => format!(": ✗ {} is broken", violation.invariant),
            None => ": ✓ all invariants held".into(),
        };
        page.notes.push(figures(&outcome));
        let written = fs::File::create(path).and_then(|file| page.write_html(file));
        written.map_err(|error| with_path(path, &error))?;
    }
    for violation in &outcome.violations {
        writeln!(out, "{violation}")?;
    }
    writeln!(out, "{}", figures(&outcome))?;
    let first = outcome.violations.first();
    if let (Some(runs), Some(violation)) = (arguments.shrink, first) {
        let budget = Budget {
            runs,
            time: SHRINK_TIME,
        };
        let (small, violation) = panics::quietly(|| shrink::shrink(&plan, violation, budget));
        let text = scenario_file::write(&small, &violation);
        let name = format!(
            "{}-{}-{}.ron",
            violation.invariant.name(),
            plan.kind.name(),
            plan.seed
        );
        let path = (arguments.save.clone())
            .unwrap_or_else(|| Path::new(scenario_file::DIRECTORY).join(name));
        // Printed first: it took minutes, and the path may be wrong.
        writeln!(out, "shrunk to {}\n{text}", small.summary())?;
        fs::write(&path, text).map_err(|error| with_path(&path, &error))?;
        writeln!(out, "saved as {}", path.display())?;
    }
    Ok(exit_code(first.map(|violation| violation.invariant)))
}

fn with_path(path: &Path, error: &io::Error) -> io::Error {
    io::Error::other(format!("{}: {error}", path.display()))
}

fn figures(outcome: &Outcome) -> String {
    let [answered, refused, unknown] = outcome.fates;
    format!(
        "{:.3} s, {} events, answered {answered} refused {refused} unknown {unknown}, {} terms, {} faults, trace {:016x}",
        outcome.lasted as f64 / 1e6,
        outcome.events,
        outcome.terms,
        outcome.faults,
        outcome.trace
    )
}
