//! How the graph compares its elements, which it knows only by number.

use alloc::vec::Vec;

use smallvec::SmallVec;

use super::paged::Paged;
use super::{Code, NearElement};

/// The distances between elements.
pub trait Metric {
    /// The distance of two elements: the same both ways, and never NaN.
    fn between(&self, a: u32, b: u32) -> f32;

    /// Whether two elements have equal vectors.
    fn are_twins(&self, a: u32, b: u32) -> bool;

    /// Sets the distance of each of `others` to that from one element.
    fn measure(&self, from: u32, others: &mut [NearElement]);

    /// Some elements with their distances from one.
    fn measured(&self, from: u32, others: impl Iterator<Item = u32>) -> SmallVec<NearElement, 32> {
        let mut others: SmallVec<_, _> = others.map(NearElement::unmeasured).collect();
        self.measure(from, &mut others);
        others
    }

    /// The one of some elements that is nearest to another.
    fn nearest(&self, to: u32, others: impl Iterator<Item = u32>) -> Option<NearElement> {
        self.measured(to, others).into_iter().min()
    }

    /// Chooses the links of a new element on a level from `near`, which is sorted; no more than the level's capacity.
    ///
    /// By default `m`: first those that are nearer to the new one than to each other, so that the links lead into all
    /// directions, then the nearest of the rest.
    fn choose(&self, near: &[NearElement], _level: usize, m: usize) -> Vec<NearElement> {
        let (mut chosen, mut rest): (Vec<NearElement>, Vec<NearElement>) = (Vec::new(), Vec::new());
        for found in near {
            if chosen.len() == m {
                return chosen;
            }
            let apart = |other: &NearElement| {
                self.between(found.element(), other.element()) > found.distance()
            };
            if chosen.iter().all(apart) {
                chosen.push(*found);
            } else {
                rest.push(*found);
            }
        }
        rest.truncate(m - chosen.len());
        chosen.extend(rest);
        chosen
    }
}

impl Metric for Paged<Code> {
    #[inline]
    fn between(&self, a: u32, b: u32) -> f32 {
        self.at(a).distance(self.at(b))
    }

    fn are_twins(&self, a: u32, b: u32) -> bool {
        self.at(a).is_same(self.at(b))
    }

    fn measure(&self, from: u32, others: &mut [NearElement]) {
        measure(self, self.at(from), others);
    }
}

/// Sets the distance of each of some elements to that from the query.
pub(crate) fn measure(vectors: &Paged<Code>, query: &Code, elements: &mut [NearElement]) {
    const AT_A_TIME: usize = 32;
    elements
        .iter()
        .for_each(|it| vectors.prefetch(it.element()));
    for elements in elements.chunks_mut(AT_A_TIME) {
        let others = elements.iter().map(|it| vectors.at(it.element()));
        let distances: [f32; AT_A_TIME] = query.distances(others);
        for (element, distance) in elements.iter_mut().zip(&distances) {
            element.set_distance(*distance);
        }
    }
}
