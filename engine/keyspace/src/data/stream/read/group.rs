//! XREADGROUP: delivers entries to a consumer of a group.
//!
//! A blocked one fails if its stream is deleted. With CLAIM it is also executed again when an entry has been pending for
//! long enough.

use alloc::collections::BTreeSet;

use super::{
    Allowance, PerStream, Request, block_or_reply_null, finish, limit, parse, reply_stream,
};
use crate::client::WaitKind;
use crate::config::NotifyEvents;
use crate::data::collection;
use crate::data::context::Data;
use crate::data::draft::{self, Writing};
use crate::data::effects::Effects;
use crate::data::error::{CommandError, Outcome};
use crate::data::pace::Pace;
use crate::data::stream::claim::{another_delivery, journal_consumer};
use crate::data::stream::{
    CREATED_CONSUMER, SEARCH, consumer_of, delivery_units, journal_claim, journal_position,
    no_group, now_ms, part_of, reply_content, reply_id, reply_item, strict_id, with_group,
};
use crate::face::Now;
use crate::resp::Output;
use crate::store::{Collection, Key};
use crate::value::stream::{Entries, Group, Name, Pending, Stream, StreamId};

/// Where to begin reading a stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum From {
    /// The consumer's pending entries after this ID.
    After(StreamId),
    /// `>`: entries that the group has not delivered yet.
    New,
}

/// `XREADGROUP GROUP group consumer [COUNT count] [MAXCOUNT count] [MAXSIZE bytes] [BLOCK milliseconds]
/// [CLAIM min-idle-time] [NOACK] STREAMS key [key …] id [id …]`.
/// <https://redis.io/commands/xreadgroup/>
pub fn xreadgroup(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let r = parse(args, true, d.now)?;
    let Some((group, _)) = r.group else {
        return Err(CommandError::SYNTAX);
    };
    // The deliveries are journalled entry by entry instead.
    d.keyspace.effects.nothing();
    let keys: PerStream<_> = r.keys.iter().map(|key| d.key(key)).collect();
    let mut from = PerStream::new();
    for (key, id) in keys.iter().zip(r.ids) {
        let found = d.lookup_read(*key);
        let stream = match found {
            Some(place) => Some(collection::of::<Stream>(d.value(place))?),
            None => None,
        };
        if stream.is_none_or(|stream| stream.groups.get(group).is_none()) {
            return Err(no_group(
                key.bytes,
                group,
                " in XREADGROUP with GROUP option",
            ));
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
    d.check_repeated_keys(r.keys)?;
    let now_ms = now_ms(d);
    if is_long(d, &r, group, &keys, &from) {
        d.uncount_hits(r.keys.len());
        draft::begin(d, args, r.keys, async move |streams, w| {
            let r = parse(w.args, true, Now::default()).expect("it was parsed before");
            let mut round = Round::new(&r, now_ms, w.out);
            for (stream, from) in streams.iter_mut().zip(from) {
                round.deliver(draft::typed(stream), from, w).await;
            }
            round.reply(w.out)
        });
        return Ok(());
    }
    let drafted: Option<PerStream<Delivered>> = d.quietly(|d| draft::commit(d, r.keys));
    let mut round = Round::new(&r, now_ms, d.out);
    for (&key, from) in keys.iter().zip(&from) {
        // (Redis counts a second hit.)
        if let (Some(place), None) = (d.lookup_read(key), &drafted) {
            d.quietly(|d| {
                draft::in_place(d, args, (key, place), async |stream, w| {
                    round.deliver(stream, *from, w).await
                });
            });
        }
    }
    let all = drafted.unwrap_or_else(|| round.reply(d.out));
    for ((key, from), delivered) in r.keys.iter().zip(&from).zip(&all) {
        if delivered.is_new_consumer {
            d.keyspace.effects.dirty += 1;
            d.notify(NotifyEvents::STREAM, CREATED_CONSUMER, key);
        }
        // (The history counts deliveries again, which is not worth a change.)
        d.keyspace.effects.dirty += u64::from(delivered.is_replied && *from == From::New);
    }
    if all.iter().any(|delivered| delivered.is_replied) {
        return Ok(());
    }
    if let (Some(idle_ms), Some(_), true) = (r.claim_ms, r.block, d.may_block) {
        for (key, delivered) in r.keys.iter().zip(all) {
            wait_for_idle(d, key, idle_ms, delivered.next_ms);
        }
    }
    block_or_reply_null(d, &r, WaitKind::Group, None);
    Ok(())
}

/// Whether XREADGROUP may deliver enough entries that it has to be drafted, and can be: no stream is named twice.
fn is_long(
    d: &Data<'_>,
    r: &Request<'_, '_>,
    group: &[u8],
    keys: &[Key<'_>],
    from: &[From],
) -> bool {
    let Some(mut left) = draft::threshold(d) else {
        return false;
    };
    let wanted = limit(r.count).min(limit(r.most.unwrap_or(0)));
    let exceeds = keys.iter().zip(from).any(|(key, from)| {
        let stream = d.keyspace.store.object(d.db, *key).and_then(Stream::of);
        let Some((stream, group)) = stream.and_then(|s| Some((s, s.groups.get(group)?))) else {
            return false;
        };
        let searches = *from != From::New || r.claim_ms.is_some();
        let each = delivery_units(&stream.entries) + if searches { SEARCH } else { 0 };
        let most = left / each;
        let count = match from {
            _ if wanted <= most / r.keys.len() => wanted,
            From::After(_) => {
                let consumer = r.group.and_then(|(_, name)| group.consumers().get(name));
                consumer.map_or(0, |consumer| consumer.pending().len())
            }
            From::New => {
                let new = stream.entries.count_after(group.last_id, most);
                new + r.claim_ms.map_or(0, |_| group.pending().len())
            }
        };
        left = left.saturating_sub(count.min(wanted) * each);
        count.min(wanted) > most
    });
    exceeds && BTreeSet::from_iter(r.keys).len() == r.keys.len()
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
    /// The stream is in the reply.
    is_replied: bool,
    is_new_consumer: bool,
    /// With CLAIM: when the next pending entry was delivered, which is not old enough yet.
    next_ms: Option<i64>,
}

/// The deliveries of one request, stream by stream.
struct Round<'r> {
    request: &'r Request<'r, 'r>,
    now_ms: i64,
    allowance: Allowance,
    /// The reply, without its first line.
    body: Output,
    done: PerStream<Delivered>,
}

impl<'r> Round<'r> {
    fn new(request: &'r Request<'r, 'r>, now_ms: i64, out: &Output) -> Round<'r> {
        Round {
            request,
            now_ms,
            allowance: Allowance::new(request),
            body: out.blank(),
            done: PerStream::new(),
        }
    }

    /// Delivers entries of the next stream to the consumer, who is created if absent.
    async fn deliver(&mut self, stream: &mut Stream, from: From, w: &mut Writing<'_>) {
        let r = self.request;
        let (key, (name, consumer)) = (r.keys[self.done.len()], r.group.unwrap_or_default());
        let (mut part, mut count, mut delivered) = (part_of(&self.body), 0, Delivered::default());
        with_group(stream, name, w, async |entries, group, w| {
            let (owner, created) = consumer_of(group, consumer, self.now_ms);
            let mut delivery = Delivery {
                effects: w.effects,
                db: w.db,
                names: (key, name),
                owner,
                last_id: group.last_id,
                now_ms: self.now_ms,
                noack: r.noack,
                claims: r.claim_ms.is_some(),
                allowance: &mut self.allowance,
                out: &mut part,
                left: limit(r.count),
                assigned: false,
                pace: &mut w.pace,
                units: delivery_units(entries),
            };
            match from {
                From::After(id) => count = delivery.history(entries, group, id).await,
                From::New => {
                    if let Some(idle_ms) = r.claim_ms {
                        (count, delivered.next_ms) = delivery.claim(entries, group, idle_ms).await;
                    }
                    count += delivery.new_entries(entries, group).await;
                }
            }
            if created && !delivery.assigned {
                journal_consumer(w.effects, w.db, (key, name), consumer);
            }
            delivered.is_new_consumer = created;
        })
        .await;
        delivered.is_replied = count > 0 || from != From::New;
        if delivered.is_replied {
            reply_stream(&mut self.body, key, count, part);
        }
        self.done.push(delivered);
    }

    /// Replies the streams, if there are any to reply.
    fn reply(self, out: &mut Output) -> PerStream<Delivered> {
        let served = self.done.iter().filter(|stream| stream.is_replied).count();
        if served > 0 {
            finish(out, served, self.body);
        }
        self.done
    }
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
    pace: &'a mut Pace,
    /// Units of work of one entry.
    units: usize,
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
        if !core::mem::replace(&mut self.assigned, true) {
            group.set_active(&self.owner, self.now_ms);
        }
    }

    /// Delivers entries that have been pending for long enough. Returns their number, and [`Delivered::next_ms`].
    async fn claim(
        &mut self,
        entries: &Entries,
        group: &mut Group,
        idle_ms: i64,
    ) -> (usize, Option<i64>) {
        let (idle, next_ms) = group.idle_since(self.now_ms.saturating_sub(idle_ms));
        let mut count = 0;
        for id in idle {
            self.pace.spend(self.units + SEARCH).await;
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
        (count, next_ms)
    }

    /// Delivers entries for the first time.
    async fn new_entries(&mut self, entries: &Entries, group: &mut Group) -> usize {
        let start = group.last_id.next().unwrap_or(StreamId::MIN);
        let (mut moved, mut count) = (false, 0);
        for item in entries.range(start, StreamId::MAX).take(self.left) {
            self.pace.spend(self.units).await;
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
    async fn history(&mut self, entries: &Entries, group: &mut Group, after: StreamId) -> usize {
        // This clone shares the consumer's list of IDs. Only the group's own list is modified below.
        let consumer = group.consumers().get(&self.owner);
        let pending = consumer.map(|c| c.pending().clone()).unwrap_or_default();
        let start = after.next().unwrap_or(StreamId::MIN);
        let mut count = 0;
        for (id, ()) in pending.iter_from(&start).take(self.left) {
            self.pace.spend(self.units + SEARCH).await;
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
