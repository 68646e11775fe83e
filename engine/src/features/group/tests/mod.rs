//! Tests of groups.

mod full_disk;
pub(crate) mod password;
mod status;
