//! Work that goes on beside other clients: long commands, and defragmentation.

use reprise_tests::files::with_aof;
use reprise_tests::server::subject_is_oracle;
use reprise_tests::wait::{SOON, until};
use reprise_tests::{Value, subject};
use std::io::{Read, Write};
use std::net::TcpStream;

/// As `nc` does: it sends its requests, closes its side, and reads until the server closes the other.
#[test]
fn a_client_that_has_closed_its_side_gets_its_long_commands_done() {
    if subject_is_oracle() {
        return;
    }
    for threads in ["1", "3"] {
        let launch = subject().set("io-threads", threads);
        let server = launch.set("io-threads-always-active", "yes").start();
        let fill =
            "for i = 1, 50000 do redis.call('sadd', 's', 'm' .. i) redis.call('set', i, i) end";
        server.conn().cmd(&["EVAL", fill, "0"]);
        let (mut conn, mut writer) = (server.conn(), server.conn());
        conn.ok("PING");
        conn.send_raw(b"SUNIONSTORE copy s s\r\nKEYS 5000?\r\nSET last 1\r\n");
        conn.finish_sending();
        // The writer may have to wait for the union.
        writer.send_raw(b"SADD s m1\r\nSET other 1\r\n");
        writer.finish_sending();
        assert_eq!(conn.reply(), Value::Int(50000));
        assert_eq!(conn.reply().items(), [Value::bulk("50000")]);
        assert!(conn.reply().is_ok());
        assert_eq!(writer.reply(), Value::Int(0));
        assert!(writer.reply().is_ok());
        until(SOON, "both are closed", || {
            server.conn().info("clients", "connected_clients") == "1"
        });
    }
}

#[test]
fn a_client_that_has_closed_its_side_gets_the_replies_that_wait_for_the_disk() {
    let server = with_aof("always").start();
    for first in ["SAVE", "SET a 1"] {
        let mut conn = server.conn();
        conn.send_raw(format!("{first}\r\nSET b 2\r\n").as_bytes());
        conn.finish_sending();
        assert_eq!(conn.drain(conn.timeout), b"+OK\r\n+OK\r\n", "{first}");
        assert!(conn.is_closed());
    }
}

/// The limit of a turn lets only a part be written before the end of the requests is read.
#[test]
fn a_client_that_has_closed_its_side_gets_as_much_of_a_reply_as_its_socket_takes() {
    if subject_is_oracle() {
        return;
    }
    let server = subject().start();
    server.run("SETRANGE long 299999 x");
    let mut conn = server.conn();
    conn.send_raw(b"GET long\r\n");
    conn.finish_sending();
    assert_eq!(conn.reply().bytes().len(), 300_000);
}

/// One write of megabytes would hold the thread for milliseconds.
#[test]
fn a_long_reply_is_written_in_small_parts_although_another_follows() {
    const PART: usize = 256 << 10;
    if subject_is_oracle() {
        return;
    }
    let server = subject().start();
    let mut conn = server.conn();
    let fill = "for i = 1, 40000 do redis.call('rpush', 'l', string.rep('x', 1000)) end";
    assert!(!conn.cmd(&["EVAL", fill, "0"]).is_error());
    conn.ok("CONFIG RESETSTAT");
    let mut reader = TcpStream::connect(("127.0.0.1", server.port())).unwrap();
    reader.set_read_timeout(Some(SOON)).unwrap();
    reader.write_all(b"LRANGE l 0 -1\r\nPING\r\n").unwrap();
    let mut replies =
        vec![0; "*40000\r\n+PONG\r\n".len() + 40_000 * (1000 + "$1000\r\n\r\n".len())];
    reader.read_exact(&mut replies).unwrap();
    assert!(replies.ends_with(b"x\r\n+PONG\r\n"));
    let writes = conn.info("stats", "total_writes_processed");
    assert!(
        writes.parse::<usize>().unwrap() >= replies.len() / PART,
        "{writes}"
    );
}

#[test]
fn memory_comes_back_when_most_keys_are_gone() {
    if subject_is_oracle() {
        return;
    }
    let server = subject().set("activedefrag", "no").start();
    let mut conn = server.conn();
    let mut pipeline = |commands: Vec<String>| {
        conn.send_raw(commands.concat().as_bytes());
        assert!(commands.iter().all(|_| !conn.reply().is_error()));
    };
    let batches = || (0..200).map(|batch| batch * 1000..(batch + 1) * 1000);
    let write = |i: usize| match (i % 7, "x".repeat(300 + i % 400)) {
        (0, value) => format!("RPUSH {i} {value}\r\n"),
        (_, value) => format!("SET {i} {value} EX {}\r\n", 9000 + i % 977),
    };
    batches().for_each(|keys| pipeline(keys.map(write).collect()));
    let delete = |i: usize| (!i.is_multiple_of(10)).then(|| format!("DEL {i}\r\n"));
    batches().for_each(|keys| pipeline(keys.filter_map(delete).collect()));
    let digest = conn.run("DEBUG DIGEST");
    let resident = || -> u64 {
        server
            .conn()
            .info("memory", "used_memory_rss")
            .parse()
            .unwrap()
    };
    until(SOON, "the memory is reported", || resident() > 110 << 20);
    conn.ok("CONFIG SET activedefrag yes");
    until(SOON * 4, "most of it is returned", || resident() < 70 << 20);
    assert_eq!(conn.run("DEBUG DIGEST"), digest);
    let moved: u64 = conn
        .info("stats", "active_defrag_key_hits")
        .parse()
        .unwrap();
    assert!(moved > 10_000, "{moved}");
}

/// The first write to a huge page can take milliseconds, and a small server should stay small.
#[cfg(target_os = "linux")]
#[test]
fn huge_pages_are_for_large_servers_between_long_commands() {
    if subject_is_oracle() {
        return;
    }
    // (A server whose I/O threads are in use has them at any size.)
    let launch = subject().set("io-threads", "1");
    let server = launch.set("long-command-step", "1").start();
    let field = |file: &str, name: &str| {
        let text = std::fs::read_to_string(format!("/proc/{}/{file}", server.pid()?)).ok()?;
        let value = text.lines().find_map(|line| line.strip_prefix(name))?;
        value.split_whitespace().next()?.parse::<u64>().ok()
    };
    let are_allowed = || field("status", "THP_enabled:") == Some(1);
    let setting = std::fs::read_to_string("/sys/kernel/mm/transparent_hugepage/enabled");
    if setting.is_ok_and(|setting| !setting.contains("[never]")) {
        let is_large = field("status", "VmRSS:") > Some(40 << 10);
        assert!(is_large || field("smaps_rollup", "AnonHugePages:") == Some(0));
        server.ok("DEBUG POPULATE 500000 key 100");
        until(SOON, "they are allowed", are_allowed);
        let mut conn = server.conn();
        conn.send_raw(&b"KEYS none*\r\n".repeat(1000));
        until(SOON, "they are forbidden", || !are_allowed());
        server.ok("CLIENT KILL TYPE normal");
        until(SOON, "they are allowed again", are_allowed);
    }
}

#[cfg(target_os = "linux")]
#[test]
fn huge_pages_can_be_turned_off() {
    if subject_is_oracle() {
        return;
    }
    // With I/O threads in use, the server would allow them in its first turns.
    let launch = (subject().set("io-threads", "2")).set("io-threads-always-active", "yes");
    let server = launch.env("MIMALLOC_ALLOW_THP", "0").start();
    for _ in 0..3 {
        server.ok("PING");
    }
    let status = std::fs::read_to_string(format!("/proc/{}/status", server.pid().unwrap()));
    assert!(status.unwrap().contains("THP_enabled:\t0"));
}
