//! Commands on streams.

pub mod add;
pub mod claim;
pub mod delete;
pub mod group;
pub mod idempotency;
pub mod info;
mod long_trim;
pub mod pending;
pub mod range;
pub mod read;

use super::context::Data;
use super::draft::Writing;
use super::effects::Effects;
use super::error::{CommandError, Outcome};
use super::long;
use super::pace::{Pace, at_once};
use crate::config::DataConfig;
use crate::data::collection::edit_and_reply;
use crate::resp::Output;
use crate::store::{Key, Place, Signal};
use crate::value::listpack::Entry;
use crate::value::stream::{
    Entries, Group, IdText, Item, Limits, Name, Pending, References, Stream, StreamId,
};

const INVALID_ID: CommandError =
    CommandError::fixed("ERR Invalid stream ID specified as stream command argument");

/// The configured size limits of a stream's nodes.
fn limits(config: &DataConfig) -> Limits {
    Limits {
        max_bytes: config.stream_node_max_bytes,
        max_entries: config.stream_node_max_entries,
    }
}

/// Parses `KEEPREF`, `DELREF` or `ACKED`.
fn parse_references(word: &[u8]) -> Option<References> {
    let is = |name: &str| word.eq_ignore_ascii_case(name.as_bytes());
    match () {
        () if is("keepref") => Some(References::Keep),
        () if is("delref") => Some(References::Delete),
        () if is("acked") => Some(References::Respect),
        () => None,
    }
}

/// Parses an ID; a missing sequence number is 0.
fn strict_id(arg: &[u8]) -> Result<StreamId, CommandError> {
    let id = IdText::parse(arg).and_then(|text| text.strict(0));
    id.ok_or(INVALID_ID)
}

/// Parses one end of a range: an ID, or `(` and an ID, which excludes it (true).
fn parse_bound(arg: &[u8], missing_seq: u64) -> Result<(StreamId, bool), CommandError> {
    let id = match arg {
        [b'(', id @ ..] if !id.is_empty() => {
            IdText::parse(id).and_then(|text| Some((text.strict(missing_seq)?, true)))
        }
        _ => IdText::parse(arg).and_then(|text| Some((text.id(missing_seq)?, false))),
    };
    id.ok_or(INVALID_ID)
}

/// The first ID in a range.
fn range_start(arg: &[u8]) -> Result<StreamId, CommandError> {
    match parse_bound(arg, 0)? {
        (id, false) => Ok(id),
        (id, true) => id
            .next()
            .ok_or(CommandError::fixed("ERR invalid start ID for the interval")),
    }
}

/// The last ID in a range.
fn range_end(arg: &[u8]) -> Result<StreamId, CommandError> {
    match parse_bound(arg, u64::MAX)? {
        (id, false) => Ok(id),
        (id, true) => id
            .prev()
            .ok_or(CommandError::fixed("ERR invalid end ID for the interval")),
    }
}

fn no_group(key: &[u8], group: &[u8], context: &str) -> CommandError {
    CommandError::showing(&[
        b"NOGROUP No such key '",
        key,
        b"' or consumer group '",
        group,
        b"'",
        context.as_bytes(),
    ])
}

fn no_group_for_key(key: &[u8], group: &[u8]) -> CommandError {
    CommandError::showing(&[
        b"NOGROUP No such consumer group '",
        group,
        b"' for key name '",
        key,
        b"'",
    ])
}

#[inline]
fn reply_text(out: &mut Output, text: Entry<'_>) {
    match text {
        Entry::Int(n) => out.bulk_int(n),
        Entry::Str(bytes) => out.bulk(bytes),
    }
}

#[inline]
fn reply_id(out: &mut Output, id: StreamId) {
    out.bulk(&id.text());
}

/// Replies an entry: its ID, and its fields with their values.
fn reply_item(out: &mut Output, item: &Item<'_>) {
    out.array(2);
    reply_content(out, item);
}

fn reply_content(out: &mut Output, item: &Item<'_>) {
    reply_id(out, item.id);
    out.array(item.len * 2);
    for (field, value) in item.pairs() {
        reply_text(out, field);
        reply_text(out, value);
    }
}

/// Has `write` reply in steps from a view of a group, which exists.
fn reply_from_group(
    d: &mut Data<'_>,
    key: &[u8],
    group: &[u8],
    write: impl AsyncFnOnce(&Group, &mut Output, &mut Pace) + 'static,
) -> Outcome {
    let (name, view) = (Name::from(group), long::view(d, key));
    long::reply_from_view(d, view, async move |stream: &Stream, out, pace| {
        let group = stream.groups.get(&name).expect("the view has it");
        write(group, out, pace).await;
    })
}

/// An empty output for entries, whose number has to be replied before them.
fn part_of(out: &Output) -> Output {
    let mut part = out.blank();
    part.expect(1024);
    part
}

/// Replies an array of the elements that `write` replies; it returns their number.
fn reply_counted(out: &mut Output, write: impl FnOnce(&mut Output) -> usize) -> usize {
    let mut body = part_of(out);
    let count = write(&mut body);
    out.array(count);
    body.slices().for_each(|bytes| out.raw(bytes));
    count
}

/// Replies up to `most` entries (0: all).
fn reply_items<'a>(out: &mut Output, items: impl Iterator<Item = Item<'a>>, most: u64) -> usize {
    let most = if most == 0 {
        usize::MAX
    } else {
        usize::try_from(most).unwrap_or(usize::MAX)
    };
    reply_counted(out, |body| {
        let mut count = 0;
        for item in items.take(most) {
            reply_item(body, &item);
            count += 1;
        }
        count
    })
}

/// Calls `change` with the stream at `place`, the output and the effects. The caller has checked the type, and counts the
/// changes. As in Redis, clients hear nothing of most changes that add no entry.
fn edit<R>(
    d: &mut Data<'_>,
    key: Key<'_>,
    place: Place,
    change: impl FnOnce(&mut Stream, &mut Output, &mut Effects) -> R,
) -> R {
    d.quietly(|d| edit_and_reply(d, key, place, change))
}

/// Like [`edit`], where `change` also returns a number of changes. If there are any, these clients hear of them.
fn edit_for<R>(
    d: &mut Data<'_>,
    (key, place): (Key<'_>, Place),
    signal: Signal,
    change: impl FnOnce(&mut Stream, &mut Output, &mut Effects) -> (R, usize),
) -> R {
    d.write_as(|d| match edit_and_reply(d, key, place, change) {
        (result, 0) => (result, 0, Signal::None),
        (result, changes) => (result, changes, signal),
    })
}

/// Units of work of making an entry pending, with its reply and its effect.
const DELIVERY: usize = 64;

/// Units of finding an entry in its block.
const SEARCH: usize = 96;

/// [`DELIVERY`] for an entry of this stream's average size.
fn delivery_units(entries: &Entries) -> usize {
    DELIVERY + entries.memory_bytes() / entries.len().max(1) as usize / 16
}

/// Like [`Stream::with_group`], for work that may take steps.
async fn with_group<R>(
    stream: &mut Stream,
    name: &[u8],
    w: &mut Writing<'_>,
    change: impl AsyncFnOnce(&Entries, &mut Group, &mut Writing<'_>) -> R,
) -> Option<R> {
    if w.pace.is_endless() {
        return stream.with_group(name, |entries, group| at_once(change(entries, group, w)));
    }
    let mut group = stream.groups.remove(name)?;
    let result = change(&stream.entries, &mut group, w).await;
    stream.groups.add(name, group);
    Some(result)
}

/// Journals a command with entries: XDEL or XACK.
fn journal_ids(effects: &mut Effects, db: usize, command: &[&[u8]], ids: &[StreamId]) {
    if !effects.are_read() || ids.is_empty() {
        return effects.nothing();
    }
    let ids: alloc::vec::Vec<_> = ids.iter().map(|id| id.text()).collect();
    let words = command.iter().copied().chain(ids.iter().map(|id| &**id));
    effects.instead(db, &words.collect::<alloc::vec::Vec<&[u8]>>());
}

/// Journals that groups have no longer these pending entries.
fn journal_forgotten(
    effects: &mut Effects,
    db: usize,
    key: &[u8],
    forgotten: &[(Name, alloc::vec::Vec<StreamId>)],
) {
    for (group, ids) in forgotten {
        journal_ids(effects, db, &[b"XACK", key, group], ids);
    }
}

/// Journals the owner of a pending entry, as an XCLAIM that does not depend on the time.
fn journal_claim(
    effects: &mut Effects,
    db: usize,
    (key, group): (&[u8], &[u8]),
    last_id: StreamId,
    id: StreamId,
    pending: &Pending,
) {
    use crate::value::number::ItoaBuffer;
    let Some(owner) = pending.owner().filter(|_| effects.are_read()) else {
        return effects.nothing();
    };
    let words: [&[u8]; 14] = [
        b"XCLAIM",
        key,
        group,
        owner,
        b"0",
        &id.text(),
        b"TIME",
        &ItoaBuffer::new(pending.delivered_ms()),
        b"RETRYCOUNT",
        &ItoaBuffer::new(pending.deliveries as i64),
        b"FORCE",
        b"JUSTID",
        b"LASTID",
        &last_id.text(),
    ];
    effects.instead(db, &words);
}

/// Journals the last delivered ID of a group, and its number of entries read.
fn journal_position(
    effects: &mut Effects,
    db: usize,
    (key, group): (&[u8], &[u8]),
    last_id: StreamId,
    entries_read: i64,
) {
    let read = crate::value::number::ItoaBuffer::new(entries_read);
    let last_id = last_id.text();
    let words: [&[u8]; 7] = [
        b"XGROUP",
        b"SETID",
        key,
        group,
        &last_id,
        b"ENTRIESREAD",
        &read,
    ];
    effects.instead(db, &words);
}

/// The time for idle times and delivery times, in Unix milliseconds.
fn now_ms(d: &Data<'_>) -> i64 {
    d.now.unix_ms() as i64
}

/// The keyspace event for a new consumer: see [`Data::notify`].
const CREATED_CONSUMER: &str = "xgroup-createconsumer";

/// The consumer of this name, created if absent; true if it was created.
fn consumer_of(group: &mut Group, name: &[u8], now_ms: i64) -> (Name, bool) {
    if let Some(known) = group.see_consumer(name, now_ms) {
        return (known, false);
    }
    match group.add_consumer(name, now_ms) {
        Some(new) => (new, true),
        None => (Name::from(name), false),
    }
}
