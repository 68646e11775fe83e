//! The end of a file behind the beginning of a command that seems to reach beyond it.
//!
//! A crash leaves such a command, which was never acknowledged, and nothing follows it. But a corrupted length makes a
//! command in the middle of the file look the same. Then checksums follow, of bytes that must not be cut off.

use super::super::aof_sum;
use alloc::vec::Vec;
use memchr::memmem;

/// Longer than any checksum note.
const NOTE_MAX: usize = 64;
/// Most beginnings of ranges that are remembered.
const STARTS_MAX: usize = 2000;

/// What is read behind the command.
#[derive(Debug)]
pub(super) struct Tail {
    /// Where the ranges of checksums may begin.
    starts: Vec<u64>,
    /// Offset of the first byte in `window`.
    at: u64,
    window: Vec<u8>,
}

impl Tail {
    /// What follows from offset `at` on.
    pub(crate) fn new(starts: &[u64], at: u64) -> Tail {
        Tail {
            starts: starts.to_vec(),
            at,
            window: Vec::new(),
        }
    }

    /// Reads on. Returns the range of a checksum, if there is one.
    pub(crate) fn feed(&mut self, bytes: &[u8]) -> Option<(u64, u64)> {
        self.window.extend_from_slice(bytes);
        let mut done = self.window.len().saturating_sub(NOTE_MAX);
        let mut found = None;
        // (The damage may include the line end before a note.)
        for start in memmem::find_iter(&self.window, b"#SUM:") {
            let note = &self.window[start..];
            let Some(length) = memchr::memchr(b'\r', note) else {
                continue;
            };
            let Some(covered) = aof_sum::covered_bytes(&note[..length]) else {
                continue;
            };
            // Users' data may contain such lines, too, but does not know its own place in the file.
            let at = self.at + start as u64;
            let from = at.checked_sub(covered);
            found = found.or(from
                .filter(|from| self.starts.contains(from))
                .map(|from| (from, at)));
            // (The checksum before this one may have been corrupted.)
            if self.starts.len() < STARTS_MAX {
                self.starts.push(at + length as u64 + 2);
            }
            done = done.max(start + 1);
        }
        self.window.drain(..done);
        self.at += done as u64;
        found
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_checksums_of_known_ranges_are_found() {
        let text = b"lost bytes\r\n#SUM:40:0123456789abcdef\r\n*1\r\n#SUM:4:0123456789abcdef\r\n";
        let find = |starts: &[u64], text: &[u8], step| {
            let mut tail = Tail::new(starts, 100);
            text.chunks(step).find_map(|piece| tail.feed(piece))
        };
        for step in 1..=text.len() {
            assert_eq!(find(&[10, 72], text, step), Some((72, 112)), "{step}");
            assert_eq!(find(&[71, 73], &text[..40], step), None, "{step}");
            // The second continues the first, whose beginning is not known.
            assert_eq!(find(&[71], text, step), Some((138, 142)), "{step}");
            // The damage reaches up to the note.
            let text = b"lost bytes..#SUM:40:0123456789abcdef\r\n";
            assert_eq!(find(&[72], text, step), Some((72, 112)), "{step}");
        }
    }
}
