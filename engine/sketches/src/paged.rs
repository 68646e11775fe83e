//! The bytes of a filter or a table of counters: a fixed number of them, all zero at first.
//!
//! Long ones are in reference-counted pages, which are listed in reference-counted tables. So a clone costs one count
//! for each megabyte, and a write to it copies one table and one page. A page exists only while it is not all zero, so
//! creating even gigabytes takes no time. They are all [accounted](PagedBytes::memory) from the start, though: hashes
//! spread items evenly, and a few writes bring every page into being.

mod codec;

use alloc::boxed::Box;
use alloc::rc::Rc;
use core::fmt;
use core::iter::repeat_n;
use core::ops::Range;

use reprise_base::data_type::Mover;
use reprise_value::copy_on_write::make_mut;
use reprise_value::size_class::size_class;

pub(crate) use codec::{BytesLoader, BytesSaver};

/// Bytes of a page.
pub(crate) const PAGE: usize = 4096;

/// The most bytes of one sketch.
pub(crate) const BYTES_MAX: usize = 16 << 30;

/// What the counts of an `Rc` add to its allocation.
pub(crate) const COUNTS_BYTES: usize = 16;

/// Pages of a table.
const TABLE: usize = 256;

/// Up to this many bytes are in one piece.
const SHORT_MAX: usize = 32 << 10;

static ZEROS: [u8; PAGE] = [0; PAGE];

#[derive(Clone, Default)]
pub(crate) struct PagedBytes {
    len: usize,
    storage: Storage,
}

#[derive(Clone)]
enum Storage {
    /// Absent until the first write.
    Short(Option<Rc<[u8]>>),
    Long(Tables),
}

#[derive(Clone)]
struct Tables {
    tables: Box<[Option<Rc<Table>>]>,
    /// How many pages exist.
    pages: usize,
}

#[derive(Clone)]
struct Table([Option<Rc<Page>>; TABLE]);

/// The bytes are apart from the counts, which every write checks. At the start of aligned pages, all counts would
/// compete for the same few lines of the cache.
#[derive(Clone)]
struct Page(Box<[u8; PAGE]>);

impl PagedBytes {
    pub(crate) fn new(len: usize) -> PagedBytes {
        let storage = match len {
            ..=SHORT_MAX => Storage::Short(None),
            _ => Storage::Long(Tables {
                tables: repeat_n(None, len.div_ceil(PAGE * TABLE)).collect(),
                pages: 0,
            }),
        };
        PagedBytes { len, storage }
    }

    pub(crate) fn len(&self) -> usize {
        self.len
    }

    /// The memory that `bytes` bytes take when all their pages exist.
    pub(crate) fn memory_for(len: usize) -> usize {
        if len <= SHORT_MAX {
            return size_class(COUNTS_BYTES + len);
        }
        let tables = len.div_ceil(PAGE * TABLE);
        len.div_ceil(PAGE) * (PAGE + COUNTS_BYTES + size_of::<Page>())
            + tables * size_class(COUNTS_BYTES + size_of::<Table>())
            + size_class(tables * size_of::<usize>())
    }

    pub(crate) fn memory(&self) -> usize {
        PagedBytes::memory_for(self.len)
    }

    /// The page with this number; `None` stands for zeros. The last one may be short.
    #[inline]
    pub(crate) fn page(&self, number: usize) -> Option<&[u8]> {
        let (start, len) = (number * PAGE, PAGE.min(self.len - number * PAGE));
        match &self.storage {
            Storage::Short(bytes) => Some(&bytes.as_ref()?[start..start + len]),
            Storage::Long(tables) => Some(&tables.page(number)?[..len]),
        }
    }

    /// The bytes at `at`, which is a multiple of `N`, a power of two.
    #[inline]
    pub(crate) fn read<const N: usize>(&self, at: usize) -> [u8; N] {
        let bytes = self.page(at / PAGE).unwrap_or(&ZEROS);
        *(bytes[at % PAGE..].first_chunk()).expect("aligned bytes are in one page")
    }

    /// A range, in pieces of at most a page.
    #[inline]
    pub(crate) fn pieces(&self, range: Range<usize>) -> impl Iterator<Item = &[u8]> {
        split(range).map(|(number, part)| &self.page(number).unwrap_or(&ZEROS)[part])
    }

    #[inline]
    pub(crate) fn write(&mut self, at: usize, mut bytes: &[u8]) {
        let range = at..at + bytes.len();
        assert!(range.end <= self.len);
        match &mut self.storage {
            Storage::Short(all) => own(all, self.len)[range].copy_from_slice(bytes),
            Storage::Long(tables) => {
                for (number, part) in split(range) {
                    let piece;
                    (piece, bytes) = bytes.split_at(part.len());
                    tables.write(number, part, piece);
                }
            }
        }
    }

    /// Whether all these bits are set. The lowest bit of a byte is its first.
    #[inline(always)]
    pub(crate) fn has_bits(&self, bits: impl Iterator<Item = usize>) -> bool {
        match &self.storage {
            Storage::Short(None) => false,
            Storage::Short(Some(bytes)) => are_set(bits, |at| bytes[at]),
            Storage::Long(tables) => are_set(bits, |at| {
                tables.page(at / PAGE).map_or(0, |page| page[at % PAGE])
            }),
        }
    }

    /// Sets bits; returns whether one of them was clear.
    #[inline(always)]
    pub(crate) fn set_bits(&mut self, bits: impl Iterator<Item = usize>) -> bool {
        let mut new = 0;
        let mut set = |byte: &mut u8, bit: usize| {
            new |= !*byte & 1 << (bit % 8);
            *byte |= 1 << (bit % 8);
        };
        match &mut self.storage {
            Storage::Short(all) => {
                let bytes = own(all, self.len);
                bits.for_each(|bit| set(&mut bytes[bit / 8], bit));
            }
            Storage::Long(tables) => {
                bits.for_each(|bit| set(&mut tables.page_mut(bit / 8 / PAGE)[bit / 8 % PAGE], bit));
            }
        }
        new != 0
    }

    /// Gives DEBUG DIGEST the pages that are not all zero, each with `label` and its number.
    pub(crate) fn digest(&self, label: &[u8], add: &mut dyn FnMut(&[&[u8]])) {
        for number in 0..self.len.div_ceil(PAGE) {
            if let Some(page) = self.page(number).filter(|page| !is_zero(page)) {
                add(&[label, &(number as u64).to_le_bytes(), page]);
            }
        }
    }

    pub(crate) fn allocations(&self) -> usize {
        match &self.storage {
            Storage::Short(bytes) => usize::from(bytes.is_some()),
            Storage::Long(tables) => tables.pages,
        }
    }

    /// Frees about `budget` pages, and takes them off the budget; returns whether none is left.
    pub(crate) fn free_step(&mut self, budget: &mut usize) -> bool {
        let Storage::Long(Tables { tables, pages }) = &mut self.storage else {
            *budget = budget.saturating_sub(1);
            return true;
        };
        for slot in tables {
            let Some(table) = slot else {
                continue;
            };
            for page in Rc::get_mut(table).into_iter().flat_map(|own| &mut own.0) {
                if *budget == 0 {
                    return false;
                }
                *budget -= usize::from(page.take().is_some());
            }
            *slot = None;
        }
        *pages = 0;
        true
    }

    /// Moves a few pages from this one on; returns the next. Its number is below [`BYTES_MAX`] / [`PAGE`].
    pub(crate) fn defrag(&mut self, from: usize, mover: &mut Mover<'_>) -> Option<usize> {
        const AT_ONCE: usize = 4;
        let tables = match &mut self.storage {
            Storage::Short(bytes) => {
                mover.move_slice(bytes.as_mut()?);
                return None;
            }
            Storage::Long(Tables { tables, .. }) => tables,
        };
        let table = tables.get_mut(from / TABLE)?.as_mut().and_then(Rc::get_mut);
        let next = match table {
            None => (from / TABLE + 1) * TABLE,
            Some(Table(pages)) => {
                for page in pages[from % TABLE..].iter_mut().take(AT_ONCE).flatten() {
                    if Rc::get_mut(page).is_some() && mover.wants(&*page.0) {
                        *page = Rc::new(Page::clone(page));
                    }
                }
                from + AT_ONCE
            }
        };
        (next * PAGE < self.len).then_some(next)
    }

    pub(crate) fn invariants(&self) {
        assert!(self.len <= BYTES_MAX);
        match &self.storage {
            Storage::Short(bytes) => assert!(bytes.as_ref().is_none_or(|it| it.len() == self.len)),
            Storage::Long(Tables { tables, pages }) => {
                let all = || tables.iter().flatten().flat_map(|it| it.0.iter().flatten());
                assert_eq!(all().count(), *pages);
                assert!(!all().any(|page| is_zero(&*page.0)));
            }
        }
    }
}

impl Tables {
    #[inline(always)]
    fn page(&self, number: usize) -> Option<&[u8; PAGE]> {
        let table = self.tables[number / TABLE].as_ref()?;
        Some(&table.0[number % TABLE].as_ref()?.0)
    }

    /// A page that nobody shares. The caller must leave something in it.
    #[inline(always)]
    fn page_mut(&mut self, number: usize) -> &mut [u8; PAGE] {
        let table = self.tables[number / TABLE].get_or_insert_with(new_table);
        let page = make_mut(table).0[number % TABLE].get_or_insert_with(|| {
            self.pages += 1;
            new_page()
        });
        &mut make_mut(page).0
    }

    #[inline]
    fn write(&mut self, number: usize, part: Range<usize>, bytes: &[u8]) {
        let clears = is_zero(bytes);
        if clears && self.page(number).is_none() {
            return;
        }
        let page = self.page_mut(number);
        page[part].copy_from_slice(bytes);
        if clears
            && is_zero(page)
            && let Some(table) = &mut self.tables[number / TABLE]
        {
            make_mut(table).0[number % TABLE] = None;
            self.pages -= 1;
        }
    }
}

#[cold]
fn new_table() -> Rc<Table> {
    Rc::new(Table([const { None }; TABLE]))
}

#[cold]
fn new_page() -> Rc<Page> {
    Rc::new(Page(Box::new(ZEROS)))
}

#[inline]
fn own(bytes: &mut Option<Rc<[u8]>>, len: usize) -> &mut [u8] {
    Rc::make_mut(bytes.get_or_insert_with(|| repeat_n(0, len).collect()))
}

/// For at most a page.
#[inline]
fn is_zero(bytes: &[u8]) -> bool {
    *bytes == ZEROS[..bytes.len()]
}

/// The pages of a range, each with its part of it.
#[inline]
fn split(range: Range<usize>) -> impl Iterator<Item = (usize, Range<usize>)> {
    (range.start / PAGE..range.end.div_ceil(PAGE)).map(move |number| {
        let start = number * PAGE;
        let part = range.start.saturating_sub(start)..PAGE.min(range.end - start);
        (number, part)
    })
}

#[inline(always)]
fn are_set(mut bits: impl Iterator<Item = usize>, byte: impl Fn(usize) -> u8) -> bool {
    // Half the bits of a full filter are set, so a branch after each would be mispredicted most of the time.
    const TOGETHER: usize = 3;
    let is_set = |bit: usize| byte(bit / 8) >> (bit % 8) & 1 == 1;
    let mut first = true;
    for _ in 0..TOGETHER {
        first &= bits.next().is_none_or(is_set);
    }
    first && bits.all(is_set)
}

impl Default for Storage {
    fn default() -> Storage {
        Storage::Short(None)
    }
}

impl fmt::Debug for PagedBytes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} bytes", self.len)
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec;
    use alloc::vec::Vec;

    use reprise_base::random::Random;

    use super::*;

    fn content(bytes: &PagedBytes) -> Vec<u8> {
        Vec::from_iter(bytes.pieces(0..bytes.len())).concat()
    }

    #[test]
    fn writes_change_the_bytes_as_in_a_vector_and_no_clone() {
        let random = &mut Random::new([1; 32], "test");
        for len in [1, PAGE + 1, SHORT_MAX, SHORT_MAX + 1, PAGE * TABLE + 70_000] {
            let (mut bytes, mut model) = (PagedBytes::new(len), vec![0; len]);
            let mut clones = Vec::new();
            for round in 0..200 {
                let at = len - 1 - random.below(len.min(90_000) as u64) as usize;
                let most = [1, 3 * PAGE][round % 2].min(len - at);
                let new = vec![random.below(2) as u8; random.below(most as u64 + 1) as usize];
                bytes.write(at, &new);
                model[at..at + new.len()].copy_from_slice(&new);
                assert_eq!(bytes.read(at), [model[at]]);
                if round % 50 == 0 {
                    clones.push((bytes.clone(), model.clone()));
                }
            }
            for (bytes, model) in clones.iter().chain([&(bytes, model)]) {
                bytes.invariants();
                assert!(content(bytes) == *model, "{len}");
            }
        }
    }

    #[test]
    fn a_write_to_a_clone_copies_one_page() {
        let mut bytes = PagedBytes::new(3 * PAGE * TABLE);
        bytes.write(0, &vec![1; bytes.len()]);
        let clone = bytes.clone();
        assert!(bytes.set_bits([8 * 300 * PAGE + 1].into_iter()));
        let is_copied =
            |n: &usize| !core::ptr::eq(bytes.page(*n).unwrap(), clone.page(*n).unwrap());
        assert_eq!(Vec::from_iter((0..3 * TABLE).filter(is_copied)), [300]);
    }

    #[test]
    fn only_pages_with_content_exist() {
        let mut bytes = PagedBytes::new(BYTES_MAX);
        bytes.write(BYTES_MAX - PAGE - 1, &[1, 0]);
        assert_eq!(bytes.allocations(), 1);
        bytes.write(BYTES_MAX - PAGE - 1, &[0]);
        assert_eq!(bytes.allocations(), 0);
        assert!((BYTES_MAX..BYTES_MAX + BYTES_MAX / 100).contains(&bytes.memory()));
    }
}
