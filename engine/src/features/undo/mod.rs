//! HISTORY and UNDO.

pub(crate) mod commands;
pub(crate) mod driver;
pub(crate) mod state;
#[cfg(test)]
pub(crate) mod tests;
