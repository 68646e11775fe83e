//! The server's documentation of its commands (`COMMAND DOCS`), and the completions and hints that follow from it.

use super::syntax::{self, Argument};
use crate::cli::quoting::{self, printable};
use crate::cli::session::Link;
use crate::cli::words::{self, Word};
use crate::connection::Error;
use crate::resp::Value;
use std::collections::BTreeSet;

/// The prompt's own commands.
const OWN_COMMANDS: [&str; 5] = ["CLEAR", "CONNECT", "EXIT", "HELP", "QUIT"];

/// The commands and subcommands, by name. Its texts are safe to print.
#[derive(Default)]
pub(crate) struct Docs(Vec<Entry>);

/// A command or a subcommand.
pub(crate) struct Entry {
    /// One or two words, in upper case.
    pub name: Vec<String>,
    /// What the command does.
    pub summary: String,
    /// The version that introduced it; may be empty.
    pub since: String,
    /// The command's group, such as `list`.
    pub group: String,
    /// What follows the name.
    pub arguments: Vec<Argument>,
}

impl Entry {
    /// Whether these are the first words of the command's name.
    pub(crate) fn begins_with(&self, words: &[Word]) -> bool {
        let mut pairs = words.iter().zip(&self.name);
        words.len() <= self.name.len() && pairs.all(|(word, part)| words::is(word, part))
    }
}

impl Docs {
    /// Asks the server. There are no entries if it refuses.
    pub(crate) fn ask(link: &mut Link) -> Docs {
        let mut docs = Docs::default();
        match (link.connection()).map(|connection| connection.query(&["COMMAND", "DOCS"])) {
            Ok(Ok(reply)) => docs.add(&reply),
            Ok(Err(Error::Server(_))) | Err(_) => {}
            Ok(Err(_)) => link.disconnect(),
        }
        docs.0.sort_by(|a, b| a.name.cmp(&b.name));
        docs
    }

    /// Whether nothing is known.
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// All entries.
    pub(crate) fn entries(&self) -> &[Entry] {
        &self.0
    }

    /// The arguments that may follow the line, with the space before them if the line lacks it.
    pub(crate) fn hint(&self, line: &str) -> Option<String> {
        let mut words = quoting::split(line.as_bytes())?;
        let space = if line.ends_with(' ') { "" } else { " " };
        if !line.ends_with(' ') && self.ends_in_half_a_keyword(&words) {
            words.pop();
        }
        let hint = syntax::describe(&self.remaining(&words)?);
        (!hint.is_empty()).then(|| format!("{space}{hint}"))
    }

    /// Where the last word of the line begins, and the words that it may become, in the case in which it is typed.
    pub(crate) fn complete(&self, line: &str) -> (usize, Vec<String>) {
        let start = line.rfind(' ').map_or(0, |space| space + 1);
        let (before, begun) = line.split_at(start);
        let before = quoting::split(before.as_bytes());
        let choices = before.map(|words| self.choices(&words)).unwrap_or_default();
        let is_lower =
            (line.chars().rfind(char::is_ascii_alphabetic)).is_some_and(char::is_lowercase);
        let begun = begun.to_ascii_uppercase();
        let fitting = choices.into_iter().filter(|word| word.starts_with(&begun));
        let cased = fitting.map(|word| match is_lower || word.starts_with('@') {
            true => word.to_ascii_lowercase(),
            false => word,
        });
        (start, cased.collect())
    }

    fn ends_in_half_a_keyword(&self, words: &[Word]) -> bool {
        let Some((last, before)) = words.split_last() else {
            return false;
        };
        let last = printable(last).to_ascii_uppercase();
        let keywords = syntax::keywords(&self.remaining(before).unwrap_or_default());
        !keywords.contains(&last) && keywords.iter().any(|word| word.starts_with(&last))
    }

    /// The names and keywords that may follow these words, in upper case.
    fn choices(&self, words: &[Word]) -> BTreeSet<String> {
        let topic = super::help::topic(words);
        let name = topic.unwrap_or(super::repetition(words).1);
        let entries = self.0.iter().filter(|entry| entry.begins_with(name));
        let mut choices: Vec<String> =
            (entries.filter_map(|entry| entry.name.get(name.len()).cloned())).collect();
        match topic {
            Some([]) => choices.extend(self.0.iter().map(|entry| format!("@{}", entry.group))),
            Some(_) => {}
            None if words.is_empty() => choices.extend(OWN_COMMANDS.map(String::from)),
            None => choices.extend(syntax::keywords(&self.remaining(words).unwrap_or_default())),
        }
        choices
            .iter()
            .map(|word| word.to_ascii_uppercase())
            .collect()
    }

    /// `None` for an unknown command, or arguments that do not fit.
    fn remaining(&self, words: &[Word]) -> Option<Vec<Argument>> {
        let words = super::repetition(words).1;
        let is_named = |entry: &&Entry| {
            (words.get(..entry.name.len())).is_some_and(|name| entry.begins_with(name))
        };
        // A subcommand is sorted after its command.
        let entry = self.0.iter().rfind(is_named)?;
        syntax::remaining(&entry.arguments, &words[entry.name.len()..])
    }

    fn add(&mut self, commands: &Value) {
        for pair in commands.items().unwrap_or_default().as_chunks::<2>().0 {
            let (name, facts) = (printable(pair[0].bytes().unwrap_or_default()), &pair[1]);
            let text = |field| {
                printable(
                    facts
                        .field(field)
                        .and_then(Value::bytes)
                        .unwrap_or_default(),
                )
            };
            self.0.push(Entry {
                name: name.split('|').map(str::to_ascii_uppercase).collect(),
                summary: text("summary"),
                since: text("since"),
                group: text("group"),
                arguments: syntax::parse(facts),
            });
            if let Some(subcommands) = facts.field("subcommands") {
                self.add(subcommands);
            }
        }
    }
}
