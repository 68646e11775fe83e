//! A length of time with units, as `record-keep` takes it.

use super::setting::{Origin, Reason, Rule, Setting, single};
use alloc::format;
use alloc::vec::Vec;

/// The units with their seconds, the largest first.
const UNITS: [(u8, u32); 4] = [(b'd', 86_400), (b'h', 3600), (b'm', 60), (b's', 1)];

/// Seconds, written as `90`, `45m`, `1h30m` or `7d`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Period(pub u32);

fn parse(mut text: &[u8]) -> Option<Period> {
    let number = |digits| core::str::from_utf8(digits).ok()?.parse::<u32>().ok();
    if text.iter().all(u8::is_ascii_digit) {
        return number(text).map(Period);
    }
    let mut seconds: u32 = 0;
    while !text.is_empty() {
        let end = text.iter().position(|byte| !byte.is_ascii_digit())?;
        let (_, unit) = (UNITS.iter()).find(|unit| unit.0.eq_ignore_ascii_case(&text[end]))?;
        seconds = seconds.checked_add(number(&text[..end])?.checked_mul(*unit)?)?;
        text = &text[end + 1..];
    }
    Some(Period(seconds))
}

impl Setting for Period {
    fn set(&mut self, args: &[&[u8]], _: &Rule, _: Origin) -> Result<(), Reason> {
        const INVALID: &str = "argument must be a length of time such as 90m, 24h or 7d";
        *self = parse(single(args)?).ok_or(INVALID)?;
        Ok(())
    }

    fn value(&self, _: &Rule) -> Vec<u8> {
        // One day is shown as 24h.
        let fits = |unit: &&(u8, u32)| self.0 > unit.1 && self.0.is_multiple_of(unit.1);
        match (self.0, UNITS.iter().find(fits)) {
            (60, _) => "1m".into(),
            (3600, _) => "1h".into(),
            (seconds, Some((name, unit))) => format!("{}{}", seconds / unit, *name as char).into(),
            (seconds, None) => format!("{seconds}").into(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn periods_are_shown_in_their_largest_unit() {
        for (text, seconds, shown) in [
            ("0", 0, "0"),
            ("90", 90, "90s"),
            ("60m", 3600, "1h"),
            ("1H30m", 5400, "90m"),
            ("24h", 86_400, "24h"),
            ("7d", 604_800, "7d"),
        ] {
            let period = parse(text.as_bytes()).unwrap();
            assert_eq!(period, Period(seconds));
            assert_eq!(period.value(&Rule::NONE), shown.as_bytes());
        }
        for wrong in ["", "h", "-1", "1.5h", "1h30", "10ms", "1 h", "99999999d"] {
            assert_eq!(parse(wrong.as_bytes()), None, "{wrong}");
        }
    }
}
