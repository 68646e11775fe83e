//! nodes.conf, compared with Redis's files.

use super::*;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

/// From a Redis 7.0.15 in a cluster of six, after two failovers.
const REDIS: &str = include_str!("nodes.conf");

fn cluster_from_file(text: &str) -> Cluster {
    let now = Now {
        mono_us: 5_000_000,
        unix_us: 1_700_000_000_000_000,
    };
    let mut cluster = Cluster::new(
        Settings {
            port: 21502,
            ..Settings::default()
        },
        [1; 32],
        0,
        now,
    );
    cluster.start(now, Some(text)).unwrap();
    cluster
}

/// A line without the fields that a restart changes: ping and pong times, and the link state.
fn without_volatile_fields(line: &str) -> String {
    let words: Vec<&str> = line.split(' ').collect();
    if words[0] == "vars" {
        return words[..5].join(" ");
    }
    [&words[..4], &words[6..7], &words[8..]].concat().join(" ")
}

#[test]
fn nodes_conf_of_redis_round_trips() {
    let cluster = cluster_from_file(REDIS);
    let (current, vote) = cluster.epochs();
    let written = conf::write(cluster.nodes(), current, vote);
    let sorted = |text: &str| {
        let mut lines: Vec<String> = text.lines().map(without_volatile_fields).collect();
        lines.sort();
        lines
    };
    assert_eq!(sorted(&written), sorted(REDIS));
    assert_eq!(
        conf::parse(&written).unwrap().nodes.len(),
        conf::parse(REDIS).unwrap().nodes.len()
    );
}

#[test]
fn node_lines_match_redis_exactly() {
    let text = "\
07c37dfeb235213a872192d90877d0cd55635b91 127.0.0.1:30004@31004,hostname4 slave e7d1eecce10fd6bb5eb35b9f99a514335d9ba9ca 0 0 4 disconnected
e7d1eecce10fd6bb5eb35b9f99a514335d9ba9ca 127.0.0.1:30001@31001,hostname1 myself,master - 0 0 1 connected 0-5460 9000 [93-<-292f8b365bb7edb5e285caf0b7e6ddc7265d2f4f] [5000->-292f8b365bb7edb5e285caf0b7e6ddc7265d2f4f]
292f8b365bb7edb5e285caf0b7e6ddc7265d2f4f 127.0.0.1:30003@31003 master,fail,nofailover - 0 0 3 disconnected 10923-16383
vars currentEpoch 6 lastVoteEpoch 5
";
    let cluster = {
        let now = Now {
            mono_us: 1,
            unix_us: 1_700_000_000_000_000,
        };
        let settings = Settings {
            port: 30001,
            bus_port: 31001,
            announce_hostname: "hostname1".into(),
            ..Settings::default()
        };
        let mut cluster = Cluster::new(settings, [1; 32], 0, now);
        cluster.start(now, Some(text)).unwrap();
        cluster
    };
    assert_eq!(cluster.epochs(), (6, 5));
    // A replica is shown with its primary's epoch.
    let expected = text.replace(" 0 0 4 disconnected", " 0 0 1 disconnected");
    let sorted = |text: &str| {
        let mut lines: Vec<String> = text.lines().map(String::from).collect();
        lines.sort();
        lines
    };
    // Our own additions are only where Redis ignores them.
    let written = conf::write(cluster.nodes(), 6, 5);
    let ours = alloc::format!(" shardId {}", cluster.my_shard());
    assert_eq!(sorted(&written.replace(&ours, "")), sorted(&expected));
    let again = conf::parse(&written).unwrap();
    assert_eq!(again.shard, Some(cluster.my_shard()));
}

#[test]
fn nodes_conf_of_later_versions_is_read() {
    let text = "\
e7d1eecce10fd6bb5eb35b9f99a514335d9ba9ca 127.0.0.1:30001@31001,,tls-port=0,shard-id=00112233445566778899aabbccddeeff00112233 myself,master - 0 0 1 connected 0-5460
vars currentEpoch 6 lastVoteEpoch 0 somethingNew 1
";
    let cluster = cluster_from_file(text);
    assert_eq!(cluster.nodes().me().slots.len(), 5461);
    let shard = "00112233445566778899aabbccddeeff00112233";
    assert_eq!(cluster.my_shard().as_str(), shard);
}

#[test]
fn a_node_gets_one_role_although_nodes_conf_names_both() {
    let both = (REDIS.replace("master", "slave")).replace("slave", "master,slave");
    let roles = |text: &str| -> Vec<_> {
        let roles = |node: &Node| (node.is_primary(), node.is_replica());
        (cluster_from_file(text).nodes().by_name().map(roles)).collect()
    };
    assert_eq!(roles(&both), roles(REDIS));
}

#[test]
fn damaged_nodes_conf_is_refused() {
    let good = "e7d1eecce10fd6bb5eb35b9f99a514335d9ba9ca 127.0.0.1:1@2 myself,master - 0 0 1 connected 0-5460\n";
    assert!(conf::parse(good).is_ok());
    for (from, to) in [
        ("myself,", ""),                 // nobody is this node
        ("0-5460", "0-16384"),           // no such slot
        ("0-5460", "[1->-e7d1]"),        // no such name
        (" connected 0-5460", ""),       // cut short
        ("master", "mastervars"),        // merged
        ("@2", "@"),                     // no port
        ("e7d1", "E7D1"),                // not a name
        ("\n", "\nvars currentEpoch\n"), // half a pair
    ] {
        let refused = conf::parse(&good.replace(from, to)).unwrap_err();
        assert!(
            refused
                .to_string()
                .starts_with("Unrecoverable error: corrupted cluster config file"),
            "{from} → {to}"
        );
    }
    assert!(
        conf::parse(&(String::from("\n\n") + good)).is_ok(),
        "empty lines are skipped"
    );
}

#[test]
fn info_counts_failed_nodes_and_bytes_as_valkey_does() {
    let mut world = super::world::World::new(5, 3);
    world.create(3);
    [2, 4].into_iter().for_each(|host| world.crash(host));
    world.run(2 * super::world::TIMEOUT);
    let info = world.info(0);
    let field = |name: &str| {
        let mut lines = info.lines();
        let value = lines.find_map(|line| line.strip_prefix(name)?.strip_prefix(':'));
        value.expect(name).parse::<u64>().unwrap()
    };
    assert_eq!(field("cluster_nodes_fail"), 2);
    assert_eq!(field("cluster_voting_nodes_fail"), 1);
    assert_eq!(field("cluster_nodes_pfail"), 0);
    assert!(field("cluster_stats_bytes_sent") > 2000 * field("cluster_stats_messages_sent"));
    assert_eq!(field("cluster_stats_pubsub_bytes_received"), 0);
}

/// The primary has an older nodes.conf, and learns of its promotion only from this epoch.
#[test]
fn a_replica_whose_primary_follows_it_still_names_its_epoch_after_a_restart() {
    let (me, primary) = ("1".repeat(40), "2".repeat(40));
    let cluster = cluster_from_file(&alloc::format!(
        "{me} 127.0.0.1:1@10001 myself,slave {primary} 0 0 8 connected\n\
         {primary} 127.0.0.1:2@10002 slave {me} 0 0 1 connected\n\
         vars currentEpoch 8 lastVoteEpoch 8\n"
    ));
    assert_eq!(cluster.claims().config_epoch, 8);
}
