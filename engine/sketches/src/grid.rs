//! The rows and columns of a count-min sketch and of a top-k sketch: an item has one cell in each row.

use crate::murmur::hash32;
use crate::paged::BYTES_MAX;

/// Every item costs a hash for each row.
const DEPTH_MAX: u64 = 1 << 16;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Grid {
    pub width: usize,
    pub depth: usize,
}

impl Grid {
    /// `None` if it would have no cells, or exceed a limit.
    pub(crate) fn new(width: u64, depth: u64, cell_bytes: usize) -> Option<Grid> {
        let cells = usize::try_from(width.checked_mul(depth)?).ok()?;
        let fits = (1..=BYTES_MAX / cell_bytes).contains(&cells) && depth <= DEPTH_MAX;
        fits.then_some(Grid {
            width: width as usize,
            depth: depth as usize,
        })
    }

    pub(crate) fn cells(self) -> usize {
        self.width * self.depth
    }

    /// The numbers of an item's cells.
    pub(crate) fn cells_of(self, item: &[u8]) -> impl Iterator<Item = usize> {
        let column = move |row| hash32(item, row as u32) as usize % self.width;
        (0..self.depth).map(move |row| row * self.width + column(row))
    }
}
