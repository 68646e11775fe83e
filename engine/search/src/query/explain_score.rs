//! EXPLAINSCORE: how the score of a hit comes about.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use reprise_base::resp::Output;
use reprise_keyspace::data::pace::{LOOKUP, Pace};

use super::boxed;
use super::evaluate::Evaluator;
use super::matches::Match;
use super::plan::{Plan, PlanOperator};
use super::positions::Positions;
use super::score::{B, K1, Scorer, Scoring, hamming};
use super::tree::{Kind, Query};
use super::view::View;

/// A line, and those for its parts.
struct Explanation {
    score: f64,
    text: String,
    parts: Vec<Explanation>,
}

impl View {
    /// A line as a string, or an array of it and the array of its parts.
    pub(crate) async fn explain_score(
        &self,
        query: &Query,
        plan: &Plan<'_>,
        hit: Match,
        pace: &mut Pace,
    ) -> Vec<u8> {
        let (mut evaluator, document) = (self.evaluator(query), self.index.document(hit.document));
        let scoring = evaluator.scoring.expect("scores are asked for");
        let words = evaluator.explain(plan, hit, scoring, pace).await;
        let (sum, own) = (words.as_ref().map_or(0.0, |it| it.score), document.score);
        let mut positions = Positions::new(plan.children());
        (positions.read(document, &self.index.definition, self.due_before, pace)).await;
        let (slop, norm) = (positions.spread(), scoring.norm(document));
        let standard = format!("Final BM25 : words BM25 {sum:.2} * document score {own:.2}");
        let text = match scoring.scorer {
            Scorer::Bm25Std => standard,
            Scorer::Bm25StdNorm => format!("{standard} / highest score = {:.2}", hit.score),
            Scorer::Bm25StdTanh => format!(
                "tanh(({standard}) / {}) = {:.2}",
                query.tanh_factor, hit.score
            ),
            Scorer::Bm25 => format!("{standard} / slop {slop}"),
            Scorer::TfIdf | Scorer::TfIdfDocNorm => {
                format!(
                    "Final TFIDF : words TFIDF {sum:.2} * document score {own:.2} / norm {norm} / slop {slop}"
                )
            }
            Scorer::DisMax => format!("Final DISMAX : {sum:.2}"),
            Scorer::DocScore => format!("Document's score is {own:.2}"),
            Scorer::Hamming => match hamming(document.payload(), query.payload.as_deref()) {
                Some(bits) => format!(
                    "String length is {}. Bit count is {bits}. Result is (1 / count + 1) = {:.2}",
                    document.payload().map_or(0, <[u8]>::len),
                    hit.score
                ),
                None => "Payloads provided to scorer vary in length".into(),
            },
        };
        let has_parts = !matches!(scoring.scorer, Scorer::DocScore | Scorer::Hamming);
        let parts = words.into_iter().filter(|_| has_parts).collect();
        let mut out = Output::default();
        Explanation {
            score: hit.score,
            text,
            parts,
        }
        .reply(&mut out);
        out.take_back(0)
    }
}

impl Explanation {
    fn reply(&self, out: &mut Output) {
        if self.parts.is_empty() {
            return out.bulk(self.text.as_bytes());
        }
        out.array(2);
        out.bulk(self.text.as_bytes());
        out.array(self.parts.len());
        self.parts.iter().for_each(|part| part.reply(out));
    }
}

impl Evaluator<'_> {
    /// `None` unless the node matches the hit.
    async fn explain(
        &mut self,
        plan: &Plan<'_>,
        hit: Match,
        scoring: Scoring,
        pace: &mut Pace,
    ) -> Option<Explanation> {
        let (among, counted) = (Some(core::slice::from_ref(&hit)), plan.matched.get());
        let found = self.matches(plan, among, pace).await;
        plan.matched.set(counted);
        let (score, weight, mut parts) = (found.first()?.score, plan.weight, Vec::new());
        for child in plan.children() {
            parts.extend(boxed(|| self.explain(child, hit, scoring, pace)).await);
        }
        pace.spend(8 * LOOKUP).await;
        let name = match scoring.scorer {
            Scorer::TfIdf | Scorer::TfIdfDocNorm => "TFIDF",
            Scorer::DisMax => "DISMAX",
            _ => "BM25",
        };
        let text = match &plan.step {
            PlanOperator::Term(term) => {
                let frequency = self.frequencies(term, among, pace).await.first()?.score;
                let (word, idf) = (
                    String::from_utf8_lossy(term.word),
                    scoring.idf(term.documents()),
                );
                let (length, mean) = (
                    self.view.index.document(hit.document).length,
                    scoring.mean_length,
                );
                match scoring.scorer {
                    scorer if scorer.is_standard() => format!(
                        "{word}: ({score:.2} = Weight {weight:.2} * IDF {idf:.2} * (F {frequency:.2} * (k1 {K1} + 1)) / \
                         (F {frequency:.2} + k1 {K1} * (1 - b {B} + b {B} * Doc Len {length} / Average Doc Len {mean:.2})))"
                    ),
                    Scorer::Bm25 => format!(
                        "({score:.2} = Weight {weight:.2} * IDF {idf:.2} * F {frequency} / \
                         (F {frequency} + k1 {K1} * (1 - b 0.5 + b 0.5 * Average Len {mean:.2})))"
                    ),
                    Scorer::DisMax => {
                        format!("DISMAX {score:.2} = Weight {weight:.2} * Frequency {frequency}")
                    }
                    _ => format!(
                        "(TFIDF {score:.2} = Weight {weight:.2} * TF {frequency} * IDF {idf:.2})"
                    ),
                }
            }
            PlanOperator::Leaf(Kind::All) => {
                format!("*: ({name} {score:.2} of a term that each document has once)")
            }
            PlanOperator::Leaf(_) | PlanOperator::Not(_) => {
                format!("({name} {score:.2} of a filter)")
            }
            PlanOperator::And(..) | PlanOperator::Or(_) | PlanOperator::Optional(_) => {
                let sum = if weight > 0.0 {
                    score / weight
                } else {
                    parts.iter().map(|it| it.score).sum()
                };
                let of = if name == "TFIDF" {
                    "total children"
                } else {
                    "children"
                };
                format!("(Weight {weight:.2} * {of} {name} {sum:.2})")
            }
        };
        Some(Explanation { score, text, parts })
    }
}
