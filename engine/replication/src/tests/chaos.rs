//! Random writes, broken links, promotions, REPLICAOF, restarts and pauses; afterwards all servers must reach the
//! same state. The world checks R1 and R2 after every step: a (replication ID, offset) always names the same bytes
//! and the same data.

use super::world::{SECOND, World, settings};
use crate::Settings;
use alloc::collections::BTreeSet;
use alloc::format;

const NODES: u64 = 5;

fn run_random_steps(seed: u64, steps: usize) -> World {
    let mut world = World::seeded(NODES as usize, settings(), seed);
    let settings = Settings {
        diskless_sync: world.random(2) == 0,
        backlog_bytes: [100, 1000, 1 << 16][world.random(3) as usize],
        backlog_ttl_s: [3, 3600][world.random(2) as usize],
        timeout_s: [5, 60][world.random(2) as usize],
        diskless_sync_delay_s: world.random(3),
        ping_period_s: 1 + world.random(5),
        ..settings()
    };
    for n in 0..world.nodes.len() {
        let (rdb_channel, dual_channel) = (world.random(2) == 0, world.random(2) == 0);
        let node = &mut world.nodes[n];
        let port = node.repl.settings.listening_port;
        node.repl.configure(Settings {
            listening_port: port,
            rdb_channel,
            dual_channel,
            ..settings.clone()
        });
    }
    for n in 1..NODES as usize {
        world.follow(n, 0);
    }
    let piece = [1, 10, 1000, usize::MAX][world.random(4) as usize];
    for step in 0..steps {
        let n = world.random(NODES) as usize;
        match world.random(100) {
            0..40 => {
                for _ in 0..world.random(20) {
                    let pipe = world.random(world.pipes() as u64) as usize;
                    world.deliver(pipe, piece);
                }
                world.produce();
            }
            40..60 => {
                let db = world.random(3) as u32;
                let value = format!("{step}");
                world.write(n, db, &value);
            }
            60..66 => {
                world.transaction(n, &[(0, "t"), (1, "u")]);
            }
            66..70 => world.advance(SECOND),
            70..74 => {
                let us = world.random(SECOND);
                world.advance(us);
            }
            74..80 => {
                let keep = world.random(200) as usize;
                world.cut_link(n, keep);
            }
            80..84 => world.cut_any(),
            84..86 => world.promote(n),
            86..91 => {
                let primary = world.random(NODES) as usize;
                if primary != n {
                    world.follow(n, primary);
                }
            }
            91..93 => world.settle(piece),
            93..95 => {
                world.nodes[n].hold_loads ^= true;
                world.load(n);
                world.drain(n);
            }
            95..97 => {
                world.nodes[n].paused ^= true;
                world.execute(n);
                world.drain(n);
            }
            97 => {
                let file = world.file(n);
                let file = (world.random(3) > 0).then_some(file);
                world.restart(n, file, settings.clone());
            }
            98 => world.break_snapshot(n),
            _ => world.nodes[n].hold_snapshots ^= true,
        }
    }
    heal(&mut world);
    world
}

/// Makes one server the primary, and the others a random tree of replicas.
fn heal(world: &mut World) {
    for n in 0..NODES as usize {
        let node = &mut world.nodes[n];
        node.hold_loads = false;
        node.paused = false;
        node.hold_snapshots = false;
        world.load(n);
        world.execute(n);
        world.drain(n);
    }
    world.promote(0);
    for n in 1..NODES as usize {
        let primary = world.random(n as u64) as usize;
        world.follow(n, primary);
    }
    world.run(40, usize::MAX);
    world.write(0, 2, "the end");
    world.run(10, usize::MAX);
    world.assert_same(&[0, 1, 2, 3, 4]);
    for node in &world.nodes[1..NODES as usize] {
        assert!(node.repl.link_up());
    }
}

/// Log lines that must appear in some run, to show that the random steps reach these cases.
const MARKS: [&str; 14] = [
    "Partial resynchronization request from",
    "for lack of backlog",
    "Replication ID mismatch",
    "Requested offset for second ID was",
    "Master replication ID changed",
    "Replication backlog freed",
    "Finished with success",
    "Waiting for end of BGSAVE for SYNC",
    "BGSAVE child returned an error",
    "NOMASTERLINK",
    "Starting to deliver RDB and replication stream to replica",
    "RDB load in background",
    "Starting to stream replication buffer into the db",
    "I/O error trying to sync with MASTER: RDB channel lost",
];

#[test]
fn random_operations_converge() {
    let mut seen: BTreeSet<&str> = BTreeSet::new();
    for seed in 0..400 {
        let world = run_random_steps(seed, 300);
        for line in world.nodes.iter().flat_map(|node| &node.log) {
            seen.extend(MARKS.iter().filter(|mark| line.contains(**mark)));
        }
    }
    for mark in MARKS {
        assert!(seen.contains(mark), "no world ever logged: {mark}");
    }
}
