//! A short run of each measurement with the server under test.

use reprise_tests::server::{free_port, subject_path};
use std::process::{Command, Output};

/// The first of eight ports. Replicas, sentinels and TLS use the next ones, and the tests run at the same time.
fn port() -> String {
    let first = std::iter::repeat_with(free_port).find(|port| port % 8 == 0);
    first.expect("a free port").to_string()
}

/// Runs the program briefly on two servers, of which the second has these further options.
fn run(measurement: &str, second: &str, options: &[&str]) -> Output {
    let server = subject_path().display();
    Command::new(env!("CARGO_BIN_EXE_reprise-bench"))
        .arg(measurement)
        .args([
            format!("first={server}"),
            format!("second={server} {second}"),
        ])
        .args(["--port", &port(), "--client-cores", "0"])
        .args(["--runs", "1", "--seconds", "0.05"])
        .args(options)
        .output()
        .expect("reprise-bench")
}

/// Runs the program with little data. Returns the tables.
fn bench(measurement: &str, options: &[&str]) -> String {
    let Output {
        status,
        stdout,
        stderr,
    } = run(measurement, "", options);
    let [stdout, stderr] =
        [stdout, stderr].map(|bytes| String::from_utf8_lossy(&bytes).into_owned());
    // Whether servers keep up depends on what else the machine does: that is for the reader of the table.
    let measured = status.success() || (measurement == "steady" && status.code() == Some(1));
    assert!(measured, "{stdout}{stderr}");
    stdout
}

/// The numbers in the first row with this name. "-" stands for a missing one.
fn figures(tables: &str, name: &str) -> Vec<f64> {
    let cells = |line: &str| {
        line.trim_matches('|')
            .split('|')
            .map(|cell| cell.trim().to_owned())
            .collect()
    };
    let rows = tables.lines().map(|line| -> Vec<String> { cells(line) });
    let row = rows.into_iter().find(|row| row[0] == name);
    let row = row.unwrap_or_else(|| panic!("no row {name}:\n{tables}"));
    row[1..]
        .iter()
        .filter_map(|cell| cell.parse().ok())
        .collect()
}

#[test]
fn applications_are_measured() {
    let tables = bench("applications", &["--keys", "200", "--batches", "50"]);
    for load in "cache sessions limits jobs ranking streams pages full-cache".split(' ') {
        let [first, second, ratio] = figures(&tables, load)[..] else {
            panic!("{tables}")
        };
        assert!(
            (second / first - ratio).abs() < 0.01 + ratio / 50.0,
            "{tables}"
        );
    }
    assert!(tables.contains("Geometric mean"), "{tables}");
}

#[test]
fn misses_are_measured() {
    // 500 keys that are read again and again, and after each four rounds a scan of more than fit.
    let scan = |round: u32| (0..1500).map(move |key| 10_000 * (round + 1) + key);
    let round = |round| (0..4).flat_map(|_| 0..500).chain(scan(round));
    let trace = String::from_iter((0..4).flat_map(round).map(|key| format!("GET {key}\n")));
    let path = concat!(env!("CARGO_TARGET_TMPDIR"), "/scans.trace");
    std::fs::write(path, trace).unwrap();
    let options = "--column 1 --keys 1000 --policies allkeys-adaptive --estimate --trace";
    let tables = bench("hits", &Vec::from_iter(options.split(' ').chain([path])));
    let [_, misses, to_lru, to_s3_fifo, _, _, _, _] = figures(&tables, "second")[..] else {
        panic!("{tables}")
    };
    // Only the scans miss. LRU misses a quarter of the other requests, too.
    assert!((misses - 3.0 / 7.0).abs() < 0.02, "{tables}");
    assert!(to_lru < 0.8 && to_s3_fifo < 1.05, "{tables}");
}

#[test]
fn an_error_reply_ends_the_measurement_of_applications() {
    let options = ["--keys", "200", "--batches", "50", "--loads", "sessions"];
    let output = run("applications", "--rename-command HINCRBY other", &options);
    let message = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(1), "{message}");
    assert!(message.contains("second, sessions: "), "{message}");
    assert!(message.contains("unknown command 'HINCRBY'"), "{message}");
}

#[test]
fn commands_are_measured() {
    let options = [
        "--keys",
        "100",
        "--pipelines",
        "2",
        "--commands",
        "SET,LPOP,EVAL,PUBLISH_1000",
    ];
    let tables = bench("commands", &options);
    for name in ["SET", "LPOP", "EVAL", "PUBLISH_1000"] {
        assert!(
            !figures(&tables, &format!("{name}, 2")).is_empty(),
            "{tables}"
        );
    }
    let tables = bench(
        "commands",
        &["--keys", "100", "--commands", "GET", "--tls", "--same-core"],
    );
    assert_eq!(tables.matches("GET, 64").count(), 2);
}

#[test]
fn every_command_has_a_case_that_works_or_a_reason() {
    let replies = bench("every", &["--check"]);
    assert!(replies.contains("HLEN h:{k}: [int(10)]"), "{replies}");
}

#[test]
fn the_matching_cases_are_measured() {
    let tables = bench("every", &["--match", "hl*n"]);
    for row in ["hash 10: HLEN h:{k}", "hash 10000: HLEN h:{k}"] {
        assert_eq!(figures(&tables, row).len(), 3, "{tables}");
    }
    assert_eq!(figures(&tables, "all")[0], 2.0, "{tables}");
}

#[test]
fn growth_is_measured_at_ten_times_the_size() {
    let tables = bench("every", &["--match", "ACL USERS", "--growth"]);
    assert_eq!(figures(&tables, "users 1000: ACL USERS").len(), 3);
    assert!(tables.contains("grow faster than their work"), "{tables}");
}

#[test]
fn a_case_that_fails_on_the_last_server_fails_the_run() {
    let output = run("every", "--rename-command PING other", &["--match", "PING"]);
    let [tables, message] =
        [&output.stdout, &output.stderr].map(|out| String::from_utf8_lossy(out));
    assert_eq!(output.status.code(), Some(1), "{message}");
    assert!(message.contains("unknown command 'PING'"), "{message}");
    assert_eq!(figures(&tables, "connection: PING").len(), 1, "{tables}");
}

#[test]
fn doors_are_measured() {
    let tables = bench("doors", &["--keys", "100"]);
    let rows = tables.lines().filter(|line| line.contains(": "));
    let names = rows.filter_map(|row| Some(row.split('|').nth(1)?.trim()));
    // The first is the head of the table.
    let measured: Vec<_> = names
        .skip(1)
        .map(|name| figures(&tables, name).len())
        .collect();
    assert_eq!(measured, [3; 32], "{tables}");
}

#[test]
fn memory_is_measured() {
    let tables = bench("memory", &["--elements", "20000"]);
    let [first, second, _ratio] = figures(&tables, "string of 100 bytes")[..] else {
        panic!("{tables}")
    };
    assert!(first > 50.0 && second > 50.0, "{tables}");
    let left = figures(&tables, "string of 300 bytes, nine in ten deleted");
    assert!(left[0] > 300.0, "{tables}");
    let resident = figures(&tables, "nine in ten strings were deleted");
    assert!(resident[0] > 1.0, "{tables}");
    // So few connections may fit into memory that the process had already, and there is no ratio to nothing.
    let idle = figures(&tables, "idle connection");
    assert_eq!(idle.len(), if idle[0] > 0.0 { 3 } else { 2 }, "{tables}");
}

#[test]
fn snapshots_are_measured() {
    let options = ["--keys", "2000", "--rate", "2000", "--long-string", "1"];
    let tables = bench("snapshot", &options);
    assert_eq!(figures(&tables, "BGSAVE, p99.9").len(), 3);
    assert_eq!(figures(&tables, "full synchronisation, p50").len(), 3);
    assert!(figures(&tables, "loading as a replica").len() >= 2);
}

#[test]
fn files_are_measured() {
    let tables = bench("files", &["--keys", "1000"]);
    assert_eq!(figures(&tables, "seconds by the clock").len(), 3);
    assert!(figures(&tables, "start and load").len() >= 2);
    assert!(figures(&tables, "always, 16").len() >= 2);
}

#[test]
fn threads_are_measured() {
    let tables = bench("threads", &["--keys", "100", "--commands", "GET"]);
    assert!(figures(&tables, "GET, all threads").len() >= 2);
}

#[test]
fn background_work_under_full_load_is_checked() {
    let table = bench("steady", &[]);
    let judged = ["| yes", "| no"].map(|answer| table.matches(answer).count());
    assert_eq!(judged.iter().sum::<usize>(), 10, "{table}");
}

#[test]
fn compression_is_measured() {
    let second = "--value-compression yes --value-compression-idle-time 0";
    let output = run("compression", second, &["--values", "300"]);
    let tables = String::from_utf8_lossy(&output.stdout);
    for row in ["strings: resident MiB", "JSON documents: resident MiB"] {
        assert_eq!(figures(&tables, row).len(), 3, "{output:?}");
    }
}

#[test]
fn the_peak_of_a_cache_is_measured() {
    let tables = bench("limit", &["--megabytes", "3"]);
    for row in [
        "the lengths of new values change",
        "a replica with data is synchronised",
    ] {
        assert!(figures(&tables, row)[0] > 1.0, "{tables}");
    }
}

#[test]
fn stalls_are_measured() {
    let tables = bench("stalls", &["--elements", "1000"]);
    let (waits, turns) = tables.split_once("Longest turn").expect("two tables");
    assert_eq!(figures(waits, "FLUSHALL").len(), 3);
    assert_eq!(figures(turns, "FLUSHALL").len(), 3);
}

#[test]
fn replication_is_measured() {
    let tables = bench("replication", &["--keys", "100"]);
    assert_eq!(
        figures(&tables, "a full synchronisation").len(),
        3,
        "{tables}"
    );
    assert!(
        figures(&tables, "one, if the server can").len() >= 2,
        "{tables}"
    );
    assert_eq!(figures(&tables, "a failover").len(), 3, "{tables}");
}

#[test]
fn the_figures_of_a_page_are_replaced() {
    let path = concat!(env!("CARGO_TARGET_TMPDIR"), "/page.md");
    let options = format!("--port {} --client-cores 0 --runs 1 --match HLEN", port());
    let comment =
        format!("<!-- reprise-bench every {options} PEERS SERVER; The worst/1/ratios -->");
    std::fs::write(
        path,
        format!("Before.\n{comment}\nold\n<!-- end -->\nAfter.\n"),
    )
    .unwrap();
    let servers = ["a", "b"].map(|name| format!("{name}={}", subject_path().display()));
    let mut program = Command::new(env!("CARGO_BIN_EXE_reprise-bench"));
    let output = program.args(["page", path]).args(servers).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    let page = std::fs::read_to_string(path).unwrap();
    let (before, row) = page.split_once("|---|---|\n").expect(&page);
    assert_eq!(
        before,
        format!("Before.\n{comment}\n\n| case | ratio to the best |\n")
    );
    assert!(
        row.starts_with("| hash 10") && row.ends_with(" |\n\n<!-- end -->\nAfter.\n"),
        "{page}"
    );
    assert_eq!(row.lines().count(), 4, "{page}");
}
