//! XLEN, XRANGE and XREVRANGE.

use super::{Item, range_end, range_start, reply_item, reply_items};
use crate::data::collection::{Reading, read};
use crate::data::context::Data;
use crate::data::error::{CommandError, Outcome};
use crate::data::keyword::is_keyword;
use crate::data::long;
use crate::data::pace::Pace;
use crate::data::string::integer;
use crate::resp::Output;
use crate::value::stream::Stream;

/// `XLEN key`. <https://redis.io/commands/xlen/>
pub fn xlen(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let Reading { value, out, .. } = read::<Stream>(d, args[1])?;
    out.int(value.map_or(0, |stream| stream.entries.len()) as i64);
    Ok(())
}

/// `XRANGE key start end [COUNT count]`. <https://redis.io/commands/xrange/>
pub fn xrange(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    range(d, args, false)
}

/// `XREVRANGE key end start [COUNT count]`. <https://redis.io/commands/xrevrange/>
pub fn xrevrange(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    range(d, args, true)
}

fn range(d: &mut Data<'_>, args: &[&[u8]], back: bool) -> Outcome {
    let (first, last) = if back {
        (args[3], args[2])
    } else {
        (args[2], args[3])
    };
    let start = range_start(first)?;
    let end = range_end(last)?;
    let mut count = None;
    let mut words = args[4..].iter();
    while let Some(word) = words.next() {
        match words.next() {
            Some(most) if is_keyword(word, b"count") => {
                count = Some(u64::try_from(integer(most)?).unwrap_or(0));
            }
            _ => return Err(CommandError::SYNTAX),
        }
    }
    let units = d.read_units();
    let Reading { value, out, .. } = read::<Stream>(d, args[1])?;
    let Some(stream) = value else {
        out.array(0);
        return Ok(());
    };
    let entries = &stream.entries;
    let len = entries.len() as usize;
    let most = count.map_or(len, |count| count.min(len as u64) as usize);
    // (An entry has an ID, and at least a field with its value.)
    if long::exceeds(units / 4, most, len, stream.memory_bytes()) {
        return long::reply_from(
            d,
            args[1],
            async move |stream: &Stream, out, pace| match back {
                true => {
                    reply_in_steps(out, stream.entries.range_back(start, end).take(most), pace)
                        .await
                }
                false => {
                    reply_in_steps(out, stream.entries.range(start, end).take(most), pace).await
                }
            },
        );
    }
    match count {
        Some(0) => out.null_array(),
        _ if back => {
            reply_items(out, entries.range_back(start, end), count.unwrap_or(0));
        }
        _ => {
            reply_items(out, entries.range(start, end), count.unwrap_or(0));
        }
    }
    Ok(())
}

/// Replies an array of entries.
pub(super) async fn reply_in_steps<'a>(
    out: &mut Output,
    items: impl Iterator<Item = Item<'a>>,
    pace: &mut Pace,
) {
    let (mut body, mut count) = (out.blank(), 0);
    for item in items {
        let start = body.position();
        reply_item(&mut body, &item);
        count += 1;
        // (The ID has to be formatted, and most of the other bytes are those of short fields.)
        pace.spend(5 + (body.position() - start) as usize / 8).await;
    }
    out.array(count);
    out.append(body);
}
