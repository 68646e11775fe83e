//! The form of a small value with all that is in it: one string of bytes. It exists only in memory.
//!
//! ```text
//! tag        follows
//! 00..3f                      an integer, 0 to 63
//! 40..7f     0..63 bytes      a string in radix 40
//! 80..bf     0..63 bytes      a string in UTF-8
//! c0..c3     size, bytes      a longer one. The tag has the two high bits of the size
//! c4..c7     size, items      an object: a string and a value for each member
//! c8..d7     size, items      an array; four tags for each precision
//! d8..df     1..8 bytes       a double, without the zero bytes at the end of its fraction
//! e0..e7     1..8 bytes       an integer n ≥ 0
//! e8..ef     1..8 bytes       the integer −1 − n
//! f0..f6     1..7 bytes       the double ±m / 10^s, as m << 5 | sign << 4 | s
//! f7         4 bytes          a double that is a float
//! f8 f9 fa                    null, false, true
//! ```
//!
//! The size of a value is in its first two bytes, so a lookup skips what it does not need.

use alloc::vec::Vec;
use core::ops::{Deref, Range};

use super::number::{Number, Precision};
use super::text::{DENSE_MAX, Text};
use super::{Kind, View};

/// The most bytes of a packed value, or of a run of them. With reference counts, that is a size class of allocators.
pub(super) const PACKED_MAX: usize = 1008;

/// The bytes of a tag with a size.
pub(super) const HEADER: usize = 2;

const DENSE: u8 = 0x40;
const PLAIN: u8 = 0x80;
const LONGER: u8 = 0xc0;
const OBJECT: u8 = 0xc4;
const ARRAY: u8 = 0xc8;
const DOUBLE: u8 = 0xd8;
const UNSIGNED: u8 = 0xe0;
const NEGATIVE: u8 = 0xe8;
const DECIMAL: u8 = 0xf0;
const FLOAT: u8 = 0xf7;
pub(super) const NULL: u8 = 0xf8;
pub(super) const FALSE: u8 = 0xf9;
pub(super) const TRUE: u8 = 0xfa;

const POWERS_OF_TEN: [f64; 11] = [1e0, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10];

/// The size of the value that the bytes begin with.
#[inline]
pub(super) fn size(bytes: &[u8]) -> usize {
    /// For each tag the size, without what a second byte adds.
    const SIZES: [u16; 256] = {
        let (mut sizes, mut tag) = ([0; 256], 0);
        while tag < sizes.len() {
            sizes[tag] = match tag as u8 {
                DENSE..LONGER => 1 + (tag & 63),
                LONGER..DOUBLE => HEADER + ((tag & 3) << 8),
                DOUBLE..FLOAT => 2 + (tag & 7),
                FLOAT => 5,
                _ => 1,
            } as u16;
            tag += 1;
        }
        sizes
    };
    let size = usize::from(SIZES[usize::from(bytes[0])]);
    match bytes[0] {
        LONGER..DOUBLE => size + usize::from(bytes[1]),
        _ => size,
    }
}

#[inline]
pub(super) fn kind(value: &[u8]) -> Kind {
    match value[0] {
        DENSE..OBJECT => Kind::String,
        OBJECT..ARRAY => Kind::Object,
        ARRAY..DOUBLE => Kind::Array,
        ..DENSE | DOUBLE..NULL => Kind::Number,
        NULL => Kind::Null,
        FALSE.. => Kind::Bool,
    }
}

#[inline]
pub(super) fn view(value: &[u8]) -> View<'_> {
    match kind(value) {
        Kind::Null => View::Null,
        Kind::Bool => View::Bool(value[0] == TRUE),
        Kind::Number => View::Number(number(value)),
        Kind::String => View::String(split_text(value).0),
        Kind::Array => View::Array,
        Kind::Object => View::Object,
    }
}

pub(super) fn precision(value: &[u8]) -> Precision {
    match value[0] {
        tag @ ARRAY..DOUBLE => Precision::ALL[usize::from((tag - ARRAY) / 4)],
        _ => Precision::Double,
    }
}

/// The string that the bytes begin with, and the rest.
#[inline]
pub(super) fn split_text(bytes: &[u8]) -> (Text<'_>, &[u8]) {
    let (is_dense, (text, rest)) = match bytes[0] {
        tag @ ..LONGER => (tag < PLAIN, bytes[1..].split_at(usize::from(tag & 63))),
        _ => (false, bytes[HEADER..].split_at(size(bytes) - HEADER)),
    };
    let stored = text;
    (Text { stored, is_dense }, rest)
}

#[inline]
fn number(value: &[u8]) -> Number {
    let bits = (value[1..].iter()).fold(0, |bits, &byte| bits << 8 | u64::from(byte));
    match value[0] {
        tag @ ..DENSE => Number::Int(tag.into()),
        DOUBLE..UNSIGNED => Number::Float(f64::from_bits(bits << (72 - 8 * value.len()))),
        UNSIGNED..NEGATIVE => Number::unsigned(bits),
        NEGATIVE..DECIMAL => Number::Int(!(bits as i64)),
        FLOAT => Number::Float(f32::from_bits(bits as u32).into()),
        _ => {
            let x = (bits >> 5) as f64 / POWERS_OF_TEN[(bits & 15) as usize];
            Number::Float(if bits & 16 == 0 { x } else { -x })
        }
    }
}

/// A packed number.
pub(super) struct PackedNumber([u8; 9], usize);

impl PackedNumber {
    #[inline]
    pub(super) fn new(number: Number) -> PackedNumber {
        let integer = |tag, n: u64| PackedNumber::low_bytes(tag, n, bytes_of(n));
        match number {
            Number::Int(n @ 0..64) => PackedNumber([n as u8; 9], 1),
            Number::Int(n @ 0..) => integer(UNSIGNED, n as u64),
            Number::Int(n) => integer(NEGATIVE, !n as u64),
            Number::Big(n) => integer(UNSIGNED, n),
            Number::Float(x) => PackedNumber::float(x),
        }
    }

    fn float(x: f64) -> PackedNumber {
        let len = bytes_of(x.to_bits().swap_bytes());
        let (decimal, is_float) = (decimal(x), f64::from(x as f32) == x);
        match decimal.map(|bits| (bits, bytes_of(bits))) {
            Some((bits, bytes)) if bytes < len && (bytes <= 4 || !is_float) => {
                PackedNumber::low_bytes(DECIMAL, bits, bytes)
            }
            _ if is_float && len > 4 => {
                PackedNumber::low_bytes(FLOAT - 3, (x as f32).to_bits().into(), 4)
            }
            _ => PackedNumber::low_bytes(DOUBLE, x.to_bits() >> (64 - 8 * len), len),
        }
    }

    /// `tag` is that for one byte.
    #[inline]
    fn low_bytes(tag: u8, bits: u64, len: usize) -> PackedNumber {
        let mut bytes = [tag + len as u8 - 1; 9];
        bytes[1..].copy_from_slice(&(bits << (64 - 8 * len)).to_be_bytes());
        PackedNumber(bytes, 1 + len)
    }
}

impl Deref for PackedNumber {
    type Target = [u8];

    #[inline]
    fn deref(&self) -> &[u8] {
        &self.0[..self.1]
    }
}

/// How many bytes hold `n`; at least one.
#[inline]
fn bytes_of(n: u64) -> usize {
    (n | 1).ilog2() as usize / 8 + 1
}

/// The bits that follow [`DECIMAL`], if `x` has few decimal places. A division of two exact doubles is rounded as the
/// text of its result would be, so no other quotient of the same value gives another double.
fn decimal(x: f64) -> Option<u64> {
    let mut scale = if x.abs() < 1e5 { 10 } else { 3 };
    let digits = libm::round(x.abs() * POWERS_OF_TEN[scale]);
    if digits > 1e15 || digits / POWERS_OF_TEN[scale] != x.abs() {
        return None;
    }
    let mut digits = digits as u64;
    while scale > 0 && digits.is_multiple_of(10) {
        (digits, scale) = (digits / 10, scale - 1);
    }
    Some(digits << 5 | u64::from(x.is_sign_negative()) << 4 | scale as u64)
}

/// The size of a string with its tag, were it packed.
pub(super) fn text_size(text: Text<'_>) -> usize {
    text.size() + if text.size() > DENSE_MAX { HEADER } else { 1 }
}

/// Appends a string of at most [`PACKED_MAX`] bytes.
#[inline]
pub(super) fn push_text(out: &mut Vec<u8>, text: Text<'_>) {
    match text.size() {
        size @ ..=DENSE_MAX => out.push(size as u8 | if text.is_dense { DENSE } else { PLAIN }),
        size => out.extend_from_slice(&sized(LONGER, size)),
    }
    out.extend_from_slice(text.stored);
}

/// The header of an array or an object whose items have `size` bytes.
pub(super) fn header(kind: Kind, precision: Precision, size: usize) -> [u8; HEADER] {
    match kind {
        Kind::Object => sized(OBJECT, size),
        _ => sized(ARRAY + 4 * precision as u8, size),
    }
}

fn sized(tag: u8, size: usize) -> [u8; HEADER] {
    debug_assert!(size <= PACKED_MAX);
    [tag | (size >> 8) as u8, size as u8]
}

/// Elements, or members, one after the other.
#[derive(Clone, Copy, Debug)]
pub(super) struct Run<'a> {
    pub bytes: &'a [u8],
    pub has_names: bool,
}

impl<'a> Run<'a> {
    /// The items of a value; none for a scalar.
    #[inline]
    pub(super) fn of(value: &'a [u8]) -> Run<'a> {
        let is_container = (OBJECT..DOUBLE).contains(&value[0]);
        Run {
            bytes: if is_container { &value[HEADER..] } else { &[] },
            has_names: value[0] < ARRAY,
        }
    }

    /// Where the item with this index begins; the end if there are fewer items.
    #[inline]
    pub(super) fn offset(self, index: usize) -> usize {
        let (mut offset, mut left) = (0, index.saturating_mul(1 + usize::from(self.has_names)));
        while left > 0 && offset < self.bytes.len() {
            (offset, left) = (offset + size(&self.bytes[offset..]), left - 1);
        }
        offset
    }

    /// The items from this index on.
    #[inline]
    pub(super) fn from(self, index: usize) -> Run<'a> {
        let bytes = &self.bytes[self.offset(index)..];
        Run { bytes, ..self }
    }

    /// Where the items with these indexes are.
    pub(super) fn span(self, items: Range<usize>) -> Range<usize> {
        let start = self.offset(items.start);
        let bytes = &self.bytes[start..];
        start..start + Run { bytes, ..self }.offset(items.len())
    }

    /// The index, name and value of a member.
    #[inline]
    pub(super) fn member(self, wanted: Text<'_>) -> Option<(usize, Text<'a>, &'a [u8])> {
        let (mut rest, mut index) = (self.bytes, 0);
        while !rest.is_empty() {
            let (name, after) = split_text(rest);
            let (value, after) = after.split_at(size(after));
            // Most names differ in their last byte, which saves a call of `memcmp`.
            if name.stored.last() == wanted.stored.last() && name == wanted {
                return Some((index, name, value));
            }
            (rest, index) = (after, index + 1);
        }
        None
    }
}

impl<'a> Iterator for Run<'a> {
    type Item = (Option<Text<'a>>, &'a [u8]);

    #[inline]
    fn next(&mut self) -> Option<Self::Item> {
        self.bytes.first()?;
        let (name, rest) = match self.has_names.then(|| split_text(self.bytes)) {
            Some((name, rest)) => (Some(name), rest),
            None => (None, self.bytes),
        };
        let (value, rest) = rest.split_at(size(rest));
        self.bytes = rest;
        Some((name, value))
    }
}
