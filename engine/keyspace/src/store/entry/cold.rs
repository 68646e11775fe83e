//! A cold value: one that has to be loaded before it is read.
//!
//! ```text
//! slot   source, the loaded value (if a command is reading it)
//! bytes  length: 23 bits | is an object: 1 bit | what the source needs to load it
//! ```
//!
//! The entry keeps the key, the expiry, the access clock, memcached's metadata, and the value's type and length. So expiry,
//! eviction, deletion, SCAN and the store's accounts never load a value. Today a source is a dictionary, and the bytes are a
//! zstd frame. For a value on a disk they would be a file and an offset: [`ColdRef::load`] is the one place that loads.
#![deny(unsafe_code)]

use alloc::boxed::Box;
use alloc::rc::Rc;
use core::cell::OnceCell;

use super::{Entry, EntryRef, Object, OwnedValue, ValueRef};
use crate::store::compression::Dictionary;

/// The slot of a cold value.
pub(in crate::store) struct Cold {
    source: Rc<Dictionary>,
    /// The expanded value. It is not accounted, and nothing depends on whether it is there: looking at a store does not
    /// change its run.
    loaded: OnceCell<Box<OwnedValue>>,
}

impl Cold {
    pub(crate) fn new(source: Rc<Dictionary>) -> Cold {
        let loaded = OnceCell::new();
        Cold { source, loaded }
    }

    pub(super) fn unload(&mut self) -> bool {
        self.loaded.take().is_some()
    }
}

/// What is known of a cold value beside its type, which is its source's.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::store) struct Shape {
    /// The length of the string, or of the flat form.
    pub len: usize,
    /// Whether the value was an [`Object`]. It is loaded as it was.
    pub is_object: bool,
}

impl Shape {
    const PREFIX_BYTES: usize = 3;

    /// The first of the entry's bytes.
    pub(crate) fn prefix(self) -> [u8; Shape::PREFIX_BYTES] {
        let [a, b, c, rest @ ..] = (self.len << 1 | usize::from(self.is_object)).to_le_bytes();
        assert!(rest.iter().all(|byte| *byte == 0), "its length fits");
        [a, b, c]
    }
}

/// A cold value in its entry.
#[derive(Clone, Copy)]
pub(in crate::store) struct ColdRef<'a> {
    slot: &'a Cold,
    entry: EntryRef<'a>,
}

impl<'a> ColdRef<'a> {
    #[inline(always)]
    pub(super) fn new(slot: &'a Cold, entry: EntryRef<'a>) -> ColdRef<'a> {
        ColdRef { slot, entry }
    }

    pub(crate) fn source(self) -> &'a Rc<Dictionary> {
        &self.slot.source
    }

    pub(crate) fn shape(self) -> Shape {
        let bytes = self.entry.value_bytes();
        let bits = u32::from_le_bytes([bytes[0], bytes[1], bytes[2], 0]);
        Shape {
            len: (bits >> 1) as usize,
            is_object: bits & 1 != 0,
        }
    }

    /// What the source needs to load it.
    pub(crate) fn stored(self) -> &'a [u8] {
        &self.entry.value_bytes()[Shape::PREFIX_BYTES..]
    }

    pub(crate) fn is_string(self) -> bool {
        self.source().form.is_none()
    }

    pub(crate) fn type_name(self) -> &'static str {
        self.source().form.map_or("string", |form| form.info.name)
    }

    /// A copy of the value.
    #[cold]
    pub(crate) fn load(self) -> OwnedValue {
        if let Some(loaded) = self.slot.loaded.get() {
            return OwnedValue::clone(loaded);
        }
        let shape = self.shape();
        let bytes = self.source().expand(self.stored(), shape.len);
        match self.source().form {
            Some(form) => Object::Module((form.read)(&bytes)).into(),
            None if shape.is_object => Object::Str(bytes.into()).into(),
            None => OwnedValue::Bytes(bytes),
        }
    }

    /// The value, which the entry keeps until [`Store::unload`](crate::store::Store::unload).
    #[cold]
    pub(super) fn value(self) -> ValueRef<'a> {
        let load = || {
            self.source().note_loaded(self.entry.key());
            Box::new(self.load())
        };
        self.slot.loaded.get_or_init(load).view()
    }

    #[cold]
    pub(super) fn object(self) -> Option<&'a Object> {
        match self.shape().is_object.then(|| self.value())? {
            ValueRef::Object(object) => Some(object),
            ValueRef::Inline(_) | ValueRef::Int(_) => None,
        }
    }
}

impl EntryRef<'_> {
    /// The length of a cold value when it is loaded; 0 for any other.
    pub fn cold_len(self) -> usize {
        self.resident().err().map_or(0, |cold| cold.shape().len)
    }

    /// A copy of a cold entry that is cold, too: for those who keep old values, which must not grow by that.
    pub(in crate::store) fn cold_copy(self) -> Option<Entry> {
        (self.is_cold()).then(|| self.rebuilt(self.deadline(), self.item()))
    }
}
