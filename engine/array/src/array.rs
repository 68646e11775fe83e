//! The value of a key.

use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::string::ToString;

use reprise_base::data_type::{DataType, Mover, Purpose, Saver, ShowElement, TypeInfo};
use reprise_keyspace::store::RegisteredCollection;

use crate::codec::{ARRAY, ArraySaver};
use crate::leaf::Element;
use crate::tree::Tree;

/// The highest index. So a length fits 64 bits.
pub(crate) const INDEX_MAX: u64 = u64::MAX - 1;

/// Redis digests each hole, and so never ends for a very sparse array. A longer run of holes is digested as its length.
const HOLES_DIGESTED: u64 = 256;

#[derive(Clone, Debug, Default)]
pub(crate) struct Array {
    pub tree: Tree,
    /// Where ARINSERT writes next; above [`INDEX_MAX`] if it cannot.
    pub cursor: u64,
}

/// Indexes from `start` to `end`, both included; downwards if `start` is the higher.
#[derive(Clone, Copy)]
pub(crate) struct Span {
    pub start: u64,
    pub end: u64,
}

impl Span {
    pub(crate) fn len(self) -> u64 {
        self.start.abs_diff(self.end) + 1
    }

    pub(crate) fn reversed(self) -> Span {
        Span {
            start: self.end,
            end: self.start,
        }
    }
}

impl Array {
    /// The index after the highest element.
    pub(crate) fn end(&self) -> u64 {
        self.tree.last().map_or(0, |last| last + 1)
    }

    /// The elements in a span, in its direction.
    pub(crate) fn elements(&self, Span { start, end }: Span) -> impl Iterator<Item = Element<'_>> {
        let mut upwards = (start <= end).then(|| self.tree.upwards(start));
        let mut downwards = (start > end).then(|| self.tree.downwards(start));
        core::iter::from_fn(
            #[inline(always)]
            move || match &mut upwards {
                Some(upwards) => upwards.next().filter(|it| it.0 <= end),
                None => downwards.as_mut()?.next().filter(|it| it.0 >= end),
            },
        )
    }

    /// The `count` indexes up to `newest`, the oldest first, as a ring has them: before 0 comes the highest index.
    pub(crate) fn latest(&self, newest: u64, count: u64) -> [Option<Span>; 2] {
        let ending = |end: u64, len: u64| {
            let start = end - len.checked_sub(1)?;
            Some(Span { start, end })
        };
        let unwrapped = count.min(newest + 1);
        [
            ending(self.end() - 1, count - unwrapped),
            ending(newest, unwrapped),
        ]
    }
}

impl RegisteredCollection for Array {}

impl DataType for Array {
    fn info(&self) -> &'static TypeInfo {
        &ARRAY
    }

    fn len(&self) -> usize {
        self.tree.count
    }

    fn is_empty(&self) -> bool {
        self.tree.count == 0
    }

    fn memory(&self) -> usize {
        self.tree.bytes
    }

    fn copy(&self) -> Box<dyn DataType> {
        Box::new(self.clone())
    }

    fn digest(&self, add: &mut dyn FnMut(&[&[u8]])) {
        let mut after = 0;
        for (index, value) in self.tree.upwards(0) {
            match index - after {
                holes @ ..=HOLES_DIGESTED => (0..holes).for_each(|_| add(&[b"(null)"])),
                holes => add(&[b"(null)", &holes.to_be_bytes()]),
            }
            add(&[value]);
            after = index + 1;
        }
    }

    fn digest_structure(&self, add: &mut dyn FnMut(&[&[u8]])) {
        add(&[&self.cursor.to_be_bytes(), &self.end().to_be_bytes()]);
    }

    fn allocations(&self) -> usize {
        self.tree.nodes
    }

    fn free_step(&mut self, mut budget: usize) -> bool {
        self.tree.free(&mut budget)
    }

    fn defrag(&mut self, from: usize, mover: &mut Mover<'_>) -> Option<usize> {
        Some(self.tree.defrag(from, mover)).filter(|&next| next < self.tree.count)
    }

    fn save(self: Rc<Self>, _: &[u8], _: Purpose) -> Box<dyn Saver> {
        Box::new(ArraySaver::new(self))
    }

    fn preview(&self, most: usize, show: &mut ShowElement<'_>) {
        for (index, value) in self.tree.upwards(0).take(most) {
            show(index.to_string().as_bytes(), Some(value));
        }
    }

    fn invariants(&self) {
        self.tree.invariants();
    }
}
