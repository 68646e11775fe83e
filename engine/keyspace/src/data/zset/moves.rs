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
use crate::data::draft::{self, Writing, typed};
use crate::data::effects::Effects;
use crate::data::error::{CommandError, Outcome};
use crate::data::limits::zset_limits;
use crate::data::waiting::timeout_seconds;
use crate::resp::Output;
use crate::value::hash::Limits;
use crate::value::number::{parse_i64, write_f64};
use crate::value::zset::ZSet;

/// Most members in one journalled command.
const JOURNALLED_MAX: usize = 1024;

/// The units of work to move, journal and reply one member, and how many a draft moves between two looks at its pace.
const MEMBER_UNITS: usize = 40;
const DRAFTED_AT_ONCE: usize = 32;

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

/// Looks both keys up, and returns their sets. `None` if nothing can move.
fn find_sets<'d>(
    d: &'d mut Data<'_>,
    args: &[&[u8]],
) -> Result<Option<(&'d ZSet, Option<&'d ZSet>)>, CommandError> {
    let (source, destination) = (d.first_key(args[1]), d.key(args[2]));
    if find::<ZSet>(d, source)?.is_none() {
        return Ok(None);
    }
    let to = find::<ZSet>(d, destination)?;
    // The lookup of the destination may have deleted an expired key, which invalidates places.
    let from = (d.keyspace.store.find(d.db, source)).filter(|_| source.bytes != destination.bytes);
    Ok(at(d, from).map(|set| (set, at(d, to))))
}

/// Moves and replies these members. `event` is that of the source.
fn move_members(d: &mut Data<'_>, args: &[&[u8]], event: &'static str, chosen: &Chosen) {
    if chosen.is_empty() {
        return d.out.null_array();
    }
    let (source, destination) = (d.key(args[1]), d.key(args[2]));
    let from = d.keyspace.store.find(d.db, source);
    edit(d, source, from, |set, _| remove(set, chosen));
    end_removal(d, args[1], event);
    let to = d.keyspace.store.find(d.db, destination);
    if edit(d, destination, to, |set, limits| add(set, chosen, limits)) > 0 {
        d.notify(NotifyEvents::ZSET, "zadd", destination.bytes);
    }
    journal(&mut d.keyspace.effects, d.db, args, chosen);
    d.out.array(chosen.len());
    reply(d.out, chosen);
}

fn remove(set: &mut ZSet, chosen: &Chosen) -> usize {
    chosen
        .iter()
        .filter_map(|(member, _)| set.remove(member))
        .count()
}

/// Publishes the source's event, and deletes it if it is empty.
fn end_removal(d: &mut Data<'_>, source: &[u8], event: &'static str) {
    let key = d.key(source);
    d.notify(NotifyEvents::ZSET, event, source);
    if let Some(place) = d.keyspace.store.find(d.db, key) {
        collection::delete_if_empty::<ZSet>(d, key, place);
    }
}

/// Returns how many members were not there with their score.
fn add(set: &mut ZSet, chosen: &Chosen, limits: &Limits) -> usize {
    set.expect(chosen.len(), limits);
    let is_change = |(member, score): &&(Vec<u8>, f64)| {
        let old = set.score(member);
        set.set(member, *score, limits);
        old != Some(*score)
    };
    chosen.iter().filter(is_change).count()
}

fn reply(out: &mut Output, chosen: &Chosen) {
    for (member, score) in chosen {
        out.array(2);
        out.bulk(member);
        out.double(*score);
    }
}

/// Moves the members at the ranks that `choose` gives, from the highest down if `back`. Many are moved in a [draft].
fn move_ranks(
    d: &mut Data<'_>,
    args: &[&[u8]],
    (event, back): (&'static str, bool),
    choose: impl FnOnce(&ZSet) -> Range<usize>,
) -> Outcome {
    let Some((ranks, has_destination)) =
        find_sets(d, args)?.map(|(from, to)| (choose(from), to.is_some()))
    else {
        d.out.null_array();
        return Ok(());
    };
    let keys = &args[1..2 + usize::from(has_destination)];
    if draft::threshold(d).is_some_and(|most| ranks.len() * MEMBER_UNITS > most) {
        let limits = zset_limits(d.config, &d.keyspace.store);
        draft::begin(d, args, keys, async move |values, w| {
            let mut new = ZSet::default();
            let (from, to) = values.split_at_mut(1);
            let sets = (typed(&mut from[0]), to.first_mut().map_or(&mut new, typed));
            let changes = move_in_steps(sets, (ranks, back), &limits, w).await;
            (changes, new)
        });
    } else if let Some((changes, new)) = draft::commit::<(usize, ZSet)>(d, keys) {
        end_removal(d, args[1], event);
        collection::put(d, d.key(args[2]), new);
        if changes > 0 {
            d.notify(NotifyEvents::ZSET, "zadd", args[2]);
        }
    } else {
        let source = at(d, d.keyspace.store.find(d.db, d.key(args[1])));
        let chosen = source.map_or_else(Vec::new, |set| at_ranks(set, ranks, back));
        move_members(d, args, event, &chosen);
    }
    Ok(())
}

/// Returns the number of changes in the destination.
async fn move_in_steps(
    (from, to): (&mut ZSet, &mut ZSet),
    (mut ranks, back): (Range<usize>, bool),
    limits: &Limits,
    w: &mut Writing<'_>,
) -> usize {
    let mut changes = 0;
    w.out.array(ranks.len());
    while !ranks.is_empty() {
        let count = ranks.len().min(DRAFTED_AT_ONCE);
        let first = if back { ranks.end - count } else { ranks.start };
        let chosen = at_ranks(from, first..first + count, back);
        ranks.end -= remove(from, &chosen);
        changes += add(to, &chosen, limits);
        journal(w.effects, w.db, w.args, &chosen);
        reply(w.out, &chosen);
        for (member, _) in &chosen {
            w.pace.spend_on(MEMBER_UNITS, member).await;
        }
    }
    changes
}

fn journal(effects: &mut Effects, db: usize, args: &[&[u8]], chosen: &Chosen) {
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
        effects.instead(db, &removal);
        effects.instead(db, &addition);
    }
}

fn move_from_end(d: &mut Data<'_>, args: &[&[u8]], end: End, count: usize) -> Outcome {
    move_ranks(d, args, (end.event(), end == End::Max), |set| {
        match (end, count.min(set.len())) {
            (End::Min, count) => 0..count,
            (End::Max, count) => set.len() - count..set.len(),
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
    move_ranks(d, args, ("zrem", false), |set| {
        let ranks = set.score_ranks(&range);
        ranks.start..ranks.start + count.min(ranks.len())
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
    let chosen = find_sets(d, args)?.map_or_else(Vec::new, |(source, destination)| {
        let mut seen = BTreeSet::new();
        let may_move = |member: &[u8]| match destination.and_then(|set| set.score(member)) {
            Some(_) => !nx,
            None => !xx,
        };
        (members.iter())
            .filter(|member| may_move(member) && seen.insert(**member))
            .filter_map(|member| Some((member.to_vec(), source.score(member)?)))
            .collect()
    });
    move_members(d, args, "zrem", &chosen);
    Ok(())
}
