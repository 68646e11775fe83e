//! The hash table for large hashes and sets: compact, with few cache misses and cheap snapshots.
//!
//! Entries are packed into *leaves* of up to 48 entries and 4 KiB, each a single allocation for one range of hashes. A
//! shallow tree of *nodes* with up to 64 children finds the leaf by the leading hash bits. A full leaf splits by the
//! next bit; the table is never rehashed as a whole.
//!
//! Nodes and leaves are reference-counted: `clone` is O(1) and gives a snapshot. A later write copies only the leaf
//! that it changes and the nodes above, each of bounded size.
//!
//! Entries are ordered by hash. Iteration visits leaf after leaf, and a scan cursor is a position in hash order. So
//! scans need no state, and find every entry that exists throughout, however the table changes. Hashes use SipHash-1-3
//! with a secret key against hash flooding.

mod leaf;
mod node;
pub(crate) mod probe;

pub use probe::prefetch_lines;

use crate::copy_on_write::make_mut;
use crate::mover::Mover;
use crate::siphash::siphash;
use alloc::rc::Rc;
use leaf::{EntryPosition, Leaf, LeafIter};
use node::{Children, Node, Range};
use smallvec::SmallVec;

/// The cursor of a collection's scan is this many leading bits of a hash. A client's cursor has no room for more.
pub const CURSOR_BITS: u32 = 30;
const CURSOR_SHIFT: u32 = 64 - CURSOR_BITS;

/// A map from byte strings to byte strings with O(1) snapshots.
#[derive(Clone)]
pub struct HashTable {
    root: Option<Rc<Node>>,
    /// What [`free_step`](Self::free_step) still has to free.
    dying: Option<Rc<Node>>,
    len: usize,
    memory: usize,
    order: Order,
}

/// A lookup prepared for prefetching, before its data is in the cache.
#[derive(Clone, Copy)]
pub struct Ahead<'a> {
    root: &'a Node,
    hash: u64,
}

impl Ahead<'_> {
    /// Whether the table has the field for which this lookup was prepared.
    #[inline]
    pub fn finds(self, field: &[u8]) -> bool {
        (self.root.leaf(self.hash).find(self.hash as u8, field)).is_some()
    }
}

/// How many lookups are prefetched together. More would exceed the processor's queue of pending loads.
pub const TOGETHER: usize = 32;

/// Prefetches what the given lookups will read. Call it before the first lookup.
///
/// Each step of a lookup depends on the previous one, so all lookups advance together to overlap their cache misses.
pub fn fetch<'a>(lookups: impl IntoIterator<Item = Ahead<'a>>) {
    let mut lookups = lookups.into_iter();
    loop {
        let mut some = SmallVec::<Ahead<'a>, TOGETHER>::new();
        (lookups.by_ref().take(TOGETHER)).for_each(|ahead| some.push(ahead));
        // A short loop of its own, so that the processor goes down through the nodes for several at once.
        let leaves: SmallVec<&Leaf, TOGETHER> = some
            .iter()
            .map(|ahead| ahead.root.leaf(ahead.hash))
            .collect();
        leaves.iter().for_each(|leaf| leaf.prefetch());
        for (leaf, ahead) in leaves.iter().zip(&some) {
            leaf.prefetch_entry(ahead.hash as u8);
        }
        if some.len() < TOGETHER {
            return;
        }
    }
}

/// How a field's position in the order is computed.
#[derive(Clone, Copy, Debug)]
enum Order {
    /// From the field's first eight bytes, big-endian.
    Prefix,
    /// By the hash function with this secret key.
    Hashed((u64, u64)),
}

impl Order {
    #[inline]
    fn hash(self, field: &[u8]) -> u64 {
        match self {
            Order::Hashed(key) => hash_with(key, field),
            Order::Prefix => field
                .first_chunk()
                .map_or(0, |first| u64::from_be_bytes(*first)),
        }
    }
}

/// A position in an iteration. Valid for the table and its clones as long as they do not change.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Position {
    /// A hash in the leaf where the iteration continues.
    hash: u64,
    /// Index of the next entry in that leaf.
    index: usize,
    at_end: bool,
}

impl HashTable {
    /// An empty table; `key` is the secret key of its hash function.
    pub fn new(key: (u64, u64)) -> HashTable {
        HashTable::of_order(Order::Hashed(key))
    }

    /// Whether one table is a clone of the other, and neither has changed since.
    pub fn is_clone_of(&self, other: &HashTable) -> bool {
        self.root.as_ref().map(Rc::as_ptr) == other.root.as_ref().map(Rc::as_ptr)
    }

    /// An empty table ordered by the fields' first eight bytes. Every field needs at least eight bytes, and few may
    /// start with the same eight.
    pub(crate) fn in_order() -> HashTable {
        HashTable::of_order(Order::Prefix)
    }

    fn of_order(order: Order) -> HashTable {
        HashTable {
            root: None,
            dying: None,
            len: 0,
            memory: 0,
            order,
        }
    }

    /// Number of entries.
    pub fn len(&self) -> usize {
        self.len
    }

    /// Whether there are no entries.
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Heap memory reachable from this table. Data shared with clones counts for each of them.
    pub(crate) fn memory_bytes(&self) -> usize {
        self.memory
    }

    /// The hash of a field.
    #[inline]
    pub(crate) fn hash(&self, field: &[u8]) -> u64 {
        self.order.hash(field)
    }

    /// The first field in hash order.
    pub fn first(&self) -> Option<&[u8]> {
        self.fields_beside(0)?.min_by_key(|field| self.hash(field))
    }

    /// The last field in hash order.
    pub fn last(&self) -> Option<&[u8]> {
        let fields = self.fields_beside(self.len.checked_sub(1)?)?;
        fields.max_by_key(|field| self.hash(field))
    }

    /// The fields of the leaf that has the `n`-th entry.
    fn fields_beside(&self, n: usize) -> Option<impl Iterator<Item = &[u8]>> {
        let (leaf, _) = self.root.as_ref()?.nth(n)?;
        Some(leaf.iter().map(|place| leaf.pair(&place).0))
    }

    /// Entries leaf by leaf in hash order: all with hashes below `end`, and a few others.
    pub(crate) fn iter_until(&self, end: u64) -> impl Iterator<Item = (&[u8], &[u8])> {
        let mut from = Some(0);
        core::iter::from_fn(move || {
            let found = self.root.as_ref()?.locate(from.filter(|from| *from < end)?);
            from = found.range.end();
            Some(found.leaf)
        })
        .flat_map(|leaf| leaf.iter().map(|place| leaf.pair(&place)))
    }

    /// The number of entries in each leaf.
    pub fn leaf_sizes(&self) -> impl Iterator<Item = usize> {
        let mut from = Some(0);
        core::iter::from_fn(move || {
            let found = self.root.as_ref()?.locate(from?);
            from = found.range.end();
            Some(found.leaf.count())
        })
    }

    /// The value of a field.
    #[inline]
    pub fn get(&self, field: &[u8]) -> Option<&[u8]> {
        self.get_hashed(self.hash(field), field)
    }

    /// Like `get`, for a field whose [`hash`](Self::hash) is known.
    #[inline]
    pub(crate) fn get_hashed(&self, hash: u64, field: &[u8]) -> Option<&[u8]> {
        let leaf = self.root.as_ref()?.leaf(hash);
        leaf.find(hash as u8, field).map(|place| leaf.value(&place))
    }

    /// The value of a field without a copy: the leaf that has it, and where. As with a clone of the table, the next write
    /// to that leaf copies it.
    pub fn share(&self, field: &[u8]) -> Option<(Rc<[u8]>, core::ops::Range<usize>)> {
        let hash = self.hash(field);
        let leaf = self.root.as_ref()?.leaf(hash);
        leaf.find(hash as u8, field).map(|place| leaf.share(place))
    }

    /// Prepares a prefetch for the lookup of a field; see [`fetch`].
    #[inline]
    pub fn ahead(&self, field: &[u8]) -> Option<Ahead<'_>> {
        let root = self.root.as_ref()?;
        let hash = self.hash(field);
        Some(Ahead { root, hash })
    }

    /// Whether a field exists.
    pub fn contains(&self, field: &[u8]) -> bool {
        self.get(field).is_some()
    }

    /// Sets a field's value; returns whether the field is new.
    pub fn insert(&mut self, field: &[u8], value: &[u8]) -> bool {
        self.put(self.hash(field), field, value, true)
    }

    /// Adds a new field; returns `false` without a change if it exists.
    pub(crate) fn insert_new(&mut self, field: &[u8], value: &[u8]) -> bool {
        self.put(self.hash(field), field, value, false)
    }

    /// Adds a field whose [`hash`](Self::hash) is known, or with `replace` changes its value; returns whether it is new.
    #[inline]
    pub(crate) fn put(&mut self, hash: u64, field: &[u8], value: &[u8], replace: bool) -> bool {
        loop {
            let root = self.root.get_or_insert_with(|| {
                let node = Node::of_leaf(Leaf::empty());
                self.memory = node.memory_bytes() + Leaf::empty().memory_bytes();
                Rc::new(node)
            });
            let leaf = root.leaf(hash);
            let place = leaf.find(hash as u8, field);
            if place.is_some() && !replace {
                return false;
            }
            let full = !leaf.has_room(field.len(), value.len(), place.as_ref());
            if full && self.split(hash) {
                continue;
            }
            let Some(root) = &mut self.root else {
                return false;
            };
            let root = make_mut(root);
            let leaf = root.leaf_mut(hash, usize::from(place.is_none()));
            let before = leaf.memory_bytes();
            match &place {
                Some(place) => leaf.replace(place, value),
                None => leaf.insert(hash, field, value),
            }
            self.memory = self.memory - before + leaf.memory_bytes();
            self.len += usize::from(place.is_none());
            return place.is_none();
        }
    }

    /// Splits the leaf for this hash; returns `false` if all its hashes are equal.
    #[cold]
    fn split(&mut self, hash: u64) -> bool {
        let (order, memory) = (self.order, &mut self.memory);
        let Some(root) = self.root.as_mut() else {
            return false;
        };
        if root.locate(hash).range.bits == 64 {
            return false;
        }
        let node = make_mut(root);
        if let Some(second) = node.split_leaf(hash, &|field| order.hash(field), memory) {
            let first = core::mem::replace(node, Node::of_leaf(Leaf::empty()));
            *node = Node::of_halves(first, second);
            *memory += node.memory_bytes();
        }
        true
    }

    /// Removes a field; returns whether it existed.
    pub fn remove(&mut self, field: &[u8]) -> bool {
        self.remove_hashed(self.hash(field), field)
    }

    /// Like `remove`, for a field whose [`hash`](Self::hash) is known.
    #[inline]
    pub(crate) fn remove_hashed(&mut self, hash: u64, field: &[u8]) -> bool {
        let Some(root) = self.root.as_mut() else {
            return false;
        };
        // Look it up first: removing a missing field must not copy data that a snapshot shares.
        if root.leaf(hash).find(hash as u8, field).is_none() {
            return false;
        }
        self.len -= 1;
        if self.len == 0 {
            self.root = None;
            self.memory = 0;
            return true;
        }
        make_mut(root).remove(hash, hash as u8, field, &mut self.memory);
        while let Some(only) = root.only_node() {
            self.memory -= root.memory_bytes();
            let only = only.clone();
            *root = only;
        }
        true
    }

    /// The `n`-th entry in iteration order. Uniformly random `n` give uniformly random entries.
    pub fn nth(&self, n: usize) -> Option<(&[u8], &[u8])> {
        let (leaf, index) = self.root.as_ref()?.nth(n)?;
        Some(leaf.pair(&leaf.place(index)))
    }

    /// All entries, by ranges of hashes.
    pub fn iter(&self) -> Iter<'_> {
        self.iter_from(Position::default())
    }

    /// The entries from a position of [`Iter::position`] on. The default position is the start.
    pub fn iter_from(&self, position: Position) -> Iter<'_> {
        let mut iter = Iter {
            path: SmallVec::new(),
            leaf: None,
            at: position,
        };
        if let (Some(root), false) = (&self.root, position.at_end) {
            iter.descend(root, position.hash);
        }
        iter
    }

    /// Calls `emit` with `count` entries from `cursor` on, fewer at the end, and returns the next cursor: 0 at the end.
    /// There are more if others share the last one's cursor position. Start with cursor 0. Every entry that exists
    /// throughout the scan is emitted at least once, whatever is added and removed meanwhile.
    pub(crate) fn scan(
        &self,
        cursor: u64,
        count: usize,
        mut emit: impl FnMut(&[u8], &[u8]),
    ) -> u64 {
        let Some(root) = &self.root else { return 0 };
        let (mut from, mut left) = (cursor << CURSOR_SHIFT, count.max(1));
        let mut last = None; // the cursor position of the last entry given out, when `left` is 0
        loop {
            let found = root.locate(from);
            let leaf = found.leaf;
            if from == found.range.first && leaf.count() <= left && last.is_none() {
                for place in leaf.iter() {
                    let (field, value) = leaf.pair(&place);
                    emit(field, value);
                }
                left -= leaf.count();
                if left == 0 {
                    // The next leaf may continue the last cursor position.
                    last = found.range.end().map(|end| (end - 1) >> CURSOR_SHIFT);
                }
            } else {
                let mut entries: SmallVec<(u64, EntryPosition), { leaf::MAX_ENTRIES }> = leaf
                    .iter()
                    .map(|place| (self.hash(leaf.pair(&place).0), place))
                    .filter(|(hash, _)| *hash >= from)
                    .collect();
                entries.sort_unstable_by_key(|(hash, _)| *hash);
                for (hash, place) in entries {
                    let position = hash >> CURSOR_SHIFT;
                    if last.is_some_and(|last| last != position) {
                        return position;
                    }
                    let (field, value) = leaf.pair(&place);
                    emit(field, value);
                    left = left.saturating_sub(1);
                    if left == 0 {
                        last = Some(position);
                    }
                }
            }
            match found.range.end() {
                None => return 0,
                Some(end) if last.is_some_and(|last| end >> CURSOR_SHIFT != last) => {
                    return end >> CURSOR_SHIFT;
                }
                Some(end) => from = end,
            }
        }
    }

    /// Moves the blocks of a part, which begins at entry `from`; returns where the next begins. See [`Mover`].
    pub(super) fn defrag(&mut self, from: usize, mover: &mut Mover<'_>) -> Option<usize> {
        let next = Rc::get_mut(self.root.as_mut()?)?.defrag(from, mover)?;
        (next < self.len).then_some(next)
    }

    /// Empties the table and frees about `budget` leaves of up to 48 entries; returns whether everything is freed.
    /// Leaves shared with a clone stay alive.
    pub(crate) fn free_step(&mut self, budget: usize) -> bool {
        if let Some(root) = self.root.take() {
            (self.len, self.memory) = (0, 0);
            self.dying = Some(root);
        }
        let mut budget = budget;
        if self
            .dying
            .as_mut()
            .is_none_or(|node| Node::free_step(node, &mut budget))
        {
            self.dying = None;
        }
        self.dying.is_none()
    }

    /// Checks the consistency; O(n).
    pub fn invariants(&self) {
        let (entries, memory, _) = self.root.as_ref().map_or((0, 0, 0), |root| {
            root.invariants(Range::ALL, &|field| self.hash(field))
        });
        assert_eq!((self.len, self.memory), (entries, memory));
        assert!(self.len > 0 || self.root.is_none());
    }
}

impl core::fmt::Debug for HashTable {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.debug_map().entries(self.iter()).finish()
    }
}

/// The hash of a field, transformed so that the density falls from 4/3 to 2/3 over its range.
///
/// With a uniform density, all leaves would be equally full: all would move to the next allocation size at the same
/// time, leaving fragmented pages, and all would split at the same time. Instead, leaves at one end are twice as full
/// as at the other, so all sizes are always in use, and the memory per entry does not depend on the table's size. This
/// is spiral storage (Martin 1979), with x + x(1 − x)/3 instead of its logarithm.
#[inline]
fn hash_with(key: (u64, u64), field: &[u8]) -> u64 {
    let even = siphash(key, field);
    let bend = (u128::from(even) * u128::from(!even)) >> 64;
    even + bend as u64 / 3
}

/// An iterator over entries.
#[derive(Clone)]
pub struct Iter<'a> {
    /// The path of nodes to the leaf, each with the index of its next child.
    path: SmallVec<(&'a Node, usize), 8>,
    leaf: Option<LeafIter<'a>>,
    at: Position,
}

impl<'a> Iter<'a> {
    /// Descends to the leaf for `hash`, and to the entry given by the position.
    fn descend(&mut self, root: &'a Node, hash: u64) {
        let mut node = root;
        loop {
            let index = node.index(hash);
            self.path.push((node, index + 1));
            match node.children() {
                Children::Leaves(children) => {
                    return self.leaf = Some(children[index].to.iter_from(self.at.index));
                }
                Children::Nodes(children) => node = &children[index].to,
            }
        }
    }

    /// Moves to the next leaf.
    fn advance(&mut self) -> Option<()> {
        while let Some((node, next)) = self.path.last_mut() {
            let index = *next;
            *next += 1;
            match node.children() {
                Children::Leaves(children) if index < children.len() => {
                    children.get(index + 1).inspect(|next| next.to.prefetch());
                    self.leaf = Some(children[index].to.iter());
                    return Some(());
                }
                Children::Nodes(children) if index < children.len() => {
                    let child = &*children[index].to;
                    self.path.push((child, 0));
                }
                _ => {
                    self.path.pop();
                }
            }
        }
        self.leaf = None;
        None
    }

    /// The current position, for [`HashTable::iter_from`].
    pub fn position(&self) -> Position {
        match &self.leaf {
            Some(leaf) => Position {
                hash: self.path_hash(),
                index: leaf.index(),
                at_end: false,
            },
            None => Position {
                at_end: true,
                ..Position::default()
            },
        }
    }

    /// The smallest hash of the current leaf.
    fn path_hash(&self) -> u64 {
        self.path
            .iter()
            .fold(0, |hash, (node, next)| hash | node.first_hash(next - 1))
    }
}

impl<'a> Iterator for Iter<'a> {
    type Item = (&'a [u8], &'a [u8]);

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            let leaf = self.leaf.as_mut()?;
            if let Some(place) = leaf.next() {
                return Some(leaf.leaf().pair(&place));
            }
            self.advance()?;
        }
    }
}

#[cfg(test)]
#[path = "hashtable_tests.rs"]
mod tests;
