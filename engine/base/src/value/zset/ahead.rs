//! Prefetches for the lookups of several members, so that they wait for memory together.

use smallvec::SmallVec;

use super::tree::{Hash, Tree};
use super::{Form, ZSet};
use crate::value::hashtable::{TOGETHER, probe};

/// A lookup that is about to happen.
pub struct Ahead<'a>(&'a Tree, Hash);

impl ZSet {
    /// Prepares a prefetch for the lookup of a member, if the set is too large to stay in the cache.
    #[inline]
    pub fn ahead(&self, member: &[u8]) -> Option<Ahead<'_>> {
        match &self.0 {
            Form::Tree(tree) if tree.is_worth_prefetching() => {
                let hash = tree.hash(member);
                tree.index.prefetch_segment(hash.0);
                Some(Ahead(tree, hash))
            }
            _ => None,
        }
    }
}

/// Prefetches the index entries of all lookups, then the slots of their leaves, and then the leaves.
pub fn fetch(lookups: &[Ahead<'_>]) {
    for Ahead(tree, hash) in lookups {
        tree.index.prefetch(hash.0);
    }
    let mut leaves = SmallVec::<[_; TOGETHER]>::new();
    for Ahead(tree, hash) in lookups {
        if let Some(leaf) = tree
            .index
            .leaves(hash.0)
            .next()
            .map(|number| tree.leaf(number))
        {
            probe::prefetch_at(leaf);
            leaves.push(leaf);
        }
    }
    leaves.iter().for_each(|leaf| leaf.prefetch());
}
