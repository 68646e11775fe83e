//! `reprise cli` from outside. Where it must behave as `redis-cli` does, it is compared with each one on the path.

mod bad_input;
mod cluster;
mod commands;
mod formats;
mod keyspace;
mod measuring;
mod mock;
mod program;
mod prompt;
mod terminal;
mod tls;
mod transfers;
