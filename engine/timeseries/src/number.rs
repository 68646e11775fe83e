//! The values of samples as text.

use core::fmt::{self, Write};
use core::ops::Deref;

use reprise_value::number::{ItoaBuffer, parse_f64_bound};

use crate::aggregator::canonical;

/// Parses the value of a sample: a finite number as JSON writes it, or `nan`.
#[inline]
pub(crate) fn parse_value(text: &[u8]) -> Option<f64> {
    if is_json_number(text) {
        return parse_f64_bound(text).filter(|value| value.is_finite());
    }
    let unsigned = (text.strip_prefix(b"-").or(text.strip_prefix(b"+"))).unwrap_or(text);
    (unsigned.eq_ignore_ascii_case(b"nan")).then(|| canonical(f64::NAN))
}

#[inline]
fn is_json_number(text: &[u8]) -> bool {
    fn after_digits(text: &[u8]) -> Option<&[u8]> {
        let digits = text.iter().take_while(|byte| byte.is_ascii_digit()).count();
        (digits > 0).then(|| &text[digits..])
    }
    let rest = match text.strip_prefix(b"-").unwrap_or(text) {
        [b'0', rest @ ..] => Some(rest),
        integer => after_digits(integer),
    };
    let rest = match rest {
        Some([b'.', fraction @ ..]) => after_digits(fraction),
        rest => rest,
    };
    let rest = match rest {
        Some([b'e' | b'E', b'+' | b'-', exponent @ ..] | [b'e' | b'E', exponent @ ..]) => {
            after_digits(exponent)
        }
        rest => rest,
    };
    rest.is_some_and(<[u8]>::is_empty)
}

/// A value as RESP2 has it: the fewest digits that give the same double. It has an exponent if it is below 1, or if its last
/// digits would be unknown: `12.5`, `1E-1`, `1E21`, `NaN`.
#[derive(Default)]
pub(crate) struct ValueText {
    bytes: [u8; 32],
    len: usize,
}

impl ValueText {
    pub(crate) fn new(value: f64) -> ValueText {
        /// Below this, doubles are less than 1 apart.
        const DENSE: f64 = (1u64 << 52) as f64;
        let (mut text, size) = (ValueText::default(), value.abs());
        if value.is_nan() {
            text.push(b"NaN");
            return text;
        }
        text.push(if value.is_sign_negative() { b"-" } else { b"" });
        if size.is_infinite() {
            text.push(b"Infinity");
        } else if size < DENSE && size as i64 as f64 == size {
            text.push(&ItoaBuffer::new(size as i64));
        } else if (1.0..DENSE).contains(&size) {
            text.push(ryu::Buffer::new().format_finite(size).as_bytes());
        } else {
            let sign_len = text.len;
            if (1.0..1e17).contains(&size) {
                write!(text, "{size}").expect("17 digits fit");
            }
            if text.len == sign_len || text.ends_with(b"0") {
                text.len = sign_len;
                write!(text, "{size:E}").expect("17 digits fit");
            }
        }
        text
    }

    fn push(&mut self, bytes: &[u8]) {
        self.bytes[self.len..][..bytes.len()].copy_from_slice(bytes);
        self.len += bytes.len();
    }
}

impl Write for ValueText {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        self.push(text.as_bytes());
        Ok(())
    }
}

impl Deref for ValueText {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        &self.bytes[..self.len]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_have_an_exponent_below_one_and_where_digits_are_unknown() {
        for text in [
            "0",
            "-0",
            "7",
            "-12.5",
            "1000000",
            "2.5E-1",
            "-1E-300",
            "1E21",
            "NaN",
            "-Infinity",
            "1000000000000000",
            "9007199254740991",
            "9E15",
            "1.2E16",
            "12345678901234568",
            "1.2345678901234568E17",
            "1.7976931348623157E308",
            "5E-324",
        ] {
            let value: f64 = text.parse().unwrap();
            assert_eq!(*ValueText::new(value), *text.as_bytes(), "{text}");
        }
    }

    #[test]
    fn values_are_numbers_of_json_or_nan() {
        for text in ["0", "-0.5", "10", "1e3", "1E+3", "2.5e-400"] {
            assert_eq!(parse_value(text.as_bytes()), text.parse().ok(), "{text}");
        }
        for text in ["nan", "-NaN", "+NAN"] {
            assert!(parse_value(text.as_bytes()).unwrap().is_nan());
        }
        for text in [
            "", "-", "+1", "01", ".5", "5.", "1e", "1e+", " 1", "1 ", "0x1", "inf", "1e999",
        ] {
            assert_eq!(parse_value(text.as_bytes()), None, "{text}");
        }
    }
}
