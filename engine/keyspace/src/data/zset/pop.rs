//! Commands that pop the members with the lowest or highest scores, blocking or not.

use super::range::remove_ranks;
use super::reply;
use crate::client::{Null, WaitKind};
use crate::config::NotifyEvents;
use crate::data::collection::{self, find, of};
use crate::data::context::Data;
use crate::data::error::{CommandError, Outcome};
use crate::data::long;
use crate::data::waiting::{Wait, timeout_seconds};
use crate::resp::Output;
use crate::store::{Key, Place};
use crate::value::listpack::Entry;
use crate::value::number::{ItoaBuffer, parse_i64};
use crate::value::zset::ZSet;

/// Which members are popped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum End {
    Min,
    Max,
}

impl End {
    pub(super) fn parse(word: &[u8]) -> Result<End, CommandError> {
        match word {
            _ if word.eq_ignore_ascii_case(b"min") => Ok(End::Min),
            _ if word.eq_ignore_ascii_case(b"max") => Ok(End::Max),
            _ => Err(CommandError::SYNTAX),
        }
    }

    pub(super) fn event(self) -> &'static str {
        match self {
            End::Min => "zpopmin",
            End::Max => "zpopmax",
        }
    }

    fn command(self) -> &'static [u8] {
        match self {
            End::Min => b"ZPOPMIN",
            End::Max => b"ZPOPMAX",
        }
    }
}

/// The form of the reply.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Shape {
    /// Members and scores in a flat array.
    Flat,
    /// Pairs of member and score.
    Nested,
    /// The key, the member and its score in a flat array.
    KeyFlat,
    /// The key, and an array of pairs.
    KeyNested,
}

impl Shape {
    /// Replies what comes before `count` members.
    #[inline]
    fn begin(self, out: &mut Output, key: &[u8], count: usize) {
        match self {
            Shape::Flat => out.array(count * 2),
            Shape::Nested => out.array(count),
            Shape::KeyFlat => {
                out.array(count * 2 + 1);
                out.bulk(key);
            }
            Shape::KeyNested => {
                out.array(2);
                out.bulk(key);
                out.array(count);
            }
        }
    }

    #[inline]
    fn reply(self, out: &mut Output, (member, score): (Entry<'_>, f64)) {
        if matches!(self, Shape::Nested | Shape::KeyNested) {
            out.array(2);
        }
        reply(out, member);
        out.double(score);
    }
}

/// Pops up to `count` members (at least one) from the set at `place`, and replies them. Returns how many; none if the
/// pop has to be [prepared](long::edit).
fn take(
    d: &mut Data<'_>,
    key: Key<'_>,
    place: Place,
    end: End,
    count: usize,
    shape: Shape,
) -> Result<usize, CommandError> {
    let set = of::<ZSet>(d.keyspace.store.entry(d.db, place).value())?;
    let (len, back) = (set.len(), end == End::Max);
    let count = count.min(len);
    let ranks = if back { len - count..len } else { 0..count };
    if count > 1 && long::exceeds(d.pop_units() / 2, count, len, set.memory_bytes()) {
        let before = long::view(d, key.bytes);
        if count < len && !remove_ranks(d, key, place, ranks.clone()) {
            return Ok(0);
        }
        shape.begin(d.out, key.bytes, count);
        popped(d, key, place, end, count, count == len);
        long::reply_from_view(d, before, async move |set: &ZSet, out, pace| {
            const REPLIED_PAIR: usize = 6;
            pace.announce(count * REPLIED_PAIR).await;
            for pair in set.slice(ranks, back) {
                shape.reply(out, pair);
                pace.spend_on(REPLIED_PAIR, &pair.0.text()).await;
            }
        })?;
        return Ok(count);
    }
    shape.begin(d.out, key.bytes, count);
    for pair in set.slice(ranks.clone(), back) {
        shape.reply(d.out, pair);
    }
    if count < len {
        collection::edit(d, key, Some(place), |set: &mut ZSet| {
            set.remove_range(ranks.start, count)
        });
    }
    popped(d, key, place, end, count, count == len);
    Ok(count)
}

/// Counts and publishes a pop, and deletes the key if it has taken `all`.
#[inline]
fn popped(d: &mut Data<'_>, key: Key<'_>, place: Place, end: End, count: usize, all: bool) {
    d.count_as(count.max(1));
    d.notify(NotifyEvents::ZSET, end.event(), key.bytes);
    if all {
        d.delete(key, place);
    }
}

/// The first of the keys that exists; it must be a sorted set.
fn first_found<'k>(
    d: &mut Data<'_>,
    keys: &[&'k [u8]],
) -> Result<Option<(Key<'k>, Place)>, CommandError> {
    for key in keys {
        let key = d.key(key);
        if let Some(place) = find::<ZSet>(d, key)? {
            return Ok(Some((key, place)));
        }
    }
    Ok(None)
}

fn pop(d: &mut Data<'_>, args: &[&[u8]], end: End) -> Outcome {
    let count = match &args[2..] {
        [] => None,
        [count] => {
            let count = parse_i64(count).and_then(|n| usize::try_from(n).ok());
            Some(count.ok_or(CommandError::fixed(
                "ERR value is out of range, must be positive",
            ))?)
        }
        _ => return Err(CommandError::SYNTAX),
    };
    let key = d.first_key(args[1]);
    let found = find::<ZSet>(d, key)?;
    let Some(place) = found.filter(|_| count != Some(0)) else {
        d.out.array(0);
        return Ok(());
    };
    let shape = if count.is_some() && d.out.resp3 {
        Shape::Nested
    } else {
        Shape::Flat
    };
    take(d, key, place, end, count.unwrap_or(1), shape)?;
    Ok(())
}

/// `ZPOPMIN key [count]`. <https://redis.io/commands/zpopmin/>
pub fn zpopmin(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    pop(d, args, End::Min)
}

/// `ZPOPMAX key [count]`. <https://redis.io/commands/zpopmax/>
pub fn zpopmax(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    pop(d, args, End::Max)
}

/// The arguments of ZMPOP and BZMPOP, from `numkeys` on.
struct MpopArgs<'a, 'b> {
    keys: &'b [&'a [u8]],
    end: End,
    count: usize,
}

impl<'a, 'b> MpopArgs<'a, 'b> {
    /// Parses `numkeys key [key …] MIN|MAX [COUNT count]`.
    fn parse(args: &'b [&'a [u8]]) -> Result<MpopArgs<'a, 'b>, CommandError> {
        let positive = |arg: &[u8], message| {
            let n = parse_i64(arg).filter(|n| *n > 0);
            n.and_then(|n| usize::try_from(n).ok())
                .ok_or(CommandError::fixed(message))
        };
        let keys = positive(args[0], "ERR numkeys should be greater than 0")?;
        let rest = args.get(1..).unwrap_or_default();
        let (Some(names), Some(end)) = (rest.get(..keys), rest.get(keys)) else {
            return Err(CommandError::SYNTAX);
        };
        let end = End::parse(end)?;
        let count = match &rest[keys + 1..] {
            [] => 1,
            [word, count, more @ ..] if word.eq_ignore_ascii_case(b"count") => {
                let count = positive(count, "ERR count should be greater than 0")?;
                if !more.is_empty() {
                    return Err(CommandError::SYNTAX);
                }
                count
            }
            _ => return Err(CommandError::SYNTAX),
        };
        Ok(MpopArgs {
            keys: names,
            end,
            count,
        })
    }

    /// Pops from the first key that exists, and journals what was popped.
    fn take(&self, d: &mut Data<'_>) -> Result<bool, CommandError> {
        let Some((key, place)) = first_found(d, self.keys)? else {
            return Ok(false);
        };
        let taken = take(d, key, place, self.end, self.count, Shape::KeyNested)?;
        if taken > 0 {
            let words = [
                self.end.command(),
                key.bytes,
                &ItoaBuffer::new(taken as i64),
            ];
            d.keyspace.effects.instead(d.db, &words);
        }
        Ok(true)
    }
}

/// `ZMPOP numkeys key [key …] MIN|MAX [COUNT count]`. <https://redis.io/commands/zmpop/>
pub fn zmpop(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let many = MpopArgs::parse(&args[1..])?;
    if !many.take(d)? {
        d.out.null_array();
    }
    Ok(())
}

/// `BZMPOP timeout numkeys key [key …] MIN|MAX [COUNT count]`. <https://redis.io/commands/bzmpop/>
pub fn bzmpop(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let many = MpopArgs::parse(&args[2..])?;
    let until_us = timeout_seconds(args[1], d.now)?;
    if !many.take(d)? {
        wait(d, many.keys, until_us);
    }
    Ok(())
}

pub(super) fn wait(d: &mut Data<'_>, keys: &[&[u8]], until_us: Option<u64>) {
    d.block(Wait {
        keys,
        kind: WaitKind::ZSet,
        until_us,
        null: Null::Array,
        instead: None,
    });
}

fn blocking_pop(d: &mut Data<'_>, args: &[&[u8]], end: End) -> Outcome {
    let (timeout, keys) = (args[args.len() - 1], &args[1..args.len() - 1]);
    let until_us = timeout_seconds(timeout, d.now)?;
    match first_found(d, keys)? {
        Some((key, place)) => {
            take(d, key, place, end, 1, Shape::KeyFlat)?;
            d.keyspace
                .effects
                .instead(d.db, &[end.command(), key.bytes]);
        }
        None => wait(d, keys, until_us),
    }
    Ok(())
}

/// `BZPOPMIN key [key …] timeout`. <https://redis.io/commands/bzpopmin/>
pub fn bzpopmin(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    blocking_pop(d, args, End::Min)
}

/// `BZPOPMAX key [key …] timeout`. <https://redis.io/commands/bzpopmax/>
pub fn bzpopmax(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    blocking_pop(d, args, End::Max)
}
