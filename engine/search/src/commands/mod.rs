//! The commands.

mod config;
pub(crate) mod create;
mod documents;
mod explain;
mod info;
mod profile;
pub(crate) mod rows;
pub(crate) mod search;
pub(crate) mod sync;
mod tagvals;

use alloc::boxed::Box;
use alloc::vec::Vec;

use bytes::Bytes;
use reprise_base::resp::Output;
use reprise_keyspace::data::context::Data;
use reprise_keyspace::data::error::CommandError;
use reprise_keyspace::data::pace::Pace;
use reprise_keyspace::module::query::Reply;

use crate::{aggregate, spelling};

const INVALID_PART: CommandError = CommandError::fixed("ERR A node's reply is not valid");

/// Makes a query's reply from the parts of all shards.
pub(crate) fn merge(
    d: &mut Data<'_>,
    args: &[&[u8]],
    parts: Vec<Bytes>,
    out: Output,
    pace: Pace,
) -> Reply {
    match &args[0].to_ascii_uppercase()[..] {
        b"FT.AGGREGATE" => aggregate::merge(d, args, parts, out, pace),
        b"FT.HYBRID" => aggregate::hybrid::merge(d, args, parts, out, pace),
        b"FT.INFO" => info::merge(d, args, parts, out, pace),
        b"FT.PROFILE" => profile::merge(d, args, parts, out, pace),
        b"FT.SEARCH" => search::merge(
            &args[2..],
            d.config.search_max_search_results,
            parts,
            out,
            pace,
        ),
        b"FT.SPELLCHECK" => spelling::merge(d, args, parts, out, pace),
        b"FT.TAGVALS" => Box::pin(tagvals::merge(parts, out, pace)),
        _ => unreachable!("it is no query"),
    }
}
