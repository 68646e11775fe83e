//! Deletes samples, and the buckets that rules have made of them. It works on clones, which then take the keys' places.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::iter::once;
use core::mem::replace;

use reprise_keyspace::data::collection::edit;
use reprise_keyspace::data::context::Data;
use reprise_keyspace::data::error::Outcome;
use reprise_keyspace::data::pace::{Pace, step};
use reprise_keyspace::data::restart;
use reprise_keyspace::store::Collection;

use super::links::{corrected, live_rules, look_up_linked};
use super::range_options::parse_times;
use super::words::error;
use super::{find_to_write, notify, peek, series_at};
use crate::index::Name;
use crate::rule::{Deletion, Rule};
use crate::series::Series;

/// `TS.DEL key from to`. <https://redis.io/commands/ts.del/>
pub(crate) fn del(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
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
    // The source, and then the destinations of the rules that are in force.
    let names = live_rules(d, key.bytes, series).map(|rule| rule.destination.clone());
    let names = Vec::from_iter(names.filter(|name| **name != *key.bytes));
    let keys = Vec::from_iter(once(key.bytes).chain(names.iter().map(|name| &name[..])));
    let Some((all, deleted)) = plan(d, args, &keys, (from, to)) else {
        return Ok(());
    };
    for (name, series) in keys.iter().zip(all) {
        let (Some(series), key) = (series, d.key(name)) else {
            continue;
        };
        let place = d.lookup_write(key).expect("it was looked up");
        if *name != args[1] {
            d.note_linked_write(args[1], name);
        }
        let old = edit(d, key, Some(place), |old| replace(old, series));
        d.keyspace.store.discard_object(old.into_object());
    }
    notify(d, "ts.del", key.bytes);
    d.out.int(deleted as i64);
    Ok(())
}

/// The new series of the command's keys, `None` for one that stays as it is; and how many samples are deleted.
type Plan = (Vec<Option<Series>>, usize);

/// `None` if that takes steps: the handler must then return without any effect, and is called again.
fn plan(d: &mut Data<'_>, args: &[&[u8]], keys: &[&[u8]], times: (u64, u64)) -> Option<Plan> {
    let is_again = d.keyspace.long.prepared.is_some();
    if let Some(Ok(plan)) = restart::prepared(d, keys) {
        return Some(plan);
    }
    let clone = |key: &&[u8]| {
        (
            Name::from(*key),
            peek(d, key).expect("it was looked up").clone(),
        )
    };
    let all = Vec::from_iter(keys.iter().map(clone));
    let mut pace = Pace::new(if is_again {
        usize::MAX
    } else {
        d.write_units()
    });
    let mut work = Box::pin(async move { delete(all, times, &mut pace).await });
    let plan = step(work.as_mut());
    if plan.is_none() {
        restart::prepare(d, args, keys, async |_, _, _, _| Ok(work.await));
    }
    plan
}

/// Deletes from the first series, and has its rules and the other series follow.
async fn delete(all: Vec<(Name, Series)>, (from, to): (u64, u64), pace: &mut Pace) -> Plan {
    let mut all = all.into_iter();
    let (_, mut source) = all.next().expect("the source is first");
    let mut destinations = Vec::from_iter(all.map(|(name, series)| (name, series, false)));
    let (before, last) = (source.samples.count_from(0).0, source.samples.last());
    source.remove(from, to, pace).await;
    let deleted = before - source.samples.count_from(0).0;
    if let Some(last) = last.filter(|_| from <= to) {
        let (rules, retained) = source.rules_mut();
        for rule in rules {
            let deletion = rule.on_delete(retained, (from, to), last.time, pace).await;
            let mut reopened = 0;
            let named = (destinations.iter_mut()).find(|(name, ..)| *name == rule.destination);
            if let Some((_, series, is_changed)) = named.filter(|_| !deletion.is_empty()) {
                (reopened, *is_changed) = (follow(series, &deletion, last.time, pace).await, true);
            }
            if deletion.is_emptied {
                rule.reopen(retained, reopened, pace).await;
            }
        }
    }
    let changed = (destinations.into_iter()).map(|(_, it, is_changed)| is_changed.then_some(it));
    (once(Some(source)).chain(changed).collect(), deleted)
}

/// Has a destination follow a deletion, before which the last sample was at `last`. Returns the time of the bucket that
/// it has given back to its rule, or 0.
async fn follow(series: &mut Series, deletion: &Deletion, last: u64, pace: &mut Pace) -> u64 {
    for bucket in deletion.changed.into_iter().flatten() {
        if let Some(sample) = corrected(series, bucket) {
            series.put(sample);
        }
    }
    if let Some((from, to)) = deletion.removed {
        series.remove(from, to, pace).await;
    }
    let Some(bucket) = series.samples.before(last).filter(|_| deletion.is_emptied) else {
        return 0;
    };
    series.remove(bucket.time, bucket.time, pace).await;
    bucket.time
}
