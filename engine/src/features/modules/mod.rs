//! What the modules of data types need of the server: MODULE, queries and the upkeep of indexes.

pub(crate) mod commands;
pub(crate) mod indexes;
#[cfg(test)]
pub(crate) mod tests;
