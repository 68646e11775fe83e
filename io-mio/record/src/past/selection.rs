//! The keys that a scratch engine holds, and up to which command each has to be right.
//!
//! A key is selected by its name, in all databases: so commands that move keys between those need no special care.

use super::Keys;
use super::thin::Fields;
use crate::footprint::of_simple;
use crate::index::filter::{Token, may_have};
use crate::index::{ChangeSegment, has};
use memchr::memmem::Finder;
use reprise_engine::changes::Effect;
use std::collections::HashMap;

/// For more names than this, it is quicker to take each command apart than to search it for them.
const SEARCHED_NAMES: usize = 4;

/// A command in a file: the number of its change, and its index in that.
pub(super) type Position = (u64, usize);

/// The end of the change with this number.
pub(super) fn end_of(change: u64) -> Position {
    (change, usize::MAX)
}

/// Tells whether a name is one of many.
type Group<'a> = Box<dyn Fn(&[u8]) -> bool + 'a>;

#[derive(Default)]
pub(super) struct Selection<'a> {
    names: HashMap<Vec<u8>, Position>,
    /// The tokens of the names: as keys, and as dependent keys.
    tokens: Vec<[Token; 2]>,
    /// All keys that begin so.
    prefixes: Vec<(Vec<u8>, Position)>,
    group: Option<(Group<'a>, Position)>,
    /// How all in the group begin.
    group_prefix: Vec<u8>,
    /// The selection has the functions and the definitions of indexes.
    pub has_definitions: bool,
    /// The selection's hashes are [thin](super::thin), with the values of these fields.
    pub fields: Option<Fields<'a>>,
}

impl<'a> Selection<'a> {
    /// Selects the `keys` that pass a test.
    pub(crate) fn of_group(
        keys: &'a Keys,
        test: impl Fn(&[u8]) -> bool + 'a,
        until: Position,
    ) -> Selection<'a> {
        Selection {
            group: Some((Box::new(move |name| keys.has(name) && test(name)), until)),
            group_prefix: keys.prefix().into(),
            ..Selection::default()
        }
    }

    /// Returns whether that is news.
    pub(crate) fn add(&mut self, name: &[u8], until: Position) -> bool {
        let is_news = self.until(name) < Some(until);
        if is_news && self.names.insert(name.into(), until).is_none() {
            (self.tokens).push([Token::key(name), Token::dependent_key(name)]);
        }
        is_news
    }

    pub(crate) fn add_prefix(&mut self, prefix: &[u8], until: Position) {
        match self.prefixes.iter_mut().find(|(known, _)| known == prefix) {
            Some((_, known)) => *known = until.max(*known),
            None => self.prefixes.push((prefix.into(), until)),
        }
    }

    /// The last command that has to be applied to a key; `None` if it is not selected.
    pub(crate) fn until(&self, name: &[u8]) -> Option<Position> {
        let prefixes = self.prefixes.iter().filter(|it| name.starts_with(&it.0));
        let in_group = self.group.as_ref().filter(|(has, _)| has(name));
        (self.names.get(name).copied())
            .max(prefixes.map(|it| it.1).max())
            .max(in_group.map(|it| it.1))
    }

    pub(crate) fn needs(&self, name: &[u8], position: Position) -> bool {
        self.until(name) >= Some(position)
    }

    /// True only if an effect writes none of the keys. For most commands that is told without taking them apart.
    pub(crate) fn is_beside(&self, effect: &Effect<'_>) -> bool {
        of_simple(effect.request).is_some_and(|(.., name)| self.until(name).is_none())
    }

    /// False if a segment has none of the keys; or, with `as_dependent`, writes none of them with what another key has.
    pub(crate) fn may_be_in(
        &self,
        as_dependent: bool,
        read_filter: impl FnOnce() -> Vec<u8>,
    ) -> bool {
        if !self.is_listed() || self.tokens.is_empty() {
            return !self.is_listed();
        }
        let filter = read_filter();
        (self.tokens.iter()).any(|tokens| may_have(&filter, tokens[usize::from(as_dependent)]))
    }

    pub(crate) fn prefilter(&self) -> Prefilter {
        if self.has_definitions {
            return Prefilter::default();
        }
        let prefixes = self.prefixes.iter().map(|(prefix, _)| &prefix[..]);
        let of_group = self.group.as_ref().map(|_| &self.group_prefix[..]);
        Prefilter::new(
            self.names.keys().map(Vec::as_slice),
            prefixes.chain(of_group),
        )
    }

    /// The number of its keys, if it has only those that it names.
    pub(crate) fn listed_count(&self) -> Option<usize> {
        self.is_listed().then_some(self.names.len())
    }

    fn is_listed(&self) -> bool {
        self.group.is_none() && self.prefixes.is_empty()
    }
}

/// Searches bytes for a few keys, which is much quicker than to take commands apart. The default lets all pass.
#[derive(Default)]
pub(super) struct Prefilter(Option<Vec<Finder<'static>>>);

impl Prefilter {
    /// For the keys with these names, and those that begin so.
    pub(crate) fn new<'a>(
        names: impl IntoIterator<Item = &'a [u8]>,
        prefixes: impl IntoIterator<Item = &'a [u8]>,
    ) -> Prefilter {
        let words = names.into_iter().map(|name| [b"\n", name, b"\r"].concat());
        let beginnings = prefixes.into_iter().map(|prefix| [b"\n", prefix].concat());
        let all = Vec::from_iter(words.chain(beginnings).take(SEARCHED_NAMES + 1));
        let is_useful = all.len() <= SEARCHED_NAMES && all.iter().all(|it| it.len() > 1);
        Prefilter(is_useful.then(|| all.iter().map(|it| Finder::new(it).into_owned()).collect()))
    }

    pub(crate) fn may_concern(&self, segment: &ChangeSegment, effect: &Effect<'_>) -> bool {
        (self.finders(segment))
            .is_none_or(|all| all.iter().any(|it| it.find(effect.request).is_some()))
    }

    /// Where the keys end in a segment's bytes, in order; `None` if any change may concern them.
    pub(crate) fn positions(&self, segment: &ChangeSegment, bytes: &[u8]) -> Option<Vec<usize>> {
        let all = self.finders(segment)?.iter();
        let mut positions = Vec::from_iter(
            all.flat_map(|it| it.find_iter(bytes).map(|at| at + it.needle().len() - 1)),
        );
        positions.sort_unstable();
        Some(positions)
    }

    fn finders(&self, segment: &ChangeSegment) -> Option<&[Finder<'static>]> {
        self.0
            .as_deref()
            .filter(|_| segment.has & has::WHOLESALE == 0)
    }
}
