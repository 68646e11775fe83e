//! A definition from the words of FT.CREATE, and back. `SYNONYMS count word group …` is an option of our own.

use alloc::boxed::Box;
use alloc::vec::Vec;

use reprise_keyspace::data::error::{CommandError, Outcome};
use reprise_keyspace::data::options::is;
use reprise_value::number::write_f64;

use super::{Definition, FIELDS_MAX, Field, KeyType};
use crate::expression::KeyFilter;
use crate::source::Locator;
use crate::text::{Language, StopWords};
use crate::words::{OUT_OF_BOUNDS, Words, bad_arguments, quoting};

/// Each write compares its key with the prefixes.
const PREFIXES_MAX: usize = 1 << 16;

impl Definition {
    /// Parses the words after `FT.CREATE`.
    pub(crate) fn parse(words: &[&[u8]]) -> Result<Definition, CommandError> {
        let words = &mut Words(words);
        let mut definition = Definition {
            name: words.value("the index")?.into(),
            score: 1.0,
            ..Definition::default()
        };
        while !words.take("SCHEMA") {
            if words.is_empty() {
                return Err(CommandError::fixed("SEARCH_PARSE_ARGS No schema found"));
            }
            definition.take_option(words)?;
        }
        if definition.prefixes.is_empty() {
            definition.prefixes.push(Box::default());
        }
        // `ON` may follow these.
        let special = [
            &mut definition.language_field,
            &mut definition.score_field,
            &mut definition.payload_field,
        ];
        for locator in special.into_iter().flatten() {
            *locator = Locator::new(&locator.text, definition.key_type)?;
        }
        definition.add_fields(words.0)?;
        Ok(definition)
    }

    /// Appends the fields of a schema, as FT.ALTER does. After an error, some may have been added.
    pub(crate) fn add_fields(&mut self, words: &[&[u8]]) -> Outcome {
        let words = &mut Words(words);
        if words.is_empty() {
            return Err(CommandError::fixed(
                "SEARCH_PARSE_ARGS Fields arguments are missing",
            ));
        }
        while !words.is_empty() {
            if self.fields.len() == FIELDS_MAX {
                return Err(CommandError::fixed(
                    "SEARCH_LIMIT_OVER Schema is limited to 1024 fields",
                ));
            }
            let text_fields = self.text_fields(|_| true).count_ones();
            let field = Field::parse(words, self.key_type, text_fields)?;
            if self.field(&field.name).is_some() {
                return Err(quoting(
                    "SEARCH_QUERY_BAD Duplicate field in schema - ",
                    &field.name,
                    "",
                ));
            }
            self.fields.push(field);
        }
        Ok(())
    }

    fn take_option(&mut self, words: &mut Words<'_>) -> Outcome {
        let unknown = *words;
        let locator = |text| Some(Locator::lenient(text, KeyType::Hash));
        match &words.value("SCHEMA")?.to_ascii_uppercase()[..] {
            b"ON" => {
                let name = words.value("ON")?;
                self.key_type = ([KeyType::Hash, KeyType::Json].into_iter())
                    .find(|it| is(name, it.name()))
                    .ok_or_else(|| quoting("SEARCH_ADD_ARGS Invalid rule type: ", name, ""))?;
            }
            b"PREFIX" => {
                self.prefixes = words
                    .list("PREFIX")?
                    .iter()
                    .map(|it| (*it).into())
                    .collect();
                if self.prefixes.len() > PREFIXES_MAX {
                    return Err(bad_arguments("PREFIX", OUT_OF_BOUNDS));
                }
            }
            b"FILTER" => self.filter = Some(KeyFilter::parse(words.value("FILTER")?)?),
            b"LANGUAGE" => self.language = Language::parse(words.value("LANGUAGE")?)?,
            b"LANGUAGE_FIELD" => self.language_field = locator(words.value("LANGUAGE_FIELD")?),
            b"SCORE" => {
                self.score = (words.float("SCORE").ok())
                    .filter(|score| (0.0..=1.0).contains(score))
                    .ok_or(CommandError::fixed("SEARCH_ADD_ARGS Invalid score"))?;
            }
            b"SCORE_FIELD" => self.score_field = locator(words.value("SCORE_FIELD")?),
            b"PAYLOAD_FIELD" => self.payload_field = locator(words.value("PAYLOAD_FIELD")?),
            b"TEMPORARY" => self.temporary_s = Some(words.count("TEMPORARY")? as u64),
            b"STOPWORDS" => self.stop_words = StopWords::of(words.list("STOPWORDS")?),
            b"SYNONYMS" => {
                let (pairs, []) = words.list("SYNONYMS")?.as_chunks() else {
                    return Err(bad_arguments(
                        "SYNONYMS",
                        "Expected pairs of word and group",
                    ));
                };
                (pairs.iter()).for_each(|[word, group]| self.synonyms.add(group, word));
            }
            b"INDEXALL" => {
                // All keys are indexed anyway.
                let choice = words.value("INDEXALL")?;
                if !is(choice, "ENABLE") && !is(choice, "DISABLE") {
                    return Err(bad_arguments("INDEXALL", "Expected ENABLE or DISABLE"));
                }
            }
            // Redis has long ignored these.
            b"NOSCOREIDX" | b"ASYNC" => {}
            b"SKIPINITIALSCAN" => self.skips_initial_scan = true,
            b"NOFREQS" => self.no_frequencies = true,
            b"NOOFFSETS" => self.no_offsets = true,
            b"NOHL" => self.no_highlights = true,
            b"NOFIELDS" => self.no_field_flags = true,
            b"MAXTEXTFIELDS" => self.max_text_fields = true,
            _ => return Err(unknown.unknown()),
        }
        Ok(())
    }

    /// The words from which [`Definition::parse`] makes an equal one.
    pub(crate) fn words(&self) -> Vec<Vec<u8>> {
        let mut words = alloc::vec![self.name.to_vec()];
        let text = |locator: &Option<Locator>| Some(locator.as_ref()?.text.to_vec());
        let options = [
            ("ON", Some(self.key_type.name().into())),
            ("FILTER", self.filter.as_deref().map(Vec::from)),
            ("LANGUAGE", Some(self.language.name().into())),
            ("LANGUAGE_FIELD", text(&self.language_field)),
            ("SCORE", Some(number_word(self.score))),
            ("SCORE_FIELD", text(&self.score_field)),
            ("PAYLOAD_FIELD", text(&self.payload_field)),
            ("TEMPORARY", self.temporary_s.map(integer_word)),
        ];
        for (option, value) in options {
            words.extend(value.into_iter().flat_map(|value| [option.into(), value]));
        }
        let mut list = |option: &str, items: Vec<&[u8]>| {
            words.extend([option.into(), integer_word(items.len() as u64)]);
            words.extend(items.into_iter().map(Vec::from));
        };
        list("PREFIX", self.prefixes.iter().map(|it| &it[..]).collect());
        if let Some(own) = self.stop_words.own() {
            list("STOPWORDS", own.iter().map(|it| &it[..]).collect());
        }
        if !self.synonyms.is_empty() {
            let pairs = self.synonyms.iter();
            list("SYNONYMS", pairs.flat_map(<[_; 2]>::from).collect());
        }
        let flags = [
            (self.skips_initial_scan, "SKIPINITIALSCAN"),
            (self.no_frequencies, "NOFREQS"),
            (self.no_offsets, "NOOFFSETS"),
            (self.no_highlights, "NOHL"),
            (self.no_field_flags, "NOFIELDS"),
            (self.max_text_fields, "MAXTEXTFIELDS"),
            (true, "SCHEMA"),
        ];
        words.extend(flags.iter().filter(|it| it.0).map(|it| it.1.into()));
        (self.fields.iter()).for_each(|field| field.push_words(&mut words));
        words
    }
}

pub(super) fn number_word(number: f64) -> Vec<u8> {
    let mut word = Vec::new();
    write_f64(&mut word, number);
    word
}

fn integer_word(number: u64) -> Vec<u8> {
    alloc::format!("{number}").into_bytes()
}
