//! Random calls of any command, from the syntax in its documentation or from `patterns.txt`.

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use crate::commands::docs::{self, Argument, ArgumentKind};
use crate::executor::table::Command;
use crate::random::Random;

const PATTERNS: &str = include_str!("patterns.txt");

/// The prefixes of the user's keys and of the others. The hash tag lets commands of a cluster name both.
pub(crate) const OWN: &str = "app:{t}";
pub(crate) const FOREIGN: &str = "sec:{t}";

/// Draws calls.
pub(crate) struct Calls {
    random: Random,
    /// The end of the names of most keys, which says their type.
    pub key_type: String,
    /// Whether foreign keys and many options are drawn, too.
    pub is_bold: bool,
    /// How often the next repeated argument comes, if a number has announced that.
    announced: Option<u64>,
}

impl Calls {
    pub(crate) fn new(seed: &str) -> Calls {
        Calls {
            random: Random::of_text(seed, "calls"),
            key_type: String::new(),
            is_bold: false,
            announced: None,
        }
    }

    pub(crate) fn one_of<T: Copy>(&mut self, all: &[T]) -> T {
        all[self.random.below(all.len() as u64) as usize]
    }

    /// The words of a call.
    pub(crate) fn draw(&mut self, command: &Command) -> Vec<String> {
        let mut words = Vec::from_iter(command.name.split('|').map(String::from));
        let is_its = |pattern: &&str| pattern.split(' ').next() == Some(command.name);
        let patterns = Vec::from_iter(PATTERNS.lines().filter(is_its));
        if patterns.is_empty() {
            let arguments = docs::arguments(command.doc.syntax);
            self.announced = None;
            (arguments.iter()).for_each(|argument| self.add(argument, &mut words));
            return words;
        }
        for choices in self.one_of(&patterns).split(' ').skip(1) {
            words.push(match self.one_of(&Vec::from_iter(choices.split('|'))) {
                "KEY" => self.key(),
                "INDEX" => {
                    let name = self.one_of(&["index", "index", "alias", "mixed"]);
                    format!("{}{name}", self.owner())
                }
                word => word.replace('^', self.owner()),
            });
        }
        words
    }

    fn owner(&mut self) -> &'static str {
        match self.is_bold {
            true => self.one_of(&[OWN, FOREIGN]),
            false => OWN,
        }
    }

    fn key(&mut self) -> String {
        match (self.owner(), self.random.below(4)) {
            (owner, 0) => format!("{owner}new"),
            (owner, _) => format!("{owner}{}", self.key_type),
        }
    }

    fn add(&mut self, argument: &Argument, words: &mut Vec<String>) {
        if argument.optional && self.random.below(if self.is_bold { 2 } else { 4 }) != 0 {
            return;
        }
        let times = match argument.multiple {
            true => (self.announced.take()).unwrap_or_else(|| 1 + self.random.below(2)),
            false => 1,
        };
        for time in 0..times {
            if time == 0 || argument.multiple_token {
                words.extend(argument.token.map(String::from));
            }
            self.add_value(argument, words);
        }
    }

    fn add_value(&mut self, argument: &Argument, words: &mut Vec<String>) {
        let choices: &[&str] = match (argument.kind, &*argument.name) {
            (ArgumentKind::PureToken, _) => return,
            (ArgumentKind::Block, _) => {
                return (argument.arguments.iter()).for_each(|inner| self.add(inner, words));
            }
            (ArgumentKind::OneOf, _) => {
                let chosen = self.one_of(&Vec::from_iter(&argument.arguments));
                return self.add(chosen, words);
            }
            (ArgumentKind::Key, _) => return words.push(self.key()),
            (_, "numkeys" | "numfields" | "numids") => {
                let count = 1 + self.random.below(2);
                self.announced = Some(count);
                return words.push(count.to_string());
            }
            (ArgumentKind::Integer, _) => &["0", "1", "1", "2"],
            (ArgumentKind::Double, _) => &["0.1", "0.9", "1"],
            (ArgumentKind::UnixTime, _) => &["4000000000000"],
            (ArgumentKind::Pattern, _) => &["*"],
            (_, "path") => &["$", "$.a"],
            (_, "encoding") => &["u8"],
            (_, "group") => &["g"],
            (_, "min" | "max" | "start" | "end") => &["1", "-", "+"],
            _ => &["1", "1", "9", "a"],
        };
        words.push(self.one_of(choices).into());
    }
}
