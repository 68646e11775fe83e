//! XACK, XNACK and XPENDING.

use alloc::vec::Vec;

use smallvec::SmallVec;

use super::{
    edit, edit_for, no_group, now_ms, range_end, range_start, reply_from_group, reply_id, strict_id,
};
use crate::data::collection;
use crate::data::collection::{Reading, read};
use crate::data::context::Data;
use crate::data::error::{CommandError, Outcome};
use crate::data::pace::{LOOKUP, Pace, at_once};
use crate::data::string::integer;
use crate::resp::Output;
use crate::store::Signal;
use crate::value::number::parse_i64;
use crate::value::stream::{Group, Name, Stream, StreamId};

/// `XACK key group id [id …]`. <https://redis.io/commands/xack/>
pub fn xack(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let key = d.first_key(args[1]);
    let found = d.lookup_read(key);
    let stream = match found {
        Some(place) => Some(collection::of::<Stream>(d.value(place))?),
        None => None,
    };
    let group = stream.and_then(|stream| stream.groups.get(args[2]));
    let (Some(place), Some(group)) = (found, group) else {
        d.out.int(0);
        return Ok(());
    };
    let mut ids = SmallVec::<_, 16>::with_capacity(args.len() - 3);
    for arg in &args[3..] {
        ids.push(strict_id(arg)?);
    }
    // If no entry is pending, the stream is not modified, since that could copy a shared one.
    let acknowledged = if ids.iter().any(|id| group.pending().get(id).is_some()) {
        edit(d, key, place, |stream, _, _| {
            let gone = stream.with_group(args[2], |_, group| {
                let known = ids.iter().filter(|id| group.acknowledge(**id).is_some());
                known.count()
            });
            gone.unwrap_or(0)
        })
    } else {
        0
    };
    d.keyspace.effects.dirty += acknowledged as u64;
    d.out.int(acknowledged as i64);
    Ok(())
}

/// How XNACK changes the number of deliveries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Failure {
    /// `SILENT`: the last delivery does not count.
    None,
    /// `FAIL`: it counts.
    Once,
    /// `FATAL`: the number becomes the greatest possible one.
    Always,
}

/// The arguments of XNACK after the mode.
#[derive(Default)]
struct ReleaseOptions<'a> {
    ids: Option<&'a [&'a [u8]]>,
    deliveries: Option<u64>,
    force: bool,
}

impl<'a> ReleaseOptions<'a> {
    fn parse(mut words: &'a [&'a [u8]]) -> Result<ReleaseOptions<'a>, CommandError> {
        let mut o = ReleaseOptions::default();
        while let [word, rest @ ..] = words {
            words = rest;
            if word.eq_ignore_ascii_case(b"force") {
                o.force = true;
                continue;
            }
            match rest {
                [count, rest @ ..] if word.eq_ignore_ascii_case(b"retrycount") => {
                    o.deliveries = Some(u64::try_from(integer(count)?).map_err(|_| {
                        CommandError::fixed("ERR Invalid RETRYCOUNT value, must be >= 0")
                    })?);
                    words = rest;
                }
                [count, rest @ ..] if word.eq_ignore_ascii_case(b"ids") => {
                    let count = parse_i64(count).and_then(|count| usize::try_from(count).ok());
                    let count = count
                        .filter(|count| *count > 0)
                        .ok_or(CommandError::fixed("ERR numids must be a positive integer"))?;
                    let (ids, rest) = rest.split_at_checked(count).ok_or(CommandError::fixed(
                        "ERR number of IDs doesn't match numids",
                    ))?;
                    (o.ids, words) = (Some(ids), rest);
                }
                _ => {
                    return Err(CommandError::showing(&[
                        b"ERR Unrecognized XNACK option '",
                        word,
                        b"'",
                    ]));
                }
            }
        }
        Ok(o)
    }
}

/// `XNACK key group SILENT|FAIL|FATAL IDS numids id [id …] [RETRYCOUNT count] [FORCE]`.
/// <https://redis.io/commands/xnack/>
pub fn xnack(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let key = d.first_key(args[1]);
    let found = d.lookup_write(key);
    let stream = match found {
        Some(place) => Some(collection::of::<Stream>(d.value(place))?),
        None => None,
    };
    let group = stream.and_then(|stream| stream.groups.get(args[2]));
    let (Some(place), Some(_)) = (found, group) else {
        return Err(no_group(args[1], args[2], ""));
    };
    let failure = match args[3] {
        mode if mode.eq_ignore_ascii_case(b"silent") => Failure::None,
        mode if mode.eq_ignore_ascii_case(b"fail") => Failure::Once,
        mode if mode.eq_ignore_ascii_case(b"fatal") => Failure::Always,
        _ => {
            return Err(CommandError::fixed(
                "ERR mode must be SILENT, FAIL, or FATAL",
            ));
        }
    };
    let o = ReleaseOptions::parse(&args[4..])?;
    let ids = o.ids.ok_or(CommandError::fixed(
        "ERR syntax error, expected IDS keyword",
    ))?;
    let ids: Result<Vec<_>, _> = ids.iter().map(|arg| strict_id(arg)).collect();
    let ids = ids?;
    // Wakes the clients that wait for entries to claim.
    let released = edit_for(d, (key, place), Signal::Blocked, |stream, _, _| {
        let released = stream.with_group(args[2], |entries, group| {
            let mut released = 0;
            for &id in &ids {
                let known = group.pending().get(&id).map(|pending| pending.deliveries);
                if known.is_none() && !(o.force && entries.get(id).is_some()) {
                    continue;
                }
                let known = known.unwrap_or(0);
                let deliveries = o.deliveries.unwrap_or(match failure {
                    Failure::None => known.saturating_sub(1),
                    Failure::Once => known,
                    Failure::Always => i64::MAX as u64,
                });
                group.release(id, deliveries);
                released += 1;
            }
            (released, released)
        });
        released.unwrap_or_default()
    });
    d.out.int(released as i64);
    Ok(())
}

/// The arguments of XPENDING's extended form.
struct Filter {
    start: StreamId,
    end: StreamId,
    count: u64,
    min_idle_ms: i64,
    consumer: Option<Name>,
}

impl Filter {
    /// How many pending entries may have to be looked at.
    fn examined(&self, group: &Group) -> usize {
        let most = if self.min_idle_ms == 0 {
            self.count
        } else {
            u64::MAX
        };
        most.min(group.pending().len() as u64) as usize
    }
}

fn parse(args: &[&[u8]]) -> Result<Option<Filter>, CommandError> {
    match args.len() {
        3 => return Ok(None),
        6..=9 => {}
        _ => return Err(CommandError::SYNTAX),
    }
    let (mut at, mut min_idle_ms) = (3, 0);
    if args[3].eq_ignore_ascii_case(b"idle") {
        min_idle_ms = integer(args[4])?;
        if args.len() < 8 {
            return Err(CommandError::SYNTAX);
        }
        at = 5;
    }
    let count = u64::try_from(integer(args[at + 2])?).unwrap_or(0);
    Ok(Some(Filter {
        start: range_start(args[at])?,
        end: range_end(args[at + 1])?,
        count,
        min_idle_ms,
        consumer: args.get(at + 3).map(|name| Name::from(*name)),
    }))
}

/// `XPENDING key group [[IDLE min-idle-time] start end count [consumer]]`.
/// <https://redis.io/commands/xpending/>
pub fn xpending(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let wanted = parse(args)?;
    let (now_ms, units) = (now_ms(d), d.read_units());
    let Reading { value, out, .. } = read::<Stream>(d, args[1])?;
    let group = value.and_then(|stream| stream.groups.get(args[2]));
    let Some(group) = group else {
        return Err(no_group(args[1], args[2], ""));
    };
    match wanted {
        None if group.consumers().len() * LOOKUP > units => {
            return reply_from_group(d, args[1], args[2], reply_summary);
        }
        None => at_once(reply_summary(group, out, &mut Pace::endless())),
        Some(wanted) if wanted.examined(group) * 2 * LOOKUP > units => {
            return reply_from_group(d, args[1], args[2], async move |group, out, pace| {
                reply_pending(out, group, &wanted, now_ms, pace).await;
            });
        }
        Some(wanted) => at_once(reply_pending(
            out,
            group,
            &wanted,
            now_ms,
            &mut Pace::endless(),
        )),
    }
    Ok(())
}

async fn reply_summary(group: &Group, out: &mut Output, pace: &mut Pace) {
    let pending = group.pending();
    out.array(4);
    out.int(pending.len() as i64);
    let (Some((first, _)), Some((last, _))) = (pending.first(), pending.last()) else {
        out.null();
        out.null();
        out.null_array();
        return;
    };
    reply_id(out, *first);
    reply_id(out, *last);
    let (mut body, mut busy) = (out.blank(), 0);
    for (name, consumer) in group.consumers().iter() {
        if !consumer.pending().is_empty() {
            body.array(2);
            body.bulk(name);
            body.bulk_int(consumer.pending().len() as i64);
            busy += 1;
        }
        pace.spend_on(LOOKUP, name).await;
    }
    out.array(busy);
    out.append(body);
}

async fn reply_pending(
    out: &mut Output,
    group: &Group,
    wanted: &Filter,
    now_ms: i64,
    pace: &mut Pace,
) {
    let of_all = (wanted.consumer.is_none()).then(|| group.pending().iter_from(&wanted.start));
    let consumer = (wanted.consumer.as_ref()).and_then(|name| group.consumers().get(name));
    let of_consumer = (consumer.into_iter())
        .flat_map(|consumer| consumer.pending().iter_from(&wanted.start))
        .filter_map(|(id, ())| Some((id, group.pending().get(id)?)));
    let (mut body, mut replied) = (out.blank(), 0);
    for (id, pending) in of_all.into_iter().flatten().chain(of_consumer) {
        if *id > wanted.end || replied == wanted.count {
            break;
        }
        let idle = (pending.owner()).map(|_| now_ms.wrapping_sub(pending.delivered_ms()));
        if wanted.min_idle_ms == 0 || idle.is_none_or(|idle| idle >= wanted.min_idle_ms) {
            replied += 1;
            body.array(4);
            reply_id(&mut body, *id);
            body.bulk(pending.owner_text());
            body.int(idle.map_or(-1, |idle| idle.max(0)));
            body.int(pending.deliveries as i64);
        }
        pace.spend_on(LOOKUP, pending.owner_text()).await;
    }
    out.array(replied as usize);
    out.append(body);
}
