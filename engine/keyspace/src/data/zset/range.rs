//! Ranges of sorted sets by rank, score or member: reply, count, store, remove.

use alloc::string::ToString;
use core::ops::Range;

use super::{at, from_sorted, reply_members, reply_members_in_steps, store};
use crate::config::NotifyEvents;
use crate::data::collection::{Reading, find, read};
use crate::data::context::Data;
use crate::data::error::{CommandError, Outcome};
use crate::data::keyword::is_keyword;
use crate::data::limits::zset_limits;
use crate::data::long;
use crate::data::pace::{LOOKUP, Pace};
use crate::data::string::integer;
use crate::store::{Collection, Key, Object, Place};
use crate::value::number::parse_f64_bound;
use crate::value::zset::{LexBound, LexRange, ScoreRange, ZSet};

const INVALID_SCORE: CommandError = CommandError::fixed("ERR min or max is not a float");
const INVALID_MEMBER: CommandError =
    CommandError::fixed("ERR min or max not valid string range item");

/// Units of work of removing a member from a clone, whose piece of the index may have to be copied.
const REMOVED_MEMBER: usize = 3 * LOOKUP;

/// A range as given in the arguments.
#[derive(Clone, Copy)]
enum Span<'a> {
    Ranks(i64, i64),
    Scores(ScoreRange),
    Members(LexRange<'a>),
}

/// What a range refers to.
#[derive(Clone, Copy, PartialEq)]
enum By {
    Rank,
    Score,
    Member,
}

impl<'a> Span<'a> {
    fn parse(by: By, min: &'a [u8], max: &'a [u8]) -> Result<Span<'a>, CommandError> {
        Ok(match by {
            By::Rank => Span::Ranks(integer(min)?, integer(max)?),
            By::Score => Span::Scores(score_range(min, max)?),
            By::Member => Span::Members(LexRange {
                min: member_bound(min)?,
                max: member_bound(max)?,
            }),
        })
    }

    /// The ranks of the range, without the first `skip` in reading direction (`back`: from the highest). A range by
    /// rank counts in that direction, too.
    fn ranks(&self, set: &ZSet, back: bool, skip: usize) -> Range<usize> {
        let mut ranks = match self {
            Span::Ranks(start, end) => {
                let ranks = resolve_range(*start, *end, set.len());
                let len = set.len();
                return if back {
                    len - ranks.end..len - ranks.start
                } else {
                    ranks
                };
            }
            Span::Scores(range) => set.score_ranks(range),
            Span::Members(range) => return set.lex_ranks(range, back, skip),
        };
        let skip = skip.min(ranks.len());
        if back {
            ranks.end -= skip;
        } else {
            ranks.start += skip;
        }
        ranks
    }

    /// Whether the range depends on the set's encoding, which may be another on a replica or after a restart. Members are
    /// only in lexicographic order if all have one score.
    fn is_ambiguous(&self, set: &ZSet) -> bool {
        let score = |rank| set.range(rank, 1, false).next().map(|(_, score)| score);
        matches!(self, Span::Members(_)) && score(0) != score(set.len() - 1)
    }
}

/// Journals `command` with these ranks in place of the running one, whose range is [ambiguous](Span::is_ambiguous).
fn journal_by_rank(d: &mut Data<'_>, command: &[&[u8]], ranks: Range<usize>) {
    let (first, last) = match ranks.is_empty() {
        true => (1, 0),
        false => (ranks.start, ranks.end - 1),
    };
    let (first, last) = (first.to_string(), last.to_string());
    let words = [command, &[first.as_bytes(), last.as_bytes()]].concat();
    d.keyspace.effects.instead(d.db, &words);
}

/// Converts an inclusive range, whose negative bounds count from the end, to ranks below `len`.
fn resolve_range(start: i64, end: i64, len: usize) -> Range<usize> {
    let len_signed = len as i64;
    let from_end = |i: i64| {
        if i < 0 {
            i.saturating_add(len_signed)
        } else {
            i
        }
    };
    let (start, end) = (from_end(start).max(0), from_end(end));
    if start > end || start >= len_signed {
        return 0..0;
    }
    start as usize..end.min(len_signed - 1) as usize + 1
}

pub(super) fn score_range(min: &[u8], max: &[u8]) -> Result<ScoreRange, CommandError> {
    let ((min, above_min), (max, below_max)) = (score_bound(min)?, score_bound(max)?);
    Ok(ScoreRange {
        min,
        max,
        above_min,
        below_max,
    })
}

fn score_bound(arg: &[u8]) -> Result<(f64, bool), CommandError> {
    let (text, exclusive) = match arg {
        [b'(', text @ ..] => (text, true),
        _ => (arg, false),
    };
    let score = parse_f64_bound(text).ok_or(INVALID_SCORE)?;
    Ok((score, exclusive))
}

fn member_bound(arg: &[u8]) -> Result<LexBound<'_>, CommandError> {
    match arg {
        [b'-'] | [b'-', 0, ..] => Ok(LexBound::First),
        [b'+'] | [b'+', 0, ..] => Ok(LexBound::Last),
        [b'[', member @ ..] => Ok(LexBound::Including(member)),
        [b'(', member @ ..] => Ok(LexBound::Excluding(member)),
        _ => Err(INVALID_MEMBER),
    }
}

/// The arguments of ZRANGE and its relatives.
struct Query<'a> {
    span: Span<'a>,
    back: bool,
    scores: bool,
    /// Valkey's XX: the reply is null without the key.
    needs_key: bool,
    offset: i64,
    limit: i64,
}

impl<'a> Query<'a> {
    /// Parses `min max [BYSCORE|BYLEX] [REV] [LIMIT offset count] [WITHSCORES] [XX]`. An option is refused if the command's
    /// name implies it (`by`, `back`).
    fn parse(
        args: &[&'a [u8]],
        by: Option<By>,
        back: Option<bool>,
        storing: bool,
    ) -> Result<Query<'a>, CommandError> {
        let (fixed_by, mut by) = (by.is_some(), by);
        let (fixed_back, mut back) = (back.is_some(), back);
        let (mut scores, mut needs_key, mut offset, mut limit) = (false, false, 0, -1);
        let mut rest = &args[2..];
        while let [word, tail @ ..] = rest {
            rest = tail;
            if !storing && is_keyword(word, b"withscores") {
                scores = true;
            } else if !storing && is_keyword(word, b"xx") {
                needs_key = true;
            } else if is_keyword(word, b"limit") && tail.len() >= 2 {
                (offset, limit) = (integer(tail[0])?, integer(tail[1])?);
                rest = &tail[2..];
            } else if !fixed_back && back.is_none() && is_keyword(word, b"rev") {
                back = Some(true);
            } else if !fixed_by && by.is_none() && is_keyword(word, b"bylex") {
                by = Some(By::Member);
            } else if !fixed_by && by.is_none() && is_keyword(word, b"byscore") {
                by = Some(By::Score);
            } else {
                return Err(CommandError::SYNTAX);
            }
        }
        let (by, back) = (by.unwrap_or(By::Rank), back.unwrap_or(false));
        if limit != -1 && by == By::Rank {
            return Err(CommandError::fixed(
                "ERR syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX",
            ));
        }
        if scores && by == By::Member {
            return Err(CommandError::fixed(
                "ERR syntax error, WITHSCORES not supported in combination with BYLEX",
            ));
        }
        let (min, max) = if back && by != By::Rank {
            (args[1], args[0])
        } else {
            (args[0], args[1])
        };
        Ok(Query {
            span: Span::parse(by, min, max)?,
            back,
            scores,
            needs_key,
            offset,
            limit,
        })
    }

    /// The ranks that the command selects.
    fn ranks(&self, set: &ZSet) -> Range<usize> {
        if matches!(self.span, Span::Ranks(..)) {
            return self.span.ranks(set, self.back, 0);
        }
        let Ok(offset) = usize::try_from(self.offset) else {
            return 0..0;
        };
        let mut ranks = self.span.ranks(set, self.back, offset);
        if let Ok(limit) = usize::try_from(self.limit)
            && limit < ranks.len()
        {
            if self.back {
                ranks.start = ranks.end - limit;
            } else {
                ranks.end = ranks.start + limit;
            }
        }
        ranks
    }
}

fn reply_range(d: &mut Data<'_>, args: &[&[u8]], by: Option<By>, back: Option<bool>) -> Outcome {
    let query = Query::parse(&args[2..], by, back, false)?;
    let units = d.read_units();
    let Reading { value, out, .. } = read::<ZSet>(d, args[1])?;
    let Some(set) = value else {
        match query.needs_key {
            true => out.null_array(),
            false => out.array(0),
        }
        return Ok(());
    };
    let (ranks, back, scores) = (query.ranks(set), query.back, query.scores);
    if long::exceeds(units, ranks.len(), set.len(), set.memory_bytes()) {
        return long::reply_from(d, args[1], async move |set: &ZSet, out, pace| {
            reply_members_in_steps(out, set.slice(ranks, back), scores, pace).await;
        });
    }
    reply_members(out, set.slice(ranks, back), scores);
    Ok(())
}

/// `ZRANGE key start stop [BYSCORE|BYLEX] [REV] [LIMIT offset count] [WITHSCORES]`.
/// <https://redis.io/commands/zrange/>
pub fn zrange(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    reply_range(d, args, None, None)
}

/// `ZREVRANGE key start stop [WITHSCORES]`. <https://redis.io/commands/zrevrange/>
pub fn zrevrange(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    reply_range(d, args, Some(By::Rank), Some(true))
}

/// `ZRANGEBYSCORE key min max [WITHSCORES] [LIMIT offset count]`. <https://redis.io/commands/zrangebyscore/>
pub fn zrangebyscore(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    reply_range(d, args, Some(By::Score), Some(false))
}

/// `ZREVRANGEBYSCORE key max min [WITHSCORES] [LIMIT offset count]`.
/// <https://redis.io/commands/zrevrangebyscore/>
pub fn zrevrangebyscore(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    reply_range(d, args, Some(By::Score), Some(true))
}

/// `ZRANGEBYLEX key min max [LIMIT offset count]`. <https://redis.io/commands/zrangebylex/>
pub fn zrangebylex(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    reply_range(d, args, Some(By::Member), Some(false))
}

/// `ZREVRANGEBYLEX key max min [LIMIT offset count]`. <https://redis.io/commands/zrevrangebylex/>
pub fn zrevrangebylex(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    reply_range(d, args, Some(By::Member), Some(true))
}

/// `ZRANGESTORE dst src min max [BYSCORE|BYLEX] [REV] [LIMIT offset count]`.
/// <https://redis.io/commands/zrangestore/>
pub fn zrangestore(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let query = Query::parse(&args[3..], None, None, true)?;
    let limits = zset_limits(d.config, &d.keyspace.store);
    // (The query borrows the request, so its ranks are taken here. They count only if the set is still the same.)
    let source = d.keyspace.store.object(d.db, d.key(args[2]));
    let source = source.and_then(ZSet::of);
    let ranks = source.map_or(0..0, |set| query.ranks(set));
    let journalled = (source.filter(|set| query.span.is_ambiguous(set))).map(|_| ranks.clone());
    let is_sorted_set = |value: &Object| ZSet::of(value).is_some();
    let mut allowance = d.allowance_to_store();
    let built = long::build(
        d,
        &args[2..3],
        is_sorted_set,
        async move |values, pace| match values[0].and_then(ZSet::of) {
            Some(set) => {
                from_sorted(set.slice(ranks, false), (&limits, &mut allowance), pace).await
            }
            None => Ok(ZSet::new()),
        },
    )?;
    if let Some(set) = built {
        store(d, args[1], set, "zrangestore");
        if let Some(ranks) = journalled.filter(|_| d.keyspace.effects.dirty > 0) {
            journal_by_rank(d, &[b"ZRANGESTORE", args[1], args[2]], ranks);
        }
    }
    Ok(())
}

fn count(d: &mut Data<'_>, args: &[&[u8]], by: By) -> Outcome {
    let span = Span::parse(by, args[2], args[3])?;
    let Reading { value, out, .. } = read::<ZSet>(d, args[1])?;
    let count = value.map_or(0, |set| span.ranks(set, false, 0).len());
    out.int(count as i64);
    Ok(())
}

/// `ZCOUNT key min max`. <https://redis.io/commands/zcount/>
pub fn zcount(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    count(d, args, By::Score)
}

/// `ZLEXCOUNT key min max`. <https://redis.io/commands/zlexcount/>
pub fn zlexcount(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    count(d, args, By::Member)
}

/// Removes some members of the set at `place`, not all. False if that has to be [prepared](long::edit).
pub(super) fn remove_ranks(
    d: &mut Data<'_>,
    key: Key<'_>,
    place: Place,
    ranks: Range<usize>,
) -> bool {
    // (A copy of the pieces that change costs more than the removal: it is only worth it for several steps.)
    let is_long = ranks.len() * 2 > d.write_units();
    let remove = async move |set: &mut ZSet, pace: &mut Pace| {
        let mut left = ranks.len();
        pace.announce(left * REMOVED_MEMBER).await;
        while left > 0 {
            let count = left.min(pace.left().div_ceil(REMOVED_MEMBER));
            set.remove_range(ranks.start, count);
            left -= count;
            pace.spend(count * REMOVED_MEMBER).await;
        }
    };
    long::edit(d, key, place, is_long, remove)
}

fn remove(d: &mut Data<'_>, args: &[&[u8]], by: By, event: &'static str) -> Outcome {
    let span = Span::parse(by, args[2], args[3])?;
    let key = d.first_key(args[1]);
    let found = find::<ZSet>(d, key)?;
    let ranks = at(d, found).map_or(0..0, |set| span.ranks(set, false, 0));
    let len = at(d, found).map_or(0, ZSet::len);
    let Some(place) = found.filter(|_| !ranks.is_empty()) else {
        d.out.int(0);
        return Ok(());
    };
    let removed = ranks.len();
    let is_ambiguous = at(d, found).is_some_and(|set| span.is_ambiguous(set));
    if removed < len && !remove_ranks(d, key, place, ranks.clone()) {
        return Ok(());
    }
    if is_ambiguous {
        journal_by_rank(d, &[b"ZREMRANGEBYRANK", key.bytes], ranks);
    }
    d.count_as(removed);
    d.notify(NotifyEvents::ZSET, event, key.bytes);
    if removed == len {
        // Deleted as a whole, so that a large set is freed in steps.
        d.delete(key, place);
    }
    d.out.int(removed as i64);
    Ok(())
}

/// `ZREMRANGEBYRANK key start stop`. <https://redis.io/commands/zremrangebyrank/>
pub fn zremrangebyrank(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    remove(d, args, By::Rank, "zremrangebyrank")
}

/// `ZREMRANGEBYSCORE key min max`. <https://redis.io/commands/zremrangebyscore/>
pub fn zremrangebyscore(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    remove(d, args, By::Score, "zremrangebyscore")
}

/// `ZREMRANGEBYLEX key min max`. <https://redis.io/commands/zremrangebylex/>
pub fn zremrangebylex(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    remove(d, args, By::Member, "zremrangebylex")
}
