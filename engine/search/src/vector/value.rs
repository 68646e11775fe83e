//! A document's vectors, as they are taken from a hash or from JSON.

use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;

use reprise_json::{Value, View};
use reprise_value::hash::Hash;
use reprise_value::mover::Mover;
use reprise_value::size_class::size_class;
use smallvec::SmallVec;

use super::distance::Space;
use super::options::VectorOptions;

/// The vectors of one field of a document: none if it is missing, and several if a JSON path matches several.
pub(crate) type Vectors = SmallVec<Vector, 1>;

/// A vector of the right size, whose components are finite.
#[derive(Clone, Debug)]
pub(crate) struct Vector {
    /// A leaf of the hash's table, or else just the vector's bytes.
    block: Rc<[u8]>,
    /// Where the vector begins in the block.
    start: u32,
    /// The vector's document, once it is in an index.
    pub(super) doc: u32,
    inverse_length: f64,
}

impl Vector {
    /// `None` if a component is not finite. The block must have a whole vector at `start`.
    pub(super) fn new(space: &Space, block: Rc<[u8]>, start: u32) -> Option<Vector> {
        let bytes = &block[start as usize..][..space.size()];
        Some(Vector {
            inverse_length: space.inverse_length(bytes)?,
            block,
            start,
            doc: 0,
        })
    }

    /// Stands for a vector that a saved graph has and the index lacks. It cannot be compared.
    pub(super) fn gap() -> Vector {
        Vector {
            block: Rc::default(),
            start: 0,
            doc: 0,
            inverse_length: 0.0,
        }
    }

    pub(super) fn is_gap(&self) -> bool {
        self.block.is_empty()
    }

    #[inline]
    pub(super) fn bytes(&self, size: usize) -> &[u8] {
        &self.block[self.start as usize..][..size]
    }

    #[inline]
    pub(super) fn inverse_length(&self) -> f64 {
        self.inverse_length
    }

    /// A hash of its bytes, which is the same on all servers.
    pub(super) fn fingerprint(&self, size: usize) -> u64 {
        xxhash_rust::xxh3::xxh3_64(self.bytes(size))
    }

    /// Lets go of its block, if that is this leaf. It cannot be used before [`Vector::defrag`].
    pub(super) fn release(&mut self, leaf: &Rc<[u8]>) {
        if Rc::ptr_eq(&self.block, leaf) {
            self.block = Rc::default();
        }
    }

    /// Moves a block of its own, or takes the leaf that it has released, wherever that is now.
    pub(super) fn defrag(&mut self, leaf: Option<Rc<[u8]>>, mover: &mut Mover<'_>) {
        if self.start == 0 {
            mover.move_slice(&mut self.block);
        } else if self.block.is_empty() {
            self.block = leaf.expect("defragmentation keeps the hash's fields");
        }
    }

    /// The heap memory that no key accounts for. A leaf never begins with a value.
    pub(super) fn own_memory(&self) -> usize {
        const COUNTS: usize = 16;
        match self.start {
            0 => size_class(COUNTS + self.block.len()),
            _ => 0,
        }
    }
}

impl VectorOptions {
    /// The vector in a field of a hash. It keeps a part of the hash alive, so the index must hear of each write to it.
    ///
    /// # Errors
    /// Why the key cannot be indexed.
    pub(crate) fn read_hash(&self, hash: &Hash, field: &[u8]) -> Result<Vectors, String> {
        let Some(value) = hash.get(field) else {
            return Ok(Vectors::new());
        };
        let (text, size) = (value.text(), self.space.size());
        if text.len() != size {
            return Err(format!(
                "Could not add vector with blob size {} (expected size {size})",
                text.len()
            ));
        }
        let shared = hash.as_table().and_then(|table| table.share(field));
        let shared = shared.and_then(|(leaf, at)| Some((leaf, u32::try_from(at.start).ok()?)));
        let (block, start) = shared.unwrap_or_else(|| (text[..].into(), 0));
        Ok(SmallVec::from([self.checked(block, start)?]))
    }

    /// The vectors in what a JSON path matches: arrays of numbers. Nulls are left out.
    ///
    /// # Errors
    /// Why the key cannot be indexed.
    pub(crate) fn read_json(&self, matches: &[Value<'_>]) -> Result<Vectors, String> {
        let mut vectors = Vectors::new();
        for value in matches {
            match value.view() {
                View::Null => {}
                View::Array => vectors.push(self.checked(self.encode(*value)?.into(), 0)?),
                _ => return Err("Invalid JSON type: a vector is an array of numbers".into()),
            }
        }
        Ok(vectors)
    }

    fn encode(&self, array: Value<'_>) -> Result<Vec<u8>, String> {
        let (dim, mut bytes) = (self.space.dim, Vec::with_capacity(self.space.size()));
        for (index, item) in array.items().take(dim + 1).enumerate() {
            let encoded = match item.value.view() {
                View::Number(number) => self.space.encode(number.to_f64(), &mut bytes),
                _ => None,
            };
            let name = self.type_name();
            encoded
                .ok_or_else(|| format!("Invalid vector element at index {index}: not {name}"))?;
        }
        if bytes.len() != self.space.size() {
            let len = array.items().count();
            return Err(format!("Invalid vector length. Expected {dim}, got {len}"));
        }
        Ok(bytes)
    }

    fn checked(&self, block: Rc<[u8]>, start: u32) -> Result<Vector, String> {
        let vector = Vector::new(&self.space, block, start);
        vector.ok_or("Could not add vector with an element that is infinite or not a number".into())
    }
}
