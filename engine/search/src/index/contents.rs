//! The documents of an index and the ways to find them, apart from vectors.

use alloc::rc::Rc;
use alloc::vec::Vec;

use reprise_keyspace::data::pace::{Pace, at_once};
use reprise_value::mover::Mover;
use reprise_value::ordered_map::OrderedMap;
use reprise_value::siphash::siphash;
use smallvec::SmallVec;

use super::DocumentId;
use super::dictionary::{Dictionary, LEAF_ENTRIES};
use super::document::{Document, Extras, Stored};
use super::extract::{Extract, Extracted, Strings};
use super::numbers::Numbers;
use super::slots::Slots;
use super::terms::{self, Text};
use crate::schema::{Definition, FieldKind};
use crate::text::Language;

/// Lengths are summed as integers, in such fractions, so that the sum does not depend on the order of the writes.
const LENGTH_UNIT: f64 = 1.0 / 65536.0;

/// The documents of an index, and what finds them. A clone shares all pages, blocks and nodes.
#[derive(Clone)]
pub(crate) struct Contents {
    pub definition: Rc<Definition>,
    pub documents: Slots<Document>,
    /// The words of all TEXT fields, and after them their stems and sounds.
    pub text: Dictionary,
    pub(super) fields: Vec<FieldIndex>,
    /// The documents by the hashes of their keys.
    keys: OrderedMap<(u64, DocumentId), ()>,
    secret: (u64, u64),
    /// The number of equal bytes with which all keys begin.
    common_prefix: usize,
    pub(super) totals: Totals,
    /// The memory of `fields`.
    field_bytes: usize,
    /// A document has had another language than the index.
    has_other_languages: bool,
}

#[derive(Clone)]
pub(super) enum FieldIndex {
    /// For text, shapes and vectors.
    Elsewhere,
    Tags(Dictionary),
    Numbers(Numbers),
}

/// Sums over all documents.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(super) struct Totals {
    length: i128,
    pub bytes: isize,
    with_extras: isize,
    with_timed_fields: isize,
}

/// The value by which a field is sorted.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum SortValue<'a> {
    Missing,
    Number(f64),
    Text(&'a [u8]),
}

impl Totals {
    /// Counts a document in, or with -1, out.
    pub(crate) fn count(&mut self, document: &Document, sign: isize) {
        self.length += sign as i128 * (f64::from(document.length) / LENGTH_UNIT) as i128;
        self.bytes += sign * document.memory() as isize;
        self.with_extras += sign * isize::from(document.extras.is_some());
        self.with_timed_fields += sign * isize::from(document.has_timed_fields());
    }
}

impl FieldIndex {
    pub(crate) fn memory(&self) -> usize {
        match self {
            FieldIndex::Elsewhere => 0,
            FieldIndex::Tags(tags) => tags.memory(),
            FieldIndex::Numbers(numbers) => numbers.memory(),
        }
    }
}

impl Contents {
    pub(super) fn new(definition: Rc<Definition>, secret: (u64, u64)) -> Contents {
        let mut contents = Contents {
            common_prefix: match &definition.prefixes[..] {
                [only] => only.len(),
                _ => 0,
            },
            definition: Rc::clone(&definition),
            documents: Slots::default(),
            text: Dictionary::default(),
            fields: Vec::new(),
            keys: OrderedMap::default(),
            secret,
            totals: Totals::default(),
            field_bytes: 0,
            has_other_languages: false,
        };
        contents.redefine(definition);
        contents
    }

    pub(super) fn redefine(&mut self, definition: Rc<Definition>) {
        let added = definition.fields[self.fields.len()..].iter();
        self.fields.extend(added.map(|field| match field.kind {
            FieldKind::Text { .. } | FieldKind::Shape(_) | FieldKind::Vector(_) => {
                FieldIndex::Elsewhere
            }
            FieldKind::Tag { .. } => FieldIndex::Tags(Dictionary::default()),
            FieldKind::Numeric | FieldKind::Geo => FieldIndex::Numbers(Numbers::default()),
        }));
        self.definition = definition;
    }

    /// The number of documents, also those that have expired.
    pub(crate) fn len(&self) -> usize {
        self.documents.len()
    }

    pub(crate) fn find(&self, key: &[u8]) -> Option<DocumentId> {
        let hash = siphash(self.secret, key);
        (self.keys.iter_from(&(hash, 0)))
            .map_while(|(entry, ())| (entry.0 == hash).then_some(entry.1))
            .find(|id| **self.key(*id) == *key)
    }

    #[inline]
    pub(crate) fn document(&self, id: DocumentId) -> &Document {
        self.documents.at(id)
    }

    pub(crate) fn key(&self, id: DocumentId) -> &Rc<[u8]> {
        &self.document(id).key
    }

    /// The tags of a field, if it is a TAG field.
    pub(crate) fn tags(&self, field: usize) -> Option<&Dictionary> {
        match &self.fields[field] {
            FieldIndex::Tags(tags) => Some(tags),
            _ => None,
        }
    }

    /// The numbers of a field, if it is a NUMERIC or GEO field.
    pub(crate) fn numbers(&self, field: usize) -> Option<&Numbers> {
        match &self.fields[field] {
            FieldIndex::Numbers(numbers) => Some(numbers),
            _ => None,
        }
    }

    /// Whether the index has the values by which a field is sorted. Otherwise they have to be read from the keys.
    pub(crate) fn has_sort_values(&self, field: usize) -> bool {
        let field = &self.definition.fields[field];
        match field.kind {
            FieldKind::Numeric => true,
            FieldKind::Text { .. } | FieldKind::Tag { .. } => field.is_sortable,
            FieldKind::Geo | FieldKind::Shape(_) | FieldKind::Vector(_) => false,
        }
    }

    /// The first value of [such a field](Contents::has_sort_values), unless it expires before a time.
    pub(crate) fn sort_value(
        &self,
        id: DocumentId,
        field: usize,
        due_before: u64,
    ) -> SortValue<'_> {
        let value = self.document(id).live_value(field, due_before);
        (value.numbers().first().copied().map(SortValue::Number))
            .or_else(|| value.terms()?.sort_text().map(SortValue::Text))
            .unwrap_or(SortValue::Missing)
    }

    pub(crate) fn mean_length(&self) -> f64 {
        self.totals.length as f64 * LENGTH_UNIT / self.len().max(1) as f64
    }

    /// If not, no document expires.
    pub(crate) fn may_have_deadlines(&self) -> bool {
        self.totals.with_extras > 0
    }

    pub(crate) fn has_timed_fields(&self) -> bool {
        self.totals.with_timed_fields > 0
    }

    pub(crate) fn memory(&self) -> usize {
        self.table_memory()
            + self.text.memory()
            + self.field_bytes
            + self.fields.len() * size_of::<FieldIndex>()
    }

    /// The memory of the documents and their keys.
    pub(super) fn table_memory(&self) -> usize {
        let keys = self.keys.len() * size_of::<(u64, DocumentId)>() * 3 / 2;
        keys + self.documents.memory() + self.totals.bytes as usize
    }

    /// Adds a document without any values.
    pub(super) fn add(&mut self, key: &[u8]) -> DocumentId {
        let (rest, mut order) = (&key[self.common_prefix..], [u8::MAX; 8]);
        if let Ok(len @ ..=254) = u8::try_from(rest.len()) {
            order[0] = len;
            (order[1..].iter_mut().zip(rest)).for_each(|(to, from)| *to = *from);
        }
        let document = Document {
            key: key.into(),
            order: u64::from_be_bytes(order),
            values: None,
            extras: None,
            score: 0.0,
            length: 0.0,
            max_frequency: 0.0,
        };
        self.totals.count(&document, 1);
        let id = self.documents.insert(document);
        self.keys.insert((siphash(self.secret, key), id), ());
        id
    }

    /// Gives a document other values. Only the fields that differ are indexed anew.
    pub(super) async fn update(&mut self, id: DocumentId, extract: &Extract<'_>, pace: &mut Pace) {
        let (definition, old) = (Rc::clone(&self.definition), self.document(id).clone());
        self.has_other_languages |= extract.language != definition.language;
        let is_stored =
            |it: &Extracted<'_>| !matches!(it, Extracted::Missing | Extracted::Vectors(_));
        let len = extract
            .values
            .iter()
            .rposition(is_stored)
            .map_or(0, |last| last + 1);
        let mut values = SmallVec::<_, 8>::with_capacity(len);
        for (field, value) in extract.values[..len].iter().enumerate() {
            values.push(match value {
                Extracted::Missing | Extracted::Vectors(_) => Stored::Missing,
                Extracted::Numbers(numbers) => match numbers[..] {
                    [only] => Stored::Number(only),
                    _ => Stored::Numbers(numbers[..].into()),
                },
                Extracted::Shape(shape) => Stored::Shape(Rc::clone(shape)),
                Extracted::Strings(strings) => {
                    self.terms(field, strings, extract.language, old.value(field), pace)
                        .await
                }
            });
        }
        let mut new = Document {
            values: (len > 0).then(|| values.into_iter().collect()),
            extras: shared(extract.extras.clone()),
            score: extract.score,
            ..old.clone()
        };
        self.reindex(id, &definition, &old, &mut new, pace).await;
        self.replace(id, new);
    }

    pub(super) fn set_deadline(&mut self, id: DocumentId, deadline: Option<u64>) {
        let mut document = self.document(id).clone();
        let extras = document.extras.as_deref().cloned().unwrap_or_default();
        document.extras = shared(Extras { deadline, ..extras });
        self.replace(id, document);
    }

    pub(super) async fn remove(&mut self, id: DocumentId, pace: &mut Pace) {
        let old = self.documents.remove(id);
        self.totals.count(&old, -1);
        self.keys.remove(&(siphash(self.secret, &old.key), id));
        let mut empty = Document {
            values: None,
            ..old.clone()
        };
        self.reindex(id, &Rc::clone(&self.definition), &old, &mut empty, pace)
            .await;
    }

    fn replace(&mut self, id: DocumentId, new: Document) {
        self.totals.count(&new, 1);
        let old = core::mem::replace(self.documents.at_mut(id), new);
        self.totals.count(&old, -1);
    }

    async fn terms(
        &mut self,
        at: usize,
        strings: &Strings<'_>,
        language: Language,
        old: &Stored,
        pace: &mut Pace,
    ) -> Stored {
        const HASHED_AT_ONCE: usize = 1 << 16;
        let hash = |before, text: &[u8]| siphash((self.secret.0 ^ before, self.secret.1), text);
        let mut fingerprint = hash(0, language.name().as_bytes());
        for text in strings {
            fingerprint = fingerprint.wrapping_add(1 + text.len() as u64);
            for piece in text.chunks(HASHED_AT_ONCE) {
                fingerprint = hash(fingerprint, piece);
                pace.spend_on(2, piece).await;
            }
        }
        if old
            .terms()
            .is_some_and(|it| it.has_fingerprint(fingerprint))
        {
            return old.clone();
        }
        self.field_bytes -= self.fields[at].memory();
        let dictionary = match &mut self.fields[at] {
            FieldIndex::Tags(tags) => tags,
            _ => &mut self.text,
        };
        let value = (&self.definition.fields[at], strings, fingerprint);
        // Once this is false it stays so, because fields are only added.
        let stems_all_alike = value.0.text_bit() != 0
            && !self.has_other_languages
            && self.definition.unstemmed_fields() == 0;
        let terms = terms::intern(
            dictionary,
            value,
            (language, stems_all_alike),
            &self.definition,
            pace,
        )
        .await;
        self.field_bytes += self.fields[at].memory();
        Stored::Terms(terms)
    }

    /// Changes the postings from those of `old` to those of `new`, which gets the figures of its text.
    async fn reindex(
        &mut self,
        id: DocumentId,
        definition: &Definition,
        old: &Document,
        new: &mut Document,
        pace: &mut Pace,
    ) {
        let mut has_other_text = false;
        for (at, (field, index)) in definition.fields.iter().zip(&mut self.fields).enumerate() {
            let (old, new) = (old.value(at), new.value(at));
            if old == new || !field.is_indexed {
                continue;
            }
            self.field_bytes -= index.memory();
            match index {
                FieldIndex::Elsewhere => has_other_text |= field.text_bit() != 0,
                FieldIndex::Tags(tags) => {
                    let old = terms::distinct([old], pace).await;
                    let new = terms::tag_postings(id, new, pace).await;
                    tags.replace(id, &old, &new, pace).await;
                }
                FieldIndex::Numbers(numbers) => {
                    numbers
                        .replace(id, old.numbers(), new.numbers(), pace)
                        .await
                }
            }
            self.field_bytes += index.memory();
        }
        if has_other_text {
            let text = Text::of((id, new.values()), definition, pace).await;
            let old = (definition.fields.iter().zip(old.values()))
                .filter_map(|(field, value)| (field.text_bit() != 0).then_some(value));
            let old = terms::distinct(old, pace).await;
            self.text.replace(id, &old, &text.postings, pace).await;
            (new.length, new.max_frequency) = (text.length, text.max_frequency);
        }
    }

    /// Moves the blocks of a document, and those that begin with it.
    pub(super) fn defrag(&mut self, id: DocumentId, mover: &mut Mover<'_>) {
        let Some(document) = self.documents.defrag(id, mover) else {
            return;
        };
        document.defrag(mover);
        (self.keys).defrag(
            &(siphash(self.secret, &document.key), id),
            mover,
            &mut |_, _| {},
        );
        let terms = |value| at_once(terms::distinct([value], &mut Pace::endless()));
        for (index, value) in self.fields.iter_mut().zip(document.values()) {
            match index {
                FieldIndex::Elsewhere => self.text.defrag(id, &terms(value), mover),
                FieldIndex::Tags(tags) => tags.defrag(id, &terms(value), mover),
                FieldIndex::Numbers(numbers) => numbers.defrag(id, value.numbers(), mover),
            }
        }
    }

    /// Frees about `budget` blocks that no clone has; returns whether the rest can be dropped at once.
    pub(crate) fn free_step(&mut self, budget: usize) -> bool {
        let budget = &mut budget.max(1);
        let free_document = |document: &mut Document, budget: &mut usize| {
            *budget = budget.saturating_sub(1 + document.values().len());
            true
        };
        let is_freed = self.documents.free_step(budget, free_document)
            && self.keys.free_step(*budget / LEAF_ENTRIES)
            && self.text.free_step(budget);
        is_freed
            && self.fields.iter_mut().all(|index| match index {
                FieldIndex::Elsewhere => true,
                FieldIndex::Tags(tags) => tags.free_step(budget),
                FieldIndex::Numbers(numbers) => numbers.free_step(*budget),
            })
    }

    /// Checks that all which is derived from the documents agrees with them.
    pub(super) fn invariants(&self) {
        let pace = &mut Pace::endless();
        self.documents.invariants();
        self.text.invariants();
        assert_eq!(self.keys.len(), self.len());
        let has = |dictionary: &Dictionary, postings: &[(_, super::Posting)]| {
            let find = |id, document| dictionary.term(id).postings.cursor().seek(document);
            assert!((postings.iter()).all(|(id, it)| find(*id, it.document) == Some(*it)));
            postings.len()
        };
        let (mut totals, mut postings) = (Totals::default(), 0);
        for (id, document) in self.documents.iter() {
            assert_eq!(self.find(&document.key), Some(id));
            totals.count(document, 1);
            let text = at_once(Text::of((id, document.values()), &self.definition, pace));
            assert!(text.length == document.length && text.max_frequency == document.max_frequency);
            postings += has(&self.text, &text.postings);
        }
        assert_eq!((totals, postings), (self.totals, self.text.postings()));
        for (at, index) in self.fields.iter().enumerate() {
            let values = (self.documents.iter().map(|(id, it)| (id, it.value(at))))
                .filter(|_| self.definition.fields[at].is_indexed);
            match index {
                FieldIndex::Elsewhere => {}
                FieldIndex::Tags(tags) => {
                    tags.invariants();
                    let postings = values
                        .map(|(id, it)| has(tags, &at_once(terms::tag_postings(id, it, pace))));
                    assert_eq!(postings.sum::<usize>(), tags.postings());
                }
                FieldIndex::Numbers(numbers) => {
                    let mut expected = Numbers::default();
                    values.for_each(|(id, it)| {
                        at_once(expected.replace(id, &[], it.numbers(), pace))
                    });
                    assert!(numbers.is_same_as(&expected));
                }
            }
        }
        let field_bytes = self.fields.iter().map(FieldIndex::memory);
        assert_eq!(field_bytes.sum::<usize>(), self.field_bytes);
    }
}

fn shared(extras: Extras) -> Option<Rc<Extras>> {
    (extras != Extras::default()).then(|| Rc::new(extras))
}
