//! What a shard replies to the node that the client has asked: a sequence of values.
//!
//! ```text
//! part    an array of bulk strings, each with whole values
//! value   0 (missing) | 1 f64 | 2 length bytes (text) | 3 count value… (list) | 4 count value… (map) | 5 (null)
//! ```
//!
//! Numbers are little-endian; lengths and counts have four bytes.

use alloc::vec::Vec;

use reprise_base::resp::{Output, RawReply};
use reprise_keyspace::data::error::CommandError;
use reprise_keyspace::data::pace::Pace;

use super::held::{Row, spend};
use crate::expression::Value;

pub(crate) const INVALID: CommandError = CommandError::fixed("ERR A node's reply is not valid");

const MISSING: u8 = 0;
const NUMBER: u8 = 1;
const TEXT: u8 = 2;
const LIST: u8 = 3;
const MAP: u8 = 4;
const NULL: u8 = 5;

/// A bulk string ends with the value that makes it so long.
const CHUNK_BYTES: usize = 8 << 10;

/// Shards send nothing that is nested more deeply.
const DEPTH_MAX: usize = 8;

#[derive(Default)]
pub(crate) struct PartWriter {
    chunks: Output,
    count: usize,
    open: Vec<u8>,
}

impl PartWriter {
    pub(crate) fn count(&mut self, count: usize) {
        self.value(&Value::Number(count as f64));
    }

    /// Writes the values as a list.
    pub(crate) async fn row(&mut self, row: &[Value], pace: &mut Pace) {
        let before = self.open.len();
        self.head(LIST, row.len());
        row.iter().for_each(|value| self.value(value));
        spend(pace, 2 * row.len(), self.open.len() - before).await;
        if self.open.len() >= CHUNK_BYTES {
            self.end_chunk();
        }
    }

    pub(crate) fn value(&mut self, value: &Value) {
        for value in value.walk() {
            match value {
                Value::Missing => self.open.push(MISSING),
                Value::Null => self.open.push(NULL),
                Value::Number(number) => {
                    self.open.push(NUMBER);
                    self.open.extend(number.to_le_bytes());
                }
                Value::Text(text) => {
                    self.head(TEXT, text.len());
                    self.open.extend_from_slice(text);
                }
                Value::List(list) => {
                    self.head(if list.is_map { MAP } else { LIST }, list.items.len())
                }
            }
        }
    }

    fn head(&mut self, tag: u8, len: usize) {
        self.open.push(tag);
        self.open.extend((len as u32).to_le_bytes());
    }

    fn end_chunk(&mut self) {
        self.chunks.bulk(&self.open);
        self.open.clear();
        self.count += 1;
    }

    pub(crate) fn reply(mut self, out: &mut Output) {
        self.end_chunk();
        out.array(self.count);
        out.append(self.chunks);
    }
}

pub(crate) struct PartReader<'a> {
    /// The next one is last.
    chunks: Vec<&'a [u8]>,
}

impl<'a> PartReader<'a> {
    pub(crate) fn new(part: &'a [u8]) -> Result<PartReader<'a>, CommandError> {
        let chunks = RawReply(part).array().ok_or(INVALID)?.into_iter().rev();
        let mut chunks: Vec<_> =
            (chunks.map(RawReply::bulk).collect::<Option<_>>()).ok_or(INVALID)?;
        chunks.retain(|chunk| !chunk.is_empty());
        Ok(PartReader { chunks })
    }

    pub(crate) fn is_at_end(&self) -> bool {
        self.chunks.is_empty()
    }

    pub(crate) async fn next(&mut self, pace: &mut Pace) -> Result<Value, CommandError> {
        let mut chunk = self.chunks.pop().ok_or(INVALID)?;
        let value = read_value(&mut chunk, 0).ok_or(INVALID)?;
        self.chunks
            .extend(Some(chunk).filter(|rest| !rest.is_empty()));
        spend(pace, 2, 4 * value.memory()).await;
        Ok(value)
    }

    pub(crate) async fn count(&mut self, pace: &mut Pace) -> Result<usize, CommandError> {
        let count = self.next(pace).await?.to_number().ok_or(INVALID)?;
        Ok((count as u32) as usize)
    }

    /// Reads a row with `len` values.
    pub(crate) async fn row(&mut self, len: usize, pace: &mut Pace) -> Result<Row, CommandError> {
        let row = self.next(pace).await?.into_items();
        row.filter(|row| row.len() == len).ok_or(INVALID)
    }
}

fn read_value(bytes: &mut &[u8], depth: usize) -> Option<Value> {
    fn array<const N: usize>(bytes: &mut &[u8]) -> Option<[u8; N]> {
        bytes.split_off(..N)?.try_into().ok()
    }
    let len = |bytes: &mut &[u8]| array(bytes).map(|len| u32::from_le_bytes(len) as usize);
    match *bytes.split_off_first()? {
        MISSING => Some(Value::Missing),
        NULL => Some(Value::Null),
        NUMBER => array(bytes).map(f64::from_le_bytes).map(Value::Number),
        TEXT => len(bytes)
            .and_then(|len| bytes.split_off(..len))
            .map(Value::text),
        tag @ (LIST | MAP) if depth < DEPTH_MAX => {
            let items = (0..len(bytes)?).map(|_| read_value(bytes, depth + 1));
            let items: Vec<Value> = items.collect::<Option<_>>()?;
            match tag {
                LIST => Some(Value::list(items)),
                _ => items.len().is_multiple_of(2).then(|| Value::map(items)),
            }
        }
        _ => None,
    }
}
