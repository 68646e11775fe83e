//! Creating and dropping indexes, and how they follow their keys.

use alloc::format;
use alloc::string::String;

use super::{plain, server, talk};
use crate::engine::tests::node::{Node, client};

/// A server with `keys` hashes, which no index covers yet.
fn filled(settings: &str, keys: u32) -> Node {
    let mut node = server(settings);
    let script = "for n = 1, ARGV[1] do redis.call('HSET', 'k' .. n, 't', 'word' .. n % 3) end";
    talk(&mut node, &format!("EVAL \"{script}\" 0 {keys}"));
    node
}

fn used_bytes(node: &Node) -> usize {
    node.engine.state.keyspace.store.bytes()
}

#[test]
fn an_index_follows_every_way_in_which_a_key_changes() {
    let node = &mut server("");
    talk(
        node,
        "HSET d:old t x\nFT.CREATE i PREFIX 2 d: d:o SCHEMA t TEXT",
    );
    let restore = "EVAL \"redis.call('RESTORE', 'd:r', 0, redis.call('DUMP', 'other'))\" 0";
    for (command, found) in [
        ("HSET d:a t x", "2 d:a d:old"),
        ("HSET d:old t y", "1 d:a"),
        ("COPY d:a d:b", "2 d:a d:b"),
        ("RENAME d:b other", "1 d:a"),
        (restore, "2 d:a d:r"),
        ("SET d:r string", "1 d:a"),
        ("COPY other d:r REPLACE", "2 d:a d:r"),
        ("MOVE d:r 1", "1 d:a"),
        ("RENAME other d:b", "2 d:a d:b"),
        ("PEXPIRE d:a 5\nPERSIST d:a", "2 d:a d:b"),
        ("HSET d:b u 1\nHPEXPIRE d:b 5 FIELDS 1 t", "1 d:a"),
        ("DEBUG RELOAD", "1 d:a"),
        ("DEBUG SET-ACTIVE-EXPIRE 0\nPEXPIRE d:a 5", "0"),
    ] {
        talk(node, command);
        node.advance(20);
        talk(node, &format!("FT.SEARCH i x NOCONTENT => {found}"));
    }
    talk(node, "FT.INFO i => … num_docs 2 ");
}

#[test]
fn the_old_commands_on_documents_work_on_hashes() {
    let node = &mut server("appendonly yes\nappendfsync always");
    let found = "FT.SEARCH i haus LANGUAGE german SCORER DOCSCORE WITHSCORES WITHPAYLOADS";
    talk(
        node,
        &format!(
            "FT.CREATE i PREFIX 1 d SCHEMA t TEXT n NUMERIC
             FT.ADD i d1 1 FIELDS t old n 1 => OK
             FT.ADD i d1 1 FIELDS t other => …Document already exists
             FT.ADD i d2 1 REPLACE NOCREATE FIELDS t other => …Document does not exist
             FT.ADD i d1 1 REPLACE IF @n>1 FIELDS t other => NOADD
             FT.ADD i d1 1 REPLACE PARTIAL IF @n==1 FIELDS t new => OK
             FT.ADD i other 1 FIELDS t new => OK
             FT.MGET i d1 d2 other => t new n 1 nil nil
             FT.ADD i d1 0.5 REPLACE LANGUAGE german PAYLOAD p FIELDS t Hauses => OK
             FT.GET i d1 => t Hauses
             {found} => 1 d1 0.5 p t Hauses
             FT.DEL i other DD => 1
             FT.DEL i other => 0
             FT.ADD i d3 2 FIELDS t x => …Score must be
             FT.ADD i d3 1 FIELDS t => …FIELD VALUE pairs
             DEBUG LOADAOF
             KEYS * => d1
             {found} => 1 d1 0.5 p t Hauses"
        ),
    );
}

#[test]
fn indexes_belong_to_their_database() {
    talk(
        &mut server(""),
        "SELECT 3
         FT.CREATE i SCHEMA t TEXT
         FT.ALIASADD a i
         HSET k t x
         SWAPDB 3 4
         FT._LIST =>
         SELECT 4
         FT.SEARCH a x NOCONTENT => 1 k
         FLUSHDB
         FT.SEARCH a x => -SEARCH_INDEX_NOT_FOUND Index not found: a
         FT.INFO i => -SEARCH_INDEX_NOT_FOUND Index not found: i
         FT.CREATE i SCHEMA t TEXT => OK",
    );
}

#[test]
fn aliases_and_fields_are_added_and_refusals_change_nothing() {
    talk(
        &mut server(""),
        "HSET k t x n 5
         FT.CREATE i SCHEMA t TEXT
         FT.CREATE j SCHEMA t TAG
         FT.CREATE i SCHEMA u TEXT => -SEARCH_INDEX_EXISTS Index already exists
         FT._CREATEIFNX i SCHEMA u TEXT => OK
         FT.ALIASADD a i => OK
         FT.ALIASADD a j => -SEARCH_INDEX_EXISTS Alias already exists
         FT.ALIASADD j i => -SEARCH_ALIAS_CONFLICT Alias conflicts…
         FT.ALIASADD b a => -SEARCH_INDEX_NOT_FOUND Unknown index name…
         FT.CREATE a SCHEMA t TEXT => -SEARCH_INDEX_EXISTS Index already exists
         FT.ALTER a SCHEMA ADD n NUMERIC t TAG => -SEARCH_QUERY_BAD Duplicate field…
         FT.ALTER a SCHEMA ADD n NUMERIC => OK
         FT.SEARCH a '@n:[5 5]' NOCONTENT => 1 k
         FT.ALIASUPDATE a j => OK
         FT.ALIASLIST j => a
         FT.DROPINDEX a NOW => -SEARCH_ARG_UNRECOGNIZED Unknown argument
         FT.DROPINDEX a => OK
         FT.ALIASDEL a => -Alias does not exist
         FT.DROPINDEX j => -SEARCH_INDEX_NOT_FOUND Index not found: j
         FT.INFO i more => -ERR wrong number of arguments…
         FT.ALIASADD a i _KEEP => -ERR wrong number of arguments…
         FT._LIST => i
         EXISTS k => 1",
    );
}

#[test]
fn info_has_attributes_in_the_places_where_libraries_read_them() {
    let node = &mut server("");
    let vector = "v VECTOR HNSW 6 TYPE INT8 DIM 2 DISTANCE_METRIC L2";
    let schema = format!("t AS u TEXT NOSTEM SORTABLE g TAG {vector}");
    talk(
        node,
        &format!("FT.CREATE i PREFIX 1 d: STOPWORDS 1 z SCHEMA {schema}"),
    );
    talk(
        node,
        "HSET d:1 t x
         HSET d:2 v wrong
         FT.INFO i => index_name i index_options index_definition key_type HASH prefixes d: default_score 1…
         FT.INFO i => … attributes identifier t attribute u type TEXT WEIGHT 1 SORTABLE NOSTEM identifier g
         FT.INFO i => … type VECTOR algorithm HNSW data_type INT8 dim 2 distance_metric L2 M 16
         FT.INFO i => … num_docs 1 max_doc_id
         FT.INFO i => … hash_indexing_failures 1 indexing 0 percent_indexed 1
         FT.INFO i => … stopwords_list z
         FT.INFO i => … last indexing error key d:2
         HELLO 3
         FT.INFO i => … WEIGHT 1 flags SORTABLE NOSTEM identifier g
         FT.SEARCH i x DIALECT 3
         FT.INFO i => … dialect_1 0 dialect_2 0 dialect_3 1 dialect_4 0
         FT.INFO i => … attribute g Index Errors indexing failures 0 last indexing error N/A
         FT.INFO i => … attribute v Index Errors indexing failures 1 last indexing error Could not add vector",
    );
    assert!(node.run("FT.INFO i").contains("index_definition %4"));
    node.run("CLIENT SETINFO LIB-NAME redis-py(redisvl_v0.30;langchain-redis_v0.2.6)");
    assert!(node.run("FT.INFO i").contains("index_definition *8"));
}

#[test]
fn only_queries_wait_for_an_index_that_is_being_built() {
    let node = &mut filled("long-command-step 100", 3000);
    node.join(1);
    node.hold = true;
    talk(
        node,
        "FT.CREATE i SCHEMA t TEXT\nFT.INFO i => … indexing 1 percent_indexed 0.",
    );
    assert_eq!(node.send(1, "FT.SEARCH i word1 LIMIT 0 0"), "");
    for n in (1..600).step_by(3) {
        assert_eq!(node.run(&format!("DEL k{n}")), ":1");
        node.turn();
    }
    node.engine.invariants();
    node.hold = false;
    node.settle();
    assert_eq!(plain(&node.heard(1)), "800");
    talk(node, "INFO commandstats => … cmdstat_ft.search:calls=1,");
    // A transaction cannot wait.
    talk(
        node,
        "MULTI\nFT.CREATE j SCHEMA t TEXT\nFT.SEARCH j word2 LIMIT 0 0\nEXEC => OK 1000",
    );
    talk(node, "FT.CREATE k SCHEMA t TEXT");
    node.advance(100);
    talk(
        node,
        "FT.INFO k => … num_docs 2800 \nFT.INFO k => … indexing 0 percent_indexed 1 ",
    );
}

#[test]
fn a_large_key_is_indexed_in_steps_and_only_queries_wait() {
    let node = &mut server("long-command-step 1000");
    talk(node, "FT.CREATE i SCHEMA t TEXT SORTABLE\nHSET old t last");
    node.join(1);
    node.hold = true;
    let text = format!("word{} ", ".".repeat(2000)).repeat(2200);
    assert_eq!(node.run(&format!("HSET large t '{text} last'")), ":1");
    talk(node, "FT.INFO i => … indexing 1 ");
    assert_eq!(
        node.send(1, "FT.SEARCH i last NOCONTENT SCORER DOCSCORE"),
        ""
    );
    for change in [
        "HSET new t last",
        "DEL old",
        "EXPIRE new 99",
        "FT.SYNUPDATE i 1 a b",
    ] {
        node.turn();
        talk(node, change);
    }
    assert_eq!(node.heard(1), "");
    node.hold = false;
    node.settle();
    assert_eq!(plain(&node.heard(1)), "2 new large");
    // A transaction cannot wait.
    talk(
        node,
        "MULTI\nDEL large\nFT.SEARCH i last NOCONTENT\nEXEC => 1 1 new",
    );
}

#[test]
fn a_long_text_is_put_off_and_found() {
    let node = &mut server("");
    talk(node, "FT.CREATE i SCHEMA t TEXT");
    node.hold = true;
    let text = format!("word{} ", ".".repeat(995)).repeat(900);
    let writes = String::from_iter((0..12).map(|n| {
        let (key, len) = (format!("k{n:02}"), text.len());
        format!("*4\r\n$4\r\nHSET\r\n$3\r\n{key}\r\n$1\r\nt\r\n${len}\r\n{text}\r\n")
    }));
    node.join(1);
    node.feed(1, &writes.as_bytes()[..writes.len() / 12], 0);
    talk(
        node,
        "FT.INFO i => … num_docs 0 \nFT.INFO i => … indexing 1 ",
    );
    node.feed(1, &writes.as_bytes()[writes.len() / 12..], 0);
    // The last writers have found 8 MB put off, and have indexed their own keys.
    let info = plain(&node.run("FT.INFO i"));
    let has = |count| info.contains(&format!("num_docs {count} "));
    assert!((1..=4).any(has), "{info}");
    node.hold = false;
    node.settle();
    talk(node, "FT.SEARCH i word LIMIT 0 0 => 12");
}

#[test]
fn keys_are_deleted_in_steps_and_only_by_who_may() {
    let node = &mut filled("long-command-step 1000\nappendonly yes", 500);
    talk(
        node,
        "HSET other t word1
         FT.CREATE i PREFIX 1 k SCHEMA t TEXT
         ACL SETUSER reader on nopass +@all %R~* ~k1*
         ACL SETUSER owner on nopass +@search ~k*
         AUTH reader any
         FT.DROPINDEX i DD => -NOPERM…
         DBSIZE => 501",
    );
    node.join(1);
    node.send(1, "AUTH owner any");
    node.hold = true;
    node.feed(1, b"FT.DROPINDEX i DD\r\nFT._LIST\r\n", 0);
    let left = node.engine.state.keyspace.store.database(0).len();
    assert!(left > 400 && node.sent(client(1)).is_empty(), "{left}");
    node.hold = false;
    node.settle();
    assert_eq!(node.heard(1), "+OK *0");
    talk(
        node,
        "AUTH default any\nKEYS * => other\nDEBUG LOADAOF\nKEYS * => other\nFT._LIST =>",
    );
}

#[test]
fn a_temporary_index_goes_with_its_keys_when_nobody_uses_it() {
    let node = &mut filled("", 300);
    talk(
        node,
        "HSET other t x\nFT.CREATE i PREFIX 1 k TEMPORARY 2 SCHEMA t TEXT",
    );
    for command in ["FT.SEARCH i x", "HSET k0 t x", "PING"] {
        node.advance(1500);
        talk(node, &format!("FT._LIST => i\n{command}"));
    }
    node.advance(1000);
    talk(node, "FT._LIST =>\nKEYS * => other");
}

#[test]
fn a_promoted_replica_gives_a_temporary_index_its_whole_time() {
    let node = &mut server("");
    talk(
        node,
        "FT.CREATE i TEMPORARY 2 SCHEMA t TEXT\nREPLICAOF 10.0.0.1 7000",
    );
    node.advance(5000);
    talk(node, "REPLICAOF NO ONE");
    node.advance(1500);
    talk(node, "FT._LIST => i");
    node.advance(1000);
    talk(node, "FT._LIST =>");
}

#[test]
fn the_memory_of_an_index_counts_and_comes_back() {
    let node = &mut filled("", 1000);
    let without = used_bytes(node);
    talk(
        node,
        "FT.CREATE i SCHEMA t TEXT\nFT.SEARCH i * LIMIT 0 0 => 1000",
    );
    assert!(used_bytes(node) > without + 30_000);
    talk(
        node,
        "INFO search => … search_total_num_docs_in_indexes:1000",
    );
    talk(node, "FT.DROPINDEX i");
    node.advance(100);
    assert_eq!(used_bytes(node), without);
}

#[test]
fn a_query_that_times_out_fails() {
    let node = &mut filled("long-command-step 50", 1000);
    talk(
        node,
        "FT.CREATE i SCHEMA t TEXT\nFT.SEARCH i * LIMIT 0 0 => 1000",
    );
    for (option, reply) in [
        ("TIMEOUT 5", "-SEARCH_TIMEOUT Timeout limit was reached"),
        ("", "1000 k"),
    ] {
        node.hold = true;
        assert_eq!(
            node.run(&format!("FT.SEARCH i word* LIMIT 0 500 {option}")),
            ""
        );
        node.advance(10);
        node.hold = false;
        node.settle();
        let heard: String = plain(&node.heard(0));
        assert!(heard.starts_with(reply), "{heard:.100}");
    }
}

#[test]
fn directives_have_the_names_of_the_module_too() {
    talk(
        &mut server("loadmodule redisearch.so DEFAULT_DIALECT 2"),
        "FT.CONFIG GET default_dialect => DEFAULT_DIALECT 2
         FT.CONFIG SET TIMEOUT 100 => OK
         CONFIG GET search-timeout => search-timeout 100
         FT.CONFIG GET * => … TIMEOUT 100
         FT.CONFIG GET none =>
         FT.CONFIG SET none 1 => -Invalid option…
         FT.CONFIG SET DEFAULT_DIALECT 9 => -ERR…
         MODULE LIST => … name search ver 81200
         ACL CAT search => … ft.create",
    );
}
