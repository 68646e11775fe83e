//! XCLAIM and XAUTOCLAIM: give pending entries of one consumer to another.

use alloc::vec::Vec;

use super::{
    CREATED_CONSUMER, SEARCH, consumer_of, delivery_units, edit, journal_claim, journal_ids,
    journal_position, no_group, now_ms, range_start, reply_counted, reply_id, reply_item,
    strict_id, with_group,
};
use crate::config::NotifyEvents;
use crate::data::collection;
use crate::data::context::Data;
use crate::data::draft::{self, Writing};
use crate::data::effects::Effects;
use crate::data::error::{CommandError, Outcome};
use crate::data::pace::Pace;
use crate::resp::Output;
use crate::store::{Key, Place};
use crate::value::number::parse_i64;
use crate::value::stream::{Entries, Group, IdText, Name, Pending, Stream, StreamId};

/// The result of claiming one entry.
enum Claimed {
    /// The consumer has got the entry.
    Yes,
    /// The entry is not pending, or has not been idle for long enough.
    No,
    /// The entry was deleted from the stream, and is therefore no longer pending.
    Gone,
}

/// The claim of a consumer on entries of a group.
struct Claim<'a> {
    effects: &'a mut Effects,
    db: usize,
    /// Key and group.
    names: (&'a [u8], &'a [u8]),
    now_ms: i64,
    min_idle_ms: i64,
    just_id: bool,
    /// The new delivery time of the entries.
    delivered_ms: i64,
    /// The new delivery count of the entries, if given.
    deliveries: Option<u64>,
    /// FORCE: claim also entries that are not pending.
    force: bool,
    owner: Name,
    /// Whether the consumer has got an entry.
    assigned: bool,
    /// Whether a claim was journalled, which includes the group's last ID.
    has_journalled: bool,
    /// The number of changes so far.
    changes: u64,
}

impl Claim<'_> {
    fn journal(&mut self, group: &Group, id: StreamId, pending: &Pending) {
        self.changes += 1;
        self.has_journalled = true;
        let last_id = group.last_id;
        journal_claim(self.effects, self.db, self.names, last_id, id, pending);
    }

    /// Tries to claim an entry; replies the entry on success.
    fn entry(
        &mut self,
        out: &mut Output,
        entries: &Entries,
        group: &mut Group,
        id: StreamId,
    ) -> Claimed {
        let known = group.pending().get(&id).cloned();
        let Some(item) = entries.get(id) else {
            return match known {
                Some(pending) => {
                    match pending.owner() {
                        Some(_) => self.journal(group, id, &pending),
                        None => {
                            self.changes += 1;
                            let (key, name) = self.names;
                            journal_ids(self.effects, self.db, &[b"XACK", key, name], &[id]);
                        }
                    }
                    group.acknowledge(id);
                    Claimed::Gone
                }
                None => Claimed::No,
            };
        };
        let deliveries = match &known {
            Some(pending) => {
                let idle = self.now_ms.wrapping_sub(pending.delivered_ms());
                if pending.owner().is_some() && self.min_idle_ms > 0 && idle < self.min_idle_ms {
                    return Claimed::No;
                }
                pending.deliveries
            }
            None if self.force => 1,
            None => return Claimed::No,
        };
        let counted = another_delivery(deliveries, !self.just_id);
        let deliveries = self.deliveries.unwrap_or(counted);
        let pending = Pending::new(self.owner.clone(), self.delivered_ms, deliveries);
        self.journal(group, id, &pending);
        group.assign(id, pending);
        group.set_active(&self.owner, self.now_ms);
        self.assigned = true;
        if self.just_id {
            reply_id(out, id);
        } else {
            reply_item(out, &item);
        }
        Claimed::Yes
    }
}

/// The number of deliveries after another one, which may count or not. It is a signed number in replies.
pub(super) fn another_delivery(deliveries: u64, counts: bool) -> u64 {
    let most = deliveries.max(i64::MAX as u64);
    deliveries.saturating_add(u64::from(counts)).min(most)
}

/// Journals the creation of a consumer, if no claim does.
pub(super) fn journal_consumer(
    effects: &mut Effects,
    db: usize,
    names: (&[u8], &[u8]),
    name: &[u8],
) {
    effects.instead(db, &[b"XGROUP", b"CREATECONSUMER", names.0, names.1, name]);
}

/// Looks up the key and the group.
fn lookup<'k>(
    d: &mut Data<'_>,
    args: &[&'k [u8]],
) -> Result<Option<(Key<'k>, Place)>, CommandError> {
    let key = d.first_key(args[1]);
    let Some(place) = d.lookup_read(key) else {
        return Ok(None);
    };
    let stream = collection::of::<Stream>(d.value(place))?;
    Ok(stream.groups.get(args[2]).map(|_| (key, place)))
}

fn number(arg: &[u8], error: &'static str) -> Result<i64, CommandError> {
    parse_i64(arg).ok_or(CommandError::fixed(error))
}

/// The options of XCLAIM.
#[derive(Default)]
struct Options {
    force: bool,
    just_id: bool,
    delivered_ms: Option<i64>,
    deliveries: Option<u64>,
    last_id: StreamId,
}

fn options(words: &[&[u8]], now_ms: i64) -> Result<Options, CommandError> {
    let mut o = Options::default();
    let mut at = 0;
    while at < words.len() {
        let word = words[at];
        let value = words.get(at + 1);
        if word.eq_ignore_ascii_case(b"force") {
            o.force = true;
            at += 1;
            continue;
        }
        if word.eq_ignore_ascii_case(b"justid") {
            o.just_id = true;
            at += 1;
            continue;
        }
        match value {
            Some(value) if word.eq_ignore_ascii_case(b"idle") => {
                let idle = number(value, "ERR Invalid IDLE option argument for XCLAIM")?;
                o.delivered_ms = Some(now_ms.wrapping_sub(idle));
            }
            Some(value) if word.eq_ignore_ascii_case(b"time") => {
                let time = number(value, "ERR Invalid TIME option argument for XCLAIM")?;
                o.delivered_ms = Some(time);
            }
            Some(value) if word.eq_ignore_ascii_case(b"retrycount") => {
                let count = number(value, "ERR Invalid RETRYCOUNT option argument for XCLAIM")?;
                o.deliveries = u64::try_from(count).ok();
            }
            Some(value) if word.eq_ignore_ascii_case(b"lastid") => o.last_id = strict_id(value)?,
            _ => {
                return Err(CommandError::showing(&[
                    b"ERR Unrecognized XCLAIM option '",
                    word,
                    b"'",
                ]));
            }
        }
        at += 2;
    }
    Ok(o)
}

/// `XCLAIM key group consumer min-idle-time id [id …] [IDLE ms] [TIME unix-time-ms] [RETRYCOUNT count]
/// [FORCE] [JUSTID] [LASTID id]`. <https://redis.io/commands/xclaim/>
pub fn xclaim(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let (key, place) = lookup(d, args)?.ok_or_else(|| no_group(args[1], args[2], ""))?;
    let min_idle_ms = number(args[4], "ERR Invalid min-idle-time argument for XCLAIM")?.max(0);
    let id_of = |arg: &&[u8]| IdText::parse(arg).and_then(|text| text.strict(0));
    let ids: Vec<StreamId> = args[5..].iter().map_while(id_of).collect();
    let now_ms = now_ms(d);
    let o = options(&args[5 + ids.len()..], now_ms)?;
    // A time in the future or before 1970 is replaced by now, since clients' clocks may be wrong.
    let delivered_ms = match o.delivered_ms {
        Some(time) if (0..=now_ms).contains(&time) => time,
        _ => now_ms,
    };
    d.keyspace.effects.nothing();
    let db = d.db;
    let done = edit(d, key, place, |stream, out, effects| {
        stream.with_group(args[2], |entries, group| {
            let moved = o.last_id > group.last_id;
            if moved {
                group.last_id = o.last_id;
            }
            let (owner, created) = consumer_of(group, args[3], now_ms);
            let mut claim = Claim {
                effects,
                db,
                names: (args[1], args[2]),
                now_ms,
                min_idle_ms,
                just_id: o.just_id,
                delivered_ms,
                deliveries: o.deliveries,
                force: o.force,
                owner,
                assigned: false,
                has_journalled: false,
                changes: 0,
            };
            reply_counted(out, |body| {
                let hits = ids
                    .iter()
                    .filter(|id| matches!(claim.entry(body, entries, group, **id), Claimed::Yes));
                hits.count()
            });
            if moved && !claim.has_journalled {
                let (last_id, read) = (group.last_id, group.entries_read);
                journal_position(claim.effects, db, claim.names, last_id, read);
                claim.changes += 1;
            }
            if created && !claim.assigned {
                journal_consumer(claim.effects, db, claim.names, args[3]);
            }
            (created, claim.changes)
        })
    });
    finish_claim(d, args[1], done);
    Ok(())
}

fn finish_claim(d: &mut Data<'_>, key: &[u8], done: Option<(bool, u64)>) {
    let (created, changes) = done.unwrap_or_default();
    d.keyspace.effects.dirty += changes + u64::from(created);
    if created {
        d.notify(NotifyEvents::STREAM, CREATED_CONSUMER, key);
    }
}

/// XAUTOCLAIM examines up to this many entries for each one that it may claim, as Redis does.
const ATTEMPTS_PER_ENTRY: i64 = 10;

/// `XAUTOCLAIM key group consumer min-idle-time start [COUNT count] [JUSTID]`.
/// <https://redis.io/commands/xautoclaim/>
pub fn xautoclaim(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let found = lookup(d, args);
    let min_idle_ms = number(args[4], "ERR Invalid min-idle-time argument for XAUTOCLAIM")?.max(0);
    let start = range_start(args[5])?;
    let (mut count, mut just_id) = (100, false);
    let mut words = args[6..].iter();
    while let Some(word) = words.next() {
        if word.eq_ignore_ascii_case(b"justid") {
            just_id = true;
        } else if let (true, Some(value)) = (word.eq_ignore_ascii_case(b"count"), words.next()) {
            count = parse_i64(value)
                .filter(|count| (1..=i64::MAX / 16).contains(count))
                .ok_or(CommandError::fixed("ERR COUNT must be > 0"))?;
        } else {
            return Err(CommandError::SYNTAX);
        }
    }
    let (key, place) = found?.ok_or_else(|| no_group(args[1], args[2], ""))?;
    if count > MAX_COUNT {
        return Err(CommandError::fixed(
            "ERR Insufficient memory, failed allocating transient memory, COUNT too high.",
        ));
    }
    d.keyspace.effects.nothing();
    let (now_ms, stream) = (now_ms(d), collection::of::<Stream>(d.value(place))?);
    let pending = stream
        .groups
        .get(args[2])
        .map_or(0, |group| group.pending().len());
    let examined = if min_idle_ms > 0 {
        count * ATTEMPTS_PER_ENTRY
    } else {
        count
    };
    let units = pending.min(examined as usize) * (delivery_units(&stream.entries) + SEARCH);
    let claim_all = async move |entries: &Entries, group: &mut Group, w: &mut Writing<'_>| {
        let (args, db) = (w.args, w.db);
        let (owner, created) = consumer_of(group, args[3], now_ms);
        let mut claim = Claim {
            effects: w.effects,
            db,
            names: (args[1], args[2]),
            now_ms,
            min_idle_ms,
            just_id,
            delivered_ms: now_ms,
            deliveries: None,
            force: false,
            owner,
            assigned: false,
            has_journalled: false,
            changes: 0,
        };
        claim_from(
            w.out,
            &mut claim,
            entries,
            group,
            (start, count),
            &mut w.pace,
        )
        .await;
        if created && !claim.assigned {
            journal_consumer(claim.effects, db, claim.names, args[3]);
        }
        (created, claim.changes)
    };
    let change = async move |stream: &mut Stream, w: &mut Writing<'_>| {
        with_group(stream, w.args[2], w, claim_all).await
    };
    match d.quietly(|d| draft::edit(d, args, (key, place), units, change)) {
        Some(done) => finish_claim(d, args[1], done),
        None => d.uncount_hits(1),
    }
    Ok(())
}

/// Redis allocates room for COUNT deleted IDs, and fails above this, which no machine can allocate.
const MAX_COUNT: i64 = 1 << 43;

async fn claim_from(
    out: &mut Output,
    claim: &mut Claim<'_>,
    entries: &Entries,
    group: &mut Group,
    (start, count): (StreamId, i64),
    pace: &mut Pace,
) {
    let mut body = out.blank();
    let (mut left, mut claimed, mut deleted) = (count, 0, Vec::new());
    let first = |from: StreamId, group: &Group| {
        let mut pending = group.pending().iter_from(&from);
        pending.next().map(|(id, _)| *id)
    };
    let (mut next, units) = (first(start, group), delivery_units(entries) + SEARCH);
    for _ in 0..count.saturating_mul(ATTEMPTS_PER_ENTRY) {
        let Some(id) = next.filter(|_| left > 0) else {
            break;
        };
        match claim.entry(&mut body, entries, group, id) {
            Claimed::Yes => {
                claimed += 1;
                left -= 1;
            }
            Claimed::Gone => {
                deleted.push(id);
                left -= 1;
            }
            Claimed::No => {}
        }
        next = id.next().and_then(|from| first(from, group));
        pace.spend(units).await;
    }
    out.array(3);
    reply_id(out, next.unwrap_or(StreamId::MIN));
    out.array(claimed);
    out.append(body);
    out.array(deleted.len());
    pace.reply_each(out, deleted.len(), deleted.into_iter(), reply_id)
        .await;
}
