//! Full synchronisations while clients write: the snapshot has a connection of its own, also beside a real Redis or
//! Valkey.

use reprise_tests::content::{content, fill};
use reprise_tests::server::{Launch, subject_is_oracle};
use reprise_tests::wait::{SOON, until};
use reprise_tests::{Server, peers, subject};

/// Microseconds for each key: the snapshot takes as long as a few writes.
const SLOWLY: &str = "CONFIG SET rdb-key-save-delay 3000";

fn state(server: &Server) -> String {
    server.run("INFO replication").text()
}

/// Waits until the replica is connected and has the same data.
fn assert_in_sync(primary: &Server, replica: &Server) {
    until(SOON * 4, "the link is up", || {
        state(replica).contains("master_link_status:up")
    });
    let (mut from, mut to) = (primary.conn(), replica.conn());
    until(SOON * 2, "the data is the same", || {
        content(&mut from) == content(&mut to)
    });
}

/// Writes while the snapshot is on its way. `cut` breaks the replica's connections in the middle of it.
fn synchronises_beside_writes(primary: Launch, replica: Launch, directive: &str, cut: bool) {
    let with = |launch: Launch| launch.set(directive, "yes");
    let primary = with(primary).set("repl-diskless-sync-delay", "0").start();
    let replica = with(replica).start();
    let mut conn = primary.conn();
    fill(&mut conn, 1);
    conn.ok(SLOWLY);
    replica.ok(&format!("REPLICAOF 127.0.0.1 {}", primary.port()));
    until(SOON * 2, "the stream flows beside the snapshot", || {
        conn.ok("INCR meanwhile");
        let state = state(&primary);
        state.contains("state=send_bulk_and_stream") || state.contains("state=bg_transfer")
    });
    for n in 0..100 {
        conn.ok(&format!("SET meanwhile:{n} {n}"));
    }
    if cut {
        conn.run("CLIENT KILL TYPE replica");
        conn.ok("INCR meanwhile");
    }
    conn.ok("CONFIG SET rdb-key-save-delay 0");
    conn.ok("INCR meanwhile");
    assert_in_sync(&primary, &replica);
    let shown = state(&primary);
    assert!(shown.contains("connected_slaves:1\r\n"), "{shown}");
    conn.ok("INCR meanwhile");
    assert_in_sync(&primary, &replica);
}

#[test]
fn snapshots_have_a_connection_of_their_own() {
    for directive in ["repl-rdb-channel", "dual-channel-replication-enabled"] {
        if !subject_is_oracle() {
            synchronises_beside_writes(subject(), subject(), directive, false);
            synchronises_beside_writes(subject(), subject(), directive, true);
        }
    }
}

#[test]
fn snapshots_have_a_connection_of_their_own_beside_redis() {
    let directive = "repl-rdb-channel";
    for cut in [false, true] {
        let (Some(redis), Some(other)) = (peers::redis(), peers::redis()) else {
            return;
        };
        synchronises_beside_writes(redis, subject(), directive, cut);
        synchronises_beside_writes(subject(), other, directive, cut);
    }
}

#[test]
fn snapshots_have_a_connection_of_their_own_beside_valkey() {
    let directive = "dual-channel-replication-enabled";
    for cut in [false, true] {
        let (Some(valkey), Some(other)) = (peers::valkey(), peers::valkey()) else {
            return;
        };
        synchronises_beside_writes(valkey, subject(), directive, cut);
        synchronises_beside_writes(subject(), other, directive, cut);
    }
}

/// The replica stops reading at its limit. The rest waits on the primary, and nothing is lost.
#[test]
fn a_full_buffer_loses_nothing() {
    if subject_is_oracle() {
        return; // Redis rounds the limit up to its blocks.
    }
    let primary = subject().set("repl-diskless-sync-delay", "0").start();
    let replica = subject()
        .set("replica-full-sync-buffer-limit", "100kb")
        .start();
    let mut conn = primary.conn();
    fill(&mut conn, 1);
    conn.ok(SLOWLY);
    replica.ok(&format!("REPLICAOF 127.0.0.1 {}", primary.port()));
    until(SOON, "the stream flows beside the snapshot", || {
        state(&primary).contains("state=send_bulk_and_stream")
    });
    let value = "v".repeat(1000);
    for n in 0..5000 {
        conn.ok(&format!("SET meanwhile:{n} {value}"));
    }
    conn.ok("CONFIG SET rdb-key-save-delay 0");
    assert_in_sync(&primary, &replica);
    assert_eq!(conn.info("stats", "sync_full"), "1");
    let buffered: u64 = (replica.conn())
        .info("replication", "replica_full_sync_buffer_peak")
        .parse()
        .unwrap();
    assert!((100 << 10..400 << 10).contains(&buffered), "{buffered}");
}

/// Without a limit of its own, the buffer gets what `maxmemory` leaves and a quarter of the headroom: here 12 to 13 MB.
#[test]
fn the_buffer_of_a_replica_stays_within_its_memory_limit() {
    if subject_is_oracle() {
        return;
    }
    let primary = subject().set("repl-diskless-sync-delay", "0").start();
    let replica = subject().set("maxmemory", "1mb").start();
    let mut conn = primary.conn();
    fill(&mut conn, 1);
    conn.ok("CONFIG SET rdb-key-save-delay 1000000");
    replica.ok(&format!("REPLICAOF 127.0.0.1 {}", primary.port()));
    until(SOON, "the stream flows beside the snapshot", || {
        state(&primary).contains("state=send_bulk_and_stream")
    });
    let write = format!("SET meanwhile {}", "v".repeat(100_000));
    for _ in 0..300 {
        conn.ok(&write);
    }
    let peak = || -> u64 {
        let peak = (replica.conn()).info("replication", "replica_full_sync_buffer_peak");
        peak.parse().unwrap()
    };
    until(SOON * 2, "the buffer is full", || peak() > 12 << 20);
    conn.ok("CONFIG SET rdb-key-save-delay 0");
    assert_in_sync(&primary, &replica);
    assert_eq!(conn.info("stats", "sync_full"), "1");
    assert!(peak() < 14 << 20, "{}", peak());
}
