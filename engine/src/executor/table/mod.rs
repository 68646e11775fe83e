//! The command table: the properties of each command, and lookup by name.

mod doc;
mod shape;

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use smallvec::SmallVec;

use super::server_state::Server;
use crate::acl::Catalogue;
pub(crate) use crate::data::context::DataHandler;
pub use crate::data::error::Outcome;
use crate::registry::CATEGORIES;
pub use doc::Doc;
pub use reprise_keyspace::command_spec::*;
pub(crate) use shape::{Shape, Uses, access};

/// How a command is executed.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Handler {
    /// A command on data: only gets the data and its reply.
    Data(DataHandler),
    /// A command on the server or on its connection.
    Server(fn(&mut Server<'_>, &[&[u8]]) -> Outcome),
    /// A container: only its subcommands can be called.
    Container,
}

/// A row of the command table.
#[derive(Debug)]
pub struct Command {
    /// The name in lower case; a subcommand's is `container|subcommand` (`config|get`).
    pub name: &'static str,
    /// Number of words including the name; negative: the minimum.
    pub arity: i32,
    /// The bits of [`flag`].
    pub flags: u32,
    /// The ACL categories: bits of [`category`].
    pub categories: u64,
    /// Where the keys are among the arguments, as clients are told.
    pub keys: &'static [KeySpec],
    /// Finds the keys, where the command's options decide which words are keys.
    pub key_parser: Option<KeyParser>,
    /// Command tips, as in COMMAND INFO.
    pub tips: &'static [&'static str],
    /// What the engine has to know of the command, and clients are not told.
    pub properties: Properties,
    /// How the command is executed.
    pub(crate) handler: Handler,
    /// The subcommands of a container.
    pub subcommands: &'static [Command],
    /// What COMMAND DOCS says.
    pub doc: &'static Doc,
}

/// Makes rows of the command table. A row is
///
/// ```text
/// "name" arity [FLAGS] [CATEGORIES] [key specs] [tips PROPERTIES] handler (=> SUBCOMMANDS)? (, key parser)?
///     => "since" "group" "complexity" "summary" "syntax"
///     (deprecated "version" "replacement")? (flag "syscmd")? (changed "version" "what")*;
/// ```
///
/// or it ends with `=> [as in ROWS];`, and shares the documentation of the command with its name there.
macro_rules! commands {
    ($($name:literal $arity:literal [$($flag:ident)*] [$($category:ident)*] [$($key:expr),*] [$($tip:literal),* $($property:ident)*]
       $handler:expr $(=> $subcommands:ident)? $(, $key_parser:expr)?
       => $($since:literal $group:literal $complexity:literal $summary:literal $syntax:literal
            $(deprecated $gone:literal $instead:literal)? $(flag $doc_flag:literal)? $(changed $version:literal $change:literal)*)?
          $([as in $rows:path])?;)*) => {
        [$($crate::executor::table::Command {
            name: $name,
            arity: $arity,
            flags: 0 $(| $crate::executor::table::flag::$flag)*,
            categories: 0 $(| $crate::executor::table::category::$category)*,
            keys: &[$($key),*],
            key_parser: commands!(@option $($key_parser)?),
            tips: &[$($tip),*],
            properties: $crate::executor::table::Properties::empty()
                $(.union($crate::executor::table::Properties::$property))*,
            handler: $handler,
            subcommands: commands!(@subs $($subcommands)?),
            doc: $($crate::executor::table::Doc::of($rows, $name))? $(&$crate::executor::table::Doc {
                since: $since,
                group: $group,
                complexity: $complexity,
                summary: $summary,
                syntax: $syntax,
                deprecated: commands!(@option $(($gone, $instead))?),
                flags: &[$($doc_flag)?],
                history: &[$(($version, $change)),*],
            })?,
        }),*]
    };
    (@option) => { None };
    (@option $value:expr) => { Some($value) };
    (@subs) => { &[] };
    (@subs $subcommands:ident) => { $subcommands };
}
pub(crate) use commands;

impl Command {
    /// Whether the command has any of these [flags](flag).
    #[inline]
    pub(crate) fn is(&self, flags: u32) -> bool {
        self.flags & flags != 0
    }

    /// Whether one of the command's keys has any of these [flags](key).
    #[inline]
    pub(crate) fn has_key(&self, flags: u16) -> bool {
        self.keys.iter().any(|spec| spec.flags & flags != 0)
    }

    /// Whether the command has any of these properties.
    #[inline]
    pub fn has(&self, properties: Properties) -> bool {
        self.properties.intersects(properties)
    }

    /// Whether the command has this [tip].
    #[inline]
    pub(crate) fn has_tip(&self, tip: &str) -> bool {
        self.tips.contains(&tip)
    }

    /// Whether the command sends a message to a channel.
    pub(crate) fn publishes(&self) -> bool {
        self.is(flag::PUBSUB) && self.is(flag::MAY_REPLICATE)
    }

    /// Whether the command names channels that belong to a slot.
    pub(crate) fn has_shard_channel(&self) -> bool {
        self.is(flag::PUBSUB) && self.has_key(key::NOT_KEY)
    }

    /// Whether the command may read keys that it does not name, as SORT does.
    pub(crate) fn reads_unnamed_keys(&self) -> bool {
        (self.keys.iter()).any(|spec| spec.begin == Begin::Unknown(None))
    }

    /// Whether the command is a command on data, which leaves its connection and the server alone.
    #[inline]
    pub(crate) fn is_on_data(&self) -> bool {
        let with_scope = Properties::QUERY | Properties::SCOPED | Properties::DEFINES;
        matches!(self.handler, Handler::Data(_)) || self.has(with_scope)
    }

    /// Whether the command may change keys itself. PFCOUNT does without being a write.
    pub(crate) fn changes_keys(&self) -> bool {
        self.is(flag::WRITE)
            || self.is(flag::MAY_REPLICATE) && !self.is(flag::PUBSUB | flag::SCRIPT)
    }

    /// Whether this number of words, including the name, is allowed.
    #[inline]
    pub(crate) fn arity_ok(&self, words: usize) -> bool {
        if self.arity >= 0 {
            words == self.arity as usize
        } else {
            words >= self.arity.unsigned_abs() as usize
        }
    }

    /// Calls `emit` with the index of each key among `words` words, and the flags of its key specification.
    ///
    /// # Errors
    /// See [`KeySpec`]; keys that were found before the error have been emitted.
    #[inline]
    pub fn each_key<'a>(
        &self,
        words: usize,
        word: impl Fn(usize) -> &'a [u8],
        mut emit: impl FnMut(usize, u16),
    ) -> Result<(), InvalidKeys> {
        if let Some(parser) = self.key_parser
            && self.arity_ok(words)
        {
            let all: SmallVec<&[u8], 16> = (0..words).map(&word).collect();
            if let Some(found) = parser(&all) {
                for (range, spec) in found {
                    range.for_each(|i| emit(i, self.keys[spec].flags));
                }
                return Ok(());
            }
        }
        for spec in self.keys {
            spec.positions(words, &word, |i| emit(i, spec.flags))?;
        }
        Ok(())
    }

    /// Whether the command is on data, and its time hardly depends on that.
    pub(crate) fn is_quick(&self) -> bool {
        matches!(self.handler, Handler::Data(_))
            && (self.is(flag::FAST) || self.has(Properties::QUICK))
    }

    /// Whether the command has no other key than its [first](Command::first_key).
    #[inline]
    pub(crate) fn has_one_key(&self) -> bool {
        let is_single = |spec: &KeySpec| {
            matches!(
                (spec.begin, spec.find),
                (Begin::Index(_), Find::Range { last: 0, .. })
            )
        };
        matches!(self.keys, [spec] if is_single(spec)) && self.key_parser.is_none()
    }

    /// Whether a call may have to be journalled.
    #[inline(always)]
    pub(crate) fn may_write(&self) -> bool {
        self.flags & (flag::WRITE | flag::MAY_REPLICATE) != 0
    }

    /// The index of the first key, if it is the same in every call that has keys.
    #[inline]
    pub(crate) fn first_key(&self) -> Option<usize> {
        match self.keys.first()?.begin {
            // (That word may be empty, with the keys after KEYS.)
            Begin::Index(3) if self.has_key(key::SENT) => None,
            Begin::Index(index) if !matches!(self.keys[0].find, Find::Numbered { .. }) => {
                Some(index)
            }
            // EVAL and FCALL: the first key follows the number of keys, and scripts mostly access it first.
            Begin::Index(index) if matches!(self.handler, Handler::Server(_)) => Some(index + 1),
            _ => None,
        }
    }

    /// The indexes of the key and of the first element, for commands that mainly look up an element of a collection.
    #[inline]
    pub fn element(&self) -> Option<(usize, usize)> {
        let of_elements = category::SET | category::HASH;
        let is_lookup = self.is(flag::FAST) && self.categories & of_elements != 0;
        match self.has(Properties::ELEMENT_AFTER_SCORE) {
            true => Some((1, 3)),
            false => (is_lookup || self.has(Properties::ELEMENT_AFTER_KEY)).then_some((1, 2)),
        }
    }

    /// The subcommand with this name, in any case.
    pub fn subcommand(&self, name: &[u8]) -> Option<&'static Command> {
        let from = self.name.len() + 1;
        self.subcommands
            .iter()
            .find(|c| c.name.as_bytes()[from..].eq_ignore_ascii_case(name))
    }

    /// The first word of a request: the container's name for a subcommand, else the command's name.
    pub(crate) fn first_name(&self) -> &'static str {
        self.name.split('|').next().unwrap_or(self.name)
    }

    /// The subcommand's own name, or the command's name.
    #[cfg(test)]
    pub(crate) fn last_name(&self) -> &'static str {
        self.name.rsplit('|').next().unwrap_or(self.name)
    }
}

/// A name for quick comparison without regard to case: its first and last eight bytes, which cover names of up to
/// sixteen bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Name {
    first: u64,
    last: u64,
    len: usize,
}

impl Name {
    /// Names up to this length are covered completely.
    const WHOLE: usize = 16;
    /// The size of the hash table.
    const PLACES: usize = 1024;

    #[inline]
    fn of(name: &[u8]) -> Name {
        let (first, last) = match (name.first_chunk(), name.last_chunk()) {
            (Some(first), Some(last)) => (u64::from_le_bytes(*first), u64::from_le_bytes(*last)),
            _ => match (name.first_chunk(), name.last_chunk()) {
                (Some(first), Some(last)) => {
                    let (first, last) = (u32::from_le_bytes(*first), u32::from_le_bytes(*last));
                    (u64::from(first), u64::from(last))
                }
                _ => match *name {
                    [a, b, c] => (u64::from_le_bytes([a, b, c, 0, 0, 0, 0, 0]), 0),
                    _ => (name.iter().fold(0, |word, &b| word << 8 | u64::from(b)), 0),
                },
            },
        };
        let len = name.len();
        Name { first, last, len }
    }

    /// The name's place in the hash table, whatever the case of its letters.
    #[inline]
    fn place(self) -> usize {
        const CASE: u64 = u64::from_le_bytes([CASE_BIT; 8]);
        let mixed = ((self.first | CASE) ^ (self.last | CASE).rotate_left(23))
            .wrapping_mul(0x9E37_79B9_7F4A_7C15);
        (mixed >> (64 - Name::PLACES.ilog2())) as usize
    }
}

/// The bit in which the two cases of a letter differ.
const CASE_BIT: u8 = 0x20;

/// A command's entry in the index.
#[derive(Debug)]
struct Known {
    name: Name,
    /// [`CASE_BIT`] in the place of each letter of the name.
    letters: Name,
    command: &'static Command,
    shape: Shape,
}

impl Known {
    fn new(command: &'static Command) -> Known {
        let letters = (command.name.bytes()).map(|c| CASE_BIT * u8::from(c.is_ascii_lowercase()));
        Known {
            name: Name::of(command.name.as_bytes()),
            letters: Name::of(&Vec::from_iter(letters)),
            command,
            shape: Shape::of(command),
        }
    }

    /// Whether the command has this name, in any case.
    #[inline(always)]
    fn is(&self, wanted: Name, name: &[u8]) -> bool {
        wanted.first | self.letters.first == self.name.first
            && wanted.last | self.letters.last == self.name.last
            && wanted.len == self.name.len
            && (name.len() <= Name::WHOLE
                || self.command.name.as_bytes().eq_ignore_ascii_case(name))
    }
}

/// Finds commands by name, and numbers them for statistics.
#[derive(Debug)]
pub struct Index {
    /// A hash table with open addressing by [`Name::place`]: command number + 1, or 0 if free.
    places: Box<[u16; Name::PLACES]>,
    /// All commands, each followed by its subcommands.
    all: Vec<&'static Command>,
    /// The name and shape of each command, by number.
    known: Vec<Known>,
    /// Commands with a new name (`rename-command`), by that name in lower case.
    renamed: BTreeMap<Vec<u8>, u16>,
    /// The commands that are no subcommands, and that `rename-command` has not disabled.
    callable: Vec<&'static Command>,
    /// The index without `rename-command`, if that is used.
    original: Option<Box<Index>>,
}

impl Index {
    /// An index of all commands in these groups.
    pub fn new(groups: &[&'static [Command]]) -> Index {
        let mut index = Index {
            places: Box::new([0; Name::PLACES]),
            all: Vec::new(),
            known: Vec::new(),
            renamed: BTreeMap::new(),
            callable: groups.iter().copied().flatten().collect(),
            original: None,
        };
        for command in groups.iter().copied().flatten() {
            let mut at = Name::of(command.name.as_bytes()).place();
            while index.places[at] != 0 {
                at = (at + 1) % index.places.len();
            }
            index.places[at] = index.all.len() as u16 + 1;
            index.all.push(command);
            index.all.extend(command.subcommands);
        }
        index.known = index.all.iter().copied().map(Known::new).collect();
        index
    }

    /// An index with some commands renamed or, if the new name is empty, disabled.
    pub(crate) fn with_names(groups: &[&'static [Command]], names: &[(Vec<u8>, Vec<u8>)]) -> Index {
        let mut index = Index::new(groups);
        for (old, new) in names {
            let Some((number, command)) = index.find(old) else {
                continue;
            };
            (index.original).get_or_insert_with(|| Box::new(Index::new(groups)));
            index.renamed.remove(&old.to_ascii_lowercase());
            let number = number as u16;
            // Mark the slot as deleted: a free one would end searches too early.
            let place = index.places.iter_mut().find(|place| **place == number + 1);
            if let Some(place) = place {
                *place = Index::DELETED;
            }
            if new.is_empty() {
                index.callable.retain(|it| !core::ptr::eq(*it, command));
            } else {
                index.renamed.insert(new.to_ascii_lowercase(), number);
            }
        }
        index
    }

    /// Marks the slot of a command whose original name cannot be used.
    const DELETED: u16 = u16::MAX;

    /// Finds a command by name, in any case; returns its number, too.
    #[inline]
    pub fn find(&self, name: &[u8]) -> Option<(usize, &'static Command)> {
        let wanted = Name::of(name);
        let mut at = wanted.place();
        loop {
            let Some(number) = usize::from(self.places[at]).checked_sub(1) else {
                return self.find_renamed(name);
            };
            if let Some(known) = self
                .known
                .get(number)
                .filter(|known| known.is(wanted, name))
            {
                return Some((number, known.command));
            }
            at = (at + 1) % Name::PLACES;
        }
    }

    /// The commands and categories that ACL rules can name.
    pub fn catalogue(&self) -> Catalogue {
        let commands = self.all.iter().map(|c| (c.name, c.categories));
        Catalogue::new(commands, CATEGORIES)
    }

    /// Finds a command from a file or from our primary's stream: by its original name, which Reprise writes, or else
    /// by its new one, which Redis writes. Its search module puts `_` before the names of commands.
    pub fn find_original(&self, name: &[u8]) -> Option<(usize, &'static Command)> {
        let find = |name| match &self.original {
            None => self.find(name),
            Some(original) => original.find(name).or_else(|| self.find_renamed(name)),
        };
        find(name).or_else(|| name.starts_with(b"_FT.").then(|| find(&name[1..]))?)
    }

    /// Whether a command was called by its new name, which must not be propagated.
    #[inline]
    pub(crate) fn is_renamed(&self, command: &Command, called: &[u8]) -> bool {
        self.original.is_some() && !command.first_name().as_bytes().eq_ignore_ascii_case(called)
    }

    /// Whether clients can call a command by its original name.
    #[inline]
    pub(crate) fn keeps_name(&self, name: &[u8]) -> bool {
        let number = |found: Option<(usize, _)>| found.map(|(number, _)| number);
        self.original.is_none() || number(self.find(name)) == number(self.find_original(name))
    }

    /// The commands that clients can call, without subcommands.
    pub(crate) fn callable(&self) -> impl ExactSizeIterator<Item = &'static Command> {
        self.callable.iter().copied()
    }

    #[cold]
    fn find_renamed(&self, name: &[u8]) -> Option<(usize, &'static Command)> {
        if self.renamed.is_empty() {
            return None;
        }
        let number = usize::from(*self.renamed.get(&name.to_ascii_lowercase())?);
        Some((number, self.all[number]))
    }

    /// All commands and subcommands, by number.
    pub fn all(&self) -> &[&'static Command] {
        &self.all
    }

    /// The shape of the command with this number.
    #[inline]
    pub(crate) fn shape(&self, number: usize) -> Shape {
        self.known[number].shape
    }

    /// Finds a subcommand of the command with this number, in any case; returns its number, too.
    pub(crate) fn subcommand(
        &self,
        number: usize,
        name: &[u8],
    ) -> Option<(usize, &'static Command)> {
        let container = self.all[number];
        let found = container.subcommand(name)?;
        Some((
            number + 1 + container.subcommands.element_offset(found)?,
            found,
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::vec;

    #[test]
    fn commands_are_found_in_any_case() {
        let index = Index::default();
        for (number, command) in index
            .all()
            .iter()
            .enumerate()
            .filter(|(_, c)| !c.name.contains('|'))
        {
            let (found, _) = index.find(command.name.to_uppercase().as_bytes()).unwrap();
            assert_eq!(found, number, "{}", command.name);
        }
        assert!(index.find(b"nosuch").is_none() && index.find(b"").is_none());
    }

    #[test]
    fn similar_names_are_not_found() {
        let index = Index::default();
        for command in index.callable() {
            for at in 0..command.name.len() {
                for byte in 0..=255 {
                    let mut name = command.name.as_bytes().to_vec();
                    name[at] = byte;
                    let found = index.find(&name).map(|(_, c)| c.name.as_bytes());
                    let expected = index.callable();
                    let expected = expected
                        .map(|c| c.name.as_bytes())
                        .find(|n| n.eq_ignore_ascii_case(&name));
                    assert_eq!(found, expected, "{}", name.escape_ascii());
                }
            }
        }
    }

    #[test]
    fn rename_command_renames_and_disables() {
        let names = [("FLUSHALL", "badger"), ("get", ""), ("set", "get")];
        let names = names.map(|(old, new)| (old.into(), new.into()));
        let index = Index::renamed(&names);
        let found = |name: &str| index.find(name.as_bytes()).map(|(_, command)| command.name);
        assert_eq!(found("flushall"), None);
        assert_eq!(found("BADGER"), Some("flushall"));
        assert_eq!((found("get"), found("set")), (Some("set"), None));
        let original = index
            .find_original(b"FlushAll")
            .map(|(_, command)| command.name);
        assert_eq!(original, Some("flushall"));
        assert_eq!(found("mget"), Some("mget"));
        let written = |name: &str| index.find_original(name.as_bytes()).map(|(_, c)| c.name);
        assert_eq!((written("get"), written("set")), (Some("get"), Some("set")));
        assert_eq!(
            (written("badger"), written("nosuch")),
            (Some("flushall"), None)
        );
        let callable: Vec<&str> = index.callable().map(|command| command.name).collect();
        assert!(callable.contains(&"set") && !callable.contains(&"get"));
        assert!(!callable.contains(&"config|get"));
    }

    #[test]
    fn keys_by_index() {
        let index = Index::default();
        let keys = |line: &str| -> Vec<usize> {
            let words: Vec<&[u8]> = line.split(' ').map(str::as_bytes).collect();
            let mut found = Vec::new();
            let (_, command) = index.find(words[0]).unwrap();
            command
                .each_key(words.len(), |i| words[i], |i, _| found.push(i))
                .unwrap();
            found
        };
        assert_eq!(keys("get a"), [1]);
        assert_eq!(keys("mset a 1 b 2"), [1, 3]);
        assert_eq!(keys("mget a b c"), [1, 2, 3]);
        assert_eq!(keys("role"), [0; 0]);
    }

    #[test]
    fn keys_by_number_and_by_keyword() {
        let find = |spec: KeySpec, line: &str| {
            let words: Vec<&[u8]> = line.split(' ').map(str::as_bytes).collect();
            let mut found = Vec::new();
            spec.positions(words.len(), |i| words[i], |i| found.push(i))
                .map(|()| found)
        };
        assert_eq!(find(numbered(1, 0), "lmpop 2 a b left"), Ok(vec![2, 3]));
        assert_eq!(find(numbered(1, 0), "lmpop 1e3 a"), Ok(vec![2]));
        assert_eq!(find(numbered(1, 0), "lmpop 0 a"), Ok(vec![]));
        assert_eq!(find(numbered(1, 0), "lmpop 3 a b"), Err(InvalidKeys));
        assert_eq!(find(numbered(1, 0), "lmpop x a b"), Err(InvalidKeys));
        assert_eq!(find(numbered(1, 0), "lmpop -1 a b"), Err(InvalidKeys));
        let streams = keyword("STREAMS", 1, -1, 1, 2, 0);
        assert_eq!(
            find(streams, "xread block 0 streams a b 0 0"),
            Ok(vec![4, 5])
        );
        assert_eq!(find(streams, "xread block 0"), Ok(vec![]));
        assert_eq!(find(streams, "xread streams"), Ok(vec![]));
        let migrated = keyword("KEYS", -2, -1, 1, 0, 0);
        assert_eq!(find(migrated, "migrate h 1 k 0 9 keys a b"), Ok(vec![7, 8]));
    }
}
