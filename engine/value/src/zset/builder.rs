//! Makes a sorted set of members that come in order: whole leaves one after the other, and then whole segments of the index.

use alloc::boxed::Box;

use super::index::IndexBuilder;
use super::leaf::OpenLeaf;
use super::tree::{NONE, Tree};
use super::{Form, ZSet, small};
use crate::hash::Limits;

/// A sorted set that gets a known number of distinct members, in order.
pub struct Builder {
    set: ZSet,
    /// For a tree: the members after its last leaf, the number of that leaf, and the entries that its index lacks.
    open: OpenLeaf,
    last: u32,
    index: IndexBuilder,
}

impl Builder {
    /// For `count` members of up to `longest` bytes.
    pub fn new(count: usize, longest: usize, limits: &Limits) -> Builder {
        let mut set = ZSet::new();
        set.make_room(count, longest, limits);
        Builder::of(set, count)
    }

    /// For a tree of `count` members, however few.
    pub(super) fn for_tree(count: usize, hash_key: (u64, u64)) -> Builder {
        Builder::of(ZSet(Form::Tree(Box::new(Tree::new(hash_key)))), count)
    }

    fn of(set: ZSet, count: usize) -> Builder {
        Builder {
            index: IndexBuilder::new(if set.as_pack().is_some() { 0 } else { count }),
            set,
            open: OpenLeaf::default(),
            last: NONE,
        }
    }

    /// Adds a member that follows all others.
    #[inline]
    pub fn push(&mut self, member: &[u8], score: f64) {
        let hash = match &mut self.set.0 {
            Form::Pack(pack) => return small::append(pack, member, score),
            Form::Tree(tree) => tree.hash(member),
        };
        if !self.open.has_room(member.len()) {
            self.close_leaf();
        }
        self.open.push(hash, score, member);
    }

    fn close_leaf(&mut self) {
        if let Form::Tree(tree) = &mut self.set.0
            && !self.open.hashes().is_empty()
        {
            self.last = tree.append_leaf(self.last, self.open.to_leaf());
            (self.open.hashes().iter()).for_each(|hash| self.index.push(hash.0, self.last));
            self.open.clear();
        }
    }

    /// About the heap memory of the set, once it is finished with the members so far.
    #[inline]
    pub fn memory_bytes(&self) -> usize {
        self.set.memory_bytes() + self.index.memory_bytes()
    }

    /// After the last member: indexes some members, and returns how many. `None` when all are.
    pub fn finish_step(&mut self) -> Option<usize> {
        self.close_leaf();
        let Form::Tree(tree) = &mut self.set.0 else {
            return None;
        };
        self.index.move_segment(&mut tree.index)
    }

    /// The set, after the last member.
    pub fn finish(mut self) -> ZSet {
        while self.finish_step().is_some() {}
        self.set
    }

    /// What has been built, which can only be freed.
    pub fn abandon(self) -> ZSet {
        self.set
    }
}
