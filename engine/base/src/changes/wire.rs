//! Numbers and byte strings as recordings have them: LEB128, zigzag for differences, a length before bytes.

use alloc::vec::Vec;

use crate::value::varint;

/// Appends numbers: at once, if each takes one byte.
#[inline(always)]
pub(super) fn put_numbers<const N: usize>(out: &mut Vec<u8>, numbers: [u64; N]) {
    match numbers.iter().fold(0, |bits, number| bits | number) {
        ..0x80 => out.extend_from_slice(&numbers.map(|number| number as u8)),
        _ => put_each(out, &numbers),
    }
}

#[inline(never)]
fn put_each(out: &mut Vec<u8>, numbers: &[u64]) {
    numbers.iter().for_each(|number| varint::push(out, *number));
}

/// The difference of a number from `last`, which it then replaces, in the form in which it is written.
#[inline]
pub(super) fn difference(last: &mut u64, number: u64) -> u64 {
    let difference = number.wrapping_sub(core::mem::replace(last, number)) as i64;
    (difference << 1 ^ difference >> 63) as u64
}

/// Appends a number as its difference from `last`, which it then replaces.
#[inline]
pub fn put_difference(out: &mut Vec<u8>, last: &mut u64, number: u64) {
    varint::push(out, difference(last, number));
}

/// Appends bytes with their length.
#[inline]
pub fn put_bytes(out: &mut Vec<u8>, bytes: &[u8]) {
    varint::push(out, bytes.len() as u64);
    // (Even to copy nothing is a call.)
    if !bytes.is_empty() {
        out.extend_from_slice(bytes);
    }
}

/// The bytes end too early, or mean nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("an entry is malformed")]
pub struct Malformed;

/// What is left to be read.
#[derive(Clone, Copy, Debug)]
pub struct Reader<'a>(pub &'a [u8]);

impl<'a> Reader<'a> {
    /// The next byte; `None` at the end.
    #[inline]
    pub fn tag(&mut self) -> Option<u8> {
        self.0.split_off_first().copied()
    }

    /// Reads what [`varint::push`] wrote.
    #[inline]
    pub fn number<T: TryFrom<u64>>(&mut self) -> Result<T, Malformed> {
        let number = varint::take(&mut self.0).ok_or(Malformed)?;
        T::try_from(number).map_err(|_| Malformed)
    }

    /// Reads what [`put_difference`] wrote.
    #[inline]
    pub fn difference(&mut self, last: &mut u64) -> Result<u64, Malformed> {
        let zigzag: u64 = self.number()?;
        *last = last.wrapping_add(zigzag >> 1 ^ (zigzag & 1).wrapping_neg());
        Ok(*last)
    }

    /// Reads what [`put_bytes`] wrote.
    #[inline]
    pub fn bytes(&mut self) -> Result<&'a [u8], Malformed> {
        let len: usize = self.number()?;
        self.0.split_off(..len).ok_or(Malformed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_written_together_as_they_are_one_by_one() {
        for numbers in [[0, 1, 127], [128, 0, 0], [0, 0, 256], [64, u64::MAX, 63]] {
            let (mut together, mut single) = (Vec::new(), Vec::new());
            put_numbers(&mut together, numbers);
            for number in numbers {
                varint::push(&mut single, number);
            }
            assert_eq!(together, single);
        }
    }

    #[test]
    fn what_is_written_is_read_and_no_part_of_it() {
        let numbers = [0, 127, 128, u64::MAX, 5, 1 << 63, 4];
        let (mut out, mut last) = (Vec::new(), 0);
        for number in numbers {
            varint::push(&mut out, number);
            put_difference(&mut out, &mut last, number);
        }
        put_bytes(&mut out, b"end");
        let read = |bytes| {
            let (mut reader, mut last) = (Reader(bytes), 0);
            for number in numbers {
                assert_eq!(reader.number::<u64>()?, number);
                assert_eq!(reader.difference(&mut last)?, number);
            }
            reader.bytes()
        };
        assert_eq!(read(&out), Ok(&b"end"[..]));
        for len in 0..out.len() {
            assert_eq!(read(&out[..len]), Err(Malformed));
        }
        assert_eq!(Reader(&[0xff; 11]).number::<u64>(), Err(Malformed));
        assert_eq!(Reader(&[0x80, 2]).number::<u8>(), Err(Malformed));
    }
}
