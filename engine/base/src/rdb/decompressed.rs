//! The compressed strings in a piece of a snapshot, decompressed before the decoder comes to them. A runtime can have
//! another thread do that.
//!
//! It needs no knowledge of what precedes the piece: each byte that could begin a compressed string is tried. What only
//! looks like one is never asked for, and what is missed the decoder decompresses itself. So only speed depends on it.

use super::reader::{Reader, StringHeader};
use super::{lzf, special};
use alloc::vec;
use alloc::vec::Vec;
use core::cell::Cell;
use core::ops::Range;

/// Strings are kept in blocks of this size, or of their own.
const BLOCK_BYTES: usize = 128 << 10;

/// Longer strings are left to the decoder, which decompresses them to their final place.
const STRING_MAX: usize = 1 << 20;

/// Memory and time are bounded by this many times the length of the piece.
const GROWTH_MAX: usize = 4;

/// The compressed strings in a piece of a snapshot, decompressed ahead of the decoder.
#[derive(Debug, Default)]
pub struct Decompressed {
    /// In the order of the piece.
    strings: Vec<DecompressedString>,
    blocks: Vec<Vec<u8>>,
    /// The index of the piece in the decoder's buffer.
    pub(super) start: usize,
    /// Where the last search in `strings` has ended.
    cursor: Cell<usize>,
}

#[derive(Debug)]
struct DecompressedString {
    /// Where the string is in the piece, without its header.
    packed: Range<usize>,
    block: usize,
    plain: Range<usize>,
}

impl Decompressed {
    /// Decompresses what it finds in these bytes of a snapshot.
    pub fn of(piece: &[u8]) -> Decompressed {
        let mut all = Decompressed::default();
        let (mut at, mut budget) = (0, piece.len().saturating_mul(GROWTH_MAX));
        while let Some(skipped) = memchr::memchr(special::LZF, &piece[at..]) {
            at += skipped + 1;
            let Some((packed, length)) = candidate(piece, at - 1) else {
                continue;
            };
            // An attempt that fails counts, too.
            let Some(left) = budget.checked_sub(length + size_of::<DecompressedString>()) else {
                continue;
            };
            budget = left;
            if all.add(piece, packed.clone(), length) {
                at = packed.end;
            }
        }
        all
    }

    /// Returns whether these bytes are a compressed string of this length.
    fn add(&mut self, piece: &[u8], packed: Range<usize>, length: usize) -> bool {
        let last = (self.strings.last()).filter(|last| last.block + 1 == self.blocks.len());
        let mut start = last.map_or(0, |last| last.plain.end);
        let room = length + lzf::SLACK;
        if self.blocks.last().map_or(0, Vec::len) < start + room {
            self.blocks.push(vec![0; room.max(BLOCK_BYTES)]);
            start = 0;
        }
        let block = self.blocks.len() - 1;
        let out = &mut self.blocks[block][start..start + room];
        if lzf::decompress_into(&piece[packed.start..], packed.len(), out) != Some(length) {
            return false;
        }
        self.strings.push(DecompressedString {
            packed,
            block,
            plain: start..start + length,
        });
        true
    }

    /// What the `packed` bytes at this index of the decoder's buffer stand for, if that is known.
    pub(super) fn find(&self, index: usize, packed: u64) -> Option<&[u8]> {
        let start = index.checked_sub(self.start)?;
        let mut at = self.cursor.get();
        // The decoder goes back when an item was incomplete, or did not fit into a batch.
        while at > 0 && self.strings[at - 1].packed.start >= start {
            at -= 1;
        }
        while self.strings.get(at)?.packed.start < start {
            at += 1;
            self.cursor.set(at);
        }
        let found = &self.strings[at];
        (found.packed.start == start && found.packed.len() as u64 == packed)
            .then(|| &self.blocks[found.block][found.plain.clone()])
    }

    #[cfg(test)]
    pub(super) fn len(&self) -> usize {
        self.strings.len()
    }
}

/// The compressed bytes and their plain length, if a likely header begins at this index.
fn candidate(piece: &[u8], at: usize) -> Option<(Range<usize>, usize)> {
    let nothing = Decompressed::default();
    let mut reader = Reader::new(piece, at, &nothing);
    let Ok(StringHeader::Lzf { packed, plain }) = reader.text() else {
        return None;
    };
    let start = at + reader.at;
    let input = reader.take(packed).ok()?;
    let length = usize::try_from(plain).ok()?;
    let is_likely = (input.len() + 1..=STRING_MAX).contains(&length) && lzf::may_be(input, length);
    is_likely.then_some((start..start + input.len(), length))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A string of 265 equal bytes.
    const RUN: &[u8] = b"\xC3\x05\x41\x09\x00a\xE0\xFF\x00";

    #[test]
    fn strings_are_found_in_any_order_and_only_where_they_begin() {
        let piece = [b"\xC3\xC3\x01", RUN, &[0xC3; 200], RUN, &RUN[..8]].concat();
        let mut all = Decompressed::of(&piece);
        all.start = 10;
        assert_eq!(all.len(), 2);
        for index in (0..250).chain((0..250).rev()) {
            let expected = [17, 226].contains(&index).then_some(&[b'a'; 265][..]);
            assert_eq!(all.find(index, 5), expected, "{index}");
            assert_eq!(all.find(index, 4), None);
        }
    }

    #[test]
    fn memory_is_bounded_by_the_piece() {
        let damaged = b"\xC3\x05\x41\x08\x00a\xE0\xFF\x00";
        for string in [RUN, damaged] {
            let piece = string.repeat(50_000);
            let blocks = Decompressed::of(&piece).blocks;
            assert!(blocks.iter().map(Vec::len).sum::<usize>() <= GROWTH_MAX * piece.len());
        }
    }
}
