//! A node that answers: what it says of itself, and the commands that several parts send it.

use super::arguments::Endpoint;
use super::failure::{Failure, Outcome};
use super::link::{Link, info_field};
use super::slots::{self, Slots};
use super::view::{Entry, View};
use super::wait;
use crate::target::Target;
use std::fmt;

/// Commands in one round trip.
const PIPELINE: usize = 2_048;

/// A node of the cluster. It is shown as its address.
pub(crate) struct Node {
    pub link: Link,
    /// The node's own line of `CLUSTER NODES`, when it was opened.
    pub entry: Entry,
    /// The slots that it claims. Whoever moves one updates this.
    pub slots: Slots,
    pub is_reprise: bool,
}

impl Node {
    /// Connects. Also returns what the node knows of the others.
    pub(crate) fn open(endpoint: &Endpoint, settings: &Target) -> Outcome<(Node, Vec<Entry>)> {
        let link = Link::new(endpoint, settings);
        let unfit = |why: &str| Failure::Stdout(format!("[ERR] Node {endpoint} {why}"));
        // A wrong password is reported in other words than a refused INFO.
        link.exchange(None, |_| Ok(()))?;
        let info = match link.text("INFO") {
            Err(Failure::Refused { reply, .. }) => return Err(unfit(&reply)),
            other => other?,
        };
        if info_field(&info, "cluster_enabled") != Some("1") {
            return Err(unfit("is not configured as a cluster node."));
        }
        let View { myself, others } = view(&link)?;
        let node = Node {
            link,
            slots: myself.slots().collect(),
            entry: myself,
            is_reprise: info_field(&info, "reprise_version").is_some(),
        };
        Ok((node, others))
    }

    /// Opens a node that is to join a cluster: it must be alone, and have no keys.
    pub(crate) fn open_empty(endpoint: &Endpoint, settings: &Target) -> Outcome<Node> {
        let (node, others) = Node::open(endpoint, settings)?;
        if !others.is_empty() || node.has_keys()? {
            return Err(Failure::Stdout(format!(
                "[ERR] Node {node} is not empty. Either the node already knows other nodes \
                 (check with CLUSTER NODES) or contains some key in database 0."
            )));
        }
        Ok(node)
    }

    pub(crate) fn id(&self) -> &str {
        &self.entry.id
    }

    pub(crate) fn is_primary(&self) -> bool {
        !self.entry.is_replica()
    }

    /// What the node knows now.
    pub(crate) fn view(&self) -> Outcome<View> {
        view(&self.link)
    }

    /// Whether the node takes the cluster to be up.
    pub(crate) fn serves(&self) -> Outcome<bool> {
        Ok(info_field(&self.link.text("CLUSTER INFO")?, "cluster_state") == Some("ok"))
    }

    pub(crate) fn has_keys(&self) -> Outcome<bool> {
        Ok(self.databases()?.len() > 1 || self.link.count("DBSIZE")? > 0)
    }

    /// The databases that have keys, and then 0 in any case. That one is last because Reprise, for the sake of
    /// redis-cli, lists the keys of the others in it while a slot moves.
    pub(crate) fn databases(&self) -> Outcome<Vec<u32>> {
        let info = self.link.text("INFO keyspace")?;
        let number = |line: &str| line.strip_prefix("db")?.split_once(':')?.0.parse().ok();
        let used = info.lines().filter_map(number);
        Ok(used.filter(|db| *db != 0).chain([0]).collect())
    }

    /// How many keys it has in each of these slots, in all databases.
    pub(crate) fn key_counts(&self, slots: &[u16]) -> Outcome<Vec<u64>> {
        const COUNT: &str = "CLUSTER COUNTKEYSINSLOT";
        let mut counts = vec![0_u64; slots.len()];
        for db in self.databases()? {
            for (slots, counts) in slots.chunks(PIPELINE).zip(counts.chunks_mut(PIPELINE)) {
                let lines: Vec<String> = slots.iter().map(|s| format!("{COUNT} {s}")).collect();
                let replies = self.link.in_database(db, || self.link.pipeline(&lines))?;
                for (count, reply) in counts.iter_mut().zip(&replies) {
                    *count = count.saturating_add(self.link.as_count(reply, COUNT)?);
                }
            }
        }
        Ok(counts)
    }

    /// `CLUSTER SETSLOT`, with `IMPORTING`, `MIGRATING` or `NODE`.
    pub(crate) fn set_slot(&self, slot: u16, state: &str, other: &Node) -> Outcome {
        let line = format!("CLUSTER SETSLOT {slot} {state} {}", other.id());
        // A slot that a migration has just brought cannot move on until its last owner has let go.
        wait::until(|| match self.link.run(&line) {
            Err(failure) if failure.says("is changing hands") => {
                Ok(Some(format!("slot {slot} is changing hands at {self}")))
            }
            other => other.map(|_| None),
        })
    }

    /// Tells it who has a slot now.
    pub(crate) fn learn_owner(&self, slot: u16, owner: &Node) -> Outcome {
        unless_replica(self.set_slot(slot, "NODE", owner))
    }

    /// Ends the state of importing or migrating.
    pub(crate) fn close_slot(&self, slot: u16) -> Outcome {
        let result = self.link.run(&format!("CLUSTER SETSLOT {slot} STABLE"));
        unless_replica(result.map(drop))
    }

    /// Makes it introduce itself to a member of a cluster.
    pub(crate) fn meet(&self, member: &Node) -> Outcome {
        let (port, bus_port) = (member.link.endpoint.port, member.entry.bus_port);
        // MEET takes no names. Of a name's addresses, this is one on which the member listens.
        let peer = (member.link).exchange(None, |open| Ok(open.socket().peer_addr()?))?;
        let ip = peer.as_socket().map(|address| address.ip().to_canonical());
        let ip = ip.ok_or_else(|| Failure::Stderr(format!("{member} has no IP address")))?;
        let line = format!("CLUSTER MEET {ip} {port} {bus_port}");
        self.link.run(&line).map(drop)
    }

    pub(crate) fn replicate(&self, primary: &Node) -> Outcome {
        let line = format!("CLUSTER REPLICATE {}", primary.id());
        self.link.run(&line).map(drop)
    }

    /// The node's flags as they are shown.
    pub(crate) fn flags(&self) -> String {
        let flags = self.entry.flags.iter();
        super::console::commas(flags.filter(|flag| *flag != "myself"))
    }

    /// The node's role, ID and address on one line, and its slots on the next.
    pub(crate) fn summary(&self) -> String {
        let role = if self.is_primary() { "M" } else { "S" };
        let (slots, count) = (slots::text(&self.slots), self.slots.len());
        let (id, flags) = (self.id(), self.flags());
        format!("{role}: {id} {self}\n   slots:{slots} ({count} slots) {flags}")
    }
}

impl fmt::Display for Node {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.link.endpoint.fmt(f)
    }
}

fn view(link: &Link) -> Outcome<View> {
    View::parse(&link.text("CLUSTER NODES")?).ok_or_else(|| link.odd_reply("CLUSTER NODES"))
}

/// A primary becomes a replica when its last slot has gone, and then needs no more news of slots.
fn unless_replica(result: Outcome) -> Outcome {
    match result {
        Err(failure) if failure.says("use SETSLOT only with") => Ok(()),
        other => other,
    }
}
