//! Says which keys of two dumps differ, and how.

use crate::probe::DumpedKey;
use std::collections::BTreeMap;

const MAX_LINES: usize = 20;

/// A line for each key that differs, each after a line break. `places` say where the dumps are from, as in "on n0".
pub(crate) fn describe(dumps: [&[DumpedKey]; 2], places: [&str; 2]) -> String {
    let mut pairs: BTreeMap<_, [Option<&DumpedKey>; 2]> = BTreeMap::new();
    for (side, dump) in dumps.into_iter().enumerate() {
        for key in dump {
            pairs.entry((key.db, &key.key)).or_default()[side] = Some(key);
        }
    }
    pairs.retain(|_, [first, second]| first != second);
    let [here, there] = places;
    let expiry = |key: &DumpedKey| {
        key.expires_ms
            .map_or("never".into(), |ms| format!("at {ms} ms"))
    };
    let mut text = format!("{} of the keys", pairs.len());
    for ((db, key), pair) in pairs.iter().take(MAX_LINES) {
        let how = match pair {
            [Some(first), Some(second)] => {
                let value = (first.digest != second.digest).then(|| "has another value".into());
                let deadline = (first.expires_ms != second.expires_ms).then(|| {
                    format!(
                        "expires {} {here}, {} {there}",
                        expiry(first),
                        expiry(second)
                    )
                });
                value
                    .into_iter()
                    .chain(deadline)
                    .collect::<Vec<String>>()
                    .join(", and ")
            }
            [Some(only), None] => format!("exists only {here}, and expires {}", expiry(only)),
            [None, Some(only)] => format!("exists only {there}, and expires {}", expiry(only)),
            [None, None] => continue,
        };
        text += &format!("\n  {} in database {db} {how}", key.escape_ascii());
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(name: &str, digest: u8, expires_ms: Option<u64>) -> DumpedKey {
        DumpedKey {
            db: 0,
            key: name.into(),
            digest: [digest; 20],
            expires_ms,
        }
    }

    #[test]
    fn each_difference_is_named() {
        let first = [
            key("a", 1, None),
            key("b", 1, None),
            key("c", 1, Some(5)),
            key("d", 1, None),
        ];
        let second = [
            key("a", 1, None),
            key("b", 2, None),
            key("c", 1, None),
            key("e", 1, Some(7)),
        ];
        let expected = [
            "4 of the keys",
            "b in database 0 has another value",
            "c in database 0 expires at 5 ms on n0, never on n1",
            "d in database 0 exists only on n0, and expires never",
            "e in database 0 exists only on n1, and expires at 7 ms",
        ];
        assert_eq!(
            describe([&first, &second], ["on n0", "on n1"]),
            expected.join("\n  ")
        );
    }
}
