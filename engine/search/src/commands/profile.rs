//! FT.PROFILE: the reply of a query, and how it was found. A shard's part is an array of the query's part and its profile.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::cell::Cell;

use bytes::Bytes;
use reprise_base::resp::{Output, RawReply};
use reprise_keyspace::data::context::Data;
use reprise_keyspace::data::error::{CommandError, Outcome};
use reprise_keyspace::data::pace::Pace;
use reprise_keyspace::module::query::{Finder, Reply};

use super::INVALID_PART;
use super::search::{self, Search};
use crate::aggregate::{self, Aggregation};
use crate::catalog;
use crate::query::{Profile, View};
use crate::words::Words;

/// The words after the index.
struct Profiled<'a> {
    is_search: bool,
    is_limited: bool,
    /// The query, and all after it.
    words: &'a [&'a [u8]],
}

impl<'a> Profiled<'a> {
    fn parse(args: &'a [&'a [u8]]) -> Result<Profiled<'a>, CommandError> {
        let words = &mut Words(&args[2..]);
        let is_search = words.take("SEARCH");
        if !is_search && !words.take("AGGREGATE") {
            return Err(CommandError::fixed("No `SEARCH` or `AGGREGATE` provided"));
        }
        let is_limited = words.take("LIMITED");
        match words.take("QUERY") && !words.is_empty() {
            true => Ok(Profiled {
                is_search,
                is_limited,
                words: words.0,
            }),
            false => Err(CommandError::fixed("The QUERY keyword is expected")),
        }
    }
}

pub(crate) fn profile(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let profiled = Profiled::parse(args)?;
    if profiled.is_search {
        let search = Search::parse(profiled.words, &*catalog::definition(d, args[1])?, d.config)?;
        let (timeout_ms, allowance) = (search.timeout_ms, d.allowance_to_reply());
        return run(
            d,
            (args[1], timeout_ms),
            &profiled,
            async move |view, finder, out, pace| {
                search.run(view, finder, allowance, out, pace).await
            },
        );
    }
    let aggregation = Aggregation::begin(d, args[1], profiled.words)?;
    run(
        d,
        (args[1], aggregation.timeout_ms),
        &profiled,
        async move |view, finder, out, pace| aggregation.reply(view, finder, out, pace).await,
    )
}

/// Like [`catalog::query`], with the profile.
fn run(
    d: &mut Data<'_>,
    (index, timeout_ms): (&[u8], Option<u64>),
    profiled: &Profiled<'_>,
    write: impl AsyncFnOnce(&View, &Finder, &mut Output, &mut Pace) -> Outcome + 'static,
) -> Outcome {
    let profile = Profile {
        is_limited: profiled.is_limited,
        resp3: d.out.resp3,
        plan: Cell::default(),
    };
    catalog::query(
        d,
        index,
        timeout_ms,
        async move |view, finder, out, pace| {
            let (start_ms, profile) = (finder.now_ms(), view.profile.get_or_init(|| profile));
            let (mut results, mut shard) = (out.blank(), out.blank());
            write(view, finder, &mut results, pace).await?;
            shard.map(2);
            shard.simple("Total profile time");
            shard.double(finder.now_ms().saturating_sub(start_ms) as f64);
            shard.simple("Iterators profile");
            match profile.plan.take() {
                Some(plan) => shard.append(plan),
                None => shard.map(0),
            }
            if view.scope.is_part {
                out.array(2);
                out.append(results);
                out.append(shard);
            } else {
                reply(out, results, (1, shard));
            }
            Ok(())
        },
    )
}

pub(crate) fn merge(
    d: &mut Data<'_>,
    args: &[&[u8]],
    parts: Vec<Bytes>,
    mut out: Output,
    pace: Pace,
) -> Reply {
    let mut shards = (parts.len(), out.blank());
    let results = Profiled::parse(args).and_then(|profiled| {
        let mut results = Vec::new();
        for part in &parts {
            let items = RawReply(part).array().ok_or(INVALID_PART)?;
            let [own, profile] = items[..] else {
                return Err(INVALID_PART);
            };
            results.push(part.slice_ref(own.0));
            shards.1.raw(profile.0);
        }
        Ok(match profiled.is_search {
            true => search::merge(
                profiled.words,
                d.config.search_max_search_results,
                results,
                out.blank(),
                pace,
            ),
            false => aggregate::merge(
                d,
                &[&args[..2], profiled.words].concat(),
                results,
                out.blank(),
                pace,
            ),
        })
    });
    Box::pin(async move {
        reply(&mut out, results?.await?, shards);
        Ok(out)
    })
}

fn reply(out: &mut Output, results: Output, (len, shards): (usize, Output)) {
    if out.resp3 {
        out.map(2);
        out.simple("Results");
    } else {
        out.array(2);
    }
    out.append(results);
    if out.resp3 {
        out.simple("Profile");
    }
    out.map(2);
    out.simple("Shards");
    out.array(len);
    out.append(shards);
    out.simple("Coordinator");
    out.map(0);
}
