//! FT.AGGREGATE and its cursors.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use super::{plain, server, talk};
use crate::engine::tests::node::Node;
use crate::features::long_commands::steps::can_step;
use crate::testing::{NOW, collect, engine, join, run, send};

fn shop() -> Node {
    let mut node = server("");
    let lines = "FT.CREATE i SCHEMA name TEXT brand TAG SORTABLE price NUMERIC tags TAG v VECTOR FLAT 6 TYPE UINT8 DIM 1 DISTANCE_METRIC L2
        HSET a name 'red apples' brand Farm price 2.50 tags fruit,red v a note fresh
        HSET b name 'green apple' brand farm price 10 tags fruit v c
        HSET c name 'red wine' brand Hill price 9 tags drink,red v f
        HSET d name water";
    talk(&mut node, lines);
    node
}

#[test]
fn steps_load_compute_group_and_sort() {
    talk(
        &mut shop(),
        "FT.AGGREGATE i * LIMIT 0 0 => 4
         FT.AGGREGATE i * GROUPBY 1 @brand REDUCE SUM 1 @price => 3 brand farm __generated_aliassumprice 12.5 brand hill __generated_aliassumprice 9 brand nil __generated_aliassumprice nan
         FT.AGGREGATE i @tags:{fruit} LOAD 5 @__key @brand note AS n SORTBY 2 @price DESC => 2 __key b brand farm price 10 __key a brand Farm n fresh price 2.5
         FT.AGGREGATE i * LIMIT 0 1 SORTBY 2 @price DESC => 4 price 10
         FT.AGGREGATE i * APPLY split(@tags) AS t FILTER exists(@t) GROUPBY 1 @t REDUCE TOLIST 1 @__key AS k => 3 t drink k c t fruit k a b t red k a c
         FT.AGGREGATE i * LOAD * FILTER \"@note == $n\" APPLY @price*2 AS price PARAMS 2 n fresh => 1 name red apples brand Farm tags fruit,red v a note fresh price 5
         FT.AGGREGATE i 'apple|red -wine' APPLY matched_terms() AS m SORTBY 1 @price DIALECT 2 => 2 m apple red price 2.5 m apple price 10
         FT.AGGREGATE i wine SCORER DOCSCORE ADDSCORES => 1 __score 1
         FT.AGGREGATE i '*=>[KNN 2 @v $v AS far]' LOAD 1 __key PARAMS 2 v e DIALECT 2 => 2 far 1 __key c far 4 __key b
         HELLO 3
         FT.AGGREGATE i wine LOAD 1 price => attributes format STRING results extra_attributes price 9 values total_results 1 warning",
    );
}

#[test]
fn json_has_numbers_and_from_dialect_3_on_all_matches() {
    talk(
        &mut server(""),
        r#"FT.CREATE j ON JSON SCHEMA $.n[*] AS n NUMERIC $.t AS t TAG
           JSON.SET a $ '{"n":[3,1],"t":"x","m":10}'
           JSON.SET b $ '{"n":[2],"t":"y","m":9}'
           FT.AGGREGATE j * LOAD 3 $.m AS m SORTBY 1 @m => 2 m 9 m 10
           FT.AGGREGATE j @t:{x} LOAD 1 n APPLY @n+1 AS next DIALECT 3 => 1 n [3,1] next 4
           FT.AGGREGATE j @t:{y} LOAD * APPLY upper(@t) AS u => …t y u Y"#,
    );
}

#[test]
fn the_last_number_of_a_sort_counts() {
    let node = &mut server("");
    node.run("FT.CREATE i SCHEMA n NUMERIC");
    (0..12).for_each(|n| drop(node.run(&format!("HSET k{n} n {n}"))));
    talk(
        node,
        "FT.AGGREGATE i * SORTBY 2 @n ASC MAX 1 LIMIT 0 2 => 12 n 0 n 1
         FT.AGGREGATE i * LIMIT 0 1 SORTBY 2 @n ASC MAX 2 WITHSORTKEYS => 12 #0 n 0 #1 n 1
         FT.AGGREGATE i * LOAD 1 n SORTBY 0 => …n 10 n 11
         FT.AGGREGATE i * GROUPBY 0 REDUCE COLLECT 7 FIELDS 1 @n SORTBY 2 @n DESC AS c APPLY 0 AS end => …n 2 end 0
         CONFIG SET search-max-search-results 4
         FT.SEARCH i * NOCONTENT LIMIT 3 2 => 12 k3",
    );
}

#[test]
fn loaded_values_are_as_their_keys_have_them() {
    talk(
        &mut server(""),
        r#"FT.CREATE i SCHEMA at NUMERIC
           HSET h at 1799408323.539916
           FT.AGGREGATE i * LOAD 1 @at APPLY @at+0 AS sum => 1 at 1799408323.539916 sum 1799408323.54
           FT.AGGREGATE i * GROUPBY 1 @at REDUCE MAX 1 @at AS last => 1 at 1799408323.539916 last 1799408323.539916
           FT.CREATE j ON JSON SCHEMA $.n AS n NUMERIC $.n[*] AS each NUMERIC $.t AS t TAG
           JSON.SET a $ '{"n":[1,2,3],"t":null}'
           FT.AGGREGATE j * LOAD 3 @n @t $.none FILTER "@t != 'x'" => 1 n [1,2,3] t nil
           FT.AGGREGATE j * GROUPBY 1 @each REDUCE COUNT 0 AS c APPLY @each+1 AS next DIALECT 3 => 1 each [1,2,3] c 1 next 2
           FT.SEARCH j * RETURN 2 t $.none => 1 a t nil"#,
    );
}

#[test]
fn mistakes_and_limits_are_named() {
    talk(
        &mut shop(),
        "FT.AGGREGATE i * SORTBY 1 @note => -SEARCH_PROP_NOT_FOUND Property `note` not loaded nor in schema
         FT.AGGREGATE i * GROUPBY 1 @brand APPLY @price AS p => -SEARCH_PROP_NOT_FOUND Property `price` not loaded nor in pipeline
         FT.AGGREGATE i * GROUPBY 2 @brand @brand => -SEARCH_FIELD_DUP Property `brand` specified more than once
         FT.AGGREGATE i * GROUPBY 0 REDUCE MODE 1 @price => -SEARCH_REDUCER_NOT_FOUND No such reducer: MODE
         FT.AGGREGATE i * GROUPBY 0 REDUCE QUANTILE 2 @price 2 => -SEARCH_PARSE_ARGS Percentage must be…
         FT.AGGREGATE i * GROUPBY 0 LOAD 1 @price => -SEARCH_QUERY_BAD LOAD cannot be applied…
         FT.AGGREGATE i * LIMIT 0 -1 => -SEARCH_PARSE_ARGS Bad arguments for LIMIT…
         FT.AGGREGATE i * LOAD 3 a => -SEARCH_PARSE_ARGS Bad arguments for LOAD…
         FT.AGGREGATE i * GROUPBY 1 brand => …Unknown property `brand`
         FT.AGGREGATE i * SORTBY 1 price => …requires '@' prefix
         FT.AGGREGATE i * SORTBY 1 @price SORTBY 1 @brand => …Multiple SORTBY steps
         FT.AGGREGATE i * APPLY @brand*2 AS x => …Invalid numeric value
         FT.CREATE j FILTER 1<@price<9 SCHEMA price NUMERIC => …Syntax error at offset 8
         FT.AGGREGATE i * OTHER => -SEARCH_ARG_UNRECOGNIZED Unknown argument `OTHER`
         CONFIG SET search-max-aggregate-groups 2 search-max-aggregate-results 3
         FT.AGGREGATE i * GROUPBY 1 @brand => -SEARCH_LIMIT_OVER The aggregation has more than 2 groups…
         FT.AGGREGATE i * LOAD 1 @__key => 4 __key a __key b __key c
         FT.AGGREGATE i * LIMIT 0 4 => …LIMIT exceeds maximum of 3
         FT.AGGREGATE i * SORTBY 1 @price MAX 1 => 4 price 2.5",
    );
}

#[test]
fn hidden_keys_and_fields_are_in_no_result() {
    let node = &mut shop();
    talk(
        node,
        "DEBUG SET-ACTIVE-EXPIRE 0\nPEXPIRE c 5\nHPEXPIRE b 5 FIELDS 1 price",
    );
    node.advance(10);
    talk(
        node,
        "FT.AGGREGATE i * GROUPBY 0 REDUCE COUNT 0 AS n REDUCE SUM 1 @price AS sum => 1 n 3 sum 2.5
         ACL SETUSER some on nopass +@all ~d
         AUTH some any
         FT.AGGREGATE i * LOAD 1 @__key => -NOPERM…",
    );
}

#[test]
fn the_filter_of_an_index_decides_at_each_write() {
    talk(
        &mut shop(),
        "FT.CREATE cheap FILTER '@price < 10 && @__key != \"c\"' SCHEMA name TEXT
         FT.AGGREGATE cheap * LOAD 1 @__key => 1 __key a
         HSET a price 11
         HSET d price 0
         FT.AGGREGATE cheap * LOAD 1 @__key => 1 __key d
         FT.CREATE bad FILTER '@price <' SCHEMA name TEXT => -SEARCH_EXPR Syntax error at offset 8…",
    );
}

#[test]
fn a_long_aggregation_takes_steps_and_sees_one_moment() {
    for steps in [
        "LOAD 1 @text GROUPBY 1 @n REDUCE TOLIST 1 @text",
        "LOAD * SORTBY 2 @n DESC LIMIT 0 100",
    ] {
        let e = &mut engine();
        run(e, "FT.CREATE i SCHEMA n NUMERIC");
        (0..100).for_each(|n| drop(run(e, &format!("HSET k{n} n {} text t{n}", n % 7))));
        let query = format!("FT.AGGREGATE i * {steps}");
        let expected = run(e, &query);
        e.state.config.long_command_step = 30;
        let (reader, writer) = (join(e, 1), join(e, 2));
        assert_eq!(send(e, reader, NOW, &query), "");
        for change in [
            "HSET k98 n 1 text other",
            "DEL k97",
            "HSET new n 1",
            "FT.DROPINDEX i",
        ] {
            assert!(!send(e, writer, NOW, change).is_empty() && can_step(&e.state));
        }
        run(e, "PING");
        assert_eq!(collect(e, reader), expected);
        e.invariants();
    }
}

/// Opens a cursor of which one row has been read; returns its id.
fn open(node: &mut Node, options: &str) -> String {
    let reply = plain(&node.run(&format!(
        "FT.AGGREGATE i * LOAD 1 @__key WITHCURSOR COUNT 1 {options}"
    )));
    let id = reply
        .strip_prefix("4 __key a ")
        .unwrap_or_else(|| panic!("{reply}"));
    id.into()
}

#[test]
fn a_cursor_gives_the_rows_of_its_beginning_to_its_user() {
    let node = &mut shop();
    let id = open(node, "");
    let lines = format!(
        "DEL c
         FT.CREATE other SCHEMA name TEXT
         FT.ALIASADD alias i
         ACL SETUSER second on nopass +@all ~*
         FT.CURSOR READ alias {id} => 4 __key b {id}
         FT.CURSOR READ other {id} => -Cursor not found, id: {id}
         AUTH second any
         FT.CURSOR READ i {id} => -Cursor not found…
         FT.CURSOR DEL i {id} => -Cursor does not exist
         AUTH default any
         FT.CURSOR READ i {id} COUNT 5 => 4 __key c __key d 0
         FT.CURSOR READ i {id} => -Cursor not found…
         FT.CURSOR READ i x => -Bad cursor ID
         FT.AGGREGATE i wine WITHCURSOR => 0 0"
    );
    talk(node, &lines);
}

#[test]
fn a_cursor_shows_nothing_after_its_user_has_lost_keys() {
    let node = &mut shop();
    talk(
        node,
        "ACL SETUSER second on nopass +@all ~*\nAUTH second any",
    );
    let id = open(node, "");
    let lines = format!(
        "ACL SETUSER second resetkeys ~a
         FT.CURSOR READ i {id} => -NOPERM…"
    );
    talk(node, &lines);
}

#[test]
fn long_names_count_for_each_row() {
    let node = &mut server("");
    node.run("FT.CREATE i SCHEMA n NUMERIC");
    (0..33).for_each(|n| drop(node.run(&format!("HSET k{n} n {n}"))));
    let items = Vec::from_iter((0..33).map(|n| format!("{n}"))).join(",");
    let steps = format!(
        "APPLY split($items) AS item GROUPBY 2 @n @item APPLY 1 AS {}",
        "x".repeat(1 << 20)
    );
    let reply = node.run(&format!(
        "FT.AGGREGATE i * {steps} WITHCURSOR COUNT 1 PARAMS 2 items {items}"
    ));
    assert!(reply.starts_with("-SEARCH_LIMIT_OVER The aggregation needs more than 1 GB"));
}

#[test]
fn a_cursor_ends_when_it_is_idle_deleted_or_without_its_index() {
    let node = &mut shop();
    node.run("CONFIG SET search-index-cursor-limit 3");
    let [idle, deleted, dropped] = ["MAXIDLE 1000.0", "", ""].map(|options| open(node, options));
    talk(
        node,
        "FT.AGGREGATE i * WITHCURSOR => -SEARCH_LIMIT_OVER INDEX_CURSOR_LIMIT of 3…",
    );
    for _ in 0..2 {
        node.advance(700);
        talk(node, &format!("FT.CURSOR READ i {idle} => …{idle}"));
    }
    node.advance(1300);
    let lines = format!(
        "FT.CURSOR READ i {idle} => -Cursor not found…
         FT.CURSOR GC i 0 => 0
         FT.CURSOR DEL i {deleted} => OK
         FT.CURSOR READ i {deleted} => -Cursor not found…
         FT.DROPINDEX i
         FT.CREATE i SCHEMA name TEXT
         FT.CURSOR READ i {dropped} => -Cursor not found…"
    );
    talk(node, &lines);
}

#[test]
fn the_rows_of_cursors_count_as_memory_and_are_limited() {
    let node = &mut server("");
    node.run("FT.CREATE i SCHEMA n NUMERIC");
    let text = "x".repeat(10_000);
    (0..50).for_each(|n| drop(node.run(&format!("HSET k{n} text {text}"))));
    let used = |node: &mut Node| {
        node.advance(300);
        node.info("used_memory").parse::<usize>().unwrap()
    };
    let (query, before) = (
        "FT.AGGREGATE i * LOAD * WITHCURSOR COUNT 1 MAXIDLE 5000",
        used(node),
    );
    node.run(&format!(
        "CONFIG SET maxmemory {}",
        (4 * 1_200_000).max(2 * before)
    ));
    let replies = Vec::from_iter((0..40).map(|_| node.run(query)));
    let opened = replies.iter().filter(|it| it.starts_with('*')).count();
    assert!(
        opened >= 2 && replies[39].contains("too much memory"),
        "{opened}"
    );
    assert!(used(node) > before + opened * 490_000);
    node.advance(6000);
    assert!(used(node) < before + 100_000);
    node.engine.invariants();
}
