//! The natural logarithm, correctly rounded.
//!
//! A filter stores its bits per item, which follow from the logarithm of its error rate. That of `libm` has another last
//! bit than the C library's for about one rate in a hundred, among them 0.01.

use core::f64::consts::{FRAC_1_SQRT_2, LN_2};

/// The sum of two doubles, which has twice the precision of one.
#[derive(Clone, Copy)]
struct Wide(f64, f64);

const WIDE_LN_2: Wide = Wide(LN_2, 2.319_046_813_846_299_6e-17);

/// The natural logarithm of a positive, finite `x`.
pub(super) fn ln(x: f64) -> f64 {
    let (m, exponent) = match libm::frexp(x) {
        (m, exponent) if m < FRAC_1_SQRT_2 => (2.0 * m, exponent - 1),
        split => split,
    };
    // ln m = 2 (s + s³/3 + s⁵/5 + …), and s² < 0.03.
    let s = Wide(m - 1.0, 0.0).over(Wide::sum(m, 1.0));
    let (square, mut power) = (s.times(s), s.plus(s));
    let mut sum = WIDE_LN_2.times(Wide(exponent.into(), 0.0));
    for odd in (1..32).step_by(2) {
        sum = sum.plus(power.over(Wide(odd.into(), 0.0)));
        power = power.times(square);
    }
    sum.0
}

impl Wide {
    /// Exact (Knuth's TwoSum).
    fn sum(a: f64, b: f64) -> Wide {
        let high = a + b;
        let of_b = high - a;
        Wide(high, (a - (high - of_b)) + (b - of_b))
    }

    fn plus(self, other: Wide) -> Wide {
        let Wide(high, low) = Wide::sum(self.0, other.0);
        Wide::sum(high, low + self.1 + other.1)
    }

    fn times(self, other: Wide) -> Wide {
        let high = self.0 * other.0;
        let low = libm::fma(self.0, other.0, -high);
        Wide::sum(high, low + self.0 * other.1 + self.1 * other.0)
    }

    fn over(self, other: Wide) -> Wide {
        let high = self.0 / other.0;
        let rest = self.plus(other.times(Wide(-high, 0.0)));
        Wide::sum(high, rest.0 / other.0)
    }
}

#[cfg(test)]
mod tests {
    use super::ln;

    #[test]
    fn logarithms_are_those_of_the_c_library() {
        for (x, expected) in [
            (0.01, -4.605170185988091),
            (0.005, -5.298317366548036),
            (0.09, -2.4079456086518722),
            (0.0015, -6.502290170873972),
            (0.0003125, -8.070906088787817),
            (0.999, -0.0010005003335835344),
            (1e-300, -690.7755278982137),
            (5e-324, -744.4400719213812),
        ] {
            assert_eq!(ln(x), expected, "{x}");
        }
    }
}
