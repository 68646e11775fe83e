//! Files and payloads of Redis 8.12 and Valkey 9.2 open whole, and so do snapshots with the indexes of several releases of search.
//!
//! They are in the folder `PEER_SAMPLES`, by default `../shared/samples` beside the repository. Each folder in its `newest-peers`
//! is a server's directory, whose `facts.json` has the number of keys, commands with that server's replies
//! (bytes as Latin-1), and payloads in hex.

use reprise_tests::server::{link, subject_is_oracle};
use reprise_tests::{Conn, Value, skip, subject, wait};
use serde_json::Value as Json;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs};

fn sample(name: &str) -> Option<PathBuf> {
    let beside = || Path::new(env!("CARGO_MANIFEST_DIR")).join("../../shared/samples");
    let all = env::var_os("PEER_SAMPLES").map_or_else(beside, PathBuf::from);
    (!subject_is_oracle() && skip::have("the files of the newest peers", all.is_dir()))
        .then(|| all.join(name))
}

/// Copies the content of a file or folder; the copy can be written.
fn copy(from: &Path, to: &Path) {
    if from.is_file() {
        return fs::write(to, fs::read(from).unwrap()).unwrap();
    }
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap().map(Result::unwrap) {
        copy(&entry.path(), &to.join(entry.file_name()));
    }
}

fn as_json(reply: &Value) -> Json {
    match reply {
        Value::Array(items) => items.iter().map(as_json).collect(),
        Value::Int(number) => (*number).into(),
        _ if reply.is_null() => Json::Null,
        _ => String::from_iter(reply.bytes().iter().copied().map(char::from)).into(),
    }
}

fn as_word(word: &Json) -> Vec<u8> {
    let text = word.as_str().map_or_else(|| word.to_string(), String::from);
    text.chars().map(|letter| letter as u8).collect()
}

fn assert_facts(conn: &mut Conn, facts: &Json) {
    assert_eq!(as_json(&conn.ok("DBSIZE")), facts["keys"]);
    for read in facts["reads"].as_array().unwrap() {
        let words = Vec::from_iter(read[0].as_array().unwrap().iter().map(as_word));
        assert_eq!(as_json(&conn.cmd(&words)), read[1], "{}", read[0]);
    }
}

fn opens_whole(name: &str) {
    let Some(sample) = sample(&format!("newest-peers/{name}")) else {
        return;
    };
    let facts: Json =
        serde_json::from_slice(&fs::read(sample.join("facts.json")).unwrap()).unwrap();
    let kinds = [
        ("no", "dump.rdb", "reprise-check-rdb", "dump.rdb"),
        (
            "yes",
            "appendonlydir",
            "reprise-check-aof",
            "appendonlydir/appendonly.aof.manifest",
        ),
    ];
    let digests = kinds.map(|(appendonly, files, tool, checked)| {
        let launch = subject().set("appendonly", appendonly);
        let server = launch.start_with(|dir| copy(&sample.join(files), &dir.join(files)));
        let check = Command::new(link(tool))
            .arg(server.path(checked))
            .output()
            .unwrap();
        assert!(
            check.status.success(),
            "{}",
            String::from_utf8_lossy(&check.stdout)
        );
        let conn = &mut server.conn();
        assert_facts(conn, &facts);
        let digest = conn.ok("DEBUG DIGEST");
        for (key, hex) in facts["payloads"].as_object().unwrap() {
            let hex = hex.as_str().unwrap();
            let payload = Vec::from_iter(
                (0..hex.len())
                    .step_by(2)
                    .map(|at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap()),
            );
            let reply = conn.cmd(&[&b"RESTORE"[..], key.as_bytes(), b"0", &payload, b"REPLACE"]);
            assert!(reply.is_ok(), "{key}: {reply:?}");
        }
        // The payloads have given the same values, and our own snapshot holds them all.
        conn.ok("DEBUG RELOAD");
        assert_facts(conn, &facts);
        assert_eq!(conn.ok("DEBUG DIGEST"), digest);
        digest
    });
    assert_eq!(digests[0], digests[1]);
}

#[test]
fn redis_with_the_core_types() {
    opens_whole("redis-8.12-plain");
}

#[test]
fn redis_with_its_new_types() {
    opens_whole("redis-8.12");
}

#[test]
fn valkey_with_the_core_types() {
    opens_whole("valkey-9.2-plain");
}

#[test]
fn valkey_with_a_path_hash() {
    opens_whole("valkey-9.2");
}

#[test]
fn valkey_with_a_path_hash_in_lz4() {
    opens_whole("valkey-9.2-lz4");
}

/// The files are RediSearch's own, and under its licence.
#[test]
fn snapshots_of_search_open_with_their_indexes() {
    let Some(folder) = sample("search-snapshots") else {
        return;
    };
    let mut paths = Vec::from_iter(fs::read_dir(folder).unwrap().map(|it| it.unwrap().path()));
    paths.retain(|it| it.extension().is_some_and(|it| it == "rdb"));
    assert!(!paths.is_empty());
    for path in paths {
        let server = subject().start_with(|dir| copy(&path, &dir.join("dump.rdb")));
        let conn = &mut server.conn();
        let names = conn.ok("FT._LIST").items();
        assert!(!names.is_empty(), "{path:?}");
        for name in names.iter().map(Value::text) {
            let count = format!("FT.SEARCH {name} * LIMIT 0 0");
            wait::until(
                wait::SOON,
                &format!("{name} of {path:?} has documents"),
                || conn.ok(&count).items()[0].int() > Some(0),
            );
        }
    }
}
