//! From the strings of a field to its terms, and from those to a document's postings.

use alloc::vec::Vec;

use super::DocumentId;
use super::dictionary::{Dictionary, TermId};
use super::document::{Item, Stored, Terms};
use super::extract::Strings;
use super::postings::Posting;
use crate::schema::{Definition, Field, FieldKind, TextFields};
use crate::text::{DERIVED, Language, Word, folded, lower_case, sound, tokens};

/// The term of the words with this stem, other than the stem itself.
pub(crate) fn stem_term(stem: &[u8]) -> Word {
    let mut term = Word::from([DERIVED]);
    term.extend_from_slice_copy(stem);
    term
}

/// The term of the words that sound like this one.
pub(crate) fn sound_term(word: &[u8]) -> Option<Word> {
    Some(stem_term(&stem_term(&sound(word)?)))
}

/// Adds the words or tags of a field to the dictionary.
pub(super) fn intern(
    dictionary: &mut Dictionary,
    (field, strings, fingerprint): (&Field, &Strings<'_>, u64),
    (language, definition): (Language, &Definition),
) -> Terms {
    let mut items = Vec::new();
    // Once this is false it stays so, because fields are only added.
    let stems_all_alike = field.text_bit() != 0
        && definition.language_field.is_none()
        && definition.unstemmed_fields() == 0;
    for (at, text) in strings.iter().enumerate().filter(|_| field.is_indexed) {
        match field.kind {
            FieldKind::Tag {
                separator,
                is_case_sensitive,
            } => {
                let tags = (text
                    .split(|it| Some(*it) == separator)
                    .map(<[u8]>::trim_ascii))
                .filter(|tag| field.indexes_empty || !tag.is_empty());
                items.extend(tags.map(|tag| match is_case_sensitive {
                    true => Item::Word(dictionary.intern(tag)),
                    false => Item::Word(dictionary.intern(&lower_case(tag))),
                }));
            }
            FieldKind::Text { is_stemmed, .. } => {
                items.extend((at > 0).then_some(Item::Gap));
                if text.is_empty() && field.indexes_empty {
                    items.push(Item::Word(dictionary.intern(b"")));
                }
                for token in
                    tokens(text, language).filter(|it| !definition.stop_words.contains(&it.word))
                {
                    let is_stemmed = is_stemmed && token.word.len() >= Language::STEMMED_MIN;
                    let stem =
                        || Some(stem_term(&is_stemmed.then(|| language.stem(&token.word))??));
                    let (word, stem) = match stems_all_alike {
                        true => dictionary.intern_stemmed(&token.word, stem),
                        false => (
                            dictionary.intern(&token.word),
                            stem().map(|it| dictionary.intern(&it)),
                        ),
                    };
                    items.push(Item::Word(word));
                    items.extend(stem.map(Item::Derived));
                    let sound = field.phonetic.and_then(|_| sound_term(&token.word));
                    items.extend(sound.map(|it| Item::Derived(dictionary.intern(&it))));
                }
            }
            _ => unreachable!("only these have strings"),
        }
    }
    let sort_text = (strings.first().filter(|_| field.is_sortable)).map(|it| sort_text(field, it));
    Terms::new(fingerprint, sort_text.as_deref(), &items)
}

/// What a TEXT or TAG field with this value is sorted by.
pub(crate) fn sort_text(field: &Field, text: &[u8]) -> Word {
    let is_case_sensitive = matches!(
        field.kind,
        FieldKind::Tag {
            is_case_sensitive: true,
            ..
        }
    );
    match field.is_unnormalized || is_case_sensitive {
        true => Word::from(text),
        false => folded(text),
    }
}

/// The terms of some values, in order and each once.
pub(super) fn distinct<'a>(values: impl IntoIterator<Item = &'a Stored>) -> Vec<TermId> {
    let items = values.into_iter().flat_map(Stored::items);
    let mut terms = Vec::from_iter(items.filter_map(Item::term));
    terms.sort_unstable();
    terms.dedup();
    terms
}

pub(super) fn tag_postings(document: DocumentId, value: &Stored) -> Vec<(TermId, Posting)> {
    let posting = Posting::new(document, 1.0, 1);
    distinct([value]).iter().map(|id| (*id, posting)).collect()
}

/// What all TEXT fields of a document amount to.
#[derive(Default)]
pub(super) struct Text {
    /// In the order of the terms.
    pub postings: Vec<(TermId, Posting)>,
    pub length: f32,
    pub max_frequency: f32,
}

impl Text {
    pub(crate) fn of((document, values): (DocumentId, &[Stored]), definition: &Definition) -> Text {
        let mut weights = [0.0; TextFields::BITS as usize];
        let (mut occurrences, mut length) = (Vec::new(), 0.0);
        for (field, value) in definition.fields.iter().zip(values) {
            let FieldKind::Text {
                weight, ordinal, ..
            } = field.kind
            else {
                continue;
            };
            weights[usize::from(ordinal)] = weight;
            for item in value.items() {
                occurrences.extend(item.term().map(|id| (id, ordinal)));
                length += if let Item::Word(_) = item {
                    weight
                } else {
                    0.0
                };
            }
        }
        occurrences.sort_unstable();
        let postings = Vec::from_iter(occurrences.chunk_by(|a, b| a.0 == b.0).map(|all| {
            let frequency = match definition.no_frequencies {
                true => 1.0,
                false => all.iter().map(|it| weights[usize::from(it.1)]).sum(),
            };
            let fields: TextFields = all.iter().fold(0, |fields, it| fields | 1 << it.1);
            (all[0].0, Posting::new(document, frequency as f32, fields))
        }));
        Text {
            max_frequency: (postings.iter().map(|it| it.1.frequency())).fold(0.0, f32::max),
            postings,
            length: length as f32,
        }
    }
}
