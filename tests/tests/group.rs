//! Groups: what an operator does with them, and what happens to them on an ordinary day.

mod applications;
mod directives;
mod sentinel_clients;
mod shards;

use reprise_tests::files::copy;
use reprise_tests::server::{Launch, subject_is_oracle};
use reprise_tests::wait::{SOON, eventually, until};
use reprise_tests::{Server, Value, oracle, subject};
use std::fs;
use std::io::Write;

pub(crate) fn addresses(servers: &[Server]) -> String {
    let addresses: Vec<String> = servers.iter().map(address).collect();
    addresses.join(" ")
}

pub(crate) fn address(server: &Server) -> String {
    format!("127.0.0.1:{}", server.port())
}

/// Stops a server, and gives it these further directives.
pub(crate) fn configure(server: &mut Server, lines: &str) {
    if server.pid().is_some() {
        server.terminate();
    }
    let file = fs::File::options()
        .append(true)
        .open(server.path("server.conf"));
    // A machine that runs other tests may stall a server for longer than the default.
    writeln!(file.unwrap(), "appendonly yes\ngroup-timeout 1500\n{lines}").unwrap();
}

/// Servers that are in no group yet; `None` if the server under test is a Redis.
pub(crate) fn plain<const N: usize>(launch: impl Fn() -> Launch) -> Option<[Server; N]> {
    (!subject_is_oracle()).then(|| [(); N].map(|()| launch().start()))
}

fn declare(servers: &mut [Server]) {
    let line = format!("group {}", addresses(servers));
    servers.iter_mut().for_each(|s| configure(s, &line));
    servers.iter_mut().for_each(Server::restart);
}

pub(crate) fn group_of(launch: impl Fn() -> Launch) -> Option<[Server; 3]> {
    let mut servers = plain(launch)?;
    declare(&mut servers);
    is_whole(&servers);
    Some(servers)
}

pub(crate) fn info(server: &Server, field: &str) -> String {
    server.conn().info("replication", field)
}

/// The index of the leader, once it takes writes.
#[track_caller]
pub(crate) fn leader(servers: &[Server]) -> usize {
    eventually(SOON * 3, "a leader takes writes", || {
        let leads = |s: &Server| s.pid().is_some() && info(s, "group_state") == "leader";
        let index = servers.iter().position(leads)?;
        servers[index].run("SET probe 1").is_ok().then_some(index)
    })
}

/// Waits until all are members that have caught up, and returns the leader's index.
#[track_caller]
pub(crate) fn is_whole(servers: &[Server]) -> usize {
    let index = leader(servers);
    until(SOON * 3, "all are members, and have the data", || {
        let has_data = |s: &Server| {
            info(s, "master_link_status") == "up" || info(s, "group_state") == "witness"
        };
        let members = info(&servers[index], "group_members");
        let mut others = servers.iter().filter(|s| s.port() != servers[index].port());
        others.all(|s| members.contains(&info(s, "group_myid")) && has_data(s))
            && info(&servers[index], "group_absent_members") == "0"
    });
    let with_data = servers
        .iter()
        .filter(|s| info(s, "group_state") == "follower")
        .count();
    let mut conn = servers[index].conn();
    conn.ok("SET probe 1");
    assert_eq!(
        conn.run(&format!("WAITAOF 1 {with_data} 0")).items().len(),
        2
    );
    index
}

#[track_caller]
fn has_problem(server: &Server, text: &str) {
    until(SOON * 3, text, || {
        (server.run("GROUP STATUS").items()[5].text()).contains(text)
    });
}

fn get(servers: &[Server], key: &str) -> Value {
    servers[leader(servers)].run(&format!("GET {key}"))
}

fn wipe(server: &mut Server) {
    server.kill();
    fs::remove_dir_all(server.path("appendonlydir")).unwrap();
    fs::remove_file(server.path("group.conf")).unwrap();
    let _ = fs::remove_file(server.path("dump.rdb"));
}

#[test]
fn the_directive_alone_gives_a_group_that_survives_each_failure() {
    let Some(mut servers) = group_of(subject) else {
        return;
    };
    let first = leader(&servers);
    assert_eq!(
        servers[first].run("CONFIG GET appendfsync").items()[1].text(),
        "always"
    );
    servers[first].ok("SET key 1");
    servers[first].kill();
    assert_eq!(get(&servers, "key"), Value::bulk("1"));
    servers[leader(&servers)].ok("SET key 2");

    // All restart, and two return, of which one has missed the last write.
    servers.iter_mut().for_each(Server::kill);
    servers[first].restart();
    servers[(first + 1) % 3].restart();
    assert_eq!(get(&servers, "key"), Value::bulk("2"));
}

#[test]
fn an_orderly_stop_forgets_nothing_even_without_syncs() {
    let Some(mut servers) = group_of(|| subject().set("appendfsync", "everysec")) else {
        return;
    };
    servers[leader(&servers)].ok("SET key 1");
    for server in &mut servers {
        assert!(server.terminate().success());
    }
    servers[..2].iter_mut().for_each(Server::restart);
    assert_eq!(get(&servers, "key"), Value::bulk("1"));

    // A crash may have lost writes, which the third could have.
    servers[leader(&servers)].ok("SET key 2");
    until(SOON, "they acknowledge before they sync", || {
        let file = |server: &Server| fs::read_to_string(server.path("group.conf")).unwrap();
        servers[..2].iter().all(|s| file(s).contains("complete no"))
    });
    servers[..2].iter_mut().for_each(Server::kill);
    servers[..2].iter_mut().for_each(Server::restart);
    has_problem(&servers[0], "acknowledged writes may be only on");
    servers[2].restart();
    assert_eq!(get(&servers, "key"), Value::bulk("2"));
}

#[test]
fn a_member_keeps_its_seat_on_another_port_and_an_empty_server_takes_a_lost_one() {
    let Some(mut servers) = group_of(subject) else {
        return;
    };
    let index = (leader(&servers) + 1) % 3;
    let name = info(&servers[index], "group_myid");
    let mut moved = subject().start();
    servers[index].terminate();
    moved.terminate();
    copy(
        &servers[index].path("appendonlydir"),
        &moved.path("appendonlydir"),
    );
    fs::copy(servers[index].path("group.conf"), moved.path("group.conf")).unwrap();
    servers[index] = moved;
    let line = format!("group {}", addresses(&servers));
    configure(&mut servers[index], &line);
    servers[index].restart();
    let first = is_whole(&servers);
    assert_eq!(info(&servers[index], "group_myid"), name);
    until(SOON, "its seat has the new address", || {
        let seats = servers[first].run("GROUP STATUS").items()[17].items();
        (seats.iter()).any(|seat| seat.items()[1].text() == address(&servers[index]))
    });

    servers[first].ok("SET key 1");
    wipe(&mut servers[index]);
    servers[index].restart();
    let last = is_whole(&servers);
    assert!(!info(&servers[last], "group_members").contains(&name));
    servers[last].kill();
    assert_eq!(get(&servers, "key"), Value::bulk("1"));
}

#[test]
fn an_empty_majority_waits_for_the_operator_and_replaces_nothing() {
    let Some(mut servers) = group_of(subject) else {
        return;
    };
    servers[leader(&servers)].ok("SET key 1");
    is_whole(&servers);
    servers[2].kill();
    servers[..2].iter_mut().for_each(wipe);
    servers[..2].iter_mut().for_each(Server::restart);
    has_problem(&servers[0], "founding needs all members");
    servers[2].restart();
    has_problem(&servers[2], "GROUP RECOVER");
    has_problem(&servers[0], "waits for the leader of the group");
    let refusal = servers[0].run("GROUP RECOVER FORCE").text();
    assert!(refusal.contains("has newer data"), "{refusal}");
    let warning = servers[2].run("GROUP RECOVER").text();
    assert!(
        warning.contains("may have been acknowledged by")
            && warning.contains(&address(&servers[0]))
    );
    let reply = eventually(SOON, "it has reached itself at its address", || {
        let reply = servers[2].run("GROUP RECOVER FORCE");
        (!reply.text().contains("at none of the addresses")).then_some(reply)
    });
    assert!(reply.is_ok(), "{reply:?}");
    is_whole(&servers);
    servers[2].kill();
    assert_eq!(get(&servers, "key"), Value::bulk("1"));
}

#[test]
fn a_group_is_founded_on_one_servers_data_and_never_chooses_between_two() {
    let Some(mut servers) = plain::<3>(subject) else {
        return;
    };
    for (server, value) in servers[1..].iter().zip(["other", "ours"]) {
        server.ok(&format!("SET key {value}"));
        server.ok("SAVE");
    }
    declare(&mut servers);
    has_problem(&servers[0], "have different data");
    servers[1].ok("GROUP JOIN");
    assert_eq!(is_whole(&servers), 2);
    assert_eq!(get(&servers, "key"), Value::bulk("ours"));
    assert!(servers[1].run("GROUP JOIN").is_error());
}

#[test]
fn a_primary_and_its_replicas_become_a_group_while_a_client_writes() {
    for replicas_to_ack in ["0", "1"] {
        let launch = || {
            (subject()
                .set("appendonly", "yes")
                .set("group-timeout", "1500"))
            .set("repl-diskless-sync-delay", "0")
            .set("min-replicas-to-ack", replicas_to_ack)
        };
        let Some(mut servers) = plain::<3>(launch) else {
            return;
        };
        for replica in &servers[1..] {
            replica.ok(&format!("REPLICAOF 127.0.0.1 {}", servers[0].port()));
        }
        until(SOON * 2, "the replicas have the data", || {
            let mut conn = servers[0].conn();
            conn.run("SET probe 1").is_ok() && conn.run("WAIT 2 100") == Value::Int(2)
        });
        let (mut writer, mut count) = (servers[0].conn(), 0);
        for server in servers.iter().rev() {
            assert!(
                server
                    .conn()
                    .cmd(&["CONFIG", "SET", "group", &addresses(&servers)])
                    .is_ok()
            );
        }
        until(SOON * 3, "the primary leads a whole group", || {
            count += 1;
            assert_eq!(writer.run("INCR count"), Value::Int(count));
            info(&servers[0], "group_has_leader") == "1"
                && info(&servers[0], "group_absent_members") == "0"
        });
        assert_eq!(is_whole(&servers), 0);
        assert_eq!(servers[0].conn().info("stats", "sync_full"), "2");
        assert!(servers[1].run("REPLICAOF NO ONE").is_error());
        servers[0].kill();
        assert_eq!(get(&servers, "count"), Value::bulk(count.to_string()));
    }
}

#[test]
fn members_are_added_and_removed_and_the_leader_hands_over() {
    let Some(three) = group_of(subject) else {
        return;
    };
    let mut servers = Vec::from(three);
    let first = leader(&servers);
    servers[first].ok("SET key 1");
    servers.push(subject().start());
    let line = format!("group {}", addresses(&servers));
    configure(&mut servers[3], &line);
    servers[3].restart();
    servers[first].ok(&format!("GROUP ADD {}", address(&servers[3])));
    is_whole(&servers);
    assert_eq!(info(&servers[first], "group_quorum"), "3");

    let order = format!("GROUP HANDOVER {}", address(&servers[3]));
    until(SOON, "it has caught up", || {
        servers[first].run(&order).is_ok()
    });
    assert_eq!(is_whole(&servers), 3);
    assert!(servers[3].run("GROUP REMOVE 127.0.0.1:1").is_error());
    assert!(servers[3].run("GROUP ADD nonsense").is_error());
    servers[3].ok(&format!("GROUP REMOVE {}", address(&servers[3])));
    has_problem(&servers[3], "not a member");
    servers.truncate(3);

    let last = is_whole(&servers);
    assert!(servers[last].terminate().success());
    assert!(servers[last].log().contains("Handing the group over"));
    assert_eq!(get(&servers, "key"), Value::bulk("1"));
}

#[test]
fn a_leader_without_a_majority_answers_with_an_error() {
    let Some(servers) = group_of(|| subject().set("group-command-timeout", "2000")) else {
        return;
    };
    let first = leader(&servers);
    let others = || servers.iter().filter(|s| s.port() != servers[first].port());
    others().for_each(|server| server.signal("STOP"));
    assert!(servers[first].run("SET key 1").is_error());
    assert!(servers[first].run("GET key").is_error());
    others().for_each(|server| server.signal("CONT"));
    is_whole(&servers);
}

#[test]
fn another_member_takes_over_from_one_whose_script_does_not_end() {
    let Some(servers) = group_of(|| subject().set("busy-reply-threshold", "100")) else {
        return;
    };
    let first = leader(&servers);
    let member = &servers[first];
    member.ok("SET key old");
    member.ok("CONFIG SET group-command-timeout 200");
    let script = "redis.call('set', 'key', 'new') while true do end";
    assert!(!member.conn().cmd(&["EVAL", script, "0"]).is_ok());
    until(SOON * 3, "it has discarded the write", || {
        member.log().contains("The script's writes are discarded")
    });
    member.ok("CONFIG SET group-command-timeout 3000");
    is_whole(&servers);
    for server in &servers {
        let mut conn = server.conn();
        conn.ok("READONLY");
        assert_eq!(conn.run("GET key"), Value::bulk("old"));
    }
}

#[test]
fn a_witness_makes_two_servers_enough_and_knows_which_is_out_of_step() {
    let Some(mut servers) = plain::<3>(subject) else {
        return;
    };
    configure(&mut servers[2], "group-witness yes");
    declare(&mut servers);
    let first = is_whole(&servers);
    let second = 1 - first;
    servers[first].ok("SET key 1");
    servers[first].kill();
    assert_eq!(get(&servers, "key"), Value::bulk("1"));
    servers[second].ok("SET key 2");
    servers[second].kill();
    servers[first].restart();
    has_problem(&servers[first], "acknowledged writes may be only on");
    servers[second].restart();
    is_whole(&servers);
    assert_eq!(get(&servers, "key"), Value::bulk("2"));
    let mut at_witness = servers[2].conn();
    at_witness.ok("CLIENT FORWARD OFF");
    assert!(!at_witness.run("INFO keyspace").text().contains("db0"));
}

#[test]
fn a_backup_is_restored_into_a_running_group() {
    let Some(mut servers) = group_of(subject) else {
        return;
    };
    let first = leader(&servers);
    servers[first].ok("SET key old");
    until(SOON, "a snapshot", || servers[first].run("SAVE").is_ok());
    let backup = fs::read(servers[first].path("dump.rdb")).unwrap();
    fs::write(servers[first].path("backup.rdb"), &backup).unwrap();
    fs::write(servers[first].path("cut.rdb"), &backup[..backup.len() - 20]).unwrap();
    servers[first].ok("MSET key new later 1");
    for file in ["missing.rdb", "cut.rdb", "../backup.rdb"] {
        let reply = servers[first].run(&format!("GROUP RESTORE {file}"));
        assert!(reply.text().starts_with("ERR"), "{reply:?}");
        assert_eq!(get(&servers, "key"), Value::bulk("new"));
    }
    assert!(
        servers[(first + 1) % 3]
            .run("GROUP RESTORE backup.rdb")
            .is_error()
    );
    servers[first].ok("GROUP RESTORE backup.rdb");

    servers.iter_mut().for_each(Server::kill);
    servers[(first + 1) % 3].restart();
    servers[(first + 2) % 3].restart();
    assert_eq!(get(&servers, "key"), Value::bulk("old"));
    assert!(get(&servers, "later").is_null());
    servers[first].restart();
    is_whole(&servers);
}

/// The member would serve stale data, and acknowledge writes that the group drops.
#[test]
fn a_member_does_not_start_without_its_directive() {
    let Some(mut servers) = group_of(subject) else {
        return;
    };
    let (line, name) = (
        format!("group {}", addresses(&servers)),
        info(&servers[0], "group_myid"),
    );
    configure(&mut servers[0], "group \"\"");
    let log = servers[0].restart_fails();
    assert!(
        log.contains("'group HOST:PORT ...' is missing") && log.contains("/group.conf"),
        "{log}"
    );
    configure(&mut servers[0], &line);
    servers[0].restart();
    is_whole(&servers);
    assert_eq!(info(&servers[0], "group_myid"), name);
}

#[test]
fn a_member_that_has_served_alone_does_not_return_with_its_writes() {
    let Some(mut servers) = group_of(subject) else {
        return;
    };
    let line = format!("group {}", addresses(&servers));
    configure(&mut servers[0], "group \"\"");
    fs::remove_file(servers[0].path("group.conf")).unwrap();
    servers[0].restart();
    servers[0].ok("SET own 1");
    configure(&mut servers[0], &line);
    servers[0].restart();
    has_problem(&servers[0], "data of its own");
    servers[0].ok("GROUP JOIN");
    is_whole(&servers);
    assert!(!servers[0].run("INFO keyspace").text().contains("keys=2"));
    assert!(get(&servers, "own").is_null());
}

#[test]
fn a_witness_lets_go_of_a_group_whose_disks_are_all_lost() {
    let Some(mut servers) = plain::<3>(subject) else {
        return;
    };
    configure(&mut servers[2], "group-witness yes");
    declare(&mut servers);
    is_whole(&servers);
    // The leader can commit its first mark without the witness.
    until(SOON, "the witness has recorded the group", || {
        let record = fs::read_to_string(servers[2].path("group.conf")).unwrap();
        record.contains(&address(&servers[0]))
    });
    servers[..2].iter_mut().for_each(wipe);
    servers[0].restart();
    has_problem(&servers[2], "majority");
    assert!(servers[2].run("GROUP JOIN").is_error());
    servers[1].restart();
    until(SOON * 3, "it says what to do", || {
        (servers[2].run("GROUP RECOVER").text()).contains("GROUP JOIN")
    });
    servers[2].ok("GROUP JOIN");
    is_whole(&servers);
}

#[test]
fn users_and_directives_reach_a_member_that_was_away_while_its_password_changed() {
    let launch = || {
        (subject().set("requirepass", "old"))
            .set("user", "admin on >pw +@all ~* &*")
            .login("admin", "pw")
    };
    let Some(mut servers) = group_of(launch) else {
        return;
    };
    let first = leader(&servers);
    let (follower, away) = ((first + 1) % 3, (first + 2) % 3);
    let set = |server: &Server, line: &str| until(SOON * 3, line, || server.run(line).is_ok());
    // The reply also says that all have the key with which members log in.
    set(&servers[follower], "ACL SETUSER app on nopass");
    servers[away].terminate();
    set(
        &servers[follower],
        "CONFIG SET requirepass new slowlog-max-len 7",
    );
    assert!(servers[follower].run("AUTH old").is_error());

    servers[first].kill();
    servers[away].restart();
    servers[leader(&servers)].ok("AUTH new");
    until(SOON, "the member has caught up", || {
        servers[away].run("CONFIG GET slowlog-max-len").items()[1].text() == "7"
    });
    assert!(servers[away].run("AUTH old").is_error());
}

#[test]
fn redis_reads_the_stream_and_the_files_of_a_group() {
    let (Some(redis), Some(mut servers)) = (oracle(), group_of(subject)) else {
        return;
    };
    let index = leader(&servers);
    let (member, mut replica) = (&mut servers[index], redis.set("appendonly", "yes").start());
    replica.ok(&format!("REPLICAOF 127.0.0.1 {}", member.port()));
    until(SOON * 2, "Redis is connected, but no member", || {
        info(member, "group_outsiders") == "1"
    });
    member.ok("ACL SETUSER app on >pw");
    member.ok("SET key value");
    until(SOON, "Redis has the write", || {
        replica.run("GET key") == Value::bulk("value")
    });
    assert!(!replica.log().contains("CRITICAL"), "{}", replica.log());

    member.terminate();
    replica.kill();
    fs::remove_dir_all(replica.path("appendonlydir")).expect("its own files");
    fs::rename(member.path("appendonlydir"), replica.path("appendonlydir")).expect("ours");
    replica.restart();
    assert_eq!(replica.run("GET key"), Value::bulk("value"));
}
