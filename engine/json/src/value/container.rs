//! A large array or object.

use alloc::rc::Rc;
use alloc::vec::Vec;

use reprise_base::data_type::Mover;
use reprise_value::copy_on_write::make_mut;

use super::index::Index;
use super::node::{Node, Trash};
use super::number::Precision;
use super::packed::Run;
use super::sequence::Sequence;
use super::size::{Size, Window};
use super::text::{Text, TextBuf};
use super::{Item, Kind};

/// An object with more members gets an index.
const UNINDEXED_MAX: usize = 48;

#[derive(Clone, Debug)]
pub(super) struct Container {
    pub items: Sequence,
    pub precision: Precision,
    index: Option<Rc<Index>>,
}

impl Container {
    pub(super) fn new(kind: Kind) -> Container {
        Container::of(Sequence::new(kind == Kind::Object, Vec::new()))
    }

    pub(super) fn of(items: Sequence) -> Container {
        Container {
            items,
            precision: Precision::Double,
            index: None,
        }
    }

    /// With the index that these items need.
    pub(super) fn indexed(items: Sequence, precision: Precision) -> Container {
        let mut container = Container::of(items);
        container.precision = precision;
        container.index_new(0, core::iter::empty());
        container
    }

    #[inline]
    pub(super) fn kind(&self) -> Kind {
        match self.items.has_names {
            true => Kind::Object,
            false => Kind::Array,
        }
    }

    /// A member, with its index.
    pub(super) fn member(&self, name: Text<'_>) -> Option<(usize, Item<'_>)> {
        let has_name = |(_, item): &(usize, Item<'_>)| item.name == Some(name);
        match &self.index {
            Some(index) => (index.candidates(name))
                .filter_map(|at| Some((at, self.items.get(at)?)))
                .find(has_name),
            None => self.items.items_from(0).enumerate().find(has_name),
        }
    }

    /// Like [`Container::put`] for each item of a run, whose names differ from each other.
    pub(super) fn extend(&mut self, bytes: &[u8], trash: &mut Trash) {
        let has_names = self.items.has_names;
        let run = Run { bytes, has_names };
        let names = run.map_while(|(name, _)| name);
        if names.clone().any(|name| self.member(name).is_some()) {
            return run.for_each(|(name, value)| self.put(name, Node::Packed(value.into()), trash));
        }
        let first = self.items.len();
        self.items.extend(bytes);
        self.index_new(first, names);
    }

    /// Appends an item. If it has the name of another, it takes that one's place.
    pub(super) fn put(&mut self, name: Option<Text<'_>>, mut node: Node, trash: &mut Trash) {
        if let Some((at, _)) = name.and_then(|name| self.member(name)) {
            self.items
                .edit(at, &mut |old| core::mem::swap(old, &mut node));
            return trash.add(node);
        }
        let end = self.items.len();
        self.items.insert(end, name, node);
        self.index_new(end, name.into_iter());
    }

    /// Enters the last members, of which the first has this index.
    fn index_new<'a>(&mut self, first: usize, names: impl Iterator<Item = Text<'a>>) {
        if let Some(index) = &mut self.index {
            let index = make_mut(index);
            (names.zip(first..)).for_each(|(name, at)| index.insert(name, at));
        } else if self.items.has_names && self.items.len() > UNINDEXED_MAX {
            let mut index = Index::default();
            let names = self.items.items_from(0).map_while(|item| item.name);
            (names.zip(0..)).for_each(|(name, at)| index.insert(name, at));
            self.index = Some(Rc::new(index));
        }
    }

    /// Removes a member. As in Redis, the last one takes its place.
    pub(super) fn remove_member(&mut self, at: usize, trash: &mut Trash) {
        let last = self.items.len() - 1;
        let (moved, node) = self.take_member(last, trash);
        if at < last {
            self.take_member(at, trash);
            self.items.insert(at, Some(moved.text()), node);
            if let Some(index) = &mut self.index {
                make_mut(index).insert(moved.text(), at);
            }
        }
    }

    /// Removes a member from the items and from the index, and leaves the other entries of that as they are.
    fn take_member(&mut self, at: usize, trash: &mut Trash) -> (TextBuf, Node) {
        let item = self.items.get(at).expect("the caller has found it");
        let name = item.name.expect("this is an object");
        if let Some(index) = &mut self.index {
            make_mut(index).remove(name, at);
        }
        let member = (name.into(), item.value.into());
        self.items.remove(at..at + 1, trash);
        member
    }

    #[inline]
    pub(super) fn size(&self) -> Size {
        self.items.size() + self.index.as_deref().map(Index::size).unwrap_or_default()
    }

    /// See [`Node::free`].
    pub(super) fn free(&mut self, budget: &mut usize) -> bool {
        let index = self.index.as_mut().and_then(Rc::get_mut);
        index.is_none_or(|index| index.free(budget)) && self.items.free(budget)
    }

    pub(super) fn defrag(&mut self, window: &mut Window, mover: &mut Mover<'_>) {
        if let Some(index) = &mut self.index {
            Index::defrag(index, window, mover);
        }
        self.items.defrag(window, mover);
    }

    pub(super) fn invariants(&self) {
        self.items.invariants();
        match &self.index {
            Some(index) => assert_eq!(index.invariants(), self.items.len()),
            None => assert!(!self.items.has_names || self.items.len() <= UNINDEXED_MAX),
        }
    }
}
