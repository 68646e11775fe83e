//! Bitmaps in snapshots: RDB type 33.
//!
//! ```text
//! value   bytes:length string                    the length that it stands for, and its ones in Roaring's portable format
//! string  buckets:u64 (high:u32 bucket)…         little-endian throughout; a bucket has up to 65536 chunks
//! bucket  12346:u32 chunks:u32 | 12347:u16 (chunks − 1):u16 a bit for each chunk: whether it has runs
//!         (index:u16 (ones − 1):u16)…  [offset:u32…]  body…        no offsets after 12347 with fewer than four chunks
//! body    runs:u16 (start:u16 length:u16)… | up to 4096 ones: offset:u16… | 8192 bytes
//! ```
//!
//! `roaring` reads and writes only whole buckets, which may have 512 MB. So this module does the headers, and shows it each
//! chunk as a bucket of its own.
//!
//! Source: <https://github.com/RoaringBitmap/RoaringFormatSpec>

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::rc::Rc;
use alloc::vec::Vec;

use roaring::RoaringBitmap;

use super::value::{Bitmap, CHUNK_BITS, CHUNK_BYTES};
use crate::data_type::{
    DataType, FieldReader, FieldWriter, Format, Loader, LongString, ReadResult, Saver, TypeInfo,
};

pub(super) const BITMAP: TypeInfo = TypeInfo {
    name: "bitmap",
    encoding: "bitmap-roaring",
    format: Format::Native {
        rdb_type: 33,
        rdb_version: 16,
    },
    load: |_| Some(Box::<BitmapLoader>::default()),
    expected: "the rest of a bitmap",
    damaged: "A bitmap is damaged.",
};

const WITHOUT_RUNS: u16 = 12346;
const WITH_RUNS: u16 = 12347;
const OFFSETS_MIN_CHUNKS: usize = 4;
const LISTED_ONES_MAX: usize = 4096;

/// The bits of a chunk's index within its bucket.
const BUCKET_SHIFT: u32 = 16;

/// What the header of a bucket says of a chunk.
#[derive(Clone, Copy)]
struct Description {
    index: u64,
    ones_less_one: u16,
    has_runs: bool,
}

/// The length of a bucket's header, as we write it.
fn header_bytes(chunks: usize) -> usize {
    let offsets = if chunks < OFFSETS_MIN_CHUNKS {
        0
    } else {
        chunks
    };
    4 + chunks.div_ceil(8) + 4 * chunks + 4 * offsets
}

fn has_runs(chunk: &RoaringBitmap) -> bool {
    chunk.statistics().n_run_containers > 0
}

fn body_bytes(chunk: &RoaringBitmap) -> usize {
    const HEADER_WITHOUT_RUNS: usize = 16;
    chunk.serialized_size()
        - if has_runs(chunk) {
            header_bytes(1)
        } else {
            HEADER_WITHOUT_RUNS
        }
}

pub(super) struct BitmapSaver {
    bitmap: Rc<Bitmap>,
    /// The least index that the next chunk can have; `None` at the beginning.
    next: Option<u64>,
    /// The bucket whose header was written last.
    bucket: Option<u64>,
}

impl BitmapSaver {
    pub(super) fn new(bitmap: Rc<Bitmap>) -> BitmapSaver {
        BitmapSaver {
            bitmap,
            next: None,
            bucket: None,
        }
    }

    fn chunks_of(&self, bucket: u64) -> impl Iterator<Item = (u64, &RoaringBitmap)> {
        let chunks = self.bitmap.chunks().iter_from(&(bucket << BUCKET_SHIFT));
        chunks.map_while(move |(&index, chunk)| {
            (index >> BUCKET_SHIFT == bucket).then_some((index, &**chunk))
        })
    }

    /// The first bucket with a chunk from this index on.
    fn bucket_from(&self, index: u64) -> Option<u64> {
        Some(self.bitmap.chunks().iter_from(&index).next()?.0 >> BUCKET_SHIFT)
    }

    fn begin(&self, out: &mut FieldWriter<'_>) {
        let after = |bucket: &u64| self.bucket_from((bucket + 1) << BUCKET_SHIFT);
        let (mut buckets, mut bytes) = (0_u64, size_of::<u64>());
        for bucket in core::iter::successors(self.bucket_from(0), after) {
            let bodies = self.chunks_of(bucket).map(|(_, chunk)| body_bytes(chunk));
            let (chunks, bodies) = bodies.fold((0, 0), |(n, sum), bytes| (n + 1, sum + bytes));
            buckets += 1;
            bytes += size_of::<u32>() + header_bytes(chunks) + bodies;
        }
        out.unsigned(self.bitmap.bytes());
        out.begin_string(bytes);
        out.raw(&buckets.to_le_bytes());
    }

    fn header(&self, bucket: u64, out: &mut FieldWriter<'_>) {
        let chunks: Vec<_> = self.chunks_of(bucket).collect();
        out.raw(&(bucket as u32).to_le_bytes());
        out.raw(&WITH_RUNS.to_le_bytes());
        out.raw(&((chunks.len() - 1) as u16).to_le_bytes());
        for eight in chunks.chunks(8) {
            let flags = eight
                .iter()
                .rev()
                .map(|(_, chunk)| u8::from(has_runs(chunk)));
            out.raw(&[flags.fold(0, |byte, flag| byte << 1 | flag)]);
        }
        for (index, chunk) in &chunks {
            out.raw(&(*index as u16).to_le_bytes());
            out.raw(&((chunk.len() - 1) as u16).to_le_bytes());
        }
        if chunks.len() >= OFFSETS_MIN_CHUNKS {
            let mut offset = header_bytes(chunks.len());
            for (_, chunk) in &chunks {
                out.raw(&(offset as u32).to_le_bytes());
                offset += body_bytes(chunk);
            }
        }
    }
}

impl Saver for BitmapSaver {
    fn step(&mut self, out: &mut FieldWriter<'_>) -> bool {
        if self.next.is_none() {
            self.begin(out);
        }
        let mut whole = Vec::new();
        for (&index, chunk) in self.bitmap.chunks().iter_from(&self.next.unwrap_or(0)) {
            let bucket = index >> BUCKET_SHIFT;
            if self.bucket.replace(bucket) != Some(bucket) {
                self.header(bucket, out);
            }
            whole.clear();
            chunk
                .serialize_into(&mut whole)
                .expect("a vector takes all");
            out.raw(&whole[whole.len() - body_bytes(chunk)..]);
            self.next = Some(index + 1);
            if out.is_full() {
                return false;
            }
        }
        true
    }
}

#[derive(Default)]
struct BitmapLoader {
    /// `None` before its length is read.
    bitmap: Option<Bitmap>,
    string: LongString,
    /// What has arrived of the string, and is not read yet.
    pending: Vec<u8>,
    parser: Parser,
}

impl Loader for BitmapLoader {
    fn step(&mut self, input: &mut FieldReader<'_, '_>) -> ReadResult<bool> {
        let Some(bitmap) = &mut self.bitmap else {
            let bytes = Some(input.unsigned()?).filter(|bytes| *bytes <= Bitmap::BYTES_MAX);
            self.bitmap = Some(Bitmap::of_zeros(bytes.ok_or_else(|| input.damaged())?));
            return Ok(false);
        };
        let is_end = input.long_string(&mut self.string, |piece| {
            self.pending.extend_from_slice(piece)
        })?;
        let mut rest = &self.pending[..];
        loop {
            let mut ahead = rest;
            match self.parser.read(&mut ahead, bitmap) {
                Ok(()) => rest = ahead,
                Err(Stop::Incomplete) if !is_end => break,
                Err(Stop::End) if rest.is_empty() => break,
                Err(_) => return Err(input.damaged()),
            }
        }
        let read = self.pending.len() - rest.len();
        self.pending.drain(..read);
        Ok(is_end)
    }

    fn finish(self: Box<Self>) -> Box<dyn DataType> {
        Box::new(self.bitmap.unwrap_or_default())
    }
}

/// Reads the string.
#[derive(Default)]
struct Parser {
    /// The buckets that have not begun; `None` at the beginning.
    buckets: Option<u64>,
    /// The chunks whose bodies come next.
    described: VecDeque<Description>,
    /// The least index that the next chunk may have.
    next: u64,
}

/// Why a [`Parser`] has read nothing.
enum Stop {
    Incomplete,
    Damaged,
    End,
}

fn take<'a>(rest: &mut &'a [u8], len: usize) -> Result<&'a [u8], Stop> {
    rest.split_off(..len).ok_or(Stop::Incomplete)
}

/// A little-endian number of `len` bytes.
fn number(rest: &mut &[u8], len: usize) -> Result<u64, Stop> {
    let bytes = take(rest, len)?.iter().rev();
    Ok(bytes.fold(0, |number, byte| number << 8 | u64::from(*byte)))
}

impl Parser {
    /// Reads the number of buckets, a header or a body.
    fn read(&mut self, rest: &mut &[u8], bitmap: &mut Bitmap) -> Result<(), Stop> {
        match (self.buckets, self.described.front()) {
            (None, _) => self.buckets = Some(number(rest, 8)?),
            (_, Some(&description)) => {
                let (index, chunk) = (description.index, body(rest, description)?);
                let last = index * CHUNK_BITS + u64::from(chunk.max().ok_or(Stop::Damaged)?);
                if index < self.next || last / 8 >= bitmap.bytes() {
                    return Err(Stop::Damaged);
                }
                bitmap.add_chunk(index, chunk);
                self.described.pop_front();
                self.next = index + 1;
            }
            (Some(0), None) => return Err(Stop::End),
            (Some(left), None) => (self.described, self.buckets) = (header(rest)?, Some(left - 1)),
        }
        Ok(())
    }
}

fn header(rest: &mut &[u8]) -> Result<VecDeque<Description>, Stop> {
    let first = number(rest, 4)? << BUCKET_SHIFT;
    let (chunks, flags) = match (number(rest, 2)? as u16, number(rest, 2)? as usize) {
        (WITHOUT_RUNS, 0) => (number(rest, 4)? as usize, None),
        (WITH_RUNS, last) => (last + 1, Some(take(rest, (last + 1).div_ceil(8))?)),
        _ => return Err(Stop::Damaged),
    };
    if chunks > 1 << BUCKET_SHIFT {
        return Err(Stop::Damaged);
    }
    let descriptions = take(rest, 4 * chunks)?.as_chunks().0;
    if flags.is_none() || chunks >= OFFSETS_MIN_CHUNKS {
        take(rest, 4 * chunks)?;
    }
    let describe = |(at, &[a, b, c, d]): (usize, &[u8; 4])| Description {
        index: first + u64::from(u16::from_le_bytes([a, b])),
        ones_less_one: u16::from_le_bytes([c, d]),
        has_runs: flags.is_some_and(|flags| flags[at / 8] >> (at % 8) & 1 == 1),
    };
    Ok(descriptions.iter().enumerate().map(describe).collect())
}

fn body(rest: &mut &[u8], description: Description) -> Result<RoaringBitmap, Stop> {
    let bytes = match usize::from(description.ones_less_one) + 1 {
        _ if description.has_runs => 2 + 4 * number(&mut { *rest }, 2)? as usize,
        ones @ ..=LISTED_ONES_MAX => 2 * ones,
        _ => CHUNK_BYTES,
    };
    let ([a, b], [c, d]) = (
        WITH_RUNS.to_le_bytes(),
        description.ones_less_one.to_le_bytes(),
    );
    let header = [a, b, 0, 0, description.has_runs.into(), 0, 0, c, d];
    let alone = [&header[..], take(rest, bytes)?].concat();
    RoaringBitmap::deserialize_from(&alone[..]).map_err(|_| Stop::Damaged)
}
