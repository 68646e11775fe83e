//! Arrays in snapshots and DUMP payloads: RDB type 28.
//!
//! ```text
//! array     count:length cursor element…            count is above 0
//! cursor    0 | 1 index:length                      the index before the cursor; none if the cursor is at 0
//! element   index:length value
//! value     0 string | 1 i64 LE | 2 f64 LE | 3 string of at most 7 bytes
//! ```
//!
//! Redis keeps values of the forms 1 to 3 in 62 bits. Here all are text, and a form is chosen as Redis would.

use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::vec::Vec;

use reprise_base::data_type::{
    DataType, FieldReader, FieldWriter, Format, Loader, LongString, ReadResult, Saver, TypeInfo,
};
use reprise_value::number::{parse_f64, parse_i64, write_f64, write_i64};

use crate::array::{Array, INDEX_MAX};
use crate::tree::Builder;

pub(crate) const ARRAY: TypeInfo = TypeInfo {
    name: "array",
    encoding: "sliced-array",
    format: Format::Native {
        rdb_type: 28,
        rdb_version: 14,
    },
    load: |_| Some(Box::<ArrayLoader>::default()),
    expected: "the rest of an array",
    damaged: "An array is damaged.",
};

const STRING: u64 = 0;
const INTEGER: u64 = 1;
const FLOAT: u64 = 2;
const SHORT_STRING: u64 = 3;

const SHORT_STRING_MAX: usize = 7;

/// The bits of a float that Redis does not keep.
const DROPPED_BITS: u64 = 0b11;

/// A longer value is written in pieces of this size, and not compressed.
const PIECE_BYTES: usize = 64 << 10;

/// The float as which Redis keeps this text, if it does.
pub(crate) fn as_float(text: &[u8]) -> Option<f64> {
    const LONGEST: usize = 32;
    let digits = text.strip_prefix(b"-").unwrap_or(text);
    let others = digits.iter().filter(|byte| !byte.is_ascii_digit());
    if text.len() > LONGEST || !others.eq(b".") {
        return None;
    }
    let float = parse_f64(text).filter(|float| float.to_bits() & DROPPED_BITS == 0)?;
    let mut shown = Vec::with_capacity(LONGEST);
    write_float(&mut shown, float);
    (shown == text).then_some(float)
}

fn write_float(text: &mut Vec<u8>, float: f64) {
    write_f64(text, float);
    if float.is_finite() && !text.iter().any(|byte| b".e".contains(byte)) {
        text.extend_from_slice(b".0");
    }
}

pub(crate) struct ArraySaver {
    array: Rc<Array>,
    /// The index from which elements are still to be written; `None` before the header.
    from: Option<u64>,
    /// How much of the long value there is written.
    written: usize,
}

impl ArraySaver {
    pub(crate) fn new(array: Rc<Array>) -> ArraySaver {
        ArraySaver {
            array,
            from: None,
            written: 0,
        }
    }
}

impl Saver for ArraySaver {
    fn step(&mut self, out: &mut FieldWriter<'_>) -> bool {
        let Array { tree, cursor } = &*self.array;
        let from = self.from.get_or_insert_with(|| {
            out.unsigned(tree.count as u64);
            out.unsigned(u64::from(*cursor > 0));
            if *cursor > 0 {
                out.unsigned(cursor - 1);
            }
            0
        });
        for (index, value) in tree.upwards(*from) {
            loop {
                if out.is_full() {
                    return false;
                }
                if self.written == 0 {
                    out.unsigned(index);
                }
                self.written += write_value(out, value, self.written);
                if self.written == value.len() {
                    break;
                }
            }
            (*from, self.written) = (index + 1, 0);
        }
        true
    }
}

/// Writes a value, or the piece of a long one that follows what is `written`; returns how many of its bytes that were.
fn write_value(out: &mut FieldWriter<'_>, value: &[u8], written: usize) -> usize {
    if value.len() > PIECE_BYTES {
        if written == 0 {
            out.unsigned(STRING);
            out.begin_string(value.len());
        }
        let piece = &value[written..value.len().min(written + PIECE_BYTES)];
        out.raw(piece);
        return piece.len();
    }
    if let Some(integer) = parse_i64(value).filter(|n| (-1 << 61..1 << 61).contains(n)) {
        out.unsigned(INTEGER);
        out.raw(&integer.to_le_bytes());
    } else if let Some(float) = as_float(value) {
        out.unsigned(FLOAT);
        out.double(float);
    } else {
        let is_short = value.len() <= SHORT_STRING_MAX;
        out.unsigned(if is_short { SHORT_STRING } else { STRING });
        out.string(value);
    }
    value.len()
}

#[derive(Default)]
struct ArrayLoader {
    /// Elements that are still to come; `None` before the header.
    left: Option<u64>,
    cursor: u64,
    elements: Builder,
    /// The index and the form of an element whose string is being read.
    reading: Option<(u64, u64, LongString)>,
    value: Vec<u8>,
}

impl ArrayLoader {
    fn header(&mut self, input: &mut FieldReader<'_, '_>) -> ReadResult<()> {
        let count = input.unsigned()?;
        self.cursor = match (count, input.unsigned()?) {
            (1.., 0) => 0,
            (1.., 1) => index(input)? + 1,
            _ => return Err(input.damaged()),
        };
        self.left = Some(count);
        Ok(())
    }

    /// Reads a part of an element; returns its index once its value is complete.
    fn element(&mut self, input: &mut FieldReader<'_, '_>) -> ReadResult<Option<u64>> {
        let value = &mut self.value;
        if let Some((index, form, string)) = &mut self.reading {
            let is_complete = input.long_string(string, |piece| value.extend_from_slice(piece))?;
            if *form == SHORT_STRING && value.len() > SHORT_STRING_MAX {
                return Err(input.damaged());
            }
            return Ok(is_complete.then_some(*index));
        }
        let index = index(input)?;
        match input.unsigned()? {
            INTEGER => write_i64(value, i64::from_le_bytes(input.raw()?)),
            FLOAT => write_float(
                value,
                f64::from_bits(input.double()?.to_bits() & !DROPPED_BITS),
            ),
            form @ (STRING | SHORT_STRING) => {
                self.reading = Some((index, form, LongString::default()));
                return Ok(None);
            }
            _ => return Err(input.damaged()),
        }
        Ok(Some(index))
    }
}

fn index(input: &mut FieldReader<'_, '_>) -> ReadResult<u64> {
    match input.unsigned()? {
        index @ ..=INDEX_MAX => Ok(index),
        _ => Err(input.damaged()),
    }
}

impl Loader for ArrayLoader {
    fn step(&mut self, input: &mut FieldReader<'_, '_>) -> ReadResult<bool> {
        let Some(left) = self.left else {
            return self.header(input).map(|()| false);
        };
        if let Some(index) = self.element(input)? {
            self.elements.push((index, &self.value));
            self.value.clear();
            (self.left, self.reading) = (Some(left - 1), None);
        }
        Ok(self.left == Some(0))
    }

    fn finish(self: Box<Self>) -> Box<dyn DataType> {
        Box::new(Array {
            tree: self.elements.finish(),
            cursor: self.cursor,
        })
    }
}
