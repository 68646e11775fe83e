//! Reads and rewrites the configuration files.

pub(crate) mod config_files;
pub(crate) mod rewrite;
