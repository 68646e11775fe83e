//! `reprise undo` beside a running server.

mod commands;
mod elements;
mod linked;
#[cfg(target_os = "linux")]
mod memory;
mod rights;
mod servers;

use reprise_tests::server::{Launch, free_port, replay, subject_is_oracle, subject_path};
use reprise_tests::tls::Authority;
use reprise_tests::wait::{SOON, until};
use reprise_tests::zoo::{self, Kept, Zoo};
use reprise_tests::{Conn, Server, Value, subject};
use std::io::{Read, Write};
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, Stdio};

fn recorded() -> Launch {
    subject().set("record", "yes")
}

/// `None` if the server under test is a Redis.
fn start() -> Option<(Server, Conn)> {
    let server = (!subject_is_oracle()).then(|| recorded().start())?;
    let conn = server.conn();
    Some((server, conn))
}

/// The tool, while it runs.
struct Tool {
    child: Child,
    output: Vec<u8>,
}

impl Tool {
    fn start(server: &Server, args: &str) -> Tool {
        Tool::at(server.port(), args)
    }

    fn at(port: u16, args: &str) -> Tool {
        let mut command = Command::new(subject_path());
        command
            .arg0("reprise")
            .args(["undo", "-p", &port.to_string()]);
        command
            .args(args.split_whitespace())
            .env_remove("REDISCLI_AUTH");
        command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        Tool {
            child: command.spawn().unwrap(),
            output: Vec::new(),
        }
    }

    /// Starts it, and waits for its question.
    #[track_caller]
    fn asking(server: &Server, args: &str) -> Tool {
        let (mut tool, mut byte) = (Tool::start(server, args), [0]);
        while !tool.output.ends_with(b"[y/N] ") {
            if tool.child.stdout.as_mut().unwrap().read(&mut byte).unwrap() == 0 {
                panic!("it has not asked: {:?}", tool.end());
            }
            tool.output.extend(byte);
        }
        tool
    }

    fn answer(mut self, answer: &str) -> Tool {
        writeln!(self.child.stdin.as_mut().unwrap(), "{answer}").unwrap();
        self
    }

    /// The tool's exit code, and all that it has printed.
    fn end(self) -> (i32, String) {
        let end = self.child.wait_with_output().unwrap();
        let text = [self.output, end.stdout, end.stderr].concat();
        (
            end.status.code().unwrap_or(-1),
            String::from_utf8_lossy(&text).into(),
        )
    }

    #[track_caller]
    fn ends_with(self, code: i32, text: &str) -> String {
        let (found, output) = self.end();
        assert!(
            found == code && output.contains(text),
            "{found}, and not {code} with {text:?}:\n{output}"
        );
        output
    }
}

/// Runs an undo that must succeed and print this.
#[track_caller]
fn undo(server: &Server, args: &str, text: &str) -> String {
    Tool::start(server, &format!("{args} --yes")).ends_with(0, text)
}

/// Commands with semicolons between them.
#[track_caller]
fn run(conn: &mut Conn, lines: &str) {
    lines.split(';').for_each(|line| drop(conn.ok(line)));
}

fn named(server: &Server, name: &str) -> Conn {
    let mut conn = server.conn();
    conn.ok(&format!("CLIENT SETNAME {name}"));
    conn
}

/// The values of strings, with `-` for those that do not exist.
#[track_caller]
fn values(conn: &mut Conn, keys: &str) -> String {
    let value = |key| match conn.ok(&format!("GET {key}")) {
        value if value.is_null() => "-".into(),
        value => value.text(),
    };
    Vec::from_iter(keys.split(' ').map(value)).join(" ")
}

/// A time for `--to` that is after all changes so far, and before all further ones.
fn moment(conn: &mut Conn) -> String {
    let mut now_us = || {
        let time = Vec::from_iter(
            conn.ok("TIME")
                .items()
                .iter()
                .map(|it| it.text().parse::<u64>().unwrap()),
        );
        time[0] * 1_000_000 + time[1]
    };
    let moment = now_us() + 5000;
    until(SOON, "the clock goes on", || now_us() > moment + 5000);
    let (seconds, micros) = (moment / 1_000_000 % 86_400, moment % 1_000_000);
    format!(
        "{:02}:{:02}:{:02}.{micros:06}Z",
        seconds / 3600,
        seconds / 60 % 60,
        seconds % 60
    )
}

fn fill(conn: &mut Conn, count: usize) {
    (0..count).for_each(|n| conn.send(&["SET", &format!("k{n}"), &n.to_string()]));
    (0..count).for_each(|_| assert!(conn.reply().is_ok()));
}

#[test]
fn the_tool_works_over_tls_with_a_client_certificate() {
    if subject_is_oracle() {
        return;
    }
    let (authority, port) = (Authority::new(), free_port());
    authority.issue("server");
    authority.issue("client");
    let launch = authority.serve(recorded(), "server", port);
    let server = launch.set("tls-auth-clients", "yes").start();
    let mut conn = server.conn();
    run(&mut conn, "MSET a 1 b 2; FLUSHALL");
    let tls = authority.cli_options("client").join(" ");
    let tls = tls.replace("--key ", "--tls-key ");
    Tool::at(port, &format!("{tls} --command flushall --key a --yes")).ends_with(0, "Restored: 1");
    assert_eq!(values(&mut conn, "a b"), "1 -");
}

#[test]
fn a_flush_is_shown_then_undone_and_later_writes_stay() {
    let Some((mut server, mut conn)) = start() else {
        return;
    };
    run(
        &mut conn,
        "MSET a 1 b 2 c 3; SET \x1b[2J 4 PXAT 4102444800000; SELECT 5; SET d 5; SELECT 0",
    );
    named(&server, "nightly").ok("FLUSHALL");
    run(&mut conn, "SET b new; SET c new; DEL c; SET e new");

    let shown = Tool::start(&server, "--command flushall").ends_with(1, "nothing was changed");
    for line in [
        "FLUSHALL, by nightly (127.0.0.1:",
        "restore     d (string, database 5)",
        r"restore     \x1b[2J (string)",
        "leave alone b (string): it was written since, by SET of 127.0.0.1:",
        "leave alone c (string): it was written since, by DEL",
        "To restore: 3. To delete: 0. Left alone: 2.",
    ] {
        assert!(shown.contains(line), "{line}\n{shown}");
    }
    Tool::asking(&server, "--command flushall")
        .answer("")
        .ends_with(1, "Nothing was changed");
    Tool::start(&server, "--command flushall --dry-run").ends_with(0, "To restore: 3");
    assert_eq!(values(&mut conn, "a b c e"), "- new - new");

    Tool::asking(&server, "--command FLUSHALL")
        .answer("y")
        .ends_with(0, "Restored: 3");
    assert_eq!(values(&mut conn, "a b c e"), "1 new - new");
    assert_eq!(
        conn.ok("PEXPIRETIME \x1b[2J"),
        Value::Int(4_102_444_800_000)
    );
    undo(&server, "--command flushall", "There is nothing to undo");
    undo(
        &server,
        "--command flushall --overwrite",
        "Later writes are overwritten: 2",
    );
    assert_eq!(values(&mut conn, "a b c e"), "1 2 3 new");

    // The recording of all that plays to the same data.
    let digest = conn.ok("DEBUG DIGEST").text();
    server.terminate();
    let (is_whole, summary) = replay(server.dir(), &["recording"], "");
    assert!(is_whole && summary.contains(&digest), "{summary}");
}

#[test]
fn all_that_a_client_user_or_function_did_is_undone() {
    let Some((server, mut shop)) = start() else {
        return;
    };
    let library = "#!lua name=l\nredis.register_function('zero', function(k) return redis.call('set', k[1], 0) end)";
    shop.cmd(&["FUNCTION", "LOAD", library]);
    run(
        &mut shop,
        "ACL SETUSER jobs on >pw +@all ~*; MSET a 1 b 2 c 3 d 4 e 5",
    );
    let mut job = named(&server, "nightly");
    run(&mut job, "AUTH jobs pw; SET early 1");
    let since = moment(&mut shop);
    run(&mut job, "INCR a; INCR a; RENAME b new; SET c 0; SET d 0");
    run(&mut shop, "SET c shop; SET d shop; FCALL zero 1 e");
    job.ok("SET d 0");

    undo(
        &server,
        &format!("--client nightly --since {since}"),
        "Restored: 3. Deleted: 1. Left alone: 1",
    );
    assert_eq!(
        values(&mut shop, "a b new c d e early"),
        "1 2 - shop shop 0 1"
    );
    undo(
        &server,
        "--client jobs --since 10m",
        "Restored: 0. Deleted: 1.",
    );
    undo(&server, "--client zero --since 10m", "Restored: 1.");
    assert_eq!(
        values(&mut shop, "a b new c d e early"),
        "1 2 - shop shop 5 -"
    );
}

#[test]
fn keys_go_back_to_a_time_and_an_undo_is_undone() {
    let Some((server, mut conn)) = start() else {
        return;
    };
    run(&mut conn, "MSET p:1 1 p:2 2 p:3 3 other 1");
    let then = moment(&mut conn);
    run(
        &mut conn,
        "SET p:1 0; DEL p:2; SET p:4 4; SET other 2; SELECT 1; SET p:1 x; SELECT 0",
    );
    let keys = "p:1 p:2 p:3 p:4 other";
    let first = undo(
        &server,
        &format!("--key p:* --to {then}"),
        "Restored: 2. Deleted: 1.",
    );
    assert_eq!(values(&mut conn, keys), "1 2 3 - 2");
    undo(
        &server,
        &format!("--key p:* --to {then}"),
        "There is nothing to undo",
    );

    let label = first.split_whitespace().last().unwrap();
    undo(
        &server,
        &format!("--client {label}"),
        "Restored: 2. Deleted: 1.",
    );
    assert_eq!(values(&mut conn, keys), "0 - 3 4 2");
    undo(&server, "--command undo", "Restored: 2. Deleted: 1.");
    assert_eq!(values(&mut conn, keys), "1 2 3 - 2");
    // Neither is a DEL of an undo "the last DEL", nor is an undone write in the way.
    undo(&server, "--command del", "There is nothing to undo");
    run(&mut conn, "APPEND other a; SETRANGE other 0 b");
    undo(&server, "--command setrange", "Restored: 1");
    undo(&server, "--command append", "Restored: 1");
    assert_eq!(values(&mut conn, "other"), "2");
}

#[test]
fn a_write_between_the_plan_and_its_steps_is_never_lost() {
    let Some((server, mut conn)) = start() else {
        return;
    };
    run(&mut conn, "MSET a 1 b 2 c 3; FLUSHDB");
    let tool = Tool::asking(&server, "--command flushdb --overwrite");
    run(&mut conn, "SET a new; SET b new; DEL b");
    tool.answer("yes")
        .ends_with(0, "a (string): it was written during the undo");
    assert_eq!(values(&mut conn, "a b c"), "new - 3");
}

#[test]
fn no_write_of_a_busy_client_is_lost() {
    const KEYS: usize = 3000;
    let Some((server, mut conn)) = start() else {
        return;
    };
    fill(&mut conn, KEYS);
    conn.ok("FLUSHALL");
    let (mut tool, mut written) = (Tool::start(&server, "--command flushall --yes"), 0);
    let order = |n: usize| n * 7 % KEYS;
    while tool.child.try_wait().unwrap().is_none() && written < KEYS {
        conn.ok(&format!("SET k{} new", order(written)));
        written += 1;
    }
    tool.ends_with(0, "");
    for n in 0..KEYS {
        let expected = if n < written {
            "new".into()
        } else {
            order(n).to_string()
        };
        assert_eq!(values(&mut conn, &format!("k{}", order(n))), expected);
    }
}

#[test]
fn what_would_have_expired_stays_gone() {
    let Some((server, mut conn)) = start() else {
        return;
    };
    let mut job = named(&server, "job");
    run(&mut conn, "SET cut 1");
    // At once, so that no deadline can pass before the mistake.
    let keys = "SET short 1 PX 300; SET kept 1 PX 300; HSET h a 1 b 2; HSETEX all PX 300 FIELDS 1 a 1; HPEXPIRE h 300 FIELDS 1 a";
    run(
        &mut conn,
        &format!("MULTI; {keys}; SET clock 1 PX 400; EXEC"),
    );
    run(&mut job, "DEL short h all; SET kept 2; PEXPIRE cut 1");
    until(SOON, "they would have expired", || {
        values(&mut conn, "clock cut") == "- -"
    });
    undo(&server, "--client job --since 1m", "Done");
    assert_eq!(values(&mut conn, "short kept cut"), "- - 1");
    assert_eq!(conn.ok("HKEYS h").items(), [Value::bulk("b")]);
    assert_eq!(conn.ok("EXISTS all"), Value::Int(0));
}

#[test]
fn all_encodings_and_functions_come_back() {
    if subject_is_oracle() {
        return;
    }
    let mut data = Zoo::new(3, Kept::AsCommands);
    let server = data.settings(recorded()).start();
    let mut conn = server.conn();
    data.fill(&mut conn);
    let before = zoo::view(&mut conn, Kept::AsCommands);
    run(&mut conn, "MULTI; FLUSHALL; FUNCTION FLUSH; EXEC");
    undo(&server, "--command flushall", "lib3 (library)");
    assert_eq!(zoo::view(&mut conn, Kept::AsCommands), before);
    conn.ok("SWAPDB 0 1");
    undo(&server, "--command swapdb", "Left alone: 0");
    assert_eq!(zoo::view(&mut conn, Kept::AsCommands), before);
}

#[test]
fn a_change_of_any_type_is_undone() {
    let Some((server, mut conn)) = start() else {
        return;
    };
    // How it is made, the mistake, and how it is read.
    let cases = [
        (
            "JSON.SET j $ {\"a\":[1]}",
            "JSON.ARRAPPEND j $.a 2",
            "JSON.GET j",
        ),
        ("BF.ADD bf a", "BF.ADD bf b", "BF.MEXISTS bf a b"),
        ("CF.ADD cf a", "CF.DEL cf a", "CF.COUNT cf a"),
        (
            "CMS.INITBYDIM cms 10 2",
            "CMS.INCRBY cms a 3",
            "CMS.QUERY cms a",
        ),
        (
            "TOPK.RESERVE top 2; TOPK.ADD top a",
            "TOPK.ADD top b",
            "TOPK.LIST top",
        ),
        (
            "TDIGEST.CREATE td; TDIGEST.ADD td 1",
            "TDIGEST.ADD td 9",
            "TDIGEST.MAX td",
        ),
        (
            "VADD v VALUES 2 1 0 a",
            "VSETATTR v a {\"x\":1}",
            "VGETATTR v a",
        ),
        ("ARSET ar 3 a", "ARSET ar 3 b", "ARGET ar 3"),
        (
            "PHSET ph /a FIELDS 1 f 1",
            "PHPATHDEL ph / WITHSUBPATHS",
            "PHGETALL ph /a",
        ),
        ("PFADD hll a", "PFADD hll b", "PFCOUNT hll"),
        ("GEOADD geo 1 1 a", "ZREM geo a", "GEOPOS geo a"),
        (
            "FT.SUGADD sug apple 1",
            "FT.SUGDEL sug apple",
            "FT.SUGGET sug a",
        ),
        (
            "XADD x 1 a b; XGROUP CREATE x g 0; XREADGROUP GROUP g c STREAMS x >",
            "XACK x g 1",
            "XPENDING x g",
        ),
        (
            "HSETEX h PXAT 4102444800000 FIELDS 1 a 1",
            "HEXPIRE h 9999 FIELDS 1 a",
            "HPEXPIRETIME h FIELDS 1 a",
        ),
        (
            "TS.CREATE l LABELS a b",
            "TS.ALTER l LABELS a c",
            "TS.QUERYINDEX a=b",
        ),
        (
            "TS.CREATE s; TS.CREATE d; TS.CREATERULE s d AGGREGATION sum 10; TS.ADD s 1 1",
            "TS.ADD s 25 2",
            "TS.RANGE d - +",
        ),
    ];
    let read = |conn: &mut Conn| cases.map(|case| conn.ok(case.2));
    cases.iter().for_each(|case| run(&mut conn, case.0));
    let (before, mut job) = (read(&mut conn), named(&server, "job"));
    cases.iter().for_each(|case| run(&mut job, case.1));
    undo(&server, "--client job --since 1m", "Left alone: 0");
    assert_eq!(read(&mut conn), before);
    conn.ok("FLUSHALL");
    undo(&server, "--command flushall", "Left alone: 0");
    assert_eq!(read(&mut conn), before);
    undo(&server, "--command flushall", "There is nothing to undo");
    conn.ok("TS.ADD s 35 1");
    assert_eq!(conn.ok("TS.RANGE d - +").items().len(), 1);
}

#[test]
fn definitions_of_indexes_come_back() {
    let Some((server, mut conn)) = start() else {
        return;
    };
    run(
        &mut conn,
        "FT.CREATE i PREFIX 1 k SCHEMA t TEXT; FT.ALIASADD a i; FT.SYNUPDATE i g cat feline; FT.DICTADD d x y",
    );
    run(&mut conn, "CONFIG SET long-command-step 8");
    (0..50).for_each(|n| run(&mut conn, &format!("HSET k{n} t cat u dog")));
    let is_back = |conn: &mut Conn| {
        until(SOON, "all are found", || {
            conn.ok("FT.SEARCH a feline LIMIT 0 0").items() == [Value::Int(50)]
        });
        assert_eq!(conn.ok("FT.SEARCH a dog").items(), [Value::Int(0)]);
        assert_eq!(conn.ok("FT.DICTDUMP d").items().len(), 2);
    };
    for mistake in [
        "FLUSHALL",
        "FT.DROPINDEX i DD",
        "FT.ALTER i SCHEMA ADD u TEXT",
        "FT.DICTDEL d x",
        "FT.ALIASDEL a",
    ] {
        conn.ok(mistake);
        undo(
            &server,
            &format!("--command {}", mistake.split(' ').next().unwrap()),
            "Left alone: 0",
        );
        is_back(&mut conn);
    }
    conn.ok("FT.DROPINDEX i");
    let tool = Tool::asking(&server, "--command ft.dropindex");
    conn.ok("FT.CREATE i SCHEMA new TAG");
    tool.answer("y")
        .ends_with(0, "i (index): it was written during the undo");
    undo(&server, "--command ft.dropindex", "leave alone i (index)");
}

#[test]
fn restarts_between_the_mistake_and_the_undo_do_no_harm() {
    if subject_is_oracle() {
        return;
    }
    let mut server = recorded().set("appendonly", "yes").start();
    run(&mut server.conn(), "MSET a 1 b 2 c 3; FLUSHALL; SET b new");
    for _ in 0..2 {
        server.terminate();
        server.restart();
    }
    run(
        &mut server.conn(),
        "CONFIG SET record no; SET c unseen; CONFIG SET record yes",
    );
    undo(
        &server,
        "--command flushall",
        "c (string): it has changed since",
    );
    server.kill();
    server.restart();
    assert_eq!(values(&mut server.conn(), "a b c"), "1 new unseen");
}

#[test]
fn what_a_restart_has_lost_comes_back_with_a_time() {
    let Some((mut server, mut conn)) = start() else {
        return;
    };
    conn.ok("MSET a 1 b 2");
    let then = moment(&mut conn);
    conn.send(&["SHUTDOWN", "NOSAVE"]);
    server.wait_exit();
    server.restart();
    undo(&server, &format!("--to {then}"), "Restored: 2");
    assert_eq!(values(&mut server.conn(), "a b"), "1 2");
}

#[test]
fn an_undo_that_has_stopped_goes_on_when_it_is_run_again() {
    let Some((server, mut conn)) = start() else {
        return;
    };
    fill(&mut conn, 2500);
    let digest = conn.ok("DEBUG DIGEST");
    run(&mut conn, "FLUSHALL; CONFIG SET maxmemory 1");
    Tool::start(&server, "--command flushall --yes").ends_with(1, "OOM");
    run(
        &mut conn,
        "CONFIG SET maxmemory 0; CLIENT PAUSE 100000 WRITE",
    );

    let tool = Tool::asking(&server, "--command flushall").answer("y");
    until(SOON, "its first steps wait", || {
        conn.ok("CLIENT LIST").text().contains("cmd=undo|restore")
    });
    let interrupt = Command::new("kill")
        .args(["-INT", &tool.child.id().to_string()])
        .status();
    assert!(interrupt.unwrap().success());
    conn.ok("CLIENT UNPAUSE");
    tool.ends_with(1, "run the same command again");
    assert!((1..2500).contains(&conn.ok("DBSIZE").int().unwrap()));
    undo(&server, "--command flushall", "Left alone: 0");
    assert_eq!(conn.ok("DEBUG DIGEST"), digest);
}

#[test]
fn a_job_that_has_filled_the_memory_is_undone() {
    let Some((server, mut conn)) = start() else {
        return;
    };
    conn.ok("SET a 1");
    run(
        &mut named(&server, "job"),
        "SET a 2; SETRANGE junk 3000000 x",
    );
    conn.ok("CONFIG SET maxmemory 1");
    Tool::start(&server, "--client job --since 1m --yes").ends_with(1, "Deleted: 1");
    assert_eq!(values(&mut conn, "a junk"), "2 -");
}

#[test]
fn it_needs_the_rights_of_what_it_reads_and_writes() {
    let Some((server, mut conn)) = start() else {
        return;
    };
    run(&mut conn, "MSET mine 1 secret 2; FLUSHALL");
    let args = "--user u -a pw --command flushall --yes";
    for rules in [
        "+@all ~mine",
        "+@all %R~*",
        "+@all %W~*",
        "+@all -restore ~*",
        "+@all -@dangerous ~*",
    ] {
        conn.ok(&format!("ACL SETUSER u reset on >pw {rules}"));
        let output = Tool::start(&server, args).ends_with(1, "NOPERM");
        assert!(!output.contains("secret"), "{output}");
    }
    assert_eq!(conn.ok("DBSIZE"), Value::Int(0));
    conn.ok("ACL SETUSER u reset on >pw +undo +restore ~mine");
    Tool::start(&server, &format!("{args} --key m*")).ends_with(0, "Restored: 1");
    assert_eq!(values(&mut conn, "mine secret"), "1 -");
}

#[test]
fn a_user_who_is_lost_is_told_what_to_do() {
    let Some((server, mut conn)) = start() else {
        return;
    };
    run(&mut conn, "SET a 1; FLUSHALL; FLUSHALL");
    for (args, code, text) in [
        ("", 2, "SET a 1, by 127.0.0.1:"),
        ("--yes -n 0", 2, "Say what is to be undone"),
        ("--list --command set", 0, "SET a 1"),
        ("--command flushal", 1, "No recorded change matches"),
        ("--since soon", 2, "expected a time such as"),
        ("--to 1h", 1, "The recording goes back only to"),
        ("--to 2999-01-01", 1, "in the future"),
        ("--to 1s --client x", 2, "cannot be used with"),
        ("--change 9-9", 1, "no such change"),
        ("--command flushall", 0, "There was another such change"),
        ("--command flushall --since 1h --yes", 0, "Restored: 1"),
    ] {
        Tool::start(&server, args).ends_with(code, text);
    }
    run(&mut conn, "CONFIG SET record-values no; DEL a");
    Tool::start(&server, "--command del").ends_with(1, "record-values no");
    conn.ok("CONFIG SET record no");
    Tool::start(&server, "--command del").ends_with(1, "does not record");
}
