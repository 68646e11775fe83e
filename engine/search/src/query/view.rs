//! An index as one command sees it, and the hits of a query in it.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::cell::OnceCell;
use core::cmp::Ordering;

use reprise_keyspace::data::error::CommandError;
use reprise_keyspace::data::pace::{LOOKUP, Pace};
use reprise_keyspace::module::query::Scope;

use super::evaluate::{Among, Evaluator, documents};
use super::key_order;
use super::matches::{Lookup, Match, Union, retain};
use super::plan::{Plan, PlanOperator};
use super::positions::Positions;
use super::profile::Profile;
use super::score::{Scorer, Scoring};
use super::tree::{Kind, Nearest, Query};
use crate::index::{DocumentId, SearchIndex};
use crate::vector::{Candidates, Neighbour, VectorQuery};

/// An index as it was when a command began, without the keys that the command may not show.
pub(crate) struct View {
    pub index: SearchIndex,
    pub scope: Scope,
    /// Keys and fields that expire before this time, in Unix milliseconds, do not exist.
    pub due_before: u64,
    /// Set by FT.PROFILE.
    pub profile: OnceCell<Profile>,
}

/// All that a query has found.
pub(crate) struct Hits {
    /// In no order that is the same on all nodes; with KNN, the nearest first.
    pub matches: Vec<Match>,
    /// What BM25STD.NORM has divided the scores by.
    pub norm: Option<f64>,
    has_knn: bool,
    /// For each of [`Query::yields`], in the order of the documents.
    distances: Vec<Vec<Neighbour>>,
}

impl Hits {
    /// A hit's distance if the query has KNN.
    #[inline]
    pub(crate) fn knn_distance(&self, document: DocumentId) -> Option<f64> {
        (self.has_knn).then(|| self.distance(document, self.distances.len() - 1))?
    }

    /// A hit's distance with this index in [`Query::yields`]. It has none if it matched another part of a union.
    pub(crate) fn distance(&self, document: DocumentId, yielded: usize) -> Option<f64> {
        let all = &self.distances[yielded];
        Some(all[all.binary_search_by_key(&document, |it| it.doc).ok()?].distance)
    }
}

impl View {
    pub(crate) fn new(index: SearchIndex, scope: Scope, due_before: u64) -> View {
        View {
            index,
            scope,
            due_before,
            profile: OnceCell::new(),
        }
    }

    /// Frees what only this view has kept of the index.
    pub(crate) async fn end(mut self, pace: &mut Pace) {
        const BLOCKS: usize = 128;
        while !self.index.free_step(BLOCKS) {
            pace.spend(4 * BLOCKS).await;
        }
    }

    /// Whether [`View::shows`] holds for all documents.
    pub(crate) fn shows_all(&self) -> bool {
        self.scope.includes_all() && !self.index.may_have_deadlines()
    }

    /// Whether a key exists for this command.
    pub(crate) fn shows(&self, id: DocumentId) -> bool {
        let document = self.index.document(id);
        !document.is_due(self.due_before) && self.scope.includes(&document.key)
    }

    /// The [order](key_order) of the keys of two documents.
    #[inline]
    pub(crate) fn order(&self, a: DocumentId, b: DocumentId) -> Ordering {
        let (a, b) = (self.index.document(a), self.index.document(b));
        (a.order.cmp(&b.order)).then_with(|| key_order(&a.key, &b.key))
    }

    /// # Errors
    /// The query's patterns match too many terms.
    pub(crate) async fn run(&self, query: &Query, pace: &mut Pace) -> Result<Hits, CommandError> {
        let plan = self.plan(query, pace).await?;
        Ok(self.execute(query, &plan, pace).await)
    }

    /// The first half of [`View::run`], for those who also need the terms.
    pub(crate) async fn plan<'a>(
        &'a self,
        query: &'a Query,
        pace: &mut Pace,
    ) -> Result<Plan<'a>, CommandError> {
        Plan::new(&self.index, query, pace).await
    }

    /// The second half.
    pub(crate) async fn execute(&self, query: &Query, plan: &Plan<'_>, pace: &mut Pace) -> Hits {
        let mut evaluator = self.evaluator(query);
        let keys = match &query.in_keys {
            Some(keys) => Some(self.documents_of(keys, pace).await),
            None => None,
        };
        let is_unfiltered = query.nearest.is_some()
            && keys.is_none()
            && matches!(plan.step, PlanOperator::Leaf(Kind::All));
        let mut matches = match is_unfiltered {
            true => Vec::new(),
            false => evaluator.matches(plan, keys.as_deref(), pace).await,
        };
        let mut distances = evaluator.distances;
        if let Some(nearest) = &query.nearest {
            let filter = (!is_unfiltered).then_some(&matches[..]);
            let (found, by_document) = Box::pin(self.nearest(nearest, filter, pace)).await;
            matches = found;
            *distances.last_mut().expect("KNN yields its distance") = by_document;
        } else if !self.shows_all() {
            retain(&mut matches, 8, pace, |it| {
                self.shows(it.document).then_some(it.score)
            })
            .await;
        }
        let norm = match evaluator.scoring {
            Some(scoring) => {
                self.finish_scores(&mut matches, (query, plan), scoring, pace)
                    .await
            }
            None => None,
        };
        let has_knn = query.nearest.is_some();
        if let Some(profile) = self.profile.get() {
            Box::pin(profile.note(plan, has_knn.then_some(matches.len()), pace)).await;
        }
        Hits {
            matches,
            norm,
            has_knn,
            distances,
        }
    }

    pub(super) fn evaluator(&self, query: &Query) -> Evaluator<'_> {
        Evaluator {
            view: self,
            scoring: query.scorer.map(|it| Scoring::new(it, &self.index)),
            distances: query.yields.iter().map(|_| Vec::new()).collect(),
        }
    }

    async fn documents_of(&self, keys: &[Box<[u8]>], pace: &mut Pace) -> Vec<Match> {
        let mut union = Union::new(self.index.documents.end(), true);
        for key in keys {
            let found = self.index.find(key).map(|document| Match {
                document,
                score: 0.0,
            });
            union.add(found.as_slice(), pace).await;
            pace.spend_on(LOOKUP, key).await;
        }
        union.finish(pace).await
    }

    /// The hits of KNN with the scores of its filter, and their distances in the order of the documents.
    async fn nearest(
        &self,
        nearest: &Nearest,
        filter: Among<'_>,
        pace: &mut Pace,
    ) -> (Vec<Match>, Vec<Neighbour>) {
        let vectors = self
            .index
            .vector(nearest.field)
            .expect("the field has vectors");
        let search = async |candidates: &Candidates<'_>, pace: &mut Pace| {
            vectors
                .nearest(&nearest.vector, nearest.k, candidates, pace)
                .await
        };
        let mut found = self
            .search_vectors(nearest.field, filter, search, pace)
            .await;
        let mut matches = Vec::with_capacity(found.len());
        for &Neighbour { doc: document, .. } in &found {
            let score = filter.and_then(|it| Lookup(it).score(document));
            matches.push(Match {
                document,
                score: score.unwrap_or(0.0),
            });
            pace.spend(2).await;
        }
        pace.sort(&mut found, 0..matches.len(), |a, b| a.doc.cmp(&b.doc))
            .await;
        (matches, found)
    }

    pub(super) async fn within(
        &self,
        field: usize,
        vector: &VectorQuery,
        radius: f64,
        among: Among<'_>,
        pace: &mut Pace,
    ) -> Vec<Neighbour> {
        let vectors = self.index.vector(field).expect("the field has vectors");
        let search = async |candidates: &Candidates<'_>, pace: &mut Pace| {
            vectors.within(vector, radius, candidates, pace).await
        };
        self.search_vectors(field, among, search, pace).await
    }

    async fn search_vectors(
        &self,
        field: usize,
        among: Among<'_>,
        search: impl AsyncFnOnce(&Candidates<'_>, &mut Pace) -> Vec<Neighbour>,
        pace: &mut Pace,
    ) -> Vec<Neighbour> {
        let among = match among {
            Some(among) => Some(documents(among, pace).await),
            None => None,
        };
        let shows_all = self.shows_all();
        let is_due = |id| self.index.document(id).is_field_due(field, self.due_before);
        let candidates = Candidates {
            among: among.as_deref(),
            accepts: &|id| shows_all || self.shows(id) && !is_due(id),
            order: &|a, b| self.order(a, b),
        };
        search(&candidates, pace).await
    }

    /// Turns the sums of the terms into the scores of the documents. Returns [`Hits::norm`].
    async fn finish_scores(
        &self,
        matches: &mut Vec<Match>,
        (query, plan): (&Query, &Plan<'_>),
        scoring: Scoring,
        pace: &mut Pace,
    ) -> Option<f64> {
        let (index, payload) = (&*self.index, query.payload.as_deref());
        let score =
            |it: Match| Some(scoring.of_document(it.score, index.document(it.document), payload));
        retain(
            matches,
            1 + payload.map_or(0, |it| it.len() / 8),
            pace,
            score,
        )
        .await;
        if scoring.scorer.counts_distances() && plan.children().len() > 1 {
            let mut positions = Positions::new(plan.children());
            for found in matches.iter_mut() {
                (positions.read(
                    index.document(found.document),
                    &index.definition,
                    self.due_before,
                    pace,
                ))
                .await;
                found.score /= positions.spread();
            }
        }
        match scoring.scorer {
            Scorer::Bm25StdTanh => {
                retain(matches, 4, pace, |it| {
                    Some(libm::tanh(it.score / query.tanh_factor))
                })
                .await
            }
            Scorer::Bm25StdNorm => {
                let mut highest = 0.0;
                let note = |it: Match| {
                    highest = it.score.max(highest);
                    Some(it.score)
                };
                retain(matches, 1, pace, note).await;
                if highest > 0.0 {
                    retain(matches, 1, pace, |it| Some(it.score / highest)).await;
                    return Some(highest);
                }
            }
            _ => {}
        }
        None
    }
}
