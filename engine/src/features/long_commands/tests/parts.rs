//! Long commands that reply a part of a value: pops, random choices, scans and ranges of bits.

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use proptest::prelude::*;

use super::inner::{ask, completed, script, transaction};
use super::{POPS, filled, finish, payload_of};
use crate::Engine;
use crate::face::ConnId;
use crate::testing::*;

/// The whole reply of a command that must take steps, after the first of which another client sends `change`.
fn interrupted(e: &mut Engine, client: ConnId, command: &str, change: &str) -> String {
    let begun = send(e, client, NOW, command);
    assert!(!e.state.long.is_empty(), "{command}");
    send(e, conn(), NOW, change);
    let reply = format!("{begun} {}", finish(e, client));
    e.invariants();
    reply.trim().into()
}

/// The texts of a reply, without lengths.
fn texts(reply: &str) -> Vec<&str> {
    let words = reply.split(' ');
    words.filter(|word| !word.starts_with(['$', '*'])).collect()
}

#[test]
fn a_pop_takes_steps_and_is_journalled_as_if_it_did_not() {
    for pop in POPS {
        let (mut e, mut plain) = (filled(10, 200), filled(0, 200));
        let (reply, journal) = run_and_journal(&mut plain, NOW, pop);
        assert_eq!(run_and_journal(&mut e, NOW, pop), (reply.clone(), journal));
        let mut e = filled(10, 200);
        let client = join(&mut e, 1);
        assert_eq!(interrupted(&mut e, client, pop, "INCR k1"), reply);
    }
}

#[test]
fn a_blocking_pop_whose_list_is_gone_when_it_is_prepared_waits() {
    let mut e = filled(10, 200);
    let client = join(&mut e, 1);
    let (pop, delete) = (
        "BLMPOP 0 1 l LEFT COUNT 150",
        "EVAL \"redis.call('del', 'l')\" 0",
    );
    assert_eq!(interrupted(&mut e, client, pop, delete), "");
    send(&mut e, conn(), NOW, "RPUSH l new");
    assert_eq!(texts(&collect(&mut e, client)), ["l", "new"]);
}

#[test]
fn a_shared_string_is_copied_in_steps_before_it_is_changed() {
    let alone = |commands: &[&str]| commands.join("\r\n");
    for write in [
        "APPEND w more",
        "BITFIELD w INCRBY u8 800 3 GET u8 0",
        "SETBIT w 9 1",
        "SETRANGE w 98999 longer",
    ] {
        for form in [alone, transaction, script] {
            let (mut e, mut plain) = (filled(10, 1), filled(0, 1));
            let (client, request) = (join(&mut e, 1), form(&["INCR k1", write, write]));
            for e in [&mut e, &mut plain] {
                ask(e, conn(), "PEXPIRE w 900\r\nCOPY w copy");
            }
            let begun = ask(&mut e, client, &request);
            assert!(e.has_long_command(), "{request}");
            assert_eq!(ask(&mut e, conn(), "GETRANGE w -3 -1"), "$3 end");
            let reply = completed(&mut e, client, &begun);
            assert_eq!(reply, ask(&mut plain, conn(), &request));
            assert_eq!(run(&mut e, "DEBUG DIGEST"), run(&mut plain, "DEBUG DIGEST"));
            // Now it is the only owner.
            assert_eq!(ask(&mut e, client, "SETBIT w 3 1"), ":0");
            e.invariants();
        }
    }
}

#[test]
fn many_groups_and_consumers_are_described_as_they_were() {
    let crowd = "EVAL \"for i = 1, 50 do redis.call('xgroup', 'create', 'x', 'g' .. i, i) \
                 redis.call('xreadgroup', 'group', 'readers', 'c' .. i, 'count', 1, 'streams', 'x', '>') end\" 0";
    for read in [
        "XINFO CONSUMERS x readers",
        "XINFO GROUPS x",
        "XPENDING x readers",
    ] {
        let (mut e, mut plain) = (filled(100, 60), filled(0, 60));
        assert_eq!([run(&mut e, crowd), run(&mut plain, crowd)], ["$-1"; 2]);
        let client = join(&mut e, 1);
        let reply = interrupted(&mut e, client, read, "XGROUP DESTROY x readers");
        assert_eq!(reply, run(&mut plain, read));
    }
}

#[test]
fn random_choices_are_from_the_old_value_and_uniform() {
    for (command, key, all) in [
        ("SRANDMEMBER", "s", "SMEMBERS s"),
        ("SRANDMEMBER", "n", "SMEMBERS n"),
        ("HRANDFIELD", "h", "HKEYS h"),
        ("VRANDMEMBER", "v", "VRANGE v - +"),
        ("ZRANDMEMBER", "y", "ZRANGE y 0 -1"),
    ] {
        for (len, count) in [
            (200, 40),
            (200, 150),
            (200, 500),
            (200, -100),
            (20, -100i64),
        ] {
            let mut e = filled(60, len);
            let (client, all) = (join(&mut e, 1), run(&mut e, all));
            let mut hits: Vec<(&str, usize)> = texts(&all).into_iter().zip([0; 200]).collect();
            let expected = if count < 0 {
                -count as usize
            } else {
                len.min(count as usize)
            };
            for _ in 0..100 {
                run(&mut e, &format!("COPY {key} copy"));
                let draw = format!("{command} copy {count}");
                let reply = interrupted(&mut e, client, &draw, "DEL copy");
                let drawn = texts(&reply);
                assert!(reply.starts_with(&format!("*{expected} ")) && drawn.len() == expected);
                assert!(count < 0 || BTreeSet::from_iter(&drawn).len() == expected);
                for text in drawn {
                    hits.iter_mut().find(|hit| hit.0 == text).unwrap().1 += 1;
                }
            }
            // Five standard deviations.
            let mean = 100 * expected / len;
            let is_near = |hit: &(_, usize)| hit.1.abs_diff(mean).pow(2) <= 25 * mean;
            assert!(hits.iter().all(is_near), "{command} {count}: {hits:?}");
        }
    }
}

#[test]
fn random_choices_come_with_their_values_and_without_expired_fields() {
    let mut e = filled(10, 200);
    let client = join(&mut e, 1);
    let reply = interrupted(&mut e, client, "ZRANDMEMBER y -50 WITHSCORES", "DEL y");
    assert!(reply.starts_with("*100 "));
    for pair in texts(&reply).chunks(2) {
        assert_eq!(
            pair[0][1..].parse::<u32>().unwrap() % 9,
            pair[1].parse().unwrap()
        );
    }
    // While writes are paused, an expired field is only hidden.
    run(&mut e, "HPEXPIRE h 1 FIELDS 1 f7");
    run(&mut e, "CLIENT PAUSE 9000 WRITE");
    for count in [-3000, 199, 200] {
        let reply = run_at(
            &mut e,
            after_ms(5),
            &format!("HRANDFIELD h {count} WITHVALUES"),
        );
        let texts = texts(&reply);
        assert_eq!(texts.len(), if count < 0 { 6000 } else { 398 });
        assert!(
            texts
                .chunks(2)
                .all(|pair| pair[0][1..] == *pair[1] && pair[1] != "7")
        );
    }
}

#[test]
fn pages_of_a_scan_have_each_element_once_whatever_changes_meanwhile() {
    for (scan, change, all) in [
        (
            "SCAN",
            "EVAL \"for i = 1, 600 do redis.call('incr', 'k' .. i) end\" 0",
            "KEYS *1*",
        ),
        ("SSCAN s", "SADD s other", "SINTER s s"),
        ("HSCAN h", "HSET h other x", "HKEYS h"),
        ("ZSCAN y", "ZADD y 0 other", "ZRANGE y 0 -1"),
    ] {
        let mut e = filled(10, 600);
        let (client, all) = (join(&mut e, 1), run(&mut e, all));
        let mut expected: Vec<&str> = texts(&all)
            .into_iter()
            .filter(|t| t.contains('1'))
            .collect();
        let (mut found, mut cursor, mut pages) = (Vec::new(), String::from("0"), 0);
        while pages == 0 || cursor != "0" {
            let page = format!("{scan} {cursor} COUNT 170 MATCH *1*");
            let reply = interrupted(&mut e, client, &page, change);
            let texts = texts(&reply);
            let names = texts[1..]
                .iter()
                .filter(|text| text.starts_with(char::is_alphabetic));
            found.extend(names.map(|name| String::from(*name)));
            (cursor, pages) = (texts[0].into(), pages + 1);
        }
        found.sort();
        expected.sort();
        assert_eq!(
            (found, pages),
            (expected.into_iter().map(String::from).collect(), 4)
        );
    }
}

#[test]
fn every_kind_of_value_is_dumped_in_steps_as_it_is_at_once() {
    for (compression, reader) in [("yes", "redis"), ("no", "valkey")] {
        let mut e = filled(10, 200);
        run(
            &mut e,
            &format!("CONFIG SET rdbcompression {compression} rdb-compatibility {reader}"),
        );
        for command in [
            "HPEXPIRE h 5000 FIELDS 2 f7 f9",
            "SETRANGE b 9000000 end",
            "XGROUP CREATE x group 0",
            "XREADGROUP GROUP group me STREAMS x >",
            "XADD x IDMP producer message * f 1",
        ] {
            assert!(!run(&mut e, command).starts_with('-'), "{command}");
        }
        let client = join(&mut e, 1);
        for key in ["b", "h", "v", "x"] {
            let payload = payload_of(&e, key);
            let bulk = [
                format!("${}\r\n", payload.len()).as_bytes(),
                &payload,
                b"\r\n",
            ]
            .concat();
            let reply = interrupted(
                &mut e,
                client,
                &format!("DUMP {key}"),
                &format!("DEL {key}"),
            );
            assert!(reply == shown(&bulk), "{key}");
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(100))]

    #[test]
    fn bits_are_counted_and_found_as_they_were_without_a_copy_of_the_string(
        bits in prop::collection::vec(0u32..1_200_000, 0..6),
        (start, end) in (0i64..500_000, -500_000i64..0),
        (command, is_inverted) in (prop::sample::select(&["BITCOUNT w", "BITPOS w 0", "BITPOS w 1"][..]), any::<bool>()),
        changed in 0u32..1_200_000,
        has_end in any::<bool>(),
    ) {
        let (mut e, mut plain) = (filled(10, 1), filled(0, 1));
        for e in [&mut e, &mut plain] {
            run(e, "DEL w");
            run(e, "SETBIT w 1200000 0");
            bits.iter().for_each(|bit| _ = run(e, &format!("SETBIT w {bit} 1")));
            if is_inverted {
                run(e, "BITOP NOT w w");
            }
        }
        let command = match has_end || command.starts_with("BITCOUNT") {
            true => format!("{command} {start} {end} BIT"),
            false => format!("{command} {}", start / 8),
        };
        let address = |e: &Engine| {
            let store = &e.state.keyspace.store;
            match store.object(0, store.hasher().key(b"w")) {
                Some(crate::store::Object::Str(text)) => text.as_ptr(),
                _ => panic!("no string"),
            }
        };
        let (client, before) = (join(&mut e, 1), address(&e));
        let change = format!("SETBIT w {changed} {}", u8::from(!is_inverted));
        let begun = send(&mut e, client, NOW, &command);
        send(&mut e, conn(), NOW, &change);
        prop_assert_eq!(begun + &finish(&mut e, client), run(&mut plain, &command));
        prop_assert_eq!(address(&e), before);
    }
}

#[test]
fn sort_finds_other_keys_and_fields_as_they_were_and_counts_its_lookups() {
    let sort = "SORT n BY w*->by DESC GET w*->name GET k*";
    for change in [
        "EVAL \"for i = 1, 200 do redis.call('hset', 'w' .. i, 'by', i, 'name', 0) end\" 0",
        "FLUSHALL",
        "SWAPDB 0 1",
        "DEL w199 k198",
    ] {
        let [mut e, mut plain] = [10, 0].map(|step| {
            let mut e = filled(step, 200);
            let fill =
                "for i = 2, 200 do redis.call('hset', 'w' .. i, 'by', i % 7, 'name', 'n' .. i) end";
            run(&mut e, &format!("EVAL \"{fill}\" 0"));
            // This key and these fields expire while SORT runs.
            run(&mut e, "PEXPIRE k150 1");
            run(&mut e, "HPEXPIRE w160 1 FIELDS 2 by name");
            run(&mut e, "CONFIG RESETSTAT");
            e
        });
        let client = join(&mut e, 1);
        assert_eq!(send(&mut e, client, NOW, sort), "");
        let expected = run(&mut plain, sort);
        for e in [&mut e, &mut plain] {
            for command in [change, "GET k150", "HGET w160 name"] {
                send(e, conn(), after_ms(5), command);
            }
        }
        assert_eq!(finish(&mut e, client), expected, "{change}");
        let lookups = |e: &mut Engine| (e.state.stats.hits, e.state.stats.misses);
        assert_eq!(lookups(&mut e), lookups(&mut plain));
        run(&mut e, "SET k1 later");
        assert!(!e.state.keyspace.store.is_listing());
    }
}
