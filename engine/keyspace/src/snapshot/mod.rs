//! Conversion of values to snapshots, DUMP payloads and commands; the digest of the dataset.
#![warn(clippy::wildcard_enum_match_arm)]

pub mod dataset;
pub mod digest;
pub mod dump;
pub mod examine;
pub mod preview;
pub mod rebuild;
pub mod restore;
pub mod slots;
pub mod version;
