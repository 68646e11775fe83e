//! What an index keeps of a key: enough to score it, to sort it, and to take it out of the postings again.

use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::vec::Vec;

use reprise_value::mover::Mover;
use reprise_value::size_class::size_class;
use reprise_value::varint;

use super::dictionary::TermId;
use crate::shape::Shape;

/// An indexed key.
#[derive(Clone)]
pub(crate) struct Document {
    pub key: Rc<[u8]>,
    /// Where two keys differ in this number, it orders them as [`key_order`](crate::query::key_order) does.
    pub order: u64,
    /// For each field, up to the last that has one here. Vectors are only in their own index.
    pub(super) values: Option<Rc<[Stored]>>,
    pub(super) extras: Option<Rc<Extras>>,
    pub score: f32,
    /// The sum of the weights of its words.
    pub length: f32,
    /// The highest such sum for one word.
    pub max_frequency: f32,
}

/// What most documents do not have. Times are Unix milliseconds.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Extras {
    pub deadline: Option<u64>,
    /// When the last field of the hash expires, if all do.
    pub last_field_deadline: Option<u64>,
    /// For each field of the schema; empty if none of them expires.
    pub field_deadlines: Box<[Option<u64>]>,
    pub payload: Option<Box<[u8]>>,
}

/// The value of a field.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) enum Stored {
    #[default]
    Missing,

    /// A number, or the geohash of a place.
    Number(f64),
    Numbers(Box<[f64]>),
    Terms(Terms),
    Shape(Rc<Shape>),
}

impl Document {
    pub(super) fn values(&self) -> &[Stored] {
        self.values.as_deref().unwrap_or_default()
    }

    pub(crate) fn value(&self, field: usize) -> &Stored {
        self.values().get(field).unwrap_or(&Stored::Missing)
    }

    pub(crate) fn payload(&self) -> Option<&[u8]> {
        self.extras.as_ref()?.payload.as_deref()
    }

    /// Whether the key expires before this time.
    #[inline]
    pub(crate) fn is_due(&self, before: u64) -> bool {
        self.extras.as_ref().is_some_and(|extras| {
            let deadlines = [extras.deadline, extras.last_field_deadline];
            deadlines.into_iter().flatten().any(|at| at < before)
        })
    }

    /// Whether a field expires before this time.
    pub(crate) fn is_field_due(&self, field: usize, before: u64) -> bool {
        let deadline = (self.extras.as_ref()).and_then(|it| *it.field_deadlines.get(field)?);
        deadline.is_some_and(|at| at < before)
    }

    /// The value of a field, unless that expires before this time.
    pub(crate) fn live_value(&self, field: usize, before: u64) -> &Stored {
        match self.is_field_due(field, before) {
            true => &Stored::Missing,
            false => self.value(field),
        }
    }

    pub(crate) fn has_timed_fields(&self) -> bool {
        (self.extras.as_ref()).is_some_and(|it| !it.field_deadlines.is_empty())
    }

    /// Moves its blocks, unless they are shared.
    pub(super) fn defrag(&mut self, mover: &mut Mover<'_>) {
        mover.move_slice(&mut self.key);
        if let Some(extras) = &mut self.extras {
            mover.move_counted(extras);
        }
        let Some(values) = self.values.as_mut().and_then(Rc::get_mut) else {
            return;
        };
        for value in &mut *values {
            let is_moved = match value {
                Stored::Numbers(numbers) => mover.wants(&**numbers),
                Stored::Terms(terms) => mover.wants(&*terms.0),
                Stored::Missing | Stored::Number(_) | Stored::Shape(_) => false,
            };
            if is_moved {
                *value = value.clone();
            }
        }
        if mover.wants(values) {
            self.values = Some(values.iter_mut().map(core::mem::take).collect());
        }
    }

    pub(super) fn memory(&self) -> usize {
        let counted = |bytes| size_class(16 + bytes);
        let extras = self.extras.as_ref().map_or(0, |extras| {
            counted(size_of::<Extras>())
                + size_of_val(&*extras.field_deadlines)
                + self.payload().map_or(0, <[u8]>::len)
        });
        let owned = self.values().iter().map(|value| match value {
            Stored::Numbers(numbers) => size_of_val(&**numbers),
            Stored::Terms(terms) => size_class(terms.0.len()),
            Stored::Shape(shape) => shape.memory(),
            Stored::Missing | Stored::Number(_) => 0,
        });
        counted(self.key.len())
            + (self.values.as_deref()).map_or(0, |it| counted(size_of_val(it)))
            + extras
            + owned.sum::<usize>()
    }
}

impl Stored {
    pub(crate) fn numbers(&self) -> &[f64] {
        match self {
            Stored::Number(number) => core::slice::from_ref(number),
            Stored::Numbers(numbers) => numbers,
            _ => &[],
        }
    }

    pub(crate) fn terms(&self) -> Option<&Terms> {
        match self {
            Stored::Terms(terms) => Some(terms),
            _ => None,
        }
    }

    /// The stored field's words or tags.
    pub(crate) fn items(&self) -> impl Iterator<Item = Item> {
        self.terms().into_iter().flat_map(Terms::items)
    }
}

/// The words or tags of a field in their order. Phrases are looked for here, so postings need no positions.
///
/// ```text
/// fingerprint   8 bytes: a hash of what they were made from
/// sort text     a varint: 0 for none, else its length + 1; its bytes
/// items         a varint each: 0 between two values, 2 × term + 1 for a word, 2 × term + 2 for its stem or sound
/// ```
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Terms(Box<[u8]>);

/// A part of [`Terms`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Item {
    /// The next string of a JSON array begins.
    Gap,
    Word(TermId),
    /// A further term at the position of the last word.
    Derived(TermId),
}

impl Item {
    pub(crate) fn term(self) -> Option<TermId> {
        match self {
            Item::Gap => None,
            Item::Word(id) | Item::Derived(id) => Some(id),
        }
    }
}

/// [`Terms`] that get further items.
pub(super) struct TermsWriter(Vec<u8>);

impl TermsWriter {
    pub(super) fn new(fingerprint: u64, sort_text: Option<&[u8]>) -> TermsWriter {
        let mut bytes = Vec::from(fingerprint.to_le_bytes());
        varint::push(&mut bytes, sort_text.map_or(0, |it| it.len() as u64 + 1));
        bytes.extend_from_slice(sort_text.unwrap_or_default());
        TermsWriter(bytes)
    }

    pub(super) fn extend(&mut self, items: impl IntoIterator<Item = Item>) {
        for item in items {
            let number = match item {
                Item::Gap => 0,
                Item::Word(id) => 2 * u64::from(id) + 1,
                Item::Derived(id) => 2 * u64::from(id) + 2,
            };
            varint::push(&mut self.0, number);
        }
    }

    pub(super) fn finish(self) -> Terms {
        Terms(self.0[..].into())
    }
}

impl Terms {
    pub(super) fn has_fingerprint(&self, fingerprint: u64) -> bool {
        self.0.starts_with(&fingerprint.to_le_bytes())
    }

    /// The sort text, and the bytes of the items.
    fn parts(&self) -> (Option<&[u8]>, &[u8]) {
        let mut rest = &self.0[size_of::<u64>()..];
        let len = varint::take(&mut rest).and_then(|it| (it as usize).checked_sub(1));
        (len.and_then(|len| rest.split_off(..len)), rest)
    }

    /// The text of a SORTABLE field.
    pub(crate) fn sort_text(&self) -> Option<&[u8]> {
        self.parts().0
    }

    pub(crate) fn items(&self) -> impl Iterator<Item = Item> {
        let mut rest = self.parts().1;
        core::iter::from_fn(move || {
            Some(match varint::take(&mut rest)? {
                0 => Item::Gap,
                odd if odd % 2 == 1 => Item::Word((odd / 2) as TermId),
                even => Item::Derived((even / 2 - 1) as TermId),
            })
        })
    }

    /// The size of the terms in bytes, which is a measure of the time to read it.
    pub(crate) fn size(&self) -> usize {
        self.0.len()
    }
}
