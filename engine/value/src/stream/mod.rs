//! The stream type: entries ordered by id, and consumer groups.
//!
//! Entries are in `block`s of Redis's format, and these in an [ordered map](crate::ordered_map) by the id of their first entry. Groups,
//! consumers and pending entries are in such maps, too. All data is in shared chunks, so clones are cheap, and writes
//! copy only what they change.

pub(crate) mod block;
pub(crate) mod entries;
pub mod group;
pub(crate) mod id;
pub mod idempotency;

#[cfg(test)]
mod tests;

pub use block::{Block, Item};
pub use entries::{Entries, Keep, Limits, Trim};
pub use group::{Consumer, Group, Groups, NEVER, Name, Pending, UNKNOWN};
pub use id::{IdText, StreamId};
pub use idempotency::{Idempotency, MessageKey};

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::ops::RangeInclusive;

/// What happens to an entry to which consumer groups still refer, when it is to be deleted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum References {
    /// `KEEPREF`: it is deleted, and remains pending.
    #[default]
    Keep,
    /// `DELREF`: it is deleted, and no longer pending.
    Delete,
    /// `ACKED`: it is not deleted.
    Respect,
}

/// What trimming with [`References::Respect`] has done to a block.
pub struct TrimmedBlock {
    /// The block's number of entries before trimming.
    pub had: u64,
    /// The entries that were removed.
    pub ids: Vec<StreamId>,
    /// The next block.
    pub next: StreamId,
}

/// What trimming removed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Trimmed {
    /// Number of entries.
    pub count: u64,
    /// The ids of the removed entries, except with [`References::Keep`].
    pub ids: Vec<StreamId>,
}

/// A stream.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Stream {
    /// The entries.
    pub entries: Entries,
    /// The consumer groups.
    pub groups: Groups,
    /// Which messages producers have added; `None` if this was never used.
    pub idempotency: Option<Box<Idempotency>>,
}

impl Stream {
    /// An empty stream.
    pub fn new() -> Stream {
        Stream::default()
    }

    /// Always false: keys with empty streams are not deleted.
    pub fn is_empty(&self) -> bool {
        false
    }

    /// Calls `change` with the entries and a group.
    pub fn with_group<R>(
        &mut self,
        name: &[u8],
        change: impl FnOnce(&Entries, &mut Group) -> R,
    ) -> Option<R> {
        let Stream {
            entries, groups, ..
        } = self;
        groups.edit(name, |group| change(entries, group))
    }

    /// Which groups have each of these entries pending.
    pub fn holders(&self, ids: &[StreamId]) -> BTreeMap<StreamId, Vec<Name>> {
        let mut ids = ids.to_vec();
        ids.sort_unstable();
        ids.dedup();
        let mut holders: BTreeMap<StreamId, Vec<Name>> = BTreeMap::new();
        for (name, group) in self.groups.iter() {
            for id in pending_among(group, &ids, true) {
                holders.entry(id).or_default().push(name.clone());
            }
        }
        holders
    }

    /// Removes pending entries from all groups; returns what each group had.
    pub fn forget(&mut self, ids: &[StreamId]) -> Vec<(Name, Vec<StreamId>)> {
        let (mut all, is_sorted) = (Vec::new(), ids.is_sorted());
        for (name, group) in self.groups.iter() {
            let had = pending_among(group, ids, is_sorted);
            if !had.is_empty() {
                all.push((name.clone(), had));
            }
        }
        for (name, had) in &all {
            self.groups.edit(name, |group| {
                had.iter().for_each(|id| drop(group.acknowledge(*id)));
            });
        }
        all
    }

    /// The last ID that all groups have read. They need each entry after it.
    pub fn read_by_all(&self) -> StreamId {
        self.groups
            .iter()
            .map(|(_, group)| group.last_id)
            .min()
            .unwrap_or(StreamId::MAX)
    }

    /// An estimate of whether trimming looks at more than `most` entries, which takes a lookup for each of their blocks.
    pub fn looks_at_more_than(&self, trim: &Trim, references: References, most: usize) -> bool {
        let respects = references == References::Respect;
        let last = if respects {
            self.read_by_all()
        } else {
            StreamId::MAX
        };
        let (mut seen, mut removed) = (0, 0);
        for (&base, block) in self.entries.blocks().take_while(|(base, _)| **base <= last) {
            let goes = match trim.keep {
                Keep::Newest(kept) => self.entries.len() - removed - block.live() >= kept,
                Keep::From(first) => base < first,
            };
            if seen > most as u64 || !goes || trim.limit > 0 && removed >= trim.limit {
                break;
            }
            seen += block.live();
            if !(respects && self.groups.iter().any(|(_, group)| group.needs(base))) {
                removed += block.live();
            }
        }
        seen > most as u64
    }

    /// Trims with [`References::Respect`], from the first block or another one on.
    pub fn trim_acknowledged(&mut self, trim: &Trim, from: Option<StreamId>) -> Trimmed {
        let ids = self.trim_unneeded(trim, from.unwrap_or(StreamId::MIN)..=self.read_by_all());
        let count = ids.len() as u64;
        Trimmed { count, ids }
    }

    /// A part of [`Stream::trim_acknowledged`] after `removed` entries are gone: one block, unless trimming may end in it.
    pub fn trim_acknowledged_block(
        &mut self,
        trim: &Trim,
        at: Option<StreamId>,
        removed: u64,
    ) -> Option<TrimmedBlock> {
        let first = self.entries.blocks().next().map(|(base, _)| *base);
        let base = at.or(first).filter(|base| *base <= self.read_by_all())?;
        let (had, next) = self.entries.trims_beyond(trim, base, removed)?;
        let ids = self.trim_unneeded(trim, base..=base);
        Some(TrimmedBlock { had, ids, next })
    }

    fn trim_unneeded(&mut self, trim: &Trim, blocks: RangeInclusive<StreamId>) -> Vec<StreamId> {
        let read_by_all = self.read_by_all();
        let groups = self.groups.iter().map(|(_, group)| group.pending());
        let pending: Vec<_> = groups.filter(|pending| !pending.is_empty()).collect();
        let needed = |id| id > read_by_all || pending.iter().any(|ids| ids.get(&id).is_some());
        self.entries.trim_blocks_unless(trim, blocks, needed)
    }

    /// Removes the oldest entries.
    pub fn trim(&mut self, trim: &Trim, references: References) -> Trimmed {
        match references {
            References::Respect if !self.groups.is_empty() => self.trim_acknowledged(trim, None),
            References::Delete if !self.groups.is_empty() => {
                // (The clone shares the entries, which are removed from the start.)
                let before = self.entries.clone();
                let count = self.entries.trim(trim);
                let removed = before
                    .iter()
                    .take(usize::try_from(count).unwrap_or(usize::MAX));
                let ids = removed.map(|item| item.id).collect();
                Trimmed { count, ids }
            }
            _ => Trimmed {
                count: self.entries.trim(trim),
                ids: Vec::new(),
            },
        }
    }

    /// Approximate heap memory.
    pub fn memory_bytes(&self) -> usize {
        let idempotency = self.idempotency.as_ref().map_or(0, |i| i.memory_bytes());
        self.entries.memory_bytes() + self.groups.memory_bytes() + idempotency
    }

    /// Removes all entries and frees about `budget` chunks, those of groups last; returns whether everything is freed.
    pub fn free_step(&mut self, budget: usize) -> bool {
        let idempotency = self.idempotency.as_mut();
        self.entries.free_step(budget)
            && self.groups.free_step(budget)
            && idempotency.is_none_or(|idempotency| idempotency.free_step(budget))
    }

    /// Checks the consistency; O(n).
    pub fn invariants(&self) {
        self.entries.invariants();
        self.groups.invariants();
        self.idempotency.iter().for_each(|i| i.invariants());
    }
}

/// The `ids` that are pending in a group. If they are sorted, it takes the time of the shorter list.
fn pending_among(group: &Group, ids: &[StreamId], is_sorted: bool) -> Vec<StreamId> {
    let pending = group.pending();
    if is_sorted && pending.len() < ids.len() {
        let all = pending.iter().map(|(id, _)| *id);
        return all.filter(|id| ids.binary_search(id).is_ok()).collect();
    }
    let all = ids.iter().copied();
    all.filter(|id| pending.get(id).is_some()).collect()
}
