//! The format for pipes: the bytes of a reply, without types or quotes.

use super::join;
use crate::resp::Value;

/// Appends a reply, with `delimiter` between its elements at every depth.
pub(crate) fn write(out: &mut Vec<u8>, reply: &Value, delimiter: &[u8]) {
    match reply {
        Value::Null => {}
        Value::Error(text) => {
            out.extend(text);
            out.push(b'\n');
        }
        Value::Integer(number) => out.extend(number.to_string().bytes()),
        Value::Boolean(truth) => out.extend(format!("({truth})").bytes()),
        Value::Simple(bytes)
        | Value::Bulk(bytes)
        | Value::Double(bytes)
        | Value::BigNumber(bytes)
        | Value::Verbatim(bytes) => out.extend(bytes),
        Value::Array(items) | Value::Set(items) | Value::Push(items) => {
            join(out, items, delimiter, |out, item| {
                write(out, item, delimiter)
            });
        }
        Value::Map(items) => join(out, items.chunks(2), delimiter, |out, pair| {
            join(out, pair, b" ", |out, item| write(out, item, delimiter));
        }),
    }
}
