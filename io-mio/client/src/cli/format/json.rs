//! `--json` and `--quoted-json`. As with redis-cli, the output is not always valid JSON: an error is `error:"…"`, and
//! bytes that are not UTF-8 are passed on.

use super::join;
use crate::cli::quoting::quote;
use crate::resp::Value;

/// Appends a reply. With `quoted`, its strings contain the escapes of redis-cli.
pub(crate) fn write(out: &mut Vec<u8>, reply: &Value, quoted: bool) {
    match reply {
        Value::Null => out.extend(b"null"),
        Value::Error(text) => {
            out.extend(b"error:");
            write_string(out, text, quoted);
        }
        Value::Integer(number) => out.extend(number.to_string().bytes()),
        Value::Boolean(truth) => out.extend(truth.to_string().bytes()),
        Value::Double(digits) | Value::BigNumber(digits) => out.extend(digits),
        Value::Simple(bytes) | Value::Bulk(bytes) | Value::Verbatim(bytes) => {
            write_string(out, bytes, quoted);
        }
        Value::Array(items) | Value::Set(items) | Value::Push(items) => {
            out.push(b'[');
            join(out, items, b",", |out, item| write(out, item, quoted));
            out.push(b']');
        }
        Value::Map(items) => {
            out.push(b'{');
            join(out, items.as_chunks::<2>().0.iter(), b",", |out, pair| {
                write_key(out, &pair[0], quoted);
                out.push(b':');
                write(out, &pair[1], quoted);
            });
            out.push(b'}');
        }
    }
}

/// A key that is no string gets quotes around it.
fn write_key(out: &mut Vec<u8>, key: &Value, quoted: bool) {
    let quote: &[u8] = match key {
        Value::Simple(_) | Value::Error(_) | Value::Bulk(_) | Value::Verbatim(_) => b"",
        _ => b"\"",
    };
    out.extend(quote);
    write(out, key, quoted);
    out.extend(quote);
}

fn write_string(out: &mut Vec<u8>, bytes: &[u8], quoted: bool) {
    if quoted {
        return out.extend(quote(bytes).replace('\\', r"\\").as_bytes());
    }
    out.push(b'"');
    for &byte in bytes {
        match byte {
            b'"' | b'\\' => out.extend([b'\\', byte]),
            b'\n' => out.extend(br"\n"),
            b'\r' => out.extend(br"\r"),
            b'\t' => out.extend(br"\t"),
            0x08 => out.extend(br"\b"),
            0x0c => out.extend(br"\f"),
            ..b' ' => out.extend(format!("\\u{byte:04x}").bytes()),
            _ => out.push(byte),
        }
    }
    out.push(b'"');
}
