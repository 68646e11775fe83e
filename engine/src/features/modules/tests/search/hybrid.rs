//! FT.HYBRID, and the example of the manual, which ends with it.

use alloc::string::String;
use alloc::vec::Vec;

use super::{plain, server, talk};
use crate::engine::tests::node::Node;

/// For `red` the order is a, b; for the vector `d` it is c, b, a, d, at distances of 0, 1, 9 and 16.
fn shop() -> Node {
    let mut node = server("");
    let lines = "FT.CREATE i SCORE_FIELD s SCHEMA name TEXT kind TAG v VECTOR FLAT 6 TYPE UINT8 DIM 1 DISTANCE_METRIC L2
        HSET a name red kind x v a s 1
        HSET b name 'red wine' kind y v c s 0.5
        HSET c name water kind y v d
        HSET d name milk kind x v h";
    talk(&mut node, lines);
    node
}

#[test]
fn ranks_or_scores_are_fused() {
    talk(
        &mut shop(),
        "FT.HYBRID i SEARCH red VSIM @v $v KNN 2 K 2 PARAMS 2 v d => total_results 3 results __score 0.0322580645161 __key b __score 0.016393442623 __key a __score 0.016393442623 __key c warnings execution_time 0
         FT.HYBRID i SEARCH red VSIM @v d COMBINE RRF 6 CONSTANT 1 WINDOW 1 YIELD_SCORE_AS f => total_results 2 results f 0.5 __key a f 0.5 __key c warnings…
         FT.HYBRID i SEARCH red SCORER DOCSCORE YIELD_SCORE_AS t VSIM @v d RANGE 2 RADIUS 9 YIELD_SCORE_AS n COMBINE LINEAR 4 ALPHA 2 BETA 1 => total_results 3 results t 1 n 0.1 __score 2.1 __key a t 0.5 n 0.5 __score 1.5 __key b n 1 __score 1 __key c warnings…
         FT.HYBRID i SEARCH nothing VSIM @v d KNN 2 K 1 FILTER @kind:{x} LOAD 1 @name => total_results 1 results name red warnings…
         FT.HYBRID i SEARCH nothing VSIM @v d RANGE 2 RADIUS 20 FILTER 1 @kind:{$k} LOAD 1 @name PARAMS 2 k x => total_results 2 results name red name milk warnings…",
    );
}

#[test]
fn steps_follow_the_fusion() {
    talk(
        &mut shop(),
        "FT.HYBRID i SEARCH red VSIM @v d GROUPBY 1 @kind REDUCE COUNT 0 AS n => total_results 2 results kind x n 2 kind y n 2 warnings…
         FT.HYBRID i SEARCH red VSIM @v d LOAD 1 @name SORTBY 2 @name DESC FILTER @__score<0.02 LIMIT 1 5 => total_results 2 results name milk warnings…",
    );
}

#[test]
fn the_newer_forms_are_understood() {
    talk(
        &mut shop(),
        "FT.HYBRID i 2 SEARCH @kind:{y} YIELD_SCORE_AS t VSIM @v d LIMIT 0 1 COMBINE LINEAR 4 ALPHA 1 BETA 1 => …results t 0 __score 1 __key c warnings
         FT.HYBRID i SEARCH wine SCORER DOCSCORE VSIM @v d KNN 2 K 1 EXPLAINSCORE => …text: rank 1, score 0.5000, contribution 0.0164 Document's score is 0.50 vector (KNN): <no match>
         FT.HYBRID i SEARCH wine VSIM @v d KNN 2 K 1 EXPLAINSCORE => …text: <no match> vector (KNN): rank 1, score 1.0000
         FT.HYBRID i 3 SEARCH red VSIM @v d => …only two subqueries
         FT.HYBRID i SEARCH red VSIM @v d EXPLAINSCORE GROUPBY 1 @kind => …not supported with GROUPBY
         FT.HYBRID i SEARCH red VSIM @v d LOAD 1 name => …requires '@' prefix
         FT.SPELLCHECK i rad FULLSCOREINFO => 4 TERM rad 2 red
         FT.CREATE j NOSCOREIDX LANGUAGE tagalog SCHEMA name TEXT => OK",
    );
}

#[test]
fn mistakes_are_named() {
    talk(
        &mut shop(),
        "FT.HYBRID i VSIM @v d SEARCH red => -SEARCH_SYNTAX SEARCH keyword is required
         FT.HYBRID i SEARCH red VSIM @name d => -SEARCH_SYNTAX Expected a VECTOR field `name`
         FT.HYBRID i SEARCH red VSIM @v $v => -SEARCH_PARAM_NOT_FOUND No such parameter `v`
         FT.HYBRID i SEARCH red VSIM @v d KNN 0 => -SEARCH_PARSE_ARGS Missing required argument K
         FT.HYBRID i SEARCH red VSIM @v d COMBINE LINEAR 2 ALPHA 1 => -SEARCH_SYNTAX Missing value for BETA
         FT.HYBRID i SEARCH red VSIM @v d COMBINE RRF 2 WINDOW 0 => -SEARCH_PARSE_ARGS Bad arguments for WINDOW…
         FT.HYBRID i SEARCH red YIELD_SCORE_AS s VSIM @v d COMBINE RRF 2 YIELD_SCORE_AS s => -SEARCH_FIELD_DUP Property `s` specified more than once
         FT.HYBRID i SEARCH '*=>[KNN 1 @v $v]' VSIM @v $v PARAMS 2 v d => -SEARCH_VECTOR_NOT_ALLOWED Vector expressions are not allowed…
         FT.HYBRID i SEARCH red VSIM @v d WITHCURSOR => -SEARCH_PARSE_ARGS WITHCURSOR is not supported…",
    );
}

/// The words of a reply as the client prints it.
fn printed_words(lines: &[&str]) -> String {
    let is_mark = |word: &&str| word.ends_with(')') || *word == "(empty";
    let words = lines.iter().flat_map(|line| line.split_whitespace());
    Vec::from_iter(
        words
            .filter(|it| !is_mark(it))
            .map(|it| it.trim_matches('"')),
    )
    .join(" ")
}

#[test]
fn the_example_of_the_manual_gives_its_replies() {
    let manual = include_str!("../../../../../../docs/reference/search.md");
    let example = manual
        .split("\n## ")
        .find(|it| it.starts_with("An example"))
        .unwrap();
    let (mut node, mut commands) = (server(""), 0);
    for block in example.split("```").skip(1).step_by(2) {
        for exchange in block.split("\n> ").skip(1) {
            let lines = Vec::from_iter(exchange.lines());
            let len = 1 + lines[1..]
                .iter()
                .take_while(|it| it.starts_with("    "))
                .count();
            let command = lines[..len].join(" ");
            assert_eq!(
                plain(&node.run(&command)),
                printed_words(&lines[len..]),
                "{command}"
            );
            commands += 1;
        }
    }
    assert_eq!(commands, example.matches("\n> ").count());
    assert!(example.contains("\n> FT.HYBRID"));
}
