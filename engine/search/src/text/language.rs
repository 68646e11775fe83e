//! The languages of text, and their stems.

use frostem::{Algorithm, Stemmer};
use reprise_keyspace::data::error::CommandError;
use reprise_keyspace::data::options::is;

use super::Word;
use crate::words::quoting;

/// Decides how a text is split, and how its words are stemmed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Language {
    /// One with a Snowball stemmer.
    Stemmed(Algorithm),
    /// Each character is a word, and a word of a query is a phrase.
    Chinese,
    /// It is stemmed as Indonesian.
    Malay,
    /// It is not stemmed.
    Tagalog,
}

impl Default for Language {
    fn default() -> Language {
        Language::Stemmed(Algorithm::English)
    }
}

impl Language {
    /// In documents, shorter words are not stemmed.
    pub(crate) const STEMMED_MIN: usize = 4;

    /// Longer words are no words of any language.
    const STEMMED_MAX: usize = 128;

    pub(crate) fn named(name: &[u8]) -> Option<Language> {
        let stemmed = Algorithm::all().iter().copied().map(Language::Stemmed);
        let mut all = stemmed.chain([Language::Chinese, Language::Malay, Language::Tagalog]);
        all.find(|it| is(name, it.name()))
    }

    pub(crate) fn parse(name: &[u8]) -> Result<Language, CommandError> {
        Language::named(name).ok_or_else(|| {
            quoting(
                "SEARCH_QUERY_BAD Invalid language: no such language `",
                name,
                "`",
            )
        })
    }

    pub(crate) fn name(self) -> &'static str {
        match self {
            Language::Stemmed(algorithm) => algorithm.name(),
            Language::Chinese => "chinese",
            Language::Malay => "malay",
            Language::Tagalog => "tagalog",
        }
    }

    /// The stem of a word in lower case, unless that is the word itself.
    pub(crate) fn stem(self, word: &[u8]) -> Option<Word> {
        let algorithm = match self {
            Language::Stemmed(algorithm) => algorithm,
            Language::Malay => Algorithm::Indonesian,
            Language::Chinese | Language::Tagalog => return None,
        };
        let word = (str::from_utf8(word).ok()).filter(|it| it.len() <= Language::STEMMED_MAX)?;
        // Stemmers expect the final form of sigma, which words in the index do not have.
        let written = word.strip_suffix('σ').map(|start| [start, "ς"].concat());
        let stem = Stemmer::new(algorithm).stem(written.as_deref().unwrap_or(word));
        let stem = super::lower_case(stem.as_bytes());
        (!stem.is_empty() && *stem != *word.as_bytes()).then_some(stem)
    }
}
