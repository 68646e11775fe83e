//! What the commands of all types use to read their options.

use super::error::CommandError;

/// Whether a word is this keyword, in any case.
#[inline]
pub fn is(word: &[u8], keyword: &str) -> bool {
    word.eq_ignore_ascii_case(keyword.as_bytes())
}

/// The words behind a keyword. As in Redis's modules, the keyword may stand anywhere, and unknown words do not matter.
#[inline]
pub fn after<'a, 'b>(words: &'a [&'b [u8]], keyword: &str) -> Option<&'a [&'b [u8]]> {
    let at = words.iter().position(|word| is(word, keyword))?;
    Some(&words[at + 1..])
}

/// [`CommandError::wrong_arity`] for the command that these words call.
pub fn wrong_arity(args: &[&[u8]]) -> CommandError {
    CommandError::wrong_arity(args[0].to_ascii_lowercase())
}
