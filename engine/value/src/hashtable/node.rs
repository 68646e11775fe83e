//! Inner nodes of the hash table: they map ranges of hashes to leaves.
//!
//! A node covers the hashes that start with certain `base` bits. The next six bits select one of 64 slots. A child
//! occupies an aligned range of slots whose length is a power of two. `starts` marks the first slot of each child; a
//! table gives the child's index for each slot. As in a B-tree, all leaves have the same depth, and the tree grows at
//! the root. If a child with only one slot must split, its node splits first, by its parent's next bit, so that each
//! half resolves one more hash bit.

use super::super::interleave::{EVEN, gather, spread};
use super::leaf::Leaf;
use crate::copy_on_write::make_mut;
use crate::mover::Mover;
use alloc::rc::Rc;
use alloc::vec::Vec;

const RC_HEADER: usize = 16;
/// Number of hash bits that select a slot.
const SLOT_BITS: u32 = 6;
const SLOTS: u32 = 1 << SLOT_BITS;
/// Two sibling nodes with at most this many children in total are merged.
const MERGE_CHILDREN: usize = 16;

/// An inner node of a hash table, which maps ranges of hashes to its children.
#[derive(Clone)]
pub(super) struct Node {
    starts: Starts,
    /// Number of leading hash bits that all entries below have in common.
    base: u32,
    children: Children,
}

/// The first slots of the children.
#[derive(Clone)]
struct Starts {
    /// A set bit marks the first slot of a child.
    bits: u64,
    /// The child's index for each slot. This is faster than counting bits in `bits`, since baseline x86-64 has no
    /// instruction for that.
    children: [u8; SLOTS as usize],
}

impl Starts {
    fn of(bits: u64) -> Starts {
        let mut children = [0; SLOTS as usize];
        let mut before = 0;
        for (slot, child) in children.iter_mut().enumerate() {
            before += (bits >> slot & 1) as u8;
            *child = before - 1;
        }
        Starts { bits, children }
    }
}

#[derive(Clone)]
pub(super) enum Children {
    Leaves(Vec<Child<Leaf>>),
    Nodes(Vec<Child<Rc<Node>>>),
}

#[derive(Clone)]
pub(super) struct Child<T> {
    pub(super) to: T,
    /// Number of entries below.
    pub(super) entries: usize,
}

/// The slots of one child.
#[derive(Clone, Copy)]
struct Span {
    index: usize,
    start: u32,
    slots: u32,
}

/// A range of hashes with a common prefix: the smallest hash and the prefix's length in bits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Range {
    pub(super) first: u64,
    pub(super) bits: u32,
}

impl Range {
    pub(super) const ALL: Range = Range { first: 0, bits: 0 };

    /// The smallest hash above the range, if any.
    pub(super) fn end(self) -> Option<u64> {
        match self.bits {
            0 => None,
            bits => self.first.checked_add(1 << (64 - bits)),
        }
    }

    pub(super) fn contains(self, hash: u64) -> bool {
        self.bits == 0 || (hash ^ self.first) >> (64 - self.bits) == 0
    }
}

/// A leaf and its position in the tree.
pub(super) struct LocatedLeaf<'a> {
    pub(super) leaf: &'a Leaf,
    pub(super) range: Range,
}

impl Node {
    /// Moves the leaves of the lowest node that has entry `from`; returns the entry after them.
    pub(super) fn defrag(&mut self, from: usize, mover: &mut Mover<'_>) -> Option<usize> {
        let nodes = match &mut self.children {
            Children::Nodes(nodes) => nodes,
            Children::Leaves(leaves) => {
                leaves.iter_mut().for_each(|leaf| leaf.to.defrag(mover));
                return Some(leaves.iter().map(|leaf| leaf.entries).sum());
            }
        };
        let mut before = 0;
        for child in nodes {
            if from < before + child.entries {
                let own = Rc::get_mut(&mut child.to);
                let next = own.and_then(|node| node.defrag(from - before, mover));
                return Some(before + next.unwrap_or(child.entries));
            }
            before += child.entries;
        }
        None
    }

    /// A tree with a single leaf.
    pub(super) fn of_leaf(leaf: Leaf) -> Node {
        let entries = leaf.count();
        Node {
            starts: Starts::of(1),
            base: 0,
            children: Children::Leaves(alloc::vec![Child { to: leaf, entries }]),
        }
    }

    #[inline]
    fn slot(&self, hash: u64) -> u32 {
        (hash << self.base >> (64 - SLOT_BITS)) as u32
    }

    /// Index of the child for this hash.
    #[inline]
    pub(super) fn index(&self, hash: u64) -> usize {
        self.starts.children[self.slot(hash) as usize].into()
    }

    fn span(&self, hash: u64) -> Span {
        let slot = self.slot(hash);
        let up_to = self.starts.bits & (u64::MAX >> (SLOTS - 1 - slot));
        let start = SLOTS - 1 - up_to.leading_zeros();
        let after = self.starts.bits.checked_shr(start + 1).unwrap_or(0);
        let slots = if after == 0 {
            SLOTS - start
        } else {
            after.trailing_zeros() + 1
        };
        Span {
            index: self.index(hash),
            start,
            slots,
        }
    }

    /// Number of leading hash bits that a child's entries have in common.
    fn bits(&self, span: Span) -> u32 {
        self.base + SLOT_BITS - span.slots.trailing_zeros()
    }

    /// The range of hashes of the child for `hash`.
    fn range(&self, hash: u64) -> Range {
        let bits = self.bits(self.span(hash));
        let first = if bits == 0 {
            0
        } else {
            hash & (u64::MAX << (64 - bits))
        };
        Range { first, bits }
    }

    /// The leaf for this hash.
    #[inline]
    pub(super) fn leaf(&self, hash: u64) -> &Leaf {
        let mut node = self;
        loop {
            let index = node.index(hash);
            match &node.children {
                Children::Leaves(children) => return &children[index].to,
                Children::Nodes(children) => node = &children[index].to,
            }
        }
    }

    /// The leaf for this hash, and its range of hashes.
    pub(super) fn locate(&self, hash: u64) -> LocatedLeaf<'_> {
        let mut node = self;
        loop {
            let index = node.index(hash);
            match &node.children {
                Children::Leaves(children) => {
                    return LocatedLeaf {
                        leaf: &children[index].to,
                        range: node.range(hash),
                    };
                }
                Children::Nodes(children) => node = &children[index].to,
            }
        }
    }

    /// Mutable access to the leaf for this hash, which will get `more` entries; the counts above are updated. Nodes
    /// shared with a snapshot are copied.
    #[inline]
    pub(super) fn leaf_mut(&mut self, hash: u64, more: usize) -> &mut Leaf {
        let mut node = self;
        loop {
            let index = node.index(hash);
            match &mut node.children {
                Children::Leaves(children) => {
                    let child = &mut children[index];
                    child.entries += more;
                    return &mut child.to;
                }
                Children::Nodes(children) => {
                    let child = &mut children[index];
                    child.entries += more;
                    node = make_mut(&mut child.to);
                }
            }
        }
    }

    /// The leaf with the `n`-th entry in iteration order, and the entry's index in it.
    pub(super) fn nth(&self, mut n: usize) -> Option<(&Leaf, usize)> {
        fn pick<T>(children: &[Child<T>], n: &mut usize) -> Option<usize> {
            for (i, child) in children.iter().enumerate() {
                match n.checked_sub(child.entries) {
                    Some(rest) => *n = rest,
                    None => return Some(i),
                }
            }
            None
        }
        let mut node = self;
        loop {
            match &node.children {
                Children::Leaves(children) => {
                    return pick(children, &mut n).map(|i| (&children[i].to, n));
                }
                Children::Nodes(children) => node = &children[pick(children, &mut n)?].to,
            }
        }
    }

    /// The hash bits that select child number `index`, below this node's base.
    pub(super) fn first_hash(&self, index: usize) -> u64 {
        let mut starts = self.starts.bits;
        for _ in 0..index {
            starts &= starts - 1;
        }
        u64::from(starts.trailing_zeros()) << (64 - SLOT_BITS) >> self.base
    }

    pub(super) fn children(&self) -> &Children {
        &self.children
    }

    /// Memory of this node's allocations, without its children.
    pub(super) fn memory_bytes(&self) -> usize {
        let (child, count) = match &self.children {
            Children::Leaves(children) => (size_of::<Child<Leaf>>(), children.len()),
            Children::Nodes(children) => (size_of::<Child<Rc<Node>>>(), children.len()),
        };
        // Depends only on the number of children, so copying a node does not change the accounted memory.
        RC_HEADER + size_of::<Node>() + room(count) * child
    }

    /// Splits the leaf for `hash` by the first bit that its range does not have in common, and parent nodes where
    /// necessary. `hash_of` computes a field's hash.
    ///
    /// If this node split, it is the first half, and the second one is returned for the parent to insert. Updates
    /// `memory`, except for a new root.
    pub(super) fn split_leaf(
        &mut self,
        hash: u64,
        hash_of: &impl Fn(&[u8]) -> u64,
        memory: &mut usize,
    ) -> Option<Node> {
        let mut span = self.span(hash);
        let below = match &mut self.children {
            Children::Leaves(_) => None,
            Children::Nodes(children) => {
                let half =
                    make_mut(&mut children[span.index].to).split_leaf(hash, hash_of, memory)?;
                children[span.index].entries -= half.entries();
                Some(half)
            }
        };
        let before = self.memory_bytes();
        let mut second = None;
        if span.slots == 1 {
            second = Some(self.halve());
        }
        let node = match &mut second {
            Some(second) if !self.range_contains_in_first_half(hash) => second,
            _ => &mut *self,
        };
        span = node.span(hash);
        match (&mut node.children, below) {
            (Children::Nodes(children), Some(half)) => {
                let child = Child {
                    entries: half.entries(),
                    to: Rc::new(half),
                };
                insert_child(children, span.index + 1, child);
            }
            (Children::Leaves(children), _) => {
                let child = &mut children[span.index];
                let depth = node.base + SLOT_BITS - span.slots.trailing_zeros();
                let (left, right) = child.to.split(depth, hash_of);
                *memory =
                    *memory - child.to.memory_bytes() + left.memory_bytes() + right.memory_bytes();
                *child = Child {
                    entries: left.count(),
                    to: left,
                };
                let child = Child {
                    entries: right.count(),
                    to: right,
                };
                insert_child(children, span.index + 1, child);
            }
            (Children::Nodes(_), None) => unreachable!("a node of nodes splits for a node"),
        }
        node.starts = Starts::of(node.starts.bits | 1 << (span.start + span.slots / 2));
        *memory =
            *memory - before + self.memory_bytes() + second.as_ref().map_or(0, Node::memory_bytes);
        second
    }

    /// After [`halve`](Self::halve): whether `hash` belongs to this half.
    fn range_contains_in_first_half(&self, hash: u64) -> bool {
        // The bit that all hashes in a half now have in common.
        hash >> (64 - self.base) & 1 == 0
    }

    /// Splits this node by the first bit of its slots; returns the second half.
    fn halve(&mut self) -> Node {
        let (low, high) = (self.starts.bits as u32, (self.starts.bits >> 32) as u32);
        let children = match &mut self.children {
            Children::Leaves(children) => {
                Children::Leaves(children.split_off(low.count_ones() as usize))
            }
            Children::Nodes(children) => {
                Children::Nodes(children.split_off(low.count_ones() as usize))
            }
        };
        match &mut self.children {
            Children::Leaves(children) => children.shrink_to(room(children.len())),
            Children::Nodes(children) => children.shrink_to(room(children.len())),
        }
        self.base += 1;
        self.starts = Starts::of(spread(low));
        Node {
            starts: Starts::of(spread(high)),
            base: self.base,
            children,
        }
    }

    fn entries(&self) -> usize {
        match &self.children {
            Children::Leaves(children) => children.iter().map(|child| child.entries).sum(),
            Children::Nodes(children) => children.iter().map(|child| child.entries).sum(),
        }
    }

    /// A new root above the two halves of the old one.
    pub(super) fn of_halves(first: Node, second: Node) -> Node {
        let child = |node: Node| Child {
            entries: node.entries(),
            to: Rc::new(node),
        };
        Node {
            starts: Starts::of(1 | 1 << (SLOTS / 2)),
            base: 0,
            children: Children::Nodes(alloc::vec![child(first), child(second)]),
        }
    }

    /// Removes the entry of a field, which must exist, and merges small leaves and nodes.
    pub(super) fn remove(&mut self, hash: u64, tag: u8, field: &[u8], memory: &mut usize) {
        let index = self.index(hash);
        match &mut self.children {
            Children::Leaves(children) => {
                let child = &mut children[index];
                if let Some(place) = child.to.find(tag, field) {
                    *memory -= child.to.memory_bytes();
                    child.to.remove(&place);
                    *memory += child.to.memory_bytes();
                    child.entries -= 1;
                }
            }
            Children::Nodes(children) => {
                children[index].entries -= 1;
                make_mut(&mut children[index].to).remove(hash, tag, field, memory);
            }
        }
        while self.merge_child(hash, memory) {}
    }

    /// Merges the child for `hash` with its sibling if both are small.
    fn merge_child(&mut self, hash: u64, memory: &mut usize) -> bool {
        let span = self.span(hash);
        let buddy_start = span.start ^ span.slots;
        if span.slots == SLOTS || self.starts.bits >> buddy_start & 1 == 0 {
            return false;
        }
        let buddy_hash = hash ^ (1 << (64 - self.bits(span)));
        if self.span(buddy_hash).slots != span.slots {
            return false;
        }
        let before = self.memory_bytes();
        let (first, second) = if span.start < buddy_start {
            (span.index, span.index + 1)
        } else {
            (span.index - 1, span.index)
        };
        match &mut self.children {
            Children::Leaves(children) => {
                let Some(both) = children[first].to.merged(&children[second].to) else {
                    return false;
                };
                *memory += both.memory_bytes();
                *memory -= children[first].to.memory_bytes() + children[second].to.memory_bytes();
                children[first] = Child {
                    entries: both.count(),
                    to: both,
                };
                children.remove(second);
                children.shrink_to(room(children.len()));
            }
            Children::Nodes(children) => {
                let Some(both) = children[first].to.merged(&children[second].to) else {
                    return false;
                };
                *memory += both.memory_bytes();
                *memory -= children[first].to.memory_bytes() + children[second].to.memory_bytes();
                children[first] = Child {
                    entries: children[first].entries + children[second].entries,
                    to: Rc::new(both),
                };
                children.remove(second);
                children.shrink_to(room(children.len()));
            }
        }
        self.starts = Starts::of(self.starts.bits & !(1 << span.start.max(buddy_start)));
        *memory = *memory - before + self.memory_bytes();
        true
    }

    /// Merges two halves (the reverse of [`halve`](Self::halve)) if both are small and no child depends on the hash bit
    /// that the merged node cannot resolve.
    fn merged(&self, other: &Node) -> Option<Node> {
        if (self.starts.bits | other.starts.bits) & !EVEN != 0 {
            return None;
        }
        fn joined<T: Clone>(a: &[Child<T>], b: &[Child<T>]) -> Option<Vec<Child<T>>> {
            (a.len() + b.len() <= MERGE_CHILDREN).then(|| {
                let mut children = Vec::with_capacity(room(a.len() + b.len()));
                children.extend(a.iter().chain(b).cloned());
                children
            })
        }
        let children = match (&self.children, &other.children) {
            (Children::Leaves(a), Children::Leaves(b)) => Children::Leaves(joined(a, b)?),
            (Children::Nodes(a), Children::Nodes(b)) => Children::Nodes(joined(a, b)?),
            _ => return None,
        };
        let (first, second) = (gather(self.starts.bits), gather(other.starts.bits));
        Some(Node {
            starts: Starts::of(u64::from(first) | u64::from(second) << 32),
            base: self.base - 1,
            children,
        })
    }

    /// The only child, if it is a node; it can then replace this one.
    pub(super) fn only_node(&self) -> Option<&Rc<Node>> {
        match &self.children {
            Children::Nodes(children) if children.len() == 1 => Some(&children[0].to),
            _ => None,
        }
    }

    /// Frees up to `budget` leaves from the end, after which the tree is no longer a valid map. Returns whether this
    /// node is empty. Shared data is left to its other owners.
    pub(super) fn free_step(node: &mut Rc<Node>, budget: &mut usize) -> bool {
        let Some(node) = Rc::get_mut(node) else {
            return true;
        };
        match &mut node.children {
            Children::Leaves(children) => {
                let keep = children.len().saturating_sub(*budget);
                *budget -= children.len() - keep;
                children.truncate(keep);
                keep == 0
            }
            Children::Nodes(children) => {
                while let Some(child) = children.last_mut() {
                    if *budget == 0 || !Node::free_step(&mut child.to, budget) {
                        return false;
                    }
                    children.pop();
                }
                true
            }
        }
    }

    /// Checks the consistency; returns (entries, memory, height).
    pub(super) fn invariants(
        &self,
        range: Range,
        hash_of: &impl Fn(&[u8]) -> u64,
    ) -> (usize, usize, usize) {
        assert_eq!(self.base, range.bits);
        assert_eq!(self.starts.bits & 1, 1);
        let count = match &self.children {
            Children::Leaves(children) => children.len(),
            Children::Nodes(children) => children.len(),
        };
        assert_eq!(self.starts.bits.count_ones() as usize, count);
        let (mut entries, mut memory, mut height) = (0, self.memory_bytes(), 0);
        let mut slot = 0;
        for index in 0..count {
            let first = range.first | (u64::from(slot) << (64 - SLOT_BITS) >> self.base);
            let span = self.span(first);
            assert_eq!((span.index, span.start), (index, slot));
            assert!(span.slots.is_power_of_two() && slot.is_multiple_of(span.slots));
            slot += span.slots;
            let child_range = self.range(first);
            assert_eq!(child_range.first, first);
            match &self.children {
                Children::Leaves(children) => {
                    let leaf = &children[index].to;
                    assert_eq!(leaf.count(), children[index].entries);
                    leaf.invariants(hash_of);
                    for place in leaf.iter() {
                        assert!(child_range.contains(hash_of(leaf.pair(&place).0)));
                    }
                    entries += leaf.count();
                    memory += leaf.memory_bytes();
                }
                Children::Nodes(children) => {
                    let below = children[index].to.invariants(child_range, hash_of);
                    assert_eq!(children[index].entries, below.0);
                    assert!(index == 0 || height == below.2 + 1);
                    entries += below.0;
                    memory += below.1;
                    height = below.2 + 1;
                }
            }
        }
        assert_eq!(slot, SLOTS);
        (entries, memory, height)
    }
}

/// Capacity to allocate for this many children.
fn room(children: usize) -> usize {
    children.next_multiple_of(4)
}

fn insert_child<T>(children: &mut Vec<Child<T>>, at: usize, child: Child<T>) {
    if children.len() == children.capacity() {
        children.reserve_exact(room(children.len() + 1) - children.len());
    }
    children.insert(at, child);
}
