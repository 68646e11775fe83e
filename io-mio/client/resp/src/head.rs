//! The types of replies, and the line with which each element begins.

use crate::ProtocolError::{self, Malformed};

/// An element that contains no others. Numbers that are not integers stay the text that the server sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scalar<'a> {
    /// `+OK`
    Simple(&'a [u8]),
    /// `-ERR …` or `!`, without the first character.
    Error(&'a [u8]),
    /// `:1`
    Integer(i64),
    /// `$`
    Bulk(&'a [u8]),
    /// `_`
    Null,
    /// `$-1`
    NullBulk,
    /// `*-1`
    NullArray,
    /// `,1.5`
    Double(&'a [u8]),
    /// `#t`
    Boolean(bool),
    /// `(`
    BigNumber(&'a [u8]),
    /// `=`: the format, such as `txt`, and the text.
    Verbatim([u8; 3], &'a [u8]),
}

/// An element that contains others.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Aggregate {
    /// `*`
    Array,
    /// `%`: keys and values in turn.
    Map,
    /// `~`
    Set,
    /// `>`, which answers no request.
    Push,
}

/// A string whose length is announced.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Blob {
    /// `$`
    Bulk,
    /// `!`
    Error,
    /// `=`
    Verbatim,
}

/// What the first line of an element says.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Head<'a> {
    /// The line is all of it.
    Scalar(Scalar<'a>),
    /// The given number of bytes and a line end follow.
    Blob(Blob, usize),
    /// The given number of elements follow.
    Aggregate(Aggregate, usize),
    /// `|`: the given number of elements follow, and then the one that they describe.
    Attribute(usize),
}

impl<'a> Head<'a> {
    /// Refuses another protocol at its first byte, without waiting for the end of a line.
    #[inline]
    pub fn check_type(byte: u8) -> Result<(), ProtocolError> {
        match byte {
            b'+' | b'-' | b':' | b'_' | b',' | b'#' | b'(' => Ok(()),
            b'$' | b'=' | b'!' | b'*' | b'%' | b'~' | b'>' | b'|' => Ok(()),
            _ => Err(ProtocolError::Type(byte)),
        }
    }

    /// Parses a line, up to but without its LF.
    #[inline]
    pub fn parse(line: &'a [u8]) -> Result<Head<'a>, ProtocolError> {
        let [kind, text @ .., b'\r'] = line else {
            return Err(Malformed("end of line"));
        };
        Ok(match (kind, text) {
            (b'$', b"-1") => Head::Scalar(Scalar::NullBulk),
            (b'$', _) => Head::Blob(Blob::Bulk, length(text)?),
            (b'!', _) => Head::Blob(Blob::Error, length(text)?),
            (b'=', _) => Head::Blob(Blob::Verbatim, length(text)?),
            (b'*', b"-1") => Head::Scalar(Scalar::NullArray),
            (b'*', _) => Head::Aggregate(Aggregate::Array, length(text)?),
            (b'%', _) => Head::Aggregate(Aggregate::Map, 2 * length(text)?),
            (b'~', _) => Head::Aggregate(Aggregate::Set, length(text)?),
            (b'>', _) => Head::Aggregate(Aggregate::Push, length(text)?),
            (b'|', _) => Head::Attribute(2 * length(text)?),
            (b'+', _) => Head::Scalar(Scalar::Simple(text)),
            (b'-', _) => Head::Scalar(Scalar::Error(text)),
            (b':', _) => Head::Scalar(Scalar::Integer(integer(text)?)),
            (b',', _) => Head::Scalar(Scalar::Double(text)),
            (b'(', _) => Head::Scalar(Scalar::BigNumber(text)),
            (b'#', b"t" | b"f") => Head::Scalar(Scalar::Boolean(text == b"t")),
            (b'_', b"") => Head::Scalar(Scalar::Null),
            (b'#' | b'_', _) => return Err(Malformed("value")),
            _ => return Err(ProtocolError::Type(*kind)),
        })
    }
}

impl Blob {
    /// The element, from its bytes and their line end.
    #[inline]
    pub(crate) fn scalar(self, body: &[u8]) -> Option<Scalar<'_>> {
        match (self, body.strip_suffix(b"\r\n")?) {
            (Blob::Bulk, bytes) => Some(Scalar::Bulk(bytes)),
            (Blob::Error, bytes) => Some(Scalar::Error(bytes)),
            (Blob::Verbatim, [a, b, c, b':', text @ ..]) => {
                Some(Scalar::Verbatim([*a, *b, *c], text))
            }
            (Blob::Verbatim, _) => None,
        }
    }
}

/// At most `isize::MAX`, so that it can be doubled.
#[inline]
fn length(text: &[u8]) -> Result<usize, ProtocolError> {
    let append = |sum: isize, byte: &u8| {
        let digit = byte.is_ascii_digit().then(|| byte - b'0')?;
        sum.checked_mul(10)?.checked_add(digit.into())
    };
    let length = text.iter().try_fold(0, append).filter(|_| !text.is_empty());
    length.map(isize::cast_unsigned).ok_or(Malformed("length"))
}

fn integer(text: &[u8]) -> Result<i64, ProtocolError> {
    let number = str::from_utf8(text).ok().and_then(|text| text.parse().ok());
    number.ok_or(Malformed("integer"))
}
