//! The start of a Sentinel, and whom it trusts.

use crate::Engine;
use crate::config::Config;
use crate::config::file::Loader;
use crate::face::{
    Address, ConnId, DiskError, DiskErrorKind, DiskReply, DiskRequest, Effect, Input, Listener,
};
use crate::testing::{NOW, after_ms, send};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

fn connects(effect: &Effect) -> bool {
    matches!(effect, Effect::Connect { .. })
}

/// A sentinel that watches a primary at 10.0.0.1, with these further lines.
fn sentinel(lines: &[&str]) -> Engine {
    let mut loader = Loader::new(Config {
        sentinel_mode: true,
        config_file: "etc/sentinel.conf".into(),
        protected_mode: false,
        ..Config::default()
    });
    let _ = (loader.line(1, b"sentinel monitor m 10.0.0.1 6379 2")).unwrap();
    for line in lines {
        let _ = loader.line(2, line.as_bytes()).unwrap();
    }
    Engine::new(loader.finish().unwrap(), [7; 32], NOW)
}

/// What a Sentinel does after this result of the sync of its directory. Until then it connects to nobody.
fn effects_after_sync(result: Result<DiskReply, DiskError>) -> Vec<Effect> {
    let mut engine = sentinel(&[]);
    let tick = |engine: &mut Engine, ms| {
        engine.handle(after_ms(ms), Input::Tick);
        Vec::from_iter(core::iter::from_fn(|| engine.poll_effect()))
    };

    let effects = tick(&mut engine, 1000);
    assert!(!effects.iter().any(connects));
    let first = effects.into_iter().find_map(|effect| match effect {
        Effect::Disk { op, request } => Some((op, request)),
        _ => None,
    });
    let (op, request) = first.unwrap();
    assert_eq!(request, DiskRequest::SyncDir { path: "etc".into() });

    engine.handle(after_ms(1000), Input::Disk { op, result });
    tick(&mut engine, 2000)
}

#[test]
fn it_tells_nobody_of_its_file_until_that_is_durable() {
    assert!(effects_after_sync(Ok(DiskReply::Done)).iter().any(connects));
}

#[test]
fn a_failed_sync_is_logged_and_does_not_keep_it_from_starting() {
    let effects = effects_after_sync(Err(DiskError {
        kind: DiskErrorKind::Io,
        written: 0,
        message: "Input/output error".into(),
    }));
    let names_cause = |effect: &Effect| matches!(effect, Effect::Log { text, .. } if text.contains("Input/output error"));
    assert!(effects.iter().any(names_cause) && effects.iter().any(connects));
}

const WITH_PASSWORD: &[&str] = &["sentinel auth-pass m secret", "user admin on >pw +@all"];
const STRANGER: [u8; 4] = [10, 0, 0, 9];

/// The reply to the last of these commands, which a client at this address sends to a sentinel at 10.0.0.2.
fn last_reply(lines: &[&str], peer: [u8; 4], commands: &[&str]) -> String {
    let (mut engine, conn) = (sentinel(lines), ConnId::accepted(0, 0));
    engine.handle(NOW, Input::Tick);
    let accepted = Input::Accepted {
        conn,
        listener: Listener::Tcp,
        peer: Address::Ip((peer, 50_000).into()),
        local: Address::Ip(([10, 0, 0, 2], 26379).into()),
    };
    engine.handle(NOW, accepted);
    let replies = commands.iter().map(|c| send(&mut engine, conn, NOW, c));
    Vec::from_iter(replies).pop().unwrap()
}

#[test]
fn a_stranger_cannot_change_a_sentinel_that_knows_a_password() {
    for command in [
        "SENTINEL REMOVE m",
        "SENTINEL SET m quorum 9",
        "SENTINEL FAILOVER m",
        "SENTINEL CONFIG GET *",
        "ACL SETUSER mine on nopass +@all",
        "CLIENT PAUSE 100000",
        "SHUTDOWN",
    ] {
        let reply = last_reply(WITH_PASSWORD, STRANGER, &[command]);
        assert!(reply.starts_with("-DENIED"), "{command}: {reply}");
    }
}

#[test]
fn known_machines_and_users_can_change_a_sentinel() {
    let reset = "SENTINEL RESET m";
    for peer in [[127, 0, 0, 1], [10, 0, 0, 2], [10, 0, 0, 1]] {
        assert_eq!(last_reply(WITH_PASSWORD, peer, &[reset]), ":1");
    }
    let logged_in = last_reply(WITH_PASSWORD, STRANGER, &["AUTH admin pw", reset]);
    assert_eq!(logged_in, ":1");
    assert_eq!(last_reply(&[], STRANGER, &[reset]), ":1");
}

/// The sentinel would send the password to the primary that the message names.
#[test]
fn a_strangers_hello_message_names_no_new_primary() {
    let id = "f".repeat(40);
    let hello = format!("PUBLISH __sentinel__:hello 10.0.0.9,26379,{id},5,m,10.0.0.9,6379,5");
    let commands = [&hello, "SENTINEL GET-MASTER-ADDR-BY-NAME m"];
    assert!(last_reply(WITH_PASSWORD, STRANGER, &commands).contains("10.0.0.1"));
    assert!(last_reply(WITH_PASSWORD, [10, 0, 0, 1], &commands).contains("10.0.0.9"));
}

/// Seen in Redis and Valkey: the words of a hello message became further directives in the sentinel's file.
#[test]
fn a_hello_message_whose_words_a_file_cannot_hold_is_ignored() {
    let (names, id) = (["sentinel resolve-hostnames yes"], "f".repeat(40));
    let learnt = |(host, id, primary): (&str, &str, &str), question: &str| {
        let hello =
            format!("PUBLISH __sentinel__:hello \"{host},26379,{id},5,m,{primary},6379,5\"");
        last_reply(&names, STRANGER, &[&hello, question])
    };
    let (others, primary) = ("SENTINEL SENTINELS m", "SENTINEL GET-MASTER-ADDR-BY-NAME m");
    assert!(learnt(("10.0.0.9", &id, "10.0.0.8"), primary).contains("10.0.0.8"));
    for word in ["a b", "a\\nport 1", "a\\\"", "a\\x00"] {
        assert_eq!(learnt((word, &id, "10.0.0.1"), others), "*0", "{word}");
        assert_eq!(
            learnt(("10.0.0.9", word, "10.0.0.1"), others),
            "*0",
            "{word}"
        );
        assert!(
            learnt(("10.0.0.9", &id, word), primary).contains("10.0.0.1"),
            "{word}"
        );
    }
}
