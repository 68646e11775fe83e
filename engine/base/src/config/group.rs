//! `group` and `group-shards`: the addresses of a group's members, and what these directives ask of the others.

use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::fmt;
use core::str::FromStr;

use super::setting::{Origin, Reason, Rewritten, Rule, Setting};
use super::special::joined;
use super::{AppendFsync, Config};

/// A group has at most so many members.
pub const MAX_GROUP_MEMBERS: usize = 15;

const MAX_HOST_BYTES: usize = 253;

const WITNESS: &str = "witness-";

/// Where a server listens for clients: `host:port`, or `[address]:port` for IPv6.
///
/// A cluster keeps track of addresses itself. There it is the name of a node, or `witness-` and that name for the witness
/// that the node keeps for another shard.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Endpoint {
    /// A name in lower case, or an address without brackets.
    pub host: String,
    /// 0 only for a node of a cluster.
    pub port: u16,
}

impl Endpoint {
    /// That of the node with this name, or of its witness.
    pub fn of_node(name: &str, is_witness: bool) -> Endpoint {
        let host = [if is_witness { WITNESS } else { "" }, name].concat();
        Endpoint { host, port: 0 }
    }

    /// The name of the node, if it is one of a cluster.
    pub fn node(&self) -> Option<&str> {
        (self.port == 0).then(|| self.host.strip_prefix(WITNESS).unwrap_or(&self.host))
    }

    /// Whether it is that of a node's witness.
    pub fn is_witness(&self) -> bool {
        self.port == 0 && self.host.starts_with(WITNESS)
    }
}

const INVALID: &str = "an address looks like 10.0.0.1:6379, db1:6379 or [fd00::1]:6379";

impl FromStr for Endpoint {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Endpoint, &'static str> {
        let name = text.strip_prefix(WITNESS).unwrap_or(text);
        if name.len() == 40 && name.bytes().all(|byte| byte.is_ascii_alphanumeric()) {
            return Ok(Endpoint::of_node(name, name != text));
        }
        let (host, port) = text.rsplit_once(':').ok_or(INVALID)?;
        let port = port.parse().ok().filter(|port| *port != 0).ok_or(INVALID)?;
        let in_brackets = host.strip_prefix('[').and_then(|ip| ip.strip_suffix(']'));
        let is_allowed = |byte: u8| {
            byte.is_ascii_alphanumeric()
                || b".-_".contains(&byte)
                || in_brackets.is_some() && b":%".contains(&byte)
        };
        let host = in_brackets.unwrap_or(host).to_ascii_lowercase();
        let is_valid = (1..=MAX_HOST_BYTES).contains(&host.len())
            && host.bytes().all(is_allowed)
            && host.contains(':') == in_brackets.is_some();
        is_valid.then_some(Endpoint { host, port }).ok_or(INVALID)
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.host.contains(':') {
            _ if self.port == 0 => f.write_str(&self.host),
            true => write!(f, "[{}]:{}", self.host, self.port),
            false => write!(f, "{}:{}", self.host, self.port),
        }
    }
}

/// The value of `group`: different addresses, in the order in which they were written, between spaces or commas.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GroupAddresses(Vec<Endpoint>);

impl GroupAddresses {
    /// Empty if this server is in no group.
    pub fn endpoints(&self) -> &[Endpoint] {
        &self.0
    }
}

impl Setting for GroupAddresses {
    fn set(&mut self, args: &[&[u8]], _: &Rule, _: Origin) -> Result<(), Reason> {
        let mut endpoints = Vec::new();
        let words = args.iter().flat_map(|arg| arg.split(|&byte| byte == b','));
        for word in words.filter(|word| !word.is_empty()) {
            let endpoint: Endpoint = String::from_utf8_lossy(word).parse()?;
            if endpoint.node().is_some() {
                return Err(INVALID.into());
            }
            if endpoints.contains(&endpoint) {
                return Err(alloc::format!("{endpoint} is named twice").into());
            }
            if endpoints.len() == MAX_GROUP_MEMBERS {
                return Err(
                    alloc::format!("a group has at most {MAX_GROUP_MEMBERS} members").into(),
                );
            }
            endpoints.push(endpoint);
        }
        self.0 = endpoints;
        Ok(())
    }

    fn value(&self, _: &Rule) -> Vec<u8> {
        joined(self.0.iter().map(ToString::to_string))
    }

    fn rewritten(&self, rule: &Rule, _: &[u8]) -> Rewritten {
        match self.value(rule) {
            empty if empty.is_empty() => Rewritten::Absent,
            value => Rewritten::one(value, true),
        }
    }
}

impl Config {
    /// Whether `group` is set.
    pub fn declares_group(&self) -> bool {
        !self.group.0.is_empty()
    }

    /// Whether this server is to be a member of a group: by `group`, or by `group-shards`.
    pub fn is_group_member(&self) -> bool {
        self.declares_group() || self.group_shards
    }

    /// The password with which this server logs in at others: `masterauth`, or in a group or cluster else its own.
    pub fn password_for_peers(&self) -> &[u8] {
        match self.masterauth.is_empty() && (self.is_group_member() || self.cluster_enabled) {
            true => &self.requirepass,
            false => &self.masterauth,
        }
    }

    /// The user as whom it does so; empty for none. A cluster node that offers its own password names `default`: a node
    /// without a password accepts that login, but not the password alone.
    pub fn user_for_peers(&self) -> &[u8] {
        match self.cluster_enabled && self.masterauth.is_empty() && self.masteruser.is_empty() {
            true => b"default",
            false => &self.masteruser,
        }
    }

    /// Sets the defaults that depend on which directives are `named`. A server whose configuration says nothing of
    /// persistence keeps an append-only file. So does a member of a group, which also syncs each write.
    pub(super) fn apply_group_defaults(&mut self, named: &[&str]) {
        let needs_log = self.is_group_member() || !named.contains(&"save") && !self.sentinel_mode;
        self.appendonly |= needs_log && !named.contains(&"appendonly");
        if self.is_group_member() && !named.contains(&"appendfsync") {
            self.appendfsync = AppendFsync::Always;
        }
        // Members, and nodes that announce their TLS port, could not reach each other without TLS.
        let has_tls_peers = self.declares_group() || self.cluster_enabled && self.tls_cluster;
        let is_tls_only = self.port == 0 && self.tls_port != 0;
        self.tls_replication |= has_tls_peers && is_tls_only && !named.contains(&"tls-replication");
        self.is_everysec_chosen =
            named.contains(&"appendfsync") && self.appendfsync == AppendFsync::EverySec;
    }

    /// Completes a CONFIG SET of `names`: a server that joins a group syncs each write, as after a start, unless its
    /// operator has chosen otherwise. Returns whether that has changed `appendfsync`.
    pub(super) fn apply_joining_defaults(&mut self, before: &Config, names: &[&str]) -> bool {
        let is_everysec = self.appendfsync == AppendFsync::EverySec;
        if names.contains(&"appendfsync") {
            self.is_everysec_chosen = is_everysec;
        }
        let joins = self.is_group_member() && !before.is_group_member();
        let changes = joins && is_everysec && !self.is_everysec_chosen;
        if changes {
            self.appendfsync = AppendFsync::Always;
        }
        changes
    }

    /// The directive that keeps a running server from changing to this configuration, and why.
    pub fn refusal_by_group(&self, before: &Config) -> Option<(&'static str, &'static str)> {
        const LEAVES: &str = "a server leaves its group by starting without this directive";
        let has_changed = self.declares_group() != before.declares_group();
        match (has_changed, self.group_shards != before.group_shards) {
            (true, _) if before.declares_group() => Some(("group", LEAVES)),
            (_, true) if before.group_shards => Some(("group-shards", LEAVES)),
            (true, _) => Some(("group", self.group_conflict()?)),
            (_, true) => Some(("group-shards", self.group_conflict()?)),
            (false, false) => Some(("appendonly", self.group_conflict()?)),
        }
    }

    /// What keeps a server with this configuration from being a member of a group.
    pub(super) fn group_conflict(&self) -> Option<&'static str> {
        if !self.is_group_member() {
            None
        } else if self.declares_group() && self.cluster_enabled {
            Some("a node of a cluster takes 'group-shards yes' instead of 'group'")
        } else if self.sentinel_mode {
            Some("a sentinel cannot be a member of a group")
        } else if self.group_shards && !self.cluster_enabled {
            Some("'group-shards yes' needs 'cluster-enabled yes'")
        } else if self.group_shards && self.group_witness {
            Some(
                "a cluster needs no 'group-witness': its primaries are the witnesses of its shards",
            )
        } else if !self.appendonly {
            Some("a member of a group needs its append-only file: set 'appendonly yes'")
        } else {
            None
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::file::Loader;
    use crate::config::rewrite::rewrite;

    fn load(lines: &[&str]) -> Result<Config, Reason> {
        let mut loader = Loader::default();
        for line in lines {
            let _ = loader.line(1, line.as_bytes()).map_err(|e| e.reason)?;
        }
        loader.finish().map_err(|error| error.reason)
    }

    #[test]
    fn addresses_are_written_as_they_were_read() {
        let node = "a".repeat(40);
        let witness = Endpoint::of_node(&node, true).to_string();
        assert!(load(&[&alloc::format!("group {node}")]).is_err());
        for text in [
            "10.0.0.1:6379",
            "db-1.example:1",
            "[fe80::1%eth0]:7000",
            &node,
            &witness,
        ] {
            assert_eq!(text.parse::<Endpoint>().unwrap().to_string(), text);
        }
        for wrong in ["db1", ":1", "a:0", "a:70000", "::1:6379", "[a]:1", "a,b:1"] {
            assert!(wrong.parse::<Endpoint>().is_err(), "{wrong}");
        }
        assert_eq!(load(&["group a:1 A:1"]).unwrap_err(), "a:1 is named twice");
    }

    #[test]
    fn writes_are_logged_unless_the_configuration_speaks_of_persistence() {
        for (lines, is_logged) in [
            (&[][..], true),
            (&["appendfsync no", "maxmemory 1gb"], true),
            (&["save \"\"", "appendonly yes"], true),
            (&["save \"\"", "group a:1"], true),
            (&["save \"\""], false),
            (&["save 60 1"], false),
            (&["appendonly no"], false),
        ] {
            let mut config = load(lines).unwrap();
            assert_eq!(config.appendonly, is_logged, "{lines:?}");
            // A rewritten file means the same, also after CONFIG SET.
            for is_on in [true, config.declares_group()] {
                config.appendonly = is_on;
                let file = rewrite(lines.join("\n").as_bytes(), &config, None, false);
                let file = Vec::from_iter(str::from_utf8(&file).unwrap().lines());
                assert_eq!(load(&file).unwrap().appendonly, is_on, "{file:?}");
            }
        }
    }

    #[test]
    fn peers_without_a_plain_port_replicate_over_tls() {
        for (lines, uses_tls) in [
            (&["port 0", "group a:1"][..], true),
            (&["port 0", "cluster-enabled yes", "tls-cluster yes"], true),
            (&["port 0", "group a:1", "tls-replication no"], false),
            (&["port 0", "replicaof a 1"], false),
            (&["group a:1"], false),
        ] {
            let config = load(&[&["tls-port 1"], lines].concat()).unwrap();
            assert_eq!(config.tls_replication, uses_tls, "{lines:?}");
        }
    }

    #[test]
    fn a_server_that_joins_syncs_each_write_unless_it_was_told_otherwise() {
        let join: (&[u8], &[u8]) = (b"group", b"a:1");
        let choose: (&[u8], &[u8]) = (b"appendfsync", b"everysec");
        for (line, pairs, expected) in [
            ("", &[join][..], AppendFsync::Always),
            ("", &[join, choose], AppendFsync::EverySec),
            ("appendfsync everysec", &[join], AppendFsync::EverySec),
            ("appendfsync no", &[join], AppendFsync::No),
        ] {
            let mut config = load(&[line]).unwrap();
            let changed = config.set_many(pairs, Default::default()).unwrap();
            assert_eq!(config.appendfsync, expected, "{line}");
            assert_eq!(
                changed.contains(&"appendfsync"),
                expected == AppendFsync::Always
            );
        }
    }

    #[test]
    fn a_member_syncs_each_write_unless_it_is_told_otherwise() {
        let config = load(&["group a:1 b:1 c:1"]).unwrap();
        assert!(config.appendonly && config.appendfsync == AppendFsync::Always);
        let config = load(&["appendfsync everysec", "group a:1"]).unwrap();
        assert!(config.appendonly && config.appendfsync == AppendFsync::EverySec);
        for line in ["appendonly no", "cluster-enabled yes"] {
            assert!(load(&["group a:1", line]).is_err(), "{line}");
        }
        let shards = ["cluster-enabled yes", "group-shards yes"];
        let config = load(&shards).unwrap();
        assert!(config.appendonly && config.appendfsync == AppendFsync::Always);
        for line in ["appendonly no", "cluster-enabled no", "group-witness yes"] {
            assert!(load(&[shards[0], shards[1], line]).is_err(), "{line}");
        }
    }
}
