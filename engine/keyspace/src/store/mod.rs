//! Databases: the hash table, entries, expiry, eviction, memory accounting.

mod compression;
mod cursor;
mod database;
mod databases;
mod defrag;
mod due;
mod entry;
mod expiry;
mod garbage;
mod indexes;
mod item;
mod key;
mod listing;
mod notices;
mod old_objects;
mod old_values;
mod operations;
mod sizes;
mod slots;
mod snapshot;
mod table;
mod types;
mod usage;

pub use compression::{CompressedTotals, CompressionCounts, CompressionReport};
pub use cursor::Cursor;
pub use database::{DEADLINE_BYTES, Database};
pub use defrag::Pass;
pub use entry::RegisteredCollection;
pub(crate) use entry::WHOLE_INLINE_MAX;
pub use entry::{
    Collection, Entry, EntryRef, INLINE_MAX, Object, OwnedValue, Parts, Value, ValueRef,
};
pub use indexes::{Index, NewIndex};
pub use item::ItemMeta;
pub use key::{Hasher, Key};
pub(crate) use listing::{Extent, ListingId, Page};
pub use notices::{Notice, Signal};
pub(crate) use old_objects::OldObjects;
pub(crate) use old_values::{KeyPattern, OldValues, PatternValue};
pub use operations::{Deadline, Store};
pub use sizes::Sizes;
pub use slots::{SLOT_SHIFT, SlotBits, SlotSize};
pub use snapshot::{DatabaseSize, SnapshotItem, SnapshotValue};
pub use table::{Located, Sampler, Sweep, same_key};
pub use table::{POSITION_ZEROS, Place, Table};
pub use types::Footprint;
pub use usage::{Arrivals, KeySample, Usage, Use, UseEvent};
