//! The commands of a Sentinel: their replies beside those of a Redis Sentinel that watches the same group, and what they
//! change.

use reprise_tests::sentinel::{Group, NAME, Setup, data_servers, entries, fields, group};
use reprise_tests::server::{Launch, subject_path};
use reprise_tests::wait::{SOON, until};
use reprise_tests::{Conn, Server, Value, peers};
use std::collections::{BTreeMap, BTreeSet};

/// Fields of instances that depend on the moment, or on who is asked.
const MOMENTARY: &[&str] = &[
    "info-refresh",
    "last-hello-message",
    "last-ok-ping-reply",
    "last-ping-reply",
    "last-ping-sent",
    "link-pending-commands",
    "role-reported-time",
    "slave-repl-offset",
];

/// Replies must be equal, except for momentary fields; those must have the same place and type.
const SAME: &[&str] = &[
    "SENTINEL MASTER mymaster",
    "SENTINEL MASTERS",
    "SENTINEL GET-MASTER-ADDR-BY-NAME mymaster",
    "SENTINEL GET-MASTER-ADDR-BY-NAME nosuch",
    "SENTINEL CKQUORUM mymaster",
    "SENTINEL CKQUORUM nosuch",
    "SENTINEL IS-MASTER-DOWN-BY-ADDR 127.0.0.1 1 0 *",
    "SENTINEL IS-MASTER-DOWN-BY-ADDR 127.0.0.1 port 0 *",
    "SENTINEL PENDING-SCRIPTS",
    "SENTINEL CONFIG GET *",
    "SENTINEL CONFIG GET resolve-* announce-port nosuch",
    "SENTINEL CONFIG GET",
    "SENTINEL CONFIG SET nosuch 1",
    "SENTINEL CONFIG SET resolve-hostnames maybe",
    "SENTINEL CONFIG SET announce-port 70000",
    "SENTINEL CONFIG SET announce-port",
    "SENTINEL CONFIG SET loglevel loud",
    "SENTINEL DEBUG",
    "SENTINEL DEBUG nosuch 1",
    "SENTINEL DEBUG ping-period",
    "SENTINEL DEBUG ping-period 0",
    "SENTINEL SIMULATE-FAILURE HELP",
    "SENTINEL SIMULATE-FAILURE nosuch",
    "SENTINEL RESET nosuch*",
    "SENTINEL MASTER nosuch",
    "SENTINEL REPLICAS nosuch",
    "SENTINEL SLAVES nosuch",
    "SENTINEL SENTINELS nosuch",
    "SENTINEL FAILOVER nosuch",
    "SENTINEL REMOVE nosuch",
    "SENTINEL INFO-CACHE nosuch",
    "SENTINEL SET nosuch quorum 1",
    "SENTINEL SET mymaster",
    "SENTINEL SET mymaster quorum",
    "SENTINEL SET mymaster quorum 0",
    "SENTINEL SET mymaster quorum x",
    "SENTINEL SET mymaster nosuch 1",
    "SENTINEL SET mymaster down-after-milliseconds x",
    "SENTINEL SET mymaster down-after-milliseconds 0",
    "SENTINEL SET mymaster failover-timeout -1",
    "SENTINEL SET mymaster parallel-syncs x",
    "SENTINEL SET mymaster notification-script /bin/true",
    "SENTINEL SET mymaster client-reconfig-script /bin/true",
    "SENTINEL SET mymaster rename-command CONFIG",
    "SENTINEL MONITOR mymaster 127.0.0.1 1 1",
    "SENTINEL MONITOR other 127.0.0.1 1 0",
    "SENTINEL MONITOR other 127.0.0.1 1 x",
    "SENTINEL MONITOR other 127.0.0.1 x 1",
    "SENTINEL MONITOR other 127.0.0.1 70000 1",
    "SENTINEL MONITOR other no-address 1 1",
    "SENTINEL MONITOR other 127.0.0.1 1",
    "SENTINEL nosuch",
    "SENTINEL",
    "ROLE",
    "ROLE now",
    "PING",
    "PING text",
    "PUBLISH channel text",
    "PUBLISH __sentinel__:hello text",
    "GET key",
    "CONFIG GET port",
    "MULTI",
    "SELECT 1",
    "AUTH nobody nothing",
    "INFO nosuch",
    "COMMAND INFO sentinel|master ping publish shutdown get",
    "COMMAND GETKEYS PING",
    "CLIENT NO-EVICT on",
    "CLIENT SETNAME tester",
    "CLIENT GETNAME",
    "ACL WHOAMI",
    "ACL CAT nosuch",
    "SUBSCRIBE news",
    "UNSUBSCRIBE news",
];

/// The reply with momentary values replaced by their type.
fn steady(reply: Value) -> Value {
    match reply {
        Value::Array(items) => {
            let mut steady: Vec<Value> = items.into_iter().map(steady).collect();
            for at in 1..steady.len() {
                if MOMENTARY.contains(&steady[at - 1].text().as_str()) {
                    steady[at] = kind(&steady[at]);
                }
            }
            Value::Array(steady)
        }
        Value::Map(pairs) => {
            let pairs = pairs.into_iter().map(|(field, value)| {
                let momentary = MOMENTARY.contains(&field.text().as_str());
                let value = if momentary {
                    kind(&value)
                } else {
                    steady(value)
                };
                (field, value)
            });
            Value::Map(pairs.collect())
        }
        // Since Redis 8.2 it does not repeat the arguments.
        Value::Error(text) if text.starts_with(b"ERR unknown command") => {
            let words = String::from_utf8_lossy(&text).into_owned();
            Value::error(words.split(", with args").next().unwrap_or_default())
        }
        other => other,
    }
}

fn kind(value: &Value) -> Value {
    match value {
        Value::Bulk(_) => Value::bulk("…"),
        Value::Int(_) => Value::Int(0),
        other => other.clone(),
    }
}

/// A Sentinel under test, a Redis Sentinel, and a third that both know.
fn beside_redis() -> Option<Group> {
    let ours = || Launch::of(subject_path());
    let sentinels = vec![ours(), peers::redis()?, ours()];
    Some(Setup::of(sentinels, data_servers(3)).start())
}

#[test]
fn replies_are_those_of_redis() {
    let Some(group) = beside_redis() else { return };
    for protocol in ["HELLO 2", "HELLO 3"] {
        let [ours, theirs] = &mut [0, 1].map(|n| group.sentinels[n].conn());
        ours.ok(protocol);
        theirs.ok(protocol);
        let mut differences = Vec::new();
        for line in SAME {
            let [got, expected] = [&mut *ours, &mut *theirs].map(|conn| steady(conn.run(line)));
            if got != expected {
                differences.push(format!(
                    "{line}\n  got      {got:?}\n  expected {expected:?}"
                ));
            }
        }
        for list in ["REPLICAS", "SLAVES", "SENTINELS"] {
            let [got, expected] =
                [&mut *ours, &mut *theirs].map(|conn| known_to_both(conn, list, &group));
            if got != expected {
                differences.push(format!(
                    "{list}\n  got      {got:?}\n  expected {expected:?}"
                ));
            }
        }
        assert!(
            differences.is_empty(),
            "{protocol}\n{}",
            differences.join("\n")
        );
    }
}

/// The instances of a list, by port, without the two Sentinels that are compared.
fn known_to_both(conn: &mut Conn, list: &str, group: &Group) -> Vec<Value> {
    let compared = [0, 1].map(|n| group.sentinels[n].port().to_string());
    let port = |one: &Value| fields(one)["port"].clone();
    let reply = conn.ok(&format!("SENTINEL {list} {NAME}"));
    let mut shown: Vec<Value> = reply.items().into_iter().map(steady).collect();
    shown.retain(|one| !compared.contains(&port(one)));
    shown.sort_by_key(port);
    assert!(!shown.is_empty());
    shown
}

/// All commands of a Redis Sentinel are there, and besides only Valkey's other names for some of them.
#[test]
fn commands_are_those_of_redis() {
    let Some(group) = beside_redis() else { return };
    let [ours, theirs] = [0, 1].map(|n| {
        let list = group.sentinels[n].ok("COMMAND LIST").items();
        list.iter().map(Value::text).collect::<BTreeSet<String>>()
    });
    let missing: Vec<_> = theirs.difference(&ours).collect();
    assert!(missing.is_empty(), "{missing:?}");
    let more: Vec<_> = ours
        .difference(&theirs)
        // Valkey has these.
        .filter(|name| {
            !["primar", "role", "digest"]
                .iter()
                .any(|it| name.contains(it))
        })
        .collect();
    assert!(more.is_empty(), "{more:?}");
    let [help, expected] = [0, 1].map(|n| {
        let lines = group.sentinels[n].ok("SENTINEL HELP").items();
        lines.iter().map(Value::text).collect::<Vec<String>>()
    });
    for line in expected {
        assert!(help.contains(&line), "{line}");
    }
}

/// The sections and fields of INFO, as far as those of data servers are the same, too.
#[test]
fn info_has_the_sections_of_redis() {
    let Some(group) = beside_redis() else { return };
    let [ours, theirs] = [0, 1].map(|n| {
        let info = group.sentinels[n].ok("INFO").text();
        let sections = info.lines().filter(|line| line.starts_with('#'));
        sections.map(str::to_owned).collect::<Vec<String>>()
    });
    assert_eq!(ours, theirs);
    let [ours, theirs] = [0, 1].map(|n| {
        let info = group.sentinels[n].ok("INFO sentinel").text();
        // (This line is Valkey's.)
        let additions = ["sentinel_total_tilt:0", "sentinel_config_save_status:ok"];
        let lines = info.lines().filter(|line| !additions.contains(line));
        lines.map(str::to_owned).collect::<Vec<String>>()
    });
    assert_eq!(ours, theirs);
    let [mode, expected] = [0, 1].map(|n| group.sentinels[n].conn().info("server", "redis_mode"));
    assert_eq!(mode, expected);
}

fn primary(sentinel: &Server, name: &str) -> BTreeMap<String, String> {
    fields(&sentinel.ok(&format!("SENTINEL MASTER {name}")))
}

/// `MONITOR`, `SET`, `RESET` and `REMOVE` apply at once, and stand in the file.
#[test]
fn primaries_are_added_changed_and_removed() {
    let mut group = group(1, 2).start();
    let other = data_servers(1).remove(0).start();
    let monitor = format!("SENTINEL MONITOR other 127.0.0.1 {} 2", other.port());
    group.sentinels[0].ok(&monitor);
    let shown = |group: &Group| {
        let masters = entries(&group.sentinels[0].ok("SENTINEL MASTERS"));
        masters
            .iter()
            .map(|one| one["name"].clone())
            .collect::<BTreeSet<_>>()
    };
    assert_eq!(
        shown(&group),
        BTreeSet::from(["mymaster", "other"].map(str::to_owned))
    );
    until(SOON, "it is connected", || {
        primary(&group.sentinels[0], "other")["flags"] == "master"
    });

    let options = [
        ("quorum", "3"),
        ("down-after-milliseconds", "4000"),
        ("failover-timeout", "5000"),
        ("parallel-syncs", "6"),
    ];
    let words: Vec<String> = options
        .map(|(name, value)| format!("{name} {value}"))
        .to_vec();
    group.sentinels[0].ok(&format!("SENTINEL SET other {}", words.join(" ")));
    group.sentinels[0].ok("SENTINEL SET other auth-pass secret");
    group.sentinels[0].terminate();
    group.sentinels[0].restart();
    for (name, value) in options {
        assert_eq!(primary(&group.sentinels[0], "other")[name], value);
    }
    let file = std::fs::read_to_string(group.sentinels[0].path("server.conf")).expect("its file");
    assert!(
        file.contains("\nsentinel auth-pass other secret\n"),
        "{file}"
    );

    group.sentinels[0].ok("SENTINEL REMOVE other");
    assert_eq!(shown(&group), BTreeSet::from(["mymaster".to_owned()]));
    // A reset forgets the replicas, which are found again.
    assert_eq!(group.sentinels[0].run("SENTINEL RESET my*"), Value::Int(1));
    group.settle();
}

/// The file is written anew at once when it is gone.
#[test]
fn flushconfig_writes_the_file() {
    let group = group(1, 1).start();
    let path = group.sentinels[0].path("server.conf");
    group.sentinels[0].ok("SENTINEL FLUSHCONFIG");
    let before = std::fs::read_to_string(&path).expect("its file");
    std::fs::remove_file(&path).expect("it can be removed");
    group.sentinels[0].ok("SENTINEL FLUSHCONFIG");
    let after = std::fs::read_to_string(&path).expect("it is there again");
    let state = |text: &str| {
        let lines = text.lines().filter(|line| line.starts_with("sentinel "));
        lines.map(str::to_owned).collect::<BTreeSet<_>>()
    };
    assert_eq!(state(&after), state(&before));
}
