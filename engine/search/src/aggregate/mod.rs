//! FT.AGGREGATE: the hits of a query become rows, and steps compute, filter, group and sort those.
//!
//! `clauses` are the steps as they were written, and the `plan` has their names resolved. `rows` reads the documents, the
//! `pipeline` runs the steps, and `results` replies. In a cluster, shards send each a `part`.

mod candidates;
mod clauses;
mod cursor_command;
mod cursors;
pub(crate) mod fuzz;
mod groups;
mod held;
pub(crate) mod hybrid;
mod order;
pub(crate) mod part;
mod pipeline;
mod plan;
mod reducers;
mod results;
mod rows;
#[cfg(test)]
mod tests;

use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::vec::Vec;

use bytes::Bytes;
use reprise_base::resp::Output;
use reprise_keyspace::data::allowance::Allowance;
use reprise_keyspace::data::context::Data;
use reprise_keyspace::data::error::{CommandError, Outcome};
use reprise_keyspace::data::options::is;
use reprise_keyspace::data::pace::Pace;
use reprise_keyspace::module::query::{Finder, Reply};

use candidates::{Candidate, Candidates, Ranking};
use clauses::Clauses;
pub(crate) use clauses::OFFSET_WITHOUT_COUNT;
pub(crate) use cursor_command::cursor;
pub(crate) use cursors::Cursors;
use cursors::{Lease, Reading};
use part::PartWriter;
use pipeline::{Pipeline, Settings};
use plan::{Context, PipelineStep, Plan, SCORE};
use results::Results;
use rows::{Origin, Rows, set_measures};

use crate::catalog;
use crate::query::{Hits, Match, Query, Request, Scorer, View};
use crate::schema::Definition;
use crate::words::Words;

/// `FT.AGGREGATE index query …` <https://redis.io/commands/ft.aggregate/>
pub(crate) fn aggregate(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let aggregation = Aggregation::begin(d, args[1], &args[2..])?;
    catalog::query(
        d,
        args[1],
        aggregation.timeout_ms,
        async move |view, finder, out, pace| aggregation.reply(view, finder, out, pace).await,
    )
}

/// See [`Merge`](reprise_keyspace::module::query::Merge).
pub(crate) fn merge(
    d: &mut Data<'_>,
    args: &[&[u8]],
    parts: Vec<Bytes>,
    mut out: Output,
    mut pace: Pace,
) -> Reply {
    let aggregation = Aggregation::begin(d, args[1], &args[2..]);
    Box::pin(async move {
        aggregation?.merge(&parts, &mut out, &mut pace).await?;
        Ok(out)
    })
}

/// An FT.AGGREGATE that is ready to run.
pub(crate) struct Aggregation {
    pub query: Query,
    pub timeout_ms: Option<u64>,
    plan: Plan,
    settings: Settings,
    allowance: Allowance,
    /// With WITHCURSOR, unless this is a shard's part.
    lease: Option<Lease>,
}

/// The measure of a hit's score. Its distances follow.
const SCORE_MEASURE: usize = 0;

impl Aggregation {
    /// Reads the query and what follows it, and opens the cursor if one is asked for.
    pub(crate) fn begin(
        d: &mut Data<'_>,
        index: &[u8],
        words: &[&[u8]],
    ) -> Result<Aggregation, CommandError> {
        let definition = catalog::definition(d, index)?;
        let request = Request::new(words[0], d.config);
        let (mut aggregation, reading) =
            Aggregation::parse(request, &mut Words(&words[1..]), &definition)?;
        catalog::note_dialect(d, index, aggregation.query.dialect)?;
        aggregation.settings = Settings::of(d, &aggregation.plan);
        let most = aggregation.settings.results_max;
        if (aggregation.plan.steps.iter())
            .any(|it| matches!(it, PipelineStep::Limit { count, .. } if *count > most))
        {
            return Err(CommandError::text(alloc::format!(
                "SEARCH_LIMIT_OVER LIMIT exceeds maximum of {most}"
            )));
        }
        aggregation.allowance = d.allowance_to_reply();
        if let Some(reading) = reading {
            aggregation.lease = cursor_command::open(d, &definition, reading)?;
        }
        Ok(aggregation)
    }

    fn parse<'a>(
        mut request: Request<'a>,
        words: &mut Words<'a>,
        definition: &Definition,
    ) -> Result<(Aggregation, Option<Reading>), CommandError> {
        let (mut clauses, mut reading, mut adds_scores) = (Clauses::default(), None, false);
        let mut shows_sort_keys = false;
        while !words.is_empty() {
            if words.take("WITHSORTKEYS") {
                shows_sort_keys = true;
            } else if words.take("ADDSCORES") {
                adds_scores = true;
            } else if words.take("WITHCURSOR") {
                reading.insert(Reading::DEFAULT).take_options(words)?;
            } else if words.take("FORMAT") {
                if !is(words.value("FORMAT")?, "STRING") {
                    return Err(CommandError::fixed(
                        "SEARCH_PARSE_ARGS Only FORMAT STRING is supported",
                    ));
                }
            // The count is always exact.
            } else if !(words.take("WITHCOUNT")
                || words.take("WITHOUTCOUNT")
                || clauses.take_option(words)?
                || request.take_option(words)?)
            {
                return Err(words.unknown());
            }
        }
        let mut query = Query::parse(&request, definition)?;
        let mut measures = Vec::from([Some((SCORE, adds_scores))]);
        measures.extend(query.yields.iter().map(|name| Some((&name[..], true))));
        let mut plan = Plan::new(
            &clauses,
            &Context {
                definition,
                request: &request,
                measures,
                sorts_all: reading.is_some(),
            },
        )?;
        plan.shows_sort_keys = shows_sort_keys;
        let needs_scores = plan
            .origins
            .iter()
            .any(|it| matches!(it, Origin::Measure(SCORE_MEASURE)));
        query.scorer = needs_scores.then(|| request.scorer.unwrap_or(request.default_scorer));
        let aggregation = Aggregation {
            query,
            timeout_ms: request.timeout_ms,
            plan,
            settings: Settings::UNLIMITED,
            allowance: Allowance::default(),
            lease: None,
        };
        Ok((aggregation, reading))
    }

    /// Whether shards send [`candidates`] instead of running steps.
    fn needs_candidates(&self) -> bool {
        self.query.nearest.is_some() || self.query.scorer == Some(Scorer::Bm25StdNorm)
    }

    /// Writes the client's reply, or a shard's part.
    pub(crate) async fn reply(
        self,
        view: &View,
        finder: &Finder,
        out: &mut Output,
        pace: &mut Pace,
    ) -> Outcome {
        let (query, origins) = (&self.query, &self.plan.origins[..]);
        let terms = view.plan(query, pace).await?;
        let hits = view.execute(query, &terms, pace).await;
        let sends_candidates = view.scope.is_part && self.needs_candidates();
        let mut pipeline = match view.scope.is_part {
            true => Pipeline::of_shard(&self.plan, self.settings),
            false => Pipeline::new(&self.plan, self.settings),
        }
        .within(&self.allowance);
        let wanted = if sends_candidates {
            usize::MAX
        } else {
            pipeline.wanted()
        };
        let (wanted, others) = hits.matches.split_at(wanted.min(hits.matches.len()));
        pipeline.count(others.len());
        let mut rows = Rows::new(
            origins,
            (view, finder),
            (query, &terms),
            wanted.iter().map(|it| it.document),
        );
        let mut candidates = Candidates::new(hits.norm, &self.allowance);
        let mut row = Vec::new();
        for hit in wanted {
            rows.fill(&mut row, &self.allowance, pace).await?;
            set_measures(origins, &mut row, |number| measure(&hits, hit, number));
            if sends_candidates {
                let nearness = query
                    .nearest
                    .as_ref()
                    .and_then(|_| measure(&hits, hit, query.yields.len()));
                let key = Rc::clone(view.index.key(hit.document));
                candidates.add(Candidate {
                    key,
                    score: hit.score,
                    distance: nearness.unwrap_or(0.0),
                    row: core::mem::take(&mut row),
                })?;
            } else {
                pipeline.add(&mut row, pace).await?;
            }
        }
        if !view.scope.is_part {
            return deliver(pipeline.finish(pace).await?, self.lease, out, pace).await;
        }
        let mut part = PartWriter::default();
        match sends_candidates {
            true => candidates.write(&mut part, pace).await,
            false => pipeline.write(&mut part, pace).await?,
        }
        part.reply(out);
        Ok(())
    }

    /// Writes the client's reply from the shards' parts.
    pub(crate) async fn merge(self, parts: &[Bytes], out: &mut Output, pace: &mut Pace) -> Outcome {
        let (mut parts, origins) = (candidates::readers(parts)?, &self.plan.origins[..]);
        if !self.needs_candidates() {
            let mut pipeline =
                Pipeline::of_parts(&self.plan, self.settings).within(&self.allowance);
            for part in &mut parts {
                pipeline.read(part, pace).await?;
            }
            return deliver(pipeline.finish(pace).await?, self.lease, out, pace).await;
        }
        let most = self.query.nearest.as_ref().map_or(usize::MAX, |it| it.k);
        let candidates = Candidates::read(&mut parts, origins.len(), pace).await?;
        let mut pipeline = Pipeline::new(&self.plan, self.settings).within(&self.allowance);
        for mut candidate in candidates.best(most, Ranking::LeastDistance, pace).await {
            for (origin, value) in origins.iter().zip(&mut candidate.row) {
                if let Origin::Measure(SCORE_MEASURE) = origin {
                    *value = candidate.score.into();
                }
            }
            pace.spend(2 + origins.len()).await;
            pipeline.add(&mut candidate.row, pace).await?;
        }
        deliver(pipeline.finish(pace).await?, self.lease, out, pace).await
    }
}

fn measure(hits: &Hits, hit: &Match, number: usize) -> Option<f64> {
    match number {
        SCORE_MEASURE => Some(hit.score),
        _ => hits.distance(hit.document, number - 1),
    }
}

async fn deliver(
    mut results: Results,
    lease: Option<Lease>,
    out: &mut Output,
    pace: &mut Pace,
) -> Outcome {
    match lease {
        Some(lease) => return lease.reply(results, out, pace).await,
        None => results.reply(usize::MAX, out, pace).await,
    }
    Ok(())
}
