//! JSON values in memory, and how they are read.
//!
//! A value of up to a kilobyte is one string of bytes ([`packed`]). A larger array or object is a tree of
//! reference-counted pieces ([`sequence`]), so that a write copies only the way to what it changes.

mod builder;
mod container;
mod edit;
mod flat;
mod index;
mod node;
mod number;
mod packed;
mod sequence;
mod size;
#[cfg(test)]
pub(crate) mod tests;
mod text;
mod walk;

use alloc::rc::Rc;

use reprise_keyspace::data::pace::{BYTES_PER_UNIT, LOOKUP};

pub(crate) use builder::{Builder, Built, Unfit};
pub(crate) use edit::{Edit, Overwrite, Position};
use node::Large;
pub(crate) use node::{Node, Trash};
pub use number::Number;
pub(crate) use number::Precision;
use packed::Run;
pub use sequence::Items;
pub(crate) use size::Window;
pub use text::Text;
pub(crate) use text::{Scratch, TextBuf};
pub(crate) use walk::{Event, Walk};

/// No document is nested so deeply, wherever it comes from. Functions that call themselves for each level rely on it.
pub(crate) const DEPTH_LIMIT: usize = 256;

/// A document, or a value in it.
#[derive(Clone, Copy, Debug)]
pub struct Value<'a>(Form<'a>);

#[derive(Clone, Copy, Debug)]
enum Form<'a> {
    Packed(&'a [u8]),
    Large(&'a Rc<Large>),
}

/// What a value is.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum View<'a> {
    /// `null`.
    Null,
    /// `true` or `false`.
    Bool(bool),
    /// A number.
    Number(Number),
    /// A string.
    String(Text<'a>),
    /// An array: see [`Value::items`].
    Array,
    /// An object: see [`Value::items`].
    Object,
}

/// A [`View`] without its content.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    Null,
    Bool,
    Number,
    String,
    Array,
    Object,
}

/// An element of an array, or a member of an object.
#[derive(Clone, Copy, Debug)]
pub struct Item<'a> {
    /// A member's name.
    pub name: Option<Text<'a>>,
    /// The item's value.
    pub value: Value<'a>,
}

/// The way from an array or an object to one of its items.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PathStep<'a> {
    Index(usize),
    Name(Text<'a>),
}

impl<'a> Item<'a> {
    /// The way to it, if it has this index.
    pub(crate) fn step(self, index: usize) -> PathStep<'a> {
        self.name.map_or(PathStep::Index(index), PathStep::Name)
    }

    #[inline]
    fn packed((name, value): (Option<Text<'a>>, &'a [u8])) -> Item<'a> {
        let value = Value(Form::Packed(value));
        Item { name, value }
    }
}

impl<'a> Value<'a> {
    /// The value's type and content.
    #[inline]
    pub fn view(self) -> View<'a> {
        match self.0 {
            Form::Packed(bytes) => packed::view(bytes),
            Form::Large(large) => large.view(),
        }
    }

    /// The elements of an array or the members of an object, in their order; nothing for other values.
    pub fn items(self) -> Items<'a> {
        self.items_from(0)
    }

    /// The member with this name, if this is an object.
    pub fn member(self, name: Text<'_>) -> Option<Value<'a>> {
        self.follow(PathStep::Name(name))
            .map(|(_, item)| item.value)
    }

    #[inline]
    pub(crate) fn kind(self) -> Kind {
        match self.0 {
            Form::Packed(bytes) => packed::kind(bytes),
            Form::Large(large) => large.container().map_or(Kind::String, |it| it.kind()),
        }
    }

    #[inline]
    pub(crate) fn is_container(self) -> bool {
        matches!(self.kind(), Kind::Array | Kind::Object)
    }

    #[inline]
    pub(crate) fn number(self) -> Option<Number> {
        match self.view() {
            View::Number(number) => Some(number),
            _ => None,
        }
    }

    #[inline]
    pub(crate) fn text(self) -> Option<Text<'a>> {
        match self.view() {
            View::String(text) => Some(text),
            _ => None,
        }
    }

    /// The number of its [items](Value::items).
    pub(crate) fn len(self) -> usize {
        match self.0 {
            Form::Packed(bytes) => Run::of(bytes).count(),
            Form::Large(large) => large.container().map_or(0, |it| it.items.len()),
        }
    }

    pub(crate) fn items_from(self, index: usize) -> Items<'a> {
        match self.0 {
            Form::Packed(bytes) => Items::of_run(Run::of(bytes).from(index)),
            Form::Large(large) => match large.container() {
                Some(container) => container.items.items_from(index),
                None => Items::of_run(Run::of(&[packed::NULL])),
            },
        }
    }

    /// The item with this index.
    #[inline]
    pub(crate) fn item(self, index: usize) -> Option<Item<'a>> {
        match self.0 {
            Form::Packed(bytes) => Run::of(bytes).from(index).next().map(Item::packed),
            Form::Large(large) => large.container()?.items.get(index),
        }
    }

    /// The item to which a step leads, with its index.
    #[inline]
    pub(crate) fn follow(self, step: PathStep<'_>) -> Option<(usize, Item<'a>)> {
        match (step, self.kind(), self.0) {
            (PathStep::Index(index), Kind::Array, _) => Some((index, self.item(index)?)),
            (PathStep::Name(name), Kind::Object, Form::Packed(bytes)) => {
                let (index, name, value) = Run::of(bytes).member(name)?;
                Some((index, Item::packed((Some(name), value))))
            }
            (PathStep::Name(name), Kind::Object, Form::Large(large)) => {
                large.container()?.member(name)
            }
            _ => None,
        }
    }

    pub(crate) fn precision(self) -> Precision {
        match self.0 {
            Form::Packed(bytes) => packed::precision(bytes),
            Form::Large(large) => large.container().map(|it| it.precision).unwrap_or_default(),
        }
    }

    /// The bytes that it takes in its document.
    #[inline]
    pub(crate) fn memory(self) -> usize {
        match self.0 {
            Form::Packed(bytes) => bytes.len(),
            Form::Large(large) => large.size().bytes,
        }
    }

    /// The units of work to count its items or to find one.
    #[inline]
    pub(crate) fn lookup_units(self) -> usize {
        match self.0 {
            Form::Packed(bytes) => 1 + 4 * bytes.len() / BYTES_PER_UNIT,
            Form::Large(_) => LOOKUP,
        }
    }
}
