//! The scorers. A score is the sum of those of the terms, times what the document as a whole contributes.

use crate::index::{Contents, Document};
use reprise_keyspace::data::options::is;

/// BM25's saturation of frequencies, and how much the length of a document counts.
pub(super) const K1: f64 = 1.2;
pub(super) const B: f64 = 0.75;

/// `K1` and `B` in the scorer `BM25`, which is older than `BM25STD`, and has them as floats of 32 bits.
const OLD_K1: f64 = 1.2f32 as f64;
const OLD_B: f64 = 0.5;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Scorer {
    Bm25Std,
    /// Divided by the highest score of all hits.
    Bm25StdNorm,
    Bm25StdTanh,
    Bm25,
    /// Divided by the highest frequency of a word in the document.
    TfIdf,
    /// Divided by its length instead.
    TfIdfDocNorm,
    /// The frequencies; of a union, the highest.
    DisMax,
    DocScore,
    /// By the bits in which its payload differs from the query's.
    Hamming,
}

const NAMES: [(Scorer, &str); 9] = [
    (Scorer::Bm25Std, "BM25STD"),
    (Scorer::Bm25StdNorm, "BM25STD.NORM"),
    (Scorer::Bm25StdTanh, "BM25STD.TANH"),
    (Scorer::Bm25, "BM25"),
    (Scorer::TfIdf, "TFIDF"),
    (Scorer::TfIdfDocNorm, "TFIDF.DOCNORM"),
    (Scorer::DisMax, "DISMAX"),
    (Scorer::DocScore, "DOCSCORE"),
    (Scorer::Hamming, "HAMMING"),
];

impl Scorer {
    pub(crate) fn named(name: &[u8]) -> Option<Scorer> {
        NAMES.iter().find(|it| is(name, it.1)).map(|it| it.0)
    }

    pub(super) fn is_standard(self) -> bool {
        matches!(
            self,
            Scorer::Bm25Std | Scorer::Bm25StdNorm | Scorer::Bm25StdTanh
        )
    }

    /// Whether the score is divided by how far the words are from each other.
    pub(super) fn counts_distances(self) -> bool {
        matches!(self, Scorer::Bm25 | Scorer::TfIdf | Scorer::TfIdfDocNorm)
    }
}

/// A scorer with the statistics of an index.
#[derive(Clone, Copy)]
pub(super) struct Scoring {
    pub scorer: Scorer,
    documents: f64,
    pub mean_length: f64,
    /// BM25's term for the length of a document is `fixed + length × per_length`.
    fixed: f64,
    per_length: f64,
}

impl Scoring {
    pub(crate) fn new(scorer: Scorer, index: &Contents) -> Scoring {
        let mean_length = index.mean_length();
        let (fixed, per_length) = match scorer {
            Scorer::Bm25 => (OLD_K1 * (1.0 - OLD_B + OLD_B * mean_length), 0.0),
            _ if mean_length == 0.0 => (K1, 0.0),
            _ => (K1 * (1.0 - B), K1 * B / mean_length),
        };
        Scoring {
            scorer,
            documents: index.len() as f64,
            mean_length,
            fixed,
            per_length,
        }
    }

    /// The inverse document frequency of a term that occurs in `documents` documents.
    pub(crate) fn idf(&self, documents: usize) -> f64 {
        let (all, with_term) = (self.documents, documents as f64);
        match self.scorer {
            scorer if scorer.is_standard() => {
                libm::log(1.0 + (all - with_term + 0.5) / (with_term + 0.5))
            }
            Scorer::DisMax => 1.0,
            _ => libm::ilogb(1.0 + (all + 1.0) / with_term.max(1.0)).into(),
        }
    }

    /// The score of a term, apart from its idf. `length` gives that of the document.
    #[inline]
    pub(crate) fn of_frequency(&self, frequency: f64, length: impl FnOnce() -> f32) -> f64 {
        match self.scorer {
            Scorer::Bm25Std | Scorer::Bm25StdNorm | Scorer::Bm25StdTanh => {
                let length = f64::from(length()) * self.per_length;
                frequency * (K1 + 1.0) / (frequency + self.fixed + length)
            }
            Scorer::Bm25 => frequency / (frequency + self.fixed),
            _ => frequency,
        }
    }

    /// The score of a match that is no term: a number, a place or a vector.
    pub(crate) fn of_filter(&self) -> f64 {
        match self.scorer.is_standard() {
            true => 0.0,
            false => self.of_frequency(1.0, || 0.0),
        }
    }

    /// What the sum of TFIDF is divided by.
    pub(crate) fn norm(&self, document: &Document) -> f64 {
        match self.scorer {
            Scorer::TfIdf => document.max_frequency.into(),
            Scorer::TfIdfDocNorm => document.length.into(),
            _ => 1.0,
        }
    }

    /// The score of a document whose terms have this sum.
    #[inline]
    pub(crate) fn of_document(&self, sum: f64, document: &Document, payload: Option<&[u8]>) -> f64 {
        match self.scorer {
            Scorer::DisMax => sum,
            Scorer::DocScore => document.score.into(),
            Scorer::Hamming => {
                hamming(document.payload(), payload).map_or(0.0, |bits| 1.0 / (bits as f64 + 1.0))
            }
            Scorer::TfIdf | Scorer::TfIdfDocNorm if self.norm(document) == 0.0 => 0.0,
            Scorer::TfIdf | Scorer::TfIdfDocNorm => {
                scaled(sum, document.score.into()) / self.norm(document)
            }
            _ => scaled(sum, document.score.into()),
        }
    }
}

/// The product, which stays finite however weights are nested. It is never -0, which would rank below 0.
#[inline]
pub(super) fn scaled(score: f64, factor: f64) -> f64 {
    const SCORE_MAX: f64 = 1e200;
    (score * factor).clamp(-SCORE_MAX, SCORE_MAX) + 0.0
}

/// The number of bits in which two payloads of one length differ.
pub(super) fn hamming(a: Option<&[u8]>, b: Option<&[u8]>) -> Option<u64> {
    let (a, b) = a
        .zip(b)
        .filter(|(a, b)| a.len() == b.len() && !a.is_empty())?;
    Some(
        a.iter()
            .zip(b)
            .map(|(a, b)| u64::from((a ^ b).count_ones()))
            .sum(),
    )
}
