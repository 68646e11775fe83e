//! The operations on blocks in AVX2 and AVX-512.

// Vector instructions may only be executed if the CPU has them. An `Avx2` or `Avx512` comes only from its `detect`, so
// a method that has one may. Arrays of numbers and registers of the same size can be transmuted into each other.
#![allow(unsafe_code)]

use core::arch::x86_64::{
    __m128i, __m256, __m256i, __m512, __m512i, _mm256_add_epi32, _mm256_add_ps,
    _mm256_cvtepi8_epi16, _mm256_madd_epi16, _mm256_mul_ps, _mm512_add_epi32, _mm512_add_ps,
    _mm512_cvtepi8_epi16, _mm512_madd_epi16, _mm512_mul_ps, _mm512_reduce_add_epi32,
};
use core::mem::{transmute, zeroed};

use super::{BYTES, FLOATS, Kernel, Simd, compare_all};

cpufeatures::new!(has_avx2, "avx2", "popcnt");
// The compiler takes AVX2 and FMA for granted with AVX-512.
cpufeatures::new!(has_avx512, "avx512f", "avx512bw", "avx2", "fma", "popcnt");

#[derive(Clone, Copy)]
pub(super) struct Avx2(());

impl Avx2 {
    #[inline]
    pub(crate) fn detect() -> Option<Avx2> {
        has_avx2::get().then_some(Avx2(()))
    }
}

impl Simd for Avx2 {
    type FloatSums = [__m256; 2];
    type IntegerSums = __m256i;

    // SAFETY: all bits are valid in a register.
    const FLOAT_ZEROS: [__m256; 2] = unsafe { zeroed() };
    // SAFETY: as above.
    const INTEGER_ZEROS: __m256i = unsafe { zeroed() };

    #[inline]
    fn run<K: Kernel>(
        self,
        a: &[K::Component],
        others: &[&[K::Component]],
        results: &mut [K::Result],
    ) {
        #[target_feature(enable = "avx2,popcnt")]
        fn with_avx2<K: Kernel>(
            simd: Avx2,
            a: &[K::Component],
            others: &[&[K::Component]],
            results: &mut [K::Result],
        ) {
            compare_all::<K>(simd, a, others, results);
        }
        // SAFETY: `self` proves that the CPU has the instructions.
        unsafe { with_avx2::<K>(self, a, others, results) }
    }

    #[inline(always)]
    fn add_f32(self, sums: [__m256; 2], a: &[f32; FLOATS], b: &[f32; FLOATS]) -> [__m256; 2] {
        // SAFETY: `self` proves that the CPU has the instructions.
        unsafe {
            let [a, b] = transmute::<[[f32; FLOATS]; 2], [[__m256; 2]; 2]>([*a, *b]);
            [
                _mm256_add_ps(sums[0], _mm256_mul_ps(a[0], b[0])),
                _mm256_add_ps(sums[1], _mm256_mul_ps(a[1], b[1])),
            ]
        }
    }

    #[inline(always)]
    fn to_array(self, sums: [__m256; 2]) -> [f32; FLOATS] {
        // SAFETY: all bits are valid floats.
        unsafe { transmute(sums) }
    }

    #[inline(always)]
    fn add_i8(self, sums: __m256i, a: &[i8; BYTES], b: &[i8; BYTES]) -> __m256i {
        // SAFETY: `self` proves that the CPU has the instructions.
        unsafe {
            let [a, b] = transmute::<[[i8; BYTES]; 2], [[__m128i; 2]; 2]>([*a, *b]);
            let low = _mm256_madd_epi16(_mm256_cvtepi8_epi16(a[0]), _mm256_cvtepi8_epi16(b[0]));
            let high = _mm256_madd_epi16(_mm256_cvtepi8_epi16(a[1]), _mm256_cvtepi8_epi16(b[1]));
            _mm256_add_epi32(sums, _mm256_add_epi32(low, high))
        }
    }

    #[inline(always)]
    fn total(self, sums: __m256i) -> i32 {
        // SAFETY: all bits are valid integers.
        let sums: [i32; 8] = unsafe { transmute(sums) };
        sums.into_iter().fold(0, i32::wrapping_add)
    }
}

#[derive(Clone, Copy)]
pub(super) struct Avx512(());

impl Avx512 {
    #[inline]
    pub(crate) fn detect() -> Option<Avx512> {
        has_avx512::get().then_some(Avx512(()))
    }
}

impl Simd for Avx512 {
    type FloatSums = __m512;
    type IntegerSums = __m512i;

    // SAFETY: all bits are valid in a register.
    const FLOAT_ZEROS: __m512 = unsafe { zeroed() };
    // SAFETY: as above.
    const INTEGER_ZEROS: __m512i = unsafe { zeroed() };

    #[inline]
    fn run<K: Kernel>(
        self,
        a: &[K::Component],
        others: &[&[K::Component]],
        results: &mut [K::Result],
    ) {
        #[target_feature(enable = "avx512f,avx512bw,popcnt")]
        fn with_avx512<K: Kernel>(
            simd: Avx512,
            a: &[K::Component],
            others: &[&[K::Component]],
            results: &mut [K::Result],
        ) {
            compare_all::<K>(simd, a, others, results);
        }
        // SAFETY: `self` proves that the CPU has the instructions.
        unsafe { with_avx512::<K>(self, a, others, results) }
    }

    #[inline(always)]
    fn add_f32(self, sums: __m512, a: &[f32; FLOATS], b: &[f32; FLOATS]) -> __m512 {
        // SAFETY: `self` proves that the CPU has the instructions.
        unsafe {
            let [a, b] = transmute::<[[f32; FLOATS]; 2], [__m512; 2]>([*a, *b]);
            _mm512_add_ps(sums, _mm512_mul_ps(a, b))
        }
    }

    #[inline(always)]
    fn to_array(self, sums: __m512) -> [f32; FLOATS] {
        // SAFETY: all bits are valid floats.
        unsafe { transmute(sums) }
    }

    #[inline(always)]
    fn add_i8(self, sums: __m512i, a: &[i8; BYTES], b: &[i8; BYTES]) -> __m512i {
        // SAFETY: `self` proves that the CPU has the instructions.
        unsafe {
            let [a, b] = transmute::<[[i8; BYTES]; 2], [__m256i; 2]>([*a, *b]);
            let products = _mm512_madd_epi16(_mm512_cvtepi8_epi16(a), _mm512_cvtepi8_epi16(b));
            _mm512_add_epi32(sums, products)
        }
    }

    #[inline(always)]
    fn total(self, sums: __m512i) -> i32 {
        // SAFETY: `self` proves that the CPU has the instructions.
        unsafe { _mm512_reduce_add_epi32(sums) }
    }
}
