//! "Did you mean …?": the known directive closest to an unknown name.

use crate::table::DIRECTIVES;
use reprise_value::edit_distance::edits;

/// Names that only configuration files can contain.
const FILE_ONLY: [&str; 4] = ["include", "rename-command", "role", "user"];

/// The known name within one or two typing errors of this one, if any.
pub(crate) fn directive(name: &[u8]) -> Option<&'static str> {
    let name = name.to_ascii_lowercase();
    // Two errors in a short name would match unrelated names.
    let max_distance = match name.len() {
        0..=3 => return None,
        4..=6 => 1,
        _ => 2,
    };
    let distance =
        |known: &str| edits::<true, _>(known.bytes(), name.iter().copied(), max_distance);
    DIRECTIVES
        .iter()
        .flat_map(|directive| [directive.name, directive.alias])
        .chain(FILE_ONLY)
        .filter_map(|known| Some((distance(known)?, known)))
        .filter(|(distance, _)| (1..=max_distance).contains(distance))
        .min()
        .map(|(_, known)| known)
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
