//! The size of a sub-filter, and which of its bits an item has.

use super::logarithm::ln;
use crate::paged::BYTES_MAX;

/// Redis's values, which have fewer digits than a double. The sizes of filters depend on them.
#[allow(clippy::approx_constant)]
const LN_2: f64 = 0.693_147_180_559_945;
const LN_2_SQUARED: f64 = 0.480_453_013_918_201;

/// More than the smallest error rate needs.
const HASHES_MAX: u64 = 1100;

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Shape {
    pub capacity: u64,
    /// Items that have set a bit.
    pub items: u64,
    pub error_rate: f64,
    pub bits_per_item: f64,
    /// A multiple of 8.
    pub bits: u64,
    /// In the filters of RedisBloom 1, only 2 to this power of the bits are used. Otherwise 0.
    pub log2_bits: u8,
    pub hashes: u32,
    used_bits: Modulus,
}

/// The fields of a shape as a snapshot or a header has them.
pub(super) struct Claimed {
    pub capacity: u64,
    pub items: u64,
    pub error_rate: f64,
    pub bits_per_item: f64,
    pub bits: u64,
    pub log2_bits: u64,
    pub hashes: u64,
}

impl Shape {
    /// The smallest shape for `capacity` items; if it `is_rounded`, the next with a power of two of bits. `None` if it is too
    /// large.
    pub(crate) fn new(capacity: u64, error_rate: f64, is_rounded: bool) -> Option<Shape> {
        if capacity == 0 || error_rate <= 0.0 {
            return None;
        }
        let bits_per_item = -ln(error_rate) / LN_2_SQUARED;
        let needed = capacity as f64 * bits_per_item;
        let (mut capacity, mut bits, mut log2_bits) = (capacity, (needed as u64).max(1), 0);
        if is_rounded {
            log2_bits = bits.ilog2() + 1;
            bits = 1u64.checked_shl(log2_bits)?;
            let spare = libm::trunc(bits as f64 - needed) / bits_per_item;
            capacity = capacity.checked_add(spare as u64)?;
        }
        Shape::checked(Claimed {
            capacity,
            items: 0,
            error_rate,
            bits_per_item,
            bits: bits.checked_next_multiple_of(64)?,
            log2_bits: log2_bits.into(),
            hashes: hashes_for(bits_per_item),
        })
    }

    /// `None` if the fields contradict each other, or exceed a limit.
    pub(super) fn checked(claimed: Claimed) -> Option<Shape> {
        let Claimed { bits, hashes, .. } = claimed;
        let used_bits = match claimed.log2_bits {
            0 => bits,
            log2 => 1u64.checked_shl(log2.try_into().ok()?)?,
        };
        let is_valid = claimed.error_rate > 0.0
            && claimed.error_rate < 1.0
            && (1..=HASHES_MAX).contains(&hashes)
            && hashes == hashes_for(claimed.bits_per_item)
            && (1..=bits).contains(&used_bits)
            && bits.is_multiple_of(8)
            && bits / 8 <= BYTES_MAX as u64;
        is_valid.then(|| Shape {
            capacity: claimed.capacity,
            items: claimed.items,
            error_rate: claimed.error_rate,
            bits_per_item: claimed.bits_per_item,
            bits,
            log2_bits: claimed.log2_bits as u8,
            hashes: hashes as u32,
            used_bits: Modulus::new(used_bits),
        })
    }

    pub(crate) fn bytes(&self) -> usize {
        (self.bits / 8) as usize
    }

    /// The bits of the item with these hashes.
    #[inline(always)]
    pub(crate) fn bits_of(&self, (mut a, b): (u64, u64)) -> impl Iterator<Item = usize> + use<> {
        let used_bits = self.used_bits;
        (0..self.hashes).map(move |_| {
            let bit = used_bits.reduce(a);
            a = a.wrapping_add(b);
            bit as usize
        })
    }
}

fn hashes_for(bits_per_item: f64) -> u64 {
    libm::ceil(LN_2 * bits_per_item) as u64
}

/// Remainders by two multiplications instead of a division (Barrett's reduction).
#[derive(Clone, Copy, Debug, Default)]
struct Modulus {
    divisor: u64,
    reciprocal: u64,
}

impl Modulus {
    fn new(divisor: u64) -> Modulus {
        let reciprocal = u64::MAX / divisor;
        Modulus {
            divisor,
            reciprocal,
        }
    }

    #[inline(always)]
    fn reduce(self, number: u64) -> u64 {
        // This quotient is right, or too small by one.
        let quotient = ((u128::from(number) * u128::from(self.reciprocal)) >> 64) as u64;
        let rest = number - quotient * self.divisor;
        rest.min(rest.wrapping_sub(self.divisor))
    }
}

#[cfg(test)]
mod tests {
    use reprise_base::random::Random;

    use super::*;

    #[test]
    fn remainders_are_those_of_a_division() {
        let random = &mut Random::new([2; 32], "test");
        for round in 0..20_000 {
            let divisor = [1 << (round % 38), 1 + random.below(1 << (round % 38))][round % 2];
            let multiple = random.word() / divisor * divisor;
            for number in [random.word(), u64::MAX, multiple, multiple.wrapping_sub(1)] {
                assert_eq!(Modulus::new(divisor).reduce(number), number % divisor);
            }
        }
    }
}
