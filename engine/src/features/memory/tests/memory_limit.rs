//! What keeps the process within `maxmemory` beside eviction: indexes, waiting writers, scripts, a lowered limit.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use reprise_test_disk::{Disk, Loss};

use crate::engine::tests::node::{Node, client, config};
use crate::face::WasteReport;
use crate::features::memory::evict::MemoryUse;
use crate::resp::write_command;

const MB: u64 = 1 << 20;

fn start(settings: &str) -> Node {
    Node::start(config(settings), Disk::default())
}

/// Hashes with words that no other has, and an index of them that has only begun. Returns the bytes at which it must stop.
fn nearly_full_of_texts(policy: &str) -> (Node, u64) {
    let mut node = start(&format!("maxmemory-policy {policy}"));
    for n in 0..40 {
        node.run(&format!("SETRANGE other{n} 50000 x"));
    }
    for n in 0..400 {
        let words = String::from_iter((0..20).map(|word| format!(" w{n}x{word}")));
        node.run(&format!("HSET k{n} t 'all{words}'"));
    }
    let limit = MemoryUse!(node.engine.state).used() + 100_000;
    assert_eq!(node.run("FT.CREATE idx SCHEMA t TEXT NOSTEM"), "+OK");
    node.run(&format!(
        "CONFIG SET maxmemory {} long-command-step 200",
        limit - MB
    ));
    (node, limit)
}

const COUNT: &str = "FT.SEARCH idx all LIMIT 0 0";

#[test]
fn the_build_of_an_index_stops_at_the_limit_and_says_so() {
    let (mut node, limit) = nearly_full_of_texts("noeviction");
    node.advance(1000);
    assert!(MemoryUse!(node.engine.state).used() < limit + 150_000);
    assert_eq!(node.logged("A search index is not built further"), 1);
    assert!(node.run("FT.INFO idx").contains("OOM failure"));
    for query in [
        COUNT,
        "EVAL \"return redis.pcall('ft.search', 'idx', 'all')\" 0",
    ] {
        assert!(node.run(query).starts_with("-OOM the index is incomplete"));
    }
    node.run("CONFIG SET maxmemory 100mb");
    node.advance(1000);
    assert!(!node.run("FT.INFO idx").contains("OOM failure"));
    assert_eq!(node.run(COUNT), "*1 :400");
    assert!(MemoryUse!(node.engine.state).used() > limit + 300_000);
}

#[test]
fn a_cache_evicts_for_the_build_of_an_index() {
    let (mut node, _) = nearly_full_of_texts("allkeys-lru");
    assert!(node.run(COUNT).starts_with("*1 :"));
    node.advance(1000);
    let left = node.run("KEYS k*").matches(" k").count();
    assert_eq!(node.run(COUNT), format!("*1 :{left}"));
    assert_eq!(node.logged("A search index is not built further"), 0);
}

/// Sends a megabyte as the second client, and lets no time pass.
fn write_megabyte(node: &mut Node, key: &str) {
    let mut request = Vec::new();
    write_command(
        &mut request,
        &[b"SET", key.as_bytes(), &alloc::vec![b'x'; MB as usize]],
    );
    node.receive(client(1), &request);
}

fn is_read(node: &Node) -> bool {
    node.engine.room(client(1), 1) > 0
}

#[test]
fn writes_wait_for_a_slow_disk() {
    let mut node = start("appendonly yes\nmaxmemory 10mb\nauto-aof-rewrite-percentage 0");
    node.join(1);
    node.hold = true;
    let mut sent = 0;
    while is_read(&node) && sent < 20 {
        write_megabyte(&mut node, "k");
        sent += 1;
    }
    assert_eq!(sent, 13);
    assert!(node.engine.state.keyspace.journal.end() < 13 * MB);
    node.hold = false;
    node.advance(10);
    assert!(is_read(&node));
    assert_eq!(node.heard(1).matches("+OK").count(), sent);
}

#[test]
fn writes_wait_for_a_snapshot_that_keeps_too_many_old_values() {
    let mut node =
        start("maxmemory 32mb\nrdbcompression no\nrdbchecksum no\nrdb-key-save-delay 1000");
    node.join(1);
    for n in 0..30 {
        node.run(&format!("SETRANGE k{n} {} y", MB - 1));
    }
    node.run("BGSAVE");
    let mut sent = 0;
    while is_read(&node) && sent < 30 {
        write_megabyte(&mut node, &format!("k{sent}"));
        sent += 1;
    }
    assert!((13..28).contains(&sent), "{sent}");
    assert!(node.engine.state.keyspace.store.kept_for_walk_bytes() as u64 <= 16 * MB);
    assert_eq!(node.run("STRLEN k0"), format!(":{MB}"));
    node.advance(5000);
    assert_eq!(node.heard(1).matches("+OK").count(), sent);
    assert_eq!(
        node.restart(Loss::Nothing, 0).run("GETRANGE k0 -1 -1"),
        "$1 y"
    );
}

#[test]
fn a_replica_that_does_not_read_its_snapshot_keeps_writes_waiting_only_briefly() {
    let mut node =
        start("maxmemory 32mb\nrdbcompression no\nrdbchecksum no\nrepl-diskless-sync-delay 0");
    for n in 0..30 {
        node.run(&format!("SETRANGE k{n} {} y", MB - 1));
    }
    node.join(1);
    node.join(2);
    node.send(2, "REPLCONF capa eof capa psync2");
    node.deaf = Some(client(2));
    node.send(2, "PSYNC ? -1");
    node.advance(200);
    let mut sent = 0;
    while is_read(&node) && sent < 30 {
        write_megabyte(&mut node, &format!("k{sent}"));
        sent += 1;
    }
    assert!(!is_read(&node));
    node.advance(3000);
    assert_eq!(node.heard(1).matches("+OK").count(), sent);
    assert_eq!(node.logged("Giving up a full synchronisation"), 1);
    assert!(node.closed.contains(&client(2)));
}

/// A server with 90 MB of data under a limit of 100 MB.
fn with_90_mb(settings: &str) -> Node {
    let mut node = start(&format!("maxmemory 100mb\n{settings}"));
    for n in 0..90 {
        node.run(&format!("SETRANGE k{n} {} y", MB - 1));
    }
    node
}

fn report(node: &mut Node, waste_mb: u64, is_lasting: bool) {
    node.engine.report_waste(WasteReport {
        available_bytes: 1 << 30,
        base_bytes: 48 * MB,
        waste_bytes: waste_mb * MB,
        is_lasting,
    });
    node.turn();
    node.settle();
}

#[test]
fn writes_wait_while_copies_for_a_snapshot_fill_the_headroom() {
    let mut node = with_90_mb("rdb-key-save-delay 1000000\nrdbcompression no");
    report(&mut node, 50, false);
    assert_eq!(node.run("SET a 1"), "+OK");
    report(&mut node, 20, false);
    node.run("BGSAVE");
    report(&mut node, 50, false);
    assert_eq!(node.run("SET a 2"), "");
    report(&mut node, 30, false);
    assert_eq!(node.heard(0), "+OK");
}

#[test]
fn waste_beyond_the_headroom_lowers_the_limit_while_it_lasts() {
    let mut node = with_90_mb("");
    report(&mut node, 55, true);
    report(&mut node, 62, false);
    assert_eq!(node.run("SET a 1"), "+OK");
    report(&mut node, 62, true);
    assert!(node.run("SET a 2").starts_with("-OOM"));
    assert_eq!(node.logged("more than 'maxmemory' and its headroom"), 1);
    node.run("DEL k0 k1 k2 k3 k4");
    assert_eq!(node.run("SET a 2"), "+OK");
    report(&mut node, 20, false);
    assert_eq!(node.run("SETRANGE b 10000000 x"), ":10000001");
    assert_eq!(node.run("SET a 3"), "+OK");
}

#[test]
fn a_script_fails_when_it_has_used_what_is_left() {
    let mut node = start("maxmemory 1mb");
    let mut eval =
        |body: &str| node.run(&format!("EVAL \"local s = string.rep('x', 1e6) {body}\" 0"));
    for body in [
        "local t = {} for i = 1, 40 do t[i] = s .. i end",
        "return #string.rep(s, 40)",
        "local t = {} for i = 1, 40 do t[i] = s end return t",
        "local t = {} for i = 1, 40 do t[i] = s end return #cmsgpack.pack(t)",
        "local t = {} for i = 1, 40 do t[i] = s end return redis.call('exists', unpack(t))",
    ] {
        assert!(eval(body).contains("not enough memory"), "{body}");
    }
    // Garbage does not count.
    assert_eq!(eval("for i = 1, 60 do local t = s .. i end return 1"), ":1");
    let reply = eval("for i = 1, 40 do redis.call('set', i, s) end");
    assert!(reply.starts_with("-OOM the script writes more"), "{reply}");
    assert!(MemoryUse!(node.engine.state).used() < 15 * MB);
    node.run("FLUSHALL");
    node.run("CONFIG SET maxmemory 0");
    assert_eq!(
        node.run("EVAL \"return #string.rep(string.rep('x', 1e6), 40)\" 0"),
        ":40000000"
    );
}

/// A full server with a hash of 15 MB, and a stream of as much.
fn with_large_values(settings: &str) -> Node {
    let mut node = start(settings);
    node.run(
        "EVAL \"local text = string.rep('x', 15000) for i = 1, 1000 do \
         redis.call('hset', 'h', i, text) redis.call('xadd', 's', '*', 'f', text) end\" 0",
    );
    let limit = MemoryUse!(node.engine.state).used() + MB;
    node.run(&format!("CONFIG SET maxmemory {limit}"));
    node.join(1);
    node.deaf = Some(client(1));
    node
}

fn unread_bytes(node: &Node) -> u64 {
    let session = node.engine.state.sessions.clients.get(client(1));
    session.unwrap().out.pending()
}

/// All that the second client gets if it reads now.
fn read_all(node: &mut Node) -> String {
    let mut bytes = Vec::new();
    while unread_bytes(node) > 0 {
        let part = Vec::from_iter(node.engine.output(client(1))).concat();
        node.engine.sent(client(1), part.len());
        bytes.extend(part);
        node.advance(10);
    }
    String::from_utf8(bytes).unwrap()
}

#[test]
fn a_value_that_is_larger_than_the_margin_can_be_read() {
    let mut node = with_large_values("");
    for read in [
        "HGETALL h\r\n",
        "XREAD COUNT 1000 STREAMS s a b c 0 0 0 0\r\n",
        "MULTI\r\nXRANGE s - +\r\nHGETALL h\r\nHLEN h\r\nEXEC\r\n",
    ] {
        node.receive(client(1), read.as_bytes());
        node.advance(10);
        let reply = read_all(&mut node);
        assert!(
            reply.len() > 15_000_000 && !reply.contains("-OOM"),
            "{read}"
        );
    }
}

#[test]
fn the_requests_of_a_client_that_does_not_read_wait_until_it_does() {
    let mut node = with_large_values("");
    node.receive(client(1), "HGET h 1\r\n".repeat(2000).as_bytes());
    node.advance(100);
    assert!(unread_bytes(&node) < 14 * MB, "{}", unread_bytes(&node));
    assert!(is_read(&node));
    assert_eq!(node.run("HLEN h"), ":1000");
    assert_eq!(read_all(&mut node).matches("$15000\r\n").count(), 2000);
}

#[test]
fn a_transaction_that_reads_the_same_value_again_and_again_gets_errors_for_the_rest() {
    for step in [0, 1000] {
        let mut node = with_large_values(&format!("long-command-step {step}"));
        let reads = "HGETALL h\r\n".repeat(8);
        let transaction = format!("MULTI\r\n{reads}HDEL h 1\r\nEXEC\r\n");
        node.receive(client(1), transaction.as_bytes());
        node.advance(100);
        let reply = read_all(&mut node);
        let refused = reply.matches("-OOM command needs more memory").count();
        assert!((4..8).contains(&refused), "{step}: {refused}");
        assert_eq!(reply.matches("*2000\r\n").count(), 8 - refused);
        assert!(reply.ends_with(":1\r\n"));
    }
}

fn load_library(node: &mut Node, code: &str, function: &str) -> String {
    node.run(&format!(
        "FUNCTION LOAD \"#!lua name=l\\n local s, kept = 'x', {{}} for i = 1, 20 do s = s .. s end {code} \
         redis.register_function{{function_name = 'f', flags = {{'no-writes'}}, callback = function() {function} end}}\""
    ))
}

#[test]
fn the_code_of_a_library_has_the_limit_of_a_script() {
    let mut node = start("maxmemory 1mb");
    let reply = load_library(&mut node, "for i = 1, 40 do kept[i] = s .. i end", "");
    assert!(reply.contains("not enough memory"), "{reply}");
    assert_eq!(load_library(&mut node, "", ""), "$1 l");
}

#[test]
fn what_functions_keep_counts_and_has_a_bound() {
    let mut node = start("maxmemory 1mb");
    load_library(&mut node, "", "kept[#kept + 1] = s .. #kept return 1");
    let calls = (0..40)
        .take_while(|_| node.run("FCALL f 0") == ":1")
        .count();
    assert!((5..16).contains(&calls), "{calls}");
    assert!(node.run("SET k v").starts_with("-OOM"));
    assert_eq!(
        node.run("EVAL \"return #string.rep('x', 1e6)\" 0"),
        ":1000000"
    );
    assert_eq!(node.run("FUNCTION DELETE l"), "+OK");
    assert_eq!(node.run("SET k v"), "+OK");
}

#[test]
fn a_large_reply_evicts_nothing() {
    let mut node = with_large_values("maxmemory-policy allkeys-lru");
    node.receive(client(1), b"HGETALL h\r\n");
    node.advance(1000);
    assert!(unread_bytes(&node) > 15_000_000);
    assert_eq!(node.run("SET a 1"), "+OK");
    assert_eq!(node.run("DBSIZE"), ":3");
    assert!(read_all(&mut node).starts_with("*2000\r\n"));
    assert_eq!(node.engine.state.sessions.clients.backlog_bytes(), 0);
}

#[test]
fn large_reads_take_turns_and_fail_behind_a_client_that_does_not_read() {
    let mut node = with_large_values("");
    node.join(2);
    node.receive(client(1), b"HGETALL h\r\n");
    assert_eq!(node.send(2, "HGETALL h"), "");
    node.advance(5000);
    assert_eq!(node.run("HLEN h"), ":1000");
    assert!(node.sent(client(2)).is_empty());
    read_all(&mut node);
    assert!(node.sent(client(2)).starts_with(b"*2000\r\n"));

    node.receive(client(1), b"HGETALL h\r\n");
    assert_eq!(node.send(2, "HGETALL h"), "");
    node.advance(11_000);
    assert!(node.heard(2).starts_with("-OOM"));
    read_all(&mut node);
    node.receive(client(2), b"HGETALL h\r\n");
    assert!(node.sent(client(2)).starts_with(b"*2000\r\n"));
}
