//! The arguments of the commands on the expiry of fields and members, which may come in any order. Both are called fields here.

use alloc::format;

use super::context::{Data, Overdue};
use super::error::CommandError;
use super::expiring::{Expiring, Words};
use super::string::integer;
use super::string_options::TimeUnit;
use crate::value::hash::Hash;
use crate::value::number::parse_i64;
use crate::value::set::Set;
use crate::value::times::MAX_TIME_MS;

/// The latest time, in Unix milliseconds, that clients may give; as in Redis.
const MAX_EXPIRY_MS: i64 = (MAX_TIME_MS >> 2) as i64;

const TOO_FEW: CommandError = CommandError::fixed("ERR wrong number of arguments");

fn no_fields(Words { keyword, .. }: &Words) -> CommandError {
    CommandError::text(format!("ERR missing {keyword} argument"))
}

fn wrong_count(Words { noun, .. }: &Words) -> CommandError {
    CommandError::text(format!(
        "ERR The `num{noun}s` parameter must match the number of arguments"
    ))
}

fn fields_twice(Words { keyword, .. }: &Words) -> CommandError {
    CommandError::text(format!("ERR {keyword} keyword specified multiple times"))
}

fn unknown_argument(word: &[u8]) -> CommandError {
    CommandError::showing(&[b"ERR unknown argument: ", word])
}

/// Parses a time argument, as Unix milliseconds.
pub(super) fn parse_time(
    d: &Data<'_>,
    arg: &[u8],
    unit: TimeUnit,
    command: &str,
) -> Result<u64, CommandError> {
    let time = integer(arg)?;
    if time < 0 {
        return Err(CommandError::fixed("ERR invalid expire time, must be >= 0"));
    }
    let origin = match unit.absolute {
        true => 0,
        false => d.now.unix_ms() as i64,
    };
    // Valkey accepts later times, so they can come from our primary or a file.
    let latest = match d.overdue {
        Overdue::Keep => i64::MAX,
        _ => MAX_EXPIRY_MS,
    };
    time.checked_mul(if unit.seconds { 1000 } else { 1 })
        .filter(|ms| *ms <= latest - origin)
        .map(|ms| ((ms + origin) as u64).min(MAX_TIME_MS))
        .ok_or_else(|| {
            CommandError::text(format!("ERR invalid expire time in '{command}' command"))
        })
}

/// Parses `FIELDS n field …`, which must be all arguments.
pub(super) fn parse_only_fields<'a, 'b>(
    words: &Words,
    args: &'b [&'a [u8]],
) -> Result<&'b [&'a [u8]], CommandError> {
    let Words { keyword, noun, .. } = words;
    let (count, fields) = match args {
        [word, count, fields @ ..] if word.eq_ignore_ascii_case(keyword.as_bytes()) => {
            (count, fields)
        }
        _ => {
            return Err(CommandError::text(format!(
                "ERR Mandatory argument {keyword} is missing or not at the right position"
            )));
        }
    };
    let count = (parse_i64(count).filter(|count| *count > 0)).ok_or_else(|| {
        CommandError::text(format!("ERR Number of {noun}s must be a positive integer"))
    })?;
    if count as u64 != fields.len() as u64 {
        return Err(wrong_count(words));
    }
    Ok(fields)
}

/// The number of fields that an argument announces.
fn parse_count(count: &[u8]) -> Option<usize> {
    let count = parse_i64(count).filter(|count| (1..=i64::from(i32::MAX)).contains(count))?;
    Some(count as usize)
}

/// The option under which a new time may replace a field's old one.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Condition {
    Absent,
    Always,
    Earlier,
    Later,
    Present,
    PresentAndEarlier,
}

impl Condition {
    fn named(word: &[u8]) -> Option<Condition> {
        use Condition::{Absent, Earlier, Later, Present};
        let names: [(&[u8], Condition); 4] = [
            (b"nx", Absent),
            (b"xx", Present),
            (b"gt", Later),
            (b"lt", Earlier),
        ];
        names
            .into_iter()
            .find(|(name, _)| word.eq_ignore_ascii_case(name))
            .map(|(_, condition)| condition)
    }

    /// Both conditions, if they go together. XX goes with GT and LT, as in Valkey and for keys.
    fn and(self, other: Condition) -> Option<Condition> {
        use Condition::{Always, Earlier, Later, Present, PresentAndEarlier};
        match (self, other) {
            (Always, _) => Some(other),
            _ if self == other => Some(self),
            (Present, Later) | (Later, Present) => Some(Later),
            (Present, Earlier) | (Earlier, Present) => Some(PresentAndEarlier),
            (PresentAndEarlier, Present | Earlier) => Some(self),
            _ => None,
        }
    }

    /// Whether the option allows the new time. For GT and LT, no old time counts as an infinitely late one.
    pub(crate) fn allows(self, old: Option<u64>, new: u64) -> bool {
        match (self, old) {
            (Condition::Always, _) => true,
            (Condition::Absent, old) => old.is_none(),
            (Condition::Present, old) => old.is_some(),
            (Condition::Later, old) => old.is_some_and(|old| new > old),
            (Condition::Earlier, old) => old.is_none_or(|old| new < old),
            (Condition::PresentAndEarlier, old) => old.is_some_and(|old| new < old),
        }
    }
}

/// The options of HEXPIRE and its relatives.
pub(super) struct ExpireOptions<'a, 'b> {
    pub condition: Condition,
    /// The condition as it was given; the last, if there were several.
    pub condition_word: Option<&'a [u8]>,
    pub fields: &'b [&'a [u8]],
}

impl<'a, 'b> ExpireOptions<'a, 'b> {
    /// Parses `[NX | [XX] [GT|LT]] FIELDS n field …`.
    pub(crate) fn parse(words: &Words, args: &'b [&'a [u8]]) -> Result<Self, CommandError> {
        let &Words {
            keyword,
            noun,
            capitalised,
            is_lenient,
            ..
        } = words;
        let mut o = ExpireOptions {
            condition: Condition::Always,
            condition_word: None,
            fields: &[],
        };
        let mut rest = args;
        while let [word, tail @ ..] = rest {
            rest = tail;
            if let Some(condition) = Condition::named(word) {
                let may_follow =
                    is_lenient || [Condition::Always, condition].contains(&o.condition);
                let condition = (o.condition.and(condition).filter(|_| may_follow)).ok_or(
                    CommandError::fixed("ERR Multiple condition flags specified"),
                )?;
                (o.condition, o.condition_word) = (condition, Some(*word));
            } else if !word.eq_ignore_ascii_case(keyword.as_bytes()) {
                return Err(unknown_argument(word));
            } else if !o.fields.is_empty() {
                return Err(fields_twice(words));
            } else if let [count, tail @ ..] = rest
                && !tail.is_empty()
            {
                let count = parse_count(count).ok_or_else(|| {
                    CommandError::text(format!(
                        "ERR Parameter `num{capitalised}s` should be greater than 0"
                    ))
                })?;
                (o.fields, rest) = tail.split_at_checked(count).ok_or(TOO_FEW)?;
            } else {
                return Err(CommandError::text(format!(
                    "ERR {keyword} requires at least num{noun}s and one {noun} argument"
                )));
            }
        }
        if o.fields.is_empty() {
            return Err(no_fields(words));
        }
        Ok(o)
    }
}

/// What HGETEX, HSETEX and SADDEX do with the expiry of the fields.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum NewExpiry {
    At(u64),
    /// HGETEX without an option, HSETEX with KEEPTTL.
    Keep,
    /// HGETEX with PERSIST, HSETEX without an option.
    None,
}

/// The options of HGETEX, HSETEX and SADDEX.
pub(super) struct ExOptions<'a, 'b> {
    pub time: Option<NewExpiry>,
    /// FNX or MNX: none of the fields may exist; FXX or MXX: all must.
    pub fields_present: Option<bool>,
    /// NX: the key must not exist; XX: it must.
    pub key_present: Option<bool>,
    /// The fields; for HSETEX, each with its value.
    pub fields: &'b [&'a [u8]],
}

impl<'a, 'b> ExOptions<'a, 'b> {
    /// Parses `[EX s|PX ms|EXAT s|PXAT ms|PERSIST] FIELDS n field …`.
    pub(crate) fn parse_hgetex(d: &Data<'_>, args: &'b [&'a [u8]]) -> Result<Self, CommandError> {
        ExOptions::parse(d, args, (Hash::WORDS, "hgetex"), 1, "PERSIST", |o, word| {
            if !word.eq_ignore_ascii_case(b"persist") {
                return Err(unknown_argument(word));
            }
            o.set_time(NewExpiry::None, "PERSIST")
        })
    }

    /// Parses `[NX|XX] [FNX|FXX] [EX s|PX ms|EXAT s|PXAT ms|KEEPTTL] FIELDS n field value …`.
    pub(crate) fn parse_hsetex(d: &Data<'_>, args: &'b [&'a [u8]]) -> Result<Self, CommandError> {
        ExOptions::parse(d, args, (Hash::WORDS, "hsetex"), 2, "KEEPTTL", |o, word| {
            let is = |name: &str| word.eq_ignore_ascii_case(name.as_bytes());
            if is("keepttl") {
                return o.set_time(NewExpiry::Keep, "KEEPTTL");
            } else if is("fnx") || is("fxx") {
                if o.fields_present.replace(is("fxx")).is_some() {
                    return Err(CommandError::fixed(
                        "ERR Only one of FXX or FNX arguments can be specified",
                    ));
                }
            } else if (is("nx") || is("xx")) && o.key_present != Some(is("nx")) {
                o.key_present = Some(is("xx"));
            } else {
                return Err(unknown_argument(word));
            }
            Ok(())
        })
    }

    /// Parses `[MNX|MXX] [EX s|PX ms|EXAT s|PXAT ms|KEEPTTL] MEMBERS n member …`.
    pub(crate) fn parse_saddex(d: &Data<'_>, args: &'b [&'a [u8]]) -> Result<Self, CommandError> {
        ExOptions::parse(d, args, (Set::WORDS, "saddex"), 1, "KEEPTTL", |o, word| {
            let is = |name: &str| word.eq_ignore_ascii_case(name.as_bytes());
            if is("keepttl") {
                o.set_time(NewExpiry::Keep, "KEEPTTL")
            } else if !is("mnx") && !is("mxx") {
                Err(unknown_argument(word))
            } else if o.fields_present.replace(is("mxx")).is_some() {
                Err(CommandError::fixed(
                    "ERR Only one of MXX or MNX arguments can be specified",
                ))
            } else {
                Ok(())
            }
        })
    }

    /// Parses time options and the fields, each with `width` arguments, and other words with `other`. `alternative` is the
    /// option besides the four times.
    fn parse(
        d: &Data<'_>,
        args: &'b [&'a [u8]],
        (words, command): (&Words, &str),
        width: usize,
        alternative: &str,
        other: impl Fn(&mut Self, &[u8]) -> Result<(), CommandError>,
    ) -> Result<Self, CommandError> {
        let mut o = ExOptions {
            time: None,
            fields_present: None,
            key_present: None,
            fields: &[],
        };
        let mut rest = args;
        while let [word, tail @ ..] = rest {
            rest = tail;
            if let Some(unit) = TimeUnit::named(word) {
                // Redis reports a second option before a missing time.
                o.set_time(NewExpiry::Keep, alternative)?;
                let [time, tail @ ..] = rest else {
                    return Err(CommandError::fixed("ERR missing expire time"));
                };
                rest = tail;
                o.time = Some(NewExpiry::At(parse_time(d, time, unit, command)?));
            } else if !word.eq_ignore_ascii_case(words.keyword.as_bytes()) {
                other(&mut o, word)?;
            } else if !o.fields.is_empty() {
                return Err(fields_twice(words));
            } else if let [count, tail @ ..] = rest {
                let invalid =
                    || CommandError::text(format!("ERR invalid number of {}s", words.noun));
                let count = parse_count(count).ok_or_else(invalid)?;
                (o.fields, rest) = tail.split_at_checked(count * width).ok_or(TOO_FEW)?;
            } else {
                return Err(CommandError::wrong_arity(command));
            }
        }
        if o.fields.is_empty() {
            return Err(no_fields(words));
        }
        Ok(o)
    }

    /// Sets what happens to the expiry; `alternative` is the option besides the four times.
    fn set_time(&mut self, time: NewExpiry, alternative: &str) -> Result<(), CommandError> {
        if self.time.replace(time).is_some() {
            return Err(CommandError::text(format!(
                "ERR Only one of EX, PX, EXAT, PXAT or {alternative} arguments can be specified"
            )));
        }
        Ok(())
    }
}
