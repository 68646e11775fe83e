//! Ids of stream entries: `milliseconds-sequence`, 64 bits each, in ascending order.

use core::ops::Deref;

use crate::digits::{NINE_DIGITS, eight_digits, read_number, twenty_digits};

/// An entry's id.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct StreamId {
    /// Usually the Unix time in milliseconds.
    pub ms: u64,
    /// Distinguishes entries of the same millisecond.
    pub seq: u64,
}

/// An id in a command's argument.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IdText {
    /// `-`: the smallest id.
    Least,
    /// `+`: the greatest id.
    Greatest,
    /// `ms-seq`.
    Full(StreamId),
    /// Only `ms`.
    Time(u64),
    /// `ms-*`: the server chooses the sequence number.
    AnySequence(u64),
}

impl StreamId {
    /// `0-0`, which is no valid id for an entry.
    pub const MIN: StreamId = StreamId { ms: 0, seq: 0 };
    /// The greatest id.
    pub const MAX: StreamId = StreamId {
        ms: u64::MAX,
        seq: u64::MAX,
    };

    /// An id from its two parts.
    pub const fn new(ms: u64, seq: u64) -> StreamId {
        StreamId { ms, seq }
    }

    /// The next id; `None` for the greatest.
    pub fn next(self) -> Option<StreamId> {
        match (self.seq.checked_add(1), self.ms.checked_add(1)) {
            (Some(seq), _) => Some(StreamId { seq, ..self }),
            (None, Some(ms)) => Some(StreamId { ms, seq: 0 }),
            (None, None) => None,
        }
    }

    /// The previous id; `None` for the smallest.
    pub fn prev(self) -> Option<StreamId> {
        match (self.seq.checked_sub(1), self.ms.checked_sub(1)) {
            (Some(seq), _) => Some(StreamId { seq, ..self }),
            (None, Some(ms)) => Some(StreamId { ms, seq: u64::MAX }),
            (None, None) => None,
        }
    }

    /// Whether this is `0-0`.
    pub fn is_zero(self) -> bool {
        self == StreamId::MIN
    }

    /// How far apart two ids are. A millisecond counts for more than any difference of sequence numbers.
    pub(super) fn distance(self, other: StreamId) -> (u64, u64) {
        (self.ms.abs_diff(other.ms), self.seq.abs_diff(other.seq))
    }

    /// The id as in snapshots: sixteen bytes, big-endian, so that they sort like ids.
    pub fn to_bytes(self) -> [u8; 16] {
        (u128::from(self.ms) << 64 | u128::from(self.seq)).to_be_bytes()
    }

    /// The reverse of [`StreamId::to_bytes`].
    pub fn from_bytes(bytes: [u8; 16]) -> StreamId {
        let both = u128::from_be_bytes(bytes);
        StreamId {
            ms: (both >> 64) as u64,
            seq: both as u64,
        }
    }

    /// The id's text.
    pub fn text(self) -> IdBuffer {
        let (ms, start) = twenty_digits(self.ms);
        let mut bytes = [b'-'; 41];
        bytes[..20].copy_from_slice(&ms);
        let len = if self.seq < NINE_DIGITS {
            let (digits, len) = eight_digits(self.seq);
            bytes[21..29].copy_from_slice(&digits.to_le_bytes());
            len
        } else {
            let (mut digits, start) = twenty_digits(self.seq);
            digits.copy_within(start.., 0);
            bytes[21..].copy_from_slice(&digits);
            digits.len() - start
        };
        let (start, end) = (start as u8, 21 + len as u8);
        IdBuffer { bytes, start, end }
    }
}

impl IdText {
    /// Parses an id as leniently as Redis: the text ends at a NUL byte, and each part may be anything that C's
    /// `strtoull` accepts (white space, a sign, leading zeros).
    pub fn parse(text: &[u8]) -> Option<IdText> {
        if let Some((ms, [b'-', rest @ ..])) = read_number(text)
            && let Some((seq, [])) = read_number(rest)
        {
            return Some(IdText::Full(StreamId { ms, seq }));
        }
        if text.len() > 127 {
            return None;
        }
        let text = &text[..memchr::memchr(0, text).unwrap_or(text.len())];
        match text {
            b"-" => return Some(IdText::Least),
            b"+" => return Some(IdText::Greatest),
            _ => {}
        }
        let Some(dash) = memchr::memchr(b'-', text) else {
            return parse_u64(text).map(IdText::Time);
        };
        let ms = parse_u64(&text[..dash])?;
        match &text[dash + 1..] {
            b"*" => Some(IdText::AnySequence(ms)),
            seq => Some(IdText::Full(StreamId {
                ms,
                seq: parse_u64(seq)?,
            })),
        }
    }

    /// The id; `missing_seq` is used if there is no sequence number. `None` for `ms-*`.
    pub fn id(self, missing_seq: u64) -> Option<StreamId> {
        match self {
            IdText::Least => Some(StreamId::MIN),
            IdText::Greatest => Some(StreamId::MAX),
            IdText::Full(id) => Some(id),
            IdText::Time(ms) => Some(StreamId {
                ms,
                seq: missing_seq,
            }),
            IdText::AnySequence(_) => None,
        }
    }

    /// Like [`IdText::id`], but `None` also for `-` and `+`.
    pub fn strict(self, missing_seq: u64) -> Option<StreamId> {
        match self {
            IdText::Least | IdText::Greatest => None,
            other => other.id(missing_seq),
        }
    }
}

/// Parses a complete text like `strtoull`. As in Redis, canonical negative numbers are rejected, though `strtoull`
/// would accept them modulo 2⁶⁴.
fn parse_u64(text: &[u8]) -> Option<u64> {
    if crate::number::parse_i64(text).is_some_and(|n| n < 0) {
        return None;
    }
    let is_space = |b: &&u8| matches!(b, b' ' | b'\t'..=b'\r');
    let text = &text[text.iter().take_while(is_space).count()..];
    let (negative, digits) = match text {
        [b'-', rest @ ..] => (true, rest),
        [b'+', rest @ ..] => (false, rest),
        _ => (false, text),
    };
    if digits.is_empty() {
        return None;
    }
    let mut value = 0u64;
    for digit in digits {
        let digit = digit.wrapping_sub(b'0');
        if digit > 9 {
            return None;
        }
        value = value.checked_mul(10)?.checked_add(u64::from(digit))?;
    }
    Some(if negative {
        value.wrapping_neg()
    } else {
        value
    })
}

/// An id's text on the stack.
#[derive(Clone, Copy)]
pub struct IdBuffer {
    /// The dash is in the middle.
    bytes: [u8; 41],
    start: u8,
    end: u8,
}

impl Deref for IdBuffer {
    type Target = [u8];

    #[inline]
    fn deref(&self) -> &[u8] {
        &self.bytes[self.start.into()..self.end.into()]
    }
}

impl core::fmt::Display for StreamId {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        write!(f, "{}-{}", self.ms, self.seq)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::string::ToString;
    use proptest::prelude::*;

    #[test]
    fn ids_are_parsed_like_in_redis() {
        let full = |ms, seq| Some(IdText::Full(StreamId { ms, seq }));
        for (text, id) in [
            ("1-2", full(1, 2)),
            ("0-0", full(0, 0)),
            (
                "18446744073709551615-18446744073709551615",
                full(u64::MAX, u64::MAX),
            ),
            ("18446744073709551616-0", None),
            ("7", Some(IdText::Time(7))),
            ("007", Some(IdText::Time(7))),
            (" +7", Some(IdText::Time(7))),
            ("7 ", None),
            ("", None),
            ("-1", None),
            ("1-", None),
            ("1--5", None),
            ("1--05", full(1, 5u64.wrapping_neg())),
            ("1- -5", full(1, 5u64.wrapping_neg())),
            ("1-*", Some(IdText::AnySequence(1))),
            ("1-**", None),
            ("*", None),
            ("-", Some(IdText::Least)),
            ("+", Some(IdText::Greatest)),
            ("1-2\x003", full(1, 2)),
            ("1-2-3", None),
        ] {
            assert_eq!(IdText::parse(text.as_bytes()), id, "{text:?}");
        }
    }

    #[test]
    fn next_and_previous_ids() {
        assert_eq!(StreamId::MAX.next(), None);
        assert_eq!(StreamId::MIN.prev(), None);
        assert_eq!(StreamId::new(1, u64::MAX).next(), Some(StreamId::new(2, 0)));
        assert_eq!(StreamId::new(2, 0).prev(), Some(StreamId::new(1, u64::MAX)));
    }

    proptest! {
        #[test]
        fn ids_round_trip(ms: u64, seq: u64, shift in 0u32..64) {
            let id = StreamId::new(ms >> shift, seq >> (63 - shift));
            let text = id.to_string();
            prop_assert_eq!(&id.text()[..], text.as_bytes());
            prop_assert_eq!(IdText::parse(&id.text()), Some(IdText::Full(id)));
            prop_assert_eq!(StreamId::from_bytes(id.to_bytes()), id);
        }

        #[test]
        fn arbitrary_text_never_panics(text in proptest::collection::vec(any::<u8>(), 0..60)) {
            let _ = IdText::parse(&text);
        }
    }
}
