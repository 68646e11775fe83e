//! XREAD and XREADGROUP.
//!
//! A blocked command is executed again when one of its streams has changed or was deleted: then XREADGROUP fails. With
//! CLAIM it is also executed again when an entry has been pending for long enough.

use alloc::boxed::Box;
use alloc::vec::Vec;

use super::claim::{another_delivery, journal_consumer};
use super::{
    CREATED_CONSUMER, consumer_of, edit, journal_claim, journal_position, no_group, now_ms,
    reply_content, reply_id, reply_item, strict_id,
};
use crate::client::{Null, WaitKind};
use crate::config::NotifyEvents;
use crate::data::collection;
use crate::data::context::Data;
use crate::data::effects::Effects;
use crate::data::error::{CommandError, Outcome};
use crate::data::keys::ParsedKeys;
use crate::data::long::{self, Values};
use crate::data::pace::Pace;
use crate::data::string::integer;
use crate::data::waiting::{Wait, timeout_milliseconds};
use crate::face::Now;
use crate::resp::Output;
use crate::store::{Collection, Place};
use crate::value::number::parse_i64;
use crate::value::stream::{Entries, Group, Name, Pending, Stream, StreamId};

/// Where to begin reading a stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum From {
    /// After this ID; for a group, the consumer's pending entries after it.
    After(StreamId),
    /// `>`: entries that the group has not delivered yet.
    New,
}

/// What MAXCOUNT and MAXSIZE leave for the rest of the reply.
struct Allowance {
    entries: u64,
    bytes: u64,
    /// Whether nothing was written yet: one entry is always allowed.
    is_fresh: bool,
}

impl Allowance {
    fn new(r: &Request<'_, '_>) -> Allowance {
        Allowance {
            entries: r.most.unwrap_or(u64::MAX),
            bytes: r.most_bytes.unwrap_or(u64::MAX),
            is_fresh: true,
        }
    }

    /// Calls `write` to write an entry. Takes it back and returns false if it is not allowed.
    fn write(&mut self, out: &mut Output, write: impl FnOnce(&mut Output)) -> bool {
        if self.entries == 0 {
            return false;
        }
        let start = out.position();
        write(out);
        let bytes = out.position() - start;
        if bytes > self.bytes && !self.is_fresh {
            out.truncate(start);
            self.entries = 0;
            return false;
        }
        self.is_fresh = false;
        self.entries -= 1;
        self.bytes = self.bytes.saturating_sub(bytes);
        true
    }
}

/// The arguments.
struct Request<'k, 'a> {
    /// BLOCK: the time at which to give up, see [`timeout_milliseconds`]. `None`: do not block.
    block: Option<Option<u64>>,
    /// 0: no limit.
    count: u64,
    /// The names of group and consumer.
    group: Option<(&'a [u8], &'a [u8])>,
    noack: bool,
    /// CLAIM: deliver first what has been pending for this long, in milliseconds.
    claim_ms: Option<i64>,
    /// MAXCOUNT: the greatest number of entries of all streams.
    most: Option<u64>,
    /// MAXSIZE: the greatest size of all entries in the reply.
    most_bytes: Option<u64>,
    keys: &'k [&'a [u8]],
    ids: &'k [&'a [u8]],
}

fn parse<'k, 'a>(
    args: &'k [&'a [u8]],
    grouped: bool,
    now: Now,
) -> Result<Request<'k, 'a>, CommandError> {
    let mut r = Request {
        block: None,
        count: 0,
        group: None,
        noack: false,
        claim_ms: None,
        most: None,
        most_bytes: None,
        keys: &[],
        ids: &[],
    };
    let mut at = 1;
    while at < args.len() {
        let word = args[at];
        let more = args.len() - 1 - at;
        if more >= 1 && word.eq_ignore_ascii_case(b"block") {
            at += 1;
            r.block = Some(timeout_milliseconds(args[at], now)?);
        } else if more >= 1 && word.eq_ignore_ascii_case(b"count") {
            at += 1;
            r.count = u64::try_from(integer(args[at])?).unwrap_or(0);
        } else if more >= 1 && word.eq_ignore_ascii_case(b"streams") {
            let rest = &args[at + 1..];
            if rest.len() % 2 == 1 {
                return Err(CommandError::fixed(if grouped {
                    "ERR Unbalanced 'xreadgroup' list of streams: for each stream key an ID or '>' must be specified."
                } else {
                    "ERR Unbalanced 'xread' list of streams: for each stream key an ID, '+', or '$' must be specified."
                }));
            }
            (r.keys, r.ids) = rest.split_at(rest.len() / 2);
            break;
        } else if more >= 1 && word.eq_ignore_ascii_case(b"maxcount") {
            at += 1;
            r.most = Some(positive(
                args[at],
                "ERR MAXCOUNT must be a positive integer",
            )?);
        } else if more >= 1 && word.eq_ignore_ascii_case(b"maxsize") {
            at += 1;
            r.most_bytes = Some(positive(
                args[at],
                "ERR MAXSIZE must be a positive integer",
            )?);
        } else if more >= 1 && word.eq_ignore_ascii_case(b"claim") {
            if !grouped {
                return Err(CommandError::fixed(
                    "ERR The CLAIM option is only supported by XREADGROUP. You called XREAD instead.",
                ));
            }
            at += 1;
            let idle_ms = parse_i64(args[at]).ok_or(CommandError::fixed(
                "ERR min-idle-time is not an integer or out of range",
            ))?;
            if idle_ms < 0 {
                return Err(CommandError::fixed(
                    "ERR min-idle-time must be a positive integer",
                ));
            }
            r.claim_ms = Some(idle_ms);
        } else if more >= 2 && word.eq_ignore_ascii_case(b"group") {
            if !grouped {
                return Err(CommandError::fixed(
                    "ERR The GROUP option is only supported by XREADGROUP. You called XREAD instead.",
                ));
            }
            r.group = Some((args[at + 1], args[at + 2]));
            at += 2;
        } else if word.eq_ignore_ascii_case(b"noack") {
            if !grouped {
                return Err(CommandError::fixed(
                    "ERR The NOACK option is only supported by XREADGROUP. You called XREAD instead.",
                ));
            }
            r.noack = true;
        } else {
            return Err(CommandError::SYNTAX);
        }
        at += 1;
    }
    if r.keys.is_empty() {
        return Err(CommandError::SYNTAX);
    }
    if grouped && r.group.is_none() {
        return Err(CommandError::fixed(
            "ERR Missing GROUP option for XREADGROUP",
        ));
    }
    if r.most.is_some_and(|most| most < r.count) {
        return Err(CommandError::fixed(
            "ERR MAXCOUNT must be greater than or equal to COUNT",
        ));
    }
    Ok(r)
}

fn positive(arg: &[u8], error: &'static str) -> Result<u64, CommandError> {
    let number = parse_i64(arg).and_then(|number| u64::try_from(number).ok());
    let number = number.filter(|number| *number > 0);
    number.ok_or(CommandError::fixed(error))
}

/// The key positions of XREAD and XREADGROUP.
fn keys(args: &[&[u8]], grouped: bool) -> Option<ParsedKeys> {
    let r = parse(args, grouped, Now::default()).ok()?;
    let ids_at = args.len() - r.ids.len();
    Some([(ids_at - r.keys.len()..ids_at, 0)].into_iter().collect())
}

/// The key positions of XREAD.
pub(crate) fn xread_keys(args: &[&[u8]]) -> Option<ParsedKeys> {
    keys(args, false)
}

/// The key positions of XREADGROUP.
pub(crate) fn xreadgroup_keys(args: &[&[u8]]) -> Option<ParsedKeys> {
    keys(args, true)
}

/// `XREAD [COUNT count] [MAXCOUNT count] [MAXSIZE bytes] [BLOCK milliseconds] STREAMS key [key …] id [id …]`.
/// <https://redis.io/commands/xread/>
pub(crate) fn xread(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let r = parse(args, false, d.now)?;
    let mut from = Vec::with_capacity(r.ids.len());
    for (key, id) in r.keys.iter().zip(r.ids) {
        let hashed = d.key(key);
        let entries = match d.look(hashed) {
            Some(place) => Some(&collection::of::<Stream>(d.value(place))?.entries),
            None => None,
        };
        from.push(match *id {
            b"$" => entries.map_or(StreamId::MIN, |entries| entries.last_id),
            // The last entry.
            b"+" => match entries.and_then(Entries::last_valid_id) {
                Some(last) => last.prev().unwrap_or_default(),
                None => entries.map_or(StreamId::MIN, |entries| entries.last_id),
            },
            b">" => {
                return Err(CommandError::fixed(
                    "ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer> option.",
                ));
            }
            id => strict_id(id)?,
        });
    }
    let (most, units) = (limit(r.count), d.read_units());
    let (mut has_news, mut may_be_long) = (false, false);
    for (key, after) in r.keys.iter().zip(&from) {
        let hashed = d.key(key);
        let Some(place) = d.look(hashed) else {
            continue;
        };
        let stream = collection::of::<Stream>(d.value(place))?;
        if has_entries_after(stream, *after) {
            let len = stream.entries.len() as usize;
            has_news = true;
            may_be_long |= long::exceeds(units / 4, most.min(len), len, stream.memory_bytes());
        }
    }
    let allowance = Allowance::new(&r);
    if may_be_long {
        let keys: Vec<Box<[u8]>> = r.keys.iter().map(|&key| key.into()).collect();
        return long::reply(d, r.keys, async move |values, out, pace| {
            let keys: Vec<&[u8]> = keys.iter().map(|key| &**key).collect();
            reply_news((&keys, values, &from), most, allowance, out, pace).await;
            Ok(())
        });
    }
    if has_news {
        return long::reply_at_once(d, r.keys, async |values, out, pace| {
            reply_news((r.keys, values, &from), most, allowance, out, pace).await;
        });
    }
    // `$` and `+` become the current last IDs, so that the repeated command returns only newer entries.
    let mut words: Vec<Vec<u8>> = args.iter().map(|word| word.to_vec()).collect();
    let ids_at = words.len() - from.len();
    for (word, id) in words[ids_at..].iter_mut().zip(&from) {
        *word = id.text().to_vec();
    }
    block_or_reply_null(d, &r, WaitKind::Stream, Some(words));
    Ok(())
}

/// Called when there is nothing to reply: blocks, if BLOCK was given.
fn block_or_reply_null(
    d: &mut Data<'_>,
    r: &Request<'_, '_>,
    kind: WaitKind,
    instead: Option<Vec<Vec<u8>>>,
) {
    match r.block {
        Some(until_us) => d.block(Wait {
            keys: r.keys,
            kind,
            until_us,
            null: Null::Array,
            instead,
        }),
        None => d.out.null_array(),
    }
}

/// Replies a stream with `count` entries, which are in `part`. Without entries, nothing.
fn reply_part(out: &mut Output, key: &[u8], count: usize, part: Output) {
    if count == 0 {
        return;
    }
    reply_stream(out, key, count);
    out.append(part);
}

/// Replies what comes before the entries of a stream.
fn reply_stream(out: &mut Output, key: &[u8], count: usize) {
    if !out.resp3 {
        out.array(2);
    }
    out.bulk(key);
    out.array(count);
}

/// The greatest number of entries to reply; COUNT 0 sets no limit.
fn limit(count: u64) -> usize {
    match usize::try_from(count) {
        Ok(0) | Err(_) => usize::MAX,
        Ok(count) => count,
    }
}

fn has_entries_after(stream: &Stream, id: StreamId) -> bool {
    stream.entries.last_valid_id().is_some_and(|last| last > id)
}

/// The reply of XREAD: at most so many entries of each stream that come after its ID.
async fn reply_news(
    (keys, values, from): (&[&[u8]], &Values<'_>, &[StreamId]),
    most: usize,
    mut allowance: Allowance,
    out: &mut Output,
    pace: &mut Pace,
) {
    let (mut body, mut served) = (out.blank(), 0);
    for ((key, value), after) in keys.iter().zip(values).zip(from) {
        let stream = value.and_then(Stream::of);
        let Some((stream, start)) = stream
            .filter(|s| has_entries_after(s, *after))
            .zip(after.next())
        else {
            continue;
        };
        let (mut part, mut count) = (body.blank(), 0);
        for item in stream.entries.range(start, StreamId::MAX).take(most) {
            let before = part.position();
            if !allowance.write(&mut part, |out| reply_item(out, &item)) {
                break;
            }
            count += 1;
            pace.spend((part.position() - before) as usize / 8).await;
        }
        served += usize::from(count > 0);
        reply_part(&mut body, key, count, part);
    }
    finish(out, served, body);
}

/// Replies `body`, which has `served` streams.
fn finish(out: &mut Output, served: usize, body: Output) {
    if out.resp3 {
        out.map(served);
    } else {
        out.array(served);
    }
    out.append(body);
}

/// `XREADGROUP GROUP group consumer [COUNT count] [MAXCOUNT count] [MAXSIZE bytes] [BLOCK milliseconds]
/// [CLAIM min-idle-time] [NOACK] STREAMS key [key …] id [id …]`.
/// <https://redis.io/commands/xreadgroup/>
pub(crate) fn xreadgroup(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let r = parse(args, true, d.now)?;
    let Some((group, _)) = r.group else {
        return Err(CommandError::SYNTAX);
    };
    // The deliveries are journalled entry by entry instead.
    d.keyspace.effects.nothing();
    let mut from = Vec::with_capacity(r.ids.len());
    for (key, id) in r.keys.iter().zip(r.ids) {
        let hashed = d.key(key);
        let found = d.look(hashed);
        let stream = match found {
            Some(place) => Some(collection::of::<Stream>(d.value(place))?),
            None => None,
        };
        if stream.is_none_or(|stream| stream.groups.get(group).is_none()) {
            return Err(no_group(key, group, " in XREADGROUP with GROUP option"));
        }
        from.push(match *id {
            b"$" => {
                return Err(CommandError::fixed(
                    "ERR The $ ID is meaningless in the context of XREADGROUP: you want to read the history of this consumer by specifying a proper ID, or use the > ID to get new messages. The $ ID would just return an empty result set.",
                ));
            }
            b"+" => {
                return Err(CommandError::fixed(
                    "ERR The + ID is meaningless in the context of XREADGROUP: you want to read the history of this consumer by specifying a proper ID, or use the > ID to get new messages. The + ID would just return an empty result set.",
                ));
            }
            b">" => From::New,
            // Redis represents `>` by the greatest ID, so that ID means the same.
            id => match strict_id(id)? {
                StreamId::MAX => From::New,
                id => From::After(id),
            },
        });
    }
    let mut body = d.out.blank();
    let (mut served, mut allowance) = (0, Allowance::new(&r));
    let mut old_at = Vec::new();
    for (key, from) in r.keys.iter().zip(&from) {
        let hashed = d.key(key);
        let Some(place) = d.look(hashed) else {
            continue;
        };
        let mut part = body.blank();
        let delivered = deliver(d, &r, key, place, *from, &mut allowance, &mut part);
        match from {
            From::New => reply_part(&mut body, key, delivered.count, part),
            From::After(_) => {
                reply_stream(&mut body, key, delivered.count);
                part.slices().for_each(|bytes| body.raw(bytes));
            }
        }
        match from {
            From::New if delivered.count == 0 => {}
            From::New => {
                d.keyspace.effects.dirty += 1;
                served += 1;
            }
            // (Deliveries are counted again, which is not worth a change.)
            From::After(_) => served += 1,
        }
        old_at.push((key, delivered.next_ms));
    }
    if served > 0 {
        finish(d.out, served, body);
        return Ok(());
    }
    if let (Some(idle_ms), Some(_), true) = (r.claim_ms, r.block, d.may_block) {
        for (key, next_ms) in old_at {
            wait_for_idle(d, key, idle_ms, next_ms);
        }
    }
    block_or_reply_null(d, &r, WaitKind::Group, None);
    Ok(())
}

/// The shortest time after which a blocked XREADGROUP looks for pending entries that it did not know of.
const LOOK_AGAIN_MS: i64 = 1000;

/// Has the clients that wait for a key served again when its next pending entry has been idle for long enough:
/// `next_ms` is the time of its delivery. Other entries may become pending in the meantime, but are not old enough
/// earlier than `idle_ms` from now.
fn wait_for_idle(d: &mut Data<'_>, key: &[u8], idle_ms: i64, next_ms: Option<i64>) {
    let now_ms = now_ms(d);
    let unknown = idle_ms.max(LOOK_AGAIN_MS);
    let known = next_ms.map(|next_ms| next_ms.saturating_add(idle_ms).saturating_sub(now_ms));
    let wait_ms = known.unwrap_or(unknown).clamp(1, unknown) as u64;
    let at_us = d.now.mono_us.saturating_add(wait_ms.saturating_mul(1000));
    d.keyspace.watches.waits.touch_at(d.db, key, at_us);
}

/// What was delivered of one stream.
#[derive(Default)]
struct Delivered {
    count: usize,
    /// With CLAIM: when the next pending entry was delivered, which is not old enough yet.
    next_ms: Option<i64>,
}

/// Delivers entries of one stream to the consumer, who is created if absent, and replies them.
fn deliver(
    d: &mut Data<'_>,
    r: &Request<'_, '_>,
    key: &[u8],
    place: Place,
    from: From,
    allowance: &mut Allowance,
    out: &mut Output,
) -> Delivered {
    let Some((group_name, consumer)) = r.group else {
        return Delivered::default();
    };
    let (db, now_ms) = (d.db, now_ms(d));
    let hashed = d.key(key);
    let done = edit(d, hashed, place, |stream, _, effects| {
        stream.with_group(group_name, |entries, group| {
            let (owner, created) = consumer_of(group, consumer, now_ms);
            let mut delivery = Delivery {
                effects,
                db,
                names: (key, group_name),
                owner,
                last_id: group.last_id,
                now_ms,
                noack: r.noack,
                claims: r.claim_ms.is_some(),
                allowance,
                out,
                left: limit(r.count),
                assigned: false,
            };
            let mut delivered = Delivered::default();
            match from {
                From::After(id) => delivered.count = delivery.history(entries, group, id),
                From::New => {
                    if let Some(idle_ms) = r.claim_ms {
                        delivered = delivery.claim(entries, group, idle_ms);
                    }
                    delivered.count += delivery.new_entries(entries, group);
                }
            }
            if created && !delivery.assigned {
                journal_consumer(delivery.effects, db, delivery.names, consumer);
            }
            (created, delivered)
        })
    });
    let (created, delivered) = done.unwrap_or_default();
    if created {
        d.keyspace.effects.dirty += 1;
        d.notify(NotifyEvents::STREAM, CREATED_CONSUMER, key);
    }
    delivered
}

/// A delivery of entries to a consumer.
struct Delivery<'a> {
    effects: &'a mut Effects,
    db: usize,
    /// Key and group.
    names: (&'a [u8], &'a [u8]),
    owner: Name,
    /// The group's last ID before the delivery.
    last_id: StreamId,
    now_ms: i64,
    /// NOACK: new entries do not become pending.
    noack: bool,
    /// CLAIM: each entry is replied with its idle time and number of deliveries.
    claims: bool,
    allowance: &'a mut Allowance,
    out: &'a mut Output,
    /// How many more entries may be replied.
    left: usize,
    /// Whether an entry became the consumer's.
    assigned: bool,
}

impl Delivery<'_> {
    /// Makes an entry pending for the consumer.
    fn assign(&mut self, group: &mut Group, id: StreamId, deliveries: u64) {
        let pending = Pending::new(self.owner.clone(), self.now_ms, deliveries);
        journal_claim(
            self.effects,
            self.db,
            self.names,
            self.last_id,
            id,
            &pending,
        );
        group.assign(id, pending);
        group.set_active(&self.owner, self.now_ms);
        self.assigned = true;
    }

    /// Delivers entries that have been pending for long enough.
    fn claim(&mut self, entries: &Entries, group: &mut Group, idle_ms: i64) -> Delivered {
        let (idle, next_ms) = group.idle_since(self.now_ms.saturating_sub(idle_ms));
        let mut count = 0;
        for id in idle {
            let (Some(item), Some(pending)) = (entries.get(id), group.pending().get(&id)) else {
                // (Deleted entries remain pending.)
                continue;
            };
            if self.left == 0 {
                break;
            }
            let waited_ms = self.now_ms.wrapping_sub(pending.delivered_ms()).max(0);
            let deliveries = pending.deliveries;
            let written = self.allowance.write(self.out, |out| {
                out.array(4);
                reply_content(out, &item);
                out.int(waited_ms);
                out.int(deliveries as i64);
            });
            if !written {
                break;
            }
            self.assign(group, id, another_delivery(deliveries, true));
            self.left -= 1;
            count += 1;
        }
        Delivered { count, next_ms }
    }

    /// Delivers entries for the first time.
    fn new_entries(&mut self, entries: &Entries, group: &mut Group) -> usize {
        let start = group.last_id.next().unwrap_or(StreamId::MIN);
        let (mut moved, mut count) = (false, 0);
        for item in entries.range(start, StreamId::MAX).take(self.left) {
            let claims = self.claims;
            let written = self.allowance.write(self.out, |out| {
                if claims {
                    out.array(4);
                    reply_content(out, &item);
                    out.int(0);
                    out.int(0);
                } else {
                    reply_item(out, &item);
                }
            });
            if !written {
                break;
            }
            moved |= entries.advance(group, item.id);
            if !self.noack {
                self.assign(group, item.id, 1);
            }
            count += 1;
        }
        if moved {
            let (last_id, read) = (group.last_id, group.entries_read);
            journal_position(self.effects, self.db, self.names, last_id, read);
        }
        count
    }

    /// Replies the consumer's pending entries after an ID. A deleted entry is replied without fields.
    fn history(&mut self, entries: &Entries, group: &mut Group, after: StreamId) -> usize {
        // This clone shares the consumer's list of IDs. Only the group's own list is modified below.
        let consumer = group.consumers().get(&self.owner);
        let pending = consumer.map(|c| c.pending().clone()).unwrap_or_default();
        let start = after.next().unwrap_or(StreamId::MIN);
        let mut count = 0;
        for (id, ()) in pending.iter_from(&start).take(self.left) {
            let item = entries.get(*id);
            let written = self.allowance.write(self.out, |out| match &item {
                Some(item) => reply_item(out, item),
                None => {
                    out.array(2);
                    reply_id(out, *id);
                    out.null_array();
                }
            });
            if !written {
                break;
            }
            if item.is_some() {
                group.delivered_again(*id, self.now_ms);
            }
            count += 1;
        }
        count
    }
}
