//! The inner loops of distances, over slices, with the widest vector instructions that the CPU has.
//!
//! Every CPU gives the same bits, since replicas and replays must build the same graph. Sums of integers are exact in
//! any order. For floats the order is fixed, and is that of all releases:
//!
//! 1. Each product is rounded before it is added: there is no fused multiply-add.
//! 2. Whole blocks of 16 components go to 16 sums, component `i` to sum `i % 16`.
//! 3. These sums are added from the first to the last, and then the products of the remaining components one by one.
//!
//! Only the sign and payload of a NaN are left to the CPU.
//!
//! Each function compares one vector with others, and writes as many results as there are others and places for them.
//! Many in one call are faster: four are compared at a time, while the next four are prefetched. The first cache line of
//! each is left to the caller, who can ask for it earlier.
//!
//! All vectors should be equally long; of two that are not, the further components of the longer are ignored.

pub mod encoded;
#[cfg(all(target_arch = "aarch64", target_feature = "neon"))]
mod neon;
#[cfg(test)]
mod tests;
#[cfg(target_arch = "x86_64")]
mod x86;

use reprise_value::hashtable::prefetch_lines;

/// The dot products of `a` with each of `others`.
#[inline]
pub(crate) fn dot_f32(a: &[f32], others: &[&[f32]], dots: &mut [f32]) {
    run::<DotF32>(a, others, dots);
}

/// The dot products of vectors of 8-bit integers. They are exact for fewer than 2^17 components, and wrap around beyond that.
#[inline]
pub(crate) fn dot_i8(a: &[i8], others: &[&[i8]], dots: &mut [i32]) {
    run::<DotI8>(a, others, dots);
}

/// The Hamming distances: in how many bits `a` differs from each of `others`.
#[inline]
pub(crate) fn hamming(a: &[u64], others: &[&[u64]], distances: &mut [u32]) {
    run::<Hamming>(a, others, distances);
}

/// Runs a kernel with the best instructions of this CPU.
#[inline]
fn run<K: Kernel>(a: &[K::Component], others: &[&[K::Component]], results: &mut [K::Result]) {
    #[cfg(target_arch = "x86_64")]
    if let Some(avx512) = x86::Avx512::detect() {
        return avx512.run::<K>(a, others, results);
    } else if let Some(avx2) = x86::Avx2::detect() {
        return avx2.run::<K>(a, others, results);
    }
    #[cfg(all(target_arch = "aarch64", target_feature = "neon"))]
    if let Some(neon) = neon::Neon::detect() {
        return neon.run::<K>(a, others, results);
    }
    Portable.run::<K>(a, others, results);
}

/// Vectors that are compared at a time. Their independent additions keep the CPU busy, and the sums fit into the registers.
const BATCH: usize = 4;

/// Floats in a block.
const FLOATS: usize = 16;

/// 8-bit integers in a block.
const BYTES: usize = 32;

/// A set of vector instructions, as operations on blocks. A value of the type proves that the CPU has them.
trait Simd: Copy {
    /// One sum for each float of a block.
    type FloatSums: Copy;
    /// Any number of partial sums.
    type IntegerSums: Copy;

    const FLOAT_ZEROS: Self::FloatSums;
    const INTEGER_ZEROS: Self::IntegerSums;

    /// [`compare_all`], in a function that is compiled for these instructions. All that it calls must be inlined into it.
    fn run<K: Kernel>(
        self,
        a: &[K::Component],
        others: &[&[K::Component]],
        results: &mut [K::Result],
    );

    /// Adds `a[i] * b[i]` to sum `i`.
    fn add_f32(
        self,
        sums: Self::FloatSums,
        a: &[f32; FLOATS],
        b: &[f32; FLOATS],
    ) -> Self::FloatSums;

    fn to_array(self, sums: Self::FloatSums) -> [f32; FLOATS];

    /// Adds each `a[i] * b[i]` to one of the sums.
    fn add_i8(self, sums: Self::IntegerSums, a: &[i8; BYTES], b: &[i8; BYTES])
    -> Self::IntegerSums;

    fn total(self, sums: Self::IntegerSums) -> i32;
}

/// Where the vectors of the next batch begin.
type Next<T> = Option<[*const T; BATCH]>;

/// A comparison, written once for all instruction sets.
trait Kernel {
    type Component;
    type Result: Copy;

    /// Compares `a` with vectors of its length, and prefetches the `next` ones.
    fn compare<S: Simd, const N: usize>(
        simd: S,
        a: &[Self::Component],
        others: [&[Self::Component]; N],
        next: Next<Self::Component>,
    ) -> [Self::Result; N];
}

#[inline(always)]
fn compare_all<K: Kernel>(
    simd: impl Simd,
    a: &[K::Component],
    others: &[&[K::Component]],
    results: &mut [K::Result],
) {
    let (count, mut done) = (others.len().min(results.len()), 0);
    while let Some(batch) = others[done..count].first_chunk::<BATCH>()
        && batch.iter().all(|other| other.len() == a.len())
    {
        let mut next = [a.as_ptr(); BATCH];
        for (next, other) in next.iter_mut().zip(&others[done + BATCH..]) {
            *next = other.as_ptr();
        }
        results[done..done + BATCH].copy_from_slice(&K::compare(simd, a, *batch, Some(next)));
        done += BATCH;
    }
    for (other, result) in others[done..].iter().zip(&mut results[done..]) {
        let len = a.len().min(other.len());
        [*result] = K::compare(simd, &a[..len], [&other[..len]], None);
    }
}

struct DotF32;

impl Kernel for DotF32 {
    type Component = f32;
    type Result = f32;

    #[inline(always)]
    fn compare<S: Simd, const N: usize>(
        simd: S,
        a: &[f32],
        others: [&[f32]; N],
        next: Next<f32>,
    ) -> [f32; N] {
        let (blocks, rest) = a.as_chunks();
        let mut sums = [S::FLOAT_ZEROS; N];
        for (at, block) in blocks.iter().enumerate() {
            prefetch(next, at * FLOATS);
            for n in 0..N {
                sums[n] = simd.add_f32(sums[n], block, &others[n].as_chunks().0[at]);
            }
        }
        let mut dots = [0.0; N];
        for n in 0..N {
            dots[n] = simd.to_array(sums[n]).iter().sum();
        }
        for at in a.len() - rest.len()..a.len() {
            for n in 0..N {
                dots[n] += a[at] * others[n][at];
            }
        }
        dots
    }
}

struct DotI8;

impl Kernel for DotI8 {
    type Component = i8;
    type Result = i32;

    #[inline(always)]
    fn compare<S: Simd, const N: usize>(
        simd: S,
        a: &[i8],
        others: [&[i8]; N],
        next: Next<i8>,
    ) -> [i32; N] {
        let (blocks, rest) = a.as_chunks();
        let mut sums = [S::INTEGER_ZEROS; N];
        for (at, block) in blocks.iter().enumerate() {
            prefetch(next, at * BYTES);
            for n in 0..N {
                sums[n] = simd.add_i8(sums[n], block, &others[n].as_chunks().0[at]);
            }
        }
        let mut dots = [0; N];
        for n in 0..N {
            dots[n] = add_products(simd.total(sums[n]), rest, others[n].as_chunks::<BYTES>().1);
        }
        dots
    }
}

struct Hamming;

impl Kernel for Hamming {
    type Component = u64;
    type Result = u32;

    /// The compiler chooses the instructions that count bits. These vectors are too short to gain by prefetching here.
    #[inline(always)]
    fn compare<S: Simd, const N: usize>(
        _: S,
        a: &[u64],
        others: [&[u64]; N],
        _: Next<u64>,
    ) -> [u32; N] {
        let mut distances = [0; N];
        for (at, word) in a.iter().enumerate() {
            for n in 0..N {
                distances[n] += (word ^ others[n][at]).count_ones();
            }
        }
        distances
    }
}

/// Prefetches the cache line after a component of each of the next vectors; callers prefetch the first. One line for each
/// that is read keeps the memory busy, whereas whole vectors at once would stall the CPU.
#[inline(always)]
fn prefetch<T>(next: Next<T>, component: usize) {
    if let Some(next) = next {
        for vector in next {
            prefetch_lines(vector.wrapping_add(component).wrapping_byte_add(64), 0);
        }
    }
}

#[inline(always)]
fn add_products(mut sum: i32, a: &[i8], b: &[i8]) -> i32 {
    for (a, b) in a.iter().zip(b) {
        sum = sum.wrapping_add(i32::from(*a) * i32::from(*b));
    }
    sum
}

/// Plain Rust, for every CPU.
#[derive(Clone, Copy)]
struct Portable;

impl Simd for Portable {
    type FloatSums = [f32; FLOATS];
    type IntegerSums = i32;

    const FLOAT_ZEROS: [f32; FLOATS] = [0.0; FLOATS];
    const INTEGER_ZEROS: i32 = 0;

    /// Kept out of the callers, which on most CPUs never get here.
    #[inline(never)]
    fn run<K: Kernel>(
        self,
        a: &[K::Component],
        others: &[&[K::Component]],
        results: &mut [K::Result],
    ) {
        compare_all::<K>(self, a, others, results);
    }

    #[inline(always)]
    fn add_f32(self, sums: [f32; FLOATS], a: &[f32; FLOATS], b: &[f32; FLOATS]) -> [f32; FLOATS] {
        core::array::from_fn(|at| sums[at] + a[at] * b[at])
    }

    #[inline(always)]
    fn to_array(self, sums: [f32; FLOATS]) -> [f32; FLOATS] {
        sums
    }

    #[inline(always)]
    fn add_i8(self, sum: i32, a: &[i8; BYTES], b: &[i8; BYTES]) -> i32 {
        add_products(sum, a, b)
    }

    #[inline(always)]
    fn total(self, sum: i32) -> i32 {
        sum
    }
}
