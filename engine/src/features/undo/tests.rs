use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use super::state::elements::Content;
use super::state::{Fingerprint, Guards};
use crate::Engine;
use crate::config::{Config, DataConfig};
use crate::face::{Effect, Input, Report};
use crate::history::{Question, Task};
use crate::snapshot::dump;
use crate::testing::{
    NOW, after_ms, collect, conn, engine, engine_with, join, run, run_and_journal, run_at, send,
};

/// A key's fingerprint, and its payload as a quoted word.
fn state(engine: &Engine, key: &str) -> (String, String) {
    let store = &engine.state.keyspace.store;
    let place = store.find(0, store.hasher().key(key.as_bytes()));
    let entry = place.map(|place| store.entry(0, place));
    let payload = entry.map_or(Vec::new(), |entry| dump::payload(entry, engine.config()));
    let escaped = String::from_iter(payload.iter().map(|byte| format!("\\x{byte:02x}")));
    (Fingerprint::of(entry).text(), format!("\"{escaped}\""))
}

fn tasks(engine: &mut Engine) -> Vec<Task> {
    let effects = core::iter::from_fn(|| engine.poll_effect());
    let tasks = effects.filter_map(|effect| match effect {
        Effect::History(task) => Some(task),
        _ => None,
    });
    tasks.collect()
}

/// Executes a command; returns the tasks that it has caused.
fn tasks_of(engine: &mut Engine, command: &str) -> Vec<Task> {
    let request = format!("{command}\r\n");
    let reads = [(conn(), request.as_bytes())];
    let mut turn = engine.receive(&reads);
    while turn.step(NOW) {}
    drop(turn);
    tasks(engine)
}

fn question(engine: &mut Engine, command: &str) -> Question {
    engine.handle(NOW, Input::Report(Report::AnswersHistory));
    let question = (tasks_of(engine, command).into_iter()).find_map(|task| match task {
        Task::Ask(question) => Some(*question),
        _ => None,
    });
    assert_eq!(collect(engine, conn()), "");
    question.expect("it has asked")
}

fn answer(engine: &mut Engine, client: u64, reply: &str) {
    let reply = reply.into();
    engine.handle(NOW, Input::Answer { client, reply });
}

/// Returns its id.
fn plan(engine: &mut Engine) -> String {
    let question = question(engine, "UNDO PLAN COMMAND del");
    answer(engine, question.client, "+planned\r\n");
    assert!(collect(engine, conn()).contains("planned"));
    question.plan
}

/// Makes a mistake on the key `k`, and returns the step that takes it back.
fn step_after(engine: &mut Engine, mistake: &str) -> String {
    let (wanted, payload) = state(engine, "k");
    run(engine, mistake);
    let (expected, plan) = (state(engine, "k").0, plan(engine));
    format!("UNDO RESTORE k undo-1 {plan} {expected} {wanted} {payload}")
}

fn says(engine: &mut Engine, command: &str, reply: &str) {
    let got = run(engine, command);
    assert!(got.contains(reply), "{got} instead of {reply}");
}

#[test]
fn questions_fail_where_nobody_can_wait_or_answer() {
    let engine = &mut engine();
    says(engine, "HISTORY INFO", "-NOHISTORY");
    engine.handle(NOW, Input::Report(Report::AnswersHistory));
    says(
        engine,
        "EVAL \"return redis.call('history', 'info')\" 0",
        "not allowed from script",
    );
    run(engine, "MULTI");
    run(engine, "UNDO PLAN COMMAND del");
    assert!(tasks_of(engine, "EXEC").is_empty());
    assert!(collect(engine, conn()).contains("cannot wait for the recording"));
}

#[test]
fn only_the_client_that_has_asked_waits() {
    let engine = &mut engine();
    let question = question(engine, "HISTORY KEY k COUNT 1");
    assert_eq!((question.command, question.args.len()), ("history|key", 3));
    assert_eq!(run(engine, "ECHO behind"), "");
    let other = join(engine, 1);
    assert!(send(engine, other, NOW, "PING").contains("PONG"));
    answer(engine, question.client, ":1\r\n");
    let replies = run(engine, "ECHO last");
    assert!(replies.starts_with(":1 $6 behind $4 last"), "{replies}");
    engine.invariants();
}

#[test]
fn plans_end_with_an_error_their_client_or_time() {
    let engine = &mut engine();
    let is_noting = |engine: &Engine| engine.state.keyspace.reader::<Guards>().is_some();
    let failing = question(engine, "UNDO PLAN x");
    answer(engine, failing.client, "-ERR no\r\n");
    assert!(collect(engine, conn()).contains("-ERR no") && !is_noting(engine));

    let ids = Vec::from_iter((0..9).map(|_| plan(engine)));
    says(engine, &format!("UNDO NEXT {} 0", ids[0]), "no such plan");
    engine.handle(after_ms(599_000), Input::Tick);
    assert!(is_noting(engine));
    engine.handle(after_ms(601_000), Input::Tick);
    assert!(!is_noting(engine));

    let left = question(engine, "UNDO PLAN x");
    let reason = String::new();
    engine.handle(
        NOW,
        Input::Closed {
            conn: conn(),
            reason,
        },
    );
    core::assert_matches!(
        &tasks(engine)[..],
        [Task::Cancel(client), Task::EndPlan(plan)] if *client == left.client && *plan == left.plan
    );
    assert!(!is_noting(engine));
}

#[test]
fn a_step_is_journalled_as_restore_or_del_and_only_once() {
    let engine = &mut engine();
    run(engine, "SET k good EX 100");
    let step = step_after(engine, "SET k bad");
    let (reply, journal) = run_and_journal(engine, NOW, &step);
    assert!(reply.contains("+RESTORED"), "{reply}");
    assert!(
        journal.last().unwrap().starts_with("RESTORE k "),
        "{journal:?}"
    );
    says(engine, "GET k", "good");
    says(engine, "TTL k", ":100");
    let (reply, journal) = run_and_journal(engine, NOW, &step);
    assert!(reply.contains("+DONE") && journal.is_empty());

    run(engine, "DEL k");
    let step = step_after(engine, "SET k new");
    let (reply, journal) = run_and_journal(engine, NOW, &step);
    assert!(reply.contains("+DELETED") && journal.last().unwrap() == "DEL k");
}

#[test]
fn a_write_after_the_plan_stays_even_if_it_leaves_no_trace() {
    for writes in [&["SET k new"][..], &["SET k new", "DEL k"], &["FLUSHALL"]] {
        let engine = &mut engine();
        run(engine, "SET k good");
        let step = step_after(engine, "DEL k");
        writes.iter().for_each(|write| drop(run(engine, write)));
        says(engine, &format!("{step} EXACT"), "+CHANGED");
        says(engine, &step.replace(" none ", " * "), "+CHANGED");
    }
}

#[test]
fn without_its_guard_a_step_goes_by_the_value() {
    let (planner, owner) = (&mut engine(), &mut engine());
    run(planner, "HSET k a 1 b 2");
    let step = step_after(planner, "HDEL k a") + " EXACT";
    run(owner, "HSET k b 3");
    says(owner, &step, "+CHANGED");
    run(owner, "HSET k b 2");
    says(owner, &step, "+RESTORED");
    says(
        owner,
        "UNDO RESTORE k undo-1 other * none ''",
        "has not watched",
    );
    run(owner, "UNDO WATCH");
    says(owner, "UNDO RESTORE k undo-1 other * none ''", "+DELETED");
}

#[test]
fn expiry_is_no_write_and_what_would_have_expired_stays_gone() {
    let engine = &mut engine();
    run(engine, "SET k good");
    let step = step_after(engine, "PEXPIRE k 5");
    run_at(engine, after_ms(10), "GET k");
    assert!(run_at(engine, after_ms(10), &step).contains("+RESTORED"));

    run(engine, "PEXPIRE k 50");
    let step = step_after(engine, "PERSIST k");
    assert!(run_at(engine, after_ms(60), &step).contains("+EXPIRED"));
    says(engine, "DBSIZE", ":0");
}

#[test]
fn a_large_value_is_restored_in_steps() {
    let engine = &mut engine_with(Config {
        data: DataConfig {
            long_command_step: 8,
            ..DataConfig::default()
        },
        ..Config::default()
    });
    (0..600).for_each(|n| drop(run(engine, &format!("SADD k member-{n}"))));
    let step = step_after(engine, "DEL k");
    let (reply, journal) = run_and_journal(engine, NOW, &step);
    assert!(reply.contains("+RESTORED"), "{reply}");
    assert_eq!(
        journal
            .iter()
            .filter(|it| it.starts_with("RESTORE"))
            .count(),
        1
    );
    says(engine, "SCARD k", ":600");
    engine.invariants();
}

#[test]
fn a_guard_that_cannot_note_more_keys_refuses_steps() {
    let engine = &mut engine();
    run(engine, "SET k good");
    let step = step_after(engine, "DEL k");
    (0..=Guards::KEYS_MAX).for_each(|n| drop(run(engine, &format!("SET {n} x"))));
    says(engine, &step, "run it again");
}

#[test]
fn steps_need_the_rights_of_what_they_do() {
    let engine = &mut engine();
    run(engine, "SET k good");
    let step = step_after(engine, "DEL k");
    for rules in ["+@all -restore ~*", "+@all %W~*", "+@all ~other"] {
        run(engine, &format!("ACL SETUSER default resetkeys {rules}"));
        says(engine, &step, "-NOPERM");
    }
    run(engine, "ACL SETUSER default resetkeys ~a* %R~b* -del");
    let rights = question(engine, "HISTORY CHANGES").rights;
    assert!(rights.may_read(0, b"b") && !rights.may_read(0, b"c"));
    assert!(rights.may_restore(0, b"a") && !rights.may_restore(0, b"b"));
    assert!(!rights.may_delete(0, b"a"));
}

#[test]
fn a_library_is_restored_unless_it_has_changed() {
    let engine = &mut engine();
    let code =
        |n| format!("\"#!lua name=lib\\nredis.register_function('f', function() return {n} end)\"");
    let step = format!("UNDO FUNCTION lib undo-1 none {}", code(1));
    let (reply, journal) = run_and_journal(engine, NOW, &step);
    assert!(reply.contains("+RESTORED"), "{reply}");
    assert!(journal.last().unwrap().starts_with("FUNCTION LOAD REPLACE"));
    says(engine, &step, "+DONE");
    run(engine, &format!("FUNCTION LOAD REPLACE {}", code(2)));
    says(engine, &step, "+CHANGED");
    says(engine, "FCALL f 0", ":2");
}

#[test]
fn an_index_is_changed_only_if_it_is_as_expected() {
    let engine = &mut engine();
    let step = "UNDO DEFINE undo-1 FT.CREATE i none FT.CREATE i SCHEMA t TEXT";
    let (reply, journal) = run_and_journal(engine, NOW, step);
    assert!(reply.contains("+OK"), "{reply}");
    assert_eq!(journal.last().unwrap(), "FT.CREATE i SCHEMA t TEXT");
    says(engine, step, "+CHANGED");
    says(
        engine,
        "UNDO DEFINE undo-1 x i * FT.DROPINDEX i DD",
        "syntax",
    );
    says(engine, "UNDO DEFINE undo-1 x i * FLUSHALL SYNC", "syntax");
    run(engine, "ACL SETUSER default resetkeys ~app:*");
    let guess = "UNDO DEFINE undo-1 FT.CREATE i 0 FT.CREATE j PREFIX 1 app: SCHEMA t TEXT";
    says(engine, guess, "NOPERM");
}

#[test]
fn a_fingerprint_tells_the_deadlines_of_fields_apart() {
    let engine = &mut engine();
    run(engine, "HSETEX k EX 100 FIELDS 1 a 1");
    let before = state(engine, "k").0;
    run(engine, "HEXPIRE k 5 FIELDS 1 a");
    assert_ne!(state(engine, "k").0, before);
}

#[test]
fn damaged_steps_are_refused() {
    let engine = &mut engine();
    for (words, error) in [
        ("k label p none none ''", "syntax"),
        ("k undo-1 p 1@ none ''", "syntax"),
        ("k undo-1 p none 1@-1 ''", "syntax"),
        ("k undo-1 p none none '' FLAGS", "syntax"),
        ("k undo-1 p none 1@0 garbage", "payload"),
    ] {
        says(engine, &format!("UNDO RESTORE {words}"), error);
    }
}

#[test]
fn a_step_restores_some_fields_of_a_hash_unless_they_have_changed() {
    let of_fields = |engine: &Engine| {
        let store = &engine.state.keyspace.store;
        let found = store.find_entry(0, store.hasher().key(b"k"));
        let names = [b"a", b"b", b"c"].into_iter().map(|name| &name[..]);
        Fingerprint::of_fields(found.map(|it| it.1), names).text()
    };
    let engine = &mut engine();
    run(engine, "HSET k a 1 b 2 other 3");
    run(engine, "HPEXPIREAT k 4000000000000 FIELDS 1 b");
    let (whole, wanted) = (state(engine, "k").0, of_fields(engine));
    run(engine, "HDEL k a");
    run(engine, "HSET k b 2 c 4");
    let step = format!(
        "UNDO RESTORE k undo-1 elsewhere {} {wanted} '' FIELDS 3 a 0 1 b 4000000000000 2 c -1 ''",
        of_fields(engine)
    );
    for wrong in ["FIELDS 0", "FIELDS 1 a 0", "FIELDS 1 a -2 v", "FLAGS 1"] {
        says(engine, &format!("{step} {wrong}"), "-ERR syntax");
    }
    run(engine, "HSET k c 5");
    says(engine, &step, "+CHANGED");
    run(engine, "HSET k c 4");
    let (reply, effects) = run_and_journal(engine, NOW, &step);
    assert_eq!(reply, "+RESTORED");
    let expected = [
        "MULTI",
        "HSET k a 1 b 2",
        "HPEXPIREAT k 4000000000000 FIELDS 1 b",
        "HDEL k c",
        "EXEC",
    ];
    assert_eq!(effects, expected);
    assert_eq!(state(engine, "k").0, whole);
    says(engine, &step, "+DONE");

    run(engine, "DEL k");
    let step = step.replace("elsewhere", &plan(engine));
    says(engine, &format!("{step} EXACT"), "+CHANGED");
}

/// The words for an element of a step, which expects it to have this text.
fn element(operation: &str, name: &str, expected: Option<&str>, text: &str) -> String {
    let content = expected.map(|text| Content::lasting(text.as_bytes()));
    let digest = Content::digest(content.as_ref());
    format!("{operation} '{name}' {digest:x} '{text}' 0")
}

/// A step on the key `k`, of a plan that is made now.
fn element_step(engine: &mut Engine, kind: &str, elements: &[String]) -> String {
    let (plan, count, elements) = (plan(engine), elements.len(), elements.join(" "));
    format!("UNDO RESTORE k undo-1 {plan} * none '' EXACT ELEMENTS {kind} {count} {elements}")
}

#[test]
fn a_step_writes_the_elements_that_nobody_has_written_since_in_one_transaction() {
    let engine = &mut engine();
    run(engine, "HSET k a 0 b 0 new 0 n 15");
    let elements = [
        element("SET", "a", Some("0"), "1"),
        element("SET", "b", Some("0"), "2"),
        element("ADD", "n", Some("15"), "-5"),
        element("DEL", "new", Some("0"), ""),
    ];
    let step = element_step(engine, "hash", &elements);
    run(engine, "HSET k b 0 other 1");
    run(engine, "HINCRBY k n 1");
    let (reply, journal) = run_and_journal(engine, NOW, &step);
    assert_eq!(reply, "+PARTLY");
    assert_eq!(
        journal,
        ["MULTI", "HSET k a 1", "HSET k n 11", "HDEL k new", "EXEC"]
    );
    run(engine, "HINCRBY k n 4");
    let (reply, journal) = run_and_journal(engine, NOW, &step);
    assert!(reply == "+CHANGED" && journal.is_empty(), "{reply}");
    engine.invariants();
}

#[test]
fn increments_are_not_taken_from_a_counter_that_has_begun_anew() {
    for writes in [
        &["SET k 4"][..],
        &["DEL k", "INCRBY k 4"],
        &["PEXPIRE k 1"],
        &["FLUSHALL", "INCRBY k 4"],
    ] {
        let engine = &mut engine();
        run(engine, "SET k 5");
        let step = element_step(engine, "string", &[element("ADD", "", Some("5"), "-5")]);
        writes.iter().for_each(|write| drop(run(engine, write)));
        run_at(engine, after_ms(10), "INCR k");
        assert_eq!(
            run_at(engine, after_ms(10), &step),
            "+CHANGED",
            "{writes:?}"
        );
    }
    let (planner, owner) = (&mut engine(), &mut engine());
    let step = element_step(planner, "string", &[element("ADD", "", Some("5"), "-5")]);
    run(owner, "SET k 5");
    says(owner, &step, "has not watched");
    let whole = step_after(planner, "INCRBY k 5") + " RECEIPT undo:1";
    says(owner, &whole, "has not watched");
}

#[test]
fn a_path_counts_as_written_with_what_is_around_it_and_within_it() {
    for (write, reply) in [
        ("JSON.SET k $.o.q 1", "+RESTORED"),
        ("JSON.SET k $.o.p.x 0", "+CHANGED"),
        (r#"JSON.SET k $.o '{"p":{"x":0}}'"#, "+CHANGED"),
        ("JSON.SET k $..x 0", "+CHANGED"),
    ] {
        let engine = &mut engine();
        run(engine, r#"JSON.SET k $ '{"o":{"p":{"x":0}}}'"#);
        let elements = [element("SET", r#"$["o"]["p"]"#, Some(r#"{"x":0}"#), "1")];
        let step = element_step(engine, "ReJSON-RL", &elements);
        run(engine, write);
        says(engine, &step, reply);
    }
}

#[test]
fn a_guard_without_room_for_elements_goes_by_keys() {
    let engine = &mut engine();
    run(engine, "HSET k a 0");
    let step = element_step(engine, "hash", &[element("SET", "a", Some("0"), "1")]);
    (0..Guards::KEYS_MAX).for_each(|n| drop(run(engine, &format!("HSET k {n} x"))));
    says(engine, &step, "+CHANGED");
}

#[test]
fn damaged_elements_are_refused() {
    let engine = &mut engine();
    for words in [
        "RESTORE k undo-1 p * none '' ELEMENTS list 1 SET a 0 v 0",
        "RESTORE k undo-1 p * none '' ELEMENTS hash 2 SET a 0 v 0",
        "RESTORE k undo-1 p * none '' ELEMENTS hash 1 ADD a 0 x 0",
        "RESTORE k undo-1 p * none '' ELEMENTS zset 1 SET a 0 1 5",
        "RESTORE k undo-1 p * none '' ELEMENTS ReJSON-RL 1 SET $..a 0 1 0",
        "RESTORE k undo-1 p * none '' RECEIPT other ELEMENTS hash 1 DEL a 0 '' 0",
        "DELETE k undo-1 p * ELEMENTS hash 1 SET a 0 v 0",
    ] {
        says(engine, &format!("UNDO {words}"), "-ERR syntax");
    }
}
