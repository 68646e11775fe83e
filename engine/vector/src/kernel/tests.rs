//! Each instruction set that this CPU has against plain loops.

use alloc::vec;
use alloc::vec::Vec;
use core::fmt::Debug;

use super::*;

/// Checks that each instruction set of this CPU gives what `plain` does, as far as `key` shows.
fn check<K: Kernel<Result: Default>, Key: PartialEq + Debug>(
    vectors: &[&[K::Component]],
    plain: impl Fn(&[K::Component], &[K::Component]) -> K::Result,
    key: fn(K::Result) -> Key,
) {
    let (a, others) = (vectors[0], &vectors[1..]);
    let expected: Vec<Key> = others.iter().map(|other| key(plain(a, other))).collect();
    let check = |name: &str, run: &dyn Fn(&mut [K::Result])| {
        let mut results = vec![K::Result::default(); others.len()];
        run(&mut results);
        let results: Vec<Key> = results.into_iter().map(key).collect();
        assert_eq!(results, expected, "{name}, {} components", a.len());
    };
    check("portable", &|to| Portable.run::<K>(a, others, to));
    #[cfg(target_arch = "x86_64")]
    if let Some(avx2) = x86::Avx2::detect() {
        check("AVX2", &|to| avx2.run::<K>(a, others, to));
    }
    #[cfg(target_arch = "x86_64")]
    if let Some(avx512) = x86::Avx512::detect() {
        check("AVX-512", &|to| avx512.run::<K>(a, others, to));
    }
    #[cfg(all(target_arch = "aarch64", target_feature = "neon"))]
    if let Some(neon) = neon::Neon::detect() {
        check("NEON", &|to| neon.run::<K>(a, others, to));
    }
}

/// Calls `check` with vectors of all lengths up to several blocks and some long ones, in changing numbers and
/// alignments. `component` makes a component of random bits.
fn for_all_lengths<T>(component: impl Fn(u64) -> T, check: impl Fn(&[&[T]])) {
    let mut state = 1u64;
    let mut random = || {
        state = state
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1);
        state ^ state >> 32
    };
    for len in (0..=200).chain([384, 1023, 1536, 4099]) {
        let (count, start) = (2 + BATCH + len % 5, len % 7);
        let mut vector = || -> Vec<T> { (0..start + len).map(|_| component(random())).collect() };
        let vectors: Vec<_> = (0..count).map(|_| vector()).collect();
        check(&vectors.iter().map(|it| &it[start..]).collect::<Vec<_>>());
    }
}

/// The order of sums that the module specifies.
fn plain_dot(a: &[f32], b: &[f32]) -> f32 {
    let (mut sums, in_blocks) = ([0f32; 16], a.len() / 16 * 16);
    (0..in_blocks).for_each(|at| sums[at % 16] += a[at] * b[at]);
    let rest = (in_blocks..a.len()).map(|at| a[at] * b[at]);
    sums.into_iter().chain(rest).fold(0.0, |sum, x| sum + x)
}

#[test]
fn dot_products_of_floats_have_the_same_bits() {
    const ODD: [f32; 8] = [
        0.0,
        -0.0,
        1e-45,
        f32::MIN_POSITIVE,
        f32::MAX,
        f32::INFINITY,
        f32::NEG_INFINITY,
        f32::NAN,
    ];
    fn ordinary(bits: u64) -> f32 {
        bits as i32 as f32 / i32::MAX as f32
    }
    let components: [fn(u64) -> f32; 6] = [
        ordinary,
        // Magnitudes so different that each order of sums has its own result.
        |bits| ordinary(bits) * (1 << (bits >> 60)) as f32,
        // Subnormal products.
        |bits| ordinary(bits) * 1e-20,
        |bits| ODD[bits as usize % 2],
        |bits| *ODD.get((bits >> 54) as usize).unwrap_or(&ordinary(bits)),
        |bits| f32::from_bits(bits as u32),
    ];
    let bits = |x: f32| (!x.is_nan()).then_some(x.to_bits());
    for component in components {
        for_all_lengths(component, |vectors| {
            check::<DotF32, _>(vectors, plain_dot, bits)
        });
    }
}

#[test]
fn dot_products_of_integers_are_exact() {
    fn plain(a: &[i8], b: &[i8]) -> i32 {
        (0..a.len())
            .map(|at| i32::from(a[at]) * i32::from(b[at]))
            .sum()
    }
    let check = |vectors: &[&[i8]]| check::<DotI8, _>(vectors, plain, |dot| dot);
    for_all_lengths(|bits| bits as i8, check);
    for_all_lengths(|bits| [i8::MIN, i8::MAX][bits as usize % 2], check);
    let (least, most) = (vec![i8::MIN; (1 << 17) - 1], vec![i8::MAX; (1 << 17) - 1]);
    check(&[&least, &least, &most, &least, &most, &least]);
}

#[test]
fn hamming_distances_are_exact() {
    fn plain(a: &[u64], b: &[u64]) -> u32 {
        (0..a.len()).map(|at| (a[at] ^ b[at]).count_ones()).sum()
    }
    let check = |vectors: &[&[u64]]| check::<Hamming, _>(vectors, plain, |distance| distance);
    for_all_lengths(|bits| bits, check);
    for_all_lengths(|bits| [0, u64::MAX][bits as usize % 2], check);
}

#[test]
fn unequal_lengths_count_as_the_shorter() {
    let (mut dots, mut integers, mut distances) = ([0.0; 5], [0; 1], [9; 3]);
    let same = &[1.0; 70];
    dot_f32(
        &[2.0; 70],
        &[same, &[1.0; 99], &[3.0; 35], &[], same],
        &mut dots,
    );
    assert_eq!(dots, [140.0, 140.0, 210.0, 0.0, 140.0]);
    dot_i8(&[2; 35], &[&[1; 35][..]; 6], &mut integers);
    assert_eq!(integers, [70]);
    hamming(&[1; 9], &[&[0; 5], &[2; 7]], &mut distances);
    assert_eq!(distances, [5, 14, 9]);
}

#[test]
fn encoded_vectors_give_the_same_bits_and_the_right_sums() {
    use super::encoded::{BFloat16, Encoding, Float16, Float32, Float64, Int8, Sums, Uint8};

    fn check_both<E: Encoding>(size: usize, decode: fn(&[u8]) -> f64, tolerance: f64) {
        fn check_one<K: Kernel<Component = u8, Result = f64>>(
            vectors: &[&[u8]],
            exact: impl Fn(&[u8], &[u8]) -> (f64, f64),
        ) {
            let portable = |a: &[u8], b: &[u8]| {
                let ([sum], (expected, error)) = (K::compare(Portable, a, [b], None), exact(a, b));
                assert!((sum - expected).abs() <= error, "{sum} {expected}");
                sum
            };
            check::<K, _>(vectors, portable, f64::to_bits);
        }
        // Without this bit no exponent is large.
        let byte = |bits: u64| (bits >> 8) as u8 & if size > 1 { !0x40 } else { !0 };
        for_all_lengths(byte, |vectors| {
            let whole = vectors.iter().map(|it| &it[..it.len() / size * size]);
            let vectors: Vec<&[u8]> = whole.collect();
            let exact = |term: fn(f64, f64) -> f64| {
                move |a: &[u8], b: &[u8]| {
                    let pairs = a.chunks(size).zip(b.chunks(size));
                    let terms = pairs.map(|(a, b)| term(decode(a), decode(b)));
                    let error = terms.clone().map(f64::abs).sum::<f64>() * tolerance;
                    (terms.sum(), error + 1e-36)
                }
            };
            check_one::<Sums<E, false>>(&vectors, exact(|a, b| a * b));
            check_one::<Sums<E, true>>(&vectors, exact(|a, b| (a - b) * (a - b)));
        });
    }
    fn half(bytes: &[u8]) -> f64 {
        let bits = i32::from(u16::from_le_bytes([bytes[0], bytes[1]]));
        let (exponent, fraction) = (bits >> 10 & 31, bits & 1023);
        let mantissa = fraction + if exponent > 0 { 1024 } else { 0 };
        libm::ldexp(
            (mantissa * (1 - 2 * (bits >> 15))).into(),
            exponent.max(1) - 25,
        )
    }
    check_both::<Float16>(2, half, 1e-5);
    check_both::<BFloat16>(2, |x| f32::from_le_bytes([0, 0, x[0], x[1]]).into(), 1e-5);
    check_both::<Float32>(
        4,
        |x| f32::from_le_bytes(x.try_into().unwrap()).into(),
        1e-5,
    );
    check_both::<Float64>(8, |x| f64::from_le_bytes(x.try_into().unwrap()), 1e-13);
    check_both::<Int8>(1, |x| (x[0] as i8).into(), 0.0);
    check_both::<Uint8>(1, |x| x[0].into(), 0.0);
}
