//! FT._SYNC, by which the primaries of a cluster give each other their definitions.
//!
//! ```text
//! ASK [index …]            only asks; these temporary indexes have been written to
//! NEXT from word …         if the version is `from`: executes the command that has led to the next one
//! ALL from to commands     if the version is `from`: replaces all definitions by those that the commands make
//! SET to [commands]        the same at any version, for the journal; without commands, only the version changes
//! ```
//!
//! Each replies with the version afterwards. `commands` is one word, with RESP in it.

use alloc::string::ToString;
use alloc::vec::Vec;

use reprise_base::face::Now;
use reprise_base::resp::write_command;
use reprise_keyspace::command_spec::Properties;
use reprise_keyspace::data::context::Data;
use reprise_keyspace::data::error::{CommandError, Outcome};
use reprise_keyspace::data::options::is;
use reprise_keyspace::module::definitions::{Command, Version};
use reprise_keyspace::module::query::Scope;
use reprise_keyspace::store::Store;

use super::create::{deletes_keys, public_name};
use crate::catalog::{self, Catalog};
use crate::saved;

const NAME: &[u8] = b"FT._SYNC";

pub(crate) fn version(store: &Store, db: usize) -> Version {
    (store.index::<Catalog>(db)).map_or_else(Version::default, |catalog| catalog.version)
}

fn command(action: &str, versions: &[Version]) -> Command {
    let versions = versions.iter().map(|version| version.to_string().into());
    [NAME.into(), action.into()]
        .into_iter()
        .chain(versions)
        .collect()
}

pub(crate) fn question(store: &Store, db: usize, now: Now) -> Command {
    let catalog = store.index::<Catalog>(db).into_iter();
    let written = catalog.flat_map(|catalog| catalog.lately_written(now.mono_ms()));
    let mut words = command("ASK", &[]);
    words.extend(written.map(|name| name.to_vec()));
    words
}

pub(crate) fn update(store: &Store, db: usize, from: Version) -> Command {
    let catalog: &Catalog = store.index(db).expect("it has a version");
    if let Some(change) = catalog.change_since(from) {
        return [command("NEXT", &[from]), change.clone()].concat();
    }
    let (mut words, mut commands) = (command("ALL", &[from, catalog.version]), Vec::new());
    for command in saved::definitions(catalog) {
        write_command(&mut commands, &saved::borrowed(&command));
    }
    words.push(commands);
    words
}

/// The command that only sets the version.
pub(crate) fn set_version(version: Version) -> Command {
    command("SET", &[version])
}

pub(crate) fn sync(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let parse = |text| Version::parse(text).ok_or(CommandError::SYNTAX);
    let own = version(&d.keyspace.store, d.db);
    match (&args[1].to_ascii_uppercase()[..], &args[2..]) {
        (b"ASK", written) => {
            let entries = written
                .iter()
                .filter_map(|name| catalog::of(d)?.named(name));
            entries.for_each(|entry| entry.used_ms.set(d.now.mono_ms()));
        }
        (b"NEXT" | b"ALL", [from, ..]) if parse(from)? != own => {}
        (b"NEXT", [_, words @ ..]) => execute(d, words)?,
        (b"ALL", [_, to, commands]) | (b"SET", [to, commands]) => {
            let version = parse(to)?;
            let mut new = Catalog::new(d.keyspace.store.hasher());
            for words in saved::split(commands).ok_or(CommandError::SYNTAX)? {
                saved::restore(&mut new, &words)?;
            }
            catalog::change(d, &[NAME, b"SET", to, commands], |it| it.adopt(new))?;
            catalog::with(d, |catalog| catalog.set_version(version));
        }
        (b"SET", [to]) => {
            let version = parse(to)?;
            catalog::change(d, args, |_| Ok(()))?;
            catalog::with(d, |catalog| catalog.set_version(version));
        }
        _ => return Err(CommandError::SYNTAX),
    }
    let version = version(&d.keyspace.store, d.db);
    d.out.simple(&version.to_string());
    Ok(())
}

/// Executes a command that changes definitions, without its reply.
fn execute(d: &mut Data<'_>, words: &[&[u8]]) -> Outcome {
    let name = public_name(words.first().ok_or(CommandError::SYNTAX)?);
    let row = (crate::MODULE.commands.iter())
        .find(|row| is(name, row.name) && row.has(Properties::DEFINES))
        .filter(|row| words.len() >= row.arity.unsigned_abs() as usize)
        .filter(|_| !deletes_keys(&d.keyspace.store, d.db, words));
    let (row, start) = (row.ok_or(CommandError::SYNTAX)?, d.out.position());
    d.keyspace.scope = Some(Scope::default());
    let outcome = (row.handler)(d, words);
    d.keyspace.scope = None;
    d.out.truncate(start);
    outcome
}
