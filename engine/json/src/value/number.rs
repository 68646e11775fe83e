//! Numbers, and the short floats in which an array may keep them.

use core::cmp::Ordering;

/// A number of a document. `1` and `1.0` are different ones.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Number {
    /// An integer.
    Int(i64),
    /// An integer above `i64::MAX`.
    Big(u64),
    /// Any other number. It is finite.
    Float(f64),
}

impl Number {
    /// The nearest double.
    pub fn to_f64(self) -> f64 {
        match self {
            Number::Int(n) => n as f64,
            Number::Big(n) => n as f64,
            Number::Float(x) => x,
        }
    }

    pub(crate) fn unsigned(n: u64) -> Number {
        i64::try_from(n).map_or(Number::Big(n), Number::Int)
    }

    /// By value, so that `1` equals `1.0`.
    pub(crate) fn compare(self, other: Number) -> Ordering {
        match (self, other) {
            (Number::Int(a), Number::Int(b)) => a.cmp(&b),
            (Number::Big(a), Number::Big(b)) => a.cmp(&b),
            (a, b) => (a.to_f64().partial_cmp(&b.to_f64())).expect("numbers are finite"),
        }
    }
}

/// The kind of float of which all elements of an array are, because `JSON.SET … FPHA` has asked for it.
///
/// The elements are stored like any doubles. The array is written with only as many digits as tell such floats apart.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Precision {
    /// The precision of an array without `FPHA`.
    #[default]
    Double,
    Single,
    Half,
    /// bfloat16.
    Brain,
}

impl Precision {
    /// In the order of their numbers.
    pub(crate) const ALL: [Precision; 4] = [
        Precision::Double,
        Precision::Single,
        Precision::Half,
        Precision::Brain,
    ];

    /// The nearest float of this kind; `None` if `x` is too large for it.
    pub(crate) fn round(self, x: f64) -> Option<f64> {
        let (fraction_bits, max_exponent) = match self {
            Precision::Double => return Some(x),
            Precision::Single => (23, 127),
            Precision::Half => (10, 15),
            Precision::Brain => (7, 127),
        };
        let unit = libm::ilogb(x).max(1 - max_exponent) - fraction_bits;
        let rounded = libm::scalbn(libm::rint(libm::scalbn(x, -unit)), unit);
        (libm::ilogb(rounded) <= max_exponent).then_some(rounded)
    }

    /// The precision that an array needs when it gets this further element; `None` stands for what is no number.
    pub(super) fn widened(self, element: Option<Number>) -> Precision {
        let holds = |kind: &Precision| matches!(element, Some(Number::Float(x)) if kind.round(x) == Some(x));
        match self {
            Precision::Double => self,
            _ => ([self, Precision::Single].into_iter().find(holds)).unwrap_or_default(),
        }
    }

    /// The double with the fewest decimal digits that is rounded to `x`, a float of 16 bits. Integers keep all theirs.
    pub(crate) fn shortest(self, x: f64) -> f64 {
        if libm::trunc(x) == x {
            return x;
        }
        let first_digit = libm::floor(libm::log10(x.abs()));
        let with_digits = |digits: u8| {
            let scale = libm::pow(10.0, f64::from(digits - 1) - first_digit);
            libm::round(x * scale) / scale
        };
        let fits = |&short: &f64| self.round(short) == Some(x);
        (1..=5).map(with_digits).find(fits).unwrap_or(x)
    }
}
