//! Kernels for vectors as clients send them: little-endian bytes at any address, so that they are compared where they
//! are stored.
//!
//! Sums of integers are exact up to 2^16 components. 16-bit floats are widened to 32 bits, and must be finite. As in the
//! parent module, whole blocks of floats go to one sum for each component of a block. These sums are folded in halves,
//! and then the remaining components are added one by one.

use core::marker::PhantomData;
use core::ops::Add;

use super::{FLOATS, Kernel, Next, Simd, prefetch, run};

/// The type of a vector's components.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Component {
    /// The upper half of a 32-bit float.
    BFloat16,
    /// IEEE 754 half precision.
    Float16,
    /// Single precision.
    Float32,
    /// Double precision.
    Float64,
    /// From −128 to 127.
    Int8,
    /// From 0 to 255.
    Uint8,
}

impl Component {
    /// The component's size in bytes.
    pub fn size(self) -> usize {
        match self {
            Component::Int8 | Component::Uint8 => 1,
            Component::BFloat16 | Component::Float16 => 2,
            Component::Float32 => 4,
            Component::Float64 => 8,
        }
    }

    /// The dot products of `a` with each of `others`.
    pub fn dots(self, a: &[u8], others: &[&[u8]], sums: &mut [f64]) {
        self.compare::<false>(a, others, sums);
    }

    /// The squares of the Euclidean distances.
    pub fn squared_distances(self, a: &[u8], others: &[&[u8]], sums: &mut [f64]) {
        self.compare::<true>(a, others, sums);
    }

    fn compare<const L2: bool>(self, a: &[u8], others: &[&[u8]], sums: &mut [f64]) {
        match self {
            Component::BFloat16 => run::<Sums<BFloat16, L2>>(a, others, sums),
            Component::Float16 => run::<Sums<Float16, L2>>(a, others, sums),
            Component::Float32 => run::<Sums<Float32, L2>>(a, others, sums),
            Component::Float64 => run::<Sums<Float64, L2>>(a, others, sums),
            Component::Int8 => run::<Sums<Int8, L2>>(a, others, sums),
            Component::Uint8 => run::<Sums<Uint8, L2>>(a, others, sums),
        }
    }
}

/// Sums of products, or with `L2`, of squared differences.
pub(super) struct Sums<E, const L2: bool>(PhantomData<E>);

impl<E: Encoding, const L2: bool> Kernel for Sums<E, L2> {
    type Component = u8;
    type Result = f64;

    #[inline(always)]
    fn compare<S: Simd, const N: usize>(
        simd: S,
        a: &[u8],
        others: [&[u8]; N],
        next: Next<u8>,
    ) -> [f64; N] {
        E::sums::<S, N, L2>(simd, a, others, next)
    }
}

/// A [`Component`] as a type.
pub(super) trait Encoding {
    fn sums<S: Simd, const N: usize, const L2: bool>(
        simd: S,
        a: &[u8],
        others: [&[u8]; N],
        next: Next<u8>,
    ) -> [f64; N];
}

/// `$sums` takes the arguments of [`Encoding::sums`], and a function that decodes a component.
macro_rules! encoding {
    ($name:ident, $sums:ident, $size:literal, $decode:expr) => {
        pub(super) struct $name;

        impl Encoding for $name {
            #[inline(always)]
            fn sums<S: Simd, const N: usize, const L2: bool>(
                simd: S,
                a: &[u8],
                others: [&[u8]; N],
                next: Next<u8>,
            ) -> [f64; N] {
                $sums::<S, N, L2, $size>(simd, a, others, next, $decode)
            }
        }
    };
}

encoding!(BFloat16, floats, 2, widen_bfloat16);
encoding!(Float16, floats, 2, widen_float16);
encoding!(Float32, floats, 4, f32::from_le_bytes);
encoding!(Float64, doubles, 8, f64::from_le_bytes);
encoding!(Int8, integers, 1, |[byte]| i16::from(byte as i8));
encoding!(Uint8, integers, 1, |[byte]| i16::from(byte));

#[inline(always)]
fn widen_bfloat16(bytes: [u8; 2]) -> f32 {
    f32::from_bits(u32::from(u16::from_le_bytes(bytes)) << 16)
}

/// Without a branch, so that it is vectorised: the bits go to their places, and a factor corrects the exponent's bias.
#[inline(always)]
fn widen_float16(bytes: [u8; 2]) -> f32 {
    const BIASES: f32 = (1u128 << (127 - 15)) as f32;
    let bits = i32::from(i16::from_le_bytes(bytes)) as u32;
    f32::from_bits(bits << 13 & 0x8FFF_E000) * BIASES
}

#[inline(always)]
fn floats<S: Simd, const N: usize, const L2: bool, const SIZE: usize>(
    simd: S,
    a: &[u8],
    others: [&[u8]; N],
    next: Next<u8>,
    decode: impl Fn([u8; SIZE]) -> f32 + Copy,
) -> [f64; N] {
    let a = a.as_chunks::<SIZE>().0;
    let (blocks, rest) = a.as_chunks::<FLOATS>();
    let mut sums = [S::FLOAT_ZEROS; N];
    for (at, block) in blocks.iter().enumerate() {
        prefetch(next, at * FLOATS * SIZE);
        let own = decoded(block, decode);
        for n in 0..N {
            let mut other = decoded(&others[n].as_chunks().0.as_chunks().0[at], decode);
            if L2 {
                for lane in 0..FLOATS {
                    other[lane] -= own[lane];
                }
            }
            sums[n] = simd.add_f32(sums[n], if L2 { &other } else { &own }, &other);
        }
    }
    let mut totals = [0.0; N];
    for n in 0..N {
        let mut total = folded(simd.to_array(sums[n]));
        let other = &others[n].as_chunks().0[a.len() - rest.len()..];
        for (x, y) in rest.iter().zip(other) {
            let (x, y) = (decode(*x), decode(*y));
            total += if L2 { (x - y) * (x - y) } else { x * y };
        }
        totals[n] = total.into();
    }
    totals
}

/// The compiler chooses the instructions, here and for integers.
#[inline(always)]
fn doubles<S: Simd, const N: usize, const L2: bool, const SIZE: usize>(
    _: S,
    a: &[u8],
    others: [&[u8]; N],
    next: Next<u8>,
    decode: impl Fn([u8; SIZE]) -> f64 + Copy,
) -> [f64; N] {
    const DOUBLES: usize = 8;
    let term = |x: f64, y: f64| if L2 { (x - y) * (x - y) } else { x * y };
    let a = a.as_chunks::<SIZE>().0;
    let (blocks, rest) = a.as_chunks::<DOUBLES>();
    let mut sums = [[0.0; DOUBLES]; N];
    for (at, block) in blocks.iter().enumerate() {
        prefetch(next, at * DOUBLES * SIZE);
        for n in 0..N {
            let other = &others[n].as_chunks().0.as_chunks::<DOUBLES>().0[at];
            for lane in 0..DOUBLES {
                sums[n][lane] += term(decode(block[lane]), decode(other[lane]));
            }
        }
    }
    let mut totals = [0.0; N];
    for n in 0..N {
        totals[n] = folded(sums[n]);
        let other = &others[n].as_chunks().0[a.len() - rest.len()..];
        for (x, y) in rest.iter().zip(other) {
            totals[n] += term(decode(*x), decode(*y));
        }
    }
    totals
}

#[inline(always)]
fn integers<S: Simd, const N: usize, const L2: bool, const SIZE: usize>(
    _: S,
    a: &[u8],
    others: [&[u8]; N],
    next: Next<u8>,
    decode: impl Fn([u8; SIZE]) -> i16 + Copy,
) -> [f64; N] {
    (0..a.len()).step_by(64).for_each(|at| prefetch(next, at));
    let is_never_negative = L2 || decode([u8::MAX; SIZE]) > 0;
    let mut totals = [0.0; N];
    for n in 0..N {
        let mut sum = 0i32;
        for (x, y) in a.as_chunks().0.iter().zip(others[n].as_chunks().0) {
            let (x, y) = (decode(*x), decode(*y));
            let (x, y) = if L2 { (x - y, x - y) } else { (x, y) };
            sum = sum.wrapping_add(i32::from(x) * i32::from(y));
        }
        totals[n] = match is_never_negative {
            true => (sum as u32).into(),
            false => sum.into(),
        };
    }
    totals
}

#[inline(always)]
fn decoded<const SIZE: usize>(
    block: &[[u8; SIZE]; FLOATS],
    decode: impl Fn([u8; SIZE]) -> f32,
) -> [f32; FLOATS] {
    let mut floats = [0.0; FLOATS];
    for lane in 0..FLOATS {
        floats[lane] = decode(block[lane]);
    }
    floats
}

/// Adds the upper half of the sums to the lower, until one is left.
#[inline(always)]
fn folded<T: Copy + Add<Output = T>, const LANES: usize>(mut sums: [T; LANES]) -> T {
    let mut half = LANES / 2;
    while half > 0 {
        for lane in 0..half {
            sums[lane] = sums[lane] + sums[lane + half];
        }
        half /= 2;
    }
    sums[0]
}
