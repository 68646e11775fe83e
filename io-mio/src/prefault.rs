//! Has a thread take the page faults of a growing heap, before the engine's thread comes to them.
//!
//! The first write to a huge page makes the kernel find and clear 2 MiB, which takes up to some milliseconds in a
//! virtual machine. mimalloc fills its address space from below, at a few fronts, one for each size of its pages. When a
//! block enters a *region* of 2 MiB that was not in use, the thread maps the region above it.
//!
//! Only speed depends on that guess. It costs a region for each front, which the next growth uses.

use crate::{cpus, sys};
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::sync::OnceLock;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU32};
use std::thread::{self, Thread};

/// Regions are numbered by their addresses without this many bits.
const REGION_BITS: u32 = 21;
const REGION_BYTES: usize = 1 << REGION_BITS;

/// The first block of a region begins within this many bytes.
const ENTRANCE_BYTES: usize = 8 << 10;

/// This many regions are told apart: 128 GiB of them.
const KNOWN: usize = 1 << 16;

/// This many fronts can wait for the thread; each stays for a while in a chunk of mimalloc, which has `CHUNK_REGIONS`
/// regions.
const FRONTS: usize = 8;
const CHUNK_REGIONS: usize = 16;

static REGIONS: Regions = Regions::new();
static THREAD: OnceLock<Thread> = OnceLock::new();
static IS_ON: AtomicBool = AtomicBool::new(false);
static HAS_SHRUNK: AtomicBool = AtomicBool::new(false);

/// Numbers of regions; 0 for none. The allocator writes them, so nothing here allocates or waits.
struct Regions {
    in_use: [AtomicU32; KNOWN],
    wanted: [AtomicU32; FRONTS],
}

impl Regions {
    const fn new() -> Regions {
        Regions {
            in_use: [const { AtomicU32::new(0) }; KNOWN],
            wanted: [const { AtomicU32::new(0) }; FRONTS],
        }
    }

    fn is_in_use(&self, region: usize) -> bool {
        self.in_use[region % KNOWN].load(Relaxed) == region as u32
    }

    /// Notes that a region has a block; returns whether another is wanted now.
    fn enter(&self, region: usize) -> bool {
        if self.is_in_use(region) {
            return false;
        }
        self.in_use[region % KNOWN].store(region as u32, Relaxed);
        self.wanted[region / CHUNK_REGIONS % FRONTS].store(region as u32 + 1, Relaxed);
        true
    }

    /// Takes the regions that are wanted, and not in use by now.
    fn take_wanted(&self) -> impl Iterator<Item = usize> {
        let wanted = self.wanted.iter().map(|r| r.swap(0, Relaxed) as usize);
        wanted.filter(|&region| region != 0 && !self.is_in_use(region))
    }

    /// Maps the regions that are wanted, as long as `is_on`.
    fn map_wanted(&self, is_on: &AtomicBool) {
        for region in self.take_wanted().filter(|_| is_on.load(Relaxed)) {
            sys::populate(region << REGION_BITS, REGION_BYTES);
        }
    }

    /// Forgets the regions that have gone back to the system as a whole.
    fn forget_returned(&self) -> io::Result<()> {
        let pagemap = File::open("/proc/self/pagemap")?;
        for known in &self.in_use {
            let start = (known.load(Relaxed) as usize) << REGION_BITS;
            if start != 0 && !pages_in_memory(&pagemap, start)?.any(|is_there| is_there) {
                known.store(0, Relaxed);
            }
        }
        Ok(())
    }
}

/// For each page of the region at `start`, whether it is in memory.
pub(crate) fn pages_in_memory(
    pagemap: &File,
    start: usize,
) -> io::Result<impl Iterator<Item = bool>> {
    // <https://docs.kernel.org/admin-guide/mm/pagemap.html>: 64 bits for each page; the highest says it is there.
    let page_bytes = rustix::param::page_size();
    let mut pages = vec![[0; size_of::<u64>()]; REGION_BYTES / page_bytes];
    let offset = start / page_bytes * size_of::<u64>();
    pagemap.read_exact_at(pages.as_flattened_mut(), offset as u64)?;
    Ok(pages.into_iter().map(|page| i64::from_ne_bytes(page) < 0))
}

/// The region in which a block ends, if the block may be the first there.
#[inline]
fn entered_by(address: usize, size: usize) -> Option<usize> {
    let (before, end) = (address.wrapping_sub(ENTRANCE_BYTES), address + size);
    ((before ^ end) >= REGION_BYTES).then_some(end >> REGION_BITS)
}

/// To be called with each new block of mimalloc.
#[inline]
pub(crate) fn note(block: *mut u8, size: usize) {
    #[cold]
    #[inline(never)]
    fn enter(region: usize) {
        if REGIONS.enter(region) && IS_ON.load(Relaxed) {
            wake();
        }
    }
    if let Some(region) = entered_by(block.addr(), size) {
        enter(region);
    }
}

fn wake() {
    if let Some(thread) = THREAD.get() {
        thread.unpark();
    }
}

/// Turns it on or off: small pages need no help.
pub(crate) fn set(on: bool) {
    if IS_ON.load(Relaxed) != on {
        IS_ON.store(on, Relaxed);
        wake();
    }
}

/// To be called when memory has gone back to the system, so that it counts as new when it is used again.
pub(crate) fn has_shrunk() {
    HAS_SHRUNK.store(true, Relaxed);
    wake();
}

/// Starts the thread on these CPUs, unless the process has only one.
pub(crate) fn start(cpus: String) -> io::Result<()> {
    if !cfg!(target_os = "linux") || !cpus::are_several() {
        return Ok(());
    }
    let started = thread::Builder::new()
        .name("prefault".into())
        .spawn(move || {
            cpus::bind(&cpus);
            // This thread must not take the CPU from the thread that wakes it.
            sys::run_in_batches();
            loop {
                thread::park();
                if HAS_SHRUNK.swap(false, Relaxed) {
                    // Without the file, only memory that was never used is mapped ahead.
                    let _ = REGIONS.forget_returned();
                }
                REGIONS.map_wanted(&IS_ON);
            }
        })?;
    THREAD.get_or_init(|| started.thread().clone());
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_row_of_blocks_wants_each_next_region_once() {
        static OWN: Regions = Regions::new();
        for (first, size) in [(100, 48), (200, 8192), (300, 700_000)] {
            let mut wanted = Vec::new();
            for _ in 0..2 {
                let row = (first << REGION_BITS) + 4096..((first + 3) << REGION_BITS) - size;
                for region in row.step_by(size).filter_map(|at| entered_by(at, size)) {
                    OWN.enter(region);
                    wanted.extend(OWN.take_wanted());
                }
            }
            assert_eq!(wanted, [first + 1, first + 2, first + 3], "{size}");
        }
    }

    #[cfg(target_os = "linux")]
    #[test]
    fn the_next_region_gets_its_pages_while_it_is_on() {
        static OWN: Regions = Regions::new();
        let block = vec![0u8; 4 * REGION_BYTES];
        let first = std::hint::black_box(&block).as_ptr().addr() >> REGION_BITS;
        for (region, is_on) in [(first, false), (first + 2, true)] {
            OWN.enter(region);
            OWN.map_wanted(&AtomicBool::new(is_on));
            OWN.enter(region + 1);
            OWN.forget_returned().unwrap();
            assert_eq!(OWN.is_in_use(region + 1), is_on);
        }
    }

    #[cfg(target_os = "linux")]
    #[test]
    fn only_regions_without_pages_are_forgotten() {
        static OWN: Regions = Regions::new();
        // (A large block of zeros is a new mapping, which begins with a region.)
        let mut block = vec![0u8; 2 * REGION_BYTES];
        block[REGION_BYTES - 1] = 1;
        let first = std::hint::black_box(&block).as_ptr().addr() >> REGION_BITS;
        assert!(OWN.enter(first) && OWN.enter(first + 1));
        OWN.forget_returned().unwrap();
        assert!(OWN.is_in_use(first) && !OWN.is_in_use(first + 1));
    }
}
