//! Divides keys by their hashes into shares, which a plan works through one after the other.
//!
//! A key needs far more memory while it is planned than its name has. The number of keys is not known in advance, so the first
//! share begins with all of them, and is halved whenever it has grown too large. Each share reads the recording again.

use reprise_record::past::{Error, Key, Past};
use std::collections::BTreeMap;
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// A share that needs more than this is halved, down to one in `USUAL_PARTS` of all keys. Further only if memory is short.
const USUAL_BYTES: u64 = 16 << 20;
const USUAL_PARTS: u64 = 32;

/// No share is smaller than all keys divided by this: a plan that needs more of them is better refused.
const PARTS_MAX: u64 = 1024;

fn hash(key: Key<'_>) -> u64 {
    xxh3_64_with_seed(key.name, key.db as u64)
}

/// The keys whose hashes are in a range.
pub(crate) struct Share {
    first: u64,
    last: u64,
    /// What the share's keys need so far, and the most that they may.
    bytes: u64,
    bytes_max: u64,
}

impl Share {
    pub(crate) fn first(past: &Past) -> Share {
        Share {
            first: 0,
            last: u64::MAX,
            bytes: 0,
            bytes_max: past.spare_bytes() / 2,
        }
    }

    pub(crate) fn has(&self, key: Key<'_>) -> bool {
        (self.first..=self.last).contains(&hash(key))
    }

    /// Counts a key that needs `bytes` bytes. True if the share was halved: the caller drops the keys that it no longer has.
    pub(crate) fn add(&mut self, bytes: usize) -> bool {
        self.bytes += bytes as u64;
        let width = self.last - self.first;
        let is_too_large = self.bytes > USUAL_BYTES && width > u64::MAX / USUAL_PARTS
            || self.bytes > self.bytes_max && width > u64::MAX / PARTS_MAX;
        if is_too_large {
            (self.last, self.bytes) = (self.first + width / 2, self.bytes / 2);
        }
        is_too_large
    }

    pub(crate) fn next(self) -> Option<Share> {
        let first = self.last.checked_add(1)?;
        Some(Share {
            first,
            last: first.saturating_add(self.last - self.first),
            bytes: 0,
            ..self
        })
    }
}

/// The keys of the shares that are done, each in the memory of its name and four bytes.
#[derive(Default)]
pub(crate) struct KeySet {
    /// By the first hash of their share, and by their database.
    shares: BTreeMap<u64, BTreeMap<usize, Names>>,
}

/// Names in order, one after the other, and where each is.
#[derive(Default)]
struct Names {
    bytes: Vec<u8>,
    ends: Vec<u32>,
}

impl KeySet {
    /// Adds all keys of a share, which are in order.
    pub(crate) fn add<'a>(
        &mut self,
        share: &Share,
        keys: impl Iterator<Item = Key<'a>>,
    ) -> Result<(), Error> {
        let databases = self.shares.entry(share.first).or_default();
        for key in keys {
            let Names { bytes, ends } = databases.entry(key.db).or_default();
            bytes.extend_from_slice(key.name);
            ends.push(bytes.len().try_into().map_err(|_| Error::OutOfMemory)?);
        }
        for Names { bytes, ends } in databases.values_mut() {
            bytes.shrink_to_fit();
            ends.shrink_to_fit();
        }
        Ok(())
    }

    pub(crate) fn has(&self, key: Key<'_>) -> bool {
        let share = self.shares.range(..=hash(key)).next_back();
        let names = share.and_then(|(_, databases)| databases.get(&key.db));
        names.is_some_and(|Names { bytes, ends }| {
            let name_of = |end: &u32| {
                let at = ends.element_offset(end).expect("it is one of them");
                let start = at.checked_sub(1).map_or(0, |before| ends[before]);
                &bytes[start as usize..*end as usize]
            };
            ends.binary_search_by_key(&key.name, name_of).is_ok()
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_set_has_exactly_the_keys_of_its_shares() {
        let names = Vec::from_iter((0..200).map(|len| vec![b'k'; len]));
        let key = |db: usize, len: usize| Key {
            db,
            name: &names[len],
        };
        let all = || (0..3).flat_map(|db| (0..200).map(move |len| (db, len)));
        let is_added = |(db, len): &(usize, usize)| (db + len) % 3 == 0;
        let (mut set, mut next) = (
            KeySet::default(),
            Some(Share {
                first: 0,
                last: u64::MAX / 4,
                bytes: 0,
                bytes_max: 0,
            }),
        );
        while let Some(share) = next {
            let added = all().filter(is_added).map(|(db, len)| key(db, len));
            set.add(&share, added.filter(|key| share.has(*key)))
                .unwrap();
            next = share.next();
        }
        assert!(all().all(|it| set.has(key(it.0, it.1)) == is_added(&it)));
    }
}
