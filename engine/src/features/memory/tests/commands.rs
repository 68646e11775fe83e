//! `INFO keytypes` and `MEMORY SCAN`: both agree with the sums of `MEMORY USAGE`.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use crate::Engine;
use crate::testing::*;

/// Keys and bytes.
type Sums = BTreeMap<String, (u64, u64)>;

fn add(sums: &mut Sums, name: &str, keys: u64, bytes: u64) {
    let sum = sums.entry(name.into()).or_default();
    *sum = (sum.0 + keys, sum.1 + bytes);
}

/// The strings and numbers of a reply that has no spaces in them.
fn words(reply: &str) -> Vec<&str> {
    let words = reply.split(' ').filter(|it| !it.starts_with(['*', '$']));
    words.map(|word| word.trim_start_matches(':')).collect()
}

/// `MEMORY USAGE` of all keys, summed up by what `group` says of each.
fn key_by_key(e: &mut Engine, group: impl Fn(&mut Engine, &str) -> Option<String>) -> Sums {
    let mut sums = Sums::new();
    for key in words(&run(e, "KEYS *")) {
        let bytes = run(e, &format!("MEMORY USAGE {key}"))[1..].parse().unwrap();
        if let Some(name) = group(e, key) {
            add(&mut sums, &name, 1, bytes);
        }
    }
    sums
}

fn check_types(e: &mut Engine, after: &str) -> usize {
    let expected = key_by_key(e, |e, key| Some(run(e, &format!("TYPE {key}"))[1..].into()));
    let mut shown = Sums::new();
    for line in run(e, "INFO keytypes").split(' ') {
        if let Some(line) = line.strip_prefix("db0_type_") {
            let parts: Vec<&str> = line.split([':', ',', '=']).collect();
            let number = |at: usize| parts[at].parse().unwrap();
            add(&mut shown, parts[0], number(2), number(4));
        }
    }
    assert_eq!(shown, expected, "after {after}");
    shown.len()
}

#[test]
fn memory_by_type_is_exact_after_any_write() {
    let (e, long) = (&mut engine(), "x".repeat(100_000));
    let mut most_types = 0;
    for command in [
        "SET text hello",
        "INCR number",
        "RPUSH list a b",
        "SADD set a",
        "ZADD zset 1 a",
        "HSET hash a 1 b 2",
        "XADD stream * a 1",
        "JSON.SET json $ [1]",
        "BF.ADD bloom a",
        "CF.ADD cuckoo a",
        "CMS.INITBYDIM counts 10 2",
        "TOPK.RESERVE top 3",
        "TDIGEST.CREATE digest",
        "TS.CREATE series LABELS a b",
        "VADD vectors VALUES 2 1 2 a",
        "ARSET array 0 a",
        "FT.CREATE index SCHEMA a TEXT",
        "HEXPIRE hash 100 FIELDS 1 a",
        &format!("APPEND text {long}"),
        &format!("RPUSH list {long}"),
        &format!("HSET hash c {long}"),
        &format!("JSON.ARRAPPEND json $ '\"{long}\"'"),
        "EXPIRE list 100",
        "EXPIRE json 100",
        "EXPIRE text 100",
        "PERSIST list",
        "COPY json copy",
        "RENAME hash text",
        "SET list short EX 100",
        "ZUNIONSTORE bloom 2 zset set",
        "SORT set ALPHA STORE number",
        &format!("SET stream {long}"),
        "SREM set a",
        "MOVE cuckoo 1",
        "UNLINK vectors json",
        "SWAPDB 0 1",
        "FLUSHDB",
    ] {
        let (reply, shown) = (run(e, command), &command[..command.len().min(30)]);
        assert!(!reply.starts_with('-'), "{shown}: {reply}");
        most_types = most_types.max(check_types(e, shown));
    }
    assert_eq!(most_types, 15);
}

/// The replies of a whole scan, added up.
#[derive(Debug, Default)]
struct Scan {
    calls: usize,
    prefixes: Sums,
    names: Vec<String>,
}

fn scan(e: &mut Engine, options: &str) -> Scan {
    let (mut scan, mut cursor) = (Scan::default(), String::from("0"));
    loop {
        let reply = run(e, &format!("MEMORY SCAN {cursor} {options}"));
        let words = words(&reply);
        let at = |name| words.iter().position(|word| *word == name).expect(&reply);
        for row in words[at("prefixes") + 1..at("names")].chunks(3) {
            let number = |at: usize| row[at].parse().unwrap();
            add(&mut scan.prefixes, row[0], number(1), number(2));
        }
        let names = &words[at("names") + 1..at("largest")];
        scan.names.extend(names.iter().map(ToString::to_string));
        (scan.calls, cursor) = (scan.calls + 1, words[0].into());
        if cursor == "0" {
            scan.names.sort();
            return scan;
        }
    }
}

#[test]
fn a_scan_sums_up_each_key_once_by_its_prefix() {
    let e = &mut engine();
    for n in 0..3000 {
        run(
            e,
            &format!("SET user:{}:{n} {}", n % 7, "x".repeat(n % 50 + 1)),
        );
    }
    run(e, "MSET user:plain 1 top 2 rare:one 3 a::b::c 4");
    let up_to = |colons: usize, prefix: &'static str| {
        move |_: &mut Engine, key: &str| {
            let (end, _) = key.match_indices(':').nth(colons)?;
            key.starts_with(prefix).then(|| key[..=end].into())
        }
    };
    let all = scan(e, "COUNT 100 WITHNAMES");
    assert_eq!(all.prefixes, key_by_key(e, up_to(0, "")));
    assert!(all.names == ["top"] && all.calls > 20, "{all:?}");
    let users = scan(e, "PREFIX user: WITHNAMES COUNT 1000000");
    assert_eq!(users.prefixes, key_by_key(e, up_to(1, "user:")));
    assert!(
        users.names == ["user:plain"] && users.calls == 2,
        "{users:?}"
    );
    let doubled = scan(e, "PREFIX a:: DELIMITER ::");
    assert!(doubled.prefixes.keys().eq(["a::b::"]) && doubled.names.is_empty());
}

#[test]
fn a_scan_shows_the_largest_keys_and_none_that_has_expired() {
    let e = &mut engine();
    run(e, "SET small 1");
    run(e, &format!("RPUSH a:list {}", "x".repeat(500)));
    run(e, &format!("SET brief {} PX 10", "x".repeat(2000)));
    let largest = |reply: String| {
        let words = words(reply.split_once("largest").unwrap().1);
        let rows = words[1..].chunks(3).map(|row| row[..2].join(" "));
        rows.collect::<Vec<_>>()
    };
    let command = "MEMORY SCAN 0 LARGEST 2";
    assert_eq!(largest(run(e, command)), ["brief string", "a:list list"]);
    let later = run_at(e, after_ms(11), command);
    assert_eq!(largest(later), ["a:list list", "small string"]);
    assert!(run(e, "INFO stats").contains("keyspace_hits:0 "));
}

#[test]
fn a_scan_shows_only_what_the_user_may_list_and_read() {
    let e = &mut engine();
    run(e, "MSET app:a 1 secret:a 2 inbox 3");
    run(e, "ACL SETUSER app on nopass ~app:* %W~inbox +@all");
    run(e, "AUTH app x");
    let seen = scan(e, "WITHNAMES");
    assert!(seen.prefixes.keys().eq(["app:"]) && seen.names.is_empty());
    run(e, "ACL SETUSER app -scan");
    assert!(run(e, "MEMORY SCAN 0").starts_with("-NOPERM User app has no permissions"));
}

#[test]
fn a_scan_refuses_bad_options() {
    let e = &mut engine();
    for (words, error) in [
        ("x", "invalid cursor"),
        ("0 COUNT 0", "syntax"),
        ("0 LARGEST -1", "syntax"),
        ("0 COUNT x", "not an integer"),
        ("0 PREFIX", "syntax"),
        ("0 MATCH *", "syntax"),
        ("0 DELIMITER ''", "between 1 and 16"),
    ] {
        let reply = run(e, &format!("MEMORY SCAN {words}"));
        assert!(
            reply.starts_with("-ERR") && reply.contains(error),
            "{reply}"
        );
    }
    assert!(run(e, "MEMORY SCAN 18446744073709551615").starts_with("*2"));
}
