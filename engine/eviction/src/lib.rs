//! The algorithms of eviction that need only the keyspace.
//!
//! [`Adaptive`] chooses the keys that `allkeys-adaptive` and `volatile-adaptive` evict. [`HitRatios`] estimates how often
//! reads would hit with less or more memory, under any policy. The engine decides when to evict, and deletes the keys.
#![no_std]

extern crate alloc;

mod adaptive;
mod hit_ratios;

pub use adaptive::{Adaptive, Choice};
pub use hit_ratios::{HitRatios, Memory};
