//! The items of a plan, in files that have no name and so go with it.
//!
//! ```text
//! item    := kind db name type action note undone kept count element* is-exact count (count word*)*
//! element := five texts, each after a 1, or a 0 for nil                      numbers and bytes as in the change log
//! ```

use crate::describe::Map;
use crate::failure::Result;
use crate::request::Request;
use reprise_engine::changes::wire::{Malformed, Reader, put_bytes};
use reprise_engine::resp::Output;
use reprise_engine::value::varint;
use reprise_record::{Directory, past};
use std::fs::File;
use std::io::{self, BufWriter, Write};
use std::os::unix::fs::FileExt;
use std::sync::atomic::{AtomicBool, Ordering};

/// A reply gets no further item once it has this many bytes.
const PAGE_BYTES: u64 = 1 << 20;

/// A reply is in memory this many times on its way to the engine.
const PAGE_COPIES: u64 = 3;

/// The disk's free space is looked at once for this many bytes.
const GRANT_BYTES: u64 = 64 << 10;

/// The most elements that an item shows.
pub(crate) const ELEMENTS_SHOWN: usize = 20;

pub(crate) type Words = Vec<Vec<u8>>;

#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Action {
    Restore,
    Delete,
    Keep,
}

impl Action {
    fn name(self) -> &'static str {
        match self {
            Action::Restore => "restore",
            Action::Delete => "delete",
            Action::Keep => "keep",
        }
    }
}

/// What is done with the elements of a key. Nothing, if it is undone as a whole.
#[derive(Default)]
pub(crate) struct Elements {
    pub shown: Vec<ShownElement>,
    pub undone: u64,
    pub kept: u64,
}

pub(crate) struct ShownElement {
    /// `None` for the key's deadline.
    pub name: Option<Vec<u8>>,
    pub action: Action,
    /// As it is, and as it will be.
    pub value: Option<Vec<u8>>,
    pub wanted: Option<Vec<u8>>,
    pub note: Option<String>,
}

/// What is done with one key or definition.
pub(crate) struct Item<'a> {
    pub kind: &'static str,
    pub db: usize,
    pub name: &'a [u8],
    /// What TYPE replies for a key.
    pub value_type: &'static str,
    pub action: Action,
    pub note: Option<String>,
    pub steps: Vec<Words>,
    /// The item's step may have EXACT.
    pub is_exact: bool,
    pub elements: Elements,
}

#[derive(Clone, Copy, Default)]
pub(crate) struct Counts {
    pub restore: u64,
    pub delete: u64,
    pub keep: u64,
    pub expired: u64,
    pub unchanged: u64,
    /// Of the keys that are restored or deleted: how many only as far as another client's write, and how many over one.
    pub partial: u64,
    pub overwritten: u64,
}

/// A file, and where each item in it ends.
struct List<F> {
    file: F,
    ends: Vec<u64>,
}

/// A plan that is being made.
pub(crate) struct Draft<'a> {
    pub label: &'a [u8],
    pub counts: Counts,
    /// The recording has all writes up to the beginning of the plan.
    pub is_exact: bool,
    /// Definitions and deletions, which may make room; keys that are restored; and the items that are kept.
    lists: [List<BufWriter<File>>; 3],
    bytes: Vec<u8>,
    dir: &'a Directory,
    /// What may be written before the disk's free space is looked at again.
    granted_bytes: u64,
}

impl<'a> Draft<'a> {
    pub(crate) fn new(label: &'a [u8], dir: &'a Directory) -> Result<Draft<'a>> {
        let list = || {
            let file = BufWriter::new(tempfile::tempfile_in(&dir.path)?);
            io::Result::Ok(List {
                file,
                ends: Vec::new(),
            })
        };
        Ok(Draft {
            label,
            counts: Counts::default(),
            is_exact: false,
            lists: [list()?, list()?, list()?],
            bytes: Vec::new(),
            dir,
            granted_bytes: 0,
        })
    }

    /// The first words of a step, up to its label.
    pub(crate) fn step(&self, subcommand: &str, name: Option<&[u8]>) -> Words {
        let words = [
            Some(&b"UNDO"[..]),
            Some(subcommand.as_bytes()),
            name,
            Some(self.label),
        ];
        words.into_iter().flatten().map(Vec::from).collect()
    }

    pub(crate) fn add(&mut self, item: Item<'_>) -> Result {
        *match item.action {
            Action::Restore => &mut self.counts.restore,
            Action::Delete => &mut self.counts.delete,
            Action::Keep => &mut self.counts.keep,
        } += 1;
        let bytes = &mut self.bytes;
        bytes.clear();
        put_bytes(bytes, item.kind.as_bytes());
        varint::push(bytes, item.db as u64);
        put_bytes(bytes, item.name);
        for text in [
            item.value_type,
            item.action.name(),
            item.note.as_deref().unwrap_or_default(),
        ] {
            put_bytes(bytes, text.as_bytes());
        }
        let Elements {
            shown,
            undone,
            kept,
        } = &item.elements;
        [*undone, *kept, shown.len() as u64]
            .into_iter()
            .for_each(|it| varint::push(bytes, it));
        for it in shown {
            let (action, note) = (
                it.action.name().as_bytes(),
                it.note.as_ref().map(String::as_bytes),
            );
            for text in [
                it.name.as_deref(),
                Some(action),
                it.value.as_deref(),
                it.wanted.as_deref(),
                note,
            ] {
                varint::push(bytes, text.is_some().into());
                text.inspect(|text| put_bytes(bytes, text));
            }
        }
        varint::push(bytes, item.is_exact.into());
        varint::push(bytes, item.steps.len() as u64);
        for step in &item.steps {
            varint::push(bytes, step.len() as u64);
            step.iter().for_each(|word| put_bytes(bytes, word));
        }
        let len = bytes.len() as u64;
        if len > self.granted_bytes {
            self.granted_bytes = len + GRANT_BYTES;
            self.dir.check_room(self.granted_bytes)?;
        }
        self.granted_bytes -= len;
        let list = &mut self.lists[match (item.action, item.kind) {
            (Action::Keep, _) => 2,
            (Action::Restore, "key") if item.steps[0][1] != b"DELETE" => 1,
            // (It has to come after the step of its source.)
            (Action::Delete, "key") if item.steps[0].iter().skip(6).any(|it| it == b"SOURCE") => 1,
            _ => 0,
        }];
        list.ends.push(list.ends.last().unwrap_or(&0) + len);
        Ok(list.file.write_all(bytes)?)
    }

    pub(crate) fn finish(self) -> Result<Plan> {
        let [first, restored, kept] = self.lists.map(|List { file, ends }| {
            let file = file.into_inner().map_err(io::IntoInnerError::into_error)?;
            io::Result::Ok(List { file, ends })
        });
        Ok(Plan {
            lists: [first?, restored?, kept?],
            is_exact: self.is_exact.into(),
        })
    }
}

pub(crate) struct Plan {
    lists: [List<File>; 3],
    is_exact: AtomicBool,
}

impl Plan {
    /// `UNDO NEXT`.
    pub(crate) fn next(
        &self,
        request: &Request<'_>,
        meter: &dyn Fn(u64) -> u64,
        out: &mut Output,
    ) -> Result {
        // (The server hears a moment later that the disk has not taken what the plan relies on.)
        let is_recorded = request.question.is_recorded;
        let is_exact = self.is_exact.fetch_and(is_recorded, Ordering::Relaxed) && is_recorded;
        let [first, restored, kept] = &self.lists;
        let steps = first.ends.len() + restored.ends.len();
        let (list, at, len) = match request.cursor.checked_sub(first.ends.len()) {
            _ if request.wants_kept => (kept, request.cursor, kept.ends.len()),
            None => (first, request.cursor, steps),
            Some(at) => (restored, at, steps),
        };
        let (before, rest) = list.ends.split_at_checked(at).ok_or("ERR Invalid CURSOR")?;
        let start = before.last().copied().unwrap_or(0);
        let fitting = rest.partition_point(|end| end - start < PAGE_BYTES) + 1;
        let ends = &rest[..fitting.min(request.count.unwrap_or(100)).min(rest.len())];
        let page_bytes = ends.last().map_or(0, |end| end - start);
        if meter(PAGE_COPIES * page_bytes) <= PAGE_COPIES * page_bytes {
            return Err(past::Error::OutOfMemory.into());
        }
        let mut bytes = vec![0; page_bytes as usize];
        list.file.read_exact_at(&mut bytes, start)?;

        let (next, mut map) = (request.cursor + ends.len(), Map::new(out, 2));
        map.number("next", (next < len).then_some(next as u64));
        map.field("items").array(ends.len());
        let mut reader = Reader(&bytes);
        for _ in ends {
            let written = write_item(&mut reader, request.is_brief, is_exact, out);
            written.map_err(io::Error::other)?;
        }
        Ok(())
    }
}

fn write_item(
    item: &mut Reader<'_>,
    is_brief: bool,
    is_exact: bool,
    out: &mut Output,
) -> std::result::Result<(), Malformed> {
    let mut map = Map::new(out, 10 - usize::from(is_brief));
    map.text("kind", Some(item.bytes()?));
    map.number("db", Some(item.number()?));
    map.text("name", Some(item.bytes()?));
    for name in ["type", "action", "note"] {
        map.text(name, Some(item.bytes()?).filter(|it| !it.is_empty()));
    }
    map.number("undone-elements", Some(item.number()?));
    map.number("kept-elements", Some(item.number()?));
    let shown = item.number()?;
    map.field("elements").array(shown);
    for _ in 0..shown {
        let mut element = Map::new(map.0, 5);
        for name in ["name", "action", "value", "wanted", "note"] {
            let is_there = item.number::<u8>()? == 1;
            element.text(name, is_there.then(|| item.bytes()).transpose()?);
        }
    }
    let is_exact = item.number::<u8>()? == 1 && is_exact;
    let mut steps = Vec::new();
    for _ in 0..item.number::<usize>()? {
        let words = (0..item.number::<usize>()?).map(|_| item.bytes());
        let mut words = words.collect::<std::result::Result<Vec<_>, _>>()?;
        words.extend(is_exact.then_some(&b"EXACT"[..]));
        steps.push(words);
    }
    if !is_brief {
        map.field("steps").array(steps.len());
        for words in steps {
            out.array(words.len());
            words.iter().for_each(|word| out.bulk(word));
        }
    }
    Ok(())
}
