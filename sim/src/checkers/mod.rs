//! Checkers for each [`Invariant`].
//!
//! A checker reads what the world records (histories, probes of nodes, bytes on the network, disk answers) and never
//! changes an engine. It returns violations, and the world collects them.
//!
//! # Where an invariant is not checked
//!
//! | invariant | is not checked | because |
//! |---|---|---|
//! | all but P3 | after a damaged packet that a node believes | the bus has no checksums; `tls-cluster yes` protects it |
//! | all but P3 | after a late `CLUSTER RESET` has reached an owner of slots | an owner without keys obeys it |
//! | those about replies, roles and slots | after [blunders](crate::blunders) | the operator has voided them |
//! | A8, D1, G1, G4, G5 | once a group has lost a majority | the group must still work after `GROUP RECOVER FORCE` |
//! | D1 | for a read that was sent before its server's promotion | a replica may have executed it |
//! | D1, D5 | for a key with a deadline, where clocks are wrong and writes are paused | the key may come back |
//! | D1 | for a write whose server was a primary twice before the reply | the write counts as unanswered |
//! | D1 | for keys that are missing after an asynchronous primary has deleted its copy of another's slots | that is a stated limit |
//! | D4 | from when an append-only file is turned off until it has a new base | nothing is promised then |
//! | D4, C6, C12, C15, parts of R6 and R7 | where nodes forward commands | another node may have answered |
//! | R6's count of copies | for other writes than increments, appends and pushes | only these surely move the offset |
//! | R8 | for a write that has moved no offset | none does on a primary without backlog and append-only file |
//! | G6 | outside the short worlds of `elections` | a busy server may act on a status long after it has read it |
//! | C1 | after a `TAKEOVER`, or with an older `nodes.conf` | a slot may then have two owners in one epoch |
//! | C1, C11 | after `CLUSTER BUMPEPOCH` | a node takes an epoch without an election |
//! | C3, C4 | against the platter, if the node has warned that it cannot sync `nodes.conf` | the file counts as durable |
//! | C9 | for a node that has been introduced again | the operator wants it back |
//! | C10 | where all links are slow | a ping may wait behind a snapshot |
//! | C13 | where shards elect their primaries themselves | their elections have other rules |
//! | C14's claim | where slots move | claims change during the election |
//! | C15 | where slots move key by key | the target serves a slot before it has it |
//! | L5 | in worlds of the kind `full-load` | their server is meant to be busy |

pub(crate) mod aborted_syncs;
pub(crate) mod bans;
pub(crate) mod cache;
pub(crate) mod candidacy;
pub(crate) mod cluster;
pub(crate) mod consensus;
pub(crate) mod copies;
pub(crate) mod descent;
mod difference;
pub(crate) mod elections;
pub(crate) mod full_syncs;
pub(crate) mod hangs;
mod invariant;
pub(crate) mod linear;
pub(crate) mod locked_out;
pub(crate) mod losses;
pub(crate) mod mandates;
pub(crate) mod minority;
pub(crate) mod ownership;
pub(crate) mod primary_terms;
pub(crate) mod progress;
pub(crate) mod protocol_version;
pub(crate) mod recording;
pub(crate) mod refusals;
pub(crate) mod replica_lag;
pub(crate) mod replication;
pub(crate) mod round_trip;
pub(crate) mod saved_epochs;
pub(crate) mod sentinel;
pub(crate) mod sentinel_choice;
pub(crate) mod stream;
pub(crate) mod suspicion;
pub(crate) mod synced_write;
pub(crate) mod tilt;
pub(crate) mod timeouts;
pub(crate) mod voters;
pub(crate) mod write_errors;
pub(crate) mod write_pauses;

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
