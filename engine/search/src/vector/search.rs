//! Searches, in steps. One walks the graph if that promises fewer comparisons than there are candidates. Otherwise, and
//! whenever the walk takes too long or finds too little, it compares them all, which is exact.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::cmp::Ordering;

use reprise_keyspace::data::pace::{LOOKUP, Pace};
use reprise_vector::{GraphSearch, NearElement};
use smallvec::SmallVec;

use super::distance::{BATCH, Numbered};
use super::index::{State, VectorIndex};
use super::query::VectorQuery;
use super::value::Vector;

/// About this many vectors are compared for each one that a walk keeps in mind.
const COMPARED_PER_KEPT: u64 = 20;

/// The least effort for a range: with less, a walk too often ends before it gets there.
const RANGE_EFFORT: usize = 64;

/// By this factor the effort grows if it was too small.
const WIDER: usize = 4;

/// A document that was found.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Neighbour {
    /// The document's number.
    pub doc: u32,
    /// The distance of its nearest vector from the query's.
    pub distance: f64,
}

/// The documents that a search may find.
#[derive(Clone, Copy)]
pub(crate) struct Candidates<'a> {
    /// The documents that match the query's filter, in ascending order; `None` if it has none.
    pub among: Option<&'a [u32]>,
    /// Whether a document exists for this client.
    pub accepts: &'a dyn Fn(u32) -> bool,
    /// The order of documents at the same distance.
    pub order: &'a dyn Fn(u32, u32) -> Ordering,
}

impl Candidates<'_> {
    #[inline]
    fn include(&self, doc: u32) -> bool {
        self.among
            .is_none_or(|docs| docs.binary_search(&doc).is_ok())
            && (self.accepts)(doc)
    }
}

impl VectorIndex {
    /// The `k` nearest candidates, the nearest first; fewer only if there are no more.
    pub(crate) async fn nearest(
        &self,
        query: &VectorQuery,
        k: usize,
        candidates: &Candidates<'_>,
        pace: &mut Pace,
    ) -> Vec<Neighbour> {
        if k == 0 {
            return Vec::new();
        }
        let search = || Search::new(&self.state, query, candidates, k, f64::INFINITY);
        let mut effort = query.effort.max(k);
        while let Some(found) = search().walk(effort, pace).await {
            let neighbours = search().complete(&found, pace).await;
            if neighbours.len() == k {
                return neighbours;
            }
            // Several of the vectors belong to one document.
            effort = effort.saturating_mul(WIDER);
        }
        search().scan(pace).await
    }

    /// The candidates within a distance, the nearest first.
    pub(crate) async fn within(
        &self,
        query: &VectorQuery,
        radius: f64,
        candidates: &Candidates<'_>,
        pace: &mut Pace,
    ) -> Vec<Neighbour> {
        let search = || Search::new(&self.state, query, candidates, usize::MAX, radius);
        let reach = radius + radius.abs() * query.epsilon;
        let mut effort = query.effort.max(RANGE_EFFORT);
        while let Some(found) = search().walk(effort, pace).await {
            // A walk misses most among the farthest that it keeps.
            let inside = found.iter().filter(|it| f64::from(it.distance()) <= reach);
            if inside.count() <= effort / 2 {
                return search().complete(&found, pace).await;
            }
            effort = effort.saturating_mul(WIDER);
        }
        search().scan(pace).await
    }
}

struct Search<'a> {
    state: &'a State,
    query: &'a VectorQuery,
    candidates: &'a Candidates<'a>,
    /// How many documents are wanted.
    count: usize,
    /// No document beyond this distance is wanted. It falls once `count` nearer ones are known.
    bound: f64,
    /// In any order, and perhaps a document more than once.
    nearest: Vec<Neighbour>,
}

impl<'a> Search<'a> {
    fn new(
        state: &'a State,
        query: &'a VectorQuery,
        candidates: &'a Candidates<'a>,
        count: usize,
        bound: f64,
    ) -> Search<'a> {
        Search {
            state,
            query,
            candidates,
            count,
            bound,
            nearest: Vec::new(),
        }
    }

    /// At least `effort` near vectors of candidates from the graph; `None` if they had better all be compared.
    async fn walk(&self, effort: usize, pace: &mut Pace) -> Option<Vec<NearElement>> {
        let (state, space) = (self.state, self.state.options.space);
        let mut budget = self.budget_of_walk(effort)?;
        let metric = Numbered::new(space, &state.vectors);
        let measure = |found: &mut [NearElement]| metric.measure_from(&self.query.vector, found);
        let accepts = |number| self.candidates.include(state.vectors.at(number).doc);
        let mut walk = GraphSearch::new(&state.graph, effort, &measure, &accepts);
        while let Some(compared) = walk.advance(&measure, &metric, &accepts) {
            budget = budget.checked_sub(compared)?;
            pace.spend(1 + space.units(compared)).await;
        }
        Some(walk.into_found()).filter(|found| found.len() >= effort)
    }

    /// The most comparisons that a walk is worth; `None` if it will probably need more.
    fn budget_of_walk(&self, effort: usize) -> Option<usize> {
        let (all, linked, docs) = (
            self.state.vectors.len(),
            self.state.graph.len(),
            self.state.docs,
        );
        if self.query.is_exact || linked == 0 {
            return None;
        }
        let candidates = self
            .candidates
            .among
            .map_or(docs, |among| among.len().min(docs));
        let scanned = (candidates as u64 * all as u64 / docs as u64) as usize;
        // What is not linked is looked at in addition.
        let budget = scanned.checked_sub(all - linked)?;
        // A walk passes through the others to find as many candidates.
        let passed = (effort as u64)
            .saturating_mul(docs as u64)
            .checked_div(candidates as u64)?;
        (passed.saturating_mul(COMPARED_PER_KEPT) < budget as u64).then_some(budget)
    }

    /// The result from what a walk has found, and from the vectors that are not linked yet.
    async fn complete(mut self, found: &[NearElement], pace: &mut Pace) -> Vec<Neighbour> {
        let (state, vectors) = (self.state, &self.state.vectors);
        if state.options.space.has_double_precision() {
            let found = found.iter().map(|it| vectors.at(it.element()));
            self.compare(found, pace).await;
        } else {
            for it in found {
                self.offer(vectors.at(it.element()).doc, it.distance().into());
                pace.spend(1).await;
            }
        }
        let unlinked = state.graph.len() as u32..vectors.len() as u32;
        self.compare(unlinked.map(|it| vectors.at(it)), pace).await;
        self.finish(pace).await
    }

    /// The result from comparing all candidates.
    async fn scan(mut self, pace: &mut Pace) -> Vec<Neighbour> {
        let state = self.state;
        match self.candidates.among {
            Some(docs) => {
                for docs in docs.chunks(BATCH) {
                    let vectors = docs.iter().flat_map(|doc| state.vectors_of(*doc));
                    self.compare(vectors, pace).await;
                    pace.spend(docs.len() * LOOKUP / 4).await;
                }
            }
            None => self.compare(state.vectors.iter(), pace).await,
        }
        self.finish(pace).await
    }

    async fn compare(&mut self, mut vectors: impl Iterator<Item = &'a Vector>, pace: &mut Pace) {
        let space = self.state.options.space;
        loop {
            let batch: SmallVec<_, BATCH> = vectors.by_ref().take(BATCH).collect();
            if batch.is_empty() {
                return;
            }
            let distances: [f64; BATCH] = space.distances(&self.query.vector, &batch);
            for (vector, distance) in batch.iter().zip(distances) {
                self.offer(vector.doc, distance);
            }
            pace.spend(space.units(batch.len())).await;
            if self.nearest.len() / 2 >= self.count {
                self.trim(pace).await;
            }
        }
    }

    #[inline]
    fn offer(&mut self, doc: u32, distance: f64) {
        if distance <= self.bound && self.candidates.include(doc) {
            self.nearest.push(Neighbour { doc, distance });
        }
    }

    /// Sorts what was found, and keeps the wanted documents, each once.
    async fn trim(&mut self, pace: &mut Pace) {
        let (order, has_several) = (self.candidates.order, self.state.has_several());
        let sorted = match has_several {
            true => self.nearest.len(),
            false => self.count.min(self.nearest.len()),
        };
        let compare = |a: &Neighbour, b: &Neighbour| {
            (a.distance.total_cmp(&b.distance)).then_with(|| order(a.doc, b.doc))
        };
        pace.sort(&mut self.nearest, 0..sorted, compare).await;
        if has_several {
            let mut seen = BTreeSet::new();
            for neighbour in core::mem::take(&mut self.nearest) {
                if self.nearest.len() < self.count && seen.insert(neighbour.doc) {
                    self.nearest.push(neighbour);
                }
                pace.spend(LOOKUP / 4).await;
            }
        }
        self.nearest.truncate(self.count);
        if let Some(last) = self.nearest.get(self.count - 1) {
            self.bound = last.distance;
        }
    }

    async fn finish(mut self, pace: &mut Pace) -> Vec<Neighbour> {
        self.trim(pace).await;
        self.nearest
    }
}
