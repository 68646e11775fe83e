//! Follows the [links](crate::series::Links) of compaction rules to other keys.
//!
//! A source keeps aggregating while its destination is missing. The link is only cut by the commands on rules and by RENAME,
//! so it survives while one of its keys has been migrated and the other has not.

use alloc::rc::Rc;
use alloc::vec::Vec;

use reprise_base::config::{DataConfig, DuplicatePolicy};
use reprise_keyspace::data::collection::{edit, of};
use reprise_keyspace::data::context::Data;
use reprise_keyspace::module::links::Links;
use reprise_keyspace::store::{Collection, Key, Place, Store};

use super::add::{Decision, decide, merged};
use super::{create, notify, peek, series_at};
use crate::rule::Rule;
use crate::samples::Sample;
use crate::series::Series;

pub(crate) const LINKS: Links = Links {
    of_key,
    after_rename,
};

fn of_key(store: &Store, config: &DataConfig, db: usize, key: &[u8]) -> Vec<Vec<u8>> {
    let Some((_, entry)) = store.find_entry(db, store.hasher().key(key)) else {
        return create::destinations(config, key)
            .map(|(name, _)| name)
            .collect();
    };
    let series = entry.resident_object().and_then(Series::of);
    (series.into_iter().flat_map(names))
        .map(|name| name.to_vec())
        .collect()
}

fn names(series: &Series) -> impl Iterator<Item = &Rc<[u8]>> {
    (series.rules().iter().map(|rule| &rule.destination)).chain(series.source())
}

/// The rules of the series at `key` that are in force.
pub(crate) fn live_rules<'a>(
    d: &'a Data<'_>,
    key: &'a [u8],
    series: &'a Series,
) -> impl Iterator<Item = &'a Rule> {
    let is_live =
        move |rule: &&Rule| peek(d, &rule.destination).is_some_and(|it| it.has_source(key));
    series.rules().iter().filter(is_live)
}

/// The rule that leads to the series at `key`, if it is in force.
pub(crate) fn live_source<'a>(d: &'a Data<'_>, key: &[u8], series: &Series) -> Option<&'a Rule> {
    peek(d, series.source()?)?.rule_to(key)
}

/// What `LATEST` adds to the series at `key`, from its source.
pub(crate) fn latest_of(source: &Series, key: &[u8]) -> Option<Sample> {
    source.samples.last().and(source.rule_to(key)?.latest())
}

/// For a write on `key`: looks up the keys that its series names. Those that have expired are deleted, so that a replica
/// finds the same. Places are not valid afterwards.
pub(crate) fn look_up_linked(d: &mut Data<'_>, key: &[u8]) {
    let linked = Vec::from_iter(peek(d, key).into_iter().flat_map(names).cloned());
    for name in linked {
        d.use_link(key, &name);
        d.lookup_no_stats(d.key(&name));
    }
}

/// Changes a series whose place is not known.
pub(crate) fn change(d: &mut Data<'_>, key: &[u8], change: impl FnOnce(&mut Series)) {
    let key = d.key(key);
    let found = d.keyspace.store.find(d.db, key);
    edit(d, key, Some(found.expect("it was looked up")), change);
}

/// Cuts those links of the series at `key` that are not in force. The other ends know it as `known_as`.
pub(crate) fn cut_dead_links(d: &mut Data<'_>, key: &[u8], known_as: &[u8]) {
    let series = peek(d, key).expect("it was looked up");
    let is_other = |name: &[u8]| name != key;
    let rules = live_rules(d, known_as, series).filter(|rule| is_other(&rule.destination));
    let rules = Vec::from_iter(rules.cloned());
    let source = live_source(d, known_as, series).and(series.source());
    let source = source.filter(|source| is_other(source)).cloned();
    if rules.len() < series.rules().len() || source.is_none() && series.source().is_some() {
        change(d, key, |series| {
            series.change_links(|links| (links.rules, links.source) = (rules, source));
        });
    }
}

fn after_rename(d: &mut Data<'_>, from: &[u8], to: Key<'_>) {
    if peek(d, to.bytes).is_none_or(|series| names(series).next().is_none()) {
        return;
    }
    look_up_linked(d, to.bytes);
    cut_dead_links(d, to.bytes, from);
    let (series, new_name) = (
        peek(d, to.bytes).expect("it is there"),
        Rc::<[u8]>::from(to.bytes),
    );
    let destinations = Vec::from_iter(series.rules().iter().map(|rule| rule.destination.clone()));
    if let Some(source) = series.source().cloned() {
        d.note_linked_write(to.bytes, &source);
        change(d, &source, |source| {
            source.change_links(|links| {
                // A rule to a former key of the new name is not in force.
                links.rules.retain(|rule| rule.destination != new_name);
                let rules = links
                    .rules
                    .iter_mut()
                    .filter(|rule| *rule.destination == *from);
                rules.for_each(|rule| rule.destination = new_name.clone());
            });
        });
    }
    for destination in destinations {
        d.note_linked_write(to.bytes, &destination);
        change(d, &destination, |destination| {
            destination.change_links(|links| links.source = Some(new_name.clone()));
        });
    }
}

/// Looks up the destination of a rule to change it; `None` if the rule is not in force.
fn find_destination<'k>(
    d: &mut Data<'_>,
    source: &[u8],
    name: &'k [u8],
) -> Option<(Key<'k>, Place)> {
    d.use_link(source, name);
    let key = d.key(name);
    let place = d.lookup_write(key).filter(|_| name != source)?;
    let series: &Series = of(d.value(place)).ok()?;
    series.has_source(source).then_some((key, place))
}

/// Gives a destination a bucket that was closed.
pub(crate) fn add_bucket(d: &mut Data<'_>, source: &[u8], destination: &[u8], bucket: Sample) {
    let Some((key, place)) = find_destination(d, source, destination) else {
        return;
    };
    let decision = decide(series_at(d, place), bucket, DuplicatePolicy::Last);
    if let Ok(Decision::Append(sample) | Decision::Upsert(sample)) = decision {
        d.note_linked_write(source, destination);
        edit(d, key, Some(place), |series: &mut Series| {
            series.put(sample)
        });
    }
    notify(d, "ts.add:dest", destination);
}

/// Gives it the new value of a bucket that was closed earlier.
pub(crate) fn correct_bucket(d: &mut Data<'_>, source: &[u8], destination: &[u8], bucket: Sample) {
    let Some((key, place)) = find_destination(d, source, destination) else {
        return;
    };
    if let Some(sample) = corrected(series_at(d, place), bucket) {
        d.note_linked_write(source, destination);
        edit(d, key, Some(place), |series: &mut Series| {
            series.put(sample)
        });
    }
}

/// What a destination stores for the new value of a bucket, if it still retains that.
pub(crate) fn corrected(series: &Series, bucket: Sample) -> Option<Sample> {
    let sample = merged(series, bucket, DuplicatePolicy::Last).ok();
    sample.filter(|_| bucket.time >= series.retained().oldest)
}
