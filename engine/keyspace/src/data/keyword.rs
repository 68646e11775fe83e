//! Recognises the names of options.

/// Whether an argument is this keyword in any case. The keyword consists of small letters, so one bit of each byte does
/// not matter, and all bytes are compared at once.
#[inline(always)]
pub(super) fn is_keyword<const N: usize>(arg: &[u8], keyword: &[u8; N]) -> bool {
    const { assert!(N <= 16) };
    debug_assert!(keyword.iter().all(u8::is_ascii_lowercase));
    let folded = |text: &[u8]| {
        let mut bytes = [0; 16];
        bytes[..N].copy_from_slice(text);
        u128::from_ne_bytes(bytes) | u128::from_ne_bytes([0x20; 16])
    };
    arg.len() == N && folded(arg) == folded(keyword)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_case_may_differ() {
        for at in 0..10 {
            for byte in 0..=255 {
                let mut arg = *b"WITHscores";
                arg[at] = byte;
                let expected = arg.eq_ignore_ascii_case(b"withscores");
                assert_eq!(is_keyword(&arg, b"withscores"), expected);
            }
        }
        assert!(!is_keyword(b"withscore", b"withscores"));
        assert!(!is_keyword(b"withscores\0", b"withscores"));
    }
}
