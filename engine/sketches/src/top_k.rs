//! Top-k sketches by HeavyKeeper (Gong and others, 2018), with the same cells and heap as Redis's.
//!
//! An item has one cell in each row, and counts in those that have its fingerprint. From the count `c` of any other it
//! takes one with the probability `decay^c`, and gets the cell when nothing is left. Its estimate is its largest count,
//! and a heap has the `k` items with the largest estimates.
//!
//! Chance is a function of the item and of the number of draws so far, which is saved with the sketch. So replicas, and a
//! server that replays its files, come to the same counts.

mod codec;
pub(crate) mod commands;
mod heap;

use alloc::boxed::Box;
use alloc::format;
use alloc::rc::Rc;

use reprise_base::data_type::{DataType, Mover, Purpose, Saver, ShowElement, TypeInfo};
use reprise_keyspace::store::RegisteredCollection;

use crate::command::{Figures, show_figures};
use crate::grid::Grid;
use crate::murmur::{hash32, hash64};
use crate::paged::PagedBytes;
pub(crate) use codec::TYPE;
use heap::{Entry, Heap};

const K_MAX: u64 = 10_000_000;

const CELL_BYTES: usize = 8;

#[derive(Clone, Debug, Default)]
pub(crate) struct TopK {
    grid: Grid,
    decay: f64,
    ln_decay: f64,
    /// Modulo 2³².
    draws: u32,
    cells: PagedBytes,
    heap: Heap,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Cell {
    fingerprint: u32,
    count: u32,
}

fn fingerprint(item: &[u8]) -> u32 {
    hash32(item, 1919)
}

fn is_valid_decay(decay: f64) -> bool {
    decay > 0.0 && decay <= 1.0
}

impl TopK {
    /// `None` if a setting is invalid, or exceeds a limit.
    pub(crate) fn new(k: u64, width: u64, depth: u64, decay: f64) -> Option<TopK> {
        let grid = Grid::new(width, depth, CELL_BYTES)?;
        ((1..=K_MAX).contains(&k) && is_valid_decay(decay)).then(|| TopK {
            grid,
            decay,
            ln_decay: libm::log(decay),
            draws: 0,
            cells: PagedBytes::new(grid.cells() * CELL_BYTES),
            heap: Heap::new(k as usize),
        })
    }

    fn cell(&self, number: usize) -> Cell {
        let both = u64::from_le_bytes(self.cells.read(number * CELL_BYTES));
        Cell {
            fingerprint: both as u32,
            count: (both >> 32) as u32,
        }
    }

    fn set_cell(&mut self, number: usize, cell: Cell) {
        let both = u64::from(cell.count) << 32 | u64::from(cell.fingerprint);
        self.cells.write(number * CELL_BYTES, &both.to_le_bytes());
    }

    /// Counts an item; returns the entry that has to leave the heap for it.
    pub(crate) fn add(&mut self, item: &[u8], increment: u32) -> Option<Entry> {
        let (fingerprint, mut estimate) = (fingerprint(item), 0);
        for number in self.grid.cells_of(item) {
            let old = self.cell(number);
            let new = match old.count == 0 || old.fingerprint == fingerprint {
                true => Cell {
                    fingerprint,
                    count: old.count.saturating_add(increment),
                },
                false => self.contest(old, fingerprint, increment),
            };
            if new != old {
                self.set_cell(number, new);
            }
            if new.fingerprint == fingerprint {
                estimate = estimate.max(new.count);
            }
        }
        self.heap.offer(item, fingerprint, estimate)
    }

    /// What becomes of another item's cell after `attempts` attempts to decay it. The attempt that empties it and the rest
    /// count for the new item.
    fn contest(&mut self, mut cell: Cell, fingerprint: u32, mut attempts: u32) -> Cell {
        while let Some((decays, used)) = self.expected_decays(cell.count, attempts) {
            (cell.count, attempts) = (cell.count - decays, attempts - used);
        }
        while let Some(failures) = self.failures(cell.count, fingerprint, attempts) {
            attempts -= failures;
            if cell.count == 1 {
                let count = attempts;
                return Cell { fingerprint, count };
            }
            (cell.count, attempts) = (cell.count - 1, attempts - 1);
        }
        cell
    }

    /// With a decay close to 1, many decays in a row have nearly the same chance. A draw for each would take milliseconds,
    /// so they come together, for the attempts that they take on average. Returns both; `None` if they are few.
    fn expected_decays(&self, count: u32, attempts: u32) -> Option<(u32, u32)> {
        const FEW: u32 = 16;
        /// By how much their chances may differ.
        const SPREAD: f64 = 0.05;
        let most = Some(attempts.min(count - 1)).filter(|most| *most > FEW)?;
        let most = most.min((SPREAD / self.ln_decay.abs()) as u32);
        let chance = libm::exp(f64::from(count - most / 2) * self.ln_decay);
        let decays = most.min((f64::from(attempts) * chance) as u32);
        let used = libm::round(f64::from(decays) / chance) as u32;
        (decays > FEW).then_some((decays, used.min(attempts)))
    }

    /// How many attempts to decay a count fail before one succeeds, in one draw; `None` if they all do.
    fn failures(&mut self, count: u32, fingerprint: u32, attempts: u32) -> Option<u32> {
        /// Not even the most attempts make such a chance one in 2⁵³.
        const LN_NEGLIGIBLE: f64 = -50.0;
        let ln_chance = f64::from(count) * self.ln_decay;
        if attempts == 0 || ln_chance < LN_NEGLIGIBLE {
            return None;
        }
        self.draws = self.draws.wrapping_add(1);
        let seed = u64::from(self.draws) << 32 | u64::from(fingerprint);
        let draw = (hash64(&seed.to_le_bytes(), 0) >> 11) as f64 / (1u64 << 53) as f64;
        let chance = libm::exp(ln_chance);
        let failures = match attempts {
            _ if draw < chance => 0,
            1 => return None,
            // The geometric distribution.
            _ => (libm::log1p(-draw) / libm::log1p(-chance)) as u32,
        };
        (failures < attempts).then_some(failures)
    }

    pub(crate) fn is_listed(&self, item: &[u8]) -> bool {
        self.heap.find(item, fingerprint(item)).is_some()
    }

    /// As in Redis, this is 0 for a listed item whose cells have all decayed below the heap.
    pub(crate) fn estimate(&self, item: &[u8]) -> u32 {
        let fingerprint = fingerprint(item);
        let cells = self.grid.cells_of(item).map(|number| self.cell(number));
        let own = cells.filter(|cell| cell.fingerprint == fingerprint);
        match own.map(|cell| cell.count).max().unwrap_or(0) {
            most if most > 0 && most < self.heap.least() && self.is_listed(item) => 0,
            most => most,
        }
    }

    fn figures(&self) -> Figures<3> {
        [
            ("k", self.heap.len() as u64),
            ("width", self.grid.width as u64),
            ("depth", self.grid.depth as u64),
        ]
    }
}

impl RegisteredCollection for TopK {}

impl DataType for TopK {
    fn info(&self) -> &'static TypeInfo {
        &TYPE
    }

    fn len(&self) -> usize {
        self.heap.len()
    }

    fn is_empty(&self) -> bool {
        false
    }

    fn memory(&self) -> usize {
        self.cells.memory() + self.heap.memory()
    }

    fn copy(&self) -> Box<dyn DataType> {
        Box::new(self.clone())
    }

    fn digest(&self, add: &mut dyn FnMut(&[&[u8]])) {
        let figures = self.figures().map(|(_, figure)| figure.to_le_bytes());
        let (decay, draws) = (self.decay.to_le_bytes(), self.draws.to_le_bytes());
        add(&[figures.as_flattened(), &decay, &draws]);
        self.cells.digest(b"cells", add);
        for (entry, index) in self.heap.iter().zip(0..) {
            if !entry.is_vacant() || entry.count > 0 {
                let numbers = [index, entry.fingerprint, entry.count].map(u32::to_le_bytes);
                add(&[numbers.as_flattened(), entry.item()]);
            }
        }
    }

    fn digest_structure(&self, _: &mut dyn FnMut(&[&[u8]])) {}

    fn allocations(&self) -> usize {
        self.cells.allocations() + self.heap.allocations()
    }

    fn free_step(&mut self, mut budget: usize) -> bool {
        self.cells.free_step(&mut budget) && self.heap.free_step(budget)
    }

    fn defrag(&mut self, from: usize, mover: &mut Mover<'_>) -> Option<usize> {
        let k = self.heap.len();
        match from.checked_sub(k) {
            None => Some(self.heap.defrag(from, mover)),
            Some(page) => Some(k + self.cells.defrag(page, mover)?),
        }
    }

    fn save(self: Rc<Self>, _: &[u8], _: Purpose) -> Box<dyn Saver> {
        codec::saver(self)
    }

    fn preview(&self, most: usize, show: &mut ShowElement<'_>) {
        let mut shown = 0;
        for entry in self.heap.iter().filter(|it| it.count > 0).take(most) {
            show(entry.item(), Some(format!("{}", entry.count).as_bytes()));
            shown += 1;
        }
        if shown == 0 {
            show_figures(&self.figures(), most, show);
        }
    }

    fn invariants(&self) {
        self.cells.invariants();
        self.heap.invariants();
        assert!(is_valid_decay(self.decay) && self.grid.cells() > 0);
        assert_eq!(self.cells.len(), self.grid.cells() * CELL_BYTES);
    }
}

#[cfg(test)]
mod tests;
