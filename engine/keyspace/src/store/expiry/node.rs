//! The B+ tree of the expiry index: an ordered set of numbers that takes its changes in batches.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::{mem, ptr};

use super::BATCH;
use crate::value::hashtable::prefetch_lines;
use crate::value::mover::Mover;

/// A node with this many items is split. It takes eight cache lines.
const WIDTH: usize = 30;
/// A node with fewer items gets some of a neighbour's, or is merged with it.
const ITEMS_MIN: usize = 10;
/// Most items of a merged node, so that it is not soon split again.
const MERGED_MAX: usize = 25;
/// A higher tree would not fit into any memory.
const HEIGHT_MAX: usize = 15;
/// What follows a node's items, so that a search need not know their number.
const PADDING: u128 = u128::MAX;

/// Nodes are prefetched this many changes ahead, not all at once: a processor drops prefetches for which it has no room.
const AHEAD: usize = 3;

/// An item that is to be added or removed.
pub(super) struct Change {
    item: u128,
    /// Which child led to the item on each level when the batch began, from the root on.
    path: [u8; HEIGHT_MAX],
    is_removal: bool,
}

impl Change {
    #[inline]
    pub(crate) fn insertion(item: u128) -> Change {
        Change {
            item,
            path: [0; HEIGHT_MAX],
            is_removal: false,
        }
    }

    #[inline]
    pub(crate) fn removal(item: u128) -> Change {
        Change {
            is_removal: true,
            ..Change::insertion(item)
        }
    }
}

/// A leaf, or a node above others. All leaves are at the same depth.
#[repr(C)]
pub(super) struct Node {
    len: usize,
    /// Empty in a leaf.
    #[expect(clippy::vec_box, reason = "children shift at each split")]
    children: Vec<Box<Node>>,
    /// In ascending order: a leaf's members, or for each child the least number that belongs to it. Then [`PADDING`].
    items: [u128; WIDTH],
}

const _: () = assert!(size_of::<Node>() == 512);

impl Node {
    pub(crate) fn empty() -> Box<Node> {
        Box::new(Node {
            len: 0,
            children: Vec::new(),
            items: [PADDING; WIDTH],
        })
    }

    #[inline]
    fn is_leaf(&self) -> bool {
        self.children.is_empty()
    }

    #[inline]
    fn items(&self) -> &[u128] {
        &self.items[..self.len]
    }

    /// The number of items below `item`. It adds up comparisons, since no branch of a search could be predicted.
    #[inline(always)]
    fn count_below(&self, item: u128) -> usize {
        let below = |at: usize| usize::from(self.items[at] < item);
        let at = 8 * (below(7) + below(15) + below(23));
        let at = at + 2 * (below(at + 1) + below(at + 3) + below(at + 5));
        at + below(at)
    }

    /// The index of the child to which an item belongs.
    #[inline(always)]
    fn child_for(&self, item: u128) -> usize {
        self.count_below(item.saturating_add(1)) - 1
    }

    #[inline]
    fn insert_item(&mut self, at: usize, item: u128) {
        self.items.copy_within(at..self.len, at + 1);
        self.items[at] = item;
        self.len += 1;
    }

    #[inline]
    fn remove_item(&mut self, at: usize) {
        self.items.copy_within(at + 1..=self.len, at);
        self.len -= 1;
    }

    /// Makes one to [`BATCH`] changes, in their order, in the tree of this root.
    pub(crate) fn apply_all(self: &mut Box<Node>, changes: &mut [Change]) {
        let mut leaves = [&**self; BATCH + AHEAD];
        let height = find_leaves(&mut leaves, changes);
        let leaves = leaves.map(ptr::from_ref);
        leaves[..AHEAD].iter().for_each(|&leaf| prefetch(leaf));
        for (change, &later) in changes.iter().zip(&leaves[AHEAD..]) {
            prefetch(later);
            let leaf = self.leaf_at(&change.path[..height]);
            if !leaf.is_some_and(|leaf| leaf.try_apply(change)) {
                self.apply_at_root(change);
            }
        }
    }

    /// The leaf at the end of a path, which earlier changes of the batch may have outdated.
    #[inline(always)]
    fn leaf_at(&mut self, path: &[u8]) -> Option<&mut Node> {
        let mut node = self;
        for &at in path {
            node = node.children.get_mut(usize::from(at))?;
        }
        node.is_leaf().then_some(node)
    }

    /// Makes a change in this leaf, if its members show that it is the right one, and no other node has to change.
    #[inline(always)]
    fn try_apply(&mut self, change: &Change) -> bool {
        let at = self.count_below(change.item);
        let is_member = self.items[at] == change.item;
        match (at < self.len, change.is_removal) {
            (true, true) if is_member && self.len > ITEMS_MIN => self.remove_item(at),
            (true, false) if !is_member && at > 0 && self.len + 1 < WIDTH => {
                self.insert_item(at, change.item);
            }
            _ => return false,
        }
        true
    }

    fn apply_at_root(self: &mut Box<Node>, change: &Change) {
        self.apply(change);
        if self.len == WIDTH {
            let old = mem::replace(self, Node::empty());
            self.insert_item(0, 0);
            self.children.push(old);
            self.split_child(0);
        } else if self.children.len() == 1 {
            *self = self.children.remove(0);
        }
    }

    /// Makes a change below this node, whose own size is left to the caller.
    fn apply(&mut self, change: &Change) {
        if self.is_leaf() {
            let at = self.count_below(change.item);
            let is_member = self.items().get(at) == Some(&change.item);
            return match (is_member, change.is_removal) {
                (false, false) => self.insert_item(at, change.item),
                (true, true) => self.remove_item(at),
                // Two keys have the same time and hash.
                (true, false) | (false, true) => {}
            };
        }
        let at = self.child_for(change.item);
        let child = &mut self.children[at];
        child.apply(change);
        match child.len {
            ..ITEMS_MIN => self.balance_children(at.saturating_sub(1)),
            WIDTH => self.split_child(at),
            _ => {}
        }
    }

    #[inline(never)]
    fn split_child(&mut self, at: usize) {
        let (left, mut right) = (&mut self.children[at], Node::empty());
        right.children.reserve_exact(left.children.len());
        left.share(&mut right, WIDTH / 2);
        self.insert_item(at + 1, right.items[0]);
        self.children.insert(at + 1, right);
    }

    /// Merges the child `at` with the next one, or gives each half of their items.
    #[inline(never)]
    fn balance_children(&mut self, at: usize) {
        let [left, right, ..] = &mut self.children[at..] else {
            unreachable!("a node has two children or more");
        };
        let total = left.len + right.len;
        if total <= MERGED_MAX {
            left.share(right, total);
            self.remove_item(at + 1);
            self.children.remove(at + 1);
        } else {
            left.share(right, total / 2);
            self.items[at + 1] = right.items[0];
        }
    }

    /// Moves items to or from the next node, so that this one has `len`.
    fn share(&mut self, right: &mut Node, len: usize) {
        if !self.is_leaf() {
            match len.checked_sub(self.len) {
                Some(missing) => self.children.extend(right.children.drain(..missing)),
                None => _ = right.children.splice(..0, self.children.drain(len..)),
            }
        }
        let mut all = [PADDING; 2 * WIDTH];
        all[..WIDTH].copy_from_slice(&self.items);
        all[self.len..][..WIDTH].copy_from_slice(&right.items);
        (self.len, right.len) = (len, self.len + right.len - len);
        right.items.copy_from_slice(&all[len..][..WIDTH]);
        self.items[..len].copy_from_slice(&all[..len]);
        self.items[len..].fill(PADDING);
    }

    /// The least member.
    pub(crate) fn first(&self) -> Option<u128> {
        match self.children.first() {
            Some(child) => child.first(),
            None => self.items().first().copied(),
        }
    }

    /// The members from `from` on in the leaf to which it belongs. If there is a later leaf, `next_leaf` is set to
    /// where that begins.
    pub(crate) fn rest_of_leaf(&self, from: u128, next_leaf: &mut Option<u128>) -> &[u128] {
        if self.is_leaf() {
            return &self.items()[self.count_below(from)..];
        }
        let at = self.child_for(from);
        *next_leaf = self.items().get(at + 1).copied().or(*next_leaf);
        self.children[at].rest_of_leaf(from, next_leaf)
    }

    /// Moves the leaf for `from`, and the nodes that begin with it; returns where the next leaf begins.
    #[expect(clippy::drain_collect, reason = "the new block is the purpose")]
    pub(crate) fn defrag(self: &mut Box<Node>, from: u128, mover: &mut Mover<'_>) -> Option<u128> {
        if self.is_leaf() || from == self.items[0] {
            if mover.wants(&self.children[..]) {
                self.children = self.children.drain(..).collect();
            }
            if mover.wants::<Node>(self) {
                let children = mem::take(&mut self.children);
                let moved = Box::new(Node { children, ..**self });
                drop(mem::replace(self, moved));
            }
        }
        let at = (!self.is_leaf()).then(|| self.child_for(from))?;
        let next = self.children[at].defrag(from, mover);
        next.or(self.items().get(at + 1).copied())
    }

    /// Frees members of a discarded tree, one for each unit of `budget`. Returns whether none is left.
    pub(crate) fn free_some(&mut self, budget: &mut usize) -> bool {
        while let Some(last) = self.children.last_mut() {
            if !last.free_some(budget) {
                return false;
            }
            self.children.pop();
            self.len -= 1;
        }
        let count = self.len.min(*budget);
        self.len -= count;
        *budget -= count;
        self.len == 0
    }

    /// Checks the tree of this root; returns its height.
    pub(crate) fn invariants(&self) -> usize {
        assert!(self.items().is_sorted_by(|a, b| a < b), "items ascend");
        assert!(self.len < WIDTH, "a full node is split");
        assert!(self.items[self.len..].iter().all(|&item| item == PADDING));
        let Some(height) = self.children.first().map(|first| first.invariants()) else {
            return 0;
        };
        assert!(self.children.len() == self.len && self.len > 1);
        for (at, child) in self.children.iter().enumerate() {
            assert!(child.len >= ITEMS_MIN, "a node is filled");
            assert!(child.items().iter().all(|&item| self.child_for(item) == at));
            assert!(child.is_leaf() || child.items[0] == self.items[at]);
            assert!(at == 0 || child.invariants() == height, "leaves are level");
        }
        height + 1
    }
}

/// Goes down from the root in `nodes` for all changes together, so that their cache misses overlap. Notes their paths,
/// and returns the length of these.
#[inline(always)]
fn find_leaves(nodes: &mut [&Node; BATCH + AHEAD], changes: &mut [Change]) -> usize {
    let mut depth = 0;
    while !nodes[0].is_leaf() {
        for (i, change) in changes.iter_mut().enumerate() {
            // The first levels are few nodes, and in the cache.
            if depth > 1 {
                prefetch(nodes[i + AHEAD]);
            }
            let at = nodes[i].child_for(change.item);
            change.path[depth] = at as u8;
            prefetch_lines(nodes[i].children.as_ptr().wrapping_add(at), 0);
        }
        for (node, change) in nodes.iter_mut().zip(&*changes) {
            *node = &node.children[usize::from(change.path[depth])];
        }
        depth += 1;
    }
    depth
}

#[inline(always)]
fn prefetch(node: *const Node) {
    // (A node begins with a cache line.)
    prefetch_lines(node, size_of::<Node>() - 64);
}
