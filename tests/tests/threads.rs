//! I/O threads: clients notice no difference, whichever thread serves them, and however often that changes.

use reprise_tests::server::{Launch, subject_is_oracle};
use reprise_tests::wait::{SOON, until};
use reprise_tests::{Conn, Server, Value, subject};
use std::thread;

/// A server with this number of threads, which always serve all clients.
fn with_threads(threads: &str) -> Launch {
    subject()
        .set("io-threads", threads)
        .set("io-threads-always-active", "yes")
}

/// Sends pipelines of INCR and checks each reply.
fn count_up(server: &Server, key: &str, rounds: u64) {
    const EACH: u64 = 200;
    let mut conn = server.conn();
    for round in 0..rounds {
        let request = reprise_tests::resp::command(&["INCR", key]);
        conn.send_raw(&request.repeat(EACH as usize));
        for n in 1..=EACH {
            assert_eq!(conn.reply(), Value::Int((round * EACH + n) as i64), "{key}");
        }
    }
}

/// The thread statistics in INFO: clients, reads and writes of each thread.
fn threads(conn: &mut Conn) -> Vec<[u64; 3]> {
    let text = conn.run("INFO threads").text();
    let number = |line: &str, name: &str| -> u64 {
        let found = line
            .split([':', ','])
            .find_map(|part| part.strip_prefix(name));
        found.and_then(|value| value.parse().ok()).expect(name)
    };
    text.lines()
        .filter(|line| line.starts_with("io_thread_"))
        .map(|line| ["clients=", "reads=", "writes="].map(|name| number(line, name)))
        .collect()
}

#[test]
fn replies_stay_in_order_while_connections_move() {
    if subject_is_oracle() {
        return; // Redis cannot change the number of threads at run time.
    }
    let server = with_threads("4").start();
    thread::scope(|scope| {
        let clients: Vec<_> = (0..8)
            .map(|n| {
                scope.spawn({
                    let server = &server;
                    move || count_up(server, &format!("n{n}"), 60)
                })
            })
            .collect();
        let mut conn = server.conn();
        for threads in ["1", "3", "2", "auto", "6"].iter().cycle() {
            assert!(conn.cmd(&["CONFIG", "SET", "io-threads", threads]).is_ok());
            if clients.iter().all(|client| client.is_finished()) {
                break;
            }
        }
    });
    assert_eq!(server.run("GET n7"), Value::bulk("12000"));
}

#[test]
fn threads_handle_large_values_and_slow_readers() {
    let server = with_threads("3").start();
    let mut conn = server.conn();
    let value: Vec<u8> = (0..5_000_000u32).map(|n| (n % 251) as u8).collect();
    assert!(conn.cmd(&[b"SET" as &[u8], &b"k"[..], &value]).is_ok());
    // Twenty replies wait for a client that does not read; no other client has to wait.
    let mut slow = server.conn();
    slow.send_raw(&reprise_tests::resp::command(&["GET", "k"]).repeat(20));
    count_up(&server, "n", 5);
    for _ in 0..20 {
        assert!(slow.reply() == Value::bulk(&value));
    }
}

#[test]
fn limits_and_client_kill_apply_to_clients_of_threads() {
    let server = with_threads("3").start();
    let mut conn = server.conn();
    let subscribed = || {
        let mut conn = server.conn();
        conn.cmd(&["SUBSCRIBE", "c"]);
        conn
    };
    let mut listeners: Vec<Conn> = (0..50).map(|_| subscribed()).collect();
    assert_eq!(conn.run("PUBLISH c hello"), Value::Int(50));
    for listener in &mut listeners {
        assert_eq!(listener.reply().items()[2], Value::bulk("hello"));
    }
    // A client that does not read is disconnected at its output limit.
    let limit = "pubsub 10mb 0 0";
    assert!(
        conn.cmd(&["CONFIG", "SET", "client-output-buffer-limit", limit])
            .is_ok()
    );
    let large = "x".repeat(1 << 20);
    until(SOON, "they are dropped", || {
        conn.cmd(&["PUBLISH", "c", &large]) == Value::Int(0)
    });
    let mut doomed = subscribed();
    assert_eq!(conn.run("CLIENT KILL TYPE pubsub"), Value::Int(1));
    doomed.drain(SOON);
    assert!(doomed.is_closed());
    // The last reply is sent before the connection is closed.
    let mut leaving = server.conn();
    assert!(leaving.run("QUIT").is_ok());
    leaving.drain(SOON);
    assert!(leaving.is_closed());
}

#[test]
fn threads_are_used_for_many_busy_clients_only() {
    if subject_is_oracle() {
        return;
    }
    let server = subject()
        .set("io-threads", "3")
        .set("io-threads-always-active", "no")
        .start();
    let mut conn = server.conn();
    count_up(&server, "alone", 100);
    assert_eq!(conn.info("server", "io_threads_active"), "0");
    let moved = thread::scope(|scope| {
        let load = || {
            let mut conns: Vec<Conn> = (0..150).map(|_| server.conn()).collect();
            let mut other = server.conn();
            for _ in 0..20_000 {
                conns.iter_mut().for_each(|conn| conn.send(&["INCR", "n"]));
                conns.iter_mut().for_each(|conn| drop(conn.reply()));
                if threads(&mut other)
                    .iter()
                    .skip(1)
                    .all(|thread| thread[1] > 100)
                {
                    return true;
                }
            }
            false
        };
        let clients: Vec<_> = (0..3).map(|_| scope.spawn(load)).collect();
        clients
            .into_iter()
            .all(|client| client.join().is_ok_and(|moved| moved))
    });
    assert!(moved, "{:?}", threads(&mut conn));
    // With little load, connections return to the main thread.
    until(SOON, "threads rest", || {
        conn.info("server", "io_threads_active") == "0" && threads(&mut conn)[0][0] == 1
    });
}

#[cfg(target_os = "linux")]
#[test]
fn the_main_thread_gives_way_only_while_threads_share_cpus() {
    use reprise_tests::skip::have;
    const POLICY_FIELD: usize = 38;
    const USUAL: &str = "0";
    const BATCH: &str = "3";
    let policy = |pid: u32| {
        let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).unwrap();
        let mut fields = stat.rsplit(") ").next().unwrap().split(' ');
        fields.nth(POLICY_FIELD).unwrap().to_owned()
    };
    let cpus = thread::available_parallelism().unwrap().get();
    if subject_is_oracle()
        || !have("fewer than 128 CPUs", cpus < 128)
        || !have(
            "the usual scheduling policy",
            policy(std::process::id()) == USUAL,
        )
    {
        return;
    }
    let server = with_threads(&(cpus + 1).to_string()).start();
    let pid = server.pid().unwrap();
    until(SOON, "it gives way", || policy(pid) == BATCH);
    server.ok("CONFIG SET io-threads 1");
    until(SOON, "it runs as usual", || policy(pid) == USUAL);
}

/// A read stops at urgent data, and after a message with file descriptors, although there is more behind it.
#[test]
fn urgent_data_and_file_descriptors_do_not_block_reads() {
    const CLIENT: &str = r#"
import array, os, signal, socket, sys
port, path, pid = int(sys.argv[1]), sys.argv[2], int(sys.argv[3])
tcp = socket.create_connection(('127.0.0.1', port))
unix = socket.socket(socket.AF_UNIX)
unix.connect(path)
for conn in (tcp, unix):
    conn.settimeout(20)
    conn.sendall(b'PING\r\n')
    assert conn.recv(100) == b'+PONG\r\n'
os.kill(pid, signal.SIGSTOP)
tcp.sendall(b'PING\r\n')
tcp.send(b'!', socket.MSG_OOB)
tcp.sendall(b'PING\r\n')
unix.sendmsg([b'PING\r\n'], [(socket.SOL_SOCKET, socket.SCM_RIGHTS, array.array('i', [0]))])
unix.sendall(b'PING\r\n')
os.kill(pid, signal.SIGCONT)
for conn in (tcp, unix):
    answer = b''
    while len(answer) < 14:
        answer += conn.recv(100)
    assert answer == b'+PONG\r\n' * 2, answer
"#;
    for launch in [subject(), with_threads("3")] {
        let Some(mut python) = reprise_tests::clients::python(&["socket"]) else {
            return;
        };
        let server = launch.set("unixsocket", "it.sock").start();
        let client = python
            .args(["-c", CLIENT, &server.port().to_string()])
            .arg(server.path("it.sock"))
            .arg(server.pid().expect("it runs").to_string())
            .output()
            .expect("Python");
        assert!(
            client.status.success(),
            "{}",
            String::from_utf8_lossy(&client.stderr)
        );
    }
}
