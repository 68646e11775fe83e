//! The cluster's settings, which the engine fills in from its directives.

use super::ClientAddress;
use alloc::string::String;
use alloc::vec::Vec;
use reprise_config::Networks;

/// Each setting is named after its directive (`cluster-…` unless noted otherwise).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Settings {
    /// `port`.
    pub port: u16,
    /// `tls-port`.
    pub tls_port: u16,
    /// `tls-cluster`: the bus and the announced port are TLS.
    pub tls_cluster: bool,
    /// `tls-replication`: replicas in a TLS cluster connect to the TLS port, not the plain one.
    pub tls_replication: bool,
    /// `cluster-port`; 0 means the client port plus 10000.
    pub bus_port: u16,
    /// `announce-ip`; empty to detect it from connections.
    pub announce_ip: String,
    /// `announce-port`; 0 for the real one.
    pub announce_port: u16,
    /// `announce-tls-port`; 0 for the real one.
    pub announce_tls_port: u16,
    /// `announce-bus-port`; 0 for the real one.
    pub announce_bus_port: u16,
    /// `announce-hostname`; empty for none.
    pub announce_hostname: String,
    /// `announce-human-nodename`: a human-readable name for logs; empty for none.
    pub announce_human_nodename: String,
    /// `announce-client-ipv4`, `-ipv6`, `-port` and `-tls-port`.
    pub announce_client: ClientAddress,
    /// `preferred-endpoint-type`.
    pub preferred_endpoint: EndpointType,
    /// `config-file`: the path of nodes.conf.
    pub config_file: String,
    /// `allowed-peers`: who may speak on the bus.
    pub allowed_peers: Networks,
    /// `trusted-peers`: who needs no proof of the password; empty for nobody.
    pub trusted_peers: Networks,
    /// `node-timeout` in milliseconds.
    pub node_timeout_ms: u64,
    /// `ping-interval`: ping a node that was silent for this many milliseconds; 0 for half of the node timeout.
    pub ping_interval_ms: u64,
    /// `manual-failover-timeout` in milliseconds.
    pub manual_failover_timeout_ms: u64,
    /// `config-save-behavior best-effort`: a save that fails counts as done.
    pub tolerates_failed_saves: bool,
    /// `blacklist-ttl`: seconds for which a forgotten node is banned, so that all other nodes can be told to forget
    /// it.
    pub blacklist_ttl_s: u64,
    /// `link-sendbuf-limit`: most bytes that may wait to be sent on a link; 0 for no limit.
    pub link_sendbuf_limit: u64,
    /// `replica-validity-factor`; with 0 a replica's data is never too old.
    pub replica_validity_factor: u64,
    /// `repl-ping-replica-period` (a directive of replication) in milliseconds.
    pub repl_ping_period_ms: u64,
    /// `replica-no-failover`.
    pub replica_no_failover: bool,
    /// `replica-priority`.
    pub replica_priority: u32,
    /// `migration-barrier`.
    pub migration_barrier: usize,
    /// `allow-replica-migration`.
    pub allow_replica_migration: bool,
    /// `require-full-coverage`.
    pub require_full_coverage: bool,
    /// `allow-reads-when-down`.
    pub allow_reads_when_down: bool,
    /// `allow-pubsubshard-when-down`.
    pub allow_pubsubshard_when_down: bool,
    /// `replica-no-failover if-empty`: at offset 0 this replica stands only in a manual failover.
    pub no_empty_promotion: bool,
    /// `rebalance` is on.
    pub balances: bool,
    /// `seeds`: the hosts and bus ports at which to look for other nodes.
    pub seeds: Vec<(String, u16)>,
}

impl Default for Settings {
    fn default() -> Settings {
        Settings {
            port: 6379,
            tls_port: 0,
            tls_cluster: false,
            tls_replication: false,
            bus_port: 0,
            announce_ip: String::new(),
            announce_port: 0,
            announce_tls_port: 0,
            announce_bus_port: 0,
            announce_hostname: String::new(),
            announce_human_nodename: String::new(),
            announce_client: ClientAddress::default(),
            preferred_endpoint: EndpointType::Ip,
            config_file: String::from("nodes.conf"),
            allowed_peers: Networks::default(),
            trusted_peers: Networks::default(),
            node_timeout_ms: 15_000,
            ping_interval_ms: 0,
            manual_failover_timeout_ms: 5000,
            tolerates_failed_saves: false,
            blacklist_ttl_s: 60,
            link_sendbuf_limit: 0,
            replica_validity_factor: 10,
            repl_ping_period_ms: 10_000,
            replica_no_failover: false,
            replica_priority: 0,
            migration_barrier: 1,
            allow_replica_migration: true,
            require_full_coverage: true,
            allow_reads_when_down: false,
            allow_pubsubshard_when_down: true,
            no_empty_promotion: false,
            balances: false,
            seeds: Vec::new(),
        }
    }
}

/// What clients are told as the address of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EndpointType {
    /// `ip`.
    Ip,
    /// `hostname`.
    Hostname,
    /// `unknown-endpoint`: the host that the client uses already, with another port.
    Unknown,
}

impl Settings {
    /// The ports that we announce: for clients, for plain-text clients (only in a TLS cluster), and for the bus.
    pub(crate) fn announced_ports(&self) -> (u16, u16, u16) {
        let own = if self.tls_cluster {
            self.tls_port
        } else {
            self.port
        };
        let (port, plain) = if self.tls_cluster && self.announce_tls_port != 0 {
            (self.announce_tls_port, self.announce_port)
        } else {
            let port = if self.announce_port != 0 {
                self.announce_port
            } else {
                own
            };
            (port, if self.tls_cluster { self.port } else { 0 })
        };
        let bus = match self.announce_bus_port {
            0 => self.listening_bus_port(),
            announced => announced,
        };
        (port, plain, bus)
    }

    /// The port on which the bus listens.
    pub(super) fn listening_bus_port(&self) -> u16 {
        match self.bus_port {
            0 if self.tls_cluster => self.tls_port.saturating_add(10_000),
            0 => self.port.saturating_add(10_000),
            port => port,
        }
    }

    /// The longest duration of a handshake in milliseconds.
    pub(super) fn handshake_timeout_ms(&self) -> u64 {
        self.node_timeout_ms.max(1000)
    }
}
