//! The bodies of the fuzz targets.

use alloc::vec::Vec;

use reprise_keyspace::data::pace::{Pace, at_once};
use reprise_keyspace::module::FuzzTarget;

use crate::format::Pending;
use crate::format::cbor::Decoder;
use crate::format::parse::{Malformed, Parser, Rounding};
use crate::format::print::{Printer, Style};
use crate::path::{Origin, Path, Selection, simple, spelled_out};
use crate::value::{DEPTH_LIMIT, Node, Value};
use crate::work::Work;

pub(crate) const TARGETS: &[FuzzTarget] = &[
    ("json-cbor", cbor),
    ("json-path", path),
    ("json-text", text),
];

/// The text that a snapshot has.
pub(crate) fn saved(value: Value<'_>) -> Vec<u8> {
    let mut all = Vec::new();
    let mut printer = Printer::new(Style::SAVED, usize::MAX, |text| all.append(text));
    at_once(printer.all(value, &mut Work::unlimited(Pace::endless())));
    all
}

pub(crate) fn loaded(text: &[u8], piece_bytes: usize) -> Result<Node, Malformed> {
    let (mut parser, mut pending) = (
        Parser::new(DEPTH_LIMIT, Rounding::Marked, 0),
        Pending::default(),
    );
    for piece in text.chunks(piece_bytes) {
        pending.feed(piece, |bytes| parser.feed(bytes))?;
    }
    Ok(parser.finish(pending.bytes())?.node)
}

pub(crate) fn decoded(cbor: &[u8], piece_bytes: usize) -> Option<Node> {
    let (mut decoder, mut pending) = (Decoder::new(), Pending::default());
    for piece in cbor.chunks(piece_bytes) {
        pending.feed(piece, |bytes| decoder.feed(bytes)).ok()?;
    }
    Some(decoder.finish(pending.bytes()).ok()?.node)
}

/// The text of a value, which must be sound, and the same after it is saved and loaded.
fn checked(node: Node) -> Vec<u8> {
    node.invariants();
    let text = saved(node.value());
    let again = loaded(&text, usize::MAX).expect("what is saved can be loaded");
    assert!(saved(again.value()) == text);
    text
}

/// A text gives the same value or error in pieces of any size.
fn text(data: &[u8]) {
    let [whole, bytewise] =
        [usize::MAX, 1].map(|piece_bytes| loaded(data, piece_bytes).map(checked));
    assert_eq!(whole, bytewise);
}

/// CBOR gives the same value or error in pieces of any size.
fn cbor(data: &[u8]) {
    let [whole, bytewise] =
        [usize::MAX, 1].map(|piece_bytes| decoded(data, piece_bytes).map(checked));
    assert_eq!(whole, bytewise);
}

/// A path, and after a zero byte a document. Each match is where its way says; a portable path has the same matches
/// with Redis's meaning; and the short way of a simple path finds the same. A projection gives sound values.
fn path(data: &[u8]) {
    const DOCUMENT: &[u8] =
        br#"{"a":[1,2.5,"ab",null,true,false,[],{"a":"b"}],"b":{"a":{"c":[0]},"\"":1},"c":"x"}"#;
    let (text, document) = data.split_at(memchr::memchr(0, data).unwrap_or(data.len()));
    let document = loaded(document.get(1..).unwrap_or_default(), usize::MAX)
        .or_else(|_| loaded(DOCUMENT, usize::MAX));
    let (Ok(text), Ok(document)) = (str::from_utf8(text), document) else {
        return;
    };
    let root = document.value();
    if let Ok(Selection::Projection(projection)) = Selection::parse(text, Origin::Client) {
        let nodes = at_once(projection.values(root, &mut Work::small()));
        nodes.iter().flatten().for_each(Node::invariants);
    }
    let matches = |text: &str, origin| {
        let (path, work) = (Path::parse_from(text, origin).ok()?, &mut Work::small());
        at_once(path.matches(root, true, work)).ok()
    };
    let texts =
        |text: &str, origin| Some(Vec::from_iter(matches(text, origin)?.values().map(saved)));
    if let Some(value) = simple::find(text.as_bytes(), root, drop) {
        assert_eq!(texts(text, Origin::Client), Some([saved(value)].into()));
    }
    let Some(found) = matches(text, Origin::Client) else {
        return;
    };
    if found.is_portable {
        assert_eq!(texts(text, Origin::Client), texts(text, Origin::Journal));
    }
    for (index, value) in found.values().enumerate().take(16) {
        let way = spelled_out(Vec::from_iter(found.way_back(index)).into_iter().rev());
        let way = str::from_utf8(&way).expect("names are UTF-8");
        assert_eq!(texts(way, Origin::Journal), Some([saved(value)].into()));
    }
}
