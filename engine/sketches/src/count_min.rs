//! Count-min sketches (Cormode and Muthukrishnan, 2005), with the same counters as Redis's.
//!
//! An item adds to one counter of 32 bits in each row, and its estimate is the smallest of them.
//!
//! ```text
//! snapshot   width  depth  total  counters:string          the counters are little-endian, row after row
//! ```

pub(crate) mod commands;

use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::vec::Vec;

use reprise_base::data_type::{
    DataType, FieldReader, FieldWriter, Format, Loader, Mover, Purpose, ReadResult, Saver,
    ShowElement, TypeInfo,
};
use reprise_keyspace::data::pace::Pace;
use reprise_keyspace::store::RegisteredCollection;

use crate::command::{Figures, show_figures};
use crate::grid::Grid;
use crate::paged::{BytesLoader, BytesSaver, PAGE, PagedBytes};

const COUNTER_BYTES: usize = size_of::<u32>();

pub(crate) const TYPE: TypeInfo = TypeInfo {
    name: "CMSk-TYPE",
    encoding: "raw",
    format: Format::Module { version: 0 },
    load: |version| (version == 0).then(|| Box::<CountMinLoader>::default() as _),
    expected: "the rest of a count-min sketch",
    damaged: "A count-min sketch is damaged, or too large.",
};

#[derive(Clone, Debug, Default)]
pub(crate) struct CountMin {
    grid: Grid,
    /// The sum of all increments, modulo 2⁶⁴.
    total: u64,
    counters: PagedBytes,
}

impl CountMin {
    /// `None` if it would have no counters, or exceed a limit.
    pub(crate) fn new(width: u64, depth: u64) -> Option<CountMin> {
        Grid::new(width, depth, COUNTER_BYTES).map(CountMin::of_grid)
    }

    fn of_grid(grid: Grid) -> CountMin {
        CountMin {
            grid,
            total: 0,
            counters: PagedBytes::new(grid.cells() * COUNTER_BYTES),
        }
    }

    fn counter(&self, cell: usize) -> u32 {
        u32::from_le_bytes(self.counters.read(cell * COUNTER_BYTES))
    }

    pub(crate) fn estimate(&self, item: &[u8]) -> u32 {
        let counters = self.grid.cells_of(item).map(|cell| self.counter(cell));
        counters.fold(u32::MAX, u32::min)
    }

    /// Returns the new estimate. A counter stays at its maximum.
    pub(crate) fn add(&mut self, item: &[u8], increment: u64) -> u32 {
        self.total = self.total.wrapping_add(increment);
        let increment = u32::try_from(increment).unwrap_or(u32::MAX);
        self.grid.cells_of(item).fold(u32::MAX, |least, cell| {
            let counter = self.counter(cell).saturating_add(increment);
            (self.counters).write(cell * COUNTER_BYTES, &counter.to_le_bytes());
            least.min(counter)
        })
    }

    /// The sum of sketches with this grid, each times its weight. `None` if a counter or the total is out of range.
    pub(crate) async fn merged(
        grid: Grid,
        sources: &[(&CountMin, i64)],
        pace: &mut Pace,
    ) -> Option<CountMin> {
        let total = sources.iter().try_fold(0i64, |sum, (source, weight)| {
            sum.checked_add(i64::try_from(i128::from(source.total) * i128::from(*weight)).ok()?)
        });
        let mut merged = CountMin::of_grid(grid);
        merged.total = total?.try_into().ok()?;
        let (mut sums, mut bytes) = (Vec::new(), Vec::new());
        for number in 0..merged.counters.len().div_ceil(PAGE) {
            sums.clear();
            for (source, weight) in sources {
                let (counters, _) = source.counters.page(number).unwrap_or_default().as_chunks();
                sums.resize(sums.len().max(counters.len()), 0i64);
                for (sum, counter) in sums.iter_mut().zip(counters) {
                    let counter = i64::from(u32::from_le_bytes(*counter));
                    *sum = sum.checked_add(counter.checked_mul(*weight)?)?;
                }
                pace.spend(1 + counters.len() / 16).await;
            }
            bytes.clear();
            for sum in &sums {
                bytes.extend(u32::try_from(*sum).ok()?.to_le_bytes());
            }
            merged.counters.write(number * PAGE, &bytes);
            pace.spend(sums.len() / 4).await;
        }
        Some(merged)
    }

    fn figures(&self) -> Figures<3> {
        [
            ("width", self.grid.width as u64),
            ("depth", self.grid.depth as u64),
            ("count", self.total),
        ]
    }
}

impl RegisteredCollection for CountMin {}

impl DataType for CountMin {
    fn info(&self) -> &'static TypeInfo {
        &TYPE
    }

    fn len(&self) -> usize {
        self.grid.cells()
    }

    fn is_empty(&self) -> bool {
        false
    }

    fn memory(&self) -> usize {
        self.counters.memory()
    }

    fn copy(&self) -> Box<dyn DataType> {
        Box::new(self.clone())
    }

    fn digest(&self, add: &mut dyn FnMut(&[&[u8]])) {
        let figures = self.figures().map(|(_, figure)| figure.to_le_bytes());
        add(&[figures.as_flattened()]);
        self.counters.digest(b"counters", add);
    }

    fn digest_structure(&self, _: &mut dyn FnMut(&[&[u8]])) {}

    fn allocations(&self) -> usize {
        self.counters.allocations()
    }

    fn free_step(&mut self, mut budget: usize) -> bool {
        self.counters.free_step(&mut budget)
    }

    fn defrag(&mut self, from: usize, mover: &mut Mover<'_>) -> Option<usize> {
        self.counters.defrag(from, mover)
    }

    fn save(self: Rc<Self>, _: &[u8], _: Purpose) -> Box<dyn Saver> {
        Box::new(CountMinSaver(self, None))
    }

    fn preview(&self, most: usize, show: &mut ShowElement<'_>) {
        show_figures(&self.figures(), most, show);
    }

    fn invariants(&self) {
        self.counters.invariants();
        assert!(self.grid.cells() > 0);
        assert_eq!(self.counters.len(), self.grid.cells() * COUNTER_BYTES);
    }
}

/// Saves a sketch, with the saver of its counters, once they have begun.
struct CountMinSaver(Rc<CountMin>, Option<BytesSaver>);

impl Saver for CountMinSaver {
    fn step(&mut self, out: &mut FieldWriter<'_>) -> bool {
        let CountMinSaver(sketch, counters) = self;
        let counters = counters.get_or_insert_with(|| {
            (sketch.figures().iter()).for_each(|(_, figure)| out.unsigned(*figure));
            BytesSaver::default()
        });
        counters.step(&sketch.counters, out)
    }
}

#[derive(Default)]
struct CountMinLoader(CountMin, Option<BytesLoader>);

impl Loader for CountMinLoader {
    fn step(&mut self, input: &mut FieldReader<'_, '_>) -> ReadResult<bool> {
        if let CountMinLoader(sketch, Some(counters)) = self {
            return counters.step(&mut sketch.counters, input);
        }
        let (width, depth, total) = (input.unsigned()?, input.unsigned()?, input.unsigned()?);
        let empty = CountMin::new(width, depth).ok_or(input.damaged())?;
        *self = CountMinLoader(CountMin { total, ..empty }, Some(BytesLoader::default()));
        Ok(false)
    }

    fn finish(self: Box<Self>) -> Box<dyn DataType> {
        Box::new(self.0)
    }
}

#[cfg(test)]
mod tests;
