//! Runs plain loops with the widest vector instructions that the CPU has, and with its instructions for bits.
//!
//! A loop is written once, and the compiler makes a copy of it for each set of instructions. All copies give the same result.

// Vector instructions may only be executed if the CPU has them.
#![allow(unsafe_code)]

/// Calls `work`. Only what is inlined into it is compiled anew, so it and its callees need `#[inline(always)]`.
#[inline]
pub fn vectorised<R>(work: impl FnOnce() -> R) -> R {
    #[cfg(target_arch = "x86_64")]
    {
        if x86::has_avx512() {
            // SAFETY: the CPU has the instructions.
            return unsafe { x86::with_avx512(work) };
        }
        if x86::has_avx2() {
            // SAFETY: as above.
            return unsafe { x86::with_avx2(work) };
        }
    }
    work()
}

#[cfg(target_arch = "x86_64")]
mod x86 {
    cpufeatures::new!(avx2, "avx2", "bmi1", "bmi2", "lzcnt", "popcnt");
    // The compiler takes AVX2 and FMA for granted with AVX-512. CPUs that lack VBMI also lower their clock for it.
    cpufeatures::new!(
        avx512,
        "avx512f",
        "avx512bw",
        "avx512vl",
        "avx512vbmi",
        "avx512vpopcntdq",
        "avx2",
        "bmi1",
        "bmi2",
        "fma",
        "lzcnt",
        "popcnt"
    );

    pub(super) use {avx2::get as has_avx2, avx512::get as has_avx512};

    #[target_feature(enable = "avx2,bmi1,bmi2,lzcnt,popcnt")]
    pub(super) fn with_avx2<R>(work: impl FnOnce() -> R) -> R {
        work()
    }

    #[target_feature(
        enable = "avx512f,avx512bw,avx512vl,avx512vbmi,avx512vpopcntdq,bmi1,bmi2,lzcnt,popcnt"
    )]
    pub(super) fn with_avx512<R>(work: impl FnOnce() -> R) -> R {
        work()
    }
}
