//! `--hotkeys`: the keys with the highest counters of use.

use super::progress::Progress;
use super::ranking::Ranking;
use super::scanner::{SURVEY_STEPS_PER_PAUSE, Scanner};
use crate::cli::arguments::Invocation;
use crate::cli::failure::Result;
use crate::cli::output::print_line;
use crate::cli::quoting::quote;

const INTRODUCTION: &str = "
# Scanning the entire keyspace to find hot keys as well as
# average sizes per key type.  You can use -i 0.1 to sleep 0.1 sec
# per 100 SCAN commands (not usually needed).
";
const PLACES: usize = 16;

/// Scans, and prints a summary, also after Ctrl-C.
pub(crate) fn run(invocation: &Invocation) -> Result {
    let mut scanner = Scanner::connect(invocation, SURVEY_STEPS_PER_PAUSE)?;
    let mut progress = Progress::new(scanner.begin_survey()?);
    let mut hottest = Ranking::new(invocation.options.keys.hotkeys_count.unwrap_or(PLACES));
    print_line(INTRODUCTION)?;
    while let Some(keys) = scanner.next_keys()? {
        for key in &keys {
            scanner
                .connection
                .send(&[b"OBJECT" as &[u8], &b"FREQ"[..], key]);
        }
        for key in &keys {
            // A key that was deleted meanwhile has no counter.
            let counter = scanner.connection.result()?.integer();
            let counter = counter.and_then(|n| n.try_into().ok()).unwrap_or(0);
            progress.count_key()?;
            if counter > 0 && hottest.offer(counter, || quote(key)) {
                let key = quote(key);
                progress.note(&format!(
                    "Hot key {key} found so far with counter {counter}"
                ))?;
            }
        }
        progress.end_step(|| lines(&hottest))?;
    }
    progress.begin_summary(scanner.cursor == 0)?;
    lines(&hottest).into_iter().try_for_each(print_line)
}

fn lines(hottest: &Ranking) -> Vec<String> {
    let line = |(counter, key): &(u64, String)| {
        format!("hot key found with counter: {counter}\tkeyname: {key}")
    };
    hottest.entries().iter().map(line).collect()
}
