//! Documents and exact queries on them, with a model of what matches.

use crate::resp::Reply;
use crate::rng::Rng;
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// Each attribute of an index: its field, its name, and its type.
const ATTRIBUTES: [(&str, &str, &str); 5] = [
    ("text", "text", "TEXT NOSTEM"),
    ("tags", "tags", "TAG SEPARATOR ,"),
    ("number", "number", "NUMERIC SORTABLE"),
    (
        "flat",
        "flat",
        "VECTOR FLAT 6 TYPE INT8 DIM 2 DISTANCE_METRIC L2",
    ),
    (
        "flat",
        "graph",
        "VECTOR HNSW 8 TYPE INT8 DIM 2 DISTANCE_METRIC L2 M 3",
    ),
];

/// A member of each JSON document that makes it worth compressing. No index has it.
const FILLER: &str = "filler";

const WORDS: [&str; 5] = ["oak", "oats", "elm", "fir", "yew"];

/// The fields of a document, as a hash has them.
pub(crate) type Document = BTreeMap<String, String>;

/// The type of the keys that hold documents.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Form {
    Hash,
    Json,
}

impl Form {
    /// As `FT.CREATE` names it.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Form::Hash => "HASH",
            Form::Json => "JSON",
        }
    }

    /// How commands and schemas name a field.
    pub(crate) fn path(self, field: &str) -> String {
        match self {
            Form::Hash => field.into(),
            Form::Json => format!("$.{field}"),
        }
    }

    pub(crate) fn schema(self) -> String {
        let attribute = |(field, name, kind)| format!("{} AS {name} {kind}", self.path(field));
        ATTRIBUTES.map(attribute).join(" ")
    }

    /// The command that gives a key all fields of a document.
    pub(crate) fn store(self, key: &str, document: &Document) -> Vec<String> {
        if self == Form::Hash {
            let pairs = document.clone().into_iter().flat_map(<[String; 2]>::from);
            return ["HSET".into(), key.into()]
                .into_iter()
                .chain(pairs)
                .collect();
        }
        let value = json!({
            "text": document["text"],
            "tags": document["tags"],
            "number": document["number"].parse::<u8>().expect("it is a digit"),
            "flat": document["flat"].as_bytes(),
            FILLER: WORDS.join(" ").repeat(12),
        });
        ["JSON.SET", key, "$", &value.to_string()]
            .map(String::from)
            .into()
    }

    /// The line of the command that deletes a field.
    pub(crate) fn delete(self, key: &str, field: &str) -> String {
        match self {
            Form::Hash => format!("HDEL {key} {field}"),
            Form::Json => format!("JSON.DEL {key} {}", self.path(field)),
        }
    }
}

/// A document with all fields.
pub(crate) fn draw(rng: &mut Rng) -> Document {
    let mut words = |between| {
        let count = rng.range(1, 4);
        Vec::from_iter((0..count).map(|_| *rng.pick(&WORDS))).join(between)
    };
    let fields = [
        ("text", words(" ")),
        ("tags", words(",")),
        ("number", rng.below(10).to_string()),
        ("flat", point(rng)),
    ];
    fields.map(|(name, value)| (name.into(), value)).into()
}

/// A vector of two small integers, which reads as letters.
fn point(rng: &mut Rng) -> String {
    String::from_iter([(); 2].map(|()| char::from(b'a' + rng.below(6) as u8)))
}

pub(crate) fn text(reply: &Reply) -> Option<String> {
    match reply {
        Reply::Bulk(bytes) => String::from_utf8(bytes.clone()).ok(),
        _ => None,
    }
}

/// From keys that are each followed by an array of their fields and values. A JSON document is the value of the field `$`.
pub(crate) fn parse(pairs: &[Reply]) -> Option<Vec<(String, Document)>> {
    let document = |pair: &[Reply]| {
        let [key, Reply::Array(fields)] = pair else {
            return None;
        };
        let field = |pair: &[Reply]| Some((text(&pair[0])?, text(pair.get(1)?)?));
        let fields: Document = fields.chunks(2).map(field).collect::<Option<_>>()?;
        match fields.get("$") {
            Some(json) => Some((text(key)?, parse_json(json)?)),
            None => Some((text(key)?, fields)),
        }
    };
    pairs.chunks(2).map(document).collect()
}

fn parse_json(text: &str) -> Option<Document> {
    let mut members: BTreeMap<String, Value> = serde_json::from_str(text).ok()?;
    members.remove(FILLER)?;
    let field = |(name, value)| match value {
        Value::String(text) => Some((name, text)),
        Value::Number(number) => Some((name, number.to_string())),
        vector => Some((
            name,
            String::from_utf8(serde_json::from_value(vector).ok()?).ok()?,
        )),
    };
    members.into_iter().map(field).collect()
}

/// The vector `$point` of all queries.
pub(crate) const POINT: &str = "cc";

#[derive(Clone, Debug)]
pub(crate) enum Query {
    All,
    Word(&'static str),
    Prefix(&'static str),
    Phrase(&'static str, &'static str),
    Tag(&'static str),
    Range(u64, u64),
    /// With the square of the radius.
    Near(u64),
    Not(Box<Query>),
    And(Box<[Query; 2]>),
    Or(Box<[Query; 2]>),
}

impl Query {
    pub(crate) fn draw(rng: &mut Rng) -> Query {
        match rng.chance(200) {
            true => Query::All,
            false => Query::draw_part(rng, 2),
        }
    }

    fn draw_part(rng: &mut Rng, depth: u32) -> Query {
        let [word, other] = [(); 2].map(|()| *rng.pick(&WORDS));
        let part = |rng: &mut Rng| Query::draw_part(rng, depth - 1);
        match rng.below(if depth > 0 { 11 } else { 6 }) {
            0 => Query::Word(word),
            1 => Query::Prefix(&word[..2]),
            2 => Query::Phrase(word, other),
            3 => Query::Tag(word),
            4 => Query::Range(rng.below(5), rng.range(5, 10)),
            5 => Query::Near(rng.below(12)),
            6 => Query::Not(part(rng).into()),
            7 | 8 => Query::And([part(rng), part(rng)].into()),
            _ => Query::Or([part(rng), part(rng)].into()),
        }
    }

    /// In dialect 2.
    pub(crate) fn text(&self) -> String {
        match self {
            Query::All => "*".into(),
            Query::Word(word) => format!("@text:{word}"),
            Query::Prefix(prefix) => format!("@text:{prefix}*"),
            Query::Phrase(first, second) => format!("@text:\"{first} {second}\""),
            Query::Tag(tag) => format!("@tags:{{{tag}}}"),
            Query::Range(low, high) => format!("@number:[{low} {high}]"),
            Query::Near(square) => format!("@flat:[VECTOR_RANGE {square}.5 $point]"),
            Query::Not(part) => format!("(-({}))", part.text()),
            Query::And(parts) => format!("({} {})", parts[0].text(), parts[1].text()),
            Query::Or(parts) => format!("({}|{})", parts[0].text(), parts[1].text()),
        }
    }

    pub(crate) fn matches(&self, document: &Document) -> bool {
        let field = |name: &str| document.get(name).map_or("", String::as_str);
        let words = Vec::from_iter(field("text").split(' '));
        match self {
            Query::All => true,
            Query::Word(word) => words.contains(word),
            Query::Prefix(prefix) => words.iter().any(|word| word.starts_with(prefix)),
            Query::Phrase(first, second) => words.windows(2).any(|it| it == [*first, *second]),
            Query::Tag(tag) => field("tags").split(',').any(|it| it == *tag),
            Query::Range(low, high) => field("number")
                .parse()
                .is_ok_and(|n| (*low..=*high).contains(&n)),
            Query::Near(square) => {
                let pairs = field("flat").bytes().zip(POINT.bytes());
                let distance: u64 = pairs.map(|(a, b)| u64::from(a.abs_diff(b)).pow(2)).sum();
                !field("flat").is_empty() && distance <= *square
            }
            Query::Not(part) => !part.matches(document),
            Query::And(parts) => parts.iter().all(|part| part.matches(document)),
            Query::Or(parts) => parts.iter().any(|part| part.matches(document)),
        }
    }
}
