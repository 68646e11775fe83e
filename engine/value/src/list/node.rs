//! A node of a list: a chunk, a compressed or factored chunk, or a single large element.

use alloc::borrow::Cow;
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::vec::Vec;

use super::chunk::Chunk;
use super::factored::Factored;
use super::{End, Limits};
use crate::listpack::{Entry, Listpack};
use crate::lzf;
use crate::mover::Mover;

/// Minimum size of a chunk for compression, in bytes.
const MIN_COMPRESSED: usize = 48;

/// Minimum number of bytes that compression must save.
const MIN_GAIN: usize = 8;

/// Maximum preallocation for a new node: the largest node size that can be configured.
const ROOM_MAX: usize = 64 << 10;

/// A node of a list.
#[derive(Clone, Debug)]
pub enum Node {
    /// A chunk of elements.
    Packed(Chunk),
    /// A compressed chunk; used for nodes far from both ends.
    Compressed(Compressed),
    /// A chunk whose elements are alike; used far from both ends if the list is not compressed.
    Factored(Factored),
    /// A single element that is too large for a chunk.
    Plain(Rc<Vec<u8>>),
}

/// A compressed chunk.
#[derive(Clone, Debug)]
pub struct Compressed {
    /// The chunk as an LZF-compressed listpack.
    pub lzf: Box<[u8]>,
    /// Uncompressed size of the listpack.
    pub listpack_bytes: u32,
    /// Number of elements.
    count: u32,
}

impl Node {
    /// A node with one element.
    pub fn of(text: &[u8], limits: &Limits) -> Node {
        if text.len() >= limits.plain_at {
            return Node::Plain(Rc::new(text.to_vec()));
        }
        let mut chunk = Chunk::default();
        chunk.push_back(text);
        Node::Packed(chunk)
    }

    /// A node with one element at an end of the list, with as much capacity as its neighbour.
    pub(super) fn beside(neighbour: &Node, end: End, text: &[u8], limits: &Limits) -> Node {
        let room = match neighbour {
            Node::Packed(chunk) => chunk.memory_bytes().min(ROOM_MAX),
            _ => 0,
        };
        if room < text.len() + 16 || text.len() >= limits.plain_at {
            return Node::of(text, limits);
        }
        let mut chunk = Chunk::with_room(room, end);
        match end {
            End::Front => chunk.push_front(text),
            End::Back => chunk.push_back(text),
        }
        Node::Packed(chunk)
    }

    /// Number of elements, at least one.
    #[allow(clippy::len_without_is_empty)]
    #[inline]
    pub(super) fn len(&self) -> usize {
        match self {
            Node::Packed(chunk) => chunk.len(),
            Node::Compressed(c) => c.count as usize,
            Node::Factored(f) => f.len(),
            Node::Plain(_) => 1,
        }
    }

    /// Heap memory.
    #[inline]
    pub(crate) fn memory_bytes(&self) -> usize {
        match self {
            Node::Packed(chunk) => chunk.memory_bytes(),
            Node::Compressed(c) => c.lzf.len(),
            Node::Factored(f) => f.memory_bytes(),
            Node::Plain(text) => text.capacity() + size_of::<Vec<u8>>() + 16,
        }
    }

    /// How much more memory it would take as a chunk.
    #[inline]
    pub(super) fn saved_bytes(&self) -> usize {
        match self {
            Node::Packed(_) | Node::Plain(_) => 0,
            Node::Compressed(c) => (c.listpack_bytes as usize).saturating_sub(c.lzf.len()),
            Node::Factored(f) => f.listpack_bytes().saturating_sub(f.memory_bytes()),
        }
    }

    /// See [`Mover`].
    pub(super) fn defrag(&mut self, mover: &mut Mover<'_>) {
        match self {
            Node::Packed(chunk) => chunk.defrag(mover),
            Node::Factored(f) => f.defrag(mover),
            Node::Compressed(_) | Node::Plain(_) => {}
        }
    }

    /// Whether an element of `len` bytes may be added.
    #[inline]
    pub(crate) fn takes(&self, len: usize, limits: &Limits) -> bool {
        match self {
            Node::Packed(chunk) => chunk.takes(len, limits),
            Node::Compressed(c) => limits.allow(c.listpack_bytes as usize, self.len(), len),
            Node::Factored(f) => limits.allow(f.listpack_bytes(), f.len(), len),
            Node::Plain(_) => false,
        }
    }

    /// Calls `visit` with the elements from index `from` to `to`, exclusive, in either direction, until it returns
    /// false. Returns whether it never did.
    #[inline]
    pub(crate) fn visit(
        &self,
        from: usize,
        to: usize,
        backwards: bool,
        visit: &mut impl FnMut(Entry<'_>) -> bool,
    ) -> bool {
        let chunk = match self {
            Node::Plain(text) => return from == to || visit(Entry::Str(text)),
            Node::Packed(chunk) => Cow::Borrowed(chunk),
            Node::Compressed(c) => Cow::Owned(c.decompress()),
            Node::Factored(f) => return f.visit(from, to, backwards, visit),
        };
        let count = to - from;
        if backwards {
            chunk.iter_to(to).rev().take(count).all(visit)
        } else {
            chunk.visit(from, count, visit)
        }
    }

    #[cold]
    fn unpack(&mut self) {
        match self {
            Node::Compressed(c) => *self = Node::Packed(c.decompress()),
            Node::Factored(f) => *self = Node::Packed(f.to_chunk()),
            Node::Packed(_) | Node::Plain(_) => {}
        }
    }

    /// Mutable access to the node's chunk, decompressed if necessary; `None` if it is a plain element.
    #[inline]
    pub(crate) fn chunk_mut(&mut self) -> Option<&mut Chunk> {
        if !matches!(self, Node::Packed(_)) {
            self.unpack();
        }
        match self {
            Node::Packed(chunk) => Some(chunk),
            _ => None,
        }
    }

    /// Lets `remove` take elements from the node's chunk. The node keeps its form, so that it does not grow.
    pub(super) fn remove_with(&mut self, remove: impl FnOnce(&mut Chunk)) {
        let restore: fn(&mut Node) = match self {
            Node::Compressed(_) => Node::compress,
            Node::Factored(_) => Node::factor,
            Node::Packed(_) | Node::Plain(_) => |_| {},
        };
        if let Some(chunk) = self.chunk_mut() {
            remove(chunk);
        }
        restore(self);
    }

    /// Compresses the node if that saves enough; otherwise frees unused capacity.
    pub(crate) fn compress(&mut self) {
        let Node::Packed(chunk) = self else {
            return;
        };
        chunk.compact();
        let mut plain = Vec::new();
        chunk.write_listpack(&mut plain);
        if plain.len() < MIN_COMPRESSED {
            return;
        }
        let mut lzf = Vec::new();
        if lzf::Compressor::default().compress(&plain, plain.len() - MIN_GAIN, &mut lzf) {
            *self = Node::Compressed(Compressed {
                lzf: lzf.into(),
                listpack_bytes: plain.len() as u32,
                count: chunk.len() as u32,
            });
        }
    }

    /// Factors the node if that saves enough.
    pub(super) fn factor(&mut self) {
        if let Node::Packed(chunk) = self
            && let Some(factored) = Factored::of(chunk)
        {
            *self = Node::Factored(factored);
        }
    }

    /// Turns a compressed or factored node into a chunk.
    pub(crate) fn decompress(&mut self) {
        self.chunk_mut();
    }

    /// Checks the consistency.
    pub fn invariants(&self) {
        assert!(self.len() > 0, "an empty node");
        match self {
            Node::Packed(chunk) => chunk.invariants(),
            Node::Compressed(c) => {
                let chunk = c.decompress();
                chunk.invariants();
                assert_eq!(chunk.len(), self.len());
            }
            Node::Factored(f) => f.to_chunk().invariants(),
            Node::Plain(_) => {}
        }
    }
}

impl Compressed {
    fn decompress(&self) -> Chunk {
        // `lzf` was created from a valid listpack.
        lzf::decompress(&self.lzf, self.listpack_bytes as usize)
            .and_then(|bytes| Listpack::from_bytes(bytes).ok())
            .map(Chunk::from_listpack)
            .expect("what was compressed can be had back")
    }
}
