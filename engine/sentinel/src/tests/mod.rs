//! Tests of several sentinels and model servers on a simulated network and clock.

mod elections;
mod failover;
mod file;
mod monitoring;
mod rules;
mod server;
mod world;
