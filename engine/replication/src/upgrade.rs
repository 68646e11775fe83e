//! Refusals that keep an upgrade from weakening a promise unnoticed.
//!
//! In earlier releases, a primary with `min-replicas-to-ack` and its replicas formed a *replication group*, whose failovers
//! lost no acknowledged write. Now only `group` and `group-shards` promise that. So a server that relies on the old
//! promise does not start on a member's files, and does not replicate with a member that still runs an earlier release.

use super::Context;
use alloc::format;
use alloc::string::String;
use reprise_config::Config;

/// How the primary of such a group answers a replica's `REPLCONF version`.
pub(super) const OLD_GROUP_OFFER: &[u8] = b"+OK group";

/// The capability of a replica that has the data of such a group.
pub(super) const OLD_GROUP_CAPABILITY: &[u8] = b"group-data";

/// Why this server does not replicate with a member of such a group.
pub(super) const OLD_GROUP_REFUSAL: &str = "One of these two servers runs an earlier release, in which min-replicas-to-ack \
    made failovers lose nothing. In the other's release only 'group' or 'group-shards' does. Before you upgrade, set one of \
    these on all servers; or set min-replicas-ack-timeout on all, to accept that a failover can lose writes. See CHANGELOG.md";

impl Context<'_> {
    /// Whether earlier releases formed a replication group with this server's settings.
    pub(super) fn expects_old_group(&self) -> bool {
        self.settings.min_replicas_to_ack > 0
            && self.settings.min_replicas_ack_timeout_ms == 0
            && !self.group.has_work()
    }
}

/// Why a server must not start with this configuration: its failovers would be weaker than in the earlier release for
/// which it was set up. `read` gives the text of a file in `dir`.
pub fn weakened_failover(config: &Config, read: impl Fn(&str) -> Option<String>) -> Option<String> {
    if config.is_group_member() {
        return None;
    }
    if config.cluster_shard_failover {
        let why = "This release has no 'cluster-shard-failover'. Nothing was changed. For shards that elect their \
            primary themselves, set 'group-shards yes' on all nodes. To do without, remove the directive. See CHANGELOG.md";
        return Some(why.into());
    }
    if config.min_replicas_to_ack == 0 || config.min_replicas_ack_timeout > 0 {
        return None;
    }
    let port = match config.port {
        0 => config.tls_port,
        port => port,
    };
    let file = format!("replication-{port}.conf");
    // A server that has left its group keeps a file of comments.
    read(&file)?.lines().find(|line| !line.starts_with('#'))?;
    let directive = match config.cluster_enabled {
        true => "group-shards yes",
        false => "group HOST:PORT ...",
    };
    Some(format!(
        "This server was in a replication group of min-replicas-to-ack, whose failovers lost no acknowledged write. In this \
         release that directive only makes replies wait for replicas. Nothing was changed. To keep the promise, give all \
         servers '{directive}'; CHANGELOG.md has the steps, which need no downtime. To accept that a failover can lose \
         writes, delete {}/{file}",
        config.dir.0.trim_end_matches('/')
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    const MEMBER: &str = "# A comment\n000000000000000a 000000000000000b 3.000000000000000c\n-\n";

    fn refusal(text: &str, change: impl FnOnce(&mut Config)) -> Option<String> {
        let mut config = Config {
            port: 7000,
            min_replicas_to_ack: 1,
            ..Config::default()
        };
        change(&mut config);
        weakened_failover(&config, |file| {
            (file == "replication-7000.conf").then(|| text.into())
        })
    }

    #[test]
    fn a_member_starts_only_if_its_configuration_says_what_is_to_hold() {
        assert!(
            refusal(MEMBER, |_| {})
                .unwrap()
                .contains("'group HOST:PORT")
        );
        assert!(
            refusal(MEMBER, |it| it.cluster_enabled = true)
                .unwrap()
                .contains("'group-shards yes'")
        );
        assert!(refusal(MEMBER, |it| (it.port, it.tls_port) = (0, 7000)).is_some());
        assert_eq!(refusal(MEMBER, |it| it.group_shards = true), None);
        assert_eq!(refusal(MEMBER, |it| it.min_replicas_ack_timeout = 1), None);
        assert_eq!(refusal(MEMBER, |it| it.min_replicas_to_ack = 0), None);
        assert_eq!(refusal(MEMBER, |it| it.port = 7001), None);
        assert_eq!(refusal("# A comment\n", |_| {}), None);
    }

    #[test]
    fn elections_within_a_shard_need_group_shards() {
        let with = |shards| {
            refusal("", |it| {
                (it.cluster_shard_failover, it.group_shards) = (true, shards)
            })
        };
        assert!(with(false).unwrap().contains("cluster-shard-failover"));
        assert_eq!(with(true), None);
    }
}
