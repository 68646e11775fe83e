//! Union, intersection and difference of sorted sets, and of sets, whose members have the score 1.

use alloc::borrow::Cow;
use alloc::format;
use alloc::vec::Vec;

use crate::value::siphash::siphash;
use hashbrown::HashTable;
use smallvec::SmallVec;

use super::{Members, from_sorted, journal_result, reply_members_in_steps, sort_members, store};
use crate::data::allowance::Allowance;
use crate::data::context::Data;
use crate::data::error::{CommandError, Outcome};
use crate::data::limits::zset_limits;
use crate::data::long::{self, Extent, Values};
use crate::data::pace::{LOOKUP, Pace};
use crate::data::set_algebra::without_repeats;
use crate::data::string::integer;
use crate::store::Object;
use crate::value::hash::Limits;
use crate::value::hashtable::TOGETHER;
use crate::value::listpack::Entry;
use crate::value::number::{parse_f64, parse_i64};
use crate::value::set::Set;
use crate::value::zset::{self, ZSet};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Operation {
    Difference,
    Intersection,
    Union,
}

/// How the scores of a member in several sets are combined.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Aggregate {
    /// The weights of the sets that have the member, whatever its scores.
    Count,
    Max,
    Min,
    Sum,
}

impl Aggregate {
    /// What a set with this weight contributes to a member that has this score there. It may be NaN.
    fn share(self, weight: f64, score: f64) -> f64 {
        match self {
            Aggregate::Count => weight,
            _ => weight * score,
        }
    }

    fn of(self, a: f64, b: f64) -> f64 {
        match self {
            // As in Redis, the sum of opposite infinities is 0.
            Aggregate::Count | Aggregate::Sum => not_nan(a + b),
            Aggregate::Min => {
                if b < a {
                    b
                } else {
                    a
                }
            }
            Aggregate::Max => {
                if b > a {
                    b
                } else {
                    a
                }
            }
        }
    }
}

fn not_nan(score: f64) -> f64 {
    if score.is_nan() { 0.0 } else { score }
}

/// A source set of the command.
#[derive(Clone, Copy)]
enum Source<'a> {
    Nothing,
    Plain(&'a Set),
    Sorted(&'a ZSet),
}

impl<'a> Source<'a> {
    fn of(value: Option<&'a Object>) -> Source<'a> {
        match value {
            Some(Object::Set(set)) => Source::Plain(set),
            Some(Object::ZSet(set)) => Source::Sorted(set),
            _ => Source::Nothing,
        }
    }

    fn accepts(value: &Object) -> bool {
        matches!(value, Object::Set(_) | Object::ZSet(_))
    }

    fn len(self) -> usize {
        match self {
            Source::Nothing => 0,
            Source::Plain(set) => set.len(),
            Source::Sorted(set) => set.len(),
        }
    }

    fn score(self, member: &[u8]) -> Option<f64> {
        match self {
            Source::Nothing => None,
            Source::Plain(set) => set.contains(member).then_some(1.0),
            Source::Sorted(set) => set.score(member),
        }
    }

    fn iter(self) -> impl Iterator<Item = (Entry<'a>, f64)> {
        let (mut plain, mut sorted) = match self {
            Source::Nothing => (None, None),
            Source::Plain(set) => (Some(set.iter()), None),
            Source::Sorted(set) => (None, Some(set.iter())),
        };
        core::iter::from_fn(
            #[inline(always)]
            move || match &mut sorted {
                Some(members) => members.next(),
                None => Some((plain.as_mut()?.next()?, 1.0)),
            },
        )
    }
}

/// A sorted set cannot keep the expiry of a member, so Redis takes no set that has one.
fn refuse_timed_sets(d: &mut Data<'_>, keys: &[&[u8]]) -> Outcome {
    if d.keyspace.store.database(d.db).timed_sets() == 0 {
        return Ok(());
    }
    for key in keys {
        let entry =
            (d.lookup_no_stats(d.key(key))).map(|place| d.keyspace.store.entry(d.db, place));
        if entry.is_some_and(|entry| entry.next_time().is_some() && entry.type_name() == "set") {
            return Err(CommandError::fixed(
                "ERR operation not supported on a set with member expirations",
            ));
        }
    }
    Ok(())
}

/// The arguments of a command.
struct Query {
    operation: Operation,
    /// The keys' positions among the arguments.
    keys: core::ops::Range<usize>,
    weights: Vec<f64>,
    aggregate: Aggregate,
    scores: bool,
    /// LIMIT of ZINTERCARD; 0: none.
    limit: usize,
}

/// What the command does with the result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Purpose {
    Count,
    Reply,
    Store,
}

impl Query {
    /// The positions of the keys; `numkeys` is at `at`.
    fn keys(
        args: &[&[u8]],
        at: usize,
        name: &str,
    ) -> Result<core::ops::Range<usize>, CommandError> {
        let count = integer(args[at])?;
        if count < 1 {
            return Err(CommandError::text(format!(
                "ERR at least 1 input key is needed for '{name}' command"
            )));
        }
        match usize::try_from(count) {
            Ok(count) if count < args.len() - at => Ok(at + 1..at + 1 + count),
            _ => Err(CommandError::SYNTAX),
        }
    }

    /// Parses the options after the keys.
    fn options(&mut self, args: &[&[u8]], purpose: Purpose) -> Result<(), CommandError> {
        let sets = self.keys.len();
        let weighs = self.operation != Operation::Difference && purpose != Purpose::Count;
        let mut rest = &args[self.keys.end..];
        while let [word, tail @ ..] = rest {
            rest = if weighs && tail.len() >= sets && word.eq_ignore_ascii_case(b"weights") {
                let weights = tail[..sets].iter().map(|arg| {
                    parse_f64(arg).ok_or(CommandError::fixed("ERR weight value is not a float"))
                });
                self.weights = weights.collect::<Result<_, _>>()?;
                &tail[sets..]
            } else if weighs && !tail.is_empty() && word.eq_ignore_ascii_case(b"aggregate") {
                self.aggregate = match tail[0].to_ascii_lowercase().as_slice() {
                    b"count" => Aggregate::Count,
                    b"max" => Aggregate::Max,
                    b"min" => Aggregate::Min,
                    b"sum" => Aggregate::Sum,
                    _ => return Err(CommandError::SYNTAX),
                };
                &tail[1..]
            } else if purpose == Purpose::Reply && word.eq_ignore_ascii_case(b"withscores") {
                self.scores = true;
                tail
            } else if purpose == Purpose::Count
                && !tail.is_empty()
                && word.eq_ignore_ascii_case(b"limit")
            {
                let limit = parse_i64(tail[0]).and_then(|n| usize::try_from(n).ok());
                self.limit = limit.ok_or(CommandError::fixed("ERR LIMIT can't be negative"))?;
                &tail[1..]
            } else {
                return Err(CommandError::SYNTAX);
            };
        }
        Ok(())
    }
}

/// The sources with their weights.
type Weighted<'a> = Vec<(Source<'a>, f64)>;

/// The members of a union are divided among tables of about this size, so that none takes long to grow.
const MEMBERS_PER_TABLE: usize = 2048;

/// The working memory for a member of the result.
const MEMBER_BYTES: usize = size_of::<(Entry<'_>, f64)>();

impl Query {
    /// Parses a command whose `numkeys` is at `at`.
    fn parse(
        d: &mut Data<'_>,
        args: &[&[u8]],
        (at, name): (usize, &str),
        operation: Operation,
        purpose: Purpose,
    ) -> Result<Query, CommandError> {
        let mut query = Query {
            operation,
            keys: Query::keys(args, at, name)?,
            weights: Vec::new(),
            aggregate: Aggregate::Sum,
            scores: false,
            limit: 0,
        };
        if let Err(error) = query.options(args, purpose) {
            // As in Redis, a wrong type comes first.
            long::look_up(d, &args[query.keys], Source::accepts)?;
            return Err(error);
        }
        refuse_timed_sets(d, &args[query.keys.clone()])?;
        Ok(query)
    }

    /// The keys that matter. One that comes again adds to the scores, unless the result is a difference.
    fn source_keys<'a, 'b>(&self, args: &'b [&'a [u8]]) -> Cow<'b, [&'a [u8]]> {
        let keys = &args[self.keys.clone()];
        match self.operation {
            Operation::Difference => without_repeats(keys),
            _ => keys.into(),
        }
    }

    fn sources<'a>(&self, values: &Values<'a>) -> Weighted<'a> {
        let weights = self.weights.iter().copied().chain(core::iter::repeat(1.0));
        let mut sources: Weighted<'a> =
            values.iter().map(|v| Source::of(*v)).zip(weights).collect();
        if self.operation != Operation::Difference {
            // Smallest first, as in Redis. The order also decides in which order the scores are added, and so how they
            // are rounded.
            sources.sort_by_key(|(source, _)| source.len());
        }
        sources
    }

    /// The result, in order. Its memory is taken from the allowance.
    async fn members<'a>(
        &self,
        values: &Values<'a>,
        (limits, allowance): (&Limits, &mut Allowance),
        pace: &mut Pace,
    ) -> Result<Members<Entry<'a>>, CommandError> {
        let sources = self.sources(values);
        let mut members = match self.operation {
            Operation::Difference => {
                difference(&sources, (limits.hash_key, allowance), pace).await?
            }
            Operation::Union => {
                // (The members take the place of the tables.)
                let tables = (limits.hash_key, &mut *allowance);
                let united = SplitTable::union(&sources, self.aggregate, tables, pace).await?;
                united.into_members(pace).await
            }
            Operation::Intersection => {
                let mut members = Members::new();
                let emit = |member, score| {
                    members.push((member, score));
                    allowance.grow_by(MEMBER_BYTES).is_ok()
                };
                intersection(&sources, self.aggregate, pace, emit).await;
                members
            }
        };
        if allowance.is_exceeded() {
            return Err(allowance.refusal());
        }
        sort_members(&mut members, pace).await;
        Ok(members)
    }
}

/// Calls `emit` with the members that are in all sources, until it returns `false`.
async fn intersection<'a>(
    sources: &Weighted<'a>,
    aggregate: Aggregate,
    pace: &mut Pace,
    mut emit: impl FnMut(Entry<'a>, f64) -> bool,
) {
    let [(first, weight), others @ ..] = &sources[..] else {
        return;
    };
    let mut members = first.iter();
    loop {
        let batch = SmallVec::<_, TOGETHER>::from_iter(members.by_ref().take(TOGETHER));
        if batch.is_empty() {
            return;
        }
        // Most members that are looked up at all are looked up in the second set.
        let mut lookups = SmallVec::<_, TOGETHER>::new();
        if let Some((Source::Sorted(second), _)) = others.first() {
            lookups.extend(batch.iter().map_while(|it| second.ahead(&it.0.text())));
            zset::fetch(&lookups);
        }
        for (at, (member, own)) in batch.into_iter().enumerate() {
            let (text, mut ahead) = (member.text(), lookups.get(at));
            let score = others.iter().try_fold(
                not_nan(aggregate.share(*weight, own)),
                |score, (other, weight)| {
                    let found =
                        (ahead.take()).map_or_else(|| other.score(&text), |it| it.score(&text));
                    Some(aggregate.of(score, aggregate.share(*weight, found?)))
                },
            );
            if score.is_some_and(|score| !emit(member, score)) {
                return;
            }
            pace.spend_on(LOOKUP * sources.len(), &text).await;
        }
    }
}

/// Members with their hashes and scores, in tables of about [`MEMBERS_PER_TABLE`].
struct SplitTable<'a> {
    tables: Vec<HashTable<(u64, Entry<'a>, f64)>>,
    hash_key: (u64, u64),
}

impl<'a> SplitTable<'a> {
    async fn union(
        sources: &Weighted<'a>,
        aggregate: Aggregate,
        (hash_key, allowance): ((u64, u64), &mut Allowance),
        pace: &mut Pace,
    ) -> Result<SplitTable<'a>, CommandError> {
        const UNITED_MEMBER: usize = 3 * LOOKUP;
        let most: usize = sources.iter().map(|(source, _)| source.len()).sum();
        pace.announce(most * UNITED_MEMBER).await;
        let (mut tables, count) = (Vec::new(), most.div_ceil(MEMBERS_PER_TABLE));
        allowance.grow_by(count * size_of::<HashTable<()>>())?;
        tables.resize_with(count, HashTable::new);
        let mut all = SplitTable { tables, hash_key };
        for (source, weight) in sources {
            for (member, score) in source.iter() {
                let (text, score) = (member.text(), not_nan(aggregate.share(*weight, score)));
                let (number, hash) = all.place(&text);
                let table = &mut all.tables[number];
                let moved = if table.len() == table.capacity() {
                    table.len()
                } else {
                    0
                };
                match table.find_mut(hash, |it| it.0 == hash && *it.1.text() == *text) {
                    Some(it) => it.2 = aggregate.of(it.2, score),
                    None => {
                        let before = table.allocation_size();
                        table.insert_unique(hash, (hash, member, score), |it| it.0);
                        allowance.grow_by(table.allocation_size() - before)?;
                        pace.spend(2 * moved).await;
                    }
                }
                pace.spend_on(UNITED_MEMBER, &text).await;
            }
        }
        Ok(all)
    }

    /// A member's table and hash. There must be tables.
    fn place(&self, member: &[u8]) -> (usize, u64) {
        let hash = siphash(self.hash_key, member);
        // (A table looks at the lowest and the highest bits.)
        ((hash >> 24) as u32 as usize % self.tables.len(), hash)
    }

    fn contains(&self, member: &[u8]) -> bool {
        if self.tables.is_empty() {
            return false;
        }
        let (number, hash) = self.place(member);
        let found = self.tables[number].find(hash, |it| it.0 == hash && *it.1.text() == *member);
        found.is_some()
    }

    async fn into_members(self, pace: &mut Pace) -> Members<Entry<'a>> {
        let mut members = Members::with_capacity(self.tables.iter().map(HashTable::len).sum());
        for table in self.tables {
            let len = table.len();
            members.extend(table.into_iter().map(|(_, member, score)| (member, score)));
            pace.spend(3 * len).await;
        }
        members
    }
}

async fn difference<'a>(
    sources: &Weighted<'a>,
    (hash_key, allowance): ((u64, u64), &mut Allowance),
    pace: &mut Pace,
) -> Result<Members<Entry<'a>>, CommandError> {
    /// Adding a member to a table costs about as much as this many lookups.
    const LOOKUPS_PER_INSERTION: usize = 4;
    let mut members = Members::new();
    let [(first, _), others @ ..] = &sources[..] else {
        return Ok(members);
    };
    // Sets that are much smaller than the first are united, so that a member takes one lookup for all of them.
    let (mut small, mut large): (Weighted<'a>, Weighted<'a>) = (others.iter())
        .partition(|(other, _)| other.len().saturating_mul(LOOKUPS_PER_INSERTION) < first.len());
    if small.len() < 2 {
        large.append(&mut small);
    }
    let united = SplitTable::union(&small, Aggregate::Count, (hash_key, allowance), pace).await?;
    for (member, score) in first.iter() {
        let text = member.text();
        if !united.contains(&text) && !large.iter().any(|(other, _)| other.score(&text).is_some()) {
            allowance.grow_by(MEMBER_BYTES)?;
            members.push((member, score));
        }
        pace.spend_on(LOOKUP * (1 + large.len()), &text).await;
    }
    Ok(members)
}

fn reply_all(d: &mut Data<'_>, args: &[&[u8]], operation: Operation, name: &str) -> Outcome {
    let query = Query::parse(d, args, (1, name), operation, Purpose::Reply)?;
    let (keys, limits) = (
        &query.source_keys(args),
        zset_limits(d.config, &d.keyspace.store),
    );
    long::look_up(d, keys, Source::accepts)?;
    let mut allowance = d.allowance_to_reply();
    let extent = match operation {
        Operation::Intersection => Extent::Smallest,
        Operation::Difference | Operation::Union => Extent::All,
    };
    long::reply_within(d, (&keys[..], extent), async move |values, out, pace| {
        let members = query
            .members(values, (&limits, &mut allowance), pace)
            .await?;
        reply_members_in_steps(out, members.into_iter(), query.scores, pace).await;
        Ok(())
    })
}

fn store_all(
    d: &mut Data<'_>,
    args: &[&[u8]],
    operation: Operation,
    name: &'static str,
) -> Outcome {
    let query = Query::parse(d, args, (2, name), operation, Purpose::Store)?;
    let (keys, limits) = (
        &query.source_keys(args),
        zset_limits(d.config, &d.keyspace.store),
    );
    let (aggregate, mut allowance) = (query.aggregate, d.allowance_to_store());
    let built = long::build(d, keys, Source::accepts, async move |values, pace| {
        let members = query
            .members(values, (&limits, &mut allowance), pace)
            .await?;
        allowance.begin_next_result();
        from_sorted(members.into_iter(), (&limits, &mut allowance), pace).await
    })?;
    let Some(set) = built else {
        return Ok(());
    };
    store(d, args[1], set, name);
    if aggregate == Aggregate::Count {
        journal_result(d, args[1]);
    }
    Ok(())
}

/// `ZUNION numkeys key [key …] [WEIGHTS weight …] [AGGREGATE SUM|MIN|MAX|COUNT] [WITHSCORES]`.
/// <https://redis.io/commands/zunion/>
pub fn zunion(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    reply_all(d, args, Operation::Union, "zunion")
}

/// `ZINTER numkeys key [key …] [WEIGHTS weight …] [AGGREGATE SUM|MIN|MAX|COUNT] [WITHSCORES]`.
/// <https://redis.io/commands/zinter/>
pub fn zinter(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    reply_all(d, args, Operation::Intersection, "zinter")
}

/// `ZDIFF numkeys key [key …] [WITHSCORES]`. <https://redis.io/commands/zdiff/>
pub fn zdiff(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    reply_all(d, args, Operation::Difference, "zdiff")
}

/// `ZUNIONSTORE destination numkeys key [key …] [WEIGHTS weight …] [AGGREGATE SUM|MIN|MAX|COUNT]`.
/// <https://redis.io/commands/zunionstore/>
pub fn zunionstore(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    store_all(d, args, Operation::Union, "zunionstore")
}

/// `ZINTERSTORE destination numkeys key [key …] [WEIGHTS weight …] [AGGREGATE SUM|MIN|MAX|COUNT]`.
/// <https://redis.io/commands/zinterstore/>
pub fn zinterstore(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    store_all(d, args, Operation::Intersection, "zinterstore")
}

/// `ZDIFFSTORE destination numkeys key [key …]`. <https://redis.io/commands/zdiffstore/>
pub fn zdiffstore(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    store_all(d, args, Operation::Difference, "zdiffstore")
}

/// `ZINTERCARD numkeys key [key …] [LIMIT limit]`. <https://redis.io/commands/zintercard/>
pub fn zintercard(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let query = Query::parse(
        d,
        args,
        (1, "zintercard"),
        Operation::Intersection,
        Purpose::Count,
    )?;
    let keys = &args[query.keys.clone()];
    long::look_up(d, keys, Source::accepts)?;
    let keys = &without_repeats(keys)[..];
    long::reply_within(
        d,
        (keys, Extent::Smallest),
        async move |values, out, pace| {
            let mut count = 0;
            let emit = |_, _| {
                count += 1;
                count != query.limit
            };
            intersection(&query.sources(values), query.aggregate, pace, emit).await;
            out.int(count as i64);
            Ok(())
        },
    )
}
