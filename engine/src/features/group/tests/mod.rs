//! Tests of groups.

pub(crate) mod password;
