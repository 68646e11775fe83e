//! Strings too long to be stored in their entry. Copies and replies share the bytes, and a change copies them first
//! (copy-on-write). Snapshots only *hold* the string: it changes in place, while the snapshot reads its old content.
//!
//! ```text
//! LongText ──▶ bytes          ◀── Held: reads in blocks, from the first to the last
//!              before: blocks that have changed and were not read yet, as they were
//! ```
//!
//! So a change during a snapshot costs time in proportion to the changed part, however long the string is. While a
//! reply with the string is being sent, a change copies it once; Redis makes such a copy for every reply. Storing
//! strings in chunks would avoid that, but slow down all other commands on strings.
//!
//! An argument of a request can become a string without copying: a [`part`](LongText::part) refers to the request's
//! buffer, except for a few bytes at its start and end. The journal can have the same buffer, once that is
//! [frozen](LongText::freeze).
#![allow(unsafe_code)]

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::cell::{Cell, UnsafeCell};
use core::fmt;
use core::mem;
use core::ops::{Deref, DerefMut, Range};

use super::hashtable::prefetch_lines;
use super::mover::Mover;
use super::size_class::size_class;

/// Unit in which old content is preserved and read, in bytes.
const BLOCK: usize = 32 << 10;

/// From this size on, allocators round up to `PAGES` rather than to size classes.
const LARGE: usize = 2 << 20;

/// The unit to which large allocations are rounded up.
const PAGES: usize = 64 << 10;

/// A long string. Clones share the bytes.
#[derive(Clone)]
pub struct LongText {
    inner: Rc<Inner>,
    /// Number of bytes in the buffer before and after this string.
    before: u32,
    behind: u32,
}

/// Invariant: whoever accesses the bytes for a [`Held`] or an edit first takes `before` out. [`LongText::edit`] changes
/// them only if there is no other handle but, if it found `before`, one `Held`. The `Held` reads them only after taking
/// `before`; an edit at that time finds none, counts the `Held` as an ordinary handle, and makes a copy.
struct Inner {
    bytes: UnsafeCell<Buffer>,
    /// Set while a [`Held`] exists.
    before: Cell<Option<Box<OldBlocks>>>,
}

enum Buffer {
    Own(Vec<u8>),
    /// Other threads may be reading it. It never changes again: when they are done must not matter to the engine.
    Frozen(Arc<Vec<u8>>),
}

/// A [frozen](LongText::freeze) buffer, which can go to other threads.
pub struct Frozen(Arc<Vec<u8>>);

impl AsRef<[u8]> for Frozen {
    fn as_ref(&self) -> &[u8] {
        &self.0
    }
}

impl Inner {
    /// The whole buffer. Callers keep only slices of it, since [`LongText::freeze`] moves the vector.
    #[inline]
    fn buffer(&self) -> &Vec<u8> {
        // SAFETY: the bytes change only in `edit`, which needs exclusive access to the only handle that can read them meanwhile.
        match unsafe { &*self.bytes.get() } {
            Buffer::Own(bytes) => bytes,
            Buffer::Frozen(bytes) => bytes,
        }
    }

    fn is_frozen(&self) -> bool {
        // SAFETY: as for `buffer`.
        matches!(unsafe { &*self.bytes.get() }, Buffer::Frozen(_))
    }
}

/// Old content that changed before the [`Held`] has read it.
struct OldBlocks {
    /// Start and length of the held string in the buffer.
    start: usize,
    len: usize,
    /// Index of the next block that the [`Held`] will read.
    next: usize,
    blocks: BTreeMap<usize, Box<[u8]>>,
}

impl OldBlocks {
    fn keep(&mut self, all: &[u8], changed: Range<usize>) {
        let [from, to] = [changed.start, changed.end].map(|at| at.saturating_sub(self.start));
        let end = to.min(self.len).div_ceil(BLOCK);
        for block in self.next.max(from / BLOCK)..end {
            let place = self.place(block);
            let old = || all[place].into();
            self.blocks.entry(block).or_insert_with(old);
        }
    }

    /// The range of a block in the buffer.
    fn place(&self, block: usize) -> Range<usize> {
        let at = block * BLOCK;
        self.start + at..self.start + self.len.min(at + BLOCK)
    }
}

impl LongText {
    /// Whether nothing else refers to the same buffer.
    pub fn is_unique(&self) -> bool {
        Rc::strong_count(&self.inner) == 1
    }

    /// Whether a copy, a reply or the journal shares the bytes, so that [`LongText::edit`] would copy them.
    pub fn is_shared(&self) -> bool {
        Rc::strong_count(&self.inner) > 1 + usize::from(self.is_held()) || self.inner.is_frozen()
    }

    /// The whole buffer that this string is a part of, without a copy. The next edit of any string in it makes one.
    pub fn freeze(&self) -> Frozen {
        // SAFETY: no edit runs, since that would have exclusive access to the only string in this buffer. Readers keep only slices
        // of the heap, which stays where it is.
        let buffer = unsafe { &mut *self.inner.bytes.get() };
        let bytes = match buffer {
            Buffer::Own(bytes) => Arc::new(mem::take(bytes)),
            Buffer::Frozen(bytes) => Arc::clone(bytes),
        };
        *buffer = Buffer::Frozen(Arc::clone(&bytes));
        Frozen(bytes)
    }

    /// Changes the string. `change` may modify only the existing bytes in `changed` (which may extend beyond the end)
    /// and append new ones.
    pub fn edit<R>(
        &mut self,
        changed: Range<usize>,
        change: impl FnOnce(&mut TextMut<'_>) -> R,
    ) -> R {
        let mut before = self.inner.before.take();
        let sees_all = before
            .as_ref()
            .is_none_or(|before| self.contains_held(before));
        let has_others = Rc::strong_count(&self.inner) > 1 + usize::from(before.is_some());
        if !sees_all || has_others || self.inner.is_frozen() {
            self.inner.before.set(before.take());
            *self = LongText::from(self.to_vec());
        }
        let start = self.before as usize;
        // SAFETY: no other handle exists but possibly a `Held`, which does not read the bytes while `before` is taken
        // out. Borrows from `self` have ended.
        let Buffer::Own(all) = (unsafe { &mut *self.inner.bytes.get() }) else {
            unreachable!("a frozen one was copied");
        };
        if let Some(before) = &mut before {
            let place = |at: usize| at.saturating_add(start);
            before.keep(all, place(changed.start)..place(changed.end));
        }
        all.truncate(all.len() - mem::take(&mut self.behind) as usize);
        let result = change(&mut TextMut {
            all,
            start: &mut self.before,
        });
        if let Some(before) = &mut before {
            before.start = before.start - start + self.before as usize;
        }
        self.inner.before.set(before);
        result
    }

    /// Whether the held string lies within this one, so that cutting the bytes around this string does not affect it.
    fn contains_held(&self, held: &OldBlocks) -> bool {
        held.start >= self.before as usize
            && (self.behind == 0 || held.start + held.len <= self.before as usize + self.len())
    }

    /// A string that refers to `part`, a slice of this one, without copying. Returns `None` unless `part` is nearly the
    /// whole buffer.
    pub fn part(&self, part: &[u8]) -> Option<LongText> {
        let own = self.as_ptr_range();
        let bytes = part.as_ptr_range();
        let within = own.start <= bytes.start && bytes.end <= own.end;
        let before = self.before as usize + bytes.start.addr().checked_sub(own.start.addr())?;
        let behind = self.behind as usize + own.end.addr().checked_sub(bytes.end.addr())?;
        let nearly_all = before + behind <= part.len() / 16;
        (within && nearly_all).then_some(LongText {
            inner: Rc::clone(&self.inner),
            before: u32::try_from(before).ok()?,
            behind: u32::try_from(behind).ok()?,
        })
    }

    /// Converts the string to a vector; copies the bytes if they are shared.
    pub fn into_vec(mut self) -> Vec<u8> {
        let Some(Buffer::Own(own)) = Rc::get_mut(&mut self.inner).map(|it| it.bytes.get_mut())
        else {
            return self.to_vec();
        };
        let mut bytes = mem::take(own);
        bytes.truncate(bytes.len() - self.behind as usize);
        bytes.drain(..self.before as usize);
        bytes
    }

    /// Whether the content is held already.
    pub fn is_held(&self) -> bool {
        let before = self.inner.before.take();
        let is_held = before.is_some();
        self.inner.before.set(before);
        is_held
    }

    /// Holds the current content.
    pub fn hold(&self) -> Held {
        let before = self.inner.before.take();
        let shared = before.is_some();
        let len = self.len();
        self.inner.before.set(before.or_else(|| {
            Some(Box::new(OldBlocks {
                start: self.before as usize,
                len,
                next: 0,
                blocks: BTreeMap::new(),
            }))
        }));
        Held {
            text: self.clone(),
            shared,
            len,
            next: 0,
        }
    }

    /// Prefetches the block that says where the bytes are.
    #[inline]
    pub fn prefetch_header(&self) {
        // (The reference counts are before it.)
        prefetch_lines(Rc::as_ptr(&self.inner).wrapping_byte_sub(16), 1);
    }

    /// Capacity of the buffer.
    pub fn capacity(&self) -> usize {
        self.inner.buffer().capacity()
    }

    /// See [`Mover`].
    pub fn defrag(&mut self, mover: &mut Mover<'_>) {
        let Some(inner) = Rc::get_mut(&mut self.inner) else {
            return;
        };
        let own = match inner.bytes.get_mut() {
            Buffer::Own(bytes) => Some(bytes),
            Buffer::Frozen(bytes) => Arc::get_mut(bytes),
        };
        if let Some(bytes) = own {
            mover.move_vec(bytes);
        }
        if mover.wants(inner) {
            self.inner = Rc::new(Inner {
                bytes: mem::replace(inner.bytes.get_mut(), Buffer::Own(Vec::new())).into(),
                before: mem::take(&mut inner.before),
            });
        }
    }

    /// Heap memory. (The allocator rounds large blocks to pages, not size classes.)
    pub fn memory(&self) -> usize {
        let bytes = match self.capacity() {
            small @ ..LARGE => size_class(small),
            large => large.next_multiple_of(PAGES),
        };
        bytes + size_of::<Inner>() + 16
    }
}

impl From<Vec<u8>> for LongText {
    fn from(bytes: Vec<u8>) -> LongText {
        let inner = Rc::new(Inner {
            bytes: UnsafeCell::new(Buffer::Own(bytes)),
            before: Cell::new(None),
        });
        LongText {
            inner,
            before: 0,
            behind: 0,
        }
    }
}

impl Deref for LongText {
    type Target = [u8];

    #[inline]
    fn deref(&self) -> &[u8] {
        let all = self.inner.buffer().as_slice();
        &all[self.before as usize..all.len() - self.behind as usize]
    }
}

impl fmt::Debug for LongText {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&**self, f)
    }
}

/// Mutable access to a string's bytes.
pub struct TextMut<'a> {
    all: &'a mut Vec<u8>,
    /// Number of bytes in the buffer before the string.
    start: &'a mut u32,
}

impl<'a> TextMut<'a> {
    /// For a string that fills the whole vector; `start` must be zero.
    pub fn new(all: &'a mut Vec<u8>, start: &'a mut u32) -> TextMut<'a> {
        TextMut { all, start }
    }

    /// Capacity of the buffer.
    pub fn capacity(&self) -> usize {
        self.all.capacity() - *self.start as usize
    }

    /// Reserves exactly `more` additional bytes.
    pub fn reserve_exact(&mut self, more: usize) {
        self.all.reserve_exact(more);
    }

    /// Appends bytes.
    pub fn extend_from_slice(&mut self, bytes: &[u8]) {
        self.all.extend_from_slice(bytes);
    }

    /// Truncates the string, or extends it with zeros.
    pub fn resize(&mut self, len: usize) {
        self.all.resize(*self.start as usize + len, 0);
    }

    /// Replaces the whole content.
    pub fn replace(&mut self, bytes: Vec<u8>) {
        (*self.all, *self.start) = (bytes, 0);
    }

    /// The content as a vector. Moves the bytes if the string does not start at the start of the buffer.
    pub fn whole(&mut self) -> &mut Vec<u8> {
        self.all.drain(..mem::take(self.start) as usize);
        self.all
    }
}

impl Deref for TextMut<'_> {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        &self.all[*self.start as usize..]
    }
}

impl DerefMut for TextMut<'_> {
    fn deref_mut(&mut self) -> &mut [u8] {
        &mut self.all[*self.start as usize..]
    }
}

/// The content of a string at the time of [`LongText::hold`], to be read once, whatever happens to the string.
pub struct Held {
    text: LongText,
    /// Whether another `Held` existed already. Then this one counts as an ordinary shared handle, and changes make a
    /// copy.
    shared: bool,
    len: usize,
    /// Index of the next block.
    next: usize,
}

impl Held {
    /// Length in bytes.
    #[expect(clippy::len_without_is_empty, reason = "what is held is long")]
    pub fn len(&self) -> usize {
        self.len
    }

    /// Whether everything was read.
    pub fn is_over(&self) -> bool {
        self.next * BLOCK >= self.len
    }

    /// Goes on with the block that has the byte at `index`; returns the index of that block's first byte.
    pub fn skip_to(&mut self, index: usize) -> usize {
        self.next = self.next.max(index / BLOCK);
        self.next * BLOCK
    }

    /// Passes the next 32 KiB, or the rest, to `read`.
    pub fn read(&mut self, read: impl FnOnce(&[u8])) {
        if self.shared {
            let at = self.next * BLOCK;
            read(&self.text[at..self.len.min(at + BLOCK)]);
        } else {
            let before = self.text.inner.before.take();
            // `before` is only missing during an edit, which cannot overlap with this call.
            let mut before = before.expect("what is held is not being changed");
            match before.blocks.remove(&self.next) {
                Some(block) => read(&block),
                None => read(&self.text.inner.buffer()[before.place(self.next)]),
            }
            before.next = self.next + 1;
            self.text.inner.before.set(Some(before));
        }
        self.next += 1;
    }
}

impl Drop for Held {
    fn drop(&mut self) {
        if !self.shared {
            // If `before` is missing, an edit is running and would restore it.
            let before = self.text.inner.before.take();
            assert!(before.is_some(), "what is held is not being changed");
        }
    }
}

impl fmt::Debug for Held {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        (f.debug_struct("Held").field("len", &self.len)).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::vec;
    use proptest::prelude::*;

    fn all(mut held: Held) -> Vec<u8> {
        let mut bytes = Vec::new();
        while !held.is_over() {
            held.read(|block| bytes.extend_from_slice(block));
        }
        bytes
    }

    #[test]
    fn a_frozen_buffer_is_shared_and_never_changes() {
        let request = LongText::from(vec![1; 4 * BLOCK]);
        let mut text = request.part(&request[10..]).unwrap();
        let (held, frozen) = (text.hold(), request.freeze());
        drop(request);
        assert!(text.is_shared() && text.as_ptr() == frozen.as_ref()[10..].as_ptr());
        text.edit(0..1, |bytes| bytes[0] = 2);
        assert!(!text.is_shared() && text[..2] == [2, 1]);
        assert_eq!(frozen.as_ref(), vec![1; 4 * BLOCK]);
        assert_eq!(all(held), vec![1; 4 * BLOCK - 10]);
    }

    #[test]
    fn changing_a_held_string_does_not_copy_it() {
        let mut text = LongText::from(vec![1; 10 * BLOCK]);
        let (place, held) = (text.as_ptr(), text.hold());
        text.edit(5..7, |bytes| bytes[5..7].fill(2));
        assert_eq!(text.as_ptr(), place);
        assert_eq!(all(held), vec![1; 10 * BLOCK]);
        let (shared, held) = (text.clone(), text.hold());
        text.edit(8..9, |bytes| bytes[8] = 3);
        assert_eq!((shared[8], text[8]), (1, 3));
        assert_eq!(
            (shared.as_ptr(), all(held).as_slice()),
            (place, &shared[..])
        );
    }

    /// An argument of a request becomes a string and is changed without copying.
    #[test]
    fn parts_of_a_buffer_are_not_copied() {
        let request = LongText::from([&b"key "[..], &[1; 5 * BLOCK], b"\r\n"].concat());
        let word = &request[4..4 + 5 * BLOCK];
        let mut text = request.part(word).expect("nearly all");
        assert_eq!(text.as_ptr(), word.as_ptr());
        assert!(
            request.part(&request[..BLOCK]).is_none() && request.part(&[1; 5 * BLOCK]).is_none()
        );
        // The request's buffer stays unchanged as long as others refer to it.
        let mut copy = text.clone();
        copy.edit(0..1, |bytes| bytes[0] = 2);
        assert_eq!((copy[0], text[0], request[4]), (2, 1, 1));
        let place = text.as_ptr();
        drop(request);
        text.edit(0..1, |bytes| {
            bytes[0] = 3;
            bytes.extend_from_slice(b"more");
        });
        assert_eq!((text[0], &text[5 * BLOCK..]), (3, &b"more"[..]));
        let held = text.hold();
        text.edit(1..2, |bytes| bytes[1] = 4);
        assert_eq!(all(held)[..2], [3, 1]);
        assert!(
            text.len() == 5 * BLOCK + 4
                && (place == text.as_ptr() || text.capacity() > 5 * BLOCK + 8)
        );
        assert_eq!(text.clone().into_vec().len(), text.len());
        let whole = text.edit(0..usize::MAX, |bytes| bytes.whole().clone());
        assert_eq!(text.into_vec(), whole);
    }

    #[test]
    fn held_content_outlives_the_string() {
        let mut text = LongText::from(vec![1; 3 * BLOCK + 5]);
        let (first, second) = (text.hold(), text.hold());
        text.edit(0..usize::MAX, |bytes| bytes.resize(0));
        let third = text.hold();
        drop(text);
        assert_eq!(all(second), all(first));
        assert!(all(third).is_empty());
    }

    proptest! {
        /// Whatever happens to the string, the held content is the old one, and the string has the new one.
        #[test]
        fn held_content_does_not_change(
            len in 1..5 * BLOCK,
            around in (0usize..40, 0usize..3),
            steps in prop::collection::vec((any::<bool>(), 0..6 * BLOCK, 1..2 * BLOCK, any::<u8>()), 1..20),
        ) {
            let old: Vec<u8> = (0..len).map(|n| (n / 7) as u8).collect();
            let whole = [&vec![7; around.0], &old[..], &vec![7; around.1]].concat();
            let frame = LongText::from(whole);
            let part = frame.part(&frame[around.0..][..len]);
            prop_assert_eq!(part.is_some(), around.0 + around.1 <= len / 16);
            let (mut text, mut model) = (part.unwrap_or(LongText::from(old.clone())), old.clone());
            drop(frame);
            let (mut held, mut read) = (text.hold(), Vec::new());
            for (reads, at, count, byte) in steps {
                if reads && !held.is_over() {
                    held.read(|block| read.extend_from_slice(block));
                    continue;
                }
                text.edit(at..at + count, |bytes| {
                    bytes.resize(bytes.len().max(at + count));
                    bytes[at..at + count].fill(byte);
                });
                model.resize(model.len().max(at + count), 0);
                model[at..at + count].fill(byte);
            }
            while !held.is_over() {
                held.read(|block| read.extend_from_slice(block));
            }
            prop_assert!(read == old && *text == *model);
        }
    }
}
