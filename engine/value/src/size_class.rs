//! Allocation sizes for growing buffers.
//!
//! General-purpose allocators (jemalloc, mimalloc) round sizes up to classes, four for each power of two. A buffer
//! whose capacity is such a class wastes no memory. Growing from class to class reallocates every 19 % on average, so
//! the total work is linear, and at most a fifth of the memory is unused.

/// The smallest size class, in bytes, that holds `n` bytes.
///
/// Classes: multiples of 8 up to 64, of 16 up to 128, then four per power of two: 160, 192, 224, 256, 320, …
#[inline]
pub fn size_class(n: usize) -> usize {
    if n <= 64 {
        return (n + 7) & !7;
    }
    if n <= 128 {
        return (n + 15) & !15;
    }
    // n is in (2^k, 2^(k+1)], where classes are 2^(k-2) apart.
    let step = 1usize << (usize::BITS - 1 - (n - 1).leading_zeros() - 2);
    n.checked_add(step - 1).map_or(n, |m| m & !(step - 1))
}

/// Like `size_class`, for blocks that never grow. From 256 bytes to 4 KiB the server's allocator has further classes
/// (`io-mio/build.rs`): multiples of 32 up to 1024, of 64 up to 2048, then of 128.
#[inline]
pub fn fine_size_class(n: usize) -> usize {
    match n {
        257..=1024 => n.next_multiple_of(32),
        1025..=2048 => n.next_multiple_of(64),
        2049..=4096 => n.next_multiple_of(128),
        _ => size_class(n),
    }
}

#[cfg(test)]
mod tests {
    use super::size_class;

    #[test]
    fn size_classes_fit_with_little_waste() {
        for (n, class) in [
            (0, 0),
            (1, 8),
            (16, 16),
            (17, 24),
            (64, 64),
            (65, 80),
            (128, 128),
            (129, 160),
            (160, 160),
            (161, 192),
        ] {
            assert_eq!(size_class(n), class, "{n}");
        }
        for (n, class) in [
            (256, 256),
            (257, 320),
            (1025, 1280),
            (4096, 4096),
            (4097, 5120),
        ] {
            assert_eq!(size_class(n), class, "{n}");
        }
        for n in 129..100_000 {
            let class = size_class(n);
            assert!(class >= n && class - n <= n / 4, "{n} -> {class}");
            assert_eq!(size_class(class), class);
        }
        assert_eq!(size_class(usize::MAX), usize::MAX);
    }
}
