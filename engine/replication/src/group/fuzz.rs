//! The body of the fuzz target for the texts of a group.

use super::message::{Answer, Report};
use super::promise::Promise;
use super::stamp::{Malformed, Mark, parse};
use alloc::string::ToString;
use core::fmt::{Debug, Display};
use core::str::FromStr;

/// Parses each line as each kind of text, and returns how many parses succeeded.
pub fn round_trips(data: &[u8]) -> usize {
    let kinds = [
        round_trip::<Mark>,
        round_trip::<Report>,
        round_trip::<Answer>,
        round_trip::<Promise>,
    ];
    let lines = data.split(|&byte| byte == b'\n');
    lines
        .map(|line| kinds.iter().filter(|accepts| accepts(line)).count())
        .sum()
}

/// Whether the text is accepted. If so, it must be the same after it was written and read again.
fn round_trip<T: FromStr<Err = Malformed> + Display + Debug + PartialEq>(text: &[u8]) -> bool {
    let Ok(value) = parse::<T>(text) else {
        return false;
    };
    assert_eq!(value.to_string().parse(), Ok(value));
    true
}
