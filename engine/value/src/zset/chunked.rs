//! A vector in reference-counted chunks: `clone` is O(1), and a write copies only the changed chunk and the nodes
//! above.
//!
//! Chunks and nodes have up to 64 items. An item's path is its index, six bits per level.

use crate::copy_on_write::make_mut_slice;
use alloc::rc::Rc;

const BITS: u32 = 6;
const FANOUT: usize = 1 << BITS;
/// Size of the reference counts before a chunk.
const RC_HEADER: usize = 16;

/// A vector in chunks that clones share. Unused places contain default items.
#[derive(Clone)]
pub(super) struct Chunked<T> {
    root: Node<T>,
    /// Number of levels of nodes above the chunks.
    height: u32,
    len: usize,
    memory: usize,
}

enum Node<T> {
    Items(Rc<[T]>),
    Nodes(Rc<[Node<T>]>),
}

impl<T> Clone for Node<T> {
    fn clone(&self) -> Self {
        match self {
            Node::Items(items) => Node::Items(Rc::clone(items)),
            Node::Nodes(nodes) => Node::Nodes(Rc::clone(nodes)),
        }
    }
}

impl<T> Chunked<T> {
    /// The items of a chunk, by its number, unless it is shared.
    pub(super) fn own_chunk(&mut self, number: usize) -> &mut [T] {
        let (mut node, mut level) = (&mut self.root, self.height);
        if number * FANOUT >= self.len {
            return &mut [];
        }
        loop {
            match node {
                Node::Items(items) => return Rc::get_mut(items).unwrap_or_default(),
                Node::Nodes(nodes) => {
                    level -= 1;
                    let at = (number >> (level * BITS)) % FANOUT;
                    match Rc::get_mut(nodes).and_then(|nodes| nodes.get_mut(at)) {
                        Some(child) => node = child,
                        None => return &mut [],
                    }
                }
            }
        }
    }

    /// The number of chunks.
    pub(super) fn chunks(&self) -> usize {
        self.len.div_ceil(FANOUT)
    }

    /// Whether one is a clone of the other, and no item of either has changed since.
    pub(super) fn is_clone_of(&self, other: &Chunked<T>) -> bool {
        match (&self.root, &other.root) {
            (Node::Items(a), Node::Items(b)) => Rc::ptr_eq(a, b),
            (Node::Nodes(a), Node::Nodes(b)) => Rc::ptr_eq(a, b),
            _ => false,
        }
    }
}

impl<T: Clone + Default> Default for Node<T> {
    fn default() -> Self {
        Node::Items(Rc::default())
    }
}

impl<T: Clone + Default> Node<T> {
    fn memory(&self) -> usize {
        RC_HEADER
            + match self {
                Node::Items(items) => size_of_val::<[T]>(items),
                Node::Nodes(nodes) => size_of_val::<[Node<T>]>(nodes),
            }
    }
}

/// Copies `items` to a slice of length `room`, filled up with default items.
fn resized<T: Clone + Default>(items: &[T], room: usize) -> Rc<[T]> {
    // A range iterator has a known length, so this needs only one allocation.
    (0..room)
        .map(|i| items.get(i).cloned().unwrap_or_default())
        .collect()
}

/// Capacity to allocate for this many items.
fn room(len: usize) -> usize {
    match len {
        0..=4 => len,
        5..=16 => len.next_multiple_of(4),
        _ => len.next_multiple_of(16),
    }
}

impl<T: Clone + Default> Default for Chunked<T> {
    fn default() -> Self {
        Chunked {
            root: Node::default(),
            height: 0,
            len: 0,
            memory: 0,
        }
    }
}

impl<T: Clone + Default> Chunked<T> {
    /// Number of items.
    #[inline]
    pub(super) fn len(&self) -> usize {
        self.len
    }

    /// Heap memory of chunks and nodes, without what the items own.
    pub(super) fn memory_bytes(&self) -> usize {
        self.memory
    }

    /// The item at index `i`, which must be below [`len`](Self::len).
    #[inline]
    pub(super) fn get(&self, i: usize) -> &T {
        let (mut node, mut shift) = (&self.root, BITS * self.height);
        loop {
            match node {
                Node::Nodes(nodes) => {
                    node = &nodes[i >> shift & (FANOUT - 1)];
                    shift -= BITS;
                }
                Node::Items(items) => return &items[i & (FANOUT - 1)],
            }
        }
    }

    /// Mutable access to the item at index `i`. Data shared with clones is copied.
    #[inline]
    pub(super) fn get_mut(&mut self, i: usize) -> &mut T {
        let (mut node, mut shift) = (&mut self.root, BITS * self.height);
        loop {
            match node {
                Node::Nodes(nodes) => {
                    node = &mut make_mut_slice(nodes)[i >> shift & (FANOUT - 1)];
                    shift -= BITS;
                }
                Node::Items(items) => return &mut make_mut_slice(items)[i & (FANOUT - 1)],
            }
        }
    }

    /// Appends an item; returns its index.
    pub(super) fn push(&mut self, item: T) -> usize {
        let i = self.len;
        if i >> (BITS * (self.height + 1)) != 0 {
            let below = core::mem::take(&mut self.root);
            self.root = Node::Nodes(Rc::new([below]));
            self.memory += self.root.memory();
            self.height += 1;
        }
        let memory = &mut self.memory;
        let mut node = &mut self.root;
        let mut shift = BITS * self.height;
        loop {
            let at = i >> shift & (FANOUT - 1);
            if shift > 0 && matches!(node, Node::Items(items) if items.is_empty()) {
                // A new place contains an empty chunk; above the lowest level, it must become a node.
                *node = Node::Nodes(Rc::default());
                *memory += node.memory();
            }
            match node {
                Node::Nodes(nodes) => {
                    if at >= nodes.len() {
                        let before = size_of_val::<[Node<T>]>(nodes);
                        *nodes = resized(nodes, room(at + 1));
                        *memory = *memory + size_of_val::<[Node<T>]>(nodes) - before;
                    }
                    node = &mut make_mut_slice(nodes)[at];
                    shift -= BITS;
                }
                Node::Items(items) => {
                    if items.is_empty() {
                        *memory += RC_HEADER;
                    }
                    if at >= items.len() {
                        let before = size_of_val::<[T]>(items);
                        *items = resized(items, room(at + 1));
                        *memory = *memory + size_of_val::<[T]>(items) - before;
                    }
                    make_mut_slice(items)[at] = item;
                    self.len += 1;
                    return i;
                }
            }
        }
    }

    /// Removes the last item. The memory of empty chunks is kept for reuse.
    pub(super) fn pop(&mut self) -> Option<T> {
        let last = self.len.checked_sub(1)?;
        let item = core::mem::take(self.get_mut(last));
        self.len = last;
        Some(item)
    }

    /// All items.
    pub(super) fn iter(&self) -> impl Iterator<Item = &T> {
        (0..self.len).map(|i| self.get(i))
    }

    /// Frees about `budget` items from the end; returns whether everything is freed. Chunks shared with a clone stay
    /// alive. The vector is unusable after the first call.
    pub(super) fn free_step(&mut self, budget: &mut usize) -> bool {
        fn step<T>(node: &mut Node<T>, budget: &mut usize) -> bool
        where
            T: Clone + Default,
        {
            match node {
                Node::Items(items) => {
                    // A chunk is small enough to be freed at once.
                    *budget = budget.saturating_sub(items.len());
                    true
                }
                Node::Nodes(nodes) => {
                    let Some(nodes) = Rc::get_mut(nodes) else {
                        return true;
                    };
                    for node in nodes.iter_mut().rev() {
                        if matches!(node, Node::Items(items) if items.is_empty()) {
                            continue;
                        }
                        if *budget == 0 || !step(node, budget) {
                            return false;
                        }
                        *node = Node::default();
                    }
                    true
                }
            }
        }
        (self.len, self.memory) = (0, 0);
        if step(&mut self.root, budget) {
            *self = Chunked::default();
            return true;
        }
        false
    }

    /// Checks the accounted memory.
    pub(super) fn invariants(&self) {
        fn memory<T: Clone + Default>(node: &Node<T>) -> usize {
            match node {
                Node::Items(items) if items.is_empty() => 0,
                Node::Items(_) => node.memory(),
                Node::Nodes(nodes) => node.memory() + nodes.iter().map(memory).sum::<usize>(),
            }
        }
        assert_eq!(self.memory, memory(&self.root));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::vec::Vec;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn chunked_behaves_like_a_vec(steps in prop::collection::vec((0u8..8, any::<usize>(), any::<u32>()), 1..300)) {
            let (mut ours, mut model) = (Chunked::<u32>::default(), Vec::new());
            let mut old: Option<(Chunked<u32>, Vec<u32>)> = None;
            for (what, at, value) in steps {
                match what {
                    0..4 => for _ in 0..at % 100 {
                        prop_assert_eq!(ours.push(value), model.len());
                        model.push(value);
                    }
                    4 => for _ in 0..at % 100 {
                        prop_assert_eq!(ours.pop(), model.pop());
                    }
                    5 => old = Some((ours.clone(), model.clone())),
                    _ if model.is_empty() => {}
                    _ => {
                        let at = at % model.len();
                        *ours.get_mut(at) = value;
                        model[at] = value;
                    }
                }
                ours.invariants();
                prop_assert_eq!(ours.len(), model.len());
            }
            prop_assert!(ours.iter().eq(&model));
            if let Some((mut ours, model)) = old {
                prop_assert!(ours.iter().eq(&model));
                while !ours.free_step(&mut 100) {}
                prop_assert_eq!((ours.len(), ours.memory_bytes()), (0, 0));
            }
        }
    }
}
