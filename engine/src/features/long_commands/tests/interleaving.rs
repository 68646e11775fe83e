//! Other clients in the middle of a transaction or script.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use proptest::prelude::*;

use super::inner::{any_command, ask, completed, script, transaction};
use super::{POPS, READS, STORES, comparable, filled, finish};
use crate::Engine;
use crate::face::{ConnId, Input};
use crate::features::long_commands::state::used_keys::USES_MAX;
use crate::testing::*;

const STORE: &str = "SUNIONSTORE d s t";

fn scripted_transaction(commands: &[&str]) -> String {
    let scripts: Vec<String> = commands.iter().map(|command| script(&[command])).collect();
    transaction(&scripts.iter().map(String::as_str).collect::<Vec<_>>())
}

const FORMS: [fn(&[&str]) -> String; 3] = [transaction, script, scripted_transaction];

/// An engine that has run `setup` and is in the middle of a request, and the client of that.
fn suspended(setup: &str, request: &str) -> (Engine, ConnId) {
    let mut e = filled(10, 200);
    ask(&mut e, conn(), setup);
    let client = join(&mut e, 1);
    ask(&mut e, client, request);
    assert!(e.state.suspended.interleaving.is_some(), "{request}");
    (e, client)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(300))]

    #[test]
    fn a_command_that_passes_gives_what_it_would_before_the_request(
        form in prop::sample::select(&FORMS[..]),
        before in prop::collection::vec(any_command(), 0..3),
        long in prop_oneof![3 => prop::sample::select(STORES), 1 => prop::sample::select(READS)],
        after in prop::collection::vec(any_command(), 0..3),
        others in prop::collection::vec(any_command(), 1..12),
    ) {
        let (mut e, mut plain) = (filled(10, 150), filled(0, 150));
        let request = form(&[&["INCR k2"], &before[..], &[long], &after].concat());
        let begun = ask(&mut e, conn(), &request);
        // Only commands that may use any key keep everybody out.
        let uses_any = |c: &&str| c.contains('*') || c.contains("SCAN") || c.starts_with(['E', 'F']) || c.starts_with("SWAPDB");
        let is_open = !before.iter().chain([&long]).chain(&after).any(uses_any);
        let others = ["INCR free"].into_iter().chain(others);
        for (n, command) in (1..).zip(others) {
            if !e.state.suspended.owns_data() {
                break;
            }
            let (client, twin) = (join(&mut e, n), join(&mut plain, n));
            // One step of a turn, and no long commands: it is executed now, or not at all.
            e.state.config.long_command_step = 0;
            let line = format!("{command}\r\n");
            e.receive(&[(client, line.as_bytes())]).step(NOW);
            e.state.config.long_command_step = 10;
            let reply = collect(&mut e, client);
            prop_assert!(!reply.is_empty() || !is_open || command != "INCR free");
            if !reply.is_empty() {
                let expected = ask(&mut plain, twin, command);
                prop_assert_eq!(comparable(command, &reply), comparable(command, &expected), "{}", command);
            }
            e.handle(NOW, Input::Closed { conn: client, reason: String::new() });
        }
        let (reply, expected) = (completed(&mut e, conn(), &begun), ask(&mut plain, conn(), &request));
        prop_assert_eq!(comparable(&request, &reply), comparable(&request, &expected));
        prop_assert_eq!(run(&mut e, "DEBUG DIGEST"), run(&mut plain, "DEBUG DIGEST"));
        e.invariants();
    }
}

#[test]
fn others_are_served_during_each_long_read_of_a_script() {
    for read in READS.iter().chain(POPS).filter(|c| !c.ends_with(" x")) {
        let (mut e, mut plain) = (filled(10, 300), filled(0, 300));
        let (client, request) = (join(&mut e, 1), script(&["INCR k1", read]));
        assert_eq!(ask(&mut e, client, &request), "", "{read}");
        assert_eq!(ask(&mut e, conn(), "PING"), "+PONG", "{read}");
        let (reply, expected) = (finish(&mut e, client), ask(&mut plain, conn(), &request));
        assert_eq!(comparable(read, &reply), comparable(read, &expected));
        e.invariants();
    }
}

#[test]
fn what_a_script_reads_in_steps_is_not_written_before_its_end() {
    let count = "SINTERCARD 2 s t";
    let (mut e, client) = suspended("CONFIG RESETSTAT", &script(&[count, count]));
    assert_eq!(
        ask(&mut e, conn(), "INCR k9\r\nSCARD s\r\nDEL s"),
        ":10 :200"
    );
    assert_eq!(finish(&mut e, client), "*2 :100 :100");
    assert_eq!(collect(&mut e, conn()), ":1");
    assert!(run(&mut e, "LATENCY HISTOGRAM sintercard").contains(" calls :2 "));
}

#[test]
fn a_script_gets_the_error_of_a_read_in_steps() {
    let (mut e, client) = suspended("RPUSH l word", "EVAL \"redis.call('sort', 'l')\" 0");
    assert!(finish(&mut e, client).starts_with("-ERR One or more scores"));
    assert!(run(&mut e, "INFO errorstats").contains("ERR:count=1"));
}

#[test]
fn the_key_of_a_condition_is_not_written_while_its_transaction_is_suspended() {
    let mut e = filled(10, 200);
    let client = join(&mut e, 1);
    for line in ["MULTI", "INCR k1", STORE, "EXEC NX lock"] {
        ask(&mut e, client, line);
    }
    assert_eq!(ask(&mut e, conn(), "INCR k9"), ":10");
    assert_eq!(ask(&mut e, conn(), "SET lock 1"), "");
    assert_eq!(finish(&mut e, client), "*2 :2 :300");
}

#[test]
fn a_transaction_that_is_postponed_for_its_first_write_checks_its_conditions_again() {
    let mut e = filled(10, 200);
    let client = join(&mut e, 1);
    for line in ["MULTI", STORE, "EXEC NX lock"] {
        ask(&mut e, client, line);
    }
    assert_eq!(ask(&mut e, conn(), "SET lock 1"), "+OK");
    assert_eq!(finish(&mut e, client), "*-1");
    assert_eq!(ask(&mut e, conn(), "EXISTS d"), ":0");
}

#[test]
fn only_commands_that_conflict_wait() {
    let pass = [
        "PING",
        "INCR k9",
        "GET k2",
        "SCARD s",
        "GET d",
        "PUBLISH news 1",
        "BITOP OR k8 k2",
    ];
    let wait = [
        "GET k1",
        "INCR k2",
        "SADD s new",
        "DEL d",
        "DBSIZE",
        "SORT q BY k*",
        "MULTI",
        "EVAL return 0",
        "CONFIG RESETSTAT",
    ];
    for form in FORMS {
        let (mut e, client) = suspended("SET d old", &form(&["INCR k1", "GET k2", STORE]));
        for command in pass {
            assert_ne!(ask(&mut e, conn(), command), "", "{command}");
        }
        let waiting: Vec<ConnId> = (2..).take(wait.len()).map(|n| join(&mut e, n)).collect();
        for (other, command) in waiting.iter().zip(wait) {
            assert_eq!(ask(&mut e, *other, command), "", "{command}");
            assert!(e.works_for(*other) && e.works_for(client));
        }
        assert!(finish(&mut e, client).ends_with(":300"));
        assert!(
            waiting
                .iter()
                .all(|other| !collect(&mut e, *other).is_empty())
        );
    }
}

#[test]
fn a_command_waits_if_it_could_tell_that_it_has_passed() {
    let plain = transaction(&["INCR k1", STORE, "INCR k3"]);
    for (setup, request, command) in [
        ("PING", &plain, "INCR k3"),
        (
            "PING",
            &script(&["XLEN x", "INCR k1", STORE]),
            "XREADGROUP GROUP readers new NOACK COUNT 1 STREAMS x 999",
        ),
        ("HELLO 3\r\nCLIENT TRACKING ON", &plain, "GET k3"),
        (
            "HELLO 3\r\nPSUBSCRIBE *\r\nCONFIG SET notify-keyspace-events KA",
            &plain,
            "GET k3",
        ),
        ("PEXPIRE s 5", &plain, "SCARD s"),
        ("BLPOP jobs 0", &plain, "RPUSH jobs 1"),
        ("PING", &format!("WATCH k9\r\n{plain}"), "INCR k9"),
        ("PING", &script(&["PUBLISH news 1", STORE]), "GET k9"),
        ("PING", &script(&["DBSIZE", "INCR k1", STORE]), "SET new 1"),
    ] {
        let (mut e, _) = suspended(setup, request);
        let other = join(&mut e, 2);
        assert_eq!(
            send(&mut e, other, after_ms(9), command),
            "",
            "{setup} {command}"
        );
        assert_ne!(finish(&mut e, other), "");
    }
}

#[test]
fn a_request_with_very_many_keys_locks_all() {
    for (keys, reply) in [(USES_MAX - 9, ":10"), (USES_MAX, "")] {
        let reads = format!("for n = 1, {keys} do redis.call('get', 'other' .. n) end");
        let writes = "redis.call('incr', 'k1') redis.call('sunionstore', 'd', 's', 't')";
        let (mut e, _) = suspended("PING", &format!("EVAL \"{reads} {writes}\" 0"));
        assert_eq!(ask(&mut e, conn(), "INCR k9"), reply);
    }
}

#[test]
fn a_write_keeps_its_permissions_when_a_user_with_fewer_passes() {
    for form in FORMS {
        let mut e = filled(10, 200);
        let (client, other) = (join(&mut e, 1), join(&mut e, 2));
        for (conn, user, keys) in [(client, "all", "~* -flushall"), (other, "few", "~k9")] {
            ask(
                &mut e,
                conn,
                &format!("ACL SETUSER {user} on nopass +@all {keys}"),
            );
            assert_eq!(ask(&mut e, conn, &format!("AUTH {user} x")), "+OK");
        }
        ask(&mut e, client, &form(&["INCR k1", "SORT n GET # STORE d"]));
        assert!(e.state.suspended.interleaving.is_some());
        assert_eq!(ask(&mut e, other, "GET k9"), "$1 9");
        assert!(finish(&mut e, client).ends_with(":200"));
    }
}

#[test]
fn nothing_is_evicted_and_writes_that_need_room_wait() {
    let setup = "CONFIG SET maxmemory 1gb maxmemory-policy allkeys-random";
    let (mut e, _) = suspended(setup, &transaction(&["INCR k1", STORE]));
    e.state.config.maxmemory = 1;
    assert_eq!(ask(&mut e, conn(), "GET k9\r\nINCR k9"), "$1 9");
    assert_eq!(e.state.stats.evicted, 0);
}

#[test]
fn what_has_passed_is_journalled_before_the_request() {
    for form in FORMS {
        let mut e = filled(10, 200);
        let (client, request) = (join(&mut e, 1), form(&["INCR k1", STORE]) + "\r\n");
        e.state.keyspace.effects.wanted = true;
        let reads = [(client, request.as_bytes())];
        let mut turn = e.receive(&reads);
        while turn.step(NOW) {}
        drop(turn);
        assert_eq!(
            effects_of(&mut e, "INCR k9"),
            ["INCR k9", "MULTI", "INCR k1", STORE, "EXEC"]
        );
    }
}

#[test]
fn a_request_is_completed_without_its_client() {
    for form in FORMS {
        let (mut e, conn) = suspended(
            "PING",
            &form(&[
                "INCR k1",
                "SORT n BY k* STORE e",
                "KEYS *",
                STORE,
                "INCR k1",
            ]),
        );
        e.handle(
            NOW,
            Input::Closed {
                conn,
                reason: String::new(),
            },
        );
        finish(&mut e, conn);
        assert_eq!(
            ["GET k1", "LLEN e", "SCARD d"].map(|c| run(&mut e, c)),
            ["$1 3", ":200", ":300"]
        );
        e.invariants();
    }
}

#[test]
fn a_transaction_whose_client_has_left_keeps_its_watches_until_it_ends() {
    let request = format!("WATCH k9\r\n{}", transaction(&["INCR k1", STORE]));
    let (mut e, conn) = suspended("PING", &request);
    let reason = String::new();
    e.handle(NOW, Input::Closed { conn, reason });
    assert_eq!(e.state.keyspace.watches.watchers(), 1);
    e.quick_invariants();
    finish(&mut e, conn);
    assert_eq!(e.state.keyspace.watches.watchers(), 0);
    e.invariants();
}

#[test]
fn a_signal_to_shut_down_waits_for_the_request() {
    let (mut e, client) = suspended("PING", &transaction(&["INCR k1", STORE]));
    e.handle(NOW, Input::Shutdown { signal: "SIGTERM" });
    while e.state.suspended.owns_data() {
        assert!(!e.state.pauses.shutting_down);
        wait(&mut e, client, NOW);
    }
    assert!(e.state.pauses.shutting_down);
}

#[test]
fn the_time_of_others_does_not_make_a_script_busy() {
    let (mut e, client) = suspended("PING", &script(&["INCR k1", STORE, STORE, "HKEYS h"]));
    assert_eq!(ask(&mut e, conn(), "GET k1"), "");
    while e.state.suspended.owns_data() {
        wait(&mut e, client, after_ms(60_000));
        assert!(e.state.suspended.busy().is_none());
    }
    assert_eq!(wait(&mut e, conn(), after_ms(60_000)), "$1 2");
}

#[test]
fn a_write_journals_the_expiry_of_its_key_also_if_a_pause_has_begun_meanwhile() {
    for write in ["INCR k1".into(), script(&["INCR k1"])] {
        let mut e = filled(0, 1);
        ask(
            &mut e,
            conn(),
            &format!("PEXPIRE k1 5\r\nMULTI\r\nCLIENT PAUSE 1000 WRITE\r\n{write}"),
        );
        let (_, effects) = run_and_journal(&mut e, after_ms(9), "EXEC");
        assert_eq!(effects, ["MULTI", "DEL k1", "INCR k1", "EXEC"]);
    }
}
