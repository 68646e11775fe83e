//! One field of a schema, with its words.

use alloc::boxed::Box;
use alloc::vec::Vec;

use reprise_keyspace::data::error::CommandError;
use reprise_keyspace::data::options::is;

use super::parse::number_word;
use super::{KeyType, TextFields};
use crate::shape::Surface;
use crate::source::Locator;
use crate::vector::VectorOptions;
use crate::words::{OUT_OF_BOUNDS, Words, bad_arguments, quoting};

/// Sums of weights must fit a float of 32 bits.
const WEIGHT_MAX: f64 = 1e9;

const MATCHERS: [&str; 4] = ["dm:en", "dm:fr", "dm:pt", "dm:es"];

/// A field of a schema.
#[derive(Clone, Debug)]
pub(crate) struct Field {
    /// What queries call it: its `attribute` in FT.INFO.
    pub name: Box<[u8]>,
    /// Where the field's value is: its `identifier` in FT.INFO.
    pub locator: Locator,
    pub kind: FieldKind,
    /// SORTABLE: the index keeps its text. It always keeps numbers.
    pub is_sortable: bool,
    /// UNF: that text is not put in lower case.
    pub is_unnormalized: bool,
    /// The field lacks NOINDEX.
    pub is_indexed: bool,
    pub indexes_missing: bool,
    pub indexes_empty: bool,
    /// WITHSUFFIXTRIE, which changes no results; FT.INFO shows it.
    pub has_suffix_trie: bool,
    /// The matcher of PHONETIC. All of them give the same sounds.
    pub phonetic: Option<&'static str>,
}

/// The type of a field, with the options that only it has.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum FieldKind {
    Text {
        weight: f64,
        /// The field lacks NOSTEM.
        is_stemmed: bool,
        /// How many TEXT fields precede it.
        ordinal: u8,
    },
    Tag {
        /// Strings in JSON have none by default.
        separator: Option<u8>,
        is_case_sensitive: bool,
    },
    Numeric,
    Geo,
    Shape(Surface),
    Vector(VectorOptions),
}

impl FieldKind {
    pub(crate) fn name(&self) -> &'static str {
        match self {
            FieldKind::Text { .. } => "TEXT",
            FieldKind::Tag { .. } => "TAG",
            FieldKind::Numeric => "NUMERIC",
            FieldKind::Geo => "GEO",
            FieldKind::Shape(_) => "GEOSHAPE",
            FieldKind::Vector(_) => "VECTOR",
        }
    }
}

impl Field {
    /// The field's bit if it is a TEXT field, else 0.
    pub(crate) fn text_bit(&self) -> TextFields {
        match self.kind {
            FieldKind::Text { ordinal, .. } => 1 << ordinal,
            _ => 0,
        }
    }

    /// Reads a field that follows `text_fields` TEXT fields.
    pub(super) fn parse(
        words: &mut Words<'_>,
        key_type: KeyType,
        text_fields: u32,
    ) -> Result<Field, CommandError> {
        let identifier = words.value("SCHEMA")?;
        let name = match words.take("AS") {
            true => words.value("AS")?,
            false => identifier,
        };
        let mut field = Field {
            name: name.into(),
            kind: parse_kind(words, name, key_type, text_fields)?,
            locator: Locator::new(identifier, key_type)?,
            is_sortable: false,
            is_unnormalized: false,
            is_indexed: true,
            indexes_missing: false,
            indexes_empty: false,
            has_suffix_trie: false,
            phonetic: None,
        };
        while field.take_own_option(words)? || field.take_general_option(words) {}
        if field.indexes_missing && !field.is_indexed {
            let why = "` cannot be defined with both `NOINDEX` and `INDEXMISSING`";
            return Err(quoting("SEARCH_PARSE_ARGS Field `", name, why));
        }
        Ok(field)
    }

    fn take_own_option(&mut self, words: &mut Words<'_>) -> Result<bool, CommandError> {
        match &mut self.kind {
            FieldKind::Text { weight, .. } if words.take("WEIGHT") => {
                *weight = Some(words.float("WEIGHT")?)
                    .filter(|it| (0.0..=WEIGHT_MAX).contains(it))
                    .ok_or_else(|| bad_arguments("WEIGHT", OUT_OF_BOUNDS))?;
            }
            FieldKind::Text { is_stemmed, .. } if words.take("NOSTEM") => *is_stemmed = false,
            FieldKind::Text { .. } if words.take("PHONETIC") => {
                let name = words.value("PHONETIC")?;
                let matcher = MATCHERS.into_iter().find(|it| is(name, it));
                self.phonetic = Some(matcher.ok_or(CommandError::fixed(
                    "SEARCH_QUERY_BAD Matcher Format: dm:en, dm:fr, dm:pt or dm:es",
                ))?);
            }
            FieldKind::Tag { separator, .. } if words.take("SEPARATOR") => {
                *separator = match words.value("SEPARATOR")? {
                    [byte] => Some(*byte),
                    other => {
                        let before =
                            "SEARCH_PARSE_ARGS Tag separator must be a single character. Got `";
                        return Err(quoting(before, other, "`"));
                    }
                };
            }
            FieldKind::Tag {
                is_case_sensitive, ..
            } if words.take("CASESENSITIVE") => *is_case_sensitive = true,
            FieldKind::Text { .. } | FieldKind::Tag { .. } if words.take("INDEXEMPTY") => {
                self.indexes_empty = true;
            }
            FieldKind::Text { .. } | FieldKind::Tag { .. } if words.take("WITHSUFFIXTRIE") => {
                self.has_suffix_trie = true;
            }
            _ => return Ok(false),
        }
        Ok(true)
    }

    fn take_general_option(&mut self, words: &mut Words<'_>) -> bool {
        let is_vector = matches!(self.kind, FieldKind::Vector(_));
        if words.take("INDEXMISSING") {
            self.indexes_missing = true;
        } else if !is_vector && words.take("SORTABLE") {
            self.is_sortable = true;
        } else if self.is_sortable && words.take("UNF") {
            self.is_unnormalized = true;
        } else if !is_vector && words.take("NOINDEX") {
            self.is_indexed = false;
        } else {
            return false;
        }
        true
    }

    pub(super) fn push_words(&self, words: &mut Vec<Vec<u8>>) {
        let start: [&[u8]; 4] = [
            &self.locator.text,
            b"AS",
            &self.name,
            self.kind.name().as_bytes(),
        ];
        words.extend(start.map(Vec::from));
        match &self.kind {
            FieldKind::Text {
                weight, is_stemmed, ..
            } => {
                words.extend([b"WEIGHT".into(), number_word(*weight)]);
                words.extend((!is_stemmed).then(|| b"NOSTEM".into()));
                words.extend(
                    (self.phonetic.into_iter()).flat_map(|it| ["PHONETIC", it].map(Vec::from)),
                );
            }
            FieldKind::Tag {
                separator,
                is_case_sensitive,
            } => {
                if let Some(separator) = separator {
                    words.extend([b"SEPARATOR".into(), [*separator].into()]);
                }
                words.extend(is_case_sensitive.then(|| b"CASESENSITIVE".into()));
            }
            FieldKind::Numeric | FieldKind::Geo => {}
            FieldKind::Shape(surface) => words.push(surface.name().into()),
            FieldKind::Vector(options) => words.extend(options.words()),
        }
        let flags = [
            (self.has_suffix_trie, "WITHSUFFIXTRIE"),
            (self.indexes_empty, "INDEXEMPTY"),
            (self.indexes_missing, "INDEXMISSING"),
            (self.is_sortable, "SORTABLE"),
            (self.is_unnormalized, "UNF"),
            (!self.is_indexed, "NOINDEX"),
        ];
        words.extend(flags.iter().filter(|it| it.0).map(|it| it.1.into()));
    }
}

fn parse_kind(
    words: &mut Words<'_>,
    name: &[u8],
    key_type: KeyType,
    text_fields: u32,
) -> Result<FieldKind, CommandError> {
    let Some(kind) = words.next() else {
        return Err(quoting(
            "SEARCH_PARSE_ARGS Field `",
            name,
            "` does not have a type",
        ));
    };
    Ok(match &kind.to_ascii_uppercase()[..] {
        b"TEXT" if text_fields >= TextFields::BITS => {
            return Err(CommandError::fixed(
                "SEARCH_LIMIT_OVER Schema is limited to 128 TEXT fields",
            ));
        }
        b"TEXT" => FieldKind::Text {
            weight: 1.0,
            is_stemmed: true,
            ordinal: text_fields as u8,
        },
        b"TAG" => FieldKind::Tag {
            separator: (key_type == KeyType::Hash).then_some(b','),
            is_case_sensitive: false,
        },
        b"NUMERIC" => FieldKind::Numeric,
        b"GEO" => FieldKind::Geo,
        b"VECTOR" => {
            let (options, used) = VectorOptions::parse(words.0).map_err(CommandError::text)?;
            words.0 = &words.0[used..];
            FieldKind::Vector(options)
        }
        b"GEOSHAPE" => FieldKind::Shape(match !words.take("SPHERICAL") && words.take("FLAT") {
            true => Surface::Flat,
            false => Surface::Spherical,
        }),
        _ => {
            return Err(quoting(
                "SEARCH_PARSE_ARGS Invalid field type for field `",
                name,
                "`",
            ));
        }
    })
}
