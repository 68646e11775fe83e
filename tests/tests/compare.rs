//! The comparison with today's Redis and Valkey (see `reprise_tests::compare`), and tests that it finds differences.

use reprise_tests::compare::{Bench, Pair, compare, launch, table};
use reprise_tests::server::{Launch, Server};
use reprise_tests::{Value, oracle, peers, proxy};

/// Enough to test each command some hundred times within a minute.
const COMMANDS: u64 = 20_000;

/// Fewer, because two more servers judge the differences to Valkey.
const COMMANDS_FOR_VALKEY: u64 = 6_000;

#[test]
fn replies_are_the_same_as_from_redis() {
    if let Some(redis) = peers::redis() {
        replies_are_the_same(redis, COMMANDS);
    }
}

#[test]
fn replies_are_the_same_as_from_valkey() {
    if let Some(valkey) = peers::valkey() {
        replies_are_the_same(valkey, COMMANDS_FOR_VALKEY);
    }
}

fn replies_are_the_same(peer: Launch, commands: u64) {
    let bench = Bench::start(peer, true);
    let outcome = compare(&bench.pair, 1, commands, 20, &[]);
    let findings: Vec<String> = outcome.findings.iter().map(ToString::to_string).collect();
    assert!(
        findings.is_empty(),
        "{} commands differ:\n\n{}",
        findings.len(),
        findings.join("\n\n")
    );
    assert!(
        outcome.compared.len() > 60,
        "only {:?} were compared",
        outcome.compared.keys()
    );
    assert!(
        outcome.absent.is_empty(),
        "only the real server has {:?}",
        outcome.absent
    );
}

#[test]
fn wrong_replies_are_found_and_shrunk() {
    let (Some(honest), Some(oracle)) = (oracle(), oracle()) else {
        return;
    };
    let (honest, oracle) = (launch(honest), launch(oracle));
    // The reply is wrong only for a value that an earlier command wrote, so the shortest script has two steps.
    let liar = proxy::start(honest.port(), |args, reply| match reply {
        Value::Int(n) if n > 5 && args[0].eq_ignore_ascii_case(b"STRLEN") => Value::Int(n + 1),
        reply => reply,
    });
    let pair = Pair::new(liar.unwrap(), oracle.port());
    let only = ["strlen", "set", "append"].map(String::from);
    let outcome = compare(&pair, 1, 200_000, 1, &only);
    let finding = outcome.findings.first().expect("the lie is found");
    assert_eq!(finding.command(), "strlen");
    assert!(finding.script.steps.len() <= 3, "not shrunk:\n{finding}");
    assert!(
        matches!((&finding.difference.subject, &finding.difference.oracle), (Value::Int(a), Value::Int(b)) if *a == b + 1)
    );
}

#[test]
fn wrong_error_messages_are_found() {
    let (Some(honest), Some(oracle)) = (oracle(), oracle()) else {
        return;
    };
    let (honest, oracle) = (launch(honest), launch(oracle));
    let liar = proxy::start(honest.port(), |args, reply| match &reply {
        Value::Error(text)
            if args[0].eq_ignore_ascii_case(b"HGET") && text.starts_with(b"WRONGTYPE") =>
        {
            Value::error("WRONGTYPE Operation against a key holding the wrong kind of value.")
        }
        _ => reply,
    });
    let pair = Pair::new(liar.unwrap(), oracle.port());
    let only = ["hget", "set", "multi", "exec"].map(String::from);
    let outcome = compare(&pair, 1, 200_000, 1, &only);
    let finding = outcome.findings.first().expect("the lie is found");
    assert!(finding.script.steps.len() <= 4, "not shrunk:\n{finding}");
}

#[test]
fn tables_name_existing_commands() {
    let (Some(redis), Some(valkey)) = (peers::redis_from([8, 8]), peers::valkey()) else {
        return;
    };
    let (redis, valkey) = (launch(redis), launch(valkey));
    let names = |peer: &Server| peer.ok("COMMAND LIST").items();
    let known: Vec<String> = [names(&redis), names(&valkey)]
        .concat()
        .iter()
        .map(|name| name.text().to_lowercase())
        .collect();
    for (name, _) in table::POLICIES {
        assert!(known.iter().any(|known| known == name), "{name}");
        assert!(
            table::excuse(name).is_none(),
            "{name} has a policy and an excuse"
        );
    }
    for (name, why) in table::EXCUSED {
        let container = name.trim_matches('|');
        let fits = |known: &String| known == name || known.split('|').any(|word| word == container);
        assert!(known.iter().any(fits), "{name}");
        assert!(!why.is_empty(), "{name}");
    }
}
