//! Lists: a `listpack` is a single [`Chunk`], a `quicklist` a counted tree of nodes (`tree`).
//!
//! Nodes are limited like in Redis's quicklist, by bytes or elements (`list-max-listpack-size`), and may be compressed
//! away from the ends (`list-compress-depth`); otherwise they are factored there. Pushing and popping at
//! the ends takes constant time, other changes logarithmic time.
//!
//! Clients see when a list changes between the two encodings, so each step is a method of its own, called in Redis's
//! order: [`List::make_room`] before elements are added, [`List::shrink`] after some were removed, and
//! [`List::settle`] at the end of [`List::append`]s.

pub mod chunk;
mod factored;
pub mod node;
#[cfg(test)]
mod tests;
mod tree;

use super::mover::Mover;
use alloc::boxed::Box;

use crate::listpack::Entry;
use chunk::{Chunk, Needle};
use node::Node;
use tree::{AdjacentNodes, Tree};

/// An end of a list.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum End {
    /// The head, on the left.
    Front,
    /// The tail, on the right.
    Back,
}

impl End {
    /// The end as an argument of journalled commands.
    pub fn name(self) -> &'static [u8] {
        match self {
            End::Front => b"left",
            End::Back => b"right",
        }
    }

    /// The command that pops elements from this end.
    pub fn pop_command(self) -> &'static [u8] {
        match self {
            End::Front => b"LPOP",
            End::Back => b"RPOP",
        }
    }

    /// The command that pushes elements to this end.
    pub fn push_command(self) -> &'static [u8] {
        match self {
            End::Front => b"LPUSH",
            End::Back => b"RPUSH",
        }
    }

    /// The other end.
    pub fn opposite(self) -> End {
        match self {
            End::Front => End::Back,
            End::Back => End::Front,
        }
    }

    /// The keyspace event for popped elements.
    pub fn pop_event(self) -> &'static str {
        match self {
            End::Front => "lpop",
            End::Back => "rpop",
        }
    }

    /// The keyspace event for pushed elements.
    pub fn push_event(self) -> &'static str {
        match self {
            End::Front => "lpush",
            End::Back => "rpush",
        }
    }
}

/// Limits for nodes.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// `list-max-listpack-size`: elements per node, or −1 … −5 for 4, 8, 16, 32, 64 KiB.
    pub fill: i32,
    /// `list-compress-depth`: number of uncompressed nodes at each end; 0 disables compression.
    pub compress_depth: usize,
    /// Elements of at least this many bytes get a plain node of their own.
    pub plain_at: usize,
}

/// The highest sensible [`Limits::plain_at`]: longer elements do not fit a listpack.
pub const PLAIN_AT: usize = 1 << 30;

/// Maximum number of elements in a node for any setting: the file format stores a 16-bit count.
const FILL_MAX: usize = (1 << 15) - 1;

/// Maximum size of a node in bytes if the setting limits elements.
const SAFE_BYTES: usize = 8192;

/// Estimated overhead of an element besides its text, as in Redis.
const OVERHEAD: usize = 8;

impl Limits {
    /// Whether a node of this size may get one more element of `len` bytes.
    #[inline]
    fn allow(&self, listpack_bytes: usize, elements: usize, len: usize) -> bool {
        len < self.plain_at
            && self.allow_bytes(listpack_bytes, len)
            && (self.fill < 0 || elements < (self.fill as usize).min(FILL_MAX))
    }

    /// Whether a node of this size may get `len` more bytes, whatever its number of elements.
    #[inline]
    fn allow_bytes(&self, listpack_bytes: usize, len: usize) -> bool {
        listpack_bytes + len + OVERHEAD <= self.max_bytes()
    }

    /// Maximum size of a node in bytes.
    #[inline]
    pub fn max_bytes(&self) -> usize {
        if self.fill < 0 {
            2048 << self.fill.unsigned_abs().min(5)
        } else {
            SAFE_BYTES
        }
    }

    /// Maximum number of elements, if the setting limits elements.
    #[inline]
    fn max_elements(&self) -> Option<usize> {
        usize::try_from(self.fill).ok().map(|fill| fill.max(1))
    }

    /// Whether a list of this size must be a quicklist.
    #[inline]
    fn exceeded(&self, listpack_bytes: usize, elements: usize) -> bool {
        listpack_bytes > self.max_bytes() || self.max_elements().is_some_and(|max| elements > max)
    }
}

/// How far the removal of equal elements has come, node by node. Nothing else may change the list meanwhile.
pub struct Sweep {
    /// Elements that may still be removed.
    left: usize,
    /// Elements of the nodes that are done.
    kept: usize,
    /// Elements that may still be compared in this part.
    budget: usize,
}

impl Sweep {
    /// This many bytes of a node count as a further element.
    const BYTES_PER_ELEMENT: usize = 64;

    /// To remove up to `count` elements.
    pub fn new(count: usize) -> Sweep {
        Sweep {
            left: count,
            kept: 0,
            budget: 0,
        }
    }
}

/// A list.
#[derive(Clone, Debug)]
pub struct List(Form);

#[derive(Clone, Debug)]
enum Form {
    Chunk(Chunk),
    Tree(Box<Tree>),
}

impl Default for List {
    fn default() -> List {
        List::new()
    }
}

impl List {
    /// An empty list.
    pub fn new() -> List {
        List(Form::Chunk(Chunk::default()))
    }

    /// The name of the encoding in OBJECT ENCODING.
    pub fn encoding(&self) -> &'static str {
        match &self.0 {
            Form::Chunk(_) => "listpack",
            Form::Tree(_) => "quicklist",
        }
    }

    /// The chunk, if the list is a listpack.
    pub fn as_chunk(&self) -> Option<&Chunk> {
        match &self.0 {
            Form::Chunk(chunk) => Some(chunk),
            Form::Tree(_) => None,
        }
    }

    /// Number of elements.
    #[inline]
    pub fn len(&self) -> usize {
        match &self.0 {
            Form::Chunk(chunk) => chunk.len(),
            Form::Tree(tree) => tree.len(),
        }
    }

    /// Whether the list is empty.
    #[inline]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Number of nodes.
    pub fn nodes(&self) -> usize {
        match &self.0 {
            Form::Chunk(chunk) => usize::from(!chunk.is_empty()),
            Form::Tree(tree) => tree.nodes(),
        }
    }

    /// Heap memory.
    #[inline]
    pub fn memory_bytes(&self) -> usize {
        match &self.0 {
            Form::Chunk(chunk) => chunk.memory_bytes(),
            Form::Tree(tree) => size_of::<Tree>() + tree.memory_bytes(),
        }
    }

    /// The list's memory if no node were compressed or factored: the time to read all elements depends on this.
    #[inline]
    pub fn content_bytes(&self) -> usize {
        match &self.0 {
            Form::Chunk(_) => self.memory_bytes(),
            Form::Tree(tree) => self.memory_bytes() + tree.saved_bytes(),
        }
    }

    /// Whether this is a listpack, and too small for `elements` more elements of `bytes` bytes altogether.
    #[inline]
    pub fn lacks_room(&self, elements: usize, bytes: usize, limits: &Limits) -> bool {
        self.as_chunk().is_some_and(|chunk| {
            limits.exceeded(chunk.listpack_bytes() + bytes, chunk.len() + elements)
        })
    }

    /// Converts a listpack that [lacks room](List::lacks_room) to a quicklist.
    #[inline]
    pub fn make_room(&mut self, elements: usize, bytes: usize, limits: &Limits) {
        if self.lacks_room(elements, bytes, limits) {
            self.tree();
        }
    }

    /// Converts a quicklist to a listpack if it takes up at most half of the limit. The other half keeps a list that
    /// grows and shrinks from being converted each time.
    #[inline]
    pub fn shrink(&mut self, limits: &Limits) {
        self.convert_back(limits, 2);
    }

    /// Gives a new list its encoding.
    pub fn settle(&mut self, limits: &Limits) {
        self.convert_back(limits, 1);
    }

    /// Converts a quicklist to a listpack if it has a single node that fits the limit divided by `divisor`.
    #[inline]
    fn convert_back(&mut self, limits: &Limits, divisor: usize) {
        let Form::Tree(tree) = &self.0 else { return };
        let Some(Node::Packed(chunk)) = tree.only_node() else {
            return;
        };
        let fits = match limits.max_elements() {
            Some(max) => chunk.len() <= max / divisor,
            None => chunk.listpack_bytes() <= limits.max_bytes() / divisor,
        };
        if fits {
            self.0 = Form::Chunk(chunk.clone());
        }
    }

    /// Adds an element at one end. A listpack takes it whatever its size: see [`List::make_room`].
    #[inline]
    pub fn push(&mut self, end: End, text: &[u8], limits: &Limits) {
        match &mut self.0 {
            Form::Chunk(chunk) => match end {
                End::Front => chunk.push_front(text),
                End::Back => chunk.push_back(text),
            },
            Form::Tree(tree) => {
                let nodes = tree.nodes();
                tree.push(end, text, limits);
                if tree.nodes() != nodes {
                    self.node_added(end, limits);
                }
            }
        }
    }

    /// Appends an element to a list that is being built. Call [`List::settle`] at the end.
    pub fn append(&mut self, text: &[u8], limits: &Limits) {
        self.tree();
        self.push(End::Back, text, limits);
    }

    /// Appends a node from a snapshot. Call [`List::settle`] at the end.
    pub fn push_node(&mut self, node: Node, limits: &Limits) {
        if node.len() > 0 {
            self.tree().push_node(node);
            self.node_added(End::Back, limits);
        }
    }

    /// Removes up to `count` elements from one end.
    #[inline]
    pub fn pop(&mut self, end: End, count: usize, limits: &Limits) {
        match &mut self.0 {
            Form::Chunk(chunk) => {
                let n = count.min(chunk.len());
                let from = match end {
                    End::Front => 0,
                    End::Back => chunk.len() - n,
                };
                chunk.remove(from, n);
            }
            Form::Tree(tree) => {
                let nodes = tree.nodes();
                tree.pop(end, count);
                if tree.nodes() != nodes {
                    self.nodes_changed(limits);
                }
            }
        }
    }

    /// Calls `use_it` with the element at `index`, if it exists.
    #[inline]
    pub fn get<R>(&self, index: usize, use_it: impl FnOnce(Entry<'_>) -> R) -> Option<R> {
        let (mut use_it, mut result) = (Some(use_it), None);
        self.visit(index, 1, End::Front, |entry| {
            result = use_it.take().map(|use_it| use_it(entry));
            false
        });
        result
    }

    /// Calls `visit` with up to `count` elements from index `start` on until it returns false. `start` is counted from
    /// the given end, and the elements are visited away from it.
    #[inline]
    pub fn visit(
        &self,
        start: usize,
        count: usize,
        from: End,
        mut visit: impl FnMut(Entry<'_>) -> bool,
    ) {
        let len = self.len();
        let (start, stop) = (start.min(len), start.saturating_add(count).min(len));
        let (start, stop) = match from {
            End::Front => (start, stop),
            End::Back => (len - stop, len - start),
        };
        match (&self.0, from) {
            (Form::Chunk(chunk), End::Front) => {
                chunk.visit(start, stop - start, &mut visit);
            }
            (Form::Chunk(chunk), End::Back) => {
                chunk.iter_to(stop).rev().take(stop - start).all(visit);
            }
            (Form::Tree(tree), _) => tree.visit(start, stop, from == End::Back, visit),
        }
    }

    /// Replaces the element at `index`, which must exist. A listpack takes it whatever its size.
    pub fn set(&mut self, index: usize, text: &[u8], limits: &Limits) {
        match &mut self.0 {
            Form::Chunk(chunk) => chunk.replace(index, text),
            Form::Tree(tree) => {
                tree.edit(index, |leaves, i, at| set(leaves, i, at, text, limits));
                self.nodes_changed(limits);
            }
        }
    }

    /// Inserts an element before `index`, which may be the list's length. A listpack takes it whatever its size.
    pub fn insert(&mut self, index: usize, text: &[u8], limits: &Limits) {
        if index == self.len() {
            return self.push(End::Back, text, limits);
        }
        match &mut self.0 {
            Form::Chunk(chunk) => chunk.insert(index, text),
            Form::Tree(tree) => {
                tree.edit(index, |leaves, i, at| insert(leaves, i, at, text, limits));
                self.nodes_changed(limits);
            }
        }
    }

    /// Removes the elements from index `from` to `to`, exclusive. Both must be in bounds.
    pub fn remove(&mut self, from: usize, to: usize, limits: &Limits) {
        match &mut self.0 {
            Form::Chunk(chunk) => chunk.remove(from, to - from),
            Form::Tree(tree) => {
                // A node at an end stays a chunk: a capped list is trimmed after each push.
                match from {
                    0 => tree.pop(End::Front, to),
                    _ if to == tree.len() => tree.pop(End::Back, to - from),
                    _ => tree.remove(from, to),
                }
                self.nodes_changed(limits);
            }
        }
    }

    /// Removes up to `count` elements equal to `text`, starting at the given end; returns their number.
    pub fn remove_equal(&mut self, text: &[u8], end: End, count: usize, limits: &Limits) -> usize {
        let mut sweep = Sweep::new(count);
        self.sweep(text, end, &mut sweep, usize::MAX, limits);
        count - sweep.left
    }

    /// A part of [`List::remove_equal`], which compares about `budget` elements; returns whether it was the last.
    pub fn sweep(
        &mut self,
        text: &[u8],
        end: End,
        sweep: &mut Sweep,
        budget: usize,
        limits: &Limits,
    ) -> bool {
        let needle = Needle::new(text);
        match &mut self.0 {
            Form::Chunk(chunk) => {
                sweep.left -= chunk.remove_nearest(&needle, end, sweep.left);
                true
            }
            Form::Tree(tree) => {
                sweep.budget = budget;
                tree.remove_equal(&needle, end, sweep);
                self.nodes_changed(limits);
                sweep.left == 0 || sweep.kept == self.len()
            }
        }
    }

    /// Calls `visit` with the node that contains the element at `index`, and returns the index of the next node's first
    /// element; `None` if there is no such element.
    pub fn visit_node(&self, index: usize, visit: impl FnOnce(NodeRef<'_>)) -> Option<usize> {
        if index >= self.len() {
            return None;
        }
        match &self.0 {
            Form::Chunk(chunk) => {
                visit(NodeRef::Packed(chunk));
                Some(chunk.len())
            }
            Form::Tree(tree) => {
                let (node, at) = tree.node_at(index);
                let unfactored;
                visit(match node {
                    Node::Packed(chunk) => NodeRef::Packed(chunk),
                    Node::Compressed(c) => NodeRef::Compressed(&c.lzf, c.listpack_bytes as usize),
                    Node::Factored(f) => {
                        unfactored = f.to_chunk();
                        NodeRef::Packed(&unfactored)
                    }
                    Node::Plain(text) => NodeRef::Plain(text),
                });
                Some(index - at + node.len())
            }
        }
    }

    /// Moves the blocks of a part, which begins at element `from`; returns where the next begins. See [`Mover`].
    pub fn defrag(&mut self, from: usize, mover: &mut Mover<'_>) -> Option<usize> {
        match &mut self.0 {
            Form::Chunk(chunk) => chunk.defrag(mover),
            Form::Tree(tree) => return tree.defrag(from, mover),
        }
        None
    }

    /// Empties the list and frees about `budget` nodes; returns whether everything is freed.
    pub fn free_step(&mut self, budget: usize) -> bool {
        match &mut self.0 {
            Form::Chunk(chunk) => {
                *chunk = Chunk::default();
                true
            }
            Form::Tree(tree) => tree.free_step(budget),
        }
    }

    /// Checks the consistency; O(n).
    pub fn invariants(&self) {
        match &self.0 {
            Form::Chunk(chunk) => chunk.invariants(),
            Form::Tree(tree) => {
                tree.invariants();
                assert!(!matches!(
                    tree.only_node(),
                    Some(Node::Compressed(_) | Node::Factored(_))
                ));
            }
        }
    }

    /// The list as a tree, converted if necessary.
    fn tree(&mut self) -> &mut Tree {
        if let Form::Chunk(chunk) = &mut self.0 {
            let chunk = core::mem::take(chunk);
            self.0 = Form::Tree(Box::new(match chunk.is_empty() {
                true => Tree::default(),
                false => Tree::of(Node::Packed(chunk)),
            }));
        }
        match &mut self.0 {
            Form::Tree(tree) => tree,
            Form::Chunk(_) => unreachable!("it has just become a tree"),
        }
    }

    /// Called after a node was added at one end.
    fn node_added(&mut self, end: End, limits: &Limits) {
        self.nodes_changed(limits);
        if limits.compress_depth == 0 {
            self.tree().factor_behind(end);
        }
    }

    /// Called after nodes were added or removed: updates which nodes are compressed.
    fn nodes_changed(&mut self, limits: &Limits) {
        let Form::Tree(tree) = &mut self.0 else {
            return;
        };
        match tree.nodes() {
            // (It may get elements again at once, in RPOPLPUSH, and is still a quicklist then.)
            0 => {}
            // An only node is never compressed.
            1 => tree.update_compression(1),
            _ if limits.compress_depth > 0 => tree.update_compression(limits.compress_depth),
            _ => {}
        }
    }
}

/// A node in the form for snapshots.
#[derive(Clone, Copy, Debug)]
pub enum NodeRef<'a> {
    /// A listpack: see [`Chunk::write_listpack`].
    Packed(&'a Chunk),
    /// A compressed listpack and its uncompressed size.
    Compressed(&'a [u8], usize),
    /// A single element.
    Plain(&'a [u8]),
}

/// Replaces element `at` of node `i`.
fn set(leaves: &mut AdjacentNodes<'_>, i: usize, at: usize, text: &[u8], limits: &Limits) {
    let node = leaves.node(i);
    if node.len() == 1 {
        return leaves.change(i, |node| *node = Node::of(text, limits));
    }
    let compressed = matches!(node, Node::Compressed(_));
    let fits = leaves.change(i, |node| match node.chunk_mut() {
        Some(chunk) if chunk.takes_instead(at, text.len(), limits) => {
            chunk.replace(at, text);
            true
        }
        _ => false,
    });
    if !fits {
        // Split the node: elements before it, the new element alone, elements after it.
        let mut behind = Chunk::default();
        leaves.change(i, |node| {
            if let Some(chunk) = node.chunk_mut() {
                behind = chunk.split_off(at + 1);
                if at > 0 {
                    chunk.remove(at, 1);
                }
            }
        });
        let alone = if at == 0 { i } else { i + 1 };
        if at == 0 {
            leaves.change(i, |node| *node = Node::of(text, limits));
        } else {
            leaves.insert(alone, Node::of(text, limits));
        }
        if !behind.is_empty() {
            leaves.insert(alone + 1, Node::Packed(behind));
        }
    }
    if compressed {
        (i..leaves.count().min(i + 3)).for_each(|i| leaves.change(i, Node::compress));
    }
}

/// Inserts an element before element `at` of node `i`.
fn insert(leaves: &mut AdjacentNodes<'_>, i: usize, at: usize, text: &[u8], limits: &Limits) {
    let fits = leaves.node(i).takes(text.len(), limits);
    if !fits && at == 0 {
        // At a node's start: try the end of the previous node, or a new node in between.
        if i > 0 && leaves.node(i - 1).takes(text.len(), limits) {
            return put(leaves, i - 1, leaves.node(i - 1).len(), text);
        }
        return leaves.insert(i, Node::of(text, limits));
    }
    if fits {
        return put(leaves, i, at, text);
    }
    let mut behind = Chunk::default();
    let compressed = matches!(leaves.node(i), Node::Compressed(_));
    leaves.change(i, |node| {
        if let Some(chunk) = node.chunk_mut() {
            behind = chunk.split_off(at);
        }
    });
    leaves.insert(i + 1, Node::Packed(behind));
    if compressed {
        leaves.change(i, Node::compress);
        leaves.change(i + 1, Node::compress);
    }
    // Insert into the smaller half, else into the other one, else into a new node in between.
    let (left, right) = (leaves.node(i).len(), leaves.node(i + 1).len());
    if left <= right && leaves.node(i).takes(text.len(), limits) {
        put(leaves, i, left, text);
    } else if leaves.node(i + 1).takes(text.len(), limits) {
        put(leaves, i + 1, 0, text);
    } else if leaves.node(i).takes(text.len(), limits) {
        put(leaves, i, left, text);
    } else {
        leaves.insert(i + 1, Node::of(text, limits));
    }
}

/// Inserts an element into a node with enough room.
fn put(leaves: &mut AdjacentNodes<'_>, i: usize, at: usize, text: &[u8]) {
    leaves.change(i, |node| {
        let compressed = matches!(node, Node::Compressed(_));
        if let Some(chunk) = node.chunk_mut() {
            chunk.insert(at, text);
        }
        if compressed {
            node.compress();
        }
    });
}
