//! Compares an index with one that was built afresh, whose documents and terms have other numbers.

use alloc::vec::Vec;

use super::{Document, Item, SearchIndex};

impl SearchIndex {
    /// Panics unless both have the same documents. With their [invariants](SearchIndex::invariants), they then give the
    /// same answers.
    pub(crate) fn assert_same(&self, fresh: &SearchIndex) {
        assert_eq!(self.len(), fresh.len(), "the numbers of documents differ");
        for (id, own) in self.documents.iter() {
            let key = own.key.escape_ascii();
            let Some(other_id) = fresh.find(&own.key) else {
                panic!("{key} should not be indexed");
            };
            let other = fresh.document(other_id);
            let figures = |it: &Document| (it.score, it.length, it.max_frequency);
            assert_eq!(figures(own), figures(other), "{key}");
            assert_eq!(own.extras, other.extras, "{key}");
            for field in 0..self.definition.fields.len() {
                let (a, b) = (own.value(field), other.value(field));
                match a.terms().zip(b.terms()) {
                    Some((a, b)) => assert_eq!(a.sort_text(), b.sort_text(), "{key}"),
                    None => assert_eq!(a, b, "{key}"),
                }
                assert_eq!(
                    self.terms_of(own, field),
                    fresh.terms_of(other, field),
                    "{key}"
                );
                if let Some((a, b)) = self.vector(field).zip(fresh.vector(field)) {
                    assert!(a.same_vectors(id, b, other_id), "{key}");
                }
            }
        }
    }

    fn terms_of(&self, document: &Document, field: usize) -> Vec<Option<&[u8]>> {
        let dictionary = self.tags(field).unwrap_or(&self.text);
        let word = |item: Item| Some(&dictionary.term(item.term()?).word[..]);
        document.value(field).items().map(word).collect()
    }
}
