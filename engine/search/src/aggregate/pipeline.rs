//! Runs the steps of a plan on rows.
//!
//! A row passes the steps at once, up to one that needs all rows. At the end each such step passes on what it has made.
//!
//! In a cluster each shard runs the steps up to the first GROUPBY, SORTBY or LIMIT, and that one as far as it can: it sends
//! its groups, or only the rows that may be wanted. The asked node runs that step again, and the others.

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::mem;

use reprise_keyspace::data::allowance::Allowance;
use reprise_keyspace::data::context::Data;
use reprise_keyspace::data::error::{CommandError, Outcome};
use reprise_keyspace::data::pace::{LOOKUP, Pace};

use super::groups::Groups;
use super::held::{Held, Row, memory_of, spend};
use super::order::{First, SortBy, sort_key};
use super::part::{PartReader, PartWriter};
use super::plan::{Formula, PipelineStep, Plan};
use super::results::Results;

/// What a run takes from the server.
#[derive(Clone, Copy)]
pub(crate) struct Settings {
    pub groups_max: usize,
    pub results_max: usize,

    /// For random samples.
    pub seed: u64,
}

impl Settings {
    pub(crate) const UNLIMITED: Settings = Settings {
        groups_max: usize::MAX,
        results_max: usize::MAX,
        seed: 0,
    };

    pub(crate) fn of(d: &mut Data<'_>, plan: &Plan) -> Settings {
        Settings {
            groups_max: d.config.search_max_aggregate_groups as usize,
            results_max: d.config.search_max_aggregate_results as usize,
            seed: if plan.draws_samples() {
                d.keyspace.random.word()
            } else {
                0
            },
        }
    }
}

/// A step with its state.
enum Stage<'a> {
    Apply(&'a Formula, usize),
    Filter(&'a Formula),
    Group(Groups<'a>),
    Sort(&'a [SortBy], First<Row>),
    Limit { skip: usize, take: usize },
}

pub(crate) struct Pipeline<'a> {
    plan: &'a Plan,
    /// The stages that are not finished.
    stages: VecDeque<Stage<'a>>,
    rows: VecDeque<Row>,
    /// The number of hits or of the last groups, without those that a FILTER has removed.
    total: usize,
    results_max: usize,
    held: Held,
}

impl<'a> Pipeline<'a> {
    /// With all steps.
    pub(crate) fn new(plan: &'a Plan, settings: Settings) -> Pipeline<'a> {
        let stage = |step: &'a PipelineStep| match step {
            PipelineStep::Apply(formula, slot) => Stage::Apply(formula, *slot),
            PipelineStep::Filter(formula) => Stage::Filter(formula),
            PipelineStep::Group(grouping) => {
                Stage::Group(Groups::new(grouping, settings.groups_max, settings.seed))
            }
            PipelineStep::Sort { order, most } => Stage::Sort(order, First::new(*most)),
            &PipelineStep::Limit { offset, count } => Stage::Limit {
                skip: offset,
                take: count,
            },
        };
        Pipeline {
            plan,
            stages: plan.steps.iter().map(stage).collect(),
            rows: VecDeque::new(),
            total: 0,
            results_max: settings.results_max,
            held: Held::default(),
        }
    }

    /// With the steps of a shard.
    pub(crate) fn of_shard(plan: &'a Plan, settings: Settings) -> Pipeline<'a> {
        let mut pipeline = Pipeline::new(plan, settings);
        pipeline
            .stages
            .truncate(pipeline.steps_on_single_rows() + 1);
        if let Some(Stage::Limit { skip, take }) = pipeline.stages.back_mut() {
            (*skip, *take) = (0, skip.saturating_add(*take));
        }
        pipeline.results_max = usize::MAX;
        pipeline
    }

    /// With the steps that follow those of the shards.
    pub(crate) fn of_parts(plan: &'a Plan, settings: Settings) -> Pipeline<'a> {
        let mut pipeline = Pipeline::new(plan, settings);
        pipeline.stages.drain(..pipeline.steps_on_single_rows());
        pipeline
    }

    /// Limits its memory by the allowance of its command, too.
    pub(crate) fn within(self, allowance: &Allowance) -> Pipeline<'a> {
        let held = Held::within(allowance);
        Pipeline { held, ..self }
    }

    fn steps_on_single_rows(&self) -> usize {
        let is_single = |stage: &&Stage<'_>| matches!(stage, Stage::Apply(..) | Stage::Filter(_));
        self.stages.iter().take_while(is_single).count()
    }

    /// How many more hits need rows; the rest are only [counted](Pipeline::count).
    pub(crate) fn wanted(&self) -> usize {
        match (self.stages.iter()).find(|stage| !matches!(stage, Stage::Apply(..))) {
            Some(Stage::Limit { take: 0, .. }) => 0,
            Some(Stage::Limit { skip, take }) => skip.saturating_add(*take),
            _ => usize::MAX,
        }
    }

    pub(crate) fn count(&mut self, hits: usize) {
        self.total += hits;
    }

    /// Takes the row of a hit. Unless it is kept, its memory stays with the caller.
    pub(crate) async fn add(&mut self, row: &mut Row, pace: &mut Pace) -> Outcome {
        self.total += 1;
        self.pass(row, pace).await
    }

    async fn pass(&mut self, row: &mut Row, pace: &mut Pace) -> Outcome {
        let mut computed_bytes = 0;
        for stage in &mut self.stages {
            match stage {
                Stage::Apply(formula, slot) => {
                    let value = formula.evaluate(row, self.held.left(), pace).await?;
                    computed_bytes += value.memory();
                    self.held.allow(computed_bytes)?;
                    row.resize_with(row.len().max(*slot + 1), Default::default);
                    row[*slot] = value;
                }
                Stage::Filter(formula) => {
                    let value = formula.evaluate(row, self.held.left(), pace).await?;
                    if value.truth() != Some(true) {
                        self.total = self.total.saturating_sub(1);
                        return Ok(());
                    }
                }
                Stage::Group(groups) => return groups.add(row, &mut self.held, pace).await,
                Stage::Sort(order, first) => {
                    let bytes = memory_of(row);
                    spend(pace, LOOKUP + order.len(), bytes).await;
                    return first.offer(
                        sort_key(order, row),
                        mem::take(row),
                        bytes,
                        &mut self.held,
                    );
                }
                Stage::Limit {
                    skip: skip @ 1.., ..
                } => {
                    *skip -= 1;
                    return Ok(());
                }
                Stage::Limit { take: 0, .. } => return Ok(()),
                Stage::Limit { take, .. } => *take -= 1,
            }
        }
        if self.rows.len() >= self.results_max {
            return Ok(());
        }
        self.held.add(memory_of(row))?;
        self.rows.push_back(mem::take(row));
        Ok(())
    }

    /// Lets the first step pass on what it holds, and removes it.
    async fn finish_stage(&mut self, pace: &mut Pace) -> Outcome {
        match self.stages.pop_front() {
            Some(Stage::Group(groups)) => {
                let mut rows = groups.finish(&mut self.held);
                self.total = rows.len();
                while let Some(mut row) = rows.next(pace).await {
                    self.pass(&mut row, pace).await?;
                }
            }
            Some(Stage::Sort(_, first)) => {
                for mut ranked in first.into_sorted(pace).await {
                    self.held.remove(ranked.bytes);
                    pace.spend(2 + ranked.item.len()).await;
                    self.pass(&mut ranked.item, pace).await?;
                }
            }
            _ => {}
        }
        Ok(())
    }

    pub(crate) async fn finish(mut self, pace: &mut Pace) -> Result<Results, CommandError> {
        while !self.stages.is_empty() {
            self.finish_stage(pace).await?;
        }
        let memory = self.held.bytes();
        self.held
            .add(self.plan.name_bytes().saturating_mul(self.rows.len()))?;
        Ok(Results {
            columns: Vec::clone(&self.plan.columns),
            sort_key: self.plan.shows_sort_keys.then_some(self.plan.sort_slot),
            rows: self.rows,
            total: self.total,
            memory,
        })
    }

    /// Ends the pipeline of a shard: writes the total, then the groups or rows.
    pub(crate) async fn write(mut self, part: &mut PartWriter, pace: &mut Pace) -> Outcome {
        part.count(self.total);
        self.stages.drain(..self.steps_on_single_rows());
        if !matches!(self.stages.front(), Some(Stage::Group(_))) {
            self.finish_stage(pace).await?;
        }
        if let Some(Stage::Group(groups)) = self.stages.pop_front() {
            groups.write(part, pace).await;
        }
        for row in self.rows {
            part.row(&row, pace).await;
        }
        Ok(())
    }

    /// Takes what the pipeline of a shard has written.
    pub(crate) async fn read(&mut self, part: &mut PartReader<'_>, pace: &mut Pace) -> Outcome {
        self.total += part.count(pace).await?;
        if let Some(Stage::Group(groups)) = self.stages.front_mut() {
            return groups.read(part, &mut self.held, pace).await;
        }
        while !part.is_at_end() {
            let mut row = part.row(self.plan.origins.len(), pace).await?;
            self.pass(&mut row, pace).await?;
        }
        Ok(())
    }
}
