//! The blocks of the last deleted entries, one of each size, for the next new ones.
//!
//! In a full cache each new key replaces another. The allocator would miss the processor's cache twice for that: for
//! the page of the old block, and for another block that it hands out instead.

use alloc::alloc::dealloc;
use core::ptr::NonNull;

use super::{Entry, allocate, layout};

/// Larger entries are rare: they have long keys.
const BYTES_MAX: usize = 640;

/// Invariant: the pointer at index `n` owns an allocation of [`layout`]`(8 * n)`.
pub(in crate::store) struct Spares([Option<NonNull<u8>>; BYTES_MAX / 8 + 1]);

impl Default for Spares {
    fn default() -> Spares {
        Spares([None; BYTES_MAX / 8 + 1])
    }
}

impl Spares {
    /// Drops an entry, but keeps its block if there is none of that size.
    #[inline]
    pub fn keep(&mut self, entry: Entry) {
        if let Some(spare @ None) = self.0.get_mut(entry.view().size() / 8) {
            *spare = Some(entry.into_block());
        }
    }

    /// A block of [`layout`]`(size)`, which the caller owns. `size` is a size class.
    #[inline]
    pub(super) fn take(&mut self, size: usize) -> NonNull<u8> {
        let spare = self.0.get_mut(size / 8).and_then(Option::take);
        spare.unwrap_or_else(|| allocate(size))
    }

    /// Frees all blocks.
    pub fn clear(&mut self) {
        for (n, spare) in self.0.iter_mut().enumerate() {
            if let Some(block) = spare.take() {
                // SAFETY: the invariant.
                unsafe { dealloc(block.as_ptr(), layout(8 * n)) };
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
            let new = Entry::reusing(&mut spares, &key, Value::Int(3), None, 0);
            assert_eq!(new.view().address() == address, is_reused);
            assert_eq!(new.view().key(), key);
            spares.keep(new);
        }
    }
}
