//! From the strings of a field to its terms, and from those to a document's postings.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use reprise_keyspace::data::pace::{LOOKUP, Pace};

use super::DocumentId;
use super::dictionary::{Dictionary, TermId};
use super::document::{Item, Stored, Terms, TermsWriter};
use super::extract::Strings;
use super::postings::Posting;
use crate::schema::{Definition, Field, FieldKind};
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

/// Adds the words or tags of a field to the dictionary. `stems_all_alike`: see [`Dictionary::intern_stemmed`].
pub(super) async fn intern(
    dictionary: &mut Dictionary,
    (field, strings, fingerprint): (&Field, &Strings<'_>, u64),
    (language, stems_all_alike): (Language, bool),
    definition: &Definition,
    pace: &mut Pace,
) -> Terms {
    let sort_text = (strings.first().filter(|_| field.is_sortable)).map(|it| sort_text(field, it));
    let mut items = TermsWriter::new(fingerprint, sort_text.as_deref());
    for (at, text) in strings.iter().enumerate().filter(|_| field.is_indexed) {
        match field.kind {
            FieldKind::Tag {
                separator,
                is_case_sensitive,
            } => {
                for tag in text
                    .split(|it| Some(*it) == separator)
                    .map(<[u8]>::trim_ascii)
                {
                    pace.spend_on(2 * LOOKUP, tag).await;
                    items.extend((field.indexes_empty || !tag.is_empty()).then(|| {
                        match is_case_sensitive {
                            true => Item::Word(dictionary.intern(tag)),
                            false => Item::Word(dictionary.intern(&lower_case(tag))),
                        }
                    }));
                }
            }
            FieldKind::Text { is_stemmed, .. } => {
                items.extend((at > 0).then_some(Item::Gap));
                if text.is_empty() && field.indexes_empty {
                    items.extend([Item::Word(dictionary.intern(b""))]);
                }
                for token in tokens(text, language) {
                    pace.spend_on(2 * LOOKUP, &token.word).await;
                    if definition.stop_words.contains(&token.word) {
                        continue;
                    }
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
                    items.extend([Item::Word(word)]);
                    items.extend(stem.map(Item::Derived));
                    let sound = field.phonetic.and_then(|_| sound_term(&token.word));
                    items.extend(sound.map(|it| Item::Derived(dictionary.intern(&it))));
                }
            }
            _ => unreachable!("only these have strings"),
        }
    }
    items.finish()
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

/// The different items in order, each with how often it occurs.
async fn counted<T: Copy + Ord>(
    mut items: impl Iterator<Item = T>,
    pace: &mut Pace,
) -> Vec<(T, usize)> {
    const SORTED_AT_ONCE: usize = 1 << 13;
    let mut first = Vec::from_iter(items.by_ref().take(SORTED_AT_ONCE));
    if first.len() < SORTED_AT_ONCE {
        first.sort_unstable();
        pace.spend(first.len()).await;
        return first
            .chunk_by(T::eq)
            .map(|run| (run[0], run.len()))
            .collect();
    }
    let mut counts = BTreeMap::new();
    for item in first.into_iter().chain(items) {
        *counts.entry(item).or_default() += 1;
        pace.spend(4).await;
    }
    let mut all = Vec::with_capacity(counts.len());
    for count in counts {
        all.push(count);
        pace.spend(1).await;
    }
    all
}

/// The terms of some values, in order and each once.
pub(super) async fn distinct<'a>(
    values: impl IntoIterator<Item = &'a Stored>,
    pace: &mut Pace,
) -> Vec<TermId> {
    let terms = values
        .into_iter()
        .flat_map(Stored::items)
        .filter_map(Item::term);
    counted(terms, pace)
        .await
        .into_iter()
        .map(|it| it.0)
        .collect()
}

pub(super) async fn tag_postings(
    document: DocumentId,
    value: &Stored,
    pace: &mut Pace,
) -> Vec<(TermId, Posting)> {
    let posting = Posting::new(document, 1.0, 1);
    distinct([value], pace)
        .await
        .iter()
        .map(|id| (*id, posting))
        .collect()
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
    pub(crate) async fn of(
        (document, values): (DocumentId, &[Stored]),
        definition: &Definition,
        pace: &mut Pace,
    ) -> Text {
        let (fields, mut length) = (&definition.fields, 0.0);
        let weight = |at: usize| match fields[at].kind {
            FieldKind::Text { weight, .. } => weight,
            _ => 0.0,
        };
        let texts = values
            .iter()
            .enumerate()
            .filter(|(at, _)| fields[*at].text_bit() != 0);
        let occurrences = (texts.flat_map(|(at, value)| value.items().map(move |item| (item, at))))
            .inspect(|(item, at)| {
                if let Item::Word(_) = item {
                    length += weight(*at)
                }
            })
            .filter_map(|(item, at)| Some((item.term()?, at as u32)));
        let (counts, mut text) = (counted(occurrences, pace).await, Text::default());
        for all in counts.chunk_by(|a, b| a.0.0 == b.0.0) {
            let (mut frequency, mut bits) = (0.0, 0);
            for &((_, at), count) in all {
                frequency += count as f64 * weight(at as usize);
                bits |= fields[at as usize].text_bit();
            }
            let frequency = if definition.no_frequencies {
                1.0
            } else {
                frequency as f32
            };
            let posting = Posting::new(document, frequency, bits);
            text.max_frequency = text.max_frequency.max(posting.frequency());
            text.postings.push((all[0].0.0, posting));
            pace.spend(1).await;
        }
        Text {
            length: length as f32,
            ..text
        }
    }
}
