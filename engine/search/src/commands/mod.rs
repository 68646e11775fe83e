//! The commands.

mod config;
pub mod create;
mod info;
pub mod rows;
pub mod sync;

use alloc::vec::Vec;

use bytes::Bytes;
use reprise_base::resp::Output;
use reprise_keyspace::data::context::Data;
use reprise_keyspace::data::pace::Pace;
use reprise_keyspace::module::query::Reply;

/// Makes a query's reply from the parts of all shards.
pub fn merge(
    d: &mut Data<'_>,
    args: &[&[u8]],
    parts: Vec<Bytes>,
    out: Output,
    pace: Pace,
) -> Reply {
    match &args[0].to_ascii_uppercase()[..] {
        b"FT.INFO" => info::merge(d, args, parts, out, pace),
        _ => unreachable!("it is no query"),
    }
}
