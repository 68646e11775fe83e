//! Searches for the elements nearest to a vector. A search can be interrupted after every few comparisons.

use alloc::collections::BinaryHeap;
use alloc::vec::Vec;
use core::cmp::Reverse;
use core::ops::Range;

use super::graph::{Graph, NearElement};
use super::metric::{Metric, measure};
use super::seen::Seen;
use super::{Code, Filter, VectorSet};

/// The initial capacity of the heaps, which is enough for the usual efforts.
const RESERVED: usize = 256;

/// What a search looks for.
#[derive(Clone, Copy, Debug)]
pub struct Search<'a> {
    /// The number of results.
    pub count: usize,
    /// The number of candidates that the search keeps (HNSW's `ef`); more give better results.
    pub effort: usize,
    /// Only elements that pass this filter are results.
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

    /// Whether the search scans all elements. In a small set that is no slower than the graph.
    fn compares_all(&self, set: &VectorSet) -> bool {
        self.exact || set.len() <= self.kept().saturating_mul(2)
    }

    /// The number of candidates that a search of the graph keeps.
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
    Elements(Scan),
    Graph(Exploration<'a>),
}

impl<'a> Searching<'a> {
    /// Begins a search for a vector of `dim` dimensions.
    pub fn new(set: &'a VectorSet, vector: &[f32], search: Search<'a>) -> Searching<'a> {
        let (query, _) = Code::new(vector, set.shape.quantisation);
        let (best, left) = if search.compares_all(set) {
            (
                Best::new(search.count),
                Left::Elements(Scan::new(set.len())),
            )
        } else {
            let mut best = Best::new(search.kept());
            let mut exploration = Exploration::new(&set.graph, 0, search.tries, search.kept());
            let start = (set.graph).approach(0, &|found| measure(&set.vectors, &query, found));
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
        let measure = |found: &mut [NearElement]| measure(&self.set.vectors, &self.query, found);
        let accepts = |number| self.search.accepts(self.set, number);
        match &mut self.left {
            Left::Graph(exploration) => {
                exploration.advance(&mut self.best, &measure, &self.set.vectors, &accepts)
            }
            Left::Elements(scan) => {
                let found = scan.next(&measure)?;
                if self.best.has_room_for(found) && accepts(found.element()) {
                    self.best.add(found);
                }
                Some(1)
            }
        }
    }

    /// The nearest elements, in any order. They may be more than were asked for.
    pub fn into_found(self) -> Vec<NearElement> {
        let mut found = self.best.heap.into_vec();
        if let Left::Graph(exploration) = self.left {
            found.extend(exploration.twins.heap);
        }
        found
    }
}

/// A search of a graph whose vectors the caller keeps. `measure` sets the distances of elements from the query, and
/// `accepts` says which elements may be found.
pub struct GraphSearch<'a> {
    best: Best,
    exploration: Exploration<'a>,
}

impl<'a> GraphSearch<'a> {
    /// Begins a search that keeps `effort` candidates.
    pub fn new(
        graph: &'a Graph,
        effort: usize,
        measure: &impl Fn(&mut [NearElement]),
        accepts: &impl Fn(u32) -> bool,
    ) -> GraphSearch<'a> {
        let mut best = Best::new(effort);
        let mut exploration = Exploration::new(graph, 0, usize::MAX, effort);
        exploration.start_at(graph.approach(0, measure).as_slice(), &mut best, accepts);
        GraphSearch { best, exploration }
    }

    /// Compares some elements, and returns how many; `None` if the search has ended.
    #[inline]
    pub fn advance(
        &mut self,
        measure: &impl Fn(&mut [NearElement]),
        metric: &impl Metric,
        accepts: &impl Fn(u32) -> bool,
    ) -> Option<usize> {
        (self.exploration).advance(&mut self.best, measure, metric, accepts)
    }

    /// The nearest elements, in any order: up to `effort`, and as many of their twins.
    pub fn into_found(self) -> Vec<NearElement> {
        let mut found = self.best.heap.into_vec();
        found.extend(self.exploration.twins.heap);
        found
    }
}

/// Goes through all elements, and measures some at a time.
struct Scan {
    unmeasured: Range<u32>,
    /// Measured elements that are not returned yet, in reverse order.
    measured: Vec<NearElement>,
}

impl Scan {
    fn new(elements: usize) -> Scan {
        Scan {
            unmeasured: 0..elements as u32,
            measured: Vec::new(),
        }
    }

    #[inline]
    fn next(&mut self, measure: &impl Fn(&mut [NearElement])) -> Option<NearElement> {
        const AT_A_TIME: usize = 16;
        if self.measured.is_empty() {
            let elements = self.unmeasured.by_ref().take(AT_A_TIME);
            self.measured.extend(elements.map(NearElement::unmeasured));
            measure(&mut self.measured);
            self.measured.reverse();
        }
        self.measured.pop()
    }
}

/// The nearest elements so far.
pub(crate) struct Best {
    count: usize,
    /// The heap's order decides in how many steps VSIM sorts the result, which a replay must repeat.
    heap: BinaryHeap<NearElement>,
}

impl Best {
    /// An empty collection that keeps up to `count` elements.
    pub(crate) fn new(count: usize) -> Best {
        let heap = BinaryHeap::with_capacity(count.min(RESERVED));
        Best { count, heap }
    }

    /// The elements, nearest first.
    pub(crate) fn into_sorted(self) -> Vec<NearElement> {
        self.heap.into_sorted_vec()
    }

    #[inline]
    fn has_room_for(&self, found: NearElement) -> bool {
        self.heap.len() < self.count || self.heap.peek().is_some_and(|worst| found <= *worst)
    }

    /// Like [`Best::has_room_for`], but not for one that is as far as the farthest.
    fn is_improved_by(&self, found: NearElement) -> bool {
        let is_nearer = |worst: &NearElement| found.distance() < worst.distance();
        self.heap.len() < self.count || self.heap.peek().is_some_and(is_nearer)
    }

    #[inline]
    fn add(&mut self, found: NearElement) {
        if self.heap.len() >= self.count {
            self.heap.pop();
        }
        self.heap.push(found);
    }
}

/// A best-first search of one level: it always follows the links of the nearest element that it has not expanded.
pub(crate) struct Exploration<'a> {
    graph: &'a Graph,
    level: usize,
    seen: Seen,
    open: BinaryHeap<Reverse<NearElement>>,
    /// The elements that the last `advance` has seen for the first time.
    reached: Vec<NearElement>,
    /// The nearest elements that were reached from their twins. They are kept apart: among the others they would fill all
    /// places, and the search would end at the first vector that many elements have.
    twins: Best,
    /// About how many more elements the filter may be asked.
    tries: usize,
}

impl<'a> Exploration<'a> {
    /// `twins`: the most candidates to keep among the elements that are reached from their twins.
    pub(crate) fn new(
        graph: &'a Graph,
        level: usize,
        tries: usize,
        twins: usize,
    ) -> Exploration<'a> {
        Exploration {
            graph,
            level,
            seen: Seen::new(graph.len()),
            open: BinaryHeap::with_capacity(RESERVED),
            reached: Vec::new(),
            twins: Best::new(twins),
            tries,
        }
    }

    pub(crate) fn start_at(
        &mut self,
        starts: &[NearElement],
        best: &mut Best,
        accepts: &impl Fn(u32) -> bool,
    ) {
        for start in starts {
            self.seen.add(start.element());
            self.visit(*start, false, best, accepts);
        }
    }

    /// Follows the links of one element. Returns how many it has compared; `None` if no nearer ones are to be found.
    #[inline]
    pub(crate) fn advance(
        &mut self,
        best: &mut Best,
        measure: &impl Fn(&mut [NearElement]),
        metric: &impl Metric,
        accepts: &impl Fn(u32) -> bool,
    ) -> Option<usize> {
        let Reverse(next) = self.open.pop().filter(|next| best.has_room_for(next.0))?;
        let links = self.graph.links(next.element(), self.level);
        self.seen.add_all(links, &mut self.reached);
        if let Some(Reverse(probably_next)) = self.open.peek() {
            self.graph
                .prefetch_links(probably_next.element(), self.level);
        }
        measure(&mut self.reached);
        for at in 0..self.reached.len() {
            let found = self.reached[at];
            let is_twin = found.distance() == next.distance()
                && metric.are_twins(next.element(), found.element());
            if !self.visit(found, is_twin, best, accepts) {
                self.open.clear();
                return Some(at + 1);
            }
        }
        Some(self.reached.len())
    }

    /// Takes an element as a candidate. Returns false if the filter's tries are used up.
    #[inline]
    fn visit(
        &mut self,
        found: NearElement,
        is_twin: bool,
        best: &mut Best,
        accepts: &impl Fn(u32) -> bool,
    ) -> bool {
        if !best.has_room_for(found) || (is_twin && !self.twins.is_improved_by(found)) {
            return true;
        }
        self.graph.prefetch_node(found.element());
        self.open.push(Reverse(found));
        if accepts(found.element()) {
            let kept = if is_twin { &mut self.twins } else { best };
            kept.add(found);
        }
        self.tries = self.tries.saturating_sub(1);
        self.tries > 0
    }
}
