//! A start loads the later of the snapshot and the append-only file, or refuses if it cannot tell which that is.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use reprise_test_disk::{Disk, Loss};

use crate::engine::tests::node::{Node, config, later};
use crate::face::DiskRequest;
use crate::features::persistence::tests::first_base::work;

const LOGGED: &str = "save 3600 1\nappendonly yes";
const SNAPSHOTS: &str = "save 3600 1\nappendonly no";
const CACHE: &str = "";
const ALL: [&str; 3] = [LOGGED, SNAPSHOTS, CACHE];

const DUMP: &str = "dump.rdb";
const INCREMENT: &str = "appendonlydir/appendonly.aof.1.incr.aof";

/// A server with these settings that has executed these commands, with time for its files after each.
fn server(settings: &str, commands: &[&str]) -> Node {
    let mut node = Node::start(config(settings), Disk::default());
    for command in commands {
        assert!(!node.run(command).starts_with('-'), "{command}");
        node.advance(1100);
    }
    node
}

/// The disk after the process was killed.
fn killed(mut node: Node) -> Disk {
    node.disk.crash(Loss::Nothing);
    node.disk
}

fn start(settings: &str, disk: &Disk) -> Node {
    Node::start(config(settings), disk.clone())
}

/// The value of `k` after a start.
#[track_caller]
fn loaded(settings: &str, disk: &Disk) -> String {
    let mut node = start(settings, disk);
    assert_eq!(node.exited, None, "{settings}: {:?}", node.log);
    node.run("GET k")
}

fn remove(disk: &mut Disk, part: &str) {
    let paths = disk.paths().into_iter().filter(|path| path.contains(part));
    for path in Vec::from_iter(paths.map(String::from)) {
        disk.perform(&DiskRequest::Remove { path }).unwrap();
    }
}

fn files(disk: &Disk) -> Vec<(&str, Option<&[u8]>)> {
    let with_content = |path| (path, disk.content(path));
    disk.paths().into_iter().map(with_content).collect()
}

#[track_caller]
fn assert_refused(settings: &str, disk: &Disk) {
    let node = start(settings, disk);
    assert_eq!(node.exited, Some(1), "{settings}: {:?}", node.log);
    assert_eq!(node.logged("cannot be told which is the later"), 1);
    assert_eq!(node.logged("/appendonlydir.old"), 1, "{:?}", node.log);
    assert_eq!(node.logged("/dump.rdb.old"), 1);
    assert_eq!(files(&node.disk), files(disk));
}

#[test]
fn the_later_file_is_loaded_whatever_is_configured() {
    let (off, on) = ("CONFIG SET appendonly no", "CONFIG SET appendonly yes");
    for (settings, commands) in [
        (LOGGED, &["SET k 2"][..]),
        (LOGGED, &["SET k 1", "SAVE", "SET k 2"]),
        (LOGGED, &["SET k 1", off, "SET k 2", "SAVE"]),
        (LOGGED, &[off, "SET k 1", "SAVE", on, "SET k 2"]),
        (SNAPSHOTS, &["SET k 1", "SAVE", on, "SET k 2"]),
        (SNAPSHOTS, &["SET k 1", "SAVE", "SET k 2", "BGREWRITEAOF"]),
        (SNAPSHOTS, &["SET k 1", "BGREWRITEAOF", "SET k 2", "SAVE"]),
    ] {
        let disk = killed(server(settings, commands));
        for first in ALL {
            assert_eq!(loaded(first, &disk), "$1 2", "{commands:?} {first}");
            // What that server writes is later still.
            let mut node = start(first, &disk);
            node.run("SET k 3");
            if first != LOGGED {
                assert_eq!(node.run("SAVE"), "+OK");
            }
            let disk = killed(node);
            for second in ALL {
                assert_eq!(
                    loaded(second, &disk),
                    "$1 3",
                    "{commands:?} {first} {second}"
                );
            }
        }
    }
}

#[test]
fn a_power_failure_at_any_moment_of_a_switch_leaves_files_that_are_loaded() {
    let orders = [
        "CONFIG SET appendonly no",
        "BGSAVE SCHEDULE",
        "BGREWRITEAOF",
        "BGSAVE SCHEDULE",
        "CONFIG SET appendonly yes",
        "BGSAVE SCHEDULE",
    ];
    // With few answers between the orders, each begins while the last is at work.
    for answers in [2, 7, 19, 45] {
        let mut node = server(LOGGED, &["SET k 0", "SAVE"]);
        node.hold = true;
        let mut durable = 0;
        for (n, order) in (1..).zip(orders) {
            node.join(n);
            node.feed(n, format!("SET k {n}\r\n{order}\r\n").as_bytes(), 0);
            for _ in 0..answers {
                work(&mut node, 1);
                let value = |loss| {
                    let mut disk = node.disk.clone();
                    disk.crash(loss);
                    let value = loaded(LOGGED, &disk);
                    assert_eq!(loaded(SNAPSHOTS, &disk), value);
                    value[3..].parse::<u32>().unwrap()
                };
                assert!(value(Loss::Chance(node.disk.operations)) >= durable);
                let now = value(Loss::All);
                assert!(now >= durable, "{answers} {order}: {now} after {durable}");
                durable = now;
            }
        }
        node.hold = false;
        node.advance(5000);
        assert_eq!(node.restart(Loss::All, 0).run("GET k"), "$1 6");
    }
}

#[test]
fn what_save_has_written_survives_although_the_log_is_never_synced() {
    let node = server("appendonly yes\nappendfsync no", &["SET k 1", "SAVE"]);
    assert_eq!(node.restart(Loss::All, 0).run("GET k"), "$1 1");
}

#[test]
fn a_snapshot_that_was_copied_in_is_neither_ignored_nor_overwritten() {
    let mut node = server(LOGGED, &["SET k 1", "SAVE"]);
    let own_backup = node.disk.content(DUMP).unwrap().to_vec();
    node.run("SET k 2");
    node.run("SAVE");
    let foreign = server(CACHE, &["SET k 1", "SAVE"]);
    let never_saved = killed(server(LOGGED, &["SET k 2"]));
    for mut disk in [killed(node), never_saved] {
        for backup in [&own_backup, foreign.disk.content(DUMP).unwrap()] {
            disk.put(DUMP, backup);
            ALL.iter()
                .for_each(|settings| assert_refused(settings, &disk));
            for (moved, value) in [("appendonlydir", "$1 1"), (DUMP, "$1 2")] {
                let mut disk = disk.clone();
                remove(&mut disk, moved);
                assert_eq!(ALL.map(|settings| loaded(settings, &disk)), [value; 3]);
            }
        }
    }
}

#[test]
fn files_with_the_same_data_are_loaded() {
    let library =
        r##"FUNCTION LOAD "#!lua name=l\nredis.register_function('f', function() return 7 end)""##;
    // The key has expired when the files are compared, but both have it.
    let commands = [library, "SET k 1", "SET short 1 PX 50000"];
    let mut disk = killed(server(LOGGED, &commands));
    let other = server(CACHE, &[&commands[..], &["SAVE"]].concat());
    disk.put(DUMP, other.disk.content(DUMP).unwrap());
    for settings in ALL {
        let now = later(other.now, 100_000);
        let mut node = Node::start_at(config(settings), disk.clone(), now);
        assert_eq!(node.logged("have the same data"), 1, "{:?}", node.log);
        let replies = ["GET k", "GET short", "FCALL f 0"].map(|line| node.run(line));
        assert_eq!(replies, ["$1 1", "$-1", ":7"]);
    }
}

#[test]
fn without_markers_the_times_can_only_confirm_the_configuration() {
    let mut node = server(LOGGED, &["SET k 1", "SAVE", "SET k 2"]);
    let now_us = node.now.unix_us;
    remove(&mut node.disk, ".snapshot");
    let mut disk = killed(node);
    let saved_us = now_us - 2_000_000;
    disk.modified = [(DUMP.into(), saved_us), (INCREMENT.into(), now_us)].into();
    assert_eq!(loaded(LOGGED, &disk), "$1 2");
    assert_refused(SNAPSHOTS, &disk);
    // A copy has made the snapshot the newest file, but its content says when it was taken.
    disk.modified.insert(DUMP.into(), now_us + 1);
    assert_eq!(loaded(LOGGED, &disk), "$1 2");

    disk.modified
        .insert(INCREMENT.into(), saved_us - 60_000_000);
    assert_eq!(loaded(SNAPSHOTS, &disk), "$1 1");
    assert_refused(LOGGED, &disk);
}

#[test]
fn the_single_file_of_redis_6_is_neither_ignored_nor_preferred() {
    let mut disk = Disk::default();
    disk.put(
        "appendonly.aof",
        b"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$1\r\n1\r\n",
    );
    assert_eq!(ALL.map(|settings| loaded(settings, &disk)), ["$1 1"; 3]);
    let mut node = start(SNAPSHOTS, &disk);
    node.run("SET k 2");
    node.run("SAVE");
    let now_us = node.now.unix_us;
    let mut disk = killed(node);
    disk.modified.insert(DUMP.into(), now_us);
    assert_eq!(loaded(SNAPSHOTS, &disk), "$1 2");
    assert_eq!(start(LOGGED, &disk).exited, Some(1));
}

#[test]
fn another_servers_append_only_file_is_left_alone() {
    let disk = killed(server(LOGGED, &["SET k 1"]));
    let mut neighbour = start("dbfilename other.rdb", &disk);
    assert_eq!(neighbour.run("GET k"), "$-1");
    neighbour.run("SET k 2");
    assert_eq!(neighbour.run("SAVE"), "+OK");
    assert_eq!(loaded(LOGGED, &killed(neighbour)), "$1 1");

    let mut in_use = disk;
    in_use.locked = ["appendonlydir/appendonly.aof.lock", "dump.rdb.lock"]
        .map(String::from)
        .into();
    let mut cache = start(CACHE, &in_use);
    assert_eq!(cache.run("GET k"), "$-1");
    assert_eq!(cache.run("SAVE"), "-ERR");
    assert_eq!(files(&cache.disk), files(&in_use));
}

#[test]
fn a_backup_under_another_name_leaves_the_usual_snapshot_known() {
    let settings = format!("{LOGGED}\nenable-protected-configs yes");
    let mut node = server(&settings, &["SET k 1", "SAVE"]);
    for n in 0..5 {
        node.run(&format!("CONFIG SET dbfilename backup-{n}.rdb"));
        assert_eq!(node.run("SAVE"), "+OK");
    }
    node.run("SET k 2");
    let disk = killed(node);
    assert_eq!(ALL.map(|settings| loaded(settings, &disk)), ["$1 2"; 3]);
    let markers = disk
        .paths()
        .into_iter()
        .filter(|it| it.ends_with(".snapshot"));
    assert_eq!(markers.count(), 2);
}

#[test]
fn a_log_that_is_shorter_than_at_the_snapshot_is_not_believed() {
    let mut node = server(LOGGED, &["SET k 1"]);
    let copy = node.disk.content(INCREMENT).unwrap().to_vec();
    node.run("SET k 2");
    node.run("SAVE");
    let mut disk = killed(node);
    for bytes in [&copy[..], b""] {
        disk.put(INCREMENT, bytes);
        for settings in ALL {
            assert_refused(settings, &disk);
        }
    }
}

#[test]
fn a_log_that_another_program_has_continued_is_not_dropped() {
    let off = ["SET k 1", "CONFIG SET appendonly no", "SET k 2", "SAVE"];
    let mut restarted = start(SNAPSHOTS, &killed(server(LOGGED, &["SET k 1"])));
    restarted.run("SET k 2");
    restarted.run("SAVE");
    for mut disk in [server(LOGGED, &off), restarted].map(killed) {
        let write = b"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$1\r\n3\r\n";
        let continued = [disk.content(INCREMENT).unwrap(), write].concat();
        disk.put(INCREMENT, &continued);
        for settings in ALL {
            assert_refused(settings, &disk);
        }
    }
}

#[track_caller]
fn assert_manifest_is_missed(settings: &str, disk: &Disk) {
    let node = start(settings, disk);
    assert_eq!((node.exited, node.logged("is missing")), (Some(1), 1));
    assert_eq!(files(&node.disk), files(disk));
}

#[test]
fn parts_whose_manifest_is_lost_stop_the_start() {
    let on = "CONFIG SET appendonly yes";
    let mut from_snapshot = start(LOGGED, &killed(server(SNAPSHOTS, &["SET k 1", "SAVE"])));
    from_snapshot.run("SET k 2");
    for node in [
        server(LOGGED, &["SET k 1"]),
        server(LOGGED, &["SET k 1", "SAVE", "SET k 2"]),
        server(LOGGED, &["SET k 1", "BGREWRITEAOF"]),
        server(SNAPSHOTS, &["SET k 1", "SAVE", on, "SET k 2"]),
        server(SNAPSHOTS, &["SET k 1", on]),
        server(SNAPSHOTS, &["SET k 1", "BGREWRITEAOF"]),
        from_snapshot,
    ] {
        let mut disk = killed(node);
        remove(&mut disk, ".manifest");
        for settings in ALL {
            assert_manifest_is_missed(settings, &disk);
        }
    }
}

#[test]
fn parts_of_redis_whose_manifest_is_lost_are_not_overwritten() {
    for commands in [&["SET k 1"][..], &["SET k 1", "BGREWRITEAOF"]] {
        let mut disk = killed(server(LOGGED, commands));
        remove(&mut disk, ".manifest");
        remove(&mut disk, ".snapshot");
        assert_manifest_is_missed(LOGGED, &disk);
    }
}

#[test]
fn a_torn_end_is_cut_off_behind_the_checksum_that_a_marker_counts() {
    let mut disk = killed(server(LOGGED, &["SET k 1", "SAVE"]));
    let whole = disk.content(INCREMENT).unwrap().to_vec();
    disk.put(INCREMENT, &[&whole, &b"*3\r\n$3\r\nSE"[..]].concat());
    let disk = killed(start(LOGGED, &disk));
    assert_eq!(disk.content(INCREMENT), Some(&whole[..]));
    assert_eq!(start(LOGGED, &disk).logged("loading both"), 0);
}
