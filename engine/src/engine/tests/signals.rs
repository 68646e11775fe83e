//! A supervisor sends SIGTERM once: the server must exit with its data, whatever it is doing.

use alloc::format;
use reprise_test_disk::{Disk, Fault, Loss};

use super::node::{Node, client, config, later};
use crate::face::Input;
use crate::features::persistence::tests::first_base::{without_base, work};
use crate::features::replication::tests::replica::{asked, payloads, snapshot};

fn terminate(node: &mut Node) {
    node.engine
        .handle(node.now, Input::Shutdown { signal: "SIGTERM" });
    node.settle();
}

fn wait_for_exit(node: &mut Node) {
    work(node, 200);
    assert_eq!(node.exited, Some(0), "{:?}", node.log);
}

#[test]
fn a_replica_exits_at_any_point_of_a_full_synchronisation() {
    let payload = &payloads(&snapshot(&["SET k new"]))[0];
    for settings in [
        "appendonly yes",
        "save 3600 1",
        "appendonly yes\nsave 3600 1",
    ] {
        for (signal_is_first, answers) in (0..80).map(|n| (n % 2 == 0, n / 2)) {
            let mut node = Node::start(config(settings), Disk::default());
            node.run("SET k old");
            node.run("REPLICAOF 10.0.0.9 7000");
            let (conn, _) = asked(&mut node);
            node.receive(
                conn,
                format!("+FULLRESYNC {} 7\r\n", "a".repeat(40)).as_bytes(),
            );
            node.hold = true;
            if signal_is_first {
                terminate(&mut node);
                work(&mut node, answers);
                node.receive(conn, payload);
            } else {
                node.receive(conn, payload);
                node.turn();
                work(&mut node, answers);
                terminate(&mut node);
            }
            wait_for_exit(&mut node);
            let expected = if signal_is_first { "$3 old" } else { "$3 new" };
            let mut node = node.restart(Loss::All, 0);
            assert_eq!(node.run("GET k"), expected, "{settings} {answers}");
        }
    }
}

#[test]
fn a_file_that_an_operator_has_just_switched_on_ends_the_shutdown_as_in_redis() {
    let mut node = without_base("");
    work(&mut node, 200);
    node.run("CONFIG SET appendonly no");
    work(&mut node, 50);
    node.run("CONFIG SET appendonly yes");
    terminate(&mut node);
    work(&mut node, 200);
    assert_eq!(node.exited, None);
    assert_eq!(node.logged("Writing initial AOF, can't exit."), 1);
}

#[test]
fn a_client_is_told_of_the_missing_base_and_can_force_the_exit() {
    let mut node = without_base("");
    let refusal = "-ERR Errors trying to SHUTDOWN. Check logs.";
    assert_eq!(node.send(1, "SHUTDOWN"), refusal);
    terminate(&mut node);
    node.send(1, "SHUTDOWN FORCE");
    wait_for_exit(&mut node);
    assert_eq!(node.logged("Writing initial AOF. Exit anyway."), 1);
}

#[test]
fn a_base_that_cannot_be_written_ends_the_shutdown() {
    let mut node = without_base("");
    let next = node.disk.operations;
    node.disk.faults = (next..next + 1000).map(|n| (n, Fault::Full)).collect();
    terminate(&mut node);
    work(&mut node, 200);
    assert_eq!(node.exited, None);
    assert_eq!(node.logged("Writing initial AOF, can't exit."), 1);
    assert_eq!(node.send(1, "GET k"), "$1 1");
}

#[test]
fn a_save_point_does_not_keep_a_shutdown_from_its_base() {
    let mut node = without_base("save 1 1");
    node.run("CONFIG SET replica-read-only no");
    node.run("SET local 1");
    // (The time passes without a turn, in which the save would begin.)
    node.now = later(node.now, 3000);
    terminate(&mut node);
    wait_for_exit(&mut node);
}

#[test]
fn writes_wait_for_the_disk_after_a_shutdown_whose_last_note_could_not_be_written() {
    let mut node = Node::start(config("appendonly yes"), Disk::default());
    // The note is for a primary that has had a replica.
    node.join(1);
    node.send(1, "PSYNC ? -1");
    node.lose(client(1));
    node.run("SET k v");
    node.advance(3000);
    node.disk.faults.insert(node.disk.operations + 1, Fault::Io);
    terminate(&mut node);
    node.advance(100);
    assert_eq!(
        node.logged("Errors trying to shut down"),
        1,
        "{:?}",
        node.log
    );
    // Each write fails, and is undone.
    let writes = (node.disk.operations + 1..).step_by(2).take(100);
    node.disk.faults = writes.map(|n| (n, Fault::Full)).collect();
    node.advance(3000);
    assert!(node.run("SET k w").starts_with("-MISCONF"));
    node.disk.faults.clear();
    node.advance(1100);
    assert_eq!(node.run("SET k w"), "+OK");
    node.advance(3000);
    assert_eq!(node.restart(Loss::All, 0).run("GET k"), "$1 w");
}

#[test]
fn a_server_exits_with_its_data_at_any_point_of_a_reload() {
    for (signal_is_first, answers) in (0..40).map(|n| (n % 2 == 0, n / 2)) {
        let mut node = Node::start(config("save 3600 1"), Disk::default());
        node.run("SET k v");
        node.hold = true;
        if signal_is_first {
            terminate(&mut node);
            work(&mut node, answers);
        }
        if node.exited.is_none() {
            node.run("DEBUG RELOAD");
        }
        if !signal_is_first {
            work(&mut node, answers);
            terminate(&mut node);
        }
        wait_for_exit(&mut node);
        let mut node = node.restart(Loss::All, 0);
        assert_eq!(node.run("GET k"), "$1 v", "{signal_is_first} {answers}");
    }
}
