//! `--latency-dist`: a line for each interval, with a character for each range of latencies, coloured by its share.

use super::sampler::Sampler;
use crate::cli::failure::Result;
use crate::cli::output;
use crate::target::Target;
use std::time::{Duration, Instant};

/// The characters of the ranges. The last range has no upper bound.
const MARKS: &str = ".-*#123456789ABCDEFGHIJKLMNOPQ?";
const BOUNDS_US: [u128; MARKS.len() - 1] = [
    10, 125, 250, 500, 1_000, 2_000, 3_000, 4_000, 5_000, 6_000, 7_000, 8_000, 9_000, 10_000,
    20_000, 30_000, 40_000, 50_000, 100_000, 200_000, 300_000, 400_000, 500_000, 1_000_000,
    2_000_000, 4_000_000, 8_000_000, 16_000_000, 30_000_000, 60_000_000,
];
/// Colours of xterm, for shares from none to all.
const COLORS: &[u8] = &[
    0, 233, 234, 235, 237, 239, 241, 243, 245, 247, 144, 143, 142, 184, 226, 214, 208, 202, 196,
];
const GREYS: &[u8] = &[
    0, 233, 234, 235, 237, 239, 241, 243, 245, 247, 249, 251, 253,
];
const RULE: &str = "---------------------------------------------";
const LEGEND: &str = "\
. - * #          .01 .125 .25 .5 milliseconds
1,2,3,...,9      from 1 to 9     milliseconds
A,B,C,D,E        10,20,30,40,50  milliseconds
F,G,H,I,J        .1,.2,.3,.4,.5       seconds
K,L,M,N,O,P,Q,?  1,2,4,8,16,30,60,>60 seconds";
const LINES_PER_LEGEND: usize = 20;

/// Runs for ever.
pub(crate) fn run(target: &Target, interval: Option<Duration>, in_grey: bool) -> Result {
    let interval = interval.unwrap_or(Duration::from_secs(1));
    let palette = if in_grey { GREYS } else { COLORS };
    let mut sampler = Sampler::connect(target)?;
    loop {
        let scale: String = palette.iter().map(|&color| paint(' ', color)).collect();
        output::print_line(format!(
            "{RULE}\n{LEGEND}\nFrom 0 to 100%: {scale}\x1b[0m\n{RULE}"
        ))?;
        for _ in 0..LINES_PER_LEGEND {
            output::print_line(line(&count(&mut sampler, interval)?, palette))?;
        }
    }
}

fn count(sampler: &mut Sampler<'_>, interval: Duration) -> Result<[usize; MARKS.len()]> {
    let (start, mut counts) = (Instant::now(), [0; MARKS.len()]);
    while start.elapsed() <= interval {
        let latency_us = sampler.time_ping()?.as_micros();
        counts[BOUNDS_US.partition_point(|&bound| bound < latency_us)] += 1;
    }
    Ok(counts)
}

fn line(counts: &[usize], palette: &[u8]) -> String {
    let total = counts.iter().sum::<usize>().max(1);
    let color = |count: usize| palette[(count * (palette.len() - 1)).div_ceil(total)];
    let cells = MARKS.chars().zip(counts);
    let cells: String = cells
        .map(|(mark, &count)| paint(mark, color(count)))
        .collect();
    format!("\x1b[38;5;0m{cells}\x1b[0m")
}

fn paint(mark: char, background: u8) -> String {
    format!("\x1b[48;5;{background}m{mark}")
}
