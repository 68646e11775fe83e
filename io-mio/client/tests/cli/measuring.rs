//! `--stat`, the latencies and `--lru-test`.

use crate::mock::{send, serve};
use crate::program::{Call, cli};
use reprise_tests::subject;

#[test]
fn stat_prints_figures_from_info() {
    let mut requests = 90;
    let port = serve(move |_, _| {
        requests += 10;
        let info = format!(
            "used_memory_rss:1\r\nused_memory:1572864\r\nconnected_clients:3\r\nblocked_clients:1\r\n\
             rdb_bgsave_in_progress:1\r\ntotal_connections_received:8\r\ntotal_commands_processed:{requests}\r\n\
             db0:keys=5,expires=1\r\ndb9:keys=2,expires=0\r\n"
        );
        send(format!("${}\r\n{info}\r\n", info.len()))
    });
    cli(port, "--stat -i 0.01").start().expect(
        "keys       mem      clients blocked requests            connections          \n\
         7          1.50M    3       1       100 (+0)            8           SAVE\n\
         7          1.50M    3       1       110 (+10)           8           SAVE\n",
    );
}

#[test]
fn stat_logs_in_again_after_a_lost_connection() {
    let server = subject()
        .set("requirepass", "pw")
        .login("default", "pw")
        .start();
    let running = cli(server.port(), "-a pw --stat -i 0.05").start();
    running.expect("(+0)");
    server.ok("CLIENT KILL TYPE normal");
    running.expect("Reconnecting... 1");
    server.ok("DEBUG POPULATE 77");
    running.expect("77         ");
}

#[test]
fn latency_is_summed_up() {
    let port = serve(|_, _| {
        reprise_tests::wait::pass(std::time::Duration::from_millis(3));
        send("+PONG\r\n")
    });
    let line = cli(port, "--latency --csv -i 0.05").ok();
    let figures: Vec<f64> = line.trim().split(',').map(|n| n.parse().unwrap()).collect();
    let [min, max, mean, count] = figures[..] else {
        panic!("{line}");
    };
    assert!(
        3.0 <= min && min <= mean && mean <= max && count >= 1.0,
        "{line}"
    );
    let json = cli(port, "--latency --json -i 0.01").ok();
    assert!(serde_json::from_str::<serde_json::Value>(&json).unwrap()["avg"].is_f64());
    cli(port, "--latency --no-raw")
        .start()
        .expect("(2 samples)");
    cli(port, "--latency-history -i 0.02")
        .start()
        .expect(" seconds range\n");
    // No PING is as fast as the first five ranges.
    let empty: String = ".-*#1"
        .chars()
        .map(|mark| format!("\x1b[48;5;0m{mark}"))
        .collect();
    cli(port, "--latency-dist -i 0.02").start().expect(&empty);
}

#[test]
fn intrinsic_latency_needs_no_server() {
    let output = Call::default().args("--intrinsic-latency 0.02").ok();
    assert!(output.contains(" total runs (avg latency: "), "{output}");
}

#[test]
fn the_lru_test_stays_within_its_keys() {
    let server = subject().start();
    cli(server.port(), "--lru-test 2")
        .start()
        .expect(" Gets/sec | Hits: ");
    assert_eq!(
        server.ok("EXISTS lru:1 lru:2").int(),
        server.ok("DBSIZE").int()
    );
    assert_eq!(server.ok("STRLEN lru:1").int(), Some(5));
}
