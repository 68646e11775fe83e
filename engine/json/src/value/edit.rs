//! The ways in which a value changes. Each takes a time that does not depend on the size of the document.

use alloc::vec::Vec;
use core::ops::Range;
use core::{mem, slice};

use reprise_keyspace::data::pace::{BYTES_PER_UNIT, LOOKUP};
use reprise_value::copy_on_write::make_mut;
use smallvec::SmallVec;

use super::container::Container;
use super::node::{Content, Node, Trash};
use super::number::{Number, Precision};
use super::packed::{self, HEADER, PACKED_MAX, PackedNumber, Run};
use super::size::fit;
use super::text::{Scratch, TextBuf};
use super::{Form, Value};

/// Where a value is: the index of an item for each level.
pub(crate) type Position = SmallVec<usize, 8>;

/// A change of one value, whose kind and indexes the caller has checked.
#[derive(Debug)]
pub(crate) enum Edit {
    Replace(Node),
    /// Appends a string to a string.
    Append(Node),
    /// Inserts elements into an array, before this index.
    Insert(usize, Vec<Node>),
    /// Removes an element of an array.
    RemoveElement(usize),
    /// Removes all elements of an array but these.
    Keep(Range<usize>),
    /// Gives an object a member that it does not have.
    AddMember(TextBuf, Node),
    /// Removes a member of an object. As in Redis, the last one takes its place.
    RemoveMember(usize),
    /// Gives an array another precision.
    Widen(Precision),
}

impl Node {
    pub(crate) fn edit(&mut self, position: &[usize], edit: &Edit, trash: &mut Trash) {
        let new_elements = match (edit, position) {
            (Edit::Insert(_, nodes), array) => Some((array, &nodes[..])),
            (Edit::Replace(node), [array @ .., _]) => Some((array, slice::from_ref(node))),
            _ => None,
        };
        if let Some((array, nodes)) = new_elements {
            let below = |value, &index| Value::item(value, index).expect("it was found").value;
            let old = array.iter().fold(self.value(), below).precision();
            let new = (nodes.iter()).fold(old, |new, node| new.widened(node.value().number()));
            if new != old {
                self.edit_below(array, &Edit::Widen(new), trash);
            }
        }
        self.edit_below(position, edit, trash);
    }

    /// Where `value`, which is in this node, could be overwritten by `new` as it lies.
    #[inline]
    pub(crate) fn overwriting(&self, value: Value<'_>, new: Number) -> Option<Overwrite> {
        let (Node::Packed(all), Form::Packed(old)) = (self, value.0) else {
            return None;
        };
        let (offset, new) = (
            old.as_ptr().addr() - all.as_ptr().addr(),
            PackedNumber::new(new),
        );
        (new.len() == old.len()).then_some(Overwrite { offset, new })
    }

    /// The short way of [`Edit::Replace`]. The number must not be in an array with a [`Precision`] that it lacks.
    #[inline]
    pub(crate) fn overwrite(&mut self, Overwrite { offset, new }: &Overwrite) {
        let Node::Packed(all) = self else {
            unreachable!("it is for this node");
        };
        all[*offset..][..new.len()].copy_from_slice(new);
    }

    fn edit_below(&mut self, position: &[usize], edit: &Edit, trash: &mut Trash) {
        match (position, edit, &*self) {
            ([], Edit::Replace(new), _) => return trash.add(mem::replace(self, new.clone())),
            ([], Edit::Append(end), Node::Packed(_)) => {
                *self = Node::string(joined(self.value(), end.value()));
                return;
            }
            (_, _, Node::Packed(bytes)) => match edit_packed(bytes, position, edit) {
                Some(edited) => return *self = Node::Packed(edited.into()),
                None => *self = Node::large(unpacked(bytes)),
            },
            (_, _, Node::Large(_)) => {}
        }
        if let Node::Large(large) = self {
            match (&mut make_mut(large).0, position) {
                (Content::Text(text), _) => append(text, edit),
                (Content::Container(container), []) => edit_container(container, edit, trash),
                (Content::Container(container), [index, rest @ ..]) => {
                    (container.items).edit(*index, &mut |item| item.edit_below(rest, edit, trash));
                }
            }
        }
        self.shrink();
    }
}

/// A number, and its place in a packed document.
pub(crate) struct Overwrite {
    offset: usize,
    new: PackedNumber,
}

/// The UTF-8 bytes of two strings.
fn joined(start: Value<'_>, end: Value<'_>) -> Vec<u8> {
    let (start, end) = start.text().zip(end.text()).expect("they are strings");
    [
        start.bytes(&mut Scratch::new()),
        end.bytes(&mut Scratch::new()),
    ]
    .concat()
}

fn append(text: &mut Vec<u8>, edit: &Edit) {
    let Edit::Append(end) = edit else {
        unreachable!("no other edit changes a string");
    };
    let scratch = &mut Scratch::new();
    let end = end.value().text().expect("it is a string").bytes(scratch);
    fit(text, text.len() + end.len());
    text.extend_from_slice(end);
}

fn unpacked(value: &[u8]) -> Container {
    let mut container = Container::new(packed::kind(value));
    container.precision = packed::precision(value);
    container.extend(Run::of(value).bytes, &mut Trash::default());
    container
}

fn edit_container(container: &mut Container, edit: &Edit, trash: &mut Trash) {
    let items = &mut container.items;
    match edit {
        Edit::Insert(first, nodes) => {
            (nodes.iter().zip(*first..))
                .for_each(|(node, at)| items.insert(at, None, node.clone()));
        }
        Edit::RemoveElement(at) => items.remove(*at..at + 1, trash),
        Edit::Keep(kept) => {
            items.remove(kept.end..items.len(), trash);
            items.remove(0..kept.start, trash);
        }
        Edit::AddMember(name, node) => container.put(Some(name.text()), node.clone(), trash),
        Edit::RemoveMember(at) => container.remove_member(*at, trash),
        Edit::Widen(precision) => container.precision = *precision,
        Edit::Replace(_) | Edit::Append(_) => unreachable!("they change no container"),
    }
}

/// A packed value after an edit; `None` if it cannot stay packed.
fn edit_packed(all: &[u8], position: &[usize], edit: &Edit) -> Option<Vec<u8>> {
    let (mut parents, mut old) = (SmallVec::<&[u8], 8>::new(), all);
    for &index in position {
        parents.push(old);
        old = Run::of(old).from(index).next().expect("it was found").1;
    }
    let offset = |part: &[u8]| part.as_ptr().addr() - all.as_ptr().addr();
    let mut out = Vec::with_capacity(all.len() + 16);
    out.extend_from_slice(&all[..offset(old)]);
    push_edited(&mut out, old, edit)?;
    out.extend_from_slice(&all[offset(old) + old.len()..]);
    if out.len() > PACKED_MAX {
        return None;
    }
    for parent in parents {
        let size = parent.len() + out.len() - all.len() - HEADER;
        let header = packed::header(packed::kind(parent), packed::precision(parent), size);
        out[offset(parent)..][..HEADER].copy_from_slice(&header);
    }
    Some(out)
}

/// Appends what an edit makes of a packed value; `None` if that is too large to be packed.
fn push_edited(out: &mut Vec<u8>, old: &[u8], edit: &Edit) -> Option<()> {
    let (run, start) = (Run::of(old), out.len());
    let (items, mut precision) = (run.bytes, packed::precision(old));
    let push = |out: &mut Vec<u8>, bytes: &[u8]| {
        (out.len() + bytes.len() <= PACKED_MAX).then(|| out.extend_from_slice(bytes))
    };
    match edit {
        Edit::Replace(node) => return push(out, node.packed()?),
        Edit::Append(end) => {
            end.packed()?;
            let new = Node::string(joined(Value(Form::Packed(old)), end.value()));
            return push(out, new.packed()?);
        }
        _ => out.extend_from_slice(&[0; HEADER]),
    }
    match edit {
        Edit::Insert(at, nodes) => {
            let (before, after) = items.split_at(run.offset(*at));
            push(out, before)?;
            (nodes.iter()).try_for_each(|node| push(out, node.packed()?))?;
            push(out, after)?;
        }
        Edit::RemoveElement(at) => {
            let gap = run.span(*at..at + 1);
            push(out, &items[..gap.start])?;
            push(out, &items[gap.end..])?;
        }
        Edit::Keep(kept) => push(out, &items[run.span(kept.clone())])?,
        Edit::AddMember(name, node) => {
            push(out, items)?;
            (name.text().size() <= PACKED_MAX).then(|| packed::push_text(out, name.text()))?;
            push(out, node.packed()?)?;
        }
        Edit::RemoveMember(at) => {
            let gap = run.span(*at..at + 1);
            let last = run.offset(run.count() - 1).max(gap.end);
            let parts = [&items[..gap.start], &items[last..], &items[gap.end..last]];
            parts.into_iter().try_for_each(|part| push(out, part))?;
        }
        Edit::Widen(wider) => {
            precision = *wider;
            push(out, items)?;
        }
        Edit::Replace(_) | Edit::Append(_) => unreachable!("they have returned"),
    }
    let header = packed::header(packed::kind(old), precision, out.len() - start - HEADER);
    out[start..][..HEADER].copy_from_slice(&header);
    Some(())
}

impl Edit {
    /// The work that depends on what it adds.
    pub(crate) fn units(&self) -> usize {
        match self {
            Edit::Insert(_, nodes) => 2 * LOOKUP * (nodes.len() - 1),
            Edit::Append(end) => end.value().memory() / BYTES_PER_UNIT,
            _ => 0,
        }
    }
}
