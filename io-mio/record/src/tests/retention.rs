//! Which files stay.

use super::server::Server;
use crate::file;
use crate::past::{Filter, Key, Order, Past, Point};
use reprise_engine::config::{Config, Period};
use std::fs;

const HOUR_MS: u64 = 3_600_000;

fn numbers(server: &mut Server) -> Vec<u64> {
    server.settle();
    file::numbers(&server.recording()).unwrap()
}

fn bytes(server: &mut Server) -> u64 {
    let size = |number| {
        fs::metadata(file::path(&server.recording(), number))
            .unwrap()
            .len()
    };
    file::numbers(&server.recording())
        .unwrap()
        .into_iter()
        .map(size)
        .sum()
}

fn info(server: &mut Server, field: &str) -> u64 {
    let info = server.run(0, "INFO recording");
    let value = info
        .split(' ')
        .find_map(|it| it.strip_prefix(field)?.strip_prefix(':'));
    value.unwrap().parse().unwrap()
}

/// Writes about `kilobytes` KiB that cannot be compressed, to one key.
fn write(server: &mut Server, rng: &mut fastrand::Rng, kilobytes: usize) {
    let value = String::from_iter((0..kilobytes << 10).map(|_| rng.alphanumeric()));
    server.run(0, &format!("SET filler {value}"));
}

/// Whether the recording has the last FLUSHALL, and the key `precious` before it.
fn can_undo_flush(server: &mut Server) -> bool {
    server.settle();
    let (past, mut flush, mut exists) = (Past::open(&server.recording()).unwrap(), None, false);
    let filter = Filter {
        command: Some("flushall".into()),
        ..Filter::default()
    };
    let found = past.changes(
        &filter,
        Point::Start,
        Point::End,
        Order::Newest,
        &mut |found| {
            flush = Some(Point::Before(found.id));
            false
        },
    );
    let name = b"precious";
    let wanted = Vec::from_iter(flush.map(|at| (Key { db: 0, name }, at)));
    let visited = past.states(&wanted, &mut |_, state| {
        exists = state.exists();
        true
    });
    found.and(visited).unwrap();
    exists
}

#[test]
fn the_past_is_kept_for_record_keep_and_not_much_longer() {
    let mut server =
        Server::start(|config| (config.record, config.record_keep) = (true, Period(86_400)));
    for hour in 1..=72 {
        server.run(0, "INCR n");
        server.pass(HOUR_MS);
        server.settle();
        let reach = info(&mut server, "record_reach_seconds") / 3600;
        assert!((hour.min(24)..=37).contains(&reach), "{reach} after {hour}");
    }
    let start_us = Past::open(&server.recording()).unwrap().start_us();
    assert_eq!(
        info(&mut server, "record_oldest_time"),
        start_us / 1_000_000
    );
    assert_eq!(
        info(&mut server, "record_files"),
        numbers(&mut server).len() as u64
    );
    // Without changes no file begins.
    for _ in 0..10 {
        server.pass(12 * HOUR_MS);
        server.settle();
    }
    std::assert_matches!(numbers(&mut server)[..], [7 | 8]);
}

#[test]
fn the_files_keep_to_record_max_size() {
    const MOST: u64 = 400 << 10;
    let mut server = Server::start(|config| (config.record, config.record_max_size) = (true, MOST));
    server.run(0, "CONFIG SET record-keep 1h");
    let mut rng = fastrand::Rng::with_seed(1);
    for round in 0..120 {
        write(&mut server, &mut rng, 10);
        server.settle();
        let bytes = bytes(&mut server);
        assert!(
            bytes <= MOST && (round < 40 || bytes > MOST / 2),
            "{bytes} in round {round}"
        );
    }
    server.pass(1000);
    server.settle();
    assert_eq!(info(&mut server, "record_bytes"), bytes(&mut server));
    let warnings = server.log.concat().matches("less than record-keep").count();
    assert_eq!(warnings, 1);

    let (dir, second) = (server.recording(), numbers(&mut server)[1]);
    fs::remove_file(file::path(&dir, second)).unwrap();
    let past = Past::open(&dir).unwrap();
    assert!(past.problems().concat().ends_with("it is missing") && past.gaps().len() == 1);
}

#[test]
fn restarts_push_nothing_out() {
    // Each run writes a lot of inputs, as if it had loaded its data, and some runs change something.
    type Limit = (fn(&mut Config), bool);
    let limits: [Limit; 3] = [
        (|_| {}, true),
        (|config| config.record_max_size = 400 << 10, true),
        (|config| config.record_files = 3, false),
    ];
    for (limit, has_writes) in limits {
        let configure = |config: &mut Config| {
            config.record = true;
            limit(config);
        };
        let (mut server, mut rng) = (Server::start(configure), fastrand::Rng::with_seed(1));
        server.run(0, "SET first 1");
        for run in 0..12 {
            server = server.restart(configure);
            let input = String::from_iter((0..60_000).map(|_| rng.alphanumeric()));
            server.run(0, &format!("EXISTS {input}"));
            server.run(0, if has_writes { "INCR n" } else { "GET n" });
            if run == 7 {
                server.run(0, "SET precious 1 ; FLUSHALL");
            }
        }
        assert!(can_undo_flush(&mut server));
        let config = server.engine.config().clone();
        assert!(config.record_max_size == 0 || bytes(&mut server) <= config.record_max_size);
        assert_eq!(numbers(&mut server).len(), if has_writes { 13 } else { 3 });
    }
}

#[test]
fn recording_goes_on_after_its_directory_was_deleted() {
    let mut server = Server::start(|config| config.record = true);
    server.run(0, "SET precious 1");
    server.settle();
    fs::remove_dir_all(server.recording()).unwrap();
    for ms in [1000, 10_000] {
        server.pass(ms);
        server.settle();
    }
    assert!(server.log.concat().contains("Recording has stopped"));
    server.run(0, "FLUSHALL");
    assert!(can_undo_flush(&mut server));
}
