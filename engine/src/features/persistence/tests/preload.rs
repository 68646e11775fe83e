//! `preload-file`.

use alloc::format;
use alloc::vec::Vec;
use reprise_test_disk::{Disk, Loss};

use crate::engine::tests::node::{Node, config};

const BASE: &str = "/b/appendonly.aof.1.base.rdb";
const INCREMENT: &str = "/b/appendonly.aof.1.incr.aof";
const MANIFEST: &str = "/b/appendonly.aof.manifest";

/// A server with the key `own` in both kinds of file, and in `/b` a backup with the key `base` and then `increment`.
fn server() -> Node {
    let mut other = Node::start(config(""), Disk::default());
    for line in [
        "SET base 1",
        "BACKUP START",
        "SET increment 1",
        "BACKUP SEAL",
    ] {
        assert_eq!(other.run(line), "+OK");
    }
    let mut node = Node::start(config("appendonly yes"), Disk::default());
    assert_eq!([node.run("SET own 1"), node.run("SAVE")], ["+OK"; 2]);
    for path in [BASE, INCREMENT, MANIFEST] {
        let content = other.disk.content(&path.replace("/b/", "backupdir/"));
        node.disk.put(path, content.unwrap());
    }
    node
}

fn keys(node: &mut Node) -> Vec<&'static str> {
    assert_eq!(node.exited, None, "{:?}", node.log);
    let all = ["own", "base", "increment", "later"].into_iter();
    all.filter(|key| node.run(&format!("EXISTS {key}")) == ":1")
        .collect()
}

#[test]
fn preloaded_data_replaces_that_of_the_files() {
    for (kind, path, expected) in [
        ("aof", MANIFEST, &["base", "increment"][..]),
        ("aof", INCREMENT, &["increment"]),
        ("rdb", BASE, &["base"]),
    ] {
        for (appendonly, last) in [("yes", "PING"), ("no", "SAVE")] {
            let lines = format!("appendonly {appendonly}\nappendfsync always");
            let preloading = config(&format!("{lines}\npreload-file {kind}:{path}"));
            let mut node = server().restart_as(preloading, Loss::Nothing, 0);
            assert_eq!(keys(&mut node), expected);
            node.run("SET later 1");
            node.run(last);
            let mut node = node.restart_as(config(&lines), Loss::All, 0);
            assert_eq!(
                keys(&mut node),
                [expected, &["later"]].concat(),
                "{path} {appendonly}"
            );
            assert_eq!(node.disk.content(path), server().disk.content(path));
        }
    }
}

#[test]
fn a_missing_or_incomplete_file_stops_the_start_and_changes_nothing() {
    for file in [
        "rdb:/b/none.rdb",
        "aof:/b/none.aof",
        "aof:/b/none.manifest",
        &format!("aof:{MANIFEST}"),
    ] {
        let mut node = server();
        let cut = node.disk.content(INCREMENT).unwrap()[..30].to_vec();
        node.disk.put(INCREMENT, &cut);
        let node = node.restart_as(
            config(&format!("appendonly yes\npreload-file {file}")),
            Loss::Nothing,
            0,
        );
        assert_eq!(node.exited, Some(1), "{file}");
        assert_eq!(node.disk.content(INCREMENT), Some(&cut[..]));
        let mut node = node.restart_as(config("appendonly yes"), Loss::All, 0);
        assert_eq!(keys(&mut node), ["own"]);
    }
}
