//! Queries: from their text to their hits.
//!
//! | step | takes | gives |
//! |---|---|---|
//! | `parse` | a [`Request`] and the schema | a [`Query`]: a tree of words, patterns and ranges |
//! | `plan` | that and a [`View`] of the index | a [`Plan`]: the same tree with the postings of each term, and their lengths |
//! | `evaluate` | that | the matches with their scores |
//!
//! A node is evaluated as a whole, to a list in the order of the documents' numbers. An intersection begins with its
//! shortest part, and the others look only at the documents that are left.

mod evaluate;
mod explain;
mod explain_score;
mod matches;
mod parse;
mod plan;
mod positions;
mod profile;
mod request;
mod score;
#[cfg(test)]
mod tests;
mod tree;
mod view;

use alloc::boxed::Box;
use core::cmp::Ordering;
use core::pin::Pin;

pub(crate) use matches::Match;
pub(crate) use parse::circle;
pub(crate) use plan::{MatchedTerms, Plan, PlanOperator};
pub(crate) use profile::Profile;
pub(crate) use request::Request;
pub(crate) use score::Scorer;
pub(crate) use tree::{Kind, Nearest, Query, Range};
pub(crate) use view::{Hits, View};

/// The order of hits that are equal otherwise. It is the same on every node, and has `doc:9` before `doc:10`.
pub(crate) fn key_order(a: &[u8], b: &[u8]) -> Ordering {
    (a.len(), a).cmp(&(b.len(), b))
}

/// Like `Box::pin`, but the future is never in the caller's frame, which is on the stack once for each level of a query.
fn boxed<F: Future>(make: impl FnOnce() -> F) -> Pin<Box<F>> {
    Box::pin(make())
}
