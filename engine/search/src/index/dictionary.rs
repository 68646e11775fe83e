//! The terms of an index's text, or the tags of one field, each with a number and its postings.

use reprise_keyspace::data::pace::{LOOKUP, Pace};
use reprise_value::mover::Mover;
use reprise_value::ordered_map::OrderedMap;
use reprise_value::size_class::size_class;

use super::DocumentId;
use super::postings::{Posting, Postings};
use super::slots::Slots;
use crate::text::{DERIVED, Pattern, Word};

/// The number of a term in its dictionary, for as long as a document has it.
pub(crate) type TermId = u32;

/// A leaf of a tree has at most this many entries.
pub(super) const LEAF_ENTRIES: usize = 32;

/// The terms of an index's text, or the tags of one field, each with a number and its postings.
#[derive(Clone, Default)]
pub(crate) struct Dictionary {
    numbers: OrderedMap<Word, TermId>,
    terms: Slots<Term>,
    postings: usize,
    /// What the terms own.
    bytes: usize,
}

#[derive(Clone)]
pub(crate) struct Term {
    pub word: Word,
    pub postings: Postings,

    /// For a word, the term of its stem: see [`Dictionary::intern_stemmed`].
    stem: Option<TermId>,
}

impl Dictionary {
    /// The number of terms.
    pub(crate) fn len(&self) -> usize {
        self.terms.len()
    }

    /// The number of all their postings.
    pub(crate) fn postings(&self) -> usize {
        self.postings
    }

    pub(crate) fn find(&self, word: &[u8]) -> Option<TermId> {
        self.numbers.get(word).copied()
    }

    #[inline]
    pub(crate) fn term(&self, id: TermId) -> &Term {
        self.terms.at(id)
    }

    /// The terms from this one on, in order.
    pub(crate) fn iter_from(
        &self,
        first: &[u8],
    ) -> impl Iterator<Item = (&[u8], TermId)> + use<'_> {
        (self.numbers.iter_from(&Word::from(first))).map(|(word, id)| (&word[..], *id))
    }

    /// Looks for the words that match a pattern. Each look gives its units of work, and its word if that matches.
    pub(crate) fn matching<'a>(
        &'a self,
        pattern: &Pattern,
        is_of_tags: bool,
    ) -> impl Iterator<Item = (usize, Option<(&'a [u8], TermId)>)> {
        let (prefix, is_exact) = (pattern.prefix(), matches!(pattern, Pattern::Exact(_)));
        let mut words = self.iter_from(prefix);
        let looks = core::iter::from_fn(move || {
            let is_word = |word: &[u8]| is_of_tags || word.first() != Some(&DERIVED);
            let (word, id) =
                (words.next()).filter(|it| it.0.starts_with(prefix) && is_word(it.0))?;
            let units = 2 + pattern.text().len() * word.len() / 16;
            let Some(next) = pattern.leap(word) else {
                return Some((units, pattern.matches(word).then_some((word, id))));
            };
            words = self.iter_from(&next);
            Some((units + LOOKUP, None))
        });
        looks.take(if is_exact { 1 } else { usize::MAX })
    }

    /// The number of a term, which is added if it is new. Then it has to get a posting.
    pub(super) fn intern(&mut self, word: &[u8]) -> TermId {
        self.find(word).unwrap_or_else(|| self.add(word, None))
    }

    /// Like `intern`, for a word and its stem, which `stem` is asked for only if the word is new. So all documents that have
    /// the word must have had it stemmed alike.
    pub(super) fn intern_stemmed(
        &mut self,
        word: &[u8],
        stem: impl FnOnce() -> Option<Word>,
    ) -> (TermId, Option<TermId>) {
        if let Some(id) = self.find(word) {
            return (id, self.term(id).stem);
        }
        let stem = stem().map(|stem| self.intern(&stem));
        (self.add(word, stem), stem)
    }

    fn add(&mut self, word: &[u8], stem: Option<TermId>) -> TermId {
        self.bytes += word_bytes(word);
        let id = self.terms.insert(Term {
            word: Word::from(word),
            postings: Postings::default(),

            stem,
        });
        self.numbers.insert(Word::from(word), id);
        id
    }

    /// Gives a document the `new` postings instead of those for the `old` terms. Both are in the order of the terms.
    pub(super) async fn replace(
        &mut self,
        document: DocumentId,
        old: &[TermId],
        new: &[(TermId, Posting)],
        pace: &mut Pace,
    ) {
        for &(id, posting) in new {
            self.edit(id, true, |postings| postings.insert(posting));
            pace.spend(2 * LOOKUP).await;
        }
        for id in old {
            if new.binary_search_by_key(id, |it| it.0).is_err() {
                self.edit(*id, false, |postings| Some(postings.remove(document)));
            }
            pace.spend(2 * LOOKUP).await;
        }
    }

    /// `change` returns the posting that is gone.
    fn edit(
        &mut self,
        id: TermId,
        adds: bool,
        change: impl FnOnce(&mut Postings) -> Option<Posting>,
    ) {
        let term = self.terms.at_mut(id);
        self.bytes -= term.postings.memory();
        let gone = change(&mut term.postings);
        self.bytes += term.postings.memory();
        self.postings = self.postings + usize::from(adds) - usize::from(gone.is_some());

        if term.postings.len() == 0 {
            let word = self.terms.remove(id).word;
            self.numbers.remove(&word);
            self.bytes -= word_bytes(&word);
        }
    }

    /// Moves the blocks that begin with a document, and the terms whose first document it is.
    pub(super) fn defrag(&mut self, document: DocumentId, terms: &[TermId], mover: &mut Mover<'_>) {
        let move_word = &mut |word: &mut Word, mover: &mut Mover<'_>| {
            if word.spilled() && mover.wants(&word[..]) {
                *word = word.clone();
            }
        };
        for &id in terms {
            let is_first = self
                .term(id)
                .postings
                .iter()
                .next()
                .is_some_and(|it| it.document == document);
            let term = if is_first {
                self.terms.defrag(id, mover)
            } else {
                self.terms.unshared(id)
            };
            let Some(term) = term else { continue };
            term.postings.defrag(document, mover);
            if is_first {
                move_word(&mut term.word, mover);
                self.numbers.defrag(&term.word, mover, move_word);
            }
        }
    }

    pub(crate) fn memory(&self) -> usize {
        self.bytes + self.terms.memory() + self.len() * size_of::<(Word, TermId)>() * 3 / 2
    }

    pub(super) fn free_step(&mut self, budget: &mut usize) -> bool {
        (self.terms).free_step(budget, |term, budget| term.postings.free_step(budget))
            && self.numbers.free_step(*budget / LEAF_ENTRIES)
    }

    pub(super) fn invariants(&self) {
        self.terms.invariants();
        assert_eq!(self.numbers.len(), self.len());
        let (mut postings, mut bytes) = (0, 0);
        for (id, term) in self.terms.iter() {
            term.postings.invariants();
            assert!(term.postings.len() > 0 && self.find(&term.word) == Some(id));

            postings += term.postings.len();
            bytes += term.postings.memory() + word_bytes(&term.word);
        }
        assert_eq!((postings, bytes), (self.postings, self.bytes));
    }
}

fn word_bytes(word: &[u8]) -> usize {
    match word.len() > Word::inline_size() {
        true => 2 * size_class(word.len()),
        false => 0,
    }
}
