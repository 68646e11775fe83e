//! Finds the compressed values that are read so often that they are better kept expanded.
//!
//! A small table counts the uses of some keys. A key keeps its cell until it has been used often enough or its time is
//! over. So a scan of all keys expands none of them, and a large set of keys that are read in turn is found part by part.

use alloc::vec;
use alloc::vec::Vec;

const CELLS: usize = 8192;

/// This many uses within `WINDOW_S` seconds make a value hot.
const USES: u16 = 4;
const WINDOW_S: u32 = 5;

/// At most this many hot values wait to be expanded. Others will be found again.
const HOT_MAX: usize = 256;

#[derive(Clone, Copy, Default)]
struct Cell {
    fingerprint: u16,
    uses: u16,
    until_s: u32,
}

/// Finds the compressed values that are read so often that they are better kept expanded.
#[derive(Default)]
pub(crate) struct Heat {
    cells: Vec<Cell>,
    /// Databases and hashes.
    pub hot: Vec<(usize, u64)>,
}

impl Heat {
    /// Counts a use. A value is not hot if it would be compressed again after `idle_s`, between two uses.
    pub(crate) fn count(&mut self, db: usize, hash: u64, now_ms: u64, idle_s: u32) {
        if self.cells.is_empty() {
            self.cells = vec![Cell::default(); CELLS];
        }
        let (now_s, fingerprint) = ((now_ms / 1000) as u32, (hash / CELLS as u64) as u16);
        let cell = &mut self.cells[hash as usize % CELLS];
        if cell.uses == 0 || now_s > cell.until_s {
            *cell = Cell {
                fingerprint,
                uses: 1,
                until_s: now_s.saturating_add(idle_s.min(WINDOW_S)),
            };
        } else if cell.fingerprint == fingerprint {
            cell.uses += 1;
            if cell.uses == USES {
                cell.uses = 0;
                if self.hot.len() < HOT_MAX {
                    self.hot.push((db, hash));
                }
            }
        }
    }
}
