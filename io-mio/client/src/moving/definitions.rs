//! Functions and search indexes.

use super::feed::synchronise;
use super::formats::Formats;
use super::side::{Node, Side};
use super::{Failure, Outcome, Words, quoted};
use crate::cli::interrupt::Interrupt;
use crate::resp::Value;
use std::collections::BTreeSet;

/// Gives each of the target's primaries the libraries of all of the source's, and no others.
pub(super) fn copy_functions(source: &mut Side, target: &mut Side) -> Outcome {
    let mut payloads = BTreeSet::new();
    for node in source.nodes.iter_mut().filter(|it| it.version() >= vec![7]) {
        payloads.extend(node.query(&["FUNCTION", "DUMP"])?.bytes().map(Vec::from));
    }
    for (number, payload) in payloads.iter().enumerate() {
        let policy: &[u8] = if number == 0 { b"FLUSH" } else { b"REPLACE" };
        target.send_to_all(&[b"FUNCTION", &b"RESTORE"[..], payload, policy]);
    }
    target.replies().map(drop)
}

/// The names of a server's modules, in lower case.
pub(super) fn modules(node: &mut Node) -> Outcome<BTreeSet<String>> {
    let list = node.query(&["MODULE", "LIST"])?;
    let name = |module: &Value| Some(module.field("name")?.text()?.to_lowercase());
    Ok(list
        .items()
        .into_iter()
        .flatten()
        .filter_map(name)
        .collect())
}

/// How many search indexes a server has in the selected database.
pub(super) fn count_indexes(node: &mut Node) -> Outcome<usize> {
    let list = node.attempt(&["FT._LIST"])?;
    Ok(list.map_or(0, |list| list.items().map_or(0, <[_]>::len)))
}

/// The commands that define the source's indexes, each with its database. No command shows all of a definition, so they are
/// taken from the beginning of a snapshot.
pub(super) fn read_indexes(
    source: &mut Side,
    formats: Formats,
    interrupt: &Interrupt,
) -> Outcome<Vec<(u32, Words)>> {
    if !modules(&mut source.nodes[0])?.contains("search") {
        return Ok(Vec::new());
    }
    let mut node = Node::open(&source.primaries().next().expect("it has a primary"))?;
    let listed = count_indexes(&mut node)?;
    let goes_on = |has_head: bool| !has_head;
    let (_, head) = synchronise(&mut node, ["rdb-only", "1"], formats, interrupt, goes_on)?;
    let creations = head.definitions.iter().filter(|it| it.1[0] == b"FT.CREATE");
    if creations.count() < listed {
        return Err(String::from(
            "The source has search indexes that cannot be taken over, such as Valkey's: drop them, and create them anew at the target",
        )
        .into());
    }
    Ok(head.definitions)
}

/// One primary of a cluster passes them on to the others.
pub(super) fn create_indexes(target: &mut Side, definitions: &[(u32, Words)]) -> Outcome {
    for (db, words) in definitions {
        target.select(*db)?;
        target.nodes[0].attempt(words)?.map_err(|why| {
            let (command, name) = (words[0].escape_ascii(), quoted(&words[1]));
            Failure::Fatal(format!("The target refuses {command} {name}: {why}"))
        })?;
    }
    Ok(())
}
