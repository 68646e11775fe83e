//! Exact sums of increments. They are decimal, so that taking 0.1 back from 10.8 gives 10.7.

use alloc::format;
use alloc::string::String;

/// The number of digits after the point, and the value of 1.
const DIGITS: i32 = 18;
const ONE: i128 = 10_i128.pow(DIGITS as u32);

/// A number below 10^20, with 18 digits after the point. That is enough for the difference of any two 64-bit integers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Amount(i128);

impl Amount {
    /// Zero.
    pub const ZERO: Amount = Amount(0);

    /// Reads a number such as `-12`, `0.5` or `1e-05`. `None` if it is none, or does not fit.
    pub fn parse(text: &[u8]) -> Option<Amount> {
        let text = str::from_utf8(text.get(..64).map_or(text, |_| &[])).ok()?;
        let (digits, exponent) = text.split_once(['e', 'E']).unwrap_or((text, "0"));
        let (whole, fraction) = digits.split_once('.').unwrap_or((digits, ""));
        if !fraction.bytes().all(|byte| byte.is_ascii_digit()) {
            return None;
        }
        let number: i128 = format!("{whole}{fraction}").parse().ok()?;
        let shift = i32::from(exponent.parse::<i16>().ok()?) + DIGITS - fraction.len() as i32;
        let factor = 10_i128.checked_pow(shift.unsigned_abs())?;
        match shift {
            0.. => number.checked_mul(factor).map(Amount),
            _ => Some(number / factor).filter(|it| *it != 0).map(Amount),
        }
    }

    /// `None` if the sum does not fit.
    pub fn plus(self, other: Amount) -> Option<Amount> {
        self.0.checked_add(other.0).map(Amount)
    }

    /// `None` if the difference does not fit.
    pub fn minus(self, other: Amount) -> Option<Amount> {
        self.0.checked_sub(other.0).map(Amount)
    }

    /// The amount's shortest text without an exponent. An integer's text has no point.
    pub fn text(self) -> String {
        let (sign, size) = (if self.0 < 0 { "-" } else { "" }, self.0.unsigned_abs());
        let text = format!("{sign}{}.{:018}", size / ONE as u128, size % ONE as u128);
        text.trim_end_matches('0').trim_end_matches('.').into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str) -> Option<Amount> {
        Amount::parse(text.as_bytes())
    }

    #[test]
    fn differences_are_exact() {
        for (from, taken, left) in [
            ("10.8", "0.1", "10.7"),
            ("100", "0", "100"),
            ("0.5", "1", "-0.5"),
            ("1e-05", "1e-5", "0"),
            ("1.5e3", "-0.25", "1500.25"),
            (
                "9223372036854775807",
                "-9223372036854775808",
                "18446744073709551615",
            ),
        ] {
            let difference = parse(from).unwrap().minus(parse(taken).unwrap());
            assert_eq!(difference.unwrap().text(), left);
        }
    }

    #[test]
    fn other_texts_and_numbers_that_do_not_fit_are_refused() {
        for text in [
            "", ".", "-", "inf", "1e", ".-1", "1.2.3", "1e30", "1e-30", "1e99999",
        ] {
            assert_eq!(parse(text), None, "{text}");
        }
    }
}
