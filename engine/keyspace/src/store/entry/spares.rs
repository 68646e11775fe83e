//! The blocks of the last deleted entries, for the next new ones.
//!
//! In a full cache each new key replaces another. The allocator would miss the processor's cache twice for that: for
//! the page of the old block, and for another block that it hands out instead.

use alloc::alloc::dealloc;
use core::ptr::NonNull;

use super::{Entry, allocate, layout};

/// To fill a larger entry takes longer than to allocate it.
const BYTES_MAX: usize = 640;

/// Most blocks that are kept. Keys are evicted in bursts, as the buffers of clients grow and shrink.
const BLOCKS_MAX: usize = 512;

type Link = Option<NonNull<u8>>;

/// Invariant: the link at index `n` owns an allocation of [`layout`]`(8 * n)`, which begins with another such link.
pub(in crate::store) struct Spares {
    lists: [Link; BYTES_MAX / 8 + 1],
    len: usize,
}

impl Default for Spares {
    fn default() -> Spares {
        Spares {
            lists: [None; BYTES_MAX / 8 + 1],
            len: 0,
        }
    }
}

impl Spares {
    /// Drops an entry, but keeps its block if there is room.
    #[inline]
    pub(crate) fn keep(&mut self, entry: Entry) {
        if self.len < BLOCKS_MAX
            && let Some(list) = self.lists.get_mut(entry.view().size() / 8)
        {
            let block = entry.into_block();
            // SAFETY: the block is ours, has 8 bytes or more, and is aligned to 8.
            unsafe { block.cast::<Link>().write(list.replace(block)) };
            self.len += 1;
        }
    }

    /// A block of [`layout`]`(size)`, which the caller owns. `size` is a size class.
    #[inline]
    pub(super) fn take(&mut self, size: usize) -> NonNull<u8> {
        self.pop(size).unwrap_or_else(|| allocate(size))
    }

    #[inline]
    fn pop(&mut self, size: usize) -> Link {
        let list = self.lists.get_mut(size / 8)?;
        let block = (*list)?;
        // SAFETY: the invariant.
        *list = unsafe { block.cast::<Link>().read() };
        self.len -= 1;
        Some(block)
    }

    /// Frees all blocks.
    pub(crate) fn clear(&mut self) {
        let mut size = 0;
        while self.len > 0 {
            match self.pop(size) {
                // SAFETY: the invariant.
                Some(block) => unsafe { dealloc(block.as_ptr(), layout(size)) },
                None => size += 8,
            }
        }
    }
}

impl Drop for Spares {
    fn drop(&mut self) {
        self.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::{Object, Value};
    use crate::value::long_text::LongText;

    #[test]
    fn a_block_is_reused_for_its_size_and_its_value_is_dropped() {
        let mut spares = Spares::default();
        let text = LongText::from(alloc::vec![1; 1000]);
        let old = Entry::new(
            b"12345678",
            Value::Object(Object::Str(text.clone())),
            None,
            0,
        );
        let address = old.view().address();
        spares.keep(old);
        assert!(text.is_unique());
        for (len, is_reused) in [(8, false), (700, false), (24, true)] {
            let key = alloc::vec![2; len];
            let new = Entry::reusing((&mut spares, 0), &key, Value::Int(3), None, 0);
            assert_eq!(new.view().address() == address, is_reused);
            assert_eq!(new.view().key(), key);
            spares.keep(new);
        }
    }

    #[test]
    fn a_limited_number_of_blocks_is_kept() {
        let mut spares = Spares::default();
        for len in 0..2 * BLOCKS_MAX {
            spares.keep(Entry::new(
                b"",
                Value::Bytes(&[7; 100][..len % 100]),
                None,
                0,
            ));
        }
        assert_eq!(spares.len, BLOCKS_MAX);
        spares.clear();
        assert!(spares.lists.iter().all(Option::is_none));
    }
}
