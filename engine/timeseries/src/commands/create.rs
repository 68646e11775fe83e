//! Creates a series, and changes its settings.
//!
//! A replica may have other directives. So whatever creates a series journals a `TS.CREATE` with every setting, and the
//! rules of `ts-compaction-policy` one by one.

use alloc::format;
use alloc::string::ToString;
use alloc::vec::Vec;

use reprise_base::config::{CompactionRule, DataConfig, DuplicatePolicy, SeriesEncoding};
use reprise_keyspace::data::collection::{edit, put};
use reprise_keyspace::data::context::Data;
use reprise_keyspace::data::error::{CommandError, Outcome};
use reprise_keyspace::data::options::is;
use reprise_keyspace::store::Key;
use reprise_value::number::{ItoaBuffer, parse_f64, parse_i64, write_f64};
use reprise_value::slot::slot_of;

use super::words::{Words, error};
use super::{find_to_write, notify};
use crate::aggregator::Aggregator;
use crate::buckets::Buckets;
use crate::labels::Labels;
use crate::rule::Rule;
use crate::series::{Ignore, Series};

/// The settings that a command gives.
pub(crate) struct Options {
    labels: Option<Labels>,
    retention: Option<u64>,
    chunk_bytes: Option<u32>,
    encoding: SeriesEncoding,
    duplicate_policy: Option<DuplicatePolicy>,
    ignore: Option<Ignore>,
}

impl Options {
    pub(crate) fn parse(words: Words<'_>) -> Result<Options, CommandError> {
        let labels = words.after("LABELS").map(parse_labels).transpose()?;
        let retention = words.integer("RETENTION", error!("Couldn't parse RETENTION"))?;
        // (This one has no code in Redis.)
        let negative = |_| CommandError::fixed("TSDB: Couldn't parse RETENTION");
        let retention = retention.map(u64::try_from).transpose().map_err(negative)?;
        let chunk_bytes = words.integer("CHUNK_SIZE", error!("Couldn't parse CHUNK_SIZE"))?;
        if chunk_bytes.is_some_and(|bytes| !(48..=1 << 20).contains(&bytes) || bytes % 8 != 0) {
            return Err(error!(
                "CHUNK_SIZE value must be a multiple of 8 in the range [48 .. 1048576]"
            ));
        }
        let encoding = match words.value("ENCODING")? {
            Some(word) if is(word, "UNCOMPRESSED") => SeriesEncoding::Uncompressed,
            Some(word) if is(word, "COMPRESSED") => SeriesEncoding::Compressed,
            Some(_) => return Err(error!("unknown ENCODING parameter")),
            None if words.has("UNCOMPRESSED") => SeriesEncoding::Uncompressed,
            None => SeriesEncoding::Compressed,
        };
        Ok(Options {
            labels,
            retention,
            chunk_bytes: chunk_bytes.map(|bytes| bytes as u32),
            encoding,
            duplicate_policy: parse_policy(words, "DUPLICATE_POLICY")?,
            ignore: words.after("IGNORE").map(parse_ignore).transpose()?,
        })
    }

    /// A series with these settings, and the others from the directives.
    pub(crate) fn into_series(self, config: &DataConfig) -> Series {
        let mut series = default_series(config);
        (series.retention, series.encoding) = (config.ts_retention_policy, self.encoding);
        series.set_ignore(Ignore {
            time: config.ts_ignore_max_time_diff,
            value: config.ts_ignore_max_val_diff.0,
        });
        self.apply(&mut series);
        series
    }

    fn apply(self, series: &mut Series) {
        series.retention = self.retention.unwrap_or(series.retention);
        series.chunk_bytes = self.chunk_bytes.unwrap_or(series.chunk_bytes);
        series.duplicate_policy = self.duplicate_policy.or(series.duplicate_policy);
        if let Some(labels) = self.labels {
            series.labels = labels;
        }
        if let Some(ignore) = self.ignore {
            series.set_ignore(ignore);
        }
    }
}

/// With the directives that hold for every new series.
fn default_series(config: &DataConfig) -> Series {
    let mut series = Series::default();
    series.chunk_bytes = config.ts_chunk_size_bytes;
    series.duplicate_policy = Some(config.ts_duplicate_policy);
    series
}

fn parse_labels(words: &[&[u8]]) -> Result<Labels, CommandError> {
    let pair = |&[name, value]: &[&'_ [u8]; 2]| {
        let is_valid = !name.is_empty() && !value.is_empty();
        is_valid && !value.iter().any(|byte| b"(),".contains(byte))
    };
    let pairs = words.as_chunks().0;
    match pairs.iter().all(pair) {
        true => Ok(pairs.iter().map(|&[name, value]| (name, value)).collect()),
        false => Err(error!("Couldn't parse LABELS")),
    }
}

#[inline]
pub(crate) fn parse_policy(
    words: Words<'_>,
    keyword: &str,
) -> Result<Option<DuplicatePolicy>, CommandError> {
    use DuplicatePolicy::*;
    let Some(rest) = words.after(keyword) else {
        return Ok(None);
    };
    let word = rest
        .first()
        .ok_or(error!("Couldn't parse DUPLICATE_POLICY"))?;
    let found = [Block, First, Last, Min, Max, Sum]
        .into_iter()
        .find(|it| is(word, it.word()));
    found.map(Some).ok_or(error!("Unknown DUPLICATE_POLICY"))
}

fn parse_ignore(words: &[&[u8]]) -> Result<Ignore, CommandError> {
    let numbers = words
        .first_chunk()
        .and_then(|[time, value]| parse_i64(time).zip(parse_f64(value)));
    match numbers.ok_or(error!("Couldn't parse IGNORE"))? {
        (time @ 0.., value) if value >= 0.0 => Ok(Ignore {
            time: time as u64,
            value: value.abs(),
        }),
        _ => Err(error!("IGNORE arguments cannot be negative")),
    }
}

/// `TS.CREATE key [options]`. <https://redis.io/commands/ts.create/>
pub(crate) fn create(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let (options, key) = (Options::parse(Words::new(args, 2))?, d.first_key(args[1]));
    if d.lookup_write(key).is_some() {
        return Err(error!("key already exists"));
    }
    let series = options.into_series(d.config);
    journal_creation(d, key.bytes, &series);
    put(d, key, series);
    notify(d, "ts.create", key.bytes);
    d.out.ok();
    Ok(())
}

/// `TS.ALTER key [options]`. <https://redis.io/commands/ts.alter/>
pub(crate) fn alter(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let (options, key) = (Options::parse(Words::new(args, 2))?, d.first_key(args[1]));
    let place = find_to_write(d, key)?;
    edit(d, key, Some(place), |series| options.apply(series));
    notify(d, "ts.alter", key.bytes);
    d.out.ok();
    Ok(())
}

/// Creates a series for its first sample, with the destinations of `ts-compaction-policy` whose names are free.
pub(crate) fn create_with_policy(d: &mut Data<'_>, key: Key<'_>, mut series: Series) {
    journal_creation(d, key.bytes, &series);
    let config = d.config;
    for (name, policy) in destinations(config, key.bytes) {
        d.use_link(key.bytes, &name);
        let destination = d.key(&name);
        if d.lookup_no_stats(destination).is_some() {
            continue;
        }
        let created = destination_of(config, (key.bytes, &series), policy);
        journal_creation(d, &name, &created);
        put(d, destination, created);

        let aggregator = policy.aggregator.as_bytes();
        let [duration, alignment] =
            [policy.bucket_ms, policy.alignment_ms].map(|ms| ItoaBuffer::new(ms as i64));
        let words: [&[u8]; 7] = [
            b"TS.CREATERULE",
            key.bytes,
            &name,
            b"AGGREGATION",
            aggregator,
            &duration,
            &alignment,
        ];
        d.keyspace.effects.instead(d.db, &words);
        let buckets = Buckets {
            duration: policy.bucket_ms,
            alignment: policy.alignment_ms,
        };
        let aggregator = Aggregator::named(aggregator).expect("the directive was checked");
        series.change_links(|links| links.rules.push(Rule::new(&name, aggregator, buckets)));
    }
    put(d, key, series);
}

/// The keys that `ts-compaction-policy` gives a new series, each with its rule. In a cluster, only those of its own slot.
pub(crate) fn destinations<'a>(
    config: &'a DataConfig,
    key: &'a [u8],
) -> impl Iterator<Item = (Vec<u8>, &'a CompactionRule)> {
    let named = config.ts_compaction_policy.0.iter().map(move |rule| {
        let mut suffix = format!("_{}_{}", rule.aggregator.to_uppercase(), rule.bucket_ms);
        if rule.alignment_ms != 0 {
            suffix += &format!("_{}", rule.alignment_ms);
        }
        ([key, suffix.as_bytes()].concat(), rule)
    });
    named.filter(move |(name, _)| !config.cluster_enabled || slot_of(name) == slot_of(key))
}

fn destination_of(
    config: &DataConfig,
    (key, source): (&[u8], &Series),
    rule: &CompactionRule,
) -> Series {
    let (aggregator, duration) = (rule.aggregator.to_uppercase(), rule.bucket_ms.to_string());
    let own = [("aggregation", &aggregator), ("time_bucket", &duration)];
    let own = own.map(|(name, value)| (name.as_bytes(), value.as_bytes()));
    let mut series = default_series(config);
    series.labels = source.labels.iter().chain(own).collect();
    (series.retention, series.encoding) = (rule.retention_ms, config.ts_encoding);
    series.change_links(|links| links.source = Some(key.into()));
    series
}

fn journal_creation(d: &mut Data<'_>, key: &[u8], series: &Series) {
    if !d.keyspace.effects.are_read() {
        return d.keyspace.effects.nothing();
    }
    let numbers = [
        series.retention,
        series.chunk_bytes.into(),
        series.ignore().time,
    ];
    let [retention, chunk_bytes, ignored_time] = numbers.map(|it| ItoaBuffer::new(it as i64));
    let mut ignored_value = Vec::new();
    write_f64(&mut ignored_value, series.ignore().value);
    let policy = series
        .duplicate_policy
        .expect("a new series has one")
        .word();
    let mut words: Vec<&[u8]> = alloc::vec![b"TS.CREATE", key, b"RETENTION", &retention];
    words.extend::<[&[u8]; 4]>([
        b"CHUNK_SIZE",
        &chunk_bytes,
        b"ENCODING",
        series.encoding.word().as_bytes(),
    ]);
    words.extend::<[&[u8]; 5]>([
        b"DUPLICATE_POLICY",
        policy.as_bytes(),
        b"IGNORE",
        &ignored_time,
        &ignored_value,
    ]);
    if !series.labels.is_empty() {
        words.push(b"LABELS");
        words.extend(series.labels.iter().flat_map(|(name, value)| [name, value]));
    }
    d.keyspace.effects.instead(d.db, &words);
}
