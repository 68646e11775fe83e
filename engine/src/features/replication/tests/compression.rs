//! `repl-compression` between two whole engines.

use alloc::collections::BTreeMap;
use alloc::format;
use reprise_test_disk::Disk;

use crate::engine::tests::node::{Node, client, config};
use crate::face::ConnId;
use crate::testing::NOW;

struct Pair {
    primary: Node,
    replica: Node,
    /// The replica's connections, each with its number among the primary's clients.
    wires: BTreeMap<ConnId, u32>,
    /// How many bytes the primary has sent.
    sent: usize,
}

impl Pair {
    /// The primary has 100 kB of data, and has been followed for a while.
    fn new(primary: &str, replica: &str) -> Pair {
        let start = |lines: &str, seed| {
            let lines = format!("repl-diskless-sync-delay 0\nrdbcompression no\n{lines}");
            let mut node = Node::seeded(config(&lines), Disk::default(), NOW, [seed; 32]);
            node.settle();
            node
        };
        let mut pair = Pair {
            primary: start(primary, 1),
            replica: start(replica, 2),
            wires: BTreeMap::new(),
            sent: 0,
        };
        pair.primary.run("SETRANGE old 99999 x");
        pair.replica.run("REPLICAOF 10.0.0.9 7000");
        pair.run(2);
        pair
    }

    /// Carries the bytes of both, in pieces.
    fn exchange(&mut self) {
        while let Some(conn) = self.replica.asked_for.pop_front() {
            let number = self.wires.len() as u32 + 1;
            self.wires.insert(conn, number);
            self.primary.join(number);
            self.replica.open(conn);
        }
        for (&conn, &number) in &self.wires {
            let far = client(number);
            match (
                self.replica.closed.contains(&conn),
                self.primary.closed.contains(&far),
            ) {
                (true, true) => continue,
                (true, false) => self.primary.lose(far),
                (false, true) => self.replica.lose(conn),
                (false, false) => {
                    self.primary.receive(far, &self.replica.sent(conn));
                    let bytes = self.primary.sent(far);
                    self.sent += bytes.len();
                    (bytes.chunks(701)).for_each(|piece| self.replica.receive(conn, piece));
                    continue;
                }
            }
            self.replica.closed.push(conn);
            self.primary.closed.push(far);
        }
    }

    fn run(&mut self, seconds: usize) {
        for _ in 0..seconds * 10 {
            self.exchange();
            self.primary.advance(100);
            self.replica.advance(100);
        }
    }

    /// Writes 30 kB, which the replica has without further ado. Returns how many bytes that has taken.
    fn write(&mut self) -> usize {
        let before = self.sent;
        self.primary
            .run(&format!("APPEND new {}", "abc".repeat(10_000)));
        self.exchange();
        for node in [&mut self.primary, &mut self.replica] {
            node.settle();
        }
        assert_eq!(
            self.replica.run("DEBUG DIGEST"),
            self.primary.run("DEBUG DIGEST")
        );
        let offset = self.primary.info("master_repl_offset");
        assert_eq!(self.replica.info("master_repl_offset"), offset);
        self.sent - before
    }
}

#[test]
fn both_sides_use_what_they_have_in_common() {
    let channels = [
        "",
        "repl-rdb-channel no",
        "repl-rdb-channel no\ndual-channel-replication-enabled yes",
    ];
    for (primary, replica, codec, packs_snapshot) in [
        ("3", "3", Some("zstd"), false),
        ("zstd", "zstd", Some("zstd"), true),
        ("zstd", "yes", Some("lz4"), true),
        ("lz4", "zstd", Some("lz4"), true),
        ("3", "4", None, false),
        ("zstd", "3", None, false),
        ("lz4", "no", None, false),
    ] {
        for more in channels {
            let [a, b] = [primary, replica].map(|it| format!("repl-compression {it}\n{more}"));
            let (mut pair, case) = (Pair::new(&a, &b), (primary, replica, more));
            assert_eq!(pair.sent < 9000, packs_snapshot, "{case:?}");
            assert_eq!(pair.write() < 3000, codec.is_some(), "{case:?}");
            let shown = pair.primary.info("slave0");
            let shown = shown
                .split(',')
                .find_map(|it| it.strip_prefix("repl_compression="));
            assert_eq!(shown, codec, "{case:?}");
        }
    }
}

#[test]
fn a_snapshot_from_a_file_is_sent_as_it_is() {
    let mut pair = Pair::new(
        "repl-compression lz4\nrepl-diskless-sync no",
        "repl-compression lz4",
    );
    assert!(pair.sent > 100_000);
    assert!(pair.write() < 3000);
}

#[test]
fn a_change_of_the_directive_needs_no_full_synchronisation() {
    let mut pair = Pair::new("", "");
    for (value, is_on) in [("lz4", true), ("5", true), ("no", false)] {
        let line = format!("CONFIG SET repl-compression {value}");
        // The primary last: it has refused a level by then.
        assert_eq!(pair.replica.run(&line), "+OK");
        pair.run(3);
        assert_eq!(pair.primary.run(&line), "+OK");
        pair.run(3);
        assert_eq!(pair.write() < 3000, is_on, "{value}");
    }
    assert_eq!(pair.primary.info("sync_full"), "1");
}

#[test]
fn a_damaged_block_is_not_applied_and_is_asked_for_again() {
    let mut pair = Pair::new("repl-compression lz4", "repl-compression lz4");
    pair.write();
    pair.primary.run("SET k value");
    let (&conn, &number) = pair.wires.iter().find(|it| *it.1 == 1).unwrap();
    let mut block = pair.primary.sent(client(number));
    let at = block.len() - 8;
    block[at] ^= 1;
    pair.replica.receive(conn, &block);
    assert_eq!(pair.replica.logged("cannot be decompressed"), 1);
    assert_eq!(pair.replica.run("GET k"), "$-1");
    pair.run(3);
    assert_eq!(pair.replica.run("GET k"), "$5 value");
    assert_eq!(pair.primary.info("sync_full"), "1");
}
