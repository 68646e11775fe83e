//! `help`, `help COMMAND` and `help @group`.

use super::docs::{Docs, Entry};
use super::syntax;
use crate::cli::failure::Result;
use crate::cli::output;
use crate::cli::words::{self, Word};

const OVERVIEW: &str = r#"Type a command of the server, or one of these:
  help COMMAND        what a command does, and its arguments
  help @GROUP         the commands of a group, such as @list; Tab lists the groups
  N COMMAND           run a command N times
  connect HOST PORT   go on with another server
  clear               clear the screen
  :set nohints        hide the hints of arguments; ":set hints" shows them
  quit                leave
Tab completes commands, Ctrl-R searches the history, and Ctrl-C ends a command that waits.
The ":set" lines in ~/.redisclirc are run at the start."#;

/// What follows `help` or `?`; `None` for other commands.
pub(crate) fn topic(command: &[Word]) -> Option<&[Word]> {
    words::begins_with_any(command, &["help", "?"]).then(|| &command[1..])
}

/// Prints how the prompt is used.
pub(crate) fn print_overview() -> Result {
    output::print_line(format!("{}\n{OVERVIEW}", crate::version("redis-cli")))
}

/// Prints the commands of a group, or a command with its subcommands.
pub(crate) fn print(docs: &Docs, topic: &[Word]) -> Result {
    if docs.is_empty() {
        return Err("No help on commands: it needs a server that answers COMMAND DOCS.".into());
    }
    let group = topic.first().and_then(|word| word.strip_prefix(b"@"));
    let entries = docs.entries().iter().filter(|entry| match group {
        Some(group) => words::is(group, &entry.group),
        None => entry.begins_with(topic),
    });
    let text: String = entries
        .map(|entry| describe(entry, group.is_none()))
        .collect();
    output::print(text + "\r\n")
}

fn describe(entry: &Entry, with_group: bool) -> String {
    let (name, arguments) = (entry.name.join(" "), syntax::describe(&entry.arguments));
    let mut text = format!("\r\n  \x1b[1m{name}\x1b[0m \x1b[90m{arguments}\x1b[0m\r\n");
    let facts = [
        ("summary", &entry.summary, true),
        ("since", &entry.since, !entry.since.is_empty()),
        ("group", &entry.group, with_group),
    ];
    for (label, fact, _) in facts.iter().filter(|(.., is_shown)| *is_shown) {
        text += &format!("  \x1b[33m{label}:\x1b[0m {fact}\r\n");
    }
    text
}
