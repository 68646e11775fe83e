//! A segment of the hash table: a run of buckets, each one cache line.
//!
//! An entry's *tag* is the 16 hash bits after those that select its segment. The tag selects the home bucket by range
//! reduction, which works for any number of buckets. If the home bucket is full, the entry goes to one of the next
//! buckets, and the overflow counts of those that it has passed tell lookups to continue.
//!
//! An entry's *fingerprint* is eight more hash bits. If the segment's depth is a multiple of eight, they directly
//! follow the tag. Each further split moves the tag by one bit, so that its new last bit is one of the fingerprint's:
//!
//! ```text
//! depth 8    | ........ | tag, 16 bits    | fingerprint |
//! depth 11   | ........... | tag, 16 bits    |            same fingerprint: its first three bits are in the tag
//! ```
//!
//! So tags and fingerprints are enough to resize and merge segments, and for seven of eight splits; keys are not read.
#![allow(unsafe_code)]

use alloc::alloc::Layout;
use alloc::vec::Vec;
use core::ptr;

use crate::value::mover::Mover;

/// Number of slots in a bucket.
pub(super) const SLOTS: usize = 7;
/// Number of buckets at which a segment splits.
pub(super) const MAX_BUCKETS: u16 = 64;
/// Maximum number of buckets: after a split, one half may temporarily need more than the old segment. With this many
/// buckets, an entry may be in any of them, so everything fits.
const MAX_BUCKETS_AFTER_SPLIT: usize = 96;
/// An entry is in one of this many buckets, starting with its home.
const PROBES: u16 = 5;
pub(super) const TAG_SHIFT: u32 = 48;
const ADDRESS: usize = (1 << TAG_SHIFT) - 1;
const BYTES: u64 = 0x0101_0101_0101_0101;

/// One cache line: fingerprints, and pointers with a tag above the address.
///
/// Invariant: a slot is null or holds the address of an entry from [`Entry::into_raw`] that the table owns. The 16 bits
/// above the address are the entry's tag at the segment's depth.
#[repr(C, align(64))]
#[derive(Clone)]
pub(super) struct Bucket {
    /// Bytes 0–6: the fingerprint of each slot. Byte 7: how many entries have passed this bucket when it was full, and
    /// are still in a later one. Once it is 255, it stays.
    meta: u64,
    pub slots: [*mut u8; SLOTS],
}

const EMPTY: Bucket = Bucket {
    meta: 0,
    slots: [ptr::null_mut(); SLOTS],
};

#[inline]
pub(super) fn with_tag(entry: *mut u8, tag: u16) -> *mut u8 {
    entry.map_addr(|a| (a & ADDRESS) | (usize::from(tag) << TAG_SHIFT))
}

#[inline]
pub(super) fn tag_of(slot: *mut u8) -> u16 {
    (slot.addr() >> TAG_SHIFT) as u16
}

#[inline]
pub(super) fn untagged(slot: *mut u8) -> *mut u8 {
    slot.map_addr(|a| a & ADDRESS)
}

/// An entry with its tag and fingerprint.
#[derive(Clone, Copy)]
pub(super) struct Slot {
    pub entry: *mut u8,
    pub fingerprint: u8,
}

/// Number of bits in a fingerprint.
const FINGERPRINT_BITS: u8 = 8;

/// The fingerprint of a hash in a segment of this depth.
#[inline]
fn fingerprint_at(hash: u64, depth: u8) -> u8 {
    let behind_tag = 16 + (depth & !(FINGERPRINT_BITS - 1));
    (hash << behind_tag >> (64 - FINGERPRINT_BITS)) as u8
}

/// Prefetches a cache line. This is only a hint: any address is allowed.
#[inline]
pub(super) fn prefetch(at: *const u8) {
    #[cfg(target_arch = "x86_64")]
    // SAFETY: a prefetch has no effect that the program can observe.
    unsafe {
        core::arch::x86_64::_mm_prefetch::<{ core::arch::x86_64::_MM_HINT_T0 }>(at.cast());
    }
    #[cfg(not(target_arch = "x86_64"))]
    let _ = at;
}

impl Bucket {
    #[inline]
    pub(crate) fn overflowed(&self) -> bool {
        self.overflows() != 0
    }

    #[inline]
    fn overflows(&self) -> u8 {
        (self.meta >> 56) as u8
    }

    #[inline]
    fn add_overflow(&mut self) {
        self.meta += u64::from(self.overflows() < u8::MAX) << 56;
    }

    #[inline]
    fn remove_overflow(&mut self) {
        self.meta -= u64::from(self.overflows() < u8::MAX) << 56;
    }

    #[inline]
    pub(crate) fn fingerprint(&self, slot: usize) -> u8 {
        (self.meta >> (slot * 8)) as u8
    }

    #[inline]
    fn put(&mut self, slot: usize, entry: *mut u8, fingerprint: u8) {
        self.slots[slot] = entry;
        self.meta = self.meta & !(0xFF << (slot * 8)) | u64::from(fingerprint) << (slot * 8);
    }

    #[inline]
    fn free_slot(&self) -> Option<usize> {
        self.slots.iter().position(|s| s.is_null())
    }

    /// The high bit of each byte whose fingerprint may equal `fingerprint`.
    #[inline]
    pub(crate) fn matches(&self, fingerprint: u8) -> u64 {
        let x = self.meta ^ (BYTES * u64::from(fingerprint));
        x.wrapping_sub(BYTES) & !x & 0x0080_8080_8080_8080
    }

    /// The high bit of each byte whose fingerprint has `bits` under `mask`, which is below 128.
    #[inline]
    pub(crate) fn matches_masked(&self, bits: u8, mask: u8) -> u64 {
        let x = (self.meta ^ (BYTES * u64::from(bits))) & (BYTES * u64::from(mask));
        !(x + BYTES * 0x7F) & 0x0080_8080_8080_8080
    }
}

/// Buckets are allocated in groups of eight cache lines. Segments of any size use groups of the same size class, so
/// they can reuse each other's freed memory.
const GROUP: usize = 8;

/// The buckets of a segment: up to twelve groups of eight, or one smaller group.
///
/// Invariant: the first `len.div_ceil(8)` pointers own blocks of [`Buckets::layout`] with `min(len, 8)` initialised
/// buckets each; `len` is 1, 2, 4, or a multiple of 8.
#[repr(C)]
pub(super) struct Buckets {
    len: u16,
    groups: [*mut Bucket; MAX_BUCKETS_AFTER_SPLIT / GROUP],
}

impl Buckets {
    /// Layout of a group in a segment of `len` buckets. Sizes are powers of two, so alignment wastes nothing.
    fn layout(len: u16) -> Layout {
        let bytes = usize::from(len).min(GROUP) * size_of::<Bucket>();
        // Invariant: 64 to 512 bytes.
        Layout::from_size_align(bytes, 64).expect("a group is small")
    }

    fn new(len: u16) -> Buckets {
        let mut buckets = Buckets {
            groups: [ptr::null_mut(); MAX_BUCKETS_AFTER_SPLIT / GROUP],
            len,
        };
        for group in 0..usize::from(len).div_ceil(GROUP) {
            buckets.add_group(group);
        }
        buckets
    }

    fn add_group(&mut self, group: usize) {
        let layout = Buckets::layout(self.len);
        // SAFETY: the layout's size is not zero.
        let block = unsafe { alloc::alloc::alloc(layout) }.cast::<Bucket>();
        if block.is_null() {
            alloc::alloc::handle_alloc_error(layout);
        }
        for i in 0..usize::from(self.len).min(GROUP) {
            // SAFETY: the block was allocated for this many buckets.
            unsafe { block.add(i).write(EMPTY) };
        }
        self.groups[group] = block;
    }

    #[inline]
    pub(crate) fn len(&self) -> usize {
        usize::from(self.len)
    }

    #[inline]
    pub(crate) fn at(&self, b: usize) -> &Bucket {
        assert!(b < self.len());
        // SAFETY: the invariant, and the bound just checked.
        unsafe { &*self.groups[b / GROUP].add(b % GROUP) }
    }

    #[inline]
    pub(crate) fn at_mut(&mut self, b: usize) -> &mut Bucket {
        assert!(b < self.len());
        // SAFETY: as above, and `&mut self`.
        unsafe { &mut *self.groups[b / GROUP].add(b % GROUP) }
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &Bucket> + Clone {
        (0..self.len()).map(|b| self.at(b))
    }

    /// Moves the group that begins with bucket `b`, if one does and the mover wants that.
    pub(crate) fn defrag(&mut self, b: usize, mover: &mut Mover<'_>) {
        let (layout, old) = (Buckets::layout(self.len), self.groups[b / GROUP]);
        if b.is_multiple_of(GROUP) && b < self.len() && mover.wants_at(old.cast(), layout.size()) {
            self.add_group(b / GROUP);
            // SAFETY: the invariant: both are groups of this layout, and nothing else points to the old one.
            unsafe {
                ptr::copy_nonoverlapping(old, self.groups[b / GROUP], self.len().min(GROUP));
                alloc::alloc::dealloc(old.cast(), layout);
            }
        }
    }

    /// The slots in use.
    fn entries(&self) -> impl Iterator<Item = Slot> + Clone {
        self.iter().flat_map(|bucket| {
            let slots = bucket.slots.iter().enumerate();
            slots
                .filter(|(_, slot)| !slot.is_null())
                .map(|(i, &entry)| Slot {
                    entry,
                    fingerprint: bucket.fingerprint(i),
                })
        })
    }
}

impl Drop for Buckets {
    fn drop(&mut self) {
        for group in self.groups.iter().take_while(|g| !g.is_null()) {
            // SAFETY: the invariant.
            unsafe { alloc::alloc::dealloc(group.cast(), Buckets::layout(self.len)) };
        }
    }
}

/// Takes two cache lines; most lookups only need the first to find their bucket.
#[repr(C, align(64))]
pub(super) struct Segment {
    /// The smallest hash that belongs to this segment.
    pub prefix: u64,
    /// Number of entries.
    pub len: u32,
    /// Number of hash bits that select this segment.
    pub depth: u8,
    pub buckets: Buckets,
}

const _: () = assert!(size_of::<Segment>() == 128);

impl Segment {
    pub(crate) fn new(depth: u8, prefix: u64, buckets: u16) -> Segment {
        Segment {
            buckets: Buckets::new(buckets),
            len: 0,
            depth,
            prefix,
        }
    }

    /// A segment with these entries in this many buckets, or in more if they do not fit.
    fn of(depth: u8, prefix: u64, buckets: u16, entries: &[Slot]) -> Segment {
        let mut segment = Segment::new(depth, prefix, buckets);
        segment.fill(entries.iter().copied());
        segment
    }

    /// Merges two sibling segments. The old ones must be discarded without freeing their entries.
    pub(crate) fn merged(low: &Segment, high: &Segment) -> Segment {
        let mut entries: Vec<Slot> = Vec::with_capacity((low.len + high.len) as usize);
        for (half, top) in [(low, 0), (high, 1 << 15)] {
            entries.extend(half.buckets.entries().map(|Slot { entry, fingerprint }| {
                let tag = tag_of(entry);
                Slot {
                    entry: with_tag(entry, top | tag >> 1),
                    // If the old depth is a multiple of eight, the new fingerprint is the old tag's last eight bits.
                    fingerprint: match half.depth % FINGERPRINT_BITS {
                        0 => tag as u8,
                        _ => fingerprint,
                    },
                }
            }));
        }
        let buckets = buckets_for(entries.len() as u32);
        Segment::of(low.depth - 1, low.prefix, buckets, &entries)
    }

    /// Splits a segment. The old one must be discarded without freeing its entries. `hash_of` computes an entry's hash,
    /// which is needed for new fingerprints if the new depth is a multiple of eight.
    pub(crate) fn split(&self, hash_of: impl Fn(*mut u8) -> u64) -> [Segment; 2] {
        let depth = self.depth + 1;
        let room = || Vec::with_capacity(self.len as usize);
        let mut halves: [Vec<Slot>; 2] = [room(), room()];
        let asks = depth.is_multiple_of(FINGERPRINT_BITS);
        if asks {
            self.buckets
                .entries()
                .for_each(|slot| prefetch(untagged(slot.entry)));
        }
        for Slot { entry, fingerprint } in self.buckets.entries() {
            let tag = tag_of(entry);
            let next = fingerprint << (self.depth % FINGERPRINT_BITS) >> (FINGERPRINT_BITS - 1);
            halves[usize::from(tag >> 15)].push(Slot {
                entry: with_tag(entry, tag << 1 | u16::from(next)),
                fingerprint: match asks {
                    true => fingerprint_at(hash_of(untagged(entry)), depth),
                    false => fingerprint,
                },
            });
        }
        let upper = self.prefix | 1 << (63 - self.depth);
        let [low, high] = &halves;
        [
            Segment::of(depth, self.prefix, MAX_BUCKETS / 2, low),
            Segment::of(depth, upper, MAX_BUCKETS / 2, high),
        ]
    }

    /// The smallest hash of the sibling segment; `None` if the segment covers all hashes.
    pub(crate) fn sibling(&self) -> Option<u64> {
        (self.depth > 0).then(|| self.prefix ^ 1 << (64 - u32::from(self.depth)))
    }

    #[inline]
    pub(crate) fn tag(&self, hash: u64) -> u16 {
        ((hash << self.depth) >> TAG_SHIFT) as u16
    }

    #[inline]
    pub(crate) fn fingerprint(&self, hash: u64) -> u8 {
        fingerprint_at(hash, self.depth)
    }

    #[inline]
    pub(crate) fn home(&self, tag: u16) -> usize {
        (usize::from(tag) * self.buckets.len()) >> 16
    }

    /// The smallest tag whose home is bucket `b`.
    pub(crate) fn first_tag(&self, b: usize) -> u32 {
        ((b << 16).div_ceil(self.buckets.len())) as u32
    }

    #[inline]
    pub(crate) fn after(&self, b: usize) -> usize {
        if b + 1 == self.buckets.len() {
            0
        } else {
            b + 1
        }
    }

    pub(crate) fn probes(&self) -> usize {
        if self.buckets.len() == MAX_BUCKETS_AFTER_SPLIT {
            return MAX_BUCKETS_AFTER_SPLIT;
        }
        usize::from(PROBES).min(self.buckets.len())
    }

    /// Inserts an entry (a pointer without tag); returns its bucket and slot, or `None` if there is no room near its
    /// home. Then the segment must be resized or split.
    #[inline]
    pub(crate) fn place(&mut self, entry: *mut u8, tag: u16, fingerprint: u8) -> Option<(u16, u8)> {
        let mut b = self.home(tag);
        for _ in 0..self.probes() {
            let bucket = self.buckets.at_mut(b);
            if let Some(slot) = bucket.free_slot() {
                bucket.put(slot, with_tag(entry, tag), fingerprint);
                self.len += 1;
                return Some((b as u16, slot as u8));
            }
            bucket.add_overflow();
            b = self.after(b);
        }
        None
    }

    /// Empties a slot of bucket `b`, without freeing its entry.
    #[inline]
    pub(crate) fn remove(&mut self, b: usize, slot: usize) {
        let mut passed = self.home(tag_of(self.buckets.at(b).slots[slot]));
        while passed != b {
            self.buckets.at_mut(passed).remove_overflow();
            passed = self.after(passed);
        }
        self.buckets.at_mut(b).put(slot, ptr::null_mut(), 0);
        self.len -= 1;
    }

    /// Checks the overflow counts.
    pub(crate) fn check_overflows(&self) {
        let mut counts = [0usize; MAX_BUCKETS_AFTER_SPLIT];
        for (b, bucket) in self.buckets.iter().enumerate() {
            for &slot in bucket.slots.iter().filter(|slot| !slot.is_null()) {
                let mut passed = self.home(tag_of(slot));
                while passed != b {
                    counts[passed] += 1;
                    passed = self.after(passed);
                }
            }
        }
        for (bucket, count) in self.buckets.iter().zip(counts) {
            let is_exact = usize::from(bucket.overflows()) == count;
            assert!(
                is_exact || bucket.overflows() == u8::MAX,
                "overflows are counted"
            );
        }
    }

    /// Redistributes the entries to another number of buckets, at least `buckets`.
    pub(crate) fn resize(&mut self, buckets: u16) {
        let old = core::mem::replace(&mut self.buckets, Buckets::new(buckets));
        self.fill(old.entries());
    }

    /// Inserts these entries into empty buckets, adding buckets if they do not fit.
    fn fill(&mut self, entries: impl Iterator<Item = Slot> + Clone) {
        while !self.try_fill(entries.clone()) {
            self.buckets = Buckets::new(next_size(self.buckets.len() as u16));
        }
    }

    /// Inserts entries into empty buckets, with the same result as repeated [`Segment::place`]. Returns false if an
    /// entry finds no room near its home.
    fn try_fill(&mut self, mut entries: impl Iterator<Item = Slot>) -> bool {
        let mut filled = [0u8; MAX_BUCKETS_AFTER_SPLIT];
        self.len = 0;
        entries.all(|slot| {
            let mut b = self.home(tag_of(slot.entry));
            let mut probes = self.probes();
            while usize::from(filled[b]) == SLOTS {
                self.buckets.at_mut(b).add_overflow();
                b = self.after(b);
                probes -= 1;
                if probes == 0 {
                    return false;
                }
            }
            let (bucket, at) = (self.buckets.at_mut(b), usize::from(filled[b]));
            bucket.slots[at] = slot.entry;
            bucket.meta |= u64::from(slot.fingerprint) << (at * 8);
            filled[b] += 1;
            self.len += 1;
            true
        })
    }

    /// Memory of the segment.
    pub(crate) fn bytes(&self) -> usize {
        size_of::<Segment>() + self.buckets.len() * size_of::<Bucket>()
    }
}

/// The suitable number of buckets for this many entries, with some reserve.
pub(super) fn buckets_for(entries: u32) -> u16 {
    next_size((entries as usize * 3 / 2 / SLOTS) as u16)
}

/// The next larger segment size above `buckets`.
pub(super) fn next_size(buckets: u16) -> u16 {
    match buckets {
        0 => 1,
        1..8 => (buckets + 1).next_power_of_two(),
        _ => (buckets + 1).next_multiple_of(GROUP as u16),
    }
}
