//! Searches for the elements nearest to a vector. A search can be interrupted after every few comparisons.

use alloc::collections::BinaryHeap;
use alloc::vec;
use alloc::vec::Vec;
use core::cmp::Reverse;
use core::ops::Range;

use super::graph::{Found, Graph};
use super::{Code, Filter, VectorSet, same};

/// What a search looks for.
#[derive(Clone, Copy, Debug)]
pub struct Search<'a> {
    /// How many elements.
    pub count: usize,
    /// How many of the nearest elements the search keeps in mind; more find better ones.
    pub effort: usize,
    /// Which elements.
    pub filter: Option<&'a Filter>,
    /// The most elements that are looked at for the filter.
    pub tries: usize,
    /// Whether all elements are compared.
    pub exact: bool,
}

impl Search<'_> {
    /// About how many elements of a set it compares, at most.
    pub fn comparisons(&self, set: &VectorSet) -> usize {
        if self.compares_all(set) {
            return set.len();
        }
        let visited = self.filter.map_or(self.kept(), |_| self.tries);
        set.len().min(visited.saturating_mul(2 * set.shape.m))
    }

    /// For few elements that is not slower than the graph.
    fn compares_all(&self, set: &VectorSet) -> bool {
        self.exact || set.len() <= self.kept().saturating_mul(2)
    }

    /// How many elements a search of the graph keeps in mind.
    fn kept(&self) -> usize {
        self.effort.max(self.count)
    }

    fn accepts(&self, set: &VectorSet, number: u32) -> bool {
        self.filter.is_none_or(|filter| {
            let attributes = set.element(number).attributes.as_ref();
            attributes.is_some_and(|attributes| filter.accepts(attributes))
        })
    }
}

/// A search under way.
pub struct Searching<'a> {
    set: &'a VectorSet,
    query: Code,
    search: Search<'a>,
    best: Best,
    left: Left<'a>,
}

/// What a search has yet to compare.
enum Left<'a> {
    Elements(Range<u32>),
    Graph(Exploration<'a>),
}

impl<'a> Searching<'a> {
    /// Begins a search for a vector of `dim` dimensions.
    pub fn new(set: &'a VectorSet, vector: &[f32], search: Search<'a>) -> Searching<'a> {
        let (query, _) = Code::new(vector, set.shape.quantisation);
        let (best, left) = if search.compares_all(set) {
            (Best::new(search.count), Left::Elements(0..set.len() as u32))
        } else {
            let mut best = Best::new(search.kept());
            let mut exploration = Exploration::new(&set.graph, 0, search.tries, search.kept());
            let start = (set.graph).approach(0, &|number| set.code(number).distance(&query));
            let accepts = |number| search.accepts(set, number);
            exploration.start_at(start.as_slice(), &mut best, &accepts);
            (best, Left::Graph(exploration))
        };
        Searching {
            set,
            query,
            search,
            best,
            left,
        }
    }

    /// Compares some elements, and returns how many; `None` if the search has ended.
    #[inline]
    pub fn advance(&mut self) -> Option<usize> {
        let to = |number| self.set.code(number).distance(&self.query);
        let accepts = |number| self.search.accepts(self.set, number);
        match &mut self.left {
            Left::Graph(exploration) => {
                exploration.advance(&mut self.best, &to, &same(&self.set.vectors), &accepts)
            }
            Left::Elements(elements) => {
                let element = elements.next()?;
                let found = Found::new(to(element), element);
                if self.best.has_room_for(found) && accepts(element) {
                    self.best.add(found);
                }
                Some(1)
            }
        }
    }

    /// The nearest elements, in any order. They may be more than were asked for.
    pub fn into_found(self) -> Vec<Found> {
        let mut found = self.best.heap.into_vec();
        if let Left::Graph(exploration) = self.left {
            found.extend(exploration.twins.heap);
        }
        found
    }
}

/// The nearest elements so far.
pub(super) struct Best {
    count: usize,
    heap: BinaryHeap<Found>,
}

impl Best {
    /// For up to `count` elements.
    pub fn new(count: usize) -> Best {
        let heap = BinaryHeap::new();
        Best { count, heap }
    }

    /// The nearest first.
    pub fn into_sorted(self) -> Vec<Found> {
        self.heap.into_sorted_vec()
    }

    #[inline]
    fn has_room_for(&self, found: Found) -> bool {
        self.heap.len() < self.count || self.heap.peek().is_some_and(|worst| found <= *worst)
    }

    /// Like [`Best::has_room_for`], but not for one that is as far as the farthest.
    fn is_improved_by(&self, found: Found) -> bool {
        let is_nearer = |worst: &Found| found.distance() < worst.distance();
        self.heap.len() < self.count || self.heap.peek().is_some_and(is_nearer)
    }

    #[inline]
    fn add(&mut self, found: Found) {
        if self.heap.len() >= self.count {
            self.heap.pop();
        }
        self.heap.push(found);
    }
}

/// Looks around on one level of a graph, from the nearest element whose links it has not followed.
pub(super) struct Exploration<'a> {
    graph: &'a Graph,
    level: usize,
    seen: Seen,
    open: BinaryHeap<Reverse<Found>>,
    /// The nearest elements that were reached from their twins. They are kept apart: among the others they would fill all
    /// places, and the search would end at the first vector that many elements have.
    twins: Best,
    /// About how many more elements the filter may be asked.
    tries: usize,
}

impl<'a> Exploration<'a> {
    /// `twins`: how many elements that are reached from their twins it keeps in mind.
    pub fn new(graph: &'a Graph, level: usize, tries: usize, twins: usize) -> Exploration<'a> {
        Exploration {
            graph,
            level,
            seen: Seen::new(graph.len()),
            open: BinaryHeap::new(),
            twins: Best::new(twins),
            tries,
        }
    }

    pub fn start_at(&mut self, starts: &[Found], best: &mut Best, accepts: &impl Fn(u32) -> bool) {
        for start in starts {
            self.seen.add(start.element());
            self.visit(*start, false, best, accepts);
        }
    }

    /// Follows the links of one element. Returns how many it has compared; `None` if no nearer ones are to be found.
    #[inline]
    pub fn advance(
        &mut self,
        best: &mut Best,
        to: &impl Fn(u32) -> f32,
        same: &impl Fn(u32, u32) -> bool,
        accepts: &impl Fn(u32) -> bool,
    ) -> Option<usize> {
        let Reverse(next) = self.open.pop().filter(|next| best.has_room_for(next.0))?;
        let mut compared = 0;
        for &link in self.graph.links(next.element(), self.level) {
            if !self.seen.add(link) {
                continue;
            }
            compared += 1;
            let found = Found::new(to(link), link);
            let is_twin = found.distance() == next.distance() && same(next.element(), link);
            if !self.visit(found, is_twin, best, accepts) {
                self.open.clear();
                break;
            }
        }
        Some(compared)
    }

    /// Returns false if that was the last try.
    #[inline]
    fn visit(
        &mut self,
        found: Found,
        is_twin: bool,
        best: &mut Best,
        accepts: &impl Fn(u32) -> bool,
    ) -> bool {
        if !best.has_room_for(found) || (is_twin && !self.twins.is_improved_by(found)) {
            return true;
        }
        self.open.push(Reverse(found));
        if accepts(found.element()) {
            let kept = if is_twin { &mut self.twins } else { best };
            kept.add(found);
        }
        self.tries = self.tries.saturating_sub(1);
        self.tries > 0
    }
}

/// The elements that a search has seen.
struct Seen(Vec<u64>);

impl Seen {
    fn new(elements: usize) -> Seen {
        Seen(vec![0; elements.div_ceil(64)])
    }

    /// Returns whether the element is new.
    #[inline]
    fn add(&mut self, element: u32) -> bool {
        let (word, bit) = (&mut self.0[element as usize / 64], 1 << (element % 64));
        let new = *word & bit == 0;
        *word |= bit;
        new
    }
}
