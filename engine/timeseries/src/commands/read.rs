//! Reads one series.

use reprise_base::data_type::DataType;
use reprise_base::resp::Output;
use reprise_keyspace::data::context::Data;
use reprise_keyspace::data::error::Outcome;
use reprise_keyspace::data::long;
use reprise_keyspace::data::options::{is, wrong_arity};
use reprise_keyspace::data::pace::{LOOKUP, Pace, at_once};
use reprise_keyspace::store::{Collection, Place};

use super::links::{latest_of, live_rules, live_source};
use super::range_options::{ShownLabels, parse_range};
use super::words::{Words, error};
use super::{find_to_read, peek, reply, series_at};
use crate::range::{Range, Reader};
use crate::samples::{Chunk, Sample};
use crate::series::Series;

/// The open bucket of the rule that leads to the series at `key`. It is a part of the source, which the user must be able to read.
pub(super) fn latest(d: &Data<'_>, args: &[&[u8]], key: &[u8], place: Place) -> Option<Sample> {
    let source = series_at(d, place).source();
    let source = source.filter(|name| d.key_rights(args).may_read(name))?;
    latest_of(peek(d, source)?, key)
}

/// `TS.GET key [LATEST]`. <https://redis.io/commands/ts.get/>
pub(crate) fn get(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    if args.len() > 3 {
        return Err(wrong_arity(args));
    }
    let place = find_to_read(d, d.first_key(args[1]))?;
    let latest = match args.get(2) {
        None => None,
        Some(word) if is(word, "LATEST") => latest(d, args, args[1], place),
        Some(_) => return Err(error!("wrong 3rd argument")),
    };
    let sample = latest.or(series_at(d, place).samples.last());
    reply::sample(d.out, sample);
    Ok(())
}

/// `TS.RANGE key from to [options]`. <https://redis.io/commands/ts.range/>
pub(crate) fn range(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    read_range(d, args, false)
}

/// `TS.REVRANGE key from to [options]`. <https://redis.io/commands/ts.revrange/>
pub(crate) fn revrange(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    read_range(d, args, true)
}

fn read_range(d: &mut Data<'_>, args: &[&[u8]], reverse: bool) -> Outcome {
    let (place, words) = (find_to_read(d, d.first_key(args[1]))?, Words::new(args, 4));
    let range = parse_range([args[2], args[3]], words, reverse)?;
    let latest = words
        .has("LATEST")
        .then(|| latest(d, args, args[1], place))
        .flatten();
    reply_range(d, (args[1], place), range, latest)
}

/// Replies a range of the series that was found at a key.
pub(super) fn reply_range(
    d: &mut Data<'_>,
    (key, place): (&[u8], Place),
    range: Range,
    latest: Option<Sample>,
) -> Outcome {
    // Empty buckets are not bounded by the size of the series.
    let is_bounded = !range.aggregation.as_ref().is_some_and(|it| it.shows_empty);
    let allowance = d.allowance_to_reply();
    let write = async move |series: &Series, out: &mut Output, pace: &mut Pace| {
        let reader = &mut Reader::within(allowance);
        reply::range(out, reader, (series.retained(), latest), &range, pace).await?;
        Ok(())
    };
    if is_bounded && series_at(d, place).len() * LOOKUP <= d.read_units() {
        let value = d.keyspace.store.entry(d.db, place).object();
        let series = value.and_then(Series::of).expect("its type was checked");
        return at_once(write(series, d.out, &mut Pace::endless()));
    }
    let view = long::view(d, key);
    long::begin_reply(d, view, async move |values, out, pace| {
        write(
            values[0]
                .and_then(Series::of)
                .expect("its type was checked"),
            out,
            pace,
        )
        .await
    })
}

/// `TS.INFO key [DEBUG]`. <https://redis.io/commands/ts.info/>
pub(crate) fn info(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    if args.len() > 3 {
        return Err(wrong_arity(args));
    }
    let (key, lists_chunks) = (args[1], Words::new(args, 2).has("DEBUG"));
    let (place, mut out) = (find_to_read(d, d.first_key(key))?, d.out.blank());
    out.map(if lists_chunks { 16 } else { 14 });
    describe(d, args, place, &mut out);
    d.out.append(out);
    if !lists_chunks {
        return Ok(());
    }
    d.out.simple("keySelfName");
    d.out.bulk(key);
    d.out.simple("Chunks");
    long::reply_from(d, key, async |series: &Series, out, pace| {
        let count = series.samples.count_from(0).1;
        out.array(count.max(1));
        let chunks = series.samples.chunks_from(0).map(Some);
        let chunks = chunks.chain((count == 0).then_some(None));
        pace.reply_each(out, count, chunks, describe_chunk).await;
    })
}

fn describe(d: &Data<'_>, args: &[&[u8]], place: Place, out: &mut Output) {
    let (key, rights) = (args[1], d.key_rights(args));
    let (series, entry) = (series_at(d, place), d.keyspace.store.entry(d.db, place));
    let (samples, retained) = (&series.samples, series.retained());
    for (name, number) in [
        ("totalSamples", samples.count_from(retained.oldest).0 as u64),
        ("memoryUsage", entry.memory() as u64),
        (
            "firstTimestamp",
            retained.iter_from(0).next().map_or(0, |first| first.time),
        ),
        ("lastTimestamp", samples.last().map_or(0, |last| last.time)),
        ("retentionTime", series.retention),
        ("chunkCount", samples.count_from(0).1.max(1) as u64),
        ("chunkSize", series.chunk_bytes.into()),
    ] {
        out.simple(name);
        out.int(number as i64);
    }
    out.simple("chunkType");
    out.simple(series.encoding.word());
    out.simple("duplicatePolicy");
    match series.duplicate_policy {
        Some(policy) => out.simple(policy.word()),
        None => out.null(),
    }
    out.simple("labels");
    reply::labels(out, &series.labels, &ShownLabels::All);
    out.simple("sourceKey");
    let source = live_source(d, key, series).and(series.source());
    match source.filter(|name| rights.may_read(name)) {
        Some(source) => out.bulk(source),
        None => out.null(),
    }
    out.simple("rules");
    let rules = || live_rules(d, key, series).filter(|rule| rights.may_read(&rule.destination));
    reply::entries(out, rules().count());
    for rule in rules() {
        reply::entry(out, &rule.destination, 3);
        out.int(rule.buckets.duration as i64);
        out.simple(&rule.accumulator.aggregator.name().to_uppercase());
        out.int(rule.buckets.alignment as i64);
    }
    out.simple("ignoreMaxTimeDiff");
    out.int(series.ignore().time as i64);
    out.simple("ignoreMaxValDiff");
    out.double(series.ignore().value);
}

/// `None` for the one chunk that a series without samples has in Redis.
fn describe_chunk(out: &mut Output, chunk: Option<Chunk<'_>>) {
    let (first, last) = chunk.map_or((-1, -1), |it| (it.first as i64, it.last as i64));
    let (samples, bytes) = chunk.map_or((0, 0), |it| (it.len() as i64, it.bytes() as i64));
    out.map(5);
    for (name, number) in [
        ("startTimestamp", first),
        ("endTimestamp", last),
        ("samples", samples),
        ("size", bytes),
    ] {
        out.simple(name);
        out.int(number);
    }
    out.simple("bytesPerSample");
    out.double((bytes as f32 / samples.max(1) as f32).into());
}
