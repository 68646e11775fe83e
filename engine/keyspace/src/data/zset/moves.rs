//! Commands that move members to another sorted set, as in Redis 8.12. They are journalled as ZREM and ZADD, which all
//! replicas know.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::ops::Range;

use super::pop::{End, wait};
use super::range::score_range;
use super::{at, edit};
use crate::config::NotifyEvents;
use crate::data::collection::{self, find};
use crate::data::context::Data;
use crate::data::error::{CommandError, Outcome};
use crate::data::waiting::timeout_seconds;
use crate::value::number::{parse_i64, write_f64};
use crate::value::zset::ZSet;

/// Most members in one journalled command.
const JOURNALLED_MAX: usize = 1024;

/// Members with their scores.
type Chosen = Vec<(Vec<u8>, f64)>;

fn positive(word: &[u8], error: &'static str) -> Result<usize, CommandError> {
    let count = parse_i64(word).and_then(|count| usize::try_from(count).ok());
    count
        .filter(|count| *count > 0)
        .ok_or(CommandError::fixed(error))
}

/// Parses `[COUNT n]`.
fn parse_count(words: &[&[u8]], default: usize) -> Result<usize, CommandError> {
    match words {
        [] => Ok(default),
        [word, count] if word.eq_ignore_ascii_case(b"count") => {
            positive(count, "ERR count should be greater than 0")
        }
        _ => Err(CommandError::SYNTAX),
    }
}

fn at_ranks(set: &ZSet, ranks: Range<usize>, back: bool) -> Chosen {
    let members = set.slice(ranks, back);
    members
        .map(|(member, score)| (member.text().to_vec(), score))
        .collect()
}

/// Moves and replies what `choose` picks from the source, with a look at the destination. `event` is that of the source.
fn move_members(
    d: &mut Data<'_>,
    args: &[&[u8]],
    event: &'static str,
    choose: impl FnOnce(&ZSet, Option<&ZSet>) -> Chosen,
) -> Outcome {
    let (source, destination) = (d.first_key(args[1]), d.key(args[2]));
    let to = match find::<ZSet>(d, source)? {
        Some(_) => find::<ZSet>(d, destination)?,
        None => {
            d.out.null_array();
            return Ok(());
        }
    };
    // The lookup of the destination may have deleted an expired key, which invalidates places.
    let from = (d.keyspace.store.find(d.db, source)).filter(|_| source.bytes != destination.bytes);
    let chosen = at(d, from).map_or_else(Vec::new, |set| choose(set, at(d, to)));
    let Some(place) = from.filter(|_| !chosen.is_empty()) else {
        d.out.null_array();
        return Ok(());
    };
    edit(d, source, from, |set, _| {
        chosen
            .iter()
            .filter_map(|(member, _)| set.remove(member))
            .count()
    });
    d.notify(NotifyEvents::ZSET, event, source.bytes);
    collection::delete_if_empty::<ZSet>(d, source, place);
    let to = d
        .keyspace
        .store
        .find(d.db, destination)
        .filter(|_| to.is_some());
    let changes = edit(d, destination, to, |set, limits| {
        set.expect(chosen.len(), limits);
        let is_change = |(member, score): &&(Vec<u8>, f64)| {
            let old = set.score(member);
            set.set(member, *score, limits);
            old != Some(*score)
        };
        chosen.iter().filter(is_change).count()
    });
    if changes > 0 {
        d.notify(NotifyEvents::ZSET, "zadd", destination.bytes);
    }
    journal(d, args, &chosen);
    d.out.array(chosen.len());
    for (member, score) in &chosen {
        d.out.array(2);
        d.out.bulk(member);
        d.out.double(*score);
    }
    Ok(())
}

fn journal(d: &mut Data<'_>, args: &[&[u8]], chosen: &Chosen) {
    let effects = &mut d.keyspace.effects;
    effects.nothing();
    if !effects.are_read() {
        return;
    }
    for some in chosen.chunks(JOURNALLED_MAX) {
        let mut scores = alloc::vec![Vec::new(); some.len()];
        let (mut removal, mut addition) =
            (Vec::from([b"ZREM", args[1]]), Vec::from([b"ZADD", args[2]]));
        for ((member, score), text) in some.iter().zip(&mut scores) {
            write_f64(text, *score);
            removal.push(member);
            addition.extend([&text[..], &member[..]]);
        }
        effects.instead(d.db, &removal);
        effects.instead(d.db, &addition);
    }
}

fn move_from_end(d: &mut Data<'_>, args: &[&[u8]], end: End, count: usize) -> Outcome {
    move_members(d, args, end.event(), |set, _| {
        match (end, count.min(set.len())) {
            (End::Min, count) => at_ranks(set, 0..count, false),
            (End::Max, count) => at_ranks(set, set.len() - count..set.len(), true),
        }
    })
}

/// `ZMOVE source destination MIN|MAX|BYSCORE min max [COUNT n]`. <https://redis.io/commands/zmove/>
pub fn zmove(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    if !args[3].eq_ignore_ascii_case(b"byscore") {
        return move_from_end(d, args, End::parse(args[3])?, parse_count(&args[4..], 1)?);
    }
    let [min, max, rest @ ..] = &args[4..] else {
        return Err(CommandError::wrong_arity("zmove"));
    };
    let (range, count) = (score_range(min, max)?, parse_count(rest, usize::MAX)?);
    move_members(d, args, "zrem", |set, _| {
        let ranks = set.score_ranks(&range);
        at_ranks(
            set,
            ranks.start..ranks.start + count.min(ranks.len()),
            false,
        )
    })
}

/// `BZMOVE source destination MIN|MAX timeout [COUNT n]`. <https://redis.io/commands/bzmove/>
pub fn bzmove(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let (end, until_us) = (End::parse(args[3])?, timeout_seconds(args[4], d.now)?);
    let count = parse_count(&args[5..], 1)?;
    if find::<ZSet>(d, d.first_key(args[1]))?.is_none() && args[1] != args[2] {
        wait(d, &args[1..2], until_us);
        return Ok(());
    }
    move_from_end(d, args, end, count)
}

/// `ZMOVEMEMBER source destination [NX|XX] MEMBERS n member …`. <https://redis.io/commands/zmovemember/>
pub fn zmovemember(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let (mut nx, mut xx, mut members, mut rest) = (false, false, None, &args[3..]);
    while let Some(word) = rest.split_off_first() {
        let is = |name: &str| word.eq_ignore_ascii_case(name.as_bytes());
        if is("nx") && !nx {
            nx = true;
        } else if is("xx") && !xx {
            xx = true;
        } else if let (true, Some(count)) =
            (is("members") && members.is_none(), rest.split_off_first())
        {
            let count = positive(count, "ERR Number of members must be a positive integer")?;
            members = Some(rest.split_off(..count).ok_or(CommandError::fixed(
                "ERR The `num-members` parameter must match the number of arguments",
            ))?);
        } else {
            return Err(CommandError::SYNTAX);
        }
    }
    let members = members.ok_or(CommandError::fixed(
        "ERR Mandatory argument MEMBERS is missing",
    ))?;
    if nx && xx {
        return Err(CommandError::fixed(
            "ERR XX and NX options at the same time are not compatible",
        ));
    }
    move_members(d, args, "zrem", |source, destination| {
        let mut seen = BTreeSet::new();
        let may_move = |member: &[u8]| match destination.and_then(|set| set.score(member)) {
            Some(_) => !nx,
            None => !xx,
        };
        (members.iter())
            .filter(|member| may_move(member) && seen.insert(**member))
            .filter_map(|member| Some((member.to_vec(), source.score(member)?)))
            .collect()
    })
}
