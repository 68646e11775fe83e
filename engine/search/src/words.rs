//! Reads a command's words from left to right.

use reprise_base::resp::shown;
use reprise_keyspace::data::error::CommandError;
use reprise_keyspace::data::options::is;
use reprise_value::number::{parse_f64, parse_i64};

/// The words that have not been read yet. Where a method takes `option`, that is the name which its error shows.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Words<'a>(pub &'a [&'a [u8]]);

impl<'a> Words<'a> {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn peek(&self) -> Option<&'a [u8]> {
        self.0.first().copied()
    }

    /// Skips the next word if it is this keyword.
    pub(crate) fn take(&mut self, keyword: &str) -> bool {
        self.peek().is_some_and(|word| is(word, keyword)) && self.next().is_some()
    }

    /// The next word, which must exist.
    pub(crate) fn value(&mut self, option: &str) -> Result<&'a [u8], CommandError> {
        (self.next())
            .ok_or_else(|| bad_arguments(option, "Expected an argument, but none provided"))
    }

    pub(crate) fn integer(&mut self, option: &str) -> Result<i64, CommandError> {
        parse_i64(self.value(option)?).ok_or_else(|| bad_arguments(option, NOT_CONVERTED))
    }

    /// An integer that is not negative.
    pub(crate) fn count(&mut self, option: &str) -> Result<usize, CommandError> {
        usize::try_from(self.integer(option)?).map_err(|_| bad_arguments(option, OUT_OF_BOUNDS))
    }

    pub(crate) fn float(&mut self, option: &str) -> Result<f64, CommandError> {
        parse_f64(self.value(option)?).ok_or_else(|| bad_arguments(option, NOT_CONVERTED))
    }

    /// A count, and that many words.
    pub(crate) fn list(&mut self, option: &str) -> Result<&'a [&'a [u8]], CommandError> {
        let count = self.count(option)?;
        let (list, rest) = (self.0.split_at_checked(count))
            .ok_or_else(|| bad_arguments(option, "Expected an argument, but none provided"))?;
        self.0 = rest;
        Ok(list)
    }

    /// The error for a next word that is no option.
    pub(crate) fn unknown(&self) -> CommandError {
        quoting(
            "SEARCH_ARG_UNRECOGNIZED Unknown argument `",
            self.peek().unwrap_or_default(),
            "`",
        )
    }
}

impl<'a> Iterator for Words<'a> {
    type Item = &'a [u8];

    fn next(&mut self) -> Option<&'a [u8]> {
        let (first, rest) = self.0.split_first()?;
        self.0 = rest;
        Some(first)
    }
}

pub(crate) fn bad_arguments(option: &str, why: &str) -> CommandError {
    CommandError::text(alloc::format!(
        "SEARCH_PARSE_ARGS Bad arguments for {option}: {why}"
    ))
}

/// An error that shows the beginning of a client's word.
pub(crate) fn quoting(before: &str, word: &[u8], after: &str) -> CommandError {
    CommandError::showing(&[before.as_bytes(), shown(word), after.as_bytes()])
}

pub(crate) const OUT_OF_BOUNDS: &str = "Value is outside acceptable bounds";
const NOT_CONVERTED: &str = "Could not convert argument to expected type";
