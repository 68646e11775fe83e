//! Replication groups: with `min-replicas-to-ack`, no promotion loses an acknowledged write.

use reprise_tests::cluster::Cluster;
use reprise_tests::server::{Launch, free_port, subject_is_oracle};
use reprise_tests::wait::{SOON, until};
use reprise_tests::{Server, Value, oracle, subject};
use std::fs;
use std::time::Duration;

const REFUSED: &str = "NOREPLICAS Not enough good replicas to write.";

fn member() -> Launch {
    subject()
        .set("min-replicas-to-ack", "1")
        .set("repl-diskless-sync-delay", "0")
        .set("save", "\"\"")
}

fn durable_member() -> Launch {
    member()
        .set("appendonly", "yes")
        .set("appendfsync", "always")
}

fn info(server: &Server, field: &str) -> String {
    server.conn().info("replication", field)
}

fn follow(replica: &Server, primary: &Server) {
    replica.ok(&format!("REPLICAOF 127.0.0.1 {}", primary.port()));
}

/// Lets a replica miss all that follows.
fn cut_off(replica: &Server) {
    replica.ok(&format!("REPLICAOF 127.0.0.1 {}", free_port()));
}

#[track_caller]
fn takes_writes(primary: &Server) {
    until(SOON * 2, "a write is acknowledged", || {
        primary.run("SET probe 1").is_ok()
    });
}

#[track_caller]
fn all_are_members(servers: &[&Server]) {
    until(SOON * 2, "any one of them may fail", || {
        let mut infos = servers.iter().map(|server| server.run("INFO replication"));
        infos.all(|info| info.text().contains("group_spare_members:1"))
    });
}

/// A primary and two replicas, of which one has to acknowledge a write; `None` if the server under test is a Redis.
fn three(launch: fn() -> Launch) -> Option<[Server; 3]> {
    if subject_is_oracle() {
        return None;
    }
    let servers = [(); 3].map(|()| launch().start());
    follow(&servers[1], &servers[0]);
    follow(&servers[2], &servers[0]);
    all_are_members(&servers.each_ref());
    takes_writes(&servers[0]);
    Some(servers)
}

#[test]
fn a_promoted_replica_fetches_what_only_the_other_one_has() {
    let Some([mut old, ahead, behind]) = three(member) else {
        return;
    };
    let mut writer = old.conn();
    writer.ok("SELECT 3");
    writer.ok("SET key 1");
    assert_eq!(writer.run("WAIT 2 0"), Value::Int(2));
    cut_off(&behind);
    writer.ok("SET key 2");
    old.kill();

    behind.ok("REPLICAOF NO ONE");
    follow(&ahead, &behind);
    takes_writes(&behind);
    let mut reader = behind.conn();
    reader.ok("SELECT 3");
    assert_eq!(reader.run("GET key"), Value::bulk("2"));
    for server in [&ahead, &behind] {
        assert_eq!(server.conn().info("stats", "sync_full"), "0");
    }
}

#[test]
fn without_a_quorum_nothing_is_served_until_the_operator_accepts_the_loss() {
    let Some([mut old, mut ahead, behind]) = three(member) else {
        return;
    };
    cut_off(&behind);
    old.ok("SET key acknowledged");
    old.kill();
    ahead.kill();

    behind.ok("REPLICAOF NO ONE");
    let newcomer = member().start();
    follow(&newcomer, &behind);
    until(SOON, "the new replica is connected", || {
        info(&behind, "group_outsiders") == "1"
    });
    assert_eq!(behind.run("SET other 1"), Value::error(REFUSED));
    let mut reader = behind.conn();
    reader.send(&["GET", "key"]);
    assert_eq!(reader.try_reply(Duration::from_millis(100)), Ok(None));

    behind.ok("CONFIG SET min-replicas-to-ack 0");
    assert_eq!(reader.reply(), Value::NullBulk);
    behind.ok("CONFIG SET min-replicas-to-ack 1");
    takes_writes(&behind);
    until(SOON, "it begins a new group", || {
        info(&behind, "group_members").contains(',')
    });
}

/// The old primary still runs, and gets a new replica: a Redis, which acknowledges whatever it is sent.
#[test]
fn a_deposed_primary_acknowledges_nothing_and_gives_its_writes_up() {
    let (Some(redis), Some([old, new, other])) = (oracle(), three(durable_member)) else {
        return;
    };
    new.ok("REPLICAOF NO ONE");
    follow(&other, &new);
    takes_writes(&new);
    let newcomer = redis.start();
    follow(&newcomer, &old);
    until(SOON, "the new replica is connected", || {
        info(&old, "group_outsiders") == "1"
    });

    let mut writer = old.conn();
    writer.send(&["SET", "key", "lost"]);
    until(SOON, "the newcomer has the write", || {
        newcomer.run("GET key") == Value::bulk("lost")
    });
    assert_eq!(writer.try_reply(Duration::from_millis(100)), Ok(None));
    follow(&old, &new);
    assert_eq!(writer.reply(), Value::Closed);
    until(SOON, "it has the new primary's data", || {
        info(&old, "master_link_status") == "up"
    });
    assert_eq!(old.run("GET key"), Value::NullBulk);
    assert!(old.log().contains("never acknowledged"), "{}", old.log());
}

#[test]
fn a_primary_that_comes_back_empty_gets_its_data_from_the_replicas() {
    for loses_its_name in [false, true] {
        let Some([mut primary, _first, _second]) = three(member) else {
            return;
        };
        primary.ok("SET key value");
        primary.kill();
        if loses_its_name {
            let name = format!("replication-{}.conf", primary.port());
            fs::remove_file(primary.path(&name)).expect("its promise");
        }
        primary.restart();
        takes_writes(&primary);
        assert_eq!(primary.run("GET key"), Value::bulk("value"));
    }
}

/// A member that starts on another port does not find its file, either.
#[test]
fn a_primary_that_comes_back_empty_spares_a_replica_that_has_lost_its_name() {
    let Some([mut primary, mut replica, mut other]) = three(durable_member) else {
        return;
    };
    let mut writer = primary.conn();
    writer.ok("SET key value");
    writer.ok("WAITAOF 0 2 0");
    for server in [&mut primary, &mut replica, &mut other] {
        server.kill();
    }
    fs::remove_dir_all(primary.path("appendonlydir")).expect("its data");
    fs::remove_file(primary.path("dump.rdb")).ok();
    for server in [&mut primary, &mut replica] {
        let name = format!("replication-{}.conf", server.port());
        fs::remove_file(server.path(&name)).expect("its promise");
    }
    primary.restart();
    let conf = fs::read_to_string(replica.path("server.conf")).expect("its configuration");
    let conf = format!("{conf}replicaof 127.0.0.1 {}\n", primary.port());
    fs::write(replica.path("server.conf"), conf).expect("its configuration");
    replica.restart();
    until(SOON * 2, "the primary says why it waits", || {
        assert_eq!(primary.run("SET other 1"), Value::error(REFUSED));
        assert_eq!(replica.run("GET key"), Value::bulk("value"));
        primary.log().contains("but not its replication-PORT.conf")
    });

    other.restart();
    follow(&other, &primary);
    until(SOON * 2, "it has the data", || {
        primary.log().contains("The newer data has been fetched")
    });
    primary.ok("CONFIG SET min-replicas-to-ack 0");
    assert_eq!(primary.run("GET key"), Value::bulk("value"));
}

#[test]
fn a_shard_keeps_its_keys_when_its_primary_comes_back_empty() {
    if subject_is_oracle() {
        return;
    }
    let mut cluster = Cluster::create((0..9).map(|_| member()).collect(), 2);
    all_are_members(&cluster.running().collect::<Vec<_>>());
    for node in &cluster.nodes {
        node.ok("CONFIG SET cluster-replica-no-failover yes");
    }
    // The first node has the slot of `b`.
    let primary = &mut cluster.nodes[0];
    let is_written = |primary: &Server| primary.run("SET {b}probe 1").is_ok();
    until(SOON * 2, "a write is acknowledged", || is_written(primary));
    primary.ok("SET b value");
    primary.kill();
    let name = format!("replication-{}.conf", primary.port());
    fs::remove_file(primary.path(&name)).expect("its promise");
    primary.restart();
    until(SOON * 2, "it takes writes again", || is_written(primary));
    assert_eq!(primary.run("GET b"), Value::bulk("value"));
}

/// Two servers have talked to the primary, but got none of its data. Or one has, and the other is new.
#[test]
fn servers_that_know_of_a_group_begin_no_second_one() {
    for is_new in [false, true] {
        let Some([primary, replica, _other]) = three(member) else {
            return;
        };
        primary.ok("SET key value");
        primary.ok("CONFIG SET repl-diskless-sync-delay 1000");
        let [promoted, follower] = [(); 2].map(|()| member().start());
        for server in [&follower, &promoted].iter().take(2 - usize::from(is_new)) {
            follow(server, &primary);
            let file = server.path(&format!("replication-{}.conf", server.port()));
            until(SOON, "it has promised the primary's term", || {
                let text = fs::read_to_string(&file).unwrap_or_default();
                text.contains(&info(&primary, "group_myid"))
            });
        }
        promoted.ok("REPLICAOF NO ONE");
        follow(&follower, &promoted);
        until(SOON * 2, "it says whom it waits for", || {
            assert_eq!(promoted.run("SET other 1"), Value::error(REFUSED));
            promoted.log().contains("No data is served")
        });
        primary.ok("CONFIG SET repl-diskless-sync-delay 0");
        follow(&primary, &promoted);
        follow(&replica, &promoted);
        takes_writes(&promoted);
        assert_eq!(promoted.run("GET key"), Value::bulk("value"));
    }
}

/// A group that has never had a leader has nothing to lose, whatever its members are told meanwhile.
#[test]
fn a_group_that_has_not_begun_begins_with_any_primary() {
    if subject_is_oracle() {
        return;
    }
    let [first, second, new] = [(); 3].map(|()| member().set("min-replicas-to-ack", "2").start());
    follow(&second, &first);
    until(SOON, "one of two replicas is there", || {
        info(&second, "master_link_status") == "up"
    });
    let name = info(&first, "group_myid");
    follow(&first, &second);
    until(SOON, "it has asked its own replica", || {
        first.log().contains("Master replied to PING")
    });
    follow(&first, &new);
    follow(&second, &new);
    takes_writes(&new);
    assert_eq!(info(&first, "group_myid"), name);
}

#[test]
fn the_group_goes_on_after_all_were_killed() {
    for launch in [member, durable_member] {
        let Some(mut servers) = three(launch) else {
            return;
        };
        servers[0].ok("SET key value");
        let is_durable = servers[0].conn().info("persistence", "aof_enabled") == "1";
        servers.iter_mut().for_each(Server::kill);
        servers.iter_mut().for_each(Server::restart);
        follow(&servers[0], &servers[2]);
        follow(&servers[1], &servers[2]);
        takes_writes(&servers[2]);
        let kept = servers[2].run("GET key") == Value::bulk("value");
        assert_eq!(kept, is_durable);
    }
}

#[test]
fn two_of_three_go_on_after_all_were_stopped_in_order() {
    let Some(mut servers) = three(|| member().set("appendonly", "yes")) else {
        return;
    };
    servers[0].ok("SET key value");
    for server in &mut servers {
        server.terminate();
    }
    servers[1..].iter_mut().for_each(Server::restart);
    follow(&servers[1], &servers[2]);
    takes_writes(&servers[2]);
    assert_eq!(servers[2].run("GET key"), Value::bulk("value"));
}

#[test]
fn a_primary_reads_without_its_replicas_unless_one_of_them_runs() {
    let Some([primary, mut first, mut second]) = three(member) else {
        return;
    };
    primary.ok("SET key value");
    first.kill();
    second.kill();
    assert_eq!(primary.run("GET key"), Value::bulk("value"));
    first.restart();
    until(SOON, "it may have a successor", || {
        primary.run("GET key").text().starts_with("MASTERDOWN")
    });
}

#[test]
fn a_member_that_comes_late_keeps_its_data_from_two_that_came_back_empty() {
    for is_written in [false, true] {
        let Some([mut primary, mut replica, mut late]) = three(durable_member) else {
            return;
        };
        let mut writer = primary.conn();
        writer.ok("SET key value");
        writer.ok("WAITAOF 0 2 0");
        late.kill();
        for server in [&mut primary, &mut replica] {
            server.kill();
            fs::remove_dir_all(server.path("appendonlydir")).expect("its data");
            let name = format!("replication-{}.conf", server.port());
            fs::remove_file(server.path(&name)).expect("its promise");
            server.restart();
        }
        follow(&replica, &primary);
        until(SOON, "they have begun a group", || {
            info(&primary, "group_members").contains(',')
        });
        if is_written {
            takes_writes(&primary);
        }
        late.restart();
        follow(&late, &primary);
        let outcome = match is_written {
            true => "send it GROUP JOIN",
            false => "The newer data has been fetched",
        };
        until(SOON, outcome, || primary.log().contains(outcome));
        assert_eq!(late.run("GET key"), Value::bulk("value"));
        if is_written {
            late.ok("GROUP JOIN");
            all_are_members(&[&primary, &replica, &late]);
        } else {
            primary.ok("CONFIG SET min-replicas-to-ack 0");
            assert_eq!(primary.run("GET key"), Value::bulk("value"));
        }
    }
}

#[test]
fn a_new_server_takes_the_place_of_one_that_is_gone() {
    let Some([mut primary, first, mut gone]) = three(member) else {
        return;
    };
    let name = info(&gone, "group_myid");
    gone.kill();
    let newcomer = member().start();
    follow(&newcomer, &primary);
    all_are_members(&[&primary, &first, &newcomer]);
    until(SOON, "the old member has been dropped", || {
        !info(&newcomer, "group_members").contains(&name)
    });
    primary.ok("SET key value");
    primary.kill();
    newcomer.ok("REPLICAOF NO ONE");
    follow(&first, &newcomer);
    takes_writes(&newcomer);
    assert_eq!(newcomer.run("GET key"), Value::bulk("value"));
}

#[test]
fn failover_hands_the_group_over() {
    let Some([old, new, _other]) = three(durable_member) else {
        return;
    };
    old.ok("SET key value");
    old.ok(&format!("FAILOVER TO 127.0.0.1 {}", new.port()));
    takes_writes(&new);
    assert_eq!(new.run("GET key"), Value::bulk("value"));
    assert_eq!(new.conn().info("stats", "sync_full"), "0");
}

/// A snapshot names the members of its group. A server that is none of them does not wait for them.
#[test]
fn a_backup_begins_a_group_of_its_own() {
    let Some([primary, _first, _second]) = three(member) else {
        return;
    };
    primary.ok("SET key value");
    primary.ok("SAVE");
    let restored = member().start_with(|dir| {
        fs::copy(primary.path("dump.rdb"), dir.join("dump.rdb")).expect("a copy");
    });
    let replica = member().start();
    follow(&replica, &restored);
    takes_writes(&restored);
    assert_eq!(restored.run("GET key"), Value::bulk("value"));
}

#[test]
fn redis_reads_the_stream_and_the_files_of_a_group() {
    let (Some(redis), Some([mut primary, _first, _second])) = (oracle(), three(durable_member))
    else {
        return;
    };
    let replica = redis.start();
    follow(&replica, &primary);
    until(SOON * 2, "Redis is connected, but no member", || {
        info(&primary, "group_outsiders") == "1"
    });
    primary.ok("SET key value");
    until(SOON, "Redis has the write", || {
        replica.run("GET key") == Value::bulk("value")
    });
    assert!(!replica.log().contains("CRITICAL"), "{}", replica.log());

    primary.ok("CONFIG SET min-replicas-to-ack 0");
    primary.terminate();
    let mut reader = oracle().expect("Redis").set("appendonly", "yes").start();
    reader.kill();
    fs::remove_dir_all(reader.path("appendonlydir")).expect("its own files");
    fs::rename(primary.path("appendonlydir"), reader.path("appendonlydir")).expect("ours");
    reader.restart();
    assert_eq!(reader.run("GET key"), Value::bulk("value"));
}
