//! Every type of value under compression, eviction and defragmentation together, beside a server without any of them.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use reprise_test_disk::Disk;

use super::node::{Node, config};
use crate::features::memory::evict::MemoryUse;
use crate::random::Random;
use crate::registry::MODULE_TYPES;

/// The command that adds element number `n` to a key.
type Grow = fn(&str, usize) -> String;

const LIMIT: u64 = 1 << 20;
const KEYS_PER_TYPE: u64 = 4;
const ROUNDS: usize = 250;

fn text(n: usize) -> String {
    format!("element-{n}-of-a-text-that-repeats-").repeat(12)
}

/// The core types, and all that are registered.
fn types() -> Vec<(&'static str, Grow)> {
    let core: [(&str, Grow); 6] = [
        ("string", |key, n| format!("APPEND {key} {}", text(n))),
        ("hash", |key, n| {
            format!("HSET {key} n {n} f{n} {}", text(n))
        }),
        ("list", |key, n| format!("RPUSH {key} {}", text(n))),
        ("set", |key, n| format!("SADD {key} {}", text(n))),
        ("zset", |key, n| format!("ZADD {key} {n} {}", text(n))),
        ("stream", |key, n| format!("XADD {key} 1-{n} f {}", text(n))),
    ];
    let registered = MODULE_TYPES.iter().map(|(_, it)| (it.info.name, it.grow));
    core.into_iter().chain(registered).collect()
}

/// Executes commands in a transaction, in which no key is evicted.
fn transaction(node: &mut Node, commands: &[String]) -> String {
    let request = format!("MULTI\r\n{}\r\nEXEC\r\n", commands.join("\r\n"));
    node.feed(0, request.as_bytes(), 0);
    node.settle();
    node.heard(0).rsplit("+QUEUED ").next().unwrap().into()
}

/// Each key is either evicted or the same as on the plain server, and the accounts are right.
fn compare(cache: &mut Node, plain: &mut Node, keys: &[String]) {
    for key in keys {
        let digest = format!("DEBUG DIGEST-VALUE {key}");
        let found = cache.run(&digest);
        assert!(
            found.ends_with(&"0".repeat(40)) || found == plain.run(&digest),
            "{key}"
        );
    }
    let copies = cache
        .engine
        .state
        .keyspace
        .store
        .compression_report()
        .most_copies;
    assert!(copies <= 5, "{copies}");
    cache.engine.invariants();
}

#[test]
fn every_type_survives_compression_eviction_and_defragmentation() {
    for (seed, policy) in [
        (1, "allkeys-lru"),
        (2, "allkeys-random"),
        (3, "allkeys-adaptive"),
    ] {
        let settings = format!(
            "value-compression yes\nvalue-compression-idle-time 0\nvalue-compression-min-size 64\n\
             maxmemory {LIMIT}\nmaxmemory-policy {policy}"
        );
        let [mut cache, mut plain] =
            [&*settings, ""].map(|it| Node::start(config(it), Disk::default()));
        let empty_bytes = cache.engine.state.keyspace.store.bytes();
        cache.run("FT.CREATE hashes PREFIX 1 hash SCHEMA n NUMERIC");
        cache.run("FT.CREATE documents ON JSON SCHEMA $.n AS n NUMERIC");
        let (types, mut random) = (types(), Random::new([seed; 32], "memory"));
        let keys = Vec::from_iter(
            types
                .iter()
                .flat_map(|(name, _)| (0..KEYS_PER_TYPE).map(move |n| format!("{name}:{n}"))),
        );
        let (mut lengths, mut moved) = (alloc::vec![0; keys.len()], Default::default());
        for round in 0..ROUNDS {
            let at =
                round % types.len() * KEYS_PER_TYPE as usize + random.below(KEYS_PER_TYPE) as usize;
            let (key, grow) = (&keys[at], types[round % types.len()].1);
            if cache.run(&format!("EXISTS {key}")) == ":0" {
                lengths[at] = 0;
            }
            let numbers = lengths[at]..lengths[at] + 1 + random.below(12) as usize;
            lengths[at] = numbers.end;
            let mut commands = Vec::from([format!("EXISTS {key}")]);
            commands.extend(numbers.map(|n| grow(key, n)));
            let replies = transaction(&mut cache, &commands);
            if replies.split(' ').nth(1) == Some(":0") {
                plain.run(&format!("DEL {key}"));
            }
            assert_eq!(
                replies,
                transaction(&mut plain, &commands),
                "{policy}: {key}"
            );

            // Values that cannot be compressed keep the cache full.
            cache.run(&format!("HSET ballast:{round} f {}", "b".repeat(12_000)));
            match random.below(8) {
                0 => drop(cache.run("BGSAVE")),
                1..4 => cache.advance(random.below(150)),
                _ => {
                    let parity = random.below(3) as usize;
                    let is_sparse = |block: *const u8| block.addr() / 64 % 2 != parity;
                    cache
                        .engine
                        .defragment(1 + random.below(400) as usize, &is_sparse, &mut moved);
                }
            }
            assert!(
                MemoryUse!(cache.engine.state).used() < LIMIT + LIMIT / 4,
                "{policy}: {key}"
            );
            if round % 50 == 49 {
                compare(&mut cache, &mut plain, &keys);
            }
        }
        let compressed = cache
            .engine
            .state
            .keyspace
            .store
            .compression_report()
            .counts
            .compressed;
        assert!(compressed > 10 && cache.engine.state.stats.evicted > 100 && moved.blocks.0 > 100);
        cache.run("FLUSHALL");
        cache.advance(500);
        assert_eq!(cache.engine.state.keyspace.store.bytes(), empty_bytes);
    }
}
