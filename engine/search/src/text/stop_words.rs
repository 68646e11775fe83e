//! Words that are too common to be indexed.

use alloc::vec::Vec;

use super::{Word, lower_case};

/// The stop words of an index.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct StopWords {
    /// In order; `None` for the English ones.
    own: Option<Vec<Word>>,
}

impl StopWords {
    pub(crate) fn of(words: &[&[u8]]) -> StopWords {
        let mut own = Vec::from_iter(words.iter().map(|word| lower_case(word)));
        own.sort_unstable();
        own.dedup();
        StopWords { own: Some(own) }
    }

    /// The list that FT.CREATE was given, if any.
    pub(crate) fn own(&self) -> Option<&[Word]> {
        self.own.as_deref()
    }

    /// Whether a word in lower case is one.
    #[rustfmt::skip]
    pub(crate) fn contains(&self, word: &[u8]) -> bool {
        match &self.own {
            Some(own) => own.binary_search_by(|it| it[..].cmp(word)).is_ok(),
            None => matches!(
                word,
                b"a" | b"an" | b"and" | b"are" | b"as" | b"at" | b"be" | b"but" | b"by" | b"for" | b"if" | b"in"
                    | b"into" | b"is" | b"it" | b"no" | b"not" | b"of" | b"on" | b"or" | b"such" | b"that" | b"the"
                    | b"their" | b"then" | b"there" | b"these" | b"they" | b"this" | b"to" | b"was" | b"will" | b"with"
            ),
        }
    }
}
