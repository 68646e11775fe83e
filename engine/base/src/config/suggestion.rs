//! "Did you mean …?": the known directive closest to an unknown name.

use super::table::DIRECTIVES;
use alloc::vec::Vec;

/// Names that only configuration files can contain.
const FILE_ONLY: [&str; 3] = ["include", "rename-command", "user"];

/// The known name within one or two typing errors of this one, if any.
pub(super) fn directive(name: &[u8]) -> Option<&'static str> {
    let name = name.to_ascii_lowercase();
    // Two errors in a short name would match unrelated names.
    let max_distance = match name.len() {
        0..=3 => return None,
        4..=6 => 1,
        _ => 2,
    };
    DIRECTIVES
        .iter()
        .flat_map(|directive| [directive.name, directive.alias])
        .chain(FILE_ONLY)
        .map(|known| (distance(&name, known.as_bytes()), known))
        .filter(|(distance, _)| (1..=max_distance).contains(distance))
        .min()
        .map(|(_, known)| known)
}

/// Edit distance (optimal string alignment): insertions, deletions, substitutions, and swaps of neighbouring letters.
/// `usize::MAX` if the lengths differ by more than 2.
fn distance(one: &[u8], other: &[u8]) -> usize {
    if one.len().abs_diff(other.len()) > 2 {
        return usize::MAX;
    }
    // Rows of the distance matrix: `above` is directly above `row`, `two_above` one further up.
    let mut two_above: Vec<usize> = Vec::new();
    let mut above: Vec<usize> = (0..=other.len()).collect();
    for (i, a) in one.iter().enumerate() {
        let mut row = Vec::with_capacity(above.len());
        row.push(i + 1);
        for (j, b) in other.iter().enumerate() {
            let changed = above[j] + usize::from(a != b);
            let mut least = changed.min(above[j + 1] + 1).min(row[j] + 1);
            if i > 0 && j > 0 && *a == other[j - 1] && one[i - 1] == *b {
                least = least.min(two_above[j - 1] + 1);
            }
            row.push(least);
        }
        two_above = core::mem::replace(&mut above, row);
    }
    above[other.len()]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn typing_errors_give_a_suggestion() {
        for (typed, meant) in [
            ("max-memory", Some("maxmemory")),
            ("MAXMEMROY", Some("maxmemory")),
            ("apendonly", Some("appendonly")),
            ("requirepas", Some("requirepass")),
            ("bnid", Some("bind")),
            ("slave-read-onyl", Some("slave-read-only")),
            ("includ", Some("include")),
            ("foo", None),
            ("maxmemory-policy-x", Some("maxmemory-policy")),
            ("bogus-directive", None),
        ] {
            assert_eq!(directive(typed.as_bytes()), meant, "{typed}");
        }
    }
}
