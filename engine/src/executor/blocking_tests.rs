//! Blocked commands, compared with Redis 8: they are executed again like new ones, and counted when they end.

use alloc::format;
use alloc::string::String;

use crate::Engine;
use crate::face::ConnId;
use crate::testing::*;

/// An engine with two more clients, of which the first has sent `command` and waits.
fn waiting(setup: &str, command: &str) -> (Engine, ConnId, ConnId) {
    let mut engine = engine();
    let (a, b) = (join(&mut engine, 1), join(&mut engine, 2));
    if !setup.is_empty() {
        run(&mut engine, setup);
    }
    assert_eq!(send(&mut engine, a, NOW, command), "");
    (engine, a, b)
}

/// Executes commands in one transaction.
fn transaction(engine: &mut Engine, commands: &[&str]) {
    run(engine, "MULTI");
    for command in commands {
        assert_eq!(run(engine, command), "+QUEUED");
    }
    run(engine, "EXEC");
}

/// A command's line in INFO's `commandstats`, without the times.
fn counts(engine: &mut Engine, command: &str) -> String {
    let stats = run(engine, "INFO commandstats");
    let line = stats.split(' ').find_map(|line| {
        let counts = line.strip_prefix(&format!("cmdstat_{command}:"))?;
        let (calls, rest) = counts.split_once(",usec=")?;
        Some(format!("{calls}{}", &rest[rest.find(",rej")?..]))
    });
    line.unwrap_or_default()
}

#[test]
fn repeated_command_takes_the_first_of_its_keys() {
    for (waits, changes, answer) in [
        (
            "BLPOP a b c 0",
            ["RPUSH c 1", "RPUSH b 2", "RPUSH a 3"],
            "*2 $1 a $1 3",
        ),
        (
            "BZPOPMIN a b c 0",
            ["ZADD c 1 x", "ZADD b 2 y", "ZADD a 3 z"],
            "*3 $1 a $1 z $1 3",
        ),
        (
            "XREAD BLOCK 0 STREAMS a b $ $",
            ["XADD b 1-1 f v", "XADD a 2-2 f v", "SET c x"],
            "*2 *2 $1 a *1 *2 $3 2-2 *2 $1 f $1 v *2 $1 b *1 *2 $3 1-1 *2 $1 f $1 v",
        ),
        (
            "BLPOP a b 0",
            ["SET a x", "RPUSH b 1", "SET c x"],
            "-WRONGTYPE Operation against a key holding the wrong kind of value",
        ),
    ] {
        let (mut engine, a, _) = waiting("", waits);
        transaction(&mut engine, &changes);
        assert_eq!(collect(&mut engine, a), answer, "{waits}");
    }
}

#[test]
fn repeated_command_is_refused_like_a_new_one() {
    let (mut engine, a, _) = waiting("", "BLMOVE k l LEFT LEFT 0");
    transaction(&mut engine, &["RPUSH k 1", "CONFIG SET maxmemory 1"]);
    let refusal = "-OOM command not allowed when used memory > \\'maxmemory\\'.";
    assert_eq!(collect(&mut engine, a), refusal);
    assert_eq!(run(&mut engine, "LRANGE k 0 -1"), "*1 $1 1");
    let rejected = "calls=0,rejected_calls=1,failed_calls=0";
    assert_eq!(counts(&mut engine, "blmove"), rejected);
    // The client does not wait any more.
    assert_eq!(send(&mut engine, a, NOW, "PING"), "+PONG");
}

#[test]
fn repeated_command_waits_for_the_end_of_a_pause() {
    let (mut engine, a, b) = waiting("", "BLPOP k 0");
    send(&mut engine, b, NOW, "XREAD BLOCK 0 STREAMS s $");
    transaction(
        &mut engine,
        &["RPUSH k 1", "XADD s 1-1 f v", "CLIENT PAUSE 50 WRITE"],
    );
    assert_eq!(collect(&mut engine, a), "");
    // (Reads go on.)
    assert_ne!(collect(&mut engine, b), "");
    assert_eq!(wait(&mut engine, a, after_ms(60)), "*2 $1 k $1 1");
}

#[test]
fn waiting_command_is_counted_when_it_ends() {
    let once = "calls=1,rejected_calls=0,failed_calls=0";
    let (mut engine, a, _) = waiting("", "BLPOP k 0");
    assert_eq!(counts(&mut engine, "blpop"), "");
    run(&mut engine, "RPUSH k 1");
    assert_eq!(collect(&mut engine, a), "*2 $1 k $1 1");
    assert_eq!(counts(&mut engine, "blpop"), once);

    run(&mut engine, "CONFIG RESETSTAT");
    assert_eq!(send(&mut engine, a, NOW, "BLPOP k 0.01"), "");
    assert_eq!(wait(&mut engine, a, after_ms(20)), "*-1");
    assert_eq!(counts(&mut engine, "blpop"), once);

    let waits = "XREADGROUP GROUP g c BLOCK 0 STREAMS s >";
    let (mut engine, a, _) = waiting("XGROUP CREATE s g $ MKSTREAM", waits);
    run(&mut engine, "DEL s");
    assert!(collect(&mut engine, a).starts_with("-NOGROUP No such key"));
    let failed = "calls=1,rejected_calls=0,failed_calls=1";
    assert_eq!(counts(&mut engine, "xreadgroup"), failed);
}

#[test]
fn slow_log_has_a_waiting_command_after_the_one_that_ended_it() {
    let (mut engine, ..) = waiting("CONFIG SET slowlog-log-slower-than 0", "BLPOP k 0");
    run(&mut engine, "RPUSH k 1");
    let log = run(&mut engine, "SLOWLOG GET");
    let place = |name: &str| log.find(name).unwrap_or(usize::MAX);
    // (The latest entry is the first.)
    assert!(place("BLPOP") < place("RPUSH"), "{log}");
    assert_eq!(log.matches("BLPOP").count(), 1);
}

#[test]
fn skipped_reply_is_that_of_the_blocked_command() {
    let mut engine = engine();
    let a = join(&mut engine, 1);
    send(&mut engine, a, NOW, "CLIENT REPLY SKIP");
    assert_eq!(send(&mut engine, a, NOW, "BLPOP k 0"), "");
    run(&mut engine, "RPUSH k 1 2");
    assert_eq!(collect(&mut engine, a), "");
    assert_eq!(send(&mut engine, a, NOW, "LPOP k"), "$1 2");
}

#[test]
fn blocking_commands_return_at_once_in_scripts() {
    let mut engine = engine();
    for command in [
        "'blpop','k',0",
        "'blmove','k','l','left','left',0",
        "'bzpopmin','k',0",
        "'xread','block',0,'streams','k','$'",
    ] {
        let script = format!("EVAL \"return redis.call({command})\" 0");
        assert_eq!(run(&mut engine, &script), "$-1", "{command}");
    }
    run(&mut engine, "RPUSH k 1");
    let script = "EVAL \"return redis.call('blpop',KEYS[1],0)\" 1 k";
    assert_eq!(run(&mut engine, script), "*2 $1 k $1 1");
}

/// The key stays until something deletes it.
#[test]
fn expired_keys_wake_nobody() {
    let (mut engine, a, _) = waiting("", "BRPOP k 0");
    run(&mut engine, "DEBUG SET-ACTIVE-EXPIRE 0");
    for command in ["SELECT 1", "RPUSH k 1", "PEXPIRE k 100"] {
        run(&mut engine, command);
    }
    assert_eq!(
        send(&mut engine, conn(), after_ms(200), "SWAPDB 0 1"),
        "+OK"
    );
    assert_eq!(collect(&mut engine, a), "");
    assert_eq!(send(&mut engine, a, after_ms(200), ""), "");
    let keys = |engine: &mut Engine, db| {
        send(engine, conn(), after_ms(200), &format!("SELECT {db}"));
        send(engine, conn(), after_ms(200), "DBSIZE")
    };
    assert_eq!(keys(&mut engine, 0), ":1");
}

#[test]
fn a_served_client_gets_another_turn_only_if_it_has_more_requests() {
    for (requests, has_more) in [("BLPOP list 0", false), ("BLPOP list 0\r\nPING", true)] {
        for is_in_one_turn in [false, true] {
            let mut engine = engine();
            let (waiter, first) = (join(&mut engine, 1), format!("{requests}\r\n"));
            let reads = [(waiter, first.as_bytes()), (conn(), b"RPUSH list a\r\n")];
            for reads in reads.chunks(1 + usize::from(is_in_one_turn)) {
                let mut turn = engine.receive(reads);
                while turn.step(NOW) {}
            }
            assert_eq!(engine.state.sessions.clients.resuming(), has_more);
        }
    }
}
