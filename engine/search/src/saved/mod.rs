//! Definitions and graphs in snapshots. Each record is an array of bulk strings in RESP:
//!
//! ```text
//! db FT.CREATE index …             with its synonyms
//! db FT.ALIASADD alias index
//! db FT.DICTADD dictionary word …
//! db FT._SYNC SET version          only in a cluster
//! db GRAPH index field chunk       the chunks of a graph follow each other
//! ```
//!
//! A rewrite of the append-only file without a snapshot has the same commands, and no graphs. All else is built again from the
//! keys, in the background, when they have been loaded.

mod redis;

use alloc::boxed::Box;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::{String, ToString};
use alloc::vec;
use alloc::vec::Vec;

use reprise_base::rdb::ModuleAux;
use reprise_base::resp::{RawReply, ReplyFramer, user_data, write_command};
use reprise_keyspace::data::error::{CommandError, Outcome};
use reprise_keyspace::module::definitions::{Command, Records, Version};
use reprise_keyspace::store::Store;
use reprise_value::number::parse_i64;

use crate::catalog::{Catalog, Entry, unknown_index};
use crate::commands::sync;
use crate::schema::Definition;
use crate::vector::GraphWriter;

pub(crate) fn borrowed(command: &Command) -> Vec<&[u8]> {
    command.iter().map(Vec::as_slice).collect()
}

/// The words of each command in RESP.
pub(crate) fn split(mut commands: &[u8]) -> Option<Vec<Vec<&[u8]>>> {
    let mut all = Vec::new();
    while !commands.is_empty() {
        let len = ReplyFramer::default().frame(commands).ok()??;
        let words = RawReply(commands.split_off(..len)?).array()?;
        all.push(
            words
                .into_iter()
                .map(RawReply::bulk)
                .collect::<Option<_>>()?,
        );
    }
    Some(all)
}

/// The commands that make the definitions of a catalog.
pub(crate) fn definitions(catalog: &Catalog) -> impl Iterator<Item = Command> {
    let create = |entry: &Entry| [vec![b"FT.CREATE".into()], entry.definition().words()].concat();
    let alias = |(alias, index): (&Rc<[u8]>, &Rc<[u8]>)| {
        [b"FT.ALIASADD", &alias[..], index].map(Vec::from).to_vec()
    };
    (catalog.entries().map(create))
        .chain(catalog.aliases().map(alias))
        .chain(catalog.dictionaries.commands())
}

/// The commands that make the definitions of a database's catalog, and set its version.
pub(crate) fn commands(store: &Store, db: usize) -> Vec<Command> {
    let Some(catalog) = store.index::<Catalog>(db) else {
        return Vec::new();
    };
    let version = Some(catalog.version).filter(|it| *it != Version::default());
    (definitions(catalog).chain(version.map(sync::set_version))).collect()
}

fn record(db: usize, words: &[&[u8]]) -> Vec<u8> {
    let mut record = Vec::new();
    write_command(&mut record, &[&[db.to_string().as_bytes()], words].concat());
    record
}

pub(crate) fn save(store: &Store) -> Records {
    let mut all: Vec<Records> = Vec::new();
    for db in 0..store.databases().len() {
        let Some(catalog) = store.index::<Catalog>(db) else {
            continue;
        };
        let commands = commands(store, db).into_iter();
        all.push(Box::new(commands.map(move |it| record(db, &borrowed(&it)))));
        all.extend(catalog.entries().flat_map(|entry| graphs(db, entry)));
    }
    Box::new(all.into_iter().flatten())
}

fn graphs(db: usize, entry: &Entry) -> impl Iterator<Item = Records> {
    entry.index.vectors().filter_map(move |(field, vectors)| {
        let names = (Rc::clone(&entry.name), field.to_vec());
        let record = move |chunk: &[u8]| record(db, &[b"GRAPH", &names.0, &names.1, chunk]);
        Some(match entry.saved_graph(field).map(<[_]>::to_vec) {
            Some(chunks) => Box::new(chunks.into_iter().map(move |it| record(&it))) as Records,
            None => Box::new(GraphWriter::new(vectors)?.map(move |it| record(&it))),
        })
    })
}

pub(crate) fn number(word: &[u8]) -> Option<usize> {
    parse_i64(word)?.try_into().ok()
}

pub(crate) fn load(store: &mut Store, record: &[u8]) -> Result<(), String> {
    const DAMAGED: &str = "a record of a search index is damaged";
    let commands = split(record).ok_or(DAMAGED)?;
    let Some([db, words @ ..]) = commands.first().map(Vec::as_slice) else {
        return Err(DAMAGED.into());
    };
    let (db, count) = (number(db).ok_or(DAMAGED)?, store.databases().len());
    if db >= count {
        return Err(format!(
            "it has a search index in DB {db}, but there are only {count} databases"
        ));
    }
    restore_in(store, db, words).map_err(|why| format!("{DAMAGED}: {}", user_data(&why.0)))
}

fn restore_in(store: &mut Store, db: usize, words: &[&[u8]]) -> Outcome {
    let outcome = store.edit_index(db, |catalog, _| restore(catalog, words));
    outcome.expect("the module is registered")
}

/// Applies the words of a record.
pub(crate) fn restore(catalog: &mut Catalog, words: &[&[u8]]) -> Outcome {
    match *words {
        [b"FT.CREATE", ref rest @ ..] => catalog.restore(Definition::parse(rest)?)?,
        [b"FT.ALIASADD", alias, index] => catalog.set_alias(alias, index)?,
        [b"FT.SYNUPDATE", index, group, ref terms @ ..] => catalog.redefine(index, |it| {
            terms.iter().for_each(|term| it.synonyms.add(group, term));
            Ok(())
        })?,
        [b"FT.DICTADD", name, ref words @ ..] => {
            words
                .iter()
                .for_each(|word| _ = catalog.dictionaries.add(name, word));
        }
        [b"FT._SYNC", b"SET", version] => {
            catalog.set_version(Version::parse(version).ok_or(CommandError::SYNTAX)?);
            return Ok(());
        }
        [b"GRAPH", index, field, chunk] => {
            catalog.named(index).ok_or_else(|| unknown_index(index))?;
            catalog.edit(index, |entry| entry.add_graph_chunk(field, chunk));
            return Ok(());
        }
        _ => return Err(CommandError::SYNTAX),
    }
    // A node of a cluster may load a file that has no version.
    catalog.note_change(words);
    catalog.set_version(catalog.version);
    Ok(())
}

/// Redis has indexes in database 0 only.
pub(crate) fn take_over(store: &mut Store, aux: &ModuleAux) -> Result<(), String> {
    const ADVICE: &str =
        "Nothing is left out: drop the index where the data comes from, and create it here anew";
    for commands in redis::commands_of(aux).map_err(|why| format!("{why}. {ADVICE}"))? {
        for command in &commands {
            restore_in(store, 0, &borrowed(command)).map_err(|why| {
                let (name, why) = (user_data(&commands[0][1]), user_data(&why.0));
                format!("the search index '{name}' cannot be taken over: {why}. {ADVICE}")
            })?;
        }
    }
    Ok(())
}
