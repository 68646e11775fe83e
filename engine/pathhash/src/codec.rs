//! Path hashes in snapshots and DUMP payloads: Valkey's RDB type 23.
//!
//! ```text
//! path hash   count:length path…                       no count is 0, and no path or name repeats
//! path        path:string count:length (name:string value:string)…
//! ```

use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::cell::RefCell;
use core::mem;
use core::pin::Pin;

use reprise_base::data_type::{
    DataType, FieldReader, FieldWriter, Format, Loader, LongString, ReadResult, Saver, TypeInfo,
};
use reprise_keyspace::data::pace::{BYTES_PER_UNIT, Pace, step};

use crate::fields::Fields;
use crate::path_hash::PathHash;

pub(crate) const PATH_HASH: TypeInfo = TypeInfo {
    name: "pathhash",
    encoding: "pathhash",
    format: Format::Native {
        rdb_type: 23,
        rdb_version: 81,
    },
    load: |_| Some(Box::<PathHashLoader>::default()),
    expected: "the rest of a path hash",
    damaged: "A path hash is damaged.",
};

/// A longer string is written in pieces of this size, and not compressed.
const PIECE_BYTES: usize = 64 << 10;

/// What is written next.
enum Piece {
    Count(usize),
    String(Vec<u8>),
    /// The length of a long string, whose bytes follow.
    Length(usize),
    Bytes(Vec<u8>),
}

/// Pieces on their way from the walk through a value to the writer.
#[derive(Clone, Default)]
struct Pieces(Rc<RefCell<Vec<Piece>>>);

struct PathHashSaver {
    /// Pauses after every few pieces.
    walk: Pin<Box<dyn Future<Output = ()>>>,
    pieces: Pieces,
}

pub(crate) fn saver(value: Rc<PathHash>) -> Box<dyn Saver> {
    const UNITS_AT_ONCE: usize = 16;
    let pieces = Pieces::default();
    let out = pieces.clone();
    let walk = Box::pin(async move {
        let pace = &mut Pace::new(UNITS_AT_ONCE);
        out.push(Piece::Count(value.len()));
        for (path, fields) in value.with_prefix(b"", None) {
            out.string(path, pace).await;
            out.push(Piece::Count(fields.len()));
            for (name, value) in fields.iter() {
                out.string(&name, pace).await;
                out.string(&value, pace).await;
            }
        }
    });
    Box::new(PathHashSaver { walk, pieces })
}

impl Pieces {
    fn push(&self, piece: Piece) {
        self.0.borrow_mut().push(piece);
    }

    async fn string(&self, text: &[u8], pace: &mut Pace) {
        if text.len() <= PIECE_BYTES {
            self.push(Piece::String(text.to_vec()));
            return pace.spend_on(1, text).await;
        }
        self.push(Piece::Length(text.len()));
        for bytes in text.chunks(PIECE_BYTES) {
            self.push(Piece::Bytes(bytes.to_vec()));
            pace.spend(PIECE_BYTES / BYTES_PER_UNIT).await;
        }
    }
}

impl Saver for PathHashSaver {
    fn step(&mut self, out: &mut FieldWriter<'_>) -> bool {
        loop {
            let is_complete = step(self.walk.as_mut()).is_some();
            for piece in self.pieces.0.borrow_mut().drain(..) {
                match piece {
                    Piece::Count(count) => out.unsigned(count as u64),
                    Piece::String(text) => out.string(&text),
                    Piece::Length(len) => out.begin_string(len),
                    Piece::Bytes(bytes) => out.raw(&bytes),
                }
            }
            if is_complete || out.is_full() {
                return is_complete;
            }
        }
    }
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Next {
    #[default]
    PathCount,
    Path,
    FieldCount,
    Name,
    Value,
}

#[derive(Default)]
struct PathHashLoader {
    value: PathHash,
    next: Next,
    paths_left: u64,
    /// The path that is being read.
    path: Vec<u8>,
    fields: Fields,
    fields_left: u64,
    name: Vec<u8>,
    /// The string that is being read.
    text: Vec<u8>,
    string: LongString,
}

impl PathHashLoader {
    /// Reads a part of a string; returns all of it at its end.
    fn string(&mut self, input: &mut FieldReader<'_, '_>) -> ReadResult<Option<Vec<u8>>> {
        let is_whole =
            input.long_string(&mut self.string, |piece| self.text.extend_from_slice(piece))?;
        Ok(is_whole.then(|| {
            self.string = LongString::default();
            mem::take(&mut self.text)
        }))
    }
}

impl Loader for PathHashLoader {
    fn step(&mut self, input: &mut FieldReader<'_, '_>) -> ReadResult<bool> {
        let is_sound = match self.next {
            Next::PathCount => {
                (self.paths_left, self.next) = (input.unsigned()?, Next::Path);
                self.paths_left > 0
            }
            Next::FieldCount => {
                (self.fields_left, self.next) = (input.unsigned()?, Next::Name);
                self.fields_left > 0
            }
            next => match (self.string(input)?, next) {
                (None, _) => true,
                (Some(path), Next::Path) => {
                    (self.path, self.next) = (path, Next::FieldCount);
                    self.value.get(&self.path).is_none()
                }
                (Some(name), Next::Name) => {
                    (self.name, self.next) = (name, Next::Value);
                    true
                }
                (Some(value), _) => {
                    (self.fields_left, self.next) = (self.fields_left - 1, Next::Name);
                    self.fields.set(&self.name, &value)
                }
            },
        };
        if !is_sound {
            return Err(input.damaged());
        }
        if self.next == Next::Name && self.fields_left == 0 {
            self.value.insert(&self.path, mem::take(&mut self.fields));
            (self.paths_left, self.next) = (self.paths_left - 1, Next::Path);
        }
        Ok(self.paths_left == 0)
    }

    fn finish(self: Box<Self>) -> Box<dyn DataType> {
        Box::new(self.value)
    }
}

#[cfg(test)]
mod tests {
    use reprise_base::data_type::AnyValue;
    use reprise_base::rdb::{Value, dump};

    use super::*;

    fn restored(body: &[u8]) -> Option<AnyValue> {
        let payload = [&[23], body, &[81, 0], &[0; 8]].concat();
        match dump::restore(&payload, &[&PATH_HASH]).ok()? {
            Value::Module(value) => Some(value),
            _ => None,
        }
    }

    #[test]
    fn a_payload_has_the_bytes_of_the_format() {
        let body = b"\x02\x00\x01\x01f\xc0\x07\x02/a\x02\x01z\x01v\x01a\x00";
        let value = restored(body).unwrap();
        value.invariants();
        let payload = crate::fuzz::payload(value);
        assert_eq!(
            payload[..payload.len() - 8],
            [&[23], &body[..], &[81, 0]].concat()
        );
    }

    #[test]
    fn what_is_empty_or_repeats_is_refused() {
        assert!(restored(b"\x01\x01p\x01\x01f\x01v").is_some());
        for body in [
            &b"\x00"[..],
            b"\x01\x01p\x00",
            b"\x01\x01p\x02\x01f\x01v\x01f\x01w",
            b"\x02\x01p\x01\x01f\x01v\x01p\x01\x01g\x01v",
            b"\x02\x01p\x01\x01f\x01v",
        ] {
            assert!(restored(body).is_none(), "{}", body.escape_ascii());
        }
    }
}
