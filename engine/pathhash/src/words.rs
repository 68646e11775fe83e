//! The arguments that several commands have.

use alloc::format;
use alloc::vec::Vec;

use reprise_keyspace::data::error::CommandError;
use reprise_keyspace::data::options::is;
use reprise_keyspace::data::string::integer;

pub(crate) type Words<'a> = &'a [&'a [u8]];

/// An integer of at least `least`.
pub(crate) fn at_least(least: i64, word: &[u8]) -> Result<usize, CommandError> {
    match integer(word)? {
        number if number >= least => Ok(usize::try_from(number).unwrap_or(usize::MAX)),
        _ => Err(CommandError::text(format!(
            "ERR value is out of range, value must between {least} and {}",
            i64::MAX
        ))),
    }
}

/// Takes `FIELDS count` off `words`, and then what it returns: that many fields of `words_each` words.
pub(crate) fn fields<'a>(
    words: &mut Words<'a>,
    words_each: usize,
) -> Result<Words<'a>, CommandError> {
    let count = match words.split_off(..2) {
        Some([keyword, count]) if is(keyword, "FIELDS") => at_least(1, count)?,
        _ => return Err(CommandError::SYNTAX),
    };
    (words.split_off(..count.saturating_mul(words_each))).ok_or(CommandError::SYNTAX)
}

/// Any number of paths, each with its [`fields`].
pub(crate) fn groups(
    mut words: Words<'_>,
    words_each: usize,
) -> Result<Vec<(&[u8], Words<'_>)>, CommandError> {
    let mut groups = Vec::new();
    while let Some(path) = words.split_off_first() {
        groups.push((*path, fields(&mut words, words_each)?));
    }
    Ok(groups)
}

/// Sets an option, which may be given only once.
pub(crate) fn once<T>(option: &mut Option<T>, value: T) -> Result<(), CommandError> {
    option
        .replace(value)
        .map_or(Ok(()), |_| Err(CommandError::SYNTAX))
}

/// Takes the value of an option off `words`.
pub(crate) fn value<'a>(words: &mut Words<'a>) -> Result<&'a [u8], CommandError> {
    words.split_off_first().copied().ok_or(CommandError::SYNTAX)
}
