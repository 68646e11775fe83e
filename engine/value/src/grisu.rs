//! Converts a double to few decimal digits that give the same double when parsed, with the algorithm Grisu2.
//!
//! Redis uses it, and its digits are visible to clients. In one of 300 cases they are not the shortest ones, which is why
//! the standard library's or any other exact algorithm would not do. Source: Florian Loitsch, "Printing Floating-Point
//! Numbers Quickly and Accurately with Integers", 2010.
//!
//! A number is scaled by a power of ten so that its integer part has 32 bits at most. Then digits are produced until
//! what is left is less than the distance to the neighbouring doubles.

/// Number of significant bits of a double, without the hidden one.
const FRACTION_BITS: u32 = 52;

/// The lowest power of ten in [`POWERS`], and the distance between two.
const FIRST_POWER: i32 = -348;
const STEP: i32 = 8;

/// `significand` × 2^`exponent`.
#[derive(Clone, Copy)]
struct Scaled {
    significand: u64,
    exponent: i32,
}

impl Scaled {
    fn normalized(self) -> Scaled {
        let shift = self.significand.leading_zeros();
        Scaled {
            significand: self.significand << shift,
            exponent: self.exponent - shift as i32,
        }
    }

    /// The product, rounded to 64 bits.
    fn times(self, other: Scaled) -> Scaled {
        let product = u128::from(self.significand) * u128::from(other.significand);
        Scaled {
            significand: (product >> 64) as u64 + (product >> 63 & 1) as u64,
            exponent: self.exponent + other.exponent + 64,
        }
    }
}

/// The digits of a positive, finite number as an integer, and the power of ten of the last one.
pub(super) fn digits(value: f64) -> (u64, i32) {
    let (fraction, biased) = (
        value.to_bits() & ((1 << FRACTION_BITS) - 1),
        (value.to_bits() >> FRACTION_BITS) as i32,
    );
    let hidden = 1u64 << FRACTION_BITS;
    let (significand, exponent) = match biased {
        0 => (fraction, -1074),
        _ => (fraction | hidden, biased - 1075),
    };
    // Half way to the neighbours. Below a power of two the distance is half of that above.
    let above = Scaled {
        significand: significand * 2 + 1,
        exponent: exponent - 1,
    }
    .normalized();
    let (below, lower) = match significand == hidden {
        true => (significand * 4 - 1, exponent - 2),
        false => (significand * 2 - 1, exponent - 1),
    };
    let below = Scaled {
        significand: below << (lower - above.exponent),
        exponent: above.exponent,
    };
    let value = Scaled {
        significand,
        exponent,
    }
    .normalized();
    let (scale, power) = scale_for(above.exponent);
    let high = above.times(scale);
    // One unit less on each side makes up for the rounding of the products.
    let high_bits = high.significand - 1;
    let range = high_bits - (below.times(scale).significand + 1);
    let distance = high_bits + 1 - value.times(scale).significand;
    let (digits, last) = generate(high_bits, -high.exponent as u32, range, distance - 1);
    (digits, last - power)
}

/// A power of ten that scales numbers with this binary exponent as described above, and its exponent.
fn scale_for(exponent: i32) -> (Scaled, i32) {
    // ceil((−61 − exponent) × log10(2)) + 347
    let wanted = 347 - (((61 + exponent) * 78_913) >> 18);
    let index = (wanted >> 3) + 1;
    let power = FIRST_POWER + index * STEP;
    let scale = Scaled {
        significand: POWERS[index as usize],
        // floor(power × log2(10)) − 63
        exponent: ((power * 1_741_647) >> 19) - 63,
    };
    (scale, power)
}

/// Produces the digits of `high`, a number with `point` binary digits after the point, until the rest is within `range`.
/// Then lowers the last digit as long as that brings the result closer to the number that is `distance` below `high`.
fn generate(high: u64, point: u32, mut range: u64, mut distance: u64) -> (u64, i32) {
    let mut unit = 1u64 << point;
    let (mut digits, mut rest, mut power) = (high >> point, high & (unit - 1), 0);
    if digits > 0 && rest <= range {
        // The integer part is enough, and may have digits to spare.
        while digits >= 10 && rest + digits % 10 * unit <= range {
            rest += digits % 10 * unit;
            (digits, unit, power) = (digits / 10, unit * 10, power + 1);
        }
    } else {
        loop {
            (rest, range, distance) = (rest * 10, range * 10, distance * 10);
            (digits, rest) = (digits * 10 + (rest >> point), rest & (unit - 1));
            power -= 1;
            if rest < range {
                break;
            }
        }
    }
    while rest < distance
        && range - rest >= unit
        && (rest + unit < distance || distance - rest > rest + unit - distance)
    {
        digits -= 1;
        rest += unit;
    }
    (digits, power)
}

/// The significands of 10^-348, 10^-340, …, 10^340, rounded to 64 bits.
#[rustfmt::skip]
const POWERS: [u64; 87] = [
    0xfa8fd5a0081c0288, 0xbaaee17fa23ebf76, 0x8b16fb203055ac76, 0xcf42894a5dce35ea, 0x9a6bb0aa55653b2d,
    0xe61acf033d1a45df, 0xab70fe17c79ac6ca, 0xff77b1fcbebcdc4f, 0xbe5691ef416bd60c, 0x8dd01fad907ffc3c,
    0xd3515c2831559a83, 0x9d71ac8fada6c9b5, 0xea9c227723ee8bcb, 0xaecc49914078536d, 0x823c12795db6ce57,
    0xc21094364dfb5637, 0x9096ea6f3848984f, 0xd77485cb25823ac7, 0xa086cfcd97bf97f4, 0xef340a98172aace5,
    0xb23867fb2a35b28e, 0x84c8d4dfd2c63f3b, 0xc5dd44271ad3cdba, 0x936b9fcebb25c996, 0xdbac6c247d62a584,
    0xa3ab66580d5fdaf6, 0xf3e2f893dec3f126, 0xb5b5ada8aaff80b8, 0x87625f056c7c4a8b, 0xc9bcff6034c13053,
    0x964e858c91ba2655, 0xdff9772470297ebd, 0xa6dfbd9fb8e5b88f, 0xf8a95fcf88747d94, 0xb94470938fa89bcf,
    0x8a08f0f8bf0f156b, 0xcdb02555653131b6, 0x993fe2c6d07b7fac, 0xe45c10c42a2b3b06, 0xaa242499697392d3,
    0xfd87b5f28300ca0e, 0xbce5086492111aeb, 0x8cbccc096f5088cc, 0xd1b71758e219652c, 0x9c40000000000000,
    0xe8d4a51000000000, 0xad78ebc5ac620000, 0x813f3978f8940984, 0xc097ce7bc90715b3, 0x8f7e32ce7bea5c70,
    0xd5d238a4abe98068, 0x9f4f2726179a2245, 0xed63a231d4c4fb27, 0xb0de65388cc8ada8, 0x83c7088e1aab65db,
    0xc45d1df942711d9a, 0x924d692ca61be758, 0xda01ee641a708dea, 0xa26da3999aef774a, 0xf209787bb47d6b85,
    0xb454e4a179dd1877, 0x865b86925b9bc5c2, 0xc83553c5c8965d3d, 0x952ab45cfa97a0b3, 0xde469fbd99a05fe3,
    0xa59bc234db398c25, 0xf6c69a72a3989f5c, 0xb7dcbf5354e9bece, 0x88fcf317f22241e2, 0xcc20ce9bd35c78a5,
    0x98165af37b2153df, 0xe2a0b5dc971f303a, 0xa8d9d1535ce3b396, 0xfb9b7cd9a4a7443c, 0xbb764c4ca7a44410,
    0x8bab8eefb6409c1a, 0xd01fef10a657842c, 0x9b10a4e5e9913129, 0xe7109bfba19c0c9d, 0xac2820d9623bf429,
    0x80444b5e7aa7cf85, 0xbf21e44003acdd2d, 0x8e679c2f5e44ff8f, 0xd433179d9c8cb841, 0x9e19db92b4e31ba9,
    0xeb96bf6ebadf77d9, 0xaf87023b9bf0ee6b,
];

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::format;
    use alloc::string::String;
    use proptest::prelude::*;

    fn text(value: f64) -> String {
        let (digits, power) = digits(value);
        format!("{digits}e{power}")
    }

    /// Compared with Redis 8.0.6, which also gives more digits than necessary for some of these.
    #[test]
    fn digits_are_those_of_redis() {
        for (value, digits) in [
            (0.1 + 0.2, "30000000000000004e-17"),
            (13.361389338970184, "13361389338970184e-15"),
            (0.0446000582236326, "44600058223632597e-18"),
            (0.812833583106016, "8128335831060161e-16"),
            (3.1316709716158577e78, "31316709716158578e62"),
            (5e-324, "5e-324"),
            (f64::MAX, "17976931348623157e292"),
            (1e23, "9999999999999999e7"),
        ] {
            assert_eq!(text(value), digits);
        }
    }

    proptest! {
        #[test]
        fn digits_give_the_same_number(bits in 1u64..0x7ff0_0000_0000_0000) {
            let value = f64::from_bits(bits);
            prop_assert_eq!(text(value).parse::<f64>(), Ok(value));
        }
    }
}
