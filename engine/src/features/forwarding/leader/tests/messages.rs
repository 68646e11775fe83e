//! A subscriber gets each committed message once and in order, or is closed.

use alloc::format;

use super::{Client, Group};
use crate::features::pubsub::state::BATCH_MAX;

const MESSAGES: &str = "*3 $7 message $4 news $1 1 *3 $7 message $22 __keyevent@0__:expired $1 k";

/// A group with a subscriber at each follower.
fn subscribed() -> (Group, [Client; 2]) {
    let mut group = Group::new();
    group.trio.write("CONFIG SET notify-keyspace-events Ex");
    let subscribers = group.clients();
    for subscriber in subscribers {
        group.run(subscriber, "SUBSCRIBE news __keyevent@0__:expired");
    }
    (group, subscribers)
}

#[test]
fn the_next_leader_sends_what_the_last_has_committed_but_not_sent() {
    let (mut group, subscribers) = subscribed();
    group.trio.write("PUBLISH news 0");
    for subscriber in subscribers {
        assert_eq!(
            group.run(subscriber, "PING"),
            "*3 $7 message $4 news $1 0 *2 $4 pong $0"
        );
    }
    group.deafen(Group::tunnel);
    group.trio.write("PUBLISH news 1");
    group.trio.write("SET k v PX 1");
    group.trio.advance(200);
    group.kill_leader();
    assert_eq!(subscribers.map(|it| group.heard(it)), [MESSAGES; 2]);
}

#[test]
fn nobody_hears_of_a_message_before_it_is_committed() {
    let (mut group, subscribers) = subscribed();
    let [publisher, _] = group.clients();
    group.deafen(Group::stream);
    assert_eq!(group.run(publisher, "PUBLISH news 1|SET k v PX 1"), "");
    group.trio.advance(200);
    assert_eq!(subscribers.map(|it| group.heard(it)), [""; 2]);
    group.kill_leader();
    assert_eq!(group.heard(publisher), ":2 +OK");
    assert_eq!(subscribers.map(|it| group.heard(it)), [MESSAGES; 2]);
}

#[test]
fn a_subscriber_is_closed_only_if_a_message_that_it_lacks_was_not_recorded() {
    for len in [1, BATCH_MAX] {
        let (mut group, [subscriber, _]) = subscribed();
        let end = group.tunnel(subscriber.0);
        group.trio.deaf.push(end);
        group
            .trio
            .write(&format!("PUBLISH news {}", "1".repeat(len)));
        group.trio.cut(|other| other == end);
        group.trio.advance(200);
        let expected = if len == 1 { &MESSAGES[..26] } else { "" };
        assert_eq!(group.heard(subscriber), expected);
        assert_eq!(group.is_closed(subscriber), len > 1);
    }
}

#[test]
fn a_tunnel_that_breaks_within_a_turn_gives_no_message_twice() {
    let (mut group, [subscriber, _]) = subscribed();
    let end = group.tunnel(subscriber.0);
    let (leader, far_end) = group.trio.far_end(end);
    group.trio.deaf.push(end);
    group.trio.write("PUBLISH news 1");
    let frames = group.trio.node(leader).sent(far_end);
    let message = memchr::memmem::find(&frames, b"\r\n1\r\n").expect("the frames have it");
    group
        .trio
        .node(end.0)
        .receive(end.1, &frames[..message + 5]);
    group.trio.cut(|other| other == end);
    group.trio.advance(200);
    assert_eq!(group.heard(subscriber), &MESSAGES[..26]);
    assert!(group.is_closed(subscriber));
}

#[test]
fn a_subscription_during_an_election_gets_no_earlier_message() {
    let mut group = Group::new();
    let subscribers = group.clients();
    group.deafen(Group::tunnel);
    group.trio.write("PUBLISH news 0");
    group.trio.kill(group.leader, reprise_test_disk::Loss::All);
    for subscriber in subscribers {
        assert_eq!(group.run(subscriber, "SUBSCRIBE news"), "");
    }
    group.trio.advance(2500);
    let confirmation = "*3 $9 subscribe $4 news :1";
    assert_eq!(subscribers.map(|it| group.heard(it)), [confirmation; 2]);
}

#[test]
fn a_subscriber_of_a_leader_without_a_majority_gets_no_reply_to_nothing() {
    let mut group = Group::new();
    let [subscriber, publisher] = [(); 2].map(|()| group.connect(group.leader));
    group.run(subscriber, "SUBSCRIBE news");
    group.trio.cut_off = Some(group.leader);
    group.send(publisher, "SET a 1|PUBLISH news 1|SET b 1");
    group.trio.node(group.leader).engine.invariants();
    group.trio.advance(4000);
    assert!(group.is_closed(subscriber) && group.heard(subscriber).is_empty());
}

#[test]
fn a_subscriber_that_also_sends_commands_outlasts_the_leader() {
    let mut group = Group::new();
    let clients = group.clients();
    for client in clients {
        group.run(client, &format!("HELLO 3|SUBSCRIBE {}", client.0));
    }
    group.deafen(Group::tunnel);
    for client in clients {
        assert_eq!(
            group.run(client, &format!("PUBLISH {} 1|MULTI", client.0)),
            ""
        );
    }
    group.kill_leader();
    for client in clients {
        let expected = format!(">3 $7 message $1 {} $1 1 :1 +OK", client.0);
        assert_eq!(group.heard(client), expected);
    }
}

#[test]
fn a_long_script_whose_caller_hears_of_it_outlasts_the_leader() {
    let [work, publish] = ["for\ti=1,3e6\tdo\tend", "redis.call('publish','news',1)"];
    for [first, then] in [[work, publish], [publish, work]] {
        let mut group = Group::new();
        let [client, _] = group.clients();
        group.run(client, "HELLO 3|SUBSCRIBE news");
        group.deafen(Group::tunnel);
        let request = format!("EVAL {first}\t{then}\treturn\t7 0");
        assert_eq!(group.run(client, &request), "");
        group.kill_leader();
        assert_eq!(group.heard(client), ">3 $7 message $4 news $1 1 :7");
    }
}

#[test]
fn a_client_that_invalidates_its_own_cache_outlasts_the_leader() {
    let mut group = Group::new();
    let [client, _] = group.clients();
    group.run(client, "HELLO 3|CLIENT TRACKING ON|GET n");
    group.deafen(Group::tunnel);
    assert_eq!(group.run(client, "INCR n"), "");
    group.kill_leader();
    assert!(group.heard(client).contains(":1") && !group.is_closed(client));
}
