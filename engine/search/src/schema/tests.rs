use alloc::string::String;
use alloc::vec::Vec;

use super::Definition;

fn parse(line: &str) -> Result<Definition, String> {
    let words = Vec::from_iter(line.split(' ').map(str::as_bytes));
    Definition::parse(&words).map_err(|error| String::from_utf8_lossy(&error.0).into_owned())
}

#[test]
fn a_definition_is_turned_back_into_its_words() {
    let line = "i ON JSON FILTER @n>1 LANGUAGE german LANGUAGE_FIELD $.l SCORE 0.5 SCORE_FIELD $.s PAYLOAD_FIELD $.p \
        TEMPORARY 9 PREFIX 2 a b STOPWORDS 1 der SYNONYMS 4 auto 1 wagen 1 SKIPINITIALSCAN NOFREQS NOOFFSETS NOHL NOFIELDS \
        MAXTEXTFIELDS SCHEMA $.t AS t TEXT WEIGHT 2.5 NOSTEM PHONETIC dm:fr WITHSUFFIXTRIE INDEXEMPTY INDEXMISSING SORTABLE UNF \
        $.g AS g TAG SEPARATOR ; CASESENSITIVE $.n AS n NUMERIC SORTABLE NOINDEX $.p AS p GEO $.s AS s GEOSHAPE FLAT";
    assert_eq!(parse(line).unwrap().words().join(&b' '), line.as_bytes());
}

#[test]
fn bad_definitions_are_refused_with_the_reason() {
    for (line, reason) in [
        ("i ON HASH", "No schema found"),
        ("i SCHEMA", "Fields arguments are missing"),
        ("i ON SET SCHEMA a TEXT", "Invalid rule type"),
        ("i PREFIX 9 a SCHEMA a TEXT", "Bad arguments for PREFIX"),
        ("i LANGUAGE klingon SCHEMA a TEXT", "Invalid language"),
        ("i SCORE 2 SCHEMA a TEXT", "Invalid score"),
        ("i FAST SCHEMA a TEXT", "Unknown argument `FAST`"),
        ("i SCHEMA a", "does not have a type"),
        ("i SCHEMA a WORD", "Invalid field type"),
        ("i SCHEMA a TEXT a TAG", "Duplicate field in schema - a"),
        ("i SCHEMA a TEXT WEIGHT inf", "Bad arguments for WEIGHT"),
        ("i SCHEMA a TAG SEPARATOR ab", "single character"),
        ("i ON JSON SCHEMA $.[ TEXT", "Invalid JSONPath"),
    ] {
        let error = parse(line).unwrap_err();
        assert!(error.contains(reason), "{line}: {error}");
    }
}

#[test]
fn other_graphs_and_compressions_become_plain_hnsw() {
    let field = |algorithm: &str, options: &str| {
        let count = 6 + options.split(' ').count();
        parse(&alloc::format!(
            "i SCHEMA v VECTOR {algorithm} {count} TYPE FLOAT32 DIM 4 DISTANCE_METRIC L2 {options}"
        ))
    };
    let plain = field("HNSW", "M 20 EF_CONSTRUCTION 250 EF_RUNTIME 30");
    let svs = "GRAPH_MAX_DEGREE 40 CONSTRUCTION_WINDOW_SIZE 250 SEARCH_WINDOW_SIZE 30 COMPRESSION LeanVec4x8 REDUCE 2";
    assert!(plain.is_ok() && field("SVS-VAMANA", svs) == plain);
    let sq8 =
        "M 20 EF_CONSTRUCTION 250 EF_RUNTIME 30 EPSILON 0 COMPRESSION SQ8 TRAINING_THRESHOLD 0";
    assert_eq!(field("HNSW", sq8), plain);
    assert!(field("HNSW", "COMPRESSION ZIP").is_err() && field("SVS-VAMANA", "M 8").is_err());
}
