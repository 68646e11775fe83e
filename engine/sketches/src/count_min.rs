//! Count-min sketches (Cormode and Muthukrishnan, 2005), with the same counters as Redis's.
//!
//! An item adds to one counter in each row, and its estimate is the smallest of them.
//!
//! ```text
//! version 0   width  depth  total  counters:string                 the counters are little-endian, row after row
//! version 1   width  depth  total  cell size  counters:string      a counter has 1, 2, 4 or 8 bytes, and in version 0 four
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
use smallvec::SmallVec;

use crate::command::{Figures, show_figures};
use crate::grid::Grid;
use crate::paged::{BytesLoader, BytesSaver, PAGE, PagedBytes};

/// The bytes of a counter, unless `CELL_SIZE` says otherwise.
const DEFAULT_CELL_BYTES: usize = 4;

/// The most that a counter or the total reaches: replies are signed.
const COUNT_MAX: u64 = i64::MAX as u64;

pub(crate) const TYPE: TypeInfo = TypeInfo {
    name: "CMSk-TYPE",
    encoding: "raw",
    format: Format::Module { version: 0 },
    load: |version| {
        let loader = CountMinLoader {
            has_cell_size: version == 1,
            ..CountMinLoader::default()
        };
        (version <= 1).then(|| Box::new(loader) as _)
    },
    expected: "the rest of a count-min sketch",
    damaged: "A count-min sketch is damaged, or too large.",
};

/// Only Redis 8.12 and later read this version, so it is written only for a sketch that needs it.
const TYPE_WITH_CELL_SIZE: TypeInfo = TypeInfo {
    format: Format::Module { version: 1 },
    ..TYPE
};

/// The bytes of a counter, if it can have so many.
fn cell_size(bytes: u64) -> Option<usize> {
    matches!(bytes, 1 | 2 | 4 | 8).then_some(bytes as usize)
}

#[derive(Clone, Debug, Default)]
pub(crate) struct CountMin {
    grid: Grid,
    /// The sum of all increments.
    total: u64,
    counters: PagedBytes,
}

impl CountMin {
    /// `None` if it would have no counters, or exceed a limit.
    pub(crate) fn new(width: u64, depth: u64, cell_bytes: usize) -> Option<CountMin> {
        Grid::new(width, depth, cell_bytes).map(|grid| CountMin::of_grid(grid, cell_bytes))
    }

    fn of_grid(grid: Grid, cell_bytes: usize) -> CountMin {
        CountMin {
            grid,
            total: 0,
            counters: PagedBytes::new(grid.cells() * cell_bytes),
        }
    }

    fn cell_bytes(&self) -> usize {
        (self.counters.len().checked_div(self.grid.cells())).unwrap_or(DEFAULT_CELL_BYTES)
    }

    fn counter(&self, cell: usize, cell_bytes: usize) -> u64 {
        let at = cell * cell_bytes;
        let page = self.counters.page(at / PAGE);
        page.map_or(0, |page| count_of(&page[at % PAGE..][..cell_bytes]))
    }

    fn set_counter(&mut self, cell: usize, cell_bytes: usize, count: u64) {
        (self.counters).write(cell * cell_bytes, &count.to_le_bytes()[..cell_bytes]);
    }

    pub(crate) fn estimate(&self, item: &[u8]) -> u64 {
        let (cells, cell_bytes) = (self.grid.cells_of(item), self.cell_bytes());
        (cells.map(|cell| self.counter(cell, cell_bytes))).fold(COUNT_MAX, u64::min)
    }

    /// Returns the new estimate. `None`, and no change, if a counter or the total would leave its range.
    pub(crate) fn add(&mut self, item: &[u8], increment: i64) -> Option<u64> {
        let cell_bytes = self.cell_bytes();
        let added = |count: u64, max| count.checked_add_signed(increment).filter(|it| *it <= max);
        let (total, mut counts) = (added(self.total, COUNT_MAX)?, SmallVec::<_, 16>::new());
        for cell in self.grid.cells_of(item) {
            let count = added(self.counter(cell, cell_bytes), counter_max(cell_bytes))?;
            counts.push((cell, count));
        }
        self.total = total;
        for &(cell, count) in &counts {
            self.set_counter(cell, cell_bytes, count);
        }
        counts.iter().map(|(_, count)| *count).min()
    }

    /// Adds as Redis did before 8.12, which had only the default cells: a counter stays at its maximum.
    fn add_saturating(&mut self, item: &[u8], increment: u64) {
        self.total = self.total.wrapping_add(increment);
        for cell in self.grid.cells_of(item) {
            let count = (self.counter(cell, DEFAULT_CELL_BYTES)).saturating_add(increment);
            self.set_counter(cell, DEFAULT_CELL_BYTES, count.min(u32::MAX.into()));
        }
    }

    /// The sum of sketches of one shape, each times its weight. `None` if a counter or the total is out of range.
    pub(crate) async fn merged(sources: &[(&CountMin, i64)], pace: &mut Pace) -> Option<CountMin> {
        match sources.first()?.0.cell_bytes() {
            1 => CountMin::merged_cells::<1>(sources, pace).await,
            2 => CountMin::merged_cells::<2>(sources, pace).await,
            4 => CountMin::merged_cells::<4>(sources, pace).await,
            _ => CountMin::merged_cells::<8>(sources, pace).await,
        }
    }

    async fn merged_cells<const BYTES: usize>(
        sources: &[(&CountMin, i64)],
        pace: &mut Pace,
    ) -> Option<CountMin> {
        let total = sources.iter().try_fold(0i64, |sum, (source, weight)| {
            sum.checked_add(i64::try_from(i128::from(source.total) * i128::from(*weight)).ok()?)
        });
        let (first, _) = sources.first()?;
        let mut merged = CountMin::of_grid(first.grid, BYTES);
        merged.total = total?.try_into().ok()?;
        let (mut sums, mut bytes) = (Vec::new(), Vec::new());
        for number in 0..merged.counters.len().div_ceil(PAGE) {
            sums.clear();
            for (source, weight) in sources {
                let page = source.counters.page(number).unwrap_or_default();
                let (counters, len) = (page.as_chunks::<BYTES>().0, page.len() / BYTES);
                sums.resize(sums.len().max(len), 0i64);
                for (sum, counter) in sums.iter_mut().zip(counters) {
                    let counter = i64::try_from(count_of(counter)).ok()?;
                    *sum = sum.checked_add(counter.checked_mul(*weight)?)?;
                }
                pace.spend(1 + len / 16).await;
            }
            bytes.resize(sums.len() * BYTES, 0);
            for (sum, cell) in sums.iter().zip(bytes.as_chunks_mut::<BYTES>().0) {
                let sum = u64::try_from(*sum).ok();
                let sum = sum.filter(|sum| *sum <= counter_max(BYTES))?;
                cell.copy_from_slice(&sum.to_le_bytes()[..BYTES]);
            }
            merged.counters.write(number * PAGE, &bytes);
            pace.spend(sums.len() / 4).await;
        }
        Some(merged)
    }

    fn figures(&self) -> Figures<4> {
        [
            ("width", self.grid.width as u64),
            ("depth", self.grid.depth as u64),
            ("count", self.total),
            ("cell_size", self.cell_bytes() as u64),
        ]
    }

    /// The numbers before the counters in a snapshot.
    fn header(&self) -> impl Iterator<Item = u64> {
        let len = 3 + usize::from(self.cell_bytes() != DEFAULT_CELL_BYTES);
        (self.figures().into_iter().take(len)).map(|(_, figure)| figure)
    }
}

/// The value of a counter.
#[inline]
fn count_of(bytes: &[u8]) -> u64 {
    match *bytes {
        [a, b, c, d] => u32::from_le_bytes([a, b, c, d]).into(),
        _ => (bytes.iter().rev()).fold(0, |count, byte| count << 8 | u64::from(*byte)),
    }
}

fn counter_max(cell_bytes: usize) -> u64 {
    (u64::MAX >> (64 - 8 * cell_bytes)).min(COUNT_MAX)
}

impl RegisteredCollection for CountMin {}

impl DataType for CountMin {
    fn info(&self) -> &'static TypeInfo {
        match self.cell_bytes() {
            DEFAULT_CELL_BYTES => &TYPE,
            _ => &TYPE_WITH_CELL_SIZE,
        }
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
        add(&[&Vec::from_iter(self.header().flat_map(u64::to_le_bytes))]);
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
        assert!(self.counters.len().is_multiple_of(self.grid.cells()));
        assert!(cell_size(self.cell_bytes() as u64).is_some());
    }
}

/// Saves a sketch, with the saver of its counters, once they have begun.
struct CountMinSaver(Rc<CountMin>, Option<BytesSaver>);

impl Saver for CountMinSaver {
    fn step(&mut self, out: &mut FieldWriter<'_>) -> bool {
        let CountMinSaver(sketch, counters) = self;
        let counters = counters.get_or_insert_with(|| {
            sketch.header().for_each(|figure| out.unsigned(figure));
            BytesSaver::default()
        });
        counters.step(&sketch.counters, out)
    }
}

#[derive(Default)]
struct CountMinLoader {
    has_cell_size: bool,
    sketch: CountMin,
    /// `None` before the header.
    counters: Option<BytesLoader>,
}

impl Loader for CountMinLoader {
    fn step(&mut self, input: &mut FieldReader<'_, '_>) -> ReadResult<bool> {
        if let Some(counters) = &mut self.counters {
            return counters.step(&mut self.sketch.counters, input);
        }
        let (width, depth, total) = (input.unsigned()?, input.unsigned()?, input.unsigned()?);
        let cell_bytes = match self.has_cell_size {
            true => cell_size(input.unsigned()?).ok_or(input.damaged())?,
            false => DEFAULT_CELL_BYTES,
        };
        let empty = CountMin::new(width, depth, cell_bytes).ok_or(input.damaged())?;
        self.sketch = CountMin { total, ..empty };
        self.counters = Some(BytesLoader::default());
        Ok(false)
    }

    fn finish(self: Box<Self>) -> Box<dyn DataType> {
        Box::new(self.sketch)
    }
}

#[cfg(test)]
mod tests;
