//! `allkeys-adaptive` and `volatile-adaptive`.

use alloc::format;
use alloc::vec::Vec;
use core::ops::Range;
use reprise_test_disk::{Disk, Loss};

use super::cache::{Cache, KEY_BYTES, popular_keys};
use crate::config::ProtectedAction;
use crate::engine::tests::node::{Node, config};
use crate::features::memory::evict::{FIXED_BYTES, MemoryUse};

#[test]
fn a_scan_does_not_evict_the_keys_in_use() {
    let kept = |policy| {
        let mut cache = Cache::new(policy, 1000);
        cache.options = "EX 100000";
        cache.read((0..4).flat_map(|_| 0..500));
        cache.read(10_000..14_000);
        cache.holds(0..500)
    };
    assert!(kept("allkeys-adaptive") >= 490);
    assert!(kept("volatile-adaptive") >= 490);
    assert!(kept("allkeys-lru") < 100);
}

#[test]
fn keys_that_were_popular_give_way_to_those_that_are() {
    let mut cache = Cache::new("allkeys-adaptive", 1000);
    cache.read((0..10).flat_map(|_| 0..800));
    cache.read((0..6).flat_map(|_| 1000..1800));
    let ratio = cache.read(1000..1800);
    assert!(ratio > 0.95, "{ratio}");
}

#[test]
fn keys_that_nobody_has_used_go_in_the_order_of_their_age() {
    let mut cache = Cache::new("allkeys-adaptive", 3000);
    cache.batch_ms = 200;
    cache.read((0..4).flat_map(|_| 0..100));
    cache.read(1000..10_000);
    // (Few at a time: a client's buffers take memory from the keys.)
    let sampled = |keys: Range<u64>| cache.holds(keys.step_by(10));
    let kept = [0..100, 1000..3000, 9000..10_000].map(sampled);
    assert!(kept[0] == 10 && kept[1] < 5 && kept[2] > 90, "{kept:?}");
}

#[test]
fn it_misses_less_than_lru_and_lfu() {
    let keys = popular_keys(20_000, 15_000);
    let [adaptive, lru, lfu] = ["adaptive", "lru", "lfu"].map(|order| {
        let mut cache = Cache::new(&format!("allkeys-{order}"), 500);
        // Other keys become popular half way.
        let shifted = keys.iter().zip(0..).map(|(key, at)| key + at / 7500 * 100);
        cache.read(shifted)
    });
    assert!(
        adaptive > lru + 0.02 && adaptive > lfu,
        "{adaptive} {lru} {lfu}"
    );
}

#[test]
fn the_volatile_policy_takes_only_keys_that_expire() {
    // Few or many of the keys expire.
    for lasting in [100, 900] {
        let mut cache = Cache::new("volatile-adaptive", 1000);
        cache.read(0..lasting);
        cache.options = "EX 100000";
        cache.read(5000..5020);
        // These keys lose their expiry on probation.
        cache.pipeline((5000..5020).map(|key| format!("PERSIST k{key:07}")));
        cache.read(popular_keys(5000, 5000).iter().map(|key| 10_000 + key));
        assert!(cache.info("evicted_keys").unwrap() > 100.0);
        assert_eq!(
            cache.holds((0..lasting).chain(5000..5020)),
            lasting as usize + 20
        );

        let value = "v".repeat(1000);
        let mut replies = (0..200).map(|n| cache.run(&format!("SET lasting{n} {value}")));
        assert!(replies.any(|reply| reply.starts_with("-OOM")));
        assert!(cache.run("INFO keyspace").contains("expires=0"));
    }
}

#[test]
fn all_databases_give_up_keys_and_may_be_swapped() {
    let mut cache = Cache::new("allkeys-adaptive", 1000);
    cache.read(0..900);
    cache.run("SWAPDB 0 5");
    cache.run("SELECT 2");
    cache.read((0..8).flat_map(|_| 0..800));
    assert!(cache.holds(0..800) > 760);
    cache.run("SELECT 5");
    assert!(cache.holds(0..900) < 300);
}

#[test]
fn its_memory_is_a_few_bytes_a_key_and_is_given_back() {
    let mut cache = Cache::new("allkeys-adaptive", 2000);
    cache.read(popular_keys(50_000, 10_000));
    let bytes = cache.info("mem_eviction").unwrap();
    assert!((2.0 * 2000.0..6.0 * 2000.0).contains(&bytes), "{bytes}");
    let state = &cache.engine.state;
    assert!(
        MemoryUse!(state).used()
            >= FIXED_BYTES + state.keyspace.store.bytes() as u64 + bytes as u64
    );
    cache.run("FLUSHALL");
    cache.wait(100);
    assert_eq!(cache.info("mem_eviction"), Some(0.0));
    cache.read(0..500);
    cache.run("CONFIG SET maxmemory-policy allkeys-lru");
    assert_eq!(cache.info("mem_eviction"), Some(0.0));
}

#[test]
fn idle_times_are_kept_also_under_the_next_policy() {
    let mut cache = Cache::new("allkeys-adaptive", 1000);
    cache.engine.state.config.enable_debug_command = ProtectedAction::Yes;
    cache.batch_ms = 0;
    // Some keys are used often, and some are on probation.
    cache.read((0..5).flat_map(|_| 100..200).chain(0..40));
    cache.wait(70_000);
    for change in ["PING", "CONFIG SET maxmemory-policy allkeys-lru"] {
        assert!(cache.run(change).starts_with('+'), "{change}");
        for key in ["k0000199", "k0000000"] {
            let described = cache.run(&format!("DEBUG OBJECT {key}"));
            assert!(described.contains("lru_seconds_idle:70"), "{described}");
            assert_eq!(cache.run(&format!("OBJECT IDLETIME {key}")), ":70");
        }
    }
}

#[test]
fn after_a_change_of_policy_the_keys_that_were_used_last_stay() {
    for (from, to) in [("lru", "adaptive"), ("adaptive", "lru")] {
        let mut cache = Cache::new(&format!("allkeys-{from}"), 1000);
        cache.read(0..900);
        cache.wait(600_000);
        cache.read((0..3).flat_map(|_| 0..200));
        let limit = cache.engine.state.config.maxmemory - 400 * KEY_BYTES;
        cache.run(&format!(
            "CONFIG SET maxmemory-policy allkeys-{to} maxmemory {limit}"
        ));
        (0..5).for_each(|_| cache.wait(100));
        assert!(cache.holds(200..900) < 500, "{to}");
        assert!(cache.holds(0..200) >= 195, "{to}");
    }
}

#[test]
fn a_snapshot_has_the_idle_times() {
    let settings = "maxmemory 10mb\nmaxmemory-policy allkeys-adaptive";
    let mut node = Node::start(config(settings), Disk::default());
    for command in [
        "SET used v",
        "SET other v",
        "SET more v",
        "GET used",
        "GET used",
    ] {
        node.run(command);
    }
    node.advance(5000);
    assert_eq!(node.run("SAVE"), "+OK");
    let mut node = node.restart(Loss::Nothing, 0);
    for key in ["used", "other"] {
        assert_eq!(node.run(&format!("OBJECT IDLETIME {key}")), ":5");
    }
}

#[test]
fn a_key_that_is_read_during_a_snapshot_is_not_saved_as_idle() {
    for policy in ["allkeys-lru", "allkeys-adaptive"] {
        let settings = format!("maxmemory-policy {policy}\nrdbcompression no");
        let mut node = Node::start(config(&settings), Disk::default());
        node.run("DEBUG POPULATE 3000 key 2000");
        node.advance(100_000);
        node.hold = true;
        node.run("BGSAVE");
        node.advance(3000);
        let keys = || (0..30).map(|n| format!("key:{n}"));
        keys().for_each(|key| drop(node.run(&format!("STRLEN {key}"))));
        node.hold = false;
        node.advance(1000);
        let mut node = node.restart(Loss::Nothing, 0);
        let idle = Vec::from_iter(keys().map(|key| node.run(&format!("OBJECT IDLETIME {key}"))));
        // (Some may have been saved before they were read.)
        assert!(idle.iter().all(|s| s == ":0" || s == ":100"), "{idle:?}");
        assert!(idle.iter().any(|s| s == ":0"));
    }
}
