//! `--scan` and the surveys of keys.

use crate::program::cli;
use reprise_tests::{Server, subject};

fn filled() -> Server {
    let launch = subject().set("maxmemory-policy", "allkeys-lfu");
    let server = launch
        .set("lfu-decay-time", "0")
        .set("lfu-log-factor", "0")
        .start();
    let mut conn = server.conn();
    for n in 1..40 {
        conn.ok(&format!("SET string:{n} {}", "x".repeat(n * n)));
        conn.ok(&format!("RPUSH list:{} {n}", n % 3));
        conn.ok(&format!("HSET hash:{} {n} {n}", n % 7));
    }
    conn.ok(&format!("SADD {} a b", "long-name".repeat(5)));
    conn.ok("ZADD zset 1 a");
    conn.ok("XADD stream 1-1 a b");
    server
}

#[test]
fn keys_are_listed() {
    let server = filled();
    let scan = |args| cli(server.port(), "--scan").args(args);
    assert_eq!(scan("").compare().out.lines().count(), 52);
    assert_eq!(scan("--no-raw --pattern zs*").compare().out, "\"zset\"\n");
    assert_eq!(
        scan(r#"--pattern s* --quoted-pattern "\x7a*""#)
            .compare()
            .out,
        "zset\n"
    );
    assert_eq!(scan("--count 1000 -i 100").ok().lines().count(), 52);
    assert!(scan("--count 0").fails().starts_with("SCAN error: ERR"));
}

#[test]
fn surveys_are_those_of_redis_cli() {
    let server = filled();
    // Before 7.4, names have other quotes; after 8.0, there are more types and sections.
    let survey = |args| {
        cli(server.port(), args)
            .compare_with(|version| ([7, 4]..=[8, 0]).contains(&version))
            .out
    };
    assert!(survey("--hotkeys").contains("hot key found with counter: 17\tkeyname: \"list:"));
    let biggest = survey("--bigkeys");
    assert!(biggest.contains("Biggest string found \"string:39\" has 1521 bytes\n"));
    assert!(biggest.contains("3 lists with 39 items (05.77% of keys, avg size 13.00)\n"));
    let memory = server.ok("MEMORY USAGE string:39").int().unwrap();
    assert!(survey("--memkeys").contains(&format!("\" has {memory} bytes\n")));
    assert!(survey("--memkeys-samples 0 --pattern hash:*").contains("Sampled 7 keys"));
    assert!(survey("--keystats").contains("string     string:39 has 1.49K\n"));
    assert!(survey("--keystats-samples 1 --top 2").contains("--- Top 2 key sizes ---"));
    assert!(
        cli(server.port(), "--bigkeys -n 1")
            .ok()
            .contains("Sampled 0 keys")
    );
    assert!(
        cli(server.port(), "--keystats -n 1")
            .ok()
            .contains("Keys sampled: 0")
    );
}

#[test]
fn hot_keys_need_counters() {
    let server = subject().start();
    server.ok("SET a 1");
    assert!(cli(server.port(), "--hotkeys").fails().contains("LFU"));
}

#[test]
fn an_interrupted_survey_says_where_to_continue() {
    let server = subject().start();
    server.ok("DEBUG POPULATE 5000");
    let running = cli(server.port(), "--keystats --count 1 -i 100").start();
    running.expect("# Ctrl-C to stop the scan.");
    running.interrupt();
    let first = running.finish().out;
    let word_after = |text: &str, label: &str| -> u64 {
        let rest = text.split_once(label).unwrap().1;
        rest.split(['\'', '\n']).next().unwrap().parse().unwrap()
    };
    let cursor = word_after(&first, "--keystats --cursor ");
    let rest = cli(
        server.port(),
        &format!("--keystats --count 1000 --cursor {cursor}"),
    )
    .ok();
    let sampled = [first, rest].map(|report| word_after(&report, "Keys sampled: "));
    assert_eq!(sampled[0] + sampled[1], 5_000);
}
