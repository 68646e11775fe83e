//! The primitives of the RDB format, such as lengths and strings, read from the available bytes.
//!
//! If bytes are missing, a read fails with the number it needs, and nothing is consumed. It is repeated from the start
//! once they have arrived.

use super::event::RdbErrorKind;
use super::{Decompressed, lzf, special};
use alloc::format;
use alloc::vec::Vec;
use core::cell::Cell;

/// Longer strings are treated as corruption, even if the file's size is unknown.
const MAX_STRING: u64 = 1 << 40;

/// Why a read failed; nothing was consumed.
#[derive(Debug)]
pub enum ReadError {
    /// This many bytes are needed, counted from the first unconsumed one.
    Incomplete(u64),
    /// The data is invalid.
    Invalid(RdbErrorKind),
}

impl ReadError {
    /// This error, with the missing bytes counted from `read` bytes later.
    pub(crate) fn after(self, read: usize) -> ReadError {
        match self {
            ReadError::Incomplete(bytes) => ReadError::Incomplete(bytes - read as u64),
            bad => bad,
        }
    }
}

/// The result of a read.
pub type ReadResult<T> = Result<T, ReadError>;

pub(crate) fn corrupt(what: &'static str) -> ReadError {
    ReadError::Invalid(RdbErrorKind::Corrupt(what))
}

/// The header of a string.
pub(crate) enum StringHeader {
    Plain(u64),
    Int(i32),
    Lzf { packed: u64, plain: u64 },
}

/// Adds up how long compressed strings are when decompressed, as soon as their headers are read.
#[derive(Debug, Default)]
pub(super) struct Expansion {
    pub bytes: Cell<u64>,
    /// The end of the last header in the input: a header is read again if what follows it has not arrived.
    counted_to: Cell<u64>,
}

/// Reads from `bytes`, everything that has arrived, at index `at`.
pub(crate) struct Reader<'a> {
    pub(crate) bytes: &'a [u8],
    pub(crate) at: usize,
    /// The index of `bytes` in the decoder's buffer, by which `decompressed` finds its strings.
    start: usize,
    decompressed: &'a Decompressed,
    /// With the offset of `bytes` in the input.
    expansion: Option<(&'a Expansion, u64)>,
}

impl<'a> Reader<'a> {
    pub(super) fn new(buffer: &'a [u8], start: usize, decompressed: &'a Decompressed) -> Self {
        Reader {
            bytes: &buffer[start..],
            at: 0,
            start,
            decompressed,
            expansion: None,
        }
    }

    /// Makes the reader count its compressed strings. Its first byte is at `offset` in the input.
    pub(super) fn count(mut self, expansion: &'a Expansion, offset: u64) -> Self {
        self.expansion = Some((expansion, offset));
        self
    }

    fn compressed_header(&mut self) -> ReadResult<StringHeader> {
        let (packed, plain) = (self.length()?, self.length()?);
        if let Some((expansion, offset)) = self.expansion
            && offset + self.at as u64 > expansion.counted_to.get()
        {
            expansion.counted_to.set(offset + self.at as u64);
            // (A header that claims more is damaged.)
            let possible =
                (packed.min(MAX_STRING) * lzf::MAX_RATIO as u64 >= plain).then_some(plain);
            (expansion.bytes).update(|sum| sum.saturating_add(possible.unwrap_or(0)));
        }
        Ok(StringHeader::Lzf { packed, plain })
    }

    /// The compressed string whose header was just read, if it was decompressed ahead. Consumes nothing.
    pub(super) fn decompressed(&self, packed: u64, plain: u64) -> Option<&'a [u8]> {
        let found = self.decompressed.find(self.start + self.at, packed)?;
        (found.len() as u64 == plain).then_some(found)
    }

    #[inline]
    pub(crate) fn take(&mut self, count: u64) -> ReadResult<&'a [u8]> {
        let end = self.at as u64 + count;
        if end > self.bytes.len() as u64 {
            return Err(ReadError::Incomplete(end));
        }
        let piece = &self.bytes[self.at..end as usize];
        self.at = end as usize;
        Ok(piece)
    }

    #[inline]
    pub(crate) fn byte(&mut self) -> ReadResult<u8> {
        self.array::<1>().map(|[byte]| byte)
    }

    #[inline]
    pub(crate) fn array<const N: usize>(&mut self) -> ReadResult<[u8; N]> {
        let mut array = [0; N];
        array.copy_from_slice(self.take(N as u64)?);
        Ok(array)
    }

    #[inline]
    pub(crate) fn length(&mut self) -> ReadResult<u64> {
        let first = self.byte()?;
        self.length_after(first)?
            .ok_or_else(|| corrupt("Invalid length"))
    }

    /// The length that starts with byte `first`; `None` if it is the header of a specially encoded string.
    #[inline(always)]
    fn length_after(&mut self, first: u8) -> ReadResult<Option<u64>> {
        Ok(Some(match first >> 6 {
            0 => u64::from(first),
            1 => u64::from(first & 0x3F) << 8 | u64::from(self.byte()?),
            2 => match first {
                0x80 => u64::from(u32::from_be_bytes(self.array()?)),
                0x81 => u64::from_be_bytes(self.array()?),
                _ => return Err(corrupt("Unknown length encoding")),
            },
            _ => return Ok(None),
        }))
    }

    #[inline(always)]
    pub(crate) fn text(&mut self) -> ReadResult<StringHeader> {
        let first = self.byte()?;
        let text = match (self.length_after(first)?, first) {
            (Some(length), _) => StringHeader::Plain(length),
            (None, special::INT8) => StringHeader::Int(i32::from(self.byte()? as i8)),
            (None, special::INT16) => {
                StringHeader::Int(i32::from(i16::from_le_bytes(self.array()?)))
            }
            (None, special::INT32) => StringHeader::Int(i32::from_le_bytes(self.array()?)),
            (None, special::LZF) => self.compressed_header()?,
            (None, _) => return Err(corrupt("Unknown RDB string encoding type")),
        };
        match text {
            StringHeader::Plain(length) | StringHeader::Lzf { packed: length, .. }
                if length > MAX_STRING =>
            {
                Err(corrupt("Impossible string length"))
            }
            text => Ok(text),
        }
    }

    pub(crate) fn resolve(&mut self, text: StringHeader) -> ReadResult<Vec<u8>> {
        match text {
            StringHeader::Plain(length) => Ok(self.take(length)?.to_vec()),
            StringHeader::Int(number) => Ok(format!("{number}").into_bytes()),
            StringHeader::Lzf { packed, plain } => {
                if let Some(known) = self.decompressed(packed, plain) {
                    return self.take(packed).map(|_| known.to_vec());
                }
                let plain =
                    usize::try_from(plain).map_err(|_| corrupt("Invalid LZF compressed string"))?;
                lzf::decompress(self.take(packed)?, plain)
                    .ok_or_else(|| corrupt("Invalid LZF compressed string"))
            }
        }
    }

    pub(crate) fn string(&mut self) -> ReadResult<Vec<u8>> {
        let text = self.text()?;
        self.resolve(text)
    }

    /// Skips a module's data: values, each after an opcode for its type, up to opcode 0.
    pub(crate) fn module_data(&mut self) -> ReadResult<()> {
        loop {
            match self.length()? {
                0 => return Ok(()),
                1 | 2 => drop(self.length()?),
                3 => drop(self.take(4)?),
                4 => drop(self.take(8)?),
                5 => match self.text()? {
                    StringHeader::Int(_) => {}
                    StringHeader::Plain(bytes) | StringHeader::Lzf { packed: bytes, .. } => {
                        self.take(bytes)?;
                    }
                },
                _ => return Err(corrupt("Error reading module auxiliary data")),
            }
        }
    }
}
