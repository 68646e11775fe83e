//! BACKUP.

use alloc::format;
use alloc::string::String;
use reprise_test_disk::{Disk, Fault, Loss};

use crate::engine::tests::node::{Node, config};
use crate::features::replication::tests::replica::{asked, payloads, snapshot, synchronised};

const MANIFEST: &str = "backupdir/appendonly.aof.manifest";

fn state(node: &mut Node) -> String {
    node.run("BACKUP STATUS").split(' ').nth(4).unwrap().into()
}

fn has_files(node: &Node) -> bool {
    node.disk
        .paths()
        .iter()
        .any(|path| path.starts_with("backupdir/"))
}

/// A server that has the backup on this disk as its append-only file.
fn restored(disk: &Disk) -> Node {
    let mut copy = Disk::default();
    for path in disk.paths() {
        if let Some(name) = path.strip_prefix("backupdir/") {
            copy.put(
                &format!("appendonlydir/{name}"),
                disk.content(path).unwrap(),
            );
        }
    }
    let node = Node::start(config("appendonly yes\naof-load-truncated no"), copy);
    assert_eq!(node.exited, None, "{:?}", node.log);
    node
}

#[test]
fn a_backup_has_the_writes_up_to_its_seal() {
    for lines in ["appendonly no", "appendonly yes"] {
        let mut node = Node::start(config(lines), Disk::default());
        for line in [
            "SELECT 3",
            "DEBUG POPULATE 20",
            "INCR n",
            "CONFIG SET rdb-key-save-delay 1000",
        ] {
            node.run(line);
        }
        assert_eq!(node.run("BACKUP START"), "+OK");
        assert_eq!(
            (state(&mut node).as_str(), node.run("BACKUP LIST").as_str()),
            ("snapshotting", "*0")
        );
        assert!(node.run("BACKUP SEAL").starts_with("-ERR No backup ready"));
        node.run("INCR n");
        node.advance(1000);
        assert_eq!(node.info("backup_in_progress"), "1");
        for line in [
            "BGREWRITEAOF",
            "INCR n",
            "SETRANGE large 3000000 x",
            "SELECT 0",
            "SET k v",
        ] {
            node.run(line);
        }
        node.run(&format!("SET long {}", "x".repeat(5000)));
        let digest = node.run("DEBUG DIGEST");
        assert_eq!(node.run("BACKUP SEAL"), "+OK");
        node.run("SET later v");
        assert!(node.run("BACKUP LIST").ends_with(MANIFEST));
        assert!(
            node.run("BACKUP START")
                .starts_with("-ERR A sealed backup exists")
        );

        let mut node = node.restart(Loss::All, 0);
        assert_eq!(restored(&node.disk).run("DEBUG DIGEST"), digest);
        assert!(
            node.run("BACKUP START")
                .ends_with("is not empty, CLEANUP it first")
        );
        assert_eq!(node.run("BACKUP CLEANUP"), "+OK");
        assert!(!has_files(&node));
    }
}

#[test]
fn a_crash_leaves_a_whole_backup_or_no_manifest() {
    let mut sealed = 0;
    for (answers, seed) in (0..16).flat_map(|answers| (0..4).map(move |seed| (answers, seed))) {
        let mut node = Node::start(config(""), Disk::default());
        for line in ["SET a 1", "BACKUP START", "SET b 2"] {
            node.run(line);
        }
        node.hold = true;
        node.run("BACKUP SEAL");
        for _ in 0..answers {
            node.answer_one();
            node.turn();
            node.settle();
        }
        let is_sealed = node.heard(0) == "+OK";
        sealed += usize::from(is_sealed);
        node.disk.crash(if seed == 0 {
            Loss::All
        } else {
            Loss::Chance(seed)
        });
        if is_sealed || node.disk.content(MANIFEST).is_some() {
            assert_eq!(restored(&node.disk).run("MGET a b"), "*2 $1 1 $1 2");
        }
    }
    assert!(sealed > 0);
}

#[test]
fn any_fault_of_the_disk_ends_only_the_backup() {
    let mut failed = 0;
    for (at, fault) in (1..25).flat_map(|at| [(at, Fault::Full), (at, Fault::Io)]) {
        let mut node = Node::start(config(""), Disk::default());
        node.run("SET a 1");
        node.disk.faults.insert(node.disk.operations + at, fault);
        node.run("BACKUP START");
        assert_eq!(node.run("SET b 2"), "+OK");
        if node.run("BACKUP SEAL") != "+OK" {
            failed += 1;
            assert_eq!(state(&mut node), "failed");
            assert!(!has_files(&node), "{at}");
            assert_eq!(
                [node.run("BACKUP START"), node.run("BACKUP SEAL")],
                ["+OK"; 2]
            );
        }
        node.disk.crash(Loss::All);
        assert_eq!(restored(&node.disk).run("MGET a b"), "*2 $1 1 $1 2");
    }
    assert!(failed > 20);
}

#[test]
fn a_backup_waits_for_another_snapshot_and_can_be_aborted() {
    let mut node = Node::start(config("rdb-key-save-delay 100000"), Disk::default());
    for line in ["DEBUG POPULATE 5", "BGSAVE", "MULTI", "BACKUP START"] {
        node.run(line);
    }
    assert_eq!(node.run("EXEC"), "*1 +OK");
    assert_eq!(state(&mut node), "pending");
    while state(&mut node) == "pending" {
        node.advance(100);
    }
    assert_eq!(node.run("BACKUP CLEANUP"), "-ERR Backup is in progress");
    assert_eq!(node.run("BACKUP ABORT"), "+OK");
    assert!(
        node.run("BACKUP STATUS")
            .contains("failed $5 error $15 aborted by user")
    );
    assert!(!has_files(&node) && !node.engine.snapshot_under_way());
}

#[test]
fn a_sealed_backup_is_deleted_in_time_and_other_files_never() {
    let mut node = Node::start(config("backup-sealed-ttl 2"), Disk::default());
    assert_eq!(
        [node.run("BACKUP START"), node.run("BACKUP SEAL")],
        ["+OK"; 2]
    );
    node.disk.put("backupdir/notes", b"");
    node.advance(1900);
    assert_eq!(state(&mut node), "sealed");
    node.advance(1200);
    assert_eq!(
        (state(&mut node).as_str(), node.disk.content(MANIFEST)),
        ("idle", None)
    );
    assert!(
        node.run("BACKUP START")
            .ends_with("files that CLEANUP does not delete")
    );

    let mut node = Node::start(
        config("appendonly yes\nbackupdirname appendonlydir"),
        Disk::default(),
    );
    assert!(
        node.run("BACKUP CLEANUP")
            .starts_with("-ERR backupdirname must differ")
    );
}

#[test]
fn a_replica_backs_up_its_stream_but_not_across_a_full_synchronisation() {
    let mut node = Node::start(config(""), Disk::default());
    let [payload, _] = payloads(&snapshot(&["SET a 1"]));
    let conn = synchronised(&mut node, 500, &payload);
    node.receive(conn, b"*2\r\n$6\r\nSELECT\r\n$1\r\n2\r\n");
    node.run("BACKUP START");
    node.receive(conn, b"*2\r\n$4\r\nINCR\r\n$1\r\nn\r\n");
    assert_eq!(node.run("BACKUP SEAL"), "+OK");
    assert_eq!(
        restored(&node.disk).run("DEBUG DIGEST"),
        node.run("DEBUG DIGEST")
    );

    assert_eq!(
        [node.run("BACKUP CLEANUP"), node.run("BACKUP START")],
        ["+OK"; 2]
    );
    node.lose(conn);
    let (conn, _) = asked(&mut node);
    node.receive(
        conn,
        format!("+FULLRESYNC {} 9\r\n", "b".repeat(40)).as_bytes(),
    );
    node.receive(conn, &payload);
    node.advance(100);
    assert_eq!(state(&mut node), "failed");
    assert!(!has_files(&node));
}
