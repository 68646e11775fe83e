//! Tests of groups.

mod alone;
mod endless_scripts;
mod full_disk;
mod long_builds;
pub(crate) mod password;
mod restarts;
mod status;
pub(crate) mod trio;
mod unmarked;
