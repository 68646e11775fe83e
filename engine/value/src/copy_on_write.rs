//! Copy-on-write for data shared with snapshots.
//!
//! Like [`Rc::make_mut`], but the check is inlined and only the copying is a call: a write checks every level of a
//! tree. There are no weak references.

use alloc::rc::Rc;

/// Mutable access to the value; copies it first if it is shared.
#[inline]
pub fn make_mut<T: Clone>(shared: &mut Rc<T>) -> &mut T {
    #[cold]
    fn copy<T: Clone>(shared: &mut Rc<T>) {
        *shared = Rc::new(T::clone(shared));
    }
    if Rc::get_mut(shared).is_none() {
        copy(shared);
    }
    Rc::get_mut(shared).expect("it was just made one's own")
}

/// Like [`make_mut`], for slices.
#[inline]
pub(crate) fn make_mut_slice<T: Clone>(shared: &mut Rc<[T]>) -> &mut [T] {
    #[cold]
    fn copy<T: Clone>(shared: &mut Rc<[T]>) {
        *shared = Rc::from(&shared[..]);
    }
    if Rc::get_mut(shared).is_none() {
        copy(shared);
    }
    Rc::get_mut(shared).expect("it was just made one's own")
}
