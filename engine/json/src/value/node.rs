//! A value that owns its memory, or shares it with its clones.

use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::vec::Vec;

use reprise_base::data_type::Mover;

use super::container::Container;
use super::number::{Number, Precision};
use super::packed::{self, FALSE, NULL, PACKED_MAX, PackedNumber, TRUE};
use super::sequence::{Piece, Sequence, Single};
use super::size::{Size, Window, fit};
use super::text::{Scratch, Text};
use super::walk::{Event, Walk};
use super::{DEPTH_LIMIT, Form, Kind, Value, View};

/// A clone copies at most a kilobyte.
#[derive(Clone, Debug)]
pub(crate) enum Node {
    Packed(Box<[u8]>),
    Large(Rc<Large>),
}

#[derive(Clone, Debug)]
pub(crate) struct Large(pub(super) Content);

#[derive(Clone, Debug)]
pub(super) enum Content {
    /// A string that is too long to be packed.
    Text(Vec<u8>),
    Container(Container),
}

impl Default for Large {
    fn default() -> Large {
        Large(Content::Text(Vec::new()))
    }
}

impl Large {
    #[inline]
    pub(super) fn container(&self) -> Option<&Container> {
        match &self.0 {
            Content::Container(container) => Some(container),
            Content::Text(_) => None,
        }
    }

    pub(super) fn view(&self) -> View<'_> {
        match &self.0 {
            Content::Text(stored) => View::String(Text {
                stored,
                is_dense: false,
            }),
            Content::Container(container) if container.items.has_names => View::Object,
            Content::Container(_) => View::Array,
        }
    }

    /// With the block of its `Rc`.
    pub(super) fn size(&self) -> Size {
        Size::counted(self)
            + match &self.0 {
                Content::Text(text) => Size::block(text.len()),
                Content::Container(container) => container.size(),
            }
    }
}

impl Default for Node {
    fn default() -> Node {
        Node::Packed([NULL].into())
    }
}

impl From<Value<'_>> for Node {
    fn from(value: Value<'_>) -> Node {
        match value.0 {
            Form::Packed(bytes) => Node::Packed(bytes.into()),
            Form::Large(large) => Node::Large(Rc::clone(large)),
        }
    }
}

impl From<bool> for Node {
    fn from(value: bool) -> Node {
        Node::Packed([if value { TRUE } else { FALSE }].into())
    }
}

impl From<Number> for Node {
    fn from(number: Number) -> Node {
        Node::Packed(PackedNumber::new(number)[..].into())
    }
}

impl Node {
    /// An array or an object without items.
    pub(crate) fn empty(kind: Kind) -> Node {
        Node::Packed(packed::header(kind, Precision::Double, 0).into())
    }

    /// A string of these UTF-8 bytes.
    pub(crate) fn string(mut plain: Vec<u8>) -> Node {
        let (scratch, len) = (&mut Scratch::new(), plain.len());
        let text = Text::of(&plain, scratch);
        if packed::text_size(text) > PACKED_MAX {
            fit(&mut plain, len);
            return Node::Large(Rc::new(Large(Content::Text(plain))));
        }
        let mut bytes = Vec::with_capacity(packed::text_size(text));
        packed::push_text(&mut bytes, text);
        Node::Packed(bytes.into())
    }

    pub(super) fn large(container: Container) -> Node {
        Node::Large(Rc::new(Large(Content::Container(container))))
    }

    /// Packs a container that is so small that it will not be unpacked again soon.
    pub(super) fn shrink(&mut self) {
        if let Node::Large(large) = self
            && let Some(container) = large.container()
            && container.items.size().bytes <= PACKED_MAX * 3 / 4
            && let Some(items) = container.items.to_run()
        {
            let header = packed::header(container.kind(), container.precision, items.len());
            *self = Node::Packed([&header[..], &items].concat().into());
        }
    }

    #[inline]
    pub(crate) fn value(&self) -> Value<'_> {
        Value(match self {
            Node::Packed(bytes) => Form::Packed(bytes),
            Node::Large(large) => Form::Large(large),
        })
    }

    pub(super) fn packed(&self) -> Option<&[u8]> {
        match self {
            Node::Packed(bytes) => Some(bytes),
            Node::Large(_) => None,
        }
    }

    #[inline]
    pub(crate) fn size(&self) -> Size {
        match self {
            Node::Packed(bytes) => Size::block(bytes.len()),
            Node::Large(large) => large.size(),
        }
    }

    /// Frees about `budget` blocks, and counts them off. Returns whether the rest can be dropped at once. Nothing else
    /// may be done with it afterwards.
    pub(crate) fn free(&mut self, budget: &mut usize) -> bool {
        let Node::Large(large) = self else {
            return true;
        };
        match Rc::get_mut(large) {
            Some(Large(Content::Container(container))) => container.free(budget),
            _ => true,
        }
    }

    pub(crate) fn defrag(&mut self, window: &mut Window, mover: &mut Mover<'_>) {
        /// A longer string has pages of its own, and would take long to copy.
        const MOVED_TEXT_MAX: usize = 64 << 10;
        match self {
            Node::Packed(bytes) if mover.wants(&bytes[..]) => *bytes = bytes[..].into(),
            Node::Packed(_) => {}
            Node::Large(large) => match mover.move_counted(large).map(|large| &mut large.0) {
                Some(Content::Container(container)) => container.defrag(window, mover),
                Some(Content::Text(text)) if text.len() <= MOVED_TEXT_MAX => mover.move_vec(text),
                _ => {}
            },
        }
    }

    pub(crate) fn invariants(&self) {
        let mut depth = 0;
        for event in Walk::new(self.value()) {
            match event {
                Event::Item(item) => {
                    depth += usize::from(item.value.is_container());
                    assert!(depth < DEPTH_LIMIT);
                    (item.name.into_iter().chain(item.value.text())).for_each(text_invariants);
                    value_invariants(item.value);
                }
                Event::End(_) => depth -= 1,
            }
        }
    }
}

fn text_invariants(text: Text<'_>) {
    let scratch = &mut Scratch::new();
    let plain = text.bytes(scratch);
    assert!(str::from_utf8(plain).is_ok());
    assert_eq!(Text::of(plain, &mut Scratch::new()), text);
}

fn value_invariants(value: Value<'_>) {
    match value.0 {
        Form::Packed(bytes) => {
            assert!(bytes.len() == packed::size(bytes) && bytes.len() <= PACKED_MAX)
        }
        Form::Large(large) => large
            .container()
            .into_iter()
            .for_each(Container::invariants),
    }
    assert!(value.number().is_none_or(|it| it.to_f64().is_finite()));
    let precision = value.precision();
    for (index, item) in value.items().enumerate() {
        assert_eq!(precision.widened(item.value.number()), precision);
        if item.name.is_some() {
            assert_eq!(value.follow(item.step(index)).map(|it| it.0), Some(index));
        }
    }
}

/// What a write has removed, as far as it may take long to free.
#[derive(Debug, Default)]
pub(crate) struct Trash(Vec<Piece>);

impl Trash {
    #[inline]
    pub(crate) fn add(&mut self, node: Node) {
        if let Node::Large(_) = node {
            (self.0).push(Piece::Single(Rc::new(Single { name: None, node })));
        }
    }

    pub(super) fn add_piece(&mut self, piece: Piece) {
        if !matches!(piece, Piece::Run(..)) {
            self.0.push(piece);
        }
    }

    /// All of it as a node that is only good for [`Node::free`]; `None` if there is nothing.
    #[inline]
    pub(crate) fn into_node(self) -> Option<Node> {
        (!self.0.is_empty()).then(|| Node::large(Container::of(Sequence::new(false, self.0))))
    }
}
