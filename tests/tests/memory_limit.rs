//! `maxmemory` as a limit for the process.
#![cfg(target_os = "linux")]

use reprise_tests::server::subject_is_oracle;
use reprise_tests::wait::{SOON, until};
use reprise_tests::{Conn, subject};

/// A figure of the server's `/proc/PID/status`.
fn process_bytes(conn: &mut Conn, name: &str) -> usize {
    let process = conn.info("server", "process_id");
    let status = std::fs::read_to_string(format!("/proc/{process}/status")).unwrap();
    let text = status.lines().find_map(|line| line.strip_prefix(name));
    let kilobytes: usize = text.unwrap().trim_end_matches("kB").trim().parse().unwrap();
    kilobytes << 10
}

/// Whatever the machine's speed: growth is paid for with defragmentation. Without that, the peak is above 1.8.
#[test]
fn the_process_stays_near_the_limit_when_small_values_give_way_to_large_ones() {
    if subject_is_oracle() {
        return;
    }
    const LIMIT: usize = 128 << 20;
    let launch = subject().set("maxmemory", "128mb").set("save", "");
    let server = launch.set("maxmemory-policy", "allkeys-random").start();
    let mut conn = server.conn();
    for (name, len, count) in [
        ("a", 2000, 64_000),
        ("b", 100_000, 1500),
        ("c", 6000, 25_000),
    ] {
        for first in (0..count).step_by(100) {
            let write = |n| format!("SETRANGE {name}{n} {len} x\r\n");
            conn.send_raw(
                (first..first + 100)
                    .map(write)
                    .collect::<String>()
                    .as_bytes(),
            );
            assert!((0..100).all(|_| !conn.reply().is_error()));
        }
    }
    let peak = process_bytes(&mut conn, "VmHWM:");
    assert!(peak < LIMIT / 10 * 17, "{peak}");
    let used: usize = conn.info("memory", "used_memory").parse().unwrap();
    assert!(used > LIMIT / 2, "{used}");
}

#[test]
fn a_share_is_one_of_the_available_memory_from_the_start() {
    if subject_is_oracle() {
        return;
    }
    let server = subject().set("maxmemory", "50%").start();
    let mut conn = server.conn();
    let mut figure = |name| conn.info("memory", name).parse::<u64>().unwrap();
    let available = figure("total_available_memory");
    assert!(available > 0 && available <= figure("total_system_memory"));
    assert_eq!(figure("maxmemory"), available / 2);
    conn.ok("CONFIG SET maxmemory 25%");
    let shown = conn.ok("CONFIG GET maxmemory").items()[1].text();
    assert_eq!(shown, (available / 4).to_string());
}

/// Loading is faster than the compression of its inputs for the recording.
#[test]
fn a_full_server_that_records_stays_within_its_headroom_while_it_loads() {
    if subject_is_oracle() {
        return;
    }
    let launch = subject().set("maxmemory", "100mb").set("record", "yes");
    let launch = launch.set("appendonly", "yes");
    let mut server = launch.set("auto-aof-rewrite-percentage", "0").start();
    let mut conn = server.conn();
    conn.ok("CONFIG SET record no");
    let step = |state: &u64| Some(state.wrapping_mul(6_364_136_223_846_793_005) ^ (state >> 29));
    let noise = std::iter::successors(Some(1), step).flat_map(u64::to_le_bytes);
    let noise = Vec::from_iter(noise.take(16 << 20));
    for n in 0..8500 {
        let value = &noise[n * 20_011 % (15 << 20)..][..300 + n * 7919 % 19_700];
        let reply = conn.cmd(&[b"SET", n.to_string().as_bytes(), value]);
        assert!(!reply.is_error(), "{n}");
    }
    server.kill();
    server.restart();
    let mut conn = server.conn();
    until(SOON * 6, "it has loaded its file", || {
        conn.info("persistence", "loading") == "0"
    });
    assert_eq!(conn.ok("EXISTS 8499").text(), "1");
    // The size of the program's code depends on how it was built.
    let peak = process_bytes(&mut conn, "VmHWM:") - process_bytes(&mut conn, "RssFile:");
    assert!(peak < (100 + 48 - 8) << 20, "{peak}");
}
