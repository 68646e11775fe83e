//! ACL commands against recorded replies of Redis, and cases with several connections.

use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};

use crate::config::Config;
use crate::face::{
    Address, ConnId, DiskError, DiskErrorKind, DiskReply, DiskRequest, Effect, Input, Listener,
};
use crate::testing::{NOW, after_ms, collect, compare, conn, engine, join, run, send, shown};
use crate::{Engine, client};

#[test]
fn replies_match_redis() {
    // The recorded Redis had no modules. The categories of modules follow Redis's own.
    let all = crate::registry::CATEGORIES;
    let of_modules = all[21..]
        .iter()
        .map(|(_, name)| format!(" ${} {name}", name.len()));
    let recorded = include_str!("../../../golden/acl.txt")
        .replace("*21 $8 keyspace", &format!("*{} $8 keyspace", all.len()))
        .replace(
            "$9 scripting\n",
            &format!("$9 scripting{}\n", of_modules.collect::<String>()),
        );
    compare(&recorded);
}

/// The connections that the engine closes.
fn closed(engine: &mut Engine) -> Vec<ConnId> {
    let mut closed = Vec::new();
    while let Some(effect) = engine.poll_effect() {
        if let Effect::Close { conn } = effect {
            closed.push(conn);
        }
    }
    closed
}

/// Sends a command and ignores its effects.
fn send_ignoring_effects(engine: &mut Engine, conn: ConnId, command: &str) {
    let line = format!("{command}\r\n");
    let reads = [(conn, line.as_bytes())];
    let mut turn = engine.receive(&reads);
    while turn.step(NOW) {}
}

/// Changed rules apply to connected clients at once.
///
/// Seen in Redis: queued commands and subscriptions outlived the permission for them.
#[test]
fn changed_rules_apply_to_connected_clients() {
    let mut engine = engine();
    let (a, b) = (join(&mut engine, 1), join(&mut engine, 2));
    send(&mut engine, a, NOW, "ACL SETUSER u on nopass +@all ~*");
    for conn in [a, b] {
        assert_eq!(send(&mut engine, conn, NOW, "AUTH u x"), "+OK");
    }
    assert_eq!(send(&mut engine, b, NOW, "SET k 1"), "+OK");
    send(&mut engine, b, NOW, "MULTI");
    assert_eq!(send(&mut engine, b, NOW, "SET k 2"), "+QUEUED");
    assert_eq!(send(&mut engine, b, NOW, "GET k"), "+QUEUED");
    assert_eq!(send(&mut engine, a, NOW, "ACL SETUSER u -set"), "+OK");
    assert_eq!(
        send(&mut engine, b, NOW, "EXEC"),
        "*2 -NOPERM ACLs rules changed between the moment the transaction was accumulated and the EXEC call. \
         This command is no longer allowed for the following reason: no permission to execute the command or \
         subcommand $1 1"
    );
    assert!(send(&mut engine, b, NOW, "SET k 2").starts_with("-NOPERM"));
    send(&mut engine, a, NOW, "ACL SETUSER u +@all allchannels");
    assert_eq!(send(&mut engine, b, NOW, "SET k 2"), "+OK");
    // Switching a user off does not disconnect its clients.
    send(&mut engine, a, NOW, "ACL SETUSER u off");
    assert_eq!(send(&mut engine, b, NOW, "GET k"), "$1 2");
    assert!(send(&mut engine, b, NOW, "AUTH u x").starts_with("-WRONGPASS"));
    assert_eq!(send(&mut engine, b, NOW, "ACL WHOAMI"), "$1 u");
    assert!(send(&mut engine, b, NOW, "CLIENT INFO").contains(" user=u "));
}

#[test]
fn deleting_a_user_disconnects_its_clients() {
    let mut engine = engine();
    let (a, b, c) = (
        join(&mut engine, 1),
        join(&mut engine, 2),
        join(&mut engine, 3),
    );
    send(&mut engine, a, NOW, "ACL SETUSER u on nopass +@all ~*");
    send(&mut engine, b, NOW, "AUTH u x");
    send(&mut engine, c, NOW, "AUTH u x");
    // The client that deletes its own user still gets the reply.
    send_ignoring_effects(&mut engine, c, "ACL DELUSER u nobody");
    assert_eq!(closed(&mut engine), [b]);
    while engine.poll_output().is_some() {}
    let reply: Vec<u8> = engine.output(c).flatten().copied().collect();
    assert_eq!(shown(&reply), ":1");
    engine.sent(c, reply.len());
    assert_eq!(closed(&mut engine), [c]);
    assert_eq!(send(&mut engine, a, NOW, "PING"), "+PONG");
    // CLIENT KILL USER finds the clients of a user.
    send(&mut engine, a, NOW, "ACL SETUSER v on nopass +@all");
    let d = join(&mut engine, 4);
    send(&mut engine, d, NOW, "AUTH v x");
    send_ignoring_effects(&mut engine, a, "CLIENT KILL USER v");
    assert_eq!(closed(&mut engine), [d]);
    assert_eq!(collect(&mut engine, a), ":1");
    assert_eq!(
        send(&mut engine, a, NOW, "CLIENT KILL USER w"),
        "-ERR No such user \\'w\\'"
    );
}

/// Subscribers are disconnected, too.
#[test]
fn subscribers_that_lose_access_to_a_channel_are_disconnected() {
    let mut engine = engine();
    let a = join(&mut engine, 1);
    send(
        &mut engine,
        a,
        NOW,
        "ACL SETUSER u on nopass +@all &a &b* ~*",
    );
    let mut listen = |n: u32, command: &str| {
        let conn = join(&mut engine, n);
        send(&mut engine, conn, NOW, "AUTH u x");
        let reply = send(&mut engine, conn, NOW, command);
        (conn, reply)
    };
    let no = "-NOPERM No permissions to access a channel";
    assert_eq!(listen(2, "SUBSCRIBE c").1, no);
    assert_eq!(listen(3, "PSUBSCRIBE b?").1, no);
    let (by_name, _) = listen(4, "SUBSCRIBE a b1");
    let (by_pattern, _) = listen(5, "PSUBSCRIBE b*");
    let (sharded, _) = listen(6, "SSUBSCRIBE b2");
    let (spared, reply) = listen(7, "SUBSCRIBE a");
    assert!(reply.ends_with("$1 a :1"));
    send_ignoring_effects(&mut engine, a, "ACL SETUSER u &d");
    assert!(closed(&mut engine).is_empty());
    send_ignoring_effects(&mut engine, a, "ACL SETUSER u resetchannels &a &b");
    let mut cut = closed(&mut engine);
    cut.sort_unstable();
    assert_eq!(cut, [by_name, by_pattern, sharded]);
    send_ignoring_effects(&mut engine, a, "ACL SETUSER u resetchannels");
    assert_eq!(closed(&mut engine), [spared]);
}

#[test]
fn acl_log_records_denials() {
    let mut engine = engine();
    let a = join(&mut engine, 1);
    send(&mut engine, a, NOW, "ACL SETUSER u on >p +@all -set ~a*");
    send(&mut engine, a, NOW, "AUTH u wrong");
    send(&mut engine, a, NOW, "HELLO 3 AUTH u wrong");
    send(&mut engine, a, NOW, "AUTH u p");
    send(&mut engine, a, after_ms(1), "GET b");
    send(&mut engine, a, after_ms(2), "GET b");
    send(&mut engine, a, NOW, "MULTI");
    send(&mut engine, a, NOW, "SET a b");
    send(&mut engine, a, NOW, "DISCARD");
    send(&mut engine, a, NOW, "PUBLISH c m");
    send(
        &mut engine,
        a,
        NOW,
        "EVAL \"return redis.pcall('set', 'a', 1)\" 0",
    );
    send(&mut engine, a, NOW, "CLIENT SETNAME me");
    send(&mut engine, a, NOW, "GET b");
    let log = run(&mut engine, "ACL LOG");
    let entries: Vec<&str> = log.split("*20 ").skip(1).collect();
    let field = |entry: &str, name: &str| -> String {
        let mut words = entry.split(' ').skip_while(|word| *word != name).skip(1);
        let word = words.next().unwrap_or_default();
        match word.strip_prefix(':') {
            Some(number) => number.into(),
            None => words.next().unwrap_or_default().into(),
        }
    };
    let told: Vec<[String; 5]> = (entries.iter())
        .map(|e| ["count", "reason", "context", "object", "username"].map(|name| field(e, name)))
        .collect();
    assert_eq!(
        told,
        [
            ["3", "key", "toplevel", "b", "u"],
            ["1", "command", "lua", "set", "u"],
            ["1", "channel", "toplevel", "c", "u"],
            ["1", "command", "multi", "set", "u"],
            ["1", "auth", "toplevel", "HELLO", "u"],
            ["1", "auth", "toplevel", "AUTH", "u"],
        ]
    );
    assert!(entries[0].contains(" name=me ") && entries[1].contains("cmd=eval user=u"));
    assert_eq!(field(entries[0], "entry-id"), "2");
    let stats = run(&mut engine, "INFO stats");
    for (field, count) in [("auth", 2), ("cmd", 2), ("key", 3), ("channel", 1)] {
        assert!(
            stats.contains(&format!("acl_access_denied_{field}:{count} ")),
            "{stats}"
        );
    }
    assert_eq!(run(&mut engine, "CONFIG SET acllog-max-len 2"), "+OK");
    send(&mut engine, a, NOW, "GET c");
    assert!(run(&mut engine, "ACL LOG").starts_with("*2 "));
    assert!(run(&mut engine, "ACL LOG 1").starts_with("*1 "));
    assert_eq!(run(&mut engine, "ACL LOG RESET"), "+OK");
    assert_eq!(run(&mut engine, "ACL LOG"), "*0");
}

#[test]
fn default_user_decides_whether_clients_must_authenticate() {
    let mut engine = engine();
    let a = join(&mut engine, 1);
    assert_eq!(send(&mut engine, a, NOW, "CONFIG SET requirepass p"), "+OK");
    let b = join(&mut engine, 2);
    let no = "-NOAUTH Authentication required.";
    assert_eq!(send(&mut engine, b, NOW, "PING"), no);
    // An authenticated client stays authenticated.
    assert_eq!(send(&mut engine, a, NOW, "PING"), "+PONG");
    assert_eq!(
        send(&mut engine, a, NOW, "ACL SETUSER default nopass"),
        "+OK"
    );
    assert_eq!(send(&mut engine, b, NOW, "PING"), "+PONG");
    assert_eq!(
        send(&mut engine, a, NOW, "ACL SETUSER default resetpass >q"),
        "+OK"
    );
    assert_eq!(send(&mut engine, b, NOW, "PING"), no);
    assert_eq!(send(&mut engine, b, NOW, "AUTH q"), "+OK");
    // A restricted default user is restricted like any other user.
    assert_eq!(
        send(&mut engine, a, NOW, "ACL SETUSER default -config"),
        "+OK"
    );
    assert!(send(&mut engine, b, NOW, "CONFIG GET port").starts_with("-NOPERM"));
}

#[test]
fn passwords_are_redacted_in_monitor_and_slowlog() {
    let mut engine = engine();
    let (a, b) = (join(&mut engine, 1), join(&mut engine, 2));
    send(&mut engine, a, NOW, "CONFIG SET slowlog-log-slower-than 0");
    send(&mut engine, b, NOW, "MONITOR");
    for secret in [
        "AUTH hush",
        "AUTH u hush",
        "ACL SETUSER u >hush",
        "HELLO 2 AUTH u hush",
        // The value of another option is `auth`, too.
        "HELLO 2 SETNAME auth AUTH u hush",
        "MIGRATE 127.0.0.1 1 k 0 1 AUTH auth AUTH hush",
    ] {
        send(&mut engine, a, NOW, secret);
    }
    let seen = collect(&mut engine, b);
    assert!(
        seen.contains("AUTH\\\" \\\"(redacted)") && !seen.contains("hush"),
        "{seen}"
    );
    let slow = send(&mut engine, a, NOW, "SLOWLOG GET -1");
    assert!(
        slow.contains("(redacted)") && !slow.contains("hush"),
        "{slow}"
    );
}

/// A configuration whose users are in users.acl.
fn config_with_acl_file() -> Config {
    Config {
        aclfile: "users.acl".into(),
        ..Config::default()
    }
}

/// The next request to the disk; log lines before it are appended to `log`.
fn next_disk_request(engine: &mut Engine, log: &mut String) -> Option<DiskRequest> {
    while let Some(effect) = engine.poll_effect() {
        match effect {
            Effect::Disk { request, .. } => return Some(request),
            Effect::Log { text, .. } => *log += &(text + "\n"),
            Effect::Exit { code } => *log += &format!("exit {code}\n"),
            _ => {}
        }
    }
    None
}

fn answer_disk(engine: &mut Engine, result: Result<DiskReply, DiskError>) {
    let op = crate::OpId(0);
    engine.handle(NOW, Input::Disk { op, result });
}

fn file_not_found() -> DiskError {
    DiskError {
        kind: DiskErrorKind::NotFound,
        written: 0,
        message: "No such file or directory".into(),
    }
}

/// Answers the requests with which the engine reads the ACL file.
fn serve_acl_file(engine: &mut Engine, text: &str) {
    let mut log = String::new();
    let mut text = Some(text);
    loop {
        match next_disk_request(engine, &mut log) {
            Some(DiskRequest::Open { path, .. }) if path == "users.acl" => {
                answer_disk(engine, Ok(DiskReply::Opened { len: 0 }));
            }
            Some(DiskRequest::Read { .. }) => {
                let piece = text.take().unwrap_or_default();
                answer_disk(engine, Ok(DiskReply::Data(piece.into())));
            }
            Some(DiskRequest::Close { .. }) => return answer_disk(engine, Ok(DiskReply::Done)),
            other => panic!("{other:?}, {log}"),
        }
    }
}

#[test]
fn clients_wait_until_the_acl_file_is_loaded() {
    let mut engine = Engine::new(config_with_acl_file(), [7; 32], NOW);
    let a = join(&mut engine, 1);
    let stranger = ConnId::accepted(2, 0);
    let far = Address::Ip(([10, 0, 0, 1], 1).into());
    engine.handle(
        NOW,
        Input::Accepted {
            conn: stranger,
            listener: Listener::Tcp,
            peer: far.clone(),
            local: far,
        },
    );
    send_ignoring_effects(&mut engine, a, "ACL WHOAMI");
    send_ignoring_effects(&mut engine, stranger, "ACL WHOAMI");
    serve_acl_file(
        &mut engine,
        "user default on nopass ~* +@all\nuser u on >p +@all\n",
    );
    let mut turn = engine.receive(&[]);
    while turn.step(NOW) {}
    drop(turn);
    assert_eq!(collect(&mut engine, a), "$7 default");
    // Protected mode also applies to clients that connected before the file was read.
    assert!(collect(&mut engine, stranger).starts_with("-DENIED"));
    assert!(send(&mut engine, a, NOW, "HELLO 2").starts_with("*14 "));
    assert_eq!(send(&mut engine, a, NOW, "AUTH u p"), "+OK");
    assert_eq!(send(&mut engine, a, NOW, "ACL WHOAMI"), "$1 u");
}

#[test]
fn invalid_acl_file_prevents_the_start() {
    let mut engine = Engine::new(config_with_acl_file(), [7; 32], NOW);
    let mut log = String::new();
    assert!(next_disk_request(&mut engine, &mut log).is_some());
    answer_disk(&mut engine, Err(file_not_found()));
    assert_eq!(next_disk_request(&mut engine, &mut log), None);
    assert!(log.ends_with(
        "Aborting Redis startup because of ACL errors: Error loading ACLs, opening file 'users.acl': \
         No such file or directory\nexit 1\n"
    ));
    let mut engine = Engine::new(config_with_acl_file(), [7; 32], NOW);
    serve_acl_file(&mut engine, "user u on\nwrong\n");
    log.clear();
    assert_eq!(next_disk_request(&mut engine, &mut log), None);
    assert!(
        log.contains("users.acl:2 should start with user keyword") && log.ends_with("exit 1\n")
    );
    let both = Config {
        users: vec![vec![b"u".to_vec()]],
        ..config_with_acl_file()
    };
    log.clear();
    assert_eq!(
        next_disk_request(&mut Engine::new(both, [7; 32], NOW), &mut log),
        None
    );
    assert!(log.starts_with("Configuring Redis with users defined in redis.conf"));
    let unknown = Config {
        users: vec![vec![b"u".to_vec(), b"+nosuch".to_vec()]],
        ..Config::default()
    };
    log.clear();
    assert_eq!(
        next_disk_request(&mut Engine::new(unknown, [7; 32], NOW), &mut log),
        None
    );
    assert!(log.ends_with("Critical error while loading ACLs. Exiting.\nexit 1\n"));
}

/// A server that has read its ACL file.
fn engine_with_users(text: &str) -> Engine {
    let mut engine = Engine::new(config_with_acl_file(), [7; 32], NOW);
    serve_acl_file(&mut engine, text);
    // The data files, which are read next, do not exist.
    let mut log = String::new();
    while let Some(asked) = next_disk_request(&mut engine, &mut log) {
        answer_disk(
            &mut engine,
            match asked {
                DiskRequest::List { .. } => Ok(DiskReply::Names(Vec::new())),
                DiskRequest::Open { .. } => Err(file_not_found()),
                _ => Ok(DiskReply::Done),
            },
        );
    }
    engine
}

#[test]
fn client_that_loses_its_channel_by_acl_load_gets_the_reply() {
    let mut engine = engine_with_users("user u on nopass ~* &* +@all\n");
    let a = join(&mut engine, 1);
    send(&mut engine, a, NOW, "HELLO 3");
    send(&mut engine, a, NOW, "AUTH u x");
    send(&mut engine, a, NOW, "SUBSCRIBE c");
    send_ignoring_effects(&mut engine, a, "ACL LOAD");
    serve_acl_file(&mut engine, "user u on nopass ~* resetchannels +@all\n");
    assert_eq!(closed(&mut engine), []);
    while engine.poll_output().is_some() {}
    let reply: Vec<u8> = engine.output(a).flatten().copied().collect();
    assert_eq!(shown(&reply), "+OK");
    engine.sent(a, reply.len());
    assert_eq!(closed(&mut engine), [a]);
}

#[test]
fn acl_load_and_save() {
    let mut engine =
        engine_with_users("user default on nopass ~* &* +@all\nuser u on nopass ~* +@all\n");
    let (a, b, c) = (
        join(&mut engine, 1),
        join(&mut engine, 2),
        join(&mut engine, 3),
    );
    send(&mut engine, b, NOW, "AUTH u x");
    send(&mut engine, c, NOW, "AUTH u x");
    send_ignoring_effects(&mut engine, a, "ACL LOAD");
    let mut log = String::new();
    assert!(next_disk_request(&mut engine, &mut log).is_some());
    answer_disk(&mut engine, Err(file_not_found()));
    assert_eq!(
        collect(&mut engine, a),
        "-ERR Error loading ACLs, opening file \\'users.acl\\': No such file or directory"
    );
    send_ignoring_effects(&mut engine, a, "ACL LOAD");
    serve_acl_file(&mut engine, "user u +nosuch");
    assert_eq!(
        collect(&mut engine, a),
        "-ERR users.acl:1: Error in applying operation \\'+nosuch\\': Unknown command or category name in ACL. \
         WARNING: ACL errors detected, no change to the previously active ACL rules was performed"
    );
    assert_eq!(send(&mut engine, b, NOW, "PING"), "+PONG");
    // Clients keep a user that is still there, with its new rules.
    send_ignoring_effects(&mut engine, b, "ACL LOAD");
    serve_acl_file(&mut engine, "user u on nopass +@all\n");
    assert_eq!(closed(&mut engine), []);
    assert_eq!(collect(&mut engine, b), "+OK");
    let denied = send(&mut engine, c, NOW, "GET k");
    assert_eq!(denied, "-NOPERM No permissions to access a key");
    // The client gets its reply, although its user was removed.
    send_ignoring_effects(&mut engine, b, "ACL LOAD");
    serve_acl_file(&mut engine, "user default on nopass ~* &* +@all\n");
    assert_eq!(closed(&mut engine), [c]);
    while engine.poll_output().is_some() {}
    let reply: Vec<u8> = engine.output(b).flatten().copied().collect();
    assert_eq!(shown(&reply), "+OK");
    engine.sent(b, reply.len());
    assert_eq!(closed(&mut engine), [b]);
    send(&mut engine, a, NOW, "ACL SETUSER u on nopass +@all");
    assert_eq!(send(&mut engine, a, NOW, "ACL SETUSER v +get ~k"), "+OK");
    send_ignoring_effects(&mut engine, a, "ACL SAVE");
    let mut written = Vec::new();
    let mut steps = Vec::new();
    while let Some(asked) = next_disk_request(&mut engine, &mut log) {
        steps.push(match asked {
            DiskRequest::Open { path, .. } => format!("open {path}"),
            DiskRequest::Write { data, .. } => {
                data.iter()
                    .for_each(|piece| written.extend_from_slice(piece));
                "write".into()
            }
            DiskRequest::Sync { .. } => "sync".into(),
            DiskRequest::Close { .. } => "close".into(),
            DiskRequest::Rename { from, to } => format!("rename {from} {to}"),
            DiskRequest::SyncDir { path } => format!("sync {path}"),
            other => panic!("{other:?}"),
        });
        answer_disk(&mut engine, Ok(DiskReply::Done));
    }
    assert_eq!(
        steps,
        [
            "open users.acl.tmp",
            "write",
            "sync",
            "close",
            "rename users.acl.tmp users.acl",
            "sync ."
        ]
    );
    assert_eq!(collect(&mut engine, a), "+OK");
    assert_eq!(
        String::from_utf8(written).unwrap(),
        "user default on nopass sanitize-payload ~* &* +@all\n\
         user u on nopass sanitize-payload resetchannels +@all\n\
         user v off sanitize-payload ~k resetchannels -@all +get\n"
    );
    send_ignoring_effects(&mut engine, a, "ACL SAVE");
    assert!(next_disk_request(&mut engine, &mut log).is_some());
    answer_disk(&mut engine, Err(file_not_found()));
    assert!(
        collect(&mut engine, a).starts_with("-ERR There was an error trying to save the ACLs.")
    );
}

#[test]
fn unrestricted_users_skip_permission_checks() {
    let mut engine = engine();
    run(&mut engine, "ACL SETUSER u on nopass +@all ~* &*");
    run(&mut engine, "AUTH u x");
    let alerts = |engine: &Engine| engine.state.sessions.clients.get(conn()).map(|s| s.alerts);
    assert_eq!(alerts(&engine), Some(0));
    run(&mut engine, "ACL SETUSER u -debug");
    assert_eq!(alerts(&engine), Some(client::alert::LIMITED));
}

#[test]
fn conditions_on_values_need_read_permission() {
    let mut engine = engine();
    let u = join(&mut engine, 1);
    run(&mut engine, "ACL SETUSER u on nopass %W~k +@all");
    send(&mut engine, u, NOW, "AUTH u x");
    assert_eq!(send(&mut engine, u, NOW, "SET k secret NX"), "+OK");
    for command in ["SET k new IFEQ secret", "SET k new GET", "DELIFEQ k secret"] {
        let reply = send(&mut engine, u, NOW, command);
        assert!(reply.starts_with("-NOPERM"), "{command}: {reply}");
    }
}

/// The rules for databases, as Valkey 9.1.2 answers.
#[test]
fn a_user_uses_only_its_databases() {
    let mut engine = engine();
    let (a, b) = (join(&mut engine, 1), join(&mut engine, 2));
    let rules = "ACL SETUSER u on nopass ~* &* +@all db=2";
    assert_eq!(send(&mut engine, a, NOW, rules), "+OK");
    assert_eq!(send(&mut engine, b, NOW, "AUTH u x"), "+OK");
    let no = "-NOPERM No permissions to access database";
    let in_script = "-ERR ACL failure in script: No permissions to access database";
    let cases = [
        ("PING", "+PONG"),
        ("GET k", no),
        ("DBSIZE", no),
        ("WATCH k", no),
        ("EVAL return{} 0", no),
        ("SELECT 3", no),
        ("SELECT 99", "-ERR DB index is out of range"),
        ("SELECT 2", "+OK"),
        ("SET k v", "+OK"),
        ("MOVE k 3", no),
        ("COPY k l DB 3", no),
        ("COPY k l DB 2", ":1"),
        ("SWAPDB 2 3", no),
        ("SWAPDB 2 2", "+OK"),
        ("FLUSHALL", no),
        ("EVAL \"return redis.pcall('select', 3)\" 0", in_script),
        (
            "EVAL \"return {redis.acl_check_cmd('select', 2)}\" 0",
            "*1 :1",
        ),
        ("MULTI", "+OK"),
        ("GET k", "+QUEUED"),
        ("EXEC", "*1 $1 v"),
    ];
    for (command, reply) in cases {
        assert_eq!(send(&mut engine, b, NOW, command), reply, "{command}");
    }
    let dry = |engine: &mut Engine, command: &str| run(engine, &format!("ACL DRYRUN u {command}"));
    for (command, object) in [("SELECT 3", "3"), ("SWAPDB 2 4", "4"), ("GET k", "GET")] {
        let reply = dry(&mut engine, command);
        assert!(reply.ends_with(&format!(
            " User u has no permissions to access database {object}"
        )));
    }
    assert_eq!(dry(&mut engine, "SELECT 2"), "+OK");
    let log = run(&mut engine, "ACL LOG 1");
    assert!(
        log.contains("$6 reason $8 database $7 context $3 lua $6 object $1 3 "),
        "{log}"
    );
    assert!(run(&mut engine, "INFO stats").contains(" acl_access_denied_db:10 "));
    let user = run(&mut engine, "ACL GETUSER u");
    assert!(
        user.starts_with("*14 ") && user.contains(" $9 databases $4 db=2 $9 selectors"),
        "{user}"
    );
    // What was allowed when it was queued or watched is checked again.
    send(&mut engine, b, NOW, "MULTI");
    send(&mut engine, b, NOW, "GET k");
    run(&mut engine, "ACL SETUSER u db=3");
    let late = send(&mut engine, b, NOW, "EXEC");
    assert!(
        late.starts_with("*1 -NOPERM ACLs rules changed ") && late.ends_with(": no permission")
    );
}
