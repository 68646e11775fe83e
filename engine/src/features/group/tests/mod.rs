//! Tests of groups.

mod alone;
mod endless_scripts;
mod full_disk;
pub(crate) mod password;
mod restarts;
mod status;
pub(crate) mod trio;
mod unmarked;
