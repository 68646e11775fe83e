//! The blocks of memory of a value: how they are accounted, and visited in steps.

use alloc::vec::Vec;
use core::iter::Sum;
use core::ops::{Add, Sub};

use reprise_base::data_type::Mover;
use reprise_value::size_class::size_class;

/// What a value has allocated. It follows from lengths, and never from capacities, which a copy would change.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Size {
    pub bytes: usize,
    pub blocks: usize,
}

impl Size {
    /// The size of a block with `bytes` bytes.
    #[inline]
    pub(super) fn block(bytes: usize) -> Size {
        Size {
            bytes: size_class(bytes),
            blocks: usize::from(bytes > 0),
        }
    }

    /// The size of the block of an `Rc` with this content.
    pub(super) fn counted<T: ?Sized>(content: &T) -> Size {
        Size::block(2 * size_of::<usize>() + size_of_val(content))
    }
}

impl Add for Size {
    type Output = Size;

    fn add(self, other: Size) -> Size {
        Size {
            bytes: self.bytes + other.bytes,
            blocks: self.blocks + other.blocks,
        }
    }
}

impl Sub for Size {
    type Output = Size;

    fn sub(self, other: Size) -> Size {
        Size {
            bytes: self.bytes - other.bytes,
            blocks: self.blocks - other.blocks,
        }
    }
}

impl Sum for Size {
    fn sum<I: Iterator<Item = Size>>(sizes: I) -> Size {
        sizes.fold(Size::default(), Add::add)
    }
}

/// Gives a vector the capacity that is accounted for `len` items, which are at least those that it has.
pub(super) fn fit<T>(items: &mut Vec<T>, len: usize) {
    let capacity = size_class(len * size_of::<T>()) / size_of::<T>();
    match items.capacity() < capacity {
        true => items.reserve_exact(capacity - items.len()),
        false => items.shrink_to(capacity),
    }
}

/// The blocks that a step of defragmentation looks at, counted in the order of the document.
pub(crate) struct Window {
    /// Blocks before the first that are still to be passed.
    pub skip: usize,
    /// Blocks that have been passed or looked at.
    pub seen: usize,
    /// How many are still to be looked at.
    pub left: usize,
}

impl Window {
    /// Has `visit` look at the parts of something of this size, unless it is outside. `visit` moves its own blocks,
    /// and calls this for the parts.
    pub(super) fn enter(&mut self, size: Size, visit: impl FnOnce(&mut Window)) {
        let (skip, seen) = (self.skip, self.seen);
        if self.left == 0 {
            return;
        }
        if size.blocks > skip {
            visit(self);
            if self.left == 0 {
                return;
            }
            self.left -= 1;
        }
        (self.skip, self.seen) = (skip.saturating_sub(size.blocks), seen + size.blocks);
    }
}

/// Moves a vector without what its items point to.
pub(super) fn move_items<T>(items: &mut Vec<T>, mover: &mut Mover<'_>) {
    if !items.is_empty() && mover.wants(&items[..]) {
        let mut moved = Vec::with_capacity(items.capacity());
        moved.append(items);
        *items = moved;
    }
}
