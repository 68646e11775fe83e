//! The Reprise engine: a Redis-compatible data-structure server as a pure state machine.
//!
//! Every event is passed in by a method call together with the time; every action is returned as data. There are no
//! sockets, files, clocks or threads here, which `#![no_std]` has the compiler verify. The same engine runs in
//! production (`io-mio/`) and in the simulator (`reprise-sim`).
//!
//! # The order of calls
//!
//! ```text
//! engine.handle(now, input)            an event: a connection, a disk reply, a tick
//! engine.receive(&reads) → turn        all bytes that were readable, from all connections
//! while turn.step(now) {}              one command per step (turn.steps is faster); then call turn.stall():
//!                                      if it returns a pause, sleep that long, then keep stepping
//! drop(turn)
//! while let Some(effect) = engine.poll_effect() {…}   first: Disk, Connect, Close, Log, Exit
//! while let Some(conn) = engine.poll_output() {…}     then: engine.output(conn), engine.sent(conn, n)
//! engine.deadline()                    when the next Input::Tick is due
//! ```
//!
//! # The layers
//!
//! From the lowest to the highest; a module imports only lower ones: [`value`], [`resp`], [`memcached`], [`acl`],
//! [`config`], [`store`], [`journal`] and [`changes`], [`rdb`], then the siblings [`persistence`], [`replication`], [`cluster`], [`sentinel`] and
//! [`script`] (none imports another), [`client`], [`data`], [`snapshot`], [`exec`], [`command`], and at the top the
//! engine itself.
#![no_std]

extern crate alloc;

// Only linked.
use reprise_lua as _;

pub mod acl;
mod certificates;
pub mod changes;
pub mod client;
pub mod cluster;
pub mod command;
pub mod config;
pub mod data;
mod engine;
pub mod exec;
mod face;
#[cfg(any(test, feature = "fuzz"))]
pub mod fuzz;
pub mod journal;
pub mod memcached;
pub mod persistence;
pub mod planted;
#[cfg(feature = "verify")]
pub mod probe;
mod random;
pub mod rdb;
pub mod replication;
pub mod resp;
mod saver;
pub mod script;
pub mod sentinel;
mod siphash;
pub mod snapshot;
pub mod store;
#[cfg(test)]
mod testing;
mod turn;
pub mod value;

/// The version of Redis whose behaviour, protocol and file formats Reprise follows.
pub const REDIS_VERSION: &str = "8.0.6";

/// The version of Valkey whose additions Reprise has. Scripts written for Valkey ask for it.
pub const VALKEY_VERSION: &str = "9.0.0";

pub use certificates::{CertificateReport, CertificatesReport};
pub use engine::{Engine, Timer};
pub use face::*;
pub use turn::{Precision, StepClock, Turn};
