//! ARINFO. Redis keeps an array in slices of `array-slice-size` indexes, and describes those. Here the same figures are
//! computed from where the elements are, as if they had been set one by one in ascending order.

use reprise_base::resp::Output;
use reprise_keyspace::data::collection::read;
use reprise_keyspace::data::context::Data;
use reprise_keyspace::data::error::{CommandError, Outcome};
use reprise_keyspace::data::pace::{LOOKUP, Pace};
use reprise_keyspace::store::Collection;

use crate::array::{Array, INDEX_MAX};
use crate::read::{Work, reply};
use crate::words::unsigned;

/// Redis's directory of slices has a second level beyond this many slices.
const BLOCK_SLICES: u64 = 2048;

#[derive(Default)]
struct Layout {
    slice_size: u64,
    /// A slice with more elements is dense.
    sparse_max: u64,
    slices: u64,
    blocks: u64,
    dense: u64,
    dense_elements: u64,
    dense_slots: u64,
    sparse_slots: u64,
}

/// `ARINFO key [FULL]`.
pub(crate) fn arinfo(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let is_full = match args[2..] {
        [] => false,
        [word] if word.eq_ignore_ascii_case(b"full") => true,
        _ => return Err(CommandError::SYNTAX),
    };
    if d.lookup_no_stats(d.first_key(args[1])).is_none() {
        // This lookup counts the miss.
        read::<Array>(d, args[1])?;
        return Err(CommandError::NO_SUCH_KEY);
    }
    let mut layout = Layout {
        slice_size: d.config.array_slice_size.into(),
        sparse_max: d.config.array_sparse_kmax.into(),
        ..Layout::default()
    };
    let array = d.keyspace.store.object(d.db, d.first_key(args[1]));
    let slices = (array.and_then(Array::of)).map_or(0, |it| it.end().div_ceil(layout.slice_size));
    let work = Work::of(slices, 2 * LOOKUP);
    reply(d, args[1], work, async move |array, out, pace| {
        layout.measure(array, is_full, pace).await;
        layout.reply(array, is_full, out);
    })
}

impl Layout {
    async fn measure(&mut self, array: &Array, is_full: bool, pace: &mut Pace) {
        let (mut from, mut block, mut before) = (0, None, 0);
        while let Some((start, _)) = array.tree.upwards(from).next() {
            let slice = start / self.slice_size;
            from = (slice * self.slice_size).saturating_add(self.slice_size);
            self.slices += 1;
            self.blocks += u64::from(block.replace(slice / BLOCK_SLICES) != block);
            pace.spend(2 * LOOKUP).await;
            if is_full {
                let (below, last) = array.tree.below(from);
                self.add_slice((below - before) as u64, last.unwrap_or(start) - start + 1);
                before = below;
            }
        }
    }

    fn add_slice(&mut self, count: u64, width: u64) {
        if count > self.sparse_max {
            self.dense += 1;
            self.dense_elements += count;
            self.dense_slots += width.next_power_of_two().max(8);
        } else {
            self.sparse_slots += count.next_power_of_two().max(4).min(self.sparse_max);
        }
    }

    fn reply(&self, array: &Array, is_full: bool, out: &mut Output) {
        let (directory, blocks) = match array.end().div_ceil(self.slice_size) {
            slices @ ..=BLOCK_SLICES => (slices.next_power_of_two(), 0),
            _ => (self.blocks.next_power_of_two().max(4), self.blocks),
        };
        let cursor = Some(array.cursor).filter(|&cursor| cursor <= INDEX_MAX);
        let sparse = self.slices - self.dense;
        let counts = [
            ("count", array.tree.count as u64),
            ("len", array.end()),
            ("next-insert-index", cursor.unwrap_or(0)),
            ("slices", self.slices),
            ("directory-size", directory),
            ("super-dir-entries", blocks),
            ("slice-size", self.slice_size),
            ("dense-slices", self.dense),
            ("sparse-slices", sparse),
        ];
        let ratios = [
            ("avg-dense-size", self.dense_slots, self.dense),
            ("avg-dense-fill", self.dense_elements, self.dense_slots),
            ("avg-sparse-size", self.sparse_slots, sparse),
        ];
        let (counts, ratios) = match is_full {
            true => (&counts[..], &ratios[..]),
            false => (&counts[..7], &[][..]),
        };
        out.map(counts.len() + ratios.len());
        for (name, count) in counts {
            out.bulk(name.as_bytes());
            unsigned(out, *count);
        }
        for &(name, sum, count) in ratios {
            out.bulk(name.as_bytes());
            out.double(sum as f64 / count.max(1) as f64);
        }
    }
}
