//! DEBUG subcommands that describe the encoding of values and hash tables, in Redis's format.
//!
//! Redis reports the chains of its hash tables. Here a chain stands for a group of entries that are stored together: a
//! bucket of a database's table, or a leaf of a large hash or set.

use alloc::borrow::Cow;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use super::integer;
use crate::config::Config;
use crate::data::error::{CommandError, Outcome};
use crate::executor::server_state::Server;
use crate::face::LogLevel;
use crate::store::{EntryRef, Object, ValueRef};
use crate::value::list::{List, NodeRef};
use crate::value::listpack::Entry;

/// The most elements of a listpack, or nodes of a list, that are logged.
const MAX_LISTPACK_ELEMENTS: usize = 128;

/// Chains of this length or more share a line.
const MAX_CHAIN_LEN: usize = 64;

/// How many groups there are of each size.
struct ChainStats {
    groups: [usize; MAX_CHAIN_LEN + 1],
    longest: usize,
    elements: usize,
}

impl ChainStats {
    fn of(groups: impl Iterator<Item = usize>) -> ChainStats {
        let mut chains = ChainStats {
            groups: [0; MAX_CHAIN_LEN + 1],
            longest: 0,
            elements: 0,
        };
        for entries in groups {
            chains.groups[entries.min(MAX_CHAIN_LEN)] += 1;
            chains.longest = chains.longest.max(entries);
            chains.elements += entries;
        }
        chains
    }

    fn text(&self) -> String {
        if self.elements == 0 {
            return String::from("No stats available for empty dictionaries\n");
        }
        let size: usize = self.groups.iter().sum();
        let used = size - self.groups[0];
        let mean = self.elements as f64 / used as f64;
        let mut text = format!(
            "Hash table 0 stats (main hash table):\n table size: {size}\n number of elements: {}\n \
             different slots: {used}\n max chain length: {}\n avg chain length (counted): {mean:.2}\n \
             avg chain length (computed): {mean:.2}\n Chain length distribution:\n",
            self.elements, self.longest
        );
        for (length, &groups) in self.groups.iter().enumerate().filter(|(_, n)| **n > 0) {
            let or_more = if length == MAX_CHAIN_LEN { ">= " } else { "" };
            let percent = groups as f64 * 100.0 / size as f64;
            text += &format!("   {or_more}{length}: {groups} ({percent:.2}%)\n");
        }
        text
    }
}

/// `DEBUG HTSTATS db`.
pub(super) fn database(s: &mut Server<'_>, db: &[u8]) -> Outcome {
    let database = usize::try_from(integer(db)?)
        .ok()
        .and_then(|db| s.state.keyspace.store.databases().get(db))
        .ok_or(CommandError::fixed("ERR Out of range database"))?;
    // Deadlines are kept in an index sorted by time, not in a hash table, so only their number is reported.
    let expires = match database.expires() {
        0 => String::from("No stats available for empty dictionaries\n"),
        n => format!("Hash table 0 stats (main hash table):\n number of elements: {n}\n"),
    };
    let text = format!(
        "[Dictionary HT]\n{}[Expires HT]\n{expires}",
        ChainStats::of(database.table().bucket_sizes()).text()
    );
    s.session.out.verbatim(text.as_bytes());
    Ok(())
}

/// The entry at a key.
fn entry<'a>(s: &'a Server<'_>, key: &[u8]) -> Result<EntryRef<'a>, CommandError> {
    let store = &s.state.keyspace.store;
    let place = store
        .find(s.session.db, store.hasher().key(key))
        .ok_or(CommandError::NO_SUCH_KEY)?;
    Ok(store.entry(s.session.db, place))
}

/// `DEBUG HTSTATS-KEY key`.
pub(super) fn value(s: &mut Server<'_>, key: &[u8]) -> Outcome {
    let table = match entry(s, key)?.value() {
        ValueRef::Object(Object::Hash(hash)) => hash.as_table(),
        ValueRef::Object(Object::Set(set)) => set.as_table(),
        _ => None,
    };
    let groups = table
        .map(|table| table.leaf_sizes())
        .ok_or(CommandError::fixed(
            "ERR The value stored at the specified key is not represented using an hash table",
        ))?;
    let text = ChainStats::of(groups).text();
    s.session.out.verbatim(text.as_bytes());
    Ok(())
}

/// `DEBUG LISTPACK key`: logs the elements of the listpack that a snapshot would contain.
pub(super) fn listpack(s: &mut Server<'_>, key: &[u8]) -> Outcome {
    const NO_LISTPACK: CommandError = CommandError::fixed("ERR Not a listpack encoded object.");
    let entry = entry(s, key)?;
    let pack = match entry.value() {
        ValueRef::Object(Object::Hash(hash)) => hash.to_pack(),
        ValueRef::Object(Object::Set(set)) => set.as_pack().map(Cow::Borrowed),
        ValueRef::Object(Object::ZSet(set)) => set.as_pack().map(Cow::Borrowed),
        _ => None,
    };
    let first = MAX_LISTPACK_ELEMENTS;
    let (bytes, len, elements): (_, _, Vec<Entry<'_>>) = match (&pack, entry.value()) {
        (Some(pack), _) => {
            let elements = pack.iter().take(first).collect();
            (pack.listpack_bytes(), pack.len(), elements)
        }
        (None, ValueRef::Object(Object::List(list))) => {
            let chunk = list.as_chunk().ok_or(NO_LISTPACK)?;
            let elements = chunk.iter().take(first).collect();
            (chunk.listpack_bytes(), chunk.len(), elements)
        }
        _ => return Err(NO_LISTPACK),
    };
    let mut text = format!("{{total bytes {bytes}}} {{num entries {len}}}");
    for (number, element) in elements.into_iter().enumerate() {
        text += &match element {
            Entry::Int(n) => format!("\n{{{number}}} {n}"),
            Entry::Str(bytes) => format!("\n{{{number}}} \"{}\"", bytes.escape_ascii()),
        };
    }
    s.state.log(LogLevel::Notice, text);
    let text = "Listpack structure printed on stdout";
    s.session.out.simple(text);
    Ok(())
}

/// `DEBUG QUICKLIST key [full]`: logs the list's nodes.
pub(super) fn quicklist(s: &mut Server<'_>, key: &[u8]) -> Outcome {
    let list = match entry(s, key)?.value() {
        ValueRef::Object(Object::List(list)) if list.as_chunk().is_none() => list,
        _ => return Err(CommandError::fixed("ERR Not a quicklist encoded object.")),
    };
    let mut text = format!("{{count : {}}}\n{{nodes : {}}}", list.len(), list.nodes());
    let (mut at, mut number) = (Some(0), 0);
    while let Some(from) = at.filter(|_| number < MAX_LISTPACK_ELEMENTS) {
        at = list.visit_node(from, |node| {
            let (container, bytes) = encoding_and_size(node);
            text += &format!(
                "\n{{quicklist node({number})\n{{container : {container}, size: {bytes}}}}}"
            );
        });
        number += 1;
    }
    s.state.log(LogLevel::Notice, text);
    let text = "Quicklist structure printed on stdout";
    s.session.out.simple(text);
    Ok(())
}

/// A node's encoding, and its size without compression.
fn encoding_and_size(node: NodeRef<'_>) -> (&'static str, usize) {
    match node {
        NodeRef::Packed(chunk) => ("PACKED", chunk.listpack_bytes()),
        NodeRef::Compressed(_, bytes) => ("PACKED", bytes),
        NodeRef::Plain(text) => ("PLAIN", text.len()),
    }
}

/// The fields that DEBUG OBJECT has for quicklists only. Visits all nodes.
pub(super) fn of_list(list: &List, config: &Config) -> String {
    if list.as_chunk().is_some() {
        return String::new();
    }
    let (mut bytes, mut at) = (0, Some(0));
    while let Some(from) = at {
        at = list.visit_node(from, |node| bytes += encoding_and_size(node).1);
    }
    format!(
        " ql_nodes:{} ql_avg_node:{:.2} ql_listpack_max:{} ql_compressed:{} ql_uncompressed_size:{bytes}",
        list.nodes(),
        list.len() as f64 / list.nodes().max(1) as f64,
        config.list_max_listpack_size,
        u8::from(config.list_compress_depth != 0),
    )
}

/// `DEBUG SDSLEN key`: the lengths of key and value. Strings have no spare capacity here, and are stored in the key's
/// entry unless they are long.
pub(super) fn lengths(s: &mut Server<'_>, key: &[u8]) -> Outcome {
    let entry = entry(s, key)?;
    let (text, memory) = match entry.value() {
        ValueRef::Inline(bytes) => (bytes.len(), 0),
        ValueRef::Object(Object::Str(bytes)) => (bytes.len(), bytes.capacity()),
        _ => return Err(CommandError::fixed("ERR Not an sds encoded string.")),
    };
    let text = format!(
        "key_sds_len:{}, key_sds_avail:0, key_zmalloc: {}, val_sds_len:{text}, val_sds_avail:0, val_zmalloc: {memory}",
        key.len(),
        key.len(),
    );
    s.session.out.simple(&text);
    Ok(())
}
