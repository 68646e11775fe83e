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

pub mod command;
#[cfg(test)]
mod data_tests;
mod engine;
pub mod exec;
mod forward;
#[cfg(any(test, feature = "fuzz"))]
pub mod fuzz;
mod key_import;
mod memcached_commands;
mod migrate;
mod moves;
#[cfg(feature = "verify")]
pub mod probe;
mod scripting;
mod state;
#[cfg(test)]
mod testing;
mod turn;

pub use reprise_base::{acl, changes, config, journal, memcached, planted, rdb, resp, value};
use reprise_base::{certificates, face, random, saver};
pub use reprise_cluster as cluster;
pub use reprise_keyspace::{client, data, snapshot, store};
pub use reprise_persistence as persistence;
pub use reprise_replication as replication;
pub use reprise_script as script;
pub use reprise_sentinel as sentinel;

pub use certificates::{CertificateReport, CertificatesReport};
pub use engine::{Engine, Timer};
pub use face::*;
pub use reprise_base::{REDIS_VERSION, VALKEY_VERSION};
pub use turn::{Precision, StepClock, Turn};
