//! Commands on data, one file for each group, and what they have access to ([`context::Data`]).

pub mod access;
pub mod allowance;
pub mod bitmap;
mod blocks;
#[doc(hidden)]
pub mod collection;
pub mod comparison;
pub mod context;
pub mod counter;
pub(crate) mod draft;
#[doc(hidden)]
pub mod draw;
pub mod effects;
pub mod expire;
pub mod field_expiry;
pub(crate) mod field_options;
pub mod generic;
pub mod geo;
pub mod hash;
pub mod help;
pub mod histogram;
pub mod hyperloglog;
pub mod item;
pub mod keys;
pub mod keyspace;
mod keyword;
pub mod lcs;
pub mod limits;
pub mod list;
pub mod list_blocking;
pub mod list_move;
pub mod list_pop;
pub mod list_search;
#[doc(hidden)]
pub mod long;
pub mod lookups;
pub mod object;
#[doc(hidden)]
pub mod pace;
#[doc(hidden)]
pub mod restart;
pub mod scan;
pub mod set;
pub mod set_algebra;
pub mod sort;
pub mod stats;
pub mod stream;
pub mod string;
#[doc(hidden)]
pub mod string_options;
pub(crate) mod texts;
pub mod waiting;
mod writes;
pub mod zset;

pub use crate::resp::command_error as error;
