//! The subcommands of HISTORY.

use crate::describe::{self, Map};
use crate::failure::Result;
use crate::request::Request;
use crate::select::Selector;
use crate::value::Value;
use crate::visible::VisibleEffect;
use reprise_engine::resp::Output;
use reprise_record::past::{self, EventId, Key, Past, Point, RecordedChange, State, Target};
use std::collections::HashSet;

/// The most elements that the values before the changes of one reply have together, and so those after them.
const ELEMENTS_MAX: usize = 20_000;

/// A longer word is not looked up as an element.
const NAME_BYTES: usize = 1 << 10;

/// `HISTORY INFO`.
pub(crate) fn info(past: &Past, request: &Request<'_>, out: &mut Output) {
    let (gaps, mut map) = (past.gaps(), Map::new(out, 3));
    map.number("since", past.since_us());
    map.number("now", Some(request.question.now.unix_us));
    map.field("gaps").array(gaps.len());
    for gap in gaps {
        out.array(2);
        out.int(gap.from_us as i64);
        out.int(gap.until_us as i64);
    }
}

/// `HISTORY CHANGES`.
pub(crate) fn changes(past: &Past, request: &Request<'_>, out: &mut Output) -> Result {
    if request.elements.is_some() {
        return key(past, request, out);
    }
    let (selector, question) = (Selector::new(request), request.question);
    let only = request.change.map(|id| past.resolve(id));
    let (before, count) = match (only, request.before) {
        (Some(id), _) => (Point::After(id), 1),
        (None, Some(id)) => (Point::Before(id), request.count.unwrap_or(50)),
        (None, None) => (
            request.until_us.map_or(Point::End, Point::Time),
            request.count.unwrap_or(50),
        ),
    };
    let mut all = selector.newest(past, (before, count), &mut |found| {
        (selector.lists(found)).then(|| describe::change(found, &question.rights, question.resp3))
    })?;
    all.retain(|(id, _)| only.is_none_or(|only| only == *id));
    begin_page(out, next(&all, count).filter(|_| only.is_none()), all.len());
    for (_, fields) in &all {
        out.map(describe::FIELDS);
        out.raw(fields);
    }
    Ok(())
}

/// A change that may have changed a key.
struct Entry {
    fields: Vec<u8>,
    /// The change names the key, and does not only concern its database.
    is_named: bool,
    /// The words of its effects on the key, some of which may name elements.
    words: Vec<Vec<u8>>,
}

/// `HISTORY KEY`; and `HISTORY CHANGES` with ELEMENTS, which any node of a cluster answers, also after the key's slot has moved.
pub(crate) fn key(past: &Past, request: &Request<'_>, out: &mut Output) -> Result {
    let (selector, question) = (Selector::new(request), request.question);
    let key = request.only_key().expect("the request was checked");
    let (count, elements) = (request.count.unwrap_or(20), request.elements.unwrap_or(100));
    let elements = elements.min(ELEMENTS_MAX / count);
    let mut take = |found: &RecordedChange<'_>| {
        let effects = found.change.effects.iter();
        let own =
            Vec::from_iter(effects.filter(|it| found.targets_of(it).contains(&Target::Key(key))));
        let words = own.iter().flat_map(|it| {
            VisibleEffect::of(&question.rights, found, it)
                .words
                .into_iter()
                .skip(2)
        });
        selector.lists(found).then(|| Entry {
            fields: describe::change(found, &question.rights, question.resp3),
            is_named: !own.is_empty(),
            words: words
                .filter(|it| it.len() <= NAME_BYTES)
                .take(2 * elements)
                .map(Vec::from)
                .collect(),
        })
    };
    let before = request.before.map_or(Point::End, Point::Before);
    let all = selector.newest(past, (before, count), &mut take)?;
    let values = values(past, key, &all, elements)?;
    let entries = all.iter().map(|it| &it.1).zip(values.chunks(2));
    // A flush or a restart is left out if it has not changed the key.
    let shown =
        Vec::from_iter(entries.filter(|(entry, it)| entry.is_named || it[0].differs_from(&it[1])));
    begin_page(out, next(&all, count), shown.len());
    for (entry, values) in shown {
        let mut map = Map::new(out, describe::FIELDS + 2);
        map.0.raw(&entry.fields);
        values[0].write(map.field("before"));
        values[1].write(map.field("after"));
    }
    Ok(())
}

/// The key before and after each change.
fn values(
    past: &Past,
    key: Key<'_>,
    all: &[(EventId, Entry)],
    elements: usize,
) -> Result<Vec<Value>> {
    let points = all
        .iter()
        .flat_map(|(id, _)| [Point::Before(*id), Point::After(*id)]);
    let wanted = Vec::from_iter(points.map(|point| (key, point)));
    let mut values = vec![Value::Unknown; wanted.len()];
    // Where the recording lacks a value, the others are found by halving.
    let mut ranges = Vec::from_iter(std::iter::once(0..wanted.len()));
    // Once the whole value has not fitted: the words that may name fields of a hash.
    let mut fields: Option<HashSet<&[u8]>> = None;
    while let Some(range) = ranges.pop() {
        let mut visit = |at: usize, mut state: State<'_>| {
            let at = range.start + at;
            if values[at] == Value::Unknown {
                values[at] =
                    Value::of(&mut state, &all[at / 2].1.words, elements, fields.is_some());
            }
            true
        };
        let read = match &fields {
            None => past.states(&wanted[range.clone()], &mut visit),
            Some(fields) => past.states_of_fields(&wanted[range.clone()], fields, &mut visit),
        };
        match read {
            Err(past::Error::Cancelled) => read?,
            Err(past::Error::OutOfMemory) if fields.is_none() => {
                fields = Some(
                    all.iter()
                        .flat_map(|it| &it.1.words)
                        .map(Vec::as_slice)
                        .collect(),
                );
                ranges.push(range);
            }
            Err(past::Error::OutOfMemory) => {
                let missing = values[range].iter_mut().filter(|it| **it == Value::Unknown);
                missing.for_each(|it| *it = Value::TooLarge);
            }
            Err(_) if range.len() > 1 => {
                let middle = range.start + range.len() / 2;
                ranges.extend([range.start..middle, middle..range.end]);
            }
            _ => {}
        }
    }
    Ok(values)
}

/// Where the next page begins, if this one is full.
fn next<T>(all: &[(EventId, T)], count: usize) -> Option<EventId> {
    all.get(count - 1).map(|it| it.0)
}

fn begin_page(out: &mut Output, next: Option<EventId>, changes: usize) {
    let mut map = Map::new(out, 2);
    map.text("next", next.map(|id| id.to_string()));
    map.field("changes").array(changes);
}
