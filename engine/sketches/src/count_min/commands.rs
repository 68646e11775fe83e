//! The commands `CMS.…`.

use alloc::vec::Vec;
use core::mem;

use reprise_base::data_type::DataType;
use reprise_keyspace::data::collection::{edit, edit_and_reply, find, put};
use reprise_keyspace::data::context::Data;
use reprise_keyspace::data::error::{CommandError, Outcome};
use reprise_keyspace::data::long;
use reprise_keyspace::data::options::{is, wrong_arity};
use reprise_keyspace::store::Collection;
use reprise_value::number::{parse_f64, parse_i64};
use smallvec::SmallVec;

use super::{CountMin, DEFAULT_CELL_BYTES, cell_size};
use crate::command::{existing, inspect, natural, reply_figures, was_accepted};

const MISSING: CommandError = CommandError::fixed("CMS: key does not exist");
const OVERFLOW: &str = "CMS: INCRBY overflow";
const UNDERFLOW: &str = "CMS: INCRBY underflow";

/// `CMS.INITBYDIM key width depth [CELL_SIZE bytes]`. <https://redis.io/commands/cms.initbydim/>
pub(crate) fn initbydim(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let size = |word, error| natural(word).filter(|size| *size > 0).ok_or(error);
    create(d, args, || {
        let width = size(args[2], CommandError::fixed("CMS: invalid width"))?;
        let depth = size(args[3], CommandError::fixed("CMS: invalid depth"))?;
        Ok((width, depth))
    })
}

/// `CMS.INITBYPROB key error probability [CELL_SIZE bytes]`. <https://redis.io/commands/cms.initbyprob/>
pub(crate) fn initbyprob(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let share = |word, error| {
        let share = parse_f64(word).filter(|share| *share > 0.0 && *share < 1.0);
        share.ok_or(CommandError::fixed(error))
    };
    create(d, args, || {
        let error = share(args[2], "CMS: invalid overestimation value")?;
        let probability = share(args[3], "CMS: invalid prob value")?;
        Ok(dimensions(error, probability))
    })
}

/// The width and depth with which an estimate is too large by more than `error` times the total, with at most this
/// probability.
pub(super) fn dimensions(error: f64, probability: f64) -> (u64, u64) {
    // Redis has only the precision of a float here.
    let log = |number: f64| libm::log10((number as f32).into()) as f32;
    let depth = libm::ceilf(log(probability) / log(0.5));
    (libm::ceil(2.0 / error) as u64, depth as u64)
}

fn create(
    d: &mut Data<'_>,
    args: &[&[u8]],
    dimensions: impl FnOnce() -> Result<(u64, u64), CommandError>,
) -> Outcome {
    if !matches!(args.len(), 4 | 6) {
        return Err(wrong_arity(args));
    }
    let key = d.first_key(args[1]);
    if d.lookup_write(key).is_some() {
        return Err(CommandError::fixed("CMS: key already exists"));
    }
    let (width, depth) = dimensions()?;
    if !(1..=i64::MAX as u64).contains(&width.saturating_mul(depth)) {
        return Err(CommandError::fixed("CMS: invalid init arguments"));
    }
    let cell_bytes = match args[4..] {
        [] => DEFAULT_CELL_BYTES,
        [word, bytes] if is(word, "CELL_SIZE") => (natural(bytes).and_then(cell_size))
            .ok_or(CommandError::fixed("CMS: CELL_SIZE must be 1, 2, 4 or 8"))?,
        _ => return Err(CommandError::fixed("CMS: unknown argument")),
    };
    let sketch = CountMin::new(width, depth, cell_bytes).ok_or(CommandError::fixed(
        "CMS: Insufficient memory to create the key",
    ))?;
    d.check_growth(sketch.memory())?;
    put(d, key, sketch);
    d.out.ok();
    Ok(())
}

/// `CMS.INCRBY key item increment [item increment …]`. <https://redis.io/commands/cms.incrby/>
pub(crate) fn incrby(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let (pairs, []) = args[2..].as_chunks::<2>() else {
        return Err(wrong_arity(args));
    };
    let key = d.first_key(args[1]);
    let place = find::<CountMin>(d, key)?.ok_or(MISSING)?;
    let increment = |[_, word]: &[&[u8]; 2]| match parse_i64(word) {
        None => Err(CommandError::fixed("CMS: Cannot parse number")),
        Some(i64::MIN) => Err(CommandError::fixed("CMS: invalid increment")),
        Some(number) => Ok(number),
    };
    let increments: SmallVec<i64, 8> = pairs.iter().map(increment).collect::<Result<_, _>>()?;
    // We journal no increment that overflows. One that a file or a primary has may be from before Redis 8.12 refused it.
    let may_saturate = was_accepted(d);
    let mut journalled = SmallVec::<&[u8], 8>::from(&args[..2]);
    edit_and_reply(d, key, place, |sketch: &mut CountMin, out, _| {
        out.array(pairs.len());
        for (pair @ [item, _], increment) in pairs.iter().zip(increments) {
            match sketch.add(item, increment) {
                Some(estimate) => out.int(estimate as i64),
                None if may_saturate
                    && increment > 0
                    && sketch.cell_bytes() == DEFAULT_CELL_BYTES =>
                {
                    sketch.add_saturating(item, increment as u64);
                    out.error(OVERFLOW);
                }
                None => {
                    out.error(if increment < 0 { UNDERFLOW } else { OVERFLOW });
                    continue;
                }
            }
            journalled.extend(*pair);
        }
    });
    if journalled.len() < args.len() {
        if journalled.len() == 2 {
            // The key counts as changed, as in Redis.
            journalled.extend([args[2], b"0"]);
        }
        d.keyspace.effects.instead(d.db, &journalled);
    }
    Ok(())
}

/// `CMS.QUERY key item [item …]`. <https://redis.io/commands/cms.query/>
pub(crate) fn query(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let (sketch, out) = existing::<CountMin>(d, args[1], MISSING)?;
    out.array(args.len() - 2);
    (args[2..].iter()).for_each(|item| out.int(sketch.estimate(item) as i64));
    Ok(())
}

/// The number of sources of `CMS.MERGE`.
fn source_count(args: &[&[u8]]) -> Result<usize, CommandError> {
    let count = parse_i64(args[2]).ok_or(CommandError::fixed("CMS: invalid numkeys"))?;
    let (count, words) = (count.max(0) as usize, &args[3..]);
    let error = match words.iter().position(|word| is(word, "weights")) {
        _ if count == 0 => "CMS: Number of keys must be positive",
        None if words.len() != count => "CMS: wrong number of keys",
        Some(at) if at != count || words.len() != 2 * at + 1 => "CMS: wrong number of keys/weights",
        _ => return Ok(count),
    };
    Err(CommandError::fixed(error))
}

/// `CMS.MERGE destination numkeys source [source …] [WEIGHTS weight [weight …]]`. The old counts of the destination are
/// lost, unless it is a source. <https://redis.io/commands/cms.merge/>
pub(crate) fn merge(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let destination = inspect::<CountMin>(d, args[1])?.ok_or(MISSING)?;
    let (grid, cell_bytes) = (destination.grid, destination.cell_bytes());
    let (sources, rest) = args[3..].split_at(source_count(args)?);
    let mut weights = Vec::with_capacity(sources.len());
    for (index, source) in sources.iter().enumerate() {
        let weight = rest.get(1 + index).map_or(Some(1), |word| parse_i64(word));
        weights.push(weight.ok_or(CommandError::fixed("CMS: invalid weight value"))?);
        let source = inspect::<CountMin>(d, source)?.ok_or(MISSING)?;
        if source.grid != grid {
            return Err(CommandError::fixed("CMS: width/depth is not equal"));
        }
        if source.cell_bytes() != cell_bytes {
            return Err(CommandError::fixed("CMS: cell size is not equal"));
        }
    }
    let accepts = |value: &_| CountMin::of(value).is_some();
    let merged = long::build(d, sources, accepts, async move |values, pace| {
        let sketches = values.iter().flatten().flat_map(|it| CountMin::of(it));
        let merged = CountMin::merged(&Vec::from_iter(sketches.zip(weights)), pace).await;
        merged.ok_or(CommandError::fixed("CMS: MERGE overflow"))
    })?;
    let Some(merged) = merged else {
        return Ok(());
    };
    let key = d.first_key(args[1]);
    let place = find::<CountMin>(d, key)?.ok_or(MISSING)?;
    let old = edit(d, key, Some(place), |sketch| mem::replace(sketch, merged));
    d.keyspace.store.discard_object(old.into_object());
    d.out.ok();
    Ok(())
}

/// `CMS.INFO key`. <https://redis.io/commands/cms.info/>
pub(crate) fn info(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let (sketch, out) = existing::<CountMin>(d, args[1], MISSING)?;
    let figures = sketch.figures();
    out.map(figures.len());
    reply_figures(out, &figures);
    Ok(())
}
