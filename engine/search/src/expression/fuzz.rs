//! The fuzz target of expressions.

use super::{Expression, Value};

/// An expression on the first line. The other lines are the values of its properties.
pub(crate) fn evaluate(input: &[u8]) {
    let mut lines = input.split(|byte| *byte == b'\n');
    let parameter = |name: &[u8]| Some(Value::text(name));
    let Ok(expression) = Expression::parse(lines.next().unwrap_or_default(), &parameter) else {
        return;
    };
    let values: alloc::vec::Vec<_> = lines.map(Value::text).collect();
    let property = |at: usize| values.get(at).unwrap_or(&Value::Missing);
    if let Ok((value, _)) = expression.evaluate(property) {
        assert!(value.memory() <= input.len() + 64 + super::HANDLED_BYTES_MAX);
        assert_eq!(expression.evaluate(property).map(|it| it.0), Ok(value));
    }
}
