//! Words, phrases and patterns.

use alloc::vec::Vec;

use reprise_keyspace::data::error::CommandError;
use reprise_keyspace::data::options::is;

use super::{Parsed, Parser, joined};
use crate::query::tree::{Kind, Node, Proximity};
use crate::text::{Language, Pattern, Word, begins_word, lower_case, normalized, tokens, word_len};

/// The most edits of a fuzzy term.
const EDITS_MAX: usize = 3;

pub(super) const EMPTY_IS_NOT_INDEXED: CommandError = CommandError::fixed(
    "SEARCH_SYNTAX Use `INDEXEMPTY` in field creation in order to index and query for empty strings",
);

impl<'a> Parser<'a> {
    /// Parses a word, a phrase or a pattern; in dialect 1, all plain words that follow each other.
    pub(super) fn terms(&mut self) -> Parsed {
        match self.rest() {
            [b'"' | b'\'', ..] => self.phrase(),
            [b'%', ..] => self.fuzzy(),
            [b'w', b'\'', ..] if !self.is_dialect_1() => {
                let pattern = Pattern::Wildcard(lower_case(self.wildcard()?));
                self.pattern(pattern)
            }
            [b'*', next, ..] if begins_word(*next) || *next == b'$' => self.affixed(),
            [b'*', ..] => {
                self.at += 1;
                Ok(Some(Kind::All.into()))
            }
            [b'-', ..] => {
                let len = 1 + word_len(&self.rest()[1..]);
                let word = normalized(self.advance(len));
                Ok(self.word_node(word, true))
            }
            _ if self.is_dialect_1() && self.is_at_plain_word() => {
                let mut nodes = Vec::new();
                while self.peek().is_some() && self.is_at_plain_word() {
                    self.count_node()?;
                    nodes.extend(self.affixed()?);
                }
                Ok(self.all_of(nodes))
            }
            _ if !self.is_dialect_1() && self.take_ismissing() => self.missing(),
            _ => self.affixed(),
        }
    }

    fn is_at_plain_word(&self) -> bool {
        let len = word_len(self.rest());
        len > 0 && self.rest().get(len) != Some(&b'*')
    }

    fn take_ismissing(&mut self) -> bool {
        let (word, after) = self.rest().split_at(word_len(self.rest()));
        let is_next = is(word, "ismissing") && after.trim_ascii_start().starts_with(b"(");
        self.at += if is_next { word.len() } else { 0 };
        is_next
    }

    /// A word or a parameter, with a `*` on either side or without.
    fn affixed(&mut self) -> Parsed {
        let is_suffix = self.take_here(b"*");
        let is_parameter = self.rest().starts_with(b"$");
        let word = self.word_or_parameter()?;
        let is_prefix = self.take_here(b"*");
        if self.language == Language::Chinese && !word.is_ascii() {
            return self.words_in_a_row(&word);
        }
        match affixed(word, is_suffix, is_prefix) {
            Pattern::Exact(word) if word.is_empty() => self.empty(),
            // A filter must not vanish because its value is a stop word.
            Pattern::Exact(word) if is_parameter => {
                Ok(self.word_node(word, false).or(Some(Kind::Nothing.into())))
            }
            Pattern::Exact(word) => Ok(self.word_node(word, false)),
            pattern => self.pattern(pattern),
        }
    }

    fn word_or_parameter(&mut self) -> Result<Word, CommandError> {
        Ok(normalized(match self.rest() {
            [b'$', ..] => self.parameter()?,
            _ => self.word()?,
        }))
    }

    fn word_node(&self, word: Word, is_verbatim: bool) -> Option<Node> {
        let is_left_out =
            !self.request.keeps_stop_words && self.definition.stop_words.contains(&word);
        let is_verbatim = is_verbatim || self.request.is_verbatim;
        let kind = Kind::Word {
            word,
            fields: self.fields,
            is_verbatim,
            is_phonetic: !is_verbatim,
        };
        (!is_left_out).then(|| kind.into())
    }

    fn phrase(&mut self) -> Parsed {
        let mut text = self.quoted()?;
        if let [b'$', name @ ..] = text
            && self.request.params.contains_key(name)
        {
            text = self.value_of(name)?;
        }
        if text.is_empty() {
            return self.empty();
        }
        match self.words_in_a_row(text)? {
            Some(node) if self.take_here(b"*") => self.with_last_as_prefix(node),
            node => Ok(node.or(Some(Kind::Nothing.into()))),
        }
    }

    fn words_in_a_row(&mut self, text: &[u8]) -> Parsed {
        let mut nodes = Vec::new();
        for token in tokens(text, self.language) {
            self.count_node()?;
            nodes.extend(self.word_node(token.word, true));
        }
        Ok(joined(nodes, |nodes| Kind::And(nodes, Proximity::PHRASE)))
    }

    /// For `"a b"*`.
    fn with_last_as_prefix(&mut self, mut phrase: Node) -> Parsed {
        let last = match &mut phrase.kind {
            Kind::And(words, _) => &mut words.last_mut().expect("a phrase has words").kind,
            word => word,
        };
        if let Kind::Word { word, fields, .. } = last {
            *last = Kind::Words(Pattern::Prefix(core::mem::take(word)), *fields);
        }
        Ok(Some(phrase))
    }

    fn empty(&mut self) -> Parsed {
        if self.fields & self.definition.text_fields(|it| it.indexes_empty) == 0 {
            return match self.fields {
                0 | u128::MAX => Ok(Some(Kind::Nothing.into())),
                _ => Err(EMPTY_IS_NOT_INDEXED),
            };
        }
        Ok(self.word_node(Word::new(), true))
    }

    fn fuzzy(&mut self) -> Parsed {
        let edits = self
            .rest()
            .iter()
            .take(EDITS_MAX)
            .take_while(|it| **it == b'%');
        let signs = self.advance(edits.count());
        self.skip_blanks();
        let word = self.word_or_parameter()?;
        self.expect(signs)?;
        self.pattern(Pattern::Fuzzy(word, signs.len() as u8))
    }

    /// The text of the `w'…'` that is here.
    pub(super) fn wildcard(&mut self) -> Result<&'a [u8], CommandError> {
        self.at += 1;
        match self.quoted()? {
            [b'$', name @ ..] if word_len(name) == name.len() => self.value_of(name),
            text => Ok(text),
        }
    }

    fn pattern(&mut self, pattern: Pattern) -> Parsed {
        Ok(Some(Kind::Words(checked(pattern)?, self.fields).into()))
    }
}

pub(super) fn affixed(word: Word, is_suffix: bool, is_prefix: bool) -> Pattern {
    match (is_suffix, is_prefix) {
        (false, false) => Pattern::Exact(word),
        (false, true) => Pattern::Prefix(word),
        (true, false) => Pattern::Suffix(word),
        (true, true) => Pattern::Infix(word),
    }
}

pub(super) fn checked(pattern: Pattern) -> Result<Pattern, CommandError> {
    match pattern {
        Pattern::Infix(text) | Pattern::Wildcard(text) | Pattern::Fuzzy(text, _)
            if text.len() > Pattern::SCANNED_MAX =>
        {
            Err(CommandError::fixed(
                "SEARCH_LIMIT_OVER An infix, wildcard or fuzzy term is longer than 256 bytes",
            ))
        }
        _ => Ok(pattern),
    }
}
