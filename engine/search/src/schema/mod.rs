//! What an index covers and how: all that FT.CREATE, FT.ALTER and FT.SYNUPDATE have said.
//!
//! A [`Definition`] is parsed from the words of an FT.CREATE and can be turned back into them. That one form serves
//! files, the journal and the cluster.

mod field;
mod parse;
mod synonyms;
#[cfg(test)]
mod tests;

use alloc::boxed::Box;
use alloc::vec::Vec;

pub(crate) use field::{Field, FieldKind};
pub(crate) use synonyms::Synonyms;

use crate::expression::{KeyFilter, Value};
use crate::source::{Locator, Source};
use crate::text::{Language, StopWords};

/// The most fields of an index.
pub(crate) const FIELDS_MAX: usize = 1024;

/// Some of the TEXT fields of an index: a bit for each, in their order.
pub(crate) type TextFields = u128;

/// The type of the keys that an index covers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum KeyType {
    #[default]
    Hash,
    Json,
}

impl KeyType {
    pub(crate) fn name(self) -> &'static str {
        match self {
            KeyType::Hash => "HASH",
            KeyType::Json => "JSON",
        }
    }
}

/// What a key may say about itself, in a field that is not shown.
#[derive(Clone, Copy)]
pub(crate) enum Special {
    Language,
    Score,
    Payload,
}

impl Special {
    pub(crate) const ALL: [Special; 3] = [Special::Language, Special::Score, Special::Payload];
}

/// What an index covers and how: all that FT.CREATE, FT.ALTER and FT.SYNUPDATE have said.
#[derive(Clone, Debug, Default)]
pub(crate) struct Definition {
    pub name: Box<[u8]>,
    pub key_type: KeyType,
    /// At least one; the empty one covers all keys.
    pub prefixes: Vec<Box<[u8]>>,
    /// An expression that a key has to satisfy.
    pub filter: Option<KeyFilter>,
    pub language: Language,
    pub language_field: Option<Locator>,
    /// The score of documents without a score of their own.
    pub score: f64,
    pub score_field: Option<Locator>,
    pub payload_field: Option<Locator>,
    /// After this many idle seconds the index is dropped.
    pub temporary_s: Option<u64>,
    /// SKIPINITIALSCAN.
    pub skips_initial_scan: bool,
    /// NOFREQS: a word counts once in a document.
    pub no_frequencies: bool,
    /// NOOFFSETS, NOHL, NOFIELDS and MAXTEXTFIELDS change no results here; FT.INFO shows them.
    pub no_offsets: bool,
    pub no_highlights: bool,
    pub no_field_flags: bool,
    pub max_text_fields: bool,
    pub stop_words: StopWords,
    pub synonyms: Synonyms,
    /// FT.ALTER appends to these, so a field keeps its number.
    pub fields: Vec<Field>,
}

impl PartialEq for Definition {
    fn eq(&self, other: &Definition) -> bool {
        self.words() == other.words()
    }
}

impl Definition {
    /// The number of the field that queries call so.
    pub(crate) fn field_number(&self, name: &[u8]) -> Option<usize> {
        self.fields.iter().position(|field| *field.name == *name)
    }

    pub(crate) fn field(&self, name: &[u8]) -> Option<&Field> {
        Some(&self.fields[self.field_number(name)?])
    }

    /// Whether a key has one of the prefixes.
    pub(crate) fn covers(&self, key: &[u8]) -> bool {
        self.prefixes.iter().any(|prefix| key.starts_with(prefix))
    }

    /// Whether the value of a key is of the right type, and satisfies the filter.
    pub(crate) fn accepts(&self, key: &[u8], source: Source<'_>) -> bool {
        source.key_type() == self.key_type
            && (self.filter.as_ref()).is_none_or(|it| self.satisfies(it, key, source))
    }

    pub(crate) fn satisfies(&self, filter: &KeyFilter, key: &[u8], source: Source<'_>) -> bool {
        let field = |name: &[u8]| {
            let value = Value::or_missing(source.get(&self.locator(name)));
            let is_numeric = self
                .field(name)
                .is_some_and(|it| it.kind == FieldKind::Numeric);
            (value.to_number().filter(|_| is_numeric)).map_or(value, Value::Number)
        };
        filter.accepts(key, &field)
    }

    fn special_locator(&self, which: Special) -> Option<&Locator> {
        match which {
            Special::Language => self.language_field.as_ref(),
            Special::Score => self.score_field.as_ref(),
            Special::Payload => self.payload_field.as_ref(),
        }
    }

    /// Its field in a hash. Unless the index names one, that is the one which FT.ADD writes.
    pub(crate) fn special_name(&self, which: Special) -> &[u8] {
        match (self.special_locator(which), which) {
            (Some(locator), _) => &locator.text,
            (None, Special::Language) => b"__language",
            (None, Special::Score) => b"__score",
            (None, Special::Payload) => b"__payload",
        }
    }

    pub(crate) fn is_special(&self, name: &[u8]) -> bool {
        Special::ALL.iter().any(|it| self.special_name(*it) == name)
    }

    pub(crate) fn special_value(&self, which: Special, source: Source<'_>) -> Option<Vec<u8>> {
        match source {
            Source::Hash(hash) => Some(hash.get(self.special_name(which))?.text().to_vec()),
            Source::Json(_) => source.get(self.special_locator(which)?),
        }
    }

    /// Where the value is that a client asks for by the name of a field, by a field of the hash, or by a path.
    pub(crate) fn locator(&self, name: &[u8]) -> Locator {
        match self.field(name) {
            Some(field) => field.locator.clone(),
            None if name.starts_with(b"$") => Locator::lenient(name, self.key_type),
            None => Locator::lenient(name, KeyType::Hash),
        }
    }

    /// The TEXT fields for which `is_wanted` holds.
    pub(crate) fn text_fields(&self, is_wanted: impl Fn(&Field) -> bool) -> TextFields {
        let wanted = self.fields.iter().filter(|field| is_wanted(field));
        wanted.fold(0, |all, field| all | field.text_bit())
    }

    /// The TEXT fields with NOSTEM.
    pub(crate) fn unstemmed_fields(&self) -> TextFields {
        self.text_fields(|field| {
            matches!(
                field.kind,
                FieldKind::Text {
                    is_stemmed: false,
                    ..
                }
            )
        })
    }

    /// About the heap memory that it owns. It takes time for each field and prefix.
    pub(crate) fn memory(&self) -> usize {
        const BLOCK: usize = 32;
        let locators = [&self.language_field, &self.score_field, &self.payload_field];
        let texts = (self.fields.iter())
            .flat_map(|field| [&field.name[..], &field.locator.text])
            .chain(self.prefixes.iter().map(|it| &it[..]))
            .chain(self.filter.as_deref())
            .chain(locators.into_iter().flatten().map(|it| &it.text[..]))
            .chain(
                self.stop_words
                    .own()
                    .into_iter()
                    .flatten()
                    .map(|it| &it[..]),
            )
            .chain([&self.name[..]]);
        size_of::<Definition>()
            + self.fields.len() * size_of::<Field>()
            + texts.map(|text| BLOCK + text.len()).sum::<usize>()
            + self.synonyms.memory()
    }
}
