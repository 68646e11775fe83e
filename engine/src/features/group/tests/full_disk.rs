//! A member whose append-only file takes no writes.

use alloc::format;
use reprise_test_disk::Loss;

use super::alone::leader;

#[test]
fn a_member_with_a_full_disk_stays_up_and_acknowledges_nothing_that_no_disk_has() {
    let mut node = leader();
    node.join(1);
    node.disk.capacity = Some(0);
    assert_eq!(node.send(1, &format!("SET k {}", "v".repeat(9000))), "");
    assert_eq!(node.exited, None);
    assert!(node.run("SET k v").starts_with("-MISCONF"));
    node.advance(3500);
    assert!(node.heard(1).starts_with("-IOERR No majority"));
    node.disk.capacity = None;
    node.advance(3000);
    assert_eq!(node.run("SET k v"), "+OK");
    let mut node = node.restart(Loss::All, 0);
    assert_eq!(node.run("READONLY"), "+OK");
    assert_eq!(node.run("GET k"), "$1 v");
}

#[test]
fn a_member_that_needs_a_rewrite_is_back_soon_after_a_long_lack_of_room() {
    let mut node = leader();
    node.disk.capacity = Some(0);
    let journal = &node.engine.state.keyspace.journal;
    node.engine.state.persistence.rebase(journal.end());
    node.advance(140_000);
    assert!(node.logged("rewrite terminated with error") > 3);
    node.disk.capacity = None;
    node.advance(4000);
    assert_eq!(node.run("SET k v"), "+OK");
}
