//! The prompt, as a person at a terminal uses it.

use crate::terminal::Terminal;
use reprise_tests::wait::{SOON, until};
use reprise_tests::{Server, subject};
use std::fs;
use std::os::unix::fs::PermissionsExt;

const CTRL_C: &str = "\x03";
const HINT: &str = "\x1b[90m";

fn open(server: &Server) -> Terminal {
    Terminal::open(server.port(), "", server.dir())
}

/// Types a line up to its last key, returns the hint that this key brings, and discards the line.
fn hint(terminal: &mut Terminal, line: &str) -> String {
    terminal.prompt();
    terminal.press(line);
    terminal.expect(&format!("> {line}{HINT}"));
    let hint = terminal.expect("\x1b[0m");
    terminal.press(CTRL_C);
    hint
}

#[test]
fn the_prompt_shows_the_server_database_and_transaction() {
    let (mut server, other) = (subject().start(), subject().start());
    let address = format!("127.0.0.1:{}", server.port());
    let mut terminal = open(&server);
    assert_eq!(terminal.enter("select 2"), address);
    assert_eq!(terminal.enter("multi"), format!("{address}[2]"));
    assert_eq!(terminal.enter("discard"), format!("{address}[2](TX)"));
    terminal.enter("2 incr n");
    terminal.expect("(integer) 1\r\n(integer) 2\r\n");
    server.kill();
    terminal.enter("ping");
    terminal.expect("Could not connect");
    assert_eq!(
        terminal.enter(&format!("connect 127.0.0.1 {}", other.port())),
        "not connected"
    );
    assert_eq!(
        terminal.enter("quit"),
        format!("127.0.0.1:{}[2]", other.port())
    );
    assert_eq!(terminal.process.exit_code(), Some(0));
}

#[test]
fn a_connection_that_was_closed_while_idle_costs_no_command() {
    let server = subject().start();
    let mut terminal = open(&server);
    terminal.prompt();
    server.ok("CLIENT KILL TYPE normal");
    until(SOON, "it is closed", || {
        server.conn().info("clients", "connected_clients") == "1"
    });
    terminal.press("incr n\r");
    terminal.expect("(integer) 1");
}

#[test]
fn the_history_is_private_and_has_no_passwords() {
    let server = subject().start();
    let path = server.path(".rediscli_history");
    fs::write(&path, "echo earlier\n").unwrap();
    let mut terminal = open(&server);
    terminal.enter("\x1b[A");
    terminal.expect("\"earlier\"");
    for line in [
        "AUTH pw",
        "2 auth ann pw",
        "auth \"pw",
        "hello 2 setname me auth ann pw",
        "acl setuser ann >pw",
        "config set hz 10 masterauth pw",
        "config set requirepass pw no-such 1",
        "migrate 127.0.0.1 no-port key 0 1 auth2 ann pw",
        "sentinel set main quorum 2 auth-pass pw",
        "sentinel config set sentinel-pass pw",
        "config set hz 10",
    ] {
        terminal.enter(line);
    }
    terminal.prompt();
    assert_eq!(
        fs::read_to_string(&path).unwrap(),
        "echo earlier\nconfig set hz 10\n"
    );
    assert_eq!(
        fs::metadata(&path).unwrap().permissions().mode() & 0o777,
        0o600
    );
}

#[test]
fn hints_are_the_arguments_that_remain() {
    let server = subject().start();
    let mut terminal = open(&server);
    for (line, expected) in [
        ("get", " key"),
        ("xrange s 0 1 cou", " [COUNT count]"),
        ("lpush list ", "element [element ...]"),
        ("hset h a 1 b ", "value [field value ...]"),
        ("3 object encoding ", "key"),
        (
            "zadd z ch nx ",
            "[GT|LT] [INCR] score member [score member ...]",
        ),
        (
            "zrange z 0 1 withscores limit 5 ",
            "count [BYSCORE|BYLEX] [REV] [XX]",
        ),
    ] {
        assert_eq!(hint(&mut terminal, line), expected, "{line}");
    }
}

#[test]
fn hints_can_be_switched_off_and_on() {
    let server = subject().start();
    fs::write(server.path(".redisclirc"), ":set nohints\n").unwrap();
    let mut terminal = open(&server);
    terminal.prompt();
    terminal.press("get a\r");
    assert!(!terminal.expect("(nil)").contains(HINT));
    terminal.enter(":set hints");
    assert_eq!(hint(&mut terminal, "get "), "key");
}

#[test]
fn tab_completes_commands_subcommands_and_keywords_once_logged_in() {
    let server = subject().set("requirepass", "pw").start();
    let mut terminal = open(&server);
    terminal.enter("help get");
    terminal.expect("No help on commands");
    terminal.enter("auth pw");
    terminal.enter("clie\t getna\t");
    terminal.enter("ZRANGEBYS\t z 0 1 WITH\t");
    terminal.enter("help @hyp\t");
    terminal.expect("PFADD");
    let history = fs::read_to_string(server.path(".rediscli_history")).unwrap();
    let expected = "help get\nclient getname\nZRANGEBYSCORE z 0 1 WITHSCORES\nhelp @hyperloglog\n";
    assert_eq!(history, expected);
}

#[test]
fn ctrl_c_returns_to_the_prompt_from_whatever_waits() {
    let server = subject().start();
    let mut terminal = open(&server);
    terminal.enter("select 1");
    for (command, mark) in [
        ("blpop list 0", "flags=b"),
        ("monitor", "flags=O"),
        ("subscribe a", "flags=P"),
    ] {
        let waits = || server.ok("CLIENT LIST").text().contains(mark);
        assert!(terminal.enter(command).ends_with("[1]"));
        until(SOON, command, waits);
        terminal.press(CTRL_C);
        until(SOON, "the server has noticed", || !waits());
    }
    terminal.enter("client info");
    terminal.expect(" db=1 ");
    terminal.prompt();
    terminal.press(CTRL_C);
    assert_eq!(terminal.process.exit_code(), Some(0));
}

#[test]
fn a_key_interrupts_messages_for_a_command() {
    let server = subject().start();
    let mut terminal = open(&server);
    terminal.enter("subscribe a");
    terminal.expect("Reading messages...");
    server.ok("PUBLISH a hello");
    terminal.expect("3) \"hello\"");
    terminal.press("u");
    assert!(
        terminal
            .enter("nsubscribe a")
            .ends_with("(subscribed mode)")
    );
    assert!(!terminal.prompt().contains("subscribed"));
}

#[test]
fn pasted_lines_are_separate_commands() {
    let server = subject().start();
    let mut terminal = open(&server);
    terminal.enter("\x1b[200~set a 1\nincr a\x1b[201~");
    terminal.expect("OK\r\n(integer) 2\r\n");
}

#[test]
fn a_password_that_is_asked_for_is_not_shown() {
    let server = subject().set("requirepass", "sesame").start();
    let mut terminal = Terminal::open(server.port(), "--askpass ping", server.dir());
    terminal.expect("Please input password: ");
    until(SOON, "echo is off", || !terminal.echoes());
    terminal.press("sesame\r");
    assert!(!terminal.expect("PONG").contains("sesame"));
}
