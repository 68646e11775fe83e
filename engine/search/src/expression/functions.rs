//! The functions of expressions.

use alloc::format;
use alloc::vec::Vec;
use core::ops::RangeInclusive;

use memchr::memmem::Finder;
use reprise_keyspace::data::error::{CommandError, Outcome};
use reprise_keyspace::data::pace::BYTES_PER_UNIT;
use reprise_value::geohash::{self, Position};
use reprise_value::number::parse_f64;

use Type::{Any, Number, Text};

use super::{Handled, Value, time};
use crate::text::lower_case;
use crate::words::quoting;

/// `matched_terms()` gives at most this many terms.
pub(crate) const MATCHED_TERMS_MAX: usize = 100;

#[derive(Debug)]
pub(crate) struct Function {
    pub name: &'static str,
    arguments: RangeInclusive<usize>,
    /// What its first arguments have to be.
    types: &'static [Type],
    body: Body,
}

#[derive(Debug)]
enum Type {
    Any,
    Number,
    Text,
}

/// A result of `None` stands for null.
#[derive(Debug)]
enum Body {
    Number(fn(f64) -> f64),
    /// A function of a Unix time.
    Time(fn(f64) -> Option<f64>),
    /// Takes constant time.
    Choice(fn(&[Value]) -> Option<Value>),
    /// Takes time in proportion to its arguments.
    Linear(fn(&[Value]) -> Option<Value>),
    /// Counts what it does beyond that.
    Counting(fn(&[Value], &mut Handled) -> Result<Option<Value>, CommandError>),
}

const fn function(name: &'static str, arguments: RangeInclusive<usize>, body: Body) -> Function {
    Function {
        name,
        arguments,
        types: &[],
        body,
    }
}

static FUNCTIONS: [Function; 32] = [
    function("abs", 1..=1, Body::Number(libm::fabs)),
    function("case", 3..=3, Body::Choice(case)),
    function("ceil", 1..=1, Body::Number(libm::ceil)),
    function("contains", 2..=2, Body::Counting(contains)).taking(&[Text, Text]),
    function("day", 1..=1, Body::Time(time::start_of::<86_400>)),
    function("dayofmonth", 1..=1, Body::Time(time::day_of_month)),
    function("dayofweek", 1..=1, Body::Time(time::day_of_week)),
    function("dayofyear", 1..=1, Body::Time(time::day_of_year)),
    function("exists", 1..=1, Body::Choice(exists)),
    function("exp", 1..=1, Body::Number(libm::exp)),
    function("floor", 1..=1, Body::Number(libm::floor)),
    function("format", 1..=usize::MAX, Body::Counting(format)).taking(&[Text]),
    function("geodistance", 2..=4, Body::Linear(geodistance)),
    function("hour", 1..=1, Body::Time(time::start_of::<3600>)),
    function("log", 1..=1, Body::Number(libm::log)),
    function("log2", 1..=1, Body::Number(libm::log2)),
    function("lower", 1..=1, Body::Linear(lower)),
    function("matched_terms", 0..=1, Body::Linear(matched_terms)),
    function("minute", 1..=1, Body::Time(time::start_of::<60>)),
    function("month", 1..=1, Body::Time(time::start_of_month)),
    function("monthofyear", 1..=1, Body::Time(time::month_of_year)),
    function("parsetime", 1..=2, Body::Linear(time::parse)).taking(&[Text, Text]),
    function("split", 1..=3, Body::Counting(split)).taking(&[Text, Text, Text]),
    function("sqrt", 1..=1, Body::Number(libm::sqrt)),
    function("startswith", 2..=2, Body::Linear(starts_with)).taking(&[Text, Text]),
    function("strlen", 1..=1, Body::Choice(strlen)).taking(&[Text]),
    function("substr", 3..=3, Body::Linear(substr)).taking(&[Text, Number, Number]),
    function("timefmt", 1..=2, Body::Linear(time::format)).taking(&[Any, Text]),
    function("to_number", 1..=1, Body::Counting(to_number)),
    function("to_str", 1..=1, Body::Linear(to_text)),
    function("upper", 1..=1, Body::Linear(upper)),
    function("year", 1..=1, Body::Time(time::year)),
];

impl Function {
    const fn taking(self, types: &'static [Type]) -> Function {
        Function { types, ..self }
    }

    fn check_types(&self, args: &[Value]) -> Outcome {
        for (at, argument) in self.types.iter().zip(args).enumerate() {
            let expected = match argument {
                (Any, _) | (Number, Value::Number(_)) | (Text, Value::Text(_)) => continue,
                (Number, _) => "number",
                (Text, _) => "string",
            };
            return Err(CommandError::text(format!(
                "SEARCH_PARSE_ARGS Invalid type for argument {at} in function '{}'. Expected a {expected}",
                self.name
            )));
        }
        Ok(())
    }

    pub(crate) fn named(name: &[u8]) -> Option<&'static Function> {
        (FUNCTIONS.iter()).find(|it| it.name.as_bytes().eq_ignore_ascii_case(name))
    }

    pub(crate) fn check_count(&self, count: usize) -> Outcome {
        let expected = match self.arguments.clone().into_inner() {
            _ if self.arguments.contains(&count) => return Ok(()),
            (least, usize::MAX) => format!("at least {least}"),
            (least, most) if least == most => format!("{least}"),
            (least, most) => format!("between {least} and {most}"),
        };
        Err(CommandError::text(format!(
            "SEARCH_EXPR Function '{}' expects {expected} arguments, but got {count}",
            self.name
        )))
    }

    pub(super) fn call(
        &self,
        args: &[Value],
        handled: &mut Handled,
    ) -> Result<Value, CommandError> {
        if self.name != "exists" && args.iter().any(Value::is_missing) {
            return Ok(Value::Missing);
        }
        self.check_types(args)?;
        if let Body::Linear(_) | Body::Counting(_) = self.body {
            args.iter().try_for_each(|arg| handled.add(arg.memory()))?;
        }
        Ok(match self.body {
            Body::Number(compute) => args[0].to_number().map_or(f64::NAN, compute).into(),
            Body::Time(compute) => args[0]
                .to_number()
                .filter(|it| *it >= 0.0)
                .and_then(compute)
                .into(),
            Body::Choice(compute) => compute(args).into(),
            Body::Linear(compute) => {
                let value = Value::from(compute(args));
                handled.add(value.memory())?;
                value
            }
            Body::Counting(compute) => compute(args, handled)?.into(),
        })
    }
}

/// It gets only the value that was chosen: the other is not computed.
fn case(args: &[Value]) -> Option<Value> {
    args.first().cloned()
}

fn to_number(args: &[Value], _: &mut Handled) -> Result<Option<Value>, CommandError> {
    let text = || args[0].to_text().unwrap_or_default();
    let refusal = || {
        quoting(
            "SEARCH_PARSE_ARGS to_number: cannot convert string '",
            &text(),
            "'",
        )
    };
    Ok(Some(args[0].to_number().ok_or_else(refusal)?.into()))
}

fn exists(args: &[Value]) -> Option<Value> {
    Some((!args[0].is_null()).into())
}

fn strlen(args: &[Value]) -> Option<Value> {
    Some((args[0].to_text()?.len() as f64).into())
}

fn to_text(args: &[Value]) -> Option<Value> {
    Some(Value::text(&args[0].to_text()?))
}

fn lower(args: &[Value]) -> Option<Value> {
    let Value::Text(text) = &args[0] else {
        return None;
    };
    Some(Value::text(&lower_case(text)))
}

fn upper(args: &[Value]) -> Option<Value> {
    let Value::Text(text) = &args[0] else {
        return None;
    };
    Some(match str::from_utf8(text) {
        Ok(text) => Value::text(text.to_uppercase().as_bytes()),
        Err(_) => Value::text(&text.to_ascii_uppercase()),
    })
}

fn starts_with(args: &[Value]) -> Option<Value> {
    Some(args[0].to_text()?.starts_with(&args[1].to_text()?).into())
}

/// A negative offset counts from the end; a count of -1 reaches the end, -2 the byte before it, and so on.
fn substr(args: &[Value]) -> Option<Value> {
    let text = args[0].to_text()?;
    let (offset, count) = (args[1].to_number()? as i64, args[2].to_number()? as i64);
    let len = text.len() as i64;
    let start = (if offset < 0 { len + offset } else { offset }).clamp(0, len);
    let end = match count {
        ..0 => len + count + 1,
        _ => start.saturating_add(count),
    };
    Some(Value::text(
        &text[start as usize..end.clamp(start, len) as usize],
    ))
}

/// The number of occurrences, which may overlap.
fn contains(args: &[Value], handled: &mut Handled) -> Result<Option<Value>, CommandError> {
    let Some((text, part)) = args[0].to_text().zip(args[1].to_text()) else {
        return Ok(None);
    };
    if part.is_empty() {
        return Ok(Some((text.len() as f64 + 1.0).into()));
    }
    let (finder, mut rest, mut count) = (Finder::new(&part), &text[..], 0.0);
    while let Some(at) = finder.find(rest) {
        handled.add(part.len() + BYTES_PER_UNIT)?;
        (rest, count) = (&rest[at + 1..], count + 1.0);
    }
    Ok(Some(count.into()))
}

fn format(args: &[Value], handled: &mut Handled) -> Result<Option<Value>, CommandError> {
    let Some(pattern) = args[0].to_text() else {
        return Ok(None);
    };
    let (mut bytes, mut values, mut text) = (pattern.iter(), args[1..].iter(), Vec::new());
    while let Some(&byte) = bytes.next() {
        match (byte == b'%').then(|| bytes.next()) {
            None | Some(Some(b'%')) => text.push(byte),
            Some(Some(b's')) => {
                let value = values.next().ok_or(CommandError::fixed(
                    "SEARCH_PARSE_ARGS Not enough arguments for format",
                ))?;
                text.extend_from_slice(value.to_text().as_deref().unwrap_or(b"(null)"));
            }
            Some(Some(_)) => {
                return Err(CommandError::fixed(
                    "SEARCH_PARSE_ARGS Unknown format specifier passed",
                ));
            }
            Some(None) => return Err(CommandError::fixed("SEARCH_PARSE_ARGS Bad format string!")),
        }
    }
    handled.add(text.len())?;
    Ok(Some(Value::text(&text)))
}

/// Splits at any byte of the second argument, strips those of the third, and leaves out what is empty.
fn split(args: &[Value], handled: &mut Handled) -> Result<Option<Value>, CommandError> {
    let set = |at: usize, default: u8| {
        let mut set = [false; 256];
        match args.get(at) {
            Some(bytes) => {
                (bytes.to_text()?.iter()).for_each(|byte| set[usize::from(*byte)] = true)
            }
            None => set[usize::from(default)] = true,
        }
        Some(set)
    };
    let (Some(text), Some(separators), Some(stripped)) =
        (args[0].to_text(), set(1, b','), set(2, b' '))
    else {
        return Ok(None);
    };
    let (is_kept, mut items) = (|byte: &u8| !stripped[usize::from(*byte)], Vec::new());
    for piece in text.split(|byte| separators[usize::from(*byte)]) {
        if let Some((first, last)) = piece
            .iter()
            .position(is_kept)
            .zip(piece.iter().rposition(is_kept))
        {
            handled.add(piece.len() + 2 * BYTES_PER_UNIT)?;
            items.push(Value::text(&piece[first..=last]));
        }
    }
    Ok(Some(Value::list(items)))
}

/// The last argument is the list of all.
fn matched_terms(args: &[Value]) -> Option<Value> {
    let (all, limit) = args
        .split_last()
        .filter(|(all, _)| all.truth() == Some(true))?;
    let limit = limit
        .first()
        .and_then(Value::to_number)
        .filter(|n| *n >= 1.0);
    let limit = limit.map_or(MATCHED_TERMS_MAX, |n| MATCHED_TERMS_MAX.min(n as usize));
    Some(Value::list(
        all.items().iter().take(limit).cloned().collect(),
    ))
}

/// In metres, to a centimetre. Each place is a text `lon,lat`, or two numbers.
fn geodistance(args: &[Value]) -> Option<Value> {
    let first_len = match args.len() {
        2 => 1,
        3 if place(&args[..1]).is_some() => 1,
        _ => 2,
    };
    let (from, to) = args.split_at(first_len);
    let metres =
        (place(from).zip(place(to))).map_or(f64::NAN, |(from, to)| geohash::distance(from, to));
    Some((libm::round(metres * 100.0) / 100.0).into())
}

fn place(args: &[Value]) -> Option<Position> {
    let (longitude, latitude) = match args {
        [Value::Text(text)] => {
            let (first, second) = text.split_at(text.iter().position(|byte| b", ".contains(byte))?);
            (parse_f64(first)?, parse_f64(second[1..].trim_ascii())?)
        }
        [longitude, latitude] => (longitude.to_number()?, latitude.to_number()?),
        _ => return None,
    };
    (longitude.abs() <= 180.0 && latitude.abs() <= 90.0).then_some(Position {
        longitude,
        latitude,
    })
}
