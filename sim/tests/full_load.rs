//! Worlds at full load: a server that is used as a cache must keep up with expiry, eviction and freeing of memory.

use reprise_sim::fleet;
use reprise_sim::plan::Kind;

#[test]
fn expiry_and_eviction_keep_up_at_full_load() {
    let report = fleet::run(Kind::FullLoad, 1..31, |_| {});
    println!("{}", report.figures());
    assert!(
        report.failures.is_empty(),
        "\n{}",
        report.describe_failures()
    );
    assert!(report.answered > 20 * 2000, "{}", report.figures());
    for mark in ["load.expired", "load.evicted", "load.compressed"] {
        assert!(report.marks.of(mark) > 2, "{mark} was hardly reached");
    }
    assert!(report.marks.of("load.evicted_adaptively") > 0);
    assert!(report.marks.of("load.evicted_for_waste") > 0);
}
