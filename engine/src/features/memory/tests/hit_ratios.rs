//! The estimate of the hit ratio with less or more memory.

use alloc::format;
use alloc::string::String;

use super::cache::{Cache, popular_keys};

fn estimate(cache: &mut Cache, percent: u64) -> f64 {
    (cache.info(&format!("hit_ratio_at_{percent}pct_memory"))).unwrap()
}

#[test]
fn the_estimate_is_what_other_limits_achieve() {
    const LIMIT: u64 = 280_000;
    let keys = popular_keys(30_000, 20_000);
    for policy in [
        "allkeys-adaptive",
        "allkeys-lru",
        "volatile-lfu",
        "allkeys-random",
    ] {
        let played = |percent: u64| {
            let mut cache = Cache::with_limit(policy, LIMIT * percent / 100);
            cache.options = "EX 100000";
            (cache.read(keys.iter().copied()), cache)
        };
        let (ratio, mut cache) = played(100);
        assert!((estimate(&mut cache, 100) - ratio).abs() < 0.001);
        for percent in [50, 400] {
            let (real, estimated) = (played(percent).0, estimate(&mut cache, percent));
            assert!((real - ratio).abs() > 0.05, "{policy}: {real} {ratio}");
            assert!(
                (real - estimated).abs() < 0.02,
                "{policy} at {percent} %: {real} {estimated}"
            );
        }
    }
}

#[test]
fn memory_does_not_help_keys_that_expire_or_are_deleted() {
    let gain = |options, between: &dyn Fn(&mut Cache)| {
        let mut cache = Cache::new("allkeys-lru", 500);
        cache.options = options;
        for _ in 0..3 {
            cache.read(0..1000);
            between(&mut cache);
        }
        estimate(&mut cache, 400) - estimate(&mut cache, 100)
    };
    assert!(gain("", &|_| ()) > 0.4);
    assert_eq!(gain("EX 10", &|cache| cache.wait(20_000)), 0.0);
    assert_eq!(gain("", &|cache| drop(cache.run("FLUSHALL"))), 0.0);
    let deletions = || (0..1000).map(|key| format!("DEL k{key:07}"));
    assert_eq!(gain("", &|cache| drop(cache.pipeline(deletions()))), 0.0);
}

#[test]
fn the_sample_shrinks_with_many_keys() {
    let mut cache = Cache::new("allkeys-adaptive", 8000);
    cache.read((0..2).flat_map(|_| 0..20_000));
    assert!(cache.info("hit_ratio_sample_rate").unwrap() < 0.9);
    assert!(cache.info("mem_hit_ratio_estimate").unwrap() < 2e6);
    // All fit: only the first round misses.
    assert!((estimate(&mut cache, 400) - 0.5).abs() < 0.02);
}

#[test]
fn the_sample_shrinks_under_many_requests_and_grows_again() {
    let mut cache = Cache::new("allkeys-lru", 1000);
    cache.read(0..100);
    let keys = String::from_iter((0..1000).map(|n| format!(" k{:07}", n % 100)));
    for _ in 0..150 {
        cache.run(&format!("EXISTS{keys}"));
        cache.wait(10);
    }
    assert!(cache.info("hit_ratio_sample_rate").unwrap() < 0.9);
    cache.batch_ms = 1000;
    cache.read((0..10).flat_map(|_| 0..100));
    assert_eq!(cache.info("hit_ratio_sample_rate"), Some(1.0));
}

#[test]
fn the_counts_begin_anew_with_the_statistics_the_limit_and_the_policy() {
    let mut cache = Cache::new("allkeys-lru", 1000);
    assert_eq!(cache.info("hit_ratio_reads"), None);
    for change in [
        "RESETSTAT",
        "SET maxmemory 1mb",
        "SET maxmemory-policy allkeys-lfu",
    ] {
        cache.read(0..300);
        assert_eq!(cache.run(&format!("CONFIG {change}")), "+OK");
        cache.read(0..100);
        assert_eq!(cache.info("hit_ratio_reads"), Some(100.0), "{change}");
        assert_eq!(estimate(&mut cache, 100), 1.0, "{change}");
    }
    assert_eq!(cache.info("hit_ratio_memory"), Some(1_048_576.0));
    cache.run("CONFIG SET maxmemory-policy noeviction");
    cache.read(0..100);
    assert_eq!(cache.info("hit_ratio_reads"), None);
}
