//! `--keystats`: the largest keys, and memory and lengths by type and as distributions.

use super::distributions::{KeySizes, NameLengths};
use super::progress::Progress;
use super::ranking::Ranking;
use super::ratio;
use super::scanner::{SURVEY_STEPS_PER_PAUSE, Scanner};
use super::sizes::{self, Key, Measure, Total, Totals};
use crate::cli::arguments::Invocation;
use crate::cli::failure::Result;
use crate::cli::format::size;
use crate::cli::output::print_line;
use crate::cli::quoting::{printable, quote};

const INTRODUCTION: &str = "
# Scanning the entire keyspace to find the biggest keys and distribution information.
# Use -i 0.1 to sleep 0.1 sec per 100 SCAN commands (not usually needed).
# Use --cursor <n> to start the scan at the cursor <n> (usually after a Ctrl-C).
# Use --top <n> to display <n> top key sizes (default is 10).
# Ctrl-C to stop the scan.
";

/// Scans, and prints the report; after Ctrl-C, also how to continue.
pub(crate) fn run(invocation: &Invocation) -> Result {
    let options = &invocation.options.keys;
    let mut scanner = Scanner::connect(invocation, SURVEY_STEPS_PER_PAUSE)?;
    scanner.cursor = options.cursor;
    let mut progress = Progress::new(scanner.begin_survey()?);
    let mut statistics = Statistics::new(options.top)?;
    print_line(INTRODUCTION)?;
    while let Some(names) = scanner.next_keys()? {
        let connection = &mut scanner.connection;
        let keys = sizes::ask_types(connection, names)?;
        let memory =
            sizes::ask_sizes(connection, &keys, Measure::Memory(options.keystats_samples))?;
        let lengths = sizes::ask_sizes(connection, &keys, Measure::Length)?;
        for ((key, memory), length) in keys.iter().zip(memory).zip(lengths) {
            statistics.add(key, memory, length);
        }
        progress.sampled += keys.len() as u64;
        progress.end_step(|| statistics.largest_keys())?;
    }
    progress.print_final(statistics.report(progress.sampled))?;
    match scanner.cursor {
        0 => Ok(()),
        cursor => print_line(format!(
            "\nScan interrupted:\nUse 'redis-cli --keystats --cursor {cursor}' to restart from the last cursor."
        )),
    }
}

struct Statistics {
    largest: Ranking,
    memory: Totals,
    lengths: Totals,
    key_sizes: KeySizes,
    name_lengths: NameLengths,
}

impl Statistics {
    fn new(top: usize) -> Result<Statistics> {
        Ok(Statistics {
            largest: Ranking::new(top),
            memory: Totals::new(),
            lengths: Totals::new(),
            key_sizes: KeySizes::new()?,
            name_lengths: NameLengths::default(),
        })
    }

    fn add(&mut self, key: &Key, memory: u64, length: u64) {
        (self.largest).offer(memory, || format!("{:<10} {}", key.kind, quote(&key.name)));
        self.memory.add(key, memory);
        self.lengths.add(key, length);
        self.key_sizes.add(memory);
        self.name_lengths.add(&key.name);
    }

    fn report(&self, sampled: u64) -> Vec<String> {
        let sections = [
            self.largest_keys(),
            self.key_sizes.lines(),
            self.name_lengths.lines(),
            self.types(sampled),
        ];
        sections.join(&String::new())
    }

    fn largest_keys(&self) -> Vec<String> {
        let memory = (self.memory.iter()).fold(0, |sum, total| total.size.saturating_add(sum));
        let mut lines = vec![format!("Keys size:    {}", size(memory)), String::new()];
        lines.push(format!("--- Top {} key sizes ---", self.largest.places()));
        for (place, (bytes, label)) in (1..).zip(self.largest.entries()) {
            lines.push(format!("{place:3} {:>8} {label}", size(*bytes)));
        }
        lines.extend([String::new(), "--- Top size per type ---".into()]);
        for (kind, name, bytes) in self.memory.biggest() {
            lines.push(format!("{kind:<10} {} is {}", printable(name), size(bytes)));
        }
        lines.extend([
            String::new(),
            "--- Top length and cardinality per type ---".into(),
        ]);
        for (kind, name, length) in self.lengths.biggest() {
            let length = with_unit(length, kind);
            lines.push(format!("{kind:<10} {} has {length}", printable(name)));
        }
        lines
    }

    fn types(&self, sampled: u64) -> Vec<String> {
        let mut lines = vec![
            "Type        Total keys  Keys % Tot size Avg size  Total length/card Avg ln/card"
                .into(),
            "--------- ------------ ------- -------- -------- ------------------ -----------"
                .into(),
        ];
        let totals = self.memory.iter().zip(self.lengths.iter());
        for (memory, lengths) in totals.filter(|(memory, _)| memory.keys > 0) {
            lines.push(format!(
                "{:<10} {:11} {:6.2}% {:>8} {:>8} {:>18} {:>11}",
                memory.kind,
                memory.keys,
                ratio(100 * memory.keys, sampled),
                size(memory.size),
                size(memory.size / memory.keys),
                with_unit(lengths.size, &lengths.kind),
                mean_length(lengths),
            ));
        }
        lines
    }
}

fn with_unit(length: u64, kind: &str) -> String {
    match Measure::Length.unit(kind) {
        Some("bytes") => size(length),
        Some(unit) => format!("{length} {unit}"),
        None => " - ".into(),
    }
}

fn mean_length(lengths: &Total) -> String {
    let mean = ratio(lengths.size, lengths.keys);
    match Measure::Length.unit(&lengths.kind) {
        Some("bytes") => size(mean.round() as u64),
        Some(_) => format!("{mean:.2}"),
        None => " - ".into(),
    }
}
