//! How a directive's value is parsed, shown, and written to a file.
//!
//! Every value type implements [`Setting`]. Bounds, unit and extra checks, which differ between directives of one type,
//! are in a [`Rule`]. Error messages are Redis's.

use alloc::borrow::Cow;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec;
use alloc::vec::Vec;
use reprise_base::resp::{is_one_line, quote};

/// Why a value was refused: Redis's error message.
pub(crate) type Reason = Cow<'static, str>;

/// A check of a value's text beyond type and bounds.
pub(crate) type Check = fn(&[u8]) -> Result<(), Reason>;

/// Where a value comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Origin {
    /// CONFIG SET, or the first line of a file for this directive: replaces the old value.
    Replace,
    /// A further line of the same file: adds to the value where the directive is repeatable (`save`).
    Add,
}

/// How a number is written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Unit {
    Plain,
    /// A plain number, or `auto`. That is stored as 0, which is outside of the bounds.
    PlainOrAuto,
    /// Bytes with an optional unit: `k`, `m`, `g` (powers of 1000) or `kb`, `mb`, `gb` (powers of 1024).
    Memory,
    /// Like `Memory`, or `N%`, stored as a negative number.
    MemoryOrPercent,
    Octal,
}

/// Constraints on a value beyond its type.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Rule {
    pub min: i128,
    pub max: i128,
    pub unit: Unit,
    /// Whether an empty string means "not set"; CONFIG REWRITE then writes no line.
    pub empty_is_unset: bool,
    /// Further words for `yes`.
    pub also_yes: &'static [&'static str],
    pub check: Option<Check>,
}

impl Rule {
    pub(crate) const NONE: Rule = Rule {
        min: i128::MIN,
        max: i128::MAX,
        unit: Unit::Plain,
        empty_is_unset: true,
        also_yes: &[],
        check: None,
    };

    pub(crate) const fn range(min: i128, max: i128) -> Rule {
        Rule {
            min,
            max,
            ..Rule::NONE
        }
    }

    pub(crate) const fn memory(min: i128, max: i128) -> Rule {
        Rule {
            min,
            max,
            unit: Unit::Memory,
            ..Rule::NONE
        }
    }

    /// For strings where empty is an ordinary value.
    pub(crate) const fn may_be_empty() -> Rule {
        Rule {
            empty_is_unset: false,
            ..Rule::NONE
        }
    }

    pub(crate) const fn also_yes(also_yes: &'static [&'static str]) -> Rule {
        Rule {
            also_yes,
            ..Rule::NONE
        }
    }

    pub(crate) const fn with_check(self, check: Check) -> Rule {
        Rule {
            check: Some(check),
            ..self
        }
    }

    pub(crate) const fn with_unit(self, unit: Unit) -> Rule {
        Rule { unit, ..self }
    }
}

/// How CONFIG REWRITE writes a directive.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Rewritten {
    /// The directive is left out: its old lines are blanked.
    Absent,
    /// The directive is written with these values, one line each.
    Lines(Vec<RewrittenLine>),
}

/// One line of a rewritten directive, without its name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct RewrittenLine {
    pub value: Vec<u8>,
    /// Whether the line is appended if the old file has no such line; otherwise it only replaces one.
    pub forced: bool,
}

impl Rewritten {
    pub(crate) fn one(value: Vec<u8>, forced: bool) -> Rewritten {
        Rewritten::Lines(vec![RewrittenLine { value, forced }])
    }
}

/// The values that a directive takes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Kind {
    /// `yes` or `no`.
    Switch,
    /// A number from the first to the second.
    Number(i128, i128),
    /// Any text.
    Text,
    /// One of these words.
    Choice(Vec<&'static str>),
    /// Values with a syntax of their own.
    Special,
}

/// A value of one directive.
pub(crate) trait Setting {
    /// Parses and stores a value. An error may leave a partial value, so callers work on a copy.
    fn set(&mut self, args: &[&[u8]], rule: &Rule, origin: Origin) -> Result<(), Reason>;

    /// The value as CONFIG GET shows it.
    fn value(&self, rule: &Rule) -> Vec<u8>;

    fn kind(&self, _: &Rule) -> Kind {
        Kind::Special
    }

    /// The values that it takes, in Markdown. Empty if the directive's description says it.
    fn accepted(&self, rule: &Rule) -> String {
        match self.kind(rule) {
            Kind::Switch => quoted_words(["yes", "no"]),
            Kind::Number(..) => allowed_numbers(rule),
            Kind::Choice(words) => quoted_words(words),
            Kind::Special | Kind::Text => String::new(),
        }
    }

    /// The value as CONFIG REWRITE writes it; `default` is the default as CONFIG GET shows it.
    fn rewritten(&self, rule: &Rule, default: &[u8]) -> Rewritten {
        let value = self.value(rule);
        let forced = value != default;
        Rewritten::one(value, forced)
    }
}

/// The argument, if there is exactly one.
pub(crate) fn single<'a>(args: &[&'a [u8]]) -> Result<&'a [u8], Reason> {
    match args {
        [one] => Ok(one),
        _ => Err("wrong number of arguments".into()),
    }
}

/// UTF-8 text without line breaks or control characters, safe in a file, the log and INFO.
pub(crate) fn single_line(text: &[u8]) -> Result<&str, Reason> {
    let text = core::str::from_utf8(text).map_err(|_| "argument must be valid UTF-8")?;
    match is_one_line(text) {
        true => Ok(text),
        false => Err("argument must be one line, without control characters".into()),
    }
}

fn yes_no(text: &[u8]) -> Option<bool> {
    if text.eq_ignore_ascii_case(b"yes") {
        Some(true)
    } else if text.eq_ignore_ascii_case(b"no") {
        Some(false)
    } else {
        None
    }
}

fn checked(rule: &Rule, text: &[u8]) -> Result<(), Reason> {
    rule.check.map_or(Ok(()), |check| check(text))
}

impl Setting for bool {
    fn set(&mut self, args: &[&[u8]], rule: &Rule, _: Origin) -> Result<(), Reason> {
        let text = single(args)?;
        let is_yes = (rule.also_yes.iter()).any(|word| text.eq_ignore_ascii_case(word.as_bytes()));
        let value = yes_no(text)
            .or(is_yes.then_some(true))
            .ok_or("argument must be 'yes' or 'no'")?;
        checked(rule, text)?;
        *self = value;
        Ok(())
    }

    fn value(&self, _: &Rule) -> Vec<u8> {
        if *self {
            b"yes".to_vec()
        } else {
            b"no".to_vec()
        }
    }

    fn kind(&self, _: &Rule) -> Kind {
        Kind::Switch
    }
}

/// An integer in canonical form: no blanks, plus sign or leading zeros.
pub(crate) fn strict_integer(text: &[u8]) -> Option<i128> {
    let digits = text.strip_prefix(b"-").unwrap_or(text);
    let plain = match digits {
        [b'0'] => digits.len() == text.len(),
        [b'1'..=b'9', ..] => digits.len() <= 19 && digits.iter().all(u8::is_ascii_digit),
        _ => false,
    };
    if !plain {
        return None;
    }
    let value: i128 = core::str::from_utf8(text).ok()?.parse().ok()?;
    (i64::MIN.into()..=i64::MAX.into())
        .contains(&value)
        .then_some(value)
}

/// An integer as C's `strtoll` accepts it if it must consume the whole text: leading blanks, a sign and leading zeros
/// are allowed, and an empty text is zero.
pub(crate) fn lenient_integer(text: &[u8]) -> Option<i64> {
    let text = text.trim_ascii_start();
    if text.is_empty() {
        return Some(0);
    }
    core::str::from_utf8(text).ok()?.parse().ok()
}

/// Parses bytes with an optional unit. As in Redis, a missing number is zero, and one with too many digits the highest.
pub fn parse_memory(text: &[u8]) -> Option<u64> {
    let digits = text.iter().take_while(|b| b.is_ascii_digit()).count();
    let (number, unit) = text.split_at(digits);
    const UNITS: [(&[u8], u64); 8] = [
        (b"", 1),
        (b"b", 1),
        (b"k", 1000),
        (b"kb", 1 << 10),
        (b"m", 1_000_000),
        (b"mb", 1 << 20),
        (b"g", 1_000_000_000),
        (b"gb", 1 << 30),
    ];
    let (_, scale) = UNITS
        .iter()
        .find(|(name, _)| unit.eq_ignore_ascii_case(name))?;
    let number = match core::str::from_utf8(number).ok()? {
        "" => 0,
        number => number.parse::<u64>().unwrap_or(u64::MAX),
    };
    number.checked_mul(*scale)
}

/// Formats bytes in the largest unit that divides them.
pub(crate) fn format_memory(bytes: i128) -> String {
    const UNITS: [(i128, &str); 3] = [(1 << 30, "gb"), (1 << 20, "mb"), (1 << 10, "kb")];
    match UNITS
        .iter()
        .find(|(size, _)| bytes != 0 && bytes % size == 0)
    {
        Some((size, unit)) => format!("{}{unit}", bytes / size),
        None => bytes.to_string(),
    }
}

fn parse_number(text: &[u8], rule: &Rule) -> Result<i128, Reason> {
    let percent = || {
        let number = text.strip_suffix(b"%").and_then(strict_integer)?;
        (number >= 0).then_some(-number)
    };
    let octal = || {
        let text = core::str::from_utf8(text).ok()?;
        i64::from_str_radix(text, 8).ok().map(i128::from)
    };
    let (parsed, complaint) = match rule.unit {
        Unit::Plain | Unit::PlainOrAuto => (
            strict_integer(text),
            "argument couldn't be parsed into an integer",
        ),
        Unit::Memory => (
            parse_memory(text).map(i128::from),
            "argument must be a memory value",
        ),
        Unit::MemoryOrPercent => (
            parse_memory(text).map(i128::from).or_else(percent),
            "argument must be a memory or percent value",
        ),
        Unit::Octal => (octal(), "argument couldn't be parsed as an octal number"),
    };
    parsed.ok_or(Cow::Borrowed(complaint))
}

fn within_bounds(number: i128, rule: &Rule) -> Result<(), Reason> {
    if (rule.min..=rule.max).contains(&number) {
        return Ok(());
    }
    Err(match rule.unit {
        Unit::MemoryOrPercent if number < 0 => {
            format!("percentage argument must be less or equal to {}", -rule.min).into()
        }
        Unit::Octal => format!(
            "argument must be between {:o} and {:o} inclusive",
            rule.min, rule.max
        )
        .into(),
        _ => format!(
            "argument must be between {} and {} inclusive",
            rule.min, rule.max
        )
        .into(),
    })
}

fn show_number(number: i128, rule: &Rule) -> String {
    match rule.unit {
        Unit::PlainOrAuto if number == 0 => "auto".to_string(),
        Unit::MemoryOrPercent if number < 0 => format!("{}%", -number),
        Unit::Octal => format!("{number:o}"),
        _ => number.to_string(),
    }
}

macro_rules! integers {
    ($($ty:ty)*) => {$(
        impl Setting for $ty {
            fn set(&mut self, args: &[&[u8]], rule: &Rule, _: Origin) -> Result<(), Reason> {
                let text = single(args)?;
                if rule.unit == Unit::PlainOrAuto && text.eq_ignore_ascii_case(b"auto") {
                    *self = 0;
                    return Ok(());
                }
                let number = parse_number(text, rule)?;
                within_bounds(number, rule)?;
                checked(rule, text)?;
                // The bounds in the table fit the type: a test checks each row.
                *self = <$ty>::try_from(number).map_err(|_| "argument couldn't be parsed into an integer")?;
                Ok(())
            }

            fn value(&self, rule: &Rule) -> Vec<u8> {
                show_number(i128::from(*self), rule).into_bytes()
            }

            fn kind(&self, rule: &Rule) -> Kind {
                Kind::Number(rule.min.max(<$ty>::MIN.into()), rule.max.min(<$ty>::MAX.into()))
            }

            fn rewritten(&self, rule: &Rule, default: &[u8]) -> Rewritten {
                let value = self.value(rule);
                let forced = value != default;
                match rule.unit {
                    Unit::Memory | Unit::MemoryOrPercent if i128::from(*self) >= 0 => {
                        Rewritten::one(format_memory(i128::from(*self)).into_bytes(), forced)
                    }
                    _ => Rewritten::one(value, forced),
                }
            }
        }
    )*};
}

integers!(u16 u32 i32 u64 i64);

/// Binary strings, such as passwords.
impl Setting for Vec<u8> {
    fn set(&mut self, args: &[&[u8]], rule: &Rule, _: Origin) -> Result<(), Reason> {
        let text = single(args)?;
        checked(rule, text)?;
        *self = text.to_vec();
        Ok(())
    }

    fn value(&self, _: &Rule) -> Vec<u8> {
        self.clone()
    }

    fn kind(&self, _: &Rule) -> Kind {
        Kind::Text
    }

    fn rewritten(&self, rule: &Rule, default: &[u8]) -> Rewritten {
        rewritten_text(self, rule, default)
    }
}

/// Text, such as names and paths.
impl Setting for String {
    fn set(&mut self, args: &[&[u8]], rule: &Rule, _: Origin) -> Result<(), Reason> {
        let text = single(args)?;
        checked(rule, text)?;
        *self = single_line(text)?.to_string();
        Ok(())
    }

    fn value(&self, _: &Rule) -> Vec<u8> {
        self.clone().into_bytes()
    }

    fn kind(&self, _: &Rule) -> Kind {
        Kind::Text
    }

    fn rewritten(&self, rule: &Rule, default: &[u8]) -> Rewritten {
        rewritten_text(self.as_bytes(), rule, default)
    }
}

fn rewritten_text(text: &[u8], rule: &Rule, default: &[u8]) -> Rewritten {
    if text.is_empty() && rule.empty_is_unset {
        return Rewritten::Absent;
    }
    let mut quoted = Vec::new();
    quote(&mut quoted, text);
    Rewritten::one(quoted, text != default)
}

/// A choice of words.
pub(crate) fn quoted_words(words: impl IntoIterator<Item = &'static str>) -> String {
    let quoted: Vec<String> = words.into_iter().map(|word| format!("`{word}`")).collect();
    quoted.join(", ")
}

/// The numbers that a rule allows. A bound that is only the limit of an integer type is left out.
fn allowed_numbers(rule: &Rule) -> String {
    let range = |show: fn(i128) -> String| {
        let has_min = rule.min > i32::MIN.into();
        let has_max = rule.max < i32::MAX.into() || (rule.max as u128).is_power_of_two();
        match (has_min, has_max) {
            (_, true) => format!("{} to {}", show(rule.min), show(rule.max)),
            (true, false) => format!("{} or more", show(rule.min)),
            (false, false) => "an integer".to_string(),
        }
    };
    match rule.unit {
        Unit::Plain => range(|n| n.to_string()),
        Unit::PlainOrAuto => format!("{}, `auto`", range(|n| n.to_string())),
        Unit::Memory if rule.min <= 1 && rule.max >= i64::MAX.into() => "a size".to_string(),
        Unit::Memory => format!("a size, {}", range(format_memory)),
        Unit::MemoryOrPercent => format!("a size, or up to `{}%`", -rule.min),
        Unit::Octal => format!("octal, {}", range(|n| format!("{n:o}"))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn memory_units_are_parsed_and_formatted() {
        for (text, bytes) in [
            ("1gb", Some(1 << 30)),
            ("64MB", Some(64 << 20)),
            ("5m", Some(5_000_000)),
            ("100", Some(100)),
            ("100b", Some(100)),
            ("2k", Some(2000)),
            ("2Kb", Some(2048)),
            ("", Some(0)),
            ("-1", None),
            ("1xx", None),
            ("1.5gb", None),
            ("18446744073709551615", Some(u64::MAX)),
            ("18446744073709551615kb", None),
            ("99999999999999999999", Some(u64::MAX)),
        ] {
            assert_eq!(parse_memory(text.as_bytes()), bytes, "{text}");
        }
        for (bytes, text) in [
            (0, "0"),
            (1 << 30, "1gb"),
            (3 << 20, "3mb"),
            (1025, "1025"),
            (2048, "2kb"),
        ] {
            assert_eq!(format_memory(bytes), text);
        }
    }

    #[test]
    fn strict_integers_are_parsed() {
        for refused in [
            "",
            "-",
            "-0",
            "01",
            "+1",
            " 1",
            "1 ",
            "9223372036854775808",
            "7.5",
            "1e3",
        ] {
            assert_eq!(strict_integer(refused.as_bytes()), None, "{refused}");
        }
        assert_eq!(strict_integer(b"0"), Some(0));
        assert_eq!(
            strict_integer(b"-9223372036854775808"),
            Some(i64::MIN.into())
        );
    }
}
