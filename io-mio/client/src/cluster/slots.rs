//! Sets of slots, and their ranges.

use super::console::commas;
use std::collections::BTreeSet;

/// A set of slots.
pub(crate) type Slots = BTreeSet<u16>;

/// The first and the last slot of each run of consecutive ones.
pub(crate) fn ranges<'a>(ascending: impl IntoIterator<Item = &'a u16>) -> Vec<(u16, u16)> {
    let mut ranges: Vec<(u16, u16)> = Vec::new();
    for &slot in ascending {
        match ranges.last_mut() {
            Some((_, last)) if *last + 1 == slot => *last = slot,
            _ => ranges.push((slot, slot)),
        }
    }
    ranges
}

/// `[0-99],[200]`
pub(crate) fn text<'a>(ascending: impl IntoIterator<Item = &'a u16>) -> String {
    commas(ranges(ascending).into_iter().map(|range| match range {
        (first, last) if first == last => format!("[{first}]"),
        (first, last) => format!("[{first}-{last}]"),
    }))
}

/// `0 99 200 200`, as commands take ranges.
pub(crate) fn range_arguments<'a>(ascending: impl IntoIterator<Item = &'a u16>) -> String {
    let pairs = ranges(ascending).into_iter();
    let pairs: Vec<String> = pairs.map(|(from, to)| format!("{from} {to}")).collect();
    pairs.join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn consecutive_slots_are_joined() {
        let slots = [0, 1, 2, 4, 16_382, 16_383];
        assert_eq!(text(&slots), "[0-2],[4],[16382-16383]");
        assert_eq!(range_arguments(&slots), "0 2 4 4 16382 16383");
        assert_eq!(text(&[]), "");
    }
}
