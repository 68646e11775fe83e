//! The documentation of commands, for COMMAND DOCS.
//!
//! A row ([`Doc`]) holds the facts and a summary. The argument tree of COMMAND DOCS is computed from the row's `syntax`
//! on request ([`Doc::arguments`]), so that each command's syntax is written only once. Names are upper case; a
//! subcommand's name includes its container's (`CONFIG GET`). The facts follow Redis 8.0.
//!
//! Source: the pages of <https://redis.io/docs/latest/commands/command-docs/>.

mod history;
mod rows;
mod syntax;

use alloc::vec::Vec;

use crate::registry::COMMANDS;
pub use syntax::{Argument, ArgumentKind};

/// All commands and subcommands that have documentation, by name.
pub static DOCS: &[Doc] = &{
    let mut all = [rows::CORE[0]; rows::CORE.len() + COMMANDS.len()];
    let mut len = rows::CORE.len();
    all.split_at_mut(len).0.copy_from_slice(rows::CORE);
    while len < all.len() {
        let (module, command) = COMMANDS[len - rows::CORE.len()];
        let (its, mut at) = (command.doc, len);
        while at > 0 && precedes(its.name.as_bytes(), all[at - 1].name.as_bytes()) {
            all[at] = all[at - 1];
            at -= 1;
        }
        all[at] = doc(
            its.name,
            its.since,
            module.group,
            its.complexity,
            its.summary,
            its.syntax,
        );
        all[at].deprecated = its.deprecated;
        len += 1;
    }
    all
};

/// `a < b`, for constants.
const fn precedes(a: &[u8], b: &[u8]) -> bool {
    match (a, b) {
        ([x, a @ ..], [y, b @ ..]) if *x == *y => precedes(a, b),
        ([x, ..], [y, ..]) => *x < *y,
        _ => !b.is_empty(),
    }
}

/// The documentation of one command or subcommand.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Doc {
    /// Upper-case name; for a subcommand, the container's name, a space and its own.
    pub name: &'static str,
    /// The version of Redis that introduced it.
    pub since: &'static str,
    /// The command group, as COMMAND DOCS names it (`string`, `generic`, …).
    pub group: &'static str,
    /// Its complexity; empty where Redis states none.
    pub complexity: &'static str,
    /// The summary: one sentence.
    pub summary: &'static str,
    /// Its arguments, without the name, in the notation of `docs/syntax.rs`.
    pub syntax: &'static str,
    /// The version that deprecated it, and its replacement.
    pub deprecated: Option<(&'static str, &'static str)>,
    /// Whether it is a system command, not meant for users (`syscmd` in `doc_flags`).
    pub system: bool,
}

impl Doc {
    /// The version that deprecated the command.
    pub fn deprecated_since(&self) -> Option<&'static str> {
        self.deprecated.map(|(since, _)| since)
    }

    /// What replaces a deprecated command.
    pub fn replaced_by(&self) -> Option<&'static str> {
        self.deprecated.map(|(_, by)| by)
    }

    /// What later versions changed: pairs of version and change, the oldest first.
    pub fn history(&self) -> &'static [history::Change] {
        history::changes(self.name)
    }

    /// The argument tree of COMMAND DOCS.
    pub fn arguments(&self) -> Vec<Argument> {
        syntax::arguments(self.syntax)
    }

    const fn deprecated(mut self, since: &'static str, replaced_by: &'static str) -> Doc {
        self.deprecated = Some((since, replaced_by));
        self
    }

    const fn system(mut self) -> Doc {
        self.system = true;
        self
    }
}

const fn doc(
    name: &'static str,
    since: &'static str,
    group: &'static str,
    complexity: &'static str,
    summary: &'static str,
    syntax: &'static str,
) -> Doc {
    Doc {
        name,
        since,
        group,
        complexity,
        summary,
        syntax,
        deprecated: None,
        system: false,
    }
}

/// Finds a command in any case; a space or `|` precedes a subcommand's name.
pub fn find(name: &str) -> Option<&'static Doc> {
    let folded = || {
        name.bytes().map(|b| {
            if b == b'|' {
                b' '
            } else {
                b.to_ascii_uppercase()
            }
        })
    };
    let at = DOCS
        .binary_search_by(|row| row.name.bytes().cmp(folded()))
        .ok()?;
    DOCS.get(at)
}

/// The rows of a container's subcommands, in alphabetical order.
pub fn subcommands(container: &str) -> impl Iterator<Item = &'static Doc> {
    DOCS.iter().filter(move |row| {
        row.name
            .split_once(' ')
            .is_some_and(|(first, _)| first.eq_ignore_ascii_case(container))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rows_are_sorted_and_found() {
        for pair in DOCS.windows(2) {
            assert!(
                pair[0].name < pair[1].name,
                "{} before {}",
                pair[0].name,
                pair[1].name
            );
        }
        assert_eq!(find("get").unwrap().name, "GET");
        assert_eq!(find("config|Get").unwrap().name, "CONFIG GET");
        assert_eq!(find("CONFIG GET").unwrap().group, "server");
        assert!(find("nosuch").is_none());
        assert!(find("").is_none());
    }

    #[test]
    fn every_subcommand_has_its_container() {
        for row in DOCS {
            if let Some((container, _)) = row.name.split_once(' ') {
                assert!(find(container).is_some(), "{}", row.name);
                assert!(subcommands(container).any(|sub| sub == row));
            }
        }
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
        DOCS.iter()
            .for_each(|row| check(row.name, &row.arguments()));
    }

    #[test]
    fn every_row_has_a_summary_and_a_version() {
        for row in DOCS {
            assert_eq!(
                row.since
                    .split('.')
                    .filter(|n| n.parse::<u8>().is_ok())
                    .count(),
                3,
                "{}",
                row.name
            );
            assert!(
                row.summary.ends_with('.') && row.summary.len() < 160,
                "{}",
                row.name
            );
            assert!(
                row.complexity.is_empty() || row.complexity.contains("O("),
                "{}",
                row.name
            );
        }
    }

    /// redis-cli crashes on a command without a summary.
    #[test]
    fn every_command_has_documentation() {
        let index = crate::executor::table::Index::default();
        for command in index.all() {
            assert!(find(command.name).is_some(), "{}", command.name);
        }
    }
}
