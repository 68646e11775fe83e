//! Parsing and formatting numbers exactly like Redis. Which strings count as integers determines encodings (OBJECT
//! ENCODING, snapshots), and clients see how doubles are formatted.

pub use super::digits::eight_digits;
use super::digits::{self, SAFE_DIGITS};
use super::float_text::{FloatText, Magnitude};
use super::grisu;
use alloc::vec::Vec;
use core::fmt::Write as _;
use core::ops::Deref;

/// Maximum text length of an `i64`: `-9223372036854775808`.
const I64_TEXT_MAX: usize = 20;

/// Parses an integer in canonical form: no `+`, leading zeros, `-0` or spaces, within 64 bits. So the text can be
/// restored from the number.
#[inline]
pub fn parse_i64(text: &[u8]) -> Option<i64> {
    match *text {
        [digit @ b'0'..=b'9'] => Some((digit - b'0').into()),
        [b'1'..=b'9', ..] => i64::try_from(parse_digits(text)?).ok(),
        [b'-', b'1'..=b'9', ..] => 0i64.checked_sub_unsigned(parse_digits(&text[1..])?),
        _ => None,
    }
}

/// Parses a text that consists of up to [`SAFE_DIGITS`] digits.
fn parse_digits(text: &[u8]) -> Option<u64> {
    if text.len() > SAFE_DIGITS {
        return None;
    }
    let (value, rest) = digits::read(0, text);
    rest.is_empty().then_some(value)
}

/// The text of an integer, on the stack.
#[derive(Clone, Copy)]
pub struct ItoaBuffer {
    bytes: [u8; I64_TEXT_MAX],
    start: u8,
}

impl ItoaBuffer {
    /// Formats `value`.
    #[inline]
    pub fn new(value: i64) -> ItoaBuffer {
        let (bytes, start) = digits::twenty_digits(value.unsigned_abs());
        let start = start as u8;
        let text = ItoaBuffer { bytes, start };
        if value < 0 { text.negated() } else { text }
    }

    /// Not inlined: a write at a variable index would make every text be built on the stack, and copied from there.
    #[inline(never)]
    fn negated(mut self) -> ItoaBuffer {
        self.start -= 1;
        self.bytes[usize::from(self.start)] = b'-';
        self
    }
}

impl Deref for ItoaBuffer {
    type Target = [u8];

    #[inline]
    fn deref(&self) -> &[u8] {
        &self.bytes[usize::from(self.start)..]
    }
}

impl core::fmt::Debug for ItoaBuffer {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.write_str(core::str::from_utf8(self).unwrap_or_default())
    }
}

/// Appends the text of an integer.
pub fn write_i64(out: &mut Vec<u8>, value: i64) {
    if (0..10).contains(&value) {
        out.push(b'0' + value as u8);
    } else {
        out.extend_from_slice(&ItoaBuffer::new(value));
    }
}

/// Length of the text of `value`.
pub(crate) fn i64_text_len(value: i64) -> usize {
    let digits = value.unsigned_abs().checked_ilog10().unwrap_or(0) as usize + 1;
    digits + usize::from(value < 0)
}

/// Parses a double as in scores and increments (ZADD, GEOADD, …): everything that `strtod` consumes completely, but no
/// NaN, overflow, or underflow to zero. For the grammar see [`super::float_text`].
pub fn parse_f64(text: &[u8]) -> Option<f64> {
    parse_plain(text).or_else(|| match read_f64(text)? {
        (value, Range::Within) => Some(value),
        _ => None,
    })
}

/// Parses a double as in score ranges (ZRANGEBYSCORE, after the `(`) and in SORT: the text ends at the first NUL byte, an
/// empty text is 0, overflow gives infinity, and underflow zero. NaN and hexadecimal numbers are rejected.
pub fn parse_f64_bound(text: &[u8]) -> Option<f64> {
    if let Some(value) = parse_plain(text) {
        return Some(value);
    }
    let text = &text[..memchr::memchr(0, text).unwrap_or(text.len())];
    if text.is_empty() {
        return Some(0.0);
    }
    if memchr::memchr2(b'x', b'X', text).is_some() {
        return None;
    }
    read_f64(text).map(|(value, _)| value)
}

/// Parses a double as C's `strtod` does when it must consume the whole text: leading white space and hexadecimal numbers
/// are allowed, an empty text is 0, overflow gives infinity, and underflow zero. NaN is rejected.
pub fn parse_c_double(text: &[u8]) -> Option<f64> {
    let text = &text[..memchr::memchr(0, text).unwrap_or(text.len())];
    let is_space = |b: &u8| matches!(b, b' ' | b'\t'..=b'\r');
    let start = text.iter().position(|b| !is_space(b)).unwrap_or(text.len());
    match &text[start..] {
        [] => Some(0.0),
        text => parse_plain(text).or_else(|| Some(read_f64(text)?.0)),
    }
}

/// Whether a number was in the range of `f64`.
#[derive(Clone, Copy, PartialEq)]
enum Range {
    Within,
    Overflow,
    Underflow,
}

fn read_f64(text: &[u8]) -> Option<(f64, Range)> {
    let number = FloatText::parse(text)?;
    let (value, is_zero) = match number.magnitude {
        Magnitude::Decimal {
            integer, fraction, ..
        } => {
            // The grammar was checked. Like the C library, `parse` rounds correctly.
            let value: f64 = core::str::from_utf8(text).ok()?.parse().ok()?;
            let is_zero = integer.iter().chain(fraction).all(|digit| *digit == b'0');
            (value.abs(), is_zero)
        }
        Magnitude::Hex(bits) => {
            let (mantissa, exponent) = bits.round(53, -1074);
            (assemble_f64(mantissa, exponent), bits.mantissa == 0)
        }
        Magnitude::Infinite => {
            return Some((
                if number.negative {
                    -f64::INFINITY
                } else {
                    f64::INFINITY
                },
                Range::Within,
            ));
        }
        Magnitude::NotANumber => return None,
    };
    let range = match value {
        0.0 if !is_zero => Range::Underflow,
        f64::INFINITY => Range::Overflow,
        _ => Range::Within,
    };
    Some((if number.negative { -value } else { value }, range))
}

/// Fast path for common scores: up to [`SAFE_DIGITS`] digits, with a minus sign and a point at most.
fn parse_plain(text: &[u8]) -> Option<f64> {
    let (negative, text) = match text {
        [b'-', rest @ ..] => (true, rest),
        _ => (false, text),
    };
    let value = match digits::read_number(text)? {
        (integer, []) => integer as f64,
        (integer, [b'.', fraction @ ..]) if text.len() <= SAFE_DIGITS + 1 => {
            let (all, []) = digits::read(integer, fraction) else {
                return None;
            };
            quotient(all, POWERS_OF_TEN[fraction.len()])
        }
        _ => return None,
    };
    Some(if negative { -value } else { value })
}

/// A number divided by one of [`POWERS_OF_TEN`], correctly rounded.
fn quotient(number: u64, power: u64) -> f64 {
    if number <= 1 << f64::MANTISSA_DIGITS {
        // Both are exact as doubles.
        return number as i64 as f64 / power as i64 as f64;
    }
    let (up, down) = (number.leading_zeros(), power.leading_zeros());
    let (number, power) = (u128::from(number << up) << 62, u128::from(power << down));
    let whole = number / power;
    // The quotient has at least 62 bits, so the lowest can stand for the remainder when it is rounded.
    let rounded = (whole as i64 | i64::from(whole * power != number)) as f64;
    rounded * f64::from_bits(u64::from(1023 - 62 + down - up) << 52)
}

/// Builds a double from a rounded mantissa of 53 bits, or fewer if the exponent is −1074.
fn assemble_f64(mantissa: u64, exponent: i64) -> f64 {
    if mantissa == 0 {
        return 0.0;
    }
    if exponent > 971 {
        return f64::INFINITY;
    }
    // Subnormal numbers have no hidden bit, and the same exponent as the smallest normal ones.
    let biased = if mantissa >> 52 == 0 {
        0
    } else {
        (exponent + 1075) as u64
    };
    f64::from_bits(biased << 52 | (mantissa & ((1 << 52) - 1)))
}

/// Appends a double as in replies (ZSCORE, ZRANGE WITHSCORES, RESP3) and in the compact encoding of sorted sets: integers up
/// to 2^62 with all their digits, others with few digits, but enough that parsing them gives the same bits: `0.1`, `1e+22`,
/// `inf`, `-0`, `nan`.
pub fn write_f64(out: &mut Vec<u8>, value: f64) {
    match integer_of(value) {
        Some(integer) if !is_negative_zero(value) => write_i64(out, integer),
        _ => write_short(out, value),
    }
}

/// Appends a double with the digits that Redis gives it: see [`grisu`].
fn write_short(out: &mut Vec<u8>, value: f64) {
    if value.is_nan() {
        return out.extend_from_slice(b"nan");
    }
    if value.is_sign_negative() {
        out.push(b'-');
    }
    if value.is_infinite() {
        return out.extend_from_slice(b"inf");
    }
    if value == 0.0 {
        return out.push(b'0');
    }
    let (digits, power) = grisu::digits(value.abs());
    let digits = ItoaBuffer::new(digits as i64);
    let exponent = i64::from(power) + digits.len() as i64 - 1;
    let fixed = match power {
        0.. => power <= 7,
        _ => power > -7 || exponent.abs() < 4,
    };
    if fixed {
        return write_fixed(out, &digits, exponent);
    }
    out.push(digits[0]);
    if digits.len() > 1 {
        out.push(b'.');
        out.extend_from_slice(&digits[1..]);
    }
    out.extend_from_slice(if exponent < 0 { b"e-" } else { b"e+" });
    write_i64(out, exponent.abs());
}

/// Appends a score as in DEBUG DIGEST, which Redis 7.0 calculates from 17 digits (C's `%.17g`).
pub fn write_score(out: &mut Vec<u8>, value: f64) {
    write_significant(out, value, 17);
}

/// Appends a double with up to `precision` significant digits, from 1 to 17, as C's `%.*g` does.
pub fn write_significant(out: &mut Vec<u8>, value: f64, precision: usize) {
    let precision = precision.clamp(1, 17);
    if value.is_nan() {
        return out.extend_from_slice(if value.is_sign_negative() {
            b"-nan"
        } else {
            b"nan"
        });
    }
    if value.is_sign_negative() {
        out.push(b'-');
    }
    if value.is_infinite() {
        return out.extend_from_slice(b"inf");
    }
    if value == 0.0 {
        return out.push(b'0');
    }
    // Formats as d.dddddddddddddddde±x, correctly rounded.
    let mut text = StackText {
        bytes: [0; 32],
        len: 0,
    };
    let _ = write!(text, "{:.*e}", precision - 1, value.abs());
    let text = &text.bytes[..text.len];
    let (mantissa, exponent) =
        text.split_at(text.iter().position(|b| *b == b'e').unwrap_or(text.len()));
    let exponent = exponent.get(1..).and_then(parse_i64).unwrap_or(0);
    let mut digits = [b'0'; 17];
    for (digit, byte) in digits
        .iter_mut()
        .zip(mantissa.iter().filter(|b| **b != b'.'))
    {
        *digit = *byte;
    }
    let significant = digits
        .iter()
        .rposition(|d| *d != b'0')
        .map_or(1, |last| last + 1);
    if (-4..precision as i64).contains(&exponent) {
        write_fixed(out, &digits[..significant], exponent);
    } else {
        out.push(digits[0]);
        if significant > 1 {
            out.push(b'.');
            out.extend_from_slice(&digits[1..significant]);
        }
        out.extend_from_slice(if exponent < 0 { b"e-" } else { b"e+" });
        if exponent.abs() < 10 {
            out.push(b'0');
        }
        write_i64(out, exponent.abs());
    }
}

/// Converts a double to an integer if it is one within ±2^62. Small sorted sets store such scores as integers and
/// therefore lose the sign of −0.
#[inline]
pub fn integer_of(value: f64) -> Option<i64> {
    const LIMIT: f64 = (1u64 << 62) as f64;
    if !(-LIMIT..=LIMIT).contains(&value) {
        return None;
    }
    let integer = value as i64;
    (integer as f64 == value).then_some(integer)
}

fn is_negative_zero(value: f64) -> bool {
    value == 0.0 && value.is_sign_negative()
}

/// Appends the digits with a decimal point; the first digit is multiplied by 10^`exponent`.
fn write_fixed(out: &mut Vec<u8>, digits: &[u8], exponent: i64) {
    if exponent < 0 {
        out.extend_from_slice(b"0.");
        out.extend(core::iter::repeat_n(b'0', (-exponent - 1) as usize));
        out.extend_from_slice(digits);
        return;
    }
    let point = exponent as usize + 1;
    if digits.len() <= point {
        out.extend_from_slice(digits);
        out.extend(core::iter::repeat_n(b'0', point - digits.len()));
    } else {
        out.extend_from_slice(&digits[..point]);
        out.push(b'.');
        out.extend_from_slice(&digits[point..]);
    }
}

/// A formatting buffer on the stack. Longer output is truncated, which cannot happen here.
struct StackText {
    bytes: [u8; 32],
    len: usize,
}

impl core::fmt::Write for StackText {
    fn write_str(&mut self, text: &str) -> core::fmt::Result {
        let room = &mut self.bytes[self.len..];
        let text = &text.as_bytes()[..text.len().min(room.len())];
        room[..text.len()].copy_from_slice(text);
        self.len += text.len();
        Ok(())
    }
}

/// The divisor for each number of digits after the point.
const POWERS_OF_TEN: [u64; SAFE_DIGITS] = {
    let (mut powers, mut i) = ([1; SAFE_DIGITS], 1);
    while i < powers.len() {
        powers[i] = powers[i - 1] * 10;
        i += 1;
    }
    powers
};

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::format;
    use alloc::string::{String, ToString};
    use proptest::prelude::*;

    fn shown(value: f64) -> String {
        let mut out = Vec::new();
        write_f64(&mut out, value);
        String::from_utf8(out).unwrap()
    }

    fn digested(value: f64) -> String {
        let mut out = Vec::new();
        write_score(&mut out, value);
        String::from_utf8(out).unwrap()
    }

    #[test]
    fn only_canonical_integers_are_parsed() {
        for bad in [
            "",
            "-",
            "-0",
            "00",
            "01",
            "-01",
            "+1",
            " 1",
            "1 ",
            "1.0",
            "1e3",
            "0x1",
            "9223372036854775808",
            "-9223372036854775809",
            "18446744073709551616",
            "99999999999999999999",
            "1\0",
        ] {
            assert_eq!(parse_i64(bad.as_bytes()), None, "{bad:?}");
        }
        for good in [
            0,
            1,
            -1,
            9,
            10,
            99,
            100,
            -100,
            i64::MAX,
            i64::MIN,
            i64::MAX - 1,
            i64::MIN + 1,
        ] {
            assert_eq!(parse_i64(good.to_string().as_bytes()), Some(good));
        }
    }

    proptest! {
        #[test]
        fn integers_round_trip(value: i64, shift in 0u32..64) {
            let value = value >> shift;
            let text = value.to_string();
            let mut out = Vec::new();
            write_i64(&mut out, value);
            prop_assert_eq!(&out[..], text.as_bytes());
            prop_assert_eq!(parse_i64(text.as_bytes()), Some(value));
            prop_assert_eq!(i64_text_len(value), text.len());
        }

        #[test]
        fn parsed_integers_format_to_the_same_text(text in "[-+0-9 ]{0,22}") {
            if let Some(value) = parse_i64(text.as_bytes()) {
                prop_assert_eq!(value.to_string(), text);
            }
        }

        #[test]
        fn doubles_round_trip(bits: u64) {
            let value = f64::from_bits(bits);
            prop_assume!(!value.is_nan());
            for text in [shown(value), digested(value)] {
                prop_assert_eq!(parse_f64(text.as_bytes()).map(f64::to_bits), Some(bits), "{}", text);
            }
        }

        #[test]
        fn plain_decimals_are_rounded_like_any_others(text in "-?[0-9]{1,12}(\\.[0-9]{0,12})?|[0-9]{10}\\.[0-9]{7,9}") {
            prop_assert_eq!(parse_f64(text.as_bytes()).map(f64::to_bits), text.parse().ok().map(f64::to_bits));
        }

        /// Half way between two doubles, and next to that.
        #[test]
        fn ties_are_rounded_to_even(integer in 1u64 << 52..1 << 53, fraction in 499..=501) {
            let text = format!("{integer}.{fraction}");
            prop_assert_eq!(parse_plain(text.as_bytes()), text.parse().ok());
        }

        #[test]
        fn hex_doubles_agree_with_their_bits(mantissa in 0u64..1 << 52, exponent in -1022i32..1024) {
            let text = format!("0x1.{mantissa:013x}p{exponent}");
            let expected = f64::from_bits(((exponent + 1023) as u64) << 52 | mantissa);
            prop_assert_eq!(parse_f64(text.as_bytes()), Some(expected));
        }

        #[test]
        fn no_text_panics(text in proptest::collection::vec(any::<u8>(), 0..40)) {
            let _ = (parse_f64(&text), parse_f64_bound(&text), parse_i64(&text));
        }
    }

    #[test]
    fn scores_are_parsed_strictly() {
        let good = [
            ("3", 3.0),
            ("-3.5", -3.5),
            ("+1", 1.0),
            ("1.", 1.0),
            (".5", 0.5),
            ("1e3", 1000.0),
            ("0x10", 16.0),
            ("0x1p-2", 0.25),
            ("inf", f64::INFINITY),
            ("+Inf", f64::INFINITY),
            ("-Infinity", -f64::INFINITY),
            ("5e-324", 5e-324),
            ("0e-999", 0.0),
            ("0x0p-9999", 0.0),
            ("0x1p-1074", 5e-324),
            ("0x1.fffffffffffff7p1023", f64::MAX),
            ("007", 7.0),
        ];
        for (text, value) in good {
            assert_eq!(parse_f64(text.as_bytes()), Some(value), "{text}");
        }
        for bad in [
            "",
            " 1",
            "1 ",
            "nan",
            "-nan",
            "1e400",
            "-1e400",
            "1e-400",
            "0x1p1024",
            "0x1.fffffffffffff8p1023",
            "0x1p-1080",
            "one",
            "1\0",
            "(1",
        ] {
            assert_eq!(parse_f64(bad.as_bytes()), None, "{bad}");
        }
        assert!(parse_f64(b"-0").unwrap().is_sign_negative());
    }

    #[test]
    fn range_bounds_are_parsed_leniently() {
        for (text, value) in [
            ("", 0.0),
            ("\0x", 0.0),
            ("1\0junk", 1.0),
            ("1e400", f64::INFINITY),
            ("-1e400", -f64::INFINITY),
            ("1e-400", 0.0),
        ] {
            assert_eq!(parse_f64_bound(text.as_bytes()), Some(value), "{text}");
        }
        for bad in [" ", "nan", " 1", "1 ", "1x", "(1", "0x10"] {
            assert_eq!(parse_f64_bound(bad.as_bytes()), None, "{bad}");
        }
    }

    /// Compared with the C library's `%.17g`.
    #[test]
    fn digests_have_17_digits() {
        let table = [
            (0.0, "0"),
            (-0.0, "-0"),
            (3.0, "3"),
            (-3.0, "-3"),
            (0.1, "0.10000000000000001"),
            (2.34, "2.3399999999999999"),
            (1.5, "1.5"),
            (1e16, "10000000000000000"),
            (1e17, "1e+17"),
            (-1e17, "-1e+17"),
            (99999999999999984.0, "99999999999999984"),
            (1e20, "1e+20"),
            (1e-4, "0.0001"),
            (1e-5, "1.0000000000000001e-05"),
            (1.7976931348623157e308, "1.7976931348623157e+308"),
            (5e-324, "4.9406564584124654e-324"),
            (123456.789, "123456.789"),
            (f64::INFINITY, "inf"),
            (-f64::INFINITY, "-inf"),
            (0.5f64.powi(20), "9.5367431640625e-07"),
        ];
        for (value, text) in table {
            assert_eq!(digested(value), text);
        }
    }

    /// Compared with Redis 8.0.6.
    #[test]
    fn doubles_are_formatted_like_in_redis() {
        let table = [
            (0.0, "0"),
            (-0.0, "-0"),
            (3.0, "3"),
            (-3.0, "-3"),
            (0.1, "0.1"),
            (-2.34, "-2.34"),
            (1e17, "100000000000000000"),
            (4611686018427387904.0, "4611686018427387904"),
            (5e18, "5e+18"),
            (-1e20, "-1e+20"),
            (18446744073709551615.0, "18446744073709552000"),
            (1e-4, "0.0001"),
            (1e-7, "1e-7"),
            (1.5e-7, "1.5e-7"),
            (1.7976931348623157e308, "1.7976931348623157e+308"),
            (5e-324, "5e-324"),
            (123456.789, "123456.789"),
            (f64::INFINITY, "inf"),
            (-f64::INFINITY, "-inf"),
            (-f64::NAN, "nan"),
            (0.5f64.powi(20), "9.5367431640625e-7"),
            // Not the shortest digits.
            (0.0446000582236326, "0.044600058223632597"),
            (0.812833583106016, "0.8128335831060161"),
        ];
        for (value, text) in table {
            assert_eq!(shown(value), text);
        }
        assert_eq!(
            (
                integer_of(-0.0),
                integer_of(2.5),
                integer_of(f64::NAN),
                integer_of(f64::INFINITY)
            ),
            (Some(0), None, None, None)
        );
    }
}
