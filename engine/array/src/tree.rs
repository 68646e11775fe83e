//! A B+ tree from indexes to values. Its nodes are reference-counted and have exactly the size of their content, so a
//! clone shares them all, a write copies one path, and holes take no memory.

use alloc::rc::Rc;
use alloc::vec;
use alloc::vec::Vec;
use core::iter::{empty, once, successors};
use core::mem::take;

use reprise_base::data_type::Mover;
use reprise_value::size_class::size_class;

use crate::leaf::{Element, Elements, HEADER_MAX, Packer, spliced};

/// A lookup scans a leaf, and a write copies it. A longer value has a leaf of its own.
const LEAF_BYTES: usize = 1024;
const LEAF_ELEMENTS: usize = 64;
const BRANCH_CHILDREN: usize = 32;

/// The reference counts before a node's content.
const RC_BYTES: usize = 16;

/// A node with the sums of all below it. Only a root is empty.
#[derive(Clone, Debug, Default)]
pub(crate) struct Tree {
    /// The lowest index, and the highest.
    first: u64,
    last: u64,
    /// Elements.
    pub count: usize,
    /// Heap memory.
    pub bytes: usize,
    /// Allocations.
    pub nodes: usize,
    node: Node,
}

#[derive(Clone, Debug, Default)]
enum Node {
    #[default]
    Empty,
    Leaf(Rc<[u8]>),
    Branch(Rc<[Tree]>),
}

/// A leaf, and the lowest indexes in it and in the next one.
#[derive(Clone, Copy)]
struct LocatedLeaf<'a> {
    leaf: &'a [u8],
    first: u64,
    next: Option<u64>,
}

impl Tree {
    /// The value at `index`.
    pub(crate) fn get(&self, index: u64) -> Option<&[u8]> {
        let (at, value) = Elements::of(self.find(index).leaf).find(|(at, _)| *at >= index)?;
        (at == index).then_some(value)
    }

    /// The elements from `index` upwards.
    pub(crate) fn upwards(&self, index: u64) -> Upwards<'_> {
        let found = self.find(index);
        let (mut elements, next) = (Elements::of(found.leaf), found.next);
        elements.skip_to(index);
        Upwards {
            tree: self,
            elements,
            next,
        }
    }

    /// The number of elements below `index`, and the index of the last of them.
    pub(crate) fn below(&self, index: u64) -> (usize, Option<u64>) {
        let (mut tree, mut count) = (self, 0);
        while let Node::Branch(children) = &tree.node {
            let at = position(children, index.saturating_sub(1));
            count += children[..at].iter().map(|it| it.count).sum::<usize>();
            tree = &children[at];
        }
        if tree.last < index {
            return (count + tree.count, tree.last());
        }
        let mut elements = Elements::of(tree.leaf_bytes());
        (count + elements.skip_to(index), elements.previous())
    }

    /// The elements from `index` downwards.
    pub(crate) fn downwards(&self, index: u64) -> impl Iterator<Item = Element<'_>> {
        let previous =
            |it: &LocatedLeaf<'_>| (it.first > self.first).then(|| self.find(it.first - 1));
        successors(Some(self.find(index)), previous).flat_map(move |it| {
            let wanted = Elements::of(it.leaf).take_while(|(at, _)| *at <= index);
            Vec::from_iter(wanted).into_iter().rev()
        })
    }

    /// The highest index.
    pub(crate) fn last(&self) -> Option<u64> {
        (self.count > 0).then_some(self.last)
    }

    /// Sets the value at an index.
    pub(crate) fn set(&mut self, (index, value): Element<'_>) {
        self.edit_root(index, |leaf| leaf.set_in_leaf(index, &[value]));
    }

    /// Sets the values at the indexes from `start` on, as many at a time as one leaf takes.
    pub(crate) fn set_all(&mut self, mut start: u64, mut values: &[&[u8]]) {
        while let [first, others @ ..] = values {
            let room = (self.find(start).next).map_or(u64::MAX, |next| next - start);
            let mut bytes = first.len();
            let more = (others
                .iter()
                .take(room.min(LEAF_ELEMENTS as u64) as usize - 1))
            .take_while(|it| {
                bytes += 1 + it.len();
                bytes <= LEAF_BYTES
            });
            let run;
            (run, values) = values.split_at(1 + more.count());
            self.edit_root(start, |leaf| leaf.set_in_leaf(start, run));
            start += run.len() as u64;
        }
    }

    /// Removes the elements from `low` to `high`. Whole subtrees are returned as one, for the caller to free.
    pub(crate) fn remove(&mut self, low: u64, high: u64) -> Tree {
        let mut removed = Vec::new();
        self.remove_into(low, high, &mut removed);
        while let Node::Branch(children) = &self.node
            && let [only] = &children[..]
        {
            *self = only.clone();
        }
        Tree::branch(removed)
    }

    /// Frees about `budget` nodes, and subtracts them from it; returns whether none is left. The tree is not to be read again.
    pub(crate) fn free(&mut self, budget: &mut usize) -> bool {
        if let Node::Branch(children) = &mut self.node
            && let Some(children) = Rc::get_mut(children)
        {
            let mut left = children.iter_mut().filter(|child| child.nodes > 0);
            if !left.all(|child| *budget > 0 && child.free(budget)) {
                return false;
            }
        }
        *budget = budget.saturating_sub(1);
        *self = Tree::default();
        true
    }

    /// Moves the leaves of the lowest branch that has element number `from`, and the branches that begin with it;
    /// returns the number of the element after them.
    pub(crate) fn defrag(&mut self, from: usize, mover: &mut Mover<'_>) -> usize {
        let children = match &mut self.node {
            Node::Empty => return 0,
            Node::Leaf(leaf) => {
                mover.move_slice(leaf);
                return self.count;
            }
            Node::Branch(children) => children,
        };
        if from == 0 && Rc::get_mut(children).is_some() && mover.wants(&children[..]) {
            *children = Rc::from(&children[..]);
        }
        let mut before = 0;
        for child in Rc::get_mut(children).into_iter().flatten() {
            match child.node {
                Node::Branch(_) if from < before + child.count => {
                    return before + child.defrag(from - before, mover);
                }
                Node::Branch(_) => before += child.count,
                _ => _ = child.defrag(0, mover),
            }
        }
        self.count
    }

    /// Panics if it is inconsistent; returns its height.
    pub(crate) fn invariants(&self) -> usize {
        let (expected, height) = match &self.node {
            Node::Empty => (Tree::default(), 0),
            Node::Leaf(leaf) => {
                assert!(self.count == 1 || leaf.len() <= LEAF_BYTES);
                assert!((1..=LEAF_ELEMENTS).contains(&self.count));
                (Tree::packed(Elements::of(leaf)), 1)
            }
            Node::Branch(children) => {
                assert!((1..=BRANCH_CHILDREN).contains(&children.len()));
                assert!(children.is_sorted_by(|a, b| a.last() < Some(b.first)));
                let heights = Vec::from_iter(children.iter().map(Tree::invariants));
                assert!(heights.iter().all(|&it| it > 0 && it == heights[0]));
                (Tree::branch(children.to_vec()), heights[0] + 1)
            }
        };
        let sums = |it: &Tree| (it.first, it.last, it.count, it.bytes, it.nodes);
        assert_eq!(sums(self), sums(&expected));
        height
    }

    /// A leaf of `count` elements, of which `last` is the highest index.
    fn leaf(bytes: &[u8], count: usize, last: u64) -> Tree {
        let Some((first, _)) = Elements::of(bytes).next() else {
            return Tree::default();
        };
        Tree {
            first,
            last,
            count,
            bytes: size_class(RC_BYTES + bytes.len()),
            nodes: 1,
            node: Node::Leaf(bytes.into()),
        }
    }

    /// One leaf of these elements.
    fn packed<'a>(elements: impl Iterator<Item = Element<'a>>) -> Tree {
        let mut packer = Packer::default();
        let count = elements.map(|element| packer.push(element)).count();
        Tree::leaf(&packer.bytes, count, packer.after.wrapping_sub(1))
    }

    fn branch(children: Vec<Tree>) -> Tree {
        let mut tree = Tree::default();
        if !children.is_empty() {
            tree.node = Node::Branch(children.into());
            tree.sum_children();
        }
        tree
    }

    fn sum_children(&mut self) {
        let Node::Branch(children) = &self.node else {
            return;
        };
        (self.first, self.last) = (children[0].first, children[children.len() - 1].last);
        (self.count, self.nodes) = (0, 1);
        self.bytes = size_class(RC_BYTES + size_of_val(&children[..]));
        for child in children.iter() {
            self.count += child.count;
            self.bytes += child.bytes;
            self.nodes += child.nodes;
        }
    }

    /// The leaf that `index` belongs into.
    fn find(&self, index: u64) -> LocatedLeaf<'_> {
        let (mut tree, mut next) = (self, None);
        while let Node::Branch(children) = &tree.node {
            let at = position(children, index);
            next = children.get(at + 1).map(|child| child.first).or(next);
            tree = &children[at];
        }
        LocatedLeaf {
            leaf: tree.leaf_bytes(),
            first: tree.first,
            next,
        }
    }

    fn leaf_bytes(&self) -> &[u8] {
        match &self.node {
            Node::Leaf(leaf) => leaf,
            Node::Empty | Node::Branch(_) => &[],
        }
    }

    fn edit_root(&mut self, index: u64, change: impl FnOnce(&mut Tree) -> Vec<Tree>) {
        let siblings = self.edit(index, change);
        if !siblings.is_empty() {
            *self = Tree::branch(once(take(self)).chain(siblings).collect());
        }
    }

    /// Has `change` edit the leaf that `index` belongs into. Both return the new nodes that follow theirs.
    fn edit(&mut self, index: u64, change: impl FnOnce(&mut Tree) -> Vec<Tree>) -> Vec<Tree> {
        let Node::Branch(children) = &mut self.node else {
            return change(self);
        };
        let (at, children) = (position(children, index), Rc::make_mut(children));
        let siblings = children[at].edit(index, change);
        if siblings.is_empty() {
            self.sum_children();
            return siblings;
        }
        let mut children = Vec::from_iter(children.iter_mut().map(take));
        children.splice(at + 1..at + 1, siblings);
        let mut children = merge_small(children);
        let upper = (children.len() > BRANCH_CHILDREN)
            .then(|| Tree::branch(children.split_off(children.len() / 2)));
        *self = Tree::branch(children);
        Vec::from_iter(upper)
    }

    /// Sets the values at the indexes from `start` on, which all belong into this leaf.
    fn set_in_leaf(&mut self, start: u64, values: &[&[u8]]) -> Vec<Tree> {
        let (leaf, last) = (self.leaf_bytes(), start + values.len() as u64 - 1);
        let elements = (start..=last).zip(values.iter().copied());
        if leaf.len() > LEAF_BYTES && !(start..=last).contains(&self.first) {
            let mut leaves = filled(elements, 1);
            if start < self.first {
                leaves.push(take(self));
                *self = leaves.remove(0);
            }
            return leaves;
        }
        let mut behind = Elements::of(leaf);
        let kept = behind.skip_to(start);
        let mut rest = behind.clone();
        let count = self.count + values.len() - rest.skip_to(last + 1);
        let kept_bytes = leaf.len() - (behind.bytes_left() - rest.bytes_left());
        let new_bytes: usize = values.iter().map(|value| 2 + value.len()).sum();
        if count <= LEAF_ELEMENTS && kept_bytes + HEADER_MAX + new_bytes <= LEAF_BYTES {
            *self = Tree::leaf(
                &spliced(leaf, &behind, elements, rest),
                count,
                self.last.max(last),
            );
            return Vec::new();
        }
        // Appending leaves full leaves behind.
        let parts = if rest.bytes_left() == 0 { 1 } else { 2 };
        let before = Elements::of(leaf).take(kept);
        let mut leaves = filled(before.chain(elements).chain(rest), parts);
        *self = leaves.remove(0);
        leaves
    }

    fn remove_into(&mut self, low: u64, high: u64, removed: &mut Vec<Tree>) {
        let Node::Branch(children) = &mut self.node else {
            let mut behind = Elements::of(self.leaf_bytes());
            behind.skip_to(low);
            let mut rest = behind.clone();
            let count = self.count - rest.skip_to(high.saturating_add(1));
            let last = behind.previous().filter(|_| rest.bytes_left() == 0);
            if count < self.count {
                let bytes = spliced(self.leaf_bytes(), &behind, empty(), rest);
                *self = Tree::leaf(&bytes, count, last.unwrap_or(self.last));
            }
            return;
        };
        let (start, end) = (position(children, low), position(children, high));
        let children = Rc::make_mut(children);
        children[start].remove_into(low, high, removed);
        if start < end {
            removed.extend(children[start + 1..end].iter_mut().map(take));
            children[end].remove_into(low, high, removed);
        } else if !children[start].is_small() {
            return self.sum_children();
        }
        let left = children.iter_mut().map(take).filter(|it| it.count > 0);
        *self = Tree::branch(merge_small(left.collect()));
    }

    /// Whether the node has less than a quarter of what it could.
    fn is_small(&self) -> bool {
        match &self.node {
            Node::Branch(children) => children.len() < BRANCH_CHILDREN / 4,
            _ => self.count < LEAF_ELEMENTS / 4 && self.leaf_bytes().len() < LEAF_BYTES / 4,
        }
    }

    /// One node for it and the next, if one of them is small and they fit.
    fn merged(&self, next: &Tree) -> Option<Tree> {
        match (&self.node, &next.node) {
            _ if !self.is_small() && !next.is_small() => None,
            (Node::Leaf(a), Node::Leaf(b)) => {
                let fit =
                    self.count + next.count <= LEAF_ELEMENTS && a.len() + b.len() <= LEAF_BYTES;
                fit.then(|| Tree::packed(Elements::of(a).chain(Elements::of(b))))
            }
            (Node::Branch(a), Node::Branch(b)) if a.len() + b.len() <= BRANCH_CHILDREN => {
                Some(Tree::branch(merge_small([&a[..], b].concat())))
            }
            _ => None,
        }
    }
}

/// See [`Tree::upwards`].
pub(crate) struct Upwards<'a> {
    tree: &'a Tree,
    /// The rest of the current leaf, and the first index of the next one.
    elements: Elements<'a>,
    next: Option<u64>,
}

impl<'a> Iterator for Upwards<'a> {
    type Item = Element<'a>;

    #[inline(always)]
    fn next(&mut self) -> Option<Element<'a>> {
        if self.elements.bytes_left() == 0 {
            let found = self.tree.find(self.next?);
            (self.elements, self.next) = (Elements::of(found.leaf), found.next);
        }
        self.elements.next()
    }
}

/// The child that `index` belongs into.
fn position(children: &[Tree], index: u64) -> usize {
    children[1..].partition_point(|child| child.first <= index)
}

fn merge_small(mut children: Vec<Tree>) -> Vec<Tree> {
    children.dedup_by(|next, kept| kept.merged(next).map(|both| *kept = both).is_some());
    children
}

/// Leaves of some elements, which have their maximum size divided by `parts`.
fn filled<'a>(elements: impl Iterator<Item = Element<'a>>, parts: usize) -> Vec<Tree> {
    let (mut filling, mut leaves) = (Filling::default(), Vec::new());
    filling.packer.bytes.reserve(LEAF_BYTES);
    elements.for_each(|element| leaves.extend(filling.push(element, parts)));
    leaves.push(filling.take());
    leaves
}

/// A leaf that is being filled.
#[derive(Default)]
struct Filling {
    packer: Packer,
    count: usize,
}

impl Filling {
    /// Adds an element. Returns the leaf before it, if that has its maximum size divided by `parts`.
    fn push(&mut self, element: Element<'_>, parts: usize) -> Option<Tree> {
        let bytes = self.packer.bytes.len();
        let is_full = self.count >= LEAF_ELEMENTS.min(LEAF_ELEMENTS / parts + 1)
            || bytes > LEAF_BYTES / parts
            || bytes + HEADER_MAX + element.1.len() > LEAF_BYTES;
        let full = (is_full && self.count > 0).then(|| self.take());
        self.packer.push(element);
        self.count += 1;
        full
    }

    fn take(&mut self) -> Tree {
        let leaf = Tree::leaf(
            &self.packer.bytes,
            take(&mut self.count),
            self.packer.after - 1,
        );
        self.packer.bytes.clear();
        self.packer.after = 0;
        leaf
    }
}

/// Makes a tree of elements, fastest of ascending ones.
#[derive(Default)]
pub(crate) struct Builder {
    tree: Tree,
    filling: Filling,
    /// The index after the highest one.
    after: u64,
}

impl Builder {
    pub(crate) fn push(&mut self, element @ (index, _): Element<'_>) {
        if index < self.after {
            self.flush();
            return self.tree.set(element);
        }
        self.after = index + 1;
        if let Some(full) = self.filling.push(element, 1) {
            self.append(full);
        }
    }

    pub(crate) fn finish(mut self) -> Tree {
        self.flush();
        self.tree
    }

    fn flush(&mut self) {
        if self.filling.count > 0 {
            let leaf = self.filling.take();
            self.append(leaf);
        }
    }

    fn append(&mut self, leaf: Tree) {
        match self.tree.count {
            0 => self.tree = leaf,
            _ => self.tree.edit_root(u64::MAX, |_| vec![leaf]),
        }
    }
}

#[cfg(test)]
mod tests;
