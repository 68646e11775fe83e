//! Data of released versions can be loaded, and again after it was rewritten. The README in `tests/released/` describes
//! the data. Redis 7.0 cannot read the folders with expiry of hash fields.

use crate::group::{addresses, configure};
use reprise_tests::cluster::Cluster;
use reprise_tests::files::{settle, with_aof};
use reprise_tests::server::{Launch, RELEASED_GROUP_PORTS, free_port, replay, subject_is_oracle};
use reprise_tests::wait::{SOON, until};
use reprise_tests::{Server, subject};
use std::fs;
use std::io::{self, Write};
use std::net::TcpStream;
use std::path::Path;
use std::process::Command;

/// The data of a server: the replies to DBSIZE and DEBUG DIGEST.
type DataSet = (i64, &'static str);

/// Snapshot and append-only directory with the same data: all types, functions, users, expiry of hash fields.
const MIXED: DataSet = (399, "8624e35234f76dc4b9f49762c01aaec6ce6103fd");
/// An append-only directory whose base is a file of commands.
const COMMANDS: DataSet = (397, "5aef81dcb08de1452b2309832ca7d73455b25a17");
/// The nodes of a cluster, by their original ports.
const NODES: [(u16, DataSet); 3] = [
    (23021, (68, "acb951980f9f26348c6b82ef1ddd2325d57944b8")),
    (23022, (4, "91ee78775e5915b0d09fa4d0b105fa509048c1b8")),
    (23023, (6, "887dde7b71024dba3ebf4d3a9249a45dcac52bba")),
];

/// What `5ca9813f` stored: all of [`MIXED`], a vector set, a stream with a producer, an item of memcached.
const SECOND_DIGEST: &str = "766de739fb3f6f90c43106eaf1ad70c5626d86ca";

/// What `1fabe974` stored: every type, and a search index.
const THIRD_DIGEST: &str = "8b3a386f858750dcd89d116e2aae7c400f041f4d";
/// The data of the members of a group, in the archives that have one.
const GROUP_DIGEST: &str = "e7b30a44f569e68646adeb6c108d91805552539c";

/// Unpacks one folder of an archive, as in `ea066ce/c/n1`, into a directory.
fn unpack(folder: &str, into: &Path) {
    let (archive, folder) = folder.split_once('/').expect("an archive and a folder");
    let depth = folder.split('/').count();
    let done = Command::new("tar")
        .arg("-xJf")
        .arg(Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("released/{archive}.tar.xz")))
        .arg(format!("--strip-components={depth}"))
        .arg("-C")
        .args([into, Path::new(folder)])
        .status();
    let done = done.is_ok_and(|status| status.success());
    assert!(done, "cannot unpack {folder}: this needs tar and xz");
}

fn start(launch: Launch, folder: &str) -> Server {
    launch.start_with(|dir| unpack(folder, dir))
}

#[track_caller]
fn check(server: &Server, (keys, digest): DataSet) {
    assert_eq!(server.ok("DBSIZE").int(), Some(keys));
    assert_eq!(server.ok("DEBUG DIGEST").text(), digest);
}

/// Rewrites all files, and restarts the server from them.
fn rewrite(server: &mut Server) {
    server.ok("BGREWRITEAOF");
    settle(&mut server.conn());
    server.ok("SAVE");
    server.terminate();
    server.restart();
}

#[test]
fn released_snapshot_is_loaded() {
    if subject_is_oracle() {
        return;
    }
    let mut server = start(subject().set("aclfile", "users.acl"), "ea066ce/d");
    check(&server, MIXED);
    let library = server.ok("FUNCTION LIST").items()[0].items()[1].text();
    assert_eq!(library, "lib1");
    assert_eq!(server.ok("ACL USERS").items().len(), 2);

    server.ok("SAVE");
    server.terminate();
    server.restart();
    check(&server, MIXED);
}

#[test]
fn released_append_only_directory_with_a_snapshot_is_loaded() {
    if subject_is_oracle() {
        return;
    }
    let mut server = start(subject().set("appendonly", "yes"), "ea066ce/d");
    check(&server, MIXED);
    rewrite(&mut server);
    check(&server, MIXED);
}

#[test]
fn released_append_only_directory_of_commands_is_loaded() {
    if subject_is_oracle() {
        return;
    }
    let mut server = start(subject().set("appendonly", "yes"), "ea066ce/b");
    check(&server, COMMANDS);
    rewrite(&mut server);
    check(&server, COMMANDS);
}

/// Starts the nodes of a cluster from their folders, with new ports in place of the old ones.
fn start_nodes(folders: &[(u16, String)], launch: impl Fn() -> Launch) -> Cluster {
    let node = || launch().set("cluster-enabled", "yes").start();
    let mut nodes = Vec::from_iter(folders.iter().map(|_| node()));
    let ports: Vec<u16> = nodes.iter().map(Server::port).collect();
    nodes.iter_mut().for_each(Server::kill);
    for (node, (_, folder)) in nodes.iter_mut().zip(folders) {
        fs::remove_dir_all(node.path("appendonlydir")).expect("the files of an empty node");
        unpack(folder, node.dir());
        let conf = node.path("nodes.conf");
        let mut text = fs::read_to_string(&conf).expect("nodes.conf");
        for ((old, _), new) in folders.iter().zip(&ports) {
            let address = |port: u16| format!("127.0.0.1:{port}@{}", port + 10_000);
            text = text.replace(&address(*old), &address(*new));
        }
        fs::write(conf, text).expect("nodes.conf");
        node.restart();
    }
    Cluster { nodes }
}

fn start_cluster(folders: [(u16, String); 3]) -> Cluster {
    let cluster = start_nodes(&folders, || subject().set("appendonly", "yes"));
    cluster.settle(3);
    cluster
}

#[test]
fn released_cluster_files_are_loaded() {
    let folders = [0, 1, 2].map(|n| (NODES[n].0, format!("ea066ce/c/n{}", n + 1)));
    let mut cluster = start_cluster(folders);
    for (node, (_, whole)) in cluster.nodes.iter_mut().zip(NODES) {
        check(node, whole);
        rewrite(node);
        check(node, whole);
    }
    cluster.settle(3);
}

#[test]
fn a_released_cluster_whose_slots_have_moved_is_loaded() {
    if subject_is_oracle() {
        return;
    }
    let folders = [13120, 13121, 13122].map(|port| (port, format!("5ca9813f/cluster/{port}")));
    let mut cluster = start_cluster(folders);
    for (node, keys) in cluster.nodes.iter_mut().zip([59, 142, 99]) {
        assert_eq!(node.ok("DBSIZE").int(), Some(keys));
        rewrite(node);
        assert_eq!(node.ok("DBSIZE").int(), Some(keys));
    }
    cluster.settle(3);
}

#[test]
fn released_vectors_producers_and_items_are_loaded() {
    if subject_is_oracle() {
        return;
    }
    for appendonly in ["yes", "no"] {
        let port = free_port();
        let launch =
            (subject().set("appendonly", appendonly)).set("memcached-port", &port.to_string());
        let mut server = start(launch, "5ca9813f/single");
        for _ in 0..2 {
            assert_eq!(server.ok("DEBUG DIGEST").text(), SECOND_DIGEST);
            let mut memcached = TcpStream::connect(("127.0.0.1", port)).unwrap();
            memcached.write_all(b"get item\r\nquit\r\n").unwrap();
            let item = io::read_to_string(memcached).unwrap();
            assert_eq!(item, "VALUE item 42 2\r\nhi\r\nEND\r\n");
            rewrite(&mut server);
        }
    }
}

/// Stopped servers with the files of the released replication group of `min-replicas-to-ack`; the first has led it.
fn released_replication_group() -> [Server; 3] {
    [13110, 13111, 13112].map(|old_port| {
        let mut server = with_aof("always").set("min-replicas-to-ack", "1").start();
        server.kill();
        fs::remove_dir_all(server.path("appendonlydir")).expect("the files of an empty server");
        unpack(&format!("5ca9813f/group/{old_port}"), server.dir());
        let file = |port| server.path(&format!("replication-{port}.conf"));
        fs::rename(file(old_port), file(server.port())).unwrap();
        server
    })
}

#[track_caller]
fn has_the_data_and_takes_writes(servers: &[Server]) {
    for server in servers {
        until(SOON * 3, "it has the data", || {
            server.run("DEBUG DIGEST").text() == GROUP_DIGEST
        });
    }
    until(SOON * 3, "a write is accepted", || {
        servers[0].run("SET new 1").is_ok()
    });
}

#[test]
fn a_released_replication_group_starts_only_when_the_weaker_promise_is_accepted() {
    if subject_is_oracle() {
        return;
    }
    let mut servers = released_replication_group();
    let primary = servers[0].port();
    for server in &mut servers {
        let (log, file) = (
            server.restart_fails(),
            format!("replication-{}.conf", server.port()),
        );
        assert!(
            log.contains("'group HOST:PORT ...'") && log.contains(&file),
            "{log}"
        );
        fs::remove_file(server.path(&file)).unwrap();
        server.restart();
        assert!(!server.log().contains("invalid mark"), "{}", server.log());
        if server.port() != primary {
            server.ok(&format!("REPLICAOF 127.0.0.1 {primary}"));
        }
    }
    has_the_data_and_takes_writes(&servers);
}

#[test]
fn a_released_replication_group_becomes_a_group() {
    if subject_is_oracle() {
        return;
    }
    let mut servers = released_replication_group();
    let line = format!("group {}", addresses(&servers));
    for server in &mut servers {
        configure(server, &line);
        server.restart();
    }
    has_the_data_and_takes_writes(&servers);
}

#[test]
fn released_types_and_indexes_are_loaded() {
    if subject_is_oracle() {
        return;
    }
    for appendonly in ["yes", "no"] {
        let mut server = start(subject().set("appendonly", appendonly), "1fabe974/single");
        for _ in 0..2 {
            assert_eq!(server.ok("DEBUG DIGEST").text(), THIRD_DIGEST);
            let hits = server.ok("FT.SEARCH shelf cooking NOCONTENT");
            assert_eq!(hits.items()[0].int(), Some(50));
            rewrite(&mut server);
        }
    }
}

#[test]
fn released_data_is_loaded_without_options() {
    if subject_is_oracle() {
        return;
    }
    for (folder, digest) in [
        ("ea066ce/d", MIXED.1),
        ("ea066ce/b", COMMANDS.1),
        ("5ca9813f/single", SECOND_DIGEST),
        ("1fabe974/single", THIRD_DIGEST),
    ] {
        let launch = subject().unset("save").unset("appendonly");
        let server = start(launch, folder);
        assert_eq!(server.ok("DEBUG DIGEST").text(), digest, "{folder}");
    }
}

/// The members' addresses are a part of their data, so these servers need the ports that they had.
#[test]
fn a_released_group_goes_on() {
    if subject_is_oracle() {
        return;
    }
    let members = RELEASED_GROUP_PORTS.map(|port| {
        let group = "127.0.0.1:13310 127.0.0.1:13311 127.0.0.1:13312";
        let launch = subject().unset("appendonly").set("group", group);
        start(launch.on_port(port), &format!("1fabe974/group/{port}"))
    });
    for member in &members {
        until(SOON * 3, "it has the data", || {
            member.run("DEBUG DIGEST").text() == GROUP_DIGEST
        });
    }
    until(SOON * 3, "a write is accepted", || {
        members[0].run("SET new 1").is_ok()
    });
}

#[test]
fn a_released_cluster_of_groups_goes_on() {
    if subject_is_oracle() {
        return;
    }
    let folders = (13320..13326).map(|port| (port, format!("1fabe974/shards/{port}")));
    let launch = || subject().unset("appendonly").set("group-shards", "yes");
    let cluster = start_nodes(&Vec::from_iter(folders), launch);
    for (node, keys) in cluster.nodes.iter().zip([100, 101, 99, 100, 101, 99]) {
        until(SOON * 3, "the node serves its keys", || {
            node.run("CLUSTER INFO").text().contains("cluster_state:ok")
                && node.run("DBSIZE").int() == Some(keys)
        });
    }
}

/// What `reprise replay` prints for the recording in a folder, with these options. It must succeed.
#[track_caller]
fn play(folder: &str, options: &[&str]) -> String {
    let dir = tempfile::tempdir().unwrap();
    unpack(folder, dir.path());
    let (is_whole, output) = replay(dir.path(), &[&["recording"], options].concat(), "");
    assert!(is_whole, "{folder}: {output}");
    output
}

#[test]
fn a_released_recording_of_inputs_gives_its_changes_and_data() {
    if subject_is_oracle() {
        return;
    }
    let summary = play("5ca9813f/single", &[]);
    assert!(summary.contains(", 20281 changes\n"), "{summary}");
    assert!(summary.contains(SECOND_DIGEST), "{summary}");
    let history = play("5ca9813f/single", &["--key", "after"]);
    let last = "1-20281  2027-01-04T13:38:52.531687Z  127.0.0.1:60660 id=6 user=default, by SET\n    SET after 1\n";
    assert!(history.contains(last), "{history}");
    let words = ["--before", "1-20281", "--", "MGET", "item", "after"];
    let before = play("5ca9813f/single", &words);
    assert!(before.ends_with("1) \"hi\"\n2) (nil)\n"), "{before}");
}

#[test]
fn a_released_recording_of_changes_gives_its_changes_and_data() {
    if subject_is_oracle() {
        return;
    }
    let summary = play("5ca9813f/changes", &[]);
    let digest = "0f4bf3780250b9700336b64c80d49e52b187d5d3";
    assert!(summary.contains(digest), "{summary}");
    let history = play("5ca9813f/changes", &["--key", "price"]);
    assert_eq!(history.matches("by SET").count(), 2, "{history}");
    assert!(
        history.ends_with("was \"1\"\n      now \"2\"\n"),
        "{history}"
    );
}

#[test]
fn a_released_recording_with_an_index_gives_its_changes_and_data() {
    if subject_is_oracle() {
        return;
    }
    let summary = play("1fabe974/single", &[]);
    assert!(summary.contains(THIRD_DIGEST), "{summary}");
    let history = play("1fabe974/single", &["--key", "price"]);
    assert_eq!(history.matches("by SET").count(), 2, "{history}");
}

/// The numbers are those that `5ca9813f` itself prints.
#[test]
fn released_recordings_of_busy_servers_give_their_data() {
    if subject_is_oracle() {
        return;
    }
    for (folder, changes, digest) in [
        ("aof", 4664, "7fe29e724c71231740e94f7454be62ca2663be05"),
        ("evict", 12806, "46abf060f958dffc08dd9ca7448432c281257e4e"),
        ("replica", 3346, "bdc55a558c7b52be349d29a2640cfc5589d362f2"),
    ] {
        let summary = play(&format!("5ca9813f-inputs/{folder}"), &[]);
        let end = format!(", {changes} changes\n    digest {digest}\n");
        assert!(summary.ends_with(&end), "{folder}: {summary}");
    }
}
