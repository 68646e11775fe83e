//! What follows from the runtime's reports on memory.

use alloc::format;
use reprise_test_disk::Disk;

use crate::engine::tests::node::{Node, config};
use crate::face::WasteReport;
use crate::features::memory::evict::MemoryUse;

const LIMIT: u64 = 1 << 20;

const WASTEFUL: WasteReport = WasteReport {
    available_bytes: 1 << 30,
    base_bytes: 0,
    waste_bytes: LIMIT / 2,
    is_lasting: true,
};

/// Writes nearly [`LIMIT`] bytes without an expiry.
fn fill(node: &mut Node) {
    while MemoryUse!(node.engine.state).used() < LIMIT - 8000 {
        let key = node.engine.state.stats.processed;
        assert_eq!(node.run(&format!("SET k{key} {key:03000}")), "+OK");
    }
}

fn full(policy: &str) -> Node {
    let settings = format!("maxmemory {LIMIT}\nmaxmemory-policy {policy}");
    let mut node = Node::start(config(&settings), Disk::default());
    fill(&mut node);
    node
}

#[test]
fn keys_are_evicted_for_lasting_waste_until_it_is_gone() {
    let mut node = full("allkeys-lru");
    node.engine.report_waste(WasteReport {
        is_lasting: false,
        ..WASTEFUL
    });
    node.advance(200);
    assert_eq!(node.info("evicted_keys"), "0");
    assert_eq!(node.info("mem_waste"), "524288");

    node.engine.report_waste(WASTEFUL);
    node.advance(200);
    let reserve: u64 = node.info("maxmemory_reserve").parse().unwrap();
    assert!(reserve >= LIMIT / 8 && MemoryUse!(node.engine.state).used() <= LIMIT - reserve + 5000);
    let metric = format!("redis_memory_reserve_bytes {reserve}\n");
    assert!(node.engine.metrics(node.now).contains(&metric));

    node.engine.report_waste(WasteReport::default());
    let evicted = node.info("evicted_keys");
    fill(&mut node);
    assert_eq!(node.info("evicted_keys"), evicted);
}

#[test]
fn no_write_is_refused_for_waste() {
    for policy in ["noeviction", "volatile-lru"] {
        let mut node = full(policy);
        node.engine.report_waste(WASTEFUL);
        assert_eq!(node.engine.reserve_bytes() > 0, policy != "noeviction");
        assert_eq!(node.run("SET small 1"), "+OK");
        assert_eq!(node.run("SETRANGE large 100000 x"), ":100001");
        assert!(node.run("SET small 2").starts_with("-OOM"), "{policy}");
    }
}

#[test]
fn a_share_of_the_memory_limits_the_data_and_follows_the_container() {
    let mut node = Node::start(config("maxmemory 25%"), Disk::default());
    let resize = |node: &mut Node, available_bytes| {
        node.engine.report_waste(WasteReport {
            available_bytes,
            ..WasteReport::default()
        });
    };
    resize(&mut node, 4 * LIMIT);
    assert_eq!(
        node.run("CONFIG GET maxmemory"),
        "*2 $9 maxmemory $7 1048576"
    );
    assert_eq!(node.info("maxmemory_percent"), "25");
    fill(&mut node);
    resize(&mut node, 2 * LIMIT);
    assert!(node.run("SET k v").starts_with("-OOM"));
    assert_eq!(node.logged("maxmemory is 524288 bytes: 25%"), 1);
    assert_eq!(node.run("CONFIG SET maxmemory 75%"), "+OK");
    assert_eq!(node.run("SET k v"), "+OK");
    assert_eq!(node.info("maxmemory"), "1572864");
}
