//! Vector sets under the contract.
//!
//! Their value and codec are in this crate, unlike those of other registered types: released programs get vector sets
//! from a [`Decoder`](crate::rdb::Decoder) to which they have given no types. All else is in `reprise-vectorset`.

mod codec;

use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::string::ToString;
use alloc::vec::Vec;

use super::{DataType, Format, Mover, Purpose, Saver, ShowElement, TypeInfo};
use crate::value::vector::VectorSet;

/// The type of vector sets.
pub const VECTOR_SET: TypeInfo = TypeInfo {
    name: "vectorset",
    encoding: "raw",
    format: Format::Module { version: 0 },
    load: |version| (version == 0).then(codec::loader),
    expected: "the elements of a vector set",
    damaged: "Vector set integrity check failed.",
};

impl DataType for VectorSet {
    fn info(&self) -> &'static TypeInfo {
        &VECTOR_SET
    }

    fn len(&self) -> usize {
        self.len()
    }

    fn is_empty(&self) -> bool {
        self.is_empty()
    }

    fn memory(&self) -> usize {
        self.memory_bytes()
    }

    /// Vector sets have always been accounted with less overhead than other types.
    fn accounted_bytes(&self) -> usize {
        self.memory_bytes() + size_of::<Self>() + 16
    }

    fn copy(&self) -> Box<dyn DataType> {
        Box::new(self.clone())
    }

    fn digest(&self, add: &mut dyn FnMut(&[&[u8]])) {
        let [len, dim] = [self.len(), self.shape().dim].map(|number| number.to_string());
        add(&[len.as_bytes(), dim.as_bytes()]);
        for number in 0..self.len() as u32 {
            let (vector, element) = (self.code(number).to_bytes(), self.element(number));
            match &element.attributes {
                Some(attributes) => add(&[&vector, &element.name, attributes]),
                None => add(&[&vector, &element.name]),
            }
        }
    }

    fn digest_structure(&self, add: &mut dyn FnMut(&[&[u8]])) {
        for number in 0..self.len() as u32 {
            let (element, at) = (self.element(number), number.to_le_bytes());
            add(&[&at, &element.name, &element.norm.to_le_bytes()]);
            for level in 0..=self.graph().level(number) {
                let links = self.graph().links(number, level).iter();
                let links: Vec<u8> = links.flat_map(|id| id.to_le_bytes()).collect();
                add(&[&at, &[level as u8], &links]);
            }
        }
    }

    fn allocations(&self) -> usize {
        4 * self.len()
    }

    fn free_step(&mut self, budget: usize) -> bool {
        self.free_step(budget)
    }

    fn defrag(&mut self, from: usize, mover: &mut Mover<'_>) -> Option<usize> {
        self.defrag(from, mover)
    }

    fn save(self: Rc<Self>, _: &[u8], _: Purpose) -> Box<dyn Saver> {
        codec::saver(self)
    }

    fn preview(&self, most: usize, show: &mut ShowElement<'_>) {
        (0..self.len().min(most) as u32).for_each(|number| show(&self.element(number).name, None));
    }

    fn invariants(&self) {
        self.invariants();
    }
}
