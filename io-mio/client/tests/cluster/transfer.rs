//! `import` and `backup`.

use crate::harness::{Cluster, KEYS, Run, address, id, mixed, redis_cli, size, start};
use reprise_tests::subject;
use std::fs;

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
    let restored = cluster.nodes.iter().map(|node| {
        let name = format!("redis-node-127.0.0.1-{}-{}.rdb", node.port(), id(node));
        size(&subject().start_with(|home| {
            fs::copy(directory.path().join(&name), home.join("dump.rdb")).unwrap();
        }))
    });
    assert_eq!(restored.sum::<usize>(), KEYS);

    if let Some(real) = redis_cli() {
        let nodes = || fs::read_to_string(directory.path().join("nodes.json")).unwrap();
        let our_nodes = nodes();
        assert_eq!(ours.out, Run::of(real, &cluster.expand(&line), "").out);
        assert_eq!(our_nodes, nodes());
    }
}
