//! An ordered map with cheap clones: a B+tree of reference-counted nodes.
//!
//! A clone shares all nodes; a write copies only the nodes on its path. So snapshots and COPY take constant time and
//! share unchanged data.
//!
//! ```text
//! inner  (lower bound, child) …        2 to FANOUT children; every key of a child ≥ its bound
//! leaf   (key, value) …                1 to FANOUT entries, in order
//! ```
//!
//! If an insertion at the end overfills a node, the node stays nearly full and a new one is started, so maps filled in
//! order are compact. A node that shrinks is merged when it fits into a neighbour.

use crate::copy_on_write::make_mut;
use crate::mover::Mover;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::borrow::Borrow;

/// Maximum number of entries in a leaf, and of children in an inner node.
const FANOUT: usize = 32;

/// An ordered map whose clones share their nodes.
#[derive(Debug)]
pub struct OrderedMap<K, V> {
    root: Option<Rc<Node<K, V>>>,
    len: usize,
}

#[derive(Clone, Debug)]
enum Node<K, V> {
    Leaf(Vec<(K, V)>),
    Inner(Vec<(K, Rc<Node<K, V>>)>),
}

impl<K, V> Clone for OrderedMap<K, V> {
    fn clone(&self) -> Self {
        OrderedMap {
            root: self.root.clone(),
            len: self.len,
        }
    }
}

impl<K: Ord, V: PartialEq> PartialEq for OrderedMap<K, V> {
    fn eq(&self, other: &Self) -> bool {
        self.len == other.len && self.iter().eq(other.iter())
    }
}

impl<K: Ord, V: Eq> Eq for OrderedMap<K, V> {}

impl<K, V> Default for OrderedMap<K, V> {
    fn default() -> Self {
        OrderedMap { root: None, len: 0 }
    }
}

impl<K, V> Default for Node<K, V> {
    fn default() -> Self {
        Node::Leaf(Vec::new())
    }
}

/// Index of the child that may contain a key.
fn child_of<K, V, Q>(children: &[(K, Rc<Node<K, V>>)], key: &Q) -> usize
where
    K: Ord + Borrow<Q>,
    Q: Ord + ?Sized,
{
    children
        .partition_point(|(bound, _)| bound.borrow() <= key)
        .saturating_sub(1)
}

impl<K: Ord, V> OrderedMap<K, V> {
    /// Number of entries.
    pub fn len(&self) -> usize {
        self.len
    }

    /// Whether there are no entries.
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Approximate heap memory, without what the keys and values own.
    pub fn memory_bytes(&self) -> usize {
        self.len * size_of::<(K, V)>() * 5 / 4
    }

    /// The leaf that may contain a key.
    fn leaf<Q: Ord + ?Sized>(&self, key: &Q) -> &[(K, V)]
    where
        K: Borrow<Q>,
    {
        let Some(mut node) = self.root.as_deref() else {
            return &[];
        };
        loop {
            match node {
                Node::Leaf(entries) => return entries,
                Node::Inner(children) => node = &children[child_of(children, key)].1,
            }
        }
    }

    /// The key and value for a key.
    pub fn entry<Q: Ord + ?Sized>(&self, key: &Q) -> Option<(&K, &V)>
    where
        K: Borrow<Q>,
    {
        let leaf = self.leaf(key);
        let at = leaf.binary_search_by(|(k, _)| k.borrow().cmp(key)).ok()?;
        leaf.get(at).map(|(k, v)| (k, v))
    }

    /// The value of a key.
    pub fn get<Q: Ord + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        self.entry(key).map(|(_, value)| value)
    }

    /// The first entry.
    pub fn first(&self) -> Option<(&K, &V)> {
        self.iter().next()
    }

    /// The last entry.
    pub fn last(&self) -> Option<(&K, &V)> {
        let mut node = self.root.as_deref()?;
        loop {
            match node {
                Node::Leaf(entries) => return entries.last().map(|(k, v)| (k, v)),
                Node::Inner(children) => node = &children.last()?.1,
            }
        }
    }

    /// The last entry with a key of at most `key`.
    pub fn floor<Q: Ord + ?Sized>(&self, key: &Q) -> Option<(&K, &V)>
    where
        K: Borrow<Q>,
    {
        self.before(|k| k.borrow() <= key)
    }

    /// The last entry with a key below `key`.
    pub fn below<Q: Ord + ?Sized>(&self, key: &Q) -> Option<(&K, &V)>
    where
        K: Borrow<Q>,
    {
        self.before(|k| k.borrow() < key)
    }

    /// The last entry for which `is_before` returns true. It must be true for all keys up to some point.
    fn before(&self, is_before: impl Fn(&K) -> bool) -> Option<(&K, &V)> {
        let mut node = self.root.as_deref()?;
        // The fallback if a child no longer has a key at its lower bound.
        let mut left: Option<&Node<K, V>> = None;
        loop {
            match node {
                Node::Leaf(entries) => {
                    let at = entries.partition_point(|(k, _)| is_before(k));
                    match (at.checked_sub(1), left.take()) {
                        (Some(at), _) => return entries.get(at).map(|(k, v)| (k, v)),
                        (None, Some(other)) => node = other,
                        (None, None) => return None,
                    }
                }
                Node::Inner(children) => {
                    let at = children.partition_point(|(bound, _)| is_before(bound));
                    let at = at.saturating_sub(1);
                    if let Some(other) = at.checked_sub(1) {
                        left = Some(&children[other].1);
                    }
                    node = &children[at].1;
                }
            }
        }
    }

    /// All entries in order.
    pub fn iter(&self) -> Iter<'_, K, V> {
        let mut leaf: &[(K, V)] = &[];
        let mut node = self.root.as_deref();
        while let Some(here) = node {
            node = match here {
                Node::Leaf(entries) => {
                    leaf = entries;
                    None
                }
                Node::Inner(children) => children.first().map(|(_, child)| &**child),
            };
        }
        Iter {
            tree: self,
            leaf,
            at: 0,
        }
    }

    /// The entries with keys of at least `key`.
    pub fn iter_from(&self, key: &K) -> Iter<'_, K, V> {
        let (leaf, at) = self.seek(|k| k < key);
        Iter {
            tree: self,
            leaf,
            at,
        }
    }

    /// The entries with keys above `key`.
    pub fn iter_after(&self, key: &K) -> Iter<'_, K, V> {
        let (leaf, at) = self.seek(|k| k <= key);
        Iter {
            tree: self,
            leaf,
            at,
        }
    }

    /// The position of the first entry for which `is_before` returns false.
    fn seek(&self, is_before: impl Fn(&K) -> bool) -> (&[(K, V)], usize) {
        let Some(mut node) = self.root.as_deref() else {
            return (&[], 0);
        };
        let mut right: Option<&Node<K, V>> = None;
        loop {
            match node {
                Node::Leaf(entries) => {
                    let at = entries.partition_point(|(k, _)| is_before(k));
                    match right.take() {
                        Some(other) if at == entries.len() => node = other,
                        _ => return (entries, at),
                    }
                }
                Node::Inner(children) => {
                    let at = children.partition_point(|(bound, _)| is_before(bound));
                    let at = at.saturating_sub(1);
                    if let Some((_, other)) = children.get(at + 1) {
                        right = Some(other);
                    }
                    node = &children[at].1;
                }
            }
        }
    }

    /// Empties the map and frees about `budget` nodes; returns whether everything is freed.
    pub fn free_step(&mut self, budget: usize) -> bool {
        self.len = 0;
        for _ in 0..budget.max(1) {
            match &mut self.root {
                None => return true,
                Some(root) => {
                    if free_last(root) {
                        self.root = None;
                    }
                }
            }
        }
        self.root.is_none()
    }

    /// The values that the next node of [`OrderedMap::free_step`] would drop, for those that need steps of their own.
    pub fn freed_next(&mut self) -> impl Iterator<Item = &mut V> {
        let mut node = self.root.as_mut().and_then(Rc::get_mut);
        let entries = loop {
            node = match node {
                Some(Node::Inner(children)) => {
                    children.last_mut().and_then(|(_, last)| Rc::get_mut(last))
                }
                Some(Node::Leaf(entries)) => break &mut entries[..],
                None => break &mut [],
            };
        };
        entries.iter_mut().map(|(_, value)| value)
    }

    /// Moves the nodes that begin with this key, and has `move_key` see its copies and the bounds of these nodes. So a call
    /// for each key moves each node once. Returns the key's value, unless a clone shares it.
    pub fn defrag(
        &mut self,
        key: &K,
        mover: &mut Mover<'_>,
        move_key: &mut dyn FnMut(&mut K, &mut Mover<'_>),
    ) -> Option<&mut V> {
        let mut node = self.root.as_mut()?;
        let mut is_first = first_key(node) == key;
        loop {
            let own = match is_first {
                true => mover.move_counted(node)?,
                false => Rc::get_mut(node)?,
            };
            match own {
                Node::Leaf(entries) => {
                    if is_first {
                        move_items(entries, mover);
                    }
                    let at = entries.binary_search_by(|(k, _)| k.cmp(key)).ok()?;
                    let (key, value) = &mut entries[at];
                    move_key(key, mover);
                    return Some(value);
                }
                Node::Inner(children) => {
                    if is_first {
                        move_items(children, mover);
                    }
                    let at = child_of(children, key);
                    let (bound, child) = &mut children[at];
                    is_first = first_key(child) == key;
                    if is_first {
                        move_key(bound, mover);
                    }
                    node = child;
                }
            }
        }
    }

    /// Checks the consistency; O(n).
    pub fn invariants(&self)
    where
        K: core::fmt::Debug,
    {
        fn check<K: Ord + core::fmt::Debug, V>(
            node: &Node<K, V>,
            least: Option<&K>,
        ) -> (usize, usize) {
            match node {
                Node::Leaf(entries) => {
                    assert!(!entries.is_empty() && entries.len() <= FANOUT);
                    assert!(entries.is_sorted_by(|a, b| a.0 < b.0));
                    assert!(least.is_none_or(|least| *least <= entries[0].0));
                    (entries.len(), 1)
                }
                Node::Inner(children) => {
                    assert!(children.len() >= 2 && children.len() <= FANOUT);
                    assert!(children.is_sorted_by(|a, b| a.0 < b.0));
                    let mut sum = (0, None);
                    for (i, (bound, child)) in children.iter().enumerate() {
                        assert!(i > 0 || least.is_none_or(|least| least <= bound));
                        let (len, depth) = check(child, Some(bound));
                        assert!(sum.1.is_none_or(|d| d == depth), "leaves at one depth");
                        sum = (sum.0 + len, Some(depth));
                    }
                    (sum.0, sum.1.unwrap_or(0) + 1)
                }
            }
        }
        let len = self.root.as_ref().map_or(0, |root| check(root, None).0);
        assert_eq!(len, self.len);
        assert!(self.iter().map(|(k, _)| k).is_sorted_by(|a, b| a < b));
    }
}

fn first_key<K, V>(mut node: &Node<K, V>) -> &K {
    loop {
        match node {
            Node::Leaf(entries) => return &entries[0].0,
            Node::Inner(children) => node = &children[0].1,
        }
    }
}

fn move_items<T>(items: &mut Vec<T>, mover: &mut Mover<'_>) {
    if mover.wants(&items[..]) {
        let mut moved = Vec::with_capacity(items.capacity());
        moved.append(items);
        *items = moved;
    }
}

/// Drops the last leaf, or a larger part if it is shared; returns whether the node is empty.
fn free_last<K, V>(node: &mut Rc<Node<K, V>>) -> bool {
    match Rc::get_mut(node) {
        Some(Node::Inner(children)) => {
            if children.last_mut().is_none_or(|(_, last)| free_last(last)) {
                children.pop();
            }
            children.is_empty()
        }
        Some(Node::Leaf(_)) | None => true,
    }
}

/// The result of an insertion into a node: the replaced value, and the node's second half if it split.
struct Put<K, V> {
    old: Option<V>,
    split: Option<(K, Rc<Node<K, V>>)>,
}

impl<K: Ord + Clone, V: Clone> OrderedMap<K, V> {
    /// Inserts an entry; returns the replaced value.
    pub fn insert(&mut self, key: K, value: V) -> Option<V> {
        let Some(root) = &mut self.root else {
            self.root = Some(Rc::new(Node::Leaf(alloc::vec![(key, value)])));
            self.len = 1;
            return None;
        };
        let Put { old, split } = put(root, key, value);
        if let Some((bound, right)) = split {
            let least = match &**root {
                Node::Leaf(entries) => entries[0].0.clone(),
                Node::Inner(children) => children[0].0.clone(),
            };
            let left = Rc::clone(root);
            *root = Rc::new(Node::Inner(alloc::vec![(least, left), (bound, right)]));
        }
        self.len += usize::from(old.is_none());
        old
    }

    /// Removes an entry; returns its value.
    pub fn remove<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
    {
        // Do not copy shared nodes if the key does not exist.
        self.get(key)?;
        let root = self.root.as_mut()?;
        let value = take(root, key)?;
        self.len -= 1;
        loop {
            let next = match &**root {
                Node::Leaf(entries) if entries.is_empty() => None,
                Node::Inner(children) if children.len() == 1 => Some(Rc::clone(&children[0].1)),
                _ => break,
            };
            match next {
                Some(child) => *root = child,
                None => {
                    self.root = None;
                    break;
                }
            }
        }
        Some(value)
    }

    /// Mutable access to the value for a key.
    pub fn get_mut<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<&mut V>
    where
        K: Borrow<Q>,
    {
        self.get(key)?;
        let mut node = make_mut(self.root.as_mut()?);
        loop {
            match node {
                Node::Leaf(entries) => {
                    let at = entries
                        .binary_search_by(|(k, _)| k.borrow().cmp(key))
                        .ok()?;
                    return Some(&mut entries[at].1);
                }
                Node::Inner(children) => {
                    let at = child_of(children, key);
                    node = make_mut(&mut children[at].1);
                }
            }
        }
    }

    /// The last entry, with mutable access to its value.
    pub(crate) fn last_mut(&mut self) -> Option<(&K, &mut V)> {
        let mut node = make_mut(self.root.as_mut()?);
        loop {
            match node {
                Node::Leaf(entries) => return entries.last_mut().map(|(k, v)| (&*k, v)),
                Node::Inner(children) => node = make_mut(&mut children.last_mut()?.1),
            }
        }
    }
}

fn put<K: Ord + Clone, V: Clone>(node: &mut Rc<Node<K, V>>, key: K, value: V) -> Put<K, V> {
    match make_mut(node) {
        Node::Leaf(entries) => {
            let at = match entries.binary_search_by(|(k, _)| k.cmp(&key)) {
                Ok(at) => {
                    let old = core::mem::replace(&mut entries[at].1, value);
                    return Put {
                        old: Some(old),
                        split: None,
                    };
                }
                Err(at) => at,
            };
            entries.insert(at, (key, value));
            let split = split(entries, at).map(|right| {
                let bound = right[0].0.clone();
                (bound, Rc::new(Node::Leaf(right)))
            });
            Put { old: None, split }
        }
        Node::Inner(children) => {
            let at = child_of(children, &key);
            if key < children[at].0 {
                children[at].0 = key.clone();
            }
            let mut done = put(&mut children[at].1, key, value);
            if let Some(right) = done.split.take() {
                children.insert(at + 1, right);
                done.split = split(children, at + 1).map(|right| {
                    let bound = right[0].0.clone();
                    (bound, Rc::new(Node::Inner(right)))
                });
            }
            done
        }
    }
}

/// Splits a list that the element inserted at `at` made too long: in the middle or, if it was added at the end, there.
fn split<T>(list: &mut Vec<T>, at: usize) -> Option<Vec<T>> {
    if list.len() <= FANOUT {
        return None;
    }
    // Inner nodes need at least two children, so two are moved.
    let middle = if at + 1 == list.len() {
        list.len() - 2
    } else {
        list.len() / 2
    };
    Some(list.split_off(middle))
}

fn take<K, V, Q>(node: &mut Rc<Node<K, V>>, key: &Q) -> Option<V>
where
    K: Ord + Clone + Borrow<Q>,
    V: Clone,
    Q: Ord + ?Sized,
{
    match make_mut(node) {
        Node::Leaf(entries) => {
            let at = entries
                .binary_search_by(|(k, _)| k.borrow().cmp(key))
                .ok()?;
            Some(entries.remove(at).1)
        }
        Node::Inner(children) => {
            let at = child_of(children, key);
            let value = take(&mut children[at].1, key)?;
            rebalance(children, at);
            Some(value)
        }
    }
}

/// Called after child `at` has shrunk: removes it if it is empty, or merges it with a neighbour if it fits.
fn rebalance<K: Clone, V: Clone>(children: &mut Vec<(K, Rc<Node<K, V>>)>, at: usize) {
    let size = |node: &Node<K, V>| match node {
        Node::Leaf(entries) => entries.len(),
        Node::Inner(children) => children.len(),
    };
    let len = size(&children[at].1);
    let single = len == 1 && matches!(&*children[at].1, Node::Inner(_));
    if len == 0 {
        children.remove(at);
        return;
    }
    if len > FANOUT / 4 && !single {
        return;
    }
    let fits =
        |other: usize| (children.get(other)).is_some_and(|(_, node)| size(node) + len <= FANOUT);
    let left = if at > 0 && fits(at - 1) {
        at - 1
    } else if fits(at + 1) {
        at
    } else if single {
        // An inner node with a single child next to a full neighbour: distribute the children evenly.
        let left = at.saturating_sub(1);
        if left + 1 < children.len() {
            let (_, right) = children.remove(left + 1);
            join(&mut children[left].1, right);
            if let Node::Inner(all) = make_mut(&mut children[left].1) {
                let right = all.split_off(all.len() / 2);
                let bound = right[0].0.clone();
                children.insert(left + 1, (bound, Rc::new(Node::Inner(right))));
            }
        }
        return;
    } else {
        return;
    };
    let (_, right) = children.remove(left + 1);
    join(&mut children[left].1, right);
}

/// Appends all entries of `right` to `left`.
fn join<K: Clone, V: Clone>(left: &mut Rc<Node<K, V>>, right: Rc<Node<K, V>>) {
    match (make_mut(left), Rc::unwrap_or_clone(right)) {
        (Node::Leaf(left), Node::Leaf(right)) => left.extend(right),
        (Node::Inner(left), Node::Inner(right)) => left.extend(right),
        // All leaves have the same depth, so siblings have the same type.
        _ => {}
    }
}

/// Iterates over the entries. Holds one leaf, and looks up the next one after its end.
#[derive(Clone, Debug)]
pub struct Iter<'a, K, V> {
    tree: &'a OrderedMap<K, V>,
    leaf: &'a [(K, V)],
    at: usize,
}

impl<'a, K: Ord, V> Iterator for Iter<'a, K, V> {
    type Item = (&'a K, &'a V);

    fn next(&mut self) -> Option<Self::Item> {
        if self.at == self.leaf.len() {
            let (last, _) = self.leaf.last()?;
            (self.leaf, self.at) = self.tree.seek(|k| k <= last);
        }
        let (key, value) = self.leaf.get(self.at)?;
        self.at += 1;
        Some((key, value))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::collections::BTreeMap;
    use proptest::prelude::*;

    #[test]
    fn filling_in_order_gives_full_nodes() {
        let mut tree = OrderedMap::default();
        for i in 0..10_000u32 {
            assert_eq!(tree.insert(i, i), None);
        }
        tree.invariants();
        fn leaves<K, V>(node: &Node<K, V>) -> usize {
            match node {
                Node::Leaf(_) => 1,
                Node::Inner(children) => children.iter().map(|(_, c)| leaves(c)).sum(),
            }
        }
        let leaves = leaves(tree.root.as_ref().unwrap());
        assert!(leaves <= 10_000 / (FANOUT - 1) + 2, "{leaves}");
    }

    #[test]
    fn clones_share_unchanged_nodes() {
        let mut tree = OrderedMap::default();
        (0..10_000u32).for_each(|i| drop(tree.insert(i, Rc::new(i))));
        let copy = tree.clone();
        *tree.get_mut(&5000).unwrap() = Rc::new(1);
        let same = tree
            .iter()
            .zip(copy.iter())
            .filter(|((_, a), (_, b))| Rc::ptr_eq(a, b) && Rc::strong_count(a) == 1)
            .count();
        assert!(same > 10_000 - 2 * FANOUT, "{same}");
        assert!(tree.remove(&20_000).is_none());
    }

    #[test]
    fn trees_are_freed_in_steps() {
        let mut tree = OrderedMap::default();
        for i in 0..10_000u32 {
            tree.insert(i, i);
        }
        let copy = tree.clone();
        assert!(tree.free_step(1), "what is shared is left to the other");
        let mut copy = copy;
        let mut steps = 1;
        while !copy.free_step(10) {
            steps += 1;
        }
        assert!((30..60).contains(&steps), "{steps}");
        assert!(copy.is_empty() && copy.iter().next().is_none());
    }

    proptest! {
        #[test]
        fn tree_behaves_like_a_map(ops in prop::collection::vec((0u8..10, 0u16..400, any::<u8>()), 1..1500)) {
            let (mut tree, mut model) = (OrderedMap::<u16, u8>::default(), BTreeMap::<u16, u8>::new());
            let mut copies = Vec::new();
            for (i, (op, key, value)) in ops.into_iter().enumerate() {
                match op {
                    0..4 => prop_assert_eq!(tree.insert(key, value), model.insert(key, value)),
                    4..8 => prop_assert_eq!(tree.remove(&key), model.remove(&key)),
                    8 => {
                        let (a, b) = (tree.get_mut(&key), model.get_mut(&key));
                        prop_assert_eq!(&a, &b);
                        if let (Some(a), Some(b)) = (a, b) {
                            *a = value;
                            *b = value;
                        }
                        // Removes several entries from the start, like trimming.
                        if value < 20 {
                            while let Some((&first, _)) = tree.first().filter(|(k, _)| **k < key) {
                                tree.remove(&first);
                                model.remove(&first);
                            }
                        }
                    }
                    _ if copies.len() < 5 => copies.push((tree.clone(), model.clone())),
                    _ => {}
                }
                prop_assert_eq!(tree.last(), model.last_key_value());
                prop_assert_eq!(tree.first(), model.first_key_value());
                prop_assert_eq!(tree.floor(&key), model.range(..=key).next_back());
                prop_assert_eq!(tree.below(&key), model.range(..key).next_back());
                prop_assert_eq!(tree.iter_from(&key).next(), model.range(key..).next());
                if i % 50 == 0 {
                    tree.invariants();
                    prop_assert!(tree.iter_after(&key).eq(model.range(key + 1..)));
                }
            }
            copies.push((tree, model));
            for (tree, model) in copies {
                tree.invariants();
                prop_assert!(tree.iter().eq(model.iter()));
            }
        }
    }
}
