//! Pub/sub, compared with Redis.

use crate::testing::*;

#[test]
fn publish_reaches_and_counts_channel_and_pattern_subscribers() {
    let mut engine = engine();
    let (a, b) = (join(&mut engine, 1), join(&mut engine, 2));
    let subscribed = send(&mut engine, a, NOW, "SUBSCRIBE news old");
    assert_eq!(
        subscribed,
        "*3 $9 subscribe $4 news :1 *3 $9 subscribe $3 old :2"
    );
    send(&mut engine, b, NOW, "HELLO 3");
    let subscribed = send(&mut engine, b, NOW, "PSUBSCRIBE n?ws n*");
    assert_eq!(
        subscribed,
        ">3 $10 psubscribe $4 n?ws :1 >3 $10 psubscribe $2 n* :2"
    );
    assert_eq!(run(&mut engine, "PUBLISH news hi"), ":3");
    let message = collect(&mut engine, a);
    assert_eq!(message, "*3 $7 message $4 news $2 hi");
    let message = collect(&mut engine, b);
    assert_eq!(
        message,
        ">4 $8 pmessage $2 n* $4 news $2 hi >4 $8 pmessage $4 n?ws $4 news $2 hi"
    );
    assert_eq!(run(&mut engine, "PUBLISH other hi"), ":0");
    assert_eq!(run(&mut engine, "PUBSUB NUMPAT"), ":2");
    let counts = run(&mut engine, "PUBSUB NUMSUB news none");
    assert_eq!(counts, "*4 $4 news :1 $4 none :0");
    engine.handle(
        NOW,
        crate::face::Input::Closed {
            conn: a,
            reason: Default::default(),
        },
    );
    assert_eq!(run(&mut engine, "PUBSUB CHANNELS"), "*0");
    assert_eq!(run(&mut engine, "PUBLISH news hi"), ":2");
}

#[test]
fn resp2_subscribers_may_only_send_pubsub_commands() {
    let mut engine = engine();
    let a = join(&mut engine, 1);
    send(&mut engine, a, NOW, "SSUBSCRIBE s");
    let refused = send(&mut engine, a, NOW, "GET k");
    assert_eq!(
        refused,
        "-ERR Can\\'t execute \\'get\\': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this \
         context"
    );
    assert_eq!(send(&mut engine, a, NOW, "PING hi"), "*2 $4 pong $2 hi");
    assert_eq!(run(&mut engine, "SPUBLISH s m"), ":1");
    assert_eq!(collect(&mut engine, a), "*3 $8 smessage $1 s $1 m");
    let ended = send(&mut engine, a, NOW, "SUNSUBSCRIBE");
    assert_eq!(ended, "*3 $12 sunsubscribe $1 s :0");
    let nothing = send(&mut engine, a, NOW, "UNSUBSCRIBE");
    assert_eq!(nothing, "*3 $11 unsubscribe $-1 :0");
    assert_eq!(send(&mut engine, a, NOW, "GET k"), "$-1");
}

#[test]
fn keyspace_notifications_are_published() {
    let mut engine = engine();
    let a = join(&mut engine, 1);
    run(&mut engine, "CONFIG SET notify-keyspace-events KEA");
    send(&mut engine, a, NOW, "PSUBSCRIBE __key*");
    let mut events = |command: &str| {
        run(&mut engine, command);
        let text = collect(&mut engine, a);
        let words: alloc::vec::Vec<&str> = text.split(' ').collect();
        let pairs = words
            .as_chunks::<9>()
            .0
            .iter()
            .map(|m| alloc::format!("{} {}", m[6], m[8]));
        pairs.collect::<alloc::vec::Vec<_>>().join(", ")
    };
    assert_eq!(
        events("SET k 1 PX 10"),
        "__keyspace@0__:k set, __keyevent@0__:set k, __keyspace@0__:k expire, __keyevent@0__:expire k"
    );
    assert_eq!(
        events("RENAME k l"),
        "__keyspace@0__:k rename_from, __keyevent@0__:rename_from k, __keyspace@0__:l rename_to, \
         __keyevent@0__:rename_to l"
    );
    assert_eq!(events("SETNX l 1"), "");
    // A key that replaces another one also counts as new.
    run(&mut engine, "CONFIG SET notify-keyspace-events En");
    let mut events = |command: &str| {
        run(&mut engine, command);
        let text = collect(&mut engine, a);
        alloc::string::String::from(text.split(' ').next_back().unwrap_or_default())
    };
    events("SET m 1");
    assert_eq!(events("SET m 2"), "");
    assert_eq!(events("COPY l m REPLACE"), "m");
    assert_eq!(events("RENAME m l"), "l");
    run(&mut engine, "CONFIG SET notify-keyspace-events KEA");
    run(&mut engine, "SET l 1 PX 10");
    collect(&mut engine, a);
    let gone = wait(&mut engine, a, after_ms(200));
    assert!(gone.ends_with("$22 __keyevent@0__:expired $1 l"), "{gone}");
}

#[test]
fn messages_come_after_the_reply_that_they_belong_to() {
    let mut engine = engine();
    let a = join(&mut engine, 1);
    run(&mut engine, "CONFIG SET notify-keyspace-events K$");
    for command in ["HELLO 3", "SUBSCRIBE c __keyspace@0__:k", "SSUBSCRIBE s"] {
        send(&mut engine, a, NOW, command);
    }
    let mut reply = |command: &str| send(&mut engine, a, NOW, command);
    let message = |text: &str| alloc::format!(">3 $7 message $1 c $1 {text}");
    let set = ">3 $7 message $16 __keyspace@0__:k $3 set";
    let one = alloc::format!(":1 {}", message("1"));
    assert_eq!(reply("PUBLISH c 1"), one);
    assert_eq!(reply("SPUBLISH s 1"), ":1 >3 $8 smessage $1 s $1 1");
    reply("MULTI");
    for command in ["PUBLISH c 1", "SET k v", "PUBLISH c 2"] {
        reply(command);
    }
    let (one, two) = (message("1"), message("2"));
    assert_eq!(
        reply("EXEC"),
        alloc::format!("*3 :1 +OK :1 {one} {set} {two}")
    );
    let script = "redis.call('set','k','v') redis.call('publish','c','1') return {1,2}";
    let script = alloc::format!("EVAL \"{script}\" 0");
    assert_eq!(reply(&script), alloc::format!("*2 :1 :2 {set} {one}"));
    reply("MULTI");
    reply(&script);
    reply("PING");
    assert_eq!(
        reply("EXEC"),
        alloc::format!("*2 *2 :1 :2 +PONG {set} {one}")
    );
}

#[test]
fn own_invalidations_come_last_and_those_of_others_first() {
    let mut engine = engine();
    let (a, b) = (join(&mut engine, 1), join(&mut engine, 2));
    run(&mut engine, "CONFIG SET notify-keyspace-events K$");
    for conn in [a, b] {
        for command in [
            "HELLO 3",
            "CLIENT TRACKING ON",
            "SUBSCRIBE c __keyspace@0__:k",
            "GET k",
        ] {
            send(&mut engine, conn, NOW, command);
        }
    }
    let set = ">3 $7 message $16 __keyspace@0__:k $3 set";
    let (gone, told) = (">2 $10 invalidate *1 $1 k", ">3 $7 message $1 c $1 m");
    for command in ["MULTI", "SET k v", "PUBLISH c m"] {
        send(&mut engine, a, NOW, command);
    }
    assert_eq!(
        send(&mut engine, a, NOW, "EXEC"),
        alloc::format!("*2 +OK :2 {set} {told} {gone}")
    );
    let others = collect(&mut engine, b);
    assert_eq!(others, alloc::format!("{gone} {set} {told}"));
}

#[test]
fn subscribers_share_a_large_message() {
    let mut engine = engine();
    let (old, new) = (join(&mut engine, 1), join(&mut engine, 2));
    send(&mut engine, new, NOW, "HELLO 3");
    for conn in [old, new] {
        send(&mut engine, conn, NOW, "SUBSCRIBE c");
    }
    let text = "x".repeat(20_000);
    assert_eq!(run(&mut engine, &alloc::format!("PUBLISH c {text}")), ":2");
    let list = run(&mut engine, "CLIENT LIST TYPE pubsub");
    assert_eq!(
        list.matches("omem-shared=20030 omem-unshared=0").count(),
        2,
        "{list}"
    );
    for (conn, kind) in [(old, '*'), (new, '>')] {
        let message = alloc::format!("{kind}3 $7 message $1 c $20000 {text}");
        assert_eq!(collect(&mut engine, conn), message);
    }
}
