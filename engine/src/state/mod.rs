//! The types of the server's state, each with the methods that need nothing else. [`Parts`](crate::exec::parts::Parts) owns
//! them all. They know neither it nor the command table: what needs those is in [`crate::exec`] and above.

pub(crate) mod adaptive;
pub(crate) mod announced;
pub mod caller;
pub mod calls;
mod connection_pool;
pub mod cursors;
pub mod eviction;
pub mod forwarding;
pub mod forwarding_pool;
pub(crate) mod hit_ratios;
pub mod hotkeys;
pub mod key_import;
pub mod latency;
pub mod libraries;
pub mod logs;
pub mod long;
pub mod memcached;
pub mod move_orders;
pub mod move_reports;
pub mod moves;
pub mod nested;
pub mod own_keys;
pub mod relays;
pub mod requests;
pub mod script_cache;
pub mod scripts;
pub mod sessions;
pub mod slowlog;
pub(crate) mod spreading;
pub mod suspended;
pub mod transaction;
pub mod transfers;
pub(crate) mod unacknowledged;
pub mod used_keys;
pub(crate) mod waste;
pub(crate) mod witness_feed;
