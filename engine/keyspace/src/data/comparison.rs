//! Conditions on the value of a string, and the commands that are about nothing else: DIGEST, DELEX and DELIFEQ.

use xxhash_rust::xxh3::xxh3_64;

use super::context::Data;
use super::error::{CommandError, Outcome};
use crate::store::Place;

/// How SET and DELEX compare the old value with an argument.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Comparison {
    /// IFDEQ and IFDNE: with its digest, else with the value itself.
    digest: bool,
    /// IFEQ and IFDEQ: they must be equal, else they must differ.
    equal: bool,
}

impl Comparison {
    /// The comparison that an option stands for.
    pub fn named(word: &[u8]) -> Option<Comparison> {
        let names = [
            ("ifeq", false, true),
            ("ifne", false, false),
            ("ifdeq", true, true),
            ("ifdne", true, false),
        ];
        names
            .into_iter()
            .find(|(name, ..)| word.eq_ignore_ascii_case(name.as_bytes()))
            .map(|(_, digest, equal)| Comparison { digest, equal })
    }

    /// Whether the string at `place` meets the condition. An absent one differs from every argument.
    ///
    /// # Errors
    /// The value is not a string, or the argument is not as long as a digest.
    pub(crate) fn holds(
        self,
        d: &mut Data<'_>,
        place: Option<Place>,
        arg: &[u8],
    ) -> Result<bool, CommandError> {
        let Some(place) = place else {
            return Ok(!self.equal);
        };
        let text = d.string(place)?;
        let equal = if self.digest {
            if arg.len() != DIGEST_LEN {
                return Err(CommandError::fixed(
                    "ERR must be exactly 16 hexadecimal characters",
                ));
            }
            digest_text(&text).eq_ignore_ascii_case(arg)
        } else {
            *text == *arg
        };
        d.stats.hits += 1;
        Ok(equal == self.equal)
    }
}

/// The length of a digest in hexadecimal digits.
const DIGEST_LEN: usize = 16;

/// The XXH3 hash of a string in hexadecimal digits, as DIGEST replies it.
pub(crate) fn digest_text(bytes: &[u8]) -> [u8; DIGEST_LEN] {
    let hash = xxh3_64(bytes);
    core::array::from_fn(|at| {
        let digit = (hash >> (60 - 4 * at)) & 15;
        b"0123456789abcdef"[digit as usize]
    })
}

/// `DIGEST key`. <https://redis.io/commands/digest/>
pub fn digest(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let key = d.first_key(args[1]);
    match d.lookup_read(key) {
        Some(place) => {
            let digest = digest_text(&d.string(place)?);
            d.out.bulk(&digest);
        }
        None => d.out.null(),
    }
    Ok(())
}

/// `DELEX key [IFEQ value|IFNE value|IFDEQ digest|IFDNE digest]`. <https://redis.io/commands/delex/>
pub fn delex(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let condition = match args {
        [_, _] => None,
        [_, _, name, arg] => Some((*name, *arg)),
        _ => {
            return Err(CommandError::wrong_arity("delex"));
        }
    };
    let key = d.first_key(args[1]);
    let found = match condition {
        Some(_) => d.lookup_read(key),
        None => d.lookup_write(key),
    };
    let Some(place) = found else {
        d.out.int(0);
        return Ok(());
    };
    if let Some((name, arg)) = condition {
        if d.string(place).is_err() {
            return Err(CommandError::fixed(
                "ERR Key should be of string type if conditions are specified",
            ));
        }
        let comparison = Comparison::named(name).ok_or(CommandError::fixed(
            "ERR Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE",
        ))?;
        if !comparison.holds(d, Some(place), arg)? {
            d.out.int(0);
            return Ok(());
        }
    }
    d.delete(key, place);
    d.keyspace.effects.instead(d.db, &[b"DEL", args[1]]);
    d.out.int(1);
    Ok(())
}

/// `DELIFEQ key value`. <https://valkey.io/commands/delifeq/>
pub fn delifeq(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let key = d.first_key(args[1]);
    let equal = match d.lookup_write(key) {
        Some(place) => (*d.string(place)? == *args[2]).then_some(place),
        None => None,
    };
    if let Some(place) = equal {
        d.delete(key, place);
        d.keyspace.effects.instead(d.db, &[b"DEL", args[1]]);
    }
    d.out.int(i64::from(equal.is_some()));
    Ok(())
}
