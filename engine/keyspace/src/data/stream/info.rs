//! XINFO: the state of a stream, its groups and its consumers.

use super::range::reply_in_steps;
use super::{no_group_for_key, now_ms, reply_from_group, reply_id, reply_item};
use crate::data::collection::{Reading, read};
use crate::data::context::Data;
use crate::data::error::{CommandError, Outcome};
use crate::data::help::write_help;
use crate::data::long;
use crate::data::pace::{LOOKUP, Pace, at_once};
use crate::data::string::integer;
use crate::resp::Output;
use crate::value::stream::{Entries, Group, Idempotency, NEVER, Name, Stream, StreamId, UNKNOWN};

/// Units of work for the fields of one group or consumer.
const DESCRIPTION: usize = 2 * LOOKUP;

/// Looks up the stream of a subcommand; an error if the key does not exist.
fn existing<'d>(
    d: &'d mut Data<'_>,
    key: &[u8],
) -> Result<(&'d Stream, &'d mut Output), CommandError> {
    let Reading { value, out, .. } = read::<Stream>(d, key)?;
    Ok((value.ok_or(CommandError::NO_SUCH_KEY)?, out))
}

fn field(out: &mut Output, name: &str, n: i64) {
    out.bulk(name.as_bytes());
    out.int(n);
}

fn id_field(out: &mut Output, name: &str, id: StreamId) {
    out.bulk(name.as_bytes());
    reply_id(out, id);
}

fn name_field(out: &mut Output, name: &[u8]) {
    out.bulk(b"name");
    out.bulk(name);
}

/// Replies the fields `last-delivered-id`, `entries-read` and `lag` of a group.
fn reply_progress(out: &mut Output, entries: &Entries, group: &Group) {
    id_field(out, "last-delivered-id", group.last_id);
    out.bulk(b"entries-read");
    match group.entries_read {
        UNKNOWN => out.null(),
        read => out.int(read),
    }
    out.bulk(b"lag");
    match entries.lag(group) {
        Some(lag) => out.int(lag),
        None => out.null(),
    }
}

/// Replies what is remembered of producers' messages.
fn reply_idempotency(out: &mut Output, idempotency: &Idempotency) {
    field(out, "idmp-duration", idempotency.duration_s as i64);
    field(out, "idmp-maxsize", idempotency.max_size as i64);
    field(out, "pids-tracked", idempotency.producers_len() as i64);
    field(out, "iids-tracked", idempotency.len() as i64);
    field(out, "iids-added", idempotency.added as i64);
    field(out, "iids-duplicates", idempotency.duplicates as i64);
}

/// `XINFO STREAM key [FULL [COUNT count]]`. <https://redis.io/commands/xinfo-stream/>
pub fn stream(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let now_ms = d.now.unix_ms();
    let (stream, out) = existing(d, args[2])?;
    let bad = || CommandError::subcommand("XINFO", args[1]);
    let full = match &args[3..] {
        [] => None,
        [word] if word.eq_ignore_ascii_case(b"full") => Some(10),
        [word, count, most]
            if word.eq_ignore_ascii_case(b"full") && count.eq_ignore_ascii_case(b"count") =>
        {
            Some(u64::try_from(integer(most)?).unwrap_or(10))
        }
        _ => return Err(bad()),
    };
    let entries = &stream.entries;
    // Clients for Redis 8.0 and older refuse fields that they do not know, so newer ones appear only when they are used.
    let newer = if stream.idempotency.is_some() { 6 } else { 0 };
    out.map(newer + if full.is_some() { 9 } else { 10 });
    field(out, "length", entries.len() as i64);
    field(out, "radix-tree-keys", entries.block_count() as i64);
    field(out, "radix-tree-nodes", entries.radix_nodes() as i64);
    id_field(out, "last-generated-id", entries.last_id);
    id_field(out, "max-deleted-entry-id", entries.max_deleted_id);
    field(out, "entries-added", entries.entries_added as i64);
    id_field(out, "recorded-first-entry-id", entries.first_id);
    if let Some(idempotency) = &stream.idempotency {
        // What is too old is removed only when messages are added, so it must not be counted here.
        let mut current = idempotency.clone();
        current.forget_old(now_ms);
        reply_idempotency(out, &current);
    }
    match full {
        Some(most) => {
            let view = long::view(d, args[2]);
            return long::reply_from_view(d, view, async move |stream: &Stream, out, pace| {
                reply_full(out, stream, most, pace).await
            });
        }
        None => {
            field(out, "groups", stream.groups.len() as i64);
            let last = entries.range_back(StreamId::MIN, StreamId::MAX).next();
            for (name, item) in [("first-entry", entries.iter().next()), ("last-entry", last)] {
                out.bulk(name.as_bytes());
                match item {
                    Some(item) => reply_item(out, &item),
                    None => out.null(),
                }
            }
        }
    }
    Ok(())
}

/// Replies the entries, the groups, and the pending entries and consumers of each group, up to `most` elements of each
/// list (0: all).
async fn reply_full(out: &mut Output, stream: &Stream, most: u64, pace: &mut Pace) {
    let most = match usize::try_from(most) {
        Ok(0) | Err(_) => usize::MAX,
        Ok(most) => most,
    };
    out.bulk(b"entries");
    reply_in_steps(out, stream.entries.iter().take(most), pace).await;
    out.bulk(b"groups");
    out.array(stream.groups.len());
    for (name, group) in stream.groups.iter() {
        pace.spend(DESCRIPTION).await;
        let released = group.released_len();
        out.map(7 + usize::from(released > 0));
        name_field(out, name);
        reply_progress(out, &stream.entries, group);
        field(out, "pel-count", group.pending().len() as i64);
        if released > 0 {
            field(out, "nacked-count", released as i64);
        }
        out.bulk(b"pending");
        out.array(group.pending().len().min(most));
        for (id, pending) in group.pending().iter().take(most) {
            out.array(4);
            reply_id(out, *id);
            out.bulk(pending.owner_text());
            out.int(pending.delivered_ms());
            out.int(pending.deliveries as i64);
            pace.spend_on(LOOKUP, pending.owner_text()).await;
        }
        out.bulk(b"consumers");
        out.array(group.consumers().len());
        for (name, _) in group.consumers().iter() {
            reply_consumer(out, group, name, most, pace).await;
        }
    }
}

async fn reply_consumer(
    out: &mut Output,
    group: &Group,
    name: &Name,
    most: usize,
    pace: &mut Pace,
) {
    let Some(consumer) = group.consumers().get(name) else {
        return;
    };
    pace.spend(DESCRIPTION).await;
    out.map(5);
    name_field(out, name);
    field(out, "seen-time", consumer.seen_ms);
    field(out, "active-time", consumer.active_ms);
    field(out, "pel-count", consumer.pending().len() as i64);
    out.bulk(b"pending");
    out.array(consumer.pending().len().min(most));
    for (id, ()) in consumer.pending().iter().take(most) {
        let pending = group.pending().get(id);
        out.array(3);
        reply_id(out, *id);
        out.int(pending.map_or(0, |p| p.delivered_ms()));
        out.int(pending.map_or(0, |p| p.deliveries as i64));
        pace.spend(2 * LOOKUP).await;
    }
}

/// `XINFO GROUPS key`. <https://redis.io/commands/xinfo-groups/>
pub fn groups(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let units = d.read_units();
    let (stream, out) = existing(d, args[2])?;
    if stream.groups.len() * DESCRIPTION > units {
        let view = long::view(d, args[2]);
        return long::reply_from_view(d, view, reply_groups);
    }
    at_once(reply_groups(stream, out, &mut Pace::endless()));
    Ok(())
}

async fn reply_groups(stream: &Stream, out: &mut Output, pace: &mut Pace) {
    out.array(stream.groups.len());
    for (name, group) in stream.groups.iter() {
        out.map(6);
        name_field(out, name);
        field(out, "consumers", group.consumers().len() as i64);
        field(out, "pending", group.pending().len() as i64);
        reply_progress(out, &stream.entries, group);
        pace.spend_on(DESCRIPTION, name).await;
    }
}

/// `XINFO CONSUMERS key group`. <https://redis.io/commands/xinfo-consumers/>
pub fn consumers(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let (now_ms, units) = (now_ms(d), d.read_units());
    let (stream, out) = existing(d, args[2])?;
    let group = stream.groups.get(args[3]);
    let group = group.ok_or_else(|| no_group_for_key(args[2], args[3]))?;
    if group.consumers().len() * DESCRIPTION > units {
        return reply_from_group(d, args[2], args[3], async move |group, out, pace| {
            reply_consumers(out, group, now_ms, pace).await;
        });
    }
    at_once(reply_consumers(out, group, now_ms, &mut Pace::endless()));
    Ok(())
}

async fn reply_consumers(out: &mut Output, group: &Group, now_ms: i64, pace: &mut Pace) {
    out.array(group.consumers().len());
    for (name, consumer) in group.consumers().iter() {
        out.map(4);
        name_field(out, name);
        field(out, "pending", consumer.pending().len() as i64);
        field(out, "idle", now_ms.wrapping_sub(consumer.seen_ms).max(0));
        let inactive = match consumer.active_ms {
            NEVER => NEVER,
            active_ms => now_ms.wrapping_sub(active_ms).max(0),
        };
        field(out, "inactive", inactive);
        pace.spend_on(DESCRIPTION, name).await;
    }
}

/// `XINFO HELP`. <https://redis.io/commands/xinfo-help/>
pub fn help(d: &mut Data<'_>, _args: &[&[u8]]) -> Outcome {
    write_help(d.out, "XINFO", HELP);
    Ok(())
}

const HELP: &[&str] = &[
    "CONSUMERS <key> <groupname>",
    "    Show consumers of <groupname>.",
    "GROUPS <key>",
    "    Show the stream consumer groups.",
    "STREAM <key> [FULL [COUNT <count>]",
    "    Show information about the stream.",
];
