//! The clients of all members are those of one server.

use alloc::format;
use alloc::vec::Vec;

use super::Group;
use crate::features::forwarding::state::frames::TAIL_MAX;
use crate::random::Random;

#[test]
fn a_client_has_its_name_and_id_at_each_member_and_under_each_leader() {
    let mut group = Group::new();
    let [named, asker] = group.clients();
    assert_eq!(
        group.run(named, "CLIENT SETNAME worker|SELECT 3"),
        "+OK +OK"
    );
    let id = group.run(named, "CLIENT ID");
    assert_ne!(id, group.run(asker, "CLIENT ID"));
    for _ in 0..3 {
        let line = group.run(asker, &format!("CLIENT LIST ID {}", &id[1..]));
        let address = format!(" addr=127.0.0.1:{} ", 50_000 + named.1);
        for field in [" name=worker ", " db=3 ", &address] {
            assert!(line.contains(field), "{line}");
        }
        assert_eq!(group.run(named, "CLIENT ID"), id);
        group.hand_over();
    }
    group.send(named, "BLPOP none 0");
    assert_eq!(
        group.run(asker, &format!("CLIENT UNBLOCK {}", &id[1..])),
        ":1"
    );
    assert_eq!(group.heard(named), "*-1");
    assert_eq!(
        group.run(asker, &format!("CLIENT KILL ID {}", &id[1..])),
        ":1"
    );
    assert!(group.is_closed(named));
}

#[test]
fn a_password_that_was_withdrawn_while_a_member_was_away_gets_nobody_in() {
    let mut group = Group::new();
    let member = group.followers[0];
    group.trio.write("ACL SETUSER app on >old >kept +@all ~*");
    group.trio.kill(member, reprise_test_disk::Loss::All);
    group.trio.write("ACL SETUSER app <old");
    group.trio.start(member);
    let [old, kept] = ["old", "kept"].map(|password| {
        let client = group.connect(member);
        let node = group.trio.node(member);
        assert_eq!(node.send(client.1, &format!("AUTH app {password}")), "+OK");
        assert_eq!(node.send(client.1, "INCR n"), "");
        client
    });
    group.trio.advance(1500);
    assert!(group.is_closed(old));
    assert_eq!([old, kept].map(|client| group.heard(client)), ["", ":1"]);
}

#[test]
fn the_slow_log_has_nothing_that_members_say_to_each_other() {
    let mut group = Group::new();
    let [client, _] = group.clients();
    group.run(
        client,
        "CONFIG SET slowlog-log-slower-than 0|SLOWLOG RESET|SET k v",
    );
    group.trio.advance(500);
    assert_eq!(group.run(client, "SLOWLOG LEN"), ":2");
}

#[test]
fn a_pause_of_writes_lets_a_script_be_loaded() {
    let mut group = Group::new();
    let [client, _] = group.clients();
    let replies = group.run(client, "CLIENT PAUSE 100000 WRITE|SCRIPT LOAD return");
    assert!(replies.starts_with("+OK $40 "), "{replies}");
}

#[test]
fn the_slow_log_names_the_client() {
    let mut group = Group::new();
    let [named, asker] = group.clients();
    group.trio.write("CONFIG SET slowlog-log-slower-than 0");
    assert_eq!(group.run(named, "CLIENT SETNAME worker|SET k v"), "+OK +OK");
    let entry = group.run(asker, "SLOWLOG GET 9");
    assert!(
        entry.contains(&format!(
            "$1 k $1 v $15 127.0.0.1:{} $6 worker",
            50_000 + named.1
        )),
        "{entry}"
    );
}

#[test]
fn subscribers_count_and_get_each_message_and_event_once_under_each_leader() {
    let mut group = Group::new();
    let subscribers = [0, 1, 2].map(|member| group.connect(member));
    for subscriber in subscribers {
        group.trio.node(subscriber.0).run("CLIENT FORWARD OFF");
        group
            .trio
            .node(subscriber.0)
            .run("CONFIG SET notify-keyspace-events Ex");
        group.run(subscriber, "SUBSCRIBE news __keyevent@0__:expired");
    }
    let [client, _] = group.clients();
    for _ in 0..3 {
        let replies = group.run(client, "PUBSUB NUMSUB news|PUBLISH news 1|SET k v PX 1");
        assert_eq!(replies, "*2 $4 news :3 :3 +OK");
        group.trio.advance(200);
        for subscriber in subscribers {
            assert_eq!(
                group.heard(subscriber),
                "*3 $7 message $4 news $1 1 *3 $7 message $22 __keyevent@0__:expired $1 k"
            );
        }
        group.hand_over();
    }
}

#[test]
fn a_subscriber_that_has_left_does_not_count_for_the_next_request() {
    let mut group = Group::new();
    let member = group.followers[0];
    let [subscriber, publisher] = [(); 2].map(|()| group.connect(member));
    group.run(subscriber, "SUBSCRIBE news");
    // Both frames reach the leader at once.
    (group.trio.node(member)).lose(crate::engine::tests::node::client(subscriber.1));
    assert_eq!(group.run(publisher, "PUBLISH news 1"), ":0");
}

#[test]
fn no_message_follows_a_reset() {
    let mut group = Group::new();
    let [subscriber, _] = group.clients();
    group.run(subscriber, "SUBSCRIBE news");
    let (member, tunnel) = group.tunnel(subscriber.0);
    let (leader, far_end) = group.trio.far_end((member, tunnel));
    group.trio.deaf.push((member, tunnel));
    group.trio.write("PUBLISH news 1");
    let frames = group.trio.node(leader).sent(far_end);
    // Both arrive before the engine settles.
    let node = group.trio.node(member);
    node.feed(subscriber.1, b"RESET\r\n", 0);
    node.receive(tunnel, &frames);
    assert_eq!(group.heard(subscriber), "+RESET");
}

#[test]
fn a_transaction_may_change_its_connection() {
    let mut group = Group::new();
    let [client, other] = group.clients();
    let replies = group.run(client, "MULTI|INCR n|CLIENT SETNAME a|SUBSCRIBE news|EXEC");
    assert!(
        replies.ends_with("*3 :1 +OK *3 $9 subscribe $4 news :1"),
        "{replies}"
    );
    group.hand_over();
    assert_eq!(group.run(other, "PUBLISH news 1"), ":1");
    assert_eq!(
        group.run(client, "RESET"),
        "*3 $7 message $4 news $1 1 +RESET"
    );
    assert_eq!(group.run(other, "PUBLISH news 1"), ":0");
}

#[test]
fn a_client_has_its_fieldsets_under_each_leader() {
    let mut group = Group::new();
    let [client, _] = group.clients();
    assert_eq!(group.run(client, "HIMPORT PREPARE user name age"), "+OK");
    for age in 0..3 {
        let lines = format!("HIMPORT SET k user Ann {age}|HGET k age");
        assert_eq!(group.run(client, &lines), format!("+OK $1 {age}"));
        group.hand_over();
    }
}

#[test]
fn a_full_leader_refuses_a_write_when_it_is_queued() {
    let mut group = Group::new();
    let [client, other] = group.clients();
    assert_eq!(
        group.run(client, "SET k v|CONFIG SET maxmemory 1"),
        "+OK +OK"
    );
    let replies = group.run(client, "MULTI|GET k|SET k w|EXEC");
    assert!(replies.starts_with("+OK +QUEUED -OOM "), "{replies}");
    assert!(
        replies.ends_with("because of previous errors."),
        "{replies}"
    );
    assert_eq!(group.run(client, "WATCH k|MULTI|GET k"), "+OK +OK +QUEUED");
    assert_eq!(
        group.run(other, "MULTI|GET k|DEL k|EXEC"),
        "+OK +QUEUED +QUEUED *2 $1 v :1"
    );
    assert_eq!(group.run(client, "EXEC"), "*-1");
}

#[test]
fn the_links_between_members_are_no_clients() {
    let mut group = Group::new();
    let [client, other] = group.clients();
    let (stream, tunnel) = (group.stream(other.0), group.tunnel(other.0));
    group.trio.advance(40);
    // (Each member has one more client.)
    let text = group.run(client, "INFO clients");
    assert!(text.contains(" connected_clients:5 "), "{text}");
    assert_eq!(group.run(client, "CLIENT KILL SKIPME yes"), ":4");
    assert!(group.is_closed(other));
    assert_eq!(
        (group.stream(other.0), group.tunnel(other.0)),
        (stream, tunnel)
    );
}

#[test]
fn a_cache_hears_exactly_what_its_mode_asks_for() {
    let mut group = Group::new();
    let [cache, writer] = group.clients();
    group.run(cache, "HELLO 3|CLIENT TRACKING ON OPTIN NOLOOP");
    let reads = "CLIENT CACHING YES|GET a|GET b|CLIENT CACHING YES|GET own|SET own 1";
    assert_eq!(group.run(cache, reads), "+OK _ _ +OK _ +OK");
    assert_eq!(group.run(writer, "MSET a 1 b 1"), "+OK");
    assert_eq!(group.heard(cache), ">2 $10 invalidate *1 $1 a");
    group.kill_leader();
    assert!(group.heard(cache).starts_with(">2 $10 invalidate _"));
    assert_eq!(group.run(cache, "CLIENT CACHING YES|GET a"), "+OK $1 1");
    assert_eq!(group.run(writer, "DEL a"), ":1");
    assert_eq!(group.heard(cache), ">2 $10 invalidate *1 $1 a");
}

#[test]
fn invalidations_reach_a_connection_at_another_member() {
    let mut group = Group::new();
    let [cache, listener] = group.clients();
    let id = group.run(listener, "CLIENT ID");
    group.run(listener, "SUBSCRIBE __redis__:invalidate");
    let lines = format!("CLIENT TRACKING ON REDIRECT {}|GET k|SET k 1", &id[1..]);
    assert_eq!(group.run(cache, &lines), "+OK $-1 +OK");
    assert!(group.heard(listener).ends_with("invalidate *1 $1 k"));
    group.kill_leader();
    assert!(group.is_closed(cache) && group.is_closed(listener));
}

#[test]
fn stackexchange_redis_finds_a_primary_and_other_libraries_a_replica() {
    let mut group = Group::new();
    for (library, role) in [("SE.Redis", " role:master "), ("ioredis", " role:slave ")] {
        let [client, _] = group.clients();
        let lines = format!("CLIENT SETINFO LIB-NAME {library}|INFO replication");
        assert!(group.run(client, &lines).contains(role), "{library}");
    }
}

#[test]
fn info_has_the_figures_of_the_group_beside_those_of_the_process() {
    let mut group = Group::new();
    let [worker, asker] = group.clients();
    group.send(worker, "GET none|BLPOP jobs 0");
    let port = format!(" tcp_port:{} ", 7001 + asker.0);
    for hello in ["HELLO 2", "HELLO 3"] {
        assert!(group.run(asker, hello).contains("role $6 master"));
        let text = group.run(asker, "INFO");
        for field in [
            " blocked_clients:1 ",
            " keyspace_misses:1 ",
            " role:slave ",
            &port,
        ] {
            assert!(text.contains(field), "{text}");
        }
    }
    let text = group.run(asker, "CONFIG RESETSTAT|INFO stats");
    assert!(text.contains(" keyspace_misses:0 "), "{text}");
    let text = group.run(asker, "CLIENT FORWARD OFF|INFO clients|CLIENT FORWARD ON");
    assert!(text.contains(" blocked_clients:0 "), "{text}");
    group.trio.kill(group.leader, reprise_test_disk::Loss::All);
    assert!(group.run(asker, "INFO").contains(&port));
}

#[test]
fn a_monitor_sees_the_clients_of_all_members_under_each_leader() {
    let mut group = Group::new();
    let [monitor, client] = group.clients();
    assert_eq!(group.run(monitor, "MONITOR"), "+OK");
    let neighbour = group.connect(monitor.0);
    group.run(neighbour, "GET k");
    for end in ["GET k|EXEC", "PING|EXEC", "nonsense|EXEC", "DISCARD"] {
        group.run(neighbour, &format!("MULTI|{end}"));
        let shown = group.heard(monitor).to_lowercase();
        assert_eq!(shown.matches("multi").count(), 1, "{shown}");
    }
    let line = format!(r#"[0 127.0.0.1:{}] \"GET\" \"k\""#, 50_000 + client.1);
    for _ in 0..3 {
        group.run(client, "GET k");
        let shown = group.heard(monitor);
        assert_eq!(shown.matches(&line).count(), 1, "{shown}");
        group.hand_over();
    }
    assert!(group.run(monitor, "RESET").ends_with("+RESET"));
    group.run(client, "GET k");
    assert_eq!(group.heard(monitor), "");
}

#[test]
fn an_inline_pipeline_is_forwarded_whole() {
    let mut group = Group::new();
    let [(member, n), _] = group.clients();
    let node = group.trio.node(member);
    node.receive(
        crate::engine::tests::node::client(n),
        b"INCR n\r\nINCR 'n'\r\nINCR n\r\n",
    );
    let relays = &node.engine.state.forwarding.relays.by_client;
    assert_eq!(
        Vec::from_iter(relays.values().map(|it| it.entries.len())),
        [3]
    );
    group.trio.advance(40);
    assert_eq!(group.heard((member, n)), ":1 :2 :3");
}

#[test]
fn long_requests_and_replies_pass_whole() {
    let mut group = Group::new();
    let [client, _] = group.clients();
    let value = "0123456789".repeat(TAIL_MAX);
    let replies = group.run(client, &format!("SET k {value}|GET k|STRLEN k"));
    assert!(replies == format!("+OK ${0} {value} :{0}", value.len()));
}

#[test]
fn a_tunnel_that_takes_nothing_does_not_keep_the_leader_busy() {
    let mut group = Group::new();
    let [client, _] = group.clients();
    group.trio.write("SETRANGE k 3000000 x");
    let end = group.tunnel(client.0);
    let (leader, tunnel) = group.trio.far_end(end);
    group.trio.node(leader).deaf = Some(tunnel);
    assert_eq!(group.run(client, "GET k"), "");
    let engine = &mut group.trio.node(leader).engine;
    assert!(engine.output(tunnel).map(<[u8]>::len).sum::<usize>() < 2_000_000);
    engine.sent(tunnel, 0);
    assert!(engine.poll_effect().is_none());
    assert_eq!(engine.poll_output(), None);
}

#[test]
fn garbage_on_a_tunnel_harms_nobody_else() {
    let mut group = Group::new();
    let random = &mut Random::new([5; 32], "test");
    for _ in 0..100 {
        let (leader, n) = group.connect(group.leader);
        assert_eq!(group.trio.node(leader).send(n, "GROUP TUNNEL 1"), "+OK");
        // The first frame opens a client with the handle 0.
        let mut frames = Vec::from(*b"\x09\0\0\0\x02\0\x07\0\0\x01\0\x01\0");
        for _ in 0..20 {
            let mut head = Vec::from([(random.word() % 12) as u8, 0]);
            head.extend((0..12).map(|_| (random.word() % 3 / 2) as u8));
            frames.extend((head.len() as u32).to_le_bytes().into_iter().chain(head));
        }
        let node = group.trio.node(leader);
        node.receive(crate::engine::tests::node::client(n), &frames);
        node.engine.invariants();
    }
    let [client, _] = group.clients();
    assert_eq!(group.run(client, "INCR n"), ":1");
}
