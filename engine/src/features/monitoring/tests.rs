//! HOTKEYS, the limits of SLOWLOG, fields of INFO, and directives about what is shown.

use alloc::string::String;
use alloc::vec::Vec;

use crate::Engine;
use crate::config::Config;
use crate::face::ConnId;
use crate::testing::*;

/// Executes a request that takes this long.
fn run_for(engine: &mut Engine, conn: ConnId, micros: u64, request: &str) -> String {
    let words = crate::resp::split_words(request.as_bytes()).unwrap();
    let words: Vec<&[u8]> = words.iter().map(Vec::as_slice).collect();
    let mut bytes = Vec::new();
    crate::resp::write_command(&mut bytes, &words);
    let reads = [(conn, &bytes[..])];
    let mut turn = engine.receive(&reads);
    turn.step(NOW);
    let mut after = NOW;
    after.mono_us += micros;
    after.unix_us += micros;
    while turn.step(after) {}
    drop(turn);
    collect(engine, conn)
}

#[test]
fn hotkeys_counts_time_and_bytes_by_key() {
    let mut engine = engine();
    let client = join(&mut engine, 1);
    assert_eq!(run(&mut engine, "HOTKEYS GET"), "$-1");
    run_for(&mut engine, client, 9000, "SET before x");
    assert_eq!(
        run(&mut engine, "HOTKEYS START METRICS 2 CPU NET COUNT 2"),
        "+OK"
    );
    for _ in 0..3 {
        run_for(&mut engine, client, 100, "SET hot x");
    }
    run_for(&mut engine, client, 400, "MSET left 1 right 2");
    run_for(&mut engine, client, 1000, "PING");
    let shown = run(&mut engine, "HOTKEYS GET");
    for field in [
        "$15 tracking-active :1",
        "$14 selected-slots *1 *2 :0 :16383",
        // Commands without keys do not count.
        "$25 all-commands-all-slots-us :700",
        "$14 by-cpu-time-us *4 $3 hot :300 $4 left :200",
        // Request and reply of SET have 29 and 5 bytes.
        "$12 by-net-bytes *4 $3 hot :102 ",
    ] {
        assert!(shown.contains(field), "{field}: {shown}");
    }
    assert!(!shown.contains("before") && !shown.contains("selected-slots-us"));
    assert!(run(&mut engine, "HOTKEYS RESET").contains("in progress"));
    assert!(run(&mut engine, "HOTKEYS START METRICS 1 CPU").contains("already in progress"));
    assert!(run(&mut engine, "INFO hotkeys").contains("hotkeys-tracking-active:1"));
    assert_eq!(run(&mut engine, "HOTKEYS STOP"), "+OK");
    assert_eq!(run(&mut engine, "HOTKEYS STOP"), "$-1");
    run_for(&mut engine, client, 5000, "SET after x");
    let stopped = run(&mut engine, "HOTKEYS GET");
    assert!(stopped.contains("$15 tracking-active :0"), "{stopped}");
    assert!(!stopped.contains("after"), "{stopped}");
    assert_eq!(run(&mut engine, "HOTKEYS RESET"), "+OK");
    assert_eq!(run(&mut engine, "HOTKEYS GET"), "$-1");
}

#[test]
fn hotkeys_stops_after_its_duration() {
    let mut engine = engine();
    run(&mut engine, "HOTKEYS START METRICS 1 NET DURATION 2");
    run_at(&mut engine, after_ms(1999), "SET early x");
    run_at(&mut engine, after_ms(2000), "SET late x");
    let shown = run_at(&mut engine, after_ms(5000), "HOTKEYS GET");
    assert!(shown.contains("$15 tracking-active :0"), "{shown}");
    assert!(
        shown.contains("$22 collection-duration-ms :2000"),
        "{shown}"
    );
    assert!(
        shown.contains("early") && !shown.contains("late"),
        "{shown}"
    );
}

#[test]
fn hotkeys_start_refuses_invalid_options() {
    let mut engine = engine();
    for (options, error) in [
        ("", "METRICS parameter is required"),
        ("COUNT 5 METRICS 1 CPU", "METRICS parameter is required"),
        ("METRICS 3 CPU", "METRICS count must be > 0 and <= 2"),
        ("METRICS 2 CPU", "METRICS count does not match"),
        ("METRICS 2 CPU CPU", "METRICS CPU defined more than once!"),
        ("METRICS 1 DISK", "METRICS no valid metrics passed"),
        ("METRICS 1 CPU NET", "syntax error"),
        ("METRICS 1 CPU COUNT 65", "COUNT must be between 1 and 64"),
        ("METRICS 1 CPU DURATION 0", "DURATION must be between 1 and"),
        ("METRICS 1 CPU SAMPLE 0", "SAMPLE ratio must be positive"),
        ("METRICS 1 CPU SLOTS 1 5", "cannot be used in non-cluster"),
    ] {
        let reply = run(&mut engine, &alloc::format!("HOTKEYS START {options}"));
        assert!(reply.contains(error), "{options}: {reply}");
    }
    assert_eq!(run(&mut engine, "HOTKEYS GET"), "$-1");
}

#[test]
fn slowlog_keeps_as_much_of_a_command_as_configured() {
    let mut engine = engine();
    run(
        &mut engine,
        "CONFIG SET slowlog-log-slower-than 0 slowlog-entry-max-argc 3 slowlog-entry-max-string-len 4",
    );
    run(&mut engine, "SET key value");
    run(&mut engine, "DEL a b c");
    let log = run(&mut engine, "SLOWLOG GET 2");
    assert!(
        log.contains("*3 $3 DEL $1 a $22 ... (2 more arguments)") && log.contains(" :4 :0 *8 "),
        "{log}"
    );
    assert!(
        log.contains("*3 $3 SET $3 key $22 valu... (1 more bytes)"),
        "{log}"
    );
    let stats = run(&mut engine, "INFO stats");
    assert!(!stats.contains("slowlog_commands_count:0"), "{stats}");
    run(&mut engine, "CONFIG SET slowlog-log-slower-than -1");
    run(&mut engine, "CONFIG RESETSTAT");
    assert!(run(&mut engine, "INFO stats").contains("slowlog_commands_count:0"));
}

#[test]
fn info_tells_who_is_active_and_what_is_paused() {
    let mut engine = engine();
    let others: Vec<ConnId> = (1..=3).map(|n| join(&mut engine, n)).collect();
    send(&mut engine, others[0], after_ms(9_500), "PING");
    let clients = run_at(&mut engine, after_ms(10_000), "INFO clients");
    assert!(clients.contains("active_clients:2"), "{clients}");
    assert!(clients.contains("paused_reason:none"), "{clients}");
    run(&mut engine, "CLIENT PAUSE 500 WRITE");
    let clients = run(&mut engine, "INFO clients");
    assert!(
        clients.contains("paused_actions:write paused_timeout_milliseconds:500"),
        "{clients}"
    );
}

#[test]
fn servers_with_one_hash_seed_order_keys_alike() {
    let hash = |seed: [u8; 32], hash_seed: &str| {
        let config = Config {
            hash_seed: hash_seed.into(),
            ..Config::default()
        };
        let engine = Engine::new(config, seed, NOW);
        engine.state.keyspace.store.hasher().hash(b"key")
    };
    assert_eq!(hash([1; 32], "shared"), hash([2; 32], "shared"));
    assert_ne!(hash([1; 32], "shared"), hash([1; 32], "other"));
    assert_ne!(hash([1; 32], ""), hash([2; 32], ""));
}

#[test]
fn hotkeys_top_k_reports_the_last_complete_window() {
    let e = &mut engine();
    run(
        e,
        "CONFIG SET hotkeys-top-k 2 hotkeys-sampling-percentage 100 hotkeys-window-seconds 2",
    );
    for (command, times) in [
        ("GET a", 4),
        ("GET cold", 1),
        ("SELECT 3", 1),
        ("MGET a a", 4),
    ] {
        (0..times).for_each(|_| drop(run(e, command)));
    }
    assert_eq!(run(e, "HOTKEYS GET"), "*0");
    assert_eq!(
        run_at(e, after_ms(2000), "HOTKEYS GET"),
        "*2 *6 $3 key $1 a $2 db :3 $3 qps :4 *6 $3 key $1 a $2 db :0 $3 qps :2"
    );
    assert_eq!(run_at(e, after_ms(4000), "HOTKEYS GET"), "*0");
}
