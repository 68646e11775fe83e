//! MIGRATE between Reprise and Redis, during writes, and as used by redis-cli to move slots.

use reprise_tests::cluster::Cluster;
use reprise_tests::content::{content, fill};
use reprise_tests::server::Launch;
use reprise_tests::{Conn, Server, Value, oracle, subject};
use std::net::TcpListener;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

fn migrate(from: &Server, to: &Server, rest: &str) -> Value {
    from.run(&format!("MIGRATE 127.0.0.1 {} {rest}", to.port()))
}

/// The content of the first database. Of expiry only whether there is one, because MIGRATE sends the remaining time.
fn held(conn: &mut Conn) -> Vec<(Vec<u8>, String, Value, bool)> {
    let held = content(conn).into_iter().filter(|((db, _), _)| *db == 0);
    held.map(|((_, key), (kind, value, at))| (key, kind, value, at > 0))
        .collect()
}

/// MIGRATE moves all types unchanged. Existing keys are replaced only with REPLACE; otherwise both keys remain. Errors
/// are the same as in Redis.
///
/// Seen in Redis: an import kept existing values on the target where it should have replaced them.
fn migrate_all_types(from: Launch, to: Launch) {
    let (from, to) = (from.start(), to.set("requirepass", "pw").start());
    let (mut source, mut target) = (from.conn(), to.conn());
    assert!(target.run("AUTH pw").is_ok());
    fill(&mut source, 1);
    source.run("SET timed v PX 1000000");
    let before = held(&mut source);
    let keys = source.run("KEYS *").items();
    assert!(keys.len() > 10);
    let port = to.port().to_string();
    let words = [
        "MIGRATE",
        "127.0.0.1",
        &port,
        "",
        "0",
        "9000",
        "AUTH",
        "pw",
        "KEYS",
        "gone",
    ];
    let words = words.map(str::as_bytes).into_iter();
    let words: Vec<&[u8]> = words.chain(keys.iter().map(Value::bytes)).collect();
    let sent = source.cmd(&words);
    assert!(sent.is_ok(), "{sent:?}");
    assert_eq!(source.run("DBSIZE"), Value::Int(0));
    assert!(held(&mut target) == before, "something else came over");
    assert!(target.run("PTTL timed").int() > Some(900_000));

    source.run("SET timed w");
    let busy = "ERR Target instance replied with error: BUSYKEY Target key name already exists.";
    assert_eq!(
        migrate(&from, &to, "timed 0 9000 AUTH2 default pw"),
        Value::error(busy)
    );
    assert!(migrate(&from, &to, "timed 0 9000 COPY REPLACE AUTH pw").is_ok());
    assert_eq!(target.run("GET timed"), Value::bulk("w"));
    assert_eq!(source.run("GET timed"), Value::bulk("w"));
    let range = "ERR Target instance replied with error: ERR DB index is out of range";
    assert_eq!(
        migrate(&from, &to, "timed 99 9000 REPLACE AUTH pw"),
        Value::error(range)
    );
    assert_eq!(source.run("GET timed"), Value::bulk("w"));
    let wrong = "ERR Target instance replied with error: WRONGPASS invalid username-password pair or user is disabled.";
    assert_eq!(
        migrate(&from, &to, "timed 0 9000 AUTH no"),
        Value::error(wrong)
    );
    assert_eq!(migrate(&from, &to, "gone 0 9000"), Value::simple("NOKEY"));
    assert_eq!(
        migrate(&from, &to, "timed 0 9000 KEYS other"),
        Value::error(
            "ERR When using MIGRATE KEYS option, the key argument must be set to the empty string"
        )
    );
    assert_eq!(
        migrate(&from, &to, "timed 0 9000 AUTH"),
        Value::error("ERR syntax error")
    );
}

#[test]
fn migrate_works_to_and_from_redis() {
    let (Some(there), Some(here)) = (oracle(), oracle()) else {
        return;
    };
    migrate_all_types(subject(), there);
    migrate_all_types(here, subject());
}

/// MIGRATE in transactions and scripts: later commands wait for it. Replies, keys, replicated commands and the
/// append-only file are the same as in Redis.
fn migrate_in_transactions_and_scripts(from: Launch, to: Launch) -> Vec<Value> {
    let (from, to) = (from.set("appendonly", "yes").start(), to.start());
    let (mut source, mut target) = (from.conn(), to.conn());
    source.run("MSET a 1 b 2 c 3 d 4 e 5");
    target.run("SET e 6");
    let migrate = |port: u16, rest: &str| format!("MIGRATE 127.0.0.1 {port} {rest}");
    let there = |rest: &str| migrate(to.port(), rest);
    // (Nothing listens on the last port.)
    let nowhere = TcpListener::bind("127.0.0.1:0").expect("a port");
    let dead = nowhere.local_addr().expect("an address").port();
    drop(nowhere);
    let call = |function: &str, command: &str| {
        let words = command.replace(' ', "\",\"");
        let call = format!("redis.call('incr','n'); return redis.{function}(\"{words}\")");
        vec!["EVAL".to_owned(), call, "0".to_owned()]
    };
    let mut told = Vec::new();
    for commands in [
        vec![there("a 0 9000"), "EXISTS a".into(), "INCR b".into()],
        vec![
            there("nokey 0 9000"),
            there("b 0 9000 COPY"),
            there("b 0 9000"),
        ],
        vec![
            there("b 0 9000 REPLACE"),
            migrate(dead, "c 0 9000"),
            "SET f 1".into(),
        ],
    ] {
        told.push(source.run("MULTI"));
        told.extend(commands.iter().map(|command| source.run(command)));
        told.push(source.run("EXEC"));
    }
    for (function, command) in [
        ("call", there("c 0 9000")),
        ("pcall", there("e 0 9000")),
        ("call", there("e 0 9000")),
        ("pcall", migrate(dead, "e 0 9000")),
        ("call", there("e 0 9000 REPLACE")),
    ] {
        let words = call(function, &command);
        let reply = source.cmd(&words);
        told.push(match &reply {
            // (It contains the hash of the script, which depends on the port.)
            Value::Error(text) => {
                let text = String::from_utf8_lossy(text).into_owned();
                Value::error(text.split(" script: ").next().unwrap_or_default())
            }
            _ => reply,
        });
    }
    told.extend([
        source.run("KEYS *"),
        target.run("DBSIZE"),
        target.run("GET e"),
    ]);
    told.push(source.run("DEBUG LOADAOF"));
    told.push(source.run("MGET a b c d e f n"));
    told
}

#[test]
fn migrate_in_transactions_and_scripts_works_as_in_redis() {
    let (Some(there), Some(here), Some(as_here)) = (oracle(), oracle(), oracle()) else {
        return;
    };
    let sorted = |mut told: Vec<Value>| {
        for value in &mut told {
            if let Value::Array(items) = value
                && items.iter().any(|item| *item == Value::bulk("d"))
            {
                items.sort();
            }
        }
        told
    };
    let ours = sorted(migrate_in_transactions_and_scripts(subject(), there));
    let theirs = sorted(migrate_in_transactions_and_scripts(here, as_here));
    for (at, (ours, theirs)) in ours.iter().zip(&theirs).enumerate() {
        assert_eq!(ours, theirs, "reply {at}");
    }
}

/// The target never replies: clients that write the key wait, others do not, and the key remains.
#[test]
fn silent_migrate_target_blocks_only_writers_of_the_key() {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let port = listener.local_addr().expect("an address").port();
    let server = subject().start();
    let (mut mover, mut writer, mut other) = (server.conn(), server.conn(), server.conn());
    other.run("SET key 1");
    mover.send(&["MIGRATE", "127.0.0.1", &port.to_string(), "key", "0", "700"]);
    // MIGRATE has started when it connects.
    let (silent, _) = listener.accept().expect("a connection");
    writer.send(&["INCR", "key"]);
    assert_eq!(other.run("GET key"), Value::bulk("1"));
    assert!(other.run("SET another 1").is_ok());
    if !reprise_tests::server::subject_is_oracle() {
        assert_eq!(writer.try_reply(Duration::from_millis(100)), Ok(None));
    }
    let late = "IOERR error or timeout reading to target instance";
    assert_eq!(mover.reply(), Value::error(late));
    assert_eq!(writer.reply(), Value::Int(2));
    drop(silent);
}

/// Hash tags for the slots 0 to 19, which the first node owns.
const TAGS: [&str; 20] = [
    "afps", "bgdh", "ahwf", "baje", "abeq", "bcqj", "albd", "eajl", "bdbv", "aevm", "bjec", "akqx",
    "bqud", "aaco", "bfyy", "agmb", "agbc", "bfvx", "aaln", "bhqm",
];

/// redis-cli moves slots back and forth while a client increments counters: no increment is lost.
#[test]
fn redis_cli_moves_slots_under_load() {
    let Some(oracle) = oracle() else { return };
    let cluster = Cluster::create(vec![subject(), subject(), oracle], 0);
    let ids: Vec<String> = cluster
        .nodes
        .iter()
        .map(|node| node.run("CLUSTER MYID").text())
        .collect();
    let mut client = cluster.client();
    let names: Vec<String> = (0..100)
        .map(|n| format!("{{{}}}:{n}", TAGS[n % TAGS.len()]))
        .collect();
    for name in &names {
        assert_eq!(client.cmd(&["INCR", name]), Value::Int(1));
    }
    let moving = AtomicBool::new(true);
    let rounds = std::thread::scope(|scope| {
        let counting = scope.spawn(|| {
            let mut round = 1;
            while moving.load(Ordering::Relaxed) {
                round += 1;
                for name in &names {
                    assert_eq!(client.cmd(&["INCR", name]), Value::Int(round), "{name}");
                }
            }
            round
        });
        for (from, to) in [(0, 1), (1, 2), (2, 0)] {
            let report = cluster.cli(&format!(
                "reshard HERE --cluster-from {} --cluster-to {} --cluster-slots 20 --cluster-yes",
                ids[from], ids[to]
            ));
            assert!(!report.contains("ERR"), "{report}");
        }
        moving.store(false, Ordering::Relaxed);
        counting.join().expect("every count is the next")
    });
    assert!(rounds > 1);
    let report = cluster.cli("check HERE");
    assert!(report.contains("[OK] All 16384 slots covered"), "{report}");
}
