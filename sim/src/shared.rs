//! A value that copies share, and that is hashed only once.

use foldhash::fast::FixedState;
use std::cell::OnceCell;
use std::cmp::Ordering;
use std::hash::{BuildHasher, Hash, Hasher};
use std::ops::Deref;
use std::rc::Rc;

/// A shared value that computes its hash once. Values are ordered by their hashes.
#[derive(Clone, Debug)]
pub(crate) struct Shared<T>(Rc<(T, OnceCell<u64>)>);

impl<T: Clone + Hash> Shared<T> {
    pub(crate) fn new(value: T) -> Shared<T> {
        Shared(Rc::new((value, OnceCell::new())))
    }

    /// The value, copied first if it is shared.
    pub(crate) fn make_mut(&mut self) -> &mut T {
        let (value, hash) = Rc::make_mut(&mut self.0);
        hash.take();
        value
    }

    fn fingerprint(&self) -> u64 {
        let (value, hash) = &*self.0;
        *hash.get_or_init(|| FixedState::default().hash_one(value))
    }
}

impl<T> Deref for Shared<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.0.0
    }
}

impl<T: Clone + Hash> Hash for Shared<T> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.fingerprint().hash(state);
    }
}

impl<T: PartialEq> PartialEq for Shared<T> {
    fn eq(&self, other: &Self) -> bool {
        Rc::ptr_eq(&self.0, &other.0) || **self == **other
    }
}

impl<T: Eq> Eq for Shared<T> {}

impl<T: Clone + Hash + Ord> PartialOrd for Shared<T> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl<T: Clone + Hash + Ord> Ord for Shared<T> {
    fn cmp(&self, other: &Self) -> Ordering {
        if Rc::ptr_eq(&self.0, &other.0) {
            return Ordering::Equal;
        }
        (self.fingerprint().cmp(&other.fingerprint())).then_with(|| (**self).cmp(other))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_concerns_one_copy_and_its_hash() {
        let first = Shared::new(1);
        let mut second = first.clone();
        assert_eq!(first.cmp(&Shared::new(1)), Ordering::Equal);
        *second.make_mut() += 1;
        assert_eq!((*first, *second), (1, 2));
        assert_eq!(second.fingerprint(), Shared::new(2).fingerprint());
    }
}
