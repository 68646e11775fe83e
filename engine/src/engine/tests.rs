//! Tests of the whole engine: turns stay short, and long arguments are not copied.

mod all_types;
mod half_closed;
pub(crate) mod node;
mod notices;
pub(crate) mod pair;
mod renamed;
mod signals;

use alloc::vec::Vec;
use alloc::{format, vec};

use super::Engine;
use crate::config::{Config, DataConfig, ProtectedAction};
use crate::face::{DiskReply, Effect, Input, Now};
use crate::features::persistence::driver::key_delay::KeyDelay;
use crate::store::Object;
use crate::testing::{NOW, after_ms, conn, engine, engine_with, run, run_at};

/// Acts as the runtime for one turn, with a network that takes everything at once. Returns the number of bytes sent.
fn run_turn(engine: &mut Engine) -> usize {
    let mut sent = 0;
    loop {
        let mut idle = true;
        let mut answers = Vec::new();
        while let Some(effect) = engine.poll_effect() {
            idle = false;
            if let Effect::Disk { op, .. } = effect {
                answers.push(op);
            }
        }
        while let Some(conn) = engine.poll_output() {
            idle = false;
            let len = engine.output(conn).map(<[u8]>::len).sum();
            engine.sent(conn, len);
            sent += len;
        }
        for op in answers {
            let result = Ok(DiskReply::Done);
            engine.handle(NOW, Input::Disk { op, result });
        }
        if idle {
            return sent;
        }
    }
}

#[test]
fn turns_stay_short_with_a_fast_replica() {
    let mut engine = engine_with(Config {
        enable_debug_command: ProtectedAction::Yes,
        repl_diskless_sync_delay: 0,
        data: DataConfig {
            rdbcompression: false,
            ..DataConfig::default()
        },
        ..Config::default()
    });
    run(&mut engine, "DEBUG POPULATE 20000 key 100");
    run(&mut engine, "REPLCONF capa eof capa psync2");
    let reads = [(conn(), &b"PSYNC ? -1\r\n"[..])];
    let mut turn = engine.receive(&reads);
    while turn.step(NOW) {}
    drop(turn);
    let (mut total, mut turns) = (0, 0);
    while engine.snapshot_under_way() || turns == 0 {
        let sent = run_turn(&mut engine);
        assert!(sent < 100_000, "{sent} bytes in one turn");
        if engine.snapshot_under_way() {
            assert_eq!(engine.deadline(), Some(0), "more is at hand");
        }
        total += sent;
        turns += 1;
        engine.handle(NOW, Input::Tick);
    }
    total += run_turn(&mut engine);
    assert!(total > 2_000_000, "{total} bytes in {turns} turns");
    assert!(total / turns < 100_000);
}

/// How many milliseconds a BGSAVE of three keys takes if the client calls INFO every 100 ms, and sends `orders` each
/// time.
fn save_takes_ms(delay: &str, orders: &str) -> u64 {
    let mut engine = engine();
    run(&mut engine, "MSET a 1 b 2 c 3");
    run(
        &mut engine,
        &format!("CONFIG SET rdb-key-save-delay {delay}"),
    );
    run(&mut engine, "BGSAVE");
    for ms in (0..).step_by(100) {
        let info = run_at(&mut engine, after_ms(ms), "INFO persistence");
        if info.contains("rdb_bgsave_in_progress:0") {
            return ms;
        }
        run_at(&mut engine, after_ms(ms), orders);
    }
    0
}

#[test]
fn key_save_delay_slows_saves() {
    assert!(save_takes_ms("0", "PING") <= 500);
    assert!((3000..3600).contains(&save_takes_ms("1000000", "PING")));
    assert!(save_takes_ms("1000000", "CONFIG SET rdb-key-save-delay 0") <= 600);
    assert!(save_takes_ms("-1000", "PING") <= 1000);
}

#[test]
fn delays_below_a_microsecond_add_up() {
    let mut delay = KeyDelay::default();
    let late = |us| Now {
        mono_us: NOW.mono_us + us,
        ..NOW
    };
    for _ in 0..3000 {
        delay.charge(NOW, -10, 1);
    }
    assert!(delay.must_wait(late(299), -10) && !delay.must_wait(late(300), -10));
    assert!(!delay.must_wait(NOW, 0));
}

/// The reply to a request that arrives in these pieces.
fn answers(engine: &mut Engine, pieces: &[&[u8]]) -> Vec<u8> {
    for piece in pieces {
        let reads = [(conn(), *piece)];
        let mut turn = engine.receive(&reads);
        while turn.step(NOW) {}
    }
    while engine.poll_effect().is_some() {}
    let mut sent = Vec::new();
    while let Some(conn) = engine.poll_output() {
        let before = sent.len();
        engine
            .output(conn)
            .for_each(|bytes| sent.extend_from_slice(bytes));
        engine.sent(conn, sent.len() - before);
    }
    sent
}

/// The string at `key`, and its capacity.
fn long_string(engine: &Engine, key: &str) -> (Vec<u8>, usize) {
    let store = &engine.state.keyspace.store;
    match store.object(0, store.hasher().key(key.as_bytes())) {
        Some(Object::Str(text)) => (text.to_vec(), text.capacity()),
        other => panic!("{other:?}"),
    }
}

#[test]
fn store_adopts_the_buffer_of_a_long_argument() {
    let mut engine = engine();
    run(&mut engine, "PING");
    let value: Vec<u8> = (0..3_000_000u32).map(|n| (n / 999) as u8).collect();
    let head = format!("*3\r\n$3\r\nSET\r\n$3\r\nkey\r\n${}\r\n", value.len());
    let request = [head.as_bytes(), &value, b"\r\n"].concat();
    let pieces: Vec<&[u8]> = request.chunks(60_000).collect();
    assert_eq!(answers(&mut engine, &pieces), b"+OK\r\n");
    assert_eq!(long_string(&engine, "key"), (value.clone(), request.len()));
    // The adopted string can be changed like any other.
    let more = b"*3\r\n$6\r\nAPPEND\r\n$3\r\nkey\r\n$4\r\nmore\r\n*4\r\n$8\r\nSETRANGE\r\n$3\r\nkey\r\n$1\r\n0\r\n$1\r\nx\r\n";
    assert_eq!(answers(&mut engine, &[more]), b":3000004\r\n:3000004\r\n");
    let mut model = [&value[..], b"more"].concat();
    model[0] = b'x';
    assert_eq!(long_string(&engine, "key").0, model);
    // The buffer may also contain the next request of a pipeline.
    let both = [&request[..], b"*2\r\n$6\r\nSTRLEN\r\n$3\r\nkey\r\n"].concat();
    let pieces: Vec<&[u8]> = both.chunks(60_000).collect();
    assert_eq!(answers(&mut engine, &pieces), b"+OK\r\n:3000000\r\n");
    assert!(long_string(&engine, "key") == (value.clone(), both.len()));
    // The value is copied if the key makes up much of the buffer.
    let key = vec![b'k'; 400_000];
    let head = format!("*3\r\n$3\r\nSET\r\n${}\r\n", key.len());
    let (key, value) = (&key[..], &value[..400_000]);
    let request = [head.as_bytes(), key, b"\r\n$400000\r\n", value, b"\r\n"].concat();
    let pieces: Vec<&[u8]> = request.chunks(60_000).collect();
    assert_eq!(answers(&mut engine, &pieces), b"+OK\r\n");
    let key = core::str::from_utf8(key).unwrap();
    assert_eq!(long_string(&engine, key), (value.to_vec(), value.len()));
}
