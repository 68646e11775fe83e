//! The one type in which the store and the decoder hold the values of all registered types.

use alloc::boxed::Box;
use alloc::rc::Rc;
use core::any::Any;
use core::fmt::{self, Debug};
use core::ops::Deref;
use core::panic::{RefUnwindSafe, UnwindSafe};

use super::DataType;
use crate::rdb::{ValueView, dump};
use crate::value::vector::VectorSet;

/// A value of any registered type. Clones share it until one of them is changed.
///
/// The enums of values were released with a last case `Vectors`, and can get no other. So that case holds this type,
/// which released programs know as `VectorSet`. They only ever get vector sets in it: their decoders
/// [refuse](super::RELEASED_TYPES) all other types.
#[derive(Clone)]
pub struct AnyValue(Rc<dyn DataType>);

impl AnyValue {
    /// Holds `value`.
    pub fn holding(value: impl DataType) -> AnyValue {
        AnyValue(Rc::new(value))
    }

    /// The value, if it is a `T`.
    #[inline]
    pub fn downcast<T: DataType>(&self) -> Option<&T> {
        (&*self.0 as &dyn Any).downcast_ref()
    }

    /// The same to change it.
    #[inline]
    pub fn downcast_mut<T: DataType>(&mut self) -> Option<&mut T> {
        self.downcast::<T>()?;
        (self.make_mut() as &mut dyn Any).downcast_mut()
    }

    /// The value, to change it. If it is shared, a copy takes its place first.
    #[inline]
    pub fn make_mut(&mut self) -> &mut dyn DataType {
        if Rc::get_mut(&mut self.0).is_none() {
            self.0 = self.0.copy().into();
        }
        Rc::get_mut(&mut self.0).expect("a copy has one owner")
    }

    /// Its accounted memory: the value itself, its reference counts, and what it owns.
    #[inline]
    pub fn accounted_bytes(&self) -> usize {
        self.0.memory() + size_of_val(&*self.0) + 16
    }

    /// See [`DataType::len`].
    #[inline]
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// See [`DataType::is_empty`].
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// See [`DataType::free_step`].
    pub fn free_step(&mut self, budget: usize) -> bool {
        self.make_mut().free_step(budget)
    }

    /// See [`DataType::invariants`].
    pub fn invariants(&self) {
        self.0.invariants();
    }

    pub(super) fn share(&self) -> Rc<dyn DataType> {
        Rc::clone(&self.0)
    }
}

impl From<Box<dyn DataType>> for AnyValue {
    fn from(value: Box<dyn DataType>) -> AnyValue {
        AnyValue(value.into())
    }
}

impl Deref for AnyValue {
    type Target = dyn DataType;

    #[inline]
    fn deref(&self) -> &dyn DataType {
        &*self.0
    }
}

// As `VectorSet` was, and with it the enums that hold one.
impl UnwindSafe for AnyValue {}
impl RefUnwindSafe for AnyValue {}

impl Debug for AnyValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// Vector sets have an equality of their own; other values are equal if they are saved alike.
impl PartialEq for AnyValue {
    fn eq(&self, other: &AnyValue) -> bool {
        let payload = |value| dump::dump(ValueView::Vectors(value), false);
        match self.downcast::<VectorSet>().zip(other.downcast()) {
            Some((set, other)) => set == other,
            None => payload(self) == payload(other),
        }
    }
}
