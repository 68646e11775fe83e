//! A user with some keys learns nothing of the others, and changes none of them.

mod calls;
mod every_command;
mod indexes;
mod listening;
mod listing;

use alloc::format;

use crate::engine::tests::node::Node;
use crate::features::modules::tests::time_series::{plain, server, talk};

/// Keys and indexes of two owners. Client 0 is the user `app` with these rules, and client 1 has all rights.
fn shared_server(settings: &str, rules: &str) -> Node {
    let mut node = server(settings);
    node.join(1);
    let lines = format!(
        "HSET app:doc t mine pin 1
         HSET sec:doc t secret pin 4242
         TS.ADD app:ts 1 1 LABELS all 1
         TS.ADD sec:ts 1 4242 LABELS all 1
         FT.CREATE own PREFIX 1 app: SCHEMA t TEXT
         FT.CREATE foreign PREFIX 1 sec: SCHEMA t TEXT
         FT.CREATE mixed PREFIX 2 app: sec: SCHEMA t TEXT
         FT.ALIASADD alias foreign
         FT.DICTADD sec:words secret
         ACL SETUSER app on nopass {rules}
         AUTH app x => OK"
    );
    talk(&mut node, &lines);
    node
}

#[track_caller]
fn assert_refused(node: &mut Node, lines: &[&str]) {
    for line in lines {
        let reply = node.run(line);
        assert!(reply.starts_with("-NOPERM "), "{line}: {reply}");
    }
}

#[test]
fn commands_on_all_keys_need_the_right_to_all() {
    let node = &mut shared_server("", "~app:* +@all");
    let shows = [
        "MONITOR",
        "SLOWLOG GET",
        "COMMANDLOG GET 1 LARGE-REPLY",
        "HOTKEYS GET",
        "ACL LOG",
        "CLUSTER GETKEYSINSLOT 0 1",
    ];
    assert_refused(node, &shows);
    assert_refused(node, &["FLUSHDB", "FLUSHALL", "SWAPDB 0 1", "DEBUG DIGEST"]);
    talk(
        node,
        "ACL DRYRUN app FLUSHDB => User app has no permissions to access all keys
         ACL SETUSER app '(+@all ~* db=1)'
         SLOWLOG GET => -NOPERM…
         FLUSHDB => -NOPERM No permissions to access all keys, as the 'flushdb' command does
         SELECT 1
         FLUSHDB => OK
         ACL SETUSER app '(+slowlog +acl|log %R~*)'
         SLOWLOG GET =>
         ACL LOG 1 => …reason key context toplevel object flushdb…",
    );
}

#[test]
fn a_selector_counts_only_with_its_commands_and_databases() {
    for selector in ["'(~sec:* +set)'", "'(~sec:* +@all db=1)'"] {
        let node = &mut shared_server("", &format!("~app:* +@all {selector}"));
        assert_refused(node, &["FT.SEARCH foreign *", "FT.AGGREGATE foreign *"]);
        for line in [
            "TS.MRANGE - + FILTER all=1",
            "MEMORY SCAN 0",
            "SCAN 0",
            "KEYS *",
        ] {
            let reply = node.run(line);
            assert!(reply.contains("app:") && !reply.contains("sec:"), "{reply}");
        }
    }
    talk(
        &mut shared_server("", "'(%R~sec:* +ft.search +keys db=0)'"),
        "FT.SEARCH foreign * NOCONTENT => 1 sec:doc\nKEYS *doc => sec:doc",
    );
}

#[test]
fn a_rule_does_not_show_its_other_series() {
    let node = &mut shared_server("", "~app:* +@all");
    for line in [
        "TS.CREATE app:sum LABELS sum 1",
        "TS.CREATE sec:sum",
        "TS.CREATERULE sec:ts app:sum AGGREGATION last 100",
        "TS.CREATERULE app:ts sec:sum AGGREGATION last 100",
        "TS.ADD sec:ts 2 4242",
    ] {
        assert!(!node.send(1, line).starts_with('-'), "{line}");
    }
    for line in [
        "TS.GET app:sum LATEST",
        "TS.RANGE app:sum - + LATEST",
        "TS.MGET LATEST FILTER sum=1",
        "TS.INFO app:sum",
        "TS.INFO app:ts",
    ] {
        let shows = |reply: &str| reply.contains("4242") || reply.contains("sec:");
        assert!(
            shows(&node.send(1, line)) && !shows(&node.run(line)),
            "{line}"
        );
    }
}

#[test]
fn a_write_that_returns_data_takes_the_right_to_read() {
    let node = &mut shared_server("", "%W~* +@all");
    let lines = [
        "XCLAIM k g c 0 1-1",
        "XAUTOCLAIM k g c 0 0",
        "ZADD k XX INCR 0 m",
    ];
    assert_refused(node, &lines);
    talk(node, "ZADD k NX 1 incr => 1");
}
