//! Members as the sentinels of their group: their replies and messages, and client libraries that follow the leader by them.

use super::{address, addresses, configure, declare, group_of, info, is_whole, leader, plain};
use redis::Commands;
use redis::sentinel::{SentinelClient, SentinelServerType};
use reprise_tests::clients::{Program, go, interpreter, java_with_jedis, node, python};
use reprise_tests::sentinel::{Group, Setup, data_servers, entries, fields};
use reprise_tests::server::free_port;
use reprise_tests::tls::Authority;
use reprise_tests::wait::{SOON, eventually, until};
use reprise_tests::{Conn, Server, Value, peers, subject};

/// Fields whose values differ between any two groups, or from one moment to the next.
const PARTICULAR: &[&str] = &[
    "config-epoch",
    "down-after-milliseconds",
    "failover-timeout",
    "info-refresh",
    "last-hello-message",
    "last-ok-ping-reply",
    "last-ping-reply",
    "last-ping-sent",
    "link-pending-commands",
    "master-port",
    "name",
    "parallel-syncs",
    "port",
    "role-reported-time",
    "runid",
    "slave-repl-offset",
];

/// A reply in which particular values only show whether they are numbers, IDs or other text.
fn general(reply: Value) -> Value {
    let kind = |value: &Value| match value.text() {
        text if text.len() == 40 => Value::bulk("an ID"),
        text if text.parse::<u64>().is_ok() => Value::bulk("a number"),
        _ => Value::bulk("text"),
    };
    let of_field = |name: &Value, value: Value| match (name, &value) {
        (Value::Bulk(_), Value::Bulk(_)) if PARTICULAR.contains(&&*name.text()) => kind(&value),
        // The port of an address.
        (Value::Bulk(host), Value::Bulk(_)) if host == b"127.0.0.1" => kind(&value),
        _ => general(value),
    };
    match reply {
        Value::Map(pairs) => {
            let pair = |(name, value)| (Value::clone(&name), of_field(&name, value));
            Value::Map(pairs.into_iter().map(pair).collect())
        }
        Value::Array(items) => {
            let item = |(at, item): (usize, &Value)| match at % 2 {
                1 => of_field(&items[at - 1], item.clone()),
                _ => general(item.clone()),
            };
            Value::Array(items.iter().enumerate().map(item).collect())
        }
        other => other,
    }
}

/// Waits until all that run name this leader, and see that the others are there.
#[track_caller]
fn all_name(servers: &[Server], leader: usize) {
    let running = || servers.iter().filter(|server| server.pid().is_some());
    let usable = format!("OK {} usable", running().count());
    until(SOON, "all members name the leader", || {
        running().all(|server| {
            Group::named_by(server) == Some(servers[leader].port())
                && (server.run("SENTINEL CKQUORUM mymaster").text()).starts_with(&usable)
        })
    });
}

#[test]
fn replies_have_the_form_of_a_redis_sentinels() {
    let (Some(servers), Some(redis)) = (group_of(subject), peers::redis()) else {
        return;
    };
    let sentinels = vec![redis, peers::redis().unwrap(), peers::redis().unwrap()];
    let watched = Setup::of(sentinels, data_servers(3)).option("down-after-milliseconds", "20000");
    let watched = watched.start();
    all_name(&servers, leader(&servers));
    until(SOON, "each has heard that the followers could lead", || {
        let lists = servers.iter().map(|s| s.ok("SENTINEL REPLICAS mymaster"));
        (lists.flat_map(|list| entries(&list))).all(|replica| replica["slave-priority"] == "100")
    });
    for protocol in ["HELLO 2", "HELLO 3"] {
        let mut theirs = watched.sentinels[0].conn();
        theirs.ok(protocol);
        for mut ours in servers.iter().map(Server::conn) {
            ours.ok(protocol);
            for question in [
                "GET-MASTER-ADDR-BY-NAME",
                "MASTER",
                "REPLICAS",
                "SLAVES",
                "SENTINELS",
                "CKQUORUM",
            ] {
                for name in ["mymaster", "nosuch", "", "mymaster too"] {
                    same(&mut ours, &mut theirs, &format!("{question} {name}"));
                }
            }
            for line in ["MASTERS", "FAILOVER nosuch", "NOSUCH"] {
                same(&mut ours, &mut theirs, line);
            }
        }
    }
}

#[track_caller]
fn same(ours: &mut Conn, theirs: &mut Conn, words: &str) {
    let line = format!("SENTINEL {words}");
    let [got, expected] = [ours, theirs].map(|conn| general(conn.run(line.trim_end())));
    assert_eq!(got, expected, "{line}");
}

fn ports(server: &Server, list: &str) -> Vec<String> {
    let instances = entries(&server.ok(&format!("SENTINEL {list}")));
    instances.iter().map(|one| one["port"].clone()).collect()
}

#[test]
fn a_witness_answers_under_the_groups_name_and_is_no_replica() {
    let Some(mut servers) = plain::<3>(|| subject().set("group-name", "orders")) else {
        return;
    };
    configure(&mut servers[2], "group-witness yes");
    declare(&mut servers);
    let first = is_whole(&servers);
    let port = |index: usize| servers[index].port().to_string();
    for (index, server) in servers.iter().enumerate() {
        until(SOON, "it names the leader and its replica", || {
            ports(server, "MASTERS") == [port(first)]
                && ports(server, "REPLICAS orders") == [port(1 - first)]
        });
        assert_eq!(Group::named_by(server), None);
        let others = entries(&server.ok("SENTINEL SENTINELS orders"));
        assert_eq!(others.len(), 2);
        for other in (0..3).filter(|other| *other != index) {
            let described = others.iter().find(|one| one["port"] == port(other));
            let id = servers[other].ok("SENTINEL MYID").text();
            assert!(id.ends_with(&info(&servers[other], "group_myid")));
            assert_eq!(described.unwrap()["runid"], id);
        }
    }
    assert_eq!(
        servers[2].run("SENTINEL FAILOVER orders"),
        Value::simple("OK")
    );
    assert_eq!(leader(&servers), 1 - first);
}

fn subscriber(server: &Server) -> Conn {
    let mut conn = server.conn();
    conn.ok("PSUBSCRIBE *");
    conn
}

/// Reads messages up to this one, and returns the channels of those before it.
#[track_caller]
fn hears(subscriber: &mut Conn, channel: &str, message: &str) -> Vec<String> {
    let mut channels = Vec::new();
    loop {
        let items = subscriber.reply().items();
        if items[2].text() == channel && items[3].text() == message {
            return channels;
        }
        channels.push(items[2].text());
    }
}

fn place(server: &Server) -> String {
    format!("127.0.0.1 {}", server.port())
}

#[test]
fn each_member_publishes_a_new_leader_once_and_to_its_own_subscribers() {
    let Some(mut servers) = group_of(subject) else {
        return;
    };
    let first = leader(&servers);
    all_name(&servers, first);
    let mut subscribers = servers.each_ref().map(subscriber);
    servers[(first + 1) % 3].ok("SENTINEL FAILOVER mymaster");
    let second = is_whole(&servers);
    let (old, new) = (place(&servers[first]), place(&servers[second]));
    let replica = format!("slave {} {old} @ mymaster {new}", address(&servers[first]));
    servers[second].ok("PUBLISH end 1");
    for subscriber in &mut subscribers {
        hears(
            subscriber,
            "+switch-master",
            &format!("mymaster {old} {new}"),
        );
        hears(subscriber, "+slave", &replica);
        let later = hears(subscriber, "end", "1");
        assert!(!later.contains(&"+switch-master".into()), "{later:?}");
    }

    servers[first].kill();
    hears(&mut subscribers[second], "+sdown", &replica);
    let replicas = entries(&servers[second].ok("SENTINEL REPLICAS mymaster"));
    let port = servers[first].port().to_string();
    let absent = replicas.iter().find(|one| one["port"] == port).unwrap();
    assert_eq!(absent["flags"], "s_down,slave,disconnected");
    servers[first].restart();
    hears(&mut subscribers[second], "-sdown", &replica);
    is_whole(&servers);
    servers[second].ok(&format!("GROUP REMOVE {}", address(&servers[first])));
    hears(&mut subscribers[second], "+sdown", &replica);
}

#[test]
fn without_a_leader_a_member_names_the_last_one_as_down_and_later_none() {
    let Some(mut servers) = group_of(subject) else {
        return;
    };
    let first = leader(&servers);
    all_name(&servers, first);
    let (left, other) = ((first + 1) % 3, (first + 2) % 3);
    servers[left].ok("CONFIG SET group-command-timeout 600000");
    let mut subscriber = subscriber(&servers[left]);
    servers[other].kill();
    servers[first].kill();
    let primary = format!("master mymaster {}", place(&servers[first]));
    hears(&mut subscriber, "+sdown", &primary);
    hears(&mut subscriber, "+odown", &primary);
    let member = &servers[left];
    assert_eq!(Group::named_by(member), Some(servers[first].port()));
    assert_eq!(
        fields(&member.ok("SENTINEL MASTER mymaster"))["flags"],
        "s_down,o_down,master,disconnected"
    );
    let quorum = member.run("SENTINEL CKQUORUM mymaster").text();
    assert!(quorum.starts_with("NOQUORUM 1 usable"), "{quorum}");

    member.ok("CONFIG SET group-command-timeout 100");
    until(SOON, "it names none", || Group::named_by(member).is_none());
    assert_eq!(member.ok("SENTINEL MASTERS").items(), []);
    for question in ["MASTER", "GET-MASTER-ADDR-BY-NAME"] {
        let reply = member.run(&format!("SENTINEL {question} mymaster"));
        assert!(reply.text().starts_with("IDONTKNOW"), "{reply:?}");
    }
    assert!(
        member
            .run("SENTINEL GET-MASTER-ADDR-BY-NAME other")
            .is_null()
    );
    assert_eq!(ports(member, "SENTINELS mymaster").len(), 2);
    let port = free_port();
    member.ok(&format!("CONFIG SET group-sentinel-port {port}"));
    let greeting = Conn::open(port).unwrap().run("HELLO 3");
    assert!(greeting.text().starts_with("IDONTKNOW"), "{greeting:?}");
    member.ok("HELLO 3");

    member.ok("CONFIG SET group-command-timeout 3000");
    servers[other].restart();
    let second = leader(&servers);
    let (old, new) = (place(&servers[first]), place(&servers[second]));
    hears(
        &mut subscriber,
        "+switch-master",
        &format!("mymaster {old} {new}"),
    );
    all_name(&servers, second);
}

#[test]
fn a_server_has_the_command_only_from_when_it_has_a_group() {
    let Some(servers) = plain::<1>(|| subject().set("appendonly", "yes")) else {
        return;
    };
    let mut conn = servers[0].conn();
    conn.ok("ACL SETUSER application on nopass +@all -@dangerous");
    let is_listed = |conn: &mut Conn| {
        ["COMMAND LIST", "ACL CAT admin"]
            .map(|line| (conn.ok(line).items()).contains(&Value::bulk("sentinel|failover")))
    };
    assert!((conn.run("SENTINEL MASTERS").text()).starts_with("ERR unknown command"));
    assert!(conn.run("ACL SETUSER other +sentinel").is_error());
    assert_eq!(conn.ok("COMMAND DOCS sentinel").items(), []);
    assert_eq!(is_listed(&mut conn), [false; 2]);
    let count = conn.ok("COMMAND COUNT").int().unwrap();

    conn.ok(&format!("CONFIG SET group {}", addresses(&servers)));
    all_name(&servers, 0);
    conn.ok("ACL SETUSER other +sentinel");
    assert_eq!(is_listed(&mut conn), [true; 2]);
    assert_eq!(conn.ok("COMMAND COUNT"), Value::Int(count + 1));
    assert!((conn.info("commandstats", "cmdstat_sentinel|ckquorum")).starts_with("calls="));
    conn.ok("AUTH application any");
    assert_eq!(conn.ok("SENTINEL MASTERS").items().len(), 1);
    assert!((conn.run("SENTINEL FAILOVER mymaster").text()).starts_with("NOPERM"));
}

/// Runs the programs that follow a failover across a handover, and again across the death of the leader.
fn libraries_follow_the_leader(password: Option<&str>) {
    let launch = || match password {
        Some(password) => (subject().set("requirepass", password)).login("default", password),
        None => subject(),
    };
    let Some(mut servers) = group_of(launch) else {
        return;
    };
    for kills in [false, true] {
        let first = is_whole(&servers);
        all_name(&servers, first);
        servers[first].ok("FLUSHALL");
        let ruby = interpreter("ruby", "redis-rb", &["-rredis", "-e1"]);
        let mut libraries = vec![
            (python(&["redis"]), "sentinel.py", "python"),
            (node(&["ioredis"]), "sentinel.js", "ioredis"),
            (node(&["redis"]), "sentinel-node-redis.js", "node-redis"),
            (ruby, "sentinel.rb", "ruby"),
        ];
        if password.is_none() {
            // This release of go-redis has no password for sentinels.
            libraries.push((go(&["gopkg.in/redis.v5"]), "sentinel.go", "go"));
            libraries.push((java_with_jedis(), "Sentinel.java", "jedis"));
        }
        // The first sentinel that they ask is the leader.
        let ports = [0, 1, 2].map(|n| servers[(first + n) % 3].port());
        let mut programs = Vec::new();
        for (with, file, name) in libraries {
            let Some(mut with) = with else { continue };
            with.envs(password.map(|password| ("REPRISE_PASSWORD", password)));
            programs.push((Program::start(with, file, &ports), name));
        }
        // Each writes its key in the loop that expects a failure: the leader may die before it has replied.
        for (_, name) in &programs {
            until(SOON * 3, &format!("{name} is ready"), || {
                servers[first].run(&format!("EXISTS ready:{name}")) == Value::Int(1)
            });
        }
        match kills {
            true => servers[first].kill(),
            false => drop(servers[first].ok("GROUP HANDOVER")),
        }
        let second = leader(&servers);
        for (program, name) in programs {
            program.succeeds();
            let followed = servers[second].run(&format!("EXISTS followed:{name}"));
            assert_eq!(followed, Value::Int(1), "{name}");
        }
    }
}

#[test]
fn libraries_follow_the_leader_without_a_password() {
    libraries_follow_the_leader(None);
}

#[test]
fn libraries_follow_the_leader_with_a_password() {
    libraries_follow_the_leader(Some("secret"));
}

#[test]
fn the_redis_crate_finds_the_leader_and_a_replica_also_after_a_failure() {
    let Some(mut servers) = group_of(subject) else {
        return;
    };
    // The crate insists that a sentinel has this role.
    let urls = Vec::from_iter(servers.iter().map(|server| {
        let port = free_port();
        server.ok(&format!("CONFIG SET group-sentinel-port {port}"));
        format!("redis://127.0.0.1:{port}")
    }));
    until(SOON, "that port names those of the others", || {
        let port = urls[0].rsplit(':').next().unwrap().parse().unwrap();
        let others = entries(&Conn::open(port).unwrap().ok("SENTINEL SENTINELS mymaster"));
        let is_named = |url: &String| others.iter().any(|one| url.ends_with(&one["port"]));
        others.len() == 2 && urls[1..].iter().all(is_named)
    });
    let connect = |kind| {
        let mut client =
            SentinelClient::build(urls.clone(), "mymaster".into(), None, kind).unwrap();
        eventually(SOON, "a connection", || client.get_connection().ok())
    };
    for (value, kills) in [(1, false), (2, true)] {
        if kills {
            servers[leader(&servers)].kill();
        }
        let () = connect(SentinelServerType::Master)
            .set("key", value)
            .unwrap();
        assert_eq!(connect(SentinelServerType::Replica).get("key"), Ok(value));
    }
}

#[test]
fn a_member_has_the_role_of_a_sentinel_on_that_port_alone() {
    let authority = Authority::new();
    authority.issue("server");
    let port = free_port();
    let launch = || {
        let launch = authority.serve(subject(), "server", free_port());
        (launch.set("group-sentinel-port", &port.to_string())).set("group-name", "shop")
    };
    let Some(mut servers) = plain::<1>(launch) else {
        return;
    };
    let role = || Conn::open(port).unwrap().run("ROLE");
    assert_eq!(role().items()[0].text(), "master");

    declare(&mut servers);
    leader(&servers);
    let [server] = &servers;
    let names = Value::Array(vec![Value::bulk("shop")]);
    let sentinel = Value::Array(vec![Value::bulk("sentinel"), names]);
    assert_eq!(role(), sentinel);
    assert_eq!(server.run("ROLE").items()[0].text(), "master");
    for (port, mode) in [(port, "sentinel"), (server.port(), "standalone")] {
        let mut conn = Conn::open(port).unwrap();
        assert_eq!(conn.info("server", "redis_mode"), mode);
        assert_eq!(conn.info("server", "server_mode"), mode);
        assert_eq!(conn.ok("HELLO 2").items()[9].text(), mode);
    }

    let in_use = format!("CONFIG SET group-sentinel-port {}", server.port());
    let refusal = server.run(&in_use);
    assert!(format!("{refusal:?}").contains("Unable to listen"));
    assert_eq!(role(), sentinel);

    server.ok("CONFIG SET tls-replication yes");
    assert_eq!(authority.connect(port, None).unwrap().run("ROLE"), sentinel);
    server.ok("CONFIG SET group-sentinel-port 0");
    assert!(Conn::open(port).is_err());
}
