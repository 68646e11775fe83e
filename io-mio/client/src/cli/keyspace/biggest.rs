//! `--bigkeys` and `--memkeys`: the biggest key and the mean size of each type.

use super::progress::Progress;
use super::ratio;
use super::scanner::{SURVEY_STEPS_PER_PAUSE, Scanner};
use super::sizes::{self, Measure, Totals};
use crate::cli::arguments::Invocation;
use crate::cli::failure::Result;
use crate::cli::output::print_line;
use crate::cli::quoting::quote;

const INTRODUCTION: &str = "
# Scanning the entire keyspace to find biggest keys as well as
# average sizes per key type.  You can use -i 0.1 to sleep 0.1 sec
# per 100 SCAN commands (not usually needed).
";

/// Scans, and prints a summary, also after Ctrl-C.
pub(crate) fn run(invocation: &Invocation, measure: Measure) -> Result {
    let mut scanner = Scanner::connect(invocation, SURVEY_STEPS_PER_PAUSE)?;
    let mut progress = Progress::new(scanner.begin_survey()?);
    let (mut totals, mut name_bytes) = (Totals::new(), 0);
    let finding = |(kind, name, size): (&str, &[u8], u64)| {
        let (name, unit) = (quote(name), unit(measure, kind));
        format!("Biggest {kind:<6} found so far {name} with {size} {unit}")
    };
    print_line(INTRODUCTION)?;
    while let Some(names) = scanner.next_keys()? {
        let keys = sizes::ask_types(&mut scanner.connection, names)?;
        let sizes = sizes::ask_sizes(&mut scanner.connection, &keys, measure)?;
        for (key, size) in keys.iter().zip(sizes) {
            name_bytes += key.name.len() as u64;
            if totals.add(key, size) {
                progress.note(&finding((&key.kind, &key.name, size)))?;
            }
            progress.count_key()?;
        }
        progress.end_step(|| totals.biggest().map(finding).collect())?;
    }
    progress.begin_summary(scanner.cursor == 0)?;
    let mean = ratio(name_bytes, progress.sampled);
    print_line(format!(
        "Total key length in bytes is {name_bytes} (avg len {mean:.2})\n"
    ))?;
    print_types(&totals, measure, progress.sampled)
}

fn print_types(totals: &Totals, measure: Measure, sampled: u64) -> Result {
    for (kind, name, size) in totals.biggest() {
        let (name, unit) = (quote(name), unit(measure, kind));
        print_line(format!("Biggest {kind:>6} found {name} has {size} {unit}"))?;
    }
    print_line("")?;
    for total in totals.iter() {
        print_line(format!(
            "{} {}s with {} {} ({:05.2}% of keys, avg size {:.2})",
            total.keys,
            total.kind,
            total.size,
            unit(measure, &total.kind),
            ratio(100 * total.keys, sampled),
            ratio(total.size, total.keys),
        ))?;
    }
    Ok(())
}

fn unit(measure: Measure, kind: &str) -> &'static str {
    measure.unit(kind).unwrap_or("?")
}
