//! LOLWUT: a new picture each time, and the server's version.
//!
//! The picture is an elementary cellular automaton: each cell is on or off, and a rule computes it from the three cells
//! above it. Some of the 256 rules draw triangles, others chaos. Two rows of cells make a line of text.
//! Source: S. Wolfram, "Statistical mechanics of cellular automata", 1983.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use crate::data::context::Data;
use crate::data::error::Outcome;
use crate::data::string::integer;

/// Rules that draw interesting pictures.
const RULES: [u8; 8] = [18, 30, 45, 60, 73, 90, 105, 150];

/// The largest picture: columns and rows.
const MAX_SIZE: (i64, i64) = (300, 120);

/// `LOLWUT [VERSION version] [columns [rows]]`. All versions draw the same kind of picture. A size that is not a number
/// is refused only with versions 5 and 6; otherwise the default applies, since other versions of Redis ignore sizes.
/// <https://redis.io/commands/lolwut/>
pub(crate) fn lolwut(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let mut rest = &args[1..];
    let mut strict = false;
    if let [word, version, more @ ..] = rest
        && word.eq_ignore_ascii_case(b"version")
    {
        strict = matches!(integer(version)?, 5 | 6);
        rest = more;
    }
    let number = |at: usize, default: i64, most: i64| match rest.get(at).map(|word| integer(word)) {
        Some(Err(error)) if strict => Err(error),
        Some(Ok(n)) => Ok(n.clamp(1, most)),
        _ => Ok(default),
    };
    let size = (number(0, 66, MAX_SIZE.0)?, number(1, 20, MAX_SIZE.1)?);
    let rule = RULES[d.keyspace.random.word() as usize % RULES.len()];
    let mut row: Vec<bool> = (0..size.0)
        .map(|_| d.keyspace.random.word().is_multiple_of(7))
        .collect();
    let mut text = String::new();
    for _ in 0..size.1 {
        let below = next_row(&row, rule);
        for (upper, lower) in row.iter().zip(&below) {
            text.push(match (upper, lower) {
                (true, true) => '█',
                (true, false) => '▀',
                (false, true) => '▄',
                (false, false) => ' ',
            });
        }
        text.push('\n');
        row = next_row(&below, rule);
    }
    text += &format!("\nRule {rule}. Redis ver. {}\n", crate::REDIS_VERSION);
    d.out.verbatim(text.as_bytes());
    Ok(())
}

/// Computes the next row; the row wraps around at its ends.
fn next_row(row: &[bool], rule: u8) -> Vec<bool> {
    let (mut pattern, last) = (
        u8::from(row[row.len() - 1]) << 1 | u8::from(row[0]),
        [row[0]],
    );
    let next = row[1..].iter().chain(&last).map(|right| {
        pattern = (pattern << 1 | u8::from(*right)) & 7;
        rule >> pattern & 1 == 1
    });
    next.collect()
}
