//! Reads and writes decimal digits, eight at a time. A word holds eight characters, the first in its lowest byte.

/// Eight times `0`.
const ZEROS: u64 = 0x3030_3030_3030_3030;

/// The first number with more than eight digits.
pub(super) const NINE_DIGITS: u64 = 100_000_000;

/// Numbers of up to this many digits fit 64 bits.
pub(super) const SAFE_DIGITS: usize = 19;

/// Appends the digits at the start of `text` to those of `value`, modulo 2⁶⁴. Also returns the rest of the text.
#[inline(always)]
pub(super) fn read(mut value: u64, mut text: &[u8]) -> (u64, &[u8]) {
    while let Some((eight, rest)) = text.split_first_chunk()
        && let Some(eight) = value_of(u64::from_le_bytes(*eight))
    {
        (value, text) = (value.wrapping_mul(NINE_DIGITS).wrapping_add(eight), rest);
    }
    while let [digit @ b'0'..=b'9', rest @ ..] = text {
        let digit = u64::from(digit - b'0');
        (value, text) = (value.wrapping_mul(10).wrapping_add(digit), rest);
    }
    (value, text)
}

/// The number at the start of `text` and the rest, if it has from 1 to [`SAFE_DIGITS`] digits.
#[inline(always)]
pub(super) fn read_number(text: &[u8]) -> Option<(u64, &[u8])> {
    let (value, rest) = read(0, text);
    let digits = text.len() - rest.len();
    (1..=SAFE_DIGITS).contains(&digits).then_some((value, rest))
}

/// The value of eight characters, if all are digits. Each round joins the neighbouring lanes of the word.
#[inline(always)]
fn value_of(word: u64) -> Option<u64> {
    let ones = word ^ ZEROS;
    // A byte above 9 has its highest bit set, or gets it by the addition.
    if (ones | ones.wrapping_add(0x7676_7676_7676_7676)) & 0x8080_8080_8080_8080 != 0 {
        return None;
    }
    let twos = (ones * 10 + (ones >> 8)) & 0x00FF_00FF_00FF_00FF;
    let fours = (twos * 100 + (twos >> 16)) & 0x0000_FFFF_0000_FFFF;
    Some((fours & 0xFFFF) * 10_000 + (fours >> 32))
}

/// The values of the eight digits of a number below 10⁸.
///
/// Each round divides all lanes of the word at once, by a multiplication that is exact in their range.
#[inline(always)]
fn spread(value: u32) -> u64 {
    let fours = u64::from(value / 10_000) | u64::from(value % 10_000) << 32;
    let hundreds = (fours * 10_486) >> 20 & 0x0000_007F_0000_007F;
    let twos = hundreds | (fours - hundreds * 100) << 16;
    let tens = (twos * 103) >> 10 & 0x000F_000F_000F_000F;
    tens | (twos - tens * 10) << 8
}

/// The digits of a number below 10⁸, and how many they are.
#[inline]
pub fn eight_digits(value: u64) -> (u64, usize) {
    let digits = spread(value as u32);
    let zeros = (digits | 1 << 56).trailing_zeros() / 8;
    ((digits | ZEROS) >> (8 * zeros), 8 - zeros as usize)
}

/// A number as twenty digits, and the index at which it begins after the leading zeros.
#[inline(always)]
pub(super) fn twenty_digits(value: u64) -> ([u8; 20], usize) {
    let leading_zeros = |digits: u64| digits.trailing_zeros() as usize / 8;
    let (mut top, mut middle, low) = (0, 0, spread((value % NINE_DIGITS) as u32));
    let start = match value / NINE_DIGITS {
        0 => 12 + leading_zeros(low | 1 << 56),
        upper @ ..NINE_DIGITS => {
            middle = spread(upper as u32);
            4 + leading_zeros(middle)
        }
        upper => {
            top = spread((upper / NINE_DIGITS) as u32) >> 32;
            middle = spread((upper % NINE_DIGITS) as u32);
            leading_zeros(top)
        }
    };
    let mut digits = [0; 20];
    digits[..4].copy_from_slice(&((top | ZEROS) as u32).to_le_bytes());
    digits[4..12].copy_from_slice(&(middle | ZEROS).to_le_bytes());
    digits[12..].copy_from_slice(&(low | ZEROS).to_le_bytes());
    (digits, start)
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::format;
    use proptest::prelude::*;

    #[test]
    fn reading_ends_at_any_other_byte_in_any_place() {
        for at in 0..SAFE_DIGITS {
            for other in (0..=255u8).filter(|byte| !byte.is_ascii_digit()) {
                let mut text = [b'9'; SAFE_DIGITS];
                text[at] = other;
                assert_eq!(read(0, &text), (10u64.pow(at as u32) - 1, &text[at..]));
            }
        }
    }

    fn check(value: u64) {
        let (text, (digits, start)) = (format!("{value}"), twenty_digits(value));
        assert_eq!(&digits[start..], text.as_bytes());
        assert_eq!(read(0, text.as_bytes()), (value, &[][..]));
        let whole = read_number(text.as_bytes()).map(|(value, _)| value);
        assert_eq!(whole, (text.len() <= SAFE_DIGITS).then_some(value));
    }

    #[test]
    fn numbers_around_powers_of_ten_survive_a_round_trip() {
        for power in (0..20).map(|n| 10u64.pow(n)) {
            [power - 1, power, power + 1].into_iter().for_each(check);
        }
        check(u64::MAX);
    }

    proptest! {
        #[test]
        fn numbers_survive_a_round_trip(value: u64, shift in 0u32..64) {
            check(value >> shift);
        }
    }
}
