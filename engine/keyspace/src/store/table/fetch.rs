//! The prefetch of a batch of lookups. Each step of a lookup depends on the previous one, so all lookups advance
//! together: buckets, entries, values.
#![allow(unsafe_code)]

use core::ptr;

use smallvec::SmallVec;

use super::segment::{Bucket, Segment, prefetch, tag_of, untagged};
use super::{Hints, Located, Place, Table};
use crate::store::{EntryRef, Object, ValueRef};
use crate::value::hashtable::prefetch_lines;

/// This many bytes of an entry are prefetched before its size is known. Key and value often extend beyond the first line.
const ENTRY_BYTES: usize = 128;

/// Most bytes of a long string that are prefetched. The processor follows a longer copy by itself.
const TEXT_BYTES: usize = 512;

type Batch<T> = SmallVec<T, 32>;

/// Prefetches what several lookups will read. Call it before the first lookup, with the segments already prefetched
/// ([`Table::prefetch_segment`]).
#[inline]
pub(in crate::store) fn fetch<'a>(
    lookups: impl Iterator<Item = (&'a Table, Located)>,
    hints: &Hints,
) {
    let (mut probes, mut entries) = (Batch::new(), Batch::new());
    for (table, located) in lookups {
        let probe = table.probe(located);
        probe.prefetch_bucket();
        probes.push(probe);
    }
    // Entries that do not fit their home bucket are usually in the next one.
    let (probes, mut further) = (probes.as_mut_slice(), 0);
    for at in 0..probes.len() {
        if probes[at].prefetch_entry(hints, &mut entries) {
            probes[further] = probes[at].next();
            probes[further].prefetch_bucket();
            further += 1;
        }
    }
    for probe in &probes[..further] {
        if probe.prefetch_entry(hints, &mut entries) {
            probe.next().prefetch_bucket();
        }
    }
    // With a single one there is nothing to overlap.
    if entries.len() > 1 {
        fetch_values(&entries);
    }
}

/// Prefetches what is left of the values of prefetched entries.
fn fetch_values(entries: &[EntryRef<'_>]) {
    // The blocks of these point to further ones.
    let mut indirect: Batch<&Object> = Batch::new();
    for entry in entries {
        match entry
            .resident()
            .unwrap_or_else(|cold| ValueRef::Inline(cold.stored()))
        {
            ValueRef::Int(_) => {}
            ValueRef::Inline(bytes) => {
                let bytes = &bytes[..bytes.len().min(TEXT_BYTES)];
                let last = bytes.as_ptr_range().end.wrapping_sub(1);
                let mut line = entry.address().wrapping_add(ENTRY_BYTES);
                while line.addr() / 64 <= last.addr() / 64 {
                    prefetch(line);
                    line = line.wrapping_add(64);
                }
            }
            ValueRef::Object(object) => {
                object.prefetch();
                if let Object::Str(_) | Object::Module(_) = object {
                    indirect.push(object);
                }
            }
        }
    }
    for object in indirect {
        match object {
            Object::Str(text) => prefetch_lines(text.as_ptr(), text.len().min(TEXT_BYTES)),
            Object::Module(value) => value.prefetch(),
            _ => {}
        }
    }
}

impl Table {
    /// Begins the search for a hash, at its home bucket.
    #[inline(always)]
    fn probe(&self, located: Located) -> Probe<'_> {
        let (hash, index) = (located.hash, located.segment);
        let segment = &self.segments[index];
        let tag = segment.tag(hash);
        let b = segment.home(tag);
        Probe {
            segment,
            bucket: segment.buckets.at(b),
            hash,
            index: index as u32,
            b: b as u16,
            tag,
            fingerprint: segment.fingerprint(hash),
        }
    }
}

/// A search that has come to a bucket.
#[derive(Clone, Copy)]
struct Probe<'a> {
    segment: &'a Segment,
    bucket: &'a Bucket,
    hash: u64,
    /// The segment's index, and the bucket's in it.
    index: u32,
    b: u16,
    tag: u16,
    fingerprint: u8,
}

impl<'a> Probe<'a> {
    /// This search, continued in the next bucket.
    #[inline(always)]
    fn next(self) -> Self {
        let b = self.segment.after(usize::from(self.b));
        Probe {
            bucket: self.segment.buckets.at(b),
            b: b as u16,
            ..self
        }
    }

    #[inline(always)]
    fn prefetch_bucket(&self) {
        prefetch(ptr::from_ref(self.bucket).cast());
    }

    /// Prefetches the entry from the bucket, which should already be cached. True if the search must continue instead.
    #[inline(always)]
    fn prefetch_entry(&self, hints: &Hints, entries: &mut Batch<EntryRef<'a>>) -> bool {
        let mut matches = self.bucket.matches(self.fingerprint);
        while matches != 0 {
            let at = (matches.trailing_zeros() / 8) as u8;
            let slot = self.bucket.slots[usize::from(at)];
            if tag_of(slot) == self.tag && !slot.is_null() {
                let place = Place {
                    segment: self.index,
                    bucket: self.b,
                    slot: at,
                };
                hints.set(self.hash, place);
                prefetch(untagged(slot));
                prefetch(untagged(slot).wrapping_add(64));
                // SAFETY: the slot is not null, so it is a live entry of the table, which is borrowed.
                entries.push(unsafe { EntryRef::from_raw(untagged(slot)) });
                return false;
            }
            matches &= matches - 1;
        }
        self.bucket.overflowed()
    }
}
