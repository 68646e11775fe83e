//! Reads a range of several series as one table, with a row for each time.

use alloc::vec::Vec;
use core::slice;

use reprise_base::resp::Output;
use reprise_keyspace::data::allowance::Allowance;
use reprise_keyspace::data::context::Data;
use reprise_keyspace::data::error::{CommandError, Outcome};
use reprise_keyspace::data::long::{self, Views};
use reprise_keyspace::data::options::wrong_arity;
use reprise_keyspace::data::pace::{LOOKUP, Pace};
use reprise_keyspace::store::Collection;
use reprise_value::number::parse_i64;

use super::range_options::{parse_aggregator_list, parse_range};
use super::read::latest;
use super::words::{Words, error};
use super::{find_to_read, reply};
use crate::aggregator::Aggregator;
use crate::range::{Range, Reader};
use crate::series::Series;

/// `TS.NRANGE numkeys key [key …] from to [options]`. <https://redis.io/commands/ts.nrange/>
pub(crate) fn nrange(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    read_table(d, args, false)
}

/// `TS.NREVRANGE numkeys key [key …] from to [options]`. <https://redis.io/commands/ts.nrevrange/>
pub(crate) fn nrevrange(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    read_table(d, args, true)
}

/// The rows of one series.
struct Column {
    /// The values in each row.
    width: usize,
    times: Vec<u64>,
    values: Vec<f64>,
    /// How many of its rows are replied.
    replied: usize,
}

fn read_table(d: &mut Data<'_>, args: &[&[u8]], reverse: bool) -> Outcome {
    let count = parse_i64(args[1]).filter(|count| *count > 0);
    let count = count.ok_or(error!("numkeys must be a positive integer"))?;
    let Some((keys, [from, to, options @ ..])) = args[2..].split_at_checked(count as usize) else {
        return Err(wrong_arity(args));
    };
    let mut options = options.to_vec();
    let mut aggregators = take_aggregators(&mut options, keys.len())?.into_iter();
    let words = Words {
        args,
        options: &options,
    };
    let (mut range, has_latest) = (
        parse_range([from, to], words, reverse)?,
        words.has("LATEST"),
    );
    let mut open_buckets = Vec::with_capacity(keys.len());
    for key in keys {
        let place = find_to_read(d, d.key(key))?;
        open_buckets.push(has_latest.then(|| latest(d, args, key, place)).flatten());
    }
    let values = keys
        .iter()
        .map(|key| d.keyspace.store.object(d.db, d.key(key)));
    let views = Views::new(d.db, keys, &Vec::from_iter(values));
    let mut allowance = d.allowance_to_reply();
    long::begin_reply(d, views, async move |values, out, pace| {
        let (mut reader, mut columns) = (Reader::within(allowance.part()), Vec::new());
        for (value, latest) in values.iter().zip(open_buckets) {
            let series = value.and_then(Series::of).expect("its type was checked");
            if let Some((aggregation, own)) = range.aggregation.as_mut().zip(aggregators.next()) {
                aggregation.aggregators = own;
            }
            let mut column = Column {
                width: (range.aggregation.as_ref()).map_or(1, |it| it.aggregators.len()),
                times: Vec::new(),
                values: Vec::new(),
                replied: 0,
            };
            let show = |time, values: &[f64]| {
                column.times.push(time);
                column.values.extend_from_slice(values);
            };
            reader
                .read((series.retained(), latest), &range, pace, show)
                .await?;
            allowance.grow_by(size_of_val(&*column.times) + size_of_val(&*column.values))?;
            columns.push(column);
            pace.spend(LOOKUP).await;
        }
        reply_rows(out, &mut columns, &range, &mut allowance, pace).await
    })
}

/// The aggregators of each key, if there are several keys. Only the first key's stay in `options`.
fn take_aggregators(
    options: &mut Vec<&[u8]>,
    keys: usize,
) -> Result<Vec<Vec<Aggregator>>, CommandError> {
    const WRONG_NUMBER: CommandError =
        error!("the number of AGGREGATION arguments must be equal to numkeys");
    let words = Words { args: &[], options };
    let Some(at) = words.position("AGGREGATION").filter(|_| keys > 1) else {
        return Ok(Vec::new());
    };
    let parse = |index: usize| match options.get(at + 1 + index) {
        Some(names) if parse_i64(names).is_none() => parse_aggregator_list(names),
        _ => Err(WRONG_NUMBER),
    };
    let aggregators = (0..keys).map(parse).collect::<Result<_, _>>()?;
    if (options.get(at + 1 + keys)).is_some_and(|word| Aggregator::named(word).is_some()) {
        return Err(WRONG_NUMBER);
    }
    options.drain(at + 2..at + 1 + keys);
    Ok(aggregators)
}

/// Where a series has no row for a time, its values are NaN.
async fn reply_rows(
    out: &mut Output,
    columns: &mut [Column],
    range: &Range,
    allowance: &mut Allowance,
    pace: &mut Pace,
) -> Outcome {
    /// Units of work to reply a value.
    const SHOWN_VALUE: usize = 5;
    let width: usize = columns.iter().map(|column| column.width).sum();
    let (mut rows, mut count) = (out.blank(), 0);
    while count < range.count {
        let times = columns
            .iter()
            .filter_map(|it| it.times.get(it.replied).copied());
        let Some(time) = (if range.reverse {
            times.max()
        } else {
            times.min()
        }) else {
            break;
        };
        let start = rows.position();
        rows.array(2);
        rows.int(time.min(i64::MAX as u64) as i64);
        rows.array(width);
        for column in &mut *columns {
            let mut values = slice::from_ref(&f64::NAN);
            if column.times.get(column.replied) == Some(&time) {
                values = &column.values[column.replied * column.width..][..column.width];
                column.replied += 1;
            }
            (values.iter().cycle().take(column.width))
                .for_each(|value| reply::value(&mut rows, *value));
            pace.spend(column.width * SHOWN_VALUE).await;
        }
        allowance.grow_by((rows.position() - start) as usize)?;
        count += 1;
    }
    out.array(count);
    out.append(rows);
    Ok(())
}
