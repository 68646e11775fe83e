//! Records what a server does, and plays it again.
//!
//! A recording is a directory of numbered files, each of which can be played by itself. A file has a snapshot, the engine's
//! change log and an index, which any later release reads. One that begins with the process also has every call of the engine,
//! so that the same engine can do everything again; these end before the first password. With `record-values no` all have only the log, masked.
//!
//! The runtime drives a [`Recorded`] engine. [`past`] answers questions about changes and keys, `player` plays whole files,
//! and [`replay`] is the tool `reprise replay`.

mod calls;
mod file;
mod footprint;
mod index;
mod passwords;
pub mod past;
mod player;
mod recorded;
mod recorder;
pub mod replay;
mod space;
#[cfg(test)]
mod tests;
pub mod time;

pub use footprint::{Reach, reach};
pub use recorded::{Recorded, RecordedTurn, Written};
pub use space::{Directory, Space};
