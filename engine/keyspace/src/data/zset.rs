//! Sorted set commands: those on single members here, the others in `zset/`.

mod algebra;
mod moves;
mod pop;
mod random;
mod range;

use alloc::vec::Vec;

pub use algebra::{zdiff, zdiffstore, zinter, zintercard, zinterstore, zunion, zunionstore};
pub use moves::{bzmove, zmove, zmovemember};
pub use pop::{bzmpop, bzpopmax, bzpopmin, zmpop, zpopmax, zpopmin};
pub use random::{zrandmember, zscan};
pub use range::{
    zcount, zlexcount, zrange, zrangebylex, zrangebyscore, zrangestore, zremrangebylex,
    zremrangebyrank, zremrangebyscore, zrevrange, zrevrangebylex, zrevrangebyscore,
};

use super::allowance::Allowance;
use super::collection;
use super::collection::{Reading, find, read};
use super::context::Data;
use super::error::{CommandError, Outcome};
use super::keyspace::Keyspace;
use super::limits::zset_limits;
use super::pace::{LOOKUP, Pace};
use super::texts::Texts;
use crate::config::NotifyEvents;
use crate::resp::Output;
use crate::store::{Collection, Key, Place};
use crate::value::hash::Limits;
use crate::value::listpack::Entry;
use crate::value::number::{parse_f64, write_f64};
use crate::value::zset::{Builder, Updated, ZSet};

/// The longest member: the encoding has 32-bit offsets.
const MAX_MEMBER_LEN: usize = u32::MAX as usize / 2;

/// Calls `change` with the sorted set at a key, which is created if absent. It returns its number of changes.
#[inline]
fn edit(
    d: &mut Data<'_>,
    key: Key<'_>,
    found: Option<Place>,
    change: impl FnOnce(&mut ZSet, &Limits) -> usize,
) -> usize {
    let limits = zset_limits(d.config, &d.keyspace.store);
    collection::edit_counted(d, key, found, |set| change(set, &limits))
}

/// The sorted set at a place that [`find`] returned.
fn at<'d>(d: &'d Data<'_>, found: Option<Place>) -> Option<&'d ZSet> {
    collection::of::<ZSet>(d.value(found?)).ok()
}

#[inline]
fn reply(out: &mut Output, member: Entry<'_>) {
    match member {
        Entry::Int(n) => out.bulk_int(n),
        Entry::Str(bytes) => out.bulk(bytes),
    }
}

/// Replies members, with `scores` also their scores: as a flat array in RESP2, as pairs in RESP3.
fn reply_members<'a>(
    out: &mut Output,
    members: impl ExactSizeIterator<Item = (Entry<'a>, f64)>,
    scores: bool,
) {
    begin_members(out, members.len(), scores);
    for member in members {
        reply_member(out, member, scores);
    }
}

/// Like [`reply_members`], in steps.
async fn reply_members_in_steps<'a>(
    out: &mut Output,
    members: impl ExactSizeIterator<Item = (Entry<'a>, f64)>,
    scores: bool,
    pace: &mut Pace,
) {
    begin_members(out, members.len(), scores);
    for member in members {
        reply_member(out, member, scores);
        pace.spend_on(if scores { 6 } else { 2 }, &member.0.text())
            .await;
    }
}

#[inline]
fn begin_members(out: &mut Output, count: usize, scores: bool) {
    let flat = scores && !out.resp3;
    out.array(count * (1 + usize::from(flat)));
}

#[inline(always)]
fn reply_member(out: &mut Output, (member, score): (Entry<'_>, f64), scores: bool) {
    if scores && out.resp3 {
        out.array(2);
    }
    reply(out, member);
    if scores {
        out.double(score);
    }
}

/// Puts distinct members into the order of a sorted set.
pub(super) async fn sort_members(members: &mut [(Entry<'_>, f64)], pace: &mut Pace) {
    #[inline(never)]
    fn by_text(a: Entry<'_>, b: Entry<'_>) -> core::cmp::Ordering {
        (*a.text()).cmp(&b.text())
    }
    let order = |a: &(Entry<'_>, f64), b: &(Entry<'_>, f64)| match a.1 == b.1 {
        true => by_text(a.0, b.0),
        false => (a.1 > b.1).cmp(&(a.1 < b.1)),
    };
    let all = 0..members.len();
    pace.sort(members, all, order).await;
}

/// A sorted set of distinct members that are in order, in the small encoding if they fit.
pub(super) async fn from_sorted<'a>(
    mut members: impl ExactSizeIterator<Item = (Entry<'a>, f64)>,
    (limits, allowance): (&Limits, &mut Allowance),
    pace: &mut Pace,
) -> Result<ZSet, CommandError> {
    let count = members.len();
    // Only in a set that may be small does the longest member matter.
    let looked_at = if count <= limits.max_entries {
        count
    } else {
        0
    };
    let few: Vec<_> = members.by_ref().take(looked_at).collect();
    let longest = few.iter().map(|(member, _)| member.text().len()).max();
    let mut set = Builder::new(count, longest.unwrap_or(0), limits);
    for (member, score) in few.into_iter().chain(members) {
        let text = member.text();
        set.push(&text, score);
        if allowance.grow_to(set.memory_bytes()).is_err() {
            pace.free(set.abandon().into_object()).await;
            return Err(allowance.refusal());
        }
        // The member's place in the index waits for memory, and the set grows into fresh pages.
        pace.spend_on(2 * LOOKUP, &text).await;
    }
    while let Some(indexed) = set.finish_step() {
        pace.spend(2 * indexed).await;
    }
    Ok(set.finish())
}

/// Stores the result at the destination, or deletes the destination if the result is empty.
fn store(d: &mut Data<'_>, key: &[u8], set: ZSet, event: &'static str) {
    let key = d.key(key);
    let len = set.len();
    if len > 0 {
        collection::put(d, key, set);
        d.notify(NotifyEvents::ZSET, event, key.bytes);
    } else {
        d.clear_destination(key);
    }
    d.out.int(len as i64);
}

/// Most members in one ZADD of [`journal_result`].
const MAX_JOURNALLED: usize = 512;

/// Journals the result of a command that has options which Redis 7.0 does not know: its replicas get the members. To be
/// called after the result was stored at `key`.
pub(crate) fn journal_result(d: &mut Data<'_>, key: &[u8]) {
    let key = d.key(key);
    let db = d.db;
    let Keyspace { store, effects, .. } = &mut *d.keyspace;
    if effects.dirty == 0 || !effects.are_read() {
        return;
    }
    effects.instead(db, &[b"DEL", key.bytes]);
    let Some(place) = store.find(db, key) else {
        return;
    };
    let Ok(set) = collection::of::<ZSet>(store.entry(db, place).value()) else {
        return;
    };
    for first in (0..set.len()).step_by(MAX_JOURNALLED) {
        let mut texts = Texts::default();
        let mut score = Vec::new();
        for (member, value) in set.range(first, MAX_JOURNALLED, false) {
            score.clear();
            write_f64(&mut score, value);
            texts.push(Entry::Str(&score));
            texts.push(member);
        }
        let mut words: Vec<&[u8]> = alloc::vec![b"ZADD", key.bytes];
        words.extend(texts.iter());
        effects.instead(db, &words);
    }
    super::bless::journal_again(d, key.bytes);
}

/// The options of ZADD.
#[derive(Clone, Copy, Default)]
struct Conditions {
    /// NX: only add new members.
    absent: bool,
    /// XX: only update existing members.
    present: bool,
    /// GT: only update if the new score is greater.
    greater: bool,
    /// LT: only update if the new score is less.
    less: bool,
    /// CH: reply the number of changed members, not only of new ones.
    changes: bool,
    /// INCR: the score is an increment.
    increment: bool,
}

impl Conditions {
    /// Parses the options before the first score; returns the remaining arguments.
    fn parse<'a, 'b>(mut self, args: &'b [&'a [u8]]) -> (Conditions, &'b [&'a [u8]]) {
        let mut rest = args;
        while let [word, tail @ ..] = rest {
            // Scores begin with a letter only in `inf` and `nan`, which no option looks like.
            let flag = match word.len() {
                2 if word.eq_ignore_ascii_case(b"nx") => &mut self.absent,
                2 if word.eq_ignore_ascii_case(b"xx") => &mut self.present,
                2 if word.eq_ignore_ascii_case(b"ch") => &mut self.changes,
                2 if word.eq_ignore_ascii_case(b"gt") => &mut self.greater,
                2 if word.eq_ignore_ascii_case(b"lt") => &mut self.less,
                4 if word.eq_ignore_ascii_case(b"incr") => &mut self.increment,
                _ => break,
            };
            *flag = true;
            rest = tail;
        }
        (self, rest)
    }

    /// Refuses contradictory options.
    fn check(self, pairs: usize) -> Result<(), CommandError> {
        if self.absent && self.present {
            return Err(CommandError::fixed(
                "ERR XX and NX options at the same time are not compatible",
            ));
        }
        if (self.absent && (self.greater || self.less)) || (self.greater && self.less) {
            return Err(CommandError::fixed(
                "ERR GT, LT, and/or NX options at the same time are not compatible",
            ));
        }
        if self.increment && pairs > 1 {
            return Err(CommandError::fixed(
                "ERR INCR option supports a single increment-element pair",
            ));
        }
        Ok(())
    }

    /// The new score of a member, `None` if the options forbid a change. It may be NaN.
    #[inline]
    fn decide(self, old: Option<f64>, score: f64) -> Option<f64> {
        let Some(old) = old else {
            return (!self.present).then_some(score);
        };
        if self.absent {
            return None;
        }
        let score = if self.increment { old + score } else { score };
        let forbidden = (self.less && score >= old) || (self.greater && score <= old);
        (!forbidden).then_some(score)
    }
}

/// ZADD and ZINCRBY.
fn add(d: &mut Data<'_>, args: &[&[u8]], conditions: Conditions) -> Outcome {
    let (c, pairs) = conditions.parse(&args[2..]);
    if pairs.is_empty() || pairs.len() % 2 == 1 {
        return Err(CommandError::SYNTAX);
    }
    c.check(pairs.len() / 2)?;
    let mut scores = smallvec::SmallVec::<f64, 8>::with_capacity(pairs.len() / 2);
    for pair in pairs.as_chunks::<2>().0 {
        scores.push(parse_f64(pair[0]).ok_or(CommandError::NOT_FLOAT)?);
    }
    if pairs.iter().any(|word| word.len() > MAX_MEMBER_LEN) {
        return Err(CommandError::TOO_LONG);
    }
    let key = d.first_key(args[1]);
    let found = find::<ZSet>(d, key)?;
    if found.is_none() && c.present {
        if c.increment {
            d.out.null();
        } else {
            d.out.int(0);
        }
        return Ok(());
    }
    let (mut added, mut changed) = (0, 0);
    let mut result = None;
    edit(d, key, found, |set, limits| {
        set.expect(scores.len(), limits);
        for (pair, score) in pairs.as_chunks::<2>().0.iter().zip(&scores) {
            let updated = set.update(pair[1], limits, |old| {
                result = c.decide(old, *score);
                result.filter(|score| !score.is_nan())
            });
            added += usize::from(updated == Updated::Added);
            changed += usize::from(updated == Updated::Changed);
        }
        added + changed
    });
    if c.increment && result.is_some_and(f64::is_nan) {
        return Err(CommandError::fixed(
            "ERR resulting score is not a number (NaN)",
        ));
    }
    if added + changed > 0 {
        let event = if c.increment { "zincr" } else { "zadd" };
        d.notify(NotifyEvents::ZSET, event, key.bytes);
    }
    match (c.increment, result) {
        (true, Some(score)) => d.out.double(score),
        (true, None) => d.out.null(),
        (false, _) if c.changes => d.out.int((added + changed) as i64),
        (false, _) => d.out.int(added as i64),
    }
    Ok(())
}

/// `ZADD key [NX|XX] [GT|LT] [CH] [INCR] score member [score member …]`. <https://redis.io/commands/zadd/>
pub fn zadd(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    add(d, args, Conditions::default())
}

/// `ZINCRBY key increment member`. <https://redis.io/commands/zincrby/>
pub fn zincrby(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let increment = Conditions {
        increment: true,
        ..Conditions::default()
    };
    add(d, args, increment)
}

/// `ZREM key member [member …]`. <https://redis.io/commands/zrem/>
pub fn zrem(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let key = d.first_key(args[1]);
    let found = find::<ZSet>(d, key)?;
    let members = &args[2..];
    // If none of several members exists, the set is not modified, since that could copy a shared one. A single member
    // is not looked up beforehand.
    let hit = |set: &ZSet| members.iter().any(|m| set.score(m).is_some());
    let hits = at(d, found).is_some_and(|set| members.len() == 1 || hit(set));
    let Some(place) = found.filter(|_| hits) else {
        d.out.int(0);
        return Ok(());
    };
    let removed = edit(d, key, found, |set, _| {
        members.iter().filter(|m| set.remove(m).is_some()).count()
    });
    if removed > 0 {
        d.notify(NotifyEvents::ZSET, "zrem", key.bytes);
        collection::delete_if_empty::<ZSet>(d, key, place);
    }
    d.out.int(removed as i64);
    Ok(())
}

/// `ZCARD key`. <https://redis.io/commands/zcard/>
pub fn zcard(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let Reading { value, out, .. } = read::<ZSet>(d, args[1])?;
    out.int(value.map_or(0, ZSet::len) as i64);
    Ok(())
}

/// `ZSCORE key member`. <https://redis.io/commands/zscore/>
pub fn zscore(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let Reading { value, out, .. } = read::<ZSet>(d, args[1])?;
    match value.and_then(|set| set.score(args[2])) {
        Some(score) => out.double(score),
        None => out.null(),
    }
    Ok(())
}

/// `ZMSCORE key member [member …]`. <https://redis.io/commands/zmscore/>
pub fn zmscore(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let Reading { value, out, .. } = read::<ZSet>(d, args[1])?;
    out.array(args.len() - 2);
    for member in &args[2..] {
        match value.and_then(|set| set.score(member)) {
            Some(score) => out.double(score),
            None => out.null(),
        }
    }
    Ok(())
}

fn rank(d: &mut Data<'_>, args: &[&[u8]], back: bool) -> Outcome {
    let with_score = match &args[3..] {
        [] => false,
        [word] if word.eq_ignore_ascii_case(b"withscore") => true,
        [_] => return Err(CommandError::SYNTAX),
        _ => {
            let name = if back { "zrevrank" } else { "zrank" };
            return Err(CommandError::wrong_arity(name));
        }
    };
    let Reading { value, out, .. } = read::<ZSet>(d, args[1])?;
    let found = value.and_then(|set| {
        let (rank, score) = set.rank(args[2])?;
        Some((if back { set.len() - 1 - rank } else { rank }, score))
    });
    match found {
        Some((rank, score)) if with_score => {
            out.array(2);
            out.int(rank as i64);
            out.double(score);
        }
        Some((rank, _)) => out.int(rank as i64),
        None if with_score => out.null_array(),
        None => out.null(),
    }
    Ok(())
}

/// `ZRANK key member [WITHSCORE]`. <https://redis.io/commands/zrank/>
pub fn zrank(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    rank(d, args, false)
}

/// `ZREVRANK key member [WITHSCORE]`. <https://redis.io/commands/zrevrank/>
pub fn zrevrank(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    rank(d, args, true)
}

/// Members and their scores, from which a result is built.
type Members<M> = Vec<(M, f64)>;
