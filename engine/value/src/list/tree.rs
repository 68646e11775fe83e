//! The nodes of a long list as a counted B-tree: finding elements by index, and inserting and removing nodes, take time
//! logarithmic in the number of nodes.
//!
//! Branches and nodes are reference-counted. Clones share them; a write copies only the node that it changes and the
//! branches above.

use crate::copy_on_write::make_mut;
use crate::mover::Mover;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::ops::Range;

use super::chunk::Needle;
use super::node::Node;
use super::{End, Limits, Sweep};
use crate::listpack::Entry;

/// Maximum number of children of a branch.
const FANOUT: usize = if cfg!(test) { 6 } else { 64 };

/// Memory per node besides its elements: reference counts, the node itself, and its slot in the branch.
const NODE_BYTES: usize = size_of::<Node>() + 16 + size_of::<Slot<Node>>();

/// A child with its number of elements.
#[derive(Clone, Debug)]
struct Slot<T> {
    /// Number of elements in the child.
    len: usize,
    child: Rc<T>,
}

#[derive(Clone, Debug)]
enum Branch {
    AdjacentNodes(Vec<Slot<Node>>),
    Branches(Vec<Slot<Branch>>),
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Totals {
    len: usize,
    nodes: usize,
    bytes: usize,
    /// See [`Node::saved_bytes`].
    saved: usize,
}

/// The nodes of a long list, as a counted B-tree.
#[derive(Clone, Debug)]
pub(super) struct Tree {
    root: Branch,
    totals: Totals,
}

impl Slot<Node> {
    fn new(node: Node) -> Slot<Node> {
        Slot {
            len: node.len(),
            child: Rc::new(node),
        }
    }

    /// Changes the node and updates the totals.
    #[inline]
    fn change<R>(&mut self, t: &mut Totals, change: impl FnOnce(&mut Node) -> R) -> R {
        // Copying a node reduces its unused capacity, so the totals must be updated.
        t.bytes -= self.child.memory_bytes();
        t.saved -= self.child.saved_bytes();
        let node = make_mut(&mut self.child);
        let result = change(node);
        t.bytes += node.memory_bytes();
        t.saved += node.saved_bytes();
        let len = node.len();
        t.len = t.len - self.len + len;
        self.len = len;
        result
    }

    /// Sweeps the node. If nothing is left of it, the slot's length is 0, and the caller must remove it.
    fn remove_equal(&mut self, needle: &Needle<'_>, end: End, sweep: &mut Sweep, t: &mut Totals) {
        let mut hits = 0;
        self.child.visit(0, self.len, false, &mut |entry| {
            hits += usize::from(needle.is(entry));
            true
        });
        let count = hits.min(sweep.left);
        let skip = if end == End::Back { hits - count } else { 0 };
        sweep.left -= count;
        sweep.kept += self.len - count;
        let bytes = self.child.memory_bytes() + self.child.saved_bytes();
        let cost = self.len + bytes / Sweep::BYTES_PER_ELEMENT;
        sweep.budget = sweep.budget.saturating_sub(cost);
        if count == self.len {
            t.drop(&self.child);
            self.len = 0;
        } else if count > 0 {
            self.change(t, |node| {
                node.remove_with(|chunk| chunk.remove_equal(needle, skip, count));
            });
        }
    }
}

impl Slot<Branch> {
    fn new(branch: Branch) -> Slot<Branch> {
        Slot {
            len: branch.len(),
            child: Rc::new(branch),
        }
    }

    /// Changes the branch. If it splits, the second half is returned.
    #[inline]
    fn change<R>(
        &mut self,
        t: &mut Totals,
        change: impl FnOnce(&mut Branch, &mut Totals) -> R,
    ) -> R {
        let before = t.len;
        let result = change(make_mut(&mut self.child), t);
        self.len = self.len + t.len - before;
        result
    }
}

impl Totals {
    fn add(&mut self, node: &Node) {
        self.len += node.len();
        self.nodes += 1;
        self.bytes += node.memory_bytes() + NODE_BYTES;
        self.saved += node.saved_bytes();
    }

    fn drop(&mut self, node: &Node) {
        self.len -= node.len();
        self.nodes -= 1;
        self.bytes -= node.memory_bytes() + NODE_BYTES;
        self.saved -= node.saved_bytes();
    }
}

/// The slot that contains the element at `index`, which must exist, and the element's index within that slot.
#[inline]
fn locate<T>(slots: &[Slot<T>], mut index: usize) -> (usize, usize) {
    let last = slots.len() - 1;
    for (i, slot) in slots[..last].iter().enumerate() {
        if index < slot.len {
            return (i, index);
        }
        index -= slot.len;
    }
    (last, index)
}

#[inline]
fn at_end<T>(slots: &[Slot<T>], end: End) -> usize {
    match end {
        End::Front => 0,
        End::Back => slots.len() - 1,
    }
}

/// Where to split a branch with too many children. Pushing at one end leaves full branches behind.
fn split_index(children: usize, end: Option<End>) -> Option<usize> {
    (children > FANOUT).then_some(match end {
        Some(End::Front) => 1,
        Some(End::Back) => FANOUT,
        None => children / 2,
    })
}

/// Splits off the children from `at` on. If the others are many, their unused capacity is freed, since they will rarely
/// grow.
fn cut<T>(slots: &mut Vec<Slot<T>>, at: usize) -> Vec<Slot<T>> {
    let behind = slots.split_off(at);
    if at >= FANOUT / 2 {
        slots.shrink_to_fit();
    }
    behind
}

impl Branch {
    /// Moves the node that has element `from`, unless it is shared; returns the element after it.
    fn defrag(&mut self, from: usize, mover: &mut Mover<'_>) -> Option<usize> {
        /// The slot of an element, and the number of elements before it.
        fn slot_of<T>(slots: &mut [Slot<T>], index: usize) -> Option<(&mut Slot<T>, usize)> {
            let mut end = 0;
            slots.iter_mut().find_map(|slot| {
                let before = end;
                end += slot.len;
                (index < end).then_some((slot, before))
            })
        }
        match self {
            Branch::AdjacentNodes(nodes) => {
                let (slot, before) = slot_of(nodes, from)?;
                if let Some(node) = Rc::get_mut(&mut slot.child) {
                    node.defrag(mover);
                }
                Some(before + slot.len)
            }
            Branch::Branches(branches) => {
                let (slot, before) = slot_of(branches, from)?;
                let own = Rc::get_mut(&mut slot.child);
                let next = own.and_then(|branch| branch.defrag(from - before, mover));
                Some(before + next.unwrap_or(slot.len))
            }
        }
    }

    fn len(&self) -> usize {
        match self {
            Branch::AdjacentNodes(slots) => slots.iter().map(|slot| slot.len).sum(),
            Branch::Branches(slots) => slots.iter().map(|slot| slot.len).sum(),
        }
    }

    fn children(&self) -> usize {
        match self {
            Branch::AdjacentNodes(slots) => slots.len(),
            Branch::Branches(slots) => slots.len(),
        }
    }

    /// Splits the branch if it has too many children.
    fn split(&mut self, end: Option<End>) -> Option<Branch> {
        let at = split_index(self.children(), end)?;
        Some(match self {
            Branch::AdjacentNodes(slots) => Branch::AdjacentNodes(cut(slots, at)),
            Branch::Branches(slots) => Branch::Branches(cut(slots, at)),
        })
    }

    fn take_all(&mut self, other: Branch) {
        match (self, other) {
            (Branch::AdjacentNodes(slots), Branch::AdjacentNodes(others)) => slots.extend(others),
            (Branch::Branches(slots), Branch::Branches(others)) => slots.extend(others),
            // All branches of one level have the same type.
            _ => unreachable!("branches of one level differ in kind"),
        }
    }

    /// Adds an element at one end.
    fn push(&mut self, end: End, text: &[u8], limits: &Limits, t: &mut Totals) -> Option<Branch> {
        match self {
            Branch::AdjacentNodes(slots) => {
                let i = at_end(slots, end);
                if slots[i].child.takes(text.len(), limits) {
                    slots[i].change(t, |node| {
                        if let Some(chunk) = node.chunk_mut() {
                            match end {
                                End::Front => chunk.push_front(text),
                                End::Back => chunk.push_back(text),
                            }
                        }
                    });
                    return None;
                }
                slots[i].change(t, |node| {
                    if let Node::Packed(chunk) = node {
                        chunk.compact();
                    }
                });
                let node = Node::beside(&slots[i].child, end, text, limits);
                t.add(&node);
                let at = match end {
                    End::Front => 0,
                    End::Back => slots.len(),
                };
                slots.insert(at, Slot::<Node>::new(node));
            }
            Branch::Branches(slots) => {
                let i = at_end(slots, end);
                let split = slots[i].change(t, |child, t| child.push(end, text, limits, t));
                insert_second_half(slots, i, split?);
            }
        }
        self.split(Some(end))
    }

    /// Appends a node.
    fn push_node(&mut self, node: Node, t: &mut Totals) -> Option<Branch> {
        match self {
            Branch::AdjacentNodes(slots) => {
                t.add(&node);
                slots.push(Slot::<Node>::new(node));
            }
            Branch::Branches(slots) => {
                let i = slots.len() - 1;
                let split = slots[i].change(t, |child, t| child.push_node(node, t));
                insert_second_half(slots, i, split?);
            }
        }
        self.split(Some(End::Back))
    }

    /// Calls `visit` with the elements from index `from` to `to`, exclusive.
    fn visit(
        &self,
        from: usize,
        to: usize,
        backwards: bool,
        visit: &mut impl FnMut(Entry<'_>) -> bool,
    ) -> bool {
        match self {
            Branch::AdjacentNodes(slots) => each(slots, from, to, backwards, |slot, from, to| {
                slot.child.visit(from, to, backwards, visit)
            }),
            Branch::Branches(slots) => each(slots, from, to, backwards, |slot, from, to| {
                slot.child.visit(from, to, backwards, visit)
            }),
        }
    }

    /// Calls `visit` with all nodes in order.
    fn visit_nodes(&self, visit: &mut impl FnMut(&Node)) {
        match self {
            Branch::AdjacentNodes(slots) => slots.iter().for_each(|slot| visit(&slot.child)),
            Branch::Branches(slots) => slots.iter().for_each(|slot| slot.child.visit_nodes(visit)),
        }
    }

    /// Removes the elements from index `from` to `to`, exclusive.
    fn remove(&mut self, from: usize, to: usize, t: &mut Totals) {
        match self {
            Branch::AdjacentNodes(slots) => {
                let mut start = 0;
                slots.retain_mut(|slot| {
                    let (len, from, to) = overlap(slot.len, &mut start, from, to);
                    if from == to {
                        return true;
                    }
                    if to - from == len {
                        t.drop(&slot.child);
                        return false;
                    }
                    slot.change(t, |node| {
                        node.remove_with(|chunk| chunk.remove(from, to - from));
                    });
                    true
                });
            }
            Branch::Branches(slots) => {
                let mut start = 0;
                slots.retain_mut(|slot| {
                    let (len, from, to) = overlap(slot.len, &mut start, from, to);
                    if from == to {
                        return true;
                    }
                    if to - from == len {
                        slot.child.visit_nodes(&mut |node| t.drop(node));
                        return false;
                    }
                    slot.change(t, |child, t| child.remove(from, to, t));
                    true
                });
                join(slots);
            }
        }
    }

    /// Goes on with a sweep from the given end, after `skip` elements.
    fn remove_equal(
        &mut self,
        needle: &Needle<'_>,
        end: End,
        skip: &mut usize,
        sweep: &mut Sweep,
        t: &mut Totals,
    ) {
        let (backwards, n) = (end == End::Back, self.children());
        for i in (0..n).map(|i| if backwards { n - 1 - i } else { i }) {
            if sweep.left == 0 || sweep.budget == 0 {
                break;
            }
            match self {
                Branch::AdjacentNodes(slots) if slots[i].len <= *skip => *skip -= slots[i].len,
                Branch::Branches(slots) if slots[i].len <= *skip => *skip -= slots[i].len,
                Branch::AdjacentNodes(slots) => slots[i].remove_equal(needle, end, sweep, t),
                Branch::Branches(slots) => slots[i].change(t, |child, t| {
                    child.remove_equal(needle, end, skip, sweep, t)
                }),
            }
        }
        match self {
            Branch::AdjacentNodes(slots) => slots.retain(|slot| slot.len > 0),
            Branch::Branches(slots) => {
                slots.retain(|slot| slot.len > 0);
                join(slots);
            }
        }
    }

    /// Calls `change` with the nodes around the element at `index`: the nodes, the index of the node that contains it,
    /// and its index in that node.
    fn edit(
        &mut self,
        index: usize,
        t: &mut Totals,
        change: &mut dyn FnMut(&mut AdjacentNodes<'_>, usize, usize),
    ) -> Option<Branch> {
        match self {
            Branch::AdjacentNodes(slots) => {
                let (i, index) = locate(slots, index);
                change(&mut AdjacentNodes { slots, t }, i, index);
            }
            Branch::Branches(slots) => {
                let (i, index) = locate(slots, index);
                let split = slots[i].change(t, |child, t| child.edit(index, t, change));
                insert_second_half(slots, i, split?);
            }
        }
        self.split(None)
    }

    /// Removes up to `n` elements from the first node at the given end; returns their number.
    fn pop(&mut self, end: End, n: usize, t: &mut Totals) -> usize {
        match self {
            Branch::AdjacentNodes(slots) => {
                let i = at_end(slots, end);
                let slot = &mut slots[i];
                let (len, n) = (slot.len, n.min(slot.len));
                let from = if end == End::Front { 0 } else { len - n };
                if n == len {
                    t.drop(&slot.child);
                    slots.remove(i);
                } else {
                    slot.change(t, |node| {
                        if let Some(chunk) = node.chunk_mut() {
                            chunk.remove(from, n);
                        }
                    });
                }
                n
            }
            Branch::Branches(slots) => {
                let i = at_end(slots, end);
                let n = slots[i].change(t, |child, t| child.pop(end, n, t));
                if slots[i].len == 0 {
                    slots.remove(i);
                }
                n
            }
        }
    }

    /// Calls `change` with those of the nodes `n.start` to `n.end`, counted from the given end, for which `wants`
    /// returns true.
    fn change_at_end(
        &mut self,
        end: End,
        n: &mut Range<usize>,
        t: &mut Totals,
        wants: fn(&Node) -> bool,
        change: fn(&mut Node),
    ) {
        let children = self.children();
        let ordered = |i| match end {
            End::Front => i,
            End::Back => children - 1 - i,
        };
        for i in (0..children).map(ordered) {
            if n.end == 0 {
                return;
            }
            match self {
                Branch::AdjacentNodes(slots) => {
                    if n.start == 0 && wants(&slots[i].child) {
                        slots[i].change(t, change);
                    }
                    *n = n.start.saturating_sub(1)..n.end - 1;
                }
                Branch::Branches(slots) => {
                    slots[i].change(t, |child, t| child.change_at_end(end, n, t, wants, change));
                }
            }
        }
    }

    /// Frees up to `budget` nodes from the end.
    fn free(&mut self, budget: &mut usize) {
        while *budget > 0 {
            match self {
                Branch::AdjacentNodes(slots) => {
                    if slots.pop().is_none() {
                        return;
                    }
                    *budget -= 1;
                }
                Branch::Branches(slots) => {
                    let Some(last) = slots.last_mut() else {
                        return;
                    };
                    // Shared nodes are left to their other owners.
                    if let Some(child) = Rc::get_mut(&mut last.child) {
                        child.free(budget);
                        if child.children() > 0 {
                            return;
                        }
                    }
                    slots.pop();
                    *budget = budget.saturating_sub(1);
                }
            }
        }
    }

    /// Checks the consistency; returns the totals and height.
    fn invariants(&self) -> (Totals, usize) {
        assert!(self.children() > 0 && self.children() <= FANOUT);
        let (mut totals, mut height) = (Totals::default(), 0);
        match self {
            Branch::AdjacentNodes(slots) => {
                for slot in slots {
                    slot.child.invariants();
                    assert_eq!(slot.len, slot.child.len());
                    totals.add(&slot.child);
                }
            }
            Branch::Branches(slots) => {
                for slot in slots {
                    let (t, h) = slot.child.invariants();
                    assert_eq!(slot.len, t.len);
                    assert!(height == 0 || height == h + 1, "uneven");
                    height = h + 1;
                    totals.len += t.len;
                    totals.nodes += t.nodes;
                    totals.bytes += t.bytes;
                    totals.saved += t.saved;
                }
            }
        }
        (totals, height)
    }
}

/// The part of the range from `from` to `to` that is in the next slot of `len` elements: its length, and its bounds
/// relative to the slot.
fn overlap(len: usize, start: &mut usize, from: usize, to: usize) -> (usize, usize, usize) {
    let here = *start;
    *start += len;
    let bound = |at: usize| at.clamp(here, here + len) - here;
    (len, bound(from), bound(to))
}

/// Calls `visit` with the slots that overlap the range, and the range's bounds in each.
#[inline]
fn each<T>(
    slots: &[Slot<T>],
    from: usize,
    to: usize,
    backwards: bool,
    mut visit: impl FnMut(&Slot<T>, usize, usize) -> bool,
) -> bool {
    if from >= to {
        return true;
    }
    let (first, mut start) = locate(slots, from);
    let (last, mut end) = locate(slots, to - 1);
    end += 1;
    if !backwards {
        for (i, slot) in slots[first..=last].iter().enumerate() {
            let stop = if first + i == last { end } else { slot.len };
            if !visit(slot, start, stop) {
                return false;
            }
            start = 0;
        }
    } else {
        for (i, slot) in slots[first..=last].iter().enumerate().rev() {
            let from = if i == 0 { start } else { 0 };
            if !visit(slot, from, end.min(slot.len)) {
                return false;
            }
            end = usize::MAX;
        }
    }
    true
}

/// Inserts the second half of child `i` after it.
fn insert_second_half(slots: &mut Vec<Slot<Branch>>, i: usize, second: Branch) {
    let second = Slot::<Branch>::new(second);
    slots[i].len -= second.len;
    slots.insert(i + 1, second);
}

/// Merges small branches with their neighbours.
fn join(slots: &mut Vec<Slot<Branch>>) {
    let mut i = 1;
    while i < slots.len() {
        let (left, right) = (slots[i - 1].child.children(), slots[i].child.children());
        if left.min(right) <= FANOUT / 4 && left + right <= FANOUT {
            let right = slots.remove(i);
            let left = &mut slots[i - 1];
            left.len += right.len;
            make_mut(&mut left.child).take_all(Rc::unwrap_or_clone(right.child));
        } else {
            i += 1;
        }
    }
}

/// Adjacent nodes during an edit.
pub(super) struct AdjacentNodes<'a> {
    slots: &'a mut Vec<Slot<Node>>,
    t: &'a mut Totals,
}

impl AdjacentNodes<'_> {
    /// The `i`-th node.
    pub(crate) fn node(&self, i: usize) -> &Node {
        &self.slots[i].child
    }

    /// Number of nodes.
    pub(crate) fn count(&self) -> usize {
        self.slots.len()
    }

    /// Changes a node, which must not become empty.
    pub(crate) fn change<R>(&mut self, i: usize, change: impl FnOnce(&mut Node) -> R) -> R {
        self.slots[i].change(self.t, change)
    }

    /// Inserts a node before the `i`-th.
    pub(crate) fn insert(&mut self, i: usize, node: Node) {
        self.t.add(&node);
        self.slots.insert(i, Slot::<Node>::new(node));
    }
}

impl Default for Tree {
    fn default() -> Tree {
        Tree {
            root: Branch::AdjacentNodes(Vec::new()),
            totals: Totals::default(),
        }
    }
}

impl Tree {
    /// Moves the blocks of a part, which begins at element `from`; returns where the next begins. See [`Mover`].
    pub(super) fn defrag(&mut self, from: usize, mover: &mut Mover<'_>) -> Option<usize> {
        self.root
            .defrag(from, mover)
            .filter(|next| *next < self.totals.len)
    }

    /// A tree with a single node.
    pub(crate) fn of(node: Node) -> Tree {
        let mut totals = Totals::default();
        totals.add(&node);
        Tree {
            root: Branch::AdjacentNodes(alloc::vec![Slot::<Node>::new(node)]),
            totals,
        }
    }

    /// Number of elements.
    #[inline]
    pub(crate) fn len(&self) -> usize {
        self.totals.len
    }

    /// Number of nodes.
    #[inline]
    pub(crate) fn nodes(&self) -> usize {
        self.totals.nodes
    }

    /// Heap memory.
    #[inline]
    pub(crate) fn memory_bytes(&self) -> usize {
        self.totals.bytes
    }

    /// How much more memory it would take if all nodes were chunks.
    #[inline]
    pub(crate) fn saved_bytes(&self) -> usize {
        self.totals.saved
    }

    fn grow(&mut self, split: Option<Branch>) {
        if let Some(second) = split {
            let first = core::mem::replace(&mut self.root, Branch::Branches(Vec::new()));
            self.root = Branch::Branches(alloc::vec![
                Slot::<Branch>::new(first),
                Slot::<Branch>::new(second),
            ]);
        }
    }

    /// Replaces a root whose only child is a branch by that child.
    fn shrink(&mut self) {
        while let Branch::Branches(slots) = &mut self.root
            && slots.len() <= 1
        {
            let child = slots.pop().map(|slot| Rc::unwrap_or_clone(slot.child));
            self.root = child.unwrap_or(Branch::AdjacentNodes(Vec::new()));
        }
    }

    /// Adds an element at one end.
    #[inline]
    pub(crate) fn push(&mut self, end: End, text: &[u8], limits: &Limits) {
        if self.totals.nodes == 0 {
            *self = Tree::of(Node::of(text, limits));
            return;
        }
        let split = self.root.push(end, text, limits, &mut self.totals);
        self.grow(split);
    }

    /// Appends a node.
    pub(crate) fn push_node(&mut self, node: Node) {
        let split = self.root.push_node(node, &mut self.totals);
        self.grow(split);
    }

    /// Calls `visit` with the elements from index `from` to `to`, exclusive, until it returns false.
    #[inline]
    pub(crate) fn visit(
        &self,
        from: usize,
        to: usize,
        backwards: bool,
        mut visit: impl FnMut(Entry<'_>) -> bool,
    ) {
        // Pops and short ranges need only the node at which they begin.
        let end = if backwards { End::Back } else { End::Front };
        if from < to {
            let slot = self.outermost(end);
            let first = if backwards {
                self.totals.len - slot.len
            } else {
                0
            };
            if first <= from && to <= first + slot.len {
                slot.child
                    .visit(from - first, to - first, backwards, &mut visit);
                return;
            }
        }
        self.root.visit(from, to, backwards, &mut visit);
    }

    /// The node at one end. The tree must not be empty.
    #[inline]
    fn outermost(&self, end: End) -> &Slot<Node> {
        let mut branch = &self.root;
        loop {
            match branch {
                Branch::AdjacentNodes(slots) => return &slots[at_end(slots, end)],
                Branch::Branches(slots) => branch = &slots[at_end(slots, end)].child,
            }
        }
    }

    /// The node that contains the element at `index`, which must exist, and the element's index in it.
    pub(crate) fn node_at(&self, mut index: usize) -> (&Node, usize) {
        let mut branch = &self.root;
        loop {
            match branch {
                Branch::AdjacentNodes(slots) => {
                    let (i, index) = locate(slots, index);
                    return (&slots[i].child, index);
                }
                Branch::Branches(slots) => {
                    let (i, rest) = locate(slots, index);
                    (branch, index) = (&slots[i].child, rest);
                }
            }
        }
    }

    /// The only node, if there is just one.
    pub(crate) fn only_node(&self) -> Option<&Node> {
        match &self.root {
            Branch::AdjacentNodes(slots) if slots.len() == 1 => Some(&slots[0].child),
            _ => None,
        }
    }

    /// Removes the elements from index `from` to `to`, exclusive.
    pub(crate) fn remove(&mut self, from: usize, to: usize) {
        self.root.remove(from, to, &mut self.totals);
        self.shrink();
    }

    /// Goes on with a sweep that removes the elements equal to `needle`, from the given end.
    pub(crate) fn remove_equal(&mut self, needle: &Needle<'_>, end: End, sweep: &mut Sweep) {
        let mut skip = sweep.kept;
        (self.root).remove_equal(needle, end, &mut skip, sweep, &mut self.totals);
        self.shrink();
    }

    /// Calls `change` with the nodes around the element at `index`, which must exist, the index of its node, and its
    /// index in that node.
    pub(crate) fn edit(
        &mut self,
        index: usize,
        mut change: impl FnMut(&mut AdjacentNodes<'_>, usize, usize),
    ) {
        let split = self.root.edit(index, &mut self.totals, &mut change);
        self.grow(split);
    }

    /// Removes up to `n` elements from one end.
    #[inline]
    pub(crate) fn pop(&mut self, end: End, mut n: usize) {
        while n > 0 && self.totals.len > 0 {
            n -= self.root.pop(end, n, &mut self.totals);
        }
        self.shrink();
    }

    /// Decompresses the first `depth` nodes at each end, and compresses the next few, which a previous operation may
    /// have moved there.
    pub(crate) fn update_compression(&mut self, depth: usize) {
        /// Maximum number of nodes that one operation adds.
        const MAX_MOVED: usize = 4;
        for end in [End::Front, End::Back] {
            let packed = |node: &Node| matches!(node, Node::Compressed(_) | Node::Factored(_));
            let t = &mut self.totals;
            (self.root).change_at_end(end, &mut (0..depth), t, packed, Node::decompress);
            let behind = (self.totals.nodes.saturating_sub(depth)).min(depth + MAX_MOVED);
            let loose = |node: &Node| matches!(node, Node::Packed(_));
            let t = &mut self.totals;
            (self.root).change_at_end(end, &mut (depth..behind), t, loose, Node::compress);
        }
    }

    /// Factors the node that a new one at this end has pushed out of reach of both ends. A short queue never has one.
    pub(crate) fn factor_behind(&mut self, end: End) {
        /// This many nodes at each end stay chunks.
        const DEPTH: usize = 2;
        if self.totals.nodes > 2 * DEPTH {
            let loose = |node: &Node| matches!(node, Node::Packed(_));
            let t = &mut self.totals;
            (self.root).change_at_end(end, &mut (DEPTH..DEPTH + 1), t, loose, Node::factor);
        }
    }

    /// Empties the tree and frees up to `budget` nodes; returns whether everything is freed.
    pub(crate) fn free_step(&mut self, budget: usize) -> bool {
        self.totals = Totals::default();
        self.root.free(&mut { budget });
        self.root.children() == 0
    }

    /// Checks the consistency.
    pub(crate) fn invariants(&self) {
        if self.root.children() == 0 {
            return assert_eq!(self.totals, Totals::default());
        }
        assert_eq!(self.root.invariants().0, self.totals);
        if let Branch::Branches(slots) = &self.root {
            assert!(slots.len() > 1, "a root of one branch");
        }
    }
}
