//! Options that commands on strings share: times to live, and conditions on the old value.

use alloc::format;

use super::comparison::Comparison;
use super::context::Data;
use super::error::CommandError;
use super::string::integer;
use crate::store::Place;

/// The unit and the origin of an expiry argument.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TimeUnit {
    /// Whether the argument is in seconds, else in milliseconds.
    pub seconds: bool,
    /// Whether the argument is a Unix time, else a time to live.
    pub absolute: bool,
}

pub(crate) const EX: TimeUnit = TimeUnit {
    seconds: true,
    absolute: false,
};
pub(crate) const PX: TimeUnit = TimeUnit {
    seconds: false,
    absolute: false,
};
pub(crate) const EXAT: TimeUnit = TimeUnit {
    seconds: true,
    absolute: true,
};
pub(crate) const PXAT: TimeUnit = TimeUnit {
    seconds: false,
    absolute: true,
};

impl TimeUnit {
    /// The unit and origin of a time option such as `PX`.
    pub fn named(word: &[u8]) -> Option<TimeUnit> {
        [("ex", EX), ("px", PX), ("exat", EXAT), ("pxat", PXAT)]
            .into_iter()
            .find(|unit| word.eq_ignore_ascii_case(unit.0.as_bytes()))
            .map(|unit| unit.1)
    }
}

/// The deadline that an expiry argument means, in Unix milliseconds.
pub fn parse_deadline(
    d: &Data<'_>,
    arg: &[u8],
    unit: TimeUnit,
    command: &str,
) -> Result<u64, CommandError> {
    let invalid = || CommandError::text(format!("ERR invalid expire time in '{command}' command"));
    let time = integer(arg)?;
    if time <= 0 || (unit.seconds && time > i64::MAX / 1000) {
        return Err(invalid());
    }
    let ms = if unit.seconds { time * 1000 } else { time };
    let origin = if unit.absolute {
        0
    } else {
        d.now.unix_ms() as i64
    };
    ms.checked_add(origin)
        .map(|ms| ms as u64)
        .ok_or_else(invalid)
}

/// The options of SET, GETEX or MSETEX.
#[derive(Default)]
pub(crate) struct Options<'a> {
    /// NX: the key must not exist; XX: it must.
    pub present: Option<bool>,
    /// IFEQ and its relatives, with the argument to compare with.
    pub comparison: Option<(Comparison, &'a [u8])>,
    /// GET: reply the old value.
    pub get: bool,
    /// KEEPTTL.
    pub keep: bool,
    /// PERSIST.
    pub persist: bool,
    /// EX and its relatives.
    pub time: Option<(&'a [u8], TimeUnit)>,
}

impl<'a> Options<'a> {
    /// Parses `[NX|XX] [EX s|PX ms|EXAT s|PXAT ms|KEEPTTL]` (MSETEX).
    pub(crate) fn parse_msetex(args: &[&'a [u8]]) -> Result<Options<'a>, CommandError> {
        Options::parse(args, |o, word, _| o.set_present(word) || o.set_keep(word))
    }

    /// Parses `[NX|XX|IFEQ value|IFNE value|IFDEQ digest|IFDNE digest] [GET] [EX s|PX ms|EXAT s|PXAT ms|KEEPTTL]` (SET).
    ///
    /// As in Redis, NX or XX may follow a comparison, and then both conditions must hold.
    pub(crate) fn parse_set(args: &[&'a [u8]]) -> Result<Options<'a>, CommandError> {
        Options::parse(args, |o, word, rest| {
            if word.eq_ignore_ascii_case(b"get") {
                o.get = true;
                return true;
            }
            o.set_present(word) || o.set_keep(word) || o.set_comparison(word, rest)
        })
    }

    /// Parses `[EX s|PX ms|EXAT s|PXAT ms|PERSIST]` (GETEX).
    pub(crate) fn parse_getex(args: &[&'a [u8]]) -> Result<Options<'a>, CommandError> {
        Options::parse(args, |o, word, _| {
            let is_persist = word.eq_ignore_ascii_case(b"persist") && o.time.is_none();
            o.persist |= is_persist;
            is_persist
        })
    }

    /// Parses time options, which may be repeated but not mixed, and those that `other` knows: it gets the word and what
    /// follows it, of which it may take arguments.
    fn parse(
        args: &[&'a [u8]],
        other: impl Fn(&mut Options<'a>, &'a [u8], &mut &[&'a [u8]]) -> bool,
    ) -> Result<Options<'a>, CommandError> {
        let mut o = Options::default();
        let mut rest = args;
        while let [word, tail @ ..] = rest {
            rest = tail;
            if let Some(unit) = TimeUnit::named(word) {
                let mixed = o.time.is_some_and(|(_, other)| other != unit) || o.keep || o.persist;
                let [time, tail @ ..] = rest else {
                    return Err(CommandError::SYNTAX);
                };
                if mixed {
                    return Err(CommandError::SYNTAX);
                }
                (o.time, rest) = (Some((*time, unit)), tail);
            } else if !other(&mut o, word, &mut rest) {
                return Err(CommandError::SYNTAX);
            }
        }
        Ok(o)
    }

    fn set_present(&mut self, word: &[u8]) -> bool {
        let present = if word.eq_ignore_ascii_case(b"nx") {
            false
        } else if word.eq_ignore_ascii_case(b"xx") {
            true
        } else {
            return false;
        };
        let fits = self.present.is_none_or(|other| other == present);
        self.present = Some(present);
        fits
    }

    fn set_keep(&mut self, word: &[u8]) -> bool {
        let is_keep = word.eq_ignore_ascii_case(b"keepttl") && self.time.is_none();
        self.keep |= is_keep;
        is_keep
    }

    fn set_comparison(&mut self, word: &[u8], rest: &mut &[&'a [u8]]) -> bool {
        let (Some(comparison), [arg, tail @ ..]) = (Comparison::named(word), *rest) else {
            return false;
        };
        let mixed = self
            .comparison
            .is_some_and(|(other, _)| other != comparison);
        (self.comparison, *rest) = (Some((comparison, *arg)), tail);
        !mixed && self.present.is_none()
    }

    /// Whether SET's conditions hold for the key that was found.
    ///
    /// # Errors
    /// See [`Comparison::holds`].
    pub(crate) fn allow(
        &self,
        d: &mut Data<'_>,
        found: Option<Place>,
    ) -> Result<bool, CommandError> {
        if self.present.is_some_and(|wanted| found.is_some() != wanted) {
            return Ok(false);
        }
        match self.comparison {
            Some((comparison, arg)) => comparison.holds(d, found, arg),
            None => Ok(true),
        }
    }
}
