//! The steps of an undo that write only some [elements](crate::features::undo::state::elements) of a key.
//!
//! ```text
//! ELEMENTS type count (operation name expected text deadline) …
//!
//! SET      gives the element this text, and a field or member this deadline; 0 for none
//! DEL      removes the element
//! ADD      adds the text to the element, which must have this deadline
//! EXPIRE   makes the text the key's deadline
//! PERSIST  removes the key's deadline
//! ```
//!
//! `expected` is the digest of the element as the plan has seen it. An element that differs, or that was written since, is left
//! alone; but others' increments do not hinder an ADD. The step's own `expected` is `*` if the key must exist.

use alloc::vec::Vec;

use super::steps::{RestoreArguments, UNGUARDED, note_write, overflow};
use crate::data::error::{CommandError, Outcome};
use crate::executor::request;
use crate::executor::server_state::Server;
use crate::executor::table::Handler;
use crate::features::undo::state::elements::{Amount, Content, Place, Shape, at_path};
use crate::features::undo::state::{ElementSighting, Guards, Sighting};
use crate::store::EntryRef;
use crate::value::number::{ItoaBuffer, parse_i64};

/// The option ELEMENTS.
pub(super) struct Elements<'a> {
    shape: Shape,
    all: Vec<Element<'a>>,
}

struct Element<'a> {
    /// `None` for the key's deadline.
    place: Option<Place<'a>>,
    expected: u128,
    operation: Operation,
}

enum Operation {
    /// `None` removes the element.
    Put(Option<Content>),
    Add {
        amount: Amount,
        deadline_ms: u64,
    },
}

/// What is to be done with an element.
enum Verdict {
    Write(Option<Content>),
    Done,
    Changed,
}

impl<'a> Elements<'a> {
    /// From the words after ELEMENTS.
    pub(super) fn parse(words: &mut impl Iterator<Item = &'a [u8]>) -> Option<Elements<'a>> {
        let shape = Shape::named(words.next()?)?;
        let count = parse_i64(words.next()?).filter(|count| *count > 0)?;
        let all = (0..count).map(|_| Element::parse(shape, words));
        let all = all.collect::<Option<_>>()?;
        Some(Elements { shape, all })
    }

    /// Whether they need no memory.
    pub(super) fn only_remove(&self) -> bool {
        let removes = |it: &Element<'_>| matches!(it.operation, Operation::Put(None));
        self.all.iter().all(|it| it.place.is_none() || removes(it))
    }
}

impl<'a> Element<'a> {
    fn parse(shape: Shape, words: &mut impl Iterator<Item = &'a [u8]>) -> Option<Element<'a>> {
        let (operation, name, expected) = (words.next()?, words.next()?, words.next()?);
        let time = |word| Some(parse_i64(word).filter(|ms| (0..1 << 46).contains(ms))? as u64);
        let (text, deadline_ms) = (words.next()?, time(words.next()?)?);
        let place = || match shape {
            Shape::Document => Place::of_path(name).filter(|it| *it.name == *name),
            Shape::Text => name.is_empty().then(|| Place::plain(name)),
            _ => Some(Place::plain(name)),
        };
        let (place, operation) = match &operation.to_ascii_lowercase()[..] {
            _ if deadline_ms != 0 && !matches!(shape, Shape::Hash | Shape::Set) => return None,
            b"set" => {
                let text = text.into();
                (
                    Some(place()?),
                    Operation::Put(Some(Content { text, deadline_ms })),
                )
            }
            b"del" => (Some(place()?), Operation::Put(None)),
            b"add" => {
                let amount = Amount::parse(text)?;
                (
                    Some(place()?),
                    Operation::Add {
                        amount,
                        deadline_ms,
                    },
                )
            }
            b"expire" => (
                None,
                Operation::Put(Content::of_deadline(Some(
                    parse_i64(text)?.try_into().ok()?,
                ))),
            ),
            b"persist" => (None, Operation::Put(None)),
            _ => return None,
        };
        Some(Element {
            place,
            expected: u128::from_str_radix(str::from_utf8(expected).ok()?, 16).ok()?,
            operation,
        })
    }

    /// `is_watched`: the plan and its guard know of every write, so the element need not be as expected to be added to.
    fn judge(
        &self,
        entry: Option<EntryRef<'_>>,
        (sighting, is_watched): (ElementSighting, bool),
        now_ms: u64,
    ) -> Verdict {
        let found = entry.and_then(|entry| match &self.place {
            Some(place) => Content::of(entry.value(), &place.name),
            None => Content::of_deadline(entry.deadline()),
        });
        let found = found.filter(|it| it.is_live(now_ms));
        let is_expected = sighting == ElementSighting::NotWritten
            && Content::digest(found.as_ref()) == self.expected;
        let parent = self.place.as_ref().and_then(|it| it.parents().last());
        let has_parent = |path| entry.is_some_and(|it| at_path(it.value(), path).is_some());
        match self.operation {
            Operation::Put(ref wanted) => match wanted.clone().filter(|it| it.is_live(now_ms)) {
                wanted if wanted == found => Verdict::Done,
                wanted if is_expected && parent.is_none_or(has_parent) => Verdict::Write(wanted),
                _ => Verdict::Changed,
            },
            Operation::Add {
                amount,
                deadline_ms,
            } => {
                let may_add = is_expected || is_watched && sighting == ElementSighting::Added;
                let found = found.filter(|it| may_add && it.deadline_ms == deadline_ms);
                match found.and_then(|it| Amount::parse(&it.text)?.plus(amount)) {
                    Some(sum) => Verdict::Write(Some(Content {
                        text: sum.text().into(),
                        deadline_ms,
                    })),
                    None => Verdict::Changed,
                }
            }
        }
    }
}

/// Replies RESTORED, PARTLY if some elements are left alone, CHANGED if all are, or DONE.
pub(super) fn execute(
    s: &mut Server<'_>,
    step: &RestoreArguments<'_>,
    elements: &Elements<'_>,
) -> Outcome {
    let verdicts = judge_all(s, step, elements)?;
    let has_changed = verdicts.iter().any(|it| matches!(it, Verdict::Changed));
    let start = s.session.out.position();
    let hash = s.state.keyspace.store.hasher().hash(step.key);
    let mut outcome = Ok(());
    for (element, verdict) in elements.all.iter().zip(verdicts) {
        let (Verdict::Write(content), Ok(())) = (verdict, &outcome) else {
            continue;
        };
        let name = element.place.as_ref().map(|it| &it.name[..]);
        outcome = write(s, (elements.shape, step.key, name), content.as_ref());
        if let (Operation::Add { .. }, Some(name), Some(guards)) = (
            &element.operation,
            name,
            s.state.keyspace.reader_mut::<Guards>(),
        ) {
            guards.note_subtraction((s.session.db, hash), name);
        }
    }
    // (Also after an error: what was written before it stays, and is journalled.)
    let has_written = s.state.keyspace.effects.dirty > 0;
    if has_written {
        note_write(s, step, false);
    }
    outcome?;
    s.session.out.truncate(start);
    s.session.out.simple(match (has_written, has_changed) {
        (true, false) => "RESTORED",
        (true, true) => "PARTLY",
        (false, true) => "CHANGED",
        (false, false) => "DONE",
    });
    Ok(())
}

fn judge_all(
    s: &mut Server<'_>,
    step: &RestoreArguments<'_>,
    elements: &Elements<'_>,
) -> Result<Vec<Verdict>, CommandError> {
    let (asker, now) = ((step.plan, s.session.id), s.now);
    let d = &mut s.state.data(s.session, now, None);
    let place = d.lookup_no_stats(d.key(step.key));
    let key = (d.db, d.keyspace.store.hasher().hash(step.key));
    let guards = d.keyspace.reader_mut::<Guards>();
    let adds = (elements.all.iter()).any(|it| matches!(it.operation, Operation::Add { .. }));
    match guards.map_or(Sighting::Unguarded, |it| it.sighting(asker, key, now)) {
        Sighting::Overflow => return Err(overflow(d)),
        // The value cannot tell whether this step has been here before.
        Sighting::Unguarded if adds => return Err(UNGUARDED),
        _ => {}
    }
    let entry = place.map(|place| d.keyspace.store.entry(d.db, place));
    let is_same_key = match entry {
        Some(entry) => entry.type_name() == elements.shape.type_name(),
        None => step.expected.is_some(),
    };
    let guards = d.keyspace.reader::<Guards>();
    let is_watched = step.is_exact && guards.is_some_and(|it| it.has_seen_all_since(step.plan));
    let judge = |element: &Element<'_>| {
        let sighting = guards.map_or(ElementSighting::NotWritten, |guards| {
            guards.element_sighting(asker, key, element.place.as_ref())
        });
        match is_same_key {
            true => element.judge(entry, (sighting, is_watched), now.unix_ms()),
            false => Verdict::Changed,
        }
    };
    Ok(elements.all.iter().map(judge).collect())
}

/// Gives an element a content, or removes it, by commands that Redis knows.
fn write(
    s: &mut Server<'_>,
    (shape, key, name): (Shape, &[u8], Option<&[u8]>),
    content: Option<&Content>,
) -> Outcome {
    let words: &[&[u8]] = match (shape, name, content.map(|it| &it.text[..])) {
        (_, None, Some(time)) => &[b"PEXPIREAT", key, time],
        (_, None, None) => &[b"PERSIST", key],
        (Shape::Text, _, Some(text)) => &[b"SET", key, text, b"KEEPTTL"],
        (Shape::Text, _, None) => &[b"DEL", key],
        (Shape::Hash, Some(field), Some(text)) => &[b"HSET", key, field, text],
        (Shape::Hash, Some(field), None) => &[b"HDEL", key, field],
        (Shape::Set, Some(member), Some(_)) => &[b"SADD", key, member],
        (Shape::Set, Some(member), None) => &[b"SREM", key, member],
        (Shape::SortedSet, Some(member), Some(score)) => &[b"ZADD", key, score, member],
        (Shape::SortedSet, Some(member), None) => &[b"ZREM", key, member],
        (Shape::Document, Some(path), Some(text)) => &[b"JSON.SET", key, path, text],
        (Shape::Document, Some(path), None) => &[b"JSON.DEL", key, path],
    };
    call(s, words)?;
    let (Some(name), Some(&Content { deadline_ms, .. })) = (name, content) else {
        return Ok(());
    };
    let time = ItoaBuffer::new(deadline_ms as i64);
    match (shape, deadline_ms) {
        (Shape::Hash, 1..) => call(s, &[b"HPEXPIREAT", key, &time, b"FIELDS", b"1", name]),
        (Shape::Set, 1..) => call(s, &[b"SPEXPIREAT", key, &time, b"MEMBERS", b"1", name]),
        // (Unlike HSET, SADD leaves an expiry alone.)
        (Shape::Set, 0) => call(s, &[b"SPERSIST", key, b"MEMBERS", b"1", name]),
        _ => Ok(()),
    }
}

/// Executes a command on data at once, as a part of the running one.
fn call(s: &mut Server<'_>, words: &[&[u8]]) -> Outcome {
    let (_, command) = request::resolve(words, s.state.index.find_original(words[0]))?;
    let Handler::Data(handler) = command.handler else {
        unreachable!("steps write only data");
    };
    let d = &mut s.state.data(s.session, s.now, None);
    d.may_step = false;
    let allowed = core::mem::take(&mut d.keyspace.long.allowed);
    let dirty = d.keyspace.effects.begin_part();
    let outcome = handler(d, words);
    d.keyspace.effects.end_part(dirty, d.db, words);
    d.keyspace.long.allowed = allowed;
    outcome
}
