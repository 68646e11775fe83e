//! List commands against recorded replies of Redis, and blocking commands.

use alloc::string::String;

use super::generic::bulk_strings;
use crate::testing::*;

#[test]
fn replies_and_journal_match_redis() {
    compare(include_str!("../golden/list.txt"));
}

#[test]
fn encodings_match_redis() {
    compare(include_str!("../golden/encoding.txt"));
}

/// The elements of a list, joined.
fn elements(e: &mut crate::Engine, key: &str) -> String {
    bulk_strings(&run(e, &alloc::format!("LRANGE {key} 0 -1"))).concat()
}

/// Each case is also checked on a replica: what is journalled gives the same lists there.
#[test]
fn lmovem_moves_several_elements() {
    for (how, reply, source, destination) in [
        ("s d LEFT LEFT", "*1 $1 a", "bce", "axy"),
        ("s d LEFT LEFT COUNT 2 OBO", "*2 $1 b $1 a", "ce", "baxy"),
        ("s d left left count 2 bulk", "*2 $1 a $1 b", "ce", "abxy"),
        ("s d LEFT RIGHT EXACTLY 2 OBO", "*2 $1 a $1 b", "ce", "xyab"),
        ("s d RIGHT LEFT COUNT 2 OBO", "*2 $1 c $1 e", "ab", "cexy"),
        ("s d RIGHT LEFT COUNT 2 BULK", "*2 $1 c $1 e", "ab", "cexy"),
        ("s d RIGHT RIGHT COUNT 2 OBO", "*2 $1 e $1 c", "ab", "xyec"),
        ("s d RIGHT RIGHT COUNT 2 BULK", "*2 $1 c $1 e", "ab", "xyce"),
        (
            "s d LEFT RIGHT COUNT 9 BULK",
            "*4 $1 a $1 b $1 c $1 e",
            "",
            "xyabce",
        ),
        ("s d LEFT RIGHT EXACTLY 5 BULK", "*-1", "abce", "xy"),
        ("none d LEFT RIGHT COUNT 5 BULK", "*0", "abce", "xy"),
        ("none d LEFT RIGHT", "*0", "abce", "xy"),
        ("none d LEFT RIGHT EXACTLY 1 OBO", "*-1", "abce", "xy"),
        ("s s LEFT LEFT EXACTLY 2 OBO", "*2 $1 b $1 a", "bace", "xy"),
        (
            "s s LEFT LEFT COUNT 9 BULK",
            "*4 $1 a $1 b $1 c $1 e",
            "abce",
            "xy",
        ),
        (
            "s s RIGHT RIGHT COUNT 9 OBO",
            "*4 $1 e $1 c $1 b $1 a",
            "ecba",
            "xy",
        ),
        (
            "s s LEFT RIGHT COUNT 3 BULK",
            "*3 $1 a $1 b $1 c",
            "eabc",
            "xy",
        ),
        (
            "s s RIGHT LEFT COUNT 4 OBO",
            "*4 $1 a $1 b $1 c $1 e",
            "abce",
            "xy",
        ),
    ] {
        let (mut primary, mut replica) = (engine(), engine());
        for e in [&mut primary, &mut replica] {
            run(e, "RPUSH s a b c e");
            run(e, "RPUSH d x y");
            run(e, "PEXPIREAT s 4000000000000");
        }
        let command = alloc::format!("LMOVEM {how}");
        let (got, effects) = run_and_journal(&mut primary, NOW, &command);
        assert_eq!(got, reply, "{how}");
        for effect in &effects {
            let old = [
                "SELECT", "MULTI", "EXEC", "LMOVE ", "LPUSH", "RPUSH", "LPOP", "RPOP", "LSET",
            ];
            assert!(old.iter().any(|name| effect.starts_with(name)), "{effect}");
            run(&mut replica, effect);
        }
        for e in [&mut primary, &mut replica] {
            assert_eq!(elements(e, "s"), source, "{how}");
            assert_eq!(elements(e, "d"), destination, "{how}");
            let time = if source.is_empty() {
                ":-2"
            } else {
                ":4000000000000"
            };
            assert_eq!(run(e, "PEXPIRETIME s"), time, "{how}");
            e.invariants();
        }
    }
}

#[test]
fn invalid_amounts_of_lmovem_are_refused() {
    let mut e = engine();
    run(&mut e, "RPUSH s a b");
    let positive = "-ERR count should be greater than 0";
    for (how, error) in [
        ("LEFT UP", "-ERR syntax error"),
        ("LEFT LEFT COUNT 2", "-ERR syntax error"),
        ("LEFT LEFT OBO", "-ERR syntax error"),
        ("LEFT LEFT OBO COUNT 2", "-ERR syntax error"),
        ("LEFT LEFT COUNT 2 OBO BULK", "-ERR syntax error"),
        ("LEFT LEFT COUNT 0 OBO", positive),
        ("LEFT LEFT EXACTLY x OBO", positive),
    ] {
        assert_eq!(run(&mut e, &alloc::format!("LMOVEM s d {how}")), error);
        let mut words: alloc::vec::Vec<&str> = how.split(' ').collect();
        words.insert(2, "0");
        let blocking = alloc::format!("BLMOVEM s d {}", words.join(" "));
        assert_eq!(run(&mut e, &blocking), error);
    }
    run(&mut e, "SET d x");
    let wrong_type = run(&mut e, "LMOVEM s d LEFT LEFT COUNT 2 OBO");
    assert!(wrong_type.starts_with("-WRONGTYPE"), "{wrong_type}");
    assert_eq!(elements(&mut e, "s"), "ab");
}

/// With EXACTLY, a client also waits for a list that exists, and does not keep others from it.
#[test]
fn blmovem_waits_for_enough_elements() {
    let mut e = engine();
    let (patient, modest) = (join(&mut e, 1), join(&mut e, 2));
    let command = "BLMOVEM l m LEFT RIGHT 0 EXACTLY 3 BULK";
    run(&mut e, "RPUSH l a");
    assert_eq!(send(&mut e, patient, NOW, command), "");
    run(&mut e, "RPUSH l b");
    assert_eq!(
        send(&mut e, modest, NOW, "BLMOVEM x m LEFT RIGHT 0 COUNT 3 BULK"),
        ""
    );
    assert_eq!(collect(&mut e, patient), "");
    run(&mut e, "LINSERT l BEFORE b z");
    assert_eq!(collect(&mut e, patient), "*3 $1 a $1 z $1 b");
    run(&mut e, "RPUSH x 1 2");
    assert_eq!(collect(&mut e, modest), "*2 $1 1 $1 2");
    assert_eq!(elements(&mut e, "m"), "azb12");
    assert_eq!(run(&mut e, "EXISTS l x"), ":0");
    run(&mut e, "MULTI");
    run(&mut e, command);
    assert_eq!(run(&mut e, "EXEC"), "*1 *-1");
    e.invariants();
}

/// Has one client send the blocking command `first` and another the commands `then`; returns what the first receives.
fn blocked(first: &str, then: &[&str]) -> (crate::Engine, String) {
    let mut e = engine();
    let waiter = join(&mut e, 1);
    assert_eq!(send(&mut e, waiter, NOW, first), "", "{first}");
    for command in then {
        run(&mut e, command);
    }
    let got = collect(&mut e, waiter);
    e.invariants();
    (e, got)
}

#[test]
fn blocked_client_is_served_when_its_list_gets_an_element() {
    for (first, then, got) in [
        ("BLPOP l 0", "RPUSH l a b", "*2 $1 l $1 a"),
        ("BRPOP x l 0", "RPUSH l a b", "*2 $1 l $1 b"),
        ("BLMPOP 0 2 x l LEFT", "RPUSH l a b", "*2 $1 l *1 $1 a"),
        (
            "BLMPOP 0 1 l RIGHT COUNT 5",
            "RPUSH l a b",
            "*2 $1 l *2 $1 b $1 a",
        ),
        ("BLMOVE l m LEFT RIGHT 0", "RPUSH l a b", "$1 a"),
        ("BRPOPLPUSH l m 0", "RPUSH l a b", "$1 b"),
        ("BRPOPLPUSH l l 0", "RPUSH l a b", "$1 b"),
        ("BLMOVEM l m LEFT RIGHT 0", "RPUSH l a b", "*1 $1 a"),
        (
            "BLMOVEM l m LEFT LEFT 0 COUNT 3 OBO",
            "RPUSH l a b",
            "*2 $1 b $1 a",
        ),
        ("BLPOP l 0", "SORT s STORE l", "*2 $1 l $1 1"),
        ("BLPOP l 0", "RENAME other l", "*2 $1 l $1 o"),
        ("BLPOP l 0", "COPY other l", "*2 $1 l $1 o"),
        ("BLPOP l 0", "LMOVE other l LEFT LEFT", "*2 $1 l $1 o"),
        ("BLPOP l 0", "MOVE l 1", ""),
        ("BLPOP l 0", "SET l x", ""),
        ("BLPOP l 0", "LPUSH k x", ""),
    ] {
        let mut e = engine();
        let waiter = join(&mut e, 1);
        run(&mut e, "SADD s 1");
        run(&mut e, "RPUSH other o");
        assert_eq!(send(&mut e, waiter, NOW, first), "", "{first}");
        run(&mut e, then);
        assert_eq!(collect(&mut e, waiter), got, "{first} / {then}");
        e.invariants();
        // A client that was served can send further commands; a blocked one cannot.
        let next = send(&mut e, waiter, NOW, "PING");
        assert_eq!(next, if got.is_empty() { "" } else { "+PONG" });
    }
}

#[test]
fn blocked_client_is_served_after_the_whole_transaction() {
    let then = ["MULTI", "RPUSH l a", "DEL l", "RPUSH l b", "EXEC"];
    assert_eq!(blocked("BLPOP l 0", &then).1, "*2 $1 l $1 b");
    let then = ["MULTI", "RPUSH l a", "DEL l", "EXEC"];
    assert_eq!(blocked("BLPOP l 0", &then).1, "");
    let then = ["MULTI", "LPUSH l a", "LPUSH l b", "LPUSH l c", "EXEC"];
    assert_eq!(blocked("BLPOP l 0", &then).1, "*2 $1 l $1 c");
    // As in Redis 8, the list named first is served, not the one that got an element first.
    let then = ["MULTI", "LPUSH y b", "LPUSH x a", "EXEC"];
    assert_eq!(blocked("BLPOP x y 0", &then).1, "*2 $1 x $1 a");
}

#[test]
fn blocked_clients_are_served_in_order() {
    let mut e = engine();
    let waiters = [3, 1, 2].map(|n| join(&mut e, n));
    for waiter in waiters {
        send(&mut e, waiter, NOW, "BLPOP l 0");
    }
    run(&mut e, "RPUSH l a b");
    assert_eq!(collect(&mut e, waiters[0]), "*2 $1 l $1 a");
    assert_eq!(collect(&mut e, waiters[1]), "*2 $1 l $1 b");
    assert_eq!(collect(&mut e, waiters[2]), "");
    // A client that blocks again is the last in the queue.
    send(&mut e, waiters[0], NOW, "BLPOP l 0");
    run(&mut e, "RPUSH l c");
    assert_eq!(collect(&mut e, waiters[2]), "*2 $1 l $1 c");
    assert_eq!(collect(&mut e, waiters[0]), "");
    assert_eq!(run(&mut e, "EXISTS l"), ":0");
    e.invariants();
}

#[test]
fn blocked_moves_can_wake_each_other() {
    let mut e = engine();
    let (first, second) = (join(&mut e, 1), join(&mut e, 2));
    send(&mut e, first, NOW, "BLMOVE a b LEFT RIGHT 0");
    send(&mut e, second, NOW, "BRPOPLPUSH b c 0");
    run(&mut e, "RPUSH a x");
    assert_eq!(collect(&mut e, first), "$1 x");
    assert_eq!(collect(&mut e, second), "$1 x");
    assert_eq!(run(&mut e, "LRANGE c 0 -1"), "*1 $1 x");
    assert_eq!(run(&mut e, "EXISTS a b"), ":0");
    // A destination of the wrong type is an error, and no element is lost.
    run(&mut e, "SET s x");
    send(&mut e, first, NOW, "BLMOVE a s LEFT RIGHT 0");
    send(&mut e, second, NOW, "BLMOVE a b LEFT RIGHT 0");
    run(&mut e, "RPUSH a y");
    assert!(collect(&mut e, first).starts_with("-WRONGTYPE"));
    assert_eq!(collect(&mut e, second), "$1 y");
    e.invariants();
}

#[test]
fn blocking_commands_are_journalled_as_non_blocking_ones() {
    for (first, effects) in [
        ("BLPOP l 0", "LPOP l"),
        ("BRPOP l 0", "RPOP l"),
        ("BLMPOP 0 1 l LEFT COUNT 5", "LPOP l 2"),
        ("BLMPOP 0 1 l right", "RPOP l 1"),
        ("BLMOVE l m LEFT riGHT 0", "LMOVE l m LEFT riGHT"),
        ("BRPOPLPUSH l m 0", "RPOPLPUSH l m"),
    ] {
        let mut e = engine();
        let waiter = join(&mut e, 1);
        send(&mut e, waiter, NOW, first);
        assert_eq!(
            effects_of(&mut e, "RPUSH l a b"),
            ["RPUSH l a b", effects],
            "{first}"
        );
    }
}

/// A command keeps its timeout however often it is woken.
#[test]
fn blocking_commands_time_out() {
    for (first, null) in [
        ("BLPOP l 1", "*-1"),
        ("BRPOP l 0.5", "*-1"),
        ("BLMPOP 1 1 l LEFT", "*-1"),
        ("BLMOVE l m LEFT LEFT 1", "*-1"),
        ("BRPOPLPUSH l m 1", "*-1"),
        ("BLMOVEM l m LEFT LEFT 1 EXACTLY 2 OBO", "*-1"),
    ] {
        let mut e = engine();
        let waiter = join(&mut e, 1);
        assert_eq!(send(&mut e, waiter, NOW, first), "");
        assert_eq!(wait(&mut e, waiter, after_ms(499)), "", "{first}");
        assert_eq!(wait(&mut e, waiter, after_ms(1000)), null, "{first}");
        run_at(&mut e, after_ms(1001), "RPUSH l a");
        assert_eq!(collect(&mut e, waiter), "");
        e.invariants();
    }
    let (mut e, _) = blocked("BLPOP l 0", &[]);
    let forever = after_ms(1 << 40);
    let waiter = crate::face::ConnId::accepted(1, 0);
    assert_eq!(wait(&mut e, waiter, forever), "");
}

/// Modifying a list leaves a copy that shares its nodes unchanged.
#[test]
fn changing_a_list_leaves_its_copy_unchanged() {
    let mut e = engine();
    for i in 0..3000 {
        run(&mut e, &alloc::format!("RPUSH l element-{i}"));
    }
    run(&mut e, "COPY l m");
    let before = run(&mut e, "DEBUG DIGEST-VALUE m");
    for command in [
        "LPOP l",
        "RPUSH l x",
        "LSET l 1500 y",
        "LINSERT l BEFORE element-700 z",
        "LREM l 0 element-2000",
        "LTRIM l 10 -10",
    ] {
        run(&mut e, command);
        assert_eq!(run(&mut e, "DEBUG DIGEST-VALUE m"), before, "{command}");
        e.invariants();
    }
    assert_eq!(run(&mut e, "LLEN l"), ":2981");
    assert_eq!(run(&mut e, "LINDEX l 1491"), "$1 y");
}

#[test]
fn list_that_expired_within_its_transaction_serves_no_client() {
    let mut e = engine();
    e.state.config.enable_debug_command = crate::config::ProtectedAction::Yes;
    let (a, waiter) = (join(&mut e, 1), join(&mut e, 2));
    assert_eq!(send(&mut e, waiter, NOW, "BLPOP l 0"), "");
    for command in ["MULTI", "RPUSH l x", "PEXPIRE l 100", "DEBUG SLEEP 0.2"] {
        send(&mut e, a, NOW, command);
    }
    let exec = b"EXEC\r\n";
    let reads = [(a, &exec[..])];
    let mut turn = e.receive(&reads);
    while turn.step(NOW) {}
    assert_eq!(turn.stall(), Some(200_000));
    while turn.step(after_ms(200)) {}
    drop(turn);
    assert_eq!(collect(&mut e, a), "*3 :1 :1 +OK");
    assert_eq!(wait(&mut e, waiter, after_ms(201)), "");
}
