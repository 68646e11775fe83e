//! Puts the best hits in order. Those that are equal are in the order of their keys.

use alloc::rc::Rc;
use alloc::vec::Vec;
use core::cmp::Ordering;

use reprise_keyspace::data::error::CommandError;
use reprise_keyspace::data::pace::Pace;
use reprise_keyspace::module::query::Finder;
use reprise_value::number::parse_f64;

use super::options::Options;
use crate::index::{SortValue, sort_text};
use crate::query::{Hits, Match, Query, View};
use crate::schema::{Definition, FieldKind};
use crate::source::Source;
use crate::text::Word;
use crate::words::quoting;

/// This many hits are compared between two looks at the pace.
const CHUNK: usize = 256;

/// What hits are ordered by.
#[derive(Clone, Copy)]
pub(super) enum Order {
    /// The highest first; with KNN, then the nearest.
    Score,
    /// An index of [`Query::yields`], and whether the highest is first.
    Distance(usize, bool),
    /// The number of a field, and the same.
    Field(usize, bool),
}

/// The value by which a hit is ordered.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum SortKey {
    Missing,
    Number(f64),
    Text(Word),
}

type Keyed = (Match, SortKey);

impl SortKey {
    /// In both directions, hits without a value are last.
    pub(crate) fn compare(&self, other: &SortKey, is_descending: bool) -> Ordering {
        let order = match (self, other) {
            (SortKey::Number(a), SortKey::Number(b)) => (a + 0.0).total_cmp(&(b + 0.0)),
            (SortKey::Text(a), SortKey::Text(b)) => a.cmp(b),
            _ => return self.rank().cmp(&other.rank()),
        };
        if is_descending {
            order.reverse()
        } else {
            order
        }
    }

    fn rank(&self) -> u8 {
        match self {
            SortKey::Number(_) => 0,
            SortKey::Text(_) => 1,
            SortKey::Missing => 2,
        }
    }

    fn units(&self) -> usize {
        match self {
            SortKey::Text(text) => 2 + text.len() / 32,
            _ => 1,
        }
    }
}

impl Order {
    /// The hits of KNN are ordered by their distance, unless the client asks for their scores.
    pub(crate) fn new(
        options: &Options<'_>,
        query: &Query,
        definition: &Definition,
    ) -> Result<Order, CommandError> {
        let Some(written) = options.sort_by else {
            let wants_scores = options.page.with_scores || options.request.scorer.is_some();
            return Ok(match query.nearest {
                Some(_) if !wants_scores => Order::Distance(query.yields.len() - 1, false),
                _ => Order::Score,
            });
        };
        let named = |name: &[u8]| match query.yields.iter().position(|it| **it == *name) {
            Some(at) => Some(Order::Distance(at, options.page.is_descending)),
            None => Some(Order::Field(
                definition.field_number(name)?,
                options.page.is_descending,
            )),
        };
        (named(written).or_else(|| named(written.strip_prefix(b"@")?))).ok_or_else(|| {
            quoting(
                "SEARCH_PROP_NOT_FOUND Property `",
                written,
                "` not loaded nor in schema",
            )
        })
    }

    /// The first `count` hits. It takes the matches out of `hits`.
    pub(crate) async fn best(
        self,
        hits: &mut Hits,
        count: usize,
        (view, finder): (&View, &Finder),
        pace: &mut Pace,
    ) -> Result<Vec<Keyed>, CommandError> {
        let mut matches = core::mem::take(&mut hits.matches);
        let (Order::Distance(_, is_descending) | Order::Field(_, is_descending)) = self else {
            let by_distance = |a, b| match hits.knn_distance(a).zip(hits.knn_distance(b)) {
                Some((a, b)) => a.total_cmp(&b),
                None => Ordering::Equal,
            };
            let compare = |a: &Match, b: &Match| {
                (b.score.total_cmp(&a.score))
                    .then_with(|| by_distance(a.document, b.document))
                    .then_with(|| view.order(a.document, b.document))
            };
            keep_first(&mut matches, count, compare, pace).await;
            return Ok(matches
                .into_iter()
                .map(|it| (it, SortKey::Missing))
                .collect());
        };
        let compare = |a: &Keyed, b: &Keyed| {
            (a.1.compare(&b.1, is_descending)).then_with(|| view.order(a.0.document, b.0.document))
        };
        // Sort keys can be long, so only those are kept that may be among the first.
        let (mut best, mut is_bounded) = (Vec::<Keyed>::new(), false);
        for batch in matches.chunks(Finder::batch(pace)) {
            let mut units = 0;
            for keyed in batch
                .iter()
                .copied()
                .zip(self.keys(batch, hits, (view, finder), pace).await?)
            {
                units += keyed.1.units();
                if !is_bounded || compare(&keyed, &best[count - 1]).is_lt() {
                    best.push(keyed);
                }
            }
            pace.spend(units).await;
            if best.len() / 2 > count {
                keep_first(&mut best, count, compare, pace).await;
                is_bounded = true;
            }
        }
        keep_first(&mut best, count, compare, pace).await;
        Ok(best)
    }

    async fn keys(
        self,
        batch: &[Match],
        hits: &Hits,
        (view, finder): (&View, &Finder),
        pace: &mut Pace,
    ) -> Result<Vec<SortKey>, CommandError> {
        let documents = batch.iter().map(|it| it.document);
        let field = match self {
            Order::Score => unreachable!("scores need no keys"),
            Order::Distance(yielded, _) => {
                let key = |id| {
                    hits.distance(id, yielded)
                        .map_or(SortKey::Missing, SortKey::Number)
                };
                return Ok(documents.map(key).collect());
            }
            Order::Field(field, _) if view.index.has_sort_values(field) => {
                let key = |id| match view.index.sort_value(id, field, view.due_before) {
                    SortValue::Missing => SortKey::Missing,
                    SortValue::Number(number) => SortKey::Number(number),
                    SortValue::Text(text) => SortKey::Text(Word::from(text)),
                };
                return Ok(documents.map(key).collect());
            }
            Order::Field(field, _) => &view.index.definition.fields[field],
        };
        let names = Vec::from_iter(documents.map(|id| Rc::clone(view.index.key(id))));
        let mut keys = Vec::with_capacity(names.len());
        for value in finder.values(&names, pace).await {
            let text = match value
                .as_ref()
                .and_then(|it| Source::of(it, view.due_before))
            {
                Some(source) => source.load(&field.locator, 1, pace).await?,
                None => None,
            };
            keys.push(match (text, &field.kind) {
                (None, _) => SortKey::Missing,
                (Some(text), FieldKind::Text { .. } | FieldKind::Tag { .. }) => {
                    SortKey::Text(sort_text(field, &text))
                }
                (Some(text), _) => {
                    parse_f64(&text).map_or_else(|| SortKey::Text(text.into()), SortKey::Number)
                }
            });
        }
        Ok(keys)
    }
}

/// Leaves the first `count` items, in order. `compare` must not find two items equal.
pub(super) async fn keep_first<T>(
    items: &mut Vec<T>,
    count: usize,
    compare: impl Fn(&T, &T) -> Ordering,
    pace: &mut Pace,
) {
    if (1..=CHUNK).contains(&count) && items.len() > 4 * count {
        // Most items are compared once: with the last of the first `count` so far. Better ones gather behind that.
        items[..count].select_nth_unstable_by(count - 1, &compare);
        let mut kept = count;
        for start in (count..items.len()).step_by(CHUNK) {
            let (end, mut units) = (items.len().min(start + CHUNK), 0);
            for at in start..end {
                if compare(&items[at], &items[count - 1]).is_lt() {
                    items.swap(kept, at);
                    kept += 1;
                    if kept == 2 * count {
                        items[..kept].select_nth_unstable_by(count - 1, &compare);
                        (kept, units) = (count, units + 2 * count);
                    }
                }
            }
            pace.spend(units + (end - start) / 4).await;
        }
        items.truncate(kept);
    }
    pace.sort(items, 0..count, compare).await;
    items.truncate(count);
}
