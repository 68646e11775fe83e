//! What HISTORY KEY shows of a value.

use crate::describe::{Map, cut};
use reprise_engine::resp::{Output, RawReply};
use reprise_engine::undo::Fingerprint;
use reprise_record::past::State;
use std::collections::BTreeSet;

/// The most bytes of a string or a document, and of an element.
const TEXT_BYTES: usize = 16 << 10;
const ELEMENT_BYTES: usize = 1 << 10;

/// A name, and its value or score if it has one.
type Element = (Vec<u8>, Option<Vec<u8>>);

#[derive(Clone, PartialEq)]
pub(crate) enum Value {
    /// The recording lacks it.
    Unknown,
    /// There is not enough memory to work it out.
    TooLarge,
    Absent,
    Present {
        kind: &'static str,
        len: usize,
        deadline_ms: Option<u64>,
        elements: Vec<Element>,
        is_complete: bool,
        /// Only if the change does not name the key, since that takes time.
        fingerprint: Option<Fingerprint>,
    },
}

impl Value {
    /// Reads a key's value. Of a large hash, set or sorted set it has the elements that are among `named`. With `only_named`,
    /// no other values of a hash are known.
    pub(crate) fn of(
        state: &mut State<'_>,
        named: &[Vec<u8>],
        most: usize,
        only_named: bool,
    ) -> Value {
        let Some(preview) = state.preview() else {
            return Value::Absent;
        };
        if only_named && preview.kind != "hash" {
            return Value::TooLarge;
        }
        let may_copy = state.check_memory_for_copies().is_ok();
        let last = (most - 1).to_string();
        let (last, is_small) = (
            last.as_bytes(),
            preview.len <= most && may_copy && !only_named,
        );
        let is_document = preview.kind == "string" || preview.kind == "ReJSON-RL";
        let mut elements = match preview.kind {
            "string" => single(ask(
                state,
                "GETRANGE",
                &[b"0", TEXT_BYTES.to_string().as_bytes()],
            )),
            "ReJSON-RL" if may_copy => single(ask(state, "JSON.GET", &[])),
            "list" if may_copy => numbered(texts(RawReply(&ask(state, "LRANGE", &[b"0", last])))),
            "stream" if may_copy => entries(&ask(
                state,
                "XREVRANGE",
                &[b"+", b"-", b"COUNT", most.to_string().as_bytes()],
            )),
            "hash" if is_small => sorted(pairs(&ask(state, "HGETALL", &[]))),
            "set" if is_small => sorted(single(ask(state, "SMEMBERS", &[]))),
            "zset" if is_small => pairs(&ask(state, "ZRANGE", &[b"0", b"-1", b"WITHSCORES"])),
            "hash" => looked_up(state, "HGET", named),
            "set" => looked_up(state, "SISMEMBER", named),
            "zset" => looked_up(state, "ZSCORE", named),
            _ => Vec::new(),
        };
        // (Commands do not show a key that has expired.)
        let is_asked =
            !elements.is_empty() || !is_small && ["hash", "set", "zset"].contains(&preview.kind);
        if !is_asked {
            elements = preview.elements;
        }
        let bytes = if is_document {
            TEXT_BYTES
        } else {
            ELEMENT_BYTES
        };
        let is_whole =
            |(name, value): &Element| name.len().max(value.as_ref().map_or(0, Vec::len)) <= bytes;
        let key = state.key();
        let (db, name) = (key.db, key.name.to_vec());
        Value::Present {
            kind: preview.kind,
            len: preview.len,
            deadline_ms: preview.deadline_ms,
            is_complete: is_asked && (is_document || is_small) && elements.iter().all(is_whole),
            elements: (elements.iter().take(most))
                .map(|(name, value)| (cut(name, bytes), value.as_ref().map(|it| cut(it, bytes))))
                .collect(),
            fingerprint: named
                .is_empty()
                .then(|| Fingerprint::of(state.engine().entry(db, &name))),
        }
    }

    /// False only if both are known to be the same, or nothing is known to have been there.
    pub(crate) fn differs_from(&self, other: &Value) -> bool {
        let is_present = |value: &Value| matches!(value, Value::Present { .. });
        let is_hidden = *self == Value::TooLarge || *other == Value::TooLarge;
        is_hidden || self != other && (is_present(self) || is_present(other))
    }

    pub(crate) fn write(&self, out: &mut Output) {
        match self {
            Value::Unknown => out.bulk(b"unknown"),
            Value::TooLarge => out.bulk(b"too-large"),
            Value::Absent => out.null(),
            Value::Present {
                kind,
                len,
                deadline_ms,
                elements,
                is_complete,
                ..
            } => {
                let mut map = Map::new(out, 5);
                map.text("type", Some(kind));
                map.number("length", Some(*len as u64));
                map.number("expires", *deadline_ms);
                map.number("complete", Some((*is_complete).into()));
                map.field("elements").array(elements.len());
                for (name, value) in elements {
                    out.array(2);
                    out.bulk(name);
                    match value {
                        Some(value) => out.bulk(value),
                        None => out.null(),
                    }
                }
            }
        }
    }
}

/// The reply to a command on the key.
fn ask(state: &mut State<'_>, command: &str, args: &[&[u8]]) -> Vec<u8> {
    let (db, name, now) = (state.key().db, state.key().name.to_vec(), state.now());
    (state.engine()).inspect(now, db, &[&[command.as_bytes(), &name], args].concat())
}

fn texts(reply: RawReply<'_>) -> Vec<Vec<u8>> {
    let all = reply.array().unwrap_or_else(|| vec![reply]);
    all.iter()
        .filter_map(|it| it.bulk())
        .map(Vec::from)
        .collect()
}

fn single(reply: Vec<u8>) -> Vec<Element> {
    texts(RawReply(&reply))
        .into_iter()
        .map(|it| (it, None))
        .collect()
}

fn pairs(reply: &[u8]) -> Vec<Element> {
    let texts = texts(RawReply(reply));
    (texts
        .as_chunks::<2>()
        .0
        .iter()
        .map(|it| (it[0].clone(), Some(it[1].clone()))))
    .collect()
}

fn numbered(texts: Vec<Vec<u8>>) -> Vec<Element> {
    let all = texts.into_iter().enumerate();
    all.map(|(index, text)| (index.to_string().into(), Some(text)))
        .collect()
}

fn sorted(mut elements: Vec<Element>) -> Vec<Element> {
    elements.sort_unstable();
    elements
}

/// The entries of a stream, the oldest first: an id, and its fields and values with spaces between them.
fn entries(reply: &[u8]) -> Vec<Element> {
    let all = RawReply(reply)
        .array()
        .unwrap_or_default()
        .into_iter()
        .rev();
    let entry = |entry: RawReply<'_>| match entry.array()?[..] {
        [id, fields] => Some((id.bulk()?.into(), Some(texts(fields).join(&b' ')))),
        _ => None,
    };
    all.filter_map(entry).collect()
}

fn looked_up(state: &mut State<'_>, command: &str, named: &[Vec<u8>]) -> Vec<Element> {
    let found = BTreeSet::from_iter(named).into_iter().filter_map(|name| {
        if command == "HGET" {
            let len = RawReply(&ask(state, "HSTRLEN", &[name])).integer()?;
            state.check_memory_for_copies_of(len as u64).ok()?;
        }
        let reply = ask(state, command, &[name]);
        let (value, is_member) = (
            RawReply(&reply).bulk(),
            RawReply(&reply).integer() == Some(1),
        );
        (is_member || value.is_some()).then(|| (name.clone(), value.map(Vec::from)))
    });
    found.collect()
}
