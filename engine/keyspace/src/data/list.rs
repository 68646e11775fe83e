//! Commands on one list. Those that search it are in `list_search.rs`, those that pop in `list_pop.rs`, those that move
//! elements between lists in `list_move.rs`, those that block in `list_blocking.rs`.

use super::collection::{Reading, edit, find, of, read};
use super::context::Data;
use super::error::{CommandError, Outcome};
use super::limits::list_limits;
use super::long;
use super::pace::{BYTES_PER_UNIT, Pace};
use super::string::integer;
use crate::config::NotifyEvents;
use crate::resp::Output;
use crate::store::{Key, Place, Signal};
use crate::value::list::{End, Limits, List};
use crate::value::listpack::Entry;

const INDEX_OUT_OF_RANGE: CommandError = CommandError::fixed("ERR index out of range");

/// Units of work of removing a whole node.
const REMOVED_NODE: usize = 4;

/// Parses `LEFT` or `RIGHT`, in any case.
///
/// # Errors
/// [`CommandError::SYNTAX`]: it is neither.
pub(crate) fn parse_end(word: &[u8]) -> Result<End, CommandError> {
    if word.eq_ignore_ascii_case(b"left") {
        Ok(End::Front)
    } else if word.eq_ignore_ascii_case(b"right") {
        Ok(End::Back)
    } else {
        Err(CommandError::SYNTAX)
    }
}

/// Parses an integer of at least `least`; `text` is the error for anything else.
pub(crate) fn at_least(arg: &[u8], least: i64, text: &'static str) -> Result<usize, CommandError> {
    integer(arg)
        .ok()
        .filter(|&n| n >= least)
        .and_then(|n| usize::try_from(n).ok())
        .ok_or(CommandError::fixed(text))
}

#[inline(always)]
pub(super) fn reply(out: &mut Output, entry: Entry<'_>) {
    match entry {
        Entry::Int(n) => out.bulk_int(n),
        Entry::Str(bytes) => out.bulk_inlined(bytes),
    }
}

/// The length of the list at `place`.
pub(crate) fn len(d: &Data<'_>, place: Place) -> usize {
    of::<List>(d.value(place)).map_or(0, List::len)
}

fn push(d: &mut Data<'_>, args: &[&[u8]], end: End, only_existing: bool) -> Outcome {
    let key = d.first_key(args[1]);
    let found = find::<List>(d, key)?;
    if only_existing && found.is_none() {
        d.out.int(0);
        return Ok(());
    }
    let limits = list_limits(d.config);
    let elements = &args[2..];
    let len = edit::<List, _>(d, key, found, |list| {
        let bytes = elements.iter().map(|element| element.len()).sum();
        list.make_room(elements.len(), bytes, &limits);
        for element in elements {
            list.push(end, element, &limits);
        }
        list.len()
    });
    d.out.int(len as i64);
    d.count_as(elements.len());
    d.notify(NotifyEvents::LIST, end.push_event(), key.bytes);
    Ok(())
}

/// `LPUSH key element [element …]`. <https://redis.io/commands/lpush/>
pub fn lpush(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    push(d, args, End::Front, false)
}

/// `RPUSH key element [element …]`. <https://redis.io/commands/rpush/>
pub fn rpush(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    push(d, args, End::Back, false)
}

/// `LPUSHX key element [element …]`. <https://redis.io/commands/lpushx/>
pub fn lpushx(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    push(d, args, End::Front, true)
}

/// `RPUSHX key element [element …]`. <https://redis.io/commands/rpushx/>
pub fn rpushx(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    push(d, args, End::Back, true)
}

/// `LLEN key`. <https://redis.io/commands/llen/>
pub fn llen(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let Reading { value, out, .. } = read::<List>(d, args[1])?;
    out.int(value.map_or(0, List::len) as i64);
    Ok(())
}

/// Converts an index, negative ones counted from the end, to a position in the list.
fn resolve_index(index: i64, len: usize) -> Option<usize> {
    let index = if index < 0 { index + len as i64 } else { index };
    usize::try_from(index).ok().filter(|&i| i < len)
}

/// Converts a range with inclusive, possibly negative bounds: the first position, and the number of elements.
fn resolve_range(start: i64, stop: i64, len: usize) -> (usize, usize) {
    let len = len as i64;
    let from_end = |index: i64| if index < 0 { index + len } else { index };
    let (start, stop) = (from_end(start).max(0), from_end(stop).min(len - 1));
    if start > stop {
        return (0, 0);
    }
    (start as usize, (stop - start + 1) as usize)
}

/// `LINDEX key index`. <https://redis.io/commands/lindex/>
pub fn lindex(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let Reading { value, out, .. } = read::<List>(d, args[1])?;
    let Some(list) = value else {
        out.null();
        return Ok(());
    };
    let index = integer(args[2])?;
    match resolve_index(index, list.len()) {
        Some(index) => list.get(index, |entry| reply(out, entry)).unwrap_or(()),
        None => out.null(),
    }
    Ok(())
}

/// `LRANGE key start stop`. <https://redis.io/commands/lrange/>
pub fn lrange(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let (start, stop) = (integer(args[2])?, integer(args[3])?);
    let units = d.read_units();
    let Reading { value, out, .. } = read::<List>(d, args[1])?;
    let Some(list) = value else {
        out.array(0);
        return Ok(());
    };
    let (start, count) = resolve_range(start, stop, list.len());
    if long::exceeds(units, count, list.len(), list.content_bytes()) {
        return long::reply_from(d, args[1], async move |list: &List, out, pace| {
            out.array(count);
            visit(list, start..start + count, End::Front, pace, |entry| {
                reply(out, entry)
            })
            .await;
        });
    }
    out.expect(list.content_bytes() / list.len().max(1) * count);
    out.array(count);
    list.visit(
        start,
        count,
        End::Front,
        #[inline(always)]
        |entry| {
            reply(out, entry);
            true
        },
    );
    Ok(())
}

/// Like [`List::visit`], in steps.
pub(super) async fn visit(
    list: &List,
    mut indexes: core::ops::Range<usize>,
    from: End,
    pace: &mut Pace,
    mut visit: impl FnMut(Entry<'_>),
) {
    while !indexes.is_empty() {
        let (units, mut spent) = (pace.left(), 0);
        list.visit(indexes.start, indexes.len(), from, |entry| {
            indexes.start += 1;
            spent += match entry {
                Entry::Int(_) => 4,
                Entry::Str(text) => 4 + text.len() / BYTES_PER_UNIT,
            };
            visit(entry);
            spent <= units
        });
        pace.spend(spent).await;
    }
}

/// Makes room for an element. Redis does so before it knows whether the element will be added.
pub(super) fn make_room_for(d: &mut Data<'_>, key: Key<'_>, place: Place, element: &[u8]) {
    let limits = list_limits(d.config);
    let lacks_room = |list: &List| list.lacks_room(1, element.len(), &limits);
    if of::<List>(d.value(place)).is_ok_and(lacks_room) {
        let make_room = |list: &mut List| list.make_room(1, element.len(), &limits);
        d.quietly(|d| edit(d, key, Some(place), make_room));
    }
}

/// `LSET key index element`. <https://redis.io/commands/lset/>
pub fn lset(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let key = d.first_key(args[1]);
    let place = find::<List>(d, key)?.ok_or(CommandError::NO_SUCH_KEY)?;
    let index = integer(args[2])?;
    make_room_for(d, key, place, args[3]);
    let index = resolve_index(index, len(d, place)).ok_or(INDEX_OUT_OF_RANGE)?;
    let limits = list_limits(d.config);
    edit::<List, _>(d, key, Some(place), |list| {
        list.set(index, args[3], &limits);
        list.shrink(&limits);
    });
    d.notify(NotifyEvents::LIST, "lset", key.bytes);
    d.out.ok();
    Ok(())
}

/// The work of removing `count` elements at an end.
pub(super) fn removal_units(list: &List, count: usize) -> usize {
    count / (list.len() / list.nodes()) * REMOVED_NODE
}

/// Removes elements at one end until `keep` are left, which must be at least one.
pub(super) async fn cut(list: &mut List, end: End, keep: usize, limits: &Limits, pace: &mut Pace) {
    let per_node = list.len() / list.nodes();
    while list.len() > keep {
        let nodes = pace.left().div_ceil(REMOVED_NODE);
        let n = (list.len() - keep).min(nodes.saturating_mul(per_node));
        match end {
            End::Back => list.remove(list.len() - n, list.len(), limits),
            End::Front => list.remove(0, n, limits),
        }
        pace.spend(n.div_ceil(per_node) * REMOVED_NODE).await;
    }
}

/// `LTRIM key start stop`. <https://redis.io/commands/ltrim/>
pub fn ltrim(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let (start, stop) = (integer(args[2])?, integer(args[3])?);
    let key = d.first_key(args[1]);
    let Some(place) = find::<List>(d, key)? else {
        d.out.ok();
        return Ok(());
    };
    let len = len(d, place);
    let (start, count) = resolve_range(start, stop, len);
    if count == 0 {
        // Deleted as a whole, so that a long list is freed in steps.
        d.keyspace.store.delete(d.db, key, place);
        d.keyspace.effects.dirty += len as u64;
    } else if count < len || of::<List>(d.value(place))?.as_chunk().is_none() {
        let limits = list_limits(d.config);
        let is_long = removal_units(of(d.value(place))?, len - count) > d.write_units();
        let trim = async move |list: &mut List, pace: &mut Pace| {
            cut(list, End::Back, start + count, &limits, pace).await;
            cut(list, End::Front, count, &limits, pace).await;
            list.shrink(&limits);
        };
        let is_done = d.write_as(|d| {
            let is_done = long::edit(d, key, place, is_long, trim);
            (is_done, if is_done { len - count } else { 0 }, Signal::All)
        });
        if !is_done {
            return Ok(());
        }
    } else {
        // As in Redis, clients hear of it even if nothing was removed; the journal gets only real changes.
        d.keyspace.store.announce(d.db, key.bytes);
    }
    d.notify(NotifyEvents::LIST, "ltrim", key.bytes);
    if count == 0 {
        d.notify(NotifyEvents::GENERIC, "del", key.bytes);
    }
    d.out.ok();
    Ok(())
}
