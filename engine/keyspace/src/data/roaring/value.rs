//! The value of a key: a string of bits, of which only the chunks with ones are kept.

use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::string::ToString;
use alloc::vec::Vec;
use core::ops::RangeInclusive;

use roaring::RoaringBitmap;
use sha1::{Digest, Sha1};

use super::codec::{BITMAP, BitmapSaver};
use crate::data::pace::{BYTES_PER_UNIT, Pace};
use crate::data_type::{DataType, Mover, Purpose, Saver, ShowElement, TypeInfo};
use crate::store::RegisteredCollection;
use crate::value::ordered_map::OrderedMap;

/// A chunk is one of Roaring's containers.
pub(super) const CHUNK_BITS: u64 = 1 << 16;
pub(super) const CHUNK_BYTES: usize = CHUNK_BITS as usize / 8;

/// What a chunk allocates beside its serialized form.
const CHUNK_OVERHEAD: usize = 96;

/// The most bytes that a field of BITFIELD touches.
pub(super) const WINDOW_BYTES: usize = 9;

/// Clones share their chunks.
#[derive(Clone, Debug, Default)]
pub(crate) struct Bitmap {
    /// The length of the string that it stands for.
    bytes: u64,
    /// By their indexes. None is empty, and all their values are below [`CHUNK_BITS`].
    chunks: OrderedMap<u64, Rc<RoaringBitmap>>,
    ones: u64,
    chunk_memory: usize,
}

fn memory_of(chunk: &RoaringBitmap) -> usize {
    CHUNK_OVERHEAD + chunk.serialized_size()
}

/// Up to [`CHUNK_BYTES`] bytes of a string as a chunk.
pub(super) fn chunk_of(bytes: &[u8]) -> RoaringBitmap {
    let reversed: Vec<u8> = bytes.iter().map(|byte| byte.reverse_bits()).collect();
    RoaringBitmap::from_lsb0_bytes(0, &reversed)
}

impl Bitmap {
    /// How many times as long it takes to convert a string as to copy it.
    pub(super) const SLOWER_THAN_COPY: usize = 8;

    /// The longest, as in Redis: offsets of bits fit a signed integer.
    pub(super) const BYTES_MAX: u64 = i64::MAX as u64 / 8;

    pub(super) fn of_zeros(bytes: u64) -> Bitmap {
        Bitmap {
            bytes,
            ..Bitmap::default()
        }
    }

    pub(super) async fn of_string(text: &[u8], pace: &mut Pace) -> Bitmap {
        let mut bitmap = Bitmap::of_zeros(text.len() as u64);
        for (index, bytes) in (0..).zip(text.chunks(CHUNK_BYTES)) {
            bitmap.add_chunk(index, chunk_of(bytes));
            pace.spend(CHUNK_BYTES / BYTES_PER_UNIT * Bitmap::SLOWER_THAN_COPY)
                .await;
        }
        bitmap
    }

    /// Fills a chunk that had only zeros.
    pub(super) fn add_chunk(&mut self, index: u64, mut chunk: RoaringBitmap) {
        if !chunk.is_empty() {
            chunk.optimize();
            self.ones += chunk.len();
            self.chunk_memory += memory_of(&chunk);
            // (A clone has no spare capacity.)
            self.chunks.insert(index, Rc::new(chunk.clone()));
        }
    }

    pub(super) fn chunks(&self) -> &OrderedMap<u64, Rc<RoaringBitmap>> {
        &self.chunks
    }

    /// The length of the string that it stands for.
    pub(crate) fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Appends zeros until it has at least this many bytes.
    pub(super) fn grow_to(&mut self, bytes: u64) {
        self.bytes = self.bytes.max(bytes);
    }

    /// The bit at `offset`; 0 beyond the end.
    pub(crate) fn bit(&self, offset: u64) -> bool {
        let chunk = self.chunks.get(&(offset / CHUNK_BITS));
        chunk.is_some_and(|chunk| chunk.contains((offset % CHUNK_BITS) as u32))
    }

    /// Turns a 0 into a 1, or the reverse. The bit must exist.
    pub(super) fn flip(&mut self, offset: u64) {
        let (index, bit) = (offset / CHUNK_BITS, (offset % CHUNK_BITS) as u32);
        let Some(chunk) = self.chunks.get_mut(&index).map(Rc::make_mut) else {
            return self.add_chunk(index, RoaringBitmap::from_iter([bit]));
        };
        self.ones -= chunk.len();
        self.chunk_memory -= memory_of(chunk);
        if !chunk.remove(bit) {
            chunk.insert(bit);
        }
        if chunk.is_empty() {
            self.chunks.remove(&index);
            return;
        }
        // Runs that have been cut up take more room than the bits themselves.
        if chunk.serialized_size() > 2 * CHUNK_BYTES {
            chunk.optimize();
        }
        self.ones += chunk.len();
        self.chunk_memory += memory_of(chunk);
    }

    /// The chunks with bits from `first` to `last`: the offset of each, and its part of that range.
    fn parts(
        &self,
        first: u64,
        last: u64,
    ) -> impl Iterator<Item = (u64, &RoaringBitmap, RangeInclusive<u32>)> {
        let chunks = self.chunks.iter_from(&(first / CHUNK_BITS));
        chunks.map_while(move |(index, chunk)| {
            let start = index * CHUNK_BITS;
            let end = last.checked_sub(start)?.min(CHUNK_BITS - 1);
            Some((
                start,
                &**chunk,
                first.saturating_sub(start) as u32..=end as u32,
            ))
        })
    }

    /// The offsets of the ones from `first` to `last`.
    fn ones(&self, first: u64, last: u64) -> impl Iterator<Item = u64> {
        (self.parts(first, last)).flat_map(|(start, chunk, part)| {
            chunk.range(part).map(move |bit| start + u64::from(bit))
        })
    }

    /// The runs of ones from `first` to `last`, each with its first offset and that after it. They end with their chunks.
    fn runs(&self, first: u64, last: u64) -> impl Iterator<Item = (u64, u64)> {
        self.parts(first, last).flat_map(|(start, chunk, part)| {
            let mut bits = chunk.range(part);
            let runs = core::iter::from_fn(move || bits.next_range());
            runs.map(move |run| {
                (
                    start + u64::from(*run.start()),
                    start + u64::from(*run.end()) + 1,
                )
            })
        })
    }

    /// The number of ones from `first` to `last`.
    pub(crate) fn count(&self, first: u64, last: u64) -> u64 {
        if first == 0 && last + 1 >= self.bytes * 8 {
            return self.ones;
        }
        let parts = self.parts(first, last);
        parts
            .map(|(_, chunk, part)| chunk.range_cardinality(part))
            .sum()
    }

    /// The offset of the first 1, or 0, from `first` to `last`.
    pub(crate) fn find(&self, one: bool, first: u64, last: u64) -> Option<u64> {
        if one {
            return self.ones(first, last).next();
        }
        let mut at = first;
        for (start, end) in self.runs(first, last) {
            if start > at {
                break;
            }
            at = end;
        }
        (at <= last).then_some(at)
    }

    /// The bytes of the string from the one with the bit at `offset` on; zeros beyond the end.
    pub(crate) fn window(&self, offset: u64) -> [u8; WINDOW_BYTES] {
        let (first, mut window) = (offset / 8 * 8, [0; WINDOW_BYTES]);
        for bit in self.ones(first, first + WINDOW_BYTES as u64 * 8 - 1) {
            crate::value::bitmap::set_bit(&mut window, bit - first, true);
        }
        window
    }
}

impl RegisteredCollection for Bitmap {}

impl DataType for Bitmap {
    fn info(&self) -> &'static TypeInfo {
        &BITMAP
    }

    fn len(&self) -> usize {
        self.ones as usize
    }

    fn is_empty(&self) -> bool {
        false
    }

    fn memory(&self) -> usize {
        self.chunk_memory + self.chunks.memory_bytes()
    }

    fn copy(&self) -> Box<dyn DataType> {
        Box::new(self.clone())
    }

    /// As in Redis: the SHA-1 of the length, and of the bounds of all whole runs.
    fn digest(&self, add: &mut dyn FnMut(&[&[u8]])) {
        let (mut sum, mut open) = (Sha1::new_with_prefix(self.bytes.to_le_bytes()), None);
        for (start, end) in self.runs(0, u64::MAX) {
            match open.replace(end) {
                Some(before) if before == start => continue,
                Some(before) => sum.update(before.to_le_bytes()),
                None => {}
            }
            sum.update(start.to_le_bytes());
        }
        open.into_iter()
            .for_each(|end| sum.update(end.to_le_bytes()));
        add(&[&sum.finalize()[..]]);
    }

    fn digest_structure(&self, _add: &mut dyn FnMut(&[&[u8]])) {}

    fn allocations(&self) -> usize {
        self.chunks.len()
    }

    fn free_step(&mut self, budget: usize) -> bool {
        for _ in 0..budget {
            let Some((&index, _)) = self.chunks.last() else {
                return true;
            };
            self.chunks.remove(&index);
        }
        false
    }

    fn defrag(&mut self, from: usize, mover: &mut Mover<'_>) -> Option<usize> {
        let (&index, _) = self.chunks.iter_from(&(from as u64)).next()?;
        if let Some(chunk) = self.chunks.defrag(&index, mover, &mut |_, _| {})
            && Rc::strong_count(chunk) == 1
            && mover.wants(&**chunk)
        {
            // Roaring does not show where its blocks are, so they go with the first.
            *chunk = Rc::new(RoaringBitmap::clone(chunk));
        }
        Some(index as usize + 1)
    }

    fn save(self: Rc<Self>, _: &[u8], _: Purpose) -> Box<dyn Saver> {
        Box::new(BitmapSaver::new(self))
    }

    fn preview(&self, most: usize, show: &mut ShowElement<'_>) {
        for offset in self.ones(0, u64::MAX).take(most) {
            show(offset.to_string().as_bytes(), None);
        }
    }

    fn invariants(&self) {
        self.chunks.invariants();
        let (mut ones, mut memory) = (0, 0);
        for (index, chunk) in self.chunks.iter() {
            assert_eq!(chunk.internal_validate(), Ok(()));
            let last = u64::from(chunk.max().expect("no chunk is empty"));
            assert!(last < CHUNK_BITS && index * CHUNK_BITS + last < self.bytes * 8);
            ones += chunk.len();
            memory += memory_of(chunk);
        }
        assert_eq!((ones, memory), (self.ones, self.chunk_memory));
    }
}
