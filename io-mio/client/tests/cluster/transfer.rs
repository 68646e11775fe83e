//! `import` and `backup`.

use crate::harness::{Cluster, KEYS, Run, address, mixed, redis_cli, size, start};
use reprise_tests::subject;
use reprise_tests::wait::{SOON, until};
use std::path::Path;
use std::{fs, thread};

/// The keys of all snapshots in a directory, in order.
fn restored_keys(directory: &Path) -> Vec<String> {
    let files = fs::read_dir(directory)
        .unwrap()
        .map(|it| it.unwrap().path());
    let snapshots = files.filter(|path| path.extension().is_some_and(|it| it == "rdb"));
    let keys = snapshots.flat_map(|path| {
        let server = subject().start_with(|home| {
            fs::copy(&path, home.join("dump.rdb")).unwrap();
        });
        server.ok("KEYS *").items()
    });
    let mut keys: Vec<String> = keys.map(|key| key.text()).collect();
    keys.sort();
    keys
}

/// Makes a backup, and calls `disturb` while the snapshot of node 0, which is the first, is being taken.
fn assert_backup_survives(cluster: &Cluster, disturb: impl FnOnce()) {
    let directory = tempfile::tempdir().unwrap();
    let line = cluster.expand(&format!("backup @0 {}", directory.path().display()));
    cluster.on(0, "CONFIG SET rdb-key-save-delay 500000");
    thread::scope(|scope| {
        let backup = scope.spawn(|| crate::harness::run(&line));
        let mut first = cluster.nodes[0].conn();
        until(SOON, "the first snapshot has begun", || {
            first.info("persistence", "rdb_bgsave_in_progress") == "1"
        });
        disturb();
        first.ok("CONFIG SET rdb-key-save-delay 0");
        backup.join().unwrap().succeeds();
    });
    let expected = Vec::from_iter(cluster.expected.keys().cloned());
    assert_eq!(restored_keys(directory.path()), expected);
}

#[test]
fn a_backup_has_each_key_once_although_slots_move() {
    let cluster = Cluster::small();
    assert_backup_survives(&cluster, || {
        let line =
            "reshard @0 --cluster-from #1 --cluster-to #0 --cluster-slots 1000 --cluster-yes";
        cluster.run(line).succeeds();
    });
}

#[test]
fn a_backup_has_each_key_once_although_keys_leave_an_open_slot() {
    let cluster = Cluster::small();
    let key = cluster.on(1, "RANDOMKEY").text();
    let (slot, port) = (cluster.slot(&key), cluster.nodes[0].port());
    cluster.on(0, &format!("CLUSTER SETSLOT {slot} IMPORTING #1"));
    cluster.on(1, &format!("CLUSTER SETSLOT {slot} MIGRATING #0"));
    assert_backup_survives(&cluster, || {
        cluster.on(1, &format!("MIGRATE 127.0.0.1 {port} {key} 0 10000"));
    });
}

#[test]
fn without_a_shard_commands_fail_and_the_earlier_backup_stays() {
    let mut cluster = Cluster::small();
    let directory = tempfile::tempdir().unwrap();
    let line = format!(
        "backup @0 {} --cluster-timeout 1",
        directory.path().display()
    );
    cluster.run(&line).succeeds();
    cluster.on(0, "FLUSHALL");
    cluster.nodes[2].kill();
    for line in [&line, "info @0", "call @0 PING"] {
        cluster.run(line).fails().says("does not answer");
    }
    assert_eq!(restored_keys(directory.path()).len(), KEYS);
}

#[test]
fn import_copies_or_moves_and_overwrites_only_on_demand() {
    let mut cluster = Cluster::small();
    let source = subject().set("requirepass", "old");
    let source = start(source.login("default", "old"));
    for n in 0..40 {
        source.ok(&format!("SET old:{n} {n}"));
        cluster.expected.insert(format!("old:{n}"), n.to_string());
    }
    let import = format!("import @0 --cluster-from {}", address(&source));
    cluster.run(&import).fails().says("NOAUTH");
    let line = format!("{import} --cluster-from-askpass --cluster-copy");
    let copied = cluster.answer(&line, "old\n").succeeds();
    copied.says("*** Importing 40 keys from DB 0");
    assert_eq!(size(&source), 40);
    cluster.assert_sound();

    source.ok("SET old:7 changed");
    let import = format!("{import} --cluster-from-user default --cluster-from-pass old");
    cluster.run(&import).fails().says("BUSYKEY");
    cluster.assert_keys();
    let line = format!("{import} --cluster-replace");
    cluster.run(&line).succeeds();
    cluster.expected.insert("old:7".into(), "changed".into());
    assert_eq!(size(&source), 0);
    cluster.assert_sound();

    cluster.run("import @0").fails().says("is required");
    let inside = cluster.run("import @0 --cluster-from @1").fails();
    inside.says("should not be a cluster node");
}

#[test]
fn a_backup_has_all_keys_and_the_files_of_redis_cli() {
    let cluster = Cluster::start(mixed()).create(0);
    cluster.on(0, "CLUSTER SETSLOT 7 MIGRATING #1");
    let directory = tempfile::tempdir().unwrap();
    let line = format!("backup @0 {}", directory.path().display());
    let missing = cluster.run(&format!("{line}/missing")).fails();
    missing.says("No such file or directory");

    let ours = cluster.run(&line).succeeds().says("some problems");
    assert_eq!(fs::read_dir(&directory).unwrap().count(), 4);
    assert_eq!(restored_keys(directory.path()).len(), KEYS);

    if let Some(real) = redis_cli() {
        let nodes = || fs::read_to_string(directory.path().join("nodes.json")).unwrap();
        let our_nodes = nodes();
        assert_eq!(ours.out, Run::of(real, &cluster.expand(&line), "").out);
        assert_eq!(our_nodes, nodes());
    }
}
