//! `maxmemory` as a limit for the process.
#![cfg(target_os = "linux")]

use reprise_tests::server::subject_is_oracle;
use reprise_tests::subject;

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
    let process = conn.info("server", "process_id");
    let status = std::fs::read_to_string(format!("/proc/{process}/status")).unwrap();
    let peak = status.lines().find_map(|line| line.strip_prefix("VmHWM:"));
    let peak: usize = peak.unwrap().trim_end_matches("kB").trim().parse().unwrap();
    assert!(peak << 10 < LIMIT / 10 * 17, "{peak} kB");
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
