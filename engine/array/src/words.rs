//! Arguments and replies that several commands have.

use alloc::format;

use reprise_base::resp::Output;
use reprise_keyspace::data::error::CommandError;
use reprise_value::number::parse_i64;

use crate::array::{INDEX_MAX, Span};

const INVALID_INDEX: CommandError = CommandError::fixed("ERR invalid array index");

/// An index, or the position after the highest. As in C, blanks, a plus and zeros may precede it.
pub(crate) fn position(word: &[u8]) -> Result<u64, CommandError> {
    let text = str::from_utf8(word.trim_ascii_start()).map_err(|_| INVALID_INDEX)?;
    match text.parse() {
        Ok(position) => Ok(position),
        Err(_) if text.parse() == Ok(0i8) => Ok(0),
        Err(_) => Err(INVALID_INDEX),
    }
}

pub(crate) fn index(word: &[u8]) -> Result<u64, CommandError> {
    match position(word)? {
        index @ ..=INDEX_MAX => Ok(index),
        _ => Err(INVALID_INDEX),
    }
}

pub(crate) fn span(start: &[u8], end: &[u8]) -> Result<Span, CommandError> {
    Ok(Span {
        start: index(start)?,
        end: index(end)?,
    })
}

/// The number after `LIMIT`.
pub(crate) fn limit(word: &[u8]) -> Result<usize, CommandError> {
    match parse_i64(word).ok_or(CommandError::NOT_INTEGER)? {
        ..=0 => Err(CommandError::fixed("ERR LIMIT must be positive")),
        limit => Ok(usize::try_from(limit).unwrap_or(usize::MAX)),
    }
}

/// Replies an integer; beyond the range of a signed one a big number, which in RESP2 is a string.
pub(crate) fn unsigned(out: &mut Output, number: u64) {
    match i64::try_from(number) {
        Ok(number) => out.int(number),
        Err(_) if out.resp3 => out.raw(format!("({number}\r\n").as_bytes()),
        Err(_) => out.bulk(format!("{number}").as_bytes()),
    }
}
