//! The elements of one key that chosen changes have written, followed through all later writes.

use super::element::{Element, Write, Writer};
use super::held::{Held, Name, add_differences};
use crate::failure::Result;
use reprise_engine::undo::elements::{Content, Extent, Place, Reach, Shape, Value, View};
use std::collections::{BTreeMap, HashSet};

/// About what an element takes, besides its name and its content.
const ELEMENT_BYTES: usize = 200;

/// One command's effect on a key.
pub(crate) struct Command<'a> {
    pub before: &'a Held,
    pub after: &'a Held,
    pub reach: Reach<'a>,
    pub writer: Writer,
}

/// Is told of memory that has been taken, and fails if that is too much.
pub(crate) type Meter<'a> = &'a mut dyn FnMut(usize) -> Result;

#[derive(Default)]
pub(crate) struct Story {
    /// The key's type, once it was seen.
    pub shape: Option<Shape>,
    /// The key cannot be undone by element: it has had two types or one without a shape, or it was evicted.
    pub is_unfit: bool,
    /// No path among them is within another.
    pub elements: BTreeMap<Name, Element>,
    /// A chosen change has created the key; or removed it.
    pub was_created: bool,
    pub was_removed: bool,
}

impl Story {
    /// Takes note of the key's type. False if the story is unfit.
    pub(crate) fn admits(&mut self, held: &Held) -> bool {
        if let Some(kind) = held.kind() {
            let shape = Shape::named(kind.as_bytes());
            self.is_unfit |= shape.is_none() || self.shape.is_some_and(|it| Some(it) != shape);
            self.shape = shape;
        }
        !self.is_unfit
    }

    /// The key has expired. If its deadline was a chosen change's, that has removed it; else it is gone in any case.
    pub(crate) fn expire(&mut self, before: &Held, meter: Meter<'_>) -> Result {
        let deadline = self.elements.get(&None).filter(|it| it.obstacle.is_none());
        let now = before.get(&None);
        if deadline.is_none_or(|it| it.wanted(now.as_ref()) == now) {
            *self = Story::default();
            return Ok(());
        }
        let command = Command {
            before,
            after: &Held::default(),
            reach: Reach::of(&[], &[]),
            writer: Writer::Chosen {
                covered_by: Vec::new(),
            },
        };
        self.apply(&command, meter)
    }

    pub(crate) fn apply(&mut self, command: &Command<'_>, meter: Meter<'_>) -> Result {
        let (before, after) = (command.before, command.after);
        if !self.admits(before) || !self.admits(after) {
            return Ok(());
        }
        let is_chosen = matches!(command.writer, Writer::Chosen { .. });
        self.was_created |= is_chosen && before.kind().is_none() && after.kind().is_some();
        self.was_removed |= is_chosen && before.kind().is_some() && after.kind().is_none();
        match (&command.reach.extent, self.shape == Some(Shape::Document)) {
            (Extent::Deadline, _) => {}
            (Extent::Places(places), true) => {
                (places.iter()).try_for_each(|it| self.write_path(command, it, meter))?;
            }
            (_, true) => {
                let root = Place::of_path(b"$").expect("that is a path");
                self.write_path(command, &root, meter)?;
            }
            (Extent::Places(places), false) => {
                let names = places.iter().map(|it| it.name.to_vec());
                self.write_all(command, names, true, meter)?;
            }
            (Extent::Range, false) => {
                self.write_all(command, before.removed_range(after), false, meter)?;
            }
            (Extent::Whole, false) if is_chosen => {
                let added = after
                    .names()
                    .filter(|it| before.get(&Some(it.clone())).is_none());
                self.write_all(command, before.names().chain(added), true, meter)?;
            }
            (Extent::Whole, false) => {
                let names = Vec::from_iter(self.elements.keys().flatten().cloned());
                self.write_all(command, names, true, meter)?;
            }
        }
        self.write_deadline(command);
        Ok(())
    }

    /// A name may come twice, and is written once.
    fn write_all(
        &mut self,
        command: &Command<'_>,
        names: impl IntoIterator<Item = Vec<u8>>,
        is_certain: bool,
        meter: Meter<'_>,
    ) -> Result {
        let may_repeat = matches!(command.reach.extent, Extent::Places(_));
        let mut done = HashSet::new();
        for name in names {
            if !may_repeat || done.insert(name.clone()) {
                meter(self.write(command, &command.writer, Some(name), is_certain))?;
            }
        }
        Ok(())
    }

    /// Returns the memory that it has taken.
    fn write(
        &mut self,
        command: &Command<'_>,
        writer: &Writer,
        name: Name,
        is_certain: bool,
    ) -> usize {
        let known = self.elements.get_mut(&name);
        if known.is_none() && !matches!(writer, Writer::Chosen { .. }) {
            return 0;
        }
        let write = Write {
            before: command.before.get(&name),
            after: command.after.get(&name),
            writer,
            adds: command.reach.adds && name.is_some(),
            is_certain,
        };
        if let Some(element) = known {
            element.apply(&write);
            return 0;
        }
        if write.before == write.after {
            return 0;
        }
        let mut element = Element::new(write.before.as_ref());
        element.apply(&write);
        let bytes = name.as_ref().map_or(0, Vec::len) + write.before.map_or(0, |it| it.text.len());
        self.elements.insert(name, element);
        ELEMENT_BYTES + bytes
    }

    fn write_deadline(&mut self, command: &Command<'_>) {
        let is_certain = matches!(command.reach.extent, Extent::Whole | Extent::Deadline);
        // The deadline goes with the last element. But without the chosen changes, that may not have been the last.
        let is_emptied = !is_certain && command.after.kind().is_none();
        if is_emptied && self.elements.values().any(Element::is_to_be_written) {
            let covered_by = Vec::new();
            self.write(command, &Writer::Chosen { covered_by }, None, false);
        } else {
            // (An increment of a float is journalled as a SET that keeps the deadline.)
            self.write(
                command,
                &command.writer,
                None,
                is_certain && !command.reach.adds,
            );
        }
    }

    /// The paths that are this one, or within it.
    fn paths_within<'a>(&'a self, path: &'a [u8]) -> impl Iterator<Item = &'a Vec<u8>> {
        let later = self.elements.range(Some(path.to_vec())..);
        later.map_while(move |(name, _)| name.as_ref().filter(|it| it.starts_with(path)))
    }

    fn write_path(&mut self, command: &Command<'_>, place: &Place<'_>, meter: Meter<'_>) -> Result {
        let writer = &command.writer;
        let mut outer = place
            .parents()
            .chain([&place.name[..]])
            .map(|it| Some(it.to_vec()));
        if let Some(name) = outer.find(|it| self.elements.contains_key(it)) {
            return meter(self.write(command, writer, name, place.is_certain));
        }
        if !matches!(writer, Writer::Chosen { .. }) {
            for path in Vec::from_iter(self.paths_within(&place.name).cloned()) {
                let inner = &path[place.name.len()..];
                let has_index =
                    (inner.windows(2)).any(|it| it[0] == b'[' && it[1].is_ascii_digit());
                let is_certain = place.is_certain || command.reach.shifts && has_index;
                self.write(command, writer, Some(path), is_certain);
            }
            return Ok(());
        }
        let (values, mut paths) = (
            [command.before, command.after].map(|it| it.at(&place.name)),
            Vec::new(),
        );
        add_differences(&place.name, values, &mut paths);
        // An object that is followed as a whole stays so, and is written once.
        for path in &mut paths {
            let place = Place::of_path(path);
            let mut outer = place.iter().flat_map(Place::parents);
            if let Some(it) = outer.find(|it| self.elements.contains_key(&Some(it.to_vec()))) {
                path.truncate(it.len());
            }
        }
        paths.dedup();
        for path in paths {
            self.merge_inner_paths(&path, command.before);
            meter(self.write(command, writer, Some(path), true))?;
        }
        Ok(())
    }

    /// A chosen change is about to replace the value at a path. The elements within it become one.
    fn merge_inner_paths(&mut self, path: &[u8], before: &Held) {
        let inner = Vec::from_iter(self.paths_within(path).filter(|it| *it != path).cloned());
        if inner.is_empty() {
            return;
        }
        let (mut wanted, mut is_partial) = (BTreeMap::new(), false);
        for name in inner.into_iter().map(Some) {
            let (mut element, now) = (
                self.elements.remove(&name).expect("it is there"),
                before.get(&name),
            );
            element.look(now.as_ref());
            is_partial |= element.is_partial || element.obstacle.is_some();
            if element.obstacle.is_none() {
                wanted.extend(name.map(|name| (name, element.wanted(now.as_ref()))));
            }
        }
        let name = Some(path.to_vec());
        let mut element = Element::new(before.get(&name).as_ref());
        let text = before.at(path).map(|value| text_with(path, value, &wanted));
        element.set_wanted(text.map(|text| Content::lasting(&text)));
        element.is_partial = is_partial;
        self.elements.insert(name, element);
    }
}

/// The JSON text of the value at a path, with other contents at some paths within it.
fn text_with(
    path: &[u8],
    value: Value<'_>,
    others: &BTreeMap<Vec<u8>, Option<Content>>,
) -> Vec<u8> {
    let within = (others.range(path.to_vec()..)).take_while(|(it, _)| it.starts_with(path));
    let brackets = match value.view() {
        View::Object if within.clone().next().is_some() => b"{}",
        View::Array if within.clone().next().is_some() => b"[]",
        _ => return value.json(),
    };
    let (mut items, mut steps) = (Vec::new(), HashSet::new());
    for (index, item) in value.items().enumerate() {
        let step = (item.name).map_or_else(|| format!("[{index}]").into(), |name| name.as_step());
        let inner = [path, &step].concat();
        let text = match others.get(&inner) {
            Some(other) => other.as_ref().map(|it| it.text.clone()),
            None => Some(text_with(&inner, item.value, others)),
        };
        items.extend(text.map(|text| item_text(&step, &text)));
        steps.insert(step);
    }
    for (inner, content) in within {
        let is_member = Place::of_path(inner).is_some_and(|it| it.parents().last() == Some(path));
        let step = &inner[path.len()..];
        let missing = content
            .as_ref()
            .filter(|_| is_member && !steps.contains(step));
        items.extend(missing.map(|it| item_text(step, &it.text)));
    }
    [&brackets[..1], &items.join(&b','), &brackets[1..]].concat()
}

/// An element of an array, or a member with its name. A step quotes the name as JSON does, except for control characters.
fn item_text(step: &[u8], value: &[u8]) -> Vec<u8> {
    let mut text = Vec::new();
    if let [b'[', name @ .., b']'] = step
        && name.starts_with(b"\"")
    {
        for &byte in name {
            match byte {
                ..b' ' => text.extend(format!("\\u{byte:04x}").bytes()),
                _ => text.push(byte),
            }
        }
        text.push(b':');
    }
    [&text, value].concat()
}
