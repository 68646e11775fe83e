//! The encoding of elements in small collections: strings and integers with a length prefix, as in Redis's listpacks.
//!
//! ```text
//! 0xxxxxxx                       integer 0…127
//! 10llllll  data                 string of up to 63 bytes
//! 110xxxxx xxxxxxxx              integer of 13 bits, two's complement, high bits first
//! 1110llll llllllll  data        string of up to 4095 bytes, high bits first
//! 11110000 l4  data              string of up to 2^32-1 bytes           little-endian, like the following
//! 11110001 … 11110100            integer of 16, 24, 32, 64 bits
//! ```
//!
//! A string that is the canonical text of an integer ([`parse_i64`]) is stored as that integer. [`Element`] always uses
//! the shortest encoding; longer ones by other writers are accepted.

use super::number::{self, ItoaBuffer, parse_i64};
use alloc::vec::Vec;
use core::ops::Deref;

/// A decoded element.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Entry<'a> {
    /// An integer, equivalent to its canonical text.
    Int(i64),
    /// Any other string.
    Str(&'a [u8]),
}

/// An element's text: a borrowed string or a formatted integer.
#[derive(Clone, Copy, Debug)]
pub enum Text<'a> {
    /// The digits of an integer.
    Int(ItoaBuffer),
    /// A string.
    Str(&'a [u8]),
}

impl<'a> Entry<'a> {
    /// The element as text.
    #[inline]
    pub fn text(self) -> Text<'a> {
        match self {
            Entry::Int(value) => Text::Int(ItoaBuffer::new(value)),
            Entry::Str(text) => Text::Str(text),
        }
    }

    /// The text of a string; nothing for an integer.
    #[inline]
    pub fn string(self) -> &'a [u8] {
        match self {
            Entry::Int(_) => &[],
            Entry::Str(text) => text,
        }
    }

    /// Length of the text in bytes.
    pub fn text_len(self) -> usize {
        match self {
            Entry::Int(value) => number::i64_text_len(value),
            Entry::Str(text) => text.len(),
        }
    }

    /// The integer whose canonical text this is, if any.
    pub fn as_i64(self) -> Option<i64> {
        match self {
            Entry::Int(value) => Some(value),
            Entry::Str(text) => parse_i64(text),
        }
    }

    /// Appends the text.
    pub fn write_to(self, out: &mut Vec<u8>) {
        match self {
            Entry::Int(value) => number::write_i64(out, value),
            Entry::Str(text) => out.extend_from_slice(text),
        }
    }
}

impl Deref for Text<'_> {
    type Target = [u8];

    #[inline]
    fn deref(&self) -> &[u8] {
        match self {
            Text::Int(digits) => digits,
            Text::Str(text) => text,
        }
    }
}

/// An encoded element: a header (for integers, the whole encoding) and string data.
pub(super) struct Element<'a> {
    head: [u8; 9],
    head_len: usize,
    body: &'a [u8],
}

impl<'a> Element<'a> {
    #[inline]
    pub(super) fn of_text(text: &'a [u8]) -> Element<'a> {
        match parse_i64(text) {
            Some(value) => Element::of_int(value),
            None => Element::of_str(text),
        }
    }

    /// A string, even if it is the text of an integer.
    #[inline]
    pub(super) fn of_str(text: &'a [u8]) -> Element<'a> {
        let (mut head, len) = ([0; 9], text.len());
        let head_len = match len {
            0..64 => {
                head[0] = 0x80 | len as u8;
                1
            }
            64..4096 => {
                head[0] = 0xE0 | (len >> 8) as u8;
                head[1] = len as u8;
                2
            }
            _ => {
                head[0] = 0xF0;
                // Longer strings fail the assertion on the total length.
                head[1..5].copy_from_slice(&(len as u32).to_le_bytes());
                5
            }
        };
        Element {
            head,
            head_len,
            body: text,
        }
    }

    #[inline]
    pub(super) fn of_int(value: i64) -> Element<'a> {
        // What follows the first `head_len` bytes does not matter.
        let (first, rest, head_len) = match value {
            0..=127 => (value as u8, 0, 1),
            -4096..=4095 => (0xC0 | (value >> 8) as u8 & 0x1F, value, 2),
            -0x8000..=0x7FFF => (0xF1, value, 3),
            -0x80_0000..=0x7F_FFFF => (0xF2, value, 4),
            -0x8000_0000..=0x7FFF_FFFF => (0xF3, value, 5),
            _ => (0xF4, value, 9),
        };
        let mut head = [first; 9];
        head[1..].copy_from_slice(&rest.to_le_bytes());
        Element {
            head,
            head_len,
            body: &[],
        }
    }

    #[inline]
    pub(super) fn of_entry(entry: Entry<'a>) -> Element<'a> {
        match entry {
            Entry::Int(value) => Element::of_int(value),
            Entry::Str(text) => Element::of_text(text),
        }
    }

    #[inline]
    fn head(&self) -> &[u8] {
        &self.head[..self.head_len]
    }

    /// Encoded length in bytes.
    #[inline]
    pub(super) fn size(&self) -> usize {
        self.head_len + self.body.len()
    }

    /// Writes the encoding to the first [`size`](Self::size) bytes of `out`.
    #[inline]
    pub(super) fn write(&self, out: &mut [u8]) {
        let (head, body) = out[..self.size()].split_at_mut(self.head_len);
        // Copies of a known length need no call.
        match head {
            [first] => *first = self.head[0],
            [_, _] => head.copy_from_slice(&self.head[..2]),
            _ => head.copy_from_slice(self.head()),
        }
        if !body.is_empty() {
            body.copy_from_slice(self.body);
        }
    }

    /// Appends the encoding.
    #[inline]
    pub(super) fn append_to(&self, out: &mut Vec<u8>) {
        match self.head_len {
            1 => out.push(self.head[0]),
            2 => out.extend_from_slice(&self.head[..2]),
            _ => out.extend_from_slice(self.head()),
        }
        out.extend_from_slice(self.body);
    }

    /// The first byte, which gives the type and usually the length, and the last byte.
    #[inline]
    pub(super) fn ends(&self) -> (u8, u8) {
        let last = self.body.last().unwrap_or(&self.head[self.head_len - 1]);
        (self.head[0], *last)
    }

    /// Whether `stored` is exactly this element's encoding.
    #[inline]
    pub(super) fn is(&self, stored: &[u8]) -> bool {
        if let (1, [first, body @ ..]) = (self.head_len, stored) {
            return *first == self.head[0] && body == self.body;
        }
        let (head, body) = stored.split_at(self.head_len.min(stored.len()));
        head == self.head() && body == self.body
    }
}

#[inline]
pub(super) fn read_u32(bytes: &[u8], at: usize) -> u32 {
    u32::from_le_bytes([bytes[at], bytes[at + 1], bytes[at + 2], bytes[at + 3]])
}

/// Encoded length of the valid element at `at`.
#[inline(always)]
pub(super) fn size_at(bytes: &[u8], at: usize) -> usize {
    let head = bytes[at];
    match head {
        0x80..=0xBF => 1 + usize::from(head & 0x3F),
        0x00..=0x7F => 1,
        0xC0..=0xDF => 2,
        0xE0..=0xEF => 2 + (usize::from(head & 0x0F) << 8 | usize::from(bytes[at + 1])),
        0xF0 => 5 + read_u32(bytes, at + 1) as usize,
        0xF1..=0xF3 => usize::from(head - 0xF1) + 3,
        _ => 9,
    }
}

/// Decodes the valid element at `at`; also returns its encoded length.
#[inline(always)]
pub(super) fn decode(bytes: &[u8], at: usize) -> (Entry<'_>, usize) {
    let rest = &bytes[at..];
    let string =
        |header: usize, len: usize| (Entry::Str(&rest[header..header + len]), header + len);
    let int = |value: i64, size: usize| (Entry::Int(value), size);
    match rest[0] {
        head @ 0x80..=0xBF => string(1, usize::from(head & 0x3F)),
        head @ 0x00..=0x7F => int(head.into(), 1),
        head @ 0xC0..=0xDF => int((i16::from_be_bytes([head, rest[1]]) << 3 >> 3).into(), 2),
        head @ 0xE0..=0xEF => string(2, usize::from(head & 0x0F) << 8 | usize::from(rest[1])),
        _ => decode_wide(rest),
    }
}

/// Decodes a valid element that begins with a byte from `0xF0` on.
fn decode_wide(bytes: &[u8]) -> (Entry<'_>, usize) {
    let (value, size) = match *bytes {
        [0xF1, a, b, ..] => (i16::from_le_bytes([a, b]).into(), 3),
        [0xF2, a, b, c, ..] => ((i32::from_le_bytes([0, a, b, c]) >> 8).into(), 4),
        [0xF3, a, b, c, d, ..] => (i32::from_le_bytes([a, b, c, d]).into(), 5),
        [0xF4, a, b, c, d, e, f, g, h, ..] => (i64::from_le_bytes([a, b, c, d, e, f, g, h]), 9),
        _ => {
            let size = 5 + read_u32(bytes, 1) as usize;
            return (Entry::Str(&bytes[5..size]), size);
        }
    };
    (Entry::Int(value), size)
}

/// Whether a valid element is encoded as [`Element`] would encode it. No two encodings of a text have the same length.
#[inline(always)]
pub(super) fn is_shortest(element: &[u8]) -> bool {
    matches!(element, [0x00..=0x7F] | [0x80..=0xBF, b':'..=0xFF, ..])
        || Element::of_entry(decode(element, 0).0).size() == element.len()
}

/// Encoded length of the element at `at` in untrusted bytes, which may exceed them. `None` if the header is invalid or
/// truncated.
#[inline(always)]
pub(super) fn checked_size(bytes: &[u8], at: usize) -> Option<usize> {
    let needed = match *bytes.get(at)? {
        0xE0..=0xEF => 2,
        0xF0 => 5,
        0xF5..=0xFF => return None,
        _ => 1,
    };
    (bytes.len() - at >= needed).then(|| size_at(bytes, at))
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::format;
    use alloc::string::ToString;
    use alloc::vec;
    use proptest::prelude::*;

    fn stored(text: &[u8]) -> Vec<u8> {
        let mut bytes = Vec::new();
        Element::of_text(text).append_to(&mut bytes);
        bytes
    }

    fn check(text: &[u8]) {
        let element = Element::of_text(text);
        let bytes = stored(text);
        let mut written = vec![0xAA; bytes.len() + 1];
        element.write(&mut written);
        assert_eq!((written.pop(), &written), (Some(0xAA), &bytes));
        let (entry, size) = decode(&bytes, 0);
        assert_eq!((&*entry.text(), size), (text, bytes.len()));
        assert_eq!((element.size(), size_at(&bytes, 0)), (size, size));
        assert_eq!(checked_size(&bytes, 0), Some(size));
        assert_eq!(Some(element.ends().0), bytes.first().copied());
        assert_eq!(Some(element.ends().1), bytes.last().copied());
        assert!(element.is(&bytes) && Element::of_entry(entry).is(&bytes));
    }

    #[test]
    fn strings_of_all_lengths_survive_a_round_trip() {
        for len in [0, 1, 63, 64, 4095, 4096, 70_000] {
            check(&vec![b'x'; len]);
        }
    }

    #[test]
    fn different_elements_have_different_encodings() {
        let texts = ["", "0", "00", "7", "07", "a", "ab", "128", "4096", "-1"];
        for a in texts {
            for b in texts {
                let same = Element::of_text(a.as_bytes()).is(&stored(b.as_bytes()));
                assert_eq!(same, a == b, "{a} {b}");
            }
        }
    }

    #[test]
    fn invalid_and_truncated_headers_are_rejected() {
        for bytes in [&[][..], &[0xE1], &[0xF0, 1, 2, 3], &[0xF5], &[0xFF]] {
            assert_eq!(checked_size(bytes, 0), None, "{bytes:?}");
        }
        assert_eq!(
            checked_size(&[0xF0, 0xFF, 0xFF, 0xFF, 0xFF], 0),
            Some((1 << 32) + 4)
        );
    }

    proptest! {
        #[test]
        fn canonical_integers_are_stored_as_integers(value: i64, shift in 0u32..64, more in 0u8..3) {
            let text = (value >> shift).to_string();
            check(text.as_bytes());
            check(format!("{}{text}{}", &"0"[..usize::from(more % 2)], &" "[..usize::from(more / 2)]).as_bytes());
        }
    }
}
