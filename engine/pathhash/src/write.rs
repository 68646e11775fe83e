//! Commands that change a path hash. Each is journalled as it came.

use core::mem;

use reprise_base::config::NotifyEvents;
use reprise_base::data_type::DataType;
use reprise_keyspace::data::collection::{delete_if_empty, edit, edit_counted, find, of};
use reprise_keyspace::data::context::Data;
use reprise_keyspace::data::error::{CommandError, Outcome};
use reprise_keyspace::data::long;
use reprise_keyspace::data::options::is;
use reprise_keyspace::data::pace::{BYTES_PER_UNIT, LOOKUP, Pace};
use reprise_keyspace::store::{self, Key, Place};

use crate::fields::{Fields, Text};
use crate::path_hash::PathHash;
use crate::words::{self, Words};

/// `PHSET key path [FNX | FXX] FIELDS count field value [field value …]`.
pub(crate) fn phset(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let must_exist = (is(args[3], "FNX") || is(args[3], "FXX")).then(|| is(args[3], "FXX"));
    let mut rest = &args[3 + usize::from(must_exist.is_some())..];
    let (path, pairs) = (args[2], words::fields(&mut rest, 2)?);
    if !rest.is_empty() {
        return Err(CommandError::SYNTAX);
    }
    let key = d.first_key(args[1]);
    let found = find::<PathHash>(d, key)?;
    if let Some(must_exist) = must_exist {
        let fields = found.and_then(|place| at(d, place).get(path));
        let exists = |name| fields.is_some_and(|fields| fields.get(name).is_some());
        if pairs
            .iter()
            .step_by(2)
            .any(|name| exists(name) != must_exist)
        {
            d.out.null();
            return Ok(());
        }
    }
    set(d, (key, found), "phset", &[(path, pairs)]);
    Ok(())
}

/// `PHMSET key path FIELDS count field value [field value …] [path FIELDS …]`.
pub(crate) fn phmset(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let (groups, key) = (words::groups(&args[2..], 2)?, d.first_key(args[1]));
    let found = find::<PathHash>(d, key)?;
    set(d, (key, found), "phmset", &groups);
    Ok(())
}

fn set(
    d: &mut Data<'_>,
    (key, found): (Key<'_>, Option<Place>),
    event: &'static str,
    groups: &[(&[u8], Words<'_>)],
) {
    edit(d, key, found, |value: &mut PathHash| {
        for (path, pairs) in groups {
            let (pairs, _) = pairs.as_chunks();
            value.edit(path, |fields| {
                for [name, value] in pairs {
                    fields.set(name, value);
                }
            });
        }
    });
    d.count_as(groups.iter().map(|(_, pairs)| pairs.len() / 2).sum());
    d.notify(NotifyEvents::PATH_HASH, event, key.bytes);
    d.out.ok();
}

/// `PHDEL key path [field …]`. Without fields, it deletes the path.
pub(crate) fn phdel(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let (path, names) = (args[2], &args[3..]);
    delete(d, args[1], "phdel", |d, key, place| {
        Some(match names {
            [] => delete_path(d, key, place, path),
            _ => edit_counted(d, key, Some(place), |value: &mut PathHash| {
                value.edit(path, |fields| {
                    names.iter().filter(|name| fields.remove(name)).count()
                })
            }),
        })
    })
}

/// `PHPATHDEL key path [WITHSUBPATHS]`.
pub(crate) fn phpathdel(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let is_prefix = match args[3..] {
        [] => false,
        [word] if is(word, "WITHSUBPATHS") => true,
        _ => return Err(CommandError::SYNTAX),
    };
    delete(d, args[1], "phpathdel", |d, key, place| match args[2] {
        path if !is_prefix => Some(delete_path(d, key, place, path)),
        b"" => Some(delete_taken(d, key, place, mem::take)),
        prefix => delete_prefix(d, key, place, prefix),
    })
}

/// Replies how much `remove` has deleted. That returns `None` if it goes on in steps.
fn delete(
    d: &mut Data<'_>,
    key: &[u8],
    event: &'static str,
    remove: impl FnOnce(&mut Data<'_>, Key<'_>, Place) -> Option<usize>,
) -> Outcome {
    let key = d.first_key(key);
    let Some(place) = find::<PathHash>(d, key)? else {
        d.out.int(0);
        return Ok(());
    };
    let Some(deleted) = remove(d, key, place) else {
        return Ok(());
    };
    if deleted > 0 {
        d.notify(NotifyEvents::PATH_HASH, event, key.bytes);
        delete_if_empty::<PathHash>(d, key, place);
    }
    d.out.int(deleted as i64);
    Ok(())
}

fn delete_path(d: &mut Data<'_>, key: Key<'_>, place: Place, path: &[u8]) -> usize {
    delete_taken(d, key, place, |value| {
        let mut taken = PathHash::default();
        taken.insert(b"", value.remove(path).unwrap_or_default());
        taken
    })
}

/// Frees in steps the paths that `take` takes out of the value; returns their number.
fn delete_taken(
    d: &mut Data<'_>,
    key: Key<'_>,
    place: Place,
    take: impl FnOnce(&mut PathHash) -> PathHash,
) -> usize {
    let mut taken = PathHash::default();
    let deleted = edit_counted(d, key, Some(place), |value| {
        taken = take(value);
        taken.len()
    });
    (d.keyspace.store).discard_object(store::Collection::into_object(taken));
    deleted
}

fn delete_prefix(d: &mut Data<'_>, key: Key<'_>, place: Place, prefix: &[u8]) -> Option<usize> {
    let cost = |path: &[u8], fields: &Fields| {
        2 * LOOKUP + path.len() / BYTES_PER_UNIT + fields.allocations()
    };
    let (before, mut doomed) = (
        at(d, place).len(),
        at(d, place).with_prefix(prefix, None).peekable(),
    );
    if doomed.peek().is_none() {
        return Some(0);
    }
    let spend = |left: usize, (path, fields): (&Text, _)| left.checked_sub(cost(path, fields));
    let units = d.write_units();
    let is_long = units < usize::MAX && doomed.try_fold(units, spend).is_none();
    drop(doomed);
    let prefix = Text::from(prefix);
    let change = async move |value: &mut PathHash, pace: &mut Pace| {
        let first = |value: &PathHash| Some(value.with_prefix(&prefix, None).next()?.0.clone());
        while let Some(path) = first(value) {
            // The fields of a long deletion are freed later, with the old value.
            value.remove(&path);
            pace.spend_on(2 * LOOKUP, &path).await;
        }
    };
    if !long::edit(d, key, place, is_long, change) {
        return None;
    }
    let deleted = before - at(d, place).len();
    d.count_as(deleted);
    Some(deleted)
}

fn at<'d>(d: &'d Data<'_>, place: Place) -> &'d PathHash {
    of(d.value(place)).expect("the lookup has checked the type")
}
