//! Decides when the process may use huge pages (2 MiB).
//!
//! Memory access is faster with them: in a virtual machine, the address of a small page is looked up in two tables of
//! four levels each. But a page fault must then clear 2 MiB, which makes for the longest turns, and a small server
//! needs some megabytes more. So huge pages are allowed when the process has reached a certain size, and neither during a
//! snapshot or a long command, which must not slow down other clients, nor after [defragmentation](crate::defrag) has
//! left holes, nor near the end of the [headroom](crate::pressure). When they are first allowed, a thread converts the memory that is mapped already. While they are,
//! [`prefault`] maps them ahead.
//!
//! The allocator returns only what it has used, not the rest of a huge page. So when defragmentation has left holes, a thread
//! splits the huge pages that are partly blank, and the kernel (6.12 and later) takes back the pages with only zeros.

use crate::{allocator, prefault, sys};
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt;
use std::thread;

/// Memory of the process from which on huge pages are allowed.
const MIN_RSS_BYTES: u64 = 48 * 1024 * 1024;

const HUGE_PAGE_BYTES: usize = 2 << 20;

/// A huge page is looked at in this many places, for `SAMPLE_BYTES` in each.
const SAMPLES: usize = 16;
const SAMPLE_BYTES: usize = 1024;

/// The current setting.
pub(crate) struct Pages {
    /// The operator has not turned huge pages off.
    may_be_huge: bool,
    huge: bool,
    /// The process has huge pages, even if it gets no new ones during a snapshot.
    held: bool,
    /// No new huge pages for the moment, whatever `huge` says.
    paused: bool,
    /// The memory that was mapped before has been converted.
    collapsed: bool,
    /// The most memory that the process has had since [`prefault`] was told of less.
    peak_bytes: u64,
    /// Defragmentation has left holes.
    has_holes: bool,
}

impl Pages {
    /// At the start of the process: no huge pages.
    pub(crate) fn without_huge_pages() -> Pages {
        Pages {
            may_be_huge: allocator::may_use_huge_pages(),
            huge: false,
            held: false,
            paused: false,
            collapsed: false,
            peak_bytes: 0,
            has_holes: false,
        }
    }

    /// Whether the process has huge pages.
    pub(crate) fn are_huge(&self) -> bool {
        self.held
    }

    /// Begins or ends a short time without new huge pages.
    #[inline]
    pub(crate) fn pause(&mut self, paused: bool) {
        if std::mem::replace(&mut self.paused, paused) != paused && self.huge {
            sys::allow_huge_pages(!paused);
        }
    }

    /// Allows or forbids huge pages for a process of `rss_bytes`. One that is `busy` enough for I/O threads gets
    /// them at any size.
    pub(crate) fn update(&mut self, rss_bytes: u64, busy: bool, snapshot: bool, has_holes: bool) {
        if std::mem::replace(&mut self.has_holes, has_holes) != has_holes && has_holes {
            // If that fails, some megabytes stay.
            let _ = thread::Builder::new()
                .name("pages".into())
                .spawn(split_blank);
        }
        self.peak_bytes = self.peak_bytes.max(rss_bytes);
        if rss_bytes < self.peak_bytes - self.peak_bytes / 8 {
            self.peak_bytes = rss_bytes;
            prefault::has_shrunk();
        }
        let is_wanted = self.may_be_huge && (rss_bytes >= MIN_RSS_BYTES || busy) && !has_holes;
        let huge = is_wanted && !snapshot;
        self.held = huge || self.held && is_wanted;
        prefault::set(huge && !self.paused && rss_bytes >= MIN_RSS_BYTES);
        if huge == self.huge {
            return;
        }
        self.huge = huge;
        sys::allow_huge_pages(huge && !self.paused);
        if huge && !std::mem::replace(&mut self.collapsed, true) {
            // If the thread cannot be started, the small pages remain.
            let _ = thread::Builder::new().name("pages".into()).spawn(collapse);
        }
    }
}

/// Forbids huge pages before `main` and before mimalloc's constructor, whose first blocks would take two of them.
#[cfg(all(target_os = "linux", not(test)))]
#[allow(unsafe_code)]
#[used]
// SAFETY: the function makes one system call, and needs nothing that is initialised later.
#[unsafe(link_section = ".init_array.00100")]
static FORBID_AT_START: extern "C" fn() = {
    extern "C" fn forbid() {
        sys::allow_huge_pages(false);
    }
    forbid
};

/// Converts anonymous memory to huge pages where three quarters of the small ones are in use. The kernel would also convert a
/// region of which a single page is.
fn collapse() -> io::Result<()> {
    let pagemap = File::open("/proc/self/pagemap")?;
    let small_pages = HUGE_PAGE_BYTES / sys::page_bytes() as usize;
    for start in anonymous_regions() {
        let in_memory = prefault::pages_in_memory(&pagemap, start)?;
        if in_memory.filter(|is_there| *is_there).count() >= small_pages / 4 * 3 {
            sys::collapse(start, HUGE_PAGE_BYTES);
        }
    }
    Ok(())
}

/// Splits the huge pages of which an eighth or more seems to be blank.
fn split_blank() -> io::Result<()> {
    sys::yield_to_others();
    // (Through files, since other threads write this memory meanwhile, and may unmap it.)
    let (pagemap, memory) = (
        File::open("/proc/self/pagemap")?,
        File::open("/proc/self/mem")?,
    );
    for start in anonymous_regions() {
        let blank = blank_samples(&pagemap, &memory, start).unwrap_or_default();
        if blank.len() >= SAMPLES / 8 {
            sys::split_huge_page(blank[0]);
        }
    }
    Ok(())
}

/// The addresses of the samples of the huge page at `start` that are in memory, and are zeros. The allocator may have returned
/// other parts of that page.
fn blank_samples(pagemap: &File, memory: &File, start: usize) -> io::Result<Vec<usize>> {
    const APART: usize = HUGE_PAGE_BYTES / SAMPLES;
    let pages = prefault::pages_in_memory(pagemap, start)?;
    let samples = (start..)
        .step_by(APART)
        .zip(pages.step_by(APART / sys::page_bytes() as usize));
    let (mut sample, mut blank) = ([0; SAMPLE_BYTES], Vec::new());
    for (at, _) in samples.filter(|(_, is_there)| *is_there) {
        memory.read_exact_at(&mut sample, at as u64)?;
        blank.extend((sample == [0; SAMPLE_BYTES]).then_some(at));
    }
    Ok(blank)
}

/// Where a huge page could begin in the heap and the stacks. <https://man7.org/linux/man-pages/man5/proc_pid_maps.5.html>
fn anonymous_regions() -> Vec<usize> {
    let maps = fs::read_to_string("/proc/self/maps").unwrap_or_default();
    let numbers_of = |line: &str| {
        let words: Vec<&str> = line.split_ascii_whitespace().collect();
        let [range, "rw-p", _, _, "0"] = words[..] else {
            return None;
        };
        let address = |text| usize::from_str_radix(text, 16).ok();
        let (start, end) = range.split_once('-')?;
        Some(address(start)?.div_ceil(HUGE_PAGE_BYTES)..address(end)? / HUGE_PAGE_BYTES)
    };
    let numbers = maps.lines().filter_map(numbers_of).flatten();
    numbers.map(|number| number * HUGE_PAGE_BYTES).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn collapsing_and_splitting_pages_keeps_their_content() {
        let word = |i: usize| if i & (1 << 16) == 0 { i } else { 0 };
        let words: Vec<usize> = (0..1 << 20).map(word).collect();
        collapse().unwrap();
        split_blank().unwrap();
        assert!(words.iter().enumerate().all(|(i, own)| word(i) == *own));
    }

    #[test]
    fn collapsing_leaves_a_region_alone_that_is_hardly_used() {
        // (A large block of zeros is a new mapping, which begins with a huge page's place.)
        let mut bytes = vec![0u8; 2 * HUGE_PAGE_BYTES];
        let start = std::hint::black_box(&bytes).as_ptr().expose_provenance();
        bytes[0] = 1;
        // (Other tests may have allowed huge pages meanwhile.)
        let pagemap = File::open("/proc/self/pagemap").unwrap();
        let in_memory = || Vec::from_iter(prefault::pages_in_memory(&pagemap, start).unwrap());
        std::hint::black_box(&mut bytes);
        let before = in_memory();
        collapse().unwrap();
        assert_eq!(in_memory(), before);
    }

    /// Otherwise defragmentation would take what they add for waste, and begin a pass with each snapshot.
    #[test]
    fn a_snapshot_does_not_end_the_huge_pages_that_exist() {
        let mut pages = Pages::without_huge_pages();
        pages.collapsed = true;
        let mut are_huge = |rss_bytes, snapshot| {
            pages.update(rss_bytes, false, snapshot, false);
            pages.are_huge()
        };
        assert!(!are_huge(MIN_RSS_BYTES, true));
        assert!(are_huge(MIN_RSS_BYTES, false) && are_huge(MIN_RSS_BYTES, true));
        assert!(!are_huge(MIN_RSS_BYTES - 1, true));
    }

    #[test]
    fn blank_parts_of_pages_are_found_beside_those_that_are_not_in_memory() {
        const QUARTER: usize = HUGE_PAGE_BYTES / 4;
        // (A large block of zeros is a new mapping, which begins with a huge page's place.)
        let mut bytes = vec![0u8; 2 * HUGE_PAGE_BYTES];
        bytes[QUARTER..].fill(1);
        std::hint::black_box(&mut bytes)[QUARTER..2 * QUARTER].fill(0);
        let start = std::hint::black_box(&bytes).as_ptr().expose_provenance();
        let [pagemap, memory] =
            ["pagemap", "mem"].map(|name| File::open(format!("/proc/self/{name}")).unwrap());
        let blank = |at: usize| blank_samples(&pagemap, &memory, start + at).unwrap();
        assert!(blank(0).contains(&(start + QUARTER)));
        assert!(blank(0).iter().all(|at| *at < start + 2 * QUARTER));
        assert!(blank(HUGE_PAGE_BYTES).is_empty());
    }
}
