//! Paths: JSONPath as RFC 9535 defines it, and Redis's own forms.
//!
//! One parser takes both, and notes which of the two a path belongs to. They give the same matches, except:
//!
//! | | RFC 9535 | Redis |
//! |---|---|---|
//! | an index before the first element | matches nothing | matches the first |
//! | `==`, `<=`, `>=` where both sides match nothing | true | false |
//! | `<=`, `>=` of equal arrays or objects | true | false |
//! | `false < true` | false | true |
//! | the patterns of `match` and `search` | I-Regexp | as for `=~` |
//!
//! A path has Redis's meaning if Redis takes it and the RFC does not, or if it comes from a primary or a file. So a write
//! is journalled as it came only if its path is [portable](select::Matches::is_portable).

mod compare;
mod filter;
mod functions;
mod parse;
mod regex;
mod select;
pub(crate) mod simple;
mod terms;
#[cfg(test)]
mod tests;

use alloc::boxed::Box;
use alloc::format;
use alloc::vec::Vec;

use reprise_keyspace::data::pace::{Pace, at_once};

pub(crate) use compare::{Numbers, are_equal};
pub use parse::PathError;
pub(crate) use select::Followed;

use crate::value::{DEPTH_LIMIT, Node, PathStep, Scratch, Text, TextBuf, Value};
use crate::work::{LimitError, Work};
use functions::Function;

/// A path that has been parsed.
#[derive(Debug)]
pub struct Path {
    segments: Vec<Segment>,
    /// Whether Redis 8.8 takes it.
    is_known_to_redis: bool,
    /// Whether the path means the same as in Redis.
    is_as_in_redis: bool,
}

/// What a read may ask of a document.
#[derive(Debug)]
pub(crate) enum Selection {
    Path(Path),
    Projection(Projection),
}

/// An expression that computes values, such as `$.a + 1`.
#[derive(Debug)]
pub(crate) struct Projection(Operand);

/// Who has written a path.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Origin {
    Client,
    /// A primary, which may be Redis, or an append-only file.
    Journal,
}

#[derive(Debug)]
struct Segment {
    /// Whether the segment applies to all that is in a value, too: `..`.
    is_descendant: bool,
    selectors: Vec<Selector>,
}

#[derive(Debug)]
enum Selector {
    Name(TextBuf),
    Index(i64),
    Slice {
        start: Option<i64>,
        end: Option<i64>,
        step: i64,
    },
    Wildcard,
    Filter(Box<Test>),
}

#[derive(Debug)]
enum Test {
    Any(Vec<Test>),
    All(Vec<Test>),
    Not(Box<Test>),
    Exists(Operand),
    Compare(Operand, Comparison, Operand),
    /// A string, and a regular expression.
    Regex(Operand, Operand),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Comparison {
    Equal,
    NotEqual,
    Less,
    LessOrEqual,
    Greater,
    GreaterOrEqual,
}

#[derive(Debug)]
enum Operand {
    Literal(Node),
    Query(Query),
    /// Functions with their further arguments. The first argument of each is what comes before it.
    Calls(Box<Operand>, Vec<(Function, Vec<Operand>)>),
    /// A function without any argument.
    Nothing,
}

/// A path in a filter.
#[derive(Debug)]
struct Query {
    /// Whether the path begins at `$`, else at `@`.
    is_absolute: bool,
    /// Whether all its segments are [single](Segment::single).
    is_singular: bool,
    segments: Vec<Segment>,
}

impl Segment {
    /// The segment's selector, if that is one name or index.
    fn single(&self) -> Option<&Selector> {
        match &self.selectors[..] {
            [only @ (Selector::Name(_) | Selector::Index(_))] if !self.is_descendant => Some(only),
            _ => None,
        }
    }
}

impl Path {
    /// Parses a path as commands do.
    ///
    /// # Errors
    /// If it is neither JSONPath nor one of Redis's forms.
    pub fn parse(text: &str) -> Result<Path, PathError> {
        Path::parse_from(text, Origin::Client)
    }

    /// The values that it matches in a document, in one step.
    ///
    /// # Errors
    /// If that takes far more work than the document's size accounts for.
    pub fn select<'a>(&self, root: Value<'a>) -> Result<Vec<Value<'a>>, LimitError> {
        let work = &mut Work::new(Pace::endless(), root.memory());
        Ok(at_once(self.matches(root, false, work))?.values().collect())
    }

    /// The steps with which it begins that lead to the same value in any document, each spelled as in `["name"]` or `[3]`; and
    /// whether they are all of it.
    pub fn fixed_steps(&self) -> (Vec<Vec<u8>>, bool) {
        let segments = self.segments.iter().take(DEPTH_LIMIT);
        let steps = Vec::from_iter(segments.map_while(|segment| match segment.single()? {
            Selector::Name(name) => Some(name.text().as_step()),
            Selector::Index(index @ 0..) => Some(format!("[{index}]").into()),
            _ => None,
        }));
        let is_all = steps.len() == self.segments.len();
        (steps, is_all)
    }

    pub(crate) fn parse_from(text: &str, origin: Origin) -> Result<Path, PathError> {
        match Selection::parse(text, origin)? {
            Selection::Path(path) => Ok(path),
            Selection::Projection(_) => Err(PathError::PROJECTION),
        }
    }

    /// Whether it is one of single names and indexes.
    pub(crate) fn is_singular(&self) -> bool {
        self.segments
            .iter()
            .all(|segment| segment.single().is_some())
    }
}

impl Selection {
    pub(crate) fn parse(text: &str, origin: Origin) -> Result<Selection, PathError> {
        parse::selection(text, origin)
    }
}

impl Text<'_> {
    /// The step of a path that leads to the member with this name: `["name"]`.
    pub fn as_step(self) -> Vec<u8> {
        spelled_out([PathStep::Name(self)]).split_off(1)
    }
}

/// Whether a path has the form from before JSONPath. Its commands reply for one match, and not with a list.
#[inline]
pub(crate) fn is_legacy(path: &[u8]) -> bool {
    match path {
        [b'$'] => false,
        [b'$', rest @ ..] => !matches!(rest.trim_ascii_start(), [b'.' | b'[', ..] | [b'~']),
        [b'(', ..] => false,
        [b'-' | b'+', rest @ ..] => !matches!(
            rest.trim_ascii_start(),
            [b'$'] | [b'$', b'.' | b'[', ..] | [b'(', ..]
        ),
        _ => !parse::begins_call(path),
    }
}

#[inline]
pub(crate) fn is_root(path: &[u8]) -> bool {
    matches!(path, b"$" | b".")
}

/// A path of these steps that means the same in Redis.
pub(crate) fn spelled_out<'a>(steps: impl IntoIterator<Item = PathStep<'a>>) -> Vec<u8> {
    let mut path = alloc::vec![b'$'];
    for step in steps {
        path.push(b'[');
        match step {
            PathStep::Index(index) => reprise_value::number::write_i64(&mut path, index as i64),
            PathStep::Name(name) => {
                path.push(b'"');
                for &byte in name.bytes(&mut Scratch::new()) {
                    path.extend(matches!(byte, b'"' | b'\\').then_some(b'\\'));
                    path.push(byte);
                }
                path.push(b'"');
            }
        }
        path.push(b']');
    }
    path
}
