//! The value of a key that holds a vector set.

use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::string::ToString;
use alloc::vec::Vec;
use core::ops::{Deref, DerefMut};

use reprise_base::data_type::{DataType, Format, Mover, Purpose, Saver, ShowElement, TypeInfo};
use reprise_keyspace::store::RegisteredCollection;
use reprise_vector::VectorSet;

use crate::codec;

/// The type of vector sets.
pub(crate) const VECTOR_SET: TypeInfo = TypeInfo {
    name: "vectorset",
    encoding: "raw",
    format: Format::Module { version: 0 },
    load: |version| (version == 0).then(codec::loader),
    expected: "the elements of a vector set",
    damaged: "Vector set integrity check failed.",
};

/// A vector set as the store holds it.
#[derive(Clone, Debug, Default)]
pub(crate) struct StoredSet(pub VectorSet);

impl Deref for StoredSet {
    type Target = VectorSet;

    fn deref(&self) -> &VectorSet {
        &self.0
    }
}

impl DerefMut for StoredSet {
    fn deref_mut(&mut self) -> &mut VectorSet {
        &mut self.0
    }
}

impl RegisteredCollection for StoredSet {}

impl DataType for StoredSet {
    fn info(&self) -> &'static TypeInfo {
        &VECTOR_SET
    }

    fn len(&self) -> usize {
        self.0.len()
    }

    fn is_empty(&self) -> bool {
        self.0.is_empty()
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
        let [len, dim] = [self.0.len(), self.shape().dim].map(|number| number.to_string());
        add(&[len.as_bytes(), dim.as_bytes()]);
        for number in 0..self.0.len() as u32 {
            let (vector, element) = (self.code(number).to_bytes(), self.element(number));
            match &element.attributes {
                Some(attributes) => add(&[&vector, &element.name, attributes]),
                None => add(&[&vector, &element.name]),
            }
        }
    }

    fn digest_structure(&self, add: &mut dyn FnMut(&[&[u8]])) {
        for number in 0..self.0.len() as u32 {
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
        4 * self.0.len()
    }

    fn free_step(&mut self, budget: usize) -> bool {
        self.0.free_step(budget)
    }

    fn defrag(&mut self, from: usize, mover: &mut Mover<'_>) -> Option<usize> {
        self.0.defrag(from, mover)
    }

    fn save(self: Rc<Self>, _: &[u8], _: Purpose) -> Box<dyn Saver> {
        codec::saver(self)
    }

    fn preview(&self, most: usize, show: &mut ShowElement<'_>) {
        (0..self.0.len().min(most) as u32)
            .for_each(|number| show(&self.element(number).name, None));
    }

    fn invariants(&self) {
        self.0.invariants();
    }
}
