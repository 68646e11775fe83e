//! The expressions of APPLY and FILTER, and of an index's FILTER.
//!
//! An expression is a list of operations on a stack, so only its parser recurses. An operation on values that do not
//! suit it gives null, and null is neither true nor false, as in SQL.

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
use reprise_keyspace::data::error::CommandError;
use reprise_keyspace::data::pace::BYTES_PER_UNIT;
use smallvec::SmallVec;

use functions::Function;
pub(crate) use functions::MATCHED_TERMS_MAX;
pub(crate) use value::{Value, number_text};

/// The property that holds the name of a document's key.
pub(crate) const KEY: &[u8] = b"__key";

/// The property from which `matched_terms()` takes its list.
pub(crate) const MATCHED_TERMS: &[u8] = b"matched_terms()";

/// An expression may read and write this many bytes for one row.
const HANDLED_BYTES_MAX: usize = 64 << 20;

const TOO_MUCH_TEXT: CommandError =
    CommandError::fixed("The expression handles more than 64 MB of text for one row");

/// Finds the value of `$name`.
pub(crate) type Parameters<'a> = &'a dyn Fn(&[u8]) -> Option<Value>;

/// A parsed expression.
#[derive(Clone, Debug, Default)]
pub(crate) struct Expression {
    operations: Vec<Operation>,
    properties: Vec<Box<[u8]>>,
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
    /// `==` and `!=` beside the word `NULL`.
    Is,
    IsNot,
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
        for operation in &self.operations {
            let value = match operation {
                Operation::Constant(value) => value.clone(),
                Operation::Property(at) => property(*at).clone(),
                Operation::Negate => stack.pop().expect(PARSED).to_number().map(|n| -n).into(),
                Operation::Not => stack.pop().expect(PARSED).truth().map(|is| !is).into(),
                Operation::Binary(operator) => {
                    let (right, left) = (stack.pop().expect(PARSED), stack.pop().expect(PARSED));
                    handled.add(left.memory().min(right.memory()))?;
                    operator.apply(&left, &right)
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
    fn apply(self, left: &Value, right: &Value) -> Value {
        let order = |holds: fn(Ordering) -> bool| compare(left, right).map(holds).into();
        let arithmetic = |compute: fn(f64, f64) -> f64| {
            let numbers = left.to_number().zip(right.to_number());
            numbers.map(|(a, b)| compute(a, b)).into()
        };
        // One operand with the decisive truth settles it.
        let logic = |decisive: bool| match (left.truth(), right.truth()) {
            (a, b) if a == Some(decisive) || b == Some(decisive) => decisive.into(),
            (a, b) => a.and(b).into(),
        };
        match self {
            Operator::Or => logic(true),
            Operator::And => logic(false),
            Operator::Equal => order(Ordering::is_eq),
            Operator::Unequal => order(Ordering::is_ne),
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
            Operator::Is => (left == right).into(),
            Operator::IsNot => (left != right).into(),
        }
    }
}

/// A number and a text are compared as numbers if the text is one, and otherwise as texts.
fn compare(left: &Value, right: &Value) -> Option<Ordering> {
    match (left, right) {
        (Value::Null, _) | (_, Value::Null) => None,
        (Value::List(_), _) | (_, Value::List(_)) | (Value::Text(_), Value::Text(_)) => {
            Some(left.cmp(right))
        }
        _ => match left.to_number().zip(right.to_number()) {
            Some((a, b)) => a.partial_cmp(&b),
            None => Some(left.to_text().cmp(&right.to_text())),
        },
    }
}

/// The FILTER of an index: which of the keys with its prefixes it covers.
#[derive(Clone, Debug)]
pub(crate) struct KeyFilter {
    text: Box<[u8]>,
    expression: Expression,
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
        let expression = Expression::parse(text, &|_| None)?;
        Ok(KeyFilter {
            text: text.into(),
            expression,
        })
    }

    /// Whether the filter is true for a key, whose fields `field` finds by name.
    pub(crate) fn accepts(&self, key: &[u8], field: &dyn Fn(&[u8]) -> Option<Vec<u8>>) -> bool {
        let values = Vec::from_iter(self.expression.properties.iter().map(|name| match &**name {
            KEY => Value::text(key),
            name => field(name).map(|text| Value::text(&text)).into(),
        }));
        let outcome = self.expression.evaluate(|at| &values[at]);
        outcome.is_ok_and(|(value, _)| value.truth() == Some(true))
    }
}
