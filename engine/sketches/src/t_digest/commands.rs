//! The commands `TDIGEST.…`.

use alloc::vec::Vec;
use core::mem;

use reprise_keyspace::data::collection::{edit, find, of, put};
use reprise_keyspace::data::context::Data;
use reprise_keyspace::data::error::{CommandError, Outcome};
use reprise_keyspace::data::long;
use reprise_keyspace::data::options::{after, wrong_arity};
use reprise_keyspace::store::Collection;
use reprise_value::number::{parse_f64, parse_i64};
use smallvec::SmallVec;

use super::TDigest;
use crate::command::{existing, inspect, reply_figures};

macro_rules! error {
    ($text:literal) => {
        CommandError::fixed(concat!("ERR T-Digest: ", $text))
    };
}

const MISSING: CommandError = error!("key does not exist");
const OVERFLOW: CommandError = error!("overflow detected");
const WRONG_KEYWORD: CommandError = error!("wrong keyword");

const DEFAULT_COMPRESSION: u64 = 100;

fn compression(word: &[u8]) -> Result<u64, CommandError> {
    match parse_i64(word).ok_or(error!("error parsing compression parameter"))? {
        ..=0 => Err(error!(
            "compression parameter needs to be a positive integer"
        )),
        compression => Ok(compression as u64),
    }
}

/// The arguments after the key.
fn numbers<T>(
    args: &[&[u8]],
    parse: impl Fn(&[u8]) -> Result<T, CommandError>,
) -> Result<SmallVec<T, 8>, CommandError> {
    args[2..].iter().map(|word| parse(word)).collect()
}

/// `TDIGEST.CREATE key [COMPRESSION compression]`. <https://redis.io/commands/tdigest.create/>
pub(crate) fn create(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    if !matches!(args.len(), 2 | 4) {
        return Err(wrong_arity(args));
    }
    let key = d.first_key(args[1]);
    if find::<TDigest>(d, key)?.is_some() {
        return Err(error!("key already exists"));
    }
    let compression = match args.get(3) {
        None => DEFAULT_COMPRESSION,
        Some(word) if after(&args[2..], "compression").is_some() => compression(word)?,
        Some(_) => return Err(WRONG_KEYWORD),
    };
    let digest = TDigest::new(compression).ok_or(error!("allocation failed"))?;
    put(d, key, digest);
    d.out.ok();
    Ok(())
}

/// `TDIGEST.RESET key`. <https://redis.io/commands/tdigest.reset/>
pub(crate) fn reset(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let key = d.first_key(args[1]);
    let place = find::<TDigest>(d, key)?.ok_or(MISSING)?;
    let old = edit(d, key, Some(place), |digest: &mut TDigest| {
        mem::replace(digest, TDigest::empty(digest.compression))
    });
    d.keyspace.store.discard_object(old.into_object());
    d.out.ok();
    Ok(())
}

/// `TDIGEST.ADD key value [value …]`. <https://redis.io/commands/tdigest.add/>
pub(crate) fn add(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let key = d.first_key(args[1]);
    let place = find::<TDigest>(d, key)?.ok_or(MISSING)?;
    let values = numbers(args, |word| match parse_f64(word) {
        None => Err(error!("error parsing val parameter")),
        Some(value) if value.is_finite() => Ok(value),
        Some(_) => Err(error!("val parameter needs to be a finite number")),
    })?;
    let digest = of::<TDigest>(d.value(place))?;
    if !digest.has_room_for(values.len() as f64) {
        return Err(OVERFLOW);
    }
    let is_long = digest.centroids.len() > d.write_units() && !digest.takes_singly(values.len());
    let is_done = long::edit(
        d,
        key,
        place,
        is_long,
        async move |it: &mut TDigest, pace| {
            it.add(&values, pace).await;
        },
    );
    if is_done {
        d.out.ok();
    }
    Ok(())
}

/// The arguments of `TDIGEST.MERGE`.
struct Merge<'a> {
    sources: &'a [&'a [u8]],
    compression: Option<u64>,
    overrides: bool,
}

impl<'a> Merge<'a> {
    fn parse(args: &'a [&'a [u8]]) -> Result<Merge<'a>, CommandError> {
        let count = match parse_i64(args[2]).ok_or(error!("error parsing numkeys"))? {
            ..=0 => return Err(error!("numkeys needs to be a positive integer")),
            count => count as usize,
        };
        let (sources, options) =
            (args[3..].split_at_checked(count)).ok_or_else(|| wrong_arity(args))?;
        let compression = match after(options, "compression") {
            Some([word, ..]) => Some(compression(word)?),
            Some([]) => return Err(wrong_arity(args)),
            None => None,
        };
        let overrides = after(options, "override").is_some();
        if !options.is_empty() && compression.is_none() && !overrides {
            return Err(WRONG_KEYWORD);
        }
        Ok(Merge {
            sources,
            compression,
            overrides,
        })
    }
}

/// `TDIGEST.MERGE destination numkeys source [source …] [COMPRESSION compression] [OVERRIDE]`. As in Redis, the
/// destination loses its time to live. <https://redis.io/commands/tdigest.merge/>
pub(crate) fn merge(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let old_compression = inspect::<TDigest>(d, args[1])?.map(|digest| digest.compression);
    let merge = Merge::parse(args)?;
    let mut largest = 0;
    for source in merge.sources {
        largest = largest.max(inspect::<TDigest>(d, source)?.ok_or(MISSING)?.compression);
    }
    let kept = old_compression.filter(|_| !merge.overrides);
    let merged = TDigest::new(merge.compression.unwrap_or(kept.unwrap_or(largest).into()));
    let mut merged = merged.ok_or(error!("allocation of destination digest failed"))?;
    let destination = (!merge.overrides).then_some(&args[1]);
    let keys = Vec::from_iter(destination.into_iter().chain(merge.sources).copied());
    let accepts = |value: &_| TDigest::of(value).is_some();
    let merged = long::build(d, &keys, accepts, async move |values, pace| {
        for source in values.iter().flatten().flat_map(|it| TDigest::of(it)) {
            if !merged.has_room_for(source.weight) {
                return Err(OVERFLOW);
            }
            merged.merge(source, pace).await;
        }
        Ok(merged)
    })?;
    if let Some(merged) = merged {
        put(d, d.first_key(args[1]), merged);
        d.out.ok();
    }
    Ok(())
}

/// `TDIGEST.MIN key`, and `TDIGEST.MAX`. <https://redis.io/commands/tdigest.min/>
pub(crate) fn end<const MAX: bool>(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let (digest, out) = existing::<TDigest>(d, args[1], MISSING)?;
    out.double(digest.by_rank(0, MAX));
    Ok(())
}

/// `TDIGEST.RANK key value [value …]`, and `TDIGEST.REVRANK`. <https://redis.io/commands/tdigest.rank/>
pub(crate) fn rank<const REVERSE: bool>(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let (digest, out) = existing::<TDigest>(d, args[1], MISSING)?;
    let values = numbers(args, |word| {
        parse_f64(word).ok_or(error!("error parsing value"))
    })?;
    out.array(values.len());
    (values.into_iter()).for_each(|value| out.int(digest.rank(value, REVERSE)));
    Ok(())
}

/// `TDIGEST.BYRANK key rank [rank …]`, and `TDIGEST.BYREVRANK`. <https://redis.io/commands/tdigest.byrank/>
pub(crate) fn by_rank<const REVERSE: bool>(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let (digest, out) = existing::<TDigest>(d, args[1], MISSING)?;
    let ranks = numbers(args, |word| {
        let rank = parse_i64(word).ok_or(error!("error parsing rank"))?;
        u64::try_from(rank).map_err(|_| error!("rank needs to be non negative"))
    })?;
    out.array(ranks.len());
    (ranks.into_iter()).for_each(|rank| out.double(digest.by_rank(rank, REVERSE)));
    Ok(())
}

/// Redis 8.8 gives no estimate of a distribution that has one observation.
fn if_several(digest: &TDigest, estimate: f64) -> f64 {
    if digest.weight > 1.0 {
        estimate
    } else {
        f64::NAN
    }
}

/// `TDIGEST.QUANTILE key quantile [quantile …]`. <https://redis.io/commands/tdigest.quantile/>
pub(crate) fn quantile(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let (digest, out) = existing::<TDigest>(d, args[1], MISSING)?;
    let quantiles = numbers(args, |word| match parse_f64(word) {
        None => Err(error!("error parsing quantile")),
        Some(quantile @ 0.0..=1.0) => Ok(quantile),
        Some(_) => Err(error!("quantile should be in [0,1]")),
    })?;
    out.array(quantiles.len());
    (quantiles.into_iter()).for_each(|it| out.double(if_several(digest, digest.quantile(it))));
    Ok(())
}

/// `TDIGEST.CDF key value [value …]`. <https://redis.io/commands/tdigest.cdf/>
pub(crate) fn cdf(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let (digest, out) = existing::<TDigest>(d, args[1], MISSING)?;
    let values = numbers(args, |word| {
        parse_f64(word).ok_or(error!("error parsing cdf"))
    })?;
    out.array(values.len());
    (values.into_iter()).for_each(|value| out.double(if_several(digest, digest.cdf(value))));
    Ok(())
}

/// `TDIGEST.TRIMMED_MEAN key low_cut_quantile high_cut_quantile`. <https://redis.io/commands/tdigest.trimmed_mean/>
pub(crate) fn trimmed_mean(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    existing::<TDigest>(d, args[1], MISSING)?;
    let low = parse_f64(args[2]).ok_or(error!("error parsing low_cut_percentile"))?;
    let high = parse_f64(args[3]).ok_or(error!("error parsing high_cut_percentile"))?;
    if ![low, high].iter().all(|cut| (0.0..=1.0).contains(cut)) {
        return Err(error!(
            "low_cut_percentile and high_cut_percentile should be in [0,1]"
        ));
    }
    if low >= high {
        return Err(error!(
            "low_cut_percentile should be lower than high_cut_percentile"
        ));
    }
    long::reply_from(d, args[1], async move |digest: &TDigest, out, pace| {
        out.double(if_several(
            digest,
            digest.trimmed_mean(low, high, pace).await,
        ));
    })
}

/// `TDIGEST.INFO key`. <https://redis.io/commands/tdigest.info/>
pub(crate) fn info(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let (digest, out) = existing::<TDigest>(d, args[1], MISSING)?;
    let figures = digest.figures();
    out.map(figures.len());
    reply_figures(out, &figures);
    Ok(())
}
