//! nodes.conf: the file in which a node keeps its view of the cluster.
//!
//! It has one line per node, as in CLUSTER NODES, and one with the two epochs, usually the last:
//!
//! ```text
//! <name> <ip>:<port>@<bus-port>[,<host name>[,<key>=<value>]…] <flags> <primary or -> <ping> <pong>
//!     <config epoch> connected|disconnected [<slot> | <first>-<last> | [<slot>->-<name>] | [<slot>-<-<name>]]…
//! vars currentEpoch <n> lastVoteEpoch <n> shardId <name>
//! ```
//!
//! (Each node is on one line.) Empty lines are skipped. `[…->-…]` are slots that migrate away, `[…-<-…]` slots being
//! imported, on this node's own line only. The key-value part was added in Redis 7.2; we read `shard-id` from it. The
//! name of this node's own shard is in `vars`, because Redis 7.0 skips unknown keys there. More lines of
//! `vars` are described in `imported.rs` and `group_shard.rs`.

use super::node::{Flags, Node, NodeId};
use super::nodes::Nodes;
use super::slots::SlotSet;
use alloc::collections::BTreeSet;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::fmt::Write as _;
use reprise_value::slot::SLOTS;
use thiserror::Error;

/// A file's contents.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Conf {
    /// The highest epoch seen.
    pub current_epoch: u64,
    /// The last epoch in which this node voted.
    pub last_vote_epoch: u64,
    /// The name of this node's shard.
    pub shard: Option<NodeId>,
    /// The nodes, in the file's order.
    pub nodes: Vec<ConfNode>,
}

/// A node's line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConfNode {
    /// The node's name.
    pub id: NodeId,
    /// The node's address, possibly empty.
    pub ip: String,
    /// The node's port for clients.
    pub port: u16,
    /// The node's bus port.
    pub bus_port: u16,
    /// The node's host name, possibly empty.
    pub hostname: String,
    /// The name of its shard.
    pub shard: Option<NodeId>,
    /// The node's flags.
    pub flags: Flags,
    /// The node's primary.
    pub primary: Option<NodeId>,
    /// Whether a ping was unanswered when the line was written.
    pub pinged: bool,
    /// Whether the node has ever answered a ping.
    pub ponged: bool,
    /// The node's config epoch.
    pub config_epoch: u64,
    /// The node's slots.
    pub slots: SlotSet,
    /// Slots migrating away, with their targets.
    pub migrating: Vec<(u16, NodeId)>,
    /// Slots being imported, with their sources.
    pub importing: Vec<(u16, NodeId)>,
}

/// The file is damaged.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("Unrecoverable error: corrupted cluster config file \"{line}\".")]
pub struct Corrupt {
    /// The invalid line, shortened; empty if this node's own line is missing.
    pub line: String,
}

/// Parses a file.
pub fn parse(text: &str) -> Result<Conf, Corrupt> {
    let mut conf = Conf::default();
    for line in text.split('\n') {
        let words: Vec<&str> = line.split_ascii_whitespace().collect();
        let corrupt = || Corrupt {
            line: line.chars().take(128).collect(),
        };
        match words.first() {
            None => {}
            Some(first) if first.eq_ignore_ascii_case("vars") => {
                if words.len().is_multiple_of(2) {
                    return Err(corrupt());
                }
                for [name, value] in words[1..].as_chunks().0 {
                    let number = value.parse().map_err(|_| corrupt());
                    match name.to_ascii_lowercase().as_str() {
                        "currentepoch" => conf.current_epoch = number?,
                        "lastvoteepoch" => conf.last_vote_epoch = number?,
                        "shardid" => conf.shard = NodeId::parse(value.as_bytes()),
                        _ => {} // from a later version
                    }
                }
            }
            Some(_) => conf.nodes.push(node(&words).ok_or_else(corrupt)?),
        }
    }
    let me = conf
        .nodes
        .iter()
        .filter(|node| node.flags.any(Flags::MYSELF))
        .count();
    if me == 1 {
        Ok(conf)
    } else {
        Err(Corrupt {
            line: String::new(),
        })
    }
}

fn node(words: &[&str]) -> Option<ConfNode> {
    let (fields, slots) = words.split_at_checked(8)?;
    let mut address = fields[1].split(',');
    let (ip, ports) = address.next()?.rsplit_once(':')?;
    let (port, bus_port) = match ports.split_once('@') {
        Some((port, bus)) => (port.parse().ok()?, bus.parse().ok()?),
        None => {
            let port: u16 = ports.parse().ok()?;
            (port, port.checked_add(10_000)?)
        }
    };
    let mut node = ConfNode {
        id: NodeId::parse(fields[0].as_bytes())?,
        ip: ip.to_string(),
        port,
        bus_port,
        hostname: address.next().unwrap_or_default().to_string(),
        shard: address
            .find_map(|pair| pair.strip_prefix("shard-id="))
            .and_then(|name| NodeId::parse(name.as_bytes())),
        flags: Flags::parse(fields[2])?,
        primary: if fields[3].starts_with('-') {
            None
        } else {
            Some(NodeId::parse(fields[3].as_bytes())?)
        },
        pinged: fields[4] != "0",
        ponged: fields[5] != "0",
        config_epoch: fields[6].parse().ok()?,
        slots: SlotSet::new(),
        migrating: Vec::new(),
        importing: Vec::new(),
    };
    for word in slots {
        if let Some(open) = word.strip_prefix('[') {
            let (slot, rest) = open.strip_suffix(']')?.split_once('-')?;
            let (arrow, other) = (rest.get(..2)?, NodeId::parse(rest.get(2..)?.as_bytes())?);
            match arrow {
                ">-" => node.migrating.push((slot_number(slot)?, other)),
                "<-" => node.importing.push((slot_number(slot)?, other)),
                _ => return None,
            }
        } else {
            let (first, last) = word.split_once('-').unwrap_or((word, word));
            (node.slots).insert_range(slot_number(first)?..slot_number(last)? + 1);
        }
    }
    Some(node)
}

fn slot_number(text: &str) -> Option<u16> {
    text.parse().ok().filter(|slot| *slot < SLOTS)
}

/// Writes the whole file.
pub(crate) fn write(nodes: &Nodes, current_epoch: u64, last_vote_epoch: u64) -> String {
    let mut text = String::new();
    for node in nodes.by_name().filter(|node| !node.in_handshake()) {
        write_node(&mut text, nodes, node, (&node.ip, node.port));
        text.push('\n');
    }
    let _ = write!(
        text,
        "vars currentEpoch {current_epoch} lastVoteEpoch {last_vote_epoch}"
    );
    if let Some(shard) = nodes.me().shard {
        let _ = write!(text, " shardId {shard}");
    }
    text.push('\n');
    text
}

/// Writes a node's line without its line end, as in the file, CLUSTER NODES and CLUSTER REPLICAS. `address`: its IP
/// address and port for the reader.
pub(crate) fn write_node(text: &mut String, nodes: &Nodes, node: &Node, address: (&str, u16)) {
    let (ip, port) = address;
    let _ = write!(text, "{} {ip}:{port}@{}", node.id, node.bus_port);
    if !node.hostname.is_empty() {
        let _ = write!(text, ",{}", node.hostname);
    }
    text.push(' ');
    node.flags.write(text);
    let primary = node.primary.and_then(|key| nodes.get(key));
    match primary {
        Some(primary) => {
            let _ = write!(text, " {}", primary.id);
        }
        None => text.push_str(" -"),
    }
    let epoch = match primary {
        Some(primary) if node.is_replica() => primary.config_epoch,
        _ => node.config_epoch,
    };
    let myself = node.flags.any(Flags::MYSELF);
    let _ = write!(
        text,
        " {} {} {} {}",
        node.ping_sent.map_or(0, |at| at.wall),
        node.pong_received.map_or(0, |at| at.wall),
        epoch,
        if node.link.is_some() || myself {
            "connected"
        } else {
            "disconnected"
        },
    );
    node.slots.write_ranges(text);
    if myself {
        let table = &nodes.slots;
        let open = table.migrating.keys().chain(table.importing.keys());
        for slot in open.copied().collect::<BTreeSet<u16>>() {
            let name = |key| nodes.get(key).map(|node: &Node| node.id);
            if let Some(to) = table.migrating.get(&slot).and_then(|key| name(*key)) {
                let _ = write!(text, " [{slot}->-{to}]");
            } else if let Some(from) = table.importing.get(&slot).and_then(|key| name(*key)) {
                let _ = write!(text, " [{slot}-<-{from}]");
            }
        }
    }
}
