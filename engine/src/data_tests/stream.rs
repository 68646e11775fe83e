//! Stream commands against recorded replies of Redis; blocking reads; streams in snapshots.

use alloc::format;
use alloc::string::String;

use crate::store::{Object, ValueRef};
use crate::testing::*;
use crate::{Engine, rdb};

#[test]
fn replies_and_journal_match_redis() {
    compare(include_str!("../golden/streams.txt"));
}

/// An engine that has executed these commands.
fn engine_after(commands: &[&str]) -> Engine {
    let mut e = engine();
    for command in commands {
        let reply = run(&mut e, command);
        assert!(!reply.starts_with('-'), "{command}: {reply}");
    }
    e
}

/// Blocks a client with `waiting` and runs commands until it is woken; returns the command that woke it, and the reply.
fn woken_by(e: &mut Engine, waiting: &str, commands: &[&str]) -> String {
    let other = join(e, 1);
    assert_eq!(send(e, other, NOW, waiting), "", "{waiting}");
    for command in commands {
        let reply = run(e, command);
        assert!(!reply.starts_with('-'), "{command}: {reply}");
        let answer = collect(e, other);
        if !answer.is_empty() {
            return format!("{command}: {answer}");
        }
    }
    e.invariants();
    String::new()
}

#[test]
fn blocked_xread_returns_only_new_entries() {
    let mut e = engine_after(&["XADD s 1-0 f v"]);
    let commands = [
        "XDEL s 1-0",
        "XTRIM s MAXLEN 0",
        "XADD other 1-0 f v",
        "XADD s 2-0 f v",
        "XADD s 3-0 f v",
    ];
    assert_eq!(
        woken_by(&mut e, "XREAD BLOCK 0 STREAMS s t $ $", &commands),
        "XADD s 2-0 f v: *1 *2 $1 s *1 *2 $3 2-0 *2 $1 f $1 v"
    );
    let mut e = engine_after(&["SET s x"]);
    e.invariants();
    let commands = ["SET t x", "DEL t", "XADD u 5-0 f v"];
    assert_eq!(
        woken_by(&mut e, "XREAD BLOCK 0 STREAMS t u 0 4", &commands),
        "XADD u 5-0 f v: *1 *2 $1 u *1 *2 $3 5-0 *2 $1 f $1 v"
    );
}

#[test]
fn blocked_xread_returns_all_entries_of_a_transaction() {
    let mut e = engine();
    let commands = [
        "MULTI",
        "XADD s 1-0 f v",
        "XADD s 2-0 f v",
        "XADD t 1-0 f v",
        "EXEC",
    ];
    assert_eq!(
        woken_by(&mut e, "XREAD BLOCK 0 STREAMS t s $ $", &commands[..3]),
        ""
    );
    assert_eq!(run(&mut e, "EXEC"), "*2 $3 1-0 $3 2-0");
    let other = crate::ConnId::accepted(1, 0);
    assert_eq!(
        collect(&mut e, other),
        "*1 *2 $1 s *2 *2 $3 1-0 *2 $1 f $1 v *2 $3 2-0 *2 $1 f $1 v"
    );
}

#[test]
fn blocked_xread_fails_if_another_key_has_the_wrong_type() {
    let mut e = engine();
    let commands = ["SET s x", "XADD t 1-0 f v"];
    assert_eq!(
        woken_by(&mut e, "XREAD BLOCK 0 STREAMS s t $ $", &commands),
        "XADD t 1-0 f v: -WRONGTYPE Operation against a key holding the wrong kind of value"
    );
}

#[test]
fn blocked_consumers_are_served_in_turn() {
    let mut e = engine_after(&["XGROUP CREATE s g $ MKSTREAM"]);
    let (ann, bob) = (join(&mut e, 1), join(&mut e, 2));
    for (conn, name) in [(ann, "ann"), (bob, "bob")] {
        let wait = format!("XREADGROUP GROUP g {name} BLOCK 0 STREAMS s >");
        assert_eq!(send(&mut e, conn, NOW, &wait), "");
    }
    assert_eq!(
        effects_of(&mut e, "XADD s 1-0 f v"),
        [
            "XADD s 1-0 f v",
            "MULTI",
            "XCLAIM s g ann 0 1-0 TIME 1700000000000 RETRYCOUNT 1 FORCE JUSTID LASTID 0-0",
            "XGROUP SETID s g 1-0 ENTRIESREAD 1",
            "EXEC",
        ]
    );
    let entry = |id: &str| format!("*1 *2 $1 s *1 *2 $3 {id} *2 $1 f $1 v");
    assert_eq!(collect(&mut e, ann), entry("1-0"));
    assert_eq!(collect(&mut e, bob), "");
    run(&mut e, "XADD s 2-0 f v");
    assert_eq!(collect(&mut e, bob), entry("2-0"));
    assert_eq!(
        run(&mut e, "XPENDING s g"),
        "*4 :2 $3 1-0 $3 2-0 *2 *2 $3 ann $1 1 *2 $3 bob $1 1"
    );
}

#[test]
fn blocked_consumer_gets_an_error_when_its_group_is_deleted() {
    let setup = ["XGROUP CREATE s g $ MKSTREAM", "XADD s 1-0 f v"];
    let wait = "XREADGROUP GROUP g c BLOCK 0 STREAMS s >";
    let gone =
        r"-NOGROUP No such key \'s\' or consumer group \'g\' in XREADGROUP with GROUP option";
    let other = "-WRONGTYPE Operation against a key holding the wrong kind of value";
    for (commands, answer) in [
        (["XGROUP CREATE s h 0", "XGROUP DESTROY s g"], gone),
        (["XGROUP DESTROY s none", "DEL s"], gone),
        (["XACK s g 1-0", "SET s x"], other),
        (["XDEL s 1-0", "FLUSHALL"], gone),
        (["XADD t 1-0 f v", "RENAME s t"], gone),
    ] {
        let mut e = engine_after(&setup);
        assert_ne!(run(&mut e, "XREADGROUP GROUP g c STREAMS s >"), "*-1");
        assert_eq!(
            woken_by(&mut e, wait, &commands),
            format!("{}: {answer}", commands[1])
        );
        // The client is no longer blocked.
        assert!(!e.state.keyspace.watches.waits.any_ready());
    }
}

/// A client that waits with CLAIM gets entries that become old enough, and released ones at once.
#[test]
fn blocked_consumer_claims_idle_entries() {
    let setup = [
        "XGROUP CREATE s g $ MKSTREAM",
        "XADD s 1-0 f v",
        "XADD s 2-0 f v",
        "XREADGROUP GROUP g ann STREAMS s >",
    ];
    let claim = "XREADGROUP GROUP g bob BLOCK 0 CLAIM 50 STREAMS s >";
    let mut e = engine_after(&setup);
    run(&mut e, "XDEL s 1-0");
    let bob = join(&mut e, 1);
    assert_eq!(send(&mut e, bob, NOW, claim), "");
    // Before that, the entry is delivered once more.
    run_at(&mut e, after_ms(30), "XREADGROUP GROUP g ann STREAMS s 0");
    assert_eq!(wait(&mut e, bob, after_ms(60)), "");
    assert_eq!(
        wait(&mut e, bob, after_ms(80)),
        "*1 *2 $1 s *1 *4 $3 2-0 *2 $1 f $1 v :50 :2"
    );
    assert_eq!(wait(&mut e, bob, after_ms(10_000)), "");
    let mut e = engine_after(&setup);
    let commands = ["XACK s g 1-0", "XNACK s g SILENT IDS 1 2-0"];
    let woken = woken_by(&mut e, claim, &commands);
    assert!(woken.ends_with(":1700000000000 :0"), "{woken}");
}

/// MAXCOUNT and MAXSIZE hold for all streams together. What is not replied is not delivered.
#[test]
fn replies_of_several_streams_are_limited() {
    let mut e = engine();
    for key in ["s", "t"] {
        run(&mut e, &format!("XGROUP CREATE {key} g 0 MKSTREAM"));
        for ms in 1..=3 {
            run(&mut e, &format!("XADD {key} {ms}-0 f v"));
        }
    }
    let ids = |reply: &str| reply.matches("-0").count();
    for (options, count) in [
        ("", 6),
        ("COUNT 2", 4),
        ("MAXCOUNT 4", 4),
        ("COUNT 2 MAXCOUNT 3", 3),
        ("MAXSIZE 1", 1),
        ("MAXSIZE 100", 3),
        ("MAXSIZE 100 MAXCOUNT 2", 2),
    ] {
        let read = run(&mut e, &format!("XREAD {options} STREAMS s t 0 0"));
        assert_eq!(ids(&read), count, "{options}");
        let command = format!("XREADGROUP GROUP g c {options} STREAMS s t > >");
        assert_eq!(run(&mut e, &command), read);
        let pending: usize = ["s", "t"]
            .map(|key| run(&mut e, &format!("XPENDING {key} g")))
            .iter()
            .map(|reply| {
                reply[4..]
                    .split(' ')
                    .next()
                    .unwrap()
                    .parse::<usize>()
                    .unwrap()
            })
            .sum();
        assert_eq!(pending, count, "{options}");
        for key in ["s", "t"] {
            run(&mut e, &format!("XGROUP SETID {key} g 0"));
            run(&mut e, &format!("XACK {key} g 1-0 2-0 3-0"));
        }
    }
    for (options, error) in [
        ("MAXCOUNT 0", "MAXCOUNT must be a positive integer"),
        ("MAXSIZE x", "MAXSIZE must be a positive integer"),
        (
            "MAXCOUNT 1 COUNT 2",
            "MAXCOUNT must be greater than or equal to COUNT",
        ),
    ] {
        let command = format!("XREAD {options} STREAMS s 0");
        assert_eq!(run(&mut e, &command), format!("-ERR {error}"));
    }
}

/// Our primary sends duplicates as they came, without an ID. They must not add entries, even if the message is
/// forgotten here.
#[test]
fn duplicates_of_a_primary_never_add_entries() {
    let mut e = engine();
    let session = e.state.sessions.clients.get_mut(conn()).unwrap();
    session.set(crate::client::alert::TRUSTED, true);
    run(&mut e, "XADD s IDMP p m 1-0 f v");
    run_at(&mut e, after_ms(200_000), "XADD s IDMP p m * f v");
    assert_eq!(run(&mut e, "XLEN s"), ":1");
    assert!(run(&mut e, "XINFO STREAM s").contains("iids-duplicates :1"));
}

#[test]
fn blocked_xread_times_out() {
    let mut e = engine_after(&["XADD s 1-0 f v"]);
    let other = join(&mut e, 1);
    assert_eq!(send(&mut e, other, NOW, "XREAD BLOCK 20 STREAMS s $"), "");
    assert_eq!(wait(&mut e, other, after_ms(15)), "");
    assert_eq!(wait(&mut e, other, after_ms(25)), "*-1");
    run(&mut e, "XADD s 2-0 f v");
    assert_eq!(collect(&mut e, other), "");
}

#[test]
fn xread_plus_returns_the_last_entry() {
    let mut e = engine_after(&["XADD s 1-0 f v", "XADD s 2-0 f v"]);
    assert_eq!(
        run(&mut e, "XREAD STREAMS s t + +"),
        "*1 *2 $1 s *1 *2 $3 2-0 *2 $1 f $1 v"
    );
    run(&mut e, "XDEL s 2-0 1-0");
    assert_eq!(run(&mut e, "XREAD STREAMS s +"), "*-1");
}

#[test]
fn digest_matches_redis() {
    let mut e = engine_with(crate::config::Config {
        enable_debug_command: crate::config::ProtectedAction::Yes,
        ..crate::config::Config::default()
    });
    for command in [
        "XADD s 1-2 f v g 10",
        "XADD s 2-0 f w",
        "XGROUP CREATE s g 0",
    ] {
        run(&mut e, command);
    }
    assert_eq!(
        run(&mut e, "DEBUG DIGEST-VALUE s"),
        "*1 +67f6225c91ce25dce1888149c24fb3eac2dc9c3c"
    );
}

/// The stream at a key, encoded as in a snapshot.
fn dump(e: &Engine, key: &str) -> alloc::vec::Vec<u8> {
    let store = &e.state.keyspace.store;
    let place = store.find(0, store.hasher().key(key.as_bytes())).unwrap();
    match store.entry(0, place).value() {
        ValueRef::Object(Object::Stream(stream)) => {
            stream.invariants();
            rdb::dump::dump(rdb::ValueView::Stream(stream), false)
        }
        other => panic!("{other:?}"),
    }
}

#[test]
fn replaying_the_journal_gives_the_same_stream() {
    let commands = include_str!("../golden/streams.txt");
    let (mut here, mut there) = (engine(), engine());
    // Like a replica, which executes its primary's commands unconditionally.
    let session = there.state.sessions.clients.get_mut(conn()).unwrap();
    session.set(crate::client::alert::TRUSTED, true);
    let mut open = false;
    for line in commands.lines() {
        let Some(command) = line.strip_prefix("> ") else {
            if line == "@ flush" {
                run(&mut here, "FLUSHALL");
                run(&mut there, "FLUSHALL");
            }
            continue;
        };
        if command.starts_with("CONFIG") {
            run(&mut there, command);
        }
        let (_, effects) = run_and_journal(&mut here, NOW, command);
        // The effects are executed at a later time.
        for effect in effects {
            let reply = run_at(&mut there, after_ms(1000), &effect);
            assert!(!reply.starts_with('-'), "{effect}: {reply}");
        }
        // Within a transaction, the commands that compare would only be queued, too.
        open = command == "MULTI" || (open && command != "EXEC");
        let key = "s";
        let hash = here.state.keyspace.store.hasher().key(key.as_bytes());
        let has_stream = here.state.keyspace.store.find(0, hash).is_some();
        if has_stream && !open {
            let entries = "XRANGE s - +";
            assert_eq!(
                run(&mut here, entries),
                run(&mut there, entries),
                "{command}"
            );
            let groups = "XINFO STREAM s";
            assert_eq!(run(&mut here, groups), run(&mut there, groups), "{command}");
        }
    }
    let _ = dump(&here, "s");
    here.invariants();
    there.invariants();
}

#[test]
fn clients_blocked_longest_are_served_first() {
    let mut e = engine();
    run(&mut e, "XGROUP CREATE s g $ MKSTREAM");
    e.state.config.slowlog_log_slower_than = 0;
    let waits = [
        "XREADGROUP GROUP g a BLOCK 0 STREAMS s >",
        "XREAD BLOCK 0 STREAMS s $",
        "XREADGROUP GROUP g b BLOCK 0 STREAMS s >",
        "XREAD BLOCK 0 STREAMS s $",
    ];
    for (n, wait) in (1..).zip(waits) {
        let client = join(&mut e, n);
        send(&mut e, client, NOW, &format!("CLIENT SETNAME w{n}"));
        send(&mut e, client, NOW, wait);
    }
    run(&mut e, "SLOWLOG RESET");
    run(&mut e, "XADD s 1-1 a b");
    // The slow log lists the latest commands first.
    let log = run(&mut e, "SLOWLOG GET -1");
    let served: alloc::vec::Vec<&str> = (log
        .split(' ')
        .filter(|word| word.len() == 2 && word.starts_with('w')))
    .collect();
    assert_eq!(served, ["w4", "w2", "w1"], "{log}");
}

#[test]
fn a_last_id_is_journalled_also_if_the_claim_only_drops_a_released_entry() {
    let mut e = engine_after(&[
        "XADD s 1 f v",
        "XGROUP CREATE s g 0",
        "XREADGROUP GROUP g c STREAMS s >",
        "XNACK s g FAIL IDS 1 1-0",
        "XDEL s 1",
    ]);
    let effects = effects_of(&mut e, "XCLAIM s g c 0 1-0 LASTID 5");
    let position = "XGROUP SETID s g 5-0 ENTRIESREAD 1";
    assert!(
        effects.iter().any(|effect| effect == position),
        "{effects:?}"
    );
}
