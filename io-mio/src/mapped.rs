//! Large blocks: each has a memory mapping of its own, so that it grows and shrinks by moving pages instead of copying
//! bytes.
//!
//! ```text
//! alloc ──▶ block ──▶ free: kept for a second ──▶ returned to the system by the purge thread
//!   ▲         │ grows: its page tables move         │
//!   │         ▼ shrinks: its end is kept            │
//!   └── reused, whole or in part ◀──────────────────┘
//! ```
//!
//! To copy 200 MB takes 100 ms and more, most of it for page faults. To move the page tables takes 60 µs, provided that
//! both addresses are multiples of [`ALIGN`]. To unmap the pages takes 1 to 15 ms, too long for a thread that serves
//! clients; and most of them are soon needed again: memory that was in use already is filled five times as fast as new
//! memory.
#![allow(unsafe_code)]

use std::ops::Range;
use std::ptr;
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};

/// Blocks of this size and more are mapped. To copy one when it becomes that large takes less than a millisecond, and 2
/// MiB are one page table or one huge page.
pub(crate) const MIN_SIZE: usize = if cfg!(target_os = "linux") {
    ALIGN
} else {
    usize::MAX
};

/// Blocks start at multiples of this.
pub(crate) const ALIGN: usize = 2 << 20;

/// Lengths of mappings are multiples of this, which is a multiple of all usual page sizes.
const LENGTH_UNIT: usize = 64 << 10;

/// Memory is unmapped in steps of this size, so that other threads need not wait for all of it.
const UNMAP_STEP: usize = 4 << 20;

/// Maximum number of free ranges. If there are more, memory is unmapped at once.
const MAX_FREE_RANGES: usize = 4096;

/// Number of free ranges, the newest ones, in which a new block is searched for.
const SEARCHED_RANGES: usize = 64;

/// Allocates blocks of [`MIN_SIZE`] bytes and more.
pub(crate) struct Mapped {
    free_ranges: Mutex<FreeRanges>,
    /// Mapped bytes, in use or free.
    bytes: AtomicUsize,
}

/// Length of the mapping for a block of `size` bytes.
const fn mapping(size: usize) -> usize {
    size.next_multiple_of(LENGTH_UNIT)
}

impl Mapped {
    /// An allocator without memory.
    pub(crate) const fn new() -> Mapped {
        Mapped {
            free_ranges: Mutex::new(FreeRanges {
                ranges: [const { FreeRange::NONE }; MAX_FREE_RANGES],
                count: 0,
            }),
            bytes: AtomicUsize::new(0),
        }
    }

    /// Allocates `size` bytes with any content; null on failure.
    pub(crate) fn alloc(&self, size: usize) -> *mut u8 {
        let len = mapping(size);
        let found = self
            .free_ranges
            .try_lock()
            .ok()
            .and_then(|mut w| w.take(len));
        match found {
            Some(start) => ptr::with_exposed_provenance_mut(start),
            None => self.map_new(len),
        }
    }

    /// Allocates `size` zeros; null on failure. Pages that are never touched take no memory.
    pub(crate) fn alloc_zeroed(&self, size: usize) -> *mut u8 {
        self.map_new(mapping(size))
    }

    /// # Safety
    /// `block` is from this allocator, has `size` bytes, and is not used any more.
    pub(crate) unsafe fn dealloc(&self, block: *mut u8, size: usize) {
        let start = block.expose_provenance();
        // SAFETY: only this block uses the mapping.
        unsafe { self.keep_or_unmap(start..start + mapping(size)) };
    }

    /// Changes the size of a block and returns its new address. Returns null on failure, and the block stays as it is.
    ///
    /// # Safety
    /// `block` is from this allocator and has `old` bytes. It is not used any more unless null is returned.
    pub(crate) unsafe fn realloc(&self, block: *mut u8, old: usize, new: usize) -> *mut u8 {
        let (from, to) = (mapping(old), mapping(new));
        if to > from {
            // SAFETY: guaranteed by the caller.
            return unsafe { self.grow(block, from, to) };
        }
        if to < from {
            let start = block.expose_provenance();
            // SAFETY: the end of the mapping is no longer used.
            unsafe { self.keep_or_unmap(start + to..start + from) };
        }
        block
    }

    /// Unmaps free memory that was free in the last `rounds` calls, too.
    pub(crate) fn release(&self, rounds: u32) {
        if let Ok(mut free_ranges) = self.free_ranges.lock() {
            free_ranges.count_round();
        }
        let oldest = || self.free_ranges.lock().ok()?.take_older_than(rounds);
        while let Some(range) = oldest() {
            // SAFETY: nobody uses free ranges.
            unsafe { self.unmap(range) };
        }
    }

    /// # Safety
    /// The range is mapped, and nobody uses it.
    unsafe fn keep_or_unmap(&self, range: Range<usize>) {
        let taken = self.free_ranges.try_lock().is_ok_and(|mut w| w.add(&range));
        if !taken {
            // SAFETY: guaranteed by the caller.
            unsafe { self.unmap(range) };
        }
    }

    /// Maps new memory.
    fn map_new(&self, len: usize) -> *mut u8 {
        let block = reserve(len, libc::PROT_READ | libc::PROT_WRITE);
        if !block.is_null() {
            self.bytes.fetch_add(len, Ordering::Relaxed);
            // SAFETY: it has just been mapped.
            unsafe { advise_huge(block, len) };
        }
        block
    }

    /// # Safety
    /// The block's mapping has `from` bytes.
    #[cfg(target_os = "linux")]
    unsafe fn grow(&self, block: *mut u8, from: usize, to: usize) -> *mut u8 {
        // SAFETY: the mapping belongs to the block and does not move.
        let mut grown = unsafe { libc::mremap(block.cast(), from, to, 0) };
        if grown == libc::MAP_FAILED {
            let place: *mut libc::c_void = reserve(to, libc::PROT_NONE).cast();
            if place.is_null() {
                return ptr::null_mut();
            }
            let flags = libc::MREMAP_MAYMOVE | libc::MREMAP_FIXED;
            // SAFETY: the target range was reserved for this, and nothing else is there.
            grown = unsafe { libc::mremap(block.cast(), from, to, flags, place) };
            if grown == libc::MAP_FAILED {
                // SAFETY: as above.
                unsafe { libc::munmap(place, to) };
                return ptr::null_mut();
            }
            // Valgrind 3.19 now and then gives the added part the rights of another mapping.
            if cfg!(feature = "valgrind") {
                // SAFETY: the mapping has these rights already.
                unsafe { libc::mprotect(grown, to, libc::PROT_READ | libc::PROT_WRITE) };
            }
        }
        self.bytes.fetch_add(to - from, Ordering::Relaxed);
        grown.cast()
    }

    /// # Safety
    /// The block's mapping has `from` bytes.
    #[cfg(not(target_os = "linux"))]
    unsafe fn grow(&self, _block: *mut u8, _from: usize, _to: usize) -> *mut u8 {
        ptr::null_mut()
    }

    /// # Safety
    /// The range is mapped, and nobody uses it.
    unsafe fn unmap(&self, range: Range<usize>) {
        self.bytes.fetch_sub(range.len(), Ordering::Relaxed);
        let place = |at| ptr::with_exposed_provenance_mut(at);
        for at in range.clone().step_by(UNMAP_STEP) {
            // MADV_DONTNEED first: unlike munmap, it does not keep other threads from mapping memory.
            // SAFETY: guaranteed by the caller.
            unsafe {
                libc::madvise(
                    place(at),
                    UNMAP_STEP.min(range.end - at),
                    libc::MADV_DONTNEED,
                )
            };
        }
        // If the system refuses because that would make too many mappings, the range stays mapped, but without pages.
        // SAFETY: as above.
        unsafe { libc::munmap(place(range.start), range.len()) };
    }
}

/// Maps `len` bytes, a multiple of [`LENGTH_UNIT`], at a multiple of [`ALIGN`]; null on failure.
fn reserve(len: usize, protection: libc::c_int) -> *mut u8 {
    let flags = libc::MAP_PRIVATE | libc::MAP_ANONYMOUS | libc::MAP_NORESERVE;
    let Some(room) = len.checked_add(ALIGN) else {
        return ptr::null_mut();
    };
    // SAFETY: a new mapping does not affect others.
    let start = unsafe { libc::mmap(ptr::null_mut(), room, protection, flags, -1, 0) };
    if start == libc::MAP_FAILED {
        return ptr::null_mut();
    }
    let before = start.addr().next_multiple_of(ALIGN) - start.addr();
    let after = room - before - len;
    let block = start.wrapping_byte_add(before);
    // SAFETY: these are the parts of the new mapping before and after the wanted range. (If one is empty, the system
    // returns an error, which is ignored.)
    unsafe {
        libc::munmap(start, before);
        libc::munmap(block.byte_add(len), after);
    }
    block.cast()
}

/// Allows huge pages for a new block, as mimalloc does for its memory. Whether they are used is decided in `pages.rs`.
///
/// Its first 2 MiB get small pages all the same: a command that makes room for much may use little of it before others
/// have their turn, and one fault of a huge page can take milliseconds. Other advice for that part would make two
/// mappings, which cannot be moved as one. But the kernel puts no huge page where it has mapped a small one.
///
/// # Safety
/// The range is mapped and can be read.
#[cfg(target_os = "linux")]
unsafe fn advise_huge(block: *mut u8, len: usize) {
    // SAFETY: advice changes how the range is mapped, not its content. The caller guarantees the rest.
    unsafe {
        libc::madvise(block.cast(), len, libc::MADV_NOHUGEPAGE);
        block.read_volatile();
        libc::madvise(block.cast(), len, libc::MADV_HUGEPAGE);
    }
}

#[cfg(not(target_os = "linux"))]
unsafe fn advise_huge(_block: *mut u8, _len: usize) {}

/// Free ranges; the newest are at the end.
struct FreeRanges {
    ranges: [FreeRange; MAX_FREE_RANGES],
    count: usize,
}

#[derive(Clone, Copy)]
struct FreeRange {
    start: usize,
    len: usize,
    /// Number of calls of [`Mapped::release`] since it is free.
    rounds: u32,
}

impl FreeRange {
    const NONE: FreeRange = FreeRange {
        start: 0,
        len: 0,
        rounds: 0,
    };
}

impl FreeRanges {
    /// Adds a range. False if the table is full.
    fn add(&mut self, range: &Range<usize>) -> bool {
        let place = self.ranges.get_mut(self.count);
        let found = place.is_some();
        if let Some(place) = place {
            *place = FreeRange {
                start: range.start,
                len: range.len(),
                rounds: 0,
            };
            self.count += 1;
        }
        found
    }

    /// Takes `len` bytes at a multiple of [`ALIGN`] from the smallest of the newest ranges that has room.
    fn take(&mut self, len: usize) -> Option<usize> {
        let lately = self.count.saturating_sub(SEARCHED_RANGES)..self.count;
        let (i, _) = (self.ranges[lately.clone()].iter().enumerate())
            .filter(|(_, free)| free.len >= len && free.start.is_multiple_of(ALIGN))
            .min_by_key(|(_, free)| free.len)?;
        let at = lately.start + i;
        let free = &mut self.ranges[at];
        let start = free.start;
        (free.start, free.len) = (start + len, free.len - len);
        if free.len == 0 {
            self.remove(at);
        }
        Some(start)
    }

    fn count_round(&mut self) {
        for free in &mut self.ranges[..self.count] {
            free.rounds = free.rounds.saturating_add(1);
        }
    }

    /// Takes a range that has been free for more than `rounds` calls.
    fn take_older_than(&mut self, rounds: u32) -> Option<Range<usize>> {
        let at = (self.ranges[..self.count].iter()).rposition(|free| free.rounds > rounds)?;
        let FreeRange { start, len, .. } = self.ranges[at];
        self.remove(at);
        Some(start..start + len)
    }

    /// Removes a range and keeps the order of the others.
    fn remove(&mut self, at: usize) {
        self.ranges.copy_within(at + 1..self.count, at);
        self.count -= 1;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const MIB: usize = 1 << 20;

    /// An allocator of its own, so that its mapped memory can be counted.
    fn mapped() -> Box<Mapped> {
        Box::new(Mapped::new())
    }

    /// Offsets to check: one in each kilobyte, and the last.
    fn places(size: usize) -> impl Iterator<Item = usize> {
        (0..size).step_by(1024).chain([size - 1])
    }

    fn byte(at: usize, seed: u8) -> u8 {
        (at / 1024) as u8 ^ seed
    }

    unsafe fn fill(block: *mut u8, size: usize, seed: u8) {
        places(size).for_each(|at| unsafe { block.add(at).write(byte(at, seed)) });
    }

    unsafe fn holds(block: *mut u8, size: usize, seed: u8) -> bool {
        let end = size - 1;
        places(size)
            .take_while(|at| *at < end)
            .all(|at| unsafe { block.add(at).read() } == byte(at, seed))
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(64))]
        /// Blocks keep their content while they and others are allocated, resized and freed; in the end all memory is
        /// unmapped.
        #[test]
        fn blocks_keep_their_content(steps in prop::collection::vec((0..6usize, 0..5u8, MIN_SIZE..6 * MIB), 1..40)) {
            let mapped = mapped();
            let mut blocks: [Option<(*mut u8, usize, u8)>; 6] = [None; 6];
            for (n, (which, what, size)) in steps.into_iter().enumerate() {
                let seed = n as u8;
                // SAFETY: blocks are used within their sizes, and freed once.
                unsafe {
                    blocks[which] = match (blocks[which], what) {
                        (None, 0) => {
                            let block = mapped.alloc_zeroed(size);
                            prop_assert!(places(size).all(|at| block.add(at).read() == 0));
                            fill(block, size, seed);
                            Some((block, size, seed))
                        }
                        (None, _) => {
                            let block = mapped.alloc(size);
                            fill(block, size, seed);
                            Some((block, size, seed))
                        }
                        (Some((block, old, seed)), 0) => {
                            prop_assert!(holds(block, old, seed));
                            mapped.dealloc(block, old);
                            None
                        }
                        (Some((block, old, seed)), 1) => {
                            mapped.release(u32::from(seed) % 3);
                            Some((block, old, seed))
                        }
                        (Some((block, old, seed)), _) => {
                            let block = mapped.realloc(block, old, size);
                            prop_assert!(!block.is_null() && block.addr().is_multiple_of(ALIGN));
                            prop_assert!(holds(block, old.min(size), seed));
                            fill(block, size, seed);
                            Some((block, size, seed))
                        }
                    };
                }
            }
            for (block, size, seed) in blocks.into_iter().flatten() {
                // SAFETY: as above.
                unsafe {
                    prop_assert!(holds(block, size, seed));
                    mapped.dealloc(block, size);
                }
            }
            mapped.release(0);
            prop_assert_eq!(mapped.bytes.load(Ordering::Relaxed), 0);
        }
    }

    #[test]
    fn freed_memory_is_reused_or_unmapped_later() {
        let mapped = mapped();
        let bytes = || mapped.bytes.load(Ordering::Relaxed);
        // SAFETY: each block is freed once.
        unsafe {
            let block = mapped.alloc(6 * MIB);
            mapped.dealloc(block, 6 * MIB);
            assert_eq!(mapped.alloc(2 * MIB), block);
            assert_eq!(mapped.alloc(2 * MIB).addr(), block.addr() + 2 * MIB);
            assert_eq!(bytes(), 6 * MIB);
            mapped.release(1);
            assert_eq!(bytes(), 6 * MIB);
            mapped.release(1);
            assert_eq!(bytes(), 4 * MIB);
            let other = mapped.alloc_zeroed(3 * MIB);
            assert_eq!(other.read(), 0);
            for (block, size) in [
                (block, 2 * MIB),
                (block.add(2 * MIB), 2 * MIB),
                (other, 3 * MIB),
            ] {
                mapped.dealloc(block, size);
            }
        }
        mapped.release(0);
        assert_eq!(bytes(), 0);
    }

    #[test]
    #[cfg(target_os = "linux")]
    fn the_first_write_to_a_block_takes_no_huge_page() {
        let (mapped, pagemap) = (mapped(), std::fs::File::open("/proc/self/pagemap").unwrap());
        let block = mapped.alloc(6 * MIB);
        // SAFETY: the block is used within its size, and freed once.
        unsafe {
            block.add(MIB).write_volatile(1);
            let pages = crate::prefault::pages_in_memory(&pagemap, block.addr()).unwrap();
            assert_eq!(pages.last(), Some(false));
            mapped.dealloc(block, 6 * MIB);
        }
    }

    #[test]
    fn memory_is_unmapped_at_once_if_the_table_is_full() {
        let mapped = mapped();
        let blocks: Vec<_> = (0..MAX_FREE_RANGES + 2)
            .map(|_| mapped.alloc(MIN_SIZE))
            .collect();
        for block in blocks {
            // SAFETY: each block is freed once.
            unsafe { mapped.dealloc(block, MIN_SIZE) };
        }
        assert_eq!(
            mapped.bytes.load(Ordering::Relaxed),
            MAX_FREE_RANGES * MIN_SIZE
        );
        mapped.release(0);
        assert_eq!(mapped.bytes.load(Ordering::Relaxed), 0);
    }

    #[test]
    fn failed_allocations_return_null_and_keep_the_block() {
        let (mapped, most) = (mapped(), isize::MAX as usize);
        assert!(mapped.alloc(most).is_null() && mapped.alloc_zeroed(most).is_null());
        // SAFETY: the block is used within its size, and freed once.
        unsafe {
            let block = mapped.alloc(MIN_SIZE);
            block.write(7);
            assert!(mapped.realloc(block, MIN_SIZE, most).is_null());
            assert_eq!(block.read(), 7);
            mapped.dealloc(block, MIN_SIZE);
        }
    }
}
