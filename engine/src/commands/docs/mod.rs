//! The documentation of commands: the argument trees of COMMAND DOCS, and the list behind `docs/reference/commands.md`.
//!
//! Each row of the command table has its [`Doc`]. The argument tree is computed from the row's `syntax` on request, so that a
//! command's syntax is written only once. Source: <https://redis.io/docs/latest/commands/command-docs/>.

mod syntax;

use alloc::collections::BTreeMap;
use alloc::string::String;

pub use crate::executor::table::Doc;
use crate::executor::table::Index;
pub use syntax::{Argument, ArgumentKind, arguments};

/// The documentation of the commands and subcommands of all modes, by their names in the manual: `CONFIG GET`.
pub fn all() -> BTreeMap<String, &'static Doc> {
    let indexes = [Index::of_member(&[]), Index::sentinel(&[])];
    let commands = indexes.iter().flat_map(Index::all);
    let named = commands.map(|it| (it.name.to_ascii_uppercase().replace('|', " "), it.doc));
    named.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_has_the_same_documentation_in_all_modes() {
        let all = all();
        for index in [Index::of_member(&[]), Index::sentinel(&[])] {
            for command in index.all() {
                let name = command.name.to_ascii_uppercase().replace('|', " ");
                assert_eq!(command.doc, all[&name], "{name}");
            }
        }
        assert_eq!(all["CONFIG GET"].group, "server");
        assert_eq!(all["EXISTS"].history, [("3.0.3", "Takes several keys.")]);
        assert!(all["GET"].history.is_empty());
    }

    /// redis-cli reads all of this when it starts, and crashes on a block without arguments.
    #[test]
    fn blocks_and_choices_have_parts() {
        fn check(name: &str, arguments: &[Argument]) {
            for argument in arguments {
                let container = matches!(argument.kind, ArgumentKind::Block | ArgumentKind::OneOf);
                assert_eq!(container, !argument.arguments.is_empty(), "{name}");
                assert!(!argument.name.is_empty(), "{name}");
                check(name, &argument.arguments);
            }
        }
        for (name, doc) in all() {
            check(&name, &arguments(doc.syntax));
        }
    }

    #[test]
    fn every_row_has_a_summary_and_a_version() {
        for (name, row) in all() {
            assert_eq!(
                row.since
                    .split('.')
                    .filter(|n| n.parse::<u8>().is_ok())
                    .count(),
                3,
                "{name}"
            );
            assert!(
                row.summary.ends_with('.') && row.summary.len() < 160,
                "{name}"
            );
            assert!(
                row.complexity.is_empty() || row.complexity.contains("O("),
                "{name}"
            );
        }
    }
}
