//! Finds options among a command's words. As in Redis, an option may stand anywhere, and unknown words are ignored:
//! client libraries put some behind the labels.

use reprise_keyspace::data::error::CommandError;
use reprise_keyspace::data::options::{after, is, wrong_arity};
use reprise_value::number::parse_i64;

/// An error of the module, with its prefix.
macro_rules! error {
    ($text:literal) => {
        reprise_keyspace::data::error::CommandError::fixed(concat!("ERR TSDB: ", $text))
    };
}
pub(super) use error;

/// The words in which options are searched.
#[derive(Clone, Copy)]
pub(crate) struct Words<'a> {
    /// The whole command.
    pub args: &'a [&'a [u8]],
    pub options: &'a [&'a [u8]],
}

impl<'a> Words<'a> {
    /// The options begin at `args[first]`.
    pub(crate) fn new(args: &'a [&'a [u8]], first: usize) -> Words<'a> {
        Words {
            args,
            options: &args[first..],
        }
    }

    #[inline]
    pub(crate) fn position(self, keyword: &str) -> Option<usize> {
        self.options.iter().position(|word| is(word, keyword))
    }

    pub(crate) fn has(self, keyword: &str) -> bool {
        self.position(keyword).is_some()
    }

    /// All words behind a keyword.
    #[inline]
    pub(crate) fn after(self, keyword: &str) -> Option<&'a [&'a [u8]]> {
        after(self.options, keyword)
    }

    /// The word behind a keyword.
    ///
    /// # Errors
    /// The keyword is the last word.
    pub(crate) fn value(self, keyword: &str) -> Result<Option<&'a [u8]>, CommandError> {
        let value = |rest: &[&'a [u8]]| rest.first().copied().ok_or_else(|| wrong_arity(self.args));
        self.after(keyword).map(value).transpose()
    }

    /// The integer behind a keyword; `invalid` is the error.
    pub(crate) fn integer(
        self,
        keyword: &str,
        invalid: CommandError,
    ) -> Result<Option<i64>, CommandError> {
        let integer = |rest: &[&[u8]]| rest.first().and_then(|word| parse_i64(word)).ok_or(invalid);
        self.after(keyword).map(integer).transpose()
    }
}

/// A time in milliseconds.
pub(crate) fn parse_time(word: &[u8]) -> Option<u64> {
    parse_i64(word)?.try_into().ok()
}
