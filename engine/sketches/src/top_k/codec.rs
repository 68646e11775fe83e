//! Top-k sketches in snapshots.
//!
//! ```text
//! snapshot   k  width  depth  decay:double  cells:string  heap:string  item:string…       k items, each ends with a zero byte
//! cell       fingerprint:u32  count:u32                                                   little-endian, row after row
//! entry      fingerprint:u32  length:u32  pointer:u64  count:u32  padding:u32             k of them are the heap
//! ```
//!
//! The pointer means nothing. The padding is zero in Redis, which carries it along with its entry. Ours has the number of
//! draws in the first entry, so that is the exclusive or of all paddings, also after a stay in Redis.

use alloc::boxed::Box;
use alloc::rc::Rc;

use reprise_base::data_type::{
    DataType, FieldReader, FieldWriter, Format, Loader, ReadResult, Saver, TypeInfo,
};

use super::TopK;
use super::heap::Entry;
use crate::paged::{BytesLoader, BytesSaver, PagedBytes};

const ENTRY_BYTES: usize = 24;

/// The offsets of an entry's fields.
const FINGERPRINT: usize = 0;
const COUNT: usize = 16;
const PADDING: usize = 20;

pub(crate) const TYPE: TypeInfo = TypeInfo {
    name: "TopK-TYPE",
    encoding: "raw",
    format: Format::Module { version: 0 },
    load: |version| (version == 0).then(|| Box::<TopKLoader>::default() as _),
    expected: "the rest of a top-k sketch",
    damaged: "A top-k sketch is damaged, or too large.",
};

/// What comes next, with the index of an entry.
#[derive(Clone, Copy, Default)]
enum Part {
    #[default]
    Settings,
    Cells,
    Heap(usize),
    Item(usize),
}

pub(super) fn saver(sketch: Rc<TopK>) -> Box<dyn Saver> {
    Box::new(TopKSaver {
        sketch,
        next: Part::Settings,
        cells: BytesSaver::default(),
    })
}

struct TopKSaver {
    sketch: Rc<TopK>,
    next: Part,
    cells: BytesSaver,
}

impl Saver for TopKSaver {
    fn step(&mut self, out: &mut FieldWriter<'_>) -> bool {
        let (sketch, k) = (&*self.sketch, self.sketch.heap.len());
        while !out.is_full() {
            self.next = match self.next {
                Part::Settings => {
                    (sketch.figures().iter()).for_each(|(_, figure)| out.unsigned(*figure));
                    out.double(sketch.decay);
                    Part::Cells
                }
                Part::Cells if !self.cells.step(&sketch.cells, out) => Part::Cells,
                Part::Cells => {
                    out.begin_string(k * ENTRY_BYTES);
                    Part::Heap(0)
                }
                Part::Heap(index) if index == k => Part::Item(0),
                Part::Heap(index) => {
                    let entry = sketch.heap.at(index);
                    let padding = if index == 0 { sketch.draws } else { 0 };
                    let len = entry.item().len() as u32;
                    let words = [entry.fingerprint, len, 0, 0, entry.count, padding];
                    out.raw(words.map(u32::to_le_bytes).as_flattened());
                    Part::Heap(index + 1)
                }
                Part::Item(index) if index == k => return true,
                Part::Item(index) => {
                    let item = sketch.heap.at(index).item();
                    out.begin_string(item.len() + 1);
                    out.raw(item);
                    out.raw(&[0]);
                    Part::Item(index + 1)
                }
            };
        }
        false
    }
}

#[derive(Default)]
struct TopKLoader {
    sketch: TopK,
    next: Part,
    /// The string of the heap, until the items have come.
    entries: PagedBytes,
    string: BytesLoader,
}

impl TopKLoader {
    /// The length in the heap does not count: Redis saves an item only up to its first zero byte.
    fn put_item(&mut self, index: usize, item: &[u8]) {
        let field = |offset| u32::from_le_bytes(self.entries.read(index * ENTRY_BYTES + offset));
        let entry = Entry::new(item, field(FINGERPRINT), field(COUNT));
        self.sketch.draws ^= field(PADDING);
        if !entry.is_vacant() || entry.count > 0 {
            self.sketch.heap.replace(index, entry);
        }
    }
}

impl Loader for TopKLoader {
    fn step(&mut self, input: &mut FieldReader<'_, '_>) -> ReadResult<bool> {
        match self.next {
            Part::Settings => {
                let (k, width, depth) = (input.unsigned()?, input.unsigned()?, input.unsigned()?);
                self.sketch = TopK::new(k, width, depth, input.double()?).ok_or(input.damaged())?;
                self.entries = PagedBytes::new(k as usize * ENTRY_BYTES);
                self.next = Part::Cells;
            }
            Part::Cells => {
                if self.string.step(&mut self.sketch.cells, input)? {
                    self.next = Part::Heap(0);
                }
            }
            Part::Heap(_) => {
                if self.string.step(&mut self.entries, input)? {
                    self.next = Part::Item(0);
                }
            }
            Part::Item(index) => {
                let string = input.string()?;
                self.put_item(index, string.strip_suffix(&[0]).ok_or(input.damaged())?);
                self.next = Part::Item(index + 1);
                return Ok(index + 1 == self.sketch.heap.len());
            }
        }
        Ok(false)
    }

    fn finish(self: Box<Self>) -> Box<dyn DataType> {
        Box::new(self.sketch)
    }
}
