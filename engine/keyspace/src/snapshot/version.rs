//! The version of the format that a snapshot gets.

use crate::rdb::{self, Origin};
use crate::store::Store;

/// The oldest version that can hold the data. Hashes with expiring fields get the format of `reader`.
pub fn oldest(store: &Store, reader: Origin) -> u32 {
    let mut version = rdb::VERSION;
    for database in store.databases().iter().filter(|it| !it.is_empty()) {
        if database.timed_hashes() > 0 {
            version = version.max(reader.version_with_times());
        }
        if database.timed_sets() > 0 {
            version = version.max(rdb::VERSION_WITH_TIMED_SETS);
        }
        if database.blessed() > 0 {
            version = version.max(rdb::VERSION_WITH_BLESSING);
        }
        let present = database.footprints_by_type();
        version = (store.modules().iter().flat_map(|module| module.types))
            .filter(|kind| present.iter().any(|(name, _)| *name == kind.info.name))
            .fold(version, |version, kind| version.max(kind.info.version()));
    }
    version
}
