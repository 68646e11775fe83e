//! Groups of words that a query takes for each other. Documents are indexed without them.

use alloc::vec::Vec;

use reprise_value::ordered_map::OrderedMap;

use crate::text::{Word, lower_case};

/// The synonyms of an index. Clones are cheap.
#[derive(Clone, Debug, Default)]
pub(crate) struct Synonyms {
    /// (word, group).
    by_word: OrderedMap<(Word, Word), ()>,
    /// (group, word).
    by_group: OrderedMap<(Word, Word), ()>,
    bytes: usize,
}

impl Synonyms {
    pub(crate) fn add(&mut self, group: &[u8], word: &[u8]) {
        let (group, word) = (Word::from(group), lower_case(word));
        let bytes = 2 * (2 * size_of::<(Word, Word)>() + group.len() + word.len());
        if (self.by_word.insert((word.clone(), group.clone()), ())).is_none() {
            self.by_group.insert((group, word), ());
            self.bytes += bytes;
        }
    }

    /// Each word with each of its groups, in order.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (&[u8], &[u8])> {
        (self.by_word.iter()).map(|((word, group), ())| (&word[..], &group[..]))
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.by_word.is_empty()
    }

    /// The groups of a word in lower case.
    pub(crate) fn groups<'a>(&'a self, word: &'a [u8]) -> impl Iterator<Item = &'a Word> {
        partners(&self.by_word, word)
    }

    /// The other words in the groups of a word.
    pub(crate) fn of<'a>(&'a self, word: &'a [u8]) -> Vec<&'a Word> {
        if self.is_empty() {
            return Vec::new();
        }
        let all = (self.groups(word)).flat_map(|group| partners(&self.by_group, group));
        let mut others = Vec::from_iter(all.filter(|other| ***other != *word));
        others.sort_unstable();
        others.dedup();
        others
    }

    pub(crate) fn memory(&self) -> usize {
        self.bytes
    }
}

fn partners<'a>(
    pairs: &'a OrderedMap<(Word, Word), ()>,
    of: &'a [u8],
) -> impl Iterator<Item = &'a Word> {
    (pairs.iter_from(&(Word::from(of), Word::new())))
        .map_while(move |((first, second), ())| (**first == *of).then_some(second))
}
