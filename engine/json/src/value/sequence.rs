//! The items of a large array or object, in their order: a B-tree that counts them.
//!
//! Small items lie packed in runs. A large one is a piece of its own. All pieces are reference-counted.

use alloc::rc::Rc;
use alloc::vec::Vec;
use core::ops::Range;
use core::{mem, slice};

use reprise_base::data_type::Mover;
use reprise_value::copy_on_write::make_mut;
use smallvec::SmallVec;

use super::Item;
use super::node::{Node, Trash};
use super::packed::{self, PACKED_MAX, Run};
use super::size::{Size, Window, fit, move_items};
use super::text::{Text, TextBuf};

/// The most items of a run: a lookup goes through them.
const RUN_MAX: usize = 64;

/// The most pieces of a branch.
const BRANCH_MAX: usize = 32;

/// The tree, or a branch of it. Either all its pieces are branches, or none is.
#[derive(Clone, Debug, Default)]
pub(super) struct Sequence {
    pieces: Vec<Piece>,
    /// The size of the pieces.
    below: Size,
    len: usize,
    pub has_names: bool,
}

/// With the number of its items.
#[derive(Clone, Debug)]
pub(super) enum Piece {
    Run(u8, Rc<[u8]>),
    Single(Rc<Single>),
    Branch(usize, Rc<Sequence>),
}

/// An item that does not fit into a run.
#[derive(Clone, Debug, Default)]
pub(super) struct Single {
    pub name: Option<TextBuf>,
    pub node: Node,
}

type Pieces = SmallVec<Piece, 3>;

/// An item packed for a run, if it fits into one.
fn pack(name: Option<Text<'_>>, node: &Node) -> Option<Vec<u8>> {
    let value = node.packed()?;
    let size = name.map_or(0, packed::text_size) + value.len();
    let mut bytes = (size <= PACKED_MAX).then(|| Vec::with_capacity(size))?;
    if let Some(name) = name {
        packed::push_text(&mut bytes, name);
    }
    bytes.extend_from_slice(value);
    Some(bytes)
}

impl Single {
    fn item(&self) -> Item<'_> {
        Item {
            name: self.name.as_ref().map(TextBuf::text),
            value: self.node.value(),
        }
    }
}

impl Piece {
    fn len(&self) -> usize {
        match self {
            Piece::Run(len, _) => usize::from(*len),
            Piece::Single(_) => 1,
            Piece::Branch(len, _) => *len,
        }
    }

    fn size(&self) -> Size {
        match self {
            Piece::Run(_, bytes) => Size::counted(&**bytes),
            Piece::Single(single) => {
                let name = single.name.as_ref().map_or(0, |name| name.text().size());
                Size::counted(&**single) + Size::block(name) + single.node.size()
            }
            Piece::Branch(_, branch) => Size::counted(&**branch) + branch.size(),
        }
    }

    /// One piece for this one and the next, if they are so small that it is not split again soon.
    fn joined(&self, next: &Piece) -> Option<Piece> {
        let is_small = |sum: usize, most: usize| sum <= most * 3 / 4;
        match (self, next) {
            (Piece::Run(m, a), Piece::Run(n, b)) => {
                let fits =
                    is_small((m + n).into(), RUN_MAX) && is_small(a.len() + b.len(), PACKED_MAX);
                fits.then(|| Piece::Run(m + n, [&a[..], b].concat().into()))
            }
            (Piece::Branch(_, a), Piece::Branch(_, b)) => {
                let fits = is_small(a.pieces.len() + b.pieces.len(), BRANCH_MAX);
                fits.then(|| a.branch([&a.pieces[..], &b.pieces].concat()))
            }
            _ => None,
        }
    }
}

impl Sequence {
    pub(super) fn new(has_names: bool, mut pieces: Vec<Piece>) -> Sequence {
        let count = pieces.len();
        fit(&mut pieces, count);
        Sequence {
            below: pieces.iter().map(Piece::size).sum(),
            len: pieces.iter().map(Piece::len).sum(),
            pieces,
            has_names,
        }
    }

    pub(super) fn pieces(&self) -> &[Piece] {
        &self.pieces
    }

    #[inline]
    pub(super) fn len(&self) -> usize {
        self.len
    }

    #[inline]
    pub(super) fn size(&self) -> Size {
        Size::block(size_of_val(&self.pieces[..])) + self.below
    }

    pub(super) fn get(&self, index: usize) -> Option<Item<'_>> {
        let (at, index) = (index < self.len).then(|| self.find(index))?;
        match &self.pieces[at] {
            Piece::Run(_, bytes) => self.run(bytes).from(index).next().map(Item::packed),
            Piece::Single(single) => Some(single.item()),
            Piece::Branch(_, branch) => branch.get(index),
        }
    }

    pub(super) fn items_from(&self, mut index: usize) -> Items<'_> {
        let (mut items, mut branch) = (Items::of_run(self.run(&[])), self);
        while index < branch.len {
            let (at, within) = branch.find(index);
            let is_entered = !matches!(branch.pieces[at], Piece::Single(_));
            (items.rest).push(branch.pieces[at + usize::from(is_entered)..].iter());
            match &branch.pieces[at] {
                Piece::Branch(_, below) => (branch, index) = (below, within),
                Piece::Run(_, bytes) => {
                    items.run = self.run(bytes).from(within);
                    break;
                }
                Piece::Single(_) => break,
            }
        }
        items
    }

    /// All items as one run, if they are packed.
    pub(super) fn to_run(&self) -> Option<Vec<u8>> {
        (self.pieces.iter()).try_fold(Vec::new(), |mut all, piece| {
            let Piece::Run(_, bytes) = piece else {
                return None;
            };
            all.extend_from_slice(bytes);
            Some(all)
        })
    }

    /// Appends packed items, which are at most [`PACKED_MAX`] bytes together.
    pub(super) fn extend(&mut self, bytes: &[u8]) {
        for run in self.runs(bytes) {
            self.change(self.len, |leaf, _, _| {
                let end = leaf.pieces.len();
                leaf.splice(end..end, SmallVec::from([run]));
            });
        }
    }

    pub(super) fn insert(&mut self, index: usize, name: Option<Text<'_>>, node: Node) {
        self.change(index, |leaf, at, index| {
            leaf.put(at, index..index, name, node)
        });
    }

    /// Has `edit` change the value of an item.
    pub(super) fn edit(&mut self, index: usize, edit: &mut dyn FnMut(&mut Node)) {
        self.change(index, |leaf, at, index| match &leaf.pieces[at] {
            Piece::Run(_, bytes) => {
                let bytes = Rc::clone(bytes);
                let (name, value) = leaf.run(&bytes).from(index).next().expect("it is counted");
                let mut node = Node::Packed(value.into());
                edit(&mut node);
                leaf.put(at, index..index + 1, name, node);
            }
            _ => leaf.update(at, |piece| {
                let Piece::Single(single) = piece else {
                    unreachable!("a leaf has no branches");
                };
                edit(&mut make_mut(single).node);
                if let Some(bytes) = pack(single.item().name, &single.node) {
                    *piece = Piece::Run(1, bytes.into());
                }
            }),
        });
    }

    /// Removes items, in a time that does not depend on their number.
    pub(super) fn remove(&mut self, items: Range<usize>, trash: &mut Trash) {
        if !items.is_empty() {
            self.remove_below(items, trash);
            self.balance_root();
        }
    }

    fn remove_below(&mut self, items: Range<usize>, trash: &mut Trash) {
        let ((mut at, mut from), mut left) = (self.find(items.start), items.len());
        let first = at;
        while left > 0 {
            let part = from..self.pieces[at].len().min(from + left);
            (from, left) = (0, left - part.len());
            if part.len() == self.pieces[at].len() {
                trash.add_piece(self.pieces[at].clone());
                self.splice(at..at + 1, Pieces::new());
                continue;
            }
            let has_names = self.has_names;
            self.update(at, |piece| match piece {
                Piece::Run(len, bytes) => {
                    let gap = Run { bytes, has_names }.span(part.clone());
                    *bytes = [&bytes[..gap.start], &bytes[gap.end..]].concat().into();
                    *len -= part.len() as u8;
                }
                Piece::Branch(_, branch) => make_mut(branch).remove_below(part, trash),
                Piece::Single(_) => unreachable!("it has no parts"),
            });
            at += 1;
        }
        self.balance(first);
    }

    fn run<'a>(&self, bytes: &'a [u8]) -> Run<'a> {
        let has_names = self.has_names;
        Run { bytes, has_names }
    }

    fn branch(&self, pieces: Vec<Piece>) -> Piece {
        let branch = Sequence::new(self.has_names, pieces);
        Piece::Branch(branch.len, Rc::new(branch))
    }

    /// Packed items in as few runs as can hold them.
    fn runs(&self, mut bytes: &[u8]) -> Pieces {
        let mut runs = Pieces::new();
        while !bytes.is_empty() {
            let (mut rest, mut len, mut end) = (self.run(bytes), 0, 0);
            while len < RUN_MAX
                && rest.next().is_some()
                && bytes.len() - rest.bytes.len() <= PACKED_MAX
            {
                (len, end) = (len + 1, bytes.len() - rest.bytes.len());
            }
            assert!(len > 0, "an item of a run fits into one");
            runs.push(Piece::Run(len as u8, bytes[..end].into()));
            bytes = &bytes[end..];
        }
        runs
    }

    /// The piece with an item, and the item's index in it. The end is that of the last piece.
    #[inline]
    fn find(&self, mut index: usize) -> (usize, usize) {
        let mut at = 0;
        while at + 1 < self.pieces.len() && index >= self.pieces[at].len() {
            (at, index) = (at + 1, index - self.pieces[at].len());
        }
        (at, index)
    }

    /// Calls `change` with the lowest branch that has an item, and with what [`Sequence::find`] says there.
    fn change(&mut self, index: usize, change: impl FnOnce(&mut Sequence, usize, usize)) {
        self.change_below(index, change);
        self.balance_root();
    }

    fn change_below(&mut self, index: usize, change: impl FnOnce(&mut Sequence, usize, usize)) {
        let (at, index) = self.find(index);
        match self.pieces.get(at) {
            Some(Piece::Branch(..)) => self.update(at, |piece| {
                if let Piece::Branch(_, branch) = piece {
                    make_mut(branch).change_below(index, change);
                }
            }),
            _ => change(self, at, index),
        }
        self.balance(at);
    }

    /// Puts an item in the place of some of a run's, or next to another piece.
    fn put(&mut self, at: usize, old: Range<usize>, name: Option<Text<'_>>, node: Node) {
        let (replaced, before, after): (_, &[u8], &[u8]) = match self.pieces.get(at) {
            Some(Piece::Run(_, bytes)) => {
                let gap = self.run(bytes).span(old);
                (at..at + 1, &bytes[..gap.start], &bytes[gap.end..])
            }
            _ => (at + old.start..at + old.start, &[], &[]),
        };
        let pieces = match pack(name, &node) {
            Some(item) => self.runs(&[before, &item, after].concat()),
            None => {
                let (name, mut pieces) = (name.map(TextBuf::from), self.runs(before));
                pieces.push(Piece::Single(Rc::new(Single { name, node })));
                pieces.extend(self.runs(after));
                pieces
            }
        };
        self.splice(replaced, pieces);
    }

    /// Has `change` change a piece, and counts it again.
    fn update(&mut self, at: usize, change: impl FnOnce(&mut Piece)) {
        let piece = &mut self.pieces[at];
        let (size, len) = (piece.size(), piece.len());
        change(piece);
        if let Piece::Branch(len, branch) = piece {
            *len = branch.len;
        }
        self.below = self.below - size + piece.size();
        self.len = self.len - len + piece.len();
    }

    fn splice(&mut self, old: Range<usize>, new: Pieces) {
        for piece in &self.pieces[old.clone()] {
            (self.below, self.len) = (self.below - piece.size(), self.len - piece.len());
        }
        for piece in &new {
            (self.below, self.len) = (self.below + piece.size(), self.len + piece.len());
        }
        let count = self.pieces.len() - old.len() + new.len();
        if count > self.pieces.len() {
            fit(&mut self.pieces, count);
        }
        self.pieces.splice(old, new);
        fit(&mut self.pieces, count);
    }

    /// After a change of the piece `at`: splits it if it is too large, and joins small ones around it.
    fn balance(&mut self, at: usize) {
        if let Some(Piece::Branch(_, branch)) = self.pieces.get(at)
            && branch.pieces.len() > BRANCH_MAX
        {
            let (first, second) = branch.pieces.split_at(branch.pieces.len() / 2);
            let halves =
                SmallVec::from([self.branch(first.to_vec()), self.branch(second.to_vec())]);
            self.splice(at..at + 1, halves);
        }
        for at in (at.saturating_sub(1)..at + 2).rev() {
            if let Some([piece, next]) = self.pieces.get(at..at + 2)
                && let Some(joined) = piece.joined(next)
            {
                self.splice(at..at + 2, SmallVec::from([joined]));
            }
        }
    }

    fn balance_root(&mut self) {
        if self.pieces.len() > BRANCH_MAX {
            let pieces = mem::take(&mut self.pieces);
            *self = Sequence::new(self.has_names, alloc::vec![self.branch(pieces)]);
            self.balance(0);
        }
        while let [Piece::Branch(_, only)] = &self.pieces[..] {
            *self = Sequence::clone(only);
        }
    }

    /// See [`Node::free`].
    pub(super) fn free(&mut self, budget: &mut usize) -> bool {
        while let Some(last) = self.pieces.last_mut() {
            let is_spent = *budget == 0
                || match last {
                    Piece::Run(..) => false,
                    Piece::Single(it) => Rc::get_mut(it).is_some_and(|it| !it.node.free(budget)),
                    Piece::Branch(_, it) => Rc::get_mut(it).is_some_and(|it| !it.free(budget)),
                };
            if is_spent {
                return false;
            }
            self.pieces.pop();
            *budget = budget.saturating_sub(1);
        }
        true
    }

    pub(super) fn defrag(&mut self, window: &mut Window, mover: &mut Mover<'_>) {
        move_items(&mut self.pieces, mover);
        for piece in &mut self.pieces {
            window.enter(piece.size(), |window| match piece {
                Piece::Run(_, bytes) => mover.move_slice(bytes),
                Piece::Single(single) => {
                    if let Some(single) = mover.move_counted(single) {
                        single.node.defrag(window, mover);
                    }
                }
                Piece::Branch(_, branch) => {
                    if let Some(branch) = mover.move_counted(branch) {
                        branch.defrag(window, mover);
                    }
                }
            });
        }
    }

    /// Returns its height. The values of its items are not looked at.
    pub(super) fn invariants(&self) -> usize {
        assert!(self.pieces.len() <= BRANCH_MAX);
        assert_eq!(self.len, self.pieces.iter().map(Piece::len).sum());
        assert_eq!(self.below, self.pieces.iter().map(Piece::size).sum());
        let height = |piece: &Piece| {
            assert!(piece.len() > 0);
            match piece {
                Piece::Run(len, bytes) => {
                    assert_eq!(usize::from(*len), self.run(bytes).count());
                    assert!(piece.len() <= RUN_MAX && bytes.len() <= PACKED_MAX);
                    0
                }
                Piece::Single(single) => {
                    assert_eq!(single.name.is_some(), self.has_names);
                    0
                }
                Piece::Branch(len, branch) => {
                    assert_eq!((*len, self.has_names), (branch.len, branch.has_names));
                    1 + branch.invariants()
                }
            }
        };
        let heights: Vec<usize> = self.pieces.iter().map(height).collect();
        assert!(heights.windows(2).all(|pair| pair[0] == pair[1]));
        heights.first().copied().unwrap_or(0)
    }
}

/// The elements of an array, or the members of an object.
#[derive(Debug)]
pub struct Items<'a> {
    run: Run<'a>,
    /// The pieces that follow, for each level of the tree.
    rest: Vec<slice::Iter<'a, Piece>>,
}

impl<'a> Items<'a> {
    #[inline]
    pub(super) fn of_run(run: Run<'a>) -> Items<'a> {
        let rest = Vec::new();
        Items { run, rest }
    }
}

impl<'a> Iterator for Items<'a> {
    type Item = Item<'a>;

    #[inline]
    fn next(&mut self) -> Option<Item<'a>> {
        loop {
            if let Some(item) = self.run.next() {
                return Some(Item::packed(item));
            }
            match self.rest.last_mut()?.next() {
                Some(Piece::Run(_, bytes)) => self.run.bytes = bytes,
                Some(Piece::Single(single)) => return Some(single.item()),
                Some(Piece::Branch(_, branch)) => self.rest.push(branch.pieces.iter()),
                None => _ = self.rest.pop(),
            }
        }
    }
}
