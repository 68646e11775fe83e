//! The one type in which the store and the decoder hold the values of all registered types.

use alloc::boxed::Box;
use alloc::rc::Rc;
use core::any::Any;
use core::fmt::{self, Debug};
use core::ops::Deref;

use super::DataType;
use crate::rdb::{ValueView, dump};
use crate::value::hashtable::prefetch_lines;

/// A value of any registered type. Clones share it until one of them is changed.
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

    /// The value to change, if it is a `T`. A shared value is copied first.
    #[inline]
    pub fn downcast_mut<T: DataType>(&mut self) -> Option<&mut T> {
        self.downcast::<T>()?;
        (self.make_mut() as &mut dyn Any).downcast_mut()
    }

    /// The value, to change it. If it is shared, a copy takes its place first.
    #[inline]
    pub(crate) fn make_mut(&mut self) -> &mut dyn DataType {
        if Rc::get_mut(&mut self.0).is_none() {
            self.0 = self.0.copy().into();
        }
        Rc::get_mut(&mut self.0).expect("a copy has one owner")
    }

    /// The value to change, unless it is shared.
    #[inline]
    pub fn unshared(&mut self) -> Option<&mut dyn DataType> {
        Rc::get_mut(&mut self.0)
    }

    /// Whether one of two values is a clone of the other, and neither has changed since.
    pub fn is_clone_of(&self, other: &AnyValue) -> bool {
        Rc::ptr_eq(&self.0, &other.0)
    }

    /// Prefetches the reference counts and the beginning of the value, which [`DataType::prefetch`] reads.
    #[inline]
    pub fn prefetch_block(&self) {
        prefetch_lines(Rc::as_ptr(&self.0).cast::<usize>().wrapping_sub(2), 64);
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

impl Debug for AnyValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// Values are equal if they are saved alike.
impl PartialEq for AnyValue {
    fn eq(&self, other: &AnyValue) -> bool {
        let payload = |value| dump::dump(ValueView::Module(value), false);
        payload(self) == payload(other)
    }
}
