//! What Bloom and cuckoo filters have in common: a list of sub-filters, each with its bytes.

use alloc::vec::Vec;
use core::ops::{Deref, DerefMut, Range};

use reprise_base::data_type::Mover;
use reprise_keyspace::data::allowance::Allowance;
use reprise_value::hashtable::prefetch_lines;
use reprise_value::size_class::size_class;

use crate::paged::{BYTES_MAX, PAGE, PagedBytes};

/// The most bytes that SCANDUMP replies at a time, as in Redis.
const CHUNK_MAX: usize = 16 << 20;

#[derive(Clone, Debug)]
pub(crate) struct SubFilter<S> {
    pub shape: S,
    pub bytes: PagedBytes,
}

/// The oldest is first.
#[derive(Clone, Debug, Default)]
pub(crate) struct SubFilters<S> {
    all: Vec<SubFilter<S>>,
    /// The sums of their lengths, and of their memory.
    total_bytes: usize,
    memory: usize,
}

/// Why a filter is not created, or does not grow.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Refusal {
    /// The filter would exceed a limit that all servers have.
    Limit,
    /// The filter would exceed `maxmemory`. A replica would not refuse it.
    Memory,
}

impl<S> SubFilters<S> {
    /// Adds one with `len` zeros.
    pub(crate) fn push(
        &mut self,
        shape: S,
        len: usize,
        allowance: &mut Allowance,
    ) -> Result<(), Refusal> {
        if len > BYTES_MAX - self.total_bytes {
            return Err(Refusal::Limit);
        }
        (allowance.take(PagedBytes::memory_for(len))).or(Err(Refusal::Memory))?;
        let bytes = PagedBytes::new(len);
        self.total_bytes += len;
        self.memory += bytes.memory();
        let count = self.all.len();
        (self.all).reserve_exact(Self::list_bytes(count + 1) / size_of::<SubFilter<S>>() - count);
        self.all.push(SubFilter { shape, bytes });
        Ok(())
    }

    /// Drops the newest.
    pub(crate) fn pop(&mut self) {
        if let Some(SubFilter { bytes, .. }) = self.all.pop() {
            self.total_bytes -= bytes.len();
            self.memory -= bytes.memory();
        }
    }

    fn list_bytes(count: usize) -> usize {
        size_class(count * size_of::<SubFilter<S>>())
    }

    pub(crate) fn total_bytes(&self) -> usize {
        self.total_bytes
    }

    pub(crate) fn memory(&self) -> usize {
        self.memory + Self::list_bytes(self.all.len())
    }

    /// The sub-filter in which an iterator of SCANDUMP is, and the offset there. Iterators count the bytes of all from 1.
    pub(crate) fn locate(&self, iterator: i64) -> Option<(usize, usize)> {
        let mut offset = usize::try_from(iterator).ok()?.checked_sub(1)?;
        for (index, filter) in self.all.iter().enumerate() {
            match offset.checked_sub(filter.bytes.len()) {
                Some(rest) => offset = rest,
                None => return Some((index, offset)),
            }
        }
        None
    }

    /// The sub-filter and the range of the chunk that begins at an iterator.
    pub(crate) fn chunk(&self, iterator: i64) -> Option<(usize, Range<usize>)> {
        let (index, start) = self.locate(iterator)?;
        let end = self.all[index].bytes.len().min(start + CHUNK_MAX);
        Some((index, start..end))
    }

    /// Prefetches the shapes of the newest few.
    pub(crate) fn prefetch(&self) {
        let newest = &self.all[self.all.len().saturating_sub(3)..];
        prefetch_lines(newest.as_ptr(), size_of_val(newest));
    }

    pub(crate) fn digest(&self, add: &mut dyn FnMut(&[&[u8]])) {
        for (filter, index) in self.all.iter().zip(0u32..) {
            filter.bytes.digest(&index.to_le_bytes(), add);
        }
    }

    pub(crate) fn allocations(&self) -> usize {
        self.all.len() + self.total_bytes / PAGE
    }

    pub(crate) fn free_step(&mut self, mut budget: usize) -> bool {
        while budget > 0
            && let Some(last) = self.all.last_mut()
            && last.bytes.free_step(&mut budget)
        {
            self.pop();
        }
        self.all.is_empty()
    }

    pub(crate) fn defrag(&mut self, from: usize, mover: &mut Mover<'_>) -> Option<usize> {
        const PAGES_MAX: usize = BYTES_MAX / PAGE;
        let index = from / PAGES_MAX;
        let next = (self.all.get_mut(index)?.bytes).defrag(from % PAGES_MAX, mover);
        Some(index * PAGES_MAX + next.unwrap_or(PAGES_MAX))
    }

    pub(crate) fn invariants(&self) {
        let all = || self.all.iter().map(|filter| &filter.bytes);
        all().for_each(PagedBytes::invariants);
        assert_eq!(self.total_bytes, all().map(PagedBytes::len).sum());
        assert_eq!(self.memory, all().map(PagedBytes::memory).sum());
        assert!(!self.all.is_empty() && self.total_bytes <= BYTES_MAX);
    }
}

impl<S> Deref for SubFilters<S> {
    type Target = [SubFilter<S>];

    #[inline]
    fn deref(&self) -> &[SubFilter<S>] {
        &self.all
    }
}

impl<S> DerefMut for SubFilters<S> {
    #[inline]
    fn deref_mut(&mut self) -> &mut [SubFilter<S>] {
        &mut self.all
    }
}
