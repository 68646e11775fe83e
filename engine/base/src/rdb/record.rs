//! Keys that are taken out of a snapshot without decoding their values. A *record* is all that a snapshot has for one key: the
//! selection of its database if that changes, aux fields, attributes, type, name and value.

use super::Decompressed;
use super::op;
use super::reader::{ReadResult, Reader, StringHeader};
use alloc::borrow::Cow;
use alloc::vec::Vec;

/// The length of the signature with which a snapshot begins.
pub const SIGNATURE_BYTES: usize = 9;

/// Ends a snapshot that is put together from records. It has no checksum.
pub const END: [u8; 9] = [op::EOF, 0, 0, 0, 0, 0, 0, 0, 0];

/// What a record begins with.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Head<'a> {
    /// The database that it selects, for itself and the records that follow.
    pub db: Option<usize>,
    /// The length of that selection.
    pub selection_bytes: usize,
    /// The key.
    pub name: Cow<'a, [u8]>,
}

/// The head of the record with which these bytes begin; `None` at the end of the snapshot, or if they are invalid.
pub fn head(record: &[u8]) -> Option<Head<'_>> {
    let nothing = Decompressed::default();
    let mut reader = Reader::new(record, 0, &nothing);
    let (mut db, mut selection_bytes) = (None, 0);
    let mut read = || -> ReadResult<Option<Cow<'_, [u8]>>> {
        loop {
            match reader.byte()? {
                op::SELECT_DB => db = usize::try_from(reader.length()?).ok(),
                op::RESIZE_DB => {
                    let _sizes = (reader.length()?, reader.length()?);
                    selection_bytes = reader.at;
                }
                op::AUX => drop((reader.string()?, reader.string()?)),
                op::EXPIRE_MS => drop(reader.take(8)?),
                op::FREQUENCY => drop(reader.byte()?),
                op::IDLE => drop(reader.length()?),
                op::NO_EVICT => {}
                op::EOF => return Ok(None),
                _type => break,
            }
        }
        Ok(Some(match reader.text()? {
            StringHeader::Plain(len) => {
                let start = reader.at;
                reader.take(len)?;
                Cow::Borrowed(&record[start..reader.at])
            }
            encoded => Cow::Owned(reader.resolve(encoded)?),
        }))
    };
    let name = read().ok()??;
    Some(Head {
        db,
        selection_bytes,
        name,
    })
}

/// Appends the selection of a database.
pub fn select(out: &mut Vec<u8>, db: usize) {
    // (The long form of a length has room for any.)
    out.extend_from_slice(&[op::SELECT_DB, 0x81]);
    out.extend_from_slice(&(db as u64).to_be_bytes());
}
