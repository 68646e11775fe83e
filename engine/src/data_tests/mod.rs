//! Tests of the commands on data. They need a whole engine, which `reprise-keyspace` does not have.

mod allowance;
mod array;
mod bitmap;
mod bless;
mod cursors;
mod field_expiry;
mod generic;
mod json;
mod list;
mod member_expiry;
mod newer_commands;
mod path_hash;
mod restore;
mod set;
mod sketches;
mod stream;
mod stream_rewrite;
mod string;
mod vector;
mod zset;
