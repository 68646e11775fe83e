//! The beginning of a value, for people.

use crate::data::context::Text;
use crate::store::{EntryRef, Object, ValueRef};
use crate::value::list::End;
use crate::value::number::write_score;
use alloc::format;
use alloc::vec::Vec;

/// The most elements that are shown, and the most bytes of each.
const ELEMENTS: usize = 8;
const BYTES: usize = 100;

/// The beginning of a value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Preview {
    /// What TYPE replies.
    pub kind: &'static str,
    /// The bytes of a string; the elements of anything else.
    pub len: usize,
    /// The first elements, each with its value or score if it has one; a stream's ids; or a string. All may be cut short.
    pub elements: Vec<(Vec<u8>, Option<Vec<u8>>)>,
    /// When the key expires, in Unix milliseconds.
    pub deadline_ms: Option<u64>,
}

fn cut(bytes: &[u8]) -> Vec<u8> {
    match bytes.split_at_checked(BYTES) {
        Some((first, [_, ..])) => [first, b"..."].concat(),
        _ => bytes.into(),
    }
}

/// The preview of an entry. Its cost does not grow with the value.
pub fn of(entry: EntryRef<'_>) -> Preview {
    let mut elements = Vec::new();
    let len = match entry.value() {
        ValueRef::Object(Object::Hash(hash)) => {
            let pairs = hash.iter().take(ELEMENTS);
            elements.extend(pairs.map(|(f, v)| (cut(&f.text()), Some(cut(&v.text())))));
            hash.len()
        }
        ValueRef::Object(Object::List(list)) => {
            list.visit(0, usize::MAX, End::Front, |element| {
                elements.push((cut(&element.text()), None));
                elements.len() < ELEMENTS
            });
            list.len()
        }
        ValueRef::Object(Object::Set(set)) => {
            elements.extend(set.iter().take(ELEMENTS).map(|m| (cut(&m.text()), None)));
            set.len()
        }
        ValueRef::Object(Object::ZSet(set)) => {
            for (member, score) in set.iter().take(ELEMENTS) {
                let mut text = Vec::new();
                write_score(&mut text, score);
                elements.push((cut(&member.text()), Some(text)));
            }
            set.len()
        }
        ValueRef::Object(Object::Stream(stream)) => {
            let ids = stream.entries.iter().take(ELEMENTS).map(|item| item.id);
            elements.extend(ids.map(|id| (format!("{}-{}", id.ms, id.seq).into(), None)));
            stream.entries.len() as usize
        }
        ValueRef::Object(Object::Module(value)) => {
            value.preview(ELEMENTS, &mut |name, value| {
                elements.push((cut(name), value.map(cut)))
            });
            value.len()
        }
        string @ (ValueRef::Inline(_) | ValueRef::Int(_) | ValueRef::Object(Object::Str(_))) => {
            Text::of(string).map_or(0, |text| {
                elements.push((cut(&text), None));
                text.len()
            })
        }
    };
    Preview {
        kind: entry.type_name(),
        len,
        elements,
        deadline_ms: entry.deadline(),
    }
}
