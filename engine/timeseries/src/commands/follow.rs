//! `TS.READ`, with which a client follows a series as it grows.

use alloc::string::ToString;
use alloc::vec::Vec;

use reprise_keyspace::client::{Null, WaitKind};
use reprise_keyspace::data::collection::of;
use reprise_keyspace::data::context::Data;
use reprise_keyspace::data::error::{CommandError, Outcome};
use reprise_keyspace::data::options::wrong_arity;
use reprise_keyspace::data::waiting::Wait;
use reprise_value::number::parse_i64;

use super::read::reply_range;
use super::words::{Words, parse_time};
use crate::range::Range;
use crate::series::Series;

/// Unlike the other errors of series, these have no code.
const TIMEOUT: CommandError =
    CommandError::fixed("TSDB: BLOCK milliseconds must be a non-negative integer");
const MIN_COUNT: CommandError =
    CommandError::fixed("TSDB: BLOCK min_count must be a positive integer");
const MAX_COUNT: CommandError = CommandError::fixed("TSDB: MAX_COUNT must be a positive integer");
const COUNTS: CommandError = CommandError::fixed("TSDB: BLOCK min_count must be <= MAX_COUNT");
const TIMESTAMP: CommandError = CommandError::fixed("TSDB: invalid timestamp");
const CANNOT_BLOCK: CommandError = CommandError::fixed(
    "TSDB: blocking TS.READ (with BLOCK) is not allowed inside MULTI, EVAL, or a deny-blocking context",
);

/// The option `BLOCK`.
#[derive(Clone, Copy)]
struct Block {
    /// 0 for none.
    timeout_ms: u64,
    min_count: usize,
}

/// `TS.READ key timestamp [BLOCK milliseconds min_count] [MAX_COUNT count]`. <https://redis.io/commands/ts.read/>
pub(crate) fn read(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let (block, max_count) = parse_options(Words::new(args, 3))?;
    let time = parse_time(args[2]);
    if time.is_none() && !matches!(args[2], b"-" | b"+" | b"$") {
        return Err(TIMESTAMP);
    }
    let place = d.lookup_read(d.first_key(args[1]));
    let series = place
        .map(|place| of::<Series>(d.value(place)))
        .transpose()?;
    let from = match (args[2], series.and_then(|series| series.samples.last())) {
        (b"+", Some(last)) => last.time,
        (b"$", Some(last)) => last.time.saturating_add(1),
        _ => time.unwrap_or(0),
    };
    let has =
        |count| series.is_some_and(|it| it.samples.has_from(from.max(it.retained().oldest), count));
    if let Some(block) = block.filter(|block| !has(block.min_count)) {
        return wait(d, (args[1], place.is_some()), (from, max_count), block);
    }
    let Some(place) = place else {
        d.out.array(0);
        return Ok(());
    };
    let range = Range {
        from,
        count: max_count,
        ..Range::ALL
    };
    reply_range(d, (args[1], place), range, None)
}

fn parse_options(words: Words<'_>) -> Result<(Option<Block>, usize), CommandError> {
    let (block, max_count) = (words.after("BLOCK"), words.after("MAX_COUNT"));
    if words.options.len() != block.map_or(0, |_| 3) + max_count.map_or(0, |_| 2) {
        return Err(wrong_arity(words.args));
    }
    let number = |words: &[&[u8]], at: usize| parse_i64(words.get(at)?);
    let positive = |number: i64| usize::try_from(number).ok().filter(|it| *it > 0);
    let block = block.map(|words| {
        let (timeout_ms, min_count) = number(words, 0).zip(number(words, 1)).ok_or(TIMEOUT)?;
        Ok::<_, CommandError>(Block {
            timeout_ms: timeout_ms.try_into().or(Err(TIMEOUT))?,
            min_count: positive(min_count).ok_or(MIN_COUNT)?,
        })
    });
    let block = block.transpose()?;
    let max_count = max_count.map_or(positive(i64::MAX), |words| positive(number(words, 0)?));
    match max_count.ok_or(MAX_COUNT)? {
        max_count if block.is_some_and(|block| block.min_count > max_count) => Err(COUNTS),
        max_count => Ok((block, max_count)),
    }
}

/// Blocks the client with a command in which `+` and `$` have become times. After its timeout it gets the samples that there are.
fn wait(
    d: &mut Data<'_>,
    (key, has_key): (&[u8], bool),
    (from, max_count): (u64, usize),
    block: Block,
) -> Outcome {
    if !d.may_block || d.scripted {
        return Err(CANNOT_BLOCK);
    }
    let text = |number: u64| Vec::from(number.to_string());
    // No sample can follow one at the highest time, which the command could not name.
    let (from, min_count, max_count) = match i64::try_from(from) {
        Ok(_) => (text(from), block.min_count, max_count),
        Err(_) => (b"$".into(), 1, 1),
    };
    let partial = [
        b"TS.READ".into(),
        key.into(),
        from,
        b"MAX_COUNT".into(),
        text(max_count as u64),
    ];
    let blocking = [
        b"BLOCK".into(),
        text(block.timeout_ms),
        text(min_count as u64),
    ];
    let until_us = (d.now.mono_us).saturating_add(block.timeout_ms.saturating_mul(1000));
    d.block(Wait {
        keys: &[key],
        kind: WaitKind::Registered,
        until_us: (block.timeout_ms > 0).then_some(until_us),
        null: Null::Partial {
            words: partial.len(),
            has_key,
        },
        instead: Some(partial.into_iter().chain(blocking).collect()),
    });
    Ok(())
}
