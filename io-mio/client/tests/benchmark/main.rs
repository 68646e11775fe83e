//! `reprise benchmark` from outside: what it sends, what it prints and how it fails.

mod cluster;
mod compare;
mod failures;
mod generator;
mod like_redis;
mod load;
mod mock;
mod rate;
mod tool;
