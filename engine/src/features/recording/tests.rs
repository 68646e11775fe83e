//! A replica's change log names the authors that its primary's does.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use reprise_test_disk::{Disk, Loss};

use crate::changes::Decoder;
use crate::changes::wire::Reader;
use crate::engine::tests::node::{Node, client, config};
use crate::face::ConnId;
use crate::features::replication::tests::replica::{
    acknowledge, payloads, replica_of, snapshot, synchronised,
};
use crate::resp::write_command;

/// The client of a primary that is its replica.
const REPLICA: u32 = 9;

fn recorded(settings: &str) -> Node {
    let mut node = Node::start(config(settings), Disk::default());
    node.engine.allow_author_tags();
    node.engine.log_changes(true);
    node
}

/// A replica of an empty primary, and its link.
fn replica(settings: &str) -> (Node, ConnId) {
    let mut node = recorded(settings);
    let link = synchronised(&mut node, 0, &payloads(&snapshot(&[]))[0]);
    node.engine.drain_changes(&mut Vec::new());
    (node, link)
}

fn primary(settings: &str) -> Node {
    let mut node = recorded(&format!("repl-diskless-sync-delay 0\n{settings}"));
    replica_of(&mut node, REPLICA);
    acknowledge(&mut node, REPLICA, "0");
    node
}

/// The changes since the last call, with all but their times, offsets and words.
fn signatures(node: &mut Node) -> Vec<String> {
    let mut bytes = Vec::new();
    node.engine.drain_changes(&mut bytes);
    node.engine.restart_changes();
    let (mut log, mut decoder, mut all) = (Reader(&bytes), Decoder::default(), Vec::new());
    while let Some(change) = decoder.next(&mut log).unwrap() {
        let author = change.author.map(|it| {
            let words = [&it.address, &it.name, &it.user].map(|word| word.escape_ascii());
            let [address, name, user] = words;
            format!("{:?} {address} {name}/{user} {}", it.protocol, it.id)
        });
        let causes = Vec::from_iter(change.effects.iter().map(|it| it.cause));
        let [command, scripts] = [change.command, change.scripts].map(<[u8]>::escape_ascii);
        let author = author.unwrap_or("server".into());
        all.push(format!("{author}: {command} {scripts} {causes:?}"));
    }
    all
}

fn count_author_tags(stream: &[u8]) -> usize {
    stream.windows(3).filter(|it| it == b"by=").count()
}

#[test]
fn a_replica_names_the_same_authors_however_the_stream_is_cut() {
    let mut primary = primary("user jobs on nopass ~* +@all");
    primary.join(1);
    let library = r##""#!lua name=l\nredis.register_function('f', function() redis.call('incr', 'm') redis.call('incr', 'n') end)""##;
    for (n, line) in [
        (0, "SET a 1"),
        (1, "SET b 1"),
        (1, "CLIENT SETNAME nightly"),
        (1, "EXPIRE b 1000"),
        (1, "AUTH jobs any"),
        (1, "SELECT 3"),
        (1, &format!("FUNCTION LOAD {library}")),
        (1, "FCALL f 0"),
        (0, "EVAL \"redis.call('set', 'c', 1)\" 0"),
        (0, "MULTI"),
        (0, "INCR a"),
        (0, "DEL c"),
        (0, "EXEC"),
        (0, "SELECT 3"),
        (0, "BLPOP queue 0"),
        (1, "RPUSH queue x"),
        (1, "SET brief 1 PX 5"),
        (1, "SET unread 1 PX 500"),
        (1, "DEBUG SET-ACTIVE-EXPIRE 0"),
    ] {
        assert!(!primary.send(n, line).starts_with('-'), "{line}");
    }
    primary.advance(100);
    primary.run("GET brief");
    primary.run("DEBUG SET-ACTIVE-EXPIRE 1");
    primary.advance(1000);
    primary.run("CONFIG SET maxmemory-policy allkeys-lru maxmemory 1");
    primary.advance(1000);

    let (expected, stream) = (signatures(&mut primary), primary.sent(client(REPLICA)));
    for part in [
        "nightly/jobs",
        "fcall f",
        "blpop",
        "get  [Expiry]",
        "server:   [Expiry]",
        "Eviction",
    ] {
        assert!(
            expected.iter().any(|it| it.contains(part)),
            "{part}: {expected:#?}"
        );
    }
    for len in [1, 50, stream.len()] {
        let (mut replica, link) = replica("");
        (stream.chunks(len)).for_each(|piece| replica.receive(link, piece));
        assert_eq!(signatures(&mut replica), expected);
    }
}

#[test]
fn a_pipeline_has_one_author_tag_and_a_server_without_replicas_none() {
    let mut primary = primary("");
    for _ in 0..2 {
        primary.receive(client(0), "INCR a\r\nGET a\r\n".repeat(10).as_bytes());
        assert_eq!(count_author_tags(&primary.sent(client(REPLICA))), 1);
    }
    let mut alone = recorded("appendonly yes");
    alone.run("SET a 1");
    let file = alone
        .disk
        .content(crate::features::replication::tests::propagation::INCREMENT)
        .unwrap();
    assert!(file.ends_with(b"$1\r\n1\r\n") && count_author_tags(file) == 0);
}

#[test]
fn a_long_name_does_not_make_each_write_long() {
    let (mut primary, name) = (primary(""), "n".repeat(10_000));
    primary.run(&format!("ACL SETUSER {name} on nopass ~* +@all"));
    primary.run(&format!("HELLO 2 AUTH {name} any SETNAME {name}"));
    primary.run("SET a 1");
    let len = primary.sent(client(REPLICA)).len();
    assert!((512..700).contains(&len), "{len}");
}

#[test]
fn an_author_tag_ends_with_the_primarys_log_and_with_the_link() {
    let (mut primary, (mut replica, link)) = (primary(""), replica(""));
    let is_told = |replica: &mut Node| -> Vec<bool> {
        let all = signatures(replica);
        all.iter().map(|it| it.starts_with("Resp")).collect()
    };
    for has_log in [true, false, false, true] {
        primary.engine.log_changes(has_log);
        primary.run("INCR a");
    }
    let stream = primary.sent(client(REPLICA));
    assert_eq!(count_author_tags(&stream), 3);
    replica.receive(link, &stream);
    assert_eq!(is_told(&mut replica), [true, false, false, true]);

    replica.lose(link);
    replica.advance(1500);
    let (link, _) = crate::features::replication::tests::replica::asked(&mut replica);
    replica.receive(link, b"+CONTINUE\r\n*2\r\n$4\r\nINCR\r\n$1\r\na\r\n");
    assert_eq!(is_told(&mut replica), [false]);
}

#[test]
fn a_replicas_own_client_is_not_taken_for_the_primarys_with_its_id() {
    let (mut primary, (mut replica, link)) = (primary(""), replica("replica-read-only no"));
    assert_eq!(primary.run("CLIENT ID"), replica.run("CLIENT ID"));
    primary.run("CLIENT SETNAME theirs");
    replica.run("CLIENT SETNAME ours");
    for _ in 0..2 {
        primary.run("INCR a");
        replica.receive(link, &primary.sent(client(REPLICA)));
        replica.run("INCR b");
    }
    let is_ours = signatures(&mut replica)
        .into_iter()
        .map(|it| it.contains("ours"));
    assert_eq!(Vec::from_iter(is_ours), [false, true, false, true]);
}

#[test]
fn a_malformed_author_tag_says_nothing_and_a_file_with_author_tags_loads() {
    let mut primary = primary("appendonly yes");
    primary.run("SET a 1");
    let stream = primary.sent(client(REPLICA));
    let text = &stream[stream.windows(3).position(|it| it == b"by=").unwrap()..];
    let (mut replica, link) = replica("");
    for text in (10..20)
        .map(|len| &text[..len])
        .chain([&b"by=\x09\0\0"[..], b"by=\0\0\0\x03"])
    {
        let mut bytes = Vec::new();
        write_command(&mut bytes, &[b"REPLCONF", b"capa", text]);
        write_command(&mut bytes, &[b"INCR", b"a"]);
        replica.receive(link, &bytes);
        let signatures = signatures(&mut replica);
        assert!(signatures[0].starts_with("Replication"), "{signatures:?}");
    }
    primary.run("SHUTDOWN");
    assert_eq!(primary.restart(Loss::Nothing, 0).run("GET a"), "$1 1");
}
