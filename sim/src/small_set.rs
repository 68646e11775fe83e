//! A sorted set that needs no allocation for a few elements.

use smallvec::SmallVec;

/// A sorted set that needs no allocation for a few elements.
#[derive(Debug)]
pub(crate) struct SmallSet<T>(SmallVec<T, 4>);

impl<T> Default for SmallSet<T> {
    fn default() -> Self {
        SmallSet(SmallVec::new())
    }
}

impl<T: Ord> SmallSet<T> {
    pub(crate) fn insert(&mut self, element: T) {
        if let Err(at) = self.0.binary_search(&element) {
            self.0.insert(at, element);
        }
    }

    pub(crate) fn remove(&mut self, element: &T) {
        self.0.retain(|other| other != element);
    }

    pub(crate) fn contains(&self, element: &T) -> bool {
        self.0.contains(element)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &T> {
        self.0.iter()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn clear(&mut self) {
        self.0.clear();
    }
}

impl<T: Ord> Extend<T> for SmallSet<T> {
    fn extend<I: IntoIterator<Item = T>>(&mut self, elements: I) {
        (elements.into_iter()).for_each(|element| self.insert(element));
    }
}

impl<T> IntoIterator for SmallSet<T> {
    type Item = T;
    type IntoIter = smallvec::IntoIter<T, 4>;

    fn into_iter(self) -> Self::IntoIter {
        self.0.into_iter()
    }
}
