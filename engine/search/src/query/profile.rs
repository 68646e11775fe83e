//! What FT.PROFILE shows of a query that has run: its plan, and how many documents each node has matched.

use alloc::format;
use alloc::vec::Vec;
use core::cell::Cell;

use reprise_base::resp::Output;
use reprise_keyspace::data::pace::Pace;

use super::plan::{Plan, PlanOperator};
use super::tree::Kind;

/// Gets the plan of the query that runs in a [view](super::View).
pub(crate) struct Profile {
    /// LIMITED: a union of terms shows only their number.
    pub is_limited: bool,
    pub resp3: bool,
    /// A map, once the query has run.
    pub plan: Cell<Option<Output>>,
}

impl Profile {
    /// `nearest` is the number of hits of KNN.
    pub(super) async fn note(&self, plan: &Plan<'_>, nearest: Option<usize>, pace: &mut Pace) {
        let mut out = Output::default();
        out.resp3 = self.resp3;
        let is_filtered = !matches!(plan.step, PlanOperator::Leaf(Kind::All));
        if let Some(hits) = nearest {
            begin_node(&mut out, "VECTOR", hits, usize::from(is_filtered));
            if is_filtered {
                out.simple("Child iterator");
            }
        }
        let mut open = Vec::from_iter((nearest.is_none() || is_filtered).then_some(plan));
        while let Some(plan) = open.pop() {
            let start = out.position();
            open.extend(self.node(plan, &mut out).iter().rev());
            pace.spend(8 + (out.position() - start) as usize / 64).await;
        }
        self.plan.set(Some(out));
    }

    /// Writes a node; returns the children that have to follow.
    fn node<'p, 'a>(&self, plan: &'p Plan<'a>, out: &mut Output) -> &'p [Plan<'a>] {
        let (matched, children) = (plan.matched.get(), plan.children());
        begin_node(
            out,
            kind_name(&plan.step),
            matched,
            match plan.step {
                PlanOperator::Term(_) => 2,
                _ => usize::from(!children.is_empty()),
            },
        );
        match &plan.step {
            PlanOperator::Term(term) => {
                out.simple("Term");
                out.bulk(term.word);
                out.simple("Estimated number of matches");
                out.int(term.documents() as i64);
            }
            PlanOperator::Or(_)
                if self.is_limited
                    && children
                        .iter()
                        .all(|it| matches!(it.step, PlanOperator::Term(_))) =>
            {
                out.simple("Child iterators");
                out.simple(&format!(
                    "The number of iterators in the union is {}",
                    children.len()
                ));
                return &[];
            }
            PlanOperator::And(..) | PlanOperator::Or(_) => {
                out.simple("Child iterators");
                out.array(children.len());
            }
            PlanOperator::Not(_) | PlanOperator::Optional(_) => out.simple("Child iterator"),
            PlanOperator::Leaf(_) => {}
        }
        children
    }
}

/// Begins the map of a node, which gets `further` more entries.
fn begin_node(out: &mut Output, kind: &str, matched: usize, further: usize) {
    out.map(2 + further);
    out.simple("Type");
    out.simple(kind);
    out.simple("Number of reading operations");
    out.int(matched as i64);
}

fn kind_name(step: &PlanOperator<'_>) -> &'static str {
    match step {
        PlanOperator::Term(term) if term.tag_field.is_some() => "TAG",
        PlanOperator::Term(_) => "TEXT",
        PlanOperator::And(..) => "INTERSECT",
        PlanOperator::Or(_) => "UNION",
        PlanOperator::Not(_) => "NOT",
        PlanOperator::Optional(_) => "OPTIONAL",
        PlanOperator::Leaf(Kind::All) => "WILDCARD",
        PlanOperator::Leaf(Kind::Numbers(..)) => "NUMERIC",
        PlanOperator::Leaf(Kind::Places(..)) => "GEO",
        PlanOperator::Leaf(Kind::Shapes(..)) => "GEO-SHAPE",
        PlanOperator::Leaf(Kind::Missing(_)) => "MISSING",
        PlanOperator::Leaf(Kind::Vectors { .. }) => "VECTOR",
        PlanOperator::Leaf(_) => "EMPTY",
    }
}
