//! The values that an entry does not hold as bytes or as a number, and what the store does with each type of them.
#![deny(unsafe_code)]

use alloc::rc::Rc;

use crate::data_type::{AnyValue, DataType};
use crate::store::compression::VALUE_BYTES_MAX;
use crate::value::copy_on_write::make_mut;
use crate::value::hash::Hash;
use crate::value::hashtable::{Ahead, prefetch_lines};
use crate::value::list::List;
use crate::value::long_text::LongText;
use crate::value::mover::Mover;
use crate::value::pack::Pack;
use crate::value::set::Set;
use crate::value::stream::Stream;
use crate::value::times::Times;
use crate::value::zset::ZSet;

/// A value stored outside of the entry, at least partly: small hashes, sets and sorted sets have one allocation of
/// their own. Clones share large data.
#[derive(Clone, Debug)]
pub enum Object {
    /// A string too long to be stored inline.
    Str(LongText),
    /// A hash.
    Hash(Hash),
    /// A set.
    Set(Set),
    /// A stream.
    Stream(Rc<Stream>),
    /// A sorted set.
    ZSet(ZSet),
    /// A list.
    List(Rc<List>),
    /// A value of a type that a module has registered, such as a JSON document.
    Module(AnyValue),
}

/// Collection types, which are stored in an [`Object`] and changed in place: the operations that commands need for all
/// of them.
pub trait Collection: Clone + Default {
    /// The collection, if the object has this type.
    fn of(object: &Object) -> Option<&Self>;

    /// Mutable access. Data shared with a snapshot or a copy is copied first.
    fn of_mut(object: &mut Object) -> Option<&mut Self>;

    /// Wraps it in an object.
    fn into_object(self) -> Object;

    /// Whether the collection has no elements; then its key must be deleted.
    fn is_empty(&self) -> bool;
}

macro_rules! collections {
    ($($variant:ident: $ty:ty, $holds:ident;)*) => {
        $(impl Collection for $ty {
            #[inline]
            fn of(object: &Object) -> Option<&Self> {
                match object {
                    Object::$variant(value) => Some(value),
                    _ => None,
                }
            }

            #[inline]
            fn of_mut(object: &mut Object) -> Option<&mut Self> {
                match object {
                    Object::$variant(value) => Some(collections!(@$holds value)),
                    _ => None,
                }
            }

            fn into_object(self) -> Object {
                Object::$variant(self.into())
            }

            fn is_empty(&self) -> bool {
                <$ty>::is_empty(self)
            }
        })*
    };
    (@itself $value:ident) => { $value };
    (@counted $value:ident) => { make_mut($value) };
}

collections! {
    Hash: Hash, itself;
    Set: Set, itself;
    Stream: Stream, counted;
    ZSet: ZSet, itself;
    List: List, counted;
}

/// Makes a registered type a [`Collection`].
pub trait RegisteredCollection: DataType + Clone + Default {}

impl<T: RegisteredCollection> Collection for T {
    #[inline]
    fn of(object: &Object) -> Option<&T> {
        let Object::Module(value) = object else {
            return None;
        };
        value.downcast()
    }

    #[inline]
    fn of_mut(object: &mut Object) -> Option<&mut T> {
        let Object::Module(value) = object else {
            return None;
        };
        value.downcast_mut()
    }

    fn into_object(self) -> Object {
        Object::Module(AnyValue::holding(self))
    }

    fn is_empty(&self) -> bool {
        DataType::is_empty(self)
    }
}

impl Object {
    /// Length of a string in bytes, or number of elements or stream entries.
    #[inline(always)]
    pub fn len(&self) -> usize {
        match self {
            Object::Str(s) => s.len(),
            Object::Hash(h) => h.len(),
            Object::Set(s) => s.len(),
            Object::Stream(s) => s.entries.len() as usize,
            Object::ZSet(z) => z.len(),
            Object::List(l) => l.len(),
            Object::Module(v) => v.len(),
        }
    }

    /// Whether the object is empty.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The expiry times of its fields or members, if one has or once had one.
    pub fn times(&self) -> Option<&Times> {
        match self {
            Object::Hash(hash) => hash.times(),
            Object::Set(set) => set.times(),
            Object::Str(_)
            | Object::Stream(_)
            | Object::ZSet(_)
            | Object::List(_)
            | Object::Module(_) => None,
        }
    }

    /// Heap memory that the object owns.
    #[inline(always)]
    pub fn memory(&self) -> usize {
        match self {
            Object::Str(s) => s.memory(),
            Object::Hash(h) => h.memory_bytes(),
            Object::Set(s) => s.memory_bytes(),
            Object::Stream(s) => s.memory_bytes() + size_of::<Stream>() + 16,
            Object::ZSet(z) => z.memory_bytes(),
            Object::List(l) => l.memory_bytes() + size_of::<List>() + 16,
            Object::Module(v) => v.accounted_bytes(),
        }
    }

    /// The object's memory if nothing in it were compressed: the time to read all of it depends on this.
    pub(crate) fn content_bytes(&self) -> usize {
        match self {
            Object::List(list) => list.content_bytes(),
            Object::Str(_)
            | Object::Hash(_)
            | Object::Set(_)
            | Object::Stream(_)
            | Object::ZSet(_)
            | Object::Module(_) => self.memory(),
        }
    }

    /// Whether one of two values is a clone of the other, and neither has changed since. Large ones share their
    /// root until they change; small sets and sorted sets are compared, and so are strings that may have been compressed.
    /// If it cannot be told, the answer is no.
    pub(crate) fn is_clone_of(&self, other: &Object) -> bool {
        match (self, other) {
            (Object::Hash(a), Object::Hash(b)) => {
                let tables = a.as_table().zip(b.as_table());
                a.timed_len() + b.timed_len() == 0 && tables.is_some_and(|(a, b)| a.is_clone_of(b))
            }
            (Object::Set(a), Object::Set(b)) => {
                let have_same_times = match (a.times(), b.times()) {
                    (Some(a), Some(b)) => a.is_clone_of(b),
                    (a, b) => a.or(b).is_none(),
                };
                have_same_times
                    && match (a.as_table(), b.as_table()) {
                        (None, None) => {
                            a.as_intset() == b.as_intset() && a.as_pack() == b.as_pack()
                        }
                        (a, b) => a.zip(b).is_some_and(|(a, b)| a.is_clone_of(b)),
                    }
            }
            (Object::ZSet(a), Object::ZSet(b)) => a.is_clone_of(b),
            (Object::Str(a), Object::Str(b)) => {
                core::ptr::eq(&a[..], &b[..]) || a.len() <= VALUE_BYTES_MAX && a[..] == b[..]
            }
            (Object::List(a), Object::List(b)) => Rc::ptr_eq(a, b),
            (Object::Stream(a), Object::Stream(b)) => Rc::ptr_eq(a, b),
            (Object::Module(a), Object::Module(b)) => a.is_clone_of(b),
            (
                Object::Str(_)
                | Object::Hash(_)
                | Object::Set(_)
                | Object::Stream(_)
                | Object::ZSet(_)
                | Object::List(_)
                | Object::Module(_),
                _,
            ) => false,
        }
    }

    /// Prefetches the block to which a small collection, a list or a string points.
    #[inline]
    pub(in crate::store) fn prefetch(&self) {
        match self {
            Object::Str(text) => text.prefetch_header(),
            Object::Hash(hash) => hash.prefetch(),
            Object::Set(set) => set.as_pack().into_iter().for_each(Pack::prefetch),
            Object::ZSet(set) => set.as_pack().into_iter().for_each(Pack::prefetch),
            Object::List(list) => prefetch_lines(Rc::as_ptr(list), 0),
            Object::Module(value) => value.prefetch_block(),
            Object::Stream(_) => {}
        }
    }

    /// Prepares a prefetch for the lookup of `element`, if that is worthwhile.
    #[inline]
    pub fn ahead(&self, element: &[u8]) -> Option<Ahead<'_>> {
        match self {
            Object::Hash(hash) => hash.ahead(element),
            Object::Set(set) => set.ahead(element),
            Object::Str(_)
            | Object::Stream(_)
            | Object::ZSet(_)
            | Object::List(_)
            | Object::Module(_) => None,
        }
    }

    /// Moves the blocks of the part that begins at `from`; returns where the next part begins.
    pub(super) fn defrag(&mut self, from: usize, mover: &mut Mover<'_>) -> Option<usize> {
        match self {
            Object::Hash(hash) => hash.defrag(from, mover),
            Object::List(list) => mover.move_counted(list)?.defrag(from, mover),
            Object::Set(set) => set.defrag(from, mover),
            Object::ZSet(set) => set.defrag(from, mover),
            Object::Str(text) => {
                text.defrag(mover);
                None
            }
            Object::Module(value) => value.unshared()?.defrag(from, mover),
            Object::Stream(_) => None,
        }
    }

    /// Frees about `budget` elements of a deleted value. Returns true once everything is freed or only other owners are
    /// left.
    pub fn free_some(&mut self, budget: usize) -> bool {
        match self {
            Object::Str(_) => true,
            Object::Hash(h) => h.free_step(budget),
            Object::Set(s) => s.free_step(budget),
            Object::Stream(s) => Rc::get_mut(s).is_none_or(|s| s.free_step(budget)),
            Object::ZSet(z) => z.free_step(budget),
            Object::List(l) => Rc::get_mut(l).is_none_or(|l| l.free_step(budget)),
            Object::Module(v) => v.unshared().is_none_or(|v| v.free_step(budget)),
        }
    }
}
