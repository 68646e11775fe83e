//! Unsigned numbers of variable length (LEB128): seven bits a byte, the lowest first. The high bit says that a byte follows.

use alloc::vec::Vec;

/// Appends a number.
#[inline]
pub fn push(out: &mut Vec<u8>, mut number: u64) {
    while number >= 0x80 {
        out.push(number as u8 | 0x80);
        number >>= 7;
    }
    out.push(number as u8);
}

/// Takes a number off the front of `bytes`. `None` if they end too early, or if it has more than ten bytes.
#[inline]
pub fn take(bytes: &mut &[u8]) -> Option<u64> {
    if let Some((&byte @ ..0x80, rest)) = bytes.split_first() {
        *bytes = rest;
        return Some(byte.into());
    }
    take_long(bytes)
}

#[inline]
fn take_long(bytes: &mut &[u8]) -> Option<u64> {
    let (mut number, mut shift) = (0, 0);
    while shift < u64::BITS {
        let byte = *bytes.split_off_first()?;
        number |= u64::from(byte & 0x7f) << shift;
        if byte < 0x80 {
            return Some(number);
        }
        shift += 7;
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_have_the_bytes_of_leb128() {
        let largest = [0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 1];
        for (number, mut bytes) in [
            (0, &[0][..]),
            (127, &[0x7f]),
            (128, &[0x80, 1]),
            (624_485, &[0xe5, 0x8e, 0x26]),
            (u64::MAX, &largest),
        ] {
            let mut written = Vec::new();
            push(&mut written, number);
            assert_eq!(written, bytes);
            assert_eq!(take(&mut &bytes[..bytes.len() - 1]), None);
            assert_eq!(take(&mut bytes), Some(number));
            assert!(bytes.is_empty());
        }
        assert_eq!(take(&mut &[&[0x80; 10][..], &[0]].concat()[..]), None);
    }
}
