//! Lists of matches in the order of their documents, and how they are combined in steps.

use alloc::vec::Vec;

use reprise_keyspace::data::pace::Pace;

use crate::index::{DocumentId, gallop};

/// This many matches are handled between two looks at the pace.
pub(super) const CHUNK: usize = 256;

/// A document that matches, with its score.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Match {
    pub document: DocumentId,
    pub score: f64,
}

/// Looks up documents in rising order.
pub(super) struct Lookup<'a>(pub &'a [Match]);

impl Lookup<'_> {
    #[inline]
    pub(crate) fn score(&mut self, document: DocumentId) -> Option<f64> {
        self.0 = &self.0[gallop(self.0, |it| it.document < document)..];
        (self.0.first()).and_then(|it| (it.document == document).then_some(it.score))
    }
}

/// Keeps the matches for which `keep` gives a score. Each takes `quarters` quarters of a unit.
pub(super) async fn retain(
    matches: &mut Vec<Match>,
    quarters: usize,
    pace: &mut Pace,
    mut keep: impl FnMut(Match) -> Option<f64>,
) {
    let mut kept = 0;
    for start in (0..matches.len()).step_by(CHUNK) {
        let end = matches.len().min(start + CHUNK);
        for at in start..end {
            let found = matches[at];
            if let Some(score) = keep(found) {
                matches[kept] = Match { score, ..found };
                kept += 1;
            }
        }
        pace.spend(1 + (end - start) * quarters / 4).await;
    }
    matches.truncate(kept);
}

/// Collects the matches of a union. In either form, the scores of a document are combined in the order in which they came.
pub(super) struct Union {
    /// While there are few: each with its place in this list.
    sparse: Vec<(DocumentId, u32, f64)>,
    /// Then: the score for each number; negative without a match.
    dense: Vec<f64>,
    /// All documents have numbers below this.
    end: usize,
    takes_max: bool,
}

impl Union {
    /// With a match for one in this many documents, a table of all is faster than sorting.
    const DENSE_FROM: usize = 32;

    pub(crate) fn new(end: usize, takes_max: bool) -> Union {
        Union {
            sparse: Vec::new(),
            dense: Vec::new(),
            end,
            takes_max,
        }
    }

    pub(crate) async fn add(&mut self, matches: &[Match], pace: &mut Pace) {
        if self.dense.is_empty()
            && (self.sparse.len() + matches.len()) * Union::DENSE_FROM > self.end
        {
            self.dense.reserve_exact(self.end);
            while self.dense.len() < self.end {
                self.dense
                    .resize(self.end.min(self.dense.len() + 16 * CHUNK), -1.0);
                pace.spend(self.end.min(16 * CHUNK) / 16).await;
            }
            for chunk in core::mem::take(&mut self.sparse).chunks(CHUNK) {
                chunk.iter().for_each(|it| self.note(it.0, it.2));
                pace.spend(chunk.len() / 4).await;
            }
        }
        for chunk in matches.chunks(CHUNK) {
            if self.dense.is_empty() {
                let numbered = chunk.iter().zip(self.sparse.len() as u32..);
                (self.sparse).extend(numbered.map(|(it, at)| (it.document, at, it.score)));
            } else {
                chunk.iter().for_each(|it| self.note(it.document, it.score));
            }
            pace.spend(chunk.len() / 8).await;
        }
    }

    #[inline]
    fn note(&mut self, document: DocumentId, score: f64) {
        let sum = &mut self.dense[document as usize];
        *sum = combined(if *sum > 0.0 { *sum } else { 0.0 }, score, self.takes_max);
    }

    pub(crate) async fn finish(mut self, pace: &mut Pace) -> Vec<Match> {
        let (mut matches, all) = (Vec::<Match>::new(), 0..self.sparse.len());
        pace.sort(&mut self.sparse, all, |a, b| (a.0, a.1).cmp(&(b.0, b.1)))
            .await;
        for chunk in self.sparse.chunks(CHUNK) {
            for &(document, _, score) in chunk {
                match matches.last_mut().filter(|last| last.document == document) {
                    Some(last) => last.score = combined(last.score, score, self.takes_max),
                    None => matches.push(Match { document, score }),
                }
            }
            pace.spend(chunk.len() / 4).await;
        }
        for (chunk, first) in self.dense.chunks(CHUNK).zip((0..).step_by(CHUNK)) {
            push_scored(&mut matches, chunk, first);
            pace.spend(chunk.len() / 8).await;
        }
        matches
    }
}

/// Appends the matches among the scores of a chunk of documents.
fn push_scored(matches: &mut Vec<Match>, chunk: &[f64], first: DocumentId) {
    // Without a branch, which would often be mispredicted.
    let (mut found, mut len) = (
        [Match {
            document: 0,
            score: 0.0,
        }; CHUNK],
        0,
    );
    for (&score, document) in chunk.iter().zip(first..) {
        found[len % CHUNK] = Match { document, score };
        len += usize::from(score >= 0.0);
    }
    matches.extend_from_slice(&found[..len]);
}

#[inline]
fn combined(a: f64, b: f64, takes_max: bool) -> f64 {
    if takes_max { a.max(b) } else { a + b }
}
