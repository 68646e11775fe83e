//! `cluster-forward` between nodes that all run.

use alloc::string::{String, ToString};
use alloc::vec::Vec;
use alloc::{format, vec};

use crate::changes::Decoder;
use crate::changes::wire::Reader;
use crate::face::Listener;
use crate::features::group::tests::trio::Trio;

const LINES: &str =
    "cluster-forward yes\nslowlog-log-slower-than 0\nuser app on >pw ~* +@all -@admin";

/// The ID, the address, the name and the user of the author of each change.
fn authors(cluster: &mut Trio, n: usize) -> Vec<String> {
    let (mut log, mut authors) = (Vec::new(), Vec::new());
    cluster.node(n).engine.drain_changes(&mut log);
    let (mut decoder, mut log) = (Decoder::default(), Reader(&log));
    while let Some(change) = decoder.next(&mut log).unwrap() {
        let it = change.author.expect("a client has made it");
        let texts = [&it.address, &it.name, &it.user].map(|text| String::from_utf8_lossy(text));
        authors.push(format!(":{} {}", it.id, texts.join(" ")));
    }
    authors
}

fn address((_, number): (usize, u32)) -> String {
    format!("127.0.0.1:{}", 50_000 + number)
}

/// The clients of a node take turns on one connection to the owner.
#[test]
fn the_owner_of_a_key_knows_who_has_written_it() {
    let mut cluster = Trio::cluster([LINES; 3]);
    cluster.node(1).engine.log_changes(true);
    let monitor = cluster.client(1);
    assert_eq!(cluster.send(monitor, "MONITOR"), "+OK");
    let clients = [0, 0, 0, 1, 2].map(|n| cluster.client(n));
    assert_eq!(cluster.send(clients[2], "AUTH app pw"), "+OK");
    let mut ids = clients.map(|client| cluster.send(client, "CLIENT ID"));
    let mut expected = Vec::new();
    for (round, write) in [
        vec!["SET a 1"],
        vec!["MULTI", "SET a 2", "EXEC"],
        vec!["WATCH a", "MULTI", "SET a 3", "EXEC"],
        vec!["EVAL \"return redis.call('SET', 'a', 4)\" 1 a"],
        vec!["MSET a 5 06S 5"],
    ]
    .iter()
    .enumerate()
    {
        for (at, client) in clients.into_iter().enumerate() {
            let (name, user) = (
                format!("job-{at}-{round}"),
                if at == 2 { "app" } else { "default" },
            );
            cluster.send(client, &format!("CLIENT SETNAME {name}"));
            for line in write {
                assert!(cluster.send(client, line).contains('+'), "{line}");
            }
            expected.push(format!("{} {} {name} {user}", ids[at], address(client)));
            let shown = cluster.node(1).heard(monitor.1);
            assert!(
                shown.contains(&format!("[0 {}]", address(client))),
                "{shown}"
            );
            assert!(!shown.contains("AUTHOR"), "{shown}");
            if round == 0 {
                let slow = cluster.run(1, "SLOWLOG GET 1");
                assert!(
                    slow.contains(&address(client)) && slow.contains(&name),
                    "{slow}"
                );
            }
        }
    }
    assert_eq!(authors(&mut cluster, 1), expected);
    ids.sort();
    assert!(ids.array_windows().all(|[one, other]| one != other));
    let first = |n| {
        cluster
            .node(n)
            .engine
            .state
            .forwarding
            .relays
            .first_client_id()
    };
    for (n, first) in [0, 1, 2].map(first).into_iter().enumerate() {
        assert_eq!(
            cluster.node(n).run("CLIENT ID")[1..],
            (first + 1).to_string()
        );
    }
}

#[test]
fn only_a_user_with_all_rights_names_another_author() {
    let mut cluster = Trio::cluster(["user ops on >pw ~app:* +@all"; 3]);
    let order = "CLUSTER AUTHOR 7 RESP 10.0.0.1:1 name user ALONE";
    assert!(
        cluster
            .run(0, &format!("AUTH ops pw; {order}"))
            .starts_with("-NOPERM")
    );
    assert_eq!(cluster.run(0, order), "+OK");
    for wrong in ["0 RESP", "x RESP", "7 HTTP"] {
        let reply = cluster.run(0, &format!("CLUSTER AUTHOR {wrong} a b c ALONE"));
        assert_eq!(reply, "-ERR syntax error");
    }
}

#[test]
fn a_replica_forwards_the_definition_of_an_index() {
    let mut cluster = Trio::cluster([LINES; 3]);
    let create = "FT.CREATE index PREFIX 1 doc: SCHEMA text TEXT";
    for local in ["CLIENT FORWARD OFF", "MULTI"] {
        let reply = cluster.run(2, &format!("{local}; {create}"));
        assert!(reply.starts_with("-READONLY"), "{reply}");
    }
    assert_eq!(
        cluster.run(2, &format!("{create}; HSET doc:1 text word")),
        ":1"
    );
    cluster.all_say("FT.SEARCH index word NOCONTENT", "doc:1");
    assert_eq!(cluster.run(2, "FT.DROPINDEX index DD"), "+OK");
    cluster.all_say("EXISTS doc:1", ":0");
}

/// Clients that know clusters ask each primary for its keys, and plain ones ask one node for all.
#[test]
fn only_the_forward_port_answers_for_the_whole_cluster() {
    let mut cluster = Trio::cluster(["cluster-forward-port 8000"; 3]);
    let plain = (0, 5000);
    cluster.node(0).join_at(plain.1, Listener::Tcp, 8000);
    assert_eq!(cluster.send(plain, "MSET a 1 06S 2"), "+OK");
    assert_eq!(cluster.send(plain, "DBSIZE"), ":2");
    assert!(cluster.run(0, "GET a").starts_with("-MOVED"));
    assert_eq!(cluster.run(0, "SCAN 0"), "*2 $1 0 *1 $3 06S");
    assert_eq!(cluster.run(1, "SCAN 0"), "*2 $1 0 *1 $1 a");
}

#[test]
fn a_reply_above_the_output_limit_closes_its_client_and_is_not_fetched_again() {
    let lines = "cluster-forward yes\nclient-output-buffer-limit normal 1mb 0 0";
    let mut cluster = Trio::cluster([lines; 3]);
    assert_eq!(cluster.run(1, "SETRANGE a 2000000 x"), ":2000001");
    let client = cluster.client(0);
    assert_eq!(cluster.send(client, "GET a"), "");
    assert!(cluster.is_closed(client));
    let stats = cluster.run(1, "INFO commandstats");
    assert!(stats.contains("cmdstat_get:calls=1,"), "{stats}");
}

#[test]
fn a_client_that_touches_no_keys_does_not_on_other_nodes_either() {
    let mut cluster = Trio::cluster([LINES; 3]);
    assert_eq!(cluster.run(0, "SET a 1"), "+OK");
    cluster.advance(3000);
    let idle = "GET a; OBJECT IDLETIME a";
    assert_ne!(cluster.run(0, &format!("CLIENT NO-TOUCH ON; {idle}")), ":0");
    assert_eq!(cluster.run(0, idle), ":0");
}
