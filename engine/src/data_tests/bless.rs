//! Keys that are never evicted.

use alloc::format;
use alloc::vec::Vec;

use crate::Engine;
use crate::config::{Config, ProtectedAction};
use crate::rdb::Origin;
use crate::snapshot::rebuild::CommandWriter;
use crate::snapshot::version;
use crate::testing::{conn, effects_of, engine, engine_with, run, send_raw};

fn is_blessed(e: &mut Engine, key: &str) -> bool {
    e.invariants();
    run(e, &format!("BLESS GET {key}")) == "*1 $8 NO-EVICT"
}

#[test]
fn a_blessing_stays_with_its_key_until_that_is_deleted() {
    let e = &mut engine_with(Config {
        enable_debug_command: ProtectedAction::Yes,
        ..Config::default()
    });
    assert_eq!(run(e, "BLESS SET k NO-EVICT"), "-ERR no such key");
    run(e, "MSET k v other v");
    assert_eq!(
        [(); 2].map(|()| run(e, "BLESS SET k no-evict")),
        [":1", ":0"]
    );
    for command in [
        "SET k 1",
        "EXPIRE k 100",
        "SORT none STORE x",
        "BITOP NOT k other",
        "DEBUG RELOAD",
        "COPY k copy",
        "RENAME copy k",
    ] {
        assert!(
            !run(e, command).starts_with('-') && is_blessed(e, "k"),
            "{command}"
        );
    }
    assert_eq!(run(e, "BLESS SCAN 0 NO-EVICT"), "*2 $1 0 *1 $1 k");

    let (store, mut rewrite, there) = (&mut e.state.keyspace.store, Vec::new(), &mut engine());
    assert_eq!(version::oldest(store, Origin::Redis), 16);
    let walks = store.begin_walk().is_some();
    let mut writer = CommandWriter::new(store, walks);
    while !writer.step(store, 1) {
        rewrite.extend_from_slice(&writer.take());
    }
    send_raw(there, conn(), &rewrite);
    assert!(is_blessed(there, "k") && !is_blessed(there, "other"));

    run(e, "RENAME other k");
    assert!(!is_blessed(e, "k"));
    assert_eq!(version::oldest(&e.state.keyspace.store, Origin::Redis), 10);
}

#[test]
fn the_few_keys_that_are_not_blessed_are_found() {
    let (e, value) = (&mut engine(), "v".repeat(1000));
    run(
        e,
        "CONFIG SET maxmemory 300kb maxmemory-policy allkeys-random",
    );
    for n in 0..1500 {
        assert_eq!(run(e, &format!("SET k{n} {value}")), "+OK");
        if n < 200 {
            run(e, &format!("BLESS SET k{n} NO-EVICT"));
        }
    }
}

#[test]
fn no_policy_evicts_a_blessed_key() {
    for policy in [
        "allkeys-lru",
        "allkeys-random",
        "allkeys-adaptive",
        "volatile-ttl",
    ] {
        let e = &mut engine();
        run(
            e,
            &format!("CONFIG SET maxmemory 300kb maxmemory-policy {policy}"),
        );
        for n in 0..1000 {
            assert_eq!(
                run(e, &format!("SET k{n} {} EX 999", "v".repeat(1000))),
                "+OK"
            );
            if n < 30 {
                run(e, &format!("BLESS SET k{n} NO-EVICT"));
            }
        }
        assert!(e.state.stats.evicted > 500, "{policy}");
        let (mut cursor, mut found) = (alloc::string::String::from("0"), 0);
        while found == 0 || cursor != "0" {
            let reply = run(e, &format!("BLESS SCAN {cursor} NO-EVICT COUNT 7"));
            assert!(reply.contains(" k"), "{policy}");
            found += reply.matches(" k").count();
            cursor = reply.split(' ').nth(2).unwrap().into();
        }
        assert_eq!(found, 30, "{policy}");
    }
}

/// These are journalled with a DEL, which would leave the key unprotected on replicas.
#[test]
fn replicas_keep_the_blessing_of_an_overwritten_destination() {
    let e = &mut engine();
    for command in ["SADD s a", "SET k v", "BLESS SET k NO-EVICT"] {
        run(e, command);
    }
    for command in [
        "ZUNIONSTORE k 1 s AGGREGATE COUNT",
        "SORT s BY w* ALPHA STORE k",
    ] {
        let effects = effects_of(e, command);
        assert!(
            effects.ends_with(&["BLESS SET k NO-EVICT".into(), "EXEC".into()]),
            "{effects:?}"
        );
    }
}
