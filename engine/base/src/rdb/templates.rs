//! The hashes that Redis stores apart from their field names, from 8.10 on. They are only read, as ordinary hashes.
//!
//! ```text
//! template  0xF2 id:length count:length name:string…          in a file, before the first database
//! type 30   string: a listpack of the id, then the values     in a file
//! type 32   id:length value:string…                           in a file
//! type 29   names, then string: a listpack of the sender's id, then the values         in a payload
//! type 31   names value:string…                               in a payload
//! names     0 string: a listpack | 1 count:length name:string…
//! ```

use super::event::Value;
use super::kind;
use super::reader::{ReadError, ReadResult, Reader, corrupt};
use super::steps::InSteps;
use crate::value::listpack::{Entry, Listpack};
use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;

fn damaged() -> ReadError {
    corrupt("Hash template integrity check failed.")
}

/// The templates of a file, by their ids.
#[derive(Default)]
pub(super) struct Templates(BTreeMap<u64, Names>);

impl Templates {
    pub(super) fn add(&mut self, id: u64, names: Names) -> ReadResult<()> {
        match self.0.insert(id, names) {
            None => Ok(()),
            Some(_) => Err(corrupt("Duplicate hash template")),
        }
    }

    fn names(&self, id: u64) -> ReadResult<Names> {
        (self.0.get(&id).cloned()).ok_or_else(|| corrupt("A hash has an unknown template"))
    }
}

/// Field names, at least one, as far as they are read.
#[derive(Clone)]
pub(super) struct Names {
    read: Vec<Vec<u8>>,
    left: u64,
}

impl Names {
    /// Reads their number.
    pub(super) fn begin(reader: &mut Reader<'_>) -> ReadResult<Names> {
        let (read, left) = (Vec::new(), reader.length()?);
        (left > 0)
            .then_some(Names { read, left })
            .ok_or_else(damaged)
    }

    /// Reads one more.
    pub(super) fn step(&mut self, reader: &mut Reader<'_>) -> ReadResult<()> {
        self.read.push(reader.string()?);
        self.left -= 1;
        Ok(())
    }

    pub(super) fn is_complete(&self) -> bool {
        self.left == 0
    }

    fn of_payload(reader: &mut Reader<'_>) -> ReadResult<Names> {
        match reader.length()? {
            0 => {
                let read = texts(listpack(reader)?.iter());
                (!read.is_empty())
                    .then_some(Names { read, left: 0 })
                    .ok_or_else(damaged)
            }
            1 => Names::begin(reader),
            _ => Err(damaged()),
        }
    }
}

/// A hash that is being read.
pub(super) struct TemplatedHash {
    names: Names,
    values: Vec<Vec<u8>>,
    /// The values are in one listpack.
    is_packed: bool,
}

impl TemplatedHash {
    /// Begins a hash of one of the four types.
    pub(super) fn begin(
        kind: u8,
        templates: &Templates,
        reader: &mut Reader<'_>,
    ) -> ReadResult<TemplatedHash> {
        let (names, values) = match kind {
            kind::HASH_TEMPLATE_PACKED => {
                let (id, values) = packed_values(reader)?;
                (templates.names(id)?, values)
            }
            kind::HASH_TEMPLATE => (templates.names(reader.length()?)?, Vec::new()),
            _ => (Names::of_payload(reader)?, Vec::new()),
        };
        Ok(TemplatedHash {
            names,
            values,
            is_packed: matches!(kind, kind::HASH_NAMES_PACKED | kind::HASH_TEMPLATE_PACKED),
        })
    }
}

impl InSteps for TemplatedHash {
    fn step(&mut self, reader: &mut Reader<'_>) -> ReadResult<bool> {
        if !self.names.is_complete() {
            return self.names.step(reader).map(|()| false);
        }
        if !self.is_packed {
            self.values.push(reader.string()?);
        } else if self.values.is_empty() {
            self.values = packed_values(reader)?.1;
        }
        match self.values.len() == self.names.read.len() {
            false if self.is_packed => Err(damaged()),
            is_complete => Ok(is_complete),
        }
    }

    fn value(self: Box<Self>) -> Value {
        Value::Hash(self.names.read.into_iter().zip(self.values).collect())
    }

    fn expected(&self) -> &'static str {
        "the fields of a hash"
    }
}

/// The id of a template, and at least one value.
fn packed_values(reader: &mut Reader<'_>) -> ReadResult<(u64, Vec<Vec<u8>>)> {
    let list = listpack(reader)?;
    let mut entries = list.iter();
    match (entries.next(), texts(entries)) {
        (Some(Entry::Int(id @ 0..)), values) if !values.is_empty() => Ok((id as u64, values)),
        _ => Err(damaged()),
    }
}

fn listpack(reader: &mut Reader<'_>) -> ReadResult<Listpack> {
    Listpack::from_bytes(reader.string()?).map_err(|_| damaged())
}

fn texts<'a>(entries: impl Iterator<Item = Entry<'a>>) -> Vec<Vec<u8>> {
    entries.map(|entry| entry.text().to_vec()).collect()
}
