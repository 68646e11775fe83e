//! Sorted set and GEO commands against recorded replies of Redis, and cases that recordings cannot cover.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use crate::Engine;
use crate::config::{Config, DataConfig, ProtectedAction};
use crate::testing::*;

#[test]
fn replies_and_journal_match_redis() {
    compare(include_str!("../golden/zset.txt"));
}

#[test]
fn polygons_and_scans_without_scores_match_valkey() {
    compare(include_str!("../golden/polygon.txt"));
}

fn small_sets() -> Engine {
    engine_with(Config {
        enable_debug_command: ProtectedAction::Yes,
        data: DataConfig {
            zset_max_listpack_entries: 4,
            zset_max_listpack_value: 8,
            ..DataConfig::default()
        },
        ..Config::default()
    })
}

#[test]
fn large_sorted_sets_survive_a_snapshot() {
    let mut e = small_sets();
    for i in 0..3000 {
        run(&mut e, &format!("ZADD z {} m{i}", i % 97));
    }
    run(&mut e, "ZADD z -inf lowest inf highest 0.1 tenth -0 zero");
    run(&mut e, "ZADD small 1.5 a 2 b");
    let ask = |e: &mut Engine| {
        [
            "DEBUG DIGEST",
            "ZRANGE z 0 -1 WITHSCORES",
            "ZCARD z",
            "OBJECT ENCODING z",
        ]
        .map(|command| run(e, command))
    };
    let before = ask(&mut e);
    assert_eq!(run(&mut e, "DEBUG RELOAD"), "+OK");
    assert_eq!(ask(&mut e), before);
    e.invariants();
}

#[test]
fn changing_a_sorted_set_leaves_its_copy_unchanged() {
    let mut e = small_sets();
    for size in [3, 3000] {
        run(&mut e, "FLUSHALL");
        for i in 0..size {
            run(&mut e, &format!("ZADD z {i} m{i}"));
        }
        run(&mut e, "COPY z copy");
        let before = run(&mut e, "ZRANGE z 0 -1 WITHSCORES");
        for command in [
            "ZINCRBY z 100 m1",
            "ZREM z m2",
            "ZPOPMIN z",
            "ZREMRANGEBYRANK z 0 1000",
        ] {
            run(&mut e, command);
        }
        assert_eq!(run(&mut e, "ZRANGE copy 0 -1 WITHSCORES"), before);
        run(&mut e, "DEL z");
        assert_eq!(run(&mut e, "ZRANGE copy 0 -1 WITHSCORES"), before);
        e.invariants();
    }
}

/// SCAN must not miss members, in a large sorted set either.
#[test]
fn zscan_returns_every_member_that_exists_throughout() {
    let mut e = small_sets();
    for i in 0..2000 {
        run(&mut e, &format!("ZADD z {i} m{i}"));
    }
    let (mut cursor, mut seen) = (String::from("0"), Vec::new());
    for round in 0.. {
        let reply = run(&mut e, &format!("ZSCAN z {cursor} COUNT 20"));
        let words: Vec<&str> = reply
            .split(' ')
            .filter(|word| !word.starts_with(['$', '*']))
            .collect();
        cursor = words[0].into();
        seen.extend(words[1..].iter().step_by(2).map(|m| String::from(*m)));
        assert!(words.len() <= 1 + 2 * 30, "{}", words.len());
        if cursor == "0" {
            break;
        }
        // Meanwhile half of the members are removed, and others are added.
        for i in 0..10 {
            run(&mut e, &format!("ZREM z m{}", round * 20 + i * 2 + 1));
            run(&mut e, &format!("ZADD z 5 new{round}:{i}"));
        }
    }
    for i in (0..2000).step_by(2) {
        assert!(seen.contains(&format!("m{i}")), "{i}");
    }
    e.invariants();
}

#[test]
fn blocked_pops_are_served() {
    let mut e = engine();
    let other = join(&mut e, 1);
    assert_eq!(send(&mut e, conn(), NOW, "BZPOPMIN a b 0"), "");
    assert_eq!(send(&mut e, other, NOW, "ZADD b 2 two 1 one"), ":2");
    assert_eq!(collect(&mut e, conn()), "*3 $1 b $3 one $1 1");
    assert_eq!(send(&mut e, conn(), NOW, "BZMPOP 0 2 a c MAX COUNT 2"), "");
    assert_eq!(send(&mut e, other, NOW, "ZADD c 1 x 2 y 3 z"), ":3");
    assert_eq!(
        collect(&mut e, conn()),
        "*2 $1 c *2 *2 $1 z $1 3 *2 $1 y $1 2"
    );
    assert_eq!(send(&mut e, conn(), NOW, "BZPOPMAX nosuch 0.5"), "");
    assert_eq!(wait(&mut e, conn(), after_ms(600)), "*-1");
    e.invariants();
}

#[test]
fn zrank_withscore_replies_the_score() {
    let mut e = engine();
    run(&mut e, "ZADD z 1 a 2.5 b");
    for (command, reply) in [
        ("ZRANK z b WITHSCORE", "*2 :1 $3 2.5"),
        ("ZREVRANK z b withscore", "*2 :0 $3 2.5"),
        ("ZRANK z nosuch WITHSCORE", "*-1"),
        ("ZRANK nosuch b WITHSCORE", "*-1"),
        ("ZRANK z b x", "-ERR syntax error"),
        (
            "ZRANK z b WITHSCORE x",
            "-ERR wrong number of arguments for \\'zrank\\' command",
        ),
    ] {
        assert_eq!(run(&mut e, command), reply, "{command}");
    }
}

/// Compared with Redis 8.8.0.
#[test]
fn aggregate_count_adds_the_weights() {
    let mut e = engine();
    for command in ["ZADD a 1 x 2 y 5 z", "ZADD b 10 x 20 y", "SADD s x q"] {
        run(&mut e, command);
    }
    for (command, reply) in [
        (
            "ZUNION 3 a b s AGGREGATE COUNT WITHSCORES",
            "*8 $1 q $1 1 $1 z $1 1 $1 y $1 2 $1 x $1 3",
        ),
        (
            "ZINTER 2 a b WEIGHTS 3 4 AGGREGATE count WITHSCORES",
            "*4 $1 x $1 7 $1 y $1 7",
        ),
        (
            "ZUNION 2 a b WEIGHTS inf -inf AGGREGATE COUNT WITHSCORES",
            "*6 $1 x $1 0 $1 y $1 0 $1 z $3 inf",
        ),
        (
            "ZUNIONSTORE d 3 a b s WEIGHTS 0.5 2 -3 AGGREGATE COUNT",
            ":4",
        ),
        (
            "ZRANGE d 0 -1 WITHSCORES",
            "*8 $1 q $2 -3 $1 x $4 -0.5 $1 z $3 0.5 $1 y $3 2.5",
        ),
        ("ZINTERSTORE d 2 a b AGGREGATE COUNT", ":2"),
        ("ZSCORE d y", "$1 2"),
        ("ZINTERCARD 2 a b AGGREGATE COUNT", "-ERR syntax error"),
        ("ZADD zero 0 m", ":1"),
        ("ZUNION 1 zero WEIGHTS -1 WITHSCORES", "*2 $1 m $2 -0"),
    ] {
        assert_eq!(run(&mut e, command), reply, "{command}");
    }
}

/// Redis 7.0 knows neither AGGREGATE COUNT nor BYPOLYGON.
#[test]
fn results_of_newer_options_are_journalled_as_members() {
    let mut e = engine();
    run(&mut e, "ZADD a 1 x 2 y");
    let effects = effects_of(&mut e, "ZUNIONSTORE d 1 a AGGREGATE COUNT WEIGHTS 0.1");
    assert_eq!(effects, ["MULTI", "DEL d", "ZADD d 0.1 x 0.1 y", "EXEC"]);
    run(&mut e, "GEOADD g 1 1 inside 9 9 outside");
    let search = "GEOSEARCHSTORE d g BYPOLYGON 3 0 0 0 5 5 0";
    let effects = effects_of(&mut e, search);
    assert_eq!(
        effects,
        ["MULTI", "DEL d", "ZADD d 3377822707026402 inside", "EXEC"]
    );
    run(&mut e, "DEL g");
    assert_eq!(effects_of(&mut e, search), ["DEL d"]);
    assert_eq!(effects_of(&mut e, search), [""; 0]);
    assert_eq!(run(&mut e, &format!("{search} STOREDIST")), ":0");
    run(&mut e, "GEOADD g 1 1 inside");
    run(&mut e, &format!("{search} STOREDIST"));
    assert_eq!(run(&mut e, "ZCOUNT d 100000 200000"), ":1");
}

#[test]
fn a_range_of_members_with_different_scores_is_journalled_for_any_encoding() {
    let with_set = |max_entries: usize| {
        let mut e = engine();
        let limit = format!("CONFIG SET zset-max-listpack-entries {max_entries}");
        assert_eq!(run(&mut e, &limit), "+OK");
        run(&mut e, "ZADD z 1 c 2 b 3 0");
        run(&mut e, "ZADD d 1 old");
        e
    };
    for command in ["ZREMRANGEBYLEX z [a [f", "ZRANGESTORE d z [a [f BYLEX"] {
        for (written, read) in [(0, 128), (128, 0)] {
            let (mut primary, mut replica) = (with_set(written), with_set(read));
            for effect in run_and_journal(&mut primary, NOW, command).1 {
                run(&mut replica, &effect);
            }
            assert_eq!(primary.digest(), replica.digest(), "{command}, {written}");
        }
    }
}
