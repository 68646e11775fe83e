//! Replies of the CLUSTER subcommands that only read: Redis's texts, or data for the caller to format.

use super::bus::Kind;
use super::conf;
use super::node::{Flags, Node, NodeId, NodeKey};
use super::settings::EndpointType;
use super::state::State;
use super::{ClientSide, Cluster, Refused};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use reprise_base::info::{Fields, Value};
use reprise_base::info_fields;
use reprise_base::{ConnId, Now};

/// A range of consecutive slots in CLUSTER SLOTS.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SlotRange {
    /// First slot.
    pub first: u16,
    /// Last slot.
    pub last: u16,
    /// The primary, then its replicas that have data.
    pub nodes: Vec<NodeInfo>,
}

/// A shard in CLUSTER SHARDS.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Shard {
    /// Ranges of consecutive slots.
    pub slots: Vec<(u16, u16)>,
    /// The primary, then its replicas.
    pub nodes: Vec<NodeInfo>,
}

/// A node in CLUSTER SLOTS and CLUSTER SHARDS.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeInfo {
    /// The node's name.
    pub id: NodeId,
    /// The host that clients should use. `None` is the null of `unknown-endpoint` in CLUSTER SLOTS (an empty string
    /// in CLUSTER SHARDS), `?` a missing host name.
    pub endpoint: Option<String>,
    /// The node's address.
    pub ip: String,
    /// The node's host name; empty if it has none.
    pub hostname: String,
    /// The port that the asking client should use.
    pub port: u16,
    /// Plain-text port; 0 if it has none.
    pub plain_port: u16,
    /// TLS port; 0 if it has none.
    pub tls_port: u16,
    /// Whether the node is a replica.
    pub replica: bool,
    /// The node's replication offset.
    pub offset: u64,
    /// `online`, `loading` or `fail`.
    pub health: Health,
}

/// A node's health in CLUSTER SHARDS.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Health {
    /// The node failed.
    Fail,
    /// A replica that has no data yet.
    Loading,
    /// The node works.
    Online,
}

impl Health {
    /// The name in CLUSTER SHARDS.
    pub fn name(self) -> &'static str {
        match self {
            Health::Fail => "fail",
            Health::Loading => "loading",
            Health::Online => "online",
        }
    }
}

/// A connection in CLUSTER LINKS.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LinkInfo {
    /// The connection's id.
    pub conn: ConnId,
    /// `from` if the peer opened it, `to` if we did.
    pub inbound: bool,
    /// The peer.
    pub node: NodeId,
    /// When the connection was opened, in Unix milliseconds.
    pub create_time_ms: u64,
    /// Bytes that wait to be sent.
    pub unsent: u64,
}

impl Cluster {
    /// This node's name (CLUSTER MYID).
    pub fn my_name(&self) -> NodeId {
        self.my_id()
    }

    /// Appends the fields of CLUSTER INFO.
    pub fn info(&self, now: Now, out: &mut Fields) {
        let (mut ok, mut pfail, mut fail) = (0, 0, 0);
        for (_, node) in self.nodes.iter() {
            match node.slots.len() {
                slots if node.failed() => fail += slots,
                slots if node.suspected() => pfail += slots,
                slots => ok += slots,
            }
        }
        let me = self.nodes.me();
        let primary = me
            .primary
            .and_then(|key| self.nodes.get(key))
            .filter(|_| me.is_replica());
        let is_up = self.state(now) == State::Ok;
        info_fields!(out;
            "cluster_state": Value::Status(is_up, if is_up { "ok" } else { "fail" });
            "cluster_slots_assigned": ok + pfail + fail;
            "cluster_slots_ok": ok;
            "cluster_slots_pfail": pfail;
            "cluster_slots_fail": fail;
            "cluster_known_nodes": self.nodes.len();
            "cluster_size": self.health.size;
            "cluster_current_epoch": self.current_epoch;
            "cluster_my_epoch": primary.unwrap_or(me).config_epoch;
        );
        for (what, counts) in [
            ("sent", &self.stats.sent),
            ("received", &self.stats.received),
        ] {
            for (kind, count) in Kind::ALL
                .iter()
                .zip(counts)
                .filter(|(_, count)| **count > 0)
            {
                out.add(
                    format!("cluster_stats_messages_{}_{what}", kind.name()),
                    *count,
                );
            }
            out.add(
                format!("cluster_stats_messages_{what}"),
                counts.iter().sum::<u64>(),
            );
        }
        out.add(
            "total_cluster_links_buffer_limit_exceeded",
            self.stats.links_over_limit,
        );
        if self.nodes.len() > 1 {
            self.valkeys_info(out);
        }
    }

    /// The fields that Valkey adds to CLUSTER INFO, which are all about other nodes.
    fn valkeys_info(&self, out: &mut Fields) {
        for (prefix, only_voters) in [("", false), ("voting_", true)] {
            for (name, flag) in [("pfail", Flags::PFAIL), ("fail", Flags::FAIL)] {
                let counts = |node: &&Node| node.flags.any(flag) && (node.votes() || !only_voters);
                let count = self.nodes.by_name().filter(counts).count();
                out.add(format!("cluster_{prefix}nodes_{name}"), count);
            }
        }
        let groups: [(&str, &[Kind]); 3] = [
            ("", &Kind::ALL),
            ("pubsub_", &[Kind::Publish, Kind::PublishShard]),
            ("module_", &[Kind::Module]),
        ];
        let stats = &self.stats;
        for (prefix, kinds) in groups {
            for (what, bytes) in [
                ("sent", &stats.bytes_sent),
                ("received", &stats.bytes_received),
            ] {
                let sum: u64 = kinds
                    .iter()
                    .map(|kind| bytes[usize::from(kind.number())])
                    .sum();
                out.add(format!("cluster_stats_{prefix}bytes_{what}"), sum);
            }
        }
    }

    /// CLUSTER NODES.
    pub fn nodes_text(&self, client: ClientSide) -> String {
        let mut text = String::new();
        for node in self.nodes.by_name() {
            self.write_node(&mut text, node, client);
            text.push('\n');
        }
        text
    }

    fn write_node(&self, text: &mut String, node: &Node, client: ClientSide) {
        let port = node.port_for(client, self.settings.tls_cluster);
        conf::write_node(text, &self.nodes, node, (node.ip_for(client), port));
    }

    /// CLUSTER REPLICAS: one line per replica.
    pub fn replicas(&self, id: &[u8], client: ClientSide) -> Result<Vec<String>, Refused> {
        let key = self.known(id)?;
        let node = self.nodes.node(key);
        if node.is_replica() {
            return Err(Refused::new("ERR The specified node is not a master"));
        }
        let line = |replica: &NodeKey| {
            let mut text = String::new();
            self.write_node(&mut text, self.nodes.node(*replica), client);
            text
        };
        Ok(self.nodes.replicas_by_name(key).iter().map(line).collect())
    }

    /// CLUSTER SLOTS.
    pub fn slot_ranges(&self, client: ClientSide) -> Vec<SlotRange> {
        let describe = |key| self.describe(key, client);
        self.nodes
            .ranges()
            .into_iter()
            .map(|(first, last, owner)| {
                let replicas = self.nodes.replicas_by_name(owner).into_iter().map(describe);
                let usable = replicas.filter(|info| info.health == Health::Online);
                SlotRange {
                    first,
                    last,
                    nodes: core::iter::once(describe(owner)).chain(usable).collect(),
                }
            })
            .collect()
    }

    /// CLUSTER SHARDS.
    pub fn shards(&self, client: ClientSide) -> Vec<Shard> {
        let primaries = self.nodes.by_name().filter(|node| node.is_primary());
        primaries
            .filter_map(|node| {
                let key = self.nodes.find(&node.id)?;
                let members = core::iter::once(key).chain(self.nodes.replicas_by_name(key));
                let nodes = members.map(|key| self.describe(key, client)).collect();
                Some(Shard {
                    slots: node.slots.ranges(),
                    nodes,
                })
            })
            .collect()
    }

    /// CLUSTER LINKS.
    pub fn link_infos(&self) -> Vec<LinkInfo> {
        let mut infos = Vec::new();
        for node in self.nodes.by_name() {
            for conn in [node.link, node.inbound].into_iter().flatten() {
                if let Some(link) = self.links.get(&conn) {
                    let create_time_ms = link.created.wall;
                    infos.push(LinkInfo {
                        conn,
                        inbound: link.inbound,
                        node: node.id,
                        create_time_ms,
                        unsent: link.unsent,
                    });
                }
            }
        }
        infos
    }

    /// CLUSTER COUNT-FAILURE-REPORTS.
    pub fn failure_reports(&mut self, now: Now, id: &[u8]) -> Result<usize, Refused> {
        let key = self.known(id)?;
        Ok(self.count_reports(now, key))
    }

    /// Finds the node named by a client.
    pub(super) fn known(&self, id: &[u8]) -> Result<NodeKey, Refused> {
        self.nodes
            .find_text(id)
            .ok_or_else(|| Refused::quoting(&[b"ERR Unknown node ", id]))
    }

    fn describe(&self, key: NodeKey, client: ClientSide) -> NodeInfo {
        let node = self.nodes.node(key);
        let tls = self.settings.tls_cluster;
        let offset = if key == self.nodes.my_key() {
            self.my_offset()
        } else {
            node.repl_offset
        };
        let (plain_port, tls_port) = match tls {
            true => (node.plain_port, node.port),
            false => (node.port, 0),
        };
        let announced = |own: u16, port: u16| if own == 0 || port == 0 { port } else { own };
        NodeInfo {
            id: node.id,
            endpoint: match self.settings.preferred_endpoint {
                EndpointType::Unknown => None,
                _ => Some(self.preferred_endpoint(node, client).into()),
            },
            ip: node.ip_for(client).into(),
            hostname: node.hostname.clone(),
            port: node.port_for(client, tls),
            plain_port: announced(node.for_clients.port, plain_port),
            tls_port: announced(node.for_clients.tls_port, tls_port),
            replica: node.is_replica(),
            offset,
            health: health(node, offset),
        }
    }
}

fn health(node: &Node, offset: u64) -> Health {
    if node.failed() {
        Health::Fail
    } else if node.is_replica() && offset == 0 {
        Health::Loading
    } else {
        Health::Online
    }
}
