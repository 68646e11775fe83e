//! What the check finds. After each refusal, both sides are as they were.

use super::{Form, Move, Site, url};
use reprise_tests::server::free_port;
use reprise_tests::{Value, oracle, subject};

fn servers() -> Option<(Site, Site)> {
    Site::start(Form::Server, oracle).zip(Site::of_reprise(Form::Server))
}

#[test]
fn a_check_changes_nothing_and_names_directives_that_differ() {
    let Some((source, target)) = servers() else {
        return;
    };
    source.entry().ok("SET key 1");
    source.entry().ok("CONFIG SET maxmemory-policy allkeys-lru");
    let said = Move::start(&source.url(), &target.url(), &["--check"]).succeeds();
    assert!(
        said.contains("maxmemory-policy is 'allkeys-lru' at the source, and 'noeviction'"),
        "{said}"
    );
    assert_eq!(target.entry().run("DBSIZE"), Value::Int(0));
    source.entry().ok("SET key 2");
}

#[test]
fn data_of_the_target_is_not_replaced_unasked_nor_after_a_handover() {
    let Some((source, target)) = servers() else {
        return;
    };
    let start = |options: &[&str]| Move::start(&source.url(), &target.url(), options);
    target.entry().ok("SET own 1");
    start(&["--force"]).fails_with("--replace deletes them");
    assert_eq!(target.entry().run("GET own"), Value::bulk("1"));
    start(&["--replace"]).succeeds();
    assert_eq!(target.entry().run("DBSIZE"), Value::Int(0));
    target.entry().ok("SET new 1");
    start(&["--replace"]).fails_with("has handed over in an earlier move");
    assert_eq!(target.entry().run("GET new"), Value::bulk("1"));
    source.entry().ok("CONFIG SET min-replicas-to-write 0");
    source.entry().ok("SET again 1");
}

#[test]
fn wrong_servers_are_refused() {
    let Some((redis, reprise)) = servers() else {
        return;
    };
    Move::start(&reprise.url(), &redis.url(), &[]).fails_with("no data server of Reprise");
    Move::start(&reprise.url(), &reprise.url(), &["--replace"])
        .fails_with("The target is the source");
    let nowhere = format!("redis://127.0.0.1:{}", free_port());
    Move::start(&nowhere, &reprise.url(), &[]).fails_with("Cannot connect");
    for from in ["localhost".into(), format!("{}/3", redis.url())] {
        assert_eq!(Move::start(&from, &reprise.url(), &[]).end().0, Some(2));
    }
}

#[test]
fn missing_rights_are_listed() {
    let Some((source, target)) = servers() else {
        return;
    };
    source
        .entry()
        .ok("ACL SETUSER ann on >pw ~* +@all -psync -client|pause");
    target
        .entry()
        .ok("ACL SETUSER ann on >pw ~* +@all -restore");
    let [from, to] = [&source, &target].map(|site| site.url().replace("//", "//ann:pw@"));
    let said = Move::start(&from, &to, &[]).fails_with("commands: CLIENT PAUSE, PSYNC.");
    assert!(said.contains("commands: RESTORE."), "{said}");
    Move::start(&from.replace("pw", "wrong"), &to, &[]).fails_with("WRONGPASS");
}

#[test]
fn a_check_finds_that_blessings_or_the_stream_of_a_group_are_forbidden() {
    let [source, target] = [Form::Group, Form::Server].map(Site::of_reprise);
    let Some((source, target)) = source.zip(target) else {
        return;
    };
    for site in [&source, &target] {
        site.entry().ok("ACL SETUSER ann on >pw ~* &* +@all -bless");
    }
    let [from, to] = [&source, &target].map(|site| site.url().replace("//", "//ann:pw@"));
    let said = Move::start(&from, &to, &["--check"]).fails_with("BLESS GET, BLESS SCAN.");
    for text in ["BLESS CLEAR, BLESS SET.", "Only a user with all rights"] {
        assert!(said.contains(text), "{said}");
    }
}

#[test]
fn a_target_that_is_too_small_is_refused_and_then_loses_nothing_silently() {
    let Some((source, target)) = servers() else {
        return;
    };
    source.entry().ok("DEBUG POPULATE 1000 key 10000");
    target.entry().ok("CONFIG SET maxmemory 5mb");
    let start = |options: &[&str]| Move::start(&source.url(), &target.url(), options);
    start(&[]).fails_with("may be too small");
    start(&["--force"]).fails_with("OOM");
    target
        .entry()
        .ok("CONFIG SET maxmemory-policy allkeys-random");
    start(&["--force", "--replace"]).fails_with("evict");
    source.entry().ok("SET key 1");
}

#[test]
fn what_a_cluster_cannot_hold_is_named() {
    let Some(target) = Site::of_reprise(Form::Cluster) else {
        return;
    };
    let source = subject().start();
    let mut conn = source.conn();
    for line in [
        "TS.CREATE raw",
        "TS.CREATE sums",
        "TS.CREATERULE raw sums AGGREGATION sum 10",
        "SELECT 4",
        "SET key 1",
    ] {
        conn.ok(line);
    }
    let said = Move::start(&url(&source), &target.url(), &[]).fails_with("keys in database 4");
    assert!(
        said.contains("rule from 'raw' to 'sums' needs both in one slot"),
        "{said}"
    );
}
