//! Makes a value of its parts, in the order of its text. All decoders use it.
//!
//! The open arrays and objects lie packed in one buffer. One that outgrows the packed form hands its items over to a
//! tree, a kilobyte at a time, so no call takes long.

use alloc::vec::Vec;

use super::Kind;
use super::container::Container;
use super::node::{Node, Trash};
use super::number::{Number, Precision};
use super::packed::{self, FALSE, HEADER, NULL, PACKED_MAX, PackedNumber, Run, TRUE};
use super::text::{Scratch, Text, TextBuf};

/// A complete value.
#[derive(Debug)]
pub(crate) struct Built {
    pub node: Node,
    /// How many arrays and objects are within each other, at most.
    pub depth: usize,
}

/// Why a part is refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Unfit {
    TooDeep,
    /// A number is too large for the precision of its array.
    OutOfRange(Precision),
}

/// The caller sees to it that the parts come in a possible order, and that texts are UTF-8.
pub(crate) struct Builder {
    bytes: Vec<u8>,
    open: Vec<Open>,
    root: Option<Node>,
    depth: usize,
    /// The depth of nesting from which on a value is refused.
    depth_limit: usize,
}

/// An array or an object that has not ended.
struct Open {
    kind: Kind,
    /// Where the container's header is in the buffer.
    start: usize,
    /// Where the container's next item begins.
    next: usize,
    /// The floats to which the elements of an array are rounded, as long as they are numbers.
    rounding: Option<Precision>,
    /// A bit for each name in the buffer, by a hash of it.
    names: u64,
    /// The name of the next member, if it cannot be packed.
    long_name: Option<TextBuf>,
    /// The items before those in the buffer.
    tree: Option<Container>,
}

impl Builder {
    pub(crate) fn new(depth_limit: usize, expected_bytes: usize) -> Builder {
        Builder {
            bytes: Vec::with_capacity(expected_bytes.min(2 * PACKED_MAX)),
            open: Vec::new(),
            root: None,
            depth: 0,
            depth_limit,
        }
    }

    /// The kind of the innermost array or object that has not ended.
    #[inline]
    pub(crate) fn open(&self) -> Option<Kind> {
        self.open.last().map(|open| open.kind)
    }

    pub(crate) fn begin(&mut self, kind: Kind) -> Result<(), Unfit> {
        if self.open.len() + 1 >= self.depth_limit {
            return Err(Unfit::TooDeep);
        }
        let start = self.bytes.len();
        self.bytes.extend_from_slice(&[0; HEADER]);
        self.open.push(Open {
            kind,
            start,
            next: start + HEADER,
            rounding: None,
            names: 0,
            long_name: None,
            tree: None,
        });
        self.depth = self.depth.max(self.open.len());
        Ok(())
    }

    /// Makes floats of the numbers with which the array that has just begun starts.
    pub(crate) fn round_to(&mut self, precision: Precision) {
        self.open.last_mut().expect("it has begun").rounding = Some(precision);
    }

    pub(crate) fn end(&mut self) {
        let Open {
            kind,
            start,
            rounding,
            tree,
            ..
        } = self.open.pop().expect("it has begun");
        let (items, precision) = (&self.bytes[start + HEADER..], rounding.unwrap_or_default());
        let Some(mut tree) = tree else {
            let precision = if items.is_empty() {
                Precision::Double
            } else {
                precision
            };
            let header = packed::header(kind, precision, items.len());
            self.bytes[start..][..HEADER].copy_from_slice(&header);
            return self.complete(start, None);
        };
        tree.extend(items, &mut Trash::default());
        tree.precision = precision;
        let mut node = Node::large(tree);
        node.shrink();
        self.bytes.truncate(start);
        self.complete(start, Some(node));
    }

    pub(crate) fn name(&mut self, plain: &[u8]) {
        let scratch = &mut Scratch::new();
        match Text::of(plain, scratch) {
            name if name.size() <= PACKED_MAX => packed::push_text(&mut self.bytes, name),
            name => self.open.last_mut().expect("it has begun").long_name = Some(name.into()),
        }
    }

    pub(crate) fn null(&mut self) {
        self.scalar(&[NULL]);
    }

    pub(crate) fn bool(&mut self, value: bool) {
        self.scalar(&[if value { TRUE } else { FALSE }]);
    }

    pub(crate) fn number(&mut self, mut number: Number) -> Result<(), Unfit> {
        if let Some(precision) = self.open.last().and_then(|open| open.rounding) {
            let rounded = precision.round(number.to_f64());
            number = Number::Float(rounded.ok_or(Unfit::OutOfRange(precision))?);
        }
        self.scalar(&PackedNumber::new(number));
        Ok(())
    }

    pub(crate) fn string(&mut self, plain: &[u8]) {
        if plain.len() + HEADER > PACKED_MAX {
            return self.owned_string(plain.to_vec());
        }
        let start = self.bytes.len();
        packed::push_text(&mut self.bytes, Text::of(plain, &mut Scratch::new()));
        self.complete(start, None);
    }

    /// Like [`Builder::string`], without a copy of a long one.
    pub(crate) fn owned_string(&mut self, plain: Vec<u8>) {
        match plain.len() + HEADER > PACKED_MAX {
            true => self.complete(self.bytes.len(), Some(Node::string(plain))),
            false => self.string(&plain),
        }
    }

    pub(crate) fn is_complete(&self) -> bool {
        self.root.is_some()
    }

    /// The value, which [is complete](Builder::is_complete).
    pub(crate) fn finish(self) -> Built {
        Built {
            node: self.root.expect("the caller has ended it"),
            depth: self.depth,
        }
    }

    #[inline]
    fn scalar(&mut self, packed: &[u8]) {
        let start = self.bytes.len();
        self.bytes.extend_from_slice(packed);
        self.complete(start, None);
    }

    /// Ends an item. Its value is `apart`, or else it is in the buffer from `start` on.
    fn complete(&mut self, start: usize, apart: Option<Node>) {
        let bytes = &mut self.bytes;
        let is_packed = apart.is_none();
        let node = |bytes: &[u8]| apart.unwrap_or_else(|| Node::Packed(bytes[start..].into()));
        let Some(open) = self.open.last_mut() else {
            self.root = Some(node(bytes));
            return;
        };
        if open.rounding.is_some() && !(is_packed && packed::kind(&bytes[start..]) == Kind::Number)
        {
            open.rounding = None;
        }
        let earlier = open.start + HEADER..open.next;
        let long_name = open.long_name.take();
        let name = (start > open.next).then(|| packed::split_text(&bytes[open.next..]).0);
        let fits_run = is_packed
            && long_name.is_none()
            && bytes.len() - open.next <= PACKED_MAX
            && !name.is_some_and(|name| open.repeats(name, &bytes[earlier.clone()]));
        if !fits_run || bytes.len() - open.start > PACKED_MAX {
            let tree = open.tree.get_or_insert_with(|| Container::new(open.kind));
            let replaced = &mut Trash::default();
            tree.extend(&bytes[earlier.clone()], replaced);
            if fits_run {
                open.names = name.map_or(0, name_bit);
                bytes.drain(earlier);
            } else {
                let name = name.or(long_name.as_ref().map(TextBuf::text));
                tree.put(name, node(bytes), replaced);
                open.names = 0;
                bytes.truncate(earlier.start);
            }
        }
        open.next = bytes.len();
    }
}

impl Open {
    /// Whether one of the members in the buffer has this name, which it notes.
    #[inline]
    fn repeats(&mut self, name: Text<'_>, bytes: &[u8]) -> bool {
        let (bit, has_names) = (name_bit(name), true);
        let may_repeat = self.names & bit != 0;
        self.names |= bit;
        may_repeat && Run { bytes, has_names }.member(name).is_some()
    }
}

#[inline]
fn name_bit(name: Text<'_>) -> u64 {
    let byte = |byte: Option<&u8>| usize::from(byte.copied().unwrap_or(0));
    1 << ((name.size() + 5 * byte(name.stored.first()) + byte(name.stored.last())) % 64)
}
