//! `--test-memory`: writes patterns to a part of the machine's memory and reads them back.

use std::hint::black_box;
use std::io::{self, Write};

/// How often all patterns are tried: faulty memory does not fail each time.
const ROUNDS: u32 = 50;

const ADVICE: &str = "\
Test at least as much memory as the server will use, and for some minutes. An error here
means that the memory is faulty. Without errors it may still be: memtest86 finds more,
because it can test all of it.
";

/// Tests this many megabytes; returns whether they kept what was written.
pub(crate) fn run(megabytes: usize, out: &mut impl Write) -> io::Result<bool> {
    let words = megabytes.saturating_mul((1 << 20) / size_of::<u64>());
    let mut memory: Vec<u64> = Vec::new();
    if memory.try_reserve_exact(words).is_err() {
        writeln!(out, "Cannot allocate {megabytes} megabytes.")?;
        return Ok(false);
    }
    memory.resize(words, 0);
    for round in 1..=ROUNDS {
        write!(out, "\rRound {round} of {ROUNDS}")?;
        out.flush()?;
        if let Some((at, wrote, read)) = first_error(&mut memory, round.into()) {
            writeln!(
                out,
                "\nERROR: word {at} was written as {wrote:#018x} and read as {read:#018x}."
            )?;
            return Ok(false);
        }
    }
    write!(out, "\nNo errors in {megabytes} megabytes.\n{ADVICE}")?;
    Ok(true)
}

/// The first word that changed: its index, what was written and what was read.
fn first_error(memory: &mut [u64], round: u64) -> Option<(usize, u64, u64)> {
    type Pattern = fn(u64, u64) -> u64;
    const PATTERNS: [Pattern; 6] = [
        |_, _| 0,
        |_, _| u64::MAX,
        |at, _| {
            if at.is_multiple_of(2) {
                0x5555_5555_5555_5555
            } else {
                0xAAAA_AAAA_AAAA_AAAA
            }
        },
        // Finds address lines that do not work: each word has another value.
        |at, _| at,
        |at, _| !at,
        |at, round| ((at + round) << 32).wrapping_mul(0x9E37_79B9_7F4A_7C15),
    ];
    PATTERNS.iter().find_map(|pattern| {
        for (at, word) in memory.iter_mut().enumerate() {
            *word = pattern(at as u64, round);
        }
        // Without this, the compiler may assume that the words are still what was written.
        let mut written = black_box(&*memory).iter().enumerate();
        written.find_map(|(at, &read)| {
            let wrote = pattern(at as u64, round);
            (read != wrote).then_some((at, wrote, read))
        })
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn good_memory_passes() {
        let mut out = Vec::new();
        assert!(run(1, &mut out).unwrap());
        let text = String::from_utf8(out).unwrap();
        assert!(text.contains("No errors in 1 megabytes."), "{text}");
        assert!(!run(usize::MAX, &mut Vec::new()).unwrap());
    }
}
