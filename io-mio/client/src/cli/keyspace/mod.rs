//! The modes that scan the keys: `--scan` itself, and the surveys of their sizes and their use.

pub(crate) mod biggest;
mod distributions;
pub(crate) mod hottest;
mod progress;
mod ranking;
mod scanner;
mod sizes;
pub(crate) mod statistics;

pub(crate) use sizes::Measure;

use super::arguments::Invocation;
use super::failure::Result;
use super::{output, quoting};
use scanner::Scanner;

/// `--scan`: prints each key on a line.
pub(crate) fn list(invocation: &Invocation) -> Result {
    let mut scanner = Scanner::connect(invocation, 1)?;
    while let Some(keys) = scanner.next_keys()? {
        let mut lines = Vec::new();
        for key in keys {
            match invocation.format.is_for_people() {
                true => lines.extend(quoting::quote(&key).bytes()),
                false => lines.extend(key),
            }
            lines.push(b'\n');
        }
        output::print(lines)?;
    }
    Ok(())
}

/// A quotient that is zero if there is nothing to divide by.
fn ratio(dividend: u64, divisor: u64) -> f64 {
    match divisor {
        0 => 0.0,
        _ => dividend as f64 / divisor as f64,
    }
}
