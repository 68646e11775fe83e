//! Prefetches for the lookups of several members, so that they wait for memory together.

use smallvec::SmallVec;

use super::index::Lookup;
use super::tree::{Hash, Tree};
use super::{Form, ZSet};
use crate::hashtable::{TOGETHER, probe};

/// A lookup that is about to happen.
pub struct Ahead<'a>(&'a Tree, Lookup<'a>, Hash);

impl Ahead<'_> {
    /// The score of the member for which it was prepared.
    #[inline]
    pub fn score(&self, member: &[u8]) -> Option<f64> {
        self.0.score_by_hash(self.2, member)
    }
}

impl ZSet {
    /// Prepares a prefetch for the lookup of a member, if the set is too large to stay in the cache.
    #[inline]
    pub fn ahead(&self, member: &[u8]) -> Option<Ahead<'_>> {
        match &self.0 {
            Form::Tree(tree) if tree.is_worth_prefetching() => {
                let hash = tree.hash(member);
                let lookup = tree.index.lookup(hash.0);
                lookup.prefetch_segment();
                Some(Ahead(tree, lookup, hash))
            }
            _ => None,
        }
    }
}

/// Prefetches the index entries of all lookups, then the slots of their leaves, and then the leaves.
pub fn fetch(lookups: &[Ahead<'_>]) {
    lookups.iter().for_each(|ahead| ahead.1.prefetch());
    let mut leaves = SmallVec::<_, TOGETHER>::new();
    for Ahead(tree, lookup, _) in lookups {
        if let Some(leaf) = lookup.leaves().next().map(|number| tree.leaf(number)) {
            probe::prefetch_at(leaf);
            leaves.push(leaf);
        }
    }
    leaves.iter().for_each(|leaf| leaf.prefetch());
}
