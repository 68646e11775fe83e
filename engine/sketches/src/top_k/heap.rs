//! The `k` items with the largest counts: a binary heap, the least first, in reference-counted pages.
//!
//! It always has `k` entries, which are vacant at first. They move exactly as in Redis, since that decides which of two
//! items with the same count is expelled, and which is listed first.

use alloc::rc::Rc;
use alloc::vec::Vec;
use core::iter::repeat_n;
use core::mem;

use reprise_base::data_type::Mover;
use reprise_value::ordered_map::OrderedMap;
use reprise_value::size_class::size_class;

use crate::paged::COUNTS_BYTES;

/// Entries of a page.
const PAGE: usize = 170;

/// A heap of more entries has an index. Up to here it is faster to look at them all than to keep one up to date.
const SCANNED_MAX: usize = 2048;

#[derive(Clone, Debug, Default)]
pub(crate) struct Entry {
    pub fingerprint: u32,
    pub count: u32,
    /// `None` if it is empty.
    item: Option<Rc<[u8]>>,
}

impl Entry {
    pub(crate) fn new(item: &[u8], fingerprint: u32, count: u32) -> Entry {
        Entry {
            fingerprint,
            count,
            item: (!item.is_empty()).then(|| item.into()),
        }
    }

    pub(crate) fn item(&self) -> &[u8] {
        self.item.as_deref().unwrap_or_default()
    }

    /// (The fingerprint of the empty item is not 0.)
    pub(crate) fn is_vacant(&self) -> bool {
        self.item.is_none() && self.fingerprint == 0
    }

    fn memory(&self) -> usize {
        (self.item.as_ref()).map_or(0, |item| size_class(COUNTS_BYTES + item.len()))
    }
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Heap {
    pages: Vec<Rc<[Entry]>>,
    len: usize,
    /// How many entries have an item, and the memory of those.
    items: usize,
    item_bytes: usize,
    /// Above [`SCANNED_MAX`]: the fingerprint and the place of each entry that is not vacant.
    index: OrderedMap<(u32, u32), ()>,
}

impl Heap {
    pub(crate) fn new(len: usize) -> Heap {
        let vacant = |len| repeat_n(Entry::default(), len).collect::<Rc<[Entry]>>();
        let mut pages = Vec::with_capacity(len.div_ceil(PAGE));
        if len >= PAGE {
            // The full pages share one allocation until they are written.
            pages.extend(repeat_n(vacant(PAGE), len / PAGE));
        }
        pages.extend((!len.is_multiple_of(PAGE)).then(|| vacant(len % PAGE)));
        Heap {
            pages,
            len,
            ..Heap::default()
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.len
    }

    pub(crate) fn at(&self, index: usize) -> &Entry {
        &self.pages[index / PAGE][index % PAGE]
    }

    fn at_mut(&mut self, index: usize) -> &mut Entry {
        &mut Rc::make_mut(&mut self.pages[index / PAGE])[index % PAGE]
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &Entry> {
        self.pages.iter().flat_map(|page| page.iter())
    }

    /// The count that an item needs to enter.
    pub(crate) fn least(&self) -> u32 {
        self.at(0).count
    }

    pub(crate) fn find(&self, item: &[u8], fingerprint: u32) -> Option<usize> {
        let is_it = |entry: &Entry| entry.fingerprint == fingerprint && entry.item() == item;
        if self.len > SCANNED_MAX {
            let alike = (self.index.iter_from(&(fingerprint, 0)))
                .map_while(|(it, ())| (it.0 == fingerprint).then_some(it.1 as usize));
            return alike.filter(|index| is_it(self.at(*index))).last();
        }
        let mut pages = self.pages.iter().enumerate().rev();
        pages.find_map(|(number, page)| Some(number * PAGE + page.iter().rposition(is_it)?))
    }

    /// Returns the entry that was there. Nothing else moves.
    pub(crate) fn replace(&mut self, index: usize, new: Entry) -> Entry {
        self.items += usize::from(new.item.is_some());
        self.item_bytes += new.memory();
        let old = self.exchange(index, new);
        self.items -= usize::from(old.item.is_some());
        self.item_bytes -= old.memory();
        old
    }

    /// Like `replace`, for an entry that moves within the heap.
    fn exchange(&mut self, index: usize, new: Entry) -> Entry {
        let is_indexed = self.len > SCANNED_MAX;
        let key =
            |it: &Entry| (is_indexed && !it.is_vacant()).then_some((it.fingerprint, index as u32));
        let new_key = key(&new);
        let old = mem::replace(self.at_mut(index), new);
        if let Some(key) = key(&old) {
            self.index.remove(&key);
        }
        if let Some(key) = new_key {
            self.index.insert(key, ());
        }
        old
    }

    /// Gives an item its new count, if that is large enough; returns the entry that has to leave for it.
    pub(crate) fn offer(&mut self, item: &[u8], fingerprint: u32, count: u32) -> Option<Entry> {
        if count < self.least() {
            return None;
        }
        if let Some(index) = self.find(item, fingerprint) {
            self.at_mut(index).count = count;
            self.sink(index);
            return None;
        }
        let old = self.replace(0, Entry::new(item, fingerprint, count));
        self.sink(0);
        (!old.is_vacant()).then_some(old)
    }

    /// The left one, if they are equal.
    fn lesser_child(&self, index: usize) -> Option<usize> {
        (2 * index + 1..self.len.min(2 * index + 3)).min_by_key(|child| self.at(*child).count)
    }

    /// Moves an entry below all smaller ones. Its first move is also below an equal one.
    fn sink(&mut self, start: usize) {
        let (count, mut index, mut sinking) = (self.at(start).count, start, None);
        while let Some(child) = self.lesser_child(index)
            && (self.at(child).count < count || self.at(child).count == count && index == start)
        {
            let rising = self.exchange(child, Entry::default());
            sinking.get_or_insert(self.exchange(index, rising));
            index = child;
        }
        if let Some(sinking) = sinking {
            self.exchange(index, sinking);
        }
    }

    /// As if no page were shared any more.
    pub(crate) fn memory(&self) -> usize {
        let page = |len: usize| match len {
            0 => 0,
            _ => size_class(COUNTS_BYTES + len * size_of::<Entry>()),
        };
        let list = size_class(self.pages.len() * size_of::<Rc<[Entry]>>());
        let pages = self.len / PAGE * page(PAGE) + page(self.len % PAGE);
        list + pages + self.item_bytes + self.index.len() * size_of::<(u32, u32)>() * 3 / 2
    }

    pub(crate) fn allocations(&self) -> usize {
        self.pages.len() + self.items
    }

    /// Frees about `budget` items; returns whether nothing is left.
    pub(crate) fn free_step(&mut self, budget: usize) -> bool {
        let left = self.pages.len().saturating_sub(budget.div_ceil(PAGE));
        self.pages.truncate(left);
        left == 0 && self.index.free_step(budget)
    }

    /// Moves the items of a few entries from this one on; returns the next. A page moves with its first entry.
    pub(crate) fn defrag(&mut self, from: usize, mover: &mut Mover<'_>) -> usize {
        const AT_ONCE: usize = 10;
        let (page, start) = (&mut self.pages[from / PAGE], from % PAGE);
        if start == 0 && Rc::get_mut(page).is_some() && mover.wants(&page[..]) {
            *page = Rc::from(&page[..]);
        }
        let left = page.len() - start;
        let Some(entries) = Rc::get_mut(page) else {
            return from + left;
        };
        let items = entries[start..].iter_mut().take(AT_ONCE);
        (items.filter_map(|entry| entry.item.as_mut())).for_each(|item| mover.move_slice(item));
        from + left.min(AT_ONCE)
    }

    /// The order is not among them: a count that has decayed stays in its place.
    pub(crate) fn invariants(&self) {
        assert!(self.len > 0 && self.iter().count() == self.len);
        let listed =
            (self.iter().zip(0..)).filter(|(it, _)| self.len > SCANNED_MAX && !it.is_vacant());
        let keys = listed.map(|(it, index)| {
            self.index
                .get(&(it.fingerprint, index))
                .expect("it is indexed")
        });
        assert_eq!(keys.count(), self.index.len());
        assert_eq!(self.items, self.iter().flat_map(|it| &it.item).count());
        assert_eq!(self.item_bytes, self.iter().map(Entry::memory).sum());
    }
}
