use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use super::*;

/// The value or the error, as a client would read it. `@n` is 7, `@s` is `Ab,cd`, `@long` has a megabyte.
fn shown(text: &str) -> String {
    let parameters = |name: &[u8]| (name == b"p").then(|| Value::text(b"3"));
    let outcome = Expression::parse(text.as_bytes(), &parameters).and_then(|expression| {
        let values = Vec::from_iter(expression.properties().iter().map(|name| match &**name {
            b"n" | b"a-b" => Value::Number(7.0),
            b"s" => Value::text(b"Ab,cd"),
            b"long" => Value::text(&b"a".repeat(1 << 20)),
            _ => Value::Missing,
        }));
        expression.evaluate(|at| &values[at])
    });
    let text = |value: &Value| value.to_text().map_or(b"null".into(), Vec::from);
    let bytes = match outcome {
        Ok((value, _)) => Vec::from_iter(value.items().iter().map(text)).join(&b'|'),
        Err(error) => error.0.into(),
    };
    String::from_utf8(bytes).unwrap()
}

#[track_caller]
fn check(cases: &[(&str, &str)]) {
    for (text, expected) in cases {
        assert_eq!(shown(text), *expected, "{text}");
    }
}

#[test]
fn operators_have_the_strengths_that_they_have_in_redis() {
    check(&[
        ("1 + 2 * 3 - 4 / 8", "6.5"),
        ("(1+2)*3", "9"),
        ("10-3-2", "5"),
        ("2^3^2", "512"),
        ("2*3^2", "18"),
        ("@n-1", "6"),
        ("@n - -1e1", "17"),
        ("@a\\-b % 4 + $p", "6"),
        ("(1 < 2) == 1", "1"),
        (
            "1 < 2 < 3",
            "SEARCH_EXPR Syntax error at offset 6 near '< 3'",
        ),
        ("! @s == 'red'", "1"),
        ("!1 || 1", "1"),
        ("1 || 0 && 0", "1"),
        ("!0 + 1", "0"),
        ("1/0", "inf"),
        ("-inf", "-inf"),
        ("0/0", "nan"),
    ]);
}

#[test]
fn texts_are_numbers_only_beside_numbers() {
    check(&[
        ("'10' > 9", "1"),
        ("'10' > '9'", "0"),
        ("'10' + \"1\"", "11"),
        ("@s == 1", "0"),
        ("@s != 1", "1"),
        ("@s < 1", "Error converting string"),
        (
            "0 + ''",
            "SEARCH_NUMERIC_VALUE_INVALID Invalid numeric value",
        ),
        ("abs('')", "nan"),
        ("upper(1)", "null"),
        (
            "strlen(1)",
            "SEARCH_PARSE_ARGS Invalid type for argument 0 in function 'strlen'. Expected a string",
        ),
        (
            "to_number(@s)",
            "SEARCH_PARSE_ARGS to_number: cannot convert string 'Ab,cd'",
        ),
        (r#"'it\'s \d' == "it's \d""#, "1"),
    ]);
}

#[test]
fn what_does_not_count_is_not_computed() {
    check(&[
        ("2 || @s * 2", "1"),
        ("0 && @s * 2 || 3", "1"),
        ("case(1, 2, @s * 2) + case(0, @s * 2, case(0, 1, 5))", "7"),
        (
            "case(1, 2)",
            "SEARCH_EXPR Function 'case' expects 3 arguments, but got 2",
        ),
    ]);
}

#[test]
fn null_is_false_and_below_all_else() {
    check(&[
        ("!NULL", "1"),
        ("lower(1) != 'a'", "1"),
        ("NULL < -inf", "1"),
        ("NULL == 0", "0"),
    ]);
    assert!(shown("NULL + 1").contains("Invalid numeric value"));
}

#[test]
fn a_missing_value_is_neither_true_nor_false() {
    check(&[
        ("@none == 1", "null"),
        ("!(@none == 1)", "null"),
        ("@none || 1", "1"),
        ("@none || 0", "null"),
        ("@none && 0", "0"),
        ("@none == NULL", "1"),
        ("NULL != @n", "1"),
        ("!exists(@none) && exists(@n)", "1"),
        ("case(@none, 1, @s)", "Ab,cd"),
        ("upper(@none)", "null"),
    ]);
}

#[test]
fn functions_on_numbers_texts_and_places() {
    check(&[
        (
            "abs(-2) + ceil(1.2) + floor(1.8) + log2(8) + SQRT(16)",
            "12",
        ),
        ("log(exp(2))", "2"),
        ("upper('straße') ", "STRASSE"),
        ("lower('ÄB')", "äb"),
        ("startswith(@s, 'Ab') + strlen(@s)", "6"),
        ("contains('aaab', 'aa')", "2"),
        ("contains('abc', '')", "4"),
        ("substr('hello', 1, 3)", "ell"),
        ("substr('hello', -2, -1)", "lo"),
        ("substr('hello', 1e300, -1e300)", ""),
        ("format('%s is 100%% %s', @n, NULL)", "7 is 100% (null)"),
        (
            "format('%s')",
            "SEARCH_PARSE_ARGS Not enough arguments for format",
        ),
        ("split(' a, b ,,c')", "a|b|c"),
        ("split('-a-;b:c', ';:', '-')", "a|b|c"),
        ("to_str(1.50) == '1.5' && to_number('2') == 2", "1"),
        (
            "geodistance('13.361389,38.115556', 15.087269, 37.502669)",
            "166274.26",
        ),
        (
            "geodistance(13.361389, 38.115556, '15.087269, 37.502669')",
            "166274.26",
        ),
        ("geodistance('1,2', '200,0')", "nan"),
    ]);
}

#[test]
fn functions_on_times() {
    // 2018-01-31T16:45:44Z, a Wednesday.
    for (function, expected) in [
        ("timefmt", "2018-01-31T16:45:44Z"),
        ("minute", "1517417100"),
        ("hour", "1517414400"),
        ("day", "1517356800"),
        ("month", "1514764800"),
        ("dayofweek", "3"),
        ("dayofmonth", "31"),
        ("dayofyear", "30"),
        ("monthofyear", "0"),
        ("year", "2018"),
    ] {
        assert_eq!(shown(&format!("{function}(1517417144.5)")), expected);
        assert_eq!(shown(&format!("{function}(1e300)")), "null");
    }
    check(&[
        ("timefmt(0, '%c, %D')", "Thu Jan  1 00:00:00 1970, 01/01/70"),
        ("day(-1)", "null"),
        ("parsetime('2018-01-31T16:45:44Z')", "1517417144"),
        ("parsetime('2018-01', '%Y-%m')", "1514764800"),
        ("parsetime('1970-01-01 02:00 +0100', '%F %R %z')", "3600"),
        ("parsetime('2018-02-30', '%F')", "null"),
    ]);
}

#[test]
fn numbers_have_twelve_digits_unless_they_are_whole() {
    check(&[
        ("2/3", "0.666666666667"),
        ("2^62", "4611686018427387904"),
        ("2^63", "9.22337203685e+18"),
        ("0.0001", "0.0001"),
        ("0.00001234", "1.234e-05"),
        ("99999999999.99", "100000000000"),
        ("999999999999.9", "1e+12"),
    ]);
}

#[test]
fn mistakes_are_named() {
    check(&[
        ("", "SEARCH_EXPR Syntax error at offset 0 near ''"),
        ("1 + * 2", "SEARCH_EXPR Syntax error at offset 4 near '* 2'"),
        ("@n = 1", "SEARCH_EXPR Syntax error at offset 3 near '= 1'"),
        ("'open", "SEARCH_EXPR Syntax error at offset 0 near ''open'"),
        ("abs(1,)", "SEARCH_EXPR Syntax error at offset 6 near ')'"),
        ("n", "SEARCH_EXPR Unknown symbol 'n'"),
        ("$q", "SEARCH_PARAM_NOT_FOUND No such parameter `q`"),
        ("nothing(1)", "SEARCH_EXPR Unknown function name 'nothing'"),
        (
            "abs(1, 2)",
            "SEARCH_EXPR Function 'abs' expects 1 arguments, but got 2",
        ),
    ]);
}

#[test]
fn length_depth_and_work_are_limited() {
    let nested = |depth| format!("{}1{}", "(".repeat(depth), ")".repeat(depth));
    assert_eq!(shown(&nested(128)), "1");
    for deep in [
        nested(129),
        "!".repeat(60_000),
        "1^".repeat(30_000),
        "abs(".repeat(9000),
    ] {
        assert!(shown(&deep).contains("nested"));
    }
    assert_eq!(shown(&format!("{}1", "1+".repeat(32_767))), "32768");
    assert!(shown(&format!("{}1", "1+".repeat(32_768))).contains("longer"));
    assert!(shown("contains(@long, substr(@long, 0, 500000))").contains("64 MB"));
    assert!(shown(&format!("format(''{})", ", @long".repeat(70))).contains("64 MB"));
}

#[test]
fn the_filter_of_an_index_sees_key_and_fields() {
    let filter = KeyFilter::parse(b"startswith(@__key, 'a') && @age > 16").unwrap();
    let accepts =
        |key, age: Option<&str>| filter.accepts(key, &|_| Value::or_missing(age.map(Vec::from)));
    assert!(accepts(b"a1", Some("100")));
    assert!(!accepts(b"b1", Some("100")) && !accepts(b"a1", Some("9")) && !accepts(b"a1", None));
    for (text, is_accepted) in [
        ("!(@s == 'gone')", true),
        ("@s != 'gone'", false),
        ("!@s", true),
        ("@s > 1 || 1", true),
    ] {
        let filter = KeyFilter::parse(text.as_bytes()).unwrap();
        assert_eq!(
            filter.accepts(b"k", &|_| Value::Missing),
            is_accepted,
            "{text}"
        );
    }
    assert!(filter.check().is_ok() && KeyFilter::parse(b"1 < 2 < 3").unwrap().check().is_err());
}
