//! Records what a server does, and plays it again.
//!
//! A recording is a directory of numbered files, each of which can be played by itself. A file that begins with the process
//! has every call of the engine, so that the same engine can do everything again. Later ones have a snapshot and the
//! engine's change log, since an engine's whole state cannot be written down while it runs. With `record-values no` all
//! have only the log, masked.
//!
//! The runtime drives a [`Recorded`] engine. [`player`] plays files, and [`replay`] is the tool `reprise replay`.

mod calls;
pub mod file;
pub mod player;
mod recorded;
mod recorder;
pub mod replay;
#[cfg(test)]
mod tests;

pub use recorded::{Recorded, RecordedTurn};
