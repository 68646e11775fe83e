//! What a server without data waits for.

use super::*;

#[test]
fn an_empty_server_says_if_the_leader_has_no_seat_for_it() {
    let mut bench = Bench::idle();
    bench.member().give_up_data();
    let says = |bench: &Bench, text| bench.replication.group.obstacle().unwrap().contains(text);
    bench.turn();
    assert!(says(&bench, "waits for the leader"));
    bench.promote(B, 2, Role::Leader);
    bench.turn();
    assert!(says(&bench, "GROUP ADD"));
}
