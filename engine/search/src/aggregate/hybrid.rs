//! FT.HYBRID: the best hits of a query and the nearest neighbours of a vector become one ranking, which the steps of an
//! aggregation may follow. In a cluster the shards send their time and both lists, and the asked node fuses them.

mod options;

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::rc::Rc;
use alloc::vec::Vec;

use bytes::Bytes;
use reprise_base::resp::{Output, ReplyFramer};
use reprise_keyspace::data::allowance::Allowance;
use reprise_keyspace::data::context::Data;
use reprise_keyspace::data::error::{CommandError, Outcome};
use reprise_keyspace::data::pace::{LOOKUP, Pace};
use reprise_keyspace::module::query::{Finder, Reply};

use super::candidates::{self, Candidate, Candidates, Ranking};
use super::held::Row;
use super::part::PartWriter;
use super::pipeline::{Pipeline, Settings};
use super::plan::Plan;
use super::rows::{Rows, set_measures};
use crate::catalog;
use crate::expression::{Value, number_text};
use crate::query::{Match, Query, Request, View, key_order};
use crate::vector::VectorOptions;
use crate::words::Words;

/// `FT.HYBRID index SEARCH query … VSIM @field $vector …` <https://redis.io/commands/ft.hybrid/>
pub(crate) fn hybrid(d: &mut Data<'_>, args: &[&[u8]]) -> Outcome {
    let (hybrid, start_ms) = (Hybrid::begin(d, args)?, d.now.mono_ms());
    catalog::query(
        d,
        args[1],
        hybrid.timeout_ms,
        async move |view, finder, out, pace| {
            let lists = hybrid.search(view, finder, pace).await?;
            let took_ms = finder.now_ms().saturating_sub(start_ms) as usize;
            if !view.scope.is_part {
                return hybrid.reply(lists, took_ms, out, pace).await;
            }
            let mut part = PartWriter::default();
            part.count(took_ms);
            for list in lists {
                list.write(&mut part, pace).await;
            }
            part.reply(out);
            Ok(())
        },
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
    let hybrid = Hybrid::begin(d, args);
    Box::pin(async move {
        hybrid?.merge(&parts, &mut out, &mut pace).await?;
        Ok(out)
    })
}

pub(super) struct Hybrid {
    text: Query,
    /// The vector query. Its last distance is that of VSIM.
    vector: Query,
    vector_options: VectorOptions,
    fusion: Fusion,
    /// This many hits of each query count.
    window: usize,
    plan: Plan,
    /// With EXPLAINSCORE, the slot that explains first the score of the text, and then the fused one.
    explanation: Option<usize>,
    settings: Settings,
    allowance: Allowance,
    timeout_ms: Option<u64>,
}

#[derive(Clone, Copy)]
enum Fusion {
    /// Each list adds 1 / (this + rank).
    ReciprocalRank(f64),
    /// The weights of the score and of the similarity.
    Linear([f64; 2]),
}

/// A hit of either query.
struct Fused {
    /// The score of the text, the similarity of the vector, and both fused; the measures have this order.
    scores: [Option<f64>; 3],
    /// In each list that has it, its rank and what that adds to the fused score.
    shares: [Option<(u32, f64)>; 2],
    row: Row,
}

const FUSED: usize = 2;

impl Hybrid {
    fn begin(d: &mut Data<'_>, args: &[&[u8]]) -> Result<Hybrid, CommandError> {
        let definition = catalog::definition(d, args[1])?;
        let mut hybrid = Hybrid::parse(
            Request::new(b"", d.config),
            &mut Words(&args[2..]),
            &definition,
        )?;
        hybrid.settings = Settings::of(d, &hybrid.plan);
        hybrid.allowance = d.allowance_to_reply();
        Ok(hybrid)
    }

    /// The lists of the text and of the vector.
    async fn search(
        &self,
        view: &View,
        finder: &Finder,
        pace: &mut Pace,
    ) -> Result<[Candidates; 2], CommandError> {
        let (terms, mut lists) = (
            view.plan(&self.text, pace).await?,
            <[Candidates; 2]>::default(),
        );
        for (at, query) in [&self.text, &self.vector].into_iter().enumerate() {
            let mut hits = match at {
                0 => view.execute(query, &terms, pace).await,
                _ => view.run(query, pace).await?,
            };
            let mut matches = core::mem::take(&mut hits.matches);
            let distance = |hit: &Match| {
                (at == 1)
                    .then(|| hits.distance(hit.document, query.yields.len() - 1))
                    .flatten()
                    .unwrap_or(0.0)
            };
            let compare = |a: &Match, b: &Match| {
                let order = b
                    .score
                    .total_cmp(&a.score)
                    .then_with(|| distance(a).total_cmp(&distance(b)));
                order.then_with(|| view.order(a.document, b.document))
            };
            let most = self.window.min(matches.len());
            // Unscored matches may have any score.
            matches
                .iter_mut()
                .filter(|_| at == 1)
                .for_each(|hit| hit.score = 0.0);
            pace.sort(&mut matches, 0..most, compare).await;
            let documents = matches[..most].iter().map(|hit| hit.document);
            let mut rows = Rows::new(
                &self.plan.origins,
                (view, finder),
                (&self.text, &terms),
                documents,
            );
            lists[at] = Candidates::new(hits.norm, &self.allowance);
            for hit in &matches[..most] {
                let (key, mut row) = (Rc::clone(view.index.key(hit.document)), Vec::new());
                rows.fill(&mut row, &self.allowance, pace).await?;
                if let Some(slot) = self.explanation.filter(|_| at == 0) {
                    row[slot] = Box::pin(view.explain_score(query, &terms, *hit, pace))
                        .await
                        .into();
                }
                lists[at].add(Candidate {
                    key,
                    score: hit.score,
                    distance: distance(hit),
                    row,
                })?;
            }
        }
        Ok(lists)
    }

    pub(super) async fn merge(
        &self,
        parts: &[Bytes],
        out: &mut Output,
        pace: &mut Pace,
    ) -> Outcome {
        let (mut parts, width) = (candidates::readers(parts)?, self.plan.origins.len());
        let mut took_ms = 0;
        for part in &mut parts {
            took_ms = part.count(pace).await?.max(took_ms);
        }
        let texts = Candidates::read(&mut parts, width, pace).await?;
        let vectors = Candidates::read(&mut parts, width, pace).await?;
        self.reply([texts, vectors], took_ms, out, pace).await
    }

    /// The hits of both lists, the best first.
    async fn fuse(&self, lists: [Candidates; 2], pace: &mut Pace) -> Vec<(Rc<[u8]>, Fused)> {
        let neighbours = self.vector.nearest.as_ref().map_or(self.window, |it| it.k);
        let rankings = [
            (self.window, Ranking::HighestScore),
            (neighbours, Ranking::LeastDistance),
        ];
        let mut by_key = BTreeMap::new();
        for (at, (list, (most, ranking))) in lists.into_iter().zip(rankings).enumerate() {
            for (rank, hit) in (1u32..).zip(list.best(most, ranking, pace).await) {
                let score = [hit.score, self.vector_options.similarity(hit.distance)][at];
                let share = match self.fusion {
                    Fusion::ReciprocalRank(constant) => 1.0 / (constant + f64::from(rank)),
                    Fusion::Linear(weights) => weights[at] * score,
                };
                let fused = by_key.entry(hit.key).or_insert(Fused {
                    scores: [None; 3],
                    shares: [None; 2],
                    row: hit.row,
                });
                (fused.scores[at], fused.shares[at]) = (Some(score), Some((rank, share)));
                *fused.scores[FUSED].get_or_insert(0.0) += share;
                pace.spend(2 * LOOKUP).await;
            }
        }
        let mut all = Vec::with_capacity(by_key.len());
        for hit in by_key {
            all.push(hit);
            pace.spend(2).await;
        }
        let (len, score) = (all.len(), |hit: &Fused| Value::from(hit.scores[FUSED]));
        pace.sort(&mut all, 0..len, |a, b| {
            score(&b.1)
                .cmp(&score(&a.1))
                .then_with(|| key_order(&a.0, &b.0))
        })
        .await;
        all
    }

    /// The fused score and its explanation, in RESP. `of_text` is that of the text's score.
    fn explain(&self, hit: &Fused, of_text: &Value) -> Vec<u8> {
        let (mut out, window, score) = (
            Output::default(),
            self.window,
            hit.scores[FUSED].unwrap_or(0.0),
        );
        let method = match self.fusion {
            Fusion::ReciprocalRank(constant) => {
                format!("RRF: window={window}, constant={constant:.2}")
            }
            Fusion::Linear([alpha, beta]) => {
                format!("LINEAR: alpha={alpha:.4}, beta={beta:.4}, window={window}")
            }
        };
        let branch = |at: usize, name| match hit.shares[at].zip(hit.scores[at]) {
            Some(((rank, share), score)) => {
                format!("{name}: rank {rank}, score {score:.4}, contribution {share:.4}")
            }
            None => format!("{name}: <no match>"),
        };
        out.array(2);
        out.bulk(&number_text(score));
        out.array(2);
        out.bulk(format!("Hybrid score {score:.4} ({method})").as_bytes());
        out.array(2);
        // It may come from another node.
        let of_text = (of_text.to_text())
            .filter(|it| ReplyFramer::default().frame(it).ok() == Some(Some(it.len())));
        if of_text.is_some() {
            out.array(2);
        }
        out.bulk(branch(0, "text").as_bytes());
        if let Some(of_text) = of_text {
            out.array(1);
            out.raw(&of_text);
        }
        let kind = self
            .vector
            .nearest
            .as_ref()
            .map_or("vector (RANGE)", |_| "vector (KNN)");
        out.bulk(branch(1, kind).as_bytes());
        out.take_back(0)
    }

    /// `took_ms` is the time of the searches.
    async fn reply(
        &self,
        lists: [Candidates; 2],
        took_ms: usize,
        out: &mut Output,
        pace: &mut Pace,
    ) -> Outcome {
        let mut pipeline = Pipeline::new(&self.plan, self.settings).within(&self.allowance);
        for (_, mut hit) in self.fuse(lists, pace).await {
            set_measures(&self.plan.origins, &mut hit.row, |number| {
                hit.scores[number.min(FUSED)]
            });
            if let Some(slot) = self.explanation {
                hit.row[slot] = self.explain(&hit, &hit.row[slot]).into();
                pace.spend(8 * LOOKUP).await;
            }
            pace.spend(2 + hit.row.len()).await;
            pipeline.add(&mut hit.row, pace).await?;
        }
        let mut results = pipeline.finish(pace).await?;
        out.map(4);
        out.simple("total_results");
        out.int(results.total as i64);
        out.simple("results");
        out.array(results.rows.len());
        while !results.rows.is_empty() {
            results.reply_row(out, pace).await;
        }
        out.simple("warnings");
        out.array(0);
        out.simple("execution_time");
        out.double(took_ms as f64);
        Ok(())
    }
}
