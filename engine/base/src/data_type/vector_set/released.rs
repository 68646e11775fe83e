//! The methods with which [`AnyValue`] was released, under the name `VectorSet`. The engine calls none of them.

use alloc::vec::Vec;

use crate::data_type::AnyValue;
use crate::value::vector::graph::Graph;
use crate::value::vector::{Change, Code, Element, Found, Links, Name, Search, Shape, VectorSet};

const ONLY_SETS: &str = "released programs get no other type than vector sets";

/// Methods that pass their arguments on to the method of [`VectorSet`] with the same name.
macro_rules! forward {
    ($(fn $name:ident(&self $(, $arg:ident: $ty:ty)*) -> $result:ty;)*) => {
        $(pub fn $name(&self $(, $arg: $ty)*) -> $result {
            self.vector_set().$name($($arg),*)
        })*
    };
    ($(fn $name:ident(&mut self $(, $arg:ident: $ty:ty)*) -> $result:ty;)*) => {
        $(pub fn $name(&mut self $(, $arg: $ty)*) -> $result {
            self.downcast_mut::<VectorSet>().expect(ONLY_SETS).$name($($arg),*)
        })*
    };
}

#[doc(hidden)]
impl AnyValue {
    pub fn new(shape: Shape) -> AnyValue {
        AnyValue::holding(VectorSet::new(shape))
    }

    pub(super) fn vector_set(&self) -> &VectorSet {
        self.downcast().expect(ONLY_SETS)
    }

    forward! {
        fn shape(&self) -> &Shape;
        fn described(&self) -> usize;
        fn added(&self) -> u64;
        fn uid(&self) -> u64;
        fn find(&self, name: &[u8]) -> Option<u32>;
        fn element(&self, number: u32) -> &Element;
        fn code(&self, number: u32) -> &Code;
        fn names_from(&self, first: &[u8]) -> impl Iterator<Item = &Name>;
        fn graph(&self) -> &Graph;
        fn farthest_link(&self, number: u32, level: usize) -> (u32, f32);
        fn vector(&self, number: u32) -> Vec<f32>;
        fn search(&self, vector: &[f32], search: &Search<'_>) -> Vec<Found>;
        fn memory_bytes(&self) -> usize;
    }

    forward! {
        fn add(&mut self, name: &[u8], vector: &[f32], effort: usize, attributes: Option<&[u8]>) -> Change;
        fn restore(&mut self, name: &[u8], code: (Code, f32), attributes: &[u8], ground: Links, above: Vec<Links>) -> bool;
        fn renumber_links(&mut self, renumber: &impl Fn(u32) -> Option<u32>) -> bool;
        fn remove(&mut self, name: &[u8]) -> bool;
        fn describe(&mut self, number: u32, attributes: &[u8]) -> bool;
    }
}

impl Default for AnyValue {
    fn default() -> AnyValue {
        AnyValue::holding(VectorSet::default())
    }
}
