//! What `group` and `group-shards` ask of the other directives.

use crate::{AppendFsync, Config};

impl Config {
    /// Whether `group` is set.
    pub fn declares_group(&self) -> bool {
        !self.group.endpoints().is_empty()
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
    pub(crate) fn apply_group_defaults(&mut self, named: &[&str]) {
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
    pub(crate) fn apply_joining_defaults(&mut self, before: &Config, names: &[&str]) -> bool {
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
    pub(crate) fn group_conflict(&self) -> Option<&'static str> {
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
        } else if !self.preload_file.is_empty() {
            Some("a member of a group takes no 'preload-file': use GROUP RESTORE")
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
    use crate::Endpoint;
    use crate::file::Loader;
    use crate::rewrite::rewrite;
    use crate::values::setting::Reason;
    use alloc::string::ToString;
    use alloc::vec::Vec;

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
