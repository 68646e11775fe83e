//! What COMMAND DOCS says of a command.

use super::Command;

/// The documentation of a command or subcommand.
#[derive(Debug, PartialEq, Eq)]
pub struct Doc {
    /// The version of Redis that introduced the command; that of Reprise for its own.
    pub since: &'static str,
    /// The command's group: `string`, `generic`, ….
    pub group: &'static str,
    /// The command's complexity; empty where Redis states none.
    pub complexity: &'static str,
    /// One sentence.
    pub summary: &'static str,
    /// The arguments after the name, in the notation of `commands/docs/syntax.rs`.
    pub syntax: &'static str,
    /// The version that deprecated the command, and its replacement.
    pub deprecated: Option<(&'static str, &'static str)>,
    /// The `doc_flags` other than `deprecated`: `syscmd` for a command that servers use among themselves.
    pub flags: &'static [&'static str],
    /// Later versions with what each has changed, the oldest first.
    pub history: &'static [(&'static str, &'static str)],
}

impl Doc {
    /// The documentation of the command with this name in `rows`: for a mode that has the command with other flags or another
    /// handler.
    pub(crate) const fn of(rows: &[Command], name: &str) -> &'static Doc {
        match rows {
            [row, ..] if row.name.eq_ignore_ascii_case(name) => row.doc,
            [_, rest @ ..] => Doc::of(rest, name),
            [] => panic!("these rows have no command of that name"),
        }
    }
}
