//! The index of expiry times: a set of (time, hash of the key), in that order.
//!
//! Nearly every write of a cache changes it, at a place that is not in the processor's cache, but it is read only every
//! few milliseconds. So changes wait in a buffer until that is full or the index is read. Then they go down a
//! [B+ tree](node) together, level by level, and their cache misses overlap. Readers always see all changes.

mod node;

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::cell::{Ref, RefCell};
use core::iter;

use crate::value::mover::Mover;
use node::{Change, Node};

/// A time in Unix milliseconds, and the hash of a key.
pub(super) type Expiry = (u64, u64);

/// This many changes are made together. They take a microsecond or two.
const BATCH: usize = 32;

/// The index of expiry times: a set of (time, hash of the key), in that order.
#[derive(Default)]
pub(super) struct ExpiryIndex {
    /// In a cell because reading makes the changes that wait.
    tree: RefCell<BufferedTree>,
    len: usize,
}

#[derive(Default)]
struct BufferedTree {
    /// `None` until the first change: most databases never have one.
    root: Option<Box<Node>>,
    waiting: Vec<Change>,
}

impl BufferedTree {
    #[inline(never)]
    fn flush(&mut self) {
        let root = self.root.get_or_insert_with(Node::empty);
        root.apply_all(&mut self.waiting);
        self.waiting.clear();
    }
}

/// One number is compared without branches.
#[inline]
fn pack((time, hash): Expiry) -> u128 {
    u128::from(time) << 64 | u128::from(hash)
}

#[inline]
fn unpack(item: u128) -> Expiry {
    ((item >> 64) as u64, item as u64)
}

impl ExpiryIndex {
    /// The number of keys.
    #[inline]
    pub(crate) fn len(&self) -> usize {
        self.len
    }

    /// Adds a key that is not in the index.
    #[inline]
    pub(crate) fn insert(&mut self, expiry: Expiry) {
        self.len += 1;
        self.push(Change::insertion(pack(expiry)));
    }

    /// Removes a key that is in the index.
    #[inline]
    pub(crate) fn remove(&mut self, expiry: Expiry) {
        self.len -= 1;
        self.push(Change::removal(pack(expiry)));
    }

    #[inline]
    fn push(&mut self, change: Change) {
        let tree = self.tree.get_mut();
        tree.waiting.push(change);
        if tree.waiting.len() == BATCH {
            tree.flush();
        }
    }

    fn root(&self) -> Option<Ref<'_, Node>> {
        // While a reader has the tree, no change can have been added.
        if !self.tree.borrow().waiting.is_empty() {
            self.tree.borrow_mut().flush();
        }
        Ref::filter_map(self.tree.borrow(), |tree| tree.root.as_deref()).ok()
    }

    fn root_mut(&mut self) -> Option<&mut Box<Node>> {
        let tree = self.tree.get_mut();
        if !tree.waiting.is_empty() {
            tree.flush();
        }
        tree.root.as_mut()
    }

    /// The earliest.
    #[inline]
    pub(crate) fn first(&self) -> Option<Expiry> {
        if self.len == 0 {
            return None;
        }
        self.root()?.first().map(unpack)
    }

    /// Whether the index has this key with this time.
    pub(crate) fn contains(&self, expiry: Expiry) -> bool {
        self.iter_from(expiry).next() == Some(expiry)
    }

    /// The first that is later than `expiry`.
    pub(crate) fn after(&self, expiry: Expiry) -> Option<Expiry> {
        self.iter_from(expiry).find(|&next| next != expiry)
    }

    /// All, the earliest first.
    pub(crate) fn iter(&self) -> impl Iterator<Item = Expiry> {
        self.iter_from((0, 0))
    }

    /// The expiries that are not before `from`, the earliest first.
    pub(crate) fn iter_from(&self, from: Expiry) -> impl Iterator<Item = Expiry> {
        let mut next_leaf = Some(pack(from));
        let leaves = iter::from_fn(move || {
            let (root, from) = (self.root()?, next_leaf.take()?);
            Some(Ref::map(root, |root| {
                root.rest_of_leaf(from, &mut next_leaf)
            }))
        });
        leaves.flat_map(|leaf| (0..leaf.len()).map(move |at| unpack(leaf[at])))
    }

    /// Moves the leaf for `from`, if the mover wants that; returns where the next one begins.
    pub(crate) fn defrag(&mut self, from: Expiry, mover: &mut Mover<'_>) -> Option<Expiry> {
        self.root_mut()?.defrag(pack(from), mover).map(unpack)
    }

    /// Frees a discarded index, one key for each unit of `budget`. Returns whether none is left.
    pub(crate) fn free_some(&mut self, budget: &mut usize) -> bool {
        self.root_mut().is_none_or(|root| root.free_some(budget))
    }

    /// Checks the tree's shape and order; O(n).
    pub(crate) fn invariants(&self) {
        if let Some(root) = self.root() {
            root.invariants();
        }
        assert_eq!(self.iter().count(), self.len, "the index counts its keys");
    }
}

#[cfg(test)]
mod tests;
