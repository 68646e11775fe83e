//! FAILOVER to a replica that has less than it acknowledged, or than its primary has.

use super::scenarios::primary_and_replicas;
use super::world::{World, settings};
use crate::{FailoverRequest, SyncReply, SyncRequest};
use alloc::string::ToString;
use reprise_base::{Address, ConnId};

/// Node 0 begins to hand over to node 1. With `force`, its time is over at once.
fn begin_handover(world: &mut World, force: bool) {
    let request = FailoverRequest {
        target: Some(("127.0.0.1".into(), 7001)),
        timeout_ms: force.then_some(0),
        force,
    };
    let node = &mut world.nodes[0];
    node.repl.begin_failover(world.now, request).unwrap();
    node.repl.advance_failover(world.now, &mut node.journal);
    assert_eq!(node.repl.failover_state(), "failover-in-progress");
}

#[test]
fn a_target_that_has_lost_what_it_acknowledged_does_not_take_over() {
    for follows_sibling in [false, true] {
        let mut world = primary_and_replicas(2, settings());
        let old_file = world.file(1);
        world.nodes[2].paused = true;
        world.write(0, 1, "acknowledged");
        world.run(2, usize::MAX);
        let data = world.nodes[0].data;
        begin_handover(&mut world, false);
        world.restart(1, Some(old_file), settings());
        if follows_sibling {
            world.follow(1, 2);
        }
        world.drain(0);
        world.run(3, usize::MAX);
        assert_eq!(world.logged(0, "target rejected psync request"), 1);
        assert!(!world.nodes[0].repl.following() && world.nodes[1].repl.following());
        assert_eq!(world.nodes[0].data, data);
    }
}

#[test]
fn a_primary_keeps_its_role_until_the_target_has_everything() {
    let mut world = primary_and_replicas(1, settings());
    world.write(0, 1, "not sent yet");
    let (node, request) = (&mut world.nodes[0], FailoverRequest::default());
    node.repl.begin_failover(world.now, request).unwrap();
    node.repl.advance_failover(world.now, &mut node.journal);
    assert_eq!(node.repl.failover_state(), "waiting-for-sync");
    world.run(2, usize::MAX);
    let node = &mut world.nodes[0];
    node.repl.advance_failover(world.now, &mut node.journal);
    world.drain(0);
    world.run(3, usize::MAX);
    assert!(world.nodes[0].repl.following() && !world.nodes[1].repl.following());
}

#[test]
fn force_hands_over_to_a_target_that_is_behind() {
    let mut world = primary_and_replicas(1, settings());
    world.write(0, 1, "never arrives");
    begin_handover(&mut world, true);
    assert!(world.cut_link(1, 0));
    world.drain(0);
    world.run(3, usize::MAX);
    assert!(world.nodes[0].repl.following() && !world.nodes[1].repl.following());
    assert_eq!(world.nodes[1].repl.stats().sync_full, 1);
}

/// Redis does not say whether its failover is forced.
#[test]
fn a_target_that_is_behind_takes_over_only_if_the_failover_may_be_forced() {
    for (has_restarted, words, lacks, takes_over) in [
        (false, 4, 1, true),
        (false, 5, 1, false),
        (true, 4, 1, false),
        (true, 5, 0, true),
    ] {
        let mut world = primary_and_replicas(1, settings());
        if has_restarted {
            world.restart(1, Some(world.file(1)), settings());
        }
        let node = &mut world.nodes[1];
        let id = node.repl.ids.current().to_string();
        let offset = (node.journal.end() + 1 + lacks).to_string();
        let args = ["PSYNC", &id, &offset, "FAILOVER", "SYNCED"].map(str::as_bytes);
        let request = SyncRequest {
            conn: ConnId::accepted(9, 9),
            client: 9,
            peer: &Address::Unix("socket".into()),
            args: &args[..words],
            output_pending: false,
            client_info: "",
        };
        let reply = node.repl.sync(world.now, &mut node.journal, &request);
        assert_eq!(matches!(reply, SyncReply::Error(_)), !takes_over);
        assert_eq!(node.repl.following(), !takes_over);
    }
}
