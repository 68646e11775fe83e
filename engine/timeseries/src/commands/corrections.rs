//! A sample that is not after the last one makes each rule aggregate its bucket again. If that takes long, the command is
//! rehearsed in steps on clones of its series. Then it runs as always, and takes the results from the rehearsal.

use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;

use reprise_base::config::DuplicatePolicy;
use reprise_keyspace::data::context::Data;
use reprise_keyspace::data::pace::{LOOKUP, Pace, at_once};
use reprise_keyspace::data::restart;
use reprise_keyspace::store::Collection;

use super::add::{Decision, decide};
use super::peek;
use crate::rule::Rule;
use crate::samples::Sample;
use crate::series::Series;

/// New values of buckets, each with its destination.
pub(crate) type Buckets = Vec<(Rc<[u8]>, Sample)>;

/// A sample that a command is to add to a series with rules.
pub(crate) struct Addition<'a> {
    pub key: &'a [u8],
    pub sample: Sample,
    pub policy: DuplicatePolicy,
}

/// What an upsert has made of the rules of its series.
struct Correction {
    sample: Sample,
    rules: Vec<Rule>,
    buckets: Buckets,
}

/// What has been prepared for the running command.
pub(crate) struct Corrections {
    /// What `*` stands for: the time at which the command began.
    pub now_ms: u64,
    /// The next is last.
    prepared: Vec<Correction>,
}

impl Corrections {
    /// The corrections of a command that has none.
    #[inline]
    pub(crate) fn none(d: &Data<'_>) -> Corrections {
        Corrections {
            now_ms: d.now.unix_ms(),
            prepared: Vec::new(),
        }
    }

    /// The corrections of a command with these additions. `None` if a rehearsal has begun: the handler must then return
    /// without any effect, and is called again.
    pub(crate) fn of(
        d: &mut Data<'_>,
        args: &[&[u8]],
        additions: Vec<Addition<'_>>,
    ) -> Option<Corrections> {
        let none = Corrections::none(d);
        let mut keys = Vec::from_iter(additions.iter().map(|it| it.key));
        keys.sort_unstable();
        keys.dedup();
        if d.keyspace.long.prepared.is_some() {
            let policy = d.config.ts_duplicate_policy;
            return Some(match restart::prepared::<(_, DuplicatePolicy)>(d, &keys) {
                Some(Ok((corrections, then))) if then == policy => corrections,
                _ => none,
            });
        }
        if !is_long(d, &additions) {
            return Some(none);
        }
        let index = |key| keys.binary_search(&key).expect("it is listed");
        let samples = Vec::from_iter(
            additions
                .iter()
                .map(|it| (index(it.key), it.sample, it.policy)),
        );
        let (now_ms, directive) = (none.now_ms, d.config.ts_duplicate_policy);
        restart::prepare(d, args, &keys, async move |_, values, _, mut pace| {
            let series = values.iter().filter_map(|value| Series::of((*value)?));
            let prepared = rehearse(series.cloned().collect(), samples, &mut pace).await;
            Ok((Corrections { now_ms, prepared }, directive))
        });
        None
    }

    /// The series has got a sample that is not after its last one. Has its rules follow.
    pub(crate) fn apply(&mut self, series: &mut Series, sample: Sample) -> Buckets {
        if series.rules().is_empty() {
            return Vec::new();
        }
        let Some(correction) = self.prepared.pop() else {
            return at_once(correct(series, sample.time, &mut Pace::endless()));
        };
        assert_eq!(correction.sample.time, sample.time, "it was rehearsed");
        series.rules_mut().0.clone_from_slice(&correction.rules);
        correction.buckets
    }
}

/// Whether the buckets that may have to be aggregated again have more samples than a step takes.
fn is_long(d: &Data<'_>, additions: &[Addition<'_>]) -> bool {
    let (most, mut units) = (d.write_units(), 0);
    if most == usize::MAX {
        return false;
    }
    // The last time and the number of earlier additions, by key.
    let mut added = BTreeMap::new();
    for Addition { key, sample, .. } in additions {
        let series = peek(d, key).expect("it has rules");
        if series.source().is_some() {
            // Only a file can have such a chain, whose rules write to each other's sources.
            return false;
        }
        let first = (series.samples.last().map(|last| last.time), 0);
        let (last, count) = match additions.len() {
            1 => &mut { first },
            _ => added.entry(key).or_insert(first),
        };
        for rule in series.rules().iter().filter(|_| Some(sample.time) <= *last) {
            if *count == 0 && Some(sample.time) == *last && rule.has_counted(series.retained()) {
                continue;
            }
            let bucket = rule.buckets.of(sample.time);
            let enough = most.saturating_sub(units);
            units += *count + series.samples.estimate(bucket.start..bucket.end, enough);
        }
        (*last, *count) = (Some(sample.time).max(*last), *count + 1);
    }
    units > most
}

async fn rehearse(
    mut all: Vec<Series>,
    samples: Vec<(usize, Sample, DuplicatePolicy)>,
    pace: &mut Pace,
) -> Vec<Correction> {
    let mut corrections = Vec::new();
    for (index, sample, policy) in samples {
        let series = &mut all[index];
        match decide(series, sample, policy) {
            Ok(Decision::Append(sample)) => drop(append(series, sample)),
            Ok(Decision::Upsert(sample)) => {
                series.put(sample);
                let buckets = correct(series, sample.time, pace).await;
                let rules = series.rules().to_vec();
                corrections.push(Correction {
                    sample,
                    rules,
                    buckets,
                });
            }
            Ok(Decision::Ignore(_)) | Err(_) => {}
        }
        pace.spend(LOOKUP).await;
    }
    corrections.reverse();
    corrections
}

/// Gives a series a new last sample. Returns the buckets that this has closed.
#[inline]
pub(crate) fn append(series: &mut Series, sample: Sample) -> Buckets {
    series.put(sample);
    let close = |rule: &mut Rule| {
        rule.on_append(sample)
            .map(|it| (rule.destination.clone(), it))
    };
    series.rules_mut().0.iter_mut().filter_map(close).collect()
}

/// Has each rule aggregate the bucket with this time again. Returns those that were closed.
async fn correct(series: &mut Series, time: u64, pace: &mut Pace) -> Buckets {
    let last = series.samples.last().map_or(0, |last| last.time);
    let ((rules, source), mut buckets) = (series.rules_mut(), Vec::new());
    for rule in rules {
        let bucket = rule.on_upsert(source, time, last, pace).await;
        buckets.extend(bucket.map(|bucket| (rule.destination.clone(), bucket)));
    }
    buckets
}
