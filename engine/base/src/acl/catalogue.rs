//! What ACL rules can name: the commands, each with a dense number, and the categories.
//!
//! This module does not depend on the command table; it is given this extract.

use alloc::vec::Vec;

/// Bits in a [`Bits`]. The last one stands for commands added in future versions, so numbers are below `CAPACITY - 1`.
const CAPACITY: usize = 1024;

/// No command name is longer, in bytes.
const NAME_MAX: usize = 64;

/// A set of command numbers. Its last bit says whether commands added in future versions are allowed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Bits([u64; CAPACITY / 64]);

impl Bits {
    /// The empty set.
    pub(crate) const NONE: Bits = Bits([0; CAPACITY / 64]);
    /// All commands, including those of future versions.
    pub const ALL: Bits = Bits([u64::MAX; CAPACITY / 64]);

    /// Whether the set contains this command; always false for numbers beyond the capacity.
    #[inline]
    pub fn has(&self, number: u16) -> bool {
        let number = usize::from(number);
        number < CAPACITY - 1 && self.0[number / 64] >> (number % 64) & 1 == 1
    }

    /// Whether the two sets have a command in common.
    pub fn overlaps(&self, other: &Bits) -> bool {
        self.0.iter().zip(other.0).any(|(a, b)| a & b != 0)
    }

    /// Whether commands of future versions are allowed.
    pub(crate) fn has_future(&self) -> bool {
        self.0[CAPACITY / 64 - 1] >> 63 == 1
    }

    /// Adds a command, or removes it.
    pub fn put(&mut self, number: u16, on: bool) {
        let number = usize::from(number);
        if number < CAPACITY - 1 {
            let bit = 1 << (number % 64);
            let word = &mut self.0[number / 64];
            *word = if on { *word | bit } else { *word & !bit };
        }
    }

    /// Adds all commands of another set, or removes them.
    pub(crate) fn put_all(&mut self, others: &Bits, on: bool) {
        for (word, other) in self.0.iter_mut().zip(others.0) {
            *word = if on { *word | other } else { *word & !other };
        }
    }
}

/// A command category, such as `@read`.
#[derive(Clone, Debug)]
pub struct Category {
    /// The category's name, without `@`.
    pub name: &'static str,
    /// The commands and subcommands of this category.
    pub members: Bits,
    /// What `+@name` changes: the members and, for container commands, all their subcommands.
    pub reach: Bits,
}

/// A command that rules may name.
#[derive(Clone, Copy, Debug)]
pub struct Row {
    /// The command's name in lower case; for a subcommand `container|subcommand`.
    pub name: &'static str,
    /// For a subcommand: the number of its container command.
    pub parent: Option<u16>,
    /// Number of subcommands; their command numbers directly follow this one.
    pub subcommands: u16,
}

/// All commands and categories.
#[derive(Clone, Debug, Default)]
pub struct Catalogue {
    rows: Vec<Row>,
    categories: Vec<Category>,
    /// The commands that read keys, or subscribe to their changes.
    listening: Bits,
    /// The number of rows at the end that can be neither named nor listed.
    hidden: usize,
}

impl Catalogue {
    /// `commands` by number, each container directly followed by its subcommands: name and category bits. `categories`:
    /// bit and name.
    pub fn new(
        commands: impl Iterator<Item = (&'static str, u64)>,
        categories: &[(u64, &'static str)],
    ) -> Catalogue {
        let mut all = Catalogue::default();
        let none = |&(_, name): &(u64, &'static str)| Category {
            name,
            members: Bits::NONE,
            reach: Bits::NONE,
        };
        all.categories = categories.iter().map(none).collect();
        let mut container: Option<(u16, u64)> = None;
        for (number, (name, bits)) in (0..CAPACITY as u16 - 1).zip(commands) {
            let parent = container.filter(|_| name.contains('|'));
            if let Some((parent, _)) = parent {
                all.rows[usize::from(parent)].subcommands += 1;
            } else {
                container = Some((number, bits));
            }
            let inherited = parent.map_or(0, |(_, bits)| bits);
            for (category, (bit, _)) in all.categories.iter_mut().zip(categories) {
                if (bits | inherited) & bit != 0 {
                    category.reach.put(number, true);
                    category.members.put(number, bits & bit != 0);
                }
            }
            all.rows.push(Row {
                name,
                parent: parent.map(|(number, _)| number),
                subcommands: 0,
            });
        }
        all.listening = all.category(b"read").map_or(Bits::NONE, |it| it.members);
        for name in ["subscribe", "psubscribe", "client|tracking"] {
            if let Some(number) = all.find(name.as_bytes()) {
                all.listening.put(number, true);
            }
        }
        all
    }

    pub(super) fn listening(&self) -> &Bits {
        &self.listening
    }

    /// Finds the command or subcommand that these words call.
    pub(super) fn find_called(&self, words: &[&[u8]]) -> Option<u16> {
        let number = self.find(words.first()?)?;
        match self.row(number)?.subcommands {
            0 => Some(number),
            _ => self.find(&words.get(..2)?.join(&b'|')),
        }
    }

    /// Hides the commands from this number on, which a server may get later. Categories include them all along, so
    /// that users then have the rights that their rules say.
    #[must_use]
    pub fn hiding_from(mut self, number: usize) -> Catalogue {
        self.hidden = self.rows.len().saturating_sub(number);
        self
    }

    /// Whether some commands are hidden.
    pub fn hides_any(&self) -> bool {
        self.hidden > 0
    }

    /// Shows the hidden commands.
    pub fn reveal(&mut self) {
        self.hidden = 0;
    }

    /// Finds a command by name in any case, or a subcommand as `container|subcommand`.
    pub fn find(&self, name: &[u8]) -> Option<u16> {
        if name.len() > NAME_MAX {
            return None;
        }
        let lower = name.to_ascii_lowercase();
        let found = self.rows().find(|(_, row)| row.name.as_bytes() == lower);
        found.map(|(number, _)| number)
    }

    /// Whether a rule allows a command with one first argument (`+select|0`) rather than a subcommand.
    pub fn is_first_arg(&self, rule: &[u8]) -> bool {
        let bar = memchr::memrchr(b'|', rule);
        let Some((bar, [b'+', ..])) = bar.map(|bar| (bar, rule)) else {
            return false;
        };
        let container = self.find(&rule[1..bar]).and_then(|number| self.row(number));
        container.is_some_and(|row| row.subcommands == 0 && row.parent.is_none())
    }

    /// The command with this number.
    pub(crate) fn row(&self, number: u16) -> Option<&Row> {
        self.rows.get(usize::from(number))
    }

    /// All commands by number.
    pub fn rows(&self) -> impl Iterator<Item = (u16, &Row)> {
        (0..).zip(&self.rows[..self.rows.len() - self.hidden])
    }

    /// Finds a category by name, in any case.
    pub fn category(&self, name: &[u8]) -> Option<&Category> {
        let mut all = self.categories.iter();
        all.find(|category| category.name.as_bytes().eq_ignore_ascii_case(name))
    }

    /// All categories, in Redis's order.
    pub fn categories(&self) -> &[Category] {
        &self.categories
    }
}
