//! One index: the keys that its definition covers, by their words, tags, numbers, places and vectors.
//!
//! A key keeps its number for as long as it is indexed, and a write changes only the postings of the fields that differ.
//! A key that is removed leaves all postings at once, and its number is used again. So there is no garbage, and counts
//! and scores are those of an index that is built afresh.
//!
//! All parts are made of reference-counted pieces. A query holds a clone, and so sees the index as it was when it began;
//! a write meanwhile copies the pieces that it changes.

mod compare;
mod contents;
mod dictionary;
mod document;
mod extract;
mod numbers;
mod postings;
mod slots;
mod terms;
mod write;

use alloc::rc::Rc;

use alloc::vec::Vec;
use core::ops::Deref;

use reprise_keyspace::store::{Collection, Object};
use reprise_value::copy_on_write::make_mut;
use reprise_value::hash::Hash;
use reprise_value::mover::Mover;

pub(crate) use contents::{Contents, SortValue};
pub(crate) use dictionary::{Dictionary, TermId};
pub(crate) use document::{Document, Item, Stored};
pub(crate) use extract::position;

pub(crate) use postings::{Posting, Postings, gallop};
pub(crate) use terms::{sort_text, sound_term, stem_term};
pub(crate) use write::{AT_ONCE_BYTES_MAX, Failures, Written};

use crate::schema::{Definition, FieldKind};

use crate::vector::VectorIndex;

/// The number of a document in its index.
pub(crate) type DocumentId = u32;

/// One index: the keys that its definition covers, by the values of their fields. Clones are cheap.
#[derive(Clone)]
pub(crate) struct SearchIndex {
    contents: Rc<Contents>,
    /// With the numbers of their fields.
    vectors: Vec<(usize, VectorIndex)>,
    failures: Rc<Failures>,
    definition_bytes: usize,
}

/// Figures for FT.INFO.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Statistics {
    /// Words and stems.
    pub terms: usize,
    /// Postings of words, stems, tags and numbers.
    pub records: usize,
    pub text_bytes: usize,
    pub tag_bytes: usize,
    pub number_bytes: usize,
    pub vector_bytes: usize,
    /// Keys, sort values and the words of each document.
    pub document_bytes: usize,
}

impl Deref for SearchIndex {
    type Target = Contents;

    fn deref(&self) -> &Contents {
        &self.contents
    }
}

impl SearchIndex {
    /// An empty one. `secret` is the store's key for hashing.
    pub(crate) fn new(definition: Rc<Definition>, secret: (u64, u64)) -> SearchIndex {
        let mut index = SearchIndex {
            contents: Rc::new(Contents::new(Rc::clone(&definition), secret)),
            vectors: Vec::new(),
            failures: Rc::default(),
            definition_bytes: 0,
        };
        index.redefine(definition);
        index
    }

    /// Takes a definition with further fields, or with other synonyms. For the fields, all keys have to be put again.
    pub(crate) fn redefine(&mut self, definition: Rc<Definition>) {
        for (at, field) in definition.fields.iter().enumerate() {
            if let FieldKind::Vector(options) = &field.kind
                && self.vector(at).is_none()
            {
                self.vectors.push((at, VectorIndex::new(options)));
            }
        }
        self.definition_bytes = definition.memory();
        make_mut(&mut self.contents).redefine(definition);
    }

    pub(crate) fn definition(&self) -> &Rc<Definition> {
        &self.contents.definition
    }

    pub(crate) fn contains(&self, key: &[u8]) -> bool {
        self.find(key).is_some()
    }

    /// A key's expiry was set or removed.
    pub(crate) fn set_deadline(&mut self, key: &[u8], deadline: Option<u64>) {
        if let Some(id) = (self.definition.covers(key).then(|| self.find(key))).flatten() {
            make_mut(&mut self.contents).set_deadline(id, deadline);
        }
    }

    /// Defragmentation has come to a key. While a query holds a clone, nothing moves; nor does a large document.
    pub(crate) fn defrag_key(&mut self, key: &[u8], mover: &mut Mover<'_>) {
        if let Some((id, contents)) =
            (self.find(key).filter(|id| !self.is_large(*id))).zip(Rc::get_mut(&mut self.contents))
        {
            contents.defrag(id, mover);
        }
    }

    /// Lets go of the vectors that it shares with a key's hash, so that they can move. [`SearchIndex::defrag_vectors`] must
    /// follow before anything else.
    pub(crate) fn release_vectors(&mut self, key: &[u8], value: &Object) {
        self.each_vector_field(key, Some(value), VectorIndex::release);
    }

    /// Takes these vectors again, and moves the key's other vectors and their links.
    pub(crate) fn defrag_vectors(
        &mut self,
        key: &[u8],
        value: Option<&Object>,
        mover: &mut Mover<'_>,
    ) {
        self.each_vector_field(key, value, |index, id, leaf| index.defrag(id, leaf, mover));
    }

    /// Calls `act` for each vector field of a key, with the leaf of the key's hash that has the field.
    fn each_vector_field(
        &mut self,
        key: &[u8],
        value: Option<&Object>,
        mut act: impl FnMut(&mut VectorIndex, DocumentId, Option<Rc<[u8]>>),
    ) {
        let Some(id) = (!self.vectors.is_empty()).then(|| self.find(key)).flatten() else {
            return;
        };
        let table = value.and_then(Hash::of).and_then(Hash::as_table);
        for (at, index) in &mut self.vectors {
            let name = &self.contents.definition.fields[*at].locator.text;
            act(
                index,
                id,
                table.and_then(|table| Some(table.share(name)?.0)),
            );
        }
    }

    /// The vectors of a field, if it is a VECTOR field.
    pub(crate) fn vector(&self, field: usize) -> Option<&VectorIndex> {
        (self.vectors.iter()).find_map(|(at, index)| (*at == field).then_some(index))
    }

    /// The name and the vectors of each VECTOR field.
    pub(crate) fn vectors(&self) -> impl Iterator<Item = (&[u8], &VectorIndex)> {
        (self.vectors.iter()).map(|(at, index)| (&self.definition.fields[*at].name[..], index))
    }

    pub(crate) fn vectors_mut(&mut self) -> impl Iterator<Item = (&[u8], &mut VectorIndex)> {
        let fields = &self.contents.definition.fields;
        (self.vectors.iter_mut()).map(|(at, index)| (&fields[*at].name[..], index))
    }

    pub(crate) fn needs_upkeep(&self) -> bool {
        self.vectors.iter().any(|(_, index)| index.needs_upkeep())
    }

    /// Does about `units` units of background work; returns how many it has done.
    pub(crate) fn upkeep(&mut self, units: usize) -> usize {
        let mut used = 0;
        for (_, index) in &mut self.vectors {
            if used < units && index.needs_upkeep() {
                used += index.upkeep(units - used);
            }
        }
        used
    }

    pub(crate) fn failures(&self) -> &Failures {
        &self.failures
    }

    pub(crate) fn statistics(&self) -> Statistics {
        let fields = 0..self.definition.fields.len();
        let tags = fields.clone().filter_map(|at| self.tags(at));
        let numbers = fields.filter_map(|at| self.numbers(at));
        Statistics {
            terms: self.text.len(),
            records: self.text.postings()
                + tags.clone().map(Dictionary::postings).sum::<usize>()
                + numbers.clone().map(|it| it.len()).sum::<usize>(),
            text_bytes: self.text.memory(),
            tag_bytes: tags.map(Dictionary::memory).sum(),
            number_bytes: numbers.map(|it| it.memory()).sum(),
            vector_bytes: self.vector_bytes(),
            document_bytes: self.table_memory(),
        }
    }

    fn vector_bytes(&self) -> usize {
        self.vectors.iter().map(|(_, index)| index.memory()).sum()
    }

    /// The index's heap memory, in a time that does not depend on the documents.
    pub(crate) fn memory(&self) -> usize {
        size_of::<Contents>() + self.definition_bytes + self.contents.memory() + self.vector_bytes()
    }

    /// Frees about `budget` blocks that no clone has; returns whether the rest can be dropped at once. Nothing else may be
    /// done with it afterwards.
    pub(crate) fn free_step(&mut self, budget: usize) -> bool {
        Rc::get_mut(&mut self.contents).is_none_or(|contents| contents.free_step(budget))
            && (self.vectors.iter_mut()).all(|(_, index)| index.free_step(budget))
    }

    /// Checks the consistency; O(n).
    pub(crate) fn invariants(&self) {
        self.contents.invariants();
        for (_, index) in &self.vectors {
            index.invariants();
            let mut numbers = 0..=self.documents.end() as DocumentId;
            assert!(numbers.all(|id| self.documents.get(id).is_some() || !index.contains(id)));
        }
    }
}
