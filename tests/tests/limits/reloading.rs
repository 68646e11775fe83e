//! Values at the edges of what commands accept come back from files, and reach replicas.

use reprise_tests::files::{copy, settle, with_aof};
use reprise_tests::server::Server;
use reprise_tests::wait::{SOON, until};
use reprise_tests::{Value, peers, subject};

/// Checks that some reads have the same replies after a restart, and after one from a base of commands.
fn assert_reloaded(server: &mut Server, reads: &[&str]) {
    let replies = |server: &Server| Vec::from_iter(reads.iter().map(|read| server.ok(read)));
    let before = replies(server);
    for file in ["the appended commands", "the rewritten commands"] {
        server.terminate();
        server.restart();
        assert_eq!(replies(server), before, "{file}");
        server.ok("CONFIG SET aof-use-rdb-preamble no");
        server.ok("BGREWRITEAOF");
        settle(&mut server.conn());
    }
}

/// Starts a replica, and waits until it is synchronised.
fn replica_of(primary: &Server) -> Server {
    primary.ok("CONFIG SET repl-diskless-sync-delay 0");
    let replica = subject().set("proto-max-bulk-len", "1mb").start();
    replica.ok(&format!("REPLICAOF 127.0.0.1 {}", primary.port()));
    until(SOON, "the replica is synchronised", || {
        replica.conn().info("replication", "master_link_status") == "up"
    });
    replica
}

fn catch_up(replica: &Server, primary: &Server) {
    primary.ok("SET end 1");
    until(SOON, "the replica has all", || {
        replica.run("EXISTS end") == Value::Int(1)
    });
}

#[test]
fn strings_longer_than_the_limit_of_who_loads_them() {
    let mut server = with_aof("no").set("proto-max-bulk-len", "1mb").start();
    let replica = replica_of(&server);
    server.ok("CONFIG SET proto-max-bulk-len 8mb");
    server.ok("SETRANGE a 3000000 x");
    server.ok("APPEND a y");
    server.ok("SETBIT b 24000000 1");
    server.ok("BITFIELD c SET u8 24000000 7");
    let reads = ["GETRANGE a -2 -1", "STRLEN a", "STRLEN b", "STRLEN c"];
    catch_up(&replica, &server);
    for read in reads {
        assert_eq!(replica.run(read), server.run(read), "{read}");
    }
    assert_reloaded(&mut server, &reads);
    assert!(server.run("APPEND a z").is_error());
}

#[test]
fn highest_deleted_id_that_xsetid_leaves_alone() {
    let mut server = with_aof("no").start();
    server.ok("XADD s 1 f v");
    server.ok("XDEL s 1");
    server.ok("XSETID s 5 MAXDELETEDID 0 ENTRIESADDED 3");
    assert_reloaded(&mut server, &["XINFO STREAM s"]);
}

#[test]
fn stream_counters_beyond_the_largest_argument() {
    let mut server = with_aof("no").start();
    server.ok("XGROUP CREATE s g 0 MKSTREAM");
    server.ok(&format!("XSETID s 1 ENTRIESADDED {}", i64::MAX));
    server.ok("XADD s 2 f v");
    server.ok("XADD s 3 f v");
    server.ok("XDEL s 3");
    assert_reloaded(&mut server, &["XRANGE s - +"]);
    assert!(server.run("XADD s 3 f v").is_error(), "the last id is kept");
}

#[test]
fn fields_with_times_that_only_valkey_accepts() {
    let Some(valkey) = peers::valkey() else {
        return;
    };
    let valkey = valkey.start();
    let write = |key: &str| {
        valkey.ok(&format!("HSET {key} late 1 latest 2"));
        valkey.ok(&format!("HPEXPIREAT {key} 100000000000000 FIELDS 1 late"));
        valkey.ok(&format!("HPEXPIREAT {key} {} FIELDS 1 latest", i64::MAX));
    };
    let times = [100_000_000_000_000, (1 << 48) - 1].map(Value::Int);
    let read = |key: &str| format!("HPEXPIRETIME {key} FIELDS 2 late latest");
    write("saved");
    valkey.ok("SAVE");
    let mut server =
        with_aof("no").start_with(|dir| copy(&valkey.path("dump.rdb"), &dir.join("dump.rdb")));
    assert_eq!(server.run(&read("saved")).items(), times);
    assert_reloaded(&mut server, &[&read("saved")]);
    let replica = replica_of(&valkey);
    write("sent");
    catch_up(&replica, &valkey);
    assert_eq!(replica.run(&read("sent")).items(), times);
}
