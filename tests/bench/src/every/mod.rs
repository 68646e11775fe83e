//! `every`: what each command costs, on small and on large values.
//!
//! The cases are a [`table`] of [`template`]s. Each [`subject`] keeps its server running, and gets the data of one
//! section after the other. A [`trial`] sends a case in batches on one [`session`], and reads the server's CPU clock
//! around each batch. A [`check`] holds the table to the server's commands.

mod check;
mod session;
mod subject;
mod summary;
mod table;
mod template;
mod trial;

use crate::Result;
use crate::machine::Setup;
use crate::report::log_row;
use reprise_client::benchmark::comparison::medians;
use std::convert::Infallible;
use subject::{Scale, Subject};
use summary::Row;
use table::{Case, Section};
use trial::Trial;

#[derive(clap::Args)]
#[command(mut_arg("seconds", |seconds| seconds.default_value("0.015")))]
pub(crate) struct Options {
    #[command(flatten)]
    setup: Setup,
    /// Only these commands, kinds of data or files of cases, separated by commas. * stands for any text
    #[arg(long = "match", value_delimiter = ',', value_name = "GLOB")]
    patterns: Vec<String>,
    /// Run each case at its largest size and at ten times that, and list those whose time grows faster than their work
    #[arg(long)]
    growth: bool,
    /// Time nothing: run each case on the last server with little data, and without --match look for commands that have none
    #[arg(long, conflicts_with = "growth")]
    check: bool,
}

/// The size of a section that names none.
const SMALL: u64 = 10;

/// Small values have so many keys that they add up to about this size.
const TOTAL_SIZE: u64 = 10_000;

pub(crate) fn run(options: &Options) -> Result<()> {
    let setup = &options.setup;
    setup.move_here()?;
    let mut sections = table::sections()?;
    for section in sections.iter_mut().filter(|_| !options.patterns.is_empty()) {
        let names = [section.family, section.name];
        (section.cases).retain(|case| is_wanted(&options.patterns, names, case));
    }
    if sections.iter().all(|section| section.cases.is_empty()) {
        return Err("no case matches".into());
    }
    let mut subjects = Subject::all(setup);
    let mut faults = Vec::new();
    if options.check {
        let last = subjects.last_mut().ok_or("no server")?;
        faults = check::cases(last, &sections);
        if options.patterns.is_empty() {
            faults.extend(check::coverage(last, &sections)?);
        }
    } else {
        let rows = measure_all(options, &mut subjects, &sections, &mut faults);
        summary::print_costs(&setup.servers, &rows);
        if options.growth {
            summary::print_growth(&setup.servers, &rows);
        }
    }
    match faults.is_empty() {
        true => Ok(()),
        false => Err(format!("on the last server:\n{}", faults.join("\n")).into()),
    }
}

fn is_wanted(patterns: &[String], names: [&str; 2], case: &Case) -> bool {
    // A command is named by its first word, or by two.
    let beginnings = case.commands().flat_map(|command| {
        let ends = command.match_indices(' ').map(|(end, _)| end);
        (ends.chain([command.len()]).take(2)).map(|end| &command[..end])
    });
    let mut names = beginnings.chain(names).map(str::to_lowercase);
    names.any(|name| (patterns.iter()).any(|glob| matches(&glob.to_lowercase(), &name)))
}

fn matches(glob: &str, text: &str) -> bool {
    let Some((prefix, glob)) = glob.split_once('*') else {
        return glob == text;
    };
    text.strip_prefix(prefix).is_some_and(|rest| {
        let mut tails = (0..=rest.len()).filter_map(|start| rest.get(start..));
        tails.any(|tail| matches(glob, tail))
    })
}

/// At most a line's share of the text.
fn shorten(text: &str) -> String {
    match text.char_indices().nth(90) {
        Some((end, _)) => format!("{}...", &text[..end]),
        None => text.to_owned(),
    }
}

/// Adds the errors of the last server to `faults`, and prints those of the others.
fn measure_all<'a>(
    options: &Options,
    subjects: &mut [Subject<'_>],
    sections: &'a [Section],
    faults: &mut Vec<String>,
) -> Vec<Row<'a>> {
    let (mut rows, servers) = (Vec::new(), &options.setup.servers);
    for section in sections {
        let sizes = match (section.sizes.last(), options.growth) {
            (None, true) => vec![],
            (None, false) => vec![SMALL],
            (Some(&largest), true) => vec![largest, largest * 10],
            (Some(_), false) => section.sizes.clone(),
        };
        for size in sizes {
            let keys = (TOTAL_SIZE / size).clamp(1, TOTAL_SIZE / SMALL);
            for case in &section.cases {
                let scale = Scale { size, keys };
                let found = measure(&options.setup, subjects, section, case, scale);
                let costs = found.iter().map(|cost| cost.as_ref().ok().copied());
                let row = rows.push_mut(Row {
                    section,
                    case,
                    size,
                    costs: costs.collect(),
                });
                log_row(&row.name(), &row.costs);
                for (at, (spec, cost)) in servers.iter().zip(found).enumerate() {
                    match cost.map_err(|error| error.to_string()) {
                        Err(error) if at + 1 == servers.len() => {
                            faults.push(format!("{}: {error}", row.name()));
                        }
                        Err(error) if !error.contains("unknown") => {
                            eprintln!("  {}: {}", spec.name, shorten(&error));
                        }
                        _ => {}
                    }
                }
            }
        }
    }
    rows
}

/// Each server's median in microseconds. All get batches of the same length.
fn measure(
    setup: &Setup,
    subjects: &mut [Subject<'_>],
    section: &Section,
    case: &Case,
    scale: Scale,
) -> Vec<Result<f64>> {
    let mut repetitions = u64::MAX;
    let mut trials: Vec<Result<Trial<'_>>> = Vec::new();
    for subject in subjects {
        trials.push(
            Trial::new(subject, section, case, scale).and_then(|mut trial| {
                trial.check(1)?;
                repetitions = repetitions.min(trial.calibrate(setup.seconds)?);
                Ok(trial)
            }),
        );
    }
    let Ok(found) = medians(setup.runs, trials.len(), |_, at| {
        let trial = trials[at].as_mut().ok();
        let cost = trial.map(|trial| trial.cost(repetitions, setup.seconds));
        let cost = cost.transpose().unwrap_or_else(|error| {
            trials[at] = Err(error);
            None
        });
        Ok::<_, Infallible>([cost])
    });
    let checked = |(trial, [cost]): (Result<Trial<'_>>, [Option<f64>; 1])| {
        // The case must still do work after all its repetitions.
        trial?.check(1)?;
        Ok(cost.ok_or("no run")?)
    };
    trials.into_iter().zip(found).map(checked).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_star_stands_for_any_text() {
        assert!(matches("z*store", "zunionstore") && matches("*", "") && matches("get", "get"));
        assert!(!matches("z*store", "zunion") && !matches("get", "getex"));
    }
}
