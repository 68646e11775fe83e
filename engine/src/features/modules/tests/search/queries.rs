//! FT.SEARCH, FT.EXPLAIN, FT.PROFILE and FT.TAGVALS. The crate's own tests have the grammar and the scores.

use alloc::format;

use super::{server, talk};
use crate::engine::tests::node::Node;
use crate::features::long_commands::steps::can_step;
use crate::testing::{NOW, collect, engine, join, run, send};

fn shop() -> Node {
    let mut node = server("");
    let lines = "FT.CREATE i PAYLOAD_FIELD p SCHEMA name TEXT maker AS brand TAG SORTABLE price NUMERIC at GEO v VECTOR FLAT 6 TYPE UINT8 DIM 1 DISTANCE_METRIC L2
        HSET k9 name 'Red apples' maker Farm price 2.50 at 13.4,52.5 v a p secret
        HSET k10 name 'green apple' maker Hill,Farm price 10 at 2.35,48.85 v c
        HSET k11 name 'red wine' maker castle price 9 v f
        HSET k12 name 'tap water'";
    talk(&mut node, lines);
    node
}

#[test]
fn a_reply_has_what_is_asked_for() {
    let node = &mut shop();
    talk(
        node,
        "FT.SEARCH i 'red apple' => 1 k9 name Red apples maker Farm price 2.50 at 13.4,52.5 v a
         FT.SEARCH i * NOCONTENT => 4 k9 k10 k11 k12
         FT.SEARCH i * RETURN 0 LIMIT 1 2 => 4 k10 k11
         FT.SEARCH i * LIMIT 0 0 => 4
         FT.SEARCH i red LIMIT 0 0 => 2
         FT.SEARCH i red LIMIT 5 5 => 2
         FT.SEARCH i wine RETURN 6 brand AS b none price price => 1 k11 b castle price 9
         FT.SEARCH i red NOCONTENT WITHSCORES SCORER DISMAX WITHPAYLOADS => 2 k9 1 secret k11 1 nil
         FT.SEARCH i apple RETURN 1 name HIGHLIGHT TAGS [ ] => 2 k10 name green [apple] k9 name Red [apples]
         FT.SEARCH i * NOCONTENT FILTER price (2.5 +inf => 2 k10 k11
         FT.SEARCH i apple NOCONTENT GEOFILTER at 2 49 50 km => 1 k10
         FT.SEARCH i wine NOCONTENT WITHSCORES EXPLAINSCORE => …words BM25 1.20 document score 1.00 wine: (1.20 = Weight 1.00 IDF 1.20…
         FT.SEARCH i 'red apple' RETURN 1 name RETURN 2 __key price LOAD 1 name WITHRAWIDS => 1 k9 1 __key k9 price 2.5
         FT.SEARCH i * LIMIT 1 0 => -SEARCH_LIMIT_OVER The `offset` of the LIMIT must be 0…
         FT.SEARCH i * LIMIT 0 1000001 => -SEARCH_LIMIT_OVER LIMIT exceeds maximum of 1000000
         FT.SEARCH i * EXPLAINSCORE => -SEARCH_PARSE_ARGS EXPLAINSCORE must be accompanied…
         FT.SEARCH i * FORMAT EXPAND => -SEARCH_PARSE_ARGS FORMAT EXPAND is not supported
         FT.SEARCH i * FAST => -SEARCH_ARG_UNRECOGNIZED Unknown argument `FAST`
         HELLO 3",
    );
    assert_eq!(
        node.run("FT.SEARCH i wine WITHSCORES SCORER DOCSCORE RETURN 1 price"),
        "%5 +attributes *0 +format +STRING +results *1 %4 +id $3 k11 +score ,1 +extra_attributes %1 $5 price $1 9 +values *0 \
         +total_results :1 +warning *0"
    );
}

#[test]
fn hits_are_sorted_by_any_field_or_distance() {
    talk(
        &mut shop(),
        "FT.SEARCH i * NOCONTENT SORTBY price WITHSORTKEYS => 4 k9 k11 k10 k12 nil
         FT.SEARCH i * NOCONTENT SORTBY price DESC => 4 k10 k11 k9 k12
         FT.SEARCH i * NOCONTENT SORTBY brand => 4 k11 k9 k10 k12
         FT.SEARCH i * NOCONTENT SORTBY name DESC LIMIT 1 2 => 4 k11 k9
         FT.SEARCH i wine SORTBY price => 1 k11 price 9 name red wine maker castle v f
         HSET k11 brand own maker Maße
         FT.SEARCH i wine SORTBY brand WITHSORTKEYS => 1 k11 brand own name red wine…
         FT.SEARCH i * SORTBY none => -SEARCH_PROP_NOT_FOUND Property `none` not loaded nor in schema
         FT.SEARCH i '*=>[KNN 2 @v $v]' RETURN 1 __v_score PARAMS 2 v e DIALECT 2 => 2 k11 __v_score 1 k10 __v_score 4
         FT.SEARCH i '*=>[KNN 2 @v $v AS d]' NOCONTENT SORTBY price DESC PARAMS 2 v e DIALECT 2 => 2 k10 k11
         FT.SEARCH i 'wine=>[KNN 2 @v $v AS d]' PARAMS 2 v a DIALECT 2 => 1 k11 d 25 name red wine…
         FT.SEARCH i '@v:[VECTOR_RANGE 4 $v]=>{$YIELD_DISTANCE_AS: d} | water' RETURN 1 d SORTBY d DESC PARAMS 2 v a DIALECT 2 => 3 k10 d 4 k9 d 0 k12",
    );
}

#[test]
fn sort_keys_are_marked_as_in_redis() {
    let node = &mut shop();
    node.run("HSET k11 maker Maße");
    for (field, key) in [("brand", "$masse"), ("price", "$9")] {
        let reply = node.run(&format!(
            "FT.SEARCH i wine NOCONTENT SORTBY {field} WITHSORTKEYS"
        ));
        assert!(reply.ends_with(key), "{reply}");
    }
    talk(node, "FT.SUGADD s heiß 1\nFT.SUGGET s heiss => hei…");
}

#[test]
fn json_is_found_by_each_of_its_values() {
    talk(
        &mut server(""),
        r#"FT.CREATE j ON JSON SCHEMA $.words AS w TEXT $.n[*] AS n NUMERIC $.t AS t TAG
           JSON.SET a $ '{"words":["one two","three"],"n":[3,1],"t":["x,y",true],"o":{"k":null}}'
           JSON.SET b $ '{"words":"two three","n":[2],"t":null}'
           JSON.SET unfit $ '{"words":"two","n":["3"]}'
           FT.SEARCH j 'two three' NOCONTENT => 2 b a
           FT.SEARCH j '"two three"' NOCONTENT => 1 b
           FT.SEARCH j '@n:[1 1] @n:[3 3] @t:{x,y} @t:{true}' RETURN 6 n $.words[1] AS second none t => 1 a n 3 second three t [\"x,y\",true]
           FT.SEARCH j one RETURN 1 n DIALECT 3 => 1 a n [3,1]
           FT.SEARCH j @n:[2,2] => …\"n\":[2],\"t\":null}
           FT.SEARCH j one HIGHLIGHT => …requires RETURN
           JSON.NUMINCRBY b $.n[0] 5
           FT.SEARCH j '@n>3' NOCONTENT DIALECT 2 => 1 b"#,
    );
}

#[test]
fn expired_and_forbidden_keys_are_neither_hits_nor_counted() {
    let node = &mut shop();
    talk(
        node,
        "DEBUG SET-ACTIVE-EXPIRE 0
         PEXPIRE k11 5
         HPEXPIRE k10 5 FIELDS 2 maker name
         HPEXPIRE k12 5 FIELDS 1 name
         FT.TAGVALS i brand => castle farm hill",
    );
    node.advance(10);
    talk(
        node,
        "FT.SEARCH i * LIMIT 0 0 => 2
         FT.SEARCH i apple|@brand:{hill} NOCONTENT => 1 k9
         FT.SEARCH i -apple RETURN 2 name price => 1 k10 price 10
         FT.SEARCH i '*=>[KNN 1 @v $v]' NOCONTENT PARAMS 2 v f DIALECT 2 => 1 k10
         FT.TAGVALS i brand => farm
         ACL SETUSER few on nopass +@all ~k1*
         AUTH few any
         FT.SEARCH i * NOCONTENT => -NOPERM…
         FT.TAGVALS i brand => -NOPERM…",
    );
}

#[test]
fn a_query_is_explained_and_profiled() {
    talk(
        &mut shop(),
        "FT.EXPLAINCLI i @brand:{a|b} => TAG:@brand {   a   b }…
         FT.PROFILE i SEARCH QUERY 'red -wine' NOCONTENT => 1 k9 Shards Total profile time 0 Iterators profile Type INTERSECT Number of reading operations 1 Child iterators Type TEXT Number of reading operations 2 Term red…
         FT.PROFILE i SEARCH LIMITED QUERY appl* LIMIT 0 0 => …The number of iterators in the union is 2 Coordinator
         FT.PROFILE i AGGREGATE QUERY wine LOAD 1 price => 1 price 9 Shards Total profile time 0 Iterators profile Type TEXT…
         FT.PROFILE i SEARCH red NOCONTENT => -The QUERY keyword is expected
         FT.TAGVALS i price => -SEARCH_ATTR_BAD Not a tag field",
    );
}

#[test]
fn a_long_search_shows_the_data_as_it_was_when_it_began() {
    for (query, last_change) in [
        ("FT.SEARCH i 'word w*' WITHSCORES LIMIT 0 99", "FLUSHALL"),
        ("FT.SEARCH i * SORTBY t DESC LIMIT 2 3", "SWAPDB 0 1"),
        ("FT.SEARCH i '@n:[5 inf]' SORTBY n", "FT.DROPINDEX i DD"),
    ] {
        let e = &mut engine();
        run(e, "FT.CREATE i SCHEMA t TEXT n NUMERIC");
        (0..60).for_each(|n| _ = run(e, &format!("HSET k{n} t 'word w{n}' n {n}")));
        let expected = run(e, query);
        e.state.config.long_command_step = 10;
        let (reader, writer) = (join(e, 1), join(e, 2));
        assert_eq!(send(e, reader, NOW, query), "");
        for change in [
            "HSET k7 t other",
            "DEL k6",
            "HSET new t 'word wz' n 5",
            "RENAME k8 z",
        ] {
            assert!(!send(e, writer, NOW, change).is_empty() && can_step(&e.state));
        }
        send(e, writer, NOW, last_change);
        run(e, "PING");
        assert_eq!(collect(e, reader), expected, "{query}");
        e.invariants();
    }
}
