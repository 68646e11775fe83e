//! Whether two nodes have the same value under a key.
//!
//! The values are read with ordinary commands. `DEBUG DIGEST-VALUE` is switched off on most servers, and the bytes of
//! `DUMP` depend on the encoding and on the order in a hash table.

use crate::cluster::failure::Outcome;
use crate::cluster::link::{Link, REPLY_TIMEOUT};
use crate::resp::Value;

/// The version and the checksum at the end of a dump.
const DUMP_TRAILER_BYTES: usize = 10;

/// What two nodes have under one name.
pub(crate) enum Copies {
    Equal,
    Different,
    NotBoth,
}

#[derive(PartialEq, Eq)]
struct Content {
    kind: String,
    /// Only whether: each move shifts the time a little.
    expires: bool,
    elements: Vec<Vec<u8>>,
}

pub(crate) fn copies(source: &Link, target: &Link, key: &[u8]) -> Outcome<Copies> {
    let Some(original) = content(source, key)? else {
        return Ok(Copies::NotBoth);
    };
    Ok(match content(target, key)? {
        None => Copies::NotBoth,
        Some(copy) if copy == original => Copies::Equal,
        Some(_) => Copies::Different,
    })
}

/// A command on a key of a slot that the node may be importing.
pub(crate) fn ask(link: &Link, args: &[&[u8]]) -> Outcome<Value> {
    link.exchange(Some(REPLY_TIMEOUT), |connection| {
        connection.query(&["ASKING"])?;
        connection.query(args)
    })
}

fn content(link: &Link, key: &[u8]) -> Outcome<Option<Content>> {
    match read(link, key) {
        // This is the answer of a node that is migrating the slot and does not have the key.
        Err(failure) if failure.says("ASK ") => Ok(None),
        other => other,
    }
}

fn read(link: &Link, key: &[u8]) -> Outcome<Option<Content>> {
    let kind = ask(link, &[b"TYPE", key])?.text();
    let kind = kind.ok_or_else(|| link.odd_reply("TYPE"))?;
    let command: &[&[u8]] = match &*kind {
        "none" => return Ok(None),
        "string" => &[b"GET", key],
        "list" => &[b"LRANGE", key, b"0", b"-1"],
        "set" => &[b"SMEMBERS", key],
        "hash" => &[b"HGETALL", key],
        "zset" => &[b"ZRANGE", key, b"0", b"-1", b"WITHSCORES"],
        _ => &[b"DUMP", key],
    };
    let elements = match ask(link, command)? {
        Value::Null => return Ok(None),
        Value::Bulk(bytes) => vec![bytes],
        other => link.as_strings(&other, "a read of a key")?,
    };
    Ok(Some(Content {
        expires: ask(link, &[b"PTTL", key])?.integer() != Some(-1),
        elements: normalised(&kind, elements),
        kind,
    }))
}

/// Removes what differs between servers that have the same value.
fn normalised(kind: &str, mut elements: Vec<Vec<u8>>) -> Vec<Vec<u8>> {
    match kind {
        "string" | "list" => {}
        "set" => elements.sort_unstable(),
        "hash" => {
            let mut pairs: Vec<&[Vec<u8>]> = elements.chunks(2).collect();
            pairs.sort_unstable();
            return pairs.concat();
        }
        "zset" => {
            for score in elements.iter_mut().skip(1).step_by(2) {
                if let Ok(number) = String::from_utf8_lossy(score).parse::<f64>() {
                    *score = number.to_string().into();
                }
            }
        }
        _ => {
            for dump in &mut elements {
                dump.truncate(dump.len().saturating_sub(DUMP_TRAILER_BYTES));
            }
        }
    }
    elements
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_differences_of_form_are_removed() {
        for (kind, one, other, are_equal) in [
            ("set", "a b", "b a", true),
            ("list", "a b", "b a", false),
            ("hash", "f 1 g 2", "g 2 f 1", true),
            ("hash", "f 1 g 2", "f 2 g 1", false),
            ("zset", "a 0.1", "a 0.10000000000000001", true),
            ("zset", "1.0 5", "1 5", false),
            ("stream", "x0123456789", "x9876543210", true),
            ("stream", "x0123456789", "y0123456789", false),
        ] {
            let form = |text: &str| normalised(kind, text.split(' ').map(Vec::from).collect());
            assert_eq!(form(one) == form(other), are_equal, "{kind} {one}");
        }
    }
}
