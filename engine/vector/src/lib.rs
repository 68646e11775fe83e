//! Nearest-neighbour search, for vector sets (`reprise-vectorset`) and the vector fields of indexes (`reprise-search`).
//!
//! Both use the HNSW [`graph`] and the distance loops of `kernel`. A [`VectorSet`] adds named elements: [`Code`] stores
//! their vectors, a [`Filter`] chooses by attributes, and a [`Projection`] reduces dimensions.
//!
//! All data is in shared pieces, so clones are cheap, and writes copy only what they change.
#![no_std]

extern crate alloc;

mod code;
mod filter;
pub mod graph;
mod kernel;
mod metric;
mod paged;
mod projection;
mod search;
mod seen;
#[cfg(test)]
mod tests;

use alloc::rc::Rc;
use alloc::vec::Vec;

pub use code::{Code, Quantisation};
pub use filter::Filter;
pub use graph::{Links, NearElement};
pub use kernel::encoded;
pub use metric::Metric;
pub use paged::Paged;
pub use projection::Projection;
use reprise_value::mover::Mover;
use reprise_value::ordered_map::OrderedMap;
pub use search::{GraphSearch, Search, Searching};

use graph::{Graph, MAX_LEVEL};

/// The most dimensions of a vector.
pub const MAX_DIM: usize = 65_536;

/// The fewest and the most links of a new element on each level of the graph.
pub const M: core::ops::RangeInclusive<usize> = 4..=4096;

/// A name in a vector set.
pub type Name = Rc<[u8]>;

/// The parameters of a set, which its first element fixes.
#[derive(Clone, Debug, Default)]
pub struct Shape {
    /// Dimensions of the stored vectors.
    pub dim: usize,
    /// How vectors are stored.
    pub quantisation: Quantisation,
    /// Links of a new element on each level of the graph.
    pub m: usize,
    /// How vectors of clients are reduced to `dim` dimensions.
    pub projection: Option<Projection>,
}

/// What a set stores of an element beside its vector and its links.
#[derive(Clone, Debug)]
pub struct Element {
    /// The element's name.
    pub name: Name,
    /// The element's attributes, usually a JSON object.
    pub attributes: Option<Rc<[u8]>>,
    /// The length of the element's vector before it was normalised.
    pub norm: f32,
}

/// A vector set. Its elements are numbered without gaps; `vectors`, `elements` and `graph` all have them in this order.
#[derive(Clone, Debug, Default)]
pub struct VectorSet {
    shape: Shape,
    vectors: Paged<Code>,
    elements: Paged<Element>,
    graph: Graph,
    names: OrderedMap<Name, u32>,
    /// How many elements have attributes.
    described: usize,
    /// Bytes of all names and attributes.
    text_bytes: usize,
    /// How many elements were ever added.
    added: u64,
    /// See [`VectorSet::uid`].
    uid: u64,
}

/// What adding an element did.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Change {
    /// The element is new.
    Added,
    /// The element got another vector or other attributes.
    Changed,
    /// The element already had this vector and these attributes.
    None,
}

impl VectorSet {
    /// An empty set.
    pub fn new(shape: Shape) -> VectorSet {
        VectorSet {
            shape,
            ..VectorSet::default()
        }
    }

    /// The set's parameters.
    pub fn shape(&self) -> &Shape {
        &self.shape
    }

    /// Number of elements.
    pub fn len(&self) -> usize {
        self.elements.len()
    }

    /// Whether there are no elements.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// How many elements have attributes.
    pub fn described(&self) -> usize {
        self.described
    }

    /// How many elements were ever added.
    pub fn added(&self) -> u64 {
        self.added
    }

    /// A number that tells sets apart: a hash of the first element that was added. So it is the same on replicas.
    pub fn uid(&self) -> u64 {
        self.uid
    }

    /// The number of the element with this name.
    pub fn find(&self, name: &[u8]) -> Option<u32> {
        self.names.get(name).copied()
    }

    /// The element with this number, which must be below [`VectorSet::len`].
    pub fn element(&self, number: u32) -> &Element {
        self.elements.at(number)
    }

    /// The stored vector of an element.
    pub fn code(&self, number: u32) -> &Code {
        self.vectors.at(number)
    }

    /// The names from `first` on, in order.
    pub fn names_from(&self, first: &[u8]) -> impl Iterator<Item = &Name> {
        self.names
            .iter_from(&Name::from(first))
            .map(|(name, _)| name)
    }

    /// The graph.
    pub fn graph(&self) -> &Graph {
        &self.graph
    }

    /// Index and distance of an element's farthest link on a level.
    pub fn farthest_link(&self, number: u32, level: usize) -> (u32, f32) {
        self.graph.farthest(number, level, &self.vectors)
    }

    /// Adds an element, or changes its vector. `effort` is the number of candidates for its links. An existing
    /// element keeps its attributes, unless there are new ones.
    pub fn add(
        &mut self,
        name: &[u8],
        vector: &[f32],
        effort: usize,
        attributes: Option<&[u8]>,
    ) -> Change {
        let (code, norm) = Code::new(vector, self.shape.quantisation);
        let old = self.find(name);
        if let Some(old) = old
            && *self.code(old) == code
            && self.element(old).norm == norm
        {
            return match attributes {
                Some(attributes) if self.describe(old, attributes) => Change::Changed,
                _ => Change::None,
            };
        }
        let kept = old.and_then(|old| self.element(old).attributes.clone());
        self.remove(name);
        self.put(name, code, norm, attributes.map(Rc::from).or(kept));
        let m = self.shape.m;
        self.graph
            .insert(level_of(name), m, effort.max(m), &self.vectors);
        match old {
            None => Change::Added,
            Some(_) => Change::Changed,
        }
    }

    /// Adds an element without links.
    fn put(&mut self, name: &[u8], code: Code, norm: f32, attributes: Option<Rc<[u8]>>) {
        let attributes = attributes.filter(|attributes| !attributes.is_empty());
        self.described += usize::from(attributes.is_some());
        self.text_bytes +=
            name.len() + attributes.as_ref().map_or(0, |attributes| attributes.len());
        if self.added == 0 {
            self.uid = hash(&[name, &code.to_bytes()].concat()) >> 16;
        }
        self.added += 1;
        let name = Name::from(name);
        self.names.insert(name.clone(), self.len() as u32);
        self.vectors.push(code);
        self.elements.push(Element {
            name,
            attributes,
            norm,
        });
    }

    /// Adds an element as it is in a snapshot, with its links on level 0 and above. Returns false if the name exists.
    pub fn restore(
        &mut self,
        name: &[u8],
        (code, norm): (Code, f32),
        attributes: &[u8],
        ground: Links,
        above: Vec<Links>,
    ) -> bool {
        if self.find(name).is_some() {
            return false;
        }
        self.put(name, code, norm, Some(attributes.into()));
        self.graph.push(ground, above);
        true
    }

    /// Replaces the numbers in all links; returns false if one has no new number.
    pub fn renumber_links(&mut self, renumber: &impl Fn(u32) -> Option<u32>) -> bool {
        self.graph.renumber(renumber)
    }

    /// Mends a graph from a snapshot in which some elements have far too many links.
    pub fn repair(&mut self) {
        self.graph.repair(self.shape.m, &self.vectors);
    }

    /// Removes an element; returns whether it existed.
    pub fn remove(&mut self, name: &[u8]) -> bool {
        let Some(number) = self.names.remove(name) else {
            return false;
        };
        self.graph.remove(number, self.shape.m, &self.vectors);
        self.vectors.swap_remove(number);
        if let Some(element) = self.elements.swap_remove(number) {
            self.forget_text(&element.attributes);
            self.text_bytes -= name.len();
        }
        if (number as usize) < self.len() {
            let moved = self.element(number).name.clone();
            self.names.insert(moved, number);
        }
        true
    }

    fn forget_text(&mut self, attributes: &Option<Rc<[u8]>>) {
        self.described -= usize::from(attributes.is_some());
        self.text_bytes -= attributes.as_ref().map_or(0, |attributes| attributes.len());
    }

    /// Sets an element's attributes; empty ones are removed. Returns whether they have changed.
    pub fn describe(&mut self, number: u32, attributes: &[u8]) -> bool {
        if self
            .element(number)
            .attributes
            .as_deref()
            .unwrap_or_default()
            == attributes
        {
            return false;
        }
        let new = (!attributes.is_empty()).then(|| Rc::from(attributes));
        self.described += usize::from(new.is_some());
        self.text_bytes += attributes.len();
        let old = core::mem::replace(&mut self.elements.at_mut(number).attributes, new);
        self.forget_text(&old);
        true
    }

    /// The vector of an element, as far as it was preserved.
    pub fn vector(&self, number: u32) -> Vec<f32> {
        self.code(number).decode(self.element(number).norm)
    }

    /// The elements nearest to a vector of `dim` dimensions, nearest first.
    #[cfg(test)]
    pub(crate) fn search(&self, vector: &[f32], search: &Search<'_>) -> Vec<NearElement> {
        let mut searching = Searching::new(self, vector, *search);
        while searching.advance().is_some() {}
        let mut found = searching.into_found();
        found.sort_unstable();
        found.truncate(search.count);
        found
    }

    /// The size of all names and attributes.
    pub fn text_bytes(&self) -> usize {
        self.text_bytes
    }

    /// The size of an element's vector.
    pub fn vector_bytes(&self) -> usize {
        match self.shape.quantisation {
            Quantisation::None => self.shape.dim * 4,
            Quantisation::Q8 => self.shape.dim,
            Quantisation::Binary => self.shape.dim.div_ceil(64) * 8,
        }
    }

    /// Approximate heap memory.
    pub fn memory_bytes(&self) -> usize {
        const COUNTS: usize = 16;
        let texts = self.text_bytes + COUNTS * (self.len() + self.described);
        self.vectors.memory_bytes()
            + self.len() * (self.vector_bytes() + COUNTS).next_multiple_of(8)
            + self.elements.memory_bytes()
            + self.graph.memory_bytes()
            + self.names.memory_bytes()
            + texts
            + self
                .shape
                .projection
                .as_ref()
                .map_or(0, Projection::memory_bytes)
    }

    /// Removes all elements and frees about `budget` allocations; returns whether everything is freed.
    pub fn free_step(&mut self, budget: usize) -> bool {
        // An element has about four allocations.
        let count = budget / 4 + 1;
        self.names.free_step(count)
            && self.vectors.free_step(count)
            && self.graph.free_step(count)
            && self.elements.free_step(count)
    }

    /// Moves the blocks of some elements, from this number on; returns the next. Names stay: the index shares them.
    pub fn defrag(&mut self, from: usize, mover: &mut Mover<'_>) -> Option<usize> {
        // At most about 64 KB of vectors.
        let end = self
            .len()
            .min(from + (16_384 / self.shape.dim.max(1)).clamp(1, 32));
        for number in from..end {
            match self.vectors.defrag(number, mover) {
                Some(Code::Float(values)) => mover.move_slice(values),
                Some(Code::Q8 { values, .. }) => mover.move_slice(values),
                Some(Code::Binary { bits, .. }) => mover.move_slice(bits),
                None => {}
            }
            let element = self.elements.defrag(number, mover);
            if let Some(attributes) = element.and_then(|element| element.attributes.as_mut()) {
                mover.move_slice(attributes);
            }
            self.graph.defrag(number, mover);
        }
        (end < self.len()).then_some(end)
    }

    /// Checks the consistency; O(n).
    pub fn invariants(&self) {
        self.graph.invariants();
        self.names.invariants();
        assert_eq!(
            (self.names.len(), self.vectors.len()),
            (self.len(), self.len())
        );
        let (mut described, mut bytes) = (0, 0);
        for (number, element) in (0..).zip(self.elements.iter()) {
            assert_eq!(self.find(&element.name), Some(number));
            described += usize::from(element.attributes.is_some());
            bytes += element.name.len() + element.attributes.as_ref().map_or(0, |text| text.len());
        }
        assert_eq!((described, bytes), (self.described, self.text_bytes));
    }
}

/// An element's top level in the graph: one in sixteen of a level's elements reach the next. It depends on the name alone, so that
/// replicas build the same graph.
fn level_of(name: &[u8]) -> usize {
    (hash(name).leading_zeros() as usize / 4).min(MAX_LEVEL)
}

fn hash(bytes: &[u8]) -> u64 {
    reprise_value::siphash::siphash((0, 0), bytes)
}
