//! What happens to the servers, or to the tool, in the middle of a move.

use super::load::move_under_load;
use super::{Form, Move, Site, address, assert_same, url};
use crate::group;
use reprise_tests::wait::{SOON, until};
use reprise_tests::{Server, Value, oracle};
use std::io::{self, Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::process::Command;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Arc, Mutex};
use std::thread;

fn redis_and_server() -> Option<(Site, Site)> {
    Site::start(Form::Server, oracle).zip(Site::of_reprise(Form::Server))
}

/// Moves the slot of `{b}`, from the first node to the second.
fn move_slot(cluster: &Site) {
    let nodes = &cluster.servers.nodes;
    let id = nodes[1].run("CLUSTER MYID").text();
    nodes[0].ok(&format!(
        "CLUSTER MIGRATESLOTS SLOTSRANGE 3300 3300 NODE {id}"
    ));
    until(SOON, "the slot has moved", || {
        nodes[0].run("EXISTS {b}").is_error()
    });
}

#[test]
fn slots_may_move_at_the_target() {
    let Some((source, target)) =
        Site::start(Form::Server, oracle).zip(Site::of_reprise(Form::Cluster))
    else {
        return;
    };
    let said = move_under_load(&source, &target, |_| move_slot(&target));
    assert!(said.contains("Starting again"), "{said}");
}

#[test]
fn slots_may_move_at_the_source() {
    let Some((source, target)) =
        Site::of_reprise(Form::Cluster).zip(Site::of_reprise(Form::Server))
    else {
        return;
    };
    source.client().cmd(&["RPUSH", "{b}list", "1"]);
    let mut tool = Move::following(&source.url(), &target.url());
    move_slot(&source);
    source.client().cmd(&["RPUSH", "{b}list", "2"]);
    assert!(tool.succeeds().contains("Starting again"));
    assert_same(&source.content(), &target.content());
}

#[test]
fn the_leaders_of_both_sides_may_change() {
    let Some((source, target)) = Site::of_reprise(Form::Group).zip(Site::of_reprise(Form::Group))
    else {
        return;
    };
    let said = move_under_load(&source, &target, |tool| {
        for site in [&source, &target] {
            let next = site.entry();
            next.ok(&format!("GROUP HANDOVER {}", address(next)));
            until(SOON, "it leads", || {
                group::info(next, "group_state") == "leader"
            });
            tool.read_until("Starting again");
            tool.read_until("Compared");
        }
    });
    assert!(said.contains("Handed over"), "{said}");
}

#[test]
fn a_target_that_restarts_empty_is_filled_again() {
    let Some((source, mut target)) = redis_and_server() else {
        return;
    };
    source.entry().ok("DEBUG POPULATE 100");
    let mut tool = Move::following(&source.url(), &target.url());
    target.servers.nodes[0].kill();
    target.servers.nodes[0].restart();
    tool.succeeds();
    assert_eq!(target.entry().run("DBSIZE"), Value::Int(100));
}

#[test]
fn flushes_swaps_and_a_broken_stream_are_followed() {
    let Some((source, target)) = redis_and_server() else {
        return;
    };
    let mut conn = source.entry().conn();
    conn.ok("DEBUG POPULATE 100");
    let mut tool = Move::following(&source.url(), &target.url());
    for line in ["FLUSHALL", "SWAPDB 0 1", "CLIENT KILL TYPE replica"] {
        conn.ok("INCR before");
        conn.ok(line);
        conn.ok("INCR after");
        tool.read_until("Starting again");
        tool.read_until("Compared");
    }
    for line in [
        "MOVE after 2",
        "COPY before copy DB 2",
        "SELECT 1",
        "INCR after",
    ] {
        conn.ok(line);
    }
    tool.succeeds();
    assert_same(&source.content(), &target.content());
}

#[test]
fn the_tool_is_no_replica_for_wait_and_an_interrupted_move_can_be_repeated() {
    let Some((source, target)) = redis_and_server() else {
        return;
    };
    let mut conn = source.entry().conn();
    let mut tool = Move::following(&source.url(), &target.url());
    conn.ok("MSET kept 1 gone 1");
    let has = |server: &Server| server.run("EXISTS gone") == Value::Int(1);
    until(SOON, "the write is copied", || has(target.entry()));
    assert_eq!(conn.run("WAIT 1 300"), Value::Int(0));
    let id = tool.child.id().to_string();
    assert!(
        Command::new("kill")
            .args(["-INT", &id])
            .status()
            .unwrap()
            .success()
    );
    let (code, said) = tool.end();
    assert!(
        code == Some(130) && said.contains("add --replace"),
        "{said}"
    );
    conn.ok("DEL gone");
    Move::start(&source.url(), &target.url(), &["--replace"]).succeeds();
    assert_eq!(target.entry().run("KEYS *").items(), [Value::bulk("kept")]);
}

#[test]
fn the_writes_to_a_large_value_are_repeated_instead_of_copying_it() {
    let Some((source, target)) = redis_and_server() else {
        return;
    };
    let (mut conn, copy) = (source.entry().conn(), target.entry());
    let fill = "for i = 1, 600 do redis.call('rpush', 'list', redis.sha1hex(i)) end";
    conn.cmd(&["EVAL", fill, "0"]);
    let mut tool = Move::following(&source.url(), &target.url());
    let mut write = |line: &str| {
        conn.ok(line);
        let length = conn.run("LLEN list");
        until(SOON, line, || copy.run("LLEN list") == length);
    };
    let restores = || {
        let stats = copy.conn().info("commandstats", "cmdstat_restore");
        stats.split(',').next().unwrap().to_owned()
    };
    (0..2).for_each(|_| write("RPUSH list early"));
    let before = restores();
    ["RPUSH list a", "LPOP list", "RPUSH list b c"]
        .into_iter()
        .for_each(&mut write);
    assert_eq!(restores(), before);
    ["LMOVE list other LEFT LEFT", "RPUSH list d"]
        .into_iter()
        .for_each(&mut write);
    assert_ne!(restores(), before);
    tool.succeeds();
    assert_same(&source.content(), &target.content());
}

/// The target stalls in the pause, which ends by itself, as it would if the tool were killed.
#[test]
fn a_pause_that_ends_too_early_hands_nothing_over() {
    let Some((source, target)) = redis_and_server() else {
        return;
    };
    let (source, target) = (source.entry(), target.entry());
    let relay = Stall::before(source, "\nPAUSE");
    let mut tool = Move::start(&relay.url, &url(target), &["--max-pause", "500"]);
    relay.reached.recv_timeout(SOON).unwrap();
    target.signal("STOP");
    relay.go_on.send(()).unwrap();
    until(SOON, "the writers are paused", || {
        source
            .run("INFO commandstats")
            .text()
            .contains("client|pause:calls=1")
    });
    source.ok("SET late 1");
    target.signal("CONT");
    assert!(tool.succeeds().contains("The pause was too short"));
    assert_eq!(target.run("GET late"), Value::bulk("1"));
}

#[test]
fn the_comparison_mends_what_differs_at_the_target() {
    let Some((source, target)) = redis_and_server() else {
        return;
    };
    source.entry().ok("MSET changed 1 deleted 1 expires 1");
    // The first that the tool reads back from the target is read for the comparison.
    let relay = Stall::before(target.entry(), "DUMP\r\n$7");
    let mut tool = Move::start(&source.url(), &relay.url, &[]);
    relay.reached.recv_timeout(SOON).unwrap();
    for line in [
        "MSET changed 2 stray 1",
        "DEL deleted",
        "EXPIRE expires 1000",
    ] {
        target.entry().ok(line);
    }
    relay.go_on.send(()).unwrap();
    tool.succeeds();
    assert_same(&source.content(), &target.content());
}

/// Relays connections to a server, and holds back the first request with some text, other than those of the check.
struct Stall {
    url: String,
    reached: Receiver<()>,
    go_on: Sender<()>,
}

impl Stall {
    fn before(server: &Server, text: &'static str) -> Stall {
        let (listener, port) = (TcpListener::bind("127.0.0.1:0").unwrap(), server.port());
        let url = format!("redis://{}", listener.local_addr().unwrap());
        let ((tell, reached), (go_on, told)) = (channel(), channel());
        let once = Arc::new(Mutex::new(Some((tell, told))));
        thread::spawn(move || {
            for mut client in listener.incoming().flatten() {
                let mut server = TcpStream::connect(("127.0.0.1", port)).unwrap();
                let (mut from, mut to) = (server.try_clone().unwrap(), client.try_clone().unwrap());
                server
                    .set_nodelay(true)
                    .and(client.set_nodelay(true))
                    .unwrap();
                thread::spawn(move || io::copy(&mut from, &mut to));
                let once = Arc::clone(&once);
                thread::spawn(move || -> io::Result<()> {
                    let mut buffer = [0; 4096];
                    while let len @ 1.. = client.read(&mut buffer)? {
                        let request = String::from_utf8_lossy(&buffer[..len]);
                        let is_meant =
                            request.contains(text) && !request.contains("\n0\r\n$5\r\nwrite");
                        let first = once.lock().unwrap().take_if(|_| is_meant);
                        if let Some((tell, told)) = first {
                            tell.send(()).unwrap();
                            told.recv().unwrap();
                        }
                        server.write_all(&buffer[..len])?;
                    }
                    server.shutdown(Shutdown::Both)
                });
            }
        });
        Stall {
            url,
            reached,
            go_on,
        }
    }
}
