use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::pin::pin;

use proptest::prelude::*;
use reprise_keyspace::data::pace::step;

use super::*;
use crate::fuzz::{loaded, saved};
use crate::value::tests::seeded;

const DOCUMENT: &str = r#"{"list":[10,11,12,13,14],"a-b":1,"é":2,"q\"\\":3,
    "pets":[{"name":"Rex","age":3,"tags":["big","loud"]},{"name":"tom\n","age":3.0,"toy":null},{"name":"Ünï","tags":["big"],"ok":true}],
    "flags":[true,false],"pair":[{"x":[1],"y":2},{"y":2.0,"x":[1]},{"x":[1]}]}"#;

/// The matches, and whether the path is portable.
fn evaluated(path: &str, origin: Origin, document: &str) -> Result<(String, bool), String> {
    let document = loaded(document.as_bytes(), usize::MAX).unwrap();
    let path = Path::parse_from(path, origin).map_err(|it| it.to_string())?;
    let work = &mut Work::new(Pace::new(3), 0);
    let matches =
        at_once(path.matches(document.value(), true, work)).map_err(|it| it.to_string())?;
    let texts = Vec::from_iter(matches.values().map(saved)).join(&b',');
    Ok((String::from_utf8(texts).unwrap(), matches.is_portable))
}

fn expect(is_portable: bool, cases: &[(&str, &str)]) {
    for (path, expected) in cases {
        let found = evaluated(path, Origin::Client, DOCUMENT);
        assert_eq!(found, Ok(((*expected).into(), is_portable)), "{path}");
    }
}

#[test]
fn what_both_know_is_portable() {
    expect(
        true,
        &[
            ("$.list[0,-1,0,9]", "10,14,10"),
            ("$.list[1:-1:2]", "11,13"),
            ("$['list'][ -9 : 2 ]", "10,11"),
            ("$..tags[*]", r#""big","loud","big""#),
            ("$..x..*", "1,1,1"),
            (r#"$["q\"\\",'é']"#, "3,2"),
            ("$.pets[?@.age==3].name", r#""Rex","tom\n""#),
            (
                "$.pets[?(@.toy || @.ok && @.name>'Z')].name",
                r#""tom\n","Ünï""#,
            ),
            ("$.pets[?@.age!=3].ok", "true"),
            ("$.list[?@>$.list[3]]", "14"),
            ("$.pair[?@==$.pair[0]].y", "2,2.0"),
            ("$.list[0][?@]", ""),
        ],
    );
}

#[test]
fn the_forms_of_redis_keep_their_meaning() {
    expect(
        true,
        &[
            ("list[1]", "11"),
            (".list[-9]", "10"),
            ("..toy", "null"),
            ("['flags'].*", "true,false"),
            ("$.a-b", "1"),
            ("$.pets[?@.name=~'^[[:alpha:]]{1,64}$'].age", "3"),
            ("$. list.[0] ", "10"),
            ("$.pets[?(@.name=~'(?i)^r|ï$')].name", r#""Rex","Ünï""#),
            ("$.pets[?(@.name=~'(')]", ""),
            ("$.pets[?@.tags[*]=='loud'].name", r#""Rex""#),
            ("$.pets[?@tags[*]!='loud'].name", r#""tom\n","Ünï""#),
            ("flags[?@>false]", "true"),
            ("pets[?@.no==@.none]", ""),
        ],
    );
}

#[test]
fn what_only_the_rfc_has_is_not_portable() {
    expect(
        false,
        &[
            ("$.é", "2"),
            (r"$['\u00e9']", "2"),
            ("$ .list\n[0]", "10"),
            ("$.list[::-2]", "14,12,10"),
            ("$.list[3:0:-1,0,::0]", "13,12,11,10"),
            ("$.list[?@==1.1e1]", "11"),
            ("$.pets[?!@.age].ok", "true"),
            (
                "$.pets[?length(@.name)==3 && count(@.*)==3].name",
                r#""Rex","Ünï""#,
            ),
            ("$.pets[?value(@.tags[*])=='big'].ok", "true"),
            ("$.pets[?match(@.name,'...|tom.')].name", r#""Rex","Ünï""#),
            (r"$.pets[?search(@.name,'[&~]|\\p{Lu}n')].name", r#""Ünï""#),
            (
                r"$.pets[?search(@.name,'\\w') || match(@.name,'(?i)rex') || match(@.name,'R)|(x')]",
                "",
            ),
            (r"$.pets[?@.name=~'\\bÜ\\w+\\b'].ok", "true"),
            ("$.pets[?@.tags[?@==$.pets[0].tags[1]]].name", r#""Rex""#),
        ],
    );
}

#[test]
fn what_redis_8_10_has_added_is_not_portable() {
    expect(
        false,
        &[
            ("$.list[?@ in [11,13.0,'x']]", "11,13"),
            ("$.list[?@ nin $.list[1:]]", "10"),
            ("$.list[?@ nin 10]", "10,11,12,13,14"),
            ("$.list[?@ % 2 == 1 && -@ + 2 * 7 > 1]", "11"),
            ("$.list[?(@ - 9) * 2 == 4]", "11"),
            ("$.list[?@ / 0 == @ / 0]", ""),
            ("$.list[?!!(@==10) || !@<14]", "10,14"),
            ("$.pets[?@.tags subsetof ['big']].ok", "true"),
            ("$.pets[?@.tags anyof ['loud',1]].age", "3"),
            ("$.pets[?@.tags noneof ['big']].age", "3.0"),
            ("$.pets[?@.tags size 2 || @.name sizeof 4.5].age", "3,3.0"),
            ("$.pets[?@.tags empty false && @~ anyof ['ok']].ok", "true"),
            ("$.pair[?@=={'y':2,\"x\":[1]}].y", "2,2.0"),
            ("$.pair[?@.x==[1] && @.keys() size 1].x", "[1]"),
            ("$.pets[?concat(@.name,'!')=~'x!'].age", "3"),
            (r"pets[?match(@.name,'\\w+')].name", r#""Rex","Ünï""#),
            ("$.pets[?match(@.name) || length(@.*) || false]", ""),
            ("($.flags[0])", "true"),
        ],
    );
}

#[test]
fn a_tilde_stays_in_a_name_where_it_is_no_operator() {
    let document = r#"{"a~b":1,"a~":2}"#;
    assert_eq!(
        evaluated("$.a~b", Origin::Client, document),
        Ok(("1".into(), false))
    );
    assert_eq!(
        evaluated("$.a~", Origin::Journal, document),
        Ok(("2".into(), false))
    );
    assert!(evaluated("$.a~", Origin::Client, document).is_err());
}

#[test]
fn projections_compute_values() {
    let document = loaded(DOCUMENT.as_bytes(), usize::MAX).unwrap();
    let long = format!("$.a-b{}", " + 1".repeat(20_000));
    for (text, expected) in [
        ("$.list[0] + $.list[1] * 2 - 1", "31"),
        ("($.list[0] + 2) / 2", "6.0"),
        ("- $.list[0] % 3", "-1"),
        (
            "$.list[0] * 9223372036854775807 / 9223372036854775807",
            "10.0",
        ),
        ("$.list[0] % 0", ""),
        ("$.list[*] + 1", ""),
        ("$.flags + 1", ""),
        ("length($.pets[2].name)", "3"),
        ("$..x.count()", "3"),
        ("$.pair[0]~", r#""x","y""#),
        ("$.pair[1:]~", r#""y","x","x""#),
        ("$.list~", ""),
        ("$.pair[2].keys().length()", "1"),
        ("$.keys().last()", r#""pair""#),
        ("$.list.first()", "10"),
        ("index($.list, -2.5)", "13"),
        ("$.list.index(5)", ""),
        ("$.list.sum() + min($.list[1:]) + $.list.max()", "85.0"),
        ("$.list.avg()", "12.0"),
        ("stddev([2,4,4,4,5,5,7,9])", "2.0"),
        ("sum([])", ""),
        ("sum([1,'2'])", ""),
        ("ceiling(2.1) + floor(-2.1) + abs(-5)", "5"),
        ("floor(1e19)", ""),
        ("abs(1, 2)", ""),
        ("concat()", ""),
        (
            "$.pets[0].name.concat(' ', $.pets[0].tags[0])",
            r#""Rex big""#,
        ),
        ("$.flags.append({'a':[]})", r#"true,false,{"a":[]}"#),
        (
            "$.list[3:].append($.flags[*]).append(1)",
            "13,14,[true,false],1",
        ),
        ("$.flags.append($.none)", ""),
        ("subsetof([], 1)", "true"),
        (&long, "20001"),
    ] {
        let Ok(Selection::Projection(projection)) = Selection::parse(text, Origin::Client) else {
            panic!("{text}");
        };
        assert!(!is_legacy(text.as_bytes()), "{text}");
        let work = &mut Work::new(Pace::new(3), 0);
        let nodes = at_once(projection.values(document.value(), work)).unwrap();
        let texts = Vec::from_iter(nodes.iter().map(|node| saved(node.value()))).join(&b',');
        assert_eq!(String::from_utf8(texts).unwrap(), expected, "{text}");
    }
}

#[test]
fn where_the_two_differ_a_journal_has_the_meaning_of_redis() {
    for (path, standard, redis) in [
        ("$.list[-9]", "", "10"),
        ("$.flags[?@>false]", "", "true"),
        ("$.flags[?@.a==@.b]", "true,false", ""),
        ("$.flags[?@.a!=@.b]", "", "true,false"),
        ("$.pair[?@<=$.pair[2]]", r#"{"x":[1]}"#, ""),
    ] {
        expect(false, &[(path, standard)]);
        assert_eq!(
            evaluated(path, Origin::Journal, DOCUMENT),
            Ok((redis.into(), true))
        );
    }
}

#[test]
fn what_neither_knows_is_refused() {
    let (deep, long) = (
        format!("$[?{}@{}]", "(".repeat(64), ")".repeat(64)),
        "a".repeat(300_000),
    );
    for path in [
        "",
        "$.",
        "$...a",
        "$[]",
        "$[01]",
        "$[1",
        "$['a",
        r"$['\d']",
        r#"$['\"']"#,
        "$[1,]",
        "$.a b",
        "$.\na",
        "$[::-0]",
        "$[?]",
        "$[?@.a=1]",
        "$[?(@.a]",
        "$[?size(@)>1]",
        "$[?@ in]",
        "$[?@==[1,]]",
        "$[?@=={1:2}]",
        "$.a +",
        "$.a~.b",
        "$.a~~",
        "$.a.keys()~",
        "$.a.length().b",
        &format!("$[?{}@]", "!".repeat(64)),
        &format!("$[?@=={}]", "[".repeat(9999)),
        &deep,
        &long,
    ] {
        assert!(Selection::parse(path, Origin::Client).is_err(), "{path}");
    }
}

#[test]
fn work_that_explodes_is_refused() {
    let nested = format!("{}{}", "[".repeat(100), "]".repeat(100));
    let error = |path: &str, document: &str| {
        let document = loaded(document.as_bytes(), usize::MAX).unwrap();
        let (path, work) = (Path::parse(path).unwrap(), &mut Work::small());
        at_once(path.matches(document.value(), false, work)).err()
    };
    assert_eq!(error("$..*..*..*..*", &nested), Some(LimitError::Work));
    assert_eq!(
        error("$..[?@..[?@..[?@..x]]]", &nested),
        Some(LimitError::Work)
    );
    assert_eq!(
        error("$[?@=~'((a{100}){100}){100}']", r#"["a"]"#),
        Some(LimitError::Regex)
    );
    let folded = format!("$[?@=~'(?i){}']", "[^a]".repeat(65));
    assert_eq!(error(&folded, r#"["a"]"#), Some(LimitError::Regex));
    let repeated = format!("$[{0}0][{0}0]", "0,".repeat(1100));
    let document = loaded(b"[[1]]", 9).unwrap();
    assert_eq!(
        Path::parse(&repeated)
            .unwrap()
            .select(document.value())
            .err(),
        Some(LimitError::Matches)
    );
}

#[test]
fn a_long_string_is_searched_in_steps() {
    let document = loaded(
        format!(r#"["{}b"]"#, "a".repeat(100_000)).as_bytes(),
        usize::MAX,
    )
    .unwrap();
    let (path, work) = (
        Path::parse("$[?match(@,'(a*)*b')]").unwrap(),
        &mut Work::new(Pace::new(1000), 0),
    );
    let (mut search, mut steps) = (pin!(path.matches(document.value(), false, work)), 1);
    let matches = loop {
        match step(search.as_mut()) {
            Some(matches) => break matches.unwrap(),
            None => steps += 1,
        }
    };
    assert!(matches.values().len() == 1 && steps > 10, "{steps}");
}

proptest! {
    #![proptest_config(seeded(1500))]

    #[test]
    fn any_path_passes_the_checks_of_the_fuzzer(
        start in prop::sample::select(&["$", "$", ".", "a", "", "(", "-$"][..]),
        tokens in prop::collection::vec(prop::sample::select(&[
            ".a", ".a", ".b", "..", "*", ".*", "[0]", "[-1]", "[-9]", "[7]", "['a']", "[\"\\\"\"]", "[::-1]", "[1:]", "[?@>1]",
            "[?@.a==@.c]", "[?@>false]", "[?@=~'b']", "[?", "@", "]", "!", " ", "&&", "~", " + ", " in ", "(", ")", ".keys()", ".append($..*)", ".last()",
        ][..]), 0..5),
    ) {
        (crate::fuzz::TARGETS.iter()).for_each(|(_, target)| target([start, &tokens.concat()].concat().as_bytes()));
    }
}
