//! Checkers for the invariants of `docs/internals/simulation.md`.
//!
//! A checker reads what the world records (histories, probes of nodes, bytes on the network, disk answers) and never
//! changes an engine. It returns violations, and the world collects them.

pub mod aborted_syncs;
pub mod bans;
pub mod cache;
pub mod candidacy;
pub mod cluster;
pub mod copies;
pub mod descent;
mod difference;
pub mod elections;
pub mod full_syncs;
pub mod hangs;
mod invariant;
pub mod linear;
pub mod locked_out;
pub mod losses;
pub mod mandates;
pub mod minority;
pub mod ownership;
pub mod primary_terms;
pub mod progress;
pub mod protocol_version;
pub mod recording;
pub mod refusals;
pub mod replica_lag;
pub mod replication;
pub mod round_trip;
pub mod saved_epochs;
pub mod sentinel;
pub mod sentinel_choice;
pub mod stream;
pub mod suspicion;
pub mod synced_write;
pub mod tilt;
pub mod timeouts;
pub mod voters;
pub mod write_errors;
pub mod write_pauses;

pub use invariant::{Invariant, Kind};

use crate::time::Micros;
use std::fmt;

/// A broken invariant.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// Which one.
    pub invariant: Invariant,
    /// When it was seen.
    pub at: Micros,
    /// What is wrong in one line; the evidence in further lines.
    pub text: String,
}

impl Violation {
    /// An invariant that was seen broken at this time.
    pub fn new(invariant: Invariant, at: Micros, text: String) -> Violation {
        Violation {
            invariant,
            at,
            text,
        }
    }
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let seconds = self.at as f64 / 1e6;
        write!(
            f,
            "{} is broken at {seconds:.6} s: {}",
            self.invariant, self.text
        )
    }
}
