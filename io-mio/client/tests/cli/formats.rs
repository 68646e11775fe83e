//! How replies are printed.

use crate::mock::{send, serve};
use crate::program::cli;
use reprise_tests::subject;

const FORMATS: [&str; 6] = [
    "",
    "--no-raw",
    "--csv",
    "--json",
    "--quoted-json",
    "-d ; -D |",
];

const ALL_TYPES: &str = r#"
flushall
set bytes "a\x00\x01\a\b\t\n\x0c\r\"\\/\x7f\xc3\xa9\xff"
get bytes
get missing
incr counter
lpush bytes x
lrange missing 0 -1
hgetall missing
smembers missing
rpush list 1 2 3 4 5 6 7 8 9 10 ""
lrange list 0 -1
blpop missing 0.001
hset hash a 1 b 2
hgetall hash
sadd set 1 2
smembers set
zadd zset 1.5 a inf b
zrange zset 0 -1 withscores
xadd stream 1-1 a b
xread streams stream 0
command docs get
eval "return {1,{},{{2,{err='ERR no'}},false},{ok='fine'}}" 0
eval "redis.setresp(3) return {map={[1]={map={a={1}}}}}" 0
debug protocol true
debug protocol false
debug protocol map
debug protocol verbatim
debug protocol push
info cluster
multi
incr bytes
ping
exec
"#;

#[test]
fn every_type_is_printed_as_by_redis_cli() {
    let server = subject().start();
    for format in FORMATS {
        for protocol in ["", "-2", "-3"] {
            let call = cli(server.port(), format).args(protocol).input(ALL_TYPES);
            // 7.0 does not break the line before a map's value that has several lines.
            let differs_in_7_0 = format == "--no-raw" && protocol == "-3";
            let outcome = call.compare_with(|version| version > [7, 0] || !differs_in_7_0);
            assert!(outcome.out.contains("PONG"), "{outcome:?}");
        }
    }
}

#[test]
fn the_last_format_counts() {
    let server = subject().start();
    let output = |args| cli(server.port(), args).args("echo a").compare().out;
    assert_eq!(output("--csv --no-raw --raw"), "a\n");
    assert_eq!(output("--raw --csv --raw --no-raw"), "\"a\"\n");
    assert_eq!(output("-D x -D -=y"), "a-=y");
    assert_eq!(
        cli(server.port(), "-D")
            .arg("")
            .args("echo a")
            .compare()
            .out,
        "a"
    );
}

#[test]
fn pushes_are_shown_on_request() {
    let server = subject().start();
    let script = "client tracking on\nget k\nset k 1\nping\ndel k\n";
    let output = |args| cli(server.port(), args).input(script).compare().out;
    assert!(output("-3 --no-raw --show-pushes yes").contains("-> invalidate: 'k'\n"));
    assert!(output("-3 --show-pushes y").contains("invalidate\nk\n"));
    assert!(!output("-3 --no-raw").contains("invalidate"));
}

#[test]
fn big_numbers_and_attributes_are_understood() {
    let port = serve(|_, _| send("|1\r\n+a\r\n+b\r\n(12345678901234567890\r\n"));
    assert_eq!(cli(port, "x").ok(), "12345678901234567890\n");
    assert_eq!(
        cli(port, "--no-raw x").ok(),
        "(big number) 12345678901234567890\n"
    );
}

#[test]
fn json_does_without_resp3_but_dash_3_does_not() {
    let port = serve(|_, command| match command {
        "HELLO 3" => send("-ERR unknown command\r\n"),
        _ => send("*2\r\n$1\r\n0\r\n*0\r\n"),
    });
    assert_eq!(cli(port, "--json x").compare().out, "[\"0\",[]]\n");
    assert!(cli(port, "-3 --scan").fails().contains("HELLO 3 failed"));
}

#[test]
fn pairs_and_records_become_the_same_tables_in_both_protocols() {
    let server = subject().start();
    server.ok("ZADD z 1.5 ann 20 böb");
    server.ok("HSET h name ann");
    server.ok("XGROUP CREATE s readers 0 MKSTREAM");
    let table = |command: &str| {
        let [two, three] =
            ["-2", "-3"].map(|p| cli(server.port(), p).args("--table").args(command).ok());
        assert_eq!(two, three);
        two
    };
    let scores = "\
┌────────┬───────┐
│ member ┆ score │
╞════════╪═══════╡
│ ann    ┆ 1.5   │
│ böb    ┆ 20    │
└────────┴───────┘
";
    assert_eq!(table("zrange z 0 -1 withscores"), scores);
    assert!(table("hgetall h").contains("│ name  ┆ ann   │"));
    assert!(table("config get databases").contains("│ databases ┆ 16    │"));
    assert!(table("xinfo groups s").contains("│ name    ┆ consumers ┆"));
    assert!(table("info cluster").contains("│ cluster_enabled ┆ 0     │"));
    assert_eq!(table("zrange z 0 0"), "1) \"ann\"\n");
    let clients = cli(server.port(), "--table client list").ok();
    assert!(clients.contains("┆ addr ") && clients.contains("┆ client|list "));
}

#[test]
fn tables_keep_control_characters_from_the_terminal() {
    let port = serve(|_, command| match command {
        "rows" => send("*1\r\n*2\r\n$5\r\n\x1b[2J\n\r\n$2\r\n\u{9b}\r\n"),
        _ => send("+\x1b[2J\r\n"),
    });
    assert!(
        cli(port, "--table rows")
            .ok()
            .contains(r"│ \x1b[2J\n ┆ \xc2\x9b │")
    );
    assert_eq!(cli(port, "--table status").ok(), "\\x1b[2J\n");
}
