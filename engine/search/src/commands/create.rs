//! The commands that create, alter, list and drop indexes, and those on aliases.
//!
//! A primary of Redis sends its replicas forms of them that end in `IFNX` or `IFX`, and do not fail if there is nothing to do.

use alloc::rc::Rc;
use alloc::vec::Vec;

use reprise_base::acl::READ;
use reprise_keyspace::data::context::{Data, Overdue};
use reprise_keyspace::data::error::{CommandError, Outcome};
use reprise_keyspace::data::long::Work;
use reprise_keyspace::data::options::is;
use reprise_keyspace::data::pace::LOOKUP;
use reprise_keyspace::module::query::Scope;
use reprise_keyspace::store::Store;

use crate::catalog::{self, Catalog, Entry, unknown_index};
use crate::rights;
use crate::schema::Definition;
use crate::words::Words;

/// Drops even a temporary index without its keys.
const KEEP_KEYS: &str = "_FORCEKEEPDOCS";

/// The command itself scans for this many units of work, so that an index of a few keys is complete at once.
const FIRST_SCAN_UNITS: usize = 50_000;

/// Units of work to delete a key with its document.
const DELETION_UNITS: usize = 8 * LOOKUP;

fn find<'a>(d: &'a Data<'_>, name: &[u8]) -> Option<&'a Entry> {
    catalog::of(d)?.find(name)
}

fn has_alias(d: &Data<'_>, alias: &[u8]) -> bool {
    catalog::of(d).is_some_and(|catalog| catalog.has_alias(alias))
}

/// A command's name without the `_` that it may have in the stream or the file of a Redis.
pub(crate) fn public_name(name: &[u8]) -> &[u8] {
    name.strip_prefix(b"_").unwrap_or(name)
}

fn ok(d: &mut Data<'_>) -> Outcome {
    d.out.ok();
    Ok(())
}

/// Only for a client that waits. While a file is loaded, an index that is not built leaves all keys to one scan afterwards.
fn begin_scan(d: &mut Data<'_>, name: &[u8]) -> Outcome {
    if d.may_block {
        // The index exists, even if there is no memory to build it now.
        _ = catalog::build(d, name, FIRST_SCAN_UNITS);
    }
    ok(d)
}

/// `FT.CREATE index [option …] SCHEMA field …`. <https://redis.io/commands/ft.create/>
pub(crate) fn create(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let definition = Definition::parse(&args[1..])?;
    if let Some(filter) = definition
        .filter
        .as_ref()
        .filter(|_| d.overdue != Overdue::Keep)
    {
        filter.check()?;
    }
    let scans = !definition.skips_initial_scan;
    catalog::change(d, args, |catalog| catalog.create(definition, scans))?;
    begin_scan(d, args[1])
}

pub(crate) fn create_if_absent(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    match find(d, args[1]) {
        Some(_) => ok(d),
        None => create(d, args),
    }
}

/// `FT.ALTER index [SKIPINITIALSCAN] SCHEMA ADD field …`. <https://redis.io/commands/ft.alter/>
pub(crate) fn alter(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let fields = added_fields(args)?;
    catalog::change(d, args, |catalog| {
        catalog.redefine(args[1], |definition| definition.add_fields(fields))
    })?;
    begin_scan(d, args[1])
}

pub(crate) fn alter_if_absent(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let name = match added_fields(args)? {
        [_, keyword, name, ..] if is(keyword, "AS") => Some(name),
        fields => fields.first(),
    };
    let entry = find(d, args[1]).zip(name);
    match entry.is_some_and(|(entry, name)| entry.definition().field(name).is_some()) {
        true => ok(d),
        false => alter(d, args),
    }
}

fn added_fields<'a>(args: &'a [&'a [u8]]) -> Result<&'a [&'a [u8]], CommandError> {
    let words = &mut Words(&args[2..]);
    // The keys are scanned in any case, so that no query misses the new fields of old keys.
    words.take("SKIPINITIALSCAN");
    if !words.take("SCHEMA") {
        return Err(CommandError::fixed("ALTER must be followed by SCHEMA"));
    }
    match words.take("ADD") {
        true => Ok(words.0),
        false => Err(CommandError::fixed("Unknown action passed to ALTER SCHEMA")),
    }
}

/// `FT._LIST`. <https://redis.io/commands/ft._list/>
pub(crate) fn list(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let key_rights = d.key_rights(args);
    let entries = (catalog::of(d).into_iter().flat_map(Catalog::entries))
        .filter(|entry| rights::permits(&key_rights, entry.definition(), READ));
    let names = Vec::from_iter(entries.map(|entry| Rc::clone(&entry.name)));
    d.out.set(names.len());
    names.iter().for_each(|name| d.out.bulk(name));
    Ok(())
}

/// For a command that drops an index: whether it deletes the keys, too. `None` for other commands, and wrong options.
fn takes_keys_along(entry: Option<&Entry>, args: &[&[u8]]) -> Option<bool> {
    let is_temporary = entry.is_some_and(|entry| entry.definition().temporary_s.is_some());
    let name = public_name(args[0]);
    let is_old = is(name, "FT.DROP") || is(name, "FT._DROPIFX");
    if !is_old && !is(name, "FT.DROPINDEX") && !is(name, "FT._DROPINDEXIFX") {
        return None;
    }
    match args[2..] {
        [word] if is(word, KEEP_KEYS) => Some(false),
        [word] if is_old && is(word, "KEEPDOCS") => Some(is_temporary),
        [word] if !is_old && is(word, "DD") => Some(true),
        // Older clients send an empty word for no option.
        [] | [b""] => Some(is_old || is_temporary),
        _ => None,
    }
}

/// See `Definitions::deletes_keys`.
pub(crate) fn deletes_keys(store: &Store, db: usize, args: &[&[u8]]) -> bool {
    let entry = store.index::<Catalog>(db).and_then(|it| it.find(args[1]));
    takes_keys_along(entry, args) == Some(true)
}

/// `FT.DROPINDEX index [DD]` and `FT.DROP index [KEEPDOCS]`. <https://redis.io/commands/ft.dropindex/>
///
/// Keys are deleted in steps, each journalled by itself, and the index goes when it is empty. A shard that is asked for its
/// part only deletes.
pub(crate) fn drop_index(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let scope = Scope::take(d);
    let entry = find(d, args[1]);
    let deletes = takes_keys_along(entry, args).ok_or(CommandError::fixed(
        "SEARCH_ARG_UNRECOGNIZED Unknown argument",
    ))?;
    let entry = entry.ok_or_else(|| unknown_index(args[1]))?;
    let (name, definition) = (Rc::clone(&entry.name), Rc::clone(entry.definition()));
    if deletes && !delete_some(d, &name)? {
        d.keyspace.long.begun = Some(Work::Wait);
        return Ok(());
    }
    if !scope.is_part {
        let words = [b"FT.DROPINDEX", &name[..], KEEP_KEYS.as_bytes()];
        let words = &words[..2 + usize::from(definition.temporary_s.is_some())];
        catalog::change(d, words, |catalog| {
            catalog.drop_index(&name);
            Ok(())
        })?;
    }
    ok(d)
}

pub(crate) fn drop_if_present(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    match find(d, args[1]) {
        Some(_) => drop_index(d, args),
        None => ok(d),
    }
}

/// Deletes keys of an index for one step; returns whether those were the last.
fn delete_some(d: &mut Data<'_>, name: &[u8]) -> Result<bool, CommandError> {
    let units = d.repeat_units();
    d.keyspace.effects.nothing();
    d.keyspace.effects.apart();
    if !catalog::build(d, name, units)? {
        return Ok(false);
    }
    let (keys, are_last) = catalog::with(d, |catalog| {
        catalog.edit(name, |entry| {
            // What clients have added since the last step comes on top, so that there is an end.
            let added = entry.writes_since_deletion.replace(0).unwrap_or(0);
            let most = (units / DELETION_UNITS).max(1).saturating_add(added);
            let documents = entry.index.documents.iter().take(most);
            let keys = Vec::from_iter(documents.map(|(_, it)| Rc::clone(&it.key)));
            (keys, entry.index.len() <= most)
        })
    });
    for name in &keys {
        let key = d.key(name);
        let place = d.keyspace.store.find(d.db, key);
        d.delete(key, place.expect("an index has only keys that exist"));
        d.keyspace.effects.instead(d.db, &[b"DEL", name]);
    }
    Ok(are_last)
}

/// `FT.ALIASADD alias index`. <https://redis.io/commands/ft.aliasadd/>
pub(crate) fn alias_add(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    match has_alias(d, args[1]) {
        true => Err(CommandError::fixed(
            "SEARCH_INDEX_EXISTS Alias already exists",
        )),
        false => alias_update(d, args),
    }
}

pub(crate) fn alias_add_if_absent(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    match has_alias(d, args[1]) {
        true => ok(d),
        false => alias_update(d, args),
    }
}

/// `FT.ALIASUPDATE alias index`. <https://redis.io/commands/ft.aliasupdate/>
pub(crate) fn alias_update(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    catalog::change(d, args, |catalog| catalog.set_alias(args[1], args[2]))?;
    ok(d)
}

/// `FT.ALIASDEL alias`. <https://redis.io/commands/ft.aliasdel/>
pub(crate) fn alias_del(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    catalog::change(d, args, |catalog| match catalog.remove_alias(args[1]) {
        true => Ok(()),
        false => Err(CommandError::fixed("Alias does not exist")),
    })?;
    ok(d)
}

pub(crate) fn alias_del_if_present(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    match has_alias(d, args[1]) {
        true => alias_del(d, args),
        false => ok(d),
    }
}

/// `FT.ALIASLIST index`.
pub(crate) fn alias_list(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let catalog = catalog::of(d).ok_or_else(|| unknown_index(args[1]))?;
    let index = &catalog
        .named(args[1])
        .ok_or_else(|| unknown_index(args[1]))?
        .name;
    let own = catalog.aliases().filter(|(_, of)| *of == index);
    let aliases = Vec::from_iter(own.map(|(alias, _)| Rc::clone(alias)));
    d.out.set(aliases.len());
    aliases.iter().for_each(|alias| d.out.bulk(alias));
    Ok(())
}
