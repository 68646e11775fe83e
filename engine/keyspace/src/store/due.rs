//! Expired keys and hash fields, found through the expiry indexes, earliest first.

use alloc::vec::Vec;

use smallvec::SmallVec;

use super::Store;
use super::table::Place;

/// How many keys are looked up together: enough to overlap cache misses, few enough to stay in the cache.
const LOOKUPS: usize = 32;

impl Store {
    /// The earliest expiry of all keys and hash fields, in Unix milliseconds.
    pub fn next_deadline(&self) -> Option<u64> {
        self.databases
            .iter()
            .flat_map(|d| d.deadlines.first().into_iter().chain(d.field_times.first()))
            .map(|d| d.0)
            .min()
    }

    /// The place of the key for an entry of the expiry index.
    fn expiring(&self, db: usize, deadline: u64, hash: u64) -> Option<Place> {
        self.databases[db].table.find_by(hash, |entry| {
            entry.deadline() == Some(deadline) && self.hasher.hash(entry.key()) == hash
        })
    }

    /// Deletes up to `most` keys of `db` that expired before `now_ms`, and passes their names to `deleted`. Returns
    /// their number.
    pub(crate) fn delete_due(
        &mut self,
        db: usize,
        now_ms: u64,
        most: usize,
        mut deleted: impl FnMut(&[u8]),
    ) -> usize {
        let mut count = 0;
        while count < most {
            let database = &self.databases[db];
            let due = database.deadlines.iter().take_while(|d| d.0 < now_ms);
            let due = due.filter(|d| !self.hides_hash(d.1));
            let due: SmallVec<(u64, u64), LOOKUPS> = due.take(LOOKUPS.min(most - count)).collect();
            if due.is_empty() {
                break;
            }
            due.iter()
                .for_each(|&(_, hash)| database.table.prefetch_segment(hash));
            self.prefetch(due.iter().map(|&(_, hash)| (db, hash)));
            for &(deadline, hash) in &due {
                let Some(place) = self.expiring(db, deadline, hash) else {
                    unreachable!("a deadline in the index is some key's");
                };
                let entry = self.take(db, hash, place);
                deleted(entry.view().key());
                self.garbage.add_entry(entry);
            }
            count += due.len();
        }
        count
    }

    /// The key of `db` whose fields or members expired first before `now_ms`, with its place.
    pub fn due_fields(&self, db: usize, now_ms: u64) -> Option<(Vec<u8>, Place)> {
        let database = &self.databases[db];
        let mut due = database.field_times.iter().take_while(|d| d.0 < now_ms);
        let (time, hash) = due.find(|d| !self.hides_hash(d.1))?;
        let place = database.table.find_by(hash, |e| {
            e.next_time() == Some(time) && self.hasher.hash(e.key()) == hash
        })?;
        Some((database.table.entry(place).key().to_vec(), place))
    }
}

#[cfg(test)]
mod tests {
    use alloc::format;
    use alloc::string::String;
    use alloc::vec::Vec;

    use crate::store::{Deadline, Hasher, Store, Value};

    #[test]
    fn the_earliest_expired_keys_are_deleted_first_and_freed_in_steps() {
        let mut store = Store::new(2, Hasher::new((1, 2), false));
        for i in 0..1000u64 {
            let name = format!("{i:04}");
            let key = store.hasher().key(name.as_bytes());
            store.set(1, key, Value::Int(7), Deadline::At(5000 - i), 0);
        }
        let mut names = Vec::new();
        let mut delete = |store: &mut Store, now_ms, most| {
            store.delete_due(1, now_ms, most, |name| {
                names.push(String::from_utf8(name.into()).unwrap());
            })
        };
        assert_eq!(delete(&mut store, 4001, 100), 0);
        assert_eq!(delete(&mut store, 4101, 70), 70);
        assert_eq!(delete(&mut store, 4101, 70), 30);
        let expected: Vec<String> = (900..1000).rev().map(|i| format!("{i:04}")).collect();
        assert_eq!(names, expected);
        assert_eq!(
            (store.database(1).len(), store.next_deadline()),
            (900, Some(4101))
        );
        store.invariants();

        let bytes = store.bytes();
        store.flush(1);
        assert!(store.garbage_bytes() > bytes / 2);
        let mut last = store.garbage_bytes();
        while !store.free_some(100) {
            assert!(store.garbage_bytes() <= last);
            last = store.garbage_bytes();
        }
        assert_eq!(store.garbage_bytes(), 0);
    }
}
