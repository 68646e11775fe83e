//! The format for terminals: types in parentheses, quoted strings, and numbered elements that are indented by depth.

use super::join;
use crate::cli::quoting::quote;
use crate::resp::Value;

/// Appends a reply and a line end. Its lines after the first are indented by `indent` columns.
pub(crate) fn write(out: &mut Vec<u8>, reply: &Value, indent: usize) {
    write_value(out, reply, indent);
    out.push(b'\n');
}

/// The line for a push that invalidates cached keys; `None` for other replies.
pub(crate) fn invalidation(push: &Value) -> Option<Vec<u8>> {
    let [Value::Bulk(kind), Value::Array(keys)] = push.items()? else {
        return None;
    };
    (kind == b"invalidate").then(|| {
        let mut out = b"-> invalidate: ".to_vec();
        join(&mut out, keys, b", ", |out, key| {
            out.extend([b"'", key.bytes().unwrap_or_default(), b"'"].concat());
        });
        out.push(b'\n');
        out
    })
}

fn write_value(out: &mut Vec<u8>, reply: &Value, indent: usize) {
    match reply {
        Value::Null => out.extend(b"(nil)"),
        Value::Error(text) => out.extend([b"(error) ", &text[..]].concat()),
        Value::Integer(number) => out.extend(format!("(integer) {number}").bytes()),
        Value::Double(digits) => out.extend([b"(double) ", &digits[..]].concat()),
        Value::BigNumber(digits) => out.extend([b"(big number) ", &digits[..]].concat()),
        Value::Boolean(truth) => out.extend(format!("({truth})").bytes()),
        Value::Simple(text) | Value::Verbatim(text) => out.extend(text),
        Value::Bulk(bytes) => out.extend(quote(bytes).as_bytes()),
        Value::Array(items) => write_entries(out, items.chunks(1), ("array", ')'), indent),
        Value::Push(items) => write_entries(out, items.chunks(1), ("push", ')'), indent),
        Value::Set(items) => write_entries(out, items.chunks(1), ("set", '~'), indent),
        Value::Map(items) => write_entries(out, items.chunks(2), ("hash", '#'), indent),
    }
}

/// An entry is an element, or a key and its value. `mark` follows its number.
fn write_entries<'a>(
    out: &mut Vec<u8>,
    entries: impl ExactSizeIterator<Item = &'a [Value]>,
    (kind, mark): (&str, char),
    indent: usize,
) {
    if entries.len() == 0 {
        return out.extend(format!("(empty {kind})").bytes());
    }
    let digits = entries.len().to_string().len();
    let inner = indent + digits + 2;
    let numbered = (1_usize..).zip(entries);
    join(out, numbered, &new_line(indent), |out, (number, entry)| {
        out.extend(format!("{number:digits$}{mark} ").bytes());
        write_value(out, &entry[0], inner);
        if let Some(value) = entry.get(1) {
            out.extend(b" => ");
            if has_several_lines(value) {
                out.extend(new_line(inner));
            }
            write_value(out, value, inner);
        }
    });
}

fn new_line(indent: usize) -> Vec<u8> {
    [b"\n".to_vec(), b" ".repeat(indent)].concat()
}

fn has_several_lines(value: &Value) -> bool {
    match (value, value.items().unwrap_or_default()) {
        (_, []) => false,
        (Value::Map(_), [_, only]) | (_, [only]) => has_several_lines(only),
        _ => true,
    }
}
