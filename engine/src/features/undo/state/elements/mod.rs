//! The elements of a value that can be undone one by one: fields of hashes, members of sets and sorted sets, paths of documents,
//! and the number in a counter. The planner and the steps both read them through this module, so they agree on what they see.

mod amount;
mod reach;

pub use amount::Amount;
pub use reach::{Extent, Place, Reach};
pub use reprise_json::{Value, View};

use alloc::vec::Vec;

use reprise_json::{Document, Path};
use xxhash_rust::xxh3::xxh3_128_with_seed;

use crate::store::{Collection, Object, ValueRef};
use crate::value::number::{ItoaBuffer, write_score};

/// A type whose elements do not depend on each other.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Shape {
    /// A string. Its only element is its text, whose name is empty.
    Text,
    /// A hash, whose elements are its fields.
    Hash,
    /// A set, whose elements are its members, each with an empty text.
    Set,
    /// A sorted set, whose elements are its members, each with its score.
    SortedSet,
    /// A JSON document. An element's name is its path, spelled as in [`Place`].
    Document,
}

impl Shape {
    /// The shape of the type for which TYPE gives this reply.
    pub fn named(type_name: &[u8]) -> Option<Shape> {
        use Shape::{Document, Hash, Set, SortedSet, Text};
        let mut all = [Text, Hash, Set, SortedSet, Document].into_iter();
        all.find(|shape| shape.type_name().as_bytes() == type_name)
    }

    /// What TYPE replies.
    pub fn type_name(self) -> &'static str {
        match self {
            Shape::Text => "string",
            Shape::Hash => "hash",
            Shape::Set => "set",
            Shape::SortedSet => "zset",
            Shape::Document => "ReJSON-RL",
        }
    }
}

/// What an element holds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Content {
    /// The element's value, score or JSON text.
    pub text: Vec<u8>,
    /// When a field or member expires, in Unix milliseconds; 0 for never.
    pub deadline_ms: u64,
}

impl Content {
    /// A content that does not expire.
    pub fn lasting(text: &[u8]) -> Content {
        Content {
            text: text.into(),
            deadline_ms: 0,
        }
    }

    /// The content of the element with this name, also if it has expired.
    pub fn of(value: ValueRef<'_>, name: &[u8]) -> Option<Content> {
        let mut text = Vec::new();
        match value {
            ValueRef::Inline(inline) => text.extend_from_slice(inline),
            ValueRef::Int(number) => text.extend_from_slice(&ItoaBuffer::new(number)),
            ValueRef::Object(Object::Str(long)) => text.extend_from_slice(long),
            ValueRef::Object(Object::Hash(hash)) => {
                return Some(Content {
                    text: hash.get(name)?.text().to_vec(),
                    deadline_ms: hash.time(name).unwrap_or(0),
                });
            }
            ValueRef::Object(Object::Set(set)) => {
                let deadline_ms = set.time(name).unwrap_or(0);
                return set.contains(name).then_some(Content { text, deadline_ms });
            }
            ValueRef::Object(Object::ZSet(zset)) => write_score(&mut text, zset.score(name)?),
            ValueRef::Object(_) => text = at_path(value, name)?.json(),
        }
        Some(Content {
            text,
            deadline_ms: 0,
        })
    }

    /// A key's deadline, which is undone like an element: Unix milliseconds as text.
    pub fn of_deadline(deadline_ms: Option<u64>) -> Option<Content> {
        deadline_ms.map(|ms| Content::lasting(&ItoaBuffer::new(ms as i64)))
    }

    /// Whether it has not expired by this time, in Unix milliseconds.
    pub fn is_live(&self, unix_ms: u64) -> bool {
        self.deadline_ms == 0 || self.deadline_ms >= unix_ms
    }

    /// Names a content; 0 for an element that does not exist.
    pub fn digest(content: Option<&Content>) -> u128 {
        content.map_or(0, |it| xxh3_128_with_seed(&it.text, it.deadline_ms))
    }
}

/// The first match of a path, if the value is a document.
pub fn at_path<'a>(value: ValueRef<'a>, path: &[u8]) -> Option<Value<'a>> {
    let ValueRef::Object(object) = value else {
        return None;
    };
    let path = Path::parse(str::from_utf8(path).ok()?).ok()?;
    let matches = path.select(Document::of(object)?.root()).ok()?;
    matches.first().copied()
}
