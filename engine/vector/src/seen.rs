//! The elements that a search has seen.

use alloc::vec;
use alloc::vec::Vec;

use hashbrown::HashSet;

use super::NearElement;

/// The largest graph for a bit set: clearing a bit for each element is faster than hashing those that a usual search sees.
const MOST_BITS: usize = 1 << 22;

pub(crate) enum Seen {
    Bits(Vec<u64>),
    Hashed(HashSet<u32>),
}

impl Seen {
    /// An empty set for a graph with this number of elements.
    pub(crate) fn new(elements: usize) -> Seen {
        match elements {
            ..=MOST_BITS => Seen::Bits(vec![0; elements.div_ceil(64)]),
            _ => Seen::Hashed(HashSet::with_capacity(3000)),
        }
    }

    /// Returns whether the element is new.
    #[inline]
    pub(crate) fn add(&mut self, element: u32) -> bool {
        match self {
            Seen::Bits(words) => {
                let (word, bit) = (&mut words[element as usize / 64], 1 << (element % 64));
                let new = *word & bit == 0;
                *word |= bit;
                new
            }
            Seen::Hashed(elements) => elements.insert(element),
        }
    }

    /// Adds elements, and replaces the content of `new` by those that are new.
    #[inline]
    pub(crate) fn add_all(&mut self, elements: &[u32], new: &mut Vec<NearElement>) {
        new.resize(elements.len(), NearElement::unmeasured(0));
        let mut count = 0;
        for &element in elements {
            // Without a branch, which could not be predicted.
            new[count] = NearElement::unmeasured(element);
            count += usize::from(self.add(element));
        }
        new.truncate(count);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::collections::BTreeSet;
    use proptest::collection::vec;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn each_element_is_new_once(lists in vec(vec(1..200usize, 0..40), 0..10)) {
            for elements in [199, MOST_BITS, MOST_BITS + 1] {
                let (mut seen, mut model, mut new) = (Seen::new(elements), BTreeSet::new(), Vec::new());
                for list in &lists {
                    let mut list: Vec<u32> = list.iter().map(|back| (elements - back) as u32).collect();
                    seen.add_all(&list, &mut new);
                    list.retain(|element| model.insert(*element));
                    prop_assert!(new.iter().map(|it| it.element()).eq(list));
                }
            }
        }
    }
}
