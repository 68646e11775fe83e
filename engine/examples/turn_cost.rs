//! What the engine itself costs: pipelines of SET and GET over a million keys, without any socket.
//!
//! `cargo run --release -p reprise-engine --example turn_cost`. Compare its figures with each other only.
//!
//! `turn_cost COMMAND COUNT` (GET, SET, HSET or ZADD) only carries out that command COUNT times, 16 in a pipeline. Under
//! `valgrind --tool=callgrind` the difference between two counts is the number of instructions of one command.

use std::hint::black_box;
use std::time::Instant;

use reprise_engine::config::Config;
use reprise_engine::{
    Address, ConnId, DiskError, DiskErrorKind, DiskReply, DiskRequest, Effect, Engine, Input,
    Listener, Now,
};

const KEYS: u64 = 1_000_000;
const CONNECTIONS: u32 = 50;

fn main() {
    let words: Vec<String> = std::env::args().skip(1).collect();
    if let [command, count] = &words[..] {
        return repeat(command, count.parse().expect("COUNT is a number"));
    }
    let mut engine = Engine::new(Config::default(), [7; 32], Now::default());
    load_nothing(&mut engine);
    let address = Address::Unix("/bench".into());
    let conns: Vec<ConnId> = (0..CONNECTIONS).map(|i| ConnId::accepted(i, 0)).collect();
    for &conn in &conns {
        let (peer, local) = (address.clone(), address.clone());
        engine.handle(
            Now::default(),
            Input::Accepted {
                conn,
                listener: Listener::Unix,
                peer,
                local,
            },
        );
    }
    let value = [b'v'; 16];
    let mut draw = {
        let mut state = 1u64;
        move || {
            state ^= state << 13;
            state ^= state >> 7;
            state ^= state << 17;
            state % KEYS
        }
    };
    let set = |wire: &mut Vec<u8>, key: u64| {
        wire.extend(format!("*3\r\n$3\r\nSET\r\n$16\r\nkey:{key:012}\r\n$16\r\n").bytes());
        wire.extend(value);
        wire.extend(b"\r\n");
    };
    let get = |wire: &mut Vec<u8>, key: u64| {
        wire.extend(format!("*2\r\n$3\r\nGET\r\n$16\r\nkey:{key:012}\r\n").bytes())
    };
    let mut wire = Vec::new();
    for key in 0..KEYS {
        set(&mut wire, key);
        if wire.len() > 60_000 {
            run(&mut engine, &[(conns[0], &wire)], b"+OK\r\n");
            wire.clear();
        }
    }
    run(&mut engine, &[(conns[0], &wire)], b"+OK\r\n");
    let found = b"$16\r\nvvvvvvvvvvvvvvvv\r\n";
    type Make<'a> = &'a dyn Fn(&mut Vec<u8>, u64);
    for pipeline in [1, 16] {
        let commands: [(&str, Make<'_>, &[u8]); 2] =
            [("SET", &set, b"+OK\r\n"), ("GET", &get, found)];
        for (name, make, reply) in commands {
            let turns = 400_000 / pipeline as u64 / 10;
            let requests: Vec<Vec<Vec<u8>>> = (0..turns)
                .map(|_| {
                    (0..CONNECTIONS)
                        .map(|_| {
                            let mut wire = Vec::new();
                            (0..pipeline).for_each(|_| make(&mut wire, draw()));
                            wire
                        })
                        .collect()
                })
                .collect();
            let start = Instant::now();
            for turn in &requests {
                let reads: Vec<(ConnId, &[u8])> = conns
                    .iter()
                    .copied()
                    .zip(turn.iter().map(Vec::as_slice))
                    .collect();
                run(&mut engine, &reads, reply);
            }
            let operations = turns * u64::from(CONNECTIONS) * pipeline as u64;
            println!(
                "{name} pipeline {pipeline}: {:.0} ns",
                start.elapsed().as_nanos() as f64 / operations as f64
            );
        }
    }
}

/// Carries out one command so often, over few enough keys to stay in the cache.
fn repeat(command: &str, count: u64) {
    const KEYS: u64 = 1000;
    const PIPELINE: u64 = 16;
    let mut engine = Engine::new(Config::default(), [7; 32], Now::default());
    load_nothing(&mut engine);
    let conn = ConnId::accepted(0, 0);
    let address = Address::Unix("/bench".into());
    let (peer, local) = (address.clone(), address);
    let accepted = Input::Accepted {
        conn,
        listener: Listener::Unix,
        peer,
        local,
    };
    engine.handle(Now::default(), accepted);
    let request = |name: &str, key: u64| -> String {
        let value = "v".repeat(16);
        let words = match name {
            "SET" => vec![format!("key:{key:012}"), value],
            "GET" => vec![format!("key:{key:012}")],
            "HSET" => vec!["hash".into(), format!("field:{key:012}"), value],
            "ZADD" => vec!["zset".into(), key.to_string(), format!("member:{key:012}")],
            _ => panic!("GET, SET, HSET or ZADD"),
        };
        let word = |word: &str| format!("${}\r\n{word}\r\n", word.len());
        let rest: String = words.iter().map(|next| word(next)).collect();
        format!("*{}\r\n{}{rest}", words.len() + 1, word(name))
    };
    let first = if command == "GET" { "SET" } else { command };
    let each = |name: &str, keys: core::ops::Range<u64>| -> String {
        keys.map(|key| request(name, key % KEYS)).collect()
    };
    let reply: &[u8] = if first == "SET" {
        b"+OK\r\n"
    } else {
        b":1\r\n"
    };
    run(
        &mut engine,
        &[(conn, each(first, 0..KEYS).as_bytes())],
        reply,
    );
    let reply: &[u8] = match command {
        "SET" => b"+OK\r\n",
        "GET" => b"$16\r\nvvvvvvvvvvvvvvvv\r\n",
        _ => b":0\r\n",
    };
    let turns: Vec<String> = (0..KEYS)
        .map(|turn| each(command, turn * PIPELINE..(turn + 1) * PIPELINE))
        .collect();
    for turn in turns.iter().cycle().take((count / PIPELINE) as usize) {
        run(&mut engine, &[(conn, turn.as_bytes())], reply);
    }
}

/// Answers the disk, which is empty: until the engine has seen that, it serves nobody.
fn load_nothing(engine: &mut Engine) {
    while let Some(effect) = engine.poll_effect() {
        let Effect::Disk { op, request } = effect else {
            continue;
        };
        let result = match request {
            DiskRequest::Open { .. } => Err(DiskError {
                kind: DiskErrorKind::NotFound,
                written: 0,
                message: String::new(),
            }),
            DiskRequest::List { .. } => Ok(DiskReply::Names(Vec::new())),
            _ => Ok(DiskReply::Done),
        };
        engine.handle(Now::default(), Input::Disk { op, result });
    }
}

/// Carries out a turn. Each connection is to hear nothing but this reply, as often as it asked.
fn run(engine: &mut Engine, reads: &[(ConnId, &[u8])], reply: &[u8]) {
    let mut turn = engine.receive(reads);
    while turn.steps(&mut |_| Now::default()) {}
    drop(turn);
    while engine.poll_effect().is_some() {}
    while let Some(conn) = engine.poll_output() {
        let mut bytes = 0;
        for piece in engine.output(conn) {
            assert!(bytes > 0 || piece.starts_with(reply), "a wrong reply");
            bytes += piece.len();
        }
        assert_eq!(bytes % reply.len(), 0, "a wrong reply");
        engine.sent(conn, black_box(bytes));
    }
}
