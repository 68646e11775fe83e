//! Finds the members of a large object by their names.
//!
//! It is a trie over the hashes of the names, four bits a level, whose leaves are sorted. The hash has a fixed key, since
//! a loader has no randomness. Names that are chosen to share a part of it only make the trie deeper, up to 16 levels.

use alloc::rc::Rc;
use alloc::vec::Vec;

use reprise_base::data_type::Mover;
use reprise_value::copy_on_write::make_mut;
use siphasher::sip::SipHasher13;

use super::size::{Size, Window, fit, move_items};
use super::text::Text;

const LEVEL_BITS: u32 = 4;

/// A leaf with more entries is split, and a branch with a quarter of these becomes a leaf again.
const LEAF_MAX: usize = 256;

/// The hash of a member's name, and its index.
type Entry = (u64, usize);

#[derive(Clone, Debug, Default)]
pub(super) struct Index {
    /// Only a leaf has them.
    entries: Vec<Entry>,
    children: Vec<Rc<Index>>,
    /// The size of the children.
    below: Size,
    len: usize,
}

fn hash(name: Text<'_>) -> u64 {
    SipHasher13::new().hash(name.stored)
}

/// The child for a hash, at the level below which `used` bits are used.
fn slot(hash: u64, used: u32) -> usize {
    (hash << used >> (u64::BITS - LEVEL_BITS)) as usize
}

impl Index {
    /// The indexes at which a member with this name may be.
    pub(super) fn candidates(&self, name: Text<'_>) -> impl Iterator<Item = usize> {
        let (hash, mut node, mut used) = (hash(name), self, 0);
        while !node.children.is_empty() {
            (node, used) = (&node.children[slot(hash, used)], used + LEVEL_BITS);
        }
        let from = &node.entries[node.entries.partition_point(|entry| entry.0 < hash)..];
        (from.iter()).map_while(move |entry| (entry.0 == hash).then_some(entry.1))
    }

    pub(super) fn insert(&mut self, name: Text<'_>, index: usize) {
        self.toggle((hash(name), index), 0);
        debug_assert!(self.candidates(name).any(|it| it == index));
    }

    pub(super) fn remove(&mut self, name: Text<'_>, index: usize) {
        self.toggle((hash(name), index), 0);
        debug_assert!(self.candidates(name).all(|it| it != index));
    }

    /// Removes an entry that is there, and inserts one that is not.
    fn toggle(&mut self, entry: Entry, used: u32) {
        if self.children.is_empty() {
            match self.entries.binary_search(&entry) {
                Ok(at) => _ = self.entries.remove(at),
                Err(at) => {
                    fit(&mut self.entries, self.len + 1);
                    self.entries.insert(at, entry);
                }
            }
            self.len = self.entries.len();
            fit(&mut self.entries, self.len);
            if self.len > LEAF_MAX && used < u64::BITS {
                self.split(used);
            }
            return;
        }
        let child = make_mut(&mut self.children[slot(entry.0, used)]);
        let (size, len) = (child.size(), child.len);
        child.toggle(entry, used + LEVEL_BITS);
        (self.below, self.len) = (self.below - size + child.size(), self.len - len + child.len);
        if self.len <= LEAF_MAX / 4 {
            // The node's children have no more entries, and so are leaves.
            let entries = self.children.iter().flat_map(|child| &child.entries);
            *self = Index::leaf(entries.copied().collect());
        }
    }

    fn leaf(mut entries: Vec<Entry>) -> Index {
        let len = entries.len();
        fit(&mut entries, len);
        Index {
            entries,
            len,
            ..Index::default()
        }
    }

    fn split(&mut self, used: u32) {
        let entries = core::mem::take(&mut self.entries);
        let start = |at: usize| entries.partition_point(|entry| slot(entry.0, used) < at);
        let child = |at| Rc::new(Index::leaf(entries[start(at)..start(at + 1)].to_vec()));
        self.children = (0..1 << LEVEL_BITS).map(child).collect();
        self.below = self.children.iter().map(|child| child.size()).sum();
    }

    /// With the block of its `Rc`.
    pub(super) fn size(&self) -> Size {
        let own = size_of_val(&self.entries[..]) + size_of_val(&self.children[..]);
        Size::counted(self) + Size::block(own) + self.below
    }

    /// See [`Node::free`](super::Node::free).
    pub(super) fn free(&mut self, budget: &mut usize) -> bool {
        while let Some(last) = self.children.last_mut() {
            if *budget == 0 || Rc::get_mut(last).is_some_and(|last| !last.free(budget)) {
                return false;
            }
            self.children.pop();
            *budget = budget.saturating_sub(2);
        }
        true
    }

    pub(super) fn defrag(index: &mut Rc<Index>, window: &mut Window, mover: &mut Mover<'_>) {
        window.enter(index.size(), |window| {
            if let Some(index) = mover.move_counted(index) {
                move_items(&mut index.entries, mover);
                move_items(&mut index.children, mover);
                (index.children.iter_mut()).for_each(|child| Index::defrag(child, window, mover));
            }
        });
    }

    /// Returns the number of its entries.
    pub(super) fn invariants(&self) -> usize {
        let below: usize = self.children.iter().map(|child| child.invariants()).sum();
        assert_eq!(self.len, self.entries.len() + below);
        assert_eq!(self.below, self.children.iter().map(|it| it.size()).sum());
        assert!(self.entries.is_sorted());
        self.len
    }
}
