//! Key positions of commands whose options determine them.

use core::ops::Range;

use smallvec::SmallVec;

/// Ranges of arguments that are keys, each with the index of the key specification that has their flags.
pub type ParsedKeys = SmallVec<(Range<usize>, usize), 2>;

/// The positions of an option in a command with invalid syntax, found as Redis does it: from argument `from` on,
/// skipping the values of other options (`values`: option names, with their number of values).
pub fn option_positions<'a>(
    args: &'a [&[u8]],
    from: usize,
    option: &'a str,
    values: &'a [(&str, usize)],
) -> impl Iterator<Item = usize> + 'a {
    let is = |at: usize, name: &str| args[at].eq_ignore_ascii_case(name.as_bytes());
    let mut next = from;
    core::iter::from_fn(move || {
        while next < args.len() {
            let at = next;
            let other = values.iter().find(|(name, _)| is(at, name));
            next = at + 1 + other.map_or(0, |(_, count)| *count);
            if is(at, option) {
                return Some(at);
            }
        }
        None
    })
}
