//! XGROUP: consumer groups and their consumers.

use super::{CREATED_CONSUMER, edit, edit_for, no_group_for_key, now_ms, strict_id, with_group};
use crate::config::NotifyEvents;
use crate::data::collection;
use crate::data::collection::find;
use crate::data::context::Data;
use crate::data::draft::{self, Writing};
use crate::data::error::{CommandError, Outcome};
use crate::data::help::write_help;
use crate::data::pace::{LOOKUP, Pace};
use crate::data::string::integer;
use crate::store::{Place, Signal};
use crate::value::stream::{Group, IdText, Stream, StreamId, UNKNOWN};

const NO_KEY: CommandError = CommandError::fixed(
    "ERR The XGROUP subcommand requires the key to exist. Note that for CREATE you may want to use the MKSTREAM option to create an empty stream automatically.",
);

/// The options after the ID.
struct Options {
    mkstream: bool,
    entries_read: i64,
}

fn options(args: &[&[u8]], allows_mkstream: bool) -> Result<Options, CommandError> {
    let mut o = Options {
        mkstream: false,
        entries_read: UNKNOWN,
    };
    let mut words = args[5..].iter();
    while let Some(word) = words.next() {
        if allows_mkstream && word.eq_ignore_ascii_case(b"mkstream") {
            o.mkstream = true;
        } else if let (true, Some(value)) =
            (word.eq_ignore_ascii_case(b"entriesread"), words.next())
        {
            o.entries_read = integer(value)?;
            if o.entries_read < UNKNOWN {
                return Err(CommandError::fixed(
                    "ERR value for ENTRIESREAD must be positive or -1",
                ));
            }
        } else {
            return Err(CommandError::subcommand("XGROUP", args[1]));
        }
    }
    Ok(o)
}

/// The stream at a place; an error if the key does not exist.
fn stream<'d>(d: &'d Data<'_>, found: Option<Place>) -> Result<(Place, &'d Stream), CommandError> {
    let place = found.ok_or(NO_KEY)?;
    Ok((place, collection::of(d.value(place))?))
}

/// Like [`stream`]; the group must exist, too.
fn existing(d: &mut Data<'_>, args: &[&[u8]]) -> Result<Place, CommandError> {
    let key = d.first_key(args[2]);
    let found = find::<Stream>(d, key)?;
    let (place, stream) = stream(d, found)?;
    match stream.groups.get(args[3]) {
        Some(_) => Ok(place),
        None => Err(no_group_for_key(args[2], args[3])),
    }
}

/// `XGROUP CREATE key group id|$ [MKSTREAM] [ENTRIESREAD entries-read]`.
/// <https://redis.io/commands/xgroup-create/>
pub fn create(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let o = options(args, true)?;
    let key = d.first_key(args[2]);
    let found = find::<Stream>(d, key)?;
    if !o.mkstream {
        stream(d, found)?;
    }
    if args.len() > 8 {
        return Err(CommandError::subcommand("XGROUP", args[1]));
    }
    let last_id = match (args[4], found) {
        (b"$", Some(_)) => stream(d, found)?.1.entries.last_id,
        (b"$", None) => StreamId::MIN,
        (id, _) => strict_id(id)?,
    };
    let added = match found {
        Some(place) => {
            collection::of::<Stream>(d.value(place))?
                .entries
                .entries_added
        }
        None => 0,
    };
    let group = Group::new(last_id, o.entries_read.min(added as i64));
    let add = |stream: &mut Stream| stream.groups.add(args[3], group);
    let signal = found.map_or(Signal::All, |_| Signal::None);
    let added = d.write_as(|d| {
        let added = collection::edit(d, key, found, add);
        (added, added.into(), signal)
    });
    if !added {
        return Err(CommandError::fixed(
            "BUSYGROUP Consumer Group name already exists",
        ));
    }
    d.notify(NotifyEvents::STREAM, "xgroup-create", key.bytes);
    d.out.ok();
    Ok(())
}

/// `XGROUP SETID key group id|$ [ENTRIESREAD entries-read]`. <https://redis.io/commands/xgroup-setid/>
pub fn setid(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let o = options(args, false)?;
    let place = existing(d, args)?;
    if !matches!(args.len(), 5 | 7) {
        return Err(CommandError::subcommand("XGROUP", args[1]));
    }
    let last_id = match args[4] {
        b"$" => stream(d, Some(place))?.1.entries.last_id,
        id => IdText::parse(id)
            .and_then(|text| text.id(0))
            .ok_or(super::INVALID_ID)?,
    };
    let key = d.first_key(args[2]);
    edit(d, key, place, |stream, _, _| {
        stream.with_group(args[3], |entries, group| {
            let entries_read = o.entries_read.min(entries.entries_added as i64);
            (group.last_id, group.entries_read) = (last_id, entries_read);
        })
    });
    d.keyspace.effects.dirty += 1;
    d.notify(NotifyEvents::STREAM, "xgroup-setid", key.bytes);
    d.out.ok();
    Ok(())
}

/// `XGROUP DESTROY key group`. <https://redis.io/commands/xgroup-destroy/>
pub fn destroy(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let key = d.first_key(args[2]);
    let found = find::<Stream>(d, key)?;
    let (place, stream) = stream(d, found)?;
    if stream.groups.get(args[3]).is_none() {
        d.out.int(0);
        return Ok(());
    }
    // Wakes the clients that are blocked on the group: they get an error.
    let group = edit_for(d, (key, place), Signal::Blocked, |stream, _, _| {
        (stream.groups.remove(args[3]), 1)
    });
    if let Some(group) = group {
        // The group may be large: it is moved to an otherwise empty stream, which the store frees in steps.
        let mut rest = Stream::new();
        rest.groups.add(args[3], group);
        d.keyspace
            .store
            .discard_object(crate::store::Collection::into_object(rest));
    }
    d.notify(NotifyEvents::STREAM, "xgroup-destroy", key.bytes);
    d.out.int(1);
    Ok(())
}

/// `XGROUP CREATECONSUMER key group consumer`. <https://redis.io/commands/xgroup-createconsumer/>
pub fn createconsumer(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let place = existing(d, args)?;
    let (key, now_ms) = (d.first_key(args[2]), now_ms(d));
    let created = edit(d, key, place, |stream, _, _| {
        stream.with_group(args[3], |_, group| {
            group.add_consumer(args[4], now_ms).is_some()
        })
    });
    let created = created == Some(true);
    if created {
        d.keyspace.effects.dirty += 1;
        d.notify(NotifyEvents::STREAM, CREATED_CONSUMER, key.bytes);
    }
    d.out.int(created.into());
    Ok(())
}

/// `XGROUP DELCONSUMER key group consumer`. <https://redis.io/commands/xgroup-delconsumer/>
pub fn delconsumer(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let place = existing(d, args)?;
    let key = d.first_key(args[2]);
    let group = collection::of::<Stream>(d.value(place))?
        .groups
        .get(args[3]);
    let consumer = group.and_then(|group| group.consumers().get(args[4]));
    let units = consumer.map_or(0, |consumer| consumer.pending().len()) * LOOKUP;
    let delete = async |stream: &mut Stream, w: &mut Writing<'_>| {
        with_group(stream, w.args[3], w, async |_, group, w| {
            delete_consumer(group, w.args[4], &mut w.pace).await
        })
        .await
    };
    let Some(pending) = d.quietly(|d| draft::edit(d, args, (key, place), units, delete)) else {
        return Ok(());
    };
    let pending = pending.flatten();
    if pending.is_some() {
        d.keyspace.effects.dirty += 1;
        d.notify(NotifyEvents::STREAM, "xgroup-delconsumer", key.bytes);
    }
    d.out.int(pending.unwrap_or(0) as i64);
    Ok(())
}

/// Like [`Group::delete_consumer`].
async fn delete_consumer(group: &mut Group, name: &[u8], pace: &mut Pace) -> Option<usize> {
    let ids = group.consumers().get(name)?.pending().clone();
    if !pace.is_endless() {
        for (id, ()) in ids.iter() {
            group.acknowledge(*id);
            pace.spend(3 * LOOKUP).await;
        }
    }
    group.delete_consumer(name).map(|_| ids.len())
}

/// `XGROUP HELP`. <https://redis.io/commands/xgroup-help/>
pub fn help(d: &mut Data<'_>, _args: &[&[u8]]) -> Outcome {
    write_help(d.out, "XGROUP", HELP);
    Ok(())
}

const HELP: &[&str] = &[
    "CREATE <key> <groupname> <id|$> [option]",
    "    Create a new consumer group. Options are:",
    "    * MKSTREAM",
    "      Create the empty stream if it does not exist.",
    "    * ENTRIESREAD entries_read",
    "      Set the group's entries_read counter (internal use).",
    "CREATECONSUMER <key> <groupname> <consumer>",
    "    Create a new consumer in the specified group.",
    "DELCONSUMER <key> <groupname> <consumer>",
    "    Remove the specified consumer.",
    "DESTROY <key> <groupname>",
    "    Remove the specified group.",
    "SETID <key> <groupname> <id|$> [ENTRIESREAD entries_read]",
    "    Set the current group ID and entries_read counter.",
];
