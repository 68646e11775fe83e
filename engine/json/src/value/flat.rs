//! A value as one string of bytes, to be compressed. It comes back with the same pieces, so nothing is parsed or packed again.
//!
//! ```text
//! node      PACKED bytes | TEXT bytes | CONTAINER has_names precision sequence
//! sequence  count, and so many of: RUN items bytes | SINGLE (NAMELESS | is_dense bytes) node | BRANCH sequence
//! bytes     length, and so many bytes
//! ```
//!
//! Counts and lengths are varints.

use alloc::rc::Rc;
use alloc::vec::Vec;

use reprise_value::varint;

use super::container::Container;
use super::node::{Content, Large, Node};
use super::number::Precision;
use super::sequence::{Piece, Sequence, Single};
use super::size::fit;
use super::text::Text;

const PACKED: u8 = 0;
const TEXT: u8 = 1;
const CONTAINER: u8 = 2;

const RUN: u8 = 0;
const SINGLE: u8 = 1;
const BRANCH: u8 = 2;

const NAMELESS: u8 = 2;

impl Node {
    /// Appends its flat form.
    pub(crate) fn flatten(&self, out: &mut Vec<u8>) {
        match self {
            Node::Packed(bytes) => push_bytes(out, &[PACKED], bytes),
            Node::Large(large) => match &large.0 {
                Content::Text(text) => push_bytes(out, &[TEXT], text),
                Content::Container(Container {
                    items, precision, ..
                }) => {
                    out.extend([CONTAINER, items.has_names.into(), *precision as u8]);
                    push_sequence(out, items);
                }
            },
        }
    }

    /// Undoes [`Node::flatten`].
    pub(crate) fn from_flat(bytes: &[u8]) -> Node {
        Reader(bytes).node()
    }
}

fn push_bytes(out: &mut Vec<u8>, head: &[u8], bytes: &[u8]) {
    out.extend_from_slice(head);
    varint::push(out, bytes.len() as u64);
    out.extend_from_slice(bytes);
}

fn push_sequence(out: &mut Vec<u8>, sequence: &Sequence) {
    varint::push(out, sequence.pieces().len() as u64);
    for piece in sequence.pieces() {
        match piece {
            Piece::Run(items, bytes) => push_bytes(out, &[RUN, *items], bytes),
            Piece::Single(single) => {
                match single.name.as_ref().map(|name| name.text()) {
                    Some(name) => push_bytes(out, &[SINGLE, name.is_dense.into()], name.stored),
                    None => out.extend([SINGLE, NAMELESS]),
                }
                single.node.flatten(out);
            }
            Piece::Branch(_, branch) => {
                out.push(BRANCH);
                push_sequence(out, branch);
            }
        }
    }
}

struct Reader<'a>(&'a [u8]);

impl<'a> Reader<'a> {
    fn byte(&mut self) -> u8 {
        *self.0.split_off_first().expect("it was written whole")
    }

    fn count(&mut self) -> usize {
        varint::take(&mut self.0).expect("it was written whole") as usize
    }

    fn bytes(&mut self) -> &'a [u8] {
        let len = self.count();
        self.0.split_off(..len).expect("it was written whole")
    }

    fn node(&mut self) -> Node {
        use Precision::{Brain, Double, Half, Single};
        match self.byte() {
            PACKED => Node::Packed(self.bytes().into()),
            TEXT => {
                let (stored, mut text) = (self.bytes(), Vec::new());
                fit(&mut text, stored.len());
                text.extend_from_slice(stored);
                Node::Large(Rc::new(Large(Content::Text(text))))
            }
            _ => {
                let has_names = self.byte() != 0;
                let precision = [Double, Single, Half, Brain][usize::from(self.byte())];
                Node::large(Container::indexed(self.sequence(has_names), precision))
            }
        }
    }

    fn sequence(&mut self, has_names: bool) -> Sequence {
        let pieces = (0..self.count()).map(|_| self.piece(has_names));
        Sequence::new(has_names, pieces.collect())
    }

    fn piece(&mut self, has_names: bool) -> Piece {
        match self.byte() {
            RUN => Piece::Run(self.byte(), self.bytes().into()),
            SINGLE => {
                let name = Some(self.byte()).filter(|tag| *tag != NAMELESS).map(|tag| {
                    let (stored, is_dense) = (self.bytes(), tag != 0);
                    Text { stored, is_dense }.into()
                });
                let node = self.node();
                Piece::Single(Rc::new(Single { name, node }))
            }
            _ => {
                let branch = self.sequence(has_names);
                Piece::Branch(branch.len(), Rc::new(branch))
            }
        }
    }
}
