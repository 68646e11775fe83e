//! Expiry of the members of sets: replies, journalled commands, the other commands on sets, and files.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use super::field_expiry::check;
use crate::Engine;
use crate::config::{Config, ProtectedAction};
use crate::face::Input;
use crate::rdb::Origin;
use crate::snapshot::rebuild::CommandWriter;
use crate::snapshot::{digest, dump, version};
use crate::testing::{after_ms, conn, engine, engine_with, journalled, run, run_at, send_raw};

fn debugged() -> Engine {
    engine_with(Config {
        enable_debug_command: ProtectedAction::Yes,
        ..Config::default()
    })
}

/// `s` has 1 and 2, which expire after 10 ms, 3, which lives for 100 s, and 4. Nothing expires in the background.
fn with_expired_members() -> Engine {
    let mut e = debugged();
    for command in [
        "DEBUG SET-ACTIVE-EXPIRE 0",
        "SADD s 1 2 3 4",
        "SPEXPIRE s 10 MEMBERS 2 1 2",
        "SEXPIRE s 100 MEMBERS 1 3",
        "SADD t 1 3 5",
    ] {
        run(&mut e, command);
    }
    e
}

#[test]
fn times_are_set_read_and_journalled_as_absolute() {
    check(
        &mut engine(),
        0,
        &[
            ("SADD s 1 2 3", ":3", &["SADD s 1 2 3"]),
            ("SEXPIRE s 9 XX MEMBERS 1 1", "*1 :0", &[]),
            ("OBJECT ENCODING s", "$6 intset", &[]),
            (
                "SEXPIRE s 100 NX MEMBERS 2 1 none",
                "*2 :1 :-2",
                &["SPEXPIREAT s 1700000100000 NX MEMBERS 1 1"],
            ),
            ("OBJECT ENCODING s", "$10 listpackex", &[]),
            ("STTL s MEMBERS 3 1 2 none", "*3 :100 :-1 :-2", &[]),
            (
                "SEXPIRE s 9 XX GT MEMBERS 1 1",
                "-ERR Multiple condition flags specified",
                &[],
            ),
            (
                "SEXPIRE s 9 MEMBERS 2 1",
                "-ERR wrong number of arguments",
                &[],
            ),
            (
                "SPERSIST s MEMBERS 2 1 2",
                "*2 :1 :-1",
                &["SPERSIST s MEMBERS 1 1"],
            ),
            ("SEXPIREAT s 1 MEMBERS 1 1", "*1 :2", &["SREM s 1"]),
            (
                "SADDEX s PX 5 MEMBERS 2 2 a",
                ":1",
                &["SADDEX s PXAT 1700000000005 MEMBERS 2 2 a"],
            ),
            ("SADDEX s KEEPTTL MEMBERS 1 a", ":0", &[]),
            ("SADDEX s MNX MEMBERS 2 a b", ":0", &[]),
            (
                "SADDEX s MXX MEMBERS 1 a",
                ":1",
                &["SADDEX s MXX MEMBERS 1 a"],
            ),
            ("SPEXPIRETIME s MEMBERS 2 2 a", "*2 :1700000000005 :-1", &[]),
            (
                "SADDEX s PXAT 1 MEMBERS 4 2 3 a b",
                ":1",
                &["SREM s 2", "SREM s 3", "SREM s a"],
            ),
            ("EXISTS s", ":0", &[]),
        ],
    );
}

/// A replica repeats writes without a look at the clock, so each must first journal the deletions that it relies on.
#[test]
fn no_command_sees_an_expired_member() {
    let both: &[&str] = &["SREM s 1", "SREM s 2"];
    for (command, reply, deleted) in [
        ("SMEMBERS s", "*2 $1 3 $1 4", &[][..]),
        ("SSCAN s 0", "*2 $1 0 *2 $1 3 $1 4", &[]),
        ("SINTER s t", "*1 $1 3", &[]),
        ("SDIFF t s", "*2 $1 1 $1 5", &[]),
        ("SUNIONCARD 2 s t", ":4", &[]),
        ("SORT s DESC", "*2 $1 4 $1 3", &[]),
        ("SORT s BY w* GET #", "*2 $1 3 $1 4", &[]),
        ("STTL s MEMBERS 1 1", "*1 :-2", &[]),
        ("SISMEMBER s 1", ":0", &["SREM s 1"]),
        ("SMISMEMBER s 2 3", "*2 :0 :1", &["SREM s 2"]),
        ("SMOVE s t 2", ":0", &["SREM s 2"]),
        ("SMOVE t s 1", ":1", &["SREM s 1"]),
        ("SRANDMEMBER s 9", "*2 $1 3 $1 4", both),
        ("SPOP s 9", "*2 $1 3 $1 4", both),
        ("SADD s 1", ":1", both),
        ("SADDEX s MNX MEMBERS 1 1", ":1", both),
        ("SUNIONSTORE u s", ":2", both),
        ("SORT s STORE u", ":2", both),
    ] {
        let e = &mut with_expired_members();
        let (said, mut effects) = crate::testing::run_and_journal(e, after_ms(11), command);
        effects.retain(|it| it.starts_with("SREM"));
        effects.sort();
        assert_eq!(said, reply, "{command}");
        assert_eq!(effects, deleted, "{command}");
        e.invariants();
    }
}

#[test]
fn members_take_their_times_along() {
    let e = &mut with_expired_members();
    run(e, "SEXPIRE t 50 MEMBERS 1 3");
    for (command, times) in [
        ("SUNIONSTORE u s t", ":10 :100000 :-1"),
        ("SINTERSTORE u s t", ":10 :50000 :-2"),
        ("SDIFFSTORE u s none", ":10 :100000 :-1"),
        ("COPY t u REPLACE", ":-1 :50000 :-2"),
        ("SMOVE s u 1", ":10 :50000 :-2"),
        ("SMOVE t u 1", ":-1 :50000 :-2"),
    ] {
        run(e, command);
        assert_eq!(
            run(e, "SPTTL u MEMBERS 3 1 3 4"),
            format!("*3 {times}"),
            "{command}"
        );
        e.invariants();
    }
    assert!(run(e, "ZUNION 1 u").ends_with("a set with member expirations"));
}

#[test]
fn members_expire_in_the_background() {
    let e = &mut engine();
    run(e, "SADDEX s PX 5 MEMBERS 1 a");
    run(e, "HSETEX h PX 5 FIELDS 1 f v");
    assert!(run(e, "INFO keyspace").contains("subexpiry=2"));
    e.state.keyspace.effects.wanted = true;
    let from = e.state.keyspace.journal.end();
    e.handle(after_ms(200), Input::Tick);
    assert_eq!(e.state.stats.expired_fields, 2);
    assert!(journalled(e, from).contains(&"SREM s a".into()));
    assert_eq!(run_at(e, after_ms(200), "DBSIZE"), ":0");
}

#[test]
fn times_survive_snapshots_payloads_and_rewrites() {
    for count in [3, 3000] {
        let e = &mut debugged();
        let members = String::from_iter((0..count).map(|n| format!(" {n}")));
        run(e, &format!("SADDEX s EX 100 MEMBERS {count}{members}"));
        run(e, "SADD s lasting");
        run(e, "SPEXPIRE s 7 MEMBERS 1 2");
        let expected = digest::digest(&e.state.keyspace.store);
        let assert_same = |e: &mut Engine| {
            assert_eq!(run(e, "SPTTL s MEMBERS 3 1 2 lasting"), "*3 :100000 :7 :-1");
            assert_eq!(digest::digest(&e.state.keyspace.store), expected);
            e.invariants();
        };
        assert_eq!(version::oldest(&e.state.keyspace.store, Origin::Valkey), 17);
        assert_eq!(run(e, "DEBUG RELOAD"), "+OK");
        assert_same(e);

        let store = &mut e.state.keyspace.store;
        let payload = dump::payload(
            store.find_entry(0, store.hasher().key(b"s")).unwrap().1,
            &e.state.config,
        );
        assert_eq!((payload[0], payload[payload.len() - 10]), (35, 17));
        let (mut restore, mut rewrite) = (Vec::new(), Vec::new());
        crate::resp::write_command(&mut restore, &[b"RESTORE", b"s", b"0", &payload]);
        let walks = store.begin_walk().is_some();
        let mut writer = CommandWriter::new(store, walks);
        while !writer.step(store, 1) {
            rewrite.extend_from_slice(&writer.take());
        }
        for commands in [restore, rewrite] {
            let there = &mut engine();
            there.state.config.long_command_step = 0;
            commands
                .chunks(1000)
                .for_each(|piece| drop(send_raw(there, conn(), piece)));
            assert_same(there);
        }

        run(e, &format!("SPERSIST s MEMBERS {count}{members}"));
        assert_ne!(digest::digest(&e.state.keyspace.store), expected);
        assert_eq!(version::oldest(&e.state.keyspace.store, Origin::Redis), 10);
    }
}
