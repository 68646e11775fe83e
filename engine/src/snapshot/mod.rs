//! Conversion of values to snapshots, DUMP payloads and commands; the digest of the dataset.

pub(crate) mod dataset;
pub mod digest;
pub(crate) mod dump;
pub mod examine;
pub mod preview;
pub(crate) mod rebuild;
pub(crate) mod restore;
pub(crate) mod slots;
