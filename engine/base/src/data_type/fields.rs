//! The values of registered types in snapshots and DUMP payloads.
//!
//! ```text
//! module value   id:length field… 0         id: nine characters of six bits, then ten bits for the version
//! field          2 length | 3 f32 LE | 4 f64 LE | 5 string
//! native value   field…                     without the tags 2 to 5
//! ```

use alloc::boxed::Box;
use alloc::vec::Vec;

use super::{AnyValue, Format, Loader, Purpose, Saver, TypeInfo, Types};
use crate::rdb::reader::{ReadError, ReadResult, Reader, StringHeader, corrupt};
use crate::rdb::steps::InSteps;
use crate::rdb::{self, Encoder, Value, kind, lzf};

const END: u64 = 0;
const UNSIGNED: u64 = 2;
const DOUBLE: u64 = 4;
const STRING: u64 = 5;

const VERSION_BITS: u32 = 10;

impl TypeInfo {
    /// The type byte of its values.
    pub(crate) fn rdb_type(&self) -> u8 {
        match self.format {
            Format::Module { .. } => kind::MODULE_2,
            Format::Native { rdb_type, .. } => rdb_type,
        }
    }

    /// The version of a snapshot or payload that has one of its values.
    pub fn version(&self) -> u32 {
        match self.format {
            Format::Module { .. } => rdb::VERSION,
            Format::Native { rdb_version, .. } => rdb_version,
        }
    }

    fn module_id(&self) -> Option<u64> {
        let Format::Module { version } = self.format else {
            return None;
        };
        let letters = self.name.bytes().map(|letter| {
            let code = rdb::MODULE_LETTERS
                .iter()
                .position(|&known| known == letter);
            code.expect("a module's name has letters, digits, '-' and '_'") as u64
        });
        Some(letters.fold(0, |id, code| id << 6 | code) << VERSION_BITS | u64::from(version))
    }

    fn has_tags(&self) -> bool {
        matches!(self.format, Format::Module { .. })
    }
}

/// A value that is being written, in its state at the beginning.
pub struct Saving {
    value: AnyValue,
    saver: Box<dyn Saver>,
    begun: bool,
}

impl Saving {
    /// Nothing is written yet.
    pub fn new(value: AnyValue, key: &[u8], purpose: Purpose) -> Saving {
        Saving {
            saver: value.share().save(key, purpose),
            value,
            begun: false,
        }
    }

    /// The value's type.
    pub fn info(&self) -> &'static TypeInfo {
        self.value.info()
    }

    /// Writes about `bytes` more bytes; returns whether the value is complete.
    pub fn step(&mut self, encoder: &mut Encoder, bytes: usize) -> bool {
        let info = self.value.info();
        let mut out = FieldWriter {
            has_tags: info.has_tags(),
            limit: encoder.pending().saturating_add(bytes),
            encoder,
        };
        if !core::mem::replace(&mut self.begun, true)
            && let Some(id) = info.module_id()
        {
            out.encoder.length(id);
        }
        let is_complete = self.saver.step(&mut out);
        if is_complete {
            out.tag(END);
        }
        is_complete
    }

    /// The value. This may be the last reference to it.
    pub fn into_value(self) -> AnyValue {
        self.value
    }
}

/// Writes the fields of a value.
pub struct FieldWriter<'a> {
    encoder: &'a mut Encoder,
    has_tags: bool,
    /// The encoder's pending bytes at which this step ends.
    limit: usize,
}

impl FieldWriter<'_> {
    fn tag(&mut self, tag: u64) {
        if self.has_tags {
            self.encoder.length(tag);
        }
    }

    /// Whether this step has written enough.
    pub fn is_full(&self) -> bool {
        self.encoder.pending() >= self.limit
    }

    /// Writes an integer. Redis writes a signed one as its bits.
    pub fn unsigned(&mut self, number: u64) {
        self.tag(UNSIGNED);
        self.encoder.length(number);
    }

    /// Writes a double.
    pub fn double(&mut self, number: f64) {
        self.tag(DOUBLE);
        self.raw(&number.to_le_bytes());
    }

    /// Writes a string, compressed if that pays.
    pub fn string(&mut self, text: &[u8]) {
        self.tag(STRING);
        self.encoder.string(text);
    }

    /// Begins a string that is not compressed. Its `len` bytes follow by [`FieldWriter::raw`], in any number of steps.
    pub fn begin_string(&mut self, len: usize) {
        self.tag(STRING);
        self.encoder.length(len as u64);
    }

    /// Begins a string of `len` bytes that the saver compresses itself: `packed` bytes of LZF follow.
    pub fn begin_compressed_string(&mut self, packed: usize, len: usize) {
        self.tag(STRING);
        self.encoder.compressed_head(packed as u64, len as u64);
    }

    /// Writes bytes as they are.
    pub fn raw(&mut self, bytes: &[u8]) {
        self.encoder.raw(bytes);
    }
}

/// A value that is being read, from its first field on.
pub(crate) struct Loading {
    info: &'static TypeInfo,
    loader: Box<dyn Loader>,
    /// Only the end mark may be missing.
    has_all_fields: bool,
}

impl Loading {
    /// Begins to load a module's value with this id, if its type and version are known.
    pub(crate) fn of_module(types: Types, id: u64) -> Option<Loading> {
        let name = rdb::module_name(id);
        let is_named = |info: &&&TypeInfo| info.has_tags() && info.name.as_bytes() == name;
        let version = id & ((1 << VERSION_BITS) - 1);
        Loading::new(types.iter().find(is_named)?, version as u16)
    }

    /// Begins to load a value with this type byte, if a type has it for its own.
    pub(crate) fn of_native(types: Types, rdb_type: u8) -> Option<Loading> {
        let has_it = |info: &&&TypeInfo| !info.has_tags() && info.rdb_type() == rdb_type;
        Loading::new(types.iter().find(has_it)?, 0)
    }

    fn new(info: &'static TypeInfo, version: u16) -> Option<Loading> {
        Some(Loading {
            info,
            loader: (info.load)(version)?,
            has_all_fields: false,
        })
    }
}

impl InSteps for Loading {
    fn step(&mut self, reader: &mut Reader<'_>) -> ReadResult<bool> {
        let info = self.info;
        let mut input = FieldReader { reader, info };
        if self.has_all_fields {
            return input.tag(END).map(|()| true);
        }
        self.has_all_fields = self.loader.step(&mut input)?;
        Ok(false)
    }

    fn value(self: Box<Self>) -> Value {
        Value::Module(self.loader.finish().into())
    }

    fn expected(&self) -> &'static str {
        self.info.expected
    }
}

/// Reads the fields of a value. A read fails if the field has another form, or if its bytes have not arrived yet.
pub struct FieldReader<'r, 'a> {
    reader: &'r mut Reader<'a>,
    info: &'static TypeInfo,
}

/// How far [`FieldReader::long_string`] has come.
#[derive(Debug, Default)]
pub struct LongString {
    /// Bytes that follow in the file; `None` before the header.
    left: Option<u64>,
    unpacking: Option<lzf::Unpacking>,
}

impl FieldReader<'_, '_> {
    /// The error for a value that is damaged.
    pub fn damaged(&self) -> ReadError {
        corrupt(self.info.damaged)
    }

    fn tag(&mut self, tag: u64) -> ReadResult<()> {
        if self.info.has_tags() && self.reader.length()? != tag {
            return Err(self.damaged());
        }
        Ok(())
    }

    /// Reads an integer.
    pub fn unsigned(&mut self) -> ReadResult<u64> {
        self.tag(UNSIGNED)?;
        self.reader.length()
    }

    /// Reads a double.
    pub fn double(&mut self) -> ReadResult<f64> {
        self.tag(DOUBLE)?;
        self.reader.array().map(f64::from_le_bytes)
    }

    /// Reads a string at once.
    pub fn string(&mut self) -> ReadResult<Vec<u8>> {
        self.tag(STRING)?;
        self.reader.string()
    }

    /// Reads bytes as they are.
    pub fn raw<const N: usize>(&mut self) -> ReadResult<[u8; N]> {
        self.reader.array()
    }

    /// Gives `take` as much of a string as has arrived; returns whether that was its end. No other read may be in
    /// the same step.
    pub fn long_string(
        &mut self,
        at: &mut LongString,
        take: impl FnOnce(&[u8]),
    ) -> ReadResult<bool> {
        let Some(left) = at.left else {
            self.tag(STRING)?;
            match self.reader.text()? {
                StringHeader::Plain(len @ 1..) => at.left = Some(len),
                StringHeader::Lzf { packed, plain } if packed > 0 => {
                    at.unpacking = Some(lzf::Unpacking::new(packed, plain).ok_or(self.damaged())?);
                    at.left = Some(packed);
                }
                short => take(&self.reader.resolve(short)?),
            }
            return Ok(at.left.is_none());
        };
        let arrived = &self.reader.bytes[self.reader.at..];
        let here = &arrived[..left.min(arrived.len() as u64) as usize];
        let (used, piece) = match &mut at.unpacking {
            None => (here.len(), here),
            Some(unpacking) => {
                unpacking.forget_beginning();
                let before = unpacking.plain().len();
                let used = unpacking.step(here).ok_or(self.damaged())?;
                (used, &unpacking.plain()[before..])
            }
        };
        match used {
            0 if here.len() as u64 == left => return Err(self.damaged()),
            0 => return Err(ReadError::Incomplete(self.reader.bytes.len() as u64 + 1)),
            _ => take(piece),
        }
        self.reader.at += used;
        at.left = Some(left - used as u64).filter(|left| *left > 0);
        match at.unpacking.take_if(|_| at.left.is_none()) {
            Some(whole) => whole.into_plain().map(|_| true).ok_or(self.damaged()),
            None => Ok(at.left.is_none()),
        }
    }
}
