//! Time series in a whole engine.

mod cluster;
mod following;
mod queries;
mod ranges;
mod rules;
mod writes;

use alloc::string::String;
use alloc::vec::Vec;
use reprise_test_disk::Disk;

use crate::engine::tests::node::{Node, config};

pub(crate) fn server(settings: &str) -> Node {
    Node::start(config(settings), Disk::default())
}

/// A reply without its lengths and marks of types.
pub(crate) fn plain(reply: &str) -> String {
    let words = reply.split(' ').filter_map(|word| match word {
        "$-1" | "_" => Some("nil"),
        _ if word.starts_with(['*', '$', '%', '~']) => None,
        _ => Some(word.strip_prefix(['+', ':', ',']).unwrap_or(word)),
    });
    Vec::from_iter(words).join(" ").replace("\\'", "'")
}

/// Each line is a command that succeeds, or `command => reply` with the [`plain`] reply. `…` at its start or end stands for
/// more words.
#[track_caller]
pub(crate) fn talk(node: &mut Node, lines: &str) {
    for line in lines.lines().map(str::trim).filter(|line| !line.is_empty()) {
        let (command, expected) = line.split_once(" =>").unzip();
        let reply = plain(&node.run(command.unwrap_or(line)));
        let fits = match expected.map(str::trim) {
            None => !reply.contains("-ERR"),
            Some(part) if part.starts_with('…') => reply.contains(part.trim_matches('…').trim()),
            Some(start) if start.ends_with('…') => reply.starts_with(start.trim_matches('…')),
            Some(whole) => reply == whole,
        };
        assert!(fits, "{line}\nbut: {reply}");
    }
    node.engine.invariants();
}
