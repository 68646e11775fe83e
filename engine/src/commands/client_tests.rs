//! CLIENT and HELLO: fields, filters and options, compared with Redis 8 and Valkey 9.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use crate::Engine;
use crate::face::ConnId;
use crate::testing::*;

/// The fields of the client with this ID in CLIENT LIST.
fn fields(engine: &mut Engine, id: u64) -> Vec<(String, String)> {
    let line = run(engine, &format!("CLIENT LIST ID {id}"));
    let pairs = line.trim_end_matches("\\n").split(' ').skip(1);
    pairs
        .filter_map(|pair| pair.split_once('='))
        .map(|(name, value)| (name.into(), value.into()))
        .collect()
}

fn field(engine: &mut Engine, id: u64, name: &str) -> String {
    let all = fields(engine, id);
    let found = all.into_iter().find(|(field, _)| field == name);
    found.unwrap_or_default().1
}

#[test]
fn client_list_has_the_fields_of_redis_and_then_those_of_valkey() {
    let mut engine = engine();
    let names: Vec<String> = fields(&mut engine, 1).into_iter().map(|f| f.0).collect();
    assert_eq!(
        names.join(" "),
        "id addr laddr fd name age idle flags db sub psub ssub multi watch qbuf qbuf-free argv-mem multi-mem rbs rbp \
         obl oll omem tot-mem events cmd user redir resp lib-name lib-ver io-thread \
         tot-net-in tot-net-out tot-cmds read-events avg-pipeline-len-sum avg-pipeline-len-cnt \
         omem-shared omem-unshared capa"
    );
}

#[test]
fn client_list_counts_commands_and_traffic() {
    let mut engine = engine();
    let a = join(&mut engine, 1);
    let mut check = |sent: &str, expected: &[(&str, &str)]| {
        send_raw(&mut engine, a, sent.as_bytes());
        for (name, value) in expected {
            assert_eq!(field(&mut engine, 2, name), *value, "{name} after {sent}");
        }
    };
    check(
        &"PING\r\n".repeat(5),
        &[("tot-cmds", "5"), ("tot-net-out", "35")],
    );
    // Refused requests are no commands.
    check("GET\r\nFOO\r\n", &[("tot-cmds", "5"), ("tot-net-in", "40")]);
    check(
        "WATCH a b\r\n",
        &[
            ("watch", "2"),
            ("read-events", "3"),
            ("avg-pipeline-len-sum", "8"),
            ("avg-pipeline-len-cnt", "3"),
        ],
    );
    // The commands of transactions and scripts count, too.
    check(
        "MULTI\r\nPING\r\nEVAL \"redis.call('ping')\" 0\r\nEXEC\r\n",
        &[("tot-cmds", "11"), ("capa", "")],
    );
    check("CLIENT CAPA redirect\r\n", &[("capa", "r")]);
}

#[test]
fn client_list_and_kill_have_the_filters_of_valkey() {
    let mut engine = engine();
    let clients: Vec<ConnId> = (1..=3).map(|n| join(&mut engine, n)).collect();
    for (n, command) in [
        (0, "CLIENT SETNAME nm"),
        (0, "CLIENT SETINFO LIB-NAME lib"),
        (0, "SELECT 2"),
        (1, "SUBSCRIBE c"),
        (2, "CLIENT CAPA redirect"),
        (2, "ACL SETUSER u on nopass +@all"),
        (2, "AUTH u x"),
        (2, "WATCH k"),
    ] {
        send(&mut engine, clients[n], NOW, command);
    }
    for (filter, ids) in [
        ("NAME nm", "2"),
        ("NOT-NAME nm", "1 3 4"),
        ("NAME ''", ""),
        ("LIB-NAME lib", "2"),
        ("LIB-VER 1", ""),
        ("NOT-LIB-VER 1", "1 2 3 4"),
        ("DB 2", "2"),
        ("NOT-DB 2", "1 3 4"),
        ("FLAGS P", "3"),
        ("FLAGS NP", ""),
        ("NOT-FLAGS P", "1 2 4"),
        ("CAPA r", "4"),
        ("NOT-CAPA r", "1 2 3"),
        ("IP 127.0.0.1", "1 2 3 4"),
        ("NOT-IP 127.0.0.1", ""),
        ("ADDR 127.0.0.1:50002", "3"),
        ("NOT-ADDR 127.0.0.1:50002", "1 2 4"),
        ("USER u", "4"),
        ("NOT-USER u", "1 2 3"),
        ("TYPE pubsub", "3"),
        ("NOT-TYPE pubsub", "1 2 4"),
        ("TYPE primary", ""),
        ("SKIPME yes", "2 3 4"),
        ("IDLE 1", ""),
        ("MAXAGE 1", ""),
        ("ID 4 2 4", "4 2 4"),
        ("ID 4 2 NAME nm", "2"),
        ("NOT-ID 4 2", "1 3"),
        ("ID 1 2 3 NOT-ID 2 SKIPME yes", "3"),
        ("TYPE normal DB 2", "2"),
    ] {
        let list = run(&mut engine, &format!("CLIENT LIST {filter}"));
        let found: Vec<&str> = (list.split("id=").skip(1))
            .filter_map(|line| line.split(' ').next())
            .collect();
        assert_eq!(found.join(" "), ids, "{filter}");
    }
    assert_eq!(run(&mut engine, "CLIENT KILL NOT-NAME nm IDLE 1"), ":0");
    assert_eq!(run(&mut engine, "CLIENT KILL ID 2 3"), ":2");
    assert_eq!(run(&mut engine, "CLIENT KILL NOT-USER default"), ":1");
}

#[test]
fn invalid_client_filters_are_refused() {
    let mut engine = engine();
    let syntax = "-ERR syntax error";
    for (command, error) in [
        ("LIST FOO 1", syntax),
        ("LIST NAME", syntax),
        ("LIST NOT-IDLE 1", syntax),
        ("LIST SKIPME maybe", syntax),
        ("LIST ID x", "-ERR Invalid client ID"),
        ("LIST ID 1 x", "-ERR Invalid client ID"),
        ("LIST DB x", "-ERR DB is not an integer or out of range"),
        ("LIST DB 16", "-ERR DB number should be between 0 and 15"),
        (
            "LIST FLAGS z",
            "-ERR Unknown flags found in the provided filter: z",
        ),
        (
            "LIST NOT-CAPA z",
            "-ERR Unknown capa found in the NOT-CAPA filter: z",
        ),
        ("LIST IDLE 0", "-ERR idle should be greater than 0"),
        (
            "KILL MAXAGE x",
            "-ERR maxage is not an integer or out of range",
        ),
        ("KILL ID 0", "-ERR client-id should be greater than 0"),
        ("KILL ID 1 x", syntax),
        ("KILL NAME a ID", syntax),
    ] {
        assert_eq!(run(&mut engine, &format!("CLIENT {command}")), error);
    }
}

#[test]
fn hello_with_an_invalid_option_changes_nothing() {
    let mut engine = engine();
    let hello = |engine: &mut Engine, options: &str| {
        let reply = run(engine, &format!("HELLO 3 {options}"));
        let name = run(engine, "CLIENT GETNAME");
        (reply, name)
    };
    let (reply, name) = hello(&mut engine, "SETNAME a SETNAME b");
    assert!(reply.starts_with("%7 "), "{reply}");
    assert_eq!(name, "$1 b");
    for (options, error) in [
        ("SETNAME c FOO", "-ERR Syntax error"),
        ("SETNAME c AUTH nobody x", "-WRONGPASS"),
        ("AUTH nobody x SETNAME 'a b'", "-ERR Client names"),
        ("AUTH default x AUTH nobody x", "-WRONGPASS"),
    ] {
        let (reply, name) = hello(&mut engine, options);
        assert!(reply.starts_with(error), "{options}: {reply}");
        assert_eq!(name, "$1 b", "{options}");
    }
    // The last of repeated options counts.
    let (reply, name) = hello(&mut engine, "AUTH nobody x SETNAME d AUTH default x");
    assert!(reply.starts_with("%7 "), "{reply}");
    assert_eq!(name, "$1 d");
}

#[test]
fn monitoring_client_may_not_access_keys() {
    let mut engine = engine();
    let a = join(&mut engine, 1);
    let refused = r"-ERR Replica can\'t interact with the keyspace";
    assert_eq!(send(&mut engine, a, NOW, "MONITOR"), "+OK");
    assert_eq!(send(&mut engine, a, NOW, "GET k"), refused);
    assert_eq!(send(&mut engine, a, NOW, "SET k v"), refused);
    assert!(send(&mut engine, a, NOW, "PING").starts_with("+PONG"));
    assert_eq!(send(&mut engine, a, NOW, "RESET"), "+RESET");
    assert_eq!(send(&mut engine, a, NOW, "GET k"), "$-1");
}

#[test]
fn requests_with_too_few_arguments_count_as_rejected() {
    let mut engine = engine();
    for command in ["GET", "CLIENT", "CLIENT UNBLOCK", "CLIENT FOO", "FOO"] {
        run(&mut engine, command);
    }
    let stats = run(&mut engine, "INFO commandstats");
    for name in ["get", "client", "client|unblock"] {
        let line = format!(
            "cmdstat_{name}:calls=0,usec=0,usec_per_call=0.00,rejected_calls=1,failed_calls=0"
        );
        assert!(stats.contains(&line), "{stats}");
    }
    assert_eq!(stats.matches("cmdstat_").count(), 3);
}
