//! Longest common subsequence of two strings, computing 64 cells of the classic table at a time.
//!
//! In that table, `L(i, j)` is the length for the first `i` bytes of one string and the first `j` of the other.
//! Adjacent columns differ by 0 or 1, so a row is stored as one bit per column, and one long addition computes the next
//! row (Crochemore, Iliopoulos, Pinzon and Reid, 2001; Hyyrö, 2004). These bits are enough for tracing the result back:
//! where the bytes differ, the value comes from the row above if the row increases at `j`, otherwise from the previous
//! column.

use alloc::boxed::Box;
use alloc::vec::Vec;

/// The table for two strings.
pub struct Table<'a> {
    a: &'a [u8],
    b: &'a [u8],
    /// Number of words per row.
    width: usize,
    /// A set bit means that the row does not increase in this column. One row per byte of `a`, or only the last row if
    /// `rows` was false.
    rows: Vec<u64>,
}

/// A matching range: equal bytes from `a[a_start..]` and `b[b_start..]`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Match {
    /// Index of the first byte in the first string.
    pub a_start: usize,
    /// Index of the first byte in the second string.
    pub b_start: usize,
    /// Number of bytes.
    pub len: usize,
}

/// A [`Table`] that is computed row by row.
pub struct Filling<'a> {
    table: Table<'a>,
    keeps_rows: bool,
    /// The bytes of `a` that have no row yet.
    rest: &'a [u8],
    row: Vec<u64>,
    /// For each byte value in `a`: its positions in `b`.
    masks: [Option<Box<[u64]>>; 256],
}

impl<'a> Filling<'a> {
    /// With `keeps_rows`, all rows are kept, which takes |a|·|b| / 8 bytes; only [`Table::length`] works without them.
    pub fn new(a: &'a [u8], b: &'a [u8], keeps_rows: bool) -> Filling<'a> {
        let width = b.len().div_ceil(64);
        let rows = Vec::with_capacity(if keeps_rows { width * a.len() } else { 0 });
        Filling {
            table: Table { a, b, width, rows },
            keeps_rows,
            rest: a,
            row: alloc::vec![u64::MAX; width],
            masks: [const { None }; 256],
        }
    }

    /// Computes the next row; false if there is none.
    #[inline]
    pub fn add_row(&mut self) -> bool {
        let Some(&byte) = self.rest.split_off_first() else {
            return false;
        };
        let mask = self.masks[usize::from(byte)].get_or_insert_with(|| {
            let mut mask = alloc::vec![0; self.table.width].into_boxed_slice();
            for j in memchr::memchr_iter(byte, self.table.b) {
                mask[j / 64] |= 1 << (j % 64);
            }
            mask
        });
        let mut carry = false;
        for (word, mask) in self.row.iter_mut().zip(mask) {
            let common = *word & *mask;
            let (sum, first) = word.overflowing_add(common);
            let (sum, second) = sum.overflowing_add(carry.into());
            carry = first || second;
            *word = sum | (*word & !*mask);
        }
        if self.keeps_rows {
            self.table.rows.extend_from_slice(&self.row);
        }
        true
    }

    /// The table, after its last row.
    pub fn finish(mut self) -> Table<'a> {
        if !self.keeps_rows {
            self.table.rows = self.row;
        }
        self.table
    }
}

impl<'a> Table<'a> {
    /// Computes the table at once.
    #[cfg(test)]
    pub(crate) fn new(a: &'a [u8], b: &'a [u8], rows: bool) -> Table<'a> {
        let mut filling = Filling::new(a, b, rows);
        while filling.add_row() {}
        filling.finish()
    }

    /// Length of the longest common subsequence.
    pub fn length(&self) -> usize {
        let last = self.rows.len().saturating_sub(self.width);
        let grows: usize = self.rows[last..]
            .iter()
            .map(|word| word.count_zeros() as usize)
            .sum();
        // Columns beyond the end of `b` match nothing, so they never increase.
        grows
    }

    /// Whether row `i` increases in column `j`, both counted from 1.
    fn grows(&self, i: usize, j: usize) -> bool {
        self.rows[(i - 1) * self.width + (j - 1) / 64] >> ((j - 1) % 64) & 1 == 0
    }

    /// Calls `visit` with the matching ranges that Redis reports, from last to first. Needs all rows.
    pub fn matches(&self, visit: impl FnMut(Match)) {
        self.trace().flatten().for_each(visit);
    }

    /// Goes back through the table, with an item for each cell: the match that is complete there, if any.
    pub fn trace(&self) -> impl Iterator<Item = Option<Match>> {
        let (mut i, mut j) = (self.a.len(), self.b.len());
        let mut current: Option<Match> = None;
        core::iter::from_fn(move || {
            if i == 0 || j == 0 {
                return current.take().map(Some);
            }
            if self.a[i - 1] != self.b[j - 1] {
                if self.grows(i, j) {
                    i -= 1;
                } else {
                    j -= 1;
                }
                return Some(current.take());
            }
            (i, j) = (i - 1, j - 1);
            // No mismatch in between: this match continues the previous range.
            let len = current.map_or(1, |found| found.len + 1);
            current = Some(Match {
                a_start: i,
                b_start: j,
                len,
            });
            Some(None)
        })
    }

    /// The common subsequence that Redis returns. Needs all rows.
    #[cfg(test)]
    pub(crate) fn text(&self) -> Vec<u8> {
        let mut text = alloc::vec![0; self.length()];
        let mut end = text.len();
        self.matches(|found| {
            let part = &self.a[found.a_start..found.a_start + found.len];
            end -= found.len;
            text[end..end + found.len].copy_from_slice(part);
        });
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    /// The classic table, traced back like in Redis.
    fn plain(a: &[u8], b: &[u8]) -> (usize, Vec<(usize, usize)>) {
        let mut table = alloc::vec![alloc::vec![0usize; b.len() + 1]; a.len() + 1];
        for i in 1..=a.len() {
            for j in 1..=b.len() {
                table[i][j] = if a[i - 1] == b[j - 1] {
                    table[i - 1][j - 1] + 1
                } else {
                    table[i - 1][j].max(table[i][j - 1])
                };
            }
        }
        let (mut i, mut j, mut pairs) = (a.len(), b.len(), Vec::new());
        while i > 0 && j > 0 {
            if a[i - 1] == b[j - 1] {
                (i, j) = (i - 1, j - 1);
                pairs.push((i, j));
            } else if table[i - 1][j] > table[i][j - 1] {
                i -= 1;
            } else {
                j -= 1;
            }
        }
        (table[a.len()][b.len()], pairs)
    }

    #[test]
    fn the_example_of_the_documentation() {
        let table = Table::new(b"ohmytext", b"mynewtext", true);
        assert_eq!((table.length(), &table.text()[..]), (6, &b"mytext"[..]));
        let mut found = Vec::new();
        table.matches(|m| found.push((m.a_start, m.b_start, m.len)));
        assert_eq!(found, [(4, 5, 4), (2, 0, 2)]);
        assert_eq!(Table::new(b"", b"x", true).length(), 0);
        assert_eq!(Table::new(b"x", b"", false).length(), 0);
    }

    proptest! {
        #[test]
        fn results_equal_the_classic_algorithm(
            a in proptest::collection::vec(0u8..4, 0..200), b in proptest::collection::vec(0u8..4, 0..200)
        ) {
            let (length, pairs) = plain(&a, &b);
            let table = Table::new(&a, &b, true);
            prop_assert_eq!((table.length(), Table::new(&a, &b, false).length()), (length, length));
            let mut found = Vec::new();
            table.matches(|m| (0..m.len).rev().for_each(|k| found.push((m.a_start + k, m.b_start + k))));
            prop_assert_eq!(&found, &pairs);
            let text: Vec<u8> = pairs.iter().rev().map(|(i, _)| a[*i]).collect();
            prop_assert_eq!(table.text(), text);
        }
    }
}
