//! AROP. Numbers are C's `long double`, as in Redis.

use alloc::boxed::Box;
use alloc::vec::Vec;

use reprise_base::resp::Output;
use reprise_keyspace::data::context::Data;
use reprise_keyspace::data::error::{CommandError, Outcome};
use reprise_value::longdouble::LongDouble;
use reprise_value::number::parse_i64;

use crate::codec::as_float;
use crate::read::{Work, reply};
use crate::words;

/// Units of work to parse a number and add it.
const PARSED: usize = 10;

/// An operation, with its result so far.
enum Operation {
    Arithmetic(fn(LongDouble, LongDouble) -> LongDouble, Option<LongDouble>),
    Bitwise(fn(i64, i64) -> i64, Option<i64>),
    /// Counts all elements, or those that have this value.
    Count(Option<Box<[u8]>>, i64),
}

/// `AROP key start end SUM|MIN|MAX|AND|OR|XOR|MATCH value|USED`.
pub(crate) fn arop(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let span = words::span(args[2], args[3])?;
    let mut operation = Operation::parse(args[4], &args[5..])?;
    let is_count = matches!(operation, Operation::Count(..));
    let weight = if is_count { 1 } else { PARSED };
    let work = Work::of(span.len(), weight);
    reply(d, args[1], work, async move |array, out, pace| {
        for (_, value) in array.elements(span) {
            operation.add(value);
            pace.spend_on(weight, value).await;
        }
        operation.reply(out);
    })
}

impl Operation {
    fn parse(name: &[u8], rest: &[&[u8]]) -> Result<Operation, CommandError> {
        let operation = match (&name.to_ascii_lowercase()[..], rest) {
            (b"sum", _) => Operation::Arithmetic(|a, b| a + b, None),
            (b"min", _) => Operation::Arithmetic(|a, b| if b < a { b } else { a }, None),
            (b"max", _) => Operation::Arithmetic(|a, b| if b > a { b } else { a }, None),
            (b"and", _) => Operation::Bitwise(|a, b| a & b, None),
            (b"or", _) => Operation::Bitwise(|a, b| a | b, None),
            (b"xor", _) => Operation::Bitwise(|a, b| a ^ b, None),
            (b"used", _) => Operation::Count(None, 0),
            (b"match", &[value]) => return Ok(Operation::Count(Some(value.into()), 0)),
            (b"match", _) => {
                return Err(CommandError::fixed("ERR MATCH requires a value argument"));
            }
            _ => return Err(CommandError::fixed("ERR unknown operation")),
        };
        match rest {
            [] => Ok(operation),
            _ => Err(CommandError::wrong_arity("arop")),
        }
    }

    fn add(&mut self, value: &[u8]) {
        fn fold<T>(result: &mut Option<T>, next: Option<T>, combine: fn(T, T) -> T) {
            *result = result.take().into_iter().chain(next).reduce(combine);
        }
        match self {
            Operation::Arithmetic(combine, result) => fold(result, number(value), *combine),
            Operation::Bitwise(combine, result) => {
                fold(result, number(value).and_then(integer_part), *combine);
            }
            Operation::Count(wanted, count) => {
                *count += i64::from(wanted.as_deref().is_none_or(|wanted| wanted == value));
            }
        }
    }

    fn reply(self, out: &mut Output) {
        match self {
            Operation::Arithmetic(_, Some(number)) => {
                let mut text = Vec::new();
                number.write_significant(&mut text);
                out.bulk(&text);
            }
            Operation::Bitwise(_, Some(integer)) | Operation::Count(_, integer) => out.int(integer),
            Operation::Arithmetic(_, None) | Operation::Bitwise(_, None) => out.null(),
        }
    }
}

fn number(value: &[u8]) -> Option<LongDouble> {
    (parse_i64(value).map(LongDouble::from))
        .or_else(|| as_float(value).map(LongDouble::from_f64))
        .or_else(|| LongDouble::parse(value))
}

/// Rounds towards zero; `None` outside the range.
fn integer_part(number: LongDouble) -> Option<i64> {
    let range = LongDouble::from(i64::MIN)..=LongDouble::from(i64::MAX);
    match number {
        LongDouble::Finite {
            negative,
            mantissa,
            exponent,
        } if range.contains(&number) => {
            let magnitude = mantissa.unbounded_shr(exponent.unsigned_abs()) as i64;
            Some(if negative {
                magnitude.wrapping_neg()
            } else {
                magnitude
            })
        }
        _ => None,
    }
}
