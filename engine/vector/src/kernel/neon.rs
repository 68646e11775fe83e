//! The operations on blocks in NEON.

// This file is only compiled for targets whose CPUs all have NEON. Loads read the arrays that they are given.
#![allow(unsafe_code)]

use core::arch::aarch64::{
    float32x4_t, int32x4_t, vaddq_f32, vaddq_s32, vaddvq_s32, vget_low_s8, vld1q_f32, vld1q_s8,
    vmull_high_s8, vmull_s8, vmulq_f32, vpadalq_s16, vst1q_f32,
};
use core::mem::zeroed;

use super::{BYTES, FLOATS, Kernel, Simd, compare_all};

#[derive(Clone, Copy)]
pub(super) struct Neon(());

impl Neon {
    #[inline]
    pub(crate) fn detect() -> Option<Neon> {
        Some(Neon(()))
    }
}

impl Simd for Neon {
    type FloatSums = [float32x4_t; 4];
    type IntegerSums = [int32x4_t; 2];

    // SAFETY: all bits are valid in a register.
    const FLOAT_ZEROS: Self::FloatSums = unsafe { zeroed() };
    // SAFETY: as above.
    const INTEGER_ZEROS: Self::IntegerSums = unsafe { zeroed() };

    #[inline]
    fn run<K: Kernel>(
        self,
        a: &[K::Component],
        others: &[&[K::Component]],
        results: &mut [K::Result],
    ) {
        compare_all::<K>(self, a, others, results);
    }

    #[inline(always)]
    fn add_f32(
        self,
        mut sums: Self::FloatSums,
        a: &[f32; FLOATS],
        b: &[f32; FLOATS],
    ) -> Self::FloatSums {
        let parts = a.chunks_exact(4).zip(b.chunks_exact(4));
        for (sum, (a, b)) in sums.iter_mut().zip(parts) {
            // SAFETY: the CPU has NEON, and each part has four floats.
            unsafe {
                let products = vmulq_f32(vld1q_f32(a.as_ptr()), vld1q_f32(b.as_ptr()));
                *sum = vaddq_f32(*sum, products);
            }
        }
        sums
    }

    #[inline(always)]
    fn to_array(self, sums: Self::FloatSums) -> [f32; FLOATS] {
        let mut array = [0.0; FLOATS];
        for (part, sum) in array.chunks_exact_mut(4).zip(sums) {
            // SAFETY: the CPU has NEON, and each part has four floats.
            unsafe { vst1q_f32(part.as_mut_ptr(), sum) }
        }
        array
    }

    #[inline(always)]
    fn add_i8(
        self,
        mut sums: Self::IntegerSums,
        a: &[i8; BYTES],
        b: &[i8; BYTES],
    ) -> Self::IntegerSums {
        for (a, b) in a.chunks_exact(16).zip(b.chunks_exact(16)) {
            // SAFETY: the CPU has NEON, and each part has 16 bytes.
            unsafe {
                let (a, b) = (vld1q_s8(a.as_ptr()), vld1q_s8(b.as_ptr()));
                // Each product is widened before it is added: two of -128 * -128 exceed 16 bits.
                sums[0] = vpadalq_s16(sums[0], vmull_s8(vget_low_s8(a), vget_low_s8(b)));
                sums[1] = vpadalq_s16(sums[1], vmull_high_s8(a, b));
            }
        }
        sums
    }

    #[inline(always)]
    fn total(self, sums: Self::IntegerSums) -> i32 {
        // SAFETY: the CPU has NEON.
        unsafe { vaddvq_s32(vaddq_s32(sums[0], sums[1])) }
    }
}
