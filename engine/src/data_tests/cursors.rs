//! Scans that change their server.

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use super::generic::bulk_strings;
use crate::Engine;
use crate::config::Config;
use crate::testing::*;

const ELEMENTS: usize = 1500;

/// Each scan, with a short page and with one that takes several turns.
const SCANS: [&str; 9] = [
    "SCAN @ COUNT 50",
    "SCAN @ COUNT 300",
    "HSCAN h @ COUNT 50",
    "HSCAN h @ COUNT 300",
    "SSCAN s @ COUNT 50",
    "SSCAN s @ COUNT 300",
    "ZSCAN z @ COUNT 50",
    "ZSCAN z @ COUNT 300",
    "MEMORY SCAN @ COUNT 50 WITHNAMES",
];

/// A server with the same data as all others, in the order that this seed gives.
fn server(hash_seed: &str) -> Engine {
    let mut config = Config {
        hash_seed: hash_seed.into(),
        ..Config::default()
    };
    config.data.long_command_step = 1000;
    let mut e = engine_with(config);
    for (command, item) in [
        ("MSET", "@ 1"),
        ("HSET h", "@ 1"),
        ("SADD s", "@"),
        ("ZADD z", "1 @"),
    ] {
        let items = (0..ELEMENTS).map(|n| item.replace('@', &format!("x{n}")));
        run(
            &mut e,
            &format!("{command} {}", Vec::from_iter(items).join(" ")),
        );
    }
    e
}

/// The elements that a whole scan returns, or its error. `server_of` chooses the server for each call.
fn scan(
    servers: &mut [Engine],
    command: &str,
    server_of: impl Fn(usize) -> usize,
) -> Result<Vec<String>, String> {
    let (mut cursor, mut found) = (String::from("0"), Vec::new());
    for call in 0..1000 {
        let server = &mut servers[server_of(call)];
        let mut reply = send(server, conn(), NOW, &command.replace('@', &cursor));
        while reply.is_empty() {
            reply = wait(server, conn(), NOW);
        }
        if reply.starts_with('-') {
            return Err(reply);
        }
        let words = bulk_strings(&reply);
        found.extend(
            (words.iter().filter(|word| word.starts_with('x'))).map(|word| String::from(*word)),
        );
        cursor = words[0].into();
        assert!(cursor.parse::<u64>().unwrap() < 1 << 53);
        if cursor == "0" {
            return Ok(found);
        }
    }
    panic!("{command} does not end");
}

#[test]
fn a_scan_misses_nothing_when_its_server_changes() {
    let mut servers = ["a", "b"].map(server);
    for command in SCANS {
        // Once; after each of the first calls; and more often than a cursor can count.
        for (every, changes) in [(2, 1), (1, 3), (2, 9)] {
            let found = scan(&mut servers, command, |call| {
                (call / every).min(changes) % 2
            });
            let different = BTreeSet::from_iter(found.unwrap());
            assert_eq!(different.len(), ELEMENTS, "{command}, {changes} changes");
        }
    }
}

#[test]
fn a_scan_that_changes_its_server_with_each_call_is_refused() {
    let mut servers = ["a", "b"].map(server);
    for command in SCANS {
        let error = scan(&mut servers, command, |call| call % 2).unwrap_err();
        assert!(error.contains("different servers"), "{command}: {error}");
    }
}

#[test]
fn servers_with_one_hash_seed_continue_each_others_scans() {
    let mut servers = ["a", "a"].map(server);
    for command in SCANS {
        let found = scan(&mut servers, command, |call| call % 2).unwrap();
        assert_eq!(found.len(), ELEMENTS, "{command}");
        assert_eq!(BTreeSet::from_iter(found).len(), ELEMENTS, "{command}");
    }
}
