//! A mirror of the data that is kept from the store's notices alone, as an index would be. If it differs from the store,
//! a change has left no notice.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::cell::OnceCell;

use crate::data::keyspace::NoticeReader;
use crate::engine::Engine;
use crate::store::{Notice, Store};

/// The digest and the expiry of a key. After a notice they are unknown until the next check, so that a write to a large
/// value stays cheap.
type Content = OnceCell<([u8; 20], Option<u64>)>;

/// All keys, by database and name.
#[derive(Default)]
struct Mirror(BTreeMap<(usize, Vec<u8>), Content>);

impl Mirror {
    fn copy_database(&mut self, store: &Store, db: usize) {
        self.0.retain(|(own, _), _| *own != db);
        let mut position = Some(0);
        while let Some(at) = position {
            position = store.database(db).table().walk(at, |_, entry| {
                self.0.insert((db, entry.key().to_vec()), Content::new());
            });
        }
    }
}

impl NoticeReader for Mirror {
    fn read(&mut self, notice: Notice<'_>, store: &Store) {
        match notice {
            Notice::KeyWritten { db, key } => _ = self.0.insert((db, key.to_vec()), Content::new()),
            Notice::KeyRemoved { db, key } => _ = self.0.remove(&(db, key.to_vec())),
            Notice::DatabaseReplaced { db } => self.copy_database(store, db),
            Notice::AllReplaced => {
                (0..store.databases().len()).for_each(|db| self.copy_database(store, db));
            }
        }
    }
}

impl Engine {
    /// From now on, keeps a mirror of the data from the store's notices, which [`Engine::invariants`] compares with the store.
    pub fn keep_mirror(&mut self) {
        (self.state.keyspace).add_reader(Box::new(Mirror::default()));
    }

    pub(crate) fn check_mirror(&self) {
        let Some(Mirror(mirror)) = self.state.keyspace.reader() else {
            return;
        };
        let keys = self.dump();
        for key in &keys {
            let content = (key.digest, key.expires_ms);
            let known = mirror.get(&(key.db as usize, key.key.clone()));
            assert!(
                known.is_some_and(|known| *known.get_or_init(|| content) == content),
                "{} in database {} was written without a notice",
                key.key.escape_ascii(),
                key.db
            );
        }
        assert_eq!(
            mirror.len(),
            keys.len(),
            "a key was removed without a notice"
        );
    }
}

#[cfg(test)]
mod tests {
    use crate::testing::{engine, run};

    /// Gives a mirrored engine the store of another one, behind the back of its notices.
    fn check_with_store_after(command: &str) {
        let (mut mirrored, mut other) = (engine(), engine());
        mirrored.keep_mirror();
        run(&mut mirrored, "SET k v");
        mirrored.check_mirror();
        run(&mut other, command);
        mirrored.state.keyspace.store = other.state.keyspace.store;
        mirrored.check_mirror();
    }

    #[test]
    #[should_panic(expected = "k in database 0 was written without a notice")]
    fn a_write_without_a_notice_is_found() {
        check_with_store_after("SET k w");
    }

    #[test]
    #[should_panic(expected = "removed without a notice")]
    fn a_removal_without_a_notice_is_found() {
        check_with_store_after("PING");
    }
}
