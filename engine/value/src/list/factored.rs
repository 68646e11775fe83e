//! A node far from the ends of a list, with the prefix and the suffix that all of its elements have in common stored
//! once. Elements of one list are often alike: `job:1041`, `job:1042`, or JSON with the same first and last fields.
//!
//! ```text
//! bytes   prefix | suffix | stem …            stems as in `element.rs`, without backward lengths
//! ```
//!
//! It can be read in place. A new or changed element turns it into a [`Chunk`] for good, so that a list which is
//! written in the middle pays only once.

use alloc::boxed::Box;
use alloc::vec::Vec;

use super::End;
use super::chunk::Chunk;
use crate::element::{Element, Entry, decode, size_at};
use crate::mover::Mover;

/// A chunk is factored only if that saves its size divided by this.
const MIN_GAIN: usize = 8;

/// Smaller chunks are left as they are.
const MIN_BYTES: usize = 48;

/// A node whose elements' common prefix and suffix are stored once.
#[derive(Clone, Debug)]
pub struct Factored {
    bytes: Box<[u8]>,
    prefix_len: u16,
    suffix_len: u16,
    count: u16,
    /// Size of the chunk as a listpack.
    listpack_bytes: u32,
}

impl Factored {
    /// Factors a chunk, if its elements then take notably less memory.
    pub(super) fn of(chunk: &Chunk) -> Option<Factored> {
        let count = u16::try_from(chunk.len()).ok()?;
        let listpack_bytes = chunk.listpack_bytes();
        if count < 2 || listpack_bytes < MIN_BYTES {
            return None;
        }
        let (prefix, suffix) = affixes(chunk);
        let shared = prefix.len() + suffix.len();
        // Each element also loses its backward length.
        let gain = (chunk.len() - 1) * shared + chunk.len();
        if gain < listpack_bytes / MIN_GAIN {
            return None;
        }
        let mut bytes = Vec::with_capacity(listpack_bytes - gain);
        bytes.extend_from_slice(prefix);
        bytes.extend_from_slice(suffix);
        for entry in chunk.iter() {
            let stem = match entry {
                Entry::Str(text) => Element::of_str(&text[prefix.len()..text.len() - suffix.len()]),
                Entry::Int(value) => Element::of_int(value),
            };
            stem.append_to(&mut bytes);
        }
        Some(Factored {
            // Copied to a new allocation, because allocators may not shrink one in place.
            bytes: bytes[..].into(),
            prefix_len: prefix.len().try_into().ok()?,
            suffix_len: suffix.len().try_into().ok()?,
            count,
            listpack_bytes: listpack_bytes as u32,
        })
    }

    /// The elements as a chunk.
    pub(super) fn to_chunk(&self) -> Chunk {
        let mut chunk = Chunk::with_room(self.listpack_bytes(), End::Back);
        self.visit(0, self.len(), false, &mut |entry| {
            chunk.push_entry(entry);
            true
        });
        chunk
    }

    /// Number of elements.
    pub(super) fn len(&self) -> usize {
        self.count.into()
    }

    /// Size of the elements as a listpack, in bytes.
    pub(super) fn listpack_bytes(&self) -> usize {
        self.listpack_bytes as usize
    }

    /// Heap memory.
    pub(super) fn memory_bytes(&self) -> usize {
        self.bytes.len()
    }

    /// See [`Mover`].
    pub(super) fn defrag(&mut self, mover: &mut Mover<'_>) {
        if mover.wants(&self.bytes[..]) {
            self.bytes = self.bytes.clone();
        }
    }

    /// See [`Node::visit`](super::node::Node::visit).
    pub(super) fn visit(
        &self,
        from: usize,
        to: usize,
        backwards: bool,
        visit: &mut dyn FnMut(Entry<'_>) -> bool,
    ) -> bool {
        let (prefix, rest) = self.bytes.split_at(self.prefix_len.into());
        let (suffix, stems) = rest.split_at(self.suffix_len.into());
        let mut at = (0..from).fold(0, |at, _| at + size_at(stems, at));
        let mut chosen = (from..to).map(|_| {
            let (stem, size) = decode(stems, at);
            at += size;
            stem
        });
        let mut text = prefix.to_vec();
        let visit_whole = |stem| match stem {
            Entry::Str(stem) if prefix.len() + suffix.len() > 0 => {
                text.truncate(prefix.len());
                text.extend_from_slice(stem);
                text.extend_from_slice(suffix);
                visit(Entry::Str(&text))
            }
            whole => visit(whole),
        };
        if backwards {
            let chosen: Vec<Entry<'_>> = chosen.collect();
            chosen.into_iter().rev().all(visit_whole)
        } else {
            chosen.all(visit_whole)
        }
    }
}

/// The longest prefix of all elements, and the longest suffix of what is left of them. Both are empty if an element is
/// an integer.
fn affixes(chunk: &Chunk) -> (&[u8], &[u8]) {
    const NONE: (&[u8], &[u8]) = (&[], &[]);
    let Some(Entry::Str(first)) = chunk.iter().next() else {
        return NONE;
    };
    let (mut prefix, mut suffix, mut shortest) = (first, first, first.len());
    for entry in chunk.iter() {
        let Entry::Str(text) = entry else {
            return NONE;
        };
        if !text.starts_with(prefix) {
            let same = prefix.iter().zip(text).take_while(|(a, b)| a == b);
            prefix = &prefix[..same.count()];
        }
        if !text.ends_with(suffix) {
            let backwards = suffix.iter().rev().zip(text.iter().rev());
            let same = backwards.take_while(|(a, b)| a == b);
            suffix = &suffix[suffix.len() - same.count()..];
        }
        if prefix.is_empty() && suffix.is_empty() {
            return NONE;
        }
        shortest = shortest.min(text.len());
    }
    let overlap = (prefix.len() + suffix.len()).saturating_sub(shortest);
    (prefix, &suffix[overlap..])
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::format;
    use alloc::string::String;
    use proptest::prelude::*;

    fn chunk_of(texts: impl IntoIterator<Item = String>) -> Chunk {
        let mut chunk = Chunk::default();
        (texts.into_iter()).for_each(|text| chunk.push_back(text.as_bytes()));
        chunk
    }

    #[test]
    fn only_a_notable_gain_counts() {
        let part = |text: fn(u64) -> String| {
            let chunk = chunk_of((100..400).map(text));
            Factored::of(&chunk).map(|node| 100 * node.memory_bytes() / chunk.listpack_bytes())
        };
        assert_eq!(part(|n| format!("item:{n:015}")), Some(18));
        assert_eq!(part(|n| format!("{n}@example.com")), Some(23));
        assert_eq!(part(|n| format!("{}", n + 1000)), Some(66));
        let scattered = |n: u64| format!("{:x}", n.wrapping_mul(0x9E37_79B9_7F4A_7C15));
        assert_eq!(part(scattered), None);
    }

    proptest! {
        /// With few letters, prefixes and suffixes overlap, and stems look like integers.
        #[test]
        fn a_factored_chunk_has_the_same_elements(
            (prefix, suffix) in ("[a1]{0,70}", "[a1]{0,5}"),
            stems in proptest::collection::vec("[a1]{0,4}", 1..40),
            (from, to) in (0usize..40, 0usize..40),
        ) {
            let chunk = chunk_of(stems.iter().map(|stem| format!("{prefix}{stem}{suffix}")));
            let Some(factored) = Factored::of(&chunk) else {
                return Ok(());
            };
            prop_assert!(factored.to_chunk().iter().eq(chunk.iter()));
            prop_assert_eq!(factored.to_chunk().listpack_bytes(), chunk.listpack_bytes());
            let (from, to) = (from.min(to).min(chunk.len()), from.max(to).min(chunk.len()));
            let mut forwards = chunk.iter_from(from).take(to - from);
            prop_assert!(factored.visit(from, to, false, &mut |entry| forwards.next() == Some(entry)));
            let mut backwards = chunk.iter_to(to).rev().take(to - from);
            prop_assert!(factored.visit(from, to, true, &mut |entry| backwards.next() == Some(entry)));
            prop_assert!(forwards.next().is_none() && backwards.next().is_none());
        }
    }
}
