//! Failovers by Sentinel: what follows a failure, who takes part, and who is told.
//!
//! `REPRISE_SENTINELS` and `REPRISE_SENTINEL_SERVERS` choose the programs: see [`reprise_tests::sentinel`].

use redis::Commands;
use redis::sentinel::{SentinelClient, SentinelServerType};
use reprise_tests::clients::{Program, go, java_with_jedis, node, python};
use reprise_tests::sentinel::{Group, NAME, PERIODS, Setup, Writer, entries, fields, group, role};
use reprise_tests::server::{Launch, free_port, subject_is_oracle, subject_path};
use reprise_tests::tls::Authority;
use reprise_tests::wait::{SOON, eventually, until};
use reprise_tests::{Server, Value, oracle, subject};
use std::fs;
use std::os::unix::fs::PermissionsExt;

/// One failure leads to one failover: every Sentinel has seen one switch, and one of them has promoted a replica.
#[track_caller]
fn failed_over_once(group: &Group) {
    let switches = group.events("+switch-master");
    let promotions = group.events("+promoted-slave");
    assert!(switches.iter().all(|count| *count == 1), "{switches:?}");
    assert_eq!(promotions.iter().sum::<usize>(), 1, "{promotions:?}");
}

#[track_caller]
fn order_failover(group: &Group, sentinel: usize) -> usize {
    let old = group.primary();
    group.sentinels[sentinel].ok(&format!("SENTINEL FAILOVER {NAME}"));
    group.replaced(old)
}

#[test]
fn a_killed_primary_is_replaced_and_returns_as_a_replica() {
    let mut group = group(3, 3).start();
    let writer = Writer::start(&group, "list", 0);
    writer.goes_on();
    group.servers[0].kill();
    let new = group.replaced(0);
    writer.goes_on();
    group.servers[0].restart();
    group.settle();
    writer.goes_on();
    assert_eq!(group.primary(), new);
    failed_over_once(&group);
}

#[test]
fn a_frozen_primary_is_demoted_when_it_wakes_up() {
    let group = group(3, 3).start();
    let writer = Writer::start(&group, "list", 0);
    writer.goes_on();
    let mut client = group.servers[0].conn();
    client.ok("PING");
    group.servers[0].signal("STOP");
    let new = group.replaced(0);
    writer.goes_on();
    group.servers[0].signal("CONT");
    group.settle();
    writer.goes_on();
    assert_eq!(group.primary(), new);
    failed_over_once(&group);
    // Clients of the old primary are disconnected, so that they look for the new one.
    assert_eq!(client.run("PING"), Value::Closed);
}

#[test]
fn a_primary_that_is_shut_down_is_replaced() {
    let mut group = group(3, 2).start();
    group.servers[0].ok("SET key value");
    group.servers[0].terminate();
    assert_eq!(group.replaced(0), 1);
    assert_eq!(group.servers[1].run("GET key"), Value::bulk("value"));
    group.servers[0].restart();
    group.settle();
    failed_over_once(&group);
}

/// Any program can be one of the Sentinels, lead a failover, and be one of the servers.
#[test]
fn reprise_and_redis_watch_each_other() {
    let Some(redis) = oracle() else { return };
    let ours = || Launch::of(subject_path());
    let sentinels = vec![ours(), redis, ours()];
    let Some(redis) = oracle() else { return };
    let mut group = Setup::of(sentinels, vec![ours(), redis, ours()]).start();
    for leader in [0, 1] {
        order_failover(&group, leader);
        group.settle();
    }
    let old = group.primary();
    group.servers[old].kill();
    group.replaced(old);
    group.servers[old].restart();
    group.settle();
    assert_eq!(group.events("+switch-master"), [3, 3, 3]);
}

/// With as many acknowledgements as there are replicas, a failover loses nothing.
#[test]
fn nothing_that_all_replicas_acknowledged_is_lost() {
    let mut group = group(3, 3).start();
    let replicas = group.acknowledge_with(2);
    let writer = Writer::start(&group, "list", replicas);
    for frozen in [false, true] {
        writer.goes_on();
        let old = group.primary();
        if frozen {
            group.servers[old].signal("STOP");
        } else {
            group.servers[old].kill();
        }
        group.replaced(old);
        if frozen {
            group.servers[old].signal("CONT");
        } else {
            group.servers[old].restart();
        }
        group.settle();
    }
    writer.goes_on();
    let primary = &group.servers[group.primary()];
    assert_eq!(writer.lost(primary), 0);
}

/// With one acknowledgement the two that are left go on. The sentinels promote the replica that has the newer data.
#[test]
fn nothing_that_one_replica_acknowledged_is_lost() {
    let mut group = group(3, 3).start();
    let replicas = group.acknowledge_with(1);
    let writer = Writer::start(&group, "list", replicas);
    writer.goes_on();
    group.servers[0].kill();
    let new = group.replaced(0);
    writer.goes_on();
    assert_eq!(writer.lost(&group.servers[new]), 0);
}

/// Writes that the old primary takes after the replica's promotion would be lost.
#[test]
fn an_ordered_failover_loses_no_write() {
    let group = group(1, 2).start();
    let writer = Writer::start(&group, "list", 0);
    writer.goes_on();
    let new = order_failover(&group, 0);
    group.settle();
    writer.goes_on();
    // Redis's sentinels do not coordinate.
    if !reprise_tests::server::subject_is_oracle() {
        assert_eq!(writer.lost(&group.servers[new]), 0);
    }
}

/// `SENTINEL FAILOVER`, and the events that a subscriber of the leader gets.
#[test]
fn an_operator_can_order_a_failover() {
    let group = group(3, 3).start();
    let mut subscriber = group.sentinels[1].conn();
    subscriber.ok("PSUBSCRIBE *");
    let new = order_failover(&group, 1);
    group.settle();
    assert_eq!(role(&group.servers[0]), "slave");

    let [old_port, new_port] = [0, new].map(|n| group.servers[n].port());
    let switched = format!("{NAME} 127.0.0.1 {old_port} 127.0.0.1 {new_port}");
    let old = format!("master {NAME} 127.0.0.1 {old_port}");
    let promoted =
        format!("slave 127.0.0.1:{new_port} 127.0.0.1 {new_port} @ {NAME} 127.0.0.1 {old_port}");
    let mut events = Vec::new();
    while events.last() != Some(&("+switch-master".to_owned(), switched.clone())) {
        let message = subscriber.reply().items();
        events.push((message[2].text(), message[3].text()));
    }
    for (event, about) in [
        ("+new-epoch", "1"),
        ("+try-failover", &old),
        ("+failover-state-select-slave", &old),
        ("+selected-slave", &promoted),
        ("+failover-state-send-slaveof-noone", &promoted),
        ("+failover-state-wait-promotion", &promoted),
        ("+promoted-slave", &promoted),
        ("+failover-state-reconf-slaves", &old),
        ("+failover-end", &old),
        ("+switch-master", &switched),
    ] {
        // In this order, with others in between.
        let found = events
            .iter()
            .position(|(name, text)| name == event && text == about);
        let Some(found) = found else {
            panic!("no {event} {about} in {events:#?}");
        };
        events.drain(..=found);
    }
}

/// Less than a majority of the Sentinels replaces nobody, whatever the quorum.
#[test]
fn a_minority_does_not_fail_over() {
    let mut group = group(3, 2).quorum(1).start();
    let check = |group: &Group| group.sentinels[0].run(&format!("SENTINEL CKQUORUM {NAME}"));
    let usable = "OK 3 usable Sentinels. Quorum and failover authorization can be reached";
    assert_eq!(check(&group), Value::simple(usable));
    group.sentinels[1].kill();
    group.sentinels[2].kill();
    group.servers[0].kill();
    until(SOON, "it gives up", || {
        group.events("-failover-abort-not-elected") == [1]
    });
    assert_eq!(role(&group.servers[1]), "slave");
    assert_eq!(
        Group::named_by(&group.sentinels[0]),
        Some(group.servers[0].port())
    );
    let refused = check(&group);
    assert!(
        refused.text().starts_with("NOQUORUM 1 usable Sentinels. "),
        "{refused:?}"
    );
    group.sentinels[1].restart();
    assert_eq!(group.replaced(0), 1);
}

/// `replica-priority`: the lowest is preferred, and 0 means never.
#[test]
fn the_replica_with_the_best_priority_is_promoted() {
    let priorities = ["100", "0", "50", "20"];
    let group = group(1, 4)
        .servers(|n, launch| launch.set("replica-priority", priorities[n]))
        .start();
    assert_eq!(order_failover(&group, 0), 3);
    group.settle();
    assert_eq!(order_failover(&group, 0), 2);
}

/// The servers want passwords of all, and the Sentinels of each other. The Sentinels' user may do only what the
/// documentation of Redis lists.
#[test]
fn passwords_and_users_are_respected() {
    let rules = "on >watch allchannels +multi +slaveof +ping +exec +subscribe +config|rewrite +role +publish +info \
                 +client|setname +client|kill +script|kill";
    let mut group = group(3, 3)
        .servers(|_, launch| {
            launch
                .set("requirepass", "data")
                .set("masterauth", "data")
                .set("user watcher", rules)
                .login("default", "data")
        })
        .sentinels(|_, launch| {
            launch
                .set("requirepass", "between")
                .set("sentinel sentinel-pass", "between")
                .login("default", "between")
        })
        .option("auth-user", "watcher")
        .option("auth-pass", "watch")
        .start();
    let clients = group.servers[0].ok("CLIENT LIST").text();
    let watchers = clients
        .lines()
        .filter(|line| line.contains(" name=sentinel-"));
    assert!(watchers.clone().all(|line| line.contains(" user=watcher ")));
    assert_eq!(watchers.count(), 6);
    group.servers[0].kill();
    group.replaced(0);
    group.servers[0].restart();
    group.settle();
    failed_over_once(&group);
}

#[test]
fn a_wrong_password_is_logged_and_tried_again() {
    let server = subject()
        .set("requirepass", "old")
        .login("default", "old")
        .start();
    let sentinel = Launch::of(subject_path())
        .arg("--sentinel")
        .set(
            "sentinel monitor",
            &format!("{NAME} 127.0.0.1 {} 2", server.port()),
        )
        .set(&format!("sentinel auth-pass {NAME}"), "new")
        .set(&format!("sentinel down-after-milliseconds {NAME}"), "900")
        .start();
    let flags = || fields(&sentinel.ok(&format!("SENTINEL MASTER {NAME}")))["flags"].clone();
    until(SOON, "it is refused", || {
        flags() == "s_down,master,disconnected"
    });
    if subject_is_oracle() {
        return;
    }
    server.ok("CONFIG SET requirepass new");
    until(SOON, "it is accepted", || flags() == "master");
    assert_eq!(sentinel.log().matches("Cannot authenticate").count(), 1);
}

/// Servers and Sentinels know each other only by a host name and their TLS ports, and demand certificates.
#[test]
fn failover_works_over_tls_with_host_names() {
    let authority = Authority::new();
    authority.issue("node");
    let secure = |port| {
        (authority.serve(subject(), "node", port))
            .set("tls-auth-clients", "yes")
            .set("tls-replication", "yes")
    };
    let ports = [free_port(), free_port()];
    let mut primary = secure(ports[0]).start();
    primary.ok("SET key value");
    let replica = secure(ports[1])
        .set("replicaof", &format!("localhost {}", ports[0]))
        .set("replica-announce-ip", "localhost")
        .start();
    until(SOON, "the replica has the data", || {
        replica.run("GET key") == Value::bulk("value")
    });
    let sentinels = [(); 3].map(|()| {
        let sentinel = secure(free_port())
            .arg("--sentinel")
            .set("sentinel resolve-hostnames", "yes")
            .set("sentinel announce-hostnames", "yes")
            .set("sentinel announce-ip", "localhost")
            .set(
                "sentinel monitor",
                &format!("{NAME} localhost {} 2", ports[0]),
            )
            .set(&format!("sentinel down-after-milliseconds {NAME}"), "900")
            .set(&format!("sentinel failover-timeout {NAME}"), "5000")
            .start();
        sentinel.ok(PERIODS);
        sentinel
    });
    let all_say = |field: &str, value: &str| {
        until(SOON * 2, &format!("{field} is {value}"), || {
            let known = |one: &Server| fields(&one.ok(&format!("SENTINEL MASTER {NAME}")));
            sentinels.iter().all(|one| known(one)[field] == value)
        });
    };
    all_say("num-slaves", "1");
    all_say("num-other-sentinels", "2");
    primary.kill();
    all_say("port", &ports[1].to_string());
    all_say("ip", "localhost");
    replica.ok("SET key newer");
    primary.restart();
    until(SOON * 2, "the old primary follows", || {
        primary.run("GET key") == Value::bulk("newer")
    });
    assert_eq!(
        primary.conn().info("replication", "master_host"),
        "localhost"
    );
}

#[test]
fn renamed_commands_are_used() {
    let group = group(1, 2)
        .servers(|_, launch| {
            launch
                .add("rename-command SLAVEOF", "FOLLOW")
                .add("rename-command REPLICAOF", "\"\"")
                .add("rename-command CONFIG", "SETTINGS")
        })
        .sentinels(|_, launch| {
            launch
                .add(&format!("sentinel rename-command {NAME}"), "SLAVEOF FOLLOW")
                .add(
                    &format!("sentinel rename-command {NAME}"),
                    "CONFIG SETTINGS",
                )
        })
        .start();
    assert_eq!(order_failover(&group, 0), 1);
    group.settle();
    // CONFIG REWRITE was called, too.
    let line = format!("replicaof 127.0.0.1 {}", group.servers[1].port());
    until(SOON, "the old primary has saved its role", || {
        let file = fs::read_to_string(group.servers[0].path("server.conf")).expect("its file");
        file.contains(&line)
    });
}

/// What a Sentinel knows survives its restart, also as another program.
#[test]
fn the_file_keeps_what_a_sentinel_knows() {
    let mut group = group(3, 3)
        .sentinels(|_, launch| launch.add("# The operator's", "comment"))
        .start();
    let new = order_failover(&group, 0);
    group.settle();
    let known = |sentinel: &Server| {
        let conn = &mut sentinel.conn();
        let mut sentinels: Vec<String> = entries(&conn.ok(&format!("SENTINEL SENTINELS {NAME}")))
            .iter()
            .map(|one| format!("{} {}", one["runid"], one["port"]))
            .collect();
        sentinels.sort();
        let primary = fields(&conn.ok(&format!("SENTINEL MASTER {NAME}")));
        let settings = [
            "port",
            "config-epoch",
            "num-slaves",
            "quorum",
            "down-after-milliseconds",
        ];
        (
            conn.ok("SENTINEL MYID").text(),
            sentinels,
            settings.map(|field| primary[field].clone()),
        )
    };
    let before = known(&group.sentinels[0]);
    assert_eq!(
        before.2[..2],
        [group.servers[new].port().to_string(), "1".to_owned()]
    );
    let ours = group.sentinels[0].program().to_owned();
    let other = oracle().map(|redis| redis.program().to_owned());
    for program in other.into_iter().chain([ours]) {
        group.sentinels[0].terminate();
        group.sentinels[0].replace_program(program);
        group.sentinels[0].restart();
        assert_eq!(known(&group.sentinels[0]), before);
    }
    let file = fs::read_to_string(group.sentinels[0].path("server.conf")).expect("its file");
    assert!(file.contains("# The operator's comment\n"), "{file}");
    group.settle();
}

/// `notification-script` is told each event, again if it fails; `client-reconfig-script` the old and the new address.
#[test]
fn scripts_are_run() {
    let dir = tempfile::tempdir().expect("a directory for the scripts");
    let script = |name: &str, text: &str| {
        let path = dir.path().join(name);
        fs::write(
            &path,
            format!("#!/bin/sh\ncd {}\n{text}\n", dir.path().display()),
        )
        .expect("a script");
        fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).expect("it can be run");
        path.display().to_string()
    };
    let notify = script("notify", "echo \"$@\" >>events; mkdir first");
    let reconfigure = script("reconfigure", "echo \"$@\" >>addresses");
    let group = group(1, 2)
        .option("notification-script", &notify)
        .option("client-reconfig-script", &reconfigure)
        .start();
    let changed =
        group.sentinels[0].run(&format!("SENTINEL SET {NAME} notification-script {notify}"));
    assert!(
        changed.is_error(),
        "scripts can be set at run time: {changed:?}"
    );
    group.sentinels[0].ok("SENTINEL DEBUG SCRIPT-RETRY-DELAY 100");
    order_failover(&group, 0);
    let read = |name: &str| fs::read_to_string(dir.path().join(name)).unwrap_or_default();
    let [old, new] = [0, 1].map(|n| group.servers[n].port());
    let told = format!("{NAME} leader start 127.0.0.1 {old} 127.0.0.1 {new}\n");
    until(SOON, "the new address is told", || {
        read("addresses") == told
    });
    let switch = format!("+switch-master {NAME} 127.0.0.1 {old} 127.0.0.1 {new}\n");
    // `mkdir` fails from the second time on.
    until(SOON, "the event is told again", || {
        read("events").matches(&switch).count() > 1
    });
}

/// The `redis` crate finds the primary, and its successor. So do redis-py, ioredis, go-redis and Jedis.
#[test]
fn clients_follow_a_failover() {
    let mut group = group(3, 3).start();
    let ports = group.sentinel_ports();
    let others = [
        (python(&["redis"]), "sentinel.py", "ready:python"),
        (node(&["ioredis"]), "sentinel.js", "ready:ioredis"),
        (go(&["gopkg.in/redis.v5"]), "sentinel.go", "ready:go"),
        (java_with_jedis(), "Sentinel.java", "ready:jedis"),
    ];
    let (programs, ready): (Vec<_>, Vec<_>) = (others.into_iter())
        .filter_map(|(with, file, key)| Some((Program::start(with?, file, &ports), key)))
        .unzip();
    let urls = ports.iter().map(|port| format!("redis://127.0.0.1:{port}"));
    let mut client = SentinelClient::build(
        urls.collect(),
        NAME.into(),
        None,
        SentinelServerType::Master,
    )
    .expect("a client");
    let mut conn = client.get_connection().expect("the primary");
    conn.set::<_, _, ()>("ready:rust", "1").expect("it writes");
    for key in ready {
        until(SOON * 3, "the clients are compiled and ready", || {
            group.servers[0].run(&format!("EXISTS {key}")) == Value::Int(1)
        });
    }
    group.servers[0].kill();
    let new = group.replaced(0);
    let mut conn = eventually(SOON, "a connection to the new primary", || {
        client.get_connection().ok()
    });
    conn.set::<_, _, ()>("followed:rust", "1")
        .expect("it writes");
    assert_eq!(
        group.servers[new].run("EXISTS followed:rust"),
        Value::Int(1)
    );
    programs.into_iter().for_each(Program::succeeds);
}
