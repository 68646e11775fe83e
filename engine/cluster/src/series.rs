//! The names of migrations that form a series, and may therefore share a record in the [ledger](super::ledger).
//!
//! ```text
//! name := 24 random digits, '00000000', a number of 8 digits
//! ```
//!
//! All have the same source and target, and no slot in common. One begins only if all that have begun before it have
//! succeeded. So a record with one name proves that no earlier migration has left its slots with the source.

use super::node::NodeId;
use alloc::format;

const RANDOM_DIGITS: usize = 24;
const MARK: &str = "00000000";

/// The random digits and the number, if the name is of a series.
fn parts(id: &NodeId) -> Option<(&str, &str)> {
    let (series, rest) = id.as_str().split_at_checked(RANDOM_DIGITS)?;
    Some((series, rest.strip_prefix(MARK)?))
}

fn name(series: &str, number: u32) -> Option<NodeId> {
    NodeId::parse(format!("{series}{MARK}{number:08x}").as_bytes())
}

/// The first name of a new series, made from a random one.
pub fn first(random: NodeId) -> NodeId {
    name(&random.as_str()[..RANDOM_DIGITS], 1).unwrap_or(random)
}

/// The name after this one, which is also the greater one.
pub fn next(id: NodeId) -> Option<NodeId> {
    let (series, number) = parts(&id)?;
    let number = u32::from_str_radix(number, 16).ok()?;
    name(series, number.checked_add(1)?)
}

/// Whether the name is of a series.
pub fn has(id: NodeId) -> bool {
    parts(&id).is_some()
}

/// Whether two names are of one series.
pub(crate) fn has_both(one: NodeId, other: NodeId) -> bool {
    let length = RANDOM_DIGITS + MARK.len();
    one.as_bytes()[..length] == other.as_bytes()[..length] && has(one)
}
