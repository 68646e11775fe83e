//! Tests of snapshots and append-only files.

mod backup;
pub(crate) mod files;
pub(crate) mod first_base;
pub(crate) mod full_disk;
pub(crate) mod loading;
mod long_append;
mod preload;
pub(crate) mod saves;
pub(crate) mod snapshots;
