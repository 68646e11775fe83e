//! The server's allocator: mimalloc for most blocks, and [`Mapped`] for large ones.
//!
//! The `mimalloc` crate's own allocator passes the alignment with every request. mimalloc 3 then takes its slow path,
//! and adds the alignment less one to the size, unless that is a power of two: an entry of 40 bytes took 48. Blocks are
//! aligned to [`MIN_ALIGNMENT`] bytes anyway, so requests that need no more use the plain call.
//!
//! The size of a large block does not say which allocator made it: when the limit for mappings is reached, mimalloc,
//! which divides large mappings, allocates large blocks, too. So mimalloc is asked whether a block is its own.
#![allow(unsafe_code)]

use crate::mapped::{self, Mapped};
use crate::prefault;
use libmimalloc_sys::{
    mi_any_heap_contains, mi_free, mi_malloc, mi_malloc_aligned, mi_option_allow_thp,
    mi_option_arena_purge_mult, mi_option_is_enabled, mi_option_purge_delay, mi_option_set_default,
    mi_realloc, mi_realloc_aligned, mi_unsafe_heap_page_is_under_utilized, mi_zalloc,
    mi_zalloc_aligned,
};
use std::alloc::{GlobalAlloc, Layout};
use std::ops::RangeInclusive;
use std::ptr;

/// `MI_MAX_ALIGN_SIZE` from `build.rs`: all block sizes are multiples of it.
const MIN_ALIGNMENT: usize = 8;

/// The alignment of Lua's allocations.
const SIXTEEN: usize = 16;

static MAPPED: Mapped = Mapped::new();

/// The server's allocator: mimalloc for most blocks, and [`Mapped`] for large ones.
pub(crate) struct Allocator;

/// Makes other threads leave it to [`purge_in_round`] to return memory, unless that is not called for five times as long as
/// it should be. Otherwise whoever allocates or frees at the right moment does it. To be called before there are other threads.
pub(crate) fn leave_purging_to_one_thread() {
    // SAFETY: this sets numbers, which no other thread reads meanwhile.
    unsafe {
        mi_option_set_default(mi_option_purge_delay, (5 * KEEP_FREE_MS).into());
        mi_option_set_default(mi_option_arena_purge_mult, 1);
    }
}

/// False with `MIMALLOC_ALLOW_THP=0` in the environment.
pub(crate) fn may_use_huge_pages() -> bool {
    // SAFETY: this reads a number, which mimalloc has set before `main`.
    unsafe { mi_option_is_enabled(mi_option_allow_thp) }
}

/// Returns memory to the system that has been free for long enough. To be called every `round_ms` milliseconds, with the
/// number of the call.
pub(crate) fn purge_in_round(round: u64, round_ms: u32) {
    let rounds = KEEP_FREE_MS / round_ms;
    MAPPED.release(rounds);
    if round.is_multiple_of(rounds.into()) {
        // SAFETY: this only touches memory that is free.
        unsafe { libmimalloc_sys::mi_collect(true) };
    }
}

/// Returns all free memory of this thread, and of ended threads, to the system.
pub(crate) fn purge() {
    MAPPED.release(0);
    // SAFETY: this only touches memory that is free.
    unsafe { libmimalloc_sys::mi_collect(true) };
}

/// Gives up the empty pages that this thread keeps for its next blocks, so that [`purge_in_round`] finds them.
pub(crate) fn give_up_empty_pages() {
    // SAFETY: this only touches memory that is free.
    unsafe { libmimalloc_sys::mi_collect(false) };
}

/// A page is worth emptying if at most this percentage of its blocks are used.
const SPARSE_PERCENT: usize = 90;

/// Blocks of these sizes share pages of 4 MiB, which mimalloc never calls sparse once they have been full.
const IN_LARGE_PAGES: RangeInclusive<usize> = (84 << 10) + 1..=512 << 10;

/// Whether a block that this thread has allocated is in a page that is worth emptying.
pub(crate) fn is_sparse(block: *const u8) -> bool {
    is_used_at_most(block, SPARSE_PERCENT)
}

/// Whether such a block may be in a page that has any room.
pub(crate) fn may_be_sparse(block: *const u8) -> bool {
    // (With Valgrind's padding, mimalloc knows the size only by the address at which a block begins.)
    let is_in_large_page = || {
        // SAFETY: both look up the address, the second only one of mimalloc's; the block is alive, so its page is.
        unsafe {
            mi_any_heap_contains(block.cast())
                && IN_LARGE_PAGES.contains(&libmimalloc_sys::mi_usable_size(block.cast()))
        }
    };
    is_used_at_most(block, 100) || !cfg!(feature = "valgrind") && is_in_large_page()
}

fn is_used_at_most(block: *const u8, percent: usize) -> bool {
    let block = block.cast_mut().cast();
    // SAFETY: this looks up the address, and reads the counters of its page. Only the engine's thread asks, about
    // blocks that are alive, so their pages are; a counter that another thread changes gives at worst a bad answer.
    unsafe { mi_unsafe_heap_page_is_under_utilized(ptr::null_mut(), block, percent) }
}

/// How long free memory is kept, in case it is needed again.
const KEEP_FREE_MS: u32 = 1000;

/// Whether [`Mapped`] is to allocate this layout.
#[inline]
const fn is_large(layout: Layout) -> bool {
    layout.size() >= mapped::MIN_SIZE && layout.align() <= mapped::ALIGN
}

/// Whether [`Mapped`] allocated this block.
#[inline]
fn is_mapped(block: *mut u8, layout: Layout) -> bool {
    // SAFETY: this looks up the address and does not read the block.
    is_large(layout) && !unsafe { mi_any_heap_contains(block.cast()) }
}

/// `realloc` if the old or the new size is large.
///
/// # Safety
/// As for [`GlobalAlloc::realloc`].
#[cold]
unsafe fn realloc_large(block: *mut u8, layout: Layout, size: usize) -> *mut u8 {
    // SAFETY: the caller guarantees that the size is valid for a layout.
    let wanted = unsafe { Layout::from_size_align_unchecked(size, layout.align()) };
    if is_large(wanted) && is_mapped(block, layout) {
        // SAFETY: guaranteed by the caller.
        let grown = unsafe { MAPPED.realloc(block, layout.size(), size) };
        if !grown.is_null() {
            return grown;
        }
    }
    // SAFETY: the blocks are disjoint, and both have as many bytes as are copied. The old one is freed only after the
    // new one was allocated.
    unsafe {
        let moved = Allocator.alloc(wanted);
        if !moved.is_null() {
            ptr::copy_nonoverlapping(block, moved, layout.size().min(size));
            Allocator.dealloc(block, layout);
        }
        moved
    }
}

/// Returns the block itself if it is aligned to 16 bytes, as most blocks are whose size is a multiple of 16; otherwise
/// a copy that is.
///
/// # Safety
/// `block` is null or a mimalloc block of at least `size` bytes. The caller owns it, and must use the returned one
/// instead.
#[inline]
unsafe fn sixteen_aligned(size: usize, block: *mut u8) -> *mut u8 {
    if block.addr().is_multiple_of(SIXTEEN) {
        return block;
    }
    // SAFETY: guaranteed by the caller; the block is not null.
    unsafe { realigned(size, block) }
}

/// # Safety
/// As for [`sixteen_aligned`], and `block` is not null.
#[cold]
unsafe fn realigned(size: usize, block: *mut u8) -> *mut u8 {
    // SAFETY: any size is allowed.
    let aligned: *mut u8 = unsafe { mi_malloc_aligned(size, SIXTEEN) }.cast();
    if aligned.is_null() {
        // `realloc` may have freed the caller's block already, so null cannot be returned.
        std::process::abort();
    }
    // SAFETY: the blocks are disjoint and have `size` bytes; the old one is not used after this.
    unsafe {
        ptr::copy_nonoverlapping(block, aligned, size);
        mi_free(block.cast());
    }
    aligned
}

// SAFETY: the functions of mimalloc and `Mapped` fulfil the contract of `GlobalAlloc`: blocks are disjoint and at least
// as large as requested, null means out of memory, and nothing unwinds. All mimalloc blocks are aligned to
// `MIN_ALIGNMENT` bytes; larger alignments use the aligned calls. `mi_free` and `mi_realloc` accept both kinds of
// mimalloc blocks, and `is_mapped` recognises those of `Mapped`.
unsafe impl GlobalAlloc for Allocator {
    #[inline]
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        let size = layout.size();
        if is_large(layout) {
            let block = MAPPED.alloc(size);
            if !block.is_null() {
                return block;
            }
        }
        let block = match layout.align() {
            // SAFETY: any size is allowed.
            ..=MIN_ALIGNMENT => unsafe { mi_malloc(size) }.cast(),
            SIXTEEN => {
                let size = size.next_multiple_of(SIXTEEN);
                // SAFETY: as above, and the block is new. `size` cannot overflow: layouts are limited to `isize::MAX`.
                unsafe { sixteen_aligned(size, mi_malloc(size).cast()) }
            }
            // SAFETY: as above; a layout's alignment is a power of two.
            align => unsafe { mi_malloc_aligned(size, align) }.cast(),
        };
        prefault::note(block, size);
        block
    }

    #[inline]
    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        if is_large(layout) {
            let block = MAPPED.alloc_zeroed(layout.size());
            if !block.is_null() {
                return block;
            }
        }
        let block = if layout.align() <= MIN_ALIGNMENT {
            // SAFETY: as in `alloc`.
            unsafe { mi_zalloc(layout.size()) }
        } else {
            // SAFETY: as in `alloc`.
            unsafe { mi_zalloc_aligned(layout.size(), layout.align()) }
        };
        prefault::note(block.cast(), layout.size());
        block.cast()
    }

    #[inline]
    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        if is_mapped(block, layout) {
            // SAFETY: the caller frees a block of this allocator once, with its layout.
            return unsafe { MAPPED.dealloc(block, layout.size()) };
        }
        // SAFETY: as above.
        unsafe { mi_free(block.cast()) }
    }

    #[inline]
    unsafe fn realloc(&self, block: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        if layout.size() >= mapped::MIN_SIZE || size >= mapped::MIN_SIZE {
            // SAFETY: guaranteed by the caller.
            return unsafe { realloc_large(block, layout, size) };
        }
        let block = block.cast();
        let block = match layout.align() {
            // SAFETY: the block is from this allocator, and is not used again if it moves.
            ..=MIN_ALIGNMENT => unsafe { mi_realloc(block, size) }.cast(),
            SIXTEEN => {
                let size = size.next_multiple_of(SIXTEEN);
                // SAFETY: as above, and the result is a new block.
                unsafe { sixteen_aligned(size, mi_realloc(block, size).cast()) }
            }
            // SAFETY: as above.
            align => unsafe { mi_realloc_aligned(block, size, align) }.cast(),
        };
        prefault::note(block, size);
        block
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn blocks_keep_their_content_for_all_alignments() {
        let mut blocks = Vec::new();
        for i in 0..4096usize {
            let layout = Layout::from_size_align(i % 700 + 1, 1 << (i % 8)).expect("a layout");
            // SAFETY: the layouts have sizes; each block is written within its size and freed once, below.
            unsafe {
                let block = Allocator.alloc(layout);
                block.write_bytes(i as u8, layout.size());
                let size = layout.size() * 2;
                let block = Allocator.realloc(block, layout, size);
                let layout = Layout::from_size_align(size, layout.align()).expect("a layout");
                blocks.push((block, layout, i as u8));
            }
        }
        for (block, layout, byte) in blocks {
            assert!(block.addr().is_multiple_of(layout.align()), "{layout:?}");
            // SAFETY: as above; the first half was written.
            unsafe {
                let kept = std::slice::from_raw_parts(block, layout.size() / 2);
                assert!(kept.iter().all(|b| *b == byte), "{layout:?}");
                Allocator.dealloc(block, layout);
            }
        }
    }

    #[test]
    fn blocks_keep_their_content_for_all_sizes() {
        const MIB: usize = 1 << 20;
        let sizes = [1, MIB, 2 * MIB - 1, 2 * MIB, 2 * MIB + 1, 9 * MIB, 40 * MIB];
        for align in [1, 16, 4096, mapped::ALIGN, 2 * mapped::ALIGN] {
            let layout = |size| Layout::from_size_align(size, align).expect("a layout");
            for (old, new) in sizes.iter().flat_map(|old| sizes.map(|new| (*old, new))) {
                // SAFETY: the block is used within its size, and freed once.
                unsafe {
                    let block = Allocator.alloc(layout(old));
                    block.write_bytes(7, old);
                    let block = Allocator.realloc(block, layout(old), new);
                    let kept = std::slice::from_raw_parts(block, old.min(new));
                    assert!(
                        kept.iter().all(|byte| *byte == 7),
                        "{old} to {new}, {align}"
                    );
                    assert!(
                        block.addr().is_multiple_of(align),
                        "{old} to {new}, {align}"
                    );
                    block.write_bytes(8, new);
                    Allocator.dealloc(block, layout(new));
                    let zeros = Allocator.alloc_zeroed(layout(new));
                    let bytes = std::slice::from_raw_parts(zeros, new);
                    assert!(bytes.iter().all(|byte| *byte == 0), "{new}, {align}");
                    Allocator.dealloc(zeros, layout(new));
                }
            }
        }
    }

    /// Large blocks come from mimalloc when the limit for mappings is reached.
    #[test]
    fn large_blocks_of_mimalloc_are_recognised() {
        let layout = Layout::from_size_align(3 << 20, 8).expect("a layout");
        let large = Layout::from_size_align(5 << 20, 8).expect("a layout");
        // SAFETY: the block is used within its size, and freed once.
        unsafe {
            let block: *mut u8 = mi_malloc(layout.size()).cast();
            block.write_bytes(7, layout.size());
            assert!(!is_mapped(block, layout));
            let block = Allocator.realloc(block, layout, large.size());
            assert!(is_mapped(block, large));
            assert_eq!((block.read(), block.add(layout.size() - 1).read()), (7, 7));
            Allocator.dealloc(block, large);
            Allocator.dealloc(mi_malloc(layout.size()).cast(), layout);
        }
    }

    /// Blocks of one size that are allocated in a row are adjacent, so the smallest distance is the size of a block.
    #[test]
    fn blocks_take_no_more_than_their_size_class() {
        for words in [3, 5, 6, 7, 28, 36, 124, 136, 272, 496, 640] {
            let blocks: Vec<Box<[u64]>> = (0..4096)
                .map(|_| vec![1; words].into_boxed_slice())
                .collect();
            let mut places: Vec<usize> = blocks.iter().map(|b| b.as_ptr().addr()).collect();
            places.sort_unstable();
            let apart = places.windows(2).map(|p| p[1] - p[0]).min();
            assert_eq!(apart, Some(words * 8), "blocks of {words} words");
        }
    }
}
