//! Full synchronisations while clients write: the snapshot has a connection of its own, also beside a real Redis or
//! Valkey.

use reprise_tests::content::{content, fill};
use reprise_tests::server::{Launch, subject_is_oracle};
use reprise_tests::wait::{SOON, until};
use reprise_tests::{Server, Value, peers, subject};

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

/// Has the replica follow the primary, and waits until it shows the link as up.
fn follow(replica: &Server, primary: &Server) {
    replica.ok(&format!("REPLICAOF 127.0.0.1 {}", primary.port()));
    until(SOON * 4, "the link is up", || {
        state(replica).contains("master_link_status:up")
    });
}

#[test]
fn a_replica_that_has_taken_over_has_its_data_after_a_kill() {
    for (directive, value) in [("save", "3600 1"), ("appendonly", "yes")] {
        let primary = peers::redis().unwrap_or_else(subject).start();
        let replica = subject().set(directive, value);
        let mut replica = replica.set("rdb-key-save-delay", "500").start();
        primary.ok("DEBUG POPULATE 300");
        follow(&replica, &primary);
        until(SOON, "the primary sees its replica", || {
            state(&primary).contains("state=online")
        });
        primary.ok(&format!("FAILOVER TO 127.0.0.1 {}", replica.port()));
        until(SOON, "the replica has taken over", || {
            state(&replica).contains("role:master")
        });
        replica.kill();
        replica.restart();
        assert_eq!(replica.run("DBSIZE"), Value::Int(300), "{directive}");
    }
}

#[test]
fn a_transfer_that_breaks_leaves_a_replica_without_room_its_data() {
    if subject_is_oracle() {
        return;
    }
    let mut primary = subject().set("rdb-key-save-delay", "10000").start();
    let replica = subject().set("maxmemory", "10mb").start();
    replica.ok("DEBUG POPULATE 700 old 10000");
    primary.ok("DEBUG POPULATE 700 new 10000");
    replica.ok(&format!("REPLICAOF 127.0.0.1 {}", primary.port()));
    until(SOON * 4, "the room is used up", || {
        replica.log().contains("No room for both")
    });
    primary.kill();
    until(SOON, "the transfer has ended", || {
        state(&replica).contains("master_sync_in_progress:0")
    });
    assert_eq!(replica.run("EXISTS old:0 old:699"), Value::Int(2));

    let primary = subject().start();
    primary.ok("DEBUG POPULATE 700 new 10000");
    follow(&replica, &primary);
    assert_eq!(replica.run("EXISTS old:0 new:0 new:699"), Value::Int(2));
    assert_eq!(replica.log().matches("into a file first").count(), 2);
}

#[test]
fn a_primary_that_returns_empty_leaves_its_data_on_the_replica() {
    if subject_is_oracle() {
        return;
    }
    let mut primary = subject().start();
    let replica = subject().set("appendonly", "yes").start();
    primary.ok("DEBUG POPULATE 300");
    follow(&replica, &primary);
    primary.kill();
    primary.restart();
    until(SOON * 2, "the replica is empty", || {
        replica.run("DBSIZE") == Value::Int(0)
    });
    let name = replica.conn().info("persistence", "set_aside_last_file");
    assert_eq!(name, "dump-set-aside-1.rdb");
    let rescue = subject().start_with(|dir| {
        std::fs::copy(replica.path(&name), dir.join("dump.rdb")).unwrap();
    });
    assert_eq!(rescue.run("DBSIZE"), Value::Int(300));
}
