//! Items with small numbers, in reference-counted pages: a clone shares them, and a write copies one.
//!
//! A new item takes the lowest free number, so the numbers stay dense, and pages that fall empty are freed.

use alloc::rc::Rc;
use alloc::vec::Vec;

use reprise_value::copy_on_write::make_mut;
use reprise_value::mover::Mover;
use reprise_value::ordered_map::OrderedMap;

const PAGE: usize = 256;

/// Items with small numbers, in pages that clones share.
#[derive(Clone)]
pub(crate) struct Slots<T> {
    pages: Vec<Rc<Page<T>>>,
    /// The pages that have room.
    open: OrderedMap<u32, ()>,
    len: usize,
    /// The sum of the pages' lengths.
    slots: usize,
}

#[derive(Clone)]
struct Page<T> {
    /// The last is taken.
    slots: Vec<Option<T>>,
    taken: usize,
}

impl<T> Default for Slots<T> {
    fn default() -> Self {
        Slots {
            pages: Vec::new(),
            open: OrderedMap::default(),
            len: 0,
            slots: 0,
        }
    }
}

impl<T: Clone> Slots<T> {
    pub(crate) fn len(&self) -> usize {
        self.len
    }

    /// All numbers are below this.
    pub(crate) fn end(&self) -> usize {
        (self.pages.last()).map_or(0, |last| (self.pages.len() - 1) * PAGE + last.slots.len())
    }

    pub(crate) fn get(&self, number: u32) -> Option<&T> {
        let page = self.pages.get(number as usize / PAGE)?;
        page.slots.get(number as usize % PAGE)?.as_ref()
    }

    /// The item with a number that is taken.
    #[inline]
    pub(crate) fn at(&self, number: u32) -> &T {
        let slot = &self.pages[number as usize / PAGE].slots[number as usize % PAGE];
        slot.as_ref().expect("the number is taken")
    }

    pub(crate) fn at_mut(&mut self, number: u32) -> &mut T {
        let page = make_mut(&mut self.pages[number as usize / PAGE]);
        (page.slots[number as usize % PAGE].as_mut()).expect("the number is taken")
    }

    /// An item, to move its blocks; `None` if its page is shared.
    pub(crate) fn unshared(&mut self, number: u32) -> Option<&mut T> {
        let page = Rc::get_mut(&mut self.pages[number as usize / PAGE])?;
        page.slots[number as usize % PAGE].as_mut()
    }

    /// Like `unshared`, and moves the page if this is its first item.
    #[expect(clippy::drain_collect, reason = "the new block is the purpose")]
    pub(crate) fn defrag(&mut self, number: u32, mover: &mut Mover<'_>) -> Option<&mut T> {
        let (page, at) = (
            Rc::get_mut(&mut self.pages[number as usize / PAGE])?,
            number as usize % PAGE,
        );
        if page.slots[..at].iter().all(Option::is_none) && mover.wants(&page.slots[..]) {
            page.slots = page.slots.drain(..).collect();
        }
        page.slots[at].as_mut()
    }

    /// The items of each page, with their numbers.
    pub(crate) fn pages(&self) -> impl Iterator<Item = impl Iterator<Item = (u32, &T)>> {
        (self.pages.iter().zip((0..).step_by(PAGE))).map(|(page, first)| {
            (page.slots.iter().zip(first..)).filter_map(|(slot, at)| Some((at, slot.as_ref()?)))
        })
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (u32, &T)> {
        self.pages().flatten()
    }

    pub(crate) fn insert(&mut self, item: T) -> u32 {
        if self.open.is_empty() {
            self.open.insert(self.pages.len() as u32, ());
            let (slots, taken) = (Vec::new(), 0);
            self.pages.push(Rc::new(Page { slots, taken }));
        }
        let number = *self.open.first().expect("a page has room").0;
        let page = make_mut(&mut self.pages[number as usize]);
        let mut at = page.slots.len();
        if page.taken < at {
            at = (page.slots.iter().position(Option::is_none)).expect("not all are taken");
        } else {
            if at == page.slots.capacity() {
                page.slots.reserve_exact(at.clamp(1, PAGE - at));
            }
            page.slots.push(None);
            self.slots += 1;
        }
        page.slots[at] = Some(item);
        (page.taken, self.len) = (page.taken + 1, self.len + 1);
        if page.taken == PAGE {
            self.open.remove(&number);
        }
        u32::try_from(number as usize * PAGE + at).expect("memory ends before the numbers do")
    }

    pub(crate) fn remove(&mut self, number: u32) -> T {
        let page = make_mut(&mut self.pages[number as usize / PAGE]);
        let item = (page.slots[number as usize % PAGE].take()).expect("the number is taken");
        if page.taken == PAGE {
            self.open.insert(number / PAGE as u32, ());
        }
        (page.taken, self.len) = (page.taken - 1, self.len - 1);
        while page.slots.pop_if(|last| last.is_none()).is_some() {
            self.slots -= 1;
        }
        if page.slots.len() <= page.slots.capacity() / 4 {
            page.slots.shrink_to_fit();
        }
        while self.pages.pop_if(|last| last.taken == 0).is_some() {
            self.open.remove(&(self.pages.len() as u32));
        }
        item
    }

    /// Without what the items own.
    pub(crate) fn memory(&self) -> usize {
        self.slots * size_of::<Option<T>>() + self.pages.len() * (24 + size_of::<Page<T>>())
    }

    /// Hands about `budget` items that no clone has to `free`, which says whether one can be dropped. Returns whether
    /// none is left. Nothing else may be done with it afterwards.
    pub(crate) fn free_step(
        &mut self,
        budget: &mut usize,
        free: impl Fn(&mut T, &mut usize) -> bool,
    ) -> bool {
        while *budget > 0
            && let Some(page) = self.pages.last_mut()
        {
            match Rc::get_mut(page).filter(|page| !page.slots.is_empty()) {
                Some(page) => {
                    (page.slots).pop_if(|last| last.as_mut().is_none_or(|it| free(it, budget)));
                }
                None => self.pages.truncate(self.pages.len() - 1),
            }
            *budget = budget.saturating_sub(1);
        }
        self.pages.is_empty()
    }

    pub(crate) fn invariants(&self) {
        assert_eq!(self.iter().count(), self.len);
        for (page, number) in self.pages.iter().zip(0..) {
            assert_eq!(page.slots.iter().flatten().count(), page.taken);
            assert_eq!(self.open.get(&number).is_some(), page.taken < PAGE);
        }
        let slots = self.pages.iter().map(|page| page.slots.len());
        assert_eq!(slots.sum::<usize>(), self.slots);
    }
}
