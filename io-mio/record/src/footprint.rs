//! What a command of the change log reads and writes, as far as its words tell.

use reprise_engine::changes::Effect;
use reprise_engine::commands::table::{Command, Index, Properties, flag, key};
use reprise_engine::resp::{Arg, Decoded, Limits, Partial, decode, write_command};
use reprise_engine::store::ItemMeta;
use std::sync::LazyLock;

/// The commands; and for each by its number, its class and whether its only key is its first argument.
static COMMANDS: LazyLock<(Index, Vec<(Class, bool)>)> = LazyLock::new(|| {
    let index = Index::renamed(&[]);
    let traits = (index.all().iter()).map(|it| (Class::of(it), has_leading_key_only(it)));
    let traits = traits.collect();
    (index, traits)
});

/// The type byte with which the payload of a module's value begins.
const MODULE_TYPE: u8 = 7;

/// What is special about a command.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Class {
    /// Each key that it writes may depend on all that it names.
    #[default]
    Plain,
    /// Each key comes with this many words, itself included, and depends on no other.
    Separable(usize),
    /// The command writes its key in the database that it names, too.
    Move,
    /// The command may write its second key in another database.
    Copy,
    /// The command reads the keys that its patterns name.
    Sort,
    /// The command links its keys.
    Link,
    /// The command only says that its first key was changed by a write on its second, through a link.
    LinkedWrite,
    /// The command's value may be linked to other keys.
    Restore,
    /// The command gives a key memcached's flags.
    Item,
    FlushDatabase,
    FlushAll,
    SwapDatabases,
    Functions,
    Definitions,
}

impl Class {
    fn of(command: &Command) -> Class {
        match command.name {
            "del" | "unlink" => Class::Separable(1),
            "mset" | "msetnx" | "msetex" => Class::Separable(2),
            "json.mset" | "ts.madd" => Class::Separable(3),
            "move" => Class::Move,
            "copy" => Class::Copy,
            "sort" => Class::Sort,
            "ts.createrule" => Class::Link,
            "touch" => Class::LinkedWrite,
            "restore" | "restore-asking" => Class::Restore,
            "replconf" => Class::Item,
            "flushdb" => Class::FlushDatabase,
            "flushall" => Class::FlushAll,
            "swapdb" => Class::SwapDatabases,
            "function" => Class::Functions,
            "ft._sync" => Class::Definitions,
            _ if command.has(Properties::DEFINES) => Class::Definitions,
            _ => Class::Plain,
        }
    }

    /// Whether the command changes all keys of a database.
    pub(crate) fn is_wholesale(self) -> bool {
        matches!(
            self,
            Class::FlushDatabase | Class::FlushAll | Class::SwapDatabases
        )
    }
}

fn has_leading_key_only(command: &Command) -> bool {
    let mut keys = Vec::new();
    let found = command.each_key(
        9,
        |_| b"1",
        |at, flags| keys.push((at, flags & key::NOT_KEY)),
    );
    found.is_ok()
        && command.keys.len() == 1
        && keys == [(1, 0)]
        && Class::of(command) == Class::Plain
}

/// The number and the name of a request's command, and its key, if it writes that one and there is nothing else to its [`Footprint`].
/// That is so for most, and only two words have to be read.
#[inline]
pub(crate) fn of_simple(request: &[u8]) -> Option<(usize, &[u8], &[u8])> {
    let (_, rest) = header(request, b'*')?;
    let (len, rest) = header(rest, b'$')?;
    let (name, rest) = rest.split_at_checked(len)?;
    let (len, rest) = header(rest.get(2..)?, b'$')?;
    let (index, traits) = &*COMMANDS;
    let (number, _) = index.find_original(name)?;
    traits[number].1.then_some((number, name, rest.get(..len)?))
}

/// The number in a line of RESP, and what follows that line.
#[inline]
fn header(bytes: &[u8], kind: u8) -> Option<(usize, &[u8])> {
    let (digits, mut number) = (bytes.strip_prefix(&[kind])?, 0);
    for (at, byte) in digits.iter().take(10).enumerate() {
        if !byte.is_ascii_digit() {
            return Some((number, digits[at..].strip_prefix(b"\r\n")?));
        }
        number = number * 10 + usize::from(byte - b'0');
    }
    None
}

/// What a command of a replication stream changes.
#[derive(Debug, PartialEq, Eq)]
pub enum Reach<'a> {
    /// These keys, each with its database; perhaps none.
    Keys(Vec<(usize, &'a [u8])>),
    /// The libraries of functions.
    Functions,
    /// Definitions, or keys that it does not name.
    Anything,
    /// There is no such command.
    Unknown,
}

/// What a command changes with this database selected. Changes through links between keys are not included.
pub fn reach<'a>(db: usize, words: &[&'a [u8]]) -> Reach<'a> {
    let mut footprint = Footprint::of_words(words, false);
    footprint.db = db;
    let Some(command) = footprint.number.map(|number| COMMANDS.0.all()[number]) else {
        return Reach::Unknown;
    };
    let subcommand = words.get(1).and_then(|word| command.subcommand(word));
    let flags = subcommand.unwrap_or(command).flags;
    let in_database = |db| footprint.written().map(move |key| (db, key));
    let keys = Vec::from_iter(footprint.databases().flat_map(in_database));
    match footprint.class {
        Class::Functions => Reach::Functions,
        Class::Definitions => Reach::Anything,
        _ if flags & flag::SCRIPT != 0 || flags & flag::WRITE != 0 && keys.is_empty() => {
            Reach::Anything
        }
        _ => Reach::Keys(keys),
    }
}

/// A key among a command's words.
#[derive(Clone, Copy, Debug)]
struct Named {
    at: usize,
    is_written: bool,
}

/// The footprint of the command that was read last. Its memory is used again for the next.
#[derive(Default)]
pub(crate) struct Footprint<'a> {
    /// None if the command is malformed.
    pub words: Vec<&'a [u8]>,
    pub class: Class,
    /// The command's number in the table, if it is known.
    pub number: Option<usize>,
    db: usize,
    keys: Vec<Named>,
    args: Vec<Arg>,
}

impl<'a> Footprint<'a> {
    pub(crate) fn of(effect: &Effect<'a>, is_masked: bool) -> Footprint<'a> {
        let mut footprint = Footprint::default();
        footprint.read(effect, is_masked);
        footprint
    }

    pub(crate) fn read(&mut self, effect: &Effect<'a>, is_masked: bool) {
        let limits = Limits {
            bulk: u64::from(u32::MAX),
            unauthenticated: false,
        };
        let request = effect.request;
        self.args.clear();
        self.words.clear();
        let decoded = decode(request, &mut Partial::default(), &mut self.args, &limits);
        if let Ok(Decoded::Command { .. }) = decoded {
            self.words.extend(self.args.iter().map(|a| a.of(request)));
        }
        self.db = effect.db;
        self.find_keys(is_masked);
    }

    /// The footprint of a command that is in words already.
    pub(crate) fn of_words(words: &[&'a [u8]], is_masked: bool) -> Footprint<'a> {
        let mut footprint = Footprint {
            words: words.into(),
            ..Footprint::default()
        };
        footprint.find_keys(is_masked);
        footprint
    }

    fn find_keys(&mut self, is_masked: bool) {
        let ((index, traits), words, keys) = (&*COMMANDS, &self.words, &mut self.keys);
        let written = |at| Named {
            at,
            is_written: true,
        };
        keys.clear();
        let found = words.first().and_then(|name| index.find_original(name));
        self.number = found.map(|(number, _)| number);
        self.class = self.number.map_or(Class::Plain, |number| traits[number].0);
        let Some((_, command)) = found else {
            // (It is of a later release. Nearly all commands begin with their key.)
            return keys.extend((words.len() > 1).then(|| written(1)));
        };
        let subcommand = words.get(1).and_then(|word| command.subcommand(word));
        if is_masked {
            // The keys are the words that have stayed.
            let is_mask = |word: &[u8]| word.starts_with(b"<") && word.ends_with(b">");
            let rest = 1 + usize::from(subcommand.is_some())..words.len();
            return keys.extend(rest.filter(|at| !is_mask(words[*at])).map(written));
        }
        if self.class == Class::Item {
            return keys.extend(ItemMeta::of_command(words).map(|_| written(words.len() - 1)));
        }
        // (A command that was executed has no contradictory arguments.)
        let _ = subcommand.unwrap_or(command).each_key(
            words.len(),
            |at| words[at],
            |at, flags| {
                let is_written = flags & key::RO == 0 || flags & key::CONSUMED != 0;
                keys.extend((flags & key::NOT_KEY == 0).then_some(Named { at, is_written }));
            },
        );
        // The command has changed something.
        if let ([changed], _) | ([changed, ..], Class::LinkedWrite) = (&mut keys[..], self.class) {
            changed.is_written = true;
        }
    }

    /// All keys that it names, and whether it writes each.
    pub(crate) fn keys(&self) -> impl Iterator<Item = (&'a [u8], bool)> {
        self.keys.iter().map(|k| (self.words[k.at], k.is_written))
    }

    /// The keys that it writes, in whichever database.
    pub(crate) fn written(&self) -> impl Iterator<Item = &'a [u8]> {
        self.keys().filter(|key| key.1).map(|key| key.0)
    }

    /// The databases in which it writes them; or those of which it changes everything, unless that is all of them.
    pub(crate) fn databases(&self) -> impl Iterator<Item = usize> + use<> {
        let number = |at: usize| str::from_utf8(self.words.get(at)?).ok()?.parse().ok();
        let option = || (3..self.words.len()).rfind(|at| self.is_word(*at, "db"));
        let both = match self.class {
            Class::Move => [Some(self.db), number(2)],
            Class::Copy => [option().map_or(Some(self.db), |at| number(at + 1)), None],
            Class::SwapDatabases => [number(1), number(2)],
            Class::FlushAll | Class::Functions => [None, None],
            _ => [Some(self.db), None],
        };
        both.into_iter().flatten()
    }

    /// Whether a key that it writes may depend on another.
    pub(crate) fn has_sources(&self) -> bool {
        match self.class {
            Class::Separable(_) | Class::LinkedWrite => false,
            class => class == Class::Sort || self.keys.len() > 1,
        }
    }

    /// How the keys begin that it reads without naming them.
    pub(crate) fn source_prefixes(&self) -> impl Iterator<Item = &'a [u8]> {
        let options = (2..self.words.len().saturating_sub(1))
            .filter(|at| self.class == Class::Sort && self.is_pattern_option(*at));
        options.filter_map(|at| {
            let pattern = self.words[at + 1];
            Some(&pattern[..memchr::memchr(b'*', pattern)?])
        })
    }

    fn is_pattern_option(&self, at: usize) -> bool {
        self.is_word(at, "by") || self.is_word(at, "get")
    }

    fn is_word(&self, at: usize, word: &str) -> bool {
        self.words[at].eq_ignore_ascii_case(word.as_bytes())
    }

    /// Whether the command may link keys, so that a write on one changes another.
    pub(crate) fn may_link(&self) -> bool {
        let is_modules = || self.words.get(3).and_then(|it| it.first()) == Some(&MODULE_TYPE);
        self.class == Class::Link || self.class == Class::Restore && is_modules()
    }

    /// Whether the command leaves nothing of what its keys had before.
    pub(crate) fn overwrites(&self) -> bool {
        matches!(self.class, Class::Separable(1 | 2)) || self.is_word(0, "set")
    }

    /// The request that does to some keys what this does to all. `None` if that is the command itself.
    pub(crate) fn restricted(&self, is_kept: impl Fn(&[u8]) -> bool) -> Option<Vec<u8>> {
        let (Class::Separable(step), [first, .., last]) = (self.class, &self.keys[..]) else {
            return None;
        };
        let kept = self.keys.iter().filter(|key| is_kept(self.words[key.at]));
        let (count, mut words) = (kept.clone().count().to_string(), vec![self.words[0]]);
        // (MSETEX says how many there are.)
        words.extend((first.at > 1).then_some(count.as_bytes()));
        for key in kept {
            words.extend(self.words.get(key.at..key.at + step)?);
        }
        words.extend(self.words.get(last.at + step..)?);
        let mut request = Vec::new();
        write_command(&mut request, &words);
        Some(request)
    }
}
