//! The entries of a stream: a tree of blocks, and counters.

use crate::copy_on_write::make_mut;
use alloc::rc::Rc;
use core::ops::RangeInclusive;

use super::block::{Block, Item, Items};
use super::group::{Group, UNKNOWN};
use super::id::StreamId;
use crate::listpack::SAFE_BYTES;
use crate::ordered_map::{Iter, OrderedMap};

/// Maximum size of a block.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// Bytes (`stream-node-max-bytes`); 0: only the format's own limit.
    pub max_bytes: u64,
    /// Entries, including deleted ones (`stream-node-max-entries`); 0: no limit.
    pub max_entries: u64,
}

/// Which entries remain after trimming (XTRIM).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Keep {
    /// `MAXLEN`: at most this many of the newest.
    Newest(u64),
    /// `MINID`: those with at least this id.
    From(StreamId),
}

/// The IDs of the entries of a block that are not deleted.
fn live_ids(base: StreamId, block: &Block) -> impl Iterator<Item = StreamId> {
    block
        .items(base)
        .filter(|item| !item.is_deleted())
        .map(|item| item.id)
}

/// Options for trimming.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Trim {
    /// Which entries remain.
    pub keep: Keep,
    /// Only remove whole blocks (`~`).
    pub approximate: bool,
    /// Maximum number of entries to remove (`LIMIT`); 0: no limit.
    pub limit: u64,
}

/// The entries of a stream.
#[derive(Clone, Debug, Default)]
pub struct Entries {
    blocks: OrderedMap<StreamId, Rc<Block>>,
    /// Memory of the blocks.
    block_bytes: usize,
    length: u64,
    /// Id of the first entry; `0-0` if there are none.
    pub first_id: StreamId,
    /// The greatest id ever added, or set by XSETID.
    pub last_id: StreamId,
    /// The greatest id deleted by XDEL.
    pub max_deleted_id: StreamId,
    /// Number of entries ever added, or set by XSETID.
    pub entries_added: u64,
}

impl PartialEq for Entries {
    fn eq(&self, other: &Self) -> bool {
        let counters = |e: &Entries| {
            let ids = (e.first_id, e.last_id, e.max_deleted_id);
            (e.length, e.entries_added, ids)
        };
        // Blocks may differ in unused capacity.
        counters(self) == counters(other) && self.blocks == other.blocks
    }
}

impl Eq for Entries {}

impl Entries {
    /// Number of entries.
    pub fn len(&self) -> u64 {
        self.length
    }

    /// Whether there are no entries.
    pub fn is_empty(&self) -> bool {
        self.length == 0
    }

    /// Approximate heap memory.
    pub fn memory_bytes(&self) -> usize {
        self.blocks.memory_bytes() + self.block_bytes
    }

    /// Number of blocks.
    pub fn block_count(&self) -> usize {
        self.blocks.len()
    }

    /// The blocks and their ids.
    pub fn blocks(&self) -> Iter<'_, StreamId, Rc<Block>> {
        self.blocks.iter()
    }

    /// The blocks with greater ids than this one.
    pub fn blocks_after(&self, id: &StreamId) -> Iter<'_, StreamId, Rc<Block>> {
        self.blocks.iter_after(id)
    }

    /// Appends an entry. Its id must be greater than [`Entries::last_id`].
    pub fn append(&mut self, id: StreamId, pairs: &[&[u8]], limits: &Limits) {
        let bytes: usize = pairs.iter().map(|text| text.len()).sum();
        let max_bytes = match usize::try_from(limits.max_bytes) {
            Ok(max) if (1..=SAFE_BYTES).contains(&max) => max,
            _ => SAFE_BYTES,
        };
        let mut appended = false;
        if let Some((&base, block)) = self.blocks.last_mut() {
            let before = block.memory_bytes();
            let full = block.bytes().len().saturating_add(bytes) >= max_bytes
                || (limits.max_entries > 0 && block.total() >= limits.max_entries);
            if !full {
                let block = make_mut(block);
                block.append(base, id, pairs);
                self.block_bytes = self.block_bytes + block.memory_bytes() - before;
                appended = true;
            }
        }
        if !appended {
            let mut block = Block::new(pairs);
            block.append(id, id, pairs);
            self.block_bytes += block.memory_bytes();
            // Only possible if XSETID decreased the last id. The old block's entries are replaced.
            if let Some(old) = self.blocks.insert(id, Rc::new(block)) {
                self.block_bytes -= old.memory_bytes();
                self.length -= old.live();
            }
        }
        self.length += 1;
        self.entries_added = self.entries_added.wrapping_add(1);
        self.last_id = id;
        if self.length == 1 {
            self.first_id = id;
        }
    }

    /// Adds a block from a snapshot; returns false if its id exists.
    pub fn insert_block(&mut self, id: StreamId, block: Block) -> bool {
        if self.blocks.get(&id).is_some() {
            return false;
        }
        self.length += block.live();
        self.block_bytes += block.memory_bytes();
        self.blocks.insert(id, Rc::new(block));
        true
    }

    /// The entries from `start` to `end`, inclusive, in order.
    pub fn range(&self, start: StreamId, end: StreamId) -> Range<'_> {
        // Most readers follow the end of a stream.
        let last = self.blocks.last().filter(|(base, _)| **base <= start);
        let (blocks, items) = match last {
            Some((&base, block)) => {
                let mut items = block.items(base);
                if start.distance(self.last_id) < start.distance(base) {
                    items.skip_below_from_end(start);
                } else {
                    items.skip_below(start);
                }
                (None, Some(items))
            }
            None => {
                let first = self
                    .blocks
                    .floor(&start)
                    .map_or(StreamId::MIN, |(id, _)| *id);
                (Some(self.blocks.iter_from(&first)), None)
            }
        };
        Range {
            blocks,
            items,
            start,
            end,
            tombstones: false,
        }
    }

    /// The entries from `end` down to `start`, inclusive.
    pub fn range_back(&self, start: StreamId, end: StreamId) -> RangeBack<'_> {
        RangeBack {
            blocks: &self.blocks,
            current: None,
            start,
            end,
        }
    }

    /// All entries in order.
    pub fn iter(&self) -> Range<'_> {
        self.range(StreamId::MIN, StreamId::MAX)
    }

    /// The entry with this id.
    pub fn get(&self, id: StreamId) -> Option<Item<'_>> {
        self.range(id, id).next()
    }

    /// The id of the last existing entry.
    pub fn last_valid_id(&self) -> Option<StreamId> {
        let mut all = self.range_back(StreamId::MIN, StreamId::MAX);
        all.next().map(|item| item.id)
    }

    /// The id of the first entry, even if it was deleted: used when trimming by id is propagated.
    pub fn first_id_ever(&self) -> StreamId {
        let mut all = self.iter();
        all.tombstones = true;
        all.next().map_or(StreamId::MAX, |item| item.id)
    }

    fn find_first_id(&mut self) {
        self.first_id = match self.length {
            0 => StreamId::MIN,
            _ => self.iter().next().map_or(StreamId::MAX, |item| item.id),
        };
    }

    /// Deletes entries; returns how many of the ids existed.
    pub fn delete(&mut self, ids: &[StreamId]) -> u64 {
        let (mut deleted, mut first) = (0, false);
        for &id in ids {
            // Do not copy a shared block without matching entries.
            if self.get(id).is_none() || !self.delete_one(id) {
                continue;
            }
            deleted += 1;
            first |= id == self.first_id;
            self.max_deleted_id = self.max_deleted_id.max(id);
        }
        if first || (deleted > 0 && self.length == 0) {
            self.find_first_id();
        }
        deleted
    }

    fn delete_one(&mut self, id: StreamId) -> bool {
        let mut from = self.blocks.floor(&id).map(|(base, _)| *base);
        while let Some(base) = from {
            let Some(block) = self.blocks.get_mut(&base) else {
                return false;
            };
            if block.live() == 1 && block.items(base).any(|i| i.id == id && !i.is_deleted()) {
                self.length -= 1;
                self.remove_block(base);
                return true;
            }
            let before = block.memory_bytes();
            let mut found = false;
            let block = make_mut(block);
            block.delete(base, |item| {
                let hit = item.id == id && !item.is_deleted();
                let go_on = !found;
                found |= hit;
                go_on.then_some(hit)
            });
            self.block_bytes = self.block_bytes + block.memory_bytes() - before;
            if found {
                self.length -= 1;
                return true;
            }
            // If XSETID decreased the last id, a later block may contain the entry.
            from = self.blocks.iter_after(&base).next().map(|(base, _)| *base);
        }
        false
    }

    fn remove_block(&mut self, id: StreamId) {
        if let Some(block) = self.blocks.remove(&id) {
            self.block_bytes -= block.memory_bytes();
        }
    }

    /// Removes the oldest entries; returns their number.
    pub fn trim(&mut self, trim: &Trim) -> u64 {
        let mut deleted = 0u64;
        while let Some((base, block)) = self.blocks.first().map(|(id, block)| (*id, block)) {
            let live = block.live();
            let Some(whole) = self.trims_whole(base, block, trim.keep) else {
                break;
            };
            if trim.limit > 0 && deleted + live > trim.limit {
                break;
            }
            if whole {
                self.remove_block(base);
                self.length -= live;
                deleted += live;
                continue;
            }
            if !trim.approximate {
                deleted += self.trim_block(base, trim.keep);
            }
            break;
        }
        if deleted > 0 || self.length == 0 {
            self.find_first_id();
        }
        deleted
    }

    /// The number of entries in the blocks that begin after an ID, counted until there are more than `most`.
    pub fn count_after(&self, id: StreamId, most: usize) -> usize {
        let mut count = 0;
        for (_, block) in self.blocks_after(&id) {
            count += block.live() as usize;
            if count > most {
                break;
            }
        }
        count
    }

    /// Whether trimming removes more than `blocks` blocks. Takes time in proportion to those that it does remove.
    pub fn trims_more_than(&self, trim: &Trim, blocks: usize) -> bool {
        let mut length = self.length;
        let goes = |(base, block): &(&StreamId, &Rc<Block>)| {
            length -= block.live();
            (trim.limit == 0 || self.length - length <= trim.limit)
                && match trim.keep {
                    Keep::Newest(most) => length >= most,
                    Keep::From(first) => **base < first,
                }
        };
        self.blocks.len() > blocks && self.blocks.iter().take_while(goes).nth(blocks).is_some()
    }

    /// A part of trimming, after `removed` entries are gone: removes the first block if all of it goes, and returns whether
    /// it does. Leaves a rest of the limit, and the last block, to which an entry may be added before the trimming ends.
    pub fn trim_first_block(&mut self, trim: &Trim, removed: u64) -> bool {
        let limit = self.blocks.first().map_or(0, |(_, block)| block.live());
        let (keep, approximate) = (trim.keep, true);
        limit > 0
            && self.blocks.len() > 1
            && (trim.limit == 0 || removed + limit < trim.limit)
            && self.trim(&Trim {
                keep,
                approximate,
                limit,
            }) > 0
    }

    /// Whether trimming removes all of a block; `None` if the stream is short enough.
    fn trims_whole(&self, base: StreamId, block: &Block, keep: Keep) -> Option<bool> {
        match keep {
            Keep::Newest(most) if self.length <= most => None,
            Keep::Newest(most) => Some(self.length - block.live() >= most),
            Keep::From(first) => {
                let last = block.items(base).next_back();
                Some(last.is_some_and(|last| last.id < first))
            }
        }
    }

    /// Like [`Entries::trim`] in the blocks with these IDs, but keeps entries for which `needed` is true, and removes
    /// later ones instead. Returns the ids of the removed entries.
    pub(super) fn trim_blocks_unless(
        &mut self,
        trim: &Trim,
        bases: RangeInclusive<StreamId>,
        needed: impl Fn(StreamId) -> bool,
    ) -> alloc::vec::Vec<StreamId> {
        let mut deleted = alloc::vec::Vec::new();
        let mut next = self
            .blocks
            .first()
            .map(|(base, _)| *base.max(bases.start()));
        while let Some(base) = next.filter(|base| bases.contains(base))
            && let Some(block) = self.blocks.get(&base)
        {
            let Some(whole) = self.trims_whole(base, block, trim.keep) else {
                break;
            };
            let limited = trim.limit > 0 && deleted.len() as u64 + block.live() > trim.limit;
            if limited || (!whole && trim.approximate) {
                break;
            }
            let (excess, end) = match trim.keep {
                Keep::Newest(most) => (self.length.saturating_sub(most), None),
                Keep::From(first) => (u64::MAX, Some(first)),
            };
            let ids: alloc::vec::Vec<StreamId> = live_ids(base, block)
                .take_while(|id| end.is_none_or(|end| *id < end))
                .filter(|id| !needed(*id))
                .take(usize::try_from(excess).unwrap_or(usize::MAX))
                .collect();
            next = self.blocks.iter_after(&base).next().map(|(base, _)| *base);
            if !ids.is_empty() && ids.len() as u64 == block.live() {
                self.length -= block.live();
                self.remove_block(base);
            } else {
                ids.iter().for_each(|id| _ = self.delete_one(*id));
            }
            deleted.extend(ids);
            if !whole {
                break;
            }
        }
        if !deleted.is_empty() {
            self.find_first_id();
        }
        deleted
    }

    /// The IDs of the entries in the first block.
    pub fn ids_of_first_block(&self) -> impl Iterator<Item = StreamId> {
        self.blocks
            .first()
            .into_iter()
            .flat_map(|(base, block)| live_ids(*base, block))
    }

    /// The number of entries of a block and the ID of the next, if trimming, after `removed` entries, goes beyond it.
    pub(super) fn trims_beyond(
        &self,
        trim: &Trim,
        base: StreamId,
        removed: u64,
    ) -> Option<(u64, StreamId)> {
        let (block, (next, _)) = (
            self.blocks.get(&base)?,
            self.blocks.iter_after(&base).next()?,
        );
        let is_allowed = trim.limit == 0 || removed + block.live() < trim.limit;
        (is_allowed && self.trims_whole(base, block, trim.keep)?).then_some((block.live(), *next))
    }

    /// Deletes the oldest entries of the first block, which remains with the others.
    fn trim_block(&mut self, base: StreamId, keep: Keep) -> u64 {
        let mut excess = match keep {
            Keep::Newest(most) => self.length.saturating_sub(most),
            Keep::From(_) => 0,
        };
        let wanted = match keep {
            Keep::Newest(_) => excess > 0,
            Keep::From(id) => self.iter().next().is_some_and(|first| first.id < id),
        };
        let Some(block) = self.blocks.get_mut(&base).filter(|_| wanted) else {
            return 0;
        };
        let before = block.memory_bytes();
        let block = make_mut(block);
        let deleted = block.delete(base, |item| match keep {
            Keep::From(id) => (item.id < id).then_some(true),
            Keep::Newest(_) if excess == 0 => None,
            Keep::Newest(_) => {
                excess -= u64::from(!item.is_deleted());
                Some(true)
            }
        });
        self.block_bytes = self.block_bytes + block.memory_bytes() - before;
        self.length -= deleted;
        deleted
    }

    /// Whether XDEL may have deleted an entry with an id of at least `start`.
    fn has_tombstones_from(&self, start: StreamId) -> bool {
        !self.is_empty() && !self.max_deleted_id.is_zero() && start <= self.max_deleted_id
    }

    /// Whether XDEL deleted only entries before the first one that exists.
    fn is_whole(&self) -> bool {
        self.max_deleted_id.is_zero() || self.max_deleted_id < self.first_id
    }

    /// The number of entries ever added up to this id, or [`UNKNOWN`].
    pub fn entries_up_to(&self, id: StreamId) -> i64 {
        let added = self.entries_added as i64;
        if added == 0 || (self.is_empty() && id <= self.last_id) {
            return added;
        }
        if !id.is_zero() && id < self.max_deleted_id {
            return UNKNOWN;
        }
        if id == self.last_id {
            return added;
        }
        if id > self.last_id || !self.is_whole() {
            return UNKNOWN;
        }
        let before_first = added.wrapping_sub(self.length as i64);
        match id.cmp(&self.first_id) {
            core::cmp::Ordering::Less => before_first,
            core::cmp::Ordering::Equal => before_first.wrapping_add(1),
            core::cmp::Ordering::Greater => UNKNOWN,
        }
    }

    /// Whether a group's entries-read counter is exact, because no entries after its position were deleted or trimmed.
    fn has_exact_counter(&self, group: &Group) -> bool {
        group.entries_read != UNKNOWN
            && group.last_id >= self.first_id
            && !self.has_tombstones_from(group.last_id)
    }

    /// The number of entries that a group has not read yet (`lag`); `None` if unknown.
    pub fn lag(&self, group: &Group) -> Option<i64> {
        let added = self.entries_added as i64;
        if added == 0 || self.is_empty() {
            return Some(0);
        }
        if group.last_id < self.first_id && self.max_deleted_id < self.first_id {
            return Some(self.length as i64);
        }
        let known = self.has_exact_counter(group);
        let read = if known {
            group.entries_read
        } else {
            self.entries_up_to(group.last_id)
        };
        (known || read != UNKNOWN).then(|| added.wrapping_sub(read))
    }

    /// Called when a group reads an entry: moves the group's position if the entry is after it. Returns whether it
    /// moved.
    pub fn advance(&self, group: &mut Group, id: StreamId) -> bool {
        if id <= group.last_id {
            return false;
        }
        if self.has_exact_counter(group) {
            group.entries_read = group.entries_read.wrapping_add(1);
        } else if self.entries_added > 0 {
            group.entries_read = self.entries_up_to(id);
        }
        group.last_id = id;
        true
    }

    /// The number of nodes in Redis's radix tree for these blocks (XINFO). Exact up to some thousands of blocks,
    /// extrapolated beyond.
    pub fn radix_nodes(&self) -> usize {
        const MOST: usize = 2048;
        fn count(keys: &[[u8; 16]], depth: usize) -> usize {
            let [first, .., last] = keys else {
                return 1 + usize::from(depth < 16);
            };
            let common = first.iter().zip(last).take_while(|(a, b)| a == b).count();
            let groups = keys.chunk_by(|a, b| a[common] == b[common]);
            1 + usize::from(common > depth) + groups.map(|g| count(g, common + 1)).sum::<usize>()
        }
        let keys: alloc::vec::Vec<_> = self.blocks().take(MOST).map(|b| b.0.to_bytes()).collect();
        match self.blocks.len() {
            0 => 1,
            len if len <= MOST => count(&keys, 0),
            len => (count(&keys, 0) as u128 * len as u128 / MOST as u128) as usize,
        }
    }

    /// Removes all entries and frees about `budget` blocks; returns whether everything is freed.
    pub(crate) fn free_step(&mut self, budget: usize) -> bool {
        (self.length, self.block_bytes) = (0, 0);
        // A leaf of the tree contains up to 32 blocks.
        self.blocks.free_step(budget / 16)
    }

    /// Checks the consistency; O(n).
    pub fn invariants(&self) {
        self.blocks.invariants();
        let (mut live, mut bytes) = (0, 0);
        for (base, block) in self.blocks() {
            assert_eq!(
                Block::from_bytes(block.bytes().to_vec()).as_ref(),
                Ok(&**block)
            );
            assert!(block.items(*base).eq_by_id(block.items(*base).rev()));
            live += block.live();
            bytes += block.memory_bytes();
        }
        assert_eq!((live, bytes), (self.length, self.block_bytes));
    }
}

impl<'a> Items<'a> {
    /// Whether the other iterator returns the same entries in reverse order.
    fn eq_by_id(self, back: impl Iterator<Item = Item<'a>>) -> bool {
        let mut back: alloc::vec::Vec<_> = back.map(|item| item.id).collect();
        back.reverse();
        self.map(|item| item.id).eq(back)
    }
}

/// Iterates over a range of entries.
#[derive(Clone, Debug)]
pub struct Range<'a> {
    /// The blocks after that of `items`; `None` if it is known to be the last.
    blocks: Option<Iter<'a, StreamId, Rc<Block>>>,
    items: Option<Items<'a>>,
    start: StreamId,
    end: StreamId,
    tombstones: bool,
}

impl<'a> Iterator for Range<'a> {
    type Item = Item<'a>;

    fn next(&mut self) -> Option<Item<'a>> {
        loop {
            if let Some(items) = &mut self.items {
                for item in items {
                    if item.id >= self.start && (self.tombstones || !item.is_deleted()) {
                        return (item.id <= self.end).then_some(item);
                    }
                }
            }
            let (&base, block) = self.blocks.as_mut()?.next()?;
            let items = self.items.insert(block.items(base));
            if base < self.start {
                items.skip_below(self.start);
            }
        }
    }
}

/// Iterates over a range of entries in reverse.
#[derive(Clone, Debug)]
pub struct RangeBack<'a> {
    blocks: &'a OrderedMap<StreamId, Rc<Block>>,
    /// The id of the block that is being read, and its entries.
    current: Option<(StreamId, Items<'a>)>,
    start: StreamId,
    end: StreamId,
}

impl<'a> Iterator for RangeBack<'a> {
    type Item = Item<'a>;

    fn next(&mut self) -> Option<Item<'a>> {
        loop {
            let (&base, block) = match &mut self.current {
                None => self.blocks.floor(&self.end)?,
                Some((base, items)) => {
                    let wanted = |item: &Item<'_>| item.id <= self.end && !item.is_deleted();
                    if let Some(item) = items.rfind(wanted) {
                        return (item.id >= self.start).then_some(item);
                    }
                    self.blocks.below(base)?
                }
            };
            self.current = Some((base, block.items(base)));
        }
    }
}
