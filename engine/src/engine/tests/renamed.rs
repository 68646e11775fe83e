//! `rename-command`: the AOF and the replication stream use the original names, so that servers with other names can
//! read them.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use reprise_test_disk::{Disk, Loss};

use super::node::{Node, config};
use crate::executor::table::Index;
use crate::features::replication::tests::propagation::{AOF, INCREMENT, LIVES, live, told};
use crate::features::replication::tests::replica::{asked, payloads, snapshot, synchronised};

/// A configuration in which every command name gets the prefix `q`, which makes no other command's name.
fn all_renamed() -> String {
    let index = Index::default();
    let lines = index
        .callable()
        .map(|c| format!("\nrename-command {0} q{0}", c.name));
    lines.collect()
}

/// The commands of `life` with their new names, also in scripts.
fn with_new_names(life: &str) -> String {
    let lines = life.split(';').map(|line| match line.trim() {
        time if time.starts_with('@') => time.into(),
        command => format!("q{}", command.replace("redis.call('", "redis.call('q")),
    });
    lines.collect::<Vec<String>>().join(";")
}

#[test]
fn original_names_are_propagated() {
    let renames = all_renamed();
    let empty = &payloads(&snapshot(&[]))[0];
    for (named, life) in LIVES {
        let mut plain = Node::start(config(AOF), Disk::default());
        live(&mut plain, life);
        let renamed = config(&format!("{AOF}{renames}"));
        let mut node = Node::start(renamed, Disk::default());
        live(&mut node, &with_new_names(life));
        let words = told(&node);
        // (Names are written as the client typed them, or in lower case.)
        let text = |words: &[u8]| String::from_utf8_lossy(words).to_lowercase();
        assert_eq!(text(&words), text(&told(&plain)), "{named}");
        let expected = plain.run("DEBUG DIGEST");
        assert_eq!(node.run("qDEBUG DIGEST"), expected, "{named}");
        let follows = config(&format!("replicaof 10.0.0.9 7000{renames}"));
        let mut replica = Node::start_at(follows, Disk::default(), node.now);
        let (conn, _) = asked(&mut replica);
        let id = "a".repeat(40);
        replica.receive(conn, format!("+FULLRESYNC {id} 0\r\n").as_bytes());
        replica.receive(conn, empty);
        replica.advance(100);
        replica.receive(conn, &words);
        assert_eq!(replica.run("qDEBUG DIGEST"), expected, "{named}");
        let mut again = node.restart(Loss::All, 0);
        assert_eq!(again.exited, None, "{named}: {:?}", again.log);
        assert_eq!(again.run("qDEBUG DIGEST"), expected, "{named}");
    }
}

/// COMMAND and its relatives find commands by their new names, but show the original ones, as Redis does.
#[test]
fn command_info_finds_new_names() {
    let settings = "rename-command SET put\nrename-command GET \"\"";
    let mut node = Node::start(config(settings), Disk::default());
    assert!(
        node.run("COMMAND INFO put")
            .starts_with("*1 *10 $3 set :-3 ")
    );
    assert_eq!(node.run("COMMAND INFO set get"), "*2 $-1 $-1");
    assert_eq!(node.run("COMMAND GETKEYS put a 1"), "*1 $1 a");
    assert_eq!(
        node.run("COMMAND GETKEYS set a 1"),
        "-ERR Invalid command specified"
    );
    assert!(node.run("COMMAND DOCS put").starts_with("*2 $3 set "));
    let all = Index::default().callable().count();
    assert_eq!(node.run("COMMAND COUNT"), format!(":{}", all - 1));
    let listed = node.run("COMMAND LIST FILTERBY PATTERN *et");
    assert!(listed.contains(" $3 set ") && !listed.contains(" $3 get "));
}

#[test]
fn functions_and_publish_propagate_original_names() {
    let mut node = Node::start(config(&format!("{AOF}{}", all_renamed())), Disk::default());
    let code = "#!lua name=l\\nredis.register_function('f', function(k) return redis.call('qset', k[1], 'v') end)";
    assert_eq!(node.run(&format!("qFUNCTION LOAD \"{code}\"")), "$1 l");
    assert_eq!(node.run("qFCALL f 1 a"), "+OK");
    assert_eq!(node.run("qFLUSHDB"), "+OK");
    assert_eq!(node.run("qFCALL f 1 b"), "+OK");
    let words = String::from_utf8_lossy(&told(&node)).to_uppercase();
    for name in ["$8\r\nFUNCTION\r\n", "$7\r\nFLUSHDB\r\n", "$3\r\nSET\r\n"] {
        assert!(words.contains(name), "{name} in {words}");
    }
    let mut again = node.restart(Loss::All, 0);
    assert_eq!(again.run("qFCALL f 1 c"), "+OK", "{:?}", again.log);
    assert_eq!(again.run("qDBSIZE"), ":2");
}

/// Redis propagates the new names: its files and its stream can be read with the same configuration.
#[test]
fn redis_files_with_new_names_are_loaded() {
    let settings = format!("{AOF}\nrename-command SET put\nrename-command DEL \"\"");
    let mut node = Node::start(config(&settings), Disk::default());
    assert_eq!(node.run("put a 1"), "+OK");
    let words = String::from_utf8(told(&node)).unwrap();
    node.disk
        .put(INCREMENT, words.replace("SET", "put").as_bytes());
    let mut again = node.restart(Loss::All, 0);
    assert_eq!(again.run("GET a"), "$1 1", "{:?}", again.log);

    let payload = &payloads(&snapshot(&["SET gone 1"]))[0];
    let conn = synchronised(&mut again, 0, payload);
    again.receive(conn, b"*3\r\n$3\r\nput\r\n$1\r\nb\r\n$1\r\n2\r\n");
    again.receive(conn, b"*3\r\n$3\r\nSET\r\n$1\r\nc\r\n$1\r\n3\r\n");
    again.receive(conn, b"*2\r\n$3\r\nDEL\r\n$4\r\ngone\r\n");
    assert_eq!(again.run("MGET b c gone"), "*3 $1 2 $1 3 $-1");
    assert_eq!(again.info("unexpected_error_replies"), "0");
}
