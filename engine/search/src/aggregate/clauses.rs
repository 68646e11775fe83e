//! The steps of FT.AGGREGATE and FT.HYBRID as the client has written them. They become a plan when the query and its
//! parameters are known, which may come after them.

use alloc::vec::Vec;

use reprise_keyspace::data::error::{CommandError, Outcome};
use reprise_keyspace::data::options::is;

use crate::words::{Words, bad_arguments, quoting};

const CLAUSES_MAX: usize = 256;

/// The most words in a list, and the most properties that an aggregation may use.
pub(crate) const PROPERTIES_MAX: usize = 4096;

pub(crate) const TOO_MANY_PROPERTIES: CommandError =
    CommandError::fixed("SEARCH_LIMIT_OVER The aggregation has more than 4096 properties");

pub(crate) const OFFSET_WITHOUT_COUNT: CommandError =
    CommandError::fixed("SEARCH_LIMIT_OVER The `offset` of the LIMIT must be 0 when `num` is 0");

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
            load(words, false)?
        } else if words.take("APPLY") {
            let expression = words.value("APPLY")?;
            let name = alias(words)?.unwrap_or(expression);
            Clause::Apply { expression, name }
        } else if words.take("FILTER") {
            Clause::Filter(words.value("FILTER")?)
        } else if words.take("GROUPBY") {
            group_by(words)?
        } else if words.take("SORTBY") {
            let order = prefixed_order(words)?;
            let most = words.take("MAX").then(|| words.count("MAX")).transpose()?;
            match most.filter(|most| *most > 0) {
                None if order.is_empty() => return Ok(true),
                Some(count) if order.is_empty() => Clause::Limit { offset: 0, count },
                most => Clause::SortBy(order, most),
            }
        } else if words.take("LIMIT") {
            let (offset, count) = (words.count("LIMIT")?, words.count("LIMIT")?);
            if count == 0 && offset > 0 {
                return Err(OFFSET_WITHOUT_COUNT);
            }
            Clause::Limit { offset, count }
        } else {
            return Ok(false);
        };
        self.add(clause).map(|()| true)
    }

    pub(crate) fn add(&mut self, clause: Clause<'a>) -> Outcome {
        if self.0.len() == CLAUSES_MAX {
            return Err(CommandError::fixed(
                "SEARCH_LIMIT_OVER The aggregation has more than 256 steps",
            ));
        }
        let is_sort = |it: &Clause<'_>| matches!(it, Clause::SortBy(..));
        let mut ungrouped =
            (self.0.iter().rev()).take_while(|it| !matches!(it, Clause::GroupBy(..)));
        if is_sort(&clause) && ungrouped.any(is_sort) {
            return Err(CommandError::fixed(
                "SEARCH_PARSE_ARGS Multiple SORTBY steps are not allowed. Sort multiple fields in a single step",
            ));
        }
        // For Redis these are one step, in any order, and the last number counts.
        match (self.0.last_mut(), &clause) {
            (Some(last @ Clause::Limit { .. }), Clause::Limit { .. }) => *last = clause,
            (Some(Clause::Limit { count, .. }), Clause::SortBy(_, most)) => {
                *count = most.unwrap_or(*count);
                self.0.insert(self.0.len() - 1, clause);
            }
            _ => self.0.push(clause),
        }
        Ok(())
    }
}

/// The name of a property, whose `@` may be left out.
pub(crate) fn property(word: &[u8]) -> &[u8] {
    word.strip_prefix(b"@").unwrap_or(word)
}

/// Refuses a name that is neither a property with its `@` nor a path.
pub(crate) fn check_prefix(word: &[u8], option: &str) -> Outcome {
    const MISSING: &str = "SEARCH_PARSE_ARGS Missing prefix: name requires '@' prefix, JSON path require '$' prefix, got: ";
    match word {
        [b'@' | b'$', ..] => Ok(()),
        _ => Err(quoting(MISSING, word, &[" in ", option].concat())),
    }
}

/// What follows SORTBY.
pub(crate) fn prefixed_order<'a>(words: &mut Words<'a>) -> Result<Vec<Sorted<'a>>, CommandError> {
    let list = list(words, "SORTBY")?;
    let mut names = list.iter().filter(|it| !is(it, "ASC") && !is(it, "DESC"));
    names.try_for_each(|name| check_prefix(name, "SORTBY"))?;
    order(list)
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

pub(crate) fn load<'a>(
    words: &mut Words<'a>,
    needs_prefixes: bool,
) -> Result<Clause<'a>, CommandError> {
    if words.take("*") {
        return Ok(Clause::LoadAll);
    }
    let (mut list, mut fields) = (Words(list(words, "LOAD")?), Vec::new());
    while let Some(word) = list.next() {
        if needs_prefixes {
            check_prefix(word, "LOAD")?;
        }
        let identifier = property(word);
        fields.push((identifier, alias(&mut list)?.unwrap_or(identifier)));
    }
    Ok(Clause::Load(fields))
}

fn group_by<'a>(words: &mut Words<'a>) -> Result<Clause<'a>, CommandError> {
    let (properties, mut reducers) = (list(words, "GROUPBY")?, Vec::new());
    if let Some(bare) = properties.iter().find(|it| !it.starts_with(b"@")) {
        return Err(quoting(
            "SEARCH_PARSE_ARGS Bad arguments for GROUPBY: Unknown property `",
            bare,
            "`. It needs an @",
        ));
    }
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
