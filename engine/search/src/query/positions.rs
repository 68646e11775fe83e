//! Where the words of a query are in a document: for phrases, SLOP and INORDER, and the scorers that count distances.

use alloc::vec::Vec;

use reprise_keyspace::data::pace::Pace;

use super::plan::Plan;
use super::tree::Proximity;
use crate::index::{Document, Item, TermId};
use crate::schema::{Definition, TextFields};

/// This many positions are between two fields, and from the end of one string of an array to the start of the next.
const GAP: u64 = 100;

/// Finds the positions of several parts of a query. A part is wherever any of its words is.
pub(super) struct Positions {
    /// (term, part, fields), in order.
    terms: Vec<(TermId, usize, TextFields)>,
    /// A bit for each term's number, modulo their count: most words of a document need no search.
    sieve: u128,
    /// For each part, in the last document.
    found: Vec<Vec<u64>>,
    /// For each part, how many of those are passed.
    passed: Vec<usize>,
}

impl Positions {
    pub(crate) fn new(parts: &[Plan<'_>]) -> Positions {
        let mut terms = Vec::new();
        for (at, part) in parts.iter().enumerate() {
            part.visit_words(&mut |list| terms.push((list.id, at, list.fields)));
        }
        terms.sort_unstable();
        Positions {
            sieve: terms.iter().fold(0, |sieve, it| sieve | bit(it.0)),
            terms,
            found: alloc::vec![Vec::new(); parts.len()],
            passed: Vec::new(),
        }
    }

    pub(crate) async fn read(
        &mut self,
        document: &Document,
        definition: &Definition,
        due_before: u64,
        pace: &mut Pace,
    ) {
        self.found.iter_mut().for_each(Vec::clear);
        let (mut position, mut work) = (0, 4 * self.found.len());
        for (at, field) in definition.fields.iter().enumerate() {
            let field = field.text_bit();
            if field == 0 {
                continue;
            }
            position += GAP;
            for item in document.live_value(at, due_before).items() {
                position += match item {
                    Item::Gap => GAP - 1,
                    Item::Word(_) => 1,
                    Item::Derived(_) => 0,
                };
                work += 1;
                if let Some(id) = item.term().filter(|id| self.sieve & bit(*id) != 0) {
                    work += self.note(id, field, position);
                }
                if work > 4096 {
                    pace.spend(core::mem::take(&mut work) / 8).await;
                }
            }
        }
        pace.spend(4 + work / 8).await;
    }

    /// Returns a measure of the work.
    fn note(&mut self, id: TermId, field: TextFields, position: u64) -> usize {
        let from = &self.terms[self.terms.partition_point(|it| it.0 < id)..];
        let mut work = 4;
        for (_, part, fields) in from.iter().take_while(|it| it.0 == id) {
            let found = &mut self.found[*part];
            if fields & field != 0 && found.last() != Some(&position) {
                found.push(position);
            }
            work += 4;
        }
        work
    }

    /// Whether the parts that the document has are near enough.
    pub(crate) async fn satisfy(&mut self, proximity: Proximity, pace: &mut Pace) -> bool {
        let lists = Vec::from_iter(self.found.iter().filter(|it| !it.is_empty()));
        let Some(widest) = lists.len().checked_sub(1).filter(|it| *it > 0) else {
            return true;
        };
        let widest = proximity
            .slop
            .map_or(u64::MAX, |slop| u64::from(slop) + widest as u64);
        self.passed.clear();
        self.passed.resize(lists.len(), 0);
        loop {
            // The first position of all, with its part, and the last.
            let (mut first, mut last) = ((u64::MAX, 0), 0);
            for (part, (list, passed)) in lists.iter().zip(&mut self.passed).enumerate() {
                while proximity.in_order && list.get(*passed).is_some_and(|it| *it <= last) {
                    *passed += 1;
                }
                let Some(&position) = list.get(*passed) else {
                    return false;
                };
                (first, last) = (first.min((position, part)), last.max(position));
            }
            if last - first.0 <= widest {
                return true;
            }
            self.passed[first.1] += 1;
            pace.spend(1 + lists.len() / 8).await;
        }
    }

    /// The root of the sum of the squares of the least distances of neighbouring parts, rounded down; at least 1.
    pub(crate) fn spread(&self) -> f64 {
        let lists = self.found.iter().filter(|it| !it.is_empty());
        let distances = lists
            .clone()
            .zip(lists.skip(1))
            .map(|(a, b)| least_distance(a, b) as f64);
        libm::floor(libm::sqrt(distances.map(|it| it * it).sum())).max(1.0)
    }
}

fn bit(id: TermId) -> u128 {
    1 << (id % u128::BITS)
}

fn least_distance(mut a: &[u64], mut b: &[u64]) -> u64 {
    let mut least = u64::MAX;
    while let (Some(x), Some(y)) = (a.first(), b.first()) {
        least = least.min(x.abs_diff(*y));
        (a, b) = if x < y { (&a[1..], b) } else { (a, &b[1..]) };
    }
    least
}
