//! The grammar by examples, and the scores by their formulas. `scan` compares random queries with a plain scan.

mod scan;

use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;

use reprise_keyspace::data::pace::{Pace, at_once, step};
use reprise_keyspace::module::query::Scope;
use reprise_keyspace::store::Collection;
use reprise_value::hash::Hash;

use super::{Query, Request, View};
use crate::fuzz::hash;
use crate::index::SearchIndex;
use crate::schema::Definition;
use crate::text::{Pattern, edit_distance};
use crate::words::Words;

const SCHEMA: &str = "SCHEMA a TEXT b TEXT t TAG n NUMERIC g GEO m TAG INDEXMISSING INDEXEMPTY \
    v VECTOR FLAT 6 TYPE UINT8 DIM 2 DISTANCE_METRIC L2 INDEXMISSING";

fn words(line: &str) -> Vec<&[u8]> {
    line.split_whitespace().map(str::as_bytes).collect()
}

/// A document is names and values with `|` between them. Its key is its number.
fn index_of(schema: &str, documents: &[&str]) -> SearchIndex {
    let definition = Definition::parse(&words(&format!("i {schema}"))).unwrap();
    let mut index = SearchIndex::new(Rc::new(definition), (1, 2));
    for (at, document) in documents.iter().enumerate() {
        let items = Vec::from_iter(document.split('|').map(str::as_bytes));
        index.write(
            format!("{at}").as_bytes(),
            Some(&hash(items.as_chunks().0)),
            None,
        );
    }
    index
}

fn parse(index: &SearchIndex, text: &str, options: &str) -> Result<Query, String> {
    // In a shape, `_` stands for a blank.
    let with_blanks = |it: &str| {
        if it.ends_with(')') {
            it.replace('_', " ")
        } else {
            it.into()
        }
    };
    let options = Vec::from_iter(options.split_whitespace().map(with_blanks));
    let options = Vec::from_iter(options.iter().map(String::as_bytes));
    let mut request = Request::plain(text.as_bytes());
    let options = &mut Words(&options);
    while request.take_option(options).unwrap() {}
    assert!(options.is_empty());
    Query::parse(&request, &index.definition).map_err(|it| String::from_utf8_lossy(&it.0).into())
}

/// The keys with their scores, in the order of the keys.
fn scores_in(view: &View, text: &str, options: &str) -> Vec<(usize, f64)> {
    let query = parse(&view.index, text, options).unwrap_or_else(|it| panic!("{text}: {it}"));
    let hits = at_once(view.run(&query, &mut Pace::new(50))).unwrap();
    let key = |id| str::from_utf8(view.index.key(id)).unwrap().parse().unwrap();
    let mut scores = Vec::from_iter(hits.matches.iter().map(|it| (key(it.document), it.score)));
    scores.sort_by_key(|it| it.0);
    scores
}

fn scores(index: &SearchIndex, text: &str, options: &str) -> Vec<(usize, f64)> {
    scores_in(
        &View::new(index.clone(), Scope::default(), 0),
        text,
        options,
    )
}

fn keys(index: &SearchIndex, text: &str, options: &str) -> Vec<usize> {
    scores(index, text, options).iter().map(|it| it.0).collect()
}

/// FT.EXPLAIN on one line.
fn tree(text: &str, dialect: u8) -> String {
    let index = index_of(SCHEMA, &[]);
    let options = format!("VERBATIM DIALECT {dialect} PARAMS 6 v ab n 5 w Dog");
    let text = parse(&index, text, &options).map(|it| it.explain(&index.definition).unwrap());
    let text = text.map_or_else(|error| error, |it| String::from_utf8(it).unwrap());
    Vec::from_iter(text.split_whitespace()).join(" ")
}

#[test]
#[rustfmt::skip]
fn the_dialects_bind_differently() {
    for (text, first, second) in [
        ("x y | z", "UNION { INTERSECT { x y } z }", "UNION { INTERSECT { x y } z }"),
        ("x | \"y\" z", "INTERSECT { UNION { x y } z }", "UNION { x INTERSECT { y z } }"),
        ("-x y", "NOT { INTERSECT { x y } }", "INTERSECT { NOT { x } y }"),
        ("-x -y", "INTERSECT { NOT { x } NOT { y } }", "INTERSECT { NOT { x } NOT { y } }"),
        ("~x y", "OPTIONAL { INTERSECT { x y } }", "INTERSECT { OPTIONAL { x } y }"),
        ("@a:x y", "@a:INTERSECT { @a:x @a:y }", "INTERSECT { @a:x y }"),
        ("@a:x @b:y", "INTERSECT { @a:x @b:y }", "INTERSECT { @a:x @b:y }"),
        ("@z:x", "@NULL:x", "SEARCH_SYNTAX Unknown field at offset 0 near z"),
        ("@a:[1 2]", "<empty>", "SEARCH_SYNTAX Expected a NUMERIC field at offset 0 near a"),
        ("$w", "SEARCH_SYNTAX Syntax error at offset 0 near", "dog"),
    ] {
        assert_eq!((&tree(text, 1)[..], &tree(text, 2)[..]), (first, second), "{text}");
    }
}

#[test]
#[rustfmt::skip]
fn each_clause_is_understood() {
    const KNN: &str = "{K=5 nearest vectors in vector index associated with field @v, yields distance as";
    for (text, expected) in [
        ("", "<empty>"),
        ("the", "<empty>"),
        ("(*)", "<WILDCARD>"),
        (r"x.y a\.b covid-19 dog's", "INTERSECT { x y a.b covid 19 dog s }"),
        (r#"@a|b:("X\-1 of y")"#, "@a|b:EXACT { @a|b:x-1 @a|b:y }"),
        ("ab* *ab *$w* %%ab%% w'a?*'", "INTERSECT { PREFIX{ab*} SUFFIX{*ab} INFIX{*dog*} FUZZY{ab} WILDCARD{a?*} }"),
        (r#"@t:{ A\-b | x y|"p|q" | me@x.org | $w* | w'a*' }"#, "TAG:@t { a-b x y p|q me@x.org PREFIX{dog*} WILDCARD{a*} }"),
        ("@n:[(1 +inf]", "NUMERIC {1.000000 < @n <= inf}"),
        ("@n:[-$n, ($n]", "NUMERIC {-5.000000 <= @n < 5.000000}"),
        ("@n:[2]", "NUMERIC {2.000000 <= @n <= 2.000000}"),
        ("(@n>=-1.5e1)", "NUMERIC {-15.000000 <= @n <= inf}"),
        ("@n != $n", "NOT { NUMERIC {5.000000 <= @n <= 5.000000} }"),
        ("@n:[0..inf]", "NUMERIC {0.000000 <= @n <= inf}"),
        ("@t:{$w $n}", "TAG:@t { dog 5 }"),
        ("x \"the\"", "INTERSECT { x <empty> }"),
        ("(((x)|(y z))|(-x))", "UNION { x INTERSECT { y z } NOT { x } }"),
        ("(((x y)=>{$weight: 2} z) q)", "INTERSECT { INTERSECT { x y } => { $weight: 2; } z q }"),
        ("(the)=>[KNN 5 @v $v]", &format!("VECTOR {KNN} `__v_score`}}")),
        ("@g:[-1.5 2 $n KM]", "GEO g:{-1.500000,2.000000 --> 5.000000 km}"),
        ("-ismissing(@m)", "NOT { ISMISSING{m} }"),
        ("(x y)=>{$weight: 2; $slop:1;$inorder: true;}", "INTERSECT { x y } => { $weight: 2; $slop: 1; $inorder: true; }"),
        ("*=>[KNN $n @v $v]", &format!("VECTOR {KNN} `__v_score`}}")),
        ("((x) => [knn 5 @v $v AS d])", &format!("VECTOR {{ x }} => {KNN} `d`}}")),
        ("*=>[KNN 5 @v $v]=>{$YIELD_DISTANCE_AS: d}", &format!("VECTOR {KNN} `d`}}")),
    ] {
        assert_eq!(tree(text, 2), expected, "{text}");
    }
}

#[test]
fn bad_queries_are_refused_with_the_reason() {
    for (text, reason) in [
        ("(x", "Syntax error at offset 2 near x"),
        ("x)", "Syntax error"),
        ("x |", "Syntax error"),
        ("()", "Syntax error"),
        ("\"x", "Syntax error"),
        ("%x", "Syntax error"),
        ("@t:{}", "Syntax error"),
        ("@n:[1 x]", "Syntax error"),
        ("@n:[$w 1]", "Invalid numeric value"),
        ("@g:[0 99 1 km]", "lat/lon"),
        ("@g:[0 0 1 ly]", "unit"),
        ("@g:[WITHIN $w]", "Expected a GEOSHAPE field"),
        ("@t:{\"\"}", "INDEXEMPTY"),
        ("ismissing(@t)", "INDEXMISSING"),
        ("$x", "No such parameter `x`"),
        ("x=>{$weight: -1}", "Invalid value (-1) for `weight`"),
        ("x=>{$colour: 1}", "Invalid attribute colour"),
        ("y (x=>[KNN 1 @v $v])", "Syntax error"),
        ("(x=>[KNN 1 @v $v]) y", "Syntax error"),
        ("*=>[KNN 1 @v $v AS n]", "already exists in schema"),
        ("*=>[KNN 1 @n $v]", "Expected a VECTOR field"),
        ("@v:[VECTOR_RANGE -1 $v]", "negative radius"),
        ("@n:[2 1]", "min > max"),
        ("*=>[KNN 1 @v $v EF_RUNTIME 5]", "Invalid option"),
        ("@v:[VECTOR_RANGE 1 $v]=>{$EPSILON: 1}", "Invalid option"),
        (&"(x ".repeat(129), "nested more than 128 deep"),
        (
            &format!("{}x{}", "(".repeat(400), " x)|x)".repeat(200)),
            "nested more than 128 deep",
        ),
        (&"-".repeat(100_000), "nested more than 128 deep"),
        (&"x ".repeat(262_145), "more than 262144 terms"),
        (&"x".repeat((8 << 20) + 1), "longer than 8 MiB"),
        (&format!("%{}%", "x".repeat(257)), "longer than 256 bytes"),
    ] {
        let error = tree(text, 2);
        assert!(error.contains(reason), "{text:.40}: {error}");
    }
}

#[test]
fn the_deepest_query_runs() {
    let text = format!("{}x{}", "(x|x ".repeat(127), ")".repeat(127));
    assert_eq!(keys(&index_of(SCHEMA, &["a|x"]), &text, "DIALECT 2"), [0]);
}

#[test]
fn an_object_mapper_may_nest_any_number_of_conditions() {
    let index = index_of(SCHEMA, &["t|v7|n|7", "t|v4999|n|-1", "t|other"]);
    let nested = |condition: fn(usize) -> String| {
        "(".repeat(5000) + "@t:{v7}" + &String::from_iter((0..5000).map(condition))
    };
    for dialect in ["DIALECT 1", "DIALECT 2"] {
        assert_eq!(
            keys(&index, &nested(|n| format!("| (@t:{{v{n}}}))")), dialect),
            [0, 1]
        );
        assert_eq!(
            keys(&index, &nested(|n| format!(" (-@t:{{w{n}}}))")), dialect),
            [0]
        );
    }
    assert_eq!(keys(&index, "@n!=7", "DIALECT 2"), [1, 2]);
    assert_eq!(
        keys(&index, "@t:{v7} @a:$w", "DIALECT 2 PARAMS 2 w the"),
        []
    );
}

#[test]
fn the_word_as_it_is_written_adds_to_its_stem() {
    let index = index_of("SCORE_FIELD s SCHEMA a TEXT", &["a|cities", "a|city"]);
    assert_eq!(scores(&index, "city", "SCORER TFIDF"), [(0, 1.0), (1, 3.0)]);
    let index = index_of("SCORE_FIELD s SCHEMA a TEXT", &["a|x|s|-1", "b|x"]);
    assert_eq!(scores(&index, "*", "SCORER TFIDF"), [(0, -1.0), (1, 0.0)]);
}

#[test]
fn words_are_found_by_their_stems_and_synonyms() {
    let schema = "LANGUAGE_FIELD l SYNONYMS 4 jog 1 run 1 SCHEMA a TEXT b TEXT NOSTEM";
    let documents = [
        "a|running",
        "a|run",
        "b|running",
        "b|run",
        "a|jog",
        "a|Häuser|l|german",
    ];
    let index = index_of(schema, &documents);
    for (text, options, expected) in [
        ("runs", "", &[0, 1][..]),
        ("running", "", &[0, 1, 2]),
        ("run", "", &[0, 1, 3, 4]),
        ("running", "VERBATIM", &[0, 2]),
        ("\"run\"", "", &[1, 3]),
        ("@b:running", "", &[2]),
        ("run", "INFIELDS 1 b", &[3]),
        ("run", "INKEYS 3 4 9 0", &[0, 4]),
        ("häuser", "", &[5]),
        ("hauses", "LANGUAGE german", &[5]),
    ] {
        assert_eq!(keys(&index, text, options), expected, "{text} {options}");
    }
}

#[test]
fn chinese_words_are_found_without_blanks() {
    let index = index_of(
        "LANGUAGE chinese SCHEMA a TEXT",
        &["a|Redis支持主从同步。数据可以", "a|据数，redis", "a|数据库"],
    );
    for (text, expected) in [
        ("数据", &[0, 2][..]),
        ("同步 数据", &[0]),
        ("redis", &[0, 1]),
        ("REDIS支持", &[0]),
        ("数据库*", &[2]),
        ("步同", &[]),
    ] {
        assert_eq!(keys(&index, text, ""), expected, "{text}");
    }
}

#[test]
fn shapes_are_found_by_how_they_lie() {
    let documents = [
        "s|POINT(1 1)",
        "s|POLYGON((1 1, 9 1, 9 9, 1 1))",
        "s|POINT(7 1)",
        "s|CIRCLE",
        "t|x",
    ];
    let index = index_of("SCHEMA s GEOSHAPE FLAT t TAG", &documents);
    index.invariants();
    assert_eq!(index.failures().count, 1);
    let options = "DIALECT 3 PARAMS 2 p POLYGON((0_0,4_0,4_4,0_4))";
    for (relation, expected) in [
        ("within", &[0][..]),
        ("CONTAINS", &[]),
        ("INTERSECTS", &[0, 1]),
        ("DISJOINT", &[2]),
    ] {
        assert_eq!(
            keys(&index, &format!("@s:[{relation} $p]"), options),
            expected,
            "{relation}"
        );
    }
}

#[test]
fn words_are_found_by_their_sound_in_phonetic_fields() {
    let index = index_of(
        "SCHEMA a TEXT PHONETIC dm:en b TEXT",
        &["a|John", "a|Jon", "b|John", "a|Jim"],
    );
    index.invariants();
    assert_eq!(keys(&index, "jon", ""), [0, 1]);
    assert_eq!(keys(&index, "jon=>{$phonetic: false}", ""), [1]);
    assert_eq!(
        keys(&index, "@a:jon=>{$phonetic: true}", "VERBATIM"),
        [0, 1]
    );
    assert!(parse(&index, "@b:jon=>{$phonetic: true}", "").is_err());
    let found = scores(&index, "jon", "");
    assert!(found[1].1 > found[0].1);
}

#[test]
fn a_fuzzy_term_finds_all_near_words_without_a_look_at_each() {
    let word = |n: usize| {
        String::from_iter([1, 6, 36, 216].map(|unit| ["a", "b", "c", "ä", "z", ""][n / unit % 6]))
    };
    let documents = Vec::from_iter((0..1295).map(|n| format!("a|{}", word(n))));
    let index = index_of(
        "STOPWORDS 0 SCHEMA a TEXT NOSTEM",
        &Vec::from_iter(documents.iter().map(String::as_str)),
    );
    for (text, most) in [("%bäz%", 1), ("%%abcz%%", 2), ("%z%", 1)] {
        let is_near = |n: &usize| {
            edit_distance(text.trim_matches('%').as_bytes(), word(*n).as_bytes(), most).is_some()
        };
        assert_eq!(
            keys(&index, text, ""),
            Vec::from_iter((0..1295).filter(is_near)),
            "{text}"
        );
    }
    assert_eq!(
        Pattern::Fuzzy(b"abc"[..].into(), 1)
            .leap(b"zzab")
            .as_deref(),
        Some(&b"zz\xff"[..])
    );
}

#[test]
fn a_large_key_is_indexed_in_steps_while_the_index_stays_as_it_was() {
    let mut index = index_of(SCHEMA, &["a|w1"]);
    let text = String::from_iter((0..9000).map(|n| format!("w{} {} ", n % 3000, ".".repeat(120))));
    let object = hash(&[[b"a", text.as_bytes()], [b"v", b"ab"]]);
    assert_eq!(
        index.write_at_once(b"1", Some(&object), None, 1 << 20),
        None
    );
    let mut work =
        core::pin::pin!(index.write_large((b"1"[..].into(), Some(object.clone()), None), 4000));
    let (steps, written) = (0..).find_map(|n| Some((n, step(work.as_mut())?))).unwrap();
    assert!(steps > 200, "{steps}");
    assert_eq!(keys(&index, "w1", ""), [0]);
    index.finish(b"1", written);
    index.invariants();
    assert_eq!(scores(&index, "w1", "SCORER DISMAX"), [(0, 1.0), (1, 3.0)]);
    assert_eq!(keys(&index, "-ismissing(@v)", "DIALECT 2"), [1]);
}

#[test]
fn slop_and_order_hold_in_each_intersection() {
    let index = index_of(
        SCHEMA,
        &["a|x y|t|t", "a|y x|t|t", "a|x z y|t|t", "a|x|b|y|t|t"],
    );
    assert_eq!(keys(&index, "@t:{t} (x y)", ""), [0, 1, 2, 3]);
    assert_eq!(keys(&index, "@t:{t} (x y)", "SLOP 0"), [0, 1]);
    assert_eq!(keys(&index, "x y", "SLOP 1 INORDER"), [0, 2]);
}

#[test]
fn a_hash_is_gone_when_its_last_field_has_expired() {
    let (mut index, names) = (
        index_of(SCHEMA, &[]),
        Vec::from_iter((1..=500u64).map(u64::to_be_bytes)),
    );
    let mut object = hash(&Vec::from_iter(names.iter().map(|name| [&name[..], b"x"])));
    let hash = Hash::of_mut(&mut object).unwrap();
    (names.iter()).for_each(|name| hash.set_time(name, Some(u64::from_be_bytes(*name)), (1, 2)));
    index.write(b"0", Some(&object), None);
    let hits = |now| scores_in(&View::new(index.clone(), Scope::default(), now), "*", "").len();
    assert_eq!([500, 501].map(hits), [1, 0]);
}

#[test]
fn scores_follow_their_formulas() {
    let schema = "SCORE_FIELD s PAYLOAD_FIELD p SCHEMA a TEXT WEIGHT 2 b TEXT";
    let documents = ["a|cat|b|cat one two dog|s|0.5|p|a", "b|dog dog", "b|bird"];
    let index = index_of(schema, &documents);
    // The first has `cat` 3 times by weight and `dog` once, 3 positions apart, in a length of 6. The mean is 3.
    let term = |n: f64, f: f64| {
        libm::log(1.0 + (3.0 - n + 0.5) / (n + 0.5)) * f * 2.2 / (f + 1.2 * (0.25 + 0.75 * 2.0))
    };
    let bm25 = 0.5 * (term(1.0, 3.0) + term(2.0, 1.0));
    let old = |f: f64| f / (f + 1.2 * (0.5 + 0.5 * 3.0));
    for (options, expected) in [
        ("", bm25),
        (
            "SCORER BM25STD.TANH BM25STD_TANH_FACTOR 2",
            libm::tanh(bm25 / 2.0),
        ),
        ("SCORER BM25STD.NORM", 1.0),
        ("SCORER BM25", 0.5 * (2.0 * old(3.0) + old(1.0)) / 3.0),
        ("SCORER TFIDF", 0.5 * (2.0 * 3.0 + 1.0) / 3.0 / 3.0),
        ("SCORER TFIDF.DOCNORM", 0.5 * (2.0 * 3.0 + 1.0) / 6.0 / 3.0),
        ("SCORER DISMAX", 4.0),
        ("SCORER DOCSCORE", 0.5),
        ("SCORER HAMMING PAYLOAD b", 1.0 / 3.0),
    ] {
        let found = scores(&index, "cat dog", options);
        assert!(
            found.len() == 1 && (found[0].1 - expected).abs() < 1e-7,
            "{options}: {found:?} {expected}"
        );
    }
    assert_eq!(
        scores(&index, "cat|dog", "SCORER DISMAX"),
        [(0, 3.0), (1, 2.0)]
    );
    assert_eq!(
        scores(&index, "dog ~(cat)=>{$weight: 5}", "SCORER DISMAX"),
        [(0, 16.0), (1, 2.0)]
    );
}

#[test]
fn vectors_are_found_within_a_filter() {
    let index = index_of(
        SCHEMA,
        &["v|aa|t|x", "v|ab|t|y", "v|ad|t|x", "v|az|t|x", "t|x"],
    );
    for (text, expected) in [
        ("*=>[KNN 2 @v $v]", &[0, 1][..]),
        ("@t:{x}=>[KNN 2 @v $v]", &[0, 2]),
        ("@t:{z}=>[KNN 2 @v $v]", &[]),
        ("@v:[VECTOR_RANGE 4 $v] -@t:{y}", &[0, 2]),
        ("-@v:[VECTOR_RANGE 4 $v]", &[3, 4]),
        ("ismissing(@v)", &[4]),
    ] {
        assert_eq!(
            keys(&index, text, "DIALECT 2 PARAMS 2 v ab"),
            expected,
            "{text}"
        );
    }
}

#[test]
fn a_long_query_goes_in_steps() {
    let documents = Vec::from_iter((0..3000).map(|n| format!("a|x y w{n}|n|{n}|t|t{n}")));
    let index = index_of(
        SCHEMA,
        &Vec::from_iter(documents.iter().map(String::as_str)),
    );
    let view = View::new(index, Scope::default(), 0);
    for text in ["*", "x|y", "\"x y\"", "*9", "-x", "@n:[0 inf]", "@t:{t*}"] {
        let (query, mut pace) = (parse(&view.index, text, "").unwrap(), Pace::new(200));
        let mut work = core::pin::pin!(view.run(&query, &mut pace));
        let steps = (0..).take_while(|_| step(work.as_mut()).is_none()).count();
        assert!(steps >= 5, "{text}: {steps}");
    }
}
