//! Defragmentation of single allocations: a block in a page that is mostly free is copied to a new one, which the
//! allocator puts next to others. A page is returned to the system when its last block has left.
//!
//! Moving changes nothing but addresses: not the order of anything, nor the memory that is accounted. Blocks that a
//! snapshot or a copy shares stay where they are.

use alloc::rc::Rc;
use alloc::vec::Vec;

/// Decides which blocks move, and counts them.
pub struct Mover<'a> {
    is_sparse: &'a dyn Fn(*const u8) -> bool,
    /// Blocks that were moved.
    pub hits: u64,
    /// Blocks that were left where they are.
    pub misses: u64,
    /// The size of the moved blocks.
    pub bytes: usize,
}

impl<'a> Mover<'a> {
    /// `is_sparse` says whether an address is in a page that is worth emptying.
    pub fn new(is_sparse: &'a dyn Fn(*const u8) -> bool) -> Mover<'a> {
        Mover {
            is_sparse,
            hits: 0,
            misses: 0,
            bytes: 0,
        }
    }

    /// Whether the block with this content is to be moved; the caller then does so.
    pub fn wants<T: ?Sized>(&mut self, content: &T) -> bool {
        self.wants_at(core::ptr::from_ref(content).cast(), size_of_val(content))
    }

    /// Like [`Mover::wants`], for a block of `bytes` bytes at an address.
    pub fn wants_at(&mut self, address: *const u8, bytes: usize) -> bool {
        let moves = bytes > 0 && (self.is_sparse)(address);
        self.hits += u64::from(moves);
        self.misses += u64::from(!moves);
        self.bytes += if moves { bytes } else { 0 };
        moves
    }

    /// Moves bytes.
    pub fn move_vec(&mut self, bytes: &mut Vec<u8>) {
        if self.wants(&bytes[..]) {
            let mut moved = Vec::with_capacity(bytes.capacity());
            moved.extend_from_slice(bytes);
            *bytes = moved;
        }
    }

    /// Moves items, unless they are shared.
    pub fn move_slice<T: Copy>(&mut self, items: &mut Rc<[T]>) {
        if Rc::get_mut(items).is_some() && self.wants(&items[..]) {
            *items = Rc::from(&items[..]);
        }
    }

    /// Moves a value without what it points to. Returns it, unless it is shared.
    pub fn move_counted<'v, T: Default>(&mut self, value: &'v mut Rc<T>) -> Option<&'v mut T> {
        let own = Rc::get_mut(value)?;
        if self.wants(own) {
            *value = Rc::new(core::mem::take(own));
        }
        Rc::get_mut(value)
    }
}
