//! Shared code of the black-box tests: servers to start and kill, a client that shows all bytes, and the comparison
//! with a real Redis.
//!
//! The *subject* is the server under test: `reprise-server`, which cargo builds when it is first needed, or the program
//! in `REPRISE_SERVER`. The *oracle* is a Redis, 7.0 or newer: `redis-server` in the PATH, or the program in
//! `REDIS_SERVER`. All tests must also pass with the oracle as subject (`REPRISE_SERVER=/usr/bin/redis-server cargo test
//! -p reprise-tests`), which tests the tests. Tests of replies and error texts compare with [`peers`] instead.
//!
//! A test that needs something which this machine lacks is skipped, but fails in CI: see [`skip`].

pub mod clients;
pub mod cluster;
pub mod commands;
pub mod compare;
pub mod conn;
pub mod content;
mod failures;
pub mod files;
pub mod peers;
pub mod proxy;
pub mod resp;
pub mod sentinel;
pub mod server;
pub mod skip;
pub mod tls;
pub mod wait;
pub mod zoo;

pub use conn::Conn;
pub use resp::Value;
pub use server::{Server, oracle, subject};
pub use wait::eventually;
