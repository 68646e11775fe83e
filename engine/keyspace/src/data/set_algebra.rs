//! Intersection, union and difference of sets.
//!
//! Each lookup in a large set is likely to be a cache miss. Members are looked up in batches and prefetched, so that
//! the misses overlap.
//!
//! Expired members are left out. A stored member expires with the last of its sources in a union, and with the first otherwise;
//! sources in which it does not expire are ignored.

use alloc::borrow::Cow;
use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use smallvec::SmallVec;

use super::allowance::Allowance;
use super::collection;
use super::context::Data;
use super::error::{CommandError, Outcome};
use super::long::{self, Extent, Values};
use super::member_expiry::{delete_all_expired, visible};
use super::pace::{LOOKUP, Pace};
use super::set::{BATCH, limits, reply};
use crate::config::NotifyEvents;
use crate::resp::Output;
use crate::store::{Collection, Object};
use crate::value::hashtable::fetch;
use crate::value::hll;
use crate::value::listpack::Entry;
use crate::value::number::parse_i64;
use crate::value::set::{Limits, Set};

/// Sets of up to this many members are assumed to be in the CPU cache, and not prefetched.
const MAX_UNPREFETCHED: usize = 4096;

type Sets<'d> = SmallVec<Option<&'d Set>, 8>;

type Visible<'d> = SmallVec<Option<Cow<'d, Set>>, 8>;

fn is_set(value: &Object) -> bool {
    matches!(value, Object::Set(_))
}

/// The sets without their members that expire before `before`.
async fn visible_sets<'a>(values: &Values<'a>, before: u64, pace: &mut Pace) -> Visible<'a> {
    let mut sets = Visible::new();
    for value in values {
        sets.push(match value.and_then(Set::of) {
            Some(set) => Some(visible(set, before, pace).await),
            None => None,
        });
    }
    sets
}

fn sets_of<'a>(visible: &'a Visible<'_>) -> Sets<'a> {
    visible.iter().map(Option::as_deref).collect()
}

/// The keys without those that come again, if they are many. The first is apart: a difference treats it unlike the others.
pub(super) fn without_repeats<'a, 'b>(keys: &'b [&'a [u8]]) -> Cow<'b, [&'a [u8]]> {
    const MANY: usize = 32;
    if keys.len() < MANY {
        return keys.into();
    }
    let mut seen = BTreeSet::new();
    let others = keys[1..].iter().filter(|key| seen.insert(**key));
    keys[..1].iter().chain(others).copied().collect()
}

/// Looks up keys, and has `write` reply from the sets there. It may stop as soon as its working memory exceeds the allowance.
fn reply_from(
    d: &mut Data<'_>,
    (keys, extent): (&[&[u8]], Extent),
    write: impl AsyncFnOnce(&Sets<'_>, &mut Allowance, &mut Output, &mut Pace) + 'static,
) -> Outcome {
    long::look_up(d, keys, is_set)?;
    let (mut allowance, before) = (d.allowance_to_reply(), d.due_before());
    let keys = &without_repeats(keys)[..];
    long::reply_within(d, (keys, extent), async move |values, out, pace| {
        let visible = visible_sets(values, before, pace).await;
        write(&sets_of(&visible), &mut allowance, out, pace).await;
        match allowance.is_exceeded() {
            true => Err(allowance.refusal()),
            false => Ok(()),
        }
    })
}

fn same(a: &Set, b: &Set) -> bool {
    core::ptr::eq(a, b)
}

/// Keeps the members of a batch that are in `set` (`inside`), or that are not.
fn retain(batch: &mut SmallVec<Entry<'_>, BATCH>, set: &Set, inside: bool) {
    if batch.len() == 1 || set.len() <= MAX_UNPREFETCHED || set.as_table().is_none() {
        return batch.retain(|member| set.contains_entry(*member) == inside);
    }
    let lookups: SmallVec<_, BATCH> = batch.iter().filter_map(|m| set.ahead(&m.text())).collect();
    fetch(lookups.iter().copied());
    let mut lookups = lookups.iter();
    batch.retain(|member| lookups.next().is_some_and(|it| it.finds(&member.text())) == inside);
}

/// Calls `emit` with the members of `first` that are in all the others (`inside`), or in none of them, until it returns
/// `false`.
async fn select<'a>(
    first: &'a Set,
    others: &[&Set],
    inside: bool,
    pace: &mut Pace,
    mut emit: impl FnMut(Entry<'a>) -> bool,
) {
    let mut members = first.iter();
    let mut batch: SmallVec<Entry<'_>, BATCH> = SmallVec::new();
    loop {
        batch.clear();
        batch.extend(members.by_ref().take(BATCH));
        if batch.is_empty() {
            return;
        }
        for other in others {
            pace.spend(batch.len() * LOOKUP / 2).await;
            retain(&mut batch, other, inside);
        }
        for member in batch.drain(..) {
            if !emit(member) {
                return;
            }
            pace.spend_on(LOOKUP, member.string()).await;
        }
    }
}

/// Calls `emit` with the members that are in all sets, until it returns `false`.
async fn intersect<'a>(sets: &Sets<'a>, pace: &mut Pace, emit: impl FnMut(Entry<'a>) -> bool) {
    let all: Option<SmallVec<&Set, 8>> = sets.iter().copied().collect();
    // A missing key counts as an empty set.
    let Some(mut all) = all else { return };
    all.sort_by_key(|set| set.len());
    let Some((first, others)) = all.split_first() else {
        return;
    };
    let others: SmallVec<&Set, 8> = others.iter().copied().filter(|s| !same(s, first)).collect();
    select(first, &others, true, pace, emit).await;
}

/// The cheapest way to compute a difference.
enum Difference<'a> {
    /// The result is empty.
    Empty,
    /// Look up each member of the first set in the others.
    Select(&'a Set, SmallVec<&'a Set, 8>),
    /// Remove the members of the others from a clone of the first set.
    Remove(&'a Set, SmallVec<&'a Set, 8>),
}

fn difference<'a>(sets: &Sets<'a>, allowance: &Allowance) -> Difference<'a> {
    let Some((Some(first), others)) = sets.split_first() else {
        return Difference::Empty;
    };
    let mut others: SmallVec<&Set, 8> = others.iter().copied().flatten().collect();
    if others.iter().any(|set| same(set, first)) {
        return Difference::Empty;
    }
    // A lookup ends at the first set that has the member, so expect half of the worst case.
    let looked_up = first.len().saturating_mul(others.len() + 1) / 2;
    let removed = others.iter().fold(first.len(), |sum, set| sum + set.len());
    // Removals may copy each piece of the clone.
    if looked_up <= removed || first.memory_bytes() > allowance.left() {
        others.sort_by_key(|set| core::cmp::Reverse(set.len()));
        Difference::Select(first, others)
    } else {
        Difference::Remove(first, others)
    }
}

/// Removes the members of the others.
async fn without(mut left: Set, others: &[&Set], pace: &mut Pace) -> Set {
    for member in others.iter().flat_map(|set| set.iter()) {
        if left.is_empty() {
            break;
        }
        let text = member.text();
        left.remove(&text);
        pace.spend_on(LOOKUP, &text).await;
    }
    left
}

/// Adds the members of the sets to `all`, until it exceeds the allowance, or has `limit` members if that is not 0.
async fn unite(
    mut all: Set,
    sets: &[&Set],
    (limits, allowance): (&Limits, &mut Allowance),
    limit: usize,
    pace: &mut Pace,
) -> Set {
    if limit == 0 {
        let members: usize = sets.iter().map(|set| set.len()).sum();
        pace.announce(members * LOOKUP).await;
    }
    for member in sets.iter().flat_map(|set| set.iter()) {
        all.insert_entry(member, limits);
        if all.len() == limit || !fits(&all, allowance) {
            break;
        }
        pace.spend_on(LOOKUP, member.string()).await;
    }
    all
}

/// The sets that exist.
fn existing<'a>(sets: &Sets<'a>) -> SmallVec<&'a Set, 8> {
    sets.iter().copied().flatten().collect()
}

async fn reply_set(out: &mut Output, set: &Set, pace: &mut Pace) {
    out.set(set.len());
    pace.reply_each(out, set.len(), set.iter(), reply).await;
}

/// Adds a member to those that will be replied. False if they exceed the allowance.
fn collect<'a>(members: &mut Vec<Entry<'a>>, member: Entry<'a>, allowance: &mut Allowance) -> bool {
    members.push(member);
    allowance.grow_to(size_of_val(&members[..])).is_ok()
}

async fn reply_all(out: &mut Output, members: Vec<Entry<'_>>, pace: &mut Pace) {
    out.set(members.len());
    pace.reply_each(out, members.len(), members.into_iter(), reply)
        .await;
}

/// Whether a result that is being built is within its allowance.
fn fits(result: &Set, allowance: &mut Allowance) -> bool {
    allowance.grow_to(result.memory_bytes()).is_ok()
}

/// Gives the members of a result the expiry that they have in these sources; `pick` chooses between two.
async fn with_times(
    mut result: Set,
    sources: &[Option<&Set>],
    pick: fn(u64, u64) -> u64,
    limits: &Limits,
    pace: &mut Pace,
) -> Set {
    for times in sources.iter().flatten().filter_map(|set| set.times()) {
        for (member, time) in times.iter() {
            if result.contains(member) {
                let time = result.time(member).map_or(time, |old| pick(old, time));
                result.set_time(member, Some(time), limits);
            }
            pace.spend_on(3 * LOOKUP, member).await;
        }
    }
    result
}

/// Stores what `make` makes of the sets of a command with a destination, or deletes that if the result is empty. `make` may
/// stop as soon as it exceeds its allowance.
fn store(
    d: &mut Data<'_>,
    args: &[&[u8]],
    event: &'static str,
    make: impl AsyncFnOnce(&Sets<'_>, &Limits, &mut Allowance, &mut Pace) -> Set + 'static,
) -> Outcome {
    let (limits, mut allowance) = (limits(d.config, &d.keyspace.store), d.allowance_to_store());
    delete_all_expired(d, &args[2..]);
    let before = d.due_before();
    let built = long::build(
        d,
        &without_repeats(&args[2..]),
        is_set,
        async move |values, pace| {
            let visible = visible_sets(values, before, pace).await;
            let set = make(&sets_of(&visible), &limits, &mut allowance, pace).await;
            if allowance.is_exceeded() || !fits(&set, &mut allowance) {
                pace.free(set.into_object()).await;
                return Err(allowance.refusal());
            }
            Ok(set)
        },
    )?;
    let Some(set) = built else {
        return Ok(());
    };
    let key = d.first_key(args[1]);
    let len = set.len();
    if len > 0 {
        collection::put(d, key, set);
        d.notify(NotifyEvents::SET, event, key.bytes);
    } else {
        d.clear_destination(key);
    }
    d.out.int(len as i64);
    Ok(())
}

/// `SINTER key [key …]`. <https://redis.io/commands/sinter/>
pub fn sinter(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let keys = (&args[1..], Extent::Smallest);
    reply_from(d, keys, async |sets, allowance, out, pace| {
        let mut members = Vec::new();
        intersect(sets, pace, |it| collect(&mut members, it, allowance)).await;
        if !allowance.is_exceeded() {
            reply_all(out, members, pace).await;
        }
    })
}

/// The arguments of SINTERCARD and its like.
struct Counting<'a, 'b> {
    keys: &'b [&'a [u8]],
    /// LIMIT: where to stop counting; 0: never.
    limit: usize,
    /// APPROX: an estimate is enough.
    approximate: bool,
}

impl<'a, 'b> Counting<'a, 'b> {
    /// Parses `numkeys key [key …] [LIMIT limit]`, and for SUNIONCARD `[APPROX]`.
    fn parse(args: &'b [&'a [u8]], may_estimate: bool) -> Result<Counting<'a, 'b>, CommandError> {
        let count = parse_i64(args[0])
            .filter(|count| *count > 0)
            .ok_or(CommandError::fixed("ERR numkeys should be greater than 0"))?;
        let count = usize::try_from(count).unwrap_or(usize::MAX);
        let Some((keys, mut rest)) = args[1..].split_at_checked(count) else {
            return Err(CommandError::fixed(
                "ERR Number of keys can't be greater than number of args",
            ));
        };
        let (mut limit, mut approximate) = (0, false);
        while let [word, tail @ ..] = rest {
            rest = match tail {
                _ if may_estimate && word.eq_ignore_ascii_case(b"approx") => {
                    approximate = true;
                    tail
                }
                [arg, tail @ ..] if word.eq_ignore_ascii_case(b"limit") => {
                    limit = parse_i64(arg)
                        .and_then(|limit| usize::try_from(limit).ok())
                        .ok_or(CommandError::fixed("ERR LIMIT can't be negative"))?;
                    tail
                }
                _ => return Err(CommandError::SYNTAX),
            };
        }
        Ok(Counting {
            keys,
            limit,
            approximate,
        })
    }
}

/// The reply for a result of this size, with this LIMIT.
fn limited(size: usize, limit: usize) -> i64 {
    match limit {
        0 => size as i64,
        limit => size.min(limit) as i64,
    }
}

/// `SINTERCARD numkeys key [key …] [LIMIT limit]`. <https://redis.io/commands/sintercard/>
pub fn sintercard(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let Counting { keys, limit, .. } = Counting::parse(&args[1..], false)?;
    let keys = (keys, Extent::Smallest);
    reply_from(d, keys, async move |sets, _, out, pace| {
        let mut members = 0;
        let emit = |_| {
            members += 1;
            members != limit
        };
        intersect(sets, pace, emit).await;
        out.int(members as i64);
    })
}

/// `SDIFFCARD numkeys key [key …] [LIMIT limit]`. <https://redis.io/commands/sdiffcard/>
pub fn sdiffcard(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let Counting { keys, limit, .. } = Counting::parse(&args[1..], false)?;
    let keys = (keys, Extent::All);
    reply_from(d, keys, async move |sets, allowance, out, pace| {
        let mut members = 0;
        match difference(sets, allowance) {
            Difference::Empty => {}
            Difference::Select(first, others) => {
                let emit = |_| {
                    members += 1;
                    members != limit
                };
                select(first, &others, false, pace, emit).await;
            }
            Difference::Remove(first, others) => {
                let left = without(first.clone(), &others, pace).await;
                members = left.len();
                pace.free(left.into_object()).await;
            }
        }
        out.int(limited(members, limit));
    })
}

/// `SUNIONCARD numkeys key [key …] [APPROX] [LIMIT limit]`. <https://redis.io/commands/sunioncard/>
pub fn sunioncard(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let Counting {
        keys,
        limit,
        approximate,
    } = Counting::parse(&args[1..], true)?;
    let limits = limits(d.config, &d.keyspace.store);
    let keys = (keys, Extent::All);
    reply_from(d, keys, async move |sets, allowance, out, pace| {
        let there = existing(sets);
        let all: usize = there.iter().map(|set| set.len()).sum();
        let largest = there.iter().map(|set| set.len()).max().unwrap_or(0);
        let size = if there.len() < 2 || (limit > 0 && largest >= limit) {
            largest
        } else if approximate && all > MIN_ESTIMATED {
            estimate(&there, pace).await.clamp(largest, all)
        } else {
            let seen = unite(
                Set::new_table(limits.hash_key),
                &there,
                (&limits, allowance),
                limit,
                pace,
            )
            .await;
            let size = seen.len();
            pace.free(seen.into_object()).await;
            size
        };
        out.int(limited(size, limit));
    })
}

/// Unions of sets with fewer members altogether are counted exactly, even with APPROX.
const MIN_ESTIMATED: usize = 4096;

/// The approximate size of a union, with little memory.
async fn estimate(sets: &[&Set], pace: &mut Pace) -> usize {
    let mut seen = hll::empty();
    for member in sets.iter().flat_map(|set| set.iter()) {
        let text = member.text();
        // What `empty` returns is valid, and stays so.
        let _ = hll::add(&mut seen, &text, 0);
        pace.spend_on(4, &text).await;
    }
    hll::forget_count(&mut seen);
    hll::count(&seen).map_or(0, |count| count as usize)
}

/// `SINTERSTORE destination key [key …]`. <https://redis.io/commands/sinterstore/>
pub fn sinterstore(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    store(
        d,
        args,
        "sinterstore",
        async |sets, limits, allowance, pace| {
            // As in Redis, the smallest set decides how the result begins. Sets of integers end as intsets all the same.
            let smallest = sets.iter().flatten().min_by_key(|set| set.len());
            let mut result = match smallest.and_then(|set| set.as_intset()) {
                Some(_) => Set::new(),
                None => Set::new_pack(),
            };
            let emit = |member| {
                result.insert_entry(member, limits);
                fits(&result, allowance)
            };
            intersect(sets, pace, emit).await;
            result.prefer_intset(limits);
            with_times(result, sets, u64::min, limits, pace).await
        },
    )
}

/// `SUNION key [key …]`. <https://redis.io/commands/sunion/>
pub fn sunion(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let limits = limits(d.config, &d.keyspace.store);
    let keys = (&args[1..], Extent::All);
    reply_from(d, keys, async move |sets, allowance, out, pace| {
        let there = existing(sets);
        if let [only] = there[..] {
            return reply_set(out, only, pace).await;
        }
        let empty = match there.iter().map(|set| set.len()).sum::<usize>() > limits.max_listpack {
            true => Set::new_table(limits.hash_key),
            false => Set::new(),
        };
        let united = unite(empty, &there, (&limits, allowance), 0, pace).await;
        if !allowance.is_exceeded() {
            reply_set(out, &united, pace).await;
        }
        pace.free(united.into_object()).await;
    })
}

/// `SUNIONSTORE destination key [key …]`. <https://redis.io/commands/sunionstore/>
pub fn sunionstore(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    store(
        d,
        args,
        "sunionstore",
        async |sets, limits, allowance, pace| {
            let result = unite(Set::new(), &existing(sets), (limits, allowance), 0, pace).await;
            with_times(result, sets, u64::max, limits, pace).await
        },
    )
}

/// `SDIFF key [key …]`. <https://redis.io/commands/sdiff/>
pub fn sdiff(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let keys = (&args[1..], Extent::All);
    reply_from(d, keys, async |sets, allowance, out, pace| {
        match difference(sets, allowance) {
            Difference::Empty => out.set(0),
            Difference::Select(first, others) => {
                let mut members = Vec::new();
                let emit = |member| collect(&mut members, member, allowance);
                select(first, &others, false, pace, emit).await;
                if !allowance.is_exceeded() {
                    reply_all(out, members, pace).await;
                }
            }
            Difference::Remove(first, others) => {
                // The clone shares what is not changed.
                let left = without(first.clone(), &others, pace).await;
                reply_set(out, &left, pace).await;
                pace.free(left.into_object()).await;
            }
        }
    })
}

/// `SDIFFSTORE destination key [key …]`. <https://redis.io/commands/sdiffstore/>
pub fn sdiffstore(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    store(
        d,
        args,
        "sdiffstore",
        async |sets, limits, allowance, pace| match difference(sets, allowance) {
            Difference::Empty => Set::new(),
            Difference::Select(first, others) => {
                let mut result = Set::new();
                let emit = |member| {
                    result.insert_entry(member, limits);
                    fits(&result, allowance)
                };
                select(first, &others, false, pace, emit).await;
                with_times(result, &sets[..1], u64::min, limits, pace).await
            }
            Difference::Remove(first, others) => {
                // A small set is built anew, which gives its copy the encoding that the limits now ask for.
                let copy = match first.len() > limits.max_intset.max(limits.max_listpack) {
                    true => first.clone(),
                    false => {
                        let copy = unite(Set::new(), &[first], (limits, allowance), 0, pace).await;
                        with_times(copy, &sets[..1], u64::min, limits, pace).await
                    }
                };
                without(copy, &others, pace).await
            }
        },
    )
}
