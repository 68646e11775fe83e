//! The languages whose words are stemmed.

use frostem::{Algorithm, Stemmer};
use reprise_keyspace::data::error::CommandError;
use reprise_keyspace::data::options::is;

use super::Word;
use crate::words::quoting;

/// A language with a Snowball stemmer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Language(Algorithm);

impl Default for Language {
    fn default() -> Language {
        Language(Algorithm::English)
    }
}

impl Language {
    /// In documents, shorter words are not stemmed.
    pub(crate) const STEMMED_MIN: usize = 4;

    /// Longer words are no words of any language.
    const STEMMED_MAX: usize = 128;

    pub(crate) fn named(name: &[u8]) -> Option<Language> {
        let mut all = Algorithm::all().iter().copied();
        all.find(|it| is(name, it.name())).map(Language)
    }

    /// # Errors
    /// There is no stemmer for it.
    pub(crate) fn parse(name: &[u8]) -> Result<Language, CommandError> {
        Language::named(name).ok_or_else(|| match is(name, "chinese") {
            true => CommandError::fixed("LANGUAGE chinese is not supported"),
            false => quoting("Invalid language: no such language `", name, "`"),
        })
    }

    pub(crate) fn name(self) -> &'static str {
        self.0.name()
    }

    /// The stem of a word in lower case, unless that is the word itself.
    pub(crate) fn stem(self, word: &[u8]) -> Option<Word> {
        let word = (str::from_utf8(word).ok()).filter(|it| it.len() <= Language::STEMMED_MAX)?;
        // Stemmers expect the final form of sigma, which words in the index do not have.
        let written = word.strip_suffix('σ').map(|start| [start, "ς"].concat());
        let stem = Stemmer::new(self.0).stem(written.as_deref().unwrap_or(word));
        let stem = super::lower_case(stem.as_bytes());
        (!stem.is_empty() && *stem != *word.as_bytes()).then_some(stem)
    }
}
