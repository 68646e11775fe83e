//! With `min-replicas-to-ack`: the keys whose last change may still be taken back. Reads of other keys need not wait.
//!
//! Keys are kept as hashes, and without their database. That can only make too many reads wait.

use alloc::collections::{BTreeMap, VecDeque};

use crate::data::keyspace::NoticeReader;
use crate::store::{Notice, Store};

/// With more changes than this, all keys count as changed. They take up to 12 MB.
const CHANGES_MAX: usize = 1 << 18;

/// Most changes are acknowledged before any read asks. This many wait for that before they are indexed.
const UNINDEXED_MAX: usize = 1024;

/// The keys whose changes replicas have not acknowledged yet. Changes are numbered in their order.
#[derive(Debug, Default)]
pub(crate) struct UnacknowledgedKeys {
    /// The key of each change from the number `first` on.
    hashes: VecDeque<u64>,
    first: u64,
    /// The last change of each key, among those before the number `indexed`.
    index: BTreeMap<u64, u64>,
    indexed: u64,
    /// Offsets of the journal, each with the number of changes that it includes.
    batches: VecDeque<(u64, u64)>,
    /// The offset of the last batch that was forgotten; `None` while any key may have changed.
    forgotten: Option<u64>,
}

impl NoticeReader for UnacknowledgedKeys {
    fn read(&mut self, notice: Notice<'_>, store: &Store) {
        match notice {
            Notice::KeyWritten { key, .. } | Notice::KeyRemoved { key, .. } => {
                self.add(store.hasher().hash(key));
            }
            Notice::DatabaseReplaced { .. } | Notice::AllReplaced => self.add_all(),
        }
    }
}

impl UnacknowledgedKeys {
    /// The number of the next change.
    fn next(&self) -> u64 {
        self.first + self.hashes.len() as u64
    }

    fn add(&mut self, hash: u64) {
        if self.hashes.len() == CHANGES_MAX {
            return self.add_all();
        }
        self.hashes.push_back(hash);
        if self.next() - self.indexed > UNINDEXED_MAX as u64 {
            self.update_index();
        }
    }

    fn add_all(&mut self) {
        *self = UnacknowledgedKeys::default();
    }

    fn update_index(&mut self) {
        let unindexed = self.hashes.range((self.indexed - self.first) as usize..);
        self.index.extend(unindexed.copied().zip(self.indexed..));
        self.indexed = self.next();
    }

    /// All changes so far are in the journal up to this offset.
    pub(crate) fn on_journalled(&mut self, offset: u64) {
        let last = self.batches.back().map(|(_, end)| *end);
        if last.or(self.forgotten.map(|_| self.first)) != Some(self.next()) {
            self.batches.push_back((offset, self.next()));
        }
    }

    /// Replies may show the journal up to this offset.
    pub(crate) fn on_acknowledged(&mut self, acknowledged: u64) {
        while let Some(&(offset, end)) = self.batches.front()
            && offset <= acknowledged
        {
            let hashes = self.hashes.drain(..(end - self.first) as usize);
            for (hash, number) in hashes.zip(self.first..self.indexed) {
                if self.index.get(&hash) == Some(&number) {
                    self.index.remove(&hash);
                }
            }
            (self.first, self.indexed) = (end, self.indexed.max(end));
            self.forgotten = Some(offset);
            self.batches.pop_front();
        }
        if self.hashes.is_empty() {
            self.hashes.shrink_to(UNINDEXED_MAX);
        }
    }

    /// Whether a key may have a change beyond this offset. (A primary that stands again begins at 0.)
    pub(crate) fn contains(&mut self, hash: u64, acknowledged: u64) -> bool {
        self.update_index();
        self.forgotten.is_none_or(|offset| offset > acknowledged) || self.index.contains_key(&hash)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::random::Random;
    use alloc::vec::Vec;

    #[test]
    fn a_key_is_contained_from_its_change_until_that_is_acknowledged() {
        let random = &mut Random::new([3; 32], "test");
        let mut keys = UnacknowledgedKeys::default();
        // Each change has an offset of its own, and `None` is one of all keys.
        let mut changes: Vec<Option<u64>> = [None].into();
        let (mut ends, mut acknowledged) = (Vec::from([0]), 0);
        for _ in 0..20_000 {
            let key = random.word() % 16;
            match random.word() % 200 {
                0 => {
                    keys.add_all();
                    changes.push(None);
                }
                1..80 => {
                    keys.add(key);
                    changes.push(Some(key));
                }
                80..120 => {
                    keys.on_journalled(changes.len() as u64);
                    ends.push(changes.len());
                }
                120..140 => {
                    ends.drain(..random.word() as usize % ends.len());
                    acknowledged = ends[0];
                    keys.on_acknowledged(acknowledged as u64);
                }
                _ => {
                    let mut open = changes[acknowledged..].iter();
                    let expected = open.any(|change| change.is_none_or(|hash| hash == key));
                    assert_eq!(keys.contains(key, acknowledged as u64), expected);
                }
            }
        }
    }

    #[test]
    fn too_many_changes_count_as_one_of_all_keys() {
        let mut keys = UnacknowledgedKeys::default();
        keys.on_journalled(1);
        keys.on_acknowledged(1);
        (0..CHANGES_MAX).for_each(|_| keys.add(7));
        assert!(!keys.contains(8, 1));
        keys.add(9);
        assert!(keys.contains(8, 1) && keys.hashes.is_empty());
        keys.on_journalled(2);
        keys.on_acknowledged(2);
        assert!(!keys.contains(9, 2));
    }
}
