//! Finds changes.

use super::selection::Prefilter;
use super::span::Span;
use super::{Error, EventId, Key, Past, Point};
use crate::footprint::{Class, Footprint, of_simple};
use crate::index::filter::{Token, may_have};
use crate::index::{ChangeSegment, has};
use reprise_engine::changes::{Change, Effect};
use reprise_engine::value::glob::glob_match;
use std::borrow::Cow;
use std::collections::HashSet;
use std::ops::Range;

/// The bytes with a meaning in a pattern.
const SPECIAL: &[u8] = b"*?[\\";

/// Which changes are wanted. All that is given must hold.
#[derive(Clone, Debug, Default)]
pub struct Filter {
    /// The change writes such a key, or changes a whole database that may have one.
    pub keys: Option<Keys>,
    /// The change writes in this database.
    pub db: Option<usize>,
    /// The change's author has this address, host, name or user.
    pub client: Option<Vec<u8>>,
    /// The change's author has this CLIENT ID.
    pub client_id: Option<u64>,
    /// The change's author is this user.
    pub user: Option<Vec<u8>>,
    /// This function, or the script with this SHA-1, has made it.
    pub function: Option<Vec<u8>>,
    /// This is the command that was sent, one of its effects, or its function or script; in any case.
    pub command: Option<Vec<u8>>,
}

/// Some keys.
#[derive(Clone, Debug)]
pub enum Keys {
    /// The keys with these names.
    Names(HashSet<Vec<u8>>),
    /// The keys that match, and the one with exactly this name. If it has a wildcard, the index is of no use.
    Pattern(Vec<u8>),
}

/// Which changes come first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Order {
    /// The oldest.
    Oldest,
    /// The newest.
    Newest,
}

/// A change in a recording.
pub struct RecordedChange<'a> {
    /// The change's number.
    pub id: EventId,
    /// The change's time, author and effects.
    pub change: &'a Change<'a>,
    /// The change was recorded with `record-values no`.
    pub is_masked: bool,
}

/// What a change writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Target<'a> {
    /// A key that it names. Those that are [linked](super::State::links) to that may change, too.
    Key(Key<'a>),
    /// All keys and indexes of a database, by FLUSHDB or SWAPDB.
    Database(usize),
    /// The keys and indexes of all databases. If the change [replaces all data](Change::replaces_all), the functions, too.
    AllDatabases,
    /// The libraries of functions.
    Functions,
    /// The definitions of a database's indexes.
    Definitions(usize),
}

impl Keys {
    /// Whether this is one of them.
    pub fn has(&self, name: &[u8]) -> bool {
        match self {
            Keys::Names(names) => names.contains(name),
            // (An empty text matches no wildcard.)
            Keys::Pattern(it) => it == name || it == b"*" || glob_match(it, name, false),
        }
    }

    /// How all of them begin, as far as a pattern tells.
    pub(super) fn prefix(&self) -> &[u8] {
        match self {
            Keys::Names(_) => &[],
            Keys::Pattern(it) => it.split(|byte| SPECIAL.contains(byte)).next().unwrap_or(it),
        }
    }

    /// The keys' names, if they can be listed.
    pub(crate) fn names(&self) -> Option<Vec<&[u8]>> {
        match self {
            Keys::Names(names) => Some(names.iter().map(Vec::as_slice).collect()),
            Keys::Pattern(it) if it.iter().any(|byte| SPECIAL.contains(byte)) => None,
            Keys::Pattern(name) => Some(vec![name]),
        }
    }
}

impl<'a> RecordedChange<'a> {
    /// What the change writes, each once.
    pub fn targets(&self) -> Vec<Target<'a>> {
        if self.change.replaces_all() {
            return vec![Target::AllDatabases];
        }
        let mut seen = HashSet::new();
        let all = self.change.effects.iter().flat_map(|e| self.targets_of(e));
        all.filter(|target| seen.insert(*target)).collect()
    }

    /// The change's key, if it is one command that plainly writes only that. This is much quicker than to ask for its
    /// targets.
    pub fn only_key(&self) -> Option<Key<'a>> {
        let [Effect { db, request, .. }] = self.change.effects[..] else {
            return None;
        };
        of_simple(request).map(|(.., name)| Key { db, name })
    }

    /// What one of its effects writes.
    pub fn targets_of(&self, effect: &Effect<'a>) -> Vec<Target<'a>> {
        let mut targets = Vec::new();
        any_target(&Footprint::of(effect, self.is_masked), |target| {
            targets.push(target);
            false
        });
        targets
    }

    /// The words of one of its effects, for somebody who may know only of some targets, and perhaps of `all_keys` of its
    /// database. Hidden keys are left out with their values; if the rest depends on them, only the command's name stays.
    pub fn words_of(
        &self,
        effect: &Effect<'a>,
        may_know: impl Fn(Target<'_>) -> bool,
        all_keys: bool,
    ) -> Vec<Cow<'a, [u8]>> {
        let mut footprint = Footprint::of(effect, self.is_masked);
        let db = effect.db;
        let is_known = |name: &[u8]| may_know(Target::Key(Key { db, name }));
        let is_whole = !any_target(&footprint, |target| !may_know(target))
            && (footprint.keys()).all(|(name, is_written)| is_written || is_known(name))
            && (all_keys || footprint.source_prefixes().next().is_none());
        if !is_whole {
            if let Some(request) = &footprint.restricted(is_known) {
                let words = Effect { request, ..*effect }.words().unwrap_or_default();
                return words.into_iter().map(|word| word.to_vec().into()).collect();
            }
            footprint.words.truncate(1);
        }
        // The payload of a series has the names at the other ends of its rules.
        if !all_keys && footprint.class == Class::Restore && footprint.may_link() {
            footprint.words.truncate(3);
        }
        footprint.words.into_iter().map(Cow::from).collect()
    }
}

/// Whether something that a command writes passes a test.
pub(super) fn any_target<'a>(
    footprint: &Footprint<'a>,
    mut test: impl FnMut(Target<'a>) -> bool,
) -> bool {
    let mut databases = footprint.databases().peekable();
    match footprint.class {
        Class::Functions => test(Target::Functions),
        Class::Definitions => databases.any(|db| test(Target::Definitions(db))),
        // (The numbers of SWAPDB may be masked.)
        class if class.is_wholesale() && databases.peek().is_none() => test(Target::AllDatabases),
        class if class.is_wholesale() => databases.any(|db| test(Target::Database(db))),
        _ => databases
            .any(|db| (footprint.written()).any(|name| test(Target::Key(Key { db, name })))),
    }
}

impl Filter {
    /// Whether [`Filter::keys`] and [`Filter::db`] let a target pass.
    pub(crate) fn has_target(&self, target: Target<'_>) -> bool {
        let has_db = |db| self.db.is_none_or(|wanted| wanted == db);
        match target {
            Target::Key(key) => {
                has_db(key.db) && self.keys.as_ref().is_none_or(|k| k.has(key.name))
            }
            Target::Database(db) => has_db(db),
            Target::AllDatabases => true,
            Target::Functions => self.keys.is_none() && self.db.is_none(),
            Target::Definitions(db) => self.keys.is_none() && has_db(db),
        }
    }

    /// Whether all else lets a change pass.
    pub fn has_origin(&self, change: &Change<'_>) -> bool {
        let author = change.author.as_deref();
        let is_client = |who: &Vec<u8>| {
            author.is_some_and(|author| {
                let host = author.address.strip_prefix(&who[..]);
                [&author.address, &author.name, &author.user].contains(&who)
                    || host.is_some_and(|port| port.starts_with(b":"))
            })
        };
        let is_script = |name: &Vec<u8>| {
            let mut scripts = change.scripts.split(|&byte| byte == b' ');
            !name.is_empty() && scripts.any(|it| it.eq_ignore_ascii_case(name))
        };
        let is_command = |name: &Vec<u8>| {
            let effects = change.effects.iter();
            let names = effects.filter_map(|effect| effect.words().ok()?.first().copied());
            let mut all = change.command.split(|&byte| byte == b'|').chain(names);
            is_script(name) || all.any(|word| word.eq_ignore_ascii_case(name))
        };
        self.client.as_ref().is_none_or(is_client)
            && (self.client_id).is_none_or(|id| author.is_some_and(|it| it.id == id))
            && (self.user.as_ref()).is_none_or(|user| author.is_some_and(|it| it.user == *user))
            && self.function.as_ref().is_none_or(is_script)
            && self.command.as_ref().is_none_or(is_command)
    }
}

/// A filter, prepared for the index.
pub(super) struct Search<'a> {
    filter: &'a Filter,
    /// A segment must have all of the first, and one of the second.
    origin: Vec<Token>,
    keys: Option<Vec<Token>>,
    prefilter: Prefilter,
}

impl<'a> Search<'a> {
    pub(crate) fn new(filter: &'a Filter) -> Search<'a> {
        let authors = [&filter.client, &filter.user].into_iter().flatten();
        let commands = [&filter.function, &filter.command].into_iter().flatten();
        let origin = (authors.map(|it| Token::author(it)))
            .chain(commands.map(|it| Token::command(it)))
            .chain(filter.client_id.map(Token::author_id));
        let names = filter.keys.as_ref().and_then(Keys::names);
        Search {
            filter,
            origin: origin.collect(),
            keys: (names.as_ref()).map(|names| names.iter().map(|it| Token::key(it)).collect()),
            prefilter: match names {
                Some(names) => Prefilter::new(names, []),
                None => Prefilter::new([], [filter.keys.as_ref().map_or(&[][..], Keys::prefix)]),
            },
        }
    }

    fn may_be_in(&self, segment: &ChangeSegment, read_filter: impl FnOnce() -> Vec<u8>) -> bool {
        let keys = (self.keys.as_ref()).filter(|_| segment.has & has::WHOLESALE == 0);
        if self.origin.is_empty() && keys.is_none() {
            return true;
        }
        let filter = read_filter();
        self.origin.iter().all(|token| may_have(&filter, *token))
            && keys.is_none_or(|keys| keys.iter().any(|token| may_have(&filter, *token)))
    }

    /// Visits what it finds among the changes of a span with these numbers. False if the visitor has stopped.
    pub(crate) fn run(
        &self,
        past: &Past,
        span: &Span,
        numbers: Range<u64>,
        order: Order,
        visit: &mut dyn FnMut(&RecordedChange<'_>) -> bool,
    ) -> Result<bool, Error> {
        if numbers.is_empty() {
            return Ok(true);
        }
        let Some(mut log) = past.tolerate(span.log(past))? else {
            return Ok(true);
        };
        let (is_masked, mut bytes) = (span.is_masked(), Vec::new());
        let mut segments = span.segments(past, &numbers)?.iter();
        while let Some(segment) = order.next(&mut segments) {
            past.check_step(0)?;
            if !self.may_be_in(segment, || log.filter(segment)) {
                continue;
            }
            let (mut found, mut footprint) = (Vec::new(), Footprint::default());
            let takes_all = self.filter.keys.is_none() && self.filter.db.is_none();
            let read = log.read(segment, &self.prefilter, &mut bytes, |number, change| {
                let is_wanted = numbers.contains(&number)
                    && (takes_all
                        || change.replaces_all()
                        || change.effects.iter().any(|effect| {
                            self.prefilter.may_concern(segment, effect) && {
                                footprint.read(effect, is_masked);
                                any_target(&footprint, |it| self.filter.has_target(it))
                            }
                        }))
                    && self.filter.has_origin(change);
                found.extend(is_wanted.then(|| (number, change.clone())));
                Ok(number < numbers.end)
            });
            past.tolerate(read)?;
            let mut found = found.iter();
            while let Some((number, change)) = order.next(&mut found) {
                let id = EventId {
                    file: span.number,
                    change: *number,
                };
                if !visit(&RecordedChange {
                    id,
                    change,
                    is_masked,
                }) {
                    return Ok(false);
                }
            }
        }
        Ok(true)
    }
}

impl Order {
    fn next<I: DoubleEndedIterator>(self, items: &mut I) -> Option<I::Item> {
        match self {
            Order::Oldest => items.next(),
            Order::Newest => items.next_back(),
        }
    }
}

impl Past {
    /// Visits the changes between two points that pass a filter. Points beyond the recording stand for its ends. What cannot
    /// be read is skipped, and is among the [problems](Past::problems) afterwards.
    ///
    /// # Errors
    /// The call was cancelled.
    pub fn changes(
        &self,
        filter: &Filter,
        from: Point,
        to: Point,
        order: Order,
        visit: &mut dyn FnMut(&RecordedChange<'_>) -> bool,
    ) -> Result<(), Error> {
        let (from, to, search) = (self.find(from)?.0, self.find(to)?.0, Search::new(filter));
        let mut spans = from.span..=to.span;
        while let Some(at) = order.next(&mut spans) {
            let after = if at == from.span { from.after } else { 0 };
            let last = if at == to.span { to.after } else { u64::MAX };
            let numbers = after.saturating_add(1)..last.saturating_add(1);
            if !search.run(self, &self.spans[at], numbers, order, visit)? {
                break;
            }
        }
        Ok(())
    }
}
