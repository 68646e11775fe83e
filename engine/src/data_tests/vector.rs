//! The commands against answers of Redis: `golden/vectors.txt`, and DUMP payloads of Redis 8.0.6 in `golden/`.

use crate::testing::*;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

#[test]
fn vector_sets_answer_as_redis_does() {
    compare(include_str!("../golden/vectors.txt"));
}

/// An engine in which DEBUG works.
fn open_engine() -> crate::Engine {
    engine_with(crate::config::Config {
        enable_debug_command: crate::config::ProtectedAction::Yes,
        ..Default::default()
    })
}

fn restore(engine: &mut crate::Engine, key: &str, payload: &[u8]) -> String {
    let quoted: String = payload
        .iter()
        .map(|byte| format!("\\x{byte:02x}"))
        .collect();
    run(engine, &format!("RESTORE {key} 0 \"{quoted}\""))
}

/// The payload that DUMP replies.
fn dump(engine: &mut crate::Engine, key: &str) -> Vec<u8> {
    let mut request = Vec::new();
    crate::resp::write_command(&mut request, &[b"DUMP", key.as_bytes()]);
    let reads = [(conn(), &request[..])];
    let mut turn = engine.receive(&reads);
    while turn.step(NOW) {}
    drop(turn);
    while engine.poll_effect().is_some() {}
    while engine.poll_output().is_some() {}
    let reply: Vec<u8> = engine.output(conn()).flatten().copied().collect();
    engine.sent(conn(), reply.len());
    let start = reply.iter().position(|byte| *byte == b'\n').unwrap() + 1;
    reply[start..reply.len() - 2].to_vec()
}

#[test]
fn payloads_of_redis_are_restored() {
    let mut engine = open_engine();
    let links = include_bytes!("../golden/links.dump");
    let reduced = include_bytes!("../golden/reduced.dump");
    assert_eq!(restore(&mut engine, "k", links), "+OK");
    assert_eq!(restore(&mut engine, "r", reduced), "+OK");
    for (command, reply) in [
        (
            "DEBUG DIGEST-VALUE k r",
            "*2 +e91fb7525a4065cac3a354a236e214e0f6705885 +839ec0fca6b984f1d986a2788b6b7fd790fc9859",
        ),
        (
            "VSIM k VALUES 5 1 2 3 4 5 WITHSCORES COUNT 3 FILTER \".n>20\"",
            "*6 $3 e45 $17 0.854761391878128 $3 e57 $17 0.685615599155426 $3 e27 $18 0.5972679853439331",
        ),
        (
            "VSIM r VALUES 6 1 2 3 4 5 6 WITHSCORES",
            "*6 $2 e1 $18 0.3433185815811157 $2 e0 $19 0.29973387718200684 $2 e2 $19 0.19791239500045776",
        ),
        (
            "VLINKS k e1",
            "*1 *8 $2 e2 $3 e13 $3 e42 $2 e9 $3 e11 $3 e26 $2 e3 $3 e10",
        ),
        ("TYPE k", "+vectorset"),
    ] {
        assert_eq!(run(&mut engine, command), reply, "{command}");
    }
    engine.invariants();
    let cut = [&links[..links.len() - 30], &links[links.len() - 10..]].concat();
    assert!(restore(&mut engine, "cut", &cut).starts_with("-ERR"));
}

/// What a replica does that began with a snapshot: its graph stays that of the primary.
#[test]
fn graphs_grow_alike_after_a_snapshot() {
    let (mut primary, mut replica) = (open_engine(), open_engine());
    let links = |engine: &mut crate::Engine| -> Vec<String> {
        let names = 0..300;
        names
            .map(|name| run(engine, &format!("VLINKS k {name} WITHSCORES")))
            .collect()
    };
    let add = |number: u32| {
        let [a, b, c] = [7, 11, 13].map(|factor| (number * factor) % 101);
        format!("VADD k VALUES 4 {a} -{b} {c} 9 {number} M 4 SETATTR {number}")
    };
    for number in 0..200 {
        run(&mut primary, &add(number));
    }
    for number in 0..60 {
        assert_eq!(run(&mut primary, &format!("VREM k {}", number * 3)), ":1");
    }
    let payload = dump(&mut primary, "k");
    assert_eq!(restore(&mut replica, "k", &payload), "+OK");
    assert_eq!(dump(&mut replica, "k"), payload);
    for engine in [&mut primary, &mut replica] {
        for number in 150..300 {
            run(engine, &add(number));
            run(engine, &format!("VREM k {}", number / 2));
        }
        engine.invariants();
    }
    assert!(links(&mut primary) == links(&mut replica));
    assert_eq!(dump(&mut primary, "k"), dump(&mut replica, "k"));
}

#[test]
fn copies_are_independent() {
    let mut engine = open_engine();
    run(&mut engine, "VADD k VALUES 2 1 2 a");
    assert_eq!(run(&mut engine, "COPY k copy"), ":1");
    run(&mut engine, "VADD k VALUES 2 2 1 b");
    assert_eq!(run(&mut engine, "VRANGE k - +"), "*2 $1 a $1 b");
    assert_eq!(run(&mut engine, "VRANGE copy - +"), "*1 $1 a");
}

/// Recorded from Redis 8.8.0: what 8.0 does not have.
#[test]
fn later_additions_answer_as_redis_does() {
    let mut engine = open_engine();
    for name in ["b", "a", "c"] {
        let attributes = if name == "a" {
            "{\"z\":null,\"s\":\"cat\"}"
        } else {
            "{\"z\":0,\"s\":\"x\"}"
        };
        let request = format!("VADD k VALUES 2 1 2 {name} SETATTR {attributes:?}");
        assert_eq!(run(&mut engine, &request), ":1");
    }
    let sign = "-ERR \\'-\\' can only be used as first argument, \\'+\\' only as second";
    for (command, reply) in [
        ("VRANGE k - +", "*3 $1 a $1 b $1 c"),
        ("VRANGE k - + 2", "*2 $1 a $1 b"),
        ("VRANGE k - + -2", "*3 $1 a $1 b $1 c"),
        ("VRANGE k - + 0", "*0"),
        ("VRANGE k [a + 10", "*3 $1 a $1 b $1 c"),
        ("VRANGE k (a (c 10", "*1 $1 b"),
        ("VRANGE k (a [c 10", "*2 $1 b $1 c"),
        ("VRANGE k (q (a 10", "*0"),
        ("VRANGE k + - 10", sign),
        ("VRANGE k - - 10", sign),
        ("VRANGE k + + 10", sign),
        ("VRANGE k a b 10", "-ERR invalid start range format"),
        ("VRANGE k ( + 10", "-ERR invalid start range format"),
        ("VRANGE k - x 10", "-ERR invalid end range format"),
        ("VRANGE k + x 10", "-ERR invalid end range format"),
        ("VRANGE k x + x", "-ERR invalid COUNT value"),
        ("VRANGE none - + 10", "*0"),
        ("VSIM k VALUES 2 1 2 FILTER \".z==null\"", "*1 $1 a"),
        ("VSIM k VALUES 2 1 2 FILTER \"null in .z\"", "*0"),
        ("VSIM k VALUES 2 1 2 FILTER \"'a' in .s\"", "*1 $1 a"),
        ("VSIM k ELE a EF 1000001", "-ERR invalid EF"),
        (
            "VADD l REDUCE 4 VALUES 3 1 2 3 b",
            "-ERR invalid vector specification",
        ),
    ] {
        assert_eq!(run(&mut engine, command), reply, "{command}");
    }
    let info = run(&mut engine, "VINFO k");
    assert!(
        info.starts_with("*18 +quant-type +int8 +hnsw-m :16 +vector-dim :2"),
        "{info}"
    );
    assert_eq!(
        run(&mut engine, "VRANDMEMBER k -5").matches("$1").count(),
        5
    );
    let all = run(&mut engine, "VRANDMEMBER k 5");
    assert!(
        ["$1 a", "$1 b", "$1 c"]
            .iter()
            .all(|name| all.contains(name)),
        "{all}"
    );
    assert_eq!(run(&mut engine, "VRANDMEMBER none"), "$-1".to_string());
}
