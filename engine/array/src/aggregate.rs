//! AROP. Numbers are C's `long double`, as in Redis.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::cmp::Ordering;

use reprise_base::resp::Output;
use reprise_keyspace::data::context::Data;
use reprise_keyspace::data::error::{CommandError, Outcome};
use reprise_keyspace::data::pace::BYTES_PER_UNIT;
use reprise_value::longdouble::LongDouble;
use reprise_value::number::parse_i64;

use crate::codec::as_float;
use crate::leaf::Element;
use crate::read::{Work, reply};
use crate::words;

/// Units of work to parse a number and add it.
const PARSED: usize = 10;

/// An operation, with its result so far.
enum Operation {
    Sum(Option<Number>),
    /// Keeps the first of the numbers to which no other compares like this.
    Extreme(Ordering, Option<Number>),
    Bitwise(fn(i64, i64) -> i64, Option<i64>),
    /// Counts all elements, or those that have this value.
    Count(Option<Box<[u8]>>, i64),
}

/// A `long double`. It has every integer of 64 bits exactly, so those are computed with as they are.
#[derive(Clone, Copy)]
enum Number {
    Integer(i64),
    Other(LongDouble),
}

impl Number {
    #[inline]
    fn parse(value: &[u8]) -> Option<Number> {
        let other =
            || (as_float(value).map(LongDouble::from_f64)).or_else(|| LongDouble::parse(value));
        (parse_i64(value).map(Number::Integer)).or_else(|| other().map(Number::Other))
    }

    fn long_double(self) -> LongDouble {
        match self {
            Number::Integer(integer) => integer.into(),
            Number::Other(number) => number,
        }
    }

    #[inline]
    fn plus(self, other: Number) -> Number {
        if let (Number::Integer(a), Number::Integer(b)) = (self, other)
            && let Some(sum) = a.checked_add(b)
        {
            return Number::Integer(sum);
        }
        Number::Other(self.long_double() + other.long_double())
    }

    #[inline]
    fn compare(self, other: Number) -> Option<Ordering> {
        match (self, other) {
            (Number::Integer(a), Number::Integer(b)) => Some(a.cmp(&b)),
            _ => self.long_double().partial_cmp(&other.long_double()),
        }
    }

    /// Rounds towards zero; `None` outside the range.
    #[inline]
    fn integer_part(self) -> Option<i64> {
        match self {
            Number::Integer(integer) => Some(integer),
            Number::Other(number) => integer_part(number),
        }
    }
}

/// `AROP key start end SUM|MIN|MAX|AND|OR|XOR|MATCH value|USED`.
pub(crate) fn arop(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let span = words::span(args[2], args[3])?;
    let mut operation = Operation::parse(args[4], &args[5..])?;
    let is_count = matches!(operation, Operation::Count(..));
    let weight = if is_count { 1 } else { PARSED };
    let work = Work::of(span.len(), weight);
    reply(d, args[1], work, async move |array, out, pace| {
        let mut elements = array.elements(span);
        while let Some(units) = operation.add_some(&mut elements, weight, pace.left()) {
            pace.spend(units).await;
        }
        operation.reply(out);
    })
}

impl Operation {
    fn parse(name: &[u8], rest: &[&[u8]]) -> Result<Operation, CommandError> {
        let operation = match (&name.to_ascii_lowercase()[..], rest) {
            (b"sum", _) => Operation::Sum(None),
            (b"min", _) => Operation::Extreme(Ordering::Less, None),
            (b"max", _) => Operation::Extreme(Ordering::Greater, None),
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

    /// Adds elements for about `units` of work, and returns how many units that was; `None` if there are no more.
    fn add_some<'a>(
        &mut self,
        elements: &mut impl Iterator<Item = Element<'a>>,
        weight: usize,
        units: usize,
    ) -> Option<usize> {
        let mut spent = 0;
        while spent < units
            && let Some((_, value)) = elements.next()
        {
            self.add(value);
            spent += weight + value.len() / BYTES_PER_UNIT;
        }
        (spent > 0).then_some(spent)
    }

    #[inline(always)]
    fn add(&mut self, value: &[u8]) {
        #[inline]
        fn fold<T: Copy>(result: &mut Option<T>, next: Option<T>, combine: impl Fn(T, T) -> T) {
            if let Some(next) = next {
                *result = Some(result.map_or(next, |result| combine(result, next)));
            }
        }
        match self {
            Operation::Sum(result) => fold(result, Number::parse(value), Number::plus),
            Operation::Extreme(order, result) => fold(result, Number::parse(value), |a, b| {
                if b.compare(a) == Some(*order) { b } else { a }
            }),
            Operation::Bitwise(combine, result) => {
                fold(
                    result,
                    Number::parse(value).and_then(Number::integer_part),
                    *combine,
                );
            }
            Operation::Count(wanted, count) => {
                *count += i64::from(wanted.as_deref().is_none_or(|wanted| wanted == value));
            }
        }
    }

    fn reply(self, out: &mut Output) {
        match self {
            Operation::Sum(Some(number)) | Operation::Extreme(_, Some(number)) => {
                let mut text = Vec::new();
                number.long_double().write_significant(&mut text);
                out.bulk(&text);
            }
            Operation::Bitwise(_, Some(integer)) | Operation::Count(_, integer) => out.int(integer),
            Operation::Sum(None) | Operation::Extreme(_, None) | Operation::Bitwise(_, None) => {
                out.null()
            }
        }
    }
}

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
