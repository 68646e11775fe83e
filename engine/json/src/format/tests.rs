use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use proptest::prelude::*;
use reprise_base::data_type::AnyValue;
use reprise_base::rdb::{self, ValueView, dump};
use reprise_keyspace::data::pace::{Pace, at_once};

use super::parse::{Rounding, parse};
use super::print::{Printer, Style};
use super::snapshot::JSON;
use crate::Document;
use crate::fuzz::{decoded, loaded, saved};
use crate::value::tests::seeded;
use crate::value::{Node, Precision};
use crate::work::Work;

fn shown(node: &Node) -> String {
    let mut all = Vec::new();
    let mut printer = Printer::new(Style::default(), usize::MAX, |text| all.append(text));
    at_once(printer.all(node.value(), &mut Work::unlimited(Pace::endless())));
    String::from_utf8(all).unwrap()
}

fn parsed(text: &str, rounding: Rounding) -> Result<Node, String> {
    let built = at_once(parse(text.as_bytes(), (128, rounding), &mut Pace::new(7)));
    built
        .map(|it| it.node)
        .map_err(|it| it.describe(text.as_bytes()))
}

#[test]
fn a_text_is_written_in_its_shortest_form() {
    for (text, expected) in [
        (
            " [ 1 ,\t-0 ,\n2.50, 1E3, 1e-7, 12e20 ]\r",
            "[1,-0.0,2.5,1000.0,1e-7,1.2e21]",
        ),
        (
            "[-9223372036854775808,18446744073709551615]",
            "[-9223372036854775808,18446744073709551615]",
        ),
        ("[1e-999,100000000000000000000]", "[0.0,1e20]"),
        (
            r#"{"\u00e9\/":"\uD83E\uDD80\n\u0001\"\\"}"#,
            r#"{"é/":"🦀\n\u0001\"\\"}"#,
        ),
    ] {
        assert_eq!(shown(&parsed(text, Rounding::None).unwrap()), expected);
    }
}

#[test]
fn an_error_says_what_and_where() {
    let deep = "[".repeat(128);
    for (text, expected) in [
        ("{", "EOF while parsing an object at line 1 column 1"),
        (r#"{"a""#, "EOF while parsing an object at line 1 column 4"),
        (r#"{"a":1,"#, "EOF while parsing a value at line 1 column 7"),
        (r#"{"a":1,}"#, "trailing comma at line 1 column 8"),
        ("{a:1}", "key must be a string at line 1 column 2"),
        (r#"{"a" 1}"#, "expected `:` at line 1 column 6"),
        (r#"{"a":}"#, "expected value at line 1 column 6"),
        (r#"{"a":1]"#, "expected `,` or `}` at line 1 column 7"),
        ("[\n1\n 2]", "expected `,` or `]` at line 3 column 2"),
        ("[,]", "expected value at line 1 column 2"),
        ("nul", "EOF while parsing a value at line 1 column 3"),
        ("trie", "expected ident at line 1 column 3"),
        ("-x", "invalid number at line 1 column 2"),
        ("1.e3", "invalid number at line 1 column 3"),
        ("[-2e999]", "number out of range at line 1 column 7"),
        (r#""ab"#, "EOF while parsing a string at line 1 column 3"),
        (r#""\x""#, "invalid escape at line 1 column 3"),
        (
            r#""\udc00""#,
            "lone leading surrogate in hex escape at line 1 column 7",
        ),
        (
            r#""\ud800\u0041""#,
            "lone leading surrogate in hex escape at line 1 column 13",
        ),
        (
            "\"\t\"",
            r"control character (\u0000-\u001F) found while parsing a string at line 1 column 2",
        ),
        ("{}}", "trailing characters at line 1 column 3"),
        (&deep, "recursion limit exceeded at line 1 column 128"),
    ] {
        assert_eq!(
            parsed(text, Rounding::None).unwrap_err(),
            expected,
            "{text}"
        );
    }
    assert!(loaded(b"\"\xff\"", 1).is_err());
}

#[test]
fn arrays_keep_their_precision_in_snapshots() {
    let text = r#"{"v":[3.14159,2,-0.3],"mixed":[0.3,"x",0.3],"n":0.3}"#;
    for (precision, numbers, first) in [
        (Precision::Half, "3.14,2.0,-0.3", "0.300048828125"),
        (Precision::Brain, "3.14,2.0,-0.3", "0.30078125"),
        (Precision::Single, "3.14159,2.0,-0.3", "0.30000001192092896"),
        (Precision::Double, "3.14159,2.0,-0.3", "0.3"),
    ] {
        let node = parsed(text, Rounding::All(precision)).unwrap();
        let again = loaded(&saved(node.value()), 1).unwrap();
        let expected = format!(r#"{{"v":[{numbers}],"mixed":[{first},"x",0.3],"n":0.3}}"#);
        assert_eq!([shown(&node), shown(&again)], [&expected[..]; 2]);
        assert_eq!(saved(again.value()), saved(node.value()));
    }
}

#[test]
fn cbor_is_read_in_pieces_of_any_size() {
    let items: [(&[u8], &str); 9] = [
        (
            b"\x85\x17\x18\x18\x39\x01\x00\xf5\xf6",
            "[23,24,-257,true,null]",
        ),
        (
            b"\x1b\xff\xff\xff\xff\xff\xff\xff\xff",
            "18446744073709551615",
        ),
        (
            b"\x83\xf9\x3e\x00\xf9\x80\x01\xfa\x47\xc3\x50\x00",
            "[1.5,-5.960464477539063e-8,100000.0]",
        ),
        (
            b"\xa2\x62\xc3\xa9\x80\x60\xa1\x61a\xa0",
            r#"{"é":[],"":{"a":{}}}"#,
        ),
        (b"\x82\xd8\x48\x42\xff\x01\xd8\x40\x40", "[[-1,1],[]]"),
        (b"\xd8\x4d\x44\x00\x80\x01\x02", "[-32768,513]"),
        (b"\xd8\x46\x44\xff\xff\xff\xff", "[4294967295]"),
        (b"\xd8\x54\x42\xcd\x34", "[0.3]"),
        (b"\xda\x00\x01\x00\x00\x42\x9a\x3e", "[0.3]"),
    ];
    for (cbor, text) in items {
        for piece_bytes in [1, 3, usize::MAX] {
            assert_eq!(shown(&decoded(cbor, piece_bytes).unwrap()), text);
        }
        assert!(
            (0..cbor.len()).all(|len| decoded(&cbor[..len], 1).is_none()),
            "{text}"
        );
    }
    let deep = [&[0x81; 256][..], &[0]].concat();
    let damaged: [&[u8]; 9] = [
        b"\x00\x00",
        b"\xa1\x01\x01",
        b"\x61\xff",
        b"\x41a",
        b"\xf9\x7c\x00",
        b"\xd8\x45\x43abc",
        b"\x3b\x80\0\0\0\0\0\0\0",
        b"\xbb\xff\xff\xff\xff\xff\xff\xff\xff",
        &deep,
    ];
    assert!(damaged.iter().all(|cbor| decoded(cbor, 2).is_none()));
}

/// The document of a payload with this encoding, and these fields in the form of a snapshot.
fn restored(encoding: u8, fields: &[u8]) -> Option<String> {
    let ours = dump::dump(
        ValueView::Module(&AnyValue::holding(Document::default())),
        false,
    );
    let payload = [&ours[..9], &[encoding], fields, &[0, 10, 0], &[0; 8]].concat();
    let rdb::Value::Module(value) = dump::restore(&payload, &[&JSON]).ok()? else {
        return None;
    };
    value.invariants();
    Some(shown(&value.downcast::<Document>()?.0))
}

#[test]
fn all_encodings_are_loaded() {
    let text = |text: &str| Some(String::from(text));
    assert_eq!(restored(4, b"\x05\x02\x81\x07"), text("[7]"));
    assert_eq!(restored(3, b"\x05\x03[7]"), text("[7]"));
    assert_eq!(restored(3, b"\x05\xc0\x07"), text("7"));
    assert_eq!(restored(2, b"\x05\x03[7]\x02\x00"), text("[7]"));
    assert_eq!(
        restored(2, b"\x05\x03[7]\x02\x01\x05\x01i\x05\x01k"),
        text("[7]")
    );
    let nodes = [
        &b"\x02\x20\x02\x02\x02\x40\x80\x05\x01a\x02\x40\x40\x02\x05"[..],
        b"\x02\x01\x02\x10\x05\xc0\x01\x02\x08\x02\x81\xff\xff\xff\xff\xff\xff\xff\xfe",
        b"\x02\x04\x04\0\0\0\0\0\0\xf8\x3f\x02\x20\x02\x00",
        b"\x02\x40\x80\x05\x01b\x02\x02\x05\x02hi",
    ];
    assert_eq!(
        restored(0, &nodes.concat()),
        text(r#"{"a":[null,true,-2,1.5,{}],"b":"hi"}"#)
    );
    for (encoding, fields) in [
        (0, &b"\x02\x20\x02\x01\x02\x01"[..]),
        (0, b"\x02\x40\x80\x05\x01a"),
        (1, b"\x05\x017"),
        (3, b"\x05\x02[7"),
        (3, b"\x05\x00"),
        (4, b"\x05\x02\x82\x07"),
        (5, b"\x05\x017"),
    ] {
        assert_eq!(
            restored(encoding, fields),
            None,
            "{}",
            fields.escape_ascii()
        );
    }
}

proptest! {
    #![proptest_config(seeded(300))]

    #[test]
    fn damaged_texts_are_judged_alike_in_pieces(
        tokens in prop::collection::vec(prop::sample::select(&[
            "[", "[", "[\t", "]", "]", "{", "}", ",", ",", ":", "\"a\":", "\"", "\\", "\\u", "d83d", "\\ude00", "1", "-", ".5", "e9",
            "null", "tru", " ", "é",
        ][..]), 0..9),
    ) {
        (crate::fuzz::TARGETS.iter()).for_each(|(_, target)| target(tokens.concat().as_bytes()));
    }
}
