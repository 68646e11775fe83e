//! Finds the matches of each kind of node.

use alloc::vec::Vec;
use core::ops::RangeInclusive;

use reprise_keyspace::data::pace::{LOOKUP, Pace};
use reprise_value::geohash::{self, Area};
use smallvec::SmallVec;

use super::boxed;
use super::matches::{CHUNK, Lookup, Match, Union, retain};
use super::plan::{List, Plan, PlanOperator, Term};
use super::positions::Positions;
use super::score::{Scorer, Scoring, scaled};
use super::tree::{Kind, Proximity};
use super::view::View;
use crate::index::{Document, DocumentId, Posting, Stored};
use crate::schema::TextFields;
use crate::vector::Neighbour;

/// The only documents that may match; `None` for all. Their scores do not count.
pub(super) type Among<'a> = Option<&'a [Match]>;

pub(super) struct Evaluator<'a> {
    pub view: &'a View,
    /// `None` if scores do not matter.
    pub scoring: Option<Scoring>,
    /// For each distance that the query yields, in the order of the documents.
    pub distances: Vec<Vec<Neighbour>>,
}

impl Evaluator<'_> {
    /// The matches of a node, in the order of their documents. They may include keys that are not to be shown.
    pub(crate) async fn matches(
        &mut self,
        plan: &Plan<'_>,
        among: Among<'_>,
        pace: &mut Pace,
    ) -> Vec<Match> {
        let mut matches = match &plan.step {
            PlanOperator::Term(term) => self.term(term, among, pace).await,
            PlanOperator::And(parts, proximity) => {
                boxed(|| self.intersection(parts, *proximity, among, pace)).await
            }
            PlanOperator::Or(parts) => boxed(|| self.union(parts, among, pace)).await,
            PlanOperator::Not(part) | PlanOperator::Optional(part) => {
                let found = boxed(|| self.matches(part, among, pace)).await;
                let (mut found, mut all) = (Lookup(&found), self.all(among, pace).await);
                let is_negated = matches!(plan.step, PlanOperator::Not(_));
                let keep = |it: Match| match found.score(it.document) {
                    Some(score) => (!is_negated).then_some(score),
                    None => Some(0.0),
                };
                retain(&mut all, 1, pace, keep).await;
                all
            }
            PlanOperator::Leaf(kind) => boxed(|| self.leaf(kind, plan.estimate, among, pace)).await,
        };
        if plan.weight != 1.0 {
            retain(&mut matches, 1, pace, |it| {
                Some(scaled(it.score, plan.weight))
            })
            .await;
        }
        plan.matched.set(matches.len());
        matches
    }

    /// With any scores.
    async fn all(&self, among: Among<'_>, pace: &mut Pace) -> Vec<Match> {
        let index = &self.view.index;
        let mut all = Vec::with_capacity(among.map_or(index.len(), <[_]>::len));
        if let Some(among) = among {
            for chunk in among.chunks(CHUNK) {
                all.extend_from_slice(chunk);
                pace.spend(chunk.len() / 8).await;
            }
            return all;
        }
        for page in index.documents.pages() {
            all.extend(page.map(|(document, _)| Match {
                document,
                score: 0.0,
            }));
            pace.spend(index.len().min(CHUNK) / 4).await;
        }
        all
    }

    async fn intersection(
        &mut self,
        parts: &[Plan<'_>],
        proximity: Proximity,
        among: Among<'_>,
        pace: &mut Pace,
    ) -> Vec<Match> {
        let mut order = SmallVec::<_, 8>::from_iter(parts);
        order.sort_by_key(|part| part.estimate);
        let mut matches = self.matches(order[0], among, pace).await;
        for part in &order[1..] {
            if matches.is_empty() {
                return matches;
            }
            let mut fewer = self.matches(part, Some(&matches), pace).await;
            let mut before = Lookup(&matches);
            retain(&mut fewer, 1, pace, |it| {
                Some(before.score(it.document)? + it.score)
            })
            .await;
            matches = fewer;
        }
        if proximity == Proximity::default() {
            return matches;
        }
        let (mut positions, mut near, index) =
            (Positions::new(parts), Vec::new(), &self.view.index);
        for found in matches {
            let document = index.document(found.document);
            (positions.read(document, &index.definition, self.view.due_before, pace)).await;
            near.extend(positions.satisfy(proximity, pace).await.then_some(found));
        }
        near
    }

    async fn union(&mut self, parts: &[Plan<'_>], among: Among<'_>, pace: &mut Pace) -> Vec<Match> {
        let takes_max = self.scoring.is_some_and(|it| it.scorer == Scorer::DisMax);
        let mut union = Union::new(self.view.index.documents.end(), takes_max);
        for part in parts {
            union
                .add(&self.matches(part, among, pace).await, pace)
                .await;
        }
        union.finish(pace).await
    }

    async fn term(&self, term: &Term<'_>, among: Among<'_>, pace: &mut Pace) -> Vec<Match> {
        let mut matches = self.frequencies(term, among, pace).await;
        if let Some(scoring) = &self.scoring {
            let (idf, index) = (scoring.idf(term.documents()), &*self.view.index);
            let score = |it: Match| {
                Some(idf * scoring.of_frequency(it.score, || index.document(it.document).length))
            };
            retain(&mut matches, 1, pace, score).await;
        }
        matches
    }

    /// The matches of a term, with its frequency for a score.
    pub(crate) async fn frequencies(
        &self,
        term: &Term<'_>,
        among: Among<'_>,
        pace: &mut Pace,
    ) -> Vec<Match> {
        let list = &term.list;
        let found = postings(list, among, pace).await;
        let shares_bit = !matches!(list.fields >> Posting::OWN_FIELDS, 0 | ALL_OTHER_FIELDS);
        match shares_bit || self.view.index.has_timed_fields() {
            true => boxed(|| self.confirmed(found, list, (term.tag_field, shares_bit), pace)).await,
            false => found,
        }
    }

    /// Asks the documents what their postings cannot tell: whether the term is in a wanted field that has not expired.
    async fn confirmed(
        &self,
        matches: Vec<Match>,
        list: &List<'_>,
        (tag_field, shares_bit): (Option<usize>, bool),
        pace: &mut Pace,
    ) -> Vec<Match> {
        let (index, mut confirmed) = (&self.view.index, Vec::new());
        let fields = (index.definition.fields.iter().enumerate()).filter(|(at, field)| {
            tag_field.map_or(field.text_bit() & list.fields != 0, |it| it == *at)
        });
        let fields = Vec::from_iter(fields.map(|(at, _)| at));
        for found in matches {
            let (document, mut read) = (index.document(found.document), 0);
            let mut items = (fields.iter())
                .flat_map(|at| document.live_value(*at, self.view.due_before).items())
                .inspect(|_| read += 1);
            if !shares_bit && !document.has_timed_fields()
                || items.any(|it| it.term() == Some(list.id))
            {
                confirmed.push(found);
            }
            pace.spend(1 + read / 8).await;
        }
        confirmed
    }

    async fn leaf(
        &mut self,
        kind: &Kind,
        estimate: usize,
        among: Among<'_>,
        pace: &mut Pace,
    ) -> Vec<Match> {
        let (view, due_before) = (self.view, self.view.due_before);
        let score = self.scoring.map_or(0.0, |it| it.of_filter());
        // To look at a document takes less time than to put one from a range in order.
        let is_few = among.is_some_and(|among| among.len() <= 2 * estimate);
        match kind {
            Kind::All => {
                let mut all = self.all(among, pace).await;
                if let Some(scoring) = &self.scoring {
                    let score = |it: Match| {
                        Some(scoring.of_frequency(1.0, || view.index.document(it.document).length))
                    };
                    retain(&mut all, 1, pace, score).await;
                }
                all
            }
            Kind::Missing(field) => {
                let (mut all, vectors) = (self.all(among, pace).await, view.index.vector(*field));
                let is_missing = |id| {
                    let document = view.index.document(id);
                    document.is_field_due(*field, due_before)
                        || vectors.map_or(*document.value(*field) == Stored::Missing, |it| {
                            !it.contains(id)
                        })
                };
                retain(&mut all, 8, pace, |it| {
                    is_missing(it.document).then_some(score)
                })
                .await;
                all
            }
            Kind::Numbers(field, range) => {
                let range = range.inclusive();
                let mut found = match is_few {
                    true => self.all(among, pace).await,
                    false => {
                        self.in_ranges(*field, core::slice::from_ref(&range), among, pace)
                            .await
                    }
                };
                if is_few || view.index.has_timed_fields() {
                    let is_within = |it: &Document| {
                        (it.live_value(*field, due_before).numbers().iter())
                            .any(|it| range.contains(it))
                    };
                    self.keep(&mut found, 2, pace, is_within).await;
                }
                found
            }
            Kind::Places(field, area) => {
                let mut found = match is_few {
                    true => self.all(among, pace).await,
                    false => self.in_ranges(*field, &geohashes(area), among, pace).await,
                };
                let is_within = |it: &Document| {
                    let mut places = it.live_value(*field, due_before).numbers().iter();
                    places.any(|it| area.distance(geohash::decode(*it)).is_some())
                };
                self.keep(&mut found, 8, pace, is_within).await;
                found
            }
            Kind::Shapes(field, relation, asked) => {
                let mut found = Vec::new();
                for Match { document, .. } in self.all(among, pace).await {
                    if let Stored::Shape(own) =
                        view.index.document(document).live_value(*field, due_before)
                        && relation.holds(own, asked, pace).await
                    {
                        found.push(Match { document, score });
                    }
                    pace.spend(4).await;
                }
                found
            }
            Kind::Vectors {
                field,
                radius,
                vector,
                yielded,
            } => {
                let mut found = view.within(*field, vector, *radius, among, pace).await;
                let all = 0..found.len();
                pace.sort(&mut found, all, |a, b| a.doc.cmp(&b.doc)).await;
                let matches = found
                    .iter()
                    .map(|it| Match {
                        document: it.doc,
                        score,
                    })
                    .collect();
                if let Some(at) = yielded {
                    self.distances[*at] = found;
                }
                matches
            }
            Kind::Nothing => Vec::new(),
            _ => unreachable!("it has terms or children"),
        }
    }

    /// Keeps the documents for which `is_wanted` holds, which takes `units` of work, and gives them the score of a filter.
    async fn keep(
        &self,
        matches: &mut Vec<Match>,
        units: usize,
        pace: &mut Pace,
        is_wanted: impl Fn(&Document) -> bool,
    ) {
        let (index, score) = (
            &*self.view.index,
            self.scoring.map_or(0.0, |it| it.of_filter()),
        );
        retain(matches, 4 * units, pace, |it| {
            is_wanted(index.document(it.document)).then_some(score)
        })
        .await;
    }

    /// The documents with a number in one of these ranges.
    async fn in_ranges(
        &self,
        field: usize,
        ranges: &[RangeInclusive<f64>],
        among: Among<'_>,
        pace: &mut Pace,
    ) -> Vec<Match> {
        let (index, score) = (
            &self.view.index,
            self.scoring.map_or(0.0, |it| it.of_filter()),
        );
        let numbers = index.numbers(field).expect("the field has numbers");
        let mut documents = ranges.iter().flat_map(|range| numbers.within(range));
        let (mut union, mut chunk) = (Union::new(index.documents.end(), true), Vec::new());
        loop {
            chunk.clear();
            chunk
                .extend((documents.by_ref().take(CHUNK)).map(|document| Match { document, score }));
            if chunk.is_empty() {
                break;
            }
            union.add(&chunk, pace).await;
            pace.spend(LOOKUP + chunk.len() / 2).await;
        }
        let mut matches = union.finish(pace).await;
        if let Some(mut among) = among.map(Lookup) {
            retain(&mut matches, 1, pace, |it| {
                among.score(it.document).and(Some(score))
            })
            .await;
        }
        matches
    }
}

const ALL_OTHER_FIELDS: TextFields = TextFields::MAX >> Posting::OWN_FIELDS;

/// The documents of a list, with their frequencies for scores. The shorter of it and `among` leads.
async fn postings(list: &List<'_>, among: Among<'_>, pace: &mut Pace) -> Vec<Match> {
    let (mask, len) = (Posting::mask(list.fields), list.postings.len());
    let mut matches = Vec::with_capacity(among.map_or(len, |it| it.len().min(len)));
    let found = |posting: Posting| {
        let (document, score) = (posting.document, posting.frequency().into());
        posting.is_in(mask).then_some(Match { document, score })
    };
    if let Some(among) = among.filter(|among| among.len() < len) {
        let mut cursor = list.postings.cursor();
        for chunk in among.chunks(CHUNK) {
            matches.extend(
                chunk
                    .iter()
                    .filter_map(|it| found(cursor.seek(it.document)?)),
            );
            pace.spend(1 + chunk.len()).await;
        }
        return matches;
    }
    let mut among = among.map(Lookup);
    for block in list.postings.blocks() {
        let all = block.iter().copied().filter_map(found);
        match &mut among {
            None => matches.extend(all),
            Some(among) => matches.extend(all.filter(|it| among.score(it.document).is_some())),
        }
        pace.spend(2 + block.len() / if among.is_some() { 2 } else { 8 })
            .await;
    }
    matches
}

/// Ranges that have all places of an area.
fn geohashes(area: &Area) -> Vec<RangeInclusive<f64>> {
    /// The cells around a centre cover a circle only if it is small, and away from the poles.
    const COVERED_METRES: f64 = 500_000.0;
    const COVERED_LATITUDE: f64 = 70.0;
    let is_small = matches!(area.form, geohash::Form::Circle { radius } if radius * area.unit <= COVERED_METRES);
    match is_small && area.centre.latitude.abs() <= COVERED_LATITUDE {
        // The very edge of the map has hashes beyond the last cell.
        true => (area.ranges().into_iter().map(|(min, end)| min..=end - 1.0))
            .chain([(1u64 << 52) as f64..=f64::INFINITY])
            .collect(),
        false => [0.0..=f64::INFINITY].into(),
    }
}

/// The documents of some matches.
pub(super) async fn documents(matches: &[Match], pace: &mut Pace) -> Vec<DocumentId> {
    let mut documents = Vec::with_capacity(matches.len());
    for chunk in matches.chunks(CHUNK) {
        documents.extend(chunk.iter().map(|it| it.document));
        pace.spend(chunk.len() / 16).await;
    }
    documents
}
