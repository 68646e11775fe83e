//! Commands on data, one file for each group, and what they have access to ([`context::Data`]).

pub mod access;
pub(crate) mod bitmap;
mod blocks;
pub(crate) mod collection;
pub(crate) mod comparison;
pub mod context;
pub(crate) mod counter;
#[cfg(test)]
mod data_tests;
pub(crate) mod draft;
pub(crate) mod draw;
pub mod effects;
pub mod error;
pub(crate) mod expire;
pub(crate) mod field_expiry;
#[cfg(test)]
mod field_expiry_tests;
pub(crate) mod field_options;
pub(crate) mod generic;
pub(crate) mod geo;
pub(crate) mod hash;
pub(crate) mod help;
pub mod histogram;
pub(crate) mod hyperloglog;
pub(crate) mod item;
pub mod keys;
pub mod keyspace;
pub(crate) mod lcs;
pub mod limits;
pub(crate) mod list;
pub(crate) mod list_blocking;
pub(crate) mod list_move;
pub(crate) mod list_pop;
pub(crate) mod list_search;
#[cfg(test)]
mod list_tests;
pub(crate) mod long;
pub(crate) mod lookups;
pub(crate) mod object;
pub(crate) mod pace;
pub(crate) mod scan;
pub(crate) mod set;
pub(crate) mod set_algebra;
#[cfg(test)]
mod set_tests;
pub(crate) mod sort;
pub mod stats;
pub(crate) mod stream;
pub(crate) mod string;
pub(crate) mod string_options;
#[cfg(test)]
mod string_tests;
pub(crate) mod texts;
pub(crate) mod vector;
pub mod waiting;
pub(crate) mod zset;
#[cfg(test)]
mod zset_tests;
