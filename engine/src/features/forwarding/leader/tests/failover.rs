//! What becomes of requests that are under way when a tunnel ends. Of the two followers, one comes to lead.

use alloc::format;

use super::Group;
use crate::face::Input;
use crate::features::forwarding::state::frames::Question;
use crate::features::forwarding::state::receipts::REPLY_MAX;

/// A pipeline on a key of the member, whose reads show where they were executed.
fn pipeline(member: usize) -> alloc::string::String {
    format!("GET k{member}|INCR k{member}|GET k{member}|INCR k{member}|GET k{member}")
}

const REPLIES: &str = "$-1 :1 $1 1 :2 $1 2";

#[test]
fn writes_that_the_log_has_get_their_replies_and_are_not_repeated() {
    let mut group = Group::new();
    let (clients, others) = (group.clients(), group.clients());
    for client in others {
        assert_eq!(
            group.run(client, "MULTI|INCR n|SELECT 1"),
            "+OK +QUEUED +QUEUED"
        );
    }
    group.deafen(Group::tunnel);
    for (client, other) in clients.into_iter().zip(others) {
        assert_eq!(group.run(client, &pipeline(client.0)), "");
        assert_eq!(group.run(other, "EXEC"), "");
    }
    group.kill_leader();
    for (n, (client, other)) in clients.into_iter().zip(others).enumerate() {
        assert_eq!(group.heard(client), REPLIES);
        assert_eq!(group.run(client, "GET n"), "$1 2");
        assert_eq!(group.run(other, "GET n"), format!("*2 :{} +OK $-1", n + 1));
    }
}

#[test]
fn writes_that_the_log_lacks_are_sent_again() {
    for is_executed in [false, true] {
        let mut group = Group::new();
        let clients = group.clients();
        match is_executed {
            true => group.deafen(Group::stream),
            false => group.deafen(|group, member| {
                let end = group.tunnel(member);
                group.trio.far_end(end)
            }),
        }
        for client in clients {
            group.send(client, &pipeline(client.0));
        }
        group.kill_leader();
        assert_eq!(clients.map(|client| group.heard(client)), [REPLIES; 2]);
    }
}

#[test]
fn the_same_leader_answers_for_a_tunnel_that_has_broken() {
    let mut group = Group::new();
    let [client, _] = group.clients();
    let end = group.tunnel(client.0);
    group.trio.deaf.push(end);
    assert_eq!(group.run(client, &pipeline(client.0)), "");
    group.trio.cut(|other| other == end);
    group.trio.advance(200);
    assert_eq!(group.heard(client), REPLIES);
}

#[test]
fn a_worker_that_has_waited_for_long_gets_its_job_once() {
    let mut group = Group::new();
    let (served, waiting) = (group.clients(), group.clients());
    for client in [served, waiting].concat() {
        group.send(client, "BLPOP jobs 0");
    }
    // The receipts of the time when they began to wait are gone by the end.
    let [writer, _] = group.clients();
    assert_eq!(group.run(writer, "INCR n"), ":1");
    group.trio.advance(12_000);
    group.deafen(Group::tunnel);
    group.trio.write("RPUSH jobs a b");
    group.kill_leader();
    let replies = served.map(|client| group.heard(client));
    assert_eq!(replies, ["*2 $4 jobs $1 a", "*2 $4 jobs $1 b"]);
    group.trio.write("RPUSH jobs c c");
    group.trio.advance(40);
    assert_eq!(
        waiting.map(|client| group.heard(client)),
        ["*2 $4 jobs $1 c"; 2]
    );
}

#[test]
fn a_worker_that_leaves_during_an_election_takes_no_job() {
    let mut group = Group::new();
    let (workers, late_workers) = (group.clients(), group.clients());
    for worker in workers {
        group.send(worker, "BLPOP jobs 0");
    }
    group.trio.kill(group.leader, reprise_test_disk::Loss::All);
    for worker in late_workers {
        group.send(worker, "BLPOP jobs 0");
    }
    for (member, n) in [workers, late_workers].concat() {
        let (node, conn) = (
            group.trio.node(member),
            crate::engine::tests::node::client(n),
        );
        // The runtime reports the end of a connection only then.
        assert!(!node.engine.works_for(conn));
        node.lose(conn);
    }
    let [producer, _] = group.clients();
    group.send(producer, "RPUSH jobs a|LLEN jobs");
    group.trio.advance(2500);
    assert_eq!(group.heard(producer), ":1 :1");
}

#[test]
fn a_blocked_command_keeps_its_timeout() {
    for is_killed in [false, true] {
        let mut group = Group::new();
        let mut clients = alloc::vec::Vec::from(group.clients());
        if !is_killed {
            clients.push(group.connect(group.leader));
        }
        for client in &clients {
            group.send(*client, "BLPOP none 6|BLPOP none 6");
        }
        group.trio.advance(2000);
        match is_killed {
            true => group.kill_leader(),
            false => (0..4).for_each(|_| group.hand_over()),
        }
        assert!(clients.iter().all(|client| group.heard(*client).is_empty()));
        group.trio.advance(2500);
        assert!(clients.iter().all(|client| group.heard(*client) == "*-1"));
    }
}

#[test]
fn a_watch_outlives_its_leader_and_misses_no_change() {
    for (write, expected) in [("SET other 1", "*1 +OK"), ("SET k 1", "*-1")] {
        // The write comes before or after the change of leader, and may reach a follower only from the next one.
        for (is_before, lagging) in [
            (true, None),
            (true, Some(0)),
            (true, Some(1)),
            (false, None),
        ] {
            let mut group = Group::new();
            let clients = group.clients();
            for client in clients {
                assert_eq!(group.run(client, "WATCH k|GET k"), "+OK $-1");
            }
            let end = lagging.map(|n: usize| group.stream(group.followers[n]));
            group.trio.deaf.extend(end);
            if is_before {
                group.trio.write(write);
            }
            group.kill_leader();
            if !is_before {
                group.trio.write(write);
            }
            for client in clients {
                let replies = group.run(client, "MULTI|SET done 1|EXEC");
                assert_eq!(replies, format!("+OK +QUEUED {expected}"));
            }
        }
    }
}

#[test]
fn a_transaction_whose_reply_comes_from_the_log_leaves_no_watch_behind() {
    let mut group = Group::new();
    let clients = group.clients();
    for client in clients {
        assert_eq!(group.run(client, &format!("WATCH k{}", client.0)), "+OK");
    }
    group.deafen(Group::tunnel);
    for client in clients {
        group.send(client, &format!("MULTI|INCR k{}|EXEC", client.0));
    }
    group.kill_leader();
    for client in clients {
        let replies = group.run(client, &format!("INCR k{0}|MULTI|INCR k{0}|EXEC", client.0));
        assert_eq!(replies, "+OK +QUEUED *1 :1 :2 +OK +QUEUED *1 :3");
    }
}

#[test]
fn a_transaction_waits_until_its_member_knows_whether_a_watched_key_has_changed() {
    let mut group = Group::new();
    let [client, _] = group.clients();
    // (A follower that is behind would replace a link that has been silent for long.)
    assert_eq!(group.run(client, "SET other 1|WATCH k"), "+OK +OK");
    let tunnel = group.tunnel(client.0);
    let stream = group.stream(client.0);
    group.trio.deaf.push(stream);
    group.trio.write("SET k 1");
    group.trio.cut(|end| end == tunnel);
    group.trio.advance(40);
    assert_eq!(group.run(client, "MULTI|SET k 2|EXEC"), "+OK +QUEUED");
    group.trio.deaf.clear();
    group.trio.advance(100);
    assert_eq!(group.heard(client), "*-1");
}

#[test]
fn a_write_that_has_reached_the_followers_without_its_mark_is_sent_again() {
    let mut group = Group::new();
    let clients = group.clients();
    group.deafen(Group::stream);
    for client in clients {
        assert_eq!(group.run(client, "INCR n"), "");
    }
    for member in group.followers {
        let end = group.stream(member);
        let (leader, link) = group.trio.far_end(end);
        let bytes = group.trio.node(leader).sent(link);
        let write = memchr::memmem::find(&bytes, b"n\r\n").expect("the stream has it");
        group.trio.node(member).receive(end.1, &bytes[..write + 3]);
    }
    group.kill_leader();
    let mut replies = clients.map(|client| group.heard(client));
    replies.sort();
    assert_eq!(replies, [":1", ":2"]);
}

#[test]
fn receipts_say_nothing_about_the_offsets_of_another_history() {
    let mut group = Group::new();
    group.trio.write("SET k v");
    let state = &group.trio.node(group.leader).engine.state;
    let (ids, since) = (state.replication.ids(), state.keyspace.journal.end());
    let question = Question {
        since,
        lowest: 0,
        highest: 0,
    };
    let is_known = |history: &str| {
        let receipts = &state.forwarding.receipts;
        receipts.answer(ids, question, history.as_bytes()).1 <= since
    };
    assert!(is_known(ids.current().as_str()) && !is_known(&"1".repeat(40)));
}

#[test]
fn what_the_log_cannot_tell_closes_the_client() {
    let mut group = Group::new();
    let (popper, [operator, _]) = (group.clients()[0], group.clients());
    assert_eq!(
        group.run(popper, &format!("RPUSH list {} b", "a".repeat(REPLY_MAX))),
        ":2"
    );
    group.deafen(Group::tunnel);
    assert_eq!(group.run(popper, "LPOP list"), "");
    group.deafen(Group::stream);
    assert_eq!(group.run(operator, "CLIENT KILL ID 1"), "");
    group.kill_leader();
    assert!(group.is_closed(popper) && group.is_closed(operator));
    let [reader, _] = group.clients();
    assert_eq!(group.run(reader, "LRANGE list 0 -1"), "*1 $1 b");
}

#[test]
fn messages_and_questions_about_clients_wait_for_the_next_leader() {
    let mut group = Group::new();
    let (subscribers, [publisher, asker]) = (group.clients(), group.clients());
    for subscriber in subscribers {
        group.run(subscriber, "SUBSCRIBE news");
    }
    let end = group.tunnel(publisher.0);
    group.trio.deaf.push(group.trio.far_end(end));
    assert_eq!(group.run(publisher, "PUBLISH news 1"), "");
    group.trio.kill(group.leader, reprise_test_disk::Loss::All);
    assert_eq!(group.run(asker, "PUBSUB NUMSUB news"), "");
    group.trio.advance(2500);
    assert_eq!(group.heard(publisher), ":2");
    assert_eq!(group.heard(asker), "*2 $4 news :2");
    let messages = subscribers.map(|subscriber| group.heard(subscriber));
    assert_eq!(messages, ["*3 $7 message $4 news $1 1"; 2]);
}

#[test]
fn a_member_that_stops_delivers_the_jobs_that_were_taken_for_its_workers() {
    let mut group = Group::new();
    let member = group.followers[0];
    let [first, second] = [(); 2].map(|()| group.connect(member));
    group.send(first, "BLPOP jobs 0");
    group.send(second, "BLPOP jobs 0");
    let end = group.tunnel(member);
    group.trio.deaf.push(end);
    group.trio.write("RPUSH jobs a");
    let node = group.trio.node(member);
    node.engine
        .handle(node.now, Input::Shutdown { signal: "SIGTERM" });
    group.trio.advance(100);
    group.trio.write("RPUSH jobs b");
    assert_eq!(group.trio.node(member).exited, None);
    group.trio.deaf.clear();
    let has_exited = |_| {
        group.trio.advance(20);
        group.trio.node(member).exited == Some(0)
    };
    assert!((0..10).any(has_exited));
    assert_eq!(
        [first, second].map(|it| group.heard(it)),
        ["*2 $4 jobs $1 a", ""]
    );
    group.trio.kill(member, reprise_test_disk::Loss::All);
    let reader = group.connect(group.leader);
    assert_eq!(group.run(reader, "LRANGE jobs 0 -1"), "*1 $1 b");
}

#[test]
fn writes_without_an_effect_leave_the_log_alone() {
    let mut group = Group::new();
    let [client, _] = group.clients();
    let end = |group: &mut Group| {
        let journal = &group.trio.node(group.leader).engine.state.keyspace.journal;
        journal.data_end()
    };
    let before = end(&mut group);
    assert_eq!(group.run(client, "RPOP none|DEL none"), "$-1 :0");
    assert_eq!(end(&mut group), before);
}
