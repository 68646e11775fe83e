//! Finds the next special byte of a string, eight bytes at a time.

const ONES: u64 = 0x0101_0101_0101_0101;

/// Sets the high bit in the first byte of `word` that is below `limit` (at most 128), and in none before it.
#[inline(always)]
pub(super) fn bytes_below(word: u64, limit: u8) -> u64 {
    word.wrapping_sub(ONES * u64::from(limit)) & !word & (ONES << 7)
}

/// Like `bytes_below`, for the first byte that is `byte`.
#[inline(always)]
pub(super) fn bytes_equal(word: u64, byte: u8) -> u64 {
    bytes_below(word ^ (ONES * u64::from(byte)), 1)
}

/// The number of bytes before the first that `special` marks.
#[inline(always)]
pub(super) fn plain_len(text: &[u8], special: impl Fn(u64) -> u64) -> usize {
    let (words, tail) = text.as_chunks::<8>();
    for (i, word) in words.iter().enumerate() {
        let marks = special(u64::from_le_bytes(*word));
        if marks != 0 {
            return 8 * i + marks.trailing_zeros() as usize / 8;
        }
    }
    let last = (tail.iter().rev()).fold(0, |word, &byte| word << 8 | u64::from(byte));
    8 * words.len() + (special(last).trailing_zeros() as usize / 8).min(tail.len())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn the_first_special_byte_is_found(text in prop::collection::vec(any::<u8>(), 0..40), byte: u8, limit in 0u8..33) {
            let expected = text.iter().take_while(|&&c| c != byte && c >= limit).count();
            let special = |word| bytes_equal(word, byte) | bytes_below(word, limit);
            prop_assert_eq!(plain_len(&text, special), expected);
        }
    }
}
