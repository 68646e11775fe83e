//! Full synchronisations over two connections, in both protocols.

use super::world::{SECOND, World, settings};
use crate::Settings;
use alloc::format;

/// Both protocols; on each side.
fn ways() -> [Settings; 2] {
    let (redis, valkey) = (settings(), settings());
    [
        Settings {
            rdb_channel: true,
            ..redis
        },
        Settings {
            dual_channel: true,
            ..valkey
        },
    ]
}

fn states(world: &World, n: usize) -> alloc::string::String {
    let info = world.info(n);
    let states = info.split("state=").skip(1);
    let states: alloc::vec::Vec<_> = states.map(|s| s.split(',').next().unwrap()).collect();
    states.join(" ")
}

#[test]
fn the_stream_flows_while_the_snapshot_is_sent() {
    for settings in ways() {
        let redis = settings.rdb_channel;
        let mut world = World::new(2, settings);
        world.write(0, 3, "before");
        world.nodes[0].hold_snapshots = true;
        world.follow(1, 0);
        world.settle(7);
        for n in 0..100 {
            world.write(0, 3, &format!("meanwhile {n}"));
            world.settle(usize::MAX);
        }
        // The replica has the writes already.
        let (buffered, _) = world.nodes[1].repl.stream_buffer();
        assert!(buffered > 3000, "{buffered}");
        let shown = if redis {
            "send_bulk_and_stream"
        } else {
            "wait_bgsave bg_transfer"
        };
        assert_eq!(states(&world, 0), shown);
        let slaves = if redis { 1 } else { 2 };
        let info = world.info(0);
        assert!(
            info.contains(&format!("connected_slaves:{slaves}\r\n")),
            "{info}"
        );
        let info = world.info(1);
        assert!(info.contains(&format!("replica_full_sync_buffer_size:{buffered}\r\n")));
        assert!(info.contains("master_link_status:down\r\n"));
        world.nodes[0].hold_snapshots = false;
        world.run(1, usize::MAX);
        world.assert_same(&[0, 1]);
        assert_eq!(states(&world, 0), "online");
        assert_eq!(world.nodes[0].repl.stats().sync_full, 1);
        assert_eq!(world.nodes[1].repl.stream_buffer(), (0, buffered));
        world.write(0, 3, "after");
        world.run(3, usize::MAX);
        world.assert_same(&[0, 1]);
        // Only the link is left.
        assert_eq!(world.pipes(), 2);
    }
}

/// Each connection is cut after each number of delivered pieces.
#[test]
fn a_cut_at_any_point_ends_with_equal_data() {
    for settings in ways() {
        for pieces in 0..60 {
            for which in 0..6 {
                let mut world = World::new(2, settings.clone());
                world.write(0, 1, "before");
                world.follow(1, 0);
                let mut left = pieces;
                while left > 0 {
                    for pipe in 0..world.pipes() {
                        world.deliver(pipe, 40);
                    }
                    world.write(0, 1, "meanwhile");
                    world.produce();
                    left -= 1;
                }
                world.cut(which);
                world.run(4, 40);
                world.write(0, 1, "after");
                world.run(2, 40);
                world.assert_same(&[0, 1]);
                assert!(world.nodes[1].repl.link_up());
                assert_eq!(world.pipes(), 2, "{pieces} {which}");
            }
        }
    }
}

/// With the old ID and the new primary's writes, the replica could later continue from the old primary.
#[test]
fn a_promotion_at_any_point_gives_the_replica_the_new_id() {
    for settings in ways() {
        for pieces in 0..60 {
            let mut world = World::new(3, settings.clone());
            world.write(0, 1, "before");
            world.follow(1, 0);
            world.run(3, usize::MAX);
            world.follow(2, 1);
            for _ in 0..pieces {
                for pipe in 0..world.pipes() {
                    world.deliver(pipe, 40);
                }
                world.produce();
            }
            world.promote(1);
            world.write(1, 1, "after");
            world.run(4, 40);
            world.assert_same(&[1, 2]);
        }
    }
}

#[test]
fn a_primary_that_refuses_the_second_connection_gets_none() {
    for settings in ways() {
        let mut world = World::new(2, settings);
        world.follow(1, 0);
        // Only the first of the two connections gets through.
        for _ in 0..20 {
            for pipe in 0..2 {
                world.deliver(pipe, usize::MAX);
            }
        }
        assert_eq!(world.pipes(), 4);
        world.cut(2);
        world.run(3, usize::MAX);
        world.assert_same(&[0, 1]);
        assert_eq!(world.logged(1, "streamed RDB from master with EOF"), 1);
        assert_eq!(world.logged(1, "in parallel"), 0);
    }
}

/// A link that breaks after the snapshot does not lose what it has sent.
#[test]
fn a_buffered_stream_outlives_its_link() {
    for settings in ways() {
        let backlog_bytes = 100;
        let mut world = World::new(
            2,
            Settings {
                backlog_bytes,
                ..settings
            },
        );
        world.nodes[1].hold_loads = true;
        world.follow(1, 0);
        world.settle(usize::MAX);
        for _ in 0..5000 {
            world.write(0, 0, "meanwhile");
        }
        world.settle(usize::MAX);
        while world.cut_link(1, 0) {}
        world.nodes[1].hold_loads = false;
        world.load(1);
        world.run(3, usize::MAX);
        world.assert_same(&[0, 1]);
        let stats = world.nodes[0].repl.stats();
        assert_eq!(stats.sync_full, 1);
        assert_eq!(
            world.logged(1, "Successfully streamed replication buffer"),
            1
        );
    }
}

/// Valkey's replicas ask for the stream after the snapshot has begun: it is kept until then, whatever the backlog.
#[test]
fn the_stream_is_kept_until_the_link_asks_for_it() {
    let [_, settings] = ways();
    let timeout_s = 5;
    let settings = Settings {
        backlog_bytes: 100,
        timeout_s,
        ..settings
    };
    let mut world = World::new(2, settings);
    world.follow(1, 0);
    while world.nodes[0].snapshots == 0 {
        for pipe in 0..world.pipes() {
            world.deliver(pipe, usize::MAX);
        }
        world.produce();
    }
    let start = world.nodes[0].journal.end();
    for _ in 0..50 {
        world.write(0, 0, "much more than the backlog");
    }
    assert!(world.nodes[0].journal.start() <= start);
    assert!(world.info(0).contains("replicas_waiting_psync:1\r\n"));
    world.settle(usize::MAX);
    assert!(world.info(0).contains("replicas_waiting_psync:0\r\n"));
    world.assert_same(&[0, 1]);
    assert_eq!(world.nodes[0].repl.stats().sync_full, 1);
}

#[test]
fn what_is_kept_for_a_lost_replica_is_released() {
    let [_, settings] = ways();
    let settings = Settings {
        backlog_bytes: 100,
        timeout_s: 5,
        ..settings
    };
    let mut world = World::new(3, settings);
    world.follow(2, 0);
    world.settle(usize::MAX);
    world.follow(1, 0);
    while world.nodes[0].snapshots < 2 {
        for pipe in 0..world.pipes() {
            world.deliver(pipe, usize::MAX);
        }
        world.produce();
    }
    let start = world.nodes[0].journal.end();
    while world.cut_link(1, 0) {}
    world.promote(1);
    for _ in 0..50 {
        world.write(0, 0, "much more than the backlog");
    }
    world.run(2, usize::MAX);
    assert!(world.nodes[0].journal.start() <= start);
    world.run(6, usize::MAX);
    assert!(world.nodes[0].journal.start() > start);
}

/// The link is silent for longer than `repl-timeout` while the snapshot is sent, and then while it is loaded.
#[test]
fn a_long_transfer_is_no_timeout() {
    for settings in ways() {
        let timeout_s = 5;
        let mut world = World::new(
            2,
            Settings {
                timeout_s,
                ..settings
            },
        );
        world.nodes[0].hold_snapshots = true;
        world.nodes[1].hold_loads = true;
        world.follow(1, 0);
        for _ in 0..5 {
            for _ in 0..4 {
                world.settle(usize::MAX);
                world.advance(SECOND);
            }
            world.nodes[0].hold_snapshots = false;
            world.produce();
            world.nodes[0].hold_snapshots = true;
        }
        world.run(10, usize::MAX);
        assert!(world.nodes[1].loading);
        world.load(1);
        world.run(2, usize::MAX);
        world.assert_same(&[0, 1]);
        assert_eq!(world.logged(0, "Disconnecting"), 0);
        assert_eq!(world.nodes[0].repl.stats().sync_full, 1);
    }
}
