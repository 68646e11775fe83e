//! Follows a path of names and indexes while it reads it, without allocating: `$.a.b`, `.a[3]`, `a["b c"]`.

use super::parse::is_name_byte;
use super::{is_legacy, is_root};
use crate::value::{Kind, PathStep, Scratch, Text, Value};

/// A longer path is left to the parser, which has a limit.
const SIMPLE_MAX: usize = 1024;

/// The value at a path; `visit` is told each step. `None` if there is no such value, or if the path is not so simple.
#[inline]
pub(crate) fn find<'a>(
    path: &[u8],
    mut value: Value<'a>,
    mut visit: impl FnMut(PathStep<'a>),
) -> Option<Value<'a>> {
    if is_root(path) {
        return Some(value);
    }
    let path = (path.len() <= SIMPLE_MAX).then_some(path)?;
    let mut rest = if is_legacy(path) {
        path
    } else {
        path.strip_prefix(b"$")?
    };
    let mut needs_dot = rest.len() < path.len();
    let scratch = &mut Scratch::new();
    loop {
        let step;
        (step, rest) = match rest {
            [b'[', quote @ (b'"' | b'\''), inner @ ..] => {
                let is_plain = |it: &&u8| it.is_ascii() && **it != b'\\' && *it != quote;
                let (name, after) = inner.split_at(inner.iter().take_while(is_plain).count());
                (
                    PathStep::Name(Text::of(name, scratch)),
                    after.strip_prefix(&[*quote, b']'])?,
                )
            }
            [b'[', inner @ ..] => {
                let (digits, after) = inner.split_at(inner.iter().position(|it| *it == b']')?);
                (PathStep::Index(index(digits, value)?), &after[1..])
            }
            _ => {
                let start = rest.strip_prefix(b".").or((!needs_dot).then_some(rest))?;
                let len = start.iter().take_while(|it| is_name_byte(**it)).count();
                let (name, after) = (len > 0).then(|| start.split_at(len))?;
                (PathStep::Name(Text::of(name, scratch)), after)
            }
        };
        let (index, item) = value.follow(step)?;
        visit(item.step(index));
        if rest.is_empty() {
            return Some(item.value);
        }
        (value, needs_dot) = (item.value, true);
    }
}

#[inline]
fn index(digits: &[u8], array: Value<'_>) -> Option<usize> {
    match reprise_value::number::parse_i64(digits)? {
        index @ 0.. => usize::try_from(index).ok(),
        _ if array.kind() != Kind::Array => None,
        from_end => array.len().checked_add_signed(from_end.try_into().ok()?),
    }
}
