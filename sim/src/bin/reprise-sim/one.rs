//! Runs one world: tells its story, and shrinks it.

use crate::arguments::WorldArguments;
use crate::exit_code;
use reprise_sim::story::Filter;
use reprise_sim::world::{self, Options, Outcome};
use reprise_sim::{panics, scenario, shrink};
use std::io::{self, Write};
use std::process::ExitCode;

pub fn run(arguments: &WorldArguments, out: &mut impl Write) -> io::Result<ExitCode> {
    let mut plan = scenario::plan(arguments.seed, arguments.kind);
    plan.planted = arguments.plant;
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
    let options = Options {
        story: story.story || story.verbose || story.messages || filter != Filter::default(),
        messages: story.messages || story.connection.is_some(),
        logs: story.verbose,
    };
    let mut outcome = panics::quietly(|| world::run(&plan, options));
    for event in outcome.story.iter().filter(|event| filter.admits(event)) {
        writeln!(out, "{event}")?;
    }
    let differs = panics::quietly(|| world::run_again(&plan, &outcome));
    outcome.violations.splice(..0, differs);
    for violation in &outcome.violations {
        writeln!(out, "{violation}")?;
    }
    writeln!(out, "{}", figures(&outcome))?;
    let broken = outcome
        .violations
        .first()
        .map(|violation| violation.invariant);
    if let (Some(budget), Some(invariant)) = (arguments.shrink, broken) {
        let small = panics::quietly(|| shrink::shrink(&plan, invariant, budget));
        writeln!(out, "{}", small.describe())?;
        writeln!(out, "{}", shrink::as_test(&small, invariant))?;
    }
    Ok(exit_code(broken))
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
