//! Formats numbers as C's `%.Ng` does.
#![allow(unsafe_code)]

use alloc::vec::Vec;

use super::stack::lua_formatnumber;

/// Appends `value` with `precision` significant digits, from 1 to 17, as `%.*g` does.
pub(super) fn write_g(out: &mut Vec<u8>, value: f64, precision: usize) {
    /// `LUAI_MAXNUMBER2STR`.
    const ROOM: usize = 32;
    // (C libraries spell these differently.)
    if !value.is_finite() {
        out.extend(value.is_sign_negative().then_some(b'-'));
        return out.extend_from_slice(if value.is_nan() { b"nan" } else { b"inf" });
    }
    let start = out.len();
    out.extend_from_slice(&[0; ROOM]);
    let (text, precision) = (out[start..].as_mut_ptr(), precision.clamp(1, 17));
    // SAFETY: the buffer and the precision are as the function demands.
    let len = unsafe { lua_formatnumber(text.cast(), value, precision as i32) };
    out.truncate(start + len);
}

/// Whether a positive number has no fraction.
pub(super) fn is_integer(value: f64) -> bool {
    value >= (1u64 << 52) as f64 || (value as i64) as f64 == value
}

/// Converts a float to an integer, as a C cast does on the platforms that Redis supports.
pub(super) fn to_i64(value: f64) -> i64 {
    if (-9_223_372_036_854_775_808.0..9_223_372_036_854_775_808.0).contains(&value) {
        value as i64
    } else {
        i64::MIN
    }
}

#[cfg(test)]
mod tests {
    use alloc::format;
    use alloc::string::String;

    use proptest::prelude::*;

    use super::*;

    fn g(value: f64, precision: usize) -> String {
        let mut out = Vec::new();
        write_g(&mut out, value, precision);
        String::from_utf8(out).unwrap()
    }

    /// `%g` as the C standard defines it, on Rust's exact formatting.
    fn by_definition(value: f64, precision: usize) -> String {
        let trim = |text: &str| match text.contains('.') {
            true => String::from(text.trim_end_matches('0').trim_end_matches('.')),
            false => String::from(text),
        };
        let scientific = format!("{:.*e}", precision - 1, value);
        let (digits, exponent) = scientific.split_once('e').unwrap();
        let exponent: i32 = exponent.parse().unwrap();
        if exponent < -4 || exponent >= precision as i32 {
            return format!("{}e{exponent:+03}", trim(digits));
        }
        let decimals = (precision as i32 - 1 - exponent) as usize;
        trim(&format!("{value:.decimals$}"))
    }

    /// Decimal and binary fractions, which have ties; numbers next to powers of ten; and any others.
    fn numbers() -> impl Strategy<Value = f64> {
        let digits = || (any::<i64>(), 0..64).prop_map(|(n, shift)| (n >> shift) as f64);
        let power = |n: i32| format!("1e{n}").parse::<f64>().unwrap();
        prop_oneof![
            (digits(), 0..20).prop_map(move |(n, decimals)| n / power(decimals)),
            (digits(), 0..60).prop_map(|(n, bits)| n / (1u64 << bits) as f64),
            (-6..18, -99i64..99).prop_map(move |(n, steps)| {
                f64::from_bits(power(n).to_bits().wrapping_add_signed(steps))
            }),
            prop::num::f64::NORMAL | prop::num::f64::SUBNORMAL | prop::num::f64::ZERO,
        ]
    }

    proptest! {
        #[test]
        fn digits_are_exact(values in prop::collection::vec(numbers(), 20)) {
            for value in values {
                for precision in 1..=17 {
                    prop_assert_eq!(g(value, precision), by_definition(value, precision));
                }
            }
        }

        #[test]
        fn lua_reads_decimals_exactly(text in "-?[0-9]{1,17}\\.?[0-9]{0,9}") {
            let lua = mlua::Lua::new();
            let read: f64 = lua.load("return tonumber(...)").call(&*text).unwrap();
            prop_assert_eq!(read.to_bits(), text.parse::<f64>().unwrap().to_bits());
        }
    }

    #[test]
    fn numbers_are_formatted_as_in_c() {
        assert_eq!(g(0.1, 17), "0.10000000000000001");
        assert_eq!(g(3.0, 17), "3");
        assert_eq!(g(1e15, 14), "1e+15");
        assert_eq!(g(123456789012345.0, 14), "1.2345678901234e+14");
        assert_eq!(g(1e-5, 14), "1e-05");
        assert_eq!(g(-0.0001, 14), "-0.0001");
        assert_eq!(g(99999.5, 5), "1e+05");
        assert_eq!(g(f64::INFINITY, 14), "inf");
        assert_eq!(g(1e300, 17), "1.0000000000000001e+300");
    }
}
