//! The large encoding of sorted sets: a B+tree ordered by (score, member) that counts the members below each node, and
//! an index from a member's hash to its leaf.
//!
//! ```text
//! nodes    children: (lowest score, members below, number) …      up to 64
//! leaves   see `leaf.rs`; each member is stored only in its leaf
//! index    see `index.rs`; eight bytes per member
//! ```
//!
//! Leaves and nodes have numbers and store their parents' numbers. So a member's rank is computed upwards from its leaf
//! without comparisons, and index entries remain valid until the member itself moves to another leaf.
//!
//! A child's *bound* is a score that is at most the lowest in it, and at least the highest in the children before. If
//! bounds equal the score being searched, the first member below the child is compared.
//!
//! Everything is reference-counted: `clone` is O(1) and gives a snapshot; a later write copies only the changed leaf
//! and the nodes above.

use super::chunked::Chunked;
use super::index::Index;
use super::leaf::{Leaf, Pairs, order};
use crate::hashtable::prefetch_lines;
use crate::siphash::siphash;
use alloc::rc::Rc;
use alloc::vec::Vec;

/// Maximum number of children of a node.
pub(super) const FANOUT: usize = 64;
/// No node or leaf.
pub(super) const NONE: u32 = u32::MAX;

/// The large encoding of sorted sets: a counted B+tree, with an index of its members.
#[derive(Clone)]
pub struct Tree {
    pub(super) leaves: Chunked<Slot>,
    pub(super) nodes: Chunked<Rc<Node>>,
    pub(super) index: Index,
    pub(super) root: u32,
    /// The first unused leaf number; each one stores the next in its `parent`.
    pub(super) free_leaf: u32,
    pub(super) free_node: u32,
    pub(super) len: usize,
    /// Memory of leaves and nodes.
    pub(super) memory: usize,
    key: (u64, u64),
}

/// A leaf and its parent's number.
#[derive(Clone)]
pub(super) struct Slot {
    pub(super) leaf: Leaf,
    pub(super) parent: u32,
    /// Approximate index among the parent's children.
    pub(super) about: u8,
}

impl Default for Slot {
    fn default() -> Self {
        Slot {
            leaf: Leaf::default(),
            parent: NONE,
            about: 0,
        }
    }
}

/// An inner node.
#[derive(Clone)]
pub(super) struct Node {
    pub(super) parent: u32,
    /// Approximate index among the parent's children.
    pub(super) about: u8,
    /// Number of levels between this node and the leaves: 0 if the children are leaves.
    pub(super) level: u8,
    pub(super) children: Vec<Child>,
}

impl Default for Node {
    fn default() -> Self {
        Node {
            parent: NONE,
            about: 0,
            level: 0,
            children: Vec::new(),
        }
    }
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Child {
    pub(super) bound: f64,
    /// Number of members below.
    pub(super) count: u64,
    pub(super) number: u32,
}

impl Node {
    /// Size of the allocations, including reference counts.
    pub(super) fn memory_bytes(&self) -> usize {
        16 + size_of::<Node>() + self.children.capacity() * size_of::<Child>()
    }

    /// The index of a child, which must exist.
    pub(super) fn find(&self, number: u32) -> usize {
        self.find_about(number, 0)
    }

    /// Like [`Node::find`], starting at the approximate index `about`.
    #[inline]
    pub(super) fn find_about(&self, number: u32, about: u8) -> usize {
        let is_it = |child: &Child| child.number == number;
        // New siblings push it back, so the search begins forwards.
        let (before, after) = self
            .children
            .split_at(self.children.len().min(about.into()));
        match after.iter().position(is_it) {
            Some(at) => before.len() + at,
            None => before
                .iter()
                .rposition(is_it)
                .expect("a child's parent has it"),
        }
    }

    /// Number of members below the children before index `at`, of `total` below all. Adds up the shorter side.
    #[inline]
    fn count_before(&self, at: usize, total: u64) -> u64 {
        match self.children.split_at(at) {
            (before, after) if before.len() <= after.len() => count_of(before),
            (_, after) => total - count_of(after),
        }
    }

    /// The child with the member of this rank among `total`, and the member's rank there. Searches from the nearer end.
    #[inline]
    fn select(&self, mut rank: u64, total: u64) -> Option<(&Child, u64)> {
        if rank < total / 2 {
            for child in &self.children {
                match rank.checked_sub(child.count) {
                    Some(later) => rank = later,
                    None => return Some((child, rank)),
                }
            }
        } else {
            let mut first = total;
            for child in self.children.iter().rev() {
                first -= child.count;
                if first <= rank {
                    return Some((child, rank - first));
                }
            }
        }
        None
    }
}

/// Number of members below some children.
#[inline]
fn count_of(children: &[Child]) -> u64 {
    children.iter().map(|child| child.count).sum()
}

/// The part of a member's hash that the index stores.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Hash(pub(super) u32);

impl Hash {
    /// The part that the leaf stores.
    #[inline]
    pub(super) fn tag(self) -> u8 {
        self.0 as u8
    }
}

/// Computes a member's hash; used everywhere in this module.
#[inline]
pub(super) fn hash_with(key: (u64, u64), member: &[u8]) -> Hash {
    let hash = siphash(key, member);
    Hash((hash >> 32) as u32)
}

/// A member's position. Valid until the tree changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct MemberPosition {
    pub(super) leaf: u32,
    pub(super) at: usize,
}

/// A bound of a range.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Bound<'a> {
    /// Members with scores below this one are before the bound; with the flag, also those with an equal score.
    Score(f64, bool),
    /// Members that sort below this one are before the bound; with the flag, also an equal one.
    Member(&'a [u8], bool),
}

impl Tree {
    /// An empty tree; `key` is the secret key of its hash function.
    pub(super) fn new(key: (u64, u64)) -> Tree {
        Tree {
            leaves: Chunked::default(),
            nodes: Chunked::default(),
            index: Index::default(),
            root: NONE,
            free_leaf: NONE,
            free_node: NONE,
            len: 0,
            memory: 0,
            key,
        }
    }

    /// Number of members.
    pub(super) fn len(&self) -> usize {
        self.len
    }

    /// Heap memory reachable from this tree. Data shared with clones counts for each of them.
    pub(super) fn memory_bytes(&self) -> usize {
        self.memory
            + self.leaves.memory_bytes()
            + self.nodes.memory_bytes()
            + self.index.memory_bytes()
    }

    /// Whether the tree is too large to stay in the processor's nearer caches.
    #[inline]
    pub(super) fn is_worth_prefetching(&self) -> bool {
        self.len >= 8192
    }

    /// The secret key of the hash function.
    pub(super) fn key(&self) -> (u64, u64) {
        self.key
    }

    #[inline]
    pub(super) fn hash(&self, member: &[u8]) -> Hash {
        hash_with(self.key, member)
    }

    #[inline]
    pub(super) fn leaf(&self, number: u32) -> &Leaf {
        &self.leaves.get(number as usize).leaf
    }

    #[inline]
    pub(super) fn node(&self, number: u32) -> &Node {
        self.nodes.get(number as usize)
    }

    /// Finds a member.
    pub(super) fn find(&self, hash: Hash, member: &[u8]) -> Option<MemberPosition> {
        for leaf in self.index.leaves(hash.0) {
            if let Some(at) = self.leaf(leaf).find(hash.tag(), member) {
                return Some(MemberPosition { leaf, at });
            }
        }
        None
    }

    /// A member's score.
    #[inline]
    pub(super) fn score(&self, member: &[u8]) -> Option<f64> {
        self.score_by_hash(self.hash(member), member)
    }

    #[inline]
    pub(super) fn score_by_hash(&self, hash: Hash, member: &[u8]) -> Option<f64> {
        let place = self.find(hash, member)?;
        Some(self.leaf(place.leaf).score(place.at))
    }

    /// The rank of the member at a place.
    pub(super) fn rank_of(&self, place: MemberPosition) -> usize {
        let Slot { parent, about, .. } = self.leaves.get(place.leaf as usize);
        let (mut child, mut parent, mut about) = (place.leaf, *parent, *about);
        // The distance from the start of `child`, or from its end: each node adds up its shorter side.
        let (mut rank, mut from_end) = (place.at as i64, false);
        while parent != NONE {
            let node = self.node(parent);
            let at = node.find_about(child, about) + usize::from(from_end);
            let (before, after) = node.children.split_at(at);
            from_end = after.len() < before.len();
            if from_end {
                rank -= count_of(after) as i64;
            } else {
                rank += count_of(before) as i64;
            }
            (child, parent, about) = (parent, node.parent, node.about);
        }
        (rank + if from_end { self.len as i64 } else { 0 }) as usize
    }

    /// A member's rank and score.
    pub(super) fn rank(&self, member: &[u8]) -> Option<(usize, f64)> {
        let place = self.find(self.hash(member), member)?;
        Some((self.rank_of(place), self.leaf(place.leaf).score(place.at)))
    }

    /// The first leaf below a child of a node of this level.
    #[inline]
    pub(super) fn leftmost(&self, level: u8, number: u32) -> u32 {
        (0..level).fold(number, |number, _| self.node(number).children[0].number)
    }

    /// Number of members before a bound.
    pub(super) fn count_before(&self, bound: Bound<'_>) -> usize {
        let (mut number, mut before, mut total) = (self.root, 0, self.len as u64);
        if number == NONE {
            return 0;
        }
        loop {
            let node = self.node(number);
            let later = &node.children[1..];
            let at = match bound {
                Bound::Score(score, inclusive) => later.partition_point(|child| {
                    child.bound < score || (inclusive && child.bound == score)
                }),
                Bound::Member(member, inclusive) => later.partition_point(|child| {
                    let first = self.leaf(self.leftmost(node.level, child.number)).member(0);
                    first < member || (inclusive && first == member)
                }),
            };
            before += node.count_before(at, total);
            (number, total) = (node.children[at].number, node.children[at].count);
            if node.level == 0 {
                break;
            }
        }
        let leaf = self.leaf(number);
        let here = match bound {
            Bound::Score(score, inclusive) => leaf.scores_below(score, inclusive),
            Bound::Member(member, inclusive) => {
                leaf.members_before(&|it| it < member || (inclusive && it == member))
            }
        };
        before as usize + here
    }

    /// The place of the member with this rank.
    pub(super) fn select(&self, rank: usize) -> Option<MemberPosition> {
        if rank >= self.len {
            return None;
        }
        let (mut number, mut left, mut total) = (self.root, rank as u64, self.len as u64);
        loop {
            let node = self.node(number);
            let (child, rank) = node.select(left, total)?;
            (number, left, total) = (child.number, rank, child.count);
            if node.level == 0 {
                return Some(MemberPosition {
                    leaf: number,
                    at: left as usize,
                });
            }
        }
    }

    /// The leaf for (score, member). The tree must not be empty.
    #[inline]
    pub(super) fn leaf_for(&self, score: f64, member: &[u8]) -> u32 {
        let mut number = self.root;
        loop {
            let node = self.node(number);
            let later = &node.children[1..];
            if node.level == 0 && self.is_worth_prefetching() {
                // Without this, each step of the search would wait for its own line.
                prefetch_lines(later.as_ptr(), size_of_val(later));
            }
            let mut at = later.partition_point(|child| child.bound < score);
            if later.get(at).is_some_and(|child| child.bound == score) {
                let tied = later[at..].partition_point(|child| child.bound == score);
                at += later[at..at + tied].partition_point(|child| {
                    let leaf = self.leaf(self.leftmost(node.level, child.number));
                    leaf.compare(0, score, member).is_le()
                });
            }
            number = node.children[at].number;
            if node.level == 0 {
                return number;
            }
        }
    }

    /// The next leaf, or the previous one if `back`.
    pub(super) fn neighbour(&self, leaf: u32, back: bool) -> Option<u32> {
        let Slot { parent, about, .. } = self.leaves.get(leaf as usize);
        let (mut child, mut parent, mut about) = (leaf, *parent, *about);
        while parent != NONE {
            let node = self.node(parent);
            let at = node.find_about(child, about);
            let next = if back {
                at.checked_sub(1)
            } else {
                Some(at + 1)
            };
            if let Some(next) = next.and_then(|at| node.children.get(at)) {
                let mut number = next.number;
                for _ in 0..node.level {
                    let children = &self.node(number).children;
                    number = children[if back { children.len() - 1 } else { 0 }].number;
                }
                return Some(number);
            }
            (child, parent, about) = (parent, node.parent, node.about);
        }
        None
    }

    /// Up to `count` members, starting at `rank`, in ascending order, or descending if `back`.
    pub(super) fn range(&self, rank: usize, count: usize, back: bool) -> Iter<'_> {
        let mut iter = Iter {
            tree: self,
            pairs: Pairs::default(),
            number: NONE,
            at: 0,
            left: 0,
            back,
        };
        if count > 0
            && let Some(place) = self.select(rank)
        {
            iter.left = count.min(if back { rank + 1 } else { self.len - rank });
            iter.enter(place.leaf, Some(place.at));
        }
        iter
    }

    /// Calls `emit` with `count` members from `cursor` on, in hash order, and returns the next cursor: 0 at the end.
    /// There are fewer at the end, and more if others share the last one's cursor position. Every member that exists throughout the
    /// scan is emitted at least once, whatever is added and removed meanwhile.
    pub(super) fn scan(&self, cursor: u64, count: usize, mut emit: impl FnMut(&[u8], f64)) -> u64 {
        const SHIFT: u32 = 32 - crate::hashtable::CURSOR_BITS;
        let mut from = (cursor as u32) << SHIFT;
        let (mut left, mut last) = (count.max(1), None);
        loop {
            let (entries, end) = self.index.run(from);
            let mut previous = None;
            for (hash, number) in entries {
                if left == 0 && last != Some(hash >> SHIFT) {
                    return u64::from(hash >> SHIFT);
                }
                if previous.replace((hash, number)) == Some((hash, number)) {
                    continue; // its members were given all at once
                }
                let leaf = self.leaf(number);
                for at in leaf.tagged(Hash(hash).tag()) {
                    let (score, member) = leaf.pair(at);
                    if self.hash(member) == Hash(hash) {
                        emit(member, score);
                        left = left.saturating_sub(1);
                    }
                }
                last = Some(hash >> SHIFT);
            }
            match end {
                None => return 0,
                Some(end) if left == 0 && last != Some(end >> SHIFT) => {
                    return u64::from(end >> SHIFT);
                }
                Some(end) => from = end,
            }
        }
    }

    /// Empties the tree and frees about `budget` leaves; returns whether everything is freed.
    pub(super) fn free_step(&mut self, budget: usize) -> bool {
        let mut budget = budget.max(1);
        (self.len, self.memory, self.root) = (0, 0, NONE);
        (self.free_leaf, self.free_node) = (NONE, NONE);
        self.leaves.free_step(&mut budget)
            && self.nodes.free_step(&mut budget)
            && self.index.free_step(&mut budget)
    }

    /// Checks the consistency; O(n).
    pub(super) fn invariants(&self) {
        let mut memory = 0;
        let (mut leaves, mut nodes) = (0, 0);
        let mut previous: Option<(f64, Vec<u8>)> = None;
        let mut count = 0;
        let mut stack = Vec::new();
        if self.root != NONE {
            assert!(self.len > 0 && self.node(self.root).parent == NONE);
            stack.push(self.root);
        }
        assert_eq!(self.root == NONE, self.len == 0);
        // Children are pushed in reverse, so that nodes are visited in order.
        while let Some(number) = stack.pop() {
            let node = self.node(number);
            nodes += 1;
            memory += node.memory_bytes();
            assert!(!node.children.is_empty() && node.children.len() <= FANOUT);
            for (i, child) in node.children.iter().enumerate() {
                let first = self.leaf(self.leftmost(node.level, child.number));
                assert!(i == 0 || child.bound <= first.score(0));
                if node.level > 0 {
                    let below = self.node(child.number);
                    assert_eq!((below.parent, below.level + 1), (number, node.level));
                    let sum: u64 = below.children.iter().map(|child| child.count).sum();
                    assert_eq!(child.count, sum);
                    continue;
                }
                assert_eq!(self.leaves.get(child.number as usize).parent, number);
                let leaf = self.leaf(child.number);
                leaves += 1;
                memory += leaf.memory_bytes();
                leaf.invariants(|member| self.hash(member).tag());
                assert!(leaf.count() > 0 && child.count == leaf.count() as u64);
                for at in 0..leaf.count() {
                    let (score, member) = leaf.pair(at);
                    let place = MemberPosition {
                        leaf: child.number,
                        at,
                    };
                    assert_eq!(self.find(self.hash(member), member), Some(place));
                    assert_eq!(self.rank_of(place), count);
                    assert!(at > 0 || self.select(count) == Some(place));
                    if let Some((before, name)) = &previous {
                        assert!(order((*before, name), (score, member)).is_lt());
                        assert!(i == 0 || at > 0 || *before <= child.bound);
                    }
                    previous = Some((score, member.to_vec()));
                    count += 1;
                }
            }
            if node.level > 0 {
                stack.extend(node.children.iter().rev().map(|child| child.number));
            }
        }
        assert_eq!((self.len, self.index.len()), (count, count));
        assert_eq!(self.memory, memory);
        let mut free = self.free_leaf;
        while free != NONE {
            leaves += 1;
            free = self.leaves.get(free as usize).parent;
        }
        let mut free = self.free_node;
        while free != NONE {
            nodes += 1;
            free = self.node(free).parent;
        }
        assert_eq!((self.leaves.len(), self.nodes.len()), (leaves, nodes));
        self.index.invariants();
        self.leaves.invariants();
        self.nodes.invariants();
    }
}

/// Iterates over the members and scores of a tree.
#[derive(Clone)]
pub struct Iter<'a> {
    tree: &'a Tree,
    /// The current leaf, and its number.
    pairs: Pairs<'a>,
    number: u32,
    /// The index of the next member; out of range at the end of the leaf.
    at: usize,
    left: usize,
    back: bool,
}

impl<'a> Iterator for Iter<'a> {
    type Item = (&'a [u8], f64);

    #[inline(always)]
    fn next(&mut self) -> Option<Self::Item> {
        self.left = self.left.checked_sub(1)?;
        if self.at >= self.pairs.len() {
            self.next_leaf();
        }
        let (score, member) = self.pairs.get(self.at)?;
        self.at = self.at.wrapping_add_signed(if self.back { -1 } else { 1 });
        Some((member, score))
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        (self.left, Some(self.left))
    }
}

impl ExactSizeIterator for Iter<'_> {}

impl Iter<'_> {
    /// Moves to an index in a leaf, by default to its nearer end. Prefetches the leaf after it, if that is needed.
    fn enter(&mut self, number: u32, at: Option<usize>) {
        (self.number, self.pairs) = (number, self.tree.leaf(number).pairs());
        let count = self.pairs.len();
        self.at = at.unwrap_or(if self.back { count - 1 } else { 0 });
        let here = if self.back {
            self.at + 1
        } else {
            count - self.at
        };
        if self.left > here {
            let after = self.tree.neighbour(number, self.back);
            after.inspect(|after| self.tree.leaf(*after).prefetch());
        }
    }

    #[cold]
    fn next_leaf(&mut self) {
        if let Some(next) = self.tree.neighbour(self.number, self.back) {
            self.enter(next, None);
        }
    }
}
