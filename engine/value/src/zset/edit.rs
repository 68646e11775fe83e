//! Changes to a [`Tree`].

use super::tree::{Child, FANOUT, Hash, MemberPosition, NONE, Node, Slot, Tree};
use crate::copy_on_write::make_mut;
use crate::zset::leaf::Leaf;
use alloc::rc::Rc;
use alloc::vec::Vec;

/// Nodes with fewer children are merged with a neighbour, if both together have at most `JOINED_NODE`.
const SMALL_NODE: usize = FANOUT / 4;
const JOINED_NODE: usize = FANOUT * 3 / 4;

/// Capacity to allocate for this many children.
fn room(children: usize) -> usize {
    children.next_multiple_of(4)
}

/// The result of `Tree::update`.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Updated {
    /// The member was added.
    Added,
    /// The score was changed.
    Changed,
    /// The member had this score already.
    Same,
    /// The callback decided to change nothing.
    Left,
}

impl Tree {
    /// Looks up a member and passes its score to `decide`, which returns the new one, or `None` to change nothing.
    #[inline]
    pub(super) fn update(
        &mut self,
        member: &[u8],
        decide: impl FnOnce(Option<f64>) -> Option<f64>,
    ) -> Updated {
        let hash = self.hash(member);
        let Some(place) = self.find(hash, member) else {
            return match decide(None) {
                Some(score) => {
                    self.add(hash, member, score);
                    Updated::Added
                }
                None => Updated::Left,
            };
        };
        let old = self.leaf(place.leaf).score(place.at);
        match decide(Some(old)) {
            Some(score) if score != old => {
                self.rescore(place, hash, member, score);
                Updated::Changed
            }
            Some(_) => Updated::Same,
            None => Updated::Left,
        }
    }

    /// Adds a new member.
    pub(super) fn add(&mut self, hash: Hash, member: &[u8], score: f64) {
        let leaf = self.put(hash, member, score);
        self.index.insert(hash.0, leaf);
    }

    /// Adds a new member to a leaf, but not to the index. Returns the leaf's number.
    fn put(&mut self, hash: Hash, member: &[u8], score: f64) -> u32 {
        if self.root == NONE {
            self.plant(score);
        }
        let mut number = self.leaf_for(score, member);
        let mut leaf = self.leaf(number);
        if self.is_worth_prefetching() {
            leaf.prefetch();
        }
        let mut at = leaf.place_of(score, member);
        while !leaf.has_room(member.len()) {
            (number, at) = self.make_room(number, at, score);
            leaf = self.leaf(number);
        }
        self.leaf_edit(number, |leaf| leaf.insert(at, hash.tag(), score, member));
        self.count(number, 1);
        self.len += 1;
        number
    }

    /// Gives an empty tree a root with an empty leaf, for members from this score on. Returns the leaf's number.
    fn plant(&mut self, bound: f64) -> u32 {
        self.root = self.new_node(Node::default());
        let number = self.new_leaf(self.root);
        self.node_edit(self.root, |node| {
            node.children.reserve_exact(room(1));
            node.children.push(Child {
                bound,
                count: 0,
                number,
            });
        });
        number
    }

    /// Adds a leaf after the `last`, if there is one, but not its members to the index. Returns the leaf's number.
    pub(super) fn append_leaf(&mut self, last: u32, leaf: Leaf) -> u32 {
        let (bound, count) = (leaf.score(0), leaf.count());
        let number = match last {
            NONE => self.plant(bound),
            _ => self.insert_empty_leaf(last, bound),
        };
        self.leaf_edit(number, |empty| *empty = leaf);
        self.count(number, count as i64);
        self.len += count;
        number
    }

    fn insert_empty_leaf(&mut self, after: u32, bound: f64) -> u32 {
        let child = Child {
            bound,
            count: 0,
            number: NONE,
        };
        self.insert_leaf(after, child, Leaf::default())
    }

    /// Changes the score of the member at a place.
    fn rescore(&mut self, place: MemberPosition, hash: Hash, member: &[u8], score: f64) {
        let leaf = self.leaf(place.leaf);
        let count = leaf.count();
        // If the new score is between those of the leaf's first and last members, the member stays in the leaf.
        let inside = count > 1
            && leaf.compare(0, score, member).is_lt()
            && leaf.compare(count - 1, score, member).is_gt();
        if inside {
            let to = leaf.place_of(score, member);
            let to = if to > place.at { to - 1 } else { to };
            return self.leaf_edit(place.leaf, |leaf| leaf.move_to(place.at, to, score, member));
        }
        // The index is updated once the new leaf is known. Even if the old leaf is freed and its number reused
        // meanwhile, the index entry remains this member's.
        self.cut(place, 1);
        let new = self.put(hash, member, score);
        if new != place.leaf {
            self.index.replace(hash.0, place.leaf, new);
        }
    }

    /// Removes a member; returns its score.
    pub(super) fn remove(&mut self, member: &[u8]) -> Option<f64> {
        let hash = self.hash(member);
        let place = self.find(hash, member)?;
        let score = self.leaf(place.leaf).score(place.at);
        self.remove_at(place, hash);
        Some(score)
    }

    fn remove_at(&mut self, place: MemberPosition, hash: Hash) {
        self.index.remove(hash.0, place.leaf);
        self.cut(place, 1);
    }

    /// Removes `count` members, starting at `rank`.
    pub(super) fn remove_range(&mut self, rank: usize, count: usize) {
        let mut left = count.min(self.len.saturating_sub(rank));
        if left == self.len {
            // All members: drops the whole tree instead of removing them one by one.
            *self = Tree::new(self.key());
            return;
        }
        while left > 0 {
            let Some(place) = self.select(rank) else {
                return;
            };
            if count == 1 {
                return self.pop(place, rank > 0);
            }
            let leaf = self.leaf(place.leaf);
            let n = left.min(leaf.count() - place.at);
            let hashes: smallvec::SmallVec<u32, 64> = (place.at..place.at + n)
                .map(|at| self.hash(leaf.member(at)).0)
                .collect();
            hashes.iter().for_each(|hash| self.index.prefetch(*hash));
            for hash in hashes {
                self.index.remove(hash, place.leaf);
            }
            self.cut(place, n);
            left -= n;
        }
    }

    /// Removes the member at a place, and prefetches for a queue: the one after it, or before it if `back`, is popped next.
    fn pop(&mut self, place: MemberPosition, back: bool) {
        let leaf = self.leaf(place.leaf);
        let hash = self.hash(leaf.member(place.at));
        let next = if back {
            place.at.wrapping_sub(1)
        } else {
            place.at + 1
        };
        let next = (self.is_worth_prefetching() && next < leaf.count())
            .then(|| self.hash(leaf.member(next)));
        next.inspect(|next| self.index.lookup(next.0).prefetch_segment());
        self.remove_at(place, hash);
        next.inspect(|next| self.index.lookup(next.0).prefetch_removal());
    }

    /// Removes `n` members from a leaf, but not from the index; then merges or frees small parts.
    fn cut(&mut self, place: MemberPosition, n: usize) {
        self.leaf_edit(place.leaf, |leaf| leaf.remove(place.at, n));
        self.count(place.leaf, -(n as i64));
        self.len -= n;
        let leaf = self.leaf(place.leaf);
        if leaf.count() == 0 {
            self.drop_leaf(place.leaf);
        } else if leaf.is_small() {
            self.join_leaf(place.leaf);
        }
    }

    /// Changes a leaf and updates the accounted memory.
    #[inline]
    fn leaf_edit(&mut self, number: u32, edit: impl FnOnce(&mut Leaf)) {
        let leaf = &mut self.leaves.get_mut(number as usize).leaf;
        let before = leaf.memory_bytes();
        edit(leaf);
        self.memory = self.memory - before + leaf.memory_bytes();
    }

    /// Changes a node and updates the accounted memory.
    #[inline]
    fn node_edit<R>(&mut self, number: u32, edit: impl FnOnce(&mut Node) -> R) -> R {
        let node = self.nodes.get_mut(number as usize);
        let before = node.memory_bytes();
        // A copied node has no unused capacity.
        let node = make_mut(node);
        let result = edit(node);
        self.memory = self.memory - before + node.memory_bytes();
        result
    }

    /// Updates the counts above a leaf that has gained or lost members.
    #[inline]
    fn count(&mut self, leaf: u32, change: i64) {
        let Slot { parent, about, .. } = self.leaves.get(leaf as usize);
        let (mut child, mut parent, mut about) = (leaf, *parent, *about);
        let mut child_is_node = false;
        while parent != NONE {
            let node = self.nodes.get_mut(parent as usize);
            let before = node.memory_bytes();
            let node = make_mut(node);
            let at = node.find_about(child, about);
            node.children[at].count = node.children[at].count.wrapping_add_signed(change);
            self.memory = self.memory - before + node.memory_bytes();
            let next = (parent, node.parent, node.about);
            if at != usize::from(about) {
                if child_is_node {
                    make_mut(self.nodes.get_mut(child as usize)).about = at as u8;
                } else {
                    self.leaves.get_mut(child as usize).about = at as u8;
                }
            }
            child_is_node = true;
            (child, parent, about) = next;
        }
    }

    fn new_leaf(&mut self, parent: u32) -> u32 {
        let number = self.free_leaf;
        if number == NONE {
            return self.leaves.push(Slot {
                parent,
                ..Slot::default()
            }) as u32;
        }
        let slot = self.leaves.get_mut(number as usize);
        self.free_leaf = core::mem::replace(&mut slot.parent, parent);
        number
    }

    fn new_node(&mut self, node: Node) -> u32 {
        self.memory += node.memory_bytes();
        let number = self.free_node;
        if number == NONE {
            return self.nodes.push(Rc::new(node)) as u32;
        }
        let slot = self.nodes.get_mut(number as usize);
        self.free_node = slot.parent;
        *slot = Rc::new(node);
        number
    }

    /// Frees a node's number for reuse.
    fn free_node(&mut self, number: u32) {
        self.memory -= self.node(number).memory_bytes();
        let next = core::mem::replace(&mut self.free_node, number);
        *self.nodes.get_mut(number as usize) = Rc::new(Node {
            parent: next,
            ..Node::default()
        });
    }

    /// Frees an empty leaf's number for reuse.
    fn free_leaf(&mut self, number: u32) {
        let next = core::mem::replace(&mut self.free_leaf, number);
        self.leaves.get_mut(number as usize).parent = next;
    }

    /// Makes room in a full leaf for a member with this score at index `at`. Returns the leaf and index for the member;
    /// the caller must check for room again.
    fn make_room(&mut self, number: u32, at: usize, score: f64) -> (u32, usize) {
        let leaf = self.leaf(number);
        let count = leaf.count();
        let one = count == 1;
        if at == count && (one || self.neighbour(number, false).is_none()) {
            // Insertions in ascending order leave full leaves behind.
            return (self.insert_empty_leaf(number, score), 0);
        }
        if at == 0 && (one || self.neighbour(number, true).is_none()) {
            // Members arrive in descending order: add a leaf before this one, so that no members move.
            return (self.insert_leaf_before(number, score), 0);
        }
        let cut = leaf.middle();
        let bound = leaf.score(cut);
        let hashes: smallvec::SmallVec<u32, 64> = (cut..count)
            .map(|at| self.hash(leaf.member(at)).0)
            .collect();
        hashes.iter().for_each(|hash| self.index.prefetch(*hash));
        let mut right = Leaf::default();
        self.leaf_edit(number, |leaf| right = leaf.split_off(cut));
        let child = Child {
            bound,
            count: right.count() as u64,
            number: NONE,
        };
        let new = self.insert_leaf(number, child, right);
        for hash in hashes {
            self.index.replace(hash, number, new);
        }
        if at <= cut {
            (number, at)
        } else {
            (new, at - cut)
        }
    }

    /// Inserts a new leaf, which may already have members, after another. Returns its number.
    fn insert_leaf(&mut self, after: u32, child: Child, leaf: Leaf) -> u32 {
        let parent = self.leaves.get(after as usize).parent;
        let number = self.new_leaf(parent);
        self.memory += leaf.memory_bytes();
        self.leaves.get_mut(number as usize).leaf = leaf;
        let moved = child.count;
        self.node_edit(parent, |node| {
            let at = node.find(after);
            node.children[at].count -= moved;
        });
        self.insert_child(parent, after, Child { number, ..child });
        number
    }

    /// Inserts an empty leaf before another. Returns its number.
    fn insert_leaf_before(&mut self, before: u32, score: f64) -> u32 {
        let parent = self.leaves.get(before as usize).parent;
        let number = self.new_leaf(parent);
        let first = self.leaf(before).score(0);
        // The new leaf takes the old one's place in the parent, and the old one is inserted after it.
        let old = self.node_edit(parent, |node| {
            let at = node.find(before);
            let old = node.children[at];
            node.children[at] = Child {
                bound: old.bound.min(score),
                count: 0,
                number,
            };
            old
        });
        self.insert_child(
            parent,
            number,
            Child {
                bound: first,
                ..old
            },
        );
        number
    }

    /// Inserts a child after another. Its members are already counted in the nodes above.
    fn insert_child(&mut self, node: u32, after: u32, child: Child) {
        let full = self.node(node).children.len() == FANOUT;
        let at = self.node(node).find(after);
        let at = at + 1;
        if !full {
            return self.node_edit(node, |node| {
                if node.children.len() == node.children.capacity() {
                    let more = room(node.children.len() + 1) - node.children.len();
                    node.children.reserve_exact(more);
                }
                node.children.insert(at, child);
            });
        }
        // As with leaves, a full node at the tree's right edge stays full.
        let cut = if at == FANOUT && self.is_last(node) {
            FANOUT
        } else {
            FANOUT / 2
        };
        let (level, parent) = (self.node(node).level, self.node(node).parent);
        let mut right = self.node_edit(node, |node| {
            let right = node.children.split_off(cut);
            node.children.shrink_to(room(cut));
            right
        });
        let left_side = at <= cut && cut < FANOUT;
        if left_side {
            self.node_edit(node, |node| {
                node.children.reserve_exact(1);
                node.children.insert(at, child);
            });
        } else {
            right.reserve_exact(1);
            right.insert(at - cut, child);
        }
        let count = right.iter().map(|child| child.count).sum();
        let bound = right[0].bound;
        let numbers: smallvec::SmallVec<u32, FANOUT> =
            right.iter().map(|child| child.number).collect();
        let new = self.new_node(Node {
            parent,
            level,
            children: right,
            ..Node::default()
        });
        for number in numbers {
            self.set_parent(level, number, new);
        }
        let child = Child {
            bound,
            count,
            number: new,
        };
        if parent == NONE {
            return self.grow(node, child);
        }
        self.node_edit(parent, |parent| {
            let at = parent.find(node);
            parent.children[at].count -= count;
        });
        self.insert_child(parent, node, child);
    }

    /// Adds a new root above the old one and its new sibling.
    fn grow(&mut self, old: u32, right: Child) {
        let children = &self.node(old).children;
        let left = Child {
            bound: children[0].bound,
            count: children.iter().map(|child| child.count).sum(),
            number: old,
        };
        let level = self.node(old).level + 1;
        let mut children = Vec::with_capacity(room(2));
        children.extend([left, right]);
        self.root = self.new_node(Node {
            level,
            children,
            ..Node::default()
        });
        let root = self.root;
        self.set_parent(level, old, root);
        self.set_parent(level, right.number, root);
    }

    fn set_parent(&mut self, level: u8, child: u32, parent: u32) {
        if level == 0 {
            self.leaves.get_mut(child as usize).parent = parent;
        } else {
            self.node_edit(child, |node| node.parent = parent);
        }
    }

    /// Whether a node is the last one of its level.
    fn is_last(&self, node: u32) -> bool {
        let (mut child, mut parent) = (node, self.node(node).parent);
        while parent != NONE {
            let above = self.node(parent);
            if above
                .children
                .last()
                .is_none_or(|last| last.number != child)
            {
                return false;
            }
            (child, parent) = (parent, above.parent);
        }
        true
    }

    fn drop_leaf(&mut self, number: u32) {
        let parent = self.leaves.get(number as usize).parent;
        self.free_leaf(number);
        self.remove_child(parent, number);
    }

    /// Removes a child, whose members are no longer counted, from a node; then merges or frees small nodes.
    fn remove_child(&mut self, node: u32, child: u32) {
        let left = self.node_edit(node, |node| {
            let at = node.find(child);
            node.children.remove(at);
            node.children.shrink_to(room(node.children.len()));
            node.children.len()
        });
        let parent = self.node(node).parent;
        if parent == NONE {
            return self.lower_root();
        }
        if left == 0 {
            self.free_node(node);
            self.remove_child(parent, node);
        } else if left < SMALL_NODE {
            self.join_node(node);
        }
    }

    /// Replaces a root whose only child is a node by that node, and removes an empty root.
    fn lower_root(&mut self) {
        while self.root != NONE {
            let root = self.root;
            let node = self.node(root);
            match node.children[..] {
                [] => self.root = NONE,
                [only] if node.level > 0 => {
                    self.root = only.number;
                    self.node_edit(only.number, |node| node.parent = NONE);
                }
                _ => return,
            }
            self.free_node(root);
        }
    }

    /// The pairs (left, right) of a child and its neighbours with the same parent, which could be merged.
    fn pairs(&self, parent: u32, child: u32) -> [Option<(Child, Child)>; 2] {
        let children = &self.node(parent).children;
        let at = self.node(parent).find(child);
        let next = children.get(at + 1).map(|next| (children[at], *next));
        let previous = at
            .checked_sub(1)
            .map(|before| (children[before], children[at]));
        [next, previous]
    }

    /// Merges a small leaf with a neighbour, if the result is not too large.
    fn join_leaf(&mut self, number: u32) {
        let parent = self.leaves.get(number as usize).parent;
        for (left, right) in self.pairs(parent, number).into_iter().flatten() {
            let (first, second) = (self.leaf(left.number), self.leaf(right.number));
            let Some(both) = first.joined(second) else {
                continue;
            };
            // Moves the members of the smaller leaf, since their index entries must be updated.
            let (keep, lose) = if first.count() >= second.count() {
                (left.number, right.number)
            } else {
                (right.number, left.number)
            };
            let moved = self.leaf(lose);
            let hashes: smallvec::SmallVec<u32, 64> = (0..moved.count())
                .map(|at| self.hash(moved.member(at)).0)
                .collect();
            for hash in hashes {
                self.index.replace(hash, lose, keep);
            }
            self.leaf_edit(keep, |leaf| *leaf = both);
            self.leaf_edit(lose, |leaf| *leaf = Leaf::default());
            self.node_edit(parent, |node| {
                let at = node.find(left.number);
                node.children[at].number = keep;
                node.children[at].count += right.count;
                node.children[at + 1].number = lose;
            });
            self.drop_leaf(lose);
            return;
        }
    }

    /// Merges a small node with a neighbour, if the result is not too large.
    fn join_node(&mut self, number: u32) {
        let parent = self.node(number).parent;
        for (left, right) in self.pairs(parent, number).into_iter().flatten() {
            let (first, second) = (self.node(left.number), self.node(right.number));
            if first.children.len() + second.children.len() > JOINED_NODE {
                continue;
            }
            let level = first.level;
            let mut children = second.children.clone();
            // The second node's first child is no longer a first child, so its bound matters now.
            children[0].bound = right.bound;
            for child in &children {
                self.set_parent(level, child.number, left.number);
            }
            self.node_edit(left.number, |node| {
                let more = room(node.children.len() + children.len()) - node.children.len();
                node.children.reserve_exact(more);
                node.children.append(&mut children);
            });
            self.node_edit(parent, |node| {
                let at = node.find(left.number);
                node.children[at].count += right.count;
            });
            self.free_node(right.number);
            self.remove_child(parent, right.number);
            return;
        }
    }
}
