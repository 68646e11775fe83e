//! The smallest parts of a query: signs, names, numbers and parameters.

use alloc::borrow::Cow;
use alloc::format;
use alloc::vec::Vec;

use reprise_keyspace::data::error::CommandError;
use reprise_value::number::parse_f64;

use super::{Parser, SUBSTITUTED_MAX};
use crate::text::{begins_word, word_len};
use crate::words::quoting;

/// More than there are.
const ATTRIBUTES_MAX: usize = 16;

/// A name without its `$`, and a value.
pub(super) type Attribute<'a> = (&'a [u8], Cow<'a, [u8]>);

impl<'a> Parser<'a> {
    pub(super) fn rest(&self) -> &'a [u8] {
        &self.text[self.at..]
    }

    /// The next byte that has a meaning. All before it is skipped.
    pub(super) fn peek(&mut self) -> Option<u8> {
        loop {
            let (rest, before) = (self.rest(), self.text[..self.at].last());
            let follows_word = before.is_some_and(|it| begins_word(*it));
            let has_meaning = match rest {
                [] => return None,
                // As in `covid-19`.
                [b'-', b'0'..=b'9', ..] => !follows_word,
                [b'=', after @ ..] => after.starts_with(b">"),
                [b'\'', ..] => !self.is_dialect_1() && !follows_word && quoted(rest).is_some(),
                [byte, ..] => begins_word(*byte) || b"\"$%()*-:;@[]{|}~".contains(byte),
            };
            if has_meaning {
                return Some(rest[0]);
            }
            self.at += 1;
        }
    }

    /// Skips these bytes if they are next.
    pub(super) fn take(&mut self, sign: &[u8]) -> bool {
        self.peek();
        self.take_here(sign)
    }

    /// Skips these bytes if they are next, with nothing before them.
    pub(super) fn take_here(&mut self, sign: &[u8]) -> bool {
        let is_next = self.rest().starts_with(sign);
        self.at += if is_next { sign.len() } else { 0 };
        is_next
    }

    pub(super) fn skip_blanks(&mut self) {
        self.at = self.text.len() - self.rest().trim_ascii_start().len();
    }

    pub(super) fn expect(&mut self, sign: &[u8]) -> Result<(), CommandError> {
        match self.take(sign) {
            true => Ok(()),
            false => Err(self.syntax_error()),
        }
    }

    pub(super) fn advance(&mut self, len: usize) -> &'a [u8] {
        self.at += len;
        &self.text[self.at - len..self.at]
    }

    /// The word that is here, as it is written.
    pub(super) fn word(&mut self) -> Result<&'a [u8], CommandError> {
        match word_len(self.rest()) {
            0 => Err(self.syntax_error()),
            len => Ok(self.advance(len)),
        }
    }

    /// What is between the quotes that are here.
    pub(super) fn quoted(&mut self) -> Result<&'a [u8], CommandError> {
        let inner = quoted(self.rest()).ok_or_else(|| self.syntax_error())?;
        self.at += inner.len() + 2;
        Ok(inner)
    }

    pub(super) fn is_at_negative_number(&self) -> bool {
        matches!(self.rest(), [b'-', b'0'..=b'9', ..])
    }

    /// The value of the parameter whose `$` is here.
    pub(super) fn parameter(&mut self) -> Result<&'a [u8], CommandError> {
        if self.is_dialect_1() || !self.take_here(b"$") {
            return Err(self.syntax_error());
        }
        let name = self.word()?;
        self.value_of(name)
    }

    pub(super) fn value_of(&mut self, name: &[u8]) -> Result<&'a [u8], CommandError> {
        let value = (self.request.params.get(name).copied())
            .ok_or_else(|| quoting("SEARCH_PARAM_NOT_FOUND No such parameter `", name, "`"))?;
        self.substituted += value.len();
        match self.substituted > SUBSTITUTED_MAX {
            true => Err(CommandError::fixed(
                "SEARCH_LIMIT_OVER The query's parameters are longer than 16 MiB",
            )),
            false => Ok(value),
        }
    }

    /// The next argument in square brackets, or the value of an attribute: a parameter, or the text up to a blank.
    pub(super) fn argument(&mut self) -> Result<Cow<'a, [u8]>, CommandError> {
        self.skip_blanks();
        if self.rest().starts_with(b"$") {
            return self.parameter().map(Cow::Borrowed);
        }
        let (rest, mut len) = (self.rest(), 0);
        let is_part = |it: &&u8| !it.is_ascii_whitespace() && !b",;()[]{}|@=".contains(it);
        while let Some(&byte) = rest.get(len).filter(is_part)
            && !rest[len..].starts_with(b"..")
        {
            len += if byte == b'\\' { 2 } else { 1 };
        }
        match len.min(rest.len()) {
            0 => Err(self.syntax_error()),
            len => Ok(unescaped(self.advance(len))),
        }
    }

    /// The next number, which may be a parameter with a sign.
    pub(super) fn number(&mut self) -> Result<f64, CommandError> {
        self.skip_blanks();
        let (start, is_negated) = (self.at, self.rest().starts_with(b"-$"));
        self.at += usize::from(is_negated || self.rest().starts_with(b"+$"));
        let is_parameter = self.rest().starts_with(b"$");
        let text = self.argument()?;
        match parse_f64(&text) {
            Some(number) => Ok(if is_negated { -number } else { number }),
            None if is_parameter => Err(quoting(
                "SEARCH_NUMERIC_VALUE_INVALID Invalid numeric value (",
                &text,
                ") for a parameter",
            )),
            None => Err(self.error_at(start, "Syntax error")),
        }
    }

    /// Skips `=>{` if that is next.
    pub(super) fn take_attributes_start(&mut self) -> bool {
        self.peek();
        let start = self.at;
        let is_next = self.take_here(b"=>") && self.take(b"{");
        self.at = if is_next { self.at } else { start };
        is_next
    }

    /// What follows that.
    pub(super) fn attributes(&mut self) -> Result<Vec<Attribute<'a>>, CommandError> {
        let mut attributes = Vec::new();
        while !self.take(b"}") {
            self.expect(b"$")?;
            let name = self.word()?;
            if attributes.len() == ATTRIBUTES_MAX {
                return Err(self.syntax_error());
            }
            self.expect(b":")?;
            attributes.push((name, self.argument()?));
            if !self.take(b";") && self.peek() != Some(b'}') {
                return Err(self.syntax_error());
            }
        }
        Ok(attributes)
    }

    pub(super) fn syntax_error(&self) -> CommandError {
        self.error_at(self.at, "Syntax error")
    }

    /// An error that shows the word at this offset, or else the last one before it.
    pub(super) fn error_at(&self, offset: usize, what: &str) -> CommandError {
        let (before, rest) = self.text.split_at(offset);
        let rest = rest.strip_prefix(b"@").unwrap_or(rest);
        let near = match word_len(rest) {
            0 => (before.rsplit(|it| !begins_word(*it))).find(|word| !word.is_empty()),
            len => Some(&rest[..len]),
        };
        let start = format!("SEARCH_SYNTAX {what} at offset {offset} near ");
        quoting(&start, near.unwrap_or_default(), "")
    }
}

/// What is between the quote with which a text begins and its partner.
fn quoted(text: &[u8]) -> Option<&[u8]> {
    let mut at = 1;
    while *text.get(at)? != text[0] {
        at += if text[at] == b'\\' { 2 } else { 1 };
    }
    Some(&text[1..at])
}

/// Without the backslashes before punctuation and blanks.
pub(super) fn unescaped(mut text: &[u8]) -> Cow<'_, [u8]> {
    if !text.contains(&b'\\') {
        return Cow::Borrowed(text);
    }
    let mut plain = Vec::with_capacity(text.len());
    loop {
        let (byte, rest) = match text {
            [] => return Cow::Owned(plain),
            [b'\\', byte, rest @ ..]
                if byte.is_ascii_punctuation() || byte.is_ascii_whitespace() =>
            {
                (byte, rest)
            }
            [byte, rest @ ..] => (byte, rest),
        };
        plain.push(*byte);
        text = rest;
    }
}
