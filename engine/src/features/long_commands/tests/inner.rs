//! Long commands in transactions and scripts.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use proptest::prelude::*;

use super::{CHANGES, POPS, READS, STORES, comparable, filled, finish};
use crate::Engine;
use crate::face::{ConnId, Input};
use crate::testing::*;

pub(super) fn transaction(commands: &[&str]) -> String {
    format!("MULTI\r\n{}\r\nEXEC", commands.join("\r\n"))
}

pub(super) fn script(commands: &[&str]) -> String {
    let call = |command: &&str| match command.starts_with("EVAL") {
        true => "0".into(),
        false => format!("redis.pcall('{}')", command.trim().replace(' ', "', '")),
    };
    let calls: Vec<String> = commands.iter().map(call).collect();
    format!("EVAL \"return {{{}}}\" 0", calls.join(", "))
}

pub(super) fn ask(e: &mut Engine, client: ConnId, request: &str) -> String {
    send_raw(e, client, format!("{request}\r\n").as_bytes())
}

/// Adds what a client receives until no long command is left.
pub(super) fn completed(e: &mut Engine, client: ConnId, begun: &str) -> String {
    format!("{begun} {}", finish(e, client)).trim().into()
}

pub(super) fn any_command() -> impl Strategy<Value = &'static str> {
    let other = prop::sample::select(&["SELECT 1", "SELECT 0", "PING", "GET k1", "INCR k2"][..]);
    let of = |commands| prop::sample::select(commands);
    // (Database 2 has the order of the requests.)
    let change = of(CHANGES).prop_map(|c| if c == "FLUSHALL" { "FLUSHDB" } else { c });
    prop_oneof![3 => of(READS), 3 => of(STORES), 1 => of(POPS), 1 => change, 1 => other]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(250))]

    #[test]
    fn each_request_gives_what_it_would_at_its_place_among_the_others(
        requests in prop::collection::vec((any::<bool>(), prop::collection::vec(any_command(), 1..5)), 1..5),
        (step, len) in (1u32..300, prop_oneof![Just(20usize), Just(200)]),
    ) {
        let (mut e, mut plain) = (filled(step, len), filled(0, len));
        // Each tells its place in its last but one reply.
        let text = |(is_script, commands): &(bool, Vec<&str>)| {
            let end = ["SELECT 2", "INCR order", "SELECT 0"];
            let all = [&commands[..], &end].concat();
            if *is_script { script(&all) } else { transaction(&all) }
        };
        let requests: Vec<String> = requests.iter().map(text).collect();
        let clients: Vec<ConnId> = (1..).take(requests.len()).map(|n| join(&mut e, n)).collect();
        let begun: Vec<String> = clients.iter().zip(&requests).map(|(c, r)| ask(&mut e, *c, r)).collect();
        let mut replies: Vec<(String, &String)> = (0..requests.len())
            .map(|at| (completed(&mut e, clients[at], &begun[at]), &requests[at]))
            .collect();
        replies.sort_by_key(|(reply, _)| reply.rsplit(' ').nth(1).map(String::from));
        for (reply, request) in replies {
            let expected = ask(&mut plain, conn(), request);
            prop_assert_eq!(comparable(request, &reply), comparable(request, &expected), "{}", request);
        }
        prop_assert_eq!(run(&mut e, "DEBUG DIGEST"), run(&mut plain, "DEBUG DIGEST"));
        e.invariants();
    }
}

#[test]
fn others_are_served_during_each_long_command_of_a_transaction() {
    for command in (READS.iter().chain(STORES).chain(POPS)).filter(|c| !c.ends_with(" x")) {
        let mut e = filled(10, 300);
        let client = join(&mut e, 1);
        let begun = ask(
            &mut e,
            client,
            &transaction(&["GET k2", command, "ECHO end"]),
        );
        assert!(!begun.ends_with("end"), "{command}");
        assert_eq!(send(&mut e, conn(), NOW, "INCR k1"), ":2");
        assert!(finish(&mut e, client).ends_with("end"), "{command}");
    }
}

#[test]
fn others_are_served_during_the_first_write_of_a_script() {
    for command in STORES {
        let mut e = filled(10, 300);
        let client = join(&mut e, 1);
        assert_eq!(ask(&mut e, client, &script(&["GET k1", command])), "");
        assert_eq!(send(&mut e, conn(), NOW, "INCR k1"), ":2");
        assert!(finish(&mut e, client).starts_with("*2 $1 2 "), "{command}");
    }
}

#[test]
fn a_prepared_result_is_taken_by_its_own_command_only() {
    let mut e = filled(10, 200);
    let client = join(&mut e, 1);
    let choice = "redis.call('exists', 'flag') == 0 and 'sunionstore' or 'sinterstore'";
    let request = format!("EVAL \"return redis.call({choice}, 'd', 's', 't')\" 0");
    assert_eq!(ask(&mut e, client, &request), "");
    send(&mut e, conn(), NOW, "SET flag 1");
    assert_eq!(finish(&mut e, client), ":100");
    assert!(e.state.long.prepared.is_none());
}

#[test]
fn a_prepared_result_is_not_computed_again() {
    for request in [transaction, script].map(|of| of(&["SUNIONSTORE d s t"])) {
        let mut e = filled(10, 200);
        ask(&mut e, conn(), &request);
        // A set that was begun with the old limit stays a table.
        let other = join(&mut e, 1);
        send(
            &mut e,
            other,
            NOW,
            "CONFIG SET set-max-listpack-entries 1000",
        );
        assert_eq!(finish(&mut e, conn()), "*1 :300");
        assert_eq!(run(&mut e, "OBJECT ENCODING d"), "$9 hashtable");
    }
}

#[test]
fn what_has_had_an_effect_is_not_repeated() {
    let store = "SUNIONSTORE d s t";
    for first in ["INCR k1", "PUBLISH news hello", "FLUSHDB", "PFCOUNT p"] {
        for request in [transaction, script].map(|of| of(&[first, store, "ECHO end"])) {
            let mut e = filled(10, 200);
            let begun = ask(&mut e, conn(), &request);
            assert!(
                completed(&mut e, conn(), &begun).ends_with("end"),
                "{request}"
            );
            let name = first.split(' ').next().unwrap().to_lowercase();
            assert!(run(&mut e, "INFO commandstats").contains(&format!("_{name}:calls=1,")));
        }
    }
    let library = |name: &str, before: &str, count: &str| {
        let body = format!("{count} redis.call('sunionstore', 'd', 's', 't') return n");
        format!(
            "FUNCTION LOAD \"#!lua name={name}\\n{before} redis.register_function('{name}', function() {body} end)\""
        )
    };
    let mut e = filled(10, 200);
    ask(
        &mut e,
        conn(),
        &library("counts", "local n = 0", "n = n + 1"),
    );
    ask(&mut e, conn(), &library("pure", "", "local n = 7"));
    assert_eq!(run(&mut e, "FCALL counts 0"), ":1");
    assert_eq!(ask(&mut e, conn(), "FCALL pure 0"), "");
    assert_eq!(finish(&mut e, conn()), ":7");
}

#[test]
fn a_repeated_script_draws_the_same_random_numbers() {
    let request =
        "EVAL \"local n = math.random(1e6) redis.call('sunionstore', 'd', 's', 't') return n\" 0";
    let mut e = filled(10, 200);
    assert_eq!(ask(&mut e, conn(), request), "");
    assert_eq!(
        finish(&mut e, conn()),
        ask(&mut filled(0, 200), conn(), request)
    );
}

#[test]
fn a_postponed_transaction_still_watches_its_keys() {
    let mut e = filled(10, 200);
    let client = join(&mut e, 1);
    ask(&mut e, client, "WATCH k1");
    ask(&mut e, client, &transaction(&["SUNIONSTORE d s t"]));
    send(&mut e, conn(), NOW, "INCR k1");
    assert_eq!(finish(&mut e, client), "*-1");
    assert_eq!(run(&mut e, "EXISTS d"), ":0");
}

#[test]
fn postponed_requests_are_counted_once() {
    for (name, request) in [
        ("exec", transaction as fn(&[&str]) -> String),
        ("eval", script),
    ] {
        let mut e = filled(10, 200);
        run(&mut e, "CONFIG RESETSTAT");
        let client = join(&mut e, 1);
        let pipeline = request(&["SUNIONSTORE d s t", "INCR k1"]) + "\r\nGET k1";
        ask(&mut e, client, &pipeline);
        assert!(e.works_for(client));
        assert_eq!(finish(&mut e, client), "*2 :300 :2 $1 2");
        let info = run(&mut e, "INFO commandstats");
        for name in [name, "sunionstore", "incr"] {
            assert!(info.contains(&format!("_{name}:calls=1,")), "{info}");
        }
    }
}

#[test]
fn a_postponed_request_waits_for_a_pause_and_keeps_its_place() {
    for request in [transaction, script].map(|of| of(&["SUNIONSTORE d s t"])) {
        let mut e = filled(10, 200);
        let client = join(&mut e, 1);
        ask(&mut e, client, &format!("{request}\r\nSCARD d"));
        send(&mut e, conn(), NOW, "CLIENT PAUSE 1000 WRITE");
        assert_eq!(finish(&mut e, client), "");
        send(&mut e, conn(), NOW, "CLIENT UNPAUSE");
        assert_eq!(finish(&mut e, client), "*1 :300 :300");
    }
}

#[test]
fn an_invalidation_follows_the_whole_reply_of_a_transaction() {
    let mut e = filled(10, 200);
    let client = join(&mut e, 1);
    ask(&mut e, client, "HELLO 3\r\nCLIENT TRACKING ON");
    let reads = ["SINTERCARD 2 s t", "SINTERCARD 2 t s", "DEL s"];
    let begun = ask(&mut e, client, &transaction(&reads));
    assert_eq!(
        completed(&mut e, client, &begun),
        "+OK +QUEUED +QUEUED +QUEUED *3 :100 :100 :1 >2 $10 invalidate *1 $1 s"
    );
}

#[test]
fn all_work_ends_with_the_connection() {
    let store = ["KEYS *", "SUNIONSTORE d s t"];
    for request in [
        transaction(&["KEYS *", "HGETALL h", "KEYS k*"]),
        transaction(&store),
        script(&store[1..]),
    ] {
        let mut e = filled(10, 200);
        let conn = join(&mut e, 1);
        ask(&mut e, conn, &request);
        assert!(e.has_long_command());
        let reason = String::new();
        e.handle(NOW, Input::Closed { conn, reason });
        assert!(!e.has_long_command() && !e.state.keyspace.store.is_listing());
        assert_eq!(run(&mut e, "EXISTS d"), ":0");
        e.invariants();
    }
}
