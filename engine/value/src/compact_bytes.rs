//! A heap-allocated byte buffer with a handle of only twelve bytes, used by small collections.
//!
//! A `Vec<u8>` needs 24 bytes and a `Box<[u8]>` 16, and neither leaves room for the tag of a surrounding enum. With
//! this type, a small collection is an enum of 16 bytes inside of its key's entry, with a single further allocation.
//! The capacity is not stored: it is always the allocator's size class for the length, so growing within that class
//! needs no reallocation.
#![allow(unsafe_code)]

use super::mover::Mover;
use super::size_class::size_class;
use alloc::vec::Vec;
use core::mem::{self, ManuallyDrop};
use core::ops::{Deref, DerefMut};
use core::ptr::NonNull;

/// A byte buffer of up to 4 GiB.
///
/// Invariant: `start` and `len` describe a `Vec<u8>` of capacity `size_class(len)` that only we own.
#[repr(C, packed(2))]
pub(super) struct CompactBytes {
    start: NonNull<u8>,
    len: u32,
}

impl CompactBytes {
    /// Copies the bytes to an allocation of minimal size.
    pub(super) fn copy_of(bytes: &[u8]) -> CompactBytes {
        let mut copy = Vec::with_capacity(size_class(bytes.len()));
        copy.extend_from_slice(bytes);
        copy.into()
    }

    /// See [`Mover`].
    pub(super) fn defrag(&mut self, mover: &mut Mover<'_>) {
        if mover.wants(&self[..]) {
            *self = CompactBytes::copy_of(self);
        }
    }

    /// Size of the allocation.
    pub(super) fn memory_bytes(&self) -> usize {
        size_class(self.len as usize)
    }

    pub(super) fn into_vec(self) -> Vec<u8> {
        ManuallyDrop::new(self).take()
    }

    /// Lets `change` modify the bytes and their number.
    #[inline]
    pub(super) fn edit<R>(&mut self, change: impl FnOnce(&mut Vec<u8>) -> R) -> R {
        let mut bytes = mem::take(self).into_vec();
        let result = change(&mut bytes);
        *self = bytes.into();
        result
    }

    /// Replaces `old` bytes at `at` by `new` bytes with arbitrary content, which the caller must overwrite.
    #[inline]
    pub(super) fn resize_range(&mut self, at: usize, old: usize, new: usize) {
        if new != old {
            self.move_rest(at + old, at + new);
        }
    }

    /// Moves the bytes from `from` on to `to`, which changes the length.
    fn move_rest(&mut self, from: usize, to: usize) {
        let len = self.len as usize;
        let total = len - from + to;
        self.edit(|bytes| {
            if total > len {
                reserve(bytes, total);
                bytes.resize(total, 0);
            }
            if from < len {
                bytes.copy_within(from..len, to);
            }
            bytes.truncate(total);
        });
    }

    /// Takes the vector out. May only be called once, and these bytes must not be dropped afterwards.
    fn take(&mut self) -> Vec<u8> {
        let len = self.len as usize;
        // SAFETY: by the invariant they describe a vector, which is taken only once.
        unsafe { Vec::from_raw_parts(self.start.as_ptr(), len, size_class(len)) }
    }
}

/// Reserves capacity for a total length of `total`.
#[inline]
pub(super) fn reserve(bytes: &mut Vec<u8>, total: usize) {
    if total > bytes.capacity() {
        bytes.reserve_exact(size_class(total) - bytes.len());
    }
}

impl From<Vec<u8>> for CompactBytes {
    /// # Panics
    /// If there are more than 4 GiB; larger collections use other structures.
    #[inline]
    fn from(mut bytes: Vec<u8>) -> CompactBytes {
        let len = bytes.len();
        assert!(u32::try_from(len).is_ok(), "too many bytes");
        if bytes.capacity() != size_class(len) {
            bytes = with_size_class_capacity(bytes);
        }
        let mut bytes = ManuallyDrop::new(bytes);
        CompactBytes {
            // SAFETY: a vector's pointer is never null.
            start: unsafe { NonNull::new_unchecked(bytes.as_mut_ptr()) },
            len: len as u32,
        }
    }
}

/// Reallocates the bytes with exactly the capacity of their size class.
fn with_size_class_capacity(mut bytes: Vec<u8>) -> Vec<u8> {
    let (len, class) = (bytes.len(), size_class(bytes.len()));
    if bytes.capacity() > class {
        bytes.shrink_to(class);
    } else {
        bytes.reserve_exact(class - len);
    }
    if bytes.capacity() != class {
        // `Vec` may allocate more than requested, a boxed slice does not.
        bytes.resize(class, 0);
        bytes = bytes.into_boxed_slice().into_vec();
        bytes.truncate(len);
    }
    bytes
}

impl Default for CompactBytes {
    #[inline]
    fn default() -> CompactBytes {
        CompactBytes {
            // Like an empty vector, whose size class is 0.
            start: NonNull::dangling(),
            len: 0,
        }
    }
}

impl Drop for CompactBytes {
    fn drop(&mut self) {
        drop(self.take());
    }
}

impl Clone for CompactBytes {
    fn clone(&self) -> CompactBytes {
        CompactBytes::copy_of(self)
    }
}

impl Deref for CompactBytes {
    type Target = [u8];

    #[inline]
    fn deref(&self) -> &[u8] {
        // SAFETY: by the invariant they are valid, and borrowed with `self`.
        unsafe { core::slice::from_raw_parts(self.start.as_ptr(), self.len as usize) }
    }
}

impl DerefMut for CompactBytes {
    #[inline]
    fn deref_mut(&mut self) -> &mut [u8] {
        // SAFETY: by the invariant only we own them, and they are borrowed with `self`.
        unsafe { core::slice::from_raw_parts_mut(self.start.as_ptr(), self.len as usize) }
    }
}

impl PartialEq for CompactBytes {
    fn eq(&self, other: &CompactBytes) -> bool {
        **self == **other
    }
}

impl Eq for CompactBytes {}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::vec;

    #[test]
    fn compact_bytes_behave_like_a_vec() {
        let mut bytes = CompactBytes::default();
        assert!(bytes.is_empty() && size_of::<CompactBytes>() == 12);
        let mut model = Vec::new();
        for n in 0..2000u32 {
            if n % 7 == 6 {
                let gone = bytes.edit(|b| b.split_off(n as usize / 2));
                assert_eq!(gone, model.split_off(n as usize / 2));
            } else {
                bytes.edit(|b| b.extend_from_slice(&n.to_le_bytes()));
                model.extend_from_slice(&n.to_le_bytes());
            }
            let at = n as usize % model.len();
            bytes[at] ^= 0xFF;
            model[at] ^= 0xFF;
            assert_eq!(*bytes, model[..]);
        }
        for (at, old, new) in [
            (0, 0, 5),
            (7, 3, 500),
            (100, 300, 0),
            (50, 9, 9),
            (0, 60, 1),
        ] {
            bytes.resize_range(at, old, new);
            bytes[at..at + new].fill(7);
            model.splice(at..at + old, vec![7; new]);
            assert_eq!(*bytes, model[..]);
        }
        let copy = bytes.clone();
        bytes[0] ^= 1;
        assert!(copy != bytes);
        assert_eq!(copy.into_vec(), model);
        assert_eq!(CompactBytes::from(vec![1, 2]).memory_bytes(), 8);
    }
}
