//! Adds samples. What depends on the clock or on a directive is journalled with its result.

use alloc::vec::Vec;

use reprise_base::config::{DuplicatePolicy, NotifyEvents};
use reprise_keyspace::data::collection::{edit, of};
use reprise_keyspace::data::context::Data;
use reprise_keyspace::data::error::{CommandError, Outcome};
use reprise_keyspace::data::options::wrong_arity;
use reprise_keyspace::store::{Key, Place};
use reprise_value::number::{ItoaBuffer, parse_f64, parse_i64};

use super::corrections::{Addition, Corrections, append};
use super::create::{Options, create_with_policy, parse_policy};
use super::words::{Words, error};
use super::{WRONG_TYPE, links, notify, peek, series_at};
use crate::aggregator::canonical;
use crate::number::parse_value;
use crate::samples::Sample;
use crate::series::Series;

const NO_SERIES: CommandError = error!("the key is not a TSDB key");

const DUPLICATE: CommandError = error!(
    "Error at upsert, update is not supported when DUPLICATE_POLICY is set to BLOCK mode, or either current or new value \
     is NaN and DUPLICATE_POLICY is MAX/MIN/SUM"
);

/// What a series does with a sample.
#[derive(Clone, Copy)]
pub(crate) enum Decision {
    /// The sample becomes the last one.
    Append(Sample),
    /// The sample goes before the last one, or replaces one; with the value that the policy has chosen.
    Upsert(Sample),
    /// The sample is too near to the last one, which has this time.
    Ignore(u64),
}

/// # Errors
/// The series refuses the sample.
#[inline]
pub(crate) fn decide(
    series: &Series,
    sample: Sample,
    policy: DuplicatePolicy,
) -> Result<Decision, CommandError> {
    let Some(last) = series.samples.last() else {
        return Ok(Decision::Append(sample));
    };
    if policy == DuplicatePolicy::Last
        && let Some(elapsed) = sample.time.checked_sub(last.time)
        && elapsed <= series.ignore().time
        && (sample.value - last.value).abs() <= series.ignore().value
    {
        return Ok(Decision::Ignore(last.time));
    }
    if sample.time > last.time {
        return Ok(Decision::Append(sample));
    }
    if sample.time < series.retained().oldest {
        return Err(error!("Timestamp is older than retention"));
    }
    merged(series, sample, policy).map(Decision::Upsert)
}

/// The sample that results if the series has one at this time already.
pub(crate) fn merged(
    series: &Series,
    sample: Sample,
    policy: DuplicatePolicy,
) -> Result<Sample, CommandError> {
    use DuplicatePolicy::*;
    let (Some(old), new) = (series.samples.at(sample.time), sample.value) else {
        return Ok(sample);
    };
    let value = match policy {
        Block => return Err(DUPLICATE),
        Min | Max | Sum if old.is_nan() != new.is_nan() => return Err(DUPLICATE),
        // A number is never lost to NaN.
        _ if new.is_nan() => old,
        _ if old.is_nan() => new,
        First => old,
        Min if old < new => old,
        Max if old > new => old,
        Last | Min | Max => new,
        Sum => canonical(old + new),
    };
    Ok(Sample { value, ..sample })
}

/// Carries out a decision, also in the destinations of rules. Returns the time for the reply.
#[inline]
fn apply(
    d: &mut Data<'_>,
    (key, place): (Key<'_>, Place),
    decision: Decision,
    corrections: &mut Corrections,
) -> u64 {
    match decision {
        Decision::Append(sample) => {
            let closed = edit(d, key, Some(place), |series| append(series, sample));
            for (destination, bucket) in closed {
                links::add_bucket(d, key.bytes, &destination, bucket);
            }
            sample.time
        }
        Decision::Upsert(sample) => {
            let changed = edit(d, key, Some(place), |series: &mut Series| {
                series.put(sample);
                corrections.apply(series, sample)
            });
            for (destination, bucket) in changed {
                links::correct_bucket(d, key.bytes, &destination, bucket);
            }
            sample.time
        }
        Decision::Ignore(last_time) => last_time,
    }
}

/// Whether adding a sample at this time may take steps, or has taken them.
#[inline]
fn may_correct(d: &Data<'_>, series: &Series, time: u64) -> bool {
    !series.rules().is_empty()
        && (d.keyspace.long.prepared.is_some()
            || series.samples.last().is_some_and(|last| time <= last.time))
}

#[inline]
fn parse_sample(now_ms: u64, time: &[u8], value: &[u8]) -> Result<Sample, CommandError> {
    let value = parse_value(value).ok_or(error!("invalid value"))?;
    let time = parse_sample_time(now_ms, time)?;
    Ok(Sample { time, value })
}

#[inline]
fn parse_sample_time(now_ms: u64, word: &[u8]) -> Result<u64, CommandError> {
    if word == b"*" {
        return Ok(now_ms);
    }
    let time = parse_i64(word).ok_or(error!("invalid timestamp"))?;
    u64::try_from(time).map_err(|_| error!("invalid timestamp, must be a nonnegative integer"))
}

/// Creates the series for a first sample.
#[cold]
fn create(d: &mut Data<'_>, key: Key<'_>, words: Words<'_>) -> Result<Place, CommandError> {
    let series = Options::parse(words)?.into_series(d.config);
    create_with_policy(d, key, series);
    Ok(d.keyspace.store.find(d.db, key).expect("it was created"))
}

/// Journals a `TS.ADD` that depends on nothing but the series.
fn journal_add(d: &mut Data<'_>, [key, value]: [&[u8]; 2], time: u64, policy: DuplicatePolicy) {
    let (time, policy) = (ItoaBuffer::new(time as i64), policy.word().as_bytes());
    let words: [&[u8]; 6] = [b"TS.ADD", key, &time, value, b"ON_DUPLICATE", policy];
    d.keyspace.effects.instead(d.db, &words);
}

/// `TS.ADD key timestamp value [options]`. <https://redis.io/commands/ts.add/>
pub(crate) fn add(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let (key, words) = (d.first_key(args[1]), Words::new(args, 4));
    let mut sample = parse_sample(d.now.unix_ms(), args[2], args[3])?;
    let found = d.lookup_write(key);
    let place = found.map_or_else(|| create(d, key, words), Ok)?;
    let series: &Series = of(d.value(place)).map_err(|_| NO_SERIES)?;
    let policy = match found {
        Some(_) => parse_policy(words, "ON_DUPLICATE")?.or(series.duplicate_policy),
        None => series.duplicate_policy,
    };
    let is_verbatim = found.is_some() && policy.is_some() && args[2] != b"*";
    let policy = policy.unwrap_or(d.config.ts_duplicate_policy);
    let mut decision = decide(series, sample, policy)?;
    let mut corrections = Corrections::none(d);
    if may_correct(d, series, sample.time) {
        let only = Vec::from([Addition {
            key: key.bytes,
            sample,
            policy,
        }]);
        let Some(prepared) = Corrections::of(d, args, only) else {
            return Ok(());
        };
        corrections = prepared;
        sample.time = parse_sample_time(corrections.now_ms, args[2])?;
        decision = decide(series_at(d, place), sample, policy)?;
    }
    let time = apply(d, (key, place), decision, &mut corrections);
    if !is_verbatim && !matches!(decision, Decision::Ignore(_)) && d.keyspace.effects.are_read() {
        journal_add(d, [args[1], args[3]], time, policy);
    }
    notify(d, "ts.add", key.bytes);
    d.out.int(time as i64);
    Ok(())
}

/// `TS.MADD key timestamp value [key timestamp value …]`. <https://redis.io/commands/ts.madd/>
pub(crate) fn madd(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let (triples, []) = args[1..].as_chunks::<3>() else {
        return Err(wrong_arity(args));
    };
    let Some(mut corrections) = Corrections::of(d, args, additions(d, triples)) else {
        return Ok(());
    };
    let (now, is_journalled) = (
        ItoaBuffer::new(corrections.now_ms as i64),
        d.keyspace.effects.are_read(),
    );
    // The samples that were taken, and whether one of their series follows the directive.
    let (mut taken, mut needs_policy) = (Vec::new(), false);
    d.out.array(triples.len());
    for &[name, time, value] in triples {
        let key = d.key(name);
        let decided = parse_sample(corrections.now_ms, time, value).and_then(|sample| {
            let place = d.lookup_write(key).ok_or(NO_SERIES)?;
            let series: &Series = of(d.value(place)).map_err(|_| NO_SERIES)?;
            needs_policy |= series.duplicate_policy.is_none();
            let policy = series
                .duplicate_policy
                .unwrap_or(d.config.ts_duplicate_policy);
            Ok((place, policy, decide(series, sample, policy)?))
        });
        match decided {
            Ok((place, policy, decision)) => {
                let shown = apply(d, (key, place), decision, &mut corrections);
                if is_journalled && !matches!(decision, Decision::Ignore(_)) {
                    taken.push((
                        [name, if time == b"*" { &now } else { time }, value],
                        shown,
                        policy,
                    ));
                }
                notify(d, "ts.add", name);
                d.out.int(shown as i64);
            }
            Err(error) => {
                d.stats.error(&error.0);
                d.out.error(&error.0);
            }
        }
    }
    if needs_policy {
        for ([name, _, value], time, policy) in taken {
            journal_add(d, [name, value], time, policy);
        }
    } else if !taken.is_empty() {
        let mut words: Vec<&[u8]> = alloc::vec![b"TS.MADD"];
        words.extend(taken.iter().flat_map(|(triple, ..)| *triple));
        d.keyspace.effects.instead(d.db, &words);
    }
    Ok(())
}

/// The valid samples of a `TS.MADD` whose series have rules.
fn additions<'a>(d: &Data<'_>, triples: &[[&'a [u8]; 3]]) -> Vec<Addition<'a>> {
    let addition = |&[key, time, value]: &[&'a [u8]; 3]| {
        let series = peek(d, key).filter(|series| !series.rules().is_empty())?;
        let sample = parse_sample(d.now.unix_ms(), time, value).ok()?;
        let policy = (series.duplicate_policy).unwrap_or(d.config.ts_duplicate_policy);
        Some(Addition {
            key,
            sample,
            policy,
        })
    };
    triples.iter().filter_map(addition).collect()
}

/// `TS.INCRBY key addend [TIMESTAMP timestamp] [options]`. <https://redis.io/commands/ts.incrby/>
pub(crate) fn incrby(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    change_last(d, args, 1.0, "ts.incrby")
}

/// `TS.DECRBY key subtrahend [TIMESTAMP timestamp] [options]`. <https://redis.io/commands/ts.decrby/>
pub(crate) fn decrby(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    change_last(d, args, -1.0, "ts.decrby")
}

fn change_last(d: &mut Data<'_>, args: &[&[u8]], sign: f64, event: &'static str) -> Outcome {
    let (key, words) = (d.first_key(args[1]), Words::new(args, 3));
    let found = d.lookup_write(key);
    if found.is_some_and(|place| of::<Series>(d.value(place)).is_err()) {
        return Err(WRONG_TYPE);
    }
    let change = parse_f64(args[2]).ok_or(error!("invalid increase/decrease value"))?;
    let time_word = words.value("TIMESTAMP")?.unwrap_or(b"*");
    let mut time = parse_sample_time(d.now.unix_ms(), time_word)?;
    let place = found.map_or_else(|| create(d, key, words), Ok)?;
    let series = series_at(d, place);
    let last = series.samples.last().unwrap_or_default();
    if time < last.time {
        // (This one has no code in Redis.)
        return Err(CommandError::fixed(
            "TSDB: timestamp must be equal to or higher than the maximum existing timestamp",
        ));
    }
    if last.value.is_nan() {
        return Err(error!("cannot increment/decrement NaN value"));
    }
    let value = canonical(last.value + sign * change);
    let (policy, mut corrections) = (DuplicatePolicy::Last, Corrections::none(d));
    if may_correct(d, series, time) {
        let sample = Sample { time, value };
        let only = Vec::from([Addition {
            key: key.bytes,
            sample,
            policy,
        }]);
        let Some(prepared) = Corrections::of(d, args, only) else {
            return Ok(());
        };
        corrections = prepared;
        time = parse_sample_time(corrections.now_ms, time_word)?;
    }
    let decision = decide(series_at(d, place), Sample { time, value }, policy)?;
    let shown = apply(d, (key, place), decision, &mut corrections);
    if !matches!(decision, Decision::Ignore(_)) && d.keyspace.effects.are_read() {
        let time = ItoaBuffer::new(time as i64);
        (d.keyspace.effects).instead(d.db, &[args[0], args[1], args[2], b"TIMESTAMP", &time]);
    }
    // Redis documents the class of modules for these two, and publishes them as generic.
    match d
        .config
        .notify_keyspace_events
        .contains(NotifyEvents::GENERIC)
    {
        true => d.notify(NotifyEvents::GENERIC, event, key.bytes),
        false => notify(d, event, key.bytes),
    }
    d.out.int(shown as i64);
    Ok(())
}
