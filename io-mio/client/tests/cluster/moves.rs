//! `reshard` and `rebalance`.

use crate::harness::{Cluster, Run, id, mixed, redis_cli, size, slots, start_node};
use reprise_tests::{peers, subject};
use std::thread;

const FIRST_TO_SECOND: &str = "reshard @0 --cluster-from #0 --cluster-to #1 --cluster-yes";

fn whole_migrations(cluster: &Cluster, node: usize) -> usize {
    cluster.on(node, "CLUSTER GETSLOTMIGRATIONS").items().len()
}

#[test]
fn reprise_moves_whole_slots_unless_told_otherwise() {
    let cluster = Cluster::small();
    let before = size(&cluster.nodes[1]);
    let done = cluster.run(&format!("{FIRST_TO_SECOND} --cluster-slots 1500"));
    let out = done.succeeds().out;
    assert_eq!(slots(&cluster.nodes[1]), "0-1499 5461-10922");
    assert_eq!(whole_migrations(&cluster, 0), 2);
    let lines: Vec<&str> = out.lines().filter(|l| l.starts_with("Moving")).collect();
    let dots = lines.iter().map(|line| line.rsplit(' ').next().unwrap());
    assert_eq!(lines.len(), 1500);
    assert_eq!(
        dots.collect::<String>().len(),
        size(&cluster.nodes[1]) - before
    );
    cluster.assert_sound();

    let line = format!("{FIRST_TO_SECOND} --cluster-slots 60 --cluster-by-keys");
    cluster.run(&line).succeeds();
    assert_eq!(slots(&cluster.nodes[0]), "1560-5460");
    assert_eq!(whole_migrations(&cluster, 0), 2);
    cluster.assert_sound();
}

/// Without PONGs, the second node hears only with the first one's next PING that this has let the slot go.
#[test]
fn a_slot_that_has_just_arrived_moves_on_by_keys() {
    let launch = || subject().set("enable-debug-command", "yes");
    let cluster = Cluster::start([(); 3].map(|()| launch())).create(0);
    cluster.on(1, "DEBUG DROP-CLUSTER-PACKET-FILTER 1");
    cluster
        .run(&format!("{FIRST_TO_SECOND} --cluster-slots 1"))
        .succeeds();
    let onwards = "reshard @1 --cluster-from #1 --cluster-to #2 --cluster-slots 1 --cluster-yes";
    cluster
        .run(&format!("{onwards} --cluster-by-keys"))
        .succeeds();
    cluster.on(1, "DEBUG DROP-CLUSTER-PACKET-FILTER -1");
    assert_eq!(slots(&cluster.nodes[2]), "0 10923-16383");
}

#[test]
fn no_write_is_lost_while_slots_move() {
    let mut cluster = Cluster::small();
    let (tag, slot) = cluster.free_tags(20).remove(0);
    let nodes = std::mem::take(&mut cluster.nodes);
    let lender = reprise_tests::cluster::Cluster { nodes };
    let mut client = lender.client();
    cluster.nodes = lender.nodes;
    let writes = thread::scope(|scope| {
        let mover = scope.spawn(|| {
            for way in ["", "--cluster-by-keys"] {
                for (from, to) in [(0, 1), (1, 0)] {
                    let nodes = format!("--cluster-from #{from} --cluster-to #{to} {way}");
                    let line = format!("reshard @0 {nodes} --cluster-slots {}", slot + 1);
                    cluster.answer(&line, "yes\n").succeeds();
                }
            }
        });
        let mut writes = 0;
        while !mover.is_finished() {
            writes += 1;
            assert_eq!(client.cmd(&["INCR", &tag]).int(), Some(writes));
        }
        writes
    });
    cluster.expected.insert(tag, writes.to_string());
    cluster.assert_sound();
}

#[test]
fn reshard_asks_for_what_is_missing() {
    let cluster = Cluster::small();
    for input in ["", "5\n", "5\n#1\n", "5\n#1\nall\n", "5\n#1\nall\nno\n"] {
        cluster.answer("reshard @0", input).fails();
    }
    let nobody = cluster.answer("reshard @0", "5\n#1\n#1\ndone\n").fails();
    nobody.says("not possible").says("No source nodes given");
    let unknown = cluster.answer("reshard @0", "5\nabc\n").fails();
    unknown.says("(abc) is not known");
    assert_eq!(slots(&cluster.nodes[1]), "5461-10922");

    let answers = "many\n0\n10\n\n#1\n#0\n#2\ndone\nyes\n";
    cluster.answer("reshard @0", answers).succeeds();
    assert_eq!(slots(&cluster.nodes[1]), "0-4 5461-10927");
    cluster.assert_sound();
}

#[test]
fn plans_are_those_of_redis_cli() {
    let Some(_) = redis_cli() else { return };
    let cluster = Cluster::small();
    for line in [
        "reshard @0 --cluster-from all --cluster-to #2 --cluster-slots 101",
        "rebalance @0",
        "rebalance @0 --cluster-weight #0=2.5 #2=0.3 --cluster-simulate --verbose",
        "rebalance @0 --cluster-weight #1=0 --cluster-simulate",
        "rebalance @0 --cluster-weight #0=1.1 --cluster-threshold 20",
        "rebalance @0 --cluster-weight xyz=1",
    ] {
        let real = Run::of(redis_cli().unwrap(), &cluster.expand(line), "");
        assert_eq!(cluster.run(line), real, "{line}");
    }
    assert_eq!(slots(&cluster.nodes[1]), "5461-10922");
}

#[test]
fn rebalance_fills_a_new_primary_and_empties_an_old_one() {
    let mut cluster = Cluster::small();
    cluster.nodes.push(start_node(subject()));
    cluster.run("add-node @3 @0").succeeds();
    let idle = cluster.run("rebalance @0").succeeds();
    idle.says("No rebalancing needed");
    let line = "rebalance @0 --cluster-use-empty-primaries";
    cluster.run(line).succeeds();
    assert_eq!(cluster.run("info @0").out.matches("4096 slots").count(), 4);
    cluster.assert_sound();

    for weights in ["#0=0 #1=0 #2=0 #3=0", "#0=-1", "#0=x", "=2"] {
        let line = format!("rebalance @0 --cluster-weight {weights}");
        cluster.run(&line).fails();
    }
    let prefix = &id(&cluster.nodes[2])[..12];
    let line = format!("rebalance --cluster-weight {prefix}=0 @0");
    cluster.run(&line).succeeds();
    cluster.run("del-node @0 #2").succeeds();
    cluster.nodes.remove(2);
    cluster.assert_sound();
}

#[test]
fn slots_move_between_reprise_redis_and_valkey() {
    let mut cluster = Cluster::start(mixed()).create(0);
    let (tag, slot) = cluster.free_tags(20).remove(0);
    for n in 0..25 {
        cluster.put(0, &format!("{tag}{n}"), "moves");
    }
    let count = slot + 1;
    // Valkey comes last: an older Redis cannot read its dumps.
    for (from, to) in [(0, 1), (1, 0), (0, 2), (2, 0)] {
        let nodes = format!("--cluster-from #{from} --cluster-to #{to}");
        let line = format!("reshard @0 {nodes} --cluster-slots {count} --cluster-yes");
        cluster.run(&line).succeeds();
        let moved = cluster.on(to, &format!("CLUSTER COUNTKEYSINSLOT {slot}"));
        assert_eq!(moved.int(), Some(25));
        cluster.assert_sound();
    }
}

#[test]
fn keys_of_all_databases_move() {
    let other = peers::valkey().unwrap_or_else(subject);
    let launches = [other, subject(), subject()].map(|l| l.set("cluster-databases", "4"));
    let cluster = Cluster::start(launches).create(0);
    let (tag, slot) = cluster.free_tags(20).remove(0);
    let in_db = |node: usize, line: &str| {
        let mut conn = cluster.nodes[node].conn();
        conn.ok("SELECT 3");
        conn.ok(line)
    };
    in_db(0, &format!("SET {tag} third"));
    for (from, to) in [(0, 1), (1, 2)] {
        let nodes = format!("--cluster-from #{from} --cluster-to #{to} --cluster-by-keys");
        let line = format!("reshard @0 {nodes} --cluster-slots {}", slot + 1);
        cluster.answer(&line, "yes\n").succeeds();
        assert_eq!(in_db(to, &format!("GET {tag}")).text(), "third");
    }
    cluster.assert_sound();
}

#[test]
fn keys_that_the_target_has_are_neither_dropped_nor_overwritten() {
    let mut cluster = Cluster::small();
    let (tag, slot) = cluster.free_tags(20).remove(0);
    let (only, both) = (format!("{tag}only"), format!("{tag}both"));
    cluster.put_stray(1, 0, &only, "stray");
    cluster.put_stray(1, 0, &both, "old");
    cluster.put(0, &both, "new");
    let line = format!("{FIRST_TO_SECOND} --cluster-slots {}", slot + 1);
    cluster.run(&line).fails().says(&format!("    - {both}\n"));
    assert_eq!(cluster.asking(1, &format!("GET {both}")).text(), "old");
    assert_eq!(cluster.on(0, &format!("GET {both}")).text(), "new");
    cluster.run("fix @0 --cluster-replace").succeeds();
    cluster.assert_sound();
}

#[test]
fn a_migration_that_fails_is_an_error_and_leaves_the_slots() {
    let cluster = Cluster::small();
    cluster.on(1, "CONFIG SET maxmemory 1");
    let failed = cluster.run(&format!("{FIRST_TO_SECOND} --cluster-slots 1000"));
    failed.fails().says("Could not move slots [0-999]");
    cluster.on(1, "CONFIG SET maxmemory 0");
    assert_eq!(slots(&cluster.nodes[0]), "0-5460");
    cluster.assert_sound();
}

#[test]
fn a_source_that_keeps_no_reports_is_no_obstacle() {
    let cluster = Cluster::small();
    cluster.on(0, "CONFIG SET cluster-slot-migration-log-max-len 0");
    let line = format!("{FIRST_TO_SECOND} --cluster-slots 1000");
    cluster.run(&line).succeeds();
    assert_eq!(slots(&cluster.nodes[0]), "1000-5460");
}
