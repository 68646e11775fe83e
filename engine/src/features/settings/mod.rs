//! A group's *settings*: the users, roles, and values of [shared](crate::config::Directive::is_shared) directives, that commands have set.
//!
//! They are a part of the group's data. The leader executes the command, and journals its result as a [record](state::record).
//! So a change is committed like a write, and reaches members by the stream, by snapshots, and from their own files. Settings
//! lie on top of what a member's configuration files say. A witness has no stream: it fetches the settings from the leader.
//!
//! Members know passwords only by their hashes, and one that was away knows only the old one. So the settings also have a random
//! *key*, with which members log in to each other (`features/group/driver/password.rs`). Whoever had the members' password could
//! have read the key. So when that password changes the leader adds a new key, and drops the old one when all members have both.
//!
//! A cluster's settings are only users, roles and keys. Its shards have no common journal, so its nodes keep them in a file of their own,
//! and [exchange](driver) whole records. Each item has a [stamp](state::stamps), and the later one wins. That needs no leader, so it works
//! while the cluster is down, before it has slots, and whichever of its primaries run Redis.

pub(crate) mod commands;
pub(crate) mod driver;
pub(crate) mod gate;
pub(crate) mod state;
#[cfg(test)]
mod tests;
