//! Decides when the process may use huge pages (2 MiB).
//!
//! Memory access is faster with them: in a virtual machine, the address of a small page is looked up in two tables of
//! four levels each. But a page fault must then clear 2 MiB, which makes for the longest turns, and a small server
//! needs some megabytes more. So huge pages are allowed when the process has reached a certain size, and neither during a
//! snapshot or a long command, which must not slow down other clients, nor after [defragmentation](crate::defrag) has
//! left holes. When they are first allowed, a thread converts the memory that is mapped already. While they are,
//! [`prefault`] maps them ahead.

use crate::{prefault, sys};
use std::fs;
use std::thread;

/// Memory of the process from which on huge pages are allowed.
const MIN_RSS_BYTES: u64 = 48 * 1024 * 1024;

/// The current setting.
pub struct Pages {
    huge: bool,
    /// No new huge pages for the moment, whatever `huge` says.
    paused: bool,
    /// The memory that was mapped before has been converted.
    collapsed: bool,
    /// The most memory that the process has had since [`prefault`] was told of less.
    peak_bytes: u64,
}

impl Pages {
    /// At the start of the process: no huge pages.
    pub fn without_huge_pages() -> Pages {
        Pages {
            huge: false,
            paused: false,
            collapsed: false,
            peak_bytes: 0,
        }
    }

    /// Whether huge pages are allowed, apart from pauses.
    pub fn are_huge(&self) -> bool {
        self.huge
    }

    /// Begins or ends a short time without new huge pages.
    #[inline]
    pub fn pause(&mut self, paused: bool) {
        if std::mem::replace(&mut self.paused, paused) != paused && self.huge {
            sys::allow_huge_pages(!paused);
        }
    }

    /// Allows or forbids huge pages for a process of `rss_bytes`. One that is `busy` enough for I/O threads gets
    /// them at any size.
    pub fn update(&mut self, rss_bytes: u64, busy: bool, harmful: bool) {
        self.peak_bytes = self.peak_bytes.max(rss_bytes);
        if rss_bytes < self.peak_bytes - self.peak_bytes / 8 {
            self.peak_bytes = rss_bytes;
            prefault::has_shrunk();
        }
        let huge = (rss_bytes >= MIN_RSS_BYTES || busy) && !harmful;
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

/// Converts all anonymous memory to huge pages. <https://man7.org/linux/man-pages/man5/proc_pid_maps.5.html>
fn collapse() {
    let maps = fs::read_to_string("/proc/self/maps").unwrap_or_default();
    for line in maps.lines() {
        let mut words = line.split_ascii_whitespace();
        let (Some(range), Some("rw-p"), Some(_), Some(_), Some("0"), None) = (
            words.next(),
            words.next(),
            words.next(),
            words.next(),
            words.next(),
            words.next(),
        ) else {
            continue;
        };
        let address = |text| usize::from_str_radix(text, 16).ok();
        let range = range
            .split_once('-')
            .map(|(start, end)| (address(start), address(end)));
        if let Some((Some(start), Some(end))) = range {
            sys::collapse(start..end);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn collapsing_pages_keeps_their_content() {
        let words: Vec<usize> = (0..1 << 20).collect();
        collapse();
        assert!(words.iter().enumerate().all(|(i, word)| i == *word));
    }
}
