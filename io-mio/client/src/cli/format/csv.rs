//! `--csv`: the elements of a reply at every depth, separated by commas. Strings have the quotes of redis-cli.

use super::join;
use crate::cli::quoting::quote;
use crate::resp::Value;

/// Appends a reply.
pub(crate) fn write(out: &mut Vec<u8>, reply: &Value) {
    match reply {
        Value::Null => out.extend(b"NULL"),
        Value::Error(text) => out.extend(format!("ERROR,{}", quote(text)).bytes()),
        Value::Integer(number) => out.extend(number.to_string().bytes()),
        Value::Boolean(truth) => out.extend(truth.to_string().bytes()),
        Value::Double(digits) | Value::BigNumber(digits) => out.extend(digits),
        Value::Simple(bytes) | Value::Bulk(bytes) | Value::Verbatim(bytes) => {
            out.extend(quote(bytes).as_bytes());
        }
        Value::Array(items) | Value::Map(items) | Value::Set(items) | Value::Push(items) => {
            join(out, items, b",", write);
        }
    }
}
