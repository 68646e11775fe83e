//! Definitions and graphs in files, also in those of Redis.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use reprise_test_disk::{Disk, Loss};

use super::{plain, server, talk};
use crate::engine::tests::node::{Node, config};
use crate::resp::write_command;

/// The commands that make those of the first databases.
fn definitions(node: &Node) -> [Vec<String>; 3] {
    let module = reprise_search::MODULE.across_keys.definitions.unwrap();
    let line = |words: Vec<Vec<u8>>| String::from_utf8(words.join(&b' ')).unwrap();
    let commands = |db| (module.commands)(&node.engine.state.keyspace.store, db);
    [0, 1, 2].map(|db| commands(db).into_iter().map(line).collect())
}

#[test]
fn definitions_survive_a_restart_from_every_kind_of_file() {
    for (settings, save) in [
        ("", "SAVE"),
        ("appendonly yes", "PING"),
        ("appendonly yes", "BGREWRITEAOF"),
        ("appendonly yes\naof-use-rdb-preamble no", "BGREWRITEAOF"),
    ] {
        let mut node = server(settings);
        talk(
            &mut node,
            "FT.CREATE empty ON JSON SCHEMA $.a AS a TAG
             SELECT 2
             FT.CREATE gone SCHEMA t TEXT
             FT.CREATE i PREFIX 1 d: FILTER '@n < 9' STOPWORDS 0 SCHEMA t TEXT
             HSET d:1 t 'the boy' n 1
             HSET d:2 t 'the boy' n 9
             FT.ALTER i SCHEMA ADD n NUMERIC
             FT.SYNUPDATE i group boy child
             FT.DICTADD words one
             FT.ALIASADD a i
             FT.DROPINDEX gone",
        );
        talk(&mut node, save);
        node.advance(200);
        let before = definitions(&node);
        let node = &mut node.restart(Loss::Nothing, 1);
        assert_eq!(definitions(node), before, "{settings}");
        talk(
            node,
            "FT._LIST => empty
             SELECT 2
             FT.SEARCH a 'the child @n:[0 99]' NOCONTENT => 1 d:1
             FT.DICTDUMP words => one",
        );
    }
}

const NEAREST: &str = "FT.SEARCH i '*=>[KNN 1 @v $v]' PARAMS 2 v dd NOCONTENT DIALECT 2 => 1 k3:3";

/// A server whose snapshot has a graph of 400 vectors.
fn with_saved_graph() -> Node {
    let mut node = server("rdbchecksum no");
    let script = "for a = 0, 19 do for b = 0, 19 do \
        redis.call('HSET', 'k' .. a .. ':' .. b, 'v', string.char(97 + a, 97 + b)) end end";
    talk(
        &mut node,
        "FT.CREATE i SCHEMA v VECTOR HNSW 6 TYPE INT8 DIM 2 DISTANCE_METRIC L2",
    );
    talk(&mut node, &format!("EVAL \"{script}\" 0"));
    node.advance(1000);
    talk(&mut node, "FT.INFO i => … unlinked_vectors 0 \nSAVE");
    node
}

fn unlinked(node: &mut Node) -> u32 {
    let info = plain(&node.run("FT.INFO i"));
    let (_, rest) = info.split_once("unlinked_vectors ").unwrap();
    rest.split(' ').next().unwrap().parse().unwrap()
}

/// The numbers of unlinked vectors that FT.INFO shows after a restart, until none is left.
fn unlinked_after_restart(node: &mut Node) -> Vec<u32> {
    talk(node, NEAREST);
    let mut seen = Vec::new();
    while seen.last() != Some(&0) {
        seen.push(unlinked(node));
        node.now.mono_us = node.engine.deadline().unwrap().max(node.now.mono_us);
        node.turn();
    }
    seen.dedup();
    talk(node, NEAREST);
    seen
}

#[test]
fn a_saved_graph_is_not_built_again() {
    let node = &mut with_saved_graph().restart(Loss::Nothing, 1);
    // The graph is not lost by a snapshot that comes before it is in use.
    talk(node, "DEBUG RELOAD");
    assert_eq!(unlinked_after_restart(node), [400, 0]);
}

#[test]
fn a_damaged_graph_is_built_again_but_a_damaged_definition_stops_the_start() {
    let file = with_saved_graph()
        .disk
        .content("dump.rdb")
        .unwrap()
        .to_vec();
    let start = |word: &[u8], after: usize| {
        let (mut file, mut disk) = (file.clone(), Disk::default());
        let at = file.windows(word.len()).position(|it| it == word).unwrap();
        file[at + after] ^= 0x40;
        disk.put("dump.rdb", &file);
        Node::start(config("rdbchecksum no"), disk)
    };
    let node = &mut start(b"$13\r\n\x01", 5);
    assert!(unlinked_after_restart(node).len() > 2);
    talk(node, "FT.INFO i => … A saved graph was built again");
    let node = start(b"HNSW", 0);
    assert_eq!(
        (node.exited, node.logged("search index is damaged")),
        (Some(1), 1)
    );
}

#[test]
fn no_damage_to_the_records_of_an_index_makes_a_server_panic() {
    let mut node = server("rdbchecksum no\nrdbcompression no");
    talk(
        &mut node,
        "FT.CREATE i FILTER '@n < 9' SCHEMA t TEXT WEIGHT 2 n NUMERIC v VECTOR HNSW 8 TYPE INT8 DIM 2 DISTANCE_METRIC L2 M 2
         FT.SYNUPDATE i group boy child
         FT.DICTADD words one
         FT.ALIASADD a i
         HSET a t boy n 1 v ab
         HSET b t girl n 2 v cd",
    );
    node.advance(1000);
    talk(&mut node, "SAVE");
    let file = node.disk.content("dump.rdb").unwrap().to_vec();
    let first = file.windows(9).position(|it| it == b"FT.CREATE").unwrap();
    let mut starts = 0;
    for at in first - 16..file.len() {
        let (mut file, mut disk) = (file.clone(), Disk::default());
        file[at] ^= 1 << (at % 8);
        disk.put("dump.rdb", &file);
        let mut node = Node::start(config("rdbchecksum no"), disk);
        if node.exited.is_none() {
            starts += 1;
            node.advance(20);
            talk(
                &mut node,
                "FT.SEARCH a 'child=>[KNN 1 @v $v]' PARAMS 2 v dd DIALECT 2 => …",
            );
            assert_eq!(node.run("PING"), "+PONG");
        }
    }
    assert!(starts > 10, "{starts}");
}

/// A module's data in a snapshot. Each word is a number, a `double` with a point, or a text that gets a zero byte unless it
/// follows a colon.
fn module_aux(name: &str, version: u64, words: &str) -> Vec<u8> {
    const LETTERS: &str = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
    let number = |n: u64| [&[0x81][..], &n.to_be_bytes()].concat();
    let id = (name.chars()).fold(0, |id, it| id << 6 | LETTERS.find(it).unwrap() as u64);
    let mut bytes = [&[0xF7][..], &number(id << 10 | version), &[2, 1]].concat();
    for word in words.split_whitespace() {
        let text = (word.strip_prefix(':').map(Into::into)).unwrap_or(format!("{word}\0"));
        bytes.extend(match (word.parse::<i64>(), word.parse::<f64>()) {
            (Ok(n), _) => [&[2][..], &number(n as u64)].concat(),
            (_, Ok(n)) => [&[4][..], &n.to_le_bytes()].concat(),
            _ => [&[5, text.len() as u8], text.as_bytes()].concat(),
        });
    }
    bytes.push(0);
    bytes
}

/// A server that has loaded these, and the hash `d:1`.
fn from_redis(before_keys: &[u8], after_keys: &[u8]) -> Node {
    let keys = b"\xfe\x00\x04\x03d:1\x02\x05title\x03boy\x01v\x02ab";
    let file = [
        b"REDIS0012",
        before_keys,
        keys,
        after_keys,
        b"\xff\0\0\0\0\0\0\0\0",
    ];
    let mut disk = Disk::default();
    disk.put("dump.rdb", &file.concat());
    Node::start(config(""), disk)
}

#[test]
fn the_definitions_of_redis_are_taken_over() {
    // Of the later version nothing is known.
    for version in 20..=30 {
        let from = |first, words| if version >= first { words } else { "" };
        let until = |last, words| if version <= last { words } else { "" };
        let (multi, capacity, block) = (from(21, "0"), until(24, "99"), until(24, "1024"));
        let hnsw = if version >= 22 { "2 1 0" } else { "1" };
        let tuning = [from(25, "0.0"), from(27, "1"), from(28, "1 10240")].join(" ");
        let (flat, all) = (from(23, "0"), from(24, "0"));
        let indexes = format!(
            "2 shapes 115 1  place 0 32 0 -1 {flat}  HASH 1 s: 0 0 0 0 1.0 4 {all}  0 0
             i 379 5
               t 1 title 1 3 0 0 2.5
               g 0 8 512 -1 3 :;
               n 0 2 33 1
               v 0 16 0 -1 2 {hnsw} 4 2 0 {multi} {capacity} 8 100 20 {tuning}
               w 0 16 0 -1 12 0 0 3 2 {multi} {capacity} {block}
             HASH 1 d: 0 0 1 rank 0 0.5 9 {all}  1 :und  2 boy 1 young child 1 young  0 1 a"
        );
        let words = module_aux("scdtype00", 1, "1 slang 2 yo 1.0 hey 1.0");
        let before = [
            module_aux("scdtype00", 1, ""),
            module_aux("ft_index0", version, &indexes),
        ];
        let node = &mut from_redis(&before.concat(), &words);
        let same = &mut server("");
        talk(
            same,
            "FT.CREATE i PREFIX 1 d: SCORE_FIELD rank SCORE 0.5 LANGUAGE german STOPWORDS 1 und SCHEMA \
               title AS t TEXT WEIGHT 2.5 NOSTEM SORTABLE g TAG SEPARATOR ; CASESENSITIVE INDEXMISSING n NUMERIC SORTABLE UNF \
               v VECTOR HNSW 12 TYPE INT8 DIM 2 DISTANCE_METRIC L2 M 8 EF_CONSTRUCTION 100 EF_RUNTIME 20 \
               w VECTOR FLAT 6 TYPE FLOAT32 DIM 3 DISTANCE_METRIC COSINE
             FT.CREATE shapes PREFIX 1 s: LANGUAGE chinese SCHEMA place GEOSHAPE FLAT
             FT.SYNUPDATE i young boy child
             FT.ALIASADD a i
             FT.DICTADD slang yo hey",
        );
        assert_eq!(definitions(node), definitions(same));
        talk(node, "FT.SEARCH a child NOCONTENT => 1 d:1");
    }
}

#[test]
fn an_index_of_svs_vamana_becomes_hnsw() {
    let index = "1 i 115 1  v 0 16 0 -1 8 2 3 10240 0 2 0 0 8 40 250 0 30 0.5  HASH 1 v: 0 0 0 0 1.0 0 0  0 0";
    talk(
        &mut from_redis(&module_aux("ft_index0", 25, index), b""),
        "FT.INFO i => …HNSW data_type FLOAT32 dim 2 distance_metric L2 M 20 ef_construction 250 ef_runtime 30",
    );
}

#[test]
fn an_index_that_cannot_be_taken_over_stops_the_start() {
    let unfit = "1 i 115 1  t 0 1 0 -1 0 1.0  HASH 1 d: 1 @a< 0 0 0 1.0 0 0  0 0";
    for (name, version, words, reason) in [
        (
            "ft_index0",
            17,
            "0",
            "'ft_index0' of version 17 cannot be read",
        ),
        ("ft_index0", 27, "1 i 115 99999999999", "cannot be read"),
        ("ft_index0", 30, "0 1", "of version 30 cannot be read"),
        ("ft_index0", 27, unfit, "index 'i' cannot be taken over"),
        (
            "Vk-Search",
            1,
            "1 1",
            "'Vk-Search' of version 1 cannot be read",
        ),
    ] {
        let node = from_redis(&module_aux(name, version, words), b"");
        assert_eq!(
            (node.exited, node.logged(reason)),
            (Some(1), 1),
            "{:?}",
            node.log
        );
    }
}

#[test]
fn the_commands_that_redis_journals_are_understood() {
    let (mut file, mut disk) = (Vec::new(), Disk::default());
    for line in [
        "HSET d:1 t x u y",
        "_FT._CREATEIFNX i SCHEMA t TEXT",
        "_FT._ALTERIFNX i SCHEMA ADD u TEXT",
        "FT._ALTERIFNX i SCHEMA ADD u TEXT",
        "_FT._ALIASADDIFNX a i",
        "_FT._CREATEIFNX gone TEMPORARY 100 SCHEMA t TEXT",
        "_FT._DROPINDEXIFX gone _FORCEKEEPDOCS",
    ] {
        write_command(
            &mut file,
            &Vec::from_iter(line.split(' ').map(str::as_bytes)),
        );
    }
    disk.put("appendonly.aof", &file);
    let node = &mut Node::start(config("appendonly yes"), disk);
    talk(node, "FT._LIST => i\nFT.SEARCH a y NOCONTENT => 1 d:1");
}

#[test]
fn after_a_start_the_keys_are_scanned_once_for_all_indexes() {
    let mut node = server("");
    for n in 0..20 {
        talk(
            &mut node,
            &format!("FT.CREATE i{n} PREFIX 1 {n}: SCHEMA t TAG\nHSET {n}:k t x"),
        );
    }
    talk(&mut node, "DEBUG POPULATE 5000\nSAVE");
    talk(
        &mut node.restart(Loss::Nothing, 1),
        "INFO search => … search_number_of_active_indexes_indexing:20
         FT.SEARCH i7 * NOCONTENT => 1 7:k
         INFO search => … search_number_of_active_indexes_indexing:0 search_total_num_docs_in_indexes:20",
    );
}

#[test]
fn the_writes_of_an_append_only_file_are_not_indexed_one_by_one() {
    let mut node = server("appendonly yes");
    talk(
        &mut node,
        "FT.CREATE i SCHEMA n NUMERIC
         HSET k n wrong
         HSET k n 1
         FT.INFO i => … hash_indexing_failures 1 ",
    );
    node.advance(200);
    talk(
        &mut node.restart(Loss::Nothing, 1),
        "FT.SEARCH i '@n:[1 1]' NOCONTENT => 1 k
         FT.INFO i => … hash_indexing_failures 0 ",
    );
}

#[test]
fn no_vector_is_linked_while_an_append_only_file_is_loaded() {
    let mut node = server("appendonly yes");
    let script = "for n = 1, 8300 do redis.call('HSET', n, 'v', struct.pack('<H', n)) end";
    talk(
        &mut node,
        &format!(
            "FT.CREATE i SKIPINITIALSCAN SCHEMA v VECTOR HNSW 6 TYPE INT8 DIM 2 DISTANCE_METRIC L2
             EVAL \"{script}\" 0"
        ),
    );
    talk(
        &mut node.restart(Loss::Nothing, 1),
        "FT.INFO i => … unlinked_vectors 8300 ",
    );
}

#[test]
fn a_snapshot_does_not_wait_for_vectors_that_are_being_linked() {
    let mut node = server("");
    let script = "for n = 1, 3000 do redis.call('HSET', n, 'v', struct.pack('<H', n)) end";
    talk(
        &mut node,
        &format!(
            "FT.CREATE i SCHEMA v VECTOR HNSW 6 TYPE INT8 DIM 2 DISTANCE_METRIC L2
             EVAL \"{script}\" 0"
        ),
    );
    talk(&mut node, "DEBUG POPULATE 60000");
    let before = unlinked(&mut node);
    node.now.mono_us += 100_000;
    node.hold = true;
    talk(&mut node, "BGSAVE");
    let mut turns = 0;
    while node.logged("DB saved on disk") == 0 {
        node.now.mono_us += 10;
        node.turn();
        node.settle();
        while node.answer_one() {
            node.settle();
        }
        turns += 1;
    }
    node.hold = false;
    let linked = before - unlinked(&mut node);
    assert!(linked < 250 && turns > 80, "{linked} in {turns} turns");
    node.advance(200);
    assert_eq!(unlinked(&mut node), 0);
}
