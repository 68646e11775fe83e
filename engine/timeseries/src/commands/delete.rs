//! Deletes samples, and the buckets that rules have made of them.

use reprise_keyspace::data::collection::edit;
use reprise_keyspace::data::context::Data;
use reprise_keyspace::data::error::Outcome;
use reprise_keyspace::data::long;
use reprise_keyspace::data::pace::LOOKUP;

use super::links::{change, correct_bucket, find_destination, live_rules, look_up_linked};
use super::range_options::parse_times;
use super::words::error;
use super::{find_to_write, notify, peek, series_at};
use crate::rule::Rule;
use crate::series::Series;

/// Units of work to remove a chunk.
const REMOVED_CHUNK: usize = 2 * LOOKUP;

/// `TS.DEL key from to`. <https://redis.io/commands/ts.del/>
pub fn del(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let (key, (from, to)) = (d.first_key(args[1]), parse_times(args[2], args[3])?);
    look_up_linked(d, key.bytes);
    let place = find_to_write(d, key)?;
    let series = series_at(d, place);
    let is_too_old = |rule: &Rule| rule.buckets.of(from).start < series.retained().oldest;
    if live_rules(d, key.bytes, series).any(is_too_old) {
        return Err(error!(
            "When a series has compactions, deleting samples or compaction buckets beyond the series retention period is \
             not possible"
        ));
    }
    let (before, last) = (series.samples.count_from(0).0, series.samples.last());
    let is_long = series.samples.stored_chunks() * REMOVED_CHUNK > d.write_units();
    let is_done = long::edit(
        d,
        key,
        place,
        is_long,
        async move |series: &mut Series, pace| {
            let (mut next, capacity) = (Some(from), series.capacity());
            while let Some(from) = next {
                next = series.samples.remove_some(from, to, capacity);
                pace.spend(REMOVED_CHUNK).await;
            }
        },
    );
    if !is_done {
        return Ok(());
    }
    let series = peek(d, key.bytes).expect("it was edited");
    let deleted = before - series.samples.count_from(0).0;
    if let Some(last) = last.filter(|_| from <= to && !series.rules().is_empty()) {
        let source = series.clone();
        let mut rules = source.rules().to_vec();
        for rule in &mut rules {
            follow(d, (key.bytes, &source), rule, (from, to), last.time);
        }
        change(d, key.bytes, |series| {
            series.change_links(|links| links.rules = rules)
        });
    }
    notify(d, "ts.del", key.bytes);
    d.out.int(deleted as i64);
    Ok(())
}

/// Has a rule and its destination follow a deletion. `last` is the time of the last sample before it.
fn follow(
    d: &mut Data<'_>,
    (key, source): (&[u8], &Series),
    rule: &mut Rule,
    times: (u64, u64),
    last: u64,
) {
    let deletion = rule.on_delete(source.retained(), times, last);
    for bucket in deletion.changed.into_iter().flatten() {
        correct_bucket(d, key, &rule.destination, bucket);
    }
    let mut reopened = 0;
    if (deletion.removed.is_some() || deletion.is_emptied)
        && let Some((destination, place)) = find_destination(d, key, &rule.destination)
    {
        edit(d, destination, Some(place), |series: &mut Series| {
            if let Some((from, to)) = deletion.removed {
                series.remove(from, to);
            }
            if let Some(bucket) = series.samples.before(last).filter(|_| deletion.is_emptied) {
                series.remove(bucket.time, bucket.time);
                reopened = bucket.time;
            }
        });
    }
    if deletion.is_emptied {
        rule.reopen(source.retained(), reopened);
    }
}
