//! Strings as bitmaps: bit 0 is the highest bit of the first byte. Counting, searching, combining (BITOP), and integers
//! of any width at any offset (BITFIELD).

use alloc::vec::Vec;
use core::ops::Range;

use smallvec::SmallVec;

use super::vectorise::vectorised;

/// The operations of BITOP. Shorter bitmaps are padded with zeros.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Operation {
    /// Bits set in all sources.
    And,
    /// Bits set in the first source and in at least one other.
    AndOr,
    /// Bits set in the first source and in no other.
    Diff,
    /// Bits set in at least one other source but not in the first.
    Diff1,
    /// Bits not set in the only source.
    Not,
    /// Bits set in exactly one source.
    One,
    /// Bits set in any source.
    Or,
    /// Bits set in an odd number of sources.
    Xor,
}

impl Operation {
    /// Finds an operation by its name in BITOP, in any case.
    pub fn named(name: &[u8]) -> Option<Operation> {
        use Operation::{And, AndOr, Diff, Diff1, Not, One, Or, Xor};
        let names: [(&[u8], Operation); 8] = [
            (b"and", And),
            (b"or", Or),
            (b"xor", Xor),
            (b"not", Not),
            (b"diff", Diff),
            (b"diff1", Diff1),
            (b"andor", AndOr),
            (b"one", One),
        ];
        names
            .into_iter()
            .find(|(known, _)| name.eq_ignore_ascii_case(known))
            .map(|(_, operation)| operation)
    }
}

/// Bytes combined at a time, so that the result stays in the cache while all sources are read.
const BLOCK: usize = 8192;

/// The sources of an operation.
pub type Sources<'a> = SmallVec<&'a [u8], 8>;

/// Drops sources that have no bytes from `start` on and so make no difference there: all but the first source and one other.
fn drop_ended(sources: &mut Sources<'_>, start: usize) {
    let (mut is_first, mut has_ended) = (true, false);
    sources.retain(|source| {
        core::mem::take(&mut is_first)
            || source.len() > start
            || !core::mem::replace(&mut has_ended, true)
    });
}

/// Combines bitmaps. The result is as long as the longest source.
pub fn combine(operation: Operation, sources: &[&[u8]]) -> Vec<u8> {
    let len = sources.iter().map(|source| source.len()).max().unwrap_or(0);
    let mut out = Vec::with_capacity(len);
    combine_up_to(operation, &mut Sources::from(sources), &mut out, len);
    out
}

/// Extends `out`, the beginning of what [`combine`] returns, to `end` bytes. Sources that no longer matter are dropped.
pub fn combine_up_to(
    operation: Operation,
    sources: &mut Sources<'_>,
    out: &mut Vec<u8>,
    end: usize,
) {
    let mut twice = Vec::new();
    for start in (out.len()..end).step_by(BLOCK) {
        drop_ended(sources, start);
        let range = start..end.min(start + BLOCK);
        vectorised(
            #[inline(always)]
            || append_block(operation, sources, range, out, &mut twice),
        );
    }
}

/// Appends a range of the result. `twice` is working memory.
#[inline(always)]
fn append_block(
    operation: Operation,
    sources: &[&[u8]],
    Range { start, end }: Range<usize>,
    out: &mut Vec<u8>,
    twice: &mut Vec<u8>,
) {
    let mut parts = (sources.iter()).map(|it| &it[start.min(it.len())..end.min(it.len())]);
    let first = parts.next().unwrap_or(&[]);
    // The first two are read together, which saves a copy.
    match operation {
        Operation::And => append(out, first, parts.next().unwrap_or(first), |a, b| a & b),
        Operation::Or => append(out, first, parts.next().unwrap_or(&[]), |a, b| a | b),
        Operation::Xor => append(out, first, parts.next().unwrap_or(&[]), |a, b| a ^ b),
        Operation::Not => append(out, first, &[], |a, _| !a),
        Operation::One => out.extend_from_slice(first),
        Operation::AndOr | Operation::Diff | Operation::Diff1 => {
            let [second, third] = [(); 2].map(|()| parts.next().unwrap_or(&[]));
            append(out, second, third, |a, b| a | b);
        }
    }
    out.resize(end, 0);
    let block = &mut out[start..];
    if operation == Operation::One {
        twice.clear();
        twice.resize(block.len(), 0);
    }
    for part in parts {
        match operation {
            Operation::And => fold_padded(block, part, |a, b| a & b),
            Operation::Xor => fold(block, part, |a, b| a ^ b),
            Operation::One => {
                for ((once, twice), new) in block.iter_mut().zip(&mut *twice).zip(part) {
                    *twice |= *once & new;
                    *once ^= new;
                }
            }
            _ => fold(block, part, |a, b| a | b),
        }
    }
    match operation {
        Operation::And | Operation::Or | Operation::Xor | Operation::Not => {}
        Operation::AndOr => fold_padded(block, first, |a, b| a & b),
        Operation::Diff => fold_padded(block, first, |a, b| !a & b),
        Operation::Diff1 => fold(block, first, |a, b| a & !b),
        Operation::One => fold(block, twice, |a, b| a & !b),
    }
}

/// Appends `f(a[i], b[i])` for each byte in the longer one. The shorter goes on with zeros.
#[inline(always)]
fn append(out: &mut Vec<u8>, a: &[u8], b: &[u8], f: impl Fn(u8, u8) -> u8) {
    let both = a.len().min(b.len());
    out.extend(a.iter().zip(b).map(|(a, b)| f(*a, *b)));
    out.extend(a[both..].iter().map(|a| f(*a, 0)));
    out.extend(b[both..].iter().map(|b| f(0, *b)));
}

/// Sets `a[i] = f(a[i], b[i])` for each byte in `b`.
#[inline(always)]
fn fold(a: &mut [u8], b: &[u8], f: impl Fn(u8, u8) -> u8) {
    for (a, b) in a.iter_mut().zip(b) {
        *a = f(*a, *b);
    }
}

/// Like [`fold`], for an `f` that gives 0 where `b` has ended.
#[inline(always)]
fn fold_padded(a: &mut [u8], b: &[u8], f: impl Fn(u8, u8) -> u8) {
    fold(a, b, f);
    a[b.len()..].fill(0);
}

/// Counts the set bits.
fn count_ones(bytes: &[u8]) -> u64 {
    // A load across two cache lines takes twice as long.
    let (head, aligned) =
        bytes.split_at(bytes.len().min(bytes.as_ptr().addr().wrapping_neg() % 64));
    vectorised(
        #[inline(always)]
        || {
            let mut ones = 0;
            for part in [head, aligned] {
                let (words, rest) = part.as_chunks();
                for word in words {
                    ones += u64::from(u64::from_ne_bytes(*word).count_ones());
                }
                for byte in rest {
                    ones += u64::from(byte.count_ones());
                }
            }
            ones
        },
    )
}

/// The length of a prefix in which all bytes are `plain`. Fewer than 256 further such bytes follow.
fn plain_prefix(bytes: &[u8], plain: u8) -> usize {
    const GROUP: usize = 256;
    vectorised(
        #[inline(always)]
        || {
            let mut len = 0;
            for group in bytes.as_chunks::<GROUP>().0 {
                if group.iter().fold(0, |differ, byte| differ | byte ^ plain) != 0 {
                    break;
                }
                len += GROUP;
            }
            len
        },
    )
}

/// Counts the set bits from index `first` to `last`, inclusive. Both must exist.
pub fn count_range(bytes: &[u8], first: u64, last: u64) -> u64 {
    let (from, to) = ((first / 8) as usize, (last / 8) as usize);
    let before = bytes[from] & !(0xFFu8 >> (first % 8));
    let after = bytes[to] & (0x7Fu8 >> (last % 8));
    count_ones(&bytes[from..=to]) - u64::from(before.count_ones()) - u64::from(after.count_ones())
}

/// Index of the first set bit (or clear bit, if not `one`) from `first` to `last`, inclusive. Both must exist.
pub fn find(bytes: &[u8], one: bool, first: u64, last: u64) -> Option<u64> {
    let (from, to) = ((first / 8) as usize, (last / 8) as usize);
    // Inverts the words when searching for a clear bit.
    let flip = if one { 0 } else { 0xFF };
    let hit =
        |at: usize, byte: u8| (byte != 0).then(|| at as u64 * 8 + u64::from(byte.leading_zeros()));
    let mut head = (bytes[from] ^ flip) & 0xFF >> (first % 8);
    if from == to {
        head &= !(0x7F >> (last % 8));
        return hit(from, head);
    }
    if let Some(bit) = hit(from, head) {
        return Some(bit);
    }
    let middle = &bytes[from + 1..to];
    let mut skipped = plain_prefix(middle, flip);
    let (words, _) = middle[skipped..].as_chunks::<8>();
    skipped += 8 * words.iter().take_while(|word| **word == [flip; 8]).count();
    if let Some(at) = middle[skipped..].iter().position(|byte| byte ^ flip != 0) {
        let at = from + 1 + skipped + at;
        return hit(at, bytes[at] ^ flip);
    }
    hit(to, (bytes[to] ^ flip) & !(0x7F >> (last % 8)))
}

/// The bit at `offset`; 0 beyond the end.
pub fn bit(bytes: &[u8], offset: u64) -> bool {
    let byte = usize::try_from(offset / 8)
        .ok()
        .and_then(|at| bytes.get(at));
    byte.is_some_and(|byte| byte << (offset % 8) & 0x80 != 0)
}

/// Sets or clears the bit at `offset`, which must exist.
pub fn set_bit(bytes: &mut [u8], offset: u64, on: bool) {
    let byte = &mut bytes[(offset / 8) as usize];
    let mask = 0x80 >> (offset % 8);
    *byte = if on { *byte | mask } else { *byte & !mask };
}

/// An integer type of BITFIELD: 1 to 64 bits, or 1 to 63 if unsigned.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Field {
    /// Whether the type is signed (two's complement).
    pub signed: bool,
    /// The type's width in bits.
    pub bits: u32,
}

/// What BITFIELD does if a value does not fit its field.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Overflow {
    /// Leaves the field unchanged.
    Fail,
    /// Stores the nearest value that fits.
    Saturate,
    /// Drops the high bits.
    Wrap,
}

impl Field {
    /// The smallest and largest value that fit.
    fn range(self) -> (i128, i128) {
        if self.signed {
            (-(1 << (self.bits - 1)), (1 << (self.bits - 1)) - 1)
        } else {
            (0, (1 << self.bits) - 1)
        }
    }

    /// The value represented by the low bits of `value`.
    fn wrapped(self, value: i128) -> i64 {
        let low = (value as u64) << (64 - self.bits);
        if self.signed {
            low as i64 >> (64 - self.bits)
        } else {
            (low >> (64 - self.bits)) as i64
        }
    }

    /// Reads the integer at bit `offset`; bits beyond the end are 0.
    pub fn load(self, bytes: &[u8], offset: u64) -> i64 {
        let from = usize::try_from(offset / 8)
            .unwrap_or(usize::MAX)
            .min(bytes.len());
        let mut window = [0; 16];
        let part = &bytes[from..bytes.len().min(from + 9)];
        window[..part.len()].copy_from_slice(part);
        let word = u128::from_be_bytes(window) << (offset % 8);
        self.wrapped((word >> (128 - self.bits)) as i128)
    }

    /// Writes the low bits of a value at bit `offset`; the string must be long enough.
    pub fn store(self, bytes: &mut [u8], offset: u64, value: i64) {
        let from = (offset / 8) as usize;
        let to = bytes.len().min(from + 9);
        let mut window = [0; 16];
        window[..to - from].copy_from_slice(&bytes[from..to]);
        let shift = 128 - self.bits - (offset % 8) as u32;
        let mask = (u128::MAX >> (128 - self.bits)) << shift;
        let word = u128::from_be_bytes(window) & !mask | (value as u128) << shift & mask;
        bytes[from..to].copy_from_slice(&word.to_be_bytes()[..to - from]);
    }

    /// The result of adding `by` to `value`; `None` if the field must not change. For unsigned fields, `value` is the
    /// bit pattern of a `u64`.
    pub fn sum(self, value: i64, by: i64, overflow: Overflow) -> Option<i64> {
        let value = if self.signed {
            i128::from(value)
        } else {
            i128::from(value as u64)
        };
        let sum = value + i128::from(by);
        let (least, most) = self.range();
        if (least..=most).contains(&sum) {
            return Some(sum as i64);
        }
        match overflow {
            Overflow::Fail => None,
            Overflow::Saturate => Some(sum.clamp(least, most) as i64),
            Overflow::Wrap => Some(self.wrapped(sum)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn bitop_results_match_their_definition() {
        let sources: [&[u8]; 3] = [&[0b1100_1010, 0xFF], &[0b1010_0110], &[0b1001_0011, 1, 2]];
        for (operation, expected) in [
            (Operation::And, [0b1000_0010, 0, 0]),
            (Operation::Or, [0xFF, 0xFF, 2]),
            (Operation::Xor, [0xFF, 0xFE, 2]),
            (Operation::Diff, [0b0100_1000, 0xFE, 0]),
            (Operation::Diff1, [0b0011_0101, 0, 2]),
            (Operation::AndOr, [0b1000_0010, 1, 0]),
            (Operation::One, [0b0111_1101, 0xFE, 2]),
        ] {
            assert_eq!(combine(operation, &sources), expected, "{operation:?}");
        }
        assert_eq!(combine(Operation::Not, &sources[..1]), [0b0011_0101, 0]);
        assert_eq!(combine(Operation::Or, &[]), []);
        assert_eq!(Operation::named(b"aNdOr"), Some(Operation::AndOr));
        assert_eq!(Operation::named(b"nand"), None);
    }

    #[test]
    fn bitfield_types_behave_like_in_redis() {
        let u8s = Field {
            signed: false,
            bits: 8,
        };
        let i8s = Field {
            signed: true,
            bits: 8,
        };
        let i64s = Field {
            signed: true,
            bits: 64,
        };
        assert_eq!(u8s.sum(200, 100, Overflow::Wrap), Some(44));
        assert_eq!(u8s.sum(200, 100, Overflow::Saturate), Some(255));
        assert_eq!(u8s.sum(200, -300, Overflow::Saturate), Some(0));
        assert_eq!(u8s.sum(200, 100, Overflow::Fail), None);
        assert_eq!(u8s.sum(-1, 0, Overflow::Saturate), Some(255));
        assert_eq!(i8s.sum(100, 100, Overflow::Wrap), Some(-56));
        assert_eq!(i8s.sum(-100, -100, Overflow::Saturate), Some(-128));
        assert_eq!(i64s.sum(i64::MAX, 1, Overflow::Wrap), Some(i64::MIN));
        assert_eq!(i64s.sum(i64::MIN, -1, Overflow::Saturate), Some(i64::MIN));
    }

    fn bit_by_bit(bytes: &[u8]) -> Vec<bool> {
        (0..bytes.len() as u64 * 8)
            .map(|offset| bit(bytes, offset))
            .collect()
    }

    #[test]
    fn a_single_bit_is_found_and_counted_anywhere_in_a_long_string() {
        for (at, one) in (0..9000)
            .step_by(61)
            .flat_map(|at| [(at, false), (at, true)])
        {
            let mut bytes = [if one { 0 } else { 255 }; 1200];
            set_bit(&mut bytes, at, one);
            assert_eq!(find(&bytes, one, 0, 9599), Some(at));
            assert_eq!(count_range(&bytes, 0, 9599), if one { 1 } else { 9599 });
        }
    }

    proptest! {
        #[test]
        fn counting_and_searching_match_a_bitwise_model(
            (bytes, from, to) in (proptest::collection::vec(prop_oneof![Just(0u8), Just(255u8), any::<u8>()], 1..300), any::<u16>(), any::<u16>())
        ) {
            let bits = bit_by_bit(&bytes);
            let (from, to) = (usize::from(from) % bits.len(), usize::from(to) % bits.len());
            let (from, to) = (from.min(to), from.max(to));
            let ones = bits[from..=to].iter().filter(|bit| **bit).count() as u64;
            prop_assert_eq!(count_range(&bytes, from as u64, to as u64), ones);
            for one in [false, true] {
                let found = bits[from..=to].iter().position(|bit| *bit == one).map(|at| (from + at) as u64);
                prop_assert_eq!(find(&bytes, one, from as u64, to as u64), found);
            }
        }

        #[test]
        fn combining_matches_a_bytewise_model(sources in proptest::collection::vec(proptest::collection::vec(any::<u8>(), 0..20_000), 1..4)) {
            let sources: Vec<&[u8]> = sources.iter().map(|source| &source[..]).collect();
            let at = |source: usize, i: usize| sources[source].get(i).copied().unwrap_or(0);
            let xor = combine(Operation::Xor, &sources);
            let and = combine(Operation::And, &sources);
            let one = combine(Operation::One, &sources);
            let others = [Operation::Or, Operation::AndOr, Operation::Diff, Operation::Diff1].map(|it| combine(it, &sources));
            prop_assert!(combine(Operation::Not, &sources[..1]).iter().map(|byte| !byte).eq(sources[0].iter().copied()));
            for i in 0..xor.len() {
                let (first, rest) = (at(0, i), (1..sources.len()).fold(0, |rest, source| rest | at(source, i)));
                prop_assert_eq!(others.each_ref().map(|it| it[i]), [first | rest, first & rest, first & !rest, !first & rest]);
                let all = (0..sources.len()).map(|source| at(source, i));
                prop_assert_eq!(xor[i], all.clone().fold(0, |a, b| a ^ b));
                prop_assert_eq!(and[i], all.clone().fold(255, |a, b| a & b));
                let bits = (0..8).map(|bit| u8::from(all.clone().filter(|byte| byte >> bit & 1 == 1).count() == 1) << bit);
                prop_assert_eq!(one[i], bits.sum::<u8>());
            }
        }

        #[test]
        fn stored_fields_are_loaded_and_other_bits_unchanged(
            mut bytes in proptest::collection::vec(any::<u8>(), 9..24), value: i64, signed: bool, bits in 1u32..=64, offset in 0u64..64
        ) {
            let field = Field { signed, bits: if signed { bits } else { bits.min(63) } };
            bytes.resize(bytes.len().max((offset as usize + field.bits as usize).div_ceil(8)), 0xA5);
            let before = bit_by_bit(&bytes);
            field.store(&mut bytes, offset, value);
            let after = bit_by_bit(&bytes);
            let (from, to) = (offset as usize, offset as usize + field.bits as usize);
            prop_assert!(before[..from] == after[..from] && before[to..] == after[to..]);
            let expected = after[from..to].iter().fold(0u64, |word, bit| word << 1 | u64::from(*bit));
            let loaded = field.load(&bytes, offset);
            prop_assert_eq!(loaded as u64 & (u64::MAX >> (64 - field.bits)), expected);
            prop_assert_eq!(loaded as u64 & (u64::MAX >> (64 - field.bits)), value as u64 & (u64::MAX >> (64 - field.bits)));
            prop_assert_eq!(Some(loaded), field.sum(value, 0, Overflow::Wrap));
            prop_assert_eq!(loaded < 0, signed && after[from]);
            prop_assert_eq!(field.load(&bytes, 10_000), 0);
        }
    }
}
