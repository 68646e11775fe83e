//! The vectors of one field, and their graph.

use alloc::rc::{Rc, Weak};
use alloc::vec::Vec;
use core::cell::RefCell;
use core::iter::successors;

use reprise_value::mover::Mover;
use reprise_value::ordered_map::OrderedMap;
use reprise_vector::Paged;
use reprise_vector::graph::{Graph, MAX_LEVEL};
use smallvec::SmallVec;

use super::distance::Numbered;
use super::options::VectorOptions;
use super::value::{Vector, Vectors};

/// The vectors that documents have in one field. A clone takes constant time, and shares all pages that neither changes.
#[derive(Clone, Debug)]
pub(crate) struct VectorIndex {
    pub(super) state: Rc<State>,
    /// While a saved graph is being restored, that work's list of the documents that have changed since it began.
    pub(super) changed: Weak<RefCell<Vec<u32>>>,
}

#[derive(Clone, Debug)]
pub(super) struct State {
    pub options: VectorOptions,
    /// Numbered without gaps. The first ones are the elements of the graph.
    pub vectors: Paged<Vector>,
    pub graph: Graph,
    /// The document and the number of each vector.
    by_doc: OrderedMap<(u32, u32), ()>,
    /// How many documents have a vector.
    pub docs: usize,
    /// The memory of the vectors that are not shared with a hash.
    own_memory: usize,
}

impl VectorIndex {
    /// An empty index.
    pub(crate) fn new(options: &VectorOptions) -> VectorIndex {
        State::new(*options).into()
    }

    /// The number of vectors.
    pub(crate) fn len(&self) -> usize {
        self.state.vectors.len()
    }

    /// The number of vectors that wait to be linked into the graph.
    pub(crate) fn unlinked(&self) -> usize {
        match self.state.options.hnsw {
            Some(_) => self.len() - self.state.graph.len(),
            None => 0,
        }
    }

    /// Whether a document has a vector.
    pub(crate) fn contains(&self, doc: u32) -> bool {
        self.state.numbers_of(doc).next().is_some()
    }

    /// Whether a document has the same vectors as one of another index.
    pub(crate) fn same_vectors(&self, doc: u32, other: &VectorIndex, other_doc: u32) -> bool {
        self.state.sorted_bytes(doc) == other.state.sorted_bytes(other_doc)
    }

    /// Removes the vectors of a document, and links their neighbours with each other.
    pub(crate) fn remove(&mut self, doc: u32) {
        self.put(doc, Vectors::new());
    }

    /// Sets the vectors of a document whose key was written. Unchanged ones keep their places in the graph, and let go of
    /// the hash's former memory.
    pub(crate) fn put(&mut self, doc: u32, mut vectors: Vectors) {
        let size = self.state.options.space.size();
        let mut numbers: SmallVec<u32, 1> = self.state.numbers_of(doc).collect();
        if numbers.is_empty() && vectors.is_empty() {
            return;
        }
        if let Some(changed) = self.changed.upgrade() {
            changed.borrow_mut().push(doc);
        }
        vectors.iter_mut().for_each(|vector| vector.doc = doc);
        let state = Rc::make_mut(&mut self.state);
        numbers.sort_by_key(|number| state.vectors.at(*number).bytes(size));
        vectors.sort_by(|a, b| a.bytes(size).cmp(b.bytes(size)));
        let (mut removed, mut added) = (SmallVec::<u32, 1>::new(), Vectors::new());
        let mut vectors = vectors.into_iter().peekable();
        for number in numbers {
            let old = state.vectors.at(number).bytes(size);
            while let Some(vector) = vectors.next_if(|new| new.bytes(size) < old) {
                added.push(vector);
            }
            match vectors.next_if(|new| new.bytes(size) == old) {
                Some(vector) => state.set(number, vector),
                None => removed.push(number),
            }
        }
        added.extend(vectors);
        // A removal changes only higher numbers.
        removed.sort_unstable();
        removed.iter().rev().for_each(|it| state.remove(*it));
        added.into_iter().for_each(|vector| state.push(vector));
    }

    /// Whether [`VectorIndex::upkeep`] has work.
    pub(crate) fn needs_upkeep(&self) -> bool {
        self.unlinked() > 0
    }

    /// Links vectors into the graph, until `units` units are used or exceeded. Returns the units used.
    pub(crate) fn upkeep(&mut self, units: usize) -> usize {
        let mut used = 0;
        while used < units && self.needs_upkeep() {
            used += Rc::make_mut(&mut self.state).link_next();
        }
        used
    }

    /// Lets go of a document's vector, if it is in this leaf of a hash. [`VectorIndex::defrag`] must follow.
    pub(crate) fn release(&mut self, doc: u32, leaf: Option<Rc<[u8]>>) {
        if let Some((state, leaf)) = Rc::get_mut(&mut self.state).zip(leaf)
            && let Some(number) = { state.numbers_of(doc).next() }
            && let Some(vector) =
                (state.vectors).defrag(number as usize, &mut Mover::new(&|_| false))
        {
            vector.release(&leaf);
        }
    }

    /// Moves the blocks of a document's vectors, unless a clone shares them. One that was released is now in `leaf`.
    pub(crate) fn defrag(&mut self, doc: u32, mut leaf: Option<Rc<[u8]>>, mover: &mut Mover<'_>) {
        let Some(state) = Rc::get_mut(&mut self.state) else {
            return;
        };
        let numbers: SmallVec<u32, 1> = state.numbers_of(doc).collect();
        for number in numbers {
            if let Some(vector) = state.vectors.defrag(number as usize, mover) {
                vector.defrag(leaf.take(), mover);
            }
            state.graph.defrag(number as usize, mover);
            state.by_doc.defrag(&(doc, number), mover, &mut |_, _| {});
        }
    }

    /// Heap memory, without the vectors that hashes account for.
    pub(crate) fn memory(&self) -> usize {
        let state = &*self.state;
        state.vectors.memory_bytes()
            + state.graph.memory_bytes()
            + state.by_doc.memory_bytes()
            + state.own_memory
    }

    /// Frees about `budget` allocations of an index that is given up; returns whether the rest can be dropped at once.
    pub(crate) fn free_step(&mut self, budget: usize) -> bool {
        // What a clone shares is left to it.
        Rc::get_mut(&mut self.state).is_none_or(|state| state.free_step(budget))
    }

    /// Checks the consistency; O(n).
    pub(crate) fn invariants(&self) {
        let state = &*self.state;
        state.graph.invariants();
        assert!(state.graph.len() <= self.len());
        assert!(state.options.hnsw.is_some() || state.graph.is_empty());
        assert_eq!(state.by_doc.len(), self.len());
        let (mut docs, mut last) = (0, None);
        for ((doc, number), ()) in state.by_doc.iter() {
            assert_eq!(state.vectors.at(*number).doc, *doc);
            docs += usize::from(last.replace(doc) != Some(doc));
        }
        let own_memory = state.vectors.iter().map(Vector::own_memory).sum();
        assert_eq!((docs, own_memory), (state.docs, state.own_memory));
    }
}

impl From<State> for VectorIndex {
    fn from(state: State) -> VectorIndex {
        VectorIndex {
            state: Rc::new(state),
            changed: Weak::new(),
        }
    }
}

impl State {
    pub(crate) fn new(options: VectorOptions) -> State {
        State {
            options,
            vectors: Paged::default(),
            graph: Graph::default(),
            by_doc: OrderedMap::default(),
            docs: 0,
            own_memory: 0,
        }
    }

    pub(crate) fn vectors_of(&self, doc: u32) -> impl Iterator<Item = &Vector> {
        self.numbers_of(doc).map(|number| self.vectors.at(number))
    }

    fn sorted_bytes(&self, doc: u32) -> Vec<&[u8]> {
        let size = self.options.space.size();
        let mut bytes: Vec<_> = self.vectors_of(doc).map(|it| it.bytes(size)).collect();
        bytes.sort_unstable();
        bytes
    }

    /// The numbers of a document's vectors, the highest first.
    fn numbers_of(&self, doc: u32) -> impl Iterator<Item = u32> {
        let (last, has_several) = (self.by_doc.floor(&(doc, u32::MAX)), self.has_several());
        successors(last, move |(key, ())| {
            has_several.then(|| self.by_doc.below(key))?
        })
        .map_while(move |(key, ())| (key.0 == doc).then_some(key.1))
    }

    /// Whether some document has several vectors.
    pub(crate) fn has_several(&self) -> bool {
        self.docs < self.by_doc.len()
    }

    fn push(&mut self, vector: Vector) {
        self.vectors.push(vector);
        self.register(self.vectors.len() as u32 - 1);
    }

    /// Enters a vector into all that is derived from `vectors`.
    pub(crate) fn register(&mut self, number: u32) {
        let vector = self.vectors.at(number);
        let is_first = self.numbers_of(vector.doc).next().is_none();
        self.docs += usize::from(is_first);
        self.own_memory += vector.own_memory();
        self.by_doc.insert((vector.doc, number), ());
    }

    fn unregister(&mut self, number: u32) {
        let vector = self.vectors.at(number);
        self.by_doc.remove(&(vector.doc, number));
        self.own_memory -= vector.own_memory();
        let was_last = self.numbers_of(vector.doc).next().is_none();
        self.docs -= usize::from(was_last);
    }

    fn set(&mut self, number: u32, vector: Vector) {
        self.unregister(number);
        *self.vectors.at_mut(number) = vector;
        self.register(number);
    }

    /// Removes a vector. The last of the graph takes its number, and the last of all the number of that.
    fn remove(&mut self, mut number: u32) {
        if let Some(hnsw) = self.options.hnsw
            && (number as usize) < self.graph.len()
        {
            let metric = Numbered::new(self.options.space, &self.vectors);
            self.graph.remove(number, hnsw.links(), &metric);
            number = self.fill(number, self.graph.len() as u32);
        }
        let last = self.fill(number, self.vectors.len() as u32 - 1);
        self.unregister(last);
        self.vectors.swap_remove(last);
        if self.vectors.is_empty() {
            *self = State::new(self.options);
        }
    }

    /// Overwrites a vector with another, and returns the number of that, which is now spare.
    fn fill(&mut self, number: u32, from: u32) -> u32 {
        if number != from {
            self.set(number, self.vectors.at(from).clone());
        }
        from
    }

    /// Links the first vector that is not in the graph; returns the units of work.
    fn link_next(&mut self) -> usize {
        let hnsw = self.options.hnsw.expect("only a graph needs upkeep");
        let (space, links) = (self.options.space, hnsw.links());
        // The fingerprint stands in for chance: one of `links` vectors on a level is also on the next.
        let fingerprint = (self.vectors.at(self.graph.len() as u32)).fingerprint(space.size());
        let level = (u64::MAX / fingerprint.max(1)).ilog(links as u64) as usize;
        let metric = Numbered::new(space, &self.vectors);
        (self.graph).insert(level.min(MAX_LEVEL), links, hnsw.linking_effort(), &metric);
        1 + metric.units()
    }

    fn free_step(&mut self, budget: usize) -> bool {
        self.graph.free_step(budget)
            && self.vectors.free_step(budget)
            && self.by_doc.free_step(budget.div_ceil(8))
    }
}
