//! Long writes whose effects are not the command itself, or depend on keys that it does not name.

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use super::{STORES, filled, finish};
use crate::Engine;
use crate::config::Config;
use crate::testing::*;

const DELIVERY: &str = "XREADGROUP GROUP readers you STREAMS x >";

/// All that the stream has, and the counters that commands leave.
fn state(e: &mut Engine) -> (String, u64, u64) {
    let counters = (e.state.stats.hits, e.state.keyspace.changes);
    (
        run(e, "XINFO STREAM x FULL COUNT 0"),
        counters.0,
        counters.1,
    )
}

#[test]
fn a_write_to_a_stream_does_in_steps_what_it_does_at_once() {
    let others = [
        "XADD x MINID ~ 9999 LIMIT 0 9999-1 f 1",
        "XREADGROUP GROUP readers me MAXCOUNT 900 STREAMS x copy 0 >",
        "XREADGROUP GROUP readers me STREAMS x x > 0",
    ];
    for command in STORES.iter().chain(&others).filter(|c| c.starts_with('X')) {
        // The values have enough entries that the effects are more than one run.
        let [stepped, plain] = [10, 0].map(|step| {
            let mut e = filled(step, 1200);
            run(&mut e, "XDEL x 7-1 800-1");
            run(&mut e, "COPY x copy");
            let done = run_and_journal(&mut e, after_ms(5), command);
            e.invariants();
            (done, state(&mut e))
        });
        assert!(stepped == plain, "{command}");
    }
}

#[test]
fn a_reader_of_the_journal_that_comes_during_a_draft_gets_its_effects() {
    let (mut e, mut plain) = (filled(10, 200), filled(0, 200));
    let client = join(&mut e, 1);
    assert_eq!(send(&mut e, client, NOW, DELIVERY), "");
    assert!(!e.state.keyspace.effects.are_read());
    assert_eq!(effects_of(&mut e, "PING"), effects_of(&mut plain, DELIVERY));
}

#[test]
fn a_change_log_does_not_decide_whether_a_draft_is_taken() {
    // The log is there from the start, comes during the draft, or never; then the journal may get a reader.
    for is_wanted in [false, true] {
        let replies = [[true, true], [false, true], [false, false]].map(|[before, during]| {
            let mut e = filled(10, 200);
            e.log_changes(before);
            assert_eq!(send(&mut e, conn(), NOW, "SPOP s 90"), "");
            e.log_changes(during);
            if is_wanted {
                let other = join(&mut e, 1);
                send(&mut e, other, NOW, "SYNC");
            }
            finish(&mut e, conn())
        });
        assert!(replies.iter().all(|reply| *reply == replies[2]));
    }
}

#[test]
fn a_draft_whose_client_is_gone_delivers_nothing() {
    let mut e = filled(10, 200);
    let (client, before) = (join(&mut e, 1), state(&mut e).0);
    assert_eq!(send(&mut e, client, NOW, DELIVERY), "");
    assert_eq!(send(&mut e, conn(), NOW, "CLIENT KILL TYPE normal"), ":1");
    assert_eq!(state(&mut e).0, before);
    e.invariants();
}

#[test]
fn a_drafted_read_that_finds_nothing_blocks() {
    let mut e = filled(10, 200);
    run(&mut e, DELIVERY);
    let client = join(&mut e, 1);
    let read = "XREADGROUP GROUP readers new BLOCK 0 CLAIM 9999 STREAMS x >";
    assert_eq!(
        send(&mut e, client, NOW, read) + &finish(&mut e, client),
        ""
    );
    run(&mut e, "XADD x 999-1 f 1");
    assert!(collect(&mut e, client).contains("*1 *4 $5 999-1"));
    e.invariants();
}

#[test]
fn spop_replies_and_journals_the_members_that_it_removes() {
    let members = |reply: &str| -> BTreeSet<String> {
        reply
            .split(' ')
            .skip(2)
            .step_by(2)
            .map(String::from)
            .collect()
    };
    for (key, count) in [("s", 40), ("s", 1100), ("s", 1490), ("n", 1024)] {
        let [mut e, mut replica, mut plain] = [10, 0, 0].map(|step| filled(step, 1500));
        let (all, pop) = (format!("SMEMBERS {key}"), format!("SPOP {key} {count}"));
        let (client, before) = (join(&mut e, 1), members(&run(&mut e, &all)));
        e.state.keyspace.effects.wanted = true;
        assert_eq!(send(&mut e, client, NOW, &pop), "");
        let (len, effects) = run_and_journal(&mut e, NOW, &format!("SCARD {key}"));
        assert_eq!(len, ":1500");
        let (popped, after) = (
            members(&collect(&mut e, client)),
            members(&run(&mut e, &all)),
        );
        assert_eq!((popped.len(), &before - &after), (count, popped));
        assert_eq!(effects[0] == "MULTI", count > 1024);
        effects
            .iter()
            .for_each(|effect| _ = run(&mut replica, effect));
        assert_eq!(members(&run(&mut replica, &all)), after);
        run(&mut plain, &pop);
        let encoding = format!("OBJECT ENCODING {key}");
        assert_eq!(run(&mut e, &encoding), run(&mut plain, &encoding));
        e.invariants();
    }
}

#[test]
fn writes_to_the_keys_of_a_pattern_wait_for_the_sort_that_is_stored() {
    let mut e = filled(10, 200);
    let client = join(&mut e, 1);
    assert_eq!(send(&mut e, client, NOW, "SORT n BY k* STORE d"), "");
    assert_eq!(send(&mut e, conn(), NOW, "SET other 1"), "+OK");
    assert_eq!(send(&mut e, conn(), NOW, "SET k9 -1"), "");
    assert_eq!(finish(&mut e, conn()), "+OK");
    assert_eq!(run(&mut e, "LINDEX d 0"), "$1 1");
}

#[test]
fn a_stored_sort_has_the_other_keys_as_they_are_when_it_takes_effect() {
    let sort = "SORT n BY k* GET # GET h*->f STORE d";
    for (before, meanwhile) in [
        ("PEXPIRE k9 1", "PING"),
        ("HSETEX h9 PX 1 FIELDS 1 f old", "PING"),
        ("PING", "EVAL \"redis.call('set', 'k9', -1)\" 0"),
        ("COPY n n DB 1", "SWAPDB 0 1"),
    ] {
        let (mut e, mut plain) = (filled(10, 200), filled(0, 200));
        assert_eq!(run(&mut e, before), run(&mut plain, before));
        let client = join(&mut e, 1);
        assert_eq!(send(&mut e, client, NOW, sort), "");
        let effects = run_and_journal(&mut e, after_ms(5), meanwhile).1;
        let expected: Vec<String> = [meanwhile, sort]
            .iter()
            .flat_map(|command| run_and_journal(&mut plain, after_ms(5), command).1)
            .collect();
        assert_eq!(effects, expected);
        assert_eq!(
            run(&mut e, "LRANGE d 0 -1"),
            run(&mut plain, "LRANGE d 0 -1"),
            "{before}"
        );
    }
}

#[test]
fn a_recording_has_the_effects_of_a_draft_one_by_one() {
    let [stepped, plain] = [10, 0].map(|step| {
        let (mut e, mut changes) = (filled(step, 200), Vec::new());
        e.log_changes(true);
        send(&mut e, conn(), NOW, DELIVERY);
        finish(&mut e, conn());
        e.drain_changes(&mut changes);
        shown(&changes)
    });
    assert_eq!(plain.matches("XCLAIM").count(), 100);
    assert_eq!(stepped, plain);
}

#[test]
fn the_search_for_pending_entries_counts_as_work() {
    let mut e = filled(8192, 600);
    for command in [
        "XAUTOCLAIM x readers you 9999 0",
        "XREADGROUP GROUP readers me STREAMS x 0",
    ] {
        assert_eq!(send(&mut e, conn(), NOW, command), "", "{command}");
        assert_ne!(finish(&mut e, conn()), "");
    }
    assert_ne!(send(&mut e, conn(), NOW, DELIVERY), "");
}

#[test]
fn members_with_equal_weights_are_stored_in_the_same_order_on_a_replica() {
    for step in [0, 10] {
        let mut e = filled(step, 1100);
        let mut replica = engine_with(Config {
            hash_seed: "other".into(),
            ..Config::default()
        });
        run(
            &mut replica,
            "EVAL \"for i = 1, 1100 do redis.call('sadd', 's', 'm' .. i) end\" 0",
        );
        run(&mut replica, "RPUSH q 1");
        for effect in effects_of(&mut e, "SORT s ALPHA BY none* STORE q") {
            run(&mut replica, &effect);
        }
        assert!(run(&mut e, "LRANGE q 0 -1") == run(&mut replica, "LRANGE q 0 -1"));
    }
}

#[test]
fn trimming_with_references_does_in_steps_what_it_does_at_once_and_on_replicas() {
    let with_gaps = |step| {
        let mut e = filled(step, 200);
        let ids = (1..100).filter(|n| !(20..40).contains(n) && n % 17 != 0);
        let ids: String = ids.map(|n| format!(" {n}-1")).collect();
        run(&mut e, &format!("XACK x readers{ids}"));
        run(&mut e, "XGROUP CREATE x others 90");
        e
    };
    for option in ["ACKED", "DELREF"] {
        for threshold in [
            "MAXLEN 0",
            "MAXLEN 150",
            "MAXLEN ~ 3 LIMIT 48",
            "MINID 71",
            "MINID ~ 999",
        ] {
            for command in [
                format!("XTRIM x {threshold} {option}"),
                format!("XADD x {option} {threshold} * f 1"),
            ] {
                let [mut e, mut plain, mut replica] = [10, 0, 0].map(with_gaps);
                assert_eq!(send(&mut with_gaps(10), conn(), NOW, &command), "");
                let (reply, effects) = run_and_journal(&mut e, NOW, &command);
                assert_eq!(
                    (reply, state(&mut e)),
                    (run(&mut plain, &command), state(&mut plain)),
                    "{command}"
                );
                super::apply(&mut replica, &effects);
                assert_eq!(state(&mut replica).0, state(&mut e).0, "{command}");
                e.invariants();
            }
        }
    }
}

#[test]
fn the_full_information_on_a_stream_is_that_of_its_beginning() {
    let (mut e, all) = (filled(10, 200), "XINFO STREAM x FULL COUNT 0");
    let client = join(&mut e, 1);
    let begun = send(&mut e, client, NOW, all);
    assert_eq!(send(&mut e, conn(), NOW, "XACK x readers 99-1"), ":1");
    assert_eq!(
        format!("{begun} {}", finish(&mut e, client)),
        run(&mut filled(0, 200), all)
    );
}
