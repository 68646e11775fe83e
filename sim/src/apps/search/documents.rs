//! Hashes and exact queries on them, with a model of what matches.

use crate::resp::Reply;
use crate::rng::Rng;
use std::collections::BTreeMap;

pub const SCHEMA: &str = "text TEXT NOSTEM tags TAG number NUMERIC SORTABLE \
    flat VECTOR FLAT 6 TYPE INT8 DIM 2 DISTANCE_METRIC L2 \
    flat AS graph VECTOR HNSW 8 TYPE INT8 DIM 2 DISTANCE_METRIC L2 M 3";

const WORDS: [&str; 5] = ["oak", "oats", "elm", "fir", "yew"];

/// The fields of a hash.
pub type Document = BTreeMap<String, String>;

/// A document with all fields.
pub fn draw(rng: &mut Rng) -> Document {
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

pub fn text(reply: &Reply) -> Option<String> {
    match reply {
        Reply::Bulk(bytes) => String::from_utf8(bytes.clone()).ok(),
        _ => None,
    }
}

/// From keys that are each followed by an array of their fields and values.
pub fn parse(pairs: &[Reply]) -> Option<Vec<(String, Document)>> {
    let document = |pair: &[Reply]| {
        let [key, Reply::Array(fields)] = pair else {
            return None;
        };
        let field = |pair: &[Reply]| Some((text(&pair[0])?, text(pair.get(1)?)?));
        Some((
            text(key)?,
            fields.chunks(2).map(field).collect::<Option<_>>()?,
        ))
    };
    pairs.chunks(2).map(document).collect()
}

/// The vector `$point` of all queries.
pub const POINT: &str = "cc";

#[derive(Clone, Debug)]
pub enum Query {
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
    pub fn draw(rng: &mut Rng) -> Query {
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
    pub fn text(&self) -> String {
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

    pub fn matches(&self, document: &Document) -> bool {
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
