//! The body of the fuzz target for the texts of a group.

use super::declared::fuzz::{Record, Status, play};
use super::message::{Answer, Report};
use super::stamp::{Malformed, Mark, parse};
use alloc::string::ToString;
use core::fmt::{Debug, Display};
use core::str::FromStr;

/// Parses each line as each kind of text, and returns how many parses succeeded. A member gets them, too.
pub fn round_trips(data: &[u8]) -> usize {
    let kinds = [
        round_trip::<Mark>,
        round_trip::<Report>,
        round_trip::<Answer>,
        round_trip::<Status>,
    ];
    play(data);
    let lines = data.split(|&byte| byte == b'\n');
    let accepted = lines.map(|line| kinds.iter().filter(|accepts| accepts(line)).count());
    // A record has several lines.
    accepted.sum::<usize>() + usize::from(round_trip::<Record>(data))
}

/// Whether the text is accepted. If so, it must be the same after it was written and read again.
fn round_trip<T: FromStr<Err = Malformed> + Display + Debug + PartialEq>(text: &[u8]) -> bool {
    let Ok(value) = parse::<T>(text) else {
        return false;
    };
    assert_eq!(value.to_string().parse(), Ok(value));
    true
}
