//! CLUSTER commands and the checks before commands, against recorded replies of Redis; when replies wait for the disk.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use crate::cluster::{SLOTS, slot_of};
use crate::config::{AppendFsync, Config, SlotStatsEnabled};
use crate::face::{
    Address, DiskError, DiskErrorKind, DiskReply, DiskRequest, Effect, Input, Listener, Now, OpId,
    OpenMode,
};
use crate::resp::write_command;
use crate::testing::{NOW, conn, join, shown};
use crate::value::slot::hash_tag;
use crate::{Engine, resp};

/// How the disk behaves.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Disk {
    /// Every request succeeds, but nothing is stored.
    Works,
    /// No request is answered but appends, which the runtime makes itself.
    Hangs,
    /// Writes fail.
    Full,
    /// Writes of nodes.conf fail. (A reply that waits for the append-only file would not show that it waits for this one.)
    FullForNodesConf,
}

/// An engine with one client and a simulated disk.
struct Server {
    engine: Engine,
    now: Now,
    disk: Disk,
    asked: Vec<(OpId, DiskRequest)>,
    /// The content of nodes.conf at the start.
    conf: &'static str,
    /// Everything that was written to files.
    written: String,
}

impl Server {
    fn new(config: Config) -> Server {
        let mut server = Server::with_conf(config, "");
        server.settle();
        server
    }

    /// The engine has not accessed its disk yet.
    fn with_conf(config: Config, conf: &'static str) -> Server {
        let mut engine = Engine::new(config, [7; 32], NOW);
        let ip = || Address::Ip(([127, 0, 0, 1], 6379).into());
        let (conn, listener) = (conn(), Listener::Tcp);
        let (peer, local) = (ip(), ip());
        let client = Input::Accepted {
            conn,
            listener,
            peer,
            local,
        };
        engine.handle(NOW, client);
        Server {
            engine,
            now: NOW,
            disk: Disk::Works,
            asked: Vec::new(),
            conf,
            written: String::new(),
        }
    }

    fn cluster() -> Server {
        Server::new(Config {
            cluster_enabled: true,
            port: 21790,
            ..Config::default()
        })
    }

    /// Processes the engine's effects, and answers its disk requests.
    fn settle(&mut self) {
        loop {
            while let Some(effect) = self.engine.poll_effect() {
                if let Effect::Disk { op, request } = effect {
                    self.asked.push((op, request));
                }
            }
            let is_answered =
                |request: &DiskRequest| self.disk != Disk::Hangs || request.is_append();
            let Some(at) = self.asked.iter().position(|asked| is_answered(&asked.1)) else {
                return;
            };
            let (op, request) = self.asked.remove(at);
            let result = self.answer(&request);
            self.engine.handle(self.now, Input::Disk { op, result });
        }
    }

    fn answer(&mut self, request: &DiskRequest) -> Result<DiskReply, DiskError> {
        let error = |kind, message: &str| DiskError {
            kind,
            written: 0,
            message: message.into(),
        };
        let is_nodes_conf = |piece: &[u8]| String::from_utf8_lossy(piece).contains("currentEpoch");
        match request {
            DiskRequest::Open { path, mode, .. }
                if path == "nodes.conf" && *mode == OpenMode::Read && !self.conf.is_empty() =>
            {
                Ok(DiskReply::Opened {
                    len: self.conf.len() as u64,
                })
            }
            DiskRequest::Open {
                mode: OpenMode::Read,
                ..
            } => Err(error(DiskErrorKind::NotFound, "No such file or directory")),
            DiskRequest::Write { data, .. }
                if self.disk == Disk::Full
                    || self.disk == Disk::FullForNodesConf
                        && data.iter().any(|piece| is_nodes_conf(piece)) =>
            {
                Err(error(DiskErrorKind::NoSpace, "No space left on device"))
            }
            DiskRequest::Open { .. } => Ok(DiskReply::Opened { len: 0 }),
            DiskRequest::List { .. } => Ok(DiskReply::Names(Vec::new())),
            DiskRequest::Read { .. } => Ok(DiskReply::Data(self.conf.into())),
            DiskRequest::Write { data, .. } => {
                for piece in data {
                    self.written += &String::from_utf8_lossy(piece);
                }
                Ok(DiskReply::Done)
            }
            _ => Ok(DiskReply::Done),
        }
    }

    /// Lets time pass.
    fn advance(&mut self, ms: u64) {
        for _ in 0..ms.div_ceil(100) {
            self.now.mono_us += 100_000;
            self.now.unix_us += 100_000;
            self.engine.handle(self.now, Input::Tick);
            self.settle();
        }
    }

    /// Sends several commands at once; returns the replies.
    fn pipeline(&mut self, commands: &[&str]) -> String {
        let mut bytes = Vec::new();
        for command in commands {
            let words = resp::split_words(command.as_bytes()).unwrap();
            let words: Vec<&[u8]> = words.iter().map(Vec::as_slice).collect();
            write_command(&mut bytes, &words);
        }
        let reads = [(conn(), &bytes[..])];
        let mut turn = self.engine.receive(&reads);
        while turn.step(self.now) {}
        drop(turn);
        self.settle();
        self.replies()
    }

    /// Returns the pending replies.
    fn replies(&mut self) -> String {
        while self.engine.poll_output().is_some() {}
        let reply: Vec<u8> = self.engine.output(conn()).flatten().copied().collect();
        self.engine.sent(conn(), reply.len());
        shown(&reply)
    }

    fn run(&mut self, command: &str) -> String {
        self.pipeline(&[command])
    }

    fn ask(&mut self, what: &str) -> Vec<String> {
        what.lines().map(|line| self.run(line.trim())).collect()
    }
}

/// Replaces node names, which are 40 hexadecimal digits, by NAME.
fn without_names(text: &str) -> String {
    let mut out = String::new();
    for part in text
        .as_bytes()
        .chunk_by(|a, b| a.is_ascii_alphanumeric() == b.is_ascii_alphanumeric())
    {
        let part = core::str::from_utf8(part).unwrap();
        out += if part.len() == 40 { "NAME" } else { part };
    }
    out
}

#[test]
fn replies_match_redis() {
    let mut server = Server::cluster();
    let mut recorded = include_str!("../golden/cluster.txt").lines().peekable();
    while let Some(line) = recorded.next() {
        let (kind, rest) = line.split_once(' ').unwrap_or((line, ""));
        match (kind, rest.split_once(' ')) {
            (">", _) => {
                let expected = recorded.next_if(|l| l.starts_with('<')).unwrap_or_default();
                // Journalled commands are tested elsewhere.
                while recorded.next_if(|l| l.starts_with('!')).is_some() {}
                let reply = format!("< {}", without_names(&server.run(rest)));
                assert_eq!(reply.trim(), expected.trim(), "{rest}");
            }
            ("@", Some(("advance", ms))) => server.advance(ms.parse().unwrap()),
            ("@", Some(("protocol", n))) => {
                server
                    .engine
                    .parts
                    .sessions
                    .clients
                    .get_mut(conn())
                    .unwrap()
                    .out
                    .resp3 = n == "3";
            }
            _ => assert!(line.starts_with('#') || line.is_empty(), "{line}"),
        }
    }
    let cluster = server.engine.parts.cluster.as_ref().unwrap();
    cluster.invariants();
}

/// Recorded from Valkey 9 without `cluster-slot-stats-enabled`, where only keys are counted.
#[test]
fn slot_stats_match_valkey() {
    let mut server = Server::new(Config {
        cluster_enabled: true,
        cluster_require_full_coverage: false,
        port: 21790,
        ..Config::default()
    });
    server.run("CLUSTER ADDSLOTSRANGE 860 870 5061 5061 12182 12182");
    server.advance(9000);
    for key in ["foo", "bar", "hello", "{hello}2"] {
        assert_eq!(server.run(&format!("SET {key} v")), "+OK");
    }
    let stats = |slots: &[(u16, usize)]| {
        let mut text = format!("*{}", slots.len());
        for (slot, keys) in slots {
            text += &format!(" *2 :{slot} *2 $9 key-count :{keys}");
        }
        text
    };
    let arity = "-ERR wrong number of arguments for \\'cluster|slot-stats\\' command";
    let wrong = "-ERR unknown subcommand or wrong number of arguments for \\'SLOT-STATS\\'. Try CLUSTER HELP.";
    let range = "-ERR Invalid or out of range slot";
    let limit = "-ERR Limit has to lie in between 1 and 16384 (maximum number of slots).";
    let metric = "-ERR Unrecognized sort metric for ORDERBY.";
    let twice = "-ERR Multiple filters of the same type are disallowed.";
    let syntax = "-ERR syntax error";
    for (words, reply) in [
        (
            "SLOTSRANGE 865 867",
            &*stats(&[(865, 0), (866, 2), (867, 0)]),
        ),
        ("SLOTSRANGE 5000 6000", &stats(&[(5061, 1)])),
        ("slotsrange 102 102", "*0"),
        ("SLOTSRANGE 5", wrong),
        ("SLOTSRANGE 3 5 6", wrong),
        ("SLOTSRANGE", arity),
        ("FOO bar", wrong),
        ("FOO", arity),
        (
            "SLOTSRANGE 5 3",
            "-ERR Start slot number 5 is greater than end slot number 3",
        ),
        ("SLOTSRANGE 5 x", range),
        ("SLOTSRANGE 5 16384", range),
        ("SLOTSRANGE -1 3", range),
        (
            "ORDERBY key-count LIMIT 3",
            &stats(&[(866, 2), (5061, 1), (12182, 1)]),
        ),
        (
            "ORDERBY Key-Count asc limit 2",
            &stats(&[(860, 0), (861, 0)]),
        ),
        ("ORDERBY key-count desc limit 1", &stats(&[(866, 2)])),
        ("ORDERBY", arity),
        ("ORDERBY cpu-usec", metric),
        ("ORDERBY foo LIMIT x", metric),
        ("ORDERBY key-count LIMIT", syntax),
        ("ORDERBY key-count foo", syntax),
        ("ORDERBY key-count LIMIT 0", limit),
        ("ORDERBY key-count LIMIT 16385", limit),
        ("ORDERBY key-count LIMIT x", limit),
        ("ORDERBY key-count ASC DESC", twice),
        ("ORDERBY key-count LIMIT 1 LIMIT 2", twice),
    ] {
        let told = server.run(&format!("CLUSTER SLOT-STATS {words}"));
        assert_eq!(told, reply, "{words}");
    }
    let all = server.run("CLUSTER SLOT-STATS ORDERBY key-count");
    assert!(all.starts_with("*13 "), "{all}");
    let name = server.run("CLUSTER MYSHARDID");
    assert_eq!(
        (name.len(), name == server.run("CLUSTER MYID")),
        (44, false)
    );
    assert_eq!(name, server.run("CLUSTER MYSHARDID"));
}

/// A server with all slots and this many databases, and `cluster-slot-stats-enabled`.
fn with_databases(cluster_databases: u32) -> Server {
    let mut server = Server::new(Config {
        cluster_enabled: true,
        cluster_databases,
        cluster_require_full_coverage: false,
        cluster_slot_stats_enabled: SlotStatsEnabled {
            cpu: true,
            net: true,
            mem: true,
        },
        port: 21790,
        ..Config::default()
    });
    server.run("CLUSTER ADDSLOTSRANGE 0 16383");
    server.advance(9000);
    server
}

/// Recorded from Valkey 9.1.2 with `cluster-databases 4`. The slot of `k` is 7629.
#[test]
fn a_cluster_can_have_several_databases() {
    let mut server = with_databases(4);
    for (command, reply) in [
        ("MSET {k}1 a {k}2 b", "+OK"),
        ("COPY {k}1 {k}3 DB 2", ":1"),
        ("MOVE {k}1 1", ":1"),
        ("SWAPDB 0 1", "-ERR SWAPDB is not allowed in cluster mode"),
        ("SELECT 4", "-ERR DB index is out of range"),
        ("CLUSTER COUNTKEYSINSLOT 7629", ":1"),
        ("SELECT 1", "+OK"),
        ("SET {k}4 c", "+OK"),
        ("CLUSTER COUNTKEYSINSLOT 7629", ":2"),
        ("CLUSTER GETKEYSINSLOT 7629 1", "*1 $4 {k}1"),
        (
            "CLUSTERSCAN 0-{k}-0 SLOT 7629 MATCH *4",
            "*2 $1 0 *1 $4 {k}4",
        ),
        (
            "CLUSTER FLUSHSLOTS",
            "-ERR DB must be empty to perform CLUSTER FLUSHSLOTS.",
        ),
        (
            "CLUSTER FLUSHSLOT 16384",
            "-ERR Invalid or out of range slot",
        ),
        ("CLUSTER FLUSHSLOT 7629 NOW", "-ERR syntax error"),
        ("CLUSTER FLUSHSLOT 7629 SYNC", "+OK"),
        ("INFO keyspace", "$12 # Keyspace"),
    ] {
        assert_eq!(server.run(command), reply, "{command}");
    }
    let mut one = with_databases(1);
    for command in ["SELECT", "MOVE k"] {
        let name = command.split(' ').next().unwrap();
        let reply = format!("-ERR {name} is not allowed in cluster mode");
        assert_eq!(one.run(&format!("{command} 1")), reply);
    }
}

/// Recorded from Valkey 9.1.2. The slot of `06S` is 0, that of `Qi` 1.
#[test]
fn clusterscan_walks_from_slot_to_slot() {
    let mut server = with_databases(1);
    server.run("MSET {06S}1 a {06S}2 b {06S}3 c");
    server.run("SET {Qi}4 d");
    for (words, reply) in [
        ("0", "*2 $9 0-{06S}-0 *0"),
        ("0 SLOT 1", "*2 $8 0-{Qi}-0 *0"),
        ("0-{06S}-0 COUNT 100 MATCH *4", "*2 $1 0 *1 $5 {Qi}4"),
        ("0-{Qi}-0 SLOT 1", "*2 $1 0 *1 $5 {Qi}4"),
        ("0-{Qi}-0 TYPE list", "*2 $1 0 *0"),
        (
            "0-{Qi}-0 SLOT 0",
            "-ERR Cursor slot mismatch with SLOT argument",
        ),
        (
            "0 SLOT 1 SLOT 1",
            "-ERR SLOT option can only be specified once",
        ),
        ("0 SLOT 16384", "-ERR Invalid or out of range slot"),
        ("0 COUNT", "-ERR syntax error"),
        ("1", "-ERR Invalid cursor"),
        ("0-{06S}-x", "-ERR Invalid cursor"),
    ] {
        assert_eq!(
            server.run(&format!("CLUSTERSCAN {words}")),
            reply,
            "{words}"
        );
    }
    // In small steps, every key comes once, and a cursor of another server begins its slot anew.
    let (mut cursor, mut keys) = (String::from("0"), Vec::new());
    loop {
        let reply = server.run(&format!("CLUSTERSCAN {cursor} COUNT 1"));
        let words: Vec<&str> = reply.split(' ').collect();
        keys.extend(
            words[4..]
                .iter()
                .skip(1)
                .step_by(2)
                .map(|key| String::from(*key)),
        );
        cursor = words[2].into();
        if cursor == "0" {
            break;
        }
    }
    keys.sort();
    assert_eq!(keys, ["{06S}1", "{06S}2", "{06S}3", "{Qi}4"]);
    let anew = server.run("CLUSTERSCAN abc-{06S}-99999 SLOT 0 COUNT 100");
    assert!(anew.starts_with("*2 $1 0 *3 "), "{anew}");
    // The part of a slot that another node serves is left to that.
    server.run("CLUSTER DELSLOTS 1");
    assert!(
        server
            .run("CLUSTERSCAN 0-{06S}-0 COUNT 100")
            .starts_with("*2 $8 0-{Qi}-0 *3 ")
    );
}

#[test]
fn every_slot_has_a_hash_tag() {
    for slot in 0..SLOTS {
        let tag = hash_tag(slot);
        assert!(
            (1..=3).contains(&tag.len()) && slot_of(tag.as_bytes()) == slot,
            "{slot}: {tag}"
        );
    }
    // As Valkey 9.1.2 has them.
    assert_eq!([2, 80, 16383].map(hash_tag), ["5L5", "avs", "6ZJ"]);
}

#[test]
fn what_a_slot_uses_is_counted() {
    let mut server = with_databases(2);
    server.run("SET k v");
    server.run("MULTI");
    server.run("GET k");
    server.run("EXEC");
    server.run("SELECT 1");
    server.run("SET k v");
    let told = server.run("CLUSTER SLOT-STATS ORDERBY network-bytes-in LIMIT 1");
    let figures = "$9 key-count :2 $12 memory-bytes :";
    assert!(
        told.starts_with(&format!("*1 *2 :7629 *10 {figures}")),
        "{told}"
    );
    // Two SETs of 27 bytes and a GET of 20; two times +OK and a value of 7 bytes.
    assert!(
        told.ends_with("$16 network-bytes-in :74 $17 network-bytes-out :17"),
        "{told}"
    );
    server.run("CONFIG RESETSTAT");
    server.run("CONFIG SET cluster-slot-stats-enabled net");
    let told = server.run("CLUSTER SLOT-STATS SLOTSRANGE 7629 7629");
    assert_eq!(
        told,
        "*1 *2 :7629 *6 $9 key-count :2 $16 network-bytes-in :0 $17 network-bytes-out :0"
    );
}

#[test]
fn help_names_every_subcommand_for_users() {
    let mut server = Server::cluster();
    let help = server.run("CLUSTER HELP") + " ";
    let list = server.run("COMMAND LIST FILTERBY PATTERN cluster|*");
    let mut missing: Vec<&str> = (list.split(' '))
        .filter_map(|word| word.strip_prefix("cluster|"))
        .filter(|name| !help.contains(&format!("+{} ", name.to_uppercase())))
        .collect();
    missing.sort_unstable();
    // An old name, and what nodes send each other.
    assert_eq!(missing, ["peer", "slaves", "syncslots", "transfer"]);
}

#[test]
fn cluster_commands_fail_without_cluster_mode() {
    let mut server = Server::new(Config::default());
    for command in ["CLUSTER INFO", "CLUSTER HELP", "CLUSTER RESET", "ASKING"] {
        let reply = server.run(command);
        assert_eq!(reply, "-ERR This instance has cluster support disabled");
    }
}

/// As Valkey 9.1 answers.
#[test]
fn readonly_lets_a_client_read_that_a_single_replica_would_redirect() {
    let mut server = Server::new(Config::default());
    let redirect = "-REDIRECT 10.0.0.9:7000";
    for (command, reply) in [
        ("READONLY", "+OK"),
        ("READWRITE", "+OK"),
        ("CLIENT CAPA redirect", "+OK"),
        ("REPLICAOF 10.0.0.9 7000", "+OK"),
        ("EXISTS k", redirect),
        ("READONLY", "+OK"),
        ("EXISTS k", ":0"),
        ("SET k 1", redirect),
        ("READWRITE", "+OK"),
        ("EXISTS k", redirect),
    ] {
        assert_eq!(server.run(command), reply, "{command}");
    }
}

/// The nodes.conf of a replica whose primary does not answer.
const REPLICA: &str = "\
    1111111111111111111111111111111111111111 127.0.0.1:1@10001 master - 0 0 1 connected 0-16383\n\
    2222222222222222222222222222222222222222 127.0.0.1:21790@31790 myself,slave \
    1111111111111111111111111111111111111111 0 0 1 connected\n\
    vars currentEpoch 1 lastVoteEpoch 0\n";

fn replica() -> Server {
    let config = Config {
        cluster_enabled: true,
        port: 21790,
        appendonly: true,
        ..Config::default()
    };
    Server::with_conf(config, REPLICA)
}

#[test]
fn nodes_conf_is_not_written_before_it_was_read() {
    let mut server = replica();
    server.disk = Disk::Hangs;
    server.advance(1000);
    assert_eq!(server.asked.len(), 1, "{:?}", server.asked);
    server.disk = Disk::Works;
    server.advance(1000);
    let name = "$40 2222222222222222222222222222222222222222";
    assert_eq!(server.run("CLUSTER MYID"), name);
    assert_eq!(server.run("GET a"), "-MOVED 15495 127.0.0.1:1");
}

#[test]
fn resetting_a_replica_deletes_its_data_durably() {
    let mut server = replica();
    server.advance(1000);
    assert!(!server.written.contains("FLUSHALL"));
    assert_eq!(server.run("CLUSTER RESET"), "+OK");
    server.advance(1000);
    assert!(server.written.contains("FLUSHALL"), "{}", server.written);
    assert!(server.run("ROLE").starts_with("*3 $6 master"));
}

#[test]
fn commands_reply_when_nodes_conf_is_durable() {
    let mut server = Server::cluster();
    server.disk = Disk::Hangs;
    assert_eq!(server.pipeline(&["CLUSTER BUMPEPOCH", "ECHO x"]), "");
    assert_eq!(server.run("CLUSTER SAVECONFIG"), "");
    server.disk = Disk::Works;
    server.settle();
    // Commands that arrived meanwhile are executed in the next turn.
    assert_eq!(server.replies(), "+BUMPED 1");
    assert_eq!(server.pipeline(&[]), "$1 x +OK");
}

/// Resharding sends thousands of these commands, one after another.
#[test]
fn setslot_replies_at_once_unless_the_epoch_changes() {
    let mut server = Server::cluster();
    server.disk = Disk::Hangs;
    let orders = ["CLUSTER ADDSLOTS 1 2", "CLUSTER DELSLOTS 1"];
    assert_eq!(server.ask(&orders.join("\n")), ["+OK", "+OK"]);
    assert_eq!(server.run("CLUSTER BUMPEPOCH"), "");
    server.disk = Disk::Works;
    server.settle();
    assert_eq!(server.replies(), "+BUMPED 1");
    server.disk = Disk::Hangs;
    assert_eq!(server.run("CLUSTER SETSLOT 2 STABLE"), "+OK");
}

#[test]
fn transactions_do_not_wait_for_the_disk() {
    let mut server = Server::cluster();
    server.disk = Disk::Hangs;
    let commands = [
        "MULTI",
        "CLUSTER ADDSLOTS 1",
        "CLUSTER SAVECONFIG",
        "EXEC",
        "ECHO x",
    ];
    let reply = server.pipeline(&commands);
    assert_eq!(reply, "+OK +QUEUED +QUEUED *2 +OK +OK $1 x");
}

#[test]
fn failed_saves_of_nodes_conf_are_retried_and_reported() {
    let mut server = Server::cluster();
    server.disk = Disk::Full;
    assert_eq!(server.run("CLUSTER BUMPEPOCH"), "+BUMPED 1");
    // The save is repeated after a second.
    assert_eq!(server.run("CLUSTER SAVECONFIG"), "");
    server.advance(1100);
    assert_eq!(
        server.replies(),
        "-ERR error saving the cluster node config: No space left on device"
    );
    server.disk = Disk::Works;
    assert_eq!(server.run("CLUSTER FLUSHSLOTS"), "");
    server.advance(1100);
    assert_eq!(server.replies(), "+OK");
    assert_eq!(server.run("CLUSTER SAVECONFIG"), "+OK");
}

#[test]
fn asking_applies_to_one_command() {
    let mut server = Server::cluster();
    let asking = |server: &Server| {
        let session = server.engine.parts.sessions.clients.get(conn()).unwrap();
        session.is(crate::client::alert::ASKING)
    };
    for (command, holds) in [
        ("ASKING", true),
        ("ASKING", true),
        ("GET a", false),
        ("ASKING", true),
        ("NOSUCH", false),
        ("ASKING", true),
        ("MULTI", true),
        ("ECHO x", true),
        ("EXEC", false),
    ] {
        server.run(command);
        assert_eq!(asking(&server), holds, "after {command}");
    }
}

/// The nodes.conf of a primary that has all slots and knows a second primary.
const NEIGHBOURS: &str = "\
    1111111111111111111111111111111111111111 127.0.0.1:1@10001 master - 0 0 1 connected\n\
    2222222222222222222222222222222222222222 127.0.0.1:21790@31790 myself,master - 0 0 2 connected 0-16383\n\
    vars currentEpoch 2 lastVoteEpoch 0\n";

/// With `appendfsync always`, a crash must not restore the ownership of a slot whose keys have moved away. Nor may it open a
/// slot again whose move was cancelled: source and target would send clients to each other.
#[test]
fn an_owner_opens_and_closes_a_slot_durably_with_appendfsync_always() {
    let open = "CLUSTER SETSLOT 7 MIGRATING 1111111111111111111111111111111111111111";
    let keep = "CLUSTER SETSLOT 7 NODE 2222222222222222222222222222222222222222";
    let failed = "-ERR error saving the cluster node config: No space left on device";
    for order in [open, "CLUSTER SETSLOT 7 STABLE", keep] {
        for (policy, disk, reply) in [
            (AppendFsync::EverySec, Disk::Hangs, "+OK"),
            (AppendFsync::Always, Disk::Works, "+OK"),
            (AppendFsync::Always, Disk::FullForNodesConf, failed),
        ] {
            let config = Config {
                cluster_enabled: true,
                port: 21790,
                appendonly: true,
                appendfsync: policy,
                ..Config::default()
            };
            let mut server = Server::with_conf(config, NEIGHBOURS);
            server.advance(1000);
            if order != open {
                assert_eq!(server.run(open), "+OK");
                server.advance(1000);
            }
            server.disk = disk;
            assert_eq!(server.run(order), reply, "{order}");
        }
    }
}

/// After OK a tool would move keys, or tell other nodes, and a crash would undo the order.
#[test]
fn setslot_reports_a_failed_save_that_it_has_waited_for() {
    let config = Config {
        cluster_enabled: true,
        port: 21790,
        ..Config::default()
    };
    let mut server = Server::with_conf(config, NEIGHBOURS);
    server.advance(1000);
    let importing = "CLUSTER SETSLOT 7 IMPORTING 1111111111111111111111111111111111111111";
    assert_eq!(server.run("CLUSTER DELSLOTS 7"), "+OK");
    assert_eq!(server.run(importing), "+OK");
    server.advance(1000);
    server.disk = Disk::Full;
    let order = "CLUSTER SETSLOT 7 NODE 2222222222222222222222222222222222222222";
    let failed = "-ERR error saving the cluster node config: No space left on device";
    assert_eq!(server.run(order), failed);
    server.disk = Disk::Works;
    assert_eq!(server.run(order), "");
    server.advance(1100);
    assert_eq!(server.replies(), "+OK");
}

/// The mark would be in no journal, and the data that the node fetches later would close the slot again.
#[test]
fn a_member_that_has_only_just_been_elected_opens_no_slot() {
    let config = Config {
        cluster_enabled: true,
        port: 21790,
        min_replicas_to_ack: 1,
        ..Config::default()
    };
    let mut server = Server::with_conf(config, REPLICA);
    server.advance(1000);
    // Replication hears of the promotion when that is durable.
    server.disk = Disk::Hangs;
    // (In a transaction the order does not wait for the other nodes.)
    let replies = ["MULTI", "CLUSTER FAILOVER TAKEOVER", "EXEC"].map(|line| server.run(line));
    assert_eq!(replies, ["+OK", "+QUEUED", "*1 +OK"]);
    let order = "CLUSTER SETSLOT 7 MIGRATING 1111111111111111111111111111111111111111";
    let refused = "-NOREPLICAS Not enough good replicas to write.";
    assert_eq!(server.run(order), refused);
}

/// redis-cli's rebalance sends SETSLOT also to a node that it has emptied before.
#[test]
fn emptied_primary_accepts_setslot() {
    const LAST: &str = "\
        1111111111111111111111111111111111111111 127.0.0.1:1@10001 master - 0 0 1 connected 1-16383\n\
        2222222222222222222222222222222222222222 127.0.0.1:21790@31790 myself,master - 0 0 2 connected 0\n\
        vars currentEpoch 2 lastVoteEpoch 0\n";
    let config = Config {
        cluster_enabled: true,
        port: 21790,
        ..Config::default()
    };
    let mut server = Server::with_conf(config, LAST);
    server.advance(1000);
    let owner = "NODE 1111111111111111111111111111111111111111";
    for slot in 0..2 {
        let order = format!("CLUSTER SETSLOT {slot} {owner}");
        assert_eq!(server.run(&order), "+OK");
        assert!(server.run("ROLE").starts_with("*5 $5 slave"));
    }
    let refusal = "-ERR Please use SETSLOT only with masters.";
    assert_eq!(server.run("CLUSTER SETSLOT 1 STABLE"), refusal);
    (0..61).for_each(|_| server.advance(1000));
    assert_eq!(server.run(&format!("CLUSTER SETSLOT 1 {owner}")), refusal);
}

#[test]
fn blocked_clients_are_redirected_once_the_slot_has_moved() {
    let config = Config {
        cluster_enabled: true,
        port: 21790,
        ..Config::default()
    };
    let mut server = Server::with_conf(config, NEIGHBOURS);
    (0..5).for_each(|_| server.advance(1000));
    assert_eq!(server.run("BLPOP a 0"), "");
    let other = join(&mut server.engine, 1);
    let goes =
        |to: &str| format!("CLUSTER SETSLOT 15495 {to} 1111111111111111111111111111111111111111");
    let tell = |server: &mut Server, command: &str| {
        let words = resp::split_words(command.as_bytes()).unwrap();
        let words: Vec<&[u8]> = words.iter().map(Vec::as_slice).collect();
        let mut request = Vec::new();
        write_command(&mut request, &words);
        let reads = [(other, &request[..])];
        let mut turn = server.engine.receive(&reads);
        while turn.step(server.now) {}
        drop(turn);
        server.advance(1000);
        let reply: Vec<u8> = server.engine.output(other).flatten().copied().collect();
        server.engine.sent(other, reply.len());
        shown(&reply)
    };
    assert_eq!(tell(&mut server, &goes("MIGRATING")), "+OK");
    let asked = tell(&mut server, "BLPOP a 0");
    assert_eq!(asked, "-ASK 15495 127.0.0.1:1");
    assert_eq!(server.replies(), "");
    assert_eq!(tell(&mut server, &goes("NODE")), "+OK");
    // (The new owner of the slot is not running.)
    let sent_away = server.replies();
    assert!(
        [
            "-MOVED 15495 127.0.0.1:1",
            "-CLUSTERDOWN The cluster is down"
        ]
        .contains(&&*sent_away),
        "{sent_away}"
    );
}

/// Redis waits two seconds after its start, during which another node could claim its slots; a node that never had any
/// need not wait.
#[test]
fn node_serves_its_first_slots_at_once() {
    let mut server = Server::cluster();
    assert_eq!(server.run("CLUSTER ADDSLOTSRANGE 0 16383"), "+OK");
    let state = |server: &mut Server| {
        let info = server.run("CLUSTER INFO");
        info.contains("cluster_state:ok")
    };
    assert!(state(&mut server));
}

#[test]
fn redirections_count_as_errors() {
    let mut server = Server::cluster();
    server.run("GET a");
    server.run("MGET a b");
    let errors = &server.engine.parts.stats.errors;
    assert_eq!(errors.get(&b"CLUSTERDOWN"[..]), Some(&2));
}

// The expected replies are those of Redis 7.0.15.

#[test]
fn stale_replica_refuses_data_commands() {
    const DOWN: &str =
        "-MASTERDOWN Link with MASTER is down and replica-serve-stale-data is set to \\'no\\'.";
    const READONLY: &str = "-READONLY You can\\'t write against a read only replica.";
    const ABORT: &str = "-EXECABORT Transaction discarded because of previous errors.";
    let mut server = Server::new(Config {
        replica_serve_stale_data: false,
        ..Config::default()
    });
    // Also for commands that arrive in the same read.
    assert_eq!(
        server.pipeline(&["REPLICAOF 127.0.0.1 1", "SET a 1"]),
        format!("+OK {READONLY}")
    );
    let replies =
        server.ask("GET a\nPING\nECHO a\nSET a 1\nMULTI\nGET a\nECHO a\nEXEC\nMULTI\nECHO a\nEXEC");
    let expected = [
        DOWN, DOWN, "$1 a", READONLY, "+OK", DOWN, "+QUEUED", ABORT, "+OK", "+QUEUED", "*1 $1 a",
    ];
    assert_eq!(replies, expected);
}

#[test]
fn writes_fail_with_too_few_replicas() {
    const FEW: &str = "-NOREPLICAS Not enough good replicas to write.";
    let mut server = Server::new(Config {
        min_replicas_to_write: 1,
        ..Config::default()
    });
    let replies = server.ask("SET a 1\nGET a\nMULTI\nSET a 1\nEXEC\nMULTI\nGET a\nEXEC");
    let abort = "-EXECABORT Transaction discarded because of previous errors.";
    let expected = [FEW, "$-1", "+OK", FEW, abort, "+OK", "+QUEUED", "*1 $-1"];
    assert_eq!(replies, expected);
}

#[test]
fn writes_and_pings_fail_after_a_failed_save() {
    const MISCONF: &str = "-MISCONF Redis is configured to save RDB snapshots, but it\\'s currently unable to \
                           persist to disk.";
    let mut server = Server::new(Config::default());
    assert_eq!(server.run("SET a 1"), "+OK");
    server.disk = Disk::Full;
    server.run("BGSAVE");
    server.advance(300);
    server.replies();
    for command in ["SET a 1", "PING", "PING x", "DEL a"] {
        let reply = server.run(command);
        assert!(reply.starts_with(MISCONF), "{command}: {reply}");
    }
    assert_eq!(server.run("GET a"), "$1 1");
    server.disk = Disk::Works;
    server.run("BGSAVE");
    server.advance(300);
    server.replies();
    assert_eq!(server.run("SET a 1"), "+OK");
}

/// The counts are those of Redis 8.8.0.
#[test]
fn commands_that_a_cluster_would_refuse_are_counted() {
    let mut server = Server::new(Config {
        cluster_compatibility_sample_ratio: 100,
        ..Config::default()
    });
    server.advance(100);
    for (command, count) in [
        ("GET a", 0),
        ("MGET a b", 1),
        ("MGET {a}1 {a}2", 0),
        ("SELECT 0", 0),
        ("SELECT 1", 1),
        ("SWAPDB 0 0", 1),
        ("MOVE a 2", 1),
        ("COPY a {a}b", 0),
        ("COPY a {a}b DB 1", 1),
        ("SORT a BY nosort GET #", 0),
        ("SORT a BY w_*", 1),
        ("SORT a BY w_{a}*", 0),
        ("EVAL \"return redis.call('mget', 'a', 'b')\" 0", 1),
    ] {
        let counted = |server: &mut Server| -> u64 {
            let stats = server.run("INFO stats");
            let (_, after) = stats.split_once("cluster_incompatible_ops:").unwrap();
            after.split(' ').next().unwrap().parse().unwrap()
        };
        let before = counted(&mut server);
        server.run(command);
        assert_eq!(counted(&mut server) - before, count, "{command}");
    }
    server.run("CONFIG SET cluster-compatibility-sample-ratio 0");
    assert!(
        !server
            .run("INFO stats")
            .contains("cluster_incompatible_ops")
    );
}
