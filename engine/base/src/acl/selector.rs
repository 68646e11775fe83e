//! A selector: permissions for commands, keys, channels and databases. A user has one and may have more; a command must be
//! permitted completely by one of them.

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use super::catalogue::{Bits, Catalogue};
use super::command_rules::CommandRules;
use super::databases::{DatabaseUse, Databases};
use super::rule::{RuleError, has_spaces};
use crate::resp::c_string;
use crate::value::glob::glob_match;

/// The command reads the key's value.
pub const READ: u8 = 1;
/// The command writes the key or its value.
pub const WRITE: u8 = 2;

/// A key in a command's arguments.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KeyUse {
    /// Index of the argument; 0 if the command uses all keys.
    pub at: usize,
    /// [`READ`], [`WRITE`], both, or neither (commands that only test existence or length).
    pub needs: u8,
}

/// A channel in a command's arguments.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ChannelUse {
    /// Index of the argument.
    pub at: usize,
    /// Whether the argument is a pattern (PSUBSCRIBE).
    pub is_pattern: bool,
}

/// A command whose permission is to be checked.
#[derive(Clone, Copy, Debug)]
pub struct Question<'a> {
    /// The command's number.
    pub command: u16,
    /// Whether the command itself is permitted to everybody, such as AUTH.
    pub for_all: bool,
    /// The command's words, name first.
    pub words: &'a [&'a [u8]],
    /// The keys among the arguments.
    pub keys: &'a [KeyUse],
    /// The channels among the arguments.
    pub channels: &'a [ChannelUse],
    /// The databases that it uses.
    pub databases: &'a [DatabaseUse],
}

/// Why a command is denied. If several selectors deny it, the greatest is reported.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Denied {
    /// No permission for the database that this argument names; 0 for the client's database, or all of them.
    Database(usize),
    /// No permission for the command.
    Command,
    /// No permission for the key at this argument index; 0 for all keys.
    Key(usize),
    /// No permission for the channel at this argument index.
    Channel(usize),
}

/// A key pattern and the access that it grants.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyPattern {
    /// The pattern.
    pub pattern: Box<[u8]>,
    /// [`READ`], [`WRITE`] or both.
    pub allows: u8,
    /// The length of its text before the `*` if it has no other special character, as most have; else 0.
    prefix_len: usize,
}

impl KeyPattern {
    pub(super) fn new(pattern: &[u8], allows: u8) -> KeyPattern {
        let is_literal = |text: &&[u8]| !text.iter().any(|byte| b"*?[\\".contains(byte));
        let prefix = pattern.strip_suffix(b"*").filter(is_literal);
        KeyPattern {
            pattern: pattern.into(),
            allows,
            prefix_len: prefix.map_or(0, <[u8]>::len),
        }
    }

    #[inline]
    pub(super) fn permits(&self, name: &[u8], needs: u8) -> bool {
        self.allows & needs == needs
            && match self.prefix_len {
                0 => glob_match(&self.pattern, name, false),
                len => name.starts_with(&self.pattern[..len]),
            }
    }

    /// Whether some patterns grant this access to every key that could begin with `prefix`. One may grant reading, and another
    /// writing.
    pub(super) fn cover(patterns: &[KeyPattern], prefix: &[u8], needs: u8) -> bool {
        let covers = |it: &&KeyPattern| {
            *it.pattern == *b"*" || it.ends_in_wildcard() && it.permits(prefix, 0)
        };
        let allowed = (patterns.iter().filter(covers)).fold(0, |all, it| all | it.allows);
        allowed & needs == needs
    }

    /// Whether the pattern surely ends in a `*` that is neither escaped nor inside brackets.
    fn ends_in_wildcard(&self) -> bool {
        let Some(head) = self.pattern.strip_suffix(b"*") else {
            return false;
        };
        let closes = |pair: &[u8]| pair[1] == b']' && !b"-\\".contains(&pair[0]);
        !head.ends_with(b"\\")
            && memchr::memrchr(b'[', head).is_none_or(|at| head[at..].windows(2).any(closes))
    }

    /// Appends it as an ACL rule.
    pub fn write(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(match self.allows {
            READ => b"%R~",
            WRITE => b"%W~",
            _ => b"~",
        });
        out.extend_from_slice(&self.pattern);
    }
}

/// A set of permissions; empty at first.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Selector {
    /// The permitted commands.
    pub(super) commands: Bits,
    /// The rules that led to `commands` and `first_args`.
    pub(super) command_rules: CommandRules,
    /// Every command is permitted; `commands` need not be checked.
    pub(super) all_commands: bool,
    /// By command number: the first arguments for which a command is permitted that is not in `commands`.
    pub(super) first_args: BTreeMap<u16, Vec<Box<[u8]>>>,
    /// All keys are permitted; `keys` is empty.
    pub(super) all_keys: bool,
    pub(super) keys: Vec<KeyPattern>,
    /// The index of each pattern in `keys`.
    key_places: BTreeMap<Box<[u8]>, usize>,
    /// All channels are permitted; `channels` is empty.
    pub(super) all_channels: bool,
    pub(super) channels: Vec<Box<[u8]>>,
    /// The patterns of `channels` as a set, to be found quickly.
    known_channels: BTreeSet<Box<[u8]>>,
    pub(super) databases: Databases,
}

impl Selector {
    /// No permissions, except for all channels if `all_channels` (`acl-pubsub-default`).
    pub fn new(all_channels: bool) -> Selector {
        Selector {
            commands: Bits::NONE,
            command_rules: CommandRules::default(),
            all_commands: false,
            first_args: BTreeMap::new(),
            all_keys: false,
            keys: Vec::new(),
            key_places: BTreeMap::new(),
            all_channels,
            channels: Vec::new(),
            known_channels: BTreeSet::new(),
            databases: Databases::All,
        }
    }

    /// Whether the selector permits everything.
    pub(crate) fn is_all(&self) -> bool {
        self.all_commands && self.all_keys && self.all_channels && self.databases.is_all()
    }

    /// Whether the selector permits all keys, so that a command's keys need not be determined.
    pub fn ignores_keys(&self) -> bool {
        self.all_keys
    }

    /// Whether the selector permits this access to a key: [`READ`], [`WRITE`], both, or neither.
    #[inline]
    pub fn permits_key(&self, name: &[u8], needs: u8) -> bool {
        self.all_keys || self.keys.iter().any(|key| key.permits(name, needs))
    }

    pub(super) fn permits_any_of(&self, commands: &Bits) -> bool {
        self.commands.overlaps(commands) || self.first_args.keys().any(|it| commands.has(*it))
    }

    /// Whether the selector permits a command in every database and with any first argument, so that only keys and channels
    /// matter.
    #[inline]
    pub fn permits_command(&self, number: u16) -> bool {
        (self.all_commands || self.commands.has(number)) && self.databases.is_all()
    }

    pub(super) fn has_channel_pattern(&self, pattern: &[u8]) -> bool {
        self.known_channels.contains(pattern)
    }

    /// Checks the permission for a command with its arguments.
    ///
    /// # Errors
    /// The first missing permission.
    pub fn check(&self, question: &Question<'_>) -> Result<(), Denied> {
        if let Some(denied) = self.databases.first_denied(question.databases) {
            return Err(Denied::Database(denied.at));
        }
        if !self.all_commands && !question.for_all && !self.allows_command(question) {
            return Err(Denied::Command);
        }
        if !self.all_keys {
            for key in question.keys {
                let name = question.words.get(key.at).copied().unwrap_or_default();
                let is_permitted = match key.at {
                    0 => KeyPattern::cover(&self.keys, b"", key.needs),
                    _ => self.permits_key(name, key.needs),
                };
                if !is_permitted {
                    return Err(Denied::Key(key.at));
                }
            }
        }
        if !self.all_channels {
            for channel in question.channels {
                let name = question.words.get(channel.at).copied().unwrap_or_default();
                if !channel_fits(&self.channels, name, channel.is_pattern) {
                    return Err(Denied::Channel(channel.at));
                }
            }
        }
        Ok(())
    }

    fn allows_command(&self, question: &Question<'_>) -> bool {
        if self.commands.has(question.command) {
            return true;
        }
        let (Some(allowed), Some(word)) = (
            self.first_args.get(&question.command),
            question.words.get(1),
        ) else {
            return false;
        };
        allowed
            .iter()
            .any(|arg| c_string(word).eq_ignore_ascii_case(arg))
    }

    /// Applies an ACL rule.
    ///
    /// # Errors
    /// The rule is invalid; the selector is unchanged.
    pub fn apply(&mut self, rule: &[u8], catalogue: &Catalogue) -> Result<(), RuleError> {
        let word = c_string(rule);
        let is = |text: &str| word.eq_ignore_ascii_case(text.as_bytes());
        match rule {
            _ if is("allkeys") || is("~*") => self.set_all_keys(true),
            _ if is("resetkeys") => self.set_all_keys(false),
            _ if is("allchannels") || is("&*") => self.set_all_channels(true),
            _ if is("resetchannels") => self.set_all_channels(false),
            _ if is("alldbs") => self.databases = Databases::All,
            _ if is("resetdbs") => self.databases = Databases::Listed(Vec::new()),
            _ if is("allcommands") || is("+@all") => self.set_all_commands(true),
            _ if is("nocommands") || is("-@all") => self.set_all_commands(false),
            [b'~', pattern @ ..] => self.add_keys(pattern, READ | WRITE)?,
            [b'%', ..] if self.all_keys => return Err(RuleError::AfterAllKeys),
            [b'%', rest @ ..] => {
                let (allows, pattern) = key_permissions(rest)?;
                self.add_keys(pattern, allows)?;
            }
            [b'&', pattern @ ..] => self.add_channels(pattern)?,
            [sign @ (b'+' | b'-'), b'@', ..] => {
                self.set_category(&word[2..], *sign == b'+', catalogue)?;
            }
            [b'+', ..] => self.allow(&word[1..], catalogue)?,
            [b'-', ..] => {
                let number = catalogue.find(&word[1..]).ok_or(RuleError::Unknown)?;
                self.set_command(number, false, catalogue);
            }
            [b'd' | b'D', b'b' | b'B', b'=', list @ ..] => self.databases = Databases::parse(list)?,
            _ => return Err(RuleError::Syntax),
        }
        Ok(())
    }

    fn set_all_keys(&mut self, on: bool) {
        self.all_keys = on;
        self.keys.clear();
        self.key_places.clear();
    }

    fn set_all_channels(&mut self, on: bool) {
        self.all_channels = on;
        self.channels.clear();
        self.known_channels.clear();
    }

    fn set_all_commands(&mut self, on: bool) {
        self.commands = if on { Bits::ALL } else { Bits::NONE };
        self.all_commands = on;
        self.first_args.clear();
        self.command_rules.clear();
    }

    /// Permits or forbids a command, including its subcommands.
    fn set_command(&mut self, number: u16, on: bool, catalogue: &Catalogue) {
        let Some(row) = catalogue.row(number) else {
            return;
        };
        self.command_rules.add(row.name.as_bytes(), on);
        let last = number + row.subcommands;
        (number..=last).for_each(|each| self.commands.put(each, on));
        self.all_commands &= on;
        self.first_args.remove(&number);
    }

    fn set_category(
        &mut self,
        name: &[u8],
        on: bool,
        catalogue: &Catalogue,
    ) -> Result<(), RuleError> {
        let category = catalogue.category(name).ok_or(RuleError::Unknown)?;
        let rule = [b"@", category.name.as_bytes()].concat();
        self.command_rules.add(&rule, on);
        self.commands.put_all(&category.reach, on);
        self.all_commands &= on;
        self.first_args
            .retain(|number, _| !category.members.has(*number));
        Ok(())
    }

    /// `+name`, `+container|subcommand` or `+name|first-argument`.
    fn allow(&mut self, name: &[u8], catalogue: &Catalogue) -> Result<(), RuleError> {
        let whole = catalogue.find(name);
        let Some(bar) = memchr::memrchr(b'|', name) else {
            self.set_command(whole.ok_or(RuleError::Unknown)?, true, catalogue);
            return Ok(());
        };
        let number = catalogue.find(&name[..bar]).ok_or(RuleError::Unknown)?;
        let row = catalogue.row(number).ok_or(RuleError::Unknown)?;
        let arg = &name[bar + 1..];
        if row.parent.is_some() {
            return Err(RuleError::FirstArgOfSubcommand);
        }
        // (Redis 8.0 accepts an argument with blanks, but crashes when it shows the user.)
        if arg.is_empty() || has_spaces(arg) {
            return Err(RuleError::Syntax);
        }
        if row.subcommands > 0 {
            self.set_command(whole.ok_or(RuleError::Unknown)?, true, catalogue);
            return Ok(());
        }
        self.command_rules.add(name, true);
        let args = self.first_args.entry(number).or_default();
        if !args.iter().any(|known| known.eq_ignore_ascii_case(arg)) {
            args.push(arg.into());
        }
        Ok(())
    }

    fn add_keys(&mut self, pattern: &[u8], allows: u8) -> Result<(), RuleError> {
        if self.all_keys {
            return Err(RuleError::AfterAllKeys);
        }
        if has_spaces(pattern) {
            return Err(RuleError::Syntax);
        }
        let place = *self
            .key_places
            .entry(pattern.into())
            .or_insert(self.keys.len());
        match self.keys.get_mut(place) {
            Some(known) => known.allows |= allows,
            None => self.keys.push(KeyPattern::new(pattern, allows)),
        }
        Ok(())
    }

    fn add_channels(&mut self, pattern: &[u8]) -> Result<(), RuleError> {
        if self.all_channels {
            return Err(RuleError::AfterAllChannels);
        }
        if has_spaces(pattern) {
            return Err(RuleError::Syntax);
        }
        if self.known_channels.insert(pattern.into()) {
            self.channels.push(pattern.into());
        }
        Ok(())
    }
}

/// Splits `%RW~pattern` behind the `%`: the access it grants, and the pattern.
fn key_permissions(rest: &[u8]) -> Result<(u8, &[u8]), RuleError> {
    let mut allows = 0;
    for (at, byte) in rest.iter().enumerate() {
        match byte.to_ascii_uppercase() {
            b'R' if allows & READ == 0 => allows |= READ,
            b'W' if allows & WRITE == 0 => allows |= WRITE,
            // Redis 7.0 accepts a pattern that grants no access, but crashes when it shows the user.
            b'~' if allows != 0 => return Ok((allows, &rest[at + 1..])),
            _ => return Err(RuleError::Syntax),
        }
    }
    if allows == 0 {
        return Err(RuleError::Syntax);
    }
    Ok((allows, &[]))
}

/// Whether a channel matches one of the patterns. For a channel pattern (PSUBSCRIBE), one must be identical.
pub fn channel_fits(patterns: &[Box<[u8]>], name: &[u8], is_pattern: bool) -> bool {
    patterns.iter().any(|own| {
        if is_pattern {
            **own == *name
        } else {
            glob_match(own, name, false)
        }
    })
}
