//! Commands that need more memory than `maxmemory` leaves.

use alloc::format;
use alloc::string::String;

use crate::Engine;
use crate::client::Session;
use crate::config::{Config, ProtectedAction};
use crate::executor::execute::{self, Request};
use crate::features::memory::evict::MemoryUse;
use crate::testing::{NOW, effects_of, engine_with, run};

const REFUSED: &str = "-OOM command needs more memory";

fn engine_after(commands: &[&str]) -> Engine {
    let mut e = engine_with(Config {
        enable_debug_command: ProtectedAction::Yes,
        ..Config::default()
    });
    for command in commands {
        let reply = run(&mut e, command);
        assert!(!reply.starts_with('-'), "{command:.60}: {reply}");
    }
    e
}

fn script(body: &str) -> String {
    format!("EVAL \"{body}\" 0")
}

/// Each command is refused, and changes nothing.
fn assert_refused(e: &mut Engine, commands: &[&str]) {
    let digest = run(e, "DEBUG DIGEST");
    for command in commands {
        let (reply, effects) = crate::testing::run_and_journal(e, NOW, command);
        assert!(reply.starts_with(REFUSED), "{command:.60}: {reply:.60}");
        assert!(effects.is_empty(), "{command:.60}");
    }
    assert_eq!(run(e, "DEBUG DIGEST"), digest);
    e.invariants();
}

#[test]
fn a_short_request_makes_no_value_or_reply_beyond_the_limit() {
    let text = "x".repeat(15_000);
    let mut e = engine_after(&[
        &format!("SET s {text}"),
        &format!("HSET h f {text}"),
        &format!("SADD set {text}"),
        &format!("ZADD z 1 {text}"),
        &format!("VADD v VALUES 2 1 2 {text}"),
        &format!("ARSET a 0 {text}"),
        &format!("RPUSH texts {text}"),
        &format!("RPUSH names{}", " s".repeat(2000)),
        "JSON.SET j $ []",
        &format!("JSON.ARRAPPEND j ${}", " '\"\"'".repeat(500)),
        &format!("JSON.SET long $ '\"{text}\"'"),
        "TS.ADD t 1 1",
        "TS.ADD t 4000000 1",
        "FT.CREATE idx ON HASH SCHEMA other TAG",
        "CONFIG SET maxmemory 1mb",
    ]);
    let doubled = " APPLY 'format(\"%s%s\", @f, @f)' AS f".repeat(11);
    let copied = String::from_iter((0..200).map(|n| format!(" APPLY upper(@f) AS g{n}")));
    assert_refused(
        &mut e,
        &[
            "SETRANGE s 2000000 x",
            "SETBIT s 16000000 1",
            "BITFIELD s SET u8 16000000 1",
            "SRANDMEMBER set -2000",
            "HRANDFIELD h -2000 WITHVALUES",
            "ZRANDMEMBER z -2000",
            "VRANDMEMBER v -2000",
            &format!("MGET{}", " s".repeat(2000)),
            &format!("HMGET h{}", " f".repeat(2000)),
            &format!("ARMGET a{}", " 0".repeat(2000)),
            &format!("SORT texts ALPHA{}", " GET #".repeat(2000)),
            &format!("SORT texts ALPHA{} STORE d", " GET #".repeat(200)),
            "SORT names BY nosort GET *",
            "SORT names BY * ALPHA",
            "SORT names BY nosort GET * STORE d",
            &format!("JSON.STRAPPEND j $[*] '\"{text}\"'"),
            &format!("JSON.SET j $[*] '\"{text}\"'"),
            &format!("JSON.MGET{} $", " long".repeat(2000)),
            "TS.RANGE t - + AGGREGATION sum 1 EMPTY",
            &format!("FT.AGGREGATE idx * LOAD 1 f{doubled}"),
            &format!(
                "FT.AGGREGATE idx * LOAD 1 f APPLY 'format(\"%s%s%s%s%s%s\",@f,@f,@f,@f,@f,@f)' AS f{copied}"
            ),
        ],
    );
    assert!(run(&mut e, "HRANDFIELD h -2000").starts_with("*2000 "));
    assert_eq!(run(&mut e, "SETRANGE s 500000 x"), ":500001");
}

#[test]
fn a_request_that_names_a_value_many_times_is_refused() {
    let text = "x".repeat(15_000);
    for step in [0, 100, 1_000_000] {
        let mut e = engine_after(&[
            &format!("HSET h f {text}"),
            &format!("XADD s 1-1 f {text}"),
            "XGROUP CREATE s g 0",
            "XREADGROUP GROUP g c STREAMS s >",
            "FT.CREATE idx ON HASH SCHEMA other TAG",
            &format!("CONFIG SET maxmemory 1mb long-command-step {step}"),
        ]);
        let streams = |n| format!("STREAMS{}{}", " s".repeat(n), " 0".repeat(n));
        let returned = |n| {
            let fields = String::from_iter((0..n).map(|n| format!(" f AS f{n}")));
            format!("FT.SEARCH idx * RETURN {}{fields}", 3 * n)
        };
        assert_refused(
            &mut e,
            &[
                &format!("XREAD {}", streams(2000)),
                &format!("XREADGROUP GROUP g c {}", streams(2000)),
                &format!("HGETEX h EX 100 FIELDS 2000{}", " f".repeat(2000)),
                &returned(2000),
                &format!("COMMAND DOCS{}", " cluster".repeat(6000)),
                &script(
                    "local w = {} for i = 1, 2000 do w[i], w[2000 + i] = 's', 0 end return redis.pcall('xread', 'streams', unpack(w))",
                ),
            ],
        );
        assert!(run(&mut e, &format!("XREAD {}", streams(200))).starts_with("*200 "));
        assert!(run(&mut e, &returned(200)).starts_with("*3 :1 $1 h *400 "));
    }
}

#[test]
fn results_that_are_stored_share_what_is_left_with_running_commands() {
    let mut e = engine_after(&[
        &script(
            "for i = 1, 400 do local m = string.rep(i .. 'm', 150) .. i
                redis.call('sadd', 's', m) redis.call('sadd', 't', m) redis.call('geoadd', 'z', 1, 1, m) end",
        ),
        "SETRANGE text 200000 x",
        "SETRANGE short 2000 x",
        "CONFIG SET maxmemory 10mb",
    ]);
    let commands = [
        "SUNIONSTORE d s t",
        "SINTERSTORE d s t",
        "SDIFFSTORE d s none",
        "ZUNIONSTORE d 2 z s",
        "ZINTERSTORE d 2 z s",
        "ZDIFFSTORE d 1 z",
        "ZRANGESTORE d z 0 -1",
        "GEOSEARCHSTORE d z FROMLONLAT 1 1 BYRADIUS 1 km",
        "SORT s ALPHA STORE d",
        "COPY s copy",
        "BITOP NOT d text",
    ];
    let (left, memory) = (
        (10 << 20) - MemoryUse!(e.state).used(),
        &e.state.keyspace.memory,
    );
    let taken = memory.reserve(left as usize - 10_000, 10 << 20);
    assert_refused(&mut e, &["LCS short short"]);
    assert_refused(&mut e, &commands);
    drop(taken);
    for command in commands {
        assert!(run(&mut e, command).starts_with(':'), "{command}");
    }
}

#[test]
fn the_working_memory_of_unions_and_their_kin_counts() {
    let mut e = engine_after(&[
        &script(
            "for i = 1, 6000 do local m = 'member:' .. i
                redis.call('sadd', 's', m) redis.call('sadd', 't', m) redis.call('zadd', 'z', i, m) end
            for _, key in ipairs({'a', 'b', 'c'}) do redis.call('sadd', key, key) end",
        ),
        "CONFIG SET maxmemory 10mb",
    ]);
    let commands = [
        "SUNION s t",
        "SUNIONCARD 2 s t",
        "SINTER s t",
        "SDIFF s a",
        "SDIFF s a b c",
        "ZUNION 2 z s",
        "ZINTER 2 z s",
        "ZDIFF 2 z a",
    ];
    let (left, memory) = (
        (10 << 20) - MemoryUse!(e.state).used(),
        &e.state.keyspace.memory,
    );
    let taken = memory.reserve(left as usize - 10_000, 10 << 20);
    assert_refused(&mut e, &commands);
    assert_eq!(run(&mut e, "SDIFFCARD 4 s a b c"), ":6000");
    drop(taken);
    for command in commands {
        assert!(run(&mut e, command)[1..].starts_with("6000"), "{command}");
    }

    // There is room for the result, and not for the tables in which it is united.
    assert_eq!(run(&mut e, "ZUNIONSTORE d 2 z s"), ":6000");
    let stored: usize = run(&mut e, "MEMORY USAGE d SAMPLES 0")[1..]
        .parse()
        .unwrap();
    run(&mut e, "DEL d");
    run(&mut e, "CONFIG SET maxmemory 100mb");
    // (A value may have 100 MB, and a reservation also takes the margin of 12.)
    let _taken = (e.state.keyspace.memory).reserve((88 << 20) - stored - 100_000, 100 << 20);
    assert_refused(&mut e, &["ZUNIONSTORE d 2 z s"]);
}

#[test]
fn a_compressed_payload_counts_as_it_is_expanded() {
    let mut e = engine_after(&["CONFIG SET maxmemory 1mb"]);
    for fill in [
        "redis.call('setrange', 'k', 1200000, 'x')",
        "redis.call('hset', 'k', 'f', string.rep('x', 1200000))",
        "redis.call('xadd', 'k', '*', 'f', string.rep('x', 1200000))",
    ] {
        run(&mut e, "CONFIG SET maxmemory 0");
        run(
            &mut e,
            &script(&format!(
                "redis.call('del', 'k') {fill} redis.call('set', 'payload', redis.call('dump', 'k')) redis.call('del', 'k')"
            )),
        );
        let restore = script("return redis.pcall('restore', 'k', 0, redis.call('get', 'payload'))");
        run(&mut e, "CONFIG SET maxmemory 1mb");
        assert!(run(&mut e, &restore).starts_with(REFUSED), "{fill}");
        run(&mut e, "CONFIG SET maxmemory 2mb");
        assert_eq!(run(&mut e, &restore), "+OK", "{fill}");
    }
}

/// 39 MB of strings under a limit of 40.
fn full_cache(policy: &str) -> Engine {
    let mut e = engine_after(&[&format!(
        "CONFIG SET maxmemory 40mb maxmemory-policy {policy}"
    )]);
    for n in 0..39 {
        assert_eq!(run(&mut e, &format!("SETRANGE k{n} 999999 x")), ":1000000");
    }
    e
}

#[test]
fn keys_are_evicted_before_a_large_write() {
    let mut e = full_cache("allkeys-lru");
    assert!(run(&mut e, "SETRANGE large 50000000 x").starts_with(REFUSED));
    assert_eq!(e.state.stats.evicted, 0);
    let effects = effects_of(&mut e, "SETRANGE large 30000000 x");
    let (last, deletions) = effects.split_last().unwrap();
    assert_eq!(last, "SETRANGE large 30000000 x");
    assert!((27..31).contains(&deletions.len()), "{effects:?}");
    assert!(MemoryUse!(e.state).used() < 41 << 20);
    e.invariants();

    // The size of this result is not known before.
    let mut e = full_cache("allkeys-lru");
    run(&mut e, "JSON.SET j $ []");
    run(
        &mut e,
        &format!("JSON.ARRAPPEND j ${}", " '\"\"'".repeat(200)),
    );
    for n in 0..39 {
        run(&mut e, &format!("EXPIRE k{n} 1000"));
    }
    run(&mut e, "CONFIG SET maxmemory-policy volatile-lru");
    let append = format!("JSON.STRAPPEND j $[*] '\"{}\"'", "x".repeat(80_000));
    assert!(run(&mut e, &append).starts_with("*200 :80000"));
    assert!(
        (15..=21).contains(&e.state.stats.evicted),
        "{}",
        e.state.stats.evicted
    );
    e.invariants();
}

#[test]
fn a_large_write_is_refused_where_nothing_may_be_evicted() {
    for policy in ["noeviction", "volatile-lru", "allkeys-lru"] {
        let mut e = full_cache(policy);
        let reply = match policy {
            "allkeys-lru" => run(
                &mut e,
                &script("return redis.pcall('setrange', 'large', 30000000, 'x')"),
            ),
            _ => run(&mut e, "SETRANGE large 30000000 x"),
        };
        assert!(reply.starts_with(REFUSED), "{policy}: {reply}");
        assert_eq!(run(&mut e, "DBSIZE"), ":39");
    }
}

#[test]
fn what_a_primary_has_accepted_is_not_refused() {
    let mut e = engine_after(&["CONFIG SET maxmemory 1mb"]);
    let args: [&[u8]; 4] = [b"SETRANGE", b"large", b"30000000", b"x"];
    let request = Request::new(&args, e.state.index.find(args[0]));
    execute::process(&mut e.state, &mut Session::trusted(NOW), NOW, request);
    assert_eq!(run(&mut e, "STRLEN large"), ":30000001");
}
