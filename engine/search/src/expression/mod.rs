//! The expressions of APPLY and FILTER, and of an index's FILTER.
//!
//! An expression is a list of operations on a stack, so only its parser recurses. An operation on values that do not
//! suit it is an error. One on a missing value gives a missing value, which is neither true nor false, like null in SQL.

mod functions;
pub(crate) mod fuzz;
mod parse;
#[cfg(test)]
mod tests;
mod time;
mod value;

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::cmp::Ordering;
use core::ops::Deref;

use reprise_keyspace::data::allowance::NO_MEMORY;
use reprise_keyspace::data::error::{CommandError, Outcome};
use reprise_keyspace::data::pace::BYTES_PER_UNIT;
use smallvec::SmallVec;

use functions::Function;
pub(crate) use functions::MATCHED_TERMS_MAX;
pub(crate) use value::{Value, exact_number_text, number_text};

/// The property that holds the name of a document's key.
pub(crate) const KEY: &[u8] = b"__key";

/// The property from which `matched_terms()` takes its list.
pub(crate) const MATCHED_TERMS: &[u8] = b"matched_terms()";

/// An expression may read and write this many bytes for one row.
const HANDLED_BYTES_MAX: usize = 64 << 20;

const TOO_MUCH_TEXT: CommandError = CommandError::fixed(
    "SEARCH_LIMIT_OVER The expression handles more than 64 MB of text for one row",
);

/// Finds the value of `$name`.
pub(crate) type Parameters<'a> = &'a dyn Fn(&[u8]) -> Option<Value>;

/// A parsed expression.
#[derive(Clone, Debug, Default)]
pub(crate) struct Expression {
    operations: Vec<Operation>,
    properties: Vec<Box<[u8]>>,
    /// A condition on a missing value is false.
    is_two_valued: bool,
}

#[derive(Clone, Debug)]
enum Operation {
    Constant(Value),
    /// An index into `properties`.
    Property(usize),
    Negate,
    Not,
    Binary(Operator),
    /// A call, with the number of its arguments.
    Call(&'static Function, usize),
    /// Skips to an operation if the left operand of `&&` or `||` has the truth that settles it.
    Settle(bool, usize),
    /// Takes the condition of `case`, and skips to an operation unless it is true.
    SkipUnless(usize),
    Skip(usize),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Operator {
    Or,
    And,
    Equal,
    Unequal,
    Less,
    LessOrEqual,
    Greater,
    GreaterOrEqual,
    Add,
    Subtract,
    Multiply,
    Divide,
    Remainder,
    Power,
}

/// Counts the bytes that one evaluation handles.
struct Handled {
    bytes: usize,
    /// The bytes that the evaluation's memory allows.
    allowed: usize,
}

impl Handled {
    fn add(&mut self, bytes: usize) -> Result<(), CommandError> {
        self.bytes = self.bytes.saturating_add(bytes);
        match self.bytes {
            all if all > self.allowed => Err(NO_MEMORY),
            ..=HANDLED_BYTES_MAX => Ok(()),
            _ => Err(TOO_MUCH_TEXT),
        }
    }
}

impl Expression {
    /// The names of the properties that it reads, each once.
    pub(crate) fn properties(&self) -> &[Box<[u8]>] {
        &self.properties
    }

    /// The expression's value, and the units of work that were done. `property` gets an index into
    /// [`Expression::properties`].
    pub(crate) fn evaluate<'v>(
        &self,
        property: impl Fn(usize) -> &'v Value,
    ) -> Result<(Value, usize), CommandError> {
        self.evaluate_within(usize::MAX, property)
    }

    /// Like `evaluate`, within about `memory` bytes.
    pub(crate) fn evaluate_within<'v>(
        &self,
        memory: usize,
        property: impl Fn(usize) -> &'v Value,
    ) -> Result<(Value, usize), CommandError> {
        const PARSED: &str = "the parser has put the operands first";
        let mut stack = SmallVec::<Value, 8>::new();
        // A text is built in a buffer, and then copied.
        let mut handled = Handled {
            bytes: 0,
            allowed: memory / 2,
        };
        let settled = |truth: Value| match self.is_two_valued && truth.is_missing() {
            true => false.into(),
            false => truth,
        };
        let mut next = 0;
        while let Some(operation) = self.operations.get(next) {
            next += 1;
            let value = match operation {
                Operation::Constant(value) => value.clone(),
                Operation::Property(at) => property(*at).clone(),
                Operation::Negate => {
                    Operator::Multiply.apply(&stack.pop().expect(PARSED), &(-1.0).into())?
                }
                Operation::Not => {
                    Value::or_missing(settled(stack.pop().expect(PARSED)).truth().map(|is| !is))
                }
                Operation::Binary(operator) => {
                    let (right, left) = (stack.pop().expect(PARSED), stack.pop().expect(PARSED));
                    handled.add(left.memory().min(right.memory()))?;
                    let value = operator.apply(&left, &right)?;
                    if operator.is_comparison() {
                        settled(value)
                    } else {
                        value
                    }
                }
                Operation::Settle(truth, end) => match stack.pop().expect(PARSED) {
                    left if left.truth() != Some(*truth) => settled(left),
                    _ => {
                        next = *end;
                        (*truth).into()
                    }
                },
                Operation::SkipUnless(other) => {
                    if stack.pop().expect(PARSED).truth() != Some(true) {
                        next = *other;
                    }
                    continue;
                }
                Operation::Skip(end) => {
                    next = *end;
                    continue;
                }
                Operation::Call(function, count) => {
                    let first = stack.len() - count;
                    let value = function.call(&stack[first..], &mut handled)?;
                    stack.truncate(first);
                    value
                }
            };
            stack.push(value);
        }
        let units = self.operations.len() + handled.bytes / BYTES_PER_UNIT;
        Ok((stack.pop().expect(PARSED), units))
    }
}

impl Operator {
    fn is_comparison(self) -> bool {
        use Operator::{Equal, Greater, GreaterOrEqual, Less, LessOrEqual, Unequal};
        matches!(
            self,
            Equal | Unequal | Less | LessOrEqual | Greater | GreaterOrEqual
        )
    }

    fn apply(self, left: &Value, right: &Value) -> Result<Value, CommandError> {
        const NO_NUMBER: CommandError =
            CommandError::fixed("SEARCH_NUMERIC_VALUE_INVALID Invalid numeric value");
        let is_equal = || compare(left, right) == Ok(Some(Ordering::Equal));
        let order =
            |holds: fn(Ordering) -> bool| Ok(compare(left, right)?.is_some_and(holds).into());
        let arithmetic = |compute: fn(f64, f64) -> f64| {
            let (a, b) = left.to_number().zip(right.to_number()).ok_or(NO_NUMBER)?;
            Ok(compute(a, b).into())
        };
        // One operand with the decisive truth settles it.
        let logic = |decisive: bool| match (left.truth(), right.truth()) {
            (a, b) if a == Some(decisive) || b == Some(decisive) => Ok(decisive.into()),
            (a, b) => Ok(Value::or_missing(a.and(b))),
        };
        let has_null = matches!(left, Value::Null) || matches!(right, Value::Null);
        let has_missing = left.is_missing() || right.is_missing();
        match self {
            Operator::Or => logic(true),
            Operator::And => logic(false),
            Operator::Equal if has_null || !has_missing => Ok(is_equal().into()),
            Operator::Unequal if has_null || !has_missing => Ok((!is_equal()).into()),
            Operator::Equal | Operator::Unequal => Ok(Value::Missing),
            _ if has_missing => Ok(Value::Missing),
            Operator::Less => order(Ordering::is_lt),
            Operator::LessOrEqual => order(Ordering::is_le),
            Operator::Greater => order(Ordering::is_gt),
            Operator::GreaterOrEqual => order(Ordering::is_ge),
            Operator::Add => arithmetic(|a, b| a + b),
            Operator::Subtract => arithmetic(|a, b| a - b),
            Operator::Multiply => arithmetic(|a, b| a * b),
            Operator::Divide => arithmetic(|a, b| a / b),
            Operator::Remainder => arithmetic(libm::fmod),
            Operator::Power => arithmetic(libm::pow),
        }
    }
}

/// Null is below all else. A text beside a number has to be one.
fn compare(left: &Value, right: &Value) -> Result<Option<Ordering>, CommandError> {
    match (left, right) {
        _ if left.is_null() || right.is_null() => Ok(Some(right.is_null().cmp(&left.is_null()))),
        (Value::List(_), Value::List(_)) | (Value::Text(_), Value::Text(_)) => {
            Ok(Some(left.cmp(right)))
        }
        _ => match left.to_number().zip(right.to_number()) {
            Some((a, b)) => Ok(a.partial_cmp(&b)),
            None => Err(CommandError::fixed("Error converting string")),
        },
    }
}

/// The FILTER of an index: which of the keys with its prefixes it covers.
#[derive(Clone, Debug)]
pub(crate) struct KeyFilter {
    text: Box<[u8]>,
    expression: Expression,
    /// See [`KeyFilter::check`].
    mistake: Outcome,
}

/// A filter dereferences to its text.
impl Deref for KeyFilter {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        &self.text
    }
}

impl KeyFilter {
    pub(crate) fn parse(text: &[u8]) -> Result<KeyFilter, CommandError> {
        let (mut expression, mistake) = Expression::parse_leniently(text, &|_| None)?;
        expression.is_two_valued = true;
        Ok(KeyFilter {
            text: text.into(),
            expression,
            mistake,
        })
    }

    /// Refuses chained comparisons, which only the files of earlier releases may have.
    pub(crate) fn check(&self) -> Outcome {
        self.mistake.clone()
    }

    /// Whether the filter is true for a key, whose fields `field` finds by name.
    pub(crate) fn accepts(&self, key: &[u8], field: &dyn Fn(&[u8]) -> Value) -> bool {
        let values = Vec::from_iter(self.expression.properties.iter().map(|name| match &**name {
            KEY => Value::text(key),
            name => field(name),
        }));
        let outcome = self.expression.evaluate(|at| &values[at]);
        outcome.is_ok_and(|(value, _)| value.truth() == Some(true))
    }
}
