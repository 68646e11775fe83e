//! XDEL, XDELEX and XACKDEL, which delete single entries.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use super::{edit_for, journal_forgotten, journal_ids, parse_references, strict_id};
use crate::config::NotifyEvents;
use crate::data::collection;
use crate::data::collection::find;
use crate::data::context::Data;
use crate::data::error::{CommandError, Outcome};
use crate::store::Signal;
use crate::value::number::parse_i64;
use crate::value::stream::{Name, References, Stream, StreamId};

/// The entry does not exist, or is not pending.
const MISSING: i64 = -1;
/// The entry was deleted.
const DELETED: i64 = 1;
/// `ACKED`: the entry was not deleted, since a group needs it.
const NEEDED: i64 = 2;

/// `XDEL key id [id …]`. <https://redis.io/commands/xdel/>
pub fn xdel(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let key = d.first_key(args[1]);
    let Some(place) = find::<Stream>(d, key)? else {
        d.out.int(0);
        return Ok(());
    };
    let ids: Result<Vec<_>, _> = args[2..].iter().map(|arg| strict_id(arg)).collect();
    let ids = ids?;
    let stream = collection::of::<Stream>(d.value(place))?;
    // If no entry exists, the stream is not modified, since that could copy a shared one.
    let deleted = if ids.iter().any(|id| stream.entries.get(*id).is_some()) {
        edit_for(d, (key, place), Signal::Watchers, |stream, _, _| {
            let deleted = stream.entries.delete(&ids);
            (deleted, deleted as usize)
        })
    } else {
        0
    };
    if deleted > 0 {
        d.notify(NotifyEvents::STREAM, "xdel", key.bytes);
    }
    d.out.int(deleted as i64);
    Ok(())
}

/// Parses `[KEEPREF|DELREF|ACKED] IDS numids id [id …]`, in any order.
fn parse<'a>(mut words: &'a [&'a [u8]]) -> Result<(References, &'a [&'a [u8]]), CommandError> {
    let (mut references, mut ids) = (None, None);
    while let [word, rest @ ..] = words {
        words = rest;
        if let Some(named) = parse_references(word).filter(|_| references.is_none()) {
            references = Some(named);
        } else if let (true, [count, rest @ ..]) = (word.eq_ignore_ascii_case(b"ids"), rest) {
            let count = parse_i64(count).and_then(|count| usize::try_from(count).ok());
            let count = count.filter(|count| *count > 0).ok_or(CommandError::fixed(
                "ERR Number of IDs must be a positive integer",
            ))?;
            let (these, rest) = rest.split_at_checked(count).ok_or(CommandError::fixed(
                "ERR The `numids` parameter must match the number of arguments",
            ))?;
            (ids, words) = (Some(these), rest);
        } else {
            return Err(CommandError::SYNTAX);
        }
    }
    let ids = ids.ok_or(CommandError::SYNTAX)?;
    Ok((references.unwrap_or_default(), ids))
}

/// A command's deletions.
#[derive(Default)]
struct Deleted {
    references: References,
    /// Unless references are kept: the groups in which the command's entries were pending when it began.
    holders: BTreeMap<StreamId, Vec<Name>>,
    /// With `ACKED`: the last ID that all groups have read.
    read_by_all: StreamId,
    /// What was deleted, for the journal.
    entries: Vec<StreamId>,
    /// Pending entries that groups have no longer.
    forgotten: Vec<(Name, Vec<StreamId>)>,
    /// The index of each group in `forgotten`.
    places: BTreeMap<Name, usize>,
}

impl Deleted {
    fn new(stream: &Stream, ids: &[StreamId], references: References) -> Deleted {
        let mut deleted = Deleted {
            references,
            ..Deleted::default()
        };
        if references != References::Keep {
            (deleted.holders, deleted.read_by_all) = (stream.holders(ids), stream.read_by_all());
        }
        deleted
    }

    /// Acknowledges an entry in a group; returns whether it was pending there.
    fn forget(&mut self, stream: &mut Stream, group: &Name, id: StreamId) -> bool {
        if stream.with_group(group, |_, group| group.acknowledge(id).is_some()) != Some(true) {
            return false;
        }
        let place = *self.places.entry(group.clone()).or_insert_with(|| {
            self.forgotten.push((group.clone(), Vec::new()));
            self.forgotten.len() - 1
        });
        self.forgotten[place].1.push(id);
        true
    }

    /// Whether some group has not read an entry yet, or has not acknowledged it.
    fn is_needed(&self, stream: &Stream, id: StreamId) -> bool {
        let mut holders = self.holders.get(&id).into_iter().flatten();
        id > self.read_by_all
            || holders.any(|name| stream.groups.get(name).is_some_and(|group| group.needs(id)))
    }

    /// Deletes an entry as far as references allow it.
    fn entry(&mut self, stream: &mut Stream, id: StreamId) -> i64 {
        match self.references {
            References::Keep => {}
            References::Delete => {
                for group in self.holders.remove(&id).unwrap_or_default() {
                    self.forget(stream, &group, id);
                }
            }
            References::Respect if self.is_needed(stream, id) => return NEEDED,
            References::Respect => {}
        }
        if stream.entries.delete(&[id]) == 0 {
            return MISSING;
        }
        self.entries.push(id);
        DELETED
    }
}

/// Deletes entries one by one with `delete`, and replies and journals the results.
fn delete_each(
    d: &mut Data<'_>,
    args: &[&[u8]],
    (references, ids): (References, &[&[u8]]),
    mut delete: impl FnMut(&mut Deleted, &mut Stream, StreamId) -> i64,
) -> Outcome {
    let key = d.first_key(args[1]);
    let Some(place) = find::<Stream>(d, key)? else {
        return reply_missing(d, ids);
    };
    let ids: Result<Vec<_>, _> = ids.iter().map(|arg| strict_id(arg)).collect();
    let (ids, db) = (ids?, d.db);
    let deleted = edit_for(d, (key, place), Signal::Watchers, |stream, out, effects| {
        let mut deleted = Deleted::new(stream, &ids, references);
        out.array(ids.len());
        for id in ids {
            out.int(delete(&mut deleted, stream, id));
        }
        // Journal older commands, which together have the same effects.
        effects.nothing();
        journal_forgotten(effects, db, key.bytes, &deleted.forgotten);
        journal_ids(effects, db, &[b"XDEL", key.bytes], &deleted.entries);
        let entries = deleted.entries.len();
        (deleted, entries)
    });
    d.keyspace.effects.dirty += deleted.forgotten.len() as u64;
    if !deleted.entries.is_empty() {
        d.notify(NotifyEvents::STREAM, "xdel", key.bytes);
    }
    Ok(())
}

fn reply_missing(d: &mut Data<'_>, ids: &[&[u8]]) -> Outcome {
    d.out.array(ids.len());
    ids.iter().for_each(|_| d.out.int(MISSING));
    Ok(())
}

/// `XDELEX key [KEEPREF|DELREF|ACKED] IDS numids id [id …]`. <https://redis.io/commands/xdelex/>
pub fn xdelex(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let key = d.first_key(args[1]);
    find::<Stream>(d, key)?;
    delete_each(d, args, parse(&args[2..])?, Deleted::entry)
}

/// `XACKDEL key group [KEEPREF|DELREF|ACKED] IDS numids id [id …]`. <https://redis.io/commands/xackdel/>
pub fn xackdel(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let key = d.first_key(args[1]);
    let found = d.lookup_read(key);
    if let Some(place) = found {
        collection::of::<Stream>(d.value(place))?;
    }
    let (references, ids) = parse(&args[3..])?;
    let stream = found.and_then(|place| collection::of::<Stream>(d.value(place)).ok());
    let group = stream.and_then(|stream| stream.groups.get(args[2]));
    if group.is_none() {
        return reply_missing(d, ids);
    }
    let group = Name::from(args[2]);
    delete_each(d, args, (references, ids), |deleted, stream, id| {
        if !deleted.forget(stream, &group, id) {
            return MISSING;
        }
        // The entry is acknowledged, even if it was deleted before.
        deleted.entry(stream, id).max(DELETED)
    })
}
