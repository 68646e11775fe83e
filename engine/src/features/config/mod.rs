//! The configuration at run time: CONFIG, SIGHUP and the files.

pub(crate) mod commands;
pub(crate) mod confirmation;
pub(crate) mod driver;
