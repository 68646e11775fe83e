//! An array in reference-counted pages: a clone shares them, and a write copies only the page that it changes.

use alloc::rc::Rc;
use alloc::vec::Vec;

use reprise_value::copy_on_write::make_mut;
use reprise_value::hashtable::prefetch_lines;
use reprise_value::mover::Mover;

/// Elements of a page.
const PAGE: usize = 64;

/// An array with cheap clones. All pages but the last are full.
#[derive(Clone, Debug)]
pub struct Paged<T> {
    pages: Vec<Rc<Vec<T>>>,
    len: usize,
}

impl<T> Default for Paged<T> {
    fn default() -> Self {
        Paged {
            pages: Vec::new(),
            len: 0,
        }
    }
}

impl<T> Paged<T> {
    /// Number of elements.
    pub fn len(&self) -> usize {
        self.len
    }

    /// Whether there are no elements.
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// The element at an index, which must exist.
    #[inline]
    pub fn at(&self, index: u32) -> &T {
        let index = index as usize;
        &self.pages[index / PAGE][index % PAGE]
    }

    /// Prefetches the element at an index, which must exist.
    #[inline]
    pub fn prefetch(&self, index: u32) {
        prefetch_lines(self.at(index), 0);
    }

    /// All elements.
    pub fn iter(&self) -> impl Iterator<Item = &T> {
        self.pages.iter().flat_map(|page| page.iter())
    }

    /// Drops about `count` elements, the last first; returns whether none is left. Only for arrays that are being deleted.
    pub fn free_step(&mut self, count: usize) -> bool {
        self.len = 0;
        let mut left = count;
        while left > 0
            && let Some(page) = self.pages.last_mut()
        {
            match Rc::get_mut(page) {
                Some(page) if page.len() > left => {
                    page.truncate(page.len() - left);
                    return false;
                }
                Some(page) => left -= page.len().min(left),
                None => left -= 1,
            }
            self.pages.pop();
        }
        self.pages.is_empty()
    }

    /// The element at an index, to move its blocks; `None` if its page is shared. A page moves with its first element.
    pub fn defrag(&mut self, index: usize, mover: &mut Mover<'_>) -> Option<&mut T> {
        let page = self.pages.get_mut(index / PAGE)?;
        if index.is_multiple_of(PAGE) {
            let page = mover.move_counted(page)?;
            if mover.wants(&page[..]) {
                let mut moved = Vec::with_capacity(page.capacity());
                moved.append(page);
                *page = moved;
            }
        }
        Rc::get_mut(page)?.get_mut(index % PAGE)
    }

    /// Heap memory of the pages.
    pub fn memory_bytes(&self) -> usize {
        self.pages.capacity() * size_of::<Rc<Vec<T>>>()
            + self.pages.len() * (size_of::<Vec<T>>() + 16)
            + self.len.next_multiple_of(8) * size_of::<T>()
    }
}

impl<T: Clone> Paged<T> {
    /// Mutable access to an element, which must exist.
    #[inline]
    pub fn at_mut(&mut self, index: u32) -> &mut T {
        let index = index as usize;
        &mut make_mut(&mut self.pages[index / PAGE])[index % PAGE]
    }

    /// Appends an element.
    pub fn push(&mut self, element: T) {
        if self.len.is_multiple_of(PAGE) {
            self.pages.push(Rc::default());
        }
        self.len += 1;
        if let Some(page) = self.pages.last_mut() {
            let page = make_mut(page);
            if page.len() == page.capacity() {
                page.reserve_exact(page.len().clamp(1, PAGE - page.len()));
            }
            page.push(element);
        }
    }

    fn pop(&mut self) -> Option<T> {
        let page = self.pages.last_mut()?;
        let last = make_mut(page).pop();
        if page.is_empty() {
            self.pages.pop();
        }
        self.len -= 1;
        last
    }

    /// Removes the element at an index, which must exist; the last element takes its place.
    pub fn swap_remove(&mut self, index: u32) -> Option<T> {
        let last = self.pop()?;
        if index as usize == self.len {
            return Some(last);
        }
        Some(core::mem::replace(self.at_mut(index), last))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clones_keep_their_elements() {
        let mut array = Paged::default();
        (0..200).for_each(|n| array.push(n));
        let before = array.clone();
        assert_eq!(array.swap_remove(5), Some(5));
        assert_eq!(array.swap_remove(198), Some(198));
        *array.at_mut(0) = 1000;
        assert_eq!((array.len(), *array.at(0), *array.at(5)), (198, 1000, 199));
        assert!(before.iter().copied().eq(0..200));
        let mut steps = 0;
        while !array.free_step(10) {
            steps += 1;
        }
        // A page that a clone shares is released in one step.
        assert!((5..20).contains(&steps), "{steps}");
        assert!(before.iter().copied().eq(0..200));
    }
}
