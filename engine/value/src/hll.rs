//! HyperLogLog: approximate number of distinct elements, with a standard error of 0.81 % in at most 12 KiB. Stored as a
//! string in Redis's format, so GET and SET work on it.
//!
//! ```text
//! hll     "HYLL" | encoding u8 | zero × 3 | count u64 LE | registers
//! dense   (encoding 0) 16384 registers of 6 bits, the first in the low bits of the first byte
//! sparse  (encoding 1) runs of registers:
//!         00llllll            l + 1 registers are 0
//!         01llllll llllllll   l + 1 registers are 0, high bits first
//!         1vvvvvll            l + 1 registers are v + 1
//! ```
//!
//! `count` is the cached estimate; its highest bit is set if registers have changed since. An element's MurmurHash64A
//! selects the register with its low 14 bits; the register stores the maximum position of the first 1 in the higher
//! bits. The estimate follows Ertl (*New cardinality estimation algorithms for HyperLogLog sketches*, 2017), with
//! operations in the same order as in Redis, so that equal registers give equal results.

use super::size_class::size_class;
use super::vectorise::vectorised;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt::Write as _;

/// Number of registers.
pub const REGISTERS: usize = 16384;
const HEADER: usize = 16;
/// Size of the dense encoding in bytes.
const DENSE_BYTES: usize = HEADER + REGISTERS * 6 / 8;
const MAGIC: &[u8] = b"HYLL";
const DENSE: u8 = 0;
const SPARSE: u8 = 1;
/// Number of hash bits after those that select the register.
const HASH_BITS: usize = 50;
const SEED: u64 = 0xadc8_3b19;
/// 1 / (2 ln 2).
const ALPHA: f64 = 0.721_347_520_444_481_7;

const MAX_SPARSE_VALUE: u8 = 32;
const MAX_ZERO: usize = 64;
const MAX_XZERO: usize = 16384;
const MAX_VALUES: usize = 4;

/// The lengths of the runs do not add up to [`REGISTERS`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("corrupted HLL object detected")]
pub struct Corrupt;

/// The values of all registers.
pub type Registers = [u8; REGISTERS];

/// The two encodings.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Encoding {
    /// Six bits per register.
    Dense,
    /// Run-length encoding.
    Sparse,
}

/// A run of equal registers in the sparse encoding.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Run {
    value: u8,
    len: usize,
    /// Encoded length in bytes.
    size: usize,
}

impl Run {
    fn read(bytes: &[u8]) -> Option<Run> {
        let first = *bytes.first()?;
        Some(match first >> 6 {
            0 => Run {
                value: 0,
                len: usize::from(first) + 1,
                size: 1,
            },
            1 => Run {
                value: 0,
                len: (usize::from(first & 63) << 8 | usize::from(*bytes.get(1)?)) + 1,
                size: 2,
            },
            _ => Run {
                value: (first >> 2 & 31) + 1,
                len: usize::from(first & 3) + 1,
                size: 1,
            },
        })
    }

    fn is_long_zero(self) -> bool {
        self.size == 2
    }

    /// Appends a run, unless it is empty. `len` is at most [`MAX_XZERO`] for zeros and [`MAX_VALUES`] for others.
    fn write(out: &mut Patch, value: u8, len: usize) {
        match len {
            0 => {}
            _ if value > 0 => out.push(values(value, len)),
            1..=MAX_ZERO => out.push((len - 1) as u8),
            _ => {
                out.push(((len - 1) >> 8) as u8 | 64);
                out.push((len - 1) as u8);
            }
        }
    }
}

type Patch = smallvec::SmallVec<u8, 8>;

fn values(value: u8, len: usize) -> u8 {
    128 | (value - 1) << 2 | (len - 1) as u8
}

/// Iterates over the runs of the sparse encoding; stops early if bytes are missing.
struct Runs<'a>(&'a [u8]);

impl Iterator for Runs<'_> {
    type Item = Run;

    fn next(&mut self) -> Option<Run> {
        let run = Run::read(self.0)?;
        self.0 = &self.0[run.size..];
        Some(run)
    }
}

/// The encoding of a string according to its header; `None` if it is not a HyperLogLog.
pub fn encoding(bytes: &[u8]) -> Option<Encoding> {
    if bytes.len() < HEADER || !bytes.starts_with(MAGIC) {
        return None;
    }
    match bytes[4] {
        DENSE => (bytes.len() == DENSE_BYTES).then_some(Encoding::Dense),
        SPARSE => Some(Encoding::Sparse),
        _ => None,
    }
}

/// An empty HyperLogLog.
pub fn empty() -> Vec<u8> {
    let mut bytes = Vec::with_capacity(HEADER + 2);
    bytes.extend_from_slice(MAGIC);
    bytes.extend_from_slice(&[SPARSE, 0, 0, 0]);
    bytes.extend_from_slice(&[0; 8]);
    bytes.extend_from_slice(&[
        64 | ((MAX_XZERO - 1) >> 8) as u8,
        ((MAX_XZERO - 1) & 255) as u8,
    ]);
    bytes
}

/// The cached estimate, unless registers have changed since.
pub fn kept_count(bytes: &[u8]) -> Option<u64> {
    let mut word = [0; 8];
    word.copy_from_slice(&bytes[8..HEADER]);
    let count = u64::from_le_bytes(word);
    (count >> 63 == 0).then_some(count)
}

/// Caches an estimate.
pub fn keep_count(bytes: &mut [u8], count: u64) {
    bytes[8..HEADER].copy_from_slice(&count.to_le_bytes());
}

/// Marks the cached estimate as outdated.
pub fn forget_count(bytes: &mut [u8]) {
    bytes[15] |= 128;
}

/// MurmurHash64A (Austin Appleby, public domain).
#[inline]
pub fn murmur64a(bytes: &[u8], seed: u64) -> u64 {
    const M: u64 = 0xc6a4_a793_5bd1_e995;
    let mut hash = seed ^ (bytes.len() as u64).wrapping_mul(M);
    let (words, rest) = bytes.as_chunks::<8>();
    for word in words {
        let mut k = u64::from_le_bytes(*word).wrapping_mul(M);
        k ^= k >> 47;
        hash = (hash ^ k.wrapping_mul(M)).wrapping_mul(M);
    }
    if !rest.is_empty() {
        let mut last = [0; 8];
        last[..rest.len()].copy_from_slice(rest);
        hash = (hash ^ u64::from_le_bytes(last)).wrapping_mul(M);
    }
    hash ^= hash >> 47;
    hash = hash.wrapping_mul(M);
    hash ^ hash >> 47
}

/// The register for an element, and the minimum value that the element gives it.
fn place(element: &[u8]) -> (usize, u8) {
    let hash = murmur64a(element, SEED);
    let rest = hash >> 14 | 1 << HASH_BITS;
    (
        (hash & (REGISTERS as u64 - 1)) as usize,
        rest.trailing_zeros() as u8 + 1,
    )
}

#[inline]
fn dense_get(registers: &[u8], index: usize) -> u8 {
    let (byte, bit) = (index * 6 / 8, index * 6 % 8);
    let next = registers.get(byte + 1).copied().unwrap_or(0);
    (u16::from_le_bytes([registers[byte], next]) >> bit) as u8 & 63
}

#[inline]
fn dense_set(registers: &mut [u8], index: usize, value: u8) {
    let (byte, bit) = (index * 6 / 8, index * 6 % 8);
    let next = registers.get(byte + 1).copied().unwrap_or(0);
    let word = u16::from_le_bytes([registers[byte], next]) & !(63 << bit) | u16::from(value) << bit;
    let [low, high] = word.to_le_bytes();
    registers[byte] = low;
    if let Some(next) = registers.get_mut(byte + 1) {
        *next = high;
    }
}

/// Adds an element to a string that [`encoding`] accepts; returns whether a register changed. A sparse one that would
/// grow beyond `max_sparse` bytes is converted to dense. For the dense encoding, the caller must call [`forget_count`],
/// once for any number of elements.
///
/// # Errors
/// See [`Corrupt`]; the string is unchanged.
pub fn add(bytes: &mut Vec<u8>, element: &[u8], max_sparse: usize) -> Result<bool, Corrupt> {
    let (index, value) = place(element);
    match encoding(bytes).ok_or(Corrupt)? {
        Encoding::Sparse => sparse_raise(bytes, (index, value), max_sparse, &mut { Resume::START }),
        Encoding::Dense => Ok(dense_raise(bytes, index, value)),
    }
}

fn dense_raise(bytes: &mut [u8], index: usize, value: u8) -> bool {
    let registers = &mut bytes[HEADER..];
    let raised = value > dense_get(registers, index);
    if raised {
        dense_set(registers, index, value);
    }
    raised
}

/// A run of the sparse encoding from which higher registers can be searched.
#[derive(Clone, Copy)]
struct Resume {
    /// Where the run begins in the string.
    at: usize,
    /// The run's first register.
    first: usize,
}

impl Resume {
    const START: Resume = Resume {
        at: HEADER,
        first: 0,
    };
}

/// Raises a register to at least `value`; see [`add`]. Searches from `resume`, and moves that on.
fn sparse_raise(
    bytes: &mut Vec<u8>,
    (index, value): (usize, u8),
    max_sparse: usize,
    resume: &mut Resume,
) -> Result<bool, Corrupt> {
    if value > MAX_SPARSE_VALUE {
        to_dense(bytes)?;
        return Ok(dense_raise(bytes, index, value));
    }
    // Finds the run that contains the register, and the two before it. The last of those may be joined with the next, so
    // the search for a higher register must begin at the other.
    let (Resume { mut at, mut first }, mut before) = (*resume, *resume);
    let run = loop {
        let run = Run::read(&bytes[at..]).ok_or(Corrupt)?;
        if index < first + run.len {
            break run;
        }
        (*resume, before) = (before, Resume { at, first });
        first += run.len;
        at += run.size;
    };
    if run.value >= value {
        return Ok(false);
    }
    let mut patch = Patch::new();
    Run::write(&mut patch, run.value, index - first);
    Run::write(&mut patch, value, 1);
    Run::write(&mut patch, run.value, first + run.len - 1 - index);
    let total = bytes.len() - run.size + patch.len();
    if patch.len() > run.size && total > max_sparse {
        to_dense(bytes)?;
        return Ok(dense_raise(bytes, index, value));
    }
    if total > bytes.capacity() {
        bytes.reserve_exact(size_class(total) - bytes.len());
    }
    bytes.splice(at..at + run.size, patch);
    join(bytes, before.at);
    forget_count(bytes);
    Ok(true)
}

/// Merges adjacent non-zero runs of equal value among five runs from `at` on.
fn join(bytes: &mut Vec<u8>, mut at: usize) {
    for _ in 0..5 {
        let Some(run) = Run::read(&bytes[at..]) else {
            return;
        };
        let next = Run::read(&bytes[at + run.size..]);
        match next {
            Some(next)
                if run.value > 0 && run.value == next.value && run.len + next.len <= MAX_VALUES =>
            {
                bytes[at] = values(run.value, run.len + next.len);
                bytes.remove(at + 1);
            }
            _ => at += run.size,
        }
    }
}

/// Converts a string that [`encoding`] accepts to the dense encoding.
///
/// # Errors
/// See [`Corrupt`]; the string is unchanged.
pub fn to_dense(bytes: &mut Vec<u8>) -> Result<(), Corrupt> {
    if encoding(bytes) == Some(Encoding::Dense) {
        return Ok(());
    }
    let mut dense = alloc::vec![0; DENSE_BYTES];
    dense[..HEADER].copy_from_slice(&bytes[..HEADER]);
    dense[4] = DENSE;
    each_run(bytes, |first, run| {
        for index in first..first + run.len {
            dense_set(&mut dense[HEADER..], index, run.value);
        }
    })?;
    *bytes = dense;
    Ok(())
}

/// Calls `visit` with each non-zero run and its first register.
fn each_run(bytes: &[u8], mut visit: impl FnMut(usize, Run)) -> Result<(), Corrupt> {
    let mut index = 0;
    let mut runs = Runs(&bytes[HEADER..]);
    for run in runs.by_ref() {
        if index + run.len > REGISTERS {
            return Err(Corrupt);
        }
        if run.value > 0 {
            visit(index, run);
        }
        index += run.len;
    }
    if index == REGISTERS && runs.0.is_empty() {
        Ok(())
    } else {
        Err(Corrupt)
    }
}

/// Raises `registers` to those of a string that [`encoding`] accepts.
///
/// # Errors
/// See [`Corrupt`]; some registers may have changed.
pub fn merge_into(registers: &mut Registers, bytes: &[u8]) -> Result<(), Corrupt> {
    if encoding(bytes) == Some(Encoding::Dense) {
        merge_dense(registers, &bytes[HEADER..]);
        return Ok(());
    }
    each_run(bytes, |first, run| {
        for register in &mut registers[first..first + run.len] {
            *register = (*register).max(run.value);
        }
    })
}

/// Raises `registers` to those of the dense encoding.
fn merge_dense(registers: &mut Registers, dense: &[u8]) {
    vectorised(
        #[inline(always)]
        || {
            let groups = registers.as_chunks_mut::<32>().0.iter_mut();
            for (group, packed) in groups.zip(dense.as_chunks::<24>().0) {
                // Four registers to a word: single bytes would take twice as long to pick apart.
                let words: [_; 8] = core::array::from_fn(|at| {
                    let from = (3 * at).min(packed.len() - 4);
                    let word = u32::from_le_bytes(core::array::from_fn(|n| packed[from + n]));
                    let x = word >> (8 * (3 * at - from));
                    (x & 0x3f | x << 2 & 0x3f00 | x << 4 & 0x3f_0000 | x << 6 & 0x3f00_0000)
                        .to_le_bytes()
                });
                for (register, value) in group.iter_mut().zip(words.as_flattened()) {
                    *register = (*register).max(*value);
                }
            }
        },
    );
}

/// Writes all registers in the dense encoding.
fn write_dense(dense: &mut [u8], registers: &Registers) {
    vectorised(
        #[inline(always)]
        || {
            let groups = registers.as_chunks::<32>().0;
            for (packed, group) in dense.as_chunks_mut::<24>().0.iter_mut().zip(groups) {
                let words: [_; 8] = core::array::from_fn(|at| {
                    let x = u32::from_le_bytes(group.as_chunks().0[at]);
                    (x & 0x3f | x >> 2 & 0xfc0 | x >> 4 & 0x3_f000 | x >> 6 & 0xfc_0000)
                        .to_le_bytes()
                });
                *packed = core::array::from_fn(|at| words[at / 3][at % 3]);
            }
        },
    );
}

/// Raises the registers of a string that [`encoding`] accepts to `registers`, into which it was [merged](merge_into).
///
/// # Errors
/// See [`Corrupt`]; some registers may have changed.
pub fn raise_all(
    bytes: &mut Vec<u8>,
    registers: &Registers,
    max_sparse: usize,
) -> Result<(), Corrupt> {
    let mut resume = Resume::START;
    let (groups, _) = registers.as_chunks::<16>();
    for (number, group) in groups.iter().enumerate().filter(|it| *it.1 != [0; 16]) {
        for (index, &value) in (number * 16..).zip(group).filter(|it| *it.1 > 0) {
            if encoding(bytes).ok_or(Corrupt)? == Encoding::Dense {
                write_dense(&mut bytes[HEADER..], registers);
                return Ok(());
            }
            sparse_raise(bytes, (index, value), max_sparse, &mut resume)?;
        }
    }
    Ok(())
}

/// Estimates the cardinality of a string that [`encoding`] accepts.
///
/// # Errors
/// See [`Corrupt`].
pub fn count(bytes: &[u8]) -> Result<u64, Corrupt> {
    if encoding(bytes) == Some(Encoding::Dense) {
        return Ok(count_registers(&registers(bytes)));
    }
    let (mut histogram, mut others) = ([0; 64], 0);
    each_run(bytes, |_, run| {
        histogram[usize::from(run.value)] += run.len;
        others += run.len;
    })?;
    histogram[0] = REGISTERS - others;
    Ok(estimate(&histogram))
}

/// Estimates the cardinality from the registers, which are below 64.
pub fn count_registers(registers: &Registers) -> u64 {
    /// The registers of a block have few different values, and an eighth of them can be counted in a byte.
    const BLOCK: usize = 1024;
    const BYTES: u64 = u64::from_ne_bytes([1; 8]);
    let mut histogram = [0; 64];
    vectorised(
        #[inline(always)]
        || {
            for block in registers.as_chunks::<BLOCK>().0 {
                let (mut least, mut most, mut left) = (u8::MAX, 0, BLOCK);
                for register in block {
                    (least, most) = (least.min(*register), most.max(*register));
                }
                for value in least..most {
                    // Only a register above the value carries into the seventh bit.
                    let (offset, mut counts) = (BYTES * u64::from(63 - value), 0u64);
                    for word in block.as_chunks().0 {
                        let carries = u64::from_ne_bytes(*word).wrapping_add(offset) >> 6 & BYTES;
                        counts = counts.wrapping_add(carries);
                    }
                    let above: usize = counts.to_ne_bytes().map(usize::from).iter().sum();
                    histogram[usize::from(value)] += left - above;
                    left = above;
                }
                histogram[usize::from(most)] += left;
            }
        },
    );
    estimate(&histogram)
}

/// Estimates the cardinality from a histogram of register values.
fn estimate(histogram: &[usize; 64]) -> u64 {
    let m = REGISTERS as f64;
    let mut z = m * tau((m - histogram[HASH_BITS + 1] as f64) / m);
    for value in (1..=HASH_BITS).rev() {
        z += histogram[value] as f64;
        z *= 0.5;
    }
    z += m * sigma(histogram[0] as f64 / m);
    libm::round(ALPHA * m * m / z) as u64
}

fn sigma(mut x: f64) -> f64 {
    if x == 1.0 {
        return f64::INFINITY;
    }
    let (mut y, mut z) = (1.0, x);
    loop {
        x *= x;
        let before = z;
        z += x * y;
        y += y;
        if before == z {
            return z;
        }
    }
}

fn tau(mut x: f64) -> f64 {
    if x == 0.0 || x == 1.0 {
        return 0.0;
    }
    let (mut y, mut z) = (1.0, 1.0 - x);
    loop {
        x = libm::sqrt(x);
        let before = z;
        y *= 0.5;
        z -= (1.0 - x) * (1.0 - x) * y;
        if before == z {
            return z / 3.0;
        }
    }
}

/// The registers of the dense encoding.
pub fn registers(bytes: &[u8]) -> Registers {
    let mut registers = [0; REGISTERS];
    if encoding(bytes) == Some(Encoding::Dense) {
        merge_dense(&mut registers, &bytes[HEADER..]);
    }
    registers
}

/// The runs of the sparse encoding as in PFDEBUG DECODE: `z:` and `Z:` with a length, `v:` with value and length.
pub fn describe(bytes: &[u8]) -> String {
    let mut text = String::new();
    for run in Runs(&bytes[HEADER..]) {
        if !text.is_empty() {
            text.push(' ');
        }
        // Writing to a `String` cannot fail.
        let _ = match run.value {
            0 if run.is_long_zero() => write!(text, "Z:{}", run.len),
            0 => write!(text, "z:{}", run.len),
            value => write!(text, "v:{value},{}", run.len),
        };
    }
    text
}

/// The self-test of PFSELFTEST: registers are independent, both encodings agree, and estimates are accurate. Uses up to
/// `elements` elements.
///
/// # Errors
/// A description of the failure.
pub fn self_test(seed: u64, elements: u64, max_sparse: usize) -> Result<(), String> {
    let mut dense = alloc::vec![0; DENSE_BYTES];
    let mut plain = [0u8; REGISTERS];
    let mut word = seed;
    for _ in 0..16 {
        for (index, expected) in plain.iter_mut().enumerate() {
            word = word
                .wrapping_mul(6364136223846793005)
                .wrapping_add(1442695040888963407);
            *expected = (word >> 58) as u8;
            dense_set(&mut dense[HEADER..], index, *expected);
        }
        for (index, expected) in plain.iter().enumerate() {
            let value = dense_get(&dense[HEADER..], index);
            if value != *expected {
                return Err(alloc::format!(
                    "TESTFAILED Register {index} should be {expected} but is {value}"
                ));
            }
        }
    }
    dense[..HEADER].copy_from_slice(&empty()[..HEADER]);
    dense[4] = DENSE;
    dense[HEADER..].fill(0);
    let mut other = empty();
    let mut checkpoint = 1u64;
    let error = 1.04 / libm::sqrt(REGISTERS as f64);
    let corrupt = |_| String::from("TESTFAILED corrupted");
    for n in 1..=elements {
        let element = (n ^ seed).to_le_bytes();
        add(&mut dense, &element, max_sparse).map_err(corrupt)?;
        add(&mut other, &element, max_sparse).map_err(corrupt)?;
        if n != checkpoint {
            continue;
        }
        if (n as usize) < max_sparse / 2 && encoding(&other) != Some(Encoding::Sparse) {
            return Err("TESTFAILED sparse encoding not used".into());
        }
        let counted = count(&dense).map_err(corrupt)?;
        if Ok(counted) != count(&other) {
            return Err("TESTFAILED dense/sparse disagree".into());
        }
        let most = match n {
            10 => 1,
            _ => libm::ceil(error * 6.0 * n as f64) as u64,
        };
        if n.abs_diff(counted) > most {
            return Err(alloc::format!(
                "TESTFAILED Too big error. card:{n} abserr:{}",
                n.abs_diff(counted)
            ));
        }
        checkpoint *= 10;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::format;
    use alloc::string::ToString;
    use proptest::prelude::*;

    /// Compared with Redis 7.0.15 after PFADD of these elements.
    #[test]
    fn encoding_and_estimates_equal_those_of_redis() {
        let mut hll = empty();
        for element in ["a", "b", "c"] {
            assert_eq!(add(&mut hll, element.as_bytes(), 3000), Ok(true));
        }
        assert_eq!(
            describe(&hll),
            "Z:8436 v:1,1 Z:4274 v:2,1 Z:3068 v:1,1 Z:603"
        );
        assert_eq!((count(&hll), kept_count(&hll)), (Ok(3), None));
        for n in 1..=300 {
            let _ = add(&mut hll, format!("e{n}").as_bytes(), 3000).unwrap();
        }
        let mut other = empty();
        for n in 1..=300 {
            let _ = add(&mut other, format!("e{n}").as_bytes(), 3000).unwrap();
        }
        assert_eq!((other.len(), count(&other)), (713, Ok(302)));
        assert_eq!(
            &other[HEADER..46],
            b"6\x84\x14\x88\x0b\x80\x19\x80@T\x80@I\x84\x04\x84\x02\xa4\x0e\x88\x0f\x803\x80@J\x84@E\x80"
        );
        keep_count(&mut other, 302);
        assert_eq!(kept_count(&other), Some(302));
        forget_count(&mut other);
        assert_eq!(kept_count(&other), None);
        assert_eq!(add(&mut hll, b"a", 3000), Ok(false));
    }

    #[test]
    fn the_self_test_passes() {
        assert_eq!(self_test(42, 100_000, 3000), Ok(()));
        assert_eq!(self_test(7, 10_000, 0), Ok(()));
    }

    #[test]
    fn other_strings_are_rejected() {
        assert_eq!(encoding(&empty()), Some(Encoding::Sparse));
        assert_eq!(encoding(b"HYLL"), None);
        assert_eq!(
            encoding(&[b"HYLL\x02".to_vec(), alloc::vec![0; 20]].concat()),
            None
        );
        assert_eq!(
            encoding(&[b"HYLL\x00".to_vec(), alloc::vec![0; 20]].concat()),
            None
        );
        let mut hll = empty();
        hll.push(b'd');
        assert_eq!(count(&hll), Err(Corrupt), "half a run");
        let mut hll = empty();
        hll.push(5);
        assert_eq!(
            (count(&hll), to_dense(&mut hll)),
            (Err(Corrupt), Err(Corrupt))
        );
        hll.truncate(HEADER);
        assert_eq!(add(&mut hll, b"a", 3000), Err(Corrupt));
    }

    proptest! {
        #[test]
        fn both_encodings_give_equal_results(elements in proptest::collection::vec(any::<u16>(), 1..600), max_sparse in 0usize..2000) {
            let (mut one, mut other) = (empty(), empty());
            to_dense(&mut other).unwrap();
            for element in &elements {
                let text = format!("e{element}");
                let changed = add(&mut one, text.as_bytes(), max_sparse).unwrap();
                prop_assert_eq!(add(&mut other, text.as_bytes(), max_sparse).unwrap(), changed);
            }
            prop_assert_eq!(count(&one), count(&other));
            let mut merged = [0; REGISTERS];
            merge_into(&mut merged, &one).unwrap();
            prop_assert!(merged == registers(&other));
            prop_assert_eq!(Ok(count_registers(&merged)), count(&one));
            let mut third = empty();
            raise_all(&mut third, &merged, max_sparse).unwrap();
            prop_assert_eq!(count(&third), count(&one));
            prop_assert!(encoding(&one) == Some(Encoding::Dense) || one.len() <= max_sparse.max(18));
        }

        #[test]
        fn raising_all_registers_equals_raising_each(
            old in proptest::collection::vec((0usize..300, 1u8..3), 0..200),
            new in proptest::collection::vec((0usize..300, prop_oneof![99 => 1u8..3, 1 => 1u8..64]), 0..200),
            max_sparse in 0usize..400,
        ) {
            let raise = |bytes: &mut Vec<u8>, (index, value)| match encoding(bytes).unwrap() {
                Encoding::Dense => dense_raise(bytes, index, value),
                Encoding::Sparse => sparse_raise(bytes, (index, value), max_sparse, &mut { Resume::START }).unwrap(),
            };
            let (mut each, mut wanted) = (empty(), [0; REGISTERS]);
            old.into_iter().for_each(|register| _ = raise(&mut each, register));
            new.into_iter().for_each(|(index, value)| wanted[index] = value);
            let mut all = each.clone();
            merge_into(&mut wanted, &all).unwrap();
            raise_all(&mut all, &wanted, max_sparse).unwrap();
            (wanted.into_iter().enumerate().filter(|it| it.1 > 0)).for_each(|register| _ = raise(&mut each, register));
            prop_assert_eq!(all, each);
        }

        #[test]
        fn dense_registers_are_read_and_counted_as_one_by_one(pattern in proptest::collection::vec(any::<u8>(), 1..200)) {
            let mut dense = empty();
            to_dense(&mut dense).unwrap();
            dense[HEADER..].iter_mut().zip(pattern.iter().cycle()).for_each(|(byte, new)| *byte = *new);
            let mut histogram = [0; 64];
            for (index, value) in registers(&dense).into_iter().enumerate() {
                prop_assert_eq!(value, dense_get(&dense[HEADER..], index));
                histogram[usize::from(value)] += 1;
            }
            prop_assert_eq!(count(&dense), Ok(estimate(&histogram)));
        }

        #[test]
        fn arbitrary_bytes_never_panic(tail in proptest::collection::vec(any::<u8>(), 0..80), elements in 1u32..40) {
            let mut hll = empty();
            hll.truncate(HEADER);
            hll.extend_from_slice(&tail);
            let _ = (count(&hll), describe(&hll), merge_into(&mut [0; REGISTERS], &hll));
            for element in 0..elements {
                let _ = add(&mut hll, element.to_string().as_bytes(), 60);
            }
            let _ = to_dense(&mut hll);
        }
    }
}
