//! The steps of FT.AGGREGATE and FT.HYBRID as the client has written them. They become a plan when the query and its
//! parameters are known, which may come after them.

use alloc::vec::Vec;

use reprise_keyspace::data::error::CommandError;
use reprise_keyspace::data::options::is;

use crate::words::{Words, bad_arguments};

const CLAUSES_MAX: usize = 256;

/// The most words in a list, and the most properties that an aggregation may use.
pub(crate) const PROPERTIES_MAX: usize = 4096;

pub(crate) const TOO_MANY_PROPERTIES: CommandError =
    CommandError::fixed("The aggregation has more than 4096 properties");

pub(crate) enum Clause<'a> {
    /// Identifiers, each with the name that it gets.
    Load(Vec<(&'a [u8], &'a [u8])>),
    LoadAll,
    Apply {
        expression: &'a [u8],
        name: &'a [u8],
    },
    Filter(&'a [u8]),
    GroupBy(&'a [&'a [u8]], Vec<Reduce<'a>>),
    /// SORTBY, with its MAX.
    SortBy(Vec<Sorted<'a>>, Option<usize>),
    Limit {
        offset: usize,
        count: usize,
    },
}

pub(crate) struct Reduce<'a> {
    pub function: &'a [u8],
    pub args: &'a [&'a [u8]],
    pub name: Option<&'a [u8]>,
}

/// A property, and whether it is sorted in descending order.
pub(crate) type Sorted<'a> = (&'a [u8], bool);

#[derive(Default)]
pub(crate) struct Clauses<'a>(pub Vec<Clause<'a>>);

impl<'a> Clauses<'a> {
    /// Reads a step, if one is next.
    pub(crate) fn take_option(&mut self, words: &mut Words<'a>) -> Result<bool, CommandError> {
        let clause = if words.take("LOAD") {
            load(words)?
        } else if words.take("APPLY") {
            let expression = words.value("APPLY")?;
            let name = alias(words)?.unwrap_or(expression);
            Clause::Apply { expression, name }
        } else if words.take("FILTER") {
            Clause::Filter(words.value("FILTER")?)
        } else if words.take("GROUPBY") {
            group_by(words)?
        } else if words.take("SORTBY") {
            let order = order(list(words, "SORTBY")?)?;
            let most = words.take("MAX").then(|| words.count("MAX")).transpose()?;
            Clause::SortBy(order, most.filter(|most| *most > 0))
        } else if words.take("LIMIT") {
            let (offset, count) = (words.count("LIMIT")?, words.count("LIMIT")?);
            Clause::Limit { offset, count }
        } else {
            return Ok(false);
        };
        if self.0.len() == CLAUSES_MAX {
            return Err(CommandError::fixed(
                "The aggregation has more than 256 steps",
            ));
        }
        // For Redis the two are one step, whichever is first.
        let is_swapped = matches!(
            (self.0.last(), &clause),
            (Some(Clause::Limit { .. }), Clause::SortBy(..))
        );
        self.0
            .insert(self.0.len() - usize::from(is_swapped), clause);
        Ok(true)
    }
}

/// The name of a property, whose `@` may be left out.
pub(crate) fn property(word: &[u8]) -> &[u8] {
    word.strip_prefix(b"@").unwrap_or(word)
}

pub(crate) fn list<'a>(
    words: &mut Words<'a>,
    option: &str,
) -> Result<&'a [&'a [u8]], CommandError> {
    (Some(words.list(option)?).filter(|list| list.len() <= PROPERTIES_MAX))
        .ok_or(TOO_MANY_PROPERTIES)
}

/// Properties, each of which ASC or DESC may follow.
pub(crate) fn order<'a>(list: &'a [&'a [u8]]) -> Result<Vec<Sorted<'a>>, CommandError> {
    let (words, mut order) = (&mut Words(list), Vec::new());
    while let Some(word) = words.next() {
        if is(word, "ASC") || is(word, "DESC") {
            return Err(bad_arguments(
                "SORTBY",
                "A direction has to follow a property",
            ));
        }
        order.push((property(word), !words.take("ASC") && words.take("DESC")));
    }
    Ok(order)
}

fn alias<'a>(words: &mut Words<'a>) -> Result<Option<&'a [u8]>, CommandError> {
    words.take("AS").then(|| words.value("AS")).transpose()
}

fn load<'a>(words: &mut Words<'a>) -> Result<Clause<'a>, CommandError> {
    if words.take("*") {
        return Ok(Clause::LoadAll);
    }
    let (mut list, mut fields) = (Words(list(words, "LOAD")?), Vec::new());
    while let Some(identifier) = list.next().map(property) {
        fields.push((identifier, alias(&mut list)?.unwrap_or(identifier)));
    }
    Ok(Clause::Load(fields))
}

fn group_by<'a>(words: &mut Words<'a>) -> Result<Clause<'a>, CommandError> {
    let (properties, mut reducers) = (list(words, "GROUPBY")?, Vec::new());
    while words.take("REDUCE") {
        if reducers.len() == PROPERTIES_MAX {
            return Err(TOO_MANY_PROPERTIES);
        }
        reducers.push(Reduce {
            function: words.value("REDUCE")?,
            args: list(words, "REDUCE")?,
            name: alias(words)?,
        });
    }
    Ok(Clause::GroupBy(properties, reducers))
}
