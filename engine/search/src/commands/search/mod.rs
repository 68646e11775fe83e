//! FT.SEARCH: runs a query, ranks its hits, and replies a page of them. <https://redis.io/commands/ft.search/>

mod content;
mod options;
mod part;
mod rank;
mod row;

use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::vec::Vec;

use reprise_base::config::DataConfig;
use reprise_base::resp::Output;
use reprise_keyspace::data::allowance::Allowance;
use reprise_keyspace::data::context::Data;
use reprise_keyspace::data::error::{CommandError, Outcome};
use reprise_keyspace::data::pace::Pace;
use reprise_keyspace::module::query::Finder;

use content::Content;
use options::{Options, Page};
use part::Summary;
pub(crate) use part::merge;
use rank::Order;
use row::Row;

use crate::catalog;
use crate::query::{Hits, Kind, MatchedTerms, Plan, Query, Request, View};
use crate::schema::Definition;
use crate::source::Source;

/// The fields of a hit may have twice the memory of its document, and this many bytes more, without an allowance.
const HIT_BYTES: usize = 1024;

pub(crate) fn search(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let definition = catalog::definition(d, args[1])?;
    let search = Search::parse(&args[2..], &definition, d.config)?;
    catalog::note_dialect(d, args[1], search.query.dialect)?;
    let allowance = d.allowance_to_reply();
    catalog::query(
        d,
        args[1],
        search.timeout_ms,
        async move |view, finder, out, pace| search.run(view, finder, allowance, out, pace).await,
    )
}

/// A search that has been parsed.
pub(crate) struct Search {
    pub timeout_ms: Option<u64>,
    query: Query,
    order: Order,
    page: Page,
    /// `None` for NOCONTENT.
    content: Option<Content>,
}

impl Search {
    /// From the query and the words after it.
    pub(crate) fn parse(
        words: &[&[u8]],
        definition: &Definition,
        config: &DataConfig,
    ) -> Result<Search, CommandError> {
        let mut options = Options::parse(words, Request::new(words[0], config))?;
        options.limit(config.search_max_search_results)?;
        let (mut query, mut page) = (options.query(definition)?, options.page);
        let order = Order::new(&options, &query, definition)?;
        page.has_text_keys =
            matches!(order, Order::Field(at, _) if !definition.fields[at].is_sortable);
        if page.count == 0 || !page.with_scores && !matches!(order, Order::Score) {
            query.scorer = None;
        }
        Ok(Search {
            timeout_ms: options.request.timeout_ms,
            content: Content::new(options, &query, definition)?,
            query,
            order,
            page,
        })
    }

    pub(crate) fn into_query(self) -> Query {
        self.query
    }

    pub(crate) async fn run(
        &self,
        view: &View,
        finder: &Finder,
        allowance: Allowance,
        out: &mut Output,
        pace: &mut Pace,
    ) -> Outcome {
        let (query, page) = (&self.query, self.page);
        let mut summary = Summary {
            total: view.index.len(),
            k: query.nearest.as_ref().map(|it| it.k),
            norm: None,
            is_by_score: matches!(self.order, Order::Score),
            has_text_keys: page.has_text_keys,
        };
        let (mut rows, mut len) = (out.blank(), 0);
        if !self.counts_all(view) {
            let plan = view.plan(query, pace).await?;
            let hits = view.execute(query, &plan, pace).await;
            (summary.total, summary.norm) = (hits.matches.len(), hits.norm);
            let write = |row: &Row| match view.scope.is_part {
                true => part::write_row(row, &mut rows),
                false => row.reply(page, &mut rows),
            };
            len = self
                .rows((view, &plan), hits, finder, allowance, pace, write)
                .await?;
        }
        match view.scope.is_part {
            true => part::reply(out, summary, (len, rows)),
            false => row::reply(out, page, summary.total, (len, rows)),
        }
        Ok(())
    }

    /// Whether the search only asks for the number of all documents.
    fn counts_all(&self, view: &View) -> bool {
        let is_plain = self.query.nearest.is_none() && self.query.in_keys.is_none();
        self.page.count == 0
            && is_plain
            && matches!(self.query.root.kind, Kind::All)
            && view.shows_all()
            && view.profile.get().is_none()
    }

    /// Has `write` reply the hits of the page; returns their number.
    async fn rows(
        &self,
        (view, plan): (&View, &Plan<'_>),
        mut hits: Hits,
        finder: &Finder,
        mut allowance: Allowance,
        pace: &mut Pace,
        mut write: impl FnMut(&Row),
    ) -> Result<usize, CommandError> {
        let (query, page) = (&self.query, self.page);
        let wanted = match view.scope.is_part {
            _ if page.count == 0 => return Ok(0),
            // Which of them are among the nearest of all shards is not known here.
            true if query.nearest.is_some() => 0..usize::MAX,
            true => 0..page.end(),
            false => page.offset..page.end(),
        };
        let ranked = (self.order.best(&mut hits, wanted.end, (view, finder), pace)).await?;
        let ranked = ranked.get(wanted.start..).unwrap_or_default();
        let marks = self.content.as_ref().is_some_and(Content::has_marks);
        let terms = marks.then(|| MatchedTerms::new(&view.index, query, plan));
        let reads_keys = self.content.as_ref().is_some_and(Content::reads_keys);
        for batch in ranked.chunks(Finder::batch(pace)) {
            let keys = batch.iter().filter(|_| reads_keys);
            let keys = Vec::from_iter(keys.map(|it| Rc::clone(view.index.key(it.0.document))));
            let mut values = finder.values(&keys, pace).await.into_iter();
            for (found, sort_key) in batch {
                let (document, value) =
                    (view.index.document(found.document), values.next().flatten());
                let distance = |yielded| hits.distance(found.document, yielded);
                let mut row = Row {
                    key: Rc::clone(&document.key),
                    raw_id: page.with_raw_ids.then(|| f64::from(found.document) + 1.0),
                    score: found.score,
                    distance: hits.knn_distance(found.document),
                    sort_key: sort_key.clone(),
                    payload: (document.payload().filter(|_| page.with_payloads)).map(Vec::from),
                    explanation: None,
                    fields: Vec::new(),
                };
                if page.explains_scores {
                    row.explanation =
                        Some(Box::pin(view.explain_score(query, plan, *found, pace)).await);
                }
                if let Some(content) = &self.content {
                    let source = (value.as_ref()).and_then(|it| Source::of(it, view.due_before));
                    let context = (&*view.index.definition, terms.as_ref());
                    let own_bytes = HIT_BYTES + value.as_ref().map_or(0, |it| 2 * it.memory());
                    let room = (own_bytes, &mut allowance);
                    row.fields = content
                        .fields((&document.key, source), room, distance, context, pace)
                        .await?;
                }
                write(&row);
                pace.spend(row.units()).await;
                if let Some(value) = value {
                    pace.free(value).await;
                }
            }
        }
        Ok(ranked.len())
    }
}
