//! Commands that add to numbers in strings: INCR and its relatives.

use alloc::vec::Vec;

use super::context::Data;
use super::error::{CommandError, Outcome};
use super::string::integer;
use super::string_options::{TimeUnit, parse_deadline};
use crate::config::NotifyEvents;
use crate::store::{Deadline, Key, Place, Value, ValueRef};
use crate::value::longdouble::LongDouble;
use crate::value::number::{ItoaBuffer, parse_i64};

/// The integer at a place, or 0 if there is no key.
fn old_integer(d: &Data<'_>, found: Option<Place>) -> Result<i64, CommandError> {
    match found {
        Some(place) => match d.value(place) {
            ValueRef::Int(n) => Ok(n),
            _ => integer(&d.string(place)?),
        },
        None => Ok(0),
    }
}

/// The floating-point number at a place, or 0 if there is no key.
fn old_float(d: &Data<'_>, found: Option<Place>) -> Result<LongDouble, CommandError> {
    match found {
        Some(place) => match d.value(place) {
            ValueRef::Int(n) => Ok(n.into()),
            _ => LongDouble::parse(&d.string(place)?).ok_or(CommandError::NOT_FLOAT),
        },
        None => Ok(0.into()),
    }
}

/// Stores a new value, and publishes the event of the change. A new key has no deadline that could be kept.
#[inline]
fn store(
    d: &mut Data<'_>,
    key: Key<'_>,
    found: Option<Place>,
    value: Value<'_>,
    deadline: Deadline,
    event: &'static str,
) {
    if found.is_none() {
        d.notify_if_new(d.db, key);
    }
    let access = d.access_at(found);
    let deadline = match (found, deadline) {
        // (On a replica, an expired key may be hidden here.)
        (None, Deadline::Keep) => Deadline::Clear,
        _ => deadline,
    };
    d.set((key, found), value, deadline, access);
    d.notify(NotifyEvents::STRING, event, key.bytes);
}

fn increment_by(d: &mut Data<'_>, args: &[&[u8]], by: i64) -> Outcome {
    let key = d.first_key(args[1]);
    let found = d.lookup_no_stats(key);
    let old = old_integer(d, found)?;
    let new = old.checked_add(by).ok_or(CommandError::fixed(
        "ERR increment or decrement would overflow",
    ))?;
    store(d, key, found, Value::Int(new), Deadline::Keep, "incrby");
    d.out.int(new);
    Ok(())
}

/// `INCR key`. <https://redis.io/commands/incr/>
pub fn incr(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    increment_by(d, args, 1)
}

/// `DECR key`. <https://redis.io/commands/decr/>
pub fn decr(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    increment_by(d, args, -1)
}

/// `INCRBY key increment`. <https://redis.io/commands/incrby/>
pub fn incrby(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    increment_by(d, args, integer(args[2])?)
}

/// `DECRBY key decrement`. <https://redis.io/commands/decrby/>
pub fn decrby(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let by = integer(args[2])?
        .checked_neg()
        .ok_or(CommandError::fixed("ERR decrement would overflow"))?;
    increment_by(d, args, by)
}

/// `INCRBYFLOAT key increment`. <https://redis.io/commands/incrbyfloat/>
pub fn incrbyfloat(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let key = d.first_key(args[1]);
    let found = d.lookup_no_stats(key);
    let old = old_float(d, found)?;
    let by = LongDouble::parse(args[2]).ok_or(CommandError::NOT_FLOAT)?;
    let new = old + by;
    if !new.is_finite() {
        return Err(CommandError::fixed(
            "ERR increment would produce NaN or Infinity",
        ));
    }
    let text = human(new);
    // As in Redis, the result is stored as a string even if it is an integer.
    let value = Value::Bytes(&text);
    store(d, key, found, value, Deadline::Keep, "incrbyfloat");
    d.keyspace
        .effects
        .instead(d.db, &[b"SET", args[1], &text, b"KEEPTTL"]);
    d.out.bulk(&text);
    Ok(())
}

fn human(number: LongDouble) -> Vec<u8> {
    let mut text = Vec::new();
    number.write_human(&mut text);
    text
}

/// The arguments of INCREX, not parsed yet.
#[derive(Default)]
struct Words<'a> {
    by_int: Option<i64>,
    by_float: Option<LongDouble>,
    lower: Option<&'a [u8]>,
    upper: Option<&'a [u8]>,
    saturate: bool,
    time: Option<(TimeUnit, &'a [u8])>,
    persist: bool,
    only_new_time: bool,
    /// Valkey's `XX` or `NX`: whether the key must exist, or must not.
    must_exist: Option<bool>,
}

impl<'a> Words<'a> {
    /// Parses `[NX|XX] [BYINT n|BYFLOAT x] [LBOUND l] [UBOUND u] [SATURATE] [EX s|PX ms|EXAT s|PXAT ms|PERSIST] [ENX]`.
    fn parse(args: &[&'a [u8]]) -> Result<Words<'a>, CommandError> {
        let mut w = Words::default();
        let mut rest = args;
        while let [word, tail @ ..] = rest {
            rest = tail;
            let is = |name: &str| word.eq_ignore_ascii_case(name.as_bytes());
            if is("nx") || is("xx") {
                if w.must_exist.replace(is("xx")) == Some(is("nx")) {
                    return Err(CommandError::SYNTAX);
                }
                continue;
            }
            let flag = if is("saturate") {
                Some(&mut w.saturate)
            } else if is("persist") && w.time.is_none() && !w.only_new_time {
                Some(&mut w.persist)
            } else if is("enx") && !w.persist {
                Some(&mut w.only_new_time)
            } else {
                None
            };
            if let Some(flag) = flag {
                if core::mem::replace(flag, true) {
                    return Err(CommandError::SYNTAX);
                }
                continue;
            }
            let [arg, tail @ ..] = rest else {
                return Err(CommandError::SYNTAX);
            };
            rest = tail;
            let by_nothing = w.by_int.is_none() && w.by_float.is_none();
            let free = if is("byint") && by_nothing {
                let by = parse_i64(arg).ok_or(CommandError::fixed(
                    "ERR Increment is not an integer or out of range",
                ))?;
                w.by_int.replace(by).is_none()
            } else if is("byfloat") && by_nothing {
                let by = LongDouble::parse(arg)
                    .ok_or(CommandError::fixed("ERR Increment is not a valid float"))?;
                if !by.is_finite() {
                    return Err(CommandError::fixed(
                        "ERR BYFLOAT increment cannot be Infinity",
                    ));
                }
                w.by_float.replace(by).is_none()
            } else if is("lbound") {
                w.lower.replace(*arg).is_none()
            } else if is("ubound") {
                w.upper.replace(*arg).is_none()
            } else if let Some(unit) = TimeUnit::named(word) {
                w.time.replace((unit, *arg)).is_none() && !w.persist
            } else {
                false
            };
            if !free {
                return Err(CommandError::SYNTAX);
            }
        }
        Ok(w)
    }

    /// Whether `NX` or `XX` leave the key as it is.
    fn declines(&self, found: Option<Place>) -> bool {
        self.must_exist == Some(found.is_none())
    }

    /// What happens to the key's deadline if the value is stored.
    ///
    /// # Errors
    /// The expiry is invalid, or ENX has none.
    fn deadline(&self, d: &Data<'_>) -> Result<Deadline, CommandError> {
        match self.time {
            Some((unit, time)) => Ok(Deadline::At(parse_deadline(d, time, unit, "increx")?)),
            None if self.only_new_time => {
                Err(CommandError::fixed("ERR ENX flag requires an expiration"))
            }
            None if self.persist => Ok(Deadline::Clear),
            None => Ok(Deadline::Keep),
        }
    }
}

/// The numbers that INCREX is called with.
struct BoundedIncrement<N> {
    by: N,
    lower: N,
    upper: N,
}

impl<N: Copy + PartialOrd> BoundedIncrement<N> {
    /// Parses the bounds; those that are not given are `default`'s.
    fn parse(
        words: &Words<'_>,
        default: BoundedIncrement<N>,
        parse: impl Fn(&[u8]) -> Option<N>,
        errors: [&'static str; 2],
    ) -> Result<BoundedIncrement<N>, CommandError> {
        let one = |text: Option<&[u8]>, default: N, error: &'static str| match text {
            Some(text) => parse(text).ok_or(CommandError::fixed(error)),
            None => Ok(default),
        };
        let step = BoundedIncrement {
            by: default.by,
            lower: one(words.lower, default.lower, errors[0])?,
            upper: one(words.upper, default.upper, errors[1])?,
        };
        if step.lower > step.upper {
            return Err(CommandError::fixed(
                "ERR LBOUND can't be greater than UBOUND",
            ));
        }
        Ok(step)
    }
}

/// What INCREX does: the new value and how much it is more than the old one; `None` if it would be out of bounds.
type Sum<N> = Result<Option<(N, N)>, CommandError>;

impl BoundedIncrement<i64> {
    fn add_to(&self, old: i64, saturate: bool) -> Sum<i64> {
        let sum = i128::from(old) + i128::from(self.by);
        let new = sum.clamp(self.lower.into(), self.upper.into()) as i64;
        if i128::from(new) == sum {
            return Ok(Some((new, self.by)));
        }
        if !saturate {
            return Ok(None);
        }
        let applied = new
            .checked_sub(old)
            .ok_or(CommandError::fixed("ERR applied increment would overflow"))?;
        Ok(Some((new, applied)))
    }
}

impl BoundedIncrement<LongDouble> {
    fn add_to(&self, old: LongDouble, saturate: bool) -> Sum<LongDouble> {
        let sum = old + self.by;
        let new = if sum < self.lower {
            self.lower
        } else if sum > self.upper {
            self.upper
        } else {
            sum
        };
        if new == sum && sum.is_finite() {
            return Ok(Some((new, self.by)));
        }
        if !saturate {
            return Ok(None);
        }
        let applied = new + -old;
        if !applied.is_finite() {
            return Err(CommandError::fixed(
                "ERR applied increment would be Infinity",
            ));
        }
        Ok(Some((new, applied)))
    }
}

/// `INCREX key [NX|XX] [BYINT n|BYFLOAT x] [LBOUND l] [UBOUND u] [SATURATE] [EX s|PX ms|EXAT s|PXAT ms|PERSIST] [ENX]`.
/// <https://redis.io/commands/increx/>
pub fn increx(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let words = Words::parse(&args[2..])?;
    match words.by_float {
        Some(by) => increx_float(d, args[1], by, &words),
        None => increx_integer(d, args[1], &words),
    }
}

fn increx_integer(d: &mut Data<'_>, name: &[u8], words: &Words<'_>) -> Outcome {
    let default = BoundedIncrement {
        by: words.by_int.unwrap_or(1),
        lower: i64::MIN,
        upper: i64::MAX,
    };
    let errors = [
        "ERR LBOUND is not an integer or out of range",
        "ERR UBOUND is not an integer or out of range",
    ];
    let step = BoundedIncrement::parse(words, default, parse_i64, errors)?;
    let deadline = words.deadline(d)?;
    let key = d.first_key(name);
    let found = d.lookup_no_stats(key);
    let old = old_integer(d, found)?;
    let sum = match words.declines(found) {
        true => None,
        false => step.add_to(old, words.saturate)?,
    };
    if let Some((new, _)) = sum {
        let digits = ItoaBuffer::new(new);
        let value = (Value::Int(new), &digits[..]);
        store_for_a_time(d, (key, found), value, (deadline, words), "incrby");
    }
    let (new, applied) = sum.unwrap_or((old, 0));
    d.out.array(2);
    d.out.int(new);
    d.out.int(applied);
    Ok(())
}

fn increx_float(d: &mut Data<'_>, name: &[u8], by: LongDouble, words: &Words<'_>) -> Outcome {
    let default = BoundedIncrement {
        by,
        lower: -LongDouble::MAX,
        upper: LongDouble::MAX,
    };
    let errors = [
        "ERR LBOUND is not a valid float",
        "ERR UBOUND is not a valid float",
    ];
    let step = BoundedIncrement::parse(words, default, LongDouble::parse, errors)?;
    let deadline = words.deadline(d)?;
    let key = d.first_key(name);
    let found = d.lookup_no_stats(key);
    let old = old_float(d, found)?;
    if !old.is_finite() {
        return Err(CommandError::fixed("ERR value cannot be Infinity"));
    }
    let sum = match words.declines(found) {
        true => None,
        false => step.add_to(old, words.saturate)?,
    };
    let (new, applied) = sum.unwrap_or((old, 0.into()));
    let text = human(new);
    if sum.is_some() {
        let value = (Value::Bytes(&text), &text[..]);
        store_for_a_time(d, (key, found), value, (deadline, words), "incrbyfloat");
    }
    d.out.array(2);
    d.out.double_text(&text);
    d.out.double_text(&human(applied));
    Ok(())
}

/// Stores INCREX's result, given as a value and as text, with its deadline; journals it as SET.
fn store_for_a_time(
    d: &mut Data<'_>,
    (key, found): (Key<'_>, Option<Place>),
    (value, text): (Value<'_>, &[u8]),
    (deadline, words): (Deadline, &Words<'_>),
    event: &'static str,
) {
    let old = found.and_then(|place| d.keyspace.store.entry(d.db, place).deadline());
    let deadline = match old {
        Some(_) if words.only_new_time => Deadline::Keep,
        _ => deadline,
    };
    // On a replica, only the primary's DEL deletes expired keys.
    if let Deadline::At(at) = deadline
        && at <= d.now.unix_ms()
        && d.obeys_past_deadlines()
    {
        if let Some(place) = found {
            d.delete(key, place);
            d.keyspace.effects.instead(d.db, &[b"DEL", key.bytes]);
        }
        return;
    }
    store(d, key, found, value, deadline, event);
    let effects = &mut d.keyspace.effects;
    match deadline {
        Deadline::At(at) => {
            let at = ItoaBuffer::new(at as i64);
            effects.instead(d.db, &[b"SET", key.bytes, text, b"PXAT", &at]);
            d.notify(NotifyEvents::GENERIC, "expire", key.bytes);
        }
        Deadline::Clear => {
            effects.instead(d.db, &[b"SET", key.bytes, text]);
            if old.is_some() {
                d.notify(NotifyEvents::GENERIC, "persist", key.bytes);
            }
        }
        Deadline::Keep => effects.instead(d.db, &[b"SET", key.bytes, text, b"KEEPTTL"]),
    }
}
