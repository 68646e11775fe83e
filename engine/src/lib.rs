//! The Reprise engine: a Redis-compatible data-structure server as a pure state machine.
//!
//! Every event is passed in by a method call together with the time; every action is returned as data. There are no
//! sockets, files, clocks or threads here, which `#![no_std]` has the compiler verify. The same engine runs in
//! production (`io-mio/`) and in the simulator (`reprise-sim`).
//!
//! # The order of calls
//!
//! ```text
//! engine.handle(now, input)            each event: a connection, a disk reply, an answer from the recording
//! engine.receive(&reads) → turn        all bytes that were readable, from all connections; also if there were none
//! while turn.step(now) {}              one command per step (turn.steps is faster); then call turn.stall():
//!                                      if it returns a pause, sleep that long, then keep stepping
//! drop(turn)
//! engine.handle(now, Input::Tick)      if engine.deadline() has come
//! engine.drain_changes(&mut log)       only a recorder; it also pulls its snapshot, by engine.checkpoint_step
//! while let Some(effect) = engine.poll_effect() {…}   first all effects; an answer may be handled at once
//! while let Some(conn) = engine.poll_output() {…}     then engine.output(conn) and engine.sent(conn, n)
//!                                      repeat both until neither gives anything; then wait until engine.deadline()
//! ```
//!
//! An [`Input::Report`] may be handled at any point outside of a turn.
//!
//! Start with [`Engine`], [`Input`] and [`Effect`].
//!
//! # Modules
//!
//! A runtime needs [`config`] besides. Tools read what a server has stored with [`rdb`] (snapshots), [`persistence`]
//! (append-only files) and [`changes`] (recordings); [`resp`] quotes words and writes requests.
//!
//! The other modules are public for the simulator, the tools and the tests. Any of their items may change.
#![no_std]

extern crate alloc;

pub mod commands;
#[cfg(test)]
mod data_tests;
mod engine;
mod executor;
mod face;
mod features;
#[cfg(any(test, feature = "fuzz"))]
pub mod fuzz;
#[cfg(feature = "verify")]
pub mod probe;
pub mod registry;
#[cfg(test)]
mod testing;

pub(crate) use reprise_base::journal;
pub use reprise_base::{acl, memcached};
use reprise_base::{certificates, history, random, saver};
pub use reprise_base::{changes, rdb, resp};
pub use reprise_cluster as cluster;
pub use reprise_config as config;
pub use reprise_keyspace::{client, data, snapshot, store};
pub use reprise_persistence as persistence;
pub use reprise_replication as replication;
pub use reprise_script as script;
pub use reprise_sentinel as sentinel;

pub use certificates::{CertificateReport, CertificatesReport};
pub use engine::turn::{Precision, StepClock, Turn};
pub use engine::{Engine, Timer};
pub use face::*;
pub use reprise_base::REDIS_VERSION;

/// What a runtime needs to answer HISTORY and UNDO: see [`Effect::History`].
pub mod undo {
    pub use crate::features::undo::state::{
        Fingerprint, digest_of_words, elements, is_label, is_receipt,
    };
    pub use crate::history::{Question, Rights, Task};
}

pub use reprise_value as value;
