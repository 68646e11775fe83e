//! Prefetches for the lookups of several members, so that they wait for memory together.

use smallvec::SmallVec;

use super::index::Lookup;
use super::tree::Tree;
use super::{Form, ZSet};
use crate::hashtable::{TOGETHER, probe};

/// A lookup that is about to happen.
pub struct Ahead<'a>(&'a Tree, Lookup<'a>);

impl ZSet {
    /// Prepares a prefetch for the lookup of a member, if the set is too large to stay in the cache.
    #[inline]
    pub fn ahead(&self, member: &[u8]) -> Option<Ahead<'_>> {
        match &self.0 {
            Form::Tree(tree) if tree.is_worth_prefetching() => {
                let lookup = tree.index.lookup(tree.hash(member).0);
                lookup.prefetch_segment();
                Some(Ahead(tree, lookup))
            }
            _ => None,
        }
    }
}

/// Prefetches the index entries of all lookups, then the slots of their leaves, and then the leaves.
pub fn fetch(lookups: &[Ahead<'_>]) {
    lookups.iter().for_each(|ahead| ahead.1.prefetch());
    let mut leaves = SmallVec::<_, TOGETHER>::new();
    for Ahead(tree, lookup) in lookups {
        if let Some(leaf) = lookup.leaves().next().map(|number| tree.leaf(number)) {
            probe::prefetch_at(leaf);
            leaves.push(leaf);
        }
    }
    leaves.iter().for_each(|leaf| leaf.prefetch());
}
