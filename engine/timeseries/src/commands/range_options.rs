//! Parses what the commands on ranges and the queries ask for.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::ops::RangeInclusive;

use reprise_keyspace::data::error::CommandError;
use reprise_keyspace::data::options::{is, wrong_arity};
use reprise_value::number::{parse_f64, parse_i64};

use super::words::{Words, error, parse_time};
use crate::aggregator::Aggregator;
use crate::buckets::Buckets;
use crate::filter::Filter;
use crate::range::{Aggregation, Range};

const AGGREGATORS_MAX: usize = 16;
const SELECTED_LABELS_MAX: usize = 50;

/// The keywords that end the list of `SELECTED_LABELS`.
const AFTER_LABELS: &str = "WITHLABELS AGGREGATION LIMIT GROUPBY REDUCE FILTER FILTER_BY_VALUE FILTER_BY_TS COUNT EXCLUDEEMPTY";

/// A command that finds its series by their labels.
#[derive(Debug)]
pub(crate) struct Query {
    pub filter: Filter,
    pub shown: Shown,
    pub labels: ShownLabels,
    /// Whether the open buckets of rules count as samples.
    pub latest: bool,
    /// Whether a series is left out if its range has no rows.
    pub excludes_empty: bool,
}

/// What a query shows of each series.
#[derive(Debug)]
pub(crate) enum Shown {
    Key,
    /// The names of its labels, or the value of this label. Each is replied once for all series.
    Labels(Option<Box<[u8]>>),
    LastSample,
    Range(Range),
    /// The series with the same value of a label are reduced to one.
    Groups(Range, Box<[u8]>, Aggregator),
}

#[derive(Debug)]
pub(crate) enum ShownLabels {
    None,
    All,
    Selected(Vec<Box<[u8]>>),
}

impl Query {
    /// From the words of `TS.QUERYINDEX`, `TS.QUERYLABELS`, `TS.MGET`, `TS.MRANGE` or `TS.MREVRANGE`, which has its arity.
    pub(crate) fn parse(args: &[&[u8]]) -> Result<Query, CommandError> {
        let plain = |(filter, shown)| Query {
            filter,
            shown,
            labels: ShownLabels::None,
            latest: false,
            excludes_empty: false,
        };
        if is(args[0], "TS.QUERYINDEX") {
            return Ok(plain((Filter::parse(&args[1..])?, Shown::Key)));
        }
        if is(args[0], "TS.QUERYLABELS") {
            return parse_label_query(args).map(plain);
        }
        let is_mget = is(args[0], "TS.MGET");
        let mut words = Words::new(args, if is_mget { 1 } else { 3 });
        let mut filter = words.after("FILTER");
        words.options = &words.options[..words.position("FILTER").unwrap_or(words.options.len())];
        let mut excludes_empty = words.has("EXCLUDEEMPTY");
        if let Some([others @ .., last]) = filter.filter(|_| !is_mget)
            && is(last, "EXCLUDEEMPTY")
        {
            (filter, excludes_empty) = (Some(others), true);
        }
        let (labels, (filter, shown)) = if is_mget {
            let filter = filter.ok_or_else(|| wrong_arity(args))?;
            (
                parse_labels(words)?,
                (Filter::parse(filter)?, Shown::LastSample),
            )
        } else {
            let range = parse_range([args[1], args[2]], words, is(args[0], "TS.MREVRANGE"))?;
            let options = filter.ok_or(error!("missing FILTER argument"))?;
            let labels = parse_labels(words)?;
            if words.has("GROUPBY") {
                return Err(error!("GROUPBY should always come after filter"));
            }
            (labels, parse_grouping(Words { options, ..words }, range)?)
        };
        if excludes_empty && matches!(shown, Shown::Groups(..)) {
            return Err(error!("EXCLUDEEMPTY is not allowed with GROUPBY"));
        }
        Ok(Query {
            filter,
            shown,
            labels,
            latest: words.has("LATEST"),
            excludes_empty,
        })
    }
}

/// `TS.QUERYLABELS <LABELS | VALUES label> [FILTER filter …]`.
fn parse_label_query(args: &[&[u8]]) -> Result<(Filter, Shown), CommandError> {
    let (label, rest) = match &args[1..] {
        [word, rest @ ..] if is(word, "LABELS") => (None, rest),
        [word, label, rest @ ..] if is(word, "VALUES") => (Some(Box::from(*label)), rest),
        [word] if is(word, "VALUES") => return Err(wrong_arity(args)),
        _ => return Err(error!("unknown subtype, must be one of LABELS|VALUES")),
    };
    let filter = match rest {
        [] => Filter::default(),
        [word, ..] if !is(word, "FILTER") => {
            return Err(error!("unknown argument, expected FILTER"));
        }
        [_] => return Err(error!("FILTER given with no filter expressions")),
        [_, filter @ ..] => Filter::parse(filter)?,
    };
    Ok((filter, Shown::Labels(label)))
}

/// The words behind `FILTER`.
fn parse_grouping(words: Words<'_>, range: Range) -> Result<(Filter, Shown), CommandError> {
    let groupby = words.position("GROUPBY").unwrap_or(words.options.len());
    let (filter, grouping) = words.options.split_at(groupby);
    if filter.is_empty() {
        return Err(error!("missing labels for filter argument"));
    }
    let filter = Filter::parse(filter)?;
    let (label, reducer) = match *grouping {
        [] => return Ok((filter, Shown::Range(range))),
        [_, label, word, reducer] if is(word, "REDUCE") => (label, Aggregator::named(reducer)),
        _ => return Err(wrong_arity(words.args)),
    };
    let needs_order =
        |it: &Aggregator| matches!(it, Aggregator::First | Aggregator::Last | Aggregator::Twa);
    let reducer = reducer
        .filter(|it| !needs_order(it))
        .ok_or(error!("Invalid reducer type"))?;
    if (range.aggregation.as_ref()).is_some_and(|it| it.aggregators.len() > 1) {
        return Err(error!(
            "GROUPBY is not allowed when multiple aggregators are specified"
        ));
    }
    Ok((filter, Shown::Groups(range, label.into(), reducer)))
}

fn parse_labels(words: Words<'_>) -> Result<ShownLabels, CommandError> {
    let rest = match (words.has("WITHLABELS"), words.after("SELECTED_LABELS")) {
        (false, None) => return Ok(ShownLabels::None),
        (true, None) => return Ok(ShownLabels::All),
        (true, Some(_)) => {
            return Err(error!(
                "cannot accept WITHLABELS and SELECT_LABELS together"
            ));
        }
        (false, Some(rest)) => rest,
    };
    let is_label = |word: &&&[u8]| !AFTER_LABELS.split(' ').any(|keyword| is(word, keyword));
    match &rest[..rest.iter().take_while(is_label).count()] {
        [] => Err(error!("SELECT_LABELS should have at least 1 parameter")),
        names if names.len() > SELECTED_LABELS_MAX => {
            Err(error!("reached max size for SELECT_LABELS"))
        }
        names => Ok(ShownLabels::Selected(
            names.iter().map(|name| (*name).into()).collect(),
        )),
    }
}

pub(crate) fn parse_times(from: &[u8], to: &[u8]) -> Result<(u64, u64), CommandError> {
    let from = if from == b"-" {
        Some(0)
    } else {
        parse_time(from)
    };
    let to = if to == b"+" {
        Some(i64::MAX as u64)
    } else {
        parse_time(to)
    };
    Ok((
        from.ok_or(error!("wrong fromTimestamp"))?,
        to.ok_or(error!("wrong toTimestamp"))?,
    ))
}

pub(crate) fn parse_range(
    ends: [&[u8]; 2],
    words: Words<'_>,
    reverse: bool,
) -> Result<Range, CommandError> {
    let (from, to) = parse_times(ends[0], ends[1])?;
    let (count, mut aggregation) = (parse_count(words)?, parse_aggregation(words)?);
    if let Some(word) = words.value("ALIGN")? {
        let alignment = match word {
            _ if word == b"-" || is(word, "start") => (ends[0] != b"-").then_some(from).ok_or(
                error!("start alignment can only be used with explicit start timestamp"),
            ),
            _ if word == b"+" || is(word, "end") => (ends[1] != b"+").then_some(to).ok_or(error!(
                "end alignment can only be used with explicit end timestamp"
            )),
            _ => Ok(parse_time(word).ok_or(error!("unknown ALIGN parameter"))?),
        };
        let aligned = aggregation
            .as_mut()
            .ok_or(error!("ALIGN parameter can only be used with AGGREGATION"))?;
        aligned.buckets.alignment = alignment?;
    }
    Ok(Range {
        from,
        to,
        reverse,
        count,
        aggregation,
        values: words
            .after("FILTER_BY_VALUE")
            .map(parse_values)
            .transpose()?,
        times: words
            .after("FILTER_BY_TS")
            .map(parse_listed_times)
            .transpose()?,
    })
}

fn parse_count(words: Words<'_>) -> Result<usize, CommandError> {
    let all = words.options;
    let is_aggregator = |at: usize| at > 0 && is(all[at - 1], "AGGREGATION");
    let Some(at) = (0..all.len()).find(|&at| is(all[at], "COUNT") && !is_aggregator(at)) else {
        return Ok(usize::MAX);
    };
    let word = all.get(at + 1).ok_or(error!("COUNT argument is missing"))?;
    match parse_i64(word).ok_or(error!("Couldn't parse COUNT"))? {
        count @ 1.. => Ok(count.try_into().unwrap_or(usize::MAX)),
        _ => Err(error!("Invalid COUNT value")),
    }
}

/// The two words behind `AGGREGATION`: the aggregators, and the duration of a bucket.
pub(crate) fn parse_aggregators(words: &[&[u8]]) -> Result<(Vec<Aggregator>, u64), CommandError> {
    let parsed = words
        .first_chunk()
        .and_then(|[names, duration]| Some((*names, parse_i64(duration)?)));
    let (names, duration) = parsed.ok_or(error!("Couldn't parse AGGREGATION"))?;
    let aggregators = parse_aggregator_list(names)?;
    match duration {
        1.. => Ok((aggregators, duration as u64)),
        _ => Err(error!("bucketDuration must be greater than zero")),
    }
}

/// Names with commas between them.
pub(crate) fn parse_aggregator_list(names: &[u8]) -> Result<Vec<Aggregator>, CommandError> {
    let mut aggregators = Vec::new();
    for name in names.split(|&byte| byte == b',') {
        if name.is_empty() && !names.is_empty() {
            return Err(error!("Empty aggregation type in list"));
        }
        if aggregators.len() == AGGREGATORS_MAX {
            return Err(error!("Too many aggregation types"));
        }
        aggregators.push(Aggregator::named(name).ok_or(error!("Unknown aggregation type"))?);
    }
    Ok(aggregators)
}

fn parse_aggregation(words: Words<'_>) -> Result<Option<Aggregation>, CommandError> {
    let Some(at) = words.position("AGGREGATION") else {
        return Ok(None);
    };
    let (aggregators, duration) = parse_aggregators(&words.options[at + 1..])?;
    let is_misplaced = |keyword, places: [usize; 2]| {
        (words.position(keyword)).is_some_and(|found| !places.map(|it| at + it).contains(&found))
    };
    if is_misplaced("EMPTY", [3, 5]) {
        return Err(error!(
            "EMPTY flag should be the 3rd or 5th flag after AGGREGATION flag"
        ));
    }
    if is_misplaced("BUCKETTIMESTAMP", [3, 4]) {
        return Err(error!(
            "BUCKETTIMESTAMP flag should be the 3rd or 4th flag after AGGREGATION flag"
        ));
    }
    let offset = match words.value("BUCKETTIMESTAMP")?.unwrap_or(b"-") {
        word if word == b"-" || is(word, "start") => 0,
        word if word == b"~" || is(word, "mid") => duration / 2,
        word if word == b"+" || is(word, "end") => duration,
        _ => return Err(error!("unknown BUCKETTIMESTAMP parameter")),
    };
    Ok(Some(Aggregation {
        aggregators,
        buckets: Buckets {
            duration,
            alignment: 0,
        },
        offset,
        shows_empty: words.has("EMPTY"),
    }))
}

fn parse_values(words: &[&[u8]]) -> Result<RangeInclusive<f64>, CommandError> {
    let missing = error!("FILTER_BY_VALUE one or more arguments are missing");
    let [min, max] = words.first_chunk().ok_or(missing)?;
    let min = parse_f64(min).ok_or(error!("Couldn't parse MIN"))?;
    Ok(min..=parse_f64(max).ok_or(error!("Couldn't parse MAX"))?)
}

fn parse_listed_times(words: &[&[u8]]) -> Result<Box<[u64]>, CommandError> {
    let mut times = Vec::from_iter(words.iter().map_while(|word| parse_time(word)));
    times.sort_unstable();
    match times.is_empty() {
        true => Err(error!("FILTER_BY_TS one or more arguments are missing")),
        false => Ok(times.into()),
    }
}
