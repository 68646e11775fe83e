//! Hits that have to be compared with those of other shards before any step may see them: the nearest neighbours, both
//! lists of FT.HYBRID, and scores that are relative to the best.
//!
//! ```text
//! in a part   norm count candidate…
//! candidate   a row, followed by the key, the score and the distance
//! ```

use alloc::rc::Rc;
use alloc::vec::Vec;

use bytes::Bytes;
use reprise_keyspace::data::allowance::Allowance;
use reprise_keyspace::data::error::{CommandError, Outcome};
use reprise_keyspace::data::pace::{LOOKUP, Pace};

use super::held::{Held, Row, memory_of};
use super::part::{INVALID, PartReader, PartWriter};
use crate::expression::Value;
use crate::query::key_order;

pub(crate) struct Candidate {
    pub key: Rc<[u8]>,
    pub score: f64,
    /// 0 if the list is not that of a vector.
    pub distance: f64,
    pub row: Row,
}

/// A list of candidates.
#[derive(Default)]
pub(crate) struct Candidates {
    pub all: Vec<Candidate>,
    /// What the candidates' scores are still to be divided by, unless it is 0.
    norm: f64,
    held: Held,
}

/// What ranks candidates.
#[derive(Clone, Copy)]
pub(crate) enum Ranking {
    HighestScore,
    LeastDistance,
}

impl Candidates {
    /// For hits whose scores have been divided by `norm`.
    pub(crate) fn new(norm: Option<f64>, allowance: &Allowance) -> Candidates {
        Candidates {
            all: Vec::new(),
            norm: norm.unwrap_or(0.0),
            held: Held::within(allowance),
        }
    }

    pub(crate) fn add(&mut self, mut candidate: Candidate) -> Outcome {
        self.held
            .add(memory_of(&candidate.row) + size_of::<Candidate>())?;
        if self.norm > 0.0 {
            candidate.score *= self.norm;
        }
        self.all.push(candidate);
        Ok(())
    }

    pub(crate) async fn write(self, part: &mut PartWriter, pace: &mut Pace) {
        part.value(&self.norm.into());
        part.count(self.all.len());
        for Candidate {
            key,
            score,
            distance,
            mut row,
        } in self.all
        {
            row.extend([Value::Text(key), score.into(), distance.into()]);
            part.row(&row, pace).await;
        }
    }

    /// Joins the next list of each part. Its rows have `width` slots.
    pub(crate) async fn read(
        parts: &mut [PartReader<'_>],
        width: usize,
        pace: &mut Pace,
    ) -> Result<Candidates, CommandError> {
        let (mut joined, mut norm) = (Candidates::default(), 0.0);
        for part in parts {
            norm = part.next(pace).await?.to_number().ok_or(INVALID)?.max(norm);
            for _ in 0..part.count(pace).await? {
                let mut row = part.row(width + 3, pace).await?;
                let (
                    Some(Value::Number(distance)),
                    Some(Value::Number(score)),
                    Some(Value::Text(key)),
                ) = (row.pop(), row.pop(), row.pop())
                else {
                    return Err(INVALID);
                };
                joined.add(Candidate {
                    key,
                    score,
                    distance,
                    row,
                })?;
            }
        }
        Ok(Candidates { norm, ..joined })
    }

    /// The best `most` candidates in their order, with their final scores.
    pub(crate) async fn best(
        self,
        most: usize,
        ranking: Ranking,
        pace: &mut Pace,
    ) -> Vec<Candidate> {
        let (mut all, norm) = (self.all, self.norm);
        let most = most.min(all.len());
        let compare = |a: &Candidate, b: &Candidate| match ranking {
            Ranking::HighestScore => b.score.total_cmp(&a.score),
            Ranking::LeastDistance => a.distance.total_cmp(&b.distance),
        };
        pace.sort(&mut all, 0..most, |a, b| {
            compare(a, b).then_with(|| key_order(&a.key, &b.key))
        })
        .await;
        while all.len() > most {
            all.pop();
            pace.spend(LOOKUP).await;
        }
        all.iter_mut()
            .filter(|_| norm > 0.0)
            .for_each(|it| it.score /= norm);
        all
    }
}

pub(crate) fn readers(parts: &[Bytes]) -> Result<Vec<PartReader<'_>>, CommandError> {
    parts.iter().map(|part| PartReader::new(part)).collect()
}
