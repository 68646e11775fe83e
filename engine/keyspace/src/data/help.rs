//! The shared part of all HELP subcommands.

use crate::resp::Output;

/// Replies the help of a container command: `lines`, between the first line and the last two, which all have in common.
pub fn write_help(out: &mut Output, container: &str, lines: &[&str]) {
    out.array(lines.len() + 3);
    out.simple(&alloc::format!(
        "{container} <subcommand> [<arg> [value] [opt] ...]. Subcommands are:"
    ));
    lines.iter().for_each(|line| out.simple(line));
    out.simple("HELP");
    out.simple("    Print this help.");
}
