//! ARGREP.

use alloc::boxed::Box;
use alloc::vec::Vec;

use memchr::memmem;
use reprise_keyspace::data::context::Data;
use reprise_keyspace::data::error::{CommandError, Outcome};
use reprise_keyspace::data::pace::{BYTES_PER_UNIT, Pace};
use reprise_value::glob::glob_match;

use crate::array::Span;
use crate::read::{REPLIED, Work, reply};
use crate::regex::{self, Regex};
use crate::words::{self, index, unsigned};

const PREDICATES_MAX: usize = 250;
const REGEX_BYTES_MAX: usize = 2048;

/// To match a byte takes about this many times as long as to copy it.
const MATCHED: usize = 8;

#[derive(Clone, Copy, PartialEq)]
enum Kind {
    Exact,
    Substring,
    Glob,
    Regex,
}

enum Predicate {
    Exact(Box<[u8]>),
    /// In lower case, if case is ignored.
    Substring(Box<[u8]>),
    Glob(Box<[u8]>),
    Regex(Box<Regex>),
}

struct Search {
    predicates: Vec<Predicate>,
    needs_all: bool,
    ignores_case: bool,
    with_values: bool,
    limit: usize,
}

/// `ARGREP key start end predicate [predicate ...] [AND|OR] [LIMIT limit] [WITHVALUES] [NOCASE]`.
pub(crate) fn argrep(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let (start, end) = (bound(args[2])?, bound(args[3])?);
    let mut search = Search::parse(&args[4..])?;
    let indexes = start.zip(end).map(|(start, end)| Span { start, end }.len());
    let weight = MATCHED * search.predicates.len();
    let work = Work::of(indexes.unwrap_or(u64::MAX), weight);
    reply(d, args[1], work, async move |array, out, pace| {
        let last = array.tree.last().unwrap_or(0);
        let [start, end] = [start, end].map(|bound| bound.unwrap_or(last));
        let (mut found, mut count) = (out.blank(), 0);
        for (index, value) in array.elements(Span { start, end }) {
            if !search.accepts(value, pace).await {
                continue;
            }
            if search.with_values {
                found.array(2);
                unsigned(&mut found, index);
                found.bulk(value);
            } else {
                unsigned(&mut found, index);
            }
            count += 1;
            if count == search.limit {
                break;
            }
            pace.spend(REPLIED).await;
        }
        out.array(count);
        out.append(found);
    })
}

/// `None` for the highest index of the array.
fn bound(word: &[u8]) -> Result<Option<u64>, CommandError> {
    match word {
        b"-" => Ok(Some(0)),
        b"+" => Ok(None),
        _ => index(word).map(Some),
    }
}

impl Search {
    fn parse(words: &[&[u8]]) -> Result<Search, CommandError> {
        let mut search = Search {
            predicates: Vec::new(),
            needs_all: false,
            ignores_case: false,
            with_values: false,
            limit: usize::MAX,
        };
        let (mut words, mut given) = (words.iter().copied(), Vec::new());
        while let Some(word) = words.next() {
            let mut value = || words.next().ok_or(CommandError::SYNTAX);
            match &word.to_ascii_lowercase()[..] {
                b"exact" => add(&mut given, Kind::Exact, value()?)?,
                b"match" => add(&mut given, Kind::Substring, value()?)?,
                b"glob" => add(&mut given, Kind::Glob, value()?)?,
                b"re" => add(&mut given, Kind::Regex, value()?)?,
                b"limit" => search.limit = words::limit(value()?)?,
                b"withvalues" => search.with_values = true,
                b"nocase" => search.ignores_case = true,
                b"and" => search.needs_all = true,
                b"or" => search.needs_all = false,
                _ => return Err(CommandError::SYNTAX),
            }
        }
        if given.is_empty() {
            return Err(CommandError::SYNTAX);
        }
        let (ignores_case, mut budget) = (search.ignores_case, regex::COMPILED_BYTES_MAX);
        for (kind, text) in given {
            search.predicates.push(match kind {
                Kind::Exact => Predicate::Exact(text.into()),
                Kind::Substring if ignores_case => {
                    Predicate::Substring(text.to_ascii_lowercase().into())
                }
                Kind::Substring => Predicate::Substring(text.into()),
                Kind::Glob => Predicate::Glob(text.into()),
                Kind::Regex => {
                    Predicate::Regex(Regex::new(text, ignores_case, &mut budget)?.into())
                }
            });
        }
        Ok(search)
    }

    async fn accepts(&mut self, value: &[u8], pace: &mut Pace) -> bool {
        for predicate in &mut self.predicates {
            let matches = predicate.matches(value, self.ignores_case);
            pace.spend(MATCHED * (1 + value.len() / BYTES_PER_UNIT))
                .await;
            if matches != self.needs_all {
                return matches;
            }
        }
        self.needs_all
    }
}

fn add<'a>(given: &mut Vec<(Kind, &'a [u8])>, kind: Kind, text: &'a [u8]) -> Outcome {
    if given.len() == PREDICATES_MAX {
        return Err(CommandError::fixed(
            "ERR too many predicates, maximum is 250",
        ));
    }
    if kind == Kind::Regex && text.len() > REGEX_BYTES_MAX {
        return Err(CommandError::fixed(
            "ERR regular expression is too long, maximum is 2048 bytes",
        ));
    }
    given.push((kind, text));
    Ok(())
}

impl Predicate {
    fn matches(&mut self, value: &[u8], ignores_case: bool) -> bool {
        match (self, ignores_case) {
            (Predicate::Exact(text), false) => **text == *value,
            (Predicate::Exact(text), true) => text.eq_ignore_ascii_case(value),
            (Predicate::Substring(text), false) => memmem::find(value, text).is_some(),
            (Predicate::Substring(text), true) => {
                memmem::find(&value.to_ascii_lowercase(), text).is_some()
            }
            (Predicate::Glob(pattern), _) => glob_match(pattern, value, ignores_case),
            (Predicate::Regex(regex), _) => regex.matches(value),
        }
    }
}
